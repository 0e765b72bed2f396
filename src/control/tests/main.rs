//! The writer and the Lease against an in-process API server.

mod clusters;
mod discovered;
mod fixture;
mod groups;
mod lease;
mod records;
mod refusals;
mod traffic;
mod webhook;
