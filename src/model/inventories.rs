//! Merges the clusters that KubeFed and other systems list.
//!
//! An *inventory* is a system that lists clusters, such as Karmada or Argo CD, and an *entry* is its object for one
//! cluster. Several inventories may list the same cluster.
//!
//! A source reads an entry under the key of its own kind, with a [`Resource::Cluster`]. [`Inventories`] chooses one
//! entry for each name and gives it the key of a KubeFedCluster, so the engine knows only one kind of cluster.

use std::{collections::BTreeSet, sync::Arc};

use crate::{
    ClusterFact, ClusterName, Inventory, Object, ObjectKey, Observation, Resource, ResourceKind, Scope,
    check::{Finding, Reason, Severity},
    collections::{CollectBTree as _, SortedMap, StableSort as _},
    command,
    discovery::{CLUSTER_NAME_LABEL, INVENTORY_LABEL},
    help,
};

/// The entries of all inventories, and the entry that is chosen for each cluster name.
#[derive(Debug)]
pub struct Inventories {
    system_namespace: Arc<str>,
    entries: SortedMap<ObjectKey, Arc<Object>>,
    /// By entry: the address of its API server, and the UID of its namespace `kube-system`.
    identities: SortedMap<ObjectKey, (String, Option<String>)>,
    chosen: SortedMap<ClusterName, (ObjectKey, Arc<Object>)>,
    /// The entries that were set since the last refresh.
    touched: BTreeSet<ObjectKey>,
    findings: Vec<Finding>,
}

impl Inventories {
    /// Inventories without entries.
    pub fn new(system_namespace: &str) -> Self {
        Self {
            system_namespace: system_namespace.into(),
            entries: SortedMap::new(),
            identities: SortedMap::new(),
            chosen: SortedMap::new(),
            touched: BTreeSet::new(),
            findings: Vec::new(),
        }
    }

    /// Whether an object lists a cluster.
    pub fn is_entry(&self, key: &ObjectKey) -> bool {
        let is_kubefed = key.kind == ResourceKind::Cluster && key.namespace == self.system_namespace;
        key.scope == Scope::Host && (is_kubefed || key.kind.inventory().is_some())
    }

    /// Returns the key that the engine knows a cluster by.
    pub fn cluster_key(&self, name: &str) -> ObjectKey {
        ObjectKey::host(ResourceKind::Cluster, &self.system_namespace, name)
    }

    /// Notes an object that the engine knew before a restart, and returns the key that its source reads it under.
    pub fn recover(&mut self, key: ObjectKey, object: &Arc<Object>) -> ObjectKey {
        if !self.is_entry(&key) {
            return key;
        }
        let Some(fact) = cluster_fact(object) else { return key };
        let name = key.name.clone();
        let entry = fact.entry_key(&name).unwrap_or(key);
        self.entries.insert(entry.clone(), object.clone());
        self.chosen.insert(name, (entry.clone(), object.clone()));
        entry
    }

    /// Returns the contents of an entry.
    pub fn entry(&self, key: &ObjectKey) -> Option<&ClusterFact> {
        cluster_fact(self.entries.get(key)?)
    }

    /// Stores or removes an entry.
    pub fn set(&mut self, key: ObjectKey, object: Option<Arc<Object>>) {
        if let Some(object) = object {
            let inventory = key.kind.inventory();
            let marked = edit(&object, |cluster| {
                cluster.inventory = inventory;
                cluster.secret = (inventory == Some(Inventory::ArgoCd)).then(|| key.namespaced_name());
                // The label lets cluster selectors match on the inventory.
                cluster.labels.remove(INVENTORY_LABEL);
                cluster.labels.extend(inventory.map(|one| (INVENTORY_LABEL.to_owned(), one.as_str().to_owned())));
            });
            self.entries.insert(key.clone(), marked);
        } else {
            self.entries.remove(&key);
            self.identities.remove(&key);
        }
        self.touched.insert(key);
    }

    /// Notes the address of an entry's API server.
    pub fn set_server(&mut self, key: &ObjectKey, server: &str) {
        let server = server.trim_start_matches("https://").trim_end_matches('/').trim_end_matches(":443");
        if self.identities.get(key).is_none_or(|(known, _)| known != server) {
            self.identities.insert(key.clone(), (server.to_owned(), None));
            self.touched.insert(key.clone());
        }
    }

    /// Notes the UID of a cluster's namespace `kube-system`.
    pub fn set_uid(&mut self, name: &str, uid: String) {
        let Some((key, _)) = self.chosen.get(name) else { return };
        self.identities.entry(key.clone()).or_default().1 = Some(uid);
        self.touched.insert(key.clone());
    }

    /// Returns the key of the entry that is chosen for a cluster, and the cluster as the engine receives it.
    pub fn chosen(&self, name: &str) -> Option<&(ObjectKey, Arc<Object>)> {
        self.chosen.get(name)
    }

    /// Returns the name of an entry's cluster; `None` unless this entry is the chosen one for that name.
    pub fn name_of(&self, key: &ObjectKey) -> Option<ClusterName> {
        let name = cluster_name(key, self.entry(key)?);
        self.chosen.get(&name).is_some_and(|(chosen, _)| chosen == key).then_some(name)
    }

