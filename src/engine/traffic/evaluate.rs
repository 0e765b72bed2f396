//! Evaluates one record: builds its pools, determines their health, and decides which of them answer.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

use mcdns_dns::{OwnerName, Ttl};
use mcdns_model::{
    ClusterName, NamespacedName, RecordId, Timestamp,
    check::{Diagnostic, Reason, Severity},
    export::ClientPolicy,
    health::Standing,
    level_label,
    report::UnknownList,
    steering::{Choice, Chosen, ClusterTarget, Target, Terms},
    traffic::{
        AddressVerdict, Backends, CheckPolicy, Decision, Drain, DrainEffect, DrainPhase, Eligibility, ExternalTarget,
        Family, FamilyDecision, HealthView, Location, Policy, Pool, Probe, Protocol, ReadyEndpoints, Removal, Weights,
        after,
    },
};

use super::{Evaluator, RemainingAddress, Shortages, has_ready_cluster, names::Coverage, policies::GoverningPolicy};
use crate::{
    adapters::{NameClaim, Names, Workload},
    facts::ClusterState,
    options::EmptyLevels,
};

/// The highest TTL while it is unknown which of several pools will get a ready endpoint first.
const IDLE_TTL: Ttl = 30;

/// The decision about a record that has a policy, implies one, is being drained, or has no ready cluster.
#[derive(Debug, Clone, Default)]
pub(crate) struct Evaluation {
    /// The vocabulary for messages about the record.
    pub(crate) terms: Terms,
    /// Whether a policy or a drain applies. Otherwise the zone's content answers all queries.
    pub(crate) is_steered: bool,
    /// The TrafficPolicy that governs the record.
    pub(crate) source: Option<NamespacedName>,
    /// Its spec; empty without one.
    pub(crate) policy: Arc<Policy>,
    /// Its check, with the record's default host.
    pub(crate) check: Option<Arc<CheckPolicy>>,
    /// See [`Evaluator::kept_failing`].
    pub(crate) kept_failing: BTreeMap<IpAddr, Timestamp>,
    /// Clusters by name, then external targets.
    pub(crate) pools: Vec<Pool>,
    /// Filled in only if weights follow ready endpoints.
    pub(crate) ready: BTreeMap<ClusterName, ReadyEndpoints>,
    /// This server's health verdicts and active tiers.
    pub(crate) health: HealthView,
    /// This server's decisions with their shares of the answers, the most drained first. Never empty.
    pub(crate) stages: Vec<(u8, Decision)>,
    /// The leader's verdicts and active tiers. For a policy from a file, they are this server's.
    pub(crate) published_health: HealthView,
    /// The decision for the zone's content.
    pub(crate) published: Decision,
    /// What each drain would do if it were complete, and which addresses of its cluster would remain.
    pub(crate) effects: Vec<(Arc<str>, DrainEffect, BTreeSet<RemainingAddress>)>,
    /// The limit that drains put on the TTL.
    pub(crate) ttl_limit: Option<Ttl>,
    /// What the clients in some clusters get at the global name; empty with a TrafficPolicy.
    pub(crate) clients: BTreeMap<ClusterName, Self>,
    /// Set in the values of `clients`, which have no verdicts and no published decision.
    pub(crate) client_policy: Option<Arc<ClientPolicy>>,
    /// The Services whose endpoints are counted for an ingress record.
    pub(crate) backends: BTreeSet<NamespacedName>,
    /// Whether a level that has lost one address family takes it from the level above.
    pub(crate) falls_back: bool,
    /// Whether a view may have left out pools.
    pub(crate) is_partial: bool,
    /// When the result changes without any input.
    pub(crate) deadline: Option<Timestamp>,
}

impl Evaluation {
    /// Returns the probes that the check asks for, including those that the settings forbid.
    pub(crate) fn probes(&self) -> BTreeSet<Probe> {
        let pools = self.pools.iter().filter(|pool| self.check.is_some() && pool.is_probed());
        pools.flat_map(Pool::addresses).filter_map(|address| self.probe(address)).collect()
    }

