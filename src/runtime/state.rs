//! The state machine: equal inputs at equal times give equal commits.

mod sites;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_answer::{
    PatchError,
    clients::{ClientMap, ClientOptions, GeoTable},
};
use mcdns_catalog::{Catalog, read_note};
use mcdns_dns::OwnerName;
use mcdns_engine::{
    DeletionGuard, DrainCheckpoint, DynamicRecords, Engine, HoldSummary, Options, SharedHolds, TrafficOptions, Update,
};
use mcdns_model::{
    ClusterName, InventoryReport, Observation, RecordId, ResourceKind, Timestamp,
    check::{Diagnostic, FindingCode},
    discovery::DiscoveryOptions,
    report::{ListId, ListState},
    site::SiteOptions,
    traffic::{Confirmation, Drain},
    view::View,
};
use mcdns_serve::{Condition, SnapshotStore};
use mcdns_sites::Sites;
use mcdns_state::{History, HistoryLimits, StateError};

use crate::{
    InitialSync, Overlay, SourceId, Status, error_chain, faults,
    internal::{Change, Commit, OpenState, SourceEvent, SourceStatus},
    journal::{CORDONS_NOTE, Journal, LISTS_NOTE, MEMORY_NOTE, SITES_NOTE, TRAFFIC_NOTE, saved_site_reports},
    reports::Reports,
    startup::Startup,
    status::SourceStatuses,
};

/// Milliseconds from a change to the next review, which visits all records.
const REVIEW_DELAY: i64 = 2000;
/// Least milliseconds between two rebuilds of the client map for changed Nodes; a rebuild visits all of them.
const CLIENT_MAP_PAUSE: i64 = 1000;

/// Everything that can change the state.
pub enum Input {
    /// A source has read something, or a component reports its status.
    Source(SourceEvent),
    /// An operator cordons (true) or uncordons a cluster at this replica. An unknown cluster gives no update.
    Cordon(ClusterName, bool),
    /// An operator starts or ends (`None`) the drain of this name at this replica.
    Drain(Arc<str>, Option<Drain>),
    /// The publishers hold the content that a drain waits for.
    ConfirmDrain(DrainCheckpoint, Confirmation),
    /// An operator releases the held objects with this checksum. An unknown checksum gives no update.
    Release(String),
    /// The holds and releases of all replicas.
    SharedHolds(SharedHolds),
    /// The role of this replica has changed.
    Role(Role),
    /// Conditions that the engine does not compute have changed, for these records or for zones.
    Refresh(BTreeSet<RecordId>),
    /// The wall clock has stepped by this many milliseconds.
    ClockStep(i64),
    /// Only time has passed.
    Tick,
}

/// What this replica may do for the others.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Role {
    /// It is the elected leader.
    pub leads: bool,
    /// It has read enough to publish whole zones, in which a missing name counts as deleted.
    pub may_publish: bool,
}

/// What a [`State`] starts from.
#[derive(Default)]
pub struct Setup {
    /// Options of the engine; `None` if only whole zones are served.
    pub options: Option<Options>,
    /// Options of traffic management.
    pub traffic: TrafficOptions,
    /// Options of discovery.
    pub discovery: DiscoveryOptions,
    /// The zones that accept updates, with their stored records.
    pub dynamic_records: BTreeMap<OwnerName, Arc<DynamicRecords>>,
    /// Thresholds for holding deletions.
    pub deletion_guard: DeletionGuard,
    /// Limits of the history without a state directory.
    pub history: HistoryLimits,
    /// The state directory.
    pub state: Option<OpenState>,
    /// The first event of each source.
    pub events: Vec<SourceEvent>,
    /// Needed if two sources can report the same object.
    pub overlay: Option<Overlay>,
    /// Replicas agree on serials through a leader, and an [`Input::Role`] will follow.
    pub replicated: bool,
    /// An empty federation is a mistake, and gets a finding.
    pub expects_objects: bool,
    /// Readiness, publishing and denials wait until saved objects and verdicts are renewed. A prober must run.
    pub renews_state: bool,
    /// The own site.
    pub site: SiteOptions,
    /// `serve.views`. [`Runtime::launch`](crate::Runtime::launch) takes them from its settings.
    pub views: Vec<View>,
}

