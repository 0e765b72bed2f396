//! Dynamic updates of a running server with a state directory.

mod fuzz;
mod server;
mod updates;
