//! Knows which member clusters exist, and how each is reached.
//!
//! An *inventory entry* is the object that registers a member cluster: a KubeFedCluster, a Karmada or Flomesh Cluster,
//! or an Argo CD cluster Secret. Several entries may list the same cluster, and one of them is in effect.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    ClusterFact, ClusterName, Inventories, Inventory, Object, ObjectKey, Resource, check::Finding,
    collections::SortedMap, discovery::KarmadaMembers,
};

use super::Pending;
use crate::kubernetes::{host_status::ClusterLocation, member_spec::MemberSpec};

/// The inventory entries, and the clusters that follow from them.
pub(super) struct MemberInventory {
    inventories: Inventories,
    karmada_members: KarmadaMembers,
    is_host_only: bool,
    /// The connection settings of each entry.
    specs: SortedMap<ObjectKey, MemberSpec>,
    /// The entries whose settings were set since the last refresh.
    changed_specs: Vec<ObjectKey>,
    clusters: SortedMap<ClusterName, ClusterEntry>,
    /// Cluster locations from the statuses of record objects, for a server that reads only the host.
    locations: SortedMap<ClusterName, ClusterLocation>,
}

/// The entry that is in effect for a cluster.
struct ClusterEntry {
    object: Arc<Object>,
    /// The object as last sent, with what this replica has observed.
    emitted: Option<Arc<Object>>,
}

/// The clusters whose entries have changed.
pub(super) struct InventoryChanges {
    pub(super) removed: Vec<ClusterName>,
    /// The new and changed clusters, with their connection settings if those are known.
    pub(super) updated: Vec<(ClusterName, Option<MemberSpec>)>,
}

impl MemberInventory {
    pub(super) fn new(inventories: Inventories, karmada_members: KarmadaMembers, is_host_only: bool) -> Self {
        Self {
            inventories,
            karmada_members,
            is_host_only,
            specs: SortedMap::new(),
            changed_specs: Vec::new(),
            clusters: SortedMap::new(),
            locations: SortedMap::new(),
        }
    }

    /// Whether no member is contacted.
    pub(super) fn is_host_only(&self) -> bool {
        self.is_host_only
    }

    /// The clusters whose entries have been read in this run.
    pub(super) fn names(&self) -> impl Iterator<Item = &ClusterName> {
        self.clusters.keys()
    }

    pub(super) fn contains(&self, name: &ClusterName) -> bool {
        self.clusters.contains_key(name)
    }

    /// Returns the key and the content of a cluster's entry, which may come from the state directory.
    pub(super) fn chosen(&self, name: &ClusterName) -> Option<&(ObjectKey, Arc<Object>)> {
        self.inventories.chosen(name)
    }

    pub(super) fn fact(&self, name: &ClusterName) -> Option<&ClusterFact> {
        if let Resource::Cluster(fact) = &self.clusters.get(name)?.object.resource { Some(fact) } else { None }
    }

    pub(super) fn findings(&self) -> &[Finding] {
        self.inventories.findings()
    }

    pub(super) fn is_entry(&self, key: &ObjectKey) -> bool {
        self.inventories.is_entry(key)
    }

    /// Returns the key under which the engine knows a cluster: always that of a KubeFedCluster.
    pub(super) fn cluster_key(&self, name: &ClusterName) -> ObjectKey {
        self.inventories.cluster_key(name)
    }

    /// Translates the key of an entry into [`MemberInventory::cluster_key`], and leaves other keys unchanged.
    pub(super) fn key_in_engine(&self, key: ObjectKey) -> ObjectKey {
        self.inventories.name_of(&key).map_or(key, |name| self.cluster_key(&name))
    }

    /// Stores or removes an entry.
    pub(super) fn set_entry(&mut self, key: ObjectKey, mut object: Option<Arc<Object>>) {
        // An Argo CD Secret has no health status, so the entry keeps the previously known conditions, which may be from
        // before a restart. They apply until the first probe.
        if key.kind.inventory() == Some(Inventory::ArgoCd)
            && !self.is_host_only
            && let Some(Object { resource: Resource::Cluster(fact), .. }) = object.as_mut().map(Arc::make_mut)
        {
            let known = self.inventories.entry(&key).cloned().unwrap_or_default();
            **fact = fact.with_conditions(known.written_conditions());
        }
        self.inventories.set(key, object);
    }

    /// Stores or removes the connection settings of entries.
    pub(super) fn set_specs(&mut self, specs: Vec<(ObjectKey, Option<MemberSpec>)>) {
        for (key, spec) in specs {
            let Some(mut spec) = spec else {
                self.specs.remove(&key);
                continue;
            };
            spec.settings.choose_route(self.karmada_members);
            self.inventories.set_server(&key, &spec.settings.api_endpoint);
            self.specs.insert(key.clone(), spec);
            self.changed_specs.push(key);
        }
    }

    /// Notes the UID of a cluster's namespace `kube-system`, which shows whether two entries are the same cluster.
    pub(super) fn set_uid(&mut self, name: &ClusterName, uid: String) {
        self.inventories.set_uid(name, uid);
    }

    /// Returns whether the location has changed.
    pub(super) fn set_location(&mut self, name: &ClusterName, location: ClusterLocation) -> bool {
        let is_changed = self.locations.get(name) != Some(&location);
        self.locations.insert(Arc::clone(name), location);
        is_changed
    }

    /// Chooses the entry of each cluster again, and queues the deletion of the clusters that have none.
    pub(super) fn refresh(&mut self, pending: &mut Pending) -> InventoryChanges {
        let mut removed = Vec::new();
        let mut updated = BTreeSet::new();
        for name in self.inventories.refresh() {
            pending.has_progress = true;
            let emitted = self.clusters.remove(&name).and_then(|entry| entry.emitted);
            if let Some((_, object)) = self.inventories.chosen(&name) {
                self.clusters.insert(Arc::clone(&name), ClusterEntry { object: Arc::clone(object), emitted });
                updated.insert(name);
            } else {
                pending.observations.insert(self.cluster_key(&name), None);
                removed.push(name);
            }
        }
        updated.extend(self.changed_specs.drain(..).filter_map(|key| self.inventories.name_of(&key)));
        let with_spec = |name: ClusterName| {
            let spec = self.chosen(&name).and_then(|(key, _)| self.specs.get(key)).cloned();
            (name, spec)
        };
        InventoryChanges { removed, updated: updated.into_iter().map(with_spec).collect() }
    }

    /// Queues a cluster if it differs from the last one sent. `complete` adds what this replica has observed.
    pub(super) fn emit(&mut self, name: &ClusterName, pending: &mut Pending, complete: impl FnOnce(&mut ClusterFact)) {
        let Some(entry) = self.clusters.get_mut(name) else { return };
        let mut object = Arc::clone(&entry.object);
        if let Resource::Cluster(fact) = &entry.object.resource {
            let mut fact = fact.clone();
            complete(&mut fact);
            if fact.region.is_none()
                && let Some((region, availability_zones)) = self.locations.get(name)
            {
                fact.region.clone_from(region);
                fact.availability_zones.clone_from(availability_zones);
            }
            object = Arc::new(entry.object.with_resource(Resource::Cluster(fact)));
        }
        if entry.emitted.as_ref() != Some(&object) {
            entry.emitted = Some(Arc::clone(&object));
            pending.observations.insert(self.inventories.cluster_key(name), Some(object));
        }
    }
}
