//! The additions to `mcdns_core`.

use mcdns_core::answer::{Patch, PatchError, Snapshot, Soa, Views};
use mcdns_core::discovery::{Annotations, ClusterSetOptions, ImportedPort, ImportedSlice, Inventory, KarmadaBinding, KarmadaStatus, ParentRef, Route, RouteRules, SourceKind, WorkloadKind, WorkloadRef};
use mcdns_core::dns::{NameRef, OwnerName, Ttl};
use mcdns_core::model::{ClusterName, Extension, ExtensionKind, LoadBalancerItem, NamespaceRule, NamespacedName, Timestamp};
use mcdns_core::records::{DeletionGuard, DrainCheckpoint, EndpointRrset, Engine, TrafficExplanation, WaitingNames};
use mcdns_core::steering::Target;
use mcdns_core::traffic::{Confirmation, Drain, DrainStatus, ExternalTarget, Failover, Pool, ReadyEndpoints, Selection, TrafficPolicy, Weights};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use crate::is;

const _: fn(&mut Snapshot, &OwnerName, Option<Arc<Views>>) = Snapshot::set_views;
const _: fn(&mut Snapshot, &Patch) -> Result<(), PatchError> = Snapshot::update;
const _: fn(&mut Snapshot, &OwnerName, &BTreeSet<OwnerName>) = Snapshot::see_through;

const _: fn(&OwnerName, &Soa) -> Views = Views::new;

fn call_annotations_entry<'s>(a0: &'s Annotations, a1: &str) -> Option<(&'s str, &'s str)> { Annotations::entry(a0, a1) }
const _: fn(&Annotations) -> bool = Annotations::is_excluded;
const _: fn(&Annotations, &str) -> BTreeSet<String> = Annotations::hosts;
const _: fn(&Annotations) -> Option<Vec<LoadBalancerItem>> = Annotations::targets;

const _: Ttl = ClusterSetOptions::TTL;
const _: fn(&ClusterSetOptions, &OwnerName) -> Option<NamespacedName> = ClusterSetOptions::import_of;

const _: fn(&ImportedPort) -> Option<&str> = ImportedPort::invalid_label;

const _: [Inventory; 3] = Inventory::ALL;

fn call_karmada_binding_status<'s>(a0: &'s KarmadaBinding, a1: &ClusterName) -> Option<&'s KarmadaStatus> { KarmadaBinding::status(a0, a1) }

fn call_route_attachments(a0: &Route) -> impl Iterator<Item = (&ParentRef, &RouteRules, Option<Timestamp>)> { Route::attachments(a0) }

fn match_source_kind(this: &SourceKind) { match this {
    SourceKind::KubeFed | SourceKind::Istio | SourceKind::OpenShiftRoutes | SourceKind::Traefik => {}
    _ => {}
} }
const _: &'static [SourceKind] = SourceKind::OPTIONAL;
const _: &'static [SourceKind] = SourceKind::ROUTES;

fn match_workload_kind(this: &WorkloadKind) { match this {
    WorkloadKind::VirtualService | WorkloadKind::OpenShiftRoute | WorkloadKind::IngressRoute => {}
    _ => {}
} }
const _: &'static [WorkloadKind] = WorkloadKind::KNOWN;

const _: usize = WorkloadRef::MAX_ENDPOINT_NAME;

fn call_name_ref_from_normal_wire<'a>(a0: &'a [u8]) -> NameRef<'a> { <NameRef<'a>>::from_normal_wire(a0) }

const _: fn(&[u8]) -> OwnerName = OwnerName::from_normal_wire;

fn match_extension(this: &Extension) { match this {
    Extension::ClusterIpSlice(a0) => { is::<Arc<ImportedSlice>>(a0); }
    _ => {}
} }

fn match_extension_kind(this: &ExtensionKind) { match this {
    ExtensionKind::VirtualService | ExtensionKind::IstioGateway | ExtensionKind::IstioService | ExtensionKind::OpenShiftRoute | ExtensionKind::IngressRoute => {}
    _ => {}
} }

