//! Which drains are in force, and their progress.
//!
//! A Drain in the host follows the status that the leader has written. A *local* drain, from a file or the admin port,
//! has nowhere to write one, so this server advances it and keeps its status in the state directory.

mod shared;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::{OwnerName, Ttl};
use mcdns_model::{
    NamespacedName, Object, ObjectKey, RecordId, Resource, ResourceKind, Scope, Timestamp,
    check::{Diagnostic, Reason, Severity, suggestion},
    traffic::{Confirmation, Drain, DrainEffect, DrainFacts, DrainPhase, DrainStatus},
};
use serde::{Deserialize, Serialize};

pub use self::shared::{AppliedDrain, SharedDrain};
use super::{
    LayeredRecord, drain_clock,
    drain_scope::{DrainScope, Selector},
    summarize,
};
use crate::{
    records::{Engine, RecordCondition, Update, compute::Computed, status::condition},
    store::{Touched, ViewedModel},
};

/// All drains, by name.
#[derive(Debug, Default)]
pub(super) struct Drains {
    states: BTreeMap<Arc<str>, DrainState>,
    /// The drains that have each selector in their scope.
    by_selector: BTreeMap<Selector, BTreeSet<Arc<str>>>,
    /// What the effects that were set since the last review had been.
    previous_effects: BTreeMap<(Arc<str>, LayeredRecord), Option<RecordEffect>>,
    /// The milliseconds by which the clock has stepped while a drain had no status.
    early_steps: BTreeMap<Arc<str>, i64>,
    /// When the last drain started.
    latest_start: Option<Timestamp>,
    /// Drains to examine before the update is complete.
    unreviewed: BTreeSet<Arc<str>>,
    pub(super) memory: DrainMemory,
    /// `None` unless this site is linked.
    pub(super) shared: Option<BTreeMap<Arc<str>, SharedDrain>>,
    revision: u64,
}

/// What is kept of local drains.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct DrainMemory {
    /// Those from the admin port. They override a Drain of the same name.
    requested: BTreeMap<Arc<str>, Arc<Drain>>,
    /// Each status, with the spec that it follows from.
    statuses: BTreeMap<Arc<str>, (Arc<Drain>, DrainStatus)>,
}

#[derive(Debug)]
pub(super) struct DrainState {
    pub(super) name: Arc<str>,
    pub(super) spec: Arc<Drain>,
    /// The share of this server's answers that has moved.
    pub(super) percent: u8,
    /// `None` for a drain from the admin port.
    object: Option<Arc<Object>>,
    generation: i64,
    scope: Arc<DrainScope>,
    /// The status as the leader wrote it; `None` for a local drain.
    written: Option<DrainStatus>,
    /// `None` for a local drain, and without a link.
    shared: Option<SharedDrain>,
    /// The status in force, in this server's time; `None` until the drain has started.
    status: Option<DrainStatus>,
    confirmation: Option<(Confirmation, Timestamp)>,
    effects: BTreeMap<LayeredRecord, RecordEffect>,
    deadline: Option<Timestamp>,
}

/// What a drain does to a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RecordEffect {
    effect: DrainEffect,
    /// The TTL without any drain.
    ttl: Ttl,
    /// The global name or the hosts, if they keep the cluster.
    blocked: Vec<String>,
}

/// The progress of a drain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrainReport {
    /// The spec in force.
    pub spec: Arc<Drain>,
    /// Its object; `None` for a drain from the admin port.
    pub object: Option<Arc<Object>>,
    /// The status that the leader is to write now; `None` while the drain cannot start.
    pub status: Option<DrainStatus>,
    /// Accepted and Drained.
    pub conditions: Vec<RecordCondition>,
    /// The records that are in the cluster.
    pub records: Vec<(RecordId, DrainEffect)>,
}

/// A point in a drain's schedule at which it waits for the publishers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrainCheckpoint {
    /// The drain.
    pub name: Arc<str>,
    status: DrainStatus,
    shared_spec: Option<Arc<Drain>>,
}

impl RecordEffect {
    pub(super) fn new(effect: DrainEffect, computed: &Computed) -> Self {
        let hosts = computed.claims.iter().map(|claim| &claim.name).filter(|_| !computed.has_levels);
        let is_blocked = matches!(effect, DrainEffect::LastPool | DrainEffect::DestinationUnhealthy);
        let blocked = computed.global.iter().chain(hosts).filter(|_| is_blocked).map(OwnerName::to_string).collect();
        Self { effect, ttl: computed.undrained_ttl, blocked }
    }
}

