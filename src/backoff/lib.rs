//! Exponential back-off for retry loops, computed by [`backon`].
//!
//! Delays are deterministic. Callers do the waiting, and apply their own jitter and any `Retry-After`.

use std::time::Duration;

use backon::{BackoffBuilder as _, ExponentialBuilder};

/// Bounds the work for large retry counts. This many doublings grow a delay of one millisecond to 49 days.
const MAX_DOUBLINGS: u32 = 32;

/// A schedule of delays that double up to a limit, with a resolution of one millisecond.
#[derive(Debug, Clone, Copy)]
pub struct Backoff {
    /// The delay before the first retry.
    pub first: Duration,
    /// The longest delay. It also limits `first`.
    pub max: Duration,
}

impl Backoff {
    /// Returns the delay before the next retry, given the number of retries so far.
    pub fn delay(self, retries: u32) -> Duration {
        let builder = ExponentialBuilder::new().with_min_delay(self.first).with_max_delay(self.max).without_max_times();
        let delay = builder.build().nth(retries.min(MAX_DOUBLINGS) as usize).unwrap_or(self.max);
        // backon multiplies in `f32`, so twice 100 ms is 200.000003 ms, which a timer would round up to 201 ms.
        let millis = delay.saturating_add(Duration::from_micros(500)).as_millis();
        u64::try_from(millis).map_or(self.max, Duration::from_millis).max(self.first).min(self.max)
    }

    /// Returns the delay that follows `previous`.
    pub fn after(self, previous: Duration) -> Duration {
        Self { first: previous, ..self }.delay(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_exactly_up_to_the_limit() {
        for first in [1, 50, 100, 200, 250, 400, 1000, 5000, 30_000, 60_000].map(Duration::from_millis) {
            for max in [1, 5, 10, 30, 60, 600, 1800, 3600].map(Duration::from_secs) {
                let backoff = Backoff { first, max };
                for retries in 0..30 {
                    let expected = (first * (1 << retries)).min(max);
                    assert_eq!(backoff.delay(retries), expected, "{backoff:?}");
                    assert_eq!(backoff.after(expected), backoff.delay(retries + 1), "{backoff:?}");
                }
                assert_eq!(backoff.delay(u32::MAX), max);
            }
        }
    }

    #[test]
    fn extreme_delays_neither_overflow_nor_round_to_zero() {
        for first in [Duration::from_nanos(1), Duration::MAX] {
            assert_eq!(Backoff { first, max: Duration::MAX }.delay(1), first);
        }
    }
}
