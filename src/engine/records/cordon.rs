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

use mcdns_answer::Entry;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::{ClusterName, NamespacedName, Resource, Timestamp};

use super::{
    causes::Causes,
    clusters::ClusterState,
    engine::{Affected, Engine},
    update::{NameChange, Update},
};
use crate::store::Touched;

/// Annotation of a KubeFedCluster that takes it out of all answers; its value is the reason, and `false` means no
/// cordon.
pub const CORDON_ANNOTATION: &str = "mcdns.io/cordon";

impl Engine {
    /// Every cluster that the host knows, by name.
    pub fn cluster_states(&self) -> impl Iterator<Item = (&ClusterName, &ClusterState)> {
        self.clusters.states.iter()
    }

    /// Requests to this replica for cordons (true: cordoned) that the host has not overruled yet; to be kept over a
    /// restart.
    pub fn asked_cordons(&self) -> &BTreeMap<ClusterName, bool> {
        &self.clusters.asked_cordons
    }

    /// Cordons or uncordons a cluster, whatever the annotation says, until the host reports the KubeFedCluster again;
    /// from then on the annotation counts.
    pub fn request_cordon(&mut self, cluster: &ClusterName, cordoned: bool, now: Option<Timestamp>) -> Update {
        self.set_clock(now);
        self.clusters.asked_cordons.insert(cluster.clone(), cordoned);
        let (clusters, _) = self.clusters.refresh(&self.model, &self.options, now);
        let (names, records) = self.recompute(&BTreeSet::new(), &clusters);
        let what = if cordoned { "cordon" } else { "uncordon" };
        let asked = Some(format!("{what} of {cluster} at the admin port"));
        let update = self.update(Affected::Names(names), Vec::new());
        Update { asked, records, all_records: true, causes: Causes::of_clusters(&clusters), ..update }
    }

    /// Sets the cordons (true) and uncordons that linked sites have ordered, for the next update. Returns whether they
    /// have changed.
    pub fn set_ordered_cordons(&mut self, ordered: BTreeMap<ClusterName, bool>) -> bool {
        let clusters = &mut *self.clusters;
        let old = std::mem::replace(&mut clusters.ordered_cordons, ordered);
        let new = &clusters.ordered_cordons;
        for name in old.keys().chain(new.keys()).filter(|name| old.get(*name) != new.get(*name)) {
            // This host never reports another site's cluster, so an order must end a request to this replica.
            if clusters.states.get(name).is_some_and(|state| state.site.is_some()) {
                clusters.asked_cordons.remove(name);
            }
            self.staged.insert(Touched::Cluster(name.clone()));
        }
        old != *new
    }

    /// Whether any site has the cordon annotation on a cluster.
    pub fn has_cordon_annotation(&self, name: &str) -> bool {
        self.clusters.states.get(name).is_some_and(|state| state.fact().cordoned)
    }

    /// Whether the KubeFedCluster in this host has the cordon annotation; `None` if there is no such object.
    pub fn own_cordon_annotation(&self, name: &str) -> Option<bool> {
        let object = self.model.clusters.get(&NamespacedName::new(&self.options.system_namespace, name))?;
        let Resource::Cluster(fact) = &object.resource else { return None };
        (fact.inventory.is_none() && object.origin.is_none()).then_some(fact.cordoned)
    }

    /// The names that the latest update has left without addresses in any view. A level that falls back is not one.
    pub fn names_emptied_by<'u>(&self, update: &'u Update) -> Vec<&'u OwnerName> {
        let names = self.served().flat_map(|engine| engine.emptied_in_layer(engine.own_part(update)));
        names.collect::<BTreeSet<_>>().into_iter().collect()
    }

    fn emptied_in_layer<'u>(&self, update: &'u Update) -> Vec<&'u OwnerName> {
        let has_addresses = |entry: Option<&Entry>| {
            let mut types = entry.into_iter().flat_map(|entry| &entry.rrsets).map(|rrset| rrset.record_type);
            types.any(|record_type| matches!(record_type, RecordType::A | RecordType::AAAA | RecordType::CNAME))
        };
        let falls_back = |change: &NameChange| {
            let mut globals = self.context().globals_above(&change.owner).into_iter();
            let zone = self.snapshot().zone(&change.apex);
            !self.shown(&change.owner, change.after.as_ref()).is_empty()
                && globals.any(|global| has_addresses(zone.and_then(|zone| zone.entry(&global)).as_ref()))
        };
        let emptied = update.changes.iter().filter(|change| {
            has_addresses(change.before.as_ref()) && !has_addresses(change.after.as_ref()) && !falls_back(change)
        });
        emptied.map(|change| &change.owner).collect()
    }

    /// Restores what [`Engine::asked_cordons`] returned before a restart. To be called after the objects known then
    /// have been observed.
    pub fn restore_cordons(&mut self, asked: BTreeMap<ClusterName, bool>, now: Option<Timestamp>) -> Update {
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
        let namespace = &self.options.system_namespace;
        asked.retain(|cluster, _| !heard.contains(cluster) || self.holds.is_lost(cluster, namespace));
        asked.len() < before
    }
}
