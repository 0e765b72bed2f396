//! Tests of the public API of the state directory.

mod fuzz;
