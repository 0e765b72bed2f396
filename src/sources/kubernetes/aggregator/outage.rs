//! Reports the members that cannot be contacted while the host cluster is down, and *renews* their health afterwards:
//! unready members are probed at once instead of at the next period.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{ClusterName, Resource, ResourceKind, Unreadable};
use tokio::sync::mpsc;

use super::Aggregator;
use crate::kubernetes::{ClusterReport, Report};

const UNREAD_INVENTORY: &str = "its address and credentials are in an inventory that has not been read since the start";

/// The state of a host outage and of the recovery.
#[derive(Default)]
pub(super) struct Outage {
    /// The members whose requested probes are still running.
    renewing: BTreeSet<ClusterName>,
    waiting: Vec<mpsc::Sender<()>>,
    /// The members that have been reported as not contacted.
    marked: BTreeSet<ClusterName>,
}

impl Aggregator {
    /// Probes the unready members at once.
    pub(super) fn renew_health(&mut self, done: mpsc::Sender<()>) {
        let unready = self.members.iter().filter(|(_, member)| member.renew_health());
        self.outage.renewing.extend(unready.map(|(name, _)| Arc::clone(name)));
        self.outage.waiting.push(done);
        self.end_renewal(None);
    }

    /// Stops waiting for a member's probes. Once none are pending, the next batch completes the request.
    pub(super) fn end_renewal(&mut self, member: Option<&ClusterName>) {
        self.outage.renewing.retain(|name| Some(name) != member);
        if self.outage.renewing.is_empty() {
            self.pending.renewals.append(&mut self.outage.waiting);
        }
    }

    /// Reports the members that are known only from the state directory. They cannot be contacted, because their
    /// credentials are never saved there.
    pub(super) fn report_uncontacted(&mut self, report: &mut Report) {
        if !self.first_sent || self.options.host_only {
            return;
        }
        for name in self.retained.keys().filter(|name| !self.entries.contains_key(*name)) {
            let Some((_, object)) = self.inventories.chosen(name) else { continue };
            let misconfigured = Some(UNREAD_INVENTORY.to_owned());
            report.members.insert(Arc::clone(name), ClusterReport { misconfigured, ..ClusterReport::default() });
            if let Resource::Cluster(fact) = &object.resource
                && self.outage.marked.insert(Arc::clone(name))
            {
                let message = format!("mcdns cannot read this cluster: {UNREAD_INVENTORY}").into();
                let (mut fact, why) = (fact.clone(), Unreadable { reason: "InventoryUnread".into(), message });
                fact.unreadable = [(ResourceKind::Service, why.clone()), (ResourceKind::Ingress, why)].into();
                let object = Arc::new(object.with_resource(Resource::Cluster(fact)));
                self.pending.observations.insert(self.inventories.cluster_key(name), Some(object));
            }
        }
    }
}
