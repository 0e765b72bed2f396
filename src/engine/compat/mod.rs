//! The released types and methods that have successors. Only the `compat` modules of other crates use them.

mod engine;
mod model;
mod results;

pub use self::{model::*, results::*};
