//! Integration tests of master files and zones.

mod fuzz;
mod zones;
