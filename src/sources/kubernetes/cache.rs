//! The cache of one resource in one cluster. Each watch event and list is compared with the cache, and only the
//! differences go to the *aggregator*, the task that merges the changes of all watches.
//!
//! An *auxiliary object* holds extra data derived from a watched object, such as a Node's networks. A *standing* is the
//! current state of the fields that mcdns writes in an object. A *record* is a ServiceDNSRecord or an IngressDNSRecord.
//!
//! ```text
//!   apply ──► new or different? ──► Observation, StandingChange, … ──► flush ──► aggregator
//!   complete ──► cached objects that the list lacks are deleted
//! ```
//!
//! An object is removed only if the server reports its deletion, or if a complete list lacks it.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    num::NonZeroU64,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use mcdns_crds::{StandingChange, StandingKind};
use mcdns_model::{
    Interner, Object, ObjectKey, Observation, ResourceKind, Scope,
    check::{Finding, Retained, Severity},
    collections::{CollectBTree as _, SortedMap},
};
use tokio::sync::mpsc;

use super::{
    aggregator::{Changes, Message, Sender},
    cordon_evidence::CordonTracker,
    crd::Crd,
    error::ApiError,
    host_status, member_spec,
    report::WatchStats,
    written_state,
};
use crate::objects::{ParsedObject, ResourceType, parse_object};

/// Receives the objects and events of a watch.
pub(super) trait Sink: Send {
    /// Starts a new list.
    fn begin(&mut self);
    /// Adds or updates an object. Returns its resource version.
    fn apply(&mut self, text: &str) -> Result<String, ApiError>;
    /// Removes an object, given its last state. Returns its resource version.
    fn delete(&mut self, text: &str) -> Result<String, ApiError>;
    /// Ends the list, and removes the objects that it did not contain.
    fn complete(&mut self);
    /// The server does not serve the resource. If it does again, a list follows.
    fn missing(&mut self) -> impl Future<Output = ()> + Send {
        async {}
    }
    /// Sends the collected changes. Returns false if the aggregator has stopped. Cancelling it loses nothing: the next
    /// flush sends the rest.
    fn flush(&mut self) -> impl Future<Output = bool> + Send;
}

/// The last known objects of a watch. The aggregator takes them when it removes a member.
#[derive(Debug, Default)]
pub(super) struct ObjectCache {
    slots: SortedMap<ObjectKey, Slot>,
    /// The auxiliary objects. They are stored separately, so that they are not included in the object count.
    auxiliaries: SortedMap<ObjectKey, Slot>,
    findings: SortedMap<ObjectKey, Vec<Finding>>,
    list_epoch: u32,
    /// True once a list was complete.
    listed: bool,
    /// The CRD was found deleted since the last list, so the objects have vanished with it.
    pub(super) has_lost_crd: bool,
}

/// The cached state of an object.
#[derive(Debug, Default)]
struct Slot {
    object: Option<Arc<Object>>,
    /// True once the object was reported to the aggregator in this run.
    emitted: bool,
    /// Digest of the resource version and the list number that were last reported to the status writer.
    standing: Option<NonZeroU64>,
    /// The number of the last list that contained the object.
    list_epoch: u32,
}

/// A cache that a watch shares with the aggregator.
pub(super) type SharedCache = Arc<Mutex<ObjectCache>>;

/// The interner that all watches share. It saves memory, because a workload has the same name in every cluster.
pub(super) type SharedInterner = Arc<Mutex<Interner>>;

/// Locks a cache. No panic can leave it inconsistent.
pub(super) fn lock(cache: &SharedCache) -> MutexGuard<'_, ObjectCache> {
    cache.lock().unwrap_or_else(PoisonError::into_inner)
}

