//! Makes the deletion guards of all servers agree about configuration objects.
//!
//! A deletion guard holds mass deletions. Each linked site may have its own *copy* of a configuration object, and lists
//! it in the report that it sends to the others. After an outage, a server finds many objects missing, and cannot tell
//! ordinary deletions from an accident. Each server therefore reports three lists of deleted copies:
//!
//! | List | Meaning | Other servers |
//! |---|---|---|
//! | final | the guard at the copy's own site accepted the deletion, or its hold ended | delete the object |
//! | held | the server holds the deletion | hold it too |
//! | settling | the guard at the copy's own site has not decided yet (`deletionGuard.settle`) | wait |
//!
//! All servers repeat the final deletions in their reports, because a rebuilt site would forget them.

use std::{collections::BTreeSet, mem::take, sync::Arc};

use mcdns_engine::{Engine, PeerDeletions, PeerInputs, Update};
use mcdns_model::{
    ObjectKey,
    collections::{CollectBTree as _, SortedMap, SortedSet},
    site::{
        Contact, SiteName, Statement, StatementKey, config,
        facts::{self, CopyId, Key},
    },
};

use super::hash;
use crate::Roster;

/// The limit of copies in one list, so that the list fits into one SiteReport object. Each server's own guard decides
/// about unlisted copies.
const MAX_LISTED: usize = 10_000;

/// The checksum and the copies of each hold.
type Holds = Vec<(String, SortedSet<CopyId>)>;

#[derive(Debug, Default)]
pub(crate) struct ConfigDeletions {
    /// The copies of each object in effect, ordered by their last change. Deleted copies stay until the object is
    /// removed.
    copies: SortedMap<ObjectKey, Vec<KnownCopy>>,
    /// The objects of which a copy was deleted since the last [`ConfigDeletions::resolve`].
    with_deleted_copy: BTreeSet<ObjectKey>,
    /// The copies that this site's report lists as held, as a map from the hash of the object's key to the hash of the
    /// copy's UID. A new Pod has no other source for these UIDs.
    recovered: SortedMap<u32, u32>,
    /// Increases with each change of the final deletions.
    revision: u64,
    /// The newest final deletions, oldest first.
    final_deletions: Arc<Vec<CopyId>>,
    /// Deletions that only this server accepted. They are not final, because this server may have seen only part of a
    /// loss that another server holds.
    unconfirmed: Vec<CopyId>,
    holds: Holds,
    /// The value of the engine's change counter for holds when `holds` was computed; `None` if it must be computed
    /// again.
    holds_revision: Option<u64>,
    /// The deletions of this site's copies about which its guard has not decided yet.
    settling: SortedSet<CopyId>,
    /// The undecided deletions of each other server that has any.
    peers_settling: SortedMap<SiteName, SortedSet<CopyId>>,
    /// The final deletions and the holds of each other server.
    peers: SortedMap<SiteName, (SortedSet<CopyId>, Holds)>,
    /// The checksums of other servers' holds that a release at this server also ends.
    releases: BTreeSet<String>,
    pub(super) changed: SortedSet<Key>,
    pub(super) is_due: bool,
}

/// A copy of a configuration object that a server has reported.
#[derive(Debug)]
struct KnownCopy {
    site: SiteName,
    uid_hash: u32,
    /// The copy is in this site's host.
    is_own: bool,
    /// Its site's report no longer has it.
    is_deleted: bool,
}

impl ConfigDeletions {
    /// Records the copies and the lists of deleted copies that have changed in a server's report.
    pub(crate) fn receive(
        &mut self,
        site: &SiteName,
        is_own: bool,
        changes: &[(StatementKey, Option<Arc<Statement>>)],
    ) {
        for (key, statement) in changes {
            match (key, statement.as_deref()) {
                (StatementKey::Config(config::Key::Object(key)), statement) => {
                    let copy = match statement {
                        Some(Statement::Config(config::Statement::Object(object))) => object.copy.as_ref(),
                        _ => None,
                    };
                    let copies = self.copies.entry(key.clone()).or_default();
                    let known = copies.extract_if(.., |known| known.site == *site).next();
                    let known = known.map(|known| KnownCopy { is_deleted: true, ..known });
                    let uid_hash = copy.map(|copy| hash(&copy.content.object.uid));
                    let new = |uid_hash| KnownCopy { site: site.clone(), uid_hash, is_own, is_deleted: false };
                    copies.extend(uid_hash.map(new).or(known));
                    if copy.is_none() {
                        self.with_deleted_copy.insert(key.clone());
                        self.is_due = true;
                    }
                }
                (StatementKey::Fact(_), Some(Statement::Fact(statement))) if is_own => self.recover(statement),
                (StatementKey::Fact(Key::Settling), statement) if !is_own => {
                    match statement {
                        Some(Statement::Fact(facts::Statement::Settling(ids))) => {
                            self.peers_settling.insert(site.clone(), ids.clone())
                        }
                        _ => self.peers_settling.remove(site),
                    };
                    self.is_due = true;
                }
                (StatementKey::Fact(key @ (Key::Removals | Key::Holds)), statement) if !is_own => {
                    let (removed, holds) = self.peers.entry(site.clone()).or_default();
                    match statement {
                        Some(Statement::Fact(facts::Statement::Removals { recent, .. })) => {
                            *removed = recent.iter().copied().collect();
                        }
                        Some(Statement::Fact(facts::Statement::Holds(reported))) => holds.clone_from(reported),
                        _ if *key == Key::Removals => removed.clear(),
                        _ => holds.clear(),
                    }
                    self.is_due = true;
                }
                _ => {}
            }
        }
    }

