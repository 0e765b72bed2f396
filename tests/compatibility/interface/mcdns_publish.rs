//! The public items of `mcdns_publish`.

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use mcdns_core::check::Diagnostic;
use mcdns_core::dns::{OwnerName, RecordType, Ttl};
use mcdns_core::model::{NamespacedName, Timestamp};
use mcdns_core::plan::{Change, CurrentZone, Group, GuardOptions, HeldChanges, ManagerId, Mark, Plan, PlanOptions, RecordSet, RoutedSet, Skipped, Standing, WantedName};
use mcdns_core::records::{ChangedNames, DrainedNames, EmptyLevels, Engine, NamePolicy, Update};
use mcdns_publish::{Applied, ApplyReport, Batch, Capabilities, Destination, Drift, EngineSource, EngineView, Leadership, Limitation, Limitations, Neighbour, Outcome, Overlap, PublishError, PublishedCondition, PublishedZone, Publisher, Publishing, QuarantineReport, Quarantined, ReadName, ReportChanges, Retry, Reviewed, RoutedName, Scope, Step, Timing, Translation, Unpublishable, WantedSource, WithEngine, ZoneHandle, ZoneReport, ZoneStore};
use mcdns_publish::battery::{Factory, Failures, RoutedRecords, Subject, Trouble, Wishes};
use mcdns_publish::ownership::{MarkPlaces, MarkStep, Naming, NamingError, Seal, SealError, TxtRegistry, TxtSettings};
use serde::{Deserialize, Serialize};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::fmt::{Debug, Display};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::sync::watch::Receiver;
use crate::is;

fn construct_applied(done: BTreeMap<OwnerName, Option<Standing>>, refused: BTreeMap<OwnerName, String>, unknown: BTreeMap<OwnerName, String>, left: BTreeSet<OwnerName>, error: Option<PublishError>, receipts: Vec<String>, calls: usize) -> Applied { Applied { done, refused, unknown, left, error, receipts, calls } }
implements!(Applied: Clone + Debug + Default + Send + Sync);

