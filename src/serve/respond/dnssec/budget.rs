//! Limits the share of a thread's time that goes into computing DNSSEC signatures.
//!
//! Queries for random names each need a new signature, and could otherwise keep the thread from answering other
//! queries.

use std::time::{Duration, Instant};

/// The burst limit: an idle thread may spend its share of this period at once. Meanwhile, other queries wait in the
/// socket buffer.
const PERIOD: Duration = Duration::from_millis(80);

/// Limits signing to `1 / parts` of the elapsed time, so a slow or busy processor signs less.
#[derive(Debug)]
pub(super) struct Budget {
    parts: u32,
    /// The time at which the budget will have recovered from all work so far.
    recovered_at: Option<Instant>,
}

impl Budget {
    pub(super) fn one_part_in(parts: u32) -> Self {
        Self { parts, recovered_at: None }
    }

    pub(super) fn is_spent(&self, now: Instant) -> bool {
        self.recovered_at.is_some_and(|until| until >= now + PERIOD)
    }

    pub(super) fn charge(&mut self, start: Instant, end: Instant) {
        // If the thread was descheduled while signing, the measured time is far too long. Cap the cost, so that one
        // such pause does not exhaust the budget.
        let cost = ((end - start) * self.parts).min(PERIOD / 4);
        self.recovered_at = Some(self.recovered_at.map_or(start, |until| until.max(start)) + cost);
    }
}
