//! Public APIs of earlier mcdns versions, kept for compatibility. mcdns itself uses their replacements in `internal`.

#![allow(deprecated, reason = "this module implements the released interface")]

mod input;
mod methods;
mod output;

pub use self::{input::*, output::*};
