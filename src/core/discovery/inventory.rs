//! Clusters from inventories other than KubeFedClusters.
//!
//! A source reads an entry of such an inventory under the key of its own kind, with a [`Fact::Cluster`]. [`Inventories`]
//! chooses one entry for each name and gives it the key of a KubeFedCluster, so the engine knows one kind of cluster.
//! [`ClusterFact`] is released, so labels carry what else there is to know.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::INVENTORY_LABEL;
use crate::{
    check::{Diagnostic, Finding, FindingCode, Severity},
    model::{ClusterFact, ClusterName, ExtensionKind, Fact, Kind, Object, ObjectKey, Observation, Scope},
    records::Options,
};

/// The label that names the cluster of an Argo CD Secret.
pub const CLUSTER_NAME_LABEL: &str = "mcdns.io/cluster-name";
/// The label of a cluster that a Remedy of Karmada takes traffic away from.
pub const TRAFFIC_CONTROL_LABEL: &str = "mcdns.io/traffic-control";
/// The label with `NAMESPACE/NAME` of a cluster's Argo CD Secret.
const SECRET_LABEL: &str = "mcdns.io/inventory-secret";

/// An inventory of clusters, in order of precedence. KubeFedClusters precede them all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Inventory {
    /// The Clusters of Karmada.
    Karmada,
    /// The cluster Secrets of Argo CD.
    ArgoCd,
    /// The Clusters of ErieCanal or FSM.
    Flomesh,
}

/// How the members of Karmada are read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum KarmadaMembers {
    /// Directly where the Cluster allows that, otherwise through the cluster proxy.
    #[default]
    Auto,
    /// With the endpoint and the Secret of the Cluster.
    Direct,
    /// Through the cluster proxy.
    Proxy,
    /// Not at all.
    None,
}

/// The settings of inventories.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InventoryOptions {
    /// The namespace of KubeFedClusters.
    pub system_namespace: Arc<str>,
    /// The namespace of Argo CD, if its cluster Secrets are read.
    pub argocd_namespace: Option<Arc<str>>,
    /// How the members of Karmada are read.
    pub karmada_members: KarmadaMembers,
    /// Patterns of the host names that may receive IAM tokens.
    pub eks_servers: Vec<String>,
    /// Patterns of the roles that may be assumed for them.
    pub eks_roles: Vec<String>,
}

impl Default for InventoryOptions {
    fn default() -> Self {
        Self {
            system_namespace: Options::default().system_namespace,
            argocd_namespace: None,
            karmada_members: KarmadaMembers::default(),
            eks_servers: vec!["*.eks.amazonaws.com".to_owned()],
            eks_roles: Vec::new(),
        }
    }
}

impl Inventory {
    const ALL: [Self; 3] = [Self::Karmada, Self::ArgoCd, Self::Flomesh];

    /// Its value of [`INVENTORY_LABEL`].
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Karmada => "karmada",
            Self::ArgoCd => "argocd",
            Self::Flomesh => "flomesh",
        }
    }

    /// Returns the inventory whose entries are of this kind.
    pub fn of_kind(kind: ExtensionKind) -> Option<Self> {
        Self::ALL.into_iter().find(|inventory| inventory.kind() == kind)
    }

    /// Returns the inventory of an entry; `None` for a KubeFedCluster.
    pub fn of_key(key: &ObjectKey) -> Option<Self> {
        Self::of_kind(key.extension_kind()?)
    }

    const fn kind(self) -> ExtensionKind {
        match self {
            Self::Karmada => ExtensionKind::KarmadaCluster,
            Self::ArgoCd => ExtensionKind::ArgoCluster,
            Self::Flomesh => ExtensionKind::FlomeshCluster,
        }
    }
}

impl ClusterFact {
    /// The inventory that lists the cluster; `None` if it has a KubeFedCluster.
    pub fn inventory(&self) -> Option<Inventory> {
        let label = self.labels.get(INVENTORY_LABEL)?;
        Inventory::ALL.into_iter().find(|inventory| inventory.as_str() == label)
    }

