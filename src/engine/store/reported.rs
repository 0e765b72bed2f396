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
    ClusterName, Condition, NamespacedName, Object, ObjectKey, Resource, ResourceKind, Scope,
    collections::{CollectBTree as _, SortedMap, SortedSet},
    member::{Evidence, SiteOutage},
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

/// The object that lists a cluster, and what reports add about its readiness.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct InventoryEntry {
    pub(crate) object: Arc<Object>,
    reported: Option<Condition>,
    site_outage: Option<SiteOutage>,
}

impl InventoryEntry {
    pub(crate) fn evidence(&self) -> Option<Evidence<'_>> {
        let Resource::Cluster(entry) = &self.object.resource else { return None };
        Some(Evidence { reported: self.reported.as_ref(), site_outage: self.site_outage, ..Evidence::of(entry) })
    }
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
    pub(crate) fn cluster_entries(&self, system_namespace: &Arc<str>) -> BTreeMap<ClusterName, InventoryEntry> {
        let mut entries = self.own_cluster_entries(system_namespace);
        let remote = &self.reported.remote;
        entries.retain(|name, _| !remote.displaced.contains(name));
        for (name, cluster) in &remote.clusters {
            let entry = InventoryEntry { object: cluster.object.clone(), reported: None, site_outage: cluster.outage };
            entries.insert(name.clone(), entry);
        }
        for name in remote.cordoned.union(&remote.under_traffic_control) {
            let object = entries.get_mut(name).map(|entry| Arc::make_mut(&mut entry.object));
            if let Some(Object { resource: Resource::Cluster(fact), .. }) = object {
                fact.cordoned |= remote.cordoned.contains(name);
                fact.is_under_traffic_control |= remote.under_traffic_control.contains(name);
            }
        }
        entries
    }

    /// Returns this site's clusters. If a list of a member is taken from the report, the report also supplies the
    /// member's missing locality, and evidence about its readiness.
    pub(crate) fn own_cluster_entries(&self, system_namespace: &Arc<str>) -> BTreeMap<ClusterName, InventoryEntry> {
        let own = self.clusters.keys().filter(|key| key.namespace == *system_namespace).map(|key| &key.name);
        let entry = |name: &ClusterName| {
            let entry = self.cluster_entry(system_namespace, name)?;
            let reported = if self.reported.has_list_of(name) { self.reported.clusters.get(name) } else { None };
            Some((name.clone(), completed(entry, reported)))
        };
        own.chain(self.reported.clusters.keys()).filter_map(entry).collect_btree()
    }
}

/// Completes a cluster's inventory entry with the reported locality, if the entry has none.
fn completed(own: &Arc<Object>, reported: Option<&Arc<Object>>) -> InventoryEntry {
    let mut entry = InventoryEntry { object: own.clone(), reported: None, site_outage: None };
    let Some(Resource::Cluster(reported)) = reported.map(|object| &object.resource) else { return entry };
    entry.reported.clone_from(&reported.ready);
    if let Resource::Cluster(fact) = &mut Arc::make_mut(&mut entry.object).resource
        && fact.region.is_none()
    {
        fact.region.clone_from(&reported.region);
        fact.availability_zones.clone_from(&reported.availability_zones);
    }
    entry
}
