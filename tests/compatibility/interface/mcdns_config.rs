//! The public items of `mcdns_config`.

use http::Uri;
use ipnet::IpNet;
use mcdns_config::{AdminSettings, ClientSettings, DeletionGuardSettings, DestinationSettings, DiscoverySettings, DnssecSettings, DnstapSettings, Fixed, Flags, Grant, HealthMode, KarmadaSettings, KeyType, KubernetesSettings, NacosServer, NacosSettings, NamePattern, Origin, ProbeSettings, ProviderSection, PublishSettings, ServerSettings, Setting, Settings, SettingsError, SkyDnsSettings, SkyDnsZones, TracingSettings, TransferSettings, UserSettings, WebhookSettings, ZoneSettings};
use mcdns_config::parse::Misfit;
use mcdns_core::check::Finding;
use mcdns_core::clients::{ClientNetwork, ClientOptions, Coordinates};
use mcdns_core::discovery::{ClusterSetOptions, DiscoveryOptions, InventoryOptions, SourceKind};
use mcdns_core::dns::{OwnerName, RecordType, Ttl};
use mcdns_core::model::LabelSelector;
use mcdns_core::plan::{ManagerId, PlanOptions};
use mcdns_core::records::{EmptyLevels, NameServer, SoaOptions, StatusEntries, TrafficOptions};
use mcdns_serve::{AccessList, CertificateFiles, CookieSecrets, DnstapOutput, Key, LineFormat, Listener, Policy, QueryLog, RateLimit, Secondary, TransferLimits, ZonePolicy};
use mcdns_state::HistoryLimits;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use std::error::Error;
use std::ffi::OsString;
use std::fmt::{Debug, Display};
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU32;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use crate::is;

