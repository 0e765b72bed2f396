//! The simulated site that the simulations share: the real state machine and the real exchanges of reports and holds,
//! without I/O.
//!
//! A simulation adds its clusters and its faults. It keeps the stored reports and holds, and decides when each
//! [`Server`] reads and writes them.

mod objects;
mod outputs;

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    mem::take,
    sync::Arc,
    time::Duration,
};

use mcdns_engine::SharedHolds;
use mcdns_model::{
    Timestamp,
    discovery::{DiscoveryOptions, SourceKind},
    site::{Statement, StatementKey},
    traffic::{AddressVerdict, CheckTarget, Probe, ProbeFlags, ProbeResult, TargetState, Watch},
};
use mcdns_runtime::{
    Change, ChangedItems, Commit, HoldsExchange, InitialSync, Input, OpenState, Role, Setup, SourceEvent, SourceId,
    SourceStatus, State, saved_report,
};
use mcdns_serve::{Responder, SnapshotStore};
use mcdns_sites::{
    SiteEvent,
    report::{COPY_NAME, Objects, Planner, Reader, Version},
};
use mcdns_state::{HistoryLimits, StateDirectory};
use tempfile::TempDir;

pub(crate) use self::{
    objects::{apex, deleted, domain, global_name, ready_cluster, service, system, workload},
    outputs::{Addresses, Desired, manager, published, published_family, published_zone, respond},
};

/// The settings of a replica that discovers labelled Services, and has read nothing.
pub(crate) fn setup() -> Setup {
    Setup {
        engine: mcdns_engine::Setup { discovery: discovery("galactic", &[]), ..mcdns_engine::Setup::default() },
        has_federation: true,
        events: vec![event(Vec::new(), false, false)],
        replicated: true,
        ..Setup::default()
    }
}

/// Enables the discovery of labelled Services and of `more` sources.
pub(crate) fn discovery(domain: &str, more: &[SourceKind]) -> DiscoveryOptions {
    let sources = more.iter().copied().chain([SourceKind::Labels]).collect();
    DiscoveryOptions { sources, domain: domain.into(), ..DiscoveryOptions::default() }
}

/// An event of the Kubernetes source.
pub(crate) fn event(changes: Vec<Change>, is_synced: bool, lost: bool) -> SourceEvent {
    let sync = Some(InitialSync { zones: is_synced, names: is_synced });
    SourceEvent::new(SourceId("kubernetes"), changes, Some(SourceStatus { sync, lost, ..SourceStatus::default() }))
}

/// Opens the state directory of a new Pod. A Pod without state loses its `volume`.
pub(crate) fn mount(volume: &mut Option<TempDir>, has_state: bool) -> Option<OpenState> {
    *volume = has_state.then(|| volume.take().unwrap_or_else(|| tempfile::tempdir().unwrap()));
    let path = volume.as_ref()?.path().join("state");
    let (state, recovered, _) = StateDirectory::recover(&path, HistoryLimits::default()).unwrap();
    Some((Arc::new(state), recovered))
}

/// Decodes a stored report, if it is complete.
pub(crate) fn decode(report: &Objects) -> Option<Version> {
    Reader::new(COPY_NAME).read(report).ok()?
}

/// Returns one statement of a stored report.
pub(crate) fn reported_statement(report: &Objects, key: &StatementKey) -> Option<Arc<Statement>> {
    decode(report)?.report.statement(key).cloned()
}

/// One process of mcdns.
pub(crate) struct Server {
    /// Boxed, because arrays of servers would overflow the stack of an unoptimised test.
    pub(crate) state: Box<State>,
    pub(crate) store: Arc<SnapshotStore>,
    pub(crate) now: Timestamp,
    /// The highest sequence number of this site's report at another server.
    pub(crate) copied: u64,
    responder: RefCell<Responder>,
    own_reader: Reader,
    /// The readers of the other sites' reports.
    readers: BTreeMap<&'static str, Reader>,
    /// What its default check has found.
    target_states: BTreeMap<CheckTarget, TargetState>,
    planner: Option<Planner>,
    changed: ChangedItems,
    exchange: HoldsExchange,
    /// The shared holds as they were last read.
    holds: SharedHolds,
}

impl Server {
    pub(crate) fn start(mut setup: Setup, now: Timestamp) -> Self {
        let mut own_reader = Reader::new(COPY_NAME);
        if let Ok(Some(saved)) = own_reader.read(&saved_report(setup.state.as_ref())) {
            setup.events[0].changes.insert(0, Change::Report(saved));
        }
        let store = Arc::<SnapshotStore>::default();
        Self {
            state: Box::new(State::from_setup(setup, store.clone(), now).0),
            store,
            now,
            copied: 0,
            responder: RefCell::default(),
            own_reader,
            readers: BTreeMap::new(),
            target_states: BTreeMap::new(),
            planner: None,
            changed: ChangedItems::default(),
            exchange: HoldsExchange::default(),
            holds: SharedHolds::default(),
        }
    }

