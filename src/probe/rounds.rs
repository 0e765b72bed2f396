//! Decides when the default check connects to which target, and what the outcomes mean. Nothing here does I/O or reads a
//! clock: time passes in *ticks*, so a server that is paused or short of CPU counts no time that it could not use.
//!
//! The traffic is bounded for each member. Its targets take turns, about two a second. A target whose state is *in doubt* is
//! tried at every tick. If it is the first sign of an outage or of its end, it raises an *alarm*, which has other targets of
//! the member tried at once.
//!
//! A server that loses everyone blames itself. Once two members have accepted connections, a failure counts only while some
//! target still accepts them. So no state changes when the server's own network fails, or when it returns.

#[cfg(test)]
mod tests;

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    time::{Duration, Instant},
};

use mcdns_model::{
    ClusterName,
    collections::SortedMap,
    traffic::{AddressVerdict, CheckPolicy, CheckTarget, TargetState, Watch},
};

use crate::{
    connection::{Failure, Outcome},
    tracker::Tracker,
};

/// The ticks between two turns of a member's accepting targets.
const TURN: u64 = 2;
/// The fewest ticks between two turns of one target. They make up the interval of the check.
const REST: u64 = 4;
/// The ticks between two turns of a member's other targets.
const SLOW_TURN: u64 = 8;
/// The ticks for which an accepted connection shows that this server's network works. They are fewer than the failure
/// threshold.
const WITNESS: u64 = 10;
/// The ticks without an accepted connection after which the operator is told. A gap of three seconds is shorter.
const ISOLATION: u64 = 24;
/// The most targets of a member that are retried together.
const MAX_SUSPECTS: usize = 32;
/// The unanswered requests in a row after which a target no longer proves that a Pod lives.
const MAX_UNANSWERED: u8 = 5;

/// The targets of all members.
pub(crate) struct Rounds {
    check: CheckPolicy,
    members: SortedMap<ClusterName, Member>,
    /// Whether targets have come or gone since the last tick.
    has_new_targets: bool,
    tick: u64,
    /// The tick in which any target last accepted a connection.
    accepted_in: u64,
    /// The targets whose state the runtime does not have yet.
    changed: BTreeSet<CheckTarget>,
}

/// One connection to open.
#[derive(Debug, Clone)]
pub(crate) struct Attempt {
    pub(crate) target: CheckTarget,
    /// Whether to send a request on it.
    pub(crate) asks: bool,
    tick: u64,
}

#[derive(Default)]
struct Member {
    targets: SortedMap<SocketAddr, Watched>,
    /// The tick in which one of them last accepted a connection.
    accepted_in: Option<u64>,
}

struct Watched {
    watch: Watch,
    /// Whether another member has its address too, so that a connection may reach either.
    is_shared: bool,
    /// It gets no outcome before the first accepted connection.
    tracker: Tracker,
    tried_in: Option<u64>,
    is_alarmed: bool,
    /// The unanswered requests since the last answer; `None` without a recent one.
    unanswered: Option<u8>,
}

impl Rounds {
    pub(crate) fn new() -> Self {
        Self {
            check: CheckPolicy::of_default_check(),
            members: SortedMap::new(),
            has_new_targets: false,
            tick: 0,
            accepted_in: 0,
            changed: BTreeSet::new(),
        }
    }

    /// The time between two ticks.
    pub(crate) fn period(&self) -> Duration {
        self.check.retry_interval.unwrap_or(self.check.interval)
    }

