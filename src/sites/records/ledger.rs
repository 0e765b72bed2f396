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
    site::records::{Content, Entry, EntryId},
};

use super::{Document, Versions};

/// The size limit of a dynamic RRset in a message, which leaves room for signatures.
pub const MAX_RRSET: usize = 60_000;
/// How many deletions stay although all servers have stored them, so that a restored site revives no record.
pub(super) const KEPT_DELETIONS: usize = 2000;

/// The newest known addition or deletion of each entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ledger(pub(super) BTreeMap<EntryId, Entry>);

impl Ledger {
    /// Where the records differ from their versions, someone has edited them, and that is the newer change.
    pub fn new(document: &Document) -> Self {
        let versions = &document.versions.0;
        let mut entries: BTreeMap<_, _> =
            versions.iter().map(|(id, (version, _))| (*id, Entry { version: *version, content: None })).collect();
        for (id, content) in contents(&document.records) {
            let version = versions.get(&id).map(|(version, is_present)| version.saturating_add(u64::from(!is_present)));
            entries.insert(id, Entry { version: version.unwrap_or_default(), content: Some(content) });
        }
        Self(entries)
    }

    /// Takes the newer entries of the other servers.
    #[must_use]
    pub fn merge(mut self, others: &[Arc<Self>]) -> Self {
        for (id, entry) in others.iter().flat_map(|other| &other.0) {
            if self.0.get(id).is_none_or(|own| rank(own) < rank(entry)) {
                self.0.insert(*id, entry.clone());
            }
        }
        self.delete_excluded();
        self.forget_deletions(others);
        self
    }

    /// Notes that updates have led to `records`.
    ///
    /// The TXT records that they have `named` get a new version even if they are unchanged here: another site may have
    /// an older statement about them that has not arrived yet.
    pub fn update(&mut self, records: &DynamicRecords, named: impl IntoIterator<Item = EntryId>, now: Timestamp) {
        let after: BTreeMap<_, _> = contents(records).collect();
        let before: BTreeSet<EntryId> = self.present().map(|(_, id, _)| id).collect();
        let mut changed = &before ^ &after.keys().copied().collect::<BTreeSet<_>>();
        changed.extend(named);
        // Whatever the clock says, the change is newer than all that is known about its names.
        let names: BTreeSet<_> = changed.iter().filter_map(|id| Some(&after.get(id)?.name)).collect();
        let related = self.0.iter().filter(|(id, entry)| {
            changed.contains(*id) || entry.content.as_ref().is_some_and(|content| names.contains(&content.name))
        });
        let now = u64::try_from(now.0).unwrap_or_default();
        let version = related.map(|(_, entry)| entry.version.saturating_add(1)).fold(now, u64::max);
        self.0.extend(changed.into_iter().map(|id| (id, Entry { version, content: after.get(&id).cloned() })));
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
        let versions = self.0.iter().map(|(id, entry)| (*id, (entry.version, entry.content.is_some())));
        Document { records: Arc::new(self.records()), versions: Arc::new(Versions(versions.collect())) }
    }

    fn present(&self) -> impl Iterator<Item = (u64, EntryId, &Content)> {
        self.0.iter().filter_map(|(id, entry)| Some((entry.version, *id, entry.content.as_deref()?)))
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
        for (version, id, Content { name, rrset }) in self.newest_first() {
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
                excluded.push((id, Entry { version, content: None }));
            }
        }
        self.0.extend(excluded);
    }

    /// Drops the oldest deletions, except those of records that another server still has.
    fn forget_deletions(&mut self, others: &[Arc<Self>]) {
        let deleted = self.0.iter().filter(|(_, entry)| entry.content.is_none());
        let mut deleted: Vec<_> = deleted.map(|(id, entry)| (Reverse(entry.version), *id)).collect();
        deleted.sort_unstable();
        for (_, id) in deleted.into_iter().skip(KEPT_DELETIONS) {
            if others.iter().all(|other| other.0.get(&id).is_none_or(|entry| entry.content.is_none())) {
                self.0.remove(&id);
            }
        }
    }
}

/// Of equal versions, a deletion wins, and then the lower TTL.
fn rank(entry: &Entry) -> (u64, Reverse<Option<Ttl>>) {
    (entry.version, Reverse(entry.content.as_ref().map(|content| content.rrset.ttl)))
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
