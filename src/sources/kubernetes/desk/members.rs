//! How members are added and removed.
//!
//! ```text
//!   KubeFedCluster gone ──► watches end, their objects are kept ──► the engine is told that the cluster left
//!                                     │
//!                                     ├─ it is back, the loss may still be held ──► adopted, until it is listed
//!                                     └─ a day later ──► forgotten
//! ```
//!
//! Whether the answers of a cluster disappear with it is not decided here: its objects share the fate of its
//! KubeFedCluster, whose loss may be held. So nothing is reported about the objects, and what is known of them is kept
//! as long as it may be needed to find out what has disappeared.
//!
//! If a member cannot be read in time for the first answers and was not known before, it is assumed to contain what the
//! statuses of records say, until it has been read.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, PoisonError},
    time::Instant,
};

use mcdns_api::StandingKind;
use mcdns_model::{ClusterName, Object, ObjectKey, Observation, Resource, ResourceKind, Scope};

use super::{Desk, From, Left, REMEMBERED, discovery::Stage};
use crate::kubernetes::{
    Progress,
    known::lock,
    member::{Member, Watched},
};

impl Desk {
    /// Handles the loss of a KubeFedCluster: its member is no longer watched.
    pub(super) fn remove(&mut self, name: &ClusterName) {
        self.writers.remove(name);
        self.nodes.remove(name);
        self.pending.verdicts.remove(name);
        self.judged.remove(name);
        self.clients.write().unwrap_or_else(PoisonError::into_inner).remove(name);
        self.pending.inventory.unwatched.insert(Arc::clone(name));
        let Some(member) = self.members.remove(name) else { return };
        tracing::info!(cluster = &**name, "a member is no longer observed");
        let watches = member.cluster.watches.iter().map(|watched| Arc::clone(&watched.known)).collect::<Vec<_>>();
        // Ends its tasks, so that nothing is added from here on.
        drop(member);
        let known: BTreeMap<ObjectKey, Arc<Object>> = watches.iter().flat_map(|known| lock(known).drain()).collect();
        self.left.insert(Arc::clone(name), Left { objects: known, since: Instant::now() });
        // Unreported changes are included in that; objects that were already gone stay gone.
        let of_it = |key: &ObjectKey| matches!(&key.scope, Scope::Member(cluster) if cluster == name);
        self.pending.observations.retain(|key, object| object.is_none() || !of_it(key));
    }

    /// Forgets the objects of clusters that left long ago, unless all clusters did: that loss is still held.
    pub(super) fn forget_left(&mut self) {
        if !self.members.is_empty() {
            self.left.retain(|_, left| left.since.elapsed() < REMEMBERED);
        }
    }

    /// How much has been read.
    pub(super) fn progress(&self) -> Progress {
        let unlisted = |kind: &StandingKind| {
            // A Domain has two parts that are written.
            let kind = if *kind == StandingKind::DomainStatus { StandingKind::DomainAnnotations } else { *kind };
            self.host.watches.iter().any(|watched| watched.standing == Some(kind) && !watched.is_known())
        };
        // A member that cannot even be asked is not waited for: only a person can change that. But no status of a
        // record stands in for its discovered names.
        let unread = self.members.iter();
        let unread =
            unread.filter(|(_, member)| (!member.is_read() && member.unasked().is_none()) || member.has_unread_names());
        let discovered = self.discovery == Stage::Done;
        Progress {
            host: self.host.watches.iter().all(|watched| watched.is_known() || !watched.is_behind_records()),
            names: discovered && self.host.watches.iter().all(|watched| watched.is_known() || !watched.gives_names()),
            whole: discovered && self.host.watches.iter().all(Watched::is_known),
            stands: StandingKind::ALL.into_iter().filter(|kind| !unlisted(kind)).collect(),
            unread: unread.map(|(name, _)| Arc::clone(name)).collect(),
        }
    }

    /// Fills members that could not be read, now or before, with what the statuses of records say about them. Kinds of
    /// records may be listed at different times, so a member may be filled more than once.
    pub(super) fn recall(&mut self) {
        if self.answerable.is_none() {
            return;
        }
        let mut recalled = BTreeSet::new();
        for (name, key, object) in std::mem::take(&mut self.held) {
            let is_recalled = |member: &&Member| !member.known_before && member.reach().namespaces.is_empty();
            let Some(member) = self.members.get(&name).filter(is_recalled) else { continue };
            let watched = member.cluster.watches.iter().find(|watched| watched.row.gives(key.kind));
            if watched.is_some_and(|watched| lock(&watched.known).recall(&key, &object)) {
                self.pending.observations.insert(key, Some(object));
                recalled.insert(name);
            }
        }
        for name in recalled {
            tracing::warn!(
                cluster = &*name,
                "a member could not be read yet; its targets are taken from the statuses of records"
            );
            let object = Arc::new(Object::new(Resource::Member));
            self.pending.observations.insert(ObjectKey::observed_member(&name), Some(object));
        }
    }

    pub(super) fn settled(&mut self, from: &From) {
        if from.member.is_none() {
            let Some(watched) = self.host.watches.get_mut(from.index) else { return };
            watched.settle();
            if watched.kind == ResourceKind::Cluster && watched.meter.is_synced() {
                // Members whose KubeFedCluster disappeared while mcdns was not running, and those that left before.
                let unlisted = self.left.keys().filter(|name| self.inventories.chosen(name).is_none());
                self.pending.inventory.unwatched.extend(unlisted.cloned());
            }
            self.review_host(None);
            return;
        }
        let Some((name, member)) = self.member(from) else { return };
        if let Some(watched) = member.cluster.watches.get_mut(from.index) {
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

    /// Notes when enough is known of the host. `missing` is a watch that has just found its kind missing.
    fn review_host(&mut self, missing: Option<usize>) {
        self.has_progress |= self.host.accept_absences(missing);
        if self.answerable.is_none() && self.host.can_answer() {
            self.answerable = Some(Instant::now());
        }
    }

    /// A kind is missing. Where that is certain, a member does without slices, and what a state directory has of KubeFed's
    /// kinds is gone: KubeFed was uninstalled meanwhile.
    pub(super) fn missing(&mut self, from: &From) {
        if from.member.is_none() {
            self.review_host(Some(from.index));
            let gone = self.host.confirm_missing(from.index).map(|watched| lock(&watched.known).drain());
            self.pending.observations.extend(gone.into_iter().flatten().map(|(key, _)| (key, None)));
        } else if let Some((_, member)) = self.member(from) {
            let has_progress = member.cluster.accept_absences(Some(from.index));
            if member.cluster.confirm_missing(from.index).is_some() {
                member.cluster.begin_endpoints();
            }
            self.has_progress |= has_progress;
        }
    }

    /// The host can be read again. What it says of clusters counts even if nothing has changed: it overrules what was
    /// requested from this replica alone while the host was unreachable.
    pub(super) fn heard_again(&mut self, from: &From) {
        let watched = self.host.watches.get(from.index).filter(|_| from.member.is_none());
        if watched.is_some_and(|watched| watched.kind == ResourceKind::Cluster) {
            self.pending.inventory.reported.extend(self.written.keys().cloned());
        }
    }
}
