//! The steps that do not depend on the client or on the address family.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::IpAddr,
};

use super::{AddressVerdict, Drain, Failover, HealthView, Pool, TrafficPolicy, view::TierHealth};
use crate::{
    ClusterName, Timestamp,
    steering::{Choice, Terms},
};

/// What happens to each pool of a record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Decision {
    /// One entry for each pool, in their order.
    pub pools: Vec<PoolDecision>,
    /// Whether checks and tiers are ignored because no address passes.
    pub failed_open: bool,
    /// The first and the last active tier.
    pub active_tiers: Option<(usize, usize)>,
    /// What each of the given drains does, in their order.
    pub drains: Vec<DrainEffect>,
}

/// What happens to one pool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolDecision {
    /// The step that removed it, if any. Region and availability-zone names ignore the steps of failover.
    pub removal: Option<Removal>,
    /// Its addresses after the health step.
    pub addresses: BTreeSet<IpAddr>,
    /// Its tier, which a drain may have improved.
    pub tier: usize,
    /// The indices of the drained pools whose weight and clients it has taken over.
    pub replaces: Vec<usize>,
}

/// Why a pool is not in an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Removal {
    /// It would not be used without a policy either.
    Ineligible(Choice),
    /// Its cluster was last read longer ago than `maxStale`.
    Expired,
    /// It fails its health check.
    Failing,
    /// It has not passed its first check yet.
    Pending,
    /// It is drained, to this pool if one is named.
    Drained(Option<ClusterName>),
    /// A better tier is active.
    Standby,
    /// Its tier is healthy again, but `failbackDelay` has not passed.
    Recovering,
}

/// What a drain does to one record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DrainEffect {
    /// The cluster has no traffic of the record anyway.
    Idle,
    /// The traffic moves.
    Moved,
    /// The traffic stays, because the record has no other pool.
    LastPool,
    /// The traffic stays, because the pools that would get it are not healthy.
    DestinationUnhealthy,
}

impl Decision {
    /// Runs eligibility, health, drains and failover.
    pub fn new(pools: &[Pool], policy: &TrafficPolicy, view: &HealthView, drains: &[&Drain]) -> Self {
        let mut decision = Self::after_health(pools, policy, view);
        decision.drain(pools, drains);
        if !decision.failed_open {
            decision.fail_over(&policy.failover, view);
        }
        decision
    }

    fn after_health(pools: &[Pool], policy: &TrafficPolicy, view: &HealthView) -> Self {
        let all = |view| pools.iter().map(|pool| PoolDecision::new(pool, view)).collect::<Vec<_>>();
        let checked = all(policy.health_check.is_some().then_some(view));
        if policy.health_check.is_none() || checked.iter().any(PoolDecision::is_live) {
            return Self { pools: checked, ..Self::default() };
        }
        let pools = all(None);
        Self { failed_open: pools.iter().any(PoolDecision::is_live), pools, ..Self::default() }
    }

    /// Applies the drains in order, so a later one never gives traffic back to the cluster of an earlier one.
    fn drain(&mut self, pools: &[Pool], drains: &[&Drain]) {
        let position = |name: &ClusterName| pools.iter().position(|pool| pool.name == *name);
        for drain in drains {
            let Some(source) = position(&drain.cluster).filter(|&source| self.pools[source].is_live()) else {
                self.drains.push(DrainEffect::Idle);
                continue;
            };
            // A record that is not in the destination, or has left it, moves to its other pools.
            let remains =
                |&index: &usize| index != source && !matches!(self.pools[index].removal, Some(Removal::Drained(_)));
            let named = drain.to.as_ref().and_then(position).filter(remains);
            let others: Vec<usize> =
                named.map_or_else(|| (0..pools.len()).filter(remains).collect(), |named| vec![named]);
            let effect = if others.is_empty() {
                DrainEffect::LastPool
            } else if others.iter().any(|&index| self.pools[index].is_live()) {
                self.pools[source].removal = Some(Removal::Drained(named.map(|index| pools[index].name.clone())));
                let (tier, replaced) = (self.pools[source].tier, std::mem::take(&mut self.pools[source].replaces));
                if let Some(destination) = named.map(|index| &mut self.pools[index]) {
                    destination.tier = destination.tier.min(tier);
                    destination.replaces.extend(replaced.into_iter().chain([source]));
                }
                DrainEffect::Moved
            } else {
                DrainEffect::DestinationUnhealthy
            };
            self.drains.push(effect);
        }
    }

