//! Decides which pools of one record answer, given its addresses in each cluster, its policy, its health checks and its
//! drains. Start reading at [`Evaluator::evaluate`].
//!
//! There are two results. This server's own answers follow its own *verdicts*, which say whether each address passes
//! its health check. The *zone's content*, which transfers and publishers get, normally follows the leader's verdicts.

use std::{
    collections::BTreeSet,
    net::IpAddr,
    sync::{Arc, LazyLock},
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    RecordId,
    collections::{CollectBTree as _, SortedMap},
    traffic::{
        AddressVerdict, CheckPolicy, Decider, Decision, Drain, FamilyDecision, HealthView, Policy, Pool, Probe,
        Protocol,
    },
};

use super::{
    Evaluator,
    client_rules::{General, add_drain_effects},
    clusters::ClusterResult,
    drains::{DrainState, RecordDrains},
    evaluation::Evaluation,
    policies::GoverningPolicy,
};
use crate::{
    adapters::{NameClaim, Names, Workload},
    options::EmptyLevels,
};

/// The policy of a record that has none.
static NO_POLICY: LazyLock<Arc<Policy>> = LazyLock::new(Arc::default);

/// The policy and the drains that apply to a record.
pub(super) struct Rules<'a> {
    pub(super) key: &'a RecordId,
    pub(super) governing: Option<GoverningPolicy<'a>>,
    /// The spec of the governing policy; the default without one.
    pub(super) policy: Arc<Policy>,
    /// The policy's health check, with the record's host name as the default for its HTTP host.
    pub(super) check: Option<Arc<CheckPolicy>>,
    /// Whether the record's sources supply pools outside clusters, weights, or policies for the clients of single
    /// clusters, without a TrafficPolicy.
    pub(super) is_implied: bool,
    drains: Vec<&'a DrainState>,
    is_steered: bool,
}

impl<'a> Evaluator<'a> {
    /// Decides which pools of a record answer. Every record passes through here, with or without a policy.
    /// [`Decider::decide`] has the steps of one decision, and `names.rs` turns the result into answers.
    ///
    /// With `lists_all`, [`Evaluation::clusters`] also has the clusters without objects of the workload.
    pub(crate) fn evaluate(
        &self,
        key: &RecordId,
        workload: Workload<'_>,
        claim: &NameClaim<'_>,
        lists_all: bool,
    ) -> Evaluation {
        let rules = self.rules(key, workload, claim);
        let clusters = self.cluster_pools(workload, &rules, lists_all);
        let candidates = self.candidates(workload, &rules, &clusters);
        let mut health = self.own_health(&rules, candidates.decider());
        let drains = RecordDrains::new(&rules.drains, &candidates.pools);
        let decider = candidates.decider();
        let stages = own_decisions(decider, &health.view, &drains);
        let general = General {
            candidates: &candidates,
            health: &health,
            drains: &drains,
            stages: &stages,
            terms: claim.rules.terms,
        };
        let by_rule = self.evaluate_client_rules(&rules, general);
        let client_rules = &rules.policy.client_rules;
        health.view.rules =
            client_rules.iter().zip(&by_rule).map(|(rule, one)| (rule.name.clone(), one.tiers())).collect();
        let mut drain_results = drains.results(key, decider, &health.view);
        add_drain_effects(&mut drain_results, client_rules, &by_rule);
        let rule_deadlines = by_rule.iter().filter_map(|one| one.narrowed.deadline);
        let (published, published_health) = self.published_decision(&rules, decider, &health.view, &drains.withdrawn());
        let least_drained = if rules.policy.failover.delays_failback() { stages.last() } else { None };
        let failback = least_drained.map(|(_, decision)| {
            let mut failback = self.record_failback(&rules, &candidates, &health, decision, &drains.complete());
            failback.add_client_rules(client_rules, &by_rule, &health);
            Box::new(failback)
        });
        let mut evaluation = Evaluation {
            clusters: ClusterResult::all(clusters, candidates.best_cluster, &candidates.pools, &published),
            drains: drain_results,
            drain_ttl: drains.ttl_limit(),
            deadline: health.deadline().into_iter().chain(candidates.next_expiry).chain(rule_deadlines).min(),
            terms: claim.rules.terms,
            climbs: self.facts.options().empty_levels == EmptyLevels::Climb,
            is_steered: rules.is_steered,
            source: rules.governing.as_ref().map(|governing| governing.name.clone()),
            check: rules.check.clone(),
            policy: candidates.policy,
            pools: candidates.pools,
            ready: candidates.ready,
            backends: candidates.backends,
            is_partial: candidates.is_partial,
            pinned_tier: candidates.pinned_tier,
            failback,
            best_cluster: candidates.best_cluster,
            health: health.view,
            kept_failing: health.kept_failing,
            stages,
            published,
            published_health,
            by_rule,
            clients: SortedMap::new(),
            client_policy: None,
        };
        evaluation.clients = self.evaluate_clients(&rules, &evaluation, &drains);
        evaluation
    }