impl ObjectCache {
    /// Creates a cache with the objects from the state directory.
    pub(super) fn recovered(objects: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) -> SharedCache {
        let slot = |object| Slot { object: Some(object), ..Slot::default() };
        let slots = objects.into_iter().map(|(key, object)| (key, slot(object)));
        let (auxiliaries, slots) = slots.partition(|(key, _)| key.kind.is_companion());
        Arc::new(Mutex::new(Self { slots, auxiliaries, ..Self::default() }))
    }

    /// Adds an object derived from a record status, unless it is cached or a list has completed. Returns whether it was
    /// added. The first complete list removes it if it does not exist.
    pub(super) fn seed_from_status(&mut self, key: &ObjectKey, object: &Arc<Object>) -> bool {
        if self.listed || self.slots_for(key).contains_key(key) {
            return false;
        }
        // The object gets the number of the previous list, so that a list in progress removes it unless it really
        // exists.
        let list_epoch = self.list_epoch.wrapping_sub(1);
        let slot = Slot { object: Some(Arc::clone(object)), emitted: true, list_epoch, ..Slot::default() };
        self.slots_for(key).insert(key.clone(), slot);
        true
    }

    /// Removes and returns all objects.
    pub(super) fn drain(&mut self) -> Vec<(ObjectKey, Arc<Object>)> {
        self.findings.clear();
        let slots = std::mem::take(&mut self.slots).into_iter().chain(std::mem::take(&mut self.auxiliaries));
        slots.filter_map(|(key, slot)| Some((key, slot.object?))).collect()
    }

    /// Findings about objects.
    pub(super) fn findings(&self) -> impl Iterator<Item = Finding> {
        self.findings.values().flatten().cloned()
    }

    fn slots_for(&mut self, key: &ObjectKey) -> &mut SortedMap<ObjectKey, Slot> {
        if key.kind.is_companion() { &mut self.auxiliaries } else { &mut self.slots }
    }

    fn set_findings(&mut self, key: &ObjectKey, findings: Vec<Finding>) {
        if findings.is_empty() {
            self.findings.remove(key);
        } else {
            self.findings.insert(key.clone(), findings);
        }
    }
}

/// Turns objects of one resource into observations.
pub(super) struct ObjectSink {
    pub(super) scope: Scope,
    pub(super) cache: SharedCache,
    pub(super) stats: Arc<WatchStats>,
    pub(super) sender: Sender,
    /// If true, members are not contacted, so the statuses of records provide their addresses.
    pub(super) host_only: bool,
    pub(super) annotation_prefix: Option<Arc<str>>,
    /// The resource's CRD, if it is a custom resource of the host.
    pub(super) crd: Option<Crd>,
    pub(super) interner: SharedInterner,
    resource: &'static ResourceType,
    changes: Changes,
    cordons: CordonTracker,
}

impl ObjectSink {
    pub(super) fn new(
        resource: &'static ResourceType,
        scope: Scope,
        cache: SharedCache,
        stats: Arc<WatchStats>,
        sender: Sender,
        host_only: bool,
    ) -> Self {
        Self {
            scope,
            cache,
            stats,
            sender,
            host_only,
            annotation_prefix: None,
            crd: None,
            interner: SharedInterner::default(),
            resource,
            changes: Changes::default(),
            cordons: CordonTracker::default(),
        }
    }

    fn read(&self, text: &str) -> Result<ParsedObject, ApiError> {
        let parsed = parse_object(text, self.resource, &self.scope, self.host_only, self.annotation_prefix.as_deref());
        let mut parsed = parsed.map_err(ApiError::Malformed)?;
        let mut interner = self.interner.lock().unwrap_or_else(PoisonError::into_inner);
        match &mut parsed.object {
            Some(object) => interner.compact(&mut parsed.key, object),
            None => interner.share(&mut parsed.key.namespace),
        }
        Ok(parsed)
    }

