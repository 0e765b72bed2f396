//! Builds the checklist of `mcdns status` from the problem list, for the installation or for namespaces.
//!
//! Each line of the checklist is a *check*, with the verdict ok, warning or error. A problem that another problem
//! explains is a *consequence*, and is listed below that root cause.

use std::cmp::Reverse;

use mcdns_model::{
    check::{
        Cause, FindingCode, Help, Reason, Severity,
        checklist::{self, Check, Verdict},
    },
    collections::SortedMap,
    help,
    turns::in_turns,
};

use super::{Problem, ProblemList, Topic};
use crate::plural;

/// The most consequences that are listed below a cause.
pub const MAX_CONSEQUENCES: usize = 5;
/// Failures that begin within this many milliseconds of each other are shown as one.
pub const TOGETHER_MILLIS: i64 = 120_000;
/// Problems with a higher [`Problem::impact_rank`] are mistakes in objects, or cost no traffic.
const LAST_OUTAGE_RANK: u8 = 2;

/// How much of a long list is shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// The first few items. Clusters of one region that fail together are one item.
    Brief,
    /// Every item.
    All,
}

/// An error or a warning that no other problem explains.
#[derive(Debug)]
pub struct Root<'a> {
    /// The problem.
    pub problem: &'a Problem,
    /// The other clusters of its region that have failed with it.
    pub other_clusters: Vec<&'a str>,
    /// The other kinds that the same cluster forbids.
    other_kinds: Vec<&'a str>,
    /// The problems that follow from it, the worst first.
    pub consequences: Vec<&'a Problem>,
}

impl<'a> Root<'a> {
    /// Returns a root that stands for no other problem.
    pub fn new(problem: &'a Problem, consequences: Vec<&'a Problem>) -> Self {
        Self { problem, other_clusters: Vec::new(), other_kinds: Vec::new(), consequences }
    }

    /// Replaces the further missing permissions among the consequences by their kinds, because one command grants all.
    fn merge_permissions(&mut self) {
        if self.problem.reason == Reason::ResourceForbidden {
            // The problem of a stale source quotes one of the refusals.
            let repeats = |one: &mut &Problem| matches!(one.reason, Reason::ResourceForbidden | Reason::SourceStale);
            let merged = self.consequences.extract_if(.., repeats);
            self.other_kinds = merged.filter_map(|one| one.watched.as_deref()).collect();
        }
    }

    /// Whether traffic is failing or has moved because of the problem.
    pub fn is_outage(&self) -> bool {
        self.consequences.iter().chain([&self.problem]).any(|problem| problem.impact_rank() <= LAST_OUTAGE_RANK)
    }

    /// Describes the problem on one line.
    pub fn line(&self) -> String {
        let others = [&self.other_clusters[..], &self.other_kinds].concat();
        if others.is_empty() {
            return self.problem.line();
        }
        format!("{}; likewise {}", self.problem.line(), others.join(", "))
    }

    /// Says what to do.
    pub fn help(&self) -> Help {
        if self.other_clusters.is_empty() {
            return self.problem.remedy();
        }
        help!("{}; likewise for {}", self.problem.remedy(), self.other_clusters.join(", "))
    }

    /// Describes the first consequences, and counts the others.
    pub fn consequence_lines(&self, extent: Extent) -> Vec<String> {
        let limit = extent.limit(MAX_CONSEQUENCES);
        let mut lines: Vec<String> = self.consequences.iter().take(limit).map(|one| one.line()).collect();
        if self.consequences.len() > limit {
            lines.push(format!("and {} more", self.consequences.len() - limit));
        }
        lines
    }
}

impl Extent {
    /// The most items of a list whose brief form has `brief` items.
    pub fn limit(self, brief: usize) -> usize {
        match self {
            Self::Brief => brief,
            Self::All => usize::MAX,
        }
    }
}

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
    /// The one namespace whose problems are shown, if there is one.
    pub fn namespace(&self) -> Option<&str> {
        if let Self::Namespaces(namespace) = self { namespace.as_deref() } else { None }
    }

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

    /// Orders problems of equal severity by their effect on traffic. The largest effect has the lowest rank.
    fn impact_rank(&self) -> u8 {
        match self.reason {
            // These workloads had no traffic to lose.
            Reason::ScaledToZero | Reason::AddressPending => 4,
            Reason::FailedOver | Reason::FailbackWaiting => 1,
            _ if matches!(self.code, FindingCode::ClusterUnready | FindingCode::AllDown) => 0,
            Reason::NoUsableTarget | Reason::NoReadyEndpoints => 0,
            Reason::PoolDown | Reason::NoStandby | Reason::CheckFailing => 2,
            // A policy that names a cluster or an object wrongly sends traffic elsewhere than intended.
            Reason::PolicyTargetMissing => 3,
            _ if self.code == FindingCode::UnknownCluster => 3,
            _ => 4,
        }
    }

    /// The cluster whose outage this problem is.
    fn failed_cluster(&self) -> Option<&str> {
        match &self.cause {
            Some(Cause::Cluster(name)) if self.reason.outage_rank().is_some() => Some(name),
            _ => None,
        }
    }
}

