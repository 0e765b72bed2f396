//! Merges the reports of linked sites into one server's engine, and makes that server's statements. It does no I/O.
//!
//! ```text
//!                                     ┌─ facts: clusters and exports ──────┐
//!   transport ─► SiteEvent ─► Roster ─┼─ config: Domains, policies, ... ───┼─► engine
//!                                     ├─ operations: cordons and drains ───┼─► statements in the own report
//!                                     └─ records: dynamic records ─────────┘
//! ```
//!
//! This crate is internal to mcdns and no interface.

pub mod config;
mod digests;
mod explain;
pub mod facts;
mod findings;
mod hub;
mod limits;
pub mod operations;
pub mod records;
mod roster;
mod statements;
pub mod transport;

pub use digests::Digests;
pub use hub::{SiteEvent, Sites};
pub use roster::{Peer, Roster, SavedRoster};
