//! Load tests of the `mcdns` binary. They measure memory, file descriptors and time, so they run one at a time.

mod abuse;
mod abuse_of_memory;
mod abuse_of_streams;
mod countries;
#[path = "../program/mod.rs"]
mod program;
mod reaction;
