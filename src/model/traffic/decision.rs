//! Decides which pools of a record answer. These are the steps of traffic management that do not depend on the client,
//! and they run for each address family.
//!
//! Each step removes pools: a pin, health, drains (see also `replacement.rs`), `minEndpoints`, failover tiers, the roles
//! of record sets (see `places.rs`), and then IPv6 that only standbys have. A pool that no step has removed is *live*.
//!
//! The health step ranks pools into *classes* (see `class.rs`), and keeps the best class. If no
//! address passes its check, the family *fails open*: it answers with failing addresses instead of none. A `view` here
//! is what one server knows about health, not a split-horizon view.

use std::{cmp::Reverse, collections::BTreeSet, net::IpAddr};

use super::{
    AddressVerdict, BestCluster, Drain, Exclusion, Failback, FailoverPolicy, Family, HealthView, Policy, Pool,
    SetOutcome, Weights,
    class::{Check, Class},
    failback::{Delays, TierHealth},
    places::assign_places,
    replacement::replace_clusters,
};
use crate::{
    ClusterName,
    collections::{CollectBTree as _, SortedMap},
    member::ClusterPhase,
};

/// The inputs of a [`Decision`] that are the same at every server.
#[derive(Debug, Clone, Copy)]
pub struct Decider<'a> {
    /// The pools of a record.
    pub pools: &'a [Pool],
    /// Its policy; the default if it has none.
    pub policy: &'a Policy,
    /// False while a member that has never been read may have a further pool.
    pub has_all_pools: bool,
    /// The first tier that a [pin](super::failback::Pin) allows; 0 without one.
    pub pinned_tier: usize,
    /// The best state among the record's clusters, including those that a client rule has left out of `pools`.
    pub best_cluster: BestCluster,
}

/// What happens to each pool of a record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Decision {
    /// One entry for each family that a pool has, IPv4 first. A record without addresses counts as IPv4.
    pub families: Vec<FamilyDecision>,
    /// A summary of each pool, in their order: its best result in any family, and its addresses that are left in all.
    pub pools: Vec<PoolDecision>,
    /// What each of the given drains does, in their order.
    pub drains: Vec<DrainEffect>,
    /// What happens to each pool at Route 53, in their order; empty unless they are record sets.
    pub sets: Vec<SetOutcome>,
}

/// What happens to the addresses of one family.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FamilyDecision {
    /// The family.
    pub family: Family,
    /// Whether the check is ignored because none of its addresses passes.
    pub failed_open: bool,
    /// Whether it has no answer because the preferred pools serve without it. Only IPv6 is ever withheld.
    pub is_withheld: bool,
    /// The first and the last active tier.
    pub active_tiers: Option<(usize, usize)>,
    /// One entry for each pool; `None` for one that has only the other family.
    pools: Vec<Option<PoolDecision>>,
}

/// What happens to one pool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolDecision {
    /// The step that removed it, if any. Region and availability-zone names ignore automatic tiers, but not pins.
    pub removal: Option<Removal>,
    /// Its addresses after the health step.
    pub addresses: BTreeSet<IpAddr>,
    /// Its tier, which a drain may have improved.
    pub tier: usize,
    /// The indices of the drained pools whose weight and clients it has taken over.
    pub replaces: Vec<usize>,
    /// Set if nothing but an outage keeps it out. A provider may then keep it as the last standby.
    pub outage: Option<Outage>,
    class: Option<Class>,
}

/// Why a pool that nobody has taken out cannot serve.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outage {
    /// This server cannot reach its cluster or its load balancer, and nothing else says that it is down.
    Unreachable,
    /// It is down.
    Down,
}