impl DrainState {
    pub(super) fn phase(&self) -> Option<DrainPhase> {
        self.status.as_ref().map(|status| status.phase)
    }

    fn is_local(&self) -> bool {
        self.object.as_ref().is_none_or(|object| object.origin.is_some())
    }

    /// Everything that records depend on.
    fn applied(&self) -> (Arc<Drain>, Option<(Timestamp, DrainPhase)>, u8) {
        (self.spec.clone(), self.status.as_ref().map(|status| (status.start, status.phase)), self.percent)
    }

    fn facts(&self) -> DrainFacts {
        let any = |effect| self.effects.values().any(|one| one.effect == effect);
        let blocked: BTreeSet<&String> = self.effects.values().flat_map(|one| &one.blocked).collect();
        DrainFacts {
            longest_ttl: self.effects.values().map(|one| one.ttl).max().unwrap_or_default(),
            any_moves: any(DrainEffect::Moved),
            any_unhealthy: any(DrainEffect::DestinationUnhealthy),
            blocked: blocked.into_iter().cloned().collect(),
            confirmation: self.confirmation,
        }
    }

    /// Returns each record with its worst effect in any view.
    fn records(&self) -> Vec<(RecordId, DrainEffect)> {
        let mut records: Vec<_> = self.effects.iter().map(|((key, _), one)| (key.clone(), one.effect)).collect();
        let rank = |effect| (effect == DrainEffect::Idle, effect == DrainEffect::Moved);
        records.sort_by(|one, other| (&one.0, rank(one.1)).cmp(&(&other.0, rank(other.1))));
        records.dedup_by(|later, first| later.0 == first.0);
        records
    }

    fn checkpoint(&self) -> Option<DrainCheckpoint> {
        let status =
            self.status.as_ref().filter(|status| self.confirmation.is_none() && status.awaits_confirmation())?;
        let status = DrainStatus { percent: 0, blocked: Vec::new(), ..status.clone() };
        let shared_spec = self.shared.as_ref().map(|_| self.spec.clone());
        Some(DrainCheckpoint { name: self.name.clone(), status, shared_spec })
    }

    /// Puts a status in force. A confirmation holds for one phase of one generation.
    fn set_status(&mut self, status: Option<DrainStatus>) {
        let identity = |status: &DrainStatus| (status.start, status.observed_generation, status.phase);
        if self.status.as_ref().map(identity) != status.as_ref().map(identity) {
            self.confirmation = None;
        }
        self.status = status;
    }
}

impl Drains {
    pub(super) fn recover(&mut self, memory: DrainMemory) {
        self.unreviewed.extend(memory.requested.keys().chain(memory.statuses.keys()).cloned());
        self.memory = memory;
    }

    /// Returns the drains that cover a record, in the order in which they started.
    pub(super) fn covering(&self, record: &RecordId) -> Vec<&DrainState> {
        if self.states.is_empty() {
            return Vec::new();
        }
        let names: BTreeSet<_> =
            Selector::matching(record).iter().filter_map(|one| self.by_selector.get(one)).flatten().collect();
        let states = names.into_iter().filter_map(|name| self.states.get(name));
        let mut drains: Vec<_> = states.filter(|state| state.scope.allows_namespace_of(record)).collect();
        drains.sort_by_key(|state| state.status.as_ref().map_or(Timestamp(i64::MAX), |status| status.start));
        drains
    }

    /// Like [`Drains::covering`]. The lead of a shared host also has the drains of the other members.
    pub(super) fn applying(&self, record: &RecordId, model: &ViewedModel) -> Vec<&DrainState> {
        let Some(shared) = model.shared_host_of(record).filter(|shared| shared.lead == *record) else {
            return self.covering(record);
        };
        let mut drains: Vec<_> = shared.members.keys().flat_map(|member| self.covering(member)).collect();
        drains.sort_by_key(|&state| (state.status.as_ref().map_or(Timestamp(i64::MAX), |one| one.start), &state.name));
        drains.dedup_by(|one, other| one.name == other.name);
        drains
    }

    pub(super) fn set_effect(&mut self, name: &Arc<str>, record: &LayeredRecord, effect: Option<RecordEffect>) {
        let Some(state) = self.states.get_mut(name) else { return };
        let previous = match effect {
            Some(effect) => state.effects.insert(record.clone(), effect),
            None => state.effects.remove(record),
        };
        self.previous_effects.entry((name.clone(), record.clone())).or_insert(previous);
    }

