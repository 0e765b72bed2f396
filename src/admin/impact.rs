//! Counts the workloads by state, and summarizes each outage in one sentence.

use std::{
    cmp::Reverse,
    collections::{BTreeSet, HashMap, HashSet},
    sync::Arc,
};

use mcdns_engine::{NameState, WorkloadState};
use mcdns_model::{
    ClusterName, ObjectRef, RecordId, Timestamp,
    check::Severity,
    collections::{CollectBTree as _, SortedMap, StableSort as _},
    member::ClusterPhase,
    traffic::{PoolState, Wording},
    units::clock_time,
};
use mcdns_runtime::{Audience, Problem, ProblemList, TOGETHER_MILLIS};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    monitor::health::{ClusterHealth, Health, TrackedPool, TrackedRecord},
    text::{place, verb},
    unpublished::Unpublished,
};

// "Hosts" are host names here.
/// The number of workloads in each state. A workload with several hosts or views counts once, by the worst of them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WorkloadCounts {
    /// No healthy pool serves them.
    pub down: usize,
    /// They have failed over, or are served by fewer pools or addresses than they have.
    pub reduced: usize,
    /// Nothing is down.
    pub healthy: usize,
    /// Their clusters are not read yet, or they wait for their first address or health check.
    pub unknown: usize,
}

/// One outage, and what it does to the workloads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Impact {
    /// An error if a cluster or a workload is down.
    pub severity: Severity,
    /// The whole outage in one sentence.
    pub message: String,
    /// When it began, in milliseconds since 1970.
    #[schema(value_type = i64)]
    pub since: Timestamp,
    /// The clusters and external targets that fail.
    pub clusters: Vec<String>,
    /// The affected workloads that no healthy pool serves.
    pub down: usize,
    /// Those among `down` that only lack a healthy record set for some locations at Route 53.
    #[serde(skip)]
    partly_down: usize,
    /// Those that other pools serve.
    pub served_elsewhere: usize,
    /// Those among `served_elsewhere` whose traffic goes to another object in the same cluster.
    #[serde(skip)]
    replaced: usize,
    /// Those whose answers or published records still have a failing pool, for example during its grace period.
    pub still_served: usize,
    /// The part of the message before the colon.
    #[serde(skip)]
    pub(crate) cause: String,
    /// `namespace/name`, if only one workload is affected.
    #[serde(skip)]
    pub(crate) only_workload: Option<String>,
    /// Whether `still_served` includes workloads whose published records are not known.
    #[serde(skip)]
    is_uncertain: bool,
}

/// What an outage does to one workload. The worst effect sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    Down,
    PartlyDown,
    StillServed,
    ServedElsewhere,
    /// Another object of the host name serves in the same cluster.
    Replaced,
}

/// Failures that have the same cause and began together.
struct Outage {
    since: Timestamp,
    severity: Severity,
    /// Each cluster with the time of its first failure.
    starts: SortedMap<ClusterName, Timestamp>,
    workloads: HashMap<RecordId, Effect>,
    /// See [`Impact::is_uncertain`].
    is_uncertain: bool,
}

/// Each state with its words in a count, in the order in which they are shown.
pub(crate) const STATES: [(WorkloadState, &str); 4] = [
    (WorkloadState::Down, "down"),
    (WorkloadState::Reduced, "failed over or reduced"),
    (WorkloadState::Healthy, "healthy"),
    (WorkloadState::Unknown, "unknown"),
];

/// The label of a state in a table or a badge.
pub fn state_label(state: WorkloadState) -> &'static str {
    match state {
        WorkloadState::Down => "Down",
        WorkloadState::Reduced => "Reduced",
        WorkloadState::Healthy => "Healthy",
        WorkloadState::Unknown => "Unknown",
    }
}

/// The label of a name's state. It is more precise than that of its workload after a failover, and if only the clients of
/// some locations are not served.
pub fn name_label(state: WorkloadState, detail: Option<NameState>, unserved_locations: &[String]) -> &'static str {
    match (state, detail) {
        _ if !unserved_locations.is_empty() => "Partly down",
        (WorkloadState::Reduced, Some(NameState::FailedOver)) => "Failed over",
        _ => state_label(state),
    }
}

impl WorkloadCounts {
    pub(crate) fn of(health: &Health, namespace: Option<&str>) -> Self {
        let is_counted = |key: &RecordId| namespace.is_none_or(|namespace| *key.name.namespace == *namespace);
        let all: HashSet<_> = health.records.keys().filter(|key| is_counted(key)).map(RecordId::without_host).collect();
        let mut counts = Self { healthy: all.len(), ..Self::default() };
        for (_, state) in health.unhealthy_workloads().into_iter().filter(|(key, _)| is_counted(key)) {
            counts.healthy -= 1;
            match state {
                WorkloadState::Down => counts.down += 1,
                WorkloadState::Reduced => counts.reduced += 1,
                _ => counts.unknown += 1,
            }
        }
        counts
    }