fn construct_apply_report(outcomes: BTreeMap<OwnerName, Outcome>, receipt: Option<String>) -> ApplyReport { ApplyReport { outcomes, receipt } }
fn call_apply_report_all_done(a0: &Batch, a1: impl Fn(&Change) -> Option<Standing>) -> ApplyReport { ApplyReport::all_done(a0, a1) }
implements!(ApplyReport: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_batch(apex: OwnerName, manager: ManagerId, changes: Vec<Change>, leadership: Arc<dyn Leadership>) -> Batch { Batch { apex, manager, changes, leadership } }
implements!(Batch: Clone + Debug + Send + Sync);

fn construct_capabilities(types: BTreeSet<RecordType>, alias: bool, identifiers: bool, wildcard: bool, apex_ns: bool, soa: bool, apex: bool, max_groups: usize, max_records: Option<usize>) -> Capabilities { Capabilities { types, alias, identifiers, wildcard, apex_ns, soa, apex, max_groups, max_records } }
fn call_capabilities_plain(a0: impl IntoIterator<Item = RecordType>) -> Capabilities { Capabilities::plain(a0) }
const _: fn(&Capabilities, WantedName) -> Result<Option<WantedName>, Unpublishable> = Capabilities::fit;
implements!(Capabilities: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_destination(publisher: Arc<dyn Publisher>, zones: Vec<OwnerName>, beside: Vec<Neighbour>, options: PlanOptions, empty_levels: EmptyLevels) -> Destination { Destination { publisher, zones, beside, options, empty_levels } }
fn call_destination_neighbours(a0: &Destination) -> impl Iterator<Item = Neighbour> { Destination::neighbours(a0) }
implements!(Destination: Clone + Send + Sync);

fn match_drift(this: &Drift) { match this {
    Drift::Zone => {}
    Drift::Name(a0) => { is::<OwnerName>(a0); }
} }
implements!(Drift: Clone + Debug + Eq + PartialEq + Send + Sync);

const _: fn(WithEngine, EmptyLevels) -> EngineSource = EngineSource::new;
implements!(EngineSource: Clone + Send + Sync + WantedSource);

fn construct_engine_view<'e>(a0: &'e Engine, a1: EmptyLevels) -> EngineView<'e> { EngineView(a0, a1) }
fn call_engine_view_all<'x>(a0: EngineView<'x>, a1: &OwnerName) -> Option<Vec<WantedName>> { <EngineView<'x>>::all(a0, a1) }
fn call_engine_view_some<'x>(a0: EngineView<'x>, a1: &OwnerName, a2: &BTreeSet<OwnerName>) -> Option<Vec<WantedName>> { <EngineView<'x>>::some(a0, a1, a2) }
fn call_engine_view_routed<'x>(a0: EngineView<'x>, a1: &OwnerName, a2: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> { <EngineView<'x>>::routed(a0, a1, a2) }
fn traits_engine_view<'r, 'e>(x: &'r EngineView<'e>) -> &'r (impl Clone + Copy + Debug + Send + Sync) { x }

impl Leadership for crate::Minimal {
    fn holds(&self) -> bool { loop {} }
    fn until(&self, _: bool) -> BoxFuture<'_, ()> { loop {} }
}
fn supertraits_leadership<X: Leadership>(x: X) -> impl Send + Sync { x }
fn object_leadership(_: &dyn Leadership) {}
implements!(Receiver<bool>: Leadership);

fn construct_limitation(policy: NamespacedName, output: String, message: String) -> Limitation { Limitation { policy, output, message } }
const _: fn(&Limitation) -> String = Limitation::summary;
const _: fn(&Limitation) -> Diagnostic = Limitation::finding;
implements!(Limitation: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync);

fn call_limitations_at<'a>(a0: &Limitations, a1: impl IntoIterator<Item = &'a OwnerName>) -> BTreeSet<Limitation> { Limitations::at(a0, a1) }
const _: fn(&Limitations) -> BTreeSet<Limitation> = Limitations::all;
implements!(Limitations: Clone + Debug + Default + Send + Sync);

fn construct_neighbour(apex: OwnerName, publisher: Arc<dyn Publisher>) -> Neighbour { Neighbour { apex, publisher } }
implements!(Neighbour: Clone + Send + Sync);

fn match_outcome(this: &Outcome) { match this {
    Outcome::Done(a0) => { is::<Option<Box<Standing>>>(a0); }
    Outcome::Refused(a0) => { is::<String>(a0); }
    Outcome::Unknown(a0) => { is::<String>(a0); }
    Outcome::Left(a0) => { is::<PublishError>(a0); }
} }
implements!(Outcome: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_overlap(this: &Overlap) { match this { Overlap::Nothing | Overlap::Perhaps | Overlap::All => {} } }
implements!(Overlap: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn match_publish_error(this: &PublishError) { match this {
    PublishError::NotLeader => {}
    PublishError::Throttled { after, words } => { is::<Option<Duration>>(after); is::<String>(words); }
    PublishError::Unavailable { words } => { is::<String>(words); }
    PublishError::Denied { words } => { is::<String>(words); }
    PublishError::NoZone { apex, words } => { is::<OwnerName>(apex); is::<String>(words); }
    PublishError::Refused { group, words } => { is::<Option<OwnerName>>(group); is::<String>(words); }
    PublishError::Conflict { words } => { is::<String>(words); }
    PublishError::Garbage { words } => { is::<String>(words); }
} }
const _: fn(&PublishError) -> Retry = PublishError::retry;
const _: fn(&PublishError) -> bool = PublishError::leaves_doubt;
const _: fn(&PublishError) -> &'static str = PublishError::kind;
implements!(PublishError: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);

fn construct_published_condition(status: &'static str, reason: &'static str, message: String) -> PublishedCondition { PublishedCondition { status, reason, message } }
implements!(PublishedCondition: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync);

const _: fn(&mut PublishedZone) = PublishedZone::forget;
const _: fn(&mut PublishedZone, OwnerName) = PublishedZone::doubt;
const _: fn(&PublishedZone) -> bool = PublishedZone::needs_reading;
const _: fn(&PublishedZone, &OwnerName) -> bool = PublishedZone::is_known;
fn call_published_zone_begin_reading(a0: &mut PublishedZone) -> impl Future<Output = Result<CurrentZone, PublishError>> + Send + 'static { PublishedZone::begin_reading(a0) }
fn call_published_zone_begin_preview(a0: &mut PublishedZone) -> impl Future<Output = Result<CurrentZone, PublishError>> + Send + 'static { PublishedZone::begin_preview(a0) }
fn call_published_zone_preview_of(a0: &mut PublishedZone, a1: &dyn WantedSource, a2: Result<CurrentZone, PublishError>, a3: Timestamp) -> impl Future<Output = Result<Plan, PublishError>> + Send { PublishedZone::preview_of(a0, a1, a2, a3) }
fn call_published_zone_compare(a0: &mut PublishedZone, a1: &dyn WantedSource, a2: Result<CurrentZone, PublishError>, a3: Timestamp) -> impl Future<Output = Step> + Send { PublishedZone::compare(a0, a1, a2, a3) }
fn call_published_zone_holds(a0: &PublishedZone, a1: &dyn WantedSource, a2: &BTreeSet<OwnerName>) -> impl Future<Output = bool> + Send { PublishedZone::holds(a0, a1, a2) }
const _: fn(Arc<dyn Publisher>, ManagerId, OwnerName, PlanOptions, GuardOptions, Arc<dyn Leadership>) -> PublishedZone = PublishedZone::new;
fn call_published_zone_beside(a0: PublishedZone, a1: impl IntoIterator<Item = Neighbour>) -> PublishedZone { PublishedZone::beside(a0, a1) }
const _: fn(&PublishedZone) -> &OwnerName = PublishedZone::apex;
const _: fn(&PublishedZone) -> &Arc<dyn Publisher> = PublishedZone::publisher;
const _: fn(&PublishedZone) -> &Arc<dyn Leadership> = PublishedZone::leadership;
const _: fn(&PublishedZone) -> &Plan = PublishedZone::last_plan;
const _: fn(&PublishedZone) -> &Limitations = PublishedZone::limitations;
fn call_published_zone_maintain(a0: &PublishedZone) -> impl Future<Output = bool> + Send { PublishedZone::maintain(a0) }
const _: fn(&PublishedZone) -> &BTreeMap<OwnerName, Quarantined> = PublishedZone::quarantine;
const _: fn(&PublishedZone) -> Option<&CurrentZone> = PublishedZone::current;
const _: fn(&PublishedZone) -> Option<Timestamp> = PublishedZone::next_retry;
const _: fn(&PublishedZone, Timestamp) -> BTreeSet<OwnerName> = PublishedZone::due;
const _: fn(&mut PublishedZone, &str) = PublishedZone::release;
const _: fn(&mut PublishedZone, &str) = PublishedZone::withdraw;
fn call_published_zone_note_causes(a0: &mut PublishedZone, a1: impl IntoIterator<Item = (OwnerName, Arc<str>)>) { PublishedZone::note_causes(a0, a1) }
fn call_published_zone_fill_causes(a0: &mut PublishedZone, a1: impl IntoIterator<Item = (OwnerName, Arc<str>)>) { PublishedZone::fill_causes(a0, a1) }
fn call_published_zone_preview(a0: &PublishedZone, a1: &dyn WantedSource, a2: Timestamp) -> impl Future<Output = Result<Plan, PublishError>> + Send { PublishedZone::preview(a0, a1, a2) }
fn call_published_zone_converge(a0: &mut PublishedZone, a1: &dyn WantedSource, a2: Scope, a3: Timestamp) -> impl Future<Output = Step> + Send { PublishedZone::converge(a0, a1, a2, a3) }
fn call_published_zone_apply_reviewed(a0: &mut PublishedZone, a1: &dyn WantedSource, a2: &str, a3: bool, a4: Timestamp) -> impl Future<Output = Result<Option<Step>, PublishError>> + Send { PublishedZone::apply_reviewed(a0, a1, a2, a3, a4) }
implements!(PublishedZone: Send + Sync);

impl Publisher for crate::Minimal {
    fn name(&self) -> &str { loop {} }
    fn capabilities(&self) -> &Capabilities { loop {} }
    fn translate(&self, _: &WantedName) -> Result<Group, Unpublishable> { loop {} }
    fn zones(&self) -> BoxFuture<'_, Result<Vec<OwnerName>, PublishError>> { loop {} }
    fn read<'a>(&'a self, _: &'a OwnerName) -> BoxFuture<'a, Result<CurrentZone, PublishError>> { loop {} }
    fn apply<'a>(&'a self, _: &'a Batch) -> BoxFuture<'a, Result<ApplyReport, PublishError>> { loop {} }
}
impl Publisher for crate::Complete {
    fn name(&self) -> &str { loop {} }
    fn capabilities(&self) -> &Capabilities { loop {} }
    fn translate(&self, _: &WantedName) -> Result<Group, Unpublishable> { loop {} }
    fn prepare<'a>(&'a self, _: &'a OwnerName, _: &'a [WantedName]) -> BoxFuture<'a, Result<(), PublishError>> { loop {} }
    fn translate_routed(&self, _: &RoutedName) -> Result<Translation, Unpublishable> { loop {} }
    fn limitations(&self, _: &RoutedName) -> Vec<String> { loop {} }
    fn prepare_routed<'a>(&'a self, _: &'a OwnerName, _: &'a [RoutedName]) -> BoxFuture<'a, Result<(), PublishError>> { loop {} }
    fn zones(&self) -> BoxFuture<'_, Result<Vec<OwnerName>, PublishError>> { loop {} }
    fn store<'a>(&'a self, _: &'a OwnerName) -> BoxFuture<'a, Result<ZoneStore, PublishError>> { loop {} }
    fn servers<'a>(&'a self, _: &'a OwnerName) -> BoxFuture<'a, Result<Option<Vec<OwnerName>>, PublishError>> { loop {} }
    fn read<'a>(&'a self, _: &'a OwnerName) -> BoxFuture<'a, Result<CurrentZone, PublishError>> { loop {} }
    fn read_name<'a>(&'a self, _: &'a OwnerName, _: &'a OwnerName) -> BoxFuture<'a, Result<ReadName, PublishError>> { loop {} }
    fn apply<'a>(&'a self, _: &'a Batch) -> BoxFuture<'a, Result<ApplyReport, PublishError>> { loop {} }
    fn verify<'a>(&'a self, _: &'a OwnerName, _: &'a str) -> BoxFuture<'a, Result<(), PublishError>> { loop {} }
    fn maintain<'a>(&'a self, _: &'a OwnerName, _: &'a CurrentZone, _: &'a dyn Leadership) -> BoxFuture<'a, bool> { loop {} }
    fn changes<'a>(&'a self, _: &'a OwnerName) -> Option<BoxStream<'a, Result<Drift, PublishError>>> { loop {} }
}
fn supertraits_publisher<X: Publisher>(x: X) -> impl Send + Sync + 'static { x }
fn object_publisher(_: &dyn Publisher) {}

