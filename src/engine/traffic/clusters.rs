//! The result for each cluster of a record, or for each of its record sets there: the load balancer and the outcome.
//!
//! The *zone's content* is the plain records that transfers and publishers get.

use mcdns_dns::Ttl;
use mcdns_model::{
    ClusterName, LoadBalancerItem,
    export::Export,
    steering::{LoadBalancer, Target, TargetProblem},
    traffic::{BestCluster, Exclusion, Pool, PoolState},
};

use super::{
    outcome::{Decided, Outcome},
    pools::ClusterPool,
};
use crate::{adapters::Workload, store::Lookup};

/// The result for one cluster or record set, and why.
#[derive(Debug, Clone)]
pub(crate) struct ClusterResult {
    /// The cluster's pool, before a policy applies.
    pub(crate) pool: Pool,
    /// The cluster's load balancer, used or not; empty if the cluster has none.
    pub(crate) load_balancer: LoadBalancer,
    /// Whether the cluster is at any name in the zone's content, and why.
    pub(crate) outcome: Outcome,
}

impl ClusterResult {
    /// Returns a result for each cluster that has `is_listed` set.
    pub(super) fn all(clusters: Vec<ClusterPool>, decided: Decided<'_>) -> Vec<Self> {
        let best = decided.general.best_cluster;
        // Both lists are sorted by name, and the pools of clusters come first.
        let mut candidates = decided.general.pools.iter().enumerate().filter(|(_, pool)| !pool.is_external).peekable();
        let mut results = Vec::with_capacity(clusters.len());
        for ClusterPool { pool, mut load_balancer, is_listed, .. } in clusters {
            let candidate = candidates.next_if(|(_, candidate)| candidate.is_same_as(&pool));
            if !is_listed {
                continue;
            }
            let outcome = match candidate {
                Some((index, _)) => decided.outcome(index),
                None => Outcome::undecided(PoolState::of(&pool, None, best)),
            };
            // Beside a ready cluster, a load balancer without backends is not needed, so its problems do not matter.
            if pool.backends.are_down() && best == BestCluster::Ready {
                load_balancer.problems.clear();
            }
            results.push(Self { pool, load_balancer, outcome });
        }
        results
    }

    pub(crate) fn name(&self) -> &ClusterName {
        &self.pool.name
    }

    /// Returns the export that the pool was built from.
    pub(crate) fn export<'a>(&self, workload: Workload<'a>) -> Lookup<Export<&'a [LoadBalancerItem]>> {
        workload.export_of(self.name(), self.pool.set.as_ref())
    }

    pub(crate) fn state(&self) -> PoolState {
        self.outcome.state
    }

    /// Whether the workload is meant to run in the cluster, and belongs to the view there.
    pub(crate) fn is_placed(&self) -> bool {
        self.pool.exclusion != Some(Exclusion::NotPlaced)
    }

    /// Whether a held deletion keeps the cluster out of the zone's content.
    pub(crate) fn is_left_out_as_held(&self) -> bool {
        self.state() == PoolState::Held && !self.outcome.is_used()
    }

    /// Whether the cluster is known to have no object that counts.
    pub(crate) fn is_absent(&self) -> bool {
        self.pool.exclusion == Some(Exclusion::Absent)
    }

    /// Whether the cluster could be used as soon as a target of its load balancer has an address.
    pub(crate) fn lacks_only_addresses(&self) -> bool {
        self.pool.exclusion == Some(Exclusion::NoAddress)
    }

    /// Whether a problem is only an unresolved host name beside a usable address, in a status that users cannot edit.
    /// Some controllers list a name that resolves only in their own network.
    pub(crate) fn is_harmless(&self, problem: &TargetProblem, workload: Workload<'_>) -> bool {
        matches!(problem, TargetProblem::Unresolved(_))
            && !self.load_balancer.addresses.is_empty()
            && !matches!(self.export(workload), Lookup::Found(export) if export.target_annotation.is_some())
    }

    /// Returns the lowest TTL of the load balancer's host names, which limits the record's TTL. The host names count
    /// whenever the state of the cluster allows its addresses, even if a better pool, a policy or a drain keeps them
    /// out of the answers.
    pub(super) fn ttl_limit(&self, best: BestCluster) -> Option<Ttl> {
        let is_allowed = PoolState::of(&self.pool, None, best).is_eligible() || self.outcome.is_used();
        if is_allowed { self.load_balancer.ttl } else { None }
    }

    /// Returns the load balancer that the record's status shows: one that is in use, or only waits for a resolver.
    pub(crate) fn status_items(&self) -> Vec<LoadBalancerItem> {
        if self.outcome.is_used() && self.pool.backends.are_down() {
            self.load_balancer.targets.iter().map(Target::to_item).collect()
        } else if self.state().is_eligible()
            || self.lacks_only_addresses()
            || self.pool.is_held && self.outcome.is_used()
        {
            self.load_balancer.items.clone()
        } else {
            Vec::new()
        }
    }
}
