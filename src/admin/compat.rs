//! Deprecated items that earlier versions of this crate made public. They are kept so that other programs still
//! compile, and are implemented on top of their replacements.

#![allow(deprecated, reason = "this module implements the released interface")]

use std::sync::Arc;

use mcdns_answer::clients::ClientMap;
use mcdns_dns::OwnerName;
use mcdns_engine::{Engine, Explanation, TrafficExplanation, compat::AsView};
use mcdns_model::{
    check::{self, Finding, Severity},
    compat::{Diagnostic, convert},
};
use mcdns_plan::Plan;
use mcdns_publish::{PublishError, Publisher, PublisherViews};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    explain::{Answered, ExplainedName, Question, add_answers},
    plan::{PlanAnswer, PlanFormat, render_plans},
};

/// An explanation together with the answers it explains.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Explained {
    /// What a client gets, by type asked for.
    pub answers: Vec<Answered>,
    /// Why.
    #[serde(flatten)]
    pub explanation: Explanation,
    /// The steps of traffic management, if a policy or a drain applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic: Option<TrafficExplanation>,
}

/// Adds the answers to the explanation, and those of the `findings` that may be the cause.
pub fn explained<'d>(
    question: Question<'_>,
    engine: &Engine,
    clients: &Arc<ClientMap>,
    knows_zones: bool,
    explanation: Explanation,
    findings: impl IntoIterator<Item = &'d Diagnostic>,
) -> Explained {
    let findings: Vec<check::Diagnostic> = convert(findings);
    let ExplainedName { answers, explanation, traffic, .. } =
        add_answers(question, &engine.default_view(), clients, knows_zones, explanation, &findings);
    Explained { answers, explanation, traffic }
}

/// Like [`explained`], for an engine or one of its views.
pub fn with_answers<'d>(
    question: Question<'_>,
    view: &impl AsView,
    clients: &Arc<ClientMap>,
    knows_zones: bool,
    explanation: Explanation,
    findings: impl IntoIterator<Item = &'d check::Diagnostic>,
) -> ExplainedName {
    add_answers(question, &view.as_view(), clients, knows_zones, explanation, findings)
}

/// Like [`render`]. A `Finding` has no precise reason, so its code is used as the reason.
pub fn rendered(
    plans: &[Plan],
    failed: Vec<(String, OwnerName, PublishError)>,
    findings: Vec<Finding>,
    output: PlanFormat,
) -> PlanAnswer {
    let findings: Vec<check::Diagnostic> = findings.into_iter().map(Into::into).collect();
    render(plans, &[], &PublisherViews::default(), failed, findings, output)
}

/// Renders plans, their duration at the limits of `publishers`, the errors of zones that could not be read, and
/// `findings`: all of a slice, or the errors and warnings of a `Vec` that is passed by value.
pub fn render(
    plans: &[Plan],
    publishers: &[Arc<dyn Publisher>],
    views: &PublisherViews,
    failed: Vec<(String, OwnerName, PublishError)>,
    findings: impl PlanFindings,
    output: PlanFormat,
) -> PlanAnswer {
    render_plans(plans, publishers, views, failed, &findings.into_shown(), output)
}

/// The two types in which earlier versions of [`render`] took the findings: a `Vec` and a reference to a slice.
#[doc(hidden)]
pub trait PlanFindings {
    /// Returns the findings to render.
    fn into_shown(self) -> Vec<check::Diagnostic>;
}

impl PlanFindings for Vec<check::Diagnostic> {
    fn into_shown(mut self) -> Self {
        self.retain(|finding| finding.severity != Severity::Info);
        self
    }
}

impl<T: AsRef<[check::Diagnostic]> + ?Sized> PlanFindings for &T {
    fn into_shown(self) -> Vec<check::Diagnostic> {
        self.as_ref().to_vec()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn render_omits_information_only_from_an_owned_vector() {
        fn text(findings: impl PlanFindings) -> String {
            render(&[], &[], &PublisherViews::default(), Vec::new(), findings, PlanFormat::Json).text
        }
        let findings = [Severity::Warning, Severity::Info].map(|severity| {
            check::Diagnostic::from(Finding { severity, ..Finding::new(check::FindingCode::NoTargets, "a message") })
        });
        assert_eq!(text(&findings).matches("a message").count(), 2);
        assert_eq!(text(findings.to_vec()), text(&findings[..1]));
    }
}
