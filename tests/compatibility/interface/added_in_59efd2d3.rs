//! The public items that release 59efd2d3 added or changed.

use mcdns::args::Status;
use mcdns_admin::names::NameSummary;
use mcdns_admin::overview::{Attention, ClusterSummary, Impact, Overview, WorkloadCounts};
use mcdns_catalog::Published;
use mcdns_config::Settings;
use mcdns_control::desired::DiscoveredEndpoints;
use mcdns_control::join::{Access, Credential};
use mcdns_core::check::Severity;
use mcdns_core::dns::Ttl;
use mcdns_core::health::Participation;
use mcdns_core::model::{LabelOperator, LabelRequirement, LabelSelector, Timestamp};
use mcdns_core::plan::CurrentName;
use mcdns_core::records::Engine;
use mcdns_core::steering::Choice;
use mcdns_core::traffic::{HealthCheck, ProbeKey, Tier, TrafficPolicy};
use mcdns_sources::skydns::Freshness;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use utoipa::ToSchema;
use crate::{hidden, is};

fn field_status_all(x: &Status) { is::<bool>(&x.all); }
fn field_status_watch(x: &Status) { is::<bool>(&x.watch); }

fn field_name_summary_workload(x: &NameSummary) { is::<Option<hidden::WorkloadState>>(&x.workload); }
fn field_attention_since(x: &Attention) { is::<Option<Timestamp>>(&x.since); }
fn field_cluster_summary_unready_since(x: &ClusterSummary) { is::<Option<Timestamp>>(&x.unready_since); }
fn field_overview_impact(x: &Overview) { is::<Vec<Impact>>(&x.impact); }
fn field_overview_more_impact(x: &Overview) { is::<usize>(&x.more_impact); }
fn field_overview_workloads(x: &Overview) { is::<Option<WorkloadCounts>>(&x.workloads); }

implements!(Impact: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);
fn field_impact_clusters(x: &Impact) { is::<Vec<String>>(&x.clusters); }
fn field_impact_down(x: &Impact) { is::<usize>(&x.down); }
fn field_impact_message(x: &Impact) { is::<String>(&x.message); }
fn field_impact_served_elsewhere(x: &Impact) { is::<usize>(&x.served_elsewhere); }
fn field_impact_severity(x: &Impact) { is::<Severity>(&x.severity); }
fn field_impact_since(x: &Impact) { is::<Timestamp>(&x.since); }
fn field_impact_still_served(x: &Impact) { is::<usize>(&x.still_served); }

implements!(WorkloadCounts: Clone + Copy + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);
fn field_workload_counts_down(x: &WorkloadCounts) { is::<usize>(&x.down); }
fn field_workload_counts_healthy(x: &WorkloadCounts) { is::<usize>(&x.healthy); }
fn field_workload_counts_reduced(x: &WorkloadCounts) { is::<usize>(&x.reduced); }
fn field_workload_counts_unknown(x: &WorkloadCounts) { is::<usize>(&x.unknown); }

const _: fn(&Settings) -> Ttl = Settings::discovery_ttl;

fn construct_discovered_endpoints_too_large() -> DiscoveredEndpoints { DiscoveredEndpoints::TooLarge }
const _: fn(&Access) -> bool = Access::has_account;
fn construct_credential_token_file(user: String) -> Credential { Credential::TokenFile { user } }

implements!(LabelOperator: Ord + PartialOrd);
implements!(LabelRequirement: Ord + PartialOrd);
implements!(LabelSelector: Ord + PartialOrd);
const _: fn(&Tier, &str, Option<&str>, Option<&BTreeMap<String, String>>) -> bool = Tier::includes;

const _: fn(&mut Engine, Arc<str>, &hidden::RecordId, Option<Arc<hidden::FailbackReport>>) = Engine::set_failback_report;
const _: fn(&mut Engine, hidden::FailbackRole, Timestamp) -> bool = Engine::set_failback_role;
const _: fn(&mut Engine, bool) = Engine::set_lacks_countries;
const _: fn(&mut Engine, hidden::SiteContacts) -> bool = Engine::set_site_contacts;

// New names of released types. Their members are checked under the former names.
fn same_participation(x: &Participation) { is::<mcdns_core::health::Standing>(x); }
fn same_current_name(x: &CurrentName) { is::<mcdns_core::plan::Standing>(x); }
fn same_freshness(x: &Freshness) { is::<mcdns_sources::skydns::Standing>(x); }

// Conversions from hidden types.
implements!(Choice: From<hidden::Exclusion>);
implements!(HealthCheck: for<'a> From<&'a hidden::CheckPolicy>);
implements!(ProbeKey: for<'a> From<&'a hidden::Probe>);
implements!(Published: From<hidden::PublishedSerial>);
implements!(TrafficPolicy: for<'a> From<&'a hidden::Policy>);
