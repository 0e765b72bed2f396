//! Keeps a restore from bringing back a deleted Drain, which would move traffic again.
//!
//! When a Drain is deleted, the leader writes a *tombstone*, a record of the deletion, to the report that it sends to
//! the linked sites. One tombstone covers all earlier Drains of that name in that host, so servers can afford to keep
//! it until the site is unlinked. If a site finds a local Drain that a tombstone covers, it issues an *order*, which
//! makes all servers ignore that Drain until the leader has deleted it.

use std::sync::Arc;

use mcdns_engine::Engine;
use mcdns_model::{
    ObjectKey, Observation, ResourceKind, Timestamp,
    collections::SortedMap,
    site::{
        SiteName,
        operations::{Deletion, Key, Order, Statement, Subject},
    },
};

use super::{Operations, replace};

/// How long a Drain must be missing to count as deleted. If it was lost with its namespace or host, the Site objects
/// disappear within this time too, and no tombstone is written.
const TOMBSTONE_DELAY_SECONDS: i64 = 10;

/// This host's Drains, and the tombstones of all servers.
#[derive(Debug, Default)]
pub(super) struct DrainDeletions {
    local: SortedMap<Arc<str>, LocalDrain>,
    /// The last copy of each Drain in this host, until it has a tombstone.
    last: SortedMap<Arc<str>, LastCopy>,
    /// This site's report has been searched for Drains that were deleted before this process started.
    has_checked_report: bool,
    pub(super) tombstones: SortedMap<(SiteName, Arc<str>), Deletion>,
}

#[derive(Debug)]
struct LocalDrain {
    uid: Arc<str>,
    created: Option<Timestamp>,
    is_restored: bool,
}

#[derive(Debug)]
struct LastCopy {
    /// `None` if this process has never seen the Drain. It may exist but be invalid, so no order may remove it.
    uid: Option<Arc<str>>,
    tombstone: Deletion,
    /// When the leader writes the tombstone. It is set only while the Drain is missing.
    due: Option<Timestamp>,
}

impl DrainDeletions {
    /// Records that the missing Drains were lost, so that they get no tombstones.
    pub(super) fn note_loss(&mut self) {
        self.last.clear();
        self.has_checked_report = true;
    }
}

impl Operations {
    /// Records this host's Drains. Call it before newer copies from other sites replace them in `observations`.
    pub(crate) fn observe_drains(&mut self, namespace: &str, observations: &[Observation]) {
        let is_drain = |key: &ObjectKey| key.kind == ResourceKind::Drain && key.is_shared(namespace);
        for Observation { key, object } in observations.iter().filter(|observation| is_drain(&observation.key)) {
            let before = self.deletions.local.remove(&key.name);
            let Some((uid, object)) = object.as_ref().and_then(|object| Some((object.uid.clone()?, object))) else {
                continue;
            };
            let is_restored = before.is_some_and(|before| before.is_restored && before.uid == uid)
                || observations.iter().filter_map(Observation::restored).any(|restored| restored.uid == object.uid);
            self.deletions.local.insert(key.name.clone(), LocalDrain { uid, created: object.created, is_restored });
            self.is_dirty = true;
        }
    }

