//! Stores the record sets of a host name whose objects have the routing annotations of external-dns.
//!
//! An *export* is what one object contributes to a record in one cluster, mainly its addresses and its count of ready
//! endpoints.

use std::sync::Arc;

use mcdns_model::{ClusterName, Routing, collections::SortedMap, discovery::RoutingKind};

use super::Exported;

/// How the objects of a host name divide its traffic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RoutedHost {
    /// The kinds of routing that the objects ask for, by the age of their oldest object. `None` stands for no routing.
    /// The index of a kind is its *rank*, and a later rank is used only while no earlier one can serve.
    pub(crate) kinds: Vec<Option<RoutingKind>>,
    /// Sorted by the age of their objects.
    pub(crate) sets: Vec<HostSet>,
    /// The rank of the sets that each cluster answers with.
    pub(crate) ranks: SortedMap<ClusterName, usize>,
}

/// The objects in one cluster that have the same routing annotations, or none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct HostSet {
    /// `None` for objects without routing. The identifier is unique among the clusters.
    pub(crate) routing: Option<Arc<Routing>>,
    pub(crate) rank: usize,
    /// The combined export of the objects.
    pub(crate) exported: Exported,
    /// Whether no other set of its cluster is in a better state.
    pub(crate) is_best_in_cluster: bool,
}

impl HostSet {
    pub(crate) fn cluster(&self) -> &ClusterName {
        &self.exported.export.cluster
    }
}
