//! Makes the deletion guards of all servers agree about configuration objects.
//!
//! A server that was away sees gradual deletions and an accident alike. So each server names the copies that it holds, and
//! those whose deletion is final: it has passed the guard of the copy's own site, or its hold has ended. The others repeat
//! the final ones, which a rebuilt site would forget. While a deletion settles at the copy's own site, they wait.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    sync::Arc,
};

use mcdns_engine::{Engine, Update};
use mcdns_model::{
    ObjectKey,
    site::{
        Contact, SiteName, Statement, StatementKey, config,
        facts::{self, CopyId, Key},
    },
};

use super::hash;
use crate::Roster;

/// The most copies in one list, which must fit into a shard. A server applies its own guard to the others.
const MAX_LISTED: usize = 10_000;

type Holds = Vec<(String, BTreeSet<CopyId>)>;

#[derive(Debug, Default)]
pub(crate) struct Removals {
    /// The UID hashes of the copies of each object in effect, each with whether it is this site's. The copy that has changed
    /// last comes last.
    copies: BTreeMap<ObjectKey, Vec<(SiteName, u32, bool)>>,
    /// The objects that have lost a copy since [`Removals::resolve`].
    withdrawn: BTreeSet<ObjectKey>,
    /// The held copies in the own report, which no report has any more.
    recovered: BTreeMap<u32, u32>,
    revision: u64,
    recent: Arc<Vec<CopyId>>,
    /// The copies that only this server's guard has let go. It may have known too little of a loss.
    unconfirmed: Vec<CopyId>,
    holds: Holds,
    holds_revision: u64,
    settling: BTreeSet<CopyId>,
    /// The deletions that settle at each other server that has any.
    peers_settling: BTreeMap<SiteName, BTreeSet<CopyId>>,
    /// The final deletions and the holds of each other server.
    peers: BTreeMap<SiteName, (BTreeSet<CopyId>, Holds)>,
    /// The holds of other servers that a release here has covered.
    releases: BTreeSet<String>,
    pub(super) changed: BTreeSet<Key>,
    pub(super) is_due: bool,
}

impl Removals {
    /// Takes the statements that differ between two versions of a server's report.
    pub(crate) fn follow(&mut self, site: &SiteName, is_own: bool, changes: &[(StatementKey, Option<Arc<Statement>>)]) {
        for (key, statement) in changes {
            match (key, statement.as_deref()) {
                (StatementKey::Config(config::Key::Object(key)), statement) if !key.kind.is_attached() => {
                    let copy = match statement {
                        Some(Statement::Config(config::Statement::Object(object))) => object.copy.as_ref(),
                        _ => None,
                    };
                    let copies = self.copies.entry(key.clone()).or_default();
                    let known = copies.extract_if(.., |(other, ..)| other == site).next();
                    copies.extend(copy.map(|copy| (site.clone(), hash(&copy.content.object.uid), is_own)).or(known));
                    if copy.is_none() {
                        self.withdrawn.insert(key.clone());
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
                        Some(Statement::Fact(facts::Statement::Holds(stated))) => holds.clone_from(stated),
                        _ if *key == Key::Removals => removed.clear(),
                        _ => holds.clear(),
                    }
                    self.is_due = true;
                }
                _ => {}
            }
        }
    }

    /// Gives the decisions of the other servers to the next step of the engine.
    pub(super) fn resolve(&mut self, roster: &Roster, engine: &mut Engine) {
        if !take(&mut self.is_due) && self.peers_settling.is_empty() {
            return;
        }
        engine.adopt_releases(take(&mut self.releases));
        let (confirmed, unconfirmed) = take(&mut self.unconfirmed).into_iter().partition(|id| self.is_final(*id));
        self.unconfirmed = unconfirmed;
        self.add(confirmed);
        let mut keys: BTreeSet<ObjectKey> = engine.pending_deletions().cloned().collect();
        for key in take(&mut self.withdrawn) {
            if engine.existing_object(&key).is_some() {
                keys.insert(key);
            } else if !keys.contains(&key) {
                self.copies.remove(&key);
            }
        }
        let confirmed = keys.extract_if(.., |key| self.id(key).is_some_and(|id| self.is_final(id))).collect();
        let heard = roster.servers().filter(|(_, peer)| peer.contact == Contact::Heard);
        let settling: BTreeSet<_> = heard.filter_map(|(site, _)| self.peers_settling.get(site)).flatten().collect();
        let waiting = keys.iter().filter(|key| self.id(key).is_some_and(|id| settling.contains(&id)));
        engine.postpone_deletions(waiting.cloned().collect());
        let holds: Vec<_> = self.peer_holds().filter(|(checksum, _)| !engine.is_released(checksum)).collect();
        keys.retain(|key| self.id(key).is_some_and(|id| holds.iter().any(|(_, held)| held.contains(&id))));
        engine.follow_deletions(confirmed, keys);
    }