    /// The next time at which a tombstone is due.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.deletions.last.values().filter_map(|copy| copy.due).min()
    }

    /// Keeps the newest tombstones, and removes the Drains in this host that they cover.
    pub(super) fn merge_deletions(&mut self) {
        let mut merged = self.deletions.tombstones.clone();
        for entry in self.received.values().flatten() {
            if let (Key::Deletion(site, name), Statement::Deletion(reported)) = entry {
                let known = merged.entry((site.clone(), name.clone())).or_insert(*reported);
                *known = (*known).max(*reported);
            }
        }
        merged.retain(|(site, _), _| self.context.servers.contains_key(site));
        let mut covered = Vec::new();
        for (name, LocalDrain { uid, created, is_restored }) in &self.deletions.local {
            let Some(&version) = self.context.revisions.get(uid) else { continue };
            let copy =
                LastCopy { uid: Some(uid.clone()), tombstone: Deletion { created: *created, version }, due: None };
            self.deletions.last.insert(name.clone(), copy);
            let tombstone = merged.get_mut(&(self.context.own.clone(), name.clone()));
            // Wait for the initial sync, because saved state has the creation time of the oldest copy at any site.
            let Some(tombstone) =
                tombstone.filter(|tombstone| version <= tombstone.version && (*is_restored || self.is_synced))
            else {
                continue;
            };
            if *is_restored || *created <= tombstone.created {
                covered.push((uid.clone(), tombstone.version));
            } else {
                // The Drain was recreated with an old version in its annotation, as `mcdns unlink` does. Lower the
                // tombstone, so that it does not cover a later restore of this Drain.
                *tombstone =
                    Deletion { created: created.map(|at| Timestamp(at.0 - 1)), version: version.saturating_sub(1) };
            }
        }
        let changed = replace(&mut self.deletions.tombstones, merged);
        self.changed.extend(changed.into_iter().map(|(site, name)| Key::Deletion(site, name)));
        for (uid, version) in covered {
            self.order_removal(uid, version);
        }
    }

    /// Writes the tombstones that are due, if this replica is the leader.
    pub(super) fn review_deletions(&mut self, engine: &Engine, leads: bool, now: Timestamp) {
        let own = &self.context.own;
        let DrainDeletions { local, last, has_checked_report, tombstones } = &mut self.deletions;
        if self.is_synced && !std::mem::replace(has_checked_report, true) {
            for entry in self.received.get(own).into_iter().flatten() {
                if let (Key::Drain(name), Statement::Drain(progress)) = entry
                    && progress.schedule.copies.contains_key(own)
                    && let Some(&version) = progress.schedule.revisions.last()
                {
                    let tombstone = Deletion { created: Some(now), version };
                    last.entry(name.clone()).or_insert(LastCopy { uid: None, tombstone, due: None });
                }
            }
        }
        let mut deleted = Vec::new();
        last.retain(|name, copy| {
            let key = (own.clone(), name.clone());
            // A Drain is not missing if it is unreadable and kept from saved state, or if a file overrides it.
            let kept = engine.guard().existing_object(&ObjectKey::host(
                ResourceKind::Drain,
                &engine.facts().options().system_namespace,
                name,
            ));
            let is_missing = !local.contains_key(name) && kept.is_none_or(|object| object.is_remote());
            let known = tombstones.get(&key).copied();
            let may_be_deleted = is_missing
                && leads
                && self.is_synced
                && !engine.guard().awaits_restore()
                && !engine.guard().has_pending_deletions();
            copy.due = may_be_deleted.then(|| copy.due.unwrap_or_else(|| now.plus_seconds(TOMBSTONE_DELAY_SECONDS)));
            if copy.due.is_none_or(|due| due > now) {
                return !is_missing || known < Some(copy.tombstone);
            }
            let Deletion { created, version } = copy.tombstone;
            let known = known.unwrap_or_default();
            tombstones
                .insert(key, Deletion { created: created.max(known.created), version: version.max(known.version) });
            deleted.push((Key::Deletion(own.clone(), name.clone()), copy.uid.clone()));
            false
        });
        for (key, uid) in deleted {
            self.changed.insert(key);
            // With this order, the other servers ignore a restored Drain without waiting for the restored site.
            if let Some(uid) = uid {
                self.order_removal(uid, now.0);
            }
            self.is_dirty = true;
        }
    }

    fn order_removal(&mut self, uid: Arc<str>, version: i64) {
        if !self.has_removal(&uid) {
            let subject = Subject::Removal(uid);
            self.changed.insert(Key::Order(subject.clone()));
            self.orders.insert(subject.clone(), Order { subject, version, reason: None, is_applied: false });
        }
    }
}
