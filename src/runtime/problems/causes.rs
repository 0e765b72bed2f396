//! Links each problem to its root cause.
//!
//! One outage causes many findings: for example, a silent site makes its clusters unreachable, and their workloads fail
//! over. With these links, the list of problems can show the consequences below their cause.

use mcdns_model::{
    check::{Cause, FindingCode, OutageRank, Reason, Severity},
    collections::SortedMap,
};

use super::{Problem, Topic};

/// Sets each problem's `parent` to its root cause, and raises that cause to the severity of its worst consequence.
/// `readers` maps each remote cluster to the site that reads it.
pub(super) fn link(problems: &mut [Problem], readers: &SortedMap<Cause, Cause>) {
    let counted = || problems.iter().enumerate().filter(|(_, one)| one.severity != Severity::Info);
    let mut outages = SortedMap::new();
    let mut unreadable = SortedMap::new();
    let mut workloads = SortedMap::new();
    for (index, problem) in counted() {
        if let Some((cause, rank)) = problem.cause.as_ref().zip(problem.reason.outage_rank()) {
            let first = outages.entry(cause).or_insert((rank, index));
            *first = (rank, index).min(*first);
        } else if matches!(problem.code, FindingCode::Unreadable | FindingCode::Syntax)
            && problem.severity == Severity::Error
            && problem.check <= Topic::Server
        {
            unreadable.entry(problem.source).or_insert(index);
        } else if matches!(problem.reason, Reason::FailedOver | Reason::NoStandby | Reason::AllChecksFailing)
            && problem.cause.is_none()
        {
            workloads.entry(&problem.subject).or_insert(index);
        }
    }
    let lost = |cause: &Cause| outages.get(cause).filter(|(rank, _)| matches!(rank, OutageRank::Lost(_)));
    let unready = counted().find(|(_, one)| one.reason == Reason::ServerNotReady).map(|(index, _)| index);
    let parent_of = |problem: &Problem| match (&problem.cause, problem.reason) {
        (Some(cause), reason) => {
            let own = if reason.outage_rank().is_some() { outages.get(cause) } else { lost(cause) };
            readers.get(cause).and_then(lost).or(own).map(|(_, index)| *index)
        }
        (None, Reason::SourceStale) if problem.source != super::collect::SERVER => {
            unreadable.get(&problem.source).copied()
        }
        (None, Reason::SourceStale | Reason::PublishersNotStarted | Reason::NoZones) => unready,
        (None, Reason::CheckFailing) => workloads.get(&problem.subject).copied(),
        _ => None,
    };
    let links: Vec<_> = counted().filter_map(|(index, one)| Some((index, parent_of(one)?))).collect();
    for (child, parent) in links.into_iter().filter(|(child, parent)| child != parent) {
        problems[child].parent = Some(parent);
        problems[parent].diagnostic.severity = problems[parent].severity.min(problems[child].severity);
    }
}
