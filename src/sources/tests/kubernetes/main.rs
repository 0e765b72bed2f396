//! Tests of the watches and of discovery, against in-process API servers with fault injection.

mod crds;
mod discovery;
mod faults;
mod harness;
mod health;
mod host;
mod late_status;
mod members;
mod outages;
mod timelines;
mod traffic;
mod turns;
