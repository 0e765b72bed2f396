//! Limits the share of a thread's time that goes into new signatures.

use std::time::{Duration, Instant};

/// After an idle time, the budget of this period may be spent in one burst. The socket buffer queues queries meanwhile.
const PERIOD: Duration = Duration::from_millis(80);

/// Limits signing to `1 / parts` of the elapsed time, so a slow or busy processor signs less.
#[derive(Debug)]
pub(super) struct Budget {
    parts: u32,
    /// The time at which the budget will have recovered from all work so far.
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
