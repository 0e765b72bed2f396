//! Simulates a failure, a drain or a cordon: applies it to a copy of the engine, and compares the answers before and
//! after. The copy shares the objects of the original.

mod detection;
mod result;
mod scenario;
mod survival;

use std::{collections::BTreeSet, iter::repeat, net::IpAddr, sync::Arc, time::Duration};

use mcdns_dns::{OwnerName, Ttl};
use mcdns_model::{
    ClusterFact, ClusterName, Condition, ConditionStatus, ObjectKey, Observation, RecordId, Resource, ResourceKind,
    Scope,
    check::suggestion,
    collections::{CollectBTree as _, SortedMap, SortedSet},
    health::Health,
    level_label,
    steering::TargetProblem,
    traffic::{AddressVerdict, Drain, Family, Pool, ProbeResult},
};

pub use self::{
    detection::ReadinessTimes,
    result::{
        Detection, MemberChecks, PublishingEstimate, SimulatedCheck, SimulatedName, SimulatedOutcome, Simulation,
        UncheckedWarning, UnknownLocation,
    },
    scenario::Scenario,
    survival::{PublisherSurvival, Survival},
};
use self::{
    detection::{CheckedPools, Detected, Detector},
    result::whole_seconds,
};
use crate::{
    engine::Engine,
    inspect::Inspector,
    layer::{ComputedRecord, WantedContent},
    options::EmptyLevels,
    traffic::{AudienceResult, Coverage, DrainScope, Evaluation, RemainingAddress, remaining_addresses},
};

/// A copy of an engine's inputs. It has no clock, so every grace period and delay counts as over.
#[derive(Debug)]
pub struct Simulator(Engine);

