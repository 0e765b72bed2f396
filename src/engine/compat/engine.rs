//! Methods of `Engine` that earlier versions of mcdns have published, kept so that programs that use them still
//! compile.
//!
//! Such methods and types are called *released* here. Each method calls the successor that its comment names, and
//! converts arguments and results between the released and the current types. New code calls the successor.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::{Arc, OnceLock},
};

use mcdns_answer::clients::ClientOptions;
use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterName, ForeignRrset, NamespacedName, RecordKey, Scope, Timestamp,
    check::Finding,
    collections::{CollectBTree as _, SortedMap},
    compat::{
        Diagnostic, Extension, ExtensionKind, Fact, HostWord, Object, ObjectKey, Observation, PolicyStatus, ProbeKey,
        TrafficPolicy, convert,
    },
    traffic::{Confirmation, Drain, ProbeResult, ReportedPool},
};

use super::{ClusterState, DrainReport, PolicyReport, TrafficChanges, Update, WaitingNames};
use crate::{
    ChangedNames, DrainCheckpoint, DynamicRecords, EndpointRrset, Engine, NameChange, Options, RecordCondition,
    RecordStatus, RecordSummary, SharedHolds,
};

/// A cache of the values that released methods return by reference. Each value is converted to its released type when
/// it is first read after an update.
#[derive(Default)]
struct ReleasedCache {
    records: OnceLock<SortedMap<RecordKey, OnceLock<Option<Object>>>>,
    clusters: OnceLock<SortedMap<ClusterName, ClusterState>>,
    domains: OnceLock<SortedMap<NamespacedName, Object>>,
    foreign: OnceLock<SortedMap<NamespacedName, Fact>>,
    held: OnceLock<SortedMap<String, BTreeSet<ObjectKey>>>,
    extensions: OnceLock<SortedMap<(ExtensionKind, NamespacedName), Extension>>,
    policies: OnceLock<SortedMap<NamespacedName, Arc<TrafficPolicy>>>,
    /// In the order of [`Engine::probe_results`].
    probes: OnceLock<Vec<ProbeKey>>,
}

impl Engine {
    /// See [`Engine::unsettled_names`].
    pub fn waiting_names(&mut self) -> Arc<WaitingNames> {
        self.unsettled_names()
    }

    /// Returns the names that may get addresses once the host name of a load balancer has been resolved.
    pub fn unsettled_names(&self) -> Arc<WaitingNames> {
        let names: BTreeSet<OwnerName> = self.released_view().unresolved_names().expand().collect_btree();
        let wildcards = names.iter().filter(|name| name.is_wildcard()).cloned().collect_btree();
        Arc::new(WaitingNames { names, wildcards })
    }

    /// Like [`Engine::load`].
    pub fn observe(&mut self, observations: &[Observation], now: Option<Timestamp>) -> Update {
        self.load(&convert::<_, _, Vec<_>>(observations), now).into()
    }

    /// Like [`Engine::apply`].
    pub fn observe_with(&mut self, observations: &[Observation], word: &HostWord, now: Option<Timestamp>) -> Update {
        self.apply(&convert::<_, _, Vec<_>>(observations), &word.into(), now).into()
    }

    /// Like [`Engine::replace_options`].
    pub fn set_options(&mut self, options: Options, now: Option<Timestamp>) -> Update {
        self.replace_options(options, now).into()
    }

    /// Like [`Engine::request_cordon`].
    pub fn ask_cordon(&mut self, cluster: &ClusterName, cordoned: bool, now: Option<Timestamp>) -> Update {
        self.request_cordon(cluster, cordoned, now).into()
    }

    /// Like [`Engine::restore_cordons`].
    pub fn remember_cordons(&mut self, asked: BTreeMap<ClusterName, bool>, now: Option<Timestamp>) -> Update {
        self.restore_cordons(asked, now).into()
    }

    /// Like [`Engine::replace_dynamic_records`].
    pub fn set_dynamic_records(&mut self, apex: &OwnerName, records: &Arc<DynamicRecords>) -> Update {
        self.replace_dynamic_records(apex, records).into()
    }

    /// Like [`Engine::release`].
    pub fn release_hold(&mut self, checksum: &str, now: Option<Timestamp>) -> Option<Update> {
        self.release(checksum, now).map(Into::into)
    }

    /// Like [`Engine::adopt_shared_holds`].
    pub fn adopt_holds(&mut self, shared: SharedHolds, now: Option<Timestamp>) -> Update {
        self.adopt_shared_holds(shared, now).into()
    }

    /// Like [`Engine::set_local_drain`].
    pub fn request_drain(&mut self, name: &Arc<str>, drain: Option<Drain>, now: Option<Timestamp>) -> Update {
        self.set_local_drain(name, drain, now).into()
    }

    /// Like [`Engine::confirm_checkpoint`].
    pub fn confirm_drain(
        &mut self,
        checkpoint: &DrainCheckpoint,
        confirmation: Confirmation,
        now: Timestamp,
    ) -> Update {
        self.confirm_checkpoint(checkpoint, confirmation, now).into()
    }

