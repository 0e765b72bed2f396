//! The checklist of an installation, and its verdict.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{CommandFlags, Help, Severity};
use crate::Timestamp;

/// The most problems that one check lists, unless all are asked for.
pub const MAX_PROBLEMS: usize = 5;

/// The type of a condition that each Domain has. Its reason is the leader's verdict.
pub const HEALTHY_CONDITION: &str = "Healthy";
/// Like [`HEALTHY_CONDITION`], without the problems of namespaces.
pub const INSTALLATION_CONDITION: &str = "InstallationHealthy";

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
pub struct Check {
    /// What is checked, such as `members` or `publisher aws`.
    pub name: String,
    /// That of its worst problem.
    pub verdict: Verdict,
    /// What was found; may be empty.
    #[schema(value_type = String)]
    pub summary: Help,
    /// Whether the check could not run, or only in part.
    #[serde(default, rename = "skipped", skip_serializing_if = "std::ops::Not::not")]
    pub is_skipped: bool,
    /// Up to five problems, or all if that is asked for. Those with the largest impact come first.
    pub problems: Vec<Problem>,
    /// The number of further problems.
    pub more: usize,
}

/// Why a check does not pass.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Problem {
    /// `warning` or `error`.
    pub verdict: Verdict,
    /// The cause.
    pub message: String,
    /// What to do next.
    #[schema(value_type = String)]
    pub help: Help,
    /// The reason of its finding, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The first few problems that follow from it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub consequences: Vec<String>,
    /// When it began, in milliseconds since 1970, if a server has observed that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub since: Option<Timestamp>,
}

/// The verdicts by who has to act.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ScopeVerdicts {
    /// That of the problems for the operators of mcdns.
    pub installation: Verdict,
    /// That of the problems for application teams.
    pub namespaces: Verdict,
}

impl Verdict {
    /// The verdict of a whole checklist.
    pub fn of(checks: &[Check]) -> Self {
        checks.iter().map(|check| check.verdict).max().unwrap_or_default()
    }

    /// Returns the verdict as it is printed.
    pub fn as_str(self) -> &'static str {
        ["ok", "warning", "error"][self as usize]
    }

    /// Returns the verdict as the reason of [`HEALTHY_CONDITION`].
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

impl Problem {
    /// A problem without a reason or consequences.
    pub fn new(verdict: Verdict, message: impl Into<String>, help: impl Into<Help>) -> Self {
        Self {
            verdict,
            message: message.into(),
            help: help.into(),
            reason: None,
            consequences: Vec::new(),
            since: None,
        }
    }
}

impl Check {
    /// A check that passes.
    pub fn new(name: impl Into<String>, summary: impl Into<Help>) -> Self {
        Self {
            name: name.into(),
            verdict: Verdict::Ok,
            summary: summary.into(),
            is_skipped: false,
            problems: Vec::new(),
            more: 0,
        }
    }

    /// A check that could not run. The summary says why.
    pub fn skipped(name: impl Into<String>, summary: impl Into<Help>) -> Self {
        Self { is_skipped: true, ..Self::new(name, summary) }
    }

    /// Adds a problem, unless its verdict is ok.
    pub fn add(&mut self, verdict: Verdict, message: impl Into<String>, help: impl Into<Help>) {
        self.push(Problem::new(verdict, message, help));
    }

    /// Adds flags to the commands that it recommends.
    pub fn add_flags(&mut self, flags: &CommandFlags) {
        self.summary = self.summary.with_flags(flags);
        for problem in &mut self.problems {
            problem.help = problem.help.with_flags(flags);
        }
    }

    /// Like [`Check::add`].
    pub fn push(&mut self, problem: Problem) {
        self.push_up_to(problem, MAX_PROBLEMS);
    }

    /// Adds a problem, and only counts those beyond `limit`.
    pub fn push_up_to(&mut self, problem: Problem, limit: usize) {
        let verdict = problem.verdict;
        if verdict == Verdict::Ok {
            return;
        }
        self.verdict = self.verdict.max(verdict);
        let index = self.problems.partition_point(|other| other.verdict >= verdict);
        self.problems.insert(index, problem);
        self.more += self.problems.len().saturating_sub(limit);
        self.problems.truncate(limit);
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
