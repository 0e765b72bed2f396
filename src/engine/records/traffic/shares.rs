//! How the traffic of a name is divided among its pools, for overviews.
//!
//! A share is computed, not measured. If an answer has one pool, it follows the weights. Otherwise it follows the number
//! of addresses, because clients pick among those. With one pool per answer, both address families count equally.

use std::{collections::BTreeMap, net::IpAddr};

use mcdns_answer::clients::{ClientMap, Position, Site};
use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterName, NamespacedName, RecordId,
    steering::{Choice, Contribution},
    traffic::{AddressVerdict, Family, Pool},
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{
    Evaluation,
    names::{Coverage, Placed},
};
use crate::{
    options::EmptyLevels,
    records::{
        Engine,
        compute::{Computed, LevelNames},
        views::Presence,
    },
};

/// The health of the names of a record, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub enum NameState {
    /// No pool is in use.
    NoAddresses,
    /// No address passes its health check, so all are served.
    FailedOpen,
    /// Every cluster with targets is unready, so the last known targets are served.
    AllUnready,
    /// A tier other than the first is active.
    FailedOver,
    /// A pool or an address is down, and others answer.
    Degraded,
    /// Nothing is down.
    Healthy,
}

/// The state and the shares of a record at its global name or hosts. It is computed with the record.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecordUsage {
    /// The worst state that applies.
    pub state: NameState,
    /// Its pools, in use or not.
    pub pools: Box<[PoolUsage]>,
}

/// One pool of a record.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PoolUsage {
    /// The cluster or external target.
    pub name: ClusterName,
    /// Its parts of [`RecordUsage::WHOLE`].
    pub parts: u32,
    /// Whether the cluster, its endpoints or one of its addresses is down.
    pub is_down: bool,
}

/// A record as an overview lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecordSummary {
    /// The names that it holds, without levels.
    pub names: Vec<OwnerName>,
    /// The TrafficPolicy that governs it.
    pub policy: Option<NamespacedName>,
    /// Its state and shares.
    pub usage: RecordUsage,
}

/// Where the names of one record lead.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct NameRouting {
    /// The global name, then each region followed by its availability zones. Empty for a host.
    pub levels: Vec<LevelRouting>,
    /// The pools at the requested name.
    pub shares: Vec<PoolSplit>,
}

/// One level of a record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct LevelRouting {
    /// Its DNS name.
    #[schema(value_type = String)]
    pub name: OwnerName,
    /// Absent at the global level.
    pub region: Option<String>,
    /// Absent at the global and region levels.
    pub availability_zone: Option<String>,
    /// Whether the record has a pool there, in use or not.
    pub has_pools: bool,
    /// The pools that answer.
    pub answering: Vec<String>,
    /// The target of its CNAME, if no pool answers.
    #[schema(value_type = Option<String>)]
    pub falls_back_to: Option<OwnerName>,
}

/// The percentages of a name's traffic that one pool should get and does get.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct PoolSplit {
    /// The cluster or external target.
    pub pool: String,
    /// If every pool were healthy, and none cordoned or drained.
    pub wanted: f64,
    /// In this server's answers.
    pub actual: f64,
}

/// A pool that may get traffic at a name.
struct Candidate<'a> {
    index: usize,
    /// The pools that were drained to it.
    replaces: &'a [usize],
    weight: u32,
    addresses: usize,
}

impl RecordUsage {
    /// All traffic of a record.
    pub const WHOLE: u32 = 1_000_000;

    pub(in crate::records) fn of(computed: &Computed) -> Self {
        let contributions = &computed.chosen.contributions;
        let traffic = computed.traffic.as_deref();
        let pools: Box<[PoolUsage]> = if let Some(traffic) = traffic {
            let fails = |address: &IpAddr| traffic.view.verdict(*address) == AddressVerdict::Failing;
            let usage = |(pool, percent): (&Pool, f64)| PoolUsage {
                name: pool.name.clone(),
                parts: parts(percent),
                is_down: is_down(pool.eligibility.choice) || pool.addresses().iter().any(fails),
            };
            traffic.pools.iter().zip(traffic.actual_shares(&Coverage::Global, None)).map(usage).collect()
        } else {
            let used = |one: &Contribution| size(one.addresses.len() * usize::from(one.choice.is_used()));
            let total = contributions.iter().map(used).sum::<f64>().max(1.0);
            let usage = |one: &Contribution| PoolUsage {
                name: one.cluster.clone(),
                parts: parts(100.0 * used(one) / total),
                is_down: is_down(one.choice),
            };
            contributions.iter().filter(|one| !one.targets.is_empty() || is_down(one.choice)).map(usage).collect()
        };
        let verdicts = || traffic.into_iter().flat_map(|traffic| traffic.view.addresses.values().copied());
        let state = if pools.iter().all(|pool| pool.parts == 0) {
            NameState::NoAddresses
        } else if traffic.is_some_and(|traffic| traffic.own().failed_open()) {
            NameState::FailedOpen
        } else if computed.chosen.all_down && !verdicts().any(|verdict| verdict == AddressVerdict::Passing) {
            NameState::AllUnready
        } else if traffic.is_some_and(Evaluation::is_failed_over) {
            NameState::FailedOver
        } else if pools.iter().any(|pool| pool.is_down) {
            NameState::Degraded
        } else {
            NameState::Healthy
        };
        Self { state, pools }
    }
}