/// Why a pool is not in an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Removal {
    /// It would not be used without a policy either.
    Ineligible(Exclusion),
    /// Its cluster was last read longer ago than `maxStale`.
    Expired,
    /// It fails its health check.
    Failing,
    /// It has not passed its first check yet.
    Pending,
    /// It is drained, to this pool if one is named.
    Drained(Option<ClusterName>),
    /// It replaces a cluster whose drain has not moved this share of the answers yet.
    AwaitingDrain,
    /// It has fewer ready endpoints than `minEndpoints`, and another pool has enough.
    Scarce,
    /// Its weight is 0, so it must not take over from a pool that was removed only for its number of endpoints. Or
    /// its weight is small, and the other pools serve without IPv6.
    Weightless {
        /// Whether that pool is in the same region.
        is_near: bool,
    },
    /// A better tier is active.
    Standby,
    /// An older record set has its failover role.
    Superseded,
    /// Its tier is healthy again, but its failback delay has not ended.
    Recovering,
    /// It is healthy, but a pin keeps the traffic on a later tier, or will once `failback: Manual` has made it.
    Pinned,
}

/// What a drain does to one record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DrainEffect {
    /// The cluster has no traffic of the record anyway.
    Idle,
    /// The traffic moves.
    Moved,
    /// The traffic stays, because the record has no other pool for one of its address families.
    LastPool,
    /// The traffic stays, because the pools that would get it are not healthy.
    DestinationUnhealthy,
    /// The traffic stays, because the cluster also answers as a member of another name.
    OtherName,
}

impl<'a> Decider<'a> {
    /// Decides among all pools of a record, without a pin.
    pub fn new(pools: &'a [Pool], policy: &'a Policy) -> Self {
        Self { pools, policy, has_all_pools: true, pinned_tier: 0, best_cluster: BestCluster::of(pools) }
    }

    /// Decides which pools answer, given a server's view of their health and the drains that apply.
    pub fn decide(&self, view: &HealthView, drains: &[&Drain]) -> Decision {
        let mut families = self.keep_best_class(view);
        replace_clusters(&mut families, self, drains);
        // Drains are applied in order, so that a later drain never moves traffic back to the cluster of an earlier one.
        let effects = drains.iter().map(|drain| apply_drain(&mut families, self.pools, drain)).collect();
        prefer_more_endpoints(&mut families, self.pools);
        for one in &mut families {
            one.fail_over(&self.policy.failover, &view.tiers_of(one.family).delays());
        }
        if !self.has_all_pools {
            remove_failing_pools(&mut families, view);
        }
        for family in &mut families {
            family.note_outages(self.pools, drains);
        }
        let sets = assign_places(&mut families, self.pools, drains);
        withhold_ipv6_of_standbys(&mut families, self);
        Decision::of(families, effects, sets)
    }

    /// Runs the steps before failover, without drains.
    pub(super) fn classify(&self, view: &HealthView) -> Vec<FamilyDecision> {
        let mut families = self.keep_best_class(view);
        prefer_more_endpoints(&mut families, self.pools);
        families
    }

    /// Removes the pools that a pin excludes, and then those that are not in the best [coarse](Class::coarse) class.
    fn keep_best_class(&self, view: &HealthView) -> Vec<FamilyDecision> {
        let view = self.policy.health_check.is_some().then_some(view);
        let mut families = Family::ALL.map(|family| FamilyDecision::new(family, self, view));
        for family in &mut families {
            family.remove_tiers_before(self.pinned_tier);
        }
        keep_best_class(families, self.pools)
    }
}

impl DrainEffect {
    /// Whether traffic stays that the drain should move.
    pub fn is_blocked(self) -> bool {
        matches!(self, Self::LastPool | Self::DestinationUnhealthy | Self::OtherName)
    }
}

impl Decision {
    fn of(families: Vec<FamilyDecision>, drains: Vec<DrainEffect>, sets: Vec<SetOutcome>) -> Self {
        let summary = |index: usize| {
            let all = families.iter().filter_map(|one| one.pool(index));
            let mut best =
                all.clone().max_by_key(|pool| (pool.is_live(), pool.is_in_levels(), pool.replaces.len()))?.clone();
            best.addresses.extend(all.filter(|pool| pool.is_in_levels()).flat_map(|pool| &pool.addresses));
            Some(best)
        };
        let pools = (0..usize::MAX).map_while(summary).collect();
        Self { families, pools, drains, sets }
    }

