//! The public items of `mcdns`.

use anyhow::Error;
use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
use indicatif::ProgressBar;
use mcdns::args::{AdminUrl, Arguments, Check, Clusters, ClustersOutput, Command, Common, Completions, Cordon, Dashboard, Demo, Dnssec, DnssecAction, Drain, DrainTarget, DryRunOutput, Explain, Host, Join, Listening, Lookup, Plan, PlanOutput, Records, RecordsOutput, Release, Run, Serve, Server, Settings, Simulate, SkyDns, Status, TwoClusters, Uncordon, Undrain, Unjoin};
use mcdns::commands::Outcome;
use mcdns::output::{Colour, Paint};
use mcdns::telemetry::Traces;
use mcdns_config::{AdminSettings, ClientSettings, DeletionGuardSettings, DestinationSettings, DiscoverySettings, DnssecSettings, DnstapSettings, Fixed, Flags, Grant, HealthMode, KarmadaSettings, KeyType, KubernetesSettings, NacosServer, NacosSettings, NamePattern, Origin, ProbeSettings, ProviderSection, PublishSettings, ServerSettings, Setting, SettingsError, SkyDnsSettings, SkyDnsZones, TracingSettings, TransferSettings, UserSettings, WebhookSettings, ZoneSettings};
use mcdns_config::parse::Misfit;
use mcdns_core::check::Finding;
use mcdns_core::discovery::DiscoveryOptions;
use mcdns_core::dns::{OwnerName, RecordType};
use mcdns_serve::LineFormat;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::fmt::Debug;
use std::io::Write;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use crate::is;

use mcdns::args as _;
use mcdns::commands as _;
use mcdns::output as _;
use mcdns::settings as _;
use mcdns::telemetry as _;

fn construct_admin_url(a0: Option<String>) -> AdminUrl { AdminUrl(a0) }
implements!(AdminUrl: Args + Clone + Debug + Default + FromArgMatches + Send + Sync);

fn construct_arguments(common: Common, command: Command) -> Arguments { Arguments { common, command } }
const _: fn() -> Arguments = Arguments::from_process;
const _: fn(&Arguments) -> Flags = Arguments::flags;
const _: fn(&Arguments) -> Option<&Path> = Arguments::settings_file;
implements!(Arguments: Args + CommandFactory + Debug + FromArgMatches + Parser + Send + Sync);

