//! Tests of the public API of the core.

mod fuzz;
mod plans;
mod record_types;
mod records;
mod zones;
