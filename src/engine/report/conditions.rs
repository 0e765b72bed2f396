//! The parts of a record's `status` that follow from its report alone.
//!
//! A record's *placement* lists the clusters that its workload is meant to run in. The *zone's content* is the plain
//! records that transfers and publishers get.

use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterName,
    collections::{SortedMap, SortedSet},
    member::ClusterPhase,
    traffic::{Backends, Family, Pool, PoolDecision, PoolState, ReadyEndpoints, Removal, ReportedPool},
};

use super::WorkloadReport;
use crate::{
    condition::{RecordCondition, condition},
    layer::{Refusal, WantedContent, no_names, why_no_targets},
    traffic::{ClusterResult, min_endpoints},
};

/// A reason for Degraded with its messages.
pub(crate) type DegradedCause = (&'static str, Vec<String>);

impl WorkloadReport {
    pub(crate) fn accepted(&self) -> RecordCondition {
        let reason = match self.record.refusals.first() {
            None => return condition("Accepted", true, "Accepted", "the record is accepted".to_owned()),
            Some(Refusal::DomainMissing { .. }) => "DomainMissing",
            Some(Refusal::TtlOutOfRange { .. }) => "TtlOutOfRange",
            Some(Refusal::NamespaceNotAllowed { .. }) => "NamespaceNotAllowed",
        };
        let messages: Vec<String> = self.record.refusals.iter().map(ToString::to_string).collect();
        condition("Accepted", false, reason, messages.join("; "))
    }

    /// Returns the Ready condition, which is true if the record `holds` a name with addresses and has ready backends.
    pub(crate) fn ready(&self, holds: impl Fn(&OwnerName) -> bool) -> RecordCondition {
        let record = &self.record;
        let refused_all = record.claims.is_empty() && !record.refusals.is_empty();
        if !record.in_force() || refused_all {
            let cause = record.refusals.first().map_or_default(ToString::to_string);
            return condition("Ready", false, "NotAccepted", format!("nothing is published: {cause}"));
        }
        let mut wanted = record.wanted.iter();
        let has_name = wanted.any(|(name, wanted)| matches!(wanted, WantedContent::Addresses(_)) && holds(name));
        let used = record.used_pools();
        let clusters = used.iter().map(|(name, _)| name).collect::<SortedSet<_>>().len();
        let addresses: SortedSet<_> = used.into_iter().flat_map(|(_, addresses)| addresses).collect();
        if !has_name || record.is_idle() {
            let message = if clusters == 0 || has_name {
                why_no_targets(record)
            } else {
                no_names(record).unwrap_or("the record has no remaining DNS name with addresses").to_owned()
            };
            return condition("Ready", false, "NoTargets", message);
        }
        let message =
            format!("{} in {}", count(addresses.len(), "address", "addresses"), count(clusters, "cluster", "clusters"));
        condition("Ready", true, "Published", message)
    }

    /// Says what the record lacks if it has no ready target at all.
    pub(crate) fn missing_targets(&self) -> Option<&'static str> {
        if self.record.is_idle() {
            return Some("no endpoint is ready");
        }
        (self.record.used_pools().is_empty() || self.record.claims.is_empty()).then_some("nothing is published")
    }

    /// Returns messages about the names and addresses that were omitted.
    pub(crate) fn left_out(&self) -> Vec<String> {
        let too_large = self.record.too_large.iter().map(|(_, one)| one.message.clone());
        self.record.omitted.iter().map(ToString::to_string).chain(too_large).collect()
    }

    /// Returns the causes of Degraded that are about pools, in their order.
    pub(crate) fn pool_causes(&self) -> [DegradedCause; 6] {
        let published = &self.record.traffic.published;
        let address = Family::address_noun(published.only_failed_family());
        let failed_open =
            published.failed_open().then(|| format!("no {address} passes its health check, so the check is ignored"));
        // A cordoned cluster is reported as cordoned, even if it is unready too.
        let unready =
            self.relevant_clusters().filter_map(|one| Some(one.outage()?.describe_about(&subject(one), self.terms())));
        let cordoned = self.relevant_clusters().filter(|one| one.pool.phase == ClusterPhase::Cordoned);
        let cordoned = cordoned
            .map(|one| format!("{} and excluded from all answers", PoolState::Cordoned.brief().about(&subject(one))));
        [
            ("HealthCheckFailing", self.removed_pools(|removal| *removal == Removal::Failing)),
            ("HealthCheckFailing", Vec::from_iter(failed_open)),
            ("TooFewEndpoints", self.removed_pools(|removal| *removal == Removal::Scarce)),
            ("ClusterDrained", self.removed_pools(|removal| matches!(removal, Removal::Drained(_)))),
            ("ClusterUnready", unready.collect()),
            ("ClusterCordoned", cordoned.collect()),
        ]
    }

    /// Returns messages about the clusters that are in this state.
    pub(crate) fn clusters_in(&self, state: PoolState) -> Vec<String> {
        let clusters = self.clusters().iter().filter(|one| one.state() == state);
        clusters.map(|one| one.outcome.describe_about(&subject(one), self.terms())).collect()
    }

    /// Returns the clusters whose outages concern a record: those of its placement, unless they are known to lack its
    /// object. If all of them lack it, all count, because an outage may be the reason.
    pub(crate) fn relevant_clusters(&self) -> impl Iterator<Item = &ClusterResult> {
        let placed = self.clusters().iter().filter(|one| one.is_placed());
        let is_nowhere = placed.clone().all(ClusterResult::is_absent);
        placed.filter(move |one| is_nowhere || !one.is_absent())
    }

    /// Returns `status.pools`: every cluster that has addresses, unready ones included. A cluster that is held, or whose
    /// backends are down, is listed only while one of the `served` views uses it, because readers may assume that a
    /// listed cluster is healthy.
    pub(crate) fn reported_pools(
        &self,
        damped: &SortedMap<ClusterName, ReadyEndpoints>,
        served: impl Iterator<Item = Self>,
    ) -> Vec<ReportedPool> {
        let general = &self.record.traffic.general;
        let minimum = min_endpoints(&general.policy);
        let mut kept = SortedSet::new();
        if self.clusters().iter().any(|one| one.pool.backends != Backends::Enough) {
            for view in served {
                kept.extend(view.record.traffic.kept_pools().map(|pool| pool.name.clone()));
            }
        }
        let held = self.clusters().iter().filter(|cluster| cluster.is_left_out_as_held());
        let held: SortedSet<_> = held.map(ClusterResult::name).collect();
        let pools = general.pools.iter();
        let pools = pools.filter(|pool| !pool.is_external && !pool.targets.is_empty() && !held.contains(&pool.name));
        let reported = pools.filter(|pool| pool.is_probed() || kept.contains(&pool.name)).map(|pool| {
            let mut ready_endpoints = damped.get(&pool.name).cloned().unwrap_or_default();
            // Any count of at least `minEndpoints` has the same effect on the pool. Reporting the minimum instead of
            // the exact count avoids a status write whenever the workload scales.
            ready_endpoints.total = match pool.backends {
                Backends::Unready(_) | Backends::Empty => Some(0),
                Backends::Scarce(ready) => Some(ready),
                _ => ready_endpoints.total.max((minimum > 1 && self.has_levels()).then_some(minimum)),
            };
            let items = pool.targets.iter().map(|target| target.target.to_item()).collect();
            ReportedPool { cluster: pool.name.clone(), items, ready_endpoints }
        });
        reported.collect()
    }

    /// Returns messages about the pools that traffic management has removed from the zone's content for a matching reason.
    fn removed_pools(&self, matches: impl Fn(&Removal) -> bool) -> Vec<String> {
        let traffic = &self.record.traffic;
        let describe = |(index, (pool, decided)): (usize, (&Pool, &PoolDecision))| {
            let removal = decided.removal.as_ref().filter(|one| matches(one))?;
            let why = removal.describe(traffic.outcome(index).state, traffic.terms);
            Some(format!("{} is not in the answers: {why}", pool.label()))
        };
        traffic.published_pools().enumerate().filter_map(describe).collect()
    }
}

fn subject(cluster: &ClusterResult) -> String {
    format!("cluster {}", cluster.pool.label())
}

/// `1 address`, `2 addresses`.
fn count(number: usize, one: &str, many: &str) -> String {
    format!("{number} {}", if number == 1 { one } else { many })
}
