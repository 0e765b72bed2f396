//! How the traffic of a name is divided among its pools, for overviews.
//!
//! Shares are computed, not measured. If each answer has one pool, the shares follow the weights, and both address
//! families count equally. Otherwise the shares follow the number of addresses, because clients pick among those.

use mcdns_answer::clients::{HashedLocation, Position};
use mcdns_model::{
    collections::SortedMap,
    traffic::{Family, Pool},
};

use super::{
    AudienceResult,
    names::{Coverage, PoolAtName},
};

/// A pool that may get traffic at a name.
struct ShareCandidate<'a> {
    index: usize,
    /// The pools that were drained to it.
    replaces: &'a [usize],
    weight: u32,
    addresses: usize,
}

impl AudienceResult {
    /// Returns the percentage of each pool in this server's answers.
    pub(crate) fn actual_shares(&self, coverage: &Coverage, client: Option<&Position<'_>>) -> Vec<f64> {
        let mut shares = vec![0.0; self.pools.len()];
        for (percent, decision) in &self.stages {
            let families = decision.families.iter().map(|family| {
                let remaining = self.family_at(decision, family, coverage).into_iter();
                let candidates = remaining.map(|PoolAtName { index, weight, decided }| ShareCandidate {
                    index,
                    replaces: &decided.replaces,
                    weight,
                    addresses: decided.addresses.len(),
                });
                candidates.collect()
            });
            self.divide(f64::from(*percent), families, coverage, client, &mut shares);
        }
        shares
    }

    /// Returns the percentage of each pool if all were healthy, and none cordoned or drained.
    pub(crate) fn wanted_shares(&self, coverage: &Coverage, client: Option<&Position<'_>>) -> Vec<f64> {
        let mut shares = vec![0.0; self.pools.len()];
        let mut families: Vec<_> = self.own().families.iter().map(|one| self.preferred(one.family, coverage)).collect();
        let is_level = matches!(coverage, Coverage::Level { .. });
        let rank = |one: &ShareCandidate<'_>| (if is_level { 0 } else { self.pools[one.index].tier }, one.weight == 0);
        // A standby gets no IPv6 traffic while the preferred pools serve without it.
        if let [ipv4, ipv6] = &mut families[..]
            && let Some(preferred) = ipv4.first()
        {
            ipv6.retain(|one| rank(one) <= rank(preferred));
        }
        self.divide(100.0, families.into_iter(), coverage, client, &mut shares);
        shares
    }

    /// Returns the pools that would answer for a family if all were healthy, and none cordoned or drained.
    fn preferred(&self, family: Family, coverage: &Coverage) -> Vec<ShareCandidate<'_>> {
        let is_allowed = |pool: &Pool| self.client_policy.as_ref().is_none_or(|policy| policy.allows(&pool.name));
        let located = self.pools.iter().enumerate().filter(|(_, pool)| family.may_be_in(pool));
        let located = located.filter(|(_, pool)| coverage.includes(pool) && pool.is_present() && is_allowed(pool));
        let located = located.filter(|(_, pool)| !self.yields_role(pool));
        let mut tiers = SortedMap::<usize, Vec<ShareCandidate<'_>>>::new();
        for (index, pool) in located {
            let tier = if matches!(coverage, Coverage::Level { .. }) { 0 } else { pool.tier };
            let weight = self.weight(pool, coverage.host(), &self.ready);
            let addresses = pool.addresses().into_iter().filter(|address| family.contains(*address)).count();
            tiers.entry(tier).or_default().push(ShareCandidate { index, replaces: &[], weight, addresses });
        }
        let mut first = tiers.into_values().next().unwrap_or_default();
        if first.iter().any(|candidate| candidate.weight > 0) {
            first.retain(|candidate| candidate.weight > 0);
        }
        first
    }

    /// Whether an older record set would have the failover role of a pool if both were healthy.
    fn yields_role(&self, pool: &Pool) -> bool {
        let Some(own) = &pool.set else { return false };
        let others = self.pools.iter().filter(|other| other.is_present());
        others.filter_map(|other| other.set.as_deref()).any(|other| own.yields_role_to(other))
    }

    /// Returns the percentage of this server's answers of one family that have a pool, for a client of unknown location.
    pub(crate) fn percent_of_answers(&self, index: usize, family: Family, coverage: &Coverage) -> f64 {
        let mut total = 0.0;
        for (percent, decision) in &self.stages {
            let Some(decided) = decision.families.iter().find(|one| one.family == family) else { continue };
            let pools = self.family_at(decision, decided, coverage);
            let Some(own) = pools.iter().find(|one| one.index == index) else { continue };
            let weights: f64 = pools.iter().map(|one| f64::from(one.weight)).sum();
            let part = if self.policy.picks_one_pool() { f64::from(own.weight) / weights } else { 1.0 };
            total += f64::from(*percent) * part;
        }
        total
    }

    /// Divides `percent` among the candidates that proximity keeps in each family, and adds the parts to `shares`.
    fn divide<'a>(
        &self,
        percent: f64,
        families: impl Iterator<Item = Vec<ShareCandidate<'a>>>,
        coverage: &Coverage,
        client: Option<&Position<'_>>,
        shares: &mut [f64],
    ) {
        let uses_proximity = self.policy.proximity && !matches!(coverage, Coverage::Level { .. });
        let mut families: Vec<_> = families.filter(|candidates| !candidates.is_empty()).collect();
        if uses_proximity && let Some(client) = client {
            let proximity = |candidate: &ShareCandidate<'_>| {
                let pools = candidate.replaces.iter().chain([&candidate.index]);
                client
                    .proximity(&pools.map(|index| HashedLocation::of(&self.pools[*index].location)).collect::<Vec<_>>())
            };
            for candidates in &mut families {
                let nearest = candidates.iter().map(proximity).min();
                candidates.retain(|candidate| Some(proximity(candidate)) == nearest);
            }
        }
        let one_pool = self.policy.picks_one_pool();
        let groups = if one_pool { families } else { vec![families.into_iter().flatten().collect()] };
        let part = |one: &ShareCandidate<'_>| {
            if one_pool { f64::from(one.weight) } else { count_as_f64(one.addresses) }.max(1.0)
        };
        for candidates in &groups {
            let total = candidates.iter().map(part).sum::<f64>() * count_as_f64(groups.len());
            for candidate in candidates {
                shares[candidate.index] += percent * part(candidate) / total;
            }
        }
    }
}

fn count_as_f64(addresses: usize) -> f64 {
    f64::from(u32::try_from(addresses).unwrap_or(u32::MAX))
}
