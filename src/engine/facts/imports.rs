//! Tracks which ServiceImports of `sources.clusterSet` have been read, and which have changed.
//!
//! With that setting, mcdns serves a zone of the Multi-Cluster Services API. Clients in a member get the names of that
//! member's ServiceImports, and all other clients get those of the *default cluster*, which the setting names.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterName, ResourceKind,
    collections::{CollectBTree as _, SortedMap},
    discovery::ClusterSetOptions,
    view::View,
};

use super::Facts;

/// The names that may have changed in each cluster.
pub(crate) type ChangedImports = SortedMap<ClusterName, BTreeSet<OwnerName>>;

impl Facts {
    /// Whether the ServiceImports of the default cluster have been read.
    pub(crate) fn has_default_imports(&self) -> bool {
        self.has_default_imports
    }

    pub(crate) fn cluster_set(&self) -> Option<&ClusterSetOptions> {
        self.discovery.options.cluster_set.as_ref()
    }

    /// Whether a cluster exists and its imports are known.
    pub(crate) fn has_read_imports(&self, cluster: &ClusterName) -> bool {
        self.clusters.states.contains_key(cluster) && self.model.is_listed(cluster, ResourceKind::ServiceImport)
    }

    /// Marks the imports of these clusters as changed. Returns whether the zone of the cluster set must be added or
    /// removed.
    pub(crate) fn review_cluster_set(&mut self, clusters: &[ClusterName]) -> bool {
        let Some(options) = self.cluster_set() else { return false };
        let is_read = self.has_read_imports(&options.cluster);
        for cluster in clusters {
            self.discovery.imports.changed.entry(cluster.clone()).or_default();
        }
        std::mem::replace(&mut self.has_default_imports, is_read) != is_read
    }

    /// Takes the changes of imports since the last update. With `all`, every name counts as changed.
    pub(crate) fn take_changed_imports(&mut self, all: bool, views: &[Arc<View>]) -> ChangedImports {
        if all {
            self.discovery.imports.change_all();
        }
        let mut changed = std::mem::take(&mut self.discovery.imports.changed);
        // The addresses of a service decide which of `serve.views` contain its other names, such as its SRV records. So
        // if one name of an import changes, all its names may.
        if let Some(options) = self.cluster_set()
            && !views.is_empty()
        {
            for (cluster, names) in &mut changed {
                let imports: BTreeSet<_> = names.iter().filter_map(|name| options.import_of(name)).collect_btree();
                let imports = imports.iter().filter_map(|import| self.discovery.imports.get(cluster, import));
                names.extend(imports.flat_map(|import| import.names.keys()).cloned());
            }
        }
        changed
    }

    /// Returns all names that the ServiceImports of the default cluster define.
    pub(crate) fn default_import_names(&self) -> impl Iterator<Item = &OwnerName> {
        let default = self.cluster_set().map(|options| &options.cluster);
        let imports = self.discovery.imports.iter().filter(move |(cluster, ..)| Some(*cluster) == default);
        imports.flat_map(|(.., import)| import.names.keys())
    }
}
