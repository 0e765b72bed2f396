//! Findings as the API sends them.

use mcdns_model::{
    Timestamp,
    check::{CommandFlags, Finding, FindingCode, Help, Place, Reason, Severity},
    collections::StableSort as _,
};
use mcdns_runtime::{Problem, ProblemList};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Sorts problems as the API lists them: errors first.
pub(crate) fn sorted(problems: ProblemList) -> Vec<Problem> {
    let mut problems = problems.into_problems();
    problems.stable_sort_by(|one, other| (one.severity, &one.diagnostic).cmp(&(other.severity, &other.diagnostic)));
    problems
}

/// Returns the problems with this severity that this namespace has to fix.
pub(crate) fn matching<'a>(
    problems: &'a [Problem],
    severity: Option<Severity>,
    namespace: Option<&str>,
) -> impl Iterator<Item = &'a Problem> {
    problems.iter().filter(move |problem| {
        severity.is_none_or(|wanted| wanted == problem.severity)
            && namespace.is_none_or(|wanted| problem.namespace() == Some(wanted))
    })
}

/// One thing to report to a person. Sorted by place, then object, code and message.
// The fields of `Finding` are repeated, because flattening would turn the published OpenAPI schema into an `allOf`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Finding)]
pub struct ReportedFinding {
    /// Where the cause is, if it is in a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    place: Option<Place>,
    /// Which object, as `Kind namespace/name [in cluster]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    object: Option<String>,
    /// Field of the object, as a path (`spec.recordTTL`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    field: Option<String>,
    /// What kind of finding.
    #[schema(value_type = String)]
    code: FindingCode,
    /// How serious it is.
    severity: Severity,
    /// What is wrong, one sentence without a full stop.
    message: String,
    /// What to do about it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    help: Option<Help>,
    /// The precise cause, or the code if that has only one. Later releases may add values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    reason: Option<String>,
    /// When it began, in milliseconds since 1970. Only a running server knows that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub since: Option<Timestamp>,
    /// Whether another finding says the same about another name of the workload. Text output leaves it out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub repeated: bool,
}

impl ReportedFinding {
    /// Converts a problem for a caller with these flags.
    pub(crate) fn with_flags(problem: &Problem, flags: &CommandFlags) -> Self {
        Self { help: problem.help.as_ref().map(|help| help.with_flags(flags)), ..Self::from(problem) }
    }
}

impl From<&Problem> for ReportedFinding {
    fn from(problem: &Problem) -> Self {
        Self { since: problem.since, repeated: problem.is_repeat(), ..Self::from(&problem.diagnostic) }
    }
}

impl From<&Finding> for ReportedFinding {
    fn from(diagnostic: &Finding) -> Self {
        let Finding { place, object, field, code, severity, message, help, reason, .. } = diagnostic.clone();
        Self {
            place,
            object,
            field,
            code,
            severity,
            message,
            help,
            reason: Some(reason.as_str().to_owned()),
            since: None,
            repeated: false,
        }
    }
}

/// If the reason is missing, unknown, or belongs to another code, the code is used as the reason. The API does not send
/// the subject (the typed reference to the object), so it is not restored.
impl From<ReportedFinding> for Finding {
    fn from(reported: ReportedFinding) -> Self {
        let ReportedFinding { place, object, field, code, severity, message, help, reason, .. } = reported;
        let reason = reason.as_deref().and_then(Reason::parse).filter(|reason| reason.code() == code);
        Self { place, object, field, severity, help, ..Self::new(reason.unwrap_or(Reason::Code(code)), message) }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_finding_is_sent_like_its_diagnostic_and_read_back() {
        let diagnostic = Finding::new(Reason::DrainBlocked, "no healthy pool").about("Drain fed/c1");
        let diagnostic = diagnostic.at(&"drain.yaml".into(), 3, 1).field("spec.to").help("name another pool");
        let text = serde_json::to_string(&ReportedFinding::from(&diagnostic)).expect("JSON");
        assert_eq!(text, serde_json::to_string(&diagnostic).expect("JSON"));
        assert_eq!(Finding::from(serde_json::from_str::<ReportedFinding>(&text).expect("a finding")), diagnostic);
    }

    #[test]
    fn findings_of_older_and_newer_servers_are_read() {
        for reason in [None, Some("from-a-later-release"), Some("state-damaged")] {
            let mut sent = json!({"code": "no-targets", "severity": "warning", "message": "no target"});
            if let Some(reason) = reason {
                sent["reason"] = reason.into();
            }
            let read = Finding::from(serde_json::from_value::<ReportedFinding>(sent).expect("a finding"));
            assert_eq!(read.reason, Reason::Code(FindingCode::NoTargets), "{reason:?}");
        }
    }
}