    /// Whether traffic stays here that the same drain moves in `other`.
    pub fn blocks_drain_of(&self, other: &Self) -> bool {
        self.drains.iter().zip(&other.drains).any(|(own, other)| own.is_blocked() && *other == DrainEffect::Moved)
    }

    /// Whether the check is ignored for any family.
    pub fn failed_open(&self) -> bool {
        self.families.iter().any(|one| one.failed_open)
    }

    /// Whether the preferred pools serve without IPv6, so that the standbys that have it are left out.
    pub fn withholds_ipv6(&self) -> bool {
        self.families.iter().any(|one| one.is_withheld)
    }

    /// Returns the family that has failed open while the other one is healthy.
    pub fn only_failed_family(&self) -> Option<Family> {
        let failed = self.families.iter().find(|one| one.failed_open)?;
        self.families.iter().any(FamilyDecision::is_healthy).then_some(failed.family)
    }
}

/// Removes the pools that fail their check instead of failing open, because a member that has not been read may have a
/// pool that passes. If one address family is healthy, the failing pools stay; otherwise the name would be answered
/// without the failed family.
fn remove_failing_pools(families: &mut [FamilyDecision], view: &HealthView) {
    if families.iter().any(FamilyDecision::is_healthy) {
        return;
    }
    for one in families {
        for pool in one.pools.iter_mut().flatten().filter(|pool| pool.is_in_levels()) {
            if pool.addresses.iter().all(|address| view.verdict(*address) == AddressVerdict::Failing) {
                pool.removal = Some(Removal::Failing);
            }
        }
        one.failed_open &= one.has_answer();
    }
}

/// Keeps the healthy pools. A family without a healthy pool falls back to the best pools that are left. Returns the
/// families that the record has.
fn keep_best_class(mut families: [FamilyDecision; 2], pools: &[Pool]) -> Vec<FamilyDecision> {
    let best_of = |index| families.iter().filter_map(|one| one.pool(index)?.class).min().map(Class::coarse);
    let classes: Vec<_> = (0..pools.len()).map(best_of).collect();
    let [ipv4, ipv6] = &mut families;
    match classes.iter().flatten().min() {
        // Only health checks differ by family. So a family without a healthy pool falls back to the pools whose only
        // problem is their check.
        Some(Class::Healthy) => {
            let is_up = |index: usize| {
                matches!(classes[index], Some(Class::Healthy | Class::Failing)) && !pools[index].backends.are_down()
            };
            ipv4.fall_back(pools, is_up);
            // Dual-stack clients prefer IPv6 (RFC 6724). If IPv6 fell back to a pool that IPv4 has left, it would undo
            // the failover of IPv4.
            let has_left = |index| ipv4.is_healthy() && ipv4.pool(index).is_some_and(|pool| !pool.is_live());
            ipv6.fall_back(pools, |index| is_up(index) && !has_left(index));
        }
        best => families.iter_mut().for_each(|one| one.fall_back(pools, |index| classes[index].as_ref() == best)),
    }
    let [has_ipv4, has_ipv6] = families
        .each_ref()
        .map(|one| one.has_answer() || pools.iter().any(|pool| !pool.backends.are_down() && one.family.is_in(pool)));
    families.into_iter().zip([has_ipv4 || !has_ipv6, has_ipv6]).filter_map(|(one, has)| has.then_some(one)).collect()
}

