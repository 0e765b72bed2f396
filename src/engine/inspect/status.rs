//! Computes the `status` of a record: its clusters and its conditions.
//!
//! A record's *placement* lists the clusters that its workload is meant to run in. The *zone's content* is the plain
//! records that transfers and publishers get.

use std::sync::Arc;

use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterName, LoadBalancerItem, RecordId, ResourceKind,
    collections::SortedSet,
    health::ClusterPhase,
    steering::TargetProblem,
    traffic::{Family, Pool, PoolDecision, PoolState, Removal},
};

use super::Inspector;
use crate::{
    adapters::Workload,
    condition::{RecordCondition, condition},
    layer::{ComputedRecord, Refusal, WantedContent, no_names, why_no_targets},
    options::StatusEntries,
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

/// A reason for Degraded with its messages.
type DegradedCause = (&'static str, Vec<String>);

impl Inspector<'_> {
    /// Status of a record; none if there is no such record.
    pub fn status_of(&self, key: &RecordId) -> Option<RecordStatus> {
        let workload = self.layer.model().workload(key)?;
        let computed = self.layer.context().compute_claim(key, workload, &workload.claim()?, true);
        let mut items: Vec<_> = by_cluster(&computed).map(status_items).collect();
        let mut by_view = Vec::new();
        for inspector in self.each_view().filter(|inspector| inspector.layer.is_present(key)) {
            let Some(own) = inspector.layer.context().compute(key, true) else { continue };
            let named =
                |one: RecordCondition| RecordCondition { message: inspector.with_view_name(one.message), ..one };
            by_view.push([inspector.conflict(key), inspector.ready(key, &own)].map(named));
            // A view keeps its last cluster even if that is unready, and servers that read only the host need it too.
            for (items, in_view) in items.iter_mut().zip(by_cluster(&own)) {
                if items.is_empty() {
                    *items = status_items(in_view);
                }
            }
        }
        let clusters = by_cluster(&computed)
            .map(|pools| &pools[0])
            .zip(items)
            .filter(|(_, items)| self.facts.options().status_entries == StatusEntries::All || !items.is_empty())
            .map(|(one, items)| {
                let locality = self.facts.clusters().states.get(one.name()).map(|state| &state.locality);
                let locality = if computed.has_levels { locality } else { None };
                ClusterEntry {
                    cluster: one.name().clone(),
                    items,
                    region: locality.and_then(|locality| locality.written_region.clone()),
                    availability_zones: locality.map_or_else(Vec::new, |one| one.written_availability_zones.clone()),
                }
            })
            .collect();
        let accepted = accepted(&computed);
        let (conflict, ready) = if self.views().is_empty() {
            (self.conflict(key), self.ready(key, &computed))
        } else {
            let hidden = || condition("Ready", false, "NoTargets", "no view has any of its addresses".to_owned());
            let ready = true_in_any(by_view.iter().map(|[_, ready]| ready))
                .or_else(|| Some(self.ready(key, &computed)).filter(|ready| !ready.status));
            let conflict = true_in_any(by_view.iter().map(|[conflict, _]| conflict).filter(|one| one.status));
            (conflict.unwrap_or_else(no_conflict), ready.unwrap_or_else(hidden))
        };
        let degraded = self.degraded(&computed, workload, [&accepted, &conflict]);
        let conditions = vec![accepted, conflict, degraded, ready];
        Some(RecordStatus { domain: computed.domain.map(|apex| apex.to_string()), clusters, conditions })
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
        computed: &ComputedRecord,
        workload: Workload<'_>,
        [accepted, conflict]: [&RecordCondition; 2],
    ) -> RecordCondition {
        let repeat = |other: &RecordCondition, is_bad: bool| {
            (other.reason, Vec::from_iter(is_bad.then(|| other.message.clone())))
        };
        let causes: [DegradedCause; 16] = [
            // Problems of the record itself come first, because the statuses of its clusters show the others.
            repeat(accepted, !accepted.status),
            ("HostNameUnresolved", target_problems(computed, workload, true)),
            ("NameLeftOut", left_out(computed)),
            (
                "OutsideZones",
                self.outside_zones(computed).map(|name| format!("{name} is not in any zone of this server")).collect(),
            ),
            repeat(conflict, conflict.status),
            ("TargetLeftOut", target_problems(computed, workload, false)),
            ("UnknownCluster", self.unknown(workload)),
            ("HealthCheckFailing", removed_pools(computed, |removal| *removal == Removal::Failing)),
            ("HealthCheckFailing", all_checks_failing(computed)),
            ("TooFewEndpoints", removed_pools(computed, |removal| *removal == Removal::Scarce)),
            ("ClusterDrained", removed_pools(computed, |removal| matches!(removal, Removal::Drained(_)))),
            ("ClusterUnready", unready(computed)),
            ("ClusterCordoned", cordoned(computed)),
            ("ClusterUnreadable", self.unreadable(computed, workload.member_kinds())),
            ("LocalityMissing", if computed.has_levels { self.without_locality(computed) } else { Vec::new() }),
            ("ClusterUnobserved", clusters_in(PoolState::Unobserved, computed)),
        ];
        let messages: Vec<&str> = causes.iter().flat_map(|(_, messages)| messages).map(String::as_str).collect();
        let private = clusters_in(PoolState::PrivateAddresses, computed);
        match causes.iter().find(|(_, messages)| !messages.is_empty()) {
            Some((reason, _)) => condition("Degraded", true, reason, messages.join("; ")),
            None if computed.is_idle() => {
                condition("Degraded", false, "NoTargets", "no endpoint is ready; see the Ready condition".to_owned())
            }
            None if computed.used_pools().is_empty() || computed.claims.is_empty() => {
                condition("Degraded", false, "NoTargets", "nothing is published; see the Ready condition".to_owned())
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
            let pool =
                pools.find(|pool| pool.is_down && !pool.can_answer || pool.fault == Some(PoolState::AwaitsFailback))?;
            Some(pool.fault?.brief().about(&pool.label()))
        })
    }

    /// The record's names for which queries are refused.
    fn outside_zones<'r>(&'r self, computed: &'r ComputedRecord) -> impl Iterator<Item = &'r OwnerName> {
        computed.claims.iter().map(|claim| &claim.name).filter(|name| self.layer.zones().zone_of(name).is_none())
    }

    /// Messages about the record's clusters where objects that it needs cannot be read.
    fn unreadable(&self, computed: &ComputedRecord, kinds: &[ResourceKind]) -> Vec<String> {
        let unreadable = relevant_clusters(computed)
            .filter_map(|one| Some((one, self.facts.clusters().states.get(one.name())?.unreadable_for(kinds)?)));
        unreadable.map(|(one, what)| format!("cluster {}: {what}", one.name())).collect()
    }

    /// Messages about clusters that the record's placement names but the host does not have.
    fn unknown(&self, workload: Workload<'_>) -> Vec<String> {
        let unknown = workload.placement().into_iter().flat_map(|placement| self.unknown_clusters(placement.clusters));
        unknown.map(|cluster| format!("the placement names cluster {cluster}, which does not exist")).collect()
    }

    fn without_locality(&self, computed: &ComputedRecord) -> Vec<String> {
        let placed = computed.traffic.clusters.iter().filter(|one| one.is_placed());
        placed
            .filter_map(|one| self.facts.clusters().states.get(one.name()).map(|state| (one, state)))
            .flat_map(|(one, state)| {
                state.locality.missing().into_iter().map(|missing| format!("cluster {}: {missing}", one.name()))
            })
            .collect()
    }

    /// Returns the Ready condition, which is true if the record owns a name with addresses and has ready backends.
    fn ready(&self, key: &RecordId, computed: &ComputedRecord) -> RecordCondition {
        let refused_all = computed.claims.is_empty() && !computed.refusals.is_empty();
        if !computed.in_force() || refused_all {
            let cause = computed.refusals.first().map(ToString::to_string).unwrap_or_default();
            return condition("Ready", false, "NotAccepted", format!("nothing is published: {cause}"));
        }
        let state = self.layer.records().get(key);
        let held = computed.wanted.iter().filter(|(name, wanted)| {
            matches!(wanted, WantedContent::Addresses(_))
                && state.is_some_and(|state| self.layer.holds(&state.claimant, name))
        });
        let used = computed.used_pools();
        let names = held.count();
        let clusters = used.iter().map(|(name, _)| name).collect::<SortedSet<_>>().len();
        let addresses: SortedSet<_> = used.into_iter().flat_map(|(_, addresses)| addresses).collect();
        if names == 0 || computed.is_idle() {
            let message = if clusters == 0 || names > 0 {
                why_no_targets(computed)
            } else {
                no_names(computed).unwrap_or("the record has no remaining DNS name with addresses").to_owned()
            };
            return condition("Ready", false, "NoTargets", message);
        }
        // A server without zones only writes DNSEndpoints for external-dns, so names outside zones are expected.
        if !self.layer.zones().list.is_empty() && self.outside_zones(computed).count() == computed.claims.len() {
            return condition("Ready", false, "OutsideZones", "no host is in a zone of this server".to_owned());
        }
        let message =
            format!("{} in {}", count(addresses.len(), "address", "addresses"), count(clusters, "cluster", "clusters"));
        condition("Ready", true, "Published", message)
    }
}

/// Returns the pools of each cluster.
fn by_cluster(computed: &ComputedRecord) -> impl Iterator<Item = &[ClusterResult]> {
    computed.traffic.clusters.chunk_by(|one, other| one.name() == other.name())
}

fn status_items(pools: &[ClusterResult]) -> Vec<LoadBalancerItem> {
    pools.iter().flat_map(ClusterResult::status_items).collect()
}

/// Messages about the record's clusters that have an outage, with what happened to their targets. A cordoned cluster is
/// reported as cordoned, even if it is unready too.
fn unready(computed: &ComputedRecord) -> Vec<String> {
    let describe = |one: &ClusterResult| Some(one.outage()?.describe_about(&subject(one), computed.traffic.terms));
    relevant_clusters(computed).filter_map(describe).collect()
}

fn cordoned(computed: &ComputedRecord) -> Vec<String> {
    let cordoned = relevant_clusters(computed).filter(|one| one.pool.phase == ClusterPhase::Cordoned);
    let describe = |one| format!("{} and excluded from all answers", PoolState::Cordoned.brief().about(&subject(one)));
    cordoned.map(describe).collect()
}

/// Messages about the record's clusters that are in this state.
fn clusters_in(state: PoolState, computed: &ComputedRecord) -> Vec<String> {
    let clusters = computed.traffic.clusters.iter().filter(|one| one.state() == state);
    clusters.map(|one| one.outcome.describe_about(&subject(one), computed.traffic.terms)).collect()
}

fn subject(cluster: &ClusterResult) -> String {
    format!("cluster {}", cluster.pool.label())
}

/// Returns the clusters whose outages concern a record: those of its placement, unless they are known to lack its
/// object. If all of them lack it, all count, because an outage may be the reason.
fn relevant_clusters(computed: &ComputedRecord) -> impl Iterator<Item = &ClusterResult> {
    let placed = computed.traffic.clusters.iter().filter(|one| one.is_placed());
    let is_nowhere = placed.clone().all(ClusterResult::is_absent);
    placed.filter(move |one| is_nowhere || !one.is_absent())
}

fn no_conflict() -> RecordCondition {
    condition("Conflict", false, "NoConflict", "no other object claims this record's DNS names".to_owned())
}

/// Merges the conditions of one type from several views. The result is true if any of them is, and has all messages.
fn true_in_any<'a>(conditions: impl Iterator<Item = &'a RecordCondition> + Clone) -> Option<RecordCondition> {
    let messages: Vec<&str> = conditions.clone().map(|one| &*one.message).collect();
    Some(RecordCondition { message: messages.join("; "), ..*conditions.min_by_key(|one| !one.status)? })
}