    /// Takes the drains to examine. A record that was computed again concerns a drain only if its effect differs.
    fn take_unreviewed(&mut self) -> BTreeSet<Arc<str>> {
        for ((name, record), previous) in std::mem::take(&mut self.previous_effects) {
            if self.states.get(&name).is_some_and(|state| state.effects.get(&record) != previous.as_ref()) {
                self.unreviewed.insert(name);
            }
        }
        std::mem::take(&mut self.unreviewed)
    }

    fn reindex(&mut self, name: &Arc<str>, old: Option<&DrainScope>, new: Option<&DrainScope>) {
        for selector in old.into_iter().flat_map(|scope| &scope.selectors) {
            if self.by_selector.get_mut(selector).is_some_and(|names| names.remove(name) && names.is_empty()) {
                self.by_selector.remove(selector);
            }
        }
        for selector in new.into_iter().flat_map(|scope| &scope.selectors) {
            self.by_selector.entry(selector.clone()).or_default().insert(name.clone());
        }
    }

    /// Moves all schedules along with a step of the clock.
    pub(super) fn shift(&mut self, millis: i64) {
        self.memory.statuses.values_mut().for_each(|(_, status)| drain_clock::shift(status, millis));
        for state in self.states.values_mut() {
            if let Some(status) = &mut state.status {
                drain_clock::shift(status, millis);
            } else {
                let sum = self.early_steps.entry(state.name.clone()).or_default();
                *sum = sum.saturating_add(millis);
            }
            if let Some((_, at)) = &mut state.confirmation {
                at.0 = at.0.saturating_add(millis);
            }
        }
        self.unreviewed.extend(self.states.keys().cloned());
    }

    /// A record has appeared or gone, so an entry may have gained or lost its match.
    pub(super) fn review_covering(&mut self, record: &RecordId) {
        let names: Vec<_> = self.covering(record).into_iter().map(|state| state.name.clone()).collect();
        self.unreviewed.extend(names);
    }

    pub(super) fn specs(&self) -> impl Iterator<Item = &Drain> {
        self.states.values().map(|state| &*state.spec)
    }

    pub(super) fn reload(&mut self, name: Arc<str>) {
        self.unreviewed.insert(name);
    }

    /// What keeps a drain from starting may have gone.
    pub(super) fn review_unstarted(&mut self) {
        self.unreviewed.extend(self.states.values().filter(|state| state.status.is_none()).map(|one| one.name.clone()));
    }

    pub(super) fn review_due(&mut self, is_due: impl Fn(&Timestamp) -> bool) {
        let due = self.states.values().filter(|state| state.deadline.as_ref().is_some_and(&is_due));
        self.unreviewed.extend(due.map(|state| state.name.clone()));
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.states.values().filter_map(|state| state.deadline).min()
    }
}

impl Engine {
    /// Returns the names of all drains.
    pub fn drain_names(&self) -> impl Iterator<Item = &Arc<str>> {
        self.traffic.drains.states.keys()
    }

    /// Returns the progress of a drain at `now`.
    pub fn report_drain(&self, name: &str, now: Option<Timestamp>) -> Option<DrainReport> {
        let state = self.traffic.drains.states.get(name)?;
        let status = if state.shared.is_some() { state.mirrored_status() } else { self.next_status(state, now) };
        let problems = if status.is_none() { self.diagnose_drain(&state.spec) } else { Vec::new() };
        let accepted = match problems.first() {
            Some((reason, _)) => condition("Accepted", false, reason, summarize(problems.iter().map(|(_, one)| one))),
            None => condition("Accepted", true, "Accepted", "the drain is valid".to_owned()),
        };
        Some(DrainReport {
            spec: state.spec.clone(),
            object: state.object.clone(),
            conditions: vec![accepted, drained(state, status.as_ref())],
            status,
            records: state.records(),
        })
    }

    /// Starts, changes or ends (`None`) a drain at this server only.
    pub fn set_local_drain(&mut self, name: &Arc<str>, drain: Option<Drain>, now: Option<Timestamp>) -> Update {
        self.now = self.now.max(now);
        let reason = format!("{} {name} at the admin port", if drain.is_some() { "drain" } else { "undrain" });
        let requested = &mut self.traffic.drains.memory.requested;
        match drain {
            Some(drain) => requested.insert(name.clone(), Arc::new(drain)),
            None => requested.remove(name),
        };
        self.traffic.changes.memory = true;
        self.traffic.drains.reload(name.clone());
        self.update_records(BTreeSet::new(), "drains", reason)
    }