    /// Adds the other servers' decisions about pending deletions to `changes`.
    pub(super) fn resolve(&mut self, roster: &Roster, engine: &Engine, changes: &mut PeerInputs) {
        if !take(&mut self.is_due) && self.peers_settling.is_empty() {
            return;
        }
        changes.releases.append(&mut self.releases);
        let (confirmed, unconfirmed) =
            take(&mut self.unconfirmed).into_iter().partition(|id| self.is_final_at_peer(*id));
        self.unconfirmed = unconfirmed;
        self.add_final(confirmed);
        let mut keys: BTreeSet<ObjectKey> = engine.guard().pending_deletions().cloned().collect_btree();
        for key in take(&mut self.with_deleted_copy) {
            if engine.guard().existing_object(&key).is_some() {
                keys.insert(key);
            } else if !keys.contains(&key) {
                self.copies.remove(&key);
            }
        }
        let confirmed =
            keys.extract_if(.., |key| self.copy_id(key).is_some_and(|id| self.is_final_at_peer(id))).collect_btree();
        let running = roster.servers().filter(|(_, peer)| peer.contact == Contact::Heard);
        let settling: SortedSet<_> = running.filter_map(|(site, _)| self.peers_settling.get(site)).flatten().collect();
        let waiting = keys.iter().filter(|key| self.copy_ids(key).any(|id| settling.contains(&id)));
        let undecided = waiting.cloned().collect_btree();
        let holds: Vec<_> = self.peer_holds().filter(|(checksum, _)| !changes.is_released(engine, checksum)).collect();
        keys.retain(|key| self.copy_ids(key).any(|id| holds.iter().any(|(_, held)| held.contains(&id))));
        changes.deletions = Some(PeerDeletions { confirmed, held: keys, undecided });
    }

    /// Updates this server's three lists after a step of the engine.
    pub(super) fn review(&mut self, engine: &Engine, update: &Update) {
        let namespace = &engine.facts().options().system_namespace;
        let mut removed = Vec::new();
        let mut existing = SortedSet::new();
        for observation in update.accepted.iter().filter(|observation| observation.key.is_shared(namespace)) {
            if engine.guard().existing_object(&observation.key).is_some() {
                existing.insert(hash(&observation.key));
            } else if observation.object.is_none()
                && let Some(id) = self.copy_id(&observation.key)
            {
                self.recovered.remove(&id.0);
                let copies = self.copies.remove(&observation.key).unwrap_or_default();
                let ids: SortedSet<_> = copies.iter().map(|copy| (id.0, copy.uid_hash)).chain([id]).collect();
                let is_final = copies.iter().any(|copy| copy.is_own)
                    || self.holds.iter().any(|(_, held)| !held.is_disjoint(&ids))
                    || self.is_final_at_peer(id);
                if is_final { removed.extend(ids) } else { self.unconfirmed.extend(ids) }
            }
        }
        keep_newest(&mut self.unconfirmed);
        self.add_final(removed);
        if !existing.is_empty() {
            self.forget_deletions(&existing);
        }
        if self.holds_revision.replace(engine.guard().holds_revision()) != self.holds_revision {
            self.review_holds(engine);
        }
        let is_own = |key: &&ObjectKey| self.copies.get(*key).is_some_and(|all| all.iter().any(|copy| copy.is_own));
        let settling = engine
            .guard()
            .settling_deletions()
            .filter(is_own)
            .filter_map(|key| self.copy_id(key))
            .take(MAX_LISTED)
            .collect();
        if std::mem::replace(&mut self.settling, settling) != self.settling {
            self.changed.insert(Key::Settling);
        }
    }

