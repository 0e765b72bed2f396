//! Cordons: clusters that an operator has taken out of all answers.
//!
//! ```text
//!   request to this replica (admin port) ─ overrides ─► order of a linked site ─ overrides ─► annotation
//! ```
//!
//! The annotation `mcdns.io/cordon` on the KubeFedCluster counts for all replicas. A request to one replica is for times
//! when the host cannot be written to. It applies to that replica only, also after a restart, and is kept only while it
//! overrides something. It therefore ends with the opposite request, or when the annotation or the order changes.
//!
//! A cordon applies at once, without a grace period or last known targets. The deletion guard does not apply either,
//! because a cordon deletes no objects.

use std::collections::BTreeMap;

use mcdns_model::{ClusterFact, ClusterName, NamespacedName, Resource};

use super::{Facts, clusters::Clusters};
use crate::store::Touched;

/// Annotation of a KubeFedCluster that takes it out of all answers; its value is the reason, and `false` means no
/// cordon.
pub const CORDON_ANNOTATION: &str = "mcdns.io/cordon";

impl Facts {
    /// Returns the cordons (true) and uncordons requested at this replica that are still in force. The
    /// caller saves them across a restart.
    pub fn asked_cordons(&self) -> &BTreeMap<ClusterName, bool> {
        &self.clusters.asked_cordons
    }

    /// Sets the cordons (true) and uncordons that linked sites have ordered, for the next update. Returns whether they
    /// have changed.
    pub(crate) fn set_ordered_cordons(&mut self, ordered: BTreeMap<ClusterName, bool>) -> bool {
        let clusters = &mut self.clusters;
        let old = std::mem::replace(&mut clusters.ordered_cordons, ordered);
        let new = &clusters.ordered_cordons;
        for name in old.keys().chain(new.keys()).filter(|name| old.get(*name) != new.get(*name)) {
            // At a restart, the saved orders arrive before the clusters, and are no newer than the requests.
            if new.contains_key(name) && clusters.states.contains_key(name) {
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

    /// Restores the cordons requested at this replica before any object is read, so that no answer is ever computed
    /// without them.
    pub(crate) fn preset_cordons(&mut self, cordons: BTreeMap<ClusterName, bool>) {
        self.clusters.asked_cordons = cordons;
    }

    /// Records a request to this replica, which overrides the annotation.
    pub(crate) fn request_cordon(&mut self, cluster: &ClusterName, cordoned: bool) {
        self.clusters.asked_cordons.insert(cluster.clone(), cordoned);
    }
}

impl Clusters {
    /// Returns whether a cluster is cordoned, given its current inventory entry. Drops a request that has ended.
    pub(super) fn review_cordon(&mut self, name: &ClusterName, entry: &ClusterFact) -> bool {
        let shared = self.ordered_cordons.get(name).copied().unwrap_or(entry.cordoned);
        // Neither the saved state nor a report has the reason, so a missing one is no change.
        let previous_reason = self.states.get(name).and_then(|state| state.fact().cordon_reason.as_ref());
        let has_new_reason = previous_reason.zip(entry.cordon_reason.as_ref()).is_some_and(|(old, new)| old != new);
        if has_new_reason || self.asked_cordons.get(name) == Some(&shared) {
            self.asked_cordons.remove(name);
        }
        self.asked_cordons.get(name).copied().unwrap_or(shared)
    }
}