    /// Returns the key of the object that lists the cluster with this name; `None` if that is a KubeFedCluster.
    pub fn entry_key(&self, name: &str) -> Option<ObjectKey> {
        let inventory = self.inventory()?;
        let (namespace, name) = match inventory {
            Inventory::ArgoCd => self.labels.get(SECRET_LABEL)?.split_once('/')?,
            Inventory::Karmada | Inventory::Flomesh => ("", name),
        };
        Some(inventory.kind().host_key(namespace, name))
    }

    /// Whether a Remedy of Karmada takes traffic away from the cluster.
    pub fn is_under_traffic_control(&self) -> bool {
        self.labels.contains_key(TRAFFIC_CONTROL_LABEL)
    }
}

/// The entries of all inventories, and the one that counts for each cluster.
#[derive(Debug)]
pub struct Inventories {
    system_namespace: Arc<str>,
    entries: BTreeMap<ObjectKey, Arc<Object>>,
    /// By entry: the address of its API server, and the UID of its namespace `kube-system`.
    identities: BTreeMap<ObjectKey, (String, Option<String>)>,
    chosen: BTreeMap<ClusterName, (ObjectKey, Arc<Object>)>,
    /// The entries that were set since the last refresh.
    touched: BTreeSet<ObjectKey>,
    findings: Vec<Diagnostic>,
}

impl Inventories {
    /// Inventories without entries.
    pub fn new(system_namespace: &str) -> Self {
        Self {
            system_namespace: system_namespace.into(),
            entries: BTreeMap::new(),
            identities: BTreeMap::new(),
            chosen: BTreeMap::new(),
            touched: BTreeSet::new(),
            findings: Vec::new(),
        }
    }

    /// Whether an object lists a cluster.
    pub fn is_entry(&self, key: &ObjectKey) -> bool {
        let is_kubefed = key.kind == Kind::Cluster && key.namespace == self.system_namespace;
        key.scope == Scope::Host && (is_kubefed || Inventory::of_key(key).is_some())
    }

    /// Returns the key that the engine knows a cluster by.
    pub fn cluster_key(&self, name: &str) -> ObjectKey {
        ObjectKey::host(Kind::Cluster, &self.system_namespace, name)
    }

