//! The public items of `mcdns_sources`.

use axum::Router;
use futures::future::BoxFuture;
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use kube::{Client, Config};
use kube::config::{InClusterError, Kubeconfig, KubeconfigError};
use mcdns_api::{StandingChange, StandingKind};
use mcdns_api::token::Validity;
use mcdns_api::traffic::DrainSpec;
use mcdns_config::{Settings, SkyDnsSettings};
use mcdns_core::check::{Diagnostic, Finding};
use mcdns_core::check::zone::ZoneContents;
use mcdns_core::clients::GeoTable;
use mcdns_core::discovery::DiscoveryOptions;
use mcdns_core::dns::{NameError, OwnerName, Serial};
use mcdns_core::health::{ProbeOutcome, Verdict};
use mcdns_core::model::{ClusterName, ForeignRrset, HostAddressesFact, HostWord, Kind, LabelSelector, NamespacedName, Object, ObjectKey, Observation, Scope, Timestamp};
use mcdns_core::traffic::Drain;
use mcdns_runtime::{OpenState, RuntimeHandle, Source, SourceEvent, SourceId, Subscriber};
use mcdns_skydns::{LeaseLimits, Prefix, Revision, SkyDnsZone};
use mcdns_sources::directory::Directory;
use mcdns_sources::hosts::{Hosts, HostsFile};
use mcdns_sources::inputs::{ClientSource, DirectorySource, EndpointStore, HostNames, HostsSource, KubernetesSource, NacosSource, RecoveredObjects, ResolverSource, SkyDnsSource, StaticRecords, WebhookSource, WebhookStorage, ZoneSource};
use mcdns_sources::kubernetes::{ClientError, ClusterReport, Connect, Handle, HealthMode, HealthOptions, HealthReport, KindReport, Kubernetes, Progress, WatchError};
use mcdns_sources::listener::{Arrival, Stream, Tokens};
use mcdns_sources::listener::browser::Refusal;
use mcdns_sources::master_file::Reading;
use mcdns_sources::objects::{Content, Context, DiscoveryResource, Format, ResourceType, Rights, SyntaxError};
use mcdns_sources::resolution::{Answer, Answers, Instant, Resolution};
use mcdns_sources::resolver::{Resolver, ResolverError, Wanted};
use mcdns_sources::skydns::{Password, Released, Releases, Standing, State, Tls, User};
use mcdns_sources::webhook::{Counts, KeepError, Keeper, Names};
use rustls::server::ResolvesServerCert;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Debug, Display};
use std::marker::Unpin;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::Sender;
use tokio::sync::watch::Receiver;
use tokio::task::JoinHandle;
use crate::is;

use mcdns_sources::directory as _;
use mcdns_sources::hosts as _;
use mcdns_sources::inputs as _;
use mcdns_sources::kubernetes as _;
use mcdns_sources::listener as _;
use mcdns_sources::master_file as _;
use mcdns_sources::objects as _;
use mcdns_sources::resolution as _;
use mcdns_sources::resolver as _;
use mcdns_sources::skydns as _;
use mcdns_sources::webhook as _;