/// The engine, and everything that changes in step with it.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct State {
    engine: Engine,
    pub(crate) catalog: Catalog,
    journal: Journal,
    pub(crate) sources: SourceStatuses,
    overlay: Option<Overlay>,
    role: Role,
    reports: Reports,
    sites: Sites,
    /// Readiness waits for the reports of the other server sites, if there are any.
    awaits_servers: bool,
    startup: Startup,
    /// No federation was recovered from a state directory.
    is_new: bool,
    /// Describes the lists that are neither read nor reported.
    unknown: Option<String>,
    /// Holds of other replicas, until the first objects of the host are read.
    shared_holds: Option<SharedHolds>,
    /// Holds of sources that have a guard of their own.
    source_holds: BTreeMap<SourceId, Vec<HoldSummary>>,
    /// The real options, until it is known which Domains exist. Meanwhile no zone is served from the settings alone: it
    /// would deny the names of the federation, and secondaries would transfer it.
    deferred_options: Option<Options>,
    /// True until a synced source has led to an address, or none is expected.
    awaits_addresses: bool,
    expects_objects: bool,
    /// A successor has the state directory.
    paused: bool,
    review_at: Option<Timestamp>,
    records: usize,
    clients: ClientInputs,
}

/// What the client map is built from beside the engine, and when.
#[derive(Debug, Default)]
struct ClientInputs {
    options: ClientOptions,
    geoip: Option<Arc<GeoTable>>,
    is_changed: bool,
    /// `None` if the next rebuild need not wait.
    built_at: Option<Timestamp>,
}

impl ClientInputs {
    /// A clock that was set back does not postpone the rebuild.
    fn deadline(&self, now: Timestamp) -> Option<Timestamp> {
        let built_at = self.built_at.filter(|at| *at <= now);
        self.is_changed.then(|| built_at.map_or(now, |at| Timestamp(at.0 + CLIENT_MAP_PAUSE)))
    }
}