    /// Records the current state of an object.
    fn put(&mut self, key: ObjectKey, object: Option<Arc<Object>>) {
        let mut cache = lock(&self.cache);
        let list_epoch = cache.list_epoch;
        let slot = cache.slots_for(&key).entry(key.clone()).or_default();
        slot.list_epoch = list_epoch;
        // An unchanged object is not replaced. After a restart, the engine shares the cached allocation, so a new one
        // would double the memory.
        if slot.object != object {
            slot.object = object;
        } else if slot.emitted || object.is_none() {
            return;
        }
        slot.emitted = true;
        self.changes.observations.push(Observation { key, object: slot.object.clone() });
    }

    /// Records the current state of an object's auxiliary object. An empty one is not cached.
    fn put_auxiliary(&mut self, parsed: &ParsedObject) {
        let Some(auxiliary) = &self.resource.auxiliary else { return };
        if parsed.auxiliary.is_some() {
            self.put(auxiliary.key(&parsed.key), parsed.auxiliary.clone());
        } else if !lock(&self.cache).auxiliaries.is_empty() {
            let key = auxiliary.key(&parsed.key);
            if !(parsed.has_invalid_auxiliary && self.keep(&key, parsed.uid.as_ref())) {
                self.remove(key);
            }
        }
    }

    /// Keeps the last valid version of an object; false if there is none. Policies, Drains, auxiliary objects and
    /// discovered objects are kept only while their UID is unchanged; that of an EndpointSlice is not stored.
    fn keep(&self, key: &ObjectKey, uid: Option<&Arc<str>>) -> bool {
        let mut cache = lock(&self.cache);
        let list_epoch = cache.list_epoch;
        let is_slice = key.kind == ResourceKind::DiscoveredSlice;
        let needs_same_uid = key.kind.is_attached() || (key.kind.is_discovered() && !is_slice);
        let stays = |object: &Arc<Object>| !needs_same_uid || object.uid.as_ref() == uid;
        let slot = cache.slots_for(key).get_mut(key).filter(|slot| slot.object.as_ref().is_some_and(stays));
        let Some(slot) = slot else { return false };
        slot.list_epoch = list_epoch;
        true
    }

    fn remove(&mut self, key: ObjectKey) {
        let mut cache = lock(&self.cache);
        cache.findings.remove(&key);
        let Some(slot) = cache.slots_for(&key).remove(&key) else { return };
        self.changes.push_deletion(key, &slot, self.resource.written);
    }

    /// Reports the current state of an object that mcdns writes. Returns true for a DNSEndpoint made for a record.
    fn report_written_state(&mut self, key: &ObjectKey, version: &str, text: &str) -> bool {
        let Some(kind) = self.resource.written.filter(|kind| !written_state::is_foreign(*kind, &key.name)) else {
            return false;
        };
        let Some((standing, is_generated)) = written_state::read(text, kind) else { return false };
        let mut cache = lock(&self.cache);
        let list_epoch = cache.list_epoch;
        let slot = cache.slots.entry(key.clone()).or_default();
        slot.list_epoch = list_epoch;
        // Each list reports the object again. A restored host may have lost a write that this watch never saw.
        let digest = Some(digest((version, list_epoch)));
        if slot.standing != digest {
            slot.standing = digest;
            if kind == StandingKind::ClusterStatus {
                self.changes.status_writers.push((key.name.clone(), standing.manager.as_deref().map(str::to_owned)));
            }
            self.changes
                .standings
                .push(StandingChange { key: written_state::key_of(kind, key), standing: Some(standing) });
            // mcdns writes both the annotations and the status of a Domain.
            if kind == StandingKind::DomainAnnotations {
                let status = StandingKind::DomainStatus;
                let standing = written_state::read(text, status).map(|(standing, _)| standing);
                self.changes.standings.push(StandingChange { key: written_state::key_of(status, key), standing });
            }
        }
        is_generated
    }
}

impl Sink for ObjectSink {
    fn begin(&mut self) {
        self.cordons.begin_list();
        let mut cache = lock(&self.cache);
        cache.list_epoch = cache.list_epoch.wrapping_add(1);
    }

