//! The released interface of cluster inventories, and the released methods that take a [`ClusterFact`].
//!
//! *Released* means published in an earlier version of the library, and kept for compatibility. These wrappers only
//! convert their arguments and results.
//!
//! An *inventory* is a system that lists clusters, such as Karmada or Argo CD, and an *entry* is its object for one
//! cluster. If several entries have the same cluster name, only one counts.

use std::{collections::BTreeSet, sync::Arc};

use super::{
    ClusterFact, Diagnostic, ExtensionKind, Object, ObjectKey, Observation, Participation, convert, released_object,
};
use crate::{
    ClusterName, Inventory, Locality, MemberFacts, Timestamp,
    collections::SortedMap,
    health::{Health, Monitor},
};

/// The entries of all inventories, and the one that counts for each cluster.
#[derive(Debug)]
pub struct Inventories {
    inner: crate::Inventories,
    // Copies in the released form, because the methods return references to them.
    entries: SortedMap<ObjectKey, ClusterFact>,
    chosen: SortedMap<ClusterName, (ObjectKey, Arc<Object>)>,
    findings: Vec<Diagnostic>,
}

impl Inventories {
    /// Inventories without entries.
    pub fn new(system_namespace: &str) -> Self {
        Self {
            inner: crate::Inventories::new(system_namespace),
            entries: SortedMap::new(),
            chosen: SortedMap::new(),
            findings: Vec::new(),
        }
    }

    /// Whether an object lists a cluster.
    pub fn is_entry(&self, key: &ObjectKey) -> bool {
        self.inner.is_entry(&key.into())
    }

    /// Returns the key that the engine knows a cluster by.
    pub fn cluster_key(&self, name: &str) -> ObjectKey {
        (&self.inner.cluster_key(name)).into()
    }

    /// Notes an object that the engine knew before a restart, and returns the key that its source reads it under.
    #[allow(clippy::needless_pass_by_value, reason = "the released signature")]
    pub fn recover(&mut self, key: ObjectKey, object: &Arc<Object>) -> ObjectKey {
        let successor = (&key).into();
        let object = object.successor(&successor);
        let entry = self.inner.recover(successor, &object);
        self.copy_entry(&entry);
        self.copy_chosen([&key.name]);
        (&entry).into()
    }

    /// Returns the contents of an entry.
    pub fn entry(&self, key: &ObjectKey) -> Option<&ClusterFact> {
        self.entries.get(key)
    }

    /// Stores or removes an entry.
    pub fn set(&mut self, key: ObjectKey, object: Option<Arc<Object>>) {
        let crate::Observation { key, object } = (&Observation { key, object }).into();
        self.inner.set(key.clone(), object);
        self.copy_entry(&key);
    }

    /// Notes the address of an entry's API server.
    pub fn set_server(&mut self, key: &ObjectKey, server: &str) {
        self.inner.set_server(&key.into(), server);
    }

    /// Notes the UID of a cluster's namespace `kube-system`.
    pub fn set_uid(&mut self, name: &str, uid: String) {
        self.inner.set_uid(name, uid);
    }

    /// Returns the entry that counts for a cluster, and the cluster as the engine gets it.
    pub fn chosen(&self, name: &str) -> Option<&(ObjectKey, Arc<Object>)> {
        self.chosen.get(name)
    }

    /// Returns the cluster that an entry counts for.
    pub fn name_of(&self, key: &ObjectKey) -> Option<ClusterName> {
        self.inner.name_of(&key.into())
    }

    /// The findings about entries that are ignored.
    pub fn findings(&self) -> &[Diagnostic] {
        &self.findings
    }

    /// Chooses the entries again. Returns the clusters that have changed, are gone, or whose entries were set.
    pub fn refresh(&mut self) -> BTreeSet<ClusterName> {
        let changed = self.inner.refresh();
        self.copy_chosen(&changed);
        changed
    }

    /// Replaces the entries among sorted observations by the clusters that follow from them.
    pub fn merge(&mut self, observations: Vec<Observation>) -> Vec<Observation> {
        let (entries, mut others): (Vec<_>, Vec<_>) = observations.into_iter().partition(|one| self.is_entry(&one.key));
        for Observation { key, object } in entries {
            self.set(key, object);
        }
        for name in self.refresh() {
            let key = self.cluster_key(&name);
            let object = self.chosen(&name).map(|(_, object)| object.clone());
            others.insert(others.partition_point(|other| other.key < key), Observation { key, object });
        }
        others
    }

    fn copy_entry(&mut self, key: &crate::ObjectKey) {
        self.entries.remove(&key.into());
        self.entries.extend(self.inner.entry(key).map(|fact| (key.into(), fact.into())));
    }

    fn copy_chosen<'a>(&mut self, names: impl IntoIterator<Item = &'a ClusterName>) {
        for name in names {
            self.chosen.remove(name);
            self.chosen.extend(self.inner.chosen(name).map(|chosen| (name.clone(), released_object(chosen))));
        }
        self.findings = convert(self.inner.findings());
    }
}

impl Inventory {
    /// Returns the inventory whose entries are of this kind.
    pub fn of_kind(kind: ExtensionKind) -> Option<Self> {
        kind.successor().inventory()
    }

    /// Returns the inventory of an entry; `None` for a KubeFedCluster.
    pub fn of_key(key: &ObjectKey) -> Option<Self> {
        Self::of_kind(key.extension_kind()?)
    }
}

impl Health {
    /// Health as the conditions of a cluster have it.
    pub fn of(cluster: &ClusterFact) -> Self {
        Self::from_readiness(crate::ClusterFact::from(cluster).readiness())
    }
}

impl Participation {
    /// Like [`Participation::from_readiness`], with the readiness that the conditions of `cluster` give.
    pub fn of(
        cluster: &ClusterFact,
        first_unready: Option<Timestamp>,
        now: Option<Timestamp>,
        grace_seconds: i64,
    ) -> Self {
        Self::from_readiness(crate::ClusterFact::from(cluster).readiness(), first_unready, now, grace_seconds)
    }
}

impl Monitor {
    /// Like [`Monitor::resume_from`].
    pub fn resume(&mut self, cluster: &ClusterFact) {
        self.resume_from(&cluster.into());
    }
}

impl Locality {
    /// Like [`Locality::of_cluster`].
    pub fn of(cluster: &ClusterFact, member: Option<&MemberFacts>) -> Self {
        Self::of_cluster(&cluster.into(), member)
    }
}

/// Returns the observation that a member's imports and their slices have been listed.
pub fn imports_listed(cluster: &ClusterName) -> Observation {
    (&crate::Observation::imports_listed(cluster)).into()
}
