//! Read-only methods of `Engine` that earlier versions of mcdns have published, kept so that programs that use them
//! still compile.
//!
//! Each delegates to the part of the engine that implements it now. New code calls that part directly.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use mcdns_answer::{
    Entry, Snapshot, Views,
    clients::{ClientMap, ClientOptions, GeoTable},
};
use mcdns_dns::{OwnerName, RecordType, Rrset, Serial};
use mcdns_model::{
    ClusterName, EndpointEntry, EndpointId, NamespacedName, Object, ObjectKey, RecordId, Resource, ResourceKind,
    Timestamp, WorkloadRef,
    check::Diagnostic,
    discovery::DiscoveryOptions,
    report::{ListId, ListState, UnknownList},
    steering::Target,
    traffic::{Confirmation, Drain, DrainStatus, Policy, PolicyStatus, Probe, ProbeResult, ReportedPool},
    view::View,
};
use mcdns_plan::{RoutedSet, WantedName};

use crate::{
    AppliedDrain, ChangedNames, ClusterState, DeletionGuard, DrainCheckpoint, DrainReport, DrainedNames, EndpointRrset,
    Engine, Explanation, HoldSummary, NamePolicy, NameRouting, Options, OwnReading, PolicyReport, RecordCondition,
    RecordStatus, RecordSummary, Scenario, ServedView, SharedHolds, Simulator, TrafficCounts, TrafficExplanation,
    TrafficMemory, TrafficOptions, Update, UpdateTarget, WrittenConditions,
};

impl Engine {
    /// Returns what the methods in `compat` read: the union of all addresses, even if split-horizon views are
    /// configured.
    pub(super) fn released_view(&self) -> ServedView<'_> {
        ServedView(self.inspect())
    }

    /// See [`Traffic::options`](crate::Traffic::options).
    pub fn traffic_options(&self) -> &TrafficOptions {
        self.traffic().options()
    }

    /// See [`Traffic::memory`](crate::Traffic::memory).
    pub fn traffic_memory(&self) -> TrafficMemory {
        self.traffic().memory()
    }

    /// See [`Inspector::is_only_in_other_views`](crate::Inspector::is_only_in_other_views).
    pub fn is_only_in_other_views(&self, key: &RecordId, view: &impl super::AsView) -> bool {
        self.inspect().is_only_in_other_views(key, &view.as_view())
    }

    /// See [`Simulator::new`].
    pub fn simulator(&self) -> Simulator {
        Simulator::new(self)
    }

    /// See [`Simulator::for_scenario`].
    pub fn simulator_for(&self, scenario: &Scenario) -> Simulator {
        Simulator::for_scenario(self, scenario)
    }

    /// See [`mcdns_model::hold::report_checksums`].
    pub fn report_checksums(site: &str, sudden_at: u64) -> impl Iterator<Item = String> {
        mcdns_model::hold::report_checksums(site, sudden_at)
    }
}

/// Defines methods that call those of the same name on `self.$part()`.
macro_rules! delegate {
    ($part:ident -> $type:ident: $(fn $name:ident $(<$life:lifetime>)? ($($arg:ident: $of:ty),*) -> $result:ty;)*) => {
        impl Engine {$(
            #[doc = concat!("See [`crate::", stringify!($type), "::", stringify!($name), "`].")]
            pub fn $name $(<$life>)? (&self, $($arg: $of),*) -> $result {
                self.$part().$name($($arg),*)
            }
        )*}
    };
}

