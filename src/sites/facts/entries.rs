//! The entries of one other site that are in effect: those of its report, and those whose loss is held.
//!
//! A rebuilt site has forgotten its objects, so its own deletion guard holds nothing. The same thresholds therefore
//! apply here, to the missing entries whose fate no report tells. A server that has missed versions may know other
//! entries than the rest, so the checksum of a hold depends on the version that lost them, and not on the entries.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_engine::{DeletionGuard, Engine, RemoteHold};
use mcdns_model::{
    ClusterName, Object, ObjectKey, ResourceKind, Scope, Timestamp,
    report::{Entry, ListId, ListState, Shard, SiteReport},
    site::{Link, SiteName, SiteRole, facts::Statement},
};
use mcdns_report::{decode_entry, encode_entry, take_large_loss};

use super::witnesses::{self, Fate, Witnesses};
use crate::Roster;

/// How long the rest of a hold stays after an entry has returned, as for objects.
const RETURN_SECONDS: i64 = 60;
/// The largest held entry that a server repeats in its own report, in bytes.
const MAX_STATED: usize = 64 << 10;

#[derive(Debug, Default)]
pub(super) struct Entries {
    link: Link,
    /// The site was linked while this server ran.
    is_new: bool,
    report: Option<Arc<SiteReport>>,
    in_effect: Shard,
    /// The lists that may have published names, and that no version of the report has had.
    unknown: BTreeSet<ListId>,
    hold: Hold,
    /// The held entries in this site's own report, until they can be compared with the other site's.
    stored: BTreeMap<ObjectKey, Statement>,
    /// For the entries in effect that the site no longer writes: the last version that had them.
    seen: BTreeMap<ObjectKey, u64>,
    /// The held entries that this site's leader no longer holds, each with the time of its removal.
    withdrawn: BTreeMap<ObjectKey, Timestamp>,
    /// The parts of the last version that the site has forgotten.
    pub(super) forgotten: BTreeMap<u32, Statement>,
    /// A server has stated such a version since the hold was last reviewed.
    pub(super) has_new_witness: bool,
}

#[derive(Debug, Clone, Default)]
struct Hold {
    keys: Arc<BTreeSet<ObjectKey>>,
    checksum: String,
    /// Set once entries return: when the rest is removed, unless more follow.
    until: Option<Timestamp>,
}

#[derive(Default)]
pub(super) struct Changes {
    /// The changed entries, each with its previous value.
    pub(super) entries: BTreeMap<ObjectKey, Option<Arc<Entry>>>,
    /// The entries whose statements may have changed.
    pub(super) held: Vec<ObjectKey>,
    /// Whether the statements about a forgotten version have changed.
    pub(super) forgotten: bool,
    /// The checksum of a hold whose rest was removed.
    pub(super) ended: Option<String>,
}

impl Entries {
    pub(super) fn new(link: &Link) -> Self {
        Self { link: link.clone(), is_new: !link.has_reported, ..Self::default() }
    }

    pub(super) fn is_agent(&self) -> bool {
        self.link.role == SiteRole::Agent
    }

    pub(super) fn has_report(&self) -> bool {
        self.report.is_some()
    }

    pub(super) fn get(&self, key: &ObjectKey) -> Option<&Arc<Entry>> {
        self.in_effect.get(key)
    }

    pub(super) fn keys_in(&self, scope: Scope) -> impl Iterator<Item = &ObjectKey> {
        let first = ObjectKey { scope: scope.clone(), ..ObjectKey::host(ResourceKind::Domain, "", "") };
        self.in_effect.range(first..).map(|(key, _)| key).take_while(move |key| key.scope == scope)
    }

    /// Returns the clusters, each with whether it is only held.
    pub(super) fn clusters(&self) -> impl Iterator<Item = (&ClusterName, &Arc<Object>, bool)> {
        self.in_effect.iter().map_while(|(key, entry)| match &**entry {
            Entry::Cluster(object) => Some((&key.name, object, self.hold.keys.contains(key))),
            _ => None,
        })
    }