    /// Like [`Engine::probe_results`].
    pub fn probes(&self) -> impl Iterator<Item = (&ProbeKey, Option<&ProbeResult>)> {
        let convert = || self.traffic().probe_results().map(|(probe, _)| probe.into()).collect();
        let keys = self.released().probes.get_or_init(convert);
        keys.iter().zip(self.traffic().probe_results().map(|(_, result)| result))
    }

    /// Like [`Engine::apply_probes`]. A result applies to all probes with its key, regardless of their `retryInterval`.
    pub fn observe_probes(&mut self, results: Vec<(ProbeKey, ProbeResult)>, now: Option<Timestamp>) -> Update {
        let by_key = SortedMap::from_iter(results);
        let results = self
            .traffic()
            .probe_results()
            .filter_map(|(probe, _)| Some((probe.clone(), by_key.get(&probe.into())?.clone())));
        let results = results.collect();
        self.apply_probes(results, &[].into(), now).into()
    }

    /// Like [`Engine::take_traffic_update`].
    pub fn take_traffic_changes(&mut self) -> TrafficChanges {
        (&self.take_traffic_update()).into()
    }

    /// Like [`Engine::names_changed_by`].
    pub fn changed_names(&self, update: &Update) -> BTreeMap<OwnerName, ChangedNames> {
        self.released_view().names_changed_by(&update.into())
    }

    /// Like [`Engine::status_of`].
    pub fn record_status(&self, key: &RecordKey) -> Option<RecordStatus> {
        self.inspect().status_of(&key.into())
    }

    /// Like [`Engine::summary_of`].
    pub fn record_summary(&self, key: &RecordKey) -> Option<RecordSummary> {
        self.inspect().summary_of(&key.into())
    }

    /// Like [`Engine::pools_of`].
    pub fn record_pools(&self, key: &RecordKey) -> Option<Vec<ReportedPool>> {
        self.inspect().pools_of(&key.into())
    }

    /// Like [`Engine::endpoints_of`].
    pub fn endpoints(&self, key: &RecordKey) -> Option<Vec<EndpointRrset>> {
        self.released_view().endpoints_of(&key.into())
    }

    /// Like [`Engine::names_by_zone`].
    pub fn names_of_record(&self, record: &RecordKey) -> BTreeMap<OwnerName, Vec<OwnerName>> {
        self.inspect().names_by_zone(&record.into())
    }

    /// Like [`Engine::owner_of`].
    pub fn record_at(&self, name: &OwnerName) -> Option<RecordKey> {
        self.inspect().owner_of(name).as_ref().map(Into::into)
    }

    /// Like [`Engine::is_record_held`].
    pub fn is_held(&self, key: &RecordKey) -> bool {
        self.guard().is_record_held(&key.into())
    }

    /// Like [`Engine::is_record_settling`].
    pub fn is_settling(&self, key: &RecordKey) -> bool {
        self.guard().is_record_settling(&key.into())
    }

    /// Like [`Engine::awaits_resolver`].
    pub fn is_unsettled(&self, key: &RecordKey) -> bool {
        self.inspect().awaits_resolver(&key.into())
    }

    /// Like [`Engine::held_record_ids`].
    pub fn held_records(&self) -> BTreeSet<RecordKey> {
        convert(&self.guard().held_record_ids())
    }

    /// Like [`Engine::records_written_to`].
    pub fn records_in_endpoint(&self, endpoint: &str) -> Vec<RecordKey> {
        convert(&self.inspect().records_written_to(endpoint))
    }

    /// Like [`Engine::governing_policy`].
    pub fn policy_of(&self, record: &RecordKey) -> Option<&NamespacedName> {
        self.traffic().governing_policy(&record.into())
    }

    /// Like [`Engine::records_governed_by`].
    pub fn governed_records(&self, name: &NamespacedName) -> BTreeSet<RecordKey> {
        convert(&self.inspect().records_governed_by(name))
    }

    /// Like [`Engine::policy`].
    pub fn policy_spec(&self, name: &NamespacedName) -> Option<&Arc<TrafficPolicy>> {
        let convert = |name: &NamespacedName| {
            let policy = self.facts().policy(name)?;
            Some((name.clone(), Arc::new(TrafficPolicy::from(&**policy))))
        };
        let convert_all = || self.traffic().policy_names().filter_map(convert).collect();
        self.released().policies.get_or_init(convert_all).get(name)
    }

    /// Like [`Engine::policy_health`].
    pub fn policy_status(&self, name: &NamespacedName) -> Option<PolicyStatus> {
        self.inspect().policy_health(name).as_ref().map(Into::into)
    }

    /// Like [`Engine::report_policy`].
    pub fn policy_report(&self, name: &NamespacedName) -> Option<PolicyReport> {
        self.inspect().report_policy(name).map(Into::into)
    }

    /// Like [`Engine::report_drain`].
    pub fn drain_report(&self, name: &str, now: Option<Timestamp>) -> Option<DrainReport> {
        self.inspect().report_drain(name, now).map(Into::into)
    }

    /// Like [`Engine::diagnose`].
    pub fn diagnostics(&self) -> Vec<Diagnostic> {
        convert(&self.inspect().diagnose())
    }