    /// The time after which a connection has failed.
    pub(crate) fn timeout(&self) -> Duration {
        self.check.timeout
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Starts or changes the watch of a target, or ends it with `None`. Its state is reported again, because the engine
    /// may have dropped it meanwhile.
    pub(crate) fn watch(&mut self, target: &CheckTarget, watch: Option<Watch>) {
        self.has_new_targets = true;
        let member = self.members.entry(target.member.clone()).or_default();
        let Some(watch) = watch else {
            member.targets.remove(&target.socket);
            if member.targets.is_empty() {
                self.members.remove(&target.member);
            }
            return;
        };
        let watched = member.targets.entry(target.socket).or_insert_with(|| Watched::new(watch));
        if watched.watch != watch {
            watched.unanswered = None;
        }
        if watch == Watch::Skip {
            watched.tracker = Tracker::default();
        }
        watched.watch = watch;
        self.changed.insert(target.clone());
    }

    /// Lets one tick pass, and returns the attempts that start in it.
    pub(crate) fn tick(&mut self) -> Vec<Attempt> {
        if std::mem::take(&mut self.has_new_targets) {
            self.find_shared_addresses();
        }
        self.tick += 1;
        let tick = self.tick;
        let mut attempts = Vec::new();
        for (offset, (name, member)) in (0..).zip(&mut self.members) {
            // The offset spreads the members over the ticks.
            for socket in member.due(tick, tick + offset, &self.check) {
                let Some(watched) = member.targets.get_mut(&socket) else { continue };
                let is_routine = !watched.is_suspect(&self.check);
                // A new Pod asks at once, because the member is out of its answers until it has a proof.
                let is_first = watched.tried_in.replace(tick).is_none();
                let target = CheckTarget { member: name.clone(), socket };
                if is_routine && watched.watch == Watch::Ask && (is_first || watched.accepts()) {
                    attempts.push(Attempt { target: target.clone(), asks: true, tick });
                }
                attempts.push(Attempt { target, asks: false, tick });
            }
        }
        attempts
    }

    /// Takes the outcome of an attempt that has just ended.
    pub(crate) fn record(&mut self, attempt: &Attempt, outcome: Outcome, now: Instant) {
        let is_uninformative = match outcome {
            Ok(_) => false,
            Err(Failure::Local(_)) => true,
            Err(_) => self.may_be_cut_off(),
        };
        let Some(member) = self.members.get_mut(&attempt.target.member) else { return };
        let is_member_silent = member.accepted_in < Some(attempt.tick);
        let Some(watched) = member.targets.get_mut(&attempt.target.socket).filter(|one| one.is_probed()) else {
            return;
        };
        let before = watched.state();
        let was_suspect = watched.is_suspect(&self.check);
        watched.is_alarmed = false;
        if attempt.asks {
            watched.note_answer(outcome.is_ok());
        } else if is_uninformative {
            watched.tracker.forget_doubt();
        } else if outcome.is_ok() || watched.tracker.verdict().is_some() {
            watched.tracker.record(outcome, &self.check, now);
        }
        if watched.state() != before {
            self.changed.insert(attempt.target.clone());
        }
        let raises_alarm = !was_suspect && watched.is_in_doubt(&self.check) && is_member_silent;
        let verdict = watched.tracker.verdict();
        if raises_alarm {
            member.alarm(verdict, &self.check);
        }
        if outcome.is_ok() {
            member.accepted_in = Some(self.tick);
            self.accepted_in = self.tick;
        }
    }

    pub(crate) fn has_changes(&self) -> bool {
        !self.changed.is_empty()
    }

    pub(crate) fn take_changes(&mut self) -> Vec<(CheckTarget, TargetState)> {
        let with_state = |target: CheckTarget| {
            let state = self.members.get(&target.member)?.targets.get(&target.socket)?.state();
            Some((target, state))
        };
        std::mem::take(&mut self.changed).into_iter().filter_map(with_state).collect()
    }

    /// Whether this server has ignored failures for some time, because it blames itself.
    pub(crate) fn is_cut_off(&self) -> bool {
        let mut targets = self.members.values().flat_map(|member| member.targets.values());
        self.tick > self.accepted_in + ISOLATION && self.may_be_cut_off() && targets.any(Watched::accepts)
    }

    fn may_be_cut_off(&self) -> bool {
        let has_verdict = |one: &Watched| one.tracker.verdict().is_some();
        let mut reached = self.members.values().filter(|member| member.targets.values().any(has_verdict));
        self.tick > self.accepted_in + WITNESS && reached.nth(1).is_some()
    }

    fn find_shared_addresses(&mut self) {
        let mut owners: SortedMap<IpAddr, Option<ClusterName>> = SortedMap::new();
        for (name, member) in &self.members {
            for socket in member.targets.keys() {
                let owner = owners.entry(socket.ip()).or_insert_with(|| Some(name.clone()));
                owner.take_if(|owner| owner != name);
            }
        }
        for (name, member) in &mut self.members {
            for (socket, watched) in &mut member.targets {
                let is_shared = owners[&socket.ip()].is_none();
                if watched.is_shared != is_shared {
                    *watched = Watched { is_shared, ..Watched::new(watched.watch) };
                    self.changed.insert(CheckTarget { member: name.clone(), socket: *socket });
                }
            }
        }
    }
}

impl Member {
    /// Returns the targets to try in this tick. Turns are counted in `beat`.
    fn due(&self, tick: u64, beat: u64, check: &CheckPolicy) -> BTreeSet<SocketAddr> {
        let probed = || self.targets.iter().filter(|(_, one)| one.is_probed());
        let next = |accepts: bool| {
            let rested = probed().filter(|(_, one)| one.tried_in.is_some_and(|last| last + REST <= tick));
            rested.filter(|(_, one)| one.accepts() == accepts).min_by_key(|(_, one)| one.tried_in)
        };
        let suspects = probed().filter(|(_, one)| one.is_suspect(check));
        let new = probed().find(|(_, one)| one.tried_in.is_none());
        let accepting = if beat.is_multiple_of(TURN) { next(true) } else { None };
        let other = if beat.is_multiple_of(SLOW_TURN) { next(false) } else { None };
        suspects.chain(new).chain(accepting).chain(other).map(|(socket, _)| *socket).collect()
    }

