//! The released items that have successors.

#![allow(deprecated, reason = "this module implements the released interface")]

mod input;
mod methods;
mod output;

pub use self::{input::*, output::*};
