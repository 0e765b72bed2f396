//! A timeout that does not count the time in which the prober could not run.
//!
//! The timeout is divided into slices. A slice that ends late shows that the thread was throttled, suspended or busy.

use std::{pin::Pin, time::Duration};

use tokio::time::{Instant, timeout_at};

const SLICES: u32 = 8;
/// Each slice counts as at least this fraction of the limit, so that even a starved prober detects a silent target
/// after this many slices. A healthy prober needs far fewer.
const MAX_SLICES: u32 = 32;
/// How late a timer may fire on a thread that is not starved.
const PRECISION: Duration = Duration::from_millis(5);

/// Returns `None` if `attempt` has not completed after `limit` of running time.
pub(crate) async fn within<T>(limit: Duration, mut attempt: Pin<&mut impl Future<Output = T>>) -> Option<T> {
    let mut left = limit;
    while !left.is_zero() {
        let slice = left.min(limit / SLICES);
        let end = Instant::now() + slice;
        if let Ok(result) = timeout_at(end, &mut attempt).await {
            return Some(result);
        }
        // A stall began at an unknown time within the slice, so its length is also subtracted from the slice.
        let delay = end.elapsed();
        let counted = if delay <= PRECISION { slice + delay } else { slice.saturating_sub(delay) };
        left = left.saturating_sub(counted.max(limit / MAX_SLICES));
    }
    None
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use tokio::time::{advance, sleep};

    use super::*;

    const LIMIT: Duration = Duration::from_secs(1);

    /// An exchange whose thread stalls in each round trip.
    async fn stalled(round_trips: u32, stall: Duration) {
        for _ in 0..round_trips {
            advance(stall).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_running_prober_keeps_to_the_limit() {
        assert_eq!(within(LIMIT, pin!(sleep(LIMIT * 99 / 100))).await, Some(()));
        assert_eq!(within(LIMIT, pin!(sleep(LIMIT * 101 / 100))).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn stalls_fail_only_a_target_that_never_answers() {
        for stall in [LIMIT / 5, LIMIT, LIMIT * 60] {
            assert_eq!(within(LIMIT, pin!(stalled(12, stall))).await, Some(()), "{stall:?}");
            assert_eq!(within(LIMIT, pin!(stalled(1000, stall))).await, None, "{stall:?}");
        }
    }
}