fn accepted(computed: &ComputedRecord) -> RecordCondition {
    let reason = computed.refusals.first().map(|refusal| match refusal {
        Refusal::DomainMissing { .. } => "DomainMissing",
        Refusal::TtlOutOfRange { .. } => "TtlOutOfRange",
        Refusal::NamespaceNotAllowed { .. } => "NamespaceNotAllowed",
    });
    match reason {
        Some(reason) => {
            let messages: Vec<String> = computed.refusals.iter().map(ToString::to_string).collect();
            condition("Accepted", false, reason, messages.join("; "))
        }
        None => condition("Accepted", true, "Accepted", "the record is accepted".to_owned()),
    }
}

/// Returns messages about unresolved host names if `unresolved` is set, and otherwise about all other unusable targets.
fn target_problems(computed: &ComputedRecord, workload: Workload<'_>, unresolved: bool) -> Vec<String> {
    let problems = computed
        .traffic
        .clusters
        .iter()
        .flat_map(|one| one.load_balancer.problems.iter().map(move |problem| (one, problem)))
        .filter(|(one, problem)| !one.is_harmless(problem, workload));
    let problems = problems.filter(|(_, problem)| matches!(problem, TargetProblem::Unresolved(_)) == unresolved);
    problems.map(|(one, problem)| format!("cluster {}: {problem}", one.name())).collect()
}

