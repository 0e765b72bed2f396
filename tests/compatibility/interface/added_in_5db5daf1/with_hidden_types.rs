//! The additions to all crates whose signatures name hidden types.

use futures::future::BoxFuture;
use kube::Client;
use mcdns_admin::explain::Question;
use mcdns_admin::plan::{PlanAnswer, PlanFormat};
use mcdns_api::report::SiteReportSpec;
use mcdns_authority::{Authority, NoStorage};
use mcdns_catalog::Catalog;
use mcdns_config::{Setting, Settings, SiteSettings, SkyDnsSettings};
use mcdns_control::{Notice, Regarding};
use mcdns_control::controller::Controller;
use mcdns_core::answer::{PatchError, Snapshot, Views, ZonePatch};
use mcdns_core::check::Diagnostic;
use mcdns_core::clients::{ClientMap, ClientOptions};
use mcdns_core::discovery::Inventory;
use mcdns_core::dns::OwnerName;
use mcdns_core::health::{Health, Monitor, Standing};
use mcdns_core::model::{ClusterFact, ClusterName, ExtensionKind, Fact, HostWord, Kind, Locality, MemberFacts, NamespacedName, Object, ObjectKey, ObjectRef, Observation, PlacementFact, RecordKey, Timestamp, Unreadable};
use mcdns_core::plan::Plan;
use mcdns_core::records::{ChangedNames, ClusterState, DrainCheckpoint, DrainReport, DynamicRecords, EndpointRrset, Engine, Explanation, Holds, Options, PolicyReport, RecordCondition, RecordStatus, RecordSummary, Scenario, SharedHolds, Simulation, Simulator, TrafficChanges, UnknownLocation, Update, ZoneDigests};
use mcdns_core::steering::Choice;
use mcdns_core::traffic::{Confirmation, Drain, DrainStatus, HealthView, PolicyStatus, ProbeResult, Removal, ReportedPool, TargetRef};
use mcdns_publish::{Limitation, PublishError, Publisher, Publishing};
use mcdns_runtime::{Inbox, Overlay, Runtime, RuntimeHandle, Sockets, SourceId, SourceStatus, StartError, State};
use mcdns_serve::SnapshotStore;
use mcdns_sources::directory::{Directory, Follower};
use mcdns_sources::hosts::HostsFile;
use mcdns_sources::inputs::{ClientSource, DirectorySource, HostNames, HostsSource, KubernetesSource, NacosSource, ResolverSource, SkyDnsSource, StaticRecords, WebhookSource, ZoneSource};
use mcdns_sources::kubernetes::{Handle, Kubernetes, Report};
use mcdns_sources::master_file::Reading;
use mcdns_sources::resolver::{Resolver, Wanted};
use mcdns_state::{HistoryLimits, Recovered, StateDirectory, StateError, StateWarning};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::Sender;
use tokio::sync::watch::Receiver;
use tokio::task::JoinHandle;
use crate::{hidden, is};

fn call_with_answers<'d>(a0: Question<'_>, a1: &Engine, a2: &Arc<ClientMap>, a3: bool, a4: Explanation, a5: impl IntoIterator<Item = &'d hidden::Diagnostic>) -> hidden::ExplainedName { mcdns_admin::explain::with_answers(a0, a1, a2, a3, a4, a5) }
fn call_render(a0: &[Plan], a1: &[Arc<dyn Publisher>], a2: &hidden::PublisherViews, a3: Vec<(String, OwnerName, PublishError)>, a4: Vec<hidden::Diagnostic>, a5: PlanFormat) -> PlanAnswer { mcdns_admin::plan::render(a0, a1, a2, a3, a4, a5) }

