//! Decides in which clusters all ServiceExports of ErieCanal and FSM (Flomesh Service Mesh) are known.
//!
//! In these systems, a ServiceExport in one cluster produces a ServiceImport in the others, and mcdns can learn the
//! exporting cluster's address from either. But if a Service is deleted before its ServiceExport, the ServiceImports
//! list it for ever. They therefore count only for exporting clusters whose ServiceExports are not known.

use mcdns_model::{
    ClusterFact, ClusterName, Inventory, Object, ObjectKey, Resource, ResourceKind, Scope,
    collections::SortedSet,
    report::{ListId, ListState},
};

use super::Facts;
use crate::store::Touched;

impl Facts {
    /// Whether this site knows all ServiceExports of one of its clusters, and the gateway that serves them.
    pub(super) fn knows_own_exports(&self, name: &ClusterName) -> bool {
        let model = &self.model;
        let reported = &self.model.reported;
        let list = ListId { scope: Scope::Member(name.clone()), kind: ResourceKind::FlomeshExport };
        let in_report = reported.clusters.get(name).and_then(|entry| fact(entry)).map(|one| one.has_known_exports);
        if reported.is_agent() && reported.link.as_ref().is_some_and(|link| link.namespaces.is_some()) {
            return false;
        }
        if reported.lists.contains(&list) {
            return in_report == Some(true);
        }
        let cluster = model.cluster_entry(&self.options.system_namespace, name).and_then(|entry| fact(entry));
        let Some((cluster, member)) = cluster.zip(model.members.get(name)) else { return false };
        let is_listed = match reported.states.get(&list) {
            // A member in a directory is read all at once.
            _ if member.origin.is_some() => true,
            _ if cluster.inventory == Some(Inventory::Flomesh) || cluster.is_partly_read => false,
            Some(ListState::Current) => true,
            Some(ListState::Unread) => false,
            // A watch that was added after the start counts as stale even if it has never listed its objects, so the
            // site's stored report decides.
            Some(ListState::Stale) | None => in_report.unwrap_or(true),
        };
        is_listed && member.observed && model.contains(&ObjectKey::host(ResourceKind::FlomeshGateway, "", name))
    }

    /// Updates `known_exports` for the clusters that have changed. The ServiceExports of a cluster count as known if
    /// the site whose data is used for that cluster knows them.
    pub(super) fn review_known_exports(&mut self, touched: &SortedSet<Touched>) {
        for one in touched {
            let Touched::Cluster(name) = one else { continue };
            let is_known = match self.model.reported.remote.clusters.get(name) {
                Some(remote) => fact(&remote.object).is_some_and(|one| one.has_known_exports),
                None => self.knows_own_exports(name),
            };
            let known = &mut self.model.known_exports;
            let has_changed = if is_known { known.insert(name.clone()) } else { known.remove(name) };
            if has_changed {
                self.discovery.note_cluster(&ObjectKey::host(
                    ResourceKind::Cluster,
                    &self.options.system_namespace,
                    name,
                ));
            }
        }
    }
}

fn fact(entry: &Object) -> Option<&ClusterFact> {
    if let Resource::Cluster(fact) = &entry.resource { Some(fact) } else { None }
}
