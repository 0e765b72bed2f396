//! The result of deciding which pools of one record answer, and what follows from it.
//!
//! This server's own answers follow its own *verdicts*, which say whether each address passes its health check. The
//! *zone's content* is the plain records that transfers and publishers get, and normally follows the leader's verdicts.

use std::{collections::BTreeSet, net::IpAddr, sync::Arc};

use mcdns_dns::Ttl;
use mcdns_model::{
    ClusterName, NamespacedName, Timestamp,
    check::{Diagnostic, Reason, Severity},
    collections::{SortedMap, StableSort as _},
    export::ClientPolicy,
    steering::{Choice, Terms},
    traffic::{
        BestCluster, CheckPolicy, Decision, DrainEffect, Family, FamilyDecision, HealthView, Policy, Pool, Probe,
        ReadyEndpoints, Weights,
    },
};

use super::{RemainingAddress, RuleEvaluation, clusters::ClusterResult, failback::RecordFailback, health::probes_of};

/// The highest TTL while it is unknown which of several pools will get a ready endpoint first.
const IDLE_TTL: Ttl = 30;

/// What a drain would do to a record if it were complete.
#[derive(Debug, Clone)]
pub(crate) struct DrainResult {
    pub(crate) name: Arc<str>,
    pub(crate) effect: DrainEffect,
    /// The client rule that blocks the drain, if nothing else does.
    pub(crate) blocking_rule: Option<Arc<str>>,
    /// The addresses of the drained cluster that other pools would still serve.
    pub(crate) remaining: BTreeSet<RemainingAddress>,
}

/// The pools of a record, and which of them answer.
#[derive(Debug, Clone, Default)]
pub(crate) struct Evaluation {
    /// The words that messages use for the record's objects, which depend on their kind.
    pub(crate) terms: Terms,
    /// Whether a policy or a drain applies. Otherwise the zone's content answers all queries.
    pub(crate) is_steered: bool,
    /// The TrafficPolicy that governs the record.
    pub(crate) source: Option<NamespacedName>,
    /// The spec of that policy; the default spec if the record has none.
    pub(crate) policy: Arc<Policy>,
    /// The policy's health check, with the record's host name as the default for its HTTP host.
    pub(crate) check: Option<Arc<CheckPolicy>>,
    /// The pools of clusters, sorted by name, followed by the external targets.
    pub(crate) pools: Vec<Pool>,
    /// Filled in only if weights follow ready endpoints.
    pub(crate) ready: SortedMap<ClusterName, ReadyEndpoints>,
    /// The Services whose endpoints are counted for an ingress record.
    pub(crate) backends: BTreeSet<NamespacedName>,
    /// Whether a view may have left out pools.
    pub(crate) is_partial: bool,
    /// The first tier that a pin allows; 0 without one.
    pub(crate) pinned_tier: usize,
    /// Set if the policy delays failbacks.
    pub(crate) failback: Option<Box<RecordFailback>>,
    /// The best state among the record's clusters.
    pub(crate) best_cluster: BestCluster,
    /// This server's health verdicts and active tiers, without `active_pools`; see [`Evaluation::answering`].
    pub(crate) health: HealthView,
    /// The addresses that were failing when `retryInterval` was edited. Each still counts as failing until the given
    /// time, by which its new probe would have failed too.
    pub(crate) kept_failing: SortedMap<IpAddr, Timestamp>,
    /// This server's decisions with their percentages of the answers, the most drained first. There are several only
    /// while a drain moves traffic. Never empty.
    pub(crate) stages: Vec<(u8, Decision)>,
    /// The leader's verdicts and active tiers. For a policy from a file, they are this server's.
    pub(crate) published_health: HealthView,
    /// The decision for the zone's content.
    pub(crate) published: Decision,
    /// The drains of its pools.
    pub(crate) drains: Vec<DrainResult>,
    /// The limit that running drains put on the TTL.
    pub(crate) drain_ttl: Option<Ttl>,
    /// What statuses and explanations say about each cluster, by name.
    pub(crate) clusters: Vec<ClusterResult>,
    /// One entry for each client rule of the policy.
    pub(crate) by_rule: Vec<RuleEvaluation>,
    /// What the clients in a cluster get at the global name, if another system has a routing policy for that cluster.
    /// Empty with a TrafficPolicy.
    pub(crate) clients: SortedMap<ClusterName, Self>,
    /// Set in the values of `clients`, which have no verdicts and no published decision.
    pub(crate) client_policy: Option<Arc<ClientPolicy>>,
    /// Whether empty levels fall back to the level above.
    pub(crate) climbs: bool,
    /// The next time at which the result changes although no input does.
    pub(crate) deadline: Option<Timestamp>,
}