/// Messages about the pools that traffic management has removed from the zone's content for a matching reason.
fn removed_pools(computed: &ComputedRecord, matches: impl Fn(&Removal) -> bool) -> Vec<String> {
    let traffic = &computed.traffic;
    let describe = |(index, (pool, decided)): (usize, (&Pool, &PoolDecision))| {
        let removal = decided.removal.as_ref().filter(|one| matches(one))?;
        let why = removal.describe(traffic.outcome(index).state, traffic.terms);
        Some(format!("{} is not in the answers: {why}", pool.label()))
    };
    traffic.published_pools().enumerate().filter_map(describe).collect()
}

fn all_checks_failing(computed: &ComputedRecord) -> Vec<String> {
    let published = &computed.traffic.published;
    if !published.failed_open() {
        return Vec::new();
    }
    let address = Family::address_noun(published.only_failed_family());
    vec![format!("no {address} passes its health check, so the check is ignored")]
}

fn left_out(computed: &ComputedRecord) -> Vec<String> {
    let too_large = computed.too_large.iter().map(|(_, one)| one.message.clone());
    computed.omitted.iter().map(ToString::to_string).chain(too_large).collect()
}

/// `1 address`, `2 addresses`.
fn count(number: usize, one: &str, many: &str) -> String {
    format!("{number} {}", if number == 1 { one } else { many })
}
