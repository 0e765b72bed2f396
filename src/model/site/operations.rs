//! What linked servers tell each other about cordons, drains and publishers.
//!
//! An operator may cordon a cluster or remove a Drain at any server, even if the object is at another site. The command
//! writes an *order*, which all servers apply. The servers also share the *schedule* of each drain, so that they move
//! traffic together. A *statement* is a keyed value that a site writes to its report for the other sites.
//!
//! An *inventory entry* is the object that lists a cluster, such as its KubeFedCluster; it has the cordon annotation.
//! Each site may have its own *copy* of a Drain, and the *stamp version* in an annotation identifies the spec of a
//! copy. A *restore* is a restore from a backup.

use std::{collections::BTreeMap, sync::Arc};

use data_encoding::HEXLOWER;
use mcdns_dns::{OwnerName, Ttl};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::SiteName;
use crate::{
    ClusterName, Timestamp,
    collections::{SortedMap, SortedSet},
    traffic::{Drain, DrainStatus},
};

/// The prefix of the annotations that hold new orders. They are on the Site object of the site itself.
const ORDER_PREFIX: &str = "orders.mcdns.io/";

/// New orders, by the key of their annotation.
pub type Orders = SortedMap<String, Order>;

/// What a statement is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Key {
    /// The newest order on this subject.
    Order(Subject),
    /// The drain of this name.
    Drain(Arc<str>),
    /// The cordon annotation of a cluster at a site.
    Annotation(SiteName, ClusterName),
    /// The deleted Drains of this name at a server.
    Deletion(SiteName, Arc<str>),
    /// The site's publishers.
    Publications,
}

/// The value of a [`Key`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Statement {
    /// An order, and whether the annotations that the site knows agree with it.
    Order(Order, bool),
    /// The schedule that the site follows.
    Drain(Arc<Progress>),
    /// The newest state that any server has seen.
    Annotation(AnnotationState),
    /// The tombstone of the newest deleted Drain.
    Deletion(Deletion),
    /// Each zone of each publisher.
    Publications(Vec<Publication>),
}

/// What an order is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Subject {
    /// The cordon of a cluster.
    Cordon(ClusterName),
    /// The removal of the Drain with this UID.
    Removal(Arc<str>),
    /// The removal of the Drain with this name and stamp version. A restore changes the UID of a Drain, but keeps these
    /// two.
    Revision(Arc<str>, i64),
}

/// The last edit of the cordon annotation of an inventory entry. Of two states, the greater one is the newer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AnnotationState {
    /// The time of the edit in milliseconds, raised above the version of the previous edit; 0 if the entry's site has
    /// seen no edit.
    pub version: i64,
    /// How often a server has changed `cordoned` since that edit.
    pub amendments: u64,
    /// Whether the cluster is cordoned. After a restore, the annotation may differ.
    pub cordoned: bool,
    /// The state of the inventory entry that the next change is compared with.
    pub seen: Sighting,
}

/// One state of an inventory entry in its API server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Sighting {
    /// When the object was created.
    pub created: Option<Timestamp>,
    /// Its resource version; 0 if that is not a number.
    pub revision: u64,
    /// The value of [`RESTORE_LABEL`](crate::RESTORE_LABEL).
    pub restore: Option<String>,
    /// Whether its annotation cordons.
    pub cordoned: bool,
    /// A Unix time from the entry's managed fields: when the cordon was written or, without a cordon, the latest time
    /// that the entry has had.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub written: Option<i64>,
}

/// The tombstone of a Drain, and of all earlier ones with its name in its host.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Deletion {
    /// The latest creation time of the deleted Drains.
    pub created: Option<Timestamp>,
    /// The highest stamp version of the deleted Drains.
    pub version: i64,
}

/// An operator's change to an object that may be at another site. Of two orders on one subject, the greater wins.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Order {
    /// What it is about.
    pub subject: Subject,
    /// Its time in milliseconds, raised above that of the order that it replaces.
    pub version: i64,
    /// The reason of a cordon, which may be empty; `None` for an uncordon or a removal.
    pub reason: Option<String>,
    /// Whether the order has been applied to the cluster's annotation. From then on, the annotation decides whether the
    /// cluster is cordoned.
    #[serde(default, rename = "isSettled")]
    pub is_applied: bool,
}

/// The schedule of a drain, for all sites.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// Rises when the drain starts anew for another cluster.
    pub round: u64,
    /// Rises with every change.
    pub version: u64,
    /// The site that made the last change.
    pub author: SiteName,
    /// The UID of the Drain at each site. A later drain of the same name has none of them.
    pub copies: SortedMap<SiteName, Arc<str>>,
    /// The stamp versions that those copies have had. They identify a restored copy.
    pub revisions: SortedSet<i64>,
    /// The spec that the status follows from.
    pub spec: Arc<Drain>,
    /// The status. Its generation rises with each change of the spec, in whichever copy the change was made.
    pub status: DrainStatus,
}

/// The progress of a drain at one site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The newest schedule that it knows.
    pub schedule: Schedule,
    /// The state of the site's publishers. Set only while the schedule waits for the publishers to confirm a phase, and
    /// the site's answers follow that schedule.
    pub deliveries: Option<Vec<Delivery>>,
}

/// The state of a drain's names in one zone of one publisher.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Delivery {
    /// The name of the publisher.
    pub publisher: String,
    /// The apex of the zone.
    pub zone: OwnerName,
    /// `None` until this site has published the names. Then the TTL that the publisher cannot lower, or 0 if there is
    /// none.
    pub fixed_ttl: Option<Ttl>,
}

/// One zone of one publisher, as a site sees it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Publication {
    /// The name of the publisher.
    pub publisher: String,
    /// The apex of the zone.
    pub zone: OwnerName,
    /// The site that writes it, if that is known.
    pub holder: Option<SiteName>,
    /// Whether another site can take over by itself. Otherwise only the coordinator writes.
    pub has_lease: bool,
}

impl Order {
    /// Returns the key and the value of its annotation. Different orders have different keys, so writers never conflict.
    pub fn annotation(&self) -> (String, String) {
        let value = serde_json::json!(self).to_string();
        (format!("{ORDER_PREFIX}{}", HEXLOWER.encode(&Sha256::digest(value.as_bytes())[..8])), value)
    }
}

/// Returns the orders among the annotations of a Site. Orders that this release cannot parse are skipped, and remain
/// for the leader of a newer release.
pub fn orders(annotations: &BTreeMap<String, String>) -> Orders {
    let own = annotations.iter().filter(|(key, _)| key.starts_with(ORDER_PREFIX));
    own.filter_map(|(key, value)| Some((key.clone(), serde_json::from_str(value).ok()?))).collect()
}
