//! Tracks which targets the default check needs, and their states. `default_check.rs` applies those to pools.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use mcdns_model::{
    ClusterName, RecordId,
    collections::{SortedMap, SortedSet},
    traffic::{CheckTarget, FoundTargets, LoadBalancers, TargetState, Watch},
};

use super::Traffic;
use crate::store::Touched;

/// The targets of one record, sorted.
pub(crate) type WantedTargets = Box<[(CheckTarget, Watch)]>;

/// The targets of all records.
#[derive(Debug, Default)]
pub(crate) struct Targets {
    members: SortedMap<ClusterName, SortedMap<SocketAddr, Tracked>>,
    /// The states in reports. Each applies while this server has none of its own.
    seeds: SortedMap<CheckTarget, TargetState>,
    /// The targets whose users have changed.
    changed: BTreeSet<CheckTarget>,
}

#[derive(Debug, Default)]
struct Tracked {
    /// The records that use it, those that ask for the most last.
    users: SortedSet<(Watch, RecordId)>,
    /// What the prober was last told.
    watch: Option<Watch>,
    state: TargetState,
}

impl Targets {
    /// Copies the states without their users.
    pub(super) fn copy_for_simulation(&self) -> Self {
        let copy = |(socket, state): (SocketAddr, &TargetState)| {
            (socket, Tracked { state: state.clone(), ..Tracked::default() })
        };
        let members = self.members.keys().map(|name| (name.clone(), self.of_member(name).map(copy).collect()));
        Self { members: members.collect(), ..Self::default() }
    }

    pub(crate) fn state(&self, member: &ClusterName, socket: SocketAddr) -> &TargetState {
        self.or_seed(self.own_state(member, socket), member, socket)
    }

    fn own_state(&self, member: &ClusterName, socket: SocketAddr) -> &TargetState {
        let tracked = self.members.get(member).and_then(|targets| targets.get(&socket));
        tracked.map_or(&TargetState::Unknown, |tracked| &tracked.state)
    }

    fn or_seed<'a>(&'a self, own: &'a TargetState, member: &ClusterName, socket: SocketAddr) -> &'a TargetState {
        if *own != TargetState::Unknown || self.seeds.is_empty() {
            return own;
        }
        self.seeds.get(&CheckTarget { member: member.clone(), socket }).unwrap_or(own)
    }

    /// Returns the targets of a member with their states.
    fn of_member<'a>(&'a self, member: &'a ClusterName) -> impl Iterator<Item = (SocketAddr, &'a TargetState)> {
        let targets = self.members.get(member).into_iter().flatten();
        targets.map(move |(socket, tracked)| (*socket, self.or_seed(&tracked.state, member, *socket)))
    }

    /// Returns what the report says about the targets of a member. That is nothing unless one has stopped.
    pub(crate) fn found(&self, member: &ClusterName) -> FoundTargets {
        if self.of_member(member).any(|(_, state)| state.is_stopped()) {
            self.known(member)
        } else {
            FoundTargets::new()
        }
    }

    fn known(&self, member: &ClusterName) -> FoundTargets {
        let known = self.of_member(member).filter(|(_, state)| **state != TargetState::Unknown);
        known.map(|(socket, state)| (socket, state.accepts())).collect()
    }

    /// Returns what the targets of a member say together.
    pub(crate) fn summary(&self, member: &ClusterName) -> LoadBalancers {
        let any = |is: fn(&TargetState) -> bool| self.of_member(member).any(|(_, state)| is(state));
        if any(|state| *state == TargetState::Answering) {
            LoadBalancers::Answering
        } else if any(TargetState::is_stopped) && !any(TargetState::accepts) {
            LoadBalancers::Stopped
        } else {
            LoadBalancers::Undecided
        }
    }

    /// Returns the members that the default check would notice if these were lost together. A server that loses everyone
    /// blames itself.
    pub(crate) fn noticed_among(&self, lost: &BTreeSet<ClusterName>) -> BTreeSet<ClusterName> {
        let has =
            |member: &ClusterName, is: fn(&TargetState) -> bool| self.of_member(member).any(|(_, state)| is(state));
        let reached = self.members.keys().filter(|member| has(member, |state| *state != TargetState::Unknown));
        let (noticed, witnesses): (BTreeSet<_>, BTreeSet<_>) = self
            .members
            .keys()
            .filter(|member| has(member, TargetState::accepts))
            .cloned()
            .partition(|one| lost.contains(one));
        if witnesses.is_empty() && reached.count() > 1 { BTreeSet::new() } else { noticed }
    }

    /// Returns the states that change if these members are lost together.
    pub(crate) fn states_without(&self, lost: &BTreeSet<ClusterName>) -> Vec<(CheckTarget, TargetState)> {
        let noticed = self.noticed_among(lost);
        let mut states = Vec::new();
        for member in lost {
            let state = if noticed.contains(member) {
                TargetState::Stopped("simulated".into())
            } else {
                TargetState::Accepting
            };
            let accepting = self.of_member(member).filter(|(_, state)| state.accepts());
            states.extend(accepting.map(|(socket, _)| (CheckTarget { member: member.clone(), socket }, state.clone())));
        }
        states
    }

    /// Replaces the targets that a record uses. A target keeps its state until [`Traffic::reconcile_targets`], because a
    /// user may return.
    fn replace(&mut self, key: &RecordId, before: &[(CheckTarget, Watch)], now: &[(CheckTarget, Watch)]) {
        if before == now {
            return;
        }
        for (target, watch) in before {
            self.change(target).users.remove(&(*watch, key.clone()));
        }
        for (target, watch) in now {
            self.change(target).users.insert((*watch, key.clone()));
        }
    }

    fn change(&mut self, target: &CheckTarget) -> &mut Tracked {
        self.changed.insert(target.clone());
        self.members.entry(target.member.clone()).or_default().entry(target.socket).or_default()
    }
}

