//! What a failure or a drain would do, computed by a second engine with the same objects.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter::repeat,
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

use mcdns_dns::{OwnerName, Ttl};
use mcdns_model::{
    ClusterFact, ClusterName, Condition, ConditionStatus, InventoryReport, NamespacedName, ObjectKey, Observation,
    RecordId, Resource, ResourceKind, Scope,
    check::{OneLine, suggestion},
    health::Health,
    level_label,
    steering::{Choice, TargetProblem},
    traffic::{AddressVerdict, Drain, Family, Pool, ProbeResult},
    units::TimeSpan,
};
use serde::{Deserialize, Serialize};
use thiserror::Error;
use utoipa::ToSchema;

use super::{Evaluation, Survival, drain_scope::DrainScope, names::Coverage};
use crate::{
    options::EmptyLevels,
    records::{
        Engine,
        compute::{Computed, Wanted},
    },
    store::Model,
};

/// A copy of an engine's inputs. It has no clock, so every grace period and delay counts as over.
#[derive(Debug)]
pub struct Simulator(Engine);

/// What happens to the pools, which decides how soon answers change.
#[derive(Clone, Copy)]
enum Cause<'a> {
    /// They fail. Probes of a cluster take this long to make it unready.
    Failure(Duration),
    Drain(&'a Drain),
    /// An action that takes effect at once.
    Action,
}

/// The result of a simulation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Simulation {
    /// The clusters and external targets that fail or are drained.
    #[schema(value_type = Vec<String>)]
    pub pools: BTreeSet<ClusterName>,
    /// The affected names, by view and record.
    pub names: Vec<SimulatedName>,
    /// Host names of load balancers in those clusters that have no address. Their names may be missing from `names`.
    #[schema(value_type = Vec<String>)]
    pub unresolved_hosts: BTreeSet<Arc<str>>,
    /// Discovered workloads whose clusters are unknown, because no member was read. They are missing from `names`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unread_workloads: Vec<String>,
    /// Lists of objects that have not been read and are in no report. Their names are missing from `names`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown_lists: Vec<String>,
    /// The failed cluster that is the host, if one is known to be.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub failed_host: Option<ClusterName>,
    /// What a failure leaves of the linked sites. Absent without a link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sites: Option<Survival>,
    /// How long the publishers with rate limits would take. Absent if none is affected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub estimates: Vec<PublishingEstimate>,
}

/// How long changes would wait for the rate limits of one account, if nothing else uses it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct PublishingEstimate {
    /// The publishers that share the limits.
    pub publishers: BTreeSet<String>,
    /// The names that change.
    pub names: usize,
    /// What they cost of the limit on changes.
    pub tokens: u64,
    /// The health checks to create.
    pub health_checks: usize,
    /// Seconds until everything is sent, including the health checks.
    pub total_seconds: u64,
    /// The global names and hosts that lose a target, except `automaticNames`.
    pub global_names: usize,
    /// Seconds until those are sent.
    pub global_seconds: u64,
    /// The global names and hosts that the provider fails over by itself in a simulated failure.
    pub automatic_names: usize,
    /// The names that the publisher's `policy` keeps from changing.
    pub blocked_names: usize,
    /// Whether the provider's own health checks would fail over sooner.
    pub needs_health_checks: bool,
}

/// What happens to one name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct SimulatedName {
    /// The name.
    #[schema(value_type = String)]
    pub name: OwnerName,
    /// The view in which this happens. Absent without views.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub view: Option<String>,
    /// `Kind namespace/name` of its record.
    pub record: String,
    /// The pools that answer now, after following CNAMEs.
    #[schema(value_type = Vec<String>)]
    pub before: BTreeSet<ClusterName>,
    /// The pools that would answer.
    #[schema(value_type = Vec<String>)]
    pub after: BTreeSet<ClusterName>,
    /// What that means for clients.
    pub outcome: SimulatedOutcome,
    /// `A` or `AAAA`, if only that type would have no healthy target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_type: Option<String>,
    /// Its TTL now, in seconds. Only a server of an older release leaves it out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl: Option<Ttl>,
    /// What would notice the failure. Absent if an action is simulated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detection: Option<Detection>,
    /// Seconds until the last cached answer with the old pools has expired, which includes the TTL. Absent unless the
    /// name is certain to move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub move_seconds: Option<u64>,
}

