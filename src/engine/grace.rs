//! The rule for a status that loses its addresses: the last ones stay for the grace period, counted from the first
//! version of the object that lacked them. Without a clock, nothing stays.
//!
//! Only the stored forms differ. Ingresses, Gateways and routes carry the start of the period, `layer/replaced.rs`
//! stores its end, and `facts/cleared.rs` stores nothing.

use mcdns_model::{LoadBalancerItem, Timestamp};

use crate::options::Options;

/// Puts the `previous` addresses into a status that has lost them. Returns whether it had.
pub(crate) fn keep_addresses(new: &mut Vec<LoadBalancerItem>, previous: &[LoadBalancerItem]) -> bool {
    let is_cleared = new.is_empty() && !previous.is_empty();
    if is_cleared {
        previous.clone_into(new);
    }
    is_cleared
}

impl Options {
    /// Returns the end of the grace period that began at `since`, while that period runs.
    pub(crate) fn grace_end(&self, since: Timestamp, now: Option<Timestamp>) -> Option<Timestamp> {
        let end = since.plus_seconds(self.health.grace_seconds);
        (now? < end).then_some(end)
    }
}
