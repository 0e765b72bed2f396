//! The clusters in the site's report, and the lists that are taken from it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_model::{
    ClusterName, ConditionStatus, NamespacedName, Object, Resource, ResourceKind, Scope, report::ListId,
};

use super::Model;

/// What the model takes from the report, apart from exports.
#[derive(Debug, Clone, Default)]
pub(crate) struct Reported {
    pub(crate) clusters: BTreeMap<ClusterName, Arc<Object>>,
    /// The lists whose entries replace the objects in the model.
    pub(crate) lists: BTreeSet<ListId>,
    /// The lists that are neither read nor reported.
    pub(crate) unknown: BTreeSet<ListId>,
}

impl Reported {
    /// Whether any list of a member is taken from the report.
    pub(crate) fn covers(&self, cluster: &ClusterName) -> bool {
        let first = ListId { scope: Scope::Member(cluster.clone()), kind: ResourceKind::Domain };
        self.lists.range(&first..).next().is_some_and(|list| list.scope == first.scope)
    }
}

impl Model {
    /// Returns the inventory entry of a cluster, which is the report's if the inventory is taken from there.
    pub(crate) fn cluster_entry(&self, system_namespace: &Arc<str>, name: &ClusterName) -> Option<&Arc<Object>> {
        let is_substituted = |cluster: &Object| self.reported.lists.contains(&ListId::of_cluster(cluster));
        let own = self.clusters.get(&NamespacedName { namespace: system_namespace.clone(), name: name.clone() });
        let reported = || self.reported.clusters.get(name).filter(|cluster| is_substituted(cluster));
        own.filter(|cluster| !is_substituted(cluster)).or_else(reported)
    }

    /// Returns all clusters. The report supplies what only a member that has not been read here could say.
    pub(crate) fn cluster_entries(&self, system_namespace: &Arc<str>) -> BTreeMap<ClusterName, Arc<Object>> {
        let own = self.clusters.keys().filter(|key| key.namespace == *system_namespace).map(|key| &key.name);
        let entry = |name: &ClusterName| {
            let entry = self.cluster_entry(system_namespace, name)?;
            let reported = self.reported.clusters.get(name).filter(|_| self.reported.covers(name));
            Some((
                name.clone(),
                reported.and_then(|reported| completed(entry, reported)).unwrap_or_else(|| entry.clone()),
            ))
        };
        own.chain(self.reported.clusters.keys()).filter_map(entry).collect()
    }
}

/// Adds the locality to an entry that has none. An inventory without a status also gets the start of an outage, so that
/// a new replica does not begin the grace period again.
fn completed(own: &Object, reported: &Object) -> Option<Arc<Object>> {
    let (Resource::Cluster(fact), Resource::Cluster(reported)) = (&own.resource, &reported.resource) else {
        return None;
    };
    let mut fact = fact.clone();
    if fact.region.is_none() {
        fact.region.clone_from(&reported.region);
        fact.availability_zones.clone_from(&reported.availability_zones);
    }
    let is_down = |ready: &mcdns_model::Condition| ready.status != ConditionStatus::True;
    let shares_outage = fact.ready.iter().chain(&reported.ready).all(is_down) && reported.ready.is_some();
    if fact.inventory.is_some() && (fact.ready.is_none() || shares_outage) {
        fact.ready.clone_from(&reported.ready);
    }
    Some(Arc::new(own.with_resource(Resource::Cluster(fact))))
}