const _: fn(&Settings, Option<&Client>, &Receiver<BTreeMap<Arc<str>, hidden::Server>>, &RuntimeHandle, &mut hidden::Components) -> Result<(Authority, Vec<BoxFuture<'static, ()>>), NoStorage> = Authority::add_to;

const _: fn(&mut Catalog, Arc<StateDirectory>, &mut hidden::Recovered) = Catalog::recover_from;
const _: fn(&mut Catalog, &mut Engine, &mut hidden::Update, bool, Timestamp) -> Result<(), PatchError> = Catalog::commit_update;

fn field_site_settings_role(x: &SiteSettings) { is::<Setting<hidden::SiteRole>>(&x.role); }

const _: fn(&hidden::Diagnostic, &Regarding) -> Option<Notice> = Notice::from_diagnostic;
fn call_controller_with_shared_holds<S: hidden::Source>(a0: &Controller, a1: Client, a2: &Settings, a3: S) -> impl hidden::Source + use<S> { Controller::with_shared_holds(a0, a1, a2, a3) }

const _: fn(&mut Views, ClusterName, hidden::ViewState, &ZonePatch) = Views::change;
implements!(Diagnostic: for<'a> From<&'a hidden::Diagnostic>);
const _: fn(&ClientMap, IpAddr) -> hidden::Position<'_> = ClientMap::locate;
const fn call_inventory_kind(a0: Inventory) -> hidden::ResourceKind { Inventory::kind(a0) }
const _: fn(hidden::Readiness) -> Health = Health::from_readiness;
const _: fn(&mut Monitor, &hidden::ClusterFact) = Monitor::resume_from;
const _: fn(hidden::Readiness, Option<Timestamp>, Option<Timestamp>, i64) -> Standing = Standing::from_readiness;
implements!(ClusterFact: for<'a> From<&'a hidden::ClusterFact>);
const _: fn(ExtensionKind) -> hidden::ResourceKind = ExtensionKind::successor;
const _: fn(hidden::ResourceKind) -> Option<ExtensionKind> = ExtensionKind::of_successor;
implements!(Fact: for<'a> From<&'a hidden::Resource>);
implements!(HostWord: for<'a> From<&'a hidden::InventoryReport>);
implements!(Kind: From<hidden::ResourceKind>);
const _: fn(&hidden::ClusterFact, Option<&MemberFacts>) -> Locality = Locality::of_cluster;
implements!(Object: for<'a> From<&'a hidden::Object>);
const _: fn(&Object, &hidden::ObjectKey) -> Arc<hidden::Object> = Object::successor;
const _: fn(&hidden::Object) -> Arc<Object> = Object::shared;
implements!(ObjectKey: for<'a> From<&'a hidden::ObjectKey>);
implements!(ObjectRef: for<'a> From<&'a hidden::ObjectRef>);
implements!(Observation: for<'a> From<&'a hidden::Observation>);
const _: fn(&PlacementFact) -> hidden::ClusterSelection<'_> = PlacementFact::selection;
implements!(RecordKey: for<'a> From<&'a hidden::RecordId>);
const _: [(hidden::ResourceKind, &str); 6] = Unreadable::BY_KIND;
implements!(ClusterState: for<'a> From<&'a hidden::ClusterState>);
implements!(DrainReport: From<hidden::DrainReport>);
const _: fn(&mut Engine, i64, Timestamp) -> hidden::Update = Engine::step_clock;
fn call_engine_cluster_states(a0: &Engine) -> impl Iterator<Item = (&ClusterName, &hidden::ClusterState)> { Engine::cluster_states(a0) }
const _: fn(&mut Engine, &ClusterName, bool, Option<Timestamp>) -> hidden::Update = Engine::request_cordon;
fn call_engine_names_emptied_by<'u>(a0: &Engine, a1: &'u hidden::Update) -> Vec<&'u OwnerName> { Engine::names_emptied_by(a0, a1) }
const _: fn(&mut Engine, BTreeMap<ClusterName, bool>, Option<Timestamp>) -> hidden::Update = Engine::restore_cordons;
const _: fn(&Engine, &str) -> Vec<hidden::RecordId> = Engine::records_written_to;
const _: fn(&Engine) -> BTreeMap<NamespacedName, (&Arc<hidden::Object>, Vec<RecordCondition>)> = Engine::domain_statuses;
const _: fn(&Engine, &hidden::RecordId) -> bool = Engine::is_record_held;
const _: fn(&Engine) -> BTreeSet<hidden::RecordId> = Engine::held_record_ids;
const _: fn(&mut Engine, &OwnerName, &Arc<DynamicRecords>) -> hidden::Update = Engine::replace_dynamic_records;
const _: fn(&Engine, &hidden::RecordId) -> Option<Vec<EndpointRrset>> = Engine::endpoints_of;
const _: fn(&mut Engine, &[hidden::Observation], Option<Timestamp>) -> hidden::Update = Engine::load;
const _: fn(&mut Engine, &[hidden::Observation], &hidden::InventoryReport, Option<Timestamp>) -> hidden::Update = Engine::apply;
const _: fn(&mut Engine, Options, Option<Timestamp>) -> hidden::Update = Engine::replace_options;
fn call_engine_record_object<'s>(a0: &'s Engine, a1: &hidden::RecordId) -> Option<&'s Arc<hidden::Object>> { Engine::record_object(a0, a1) }
const _: fn(&Engine, &OwnerName, &BTreeMap<hidden::RecordId, Vec<String>>) -> Explanation = Engine::explain_from_statuses;
const _: fn(&Engine) -> Vec<hidden::Diagnostic> = Engine::diagnose;
fn call_engine_dns_endpoints(a0: &Engine) -> impl Iterator<Item = (&hidden::EndpointId, &[hidden::EndpointEntry])> { Engine::dns_endpoints(a0) }
fn call_engine_existing_object<'s>(a0: &'s Engine, a1: &hidden::ObjectKey) -> Option<&'s Arc<hidden::Object>> { Engine::existing_object(a0, a1) }
const _: fn(&Engine, &hidden::ObjectKey) -> bool = Engine::is_remote_object;
fn call_engine_shared_objects(a0: &Engine) -> impl Iterator<Item = (hidden::ObjectKey, &Arc<hidden::Object>)> { Engine::shared_objects(a0) }
const _: fn(&Engine, &hidden::ObjectKey, &hidden::Object) -> bool = Engine::is_restored;
fn call_engine_pending_deletions(a0: &Engine) -> impl Iterator<Item = &hidden::ObjectKey> { Engine::pending_deletions(a0) }
fn call_engine_settling_deletions(a0: &Engine) -> impl Iterator<Item = &hidden::ObjectKey> { Engine::settling_deletions(a0) }
const _: fn(&mut Engine, BTreeSet<hidden::ObjectKey>) = Engine::postpone_deletions;
const _: fn(&mut Engine, BTreeSet<hidden::ObjectKey>, BTreeSet<hidden::ObjectKey>) = Engine::follow_deletions;
const _: fn(&Engine) -> BTreeMap<&str, Vec<&hidden::ObjectKey>> = Engine::objects_by_hold;
const _: fn(&mut Engine, SharedHolds, Option<Timestamp>) -> hidden::Update = Engine::adopt_shared_holds;
const _: fn(&mut Engine, &str, Option<Timestamp>) -> Option<hidden::Update> = Engine::release;
const _: fn(&Engine, &hidden::RecordId) -> bool = Engine::is_record_settling;
fn call_engine_set_remote(a0: &mut Engine, a1: hidden::Remote, a2: impl IntoIterator<Item = (hidden::ObjectKey, Vec<hidden::RemoteEntry>)>) { Engine::set_remote(a0, a1, a2) }
const _: fn(&Engine) -> &BTreeMap<hidden::ListId, hidden::ListState> = Engine::own_lists;
const _: fn(&Engine) -> BTreeMap<ClusterName, hidden::OwnReading> = Engine::own_readings;
const _: fn(&mut Engine, hidden::Substitution) = Engine::substitute;
const _: fn(&mut Engine, Arc<hidden::SiteReport>) = Engine::substitute_all;
const _: fn(&Engine) -> BTreeSet<hidden::ObjectKey> = Engine::exporters;
const _: fn(&Engine, &hidden::ObjectKey) -> Option<Arc<hidden::Entry>> = Engine::report_entry;
const _: fn(&Engine) -> BTreeMap<hidden::ObjectKey, Arc<hidden::Entry>> = Engine::report_clusters;
fn call_engine_record_ids(a0: &Engine) -> impl Iterator<Item = &hidden::RecordId> { Engine::record_ids(a0) }
const _: fn(&Engine, &hidden::RecordId) -> Option<RecordStatus> = Engine::status_of;
const _: fn(&Engine, &ClientOptions) -> Vec<hidden::Diagnostic> = Engine::diagnose_clients;
const _: fn(&mut Engine, Option<BTreeMap<Arc<str>, hidden::SharedDrain>>) -> bool = Engine::set_shared_drains;
fn call_engine_shared_drains(a0: &Engine) -> impl Iterator<Item = hidden::AppliedDrain<'_>> { Engine::shared_drains(a0) }
const _: fn(&Engine, &str, Option<Timestamp>) -> Option<hidden::DrainReport> = Engine::report_drain;
const _: fn(&mut Engine, &Arc<str>, Option<Drain>, Option<Timestamp>) -> hidden::Update = Engine::set_local_drain;
const _: fn(&mut Engine, &DrainCheckpoint, Confirmation, Timestamp) -> hidden::Update = Engine::confirm_checkpoint;
const _: fn(&Engine, &Drain) -> Vec<(&'static str, hidden::Diagnostic)> = Engine::diagnose_drain;
const _: fn(&mut Engine, NamespacedName, Option<hidden::PolicyStatus>) = Engine::set_reported_status;
fn call_engine_governing_policy<'s>(a0: &'s Engine, a1: &hidden::RecordId) -> Option<&'s NamespacedName> { Engine::governing_policy(a0, a1) }
fn call_engine_policy<'s>(a0: &'s Engine, a1: &NamespacedName) -> Option<&'s Arc<hidden::Policy>> { Engine::policy(a0, a1) }
fn call_engine_policy_object<'s>(a0: &'s Engine, a1: &NamespacedName) -> Option<&'s Arc<hidden::Object>> { Engine::policy_object(a0, a1) }
const _: fn(&Engine, &NamespacedName) -> Option<hidden::PolicyStatus> = Engine::policy_health;
const _: fn(&Engine, &NamespacedName) -> BTreeSet<hidden::RecordId> = Engine::records_governed_by;
const _: fn(&Engine, &NamespacedName) -> Option<hidden::PolicyReport> = Engine::report_policy;
fn call_engine_probe_results(a0: &Engine) -> impl Iterator<Item = (&hidden::Probe, Option<&ProbeResult>)> { Engine::probe_results(a0) }
const _: fn(&mut Engine, Vec<(hidden::Probe, ProbeResult)>, &BTreeSet<hidden::Probe>, Option<Timestamp>) -> hidden::Update = Engine::apply_probes;
fn call_engine_record_ids_after<'s>(a0: &'s Engine, a1: Option<&hidden::RecordId>) -> impl Iterator<Item = &'s hidden::RecordId> { Engine::record_ids_after(a0, a1) }
const _: fn(&Engine, &hidden::RecordId) -> Option<RecordSummary> = Engine::summary_of;
fn call_engine_is_only_in_other_views(a0: &Engine, a1: &hidden::RecordId, a2: &Engine) -> bool { Engine::is_only_in_other_views(a0, a1, a2) }
const _: fn(&Engine, &hidden::RecordId) -> Option<Vec<ReportedPool>> = Engine::pools_of;
fn call_engine_host_resource<'s>(a0: &'s Engine, a1: hidden::ResourceKind, a2: &NamespacedName) -> Option<&'s hidden::Resource> { Engine::host_resource(a0, a1, a2) }
const _: fn(&mut Engine) -> hidden::TrafficChanges = Engine::take_traffic_update;
const _: fn(&Engine, &hidden::RecordId) -> bool = Engine::awaits_resolver;
const _: fn(Engine, &[hidden::View]) -> Engine = Engine::with_views;
const _: fn(&Engine) -> &[Arc<hidden::View>] = Engine::views;
const _: fn(&Engine) -> Option<&hidden::View> = Engine::view;
const _: fn(&Engine, IpAddr) -> Option<&hidden::View> = Engine::view_of;
fn call_engine_own_part<'u>(a0: &Engine, a1: &'u hidden::Update) -> &'u hidden::Update { Engine::own_part(a0, a1) }
const _: fn(&Engine, &hidden::Update) -> BTreeMap<OwnerName, ChangedNames> = Engine::names_changed_by;
const _: fn(&Engine, &OwnerName) -> Option<hidden::RecordId> = Engine::owner_of;
const _: fn(&Engine, &hidden::RecordId) -> BTreeMap<OwnerName, Vec<OwnerName>> = Engine::names_by_zone;
const _: fn(&Holds, &hidden::ObjectKey) -> bool = Holds::contains;
implements!(PolicyReport: From<hidden::PolicyReport>);
implements!(Simulation: From<hidden::Simulation>);
const _: fn(Simulator, &Scenario, Duration) -> Result<hidden::Simulation, UnknownLocation> = Simulator::simulate;
const _: fn(Simulator, &Arc<str>, &Drain) -> hidden::Simulation = Simulator::simulate_drain;
implements!(TrafficChanges: for<'a> From<&'a hidden::TrafficChanges>);
implements!(Update: From<hidden::Update>);
const _: fn(&mut ZoneDigests, &hidden::Update) = ZoneDigests::record;
const _: fn(Choice, hidden::Terms) -> Cow<'static, str> = Choice::describe;
const _: fn(&Drain, &hidden::RecordId) -> bool = Drain::applies_to;
const _: fn(&str, &hidden::RecordId) -> bool = Drain::names;
const _: fn(&Drain, i64, Option<&DrainStatus>, &hidden::DrainFacts, Timestamp) -> DrainStatus = Drain::advance;
const _: fn(&Drain, i64, &hidden::DrainFacts) -> DrainStatus = Drain::completed;
implements!(HealthView: From<hidden::HealthView>);
implements!(PolicyStatus: for<'a> From<&'a hidden::PolicyStatus>);
const _: fn(&Removal, hidden::Terms) -> String = Removal::describe;
implements!(TargetRef: for<'a> From<&'a hidden::RecordId>);

