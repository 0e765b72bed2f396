//! Adds the clusters of linked sites to the engine's inputs. The caller decides which site's data is used for each
//! cluster.
//!
//! Each site writes a *report* of what it has read, with an *entry* for each cluster and for each object that
//! contributes addresses. An *inventory* is a source of clusters, such as the KubeFedClusters or Karmada. A *list* is
//! all objects of one kind in one cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_model::{
    ClusterName, NamespacedName, Object, ObjectKey, Resource, ResourceKind, Scope,
    collections::CollectBTree as _,
    report::{ListId, ListState},
    site::SiteName,
};

use super::Facts;
use crate::{
    adapters::Workload,
    store::{InventoryEntry, Remote, RemoteEntry, Touched},
};

/// The data that this site has about one of its own clusters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnReading {
    /// The object that lists the cluster, such as its KubeFedCluster, in the form that the site report has.
    pub object: Arc<Object>,
    /// Whether its Services have ever been listed.
    pub is_observed: bool,
    /// The worst state among the cluster's resource lists.
    pub state: ListState,
}

impl Facts {
    /// Sets what other sites contribute, and the entries that have changed. That takes effect with the next batch of
    /// changed objects.
    pub(crate) fn set_remote(
        &mut self,
        remote: Remote,
        entries: impl IntoIterator<Item = (ObjectKey, Vec<RemoteEntry>)>,
    ) {
        for (key, entries) in entries {
            self.discovery.set_remote(key, entries);
        }
        if remote == self.model.reported.remote {
            return;
        }
        let before = std::mem::take(&mut self.model.reported.remote);
        let elsewhere: BTreeSet<_> = remote.clusters.keys().chain(&remote.displaced).cloned().collect_btree();
        let moved = &elsewhere ^ &self.model.reported.elsewhere;
        let marked =
            &(&before.cordoned ^ &remote.cordoned) | &(&before.under_traffic_control ^ &remote.under_traffic_control);
        let names = before.clusters.keys().chain(remote.clusters.keys());
        let changed = names.filter(|name| before.clusters.get(*name) != remote.clusters.get(*name));
        let hosts = before.host_targets.keys().chain(remote.host_targets.keys());
        let rechecked = hosts.filter(|name| before.host_targets.get(*name) != remote.host_targets.get(*name));
        self.staged.extend(rechecked.cloned().map(Touched::Cluster));
        for name in changed.chain(&moved).chain(&marked) {
            self.discovery.remote_change.get_or_insert_with(|| format!("cluster {name} of another site changed"));
            self.staged.insert(Touched::Cluster(name.clone()));
        }
        if moved.iter().any(|name| self.is_own_cluster(name) || self.model.members.contains_key(name)) {
            self.invalidate_own_entries(|key| matches!(&key.scope, Scope::Member(name) if moved.contains(name)));
        }
        if before.displaced_registries != remote.displaced_registries {
            self.invalidate_own_entries(|key| key.kind == ResourceKind::NacosService);
        }
        if before.servers != remote.servers {
            // Marking any Domain as changed rebuilds all zones, so a placeholder name is enough.
            self.staged.insert(Touched::Domain(NamespacedName::new("", "")));
        }

        self.model.reported.remote = remote;
        self.model.reported.elsewhere = elsewhere;
    }

    /// Whether an inventory of this site lists a cluster.
    pub(crate) fn is_own_cluster(&self, name: &ClusterName) -> bool {
        self.model.cluster_entry(&self.options.system_namespace, name).is_some()
    }

    /// Returns the state of each list that this site reports.
    pub fn own_lists(&self) -> &BTreeMap<ListId, ListState> {
        &self.model.reported.states
    }

    /// Returns the lists that this server takes from its site's report.
    pub fn reported_lists(&self) -> impl Iterator<Item = &ListId> {
        self.model.reported.lists.iter()
    }

    /// Returns the clusters that the inventories of this site list.
    pub fn own_readings(&self) -> BTreeMap<ClusterName, OwnReading> {
        let reading = |(name, entry): (ClusterName, InventoryEntry)| {
            let key = ObjectKey::observed_member(&name);
            let first = ListId { scope: key.scope.clone(), kind: ResourceKind::Domain };
            let lists = self.own_lists().range(first..).take_while(|(list, _)| list.scope == key.scope);
            let state = lists.map(|(_, state)| *state).max().unwrap_or(ListState::Current);
            let is_observed = self.model.contains(&key) || self.discovery.is_substituted(&key);
            let object = self.as_reported(&name, &entry);
            (name, OwnReading { object, is_observed, state })
        };
        self.model.own_cluster_entries(&self.options.system_namespace).into_iter().map(reading).collect_btree()
    }

    /// Returns the linked site that supplies the data about a workload in a pool; `None` if this site does.
    pub(crate) fn site_of(&self, workload: Option<Workload<'_>>, pool: &ClusterName) -> Option<&SiteName> {
        let exports = workload.into_iter().flat_map(Workload::stored_exports);
        let mut exports =
            exports.filter(|one| one.export.cluster == *pool && one.object.resource == Resource::Reported);
        let of_export = exports.find_map(|one| self.discovery.site_of(&one.key, pool));
        of_export.or_else(|| self.clusters.states.get(pool)?.site.as_ref())
    }
}
