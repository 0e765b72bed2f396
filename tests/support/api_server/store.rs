//! The storage of the fake Kubernetes API server: objects, resource versions and the history for watches.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde_json::{Value, json};
use tokio::sync::watch;

use super::patch::{Owners, PatchOptions, find_field, merge, prune, record_manager, release_fields};

/// A kind of object that a server has.
#[derive(Debug, Clone)]
pub struct Resource {
    /// `v1`, or group and version.
    pub api_version: &'static str,
    /// The kind.
    pub kind: &'static str,
    /// Plural, as in paths.
    pub plural: &'static str,
}

impl Resource {
    /// The path of its group and version.
    pub(super) fn prefix(&self) -> String {
        format!("/{}/{}", if self.api_version.contains('/') { "apis" } else { "api" }, self.api_version)
    }

    /// The path of its collection in all namespaces.
    pub(super) fn path(&self) -> String {
        format!("{}/{}", self.prefix(), self.plural)
    }
}

const fn resource(api_version: &'static str, kind: &'static str, plural: &'static str) -> Resource {
    Resource { api_version, kind, plural }
}

/// The resources of a host cluster with mcdns and KubeFed.
pub fn host_resources() -> Vec<Resource> {
    const DNS: &str = "multiclusterdns.kubefed.io/v1alpha1";
    vec![
        resource(DNS, "Domain", "domains"),
        resource(DNS, "ServiceDNSRecord", "servicednsrecords"),
        resource(DNS, "IngressDNSRecord", "ingressdnsrecords"),
        resource(DNS, "DNSEndpoint", "dnsendpoints"),
        resource("mcdns.io/v1alpha1", "TrafficPolicy", "trafficpolicies"),
        resource("mcdns.io/v1alpha1", "Drain", "drains"),
        resource("mcdns.io/v1alpha1", "Site", "sites"),
        resource("mcdns.io/v1alpha1", "SiteReport", "sitereports"),
        resource("externaldns.k8s.io/v1alpha1", "DNSEndpoint", "dnsendpoints"),
        resource("core.kubefed.io/v1beta1", "KubeFedCluster", "kubefedclusters"),
        resource("core.kubefed.io/v1alpha1", "FederatedServiceStatus", "federatedservicestatuses"),
        resource("types.kubefed.io/v1beta1", "FederatedService", "federatedservices"),
        resource("types.kubefed.io/v1beta1", "FederatedIngress", "federatedingresses"),
        resource("v1", "Secret", "secrets"),
        resource("v1", "Event", "events"),
        resource("events.k8s.io/v1", "Event", "events"),
        resource("coordination.k8s.io/v1", "Lease", "leases"),
    ]
}

/// The resources of a member cluster on a current Kubernetes version.
pub fn member_resources() -> Vec<Resource> {
    vec![
        resource("v1", "Service", "services"),
        resource("v1", "Endpoints", "endpoints"),
        resource("v1", "Node", "nodes"),
        resource("discovery.k8s.io/v1", "EndpointSlice", "endpointslices"),
        resource("networking.k8s.io/v1", "Ingress", "ingresses"),
    ]
}

/// Namespaces, service accounts and the RBAC kinds.
pub fn account_resources() -> Vec<Resource> {
    const RBAC: &str = "rbac.authorization.k8s.io/v1";
    vec![
        resource("v1", "Namespace", "namespaces"),
        resource("v1", "ServiceAccount", "serviceaccounts"),
        resource(RBAC, "Role", "roles"),
        resource(RBAC, "RoleBinding", "rolebindings"),
        resource(RBAC, "ClusterRole", "clusterroles"),
        resource(RBAC, "ClusterRoleBinding", "clusterrolebindings"),
    ]
}

/// Namespace and name.
pub(super) type Name = (String, String);

/// An object before and after a write.
#[derive(Debug, Clone)]
pub(super) struct Change {
    pub(super) before: Option<Arc<Value>>,
    pub(super) after: Option<Arc<Value>>,
    /// The resource version of the write. A deletion also gets a new version.
    pub(super) version: u64,
}

#[derive(Debug)]
pub(super) struct Collection {
    pub(super) resource: Resource,
    pub(super) objects: BTreeMap<Name, Arc<Value>>,
    owners: BTreeMap<Name, Owners>,
    /// By version.
    pub(super) history: BTreeMap<u64, Change>,
    /// Versions up to here are compacted.
    pub(super) compacted: u64,
    pub(super) changed: watch::Sender<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Store {
    /// By path without a namespace, as `/apis/group/version/plural`.
    pub(super) collections: BTreeMap<String, Collection>,
    pub(super) version: u64,
    uid: u64,
    pub(super) pruned: BTreeSet<String>,
    pub(super) undeclared: BTreeSet<String>,
}

/// Why a write is refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum WriteError {
    NotFound,
    Exists,
    Conflict,
    Invalid(&'static str),
    Undeclared(String),
}

impl Store {
    pub(super) fn new(resources: Vec<Resource>) -> Self {
        let mut store = Self { version: 1, ..Self::default() };
        for resource in resources {
            store.add(resource);
        }
        store
    }

