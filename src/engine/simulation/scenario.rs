//! The failures and actions that can be simulated. The running engine is blocked while it is copied, so only the records
//! that a scenario can reach are copied.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{ClusterName, RecordId, RecordKind, collections::SortedSet, level_label, traffic::Drain};

use crate::{engine::Engine, inspect::Inspector, layer::Claimant, traffic::DrainScope};

/// A change to simulate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scenario {
    /// Clusters, external targets and whole regions fail.
    Fail {
        /// Names of clusters and external targets.
        clusters: Vec<String>,
        /// Regions.
        regions: Vec<String>,
    },
    /// The drain of this name completes.
    Drain(Arc<str>, Drain),
    /// These drains of a cluster are removed.
    Undrain(ClusterName, Vec<Arc<str>>),
    /// A cluster is cordoned (true) or uncordoned.
    Cordon(ClusterName, bool),
    /// The hold with this checksum is released.
    Release(String),
    /// A member is removed.
    Unjoin(ClusterName),
}

impl Scenario {
    /// Returns the release of a hold, if the engine alone can simulate it.
    pub fn release(engine: &Engine, checksum: &str) -> Option<Self> {
        engine.guard().can_simulate_release(checksum).then(|| Self::Release(checksum.to_owned()))
    }

    pub(super) fn copy(&self, engine: &Engine, records: Option<&BTreeSet<RecordId>>) -> Engine {
        let may_end_a_hold = match self {
            Self::Release(_) => true,
            Self::Cordon(_, true) | Self::Unjoin(_) => false,
            // Time passes in the others.
            _ => engine.has_expiring_hold(),
        };
        if may_end_a_hold { engine.copy_with_holds() } else { engine.copy_for_simulation(records) }
    }

    /// Returns the records that it can affect, and those that they depend on; `None` for all.
    pub(super) fn reach(&self, inspector: Inspector<'_>) -> Option<BTreeSet<RecordId>> {
        // The progress of a drain depends on all its records.
        let mut drains: Vec<&Drain> = inspector.traffic.drains().specs().collect();
        let mut affected: BTreeSet<&str> = BTreeSet::new();
        match self {
            Self::Fail { clusters, regions } => {
                let regions: Vec<_> = regions.iter().map(|region| level_label(region)).collect();
                let inside =
                    inspector.facts.cluster_states().filter(|(_, state)| regions.contains(&state.locality.region));
                affected.extend(inside.map(|(name, _)| &**name).chain(clusters.iter().map(String::as_str)));
            }
            Self::Drain(_, drain) => drains.push(drain),
            Self::Undrain(cluster, _) | Self::Cordon(cluster, _) | Self::Unjoin(cluster) => {
                affected.extend([&**cluster]);
            }
            Self::Release(_) => return None,
        }
        let (unlimited, limited): (Vec<_>, Vec<_>) =
            drains.into_iter().partition(|drain| drain.namespaces.is_empty() && drain.records.is_empty());
        affected.extend(unlimited.iter().map(|drain| &*drain.cluster));
        let listed: SortedSet<_> = limited
            .iter()
            .flat_map(|drain| inspector.traffic.records_in(inspector.layer.records(), &DrainScope::new(drain)))
            .collect();

        let is_failure = matches!(self, Self::Fail { .. });
        let mut records = BTreeSet::new();
        // A record can supply the addresses of a shared host name in one view, and not in all views taken together.
        let layers: Vec<_> = inspector.each_view().chain([inspector]).map(|one| one.layer).collect();
        for (key, state) in layers.iter().flat_map(|layer| layer.records().iter()) {
            // Only the simulation knows the region of an external target.
            let is_external =
                |pool| is_failure && state.traffic.is_some() && !inspector.facts.clusters().states.contains_key(pool);
            if state
                .usage
                .pools
                .iter()
                .any(|pool| affected.contains(&*pool.id.cluster) || is_external(&pool.id.cluster))
                || listed.contains(key)
            {
                records.insert(key.clone());
                let backends = state.traffic.iter().flat_map(|traffic| &traffic.backends);
                records.extend(backends.map(|name| RecordId::object(RecordKind::Service, name.clone())));
            }
        }
        for layer in &layers {
            for name in layer.claims().contested() {
                records.extend(layer.claimants(&name).into_iter().map(Claimant::key));
            }
        }
        Some(records)
    }
}
