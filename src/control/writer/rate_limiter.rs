//! Limits the total rate of the writer's requests to the Kubernetes API server.
//!
//! Requests are evenly paced. The part of the rate that they leave unused is saved up, so that a failover can burst
//! without raising the average.

use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};

use tokio::time::Instant;

/// The number of paced requests that may be sent at once after an idle period.
const PACED_AT_ONCE: u32 = 10;
/// The period over which unused rate accumulates for bursts.
const RESERVE: Duration = Duration::from_mins(5);

/// How a request is limited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    Even,
    /// The request is sent at once, as long as saved-up capacity remains.
    Burst,
}

/// A rate limiter with the generic cell rate algorithm (GCRA).
#[derive(Debug)]
pub(super) struct RateLimiter {
    interval: Duration,
    /// GCRA's theoretical arrival times: for the limit on all requests, and for the limit on `Pace::Even` requests.
    next: Mutex<(Instant, Instant)>,
}

impl RateLimiter {
    /// Allows `per_second` writes, at least one.
    pub(super) fn new(per_second: u32) -> Self {
        let now = Instant::now();
        Self { interval: Duration::from_secs(1) / per_second.max(1), next: Mutex::new((now, now)) }
    }

    /// Waits until the next request is allowed. Returns whether it had to wait.
    pub(super) async fn acquire(&self, pace: Pace) -> bool {
        let wait = self.reserve(pace, Instant::now());
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        !wait.is_zero()
    }

    fn reserve(&self, pace: Pace, now: Instant) -> Duration {
        let take = |next: &mut Instant, tolerance: Duration| {
            *next = now.max(*next) + self.interval;
            next.duration_since(now).saturating_sub(tolerance)
        };
        let (all, paced) = &mut *self.next.lock().unwrap_or_else(PoisonError::into_inner);
        let wait = take(all, RESERVE);
        if pace == Pace::Even { wait.max(take(paced, self.interval * PACED_AT_ONCE)) } else { wait }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_burst_uses_only_what_paced_writes_left_unused() {
        let rate_limiter = RateLimiter::new(50);
        let millis = async |pace, writes| {
            let start = Instant::now();
            for _ in 0..writes {
                rate_limiter.acquire(pace).await;
            }
            start.elapsed().as_millis()
        };
        assert_eq!(millis(Pace::Even, PACED_AT_ONCE + 50).await, 1000);
        assert_eq!(millis(Pace::Burst, 15_000 - PACED_AT_ONCE).await, 0);
        assert_eq!((millis(Pace::Burst, 50).await, millis(Pace::Even, 50).await), (1000, 1000));
        tokio::time::advance(Duration::from_secs(10)).await;
        assert_eq!(millis(Pace::Burst, 550).await, 1000);
    }
}
