//! The formats of scalar settings: how each is parsed, printed and described in the JSON Schema.

use std::{
    borrow::Cow,
    net::{IpAddr, SocketAddr},
    num::NonZeroU32,
    ops::RangeInclusive,
    path::{Path, PathBuf},
    time::Duration,
};

use ipnet::IpNet;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_engine::{EmptyLevels, StatusEntries};
use mcdns_model::{
    LabelOperator,
    discovery::{KarmadaMembers, SourceKind},
    member::HealthMode,
    site::{CopyMode, SiteRole},
    view::AddressRange,
};
use mcdns_plan::{ManagerId, Policy};
use mcdns_serve::{Algorithm, COOKIE_SECRET, CookieSecrets, LineFormat, Network, Secondary};
use mcdns_skydns::LeaseLimits;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;

use crate::{
    KeyType, LOG_FORMATS, NamePattern, OWN_GROUP, SkyDnsZones, UserSettings, clients, discovery, dnssec, keys,
    kubernetes, listeners,
    parse::{self, ParseError},
    probes, publish, server, site, skydns, traces, transfer, updates, views,
};

/// The syntax of a scalar setting.
pub(crate) trait Format {
    type Value;

    fn parse(text: &str) -> Result<Self::Value, ParseError>;

    /// The value as `mcdns settings` prints it.
    fn show(value: &Self::Value) -> String;
}

/// Declares formats as `Name: Value = schema, parser, printer;`.
macro_rules! formats {
    ($($name:ident: $value:ty = $schema:expr, $parse:expr, $show:expr;)*) => {$(
        #[derive(Deserialize)]
        pub(crate) struct $name;

        impl Format for $name {
            type Value = $value;
            fn parse(text: &str) -> Result<$value, ParseError> { apply(text, $parse) }
            fn show(value: &$value) -> String { apply(value, $show) }
        }

        impl JsonSchema for $name {
            fn schema_name() -> Cow<'static, str> { stringify!($name).into() }
            fn json_schema(_: &mut SchemaGenerator) -> Schema { $schema }
        }
    )*};
}

/// Declares enum formats from tables of keywords and their values.
macro_rules! choices {
    ($($name:ident: $value:ty = $words:expr;)*) => {
        formats! {$(
            $name: $value = json_schema!({"enum": $words.iter().map(|(word, _)| word).collect::<Vec<_>>()}),
                |text| parse::word(text, &$words),
                |value| $words.iter().find(|(_, known)| known == value).map_or("", |(word, _)| word).to_owned();
        )*}
    };
}

/// The sources that `sources.discovery.from` can list. The others have sections of their own.
fn listed_sources() -> Vec<(&'static str, SourceKind)> {
    let has_section = |source| matches!(source, SourceKind::ClusterSet | SourceKind::Karmada | SourceKind::Nacos);
    SourceKind::OPTIONAL
        .iter()
        .filter(|source| !has_section(**source))
        .map(|source| (source.as_str(), *source))
        .collect()
}

