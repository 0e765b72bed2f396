//! Fuzz targets of the server: nearly valid requests from strangers, and what must be true of every answer.
//!
//! ```text
//!   bolero ──► Exchange (a request, its listener, policy and transport) ──► Responder ──► answer
//!                                                                               │
//!        laws.rs: what an answer owes its request ◄── strict.rs, hickory-proto ◄┘
//! ```
//!
//! Each target runs briefly here, with the same requests each time; `cargo xtask fuzz` runs it for as long as you like,
//! with new ones. A finding of that names the seed that reproduces it.

use crate::support;

mod checked;
mod exchange;
mod framing;
mod laws;
mod messages;
pub(crate) mod signed;
mod strict;
mod words;
mod world;