    pub(super) fn unknown_lists(&self) -> impl Iterator<Item = &ListId> {
        self.unknown.iter()
    }

    pub(super) fn checksum(&self) -> Option<&str> {
        (!self.hold.keys.is_empty()).then_some(&self.hold.checksum)
    }

    pub(super) fn deadline(&self) -> Option<Timestamp> {
        self.hold.until.iter().chain(self.withdrawn.values()).copied().min()
    }

    pub(super) fn hold(&self, site: &str) -> Option<RemoteHold> {
        let (checksum, keys) = (self.checksum()?.to_owned(), Arc::clone(&self.hold.keys));
        let end =
            self.hold.until.map(|_| format!(" until nothing has returned for {RETURN_SECONDS} s")).unwrap_or_default();
        let message =
            format!("the report of site {site} lost {} of its entries at once; they remain in effect{end}", keys.len());
        Some(RemoteHold { checksum, message, keys })
    }

    pub(super) fn held_keys(&self) -> impl Iterator<Item = &ObjectKey> {
        self.hold.keys.iter().chain(self.stored.keys())
    }

    pub(super) fn statement(&self, key: &ObjectKey) -> Option<Statement> {
        if !self.hold.keys.contains(key) {
            return self.stored.get(key).cloned();
        }
        let (entry, seen) = (encode_entry(key, self.get(key)?), self.seen.get(key).copied());
        (entry.len() <= MAX_STATED).then(|| Statement::Held { checksum: self.hold.checksum.clone(), entry, seen })
    }

    /// Notes that this site's leader holds an entry, or no longer does.
    pub(super) fn receive(&mut self, key: ObjectKey, statement: Option<Statement>, now: Timestamp) {
        if let Some(statement) = statement {
            self.withdrawn.remove(&key);
            self.stored.insert(key, statement);
        } else if self.stored.remove(&key).is_none() && self.hold.keys.contains(&key) {
            // The entry may have returned in a version that this replica has yet to read.
            self.withdrawn.insert(key, now.plus_seconds(RETURN_SECONDS));
        }
    }

    /// Applies the latest report of the site, or its unlinking, and ends a hold that is over.
    pub(super) fn follow(
        &mut self,
        site: &SiteName,
        roster: &Roster,
        engine: &Engine,
        released: &BTreeSet<String>,
        now: Timestamp,
    ) -> Changes {
        let (mut changes, before) = (Changes::default(), self.hold.clone());
        for (key, _) in self.withdrawn.extract_if(.., |_, at| *at <= now).collect::<Vec<_>>() {
            self.drop_held(key, &mut changes);
        }
        let peer = roster.peers().get(site).filter(|_| roster.is_server());
        let Some((link, report)) = peer.and_then(|peer| Some((&peer.link, peer.report.as_ref()?))) else {
            // A site with a new epoch keeps its entries until its next report.
            if peer.is_none() {
                changes.forgotten = true;
                changes.held.extend(self.held_keys().cloned());
                changes
                    .entries
                    .extend(std::mem::take(&mut self.in_effect).into_iter().map(|(key, one)| (key, Some(one))));
            }
            return changes;
        };
        let is_released = |checksum: &str| released.contains(checksum) || engine.is_released(checksum);
        let checksums = || Engine::report_checksums(site, report.losses.sudden_at);
        let current = || checksums().find(|one| !is_released(one)).unwrap_or_default();
        let is_loss_released = || checksums().take(1).any(|one| is_released(&one));
        // A release also covers the earlier losses.
        let is_over = |checksum: &str| is_released(checksum) || is_loss_released() && checksum != current();
        if self.hold.until.is_some_and(|until| until <= now) || self.checksum().is_some_and(is_over) {
            changes.ended = self.checksum().map(str::to_owned);
            for key in std::mem::take(&mut self.hold).keys.iter() {
                self.set(key, None, &mut changes);
            }
        }
        let witnesses = Witnesses { roster, site, report };
        if *link != self.link || !self.report.as_ref().is_some_and(|known| Arc::ptr_eq(known, report)) {
            let is_new_loss =
                self.report.as_ref().is_some_and(|known| known.losses.sudden_at < report.losses.sudden_at);
            let guard = Some(engine.deletion_guard()).filter(|_| !(is_new_loss && is_loss_released()));
            let lost = self.apply(link, report, now, &mut changes);
            let held = self.judge(lost, &witnesses, guard, is_released, &mut changes);
            if !held.is_empty() {
                Arc::make_mut(&mut self.hold.keys).extend(held);
                self.hold.until = None;
            }
        }
        for (key, statement) in std::mem::take(&mut self.stored) {
            if let Statement::Held { checksum, entry, seen } = statement
                && !is_over(&checksum)
                && find(report, &key).is_none()
                && witnesses.fate(&key, seen) != Fate::Deleted
                && let Some(entry) = decode_entry(&key, &entry).filter(|entry| entry.violation(&key, link).is_none())
            {
                self.set(&key, Some(&entry), &mut changes);
                Arc::make_mut(&mut self.hold.keys).insert(key.clone());
                self.seen.extend(seen.map(|seen| (key.clone(), seen)));
            }
            changes.held.push(key);
        }
        if std::mem::take(&mut self.has_new_witness) {
            for key in Arc::clone(&self.hold.keys).iter() {
                if witnesses.fate(key, self.seen.get(key).copied()) == Fate::Deleted {
                    self.drop_held(key.clone(), &mut changes);
                }
            }
        }
        if self.hold.keys.is_empty() {
            self.hold.until = None;
        } else {
            self.hold.checksum = current();
        }
        if !Arc::ptr_eq(&before.keys, &self.hold.keys) || before.checksum != self.hold.checksum {
            changes.held.extend(before.keys.union(&self.hold.keys).cloned());
        }
        changes
    }

