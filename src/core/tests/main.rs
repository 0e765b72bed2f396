//! Tests of the public API of the core.

#![allow(deprecated, reason = "the tests cover the released interface too")]

mod fuzz;
mod plans;
mod record_types;
mod records;
mod zones;
