//! What linked servers tell each other about deletions, so that their deletion guards agree. Also describes a site's
//! name server and Nacos groups.
//!
//! Each site writes a report for the others, with an *entry* for each cluster and workload, and *statements* for all
//! other data. Each *version* of the report has a sequence number. A server that has missed versions cannot see whether
//! a missing entry was deleted normally or *lost* in a mass deletion, which it must hold. Most statements here answer
//! that question. A *copy* is a configuration object at one site.

use std::{net::IpAddr, ops::RangeInclusive, sync::Arc};

use serde::{Deserialize, Serialize};

use super::SiteName;
use crate::{ObjectKey, RecordId, ResourceKind, Timestamp, collections::SortedSet};

/// The name server of a site.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct NameServers {
    /// Its advertised addresses.
    pub addresses: Vec<IpAddr>,
    /// Whether the site has joined another site. That other site keeps the name `ns1`.
    pub has_joined: bool,
}

/// How entries have left a report, for a reader that has missed versions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Losses {
    /// The sequence number of the last version that lost many entries at once, or had no predecessor.
    pub sudden_at: u64,
    /// The sequence numbers of this version and its ancestors. If an ancestor had an entry that this version lacks, the
    /// entry was deleted normally, unless the report has a [`Key::Lost`] for it.
    pub history: Vec<RangeInclusive<u64>>,
}

impl Losses {
    /// Whether the history has a version.
    pub fn descends_from(&self, sequence: u64) -> bool {
        self.history.iter().any(|range| range.contains(&sequence))
    }
}

/// A copy of a configuration object: the hashes of its key and of its UID.
pub type CopyId = (u32, u32);

/// A Nacos group that a site reads.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Registry {
    /// The Kubernetes namespace that its services are mapped to.
    pub namespace: Arc<str>,
    /// The common prefix of the IDs of its services.
    pub prefix: Arc<str>,
    /// The operator's name for its Nacos cluster. Equal addresses may mean different servers at different sites.
    pub id: Option<String>,
}

impl Registry {
    /// Whether an object is one of its services.
    pub fn contains(&self, key: &ObjectKey) -> bool {
        key.kind == ResourceKind::NacosService && key.namespace == self.namespace && key.name.starts_with(&*self.prefix)
    }
}

/// What a statement is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Key {
    /// An agent's request for the names of a record. The oldest request wins a name, and an agent could backdate its
    /// objects, so the servers note when they first saw it.
    Claim(SiteName, RecordId),
    /// An entry that has vanished from the report of a site, and whose deletion is held.
    Held(SiteName, ObjectKey),
    /// The checksum of a hold that was released.
    Released(String),
    /// An entry that vanished from the site's own report together with many others. Agents state this too.
    Lost(ObjectKey),
    /// The last version that a site has forgotten, because it was rebuilt or restored. Its summary is split into
    /// numbered parts to limit their size.
    Forgotten(SiteName, u32),
    /// The final deletions of configuration objects.
    Removals,
    /// The holds of configuration objects.
    Holds,
    /// The deletions of the site's own configuration objects that are still within `deletionGuard.settle`, so that the
    /// guard has not decided about them yet.
    Settling,
}

/// State that a new replica or another server could not derive from the entries of the reports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Statement {
    /// When a server first saw the agent's request.
    FirstSeen(Timestamp),
    /// The deleted copies for which other servers wait until the deletion guard has decided.
    Settling(SortedSet<CopyId>),
    /// The entry stays in effect.
    Held {
        /// The checksum that releases the hold.
        checksum: String,
        /// The entry, encoded as in a stored report.
        entry: String,
        /// The last version in which the server saw the entry.
        seen: Option<u64>,
    },
    /// An operator has released the hold.
    Released,
    /// The version that lost the entry.
    LostAt(u64),
    /// A summary of the forgotten version.
    Forgotten {
        /// Its history.
        losses: Losses,
        /// The hashes of the keys of its entries, including the lost ones.
        keys: Arc<SortedSet<u32>>,
    },
    /// The copies whose deletion has passed the guard of their own site, or whose hold has ended.
    Removals {
        /// Rises with each change.
        revision: u64,
        /// The most recently deleted copies, oldest first.
        recent: Arc<Vec<CopyId>>,
    },
    /// The checksum and the objects of each hold.
    Holds(Vec<(String, SortedSet<CopyId>)>),
}