/// What notices that the pools of a name have failed. The last one that applies to any of them counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub enum Detection {
    /// The health check of its TrafficPolicy, at every server.
    HealthCheck,
    /// Only the readiness of the cluster, which a host-only server learns from the host.
    ClusterStatus,
    /// No health check covers a failed pool, and either that is an external target or the host has failed too.
    Undetected,
}

/// What a change means for the clients of a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub enum SimulatedOutcome {
    /// Other pools take the traffic.
    Moved,
    /// The failed or drained pool stays in the answers.
    Kept,
    /// The answer is empty, or has only addresses that are down.
    NoHealthyTarget,
}

/// A cluster or region that the federation does not have.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("there is no {kind} {}\n  help: {}", OneLine(.name), OneLine(.help))]
pub struct UnknownLocation {
    kind: &'static str,
    name: String,
    help: String,
}

/// The pools in the answers at a name for each family, each with whether it is healthy.
type Answers = BTreeMap<(ClusterName, Family), bool>;
/// By record and the name of the view.
type AllAnswers = BTreeMap<(RecordId, Option<String>), RecordAnswers>;

/// The answers at the names of one record.
#[derive(Debug, Default)]
struct RecordAnswers {
    names: BTreeMap<OwnerName, Answers>,
    /// The members of the shared host that it leads.
    members: Vec<RecordId>,
    ttl: Ttl,
    /// The pools whose addresses are all probed, each with the time that its check takes to fail.
    checked: BTreeMap<ClusterName, Duration>,
    /// Host names of load balancers that have no address, each with its cluster.
    unresolved: Vec<(ClusterName, Arc<str>)>,
}

impl Engine {
    /// Copies the objects, options, cordons, drains and verdicts. Nothing is computed until the copy is used.
    pub fn simulator(&self) -> Simulator {
        self.simulator_with(Model::clone(&self.model))
    }

    pub(super) fn simulator_with(&self, model: Model) -> Simulator {
        let views: Vec<_> = self.configured_views.iter().map(|view| (**view).clone()).collect();
        let mut copy =
            Self::new(self.options().clone()).with_traffic_options(self.traffic_options().clone()).with_views(&views);
        *copy.model = model;
        copy.traffic.is_simulated = true;
        // A simulation changes the entries of clusters, so they must not come from the report.
        let namespace = &self.options.system_namespace;
        let entry = |(name, entry): (ClusterName, _)| (NamespacedName::new(namespace, &name), entry);
        copy.model.clusters = self.model.cluster_entries(namespace).into_iter().map(entry).collect();
        copy.model.reported.clusters.clear();
        copy.model.reported.remote.clusters.clear();
        copy.model.reported.remote.displaced.clear();
        copy.model.reported.lists.retain(|list| list.kind.inventory().is_none());
        copy.clusters.last_localities = self.clusters.last_localities.clone();
        copy.preset_cordons(self.asked_cordons().clone());
        copy.clusters.ordered_cordons.clone_from(&self.clusters.ordered_cordons);
        copy.traffic.drains.shared.clone_from(&self.traffic.drains.shared);
        copy.remember_traffic(self.traffic_memory());
        for kind in [ResourceKind::TrafficPolicy, ResourceKind::Drain] {
            for (name, _) in self.model.objects_of_kind(kind, &Scope::Host) {
                copy.traffic.note_changed(&kind.key(Scope::Host, name));
            }
        }
        Simulator(copy)
    }
}

impl Simulator {
    /// The copy, in the state that [`Simulator::apply`] has left.
    #[doc(hidden)]
    pub fn engine(&self) -> &Engine {
        &self.0
    }