    /// Processes an input, and then the SOA serials that the leader writes because of it.
    pub(crate) fn process(&mut self, input: Input) -> Commit {
        let was_linked = self.state.sites().roster.is_linked();
        let commit = self.state.process(input, self.now);
        crate::trace::record(&self.state, self.now);
        assert!(!commit.failed);
        assert!(self.state.next_deadline(self.now).is_none_or(|at| at > self.now), "the loop would spin");
        assert_eq!(self.state.sites().unconverged_inputs(), 0);
        self.changed.note(&commit);
        if was_linked != self.state.sites().roster.is_linked() {
            self.reset_writer();
        }
        if !commit.serials.is_empty() {
            let serials = commit.serials.iter().map(|(domain, published)| (domain.clone(), Some(*published)));
            self.send_from("serials", vec![Change::Serials(serials.collect())]);
        }
        commit
    }

    /// Delivers changes from a Kubernetes source that has finished its initial sync.
    pub(crate) fn send(&mut self, changes: Vec<Change>) {
        self.process(Input::Source(event(changes, true, false)));
    }

    pub(crate) fn send_from(&mut self, source: &'static str, changes: Vec<Change>) {
        self.process(Input::Source(SourceEvent::new(SourceId(source), changes, None)));
    }

    pub(crate) fn set_role(&mut self, leads: bool, may_publish: bool) {
        let role = Role { leads, may_publish };
        if role != self.state.role() {
            self.reset_writer();
            self.process(Input::Role(role));
        }
    }

    /// Runs the default check on the members, and delivers the states that have changed. A target that has never accepted a
    /// connection has none. A server that loses everyone blames itself.
    pub(crate) fn run_default_check(&mut self, accepts: impl Fn(&str) -> bool) {
        let reached: BTreeSet<_> = self.target_states.keys().map(|target| &target.member).collect();
        let is_cut_off = reached.len() > 1 && !reached.iter().any(|member| accepts(member));
        let mut states = Vec::new();
        let mut known = BTreeMap::new();
        for (target, watch) in self.state.engine().traffic().watched_targets() {
            let before = self.target_states.get(&target);
            let state = match watch {
                Watch::Skip => continue,
                Watch::Ask if accepts(&target.member) => TargetState::Answering,
                _ if accepts(&target.member) => TargetState::Accepting,
                _ if is_cut_off && let Some(before) = before => before.clone(),
                _ if before.is_some() => TargetState::Stopped("timed out".into()),
                _ => continue,
            };
            states.extend((before != Some(&state)).then(|| (target.clone(), state.clone())));
            known.insert(target, state);
        }
        self.target_states = known;
        if !states.is_empty() {
            self.send_from("probes", vec![Change::Targets(states)]);
        }
    }

    /// Runs all health checks, and delivers the verdicts that have changed.
    pub(crate) fn probe(&mut self, passes: impl Fn(&Probe) -> bool) {
        let results = self.state.engine().traffic().probe_results().filter_map(|(probe, known)| {
            let verdict = if passes(probe) { AddressVerdict::Passing } else { AddressVerdict::Failing };
            known.is_none_or(|known| known.verdict != verdict).then(|| (probe.clone(), ProbeResult::new(verdict)))
        });
        let results = results.collect();
        self.send_from("probes", vec![Change::Probes(results, ProbeFlags::default())]);
    }

    /// Returns the stored version of this site's report, unless it has been read before.
    pub(crate) fn read_own_report(&mut self, stored: &Objects) -> Option<Version> {
        self.own_reader.read(stored).ok()?
    }

    /// Returns the change that delivers the report of any site, unless that version has been read before.
    pub(crate) fn read_report(&mut self, author: &'static str, stored: &Objects) -> Option<Change> {
        if **self.state.sites().roster.name() == *author {
            return self.read_own_report(stored).map(Change::Report);
        }
        let reader = self.readers.entry(author).or_insert_with(|| Reader::new(COPY_NAME));
        Some(Change::Site(SiteEvent::Report(author.into(), reader.read(stored).ok()??)))
    }

    /// Writes the next version of the report. Returns whether there is one.
    pub(crate) fn write_report(&mut self, stored: &mut Objects, elapsed: Duration) -> bool {
        self.write_part_of_report(stored, elapsed, usize::MAX)
    }

    /// Like [`Self::write_report`], but stops after `limit` objects.
    pub(crate) fn write_part_of_report(&mut self, stored: &mut Objects, elapsed: Duration, limit: usize) -> bool {
        let is_first = self.planner.is_none();
        let seen = self.state.report_sequence().max(self.copied);
        let planner = self.planner.get_or_insert_with(|| Planner::resume(COPY_NAME, stored, seen));
        take(&mut self.changed).apply(planner, &self.state, is_first);
        let writes = planner.plan(self.now, elapsed).unwrap();
        let has_version = !writes.is_empty();
        stored.extend(writes.into_iter().take(limit));
        has_version
    }

    /// Makes the next version of the report start from the stored one.
    pub(crate) fn reset_writer(&mut self) {
        self.planner = None;
    }

    pub(crate) fn read_holds(&mut self, stored: &SharedHolds, is_host_only: bool) {
        if self.holds != *stored
            && let Some(input) = self.exchange.read(stored, is_host_only)
        {
            self.holds.clone_from(stored);
            self.process(input);
        }
    }

    /// Updates the shared holds that it has just read, as the leader or as a follower.
    pub(crate) fn write_holds(&mut self, stored: &mut SharedHolds) {
        let role = self.state.role();
        if role.may_publish {
            let own = self.state.engine().inspect().shared_holds();
            *stored = self.exchange.plan(stored, &own, role.leads);
            self.exchange.confirm(&own);
        }
    }
}