    /// Each state with its label and its count.
    pub fn by_state(self) -> impl Iterator<Item = (WorkloadState, &'static str, usize)> {
        let counts = [self.down, self.reduced, self.healthy, self.unknown];
        STATES.into_iter().zip(counts).map(|((state, label), count)| (state, label, count))
    }
}

impl Impact {
    /// Returns the clauses after the colon of `message`, such as `3 workloads are down`, each with the state of the
    /// workloads that it counts.
    pub(crate) fn effects(&self) -> Vec<(WorkloadState, String)> {
        let still_served = if self.is_uncertain {
            ["may still get traffic there"; 2]
        } else {
            ["still gets traffic there", "still get traffic there"]
        };
        let all = [
            (WorkloadState::Down, self.down - self.partly_down, ["is down", "are down"]),
            (WorkloadState::Down, self.partly_down, ["is partly down", "are partly down"]),
            (
                WorkloadState::Reduced,
                self.served_elsewhere - self.replaced,
                ["is served elsewhere", "are served elsewhere"],
            ),
            (
                WorkloadState::Reduced,
                self.replaced,
                ["is replaced by another object there", "are replaced by other objects there"],
            ),
            (WorkloadState::Reduced, self.still_served, still_served),
        ];
        let mut clauses = Vec::new();
        for (state, count, forms) in all.into_iter().filter(|(_, count, _)| *count > 0) {
            let subject = match &self.only_workload {
                Some(name) => name.clone(),
                None if clauses.is_empty() => mcdns_runtime::plural(count, "workload"),
                None => count.to_string(),
            };
            clauses.push((state, format!("{subject} {}", verb(count, forms))));
        }
        clauses
    }
}

/// The most clusters whose own start an outage names.
const MAX_STARTS: usize = 3;

/// Stands for the effects of an outage that has none.
pub(crate) const NO_EFFECT: &str = "no known workload is affected";

/// Returns the outages that concern `audience`: first those of whole clusters, and then those of workloads.
pub(crate) fn all(
    health: &Health,
    unpublished: &Unpublished,
    problems: &ProblemList,
    audience: &Audience,
    now: Timestamp,
) -> Vec<Impact> {
    let namespace = audience.namespace();
    let mut impacts = of_clusters(health, unpublished, namespace, now);
    if *audience != Audience::Installation {
        impacts.extend(of_workloads(health, unpublished, &worst_problems(problems), namespace, now));
    }
    impacts
}

/// Returns the outages of clusters that are unready and not cordoned. With a namespace, only its workloads count.
pub(crate) fn of_clusters(
    health: &Health,
    unpublished: &Unpublished,
    namespace: Option<&str>,
    now: Timestamp,
) -> Vec<Impact> {
    let mut by_place = SortedMap::<&str, Vec<_>>::new();
    for (name, cluster) in health.clusters.iter().filter(|(_, cluster)| cluster.phase != ClusterPhase::Cordoned) {
        if let Some(since) = cluster.unready_since {
            by_place.entry(cluster.region.as_deref().unwrap_or(name)).or_default().push((since, (name, since)));
        }
    }
    let mut outages = Vec::new();
    let mut outage_of = SortedMap::new();
    for (since, clusters) in by_place.into_values().flat_map(group_by_start) {
        outage_of.extend(clusters.iter().map(|(name, _)| (*name, outages.len())));
        outages.push(Outage::new(since, clusters.into_iter().map(|(name, since)| (name.clone(), since)).collect()));
    }
    if outages.is_empty() {
        return Vec::new();
    }
    for (key, record) in affected_records(health, namespace) {
        for (pool, _) in record.failing_pools().filter(|(_, fault)| fault.is_cluster_outage()) {
            if let Some(index) = outage_of.get(&pool.health.id.cluster) {
                outages[*index].add(key, record, Some(pool), unpublished);
            }
        }
    }
    outages.retain(|outage| namespace.is_none() || !outage.workloads.is_empty());
    sorted(outages.into_iter().map(|outage| outage.of_clusters(health, now)).collect())
}

/// What the workloads of one outage have in common.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fault<'a> {
    OfPools(Wording),
    /// The message of a record that is down although none of its pools has a fault.
    OfRecord(&'a str),
}

