//! The one list of a server's problems.
//!
//! `mcdns status`, `mcdns findings`, the console, Events, the log, the Domain's verdict and the metrics all derive from
//! it.
//!
//! `mcdns status` prints a checklist with one line, a *check*, for each topic. A *verdict* summarises problems as ok,
//! warning or error. A problem that another problem explains is a *consequence* of that root cause.
//!
//! The list is rebuilt at most two seconds after a change. A problem's owner follows from its subject, and its root
//! cause from `Finding::caused_by`. If the subject is a workload or a TrafficPolicy, its team gets the alert. A
//! consequence has no alert, unless it is a team's error.

mod causes;
mod checklist;
mod collect;
mod outages;
mod publishers;
mod repeats;
#[cfg(test)]
mod tests;

use std::{ops::Deref, sync::Arc};

pub use mcdns_model::check::Topic;
use mcdns_model::{
    ClusterName, ResourceKind, Timestamp,
    check::{Cause, Finding, FindingCode, Help, Reason, Severity, checklist::ScopeVerdicts},
    collections::{SortedMap, SortedSet},
    command, help,
};

pub use self::{
    checklist::{Audience, Extent, MAX_CONSEQUENCES, Root, TOGETHER_MILLIS},
    repeats::{Repetition, mark_repeats},
};
use crate::SourceId;

/// A finding, with its source, its check and its cause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// The finding with its effective severity. The severity is lowered if the settings accept the warning, and a root
    /// cause is as severe as its worst consequence.
    pub diagnostic: Finding,
    /// The component that has reported it.
    pub source: SourceId,
    /// The line of the checklist under which the problem is shown.
    pub check: Topic,
    /// The index of the problem's root cause in the list; `None` if it is a root cause itself.
    pub parent: Option<usize>,
    /// When the problem began; `None` until [`ProblemList::set_start_times`] is called.
    pub since: Option<Timestamp>,
    /// Whether it stands for other problems of its workload, or one of them for it.
    pub repetition: Repetition,
}

/// Identifies a problem across changes of its text or severity.
pub type Identity = (Topic, Reason, [Option<String>; 4]);

/// All problems of a server at one time.
#[derive(Debug, Default)]
pub struct ProblemList {
    problems: Vec<Problem>,
    /// The summary text of each check, such as `2 of 3 ready`.
    summaries: SortedMap<Topic, Help>,
    /// The checks that could not run, or only in part.
    skipped: SortedSet<Topic>,
    /// The region of each cluster that has one.
    regions: SortedMap<ClusterName, Arc<str>>,
}

impl Problem {
    /// A problem without a root cause, in the check that suits it.
    pub fn new(source: SourceId, diagnostic: Finding) -> Self {
        let check = topic_of(&diagnostic, source);
        Self { check, diagnostic, source, parent: None, since: None, repetition: Repetition::None }
    }

    /// The application namespace whose owners must fix the problem; `None` for a problem of the installation.
    pub fn namespace(&self) -> Option<&str> {
        use ResourceKind::{Domain, DomainRules, Drain, DrainStatus};
        let is_of_workload =
            matches!(self.check, Topic::Names | Topic::Links | Topic::Publishing | Topic::Publisher(_))
                && self.code != FindingCode::Unreadable
                && !self.key().is_some_and(|key| matches!(key.kind, Domain | DomainRules | Drain | DrainStatus));
        let (namespace, _) = self.subject.as_ref()?.name()?;
        (is_of_workload && !namespace.is_empty()).then_some(namespace)
    }

    /// Whether the team or operator who must fix the problem gets an alert.
    ///
    /// The alert of a root cause stands for its consequences, except for the errors of a namespace: a team must learn
    /// that its workload is down, whatever the cause.
    pub fn needs_alert(&self) -> bool {
        match self.severity {
            Severity::Error => self.parent.is_none() || self.namespace().is_some(),
            Severity::Warning => self.parent.is_none(),
            Severity::Info => false,
        }
    }

    /// Whether the problem is an outage of a cluster or workload, rather than a mistake in an object.
    pub fn is_about_health(&self) -> bool {
        use FindingCode::{AllDown, ClusterUnready, NoTargets, TargetLeftOut};
        matches!(self.code, AllDown | ClusterUnready | NoTargets | TargetLeftOut)
    }

