//! Computes the `status` of a record: its clusters and its conditions.
//!
//! A record's *placement* lists the clusters that its workload is meant to run in.

use std::sync::Arc;

use mcdns_dns::OwnerName;
use mcdns_model::{ClusterName, LoadBalancerItem, RecordId, ResourceKind, steering::TargetProblem, traffic::PoolState};

use super::Inspector;
use crate::{
    adapters::Workload,
    condition::{RecordCondition, condition},
    options::StatusEntries,
    report::{Clusters, DegradedCause, WorkloadReport},
    traffic::ClusterResult,
};

/// Status of a record, in the shape of KubeFed with conditions added.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordStatus {
    /// Apex of the Domain of a service record, if there is one.
    pub domain: Option<String>,
    /// One entry for each cluster, by name.
    pub clusters: Vec<ClusterEntry>,
    /// Accepted, Conflict, Degraded, Ready: always all four.
    pub conditions: Vec<RecordCondition>,
}

/// One cluster in a record's status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterEntry {
    /// The cluster.
    pub cluster: ClusterName,
    /// Load balancers in use; empty if there are none.
    pub items: Vec<LoadBalancerItem>,
    /// Region of the cluster; never set for ingress records.
    pub region: Option<Arc<str>>,
    /// Availability zones of the cluster; never set for ingress records.
    pub availability_zones: Vec<Arc<str>>,
}

impl Inspector<'_> {
    /// Status of a record; none if there is no such record.
    pub fn status_of(&self, key: &RecordId) -> Option<RecordStatus> {
        self.status(key, &self.report(key, Clusters::All)?)
    }

    /// Derives the status from a report that lists all clusters.
    pub(super) fn status(&self, key: &RecordId, report: &WorkloadReport) -> Option<RecordStatus> {
        let workload = self.layer.model().workload(key)?;
        let mut items: Vec<_> = report.by_cluster().map(status_items).collect();
        let mut by_view = Vec::new();
        for inspector in self.each_view().filter(|inspector| inspector.layer.is_present(key)) {
            let Some(own) = inspector.report(key, Clusters::All) else { continue };
            let named =
                |one: RecordCondition| RecordCondition { message: inspector.with_view_name(one.message), ..one };
            by_view.push([inspector.conflict(key), inspector.ready(key, &own)].map(named));
            // A view keeps its last cluster even if that is unready, and servers that read only the host need it too.
            for (items, in_view) in items.iter_mut().zip(own.by_cluster()) {
                if items.is_empty() {
                    *items = status_items(in_view);
                }
            }
        }
        let clusters = report
            .by_cluster()
            .map(|pools| &pools[0])
            .zip(items)
            .filter(|(_, items)| self.facts.options().status_entries == StatusEntries::All || !items.is_empty())
            .map(|(one, items)| {
                let locality = self.facts.clusters().states.get(one.name()).map(|state| &state.locality);
                let locality = if report.has_levels() { locality } else { None };
                ClusterEntry {
                    cluster: one.name().clone(),
                    items,
                    region: locality.and_then(|locality| locality.written_region.clone()),
                    availability_zones: locality.map_or_else(Vec::new, |one| one.written_availability_zones.clone()),
                }
            })
            .collect();
        let accepted = report.accepted();
        let (conflict, ready) = if self.views().is_empty() {
            (self.conflict(key), self.ready(key, report))
        } else {
            let hidden = || condition("Ready", false, "NoTargets", "no view has any of its addresses".to_owned());
            let ready = true_in_any(by_view.iter().map(|[_, ready]| ready))
                .or_else(|| Some(self.ready(key, report)).filter(|ready| !ready.status));
            let conflict = true_in_any(by_view.iter().map(|[conflict, _]| conflict).filter(|one| one.status));
            (conflict.unwrap_or_else(no_conflict), ready.unwrap_or_else(hidden))
        };
        let degraded = self.degraded(report, workload, [&accepted, &conflict]);
        let conditions = vec![accepted, conflict, degraded, ready];
        Some(RecordStatus { domain: report.domain().map(ToString::to_string), clusters, conditions })
    }

    fn conflict(&self, key: &RecordId) -> RecordCondition {
        let taken: Vec<String> =
            self.conflicts(key).into_iter().map(|(name, winner)| format!("{name} belongs to {winner}")).collect();
        if taken.is_empty() { no_conflict() } else { condition("Conflict", true, "NameTaken", taken.join("; ")) }
    }

    /// Returns the Degraded condition. `kubectl get` shows its reason, so it also repeats any problem that the Accepted
    /// and Conflict conditions report.
    fn degraded(
        &self,
        report: &WorkloadReport,
        workload: Workload<'_>,
        [accepted, conflict]: [&RecordCondition; 2],
    ) -> RecordCondition {
        let repeat = |other: &RecordCondition, is_bad: bool| {
            (other.reason, Vec::from_iter(is_bad.then(|| other.message.clone())))
        };
        let outside = self.outside_zones(report).map(|name| format!("{name} is not in any zone of this server"));
        // Problems of the record itself come first, because the statuses of its clusters show the others.
        let mut causes: Vec<DegradedCause> = vec![
            repeat(accepted, !accepted.status),
            ("HostNameUnresolved", target_problems(report, workload, true)),
            ("NameLeftOut", report.left_out()),
            ("OutsideZones", outside.collect()),
            repeat(conflict, conflict.status),
            ("TargetLeftOut", target_problems(report, workload, false)),
            ("UnknownCluster", self.unknown(workload)),
        ];
        causes.extend(report.pool_causes());
        causes.extend([
            ("ClusterUnreadable", self.unreadable(report, workload.member_kinds())),
            ("LocalityMissing", if report.has_levels() { self.without_locality(report) } else { Vec::new() }),
            ("ClusterUnobserved", report.clusters_in(PoolState::Unobserved)),
        ]);
        let messages: Vec<&str> = causes.iter().flat_map(|(_, messages)| messages).map(String::as_str).collect();
        let private = report.clusters_in(PoolState::PrivateAddresses);
        match causes.iter().find(|(_, messages)| !messages.is_empty()) {
            Some((reason, _)) => condition("Degraded", true, reason, messages.join("; ")),
            None if let Some(missing) = report.missing_targets() => {
                condition("Degraded", false, "NoTargets", format!("{missing}; see the Ready condition"))
            }
            None if let Some(message) = self.unavailable_pools(workload) => {
                condition("Degraded", true, "PoolDown", message)
            }
            None if !private.is_empty() => condition("Degraded", true, "PrivateAddresses", private.join("; ")),
            None => condition("Degraded", false, "Complete", "every cluster is included at all its levels".to_owned()),
        }
    }

    /// Describes the pools that are down or missing. It includes drained pools, although they cause no finding.
    fn unavailable_pools(&self, workload: Workload<'_>) -> Option<String> {
        let (key, state) = self.layer.records().get_key_value(&workload.record_id()?)?;
        self.redundancy_finding(key, state).map(|one| one.message).or_else(|| {
            let mut pools = state.usage.pools_by_set().iter();
            let pool = pools
                .find(|pool| pool.has_failed() && !pool.can_answer || pool.fault == Some(PoolState::AwaitsFailback))?;
            Some(pool.fault?.brief().about(&pool.id.to_string()))
        })
    }

    /// The record's names for which queries are refused.
    fn outside_zones<'r>(&'r self, report: &'r WorkloadReport) -> impl Iterator<Item = &'r OwnerName> {
        report.claims().filter(|name| self.layer.zones().zone_of(name).is_none())
    }

    /// Messages about the record's clusters where objects that it needs cannot be read.
    fn unreadable(&self, report: &WorkloadReport, kinds: &[ResourceKind]) -> Vec<String> {
        let unreadable = report
            .relevant_clusters()
            .filter_map(|one| Some((one, self.facts.clusters().states.get(one.name())?.unreadable_for(kinds)?)));
        unreadable.map(|(one, what)| format!("cluster {}: {what}", one.name())).collect()
    }

    /// Messages about clusters that the record's placement names but the host does not have.
    fn unknown(&self, workload: Workload<'_>) -> Vec<String> {
        let unknown = workload.placement().into_iter().flat_map(|placement| self.unknown_clusters(placement.clusters));
        unknown.map(|cluster| format!("the placement names cluster {cluster}, which does not exist")).collect()
    }

    fn without_locality(&self, report: &WorkloadReport) -> Vec<String> {
        let placed = report.clusters().iter().filter(|one| one.is_placed());
        placed
            .filter_map(|one| self.facts.clusters().states.get(one.name()).map(|state| (one, state)))
            .flat_map(|(one, state)| {
                state.locality.missing().into_iter().map(|missing| format!("cluster {}: {missing}", one.name()))
            })
            .collect()
    }

    fn ready(&self, key: &RecordId, report: &WorkloadReport) -> RecordCondition {
        let state = self.layer.records().get(key);
        let ready = report.ready(|name| state.is_some_and(|state| self.layer.holds(&state.claimant, name)));
        // A server without zones only writes DNSEndpoints for external-dns, so names outside zones are expected.
        let has_zones = !self.layer.zones().list.is_empty();
        if ready.status && has_zones && self.outside_zones(report).count() == report.claims().len() {
            return condition("Ready", false, "OutsideZones", "no host is in a zone of this server".to_owned());
        }
        ready
    }
}

