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

/// The size limit of a dynamic RRset in a message, which leaves room for signatures.
pub const MAX_RRSET: usize = 60_000;
/// How many deletions stay although all servers have stored them. [`Progress`] stands in for older ones.
pub(super) const KEPT_DELETIONS: usize = 2000;
/// The same for records without an origin, which [`Progress`] does not cover. Updates add no such records.
const KEPT_WITHOUT_ORIGIN: usize = 5000;

/// The newest known addition or deletion of each entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ledger {
    pub(super) entries: BTreeMap<EntryId, Entry>,
    pub(super) progress: Progress,
}

impl Ledger {
    /// Where the records differ from their versions, someone has edited them, and that is the newer change.
    pub fn new(document: &Document) -> Self {
        let Versions { entries: versions, progress } = &*document.versions;
        let mut entries: BTreeMap<_, _> = versions
            .iter()
            .map(|(id, &(version, origin, _))| (*id, Entry { version, origin, content: None }))
            .collect();
        for (id, content) in contents(&document.records) {
            let (version, origin) = match versions.get(&id) {
                Some(&(version, origin, true)) => (version, origin),
                Some(&(version, _, false)) => (version.saturating_add(1), 0),
                // Another server may still have a deletion that this one has forgotten.
                None if progress.horizon > 0 => (progress.horizon.saturating_add(1), 0),
                None => (0, 0),
            };
            entries.insert(id, Entry { version, origin, content: Some(content) });
        }
        Self { entries, progress: progress.clone() }
    }

    /// The ledger with the newer entries of the other servers.
    #[must_use]
    pub fn merge(&self, others: &[Arc<Self>]) -> Self {
        let mut merged = self.clone();
        for (id, entry) in others.iter().flat_map(|other| &other.entries) {
            let own = merged.entries.entry(*id).or_insert_with(|| entry.clone());
            let lacks_origin = own.origin == 0 || entry.origin == 0;
            if rank(own) < rank(entry) {
                own.clone_from(entry);
            }
            if lacks_origin {
                own.origin = 0;
            }
        }
        for (id, entry) in &mut merged.entries {
            if self.has_forgotten(*id, entry) || others.iter().any(|other| other.has_forgotten(*id, entry)) {
                entry.content = None;
            }
        }
        merged.delete_excluded();
        merged.forget_deletions(others);
        merged.advance(others);
        merged
    }

    /// Notes that updates have led to `records`. With the first change, `random` becomes the origin of this site.
    ///
    /// The TXT records that they have `named` get a new version even if they are unchanged here: another site may have
    /// an older statement about them that has not arrived yet.
    pub fn update(
        &mut self,
        records: &DynamicRecords,
        named: impl IntoIterator<Item = EntryId>,
        now: Timestamp,
        random: Origin,
    ) {
        let after: BTreeMap<_, _> = contents(records).collect();
        let before: BTreeSet<EntryId> = self.present().map(|(_, id, _)| id).collect();
        let mut changed = &before ^ &after.keys().copied().collect::<BTreeSet<_>>();
        changed.extend(named);
        if self.progress.origin == 0 && !changed.is_empty() {
            self.progress.origin = random;
        }
        // Whatever the clock says, the change is newer than all that is known about its names, and than the site's last.
        let Progress { origin, horizon, .. } = self.progress;
        let names: BTreeSet<_> = changed.iter().filter_map(|id| Some(&after.get(id)?.name)).collect();
        let related = self.entries.iter().filter(|(id, entry)| {
            entry.origin == origin
                || changed.contains(*id)
                || entry.content.as_ref().is_some_and(|content| names.contains(&content.name))
        });
        let known = related.map(|(_, entry)| entry.version).fold(horizon, u64::max);
        let version = known.saturating_add(1).max(u64::try_from(now.0).unwrap_or_default());
        for id in changed {
            let origin = if self.entries.get(&id).is_some_and(|entry| entry.origin == 0) { 0 } else { origin };
            self.entries.insert(id, Entry { version, origin, content: after.get(&id).cloned() });
        }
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
    pub fn document(&self) -> Document {
        let entries =
            self.entries.iter().map(|(id, entry)| (*id, (entry.version, entry.origin, entry.content.is_some())));
        let versions = Versions { entries: entries.collect(), progress: self.progress.clone() };
        Document { records: Arc::new(self.records()), versions: Arc::new(versions) }
    }

    /// True if this ledger has seen the entry, and has since dropped its deletion.
    fn has_forgotten(&self, id: EntryId, entry: &Entry) -> bool {
        entry.version <= self.progress.horizon
            && self.progress.seen.get(&entry.origin).is_some_and(|seen| entry.version <= *seen)
            && !self.entries.contains_key(&id)
    }

    /// Notes that this ledger has all that the others have seen.
    ///
    /// A restored site lacks some of its own updates, so those too count as seen only once another server has them.
    fn advance(&mut self, others: &[Arc<Self>]) {
        let Progress { origin: own, horizon, seen } = &mut self.progress;
        *horizon = others.iter().map(|other| other.progress.horizon).fold(*horizon, u64::max);
        if others.iter().any(|other| other.progress.origin == *own) {
            // The document is a copy of another site's.
            *own = 0;
        }
        for other in others {
            let stated = other.progress.seen.iter().map(|(origin, version)| (*origin, *version));
            for (origin, version) in other.entries.values().map(|entry| (entry.origin, entry.version)).chain(stated) {
                // Without this limit, each acknowledgement would cause another write.
                let version = if origin == *own { version.min(*horizon) } else { version };
                if origin != 0 && version > *seen.get(&origin).unwrap_or(&0) {
                    seen.insert(origin, version);
                }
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

    /// Drops the oldest deletions, except those of records that another server still has.
    fn forget_deletions(&mut self, others: &[Arc<Self>]) {
        for (has_origin, kept) in [(true, KEPT_DELETIONS), (false, KEPT_WITHOUT_ORIGIN)] {
            let deleted =
                self.entries.iter().filter(|(_, one)| one.content.is_none() && (one.origin > 0) == has_origin);
            let mut deleted: Vec<_> = deleted.map(|(id, entry)| (Reverse(entry.version), *id)).collect();
            deleted.sort_unstable();
            for (Reverse(version), id) in deleted.into_iter().skip(kept) {
                if others.iter().all(|other| other.entries.get(&id).is_none_or(|entry| entry.content.is_none())) {
                    self.entries.remove(&id);
                    self.progress.horizon = self.progress.horizon.max(version);
                }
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
