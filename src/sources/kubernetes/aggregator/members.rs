//! Starts and stops the tasks of member clusters, and retains the objects of those that are not being watched.
//!
//! A member's *inventory entry* is the object that registers it, such as a KubeFedCluster.
//!
//! ```text
//!   entry deleted ──► watches stop, objects are retained ──► the engine is told that the cluster is unwatched
//!                                     │
//!                                     ├─ the entry returns ──► the objects stay until the member is listed again
//!                                     └─ the engine removes the cluster ──► the objects are dropped
//! ```
//!
//! The engine removes the objects of a cluster together with its inventory entry, unless it holds that back as a mass
//! deletion. So this module reports no deletions for those objects. It retains them, to detect which are missing if the
//! cluster returns.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, PoisonError},
};

use mcdns_model::{
    ClusterFact, ClusterName, Object, ObjectKey, Observation, ResourceKind, Scope, collections::SortedMap,
};
use tokio::{sync::mpsc, time::Instant};

use super::{Message, Pending, Removal, Sender, SenderId, discovery::has_listed_imports};
use crate::kubernetes::{
    cache::lock,
    host_status::StatusObject,
    member::{Member, MemberContext},
    member_spec::{MemberSpec, Route},
};

pub(super) type Objects = SortedMap<ObjectKey, Arc<Object>>;

/// The members that are being watched, and the last known objects of the others.
pub(super) struct Members {
    context: Arc<MemberContext>,
    inbox: mpsc::Sender<Message>,
    watched: BTreeMap<ClusterName, Member>,
    /// The number of members that have been started.
    epoch: u64,
    /// The objects of members that are not started yet or were removed. A starting member takes them over.
    retained: SortedMap<ClusterName, RetainedObjects>,
    /// The members' Services and Ingresses as reconstructed from the statuses of record objects.
    status_objects: Vec<StatusObject>,
    /// The members whose requested probes are still running.
    renewing: BTreeSet<ClusterName>,
    /// The callers who wait for those probes.
    renewal_requests: Vec<mpsc::Sender<()>>,
}

struct RetainedObjects {
    objects: Objects,
    removal: Removal,
}

impl RetainedObjects {
    fn new(objects: Objects) -> Self {
        Self { objects, removal: Removal::default() }
    }
}

impl Members {
    /// `recovered` has the objects of each member in the state directory.
    pub(super) fn new(
        context: MemberContext,
        inbox: mpsc::Sender<Message>,
        recovered: SortedMap<ClusterName, Objects>,
    ) -> Self {
        Self {
            context: Arc::new(context),
            inbox,
            watched: BTreeMap::new(),
            epoch: 0,
            retained: recovered.into_iter().map(|(name, objects)| (name, RetainedObjects::new(objects))).collect(),
            status_objects: Vec::new(),
            renewing: BTreeSet::new(),
            renewal_requests: Vec::new(),
        }
    }

    pub(super) fn context(&self) -> &MemberContext {
        &self.context
    }

    /// Returns a sender that belongs to no member.
    pub(super) fn sender(&self) -> Sender {
        Sender::new(SenderId::default(), self.inbox.clone())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&ClusterName, &Member)> {
        self.watched.iter()
    }

    pub(super) fn get(&self, name: &ClusterName) -> Option<&Member> {
        self.watched.get(name)
    }

    pub(super) fn get_mut(&mut self, name: &ClusterName) -> Option<&mut Member> {
        self.watched.get_mut(name)
    }

    /// Returns the member that sent a message; `None` if it was removed or replaced since.
    pub(super) fn sender_of(&mut self, from: &SenderId) -> Option<(ClusterName, &mut Member)> {
        let (name, epoch) = from.member.as_ref()?;
        let member = self.watched.get_mut(name).filter(|member| member.epoch == *epoch)?;
        Some((Arc::clone(name), member))
    }

    pub(super) fn retained_names(&self) -> impl Iterator<Item = &ClusterName> {
        self.retained.keys()
    }

    /// Returns the members whose written status has expired, but is still in use.
    pub(super) fn with_expired_status(&self) -> Vec<ClusterName> {
        let now = Instant::now().into_std();
        let expired = self.iter().filter(|(_, member)| member.status_writes.needs_review(now));
        expired.map(|(name, _)| Arc::clone(name)).collect()
    }

    /// Starts a member, or gives a running one new connection settings. `fact` has its last known health.
    pub(super) fn start_or_update(
        &mut self,
        name: &ClusterName,
        spec: &MemberSpec,
        fact: Option<&ClusterFact>,
        pending: &mut Pending,
    ) {
        pending.inventory.unwatched.remove(name);
        let mut recovered = self.retained.remove(name).map_or_default(|retained| retained.objects);
        let out_of_scope = recovered.remove_if(|key, _| !spec.settings.covers(key));
        pending.observations.extend(out_of_scope.map(|(key, _)| (key, None)));
        if let Some(member) = self.watched.get(name) {
            member.update_settings(&spec.settings);
        } else if spec.settings.route != Route::None {
            self.epoch += 1;
            let from = SenderId { member: Some((Arc::clone(name), self.epoch)), watch: None };
            let sender = Sender::new(from, self.inbox.clone());
            let mut member = Member::spawn(&self.context, name, self.epoch, spec, recovered, &sender);
            if let Some(fact) = fact {
                member.monitor.resume_from(fact);
            }
            self.watched.insert(Arc::clone(name), member);
            tracing::info!(cluster = &**name, "a member is observed");
        }
    }