    fn fail_over(&mut self, failover: &Failover, view: &HealthView) {
        // Healthy and placed pools by tier. A pool that was drained to another one lives on in that.
        let mut tiers: BTreeMap<usize, (usize, usize)> = BTreeMap::new();
        for pool in self.pools.iter().filter(|pool| !matches!(pool.removal, Some(Removal::Drained(Some(_))))) {
            let (healthy, placed) = tiers.entry(pool.tier).or_default();
            *healthy += usize::from(pool.is_live());
            *placed += 1;
        }
        let healthy_tiers = || tiers.iter().filter(|(_, (healthy, _))| *healthy > 0).map(|(tier, _)| *tier);
        let settled = healthy_tiers().find(|tier| !view.recovering_tiers.contains_key(tier));
        let Some(first) = settled.or_else(|| healthy_tiers().next()) else { return };
        let (mut last, mut healthy, mut placed) = (first, 0, 0);
        for (tier, counts) in tiers.range(first..) {
            (last, healthy, placed) = (*tier, healthy + counts.0, placed + counts.1);
            if healthy * 100 >= placed * usize::from(failover.min_healthy_percent) {
                break;
            }
        }
        self.active_tiers = Some((first, last));
        for pool in self.pools.iter_mut().filter(|pool| pool.is_live() && !(first..=last).contains(&pool.tier)) {
            pool.removal = Some(if pool.tier < first { Removal::Recovering } else { Removal::Standby });
        }
    }
}

impl PoolDecision {
    /// Runs eligibility and, with a view, health.
    fn new(pool: &Pool, view: Option<&HealthView>) -> Self {
        let (choice, mut addresses) = (pool.eligibility.choice, pool.addresses());
        let is_stale = matches!(choice, Choice::Withdrawn | Choice::KeptAllDown) && !addresses.is_empty();
        let removal = match view.filter(|_| is_stale || choice.is_used()) {
            None => (!choice.is_used()).then_some(Removal::Ineligible(choice)),
            Some(_) if pool.eligibility.is_expired => Some(Removal::Expired),
            Some(view) => {
                let any = |verdict| addresses.iter().any(|address| view.verdict(*address) == verdict);
                let removal = if any(AddressVerdict::Passing) {
                    None
                } else if any(AddressVerdict::Failing) {
                    Some(Removal::Failing)
                } else if !choice.is_used() {
                    // Only a passing check vouches for a cluster that cannot be read.
                    Some(Removal::Ineligible(choice))
                } else {
                    (!any(AddressVerdict::Unknown)).then_some(Removal::Pending)
                };
                addresses.retain(|one| matches!(view.verdict(*one), AddressVerdict::Passing | AddressVerdict::Unknown));
                removal
            }
        };
        Self { removal, addresses, tier: pool.tier, replaces: Vec::new() }
    }

    /// Whether no step has removed the pool.
    pub fn is_live(&self) -> bool {
        self.removal.is_none()
    }

    /// Whether the pool is in the names of its region and availability zones.
    pub fn is_in_levels(&self) -> bool {
        matches!(self.removal, None | Some(Removal::Standby | Removal::Recovering))
    }

    fn tier_health(&self) -> TierHealth {
        match self.removal {
            None => TierHealth::Healthy,
            Some(
                Removal::Failing
                | Removal::Expired
                | Removal::Ineligible(Choice::Withdrawn | Choice::NoReadyEndpoint { .. }),
            ) => TierHealth::Failed,
            Some(_) => TierHealth::Undecided,
        }
    }
}

impl HealthView {
    /// Brings the tiers of a view up to date with its verdicts. Without a clock, every delay has passed.
    pub fn settle(&mut self, pools: &[Pool], policy: &TrafficPolicy, now: Option<Timestamp>) {
        let mut decision = Decision::after_health(pools, policy, self);
        if let Some(now) = now {
            let mut tiers = BTreeMap::new();
            for pool in &decision.pools {
                let health = if decision.failed_open { TierHealth::Undecided } else { pool.tier_health() };
                let known = tiers.entry(pool.tier).or_insert(health);
                *known = health.max(*known);
            }
            self.track_tiers(&tiers, &policy.failover, now);
        } else {
            self.recovering_tiers.clear();
        }
        if !decision.failed_open {
            decision.fail_over(&policy.failover, self);
        }
        self.active_tiers = decision.active_tiers;
    }
}

impl Removal {
    /// Says why the pool is not in an answer.
    pub fn describe(&self, terms: Terms) -> String {
        if let Self::Ineligible(choice) = self { choice.describe(terms).into_owned() } else { self.to_string() }
    }
}

impl fmt::Display for Removal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ineligible(choice) => choice.fmt(f),
            Self::Expired => f.write_str("the cluster was last read longer ago than healthCheck.maxStale"),
            Self::Failing => f.write_str("it fails its health check"),
            Self::Pending => f.write_str("it has not passed its first health check yet"),
            Self::Drained(None) => f.write_str("it is drained"),
            Self::Drained(Some(destination)) => write!(f, "it is drained to {destination}"),
            Self::Standby => f.write_str("a preferred tier is active"),
            Self::Recovering => f.write_str("it is healthy again, but failover.failbackDelay has not passed"),
        }
    }
}
