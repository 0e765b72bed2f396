//! How clusters, objects, workloads and records are identified.

mod inventory;
mod key;
mod kind;
mod kind_facts;
mod record;
mod reference;
pub(crate) mod source;
#[cfg(test)]
mod tests;
mod time;
mod workload;

use std::{cmp::Ordering, fmt, sync::Arc};

use serde::{Deserialize, Serialize};

pub use self::{
    inventory::Inventory,
    key::{EndpointId, ObjectKey},
    kind::{EndpointFamily, ResourceKind},
    kind_facts::{ReportField, RouteKind},
    record::{RecordId, RecordKind, Requester},
    reference::ObjectRef,
    time::{Timestamp, after},
    workload::{WorkloadKind, WorkloadRef},
};

/// The name of a cluster. Shared, because every member object carries it.
pub type ClusterName = Arc<str>;

/// The name of a site.
pub type SiteName = Arc<str>;

/// Where an object lives.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Scope {
    /// The cluster that holds the federation's own objects.
    Host,
    /// A member cluster.
    Member(ClusterName),
    /// Outside any cluster. Used for the addresses that host names resolve to.
    World,
}

/// Where the text of an object is, for findings.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Origin {
    /// The file's path. It begins with the directory of manifests as the user has named it, such as `fed/host/a.yaml`.
    pub file: Arc<str>,
    /// First line of the object, from 1.
    pub line: u32,
}

/// Namespace and name of a namespaced object.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct NamespacedName {
    /// Namespace.
    pub namespace: Arc<str>,
    /// Name within it.
    pub name: Arc<str>,
}

impl Ord for NamespacedName {
    fn cmp(&self, other: &Self) -> Ordering {
        compare_shared(&self.namespace, &other.namespace).then_with(|| compare_shared(&self.name, &other.name))
    }
}

impl PartialOrd for NamespacedName {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Compares two strings. Equal strings usually share their allocation (see [`crate::Interner`]), so comparing the
/// pointers first avoids reading them.
#[inline]
fn compare_shared(one: &Arc<str>, other: &Arc<str>) -> Ordering {
    if Arc::ptr_eq(one, other) { Ordering::Equal } else { one.as_bytes().cmp(other.as_bytes()) }
}

impl NamespacedName {
    /// The name `name` in `namespace`.
    pub fn new(namespace: &str, name: &str) -> Self {
        Self { namespace: namespace.into(), name: name.into() }
    }
}

impl fmt::Display for NamespacedName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

/// Compares two names, each with whether a qualifier follows it. A qualifier, such as the kind in `web@Service`, sorts
/// like the character `@`.
///
/// This order decides between objects of equal age that claim one DNS name. Changing it would move traffic.
fn compare_names(one: (&str, bool), other: (&str, bool)) -> Ordering {
    let shared = one.0.len().min(other.0.len());
    let next = |(name, is_qualified): (&str, bool)| {
        (name.as_bytes().get(shared).copied().or(is_qualified.then_some(b'@')), name.len())
    };
    one.0.as_bytes()[..shared].cmp(&other.0.as_bytes()[..shared]).then_with(|| next(one).cmp(&next(other)))
}
