//! The public items of `mcdns_runtime`.

use futures::future::BoxFuture;
use mcdns_catalog::{Note, Published};
use mcdns_config::Settings;
use mcdns_core::answer::{AuthoritativeZone, OtherZone, ZoneSigner};
use mcdns_core::check::{Diagnostic, Finding, Severity};
use mcdns_core::check::zone::ZoneContents;
use mcdns_core::clients::{ClientMap, ClientOptions, GeoTable};
use mcdns_core::discovery::DiscoveryOptions;
use mcdns_core::dns::OwnerName;
use mcdns_core::model::{ClusterName, HostWord, NamespacedName, Object, ObjectKey, Observation, RecordKey, Timestamp};
use mcdns_core::plan::ManagerId;
use mcdns_core::records::{DeletionGuard, DrainCheckpoint, DynamicRecords, Engine, HoldSummary, Options, SharedHolds, TrafficChanges, TrafficOptions, Update};
use mcdns_core::traffic::{Confirmation, Drain, ProbeKey, ProbeResult};
use mcdns_publish::{Destination, Leadership, Publishing};
use mcdns_runtime::{Change, ChangeLog, Commit, Components, DnsServer, Inbox, InitialSync, Input, OpenState, Overlay, Publishers, Role, Runtime, RuntimeHandle, Setup, Sockets, Source, SourceEvent, SourceId, SourceStatus, StartError, State, Status, Subscriber};
use mcdns_runtime::faults::Faults;
use mcdns_serve::{BindError, Condition, HandOverError, PrivilegeError, Server, SnapshotStore, TapError};
use mcdns_state::{History, HistoryLimits, Recovered, StateDirectory, StateError};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Debug, Display};
use std::sync::Arc;
use std::time::{Duration, Instant};
use crate::is;

fn match_change(this: &Change) { match this {
    Change::Objects(a0, a1) => { is::<Vec<Observation>>(a0); is::<Option<HostWord>>(a1); }
    Change::Probes(a0) => { is::<Vec<(ProbeKey, ProbeResult)>>(a0); }
    Change::Options(a0) => { is::<Box<Options>>(a0); }
    Change::ClientOptions(a0) => { is::<Box<ClientOptions>>(a0); }
    Change::Geoip(a0) => { is::<Option<Arc<GeoTable>>>(a0); }
    Change::Serials(a0) => { is::<Vec<(String, Option<Published>)>>(a0); }
    Change::Zones(a0) => { is::<Vec<(Arc<AuthoritativeZone>, Arc<str>, Note)>>(a0); }
    Change::Backup(a0, a1) => { is::<Box<ZoneContents>>(a0); is::<Note>(a1); }
    Change::Holds(a0) => { is::<Vec<HoldSummary>>(a0); }
    Change::ExternalZones(a0) => { is::<Vec<Arc<dyn OtherZone>>>(a0); }
    Change::DynamicRecords(a0, a1) => { is::<OwnerName>(a0); is::<Arc<DynamicRecords>>(a1); }
    Change::Signer(a0, a1) => { is::<OwnerName>(a0); is::<Arc<dyn ZoneSigner>>(a1); }
} }
implements!(Change: Debug + Send + Sync);