    /// The findings about entries that are ignored or list a cluster twice.
    pub fn findings(&self) -> &[Finding] {
        &self.findings
    }

    /// Chooses the entries again. Returns the clusters that have changed, are gone, or whose entries were set.
    pub fn refresh(&mut self) -> BTreeSet<ClusterName> {
        let touched = std::mem::take(&mut self.touched);
        if touched.is_empty() {
            return BTreeSet::new();
        }
        let mut ranked: Vec<_> = self.entries.iter().collect();
        ranked.stable_sort_by_key(|(key, object)| (key.kind.inventory(), object.created.is_none(), object.created));
        let mut chosen: SortedMap<ClusterName, (ObjectKey, Arc<Object>)> = SortedMap::new();
        let mut identified: SortedMap<&String, ClusterName> = SortedMap::new();
        self.findings.clear();
        for (key, object) in ranked {
            let Some(fact) = cluster_fact(object) else { continue };
            let name = cluster_name(key, fact);
            let inventory = key.kind.inventory();
            let identities = self.identities.get(key).into_iter().flat_map(|(server, uid)| uid.iter().chain([server]));
            let identities: Vec<&String> = identities.filter(|identity| !identity.is_empty()).collect();
            let original = identities.iter().find_map(|identity| identified.get(*identity));
            let ignored = |reason, message: String| Finding::new(reason, message).at_origin(object.origin.as_ref());
            if let Some((winner, cluster)) = chosen.get_mut(&name) {
                if winner.kind.inventory() == inventory {
                    let finding = ignored(
                        Reason::DuplicateClusterName,
                        format!("is ignored, because {winner} also has the cluster name {name}"),
                    );
                    let help = format!("choose another name with the label {CLUSTER_NAME_LABEL}");
                    self.findings.push(finding.help(help).with_subject(key));
                } else if fact.is_under_traffic_control {
                    *cluster = edit(cluster, |cluster| cluster.is_under_traffic_control = true);
                }
            } else if inventory == Some(Inventory::ArgoCd)
                && let Some(original) = original
            {
                let finding = ignored(
                    Reason::DuplicateCluster,
                    format!("is ignored, because its cluster is already the member {original}"),
                );
                self.findings.push(finding.with_severity(Severity::Info).with_subject(key));
            } else {
                // Different clusters can have the same address behind different proxies, so only the UID counts.
                if let Some(twin) = self.identities.get(key).and_then(|(_, uid)| identified.get(uid.as_ref()?)) {
                    self.findings.push(joined_twice(twin).at_origin(object.origin.as_ref()).with_subject(key));
                }
                identified.extend(identities.into_iter().map(|identity| (identity, name.clone())));
                chosen.insert(name, (key.clone(), object.clone()));
            }
        }
        let before = std::mem::replace(&mut self.chosen, chosen);
        let gone = before.keys().filter(|name| !self.chosen.contains_key(*name));
        let changed =
            self.chosen.iter().filter(|(name, one)| touched.contains(&one.0) || before.get(*name) != Some(*one));
        gone.chain(changed.map(|(name, _)| name)).cloned().collect_btree()
    }

    /// Replaces the entries among sorted observations by the clusters that follow from them.
    pub fn merge(&mut self, mut observations: Vec<Observation>) -> Vec<Observation> {
        let entries: Vec<_> = observations.extract_if(.., |one| self.is_entry(&one.key)).collect();
        for Observation { key, object } in entries {
            self.set(key, object);
        }
        for name in self.refresh() {
            let key = self.cluster_key(&name);
            let object = self.chosen(&name).map(|(_, object)| object.clone());
            observations.push(Observation { key, object });
        }
        observations.stable_sort_by(|one, other| one.key.cmp(&other.key));
        observations
    }
}

fn joined_twice(twin: &str) -> Finding {
    let message =
        format!("is the same cluster as {twin}, so a cordon of only one withdraws no address, and a drain is blocked");
    let finding = Finding::new(Reason::ClusterJoinedTwice, message).with_severity(Severity::Warning);
    finding.help(help!("remove one of the two members, for example with {}", command!("mcdns unjoin NAME")))
}

fn cluster_fact(object: &Object) -> Option<&ClusterFact> {
    if let Resource::Cluster(fact) = &object.resource { Some(fact) } else { None }
}

fn cluster_name(key: &ObjectKey, fact: &ClusterFact) -> ClusterName {
    let is_argocd = fact.inventory == Some(Inventory::ArgoCd);
    let label = if is_argocd { fact.labels.get(CLUSTER_NAME_LABEL) } else { None };
    label.map_or(&*key.name, String::as_str).into()
}

fn edit(object: &Arc<Object>, change: impl FnOnce(&mut ClusterFact)) -> Arc<Object> {
    let mut edited = Object::clone(object);
    if let Resource::Cluster(fact) = &mut edited.resource {
        change(fact);
    }
    if edited == **object { object.clone() } else { Arc::new(edited) }
}