    /// Returns the drains that wait until the publishers hold the zones' current content.
    pub fn drain_checkpoints(&self) -> impl Iterator<Item = DrainCheckpoint> {
        self.traffic.drains.states.values().filter_map(DrainState::checkpoint)
    }

    /// Notes that the publishers hold the content of a checkpoint. One that is out of date is ignored.
    pub fn confirm_checkpoint(
        &mut self,
        checkpoint: &DrainCheckpoint,
        confirmation: Confirmation,
        now: Timestamp,
    ) -> Update {
        self.now = self.now.max(Some(now));
        let state = self.traffic.drains.states.get_mut(&checkpoint.name);
        if let Some(state) = state.filter(|state| state.checkpoint().as_ref() == Some(checkpoint)) {
            state.confirmation = self.now.map(|now| (confirmation, now));
            self.traffic.drains.reload(checkpoint.name.clone());
        }
        self.update_records(BTreeSet::new(), "drains", format!("drain {} has advanced", checkpoint.name))
    }

    /// Advances the drains by one step. Returns the records to compute again, or `None` if no drain needed a review.
    pub(in crate::records) fn review_drains(&mut self) -> Option<BTreeSet<Touched>> {
        let names = Some(self.traffic.drains.take_unreviewed()).filter(|names| !names.is_empty())?;
        self.traffic.drains.revision += 1;
        let mut records = BTreeSet::new();
        for name in names {
            let before = self.traffic.drains.states.remove(&name);
            let applied = before.as_ref().map(DrainState::applied);
            let old = before.as_ref().map(|state| (state.spec.clone(), state.scope.clone()));
            let state = self.review_drain(&name, before);
            if applied != state.as_ref().map(DrainState::applied) {
                let mut old = old.as_ref().map(|(spec, scope)| (spec, &**scope));
                let new = state.as_ref().map(|state| (&state.spec, &*state.scope));
                if old.map(|(spec, _)| spec) == new.map(|(spec, _)| spec) {
                    old = None;
                } else {
                    self.traffic.drains.reindex(&name, old.map(|(_, scope)| scope), new.map(|(_, scope)| scope));
                }
                for (spec, scope) in old.into_iter().chain(new) {
                    let concerned = self.records_in(scope).into_iter().filter(|key| {
                        self.governing_policy(key).is_some()
                            || self.model.shared_host_of(key).is_some()
                            || !self.layers.is_empty() && key.shareable_host().is_some()
                            || self.model.workload(key).is_some_and(|workload| workload.is_in(&spec.cluster))
                    });
                    records.extend(concerned.cloned().map(Touched::Record));
                }
            }
            let local = state.as_ref().filter(|state| state.is_local());
            let local = local.and_then(|state| Some((state.spec.clone(), state.status.clone()?)));
            let drains = &mut self.traffic.drains;
            if drains.memory.statuses.get(&name) != local.as_ref() {
                drains.memory.statuses.remove(&name);
                drains.memory.statuses.extend(local.map(|local| (name.clone(), local)));
                drains.reload(name.clone());
                self.traffic.changes.memory = true;
            }
            if state.as_ref().is_none_or(|state| state.status.is_some()) {
                drains.early_steps.remove(&name);
            }
            drains.states.extend(state.map(|state| (name.clone(), state)));
            self.traffic.changes.drains.insert(name);
        }
        Some(records)
    }

