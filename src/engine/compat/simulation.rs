//! Simulations of failures and drains, with the types and methods that earlier versions of mcdns have published.
//!
//! They are kept so that programs that use them still compile, and convert the results of the current simulator.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use mcdns_dns::OwnerName;
use mcdns_model::{ClusterName, traffic::Drain};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Scenario, SimulatedOutcome, Simulator, UnknownLocation};

/// The result of a simulation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Simulation {
    /// The clusters and external targets that fail or are drained.
    #[schema(value_type = Vec<String>)]
    pub pools: BTreeSet<ClusterName>,
    /// The affected names, by record.
    pub names: Vec<SimulatedName>,
    /// Host names of load balancers in those clusters that have no address. Their names may be missing from `names`.
    #[schema(value_type = Vec<String>)]
    pub unresolved_hosts: BTreeSet<Arc<str>>,
    /// Discovered workloads whose clusters are unknown, because no member was read. They are missing from `names`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unread_workloads: Vec<String>,
}

/// What happens to one name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SimulatedName {
    /// The name.
    #[schema(value_type = String)]
    pub name: OwnerName,
    /// `Kind namespace/name` of its record.
    pub record: String,
    /// The pools that answer now, after following CNAMEs.
    #[schema(value_type = Vec<String>)]
    pub before: BTreeSet<ClusterName>,
    /// The pools that would answer.
    #[schema(value_type = Vec<String>)]
    pub after: BTreeSet<ClusterName>,
    /// What that means for clients.
    pub outcome: SimulatedOutcome,
}

impl Simulation {
    /// Counts the names with an outcome.
    pub fn count(&self, outcome: SimulatedOutcome) -> usize {
        self.names.iter().filter(|name| name.outcome == outcome).count()
    }
}

impl From<crate::Simulation> for Simulation {
    fn from(simulation: crate::Simulation) -> Self {
        let crate::Simulation { pools, names, unresolved_hosts, unread_workloads, .. } = simulation;
        let name = |crate::SimulatedName { name, record, before, after, outcome, .. }| SimulatedName {
            name,
            record,
            before,
            after,
            outcome,
        };
        let without_rule = names.into_iter().filter(|one| one.client_rule.is_none());
        Self { pools, names: without_rule.map(name).collect(), unresolved_hosts, unread_workloads }
    }
}

impl Simulator {
    /// Returns what a scenario does. The only error is a `Scenario::Fail` that names an unknown cluster or region.
    pub fn run(self, scenario: &Scenario) -> Result<Simulation, UnknownLocation> {
        self.simulate(scenario, Duration::ZERO).map(Into::into)
    }

    /// Runs [`Scenario::Fail`].
    pub fn fail(self, clusters: &[String], regions: &[String]) -> Result<Simulation, UnknownLocation> {
        self.run(&Scenario::Fail { clusters: clusters.to_vec(), regions: regions.to_vec() })
    }

    /// Completes a drain. It replaces any drain of the same name.
    pub fn drain(self, name: &Arc<str>, drain: &Drain) -> Simulation {
        self.simulate_drain(name, drain).into()
    }
}
