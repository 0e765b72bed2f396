//! The released types that have successors, with their conversions. Only [`stored`](crate::stored) and the `compat`
//! modules of other crates use them.

#![allow(deprecated, reason = "this module implements the released interface")]

mod choice;
mod clusters;
mod convert;
mod extension;
mod findings;
mod health;
mod markers;
mod objects;
mod policies;
mod pools;
mod records;
#[cfg(test)]
mod tests;

pub use self::{
    choice::*, clusters::*, convert::*, extension::*, findings::*, health::*, markers::*, objects::*, policies::*,
    pools::*, records::*,
};
