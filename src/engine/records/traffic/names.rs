//! What the decisions about a record put at each of its names.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::{OwnerName, Ttl};
use mcdns_model::{
    ClusterName,
    steering::ClusterTarget,
    traffic::{AnswerPool, Decision, Pool, ReadyEndpoints, Selection, Stage, SteeredName},
};

use super::Evaluation;
use crate::records::{
    Engine,
    compute::{Computed, LevelNames},
    engine::{Affected, Context},
    wire::{address_rrsets, alias_rrset},
};

/// Which pools belong at a name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Coverage {
    /// All, at a global name.
    Global,
    /// All, at this host of an ingress record.
    Host(String),
    /// Those in a region, or in one of its availability zones.
    Level {
        region: Box<str>,
        availability_zone: Option<Box<str>>,
        /// The name that it falls back to.
        above: OwnerName,
    },
}

impl Coverage {
    /// The host, for weights that differ by host.
    pub(crate) fn host(&self) -> Option<&str> {
        if let Self::Host(host) = self { Some(host) } else { None }
    }

    /// Whether the pool is located at the name.
    pub(crate) fn includes(&self, pool: &Pool) -> bool {
        let Self::Level { region, availability_zone, .. } = self else { return true };
        pool.location.region.as_ref() == Some(region)
            && availability_zone.as_ref().is_none_or(|label| pool.location.availability_zones.contains(label))
    }
}

impl Evaluation {
    /// Returns the index and the weight of each pool that a decision leaves at a name. Weight 0 is used only if nothing
    /// else is left, and then counts as 1.
    pub(crate) fn pools_at(&self, decision: &Decision, coverage: &Coverage) -> Vec<(usize, u32)> {
        let is_level = matches!(coverage, Coverage::Level { .. });
        let weight = |index: usize| self.merged_weight(decision, index, coverage, &self.ready);
        let is_left = |index: &usize| {
            let decided = &decision.pools[*index];
            coverage.includes(&self.pools[*index]) && if is_level { decided.is_in_levels() } else { decided.is_live() }
        };
        let mut left: Vec<_> = (0..self.pools.len()).filter(is_left).map(|index| (index, weight(index))).collect();
        if left.iter().any(|(_, weight)| *weight > 0) {
            left.retain(|(_, weight)| *weight > 0);
        }
        left.into_iter().map(|(index, weight)| (index, weight.max(1))).collect()
    }

    /// Returns a pool and those that were drained to it, as far as they are located at a name.
    pub(super) fn merged<'a>(
        &'a self,
        decision: &'a Decision,
        index: usize,
        coverage: &'a Coverage,
    ) -> impl Iterator<Item = &'a Pool> {
        let all = decision.pools[index].replaces.iter().copied().chain([index]);
        all.map(|index| &self.pools[index]).filter(|pool| coverage.includes(pool))
    }

    /// Returns the total weight of [`Evaluation::merged`].
    pub(super) fn merged_weight(
        &self,
        decision: &Decision,
        index: usize,
        coverage: &Coverage,
        ready: &BTreeMap<ClusterName, ReadyEndpoints>,
    ) -> u32 {
        let weights = self.merged(decision, index, coverage).map(|pool| self.weight(pool, coverage.host(), ready));
        weights.fold(0, u32::saturating_add)
    }

    /// Returns the targets of a pool, with only the addresses that a decision keeps.
    pub(crate) fn kept_targets(&self, decision: &Decision, index: usize) -> impl Iterator<Item = ClusterTarget> {
        self.pools[index].targets.iter().filter_map(move |target| {
            let addresses = &target.addresses & &decision.pools[index].addresses;
            (!addresses.is_empty()).then(|| ClusterTarget { addresses, ..target.clone() })
        })
    }

    /// Returns the pools in any of this server's answers at a name.
    pub(crate) fn answering(&self, coverage: &Coverage) -> BTreeSet<&ClusterName> {
        let left = self.stages.iter().flat_map(|(_, decision)| self.pools_at(decision, coverage));
        left.map(|(index, _)| &self.pools[index].name).collect()
    }

    /// Returns the targets in the zone's content at a name, sorted.
    fn published_targets(&self, coverage: &Coverage) -> Vec<ClusterTarget> {
        let left = self.pools_at(&self.published, coverage).into_iter();
        let targets: BTreeSet<_> = left.flat_map(|(index, _)| self.kept_targets(&self.published, index)).collect();
        targets.into_iter().collect()
    }

    /// Returns this server's answers at a name; `None` if the zone's content answers.
    fn steered(&self, coverage: &Coverage, ttl: Ttl, is_published: bool) -> Option<SteeredName> {
        let pool = |decision: &Decision, (index, weight): (usize, u32)| {
            let (pool, decided) = (&self.pools[index], &decision.pools[index]);
            let locations = [index].into_iter().chain(decided.replaces.iter().copied());
            AnswerPool {
                name: pool.name.clone(),
                locations: locations.map(|index| self.pools[index].location.clone()).collect(),
                weight,
                rrsets: address_rrsets(&decided.addresses, ttl),
            }
        };
        let stage = |(percent, decision): &(u8, Decision)| Stage {
            percent: *percent,
            pools: self.pools_at(decision, coverage).into_iter().map(|left| pool(decision, left)).collect(),
        };
        let mut stages: Vec<Stage> = self.stages.iter().map(stage).collect();
        if !is_published && stages.iter().all(|stage| stage.pools.is_empty()) {
            return None;
        }
        let mut selection = Selection::of(&self.policy);
        if let Coverage::Level { above, .. } = coverage {
            selection.proximity = false;
            let rrsets = vec![alias_rrset(above, ttl)];
            let fallback = AnswerPool { name: "".into(), locations: Vec::new(), weight: 1, rrsets };
            stages
                .iter_mut()
                .filter(|stage| stage.pools.is_empty())
                .for_each(|stage| stage.pools.push(fallback.clone()));
        }
        stages.dedup_by(|later, earlier| {
            let is_same = later.pools == earlier.pools;
            earlier.percent += if is_same { later.percent } else { 0 };
            is_same
        });
        let clients = self.clients.iter().filter(|_| *coverage == Coverage::Global);
        let own = |evaluation: &Self| Arc::new(evaluation.steered(coverage, ttl, false).unwrap_or_default());
        let by_cluster = clients.map(|(cluster, evaluation)| (cluster.clone(), own(evaluation))).collect();
        stages.iter().all(|stage| !stage.pools.is_empty()).then_some(SteeredName { selection, stages, by_cluster })
    }
}

