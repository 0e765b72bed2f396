//! Tests against other DNS software, which `cargo xtask test` installs.

#![allow(clippy::panic, reason = "a test fails by a panic")]

#[path = "../fixtures/mod.rs"]
mod fixtures;
#[path = "../fuzz/peers.rs"]
mod fuzz;
#[path = "../../../dns/tests/samples.rs"]
mod samples;
#[path = "../support/mod.rs"]
mod support;

mod edns;
mod encrypted;
mod large_rrsets;
mod record_types;
mod secondaries;
mod signatures;
mod taps;
mod transfers;
mod wildcard;
mod zones;