impl State {
    /// Recovers the state directory, applies the first events and serves the result from `store`.
    pub fn from_setup(setup: Setup, store: Arc<SnapshotStore>, now: Timestamp) -> (Self, Commit) {
        let Setup {
            options,
            traffic,
            discovery,
            dynamic_records,
            deletion_guard,
            history,
            state,
            events,
            overlay,
            replicated,
            expects_objects,
            renews_state,
            site,
            views,
        } = setup;
        let syncs = events.iter().any(|event| event.status.as_ref().is_some_and(|status| status.sync.is_some()));
        let is_new = !state.as_ref().is_some_and(|(_, recovered)| recovered.has_federation());
        let defers = syncs && is_new;
        let recovered = state.iter().flat_map(|(_, recovered)| &recovered.objects);
        let clusters: BTreeMap<_, _> =
            recovered.filter(|(key, _)| key.kind == ResourceKind::Cluster).cloned().collect();
        let (computes, options) = (options.is_some(), options.unwrap_or_default());
        let signed = events.iter().flat_map(|event| &event.changes).filter_map(|change| match change {
            Change::Signer(apex, _) => Some(apex.clone()),
            _ => None,
        });
        let mut this = Self {
            deferred_options: defers.then(|| options.clone()),
            engine: Engine::new(withhold_zones(options, defers))
                .with_traffic_options(traffic)
                .with_discovery(discovery)
                .with_signed_zones(signed)
                .with_dynamic_records(dynamic_records)
                .with_views(&views),
            catalog: Catalog::new(store, replicated),
            journal: Journal::new(history),
            sources: SourceStatuses::default(),
            overlay,
            role: Role { leads: false, may_publish: !replicated },
            reports: Reports::default(),
            sites: Sites::new(site),
            awaits_servers: true,
            startup: if renews_state { Startup::new(now) } else { Startup::default() },
            is_new,
            unknown: None,
            shared_holds: None,
            source_holds: BTreeMap::new(),
            awaits_addresses: syncs,
            expects_objects,
            paused: false,
            review_at: Some(now),
            records: 0,
            clients: ClientInputs::default(),
        };
        if defers {
            this.sites.config.await_host();
        }
        this.engine.set_deletion_guard(deletion_guard);
        this.catalog.set_has_unknown_names(this.startup.withholds_denials());
        let mut commit = Commit { initial: true, ..Commit::default() };
        if let Some((state, mut recovered)) = state {
            this.catalog.recover_from(state.clone(), &mut recovered);
            if computes {
                this.recover_engine(&mut recovered, now, &mut commit);
            }
            this.journal.attach(state, recovered);
        }
        // One batch, so that no name is computed before the addresses that another source has for it.
        let mut first = Vec::new();
        for mut event in events {
            this.merge(&mut event);
            for change in event.changes.extract_if(.., |change| matches!(change, Change::Objects(..))) {
                if let Change::Objects(mut observations, _) = change {
                    first.append(&mut observations);
                }
            }
            this.apply_event(event, now, &mut commit);
        }
        if computes {
            // Reading an unchanged cluster again at the start is no report, which would end its local cordon.
            let mut report = InventoryReport::of(&first);
            for Observation { key, object } in &first {
                if clusters.get(key).zip(object.as_ref()).is_some_and(|(old, new)| old.resource == new.resource) {
                    report.reported.remove(&key.name);
                }
            }
            this.substitute();
            this.sites.resolve(&mut this.engine, &mut first, now);
            this.compute(now, &mut commit, |engine| engine.apply(&first, &report, Some(now)));
        }
        this.advance(now, &mut commit);
        this.collect_traffic(now, &mut commit);
        (this, commit)
    }

    /// Applies an input and everything that is due at `now`, and serves the result.
    pub fn process(&mut self, input: Input, now: Timestamp) -> Commit {
        let mut commit = Commit::default();
        match input {
            Input::Source(mut event) => {
                self.merge(&mut event);
                self.apply_event(event, now, &mut commit);
            }
            Input::Cordon(cluster, cordoned) => {
                if !self.engine.cluster_states().any(|(known, _)| *known == cluster) {
                    return commit;
                }
                self.compute(now, &mut commit, |engine| engine.request_cordon(&cluster, cordoned, Some(now)));
            }
            Input::Drain(name, drain) => {
                self.compute(now, &mut commit, |engine| engine.set_local_drain(&name, drain, Some(now)));
            }
            Input::ConfirmDrain(checkpoint, confirmation) => {
                self.compute(now, &mut commit, |engine| engine.confirm_checkpoint(&checkpoint, confirmation, now));
            }
            Input::Release(checksum) => {
                if !self.engine.holds().iter().any(|hold| hold.checksum == checksum) {
                    return commit;
                }
                self.compute(now, &mut commit, |engine| engine.release(&checksum, Some(now)).unwrap_or_default());
            }
            Input::SharedHolds(shared) => self.shared_holds = Some(shared),
            Input::Role(role) => self.role = role,
            Input::Refresh(records) => {
                commit.statuses = records;
                self.schedule_review(now);
            }
            Input::ClockStep(millis) => self.compute(now, &mut commit, |engine| engine.step_clock(millis, now)),
            Input::Tick => {}
        }
        if !self.paused {
            self.advance(now, &mut commit);
        }
        self.collect_traffic(now, &mut commit);
        commit
    }