    /// Returns the probe of an address; `None` without a check.
    pub(crate) fn probe(&self, address: IpAddr) -> Option<Probe> {
        Some(Probe { address, check: self.check.clone()? })
    }

    /// Returns the weight of a pool at a host, or at any other name, given the ready endpoints.
    pub(crate) fn weight(&self, pool: &Pool, host: Option<&str>, ready: &BTreeMap<ClusterName, ReadyEndpoints>) -> u32 {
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

    /// Updates the load balancers in use, their reasons and their TTL to those of the best class.
    pub(crate) fn revise(&self, chosen: &mut Chosen, shortages: &Shortages) {
        let mut idle = 0;
        for (pool, decided) in self.pools.iter().zip(&self.published.pools) {
            let Ok(index) = chosen.contributions.binary_search_by(|one| one.cluster.cmp(&pool.name)) else { continue };
            let one = &mut chosen.contributions[index];
            if let Some((_, ttl)) =
                shortages.get(&pool.name).filter(|_| pool.backends.are_down() && decided.is_in_levels())
            {
                one.items = one.targets.iter().map(Target::to_item).collect();
                chosen.ttl_limit = chosen.ttl_limit.into_iter().chain(*ttl).min();
            } else if decided.removal == Some(Removal::Ineligible(Choice::Withdrawn)) {
                (one.choice, one.items) = (Choice::Withdrawn, Vec::new());
            }
            idle += usize::from(
                pool.backends.are_idle() && !pool.targets.is_empty() && pool.standing != Standing::Cordoned,
            );
        }
        chosen.all_down &= chosen.contributions.iter().any(|one| one.choice == Choice::KeptAllDown);
        if idle > 1 && self.is_idle() {
            chosen.ttl_limit = chosen.ttl_limit.into_iter().chain([IDLE_TTL]).min();
        }
    }

    /// Whether a tier other than the first is active. Tiers that have no pool in a view have not failed there.
    pub(crate) fn is_failed_over(&self) -> bool {
        let mut active = self.health.all_tiers().filter_map(|tiers| tiers.active);
        self.health.is_failed_over(&self.pools)
            && (!self.is_partial || active.any(|(_, last)| self.pools.iter().any(|pool| pool.tier < last)))
    }

    /// Warns of an address family that only standbys have. Clients that prefer it never reach the preferred pools.
    pub(crate) fn family_finding(&self) -> Option<Diagnostic> {
        let (policy, [_, _]) = (self.source.as_ref()?, &self.own().families[..]) else { return None };
        let rank = |pool: &Pool| (pool.tier, pool.weight == 0);
        let best =
            |family: Family| self.pools.iter().filter(|pool| family.may_be_in(pool)).min_by_key(|pool| rank(pool));
        let mut firsts = [(best(Family::V4)?, Family::V4), (best(Family::V6)?, Family::V6)];
        firsts.sort_by_key(|(pool, _)| rank(pool));
        let [(preferred, _), (standby, family)] = firsts;
        (rank(preferred) < rank(standby) && self.own().families.iter().all(FamilyDecision::has_answer)).then(|| {
            let field = if preferred.tier < standby.tier { "spec.failover.tiers" } else { "spec.weights" };
            let (preferred, standby) = (&preferred.name, &standby.name);
            let message = format!(
                "{field} of TrafficPolicy {policy} prefers {preferred}, which has no {family} address, so {family} \
                 clients go to {standby}"
            );
            let help = format!("give {preferred} an {family} address, or remove those of the other pools");
            Diagnostic::new(Reason::FamilyOnlyInStandby, message).with_severity(Severity::Warning).help(help)
        })
    }

    fn note_deadline(&mut self, at: Timestamp) {
        self.deadline = Some(self.deadline.map_or(at, |other| other.min(at)));
    }
}

impl Evaluator<'_> {
    /// Evaluates a record; `None` if `chosen` already is its best class, and neither a policy nor a drain applies.
    pub(crate) fn evaluate(
        &self,
        workload: Workload<'_>,
        claim: &NameClaim<'_>,
        chosen: &Chosen,
        shortages: &Shortages,
    ) -> Option<Evaluation> {
        let key = workload.record_id()?;
        let governing = self.governing(&key);
        let mut drains = self.traffic.drains.applying(&key, self.model);
        let is_implied = self.implies_traffic(&key, workload);
        let is_steered =
            governing.is_some() || is_implied || drains.iter().any(|drain| workload.is_in(&drain.spec.cluster));
        if !is_steered && (has_ready_cluster(chosen) || chosen.contributions.iter().all(|one| one.addresses.is_empty()))
        {
            return None;
        }
        let falls_back = self.facts.options().empty_levels == EmptyLevels::Climb;
        let mut evaluation = Evaluation { terms: claim.rules.terms, is_steered, falls_back, ..Evaluation::default() };
        if let Some(GoverningPolicy { name, policy, .. }) = &governing {
            evaluation.check = policy.health_check.as_ref().map(|check| with_default_host(check, claim.names));
            (evaluation.source, evaluation.policy) = (Some((*name).clone()), Arc::clone(policy));
        }
        self.add_clusters(&mut evaluation, workload, chosen, shortages);
        let policy = Arc::clone(&evaluation.policy);
        let external =
            policy.external_targets.iter().filter(|one| !self.facts.clusters().states.contains_key(&one.name));
        let external =
            external.filter(|_| workload.shared_host().is_none_or(|one| one.namespace == key.name.namespace));
        evaluation.pools.extend(external.map(|target| self.external_pool(target, &policy)));
        if is_implied {
            self.add_exports(&mut evaluation, workload);
        }
        let choices = chosen.contributions.iter().map(|one| one.choice);
        let mut choices = choices.chain(evaluation.pools.iter().map(|pool| pool.eligibility.choice));
        evaluation.is_partial = self.model.view.is_some()
            && (workload.shared_host().is_some() || choices.any(|choice| choice == Choice::NotPlaced));
        evaluation.pools.retain(|pool| pool.eligibility.choice != Choice::NotPlaced);

        // A standby must not answer just because the primary has not been read. It may answer if a known primary fails.
        let unknown = self.best_unknown_rank(&policy).filter(|_| self.facts.may_lack_targets(&key));
        if unknown.is_some_and(|best| evaluation.pools.iter().all(|pool| (pool.tier, pool.weight == 0) > best)) {
            evaluation.pools.clear();
        }

        let published = governing.as_ref().and_then(|governing| governing.published);
        evaluation.kept_failing = self.kept_failing(&key, &evaluation);
        evaluation.health = self.own_health(&key, &evaluation, published);
        let failbacks = evaluation.health.all_tiers().flat_map(|tiers| tiers.recovering.values());
        if let Some(end) = failbacks.chain(evaluation.kept_failing.values()).min().copied() {
            evaluation.note_deadline(end);
        }

        let pools = &evaluation.pools;
        drains.retain(|drain| pools.iter().any(|pool| pool.name == drain.spec.cluster));
        let applied = |applies: &dyn Fn(Option<DrainPhase>, u8) -> bool| -> Vec<&Drain> {
            drains.iter().filter(|drain| applies(drain.phase(), drain.percent)).map(|drain| &*drain.spec).collect()
        };
        let decide = |health: &HealthView, drains: &[&Drain]| {
            let decision = Decision::new(pools, &policy, health, drains);
            if unknown.is_some() { decision.without_failing_pools(health) } else { decision }
        };
        let (mut below, mut by_stage) = (0, Vec::new());
        let limits: BTreeSet<u8> = drains.iter().map(|drain| drain.percent).chain([100]).collect();
        for limit in limits.into_iter().filter(|limit| *limit > 0) {
            let drains = applied(&|_, percent| percent >= limit);
            evaluation.stages.push((limit - below, decide(&evaluation.health, &drains)));
            by_stage.push(drains);
            below = limit;
        }
        if !drains.is_empty() {
            let complete = decide(&evaluation.health, &applied(&|_, _| true));
            for (drain, effect) in drains.iter().zip(&complete.drains) {
                let remaining = evaluation.remaining_addresses(&key, &complete, |pool| *pool == drain.spec.cluster);
                evaluation.effects.push((drain.name.clone(), *effect, remaining));
            }
        }
        let is_running = |phase: Option<DrainPhase>| phase.is_some_and(|phase| phase != DrainPhase::Drained);
        evaluation.ttl_limit = drains.iter().filter(|one| is_running(one.phase())).map(|one| one.spec.ttl).min();
        evaluation.health.active_pools = evaluation.answering(&Coverage::Global).into_iter().cloned().collect();
        evaluation.published_health = match governing {
            Some(GoverningPolicy { has_status: true, .. }) if !self.traffic.is_simulated => {
                published.cloned().unwrap_or_default()
            }
            _ => evaluation.health.clone(),
        };
        let withdrawn = applied(&|phase, _| phase.is_some_and(DrainPhase::is_withdrawn));
        evaluation.published = decide(&evaluation.published_health, &withdrawn);
        // The leader's verdicts may be stale, because they are not updated while the host is down.
        if let Some(own) = self.override_stale_decision(&evaluation, || decide(&evaluation.health, &withdrawn)) {
            (evaluation.published, evaluation.published_health) = (own, evaluation.health.clone());
        }
        if is_implied && evaluation.source.is_none() {
            evaluation.clients = self.evaluate_clients(&key, &evaluation, &by_stage);
        }
        Some(evaluation)
    }