const _: fn(&NamespaceRule, &str, &OwnerName) -> bool = NamespaceRule::allows;

const _: fn(&DeletionGuard, usize) -> bool = DeletionGuard::is_many;
const _: fn(&DeletionGuard, usize, usize) -> bool = DeletionGuard::is_most;

const _: fn(&DrainCheckpoint) -> bool = DrainCheckpoint::is_shared;

const _: fn(&mut Engine, BTreeMap<ClusterName, bool>) -> bool = Engine::set_ordered_cordons;
const _: fn(&Engine, &str) -> bool = Engine::has_cordon_annotation;
const _: fn(&Engine, &str) -> Option<bool> = Engine::own_cordon_annotation;
fn call_engine_with_signed_zones(a0: Engine, a1: impl IntoIterator<Item = OwnerName>) -> Engine { Engine::with_signed_zones(a0, a1) }
const _: fn(&Engine) -> &BTreeSet<String> = Engine::released_checksums;
const _: fn(&Engine) -> bool = Engine::has_pending_deletions;
const _: fn(&mut Engine, BTreeSet<String>) = Engine::adopt_releases;
const _: fn(&Engine) -> DeletionGuard = Engine::deletion_guard;
const _: fn(&Engine, &str) -> bool = Engine::is_released;
const _: fn(&Engine) -> u64 = Engine::release_count;
fn call_engine_report_checksums(a0: &str, a1: u64) -> impl Iterator<Item = String> { Engine::report_checksums(a0, a1) }
const _: fn(&Engine, Option<&BTreeSet<OwnerName>>) -> BTreeMap<OwnerName, BTreeSet<Target>> = Engine::known_targets;
const _: fn(&Engine, &str) -> bool = Engine::amends_endpoint;
const _: fn(&Engine, &str, &[EndpointRrset]) -> Vec<EndpointRrset> = Engine::amend_endpoint;
const _: fn(&Engine, &ClusterName) -> bool = Engine::is_own_cluster;
const _: fn(&Engine) -> bool = Engine::has_report;
const _: fn(&Engine) -> &Arc<str> = Engine::discovery_domain;
const _: fn(&Engine) -> u64 = Engine::drains_revision;
const _: fn(&Engine) -> bool = Engine::awaits_publishers;
const _: fn(&Engine, &str, Option<Confirmation>, Timestamp) -> Option<DrainStatus> = Engine::advance_drain;
const _: fn(&Engine) -> bool = Engine::host_manages_traffic;
const _: fn(&Engine) -> Arc<WaitingNames> = Engine::unsettled_names;
const _: fn(&Engine, String) -> String = Engine::with_view_name;
const _: fn(&Engine, &OwnerName) -> Vec<String> = Engine::view_hints;

fn fields_traffic_explanation(x: &TrafficExplanation) { is::<Option<String>>(&x.policy_site); }

const _: fn(&Target) -> LoadBalancerItem = Target::to_item;

const _: fn(&Drain, i64, &DrainStatus) -> DrainStatus = Drain::edited;

const _: fn(&DrainStatus) -> bool = DrainStatus::awaits_confirmation;
const _: fn(&DrainStatus, Timestamp) -> Option<Timestamp> = DrainStatus::next_change;

const _: fn(&Failover, &str, Option<&str>, Option<&BTreeMap<String, String>>) -> usize = Failover::tier_of;

const _: fn(&Pool) -> bool = Pool::is_probed;

const _: fn(&ReadyEndpoints, Option<&str>) -> Option<u32> = ReadyEndpoints::at;

const _: fn(&TrafficPolicy) -> Selection = Selection::of;

const _: u32 = Weights::PER_ENDPOINT;
const _: fn(&Weights, &str, Option<u32>, usize) -> u32 = Weights::of_cluster;
const _: fn(&Weights, &ExternalTarget) -> u32 = Weights::of_external;