    /// When an [`Input::Tick`] is needed at the latest.
    pub fn next_deadline(&self, now: Timestamp) -> Option<Timestamp> {
        let serials = self.writes_serials().then(|| self.catalog.next_serial_due(now)).flatten();
        let deadlines =
            [self.engine_deadline(now), self.review_deadline(now), serials, self.catalog.next_divergence(now)];
        let deadlines = deadlines.into_iter().chain([
            self.clients.deadline(now),
            self.startup.next_deadline(),
            self.sites.facts.next_deadline(),
            self.sites.operations.next_deadline(),
        ]);
        deadlines.flatten().min().filter(|_| !self.paused)
    }

    /// Readiness and counts.
    pub fn status(&self, now: Timestamp) -> Status {
        let knows_zones = self.sources.sync().is_some_and(|sync| sync.zones);
        let statuses = self.sources.by_id.values();
        let mut stale = Vec::new();
        let condition = if !knows_zones && self.catalog.store().load().zones().len() == 0 {
            Condition::NotReady
        } else if self.is_incomplete() {
            stale.push(
                "initial sync of the host cluster is incomplete; queries for unknown names fail until it completes"
                    .to_owned(),
            );
            Condition::Incomplete
        } else if statuses.clone().any(|status| status.lost) {
            Condition::Stale
        } else {
            Condition::Ready
        };
        stale.extend(
            self.unknown
                .iter()
                .map(|lists| format!("{lists}: neither read nor reported; queries for unknown names fail")),
        );
        if self.startup.withholds_denials() && !self.is_incomplete() {
            stale.push("the sources have not been read since the start; queries for unknown names fail".to_owned());
        }
        stale.extend(statuses.flat_map(|status| status.stale.iter().cloned()));
        stale.extend(self.catalog.diverged(now).filter(|_| !self.lacks_names()).map(|apex| {
            format!(
                "{apex}: secondaries do not get the latest generation here, because this replica never had its \
                 content; do all replicas use the same settings, hosts file and resolvers?"
            )
        }));
        Status {
            condition,
            knows_zones,
            waits_for_addresses: self.has_no_address(),
            stale,
            holds: self.holds(),
            findings: self.sources.counts.clone(),
            records: self.records,
            state: self.journal.state.clone(),
        }
    }

    /// All objects, and what follows from them.
    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    /// Where clients are.
    pub fn clients(&self) -> &Arc<ClientMap> {
        self.catalog.clients()
    }

    /// Held deletions of objects, and those that sources hold back.
    pub fn holds(&self) -> Vec<HoldSummary> {
        self.engine.holds().into_iter().chain(self.source_holds.values().flatten().cloned()).collect()
    }

    /// Which names changed, when and why.
    pub fn history(&self) -> &History {
        &self.journal.history
    }

    /// The role of this replica.
    pub fn role(&self) -> Role {
        self.role
    }

    /// True while there may be names that have not been read.
    pub fn is_incomplete(&self) -> bool {
        self.catalog.is_incomplete()
    }

    /// The parts of sources that may have names, but were never read.
    pub fn unread(&self) -> impl Iterator<Item = &str> {
        let parts = self.sources.by_id.values().flat_map(|status| status.unread.iter().chain(&status.unknown));
        parts.chain(&self.unknown).map(String::as_str)
    }

    /// True while verdicts may be from before the start, so that nothing may be published.
    pub fn awaits_probes(&self) -> bool {
        self.startup.awaits_probes()
    }

    /// The state of each list of discovery, as the leader reports it.
    pub fn lists(&self) -> &BTreeMap<ListId, ListState> {
        self.reports.states()
    }

    /// The highest sequence number of the site's report that this server has seen.
    pub fn report_sequence(&self) -> u64 {
        self.reports.sequence()
    }

