//! Fuzz targets that send nearly valid requests to the server, and check the invariants of every answer.
//!
//! ```text
//!   bolero ──► Exchange (a request, its listener, policy and transport) ──► Responder ──► answer
//!                                                                               │
//!        invariants.rs: the rules for each answer ◄── strict.rs, hickory-proto ◄┘
//! ```
//!
//! Each target runs briefly here, with fixed seeds. `cargo xtask fuzz` runs it for longer with new seeds, and prints
//! the seed of any failure.

use crate::support;

mod exchange;
mod fixture;
mod framing;
mod generators;
mod harness;
mod invariants;
mod messages;
pub(crate) mod signed;
mod strict;
