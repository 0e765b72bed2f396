//! Builds the checklist of `mcdns status` from the problem list, for the installation or for namespaces.
//!
//! Each line of the checklist is a *check*, with the verdict ok, warning or error. A problem that another problem
//! explains is a *consequence*, and is listed below that root cause.

use std::collections::BTreeMap;

use mcdns_model::{
    check::{
        FindingCode, Reason, Severity,
        checklist::{self, Check, Verdict},
    },
    turns::in_turns,
};

use super::{Problem, ProblemList, Topic};
use crate::plural;

/// The most consequences that are listed below a cause.
const MAX_CONSEQUENCES: usize = 5;

/// Whose problems are shown.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Audience {
    /// All problems.
    #[default]
    All,
    /// The problems of the installation.
    Installation,
    /// The problems of one namespace, or of all namespaces.
    Namespaces(Option<String>),
}

impl Audience {
    /// Whether a problem is shown. An unready server concerns everybody, because it may not know the other problems.
    pub fn includes(&self, problem: &Problem) -> bool {
        match (self, problem.namespace()) {
            (Self::All, _) | (Self::Installation, None) => true,
            (Self::Namespaces(wanted), Some(namespace)) => wanted.as_ref().is_none_or(|one| one == namespace),
            _ => problem.reason == Reason::ServerNotReady,
        }
    }
}

impl Problem {
    /// The checks whose verdict this problem affects.
    fn counts_for(&self) -> impl Iterator<Item = &Topic> {
        [&self.check].into_iter().chain((self.code == FindingCode::PublishHeld).then_some(&Topic::Holds))
    }
}

impl ProblemList {
    /// Returns the errors and warnings that no other one explains, the worst first, each with lines for its
    /// consequences.
    pub fn roots(&self, audience: &Audience) -> Vec<(&Problem, Vec<String>)> {
        let shown = self.iter().enumerate().filter(|(_, one)| one.severity != Severity::Info);
        // Problems of the installation come first and namespaces take turns, so that many failing workloads hide none.
        let mut sorted: Vec<_> = in_turns(shown, |(_, one)| one.namespace().unwrap_or_default().into()).collect();
        sorted.sort_by_key(|(_, one)| (one.severity, one.namespace().is_some()));
        let (mut roots, mut children) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
        for (index, problem) in sorted {
            match problem.parent.filter(|parent| audience.includes(&self.problems[*parent])) {
                Some(parent) => children.entry(parent).or_default().push(problem),
                None if audience.includes(problem) => roots.push((index, problem)),
                None => {}
            }
        }
        let describe = |all: &Vec<&Problem>| {
            let more = (all.len() > MAX_CONSEQUENCES).then(|| format!("and {} more", all.len() - MAX_CONSEQUENCES));
            all.iter().take(MAX_CONSEQUENCES).map(|one| one.line()).chain(more).collect::<Vec<_>>()
        };
        roots.into_iter().map(|(index, root)| (root, children.get(&index).map(describe).unwrap_or_default())).collect()
    }

    /// The verdict of each check.
    pub fn check_verdicts(&self, audience: &Audience) -> Vec<(String, Verdict)> {
        let mut verdicts: BTreeMap<_, _> = self.summaries.keys().map(|topic| (topic, Verdict::Ok)).collect();
        for problem in self.iter().filter(|one| one.severity != Severity::Info && audience.includes(one)) {
            for topic in problem.counts_for() {
                let verdict = verdicts.entry(topic).or_default();
                *verdict = (*verdict).max(problem.severity.into());
            }
        }
        verdicts.into_iter().map(|(topic, verdict)| (topic.name(), verdict)).collect()
    }

    /// Returns the checklist. If a problem is listed below a root cause in another check, its own check fails too and
    /// says where to look.
    pub fn checklist(&self, audience: &Audience) -> Vec<Check> {
        let new = |topic: &Topic| Check::new(topic.name(), self.summaries.get(topic).cloned().unwrap_or_default());
        let is_shown = |topic: &&Topic| {
            !matches!(audience, Audience::Namespaces(_)) || matches!(topic, Topic::Names | Topic::Publisher(_))
        };
        let mut checks: BTreeMap<_, _> =
            self.summaries.keys().filter(is_shown).map(|topic| (topic, new(topic))).collect();
        for (root, consequences) in self.roots(audience) {
            let mut line = checklist::Problem::new(root.severity.into(), root.line(), root.remedy());
            (line.reason, line.consequences) = (Some(root.reason.as_str().to_owned()), consequences);
            checks.entry(&root.check).or_insert_with(|| new(&root.check)).push(line);
        }
        let mut elsewhere = BTreeMap::<_, (usize, Verdict)>::new();
        for problem in self.iter().filter(|one| audience.includes(one)) {
            let parent = problem.parent.map(|index| &self.problems[index]);
            let listed = &parent.filter(|one| audience.includes(one)).unwrap_or(problem).check;
            for topic in problem.counts_for().filter(|topic| *topic != listed) {
                let (count, verdict) = elsewhere.entry((topic, listed)).or_default();
                (*count, *verdict) = (*count + 1, (*verdict).max(problem.severity.into()));
            }
        }
        for ((topic, cause), (count, verdict)) in elsewhere {
            let message = format!("{}, listed under {}", plural(count, "problem"), cause.name());
            checks.entry(topic).or_insert_with(|| new(topic)).add(verdict, message, "see the help there");
        }
        checks.into_values().collect()
    }
}