    /// Notes the deletions, returns and holds in an update.
    pub(super) fn review(&mut self, engine: &Engine, update: &Update) {
        let namespace = &engine.options().system_namespace;
        let (mut removed, mut existing) = (Vec::new(), BTreeSet::new());
        for one in update.accepted.iter().filter(|one| one.key.is_shared(namespace) && !one.key.kind.is_attached()) {
            if engine.existing_object(&one.key).is_some() {
                existing.insert(hash(&one.key));
            } else if let Some(id) = self.id(&one.key).filter(|_| one.object.is_none()) {
                self.recovered.remove(&id.0);
                let copies = self.copies.remove(&one.key).unwrap_or_default();
                let ids: BTreeSet<_> = copies.iter().map(|(_, uid, _)| (id.0, *uid)).chain([id]).collect();
                let is_final = copies.iter().any(|(.., is_own)| *is_own)
                    || self.holds.iter().any(|(_, held)| !held.is_disjoint(&ids))
                    || self.is_final(id);
                if is_final { removed.extend(ids) } else { self.unconfirmed.extend(ids) }
            }
        }
        truncate(&mut self.unconfirmed);
        self.add(removed);
        if !existing.is_empty() {
            self.forget(&existing);
        }
        if std::mem::replace(&mut self.holds_revision, engine.holds_revision()) != self.holds_revision {
            self.review_holds(engine);
        }
        let is_own = |key: &&ObjectKey| self.copies.get(*key).is_some_and(|all| all.iter().any(|(.., is_own)| *is_own));
        let settling =
            engine.settling_deletions().filter(is_own).filter_map(|key| self.id(key)).take(MAX_LISTED).collect();
        if std::mem::replace(&mut self.settling, settling) != self.settling {
            self.changed.insert(Key::Settling);
        }
    }

    pub(super) fn settling(&self) -> Option<facts::Statement> {
        (!self.settling.is_empty()).then(|| facts::Statement::Settling(self.settling.clone()))
    }

    pub(super) fn removals(&self) -> Option<facts::Statement> {
        let (revision, recent) = (self.revision, Arc::clone(&self.recent));
        (revision > 0).then_some(facts::Statement::Removals { revision, recent })
    }

    pub(super) fn holds(&self) -> Option<facts::Statement> {
        (!self.holds.is_empty()).then(|| facts::Statement::Holds(self.holds.clone()))
    }

    /// Continues from what a leader of this site has stated.
    fn recover(&mut self, statement: &facts::Statement) {
        match statement {
            facts::Statement::Removals { revision, recent } if *revision > self.revision => {
                (self.revision, self.recent) = (*revision, Arc::clone(recent));
                self.changed.insert(Key::Removals);
            }
            facts::Statement::Settling(ids) if *ids != self.settling => _ = self.changed.insert(Key::Settling),
            facts::Statement::Holds(holds) if *holds != self.holds => {
                self.recovered.extend(holds.iter().flat_map(|(_, held)| held).copied());
                self.holds_revision = u64::MAX;
            }
            _ => {}
        }
    }

    fn review_holds(&mut self, engine: &Engine) {
        let holds = engine.objects_by_hold().into_iter().filter_map(|(checksum, keys)| {
            let keys = keys.into_iter().filter(|key| key.is_shared(&engine.options().system_namespace));
            let held: BTreeSet<_> = keys.filter_map(|key| self.id(key)).take(MAX_LISTED).collect();
            (!held.is_empty()).then(|| (checksum.to_owned(), held))
        });
        let holds: Holds = holds.collect();
        if holds == self.holds {
            return;
        }
        for (checksum, ended) in std::mem::replace(&mut self.holds, holds) {
            if engine.is_released(&checksum) {
                // Holds with a common copy are about one loss, of which the servers knew different parts.
                let same = self.peer_holds().filter(|(_, held)| !held.is_disjoint(&ended));
                let same: Vec<_> = same.map(|(checksum, _)| checksum.clone()).collect();
                self.releases.extend(same);
            }
        }
        self.changed.insert(Key::Holds);
        self.is_due = true;
    }

    /// Returns the last copy of a deleted object.
    fn id(&self, key: &ObjectKey) -> Option<CopyId> {
        let (hash, last) = (hash(key), self.copies.get(key).and_then(|copies| copies.last()));
        Some((hash, *last.map(|(_, uid, _)| uid).or_else(|| self.recovered.get(&hash))?))
    }

    fn is_final(&self, id: CopyId) -> bool {
        self.peers.values().any(|(removed, _)| removed.contains(&id))
    }

    fn peer_holds(&self) -> impl Iterator<Item = &(String, BTreeSet<CopyId>)> {
        self.peers.values().flat_map(|(_, holds)| holds)
    }

    fn add(&mut self, removed: Vec<CopyId>) {
        if !removed.is_empty() {
            let recent = self.edit();
            recent.extend(removed);
            truncate(recent);
        }
    }

    /// Forgets the deletions of objects that exist again. They must not excuse a later loss.
    fn forget(&mut self, existing: &BTreeSet<u32>) {
        self.recovered.retain(|key, _| !existing.contains(key));
        self.unconfirmed.retain(|(key, _)| !existing.contains(key));
        if self.recent.iter().any(|(key, _)| existing.contains(key)) {
            self.edit().retain(|(key, _)| !existing.contains(key));
        }
    }

    fn edit(&mut self) -> &mut Vec<CopyId> {
        self.revision = self.revision.saturating_add(1);
        self.changed.insert(Key::Removals);
        Arc::make_mut(&mut self.recent)
    }
}

fn truncate(copies: &mut Vec<CopyId>) {
    copies.drain(..copies.len().saturating_sub(MAX_LISTED));
}