/// Returns the failures of workloads in ready clusters, grouped by their fault and their start.
fn of_workloads(
    health: &Health,
    unpublished: &Unpublished,
    problems: &HashMap<RecordId, &Problem>,
    namespace: Option<&str>,
    now: Timestamp,
) -> Vec<Impact> {
    let mut by_fault = SortedMap::<Fault<'_>, Vec<_>>::new();
    for (key, record) in affected_records(health, namespace) {
        // If the settings accept a record's warning, its severity is `Info`, and it is not reported as an outage.
        let severity_of = |key| problems.get(key).map_or(Severity::Warning, |problem| problem.severity);
        let is_outage = |fault: PoolState| match fault {
            // The outage of the cluster counts these pools.
            fault if fault.is_cluster_outage() => false,
            // Moving traffic is the purpose of a cordon.
            PoolState::Cordoned => record.state == WorkloadState::Down,
            // A pin keeps this pool out on purpose, so the pinned pool is the one to repair.
            PoolState::AwaitsFailback => record.state != WorkloadState::Down || record.failing_pools().count() == 1,
            _ => true,
        };
        for (pool, fault) in record.failing_pools().filter(|(_, fault)| is_outage(*fault)) {
            let severity = severity_of(blamed(key, record, Some(pool)));
            if severity != Severity::Info {
                let failures = by_fault.entry(Fault::OfPools(fault.brief())).or_default();
                failures.push((pool.since, (key, record, severity, Some(pool))));
            }
        }
        let severity = severity_of(key);
        if record.state == WorkloadState::Down && record.failing_pools().next().is_none() && severity != Severity::Info
        {
            let message = problems.get(key).map_or("no cluster has a usable target", |problem| &problem.message);
            by_fault.entry(Fault::OfRecord(message)).or_default().push((record.since, (key, record, severity, None)));
        }
    }
    let mut impacts = Vec::new();
    for (fault, failures) in by_fault {
        for (since, failures) in group_by_start(failures) {
            let mut outage = Outage::new(since, SortedMap::new());
            for (key, record, severity, pool) in failures {
                outage.add(key, record, pool, unpublished);
                if let Some(pool) = pool {
                    outage.starts.entry(pool.health.id.cluster.clone()).or_insert(pool.since);
                }
                if record.state == WorkloadState::Down {
                    outage.severity = outage.severity.min(severity);
                }
            }
            let what = match fault {
                Fault::OfPools(wording) => {
                    let clusters = outage.clusters();
                    wording.about_all(&place(&clusters, health.region_of(&clusters).as_deref()), clusters.len())
                }
                Fault::OfRecord(message) => message.to_owned(),
            };
            let cause = format!("{what} {}", outage.since(None, now));
            impacts.push(outage.into_impact(cause));
        }
    }
    sorted(impacts)
}

/// Returns the record that has failed. While a host name is served, that is the object behind the failing record set.
fn blamed<'a>(key: &'a RecordId, record: &TrackedRecord, pool: Option<&'a TrackedPool>) -> &'a RecordId {
    let object = pool.and_then(|pool| pool.health.object.as_deref());
    if record.state == WorkloadState::Down { key } else { object.unwrap_or(key) }
}

fn affected_records<'a>(
    health: &'a Health,
    namespace: Option<&'a str>,
) -> impl Iterator<Item = (&'a RecordId, &'a TrackedRecord)> {
    health.records.iter().filter(move |(key, record)| {
        matches!(record.state, WorkloadState::Down | WorkloadState::Reduced)
            && namespace.is_none_or(|namespace| *key.name.namespace == *namespace)
    })
}

/// Returns the most severe problem about the health of each record.
fn worst_problems(problems: &ProblemList) -> HashMap<RecordId, &Problem> {
    let mut worst = HashMap::new();
    for problem in problems.iter().filter(|problem| problem.is_about_health()) {
        if let Some(record) = problem.subject.as_ref().and_then(ObjectRef::record) {
            let known = worst.entry(record).or_insert(problem);
            if problem.severity < known.severity {
                *known = problem;
            }
        }
    }
    worst
}

/// Groups items by their start time: a group has the items that began within `TOGETHER_MILLIS` of its first one.
/// Returns each group with that first time.
fn group_by_start<T>(mut items: Vec<(Timestamp, T)>) -> Vec<(Timestamp, Vec<T>)> {
    items.stable_sort_by_key(|(since, _)| *since);
    let mut groups: Vec<(Timestamp, Vec<T>)> = Vec::new();
    for (since, item) in items {
        match groups.last_mut() {
            Some((first, group)) if since.0 - first.0 <= TOGETHER_MILLIS => group.push(item),
            _ => groups.push((since, vec![item])),
        }
    }
    groups
}

