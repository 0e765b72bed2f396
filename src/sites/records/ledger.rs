//! Merges the dynamic records of one zone from several sites.
//!
//! Sites accept updates independently, also during a partition. A *ledger* has a version for every addition and
//! deletion, and the last writer wins. Sites that have merged each other's ledgers have the same records.
//!
//! Old deletions are dropped to limit the size. A version vector ([`Progress`]) then distinguishes a deleted record
//! from one that a site has never seen. Records from before the first link have no version, and are *imported* with
//! version 0.
//!
//! A ledger has one *entry* for each TXT record, and one for each RRset of another type. TXT values thus merge one by
//! one, so that ACME clients at two sites can use one name. For other types, the newer `RRset` wins. Deleting a name
//! removes only the records that its site knew. If a merge puts a CNAME beside other data, or exceeds `MAX_RRSET`, the
//! older records are deleted.
//!
//! Each process has its own *origin*, a random number under which the version vector counts its changes, so a restored
//! site never claims updates that it has lost.

use std::{cmp::Reverse, collections::BTreeSet, sync::Arc};

use mcdns_dns::{OwnerName, RecordType, Rrset, Ttl, encoded_length};
use mcdns_engine::DynamicRecords;
use mcdns_model::{
    Timestamp,
    collections::{CollectBTree as _, SortedMap, SortedSet},
    site::records::{Content, Entry, EntryId, Origin, Progress},
};

use super::{Document, Versions};
use crate::{Roster, digests::stable_hash};

/// The size limit of a dynamic RRset in a message, which leaves room for signatures.
pub const MAX_RRSET: usize = 60_000;
/// The number of deletions that are kept even after all servers have stored them. [`Progress`] covers older ones.
pub(super) const KEPT_DELETIONS: usize = 2000;
/// The stored origin of a manual edit that has no version yet.
const MANUAL_EDIT: Origin = 0;
/// The stored origin of records that were imported while the site had no link.
const UNLINKED_IMPORT: Origin = Origin::MAX;

/// The newest known addition or deletion of each entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ledger {
    pub(super) entries: SortedMap<EntryId, Entry>,
    pub(super) progress: Progress,
}

/// Identifies this site's link. Linking the site again gives another value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OwnLink {
    /// The origin of the records that are imported under this link.
    pub(super) id: Origin,
    /// The epoch of the link: a number that increases when the site is linked anew, and is at least the Unix time of
    /// linking.
    pub(super) epoch: u64,
}

/// The origin and version of the last change that this process made.
///
/// It is never stored, so a restore cannot set it back. If the ledger lacks this change, the ledger was restored, and
/// the process starts a new origin. The version vector therefore never claims a change that the restore has lost.
#[derive(Debug, Clone, Copy, Default)]
pub struct LastWrite {
    origin: Origin,
    version: u64,
}

impl OwnLink {
    /// Returns this site's link, or `None` if it is not linked.
    pub fn of(roster: &Roster) -> Option<Self> {
        let name = u64::from(stable_hash(roster.name().as_bytes())) << 32;
        roster.own_link().map(|link| Self { id: name ^ link.epoch, epoch: link.epoch })
    }
}

impl Ledger {
    /// Reads a stored document. A difference between its records and its versions is a manual edit, and counts as the
    /// newer change. If it has no versions at all, its records are imported under `link`.
    pub fn new(document: &Document, link: Option<OwnLink>) -> Self {
        let Versions { entries: versions, progress } = &*document.versions;
        // A document without versions that predates the link may be a backup. One that was updated later comes from a
        // rebuilt site, which keeps its link. It gets another origin, so that its records are imported as new.
        let origin = match link {
            Some(link) if document.updated.unwrap_or_default() < link.epoch => link.id,
            Some(link) => !link.id,
            None => UNLINKED_IMPORT,
        };
        let mut entries: SortedMap<_, _> = versions.iter().map(|(id, (entry, _))| (*id, entry.clone())).collect();
        for (id, content) in split_into_entries(&document.records) {
            let entry = match versions.get(&id) {
                Some((entry, true)) => entry.clone(),
                Some((entry, false)) => {
                    Entry { version: entry.version.saturating_add(1), origin: MANUAL_EDIT, ..entry.clone() }
                }
                None if document.versions.is_empty() => Entry { origin, imported: true, ..Entry::default() },
                // The edit must be newer than any deletion that this server has dropped and another still has.
                None => Entry { version: progress.horizon.saturating_add(1), origin: MANUAL_EDIT, ..Entry::default() },
            };
            entries.insert(id, Entry { content: Some(content), ..entry });
        }
        Self { entries, progress: progress.clone() }
    }

