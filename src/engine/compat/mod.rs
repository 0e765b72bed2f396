//! Types and methods that earlier versions of mcdns have published, and that have successors now.
//!
//! They are kept so that programs that use them still compile. Within mcdns, only the `compat` modules of other crates
//! use them.

#![allow(deprecated, reason = "this module implements the released interface")]

mod engine;
mod model;
mod readers;
mod results;
mod simulation;
mod views;

pub use self::{model::*, results::*, simulation::*, views::AsView};
