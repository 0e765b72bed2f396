//! The core of mcdns, without input and output.
//!
//! Values go in and values come out: no sockets, no clocks, no files, no environment. Time, chance and identity are
//! arguments. Data flows through its modules in one direction:
//!
//! ```text
//!   Observation ──► model ──► health ──► steering ──► records ──► Patch ──► answer::Snapshot
//!   (facts only)                                        │
//!                                                       ├──► statuses, DNSEndpoints, check::Finding
//!                                                       └──► plan::WantedName ──► plan::Plan (for publishers)
//! ```
//!
//! Invariants that tests check: the order of observations never matters; an incremental result equals the full one; one
//! bad object never hurts another; the same input gives the same bytes.

pub mod answer;
pub mod bounded;
pub mod check;
pub mod clients;
pub mod discovery;
pub mod dns;
pub mod health;
pub mod model;
pub mod plan;
pub mod proxy;
pub mod records;
pub mod redact;
pub mod steering;
pub mod text;
pub mod traffic;
pub mod units;