    /// Whether a policy, a drain or the weights of a source apply to a record.
    pub(crate) fn has_rules(&self, key: &RecordId, workload: Workload<'_>) -> bool {
        self.governing(key).is_some()
            || self.implies_traffic(key, workload)
            || !self.traffic.drains.applying(key, self.model).is_empty()
    }

    fn rules<'r>(&self, key: &'r RecordId, workload: Workload<'_>, claim: &NameClaim<'_>) -> Rules<'r>
    where
        'a: 'r,
    {
        let governing = self.governing(key);
        let policy = Arc::clone(governing.as_ref().map_or(&NO_POLICY, |governing| governing.policy));
        let check = policy.health_check.as_ref().map(|check| with_default_host(check, claim.names));
        let is_implied = self.implies_traffic(key, workload);
        let drains = self.traffic.drains.applying(key, self.model);
        let is_drained = drains.iter().any(|drain| workload.is_in(&drain.spec.cluster));
        let is_steered = governing.is_some() || is_implied || is_drained;
        Rules { key, governing, policy, check, is_implied, drains, is_steered }
    }

    /// Returns the decision for the zone's content, and the health that the decision is based on. This is normally the
    /// health in the policy's status, so that all replicas have the same content.
    fn published_decision(
        &self,
        rules: &Rules<'_>,
        decider: Decider<'_>,
        own: &HealthView,
        drains: &[&Drain],
    ) -> (Decision, HealthView) {
        let of_leader = match &rules.governing {
            Some(governing) if governing.has_status && !self.traffic.is_simulated => {
                governing.published_view(decider.pools).unwrap_or_default()
            }
            _ => return (decider.decide(own, drains), own.clone()),
        };
        let decision = decider.decide(&of_leader, drains);
        let Some(check) = &rules.check else { return (decision, of_leader) };

        // The leader's verdicts are not updated while the host cluster is down. So this server uses its own verdicts if
        // the leader's select an address that fails here, and leave out one that passes here.
        let has = |verdict, address: &IpAddr| {
            let probe = Probe { address: *address, check: Arc::clone(check) };
            self.traffic.probes.result(&probe).is_some() && own.verdict(*address) == verdict
        };
        let published = live_addresses(&decision);
        if published.iter().any(|address| has(AddressVerdict::Failing, address)) {
            let own_decision = decider.decide(own, drains);
            if live_addresses(&own_decision).difference(&published).any(|one| has(AddressVerdict::Passing, one)) {
                return (own_decision, own.clone());
            }
        }
        // This server also uses its own verdicts if a pool fails here, and is active for a client rule only according
        // to the leader.
        let fails = |pool: &&Pool| pool.addresses().iter().any(|address| has(AddressVerdict::Failing, address));
        let is_outdated = |(rule, theirs): (&Arc<str>, &HealthView)| {
            let mut failing =
                decider.pools.iter().filter(|pool| theirs.active_pools.contains(&pool.name)).filter(fails);
            failing.any(|pool| own.rules.get(rule).is_some_and(|ours| !ours.active_pools.contains(&pool.name)))
        };
        if of_leader.rules.iter().any(is_outdated) {
            return (decider.decide(own, drains), own.clone());
        }
        (decision, of_leader)
    }
}

/// Returns this server's decision for each share of the answers, with its percentage. For example, a drain at 30 %
/// gives one decision without its cluster for 30 %, and one with it for 70 %.
pub(super) fn own_decisions(
    decider: Decider<'_>,
    health: &HealthView,
    drains: &RecordDrains<'_>,
) -> Vec<(u8, Decision)> {
    drains.stages().into_iter().map(|(percent, drains)| (percent, decider.decide(health, &drains))).collect()
}

fn live_addresses(decision: &Decision) -> BTreeSet<IpAddr> {
    let pools = decision.families.iter().flat_map(FamilyDecision::pools);
    pools.filter(|(_, pool)| pool.is_live()).flat_map(|(_, pool)| &pool.addresses).copied().collect_btree()
}

/// Gives an HTTP, HTTPS or gRPC check without a host the first host of the record. An ingress controller routes by
/// host, so a request without one would not reach the application.
///
/// If all hosts are wildcards, the default is a name that the first one covers: `*.example.com` gives
/// `mcdns-health-check.example.com`.
fn with_default_host(check: &Arc<CheckPolicy>, names: Names<'_>) -> Arc<CheckPolicy> {
    let Names::Hosts(hosts) = names else { return check.clone() };
    if check.host.is_some() || check.protocol == Protocol::Tcp {
        return check.clone();
    }
    let parse = |host: &str| OwnerName::parse_host(host, false).ok();
    let covered = hosts.iter().filter_map(|host| parse(&format!("mcdns-health-check.{}", host.strip_prefix("*.")?)));
    let mut hosts = hosts.iter().filter_map(|host| parse(host)).chain(covered);
    match hosts.next() {
        Some(host) => Arc::new(CheckPolicy { host: Some(host.to_string()), ..CheckPolicy::clone(check) }),
        None => check.clone(),
    }
}