/// Removes the pools that have too few endpoints to be in the best class. Their traffic never moves to a pool of weight
/// 0.
fn prefer_more_endpoints(families: &mut [FamilyDecision], pools: &[Pool]) {
    // As in `keep_best_class`, IPv6 leaves the pools that IPv4 has left.
    let mut removed = BTreeSet::new();
    for family in families {
        let has_weight = |index: usize, pool: &PoolDecision| pool.has_weight(index, pools);
        let live = || family.pools().filter(|(_, pool)| pool.is_live());
        let best = live().min_by_key(|(index, pool)| (!has_weight(*index, pool), pool.class));
        let Some(best) = best.and_then(|(_, pool)| pool.class) else { continue };
        let has_fewer = |pool: &PoolDecision| pool.class.is_some_and(|class| class > best && class.coarse() == best);
        removed.extend(live().filter(|(_, pool)| has_fewer(pool)).map(|(index, _)| index));
        let vacated = live().filter(|(index, pool)| removed.contains(index) && has_weight(*index, pool));
        let vacated: Vec<_> = vacated.map(|(index, pool)| (pool.tier, &pools[index].location.region)).collect();
        for (index, (decided, pool)) in family.pools.iter_mut().zip(pools).enumerate() {
            let Some(decided) = decided.as_mut().filter(|decided| decided.is_live()) else { continue };
            if removed.contains(&index) {
                decided.removal = Some(pool.backends.exclusion().map_or(Removal::Scarce, Removal::Ineligible));
            } else if !has_weight(index, decided) && vacated.iter().any(|(tier, _)| *tier <= decided.tier) {
                let is_near = vacated.iter().any(|(_, region)| **region == pool.location.region);
                decided.removal = Some(Removal::Weightless { is_near });
            }
        }
    }
}

/// Empties the IPv6 answer if only standbys have IPv6, or the pools that have it have under a tenth of the written weight.
/// Dual-stack clients prefer IPv6 (RFC 6724), so those pools would get most of the traffic.
///
/// IPv4 is never withheld, because most clients cannot do without it.
pub(super) fn withhold_ipv6_of_standbys(families: &mut [FamilyDecision], decider: &Decider<'_>) {
    let [ipv4, ipv6] = families else { return };
    let pools = decider.pools;
    let preferred = ipv4.answering(pools);
    let Some(last_tier) = preferred.iter().map(|(_, pool)| pool.tier).max() else { return };
    let beside = ipv6.answering(pools).into_iter().filter(|(_, pool)| pool.tier <= last_tier);
    let weights: SortedMap<_, _> =
        preferred.iter().copied().chain(beside).map(|(index, pool)| (index, pool.weight(index, pools))).collect();
    let total: u64 = weights.values().sum();
    let of_ipv6 = weights.iter().filter(|(index, _)| Family::V6.is_in(&pools[**index])).map(|(_, weight)| *weight);
    let is_written = matches!(decider.policy.weights, Some(Weights::Static(_)));
    let is_minor = match of_ipv6.reduce(u64::saturating_add) {
        None => true,
        Some(weight) => weight * 10 < total && (is_written || weight == 0),
    };
    let has_pool = ipv6.pools().any(|(_, pool)| matches!(pool.removal, None | Some(Removal::Standby)));
    let is_healthier = ipv6.is_serving() && !ipv4.is_serving();
    if !is_minor || !has_pool || is_healthier {
        return;
    }
    for (decided, pool) in ipv6.pools.iter_mut().zip(pools) {
        let Some(decided) = decided.as_mut().filter(|decided| decided.is_live()) else { continue };
        let is_near = preferred.iter().any(|(index, _)| pools[*index].location.region == pool.location.region);
        decided.removal =
            Some(if decided.tier > last_tier { Removal::Standby } else { Removal::Weightless { is_near } });
    }
    ipv6.is_withheld = true;
    ipv6.failed_open = false;
    ipv6.active_tiers = None;
}

/// Returns what the default check or the policy's check says about the addresses that a pool has in one family.
fn check_of(pool: &Pool, family: Family, view: Option<&HealthView>) -> Check {
    let view = match view {
        _ if pool.has_stopped(family) => return Check::Failing,
        Some(view) if pool.is_probed() => view,
        _ if pool.is_expired => return Check::Expired,
        _ => return Check::None,
    };
    let verdicts = pool.each_address().map(|address| (family.contains(address), view.verdict(address)));
    let own = |verdict| verdicts.clone().any(|one| one == (true, verdict));
    // If this server cannot probe the family, the verdicts of the pool's other family count too.
    let follows = own(AddressVerdict::Unknown) && !own(AddressVerdict::Failing);
    let any = |verdict| own(verdict) || follows && verdicts.clone().any(|one| one == (false, verdict));
    if any(AddressVerdict::Passing) {
        Check::Passing
    } else if any(AddressVerdict::Failing) {
        Check::Failing
    } else if any(AddressVerdict::Unknown) {
        Check::None
    } else {
        Check::Pending
    }
}

