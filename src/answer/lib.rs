//! What is served: zones and their master files, the snapshot, and the lookups of the query path.
//!
//! This crate is internal to mcdns and has no stable API. Other programs use `mcdns-core`.

pub mod clients;
pub mod master;
mod zones;

pub use zones::*;
