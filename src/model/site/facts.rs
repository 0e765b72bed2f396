//! What server sites state about the clusters of others, and about their own name servers.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::SiteName;
use crate::{ObjectKey, RecordId, Timestamp};

/// The name server of a site.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct NameServers {
    /// Its advertised addresses.
    pub addresses: Vec<IpAddr>,
    /// Whether the site has joined another, which keeps the name `ns1`.
    pub has_joined: bool,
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
}
