//! Tests of the public API of the state directory.

mod damage;
mod fuzz;
