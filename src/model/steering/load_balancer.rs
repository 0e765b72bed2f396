//! A load balancer with the addresses of its targets.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use mcdns_dns::Ttl;

use super::{ClusterTarget, Loopback, Target, TargetProblem, target::normalise};
use crate::{ClusterName, HostAddressesFact, LoadBalancerItem, collections::CollectBTree as _, view::View};

/// What host names resolve to.
type KnownHosts = BTreeMap<Arc<str>, HostAddressesFact>;

/// The load balancer of a workload in one cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoadBalancer {
    /// Its items in normal form.
    pub items: Vec<LoadBalancerItem>,
    /// The addresses and host names in the items.
    pub targets: Vec<Target>,
    /// The usable addresses of the targets.
    pub addresses: BTreeSet<IpAddr>,
    /// What was left out.
    pub problems: Vec<TargetProblem>,
    /// The lowest TTL of its host names.
    pub ttl: Option<Ttl>,
}

impl LoadBalancer {
    /// Parses the items of a load balancer, and adds the addresses of its host names. Returns `None` if all its targets
    /// are outside the view.
    pub fn new(
        written: &[LoadBalancerItem],
        known: &KnownHosts,
        loopback: Loopback,
        view: Option<&View>,
    ) -> Option<Self> {
        let mut load_balancer = normalise(written, loopback);
        load_balancer.add_addresses(known, loopback);
        if let Some(view) = view
            && !load_balancer.addresses.is_empty()
        {
            load_balancer.narrow_to(view, known);
            if load_balancer.targets.is_empty() {
                return None;
            }
        }
        let ttls = load_balancer.targets.iter().filter_map(|target| match target {
            Target::HostName(host) => known.get(host)?.ttl,
            Target::Address(_) => None,
        });
        load_balancer.ttl = ttls.min();
        Some(load_balancer)
    }

    fn add_addresses(&mut self, known: &KnownHosts, loopback: Loopback) {
        for target in &self.targets {
            let all = target.addresses(known);
            self.addresses.extend(all.iter().filter_map(|address| loopback.usable(*address)));
            let Target::HostName(host) = target else { continue };
            let unusable: Vec<_> = all.iter().filter(|address| loopback.usable(**address).is_none()).collect();
            if unusable.len() == all.len() {
                self.problems.push(TargetProblem::Unresolved(host.clone()));
                continue;
            }
            for address in unusable {
                self.problems.push(TargetProblem::Unreachable(format!("{address} of {host}").into()));
            }
        }
    }

    fn narrow_to(&mut self, view: &View, known: &KnownHosts) {
        self.addresses.retain(|address| view.has_address(*address));
        self.targets.retain(|target| {
            let addresses = target.addresses(known);
            // A host name without addresses may still turn out to be in the view.
            addresses.is_empty() || addresses.iter().any(|address| view.has_address(*address))
        });
    }

    /// Returns the targets that have addresses. A host name that is only partly in the view is replaced by its
    /// addresses, because an alias would lead to the others too.
    pub fn targets_in(&self, cluster: &ClusterName, known: &KnownHosts, view: Option<&View>) -> Vec<ClusterTarget> {
        let is_in_view = |address| view.is_none_or(|view| view.has_address(address));
        let mut targets = Vec::with_capacity(self.targets.len());
        for target in &self.targets {
            let all = target.addresses(known).iter().map(IpAddr::to_canonical);
            let addresses: BTreeSet<_> = all.clone().filter(|address| self.addresses.contains(address)).collect_btree();
            if addresses.is_empty() {
                continue;
            }
            if all.clone().all(is_in_view) {
                targets.push(ClusterTarget { cluster: cluster.clone(), target: target.clone(), addresses });
            } else {
                let kept = all.filter(|address| addresses.contains(address));
                targets.extend(kept.map(|address| ClusterTarget::of_address(cluster, address)));
            }
        }
        targets
    }
}
