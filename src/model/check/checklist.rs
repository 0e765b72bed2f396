//! The checklist of an installation, and its verdict.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Finding, Severity};

/// The most problems that one check lists.
const MAX_PROBLEMS: usize = 5;

/// The condition of each Domain that has the leader's verdict as its reason.
pub const HEALTHY_CONDITION: &str = "Healthy";

/// Whether every wanted name is served and published as asked.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// It is, as far as mcdns can know.
    #[default]
    Ok,
    /// Something differs, or could not be checked.
    Warning,
    /// Someone has to act.
    Error,
}

/// One line of the checklist.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Check {
    /// What is checked, such as `members` or `publisher aws`.
    pub name: String,
    /// That of its worst problem.
    pub verdict: Verdict,
    /// What was found; may be empty.
    pub summary: String,
    /// Up to five problems, the worst first.
    pub problems: Vec<Problem>,
    /// The number of further problems.
    pub more: usize,
}

/// Why a check does not pass.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Problem {
    /// `warning` or `error`.
    pub verdict: Verdict,
    /// The cause.
    pub message: String,
    /// What to do next.
    pub help: String,
}

impl Verdict {
    /// The verdict of a whole checklist.
    pub fn of(checks: &[Check]) -> Self {
        checks.iter().map(|check| check.verdict).max().unwrap_or_default()
    }

    /// As it is printed.
    pub fn as_str(self) -> &'static str {
        ["ok", "warning", "error"][self as usize]
    }

    /// As the reason of [`HEALTHY_CONDITION`].
    pub fn reason(self) -> &'static str {
        ["Ok", "Warning", "Error"][self as usize]
    }
}

impl From<Severity> for Verdict {
    fn from(severity: Severity) -> Self {
        match severity {
            Severity::Error => Self::Error,
            Severity::Warning => Self::Warning,
            Severity::Info => Self::Ok,
        }
    }
}

impl Check {
    /// A check that passes.
    pub fn new(name: impl Into<String>, summary: impl Into<String>) -> Self {
        Self { name: name.into(), verdict: Verdict::Ok, summary: summary.into(), problems: Vec::new(), more: 0 }
    }

    /// Adds a problem, unless its verdict is ok.
    pub fn add(&mut self, verdict: Verdict, message: impl Into<String>, help: impl Into<String>) {
        if verdict == Verdict::Ok {
            return;
        }
        self.verdict = self.verdict.max(verdict);
        let index = self.problems.partition_point(|other| other.verdict >= verdict);
        self.problems.insert(index, Problem { verdict, message: message.into(), help: help.into() });
        self.more += self.problems.len().saturating_sub(MAX_PROBLEMS);
        self.problems.truncate(MAX_PROBLEMS);
    }

    /// Adds a finding as a problem.
    pub fn add_finding(&mut self, finding: &Finding) {
        let file = finding.place.as_ref().map(|place| &*place.file);
        let parts = [file, finding.object.as_deref(), finding.field.as_deref(), Some(&finding.message)];
        let message = parts.into_iter().flatten().collect::<Vec<_>>().join(": ");
        self.add(finding.severity.into(), message, finding.help.as_deref().unwrap_or("run `mcdns findings`"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_listed_however_many_warnings_precede_it() {
        let mut check = Check::new("names", "");
        for verdict in [Verdict::Warning; 7].into_iter().chain([Verdict::Error, Verdict::Ok]) {
            check.add(verdict, "", "");
        }
        assert_eq!((check.problems[0].verdict, check.problems.len(), check.more), (Verdict::Error, 5, 3));
        assert_eq!(Verdict::of(&[check, Check::new("holds", "")]), Verdict::Error);
    }
}