    /// Returns this server's decision if the published one prefers an address that fails here to one that passes.
    fn override_stale_decision(&self, evaluation: &Evaluation, own: impl FnOnce() -> Decision) -> Option<Decision> {
        evaluation.check.as_ref().filter(|_| evaluation.published_health != evaluation.health)?;
        let has = |verdict, address: &IpAddr| {
            let result = evaluation.probe(*address).and_then(|probe| self.traffic.probes.result(&probe));
            result.is_some() && evaluation.health.verdict(*address) == verdict
        };
        let addresses = |decision: &Decision| -> BTreeSet<IpAddr> {
            let pools = decision.families.iter().flat_map(FamilyDecision::pools);
            pools.filter(|(_, pool)| pool.is_live()).flat_map(|(_, pool)| &pool.addresses).copied().collect()
        };
        let published = addresses(&evaluation.published);
        let own = published.iter().any(|address| has(AddressVerdict::Failing, address)).then(own)?;
        addresses(&own).difference(&published).any(|address| has(AddressVerdict::Passing, address)).then_some(own)
    }

    /// Adds a pool for each cluster that has objects of the workload or is in its placement.
    fn add_clusters(
        &self,
        evaluation: &mut Evaluation,
        workload: Workload<'_>,
        chosen: &Chosen,
        shortages: &Shortages,
    ) {
        let policy = Arc::clone(&evaluation.policy);
        let has_placement = evaluation.source.is_some() && workload.placement().is_some();
        let everywhere = has_placement.then(|| self.choose_targets(workload, true).0);
        let reported = self.reported_pools(workload);
        for contribution in &everywhere.as_ref().unwrap_or(chosen).contributions {
            let (name, choice) = (&contribution.cluster, contribution.choice);
            let reported = reported.iter().find(|pool| pool.cluster == *name);
            let is_placed =
                choice != Choice::NotPlaced && (has_placement || reported.is_some() || workload.is_in(name));
            let Some(state) = self.facts.clusters().states.get(name).filter(|_| is_placed) else { continue };
            if policy.weights == Some(Weights::ReadyEndpoints) {
                let ready = match reported.filter(|_| !state.observed) {
                    Some(reported) => reported.ready_endpoints.clone(),
                    None => workload.ready_endpoints(name, &mut evaluation.backends),
                };
                evaluation.ready.insert(name.clone(), ready);
            }
            let expiry = self.expiry(name, state, &policy);
            let is_expired = expiry.zip(self.facts.now()).is_some_and(|(expiry, now)| expiry <= now);
            if let Some(expiry) = expiry.filter(|_| !is_expired) {
                evaluation.note_deadline(expiry);
            }
            let Some(pool) = self.cluster_pool(contribution, shortages) else { continue };
            let ready = evaluation.ready.get(name).and_then(|ready| ready.total);
            let weight = |weights: &Weights| weights.of_cluster(name, ready, contribution.addresses.len());
            evaluation.pools.push(Pool {
                tier: policy.failover.tier_of(name, pool.location.region.as_deref(), Some(&state.fact().labels)),
                eligibility: Eligibility { choice, is_expired },
                weight: policy.weights.as_ref().map_or(1, weight),
                ..pool
            });
        }
        // If no cluster is ready, the fault is probably ours, and the order in which they were lost means nothing.
        let is_kept = |pool: &Pool| pool.eligibility.choice == Choice::KeptAllDown;
        let mut standings = evaluation.pools.iter().filter(|pool| is_kept(pool)).map(|pool| pool.standing);
        if let Some(in_grace) = standings.find(|standing| *standing != Standing::Withdrawn) {
            evaluation.pools.iter_mut().filter(|pool| is_kept(pool)).for_each(|pool| pool.standing = in_grace);
        }
    }

