//! Tests that expect closed sockets to be gone at once. They have their own binary, because a child process that another
//! test starts holds a copy of every descriptor for a moment.

mod handover;
mod sockets;
mod support;
#[path = "support/traffic.rs"]
mod traffic;