fn fields_admin_settings(x: &AdminSettings) { is::<Setting<bool>>(&x.protects_reads); is::<Setting<bool>>(&x.trust_loopback); is::<Setting<Option<PathBuf>>>(&x.token_file); is::<Setting<Option<PathBuf>>>(&x.certificate); is::<Setting<Option<PathBuf>>>(&x.key); is::<Setting<Option<PathBuf>>>(&x.client_token_file); is::<Setting<Option<PathBuf>>>(&x.client_ca); }
const _: fn(&AdminSettings) -> Option<CertificateFiles> = AdminSettings::tls;
implements!(AdminSettings: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_client_settings(networks: Vec<ClientNetwork>, geoip_database: Setting<Option<PathBuf>>, regions: BTreeMap<Box<str>, Coordinates>) -> ClientSettings { ClientSettings { networks, geoip_database, regions } }
implements!(ClientSettings: Clone + Debug + PartialEq + Send + Sync);

fn construct_deletion_guard_settings(min_objects: Setting<u32>, percent: Setting<u32>, settle: Setting<Duration>, window: Setting<Duration>) -> DeletionGuardSettings { DeletionGuardSettings { min_objects, percent, settle, window } }
implements!(DeletionGuardSettings: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_destination_settings(name: String, zones: Vec<OwnerName>, options: PlanOptions, empty_levels: Option<EmptyLevels>, provider: ProviderSection) -> DestinationSettings { DestinationSettings { name, zones, options, empty_levels, provider } }
implements!(DestinationSettings: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_discovery_settings(domain: Setting<Option<String>>, from: Setting<Vec<SourceKind>>, selector: Setting<LabelSelector>, cluster_set: Option<ClusterSetOptions>, karmada: Option<KarmadaSettings>, inventories: InventoryOptions, nacos: Vec<NacosSettings>) -> DiscoverySettings { DiscoverySettings { domain, from, selector, cluster_set, karmada, inventories, nacos } }
implements!(DiscoverySettings: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_dnssec_settings(algorithm: KeyType, max_ttl: Ttl, parent_servers: Vec<SocketAddr>) -> DnssecSettings { DnssecSettings { algorithm, max_ttl, parent_servers } }
implements!(DnssecSettings: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_dnstap_settings(output: DnstapOutput, queries: bool, sample: NonZeroU32) -> DnstapSettings { DnstapSettings { output, queries, sample } }
implements!(DnstapSettings: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_fixed(path: &'static str, origin: Origin, value: String) -> Fixed { Fixed { path, origin, value } }
implements!(Fixed: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_flags(directory: Option<PathBuf>, state_dir: Option<PathBuf>, hosts: Option<PathBuf>, kubeconfig: Option<PathBuf>, context: Option<String>, host_only: bool, skydns: Vec<String>, skydns_zones: Vec<SkyDnsZones>, system_namespace: Option<String>, listen: Vec<SocketAddr>, admin: Option<SocketAddr>, log_format: Option<LineFormat>) -> Flags { Flags { directory, state_dir, hosts, kubeconfig, context, host_only, skydns, skydns_zones, system_namespace, listen, admin, log_format } }
implements!(Flags: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_grant(key: OwnerName, names: Vec<NamePattern>, types: Vec<RecordType>) -> Grant { Grant { key, names, types } }
const _: fn(&Grant, &OwnerName) -> bool = Grant::covers;
const _: fn(&Grant, &OwnerName, RecordType) -> bool = Grant::allows;
implements!(Grant: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_health_mode(this: &HealthMode) { match this { HealthMode::Auto | HealthMode::Own | HealthMode::Observe => {} } }
implements!(HealthMode: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn construct_karmada_settings(kubeconfig: Option<PathBuf>) -> KarmadaSettings { KarmadaSettings { kubeconfig } }
implements!(KarmadaSettings: Clone + Debug + Eq + PartialEq + Send + Sync);

fn match_key_type(this: &KeyType) { match this { KeyType::EcdsaP256 | KeyType::Ed25519 => {} } }
const _: fn(KeyType) -> &'static str = KeyType::as_str;
implements!(KeyType: Clone + Copy + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_kubernetes_settings(is_mentioned: bool, enabled: Setting<Option<bool>>, kubeconfig: Setting<Option<PathBuf>>, context: Setting<Option<String>>, host_only: Setting<bool>, mode: Setting<HealthMode>, period: Setting<Duration>, timeout: Setting<Duration>, failure_threshold: Setting<u32>, success_threshold: Setting<u32>, lease_name: Setting<String>, lease_identity: Setting<Option<String>>, lease_duration: Setting<Duration>) -> KubernetesSettings { KubernetesSettings { is_mentioned, enabled, kubeconfig, context, host_only, mode, period, timeout, failure_threshold, success_threshold, lease_name, lease_identity, lease_duration } }
implements!(KubernetesSettings: Clone + Debug + Eq + PartialEq + Send + Sync);

const _: [(&str, LineFormat); 2] = mcdns_config::LOG_FORMATS;
const _: Duration = mcdns_config::LONGEST_LEASE;

fn fields_nacos_server(x: &NacosServer) { is::<String>(&x.host); }
const _: fn(&NacosServer) -> u16 = NacosServer::grpc_port;
implements!(NacosServer: Clone + Debug + Display + Eq + PartialEq + Send + Sync);

fn construct_nacos_settings(servers: Vec<NacosServer>, namespace: String, group: String, target_namespace: String, user: Option<(String, PathBuf)>) -> NacosSettings { NacosSettings { servers, namespace, group, target_namespace, user } }
implements!(NacosSettings: Clone + Debug + Display + Eq + PartialEq + Send + Sync);

fn construct_name_pattern(a0: OwnerName) -> NamePattern { NamePattern(a0) }
implements!(NamePattern: Clone + Debug + Display + Eq + PartialEq + Send + Sync);

fn match_origin(this: &Origin) { match this {
    Origin::Default => {}
    Origin::File { file, line } => { is::<Arc<str>>(file); is::<u32>(line); }
    Origin::Environment(a0) => { is::<String>(a0); }
    Origin::Flag(a0) => { is::<&'static str>(a0); }
} }
const _: fn(&Origin, Finding) -> Finding = Origin::place;
implements!(Origin: Clone + Debug + Display + Eq + PartialEq + Send + Sync);

const _: [&str; 4] = mcdns_config::PROVIDERS;

fn construct_probe_settings(allowed_networks: Setting<Vec<IpNet>>, allowed_ports: Setting<Vec<RangeInclusive<u16>>>, vantage_point: Setting<Option<String>>, peers: Setting<Vec<Uri>>, listen: Setting<Option<SocketAddr>>, token_file: Setting<Option<PathBuf>>, certificate: Setting<Option<PathBuf>>, key: Setting<Option<PathBuf>>, ca: Setting<Option<PathBuf>>) -> ProbeSettings { ProbeSettings { allowed_networks, allowed_ports, vantage_point, peers, listen, token_file, certificate, key, ca } }
implements!(ProbeSettings: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_provider_section(word: &'static str, value: Value, file: Arc<str>, path: String, line: u32, places: BTreeMap<String, (u32, u32)>) -> ProviderSection { ProviderSection { word, value, file, path, line, places } }
implements!(ProviderSection: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_publish_settings(manager: Option<ManagerId>, to: Vec<DestinationSettings>) -> PublishSettings { PublishSettings { manager, to } }
implements!(PublishSettings: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_server_settings(nsid: Setting<Option<Box<[u8]>>>, version: Setting<Option<String>>, identity: Setting<Option<String>>, cookies: Setting<bool>, cookie_secrets: Option<CookieSecrets>, rate_limit: Option<RateLimit>, query_log: Setting<Option<QueryLog>>, dnstap: Setting<Option<DnstapSettings>>, user: Setting<Option<UserSettings>>, handover: Setting<Option<PathBuf>>, workers: Setting<Option<usize>>, rotate_addresses: Setting<bool>) -> ServerSettings { ServerSettings { nsid, version, identity, cookies, cookie_secrets, rate_limit, query_log, dnstap, user, handover, workers, rotate_addresses } }
implements!(ServerSettings: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_setting<T>(value: T, origin: Origin) -> Setting<T> { Setting { value, origin } }
fn traits_setting<'r, T>(x: &'r Setting<T>) -> &'r (impl Send) where T: Send { x }
fn traits_setting_2<'r, T>(x: &'r Setting<T>) -> &'r (impl Sync) where T: Sync { x }
fn traits_setting_3<'r, T: Debug>(x: &'r Setting<T>) -> &'r (impl Debug) { x }
fn traits_setting_4<'r, T: Clone>(x: &'r Setting<T>) -> &'r (impl Clone) { x }
fn traits_setting_5<'r, T: PartialEq>(x: &'r Setting<T>) -> &'r (impl PartialEq) { x }
fn traits_setting_6<'r, T: Eq>(x: &'r Setting<T>) -> &'r (impl Eq) { x }

fn fields_settings(x: &Settings) { is::<Setting<Option<PathBuf>>>(&x.state_dir); is::<Setting<Option<PathBuf>>>(&x.directory); is::<Setting<Option<PathBuf>>>(&x.hosts); is::<Setting<String>>(&x.system_namespace); is::<Setting<Duration>>(&x.grace); is::<KubernetesSettings>(&x.kubernetes); is::<SkyDnsSettings>(&x.skydns); is::<DiscoverySettings>(&x.discovery); is::<Setting<Vec<IpAddr>>>(&x.advertise); is::<Setting<Vec<Listener>>>(&x.listen); is::<ServerSettings>(&x.server); is::<Vec<Key>>(&x.keys); is::<ZonePolicy>(&x.transfer); is::<Vec<IpAddr>>(&x.notify_sources); is::<TransferLimits>(&x.transfer_limits); is::<Vec<ZoneSettings>>(&x.zones); is::<BTreeMap<OwnerName, Vec<Grant>>>(&x.updates); is::<BTreeMap<OwnerName, DnssecSettings>>(&x.signing); is::<Setting<LabelSelector>>(&x.member_selector); is::<Setting<EmptyLevels>>(&x.empty_levels); is::<Setting<StatusEntries>>(&x.status_entries); is::<Setting<bool>>(&x.allow_loopback_targets); is::<ClientSettings>(&x.clients); is::<ProbeSettings>(&x.probes); is::<DeletionGuardSettings>(&x.deletion_guard); is::<Setting<Vec<String>>>(&x.dns_endpoint_groups); is::<Setting<Vec<String>>>(&x.dns_endpoint_reads); is::<Setting<PublishSettings>>(&x.publish); is::<WebhookSettings>(&x.webhook); is::<Setting<SocketAddr>>(&x.admin); is::<AdminSettings>(&x.admin_access); is::<Setting<HistoryLimits>>(&x.history); is::<Setting<LineFormat>>(&x.log_format); is::<Setting<String>>(&x.log_level); is::<TracingSettings>(&x.tracing); is::<Vec<Finding>>(&x.warnings); }
fn call_settings_resolve(a0: Option<&Path>, a1: impl IntoIterator<Item = (OsString, OsString)>, a2: &Flags) -> Result<Settings, SettingsError> { Settings::resolve(a0, a1, a2) }
fn call_settings_resolve_with(a0: Option<&Path>, a1: impl IntoIterator<Item = (OsString, OsString)>, a2: &Flags, a3: fn(&Settings) -> Vec<Finding>) -> Result<Settings, SettingsError> { Settings::resolve_with(a0, a1, a2, a3) }
const _: fn(&Settings) -> Result<Settings, SettingsError> = Settings::again;
const _: fn(&Settings) -> Vec<String> = Settings::endpoint_groups;
const _: fn(&Settings) -> Vec<IpAddr> = Settings::advertised;
const _: fn(&Settings, &OwnerName) -> ZoneSettings = Settings::zone;
fn call_settings_zone_files(a0: &Settings) -> impl Iterator<Item = (&OwnerName, &Path)> { Settings::zone_files(a0) }
const _: fn(&Settings) -> Policy = Settings::policy;
const _: fn(&Settings) -> TrafficOptions = Settings::traffic_options;
const _: fn(&Settings) -> DiscoveryOptions = Settings::discovery_options;
const _: fn(&Settings) -> ClientOptions = Settings::client_options;
const _: fn(&Settings) -> Vec<Listener> = Settings::listeners;
const _: fn(&mut Settings, &Settings) -> Vec<Fixed> = Settings::keep_fixed;
const _: fn(&Settings) -> String = Settings::describe;
implements!(Settings: Clone + Debug + Send + Sync);

fn construct_settings_error(findings: Vec<Finding>) -> SettingsError { SettingsError { findings } }
implements!(SettingsError: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);

fn construct_sky_dns_settings(endpoints: Setting<Vec<String>>, zones: Setting<Vec<SkyDnsZones>>, prefix: Setting<String>, min_lease_ttl: Setting<u32>, max_lease_ttl: Setting<u32>, username: Setting<Option<String>>, password_file: Setting<Option<PathBuf>>, ca: Setting<Option<PathBuf>>, certificate: Setting<Option<PathBuf>>, key: Setting<Option<PathBuf>>) -> SkyDnsSettings { SkyDnsSettings { endpoints, zones, prefix, min_lease_ttl, max_lease_ttl, username, password_file, ca, certificate, key } }
fn call_sky_dns_settings_apexes(a0: &SkyDnsSettings) -> impl Iterator<Item = &OwnerName> { SkyDnsSettings::apexes(a0) }
implements!(SkyDnsSettings: Clone + Debug + Eq + PartialEq + Send + Sync);

implements!(SkyDnsZones: Clone + Debug + Display + Eq + PartialEq + Send + Sync);

fn construct_tracing_settings(endpoint: Setting<Option<Uri>>, ca: Setting<Option<PathBuf>>, sample: Setting<u32>) -> TracingSettings { TracingSettings { endpoint, ca, sample } }
implements!(TracingSettings: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_transfer_settings(access: Option<AccessList>, notify: Option<Vec<Secondary>>, sources: Option<Vec<IpAddr>>) -> TransferSettings { TransferSettings { access, notify, sources } }
implements!(TransferSettings: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_user_settings(user: String, group: Option<String>) -> UserSettings { UserSettings { user, group } }
implements!(UserSettings: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_webhook_settings(listen: Setting<SocketAddr>, zones: Setting<Vec<OwnerName>>, may_empty: Setting<bool>) -> WebhookSettings { WebhookSettings { listen, zones, may_empty } }
const _: fn(&WebhookSettings) -> bool = WebhookSettings::is_on;
implements!(WebhookSettings: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_zone_settings(apex: OwnerName, file: Option<PathBuf>, name_servers: Vec<NameServer>, soa: SoaOptions, transfer: TransferSettings) -> ZoneSettings { ZoneSettings { apex, file, name_servers, soa, transfer } }
const _: fn(OwnerName) -> ZoneSettings = ZoneSettings::new;
const _: fn(&ZoneSettings) -> bool = ZoneSettings::shapes_records;
implements!(ZoneSettings: Clone + Debug + Eq + PartialEq + Send + Sync);

const _: fn(&str, &str) -> Result<DiscoveryOptions, SettingsError> = mcdns_config::discovery_options_in;
const _: fn(&str) -> bool = mcdns_config::is_vantage_point;
use mcdns_config::parse as _;
const _: fn() -> Value = mcdns_config::schema;
const _: fn(&[(&str, &[(&str, &str)])]) -> Value = mcdns_config::schema_with;
const _: fn(&str) -> Result<SkyDnsZones, Misfit> = mcdns_config::skydns_zones_of;

fn construct_misfit(message: String, help: String) -> Misfit { Misfit { message, help } }
implements!(Misfit: Clone + Debug + Eq + PartialEq + Send + Sync);

const _: fn(&str) -> Result<IpAddr, Misfit> = mcdns_config::parse::address;
const _: fn(&str) -> Result<OwnerName, Misfit> = mcdns_config::parse::apex;
const _: fn(&str) -> Result<usize, Misfit> = mcdns_config::parse::count;
const _: fn(&str) -> Result<Duration, Misfit> = mcdns_config::parse::duration;
const _: fn(&str) -> Result<OwnerName, Misfit> = mcdns_config::parse::host_name;
const _: fn(&str) -> Result<OwnerName, Misfit> = mcdns_config::parse::mailbox;
const _: fn(&str) -> Result<String, Misfit> = mcdns_config::parse::not_empty;
const _: fn(&str) -> Result<usize, Misfit> = mcdns_config::parse::positive;
const _: fn(&str) -> Result<u32, Misfit> = mcdns_config::parse::seconds;
const _: fn(Duration) -> String = mcdns_config::parse::show_duration;
const _: fn(u64) -> String = mcdns_config::parse::show_size;
const _: fn(&str) -> Result<u64, Misfit> = mcdns_config::parse::size;
const _: fn(usize) -> Result<u32, Misfit> = mcdns_config::parse::small;
const _: fn(&str) -> Result<SocketAddr, Misfit> = mcdns_config::parse::socket_address;
const _: fn(&str) -> Result<bool, Misfit> = mcdns_config::parse::switch;
fn call_word<T: Copy>(a0: &str, a1: &[(&str, T)]) -> Result<T, Misfit> { mcdns_config::parse::word::<T>(a0, a1) }