fn call_change_log_new(a0: impl Fn(&[Finding]) + Send + 'static) -> ChangeLog { ChangeLog::new(a0) }
implements!(ChangeLog: Send + Subscriber);

fn construct_commit(initial: bool, updates: Vec<Update>, traffic: TrafficChanges, statuses: BTreeSet<RecordKey>, new_findings: Vec<(SourceId, Diagnostic)>, review: bool, serials: Vec<(String, Published)>, failed: bool, duration: Duration, latency: Duration) -> Commit { Commit { initial, updates, traffic, statuses, new_findings, review, serials, failed, duration, latency } }
implements!(Commit: Debug + Default + Send + Sync);

fn construct_components(setup: Setup, sources: Vec<Box<dyn Source>>, subscribers: Vec<Box<dyn Subscriber>>) -> Components { Components { setup, sources, subscribers } }
fn call_components_add_source(a0: &mut Components, a1: (impl Source + 'static, SourceEvent)) { Components::add_source(a0, a1) }
implements!(Components: Default + Send);

const _: fn(&DnsServer) -> &Server = DnsServer::server;
const _: fn(&DnsServer, &Settings) -> Vec<String> = DnsServer::describe_listeners;
const _: fn(&DnsServer) -> bool = DnsServer::took_over;
implements!(DnsServer: Send + Sync);

implements!(Inbox: Debug + Send + Sync);

fn construct_initial_sync(zones: bool, names: bool) -> InitialSync { InitialSync { zones, names } }
implements!(InitialSync: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn match_input(this: &Input) { match this {
    Input::Tick => {}
    Input::Source(a0) => { is::<SourceEvent>(a0); }
    Input::Cordon(a0, a1) => { is::<ClusterName>(a0); is::<bool>(a1); }
    Input::Drain(a0, a1) => { is::<Arc<str>>(a0); is::<Option<Drain>>(a1); }
    Input::ConfirmDrain(a0, a1) => { is::<DrainCheckpoint>(a0); is::<Confirmation>(a1); }
    Input::Release(a0) => { is::<String>(a0); }
    Input::SharedHolds(a0) => { is::<SharedHolds>(a0); }
    Input::Role(a0) => { is::<Role>(a0); }
    Input::Refresh(a0) => { is::<BTreeSet<RecordKey>>(a0); }
} }
implements!(Input: Send);

fn same_note(x: &mcdns_runtime::Note) { is::<(String, Value)>(x); }
fn same_open_state(x: &OpenState) { is::<(Arc<StateDirectory>, Recovered)>(x); }

const _: fn(SourceId, &[(ObjectKey, Arc<Object>)], &[(ObjectKey, Arc<Object>)]) -> Overlay = Overlay::new;
implements!(Overlay: Debug + Send + Sync);

fn same_published(x: &mcdns_runtime::Published) { is::<Published>(x); }

const _: fn(RuntimeHandle, Vec<Destination>, ManagerId, Option<Arc<dyn Leadership>>) -> Publishers = Publishers::new;
implements!(Publishers: Send + Subscriber + Sync);

fn construct_role(leads: bool, may_publish: bool) -> Role { Role { leads, may_publish } }
implements!(Role: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

const _: fn(&Settings, Sockets, Components, Inbox, fn(&str) -> Result<(), String>) -> Result<Runtime, StartError> = Runtime::start;
const _: fn(&Runtime) -> &DnsServer = Runtime::server;
fn call_runtime_subscribe(a0: &mut Runtime, a1: impl Subscriber + 'static) { Runtime::subscribe(a0, a1) }
fn call_runtime_run(a0: Runtime, a1: impl FnOnce(&State, &DnsServer)) -> impl Future<Output = ()> { Runtime::run(a0, a1) }
implements!(Runtime: Send);

const _: fn() -> (RuntimeHandle, Inbox) = RuntimeHandle::new;
const _: fn(&RuntimeHandle) -> Status = RuntimeHandle::status;
const _: fn(&RuntimeHandle) -> &Arc<SnapshotStore> = RuntimeHandle::store;
const _: fn(&RuntimeHandle) -> Option<&Publishing> = RuntimeHandle::publishing;
const _: fn(&RuntimeHandle) -> bool = RuntimeHandle::is_running;
const _: fn(&RuntimeHandle, Input) = RuntimeHandle::send;
const _: fn(&RuntimeHandle, SourceId, SourceStatus) = RuntimeHandle::report;
fn call_runtime_handle_command<T: Send + 'static>(a0: &RuntimeHandle, a1: Input, a2: impl FnOnce(&Commit, &State) -> T + Send + 'static) -> impl Future<Output = Option<T>> + Send { RuntimeHandle::command::<T>(a0, a1, a2) }
fn call_runtime_handle_view<T: Send + 'static>(a0: &RuntimeHandle, a1: impl FnOnce(&State) -> T + Send + 'static) -> impl Future<Output = Option<T>> + Send { RuntimeHandle::view::<T>(a0, a1) }
fn call_runtime_handle_blocking_view<T: Send + 'static>(a0: &RuntimeHandle, a1: impl FnOnce(&State) -> T + Send + 'static) -> Option<T> { RuntimeHandle::blocking_view::<T>(a0, a1) }
fn call_runtime_handle_persist(a0: &RuntimeHandle) -> impl Future<Output = Result<(), String>> + Send { RuntimeHandle::persist(a0) }
implements!(RuntimeHandle: Clone + Debug + Send + Sync);

fn construct_setup(options: Option<Options>, traffic: TrafficOptions, discovery: DiscoveryOptions, dynamic_records: BTreeMap<OwnerName, Arc<DynamicRecords>>, deletion_guard: DeletionGuard, history: HistoryLimits, state: Option<OpenState>, events: Vec<SourceEvent>, overlay: Option<Overlay>, replicated: bool, expects_objects: bool) -> Setup { Setup { options, traffic, discovery, dynamic_records, deletion_guard, history, state, events, overlay, replicated, expects_objects } }
implements!(Setup: Default + Send);

const _: fn(&Settings) -> Result<Sockets, StartError> = Sockets::new;
implements!(Sockets: Send + Sync);

impl Source for crate::Minimal {
    fn next(&mut self) -> BoxFuture<'_, SourceEvent> { loop {} }
}
impl Source for crate::Complete {
    fn next(&mut self) -> BoxFuture<'_, SourceEvent> { loop {} }
    fn reload(&mut self, _: &Settings) -> Option<SourceEvent> { loop {} }
}
fn supertraits_source<X: Source>(x: X) -> impl Send { x }
fn object_source(_: &dyn Source) {}

fn construct_source_event(source: SourceId, changes: Vec<Change>, status: Option<SourceStatus>, read_at: Option<Instant>, on_applied: Option<Box<dyn FnOnce(bool) + Send>>) -> SourceEvent { SourceEvent { source, changes, status, read_at, on_applied } }
const _: fn(SourceId, Vec<Change>, Option<SourceStatus>) -> SourceEvent = SourceEvent::new;
implements!(SourceEvent: Send);

fn construct_source_id(a0: &'static str) -> SourceId { SourceId(a0) }
const _: SourceId = SourceId::ENGINE;
const _: SourceId = SourceId::PUBLISHERS;
implements!(SourceId: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync);

fn construct_source_status(sync: Option<InitialSync>, lost: bool, stale: Vec<String>, unread: Vec<String>, findings: Vec<Diagnostic>) -> SourceStatus { SourceStatus { sync, lost, stale, unread, findings } }
fn call_source_status_with_findings(a0: impl IntoIterator<Item = impl Into<Diagnostic>>) -> SourceStatus { SourceStatus::with_findings(a0) }
implements!(SourceStatus: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn match_start_error(this: &StartError) { match this {
    StartError::Internal => {}
    StartError::Bind(a0) => { is::<BindError>(a0); }
    StartError::Privileges(a0) => { is::<PrivilegeError>(a0); }
    StartError::Taps(a0) => { is::<TapError>(a0); }
    StartError::HandOver(a0) => { is::<HandOverError>(a0); }
    StartError::NotReleased(a0) => { is::<HandOverError>(a0); }
    StartError::NotRetired(a0) => { is::<HandOverError>(a0); }
    StartError::Signals(a0) => { is::<std::io::Error>(a0); }
} }
implements!(StartError: Debug + Display + std::error::Error + From<BindError> + From<HandOverError> + From<PrivilegeError> + From<TapError> + Send + Sync);

const _: fn(Setup, Arc<SnapshotStore>, Timestamp) -> (State, Commit) = State::start;
const _: fn(&mut State, Input, Timestamp) -> Commit = State::step;
const _: fn(&State, Timestamp) -> Option<Timestamp> = State::next_deadline;
const _: fn(&State, Timestamp) -> Status = State::status;
const _: fn(&State) -> &Engine = State::engine;
const _: fn(&State) -> &Arc<ClientMap> = State::clients;
const _: fn(&State) -> Vec<HoldSummary> = State::holds;
const _: fn(&State) -> &History = State::history;
const _: fn(&State) -> Role = State::role;
const _: fn(&State) -> bool = State::is_incomplete;
fn call_state_unread(a0: &State) -> impl Iterator<Item = &str> { State::unread(a0) }
const _: fn(&State) -> bool = State::is_paused;
const _: fn(&State, SourceId) -> &[Diagnostic] = State::findings_of;
fn call_state_source_findings(a0: &State) -> impl Iterator<Item = &Diagnostic> { State::source_findings(a0) }
const _: fn(&State) -> Vec<Finding> = State::findings;
const _: fn(&mut State) -> Result<(), StateError> = State::release;
const _: fn(&mut State, Option<OpenState>) = State::resume;
implements!(State: Debug + Send + Sync);

fn construct_status(condition: Condition, knows_zones: bool, waits_for_addresses: bool, stale: Vec<String>, holds: Vec<HoldSummary>, findings: BTreeMap<Severity, usize>, records: usize, state: Option<Arc<StateDirectory>>) -> Status { Status { condition, knows_zones, waits_for_addresses, stale, holds, findings, records, state } }
implements!(Status: Clone + Debug + Default + Send + Sync);

impl Subscriber for crate::Minimal {
    fn commit(&mut self, _: &Commit, _: &State) { loop {} }
}
impl Subscriber for crate::Complete {
    fn commit(&mut self, _: &Commit, _: &State) { loop {} }
    fn wake(&mut self) -> BoxFuture<'_, ()> { loop {} }
    fn stop(&mut self) -> BoxFuture<'_, ()> { loop {} }
}
fn supertraits_subscriber<X: Subscriber>(x: X) -> impl Send { x }
fn object_subscriber(_: &dyn Subscriber) {}

fn call_changed<T>(a0: &mut tokio::sync::watch::Receiver<T>) -> impl Future<Output = ()> { mcdns_runtime::changed::<T>(a0) }
const _: fn(&dyn std::error::Error) -> String = mcdns_runtime::error_chain;
use mcdns_runtime::faults as _;
const _: fn(&[Finding]) = mcdns_runtime::log_findings;
const _: fn() -> Timestamp = mcdns_runtime::now;
const _: fn(&Settings) -> Result<Option<OpenState>, StateError> = mcdns_runtime::open_state;
const _: fn(usize, &str) -> String = mcdns_runtime::plural;
const _: fn(&RuntimeHandle, &Engine, bool, &NamespacedName) -> Vec<String> = mcdns_runtime::policy_limitations;
fn call_receive<T>(a0: &mut tokio::sync::mpsc::Receiver<T>) -> impl Future<Output = T> { mcdns_runtime::receive::<T>(a0) }
fn call_sleep_until(a0: Option<Instant>) -> impl Future<Output = ()> + Send { mcdns_runtime::sleep_until(a0) }

fn construct_faults(count: u64, different: Vec<String>) -> Faults { Faults { count, different } }
implements!(Faults: Clone + Debug + Default + Send + Sync);

const _: fn() -> Faults = mcdns_runtime::faults::all;
const _: fn() = mcdns_runtime::faults::catch_panics;
const _: fn(&str) = mcdns_runtime::faults::note;