    /// Notes an object that the engine knew before a restart, and returns the key that its source reads it under.
    pub fn recover(&mut self, key: ObjectKey, object: &Arc<Object>) -> ObjectKey {
        let Some(fact) = cluster_fact(object).filter(|_| self.is_entry(&key)) else { return key };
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
            let labelled = relabel(&object, |labels| {
                labels.remove(INVENTORY_LABEL);
                let Some(inventory) = Inventory::of_key(&key) else { return };
                labels.insert(INVENTORY_LABEL.to_owned(), inventory.as_str().to_owned());
                if inventory == Inventory::ArgoCd {
                    labels.insert(SECRET_LABEL.to_owned(), format!("{}/{}", key.namespace, key.plain_name().0));
                }
            });
            self.entries.insert(key.clone(), labelled);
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

    /// Returns the entry that counts for a cluster, and the cluster as the engine gets it.
    pub fn chosen(&self, name: &str) -> Option<&(ObjectKey, Arc<Object>)> {
        self.chosen.get(name)
    }

    /// Returns the cluster that an entry counts for.
    pub fn name_of(&self, key: &ObjectKey) -> Option<ClusterName> {
        let name = cluster_name(key, self.entry(key)?);
        self.chosen.get(&name).is_some_and(|(chosen, _)| chosen == key).then_some(name)
    }

    /// The findings about entries that are ignored.
    pub fn findings(&self) -> &[Diagnostic] {
        &self.findings
    }

    /// Chooses the entries again. Returns the clusters that have changed, are gone, or whose entries were set.
    pub fn refresh(&mut self) -> BTreeSet<ClusterName> {
        let touched = std::mem::take(&mut self.touched);
        if touched.is_empty() {
            return BTreeSet::new();
        }
        let mut ranked: Vec<_> = self.entries.iter().collect();
        ranked.sort_by_key(|(key, object)| (Inventory::of_key(key), object.created.is_none(), object.created));
        let mut chosen: BTreeMap<ClusterName, (ObjectKey, Arc<Object>)> = BTreeMap::new();
        let mut identified: BTreeMap<&String, ClusterName> = BTreeMap::new();
        self.findings.clear();
        for (key, object) in ranked {
            let Some(fact) = cluster_fact(object) else { continue };
            let (name, inventory) = (cluster_name(key, fact), Inventory::of_key(key));
            let identities = self.identities.get(key).into_iter().flat_map(|(server, uid)| uid.iter().chain([server]));
            let identities: Vec<&String> = identities.filter(|identity| !identity.is_empty()).collect();
            let original = identities.iter().find_map(|identity| identified.get(*identity));
            let ignored =
                |message: String| Finding::new(FindingCode::DuplicateObject, message).at_origin(object.origin.as_ref());
            if let Some((winner, cluster)) = chosen.get_mut(&name) {
                if Inventory::of_key(winner) == inventory {
                    let finding = ignored(format!("is ignored, because {winner} also has the cluster name {name}"));
                    let help = format!("choose another name with the label {CLUSTER_NAME_LABEL}");
                    self.findings.push(Finding { severity: Severity::Warning, ..finding }.help(help).with_subject(key));
                } else if fact.is_under_traffic_control() {
                    *cluster = relabel(cluster, |labels| {
                        labels.insert(TRAFFIC_CONTROL_LABEL.to_owned(), "true".to_owned());
                    });
                }
            } else if let Some(original) = original.filter(|_| inventory == Some(Inventory::ArgoCd)) {
                let finding = ignored(format!("is ignored, because its cluster is already the member {original}"));
                self.findings.push(Finding { severity: Severity::Info, ..finding }.with_subject(key));
            } else {
                identified.extend(identities.into_iter().map(|identity| (identity, name.clone())));
                chosen.insert(name, (key.clone(), object.clone()));
            }
        }
        let before = std::mem::replace(&mut self.chosen, chosen);
        let gone = before.keys().filter(|name| !self.chosen.contains_key(*name));
        let changed =
            self.chosen.iter().filter(|(name, one)| touched.contains(&one.0) || before.get(*name) != Some(*one));
        gone.chain(changed.map(|(name, _)| name)).cloned().collect()
    }

    /// Replaces the entries among sorted observations by the clusters that follow from them.
    pub fn merge(&mut self, observations: Vec<Observation>) -> Vec<Observation> {
        let (entries, mut others): (Vec<_>, Vec<_>) = observations.into_iter().partition(|one| self.is_entry(&one.key));
        for Observation { key, object } in entries {
            self.set(key, object);
        }
        for name in self.refresh() {
            let (key, object) = (self.cluster_key(&name), self.chosen(&name).map(|(_, object)| object.clone()));
            others.insert(others.partition_point(|other| other.key < key), Observation { key, object });
        }
        others
    }
}

fn cluster_fact(object: &Object) -> Option<&ClusterFact> {
    if let Fact::Cluster(fact) = &object.fact { Some(fact) } else { None }
}

fn cluster_name(key: &ObjectKey, fact: &ClusterFact) -> ClusterName {
    let label = fact.labels.get(CLUSTER_NAME_LABEL).filter(|_| fact.inventory() == Some(Inventory::ArgoCd));
    label.map_or(key.plain_name().0, String::as_str).into()
}

fn relabel(object: &Arc<Object>, edit: impl FnOnce(&mut BTreeMap<String, String>)) -> Arc<Object> {
    let mut edited = Object::clone(object);
    if let Fact::Cluster(fact) = &mut edited.fact {
        edit(&mut fact.labels);
    }
    if edited == **object { object.clone() } else { Arc::new(edited) }
}
