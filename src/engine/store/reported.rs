//! Tracks which data comes from a site's report instead of this server's own reading, and merges the clusters of both.
//!
//! The leader of each site stores what it has read in a *report*, for the servers that cannot read it themselves. A
//! *list* is all objects of one kind in one cluster, and is taken from a report as a whole or not at all. A cluster's
//! *inventory entry* is the object that lists it, such as its KubeFedCluster. A cluster of this site is *displaced* if
//! another site's data about it is used instead.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_model::{
    ClusterName, ConditionStatus, NamespacedName, Object, ObjectKey, Resource, ResourceKind, Scope,
    collections::{CollectBTree as _, SortedMap, SortedSet},
    report::{ListId, ListState, Networks, UnknownList},
    site::{Link, SiteRole},
};

use super::{Model, Remote};

/// What the model takes from reports, apart from the addresses of workloads.
#[derive(Debug, Clone, Default)]
pub(crate) struct Reported {
    pub(crate) clusters: BTreeMap<ClusterName, Arc<Object>>,
    /// The lists for which this site's report replaces the objects in the model.
    pub(crate) lists: SortedSet<ListId>,
    /// The lists that are neither read nor reported.
    pub(crate) unknown: SortedSet<UnknownList>,
    /// The state of each list that this site reports.
    pub(crate) states: BTreeMap<ListId, ListState>,
    /// This site's role and limits among the linked sites; `None` if it is not linked.
    pub(crate) link: Option<Link>,
    /// The members whose Services a report has.
    pub(crate) members: SortedMap<ClusterName, Networks>,
    pub(crate) remote: Remote,
    /// The clusters for which this site's data is not used: those of other sites, and this site's displaced ones.
    pub(crate) elsewhere: BTreeSet<ClusterName>,
}

impl Reported {
    pub(crate) fn is_agent(&self) -> bool {
        self.link.as_ref().is_some_and(|link| link.role == SiteRole::Agent)
    }

    /// Whether this site's own data for a scope is ignored in favor of another site's.
    pub(crate) fn is_elsewhere(&self, scope: &Scope) -> bool {
        matches!(scope, Scope::Member(cluster) if self.elsewhere.contains(cluster))
    }

    /// Whether this site's own data for an object is ignored in favor of another site's.
    pub(crate) fn is_displaced(&self, key: &ObjectKey) -> bool {
        self.is_elsewhere(&key.scope) || self.remote.displaced_registries.iter().any(|one| one.contains(key))
    }

    /// Whether a report of any site replaces the objects of a kind in a member.
    pub(crate) fn replaces(&self, cluster: &ClusterName, kind: ResourceKind) -> bool {
        self.elsewhere.contains(cluster)
            || !self.lists.is_empty() && self.lists.contains(&ListId { scope: Scope::Member(cluster.clone()), kind })
    }

    /// Returns the lists of all sites that are neither read nor reported, except this site's lists of displaced
    /// clusters.
    pub(crate) fn all_unknown(&self) -> impl Iterator<Item = &UnknownList> {
        let own =
            self.unknown.iter().filter(|one| !matches!(one, UnknownList::One(list) if self.is_elsewhere(&list.scope)));
        own.chain(&self.remote.unknown)
    }

    /// Whether any list of a member is taken from the report of any site.
    pub(crate) fn covers(&self, cluster: &ClusterName) -> bool {
        self.elsewhere.contains(cluster) || self.has_list_of(cluster)
    }

    fn has_list_of(&self, cluster: &ClusterName) -> bool {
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

    /// Returns the clusters of all sites.
    pub(crate) fn cluster_entries(&self, system_namespace: &Arc<str>) -> BTreeMap<ClusterName, Arc<Object>> {
        let mut entries = self.own_cluster_entries(system_namespace);
        let remote = &self.reported.remote;
        entries.retain(|name, _| !remote.displaced.contains(name));
        entries.extend(remote.clusters.iter().map(|(name, cluster)| (name.clone(), cluster.object.clone())));
        for name in remote.cordoned.union(&remote.under_traffic_control) {
            if let Some(Object { resource: Resource::Cluster(fact), .. }) = entries.get_mut(name).map(Arc::make_mut) {
                fact.cordoned |= remote.cordoned.contains(name);
                fact.is_under_traffic_control |= remote.under_traffic_control.contains(name);
            }
        }
        entries
    }

    /// Returns this site's clusters. If a list of a member is taken from the report, the report also supplies the
    /// member's missing locality and readiness.
    pub(crate) fn own_cluster_entries(&self, system_namespace: &Arc<str>) -> BTreeMap<ClusterName, Arc<Object>> {
        let own = self.clusters.keys().filter(|key| key.namespace == *system_namespace).map(|key| &key.name);
        let entry = |name: &ClusterName| {
            let entry = self.cluster_entry(system_namespace, name)?;
            let reported = if self.reported.has_list_of(name) { self.reported.clusters.get(name) } else { None };
            Some((
                name.clone(),
                reported.and_then(|reported| completed(entry, reported)).unwrap_or_else(|| entry.clone()),
            ))
        };
        own.chain(self.reported.clusters.keys()).filter_map(entry).collect_btree()
    }
}

/// Completes a cluster's inventory entry with the reported locality, if the entry has none.
///
/// An entry other than a KubeFedCluster, such as a Secret of Argo CD, may have no status. Such an entry also gets the
/// reported start of an outage, so that a new replica does not begin the grace period again.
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
