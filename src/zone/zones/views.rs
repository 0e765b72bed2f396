//! Some names, such as those of multi-cluster Services, have a different answer in each cluster. This module keeps a
//! version of the names below `svc.<apex>` for the clients in each cluster. These *views* are distinct from the
//! split-horizon views of `serve.views`.
//!
//! The zone's own content is the default view. A client's cluster follows from the source address of its query, never
//! from a client subnet option, so an answer is valid for all clients of the resolver that asked (scope 0).

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use mcdns_dns::{OwnerName, Soa};
use mcdns_model::ClusterName;

use super::{AuthoritativeZone, Elsewhere, OtherQuestion, OtherZone, QueryName, Records, Verdict, ZonePatch};
use crate::clients::ClientMap;

/// The label below the apex at which views begin, in wire format.
const ROOT: &[u8] = b"\x03svc";

/// The views of one zone. A clone shares their names.
///
/// As an [`OtherZone`], it stands in for a zone whose default view has not been read, and fails every query.
#[derive(Debug, Clone)]
pub struct Views {
    /// What every view starts from.
    empty: Arc<AuthoritativeZone>,
    clusters: BTreeMap<ClusterName, ClusterView>,
}

#[derive(Debug, Clone)]
struct ClusterView {
    names: Arc<AuthoritativeZone>,
    state: ViewState,
}

/// What the clients in a cluster get.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ViewState {
    /// The default view.
    Default,
    /// Queries fail, because the cluster has not been read. The addresses of another cluster may be unreachable from
    /// this one, or belong to something else there.
    Unread,
    /// The cluster's own names.
    Own,
}

/// The names that answer one client.
#[derive(Debug, Clone, Copy)]
pub enum ClientView<'a> {
    /// Those of the zone.
    Default,
    /// None: the client's cluster has not been read.
    Unread,
    /// Those of the client's cluster.
    Own(&'a AuthoritativeZone),
}

impl Views {
    /// Views of a zone that has no cluster yet.
    pub fn new(apex: &OwnerName, soa: &Soa) -> Self {
        Self { empty: Arc::new(AuthoritativeZone::new(apex, soa)), clusters: BTreeMap::new() }
    }

    /// Changes the view of a cluster. Each RRset must fit into a message.
    pub fn change(&mut self, cluster: ClusterName, state: ViewState, patch: &ZonePatch) {
        let mut names = self.clusters.remove(&cluster).map_or_else(|| Arc::clone(&self.empty), |view| view.names);
        if !patch.names.is_empty() {
            Arc::make_mut(&mut names).change(patch);
        }
        // The apex counts as a node.
        if state != ViewState::Default || names.node_count() > 1 {
            self.clusters.insert(cluster, ClusterView { names, state });
        }
    }

    /// Selects the view for a query from `source`. `apex` is as in [`AuthoritativeZone::lookup`].
    pub fn select(&self, clients: &ClientMap, source: IpAddr, name: &QueryName, apex: usize) -> ClientView<'_> {
        if apex == 0 || name.part(apex - 1..apex) != ROOT {
            return ClientView::Default;
        }
        // A dual-stack socket reports IPv4 clients as mapped addresses.
        match clients.cluster_of(source.to_canonical()).0.and_then(|cluster| self.clusters.get(cluster)) {
            Some(ClusterView { names, state: ViewState::Own }) => ClientView::Own(names),
            Some(ClusterView { state: ViewState::Unread, .. }) => ClientView::Unread,
            _ => ClientView::Default,
        }
    }
}

impl OtherZone for Views {
    fn apex(&self) -> &OwnerName {
        self.empty.apex()
    }

    fn soa(&self) -> &Soa {
        self.empty.soa()
    }

    fn answer(&self, _: &OtherQuestion<'_>, _: &mut dyn Elsewhere, _: &mut Records) -> Verdict {
        Verdict::Failure
    }

    fn views(&self) -> Option<&Views> {
        Some(self)
    }
}

impl AuthoritativeZone {
    /// True if its answers may depend on the cluster of the client.
    pub fn has_views(&self) -> bool {
        self.views.is_some()
    }

    /// Returns the names that answer a query from `source`: those of this zone, or of one of its views. `None` if the
    /// query must fail.
    pub fn seen_from(&self, clients: &ClientMap, source: IpAddr, name: &QueryName, apex: usize) -> Option<&Self> {
        match self.views.as_ref().map_or(ClientView::Default, |views| views.select(clients, source, name, apex)) {
            ClientView::Default => Some(self),
            ClientView::Unread => None,
            ClientView::Own(names) => Some(names),
        }
    }
}
