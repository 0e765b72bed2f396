//! Policies and drains in the form that publishers need.
//!
//! Everything here is derived from the health that the leader has written to the policy's status, so all replicas
//! describe a name identically. The *zone's content* is the plain records that transfers and publishers get.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterName, NamespacedName, RecordId,
    collections::{CollectBTree as _, SortedMap},
    member::ClusterPhase,
    steering::{ClusterTarget, LoadBalancer, Target},
    traffic::{
        AddedField, AddressVerdict, CheckPolicy, ClientRule, Decider, Decision, Drain, Family, HealthView, Outage,
        Policy, Pool, PoolDecision, ReadyEndpoints, Removal, Weights,
    },
};
use mcdns_plan::WantedName;

use super::{
    ServedView,
    drain_stages::{DrainStage, PoolLists},
};
use crate::{
    store::{IfDown, Lookup},
    traffic::{AudienceResult, Coverage, DrainState, Evaluation, RecordDrains, leaves, merge_addresses},
};

/// A TrafficPolicy as it applies at one name, for a provider that can route by itself.
///
/// While a drain is under way, each list of pools has those of every [stage](RoutedPool::stage).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamePolicy {
    /// The TrafficPolicy; `None` if only a drain divides the clients of the name.
    pub source: Option<NamespacedName>,
    /// Its spec.
    pub spec: Arc<Policy>,
    /// Its check, with the record's host name as the default for its HTTP host.
    pub check: Option<Arc<CheckPolicy>>,
    /// True at a region or availability-zone name, where tiers and proximity do not apply.
    pub is_level: bool,
    /// The pools whose addresses are in the plain records of [`WantedName`], for a provider that cannot route. All have
    /// rank 0.
    pub active: Vec<RoutedPool>,
    /// The pools that pass mcdns's check, standbys included. If no standby passes, those with an outage are listed too.
    pub healthy: Vec<RoutedPool>,
    /// The pools whether or not they pass, for a provider that runs the check itself.
    pub candidates: Vec<RoutedPool>,
    /// The client rules with their pools. Empty at a level.
    pub rules: Vec<RoutedRule>,
}

impl NamePolicy {
    /// Returns the fields that only some providers can follow. None applies at a level.
    pub fn added_fields(&self) -> Vec<AddedField> {
        if self.is_level { Vec::new() } else { self.spec.added_fields() }
    }
}

/// A client rule as it applies at one name, for a provider that can route by geolocation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoutedRule {
    /// The rule.
    pub rule: ClientRule,
    /// Like [`NamePolicy::active`], among the rule's pools. Each list is empty if the rule's clients fall back to a
    /// less specific rule.
    pub active: Vec<RoutedPool>,
    /// Like [`NamePolicy::healthy`].
    pub healthy: Vec<RoutedPool>,
    /// Like [`NamePolicy::candidates`].
    pub candidates: Vec<RoutedPool>,
}

/// The two decisions that publishers follow, for one stage of a drain or the pools of one client rule.
struct PublishedDecisions {
    /// The decision with the leader's health check verdicts.
    checked: Decision,
    /// The decision as if every failing address passed, for a provider that runs the check itself.
    unchecked: Decision,
}

/// One pool of a [`NamePolicy`]. If its rank, weight or regions differ by address family, it is listed for each.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoutedPool {
    /// The share of the clients to which this entry applies.
    pub stage: DrainStage,
    /// The cluster or external target.
    pub name: ClusterName,
    /// Never empty.
    pub targets: Vec<ClusterTarget>,
    /// A pool answers only if none with a lower rank is healthy. Each tier has two ranks; the second is for weight 0.
    /// Pools with too few ready endpoints come after all tiers.
    pub rank: usize,
    /// Its weight within the rank; at least 1. It ignores small changes of ready endpoints.
    pub weight: u32,
    /// Its region, and those of the pools that were drained to it.
    pub regions: BTreeSet<Option<Box<str>>>,
    /// Why it cannot serve, if it is listed only because no other standby is left. With `Outage::Down`, a provider may
    /// publish it only with a health check, so that no client gets it before it works.
    pub outage: Option<Outage>,
}