    /// Fails clusters, external targets and whole regions: the clusters are unready, and all their addresses fail
    /// their checks. Other addresses pass, except those of clusters that are down already.
    pub(super) fn simulate_failure(
        &mut self,
        clusters: &[String],
        regions: &[String],
        until_unready: Duration,
        inspect: &mut dyn FnMut(&Engine),
    ) -> Result<Simulation, UnknownLocation> {
        self.observe(&[]);
        let mut pools = Vec::new();
        for engine in self.0.served() {
            pools.extend(evaluations(&engine).flat_map(|(_, _, one)| self.with_health(one)));
        }
        let failed = self.select(&pools, clusters, regions)?;
        let addresses = |is_wanted: &dyn Fn(&Pool, bool) -> bool| -> BTreeSet<IpAddr> {
            pools
                .iter()
                .filter(|(pool, is_up)| is_wanted(pool, *is_up))
                .flat_map(|(pool, _)| pool.addresses())
                .collect()
        };
        self.set_failing(&addresses(&|_, is_up| !is_up));
        inspect(&self.0);
        let before = self.answers();

        let unready = self.0.cluster_states().filter(|(name, _)| failed.contains(*name)).map(|(name, state)| {
            let ready = Some(Condition { status: ConditionStatus::False, since: None, reason: None });
            let fact = Resource::Cluster(ClusterFact { ready, ..state.fact().clone() }.into());
            let namespace = self.0.options.system_namespace.clone();
            Observation {
                key: ObjectKey { scope: Scope::Host, kind: ResourceKind::Cluster, namespace, name: name.clone() },
                object: Some(Arc::new(state.object.with_resource(fact))),
            }
        });
        let unready: Vec<_> = unready.collect();
        self.observe(&unready);
        self.set_failing(&addresses(&|pool, is_up| !is_up || failed.contains(&pool.name)));
        let is_lost =
            |after: &Answers| !after.iter().any(|((pool, _), is_healthy)| *is_healthy && !failed.contains(pool));
        Ok(self.compare(&before, &failed, Cause::Failure(until_unready), is_lost))
    }

    /// Completes a drain. It replaces any drain of the same name.
    pub fn simulate_drain(mut self, name: &Arc<str>, drain: &Drain) -> Simulation {
        self.complete_drain(name, drain, &mut |_| {})
    }

    pub(super) fn complete_drain(
        &mut self,
        name: &Arc<str>,
        drain: &Drain,
        inspect: &mut dyn FnMut(&Engine),
    ) -> Simulation {
        self.remove_drain(name);
        inspect(&self.0);
        let before = self.answers();
        self.0.set_local_drain(name, Some(drain.clone()), None);
        self.compare(&before, &[drain.cluster.clone()].into(), Cause::Drain(drain), Answers::is_empty)
    }

    /// Removes drains of a cluster.
    pub(super) fn undrain(
        &mut self,
        cluster: &ClusterName,
        names: &[Arc<str>],
        inspect: &mut dyn FnMut(&Engine),
    ) -> Simulation {
        self.observe(&[]);
        inspect(&self.0);
        let before = self.answers();
        for name in names {
            self.remove_drain(name);
        }
        self.compare_after_return(&before, cluster)
    }

    /// Cordons or uncordons a cluster.
    pub(super) fn cordon(
        &mut self,
        cluster: &ClusterName,
        cordoned: bool,
        inspect: &mut dyn FnMut(&Engine),
    ) -> Simulation {
        self.observe(&[]);
        inspect(&self.0);
        let before = self.answers();
        self.0.request_cordon(cluster, cordoned, None);
        if cordoned {
            let is_lost = |after: &Answers| !after.values().any(|is_healthy| *is_healthy);
            return self.compare(&before, &[cluster.clone()].into(), Cause::Action, is_lost);
        }
        self.compare_after_return(&before, cluster)
    }

    /// Lists the names whose pools have changed since a cluster has returned.
    fn compare_after_return(&self, before: &AllAnswers, cluster: &ClusterName) -> Simulation {
        let changed = self.compare(before, &BTreeSet::new(), Cause::Action, Answers::is_empty);
        Simulation { pools: [cluster.clone()].into(), ..changed }
    }

    fn remove_drain(&mut self, name: &Arc<str>) {
        let key = ObjectKey::host(ResourceKind::Drain, &self.0.options.system_namespace, name);
        self.0.model.apply(&Observation { key: key.clone(), object: None });
        self.0.traffic.note_changed(&key);
        self.observe(&[]);
        self.0.set_local_drain(name, None, None);
    }

    /// Applies observations as if no host had reported them, so that local cordons stay.
    fn observe(&mut self, observations: &[Observation]) {
        self.0.apply(observations, &InventoryReport::default(), None);
    }

    /// Gives every probe a result, which takes precedence over what a leader has published.
    fn set_failing(&mut self, failing: &BTreeSet<IpAddr>) {
        let verdict =
            |address| if failing.contains(address) { AddressVerdict::Failing } else { AddressVerdict::Passing };
        let results =
            self.0.probe_results().map(|(probe, _)| (probe.clone(), ProbeResult::new(verdict(&probe.key.address))));
        let results = results.collect();
        self.0.apply_probes(results, &BTreeSet::new(), None);
    }

