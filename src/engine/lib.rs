//! Computes names and answers from resources. It does no I/O and reads no clock.
//!
//! ```text
//!   Observation ─► deletion guard ─► store ─► adapters ─► claims, exports ─► health ─► traffic ─► names ─► Update
//! ```
//!
//! Tests check that the order of observations never matters, that an incremental result equals the full one, and that
//! one bad object never affects another.
//!
//! This crate is internal to mcdns and no interface. Other programs use `mcdns-core`.

mod adapters;
#[cfg_attr(clippy, deprecated = "the program uses only the successors")]
pub mod compat;
mod options;
mod records;
mod shared;
mod small;
mod store;

pub use options::{
    DEFAULT_TTL, EmptyLevels, INFRASTRUCTURE_TTL, NameServer, Options, SoaOptions, StaticZone, StatusEntries,
    ZoneOptions,
};
pub use records::*;
pub use store::{Remote, RemoteCluster, RemoteEntry, RemoteHold, SiteServers};
