//! What server sites state about the clusters of others, and about their own name servers.

use std::{net::IpAddr, sync::Arc};

use serde::{Deserialize, Serialize};

use super::SiteName;
use crate::{ObjectKey, RecordId, ResourceKind, Timestamp};

/// The name server of a site.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct NameServers {
    /// Its advertised addresses.
    pub addresses: Vec<IpAddr>,
    /// Whether the site has joined another, which keeps the name `ns1`.
    pub has_joined: bool,
}

/// How entries have left a report, for a reader that has missed versions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Losses {
    /// The sequence number of the last version that lost much at once, or had no predecessor.
    pub sudden_at: u64,
    /// How many entries were removed otherwise, in all versions.
    pub gradual: u64,
}

/// A Nacos group that a site reads.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Registry {
    /// The target namespace of its services.
    pub namespace: Arc<str>,
    /// The beginning of their IDs.
    pub prefix: Arc<str>,
    /// A digest of the addresses of its servers. Equal addresses may mean different servers at different sites.
    pub servers: String,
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
    /// The claim of an agent.
    Claim(SiteName, RecordId),
    /// An entry that has vanished from the report of a site.
    Held(SiteName, ObjectKey),
    /// The checksum of a hold.
    Released(String),
    /// The registries of a site and of another site that is a server.
    Registries(Arc<[(SiteName, Registry); 2]>),
    /// The deletions of configuration objects at the server itself.
    Removals,
}

/// What a new replica or another server could not derive from the reports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Statement {
    /// When a server first saw the claim.
    FirstSeen(Timestamp),
    /// The entry stays in effect.
    Held {
        /// Releases the hold.
        checksum: String,
        /// The entry, in the format of a shard.
        entry: String,
    },
    /// An operator has released the hold.
    Released,
    /// The two registries are one.
    Same,
    /// What its deletion guard has decided.
    Removals {
        /// How many deletions have taken effect.
        count: u64,
        /// The hashes of the keys of the last ones, oldest first.
        recent: Arc<Vec<u32>>,
        /// Whether any other deletion waits or is held.
        pending: bool,
    },
}