    /// Returns the pools of a record, each with whether it is up. Only a check vouches for an unready cluster.
    fn with_health(&self, evaluation: Evaluation) -> impl Iterator<Item = (Pool, bool)> {
        let Evaluation { pools, view, .. } = evaluation;
        pools.into_iter().map(move |pool| {
            let is_ready = self.0.clusters.states.get(&pool.name).is_none_or(|state| state.health == Health::Ready);
            let passes = pool.addresses().into_iter().any(|address| view.verdict(address) == AddressVerdict::Passing);
            (pool, is_ready || passes)
        })
    }

    /// Returns the clusters and external targets with these names or in these regions.
    fn select(
        &self,
        pools: &[(Pool, bool)],
        names: &[String],
        regions: &[String],
    ) -> Result<BTreeSet<ClusterName>, UnknownLocation> {
        let clusters = self.0.cluster_states().map(|(name, state)| (name, state.locality.region.as_deref()));
        let pools = pools.iter().map(|(pool, _)| (&pool.name, pool.location.region.as_deref()));
        let known: BTreeSet<(&ClusterName, Option<&str>)> = clusters.chain(pools).collect();
        let unknown = |kind, name: &str, known: BTreeSet<&str>| UnknownLocation {
            kind,
            name: name.to_owned(),
            help: suggestion(name, known, &format!("{kind}s")),
        };
        let mut selected = BTreeSet::new();
        for name in names {
            let all = || known.iter().map(|(name, _)| *name);
            let found = all().find(|other| other.as_ref() == name.as_str());
            selected.insert(found.ok_or_else(|| unknown("cluster", name, all().map(|one| &**one).collect()))?.clone());
        }
        for region in regions {
            let label = level_label(region);
            let inside = known.iter().filter(|(_, other)| other.is_some() && *other == label.as_deref());
            if inside.clone().next().is_none() {
                return Err(unknown("region", region, known.iter().filter_map(|(_, region)| *region).collect()));
            }
            selected.extend(inside.map(|(name, _)| ClusterName::clone(name)));
        }
        Ok(selected)
    }

    /// Returns this server's answers at every name that a record holds and has a pool for.
    fn answers(&self) -> AllAnswers {
        self.0.served().flat_map(|engine| self.answers_in(&engine)).collect()
    }

    fn answers_in(&self, engine: &Engine) -> AllAnswers {
        let (published, mut all) = (engine.published(), BTreeMap::new());
        for (key, computed, evaluation) in evaluations(engine) {
            let mut names = engine.context().coverage(&evaluation, &computed);
            let aliases = computed.wanted.iter().filter(|(_, wanted)| matches!(wanted, Wanted::Prefix(_)));
            names.extend(aliases.map(|(name, _)| (name.clone(), Coverage::Global)));
            let is_own = |name: &OwnerName| {
                published.winner(name).is_some_and(|winner| winner.claimant().key() == *key)
                    && !published.is_reserved(name)
            };
            let mut record =
                RecordAnswers { ttl: computed.ttl, checked: self.checked(&evaluation), ..RecordAnswers::default() };
            for (name, coverage) in names.iter().filter(|(name, _)| is_own(name)) {
                record.names.insert(name.clone(), self.answers_at(&evaluation, &names, coverage));
            }
            for contribution in computed.chosen.contributions {
                record.unresolved.extend(contribution.problems.into_iter().filter_map(|problem| match problem {
                    TargetProblem::Unresolved(host) => Some((contribution.cluster.clone(), host)),
                    _ => None,
                }));
            }
            let shared = engine.model.shared_host_of(key).filter(|shared| shared.lead == *key);
            record.members.extend(shared.into_iter().flat_map(|shared| shared.members.keys().cloned()));
            all.insert((key.clone(), engine.view().map(|view| view.name.to_string())), record);
        }
        all
    }

    /// Returns [`RecordAnswers::checked`].
    fn checked(&self, evaluation: &Evaluation) -> BTreeMap<ClusterName, Duration> {
        let Some(check) = &evaluation.check else { return BTreeMap::new() };
        let time = evaluation.detection_time();
        let is_allowed = |address| self.0.traffic.options.limits.refusal((address, check.port).into()).is_none();
        let pools = evaluation.pools.iter().filter(|pool| pool.addresses().into_iter().all(is_allowed));
        pools.map(|pool| (pool.name.clone(), time)).collect()
    }

