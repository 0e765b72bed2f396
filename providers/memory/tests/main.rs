//! The publishing loop with the in-memory publisher.

mod backlog;
mod conformance;
mod lease;
mod ownership;
mod publish_loop;
mod restart;