formats! {
    Version: String = json_schema!({"enum": [1, "1"]}), crate::version, display;
    Text: String = text(), parse::not_empty, display;
    AnyText: String = text(), |text| Ok(text.to_owned()), display;
    ShortText: String = text(), server::character_string, display;
    Secret: String = text(), AnyText::parse, hidden;
    Switch: bool = json_schema!({"type": ["boolean", "string"]}), parse::switch, display;

    Count: usize = number(), parse::count, display;
    SmallCount: u32 = number(), |text| parse::small(parse::count(text)?), display;
    Percent: u32 = number(), parse::percent, display;
    Positive: usize = number(), parse::positive, display;
    Threshold: u32 = number(), |text| parse::small(parse::positive(text)?), display;
    Sample: NonZeroU32 = number(), server::sample, display;
    Rate: u32 = number(), server::rate, display;
    Workers: usize = number(), server::workers, display;
    Payload: u16 = number(), listeners::payload, display;
    Ipv4Prefix: u8 = number(), |text| server::prefix(text, 32), display;
    Ipv6Prefix: u8 = number(), |text| server::prefix(text, 128), display;
    Latitude: f64 = decimal(), |text| clients::degrees(text, 90.0), display;
    Longitude: f64 = decimal(), |text| clients::degrees(text, 180.0), display;
    Size: u64 = quantity(r"^[0-9]+((\.[0-9]+)?\s*([KMG]iB|[KMGT]i|[kMGT]))?\s*$"), parse::size, |size| parse::show_size(*size);

    Time: Duration = duration(), parse::duration, |time| parse::show_duration(*time);
    Interval: Duration = duration(), kubernetes::nonzero_duration, Time::show;
    WriteRate: u32 = at_least(kubernetes::LOWEST_WRITE_RATE), kubernetes::write_rate, display;
    LeaseTime: Duration = duration(), kubernetes::lease_duration, Time::show;
    IdleTime: Duration = duration(), listeners::idle_time, Time::show;
    SettleTime: Duration = duration(), |text| parse::duration_up_to(text, Duration::from_mins(1)), Time::show;
    WindowTime: Duration = duration(), |text| parse::duration_up_to(text, Duration::from_mins(10)), Time::show;
    Seconds: u32 = seconds(), parse::seconds, display;
    RecordTtl: u32 = seconds(), discovery::ttl, display;
    MinTtl: u32 = seconds(), |text| skydns::ttl(text, LeaseLimits::default().least), MaxTtl::show;
    MaxTtl: u32 = seconds(), |text| skydns::ttl(text, LeaseLimits::default().greatest),
        |ttl| parse::show_duration(Duration::from_secs((*ttl).into()));

    FilePath: PathBuf = text(), |text| parse::not_empty(text).map(PathBuf::from), path;
    NewPath: PathBuf = text(), server::path, path;
    LogPath: PathBuf = text(), server::log_path, path;
    Certificate: PathBuf = text(), |text| listeners::pem_file(text, "CERTIFICATE-----", "certificate"), path;
    PrivateKey: PathBuf = text(), |text| listeners::pem_file(text, "PRIVATE KEY-----", "private key"), path;

    Socket: SocketAddr = text(), parse::socket_address, display;
    Ip: IpAddr = text(), parse::address, display;
    Advertised: IpAddr = text(), crate::advertised_address, display;
    SourceIp: IpAddr = text(), transfer::source, display;
    Cidr: Network = text(), transfer::network, transfer::show_network;
    Prefix: IpNet = text(), probes::network, display;
    Range: AddressRange = text(), views::range, display;
    Ports: RangeInclusive<u16> = text(), probes::ports, probes::show_ports;
    PeerUrl: http::Uri = text(), probes::peer, probes::show_peer;
    NotifyTarget: Secondary = text(), transfer::secondary, transfer::show_secondary;
    EtcdUrl: String = text(), skydns::endpoint, display;
    Collector: http::Uri = text(), traces::collector, display;
    HttpPath: String = text(), listeners::http_path, display;

    Apex: OwnerName = text(), parse::apex, display;
    HostName: OwnerName = text(), parse::host_name, display;
    Mailbox: OwnerName = text(), parse::mailbox, display;
    KeyName: OwnerName = text(), keys::key_name, display;
    Pattern: NamePattern = text(), updates::pattern, display;
    UpdatableType: RecordType = text(), updates::record_type, display;
    SignedTtl: u32 = seconds(), dnssec::max_ttl, MaxTtl::show;
    ServiceName: mcdns_model::NamespacedName = text(), crate::self_check::service, display;
    ParentServer: SocketAddr = text(), |text| Ok(transfer::secondary(text)?.address), display;
    SkyDnsZone: SkyDnsZones = text(), skydns::zones_of, display;
    Manager: ManagerId = text(), publish::manager, display;
    DestinationName: String = text(), publish::name, display;
    Level: Box<str> = text(), clients::level, display;
    VantagePoint: String = text(), probes::vantage_point, display;
    SiteName: String = text(), site::name, display;
    ViewName: String = text(), views::name, display;
    AnnotationPrefix: String = text(), discovery::annotation_prefix, display;
    User: UserSettings = text(), server::user, server::show_user;
    Nsid: Box<[u8]> = text(), server::nsid, |bytes| server::show_nsid(bytes);
    KeyAlgorithm: (&'static str, Algorithm, usize) = text(), keys::algorithm, |(name, ..)| display(name);
    CookieSecret: [u8; COOKIE_SECRET] = text(), server::cookie_secret, hidden;
    CookieFile: (String, CookieSecrets) = text(), |text| Ok((text.to_owned(), server::secret_file(text)?)),
        |(path, _)| path.clone();
}

choices! {
    Mode: HealthMode = [("auto", HealthMode::Auto), ("own", HealthMode::Own), ("observe", HealthMode::Observe)];
    Fallback: EmptyLevels = [("climb", EmptyLevels::Climb), ("omit", EmptyLevels::Omit)];
    NameLevel: &'static str = publish::LEVELS.map(|level| (level, level));
    StatusFilter: StatusEntries = [("all", StatusEntries::All), ("withTargets", StatusEntries::WithTargets)];
    DiscoverySource: SourceKind = listed_sources();
    KarmadaRoute: KarmadaMembers = [
        ("auto", KarmadaMembers::Auto), ("direct", KarmadaMembers::Direct),
        ("proxy", KarmadaMembers::Proxy), ("none", KarmadaMembers::None),
    ];
    Role: SiteRole = [("server", SiteRole::Server), ("agent", SiteRole::Agent)];
    Copies: CopyMode = [("newest", CopyMode::Newest), ("own", CopyMode::Own)];
    Authenticated: bool = [("actions", false), ("all", true)];
    SigningAlgorithm: KeyType = [KeyType::EcdsaP256, KeyType::Ed25519].map(|algorithm| (algorithm.as_str(), algorithm));
    Emptying: bool = [("hold", false), ("allow", true)];
    LogFormat: LineFormat = LOG_FORMATS;
    LogLevel: &'static str = ["error", "warn", "info", "debug", "trace"].map(|level| (level, level));
    // Only these groups have the kind DNSEndpoint.
    Group: &'static str = [OWN_GROUP, "externaldns.k8s.io"].map(|group| (group, group));
    Protocol: listeners::Transport = listeners::TRANSPORTS;
    PublishPolicy: publish::Mode = [
        ("sync", publish::Mode::Write(Policy::Sync)),
        ("upsert-only", publish::Mode::Write(Policy::UpsertOnly)),
        ("create-only", publish::Mode::Write(Policy::CreateOnly)),
        ("dry-run", publish::Mode::DryRun),
    ];
    Operator: LabelOperator = [
        ("In", LabelOperator::In), ("NotIn", LabelOperator::NotIn),
        ("Exists", LabelOperator::Exists), ("DoesNotExist", LabelOperator::DoesNotExist),
    ];
}

/// Lets the compiler infer the argument types of the closures in the tables.
fn apply<T, U>(argument: T, function: impl FnOnce(T) -> U) -> U {
    function(argument)
}

fn display(value: &impl ToString) -> String {
    value.to_string()
}

fn path(path: &impl AsRef<Path>) -> String {
    path.as_ref().display().to_string()
}

fn hidden<T>(_: &T) -> String {
    mcdns_model::redact::HIDDEN.to_owned()
}

/// The schema of a text setting. It allows numbers and booleans, because a value such as `9.20` is read as text.
fn text() -> Schema {
    json_schema!({"type": ["string", "number", "boolean"]})
}

fn quantity(pattern: &str) -> Schema {
    json_schema!({"type": ["integer", "string"], "minimum": 0, "pattern": pattern})
}

fn number() -> Schema {
    quantity(r"^\+?[0-9]+$")
}

fn at_least(minimum: u32) -> Schema {
    let mut schema = number();
    schema.insert("minimum".to_owned(), minimum.into());
    schema
}

fn decimal() -> Schema {
    json_schema!({"type": ["number", "string"]})
}

fn seconds() -> Schema {
    quantity(r"^\+?([0-9]+|([0-9]+(ms|[smhd]))+)$")
}

fn duration() -> Schema {
    json_schema!({"anyOf": [{"type": "string", "pattern": r"^(0|\+?([0-9]+(ms|[smhd]))+)$"}, {"enum": [0, null]}]})
}