impl Traffic {
    pub(crate) fn targets(&self) -> &Targets {
        &self.targets
    }

    /// Returns the targets of a member that have a state.
    pub fn known_targets(&self, member: &ClusterName) -> FoundTargets {
        self.targets.known(member)
    }

    /// Returns all targets of the default check, each with what the prober does with it.
    pub fn watched_targets(&self) -> impl Iterator<Item = (CheckTarget, Watch)> {
        self.targets.members.iter().flat_map(|(member, targets)| {
            let target = |socket: &SocketAddr| CheckTarget { member: member.clone(), socket: *socket };
            targets.iter().filter_map(move |(socket, tracked)| Some((target(socket), tracked.watch?)))
        })
    }

    /// Replaces the states from reports. Returns the members for which that changes a state in effect.
    pub(crate) fn seed_targets(&mut self, reported: BTreeMap<ClusterName, FoundTargets>) -> BTreeSet<ClusterName> {
        let mut seeds = SortedMap::new();
        for (member, found) in reported.into_iter().filter(|_| self.options.has_default_check) {
            for (socket, accepts) in found {
                let state = if accepts { TargetState::Accepting } else { TargetState::Stopped("as reported".into()) };
                seeds.insert(CheckTarget { member: member.clone(), socket }, state);
            }
        }
        let before = std::mem::replace(&mut self.targets.seeds, seeds);
        let seeds = &self.targets.seeds;
        let changed = before.keys().chain(seeds.keys()).filter(|target| before.get(*target) != seeds.get(*target));
        let in_effect =
            changed.filter(|target| *self.targets.own_state(&target.member, target.socket) == TargetState::Unknown);
        in_effect.map(|target| target.member.clone()).collect()
    }

    /// See [`Targets::replace`].
    pub(crate) fn replace_targets(
        &mut self,
        key: &RecordId,
        before: &[(CheckTarget, Watch)],
        now: &[(CheckTarget, Watch)],
    ) {
        self.targets.replace(key, before, now);
    }

    /// Forgets the targets without users, and notes what the prober must change. Returns the members whose targets
    /// have changed. Call it after all records of a step are computed.
    pub(crate) fn reconcile_targets(&mut self) -> BTreeSet<ClusterName> {
        let mut members = BTreeSet::new();
        for target in std::mem::take(&mut self.targets.changed) {
            let Some(targets) = self.targets.members.get_mut(&target.member) else { continue };
            let Some(tracked) = targets.get_mut(&target.socket) else { continue };
            let watch = tracked.users.last().map(|(watch, _)| *watch);
            if std::mem::replace(&mut tracked.watch, watch) != watch {
                self.changes.targets.insert(target.clone(), watch);
                members.insert(target.member.clone());
            }
            if watch.is_none() {
                targets.remove(&target.socket);
                if targets.is_empty() {
                    self.targets.members.remove(&target.member);
                }
            }
        }
        members
    }

    /// Stores the states of targets, and ignores those that no record uses. Returns the records to evaluate again, and a
    /// message that describes the change.
    pub(crate) fn apply_target_states(
        &mut self,
        states: Vec<(CheckTarget, TargetState)>,
    ) -> (SortedSet<Touched>, Option<String>) {
        let mut records = SortedSet::new();
        let mut reasons = Vec::new();
        let members: BTreeSet<_> = states.iter().map(|(target, _)| target.member.clone()).collect();
        let has_stopped = |member: &ClusterName| self.targets.of_member(member).any(|(_, state)| state.is_stopped());
        let with_stopped: BTreeSet<_> = members.into_iter().filter(has_stopped).collect();
        for (CheckTarget { member, socket }, state) in states {
            let tracked = self.targets.members.get_mut(&member).and_then(|targets| targets.get_mut(&socket));
            let Some(tracked) = tracked.filter(|tracked| tracked.state != state) else { continue };
            // The first accepted connection changes no answer, unless it outweighs a stopped target.
            let is_first = tracked.state == TargetState::Unknown && state == TargetState::Accepting;
            if !is_first || with_stopped.contains(&member) {
                records.extend(tracked.users.iter().map(|(_, record)| Touched::Record(record.clone())));
                reasons.push((!state.is_stopped(), format!("{socket} in {member} {}", describe(&state))));
            }
            tracked.state = state;
        }
        let reason = reasons.iter().min().map(|(_, reason)| match reasons.len() - 1 {
            0 => reason.clone(),
            more => format!("{reason}, and {more} more"),
        });
        (records, reason)
    }
}

/// Continues a sentence about a target.
pub(crate) fn describe(state: &TargetState) -> String {
    match state {
        TargetState::Unknown => "has not accepted a connection".to_owned(),
        TargetState::Accepting => "accepts connections".to_owned(),
        TargetState::Answering => "answers requests".to_owned(),
        TargetState::Stopped(reason) => format!("has stopped accepting connections ({reason})"),
    }
}
