//! The public items of `mcdns_admin`.

use axum::response::IntoResponse;
use hickory_proto::op::{Message, ResponseCode};
use hickory_proto::rr::Record;
use mcdns_admin::{Access, Admin, AdminServer, ApiError, Buckets, Families, Family, Metrics, Page, Scope};
use mcdns_admin::answer::Received;
use mcdns_admin::cordon::CordonResponse;
use mcdns_admin::drain::{DrainChange, DrainPlan, DrainRequest, DrainResponse, DrainSource, DrainSummary, UndrainResponse};
use mcdns_admin::events::ChangeEvent;
use mcdns_admin::explain::{Answered, Changed, Explained, Question, RrsetText};
use mcdns_admin::names::{NameDetail, NameSummary, PoolSummary};
use mcdns_admin::overview::{Attention, ClusterStatus, ClusterSummary, Overview};
use mcdns_admin::plan::{PlanAnswer, PlanFormat, PlanQuery};
use mcdns_admin::publishers::{Publication, PublisherSummary};
use mcdns_admin::release::{Hold, ReleaseResponse};
use mcdns_admin::traffic::{ConditionSummary, PolicySummary, ProbeSummary};
use mcdns_api::token::Validity;
use mcdns_authority::Authority;
use mcdns_config::AdminSettings;
use mcdns_control::WriterReport;
use mcdns_control::delegate::Delegate;
use mcdns_control::drain::StoredDrain;
use mcdns_core::answer::Snapshot;
use mcdns_core::check::{Diagnostic, Finding, Severity};
use mcdns_core::clients::ClientMap;
use mcdns_core::dns::{OwnerName, RecordType, Ttl};
use mcdns_core::model::{ClusterName, Timestamp};
use mcdns_core::plan::Plan;
use mcdns_core::records::{Engine, Explanation, NameRouting, NameState, TrafficExplanation};
use mcdns_core::traffic::{AddressVerdict, Drain, Vote};
use mcdns_core::units::TimeSpan;
use mcdns_probe::Statistics;
use mcdns_publish::{PublishError, Publishing, ZoneReport};
use mcdns_runtime::{RuntimeHandle, Subscriber};
use mcdns_serve::{Condition, Server};
use mcdns_sources::kubernetes::Report;
use mcdns_sources::skydns::Releases;
use mcdns_sources::webhook::Counts;
use mcdns_state::Change;
use serde::{Deserialize, Serialize};
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::fmt::{Debug, Display};
use std::net::{IpAddr, TcpListener};
use std::sync::Arc;
use utoipa::ToSchema;
use crate::is;

const _: fn(&AdminSettings) -> Result<Access, String> = Access::new;
implements!(Access: Debug + Default + Send + Sync);

fn fields_admin(x: &Admin) { is::<Metrics>(&x.metrics); is::<bool>(&x.has_federation); is::<Option<Releases>>(&x.releases); is::<Access>(&x.access); is::<Option<Delegate>>(&x.host); is::<Arc<Authority>>(&x.authority); }
const _: fn(RuntimeHandle) -> prometheus::Result<Admin> = Admin::new;
const _: fn(Admin, TcpListener, &Server) -> std::io::Result<AdminServer> = Admin::serve;
implements!(Admin: Send + Sync);

implements!(AdminServer: Send + Subscriber + Sync);

fn fields_api_error(x: &ApiError) { is::<String>(&x.error); is::<Option<String>>(&x.parameter); is::<Option<String>>(&x.help); }
implements!(ApiError: Clone + Debug + DeserializeOwned + Display + Eq + IntoResponse + PartialEq + Send + Serialize + Sync + ToSchema);

fn construct_buckets<'a>(bounds: &'a [f64], counts: &'a [u64], sum: f64) -> Buckets<'a> { Buckets { bounds, counts, sum } }
fn traits_buckets<'r, 'a>(x: &'r Buckets<'a>) -> &'r (impl Clone + Copy + Debug + Send + Sync) { x }

