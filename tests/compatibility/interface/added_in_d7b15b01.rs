//! The public items that release d7b15b01 added or changed.

use mcdns::args::Status;
use mcdns_admin::explain::Question;
use mcdns_admin::overview::Overview;
use mcdns_admin::plan::{PlanAnswer, PlanFormat};
use mcdns_config::{Setting, Settings, SiteSettings};
use mcdns_control::join::Access;
use mcdns_core::clients::ClientMap;
use mcdns_core::dns::OwnerName;
use mcdns_core::plan::{ManagerId, Plan};
use mcdns_core::records::{Engine, Explanation, Scenario, Simulator};
use mcdns_core::steering::Target;
use mcdns_publish::{PublishError, Publisher};
use mcdns_publish::ownership::{OwnershipSettings, TxtRegistry};
use mcdns_runtime::RuntimeHandle;
use mcdns_sources::directory::Directory;
use mcdns_sources::kubernetes::Kubernetes;
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use crate::{hidden, is};

fn field_status_wait(x: &Status) { is::<bool>(&x.wait); }
fn field_status_timeout(x: &Status) { is::<Option<Duration>>(&x.timeout); }

fn call_with_answers<'d>(a0: Question<'_>, a1: &hidden::ServedView<'_>, a2: &Arc<ClientMap>, a3: bool, a4: Explanation, a5: impl IntoIterator<Item = &'d hidden::Diagnostic>) -> hidden::ExplainedName { mcdns_admin::explain::with_answers(a0, a1, a2, a3, a4, a5) }
fn field_overview_verdict(x: &Overview) { is::<hidden::Verdict>(&x.verdict); }
fn field_overview_checks(x: &Overview) { is::<Vec<hidden::Check>>(&x.checks); }
fn call_render(a0: &[Plan], a1: &[Arc<dyn Publisher>], a2: &hidden::PublisherViews, a3: Vec<(String, OwnerName, PublishError)>, a4: &[hidden::Diagnostic], a5: PlanFormat) -> PlanAnswer { mcdns_admin::plan::render(a0, a1, a2, a3, a4, a5) }

fn field_settings_lame_duck(x: &Settings) { is::<Setting<Duration>>(&x.lame_duck); }
fn field_settings_signing_disabled(x: &Settings) { is::<BTreeSet<OwnerName>>(&x.signing_disabled); }
const _: fn(&Settings) -> Option<&str> = Settings::annotation_prefix;
const _: fn(&Settings, &str) -> bool = Settings::is_dry_run;
fn field_site_settings_copies(x: &SiteSettings) { is::<Setting<hidden::CopyMode>>(&x.copies); }

fn field_access_events(x: &Access) { is::<bool>(&x.events); }

fn call_engine_is_only_in_other_views(a0: &Engine, a1: &hidden::RecordId, a2: &hidden::Inspector<'_>) -> bool { Engine::is_only_in_other_views(a0, a1, a2) }
fn call_engine_unknown_lists(a0: &Engine) -> impl Iterator<Item = &hidden::UnknownList> { Engine::unknown_lists(a0) }
const _: fn(&Engine, &OwnerName) -> BTreeSet<Target> = Engine::failed_targets;
const _: fn(&Engine) -> hidden::GuardReader<'_> = Engine::guard;
const _: fn(&Engine) -> &hidden::Facts = Engine::facts;
const _: fn(&Engine) -> &hidden::Traffic = Engine::traffic;
const _: fn(&Engine) -> hidden::Inspector<'_> = Engine::inspect;
fn call_engine_served(a0: &Engine) -> impl Iterator<Item = hidden::ServedView<'_>> { Engine::served(a0) }
fn call_engine_in_view<'s>(a0: &'s Engine, a1: Option<&str>) -> Option<hidden::ServedView<'s>> { Engine::in_view(a0, a1) }
const _: fn(&Engine) -> hidden::ServedView<'_> = Engine::default_view;
const _: fn(&Engine, &Scenario) -> Simulator = Simulator::for_scenario;
const _: fn(&Engine) -> Simulator = Simulator::new;

implements!(OwnershipSettings: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Sync);
fn field_ownership_settings_prefix(x: &OwnershipSettings) { is::<Vec<String>>(&x.prefix); }
fn field_ownership_settings_suffix(x: &OwnershipSettings) { is::<String>(&x.suffix); }
fn field_ownership_settings_wildcard_replacement(x: &OwnershipSettings) { is::<String>(&x.wildcard_replacement); }
fn field_ownership_settings_write(x: &OwnershipSettings) { is::<bool>(&x.write); }
fn field_ownership_settings_former_owners(x: &OwnershipSettings) { is::<Vec<String>>(&x.former_owners); }
fn field_ownership_settings_key_file(x: &OwnershipSettings) { is::<Option<PathBuf>>(&x.key_file); }
fn field_ownership_settings_encrypt(x: &OwnershipSettings) { is::<bool>(&x.encrypt); }
const _: fn(&OwnershipSettings, ManagerId) -> Result<TxtRegistry, String> = OwnershipSettings::registry;

const _: fn(&RuntimeHandle) -> bool = RuntimeHandle::is_shutting_down;

const _: fn(Directory, Option<&str>) -> Directory = Directory::with_annotation_prefix;
const _: fn(Kubernetes, Option<&str>) -> Kubernetes = Kubernetes::with_annotation_prefix;

// Arguments that the released signatures accepted by coercion.
fn coerce_findings(views: &hidden::PublisherViews, findings: &Vec<hidden::Diagnostic>) {
    mcdns_admin::plan::render(&[], &[], views, Vec::new(), findings, PlanFormat::Text);
    mcdns_admin::plan::render(&[], &[], views, Vec::new(), &[], PlanFormat::Text);
}
fn coerce_view(x: &Engine, id: &hidden::RecordId) -> bool { x.is_only_in_other_views(id, &&x.default_view()) }
