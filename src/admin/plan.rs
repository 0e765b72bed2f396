//! The request and the response of `/plan`.

use mcdns_core::{
    dns::OwnerName,
    plan::{Plan, SkipReason, to_json, to_markdown, to_text},
};
use mcdns_publish::{PublishError, Publishing, Reviewed};
use serde::{Deserialize, Serialize};

/// How plans are rendered.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PlanFormat {
    /// For a terminal.
    #[default]
    Text,
    /// For programs.
    Json,
    /// For code review.
    Markdown,
}

/// The query to the running program.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct PlanQuery {
    /// `text`, `json` or `markdown`.
    pub output: PlanFormat,
    /// Only this publisher.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Checksum of the plan to apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checksum: Option<String>,
    /// Also apply held changes.
    #[serde(default)]
    pub force: bool,
}

/// The answer of the running program.
#[derive(Debug, Serialize, Deserialize)]
pub struct PlanAnswer {
    /// Text to print.
    pub text: String,
    /// One line for each zone that could not be read.
    pub failed: Vec<String>,
    /// True if something wanted is not published and will not be without help.
    pub findings: bool,
}

/// Answers `/plan` of the admin port.
pub async fn answer(publishing: &Publishing, query: &PlanQuery) -> PlanAnswer {
    let to = query.to.as_deref();
    if let Some(checksum) = &query.checksum {
        let (text, findings) = match publishing.apply(to, checksum, query.force).await {
            Reviewed::Applied(step) => {
                let whole = step.error.is_none() && step.again.is_empty();
                let error = step.error.map(|error| format!("; then: {error}")).unwrap_or_default();
                (format!("{} changes applied{error}\n", step.done), !whole)
            }
            Reviewed::Outdated => {
                let help = "print the plan again; held changes have their own checksum and need --force";
                (format!("no current plan has this checksum; nothing was changed\n  help: {help}\n"), true)
            }
            Reviewed::Failed(PublishError::NotLeader) => {
                ("this replica is not the leader; send the request to the leader\n".to_owned(), true)
            }
            Reviewed::Failed(error) => (format!("nothing was changed: {error}\n"), true),
        };
        return PlanAnswer { text, failed: Vec::new(), findings };
    }
    let (plans, failed) = publishing.plans(to).await;
    rendered(&plans, failed, query.output)
}

/// Renders plans, and the errors of zones that could not be read.
pub fn rendered(plans: &[Plan], failed: Vec<(String, OwnerName, PublishError)>, output: PlanFormat) -> PlanAnswer {
    let text = match output {
        PlanFormat::Text => to_text(plans),
        PlanFormat::Markdown => to_markdown(plans),
        // Plans are plain data, which always has a JSON form.
        PlanFormat::Json => serde_json::to_string_pretty(&to_json(plans)).unwrap_or_default() + "\n",
    };
    let left = |plan: &Plan| {
        let by_policy = |why: &SkipReason| matches!(why, SkipReason::Policy(_));
        !plan.held.is_empty() || plan.skipped.iter().any(|skipped| !by_policy(&skipped.why))
    };
    let findings = !failed.is_empty() || plans.iter().any(left);
    let failed = failed.into_iter().map(|(publisher, apex, error)| format!("{publisher} {apex}: {error}"));
    PlanAnswer { text, failed: failed.collect(), findings }
}