/// The names that must be up to date at the publishers before a drain continues.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DrainedNames {
    /// By apex. They include the levels that the drain has emptied.
    pub names: BTreeMap<OwnerName, BTreeSet<OwnerName>>,
    /// Whether a pool has a host name, which a provider may have published as an alias.
    pub has_host_names: bool,
}

impl AudienceResult {
    /// Returns the active pools at a name, all with rank 0. If `with_standbys` is set, returns every pool that may
    /// answer there, each with its real rank.
    fn routed_pools(
        &self,
        decision: &Decision,
        coverage: &Coverage,
        ready: &SortedMap<ClusterName, ReadyEndpoints>,
        with_standbys: bool,
    ) -> Vec<RoutedPool> {
        let mut entries = Vec::new();
        for family in &decision.families {
            let coverage = self.source_of(decision, family, coverage);
            let is_level = matches!(*coverage, Coverage::Level { .. });
            if !is_level && !family.has_answer() {
                continue;
            }
            let pools: Vec<_> = if with_standbys {
                let located = family.pools().filter(|(index, _)| coverage.includes(&self.pools[*index]));
                let may_answer = |decided| {
                    if is_level {
                        self.answers_at_levels(decided)
                    } else {
                        decided.is_in_levels() || decided.is_reserve()
                    }
                };
                located.filter(|(_, decided)| may_answer(decided)).collect()
            } else {
                self.remaining_at(family, &coverage).into_iter().map(|one| (one.index, one.decided)).collect()
            };
            for (index, decided) in pools {
                let weight = self.merged_weight(decided, index, &coverage, ready);
                let demotion = if decided.is_reserve() { self.policy.failover.tiers.len() + 1 } else { 0 };
                let rank = 2 * (decided.tier + demotion) + usize::from(weight == 0);
                let regions: BTreeSet<_> =
                    self.merged(decided, index, &coverage).map(|pool| pool.location.region.clone()).collect_btree();
                entries.push(((index, if with_standbys { rank } else { 0 }, weight.max(1), regions), decided));
            }
        }
        let routed = merge_addresses(entries).into_iter().map(|((index, rank, weight, regions), addresses)| {
            let targets = self.pools[index].targets_with(&addresses).collect();
            RoutedPool {
                stage: DrainStage::WHOLE,
                name: self.pools[index].name.clone(),
                targets,
                rank,
                weight,
                regions,
                outage: None,
            }
        });
        routed.filter(|pool| !pool.targets.is_empty()).collect()
    }

    /// If all `healthy` pools have one rank, adds the pools of later ranks that only an outage keeps out.
    fn add_last_standbys(&self, healthy: &mut Vec<RoutedPool>, decision: &Decision) {
        let Some(active_rank) = healthy.first().map(|pool| pool.rank) else { return };
        if healthy.iter().any(|pool| pool.rank != active_rank) {
            return;
        }
        let answering: Vec<_> = decision.families.iter().filter(|family| family.has_answer()).collect();
        let is_answered = |address: &IpAddr| answering.iter().any(|family| family.family.contains(*address));
        let pools = self.pools.iter().zip(&decision.pools);
        let rank_of = |(pool, decided): (&Pool, &PoolDecision)| {
            // A pool without endpoints would have a weight if it were healthy.
            let is_weightless = pool.weight == 0 && self.policy.weights != Some(Weights::ReadyEndpoints);
            2 * decided.tier + usize::from(is_weightless)
        };
        for (pool, decided) in pools.clone() {
            // The successor of a primary is no standby.
            let replaced = pools.clone().filter(|(old, _)| pool.predecessors.contains(&old.name) && old.is_present());
            let rank = replaced.map(rank_of).fold(rank_of((pool, decided)), usize::min);
            if decided.outage.is_none() || rank <= active_rank {
                continue;
            }
            let addresses = pool.each_address().filter(is_answered).collect_btree();
            let targets: Vec<_> = pool.targets_with(&addresses).collect();
            if !targets.is_empty() {
                let regions = [pool.location.region.clone()].into();
                let weight = pool.weight.max(1);
                healthy.push(RoutedPool {
                    stage: DrainStage::WHOLE,
                    name: pool.name.clone(),
                    targets,
                    rank,
                    weight,
                    regions,
                    outage: decided.outage,
                });
            }
        }
    }
}

