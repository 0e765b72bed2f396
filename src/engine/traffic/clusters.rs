//! What statuses and explanations say about each cluster of a record. All of it is derived from the decision about
//! which pools answer.
//!
//! The *zone's content* is the plain records that transfers and publishers get.

use mcdns_dns::Ttl;
use mcdns_model::{
    ClusterName, LoadBalancerItem,
    health::Participation,
    steering::{Choice, LoadBalancer, Target, TargetProblem},
    traffic::{Backends, BestCluster, Decision, Pool, PoolDecision},
};

use super::pools::ClusterPool;
use crate::{adapters::Workload, store::Lookup};

/// The result for one cluster, and why.
#[derive(Debug, Clone)]
pub(crate) struct ClusterResult {
    /// The cluster's pool, before a policy applies.
    pub(crate) pool: Pool,
    /// The cluster's load balancer, used or not; empty if the cluster has none.
    pub(crate) load_balancer: LoadBalancer,
    /// Whether the state of the cluster and of the workload there allows its addresses, and why.
    pub(crate) choice: Choice,
    /// Whether the cluster is in the zone's content although its backends are down.
    is_last_resort: bool,
    /// Whether the cluster is ready and the object has an address, but no endpoints at all.
    pub(super) is_empty: bool,
}

impl ClusterResult {
    /// Returns a result for each cluster that has `is_listed` set. `published` is the decision among `pools`.
    pub(super) fn all(
        clusters: Vec<ClusterPool>,
        best: BestCluster,
        pools: &[Pool],
        published: &Decision,
    ) -> Vec<Self> {
        // Both lists are sorted by name, and the pools of clusters come first.
        let mut decisions = pools.iter().zip(&published.pools).filter(|(pool, _)| !pool.is_external).peekable();
        let mut results = Vec::with_capacity(clusters.len());
        for cluster in clusters {
            let decided = decisions.next_if(|(pool, _)| pool.name == cluster.pool.name).map(|(_, decided)| decided);
            if cluster.is_listed {
                results.push(Self::new(cluster, best, decided));
            }
        }
        results
    }

    fn new(cluster: ClusterPool, best: BestCluster, decided: Option<&PoolDecision>) -> Self {
        let ClusterPool { pool, mut load_balancer, has_address, .. } = cluster;
        let choice = best.choice(&pool, decided.and_then(|decided| decided.removal.as_ref()));
        let is_last_resort = pool.backends.are_down() && decided.is_some_and(PoolDecision::is_in_levels);
        // Beside a ready cluster, a load balancer without backends is not needed, so its problems do not matter.
        if pool.backends.are_down() && best == BestCluster::Ready {
            load_balancer.problems.clear();
        }
        let has_no_endpoints = choice == Choice::NoReadyEndpoint { endpoints: 0 } && pool.backends != Backends::Blocked;
        let is_empty = has_address && has_no_endpoints && pool.participation == Participation::Counted;
        Self { pool, load_balancer, choice, is_last_resort, is_empty }
    }

    pub(crate) fn name(&self) -> &ClusterName {
        &self.pool.name
    }

    /// Whether a problem is only an unresolved host name beside a usable address, in a status that users cannot edit.
    /// Some controllers list a name that resolves only in their own network.
    pub(crate) fn is_harmless(&self, problem: &TargetProblem, workload: Workload<'_>) -> bool {
        matches!(problem, TargetProblem::Unresolved(_))
            && !self.load_balancer.addresses.is_empty()
            && !matches!(workload.export_in(self.name()), Lookup::Found(export) if export.target_annotation.is_some())
    }

    /// Returns the lowest TTL of the load balancer's host names, which limits the record's TTL. The host names count
    /// whenever the state of the cluster allows its addresses, even if a better pool, a policy or a drain keeps them
    /// out of the answers.
    pub(super) fn ttl_limit(&self, best: BestCluster) -> Option<Ttl> {
        let is_allowed = best.choice(&self.pool, None).is_used() || self.is_last_resort;
        if is_allowed { self.load_balancer.ttl } else { None }
    }

    /// Returns the load balancer that the record's status shows: one that is in use, or only waits for a resolver.
    pub(crate) fn status_items(&self) -> Vec<LoadBalancerItem> {
        if self.is_last_resort {
            self.load_balancer.targets.iter().map(Target::to_item).collect()
        } else if self.choice.is_used() || self.choice == Choice::NoAddress {
            self.load_balancer.items.clone()
        } else {
            Vec::new()
        }
    }
}