/// Applies a drain to the pools of its cluster. It moves the traffic of all address families, or of none.
fn apply_drain(families: &mut [FamilyDecision], pools: &[Pool], drain: &Drain) -> DrainEffect {
    let sources: Vec<usize> = (0..pools.len()).filter(|index| pools[*index].name == drain.cluster).collect();
    let mut live = families.iter().flat_map(|one| one.live_among(&sources));
    let are_idle = live.all(|index| pools[index].backends.are_idle());
    // A replacement never moves traffic to a third cluster.
    if !are_idle && drain.successor().is_some_and(|successor| pools.iter().all(|pool| pool.name != *successor)) {
        return DrainEffect::LastPool;
    }
    let moving = families.iter_mut().filter(|one| !one.live_among(&sources).is_empty());
    match moving.map(|one| Ok((one.destination(pools, drain)?, one))).collect::<Result<Vec<_>, DrainEffect>>() {
        Err(_) if are_idle => DrainEffect::Idle,
        Err(obstacle) => obstacle,
        Ok(moves) if moves.is_empty() => DrainEffect::Idle,
        Ok(moves) => {
            let mut heirs = BTreeSet::new();
            for (destination, one) in moves {
                for source in one.live_among(&sources) {
                    one.drain(pools, source, destination);
                    if drain.replace {
                        heirs.extend(destination.map(|destination| (source, destination)));
                    }
                }
            }
            // In a family that the cluster lacks, its successor must not share the traffic with standbys either.
            for (source, destination) in heirs {
                for one in families.iter_mut().filter(|one| one.pool(source).is_none()) {
                    one.inherit(pools, source, destination);
                }
            }
            DrainEffect::Moved
        }
    }
}

impl FamilyDecision {
    fn new(family: Family, decider: &Decider<'_>, view: Option<&HealthView>) -> Self {
        let pools = decider.pools.iter().map(|pool| PoolDecision::new(pool, family, decider, view)).collect();
        Self { family, failed_open: false, is_withheld: false, active_tiers: None, pools }
    }

    /// Returns what happens to a pool, unless it has only the other family.
    pub fn pool(&self, index: usize) -> Option<&PoolDecision> {
        self.pools.get(index)?.as_ref()
    }

    /// Returns each [`FamilyDecision::pool`] with its index.
    pub fn pools(&self) -> impl Iterator<Item = (usize, &PoolDecision)> + Clone {
        self.pools.iter().enumerate().filter_map(|(index, pool)| Some((index, pool.as_ref()?)))
    }

    /// Whether a pool is left.
    pub fn has_answer(&self) -> bool {
        self.pools.iter().flatten().any(PoolDecision::is_live)
    }

    fn is_healthy(&self) -> bool {
        !self.failed_open && self.has_answer()
    }

    fn is_serving(&self) -> bool {
        self.pools.iter().flatten().any(PoolDecision::is_serving)
    }

    /// Returns the pools that get traffic, each with its index.
    fn answering(&self, pools: &[Pool]) -> Vec<(usize, &PoolDecision)> {
        let mut live: Vec<_> = self.pools().filter(|(_, pool)| pool.is_live()).collect();
        if live.iter().any(|(index, pool)| pool.has_weight(*index, pools)) {
            live.retain(|(index, pool)| pool.has_weight(*index, pools));
        }
        live
    }

    /// Removes the pools of the tiers before `tier`, and clears their class, so that they do not answer even if all
    /// other pools fail.
    fn remove_tiers_before(&mut self, tier: usize) {
        for pool in self.pools.iter_mut().flatten().filter(|pool| pool.tier < tier) {
            pool.class = None;
            pool.removal.get_or_insert(Removal::Pinned);
        }
    }