impl ServedView<'_> {
    /// Returns the policy at each of these names that has one.
    pub fn name_policies(&self, names: &[WantedName]) -> BTreeMap<OwnerName, NamePolicy> {
        let owned = names.iter().filter(|name| !name.targets.is_empty());
        let mut by_record: SortedMap<&RecordId, Vec<&OwnerName>> = SortedMap::new();
        for name in owned {
            if let Some(record) = name.record.as_ref().filter(|record| self.may_be_routed(record)) {
                by_record.entry(record).or_default().push(&name.owner);
            }
        }
        let mut policies = BTreeMap::new();
        for (record, owners) in by_record {
            let Some(computed) = self.computed(record) else { continue };
            let evaluation = &*computed.traffic;
            let coverages = self.layer.context().coverage(&computed);
            let ready = self.layer.tracked().get(record).map_or(&evaluation.general.ready, |tracked| &tracked.damped);
            let content = PublishedDecisions::new(
                evaluation,
                evaluation.published.clone(),
                &self.withdrawn_drains(record, evaluation),
            );
            let has_record_sets = evaluation.has_record_sets();
            // The weights of record sets reach publishers as annotations.
            let stages =
                if has_record_sets { Vec::new() } else { self.layer.context().provider_stages(record, &computed) };
            let stages: Vec<_> = stages
                .into_iter()
                .map(|stage| (stage.percent, PublishedDecisions::new(evaluation, stage.decision, &stage.drains)))
                .collect();
            let spec = match evaluation.source.as_ref().and_then(|source| self.facts.policy(source)) {
                Some(written) if has_record_sets => written,
                _ => &evaluation.general.policy,
            };
            for (owner, coverage) in owners.iter().filter_map(|owner| coverages.get_key_value(*owner)) {
                let lists_of = |decisions: &PublishedDecisions| decisions.pool_lists(evaluation, coverage, ready);
                let staged = PoolLists::of_stages(stages.iter().map(|(percent, one)| (*percent, lists_of(one))));
                if staged.is_none() && evaluation.source.is_none() {
                    continue;
                }
                let PoolLists { active, healthy, candidates } = staged.unwrap_or_else(|| lists_of(&content));
                let is_level = matches!(coverage, Coverage::Level { .. });
                let rules = if is_level {
                    Vec::new()
                } else {
                    self.routed_rules(record, evaluation, &content.unchecked, coverage, ready)
                };
                let policy = NamePolicy {
                    source: evaluation.source.clone(),
                    spec: spec.clone(),
                    check: evaluation.check.clone(),
                    is_level,
                    active,
                    healthy,
                    candidates,
                    rules,
                };
                policies.insert(owner.clone(), policy);
            }
        }
        policies
    }

    /// Whether a record has a policy, or a drain that a provider may follow in steps.
    fn may_be_routed(&self, record: &RecordId) -> bool {
        let has_drain = || !self.traffic.drains().applying(record, self.layer.model()).is_empty();
        self.is_steered(record)
            && (self.traffic.governing_policy(record).is_some()
                || self.facts.published_zones().has_weights() && has_drain())
    }

    fn is_steered(&self, record: &RecordId) -> bool {
        self.layer
            .records()
            .get(record)
            .and_then(|state| state.traffic.as_ref())
            .is_some_and(|traffic| traffic.is_steered)
    }

    /// Returns the client rules of a record at a global name or a host name. `unchecked` is the record's decision as
    /// if every failing address passed.
    fn routed_rules(
        &self,
        record: &RecordId,
        evaluation: &Evaluation,
        unchecked: &Decision,
        coverage: &Coverage,
        ready: &SortedMap<ClusterName, ReadyEndpoints>,
    ) -> Vec<RoutedRule> {
        let mut rules = Vec::new();
        if evaluation.client_rules().next().is_none() {
            return rules;
        }
        let checked = &evaluation.published;
        let withdrawn = self.withdrawn_drains(record, evaluation);
        for (rule, one) in evaluation.client_rules() {
            let mut own = PublishedDecisions::within(rule, one, &evaluation.published_health, &withdrawn);
            // These clients get the general answer, so they get no IPv6 if that has none.
            if leaves(rule, &one.pools, &own.checked, checked) && has_only_ipv4(checked) {
                own.unchecked.families.retain(|family| family.family == Family::V4);
            }
            let pools = |own: &Decision, general: &Decision, with_standbys| {
                if leaves(rule, &one.pools, own, general) {
                    return Vec::new();
                }
                one.routed_pools(own, coverage, ready, with_standbys)
            };
            let mut healthy = pools(&own.checked, checked, true);
            one.add_last_standbys(&mut healthy, &own.checked);
            rules.push(RoutedRule {
                rule: rule.clone(),
                active: pools(&own.checked, checked, false),
                healthy,
                candidates: pools(&own.unchecked, unchecked, true),
            });
        }
        rules
    }

    /// Returns the failed targets of the record that owns a name: those that fail their health check, those that the
    /// record no longer has or only holds, and those whose cluster has stayed unready for the grace period or has no
    /// ready backend.
    pub fn failed_targets(&self, name: &OwnerName) -> BTreeSet<Target> {
        let mut failed = BTreeSet::new();
        let Some(record) = self.owner_of(name) else { return failed };
        let model = self.layer.model();
        let context = self.layer.context();
        let loopback = context.evaluator().loopback();
        let Some(workload) = model.workload(&record) else { return failed };
        let Some(computed) = self.computed(&record) else { return failed };
        failed.extend(self.layers.target_history().former(&record, &computed));
        let traffic = &computed.traffic;
        for one in &traffic.clusters {
            let down = match one.export(workload) {
                _ if one.state().is_withdrawn() || one.is_left_out_as_held() => one.load_balancer.clone(),
                // With `whenNone: Deny`, the evaluation has no load balancer for such a cluster.
                Lookup::Found(export) if one.pool.unready_endpoints().is_some() => {
                    let items = model.resolve(one.name(), export.addresses, IfDown::Local).items;
                    LoadBalancer::new(&items, &model.host_addresses, loopback, None).unwrap_or_default()
                }
                _ => continue,
            };
            failed.extend(down.addresses.into_iter().map(Target::Address).chain(down.targets));
        }
        for one in traffic.general.pools.iter().flat_map(|pool| &pool.targets) {
            let addresses = one.addresses.iter().copied();
            let failing =
                addresses.filter(|address| traffic.published_health.verdict(*address) == AddressVerdict::Failing);
            let failing: Vec<_> = failing.map(Target::Address).collect();
            if failing.len() == one.addresses.len() {
                failed.insert(one.target.clone());
            }
            failed.extend(failing);
        }
        failed
    }

    /// Returns those of these region and availability-zone names from which a health check, a drain, a pin or
    /// `failback: Manual` has removed a pool. If such a name is empty, that is intended.
    pub fn withdrawn_levels(&self, names: &BTreeSet<OwnerName>) -> BTreeSet<OwnerName> {
        let records: BTreeSet<RecordId> = names.iter().filter_map(|name| self.owner_of(name)).collect_btree();
        let mut withdrawn = BTreeSet::new();
        for (evaluation, coverages) in records.iter().filter_map(|record| self.evaluate_with_coverage(record)) {
            let removed = evaluation.published_pools().filter(|(_, decided)| {
                let is_manual_standby = decided.is_in_levels() && !evaluation.general.answers_at_levels(decided);
                is_manual_standby
                    || decided.is_reserve()
                    || matches!(
                        decided.removal,
                        Some(Removal::Failing | Removal::Pending | Removal::Drained(_) | Removal::Pinned)
                    )
            });
            let levels = coverages.into_iter().filter(|(name, coverage)| {
                matches!(coverage, Coverage::Level { .. })
                    && names.contains(name)
                    && removed.clone().any(|(pool, _)| coverage.includes(pool))
            });
            withdrawn.extend(levels.map(|(name, _)| name));
        }
        withdrawn
    }

    /// Returns those of these names from which a cordon keeps an object.
    pub fn cordoned_names(&self, names: BTreeSet<OwnerName>) -> BTreeSet<OwnerName> {
        let context = self.layer.context();
        let mut cordoned = BTreeSet::new();
        for (record, names) in self.by_record(names) {
            let Some(workload) = self.layer.model().workload(&record) else { continue };
            let Some(computed) = self.computed(&record) else { continue };
            let objects =
                computed.traffic.clusters.iter().filter(|one| matches!(one.export(workload), Lookup::Found(_)));
            let pools = objects.map(|one| &one.pool).filter(|pool| pool.phase == ClusterPhase::Cordoned);
            let coverages = context.coverage(&computed);
            let has_pool = |name: &OwnerName| {
                pools.clone().any(|pool| coverages.get(name).is_none_or(|coverage| coverage.includes(pool)))
            };
            cordoned.extend(names.into_iter().filter(has_pool));
        }
        cordoned
    }

    /// Returns the targets that drains have taken out of each of these names, although they are healthy.
    pub fn drained_targets(&self, names: BTreeSet<OwnerName>) -> BTreeMap<OwnerName, Vec<ClusterTarget>> {
        let mut drained = BTreeMap::new();
        if self.traffic.drains().states().is_empty() {
            return drained;
        }
        for (record, names) in self.by_record(names) {
            let Some((evaluation, _)) = self.evaluate_with_coverage(&record) else { continue };
            let is_drained = |decided: &PoolDecision| matches!(decided.removal, Some(Removal::Drained(_)));
            let pools = evaluation.published_pools().filter(|(_, decided)| is_drained(decided) && decided.is_healthy());
            let targets: Vec<_> = pools.flat_map(|(pool, _)| pool.targets.iter().cloned()).collect();
            drained.extend(names.into_iter().map(|name| (name, targets.clone())));
        }
        drained
    }

    /// Returns the names of the records that a drain concerns.
    pub fn drained_names(&self, drain: &str) -> DrainedNames {
        let records = self.traffic.drains().states().get(drain).map_or_default(DrainState::records);
        let mut drained = DrainedNames::default();
        let wait = |record| self.layer.records().get(record)?.unresolved.as_ref();
        for (record, _) in records.iter().filter(|(record, _)| wait(record).is_none_or(|wait| !wait.is_negative)) {
            let Some((evaluation, coverages)) = self.evaluate_with_coverage(record) else { continue };
            let mut targets = evaluation.general.pools.iter().flat_map(|pool| &pool.targets);
            drained.has_host_names |= targets.any(|one| matches!(one.target, Target::HostName(_)));
            for name in coverages.into_keys().filter(|name| self.owner_of(name).is_none_or(|owner| owner == *record)) {
                if let Some(zone) = self.layer.zones().zone_of(&name) {
                    drained.names.entry(self.layer.zones().list[zone].apex.clone()).or_default().insert(name);
                }
            }
        }
        drained
    }

    /// Groups names by the record that owns them.
    fn by_record(&self, names: BTreeSet<OwnerName>) -> SortedMap<RecordId, Vec<OwnerName>> {
        let mut by_record = SortedMap::<RecordId, Vec<OwnerName>>::new();
        for name in names {
            if let Some(record) = self.owner_of(&name) {
                by_record.entry(record).or_default().push(name);
            }
        }
        by_record
    }

    /// Evaluates a record that has a policy or a drain, and returns the names at which its pools can appear.
    fn evaluate_with_coverage(&self, record: &RecordId) -> Option<(Evaluation, SortedMap<OwnerName, Coverage>)> {
        if !self.is_steered(record) {
            return None;
        }
        let computed = self.computed(record)?;
        let coverages = self.layer.context().coverage(&computed);
        Some((computed.traffic.into_inner(), coverages))
    }

    /// Returns the drains whose clusters have left the zone's content.
    fn withdrawn_drains(&self, record: &RecordId, evaluation: &Evaluation) -> Vec<&Drain> {
        let applying = self.traffic.drains().applying(record, self.layer.model());
        RecordDrains::new(&applying, &evaluation.general.pools).withdrawn()
    }
}