delegate! {
    facts -> Facts:
    fn is_set_back(now: Timestamp) -> bool;
    fn cluster_states() -> impl Iterator<Item = (&ClusterName, &ClusterState)>;
    fn asked_cordons() -> &BTreeMap<ClusterName, bool>;
    fn has_cordon_annotation(name: &str) -> bool;
    fn own_cordon_annotation(name: &str) -> Option<bool>;
    fn unread_workloads() -> impl Iterator<Item = WorkloadRef>;
    fn discovery_options() -> &DiscoveryOptions;
    fn options() -> &Options;
    fn record_object(key: &RecordId) -> Option<&Arc<Object>>;
    fn dns_endpoints() -> impl Iterator<Item = (&EndpointId, &[EndpointEntry])>;
    fn is_remote_object(key: &ObjectKey) -> bool;
    fn is_own_cluster(name: &ClusterName) -> bool;
    fn own_lists() -> &BTreeMap<ListId, ListState>;
    fn own_readings() -> BTreeMap<ClusterName, OwnReading>;
    fn unknown_lists() -> impl Iterator<Item = &UnknownList>;
    fn has_report() -> bool;
    fn discovery_domain() -> &Arc<str>;
    fn exporters() -> BTreeSet<ObjectKey>;
    fn report_entry(key: &ObjectKey) -> Option<Arc<mcdns_model::report::Entry>>;
    fn report_clusters() -> BTreeMap<ObjectKey, Arc<mcdns_model::report::Entry>>;
    fn client_map(options: &ClientOptions, geoip: Option<Arc<GeoTable>>) -> ClientMap;
    fn host_resource(kind: ResourceKind, name: &NamespacedName) -> Option<&Resource>;
    fn host_manages_traffic() -> bool;
    fn policy(name: &NamespacedName) -> Option<&Arc<Policy>>;
    fn policy_object(name: &NamespacedName) -> Option<&Arc<Object>>;
}

delegate! {
    guard -> GuardReader:
    fn is_record_held(key: &RecordId) -> bool;
    fn held_record_ids() -> BTreeSet<RecordId>;
    fn existing_object(key: &ObjectKey) -> Option<&Arc<Object>>;
    fn shared_objects() -> impl Iterator<Item = (ObjectKey, &Arc<Object>)>;
    fn is_restored(key: &ObjectKey, object: &Object) -> bool;
    fn released_checksums() -> &BTreeSet<String>;
    fn has_pending_deletions() -> bool;
    fn pending_deletions() -> impl Iterator<Item = &ObjectKey>;
    fn settling_deletions() -> impl Iterator<Item = &ObjectKey>;
    fn deletion_guard() -> DeletionGuard;
    fn is_released(checksum: &str) -> bool;
    fn release_count() -> u64;
    fn holds_revision() -> u64;
    fn is_record_settling(key: &RecordId) -> bool;
    fn holds() -> Vec<HoldSummary>;
    fn objects_by_hold() -> BTreeMap<&str, Vec<&ObjectKey>>;
    fn held_members() -> BTreeMap<ClusterName, RecordCondition>;
    fn awaits_restore() -> bool;
}

delegate! {
    traffic -> Traffic:
    fn drain_names() -> impl Iterator<Item = &Arc<str>>;
    fn drain_checkpoints() -> impl Iterator<Item = DrainCheckpoint>;
    fn drains_revision() -> u64;
    fn awaits_publishers() -> bool;
    fn shared_drains() -> impl Iterator<Item = AppliedDrain<'_>>;
    fn policy_names() -> impl Iterator<Item = &NamespacedName>;
    fn governing_policy(record: &RecordId) -> Option<&NamespacedName>;
    fn probe_results() -> impl Iterator<Item = (&Probe, Option<&ProbeResult>)>;
}