    /// Like [`Engine::diagnose`].
    pub fn findings(&self) -> Vec<Finding> {
        self.inspect().diagnose().into_iter().map(Finding::from).collect()
    }

    /// Like [`Engine::diagnose_clients`].
    pub fn client_findings(&self, options: &ClientOptions) -> Vec<Finding> {
        self.inspect().diagnose_clients(options).into_iter().map(Finding::from).collect()
    }

    /// Like [`Engine::diagnose_drain`].
    pub fn drain_problems(&self, drain: &Drain) -> Vec<(&'static str, Finding)> {
        self.inspect().diagnose_drain(drain).into_iter().map(|(reason, one)| (reason, one.finding)).collect()
    }

    /// Like [`Engine::names_emptied_by`].
    pub fn emptied_names<'u>(&self, update: &'u Update) -> Vec<&'u OwnerName> {
        let successor = update.into();
        let emptied: BTreeSet<_> = self.inspect().names_emptied_by(&successor).into_iter().collect_btree();
        update.changes.iter().map(|NameChange { owner, .. }| owner).filter(|owner| emptied.contains(owner)).collect()
    }

    /// Like [`Engine::record_ids`].
    pub fn record_keys(&self) -> impl Iterator<Item = &RecordKey> {
        self.released_records().keys()
    }

    /// Like [`Engine::record_ids_after`].
    pub fn record_keys_after(&self, after: Option<&RecordKey>) -> impl Iterator<Item = &RecordKey> {
        self.released_records()
            .range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded))
            .map(|(key, _)| key)
    }

    /// Like [`Engine::record_object`].
    pub fn object(&self, key: &RecordKey) -> Option<&Object> {
        let convert = || self.facts().record_object(&key.into()).map(|object| Object::from(&**object));
        self.released_records().get(key)?.get_or_init(convert).as_ref()
    }

    /// Like [`Engine::cluster_states`].
    pub fn clusters(&self) -> impl Iterator<Item = (&ClusterName, &ClusterState)> {
        let convert = || self.facts().cluster_states().map(|(name, state)| (name.clone(), state.into())).collect();
        self.released().clusters.get_or_init(convert).iter()
    }

    /// Like [`Engine::domain_statuses`].
    pub fn domain_conditions(&self) -> BTreeMap<NamespacedName, (&Object, Vec<RecordCondition>)> {
        let statuses = self.inspect().domain_statuses();
        let convert = || statuses.iter().map(|(name, (object, _))| (name.clone(), Object::from(&***object))).collect();
        let objects = self.released().domains.get_or_init(convert).values();
        statuses
            .into_iter()
            .zip(objects)
            .map(|((name, (_, conditions)), object)| (name, (object, conditions)))
            .collect_btree()
    }

    /// Like [`Engine::dns_endpoints`]. Read the entries with [`unpack_endpoints`](mcdns_model::compat::unpack_endpoints).
    pub fn foreign_objects(&self) -> impl Iterator<Item = (&NamespacedName, &[ForeignRrset])> {
        let convert = || {
            let objects = self.facts().model().foreign.iter().map(|(id, object)| (ObjectKey::from(&id.key()), object));
            objects
                .map(|(ObjectKey { namespace, name, .. }, object)| {
                    (NamespacedName { namespace, name }, (&object.resource).into())
                })
                .collect()
        };
        let objects = self.released().foreign.get_or_init(convert).iter();
        objects
            .filter_map(|(name, fact)| if let Fact::ForeignRrsets(all) = fact { Some((name, &all[..])) } else { None })
    }

    /// Like [`Engine::objects_by_hold`].
    pub fn held_objects(&self) -> BTreeMap<&str, Vec<&ObjectKey>> {
        let all = || {
            self.guard().objects_by_hold().into_iter().map(|(hold, keys)| (hold.to_owned(), convert(keys))).collect()
        };
        self.released()
            .held
            .get_or_init(all)
            .iter()
            .map(|(hold, keys)| (&**hold, keys.iter().collect()))
            .collect_btree()
    }

    /// Like [`Engine::host_resource`].
    pub fn extension(&self, kind: ExtensionKind, name: &NamespacedName) -> Option<&Extension> {
        let convert = || {
            let objects = self.facts().model().generic_objects().filter(|(_, scope, ..)| **scope == Scope::Host);
            let extensions = objects.filter_map(|(kind, _, name, object)| {
                Some((
                    (ExtensionKind::of_successor(kind)?, name.clone()),
                    Extension::from_fact(&(&object.resource).into())?,
                ))
            });
            extensions.collect()
        };
        self.released().extensions.get_or_init(convert).get(&(kind, name.clone()))
    }

    fn released_records(&self) -> &SortedMap<RecordKey, OnceLock<Option<Object>>> {
        self.released()
            .records
            .get_or_init(|| self.inspect().record_ids().map(|record| (record.into(), OnceLock::new())).collect())
    }

    fn released(&self) -> &ReleasedCache {
        let cache = self.compat_cache.get_or_init(|| Box::new(ReleasedCache::default()));
        cache.downcast_ref().expect("only this function fills the field")
    }
}