    /// Returns this ledger merged with those of the other servers.
    #[must_use]
    pub fn merge(&self, others: &[Arc<Self>]) -> Self {
        let all = || std::iter::once(self).chain(others.iter().map(|other| &**other));
        let mut merged = self.clone();
        merged.entries.retain(|id, entry| !self.predates_import(*id, entry, all()));
        for other in others {
            // A manual edit is shared only after its own site has given it a version.
            let is_shared = |id, entry: &Entry| entry.origin != MANUAL_EDIT && !other.predates_import(id, entry, all());
            for (id, entry) in other.entries.iter().filter(|(id, entry)| is_shared(**id, entry)) {
                let own = merged.entries.entry(*id).or_insert_with(|| entry.clone());
                own.imported |= entry.imported;
                if rank(own) < rank(entry) {
                    *own = Entry { imported: own.imported, ..entry.clone() };
                }
            }
        }
        for (id, entry) in &mut merged.entries {
            if all().any(|ledger| ledger.has_forgotten(*id, entry)) {
                entry.content = None;
            }
        }
        merged.delete_conflicting();
        merged.forget_deletions(others);
        merged.merge_progress(others);
        merged
    }

    /// Replaces the contents with `records`, and gives all changes and manual edits a new version. `random` becomes the
    /// origin if a new one is needed.
    ///
    /// `named` lists the TXT records that the dynamic updates add or delete by value. They get a new version even if
    /// they are unchanged here, because an older change from another site may still arrive.
    pub fn update(
        &mut self,
        records: &DynamicRecords,
        named: impl IntoIterator<Item = EntryId>,
        now: Timestamp,
        last_write: &mut LastWrite,
        random: Origin,
    ) {
        let after: SortedMap<_, _> = split_into_entries(records).collect();
        let before: SortedSet<EntryId> = self.present().map(|(_, id, _)| id).collect();
        let ids_after = after.keys().copied().collect();
        let mut changed: SortedSet<_> = before.symmetric_difference(&ids_after).copied().collect();
        changed.extend(named);
        changed.extend(self.entries.iter().filter(|(_, entry)| entry.origin == MANUAL_EDIT).map(|(id, _)| *id));
        if changed.is_empty() {
            return;
        }
        let origin = if self.progress.seen.get(&last_write.origin) == Some(&last_write.version) {
            last_write.origin
        } else {
            random
        };
        // Even with a wrong clock, the version must exceed all known versions at these names, and this process's last.
        let names: BTreeSet<_> = changed.iter().filter_map(|id| Some(&after.get(id)?.name)).collect_btree();
        let related = self.entries.iter().filter(|(id, entry)| {
            changed.contains(*id) || entry.content.as_ref().is_some_and(|content| names.contains(&content.name))
        });
        let known =
            related.map(|(_, entry)| entry.version).fold(self.progress.horizon.max(last_write.version), u64::max);
        let version = known.saturating_add(1).max(u64::try_from(now.0).unwrap_or_default());
        for id in changed {
            let entry = self.entries.entry(id).or_default();
            *entry = Entry { version, origin, imported: entry.imported, content: after.get(&id).cloned() };
        }
        self.progress.seen.insert(origin, version);
        *last_write = LastWrite { origin, version };
    }

    /// Returns the subset of `records` that has no entry in this ledger. After a merge, these are the records that
    /// existed only in a backup.
    pub fn omitted(&self, records: &DynamicRecords) -> DynamicRecords {
        let omitted = split_into_entries(records).filter(|(id, _)| !self.entries.contains_key(id));
        let entries = omitted.map(|(id, content)| (id, Entry { content: Some(content), ..Entry::default() }));
        Self { entries: entries.collect(), ..Self::default() }.records()
    }

    /// True if the ledger has neither a record nor a deletion.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The records that are present. A TXT RRset has the TTL of its newest record.
    pub fn records(&self) -> DynamicRecords {
        let mut sets = SortedMap::new();
        for (.., Content { name, rrset }) in self.newest_first() {
            let (_, data) = sets.entry((name, rrset.record_type)).or_insert((rrset.ttl, Vec::new()));
            data.extend_from_slice(rrset.data());
        }
        let mut records = DynamicRecords::new();
        for ((name, record_type), (ttl, data)) in sets {
            records.entry(name.clone()).or_default().push(Rrset::new(record_type, ttl, data));
        }
        records
    }

    /// Returns the stored form.
    pub fn document(&self, link: Option<OwnLink>) -> Document {
        let entries =
            self.entries.iter().map(|(id, entry)| (*id, (Entry { content: None, ..*entry }, entry.content.is_some())));
        let mut versions = Versions { entries: entries.collect(), progress: self.progress.clone() };
        if let Some(link) = link {
            versions.progress.link = link.id;
        }
        Document { records: Arc::new(self.records()), versions: Arc::new(versions), updated: None }
    }

