//! Determines whether a record has addresses in a view.
//!
//! For example, a public and a private Ingress of one namespace may ask for the same name. In each view, the one that
//! has addresses there gets it.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{ClusterName, LoadBalancerItem, collections::CollectBTree as _};

use super::{Context, compute::ComputedRecord};
use crate::{
    adapters::Workload,
    store::{IfDown, Lookup, host_names},
    traffic::ClusterResult,
};

/// Whether a record has addresses in a view. Within one namespace, a name that several records ask for goes to the one
/// with the earlier variant.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Presence {
    /// The record has an address in the view, healthy or not. Without a view, as when all views are computed together,
    /// every record counts as present.
    #[default]
    Present,
    /// The record has an unresolved host name, which may yield an address in the view.
    Unresolved,
    /// The record has no address yet.
    Empty,
    /// The record's addresses are in other views.
    Elsewhere,
}

impl<'a> Context<'a> {
    /// Classifies a record whose targets have been chosen.
    pub(super) fn presence(&self, workload: Workload<'_>, computed: &ComputedRecord) -> Presence {
        let clusters = &computed.traffic.clusters;
        let is_inside = |one: &ClusterResult| match one.export(workload) {
            Lookup::Found(export) => self.model.has_any(one.name(), export.addresses) == Some(true),
            _ => false,
        };
        let has_address = |one: &ClusterResult| match one.pool.unready_endpoints() {
            Some(_) => is_inside(one),
            None => !one.load_balancer.addresses.is_empty(),
        };
        if self.model.view.is_none()
            || clusters.iter().any(has_address)
            || computed.traffic.general.pools.iter().any(|pool| !pool.targets.is_empty())
        {
            Presence::Present
        } else if clusters.iter().flat_map(|one| &one.load_balancer.targets).any(|target| self.model.is_unread(target))
        {
            Presence::Unresolved
        } else if clusters.iter().any(|one| !one.is_placed()) {
            Presence::Elsewhere
        } else {
            Presence::Empty
        }
    }

    /// Returns the host names whose addresses decide which load balancers of a workload count.
    pub(super) fn deciding_hosts(&self, workload: Workload<'a>) -> BTreeSet<Arc<str>> {
        if self.model.view.is_none() && !workload.has_alternatives() && workload.shared_host().is_none() {
            return BTreeSet::new();
        }
        let mut all = self.load_balancers(workload);
        let pooled = workload.shared_host().into_iter().flat_map(|shared| shared.pooled.exports());
        all.extend(pooled.map(|one| (&one.export.cluster, &one.export.addresses[..])));
        all.into_iter()
            .flat_map(|(cluster, items)| host_names(&self.model.resolve(cluster, items, IfDown::Local).items))
            .collect_btree()
    }

    /// Returns the load balancers in the objects of a workload, as written.
    pub(super) fn load_balancers(&self, workload: Workload<'a>) -> Vec<(&'a ClusterName, &'a [LoadBalancerItem])> {
        let mut all: Vec<_> =
            workload.stored_exports().map(|one| (&one.export.cluster, &one.export.addresses[..])).collect();
        if all.is_empty() {
            for cluster in workload.clusters() {
                if let Lookup::Found(export) = workload.written_export_of(cluster, None) {
                    all.push((cluster, export.addresses));
                }
            }
        }
        all.extend(workload.reported().iter().map(|(cluster, items)| (cluster, &items[..])));
        if let Some(key) = workload.record_id() {
            all.extend(self.evaluator().reported_pools(&key).iter().map(|pool| (&pool.cluster, &pool.items[..])));
        }
        all
    }
}
