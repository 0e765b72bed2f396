//! Stores the DNS records that the ServiceImports (*imports*) of each cluster produce, and tracks which names have
//! changed.
//!
//! Each cluster has its own imports, so its clients have their own view of the zone. The *exporters* of an import are
//! the clusters that supply its endpoints.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::{OwnerName, Rrset};
use mcdns_model::{
    ClusterName, NamespacedName, ObjectKey, ResourceKind, Scope,
    collections::{SortedMap, SortedSet},
};

/// The record data at one name by exporting cluster. Data from EndpointSlices that name no cluster is under the empty
/// key.
pub(super) type Exporters = SortedMap<ClusterName, BTreeSet<Box<[u8]>>>;

/// The records of one `ServiceImport`, whatever the state of its exporters.
#[derive(Debug, Clone, Default)]
pub(crate) struct Import {
    pub(crate) names: BTreeMap<OwnerName, Vec<Rrset>>,
    /// For each name that all exporters share, which cluster each record comes from.
    pub(crate) shared: SortedMap<OwnerName, Exporters>,
    /// Whether clients get only the address of their own cluster, if it has one.
    pub(crate) prefers_local: bool,
}

impl Import {
    fn exporters(&self) -> impl Iterator<Item = &ClusterName> {
        self.shared.values().flat_map(SortedMap::keys)
    }

    fn differs_at(&self, other: &Self, name: &OwnerName) -> bool {
        self.names.get(name) != other.names.get(name)
            || self.shared.get(name) != other.shared.get(name)
            || self.prefers_local != other.prefers_local
    }
}

/// The names of all imports, and those that the engine has yet to serve.
#[derive(Debug, Clone, Default)]
pub(crate) struct Imports {
    names: SortedMap<(ClusterName, NamespacedName), Import>,
    by_exporter: SortedMap<ClusterName, SortedSet<(ClusterName, NamespacedName)>>,
    /// The clusters whose views may have changed, each with the changed names.
    pub(crate) changed: SortedMap<ClusterName, BTreeSet<OwnerName>>,
}

impl Imports {
    /// Stores the records that were derived from an object. Objects that are not about imports are ignored.
    pub(in crate::adapters) fn replace(&mut self, key: &ObjectKey, new: Import) {
        let (Scope::Member(cluster), kind @ (ResourceKind::ServiceImport | ResourceKind::ImportsListed)) =
            (&key.scope, key.kind)
        else {
            return;
        };
        let changed = self.changed.entry(cluster.clone()).or_default();
        if kind == ResourceKind::ImportsListed {
            return;
        }
        let import = (cluster.clone(), key.namespaced_name());
        let before = self.names.remove(&import).unwrap_or_default();
        let differing = before.names.keys().chain(new.names.keys()).filter(|name| before.differs_at(&new, name));
        changed.extend(differing.cloned());
        for exporter in before.exporters() {
            if self.by_exporter.get_mut(exporter).is_some_and(|all| all.remove(&import) && all.is_empty()) {
                self.by_exporter.remove(exporter);
            }
        }
        for exporter in new.exporters() {
            self.by_exporter.entry(exporter.clone()).or_default().insert(import.clone());
        }
        if !new.names.is_empty() {
            self.names.insert(import, new);
        }
    }

    /// Marks the names that depend on the state of these clusters as changed.
    pub(crate) fn change_exporters(&mut self, clusters: &[ClusterName]) {
        for key in clusters.iter().filter_map(|cluster| self.by_exporter.get(cluster)).flatten() {
            let names = self.names.get(key).into_iter().flat_map(|import| import.shared.keys());
            self.changed.entry(key.0.clone()).or_default().extend(names.cloned());
        }
    }

    /// Notes all names as changed.
    pub(crate) fn change_all(&mut self) {
        for ((cluster, _), Import { names, .. }) in &self.names {
            self.changed.entry(cluster.clone()).or_default().extend(names.keys().cloned());
        }
    }

    /// Returns the names of an import in a cluster.
    pub(crate) fn get(&self, cluster: &ClusterName, import: &NamespacedName) -> Option<&Import> {
        self.names.get(&(cluster.clone(), import.clone()))
    }

    /// Returns all imports that have names.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&ClusterName, &NamespacedName, &Import)> {
        self.names.iter().map(|((cluster, import), names)| (cluster, import, names))
    }
}