impl Engine {
    /// Returns the keys of the records that sort after `after`, so that all can be visited in several steps.
    pub fn record_ids_after(&self, after: Option<&RecordId>) -> impl Iterator<Item = &RecordId> {
        use std::ops::Bound::{Excluded, Unbounded};
        self.records.range((after.map_or(Unbounded, Excluded), Unbounded)).map(|(key, _)| key)
    }

    /// Describes a record without computing it; `None` if it holds no name.
    pub fn summary_of(&self, key: &RecordId) -> Option<RecordSummary> {
        let (state, published) = (self.records.get(key)?, self.published());
        let is_own = |name: &&OwnerName| {
            let is_level = Some(*name) != state.global.as_ref()
                && state.global.as_ref().is_some_and(|global| self.context().globals_above(name).contains(global));
            !is_level
                && published.winner(name).is_some_and(|winner| *winner.claimant() == state.claimant)
                && !published.is_reserved(name)
        };
        let names: Vec<OwnerName> = state.claims.iter().map(|claim| &claim.name).filter(is_own).cloned().collect();
        let policy = self.governing_policy(key).cloned();
        (!names.is_empty()).then(|| RecordSummary { names, policy, usage: state.usage.clone() })
    }

    /// Whether a record has no address in one of this engine's views, but has one in another. That is no fault.
    pub fn is_only_in_other_views(&self, key: &RecordId, view: &Self) -> bool {
        let presence = view.records.get(key).map(|state| state.claimant.presence);
        matches!(presence, Some(Presence::Empty | Presence::Elsewhere))
            && self.view_engines().any(|other| other.is_present(key))
    }

    /// Returns the names of static records, of the DNSEndpoints of others and of ServiceImports.
    pub fn names_without_record(&self) -> impl Iterator<Item = &OwnerName> {
        let static_zones = self.zones.list.iter().filter_map(|zone| zone.static_zone.as_ref());
        let names = static_zones.flat_map(|zone| zone.names.keys());
        self.apexes().chain(names).chain(self.foreign.names()).chain(self.default_view_names())
    }

    /// Returns the levels of the record that answers a name, and the shares at that name for a client.
    pub fn routing(&self, name: &OwnerName, clients: &ClientMap, client: Option<IpAddr>) -> Option<NameRouting> {
        let (key, _, coverage) = self.traffic_subject(name)?;
        let mut computed = self.context().compute(&key, false)?;
        let evaluation = self.context().take_evaluation(&mut computed);
        let client = client.map(|address| address.to_canonical());
        let cluster = client.and_then(|address| clients.cluster_of(address).0).filter(|_| coverage == Coverage::Global);
        let own = cluster.and_then(|cluster| evaluation.clients.get(cluster)).unwrap_or(&evaluation);
        let position = client.map(|address| clients.locate(address));
        let shares = own.wanted_shares(&coverage, position.as_ref());
        let shares = shares.into_iter().zip(own.actual_shares(&coverage, position.as_ref()));
        let shares = own
            .pools
            .iter()
            .zip(shares)
            .filter(|(pool, (_, actual))| *actual > 0.0 || coverage.includes(pool) && is_present(pool));
        let split = |(pool, (wanted, actual)): (&Pool, _)| PoolSplit { pool: pool.name.to_string(), wanted, actual };
        Some(NameRouting { levels: self.levels_of(&evaluation, &computed), shares: shares.map(split).collect() })
    }

    fn levels_of(&self, evaluation: &Evaluation, computed: &Computed) -> Vec<LevelRouting> {
        let (Some(global), Some(apex)) = (&computed.global, &computed.domain) else { return Vec::new() };
        let names = LevelNames { prefix: global.strip_suffix(apex).unwrap_or_default(), apex };
        let level = |name: OwnerName, coverage: Coverage| {
            let answering: Vec<String> = evaluation.answering(&coverage).into_iter().map(ToString::to_string).collect();
            let has_pools = evaluation.pools.iter().any(|pool| coverage.includes(pool) && is_present(pool));
            let (region, availability_zone, above) = match coverage {
                Coverage::Level { region, availability_zone, above } => {
                    (Some(region.into()), availability_zone.map(Into::into), Some(above))
                }
                _ => (None, None, None),
            };
            let falls_back_to =
                above.filter(|_| answering.is_empty() && self.options.empty_levels == EmptyLevels::Climb);
            LevelRouting { name, region, availability_zone, has_pools, answering, falls_back_to }
        };
        let mut levels = vec![level(global.clone(), Coverage::Global)];
        for (region, labels) in &self.clusters.levels.regions {
            let Some(regional) = names.region(region) else { continue };
            let coverage = |label: Option<&str>, above: &OwnerName| Coverage::Level {
                region: region.clone(),
                availability_zone: label.map(Box::from),
                above: above.clone(),
            };
            levels.push(level(regional.clone(), coverage(None, global)));
            levels.extend(labels.iter().filter_map(|label| {
                Some(level(names.availability_zone(label, region)?, coverage(Some(label), &regional)))
            }));
        }
        levels
    }
}

