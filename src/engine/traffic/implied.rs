//! Some sources steer traffic without a TrafficPolicy. Nacos has weighted instances outside the clusters, external-dns
//! has routing annotations, and ErieCanal and FSM have policies for the clients of one cluster. This file applies these
//! *implied* pools, weights and policies.
//!
//! An *export* is what a workload offers in one cluster, or in one place outside the clusters: its addresses and its
//! endpoint counts.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use mcdns_model::{
    ClusterName, LoadBalancerItem, RecordId,
    check::{Finding, Reason},
    collections::CollectBTree as _,
    export::{ClientPolicy, Export},
    traffic::{Backends, BestCluster, Exclusion, ExternalTarget, Policy, Pool, Removal, Weights},
};

use super::{AudienceResult, Evaluator, pools::Candidates};
use crate::{adapters::Workload, store::Lookup};

/// The value of [`Export::weight`] that equals one ready endpoint.
const ENDPOINT_WEIGHT: u32 = 100;

impl<'a> Evaluator<'a> {
    /// Whether a record's answers are chosen for each query even without a TrafficPolicy or a drain.
    pub(super) fn implies_traffic(&self, key: &RecordId, workload: Workload<'_>) -> bool {
        self.client_policies(key).next().is_some()
            || !workload.record_sets().is_empty()
            || workload.stored_exports().any(|one| one.export.outside.is_some() || one.export.weight.is_some())
    }

    /// Returns the policies for the clients of single clusters.
    pub(crate) fn client_policies(
        &self,
        key: &RecordId,
    ) -> impl Iterator<Item = (&'a ClusterName, &'a Arc<ClientPolicy>)> + use<'a> {
        self.model.client_policies.get(key).into_iter().flatten()
    }

    /// Adds a pool for each export outside the clusters. The weights of exports apply unless the policy has its own.
    pub(super) fn add_exports(&self, candidates: &mut Candidates, workload: Workload<'_>) {
        let export =
            |pool: &ClusterName| if let Lookup::Found(export) = workload.export_in(pool) { Some(export) } else { None };
        for export in workload.clusters().into_iter().filter_map(export) {
            let is_taken = candidates.policy.external_targets.iter().any(|target| target.name == export.cluster);
            if !is_taken {
                candidates.pools.extend(self.outside_pool(&export, &candidates.policy));
            }
        }
        if !workload.record_sets().is_empty() {
            return use_weights_of_sets(candidates, workload);
        }
        let is_weighted = |pool: &Pool| export(&pool.name).is_some_and(|export| export.weight.is_some());
        if candidates.policy.weights.is_some() || !candidates.pools.iter().any(is_weighted) {
            return;
        }
        for pool in &mut candidates.pools {
            let (weight, endpoints) = export(&pool.name).map_or((None, None), |one| (one.weight, one.endpoints));
            let ready = endpoints.map_or(1, |count| u32::try_from(count.ready).unwrap_or(u32::MAX));
            pool.weight = weight.unwrap_or(ready.saturating_mul(ENDPOINT_WEIGHT));
        }
        let weights = candidates.pools.iter().map(|pool| (pool.name.clone(), pool.weight)).collect_btree();
        Arc::make_mut(&mut candidates.policy).weights = Some(Weights::Static(weights));
    }

    fn outside_pool(&self, export: &Export<&[LoadBalancerItem]>, policy: &Policy) -> Option<Pool> {
        if !export.is_placed {
            return None;
        }
        let outside = export.outside.as_ref()?;
        let endpoints = export.endpoints.unwrap_or_default();
        let weight = export.weight.unwrap_or(ENDPOINT_WEIGHT).div_ceil(ENDPOINT_WEIGHT / Weights::PER_ENDPOINT);
        let target = ExternalTarget {
            name: export.cluster.clone(),
            addresses: addresses(export.addresses).collect(),
            region: outside.region.clone(),
            availability_zone: outside.availability_zone.clone(),
            weight: (policy.weights == Some(Weights::ReadyEndpoints)).then_some(weight),
        };
        let mut pool = self.external_pool(&target, policy);
        if endpoints.ready == 0 {
            pool.exclusion = Some(Exclusion::NoReadyEndpoint { endpoints: endpoints.total });
        }
        Some(pool)
    }

    /// Reports the addresses outside the clusters that no client can reach.
    pub(crate) fn unusable_outside_pools(&self, workload: Workload<'_>) -> Vec<Finding> {
        let exports = workload.stored_exports();
        let addresses =
            exports.filter(|one| one.export.outside.is_some()).flat_map(|one| addresses(&one.export.addresses));
        let finding = |address| {
            let message = format!("{address} is a loopback, unspecified or multicast address");
            Finding::new(Reason::UnusableTarget, message).help("register an address that clients can reach")
        };
        addresses.filter(|address| self.loopback().usable(*address).is_none()).map(finding).collect()
    }
}

impl AudienceResult {
    /// Returns these pools as the policy for the clients of one cluster ranks them.
    pub(super) fn candidates_under(&self, implied: &ClientPolicy) -> Candidates {
        let policy = Arc::clone(&implied.policy);
        let mut pools = self.pools.clone();
        for (pool, general) in pools.iter_mut().zip(&self.own().pools) {
            pool.tier = policy.failover.tier_of(&pool.name, pool.location.region.as_deref(), None);
            pool.weight = policy.weights.as_ref().map_or(1, |weights| weights.of_cluster(&pool.name, None, 0));
            if !implied.allows(&pool.name) {
                pool.exclusion = Some(Exclusion::NotPlaced);
                pool.backends = Backends::Enough;
            } else if let Some(Removal::Ineligible(exclusion)) = general.removal {
                // A pool that the workload would not use without any policy stays out. For example, a pool without
                // ready endpoints is not used while another has some, even if this policy does not allow that other.
                pool.exclusion = Some(exclusion);
                pool.targets.clear();
            }
        }
        // Unread clusters matter only to health checks, and these policies have none.
        Candidates {
            policy,
            best_cluster: BestCluster::of(&pools),
            pools,
            has_all_pools: true,
            ..Candidates::default()
        }
    }
}

/// Makes each answer have one pool if the record sets have weights. A pool outside the clusters joins its set here.
fn use_weights_of_sets(candidates: &mut Candidates, workload: Workload<'_>) {
    for pool in candidates.pools.iter_mut().filter(|pool| pool.is_external) {
        if let Some(Some(set)) = workload.sets_in(&pool.name.clone()).next() {
            *pool = pool.clone().in_set(set);
        }
    }
    if workload.record_sets().iter().any(|one| one.set.weight.is_some()) {
        // The pools have their weights already.
        Arc::make_mut(&mut candidates.policy).weights = Some(Weights::Static(BTreeMap::new()));
    }
}

fn addresses(items: &[LoadBalancerItem]) -> impl Iterator<Item = IpAddr> {
    items.iter().filter_map(|item| item.ip.as_ref()?.parse().ok())
}
