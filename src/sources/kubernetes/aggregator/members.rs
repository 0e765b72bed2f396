//! Handles the removal of member clusters, and tracks the progress of the initial lists. A member's *entry* is the
//! object that registers it, such as a KubeFedCluster.
//!
//! ```text
//!   entry deleted ──► watches stop, objects are retained ──► the inventory report lists the cluster as unwatched
//!                                     │
//!                                     ├─ the entry returns ──► the objects stay until the member is listed again
//!                                     └─ after a day ──► the objects are dropped
//! ```
//!
//! The engine removes the objects of a cluster together with its entry, and may hold that deletion. The aggregator
//! therefore reports no deletions for them, and retains them to detect what is missing if the cluster returns.
//!
//! If a member has no saved objects and cannot be read before the first batch, its caches are *seeded* with objects
//! reconstructed from the statuses of ServiceDNSRecords and IngressDNSRecords.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, PoisonError},
};

use mcdns_api::StandingKind;
use mcdns_model::{ClusterName, Object, ObjectKey, Observation, Resource, ResourceKind, Scope};
use tokio::time::Instant;

use super::{Aggregator, RETENTION, RetainedObjects, SenderId, discovery::Phase};
use crate::kubernetes::{
    Progress,
    cache::lock,
    member::{Member, WatchState},
};

impl Aggregator {
    /// Stops watching a member, and retains its objects.
    pub(super) fn remove(&mut self, name: &ClusterName) {
        self.end_renewal(Some(name));
        self.writers.remove(name);
        self.nodes.remove(name);
        self.pending.verdicts.remove(name);
        self.with_verdict.remove(name);
        self.clients.write().unwrap_or_else(PoisonError::into_inner).remove(name);
        self.pending.inventory.unwatched.insert(Arc::clone(name));
        let Some(member) = self.members.remove(name) else { return };
        tracing::info!(cluster = &**name, "a member is no longer observed");
        let watches = member.cluster.watches.iter().map(|watched| Arc::clone(&watched.cache)).collect::<Vec<_>>();
        // Dropping the member stops its tasks, so its caches no longer change.
        drop(member);
        let known: BTreeMap<ObjectKey, Arc<Object>> = watches.iter().flat_map(|known| lock(known).drain()).collect();
        self.retained.insert(Arc::clone(name), RetainedObjects { objects: known, since: Instant::now() });
        // The member's pending updates are dropped, because the retained objects include them. Its pending deletions
        // must still be sent.
        let is_in_member = |key: &ObjectKey| matches!(&key.scope, Scope::Member(cluster) if cluster == name);
        self.pending.observations.retain(|key, object| object.is_none() || !is_in_member(key));
    }

    /// Drops retained objects that have expired. If no member remains, all are kept, because the deletion guard may
    /// still be holding back the deletion of all clusters.
    pub(super) fn expire_retained(&mut self) {
        if !self.members.is_empty() {
            self.retained.retain(|_, retained| retained.since.elapsed() < RETENTION);
        }
    }

    /// Returns which lists are complete.
    pub(super) fn progress(&self) -> Progress {
        let unlisted = |kind: &StandingKind| {
            // One watch covers both the annotations and the status of a Domain.
            let kind = if *kind == StandingKind::DomainStatus { StandingKind::DomainAnnotations } else { *kind };
            let mut watches = self.host.watches.iter().filter(|watched| watched.standing == Some(kind)).peekable();
            // The DNSEndpoints of external-dns's API group are watched only if configured. Without a watch they count
            // as unlisted, because mcdns may have written some under earlier settings.
            kind == StandingKind::ExternalDnsEndpoint && watches.peek().is_none()
                || watches.any(|watched| !watched.is_known())
        };
        // A member with unusable connection settings needs an operator, so it does not count as unread. It does count
        // if discovery is on, because discovered names cannot be reconstructed from record statuses.
        let unread = self.members.iter();
        let unread = unread
            .filter(|(_, member)| (!member.is_read() && member.client_error().is_none()) || member.has_unread_names());
        let discovered = self.discovery == Phase::Done;
        Progress {
            host: self.host.watches.iter().all(|watched| watched.is_known() || !watched.affects_all_records()),
            names: discovered && self.host.watches.iter().all(|watched| watched.is_known() || !watched.defines_names()),
            whole: discovered && self.host.watches.iter().all(WatchState::is_known),
            stands: StandingKind::ALL.into_iter().filter(|kind| !unlisted(kind)).collect(),
            unread: unread.map(|(name, _)| Arc::clone(name)).collect(),
        }
    }