    /// Why the server is not ready although it has zones, if so.
    pub fn unready_reason(&self) -> Option<&'static str> {
        if let Some(reason) = self.site_unready_reason() {
            Some(reason)
        } else if self.is_new && self.sources.lack_names() {
            // The file may have the primary or the policy of any name, so this server must not replace another.
            Some(if self.unread().any(|part| part == crate::internal::LINKED_SITES) {
                "the Sites or the latest report of this linked site have never been read"
            } else {
                "a file of the federation directory has never been read"
            })
        } else if self.unknown.is_some() && self.has_no_address() {
            Some("no name has a known address, and some objects have not been read")
        } else if self.has_read_links() && self.sites.records.awaits_keys(&self.sites.roster) {
            Some("the DNSSEC keys have not been compared with the other sites yet")
        } else {
            self.startup.unready_reason()
        }
    }

    /// True while a successor is taking over.
    pub fn is_paused(&self) -> bool {
        self.paused
    }

    /// The findings that a source last reported.
    pub fn diagnostics_of(&self, source: SourceId) -> &[Diagnostic] {
        self.sources.findings(source)
    }

    /// The findings of everything except the engine.
    pub fn source_diagnostics(&self) -> impl Iterator<Item = &Diagnostic> {
        let others = self.sources.by_id.iter().filter(|(id, _)| **id != SourceId::ENGINE);
        others.flat_map(|(_, status)| &status.findings)
    }

    /// All current findings, sorted. This visits all records.
    pub fn diagnostics(&self) -> Vec<Diagnostic> {
        let mut all: Vec<_> = self.source_diagnostics().cloned().chain(self.engine_findings()).collect();
        all.sort();
        all
    }

    fn engine_findings(&self) -> Vec<Diagnostic> {
        let mut findings = self.engine.diagnose();
        findings.retain(|finding| self.expects_objects || finding.code != FindingCode::EmptyFederation);
        findings.extend(self.engine.diagnose_clients(&self.clients.options));
        findings.extend(self.catalog.serial_findings(&self.engine));
        findings.extend(self.sites.findings());
        findings.extend(self.overlay.iter().flat_map(Overlay::findings));
        findings
    }

    /// Flushes and unlocks the state directory, and stops all timers.
    pub fn release(&mut self) -> Result<(), StateError> {
        self.paused = true;
        self.catalog.detach();
        self.journal.release()
    }

    /// Continues after a failed handover, with the state directory if it could be reopened already.
    pub fn reattach(&mut self, reopened: Option<OpenState>) {
        self.paused = false;
        if let Some((state, recovered)) = reopened {
            self.catalog.attach(state.clone(), recovered.serials.clone());
            self.journal.attach(state, recovered);
            self.journal.record_traffic(&self.engine);
        }
    }

    fn recover_engine(
        &mut self,
        recovered: &mut mcdns_state::internal::Recovered,
        now: Timestamp,
        commit: &mut Commit,
    ) {
        if let Some(memory) = read_note(&recovered.notes, MEMORY_NOTE) {
            self.engine.remember(memory);
        }
        self.reports.recover(read_note(&recovered.notes, LISTS_NOTE).unwrap_or_default());
        self.engine.remember_traffic(read_note(&recovered.notes, TRAFFIC_NOTE).unwrap_or_default());
        let objects: Vec<_> =
            recovered.objects.drain(..).map(|(key, object)| Observation { key, object: Some(object) }).collect();
        self.engine.preset_cordons(read_note(&recovered.notes, CORDONS_NOTE).unwrap_or_default());
        self.sites.recover(
            read_note(&recovered.notes, SITES_NOTE).unwrap_or_default(),
            &saved_site_reports(&recovered.notes),
        );
        if self.sites.roster.is_linked() {
            commit.sites = true;
            self.reports.set_link(self.sites.roster.own_link());
            self.startup.await_sites(now);
            // In the same step as the own objects, so that a restart changes no name.
            self.sites.facts.resolve(&self.sites.roster, &mut self.engine, now);
        }
        if !objects.is_empty() {
            // These are no news from the host, which would end the cordons.
            self.compute(now, commit, |engine| engine.apply(&objects, &InventoryReport::default(), Some(now)));
        }
    }

    fn merge(&mut self, event: &mut SourceEvent) {
        for change in &mut event.changes {
            if let (Some(overlay), Change::Objects(observations, _)) = (&mut self.overlay, change) {
                overlay.merge(event.source, observations);
            }
        }
    }

    fn apply_event(&mut self, event: SourceEvent, now: Timestamp, commit: &mut Commit) {
        // No snapshot may deny the names that these changes remove, if they are only unknown.
        if let Some(SourceStatus { unknown, unknown_zones, .. }) = &event.status
            && !unknown.is_empty()
        {
            let zones = self.sources.unknown_zones().into_iter().chain(unknown_zones.iter().cloned()).collect();
            self.catalog.set_incomplete_zones(&mut self.engine, zones);
        }
        for change in event.changes {
            // The rest of the event arrives only once, so a panic must not lose it.
            let survived = faults::survive(|| self.apply(event.source, change, now, commit));
            commit.failed |= survived.is_none();
        }
        // Before the status, which may allow denials.
        self.resolve_records(now, commit);
        if commit.sites && !commit.initial {
            self.resolve_sites(now, commit);
        }
        if let Some(status) = event.status {
            let lacked_names = self.lacks_names();
            if self.sources.set(event.source, status, commit) {
                self.schedule_review(now);
            }
            self.catalog.set_incomplete_zones(&mut self.engine, self.sources.unknown_zones());
            if lacked_names != self.lacks_names() {
                self.guard_unknown_names();
                self.catalog.serve(&mut self.engine);
            }
        }
    }

    fn apply(&mut self, source: SourceId, change: Change, now: Timestamp, commit: &mut Commit) {
        match change {
            Change::Objects(mut observations, report) => {
                self.resolve_records(now, commit);
                // The first objects of the host make this replica ready, so held names must come with them.
                if let Some(shared) = self.shared_holds.take_if(|_| report.is_some() && !observations.is_empty()) {
                    self.engine.adopt_holds_with_next_batch(shared);
                }
                self.reports.note_observed(&observations);
                self.substitute();
                self.sites.resolve(&mut self.engine, &mut observations, now);
                self.compute(now, commit, |engine| match &report {
                    Some(report) => engine.apply(&observations, report, Some(now)),
                    None => engine.load(&observations, Some(now)),
                });
                // Held and overridden observations change no name, but cause findings.
                if !observations.is_empty() || self.overlay.is_some() {
                    self.schedule_review(now);
                }
            }
            Change::Lists(lists) => self.reports.set_lists(source, lists),
            Change::Site(event) => self.handle_site_event(event, now, commit),
            Change::Report(version) => {
                self.journal.record_report(&version);
                self.set_own_report(version.report, false, now, commit);
            }
            Change::Probes(results, held_down) => {
                self.compute(now, commit, |engine| engine.apply_probes(results, &held_down, Some(now)));
            }
            Change::Options(options) => {
                self.deferred_options = self.deferred_options.is_some().then(|| (*options).clone());
                let options = withhold_zones(*options, self.deferred_options.is_some());
                self.compute(now, commit, |engine| engine.replace_options(options, Some(now)));
            }
            Change::ClientOptions(options) => {
                (self.clients.options, self.clients.is_changed, self.clients.built_at) = (*options, true, None);
                self.schedule_review(now);
            }
            Change::Geoip(table) => {
                (self.clients.geoip, self.clients.is_changed, self.clients.built_at) = (table, true, None);
            }
            Change::Serials(seen) => report(self.catalog.see_published(&mut self.engine, seen, now), commit),
            Change::Zones(zones) => {
                for (zone, file, note) in zones {
                    self.catalog.insert_zone(zone, &file, note);
                }
                self.catalog.serve(&mut self.engine);
                self.sources.set(
                    SourceId::CATALOG,
                    SourceStatus::with_findings(self.catalog.findings().cloned()),
                    commit,
                );
            }
            Change::Backup(contents, note) => self.catalog.back_up(contents, note),
            Change::Holds(holds) => drop(self.source_holds.insert(source, holds)),
            Change::ExternalZones(zones) => self.catalog.set_external_zones(&mut self.engine, zones),
            Change::DynamicRecords(apex, records) => {
                self.compute(now, commit, |engine| engine.replace_dynamic_records(&apex, &records));
                self.schedule_review(now);
            }
            Change::Signer(apex, signer) => {
                self.catalog.set_signer(apex, signer);
                self.catalog.serve(&mut self.engine);
            }
        }
    }

    /// Tells the engine which lists to take from the report; true if it must then be given observations.
    fn substitute(&mut self) -> bool {
        let substitution = self.reports.is_dirty.then(|| self.reports.resolve(&self.engine)).flatten();
        let Some(substitution) = substitution else { return false };
        self.engine.substitute(substitution);
        self.sites.invalidate();
        self.journal.record_note(LISTS_NOTE, serde_json::json!(self.reports.to_save()));
        true
    }

    /// Runs the engine, then serves and records the result.
    fn compute(&mut self, now: Timestamp, commit: &mut Commit, change: impl FnOnce(&mut Engine) -> Update) {
        let (lag, holds) = (self.catalog.lags(&self.engine), self.engine.holds_revision());
        let mut update = change(&mut self.engine);
        for error in &update.refused {
            tracing::error!(%error, "internal error: a name keeps its previous answer; please report it");
        }
        self.sites.review(&self.engine, &update);
        let of_others =
            (self.sites.roster.awaits_link() || self.sites.lacks_statements()).then_some(&ListId::OTHER_SITES);
        let unknown = self.engine.unknown_lists().next().or(of_others).map(ToString::to_string);
        if unknown != self.unknown {
            self.unknown = unknown;
            self.guard_unknown_names();
            self.schedule_review(now);
        }
        // Which members exist decides which lists count.
        self.reports.is_dirty |= update.accepted.iter().any(|one| one.key.kind == ResourceKind::Cluster);
        report(self.catalog.commit_update(&mut self.engine, &mut update, lag, now), commit);
        self.journal.record(&self.engine, &update, now);
        if update.all_changes().next().is_some() || update.all_records || holds != self.engine.holds_revision() {
            self.schedule_review(now);
        }
        commit.updates.push(update);
    }

    /// Does what time and the progress of the sources have made due.
    fn advance(&mut self, now: Timestamp, commit: &mut Commit) {
        let sync = self.sources.sync().unwrap_or_default();
        commit.sites |= self.sites.set_progress(sync.names, self.role.leads);
        self.resolve_sites(now, commit);
        if sync.names {
            self.reports.note_synced();
        }
        if let Some(shared) = self.shared_holds.take_if(|_| sync.zones || sync.names) {
            self.compute(now, commit, |engine| engine.adopt_shared_holds(shared, Some(now)));
        }
        if sync.names && self.is_incomplete() && !self.engine.awaits_restore() {
            self.catalog.set_complete(&mut self.engine);
        }
        if let Some(options) = self.deferred_options.take_if(|_| sync.zones).filter(|options| !options.zones.is_empty())
        {
            self.compute(now, commit, |engine| engine.replace_options(options, Some(now)));
        }
        if self.engine_deadline(now).is_some_and(|at| at <= now) {
            self.compute(now, commit, |engine| engine.load(&[], Some(now)));
        }
        self.settle_sites(now, commit);
        self.advance_startup(now);
        self.catalog.hold_local_transfers(self.lacks_names() || self.is_incomplete());
        self.awaits_addresses &= !sync.names || self.has_no_address();
        if self.review_deadline(now).is_some_and(|at| at <= now) {
            (self.review_at, commit.review) = (None, true);
            self.records = self.engine.record_ids().count();
            self.sources.set(SourceId::ENGINE, SourceStatus::with_findings(self.engine_findings()), commit);
        }
        self.see_reported_serials(now, commit);
        if self.writes_serials() {
            commit.serials = self.catalog.take_due_serials(&self.engine, now);
        }
    }

    fn advance_startup(&mut self, now: Timestamp) {
        let sync = self.sources.sync().unwrap_or(InitialSync { zones: true, names: true });
        let (has_zones, withheld_denials) =
            (self.catalog.store().load().zones().len() > 0, self.startup.withholds_denials());
        // A host-only server reads no other server, and exists to outlive its host.
        self.startup.has_other_servers = !self.reports.is_host_only() && self.sites.roster.servers().next().is_some();
        self.startup.lags = self.has_read_links() && self.unread().any(|part| part == crate::internal::LINKED_SITES);
        self.startup.update(sync, has_zones, || self.engine.probe_results().any(|(_, result)| result.is_none()), now);
        if withheld_denials && !self.startup.withholds_denials() {
            self.guard_unknown_names();
            self.catalog.serve(&mut self.engine);
        }
    }

    /// Adds the changes of probes, policies and drains to a commit, records what must survive a restart, and rebuilds
    /// the client map when that is due.
    fn collect_traffic(&mut self, now: Timestamp, commit: &mut Commit) {
        commit.traffic = self.engine.take_traffic_update();
        self.report_statuses(commit);
        if commit.traffic.memory {
            self.journal.record_traffic(&self.engine);
        }
        self.clients.is_changed |= commit.traffic.networks;
        if self.clients.deadline(now).is_some_and(|at| at <= now) {
            let ClientInputs { options, geoip, .. } = &self.clients;
            self.catalog.set_clients(self.engine.client_map(options, geoip.clone()), options.rotate_addresses);
            (self.clients.is_changed, self.clients.built_at) = (false, Some(now));
        }
        if !commit.traffic.policies.is_empty() || !commit.traffic.drains.is_empty() {
            self.schedule_review(now);
        }
    }

    fn schedule_review(&mut self, now: Timestamp) {
        self.review_at.get_or_insert(Timestamp(now.0 + REVIEW_DELAY));
    }

    /// A clock that was set back does not postpone the review.
    fn review_deadline(&self, now: Timestamp) -> Option<Timestamp> {
        self.review_at.map(|at| if at.0 - now.0 > REVIEW_DELAY { now } else { at })
    }

    fn engine_deadline(&self, now: Timestamp) -> Option<Timestamp> {
        if self.engine.is_set_back(now) { Some(now) } else { self.engine.next_deadline() }
    }

    fn writes_serials(&self) -> bool {
        self.role.leads && self.role.may_publish && !self.has_no_address() && !self.lacks_names()
    }

    /// True if any zone may have names that are neither read, saved nor reported.
    fn lacks_names(&self) -> bool {
        self.unknown.is_some() || self.sources.lack_names()
    }

    /// Decides whether the next snapshot may deny names. Transfers resume only after a complete one is served.
    fn guard_unknown_names(&mut self) {
        let lacks_names = self.lacks_names();
        self.catalog.set_has_unknown_names(lacks_names || self.startup.withholds_denials());
        if lacks_names {
            self.catalog.hold_local_transfers(true);
        }
    }

    /// True if nothing could be answered since the start. Such a replica must not replace one that answers.
    fn has_no_address(&self) -> bool {
        self.awaits_addresses && !self.catalog.has_external_zones() && self.engine.waits_for_addresses()
    }
}

fn withhold_zones(mut options: Options, withhold: bool) -> Options {
    options.zones.iter_mut().for_each(|zone| zone.is_lost |= withhold);
    options
}

/// Reports an error of the catalog, which can only be a bug.
fn report(result: Result<(), PatchError>, commit: &mut Commit) {
    if let Err(error) = result {
        faults::note(&error_chain(&error));
        commit.failed = true;
    }
}
