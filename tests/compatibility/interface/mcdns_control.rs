//! The public items of `mcdns_control`.

use kube::{Api, Client, Resource};
use kube::config::Kubeconfig;
use mcdns_api::{Condition, DnsEndpoint, EndpointItem, IngressDnsRecord, List, ServiceDnsRecord, StandingChange, StandingKey, StandingKind};
use mcdns_config::Settings;
use mcdns_control::{ApiError, Desired, EventCounts, HostObject, Leadership, LeaseHandle, LeaseOptions, Notice, PublishedZone, RecordObjects, Recorder, Regarding, Stage, Urgency, Warning, WriterHandle, WriterOptions, WriterReport};
use mcdns_control::controller::{Controller, HostEvent, Progress};
use mcdns_control::delegate::{Delegate, Permission, Review};
use mcdns_control::desired::DiscoveredEndpoints;
use mcdns_control::drain::{DrainError, StoredDrain};
use mcdns_control::holds::{AfterHolds, StoreError};
use mcdns_control::join::{Access, Clients, ControlError, Credential, EndpointError, Existing, Failure, JoinOptions, JoinRequest, Joined, MemberEndpoint, MemberName, NameError, Place, Planned, Token};
use mcdns_control::lease::Term;
use mcdns_control::named::NamedObject;
use mcdns_control::replicas::{Replica, ReplicaError};
use mcdns_control::tokens::{Members, Renewal, SecretRef, TokenError};
use mcdns_control::traffic::{TrafficObject, TrafficStatus};
use mcdns_control::unjoin::{UnjoinRequest, Unjoined};
use mcdns_control::writer::{KeptEndpoints, Times};
use mcdns_core::check::Diagnostic;
use mcdns_core::discovery::DiscoveryOptions;
use mcdns_core::dns::OwnerName;
use mcdns_core::health::Verdict;
use mcdns_core::model::{ClusterName, NamespacedName, RecordKey};
use mcdns_core::records::{Engine, SharedHolds};
use mcdns_core::traffic::{Drain, DrainStatus};
use mcdns_runtime::{RuntimeHandle, Source, SourceId, Subscriber};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::DuplexStream;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::watch::Receiver;
use tokio::time::Instant;
use crate::is;

fn match_api_error(this: &ApiError) { match this {
    ApiError::Terminating | ApiError::NotFound | ApiError::NotHolder => {}
    ApiError::Unauthorized { message } => { is::<String>(message); }
    ApiError::Forbidden { rule, namespace } => { is::<String>(rule); is::<String>(namespace); }
    ApiError::KindMissing { resource } => { is::<String>(resource); }
    ApiError::Undeclared { fields } => { is::<Vec<String>>(fields); }
    ApiError::Conflict { message } => { is::<String>(message); }
    ApiError::Invalid { message } => { is::<String>(message); }
    ApiError::Throttled { after } => { is::<Option<Duration>>(after); }
    ApiError::Server { code, message, after } => { is::<u16>(code); is::<String>(message); is::<Option<Duration>>(after); }
    ApiError::Unreachable(a0) => { is::<Box<kube::Error>>(a0); }
    ApiError::TimedOut { limit } => { is::<Duration>(limit); }
    ApiError::Garbage { message } => { is::<String>(message); }
} }
const _: fn(&ApiError) -> &'static str = ApiError::label;
implements!(ApiError: Debug + Display + std::error::Error + Send + Sync);

impl Desired for crate::Minimal {
    fn objects(&self, _: &RecordKey) -> Option<RecordObjects> { loop {} }
    fn record_keys(&self) -> Vec<RecordKey> { loop {} }
    fn is_complete(&self) -> bool { loop {} }
}
impl Desired for crate::Complete {
    fn objects(&self, _: &RecordKey) -> Option<RecordObjects> { loop {} }
    fn record_keys(&self) -> Vec<RecordKey> { loop {} }
    fn is_complete(&self) -> bool { loop {} }
    fn discovered(&self, _: &str) -> DiscoveredEndpoints { loop {} }
    fn traffic_status(&self, _: &TrafficObject) -> Option<TrafficStatus> { loop {} }
    fn traffic_objects(&self) -> Vec<(TrafficObject, Urgency)> { loop {} }
}
fn supertraits_desired<X: Desired>(x: X) -> impl Send + Sync { x }
fn object_desired(_: &dyn Desired) {}

