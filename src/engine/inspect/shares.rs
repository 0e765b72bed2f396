//! For the console: which pools answer at each level of a name, and what percentage of the traffic each pool gets.

use std::net::IpAddr;

use mcdns_answer::clients::ClientMap;
use mcdns_dns::OwnerName;
use mcdns_model::traffic::Pool;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Inspector;
use crate::{layer::ComputedRecord, options::EmptyLevels, traffic::Coverage};

/// Where the names of one record lead.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NameRouting {
    /// The global name, then each region followed by its availability zones. Empty for a host.
    pub levels: Vec<LevelRouting>,
    /// The clusters and external targets at the requested name.
    pub shares: Vec<PoolSplit>,
    /// The same with an entry for each record set. Absent unless a cluster has several.
    #[serde(default, rename = "sharesBySet", skip_serializing_if = "Vec::is_empty")]
    pub shares_by_set: Vec<PoolSplit>,
}

/// One level of a record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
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
pub struct PoolSplit {
    /// The cluster or external target.
    pub pool: String,
    /// The identifier of one of the cluster's record sets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set: Option<String>,
    /// If every pool were healthy, and none cordoned or drained.
    pub wanted: f64,
    /// In this server's answers.
    pub actual: f64,
}

impl NameRouting {
    /// Returns the most detailed list of shares.
    pub fn detailed_shares(&self) -> &[PoolSplit] {
        if self.shares_by_set.is_empty() { &self.shares } else { &self.shares_by_set }
    }
}

impl PoolSplit {
    /// Adds up the pools of one cluster.
    fn of_cluster(pools: &[Self]) -> Self {
        Self {
            pool: pools[0].pool.clone(),
            set: None,
            wanted: pools.iter().map(|one| one.wanted).sum(),
            actual: pools.iter().map(|one| one.actual).sum(),
        }
    }
}

impl Inspector<'_> {
    /// Returns the levels of the record that answers a name, and the shares at that name for a client.
    pub fn routing(&self, name: &OwnerName, clients: &ClientMap, client: Option<IpAddr>) -> Option<NameRouting> {
        let (key, _, coverage) = self.traffic_subject(name)?;
        let computed = self.layer.context().compute(&key, false)?;
        let evaluation = &computed.traffic;
        let client = client.map(|address| address.to_canonical());
        let own = evaluation.audience_of(&coverage, clients, client);
        let position = client.map(|address| clients.locate(address));
        let shares = own.wanted_shares(&coverage, position.as_ref());
        let shares = shares.into_iter().zip(own.actual_shares(&coverage, position.as_ref()));
        let shares = own
            .pools
            .iter()
            .zip(shares)
            .filter(|(pool, (_, actual))| *actual > 0.0 || coverage.includes(pool) && pool.is_present());
        let split = |(pool, (wanted, actual)): (&Pool, _)| {
            let set = pool.qualifier().map(ToString::to_string);
            PoolSplit { pool: pool.name.to_string(), set, wanted, actual }
        };
        let by_set: Vec<_> = shares.map(split).collect();
        let global = self.layer.records().get(&key)?.global_of(name);
        Some(NameRouting {
            levels: self.levels_of(&computed, global),
            shares: by_set.chunk_by(|one, other| one.pool == other.pool).map(PoolSplit::of_cluster).collect(),
            shares_by_set: if by_set.iter().any(|one| one.set.is_some()) { by_set } else { Vec::new() },
        })
    }

    fn levels_of(&self, computed: &ComputedRecord, global: Option<&OwnerName>) -> Vec<LevelRouting> {
        let Some((global, names)) = computed.levels().find(|(one, _)| Some(*one) == global) else { return Vec::new() };
        let evaluation = &computed.traffic.general;
        let level = |name: OwnerName, coverage: Coverage| {
            let answering: Vec<String> = evaluation.answering(&coverage).into_iter().map(ToString::to_string).collect();
            let has_pools = evaluation.pools.iter().any(|pool| coverage.includes(pool) && pool.is_present());
            let (region, availability_zone, above) = match coverage {
                Coverage::Level { region, availability_zone, above } => {
                    (Some(region.into()), availability_zone.map(Into::into), Some(above))
                }
                _ => (None, None, None),
            };
            let falls_back = answering.is_empty() && self.facts.options().empty_levels == EmptyLevels::Climb;
            let falls_back_to = if falls_back { above } else { None };
            LevelRouting { name, region, availability_zone, has_pools, answering, falls_back_to }
        };
        let mut levels = vec![level(global.clone(), Coverage::Global)];
        for (region, labels) in &self.facts.clusters().levels.regions {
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
