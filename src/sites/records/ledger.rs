//! The dynamic records of one zone as a last-writer-wins set: sites that have merged each other's ledgers agree.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::{OwnerName, RecordType, Rrset, Ttl, encoded_length};
use mcdns_engine::DynamicRecords;
use mcdns_model::{
    Timestamp,
    site::records::{Content, Entry, EntryId, Origin, Progress},
};

use super::{Document, Versions};
use crate::{Roster, digests::stable_hash};

/// The size limit of a dynamic RRset in a message, which leaves room for signatures.
pub const MAX_RRSET: usize = 60_000;
/// How many deletions stay although all servers have stored them. [`Progress`] stands in for older ones.
pub(super) const KEPT_DELETIONS: usize = 2000;

/// The newest known addition or deletion of each entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ledger {
    pub(super) entries: BTreeMap<EntryId, Entry>,
    pub(super) progress: Progress,
}

/// Identifies the link of the own site. The default stands for none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OwnLink {
    pub(super) id: Origin,
    /// The Unix time of the link, or more.
    pub(super) epoch: u64,
}

/// The last change that one process has made.
///
/// It exists only in memory, so no backup has it. A process continues its origin only in a ledger that has all its earlier
/// changes. A version therefore never covers one that a restore has lost.
#[derive(Debug, Clone, Copy, Default)]
pub struct Author {
    origin: Origin,
    version: u64,
}

impl OwnLink {
    /// The link that the own Site describes.
    pub fn of(roster: &Roster) -> Self {
        let name = u64::from(stable_hash(roster.name().as_bytes())) << 32;
        roster.own_link().map(|link| Self { id: name ^ link.epoch, epoch: link.epoch }).unwrap_or_default()
    }
}

impl Ledger {
    /// Where the records differ from their versions, someone has edited them, and that is the newer change. Without any
    /// versions, they are imported under the `link`.
    pub fn new(document: &Document, link: OwnLink) -> Self {
        let Versions { entries: versions, progress } = &*document.versions;
        // A rebuilt site keeps its link. If it has accepted updates meanwhile, its document is no mere backup.
        let origin = if document.updated < link.epoch { link.id } else { !link.id };
        let mut entries: BTreeMap<_, _> = versions.iter().map(|(id, (entry, _))| (*id, entry.clone())).collect();
        for (id, content) in contents(&document.records) {
            let entry = match versions.get(&id) {
                Some((entry, true)) => entry.clone(),
                Some((entry, false)) => Entry { version: entry.version.saturating_add(1), origin: 0, ..entry.clone() },
                None if document.versions.is_empty() => Entry { origin, imported: true, ..Entry::default() },
                // Another server may still have a deletion that this one has forgotten.
                None => Entry { version: progress.horizon.saturating_add(1), ..Entry::default() },
            };
            entries.insert(id, Entry { content: Some(content), ..entry });
        }
        Self { entries, progress: progress.clone() }
    }

    /// The ledger with the newer entries of the other servers.
    #[must_use]
    pub fn merge(&self, others: &[Arc<Self>]) -> Self {
        let all = || std::iter::once(self).chain(others.iter().map(|other| &**other));
        let mut merged = self.clone();
        merged.entries.retain(|id, entry| !self.predates_import(*id, entry, all()));
        for other in others {
            // An edit spreads once its own site has given it a version.
            let is_shared = |id, entry: &Entry| entry.origin != 0 && !other.predates_import(id, entry, all());
            for (id, entry) in other.entries.iter().filter(|(id, entry)| is_shared(**id, entry)) {
                let own = merged.entries.entry(*id).or_insert_with(|| entry.clone());
                own.imported |= entry.imported;
                if rank(own) < rank(entry) {
                    *own = Entry { imported: own.imported, ..entry.clone() };
                }
            }
        }
        for (id, entry) in &mut merged.entries {
            if all().any(|one| one.has_forgotten(*id, entry)) {
                entry.content = None;
            }
        }
        merged.delete_excluded();
        merged.forget_deletions(others);
        merged.advance(others);
        merged
    }

