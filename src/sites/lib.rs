//! Merges the reports of linked sites, so that every server site answers with the same names.
//!
//! A *site* is one installation of mcdns, and its *host* is the cluster that it runs in. Each site writes a report to
//! the API servers of the others. This crate decides what one replica takes from those reports, and what it adds to its
//! own. It does no I/O, and does not change the engine. Start reading at [`Sites`].
//!
//! ```text
//!                                     ┌─ facts: clusters and exports ──────┐
//!   transport ─► SiteEvent ─► Roster ─┼─ config: Domains, policies, ... ───┼─► PeerInputs
//!                                     ├─ operations: cordons and drains ───┼─► statements in this site's report
//!                                     ├─ failback: delays and pins ────────┤
//!                                     └─ records: dynamic records ─────────┘
//! ```
//!
//! | Term | Meaning |
//! |---|---|
//! | server, agent | The roles of a site. A server answers queries; an agent only reports its clusters |
//! | link | The contents of a Site object. Its *epoch* increases when the site is linked anew |
//! | version | One state of a report, identified by its sequence number |
//! | entry | An observation in a report: a cluster, or the names and addresses of a workload |
//! | list | All objects of one kind in one cluster. It is current, stale or unread |
//! | statement | Any other keyed value in a report, such as a configuration object, a cordon or a dynamic record |
//! | export | The addresses and endpoint counts of one workload in one cluster |
//! | hold | A mass deletion that does not take effect until it is released or the objects begin to return |

#![allow(clippy::disallowed_macros, reason = "the tests of this crate have debug assertions; see Cargo.toml")]

mod agent_limits;
pub mod config;
mod digests;
mod explain;
pub mod facts;
mod failback;
mod findings;
mod link_memory;
mod merge;
pub mod operations;
pub mod records;
pub mod report;
mod roster;
mod statements;
pub mod tiers;
pub mod transport;

pub use digests::Digests;
pub use failback::SharedFailbacks;
pub use link_memory::LinkMemory;
pub use merge::{SiteEvent, Sites};
pub use roster::{Peer, Roster, SavedRoster};
