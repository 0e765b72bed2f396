//! Compares the answers of mcdns with those of a real CoreDNS.
//!
//! Everything listens on free ports of the loopback interface, has its files in folders of its own, and ends with the value
//! that started it.

#![allow(clippy::missing_panics_doc, clippy::unwrap_used, clippy::panic, reason = "this is for tests, which fail so")]

mod coredns;
mod query;
mod served;

use std::env;

pub use coredns::CoreDns;
pub use query::{Answer, Asked, ask, is_wrong_denial};
pub use served::Served;
pub use support::process::TIMEOUT as PATIENCE;

/// How many questions a comparison asks: what `MCDNS_INTEROP_QUERIES` says, else so many.
pub fn queries(few: usize) -> usize {
    env::var("MCDNS_INTEROP_QUERIES").ok().and_then(|text| text.parse().ok()).unwrap_or(few)
}
