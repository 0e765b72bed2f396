//! Chooses the targets of a record in each cluster, before policies and drains apply.

use std::{collections::BTreeSet, net::IpAddr};

use mcdns_model::{
    ClusterName, Resource,
    steering::{Candidate, Chosen, ClusterTarget, Contribution, Loopback, Offer, Target, choose_in_view},
    traffic::ReportedPool,
};

use super::Evaluator;
use crate::{adapters::Workload, facts::ClusterState, store::Lookup};

impl<'a> Evaluator<'a> {
    /// Chooses the targets among the exports of a workload. With `all`, the result also lists clusters that have no
    /// export.
    pub(crate) fn choose_targets(&self, workload: Workload<'_>, all: bool) -> Chosen {
        let placement = workload.placement();
        let (pools, mut clusters) = (self.reported_pools(workload), workload.clusters());
        clusters.extend(pools.iter().map(|pool| &pool.cluster));
        let candidates = self.candidates(clusters, all, |cluster, state| {
            if !state.is_placed(cluster, placement.as_ref()) {
                return Offer::NotPlaced;
            }
            let export = match workload.export_in(cluster) {
                Lookup::Found(export) => export,
                Lookup::Absent => return Offer::Absent,
                Lookup::Unread => {
                    let pool = pools.iter().find(|pool| pool.cluster == *cluster).map(|pool| &pool.items[..]);
                    return pool
                        .or_else(|| workload.reported_in(cluster))
                        .map_or(Offer::Unobserved, Offer::LoadBalancer);
                }
            };
            match export.endpoints.filter(|endpoints| endpoints.ready == 0 && !export.allows_unready) {
                _ if !export.is_placed => Offer::NotPlaced,
                Some(_) if self.model.excludes(export.addresses) => Offer::NotPlaced,
                Some(endpoints) => Offer::NoReadyEndpoint { endpoints: endpoints.total },
                None => Offer::LoadBalancer(export.addresses),
            }
        });
        choose_in_view(&candidates, &self.model.host_addresses, self.loopback(), self.model.view)
    }

    /// The candidates among `clusters`, or among all; clusters that the host does not know are skipped.
    fn candidates<'r>(
        &self,
        clusters: BTreeSet<&ClusterName>,
        all: bool,
        offer: impl Fn(&ClusterName, &ClusterState) -> Offer<'r>,
    ) -> Vec<Candidate<'r>> {
        let candidate = |cluster: &ClusterName, state: &ClusterState| Candidate {
            cluster: cluster.clone(),
            standing: state.standing,
            offer: offer(cluster, state),
        };
        if all {
            self.facts.clusters().states.iter().map(|(cluster, state)| candidate(cluster, state)).collect()
        } else {
            let known = clusters.into_iter().filter_map(|cluster| self.facts.clusters().states.get_key_value(cluster));
            known.map(|(cluster, state)| candidate(cluster, state)).collect()
        }
    }

    pub(crate) fn loopback(&self) -> Loopback {
        if self.traffic.options.limits.allow_loopback { Loopback::Allowed } else { Loopback::Refused }
    }

    /// Returns the targets of a cluster that have addresses. A host name that is only partly in the view is replaced by
    /// its addresses, because an alias would lead to the others too.
    pub(crate) fn cluster_targets(&self, contribution: &Contribution) -> impl Iterator<Item = ClusterTarget> {
        let mut targets: Vec<(Target, BTreeSet<IpAddr>)> = Vec::new();
        for target in &contribution.targets {
            let mut all = target.addresses(&self.model.host_addresses).iter().map(IpAddr::to_canonical);
            let kept = all.clone().filter(|address| contribution.addresses.contains(address));
            if all.all(|address| self.model.has_address(address)) {
                targets.push((target.clone(), kept.collect()));
            } else {
                targets.extend(kept.map(|address| (Target::Address(address), [address].into())));
            }
        }
        let targets = targets.into_iter().filter(|(_, addresses)| !addresses.is_empty());
        targets.map(|(target, addresses)| ClusterTarget { cluster: contribution.cluster.clone(), target, addresses })
    }

    /// Returns the `status.pools` that stand in for clusters that are not read directly.
    pub(crate) fn reported_pools(&self, workload: Workload<'_>) -> &'a [ReportedPool] {
        let key = workload.record_id().filter(|key| self.traffic.policies.of(key).next().is_some());
        match key.and_then(|key| self.model.resource_at(&key.pools_key()?)) {
            Some((_, Resource::Pools(pools))) => pools,
            _ => &[],
        }
    }
}