    /// Applies a version, except for the losses that it returns.
    fn apply(
        &mut self,
        link: &Link,
        report: &Arc<SiteReport>,
        now: Timestamp,
        changes: &mut Changes,
    ) -> BTreeSet<ObjectKey> {
        let previous = self.report.replace(Arc::clone(report));
        let has_joined =
            link.role == SiteRole::Agent || report.site.as_ref().is_some_and(|one| one.name_servers.has_joined);
        // A site that has only just joined has no published names.
        let may_have_names = previous.is_none() && !(self.is_new && has_joined);
        let unread = report.lists().filter(|(_, state)| *state == ListState::Unread).map(|(list, _)| list);
        let unread: BTreeSet<ListId> = unread.collect();
        self.unknown = if may_have_names { unread.clone() } else { &unread & &self.unknown };

        let previous = previous.unwrap_or_default();
        if !previous.losses.history.is_empty() && !report.losses.descends_from(previous.sequence) {
            (self.forgotten, changes.forgotten) = (witnesses::describe(&previous), true);
        }
        let mut keys: BTreeSet<ObjectKey> =
            differing(report, &previous).chain(differing(&previous, report)).cloned().collect();
        let was_unread = previous.lists().any(|(list, state)| state == ListState::Unread && !unread.contains(&list));
        if was_unread || *link != self.link {
            keys.extend(self.in_effect.keys().chain(report.shards.iter().flat_map(|shard| shard.keys())).cloned());
            self.link = link.clone();
        }
        let mut lost = BTreeSet::new();
        for key in keys {
            if has_written(report, &key) {
                self.seen.remove(&key);
            } else if has_written(&previous, &key) {
                self.seen.insert(key.clone(), previous.sequence);
            }
            let is_permitted = |entry: &&Arc<Entry>| entry.violation(&key, link).is_none();
            match (find(report, &key), self.get(&key).filter(is_permitted)) {
                (None, Some(known))
                    if self.hold.keys.contains(&key) || unread.contains(&ListId::of_entry(&key, known)) => {}
                (None, Some(_)) => lost.extend([key]),
                (entry, _) => {
                    self.set(&key, entry.filter(is_permitted), changes);
                    // A rebuilt cluster returns before its objects do.
                    if self.hold.keys.contains(&key)
                        && Arc::make_mut(&mut self.hold.keys).remove(&key)
                        && is_object(&key)
                    {
                        self.hold.until = Some(now.plus_seconds(RETURN_SECONDS));
                    }
                }
            }
        }
        lost
    }