fn construct_check(paths: Vec<PathBuf>, delegation: Option<OwnerName>, parent: Vec<SocketAddr>, server: Vec<SocketAddr>, resolver: Option<SocketAddr>, output: mcdns::args::Output) -> Check { Check { paths, delegation, parent, server, resolver, output } }
implements!(Check: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_clusters(directory: Option<PathBuf>, output: ClustersOutput, host: Host) -> Clusters { Clusters { directory, output, host } }
implements!(Clusters: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn match_clusters_output(this: &ClustersOutput) { match this { ClustersOutput::Table | ClustersOutput::Wide | ClustersOutput::Json | ClustersOutput::Yaml => {} } }
implements!(ClustersOutput: Clone + Copy + Debug + Eq + PartialEq + Send + Sync + ValueEnum);

fn match_command(this: &Command) { match this {
    Command::Demo(a0) => { is::<Demo>(a0); }
    Command::Run(a0) => { is::<Run>(a0); }
    Command::Serve(a0) => { is::<Serve>(a0); }
    Command::Records(a0) => { is::<Records>(a0); }
    Command::Check(a0) => { is::<Check>(a0); }
    Command::Lookup(a0) => { is::<Lookup>(a0); }
    Command::Explain(a0) => { is::<Explain>(a0); }
    Command::Simulate(a0) => { is::<Simulate>(a0); }
    Command::Plan(a0) => { is::<Plan>(a0); }
    Command::Status(a0) => { is::<Status>(a0); }
    Command::Dashboard(a0) => { is::<Dashboard>(a0); }
    Command::Clusters(a0) => { is::<Clusters>(a0); }
    Command::Join(a0) => { is::<Join>(a0); }
    Command::Unjoin(a0) => { is::<Unjoin>(a0); }
    Command::Cordon(a0) => { is::<Cordon>(a0); }
    Command::Uncordon(a0) => { is::<Uncordon>(a0); }
    Command::Drain(a0) => { is::<Drain>(a0); }
    Command::Undrain(a0) => { is::<Undrain>(a0); }
    Command::Release(a0) => { is::<Release>(a0); }
    Command::Dnssec(a0) => { is::<Dnssec>(a0); }
    Command::Settings(a0) => { is::<Settings>(a0); }
    Command::Completions(a0) => { is::<Completions>(a0); }
} }
implements!(Command: Debug + FromArgMatches + Send + Subcommand + Sync);

fn construct_common(settings: Option<PathBuf>, hosts: Option<PathBuf>, log_format: Option<LineFormat>, color: Colour) -> Common { Common { settings, hosts, log_format, color } }
implements!(Common: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_completions(shell: Shell) -> Completions { Completions { shell } }
const _: fn(&Completions, &str, &mut dyn Write) = Completions::write;
implements!(Completions: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_cordon(cluster: String, reason: Option<String>, admin: Option<String>, host: Host) -> Cordon { Cordon { cluster, reason, admin, host } }
implements!(Cordon: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn fields_dashboard(x: &Dashboard) { is::<Option<SocketAddr>>(&x.listen); is::<bool>(&x.no_browser); is::<Option<String>>(&x.admin); is::<Host>(&x.host); }
implements!(Dashboard: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_demo(listening: Listening) -> Demo { Demo { listening } }
implements!(Demo: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn fields_dnssec(x: &Dnssec) { is::<DnssecAction>(&x.action); is::<Option<String>>(&x.zone); is::<mcdns::args::Output>(&x.output); is::<Option<String>>(&x.admin); is::<Host>(&x.host); }
implements!(Dnssec: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn match_dnssec_action(this: &DnssecAction) { match this {
    DnssecAction::Status | DnssecAction::Ds | DnssecAction::Rollover => {}
    _ => {}
} }
implements!(DnssecAction: Clone + Copy + Debug + Eq + PartialEq + Send + Sync + ValueEnum);

fn construct_drain(to: Option<String>, over: Option<Duration>, ttl: Option<u32>, wait: bool, timeout: Option<Duration>, dry_run: bool, target: DrainTarget) -> Drain { Drain { to, over, ttl, wait, timeout, dry_run, target } }
implements!(Drain: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_drain_target(cluster: String, namespace: Vec<String>, record: Vec<String>, output: mcdns::args::Output, admin: Option<String>, host: Host) -> DrainTarget { DrainTarget { cluster, namespace, record, output, admin, host } }
implements!(DrainTarget: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn match_dry_run_output(this: &DryRunOutput) { match this { DryRunOutput::Yaml => {} } }
implements!(DryRunOutput: Clone + Copy + Debug + Eq + PartialEq + Send + Sync + ValueEnum);

fn construct_explain(name: OwnerName, directory: Option<PathBuf>, history: bool, client: Option<IpAddr>, record_type: Option<RecordType>, output: mcdns::args::Output, admin_url: AdminUrl, admin: Option<SocketAddr>, host: Host) -> Explain { Explain { name, directory, history, client, record_type, output, admin_url, admin, host } }
implements!(Explain: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_host(kubeconfig: Option<PathBuf>, context: Option<String>, kubefed_namespace: Option<String>) -> Host { Host { kubeconfig, context, kubefed_namespace } }
implements!(Host: Args + Clone + Debug + Default + FromArgMatches + Send + Sync);

fn construct_join(name: String, clusters: TwoClusters, secret_name: Option<String>, error_on_existing: Option<bool>, non_expiring_token: Option<bool>, revoke_tokens: bool, sources: Option<Vec<String>>, eks_cluster: Option<String>, eks_region: Option<String>, eks_role_arn: Option<String>, dry_run: bool, output: Option<DryRunOutput>, timeout: Duration) -> Join { Join { name, clusters, secret_name, error_on_existing, non_expiring_token, revoke_tokens, sources, eks_cluster, eks_region, eks_role_arn, dry_run, output, timeout } }
implements!(Join: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_listening(listen: Vec<SocketAddr>, admin: Option<SocketAddr>) -> Listening { Listening { listen, admin } }
implements!(Listening: Args + Clone + Debug + Default + FromArgMatches + Send + Sync);

fn construct_lookup(name: OwnerName, record_type: Option<RecordType>, server: Vec<SocketAddr>, short: bool, table: bool, host: Host) -> Lookup { Lookup { name, record_type, server, short, table, host } }
implements!(Lookup: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn match_output(this: &mcdns::args::Output) { match this { mcdns::args::Output::Text | mcdns::args::Output::Json => {} } }
implements!(mcdns::args::Output: Clone + Copy + Debug + Eq + PartialEq + Send + Sync + ValueEnum);

fn construct_plan(directory: Option<PathBuf>, output: PlanOutput, to: Option<String>, apply: bool, checksum: Option<String>, force: bool, admin_url: AdminUrl, admin: Option<SocketAddr>, host: Host) -> Plan { Plan { directory, output, to, apply, checksum, force, admin_url, admin, host } }
implements!(Plan: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn match_plan_output(this: &PlanOutput) { match this { PlanOutput::Text | PlanOutput::Json | PlanOutput::Markdown => {} } }
implements!(PlanOutput: Clone + Copy + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ValueEnum);

fn construct_records(directory: Option<PathBuf>, output: RecordsOutput, zone: Vec<OwnerName>, host: Host) -> Records { Records { directory, output, zone, host } }
implements!(Records: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn match_records_output(this: &RecordsOutput) { match this { RecordsOutput::Zone | RecordsOutput::Json | RecordsOutput::Yaml => {} } }
implements!(RecordsOutput: Clone + Copy + Debug + Eq + PartialEq + Send + Sync + ValueEnum);

fn construct_release(word: String, admin: Option<String>, host: Host) -> Release { Release { word, admin, host } }
implements!(Release: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_run(directory: Option<PathBuf>, host: Host, host_only: bool, skydns: SkyDns, server: Server) -> Run { Run { directory, host, host_only, skydns, server } }
implements!(Run: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_serve(files: Vec<PathBuf>, server: Server) -> Serve { Serve { files, server } }
implements!(Serve: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_server(listening: Listening, state_dir: Option<PathBuf>) -> Server { Server { listening, state_dir } }
implements!(Server: Args + Clone + Debug + Default + FromArgMatches + Send + Sync);

fn construct_settings(schema: bool, server: Server) -> Settings { Settings { schema, server } }
implements!(Settings: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_simulate(directory: Option<PathBuf>, fail_cluster: Vec<String>, fail_region: Vec<String>, output: mcdns::args::Output, admin: Option<String>, host: Host) -> Simulate { Simulate { directory, fail_cluster, fail_region, output, admin, host } }
implements!(Simulate: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_sky_dns(skydns: Vec<String>, skydns_zone: Vec<SkyDnsZones>) -> SkyDns { SkyDns { skydns, skydns_zone } }
implements!(SkyDns: Args + Clone + Debug + Default + FromArgMatches + Send + Sync);

fn fields_status(x: &Status) { is::<mcdns::args::Output>(&x.output); is::<Option<String>>(&x.admin); is::<Host>(&x.host); }
implements!(Status: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_two_clusters(cluster_context: Option<String>, host_cluster_context: Option<String>, host_cluster_name: Option<String>, kubefed_namespace: Option<String>, kubeconfig: Option<PathBuf>) -> TwoClusters { TwoClusters { cluster_context, host_cluster_context, host_cluster_name, kubefed_namespace, kubeconfig } }
implements!(TwoClusters: Args + Clone + Debug + Default + FromArgMatches + Send + Sync);

fn construct_uncordon(cluster: String, admin: Option<String>, host: Host) -> Uncordon { Uncordon { cluster, admin, host } }
implements!(Uncordon: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_undrain(target: DrainTarget) -> Undrain { Undrain { target } }
implements!(Undrain: Args + Clone + Debug + FromArgMatches + Send + Sync);

fn construct_unjoin(name: String, clusters: TwoClusters, force: bool, dry_run: bool, timeout: Duration) -> Unjoin { Unjoin { name, clusters, force, dry_run, timeout } }
implements!(Unjoin: Args + Clone + Debug + FromArgMatches + Send + Sync);

const _: fn() -> String = mcdns::args::program_name;

fn match_outcome(this: &Outcome) { match this { Outcome::Fine | Outcome::Findings => {} } }
implements!(Outcome: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

const _: fn(&mcdns_config::Settings) -> Vec<Finding> = mcdns::commands::check_providers;
const _: fn(&Arguments) -> ExitCode = mcdns::commands::execute;

fn match_colour(this: &Colour) { match this { Colour::Auto | Colour::Always | Colour::Never => {} } }
implements!(Colour: Clone + Copy + Debug + Eq + PartialEq + Send + Sync + ValueEnum);

const _: fn(Colour) -> mcdns::output::Output = mcdns::output::Output::new;
const _: fn(mcdns::output::Output) -> mcdns::output::Output = mcdns::output::Output::for_programs;
const _: fn(&mcdns::output::Output) -> bool = mcdns::output::Output::is_terminal;
const _: fn(&mcdns::output::Output) -> bool = mcdns::output::Output::colours_stderr;
const _: fn(&mcdns::output::Output) -> bool = mcdns::output::Output::is_log;
const _: fn(&mcdns::output::Output, Paint, &str) -> String = mcdns::output::Output::paint;
const _: fn(&mcdns::output::Output, &str) -> std::io::Result<()> = mcdns::output::Output::print;
const _: fn(&mcdns::output::Output, &str) = mcdns::output::Output::say;
const _: fn(&mcdns::output::Output, &Error) = mcdns::output::Output::error;
const _: fn(&mcdns::output::Output, &[Finding]) = mcdns::output::Output::findings;
const _: fn(&mcdns::output::Output, &Finding) -> String = mcdns::output::Output::finding;
const _: fn(&mcdns::output::Output, &[&str], &[Vec<String>]) -> String = mcdns::output::Output::table;
const _: fn(&mcdns::output::Output, &'static str) -> ProgressBar = mcdns::output::Output::progress;
const _: fn(&mcdns::output::Output) -> ProgressBar = mcdns::output::Output::progress_bar;
implements!(mcdns::output::Output: Clone + Copy + Debug + Send + Sync);

fn match_paint(this: &Paint) { match this { Paint::Good | Paint::Odd | Paint::Bad | Paint::Strong | Paint::Faint => {} } }
implements!(Paint: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

const _: fn(usize, &str) -> String = mcdns::output::plural;
fn same_admin_settings(x: &mcdns::settings::AdminSettings) { is::<AdminSettings>(x); }
fn same_client_settings(x: &mcdns::settings::ClientSettings) { is::<ClientSettings>(x); }
fn same_deletion_guard_settings(x: &mcdns::settings::DeletionGuardSettings) { is::<DeletionGuardSettings>(x); }
fn same_destination_settings(x: &mcdns::settings::DestinationSettings) { is::<DestinationSettings>(x); }
fn same_discovery_settings(x: &mcdns::settings::DiscoverySettings) { is::<DiscoverySettings>(x); }
fn same_dnssec_settings(x: &mcdns::settings::DnssecSettings) { is::<DnssecSettings>(x); }
fn same_dnstap_settings(x: &mcdns::settings::DnstapSettings) { is::<DnstapSettings>(x); }
fn same_fixed(x: &mcdns::settings::Fixed) { is::<Fixed>(x); }
fn same_flags(x: &mcdns::settings::Flags) { is::<Flags>(x); }
fn same_grant(x: &mcdns::settings::Grant) { is::<Grant>(x); }
fn same_health_mode(x: &mcdns::settings::HealthMode) { is::<HealthMode>(x); }
fn same_karmada_settings(x: &mcdns::settings::KarmadaSettings) { is::<KarmadaSettings>(x); }
fn same_key_type(x: &mcdns::settings::KeyType) { is::<KeyType>(x); }
fn same_kubernetes_settings(x: &mcdns::settings::KubernetesSettings) { is::<KubernetesSettings>(x); }
const _: [(&str, LineFormat); 2] = mcdns::settings::LOG_FORMATS;
const _: Duration = mcdns::settings::LONGEST_LEASE;
fn same_nacos_server(x: &mcdns::settings::NacosServer) { is::<NacosServer>(x); }
fn same_nacos_settings(x: &mcdns::settings::NacosSettings) { is::<NacosSettings>(x); }
fn same_name_pattern(x: &mcdns::settings::NamePattern) { is::<NamePattern>(x); }
fn same_origin(x: &mcdns::settings::Origin) { is::<Origin>(x); }
const _: [&str; 4] = mcdns::settings::PROVIDERS;
fn same_probe_settings(x: &mcdns::settings::ProbeSettings) { is::<ProbeSettings>(x); }
fn same_provider_section(x: &mcdns::settings::ProviderSection) { is::<ProviderSection>(x); }
fn same_publish_settings(x: &mcdns::settings::PublishSettings) { is::<PublishSettings>(x); }
fn same_server_settings(x: &mcdns::settings::ServerSettings) { is::<ServerSettings>(x); }
fn same_setting<T>(x: &mcdns::settings::Setting<T>) { is::<Setting<T>>(x); }
fn same_settings(x: &mcdns::settings::Settings) { is::<mcdns_config::Settings>(x); }
fn same_settings_error(x: &mcdns::settings::SettingsError) { is::<SettingsError>(x); }
fn same_sky_dns_settings(x: &mcdns::settings::SkyDnsSettings) { is::<SkyDnsSettings>(x); }
fn same_sky_dns_zones(x: &mcdns::settings::SkyDnsZones) { is::<SkyDnsZones>(x); }
fn same_tracing_settings(x: &mcdns::settings::TracingSettings) { is::<TracingSettings>(x); }
fn same_transfer_settings(x: &mcdns::settings::TransferSettings) { is::<TransferSettings>(x); }
fn same_user_settings(x: &mcdns::settings::UserSettings) { is::<UserSettings>(x); }
fn same_webhook_settings(x: &mcdns::settings::WebhookSettings) { is::<WebhookSettings>(x); }
fn same_zone_settings(x: &mcdns::settings::ZoneSettings) { is::<ZoneSettings>(x); }
const _: fn(&str, &str) -> Result<DiscoveryOptions, SettingsError> = mcdns::settings::discovery_options_in;
const _: fn(&str) -> bool = mcdns::settings::is_vantage_point;
use mcdns::settings::parse as _;
const _: fn() -> Value = mcdns::settings::schema;
const _: fn(&[(&str, &[(&str, &str)])]) -> Value = mcdns::settings::schema_with;
const _: fn(&str) -> Result<SkyDnsZones, Misfit> = mcdns::settings::skydns_zones_of;
fn same_misfit(x: &mcdns::settings::parse::Misfit) { is::<Misfit>(x); }
const _: fn(&str) -> Result<IpAddr, Misfit> = mcdns::settings::parse::address;
const _: fn(&str) -> Result<OwnerName, Misfit> = mcdns::settings::parse::apex;
const _: fn(&str) -> Result<usize, Misfit> = mcdns::settings::parse::count;
const _: fn(&str) -> Result<Duration, Misfit> = mcdns::settings::parse::duration;
const _: fn(&str) -> Result<OwnerName, Misfit> = mcdns::settings::parse::host_name;
const _: fn(&str) -> Result<OwnerName, Misfit> = mcdns::settings::parse::mailbox;
const _: fn(&str) -> Result<String, Misfit> = mcdns::settings::parse::not_empty;
const _: fn(&str) -> Result<usize, Misfit> = mcdns::settings::parse::positive;
const _: fn(&str) -> Result<u32, Misfit> = mcdns::settings::parse::seconds;
const _: fn(Duration) -> String = mcdns::settings::parse::show_duration;
const _: fn(u64) -> String = mcdns::settings::parse::show_size;
const _: fn(&str) -> Result<u64, Misfit> = mcdns::settings::parse::size;
const _: fn(usize) -> Result<u32, Misfit> = mcdns::settings::parse::small;
const _: fn(&str) -> Result<SocketAddr, Misfit> = mcdns::settings::parse::socket_address;
const _: fn(&str) -> Result<bool, Misfit> = mcdns::settings::parse::switch;
fn call_word<T: Copy>(a0: &str, a1: &[(&str, T)]) -> Result<T, Misfit> { mcdns::settings::parse::word::<T>(a0, a1) }

const _: fn(&TracingSettings) -> anyhow::Result<Option<Traces>> = Traces::start;
const _: fn(Traces) = Traces::end;
implements!(Traces: Debug + Send + Sync);

const _: fn(&str) -> Result<(), String> = mcdns::telemetry::set_level;
const _: fn(LineFormat, &str, bool, Option<&Traces>) -> Result<(), String> = mcdns::telemetry::start;
