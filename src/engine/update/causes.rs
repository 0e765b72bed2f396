//! Records why names changed. The causes appear in logs. Publishers also count deleted names by cause, so that they
//! notice a source that loses its names gradually.

use std::{fmt, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterName, Object, ObjectKey, Observation, RecordId, Resource, ResourceKind, Scope, collections::SortedMap,
};

/// Causes of the changes of an update.
#[derive(Debug, Clone, Default)]
pub struct Causes {
    /// Names that changed with their record.
    pub(crate) names: SortedMap<OwnerName, Arc<Event>>,
    /// The cause of all other changes; empty if there is none.
    others: Arc<str>,
    updated_zone: Option<OwnerName>,
    /// Describes the change in traffic management, for updates in which only the status of a policy or a drain changed.
    pub(crate) transition: Option<String>,
}

/// What happened to an object; as text, `Service shop/web in us-east-1 changed`.
#[derive(Debug)]
pub(crate) struct Event {
    pub(crate) key: ObjectKey,
    /// The object that lists the cluster, such as an Argo CD Secret, if `key` identifies a cluster without a
    /// KubeFedCluster.
    entry: Option<ObjectKey>,
    pub(crate) is_gone: bool,
    /// Whether the object is in the namespace of the record that it has changed. A shared Gateway is not.
    pub(crate) is_in_record_namespace: bool,
    cause: Arc<str>,
}

impl Causes {
    /// Attributes all changes to the first of these clusters.
    pub(crate) fn of_clusters(clusters: &[ClusterName]) -> Self {
        let others = clusters.first().map_or_default(of_cluster);
        Self { others, ..Self::default() }
    }

    /// The cause of the changes that a dynamic update of a zone asks for.
    pub fn dynamic_update(apex: &OwnerName) -> String {
        format!("a dynamic update of {apex}")
    }

    /// Attributes all changes to a dynamic update of this zone.
    pub(crate) fn of_dynamic_update(apex: &OwnerName) -> Self {
        Self { updated_zone: Some(apex.clone()), ..Self::all(&Self::dynamic_update(apex)) }
    }

    /// The zone whose dynamic update caused the changes, if any.
    pub fn updated_zone(&self) -> Option<&OwnerName> {
        self.updated_zone.as_ref()
    }

    /// Attributes all changes to one cause.
    pub(crate) fn all(cause: &str) -> Self {
        Self { others: cause.into(), ..Self::default() }
    }

    /// Returns the cause under which publishers count a deletion of this name; see
    /// [`ChangedNames::names`](crate::ChangedNames::names). A level without targets has the cause of the level that it
    /// falls back to.
    pub(crate) fn of(&self, name: &OwnerName) -> Arc<str> {
        match self.names.get(name) {
            Some(event) => event.cause.clone(),
            None if self.others.is_empty() => {
                self.transition.as_deref().unwrap_or("time passed, or settings changed").into()
            }
            None => self.others.clone(),
        }
    }

    /// Describes the change to the record that owns this name, or to an object that it depends on, if there was one.
    pub fn event(&self, name: &OwnerName) -> Option<String> {
        self.names.get(name).map(ToString::to_string)
    }

    /// The object of [`Causes::event`].
    pub(super) fn object(&self, name: &OwnerName) -> Option<&ObjectKey> {
        self.names.get(name).map(|event| &event.key)
    }
}

impl Event {
    /// The same event, as the cause of a change of `record`.
    pub(crate) fn for_record(self, record: &RecordId) -> Self {
        Self { is_in_record_namespace: self.key.namespace == record.name.namespace, ..self }
    }

    pub(crate) fn new(key: ObjectKey, object: Option<&Object>, is_gone: bool) -> Self {
        Self { entry: entry(&key, object), is_gone, is_in_record_namespace: true, cause: cause(&key), key }
    }

    pub(crate) fn of(observation: &Observation) -> Self {
        Self::new(observation.key.clone(), observation.object.as_deref(), observation.object.is_none())
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.entry.as_ref().unwrap_or(&self.key), if self.is_gone { "is gone" } else { "changed" })
    }
}

fn entry(key: &ObjectKey, object: Option<&Object>) -> Option<ObjectKey> {
    if let Resource::Cluster(fact) = &object?.resource { fact.entry_key(&key.name) } else { None }
}

/// Returns the cause under which publishers count the changes that this object brings about.
pub(crate) fn cause(key: &ObjectKey) -> Arc<str> {
    match &key.scope {
        Scope::Member(cluster) => of_cluster(cluster),
        // A cluster that becomes unready counts separately from edits to other objects in the host cluster.
        Scope::Host if key.kind == ResourceKind::Cluster => of_cluster(&key.name),
        Scope::Host => "objects of the host".into(),
        Scope::World => "addresses of host names".into(),
    }
}

/// A cluster is one cause, whether it is unready or its objects are gone.
fn of_cluster(cluster: &ClusterName) -> Arc<str> {
    format!("cluster {cluster}").into()
}