    /// Returns what notices the failure of a pool, and how long it takes to leave the answers then.
    fn detect(
        &self,
        record: &RecordAnswers,
        pool: &ClusterName,
        until_unready: Duration,
        has_host: bool,
    ) -> (Detection, Option<Duration>) {
        let grace = Duration::from_secs(self.0.options.grace_seconds.try_into().unwrap_or(0));
        match record.checked.get(pool) {
            Some(time) => (Detection::HealthCheck, Some(*time)),
            None if has_host && self.0.clusters.states.contains_key(pool) => {
                (Detection::ClusterStatus, until_unready.checked_add(grace))
            }
            None => (Detection::Undetected, None),
        }
    }

    fn answers_at(&self, evaluation: &Evaluation, names: &BTreeMap<OwnerName, Coverage>, at: &Coverage) -> Answers {
        let mut answers = Answers::new();
        for (_, decision) in &evaluation.stages {
            for family in &decision.families {
                answers.extend(evaluation.family_at(decision, family, at).into_iter().map(|one| {
                    let pool = &evaluation.pools[one.index];
                    let passes = |address: &IpAddr| evaluation.view.verdict(*address) == AddressVerdict::Passing;
                    let is_up = pool.eligibility.choice == Choice::Ready || pool.addresses().iter().any(passes);
                    ((pool.name.clone(), family.family), is_up && !family.failed_open)
                }));
            }
        }
        match at {
            Coverage::Level { above, .. }
                if answers.is_empty() && self.0.options.empty_levels == EmptyLevels::Climb =>
            {
                names.get(above).map_or(answers, |above| self.answers_at(evaluation, names, above))
            }
            _ => answers,
        }
    }

    /// Lists the names whose pools have changed, or still include one of `pools`.
    fn compare(
        &self,
        before: &AllAnswers,
        pools: &BTreeSet<ClusterName>,
        cause: Cause<'_>,
        is_lost: impl Fn(&Answers) -> bool,
    ) -> Simulation {
        let scope = if let Cause::Drain(drain) = cause { Some(DrainScope::new(drain)) } else { None };
        let is_covered = |key: &RecordId, members: &[RecordId]| {
            scope.as_ref().is_none_or(|scope| members.iter().chain([key]).any(|member| scope.covers(member)))
        };
        let is_host = |pool: &&ClusterName| self.0.clusters.states.get(*pool).is_some_and(|state| state.fact().is_host);
        let failed_host = pools.iter().find(is_host).filter(|_| matches!(cause, Cause::Failure(_))).cloned();
        // Linked servers notice that a site is silent.
        let failed_host = failed_host.filter(|_| self.0.traffic.drains.shared.is_none());
        let (mut all, mut names) = (self.answers(), Vec::new());
        let covered = || before.iter().filter(|((key, _), record)| is_covered(key, &record.members));
        let in_pools =
            covered().filter(|(_, record)| record.names.values().flat_map(pools_in).any(|pool| pools.contains(pool)));
        let longest_ttl = in_pools.map(|(_, record)| record.ttl).max().unwrap_or(0);
        for ((key, record), (name, before)) in covered().flat_map(|one| repeat(one).zip(&one.1.names)) {
            let after = all.get_mut(key).and_then(|record| record.names.remove(name)).unwrap_or_default();
            if before.is_empty() && after.is_empty() {
                continue;
            }
            let is_kept = pools_in(&after).any(|pool| pools.contains(pool));
            let lost = Family::ALL.into_iter().find(|family| {
                let mut own = after.clone();
                own.retain(|(_, other), _| other == family);
                is_lost(&own) && before.keys().any(|(pool, other)| other == family && pools.contains(pool))
            });
            let outcome = match (is_lost(&after) || lost.is_some(), is_kept) {
                (_, false) if after == *before => continue,
                (true, _) => SimulatedOutcome::NoHealthyTarget,
                (_, true) => SimulatedOutcome::Kept,
                _ => SimulatedOutcome::Moved,
            };
            let seconds = |ttl: Ttl| Duration::from_secs(ttl.into());
            let (detection, time) = match cause {
                Cause::Failure(until_unready) => {
                    let failed = pools_in(before).chain(pools_in(&after)).filter(|pool| pools.contains(*pool));
                    let slowest =
                        failed.map(|pool| self.detect(record, pool, until_unready, failed_host.is_none())).max();
                    let time = slowest.and_then(|(_, time)| time?.checked_add(seconds(record.ttl)));
                    (slowest.map(|(detection, _)| detection), time)
                }
                Cause::Drain(drain) => {
                    let lowering = if longest_ttl > drain.ttl { longest_ttl } else { 0 };
                    (None, drain.over.checked_add(seconds(lowering) + seconds(record.ttl.min(drain.ttl))))
                }
                Cause::Action => (None, Some(seconds(record.ttl))),
            };
            let time = time.filter(|_| outcome == SimulatedOutcome::Moved);
            names.push(SimulatedName {
                name: name.clone(),
                view: key.1.clone(),
                record: key.0.to_string(),
                before: pools_in(before).cloned().collect(),
                after: pools_in(&after).cloned().collect(),
                outcome,
                lost_type: lost.filter(|_| !is_lost(&after)).map(|family| family.record_type().to_string()),
                ttl: Some(record.ttl),
                detection,
                move_seconds: time.and_then(|time| time.as_millis().div_ceil(1000).try_into().ok()),
            });
        }
        names.sort_by_cached_key(|one| (one.view.clone(), one.record.clone(), one.name.label_count()));
        let unresolved = all
            .into_iter()
            .filter(|((key, _), record)| is_covered(key, &record.members))
            .flat_map(|(_, record)| record.unresolved);
        let unresolved = unresolved.filter(|(cluster, _)| pools.contains(cluster)).map(|(_, host)| host);
        let unread =
            self.0.unread_workloads().filter(|workload| is_covered(&RecordId::of_workload(workload, None), &[]));
        Simulation {
            pools: pools.clone(),
            names,
            unresolved_hosts: unresolved.collect(),
            unread_workloads: unread.map(|workload| workload.to_string()).collect(),
            unknown_lists: self.0.unknown_lists().map(ToString::to_string).collect(),
            failed_host,
            sites: None,
            estimates: Vec::new(),
        }
    }
}

