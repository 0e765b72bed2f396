//! Watches against API servers in this process, with every fault on demand.

#![allow(deprecated, reason = "these tests cover the released interface too")]

mod crds;
mod discovery;
mod faults;
mod health;
mod host;
mod members;
mod traffic;
mod world;
