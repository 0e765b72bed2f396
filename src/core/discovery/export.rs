//! What adapters produce, and how that is merged into one record.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::SourceKind;
use crate::{
    model::{ClusterName, LoadBalancerItem, Object, ObjectKey},
    traffic::TrafficPolicy,
};

/// What one object contributes to one record in one cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Export {
    pub(crate) source: SourceKind,
    pub(crate) cluster: ClusterName,
    /// Addresses and host names.
    pub(crate) addresses: Vec<LoadBalancerItem>,
    /// `None` if the addresses are used without a ready endpoint.
    pub(crate) endpoints: Option<EndpointCount>,
    /// False keeps the cluster out of the record, whatever other objects export there.
    pub(crate) is_placed: bool,
    /// TTL in seconds, not yet validated; 0 selects the default.
    pub(crate) ttl: i64,
    /// The field that the name comes from, for findings.
    pub(crate) field: &'static str,
    /// Set if the source weighs its exports unequally. One ready endpoint of another source counts as 100.
    pub(crate) weight: Option<u32>,
    /// Set if `cluster` names a pool outside the clusters.
    pub(crate) outside: Option<Box<Outside>>,
}

/// Where a pool outside the clusters is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Outside {
    pub(crate) region: Option<Arc<str>>,
    pub(crate) availability_zone: Option<Arc<str>>,
}

/// How another system routes the clients of one cluster to a workload.
#[derive(Debug)]
pub(crate) struct ClientPolicy {
    /// Describes the object that it comes from.
    pub(crate) source: String,
    /// Only its tiers and static weights apply.
    pub(crate) policy: Arc<TrafficPolicy>,
    /// The pools that the clients may get; `None` for all.
    pub(crate) pools: Option<BTreeSet<ClusterName>>,
}

impl ClientPolicy {
    pub(crate) fn allows(&self, pool: &ClusterName) -> bool {
        self.pools.as_ref().is_none_or(|pools| pools.contains(pool))
    }
}

/// The endpoints behind an export.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct EndpointCount {
    pub(crate) ready: usize,
    pub(crate) total: usize,
}

/// An export with the object that it was derived from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Exported {
    pub(crate) key: ObjectKey,
    pub(crate) object: Arc<Object>,
    pub(crate) export: Export,
}

/// A discovered record: all exports for one workload and host.
#[derive(Debug, Clone, Default)]
pub(crate) struct Discovered {
    /// The Domain of three-level names.
    pub(crate) domain: Arc<str>,
    /// The host; `None` for three-level names.
    pub(crate) host: Option<String>,
    /// By cluster, each sorted by source and object. No list is empty.
    pub(crate) clusters: BTreeMap<ClusterName, Vec<Exported>>,
}

impl Export {
    /// An export that is placed, needs no endpoint and has the default TTL.
    pub(crate) fn new(source: SourceKind, cluster: ClusterName, addresses: Vec<LoadBalancerItem>) -> Self {
        Self {
            source,
            cluster,
            addresses,
            endpoints: None,
            is_placed: true,
            ttl: 0,
            field: "metadata.name",
            weight: None,
            outside: None,
        }
    }
}

impl Discovered {
    pub(crate) fn exports(&self) -> impl Iterator<Item = &Exported> {
        self.clusters.values().flatten()
    }

    /// The export of the oldest object, which gives the record its age and its place in findings.
    pub(crate) fn oldest(&self) -> Option<&Exported> {
        self.exports().min_by_key(|one| (one.object.created.is_none(), one.object.created))
    }

    /// The lowest TTL that is set, or 0.
    pub(crate) fn ttl(&self) -> i64 {
        self.exports().map(|one| one.export.ttl).filter(|ttl| *ttl != 0).min().unwrap_or(0)
    }

    /// The export that counts in a cluster: one that is not placed, else the first that has addresses.
    pub(crate) fn in_cluster(&self, cluster: &ClusterName) -> Option<&Exported> {
        let exports = self.clusters.get(cluster)?.iter();
        exports.min_by_key(|Exported { export, .. }| (export.is_placed, export.addresses.is_empty()))
    }

    pub(super) fn insert(&mut self, exported: Exported) {
        let exports = self.clusters.entry(exported.export.cluster.clone()).or_default();
        let rank = (exported.export.source, &exported.key);
        let position = exports.partition_point(|other| (other.export.source, &other.key) <= rank);
        exports.reserve_exact(1);
        exports.insert(position, exported);
    }

    /// Removes what an object exports in a cluster.
    pub(super) fn remove(&mut self, key: &ObjectKey, cluster: &ClusterName) {
        let Some(exports) = self.clusters.get_mut(cluster) else { return };
        exports.retain(|one| one.key != *key);
        if exports.is_empty() {
            self.clusters.remove(cluster);
        }
    }
}