delegate! {
    inspect -> Inspector:
    fn names_emptied_by<'u>(update: &'u Update) -> Vec<&'u OwnerName>;
    fn records_written_to(endpoint: &str) -> Vec<RecordId>;
    fn domain_statuses() -> BTreeMap<NamespacedName, (&Arc<Object>, Vec<RecordCondition>)>;
    fn update_target(apex: &OwnerName, name: &OwnerName, types: &BTreeSet<RecordType>) -> Option<UpdateTarget>;
    fn host_names() -> impl Iterator<Item = &Arc<str>>;
    fn knows_host_names() -> bool;
    fn shown(owner: &OwnerName, entry: Option<&Entry>) -> Vec<Rrset>;
    fn static_serial(apex: &OwnerName) -> Option<Serial>;
    fn domain_of(apex: &OwnerName) -> Option<&Arc<str>>;
    fn apex_of(domain: &str) -> Option<&OwnerName>;
    fn explain(name: &OwnerName) -> Explanation;
    fn explain_from_statuses(name: &OwnerName, conditions: &WrittenConditions) -> Explanation;
    fn example_names() -> Vec<(&'static str, OwnerName)>;
    fn diagnose() -> Vec<Diagnostic>;
    fn shared_holds() -> SharedHolds;
    fn record_ids() -> impl Iterator<Item = &RecordId>;
    fn status_of(key: &RecordId) -> Option<RecordStatus>;
    fn diagnose_clients(options: &ClientOptions) -> Vec<Diagnostic>;
    fn report_drain(name: &str, now: Option<Timestamp>) -> Option<DrainReport>;
    fn diagnose_drain(drain: &Drain) -> Vec<(&'static str, Diagnostic)>;
    fn advance_drain(name: &str, confirmation: Option<Confirmation>, now: Timestamp) -> Option<DrainStatus>;
    fn traffic_counts() -> TrafficCounts;
    fn explain_traffic(name: &OwnerName, clients: &ClientMap, client: Option<IpAddr>) -> Option<TrafficExplanation>;
    fn policy_health(name: &NamespacedName) -> Option<PolicyStatus>;
    fn records_governed_by(name: &NamespacedName) -> BTreeSet<RecordId>;
    fn report_policy(name: &NamespacedName) -> Option<PolicyReport>;
    fn record_ids_after(after: Option<&RecordId>) -> impl Iterator<Item = &RecordId>;
    fn summary_of(key: &RecordId) -> Option<RecordSummary>;
    fn names_without_record() -> impl Iterator<Item = &OwnerName>;
    fn routing(name: &OwnerName, clients: &ClientMap, client: Option<IpAddr>) -> Option<NameRouting>;
    fn pools_of(key: &RecordId) -> Option<Vec<ReportedPool>>;
    fn awaits_resolver(key: &RecordId) -> bool;
    fn waits_for_addresses() -> bool;
    fn view() -> Option<&View>;
    fn own_part<'u>(update: &'u Update) -> &'u Update;
    fn with_view_name(message: String) -> String;
    fn view_hints(name: &OwnerName) -> Vec<String>;
    fn apexes() -> impl Iterator<Item = &OwnerName>;
    fn owner_of(name: &OwnerName) -> Option<RecordId>;
    fn names_by_zone(record: &RecordId) -> BTreeMap<OwnerName, Vec<OwnerName>>;
}

delegate! {
    released_view -> ServedView:
    fn unread_cluster_set() -> Option<Arc<Views>>;
    fn endpoints_of(key: &RecordId) -> Option<Vec<EndpointRrset>>;
    fn snapshot() -> &Snapshot;
    fn routed_sets(owner: &OwnerName) -> Vec<RoutedSet>;
    fn known_targets(owners: Option<&BTreeSet<OwnerName>>) -> BTreeMap<OwnerName, BTreeSet<Target>>;
    fn amends_endpoint(endpoint: &str) -> bool;
    fn amend_endpoint(endpoint: &str, published: &[EndpointRrset]) -> Vec<EndpointRrset>;
    fn name_policies(names: &[WantedName]) -> BTreeMap<OwnerName, NamePolicy>;
    fn failed_targets(name: &OwnerName) -> BTreeSet<Target>;
    fn withdrawn_levels(names: &BTreeSet<OwnerName>) -> BTreeSet<OwnerName>;
    fn drained_names(drain: &str) -> DrainedNames;
    fn wanted_names(apex: &OwnerName) -> Vec<WantedName>;
    fn wanted_name(apex: &OwnerName, owner: &OwnerName) -> Option<WantedName>;
    fn is_empty_level(wanted: &WantedName) -> bool;
    fn names_changed_by(update: &Update) -> BTreeMap<OwnerName, ChangedNames>;
}
