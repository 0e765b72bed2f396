//! Which pools answer at the global name of a record, and at each of its region and availability zone names.

use mcdns_dns::OwnerName;
use mcdns_model::collections::SortedSet;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Client, WorkloadReport};
use crate::{facts::Facts, options::EmptyLevels, traffic::Coverage};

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

impl WorkloadReport {
    /// Returns the levels of one global name: that name, then each region followed by its availability zones.
    pub(crate) fn levels(
        &self,
        global: Option<&OwnerName>,
        client: Option<Client<'_>>,
        facts: &Facts,
    ) -> Vec<LevelRouting> {
        let Some((global, names)) = self.record.levels().find(|(one, _)| Some(*one) == global) else {
            return Vec::new();
        };
        let evaluation = &self.record.traffic.general;
        let level = |name: OwnerName, coverage: Coverage| {
            let has_pools = evaluation.pools.iter().any(|pool| coverage.includes(pool) && pool.is_present());
            let pools = if has_pools { self.at(&coverage, client).pools } else { Vec::new() };
            let used = pools.iter().filter(|answer| answer.outcome.is_used());
            let answering = Vec::from_iter(used.map(|answer| answer.pool.name.to_string()).collect::<SortedSet<_>>());
            let (region, availability_zone, above) = match coverage {
                Coverage::Level { region, availability_zone, above } => {
                    (Some(region.into()), availability_zone.map(Into::into), Some(above))
                }
                _ => (None, None, None),
            };
            let falls_back = answering.is_empty() && facts.options().empty_levels == EmptyLevels::Climb;
            let falls_back_to = if falls_back { above } else { None };
            LevelRouting { name, region, availability_zone, has_pools, answering, falls_back_to }
        };
        let mut levels = vec![level(global.clone(), Coverage::Global)];
        for (region, labels) in &facts.clusters().levels.regions {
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