    /// Stops watching a member, and retains its objects.
    pub(super) fn remove(&mut self, name: &ClusterName, pending: &mut Pending) {
        self.end_renewal(Some(name), pending);
        self.context.connector.clients.write().unwrap_or_else(PoisonError::into_inner).remove(name);
        pending.inventory.unwatched.insert(Arc::clone(name));
        let Some(member) = self.watched.remove(name) else { return };
        tracing::info!(cluster = &**name, "a member is no longer observed");
        let caches: Vec<_> = member.cluster.watches.iter().map(|watched| Arc::clone(&watched.cache)).collect();
        // Dropping the member stops its tasks, so its caches no longer change.
        drop(member);
        let objects = caches.iter().flat_map(|cache| lock(cache).drain()).collect();
        self.retained.insert(Arc::clone(name), RetainedObjects::new(objects));
        // The member's pending updates are dropped, because the retained objects include them. Its pending deletions
        // must still be sent.
        let is_in_member = |key: &ObjectKey| matches!(&key.scope, Scope::Member(cluster) if cluster == name);
        pending.observations.retain(|key, object| object.is_none() || !is_in_member(key));
    }

    /// Returns the removals of those `unwatched` members whose objects are retained.
    pub(super) fn removals(&self, unwatched: &BTreeSet<ClusterName>) -> Vec<(ClusterName, Removal)> {
        let removal = |name: &ClusterName| Some((Arc::clone(name), self.retained.get(name)?.removal.clone()));
        unwatched.iter().filter_map(removal).collect()
    }

    /// Drops the objects of the members whose removal is final.
    pub(super) fn drop_removed(&mut self) {
        self.retained.retain(|_, retained| !retained.removal.is_final());
    }

    pub(super) fn add_status_objects(&mut self, objects: Vec<StatusObject>) {
        self.status_objects.extend(objects);
    }

    /// Gives members that have never been read the Services and Ingresses that the statuses of record objects show.
    ///
    /// ServiceDNSRecords and IngressDNSRecords are listed at different times, so this can happen more than once per
    /// member.
    pub(super) fn seed_from_status(&mut self, pending: &mut Pending) {
        let mut seeded = BTreeSet::new();
        for (name, key, object) in std::mem::take(&mut self.status_objects) {
            let needs_seed = |member: &&Member| !member.known_before && member.settings().namespaces.is_empty();
            let Some(member) = self.watched.get(&name).filter(needs_seed) else { continue };
            let watched = member.cluster.watches.iter().find(|watched| watched.row.produces(key.kind));
            if watched.is_some_and(|watched| lock(&watched.cache).seed_from_status(&key, &object)) {
                pending.observations.insert(key, Some(object));
                seeded.insert(name);
            }
        }
        for name in seeded {
            tracing::warn!(
                cluster = &*name,
                "a member could not be read yet; its targets are taken from the statuses of records"
            );
            pending.mark_observed(&name);
        }
    }

    /// Handles a member's watch whose initial list has completed or failed.
    pub(super) fn watch_settled(&mut self, from: &SenderId, index: usize, pending: &mut Pending) {
        let Some((name, member)) = self.sender_of(from) else { return };
        if let Some(watched) = member.cluster.watches.get_mut(index) {
            watched.settle();
        }
        member.cluster.accept_absences(None);
        member.cluster.begin_endpoints();
        let is_synced = |kind| member.cluster.is_synced(kind);
        let is_read = is_synced(ResourceKind::Service)
            && (is_synced(ResourceKind::EndpointSlice) || is_synced(ResourceKind::Endpoints));
        if is_read && !member.observed {
            member.observed = true;
            pending.mark_observed(&name);
        }
        if has_listed_imports(&member.cluster) {
            pending.observe([Observation::imports_listed(&name)]);
        }
    }

    /// Handles a kind that a member does not serve. A member without EndpointSlices falls back to Endpoints.
    pub(super) fn kind_missing(&mut self, from: &SenderId, pending: &mut Pending) {
        let Some((_, member)) = self.sender_of(from) else { return };
        pending.has_progress |= member.cluster.accept_absences(from.index());
        if from.index().is_some_and(|index| member.cluster.confirm_missing(index).is_some()) {
            member.cluster.begin_endpoints();
        }
    }

    /// Makes the members that use these Secrets read them again.
    pub(super) fn secrets_changed(&self, names: &[String]) {
        for name in names {
            self.watched.values().for_each(|member| member.secret_changed(name));
        }
    }

    /// Probes the unready members at once. The batch with their results closes `done`.
    pub(super) fn renew_health(&mut self, done: mpsc::Sender<()>, pending: &mut Pending) {
        let unready = self.watched.iter().filter(|(_, member)| member.renew_health());
        self.renewing.extend(unready.map(|(name, _)| Arc::clone(name)));
        self.renewal_requests.push(done);
        self.end_renewal(None, pending);
    }

    /// Stops waiting for a member's probes. Once none are pending, the next batch completes the requests.
    pub(super) fn end_renewal(&mut self, member: Option<&ClusterName>, pending: &mut Pending) {
        self.renewing.retain(|name| Some(name) != member);
        if self.renewing.is_empty() {
            pending.renewals.append(&mut self.renewal_requests);
        }
    }
}
