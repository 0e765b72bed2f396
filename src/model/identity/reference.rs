//! Typed references to source objects.

use std::{fmt, sync::Arc};

use super::{NamespacedName, ObjectKey, RecordId, ResourceKind};

/// The object that a value was derived from, or the subject of a diagnostic.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ObjectRef {
    /// One object of a supported kind.
    Object(ObjectKey),
    /// A record of a workload, which has no object of its own.
    Record(RecordId),
    /// All objects of the named resource in the host cluster, such as `Secret`.
    HostResource(Arc<str>),
    /// All objects of the named resource in the Karmada API server.
    KarmadaResource(Arc<str>),
    /// An object with a misspelt kind.
    UnknownKind {
        /// The kind as written.
        kind: Arc<str>,
        /// The object's namespace and name.
        name: NamespacedName,
    },
}

impl ObjectRef {
    /// Refers to a Domain in the host cluster.
    pub fn domain(namespace: &str, name: &str) -> Self {
        ObjectKey::host(ResourceKind::Domain, namespace, name).into()
    }

    /// Returns the key, if this refers to one object of a supported kind.
    pub fn key(&self) -> Option<&ObjectKey> {
        match self {
            Self::Object(key) => Some(key),
            Self::Record(_) | Self::HostResource(_) | Self::KarmadaResource(_) | Self::UnknownKind { .. } => None,
        }
    }

    /// Returns the record, if this refers to a record object or to a record of a workload.
    pub fn record(&self) -> Option<RecordId> {
        if let Self::Record(record) = self { Some(record.clone()) } else { RecordId::of(self.key()?) }
    }

    /// Returns the namespace and name, if this refers to one object.
    pub fn name(&self) -> Option<(&str, &str)> {
        match self {
            Self::Object(key) => Some((&key.namespace, &key.name)),
            Self::Record(RecordId { name, .. }) | Self::UnknownKind { name, .. } => Some((&name.namespace, &name.name)),
            Self::HostResource(_) | Self::KarmadaResource(_) => None,
        }
    }
}

impl From<ObjectKey> for ObjectRef {
    fn from(key: ObjectKey) -> Self {
        Self::Object(key)
    }
}

impl From<&ObjectKey> for ObjectRef {
    fn from(key: &ObjectKey) -> Self {
        Self::Object(key.clone())
    }
}

impl From<&RecordId> for ObjectRef {
    fn from(record: &RecordId) -> Self {
        record.object_key().map_or_else(|| Self::Record(record.clone()), Self::Object)
    }
}

impl fmt::Display for ObjectRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Object(key) => key.fmt(f),
            Self::Record(record) => record.fmt(f),
            Self::HostResource(resource) => write!(f, "{resource} in the host"),
            Self::KarmadaResource(resource) => write!(f, "{resource} in the Karmada API server"),
            Self::UnknownKind { kind, name } => write!(f, "{kind} {name}"),
        }
    }
}