impl PublishedDecisions {
    /// `checked` is a decision among all pools of the record, in which `drains` are complete.
    fn new(evaluation: &Evaluation, checked: Decision, drains: &[&Drain]) -> Self {
        let unchecked = decide_unchecked(evaluation.general.decider(), &evaluation.published_health, &checked, drains);
        Self { checked, unchecked }
    }

    fn pool_lists(
        &self,
        evaluation: &Evaluation,
        coverage: &Coverage,
        ready: &SortedMap<ClusterName, ReadyEndpoints>,
    ) -> PoolLists {
        let general = &evaluation.general;
        // A provider must not fail over by itself to objects with another kind of routing.
        let with_standbys = !evaluation.has_record_sets();
        let candidates = if with_standbys { &self.unchecked } else { &self.checked };
        let mut healthy = general.routed_pools(&self.checked, coverage, ready, with_standbys);
        if with_standbys && !matches!(coverage, Coverage::Level { .. }) {
            general.add_last_standbys(&mut healthy, &self.checked);
        }
        PoolLists {
            active: general.routed_pools(&self.checked, coverage, ready, false),
            healthy,
            candidates: general.routed_pools(candidates, coverage, ready, with_standbys),
        }
    }

    /// Decides among the pools of a client rule. `health` is the health of the whole record according to the leader.
    fn within(rule: &ClientRule, evaluation: &AudienceResult, health: &HealthView, withdrawn: &[&Drain]) -> Self {
        let decider = evaluation.decider();
        let health = health.within(Some(&rule.name), decider.pools);
        let checked = decider.decide(&health, withdrawn);
        Self { unchecked: decide_unchecked(decider, &health, &checked, withdrawn), checked }
    }
}