/// What happens to the pools, which decides how soon answers change.
#[derive(Clone, Copy)]
enum PoolEvent<'a> {
    Failure(&'a Detector),
    Drain(&'a Drain),
    /// An action that takes effect at once.
    Action,
}

/// The pools in the answers at a name for each address family, each with whether it is healthy.
type AnsweringPools = SortedMap<(ClusterName, Family), bool>;

/// A name, and the clients that ask for it.
type Audience = (OwnerName, Clients);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Clients {
    /// Those of mcdns that match no client rule.
    Others,
    OfRule(Arc<str>),
    /// Those of Route 53 in a location that a record set declares.
    InLocation(String),
}

/// The addresses of all records by the name and region of their pool, each with whether that pool is up.
type PoolAddresses = SortedMap<(ClusterName, Option<String>), Vec<(IpAddr, bool)>>;

/// The answers of all records, by record and view name.
type AnswersByRecord = SortedMap<(RecordId, Option<String>), RecordAnswers>;

/// The answers at the names of one record.
#[derive(Debug, Default)]
struct RecordAnswers {
    names: SortedMap<Audience, AnsweringPools>,
    /// The records that serve one host name together, if this record answers for all of them.
    members: Vec<RecordId>,
    ttl: Ttl,
    /// Whether no endpoint is ready. Such a record loses nothing in a failure, and blocks no drain.
    is_idle: bool,
    goes_to_route53: bool,
    checked: CheckedPools,
    /// Host names of load balancers that have no address, each with its cluster.
    unresolved: Vec<(ClusterName, Arc<str>)>,
    /// The addresses of the removed pools that other pools still serve.
    remaining: BTreeSet<RemainingAddress>,
}

impl Simulator {
    /// Copies the objects, options, cordons, drains and results of health checks. Nothing is computed until the copy is
    /// used.
    pub fn new(engine: &Engine) -> Self {
        Self(engine.copy_for_simulation(None))
    }

    /// Returns the copied engine, with the changes that [`Simulator::apply`] has made.
    pub fn engine(&self) -> &Engine {
        &self.0
    }

    /// Fails clusters, external targets and whole regions: the clusters are unready, and all their addresses fail
    /// their checks. Other addresses pass, except those of clusters that are down already.
    fn simulate_failure(
        &mut self,
        clusters: &[String],
        regions: &[String],
        times: &ReadinessTimes,
        inspect: &mut dyn FnMut(&Engine),
    ) -> Result<Simulation, UnknownLocation> {
        self.0.load(&[], None);
        let mut pools = PoolAddresses::new();
        for inspector in self.0.served() {
            for (pool, is_up) in
                computed_records(&inspector).flat_map(|(_, one)| self.with_health(one.traffic.into_inner()))
            {
                let key = (pool.name.clone(), pool.location.region.as_deref().map(str::to_owned));
                pools.entry(key).or_default().extend(pool.addresses().into_iter().zip(repeat(is_up)));
            }
        }
        let failed = self.select(&pools, clusters, regions)?;
        let failing = |failed: &BTreeSet<ClusterName>| -> BTreeSet<IpAddr> {
            let all = pools.iter().flat_map(|((pool, _), addresses)| repeat(pool).zip(addresses));
            all.filter(|(pool, (_, is_up))| !is_up || failed.contains(*pool))
                .map(|(_, (address, _))| *address)
                .collect_btree()
        };
        self.set_failing(&failing(&BTreeSet::new()));
        inspect(&self.0);
        let before = self.answers();
        let detector = Detector::new(&self.0, &failed, times);

        let unready =
            self.0.facts().cluster_states().filter(|(name, _)| failed.contains(*name)).map(|(name, state)| {
                let ready = Some(Condition { status: ConditionStatus::False, since: None, reason: None });
                let fact = Resource::Cluster(ClusterFact { ready, ..state.fact().clone() }.into());
                let namespace = self.0.facts().options().system_namespace.clone();
                Observation {
                    key: ObjectKey { scope: Scope::Host, kind: ResourceKind::Cluster, namespace, name: name.clone() },
                    object: Some(Arc::new(state.object.with_resource(fact))),
                }
            });
        let unready: Vec<_> = unready.collect();
        self.0.simulate_failed_checks(&failed);
        self.0.load(&unready, None);
        self.set_failing(&failing(&failed));
        let is_lost =
            |after: &AnsweringPools| !after.iter().any(|((pool, _), is_healthy)| *is_healthy && !failed.contains(pool));
        let simulation = self.compare(&before, &failed, PoolEvent::Failure(&detector), is_lost);
        let unchecked = before.values().flat_map(|record| {
            record.names.values().flat_map(pools_in).filter(|pool| !record.checked.contains_key(*pool))
        });
        let member_checks = detector.member_checks(&unchecked.collect_btree());
        Ok(Simulation { failed_host: detector.failed_host, member_checks, ..simulation })
    }

    /// Completes a drain. It replaces any drain of the same name.
    fn complete_drain(&mut self, name: &Arc<str>, drain: &Drain, inspect: &mut dyn FnMut(&Engine)) -> Simulation {
        self.remove_drain(name);
        inspect(&self.0);
        let before = self.answers();
        self.0.set_local_drain(name, Some(drain.clone()), None);
        self.compare(&before, &[drain.cluster.clone()].into(), PoolEvent::Drain(drain), AnsweringPools::is_empty)
    }

    /// Removes drains of a cluster.
    fn undrain(&mut self, cluster: &ClusterName, names: &[Arc<str>], inspect: &mut dyn FnMut(&Engine)) -> Simulation {
        self.0.load(&[], None);
        inspect(&self.0);
        let before = self.answers();
        for name in names {
            self.remove_drain(name);
        }
        self.compare_after_return(&before, cluster)
    }

    /// Cordons or uncordons a cluster.
    fn cordon(&mut self, cluster: &ClusterName, cordoned: bool, inspect: &mut dyn FnMut(&Engine)) -> Simulation {
        self.0.load(&[], None);
        inspect(&self.0);
        let before = self.answers();
        self.0.request_cordon(cluster, cordoned, None);
        if cordoned {
            let is_lost = |after: &AnsweringPools| !after.values().any(|is_healthy| *is_healthy);
            return self.compare(&before, &[cluster.clone()].into(), PoolEvent::Action, is_lost);
        }
        self.compare_after_return(&before, cluster)
    }

    /// Lists the names whose pools have changed since a cluster has returned.
    fn compare_after_return(&self, before: &AnswersByRecord, cluster: &ClusterName) -> Simulation {
        let changed = self.compare(before, &BTreeSet::new(), PoolEvent::Action, AnsweringPools::is_empty);
        Simulation { pools: [cluster.clone()].into(), ..changed }
    }

    fn remove_drain(&mut self, name: &Arc<str>) {
        let key = ObjectKey::host(ResourceKind::Drain, &self.0.facts().options().system_namespace, name);
        self.0.load(&[Observation { key, object: None }], None);
        self.0.set_local_drain(name, None, None);
    }

    /// Gives every probe a result, which takes precedence over what a leader has published.
    fn set_failing(&mut self, failing: &BTreeSet<IpAddr>) {
        let verdict =
            |address| if failing.contains(address) { AddressVerdict::Failing } else { AddressVerdict::Passing };
        let results = self
            .0
            .traffic()
            .probe_results()
            .map(|(probe, _)| (probe.clone(), ProbeResult::new(verdict(&probe.address))));
        let results = results.collect();
        self.0.apply_probes(results, &BTreeSet::new(), None);
    }

    /// Returns the pools of a record, each with whether it is up. The verdicts of checks override readiness.
    fn with_health(&self, evaluation: Evaluation) -> impl Iterator<Item = (Pool, bool)> {
        let AudienceResult { pools, health, .. } = evaluation.general;
        pools.into_iter().map(move |pool| {
            let is_ready =
                self.0.facts().clusters().states.get(&pool.name).is_none_or(|state| state.health == Health::Ready);
            let passes = pool.addresses().into_iter().any(|address| health.verdict(address) == AddressVerdict::Passing);
            let fails = pool.addresses().into_iter().any(|address| health.verdict(address) == AddressVerdict::Failing);
            (pool, passes || is_ready && !fails)
        })
    }

    /// Returns the clusters and external targets with these names or in these regions.
    fn select(
        &self,
        pools: &PoolAddresses,
        names: &[String],
        regions: &[String],
    ) -> Result<BTreeSet<ClusterName>, UnknownLocation> {
        let clusters = self.0.facts().cluster_states().map(|(name, state)| (name, state.locality.region.as_deref()));
        let pools = pools.keys().map(|(name, region)| (name, region.as_deref()));
        let known: SortedSet<(&ClusterName, Option<&str>)> = clusters.chain(pools).collect();
        let unknown = |kind, name: &str, known: BTreeSet<&str>| UnknownLocation {
            kind,
            name: name.to_owned(),
            help: suggestion(name, known, &format!("{kind}s")),
        };
        let mut selected = BTreeSet::new();
        for name in names {
            let all = || known.iter().map(|(name, _)| *name);
            let found = all().find(|other| other.as_ref() == name.as_str());
            selected.insert(
                found.ok_or_else(|| unknown("cluster", name, all().map(|one| &**one).collect_btree()))?.clone(),
            );
        }
        for region in regions {
            let label = level_label(region);
            let inside = known.iter().filter(|(_, other)| other.is_some() && *other == label.as_deref());
            if inside.clone().next().is_none() {
                return Err(unknown("region", region, known.iter().filter_map(|(_, region)| *region).collect_btree()));
            }
            selected.extend(inside.map(|(name, _)| ClusterName::clone(name)));
        }
        Ok(selected)
    }

    /// Returns this server's answers at every name that a record owns and has a pool for.
    fn answers(&self) -> AnswersByRecord {
        self.answers_after(&BTreeSet::new())
    }

    /// Like [`Simulator::answers`], but also finds the addresses of the `removed` pools that other pools still serve.
    fn answers_after(&self, removed: &BTreeSet<ClusterName>) -> AnswersByRecord {
        self.0.served().flat_map(|inspector| self.answers_in(&inspector, removed)).collect()
    }

    fn answers_in(&self, inspector: &Inspector<'_>, removed: &BTreeSet<ClusterName>) -> AnswersByRecord {
        let layer = inspector.layer;
        let mut all = SortedMap::new();
        for (key, computed) in computed_records(inspector) {
            let evaluation = &computed.traffic;
            let mut names = layer.context().coverage(&computed);
            let aliases = computed.wanted.iter().filter(|(_, wanted)| matches!(wanted, WantedContent::Prefix(_)));
            names.extend(aliases.map(|(name, _)| (name.clone(), Coverage::Global)));
            let is_own = |name: &OwnerName| {
                layer.winner(name).is_some_and(|winner| winner.claimant().key() == *key) && !layer.is_reserved(name)
            };
            let mut answers = SortedMap::new();
            for (name, at) in names.iter().filter(|(name, _)| is_own(name)) {
                answers.insert((name.clone(), Clients::Others), self.answers_at(evaluation, &names, at));
                if matches!(at, Coverage::Level { .. }) {
                    continue;
                }
                for (index, rule) in evaluation.general.policy.client_rules.iter().enumerate() {
                    let pools = answering_pools(evaluation, &evaluation.destinations(index), at);
                    answers.insert((name.clone(), Clients::OfRule(rule.name.clone())), pools);
                }
                for location in evaluation.declared_locations() {
                    let clients = Clients::InLocation(location.clients.to_string());
                    answers.insert((name.clone(), clients), pools_for_location(evaluation, &location.answering));
                }
            }
            let mut record = RecordAnswers {
                names: answers,
                ttl: computed.ttl,
                is_idle: evaluation.is_idle(),
                goes_to_route53: layer.context().goes_to_route53(&computed),
                checked: self.checked(evaluation),
                ..RecordAnswers::default()
            };
            if !record.names.is_empty() {
                record.remaining =
                    remaining_addresses(key, &evaluation.general.pools, evaluation.general.own(), |pool| {
                        removed.contains(pool)
                    });
            }
            for one in &evaluation.clusters {
                record.unresolved.extend(one.load_balancer.problems.iter().filter_map(|problem| match problem {
                    TargetProblem::Unresolved(host) => Some((one.name().clone(), host.clone())),
                    _ => None,
                }));
            }
            let shared = layer.model().shared_host_of(key).filter(|shared| shared.lead == *key);
            record.members.extend(shared.into_iter().flat_map(|shared| shared.members.keys().cloned()));
            all.insert((key.clone(), inspector.view().map(|view| view.name.to_string())), record);
        }
        all
    }

    /// Returns [`RecordAnswers::checked`].
    fn checked(&self, evaluation: &Evaluation) -> CheckedPools {
        let Some(check) = &evaluation.check else { return SortedMap::new() };
        let time = check.detection_time();
        let is_allowed = |address| self.0.traffic().options().limits.refusal((address, check.port).into()).is_none();
        let pools = evaluation.general.pools.iter().filter(|pool| pool.addresses().into_iter().all(is_allowed));
        pools.map(|pool| (pool.name.clone(), time)).collect()
    }

    fn answers_at(
        &self,
        evaluation: &Evaluation,
        names: &SortedMap<OwnerName, Coverage>,
        at: &Coverage,
    ) -> AnsweringPools {
        let answers = answering_pools(evaluation, &[&evaluation.general], at);
        match at {
            Coverage::Level { above, .. }
                if answers.is_empty() && self.0.facts().options().empty_levels == EmptyLevels::Climb =>
            {
                names.get(above).map_or(answers, |above| self.answers_at(evaluation, names, above))
            }
            _ => answers,
        }
    }

    /// Lists the names whose pools have changed, or still include one of `pools`.
    fn compare(
        &self,
        before: &AnswersByRecord,
        pools: &BTreeSet<ClusterName>,
        cause: PoolEvent<'_>,
        is_lost: impl Fn(&AnsweringPools) -> bool,
    ) -> Simulation {
        let scope = if let PoolEvent::Drain(drain) = cause { Some(DrainScope::new(drain)) } else { None };
        let is_covered = |key: &RecordId, members: &[RecordId]| {
            scope.as_ref().is_none_or(|scope| members.iter().chain([key]).any(|member| scope.covers(member)))
        };
        let mut all = self.answers_after(pools);
        let mut names = Vec::new();
        let covered = || before.iter().filter(|((key, _), record)| is_covered(key, &record.members));
        let in_pools =
            covered().filter(|(_, record)| record.names.values().flat_map(pools_in).any(|pool| pools.contains(pool)));
        let longest_ttl = in_pools.map(|(_, record)| record.ttl).max().unwrap_or(0);
        for ((key, record), (audience, before)) in covered().flat_map(|one| repeat(one).zip(&one.1.names)) {
            let after = all.get_mut(key).and_then(|record| record.names.remove(audience)).unwrap_or_default();
            if before.is_empty() && after.is_empty() {
                continue;
            }
            let is_kept = pools_in(&after).any(|pool| pools.contains(pool));
            let lost = Family::ALL.into_iter().find(|family| {
                let own = after.iter().filter(|((_, other), _)| other == family);
                let own = own.map(|(pool, is_healthy)| (pool.clone(), *is_healthy)).collect();
                is_lost(&own) && before.keys().any(|(pool, other)| other == family && pools.contains(pool))
            });
            let outcome = match (is_lost(&after) || lost.is_some(), is_kept) {
                (_, false) if after == *before => continue,
                (true, _) | (_, true) if record.is_idle && !matches!(cause, PoolEvent::Action) => continue,
                (true, _) => SimulatedOutcome::NoHealthyTarget,
                (_, true) => SimulatedOutcome::Kept,
                _ => SimulatedOutcome::Moved,
            };
            let (name, clients) = audience;
            // The name's own row covers the locations that move. A location blocks a drain at every linked site, also
            // at one that does not publish.
            let is_listed = record.goes_to_route53 || matches!(cause, PoolEvent::Drain(_));
            if matches!(clients, Clients::InLocation(_)) && (outcome == SimulatedOutcome::Moved || !is_listed) {
                continue;
            }
            let seconds = |ttl: Ttl| Duration::from_secs(ttl.into());
            let detected = if let PoolEvent::Failure(detector) = cause {
                let failed = pools_in(before).chain(pools_in(&after)).filter(|pool| pools.contains(*pool));
                detector.detect(&failed.collect::<Vec<_>>(), &record.checked)
            } else {
                Detected::default()
            };
            let time = match cause {
                PoolEvent::Failure(_) => detected.time.and_then(|time| time.checked_add(seconds(record.ttl))),
                PoolEvent::Drain(drain) => {
                    // Before a drain moves traffic, answers with the longest previous TTL must expire.
                    let lowering = if longest_ttl > drain.ttl { longest_ttl } else { 0 };
                    drain.over.checked_add(seconds(lowering) + seconds(record.ttl.min(drain.ttl)))
                }
                PoolEvent::Action => Some(seconds(record.ttl)),
            };
            let time = if outcome == SimulatedOutcome::Moved { time } else { None };
            // An address family is named only if the other one still has a healthy target.
            let lost_family = if is_lost(&after) { None } else { lost };
            let remaining = all.get(key).into_iter().flat_map(|record| &record.remaining);
            let remaining = remaining.filter(|one| pools_in(&after).any(|pool| *pool == one.pool));
            names.push(SimulatedName {
                name: name.clone(),
                client_rule: if let Clients::OfRule(rule) = clients { Some(rule.to_string()) } else { None },
                location: if let Clients::InLocation(location) = clients { Some(location.clone()) } else { None },
                view: key.1.clone(),
                record: key.0.to_string(),
                before: pools_in(before).cloned().collect_btree(),
                after: pools_in(&after).cloned().collect_btree(),
                outcome,
                remaining_addresses: remaining.map(|one| one.address.clone()).collect_btree(),
                lost_type: lost_family.map(|family| family.record_type().to_string()),
                ttl: Some(record.ttl),
                detection: detected.detection,
                member_check: detected.member_check,
                move_seconds: time.map(whole_seconds),
            });
        }
        names.sort_by_cached_key(|one| (one.view.clone(), one.record.clone(), one.name.label_count()));
        all.retain(|(key, _), record| is_covered(key, &record.members));
        let remaining_addresses = all.values().flat_map(|record| &record.remaining).cloned().collect_btree();
        let unresolved = all.into_values().flat_map(|record| record.unresolved);
        let unresolved = unresolved.filter(|(cluster, _)| pools.contains(cluster)).map(|(_, host)| host);
        let unread = self
            .0
            .facts()
            .unread_workloads()
            .filter(|workload| is_covered(&RecordId::of_workload(workload, None), &[]));
        Simulation {
            pools: pools.clone(),
            names,
            remaining_addresses,
            unresolved_hosts: unresolved.collect_btree(),
            unread_workloads: unread.map(|workload| workload.to_string()).collect(),
            unknown_lists: self.0.facts().unknown_lists().map(ToString::to_string).collect(),
            failed_host: None,
            member_checks: MemberChecks::default(),
            sites: None,
            estimates: Vec::new(),
        }
    }
}

/// Returns the pools that answer at a name according to any of `parts`, which are `whole` or its client rules.
fn answering_pools(whole: &Evaluation, parts: &[&AudienceResult], at: &Coverage) -> AnsweringPools {
    let is_up = |pool: &Pool| {
        let index = whole.general.pools.iter().position(|other| other.is_same_as(pool));
        let passes = |address: &IpAddr| whole.health.verdict(*address) == AddressVerdict::Passing;
        let state = index.map(|index| whole.outcome(index).state);
        state.is_some_and(|state| state.is_working() || state == mcdns_model::traffic::PoolState::KeptByCheck)
            || pool.addresses().iter().any(passes)
    };
    let mut answers = SortedMap::new();
    for (part, (_, decision)) in parts.iter().flat_map(|part| repeat(part).zip(&part.stages)) {
        for family in &decision.families {
            let pools = part.family_at(decision, family, at).into_iter().map(|one| &part.pools[one.index]);
            answers.extend(pools.map(|pool| ((pool.name.clone(), family.family), is_up(pool) && !family.failed_open)));
        }
    }
    answers
}

/// Returns the pools with which Route 53 answers a location. `answering` has their indices, and whether each is healthy.
fn pools_for_location(evaluation: &Evaluation, answering: &[(usize, bool)]) -> AnsweringPools {
    let mut answers = SortedMap::new();
    for (index, is_healthy) in answering {
        let pool = &evaluation.general.pools[*index];
        // A named target needs no addresses.
        let families = Family::ALL.into_iter().filter(|family| pool.targets.is_empty() || family.is_in(pool));
        answers.extend(families.map(|family| ((pool.name.clone(), family), *is_healthy)));
    }
    answers
}

/// Computes every record.
fn computed_records<'a>(inspector: &Inspector<'a>) -> impl Iterator<Item = (&'a RecordId, ComputedRecord)> {
    inspector.layer.records().keys().filter_map(|key| Some((key, inspector.layer.context().compute(key, false)?)))
}

fn pools_in(answers: &AnsweringPools) -> impl Iterator<Item = &ClusterName> {
    answers.keys().map(|(pool, _)| pool)
}
