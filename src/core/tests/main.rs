//! Tests of the conversions between released types and their successors. The internal crates test the behaviour.

#![allow(deprecated, reason = "these tests cover the released interface")]

mod engine;
mod model;
