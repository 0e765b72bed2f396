//! Decides which pools answer for one *audience*: all clients, those of a client rule, or those in one cluster.
//!
//! While a drain is under way, the answers are divided into *stages*: at 30 %, one stage has the 30 % of answers
//! without the drained cluster, and another has the rest.

use std::sync::Arc;

use mcdns_model::{
    ClusterName, Timestamp,
    collections::SortedMap,
    export::ClientPolicy,
    traffic::{BestCluster, ClientRule, Decider, Decision, HealthView, Policy, Pool, ReadyEndpoints, Weights},
};

use super::{
    Evaluator, client_rules::leaving_percent, drains::RecordDrains, evaluate::Rules, health::OwnHealth,
    pools::Candidates,
};
use crate::options::EmptyLevels;

/// The clients that a decision is for. Those of a rule or a cluster can fall back, so they refer to the result for all.
#[derive(Clone, Copy)]
pub(super) enum Audience<'a> {
    All,
    Rule(&'a ClientRule, &'a AudienceResult),
    Cluster(&'a Arc<ClientPolicy>, &'a AudienceResult),
}

/// The pools of one audience, and this server's decisions among them.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct AudienceResult {
    /// The spec of the policy for these clients; the default spec if there is none.
    pub(crate) policy: Arc<Policy>,
    /// Set for the clients in one cluster.
    pub(crate) client_policy: Option<Arc<ClientPolicy>>,
    /// The pools of clusters, sorted by name, followed by the external targets.
    pub(crate) pools: Vec<Pool>,
    /// Filled in only if weights follow ready endpoints.
    pub(crate) ready: SortedMap<ClusterName, ReadyEndpoints>,
    pub(super) best_cluster: BestCluster,
    /// False while a member that has never been read may have a further pool.
    pub(crate) has_all_pools: bool,
    /// Whether a view may have left out pools.
    pub(super) is_partial: bool,
    /// Whether the record simply answers with its ready clusters, or has no address at all.
    pub(crate) is_plain: bool,
    /// Whether empty levels fall back to the level above.
    pub(super) climbs: bool,
    /// The first tier that a pin allows; 0 without one.
    pub(crate) pinned_tier: usize,
    /// The verdicts and the active tiers.
    pub(crate) health: HealthView,
    /// The decision of each stage with its percentage of the answers, the most drained first.
    pub(crate) stages: Vec<(u8, Decision)>,
    /// The percentage of answers in which the clients *leave* their rule: they fall back to the next less specific rule
    /// that matches them. It is 0 or 100, except while a drain empties the rule.
    pub(crate) leaving_percent: u8,
    /// When a pool next exceeds `maxStale`, or a failback delay ends.
    pub(super) deadline: Option<Timestamp>,
}

impl Evaluator<'_> {
    /// Decides among the candidates of an audience. [`Decider::decide`] has the steps of one decision.
    pub(super) fn evaluate_audience(
        &self,
        audience: Audience<'_>,
        candidates: Candidates,
        rules: &Rules<'_>,
        verdicts: &OwnHealth,
        drains: &RecordDrains<'_>,
    ) -> AudienceResult {
        let decider = candidates.decider();
        let (health, next_failback) = self.advance_tiers(rules, audience, decider, verdicts);
        let mut stages = Vec::new();
        for (index, (percent, drains)) in drains.stages().into_iter().enumerate() {
            let own = decider.decide(&health, &drains);
            stages.push(match audience {
                // A drain must move these clients too, even if their policy allows no other pool.
                Audience::Cluster(_, all) if own.blocks_drain_of(&all.stages[index].1) => all.stages[index].clone(),
                _ => (percent, own),
            });
        }
        let has_no_address = candidates.pools.iter().all(|pool| pool.targets.is_empty());
        let has_stopped = candidates.pools.iter().any(Pool::fails_default_check);
        AudienceResult {
            leaving_percent: match audience {
                Audience::Rule(rule, all) => leaving_percent(rule, &candidates.pools, &stages, all),
                _ => 0,
            },
            client_policy: if let Audience::Cluster(policy, _) = audience { Some(Arc::clone(policy)) } else { None },
            is_plain: !rules.is_steered
                && !has_stopped
                && (candidates.best_cluster == BestCluster::Ready || has_no_address),
            climbs: self.facts.options().empty_levels == EmptyLevels::Climb,
            deadline: candidates.next_expiry.into_iter().chain(next_failback).min(),
            policy: candidates.policy,
            pools: candidates.pools,
            ready: candidates.ready,
            best_cluster: candidates.best_cluster,
            has_all_pools: candidates.has_all_pools,
            is_partial: candidates.is_partial,
            pinned_tier: candidates.pinned_tier,
            health,
            stages,
        }
    }
}

impl AudienceResult {
    pub(crate) fn decider(&self) -> Decider<'_> {
        let Self { has_all_pools, pinned_tier, best_cluster, .. } = *self;
        Decider { pools: &self.pools, policy: &self.policy, has_all_pools, pinned_tier, best_cluster }
    }

    /// This server's decision for the answers that drains have not moved.
    pub(crate) fn own(&self) -> &Decision {
        static WITHOUT_POOLS: Decision =
            Decision { families: Vec::new(), pools: Vec::new(), drains: Vec::new(), sets: Vec::new() };
        self.stages.last().map_or(&WITHOUT_POOLS, |(_, decision)| decision)
    }

    /// Returns the weight of a pool at a host name of an ingress record, or at any other name, given the ready
    /// endpoints.
    pub(crate) fn weight(
        &self,
        pool: &Pool,
        host: Option<&str>,
        ready: &SortedMap<ClusterName, ReadyEndpoints>,
    ) -> u32 {
        match &self.policy.weights {
            Some(weights @ Weights::ReadyEndpoints) if !pool.is_external => {
                let ready = ready.get(&pool.name).and_then(|ready| ready.at(host));
                weights.of_cluster(&pool.name, ready, pool.addresses().len())
            }
            _ => pool.weight,
        }
    }

    /// Whether a tier other than the first is active. Tiers that have no pool in a view have not failed there.
    pub(crate) fn is_failed_over(&self) -> bool {
        let mut active = self.health.all_tiers().filter_map(|tiers| tiers.active);
        self.health.is_failed_over(&self.pools)
            && (!self.is_partial || active.any(|(_, last)| self.pools.iter().any(|pool| pool.tier < last)))
    }
}