    pub(super) fn add(&mut self, resource: Resource) {
        let path = resource.path();
        let collection = Collection {
            resource,
            objects: BTreeMap::new(),
            owners: BTreeMap::new(),
            history: BTreeMap::new(),
            compacted: 0,
            changed: watch::Sender::new(0),
        };
        self.collections.entry(path).or_insert(collection);
    }

    /// The collections with this plural resource name. Several API groups may use the same name.
    fn by_plural(&self, plural: &str) -> impl Iterator<Item = &Collection> {
        self.collections.values().filter(move |collection| collection.resource.plural == plural)
    }

    fn path_of(&self, object: &Value) -> Option<String> {
        let (api_version, kind) = (object["apiVersion"].as_str()?, object["kind"].as_str()?);
        let fits = |resource: &Resource| resource.api_version == api_version && resource.kind == kind;
        self.collections.iter().find(|(_, collection)| fits(&collection.resource)).map(|(path, _)| path.clone())
    }

    pub(super) fn object(&self, plural: &str, namespace: &str, name: &str) -> Option<Value> {
        let name = (namespace.to_owned(), name.to_owned());
        self.by_plural(plural).find_map(|collection| collection.objects.get(&name)).map(|stored| Value::clone(stored))
    }

    pub(super) fn get(&self, path: &str, name: &Name) -> Option<Value> {
        Some(Value::clone(self.collections.get(path)?.objects.get(name)?))
    }

    pub(super) fn objects(&self) -> BTreeMap<String, Value> {
        let mut all = BTreeMap::new();
        for Collection { resource, objects, .. } in self.collections.values() {
            for ((namespace, name), stored) in objects {
                let scope = if namespace.is_empty() { "" } else { "/namespaces/" };
                all.insert(
                    format!("{}{scope}{namespace}/{}/{name}", resource.prefix(), resource.plural),
                    Value::clone(stored),
                );
            }
        }
        all
    }

    pub(super) fn count(&self, plural: &str) -> usize {
        self.by_plural(plural).map(|collection| collection.objects.len()).sum()
    }

    pub(super) fn compact(&mut self) {
        // Advance the resource version first, so that even a watch that resumes from the latest version gets 410 Gone.
        self.version += 1;
        let version = self.version;
        for collection in self.collections.values_mut() {
            collection.history.clear();
            collection.compacted = version;
        }
    }

    pub(super) fn reset_versions(&mut self) {
        self.version = 1;
        for collection in self.collections.values_mut() {
            collection.history.clear();
            collection.compacted = 0;
        }
    }

    /// Creates or replaces an object, ignoring its resource version.
    pub(super) fn put(&mut self, object: Value) -> Result<Value, WriteError> {
        let path = self.path_of(&object).ok_or(WriteError::NotFound)?;
        let name = name_of(&object).ok_or(WriteError::Invalid("no name"))?;
        self.store(&path, &name, object)
    }

    pub(super) fn create(&mut self, path: &str, namespace: &str, mut object: Value) -> Result<Value, WriteError> {
        if object["metadata"]["name"].as_str().is_none_or(str::is_empty) {
            let prefix = object["metadata"]["generateName"].as_str().ok_or(WriteError::Invalid("no name"))?.to_owned();
            object["metadata"]["name"] = json!(format!("{prefix}{:05}", self.uid));
        }
        if !namespace.is_empty() {
            object["metadata"]["namespace"] = json!(namespace);
        }
        let name = name_of(&object).ok_or(WriteError::Invalid("no name"))?;
        let collection = self.collections.get(path).ok_or(WriteError::NotFound)?;
        if collection.objects.contains_key(&name) {
            return Err(WriteError::Exists);
        }
        self.store(path, &name, object)
    }

    /// Replaces an object, or its status alone.
    pub(super) fn replace(
        &mut self,
        path: &str,
        name: &Name,
        object: Value,
        status: bool,
    ) -> Result<Value, WriteError> {
        let collection = self.collections.get(path).ok_or(WriteError::NotFound)?;
        let before = collection.objects.get(name).ok_or(WriteError::NotFound)?;
        if object["metadata"]["resourceVersion"] != before["metadata"]["resourceVersion"] {
            return Err(WriteError::Conflict);
        }
        let object = if status { with_status(before, object.get("status")) } else { object };
        self.store(path, name, object)
    }

