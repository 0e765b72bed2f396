//! What is served: zones and their master files, the snapshot, and the lookups of the query path.

pub mod clients;
pub mod master;
mod zones;

pub use zones::*;
