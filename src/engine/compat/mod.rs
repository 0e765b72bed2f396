//! The released types and methods that have successors. Only the `compat` modules of other crates use them.

#![allow(deprecated, reason = "this module implements the released interface")]

mod engine;
mod model;
mod readers;
mod results;
mod simulation;
mod views;

pub use self::{model::*, results::*, simulation::*, views::AsView};
