//! After a failover, `failbackDelay` or a pin can keep a record from returning to its preferred tier. Servers should
//! return together, so linked sites exchange *reports* of the pools that they serve and the delays that are running.
//!
//! This file applies pins and reports to one record, and builds this server's report about it. A *family* is IPv4 or
//! IPv6; each has its own active tier.

use std::{collections::BTreeSet, net::IpAddr};

use mcdns_model::{
    ClusterName, RecordId, Timestamp,
    collections::{CollectBTree as _, SortedMap},
    traffic::{
        Decider, Decision, Exclusion, Family, FamilyDecision, HealthView, Policy, Pool,
        failback::{Delays, Failover, FamilyReport, LeaderDelays, Pin, RecordReport, SharedTiers},
    },
};

use super::FailbackRole;
use crate::{
    facts::Facts,
    traffic::{AudienceResult, Evaluator, RecordDrains, evaluate::Rules, pools::Candidates},
};

/// The tier of the pinned pools while their workload has no policy. All other pools are in tier 0 then.
const TIER_WITHOUT_POLICY: usize = 1;

/// What a record whose policy delays failbacks serves at this server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct RecordFailback {
    pub(super) report: RecordReport,
    /// The tier of each cluster and external target that has the record.
    pub(super) tiers: SortedMap<ClusterName, usize>,
    /// The first tier that serves in any family.
    pub(super) serving_tier: Option<usize>,
    /// The least preferred tier that serves in place of the first, in any family.
    pub(super) failover: Option<Failover>,
    /// The pools that would serve without the pin.
    pub(super) next_pools: BTreeSet<ClusterName>,
}

impl RecordFailback {
    /// Whether the record has a pool before this tier.
    pub(super) fn has_pool_before(&self, tier: usize) -> bool {
        self.tiers.values().any(|other| *other < tier)
    }
}

fn family_report(audience: &AudienceResult, family: Family, unprobed: &BTreeSet<IpAddr>) -> FamilyReport {
    let delays = audience.health.tiers_of(family).delays();
    let delayed = audience.pools.iter().filter_map(|pool| Some((pool.name.clone(), *delays.get(&pool.tier)?)));
    let serving = serving_pools(audience.own(), family, &audience.pools, unprobed);
    FamilyReport { serving, delayed: delayed.collect(), rules: SortedMap::new() }
}

/// Returns the part of a report that is about a client rule. With `None`, returns the part about the clients that match
/// no rule.
fn within<'a>(report: &'a FamilyReport, client_rule: Option<&str>) -> Option<&'a FamilyReport> {
    client_rule.map_or(Some(report), |name| report.rules.get(name))
}

/// Returns the tier that a pin's pools have in a policy. `tiers` has the pools of the workload.
pub(super) fn tier_of_pin(
    facts: &Facts,
    policy: Option<&Policy>,
    pin: &Pin,
    tiers: &SortedMap<ClusterName, usize>,
) -> usize {
    let Some(policy) = policy else { return TIER_WITHOUT_POLICY };
    let listed = |name: &ClusterName| {
        let cluster = facts.clusters().states.get(name);
        let region = cluster.and_then(|cluster| cluster.locality.region.as_deref());
        let tier = policy.failover.tier_of(name, region, cluster.map(|cluster| &cluster.fact().labels));
        (tier < policy.failover.tiers.len()).then_some(tier)
    };
    pin.tier_among(tiers, listed)
}

/// Returns the tiers of the pools that have the record, or may have it.
fn tiers_of(pools: &[Pool]) -> SortedMap<ClusterName, usize> {
    let existing = pools.iter().filter(|pool| pool.exclusion != Some(Exclusion::Absent));
    existing.map(|pool| (pool.name.clone(), pool.tier)).collect()
}

/// Converts the delays in another site's report, which are keyed by pool, to delays by tier.
fn delays_of(report: &FamilyReport, pools: &[Pool]) -> Delays {
    pools.iter().filter_map(|pool| Some((pool.tier, *report.delayed.get(&pool.name)?))).collect()
}

fn serving_tiers(report: &FamilyReport, pools: &[Pool]) -> BTreeSet<usize> {
    pools.iter().filter(|pool| report.serving.contains(&pool.name)).map(|pool| pool.tier).collect_btree()
}

