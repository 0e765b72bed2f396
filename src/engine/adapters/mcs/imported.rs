//! The names that the imports of each cluster give.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::{OwnerName, Rrset};
use mcdns_model::{ClusterName, NamespacedName, ObjectKey, ResourceKind, Scope};

/// The names of one `ServiceImport`, with their RRsets.
pub(crate) type ImportedNames = BTreeMap<OwnerName, Vec<Rrset>>;

/// The names of all imports, and those that the engine has yet to serve.
#[derive(Debug, Default)]
pub(crate) struct Imports {
    names: BTreeMap<(ClusterName, NamespacedName), ImportedNames>,
    /// The clusters whose views may have changed, each with the names that have.
    pub(crate) changed: BTreeMap<ClusterName, BTreeSet<OwnerName>>,
}

impl Imports {
    /// Takes the result of the adapter of any object.
    pub(in crate::adapters) fn replace(&mut self, key: &ObjectKey, names: ImportedNames) {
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
        let differing = before.keys().chain(names.keys()).filter(|name| before.get(*name) != names.get(*name));
        changed.extend(differing.cloned());
        if !names.is_empty() {
            self.names.insert(import, names);
        }
    }

    /// Notes all names as changed.
    pub(crate) fn change_all(&mut self) {
        for ((cluster, _), names) in &self.names {
            self.changed.entry(cluster.clone()).or_default().extend(names.keys().cloned());
        }
    }

    /// Returns the names of an import in a cluster.
    pub(crate) fn get(&self, cluster: &ClusterName, import: &NamespacedName) -> Option<&ImportedNames> {
        self.names.get(&(cluster.clone(), import.clone()))
    }

    /// Returns all imports that have names.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&ClusterName, &NamespacedName, &ImportedNames)> {
        self.names.iter().map(|((cluster, import), names)| (cluster, import, names))
    }
}
