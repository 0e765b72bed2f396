//! The writer and the Lease against an in-process API server.

mod clusters;
mod discovered;
mod groups;
mod kept;
mod lease;
mod records;
mod refusals;
mod support;
mod traffic;