const _: fn(&Limitation) -> hidden::Diagnostic = Limitation::diagnostic;
const _: fn(&Publishing, &Engine, &hidden::Update) = Publishing::note_update;

const _: fn(SourceId, &[(hidden::ObjectKey, Arc<hidden::Object>)], &[(hidden::ObjectKey, Arc<hidden::Object>)]) -> Overlay = Overlay::between;
const _: fn(&Settings, Sockets, hidden::Components, Inbox, fn(&str) -> Result<(), String>) -> Result<Runtime, StartError> = Runtime::launch;
fn call_runtime_add_subscriber(a0: &mut Runtime, a1: impl hidden::Subscriber + 'static) { Runtime::add_subscriber(a0, a1) }
const _: fn(&RuntimeHandle, hidden::Input) = RuntimeHandle::submit;
const _: fn(&RuntimeHandle, SourceId, hidden::SourceStatus) = RuntimeHandle::report_status;
fn call_runtime_handle_execute<T: Send + 'static>(a0: &RuntimeHandle, a1: hidden::Input, a2: impl FnOnce(&hidden::Commit, &State) -> T + Send + 'static) -> impl Future<Output = Option<T>> + Send { RuntimeHandle::execute(a0, a1, a2) }
implements!(SourceStatus: From<hidden::SourceStatus>);
const _: fn(hidden::Setup, Arc<SnapshotStore>, Timestamp) -> (State, hidden::Commit) = State::from_setup;
const _: fn(&mut State, hidden::Input, Timestamp) -> hidden::Commit = State::process;
const _: fn(&State) -> &BTreeMap<hidden::ListId, hidden::ListState> = State::lists;
const _: fn(&State, SourceId) -> &[hidden::Diagnostic] = State::diagnostics_of;
fn call_state_source_diagnostics(a0: &State) -> impl Iterator<Item = &hidden::Diagnostic> { State::source_diagnostics(a0) }
const _: fn(&State) -> Vec<hidden::Diagnostic> = State::diagnostics;
const _: fn(&mut State, Option<(Arc<StateDirectory>, hidden::Recovered)>) = State::reattach;

