//! The publishing loop with the in-memory publisher.

mod battery;
mod lease;
mod ownership;
mod publish_loop;
mod restart;