    /// Describes the problem on one line. The file and field are left out for an outage, because they contain no
    /// mistake.
    pub fn line(&self) -> String {
        match self.shown_object() {
            // The message names the cluster.
            _ if self.code == FindingCode::ClusterUnready => self.message.clone(),
            Some(object) if self.is_about_health() => format!("{object}: {}", self.message),
            _ => self.headline(),
        }
    }

    /// Its object, with a hint at the repeats that it stands for.
    pub fn shown_object(&self) -> Option<String> {
        let others = if self.repetition == Repetition::First { " and other host names" } else { "" };
        Some(format!("{}{others}", self.object.as_ref()?))
    }

    /// Whether lists for people leave it out, because they have the same problem of the same workload.
    pub fn is_repeat(&self) -> bool {
        self.repetition == Repetition::Repeat
    }

    /// What to do about it.
    pub fn remedy(&self) -> Help {
        self.help.clone().unwrap_or_else(|| help!("run {}", command!("mcdns findings")))
    }

    /// What stays the same while the text or the severity of the problem changes.
    pub fn identity(&self) -> Identity {
        let file = self.place.as_ref().map(|place| place.file.to_string());
        let reporter = || match &self.cause {
            Some(Cause::Cluster(name) | Cause::Site(name)) => name.to_string(),
            None => self.source.0.to_owned(),
        };
        let subject = self.object.clone().or_else(|| file.is_none().then(reporter));
        let name = self.dns_name.as_deref().map(str::to_owned);
        (self.check.clone(), self.reason, [file, subject, self.field.clone(), name])
    }
}

impl Deref for Problem {
    type Target = Finding;

    fn deref(&self) -> &Finding {
        &self.diagnostic
    }
}

/// Returns the check that shows a finding: the topic of its reason, or else the check for its subject.
fn topic_of(finding: &Finding, source: SourceId) -> Topic {
    use ResourceKind::{ArgoCluster, Cluster, Domain, FlomeshCluster, KarmadaCluster, Member};
    if let Some(topic) = finding.reason.topic() {
        return topic;
    }
    let has_named_subject = finding.subject.as_ref().is_some_and(|subject| subject.name().is_some());
    match finding.key().map(|key| key.kind) {
        _ if source == SourceId::PUBLISHERS => Topic::Publishing,
        Some(Cluster | Member | ArgoCluster | KarmadaCluster | FlomeshCluster) => Topic::Members,
        _ if finding.reason == Reason::SourceStale && finding.cause.is_some() => Topic::Members,
        Some(Domain) if finding.code == FindingCode::ZoneTarget => Topic::NameServers,
        Some(Domain) => Topic::Domains,
        _ if source == SourceId::ENGINE || has_named_subject => Topic::Names,
        _ => Topic::Server,
    }
}

impl ProblemList {
    /// All problems, including consequences and information.
    pub fn iter(&self) -> impl Iterator<Item = &Problem> {
        self.problems.iter()
    }

    /// Like [`ProblemList::iter`], without copying.
    pub fn into_problems(self) -> Vec<Problem> {
        self.problems
    }

    /// Sets when each problem began.
    pub fn set_start_times(&mut self, start_of: impl Fn(&Problem) -> Timestamp) {
        for problem in &mut self.problems {
            problem.since = Some(start_of(problem));
        }
    }

    /// The verdicts for the installation and for the application namespaces.
    pub fn verdicts(&self) -> ScopeVerdicts {
        let mut verdicts = ScopeVerdicts::default();
        for problem in self.iter() {
            let verdict =
                if problem.namespace().is_some() { &mut verdicts.namespaces } else { &mut verdicts.installation };
            *verdict = (*verdict).max(problem.severity.into());
        }
        verdicts
    }

    /// Returns the problems that are new or have changed since `before`, and those that have ended.
    pub(crate) fn changes_since(&self, before: &Self) -> (Vec<Problem>, Vec<Problem>) {
        if self.problems == before.problems {
            return Default::default();
        }
        let known: SortedSet<_> = before.iter().map(|one| &one.diagnostic).collect();
        let lasting: SortedSet<_> = self.iter().map(Problem::identity).collect();
        (
            self.iter().filter(|one| !known.contains(&one.diagnostic)).cloned().collect(),
            before.iter().filter(|one| !lasting.contains(&one.identity())).cloned().collect(),
        )
    }
}