fn call_families_counter<'this>(a0: &'this mut Families, a1: &str, a2: &str) -> Family<'this> { Families::counter(a0, a1, a2) }
fn call_families_gauge<'this>(a0: &'this mut Families, a1: &str, a2: &str) -> Family<'this> { Families::gauge(a0, a1, a2) }
fn call_families_histogram<'this>(a0: &'this mut Families, a1: &str, a2: &str) -> Family<'this> { Families::histogram(a0, a1, a2) }
implements!(Families: Debug + Default + Send + Sync);

fn call_family_value<'this, 'x>(a0: &'this mut Family<'x>, a1: &[(&str, &str)], a2: u64) -> &'this mut Family<'x> { <Family<'x>>::value(a0, a1, a2) }
fn call_family_buckets<'this, 'x>(a0: &'this mut Family<'x>, a1: &[(&str, &str)], a2: Buckets<'_>) -> &'this mut Family<'x> { <Family<'x>>::buckets(a0, a1, a2) }
fn traits_family<'r, 'a>(x: &'r Family<'a>) -> &'r (impl Debug + Send + Sync) { x }

fn call_metrics_add(a0: &mut Metrics, a1: impl Fn(&mut Families) + Send + Sync + 'static) { Metrics::add(a0, a1) }
implements!(Metrics: Send + Sync);

fn fields_page<T>(x: &Page<T>) { is::<Vec<T>>(&x.items); is::<usize>(&x.total); is::<Option<usize>>(&x.next_offset); }
fn traits_page<'r, T>(x: &'r Page<T>) -> &'r (impl Send) where T: Send { x }
fn traits_page_2<'r, T>(x: &'r Page<T>) -> &'r (impl Sync) where T: Sync { x }
fn traits_page_3<'r, T: Debug>(x: &'r Page<T>) -> &'r (impl Debug) { x }
fn traits_page_4<'r, T: Clone>(x: &'r Page<T>) -> &'r (impl Clone) { x }
fn traits_page_5<'r, T: PartialEq>(x: &'r Page<T>) -> &'r (impl PartialEq) { x }
fn traits_page_6<'r, T: Eq>(x: &'r Page<T>) -> &'r (impl Eq) { x }
fn traits_page_7<'r, T>(x: &'r Page<T>) -> &'r (impl Serialize) where T: Serialize { x }
fn traits_page_8<'r, 'de, T>(x: &'r Page<T>) -> &'r (impl Deserialize<'de>) where T: Deserialize<'de> { x }
fn traits_page_9<'r, T>(x: &'r Page<T>) -> &'r (impl ToSchema) where T: ToSchema { x }

fn match_scope(this: &Scope) { match this { Scope::Host | Scope::Replica => {} } }
implements!(Scope: Clone + Copy + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

use mcdns_admin::answer as _;
use mcdns_admin::authority_metrics as _;
use mcdns_admin::cordon as _;
use mcdns_admin::drain as _;
use mcdns_admin::events as _;
use mcdns_admin::explain as _;
use mcdns_admin::families as _;
use mcdns_admin::host_metrics as _;
use mcdns_admin::names as _;
use mcdns_admin::overview as _;
use mcdns_admin::plan as _;
use mcdns_admin::probe_metrics as _;
use mcdns_admin::publish_metrics as _;
use mcdns_admin::publishers as _;
use mcdns_admin::release as _;
use mcdns_admin::traffic as _;
use mcdns_admin::webhook_metrics as _;

fn construct_received(owner: OwnerName, ttl: Ttl, record_type: RecordType, data: String) -> Received { Received { owner, ttl, record_type, data } }
const _: fn(&Record) -> Result<Received, Box<dyn Error + Send + Sync>> = Received::read;
const _: fn(&Message) -> Result<Vec<Received>, Box<dyn Error + Send + Sync>> = Received::read_answers;
implements!(Received: Clone + Debug + Display + Eq + PartialEq + Send + Sync);

const _: &str = mcdns_admin::answer::UNREADABLE;
const _: fn(&Snapshot, Condition, &OwnerName, RecordType, Option<IpAddr>) -> Answered = mcdns_admin::answer::answer;
const _: fn(ResponseCode) -> String = mcdns_admin::answer::mnemonic;
const _: fn(&Authority, &Snapshot, &mut Families) = mcdns_admin::authority_metrics::collect_authority;

fn fields_cordon_response(x: &CordonResponse) { is::<Scope>(&x.scope); is::<String>(&x.message); is::<Vec<OwnerName>>(&x.emptied_names); }
const _: fn(&CordonResponse, &str) -> String = CordonResponse::text;
implements!(CordonResponse: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn match_drain_change(this: &DrainChange) { match this { DrainChange::Created | DrainChange::Updated | DrainChange::Unchanged => {} } }
implements!(DrainChange: Clone + Copy + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn construct_drain_plan(name: Arc<str>, spec: Drain, change: DrainChange) -> DrainPlan { DrainPlan { name, spec, change } }
implements!(DrainPlan: Clone + Debug + Send + Sync);

fn construct_drain_request(namespaces: String, records: String, to: Option<ClusterName>, over: Option<TimeSpan>, ttl: Option<Ttl>, dry_run: bool) -> DrainRequest { DrainRequest { namespaces, records, to, over, ttl, dry_run } }
const _: fn(&DrainRequest, &str, &Engine, &DrainSource) -> Result<DrainPlan, String> = DrainRequest::plan;
const _: fn(&DrainRequest, &str, Vec<DrainSummary>, &DrainSource) -> UndrainResponse = DrainRequest::select;
implements!(DrainRequest: Clone + Debug + Default + Send + Sync);
fn traits_drain_request<'r, 'de>(x: &'r DrainRequest) -> &'r (impl Deserialize<'de>) where DrainRequest: Default { x }

fn construct_drain_response(change: DrainChange, persistent: bool, drain: DrainSummary) -> DrainResponse { DrainResponse { change, persistent, drain } }
implements!(DrainResponse: Clone + Debug + DeserializeOwned + Send + Serialize + Sync + ToSchema);

fn match_drain_source(this: &DrainSource) { match this {
    DrainSource::Host | DrainSource::Admin => {}
    DrainSource::File { origin } => { is::<String>(origin); }
} }
const _: fn(&DrainSource) -> String = DrainSource::advice;
implements!(DrainSource: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn construct_drain_summary(name: Arc<str>, cluster: ClusterName, to: Option<ClusterName>, namespaces: BTreeSet<Arc<str>>, records: BTreeSet<Arc<str>>, over: String, source: DrainSource, phase: String, percent: u8, message: String, blocked: Vec<String>) -> DrainSummary { DrainSummary { name, cluster, to, namespaces, records, over, source, phase, percent, message, blocked } }
const _: fn(&Engine, &str, Option<Timestamp>) -> Option<DrainSummary> = DrainSummary::of;
const _: fn(&StoredDrain) -> Result<DrainSummary, String> = DrainSummary::stored;
const _: fn(&Engine, Option<Timestamp>) -> Vec<DrainSummary> = DrainSummary::all;
const _: fn(&DrainSummary) -> bool = DrainSummary::is_drained;
implements!(DrainSummary: Clone + Debug + DeserializeOwned + Display + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

const _: &str = mcdns_admin::drain::NOT_STARTED;

fn construct_undrain_response(removed: Vec<DrainSummary>, refused: Vec<DrainSummary>, remaining: Vec<DrainSummary>) -> UndrainResponse { UndrainResponse { removed, refused, remaining } }
implements!(UndrainResponse: Clone + Debug + Default + DeserializeOwned + Send + Serialize + Sync + ToSchema);

fn fields_change_event(x: &ChangeEvent) { is::<u64>(&x.generation); is::<BTreeSet<OwnerName>>(&x.names); is::<usize>(&x.omitted); is::<Option<String>>(&x.reason); }
implements!(ChangeEvent: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn construct_answered(asked: RecordType, rcode: String, records: Vec<String>) -> Answered { Answered { asked, rcode, records } }
implements!(Answered: Debug + DeserializeOwned + Send + Serialize + Sync + ToSchema);

fn construct_changed(at: Timestamp, generation: u64, apex: OwnerName, owner: OwnerName, before: Vec<RrsetText>, after: Vec<RrsetText>, reason: String) -> Changed { Changed { at, generation, apex, owner, before, after, reason } }
implements!(Changed: Debug + DeserializeOwned + From<&'static Change> + Send + Serialize + Sync + ToSchema);

fn construct_explained(answers: Vec<Answered>, explanation: Explanation, traffic: Option<TrafficExplanation>) -> Explained { Explained { answers, explanation, traffic } }
implements!(Explained: Debug + DeserializeOwned + Send + Serialize + Sync + ToSchema);

fn construct_question<'a>(name: &'a OwnerName, record_type: Option<RecordType>, client: Option<IpAddr>) -> Question<'a> { Question { name, record_type, client } }
fn traits_question<'r, 'a>(x: &'r Question<'a>) -> &'r (impl Clone + Copy + Debug + Send + Sync) { x }

fn same_rrset_text(x: &RrsetText) { is::<(RecordType, Ttl, Vec<String>)>(x); }
fn call_explained<'d>(a0: Question<'_>, a1: &Engine, a2: &Arc<ClientMap>, a3: bool, a4: Explanation, a5: impl IntoIterator<Item = &'d Diagnostic>) -> Explained { mcdns_admin::explain::explained(a0, a1, a2, a3, a4, a5) }
fn same_buckets<'a>(x: &mcdns_admin::families::Buckets<'a>) { is::<Buckets<'a>>(x); }
fn same_families(x: &mcdns_admin::families::Families) { is::<Families>(x); }
fn same_family<'a>(x: &mcdns_admin::families::Family<'a>) { is::<Family<'a>>(x); }
const _: fn(&Report, i64, &mut Families) = mcdns_admin::host_metrics::collect_sources;
const _: fn(&[(ClusterName, Validity)], &mut Families) = mcdns_admin::host_metrics::collect_tokens;
const _: fn(&WriterReport, &mut Families) = mcdns_admin::host_metrics::collect_writer;

fn fields_name_detail(x: &NameDetail) { is::<Vec<Answered>>(&x.answers); is::<Option<Explanation>>(&x.explanation); is::<Option<TrafficExplanation>>(&x.traffic); is::<Option<NameRouting>>(&x.routing); is::<Vec<Changed>>(&x.history); is::<Vec<Publication>>(&x.publishers); }
implements!(NameDetail: Debug + DeserializeOwned + Send + Serialize + Sync + ToSchema);

fn fields_name_summary(x: &NameSummary) { is::<String>(&x.name); is::<Option<String>>(&x.record); is::<Option<NameState>>(&x.state); is::<Option<String>>(&x.policy); is::<Vec<PoolSummary>>(&x.pools); }
implements!(NameSummary: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync + ToSchema);

fn fields_pool_summary(x: &PoolSummary) { is::<String>(&x.name); is::<f64>(&x.share); is::<bool>(&x.down); }
implements!(PoolSummary: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync + ToSchema);

fn fields_attention(x: &Attention) { is::<Severity>(&x.severity); is::<String>(&x.message); is::<String>(&x.link); }
implements!(Attention: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn match_cluster_status(this: &ClusterStatus) { match this {
    ClusterStatus::Cordoned | ClusterStatus::Down | ClusterStatus::InGrace | ClusterStatus::Draining | ClusterStatus::Drained | ClusterStatus::Degraded | ClusterStatus::Ready => {}
    _ => {}
} }
const _: fn(ClusterStatus) -> &'static str = ClusterStatus::label;
implements!(ClusterStatus: Clone + Copy + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn fields_cluster_summary(x: &ClusterSummary) { is::<String>(&x.name); is::<ClusterStatus>(&x.status); is::<String>(&x.health); is::<Option<String>>(&x.reason); is::<bool>(&x.cordoned); is::<Option<String>>(&x.region); is::<Vec<String>>(&x.availability_zones); is::<f64>(&x.share); is::<usize>(&x.records); is::<usize>(&x.records_down); is::<Vec<DrainSummary>>(&x.drains); }
implements!(ClusterSummary: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync + ToSchema);

fn fields_overview(x: &Overview) { is::<bool>(&x.ready); is::<bool>(&x.leader); is::<u64>(&x.generation); is::<usize>(&x.zones); is::<usize>(&x.names); is::<usize>(&x.healthy_names); is::<Vec<Attention>>(&x.attention); is::<Vec<ClusterSummary>>(&x.clusters); is::<BTreeMap<String, f64>>(&x.external_targets); }
implements!(Overview: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync + ToSchema);

fn construct_plan_answer(text: String, failed: Vec<String>, findings: bool) -> PlanAnswer { PlanAnswer { text, failed, findings } }
implements!(PlanAnswer: Debug + DeserializeOwned + Send + Serialize + Sync + ToSchema);

fn match_plan_format(this: &PlanFormat) { match this { PlanFormat::Text | PlanFormat::Json | PlanFormat::Markdown => {} } }
implements!(PlanFormat: Clone + Copy + Debug + Default + DeserializeOwned + Send + Serialize + Sync + ToSchema);

fn construct_plan_query(output: PlanFormat, to: Option<String>, checksum: Option<String>, force: bool) -> PlanQuery { PlanQuery { output, to, checksum, force } }
implements!(PlanQuery: Debug + Default + DeserializeOwned + Send + Serialize + Sync);

const _: fn(&[Plan], Vec<(String, OwnerName, PublishError)>, Vec<Finding>, PlanFormat) -> PlanAnswer = mcdns_admin::plan::rendered;
fn call_respond(a0: &RuntimeHandle, a1: &Publishing, a2: &PlanQuery) -> impl Future<Output = PlanAnswer> + Send { mcdns_admin::plan::respond(a0, a1, a2) }
const _: fn(&Statistics, &mut Families) = mcdns_admin::probe_metrics::collect_probes;
const _: fn(&[ZoneReport], &mut Families) = mcdns_admin::publish_metrics::collect_publishers;

fn fields_publication(x: &Publication) { is::<String>(&x.publisher); is::<String>(&x.state); is::<String>(&x.message); }
implements!(Publication: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn fields_publisher_summary(x: &PublisherSummary) { is::<String>(&x.publisher); is::<String>(&x.zone); is::<bool>(&x.leading); is::<String>(&x.state); is::<String>(&x.message); is::<usize>(&x.published); is::<usize>(&x.pending); is::<usize>(&x.held); is::<BTreeMap<String, String>>(&x.problems); is::<Option<String>>(&x.last_error); }
implements!(PublisherSummary: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn fields_hold(x: &Hold) { is::<String>(&x.checksum); is::<String>(&x.kind); is::<String>(&x.message); is::<Vec<String>>(&x.objects); }
implements!(Hold: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn fields_release_response(x: &ReleaseResponse) { is::<String>(&x.message); }
implements!(ReleaseResponse: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn fields_condition_summary(x: &ConditionSummary) { is::<String>(&x.condition_type); is::<bool>(&x.status); is::<String>(&x.reason); is::<String>(&x.message); }
implements!(ConditionSummary: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn fields_policy_summary(x: &PolicySummary) { is::<String>(&x.namespace); is::<String>(&x.name); is::<Vec<String>>(&x.records); is::<Vec<ConditionSummary>>(&x.conditions); }
implements!(PolicySummary: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn fields_probe_summary(x: &ProbeSummary) { is::<String>(&x.target); is::<String>(&x.protocol); is::<Option<String>>(&x.host); is::<Option<String>>(&x.path); is::<String>(&x.interval); is::<AddressVerdict>(&x.verdict); is::<String>(&x.reason); is::<Vec<Vote>>(&x.votes); }
implements!(ProbeSummary: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

const _: fn(&Counts, usize, &mut Families) = mcdns_admin::webhook_metrics::collect_webhook;
