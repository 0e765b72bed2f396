//! Stores a [`SiteReport`](mcdns_model::report::SiteReport) in Kubernetes objects, and reads it back. It does no I/O.
//!
//! ```text
//!   mcdns        index: shard 0 is in slot b at sequence 17, shard 1 in slot a at sequence 12
//!   mcdns.0a     mcdns.0b     mcdns.1a     mcdns.1b
//! ```
//!
//! A *report* is what a site has read from its clusters, for the replicas, commands and linked sites that cannot read
//! them. It may be too large for one object, so it is split into *shards*, which an *index* object lists. Each shard
//! has two objects, called slots. The writer fills the slots that the index does not refer to, and then replaces the
//! index. That last write commits the version, so a reader sees all of a change or none of it, even if the writer
//! crashes.

mod copy;
pub mod gzip;
mod losses;
mod merge;
mod planner;
mod reader;
mod shard;
#[cfg(test)]
mod tests;
mod wire;

use std::collections::BTreeMap;

use mcdns_crds::report::SiteReportSpec;
use thiserror::Error;

pub use copy::{COPY_NAME, Encoded};
pub use losses::take_large_loss;
pub use merge::{has_kept_entries, merged};
pub use planner::{ENTRIES_PER_SHARD, MAX_AGENT_EXPORTS, MAX_HISTORY, Planner, TooLarge, export_count, shard_limit};
pub use reader::{Reader, Version};
pub use wire::{decode_entry, encode_entry};

/// The objects of a report by name.
pub type Objects = BTreeMap<String, SiteReportSpec>;

/// Why the objects in the host are not a usable report.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Unusable {
    /// An object does not exist.
    #[error("SiteReport {0} does not exist")]
    Missing(String),
    /// An object cannot be decoded, or belongs to another version than the index expects.
    #[error("SiteReport {0} is damaged: {1}")]
    Damaged(String, String),
    /// An object has the format of a newer mcdns release.
    #[error("SiteReport {0} has format {1}, which this release cannot read")]
    NewerFormat(String, i64),
    /// The sequence number has not increased, as happens when the host cluster is restored from a backup.
    #[error("SiteReport {0} is older than a version that this server has seen")]
    Outdated(String),
}

/// Whether an object belongs to the report whose index has the name `report`.
pub fn is_report_object(report: &str, object: &str) -> bool {
    let shard = object.strip_prefix(report).and_then(|rest| rest.strip_prefix('.')?.strip_suffix(['a', 'b']));
    object == report || shard.is_some_and(|number| number.parse::<u16>().is_ok())
}
