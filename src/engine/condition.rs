//! Conditions in the status of an object.

use mcdns_model::check::Finding;

/// The maximum number of findings in a condition's message, whose size the API server limits.
const MAX_SUMMARIZED: usize = 20;

/// A condition in the usual Kubernetes form, without times.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordCondition {
    /// `type`.
    pub condition_type: &'static str,
    /// `status`: True or False.
    pub status: bool,
    /// `reason`: one CamelCase word.
    pub reason: &'static str,
    /// `message`, for people.
    pub message: String,
}

impl std::fmt::Display for RecordCondition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let status = if self.status { "True" } else { "False" };
        write!(f, "{}={status} {}: {}", self.condition_type, self.reason, self.message)
    }
}

pub(crate) fn condition(
    condition_type: &'static str,
    status: bool,
    reason: &'static str,
    message: String,
) -> RecordCondition {
    RecordCondition { condition_type, status, reason, message }
}

/// Joins findings into the message of a condition.
pub(crate) fn summarize<'a>(mut findings: impl Iterator<Item = &'a Finding>) -> String {
    let mut messages: Vec<String> = findings.by_ref().take(MAX_SUMMARIZED).map(Finding::summary).collect();
    let more = findings.count();
    if more > 0 {
        messages.push(format!("and {more} more"));
    }
    messages.join("; ")
}