impl Evaluator<'_> {
    /// Sets the first tier that the workload's pin allows. A record without a pool from there on ignores the pin, unless
    /// the whole workload has none.
    pub(in crate::traffic) fn apply_pin(&self, rules: &Rules<'_>, candidates: &mut Candidates) {
        let Some(pin) = rules.pin else { return };
        let policy = rules.governing.as_ref().map(|governing| &**governing.policy);
        if policy.is_none() {
            for pool in candidates.pools.iter_mut().filter(|pool| pin.pools.contains(&pool.name)) {
                pool.tier = TIER_WITHOUT_POLICY;
            }
        }
        let tiers = tiers_of(&candidates.pools);
        let pinned = tier_of_pin(self.facts, policy, pin, &tiers);
        let has_remaining = !candidates.has_all_pools || tiers.values().any(|tier| *tier >= pinned);
        if has_remaining || self.traffic.failbacks.lacks_pinned_pool(rules.key) {
            candidates.pinned_tier = pinned;
        }
    }

    /// Returns the tiers that this server and the others have served for a record, or for one of its client rules.
    /// `published` is the health of that record or rule, as the leader has written it to the policy's status.
    pub(in crate::traffic) fn shared_tiers(
        &self,
        rules: &Rules<'_>,
        client_rule: Option<&str>,
        pools: &[Pool],
        published: Option<&HealthView>,
        family: Family,
    ) -> SharedTiers {
        let mut shared = SharedTiers::default();
        let Some(governing) = &rules.governing else { return shared };
        if !rules.policy.failover.delays_failback() {
            return shared;
        }
        let before = self.layer.tracked.get(rules.key).and_then(|tracked| tracked.failback.as_ref());
        if let Some(before) = before.and_then(|before| within(&before.report[family as usize], client_rule)) {
            shared.served_here = serving_tiers(before, pools);
        }
        if governing.is_file {
            return shared;
        }
        let reports = self.current_reports(rules.key, family).into_iter();
        let reports: Vec<_> = reports.filter_map(|report| within(report, client_rule)).collect();
        shared.served_elsewhere = reports.iter().flat_map(|report| serving_tiers(report, pools)).collect_btree();
        let delays = published.map_or_default(|view| view.tiers_of(family).delays());
        let failbacks = &self.traffic.failbacks;
        match failbacks.role {
            FailbackRole::Starting => {
                shared.inherited = reports.iter().map(|report| delays_of(report, pools)).chain([delays]).collect();
            }
            FailbackRole::Follower if governing.has_status => {
                let followed_since = failbacks.role_since.unwrap_or(Timestamp(0));
                shared.leader = Some(LeaderDelays { delays, followed_since });
            }
            _ => {}
        }
        shared
    }

    /// Returns what the sites in contact report about a record in this view. If a site does not have the view, its
    /// report for all addresses is used.
    fn current_reports(&self, key: &RecordId, family: Family) -> Vec<&FamilyReport> {
        let view = self.model.view.as_ref().map_or("", |view| &view.name);
        let host = key.host().map_or("", AsRef::as_ref);
        let workload = key.without_host();
        let reports = self.traffic.failbacks.current_reports(&workload).filter_map(|(_, report)| {
            let hosts = report.records.get(view).or_else(|| report.records.get(""))?;
            Some(&hosts.get(host)?[family as usize])
        });
        reports.collect()
    }

    /// Describes what a record serves, if it has a pin or its policy delays failbacks.
    pub(in crate::traffic) fn record_failback(
        &self,
        rules: &Rules<'_>,
        general: &AudienceResult,
        by_rule: &[AudienceResult],
        unprobed: &BTreeSet<IpAddr>,
        drains: &RecordDrains<'_>,
    ) -> Option<Box<RecordFailback>> {
        if !rules.policy.failover.delays_failback() && rules.pin.is_none() {
            return None;
        }
        let pools = &general.pools;
        let report = Family::ALL.map(|family| {
            let names = rules.policy.client_rules.iter().map(|rule| rule.name.clone());
            let reports = names.zip(by_rule.iter().map(|one| family_report(one, family, unprobed)));
            let rules = reports.filter(|(_, report)| *report != FamilyReport::default()).collect();
            FamilyReport { rules, ..family_report(general, family, unprobed) }
        });
        let mut record = RecordFailback { report, tiers: tiers_of(pools), ..RecordFailback::default() };
        for family in Family::ALL {
            let Some(tier) = serving_tiers(&record.report[family as usize], pools).pop_first() else { continue };
            record.serving_tier = record.serving_tier.into_iter().chain([tier]).min();
            // Tiers that have no pool in a view have not failed there.
            let is_missing_in_view = general.is_partial && !record.has_pool_before(tier);
            if !family.has_left_first_tier(tier, pools) || is_missing_in_view {
                continue;
            }
            let reports = self.current_reports(rules.key, family);
            let is_contradicted = reports.iter().flat_map(|report| serving_tiers(report, pools)).any(|one| one < tier);
            let failover = Failover { tier, pools: record.report[family as usize].serving.clone(), is_contradicted };
            record.failover = record.failover.take().into_iter().chain([failover]).reduce(Failover::merge);
        }
        let unpinned = (general.pinned_tier > 0)
            .then(|| Decider { pinned_tier: 0, ..general.decider() }.decide(&general.health, &drains.complete()));
        for family in Family::ALL {
            record.next_pools.extend(serving_pools(
                unpinned.as_ref().unwrap_or(general.own()),
                family,
                pools,
                unprobed,
            ));
        }
        Some(Box::new(record))
    }
}

/// Returns the pools that serve a family. A pool whose addresses all await their first probe is left out, because it is
/// only assumed to be healthy.
fn serving_pools(
    decision: &Decision,
    family: Family,
    pools: &[Pool],
    unprobed: &BTreeSet<IpAddr>,
) -> BTreeSet<ClusterName> {
    let decided = decision.families.iter().filter(|one| one.family == family).flat_map(FamilyDecision::pools);
    let serving = decided.filter(|(_, pool)| pool.is_serving() && !pool.addresses.is_subset(unprobed));
    serving.map(|(index, _)| pools[index].name.clone()).collect_btree()
}