    pub(super) fn settling_statement(&self) -> Option<facts::Statement> {
        (!self.settling.is_empty()).then(|| facts::Statement::Settling(self.settling.clone()))
    }

    pub(super) fn final_statement(&self) -> Option<facts::Statement> {
        let revision = self.revision;
        let recent = Arc::clone(&self.final_deletions);
        (revision > 0).then_some(facts::Statement::Removals { revision, recent })
    }

    pub(super) fn holds_statement(&self) -> Option<facts::Statement> {
        (!self.holds.is_empty()).then(|| facts::Statement::Holds(self.holds.clone()))
    }

    /// Restores the lists from this site's report, which another replica or an earlier process wrote.
    fn recover(&mut self, statement: &facts::Statement) {
        match statement {
            facts::Statement::Removals { revision, recent } if *revision > self.revision => {
                self.revision = *revision;
                self.final_deletions = Arc::clone(recent);
                self.changed.insert(Key::Removals);
            }
            facts::Statement::Settling(ids) if *ids != self.settling => _ = self.changed.insert(Key::Settling),
            facts::Statement::Holds(holds) if *holds != self.holds => {
                self.recovered.extend(holds.iter().flat_map(|(_, held)| held).copied());
                self.holds_revision = None;
            }
            _ => {}
        }
    }

    fn review_holds(&mut self, engine: &Engine) {
        let holds = engine.guard().objects_by_hold().into_iter().filter_map(|(checksum, keys)| {
            let keys = keys.into_iter().filter(|key| key.is_shared(&engine.facts().options().system_namespace));
            let held: SortedSet<_> = keys.filter_map(|key| self.copy_id(key)).take(MAX_LISTED).collect();
            (!held.is_empty()).then(|| (checksum.to_owned(), held))
        });
        let holds: Holds = holds.collect();
        if holds == self.holds {
            return;
        }
        for (checksum, ended) in std::mem::replace(&mut self.holds, holds) {
            if engine.guard().is_released(&checksum) {
                // Holds that share a copy concern the same loss, even if each server saw a different part of it.
                let same = self.peer_holds().filter(|(_, held)| !held.is_disjoint(&ended));
                let same: Vec<_> = same.map(|(checksum, _)| checksum.clone()).collect();
                self.releases.extend(same);
            }
        }
        self.changed.insert(Key::Holds);
        self.is_due = true;
    }

    /// Identifies all known copies of an object. Servers may see their deletions in different orders.
    fn copy_ids(&self, key: &ObjectKey) -> impl Iterator<Item = CopyId> {
        let hash = hash(key);
        self.copies.get(key).into_iter().flatten().map(move |copy| (hash, copy.uid_hash)).chain(self.copy_id(key))
    }

    /// Identifies the copy of an object that is deleted last. A local deletion reaches this site's report only later,
    /// so a copy that is still reported takes precedence over the most recently changed one.
    fn copy_id(&self, key: &ObjectKey) -> Option<CopyId> {
        let last = self.copies.get(key).into_iter().flatten().max_by_key(|copy| !copy.is_deleted);
        let hash = hash(key);
        Some((hash, *last.map(|copy| &copy.uid_hash).or_else(|| self.recovered.get(&hash))?))
    }

    fn is_final_at_peer(&self, id: CopyId) -> bool {
        self.peers.values().any(|(removed, _)| removed.contains(&id))
    }

    fn peer_holds(&self) -> impl Iterator<Item = &(String, SortedSet<CopyId>)> {
        self.peers.values().flat_map(|(_, holds)| holds)
    }

    fn add_final(&mut self, removed: Vec<CopyId>) {
        if !removed.is_empty() {
            let recent = self.final_mut();
            recent.extend(removed);
            keep_newest(recent);
        }
    }

    /// Drops the deletions of objects that exist again. Otherwise a later loss of these objects would not be held.
    fn forget_deletions(&mut self, existing: &SortedSet<u32>) {
        self.recovered.retain(|key, _| !existing.contains(key));
        self.unconfirmed.retain(|(key, _)| !existing.contains(key));
        if self.final_deletions.iter().any(|(key, _)| existing.contains(key)) {
            self.final_mut().retain(|(key, _)| !existing.contains(key));
        }
    }

    /// Returns the final deletions for the caller to modify, and starts a new revision.
    fn final_mut(&mut self) -> &mut Vec<CopyId> {
        self.revision = self.revision.saturating_add(1);
        self.changed.insert(Key::Removals);
        Arc::make_mut(&mut self.final_deletions)
    }
}

fn keep_newest(copies: &mut Vec<CopyId>) {
    copies.drain(..copies.len().saturating_sub(MAX_LISTED));
}