    fn apply(&mut self, text: &str) -> Result<String, ApiError> {
        let parsed = self.read(text)?;
        self.put_auxiliary(&parsed);
        let ParsedObject { key, mut object, restored, uid, resource_version, is_invalid, mut findings, .. } = parsed;
        if self.report_written_state(&key, &resource_version, text) && matches!(key.kind, ResourceKind::DnsEndpoint(_))
        {
            object = None;
        }
        // Names must not disappear because an object is invalid.
        let is_kept = is_invalid && self.keep(&key, uid.as_ref());
        if is_kept && (self.resource.is_traffic() || self.resource.is_discovery()) {
            for refusal in findings.iter_mut().filter(|finding| finding.severity == Severity::Error) {
                refusal.note_retained(Retained::LastValidVersion);
            }
        }
        lock(&self.cache).set_findings(&key, findings);
        if is_kept {
            return Ok(resource_version);
        }
        let inventory = key.kind.inventory();
        if key.kind == ResourceKind::Cluster || inventory.is_some() {
            let member = object.is_some().then(|| member_spec::read(text, inventory)).flatten();
            self.changes.clusters.push((key.clone(), member));
            if let Some(seen) =
                object.as_ref().and_then(|entry| self.cordons.observe(&key, entry, &resource_version, text))
            {
                self.changes.sightings.insert(key.clone(), Some(seen));
            }
        }
        if self.host_only {
            if let Some((status_key, status, localities)) = host_status::read(text, &key) {
                self.changes.localities.extend(localities);
                self.put(status_key, object.is_some().then_some(status));
            }
        } else if object.is_some() && !lock(&self.cache).listed {
            self.changes.status_objects.extend(host_status::derive_objects(text, &key));
        }
        let before = self.changes.observations.len();
        self.put(key, object);
        if self.changes.observations.len() > before {
            self.changes.observations.extend(restored);
        }
        Ok(resource_version)
    }

    fn delete(&mut self, text: &str) -> Result<String, ApiError> {
        let ParsedObject { key, resource_version, .. } = self.read(text)?;
        if let Some(status_key) = self.host_only.then(|| host_status::key_of(&key)).flatten() {
            self.remove(status_key);
        }
        if let Some(auxiliary) = &self.resource.auxiliary {
            self.remove(auxiliary.key(&key));
        }
        self.cordons.forget(&key);
        self.remove(key);
        Ok(resource_version)
    }

    fn complete(&mut self) {
        let mut cache = lock(&self.cache);
        cache.listed = true;
        let list_epoch = cache.list_epoch;
        let standing = self.resource.written;
        let gone: Vec<ObjectKey> = cache
            .slots
            .iter()
            .filter(|(key, slot)| slot.list_epoch != list_epoch && is_covered_by(self.resource, key.kind))
            .map(|(key, _)| key.clone())
            .collect();
        for key in gone {
            cache.findings.remove(&key);
            if let Some(slot) = cache.slots.remove(&key) {
                self.changes.push_deletion(key, &slot, standing);
            }
        }
        for (key, slot) in cache.auxiliaries.remove_if(|_, slot| slot.list_epoch != list_epoch) {
            self.changes.push_deletion(key, &slot, None);
        }
        if std::mem::take(&mut cache.has_lost_crd) {
            self.changes.without_crd = self.changes.deleted().cloned().collect();
        }
    }

    async fn missing(&mut self) {
        let needs_read = |cache: &ObjectCache| !cache.has_lost_crd && !cache.slots.is_empty();
        let Some(crd) = self.crd.as_ref().filter(|_| needs_read(&lock(&self.cache))) else { return };
        if crd.is_deleted().await {
            lock(&self.cache).has_lost_crd = true;
        }
    }