    /// Has other targets with this verdict tried at every tick, until they have an outcome.
    fn alarm(&mut self, verdict: Option<AddressVerdict>, check: &CheckPolicy) {
        let suspects = self.targets.values().filter(|one| one.is_suspect(check)).count();
        let alike = self.targets.values_mut().filter(|one| one.tracker.verdict() == verdict && !one.is_suspect(check));
        alike.take(MAX_SUSPECTS.saturating_sub(suspects)).for_each(|one| one.is_alarmed = true);
    }
}

impl Watched {
    fn new(watch: Watch) -> Self {
        Self {
            watch,
            is_shared: false,
            tracker: Tracker::default(),
            tried_in: None,
            is_alarmed: false,
            unanswered: None,
        }
    }

    fn is_probed(&self) -> bool {
        self.watch != Watch::Skip && !self.is_shared
    }

    fn accepts(&self) -> bool {
        self.tracker.verdict() == Some(AddressVerdict::Passing)
    }

    fn is_in_doubt(&self, check: &CheckPolicy) -> bool {
        self.tracker.attempts_to_decide(check, false) > 0
    }

    fn is_suspect(&self, check: &CheckPolicy) -> bool {
        self.is_alarmed || self.is_in_doubt(check)
    }

    fn note_answer(&mut self, is_answered: bool) {
        let missed = self.unanswered.map(|count| count + 1).filter(|count| *count < MAX_UNANSWERED);
        self.unanswered = if is_answered && self.watch == Watch::Ask { Some(0) } else { missed };
    }

    fn state(&self) -> TargetState {
        match self.tracker.failure() {
            Some(failure) => TargetState::Stopped(failure.to_string().into()),
            None if !self.accepts() => TargetState::Unknown,
            None if self.unanswered.is_some() => TargetState::Answering,
            None => TargetState::Accepting,
        }
    }
}
