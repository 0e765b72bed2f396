//! For the console: which pools answer at each level of a name, and what percentage of the traffic each pool gets.

use mcdns_dns::OwnerName;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Inspector;
use crate::{
    report::{Clusters, LevelRouting},
    traffic::traffic_percents,
};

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

/// The percentages of a name's traffic that one pool should get and does get. They are those of IPv4, if the
/// name has any.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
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
    /// `wanted` for IPv6. Absent unless the two address families differ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wanted_ipv6: Option<f64>,
    /// `actual` for IPv6. Absent unless the two address families differ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub actual_ipv6: Option<f64>,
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
            wanted_ipv6: pools.iter().map(|pool| pool.wanted_ipv6).sum(),
            actual_ipv6: pools.iter().map(|pool| pool.actual_ipv6).sum(),
        }
    }
}

impl Inspector<'_> {
    /// Returns the levels of the record that answers a name, and the shares at that name.
    pub fn routing(&self, name: &OwnerName) -> Option<NameRouting> {
        let (key, coverage) = self.traffic_subject(name)?;
        let report = self.report(&key, Clusters::WithObjects)?;
        let at_name = report.at(&coverage, self.client);
        let pools: Vec<_> = at_name.candidates().filter(|answer| answer.pool.is_present()).collect();
        let wanted = traffic_percents(&pools.iter().map(|answer| answer.wanted).collect::<Vec<_>>());
        let actual = traffic_percents(&pools.iter().map(|answer| answer.shares).collect::<Vec<_>>());
        let mut by_set = Vec::new();
        for (answer, ((wanted, wanted_ipv6), (actual, actual_ipv6))) in pools.iter().zip(wanted.into_iter().zip(actual))
        {
            let pool = answer.pool.name.to_string();
            let set = answer.pool.qualifier().map(ToString::to_string);
            by_set.push(PoolSplit { pool, set, wanted, actual, wanted_ipv6, actual_ipv6 });
        }
        Some(NameRouting {
            levels: report.levels(self.layer.records().get(&key)?.global_of(name), self.client, self.facts),
            shares: by_set.chunk_by(|one, other| one.pool == other.pool).map(PoolSplit::of_cluster).collect(),
            shares_by_set: if by_set.iter().any(|one| one.set.is_some()) { by_set } else { Vec::new() },
        })
    }
}