/// Computes every record.
fn evaluations(engine: &Engine) -> impl Iterator<Item = (&RecordId, Computed, Evaluation)> {
    engine.records.keys().filter_map(|key| {
        let mut computed = engine.context().compute(key, false)?;
        let evaluation = engine.context().take_evaluation(&mut computed);
        Some((key, computed, evaluation))
    })
}

fn pools_in(answers: &Answers) -> impl Iterator<Item = &ClusterName> {
    answers.keys().map(|(pool, _)| pool)
}

impl UnknownLocation {
    /// `cluster` or `region`.
    pub fn kind(&self) -> &'static str {
        self.kind
    }
}

impl Simulation {
    /// Counts the names with an outcome, once for each view.
    pub fn count(&self, outcome: SimulatedOutcome) -> usize {
        self.names.iter().filter(|name| name.outcome == outcome).count()
    }

    /// Whether every name that discovery may give was examined.
    pub fn has_all_workloads(&self) -> bool {
        self.unread_workloads.is_empty() && self.unknown_lists.is_empty()
    }

    /// Warns of the names whose failure no health check would notice, in one sentence for each cause.
    pub fn unchecked_warnings(&self) -> Vec<String> {
        let undetected = match &self.failed_host {
            Some(host) => format!(
                "the host {host} fails too, so no cluster is marked unready; only a replica that probes the members \
                 from elsewhere withdraws a cluster, and nothing withdraws an external target"
            ),
            None => "nothing withdraws a failed external target".to_owned(),
        };
        let by_status = "only the readiness of the cluster shows the failure, and a host-only server misses that if the \
                         host fails too";
        let warning = |(detection, effect): (Detection, &str)| {
            let count = self.names.iter().filter(|name| name.detection == Some(detection)).count();
            let names = if count == 1 { "name" } else { "names" };
            (count > 0).then(|| format!("no health check would notice the failure for {count} {names}: {effect}"))
        };
        [(Detection::Undetected, &*undetected), (Detection::ClusterStatus, by_status)]
            .into_iter()
            .filter_map(warning)
            .collect()
    }
}

impl SimulatedName {
    /// Says how soon the name would move, for people.
    pub fn timing(&self) -> String {
        let time = self.move_seconds.map(|seconds| TimeSpan(Duration::from_secs(seconds)));
        match (time, self.detection) {
            (_, Some(Detection::Undetected)) => "undetected".to_owned(),
            (None, _) => "-".to_owned(),
            (Some(time), Some(Detection::ClusterStatus)) => format!("{time} (no check)"),
            (Some(time), _) => time.to_string(),
        }
    }
}