    /// Returns the health of each tier that has a pool. While the family has failed open, the check may be wrong, so every
    /// tier is undecided. A `passive` tier fails a correct check too, so with one, the check is believed.
    pub(super) fn tier_health(&self, passive: &BTreeSet<usize>) -> SortedMap<usize, TierHealth> {
        let mut tiers = SortedMap::new();
        for (_, pool) in self.pools() {
            let health = match pool.tier_health() {
                _ if self.failed_open && passive.is_empty() => TierHealth::Undecided,
                TierHealth::Healthy if self.failed_open => TierHealth::Failed,
                health => health,
            };
            let known = tiers.entry(pool.tier).or_insert(health);
            *known = health.max(*known);
        }
        tiers
    }

    /// Returns the standby tiers that have a pool without endpoints.
    pub(super) fn passive_tiers(&self) -> BTreeSet<usize> {
        let is_empty = |pool: &&PoolDecision| {
            pool.class == Some(Class::Empty)
                || pool.class.is_none()
                    && pool.removal == Some(Removal::Ineligible(Exclusion::NoReadyEndpoint { endpoints: 0 }))
        };
        self.pools.iter().flatten().filter(is_empty).map(|pool| pool.tier).filter(|tier| *tier > 0).collect_btree()
    }

    /// If no pool is left, restores the selected ones with all their addresses.
    fn fall_back(&mut self, pools: &[Pool], is_selected: impl Fn(usize) -> bool) {
        if self.has_answer() {
            return;
        }
        for (index, decided) in self.pools.iter_mut().enumerate() {
            let Some(decided) = decided.as_mut().filter(|one| one.class.is_some() && is_selected(index)) else {
                continue;
            };
            self.failed_open |=
                matches!(decided.removal.take(), Some(Removal::Failing | Removal::Pending | Removal::Expired));
            decided.addresses.extend(pools[index].each_address().filter(|one| self.family.contains(*one)));
        }
    }

    /// Sets [`PoolDecision::outage`]. The addresses of an expired pool may belong to someone else, so it gets none.
    fn note_outages(&mut self, pools: &[Pool], drains: &[&Drain]) {
        for (decided, pool) in self.pools.iter_mut().zip(pools) {
            let Some(decided) = decided.as_mut().filter(|decided| !decided.is_live() && !decided.is_healthy()) else {
                continue;
            };
            if pool.is_expired || drains.iter().any(|drain| drain.cluster == pool.name) {
                continue;
            }
            decided.outage = decided.class.map(|class| match class {
                _ if pool.backends.are_down() => Outage::Down,
                Class::Unreadable => Outage::Unreachable,
                _ if pool.fails_default_check() || pool.is_cluster_stopped => Outage::Unreachable,
                _ => Outage::Down,
            });
        }
    }

    fn live_among(&self, indices: &[usize]) -> Vec<usize> {
        indices.iter().copied().filter(|index| self.pool(*index).is_some_and(PoolDecision::is_live)).collect()
    }

    /// Removes a pool, unless an earlier step has.
    pub(super) fn remove(&mut self, index: usize, removal: Removal) {
        if let Some(pool) = &mut self.pools[index] {
            pool.removal.get_or_insert(removal);
        }
    }

    /// Returns the pool that takes over from a drained cluster, `None` if all others do, or why the traffic stays. Among
    /// the record sets of the destination, the one with the highest weight takes over.
    fn destination(&self, pools: &[Pool], drain: &Drain) -> Result<Option<usize>, DrainEffect> {
        let others = self.pools().filter(|(index, pool)| {
            pools[*index].name != drain.cluster && !matches!(pool.removal, Some(Removal::Drained(_)))
        });
        // If the destination lacks this family or is itself drained, the traffic of the family moves to the other
        // pools.
        let named = drain.to.as_ref().filter(|to| others.clone().any(|(index, _)| pools[index].name == **to));
        let others = others.filter(|(index, _)| named.is_none_or(|named| pools[*index].name == *named));
        match others.min_by_key(|(index, pool)| (!pool.is_live(), pool.tier, Reverse(pools[*index].weight))) {
            None => Err(DrainEffect::LastPool),
            Some((_, pool)) if !pool.is_live() => Err(DrainEffect::DestinationUnhealthy),
            Some((index, _)) => Ok(named.map(|_| index)),
        }
    }

