//! Starts, updates and stops member clusters as their inventory entries change.
//!
//! An *inventory entry* is the object that registers a member cluster: a KubeFedCluster, a Karmada or Flomesh Cluster,
//! or an Argo CD cluster Secret.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{ClusterFact, Inventory, Object, ObjectKey, Resource};

use super::{Aggregator, ClusterEntry};
use crate::kubernetes::member_spec::MemberSpec;

impl Aggregator {
    /// Stores or removes an entry.
    pub(super) fn set_entry(&mut self, key: ObjectKey, mut object: Option<Arc<Object>>) {
        // An Argo CD Secret has no health status, so the entry keeps the previously known conditions, which may be from
        // before a restart. They apply until the first probe.
        if key.kind.inventory() == Some(Inventory::ArgoCd)
            && !self.options.host_only
            && let Some(Object { resource: Resource::Cluster(fact), .. }) = object.as_mut().map(Arc::make_mut)
        {
            let ClusterFact { ready, offline, .. } = self.inventories.entry(&key).cloned().unwrap_or_default();
            (fact.ready, fact.offline) = (ready, offline);
        }
        self.inventories.set(key, object);
    }

    /// Applies changed entries and connection settings by starting, updating and stopping members.
    pub(super) fn sync_members(&mut self, specs: Vec<(ObjectKey, Option<MemberSpec>)>) {
        let mut described = Vec::new();
        for (key, spec) in specs {
            let Some(mut spec) = spec else {
                self.specs.remove(&key);
                continue;
            };
            spec.settings.choose_route(self.common.inventories.karmada_members);
            self.inventories.set_server(&key, &spec.settings.api_endpoint);
            self.specs.insert(key.clone(), spec);
            described.push(key);
        }
        let mut names = BTreeSet::new();
        for name in self.inventories.refresh() {
            self.pending.inventory.reported.insert(Arc::clone(&name));
            let key = self.inventories.cluster_key(&name);
            let emitted = self.entries.remove(&name).and_then(|written| written.emitted);
            if let Some((_, object)) = self.inventories.chosen(&name) {
                self.entries.insert(Arc::clone(&name), ClusterEntry { key, object: Arc::clone(object), emitted });
                names.insert(name);
            } else {
                self.pending.observations.insert(key, None);
                self.remove(&name);
            }
        }
        names.extend(described.iter().filter_map(|key| self.inventories.name_of(key)));
        for name in names {
            match self.inventories.chosen(&name).and_then(|(key, _)| self.specs.get(key)).cloned() {
                Some(spec) => self.apply_spec(&name, &spec),
                None => self.update_cluster(&name),
            }
        }
    }
}
