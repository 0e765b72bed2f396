//! The source-neutral values that records are computed from.
//!
//! An adapter (`kubefed.rs`) builds them on demand. They borrow from the stored observations, so no object is held twice.

use std::{collections::BTreeMap, sync::Arc};

use super::{ClusterName, ConditionStatus, LabelSelector, LoadBalancerItem, Object, ObjectRef, Origin, Timestamp};

/// A cluster listed in an inventory.
pub(crate) struct Cluster<'a> {
    pub(crate) source: ObjectRef,
    /// The inventory entry as observed.
    pub(crate) object: &'a Arc<Object>,
    pub(crate) namespace: &'a str,
    pub(crate) name: &'a ClusterName,
    pub(crate) readiness: Readiness,
    pub(crate) cordoned: bool,
    /// Whether the objects in the cluster are read directly.
    pub(crate) observed: bool,
}

/// A cluster's readiness according to its inventory.
#[derive(Clone, Copy)]
pub(crate) struct Readiness {
    pub(crate) status: ConditionStatus,
    /// When the status last changed, if known.
    pub(crate) since: Option<Timestamp>,
}

/// A request for DNS names that lead to a workload.
pub(crate) struct NameClaim<'a> {
    pub(crate) source: ObjectRef,
    pub(crate) origin: Option<&'a Origin>,
    /// The namespace that zones must admit.
    pub(crate) namespace: &'a str,
    /// The oldest claim wins a contested name.
    pub(crate) created: Option<Timestamp>,
    pub(crate) names: Names<'a>,
    /// The field of the source object that the names come from, for findings.
    pub(crate) names_field: &'static str,
    /// TTL in seconds, not yet validated; 0 selects the default.
    pub(crate) ttl: i64,
    /// Whether no record object asks for the names. They then yield to record objects, and need a Domain.
    pub(crate) is_discovered: bool,
}

/// The names of a claim, not yet validated.
#[derive(Clone, Copy)]
pub(crate) enum Names<'a> {
    /// A global name, and one name per region and availability zone.
    Levels(NameTemplate<'a>),
    /// Fully qualified names that all get the same addresses.
    Hosts(&'a [String]),
}

/// The variable parts of `service.namespace.domain-ref.svc[[.availability-zone].region].apex`.
#[derive(Clone, Copy)]
pub(crate) struct NameTemplate<'a> {
    pub(crate) service: &'a str,
    /// The Domain that supplies the apex.
    pub(crate) domain_ref: &'a Arc<str>,
    /// A name relative to the apex that becomes a CNAME to the global name.
    pub(crate) alias: Option<&'a str>,
}

/// One workload in one cluster.
pub(crate) struct Backends<'a> {
    /// The object that supplies the addresses.
    pub(crate) source: ObjectRef,
    /// Addresses and host names; `None` if the source object does not exist.
    pub(crate) addresses: Option<&'a [LoadBalancerItem]>,
    pub(crate) ready_endpoints: usize,
    pub(crate) total_endpoints: usize,
    /// Whether the addresses are excluded without a ready endpoint.
    pub(crate) requires_ready_endpoint: bool,
    /// False if the source of the backends takes traffic away from them.
    pub(crate) is_placed: bool,
}

/// The clusters that a workload is meant to run in.
pub(crate) struct Placement<'a> {
    pub(crate) source: ObjectRef,
    pub(crate) origin: Option<&'a Origin>,
    pub(crate) clusters: ClusterSelection<'a>,
}

/// A set of clusters.
#[derive(Clone, Copy)]
pub(crate) enum ClusterSelection<'a> {
    Named(&'a [ClusterName]),
    Matching(&'a LabelSelector),
}

impl<'a> Names<'a> {
    /// Returns the template if the names have region and availability-zone levels.
    pub(crate) fn template(self) -> Option<NameTemplate<'a>> {
        match self {
            Self::Levels(template) => Some(template),
            Self::Hosts(_) => None,
        }
    }
}

impl ClusterSelection<'_> {
    /// Whether the cluster with this name and these labels is in the set.
    pub(crate) fn includes(self, cluster: &str, labels: &BTreeMap<String, String>) -> bool {
        match self {
            Self::Named(names) => names.iter().any(|name| **name == *cluster),
            Self::Matching(selector) => selector.matches(labels),
        }
    }
}