    fn drain(&mut self, pools: &[Pool], source: usize, destination: Option<usize>) {
        let Some(drained) = &mut self.pools[source] else { return };
        drained.removal = Some(Removal::Drained(destination.map(|index| pools[index].name.clone())));
        match destination {
            Some(destination) => self.inherit(pools, source, destination),
            None => drained.replaces.clear(),
        }
    }

    /// Gives a pool the tier, the weight and the clients of another.
    pub(super) fn inherit(&mut self, pools: &[Pool], source: usize, destination: usize) {
        let (tier, replaced) = match &mut self.pools[source] {
            Some(old) => (old.tier, std::mem::take(&mut old.replaces)),
            None => (pools[source].tier, Vec::new()),
        };
        if let Some(destination) = &mut self.pools[destination] {
            destination.tier = destination.tier.min(tier);
            destination.replaces.extend(replaced.into_iter().chain([source]));
        }
    }

    /// Chooses the active tiers, and removes the pools of all other tiers.
    ///
    /// The first active tier is the first one that has a live pool and no failback delay. If all such tiers have a
    /// delay, or no pool is healthy, the delays are ignored. Later tiers are added until `minHealthyPercent` of the pools are live.
    pub(super) fn fail_over(&mut self, failover: &FailoverPolicy, delays: &Delays) {
        // The numbers of healthy pools and of all pools, by tier. A pool that was drained to another pool is not
        // counted, because its destination represents it.
        let mut tiers: SortedMap<usize, (usize, usize)> = SortedMap::new();
        for pool in self.pools.iter().flatten().filter(|pool| !matches!(pool.removal, Some(Removal::Drained(Some(_)))))
        {
            let (healthy, placed) = tiers.entry(pool.tier).or_default();
            *healthy += usize::from(pool.is_live());
            *placed += 1;
        }
        let healthy_tiers = || tiers.iter().filter(|(_, (healthy, _))| *healthy > 0).map(|(tier, _)| *tier);
        let is_served = self.is_serving();
        let undelayed = healthy_tiers().find(|tier| is_served && !delays.contains_key(tier));
        let Some(first) = undelayed.or_else(|| healthy_tiers().next()) else { return };
        let mut last = first;
        let mut healthy = 0;
        let mut placed = 0;
        for (tier, counts) in tiers.range(first..) {
            last = *tier;
            healthy += counts.0;
            placed += counts.1;
            if healthy * 100 >= placed * usize::from(failover.min_healthy_percent) {
                break;
            }
        }
        self.active_tiers = Some((first, last));
        let waiting = match failover.failback {
            Failback::Automatic => Removal::Recovering,
            Failback::Manual => Removal::Pinned,
        };
        for pool in
            self.pools.iter_mut().flatten().filter(|pool| pool.is_live() && !(first..=last).contains(&pool.tier))
        {
            pool.removal = Some(if pool.tier < first { waiting.clone() } else { Removal::Standby });
        }
    }
}