    /// Removes the missing entries, except for those to hold, which it returns.
    fn judge(
        &mut self,
        missing: BTreeSet<ObjectKey>,
        witnesses: &Witnesses<'_>,
        guard: Option<DeletionGuard>,
        is_released: impl Fn(&str) -> bool,
        changes: &mut Changes,
    ) -> Vec<ObjectKey> {
        let thresholds = guard.map(|guard| (guard.min_objects, guard.percent)).unwrap_or_default();
        let fates: Vec<_> =
            missing.into_iter().map(|key| (witnesses.fate(&key, self.seen.get(&key).copied()), key)).collect();
        let losses = fates.iter().filter_map(|(fate, _)| if let Fate::Lost(at) = fate { Some(*at) } else { None });
        let released = losses
            .filter(|at| Engine::report_checksums(witnesses.site, *at).take(1).any(|one| is_released(&one)))
            .max();
        let (mut held, mut unknown) = (Vec::new(), BTreeSet::new());
        for (fate, key) in fates {
            match fate {
                Fate::Lost(at) if thresholds.0 > 0 && Some(at) > released => held.push(key),
                Fate::Unknown if thresholds.0 > 0 => unknown.extend([key]),
                _ => self.set(&key, None, changes),
            }
        }
        let before = self.in_effect.keys().filter(|key| !self.hold.keys.contains(key));
        held.extend(take_large_loss(&mut unknown, before, thresholds));
        for key in unknown {
            // This server may know only a small part of a loss.
            let is_held = witnesses.holds(&key, self.seen.get(&key).copied()).any(|one| !is_released(one));
            if is_held { held.push(key) } else { self.set(&key, None, changes) }
        }
        held
    }

    fn drop_held(&mut self, key: ObjectKey, changes: &mut Changes) {
        Arc::make_mut(&mut self.hold.keys).remove(&key);
        self.set(&key, None, changes);
        changes.held.push(key);
    }

    fn set(&mut self, key: &ObjectKey, entry: Option<&Arc<Entry>>, changes: &mut Changes) {
        self.withdrawn.remove(key);
        if entry.is_none() {
            self.seen.remove(key);
        }
        let before = match entry {
            Some(entry) => self.in_effect.insert(key.clone(), Arc::clone(entry)),
            None => self.in_effect.remove(key),
        };
        changes.entries.entry(key.clone()).or_insert(before);
    }
}

fn is_object(key: &ObjectKey) -> bool {
    !matches!(key.kind, ResourceKind::Cluster | ResourceKind::Member)
}

/// Whether a version has an entry itself, and not only from an earlier one.
fn has_written(report: &SiteReport, key: &ObjectKey) -> bool {
    report.shards.iter().take(report.statements.len()).any(|shard| shard.contains_key(key))
}

fn find<'a>(report: &'a SiteReport, key: &ObjectKey) -> Option<&'a Arc<Entry>> {
    report.shards.iter().find_map(|shard| shard.get(key))
}

/// Returns the keys of the entries in `one` that the same shard of `other` does not have.
fn differing<'a>(one: &'a SiteReport, other: &'a SiteReport) -> impl Iterator<Item = &'a ObjectKey> {
    let pairs = one.shards.iter().enumerate().map(|(number, shard)| (shard, other.shards.get(number)));
    pairs.filter(|(shard, other)| !other.is_some_and(|other| Arc::ptr_eq(shard, other))).flat_map(|(shard, other)| {
        shard
            .iter()
            .filter(move |(key, entry)| other.and_then(|other| other.get(key)) != Some(entry))
            .map(|(key, _)| key)
    })
}