    /// Returns when an unready cluster is withdrawn even if its addresses pass the health check.
    fn expiry(&self, name: &ClusterName, state: &ClusterState, policy: &Policy) -> Option<Timestamp> {
        policy.health_check.as_ref()?;
        let seen = *self.facts.clusters().first_unready.get(name)?;
        let since = state.fact().readiness().since.map_or(seen, |written| written.min(seen));
        let max_stale = policy.max_stale.unwrap_or(Policy::DEFAULT_MAX_STALE);
        Some(after(since, max_stale).max(since.plus_seconds(self.facts.options().grace_seconds)))
    }

    pub(super) fn external_pool(&self, target: &ExternalTarget, policy: &Policy) -> Pool {
        let name = &target.name;
        let mut usable = target.addresses.iter().filter_map(|one| self.loopback().usable(*one)).peekable();
        let if_empty = if usable.peek().is_some() { Choice::NotPlaced } else { Choice::NoAddress };
        let addresses: BTreeSet<IpAddr> = usable.filter(|address| self.model.has_address(*address)).collect();
        let choice = if addresses.is_empty() { if_empty } else { Choice::Ready };
        let to_target = |address| ClusterTarget {
            cluster: name.clone(),
            target: Target::Address(address),
            addresses: [address].into(),
        };
        let region = target.region.as_deref().and_then(level_label);
        let availability_zones = target.availability_zone.as_deref().and_then(level_label).into_iter().collect();
        Pool {
            name: name.clone(),
            is_external: true,
            tier: policy.failover.tier_of(name, region.as_deref(), None),
            location: Location { cluster: name.clone(), region, availability_zones },
            targets: addresses.into_iter().map(to_target).collect(),
            eligibility: Eligibility { choice, is_expired: false },
            standing: Standing::Counted,
            backends: Backends::Enough,
            weight: policy.weights.as_ref().map_or(1, |weights| weights.of_external(target)),
        }
    }

