//! Keeps deleted Drains from returning with a restore.
//!
//! One tombstone covers all Drains that a host has had under one name, so servers can keep it until that site is unlinked.
//! The site itself recognises a copy that it covers, and issues the order that removes it.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_engine::Engine;
use mcdns_model::{
    ObjectKey, Observation, ResourceKind, Timestamp,
    site::{
        SiteName,
        operations::{Deletion, Key, Order, Statement, Subject},
    },
};

use super::{Operations, replace};

/// The seconds until a missing Drain counts as deleted. If it was lost with its namespace or host, the Sites go meanwhile.
const DELAY: i64 = 10;

/// The Drains that the hosts of all servers have had.
#[derive(Debug, Default)]
pub(super) struct Deletions {
    local: BTreeMap<Arc<str>, LocalDrain>,
    /// The last copy of each Drain in this host, until it has a tombstone.
    last: BTreeMap<Arc<str>, LastCopy>,
    /// The own report has been searched for Drains that were deleted before this process began.
    has_searched: bool,
    pub(super) tombstones: BTreeMap<(SiteName, Arc<str>), Deletion>,
}

#[derive(Debug)]
struct LocalDrain {
    uid: Arc<str>,
    created: Option<Timestamp>,
    is_restored: bool,
}

#[derive(Debug)]
struct LastCopy {
    /// `None` if this process has never seen it. It may then be merely invalid, and an edit must bring it back.
    uid: Option<Arc<str>>,
    tombstone: Deletion,
    /// Set at the leader while it is missing.
    due: Option<Timestamp>,
}

impl Deletions {
    /// Notes that the missing Drains were lost rather than deleted.
    pub(super) fn note_loss(&mut self) {
        self.last.clear();
        self.has_searched = true;
    }
}

impl Operations {
    /// Reads the Drains of this host, before the copies in force replace them.
    pub(crate) fn observe_drains(&mut self, namespace: &str, observations: &[Observation]) {
        let is_drain = |key: &ObjectKey| key.kind == ResourceKind::Drain && key.is_shared(namespace);
        for Observation { key, object } in observations.iter().filter(|one| is_drain(&one.key)) {
            let before = self.deletions.local.remove(&key.name);
            let Some((uid, object)) = object.as_ref().and_then(|one| Some((one.uid.clone()?, one))) else { continue };
            let is_restored = before.is_some_and(|before| before.is_restored && before.uid == uid)
                || observations.iter().filter_map(Observation::restored).any(|one| one.uid == object.uid);
            self.deletions.local.insert(key.name.clone(), LocalDrain { uid, created: object.created, is_restored });
            self.is_dirty = true;
        }
    }

    /// When [`Self::review`] is needed at the latest.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.deletions.last.values().filter_map(|copy| copy.due).min()
    }

    /// Keeps the newest tombstones, and removes the Drains in this host that they cover.
    pub(super) fn merge_deletions(&mut self) {
        let mut merged = self.deletions.tombstones.clone();
        for entry in self.received.values().flatten() {
            if let (Key::Deletion(site, name), Statement::Deletion(stated)) = entry {
                let known = merged.entry((site.clone(), name.clone())).or_insert(*stated);
                *known = (*known).max(*stated);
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
            // Saved state has the creation time of the oldest copy at any site.
            let Some(tombstone) = tombstone.filter(|one| version <= one.version && (*is_restored || self.is_synced))
            else {
                continue;
            };
            if *is_restored || *created <= tombstone.created {
                covered.push((uid.clone(), tombstone.version));
            } else {
                // It was created anew with an old stamp, as `unlink` does. A restore must be able to bring it back.
                *tombstone =
                    Deletion { created: created.map(|at| Timestamp(at.0 - 1)), version: version.saturating_sub(1) };
            }
        }
        let changed = replace(&mut self.deletions.tombstones, merged);
        self.changed.extend(changed.into_iter().map(|(site, name)| Key::Deletion(site, name)));
        for (uid, version) in covered {
            self.remove_copy(uid, version);
        }
    }

    /// Lets the leader write the tombstones that are due.
    pub(super) fn review_deletions(&mut self, engine: &Engine, leads: bool, now: Timestamp) {
        let (own, Deletions { local, last, has_searched, tombstones }) = (&self.context.own, &mut self.deletions);
        if self.is_synced && !std::mem::replace(has_searched, true) {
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
            // Saved state keeps a Drain that cannot be read, and a file hides one.
            let kept =
                engine.existing_object(&ObjectKey::host(ResourceKind::Drain, &engine.options().system_namespace, name));
            let is_missing = !local.contains_key(name) && kept.is_none_or(|object| object.is_remote());
            let known = tombstones.get(&key).copied();
            let counts =
                is_missing && leads && self.is_synced && !engine.awaits_restore() && !engine.has_pending_deletions();
            copy.due = counts.then(|| copy.due.unwrap_or_else(|| now.plus_seconds(DELAY)));
            if copy.due.is_none_or(|due| due > now) {
                return !is_missing || known < Some(copy.tombstone);
            }
            let (Deletion { created, version }, known) = (copy.tombstone, known.unwrap_or_default());
            tombstones
                .insert(key, Deletion { created: created.max(known.created), version: version.max(known.version) });
            deleted.push((Key::Deletion(own.clone(), name.clone()), copy.uid.clone()));
            false
        });
        for (key, uid) in deleted {
            self.changed.insert(key);
            // The other servers can apply this without the restored site's help.
            if let Some(uid) = uid {
                self.remove_copy(uid, now.0);
            }
            self.is_dirty = true;
        }
    }

    fn remove_copy(&mut self, uid: Arc<str>, version: i64) {
        if !self.has_removal(&uid) {
            let subject = Subject::Removal(uid);
            self.changed.insert(Key::Order(subject.clone()));
            self.orders.insert(subject.clone(), Order { subject, version, reason: None, is_settled: false });
        }
    }
}
