//! The released items that have successors.

mod input;
mod methods;
mod output;

pub use self::{input::*, output::*};
