//! Chooses the targets of a record in each cluster, before policies and drains apply.

use std::{collections::BTreeSet, net::IpAddr};

use mcdns_model::{
    ClusterName, LoadBalancerItem, Resource,
    discovery::SourceKind,
    export::Export,
    health::Standing,
    steering::{Candidate, Chosen, ClusterTarget, Contribution, Loopback, Offer, Target, choose_in_view},
    traffic::ReportedPool,
};

use super::Evaluator;
use crate::{
    adapters::Workload,
    facts::ClusterState,
    store::{IfDown, Lookup, Resolved},
};

/// What a cluster has for a record.
enum Supply<'a> {
    Nothing(Offer<'a>),
    /// Its load balancer, and the part of it that works if that is less.
    LoadBalancer(Resolved<'a>, Option<Vec<LoadBalancerItem>>),
}

impl Supply<'_> {
    fn offer(&self, ignores_hops: bool) -> Offer<'_> {
        match self {
            Self::Nothing(offer) => offer.clone(),
            Self::LoadBalancer(_, Some(working)) if !ignores_hops && working.is_empty() => {
                Offer::NoReadyEndpoint { endpoints: 0 }
            }
            Self::LoadBalancer(_, Some(working)) if !ignores_hops => Offer::LoadBalancer(working),
            Self::LoadBalancer(all, _) => Offer::LoadBalancer(&all.items),
        }
    }
}

impl<'a> Evaluator<'a> {
    /// Chooses the targets among the exports of a workload. With `all`, the result also lists clusters that have no
    /// export. The flag is set if hops that are down were ignored, because nothing else could have served.
    pub(crate) fn choose_targets(&self, workload: Workload<'_>, all: bool) -> (Chosen, bool) {
        let (placement, states) = (workload.placement(), &self.facts.clusters().states);
        let (pools, mut clusters) = (self.reported_pools(workload), workload.clusters());
        clusters.extend(pools.iter().map(|pool| &pool.cluster));
        if all {
            clusters.extend(states.keys());
        }
        let supply = |cluster: &ClusterName, state: &ClusterState| {
            if !state.is_placed(cluster, placement.as_ref()) {
                return Supply::Nothing(Offer::NotPlaced);
            }
            match workload.export_in(cluster) {
                Lookup::Found(export) => self.supply(&export),
                Lookup::Absent => Supply::Nothing(Offer::Absent),
                Lookup::Unread => {
                    let pool = pools.iter().find(|pool| pool.cluster == *cluster).map(|pool| &pool.items[..]);
                    pool.or_else(|| workload.reported_in(cluster)).map_or(Supply::Nothing(Offer::Unobserved), |items| {
                        self.supply(&Export::new(SourceKind::KubeFed, cluster.clone(), items))
                    })
                }
            }
        };
        let known = clusters.into_iter().filter_map(|cluster| states.get_key_value(cluster));
        let supplies: Vec<_> =
            known.map(|(cluster, state)| (cluster, state.standing, supply(cluster, state))).collect();
        let choose = |ignores_hops| {
            let candidates = supplies.iter().map(|(cluster, standing, supply)| Candidate {
                cluster: (*cluster).clone(),
                standing: *standing,
                offer: supply.offer(ignores_hops),
            });
            choose_in_view(
                &candidates.collect::<Vec<_>>(),
                &self.model.host_addresses,
                self.loopback(),
                self.model.view,
            )
        };
        let mut chosen = choose(false);
        let ignores_hops = supplies.iter().any(|(.., supply)| matches!(supply, Supply::LoadBalancer(_, Some(_))))
            && !supplies
                .iter()
                .zip(&chosen.contributions)
                .any(|((_, standing, _), one)| one.choice.is_used() && *standing != Standing::Withdrawn)
            && !self.has_external_target(workload);
        if ignores_hops {
            chosen = choose(true);
        }
        for ((.., supply), one) in supplies.iter().zip(&chosen.contributions) {
            if let Supply::LoadBalancer(resolved, _) = supply
                && one.choice.is_used()
            {
                chosen.ttl_limit = chosen.ttl_limit.into_iter().chain(resolved.ttl).min();
            }
        }
        (chosen, ignores_hops)
    }

    fn has_external_target(&self, workload: Workload<'_>) -> bool {
        let key = workload
            .record_id()
            .filter(|key| workload.shared_host().is_none_or(|one| one.namespace == key.name.namespace));
        let policy = key.and_then(|key| self.facts.policy(self.traffic.governing_policy(&key)?));
        let targets = policy.into_iter().flat_map(|policy| &policy.spec.external_targets);
        let targets = targets.filter(|one| !self.facts.clusters().states.contains_key(&one.name));
        targets.flat_map(|one| &one.addresses).any(|address| self.model.has_address(*address))
    }

    fn supply<'e>(&self, export: &Export<&'e [LoadBalancerItem]>) -> Supply<'e> {
        let (cluster, items) = (&export.cluster, export.addresses);
        if !export.is_placed || self.model.excludes(cluster, items) {
            return Supply::Nothing(Offer::NotPlaced);
        }
        if let Some(endpoints) = export.endpoints.filter(|_| !export.has_ready_backend()) {
            return Supply::Nothing(Offer::NoReadyEndpoint { endpoints: endpoints.total });
        }
        // The proxy of another cluster may lack a route, but the target of a Service works anywhere.
        let all = self.model.resolve(
            cluster,
            items,
            if export.forwarding.is_some() { IfDown::Local } else { IfDown::Global },
        );
        let is_blocked = |item: &LoadBalancerItem| export.forwarding.iter().any(|one| one.path.blocked.contains(item));
        let working = (items.iter().any(is_blocked) || all.followed.values().any(|is_down| *is_down)).then(|| {
            let open: Vec<_> = items.iter().filter(|item| !is_blocked(item)).cloned().collect();
            self.model.resolve(cluster, &open, IfDown::Nothing).items.into_owned()
        });
        Supply::LoadBalancer(all, working)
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
