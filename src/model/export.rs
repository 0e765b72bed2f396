//! What adapters produce from the resources of each system.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use crate::{
    ClusterName, LoadBalancerItem, NamespacedName, discovery::SourceKind, traffic::TrafficPolicy, view::ViewNames,
};

/// What one workload offers to one record in one cluster. A stored export owns its addresses, and others borrow them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Export<A = Vec<LoadBalancerItem>> {
    /// The system that it comes from.
    pub source: SourceKind,
    /// The cluster, or the pool outside the clusters.
    pub cluster: ClusterName,
    /// Addresses and host names.
    pub addresses: A,
    /// `None` if its endpoints are not counted.
    pub endpoints: Option<EndpointCount>,
    /// Whether the addresses are used although no counted endpoint is ready.
    pub allows_unready: bool,
    /// False keeps the cluster out of the record, whatever other objects export there.
    pub is_placed: bool,
    /// TTL in seconds, not yet validated; 0 selects the default.
    pub ttl: i64,
    /// The field that the name comes from, for findings.
    pub field: &'static str,
    /// Set if the source weighs its exports unequally. One ready endpoint of another source counts as 100.
    pub weight: Option<u32>,
    /// Set if `cluster` names a pool outside the clusters.
    pub outside: Option<Box<Outside>>,
    /// The key of the annotation that the addresses come from, if any.
    pub target_annotation: Option<Arc<str>>,
    /// Set for a route or an Ingress in a member, and for a template that has no backend Service.
    pub forwarding: Option<Arc<Forwarding>>,
    /// The views that it is confined to; `None` for all.
    pub views: Option<ViewNames>,
}

/// How a route or an Ingress forwards the requests for one host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Forwarding {
    /// The Gateways that have accepted it. They are only compared; outside the Gateway API, their names start with
    /// the source and a colon.
    pub gateways: BTreeSet<NamespacedName>,
    /// The addresses that controllers report. Unlike annotated ones, its author cannot choose them.
    pub load_balancers: BTreeSet<LoadBalancerItem>,
    /// The backend Services whose endpoints are counted.
    pub services: BTreeMap<NamespacedName, EndpointCount>,
}

/// Where a pool outside the clusters is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outside {
    /// Its region.
    pub region: Option<Arc<str>>,
    /// Its availability zone.
    pub availability_zone: Option<Arc<str>>,
}

/// How another system routes the clients of one cluster to a workload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientPolicy {
    /// Describes the object that it comes from.
    pub source: String,
    /// Only its tiers and static weights apply.
    pub policy: Arc<TrafficPolicy>,
    /// The pools that the clients may get; `None` for all.
    pub pools: Option<BTreeSet<ClusterName>>,
}

impl ClientPolicy {
    /// Whether the clients may get this pool.
    pub fn allows(&self, pool: &ClusterName) -> bool {
        self.pools.as_ref().is_none_or(|pools| pools.contains(pool))
    }
}

/// The endpoints behind an export.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct EndpointCount {
    /// How many are ready.
    pub ready: usize,
    /// How many there are.
    pub total: usize,
}

impl std::iter::Sum for EndpointCount {
    fn sum<I: Iterator<Item = Self>>(counts: I) -> Self {
        counts.fold(Self::default(), |sum, one| Self {
            ready: sum.ready.saturating_add(one.ready),
            total: sum.total.saturating_add(one.total),
        })
    }
}

impl Export {
    /// Returns a copy that borrows the addresses.
    pub fn borrowed(&self) -> Export<&[LoadBalancerItem]> {
        let Self { source, endpoints, allows_unready, is_placed, ttl, field, weight, .. } = *self;
        Export {
            source,
            cluster: self.cluster.clone(),
            addresses: &self.addresses,
            endpoints,
            allows_unready,
            is_placed,
            ttl,
            field,
            weight,
            outside: self.outside.clone(),
            target_annotation: self.target_annotation.clone(),
            forwarding: self.forwarding.clone(),
            views: self.views.clone(),
        }
    }
}

impl<A> Export<A> {
    /// An export that is placed, needs no endpoint and has the default TTL.
    pub fn new(source: SourceKind, cluster: ClusterName, addresses: A) -> Self {
        Self {
            source,
            cluster,
            addresses,
            endpoints: None,
            allows_unready: false,
            is_placed: true,
            ttl: 0,
            field: "metadata.name",
            weight: None,
            outside: None,
            target_annotation: None,
            forwarding: None,
            views: None,
        }
    }
}
