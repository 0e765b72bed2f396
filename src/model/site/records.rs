//! What a server site tells the other sites about the dynamic records (RFC 2136) and the DNSSEC keys of its zones.
//!
//! Any site may accept an update, so the sites merge their records. An *entry* is the addition or deletion of a record.
//! It has a *version*, and the highest version wins. Records from before the sites were linked have no version, and are
//! *imported* with version 0. Old deletions are dropped (*forgotten*) to limit the size. A *statement* is a keyed value
//! that a site writes to its report for the other sites.

use std::sync::Arc;

use mcdns_dns::{OwnerName, RecordType, Rrset};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::collections::{SortedMap, SortedSet};

/// The subject of a statement. The name is the apex of the zone.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Key {
    /// One entry of the dynamic records.
    Entry(OwnerName, EntryId),
    /// Which changes the entries reflect.
    Progress(OwnerName),
    /// The DNSSEC keys. A site that never had any makes no statement.
    Keys(OwnerName),
    /// Which DNSSEC keys have been replaced.
    KeyHistory(OwnerName),
}

/// The statement for the [`Key`] of the same name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Statement {
    /// The entry as the site has stored it.
    Entry(Entry),
    /// The progress as the site has stored it.
    Progress(Progress),
    /// Whether the site has keys. Private keys are never part of a report.
    Keys(KeyState),
    /// The history as the site has stored it.
    KeyHistory(Arc<KeyHistory>),
}

/// The public part of a DNSSEC key.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct KeyId {
    /// The key tag.
    pub tag: u16,
    /// In Base64.
    pub public_key: String,
}

/// What another server needs to notice that its keys are out of date.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyHistory {
    /// The key whose DS the parent should have.
    pub wanted: KeyId,
    /// The keys that still sign, but whose DS a rollover is replacing.
    pub retiring: SortedSet<KeyId>,
    /// The keys that a rollover or a command has replaced.
    pub retired: SortedSet<KeyId>,
    /// A key is listed once for each time that a command has undone its retirement.
    pub adopted: Vec<KeyId>,
}

/// Whether a site has the DNSSEC keys of a zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum KeyState {
    /// The site has keys, or has not checked yet.
    Held,
    /// The site had keys, and no longer has them.
    Lost,
}

/// The digest of a [`Content`].
pub type EntryId = u64;

/// A random number for a series of updates by one process, or the digest of the link that imported unversioned records.
pub type Origin = u64;

/// A version vector. If a site lacks a record, this shows whether the site has forgotten its deletion or has never seen
/// the record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The link under which the site has stored versions; 0 if it has none.
    pub link: Origin,
    /// The links for which the site has all imported records.
    pub imported: SortedSet<Origin>,
    /// The highest version of a forgotten deletion.
    pub horizon: u64,
    /// The version up to which the site has all updates of each origin.
    pub seen: SortedMap<Origin, u64>,
}

/// The addition or deletion of a [`Content`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Unix time in milliseconds, or more if a higher version was known. Records from before the first link have 0.
    pub version: u64,
    /// Where the version was assigned. 0 for a record that was added by hand and has no version yet.
    pub origin: Origin,
    /// The record has existed without a version, so a backup may have it in that form. Its deletion is never forgotten.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub imported: bool,
    /// `None` for a deletion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<Arc<Content>>,
}

/// One TXT record, or a whole RRset of another type.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Content {
    /// The owner name.
    pub name: OwnerName,
    /// The records.
    pub rrset: Rrset,
}

impl Content {
    /// Returns the ID, which is the same at all sites and is also stored. The ID of a TXT record does not depend on its
    /// TTL.
    pub fn id(&self) -> EntryId {
        let Rrset { record_type, ttl, .. } = self.rrset;
        let mut hasher = Sha256::new();
        hasher.update(self.name.as_wire());
        hasher.update(record_type.0.to_be_bytes());
        if record_type != RecordType::TXT {
            hasher.update(ttl.to_be_bytes());
        }
        for data in self.rrset.data() {
            hasher.update((data.len() as u64).to_be_bytes());
            hasher.update(data);
        }
        hasher.finalize().iter().take(8).fold(0, |id, octet| (id << 8) | u64::from(*octet))
    }
}
