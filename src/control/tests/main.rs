//! The writer and the Lease against an in-process API server.

#![allow(deprecated, reason = "these tests cover the released interface too")]

mod clusters;
mod discovered;
mod groups;
mod kept;
mod lease;
mod records;
mod refusals;
mod stage;
mod traffic;
