//! The public items of `mcdns_core`.

use ipnet::IpNet;
use mcdns_core::answer::{AuthoritativeZone, Chooser, Claim, ClientView, Climb, Elsewhere, EncodedPool, EncodedRrset, Entry, Generation, Levels, Miss, Negative, OtherQuestion, OtherZone, Outcome, Part, Patch, PatchError, PoolShare, QueryName, RecordRef, Requester, Signers, Snapshot, Soa, Steered, SteeringTable, Views, Window, Zone, ZoneCursor, ZoneDifference, ZonePatch, ZoneRecord, ZoneSigner};
use mcdns_core::check::{Diagnostic, Finding, FindingCode, LimitedFindings, OneLine, Place, Severity};
use mcdns_core::check::delegation::{NameServers, ParentSays, ServerSays, SoaAnswer, ZoneSays};
use mcdns_core::check::zone::ZoneContents;
use mcdns_core::clients::{ClientMap, ClientNetwork, ClientOptions, Coordinates, GeoTable, GeoTableBuilder, Member, Proximity};
use mcdns_core::discovery::{Acceptance, AnnotatedService, Annotations, ClusterSetOptions, DiscoveryOptions, EarlierAttachment, FlomeshBalancing, FlomeshFact, FlomeshTarget, Gateway, GatewayFact, HeadlessPod, ImportedPort, ImportedSlice, IngressFact, Inventories, Inventory, InventoryOptions, KarmadaBinding, KarmadaFact, KarmadaMembers, KarmadaService, KarmadaStatus, Listener, ListenerSet, McsFact, NacosFact, NacosInstance, NodeAddresses, Parent, ParentRef, Route, RouteNamespaces, RouteRules, ServiceFact, ServiceType, SliceFact, SourceKind, WorkloadKind, WorkloadRef};
use mcdns_core::dns::{HostNameError, NameError, NameRef, OwnerName, RdataError, RecordType, RecordTypeError, Rrset, Serial, Ttl};
use mcdns_core::dns::master::{Included, Record};
use mcdns_core::health::{Health, Monitor, ProbeOutcome, Thresholds, VerdictCondition};
use mcdns_core::model::{ClusterFact, ClusterName, Condition, ConditionStatus, DomainFact, DomainRules, Endpoint, EndpointsFact, Extension, ExtensionKind, Fact, ForeignRrset, HostAddressesFact, HostWord, IngressFacts, IngressRecordFact, InvalidRule, Kind, LabelOperator, LabelRequirement, LabelSelector, LoadBalancerItem, Locality, MemberFacts, Model, NamespaceRule, NamespacedName, NodeFact, Object, ObjectKey, ObjectRef, Observation, Origin, PlacementFact, RecordFacts, RecordKey, RecordKind, Restored, Routing, Scope, ServiceFacts, ServiceRecordFact, ServiceShard, Timestamp, Touched, Unreadable};
use mcdns_core::plan::{Beside, Change, ClusterTarget, Content, CurrentZone, Desired, Group, Guard, GuardOptions, HeldChanges, HeldWhy, Infrastructure, ManagerId, ManagerIdError, Omission, Ownership, Plan, PlanOptions, PlanReport, Policy, RecordSet, RoutedSet, SkipReason, Skipped, WantedName, World};
use mcdns_core::proxy::Proxy;
use mcdns_core::records::{AddressExplanation, Causes, ChangedNames, ClusterEntry, ClusterExplanation, ClusterState, DeletionGuard, DrainCheckpoint, DrainReport, DrainedNames, DynamicRecords, EmptyLevels, EndpointRrset, Engine, Explanation, HoldSummary, Holds, LevelRouting, Memory, NameChange, NamePolicy, NameRouting, NameServer, NameState, Options, PolicyReport, PoolExplanation, PoolSplit, PoolUsage, RecordCondition, RecordExplanation, RecordStatus, RecordSummary, RecordUsage, RoutedPool, Scenario, SharedHolds, SimulatedName, SimulatedOutcome, Simulation, Simulator, SoaOptions, StaticZone, StatusEntries, StepExplanation, TrafficChanges, TrafficCounts, TrafficEvent, TrafficEventKind, TrafficExplanation, TrafficMemory, TrafficOptions, UnknownLocation, Update, UpdateTarget, WaitingNames, ZoneDigests, ZoneOptions};
use mcdns_core::steering::{Candidate, Choice, Contribution, Offer, Target, TargetProblem};
use mcdns_core::text::DecodeError;
use mcdns_core::traffic::{AddressVerdict, Affinity, AnswerPool, Confirmation, Decision, Drain, DrainEffect, DrainPhase, DrainStatus, Eligibility, ExternalTarget, Failover, HealthCheck, HealthView, Location, PolicyStatus, Pool, PoolDecision, ProbeKey, ProbeLimits, ProbeResult, Protocol, ReadyEndpoints, RecordHealth, Removal, ReportedPool, Selection, Stage, SteeredName, TargetRef, Tier, TrafficPolicy, Vote, Weights};
use mcdns_core::units::{ByteSize, TimeSpan, UnitError};
use serde::{Deserialize, Serialize};
use serde::de::DeserializeOwned;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::fmt::{Debug, Display, Write};
use std::hash::Hash;
use std::io::Read;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU16;
use std::ops::{Deref, RangeInclusive};
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use utoipa::ToSchema;
use crate::is;

use mcdns_core::answer as _;
use mcdns_core::bounded as _;
use mcdns_core::check as _;
use mcdns_core::clients as _;
use mcdns_core::discovery as _;
use mcdns_core::dns as _;
use mcdns_core::health as _;
use mcdns_core::model as _;
use mcdns_core::plan as _;
use mcdns_core::proxy as _;
use mcdns_core::records as _;
use mcdns_core::redact as _;
use mcdns_core::steering as _;
use mcdns_core::text as _;
use mcdns_core::traffic as _;
use mcdns_core::units as _;

const _: fn(&AuthoritativeZone) -> Vec<(OwnerName, Vec<Rrset>)> = AuthoritativeZone::expanded;
const _: fn(&AuthoritativeZone, &OwnerName) -> Vec<Rrset> = AuthoritativeZone::rrsets_at;
const _: fn(&AuthoritativeZone, &OwnerName) -> Vec<OwnerName> = AuthoritativeZone::levels_below;
fn call_authoritative_zone_walk(a0: &AuthoritativeZone, a1: &mut ZoneCursor, a2: impl FnMut(ZoneRecord<'_>) -> bool) -> bool { AuthoritativeZone::walk(a0, a1, a2) }
const _: fn(&AuthoritativeZone) -> usize = AuthoritativeZone::weight;
fn call_authoritative_zone_lookup<'this>(a0: &'this AuthoritativeZone, a1: &QueryName, a2: usize, a3: RecordType) -> Outcome<'this> { AuthoritativeZone::lookup(a0, a1, a2, a3) }
fn call_authoritative_zone_find_answer<'this>(a0: &'this AuthoritativeZone, a1: &QueryName, a2: usize, a3: RecordType) -> Result<EncodedRrset<'this>, Miss<'this>> { AuthoritativeZone::find_answer(a0, a1, a2, a3) }
fn call_authoritative_zone_lookup_behind<'a>(a0: &'a AuthoritativeZone, a1: &QueryName, a2: usize, a3: RecordType, a4: Miss<'a>) -> Outcome<'a> { AuthoritativeZone::lookup_behind(a0, a1, a2, a3, a4) }
fn call_authoritative_zone_addresses<'this>(a0: &'this AuthoritativeZone, a1: &QueryName, a2: usize) -> impl Iterator<Item = EncodedRrset<'this>> + use<'this> { AuthoritativeZone::addresses(a0, a1, a2) }
fn call_authoritative_zone_delegation_signers<'this>(a0: &'this AuthoritativeZone, a1: &QueryName, a2: usize, a3: usize) -> Option<EncodedRrset<'this>> { AuthoritativeZone::delegation_signers(a0, a1, a2, a3) }
const _: fn(&AuthoritativeZone, &QueryName, usize) -> bool = AuthoritativeZone::is_redirected;
const _: fn(&AuthoritativeZone, &QueryName, usize) -> Option<usize> = AuthoritativeZone::wildcard_above;
fn call_authoritative_zone_rrsets_for<'this>(a0: &'this AuthoritativeZone, a1: &QueryName, a2: usize) -> impl Iterator<Item = EncodedRrset<'this>> + use<'this> { AuthoritativeZone::rrsets_for(a0, a1, a2) }
const _: fn(&AuthoritativeZone) -> bool = AuthoritativeZone::is_presigned;
const _: fn(&AuthoritativeZone) -> Option<u32> = AuthoritativeZone::signature_expiry;
fn call_authoritative_zone_signatures<'this>(a0: &'this AuthoritativeZone, a1: &QueryName, a2: usize, a3: RecordType) -> impl Iterator<Item = &'this [u8]> + use<'this> { AuthoritativeZone::signatures(a0, a1, a2, a3) }
fn call_authoritative_zone_proof<'this>(a0: &'this AuthoritativeZone, a1: &QueryName, a2: usize, a3: Claim) -> impl Iterator<Item = (&'this OwnerName, EncodedRrset<'this>)> + use<'this> { AuthoritativeZone::proof(a0, a1, a2, a3) }
const _: fn(&AuthoritativeZone, &QueryName, usize) -> bool = AuthoritativeZone::is_hashed_name;
const _: fn(&AuthoritativeZone, EncodedRrset<'_>, &QueryName) -> bool = AuthoritativeZone::rotates;
const _: fn(&AuthoritativeZone, EncodedRrset<'_>, &QueryName, usize) -> bool = AuthoritativeZone::rotates_answer;
const _: fn(&AuthoritativeZone) -> Option<&dyn ZoneSigner> = AuthoritativeZone::signer;
const _: fn(&AuthoritativeZone) -> bool = AuthoritativeZone::has_views;
fn call_authoritative_zone_seen_from<'this>(a0: &'this AuthoritativeZone, a1: &ClientMap, a2: IpAddr, a3: &QueryName, a4: usize) -> Option<&'this AuthoritativeZone> { AuthoritativeZone::seen_from(a0, a1, a2, a3, a4) }
const _: fn(&AuthoritativeZone) -> &OwnerName = AuthoritativeZone::apex;
const _: fn(&AuthoritativeZone) -> &Soa = AuthoritativeZone::soa;
const _: fn(&AuthoritativeZone, Serial) -> AuthoritativeZone = AuthoritativeZone::with_serial;
const _: fn(&AuthoritativeZone) -> &Levels = AuthoritativeZone::levels;
const _: fn(&AuthoritativeZone) -> EncodedRrset<'_> = AuthoritativeZone::soa_record;
const _: fn(&AuthoritativeZone) -> EncodedRrset<'_> = AuthoritativeZone::negative_soa_record;
const _: fn(&AuthoritativeZone, &OwnerName) -> Option<Entry> = AuthoritativeZone::entry;
fn call_authoritative_zone_entries(a0: &AuthoritativeZone) -> impl Iterator<Item = (OwnerName, Entry)> { AuthoritativeZone::entries(a0) }
const _: fn(&AuthoritativeZone) -> usize = AuthoritativeZone::node_count;
const _: fn(&AuthoritativeZone) -> u64 = AuthoritativeZone::tag;
const _: fn(&ZoneContents) -> Result<AuthoritativeZone, PatchError> = AuthoritativeZone::load;
implements!(AuthoritativeZone: Clone + Debug + Send + Sync);

const _: fn(&mut Chooser) -> u8 = Chooser::take_scope;
fn call_chooser_rotate<'a>(a0: &mut Chooser, a1: EncodedRrset<'a>) -> Window<'a> { Chooser::rotate(a0, a1) }
fn call_chooser_choose<'a>(a0: &'a mut Chooser, a1: &Snapshot, a2: Steered<'a>, a3: RecordType, a4: Requester<'_>, a5: impl FnMut(&EncodedPool)) -> mcdns_core::answer::Chosen<'a> { Chooser::choose(a0, a1, a2, a3, a4, a5) }
implements!(Chooser: Debug + Default + Send + Sync);

