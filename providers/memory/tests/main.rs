//! The publishing loop with the in-memory publisher.

mod battery;
mod ownership;
mod publish_loop;
mod restart;