const _: fn(Vec<Destination>, &ManagerId, &WithEngine, &Arc<dyn Leadership>, GuardOptions, Timing) -> Publishing = Publishing::start;
fn call_publishing_start_with(a0: Vec<Destination>, a1: &ManagerId, a2: impl Fn(EmptyLevels) -> Arc<dyn WantedSource>, a3: &Arc<dyn Leadership>, a4: GuardOptions, a5: Timing) -> Publishing { Publishing::start_with(a0, a1, a2, a3, a4, a5) }
const _: fn(&Publishing, &Engine, &Update) = Publishing::observed;
const _: fn(&Publishing) = Publishing::compare;
fn call_publishing_plans(a0: &Publishing, a1: Option<&str>) -> impl Future<Output = (Vec<Plan>, Vec<(String, OwnerName, PublishError)>)> + Send { Publishing::plans(a0, a1) }
fn call_publishing_apply(a0: &Publishing, a1: Option<&str>, a2: &str, a3: bool) -> impl Future<Output = Reviewed> + Send { Publishing::apply(a0, a1, a2, a3) }
const _: fn(&Publishing, &BTreeMap<OwnerName, &str>) = Publishing::offer;
fn call_publishing_in_force(a0: &Publishing, a1: &DrainedNames) -> impl Future<Output = Ttl> + Send + use<> { Publishing::in_force(a0, a1) }
const _: fn(&Publishing, &BTreeMap<OwnerName, Vec<OwnerName>>) -> BTreeSet<Limitation> = Publishing::limitations;
const _: fn(&Publishing) -> Vec<ZoneReport> = Publishing::reports;
const _: fn(&Publishing) -> ReportChanges = Publishing::changes;
const _: fn(&Publishing, &BTreeMap<OwnerName, Vec<OwnerName>>) -> BTreeMap<String, PublishedCondition> = Publishing::conditions;
const _: fn(&Publishing, &OwnerName) -> BTreeMap<String, PublishedCondition> = Publishing::zone_conditions;
implements!(Publishing: Debug + Default + Send + Sync);

