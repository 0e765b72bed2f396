//! Chooses the targets of a record in each cluster, before policies and drains apply.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    num::NonZeroU32,
};

use mcdns_dns::Ttl;
use mcdns_model::{
    ClusterName, LoadBalancerItem, Resource, ServiceRecordFact,
    discovery::SourceKind,
    export::{EndpointCount, Export},
    health::Standing,
    steering::{Candidate, Choice, Chosen, ClusterTarget, Contribution, Loopback, Offer, Target, choose_in_view},
    traffic::{Backends, Eligibility, Location, Pool, ReadinessPolicy, ReportedPool, WhenNone},
};

use super::Evaluator;
use crate::{
    adapters::Workload,
    facts::ClusterState,
    store::{IfDown, Lookup, Resolved},
};

/// The clusters of a record whose backends are not [`Backends::Enough`], each with the TTL of its host names.
pub(crate) type Shortages = BTreeMap<ClusterName, (Backends, Option<Ttl>)>;

/// What a cluster has for a record.
enum Supply<'a> {
    Nothing(Offer<'a>),
    /// A load balancer, what is behind it, and the number of its endpoints if none is ready.
    LoadBalancer(Resolved<'a>, Backends, usize),
}

impl<'a> Evaluator<'a> {
    /// Chooses the targets among the exports of a workload. With `all`, the result also lists clusters that have no
    /// export. A cluster whose backends are down is not chosen, but has its targets if it may be the best that is left.
    pub(crate) fn choose_targets(&self, workload: Workload<'_>, all: bool) -> (Chosen, Shortages) {
        let (placement, states) = (workload.placement(), &self.facts.clusters().states);
        let (pools, mut clusters) = (self.reported_pools(workload), workload.clusters());
        clusters.extend(pools.iter().map(|pool| &pool.cluster));
        if all {
            clusters.extend(states.keys());
        }
        let minimum = self.min_endpoints(workload);
        let supply = |cluster: &ClusterName, state: &ClusterState| {
            if !state.is_placed(cluster, placement.as_ref()) {
                return Supply::Nothing(Offer::NotPlaced);
            }
            match workload.export_in(cluster) {
                Lookup::Found(export) => self.supply(workload, &export, minimum),
                Lookup::Absent => Supply::Nothing(Offer::Absent),
                Lookup::Unread => export_from_status(workload, pools, cluster)
                    .map_or(Supply::Nothing(Offer::Unobserved), |export| self.supply(workload, &export, minimum)),
            }
        };
        let known = clusters.into_iter().filter_map(|cluster| states.get_key_value(cluster));
        let supplies: Vec<_> =
            known.map(|(cluster, state)| (cluster, state.standing, supply(cluster, state))).collect();
        let candidates = supplies.iter().map(|(cluster, standing, supply)| {
            let offer = match supply {
                Supply::Nothing(offer) => offer.clone(),
                &Supply::LoadBalancer(_, backends, endpoints) if backends.are_down() => {
                    Offer::NoReadyEndpoint { endpoints }
                }
                Supply::LoadBalancer(resolved, ..) => Offer::LoadBalancer(&resolved.items),
            };
            Candidate { cluster: (*cluster).clone(), standing: *standing, offer }
        });
        let choose =
            |all: &[Candidate<'_>]| choose_in_view(all, &self.model.host_addresses, self.loopback(), self.model.view);
        let (mut chosen, mut shortages) = (choose(&candidates.collect::<Vec<_>>()), Shortages::new());
        let has_ready = has_ready_cluster(&chosen);
        for ((.., supply), one) in supplies.iter().zip(&mut chosen.contributions) {
            let Supply::LoadBalancer(resolved, backends, _) = supply else { continue };
            let mut ttl = resolved.ttl;
            if backends.are_down() {
                let offer = Offer::LoadBalancer(&resolved.items);
                let mut if_up =
                    choose(&[Candidate { cluster: one.cluster.clone(), standing: Standing::Counted, offer }]);
                *one = Contribution { choice: one.choice, items: Vec::new(), ..if_up.contributions.remove(0) };
                one.problems.retain(|_| !has_ready);
                ttl = ttl.into_iter().chain(if_up.ttl_limit).min();
            } else if one.choice.is_used() {
                chosen.ttl_limit = chosen.ttl_limit.into_iter().chain(ttl).min();
            }
            if *backends != Backends::Enough {
                shortages.insert(one.cluster.clone(), (*backends, ttl));
            }
        }
        (chosen, shortages)
    }

    fn readiness(&self, workload: Workload<'_>) -> ReadinessPolicy {
        let policy = workload.record_id().and_then(|key| self.facts.policy(self.traffic.governing_policy(&key)?));
        policy.map(|policy| policy.readiness).unwrap_or_default()
    }

    /// Returns `readiness.minEndpoints`, or its default.
    pub(crate) fn min_endpoints(&self, workload: Workload<'_>) -> u32 {
        self.readiness(workload).min_endpoints.map_or(1, NonZeroU32::get)
    }

    /// Returns `readiness.whenNone`. The default of a ServiceDNSRecord is what `allowServiceWithoutEndpoints: false`
    /// promises in KubeFed.
    pub(crate) fn when_none(&self, workload: Workload<'_>) -> WhenNone {
        let default = if service_record(workload).is_some() { WhenNone::Deny } else { WhenNone::Keep };
        self.readiness(workload).when_none.unwrap_or(default)
    }

    /// Whether load balancers without a ready endpoint may be used. A member that was never read may have a better one.
    fn keeps_idle(&self, workload: Workload<'_>) -> bool {
        let is_incomplete = workload.record_id().is_some_and(|key| self.facts.may_lack_targets(&key));
        !is_incomplete && self.when_none(workload) == WhenNone::Keep
    }

    fn supply<'e>(&self, workload: Workload<'_>, export: &Export<&'e [LoadBalancerItem]>, minimum: u32) -> Supply<'e> {
        let (cluster, items) = (&export.cluster, export.addresses);
        if !export.is_placed || self.model.excludes(cluster, items) {
            return Supply::Nothing(Offer::NotPlaced);
        }
        // The proxy of another cluster may lack a route, but the target of a Service works anywhere.
        let if_down = if export.forwarding.is_some() { IfDown::Local } else { IfDown::Global };
        let mut resolved = self.model.resolve(cluster, items, if_down);
        let counted = export.endpoints.filter(|_| !export.allows_unready);
        let backends = counted.map_or(Backends::Enough, |count| Backends::of(count.ready, count.total, minimum));
        if let Some(EndpointCount { ready: 0, total }) = counted {
            return if !export.is_direct() && self.keeps_idle(workload) {
                Supply::LoadBalancer(resolved, backends, total)
            } else {
                Supply::Nothing(Offer::NoReadyEndpoint { endpoints: total })
            };
        }
        let is_blocked = |item: &LoadBalancerItem| export.forwarding.iter().any(|one| one.path.blocked.contains(item));
        if items.iter().any(is_blocked) || resolved.followed.values().any(|is_down| *is_down) {
            let open: Vec<_> = items.iter().filter(|item| !is_blocked(item)).cloned().collect();
            let working = self.model.resolve(cluster, &open, IfDown::Nothing).items.into_owned();
            if self.model.has_any(cluster, &working) != Some(true)
                && !Target::all_in(&working).iter().any(|target| self.model.is_unread(target))
            {
                return Supply::LoadBalancer(resolved, Backends::Blocked, 0);
            }
            resolved.items = working.into();
        }
        Supply::LoadBalancer(resolved, backends, 0)
    }

    /// Returns the pool of a cluster, before a policy applies.
    pub(crate) fn cluster_pool(&self, contribution: &Contribution, shortages: &Shortages) -> Option<Pool> {
        let name = &contribution.cluster;
        let ClusterState { locality, standing, .. } = self.facts.clusters().states.get(name)?;
        let (region, availability_zones) = (locality.region.clone(), locality.availability_zones.clone());
        Some(Pool {
            name: name.clone(),
            is_external: false,
            location: Location { cluster: name.clone(), region, availability_zones },
            targets: self.cluster_targets(contribution).collect(),
            eligibility: Eligibility { choice: contribution.choice, is_expired: false },
            standing: *standing,
            backends: shortages.get(name).map_or(Backends::Enough, |(backends, _)| *backends),
            tier: 0,
            weight: 1,
        })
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

/// Whether a ready cluster has addresses and backends.
pub(crate) fn has_ready_cluster(chosen: &Chosen) -> bool {
    chosen.contributions.iter().any(|one| one.choice == Choice::Ready)
}

fn service_record(workload: Workload<'_>) -> Option<&ServiceRecordFact> {
    if let Resource::ServiceRecord(spec) = &workload.object()?.resource { Some(spec) } else { None }
}

/// Returns what the status of a record says about a cluster that is not read.
fn export_from_status<'a>(
    workload: Workload<'a>,
    pools: &'a [ReportedPool],
    cluster: &ClusterName,
) -> Option<Export<&'a [LoadBalancerItem]>> {
    let pool = pools.iter().find(|pool| pool.cluster == *cluster);
    let items = pool.map(|pool| &pool.items[..]).or_else(|| workload.reported_in(cluster))?;
    let ready = pool.and_then(|pool| usize::try_from(pool.ready_endpoints.total?).ok());
    Some(Export {
        endpoints: ready.map(|ready| EndpointCount { ready, total: ready }),
        allows_unready: service_record(workload).is_none_or(|spec| spec.allow_without_endpoints),
        ..Export::new(SourceKind::KubeFed, cluster.clone(), items)
    })
}