impl ProblemList {
    /// Returns the errors and warnings that no other one explains, ordered by their impact.
    pub fn roots(&self, audience: &Audience, extent: Extent) -> Vec<Root<'_>> {
        let shown = self.iter().enumerate().filter(|(_, one)| one.severity != Severity::Info && !one.is_repeat());
        // Namespaces take turns, so that many failing workloads of one namespace hide none of another.
        let mut roots = Vec::new();
        let mut consequences = SortedMap::<_, Vec<_>>::new();
        for (index, problem) in in_turns(shown, |(_, one)| one.namespace().unwrap_or_default().into()) {
            match problem.parent.filter(|parent| audience.includes(&self.problems[*parent])) {
                Some(parent) => consequences.entry(parent).or_default().push(problem),
                None if audience.includes(problem) => roots.push((index, problem)),
                None => {}
            }
        }
        let with_consequences = |(index, problem)| Root::new(problem, consequences.remove(&index).unwrap_or_default());
        let mut roots: Vec<Root<'_>> = roots.into_iter().map(with_consequences).collect();
        if extent == Extent::Brief {
            roots = self.merge_regions(roots);
        }
        for root in &mut roots {
            root.consequences.sort_by_cached_key(|one| (one.severity, one.namespace().is_some(), one.impact_rank()));
        }
        roots.sort_by_cached_key(|Root { problem, consequences, .. }| {
            let is_of_namespace = problem.namespace().is_some();
            let reach = if is_of_namespace { 0 } else { consequences.len() };
            (problem.severity, is_of_namespace, Reverse(reach), problem.impact_rank())
        });
        if extent == Extent::Brief {
            roots.iter_mut().for_each(Root::merge_permissions);
        }
        roots
    }

    /// Merges the outages of clusters that have the same region, reason and severity, and that began together.
    fn merge_regions<'a>(&'a self, roots: Vec<Root<'a>>) -> Vec<Root<'a>> {
        let mut merged: Vec<Root<'a>> = Vec::new();
        let mut outages = SortedMap::<_, Vec<usize>>::new();
        for root in roots {
            let problem = root.problem;
            let cluster = problem.failed_cluster();
            let Some((cluster, region)) = cluster.zip(cluster.and_then(|name| self.regions.get(name))) else {
                merged.push(root);
                continue;
            };
            let similar = outages.entry((region, problem.reason, problem.severity)).or_default();
            let began_together = |index: &usize| {
                let times = merged[*index].problem.since.zip(problem.since);
                times.is_none_or(|(one, other)| (one.0 - other.0).abs() <= TOGETHER_MILLIS)
            };
            if let Some(index) = similar.iter().copied().find(began_together) {
                merged[index].other_clusters.push(cluster);
                merged[index].consequences.extend(root.consequences);
            } else {
                similar.push(merged.len());
                merged.push(root);
            }
        }
        merged
    }

    /// The verdict of each check.
    pub fn check_verdicts(&self, audience: &Audience) -> Vec<(String, Verdict)> {
        let mut verdicts: SortedMap<_, _> = self.summaries.keys().map(|topic| (topic, Verdict::Ok)).collect();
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
    pub fn checklist(&self, audience: &Audience, extent: Extent) -> Vec<Check> {
        let new = |topic: &Topic| {
            let summary = self.summaries.get(topic).cloned().unwrap_or_default();
            if self.skipped.contains(topic) {
                Check::skipped(topic.name(), summary)
            } else {
                Check::new(topic.name(), summary)
            }
        };
        let limit = extent.limit(checklist::MAX_PROBLEMS);
        let is_shown = |topic: &&Topic| {
            !matches!(audience, Audience::Namespaces(_)) || matches!(topic, Topic::Names | Topic::Publisher(_))
        };
        let mut checks: SortedMap<_, _> =
            self.summaries.keys().filter(is_shown).map(|topic| (topic, new(topic))).collect();
        for root in self.roots(audience, extent) {
            let problem = root.problem;
            let mut line = checklist::Problem::new(problem.severity.into(), root.line(), root.help());
            line.reason = Some(problem.reason.as_str().to_owned());
            line.consequences = root.consequence_lines(extent);
            line.since = problem.since;
            checks.entry(&problem.check).or_insert_with(|| new(&problem.check)).push_up_to(line, limit);
        }
        let mut elsewhere = SortedMap::<_, (usize, Verdict)>::new();
        for problem in self.iter().filter(|one| audience.includes(one) && !one.is_repeat()) {
            let parent = problem.parent.map(|index| &self.problems[index]);
            let listed = &parent.filter(|one| audience.includes(one)).unwrap_or(problem).check;
            for topic in problem.counts_for().filter(|topic| *topic != listed) {
                let (count, verdict) = elsewhere.entry((topic, listed)).or_default();
                (*count, *verdict) = (*count + 1, (*verdict).max(problem.severity.into()));
            }
        }
        for ((topic, cause), (count, verdict)) in elsewhere {
            let message = format!("{}, listed under {}", plural(count, "problem"), cause.name());
            let line = checklist::Problem::new(verdict, message, "see the help there");
            checks.entry(topic).or_insert_with(|| new(topic)).push_up_to(line, limit);
        }
        checks.into_values().collect()
    }
}