    /// An edit of `retryInterval` can move a failing address to another policy's probe, which has not failed yet.
    /// Returns such addresses, each with the time by which that probe would fail. They are held down until then.
    fn kept_failing(&self, key: &RecordId, evaluation: &Evaluation) -> BTreeMap<IpAddr, Timestamp> {
        let Some((tracked, now)) = self.layer.tracked.get(key).zip(self.facts.now()) else { return BTreeMap::new() };
        let mut kept = tracked.kept_failing.clone();
        if let Some(check) = &evaluation.check
            && tracked.retry_interval != check.retry_interval
        {
            let failing = tracked.health.addresses.iter().filter(|(_, verdict)| **verdict == AddressVerdict::Failing);
            // Allow one more second for the votes of peers.
            let end = after(now, check.detection_time().saturating_add(Duration::from_secs(1)));
            kept.extend(failing.map(|(address, _)| (*address, end)));
        }
        kept.retain(|address, end| {
            let result = evaluation.probe(*address).and_then(|probe| self.traffic.probes.result(&probe));
            now < *end && result.is_some_and(|result| result.verdict != AddressVerdict::Failing)
        });
        kept
    }

    /// Computes this server's verdicts and active tiers from the previous ones. Until an address has a probe result, it
    /// keeps its previous verdict, or else takes the leader's.
    fn own_health(&self, key: &RecordId, evaluation: &Evaluation, published: Option<&HealthView>) -> HealthView {
        let tracked = self.layer.tracked.get(key).filter(|_| evaluation.source.is_some());
        let previous = tracked.map(|tracked| &tracked.health).or(published).cloned().unwrap_or_default();
        let is_kept = |probe: &Probe| evaluation.kept_failing.contains_key(&probe.address);
        let verdict = |probe: &Probe| {
            if self.traffic.options.limits.refusal(probe.socket_address()).is_some() {
                return AddressVerdict::Unknown;
            }
            if is_kept(probe) {
                return AddressVerdict::Failing;
            }
            let decided =
                [Some(&previous), published].into_iter().flatten().map(|health| health.verdict(probe.address));
            let result = self.traffic.probes.result(probe).map(|result| result.verdict);
            let known = result.or_else(|| decided.into_iter().find(|verdict| verdict.is_decided()));
            known.unwrap_or_else(|| previous.verdict(probe.address))
        };
        let probes = evaluation.probes();
        let addresses = probes.iter().map(|probe| (probe.address, verdict(probe))).collect();
        let mut health = HealthView { addresses, ..previous };
        let held_down = probes.iter().filter(|probe| self.traffic.probes.is_held_down(probe) || is_kept(probe));
        health.lift_hold_downs(&evaluation.pools, &held_down.map(|probe| probe.address).collect::<Vec<_>>());
        health.settle(&evaluation.pools, &evaluation.policy, self.facts.now());
        health
    }

