//! Three linked servers and an agent, each in a network namespace of its own: `cargo xtask test --only sites`.

mod agent;
mod failback;
mod lost_region;
pub(crate) mod monitor;
mod own_copies;
mod partition;
mod paused_writer;
mod proof;
mod reinstall;
