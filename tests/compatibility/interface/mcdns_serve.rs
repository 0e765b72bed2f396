//! The public items of `mcdns_serve`.

use arc_swap::Guard;
use mcdns_core::answer::{AuthoritativeZone, Generation, Snapshot, Soa, ZoneDifference};
use mcdns_core::dns::{OwnerName, RecordType, Serial};
use mcdns_core::model::ClusterName;
use mcdns_serve::{AccessList, AccessRule, Algorithm, Answer, AnswerCheck, AnswerError, BindError, Cells, CertificateError, CertificateFiles, Client, Clock, Condition, CookieSecrets, Counters, Dnstap, DnstapOutput, HandOver, HandOverError, Inherited, Key, KeyRing, LineFormat, Listener, ListenerOptions, MacLengthError, Network, Notifications, NotifyTotals, Policy, PolicyStore, PoolTotals, Ports, Predecessor, PrivilegeError, PublishedZones, QueryLog, RateLimit, RateLimitTotals, Received, Refusal, Reply, Responder, Secondary, Server, Service, Signer, SnapshotReader, SnapshotStore, TapError, TapStore, TapTotals, Totals, Transfer, TransferHistory, TransferLimits, TransferTotals, Transport, TransportTotals, TsigError, TsigFailures, TsigTotals, UnknownAlgorithm, UpdateQueue, UpdateRequest, Vitals, ZoneOutcome, ZonePolicy, ZoneTotals};
use nix::errno::Errno;
use rustls::server::ResolvesServerCert;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::{Debug, Display};
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU32;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot::Sender;
use crate::is;

