//! Finds the precise reason for which a cluster supplies no address to a record. The decision needs to know only that
//! it supplies none.
//!
//! An *export* is what a workload offers in one cluster: its addresses and its endpoint counts.

use mcdns_model::{
    ClusterName, LoadBalancerItem, RecordId,
    export::{Export, MissingAddress},
    member::ClusterPhase,
    traffic::{Exclusion, PoolState},
    view::ViewNames,
};

use super::Evaluator;
use crate::{adapters::Workload, store::Lookup};

impl Evaluator<'_> {
    /// Returns [`Pool::missing`](mcdns_model::traffic::Pool::missing) for a pool that is excluded. `export` is the one
    /// that the pool was built from.
    pub(super) fn why_missing(
        &self,
        workload: Workload<'_>,
        cluster: &ClusterName,
        exclusion: Exclusion,
        export: Option<&Export<&[LoadBalancerItem]>>,
    ) -> Option<PoolState> {
        match exclusion {
            Exclusion::NotPlaced => self.why_outside_view(workload, cluster),
            Exclusion::Absent => self.why_outside_view(workload, cluster).or(Some(why_absent(workload, cluster))),
            _ => export.and_then(why_without_address),
        }
    }

    /// Returns the state of a cluster in which a record has no pool; `None` if the workload has an export there.
    pub(crate) fn state_without_pool(
        &self,
        key: &RecordId,
        cluster: &ClusterName,
        phase: ClusterPhase,
    ) -> Option<PoolState> {
        let workload = self.model.workload(key)?;
        let absence = match workload.export_in(cluster) {
            Lookup::Found(_) => return None,
            Lookup::Absent => Some(why_absent(workload, cluster)),
            Lookup::Unread => None,
        };
        Some(match absence {
            Some(state) if state == PoolState::HostnameMissing || !self.facts.may_lack_targets(key) => state,
            _ if phase.is_unready() => PoolState::ClusterUnready,
            _ => PoolState::Unobserved,
        })
    }

    fn why_outside_view(&self, workload: Workload<'_>, cluster: &ClusterName) -> Option<PoolState> {
        self.model.view?;
        let stored: Vec<_> = workload.stored_exports().filter(|one| one.export.cluster == *cluster).collect();
        if !self.model.admits_all(stored.iter().copied()) {
            let is_unknown = stored.iter().all(|one| one.export.views == Some(ViewNames::default()));
            return Some(if is_unknown { PoolState::ViewsUnknown } else { PoolState::ConfinedToOtherViews });
        }
        let items = match (stored.first(), workload.export_in(cluster)) {
            (Some(one), _) => &one.export.addresses,
            (None, Lookup::Found(export)) => export.addresses,
            (None, _) => workload.reported_in(cluster)?,
        };
        self.model.excludes(cluster, items).then_some(PoolState::AddressesOutsideView)
    }
}

fn why_absent(workload: Workload<'_>, cluster: &ClusterName) -> PoolState {
    if workload.omits_hostname_in(cluster) {
        return PoolState::HostnameMissing;
    }
    workload.shared_host().map_or(PoolState::Absent, |host| host.state_without_export(cluster))
}

fn why_without_address(export: &Export<&[LoadBalancerItem]>) -> Option<PoolState> {
    if !export.addresses.is_empty() || export.is_direct() {
        return None;
    }
    match export.without_address {
        MissingAddress::Pending => Some(PoolState::AddressPending),
        MissingAddress::NotExposed => Some(PoolState::NoExternalAddress),
        MissingAddress::Other => None,
    }
}