    /// Returns the next state of a drain; `None` if it is gone.
    fn review_drain(&mut self, name: &Arc<str>, before: Option<DrainState>) -> Option<DrainState> {
        let key = NamespacedName { namespace: self.options.system_namespace.clone(), name: name.clone() };
        let memory = &self.traffic.drains.memory;
        let (object, spec) =
            match (memory.requested.get(name), self.model.resource(ResourceKind::Drain, &Scope::Host, &key)) {
                (Some(spec), _) => (None, spec.clone()),
                (None, Some((object, Resource::Drain(spec)))) => (Some(object.clone()), spec.clone()),
                _ => return None,
            };
        let is_in_host = object.as_ref().is_some_and(|object| object.origin.is_none());
        let shared = self.traffic.drains.shared.as_ref().filter(|_| is_in_host);
        let shared = shared.map(|all| all.get(name).cloned().unwrap_or_default());
        if shared.as_ref().is_some_and(|shared| shared.is_removed) {
            return None;
        }
        // A new spec has no effects until its records have been computed, so it is advanced in the next round.
        let scope = before.as_ref().filter(|before| before.spec == spec).map(|before| before.scope.clone());
        let (is_new, scope) = (scope.is_none(), scope.unwrap_or_else(|| Arc::new(DrainScope::new(&spec))));
        let (previous, status, confirmation, effects) = before
            .map(|before| (before.written, before.status, before.confirmation, before.effects))
            .unwrap_or_default();
        let confirmation = confirmation.filter(|_| shared.is_none());
        let generation = object.as_ref().and_then(|object| object.object_generation).unwrap_or(1);
        let (name, percent, written, deadline) = (name.clone(), 0, None, None);
        let mut state = DrainState {
            name,
            spec,
            percent,
            object,
            generation,
            scope,
            written,
            shared,
            status,
            confirmation,
            effects,
            deadline,
        };
        let status = if state.is_local() {
            memory.statuses.get(&state.name).map(|(spec, status)| {
                state.generation = status.observed_generation + i64::from(*spec != state.spec);
                let recovered_at = self.now.filter(|_| state.status.is_none());
                state.spec.edited(state.generation, &drain_clock::localize(status, None, recovered_at))
            })
        } else if let Some(mut status) = self.stored_status(&state, &key) {
            state.written = Some(status.clone());
            let drains = &self.traffic.drains;
            if let Some((millis, now)) = drains.early_steps.get(&state.name).zip(self.now)
                && drain_clock::predates_step(status.start, drains.latest_start, *millis, now)
            {
                drain_clock::shift(&mut status, *millis);
            }
            Some(drain_clock::localize(&status, previous.as_ref().zip(state.status.as_ref()), self.now))
        } else {
            None
        };
        state.set_status(status.filter(|status| status.cluster == state.spec.cluster));
        if is_new {
            self.traffic.drains.reload(state.name.clone());
        } else if state.is_local() {
            state.set_status(self.next_status(&state, self.now));
        }
        if let Some(status) = &state.status {
            self.traffic.drains.latest_start = self.traffic.drains.latest_start.max(Some(status.start));
            state.percent = self.now.map_or(status.percent, |now| status.percent_at(now));
            state.deadline = self.now.and_then(|now| status.next_change(now));
            if !self.traffic.options.awaits_publishers && state.confirmation.is_none() && state.shared.is_none() {
                state.confirmation = self.now.map(|now| (Confirmation { fixed_ttl: 0 }, now));
            }
        }
        Some(state)
    }

    /// Returns the status that a leader has written, here or at a linked site.
    fn stored_status(&self, state: &DrainState, key: &NamespacedName) -> Option<DrainStatus> {
        let written: Option<&DrainStatus> = match self.model.resource(ResourceKind::DrainStatus, &Scope::Host, key) {
            Some((_, Resource::DrainStatus(status))) => Some(status),
            _ => None,
        };
        state.shared.as_ref().map_or_else(|| written.cloned(), |shared| shared.status(state, written))
    }

    /// Returns the status that follows the one in force; `None` while the drain cannot start.
    fn next_status(&self, state: &DrainState, now: Option<Timestamp>) -> Option<DrainStatus> {
        if state.status.is_none() && !self.diagnose_drain(&state.spec).is_empty() {
            return None;
        }
        match now {
            Some(now) => {
                let mut next = state.spec.advance(state.generation, state.status.as_ref(), &state.facts(), now);
                // A new drain comes last even if the clock was set back, so that it never undoes an earlier one.
                if let Some(latest) = self.traffic.drains.latest_start.filter(|at| state.status.is_none() && now < *at)
                {
                    next.start = Timestamp(latest.0.saturating_add(1));
                }
                Some(next)
            }
            None if state.is_local() => Some(state.spec.completed(state.generation, &state.facts())),
            None => state.status.clone(),
        }
    }

