//! Tests of the public API of the state directory.

#![allow(deprecated, reason = "the tests cover the released interface too")]

mod compat;
mod damage;
mod fuzz;