impl Evaluation {
    /// Returns the probes that the check asks for, including those that the settings forbid.
    pub(crate) fn probes(&self) -> BTreeSet<Probe> {
        probes_of(self.check.as_ref(), &self.pools)
    }

    /// Returns the probe of an address; `None` without a check.
    pub(crate) fn probe(&self, address: IpAddr) -> Option<Probe> {
        Some(Probe { address, check: self.check.clone()? })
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

    /// This server's decision for the answers that drains have not moved.
    pub(crate) fn own(&self) -> &Decision {
        self.stages.last().map_or(&self.published, |(_, decision)| decision)
    }

    /// Returns the pools that are in the zone's content although their backends are down.
    pub(crate) fn kept_pools(&self) -> impl Iterator<Item = &Pool> {
        let all = self.pools.iter().zip(&self.published.pools);
        all.filter(|(pool, decided)| pool.backends.are_down() && decided.is_in_levels()).map(|(pool, _)| pool)
    }

    /// Whether the zone's content has pools without a ready endpoint.
    pub(crate) fn is_idle(&self) -> bool {
        self.kept_pools().any(|pool| pool.backends.are_idle())
    }

    /// Whether a ready cluster has addresses and backends.
    pub(crate) fn has_ready_cluster(&self) -> bool {
        self.best_cluster == BestCluster::Ready
    }

    /// Whether the last known targets stay in use because every cluster that has any is unready.
    pub(crate) fn is_all_down(&self) -> bool {
        self.clusters.iter().any(|one| one.choice == Choice::KeptAllDown)
    }

    /// Whether the record simply answers with its ready clusters, or has no address at all.
    pub(crate) fn is_plain(&self) -> bool {
        !self.is_steered && (self.has_ready_cluster() || self.pools.iter().all(|pool| pool.targets.is_empty()))
    }

    /// Returns what statuses say about a pool. Do not call this on the values of `clients`, which have no published
    /// decision.
    pub(crate) fn choice(&self, index: usize) -> Choice {
        self.best_cluster.choice(&self.pools[index], self.published.pools[index].removal.as_ref())
    }

    /// Returns the limit that the record's pools put on the TTL.
    pub(crate) fn ttl_limit(&self) -> Option<Ttl> {
        let of_host_names = self.clusters.iter().filter_map(|one| one.ttl_limit(self.best_cluster));
        let idle = self.pools.iter().filter(|pool| pool.backends.are_idle() && pool.exclusion.is_none());
        let while_idle = (idle.count() > 1 && self.is_idle()).then_some(IDLE_TTL);
        of_host_names.chain(while_idle).min()
    }

    /// Whether a tier other than the first is active. Tiers that have no pool in a view have not failed there.
    pub(crate) fn is_failed_over(&self) -> bool {
        let mut active = self.health.all_tiers().filter_map(|tiers| tiers.active);
        self.health.is_failed_over(&self.pools)
            && (!self.is_partial || active.any(|(_, last)| self.pools.iter().any(|pool| pool.tier < last)))
    }

    /// Warns if only standby pools have addresses of one family. Clients that prefer this family never reach the
    /// preferred pools.
    pub(crate) fn family_finding(&self) -> Option<Diagnostic> {
        let policy = self.source.as_ref()?;
        if self.own().families.len() != 2 {
            return None;
        }
        let rank = |pool: &Pool| (pool.tier, pool.weight == 0);
        let best =
            |family: Family| self.pools.iter().filter(|pool| family.may_be_in(pool)).min_by_key(|pool| rank(pool));
        let mut firsts = [(best(Family::V4)?, Family::V4), (best(Family::V6)?, Family::V6)];
        firsts.stable_sort_by_key(|(pool, _)| rank(pool));
        let [(preferred, _), (standby, family)] = firsts;
        (rank(preferred) < rank(standby) && self.own().families.iter().all(FamilyDecision::has_answer)).then(|| {
            let field = if preferred.tier < standby.tier { "spec.failover.tiers" } else { "spec.weights" };
            let preferred = &preferred.name;
            let standby = &standby.name;
            let message = format!(
                "{field} of TrafficPolicy {policy} prefers {preferred}, which has no {family} address, so {family} \
                 clients go to {standby}"
            );
            let help = format!("give {preferred} an {family} address, or remove those of the other pools");
            Diagnostic::new(Reason::FamilyOnlyInStandby, message).with_severity(Severity::Warning).help(help)
        })
    }
}
