//! Limits the share of a thread's time that goes into new signatures.

use std::time::{Duration, Instant};

/// After a quiet time, the share of this period may be spent at once. The socket buffer holds what arrives meanwhile.
const PERIOD: Duration = Duration::from_millis(80);

/// Allows work during one part of the elapsed time, so a slow or busy processor signs less.
#[derive(Debug)]
pub(super) struct Budget {
    parts: u32,
    /// When the work done so far will have had its share of time.
    paid_until: Option<Instant>,
}

impl Budget {
    pub(super) fn one_part_in(parts: u32) -> Self {
        Self { parts, paid_until: None }
    }

    pub(super) fn is_spent(&self, now: Instant) -> bool {
        self.paid_until.is_some_and(|until| until >= now + PERIOD)
    }

    pub(super) fn charge(&mut self, start: Instant, end: Instant) {
        // The thread may have been suspended. One such pause must not use up the budget.
        let cost = ((end - start) * self.parts).min(PERIOD / 4);
        self.paid_until = Some(self.paid_until.map_or(start, |until| until.max(start)) + cost);
    }
}