    async fn flush(&mut self) -> bool {
        let objects = lock(&self.cache).slots.len();
        self.stats.objects(objects);
        if self.changes.is_empty() {
            return !self.sender.is_closed();
        }
        let crd = self.crd.as_ref().filter(|_| self.changes.deleted().next().is_some());
        if let Some(crd) = crd
            && crd.is_deleted().await
        {
            self.changes.without_crd = self.changes.deleted().cloned().collect();
        }
        let Some(permit) = self.sender.reserve().await else { return false };
        permit.send(Message::Changes(self.sender.id(), std::mem::take(&mut self.changes)));
        true
    }
}

/// Whether a cached object of `kind` is deleted if a complete list of the resource `row` lacks it. Besides the
/// resource's own kinds, that applies to the status of a record, and to saved DNSEndpoints of API groups that are no
/// longer watched.
fn is_covered_by(row: &ResourceType, kind: ResourceKind) -> bool {
    row.produces(kind)
        || matches!(
            (row.resource_kind, kind),
            (ResourceKind::ServiceRecord, ResourceKind::ServiceStatus)
                | (ResourceKind::IngressRecord, ResourceKind::IngressStatus)
                | (ResourceKind::DnsEndpoint(_), ResourceKind::DnsEndpoint(_))
        )
}

impl Changes {
    fn deleted(&self) -> impl Iterator<Item = &ObjectKey> {
        self.observations
            .iter()
            .filter(|change| change.object.is_none() && !change.key.kind.is_companion())
            .map(|change| &change.key)
    }

    fn push_deletion(&mut self, key: ObjectKey, slot: &Slot, standing: Option<StandingKind>) {
        if let Some(kind) = standing.filter(|_| slot.standing.is_some()) {
            self.standings.push(StandingChange { key: written_state::key_of(kind, &key), standing: None });
            if kind == StandingKind::DomainAnnotations {
                let key = written_state::key_of(StandingKind::DomainStatus, &key);
                self.standings.push(StandingChange { key, standing: None });
            }
        }
        if key.kind == ResourceKind::Cluster || key.kind.inventory().is_some() {
            self.clusters.push((key.clone(), None));
            self.sightings.insert(key.clone(), None);
        }
        if slot.object.is_some() {
            self.observations.push(Observation { key, object: None });
        }
    }
}

fn digest(version: impl Hash) -> NonZeroU64 {
    let mut hasher = DefaultHasher::new();
    version.hash(&mut hasher);
    NonZeroU64::MIN | hasher.finish()
}

/// Notifies of changed Secrets: only a digest of their version is kept.
pub(super) struct SecretSink {
    versions: SortedMap<String, NonZeroU64>,
    /// The names in the list that is in progress.
    listed: Option<Vec<String>>,
    changed: Vec<String>,
    sender: mpsc::Sender<Message>,
}

impl SecretSink {
    pub(super) fn new(sender: mpsc::Sender<Message>) -> Self {
        Self { versions: SortedMap::new(), listed: None, changed: Vec::new(), sender }
    }

    fn read(text: &str) -> Result<(String, String), ApiError> {
        #[derive(serde::Deserialize)]
        struct Object {
            metadata: Meta,
        }
        #[derive(serde::Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Meta {
            name: String,
            resource_version: String,
        }
        let object: Object = serde_json::from_str(text).map_err(|error| ApiError::Malformed(error.to_string()))?;
        Ok((object.metadata.name, object.metadata.resource_version))
    }
}

impl Sink for SecretSink {
    fn begin(&mut self) {
        self.listed = Some(Vec::new());
    }

    fn apply(&mut self, text: &str) -> Result<String, ApiError> {
        let (name, version) = Self::read(text)?;
        if let Some(listed) = &mut self.listed {
            listed.push(name.clone());
        }
        let digest = digest(&version);
        if self.versions.insert(name.clone(), digest) != Some(digest) {
            self.changed.push(name);
        }
        Ok(version)
    }

    fn delete(&mut self, text: &str) -> Result<String, ApiError> {
        let (name, version) = Self::read(text)?;
        self.versions.remove(&name);
        self.changed.push(name);
        Ok(version)
    }