fn match_chosen<'a>(this: &mcdns_core::answer::Chosen<'a>) { match this {
    mcdns_core::answer::Chosen::NoData => {}
    mcdns_core::answer::Chosen::Addresses(a0) => { is::<Window<'a>>(a0); }
    mcdns_core::answer::Chosen::Alias(a0) => { is::<EncodedRrset<'a>>(a0); }
} }
fn traits_chosen<'r, 'a>(x: &'r mcdns_core::answer::Chosen<'a>) -> &'r (impl Clone + Copy + Debug + Send + Sync) { x }

fn match_claim(this: &Claim) { match this { Claim::Denial | Claim::Wildcard => {} } }
implements!(Claim: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn match_client_view<'a>(this: &ClientView<'a>) { match this {
    ClientView::Default | ClientView::Unread => {}
    ClientView::Own(a0) => { is::<&'a AuthoritativeZone>(a0); }
} }
fn traits_client_view<'r, 'a>(x: &'r ClientView<'a>) -> &'r (impl Clone + Copy + Debug + Send + Sync) { x }

fn fields_climb(x: &Climb) { is::<Ttl>(&x.ttl); }
const _: fn(&Climb, &QueryName, &mut [u8]) -> Option<usize> = Climb::write_target;
implements!(Climb: Clone + Debug + Eq + PartialEq + Send + Sync);

impl Elsewhere for crate::Minimal {
    fn look_up(&mut self, _: &[u8], _: RecordType, _: Part, _: &mut mcdns_core::answer::Records) -> bool { loop {} }
}
fn object_elsewhere(_: &dyn Elsewhere) {}

const _: fn(&EncodedPool) -> &ClusterName = EncodedPool::name;
const _: fn(&EncodedPool) -> u64 = EncodedPool::tag;
implements!(EncodedPool: Clone + Debug + Send + Sync);

fn call_encoded_rrset_octets<'a>(a0: &EncodedRrset<'a>) -> &'a [u8] { <EncodedRrset<'a>>::octets(a0) }
fn call_encoded_rrset_records<'a>(a0: &EncodedRrset<'a>) -> u16 { <EncodedRrset<'a>>::records(a0) }
fn call_encoded_rrset_record_type<'a>(a0: &EncodedRrset<'a>) -> RecordType { <EncodedRrset<'a>>::record_type(a0) }
fn call_encoded_rrset_ttl<'a>(a0: &EncodedRrset<'a>) -> Ttl { <EncodedRrset<'a>>::ttl(a0) }
fn call_encoded_rrset_data<'a>(a0: &EncodedRrset<'a>) -> impl Iterator<Item = (usize, &'a [u8])> + use<'a> { <EncodedRrset<'a>>::data(a0) }
fn call_encoded_rrset_to_rrset<'a>(a0: &EncodedRrset<'a>) -> Rrset { <EncodedRrset<'a>>::to_rrset(a0) }
fn traits_encoded_rrset<'r, 'a>(x: &'r EncodedRrset<'a>) -> &'r (impl Clone + Copy + Debug + Eq + PartialEq + Send + Sync) { x }

fn construct_entry(rrsets: Vec<Rrset>, climb: Option<Ttl>) -> Entry { Entry { rrsets, climb } }
const _: fn(Vec<Rrset>) -> Entry = Entry::fixed;
const _: fn(&Entry) -> bool = Entry::is_withheld;
implements!(Entry: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_generation(a0: u64) -> Generation { Generation(a0) }
implements!(Generation: Clone + Copy + Debug + Default + DeserializeOwned + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn construct_levels(regions: BTreeMap<Box<str>, BTreeSet<Box<str>>>) -> Levels { Levels { regions } }
implements!(Levels: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

implements!(mcdns_core::answer::Mark: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn call_miss_needs_view<'x>(a0: &Miss<'x>) -> bool { <Miss<'x>>::needs_view(a0) }
fn traits_miss<'r, 'a>(x: &'r Miss<'a>) -> &'r (impl Clone + Debug + Send + Sync) { x }

fn match_negative(this: &Negative) { match this { Negative::NxDomain | Negative::NoData => {} } }
implements!(Negative: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn construct_other_question<'a>(name: &'a QueryName, record_type: RecordType, part: Part, now: u64) -> OtherQuestion<'a> { OtherQuestion { name, record_type, part, now } }
fn traits_other_question<'r, 'a>(x: &'r OtherQuestion<'a>) -> &'r (impl Clone + Copy + Debug + Send + Sync) { x }

impl OtherZone for crate::Minimal {
    fn apex(&self) -> &OwnerName { loop {} }
    fn soa(&self) -> &Soa { loop {} }
    fn answer(&self, _: &OtherQuestion<'_>, _: &mut dyn Elsewhere, _: &mut mcdns_core::answer::Records) -> mcdns_core::answer::Verdict { loop {} }
}
impl OtherZone for crate::Complete {
    fn apex(&self) -> &OwnerName { loop {} }
    fn soa(&self) -> &Soa { loop {} }
    fn answer(&self, _: &OtherQuestion<'_>, _: &mut dyn Elsewhere, _: &mut mcdns_core::answer::Records) -> mcdns_core::answer::Verdict { loop {} }
    fn awaits_addresses(&self, _: &QueryName) -> bool { loop {} }
    fn views(&self) -> Option<&Views> { loop {} }
}
fn supertraits_other_zone<X: OtherZone>(x: X) -> impl Debug + Send + Sync { x }
fn object_other_zone(_: &dyn OtherZone) {}
implements!(Views: OtherZone);

fn match_outcome<'a>(this: &Outcome<'a>) { match this {
    Outcome::Answer(a0) => { is::<EncodedRrset<'a>>(a0); }
    Outcome::Alias(a0) => { is::<EncodedRrset<'a>>(a0); }
    Outcome::Climb(a0) => { is::<Climb>(a0); }
    Outcome::Redirect { owner, dname } => { is::<usize>(owner); is::<EncodedRrset<'a>>(dname); }
    Outcome::Referral { cut, servers } => { is::<usize>(cut); is::<EncodedRrset<'a>>(servers); }
    Outcome::Negative(a0) => { is::<Negative>(a0); }
} }
fn traits_outcome<'r, 'a>(x: &'r Outcome<'a>) -> &'r (impl Clone + Debug + Eq + PartialEq + Send + Sync) { x }

fn match_part(this: &Part) { match this { Part::Answer | Part::Additional => {} } }
implements!(Part: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn construct_patch(removed_zones: BTreeSet<OwnerName>, zones: BTreeMap<OwnerName, ZonePatch>) -> Patch { Patch { removed_zones, zones } }
const _: fn(&Patch) -> bool = Patch::is_empty;
implements!(Patch: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn match_patch_error(this: &PatchError) { match this {
    PatchError::MissingSoa { apex } => { is::<OwnerName>(apex); }
    PatchError::OutsideZone { apex, name } => { is::<OwnerName>(apex); is::<OwnerName>(name); }
    PatchError::SoaInEntry { name } => { is::<OwnerName>(name); }
    PatchError::DuplicateRrset { name, record_type } => { is::<OwnerName>(name); is::<RecordType>(record_type); }
    PatchError::RrsetTooLarge { name, record_type, octets } => { is::<OwnerName>(name); is::<RecordType>(record_type); is::<usize>(octets); }
    PatchError::ClimbAtApex { apex } => { is::<OwnerName>(apex); }
    PatchError::BadLevel { apex, label } => { is::<OwnerName>(apex); is::<Box<str>>(label); }
} }
implements!(PatchError: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);

fn construct_pool_share(record_type: RecordType, pool: ClusterName, percent: f64, proximity: Option<Proximity>, is_too_far: bool) -> PoolShare { PoolShare { record_type, pool, percent, proximity, is_too_far } }
implements!(PoolShare: Clone + Debug + PartialEq + Send + Sync);

const _: fn() -> QueryName = QueryName::new;
const _: fn(&mut QueryName, &[u8]) -> Option<usize> = QueryName::read;
const _: fn(&QueryName) -> usize = QueryName::labels;
const _: fn(&QueryName) -> &[u8] = QueryName::as_wire;
const _: fn(&QueryName, usize) -> &[u8] = QueryName::suffix;
const _: fn(&QueryName, usize) -> usize = QueryName::start;
implements!(QueryName: Clone + Debug + Default + Send + Sync);

fn construct_record_ref<'a>(owner: &'a [u8], record_type: RecordType, ttl: Ttl, data: &'a [u8]) -> RecordRef<'a> { RecordRef { owner, record_type, ttl, data } }
fn traits_record_ref<'r, 'a>(x: &'r RecordRef<'a>) -> &'r (impl Clone + Copy + Debug + Eq + PartialEq + Send + Sync) { x }

const _: fn(&mut mcdns_core::answer::Records, usize) = mcdns_core::answer::Records::start;
const _: fn(&mut mcdns_core::answer::Records) -> bool = mcdns_core::answer::Records::step;
const _: fn(&mut mcdns_core::answer::Records) -> bool = mcdns_core::answer::Records::has_room;
const _: fn(&mcdns_core::answer::Records, usize) -> usize = mcdns_core::answer::Records::most;
const _: fn(&mcdns_core::answer::Records) -> bool = mcdns_core::answer::Records::is_truncated;
const _: fn(&mcdns_core::answer::Records) -> bool = mcdns_core::answer::Records::is_exhausted;
const _: fn(&mcdns_core::answer::Records) -> usize = mcdns_core::answer::Records::steps;
const _: fn(&mcdns_core::answer::Records, Part, usize, &RecordRef<'_>) -> bool = mcdns_core::answer::Records::is_repeated;
fn call_records_push(a0: &mut mcdns_core::answer::Records, a1: Part, a2: &[u8], a3: RecordType, a4: Ttl, a5: impl FnOnce(&mut Vec<u8>)) { mcdns_core::answer::Records::push(a0, a1, a2, a3, a4, a5) }
const _: fn(&mcdns_core::answer::Records, Part) -> mcdns_core::answer::Mark = mcdns_core::answer::Records::mark;
const _: fn(&mut mcdns_core::answer::Records, mcdns_core::answer::Mark) = mcdns_core::answer::Records::back_to;
fn call_records_iter(a0: &mcdns_core::answer::Records, a1: Part) -> impl Iterator<Item = RecordRef<'_>> { mcdns_core::answer::Records::iter(a0, a1) }
const _: fn(&mcdns_core::answer::Records) -> bool = mcdns_core::answer::Records::is_empty;
implements!(mcdns_core::answer::Records: Debug + Default + Send + Sync);

fn match_requester<'a>(this: &Requester<'a>) { match this {
    Requester::Source(a0) => { is::<&'a SocketAddr>(a0); }
    Requester::Subnet(a0) => { is::<&'a IpAddr>(a0); }
} }
fn traits_requester<'r, 'a>(x: &'r Requester<'a>) -> &'r (impl Clone + Copy + Debug + Send + Sync) { x }

fn same_signers(x: &Signers) { is::<BTreeMap<OwnerName, Arc<dyn ZoneSigner>>>(x); }

const _: fn(&Snapshot) -> bool = Snapshot::has_signed_zones;
const _: fn(&Snapshot) -> &Signers = Snapshot::signers;
const _: fn(Snapshot, &Arc<Signers>) -> Snapshot = Snapshot::with_signers;
const _: fn(&Snapshot) -> Generation = Snapshot::generation;
const _: fn(&Snapshot) -> &SteeringTable = Snapshot::steering;
const _: fn(&mut Snapshot) -> &mut SteeringTable = Snapshot::steering_mut;
const _: fn(&Snapshot) -> &Arc<ClientMap> = Snapshot::clients;
const _: fn(Snapshot, Arc<ClientMap>) -> Snapshot = Snapshot::with_clients;
const _: fn(&Snapshot) -> bool = Snapshot::rotates_addresses;
const _: fn(Snapshot, bool) -> Snapshot = Snapshot::with_rotation;
fn call_snapshot_mark_generated<'a>(a0: &mut Snapshot, a1: &OwnerName, a2: impl IntoIterator<Item = &'a OwnerName>) { Snapshot::mark_generated(a0, a1, a2) }
const _: fn(&Snapshot, &Patch) -> Result<Snapshot, PatchError> = Snapshot::apply;
const _: fn(Snapshot, &Patch) -> Result<Snapshot, PatchError> = Snapshot::apply_in_place;
const _: fn(Snapshot, &ZoneContents) -> Result<Snapshot, PatchError> = Snapshot::with_zone;
const _: fn(&mut Snapshot, Arc<AuthoritativeZone>) = Snapshot::insert;
const _: fn(Snapshot, Arc<dyn OtherZone>) -> Snapshot = Snapshot::with_other;
const _: fn(Snapshot, &OwnerName) -> Snapshot = Snapshot::without_other;
fn call_snapshot_other_zone<'this>(a0: &'this Snapshot, a1: &OwnerName) -> Option<&'this Arc<dyn OtherZone>> { Snapshot::other_zone(a0, a1) }
fn call_snapshot_other_zones(a0: &Snapshot) -> impl ExactSizeIterator<Item = &Arc<dyn OtherZone>> { Snapshot::other_zones(a0) }
fn call_snapshot_authoritative<'this>(a0: &'this Snapshot, a1: &OwnerName) -> Option<&'this Arc<AuthoritativeZone>> { Snapshot::authoritative(a0, a1) }
fn call_snapshot_zones(a0: &Snapshot) -> impl ExactSizeIterator<Item = &Zone> { Snapshot::zones(a0) }
fn call_snapshot_zone<'this>(a0: &'this Snapshot, a1: &OwnerName) -> Option<&'this Zone> { Snapshot::zone(a0, a1) }
fn call_snapshot_find_zone<'this>(a0: &'this Snapshot, a1: &QueryName, a2: RecordType) -> Option<(&'this Zone, usize)> { Snapshot::find_zone(a0, a1, a2) }
implements!(Snapshot: Clone + Debug + Default + Send + Sync);

fn construct_soa(primary: OwnerName, contact: OwnerName, serial: Serial, refresh: u32, retry: u32, expire: u32, negative_ttl: Ttl, ttl: Ttl) -> Soa { Soa { primary, contact, serial, refresh, retry, expire, negative_ttl, ttl } }
const _: fn(&Soa) -> Vec<u8> = Soa::data;
implements!(Soa: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn call_steered_depends_on_client<'x>(a0: Steered<'x>) -> bool { <Steered<'x>>::depends_on_client(a0) }
fn call_steered_has_addresses<'x>(a0: Steered<'x>, a1: RecordType) -> bool { <Steered<'x>>::has_addresses(a0, a1) }
fn call_steered_identity<'x>(a0: Steered<'x>, a1: RecordType) -> usize { <Steered<'x>>::identity(a0, a1) }
fn traits_steered<'r, 'a>(x: &'r Steered<'a>) -> &'r (impl Clone + Copy + Debug + Send + Sync) { x }

fn call_steering_table_lookup<'this>(a0: &'this SteeringTable, a1: &AuthoritativeZone, a2: &QueryName, a3: usize, a4: RecordType) -> Option<Steered<'this>> { SteeringTable::lookup(a0, a1, a2, a3, a4) }
const _: fn(&SteeringTable) -> bool = SteeringTable::is_empty;
const _: fn(&SteeringTable) -> bool = SteeringTable::has_wildcards;
const _: fn(&SteeringTable, &QueryName) -> bool = SteeringTable::may_have;
fn call_steering_table_get<'this>(a0: &'this SteeringTable, a1: &OwnerName) -> Option<&'this Arc<SteeredName>> { SteeringTable::get(a0, a1) }
fn call_steering_table_names(a0: &SteeringTable) -> impl Iterator<Item = &OwnerName> { SteeringTable::names(a0) }
const _: fn(&mut SteeringTable, OwnerName, Option<Arc<SteeredName>>) = SteeringTable::set;
implements!(SteeringTable: Clone + Debug + Default + Send + Sync);

fn match_verdict(this: &mcdns_core::answer::Verdict) { match this { mcdns_core::answer::Verdict::Positive | mcdns_core::answer::Verdict::NoData | mcdns_core::answer::Verdict::NxDomain | mcdns_core::answer::Verdict::Failure => {} } }
implements!(mcdns_core::answer::Verdict: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn call_views_select<'this>(a0: &'this Views, a1: &ClientMap, a2: IpAddr, a3: &QueryName, a4: usize) -> ClientView<'this> { Views::select(a0, a1, a2, a3, a4) }
implements!(Views: Clone + Debug + Send + Sync);

fn construct_window<'a>(parts: [&'a [u8]; 2], records: u16) -> Window<'a> { Window { parts, records } }
fn call_window_rrsets<'a>(a0: Window<'a>) -> impl Iterator<Item = EncodedRrset<'a>> { <Window<'a>>::rrsets(a0) }
fn traits_window<'r, 'a>(x: &'r Window<'a>) -> &'r (impl Clone + Copy + Debug + Send + Sync) { x }

fn match_zone(this: &Zone) { match this {
    Zone::Authoritative(a0) => { is::<Arc<AuthoritativeZone>>(a0); }
    Zone::Other(a0) => { is::<Arc<dyn OtherZone>>(a0); }
} }
const _: fn(&Zone) -> &OwnerName = Zone::apex;
const _: fn(&Zone) -> &Soa = Zone::soa;
const _: fn(&Zone) -> Option<&Arc<AuthoritativeZone>> = Zone::authoritative;
const _: fn(&Zone) -> &Levels = Zone::levels;
const _: fn(&Zone, &OwnerName) -> Option<Entry> = Zone::entry;
fn call_zone_entries(a0: &Zone) -> impl Iterator<Item = (OwnerName, Entry)> { Zone::entries(a0) }
const _: fn(&Zone) -> Vec<(OwnerName, Vec<Rrset>)> = Zone::expanded;
const _: fn(&Zone) -> u64 = Zone::tag;
implements!(Zone: Clone + Debug + Send + Sync);

implements!(ZoneCursor: Clone + Debug + Default + Send + Sync);

fn construct_zone_difference(apex: OwnerName, from: Soa, to: Soa, removed: Vec<(OwnerName, Rrset)>, added: Vec<(OwnerName, Rrset)>) -> ZoneDifference { ZoneDifference { apex, from, to, removed, added } }
const _: fn(&AuthoritativeZone, &AuthoritativeZone) -> ZoneDifference = ZoneDifference::between;
const _: fn(&AuthoritativeZone, &AuthoritativeZone, &ZonePatch) -> ZoneDifference = ZoneDifference::of_patch;
const _: fn(ZoneDifference) -> ZoneDifference = ZoneDifference::without_records;
const _: fn(&ZoneDifference) -> bool = ZoneDifference::is_empty;
const _: fn(&ZoneDifference) -> usize = ZoneDifference::octets;
implements!(ZoneDifference: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_zone_patch(soa: Option<Soa>, levels: Option<Levels>, names: BTreeMap<OwnerName, Option<Entry>>) -> ZonePatch { ZonePatch { soa, levels, names } }
implements!(ZonePatch: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_zone_record<'a>(labels: &'a [u8], octets: &'a [u8]) -> ZoneRecord<'a> { ZoneRecord { labels, octets } }
fn call_zone_record_record_type<'x>(a0: &ZoneRecord<'x>) -> RecordType { <ZoneRecord<'x>>::record_type(a0) }
fn traits_zone_record<'r, 'a>(x: &'r ZoneRecord<'a>) -> &'r (impl Clone + Copy + Debug + Eq + PartialEq + Send + Sync) { x }

impl ZoneSigner for crate::Minimal {
    fn identity(&self) -> u64 { loop {} }
    fn max_ttl(&self) -> Ttl { loop {} }
    fn apex_rrsets(&self) -> &[Rrset] { loop {} }
    fn sign(&self, _: &[u8], _: RecordType, _: Ttl, _: &[&[u8]], _: u64) -> Option<Vec<Box<[u8]>>> { loop {} }
}
fn supertraits_zone_signer<X: ZoneSigner>(x: X) -> impl Debug + Send + Sync { x }
fn object_zone_signer(_: &dyn ZoneSigner) {}

const _: fn(&SteeredName, &ClientMap, Option<IpAddr>) -> Vec<PoolShare> = mcdns_core::answer::explain_steering;
const _: u64 = mcdns_core::bounded::PEM_LIMIT;
const _: u64 = mcdns_core::bounded::SECRET_LIMIT;
fn call_pem(a0: impl Read) -> std::io::Result<Vec<u8>> { mcdns_core::bounded::pem(a0) }
fn call_text(a0: impl Read, a1: u64) -> std::io::Result<String> { mcdns_core::bounded::text(a0, a1) }

fn construct_diagnostic(finding: Finding, subject: Option<ObjectRef>) -> Diagnostic { Diagnostic { finding, subject } }
const _: fn(&Diagnostic) -> Option<&ObjectKey> = Diagnostic::key;
const _: fn(&Diagnostic) -> Option<RecordKey> = Diagnostic::refused_record;
const _: fn(&Diagnostic) -> Option<NamespacedName> = Diagnostic::refused_domain;
const _: fn(&Diagnostic) -> Option<(ExtensionKind, NamespacedName)> = Diagnostic::refused_extension;
implements!(Diagnostic: Clone + Debug + Deref<Target = Finding> + Eq + From<Finding> + Hash + Ord + PartialEq + PartialOrd + Send + Sync);
implements!(Finding: From<Diagnostic>);

fn construct_finding(place: Option<Place>, object: Option<String>, field: Option<String>, code: FindingCode, severity: Severity, message: String, help: Option<String>) -> Finding { Finding { place, object, field, code, severity, message, help } }
fn call_finding_with_subject(a0: Finding, a1: impl Into<ObjectRef>) -> Diagnostic { Finding::with_subject(a0, a1) }
const _: fn(&Finding) -> String = Finding::reason;
const _: fn(&Finding) -> String = Finding::summary;
fn call_finding_new(a0: FindingCode, a1: impl Into<String>) -> Finding { Finding::new(a0, a1) }
const _: fn(Finding, &Arc<str>, u32, u32) -> Finding = Finding::at;
const _: fn(Finding, Option<&Origin>) -> Finding = Finding::at_origin;
fn call_finding_about(a0: Finding, a1: impl Display) -> Finding { Finding::about(a0, a1) }
fn call_finding_field(a0: Finding, a1: impl Into<String>) -> Finding { Finding::field(a0, a1) }
fn call_finding_help(a0: Finding, a1: impl Into<String>) -> Finding { Finding::help(a0, a1) }
implements!(Finding: Clone + Debug + DeserializeOwned + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync + ToSchema);

fn match_finding_code(this: &FindingCode) { match this { FindingCode::RefusedSetting | FindingCode::ShortSecret | FindingCode::NextStart | FindingCode::Unreadable | FindingCode::Syntax | FindingCode::WrongObject | FindingCode::UnknownVersion | FindingCode::DuplicateObject | FindingCode::EmptyFederation | FindingCode::Misplaced | FindingCode::Held | FindingCode::PublisherFailing | FindingCode::PublishHeld | FindingCode::NotPublished | FindingCode::MemberWithoutCluster | FindingCode::ClusterUnobserved | FindingCode::ClusterUnready | FindingCode::ClusterCordoned | FindingCode::LocalityMissing | FindingCode::UnknownCluster | FindingCode::DomainNamespace | FindingCode::DomainName | FindingCode::DomainShared | FindingCode::NameServer | FindingCode::DomainMissing | FindingCode::TtlOutOfRange | FindingCode::NamespaceNotAllowed | FindingCode::NameTaken | FindingCode::NameLeftOut | FindingCode::HostNameUnresolved | FindingCode::TargetLeftOut | FindingCode::AllDown | FindingCode::OutsideZones | FindingCode::NoTargets | FindingCode::ForeignRrset | FindingCode::SkyDnsValue | FindingCode::SkyDnsName | FindingCode::SkyDnsOutside | FindingCode::ZoneSyntax | FindingCode::ZoneRdata | FindingCode::ZoneOutOfZone | FindingCode::ZoneSoa | FindingCode::ZoneNs | FindingCode::ZoneCname | FindingCode::ZoneDname | FindingCode::ZoneTarget | FindingCode::ZoneGlue | FindingCode::ZoneOccluded | FindingCode::ZoneTtl | FindingCode::ZoneDuplicate | FindingCode::ZoneSerial | FindingCode::ZoneSigned | FindingCode::ZoneStore | FindingCode::DynamicHidden | FindingCode::UnsignedCopy | FindingCode::DelegationParent | FindingCode::DelegationChain | FindingCode::DelegationMissing | FindingCode::DelegationNs | FindingCode::DelegationGlue | FindingCode::DelegationDs | FindingCode::DelegationLame | FindingCode::DelegationTcp | FindingCode::DelegationSerial => {} } }
const _: &'static [FindingCode] = FindingCode::ALL;
const _: fn(FindingCode) -> &'static str = FindingCode::as_str;
const _: fn(FindingCode) -> Severity = FindingCode::severity;
const _: fn(FindingCode) -> &'static str = FindingCode::explanation;
implements!(FindingCode: Clone + Copy + Debug + DeserializeOwned + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn call_limited_findings_push(a0: &mut LimitedFindings, a1: impl Into<Diagnostic>) { LimitedFindings::push(a0, a1) }
fn call_limited_findings_finish<T: From<Diagnostic>>(a0: LimitedFindings) -> Vec<T> { LimitedFindings::finish::<T>(a0) }
implements!(LimitedFindings: Debug + Default + Send + Sync);

fn construct_one_line<'a>(a0: &'a str) -> OneLine<'a> { OneLine(a0) }
fn traits_one_line<'r, 'a>(x: &'r OneLine<'a>) -> &'r (impl Clone + Copy + Debug + Send + Sync) { x }
fn traits_one_line_2<'r, 'x>(x: &'r OneLine<'x>) -> &'r (impl Display) { x }

fn construct_place(file: Arc<str>, line: u32, column: u32) -> Place { Place { file, line, column } }
implements!(Place: Clone + Debug + DeserializeOwned + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync + ToSchema);

fn match_severity(this: &Severity) { match this { Severity::Error | Severity::Warning | Severity::Info => {} } }
implements!(Severity: Clone + Copy + Debug + DeserializeOwned + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync + ToSchema);

const _: fn(&dyn Error) -> String = mcdns_core::check::causes;
use mcdns_core::check::delegation as _;
fn call_hints<'d>(a0: &OwnerName, a1: bool, a2: impl IntoIterator<Item = &'d Diagnostic>) -> Vec<String> { mcdns_core::check::hints(a0, a1, a2) }
fn call_nearest<'a>(a0: &str, a1: impl IntoIterator<Item = &'a str>) -> Option<&'a str> { mcdns_core::check::nearest(a0, a1) }
const _: fn(&str) -> String = mcdns_core::check::said;
const _: fn(&str) -> String = mcdns_core::check::shorten;
fn call_suggestion<'a>(a0: &str, a1: impl IntoIterator<Item = &'a str>, a2: &str) -> String { mcdns_core::check::suggestion(a0, a1, a2) }
use mcdns_core::check::zone as _;
fn same_name_servers(x: &NameServers) { is::<BTreeMap<OwnerName, BTreeSet<IpAddr>>>(x); }

fn match_parent_says(this: &ParentSays) { match this {
    ParentSays::Itself => {}
    ParentSays::Delegates { name_servers, ds } => { is::<NameServers>(name_servers); is::<usize>(ds); }
    ParentSays::Nothing(a0) => { is::<String>(a0); }
    ParentSays::Silent(a0) => { is::<String>(a0); }
} }
implements!(ParentSays: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_server_says(udp: Result<SoaAnswer, String>, tcp: Result<(), String>, name_servers: Option<BTreeSet<OwnerName>>) -> ServerSays { ServerSays { udp, tcp, name_servers } }
implements!(ServerSays: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_soa_answer(status: String, authoritative: bool, serial: Option<u32>) -> SoaAnswer { SoaAnswer { status, authoritative, serial } }
implements!(SoaAnswer: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_zone_says(name_servers: NameServers, signed: bool) -> ZoneSays { ZoneSays { name_servers, signed } }
implements!(ZoneSays: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

const _: fn(&OwnerName, &[(String, ParentSays)], &ZoneSays, &[(String, ServerSays)], &[OwnerName]) -> Vec<Finding> = mcdns_core::check::delegation::compare;

fn fields_zone_contents(x: &ZoneContents) { is::<OwnerName>(&x.apex); is::<Soa>(&x.soa); }
fn call_zone_contents_names(a0: &ZoneContents) -> impl Iterator<Item = (OwnerName, Entry)> + use<'_> { ZoneContents::names(a0) }
const _: fn(ZoneContents) -> ZonePatch = ZoneContents::into_patch;
implements!(ZoneContents: Clone + Debug + Send + Sync);

const _: fn(&mcdns_core::dns::master::Records) -> Option<OwnerName> = mcdns_core::check::zone::apex_of;
const _: fn(&OwnerName, mcdns_core::dns::master::Records) -> (Option<ZoneContents>, Vec<Finding>) = mcdns_core::check::zone::assemble;

const _: fn(&ClientOptions, &BTreeMap<ClusterName, Member>, Option<Arc<GeoTable>>) -> ClientMap = ClientMap::new;
const _: fn(&ClientMap, &str) -> bool = ClientMap::has_coordinates;
const _: fn(&ClientMap, IpAddr) -> Option<String> = ClientMap::describe;
const _: fn(&ClientMap, IpAddr) -> (Option<&ClusterName>, u8) = ClientMap::cluster_of;
implements!(ClientMap: Clone + Debug + Default + PartialEq + Send + Sync);

fn construct_client_network(cidr: IpNet, cluster: Option<ClusterName>, region: Option<Box<str>>, availability_zone: Option<Box<str>>) -> ClientNetwork { ClientNetwork { cidr, cluster, region, availability_zone } }
implements!(ClientNetwork: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_client_options(networks: Vec<ClientNetwork>, geoip_database: Option<PathBuf>, regions: BTreeMap<Box<str>, Coordinates>, rotate_addresses: bool) -> ClientOptions { ClientOptions { networks, geoip_database, regions, rotate_addresses } }
implements!(ClientOptions: Clone + Debug + Default + PartialEq + Send + Sync);

fn construct_coordinates(latitude: f64, longitude: f64) -> Coordinates { Coordinates { latitude, longitude } }
implements!(Coordinates: Clone + Copy + Debug + PartialEq + Send + Sync);

const _: fn(&GeoTable) -> bool = GeoTable::is_empty;
implements!(GeoTable: Debug + Default + PartialEq + Send + Sync);

const _: fn(&mut GeoTableBuilder, IpNet, Coordinates) = GeoTableBuilder::push;
const _: fn(GeoTableBuilder) -> GeoTable = GeoTableBuilder::finish;
implements!(GeoTableBuilder: Debug + Default + Send + Sync);

fn construct_member(location: Location, networks: Vec<(IpNet, Option<Box<str>>)>) -> Member { Member { location, networks } }
implements!(Member: Clone + Debug + Default + Send + Sync);

implements!(Proximity: Clone + Copy + Debug + Display + Eq + Ord + PartialEq + PartialOrd + Send + Sync);

fn construct_acceptance(is_accepted: bool, is_behind: bool, reason: Option<Arc<str>>) -> Acceptance { Acceptance { is_accepted, is_behind, reason } }
implements!(Acceptance: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_acceptance<'r, 'de>(x: &'r Acceptance) -> &'r (impl Deserialize<'de>) where Acceptance: Default { x }

fn construct_annotated_service(annotations: Annotations, labels: BTreeMap<String, String>, cluster_ips: Vec<Arc<str>>, has_selector: bool, is_local: bool) -> AnnotatedService { AnnotatedService { annotations, labels, cluster_ips, has_selector, is_local } }
implements!(AnnotatedService: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_annotated_service<'r, 'de>(x: &'r AnnotatedService) -> &'r (impl Deserialize<'de>) where AnnotatedService: Default { x }

fn construct_annotations(a0: BTreeMap<String, String>) -> Annotations { Annotations(a0) }
const _: fn(&str) -> Option<&str> = Annotations::short_key;
implements!(Annotations: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

const _: &str = mcdns_core::discovery::CLUSTER_NAME_LABEL;

fn construct_cluster_set_options(zone: OwnerName, cluster: ClusterName) -> ClusterSetOptions { ClusterSetOptions { zone, cluster } }
implements!(ClusterSetOptions: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_discovery_options(sources: BTreeSet<SourceKind>, domain: Arc<str>, selector: LabelSelector, cluster_set: Option<ClusterSetOptions>, inventories: InventoryOptions) -> DiscoveryOptions { DiscoveryOptions { sources, domain, selector, cluster_set, inventories } }
const _: fn(&DiscoveryOptions, SourceKind) -> bool = DiscoveryOptions::has;
const _: fn(&DiscoveryOptions, &[SourceKind]) -> bool = DiscoveryOptions::has_any;
implements!(DiscoveryOptions: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_earlier_attachment(parent: ParentRef, rules: RouteRules, removed: Option<Timestamp>) -> EarlierAttachment { EarlierAttachment { parent, rules, removed } }
implements!(EarlierAttachment: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn match_flomesh_balancing(this: &FlomeshBalancing) { match this { FlomeshBalancing::Locality | FlomeshBalancing::ActiveActive | FlomeshBalancing::FailOver => {} } }
implements!(FlomeshBalancing: Clone + Copy + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn match_flomesh_fact(this: &FlomeshFact) { match this {
    FlomeshFact::Gateway { host, is_managed } => { is::<Option<Arc<str>>>(host); is::<bool>(is_managed); }
    FlomeshFact::Export { rejection, path } => { is::<Option<String>>(rejection); is::<Option<String>>(path); }
    FlomeshFact::Import(a0) => { is::<BTreeMap<ClusterName, FlomeshTarget>>(a0); }
    FlomeshFact::Policy { balancing, targets } => { is::<FlomeshBalancing>(balancing); is::<BTreeMap<ClusterName, u32>>(targets); }
} }
implements!(FlomeshFact: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_flomesh_target(host: Option<Arc<str>>, path: Option<String>) -> FlomeshTarget { FlomeshTarget { host, path } }
implements!(FlomeshTarget: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_gateway(listeners: Vec<Listener>, addresses: Vec<LoadBalancerItem>, addresses_lost: Option<Timestamp>, is_programmed: bool, is_behind: bool, annotations: Annotations) -> Gateway { Gateway { listeners, addresses, addresses_lost, is_programmed, is_behind, annotations } }
implements!(Gateway: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_gateway<'r, 'de>(x: &'r Gateway) -> &'r (impl Deserialize<'de>) where Gateway: Default { x }

fn match_gateway_fact(this: &GatewayFact) { match this {
    GatewayFact::Gateway(a0) => { is::<Gateway>(a0); }
    GatewayFact::ListenerSet(a0) => { is::<ListenerSet>(a0); }
    GatewayFact::Route(a0) => { is::<Route>(a0); }
    GatewayFact::Namespace(a0) => { is::<BTreeMap<String, String>>(a0); }
} }
implements!(GatewayFact: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_headless_pod(address: Arc<str>, hostname: Option<Arc<str>>, node: Option<Arc<str>>) -> HeadlessPod { HeadlessPod { address, hostname, node } }
implements!(HeadlessPod: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_headless_pod<'r, 'de>(x: &'r HeadlessPod) -> &'r (impl Deserialize<'de>) where HeadlessPod: Default { x }

const _: &str = mcdns_core::discovery::IMPORT_LABEL;
const _: &str = mcdns_core::discovery::INVENTORY_LABEL;

fn construct_imported_port(name: String, protocol: String, number: u16) -> ImportedPort { ImportedPort { name, protocol, number } }
implements!(ImportedPort: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_imported_port<'r, 'de>(x: &'r ImportedPort) -> &'r (impl Deserialize<'de>) where ImportedPort: Default { x }

fn construct_imported_slice(service: Arc<str>, cluster: Option<String>, ready: Vec<(IpAddr, Option<String>)>, ports: Vec<ImportedPort>) -> ImportedSlice { ImportedSlice { service, cluster, ready, ports } }
implements!(ImportedSlice: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_imported_slice<'r, 'de>(x: &'r ImportedSlice) -> &'r (impl Deserialize<'de>) where ImportedSlice: Default { x }

fn construct_ingress_fact(is_labelled: bool, hosts: Vec<String>, tls_wildcards: Vec<String>, load_balancer: Vec<LoadBalancerItem>, annotations: Annotations, labels: BTreeMap<String, String>) -> IngressFact { IngressFact { is_labelled, hosts, tls_wildcards, load_balancer, annotations, labels } }
implements!(IngressFact: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_ingress_fact<'r, 'de>(x: &'r IngressFact) -> &'r (impl Deserialize<'de>) where IngressFact: Default { x }

const _: fn(&str) -> Inventories = Inventories::new;
const _: fn(&Inventories, &ObjectKey) -> bool = Inventories::is_entry;
const _: fn(&Inventories, &str) -> ObjectKey = Inventories::cluster_key;
const _: fn(&mut Inventories, ObjectKey, &Arc<Object>) -> ObjectKey = Inventories::recover;
fn call_inventories_entry<'this>(a0: &'this Inventories, a1: &ObjectKey) -> Option<&'this ClusterFact> { Inventories::entry(a0, a1) }
const _: fn(&mut Inventories, ObjectKey, Option<Arc<Object>>) = Inventories::set;
const _: fn(&mut Inventories, &ObjectKey, &str) = Inventories::set_server;
const _: fn(&mut Inventories, &str, String) = Inventories::set_uid;
fn call_inventories_chosen<'this>(a0: &'this Inventories, a1: &str) -> Option<&'this (ObjectKey, Arc<Object>)> { Inventories::chosen(a0, a1) }
const _: fn(&Inventories, &ObjectKey) -> Option<ClusterName> = Inventories::name_of;
const _: fn(&Inventories) -> &[Diagnostic] = Inventories::findings;
const _: fn(&mut Inventories) -> BTreeSet<ClusterName> = Inventories::refresh;
const _: fn(&mut Inventories, Vec<Observation>) -> Vec<Observation> = Inventories::merge;
implements!(Inventories: Debug + Send + Sync);

fn match_inventory(this: &Inventory) { match this { Inventory::Karmada | Inventory::ArgoCd | Inventory::Flomesh => {} } }
const fn call_inventory_as_str(a0: Inventory) -> &'static str { Inventory::as_str(a0) }
const _: fn(ExtensionKind) -> Option<Inventory> = Inventory::of_kind;
const _: fn(&ObjectKey) -> Option<Inventory> = Inventory::of_key;
implements!(Inventory: Clone + Copy + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync);

fn construct_inventory_options(system_namespace: Arc<str>, argocd_namespace: Option<Arc<str>>, karmada_members: KarmadaMembers, eks_servers: Vec<String>, eks_roles: Vec<String>) -> InventoryOptions { InventoryOptions { system_namespace, argocd_namespace, karmada_members, eks_servers, eks_roles } }
implements!(InventoryOptions: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_karmada_binding(resource: Arc<str>, placed: BTreeSet<ClusterName>, evicted: BTreeSet<ClusterName>, statuses: BTreeMap<ClusterName, Option<KarmadaStatus>>) -> KarmadaBinding { KarmadaBinding { resource, placed, evicted, statuses } }
implements!(KarmadaBinding: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_karmada_binding<'r, 'de>(x: &'r KarmadaBinding) -> &'r (impl Deserialize<'de>) where KarmadaBinding: Default { x }

fn match_karmada_fact(this: &KarmadaFact) { match this {
    KarmadaFact::Unpublished => {}
    KarmadaFact::Binding(a0) => { is::<KarmadaBinding>(a0); }
    KarmadaFact::Service(a0) => { is::<KarmadaService>(a0); }
    KarmadaFact::Ingress(a0) => { is::<Vec<String>>(a0); }
    KarmadaFact::Workload(a0, a1) => { is::<Arc<str>>(a0); is::<BTreeMap<String, String>>(a1); }
} }
implements!(KarmadaFact: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn match_karmada_members(this: &KarmadaMembers) { match this { KarmadaMembers::Auto | KarmadaMembers::Direct | KarmadaMembers::Proxy | KarmadaMembers::None => {} } }
implements!(KarmadaMembers: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_karmada_service(is_load_balancer: bool, selector: BTreeMap<String, String>) -> KarmadaService { KarmadaService { is_load_balancer, selector } }
implements!(KarmadaService: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_karmada_service<'r, 'de>(x: &'r KarmadaService) -> &'r (impl Deserialize<'de>) where KarmadaService: Default { x }

fn construct_karmada_status(addresses: Vec<LoadBalancerItem>, ready: usize, total: usize) -> KarmadaStatus { KarmadaStatus { addresses, ready, total } }
implements!(KarmadaStatus: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_karmada_status<'r, 'de>(x: &'r KarmadaStatus) -> &'r (impl Deserialize<'de>) where KarmadaStatus: Default { x }

fn construct_listener(name: Arc<str>, hostname: Option<String>, port: Option<u32>, kinds: Vec<String>, namespaces: RouteNamespaces) -> Listener { Listener { name, hostname, port, kinds, namespaces } }
implements!(Listener: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_listener<'r, 'de>(x: &'r Listener) -> &'r (impl Deserialize<'de>) where Listener: Default { x }

fn construct_listener_set(gateway: NamespacedName, listeners: Vec<Listener>, is_accepted: bool, is_behind: bool) -> ListenerSet { ListenerSet { gateway, listeners, is_accepted, is_behind } }
implements!(ListenerSet: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn match_mcs_fact(this: &McsFact) { match this {
    McsFact::Headless | McsFact::Listed => {}
    McsFact::Export { invalid } => { is::<Option<String>>(invalid); }
    McsFact::ClusterSetIp { addresses, ports } => { is::<Vec<IpAddr>>(addresses); is::<Vec<ImportedPort>>(ports); }
    McsFact::Slice(a0) => { is::<ImportedSlice>(a0); }
} }
implements!(McsFact: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

const _: &str = mcdns_core::discovery::NAMESPACE_NAME_LABEL;

fn construct_nacos_fact(id: Arc<str>, name: Arc<str>, label: Option<Arc<str>>, instances: Vec<NacosInstance>, empty_since: Option<Timestamp>) -> NacosFact { NacosFact { id, name, label, instances, empty_since } }
const _: fn(&str, &str, &str, Vec<NacosInstance>) -> NacosFact = NacosFact::new;
implements!(NacosFact: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_nacos_fact<'r, 'de>(x: &'r NacosFact) -> &'r (impl Deserialize<'de>) where NacosFact: Default { x }

fn construct_nacos_instance(address: IpAddr, weight: u32, cluster: Option<ClusterName>, region: Option<Arc<str>>, availability_zone: Option<Arc<str>>) -> NacosInstance { NacosInstance { address, weight, cluster, region, availability_zone } }
implements!(NacosInstance: Clone + Debug + DeserializeOwned + Eq + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn construct_node_addresses(external: Vec<Arc<str>>, internal: Vec<Arc<str>>, is_unavailable: bool) -> NodeAddresses { NodeAddresses { external, internal, is_unavailable } }
implements!(NodeAddresses: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_node_addresses<'r, 'de>(x: &'r NodeAddresses) -> &'r (impl Deserialize<'de>) where NodeAddresses: Default { x }

const _: &str = mcdns_core::discovery::PUBLISH_LABEL;

fn construct_parent(reference: ParentRef, status: Acceptance) -> Parent { Parent { reference, status } }
implements!(Parent: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_parent_ref(is_listener_set: bool, name: NamespacedName, section: Option<Arc<str>>, port: Option<u32>) -> ParentRef { ParentRef { is_listener_set, name, section, port } }
implements!(ParentRef: Clone + Debug + DeserializeOwned + Display + Eq + PartialEq + Send + Serialize + Sync);

fn construct_route(rules: RouteRules, parents: Vec<Parent>, earlier: Vec<EarlierAttachment>, annotations: Annotations) -> Route { Route { rules, parents, earlier, annotations } }
implements!(Route: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_route<'r, 'de>(x: &'r Route) -> &'r (impl Deserialize<'de>) where Route: Default { x }

fn match_route_namespaces(this: &RouteNamespaces) { match this {
    RouteNamespaces::Same | RouteNamespaces::All => {}
    RouteNamespaces::Selected(a0) => { is::<LabelSelector>(a0); }
} }
implements!(RouteNamespaces: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_route_rules(hostnames: Vec<String>, backends: Option<Vec<NamespacedName>>) -> RouteRules { RouteRules { hostnames, backends } }
implements!(RouteRules: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_route_rules<'r, 'de>(x: &'r RouteRules) -> &'r (impl Deserialize<'de>) where RouteRules: Default { x }

const _: &str = mcdns_core::discovery::SOURCE_CLUSTER_LABEL;

fn construct_service_fact(is_labelled: bool, kind: ServiceType, load_balancer: Vec<LoadBalancerItem>, external_ips: Vec<Arc<str>>, external_name: Option<Arc<str>>, annotated: Option<Box<AnnotatedService>>) -> ServiceFact { ServiceFact { is_labelled, kind, load_balancer, external_ips, external_name, annotated } }
const _: fn(&ServiceFact) -> Vec<LoadBalancerItem> = ServiceFact::external_addresses;
implements!(ServiceFact: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_service_fact<'r, 'de>(x: &'r ServiceFact) -> &'r (impl Deserialize<'de>) where ServiceFact: Default { x }

fn match_service_type(this: &ServiceType) { match this { ServiceType::ClusterIp | ServiceType::Headless | ServiceType::NodePort | ServiceType::LoadBalancer | ServiceType::ExternalName => {} } }
implements!(ServiceType: Clone + Copy + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_slice_fact(service: Arc<str>, ready: usize, total: usize, is_ipv6: bool, nodes: Vec<Arc<str>>, pods: Vec<HeadlessPod>) -> SliceFact { SliceFact { service, ready, total, is_ipv6, nodes, pods } }
implements!(SliceFact: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_slice_fact<'r, 'de>(x: &'r SliceFact) -> &'r (impl Deserialize<'de>) where SliceFact: Default { x }

fn match_source_kind(this: &SourceKind) { match this {
    SourceKind::Labels | SourceKind::Annotations | SourceKind::GatewayRoutes | SourceKind::ServiceExports | SourceKind::Flomesh | SourceKind::ClusterSet | SourceKind::Karmada | SourceKind::Nacos => {}
    _ => {}
} }
const fn call_source_kind_as_str(a0: SourceKind) -> &'static str { SourceKind::as_str(a0) }
implements!(SourceKind: Clone + Copy + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync);

const _: &str = mcdns_core::discovery::TRAFFIC_CONTROL_LABEL;

fn match_workload_kind(this: &WorkloadKind) { match this {
    WorkloadKind::Service | WorkloadKind::Ingress | WorkloadKind::HttpRoute | WorkloadKind::GrpcRoute | WorkloadKind::TlsRoute => {}
    _ => {}
} }
const _: [WorkloadKind; 5] = WorkloadKind::ALL;
const fn call_workload_kind_as_str(a0: WorkloadKind) -> &'static str { WorkloadKind::as_str(a0) }
const _: fn(&str) -> Option<WorkloadKind> = WorkloadKind::parse;
implements!(WorkloadKind: Clone + Copy + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync);

fn construct_workload_ref(kind: WorkloadKind, name: NamespacedName) -> WorkloadRef { WorkloadRef { kind, name } }
const _: fn(&WorkloadRef, Option<&str>) -> RecordKey = WorkloadRef::record;
const _: fn(&WorkloadRef) -> String = WorkloadRef::endpoint_name;
const _: fn(&str) -> Option<WorkloadRef> = WorkloadRef::of_endpoint;
implements!(WorkloadRef: Clone + Debug + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync);

const _: fn(&ClusterName) -> Observation = mcdns_core::discovery::imports_listed;
const _: fn(&str) -> String = mcdns_core::discovery::normal_host;
fn call_targets<T: AsRef<str>>(a0: impl IntoIterator<Item = T>) -> Vec<LoadBalancerItem> { mcdns_core::discovery::targets::<T>(a0) }

fn match_host_name_error(this: &HostNameError) { match this {
    HostNameError::Name(a0) => { is::<NameError>(a0); }
    HostNameError::BadLabel(a0) => { is::<String>(a0); }
    HostNameError::IsAddress(a0) => { is::<String>(a0); }
} }
implements!(HostNameError: Clone + Debug + Display + Eq + Error + From<NameError> + PartialEq + Send + Sync);

const _: usize = mcdns_core::dns::MAX_NAME;

fn match_name_error(this: &NameError) { match this {
    NameError::EmptyLabel | NameError::NameTooLong | NameError::BadEscape | NameError::BadWire => {}
    NameError::LabelTooLong(a0) => { is::<String>(a0); }
} }
implements!(NameError: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);

fn call_name_ref_as_wire<'a>(a0: NameRef<'a>) -> &'a [u8] { <NameRef<'a>>::as_wire(a0) }
fn call_name_ref_labels<'a>(a0: NameRef<'a>) -> impl Iterator<Item = &'a [u8]> + Clone + Debug + Send + Sync { <NameRef<'a>>::labels(a0) }
fn call_name_ref_is_root<'a>(a0: NameRef<'a>) -> bool { <NameRef<'a>>::is_root(a0) }
fn call_name_ref_parent<'a>(a0: NameRef<'a>) -> Option<NameRef<'a>> { <NameRef<'a>>::parent(a0) }
fn call_name_ref_is_at_or_below<'a>(a0: NameRef<'a>, a1: NameRef<'_>) -> bool { <NameRef<'a>>::is_at_or_below(a0, a1) }
fn call_name_ref_is_below<'a>(a0: NameRef<'a>, a1: NameRef<'_>) -> bool { <NameRef<'a>>::is_below(a0, a1) }
fn call_name_ref_strip_suffix<'a>(a0: NameRef<'a>, a1: NameRef<'_>) -> Option<&'a [u8]> { <NameRef<'a>>::strip_suffix(a0, a1) }
fn traits_name_ref<'r, 'a>(x: &'r NameRef<'a>) -> &'r (impl Clone + Copy + Eq + Hash + PartialEq + Send + Sync) { x }
fn traits_name_ref_2<'r, 'x>(x: &'r NameRef<'x>) -> &'r (impl Debug + Display + Ord + PartialEq<OwnerName> + PartialOrd) { x }
implements!(OwnerName: From<NameRef<'static>>);

const _: fn() -> OwnerName = OwnerName::root;
const _: fn(&str) -> Result<OwnerName, NameError> = OwnerName::parse;
const _: fn(&str, bool) -> Result<OwnerName, HostNameError> = OwnerName::parse_host;
const _: fn(&[u8]) -> Result<OwnerName, NameError> = OwnerName::from_wire;
const _: fn(&OwnerName) -> &[u8] = OwnerName::as_wire;
fn call_owner_name_labels(a0: &OwnerName) -> impl Iterator<Item = &'_ [u8]> + Clone + Debug + Send + Sync { OwnerName::labels(a0) }
const _: fn(&OwnerName) -> usize = OwnerName::label_count;
const _: fn(&OwnerName) -> bool = OwnerName::is_root;
const _: fn(&OwnerName) -> bool = OwnerName::is_wildcard;
const _: fn(&OwnerName) -> Option<OwnerName> = OwnerName::parent;
const _: fn(&OwnerName, &OwnerName) -> bool = OwnerName::is_at_or_below;
const _: fn(&OwnerName, &OwnerName) -> bool = OwnerName::is_below;
fn call_owner_name_strip_suffix<'a>(a0: &'a OwnerName, a1: &OwnerName) -> Option<&'a [u8]> { OwnerName::strip_suffix(a0, a1) }
const _: fn(&OwnerName, &[u8]) -> Result<OwnerName, NameError> = OwnerName::prepend_wire;
const _: fn(&OwnerName, &[u8]) -> Result<OwnerName, NameError> = OwnerName::child;
const _: fn(&OwnerName) -> NameRef<'_> = OwnerName::view;
const _: fn(&OwnerName) -> String = OwnerName::fqdn;
implements!(OwnerName: Clone + Debug + DeserializeOwned + Display + Eq + FromStr<Err = NameError> + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

const _: fn(&RdataError) -> Option<&str> = RdataError::suggestion;
const _: fn(&RdataError) -> Option<usize> = RdataError::field;
implements!(RdataError: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);

fn construct_record_type(a0: u16) -> RecordType { RecordType(a0) }
const _: RecordType = RecordType::A;
const _: RecordType = RecordType::NS;
const _: RecordType = RecordType::CNAME;
const _: RecordType = RecordType::SOA;
const _: RecordType = RecordType::PTR;
const _: RecordType = RecordType::MX;
const _: RecordType = RecordType::TXT;
const _: RecordType = RecordType::AAAA;
const _: RecordType = RecordType::SRV;
const _: RecordType = RecordType::DNAME;
const _: RecordType = RecordType::OPT;
const _: RecordType = RecordType::DS;
const _: RecordType = RecordType::RRSIG;
const _: RecordType = RecordType::NSEC;
const _: RecordType = RecordType::DNSKEY;
const _: RecordType = RecordType::NSEC3;
const _: RecordType = RecordType::NSEC3PARAM;
const _: RecordType = RecordType::CDS;
const _: RecordType = RecordType::CDNSKEY;
const _: RecordType = RecordType::SVCB;
const _: RecordType = RecordType::HTTPS;
const _: RecordType = RecordType::TSIG;
const _: RecordType = RecordType::AXFR;
const _: RecordType = RecordType::IXFR;
const _: RecordType = RecordType::ANY;
const _: fn(RecordType) -> bool = RecordType::is_meta;
implements!(RecordType: Clone + Copy + Debug + DeserializeOwned + Display + Eq + FromStr<Err = RecordTypeError> + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

implements!(RecordTypeError: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);

fn fields_rrset(x: &Rrset) { is::<RecordType>(&x.record_type); is::<Ttl>(&x.ttl); }
const _: fn(RecordType, Ttl, Vec<Box<[u8]>>) -> Rrset = Rrset::new;
const _: fn(&Rrset) -> &[Box<[u8]>] = Rrset::data;
implements!(Rrset: Clone + Debug + DeserializeOwned + Eq + Hash + PartialEq + Send + Serialize + Sync);

fn construct_serial(a0: u32) -> Serial { Serial(a0) }
const _: fn(Serial) -> Serial = Serial::next;
const _: fn(Serial, u16) -> Serial = Serial::advance;
implements!(Serial: Clone + Copy + Debug + DeserializeOwned + Display + Eq + Hash + PartialEq + PartialOrd + Send + Serialize + Sync);

fn same_ttl(x: &Ttl) { is::<u32>(x); }
const _: fn(RecordType, &[u8]) -> String = mcdns_core::dns::display_rdata;
use mcdns_core::dns::master as _;
const _: fn(RecordType, &[&str], &OwnerName) -> Result<Box<[u8]>, RdataError> = mcdns_core::dns::parse_rdata;
const _: fn(RecordType, &str, &OwnerName) -> Result<Box<[u8]>, RdataError> = mcdns_core::dns::parse_rdata_text;
const _: fn(&str) -> Result<Box<[u8]>, RdataError> = mcdns_core::dns::parse_txt;
const _: fn(RecordType, &[u8]) -> Option<OwnerName> = mcdns_core::dns::rdata_target;
const _: fn(RecordType, Ttl, &[u8]) -> Ttl = mcdns_core::dns::record_ttl;
const _: fn(&str) -> Cow<'_, str> = mcdns_core::dns::to_ascii;
fn call_write_rdata(a0: &mut impl Write, a1: RecordType, a2: &[u8]) -> std::fmt::Result { mcdns_core::dns::write_rdata(a0, a1, a2) }

fn construct_included(file: Arc<str>, text: String) -> Included { Included { file, text } }
implements!(Included: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_record<'a>(owner: NameRef<'a>, ttl: Ttl, record_type: RecordType, rdata: &'a [u8], line: u32, column: u32, file: &'a Arc<str>) -> Record<'a> { Record { owner, ttl, record_type, rdata, line, column, file } }
fn traits_record<'r, 'a>(x: &'r Record<'a>) -> &'r (impl Clone + Copy + Debug + Eq + PartialEq + Send + Sync) { x }

const _: fn(&mcdns_core::dns::master::Records) -> usize = mcdns_core::dns::master::Records::len;
const _: fn(&mcdns_core::dns::master::Records) -> bool = mcdns_core::dns::master::Records::is_empty;
const _: fn(&mcdns_core::dns::master::Records, usize) -> Record<'_> = mcdns_core::dns::master::Records::at;
fn call_records_iter_2(a0: &mcdns_core::dns::master::Records) -> impl DoubleEndedIterator<Item = Record<'_>> + ExactSizeIterator { mcdns_core::dns::master::Records::iter(a0) }
implements!(mcdns_core::dns::master::Records: Clone + Debug + Default + Send + Sync);

const _: fn(&str) -> Option<OwnerName> = mcdns_core::dns::master::origin_of_file;
const _: fn(&str, &Arc<str>, &OwnerName, &mut (dyn FnMut(&str, &Arc<str>) -> Result<Included, String> + '_)) -> (mcdns_core::dns::master::Records, Vec<Finding>) = mcdns_core::dns::master::read;
const _: fn(&str, &Arc<str>) -> Result<Included, String> = mcdns_core::dns::master::refuse_includes;
const _: fn(&str, &Arc<str>, &mut (dyn FnMut(&str, &Arc<str>) -> Result<Included, String> + '_)) -> Option<OwnerName> = mcdns_core::dns::master::stated_apex;
fn call_write<'a>(a0: &mut impl Write, a1: &Soa, a2: &OwnerName, a3: impl Iterator<Item = (&'a OwnerName, &'a [Rrset])>) -> std::fmt::Result { mcdns_core::dns::master::write(a0, a1, a2, a3) }
fn call_write_record(a0: &mut impl Write, a1: &OwnerName, a2: Ttl, a3: RecordType, a4: &[u8]) -> std::fmt::Result { mcdns_core::dns::master::write_record(a0, a1, a2, a3, a4) }

fn match_health(this: &Health) { match this { Health::Ready | Health::NotReady | Health::Unknown => {} } }
const _: fn(&ClusterFact) -> Health = Health::of;
const _: fn(Health) -> &'static str = Health::as_str;
implements!(Health: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

const _: fn(Thresholds) -> Monitor = Monitor::new;
const _: fn(&mut Monitor, &ClusterFact) = Monitor::resume;
const _: fn(&mut Monitor, ProbeOutcome, Timestamp) -> bool = Monitor::take;
const _: fn(&Monitor) -> Option<&ProbeOutcome> = Monitor::outcome;
const _: fn(&Monitor) -> Option<(Condition, Condition)> = Monitor::conditions;
const _: fn(&Monitor, Option<Arc<str>>, Vec<Arc<str>>) -> Option<mcdns_core::health::Verdict> = Monitor::verdict;
implements!(Monitor: Clone + Debug + Send + Sync);

fn match_probe_outcome(this: &ProbeOutcome) { match this {
    ProbeOutcome::Ready => {}
    ProbeOutcome::NotReady(a0) => { is::<String>(a0); }
    ProbeOutcome::Unauthorized(a0) => { is::<String>(a0); }
    ProbeOutcome::CertificateRejected(a0) => { is::<String>(a0); }
    ProbeOutcome::NotReachable(a0) => { is::<String>(a0); }
    ProbeOutcome::Misconfigured(a0) => { is::<String>(a0); }
} }
implements!(ProbeOutcome: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_standing(this: &mcdns_core::health::Standing) { match this {
    mcdns_core::health::Standing::Counted | mcdns_core::health::Standing::Withdrawn | mcdns_core::health::Standing::Cordoned => {}
    mcdns_core::health::Standing::InGrace { until } => { is::<Timestamp>(until); }
} }
const _: fn(&ClusterFact, Option<Timestamp>, Option<Timestamp>, i64) -> mcdns_core::health::Standing = mcdns_core::health::Standing::of;
implements!(mcdns_core::health::Standing: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn construct_thresholds(failure: u32, success: u32) -> Thresholds { Thresholds { failure, success } }
implements!(Thresholds: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn construct_verdict(ready: VerdictCondition, offline: VerdictCondition, probed: Timestamp, region: Option<Arc<str>>, availability_zones: Vec<Arc<str>>) -> mcdns_core::health::Verdict { mcdns_core::health::Verdict { ready, offline, probed, region, availability_zones } }
implements!(mcdns_core::health::Verdict: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_verdict_condition(status: ConditionStatus, reason: &'static str, message: String, since: Timestamp) -> VerdictCondition { VerdictCondition { status, reason, message, since } }
implements!(VerdictCondition: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_cluster_fact(ready: Option<Condition>, offline: Option<Condition>, region: Option<Arc<str>>, availability_zones: Vec<Arc<str>>, labels: BTreeMap<String, String>, cordoned: bool, release: Option<String>, unreadable: BTreeMap<Kind, Unreadable>) -> ClusterFact { ClusterFact { ready, offline, region, availability_zones, labels, cordoned, release, unreadable } }
const _: fn(&ClusterFact) -> Option<Inventory> = ClusterFact::inventory;
const _: fn(&ClusterFact, &str) -> Option<ObjectKey> = ClusterFact::entry_key;
const _: fn(&ClusterFact) -> bool = ClusterFact::is_under_traffic_control;
fn call_cluster_fact_unreadable_conditions(a0: &ClusterFact) -> impl Iterator<Item = (&'static str, &Unreadable)> { ClusterFact::unreadable_conditions(a0) }
implements!(ClusterFact: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn same_cluster_name(x: &ClusterName) { is::<Arc<str>>(x); }

fn construct_condition(status: ConditionStatus, since: Option<Timestamp>, reason: Option<Arc<str>>) -> Condition { Condition { status, since, reason } }
implements!(Condition: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn match_condition_status(this: &ConditionStatus) { match this { ConditionStatus::True | ConditionStatus::False | ConditionStatus::Unknown => {} } }
implements!(ConditionStatus: Clone + Copy + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_domain_fact(domain: String, refused: Option<String>, name_server: Option<String>, allowed_namespaces: Option<Vec<Arc<str>>>, release: Option<String>) -> DomainFact { DomainFact { domain, refused, name_server, allowed_namespaces, release } }
implements!(DomainFact: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_domain_rules(namespace_rules: Option<Vec<NamespaceRule>>, reserve_service_names: bool, invalid: Option<InvalidRule>, is_previous: bool) -> DomainRules { DomainRules { namespace_rules, reserve_service_names, invalid, is_previous } }
implements!(DomainRules: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_domain_rules<'r, 'de>(x: &'r DomainRules) -> &'r (impl Deserialize<'de>) where DomainRules: Default { x }

fn construct_endpoint(address: Option<IpAddr>, ready: bool) -> Endpoint { Endpoint { address, ready } }
implements!(Endpoint: Clone + Copy + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_endpoints_fact(service: Arc<str>, endpoints: Box<[Endpoint]>) -> EndpointsFact { EndpointsFact { service, endpoints } }
implements!(EndpointsFact: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn match_extension(this: &Extension) { match this {
    Extension::TrafficPolicy(a0) => { is::<Arc<TrafficPolicy>>(a0); }
    Extension::PolicyStatus(a0) => { is::<PolicyStatus>(a0); }
    Extension::Drain(a0) => { is::<Arc<Drain>>(a0); }
    Extension::DrainStatus(a0) => { is::<DrainStatus>(a0); }
    Extension::Pools(a0) => { is::<Vec<ReportedPool>>(a0); }
    Extension::IngressBackends(a0) => { is::<BTreeMap<String, Vec<Arc<str>>>>(a0); }
    Extension::NodeNetworks(a0) => { is::<Vec<IpNet>>(a0); }
    Extension::DomainRules(a0) => { is::<Arc<DomainRules>>(a0); }
    Extension::Restored(a0) => { is::<Arc<Restored>>(a0); }
    Extension::Service(a0) => { is::<Arc<ServiceFact>>(a0); }
    Extension::Slice(a0) => { is::<Arc<SliceFact>>(a0); }
    Extension::Ingress(a0) => { is::<Arc<IngressFact>>(a0); }
    Extension::NodeAddresses(a0) => { is::<Arc<NodeAddresses>>(a0); }
    Extension::Gateway(a0) => { is::<Arc<GatewayFact>>(a0); }
    Extension::Mcs(a0) => { is::<Arc<McsFact>>(a0); }
    Extension::Karmada(a0) => { is::<Arc<KarmadaFact>>(a0); }
    Extension::Flomesh(a0) => { is::<Arc<FlomeshFact>>(a0); }
    Extension::Nacos(a0) => { is::<Arc<NacosFact>>(a0); }
    _ => {}
} }
const _: fn(&Extension) -> Fact = Extension::to_fact;
const _: fn(&Fact) -> Option<Extension> = Extension::from_fact;
implements!(Extension: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn match_extension_kind(this: &ExtensionKind) { match this {
    ExtensionKind::TrafficPolicy | ExtensionKind::PolicyStatus | ExtensionKind::Drain | ExtensionKind::DrainStatus | ExtensionKind::ServicePools | ExtensionKind::IngressPools | ExtensionKind::IngressBackends | ExtensionKind::NodeNetworks | ExtensionKind::DomainRules | ExtensionKind::Restored | ExtensionKind::Service | ExtensionKind::Slice | ExtensionKind::Ingress | ExtensionKind::NodeAddresses | ExtensionKind::Namespace | ExtensionKind::Gateway | ExtensionKind::ListenerSet | ExtensionKind::HttpRoute | ExtensionKind::GrpcRoute | ExtensionKind::TlsRoute | ExtensionKind::ServiceExport | ExtensionKind::ServiceImport | ExtensionKind::ImportedSlice | ExtensionKind::ImportsListed | ExtensionKind::KarmadaBinding | ExtensionKind::KarmadaService | ExtensionKind::KarmadaIngress | ExtensionKind::KarmadaDeployment | ExtensionKind::KarmadaStatefulSet | ExtensionKind::KarmadaCluster | ExtensionKind::ArgoCluster | ExtensionKind::FlomeshCluster | ExtensionKind::FlomeshGateway | ExtensionKind::FlomeshExport | ExtensionKind::FlomeshImport | ExtensionKind::FlomeshPolicy | ExtensionKind::NacosService => {}
    _ => {}
} }
const _: fn(ExtensionKind) -> &'static str = ExtensionKind::as_str;
const _: fn(ExtensionKind) -> bool = ExtensionKind::is_discovered;
const fn call_extension_kind_family(a0: ExtensionKind) -> &'static str { ExtensionKind::family(a0) }
const _: fn(ExtensionKind, Scope, &str, &str) -> ObjectKey = ExtensionKind::key;
const _: fn(ExtensionKind, &str, &str) -> ObjectKey = ExtensionKind::host_key;
implements!(ExtensionKind: Clone + Copy + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync);

fn match_fact(this: &Fact) { match this {
    Fact::Member => {}
    Fact::Domain(a0) => { is::<DomainFact>(a0); }
    Fact::Cluster(a0) => { is::<ClusterFact>(a0); }
    Fact::ServiceRecord(a0) => { is::<ServiceRecordFact>(a0); }
    Fact::IngressRecord(a0) => { is::<IngressRecordFact>(a0); }
    Fact::Placement(a0) => { is::<PlacementFact>(a0); }
    Fact::ServiceStatus(a0) => { is::<Vec<(ClusterName, Vec<LoadBalancerItem>)>>(a0); }
    Fact::ForeignRrsets(a0) => { is::<Vec<ForeignRrset>>(a0); }
    Fact::LoadBalancer(a0) => { is::<Vec<LoadBalancerItem>>(a0); }
    Fact::Endpoints(a0) => { is::<EndpointsFact>(a0); }
    Fact::Node(a0) => { is::<NodeFact>(a0); }
    Fact::HostAddresses(a0) => { is::<HostAddressesFact>(a0); }
} }
const _: fn(&Fact, Kind) -> bool = Fact::fits;
implements!(Fact: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_foreign_rrset(owner: String, record_type: String, targets: Vec<String>, ttl: i64) -> ForeignRrset { ForeignRrset { owner, record_type, targets, ttl } }
fn call_foreign_rrset_parse(a0: &ForeignRrset, a1: &Routing, a2: impl Fn(&OwnerName) -> bool) -> Result<(OwnerName, Rrset), String> { ForeignRrset::parse(a0, a1, a2) }
implements!(ForeignRrset: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_host_addresses_fact(addresses: Vec<IpAddr>, ttl: Option<u32>) -> HostAddressesFact { HostAddressesFact { addresses, ttl } }
implements!(HostAddressesFact: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_host_word(heard: BTreeSet<ClusterName>, left: BTreeSet<ClusterName>) -> HostWord { HostWord { heard, left } }
implements!(HostWord: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn same_ingress_facts(x: &IngressFacts) { is::<RecordFacts<Arc<Object>>>(x); }

fn construct_ingress_record_fact(hosts: Vec<String>, ttl: i64) -> IngressRecordFact { IngressRecordFact { hosts, ttl } }
implements!(IngressRecordFact: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_invalid_rule(field: String, message: String, help: Option<String>) -> InvalidRule { InvalidRule { field, message, help } }
implements!(InvalidRule: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn match_kind(this: &Kind) { match this { Kind::Domain | Kind::Cluster | Kind::ServiceRecord | Kind::IngressRecord | Kind::ServicePlacement | Kind::IngressPlacement | Kind::ServiceStatus | Kind::ForeignRrsets | Kind::Member | Kind::Service | Kind::EndpointSlice | Kind::Endpoints | Kind::Ingress | Kind::Node | Kind::HostAddresses | Kind::IngressStatus => {} } }
const _: fn(Kind) -> &'static str = Kind::as_str;
implements!(Kind: Clone + Copy + Debug + DeserializeOwned + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn match_label_operator(this: &LabelOperator) { match this { LabelOperator::In | LabelOperator::NotIn | LabelOperator::Exists | LabelOperator::DoesNotExist => {} } }
implements!(LabelOperator: Clone + Copy + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_label_requirement(key: String, operator: LabelOperator, values: Vec<String>) -> LabelRequirement { LabelRequirement { key, operator, values } }
implements!(LabelRequirement: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_label_selector(requirements: Vec<LabelRequirement>) -> LabelSelector { LabelSelector { requirements } }
const _: fn(&LabelSelector, &BTreeMap<String, String>) -> bool = LabelSelector::matches;
implements!(LabelSelector: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_load_balancer_item(ip: Option<Arc<str>>, hostname: Option<Arc<str>>) -> LoadBalancerItem { LoadBalancerItem { ip, hostname } }
implements!(LoadBalancerItem: Clone + Debug + Default + DeserializeOwned + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn construct_locality(written_region: Option<Arc<str>>, written_availability_zones: Vec<Arc<str>>, region: Option<Box<str>>, availability_zones: BTreeSet<Box<str>>) -> Locality { Locality { written_region, written_availability_zones, region, availability_zones } }
const _: fn(&MemberFacts) -> Option<&Arc<str>> = Locality::region_of_nodes;
const _: fn(&ClusterFact, Option<&MemberFacts>) -> Locality = Locality::of;
const _: fn(&Locality) -> Vec<String> = Locality::missing;
implements!(Locality: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_member_facts(observed: bool, origin: Option<Origin>, nodes: BTreeMap<Arc<str>, NodeFact>) -> MemberFacts { MemberFacts { observed, origin, nodes } }
implements!(MemberFacts: Clone + Debug + Default + Send + Sync);

const _: fn(&mut Model, &Observation) -> Option<Touched> = Model::apply;
const _: fn(&Model, &ObjectKey) -> bool = Model::contains;
const _: fn(&Model, &Observation) -> bool = Model::slice_moves;
implements!(Model: Clone + Debug + Default + Send + Sync);

fn construct_namespace_rule(namespace: Arc<str>, names: Vec<String>) -> NamespaceRule { NamespaceRule { namespace, names } }
const _: &'static str = NamespaceRule::ANY;
const _: &'static str = NamespaceRule::PLACEHOLDER;
const _: fn(&str, &str) -> Option<(OwnerName, bool)> = NamespaceRule::expand;
implements!(NamespaceRule: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_namespaced_name(namespace: Arc<str>, name: Arc<str>) -> NamespacedName { NamespacedName { namespace, name } }
const _: fn(&str, &str) -> NamespacedName = NamespacedName::new;
implements!(NamespacedName: Clone + Debug + DeserializeOwned + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn construct_node_fact(region: Option<Arc<str>>, availability_zone: Option<Arc<str>>) -> NodeFact { NodeFact { region, availability_zone } }
implements!(NodeFact: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_object(fact: Fact, created: Option<Timestamp>, object_generation: Option<i64>, uid: Option<Arc<str>>, origin: Option<Origin>) -> Object { Object { fact, created, object_generation, uid, origin } }
const _: fn(Fact) -> Object = Object::new;
implements!(Object: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_object_key(scope: Scope, kind: Kind, namespace: Arc<str>, name: Arc<str>) -> ObjectKey { ObjectKey { scope, kind, namespace, name } }
const _: fn(&ObjectKey) -> Option<ObjectKey> = ObjectKey::as_stand_in;
const _: fn(&ObjectKey) -> &'static str = ObjectKey::kind_name;
const _: fn(&ObjectKey) -> bool = ObjectKey::is_companion;
const _: fn(&ObjectKey) -> Option<ExtensionKind> = ObjectKey::extension_kind;
const _: fn(Kind, &str, &str) -> ObjectKey = ObjectKey::host;
const _: fn(&ClusterName, Kind, &str, &str) -> ObjectKey = ObjectKey::member;
const _: fn(&str, &str, &str) -> ObjectKey = ObjectKey::foreign;
const _: fn(&ObjectKey) -> (&str, Option<&str>) = ObjectKey::plain_name;
const _: fn(&ClusterName) -> ObjectKey = ObjectKey::observed_member;
const _: fn(&str) -> ObjectKey = ObjectKey::host_addresses;
implements!(ObjectKey: Clone + Debug + DeserializeOwned + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);
implements!(ObjectRef: From<&'static ObjectKey> + From<ObjectKey>);

fn match_object_ref(this: &ObjectRef) { match this {
    ObjectRef::Object(a0) => { is::<ObjectKey>(a0); }
    ObjectRef::HostResource(a0) => { is::<Arc<str>>(a0); }
    ObjectRef::UnknownKind { kind, name } => { is::<Arc<str>>(kind); is::<NamespacedName>(name); }
    _ => {}
} }
const _: fn(&str, &str) -> ObjectRef = ObjectRef::domain;
const _: fn(&ObjectRef) -> Option<&ObjectKey> = ObjectRef::key;
const _: fn(&ObjectRef) -> Option<(&str, &str)> = ObjectRef::name;
implements!(ObjectRef: Clone + Debug + Display + Eq + From<&'static RecordKey> + Hash + Ord + PartialEq + PartialOrd + Send + Sync);

fn construct_observation(key: ObjectKey, object: Option<Arc<Object>>) -> Observation { Observation { key, object } }
implements!(Observation: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_origin(file: Arc<str>, line: u32) -> Origin { Origin { file, line } }
implements!(Origin: Clone + Debug + DeserializeOwned + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn construct_placement_fact(clusters: Option<Vec<ClusterName>>, selector: Option<LabelSelector>) -> PlacementFact { PlacementFact { clusters, selector } }
const _: fn(&PlacementFact, &str, &BTreeMap<String, String>) -> bool = PlacementFact::includes;
implements!(PlacementFact: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

const _: &str = mcdns_core::model::RESTORE_LABEL;

fn construct_record_facts<S>(record: Option<Arc<Object>>, placement: Option<Arc<Object>>, status: Option<Arc<Object>>, shards: BTreeMap<ClusterName, S>) -> RecordFacts<S> { RecordFacts { record, placement, status, shards } }
fn traits_record_facts<'r, S>(x: &'r RecordFacts<S>) -> &'r (impl Send) where S: Send { x }
fn traits_record_facts_2<'r, S>(x: &'r RecordFacts<S>) -> &'r (impl Sync) where S: Sync { x }
fn traits_record_facts_3<'r, S: Debug>(x: &'r RecordFacts<S>) -> &'r (impl Debug) { x }
fn traits_record_facts_4<'r, S: Clone>(x: &'r RecordFacts<S>) -> &'r (impl Clone) { x }
fn traits_record_facts_5<'r, S>(x: &'r RecordFacts<S>) -> &'r (impl Default) { x }

fn construct_record_key(kind: RecordKind, name: NamespacedName) -> RecordKey { RecordKey { kind, name } }
const _: fn(&RecordKey) -> bool = RecordKey::is_discovered;
const _: fn(&RecordKey) -> Option<(WorkloadRef, Option<&str>)> = RecordKey::discovered;
const _: fn(&RecordKey) -> ObjectKey = RecordKey::pools_key;
const _: fn(&RecordKey) -> ObjectKey = RecordKey::object_key;
const _: fn(&RecordKey) -> String = RecordKey::endpoint_name;
implements!(RecordKey: Clone + Debug + DeserializeOwned + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn match_record_kind(this: &RecordKind) { match this { RecordKind::Ingress | RecordKind::Service => {} } }
implements!(RecordKind: Clone + Copy + Debug + DeserializeOwned + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn construct_restored(key: ObjectKey, uid: Option<Arc<str>>, created: Option<Timestamp>, restore: Arc<str>) -> Restored { Restored { key, uid, created, restore } }
const _: fn(Restored) -> Observation = Restored::into_observation;
implements!(Restored: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_routing(set_identifier: String, properties: BTreeMap<String, String>) -> Routing { Routing { set_identifier, properties } }
const _: &'static str = Routing::ALIAS;
const _: &'static str = Routing::WEIGHT;
const _: &'static str = Routing::FAILOVER;
const _: fn(&str) -> bool = Routing::is_alias_value;
const _: fn(&Routing) -> bool = Routing::is_alias;
const _: fn(&Routing) -> bool = Routing::is_empty;
implements!(Routing: Clone + Debug + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync);

fn match_scope(this: &Scope) { match this {
    Scope::Host | Scope::World => {}
    Scope::Member(a0) => { is::<ClusterName>(a0); }
} }
implements!(Scope: Clone + Debug + DeserializeOwned + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn same_service_facts(x: &ServiceFacts) { is::<RecordFacts<ServiceShard>>(x); }

fn construct_service_record_fact(domain_ref: Arc<str>, ttl: i64, dns_prefix: String, external_name: String, allow_without_endpoints: bool) -> ServiceRecordFact { ServiceRecordFact { domain_ref, ttl, dns_prefix, external_name, allow_without_endpoints } }
implements!(ServiceRecordFact: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_service_shard(service: Option<Arc<Object>>, slices: BTreeMap<Arc<str>, Arc<Object>>, endpoints: Option<Arc<Object>>) -> ServiceShard { ServiceShard { service, slices, endpoints } }
implements!(ServiceShard: Clone + Debug + Default + Send + Sync);

fn construct_timestamp(a0: i64) -> Timestamp { Timestamp(a0) }
const _: fn(Timestamp, i64) -> Timestamp = Timestamp::plus_seconds;
implements!(Timestamp: Clone + Copy + Debug + DeserializeOwned + Eq + From<SystemTime> + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn match_touched(this: &Touched) { match this {
    Touched::Domain(a0) => { is::<NamespacedName>(a0); }
    Touched::Cluster(a0) => { is::<ClusterName>(a0); }
    Touched::Record(a0) => { is::<RecordKey>(a0); }
    Touched::Foreign(a0) => { is::<NamespacedName>(a0); }
    Touched::HostName(a0) => { is::<Arc<str>>(a0); }
} }
implements!(Touched: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync);

fn construct_unreadable(reason: Arc<str>, message: Arc<str>) -> Unreadable { Unreadable { reason, message } }
const _: [(Kind, &'static str); 6] = Unreadable::CONDITIONS;
implements!(Unreadable: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

const _: fn(&str) -> Option<Box<str>> = mcdns_core::model::level_label;
fn call_pack_endpoints(a0: impl IntoIterator<Item = (ForeignRrset, Routing)>) -> Vec<ForeignRrset> { mcdns_core::model::pack_endpoints(a0) }
fn call_unpack_endpoints(a0: &[ForeignRrset]) -> impl Iterator<Item = (&ForeignRrset, Routing)> { mcdns_core::model::unpack_endpoints(a0) }

fn construct_beside(set: RecordSet, ownership: Ownership) -> Beside { Beside { set, ownership } }
implements!(Beside: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync);

fn match_change(this: &Change) { match this {
    Change::Create { after, reason } => { is::<Group>(after); is::<String>(reason); }
    Change::Replace { before, after, reason } => { is::<mcdns_core::plan::Standing>(before); is::<Group>(after); is::<String>(reason); }
    Change::Delete { before, reason } => { is::<mcdns_core::plan::Standing>(before); is::<String>(reason); }
} }
const _: fn(&Change) -> &OwnerName = Change::owner;
const _: fn(&Change) -> Option<&mcdns_core::plan::Standing> = Change::before;
const _: fn(&Change) -> Option<&Group> = Change::after;
const _: fn(&Change) -> &str = Change::reason;
const _: fn(&Change) -> &'static str = Change::verb;
const _: fn(&Change) -> BTreeSet<RecordType> = Change::changed_families;
const _: fn(&Change, RecordType, Option<&mcdns_core::plan::Standing>, PlanOptions) -> Option<Change> = Change::part;
implements!(Change: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync);

fn construct_cluster_target(cluster: ClusterName, target: Target, addresses: BTreeSet<IpAddr>) -> ClusterTarget { ClusterTarget { cluster, target, addresses } }
implements!(ClusterTarget: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn match_content(this: &Content) { match this {
    Content::Data(a0) => { is::<BTreeSet<Box<[u8]>>>(a0); }
    Content::Alias(a0) => { is::<OwnerName>(a0); }
} }
const _: fn(RecordType) -> Option<Content> = Content::unparsed;
implements!(Content: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync);

fn fields_current_zone(x: &CurrentZone) { is::<BTreeMap<OwnerName, mcdns_core::plan::Standing>>(&x.names); is::<BTreeMap<OwnerName, String>>(&x.unreadable); }
fn call_current_zone_new(a0: impl IntoIterator<Item = mcdns_core::plan::Standing>) -> CurrentZone { CurrentZone::new(a0) }
const _: fn(CurrentZone, &OwnerName) -> CurrentZone = CurrentZone::of;
const _: fn(&CurrentZone) -> Option<&OwnerName> = CurrentZone::apex;
fn call_current_zone_ours(a0: &CurrentZone) -> impl DoubleEndedIterator<Item = &OwnerName> { CurrentZone::ours(a0) }
const _: fn(&CurrentZone) -> BTreeSet<&OwnerName> = CurrentZone::all;
implements!(CurrentZone: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn match_desired(this: &Desired) { match this {
    Desired::Group { group, reason } => { is::<Group>(group); is::<String>(reason); }
    Desired::Unsettled { group, reason, why } => { is::<Group>(group); is::<String>(reason); is::<String>(why); }
    Desired::Unpublishable(a0) => { is::<String>(a0); }
} }
implements!(Desired: Clone + Debug + Eq + PartialEq + Send + Sync);

fn call_group_new(a0: OwnerName, a1: impl IntoIterator<Item = RecordSet>) -> Group { Group::new(a0, a1) }
fn call_group_of_rrsets<'a>(a0: OwnerName, a1: impl IntoIterator<Item = &'a Rrset>) -> Group { Group::of_rrsets(a0, a1) }
const _: fn(&Group) -> &OwnerName = Group::owner;
const _: fn(&Group) -> &[RecordSet] = Group::sets;
const _: fn(&Group) -> bool = Group::is_empty;
fn call_group_set<'this>(a0: &'this Group, a1: RecordType, a2: Option<&str>) -> Option<&'this RecordSet> { Group::set(a0, a1, a2) }
fn call_group_sets_of(a0: &Group, a1: RecordType) -> impl Iterator<Item = &RecordSet> { Group::sets_of(a0, a1) }
fn call_group_filtered(a0: &Group, a1: impl Fn(&RecordSet) -> bool) -> Group { Group::filtered(a0, a1) }
const _: fn(&Group) -> bool = Group::has_address;
const _: fn(&Group) -> Option<OwnerName> = Group::cname;
implements!(Group: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync);

const _: fn(GuardOptions) -> Guard = Guard::new;
const _: fn(&mut Guard, &str) = Guard::release;
const _: fn(&mut Guard, &str) = Guard::withdraw;
const _: fn(&mut Guard, bool) = Guard::carried_out;
const _: fn(&mut Guard, String) = Guard::use_up;
const _: fn(&mut Guard, Plan, World<'_>, Timestamp) -> Plan = Guard::check;
implements!(Guard: Clone + Debug + Default + Send + Sync);

fn construct_guard_options(percent: usize, from: usize, window: i64) -> GuardOptions { GuardOptions { percent, from, window } }
implements!(GuardOptions: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_held_changes(why: HeldWhy, changes: Vec<Change>, checksum: String) -> HeldChanges { HeldChanges { why, changes, checksum } }
implements!(HeldChanges: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync);

fn match_held_why(this: &HeldWhy) { match this {
    HeldWhy::ApexChange => {}
    HeldWhy::Loss { cause, names, of } => { is::<String>(cause); is::<usize>(names); is::<usize>(of); }
    HeldWhy::TurnedEmpty { of } => { is::<usize>(of); }
    HeldWhy::FormerOwner { owner } => { is::<String>(owner); }
} }
implements!(HeldWhy: Clone + Debug + Display + Eq + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn match_infrastructure(this: &Infrastructure) { match this { Infrastructure::Delegation | Infrastructure::Server => {} } }
implements!(Infrastructure: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

const _: fn(&ManagerId) -> &str = ManagerId::as_str;
implements!(ManagerId: Clone + Debug + DeserializeOwned + Display + Eq + FromStr<Err = ManagerIdError> + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync + TryFrom<String, Error = ManagerIdError>);
implements!(String: From<ManagerId>);

implements!(ManagerIdError: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);

fn construct_mark(owner: OwnerName, set: RecordSet) -> mcdns_core::plan::Mark { mcdns_core::plan::Mark { owner, set } }
implements!(mcdns_core::plan::Mark: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_omission(types: Vec<RecordType>, why: String) -> Omission { Omission { types, why } }
implements!(Omission: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_ownership(this: &Ownership) { match this {
    Ownership::Ours | Ownership::Unowned => {}
    Ownership::Foreign(a0) => { is::<String>(a0); }
} }
implements!(Ownership: Clone + Debug + Display + Eq + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn construct_plan(publisher: String, zone: OwnerName, changes: Vec<Change>, skipped: Vec<Skipped>, held: Vec<HeldChanges>, checksum: String) -> Plan { Plan { publisher, zone, changes, skipped, held, checksum } }
const _: fn(&str, OwnerName, Vec<Change>, Vec<Skipped>) -> Plan = Plan::new;
const _: fn(Plan, Vec<Change>, Vec<(HeldWhy, Vec<Change>)>) -> Plan = Plan::with_held;
fn call_plan_held_names(a0: &Plan) -> impl Iterator<Item = &OwnerName> { Plan::held_names(a0) }
const _: fn(&Plan) -> bool = Plan::is_empty;
const _: fn(&Plan) -> (usize, usize, usize) = Plan::counts;
implements!(Plan: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync);

fn construct_plan_options(policy: Policy, adopt: bool) -> PlanOptions { PlanOptions { policy, adopt } }
implements!(PlanOptions: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_plan_report<'a>(plans: &'a [Plan], failed: &'a [String], findings: &'a [Finding]) -> PlanReport<'a> { PlanReport { plans, failed, findings } }
fn call_plan_report_to_text<'x>(a0: PlanReport<'x>) -> String { <PlanReport<'x>>::to_text(a0) }
fn call_plan_report_to_markdown<'x>(a0: PlanReport<'x>) -> String { <PlanReport<'x>>::to_markdown(a0) }
fn traits_plan_report<'r, 'a>(x: &'r PlanReport<'a>) -> &'r (impl Clone + Copy + Debug + Send + Serialize + Sync) { x }

fn match_policy(this: &Policy) { match this { Policy::Sync | Policy::UpsertOnly | Policy::CreateOnly => {} } }
implements!(Policy: Clone + Copy + Debug + Default + DeserializeOwned + Display + Eq + FromStr<Err = String> + PartialEq + Send + Serialize + Sync);

fn construct_record_set(record_type: RecordType, identifier: Option<String>, ttl: Option<Ttl>, content: Content, properties: BTreeMap<String, String>) -> RecordSet { RecordSet { record_type, identifier, ttl, content, properties } }
const _: fn(&Rrset) -> RecordSet = RecordSet::of_rrset;
fn call_record_set_data(a0: RecordType, a1: Ttl, a2: impl IntoIterator<Item = Box<[u8]>>) -> RecordSet { RecordSet::data(a0, a1, a2) }
fn call_record_set_routing_properties(a0: &RecordSet) -> impl Iterator<Item = (&String, &String)> { RecordSet::routing_properties(a0) }
const _: fn(&RecordSet) -> Vec<String> = RecordSet::values;
implements!(RecordSet: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn construct_routed_set(rrset: Rrset, record_type: RecordType, routing: Routing) -> RoutedSet { RoutedSet { rrset, record_type, routing } }
implements!(RoutedSet: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_skip_reason(this: &SkipReason) { match this {
    SkipReason::NotOurs(a0) => { is::<Ownership>(a0); }
    SkipReason::Policy(a0) => { is::<String>(a0); }
    SkipReason::Unpublishable(a0) => { is::<String>(a0); }
    SkipReason::Unsettled(a0) => { is::<String>(a0); }
    SkipReason::Unreadable(a0) => { is::<String>(a0); }
    SkipReason::Quarantined(a0) => { is::<String>(a0); }
} }
const _: fn(&OwnerName) -> SkipReason = SkipReason::occluded;
const _: fn(&SkipReason) -> bool = SkipReason::is_occluded;
implements!(SkipReason: Clone + Debug + Display + Eq + PartialEq + Send + Serialize + Sync);

fn construct_skipped(owner: OwnerName, why: SkipReason) -> Skipped { Skipped { owner, why } }
implements!(Skipped: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync);

fn construct_standing(group: Group, ownership: Ownership, beside: Vec<Beside>, legacy: Option<String>, marks: Vec<mcdns_core::plan::Mark>, former: Option<String>, revision: Option<u64>) -> mcdns_core::plan::Standing { mcdns_core::plan::Standing { group, ownership, beside, legacy, marks, former, revision } }
fn call_standing_of_sets(a0: OwnerName, a1: impl IntoIterator<Item = (RecordSet, Ownership)>) -> mcdns_core::plan::Standing { mcdns_core::plan::Standing::of_sets(a0, a1) }
const _: fn(Group, Ownership) -> mcdns_core::plan::Standing = mcdns_core::plan::Standing::new;
const _: fn(&mcdns_core::plan::Standing) -> mcdns_core::plan::Standing = mcdns_core::plan::Standing::of_mark_alone;
fn call_standing_former_owner<'this>(a0: &'this mcdns_core::plan::Standing, a1: &Ownership) -> Option<&'this str> { mcdns_core::plan::Standing::former_owner(a0, a1) }
fn call_standing_all_sets(a0: &mcdns_core::plan::Standing) -> impl Iterator<Item = (&RecordSet, &Ownership)> { mcdns_core::plan::Standing::all_sets(a0) }
implements!(mcdns_core::plan::Standing: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync);

fn construct_wanted_name(owner: OwnerName, apex: OwnerName, rrsets: Vec<Rrset>, targets: Vec<ClusterTarget>, ttl: Ttl, record: Option<RecordKey>, reason: String, unsettled: Option<String>, infrastructure: Option<Infrastructure>) -> WantedName { WantedName { owner, apex, rrsets, targets, ttl, record, reason, unsettled, infrastructure } }
const _: fn(&WantedName, RecordType) -> Option<&Rrset> = WantedName::rrset;
const _: fn(&WantedName) -> bool = WantedName::is_apex;
implements!(WantedName: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_world<'a>(current: &'a CurrentZone, cause: &'a dyn Fn(&OwnerName) -> String, zone_known: bool) -> World<'a> { World { current, cause, zone_known } }
fn traits_world<'r, 'a>(x: &'r World<'a>) -> &'r (impl Clone + Copy) { x }

const _: fn(&str, &OwnerName, &CurrentZone, &BTreeMap<OwnerName, Desired>, PlanOptions) -> Plan = mcdns_core::plan::plan;
fn call_plan_names<'a>(a0: &str, a1: &OwnerName, a2: &CurrentZone, a3: &BTreeMap<OwnerName, Desired>, a4: impl IntoIterator<Item = &'a OwnerName>, a5: PlanOptions) -> Plan { mcdns_core::plan::plan_names(a0, a1, a2, a3, a4, a5) }
fn call_plan_with_omissions<'a>(a0: &str, a1: &OwnerName, a2: &CurrentZone, a3: &BTreeMap<OwnerName, Desired>, a4: &BTreeMap<OwnerName, Vec<Omission>>, a5: impl IntoIterator<Item = &'a OwnerName>, a6: PlanOptions) -> Plan { mcdns_core::plan::plan_with_omissions(a0, a1, a2, a3, a4, a5, a6) }
fn call_to_json(a0: &[Plan]) -> impl Serialize + '_ { mcdns_core::plan::to_json(a0) }
const _: fn(&[Plan]) -> String = mcdns_core::plan::to_markdown;
const _: fn(&[Plan]) -> String = mcdns_core::plan::to_text;
const _: fn(RecordType) -> RecordType = mcdns_core::plan::type_family;

fn fields_proxy(x: &Proxy) { is::<&'static str>(&x.variable); is::<String>(&x.url); }
implements!(Proxy: Clone + Debug + Eq + PartialEq + Send + Sync);

fn call_select(a0: &str, a1: &str, a2: Option<u16>, a3: impl Fn(&str) -> Option<String>) -> Option<Proxy> { mcdns_core::proxy::select(a0, a1, a2, a3) }

fn fields_address_explanation(x: &AddressExplanation) { is::<IpAddr>(&x.address); is::<Option<AddressVerdict>>(&x.verdict); is::<String>(&x.reason); is::<Vec<Vote>>(&x.votes); }
implements!(AddressExplanation: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

const _: &str = mcdns_core::records::CORDON_ANNOTATION;

const _: fn(&Causes, &OwnerName) -> Option<String> = Causes::event;
implements!(Causes: Clone + Debug + Default + Send + Sync);

fn construct_changed_names(whole_zone: bool, names: BTreeMap<OwnerName, Arc<str>>) -> ChangedNames { ChangedNames { whole_zone, names } }
implements!(ChangedNames: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_cluster_entry(cluster: ClusterName, items: Vec<LoadBalancerItem>, region: Option<Arc<str>>, availability_zones: Vec<Arc<str>>) -> ClusterEntry { ClusterEntry { cluster, items, region, availability_zones } }
implements!(ClusterEntry: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_cluster_explanation(cluster: String, locality: String, used: bool, targets: Vec<String>, reason: String) -> ClusterExplanation { ClusterExplanation { cluster, locality, used, targets, reason } }
implements!(ClusterExplanation: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn construct_cluster_state(object: Arc<Object>, health: Health, standing: mcdns_core::health::Standing, cordoned: bool, locality: Locality, observed: bool) -> ClusterState { ClusterState { object, health, standing, cordoned, locality, observed } }
const _: fn(&ClusterState) -> &ClusterFact = ClusterState::fact;
implements!(ClusterState: Clone + Debug + Send + Sync);

const _: Ttl = mcdns_core::records::DEFAULT_TTL;

fn construct_deletion_guard(min_objects: u32, percent: u32, settle: Duration, window: Duration) -> DeletionGuard { DeletionGuard { min_objects, percent, settle, window } }
implements!(DeletionGuard: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn fields_drain_checkpoint(x: &DrainCheckpoint) { is::<Arc<str>>(&x.name); }
implements!(DrainCheckpoint: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_drain_report(spec: Arc<Drain>, object: Option<Arc<Object>>, status: Option<DrainStatus>, conditions: Vec<RecordCondition>, records: Vec<(RecordKey, DrainEffect)>) -> DrainReport { DrainReport { spec, object, status, conditions, records } }
implements!(DrainReport: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_drained_names(names: BTreeMap<OwnerName, BTreeSet<OwnerName>>, has_host_names: bool) -> DrainedNames { DrainedNames { names, has_host_names } }
implements!(DrainedNames: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn same_dynamic_records(x: &DynamicRecords) { is::<BTreeMap<OwnerName, Vec<Rrset>>>(x); }

fn match_empty_levels(this: &EmptyLevels) { match this { EmptyLevels::Climb | EmptyLevels::Omit => {} } }
implements!(EmptyLevels: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn construct_endpoint_rrset(owner: String, record_type: String, ttl: Ttl, targets: Vec<String>, service_name: Option<String>) -> EndpointRrset { EndpointRrset { owner, record_type, ttl, targets, service_name } }
implements!(EndpointRrset: Clone + Debug + Eq + PartialEq + Send + Sync);

const _: fn(&Engine) -> Option<Timestamp> = Engine::next_deadline;
const _: fn(&Engine, Timestamp) -> bool = Engine::is_set_back;
const _: fn(&Engine) -> Option<Arc<Views>> = Engine::unread_cluster_set;
fn call_engine_clusters(a0: &Engine) -> impl Iterator<Item = (&ClusterName, &ClusterState)> { Engine::clusters(a0) }
const _: fn(&Engine) -> &BTreeMap<ClusterName, bool> = Engine::asked_cordons;
const _: fn(&mut Engine, &ClusterName, bool, Option<Timestamp>) -> Update = Engine::ask_cordon;
fn call_engine_emptied_names<'u>(a0: &Engine, a1: &'u Update) -> Vec<&'u OwnerName> { Engine::emptied_names(a0, a1) }
const _: fn(&mut Engine, BTreeMap<ClusterName, bool>, Option<Timestamp>) -> Update = Engine::remember_cordons;
const _: fn(&mut Engine, BTreeMap<ClusterName, bool>) = Engine::preset_cordons;
fn call_engine_unread_workloads(a0: &Engine) -> impl Iterator<Item = WorkloadRef> { Engine::unread_workloads(a0) }
const _: fn(&Engine, &str) -> Vec<RecordKey> = Engine::records_in_endpoint;
const _: fn(&Engine) -> BTreeMap<NamespacedName, (&Object, Vec<RecordCondition>)> = Engine::domain_conditions;
const _: fn(&Engine, &RecordKey) -> bool = Engine::is_held;
const _: fn(&Engine) -> BTreeSet<RecordKey> = Engine::held_records;
const _: fn(Engine, BTreeMap<OwnerName, Arc<DynamicRecords>>) -> Engine = Engine::with_dynamic_records;
const _: fn(&mut Engine, &OwnerName, &Arc<DynamicRecords>) -> Update = Engine::set_dynamic_records;
const _: fn(&Engine, &OwnerName, &OwnerName, &BTreeSet<RecordType>) -> Option<UpdateTarget> = Engine::update_target;
const _: fn(&Engine, &RecordKey) -> Option<Vec<EndpointRrset>> = Engine::endpoints;
const _: fn(Options) -> Engine = Engine::new;
const _: fn(Engine, DiscoveryOptions) -> Engine = Engine::with_discovery;
const _: fn(&Engine) -> &DiscoveryOptions = Engine::discovery_options;
const _: fn(&Engine) -> &Snapshot = Engine::snapshot;
fn call_engine_host_names(a0: &Engine) -> impl Iterator<Item = &Arc<str>> { Engine::host_names(a0) }
const _: fn(&Engine) -> bool = Engine::knows_host_names;
const _: fn(&mut Engine, &[Observation], Option<Timestamp>) -> Update = Engine::observe;
const _: fn(&mut Engine, &[Observation], &HostWord, Option<Timestamp>) -> Update = Engine::observe_with;
const _: fn(&mut Engine, Options, Option<Timestamp>) -> Update = Engine::set_options;
const _: fn(&mut Engine, &mut Patch, &OwnerName, Soa) -> Result<(), PatchError> = Engine::set_serial;
const _: fn(&Engine, &OwnerName, Option<&Entry>) -> Vec<Rrset> = Engine::shown;
const _: fn(&Engine, &OwnerName) -> Option<Serial> = Engine::static_serial;
fn call_engine_domain_of<'this>(a0: &'this Engine, a1: &OwnerName) -> Option<&'this Arc<str>> { Engine::domain_of(a0, a1) }
fn call_engine_apex_of<'this>(a0: &'this Engine, a1: &str) -> Option<&'this OwnerName> { Engine::apex_of(a0, a1) }
const _: fn(&Engine) -> &Options = Engine::options;
fn call_engine_object<'this>(a0: &'this Engine, a1: &RecordKey) -> Option<&'this Object> { Engine::object(a0, a1) }
const _: fn(&Engine, &OwnerName) -> Explanation = Engine::explain;
const _: fn(&Engine) -> Vec<(&'static str, OwnerName)> = Engine::example_names;
const _: fn(&Engine) -> Vec<Finding> = Engine::findings;
const _: fn(&Engine) -> Vec<Diagnostic> = Engine::diagnostics;
fn call_engine_foreign_objects(a0: &Engine) -> impl Iterator<Item = (&NamespacedName, &[ForeignRrset])> { Engine::foreign_objects(a0) }
const _: fn(&Engine, &OwnerName) -> Vec<RoutedSet> = Engine::routed_sets;
const _: fn(&Engine) -> Vec<HoldSummary> = Engine::holds;
const _: fn(&Engine) -> BTreeMap<&str, Vec<&ObjectKey>> = Engine::held_objects;
const _: fn(&Engine) -> BTreeMap<ClusterName, RecordCondition> = Engine::held_members;
const _: fn(&Engine) -> bool = Engine::awaits_restore;
const _: fn(&Engine) -> SharedHolds = Engine::shared_holds;
const _: fn(&mut Engine, SharedHolds, Option<Timestamp>) -> Update = Engine::adopt_holds;
const _: fn(&mut Engine, SharedHolds) = Engine::adopt_holds_with_next_batch;
const _: fn(&mut Engine, DeletionGuard) = Engine::set_deletion_guard;
const _: fn(&mut Engine, &str, Option<Timestamp>) -> Option<Update> = Engine::release_hold;
const _: fn(&Engine) -> u64 = Engine::holds_revision;
const _: fn(&Engine, &RecordKey) -> bool = Engine::is_settling;
const _: fn(&Engine) -> Memory = Engine::memory;
const _: fn(&mut Engine, Memory) = Engine::remember;
fn call_engine_record_keys(a0: &Engine) -> impl Iterator<Item = &RecordKey> { Engine::record_keys(a0) }
const _: fn(&Engine, &RecordKey) -> Option<RecordStatus> = Engine::record_status;
const _: fn(&Engine, &ClientOptions, Option<Arc<GeoTable>>) -> ClientMap = Engine::client_map;
const _: fn(&Engine, &ClientOptions) -> Vec<Finding> = Engine::client_findings;
fn call_engine_drain_names(a0: &Engine) -> impl Iterator<Item = &Arc<str>> { Engine::drain_names(a0) }
const _: fn(&Engine, &str, Option<Timestamp>) -> Option<DrainReport> = Engine::drain_report;
const _: fn(&mut Engine, &Arc<str>, Option<Drain>, Option<Timestamp>) -> Update = Engine::request_drain;
fn call_engine_drain_checkpoints(a0: &Engine) -> impl Iterator<Item = DrainCheckpoint> { Engine::drain_checkpoints(a0) }
const _: fn(&mut Engine, &DrainCheckpoint, Confirmation, Timestamp) -> Update = Engine::confirm_drain;
const _: fn(&Engine, &Drain) -> Vec<(&'static str, Finding)> = Engine::drain_problems;
const _: fn(&Engine) -> TrafficCounts = Engine::traffic_counts;
const _: fn(&Engine, &OwnerName, &ClientMap, Option<IpAddr>) -> Option<TrafficExplanation> = Engine::explain_traffic;
fn call_engine_policy_names(a0: &Engine) -> impl Iterator<Item = &NamespacedName> { Engine::policy_names(a0) }
fn call_engine_policy_of<'this>(a0: &'this Engine, a1: &RecordKey) -> Option<&'this NamespacedName> { Engine::policy_of(a0, a1) }
fn call_engine_policy_spec<'this>(a0: &'this Engine, a1: &NamespacedName) -> Option<&'this Arc<TrafficPolicy>> { Engine::policy_spec(a0, a1) }
const _: fn(&Engine, &NamespacedName) -> Option<PolicyStatus> = Engine::policy_status;
const _: fn(&Engine, &NamespacedName) -> BTreeSet<RecordKey> = Engine::governed_records;
const _: fn(&Engine, &NamespacedName) -> Option<PolicyReport> = Engine::policy_report;
fn call_engine_probes(a0: &Engine) -> impl Iterator<Item = (&ProbeKey, Option<&ProbeResult>)> { Engine::probes(a0) }
const _: fn(&mut Engine, Vec<(ProbeKey, ProbeResult)>, Option<Timestamp>) -> Update = Engine::observe_probes;
const _: fn(&Engine, &[WantedName]) -> BTreeMap<OwnerName, NamePolicy> = Engine::name_policies;
const _: fn(&Engine, &BTreeSet<OwnerName>) -> BTreeSet<OwnerName> = Engine::withdrawn_levels;
const _: fn(&Engine, &str) -> DrainedNames = Engine::drained_names;
const _: fn(&Engine, &Scenario) -> Simulator = Engine::simulator_for;
fn call_engine_record_keys_after<'this>(a0: &'this Engine, a1: Option<&RecordKey>) -> impl Iterator<Item = &'this RecordKey> { Engine::record_keys_after(a0, a1) }
const _: fn(&Engine, &RecordKey) -> Option<RecordSummary> = Engine::record_summary;
fn call_engine_names_without_record(a0: &Engine) -> impl Iterator<Item = &OwnerName> { Engine::names_without_record(a0) }
const _: fn(&Engine, &OwnerName, &ClientMap, Option<IpAddr>) -> Option<NameRouting> = Engine::routing;
const _: fn(&Engine) -> Simulator = Engine::simulator;
const _: fn(&Engine, &RecordKey) -> Option<Vec<ReportedPool>> = Engine::record_pools;
const _: fn(Engine, TrafficOptions) -> Engine = Engine::with_traffic_options;
const _: fn(&Engine) -> &TrafficOptions = Engine::traffic_options;
fn call_engine_extension<'this>(a0: &'this Engine, a1: ExtensionKind, a2: &NamespacedName) -> Option<&'this Extension> { Engine::extension(a0, a1, a2) }
const _: fn(&mut Engine) -> TrafficChanges = Engine::take_traffic_changes;
const _: fn(&Engine) -> TrafficMemory = Engine::traffic_memory;
const _: fn(&mut Engine, TrafficMemory) = Engine::remember_traffic;
const _: fn(&Engine, &RecordKey) -> bool = Engine::is_unsettled;
const _: fn(&mut Engine) -> Arc<WaitingNames> = Engine::waiting_names;
const _: fn(&Engine) -> bool = Engine::waits_for_addresses;
const _: fn(&Engine, &OwnerName) -> Vec<WantedName> = Engine::wanted_names;
const _: fn(&Engine, &OwnerName, &OwnerName) -> Option<WantedName> = Engine::wanted_name;
const _: fn(&Engine, &WantedName) -> bool = Engine::is_empty_level;
fn call_engine_apexes(a0: &Engine) -> impl Iterator<Item = &OwnerName> { Engine::apexes(a0) }
const _: fn(&Engine, &Update) -> BTreeMap<OwnerName, ChangedNames> = Engine::changed_names;
const _: fn(&Engine, &OwnerName) -> Option<RecordKey> = Engine::record_at;
const _: fn(&Engine, &RecordKey) -> BTreeMap<OwnerName, Vec<OwnerName>> = Engine::names_of_record;
implements!(Engine: Debug + Send + Sync);

fn construct_explanation(name: OwnerName, zone: Option<OwnerName>, verdict: String, record: Option<RecordExplanation>, losers: Vec<String>, hints: Vec<String>) -> Explanation { Explanation { name, zone, verdict, record, losers, hints } }
implements!(Explanation: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn fields_hold_summary(x: &HoldSummary) { is::<String>(&x.checksum); is::<String>(&x.kind); is::<String>(&x.message); }
const _: fn(&str, &str, String) -> HoldSummary = HoldSummary::new;
implements!(HoldSummary: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

const _: fn(&Holds, &ObjectKey) -> bool = Holds::is_held;
implements!(Holds: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

const _: Ttl = mcdns_core::records::INFRASTRUCTURE_TTL;

fn fields_level_routing(x: &LevelRouting) { is::<OwnerName>(&x.name); is::<Option<String>>(&x.region); is::<Option<String>>(&x.availability_zone); is::<bool>(&x.has_pools); is::<Vec<String>>(&x.answering); is::<Option<OwnerName>>(&x.falls_back_to); }
implements!(LevelRouting: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

implements!(Memory: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_name_change(apex: OwnerName, owner: OwnerName, before: Option<Entry>, after: Option<Entry>) -> NameChange { NameChange { apex, owner, before, after } }
implements!(NameChange: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_name_policy(source: NamespacedName, spec: Arc<TrafficPolicy>, check: Option<Arc<HealthCheck>>, is_level: bool, active: Vec<RoutedPool>, healthy: Vec<RoutedPool>, candidates: Vec<RoutedPool>) -> NamePolicy { NamePolicy { source, spec, check, is_level, active, healthy, candidates } }
implements!(NamePolicy: Clone + Debug + Eq + PartialEq + Send + Sync);

fn fields_name_routing(x: &NameRouting) { is::<Vec<LevelRouting>>(&x.levels); is::<Vec<PoolSplit>>(&x.shares); }
implements!(NameRouting: Clone + Debug + Default + DeserializeOwned + PartialEq + Send + Serialize + Sync + ToSchema);

fn construct_name_server(name: OwnerName, addresses: Vec<IpAddr>) -> NameServer { NameServer { name, addresses } }
implements!(NameServer: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_name_state(this: &NameState) { match this {
    NameState::NoAddresses | NameState::FailedOpen | NameState::AllUnready | NameState::FailedOver | NameState::Degraded | NameState::Healthy => {}
    _ => {}
} }
implements!(NameState: Clone + Copy + Debug + DeserializeOwned + Eq + Ord + PartialEq + PartialOrd + Send + Serialize + Sync + ToSchema);

fn construct_options(system_namespace: Arc<str>, grace_seconds: i64, empty_levels: EmptyLevels, status_entries: StatusEntries, advertise: Vec<IpAddr>, host_names_are_final: bool, zones: Vec<ZoneOptions>) -> Options { Options { system_namespace, grace_seconds, empty_levels, status_entries, advertise, host_names_are_final, zones } }
implements!(Options: Clone + Debug + Default + Send + Sync);

fn construct_policy_report(policy: Arc<TrafficPolicy>, object: Arc<Object>, status: PolicyStatus, conditions: Vec<RecordCondition>) -> PolicyReport { PolicyReport { policy, object, status, conditions } }
implements!(PolicyReport: Clone + Debug + Eq + PartialEq + Send + Sync);

fn fields_pool_explanation(x: &PoolExplanation) { is::<ClusterName>(&x.name); is::<Option<usize>>(&x.tier); is::<Option<u32>>(&x.weight); is::<BTreeMap<String, f64>>(&x.shares); is::<Vec<AddressExplanation>>(&x.addresses); }
implements!(PoolExplanation: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync + ToSchema);

fn fields_pool_split(x: &PoolSplit) { is::<String>(&x.pool); is::<f64>(&x.wanted); is::<f64>(&x.actual); }
implements!(PoolSplit: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync + ToSchema);

fn fields_pool_usage(x: &PoolUsage) { is::<ClusterName>(&x.name); is::<u32>(&x.parts); is::<bool>(&x.is_down); }
implements!(PoolUsage: Clone + Debug + Eq + PartialEq + Send + Sync);

const _: &str = mcdns_core::records::RELEASE_ANNOTATION;

fn construct_record_condition(condition_type: &'static str, status: bool, reason: &'static str, message: String) -> RecordCondition { RecordCondition { condition_type, status, reason, message } }
implements!(RecordCondition: Clone + Debug + Display + Eq + PartialEq + Send + Sync);

fn construct_record_explanation(record: String, origin: Option<String>, role: String, holds: String, conditions: Vec<String>, clusters: Vec<ClusterExplanation>) -> RecordExplanation { RecordExplanation { record, origin, role, holds, conditions, clusters } }
implements!(RecordExplanation: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn construct_record_status(domain: Option<String>, clusters: Vec<ClusterEntry>, conditions: Vec<RecordCondition>) -> RecordStatus { RecordStatus { domain, clusters, conditions } }
implements!(RecordStatus: Clone + Debug + Eq + PartialEq + Send + Sync);

fn fields_record_summary(x: &RecordSummary) { is::<Vec<OwnerName>>(&x.names); is::<Option<NamespacedName>>(&x.policy); is::<RecordUsage>(&x.usage); }
implements!(RecordSummary: Clone + Debug + Eq + PartialEq + Send + Sync);

fn fields_record_usage(x: &RecordUsage) { is::<NameState>(&x.state); is::<Box<[PoolUsage]>>(&x.pools); }
const _: u32 = RecordUsage::WHOLE;
implements!(RecordUsage: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_routed_pool(name: ClusterName, targets: Vec<ClusterTarget>, rank: usize, weight: u32, regions: BTreeSet<Option<Box<str>>>) -> RoutedPool { RoutedPool { name, targets, rank, weight, regions } }
implements!(RoutedPool: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_scenario(this: &Scenario) { match this {
    Scenario::Fail { clusters, regions } => { is::<Vec<String>>(clusters); is::<Vec<String>>(regions); }
    Scenario::Drain(a0, a1) => { is::<Arc<str>>(a0); is::<Drain>(a1); }
    Scenario::Undrain(a0, a1) => { is::<ClusterName>(a0); is::<Vec<Arc<str>>>(a1); }
    Scenario::Cordon(a0, a1) => { is::<ClusterName>(a0); is::<bool>(a1); }
    _ => {}
} }
implements!(Scenario: Clone + Debug + Eq + PartialEq + Send + Sync);

fn call_shared_holds_checksums(a0: &SharedHolds) -> impl Iterator<Item = &str> { SharedHolds::checksums(a0) }
fn call_shared_holds_lines(a0: &SharedHolds) -> impl Iterator<Item = String> { SharedHolds::lines(a0) }
const _: fn(SharedHolds, bool) -> SharedHolds = SharedHolds::for_server;
fn call_shared_holds_merged(a0: SharedHolds, a1: SharedHolds, a2: impl Fn(&str) -> bool) -> SharedHolds { SharedHolds::merged(a0, a1, a2) }
implements!(SharedHolds: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_simulated_name(name: OwnerName, record: String, before: BTreeSet<ClusterName>, after: BTreeSet<ClusterName>, outcome: SimulatedOutcome) -> SimulatedName { SimulatedName { name, record, before, after, outcome } }
implements!(SimulatedName: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn match_simulated_outcome(this: &SimulatedOutcome) { match this {
    SimulatedOutcome::Moved | SimulatedOutcome::Kept | SimulatedOutcome::NoHealthyTarget => {}
    _ => {}
} }
implements!(SimulatedOutcome: Clone + Copy + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn construct_simulation(pools: BTreeSet<ClusterName>, names: Vec<SimulatedName>, unresolved_hosts: BTreeSet<Arc<str>>, unread_workloads: Vec<String>) -> Simulation { Simulation { pools, names, unresolved_hosts, unread_workloads } }
const _: fn(&Simulation, SimulatedOutcome) -> usize = Simulation::count;
implements!(Simulation: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

const _: fn(Simulator, &Scenario) -> Result<Simulation, UnknownLocation> = Simulator::run;
const _: fn(Simulator, &[String], &[String]) -> Result<Simulation, UnknownLocation> = Simulator::fail;
const _: fn(Simulator, &Arc<str>, &Drain) -> Simulation = Simulator::drain;
implements!(Simulator: Debug + Send + Sync);

fn construct_soa_options(contact: Option<OwnerName>, refresh: Option<u32>, retry: Option<u32>, expire: Option<u32>, negative_ttl: Option<Ttl>) -> SoaOptions { SoaOptions { contact, refresh, retry, expire, negative_ttl } }
implements!(SoaOptions: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_static_zone(soa: Soa, names: BTreeMap<OwnerName, Vec<Rrset>>) -> StaticZone { StaticZone { soa, names } }
implements!(StaticZone: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_status_entries(this: &StatusEntries) { match this { StatusEntries::All | StatusEntries::WithTargets => {} } }
implements!(StatusEntries: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn fields_step_explanation(x: &StepExplanation) { is::<String>(&x.step); is::<String>(&x.summary); is::<BTreeMap<ClusterName, String>>(&x.removed); }
implements!(StepExplanation: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn construct_traffic_changes(probes: BTreeMap<ProbeKey, bool>, policies: BTreeSet<NamespacedName>, drains: BTreeSet<Arc<str>>, events: BTreeMap<RecordKey, TrafficEvent>, networks: bool, memory: bool) -> TrafficChanges { TrafficChanges { probes, policies, drains, events, networks, memory } }
implements!(TrafficChanges: Debug + Default + Send + Sync);

fn fields_traffic_counts(x: &TrafficCounts) { is::<u64>(&x.policies); is::<u64>(&x.healthy); is::<u64>(&x.targets_failing); is::<u64>(&x.failed_over); is::<u64>(&x.failed_open); }
implements!(TrafficCounts: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_traffic_event(policy: NamespacedName, kind: TrafficEventKind, active_pools: BTreeSet<ClusterName>) -> TrafficEvent { TrafficEvent { policy, kind, active_pools } }
implements!(TrafficEvent: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_traffic_event_kind(this: &TrafficEventKind) { match this { TrafficEventKind::Failover | TrafficEventKind::Failback | TrafficEventKind::FailOpen | TrafficEventKind::Recovered => {} } }
implements!(TrafficEventKind: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync);

fn fields_traffic_explanation(x: &TrafficExplanation) { is::<Option<String>>(&x.policy); is::<Vec<StepExplanation>>(&x.steps); is::<Vec<PoolExplanation>>(&x.pools); is::<Vec<String>>(&x.differences); }
implements!(TrafficExplanation: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync + ToSchema);

implements!(TrafficMemory: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_traffic_memory<'r, 'de>(x: &'r TrafficMemory) -> &'r (impl Deserialize<'de>) where TrafficMemory: Default { x }

fn construct_traffic_options(limits: ProbeLimits, awaits_publishers: bool) -> TrafficOptions { TrafficOptions { limits, awaits_publishers } }
implements!(TrafficOptions: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

const _: fn(&UnknownLocation) -> &'static str = UnknownLocation::kind;
implements!(UnknownLocation: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);

fn construct_update(patch: Patch, accepted: Vec<Observation>, changes: Vec<NameChange>, refused: Vec<PatchError>, host_names_changed: bool, asked: Option<String>, records: BTreeSet<RecordKey>, resettled: BTreeSet<OwnerName>, all_records: bool, causes: Causes) -> Update { Update { patch, accepted, changes, refused, host_names_changed, asked, records, resettled, all_records, causes } }
const _: fn(&Update) -> String = Update::reason;
implements!(Update: Debug + Default + Send + Sync);

fn construct_update_target(fixed: Vec<Rrset>, conflicts: BTreeMap<RecordType, String>) -> UpdateTarget { UpdateTarget { fixed, conflicts } }
implements!(UpdateTarget: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_waiting_names(names: BTreeSet<OwnerName>, wildcards: BTreeSet<OwnerName>) -> WaitingNames { WaitingNames { names, wildcards } }
implements!(WaitingNames: Debug + Default + Send + Sync);

const _: fn(&mut ZoneDigests, &Update) = ZoneDigests::apply;
const _: fn(&ZoneDigests, &OwnerName, &Snapshot) -> Option<u128> = ZoneDigests::of;
implements!(ZoneDigests: Clone + Debug + Default + Send + Sync);

fn construct_zone_options(apex: OwnerName, name_servers: Vec<NameServer>, soa: SoaOptions, static_zone: Option<Arc<StaticZone>>, is_lost: bool) -> ZoneOptions { ZoneOptions { apex, name_servers, soa, static_zone, is_lost } }
const _: fn(OwnerName) -> ZoneOptions = ZoneOptions::new;
implements!(ZoneOptions: Clone + Debug + Send + Sync);

fn call_foreign_rrset(a0: &ForeignRrset, a1: impl Fn(&OwnerName) -> bool) -> Result<(OwnerName, Rrset), String> { mcdns_core::records::foreign_rrset(a0, a1) }
const _: fn(RecordType) -> Option<&'static str> = mcdns_core::records::why_not_updatable;
const _: fn(&AuthoritativeZone) -> u128 = mcdns_core::records::zone_digest;
const _: &str = mcdns_core::redact::HIDDEN;
const _: fn(&str) -> String = mcdns_core::redact::urls;

fn construct_candidate<'a>(cluster: ClusterName, standing: mcdns_core::health::Standing, offer: Offer<'a>) -> Candidate<'a> { Candidate { cluster, standing, offer } }
fn traits_candidate<'r, 'a>(x: &'r Candidate<'a>) -> &'r (impl Clone + Debug + Send + Sync) { x }

fn match_choice(this: &Choice) { match this {
    Choice::Ready | Choice::KeptInGrace | Choice::KeptAllDown | Choice::Withdrawn | Choice::Cordoned | Choice::NotPlaced | Choice::Unobserved | Choice::Absent | Choice::NoLoadBalancer | Choice::NoAddress => {}
    Choice::NoReadyEndpoint { endpoints } => { is::<usize>(endpoints); }
} }
const _: fn(Choice) -> bool = Choice::is_used;
implements!(Choice: Clone + Copy + Debug + Display + Eq + PartialEq + Send + Sync);

fn construct_chosen(contributions: Vec<Contribution>, all_down: bool, ttl_limit: Option<Ttl>) -> mcdns_core::steering::Chosen { mcdns_core::steering::Chosen { contributions, all_down, ttl_limit } }
implements!(mcdns_core::steering::Chosen: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_contribution(cluster: ClusterName, choice: Choice, items: Vec<LoadBalancerItem>, targets: Vec<Target>, addresses: BTreeSet<IpAddr>, problems: Vec<TargetProblem>) -> Contribution { Contribution { cluster, choice, items, targets, addresses, problems } }
implements!(Contribution: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_offer<'a>(this: &Offer<'a>) { match this {
    Offer::NotPlaced | Offer::Unobserved | Offer::Absent => {}
    Offer::NoReadyEndpoint { endpoints } => { is::<usize>(endpoints); }
    Offer::LoadBalancer(a0) => { is::<&'a [LoadBalancerItem]>(a0); }
} }
fn traits_offer<'r, 'a>(x: &'r Offer<'a>) -> &'r (impl Clone + Debug + Eq + PartialEq + Send + Sync) { x }

fn match_target(this: &Target) { match this {
    Target::Address(a0) => { is::<IpAddr>(a0); }
    Target::HostName(a0) => { is::<Arc<str>>(a0); }
} }
implements!(Target: Clone + Debug + Display + Eq + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn match_target_problem(this: &TargetProblem) { match this {
    TargetProblem::Unreachable(a0) => { is::<Arc<str>>(a0); }
    TargetProblem::Unreadable(a0) => { is::<Arc<str>>(a0); }
    TargetProblem::Unresolved(a0) => { is::<Arc<str>>(a0); }
} }
implements!(TargetProblem: Clone + Debug + Display + Eq + Ord + PartialEq + PartialOrd + Send + Sync);

const _: fn(&[Candidate<'_>], &BTreeMap<Arc<str>, HostAddressesFact>) -> mcdns_core::steering::Chosen = mcdns_core::steering::choose;

fn fields_decode_error(x: &DecodeError) { is::<&'static str>(&x.encoding); is::<u32>(&x.line); }
implements!(DecodeError: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);

const _: fn(&[u8]) -> Result<Cow<'_, str>, DecodeError> = mcdns_core::text::decode;
const _: fn(&[u8]) -> Result<Cow<'_, [u8]>, DecodeError> = mcdns_core::text::transcode;

fn match_address_verdict(this: &AddressVerdict) { match this { AddressVerdict::Passing | AddressVerdict::Failing | AddressVerdict::Pending | AddressVerdict::Unknown => {} } }
const _: fn(AddressVerdict) -> bool = AddressVerdict::is_decided;
implements!(AddressVerdict: Clone + Copy + Debug + DeserializeOwned + Eq + Ord + PartialEq + PartialOrd + Send + Serialize + Sync + ToSchema);

fn match_affinity(this: &Affinity) { match this { Affinity::None | Affinity::ClientSubnet => {} } }
implements!(Affinity: Clone + Copy + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_answer_pool(name: ClusterName, locations: Vec<Location>, weight: u32, rrsets: Vec<Rrset>) -> AnswerPool { AnswerPool { name, locations, weight, rrsets } }
implements!(AnswerPool: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_confirmation(fixed_ttl: Ttl) -> Confirmation { Confirmation { fixed_ttl } }
implements!(Confirmation: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn construct_decision(pools: Vec<PoolDecision>, failed_open: bool, active_tiers: Option<(usize, usize)>, drains: Vec<DrainEffect>) -> Decision { Decision { pools, failed_open, active_tiers, drains } }
implements!(Decision: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_drain(cluster: ClusterName, to: Option<ClusterName>, namespaces: Vec<Arc<str>>, records: Vec<Arc<str>>, over: Duration, ttl: Ttl) -> Drain { Drain { cluster, to, namespaces, records, over, ttl } }
const _: Duration = Drain::DEFAULT_OVER;
const _: Ttl = Drain::DEFAULT_TTL;
const _: fn(ClusterName) -> Drain = Drain::new;
const _: fn(&Drain, &RecordKey) -> bool = Drain::covers;
const _: fn(&str) -> (Option<WorkloadKind>, Option<&str>, &str) = Drain::split_entry;
implements!(Drain: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn match_drain_effect(this: &DrainEffect) { match this { DrainEffect::Idle | DrainEffect::Moved | DrainEffect::LastPool | DrainEffect::DestinationUnhealthy => {} } }
implements!(DrainEffect: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn match_drain_phase(this: &DrainPhase) { match this { DrainPhase::LoweringTtl | DrainPhase::Moving | DrainPhase::Paused | DrainPhase::Blocked | DrainPhase::Waiting | DrainPhase::Drained => {} } }
const _: [DrainPhase; 6] = DrainPhase::ALL;
const _: fn(DrainPhase) -> &'static str = DrainPhase::as_str;
const _: fn(DrainPhase) -> bool = DrainPhase::is_withdrawn;
implements!(DrainPhase: Clone + Copy + Debug + DeserializeOwned + Eq + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn construct_drain_status(observed_generation: i64, cluster: ClusterName, phase: DrainPhase, percent: u8, start: Timestamp, move_start: Timestamp, move_end: Timestamp, ttl_expiry: Option<Timestamp>, answer_expiry: Option<Timestamp>, blocked: Vec<String>) -> DrainStatus { DrainStatus { observed_generation, cluster, phase, percent, start, move_start, move_end, ttl_expiry, answer_expiry, blocked } }
const _: fn(&DrainStatus, Timestamp) -> u8 = DrainStatus::percent_at;
const _: fn(&DrainStatus) -> Option<Timestamp> = DrainStatus::drained_at;
implements!(DrainStatus: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_eligibility(choice: Choice, is_expired: bool) -> Eligibility { Eligibility { choice, is_expired } }
implements!(Eligibility: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn construct_external_target(name: ClusterName, addresses: Vec<IpAddr>, region: Option<Arc<str>>, availability_zone: Option<Arc<str>>, weight: Option<u32>) -> ExternalTarget { ExternalTarget { name, addresses, region, availability_zone, weight } }
implements!(ExternalTarget: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_external_target<'r, 'de>(x: &'r ExternalTarget) -> &'r (impl Deserialize<'de>) where ExternalTarget: Default { x }

fn construct_failover(tiers: Vec<Tier>, min_healthy_percent: u8, failback_delay: Duration) -> Failover { Failover { tiers, min_healthy_percent, failback_delay } }
implements!(Failover: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_failover<'r, 'de>(x: &'r Failover) -> &'r (impl Deserialize<'de>) where Failover: Default { x }

fn construct_health_check(protocol: Protocol, port: u16, path: String, host: Option<String>, expected_statuses: Vec<(u16, u16)>, service: String, tls: bool, ca: Option<Arc<str>>, insecure_skip_verify: bool, interval: Duration, timeout: Duration, failure_threshold: u32, success_threshold: u32) -> HealthCheck { HealthCheck { protocol, port, path, host, expected_statuses, service, tls, ca, insecure_skip_verify, interval, timeout, failure_threshold, success_threshold } }
const _: fn(Protocol, u16) -> HealthCheck = HealthCheck::new;
implements!(HealthCheck: Clone + Debug + DeserializeOwned + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn construct_health_view(addresses: BTreeMap<IpAddr, AddressVerdict>, failed_tiers: BTreeSet<usize>, recovering_tiers: BTreeMap<usize, Timestamp>, active_tiers: Option<(usize, usize)>, active_pools: BTreeSet<ClusterName>) -> HealthView { HealthView { addresses, failed_tiers, recovering_tiers, active_tiers, active_pools } }
const _: fn(&HealthView, IpAddr) -> AddressVerdict = HealthView::verdict;
implements!(HealthView: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_health_view<'r, 'de>(x: &'r HealthView) -> &'r (impl Deserialize<'de>) where HealthView: Default { x }

fn construct_location(cluster: ClusterName, region: Option<Box<str>>, availability_zones: BTreeSet<Box<str>>) -> Location { Location { cluster, region, availability_zones } }
implements!(Location: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_policy_status(records: Vec<RecordHealth>) -> PolicyStatus { PolicyStatus { records } }
implements!(PolicyStatus: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_pool(name: ClusterName, is_external: bool, location: Location, targets: Vec<ClusterTarget>, eligibility: Eligibility, tier: usize, weight: u32) -> Pool { Pool { name, is_external, location, targets, eligibility, tier, weight } }
const _: fn(&Pool) -> BTreeSet<IpAddr> = Pool::addresses;
implements!(Pool: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_pool_decision(removal: Option<Removal>, addresses: BTreeSet<IpAddr>, tier: usize, replaces: Vec<usize>) -> PoolDecision { PoolDecision { removal, addresses, tier, replaces } }
const _: fn(&PoolDecision) -> bool = PoolDecision::is_live;
const _: fn(&PoolDecision) -> bool = PoolDecision::is_in_levels;
implements!(PoolDecision: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_probe_key(address: IpAddr, check: Arc<HealthCheck>) -> ProbeKey { ProbeKey { address, check } }
const _: fn(&ProbeKey) -> SocketAddr = ProbeKey::socket_address;
implements!(ProbeKey: Clone + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync);

fn construct_probe_limits(allow_loopback: bool, networks: Vec<IpNet>, ports: Vec<RangeInclusive<u16>>) -> ProbeLimits { ProbeLimits { allow_loopback, networks, ports } }
const _: fn(&ProbeLimits, SocketAddr) -> Option<&'static str> = ProbeLimits::refusal;
implements!(ProbeLimits: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_probe_result(verdict: AddressVerdict, reason: String, votes: Vec<Vote>) -> ProbeResult { ProbeResult { verdict, reason, votes } }
const _: fn(AddressVerdict) -> ProbeResult = ProbeResult::new;
implements!(ProbeResult: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_protocol(this: &Protocol) { match this { Protocol::Tcp | Protocol::Http | Protocol::Https | Protocol::Grpc => {} } }
implements!(Protocol: Clone + Copy + Debug + DeserializeOwned + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn construct_ready_endpoints(total: Option<u32>, by_host: BTreeMap<String, u32>) -> ReadyEndpoints { ReadyEndpoints { total, by_host } }
implements!(ReadyEndpoints: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_ready_endpoints<'r, 'de>(x: &'r ReadyEndpoints) -> &'r (impl Deserialize<'de>) where ReadyEndpoints: Default { x }

fn construct_record_health(target: TargetRef, view: HealthView) -> RecordHealth { RecordHealth { target, view } }
implements!(RecordHealth: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn match_removal(this: &Removal) { match this {
    Removal::Expired | Removal::Failing | Removal::Pending | Removal::Standby | Removal::Recovering => {}
    Removal::Ineligible(a0) => { is::<Choice>(a0); }
    Removal::Drained(a0) => { is::<Option<ClusterName>>(a0); }
} }
implements!(Removal: Clone + Debug + Display + Eq + PartialEq + Send + Sync);

fn construct_reported_pool(cluster: ClusterName, items: Vec<LoadBalancerItem>, ready_endpoints: ReadyEndpoints) -> ReportedPool { ReportedPool { cluster, items, ready_endpoints } }
implements!(ReportedPool: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_reported_pool<'r, 'de>(x: &'r ReportedPool) -> &'r (impl Deserialize<'de>) where ReportedPool: Default { x }

fn construct_selection(proximity: bool, one_pool: bool, affinity: Affinity, max_addresses: Option<NonZeroU16>) -> Selection { Selection { proximity, one_pool, affinity, max_addresses } }
implements!(Selection: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_stage(percent: u8, pools: Vec<AnswerPool>) -> Stage { Stage { percent, pools } }
implements!(Stage: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_steered_name(selection: Selection, stages: Vec<Stage>, by_cluster: BTreeMap<ClusterName, Arc<SteeredName>>) -> SteeredName { SteeredName { selection, stages, by_cluster } }
const _: fn(Selection, Vec<Stage>) -> SteeredName = SteeredName::new;
implements!(SteeredName: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_target_ref(kind: RecordKind, name: Arc<str>) -> TargetRef { TargetRef { kind, name } }
const _: fn(&RecordKey) -> TargetRef = TargetRef::to;
const _: fn(&TargetRef) -> (&'static str, &str, Option<&str>) = TargetRef::parts;
implements!(TargetRef: Clone + Debug + DeserializeOwned + Eq + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn construct_tier(clusters: Vec<ClusterName>, regions: Vec<Arc<str>>, cluster_selector: Option<LabelSelector>) -> Tier { Tier { clusters, regions, cluster_selector } }
implements!(Tier: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_tier<'r, 'de>(x: &'r Tier) -> &'r (impl Deserialize<'de>) where Tier: Default { x }

fn construct_traffic_policy(target_refs: Vec<TargetRef>, health_check: Option<Arc<HealthCheck>>, max_stale: Option<Duration>, failover: Failover, proximity: bool, weights: Option<Weights>, affinity: Affinity, max_addresses: Option<NonZeroU16>, external_targets: Vec<ExternalTarget>) -> TrafficPolicy { TrafficPolicy { target_refs, health_check, max_stale, failover, proximity, weights, affinity, max_addresses, external_targets } }
const _: fn(&TrafficPolicy) -> Option<String> = TrafficPolicy::static_limitation;
const _: Duration = TrafficPolicy::DEFAULT_MAX_STALE;
fn call_traffic_policy_records<'a>(a0: &'a TrafficPolicy, a1: &'a Arc<str>) -> impl Iterator<Item = RecordKey> + 'a { TrafficPolicy::records(a0, a1) }
const _: fn(&TrafficPolicy) -> bool = TrafficPolicy::picks_one_pool;
implements!(TrafficPolicy: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);
fn traits_traffic_policy<'r, 'de>(x: &'r TrafficPolicy) -> &'r (impl Deserialize<'de>) where TrafficPolicy: Default { x }

fn construct_vote(vantage_point: Arc<str>, healthy: bool) -> Vote { Vote { vantage_point, healthy } }
implements!(Vote: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn match_weights(this: &Weights) { match this {
    Weights::ReadyEndpoints => {}
    Weights::Static(a0) => { is::<BTreeMap<ClusterName, u32>>(a0); }
} }
const _: &'static str = Weights::OTHERS;
implements!(Weights: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_byte_size(a0: u64) -> ByteSize { ByteSize(a0) }
implements!(ByteSize: Clone + Copy + Debug + DeserializeOwned + Display + Eq + FromStr<Err = UnitError> + PartialEq + Send + Sync);

fn construct_time_span(a0: Duration) -> TimeSpan { TimeSpan(a0) }
implements!(TimeSpan: Clone + Copy + Debug + DeserializeOwned + Display + Eq + FromStr<Err = UnitError> + PartialEq + Send + Sync);

implements!(UnitError: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);
