//! The public items that release 660c9e76 added or changed.

use mcdns::args::Status;
use mcdns_admin::explain::Question;
use mcdns_admin::overview::{Attention, Overview};
use mcdns_admin::plan::PlanFormat;
use mcdns_aws::Partition;
use mcdns_config::{SelfCheckSettings, Setting, Settings};
use mcdns_core::answer::{AuthoritativeZone, QueryName, SteeringTable};
use mcdns_core::clients::ClientMap;
use mcdns_core::dns::OwnerName;
use mcdns_core::model::NamespacedName;
use mcdns_core::plan::ManagerId;
use mcdns_core::records::{Engine, Explanation, NameState};
use mcdns_publish::{Publisher, SettingError};
use mcdns_publish::ownership::{OwnershipSettings, TxtRegistry};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use crate::{hidden, is};

fn field_status_scope(x: &Status) { is::<Option<String>>(&x.scope); }
fn field_status_namespace(x: &Status) { is::<Option<String>>(&x.namespace); }

fn field_attention_check(x: &Attention) { is::<String>(&x.check); }
fn field_attention_help(x: &Attention) { is::<Option<String>>(&x.help); }
fn field_attention_namespace(x: &Attention) { is::<Option<String>>(&x.namespace); }
fn field_attention_consequences(x: &Attention) { is::<Vec<String>>(&x.consequences); }
fn field_overview_verdicts(x: &Overview) { is::<Option<hidden::ScopeVerdicts>>(&x.verdicts); }

implements!(Partition: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);
fn field_partition_domain(x: &Partition) { is::<&'static str>(&x.domain); }
fn field_partition_global_region(x: &Partition) { is::<&'static str>(&x.global_region); }
const _: Partition = Partition::STANDARD;
const _: fn(&str) -> Partition = Partition::of;

implements!(SelfCheckSettings: Clone + Debug + Eq + PartialEq + Send + Sync);
fn field_self_check_settings_interval(x: &SelfCheckSettings) { is::<Setting<Duration>>(&x.interval); }
fn field_self_check_settings_resolver(x: &SelfCheckSettings) { is::<Setting<Option<SocketAddr>>>(&x.resolver); }
fn field_self_check_settings_service(x: &SelfCheckSettings) { is::<Setting<Option<NamespacedName>>>(&x.service); }
fn field_settings_self_check(x: &Settings) { is::<SelfCheckSettings>(&x.self_check); }
fn field_settings_writes_per_second(x: &Settings) { is::<Setting<u32>>(&x.writes_per_second); }

const _: fn(&SteeringTable, &AuthoritativeZone, &QueryName, usize) -> bool = SteeringTable::name_exists;
const _: NameState = NameState::NoReadyEndpoints;

implements!(SettingError: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);
fn field_setting_error_key(x: &SettingError) { is::<String>(&x.key); }
fn field_setting_error_message(x: &SettingError) { is::<String>(&x.message); }
fn field_setting_error_help(x: &SettingError) { is::<Option<String>>(&x.help); }
fn call_setting_error_new(a0: impl Into<String>, a1: impl Into<String>) -> SettingError { SettingError::new(a0, a1) }
fn call_setting_error_with_help(a0: SettingError, a1: impl Into<String>) -> SettingError { SettingError::with_help(a0, a1) }
const _: fn(SettingError, &str) -> SettingError = SettingError::within;
const _: fn(Vec<SettingError>) -> Vec<String> = SettingError::texts;
fn call_parse_section<T: DeserializeOwned + Default>(a0: &Value, a1: &[(&str, &str)]) -> (T, Vec<SettingError>) { mcdns_publish::parse_section::<T>(a0, a1) }
const _: fn(&OwnershipSettings, ManagerId) -> Result<TxtRegistry, SettingError> = OwnershipSettings::to_registry;

const _: fn(&str, &[OwnerName], &ManagerId, &Value) -> Result<Arc<dyn Publisher>, Vec<SettingError>> = mcdns_etcd::open;
const _: fn(&str, &[OwnerName], &ManagerId, &Value) -> Result<Arc<dyn Publisher>, Vec<SettingError>> = mcdns_route53::open;
const _: fn(&str, &[OwnerName], &ManagerId, &Value) -> Result<Arc<dyn Publisher>, Vec<SettingError>> = mcdns_webhook::open;

// Arguments that the signatures accept since they became generic.
fn generic_findings(views: &hidden::PublisherViews, findings: &(impl AsRef<[hidden::Diagnostic]> + ?Sized)) {
    mcdns_admin::plan::render(&[], &[], views, Vec::new(), findings, PlanFormat::Text);
}
fn generic_view(x: &Engine, id: &hidden::RecordId, view: &Arc<Engine>) -> bool { x.is_only_in_other_views(id, view) }
fn generic_answers(a0: Question<'_>, a1: &hidden::Inspector<'_>, a2: &Arc<ClientMap>, a4: Explanation) -> hidden::ExplainedName { mcdns_admin::explain::with_answers(a0, a1, a2, true, a4, []) }