fn sorted(mut impacts: Vec<Impact>) -> Vec<Impact> {
    impacts.stable_sort_by_key(|one| {
        (one.severity, Reverse((one.down, one.served_elsewhere + one.still_served, one.since)))
    });
    impacts
}

impl Outage {
    fn new(since: Timestamp, starts: SortedMap<ClusterName, Timestamp>) -> Self {
        Self { since, severity: Severity::Warning, starts, workloads: HashMap::new(), is_uncertain: false }
    }

    fn clusters(&self) -> BTreeSet<ClusterName> {
        self.starts.keys().cloned().collect_btree()
    }

    /// Says when it began. A `remark`, and the clusters that failed later, follow in parentheses.
    fn since(&self, remark: Option<String>, now: Timestamp) -> String {
        let mut later = self.starts.iter().filter(|(_, start)| **start >= self.since.plus_seconds(1));
        let mut remarks = Vec::from_iter(remark);
        remarks.extend(
            later.by_ref().take(MAX_STARTS).map(|(name, start)| format!("{name} since {}", clock_time(*start, now))),
        );
        remarks.extend(later.next().map(|_| "others later too".to_owned()));
        let remarks = if remarks.is_empty() { String::new() } else { format!(" ({})", remarks.join("; ")) };
        format!("since {}{remarks}", clock_time(self.since, now))
    }

    fn add(&mut self, key: &RecordId, record: &TrackedRecord, pool: Option<&TrackedPool>, unpublished: &Unpublished) {
        let cluster = pool.map(|pool| &pool.health.id.cluster);
        let effect = match record.state {
            WorkloadState::Down if record.is_partly_down() => Effect::PartlyDown,
            WorkloadState::Down => Effect::Down,
            _ if pool.is_some_and(|pool| pool.health.is_served()) => Effect::StillServed,
            _ if unpublished.records.contains(key) => {
                self.is_uncertain |= unpublished.is_uncertain;
                Effect::StillServed
            }
            _ if record.usages().any(|other| other.is_served() && Some(&other.id.cluster) == cluster) => {
                Effect::Replaced
            }
            _ => Effect::ServedElsewhere,
        };
        let worst = self.workloads.entry(blamed(key, record, pool).without_host()).or_insert(effect);
        *worst = effect.min(*worst);
    }

    /// Describes unready clusters. Several that make up a whole region are named by that region.
    fn of_clusters(mut self, health: &Health, now: Timestamp) -> Impact {
        let is_withdrawn = |name| health.clusters.get(name).is_some_and(|one| one.phase.is_withdrawn());
        let clusters = self.clusters();
        let is_down = clusters.iter().any(is_withdrawn);
        if is_down || self.workloads.values().any(|effect| matches!(effect, Effect::Down | Effect::PartlyDown)) {
            self.severity = Severity::Error;
        }
        let state = if is_down { "down" } else { "not ready" };
        let count = clusters.len();
        let size_of = |region: &Arc<str>| {
            let is_member = |one: &&ClusterHealth| one.region.as_ref() == Some(region);
            health.clusters.values().filter(is_member).count()
        };
        let cause = match health.region_of(&clusters) {
            Some(region) if count > 1 && count == size_of(&region) => {
                format!("{region} is {state} {}", self.since(Some(format!("{count} clusters")), now))
            }
            region => {
                let place = place(&clusters, region.as_deref());
                format!("{place} {} {state} {}", verb(count, ["is", "are"]), self.since(None, now))
            }
        };
        self.into_impact(cause)
    }

    fn into_impact(self, cause: String) -> Impact {
        let count = |effect| self.workloads.values().filter(|other| **other == effect).count();
        let only = if self.workloads.len() == 1 { self.workloads.keys().next() } else { None };
        let mut impact = Impact {
            severity: self.severity,
            message: String::new(),
            since: self.since,
            clusters: self.starts.keys().map(ToString::to_string).collect(),
            down: count(Effect::Down) + count(Effect::PartlyDown),
            partly_down: count(Effect::PartlyDown),
            served_elsewhere: count(Effect::ServedElsewhere) + count(Effect::Replaced),
            replaced: count(Effect::Replaced),
            still_served: count(Effect::StillServed),
            cause,
            is_uncertain: self.is_uncertain,
            only_workload: only.map(|workload| workload.name.to_string()),
        };
        let effects: Vec<String> = impact.effects().into_iter().map(|(_, clause)| clause).collect();
        let effects = if effects.is_empty() { NO_EFFECT.to_owned() } else { effects.join(", ") };
        impact.message = format!("{}: {effects}", impact.cause);
        impact
    }
}