    fn complete(&mut self) {
        let listed: std::collections::BTreeSet<String> =
            self.listed.take().unwrap_or_default().into_iter().collect_btree();
        let changed = &mut self.changed;
        self.versions.retain(|name, _| {
            let stays = listed.contains(name);
            if !stays {
                changed.push(name.clone());
            }
            stays
        });
    }

    async fn flush(&mut self) -> bool {
        if self.changed.is_empty() {
            return !self.sender.is_closed();
        }
        let Ok(permit) = self.sender.reserve().await else { return false };
        permit.send(Message::Secrets(std::mem::take(&mut self.changed)));
        true
    }
}

#[cfg(test)]
mod tests {
    use mcdns_model::ClusterName;

    use super::*;
    use crate::kubernetes::{aggregator::SenderId, resource};

    const SERVICE: &str = r#"{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "namespace": "shop",
        "resourceVersion": "5"}, "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}}"#;
    const SECRET: &str = r#"{"metadata": {"name": "us-token", "resourceVersion": "7"}}"#;

    fn service_sink(cache: SharedCache, inbox: &mpsc::Sender<Message>) -> ObjectSink {
        let us = Scope::Member(ClusterName::from("us"));
        let sender = Sender::new(SenderId::default(), inbox.clone());
        let services = resource::of_member(&crate::objects::managed_selector())[0].0;
        ObjectSink::new(services, us, cache, Arc::new(WatchStats::new("Service")), sender, false)
    }

    #[test]
    fn a_saved_object_that_is_listed_again_is_reported_once_and_not_copied() {
        let (inbox, _messages) = mpsc::channel(1);
        let ParsedObject { key, object, .. } = service_sink(SharedCache::default(), &inbox).read(SERVICE).unwrap();
        let saved = object.unwrap();
        let mut sink = service_sink(ObjectCache::recovered([(key, saved.clone())]), &inbox);
        sink.apply(SERVICE).unwrap();
        sink.apply(SERVICE).unwrap();
        let [listed] = &sink.changes.observations[..] else { panic!("{:?}", sink.changes) };
        assert!(Arc::ptr_eq(listed.object.as_ref().unwrap(), &saved));
    }

    /// Cancels a flush that is blocked on a full inbox, as a watch does when its client changes.
    async fn cancel_flush(sink: &mut impl Sink) {
        tokio::select! {
            biased;
            _ = sink.flush() => panic!("the inbox should be full"),
            () = std::future::ready(()) => {}
        }
    }

    #[tokio::test]
    async fn a_cancelled_flush_loses_no_changes() {
        let (inbox, mut messages) = mpsc::channel(1);
        let mut sink = service_sink(SharedCache::default(), &inbox);
        sink.apply(SERVICE).expect("a Service");
        inbox.try_send(Message::Secrets(Vec::new())).expect("capacity");
        cancel_flush(&mut sink).await;
        messages.recv().await.expect("the filler message");
        assert!(sink.flush().await);
        let Some(Message::Changes(_, changes)) = messages.recv().await else { panic!("expected changes") };
        assert_eq!(&*changes.observations[0].key.name, "web");
        assert!(sink.flush().await && messages.try_recv().is_err(), "changes are sent once");
    }

    #[tokio::test]
    async fn a_cancelled_flush_loses_no_secret_names() {
        let (inbox, mut messages) = mpsc::channel(1);
        let mut sink = SecretSink::new(inbox.clone());
        sink.apply(SECRET).expect("a Secret");
        inbox.try_send(Message::Secrets(Vec::new())).expect("capacity");
        cancel_flush(&mut sink).await;
        messages.recv().await.expect("the filler message");
        assert!(sink.flush().await);
        let Some(Message::Secrets(names)) = messages.recv().await else { panic!("expected Secret names") };
        assert_eq!(names, ["us-token"]);
    }
}