fn construct_event_counts(written: u64, repeated: u64, dropped: u64, failed: u64) -> EventCounts { EventCounts { written, repeated, dropped, failed } }
implements!(EventCounts: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn match_host_object(this: &HostObject) { match this {
    HostObject::DnsEndpoint(a0) => { is::<DnsEndpoint>(a0); }
    HostObject::IngressRecord(a0) => { is::<IngressDnsRecord>(a0); }
    HostObject::ServiceRecord(a0) => { is::<ServiceDnsRecord>(a0); }
} }
implements!(HostObject: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync);

fn match_leadership(this: &Leadership) { match this {
    Leadership::Holder { since, transitions, epoch, term } => { is::<mcdns_core::model::Timestamp>(since); is::<i64>(transitions); is::<u64>(epoch); is::<Term>(term); }
    Leadership::Follower { holder } => { is::<Option<String>>(holder); }
    Leadership::Unknown(a0) => { is::<String>(a0); }
} }
const _: fn(&Leadership) -> Option<Duration> = Leadership::may_write;
const _: fn(&Leadership) -> Option<u64> = Leadership::epoch;
implements!(Leadership: Clone + Debug + PartialEq + Send + Sync);

fn fields_lease_handle(x: &LeaseHandle) { is::<Receiver<Leadership>>(&x.leadership); }
fn call_lease_handle_release(a0: LeaseHandle) -> impl Future<Output = ()> + Send { LeaseHandle::release(a0) }
implements!(LeaseHandle: Send + Sync);

fn construct_lease_options(namespace: String, name: String, identity: String, duration: Duration, renew_deadline: Duration, retry: Duration, stage: Receiver<Stage>) -> LeaseOptions { LeaseOptions { namespace, name, identity, duration, renew_deadline, retry, stage } }
fn call_lease_options_new(a0: impl Into<String>, a1: impl Into<String>) -> LeaseOptions { LeaseOptions::new(a0, a1) }
implements!(LeaseOptions: Clone + Debug + Send + Sync);

const _: &str = mcdns_control::MANAGER;

fn construct_notice(regarding: Regarding, reason: String, about: Cow<'static, str>, note: String, is_warning: bool) -> Notice { Notice { regarding, reason, about, note, is_warning } }
const _: fn(&Diagnostic, &Regarding) -> Option<Notice> = Notice::of;
implements!(Notice: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_published_zone(domain: NamespacedName, serial: u32, digest: String) -> PublishedZone { PublishedZone { domain, serial, digest } }
implements!(PublishedZone: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_record_objects(record: Value, endpoints: Vec<DnsEndpoint>, unsettled: bool, warnings: Vec<Warning>) -> RecordObjects { RecordObjects { record, endpoints, unsettled, warnings } }
implements!(RecordObjects: Clone + Debug + PartialEq + Send + Sync);

const _: fn(&Recorder, Notice) = Recorder::tell;
const _: fn(&Recorder) -> EventCounts = Recorder::counts;
implements!(Recorder: Clone + Send + Sync);

fn construct_regarding(api_version: String, kind: String, namespace: String, name: String, uid: Option<String>) -> Regarding { Regarding { api_version, kind, namespace, name, uid } }
const _: fn(&str, &str) -> Regarding = Regarding::lease;
implements!(Regarding: Clone + Debug + Eq + Hash + PartialEq + Send + Sync);

fn match_stage(this: &Stage) { match this { Stage::Shut | Stage::Listed | Stage::Open => {} } }
implements!(Stage: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync);

fn match_urgency(this: &Urgency) { match this { Urgency::Answers | Urgency::Status => {} } }
implements!(Urgency: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync);

fn construct_warning(condition: Cow<'static, str>, reason: Cow<'static, str>, message: String) -> Warning { Warning { condition, reason, message } }
implements!(Warning: Clone + Debug + Eq + PartialEq + Send + Sync);

fn call_writer_handle_touch(a0: &WriterHandle, a1: impl IntoIterator<Item = RecordKey>, a2: Urgency) { WriterHandle::touch(a0, a1, a2) }
fn call_writer_handle_touch_traffic(a0: &WriterHandle, a1: impl IntoIterator<Item = (TrafficObject, Urgency)>) { WriterHandle::touch_traffic(a0, a1) }
fn call_writer_handle_hold(a0: &WriterHandle, a1: impl IntoIterator<Item = RecordKey>) { WriterHandle::hold(a0, a1) }
const _: fn(&WriterHandle, Vec<StandingChange>) = WriterHandle::stands;
const _: fn(&WriterHandle, &[StandingKind]) = WriterHandle::stands_complete;
const _: fn(&WriterHandle, Vec<(ClusterName, Option<Verdict>)>) = WriterHandle::verdicts;
const _: fn(&WriterHandle, Vec<(ClusterName, Option<Vec<Condition>>)>) = WriterHandle::members;
const _: fn(&WriterHandle, Vec<(NamespacedName, Option<Vec<Condition>>)>) = WriterHandle::domains;
const _: fn(&WriterHandle, Vec<PublishedZone>) = WriterHandle::publish;
const _: fn(&WriterHandle, Notice) = WriterHandle::tell;
const _: fn(&WriterHandle) -> Receiver<WriterReport> = WriterHandle::report;
fn call_writer_handle_stop(a0: &WriterHandle) -> impl Future<Output = ()> + Send { WriterHandle::stop(a0) }
implements!(WriterHandle: Clone + Send + Sync);

fn construct_writer_options(system_namespace: String, lease: String, endpoint_groups: Vec<String>, writes_per_second: u32, in_flight: usize, request_limit: Duration, probe_refresh: Duration, recheck: Duration, patience: Duration) -> WriterOptions { WriterOptions { system_namespace, lease, endpoint_groups, writes_per_second, in_flight, request_limit, probe_refresh, recheck, patience } }
fn call_writer_options_new(a0: impl Into<String>) -> WriterOptions { WriterOptions::new(a0) }
implements!(WriterOptions: Clone + Debug + Send + Sync);

fn construct_writer_report(leadership: Leadership, waiting: [(&'static str, usize); 4], in_flight: usize, oldest: Option<Instant>, writes: BTreeMap<(&'static str, &'static str), u64>, times: Times, stopped: Vec<StandingKey>, problems: BTreeMap<&'static str, String>, events: EventCounts) -> WriterReport { WriterReport { leadership, waiting, in_flight, oldest, writes, times, stopped, problems, events } }
implements!(WriterReport: Clone + Debug + PartialEq + Send + Sync);

use mcdns_control::controller as _;
use mcdns_control::cordon as _;
use mcdns_control::delegate as _;
use mcdns_control::desired as _;
const _: fn(&Engine, &RecordKey) -> Option<DnsEndpoint> = mcdns_control::dns_endpoint;
const _: fn(&Engine) -> BTreeMap<NamespacedName, Vec<Condition>> = mcdns_control::domain_conditions;
use mcdns_control::drain as _;
use mcdns_control::events as _;
use mcdns_control::holds as _;
const _: fn(&Engine, &[String]) -> List<HostObject> = mcdns_control::host_objects;
use mcdns_control::join as _;
use mcdns_control::lease as _;
const _: fn(&Engine) -> BTreeMap<ClusterName, Vec<Condition>> = mcdns_control::member_conditions;
use mcdns_control::named as _;
const _: fn(&Engine, &RecordKey, &[String], Vec<Condition>) -> Option<RecordObjects> = mcdns_control::record_objects;
const _: fn(Client, &str, Receiver<Leadership>) -> Recorder = mcdns_control::recorder;
const _: fn(&mut Vec<Condition>, &str, &str) = mcdns_control::refuse_domain;
const _: fn(Option<RecordObjects>, &RecordKey, &str, &str) -> RecordObjects = mcdns_control::refused_record;
use mcdns_control::replicas as _;
use mcdns_control::tokens as _;
use mcdns_control::traffic as _;
use mcdns_control::unjoin as _;
use mcdns_control::writer as _;

const _: fn(&Settings, RuntimeHandle, UnboundedReceiver<HostEvent>) -> Controller = Controller::new;
const _: fn(&mut Controller, Client, &Settings, SourceId, Arc<dyn Members>) -> (Receiver<WriterReport>, KeptEndpoints) = Controller::start_writing;
fn call_controller_share_holds<S: Source>(a0: &Controller, a1: Client, a2: &Settings, a3: S) -> AfterHolds<S> { Controller::share_holds::<S>(a0, a1, a2, a3) }
const _: fn(&Controller) -> Arc<dyn mcdns_publish::Leadership> = Controller::leadership;
implements!(Controller: Send + Subscriber + Sync);

fn match_host_event(this: &HostEvent) { match this {
    HostEvent::Batch(a0, a1, a2) => { is::<Vec<StandingChange>>(a0); is::<Vec<(ClusterName, Option<Verdict>)>>(a1); is::<Progress>(a2); }
    HostEvent::Health { lost, refused } => { is::<bool>(lost); is::<bool>(refused); }
} }
implements!(HostEvent: Debug + Send + Sync);

fn construct_progress(host: bool, whole: bool, complete: Vec<StandingKind>, unread: BTreeSet<ClusterName>) -> Progress { Progress { host, whole, complete, unread } }
implements!(Progress: Debug + Send + Sync);

fn call_set(a0: &Client, a1: &str, a2: &str, a3: Option<&str>) -> impl Future<Output = Result<Option<String>, ControlError>> + Send { mcdns_control::cordon::set(a0, a1, a2, a3) }
const _: fn(&str, &[&OwnerName]) -> Option<String> = mcdns_control::cordon::warning;

fn fields_delegate(x: &Delegate) { is::<bool>(&x.may_write); }
const _: fn(Client, String, bool) -> Delegate = Delegate::new;
fn call_delegate_review(a0: &Delegate, a1: &str, a2: &Permission) -> impl Future<Output = Result<Review, ApiError>> + Send { Delegate::review(a0, a1, a2) }
fn call_delegate_cordon(a0: &Delegate, a1: &str, a2: Option<&str>) -> impl Future<Output = Result<(), ControlError>> + Send { Delegate::cordon(a0, a1, a2) }
fn call_delegate_drain(a0: &Delegate, a1: &str, a2: &Drain) -> impl Future<Output = Result<StoredDrain, DrainError>> + Send { Delegate::drain(a0, a1, a2) }
fn call_delegate_drains(a0: &Delegate) -> impl Future<Output = Result<Vec<StoredDrain>, DrainError>> + Send { Delegate::drains(a0) }
fn call_delegate_undrain(a0: &Delegate, a1: &str) -> impl Future<Output = Result<(), DrainError>> + Send { Delegate::undrain(a0, a1) }
implements!(Delegate: Clone + Send + Sync);

fn match_permission(this: &Permission) { match this {
    Permission::Read | Permission::Drain | Permission::Undrain | Permission::Release => {}
    Permission::Cordon(a0) => { is::<String>(a0); }
    Permission::Rollover(a0) => { is::<String>(a0); }
    _ => {}
} }
implements!(Permission: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_review(this: &Review) { match this {
    Review::Unauthenticated => {}
    Review::Denied { user, right } => { is::<String>(user); is::<String>(right); }
    Review::Allowed(a0) => { is::<String>(a0); }
} }
implements!(Review: Clone + Debug + Eq + PartialEq + Send + Sync);

fn same_desired<X: mcdns_control::desired::Desired>(x: X) -> impl Desired { x }

fn match_discovered_endpoints(this: &DiscoveredEndpoints) { match this {
    DiscoveredEndpoints::Gone | DiscoveredEndpoints::Unread | DiscoveredEndpoints::Unknown => {}
    DiscoveredEndpoints::Wanted { endpoints, unsettled } => { is::<Vec<DnsEndpoint>>(endpoints); is::<bool>(unsettled); }
    _ => {}
} }
implements!(DiscoveredEndpoints: Clone + Debug + PartialEq + Send + Sync);

fn same_host_object(x: &mcdns_control::desired::HostObject) { is::<HostObject>(x); }
fn same_record_objects(x: &mcdns_control::desired::RecordObjects) { is::<RecordObjects>(x); }
fn same_warning(x: &mcdns_control::desired::Warning) { is::<Warning>(x); }
const _: fn(&Engine, &str, &[String]) -> Option<DiscoveredEndpoints> = mcdns_control::desired::discovered_endpoints;
const _: fn(&Engine, &RecordKey) -> Option<DnsEndpoint> = mcdns_control::desired::dns_endpoint;
const _: fn(&Engine) -> BTreeMap<NamespacedName, Vec<Condition>> = mcdns_control::desired::domain_conditions;
const _: fn(&Engine, &[String]) -> List<HostObject> = mcdns_control::desired::host_objects;
const _: fn(&Engine) -> BTreeMap<ClusterName, Vec<Condition>> = mcdns_control::desired::member_conditions;
const _: fn(&Engine, &RecordKey, &[String], Vec<Condition>) -> Option<RecordObjects> = mcdns_control::desired::record_objects;
const _: fn(&mut Vec<Condition>, &str, &str) = mcdns_control::desired::refuse_domain;
const _: fn(Option<RecordObjects>, &RecordKey, &str, &str) -> RecordObjects = mcdns_control::desired::refused_record;

const _: fn(&DrainError) -> bool = DrainError::is_not_installed;
const _: fn(&DrainError) -> bool = DrainError::is_transient;
implements!(DrainError: Debug + Display + std::error::Error + Send + Sync);

fn fields_stored_drain(x: &StoredDrain) { is::<String>(&x.name); is::<Result<Drain, String>>(&x.spec); is::<Option<DrainStatus>>(&x.status); is::<bool>(&x.is_current); is::<Vec<Condition>>(&x.conditions); }
fn call_stored_drain_condition<'this>(a0: &'this StoredDrain, a1: &str) -> Option<&'this Condition> { StoredDrain::condition(a0, a1) }
implements!(StoredDrain: Clone + Debug + Eq + PartialEq + Send + Sync);

fn call_apply(a0: &Client, a1: &str, a2: &str, a3: &Drain) -> impl Future<Output = Result<StoredDrain, DrainError>> + Send { mcdns_control::drain::apply(a0, a1, a2, a3) }
fn call_delete(a0: &Client, a1: &str, a2: &str) -> impl Future<Output = Result<bool, DrainError>> + Send { mcdns_control::drain::delete(a0, a1, a2) }
fn call_get(a0: &Client, a1: &str, a2: &str) -> impl Future<Output = Result<Option<StoredDrain>, DrainError>> + Send { mcdns_control::drain::get(a0, a1, a2) }
fn call_list(a0: &Client, a1: &str) -> impl Future<Output = Result<Vec<StoredDrain>, DrainError>> + Send { mcdns_control::drain::list(a0, a1) }
fn same_event_counts(x: &mcdns_control::events::EventCounts) { is::<EventCounts>(x); }
fn same_notice(x: &mcdns_control::events::Notice) { is::<Notice>(x); }
fn same_recorder(x: &mcdns_control::events::Recorder) { is::<Recorder>(x); }
fn same_regarding(x: &mcdns_control::events::Regarding) { is::<Regarding>(x); }
const _: fn(Client, &str, Receiver<Leadership>) -> Recorder = mcdns_control::events::recorder;

fn traits_after_holds<'r, S>(x: &'r AfterHolds<S>) -> &'r (impl Send) where S: Send { x }
fn traits_after_holds_2<'r, S: Source>(x: &'r AfterHolds<S>) -> &'r (impl Source) { x }

fn match_store_error(this: &StoreError) { match this {
    StoreError::Conflict | StoreError::TooLarge => {}
    StoreError::Refused(a0) => { is::<String>(a0); }
    StoreError::Unavailable(a0) => { is::<String>(a0); }
    StoreError::Damaged(a0) => { is::<std::io::Error>(a0); }
} }
implements!(StoreError: Debug + Display + std::error::Error + From<kube::Error> + Send + Sync);

fn call_read(a0: Client, a1: &str, a2: &Settings) -> impl Future<Output = Result<SharedHolds, StoreError>> + Send { mcdns_control::holds::read(a0, a1, a2) }

fn fields_access(x: &Access) { is::<Vec<String>>(&x.sources); is::<BTreeMap<&'static str, BTreeSet<&'static str>>>(&x.resources); is::<bool>(&x.identity); is::<Option<Credential>>(&x.credential); is::<bool>(&x.revoke); }
const _: fn(&Access) -> bool = Access::is_iam;
const _: fn(&Access, &JoinRequest) -> Vec<Planned> = Access::member_objects;
const _: fn(&Access, &JoinRequest, &Token) -> Vec<Planned> = Access::host_objects;
implements!(Access: Clone + Debug + Default + Send + Sync);

fn construct_clients(host: Client, member: Client) -> Clients { Clients { host, member } }
fn call_clients_unjoin(a0: &Clients, a1: &UnjoinRequest, a2: &mut dyn FnMut(String)) -> impl Future<Output = Result<Unjoined, ControlError>> { Clients::unjoin(a0, a1, a2) }
implements!(Clients: Clone + Debug + Send + Sync);

fn match_control_error(this: &ControlError) { match this {
    ControlError::NoCrd => {}
    ControlError::Api { what, place, source } => { is::<String>(what); is::<Place>(place); is::<Box<Failure>>(source); }
    ControlError::NoNamespace(a0) => { is::<String>(a0); }
    ControlError::Exists { object, place, ours, help } => { is::<String>(object); is::<Place>(place); is::<bool>(ours); is::<&'static str>(help); }
    ControlError::NoCluster { namespace, name, known } => { is::<String>(namespace); is::<String>(name); is::<String>(known); }
    ControlError::Shape { what, reason } => { is::<String>(what); is::<String>(reason); }
    ControlError::NotDrained { records, first, cluster } => { is::<String>(records); is::<String>(first); is::<String>(cluster); }
    ControlError::OtherCluster { cluster, joined, server } => { is::<String>(cluster); is::<String>(joined); is::<String>(server); }
    ControlError::MemberGone { cluster, left, source } => { is::<String>(cluster); is::<String>(left); is::<Box<Failure>>(source); }
} }
const _: fn(&ControlError) -> bool = ControlError::is_silence;
implements!(ControlError: Debug + Display + std::error::Error + Send + Sync);

fn match_credential(this: &Credential) { match this {
    Credential::ExpiringToken | Credential::NonExpiringToken => {}
    Credential::Iam { cluster, region, role } => { is::<String>(cluster); is::<Option<String>>(region); is::<Option<String>>(role); }
    _ => {}
} }
implements!(Credential: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_endpoint_error(this: &EndpointError) { match this {
    EndpointError::NoContext { context, known } => { is::<String>(context); is::<String>(known); }
    EndpointError::NoCluster { context, cluster } => { is::<String>(context); is::<String>(cluster); }
    EndpointError::Server { cluster, server } => { is::<String>(cluster); is::<String>(server); }
    EndpointError::Clear { cluster, server } => { is::<String>(cluster); is::<String>(server); }
    EndpointError::AuthorityFile { path, source } => { is::<PathBuf>(path); is::<std::io::Error>(source); }
    EndpointError::AuthorityData { cluster } => { is::<String>(cluster); }
} }
implements!(EndpointError: Debug + Display + std::error::Error + Send + Sync);

fn match_existing(this: &Existing) { match this { Existing::Refuse | Existing::Repeat | Existing::TakeOver => {} } }
implements!(Existing: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn construct_failure(a0: kube::Error) -> Failure { Failure(a0) }
const _: fn(&Failure) -> bool = Failure::is_silence;
const _: fn(&Failure) -> &'static str = Failure::help;
implements!(Failure: Debug + Display + std::error::Error + From<kube::Error> + Send + Sync);

const _: &str = mcdns_control::join::IAM_GROUP;

fn construct_join_options(existing: Existing, timeout: Duration) -> JoinOptions { JoinOptions { existing, timeout } }
implements!(JoinOptions: Clone + Copy + Debug + Send + Sync);

fn construct_join_request(member: MemberName, host: String, namespace: String, secret_name: Option<String>, endpoint: MemberEndpoint) -> JoinRequest { JoinRequest { member, host, namespace, secret_name, endpoint } }
const _: fn(&JoinRequest) -> String = JoinRequest::service_account;
const _: fn(&JoinRequest) -> String = JoinRequest::secret_name;
implements!(JoinRequest: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_joined(expires: String, unanswered: Option<String>, missing: Vec<String>, excess: Option<String>, is_cordoned: bool) -> Joined { Joined { expires, unanswered, missing, excess, is_cordoned } }
implements!(Joined: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_member_endpoint(url: String, authority: Option<String>, insecure: bool, proxy: Option<String>) -> MemberEndpoint { MemberEndpoint { url, authority, insecure, proxy } }
const _: fn(&Kubeconfig, &str) -> Result<(MemberEndpoint, Vec<String>), EndpointError> = MemberEndpoint::of;
implements!(MemberEndpoint: Clone + Debug + Eq + PartialEq + Send + Sync);

const _: fn(&MemberName) -> &str = MemberName::as_str;
implements!(MemberName: Clone + Debug + Display + Eq + FromStr<Err = NameError> + Ord + PartialEq + PartialOrd + Send + Sync);

implements!(NameError: Clone + Debug + Display + Eq + std::error::Error + PartialEq + Send + Sync);

fn match_place(this: &Place) { match this { Place::Member | Place::Host => {} } }
implements!(Place: Clone + Copy + Debug + Display + Eq + PartialEq + Send + Sync);

const _: fn(&Planned) -> &Value = Planned::value;
const _: fn(&Planned) -> &str = Planned::kind;
const _: fn(&Planned) -> &str = Planned::name;
const _: fn(&Planned) -> Option<&str> = Planned::namespace;
implements!(Planned: Clone + Debug + Display + PartialEq + Send + Sync);

fn construct_token(secret: String, expires: String) -> Token { Token { secret, expires } }
const _: fn() -> Token = Token::placeholder;
implements!(Token: Clone + Debug + Send + Sync);

fn call_granted_sources(a0: &Client, a1: &JoinRequest) -> impl Future<Output = Result<Vec<String>, ControlError>> + Send { mcdns_control::join::granted_sources(a0, a1) }
const _: fn(&JoinRequest, &Token) -> Vec<Planned> = mcdns_control::join::host_objects;
fn call_installed_options(a0: &Client, a1: &str) -> impl Future<Output = Result<Vec<DiscoveryOptions>, ControlError>> + Send { mcdns_control::join::installed_options(a0, a1) }
fn call_join(a0: &Clients, a1: &JoinRequest, a2: JoinOptions, a3: &mut dyn FnMut(String)) -> impl Future<Output = Result<Joined, ControlError>> { mcdns_control::join::join(a0, a1, a2, a3) }
fn call_join_with_access(a0: &Clients, a1: &JoinRequest, a2: JoinOptions, a3: &Access, a4: &mut dyn FnMut(String)) -> impl Future<Output = Result<(Joined, Credential), ControlError>> { mcdns_control::join::join_with_access(a0, a1, a2, a3, a4) }
const _: fn(&JoinRequest) -> Vec<Planned> = mcdns_control::join::member_objects;
const _: fn(&str) -> Result<String, String> = mcdns_control::join::object_name;
use mcdns_control::join::objects as _;
const _: fn(&MemberName, &str) -> String = mcdns_control::join::service_account_name;
const _: &str = mcdns_control::join::objects::EXPIRES_ANNOTATION;
const _: &[&str] = mcdns_control::join::objects::HEALTH_PATHS;
const _: &str = mcdns_control::join::objects::JOINED_SERVER_ANNOTATION;
const _: &str = mcdns_control::join::objects::MEMBER_ANNOTATION;
fn same_place(x: &mcdns_control::join::objects::Place) { is::<Place>(x); }
fn same_planned(x: &mcdns_control::join::objects::Planned) { is::<Planned>(x); }
const _: &[(&[&str], &[&str])] = mcdns_control::join::objects::READ;
const _: &[&str] = mcdns_control::join::objects::READ_VERBS;
const _: &str = mcdns_control::join::objects::SERVICE_ACCOUNT_ANNOTATION;
const _: fn(&JoinRequest, &Token) -> Vec<Planned> = mcdns_control::join::objects::host_objects;
const _: fn(&JoinRequest) -> Vec<Planned> = mcdns_control::join::objects::member_objects;
const _: Duration = mcdns_control::lease::LONGEST_DURATION;
fn same_leadership(x: &mcdns_control::lease::Leadership) { is::<Leadership>(x); }
fn same_lease_handle(x: &mcdns_control::lease::LeaseHandle) { is::<LeaseHandle>(x); }
fn same_lease_options(x: &mcdns_control::lease::LeaseOptions) { is::<LeaseOptions>(x); }
fn same_stage(x: &mcdns_control::lease::Stage) { is::<Stage>(x); }

const _: fn(Instant, Duration) -> Term = Term::starting;
const _: fn(&Term) -> Option<Duration> = Term::left;
implements!(Term: Clone + Copy + Debug + PartialEq + Send + Sync);

const _: fn(Client, LeaseOptions) -> LeaseHandle = mcdns_control::lease::spawn;
const _: fn(&str) -> String = mcdns_control::lease::unique;

fn construct_named_object<K>(api: Api<K>, name: String) -> NamedObject<K> { NamedObject { api, name } }
fn call_named_object_read<K: Resource + Clone + Debug + Serialize + DeserializeOwned>(a0: &NamedObject<K>) -> impl Future<Output = kube::Result<(Option<K>, String)>> + Send { <NamedObject<K>>::read(a0) }
fn call_named_object_write<K: Resource + Clone + Debug + Serialize + DeserializeOwned>(a0: &NamedObject<K>, a1: K) -> impl Future<Output = kube::Result<()>> { <NamedObject<K>>::write(a0, a1) }
fn call_named_object_changed<K: Resource + Clone + Debug + Serialize + DeserializeOwned>(a0: &NamedObject<K>, a1: &str) -> impl Future<Output = bool> + Send { <NamedObject<K>>::changed(a0, a1) }
fn traits_named_object<'r, K>(x: &'r NamedObject<K>) -> &'r (impl Send + Sync) { x }
fn traits_named_object_2<'r, K: Debug>(x: &'r NamedObject<K>) -> &'r (impl Debug) { x }

fn fields_replica(x: &Replica) { is::<String>(&x.name); }
fn call_replica_connect(a0: &Replica) -> impl Future<Output = Result<DuplexStream, ReplicaError>> + Send { Replica::connect(a0) }
implements!(Replica: Clone + Send + Sync);

fn match_replica_error(this: &ReplicaError) { match this {
    ReplicaError::NotFound => {}
    ReplicaError::Api { action, cause } => { is::<String>(action); is::<String>(cause); }
    _ => {}
} }
implements!(ReplicaError: Debug + Display + std::error::Error + Send + Sync);

fn call_find(a0: &Client, a1: &str, a2: &str) -> impl Future<Output = Result<Vec<Replica>, ReplicaError>> + Send { mcdns_control::replicas::find(a0, a1, a2) }

impl Members for crate::Minimal {
    fn secrets(&self) -> Vec<(ClusterName, SecretRef)> { loop {} }
    fn client(&self, _: &ClusterName) -> Option<Client> { loop {} }
}
fn supertraits_members<X: Members>(x: X) -> impl Send + Sync { x }
fn object_members(_: &dyn Members) {}

fn match_renewal(this: &Renewal) { match this {
    Renewal::NotOurs => {}
    Renewal::NotDue(a0) => { is::<mcdns_core::model::Timestamp>(a0); }
    Renewal::Renewed(a0) => { is::<mcdns_core::model::Timestamp>(a0); }
} }
implements!(Renewal: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn construct_secret_ref(namespace: String, name: String) -> SecretRef { SecretRef { namespace, name } }
implements!(SecretRef: Clone + Debug + Eq + Hash + PartialEq + Send + Sync);

fn match_token_error(this: &TokenError) { match this {
    TokenError::Host { name, source } => { is::<String>(name); is::<ApiError>(source); }
    TokenError::Annotation { name, annotation } => { is::<String>(name); is::<&'static str>(annotation); }
    TokenError::Member { expires, source } => { is::<jiff::Timestamp>(expires); is::<ApiError>(source); }
    TokenError::Unusable(a0) => { is::<&'static str>(a0); }
} }
implements!(TokenError: Debug + Display + std::error::Error + Send + Sync);

fn call_keep_renewed(a0: Client, a1: Arc<dyn Members>, a2: Receiver<Leadership>, a3: Recorder) -> impl Future<Output = ()> + Send { mcdns_control::tokens::keep_renewed(a0, a1, a2, a3) }
fn call_renew(a0: &Client, a1: &Client, a2: &SecretRef, a3: bool, a4: mcdns_core::model::Timestamp) -> impl Future<Output = Result<Renewal, TokenError>> + Send { mcdns_control::tokens::renew(a0, a1, a2, a3, a4) }

fn match_traffic_object(this: &TrafficObject) { match this {
    TrafficObject::Policy(a0) => { is::<NamespacedName>(a0); }
    TrafficObject::Drain(a0) => { is::<NamespacedName>(a0); }
    _ => {}
} }
const _: fn(&Engine, &str) -> TrafficObject = TrafficObject::drain;
fn call_traffic_object_status(a0: &TrafficObject, a1: &Engine, a2: &[Diagnostic], a3: impl FnOnce(&NamespacedName) -> Vec<String>, a4: mcdns_core::model::Timestamp) -> Option<TrafficStatus> { TrafficObject::status(a0, a1, a2, a3, a4) }
implements!(TrafficObject: Clone + Debug + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync);

implements!(TrafficStatus: Clone + Debug + Send + Sync);

const _: fn(&Engine, &[Diagnostic]) -> Vec<(TrafficObject, Urgency)> = mcdns_control::traffic::all;

fn construct_unjoin_request(member: MemberName, host: String, namespace: String, server: Option<String>, timeout: Duration, force: bool) -> UnjoinRequest { UnjoinRequest { member, host, namespace, server, timeout, force } }
const _: fn(&UnjoinRequest) -> Vec<(Place, String)> = UnjoinRequest::planned;
implements!(UnjoinRequest: Clone + Debug + Send + Sync);

fn construct_unjoined(left: Vec<String>, was_member: bool) -> Unjoined { Unjoined { left, was_member } }
implements!(Unjoined: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn call_unjoin(a0: &Client, a1: Option<&Client>, a2: &UnjoinRequest, a3: &mut dyn FnMut(String)) -> impl Future<Output = Result<Unjoined, ControlError>> { mcdns_control::unjoin::unjoin(a0, a1, a2, a3) }

const _: fn(Client, Receiver<Leadership>, &str) -> KeptEndpoints = KeptEndpoints::new;
const _: fn(&KeptEndpoints) -> Option<String> = KeptEndpoints::not_here;
fn call_kept_endpoints_reconcile(a0: &KeptEndpoints, a1: Vec<(String, Vec<EndpointItem>)>) -> impl Future<Output = (Vec<String>, Option<String>)> + Send { KeptEndpoints::reconcile(a0, a1) }
fn call_kept_endpoints_reconcile_entries(a0: &KeptEndpoints, a1: Vec<(String, Vec<impl Serialize>)>) -> impl Future<Output = (Vec<String>, Option<String>)> { KeptEndpoints::reconcile_entries(a0, a1) }
implements!(KeptEndpoints: Clone + Send + Sync);

fn same_published_zone(x: &mcdns_control::writer::PublishedZone) { is::<PublishedZone>(x); }
const _: [f64; 8] = mcdns_control::writer::TIMES;

fn construct_times(counts: [u64; 9], sum: f64) -> Times { Times { counts, sum } }
implements!(Times: Clone + Copy + Debug + Default + PartialEq + Send + Sync);

fn same_urgency(x: &mcdns_control::writer::Urgency) { is::<Urgency>(x); }
fn same_writer_handle(x: &mcdns_control::writer::WriterHandle) { is::<WriterHandle>(x); }
fn same_writer_options(x: &mcdns_control::writer::WriterOptions) { is::<WriterOptions>(x); }
fn same_writer_report(x: &mcdns_control::writer::WriterReport) { is::<WriterReport>(x); }
const _: fn(Client, WriterOptions, Arc<dyn Desired>, Receiver<Leadership>, Recorder) -> WriterHandle = mcdns_control::writer::spawn;