/// Decides as if every failing address passed. A drain that is blocked in the `published` decision stays blocked.
fn decide_unchecked(decider: Decider<'_>, health: &HealthView, published: &Decision, withdrawn: &[&Drain]) -> Decision {
    // If a pool is kept although its backends are down, the pools that would pass are in no better state than that
    // pool, so the published decision stands.
    if decider
        .pools
        .iter()
        .zip(&published.pools)
        .any(|(pool, decided)| pool.backends.are_down() && decided.is_in_levels())
    {
        return published.clone();
    }
    let mut view = HealthView { addresses: health.addresses.clone(), ..HealthView::default() };
    // If a replaced pool passed, its successor would wait again, and the provider would have no set for it.
    let replaced = published.pools.iter().flat_map(|decided| &decided.replaces);
    let replaced: BTreeSet<_> = replaced.flat_map(|index| decider.pools[*index].each_address()).collect_btree();
    for (address, verdict) in &mut view.addresses {
        if *verdict == AddressVerdict::Failing && !replaced.contains(address) {
            *verdict = AddressVerdict::Passing;
        }
    }
    let unblocked = withdrawn.iter().zip(&published.drains).filter(|(_, effect)| !effect.is_blocked());
    let drains: Vec<_> = unblocked.map(|(drain, _)| *drain).collect();
    // No address of a remaining pool fails in `view`, so it does not matter whether pools are unknown.
    let mut decision = Decider { has_all_pools: true, ..decider }.decide(&view, &drains);
    // Callers compare the effects of two decisions, so each drain keeps its position.
    decision.drains.clone_from(&published.drains);
    // If only IPv4 has a published answer, omit IPv6. Otherwise a provider would fail open to the IPv6 addresses of
    // pools that are no longer in the IPv4 answer.
    if has_only_ipv4(published) {
        decision.families.pop();
    } else if let ([_, ipv6], [_, answering]) = (&mut decision.families[..], &published.families[..])
        && ipv6.is_withheld
    {
        // The preferred pools fail, so the IPv6 addresses of their standbys are in use.
        ipv6.clone_from(answering);
    }
    decision
}

/// Whether pools have both address families, but only IPv4 has an answer.
fn has_only_ipv4(decision: &Decision) -> bool {
    matches!(&decision.families[..], [ipv4, ipv6] if ipv4.has_answer() && !ipv6.has_answer())
}