fn call_directory_recover(a0: &mut Directory, a1: impl IntoIterator<Item = (hidden::ObjectKey, Arc<hidden::Object>)>) { Directory::recover(a0, a1) }
const _: fn(&mut Directory) -> Result<hidden::FileBatch, mcdns_sources::directory::OpenError> = Directory::load;
const _: fn(Directory, Sender<hidden::FileBatch>) -> std::io::Result<Follower> = Directory::follow;
fn call_hosts_file_recover(a0: &mut HostsFile, a1: impl IntoIterator<Item = (hidden::ObjectKey, Arc<hidden::Object>)>) { HostsFile::recover(a0, a1) }
const _: fn(&mut HostsFile) -> std::io::Result<hidden::FileBatch> = HostsFile::load;
const _: fn(HostsFile, Sender<hidden::FileBatch>) -> std::io::Result<Follower> = HostsFile::follow;
const _: fn(&Settings) -> (ClientSource, hidden::SourceEvent) = ClientSource::launch;
const _: fn(&Path, &Settings, Vec<(hidden::ObjectKey, Arc<hidden::Object>)>) -> Result<(DirectorySource, hidden::SourceEvent), mcdns_sources::inputs::OpenError> = DirectorySource::launch;
const _: fn(&Path, Vec<(hidden::ObjectKey, Arc<hidden::Object>)>) -> Result<(HostsSource, hidden::SourceEvent), mcdns_sources::inputs::OpenError> = HostsSource::launch;
fn call_kubernetes_source_launch(a0: Client, a1: Option<Client>, a2: &Settings, a3: Vec<(hidden::ObjectKey, Arc<hidden::Object>)>, a4: Option<&BTreeMap<String, SiteReportSpec>>, a5: impl Fn(Option<hidden::KubernetesBatch>, &Report) + Send + Sync + 'static) -> (KubernetesSource, hidden::SourceEvent) { KubernetesSource::launch(a0, a1, a2, a3, a4, a5) }
const _: fn(&hidden::ObjectKey) -> bool = NacosSource::is_source_of;
const _: fn(&Settings, Vec<(hidden::ObjectKey, Arc<hidden::Object>)>) -> Option<(NacosSource, hidden::SourceEvent)> = NacosSource::launch;
const _: fn(Vec<(hidden::ObjectKey, Arc<hidden::Object>)>) -> (ResolverSource, HostNames) = ResolverSource::launch;
const _: fn(&SkyDnsSettings) -> Result<Option<(SkyDnsSource, hidden::SourceEvent)>, mcdns_sources::inputs::OpenError> = SkyDnsSource::launch;
const _: fn(&Settings, Option<&(Arc<StateDirectory>, hidden::Recovered)>) -> (StaticRecords, hidden::SourceEvent) = StaticRecords::launch;
const _: fn(&StaticRecords) -> Vec<hidden::Diagnostic> = StaticRecords::diagnostics;
const _: fn(&hidden::ObjectKey) -> bool = WebhookSource::is_source_of;
const _: fn(&[PathBuf], &Settings, Option<&(Arc<StateDirectory>, hidden::Recovered)>) -> Result<(ZoneSource, hidden::SourceEvent), mcdns_sources::inputs::OpenError> = ZoneSource::launch;
const _: fn(&ZoneSource) -> Vec<hidden::Diagnostic> = ZoneSource::diagnostics;
const _: fn(&Handle) -> Vec<hidden::Diagnostic> = Handle::findings;
fn call_kubernetes_recover(a0: &mut Kubernetes, a1: impl IntoIterator<Item = (hidden::ObjectKey, Arc<hidden::Object>)>) { Kubernetes::recover(a0, a1) }
const _: fn(Kubernetes, Sender<hidden::KubernetesBatch>) -> Handle = Kubernetes::start;
const _: fn(&Reading) -> Vec<hidden::Diagnostic> = Reading::diagnostics;
fn call_resolver_recover(a0: &mut Resolver, a1: impl IntoIterator<Item = (hidden::ObjectKey, Arc<hidden::Object>)>) { Resolver::recover(a0, a1) }
const _: fn(Resolver, Receiver<Wanted>, Sender<Vec<hidden::Observation>>) -> JoinHandle<()> = Resolver::start;
fn call_resolver_resolve(a0: Resolver, a1: &BTreeSet<String>) -> impl Future<Output = Vec<hidden::Observation>> + Send { Resolver::resolve(a0, a1) }

implements!(Recovered: From<hidden::Recovered>);
const _: fn(&Path, HistoryLimits) -> Result<(StateDirectory, hidden::Recovered, Vec<StateWarning>), StateError> = StateDirectory::recover;
const _: fn(&StateDirectory, &[hidden::Observation]) = StateDirectory::record_objects;
const _: fn(&StateDirectory, &[hidden::Observation]) -> Result<(), StateError> = StateDirectory::commit_objects;

// Release d7b15b01 replaced the hidden types in these results, so only their common uses are checked.
fn use_engine_in_view(x: &Engine, id: &hidden::RecordId) -> Option<bool> { Some(x.is_only_in_other_views(id, &x.in_view(None)?)) }
fn use_engine_served(x: &Engine) { for view in x.served() { is::<Snapshot>(view.snapshot()); } }
fn use_engine_unknown_lists(x: &Engine) -> Vec<String> { x.unknown_lists().map(ToString::to_string).collect() }