    /// Returns the best rank that an unknown pool of a workload may have: its tier, and whether its weight is 0.
    fn best_unknown_rank(&self, policy: &Policy) -> Option<(usize, bool)> {
        let rank = |list: &UnknownList| {
            let Some(name) = list.member() else { return Some((0, false)) };
            let state = self.facts.clusters().states.get(name)?;
            // Without a health check, a withdrawn cluster gets no traffic, so its unknown targets do not matter.
            if state.standing == Standing::Withdrawn && policy.health_check.is_none() {
                return None;
            }
            // Without Nodes the region may be unknown, and with it the tier.
            let tier_in = |region| policy.failover.tier_of(name, Some(region), Some(&state.fact().labels));
            let has_no_weight = policy.weights.as_ref().is_some_and(|weights| weights.of_cluster(name, None, 1) == 0);
            Some((state.locality.region.as_deref().map_or(0, tier_in), has_no_weight))
        };
        self.facts.unknown_lists().filter_map(rank).min()
    }
}

/// An ingress controller routes by host, so a request without one would not reach the application. If all hosts
/// are wildcards, the default is a name that the first one covers.
fn with_default_host(check: &Arc<CheckPolicy>, names: Names<'_>) -> Arc<CheckPolicy> {
    let Names::Hosts(hosts) = names else { return check.clone() };
    let parse = |host: &str| OwnerName::parse_host(host, false).ok();
    let covered = hosts.iter().filter_map(|host| parse(&format!("mcdns-health-check.{}", host.strip_prefix("*.")?)));
    let mut hosts = hosts.iter().filter_map(|host| parse(host)).chain(covered);
    match hosts.next().filter(|_| check.host.is_none() && check.protocol != Protocol::Tcp) {
        Some(host) => Arc::new(CheckPolicy { host: Some(host.to_string()), ..CheckPolicy::clone(check) }),
        None => check.clone(),
    }
}
