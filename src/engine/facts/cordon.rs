//! Cordons: clusters that an operator has taken out of all answers.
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
//! A cordon applies at once, without a grace period or last known targets. The deletion guard does not apply either,
//! because a cordon deletes no objects.

use std::collections::BTreeMap;

use mcdns_model::{ClusterName, NamespacedName, Resource};

use super::Facts;
use crate::store::Touched;

/// Annotation of a KubeFedCluster that takes it out of all answers; its value is the reason, and `false` means no
/// cordon.
pub const CORDON_ANNOTATION: &str = "mcdns.io/cordon";

impl Facts {
    /// Returns the cordons (true) and uncordons requested at this replica that the host has not overridden yet. The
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
            // This host never reports another site's cluster, so only a linked site can override a local request.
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

    /// Restores the cordons requested at this replica before any object is read, so that no answer is ever computed
    /// without them.
    pub(crate) fn preset_cordons(&mut self, cordons: BTreeMap<ClusterName, bool>) {
        self.clusters.asked_cordons = cordons;
    }

    /// Records a request to this replica, which overrides the annotation.
    pub(crate) fn request_cordon(&mut self, cluster: &ClusterName, cordoned: bool) {
        self.clusters.asked_cordons.insert(cluster.clone(), cordoned);
    }

    /// Drops the requests for which the host's annotation applies again. Returns whether there were any.
    pub(crate) fn overrule_cordons(&mut self, is_overruled: impl Fn(&ClusterName) -> bool) -> bool {
        self.clusters.asked_cordons.extract_if(.., |cluster, _| is_overruled(cluster)).count() > 0
    }
}
