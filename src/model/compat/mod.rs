//! Types that earlier versions of the library published (the *released* interface), and that the program has since
//! replaced. They are kept for compatibility, with conversions to and from their replacements, which are called
//! *successors*. Only the `compat` modules of other crates use these types.

#![allow(deprecated, reason = "this module implements the released interface")]

mod choice;
mod clusters;
mod convert;
mod extension;
mod findings;
mod health;
mod objects;
mod participation;
mod policies;
mod pools;
mod records;
#[cfg(test)]
mod tests;

pub use self::{
    choice::*, clusters::*, convert::*, extension::*, findings::*, health::*, objects::*, participation::*,
    policies::*, pools::*,
};
pub use crate::stored::v1::*;