impl Evaluation {
    /// Returns the percentage of each pool in this server's answers.
    fn actual_shares(&self, coverage: &Coverage, client: Option<&Position<'_>>) -> Vec<f64> {
        let mut shares = vec![0.0; self.pools.len()];
        for (percent, decision) in &self.stages {
            let families = decision.families.iter().map(|family| {
                let left = self.family_at(decision, family, coverage).into_iter();
                let candidates = left.map(|Placed { index, weight, decided }| Candidate {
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
    fn wanted_shares(&self, coverage: &Coverage, client: Option<&Position<'_>>) -> Vec<f64> {
        let mut shares = vec![0.0; self.pools.len()];
        let families = self.own().families.iter().map(|one| self.preferred(one.family, coverage));
        self.divide(100.0, families, coverage, client, &mut shares);
        shares
    }

    /// Returns the pools that would answer for a family if all were healthy, and none cordoned or drained.
    fn preferred(&self, family: Family, coverage: &Coverage) -> Vec<Candidate<'_>> {
        let is_allowed = |pool: &Pool| self.client_policy.as_ref().is_none_or(|policy| policy.allows(&pool.name));
        let located = self.pools.iter().enumerate().filter(|(_, pool)| family.may_be_in(pool));
        let located = located.filter(|(_, pool)| coverage.includes(pool) && is_present(pool) && is_allowed(pool));
        let mut tiers = BTreeMap::<usize, Vec<Candidate<'_>>>::new();
        for (index, pool) in located {
            let tier = if matches!(coverage, Coverage::Level { .. }) { 0 } else { pool.tier };
            let weight = self.weight(pool, coverage.host(), &self.ready);
            let addresses = pool.addresses().into_iter().filter(|address| family.contains(*address)).count();
            tiers.entry(tier).or_default().push(Candidate { index, replaces: &[], weight, addresses });
        }
        let mut first = tiers.into_values().next().unwrap_or_default();
        if first.iter().any(|candidate| candidate.weight > 0) {
            first.retain(|candidate| candidate.weight > 0);
        }
        first
    }

    /// Divides `percent` among the candidates that proximity keeps in each family, and adds the parts to `shares`.
    fn divide<'a>(
        &self,
        percent: f64,
        families: impl Iterator<Item = Vec<Candidate<'a>>>,
        coverage: &Coverage,
        client: Option<&Position<'_>>,
        shares: &mut [f64],
    ) {
        let client = client.filter(|_| self.policy.proximity && !matches!(coverage, Coverage::Level { .. }));
        let mut families: Vec<_> = families.filter(|candidates| !candidates.is_empty()).collect();
        if let Some(client) = client {
            let proximity = |candidate: &Candidate<'_>| {
                let pools = candidate.replaces.iter().chain([&candidate.index]);
                client.proximity(&pools.map(|index| Site::of(&self.pools[*index].location)).collect::<Vec<_>>())
            };
            for candidates in &mut families {
                let nearest = candidates.iter().map(proximity).min();
                candidates.retain(|candidate| Some(proximity(candidate)) == nearest);
            }
        }
        let one_pool = self.policy.picks_one_pool();
        let groups = if one_pool { families } else { vec![families.into_iter().flatten().collect()] };
        let part = |one: &Candidate<'_>| if one_pool { f64::from(one.weight) } else { size(one.addresses) }.max(1.0);
        for candidates in &groups {
            let total = candidates.iter().map(part).sum::<f64>() * size(groups.len());
            for candidate in candidates {
                shares[candidate.index] += percent * part(candidate) / total;
            }
        }
    }
}

/// Whether a cluster would be used if it and its backends were up.
fn is_down(choice: Choice) -> bool {
    use Choice::{KeptAllDown, KeptInGrace, NoAddress, NoReadyEndpoint, Withdrawn};
    matches!(choice, KeptInGrace | KeptAllDown | Withdrawn | NoReadyEndpoint { .. } | NoAddress)
}

fn is_present(pool: &Pool) -> bool {
    !pool.targets.is_empty() || is_down(pool.eligibility.choice)
}

fn size(addresses: usize) -> f64 {
    f64::from(u32::try_from(addresses).unwrap_or(u32::MAX))
}

/// Converts a percentage to parts of [`RecordUsage::WHOLE`]. A share above zero stays above zero.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a percentage is between 0 and 100")]
fn parts(percent: f64) -> u32 {
    ((percent * f64::from(RecordUsage::WHOLE / 100)).round() as u32).max(u32::from(percent > 0.0))
}
