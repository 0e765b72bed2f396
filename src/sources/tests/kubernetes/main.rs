//! Tests of the watches and of discovery, against in-process API servers with fault injection.

#![allow(deprecated, reason = "these tests cover the released interface too")]

mod crds;
mod discovery;
mod faults;
mod harness;
mod health;
mod host;
mod members;
mod outages;
mod released;
mod traffic;
mod turns;