fn construct_quarantine_report(owner: OwnerName, words: String, attempts: u32, retry_in: i64) -> QuarantineReport { QuarantineReport { owner, words, attempts, retry_in } }
implements!(QuarantineReport: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync);

fn fields_quarantined(x: &Quarantined) { is::<String>(&x.words); is::<u32>(&x.attempts); is::<Timestamp>(&x.until); }
implements!(Quarantined: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_read_name(this: &ReadName) { match this {
    ReadName::Costly => {}
    ReadName::Standing(a0) => { is::<Option<Box<Standing>>>(a0); }
} }
implements!(ReadName: Clone + Debug + Eq + PartialEq + Send + Sync);

fn call_report_changes_changed(a0: &mut ReportChanges) -> impl Future<Output = ()> + Send { ReportChanges::changed(a0) }
implements!(ReportChanges: Debug + Send + Sync);

fn match_retry(this: &Retry) { match this {
    Retry::Now | Retry::Slowly | Retry::Differently | Retry::WhenLeading => {}
    Retry::After(a0) => { is::<Duration>(a0); }
} }
implements!(Retry: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn match_reviewed(this: &Reviewed) { match this {
    Reviewed::Outdated => {}
    Reviewed::Applied(a0) => { is::<Step>(a0); }
    Reviewed::Failed(a0) => { is::<PublishError>(a0); }
} }
implements!(Reviewed: Clone + Debug + Send + Sync);

fn construct_routed_name(wanted: WantedName, routed: Vec<RoutedSet>, policy: Option<Arc<NamePolicy>>) -> RoutedName { RoutedName { wanted, routed, policy } }
const _: fn(&RoutedName) -> bool = RoutedName::is_empty;
const _: fn(&RoutedName) -> WantedName = RoutedName::unrouted;
const _: fn(&RoutedName) -> Result<Group, Unpublishable> = RoutedName::routed_sets;
implements!(RoutedName: Clone + Debug + Eq + From<WantedName> + PartialEq + Send + Sync);

fn match_scope(this: &Scope) { match this {
    Scope::Zone => {}
    Scope::Names(a0) => { is::<BTreeSet<OwnerName>>(a0); }
} }
implements!(Scope: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_step(done: usize, again: BTreeSet<OwnerName>, error: Option<PublishError>, receipts: Vec<String>, calls: usize) -> Step { Step { done, again, error, receipts, calls } }
implements!(Step: Clone + Debug + Default + Send + Sync);

fn construct_timing(compare_every: Duration, first_wait: Duration, slow_wait: Duration, last_wait: Duration) -> Timing { Timing { compare_every, first_wait, slow_wait, last_wait } }
implements!(Timing: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_translation(group: Group, ignored: Vec<String>) -> Translation { Translation { group, ignored } }
implements!(Translation: Clone + Debug + Eq + From<Group> + PartialEq + Send + Sync);

fn construct_unpublishable(a0: String) -> Unpublishable { Unpublishable(a0) }
implements!(Unpublishable: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);

impl WantedSource for crate::Minimal {
    fn wanted_names(&self, _: &OwnerName) -> Option<Vec<WantedName>> { loop {} }
    fn wanted_name(&self, _: &OwnerName, _: &OwnerName) -> Option<Option<WantedName>> { loop {} }
}
impl WantedSource for crate::Complete {
    fn wanted_names(&self, _: &OwnerName) -> Option<Vec<WantedName>> { loop {} }
    fn wanted_name(&self, _: &OwnerName, _: &OwnerName) -> Option<Option<WantedName>> { loop {} }
    fn wanted_of(&self, _: &OwnerName, _: &BTreeSet<OwnerName>) -> Option<Vec<WantedName>> { loop {} }
    fn routed_names(&self, _: &OwnerName, _: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> { loop {} }
    fn withdrawn_names(&self, _: &BTreeSet<OwnerName>) -> BTreeSet<OwnerName> { loop {} }
    fn incomplete(&self) -> Option<String> { loop {} }
    fn untold_causes(&self) -> BTreeMap<OwnerName, Arc<str>> { loop {} }
}
fn supertraits_wanted_source<X: WantedSource>(x: X) -> impl Send + Sync + 'static { x }
fn object_wanted_source(_: &dyn WantedSource) {}
implements!(RoutedRecords: WantedSource);
implements!(Wishes: WantedSource);

fn same_with_engine(x: &WithEngine) { is::<Arc<dyn Fn(&mut dyn FnMut(&Engine)) + Send + Sync>>(x); }

const _: fn(&ZoneHandle, &ChangedNames) = ZoneHandle::changed;
const _: fn(&ZoneHandle) = ZoneHandle::compare;
const _: fn(&ZoneHandle, &str) = ZoneHandle::release;
const _: fn(&ZoneHandle, Option<&str>) = ZoneHandle::offer;
fn call_zone_handle_preview(a0: &ZoneHandle) -> impl Future<Output = Result<Plan, PublishError>> + Send { ZoneHandle::preview(a0) }
fn call_zone_handle_apply_reviewed(a0: &ZoneHandle, a1: &str, a2: bool) -> impl Future<Output = Reviewed> + Send { ZoneHandle::apply_reviewed(a0, a1, a2) }
fn call_zone_handle_in_force(a0: &ZoneHandle, a1: BTreeSet<OwnerName>) -> impl Future<Output = ()> + Send { ZoneHandle::in_force(a0, a1) }
const _: fn(&ZoneHandle) -> Receiver<ZoneReport> = ZoneHandle::report;
implements!(ZoneHandle: Clone + Debug + Send + Sync);

fn construct_zone_report(publisher: String, zone: OwnerName, leading: bool, in_sync: bool, pending: usize, published: usize, quarantined: Vec<QuarantineReport>, held: Vec<HeldChanges>, skipped: Vec<Skipped>, last_error: Option<String>, last_error_kind: Option<&'static str>, changes: u64, calls: u64, comparisons: u64) -> ZoneReport { ZoneReport { publisher, zone, leading, in_sync, pending, published, quarantined, held, skipped, last_error, last_error_kind, changes, calls, comparisons } }
fn call_zone_report_condition<'a>(a0: &ZoneReport, a1: impl IntoIterator<Item = &'a OwnerName>) -> PublishedCondition { ZoneReport::condition(a0, a1) }
const _: fn(&ZoneReport) -> PublishedCondition = ZoneReport::zone_condition;
const _: fn(&ZoneReport) -> BTreeSet<&OwnerName> = ZoneReport::troubled;
implements!(ZoneReport: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync);

fn construct_zone_store(id: String, private: bool) -> ZoneStore { ZoneStore { id, private } }
implements!(ZoneStore: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn call_apply_changes(a0: &dyn Publisher, a1: &OwnerName, a2: &ManagerId, a3: &Arc<dyn Leadership>, a4: Vec<Change>) -> impl Future<Output = Applied> + Send { mcdns_publish::apply_changes(a0, a1, a2, a3, a4) }
use mcdns_publish::battery as _;
use mcdns_publish::ownership as _;
fn call_read_section<T: DeserializeOwned + Default>(a0: &Value, a1: &[(&str, &str)]) -> (T, Vec<String>) { mcdns_publish::read_section::<T>(a0, a1) }
const _: fn(PublishedZone, Arc<dyn WantedSource>, Arc<Semaphore>, Timing) -> ZoneHandle = mcdns_publish::start;
fn same_factory<'a>(x: &Factory<'a>) { is::<&'a (dyn Fn() -> BoxFuture<'static, Box<dyn Subject>> + Sync)>(x); }

fn construct_failures(a0: Vec<String>) -> Failures { Failures(a0) }
implements!(Failures: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);

const _: fn(&OwnerName, &[&str]) -> Result<RoutedRecords, String> = RoutedRecords::of;
implements!(RoutedRecords: Clone + Debug + Default + Send + Sync);

impl Subject for crate::Minimal {
    fn apex(&self) -> OwnerName { loop {} }
    fn publisher(&self, _: &ManagerId) -> Arc<dyn Publisher> { loop {} }
    fn put_foreign<'a>(&'a self, _: &'a OwnerName, _: RecordSet) -> BoxFuture<'a, bool> { loop {} }
    fn sets<'a>(&'a self, _: &'a OwnerName) -> BoxFuture<'a, Vec<RecordSet>> { loop {} }
}
impl Subject for crate::Complete {
    fn apex(&self) -> OwnerName { loop {} }
    fn publisher(&self, _: &ManagerId) -> Arc<dyn Publisher> { loop {} }
    fn put_foreign<'a>(&'a self, _: &'a OwnerName, _: RecordSet) -> BoxFuture<'a, bool> { loop {} }
    fn sets<'a>(&'a self, _: &'a OwnerName) -> BoxFuture<'a, Vec<RecordSet>> { loop {} }
    fn fail(&self, _: usize, _: Trouble) -> bool { loop {} }
    fn poison(&self, _: &OwnerName, _: bool) -> bool { loop {} }
    fn calls(&self) -> Option<usize> { loop {} }
    fn many(&self) -> usize { loop {} }
}
fn supertraits_subject<X: Subject>(x: X) -> impl Send + Sync { x }
fn object_subject(_: &dyn Subject) {}

fn match_trouble(this: &Trouble) { match this { Trouble::Fails | Trouble::Crash | Trouble::Throttled => {} } }
implements!(Trouble: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn construct_wishes(a0: BTreeMap<OwnerName, WantedName>) -> Wishes { Wishes(a0) }
const _: fn(&OwnerName, &[&str]) -> Result<Wishes, String> = Wishes::of;
const _: fn(&mut Wishes, WantedName) = Wishes::add;
implements!(Wishes: Clone + Debug + Default + Send + Sync);

fn call_random_zone(a0: &OwnerName, a1: u64, a2: usize, a3: impl Fn(RecordType) -> bool) -> Wishes { mcdns_publish::battery::random_zone(a0, a1, a2, a3) }
fn call_run(a0: Factory<'_>) -> impl Future<Output = Result<(), Failures>> + Send { mcdns_publish::battery::run(a0) }
const _: fn(&OwnerName, &str) -> Result<WantedName, String> = mcdns_publish::battery::wish;
const _: [RecordType; 10] = mcdns_publish::ownership::KNOWN_TYPES;

fn construct_mark_places(written: BTreeSet<OwnerName>, others: BTreeSet<OwnerName>) -> MarkPlaces { MarkPlaces { written, others } }
implements!(MarkPlaces: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_mark_step(write: Vec<Mark>, keep: Vec<Mark>, remove: Vec<Mark>) -> MarkStep { MarkStep { write, keep, remove } }
implements!(MarkStep: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

const _: fn(&str, &str, Option<&str>) -> Result<Naming, NamingError> = Naming::new;
const _: fn() -> Naming = Naming::own_label;
const _: fn(&Naming, &str, RecordType) -> String = Naming::encode;
const _: fn(&Naming, &str) -> String = Naming::encode_old;
const _: fn(&Naming, &str) -> Option<(String, Option<RecordType>)> = Naming::decode;
implements!(Naming: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_naming_error(this: &NamingError) { match this { NamingError::BothAffixes => {} } }
implements!(NamingError: Clone + Copy + Debug + Display + Eq + Error + PartialEq + Send + Sync);

const _: fn(&str) -> Result<Seal, SealError> = Seal::parse;
const _: fn(&Seal, &str) -> Result<String, SealError> = Seal::seal;
const _: fn(&Seal, &str) -> Option<String> = Seal::open;
implements!(Seal: Debug + Send + Sync);

fn match_seal_error(this: &SealError) { match this { SealError::BadKey | SealError::NoRandom => {} } }
implements!(SealError: Clone + Copy + Debug + Display + Eq + Error + PartialEq + Send + Sync);

const _: fn(ManagerId) -> TxtRegistry = TxtRegistry::new;
const _: fn(TxtRegistry, Naming) -> TxtRegistry = TxtRegistry::writing;
const _: fn(TxtRegistry, Naming) -> TxtRegistry = TxtRegistry::reading;
const _: fn(TxtRegistry, Seal, bool) -> TxtRegistry = TxtRegistry::sealed;
const _: fn(TxtRegistry, &str) -> TxtRegistry = TxtRegistry::formerly;
fn call_txt_registry_read(a0: &TxtRegistry, a1: &OwnerName, a2: impl IntoIterator<Item = (OwnerName, RecordSet)>) -> CurrentZone { TxtRegistry::read(a0, a1, a2) }
const _: fn(&TxtRegistry, &OwnerName, Option<&Standing>, Option<&Group>) -> Result<MarkStep, Unpublishable> = TxtRegistry::step;
const _: fn(&TxtRegistry, &OwnerName, &OwnerName, &[RecordSet]) -> MarkPlaces = TxtRegistry::mark_places;
const _: fn(&TxtRegistry, &OwnerName, &OwnerName) -> BTreeSet<OwnerName> = TxtRegistry::written_places;
const _: fn(&TxtRegistry, &OwnerName, &Group) -> Result<Vec<Mark>, Unpublishable> = TxtRegistry::marks;
implements!(TxtRegistry: Debug + Send + Sync);

fn construct_txt_settings(prefix: String, suffix: String, wildcard_replacement: String, write: bool, former_owners: Vec<String>, key_file: Option<PathBuf>, encrypt: bool) -> TxtSettings { TxtSettings { prefix, suffix, wildcard_replacement, write, former_owners, key_file, encrypt } }
const _: fn(&TxtSettings, ManagerId) -> Result<TxtRegistry, String> = TxtSettings::registry;
implements!(TxtSettings: Clone + Debug + Default + Eq + PartialEq + Send + Sync);
fn traits_txt_settings<'r, 'de>(x: &'r TxtSettings) -> &'r (impl Deserialize<'de>) where TxtSettings: Default { x }

const _: fn(&BTreeMap<String, String>) -> String = mcdns_publish::ownership::labels_text;
fn call_ownable_types() -> impl Iterator<Item = RecordType> { mcdns_publish::ownership::ownable_types() }
const _: fn(&str) -> Option<BTreeMap<String, String>> = mcdns_publish::ownership::parse_labels;