    /// Notes that updates have led to `records`. Edits get their versions too. `random` is for a new origin.
    ///
    /// The TXT records that they have `named` get a new version even if they are unchanged here: another site may have
    /// an older statement about them that has not arrived yet.
    pub fn update(
        &mut self,
        records: &DynamicRecords,
        named: impl IntoIterator<Item = EntryId>,
        now: Timestamp,
        author: &mut Author,
        random: Origin,
    ) {
        let after: BTreeMap<_, _> = contents(records).collect();
        let before: BTreeSet<EntryId> = self.present().map(|(_, id, _)| id).collect();
        let mut changed = &before ^ &after.keys().copied().collect::<BTreeSet<_>>();
        changed.extend(named);
        changed.extend(self.entries.iter().filter(|(_, entry)| entry.origin == 0).map(|(id, _)| *id));
        if changed.is_empty() {
            return;
        }
        let origin =
            if self.progress.seen.get(&author.origin) == Some(&author.version) { author.origin } else { random };
        // Whatever the clock says, the change is newer than all that is known about its names, and than the author's last.
        let names: BTreeSet<_> = changed.iter().filter_map(|id| Some(&after.get(id)?.name)).collect();
        let related = self.entries.iter().filter(|(id, entry)| {
            changed.contains(*id) || entry.content.as_ref().is_some_and(|content| names.contains(&content.name))
        });
        let known = related.map(|(_, entry)| entry.version).fold(self.progress.horizon.max(author.version), u64::max);
        let version = known.saturating_add(1).max(u64::try_from(now.0).unwrap_or_default());
        for id in changed {
            let entry = self.entries.entry(id).or_default();
            *entry = Entry { version, origin, imported: entry.imported, content: after.get(&id).cloned() };
        }
        self.progress.seen.insert(origin, version);
        *author = Author { origin, version };
    }

    /// Those of the records for which it has no entry. After a merge, these are the ones that only a backup had.
    pub fn omitted(&self, records: &DynamicRecords) -> DynamicRecords {
        let omitted = contents(records).filter(|(id, _)| !self.entries.contains_key(id));
        let entries = omitted.map(|(id, content)| (id, Entry { content: Some(content), ..Entry::default() }));
        Self { entries: entries.collect(), ..Self::default() }.records()
    }

    /// True if it has neither a record nor a deletion.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The records that are present. A TXT RRset has the TTL of its newest record.
    pub fn records(&self) -> DynamicRecords {
        let mut sets = BTreeMap::new();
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

    /// The form in which it is stored.
    pub fn document(&self, link: OwnLink) -> Document {
        let entries =
            self.entries.iter().map(|(id, entry)| (*id, (Entry { content: None, ..*entry }, entry.content.is_some())));
        let mut versions = Versions { entries: entries.collect(), progress: self.progress.clone() };
        if link != OwnLink::default() {
            versions.progress.link = link.id;
        }
        Document { records: Arc::new(self.records()), versions: Arc::new(versions), updated: 0 }
    }

    /// True if this ledger has the entry from a backup, and its site had deleted it by the time of the link.
    fn predates_import<'a>(&self, id: EntryId, entry: &Entry, mut all: impl Iterator<Item = &'a Self>) -> bool {
        let has_import = |one: &Self| one.progress.imported.contains(&entry.origin);
        entry.version == 0 && !has_import(self) && all.any(|one| has_import(one) && !one.entries.contains_key(&id))
    }

    fn has_seen(&self, entry: &Entry) -> bool {
        self.progress.seen.get(&entry.origin).is_some_and(|seen| entry.version <= *seen)
    }

    /// True if this ledger has seen the entry, and has since dropped its deletion.
    fn has_forgotten(&self, id: EntryId, entry: &Entry) -> bool {
        entry.version <= self.progress.horizon && self.has_seen(entry) && !self.entries.contains_key(&id)
    }

    /// Notes that this ledger has all that the others have seen.
    ///
    /// The own import may be from a backup, so it counts as complete only once another server says so.
    fn advance(&mut self, others: &[Arc<Self>]) {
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

    /// Deletes what cannot exist beside newer entries: a second RRset of a type, a CNAME and other data, and the TXT
    /// records beyond the size limit.
    fn delete_excluded(&mut self) {
        let mut sizes: BTreeMap<&OwnerName, BTreeMap<RecordType, usize>> = BTreeMap::new();
        let mut excluded = Vec::new();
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
                excluded.push((id, Entry { content: None, ..self.entries[&id] }));
            }
        }
        self.entries.extend(excluded);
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

/// Of equal versions, a deletion wins, and then the lower TTL.
fn rank(entry: &Entry) -> (u64, Reverse<Option<Ttl>>, Origin) {
    (entry.version, Reverse(entry.content.as_ref().map(|content| content.rrset.ttl)), entry.origin)
}

fn contents(records: &DynamicRecords) -> impl Iterator<Item = (EntryId, Arc<Content>)> {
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
