//! Dynamic updates of a running server with a state directory.

#![allow(deprecated, reason = "these tests cover the released interface too")]

mod fuzz;
mod server;
mod updates;