fn construct_access_list(rules: Vec<AccessRule>) -> AccessList { AccessList { rules } }
const _: fn() -> AccessList = AccessList::loopback;
const _: fn(&AccessList, IpAddr, Option<&OwnerName>) -> bool = AccessList::allows;
implements!(AccessList: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_access_rule(networks: Vec<Network>, keys: Vec<OwnerName>) -> AccessRule { AccessRule { networks, keys } }
implements!(AccessRule: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_algorithm(this: &Algorithm) { match this { Algorithm::HmacSha1 | Algorithm::HmacSha224 | Algorithm::HmacSha256 | Algorithm::HmacSha256_128 | Algorithm::HmacSha384 | Algorithm::HmacSha384_192 | Algorithm::HmacSha512 | Algorithm::HmacSha512_256 => {} } }
const _: [Algorithm; 8] = Algorithm::ALL;
const _: fn(Algorithm) -> &'static str = Algorithm::name;
const _: fn(Algorithm) -> usize = Algorithm::mac_length;
const _: fn(Algorithm) -> RangeInclusive<usize> = Algorithm::mac_lengths;
implements!(Algorithm: Clone + Copy + Debug + Display + Eq + FromStr<Err = UnknownAlgorithm> + PartialEq + Send + Sync);

fn match_answer<'a>(this: &Answer<'a>) { match this {
    Answer::Silence => {}
    Answer::Message(a0) => { is::<Reply<'a>>(a0); }
    Answer::Transfer(a0) => { is::<Box<Transfer>>(a0); }
} }
fn traits_answer<'r, 'a>(x: &'r Answer<'a>) -> &'r (impl Debug + Send + Sync) { x }

const _: fn(&Arc<Key>, &mut Vec<u8>, u64) -> AnswerCheck = AnswerCheck::sign;
const _: fn(&AnswerCheck, &[u8], u64) -> Result<(), AnswerError> = AnswerCheck::check;
implements!(AnswerCheck: Clone + Debug + Send + Sync);

fn match_answer_error(this: &AnswerError) { match this {
    AnswerError::Malformed | AnswerError::Unsigned | AnswerError::BadSignature | AnswerError::BadTruncation => {}
    AnswerError::OtherKey(a0) => { is::<OwnerName>(a0); }
    AnswerError::BadTime { signed, now } => { is::<u64>(signed); is::<u64>(now); }
    AnswerError::Refused(a0) => { is::<u16>(a0); }
} }
implements!(AnswerError: Clone + Debug + Display + Eq + std::error::Error + PartialEq + Send + Sync);

fn match_bind_error(this: &BindError) { match this {
    BindError::NoAddress => {}
    BindError::Address { address, transport, source } => { is::<SocketAddr>(address); is::<&'static str>(transport); is::<std::io::Error>(source); }
    BindError::Certificate { address, source } => { is::<SocketAddr>(address); is::<Box<CertificateError>>(source); }
    BindError::Protocol { address, reason } => { is::<SocketAddr>(address); is::<String>(reason); }
    BindError::Thread(a0) => { is::<std::io::Error>(a0); }
} }
implements!(BindError: Debug + Display + std::error::Error + Send + Sync);

const _: usize = mcdns_serve::COOKIE_SECRET;

const _: fn(&Cells) -> Received = Cells::received;
const _: fn(&Cells, Received, &Client, &[u8], &Answer<'_>) = Cells::answered;
const _: fn(&Cells) = Cells::count_query;
const _: fn(&Cells, &Answer<'_>) = Cells::count_answer;
const _: fn(&Cells) = Cells::count_unsent;
const _: fn(&Cells) = Cells::count_panic;
const _: fn(&Cells, bool) = Cells::count_connection;
implements!(Cells: Debug + Default + Send + Sync);

fn match_certificate_error(this: &CertificateError) { match this {
    CertificateError::Read { file, source } => { is::<PathBuf>(file); is::<std::io::Error>(source); }
    CertificateError::Pem { file, source } => { is::<PathBuf>(file); is::<rustls::pki_types::pem::Error>(source); }
    CertificateError::NoCertificate { file } => { is::<PathBuf>(file); }
    CertificateError::NoKey { file } => { is::<PathBuf>(file); }
    CertificateError::Key { file, source } => { is::<PathBuf>(file); is::<rustls::Error>(source); }
    CertificateError::Certificate { file, source } => { is::<PathBuf>(file); is::<rustls::Error>(source); }
    CertificateError::Mismatch { certificate, key } => { is::<PathBuf>(certificate); is::<PathBuf>(key); }
} }
implements!(CertificateError: Debug + Display + std::error::Error + Send + Sync);

fn construct_certificate_files(certificate: PathBuf, key: PathBuf) -> CertificateFiles { CertificateFiles { certificate, key } }
const _: fn(&CertificateFiles) -> Result<(), CertificateError> = CertificateFiles::check;
const _: fn(&CertificateFiles) -> Result<Arc<dyn ResolvesServerCert>, CertificateError> = CertificateFiles::resolver;
implements!(CertificateFiles: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_client(address: SocketAddr, transport: Transport) -> Client { Client { address, transport } }
implements!(Client: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn call_clock_new(a0: impl Fn() -> u64 + Send + Sync + 'static) -> Clock { Clock::new(a0) }
const _: fn(&Clock) -> u64 = Clock::now;
implements!(Clock: Clone + Debug + Default + Send + Sync);

fn match_condition(this: &Condition) { match this { Condition::Ready | Condition::NotReady | Condition::Incomplete | Condition::Stale => {} } }
implements!(Condition: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_cookie_secrets(current: [u8; 16], other: Option<[u8; 16]>) -> CookieSecrets { CookieSecrets { current, other } }
implements!(CookieSecrets: Clone + Debug + Eq + PartialEq + Send + Sync);

const _: fn(&Counters) -> Totals = Counters::sum;
const _: fn(&Counters) -> PoolTotals = Counters::pools;
const _: fn(&Counters) -> &TapStore = Counters::taps;
const _: fn(&mut Counters, Transport) -> Arc<Cells> = Counters::add_thread;
implements!(Counters: Clone + Debug + Default + Send + Sync);

fn construct_dnstap(output: DnstapOutput, sample: NonZeroU32, identity: Option<Box<str>>, version: Option<Box<str>>, queries: bool, responses: bool) -> Dnstap { Dnstap { output, sample, identity, version, queries, responses } }
implements!(Dnstap: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_dnstap_output(this: &DnstapOutput) { match this {
    DnstapOutput::Socket(a0) => { is::<PathBuf>(a0); }
    DnstapOutput::File(a0) => { is::<PathBuf>(a0); }
} }
implements!(DnstapOutput: Clone + Debug + Eq + PartialEq + Send + Sync);

fn call_hand_over_listen(a0: &Path, a1: &Server, a2: impl Predecessor, a3: Duration) -> Result<HandOver, HandOverError> { HandOver::listen(a0, a1, a2, a3) }
const _: fn(&HandOver) -> tokio::sync::watch::Receiver<bool> = HandOver::taken;
implements!(HandOver: Debug + Send + Sync);

fn match_hand_over_error(this: &HandOverError) { match this {
    HandOverError::Socket { path, source } => { is::<PathBuf>(path); is::<std::io::Error>(source); }
    HandOverError::Busy(a0) => { is::<PathBuf>(a0); }
    HandOverError::Foreign { uid } => { is::<u32>(uid); }
    HandOverError::Gone(a0) => { is::<std::io::Error>(a0); }
    HandOverError::Late(a0) => { is::<Duration>(a0); }
    HandOverError::Unexpected(a0) => { is::<String>(a0); }
    HandOverError::Refused(a0) => { is::<String>(a0); }
} }
implements!(HandOverError: Debug + Display + std::error::Error + Send + Sync);

const _: fn(&Path) -> Result<Option<Inherited>, HandOverError> = Inherited::receive;
const _: fn(&mut Inherited) -> Result<(), HandOverError> = Inherited::take;
const _: fn(Inherited) -> Result<(), HandOverError> = Inherited::ready;
implements!(Inherited: Debug + Default + Send + Sync);

fn call_key_new(a0: OwnerName, a1: Algorithm, a2: impl Into<Box<[u8]>>) -> Key { Key::new(a0, a1, a2) }
const _: fn(Key, usize) -> Result<Key, MacLengthError> = Key::with_mac_length;
const _: fn(&Key) -> &OwnerName = Key::name;
const _: fn(&Key) -> Algorithm = Key::algorithm;
implements!(Key: Clone + Debug + Eq + PartialEq + Send + Sync);

const _: fn(&KeyRing, &[u8], u64) -> Result<Option<Signer>, Refusal> = KeyRing::verify;
fn call_key_ring_new(a0: impl IntoIterator<Item = Key>) -> KeyRing { KeyRing::new(a0) }
fn call_key_ring_find<'this>(a0: &'this KeyRing, a1: &OwnerName) -> Option<&'this Arc<Key>> { KeyRing::find(a0, a1) }
implements!(KeyRing: Clone + Debug + Default + Send + Sync);

const _: [u64; 12] = mcdns_serve::LATENCY_BOUNDS;

fn match_line_format(this: &LineFormat) { match this { LineFormat::Text | LineFormat::Json => {} } }
implements!(LineFormat: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_listener(address: SocketAddr, service: Service, options: ListenerOptions) -> Listener { Listener { address, service, options } }
const _: fn(SocketAddr) -> Listener = Listener::plain;
implements!(Listener: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_listener_options(udp_payload: u16, transfers: bool, rate_limit: bool, connections: usize, connections_per_client: usize, idle: Duration, lifetime: Duration) -> ListenerOptions { ListenerOptions { udp_payload, transfers, rate_limit, connections, connections_per_client, idle, lifetime } }
implements!(ListenerOptions: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_mac_length_error(algorithm: Algorithm, octets: usize, least: usize, most: usize) -> MacLengthError { MacLengthError { algorithm, octets, least, most } }
implements!(MacLengthError: Clone + Debug + Display + Eq + std::error::Error + PartialEq + Send + Sync);

fn construct_network(address: IpAddr, prefix: u8) -> Network { Network { address, prefix } }
const _: [Network; 2] = Network::LOOPBACK;
const _: fn(&Network, IpAddr) -> bool = Network::contains;
implements!(Network: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

const _: fn(&Notifications) -> NotifyTotals = Notifications::totals;
implements!(Notifications: Debug + Default + Send + Sync);

fn construct_notify_totals(sent: u64, acknowledged: u64, failed: u64) -> NotifyTotals { NotifyTotals { sent, acknowledged, failed } }
implements!(NotifyTotals: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

const _: Duration = mcdns_serve::PATIENCE;

fn construct_policy(nsid: Option<Box<[u8]>>, version: Option<Box<str>>, identity: Option<Box<str>>, cookies: Option<CookieSecrets>, rate_limit: Option<RateLimit>, keys: KeyRing, zones: BTreeMap<OwnerName, ZonePolicy>, other_zones: ZonePolicy, condition: Condition) -> Policy { Policy { nsid, version, identity, cookies, rate_limit, keys, zones, other_zones, condition } }
fn call_policy_zone<'this>(a0: &'this Policy, a1: &OwnerName) -> &'this ZonePolicy { Policy::zone(a0, a1) }
implements!(Policy: Clone + Debug + Default + Send + Sync);

const _: fn(Policy) -> PolicyStore = PolicyStore::new;
const _: fn(&PolicyStore) -> Arc<Policy> = PolicyStore::load;
const _: fn(&PolicyStore, Policy) = PolicyStore::store;
implements!(PolicyStore: Clone + Debug + Default + Send + Sync);

fn fields_pool_totals(x: &PoolTotals) { is::<BTreeMap<ClusterName, u64>>(&x.by_pool); is::<u64>(&x.others); }
implements!(PoolTotals: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

const _: fn(&[Listener], usize, &mut Inherited) -> Result<Ports, BindError> = Ports::open;
const _: fn(Ports, &Arc<SnapshotStore>, &PolicyStore, &mut Inherited) -> Result<Server, BindError> = Ports::start;
implements!(Ports: Debug + Send + Sync);

impl Predecessor for crate::Minimal {
    fn release(&mut self) -> std::io::Result<()> { loop {} }
    fn resume(&mut self) { loop {} }
}
fn supertraits_predecessor<X: Predecessor>(x: X) -> impl Send + 'static { x }
fn object_predecessor(_: &dyn Predecessor) {}
implements!((): Predecessor);

fn match_privilege_error(this: &PrivilegeError) { match this {
    PrivilegeError::NoUser(a0) => { is::<String>(a0); }
    PrivilegeError::NoGroup(a0) => { is::<String>(a0); }
    PrivilegeError::Root(a0) => { is::<String>(a0); }
    PrivilegeError::NotRoot { user, uid } => { is::<String>(user); is::<u32>(uid); }
    PrivilegeError::Refused { user, call, source } => { is::<String>(user); is::<&'static str>(call); is::<Errno>(source); }
    PrivilegeError::Regained(a0) => { is::<String>(a0); }
} }
implements!(PrivilegeError: Debug + Display + std::error::Error + Send + Sync);

const _: fn(&PublishedZones, &OwnerName) = PublishedZones::hold_back;
const _: fn(&PublishedZones, &Arc<AuthoritativeZone>) = PublishedZones::publish;
const _: fn(&PublishedZones, &OwnerName) = PublishedZones::forget;
implements!(PublishedZones: Debug + Default + Send + Sync);

fn construct_query_log(sample: NonZeroU32, file: Option<PathBuf>, format: LineFormat) -> QueryLog { QueryLog { sample, file, format } }
implements!(QueryLog: Clone + Debug + Eq + PartialEq + Send + Sync);

const _: usize = mcdns_serve::RCODES;

fn construct_rate_limit(responses_per_second: u32, slip: u32, ipv4_prefix: u8, ipv6_prefix: u8) -> RateLimit { RateLimit { responses_per_second, slip, ipv4_prefix, ipv6_prefix } }
implements!(RateLimit: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_rate_limit_totals(limited: u64, slipped: u64, dropped: u64) -> RateLimitTotals { RateLimitTotals { limited, slipped, dropped } }
implements!(RateLimitTotals: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

implements!(Received: Debug + Send + Sync);

const _: fn(&Refusal) -> TsigError = Refusal::error;
const _: fn(&Refusal) -> Option<&OwnerName> = Refusal::key;
const _: fn(&Refusal) -> Option<u64> = Refusal::time;
const _: fn(&Refusal) -> u16 = Refusal::rcode;
const _: fn(&Refusal) -> usize = Refusal::reserve;
implements!(Refusal: Clone + Debug + Send + Sync);

fn construct_reply<'a>(octets: &'a [u8], rcode: u16, truncated: bool, record_type: RecordType, zone: u64, source: usize, trusted: bool) -> Reply<'a> { Reply { octets, rcode, truncated, record_type, zone, source, trusted } }
fn call_reply_new<'a>(a0: &'a [u8], a1: u16) -> Reply<'a> { <Reply<'a>>::new(a0, a1) }
fn traits_reply<'r, 'a>(x: &'r Reply<'a>) -> &'r (impl Clone + Copy + Debug + Eq + PartialEq + Send + Sync) { x }

const _: fn(Responder, Arc<TsigFailures>) -> Responder = Responder::with_tsig_failures;
const _: fn(ListenerOptions) -> Responder = Responder::new;
const _: fn(ListenerOptions, Clock) -> Responder = Responder::with_clock;
const _: fn(Responder, Arc<TransferHistory>) -> Responder = Responder::with_transfers;
const _: fn(Responder, &Counters) -> Responder = Responder::with_counters;
const _: fn(&mut Responder, bool) = Responder::permit_transfers;
fn call_responder_respond<'this>(a0: &'this mut Responder, a1: &Snapshot, a2: &Policy, a3: &[u8], a4: &Client) -> Answer<'this> { Responder::respond(a0, a1, a2, a3, a4) }
implements!(Responder: Debug + Default + Send + Sync);

const _: [u64; 8] = mcdns_serve::SIZE_BOUNDS;

fn construct_secondary(address: SocketAddr, key: Option<OwnerName>, source: Option<IpAddr>) -> Secondary { Secondary { address, key, source } }
implements!(Secondary: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync);

const _: fn(&[Listener], usize, &Arc<SnapshotStore>, &PolicyStore) -> Result<Server, BindError> = Server::bind;
const _: fn(&[Listener], usize, &Arc<SnapshotStore>, &PolicyStore, &mut Inherited) -> Result<Server, BindError> = Server::bind_inheriting;
const _: fn(&Server) -> &[SocketAddr] = Server::addresses;
const _: fn(&Server) -> &Counters = Server::counters;
const _: fn(&Server) -> &Vitals = Server::vitals;
const _: fn(&Server) -> Vec<CertificateError> = Server::reload_certificates;
const _: fn(&Server) -> Vec<CertificateError> = Server::reload_changed_certificates;
const _: fn(Server) = Server::stop;
const _: fn(Server, Duration) = Server::stop_within;
const _: fn(Server) = Server::retire;
implements!(Server: Debug + Send + Sync);

fn match_service(this: &Service) { match this {
    Service::Plain => {}
    Service::Tls(a0) => { is::<CertificateFiles>(a0); }
    Service::Https { certificate, path } => { is::<CertificateFiles>(certificate); is::<String>(path); }
    Service::Quic(a0) => { is::<CertificateFiles>(a0); }
} }
implements!(Service: Clone + Debug + Eq + PartialEq + Send + Sync);

const _: fn(&Signer) -> usize = Signer::reserve;
const _: fn(&mut Signer, &mut Vec<u8>, u64) = Signer::sign;
const _: fn(&Signer) -> &Arc<Key> = Signer::key;
implements!(Signer: Clone + Debug + Send + Sync);

const _: fn(&mut SnapshotReader) -> &Snapshot = SnapshotReader::load;
const _: fn(&mut SnapshotReader) = SnapshotReader::release;
implements!(SnapshotReader: Debug + Send + Sync);

const _: fn(Snapshot) -> SnapshotStore = SnapshotStore::new;
const _: fn(&SnapshotStore) -> Guard<Arc<Snapshot>> = SnapshotStore::load;
const _: fn(&SnapshotStore) -> SnapshotReader = SnapshotStore::reader;
const _: fn(&SnapshotStore, Snapshot) = SnapshotStore::store;
const _: fn(&SnapshotStore) -> &Arc<TransferHistory> = SnapshotStore::transfers;
const _: fn(&SnapshotStore, UpdateQueue) = SnapshotStore::accept_updates;
const _: fn(&SnapshotStore) -> Generation = SnapshotStore::generation;
implements!(SnapshotStore: Debug + Default + Send + Sync);

fn match_tap_error(this: &TapError) { match this {
    TapError::File { path, purpose, source } => { is::<PathBuf>(path); is::<&'static str>(purpose); is::<std::io::Error>(source); }
    TapError::Thread { purpose, source } => { is::<&'static str>(purpose); is::<std::io::Error>(source); }
} }
implements!(TapError: Debug + Display + std::error::Error + Send + Sync);

const _: fn(&TapStore, Option<&QueryLog>, Option<&Dnstap>) -> Result<(), TapError> = TapStore::set;
const _: fn(&TapStore) = TapStore::reopen;
const _: fn(&TapStore) -> TapTotals = TapStore::totals;
implements!(TapStore: Clone + Debug + Default + Send + Sync);

fn construct_tap_totals(logged: u64, log_dropped: u64, tapped: u64, tap_dropped: u64, tap_connected: Option<bool>) -> TapTotals { TapTotals { logged, log_dropped, tapped, tap_dropped, tap_connected } }
implements!(TapTotals: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_totals(udp: TransportTotals, tcp: TransportTotals, tls: TransportTotals, https: TransportTotals, quic: TransportTotals, zones: BTreeMap<u64, ZoneTotals>, other_zones: ZoneTotals) -> Totals { Totals { udp, tcp, tls, https, quic, zones, other_zones } }
const _: fn(&Totals, Transport) -> &TransportTotals = Totals::transport;
implements!(Totals: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

const _: fn(&mut Transfer, &mut Vec<u8>) -> bool = Transfer::next_message;
implements!(Transfer: Debug + Send + Sync);

const _: fn(TransferLimits) -> TransferHistory = TransferHistory::new;
const _: fn(&TransferHistory, TransferLimits) = TransferHistory::set_limits;
fn call_transfer_history_recover(a0: &TransferHistory, a1: impl IntoIterator<Item = Arc<ZoneDifference>>) { TransferHistory::recover(a0, a1) }
const _: fn(&TransferHistory, Arc<ZoneDifference>, &AuthoritativeZone) -> bool = TransferHistory::record;
const _: fn(&TransferHistory, &OwnerName) -> Option<Soa> = TransferHistory::last;
const _: fn(&TransferHistory, &OwnerName, Serial) = TransferHistory::forget;
const _: fn(&TransferHistory, &OwnerName, Serial, Serial) -> Option<Vec<Arc<ZoneDifference>>> = TransferHistory::between;
const _: fn(&TransferHistory) -> TransferTotals = TransferHistory::totals;
const _: fn(&TransferHistory) -> &PublishedZones = TransferHistory::published;
const _: fn(&TransferHistory) -> usize = TransferHistory::under_way;
implements!(TransferHistory: Debug + Default + Send + Sync);

fn construct_transfer_limits(differences: usize, octets: usize, total_octets: usize, concurrent: usize) -> TransferLimits { TransferLimits { differences, octets, total_octets, concurrent } }
implements!(TransferLimits: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_transfer_totals(whole: u64, incremental: u64, incremental_as_whole: u64, up_to_date: u64, refused: u64) -> TransferTotals { TransferTotals { whole, incremental, incremental_as_whole, up_to_date, refused } }
implements!(TransferTotals: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn match_transport(this: &Transport) { match this { Transport::Udp | Transport::Tcp | Transport::Tls | Transport::Https | Transport::Quic => {} } }
const _: [Transport; 5] = Transport::ALL;
const _: fn(Transport) -> &'static str = Transport::name;
const _: fn(Transport) -> bool = Transport::is_encrypted;
implements!(Transport: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync);

fn fields_transport_totals(x: &TransportTotals) { is::<u64>(&x.queries); is::<u64>(&x.dropped); is::<u64>(&x.truncated); is::<u64>(&x.transfers); is::<u64>(&x.unsent); is::<u64>(&x.panics); is::<u64>(&x.connections); is::<u64>(&x.connections_refused); is::<[u64; 25]>(&x.rcodes); is::<u64>(&x.octets); is::<[u64; 8]>(&x.sizes); is::<u64>(&x.sized_octets); is::<[u64; 13]>(&x.latencies); is::<u64>(&x.latency_nanoseconds); }
fn call_transport_totals_types(a0: &TransportTotals) -> impl Iterator<Item = (String, u64)> { TransportTotals::types(a0) }
implements!(TransportTotals: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn match_tsig_error(this: &TsigError) { match this { TsigError::Malformed | TsigError::BadKey | TsigError::BadSignature | TsigError::BadTime | TsigError::BadTruncation => {} } }
const _: [TsigError; 5] = TsigError::ALL;
const _: fn(TsigError) -> &'static str = TsigError::name;
const _: fn(TsigError) -> u16 = TsigError::code;
implements!(TsigError: Clone + Copy + Debug + Display + Eq + Ord + PartialEq + PartialOrd + Send + Sync);

const _: fn(&TsigFailures) -> TsigTotals = TsigFailures::totals;
implements!(TsigFailures: Debug + Default + Send + Sync);

const _: fn(&TsigTotals, TsigError) -> u64 = TsigTotals::of;
implements!(TsigTotals: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

const _: u16 = mcdns_serve::UDP_PAYLOAD;

fn construct_unknown_algorithm(a0: String) -> UnknownAlgorithm { UnknownAlgorithm(a0) }
implements!(UnknownAlgorithm: Clone + Debug + Display + Eq + std::error::Error + PartialEq + Send + Sync);

const _: fn(&mut UpdateQueue, OwnerName) -> tokio::sync::mpsc::Receiver<UpdateRequest> = UpdateQueue::add_zone;
implements!(UpdateQueue: Clone + Debug + Default + Send + Sync);

fn fields_update_request(x: &UpdateRequest) { is::<Vec<u8>>(&x.message); is::<OwnerName>(&x.key); is::<Client>(&x.client); is::<Instant>(&x.received); is::<Sender<u8>>(&x.respond); }
implements!(UpdateRequest: Debug + Send + Sync);

const _: fn(&Vitals) -> RateLimitTotals = Vitals::rate_limited;
const _: fn(&Vitals) -> usize = Vitals::lost_threads;
const _: fn(&Vitals) -> &TsigFailures = Vitals::tsig_failures;
const _: fn(&Vitals) -> &Notifications = Vitals::notifications;
implements!(Vitals: Clone + Debug + Default + Send + Sync);

fn match_zone_outcome(this: &ZoneOutcome) { match this { ZoneOutcome::Answer | ZoneOutcome::NoData | ZoneOutcome::NxDomain | ZoneOutcome::Referral | ZoneOutcome::Truncated | ZoneOutcome::Refused | ZoneOutcome::Error => {} } }
const _: [ZoneOutcome; 7] = ZoneOutcome::ALL;
const _: fn(ZoneOutcome) -> &'static str = ZoneOutcome::name;
implements!(ZoneOutcome: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync);

fn construct_zone_policy(transfer: AccessList, notify: Vec<Secondary>) -> ZonePolicy { ZonePolicy { transfer, notify } }
implements!(ZonePolicy: Clone + Debug + Default + Send + Sync);

fn same_zone_totals(x: &ZoneTotals) { is::<[u64; 7]>(x); }
const _: fn(&str, Option<&str>) -> Result<(), PrivilegeError> = mcdns_serve::drop_privileges;
const _: fn(&str) -> bool = mcdns_serve::is_answering_thread;
const _: fn() -> Option<u64> = mcdns_serve::raise_file_limit;
const _: fn(u16) -> Cow<'static, str> = mcdns_serve::rcode_name;