    /// Returns why a drain must not start, each with the reason of its condition. A drain with a misspelt name would
    /// move nothing, and then report that the cluster can be stopped.
    pub fn diagnose_drain(&self, drain: &Drain) -> Vec<(&'static str, Diagnostic)> {
        let mut problems = Vec::new();
        let error = |reason: Reason, message: String| Diagnostic::new(reason, message).with_severity(Severity::Error);
        for (field, name) in [("spec.cluster", Some(&drain.cluster)), ("spec.to", drain.to.as_ref())] {
            let Some(name) = name else { continue };
            if !self.clusters.states.contains_key(name) && !self.traffic.policies.has_external_target(name) {
                let finding = error(Reason::NoSuchCluster, format!("there is no cluster {name}")).field(field);
                let help = suggestion(name, self.clusters.states.keys().map(|name| &**name), "clusters");
                problems.push(("UnknownCluster", finding.help(help)));
            }
        }
        for (field, entry) in self.unmatched_entries(drain) {
            let finding = error(Reason::DrainRecordMissing, format!("{entry} matches no record")).field(field);
            problems.push(("TargetNotFound", finding.help("correct or remove the entry")));
        }
        problems
    }

    /// Returns the findings about all drains.
    pub(in crate::records) fn drain_findings(&self) -> Vec<Diagnostic> {
        let namespace = &self.options.system_namespace;
        let mut findings = Vec::new();
        for (name, object) in self
            .model
            .objects_of_kind(ResourceKind::Drain, &Scope::Host)
            .filter(|(name, _)| name.namespace != *namespace)
        {
            let finding =
                Diagnostic::new(Reason::OutsideSystemNamespace, "a Drain outside the system namespace is ignored");
            let finding = finding.at_origin(object.origin.as_ref()).help(format!("move it to {namespace}"));
            findings.push(finding.with_subject(ObjectKey::host(ResourceKind::Drain, &name.namespace, &name.name)));
        }
        for state in self.traffic.drains.states.values() {
            // A drain that has started continues, but an edit or a deletion may have left a name without a match.
            let severity = if state.status.is_some() { Severity::Warning } else { Severity::Error };
            let mut own: Vec<_> = self
                .diagnose_drain(&state.spec)
                .into_iter()
                .map(|(_, finding)| finding.with_severity(severity))
                .collect();
            if matches!(state.phase(), Some(DrainPhase::Paused | DrainPhase::Blocked)) {
                let finding = Diagnostic::new(Reason::DrainBlocked, drained(state, state.status.as_ref()).message);
                own.push(
                    finding.help("give these names a healthy pool elsewhere for each address family, or cordon the cluster to empty them"),
                );
            }
            let origin = state.object.as_ref().and_then(|object| object.origin.as_ref());
            let subject = ObjectKey::host(ResourceKind::Drain, namespace, &state.name);
            findings
                .extend(own.into_iter().map(|finding: Diagnostic| finding.at_origin(origin).with_subject(&subject)));
        }
        findings
    }
}

/// Returns the condition Drained.
fn drained(state: &DrainState, status: Option<&DrainStatus>) -> RecordCondition {
    let Some(status) = status else {
        return condition("Drained", false, "NotStarted", "the drain has not started".to_owned());
    };
    let (cluster, blocked) = (&state.spec.cluster, status.blocked.join(", "));
    let awaited = state.shared.as_ref().map(|shared| shared.awaited.join(", ")).unwrap_or_default();
    let silent = state.shared.as_ref().map(|shared| shared.silent.join(", ")).unwrap_or_default();
    let message = match status.phase {
        DrainPhase::LoweringTtl => "waiting for answers with the previous TTL to expire".to_owned(),
        DrainPhase::Moving => format!("{} % of the traffic of {cluster} has moved", status.percent),
        DrainPhase::Paused => format!("no destination is healthy, so {cluster} keeps its traffic for {blocked}"),
        DrainPhase::Blocked => format!("these names have no healthy pool to move to, and keep {cluster}: {blocked}"),
        DrainPhase::Waiting if !awaited.is_empty() => format!("waiting for {awaited}"),
        DrainPhase::Waiting if status.awaits_confirmation() => "waiting for the publishers".to_owned(),
        DrainPhase::Waiting => format!("waiting for cached answers with {cluster} to expire"),
        DrainPhase::Drained if !silent.is_empty() => {
            format!("{cluster} is drained, but these silent sites may answer with it if they still run: {silent}")
        }
        DrainPhase::Drained => format!("{cluster} receives no more traffic from the drained records"),
    };
    condition("Drained", status.phase == DrainPhase::Drained, status.phase.as_str(), message)
}
