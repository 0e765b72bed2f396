//! Answers from zones that have a view for each cluster.
//!
//! In a Multi-Cluster Services zone such as `clusterset.local`, each cluster imports a Service under its own addresses.
//! A *view* holds one cluster's version of the zone, and the source address of a query selects it. Clients outside the
//! known clusters get the default view.

use std::net::IpAddr;

use mcdns_dns::RecordType;
use mcdns_zone::{AuthoritativeZone, ClientView, Requester, Views};

use super::chain::{Chain, Step};
use crate::{rcode::SERVFAIL, request::HEADER};

impl Chain<'_, '_> {
    /// The source address of the query, whether or not it has a client subnet.
    pub(super) fn source_address(&self) -> IpAddr {
        match self.requester {
            Requester::Source(source) => source.ip(),
            Requester::Subnet(_) => self.scratch.steering.chooser.source(),
        }
    }

    /// Writes the answer of the client's view. The SOA record and the setting for address rotation come from `zone`,
    /// not from the view.
    #[inline(never)]
    pub(super) fn step_cluster_view(
        &mut self,
        zone: &AuthoritativeZone,
        apex: usize,
        offset: usize,
        record_type: RecordType,
    ) -> Step {
        let Some(view) = zone.seen_from(self.snapshot.clients(), self.source_address(), self.name, apex) else {
            if offset == HEADER {
                self.zone = zone.tag();
            }
            return Step::Done(SERVFAIL);
        };
        self.step_by(&view.lookup(self.name, apex, record_type), zone, apex, offset, record_type)
    }

    /// Answers while the data of the default view is not loaded yet. Returns `None` unless the client's cluster has its
    /// own view, and that view is loaded.
    pub(super) fn step_own_view(
        &mut self,
        views: &Views,
        apex: usize,
        offset: usize,
        record_type: RecordType,
    ) -> Option<Step> {
        match views.select(self.snapshot.clients(), self.source_address(), self.name, apex) {
            ClientView::Own(view) => Some(self.step_cluster_view(view, apex, offset, record_type)),
            ClientView::Default | ClientView::Unread => None,
        }
    }
}