    /// Whether this ledger has the entry only from a backup: a server that has the complete import lacks it, so it was
    /// deleted before the link.
    fn predates_import<'a>(&self, id: EntryId, entry: &Entry, mut all: impl Iterator<Item = &'a Self>) -> bool {
        let has_import = |ledger: &Self| ledger.progress.imported.contains(&entry.origin);
        entry.version == 0
            && !has_import(self)
            && all.any(|ledger| has_import(ledger) && !ledger.entries.contains_key(&id))
    }

    fn has_seen(&self, entry: &Entry) -> bool {
        self.progress.seen.get(&entry.origin).is_some_and(|seen| entry.version <= *seen)
    }

    /// True if this ledger has seen the entry, and has since dropped its deletion.
    fn has_forgotten(&self, id: EntryId, entry: &Entry) -> bool {
        entry.version <= self.progress.horizon && self.has_seen(entry) && !self.entries.contains_key(&id)
    }

    /// Merges the other servers' version vectors into this one.
    ///
    /// This site's import may come from a backup, so it counts as complete only once another server reports it as such.
    fn merge_progress(&mut self, others: &[Arc<Self>]) {
        let Progress { imported, horizon, seen, .. } = &mut self.progress;
        for other in others.iter().map(|other| &other.progress) {
            *horizon = other.horizon.max(*horizon);
            imported.extend(other.imported.iter().chain([&other.link]).filter(|link| **link != 0));
            for (origin, version) in &other.seen {
                let known = seen.entry(*origin).or_default();
                *known = (*known).max(*version);
            }
        }
    }

    fn present(&self) -> impl Iterator<Item = (u64, EntryId, &Content)> {
        self.entries.iter().filter_map(|(id, entry)| Some((entry.version, *id, entry.content.as_deref()?)))
    }

    fn newest_first(&self) -> Vec<(u64, EntryId, &Content)> {
        let mut present: Vec<_> = self.present().collect();
        present.sort_unstable_by_key(|(version, id, _)| Reverse((*version, *id)));
        present
    }

    /// Deletes the entries that conflict with newer ones: a second RRset of a type, a CNAME beside other data, and TXT
    /// records beyond the size limit.
    fn delete_conflicting(&mut self) {
        let mut sizes: SortedMap<&OwnerName, SortedMap<RecordType, usize>> = SortedMap::new();
        let mut conflicting = Vec::new();
        for (_, id, Content { name, rrset }) in self.newest_first() {
            let sizes = sizes.entry(name).or_default();
            let size = sizes.get(&rrset.record_type).unwrap_or(&0) + encoded_length(rrset);
            let fits = match rrset.record_type {
                _ if sizes.contains_key(&RecordType::CNAME) => false,
                RecordType::CNAME => sizes.is_empty(),
                RecordType::TXT => size <= MAX_RRSET,
                other => !sizes.contains_key(&other),
            };
            if fits {
                sizes.insert(rrset.record_type, size);
            } else {
                conflicting.push((id, Entry { content: None, ..self.entries[&id] }));
            }
        }
        self.entries.extend(conflicting);
    }

    /// Drops the oldest deletions that all other servers have stored.
    fn forget_deletions(&mut self, others: &[Arc<Self>]) {
        let deleted = self.entries.iter().filter(|(_, entry)| entry.content.is_none() && !entry.imported);
        let mut deleted: Vec<_> = deleted.map(|(id, entry)| (Reverse(entry.version), *id)).collect();
        deleted.sort_unstable();
        for (Reverse(version), id) in deleted.into_iter().skip(KEPT_DELETIONS) {
            let is_stored = |other: &Arc<Self>| {
                other.has_seen(&self.entries[&id]) && other.entries.get(&id).is_none_or(|entry| entry.content.is_none())
            };
            if others.iter().all(is_stored) {
                self.entries.remove(&id);
                self.progress.horizon = self.progress.horizon.max(version);
            }
        }
    }
}

/// Orders the changes of one entry; the greatest wins. For equal versions, a deletion wins, and then the lower TTL.
fn rank(entry: &Entry) -> (u64, Reverse<Option<Ttl>>, Origin) {
    (entry.version, Reverse(entry.content.as_ref().map(|content| content.rrset.ttl)), entry.origin)
}

/// Splits records into entries: one for each TXT record, and one for each RRset of another type.
fn split_into_entries(records: &DynamicRecords) -> impl Iterator<Item = (EntryId, Arc<Content>)> {
    let rrsets = records.iter().flat_map(|(name, rrsets)| rrsets.iter().map(move |rrset| (name, rrset)));
    rrsets.flat_map(|(name, rrset)| {
        let size = if rrset.record_type == RecordType::TXT { 1 } else { usize::MAX };
        rrset.data().chunks(size).map(move |data| {
            let rrset = Rrset::new(rrset.record_type, rrset.ttl, data.to_vec());
            let content = Content { name: name.clone(), rrset };
            (content.id(), Arc::new(content))
        })
    })
}
