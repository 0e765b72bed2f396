//! The identity of records.
//!
//! A Service's *three-level names* are its global, region and availability-zone names. *Host* means a host name here,
//! except in "the host" that stores record objects.

use std::{cmp::Ordering, fmt, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{NamespacedName, ObjectKey, ResourceKind, Scope, WorkloadKind, WorkloadRef, compare_names};

/// The two kinds of record objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum RecordKind {
    /// IngressDNSRecord.
    Ingress,
    /// ServiceDNSRecord.
    Service,
}

/// Identifies a *record*: DNS names that lead to the same backends.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct RecordId {
    /// The namespace and name of the record object or the workload.
    pub name: NamespacedName,
    /// What asks for the names.
    pub requester: Requester,
}

/// What asks for the names of a record.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Requester {
    /// A record object in the host.
    Object(RecordKind),
    /// A discovered workload. It has one record for its three-level names, and one for each host.
    Workload {
        /// Its kind.
        kind: WorkloadKind,
        /// The host in lower case, not yet validated; `None` for the three-level names.
        host: Option<Arc<str>>,
    },
}

impl RecordId {
    /// Identifies a record object.
    pub fn object(kind: RecordKind, name: NamespacedName) -> Self {
        Self { name, requester: Requester::Object(kind) }
    }

    /// Identifies one host of a workload or, without a host, its three-level names.
    pub fn of_workload(workload: &WorkloadRef, host: Option<&str>) -> Self {
        let requester = Requester::Workload { kind: workload.kind, host: host.map(Arc::from) };
        Self { name: workload.name.clone(), requester }
    }

    /// Returns the record of a record object; `None` for any other key.
    pub fn of(key: &ObjectKey) -> Option<Self> {
        let kind = match key.kind {
            ResourceKind::ServiceRecord => RecordKind::Service,
            ResourceKind::IngressRecord => RecordKind::Ingress,
            _ => return None,
        };
        Some(Self::object(kind, key.namespaced_name()))
    }

    /// Returns the host of a route or a discovered Ingress. A proxy serves these kinds, and can divide a host by path.
    pub fn routed_host(&self) -> Option<&Arc<str>> {
        if self.workload_kind() == WorkloadKind::Service { None } else { self.host() }
    }

    /// Returns the workload that asks for the names; `None` for a record object.
    pub fn workload(&self) -> Option<WorkloadRef> {
        let Requester::Workload { kind, .. } = self.requester else { return None };
        Some(WorkloadRef { kind, name: self.name.clone() })
    }

    /// Returns the ID that stands for all records of its workload. A record object stands for itself.
    #[must_use]
    pub fn without_host(&self) -> Self {
        self.workload().map_or_else(|| self.clone(), |workload| Self::of_workload(&workload, None))
    }

    /// Returns the host, if the record is one host of a workload.
    pub fn host(&self) -> Option<&Arc<str>> {
        if let Requester::Workload { host, .. } = &self.requester { host.as_ref() } else { None }
    }

    /// Returns the kind of the objects in the members.
    pub fn workload_kind(&self) -> WorkloadKind {
        match self.requester {
            Requester::Object(RecordKind::Service) => WorkloadKind::Service,
            Requester::Object(RecordKind::Ingress) => WorkloadKind::Ingress,
            Requester::Workload { kind, .. } => kind,
        }
    }

    /// The Kubernetes kind that users know the record by.
    pub fn kind_name(&self) -> &'static str {
        match self.requester {
            Requester::Object(RecordKind::Service) => ResourceKind::ServiceRecord.as_str(),
            Requester::Object(RecordKind::Ingress) => ResourceKind::IngressRecord.as_str(),
            Requester::Workload { kind, .. } => kind.as_str(),
        }
    }

    /// Returns the key of its record object, if it has one.
    pub fn object_key(&self) -> Option<ObjectKey> {
        let kind = self.by_object_kind(ResourceKind::ServiceRecord, ResourceKind::IngressRecord)?;
        Some(kind.key(Scope::Host, &self.name))
    }

    /// Returns the key of `status.pools` of its record object.
    pub fn pools_key(&self) -> Option<ObjectKey> {
        let kind = self.by_object_kind(ResourceKind::ServicePools, ResourceKind::IngressPools)?;
        Some(kind.key(Scope::Host, &self.name))
    }

    /// Returns the name of the DNSEndpoint of its record object, in the same namespace. For a workload, see
    /// [`WorkloadRef::endpoint_name`].
    pub fn endpoint_name(&self) -> Option<String> {
        Some(format!("{}-{}", self.by_object_kind("service", "ingress")?, self.name.name))
    }

    /// Returns the name of the record's DNSEndpoint in the system namespace. A record object uses this name only while
    /// the object exists only at other sites.
    pub fn system_endpoint_name(&self) -> String {
        super::workload::system_endpoint_name(self.kind_name(), &self.name)
    }

    /// Parses the [`RecordId::system_endpoint_name`] of a record object. If that name was shortened, the result is not
    /// the original record.
    pub fn of_system_endpoint(endpoint: &str) -> Option<Self> {
        let (kind, rest) = match endpoint.strip_prefix("mcdns.")?.split_once('.')? {
            ("servicednsrecord", rest) => (RecordKind::Service, rest),
            ("ingressdnsrecord", rest) => (RecordKind::Ingress, rest),
            _ => return None,
        };
        rest.split_once('.').map(|(namespace, name)| Self::object(kind, NamespacedName::new(namespace, name)))
    }

    /// Whether this is the [`RecordId::system_endpoint_name`] of any record.
    pub fn is_system_endpoint(endpoint: &str) -> bool {
        WorkloadRef::of_endpoint(endpoint).is_some() || Self::of_system_endpoint(endpoint).is_some()
    }

    fn by_object_kind<T>(&self, service: T, ingress: T) -> Option<T> {
        match self.requester {
            Requester::Object(RecordKind::Service) => Some(service),
            Requester::Object(RecordKind::Ingress) => Some(ingress),
            Requester::Workload { .. } => None,
        }
    }

    /// Compares by namespace, name and kind. This order decides between records of equal age that ask for the same DNS
    /// name.
    pub fn compare_by_name(&self, other: &Self) -> Ordering {
        let by_name = super::compare_shared(&self.name.namespace, &other.name.namespace).then_with(|| {
            compare_names(
                (&self.name.name, self.qualifier().is_some()),
                (&other.name.name, other.qualifier().is_some()),
            )
        });
        by_name.then_with(|| (self.qualifier(), self.shape()).cmp(&(other.qualifier(), other.shape())))
    }

    pub(crate) fn qualifier(&self) -> Option<(&'static str, Option<&str>)> {
        let Requester::Workload { kind, host } = &self.requester else { return None };
        Some((kind.as_str(), host.as_deref()))
    }

    /// The kind of record object that has names like this record's.
    pub(crate) fn shape(&self) -> RecordKind {
        match self.requester {
            Requester::Object(kind) => kind,
            Requester::Workload { host: None, .. } => RecordKind::Service,
            Requester::Workload { host: Some(_), .. } => RecordKind::Ingress,
        }
    }
}

/// Records with hosts come first. The hosts of one workload are adjacent.
impl Ord for RecordId {
    fn cmp(&self, other: &Self) -> Ordering {
        self.shape().cmp(&other.shape()).then_with(|| self.compare_by_name(other))
    }
}

impl PartialOrd for RecordId {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for RecordId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind_name(), self.name)?;
        self.host().map_or(Ok(()), |host| write!(f, " ({host})"))
    }
}
