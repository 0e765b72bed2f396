//! Watches against API servers in this process, with every fault on demand.

mod discovery;
mod faults;
mod health;
mod host;
mod members;
mod traffic;
mod world;