    /// Patches an object or its status. Server-side apply is always forced, and creates a missing object.
    pub(super) fn patch(
        &mut self,
        path: &str,
        name: &Name,
        mut patch: Value,
        options: PatchOptions<'_>,
    ) -> Result<Value, WriteError> {
        let PatchOptions { manager, is_status, is_apply, is_dry_run } = options;
        let collection = self.collections.get_mut(path).ok_or(WriteError::NotFound)?;
        let before = collection.objects.get(name).map(Arc::as_ref);
        if before.is_none() && (!is_apply || is_status) {
            return Err(WriteError::NotFound);
        }
        if is_apply && let Some(field) = find_field(&patch, &self.undeclared) {
            return Err(WriteError::Undeclared(field));
        }
        let mut object = before.cloned().unwrap_or_else(|| json!({}));
        check_preconditions(&object, &patch["metadata"])?;
        if is_dry_run {
            return Ok(patch);
        }
        if is_status || is_apply {
            let fields = patch.as_object_mut().ok_or(WriteError::Invalid("no object"))?;
            fields.retain(|field, _| (field == "status") == is_status);
        }
        if let Some(metadata) = patch.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.retain(|field, _| !PRECONDITIONS.contains(&field.as_str()));
        }
        if is_apply {
            release_fields(&mut object, collection.owners.entry(name.clone()).or_default(), &patch, options);
        }
        merge(&mut object, &patch);
        if before != Some(&object) && !manager.is_empty() {
            record_manager(&mut object, &patch, manager, is_status);
        }
        self.store(path, name, object)
    }

    pub(super) fn delete(&mut self, plural: &str, namespace: &str, name: &str) -> bool {
        let name = (namespace.to_owned(), name.to_owned());
        // Two groups may have the same plural.
        let mut paths = self.collections.iter().filter(|(_, collection)| collection.resource.plural == plural);
        let path = paths.find(|(_, collection)| collection.objects.contains_key(&name)).map(|(path, _)| path.clone());
        path.is_some_and(|path| self.remove(&path, &name, &Value::Null).is_ok())
    }

    pub(super) fn remove(&mut self, path: &str, name: &Name, preconditions: &Value) -> Result<Value, WriteError> {
        let collection = self.collections.get_mut(path).ok_or(WriteError::NotFound)?;
        let before = collection.objects.get(name).cloned().ok_or(WriteError::NotFound)?;
        check_preconditions(&before, preconditions)?;
        collection.objects.remove(name);
        collection.owners.remove(name);
        self.version += 1;
        let version = self.version;
        let value = Value::clone(&before);
        collection.history.insert(version, Change { before: Some(before), after: None, version });
        collection.changed.send_replace(version);
        Ok(value)
    }

    pub(super) fn store(&mut self, path: &str, name: &Name, mut object: Value) -> Result<Value, WriteError> {
        let collection = self.collections.get_mut(path).ok_or(WriteError::NotFound)?;
        let before = collection.objects.get(name).cloned();
        for field in &self.pruned {
            prune(&mut object, field);
        }
        object["metadata"]["name"] = json!(name.1);
        if !name.0.is_empty() {
            object["metadata"]["namespace"] = json!(name.0);
        }
        object["apiVersion"] = json!(collection.resource.api_version);
        object["kind"] = json!(collection.resource.kind);
        let meta = object["metadata"].as_object_mut().ok_or(WriteError::Invalid("no metadata"))?;
        for kept in ["uid", "creationTimestamp", "generation", "resourceVersion"] {
            match before.as_ref().and_then(|before| before["metadata"].get(kept)) {
                Some(value) => drop(meta.insert(kept.to_owned(), value.clone())),
                None if kept == "uid" && meta.contains_key(kept) => {}
                None if kept == "creationTimestamp" && meta.contains_key(kept) => {}
                None => drop(meta.remove(kept)),
            }
        }
        if before.as_ref().is_some_and(|before| **before == object) {
            return Ok(object);
        }
        self.version += 1;
        self.uid += 1;
        let (version, uid) = (self.version, self.uid);
        let same_spec = before.as_ref().is_some_and(|before| before.get("spec") == object.get("spec"));
        let meta = object["metadata"].as_object_mut().ok_or(WriteError::Invalid("no metadata"))?;
        meta.entry("uid").or_insert_with(|| json!(format!("00000000-0000-0000-0000-{uid:012}")));
        meta.entry("creationTimestamp").or_insert_with(|| json!("2026-01-01T00:00:00Z"));
        let generation = meta.get("generation").and_then(Value::as_i64).unwrap_or(0);
        meta.insert("generation".to_owned(), json!(if same_spec { generation } else { generation + 1 }));
        meta.insert("resourceVersion".to_owned(), json!(version.to_string()));
        let after = Arc::new(object.clone());
        collection.objects.insert(name.clone(), Arc::clone(&after));
        collection.history.insert(version, Change { before, after: Some(after), version });
        collection.changed.send_replace(version);
        Ok(object)
    }
}

const PRECONDITIONS: [&str; 2] = ["uid", "resourceVersion"];

fn check_preconditions(object: &Value, wanted: &Value) -> Result<(), WriteError> {
    let holds = |field: &str| wanted[field].is_null() || wanted[field] == object["metadata"][field];
    if PRECONDITIONS.into_iter().all(holds) { Ok(()) } else { Err(WriteError::Conflict) }
}

fn name_of(object: &Value) -> Option<Name> {
    let text = |field: &str| object["metadata"][field].as_str().unwrap_or_default().to_owned();
    let name = text("name");
    (!name.is_empty()).then(|| (text("namespace"), name))
}

fn with_status(before: &Value, status: Option<&Value>) -> Value {
    let mut object = before.clone();
    match status {
        Some(status) => object["status"] = status.clone(),
        None => drop(object.as_object_mut().map(|object| object.remove("status"))),
    }
    object
}