impl Context<'_> {
    /// Returns the names at which the pools of a record in force can be.
    pub(crate) fn coverage(&self, evaluation: &Evaluation, computed: &Computed) -> BTreeMap<OwnerName, Coverage> {
        if !computed.has_levels {
            let hosts = computed.claims.iter().map(|claim| &claim.name);
            return hosts.map(|name| (name.clone(), Coverage::Host(name.to_string()))).collect();
        }
        let (Some(global), Some(apex)) = (&computed.global, &computed.domain) else { return BTreeMap::new() };
        let mut names = BTreeMap::from([(global.clone(), Coverage::Global)]);
        let levels = LevelNames { prefix: global.strip_suffix(apex).unwrap_or_default(), apex };
        for location in evaluation.pools.iter().filter(|pool| !pool.targets.is_empty()).map(|pool| &pool.location) {
            // Only clusters make levels; an external target joins those that exist.
            let known = location.region.as_ref().and_then(|region| self.clusters.levels.regions.get_key_value(region));
            let Some((region, availability_zones)) = known else { continue };
            let Some(regional) = levels.region(region) else { continue };
            let level = |label: Option<&str>, above: &OwnerName| Coverage::Level {
                region: region.clone(),
                availability_zone: label.map(Box::from),
                above: above.clone(),
            };
            for label in location.availability_zones.intersection(availability_zones) {
                names.extend(levels.availability_zone(label, region).map(|name| (name, level(Some(label), &regional))));
            }
            names.insert(regional, level(None, global));
        }
        names
    }

    /// Returns the targets in the zone's content at each name that has any.
    pub(crate) fn published_targets(
        &self,
        evaluation: &Evaluation,
        computed: &Computed,
    ) -> BTreeMap<OwnerName, Vec<ClusterTarget>> {
        let names = self.coverage(evaluation, computed).into_iter();
        let targets = names.map(|(name, coverage)| (name, evaluation.published_targets(&coverage)));
        targets.filter(|(_, targets)| !targets.is_empty()).collect()
    }

    /// Returns this server's answers at the names of a record.
    pub(super) fn steered_names(
        &self,
        evaluation: &Evaluation,
        computed: &Computed,
    ) -> BTreeMap<OwnerName, Arc<SteeredName>> {
        let names = self.coverage(evaluation, computed).into_iter().filter(|(name, _)| !computed.is_removed(name));
        let steered = names.filter_map(|(name, coverage)| {
            let steered = evaluation.steered(&coverage, computed.ttl, computed.has_addresses_at(&name))?;
            Some((name, Arc::new(steered)))
        });
        steered.collect()
    }
}

impl Engine {
    /// Returns the names whose steered answers differ from those in the snapshot.
    pub(in crate::records) fn steering_changes(
        &mut self,
        affected: &Affected,
    ) -> Vec<(OwnerName, Option<Arc<SteeredName>>)> {
        self.traffic.probes.settle(&mut self.traffic.changes.probes);
        let mut names = std::mem::take(&mut self.traffic.stale_names);
        let table = self.snapshot().steering();
        match affected {
            Affected::All => {
                let routed = self.foreign.names().filter(|name| self.foreign.is_routed(name));
                names.extend(table.names().chain(routed).cloned());
            }
            // A name may have changed hands between two records, of which only one was computed again.
            Affected::Names(affected) if !table.is_empty() || !self.traffic.tracked.is_empty() => {
                names.extend(affected.iter().cloned());
            }
            Affected::Names(affected) => {
                names.extend(affected.iter().filter(|name| self.foreign.is_routed(name)).cloned());
            }
        }
        let changes = names.into_iter().map(|name| (self.steered_at(&name), name));
        changes.filter(|(now, name)| now.as_ref() != table.get(name)).map(|(now, name)| (name, now)).collect()
    }

    fn steered_at(&self, name: &OwnerName) -> Option<Arc<SteeredName>> {
        self.steered_by_record(name).or_else(|| self.published().steered_by_endpoints(name).map(Arc::new))
    }

    fn steered_by_record(&self, name: &OwnerName) -> Option<Arc<SteeredName>> {
        let published = self.published();
        let claimant = published.winner(name)?.claimant();
        let steered = self.records.get(&claimant.key())?.traffic.as_ref()?.steered.get(name)?;
        (self.zones.zone_of(name).is_some() && !published.is_reserved(name)).then(|| steered.clone())
    }
}
