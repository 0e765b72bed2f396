//! Cordons: clusters that a person has taken out of all answers.
//!
//! ```text
//!   annotation mcdns.io/cordon on the KubeFedCluster ────────────────────► cordoned or not
//!   request to this replica (admin port) ─ until the host reports again ─►      ▲ overrides it
//! ```
//!
//! The annotation counts for all replicas. A request to one replica is for times when the host cannot be written to: it
//! applies to that replica only, also after a restart, until the host reports the KubeFedCluster again. From then on
//! the annotation counts, whatever it says, because the host is where all replicas agree. What a replica learns about a
//! cluster from its own probes is not a report of the host.
//!
//! Nothing softens a cordon: no grace, no last known targets, no guard against bulk loss. (It removes no objects, so
//! there is nothing that the guard could hold.)

use std::collections::{BTreeMap, BTreeSet};

use super::{
    causes::Causes,
    clusters::ClusterState,
    engine::{Affected, Engine},
    update::Update,
};
use crate::model::{ClusterName, Timestamp};

/// Annotation of a KubeFedCluster that takes it out of all answers; its value is the reason, and `false` means no
/// cordon.
pub const CORDON_ANNOTATION: &str = "mcdns.io/cordon";

impl Engine {
    /// Every cluster that the host knows, by name.
    pub fn clusters(&self) -> impl Iterator<Item = (&ClusterName, &ClusterState)> {
        self.clusters.states.iter()
    }

    /// Requests to this replica for cordons (true: cordoned) that the host has not overruled yet; to be kept over a
    /// restart.
    pub fn asked_cordons(&self) -> &BTreeMap<ClusterName, bool> {
        &self.clusters.asked_cordons
    }

    /// Cordons or uncordons a cluster, whatever the annotation says, until the host reports the KubeFedCluster again;
    /// from then on the annotation counts.
    pub fn ask_cordon(&mut self, cluster: &ClusterName, cordoned: bool, now: Option<Timestamp>) -> Update {
        self.set_clock(now);
        self.clusters.asked_cordons.insert(cluster.clone(), cordoned);
        let (clusters, _) = self.clusters.refresh(&self.model, &self.options, now);
        let (names, records) = self.recompute(&BTreeSet::new(), &clusters);
        let what = if cordoned { "cordon" } else { "uncordon" };
        let asked = Some(format!("{what} of {cluster} at the admin port"));
        let update = self.update(Affected::Names(names), Vec::new());
        Update { asked, records, all_records: true, causes: Causes::of_clusters(&clusters), ..update }
    }

    /// Restores what [`Engine::asked_cordons`] returned before a restart. To be called after the objects known then
    /// have been observed.
    pub fn remember_cordons(&mut self, asked: BTreeMap<ClusterName, bool>, now: Option<Timestamp>) -> Update {
        self.set_clock(now);
        self.clusters.asked_cordons = asked;
        let (clusters, _) = self.clusters.refresh(&self.model, &self.options, now);
        let (names, records) = self.recompute(&BTreeSet::new(), &clusters);
        let update = self.update(Affected::Names(names), Vec::new());
        Update { records, all_records: true, causes: Causes::of_clusters(&clusters), ..update }
    }

    /// Restores local cordons before the first observation, so that no answer is ever computed without them.
    pub fn preset_cordons(&mut self, cordons: BTreeMap<ClusterName, bool>) {
        self.clusters.asked_cordons = cordons;
    }

    /// Forgets the requests for clusters that the host reports now; true if there were any. One that is deleted, and only
    /// in force because that is held, keeps its cordon.
    pub(super) fn overrule_cordons(&mut self, heard: &BTreeSet<ClusterName>) -> bool {
        let asked = &mut self.clusters.asked_cordons;
        let before = asked.len();
        asked.retain(|cluster, _| !heard.contains(cluster) || self.holds.is_lost(cluster));
        asked.len() < before
    }
}