    /// Seeds members that have never been read with objects derived from record statuses. Record kinds are listed at
    /// different times, so this can happen more than once per member.
    pub(super) fn seed_from_status(&mut self) {
        if self.host_ready_at.is_none() {
            return;
        }
        let mut seeded = BTreeSet::new();
        for (name, key, object) in std::mem::take(&mut self.status_objects) {
            let needs_seed = |member: &&Member| !member.known_before && member.settings().namespaces.is_empty();
            let Some(member) = self.members.get(&name).filter(needs_seed) else { continue };
            let watched = member.cluster.watches.iter().find(|watched| watched.row.produces(key.kind));
            if watched.is_some_and(|watched| lock(&watched.cache).seed_from_status(&key, &object)) {
                self.pending.observations.insert(key, Some(object));
                seeded.insert(name);
            }
        }
        for name in seeded {
            tracing::warn!(
                cluster = &*name,
                "a member could not be read yet; its targets are taken from the statuses of records"
            );
            let object = Arc::new(Object::new(Resource::Member));
            self.pending.observations.insert(ObjectKey::observed_member(&name), Some(object));
        }
    }

    pub(super) fn settled(&mut self, from: &SenderId) {
        let Some(index) = from.index() else { return };
        if from.member.is_none() {
            let Some(watched) = self.host.watches.get_mut(index) else { return };
            watched.settle();
            if watched.kind == ResourceKind::Cluster && watched.stats.is_synced() {
                // Reports the clusters that have retained objects but no entry, including those deleted while mcdns was
                // not running.
                let unlisted = self.retained.keys().filter(|name| self.inventories.chosen(name).is_none());
                self.pending.inventory.unwatched.extend(unlisted.cloned());
            }
            self.update_host_readiness(None);
            return;
        }
        let Some((name, member)) = self.member(from) else { return };
        if let Some(watched) = member.cluster.watches.get_mut(index) {
            watched.settle();
        }
        member.cluster.accept_absences(None);
        member.cluster.begin_endpoints();
        let is_synced = |kind| member.cluster.is_synced(kind);
        let read = is_synced(ResourceKind::Service)
            && (is_synced(ResourceKind::EndpointSlice) || is_synced(ResourceKind::Endpoints));
        let listed = super::discovery::has_listed_imports(&member.cluster).then(|| Observation::imports_listed(&name));
        if read && !std::mem::replace(&mut member.observed, true) {
            let object = Arc::new(Object::new(Resource::Member));
            self.pending.observations.insert(ObjectKey::observed_member(&name), Some(object));
        }
        self.pending.observations.extend(listed.map(|listed| (listed.key, listed.object)));
    }

    /// Records when the required kinds of the host are known. `missing` is a watch that has just found its kind
    /// missing.
    fn update_host_readiness(&mut self, missing: Option<usize>) {
        self.has_progress |= self.host.accept_absences(missing);
        if self.host_ready_at.is_none() && self.host.can_answer() {
            self.host_ready_at = Some(Instant::now());
        }
    }

    /// Handles a kind that the API server does not serve, once that is certain. A member without EndpointSlices falls
    /// back to Endpoints. In the host, the saved objects of the kind are deleted, because its CRD was uninstalled.
    pub(super) fn missing(&mut self, from: &SenderId) {
        if from.member.is_none() {
            self.update_host_readiness(from.index());
            let Some(watched) = from.index().and_then(|index| self.host.confirm_missing(index)) else { return };
            let mut cache = lock(&watched.cache);
            for (key, _) in cache.drain() {
                self.pending.inventory.without_crd.extend(cache.has_lost_crd.then(|| key.clone()));
                self.pending.observations.insert(key, None);
            }
        } else if let Some((_, member)) = self.member(from) {
            let has_progress = member.cluster.accept_absences(from.index());
            if from.index().is_some_and(|index| member.cluster.confirm_missing(index).is_some()) {
                member.cluster.begin_endpoints();
            }
            self.has_progress |= has_progress;
        }
    }

    /// Reports all clusters, even unchanged ones, when the watch of KubeFedClusters recovers. The engine then drops the
    /// cordons that an operator set directly on this replica while the host was unreachable.
    pub(super) fn watch_recovered(&mut self, from: &SenderId) {
        let watched = from.index().and_then(|index| self.host.watches.get(index)).filter(|_| from.member.is_none());
        if watched.is_some_and(|watched| watched.kind == ResourceKind::Cluster) {
            self.pending.inventory.reported.extend(self.entries.keys().cloned());
        }
    }
}