impl PoolDecision {
    /// Classifies a pool, and removes it unless it is healthy. `view` is `None` without a check.
    fn new(pool: &Pool, family: Family, decider: &Decider<'_>, view: Option<&HealthView>) -> Option<Self> {
        if !family.may_be_in(pool) {
            return None;
        }
        let own_check = check_of(pool, family, view);
        let best = decider.best_cluster;
        let proves_life = decider.policy.health_check.as_ref().is_none_or(|check| check.proves_life());
        let check = match own_check {
            Check::Passing if !proves_life && pool.phase != ClusterPhase::Ready => Check::None,
            other => other,
        };
        let check = check.or_of_member(pool.phase);
        let is_candidate = pool.exclusion.is_none() && family.is_in(pool);
        let mut class = is_candidate.then(|| Class::of(pool.backends, pool.phase, best, check));
        if pool.is_held {
            class = class.map(|class| class.while_held(own_check));
        }
        let removal = match check {
            _ if let Some(exclusion) = pool.exclusion.or(pool.backends.exclusion()) => {
                Some(Removal::Ineligible(exclusion))
            }
            _ if class.map(Class::coarse) == Some(Class::Healthy) => None,
            Check::Expired => Some(Removal::Expired),
            Check::Failing => Some(Removal::Failing),
            Check::Pending if pool.phase != ClusterPhase::GraceOver || best != BestCluster::Ready => {
                Some(Removal::Pending)
            }
            _ if pool.is_held && !pool.phase.is_withdrawn() => Some(Removal::Ineligible(Exclusion::Held)),
            _ => Some(Removal::Ineligible(Exclusion::Withdrawn)),
        };
        let passes = |address| {
            view.is_none_or(|view| matches!(view.verdict(address), AddressVerdict::Passing | AddressVerdict::Unknown))
        };
        let may_serve = |address| passes(address) && !pool.stopped.contains(&address);
        let addresses = pool.each_address().filter(|one| family.contains(*one) && may_serve(*one)).collect_btree();
        Some(Self { removal, addresses, tier: pool.tier, replaces: Vec::new(), outage: None, class })
    }

    /// Whether no step has removed the pool.
    pub fn is_live(&self) -> bool {
        self.removal.is_none()
    }

    /// Whether the pool is in the answer because it is healthy, and not for lack of a better one.
    pub fn is_serving(&self) -> bool {
        self.is_live() && self.is_healthy()
    }

    /// Whether the pool is in the best class, whatever later steps have made of it.
    pub fn is_healthy(&self) -> bool {
        self.class.map(Class::coarse) == Some(Class::Healthy)
    }

    /// Whether the pool is in the names of its region and availability zones.
    pub fn is_in_levels(&self) -> bool {
        matches!(
            self.removal,
            None | Some(
                Removal::Standby | Removal::Superseded | Removal::Recovering | Removal::Weightless { is_near: false }
            )
        )
    }

    /// Whether only `minEndpoints` or its weight keeps the pool out, so that it would answer if the others failed.
    pub fn is_reserve(&self) -> bool {
        matches!(self.removal, Some(Removal::Scarce | Removal::Weightless { .. }))
    }

    /// Whether the pool with this index has a weight above 0, or has taken over from one that has.
    pub fn has_weight(&self, index: usize, pools: &[Pool]) -> bool {
        self.weight(index, pools) > 0
    }

    /// Returns the weight of the pool with this index, including those that it has taken over.
    pub fn weight(&self, index: usize, pools: &[Pool]) -> u64 {
        let drained = self.replaces.iter().map(|index| pools[*index].weight).fold(0, u32::saturating_add);
        pools[index].weight_after_drains(pools[index].weight, drained).into()
    }

    fn tier_health(&self) -> TierHealth {
        match self.removal {
            _ if matches!(self.class, Some(Class::Scarce | Class::Unready | Class::Empty)) => TierHealth::Failed,
            None => TierHealth::Healthy,
            Some(
                Removal::Failing
                | Removal::Expired
                | Removal::Ineligible(Exclusion::Withdrawn | Exclusion::NoReadyEndpoint { .. }),
            ) => TierHealth::Failed,
            Some(_) => TierHealth::Undecided,
        }
    }
}

impl HealthView {
    /// Marks the `held_down` addresses as passing, if their family has no healthy pool without them.
    ///
    /// An address is held down if it passes its check again, but still counts as failing because it has flapped.
    pub fn lift_hold_downs(&mut self, decider: Decider<'_>, held_down: &[IpAddr]) {
        for family in Family::ALL {
            let held: Vec<_> = held_down.iter().filter(|address| family.contains(**address)).collect();
            if held.is_empty() {
                continue;
            }
            let mut decision = FamilyDecision::new(family, &decider, Some(self));
            decision.remove_tiers_before(decider.pinned_tier);
            if !decision.has_answer() {
                self.addresses.extend(held.into_iter().map(|address| (*address, AddressVerdict::Passing)));
            }
        }
    }
}