fn construct_batch(observations: Vec<Observation>, findings: Vec<Finding>, ignored: BTreeMap<String, u64>, complete: bool, lost: bool) -> mcdns_sources::directory::Batch { mcdns_sources::directory::Batch { observations, findings, ignored, complete, lost } }
implements!(mcdns_sources::directory::Batch: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn call_directory_new(a0: impl Into<PathBuf>, a1: mcdns_sources::directory::Options) -> Directory { Directory::new(a0, a1) }
const _: fn(Directory, &DiscoveryOptions) -> Directory = Directory::with_discovery;
fn call_directory_open(a0: impl Into<PathBuf>, a1: mcdns_sources::directory::Options) -> Result<(Directory, mcdns_sources::directory::Batch), mcdns_sources::directory::OpenError> { Directory::open(a0, a1) }
fn call_directory_adopt(a0: &mut Directory, a1: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) { Directory::adopt(a0, a1) }
const _: fn(&mut Directory) -> Result<mcdns_sources::directory::Batch, mcdns_sources::directory::OpenError> = Directory::scan;
const _: fn(Directory, Sender<mcdns_sources::directory::Batch>) -> std::io::Result<mcdns_sources::directory::Follower> = Directory::watch;
const _: fn(Directory, Sender<(mcdns_sources::directory::Batch, Vec<Diagnostic>)>) -> std::io::Result<mcdns_sources::directory::Follower> = Directory::watch_with_diagnostics;
const _: fn(&Directory) -> Vec<Diagnostic> = Directory::diagnostics;
implements!(Directory: Debug + Send + Sync);

implements!(mcdns_sources::directory::Follower: Debug + Send + Sync);

fn match_open_error(this: &mcdns_sources::directory::OpenError) { match this {
    mcdns_sources::directory::OpenError::Unreadable { path, source } => { is::<PathBuf>(path); is::<std::io::Error>(source); }
    mcdns_sources::directory::OpenError::NoDirectory { path } => { is::<PathBuf>(path); }
    mcdns_sources::directory::OpenError::NoFederation { path } => { is::<PathBuf>(path); }
} }
implements!(mcdns_sources::directory::OpenError: Debug + Display + std::error::Error + Send + Sync);

fn construct_options(selector: LabelSelector, threads: usize, quiet: Duration, rescan: Duration, notifications: bool) -> mcdns_sources::directory::Options { mcdns_sources::directory::Options { selector, threads, quiet, rescan, notifications } }
implements!(mcdns_sources::directory::Options: Clone + Debug + Default + Send + Sync);

const _: fn(&Path) -> Option<Finding> = mcdns_sources::directory::unused_hosts_file;

fn construct_hosts(names: BTreeMap<String, (BTreeSet<IpAddr>, u32)>, findings: Vec<Finding>) -> Hosts { Hosts { names, findings } }
implements!(Hosts: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn call_hosts_file_new(a0: impl Into<PathBuf>) -> HostsFile { HostsFile::new(a0) }
fn call_hosts_file_open(a0: impl Into<PathBuf>) -> std::io::Result<(HostsFile, mcdns_sources::directory::Batch)> { HostsFile::open(a0) }
fn call_hosts_file_adopt(a0: &mut HostsFile, a1: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) { HostsFile::adopt(a0, a1) }
const _: fn(&mut HostsFile) -> std::io::Result<mcdns_sources::directory::Batch> = HostsFile::scan;
const _: fn(HostsFile, Sender<mcdns_sources::directory::Batch>) -> std::io::Result<mcdns_sources::directory::Follower> = HostsFile::watch;
implements!(HostsFile: Debug + Send + Sync);

const _: fn(&[u8], &Arc<str>) -> Hosts = mcdns_sources::hosts::parse;

const _: fn(&Settings) -> (ClientSource, SourceEvent) = ClientSource::open;
implements!(ClientSource: Send + Source + Sync);

fn fields_directory_source(x: &DirectorySource) { is::<BTreeMap<String, u64>>(&x.ignored); }
const _: SourceId = DirectorySource::ID;
const _: fn(&Path, &Settings, RecoveredObjects) -> Result<(DirectorySource, SourceEvent), mcdns_sources::inputs::OpenError> = DirectorySource::open;
implements!(DirectorySource: Send + Source + Sync);

impl EndpointStore for crate::Minimal {
    fn unavailable(&self) -> Option<String> { loop {} }
    fn write(&self, _: Vec<(String, Vec<Value>)>) -> BoxFuture<'_, (Vec<String>, Option<String>)> { loop {} }
}
fn supertraits_endpoint_store<X: EndpointStore>(x: X) -> impl Send + Sync { x }
fn object_endpoint_store(_: &dyn EndpointStore) {}

implements!(HostNames: Send + Subscriber + Sync);

const _: fn(&Path, RecoveredObjects) -> Result<(HostsSource, SourceEvent), mcdns_sources::inputs::OpenError> = HostsSource::open;
implements!(HostsSource: Send + Source + Sync);

const _: SourceId = KubernetesSource::ID;
fn call_kubernetes_source_open(a0: Client, a1: Option<Client>, a2: &Settings, a3: RecoveredObjects, a4: impl Fn(Option<mcdns_sources::kubernetes::Batch>, &mcdns_sources::kubernetes::Report) + Send + Sync + 'static) -> (KubernetesSource, SourceEvent) { KubernetesSource::open(a0, a1, a2, a3, a4) }
const _: fn(&KubernetesSource) -> &Arc<Handle> = KubernetesSource::handle;
implements!(KubernetesSource: Send + Source + Sync);

const _: fn(&ObjectKey) -> bool = NacosSource::owns;
const _: fn(&Settings, RecoveredObjects) -> Option<(NacosSource, SourceEvent)> = NacosSource::open;
implements!(NacosSource: Send + Source + Sync);

implements!(mcdns_sources::inputs::OpenError: Debug + Display + std::error::Error + Send + Sync);

fn same_recovered_objects(x: &RecoveredObjects) { is::<Vec<(ObjectKey, Arc<Object>)>>(x); }

const _: fn(RecoveredObjects) -> (ResolverSource, HostNames) = ResolverSource::start;
implements!(ResolverSource: Send + Source + Sync);

const _: fn(&SkyDnsSettings) -> Result<Option<(SkyDnsSource, SourceEvent)>, mcdns_sources::inputs::OpenError> = SkyDnsSource::open;
const _: fn(&SkyDnsSource) -> Releases = SkyDnsSource::releases;
implements!(SkyDnsSource: Send + Source + Sync);

const _: fn(&Settings, Option<&OpenState>) -> (StaticRecords, SourceEvent) = StaticRecords::open;
const _: fn(&StaticRecords) -> Vec<Finding> = StaticRecords::findings;
const _: fn(&StaticRecords) -> mcdns_core::records::Options = StaticRecords::options;
implements!(StaticRecords: Send + Source + Sync);

fn fields_webhook_source(x: &WebhookSource) { is::<mcdns_sources::webhook::Report>(&x.report); }
const _: fn(&ObjectKey) -> bool = WebhookSource::owns;
fn call_webhook_source_bind(a0: &Settings, a1: RuntimeHandle, a2: WebhookStorage) -> impl Future<Output = Result<WebhookSource, mcdns_sources::inputs::OpenError>> + Send { WebhookSource::bind(a0, a1, a2) }
implements!(WebhookSource: Send + Source);

fn match_webhook_storage(this: &WebhookStorage) { match this {
    WebhookStorage::Local | WebhookStorage::ReadOnly => {}
    WebhookStorage::Host(a0) => { is::<Box<dyn EndpointStore>>(a0); }
} }
implements!(WebhookStorage: Send + Sync);

const _: fn(&[PathBuf], Option<&OpenState>) -> Result<(ZoneSource, SourceEvent), mcdns_sources::inputs::OpenError> = ZoneSource::open;
fn call_zone_source_apexes(a0: &ZoneSource) -> impl Iterator<Item = &OwnerName> { ZoneSource::apexes(a0) }
const _: fn(&ZoneSource) -> Vec<Finding> = ZoneSource::findings;
implements!(ZoneSource: Send + Source + Sync);

const _: fn(&Settings) -> mcdns_sources::directory::Options = mcdns_sources::inputs::directory_options;
const _: fn(&Settings, Option<&Path>) -> Option<PathBuf> = mcdns_sources::inputs::hosts_file;
const _: fn(&Path) -> Result<GeoTable, Box<Finding>> = mcdns_sources::inputs::read_geoip;

fn construct_batch_2(observations: Vec<Observation>, standings: Vec<StandingChange>, verdicts: Vec<(ClusterName, Option<Verdict>)>, word: HostWord, progress: Progress, since: Option<std::time::Instant>, first: bool) -> mcdns_sources::kubernetes::Batch { mcdns_sources::kubernetes::Batch { observations, standings, verdicts, word, progress, since, first } }
implements!(mcdns_sources::kubernetes::Batch: Clone + Debug + Default + Send + Sync);

fn match_client_error(this: &ClientError) { match this {
    ClientError::Kubeconfig { path, source } => { is::<PathBuf>(path); is::<Box<KubeconfigError>>(source); }
    ClientError::Context { context, source } => { is::<String>(context); is::<Box<KubeconfigError>>(source); }
    ClientError::Default { source } => { is::<Box<KubeconfigError>>(source); }
    ClientError::InCluster { source } => { is::<Box<InClusterError>>(source); }
    ClientError::NoProgram { program, source } => { is::<String>(program); is::<std::io::Error>(source); }
    ClientError::Program { program, told } => { is::<String>(program); is::<String>(told); }
    ClientError::Unusable { server, source } => { is::<String>(server); is::<Box<kube::Error>>(source); }
} }
implements!(ClientError: Debug + Display + std::error::Error + Send + Sync);

fn construct_cluster_report(kinds: Vec<KindReport>, streaming_lists: Option<bool>, misconfigured: Option<String>, health: Option<HealthReport>) -> ClusterReport { ClusterReport { kinds, streaming_lists, misconfigured, health } }
const _: fn(&ClusterReport) -> bool = ClusterReport::is_lost;
fn call_cluster_report_missing(a0: &ClusterReport) -> impl Iterator<Item = &str> { ClusterReport::missing(a0) }
const _: fn(&ClusterReport) -> bool = ClusterReport::is_refused;
const _: fn(&ClusterReport) -> Option<String> = ClusterReport::trouble;
implements!(ClusterReport: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn same_connect(x: &Connect) { is::<Arc<dyn Fn(&ClusterName) -> Option<Client> + Send + Sync>>(x); }

const _: fn(&Handle) -> Receiver<Arc<mcdns_sources::kubernetes::Report>> = Handle::reports;
const _: fn(&Handle) -> Vec<Diagnostic> = Handle::diagnostics;
const _: fn(&Handle, &ClusterName) -> Option<Client> = Handle::member_client;
const _: fn(&Handle) -> Vec<(ClusterName, String)> = Handle::member_secrets;
const _: fn(&Handle) -> Vec<(ClusterName, Validity)> = Handle::member_tokens;
implements!(Handle: Debug + Send + Sync);

fn match_health_mode(this: &HealthMode) { match this { HealthMode::Own | HealthMode::Observe | HealthMode::Auto => {} } }
implements!(HealthMode: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_health_options(mode: HealthMode, period: Duration, timeout: Duration, failure_threshold: u32, success_threshold: u32) -> HealthOptions { HealthOptions { mode, period, timeout, failure_threshold, success_threshold } }
implements!(HealthOptions: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_health_report(mode: HealthMode, why: String, outcome: Option<ProbeOutcome>, probed: Option<Timestamp>, written_counts: bool) -> HealthReport { HealthReport { mode, why, outcome, probed, written_counts } }
implements!(HealthReport: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_kind_report(name: String, path: String, synced: bool, missing: bool, needed: bool, heard: Option<Timestamp>, objects: u64, lists: u64, resumes: u64, events: u64, errors: u64, error: Option<WatchError>) -> KindReport { KindReport { name, path, synced, missing, needed, heard, objects, lists, resumes, events, errors, error } }
implements!(KindReport: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

const _: fn(Client, mcdns_sources::kubernetes::Options) -> Kubernetes = Kubernetes::new;
const _: fn(Kubernetes, DiscoveryOptions) -> Kubernetes = Kubernetes::with_discovery;
const _: fn(Kubernetes, Option<Client>) -> Kubernetes = Kubernetes::with_karmada;
fn call_kubernetes_adopt(a0: &mut Kubernetes, a1: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) { Kubernetes::adopt(a0, a1) }
const _: fn(Kubernetes, Connect) -> Kubernetes = Kubernetes::with_connect;
const _: fn(Kubernetes, Sender<mcdns_sources::kubernetes::Batch>) -> Handle = Kubernetes::spawn;
implements!(Kubernetes: Debug + Send + Sync);

fn construct_options_2(system_namespace: String, selector: LabelSelector, health: HealthOptions, host_only: bool, endpoint_groups: Vec<String>) -> mcdns_sources::kubernetes::Options { mcdns_sources::kubernetes::Options { system_namespace, selector, health, host_only, endpoint_groups } }
implements!(mcdns_sources::kubernetes::Options: Clone + Debug + Send + Sync);

fn construct_progress(host: bool, names: bool, whole: bool, stands: Vec<StandingKind>, unread: BTreeSet<ClusterName>) -> Progress { Progress { host, names, whole, stands, unread } }
implements!(Progress: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_report(host: ClusterReport, members: BTreeMap<ClusterName, ClusterReport>, findings: Vec<Finding>) -> mcdns_sources::kubernetes::Report { mcdns_sources::kubernetes::Report { host, members, findings } }
implements!(mcdns_sources::kubernetes::Report: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn same_validity(x: &mcdns_sources::kubernetes::Validity) { is::<Validity>(x); }

fn construct_watch_error(reason: &'static str, message: String, at: Timestamp, since: Timestamp) -> WatchError { WatchError { reason, message, at, since } }
implements!(WatchError: Clone + Debug + Eq + PartialEq + Send + Sync);

fn call_add_inventories(a0: &Client, a1: &Client, a2: &DiscoveryOptions, a3: &mut Vec<Observation>) -> impl Future<Output = Vec<Diagnostic>> + Send { mcdns_sources::kubernetes::add_inventories(a0, a1, a2, a3) }
const _: fn(Config) -> Result<Client, ClientError> = mcdns_sources::kubernetes::client_of;
fn call_host_client(a0: Option<&Path>, a1: Option<&str>) -> impl Future<Output = Result<Client, ClientError>> + Send { mcdns_sources::kubernetes::host_client(a0, a1) }
use mcdns_sources::kubernetes::kubeconfig as _;
const _: fn(&str, &ObjectKey) -> Vec<Observation> = mcdns_sources::kubernetes::member_objects;
const _: fn(&Kubeconfig, Option<&str>) -> Result<Config, KubeconfigError> = mcdns_sources::kubernetes::kubeconfig::config;
const _: fn(Option<&Path>) -> Result<Kubeconfig, KubeconfigError> = mcdns_sources::kubernetes::kubeconfig::read;

fn match_arrival(this: &Arrival) { match this { Arrival::Loopback | Arrival::Plain | Arrival::Tls => {} } }
implements!(Arrival: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

const _: usize = mcdns_sources::listener::MAX_CONNECTIONS;

fn blanket_stream<X: AsyncRead + AsyncWrite + Send + 'static>(x: X) -> impl Stream { x }
fn supertraits_stream<X: Stream>(x: X) -> impl AsyncRead + AsyncWrite + Send { x }
fn object_stream(_: &dyn Stream) {}
fn traits_stream<'r, S: AsyncRead + AsyncWrite + Send>(x: &'r S) -> &'r (impl Stream) { x }

const _: fn(&Path) -> Result<Tokens, String> = Tokens::read;
const _: fn(&Path) -> Result<Tokens, String> = Tokens::read_named;
const _: fn(&Tokens) -> Option<&HeaderValue> = Tokens::first;
fn call_tokens_holder(a0: &Tokens, a1: impl AsRef<[u8]>) -> Option<&str> { Tokens::holder(a0, a1) }
implements!(Tokens: Clone + Debug + Default + Send + Sync);

use mcdns_sources::listener::browser as _;
fn call_serve(a0: TcpListener, a1: Router) -> impl Future<Output = ()> + Send { mcdns_sources::listener::serve(a0, a1) }
fn call_serve_site(a0: TcpListener, a1: Router, a2: Option<Arc<dyn ResolvesServerCert>>) -> impl Future<Output = std::io::Result<()>> + Send { mcdns_sources::listener::serve_site(a0, a1, a2) }
fn call_serve_wrapped<S, F>(a0: TcpListener, a1: Router, a2: impl Fn(TcpStream) -> F) -> impl Future<Output = ()> where S: AsyncRead + AsyncWrite + Unpin + Send + 'static, F: Future<Output = std::io::Result<S>> + Send + 'static { mcdns_sources::listener::serve_wrapped::<S, F>(a0, a1, a2) }
fn same_refusal(x: &Refusal) { is::<(StatusCode, &'static str)>(x); }
const _: fn(&Method, &HeaderMap, bool) -> Result<(), Refusal> = mcdns_sources::listener::browser::check;
const _: fn(&Method, &HeaderMap, bool) -> Result<(), Refusal> = mcdns_sources::listener::browser::check_same_origin;

fn fields_reading(x: &Reading) { is::<Option<ZoneContents>>(&x.zone); is::<Vec<Finding>>(&x.findings); is::<Option<OwnerName>>(&x.guessed_apex); }
implements!(Reading: Debug + Send + Sync);

const _: fn(&Path) -> std::io::Result<()> = mcdns_sources::master_file::ensure_readable;
const _: fn(&Path, Option<&OwnerName>) -> Reading = mcdns_sources::master_file::read;

fn construct_content(objects: Vec<(ObjectKey, Arc<Object>)>, findings: Vec<Finding>, wrong: BTreeSet<ObjectKey>, has_nameless: bool, ignored: BTreeMap<String, u64>) -> Content { Content { objects, findings, wrong, has_nameless, ignored } }
implements!(Content: Debug + Default + Send + Sync);

fn construct_context<'a>(file: &'a Arc<str>, scope: &'a Scope, selector: &'a LabelSelector) -> Context<'a> { Context { file, scope, selector } }
fn traits_context<'r, 'a>(x: &'r Context<'a>) -> &'r (impl Clone + Copy + Debug + Send + Sync) { x }

fn construct_discovery_resource(resource: &'static ResourceType, selector: LabelSelector) -> DiscoveryResource { DiscoveryResource { resource, selector } }
implements!(DiscoveryResource: Clone + Debug + Send + Sync);

fn match_format(this: &Format) { match this { Format::Yaml | Format::Json => {} } }
implements!(Format: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

const _: fn() -> &'static &'static [ResourceType] = || &mcdns_sources::objects::RESOURCES;

fn fields_resource_type(x: &ResourceType) { is::<Kind>(&x.kind); is::<&'static [&'static str]>(&x.api_versions); }
const _: fn(&ResourceType) -> bool = ResourceType::is_in_karmada;
const _: fn(&ResourceType) -> &'static str = ResourceType::kind_name;
const _: fn(&ResourceType) -> bool = ResourceType::is_traffic;
const _: fn(&ResourceType, &str) -> Option<String> = ResourceType::listing_path;
implements!(ResourceType: Debug + Send + Sync);

fn fields_rights(x: &Rights) { is::<BTreeMap<&'static str, BTreeSet<&'static str>>>(&x.host); is::<BTreeMap<&'static str, BTreeSet<&'static str>>>(&x.member); is::<bool>(&x.identity); }
fn call_rights_of(a0: &[impl AsRef<str>]) -> Rights { Rights::of(a0) }
implements!(Rights: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_syntax_error(line: u32, column: u32, message: String) -> SyntaxError { SyntaxError { line, column, message } }
implements!(SyntaxError: Clone + Debug + Display + Eq + std::error::Error + PartialEq + Send + Sync);

const _: fn(&DiscoveryOptions) -> Vec<DiscoveryResource> = mcdns_sources::objects::discovery_resources;
fn call_enabled_sources(a0: &DiscoveryOptions) -> impl Iterator<Item = &'static str> { mcdns_sources::objects::enabled_sources(a0) }
const _: fn() -> LabelSelector = mcdns_sources::objects::managed_selector;
const _: fn(&[u8], Format, &Context<'_>) -> Result<Content, SyntaxError> = mcdns_sources::objects::read;
const _: fn(&str, &ResourceType) -> Result<(Vec<Observation>, Vec<Diagnostic>), String> = mcdns_sources::objects::read_listed;
const _: fn(&[u8], Format, &Context<'_>) -> Result<(Content, Vec<Diagnostic>), SyntaxError> = mcdns_sources::objects::read_with_diagnostics;
fn call_source_names() -> impl Iterator<Item = &'static str> { mcdns_sources::objects::source_names() }
const _: fn(&DrainSpec) -> Result<Drain, Box<Finding>> = mcdns_sources::objects::validate_drain;

fn match_answer(this: &Answer) { match this {
    Answer::None | Answer::Failed => {}
    Answer::Addresses(a0, a1) => { is::<BTreeSet<IpAddr>>(a0); is::<u32>(a1); }
} }
implements!(Answer: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_answers(ipv4: Answer, ipv6: Answer) -> Answers { Answers { ipv4, ipv6 } }
implements!(Answers: Clone + Debug + Eq + PartialEq + Send + Sync);

const _: Duration = mcdns_sources::resolution::FIRST_BACK_OFF;
fn same_instant(x: &Instant) { is::<Duration>(x); }
const _: Duration = mcdns_sources::resolution::MAX_BACK_OFF;
const _: Duration = mcdns_sources::resolution::MAX_INTERVAL;
const _: Duration = mcdns_sources::resolution::MIN_INTERVAL;
const _: u8 = mcdns_sources::resolution::MISSES;

const _: fn(&mut Resolution, &str, &HostAddressesFact) = Resolution::adopt;
const _: fn(&mut Resolution, &BTreeSet<String>, Instant) -> Vec<String> = Resolution::want;
const _: fn(&Resolution) -> Option<Instant> = Resolution::next_due;
const _: fn(&mut Resolution, Instant) -> Option<String> = Resolution::start;
const _: fn(&mut Resolution, &str, &Answers, Instant, f64) -> Option<HostAddressesFact> = Resolution::finish;
implements!(Resolution: Debug + Default + Send + Sync);

const _: usize = mcdns_sources::resolver::CONCURRENCY;

const _: fn() -> Result<Resolver, ResolverError> = Resolver::system;
const _: fn(&[SocketAddr]) -> Result<Resolver, ResolverError> = Resolver::with_servers;
fn call_resolver_adopt(a0: &mut Resolver, a1: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) { Resolver::adopt(a0, a1) }
const _: fn(Resolver, Receiver<Wanted>, Sender<Vec<Observation>>) -> JoinHandle<()> = Resolver::spawn;
fn call_resolver_resolve_once(a0: Resolver, a1: &BTreeSet<String>) -> impl Future<Output = Vec<Observation>> + Send { Resolver::resolve_once(a0, a1) }
implements!(Resolver: Debug + Send + Sync);

implements!(ResolverError: Debug + Display + std::error::Error + Send + Sync);

const _: Duration = mcdns_sources::resolver::TIMEOUT;
fn same_wanted(x: &Wanted) { is::<Arc<BTreeSet<String>>>(x); }

const _: fn(&mcdns_sources::skydns::Follower) -> Receiver<State> = mcdns_sources::skydns::Follower::states;
const _: fn(&mcdns_sources::skydns::Follower) -> Releases = mcdns_sources::skydns::Follower::releases;
implements!(mcdns_sources::skydns::Follower: Debug + Send + Sync);

fn match_open_error_2(this: &mcdns_sources::skydns::OpenError) { match this {
    mcdns_sources::skydns::OpenError::NoEndpoint | mcdns_sources::skydns::OpenError::Mixed | mcdns_sources::skydns::OpenError::NoZone | mcdns_sources::skydns::OpenError::TlsWithoutHttps => {}
    mcdns_sources::skydns::OpenError::Endpoint(a0) => { is::<String>(a0); }
    mcdns_sources::skydns::OpenError::Zone { apex, source } => { is::<OwnerName>(apex); is::<NameError>(source); }
} }
implements!(mcdns_sources::skydns::OpenError: Debug + Display + std::error::Error + Send + Sync);

fn construct_options_3(endpoints: Vec<String>, prefix: Prefix, zones: Vec<OwnerName>, user: Option<User>, tls: Tls, leases: LeaseLimits, serial: Serial) -> mcdns_sources::skydns::Options { mcdns_sources::skydns::Options { endpoints, prefix, zones, user, tls, leases, serial } }
implements!(mcdns_sources::skydns::Options: Clone + Debug + Send + Sync);

fn match_password(this: &Password) { match this {
    Password::Text(a0) => { is::<String>(a0); }
    Password::File(a0) => { is::<PathBuf>(a0); }
} }
implements!(Password: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_released(this: &Released) { match this {
    Released::Nothing => {}
    Released::Keys(a0) => { is::<usize>(a0); }
    Released::AnotherWord(a0) => { is::<String>(a0); }
} }
implements!(Released: Clone + Debug + Eq + PartialEq + Send + Sync);

fn call_releases_release(a0: &Releases, a1: &str) -> impl Future<Output = Released> + Send { Releases::release(a0, a1) }
implements!(Releases: Clone + Debug + Send + Sync);

fn match_standing(this: &Standing) { match this {
    Standing::Fresh => {}
    Standing::Unread { reason } => { is::<Option<String>>(reason); }
    Standing::Stale { since, reason } => { is::<SystemTime>(since); is::<String>(reason); }
} }
implements!(Standing: Clone + Debug + Display + Eq + PartialEq + Send + Sync);

fn construct_state(zones: Vec<SkyDnsZone>, findings: Vec<Finding>, standing: Standing, keys: usize, faulty: usize, outside: usize, held: Option<String>, revision: Revision) -> State { State { zones, findings, standing, keys, faulty, outside, held, revision } }
implements!(State: Clone + Debug + Send + Sync);

fn construct_tls(ca: Option<PathBuf>, identity: Option<(PathBuf, PathBuf)>) -> Tls { Tls { ca, identity } }
implements!(Tls: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_user(name: String, password: Password) -> User { User { name, password } }
implements!(User: Clone + Debug + Eq + PartialEq + Send + Sync);

const _: fn(mcdns_sources::skydns::Options) -> Result<mcdns_sources::skydns::Follower, mcdns_sources::skydns::OpenError> = mcdns_sources::skydns::open;
fn same_counts(x: &Counts) { is::<BTreeMap<(&'static str, &'static str), u64>>(x); }
const _: &str = mcdns_sources::webhook::FAMILY;
const _: usize = mcdns_sources::webhook::GUARDED_FROM;

fn match_keep_error(this: &KeepError) { match this {
    KeepError::NotHere(a0) => { is::<String>(a0); }
    KeepError::Failed(a0) => { is::<String>(a0); }
} }
implements!(KeepError: Clone + Debug + Display + Eq + std::error::Error + PartialEq + Send + Sync);

impl Keeper for crate::Minimal {
    fn names(&self) -> Result<Names, KeepError> { loop {} }
    fn keep(&self, _: Names) -> BoxFuture<'_, Result<(), KeepError>> { loop {} }
}
fn supertraits_keeper<X: Keeper>(x: X) -> impl Send + Sync + 'static { x }
fn object_keeper(_: &dyn Keeper) {}

const _: usize = mcdns_sources::webhook::MAX_BODY;
const _: usize = mcdns_sources::webhook::MAX_NAMES;
fn same_names(x: &Names) { is::<BTreeMap<OwnerName, Vec<ForeignRrset>>>(x); }

fn construct_options_4(zones: Vec<OwnerName>, may_empty: bool) -> mcdns_sources::webhook::Options { mcdns_sources::webhook::Options { zones, may_empty } }
implements!(mcdns_sources::webhook::Options: Clone + Debug + Send + Sync);

const _: fn(&mcdns_sources::webhook::Report) -> Counts = mcdns_sources::webhook::Report::counts;
const _: fn(&mcdns_sources::webhook::Report) -> Receiver<Vec<Finding>> = mcdns_sources::webhook::Report::findings;
implements!(mcdns_sources::webhook::Report: Clone + Debug + Default + Send + Sync);

const _: fn(&NamespacedName, &[ForeignRrset], &str) -> Option<OwnerName> = mcdns_sources::webhook::name_of;
const _: fn(&OwnerName) -> String = mcdns_sources::webhook::object_name;
fn call_serve_2(a0: TcpListener, a1: mcdns_sources::webhook::Options, a2: Arc<dyn Keeper>, a3: mcdns_sources::webhook::Report) -> impl Future<Output = ()> + Send { mcdns_sources::webhook::serve(a0, a1, a2, a3) }