fn status_items(pools: &[ClusterResult]) -> Vec<LoadBalancerItem> {
    pools.iter().flat_map(ClusterResult::status_items).collect()
}

fn no_conflict() -> RecordCondition {
    condition("Conflict", false, "NoConflict", "no other object claims this record's DNS names".to_owned())
}

/// Merges the conditions of one type from several views. The result is true if any of them is, and has all messages.
fn true_in_any<'a>(conditions: impl Iterator<Item = &'a RecordCondition> + Clone) -> Option<RecordCondition> {
    let messages: Vec<&str> = conditions.clone().map(|one| &*one.message).collect();
    Some(RecordCondition { message: messages.join("; "), ..*conditions.min_by_key(|one| !one.status)? })
}

/// Returns messages about unresolved host names if `unresolved` is set, and otherwise about all other unusable targets.
fn target_problems(report: &WorkloadReport, workload: Workload<'_>, unresolved: bool) -> Vec<String> {
    let problems = report
        .clusters()
        .iter()
        .flat_map(|one| one.load_balancer.problems.iter().map(move |problem| (one, problem)))
        .filter(|(one, problem)| !one.is_harmless(problem, workload));
    let problems = problems.filter(|(_, problem)| matches!(problem, TargetProblem::Unresolved(_)) == unresolved);
    problems.map(|(one, problem)| format!("cluster {}: {problem}", one.name())).collect()
}
