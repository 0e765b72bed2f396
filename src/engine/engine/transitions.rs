//! Answers can change although nobody has edited an object, for example when a grace period ends or a policy fails
//! over. This file describes such changes for the log and the history.

use std::{cmp::Ordering, collections::BTreeSet};

use mcdns_model::{ClusterName, Observation, RecordId, Resource, ResourceKind, member::ClusterPhase, traffic::Family};

use crate::{
    facts::Facts,
    traffic::{Traffic, TrafficEventKind},
};

/// Names those of the `changed` clusters that have left the answers because they are unready.
pub(super) fn of_clusters(changed: &[ClusterName], facts: &Facts) -> Option<String> {
    let phase_of = |name: &ClusterName| facts.clusters().states.get(name).map(|state| state.phase);
    let has_left =
        |name: &&ClusterName| matches!(phase_of(name), Some(ClusterPhase::GraceOver | ClusterPhase::CheckFailed));
    let lost = join(changed.iter().filter(has_left));
    let has_failed_check = changed.iter().any(|name| phase_of(name) == Some(ClusterPhase::CheckFailed));
    let why =
        if has_failed_check { "became unready, with a failing check" } else { "stayed unready for the grace period" };
    (!lost.is_empty()).then(|| format!("{lost} {why}"))
}

/// Describes the failover, failback or change of health that a policy's new status shows against the stored one.
pub(super) fn of_status(observation: &Observation, facts: &Facts) -> Option<String> {
    let Resource::PolicyStatus(status) = &observation.object.as_ref()?.resource else { return None };
    let policy = observation.key.namespaced_name();
    let Resource::PolicyStatus(stored) = facts.host_resource(ResourceKind::PolicyStatus, &policy)? else { return None };
    let mut changed = status
        .records
        .iter()
        .zip(&stored.records)
        .filter(|(new, old)| new.record == old.record && new.view != old.view)
        .peekable();
    changed.peek()?;
    let moved = changed.find_map(|(new, old)| {
        let compare = |family| Some(new.view.tiers_of(family).active?.cmp(&old.view.tiers_of(family).active?));
        let order = Family::ALL.into_iter().filter_map(compare).find(|order| order.is_ne())?;
        let direction = if order == Ordering::Less { "back" } else { "over" };
        Some(format!("TrafficPolicy {policy} failed {direction} to {}", join(&new.view.active_pools)))
    });
    Some(moved.unwrap_or_else(|| format!("the health of the pools of TrafficPolicy {policy} changed")))
}

/// Describes a change of tiers at the end of `failbackDelay` or `maxStale`, or else the step of a drain.
pub(super) fn of_timers(records: &BTreeSet<RecordId>, traffic: &Traffic) -> Option<String> {
    let moved = records.iter().filter_map(|record| traffic.changes().events.get(record)).find_map(|event| {
        let direction = match event.kind {
            TrafficEventKind::Failback => "back",
            TrafficEventKind::Failover => "over",
            TrafficEventKind::FailOpen | TrafficEventKind::Recovered => return None,
        };
        Some(format!("TrafficPolicy {} failed {direction} to {}", event.policy, join(&event.active_pools)))
    });
    moved.or_else(|| Some(format!("drain {} has advanced", traffic.changes().drains.first()?)))
}

fn join<'a>(names: impl IntoIterator<Item = &'a ClusterName>) -> String {
    names.into_iter().map(|name| &**name).collect::<Vec<_>>().join(", ")
}
