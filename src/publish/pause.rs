//! How long the task that publishes a zone waits after an error, and how often it compares the entire zone with the
//! provider's records.

use std::time::Duration;

use mcdns_backoff::Backoff;
use tokio::time::Instant;

use crate::{PublishError, Retry};

/// Conflicts in a row that are retried at once.
const IMMEDIATE_RETRIES: u32 = 3;

/// The longest pause after a temporary error while a failover may be waiting.
const MAX_URGENT_PAUSE: Duration = Duration::from_secs(3);

/// Times between comparisons and after errors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// The interval between full comparisons of a zone, before 10% jitter.
    pub compare_every: Duration,
    /// First wait after a temporary error.
    pub first_wait: Duration,
    /// First wait after an error that an operator must fix.
    pub slow_wait: Duration,
    /// Longest wait.
    pub last_wait: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            compare_every: Duration::from_mins(10),
            first_wait: Duration::from_secs(1),
            slow_wait: Duration::from_secs(30),
            last_wait: Duration::from_mins(10),
        }
    }
}

/// When the task may call the provider again.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pause {
    pub(crate) until: Instant,
    /// The earlier end that applies while a failover may be waiting.
    pub(crate) urgent_until: Instant,
}

impl Pause {
    /// A pause that does not delay failovers.
    pub(crate) fn routine(length: Duration) -> Self {
        let now = Instant::now();
        Self { until: now + length, urgent_until: now }
    }

    /// The pause after an error. `failures` is the number of consecutive errors before it.
    pub(crate) fn after(error: &PublishError, failures: u32, timing: Timing) -> Self {
        let backoff = |first| Backoff { first, max: timing.last_wait }.delay(failures).min(timing.last_wait);
        let (length, urgent) = match error.retry() {
            Retry::Now if failures < IMMEDIATE_RETRIES => (Duration::ZERO, Duration::ZERO),
            Retry::WhenLeading => (Duration::ZERO, Duration::ZERO),
            Retry::Now | Retry::Differently => (backoff(timing.first_wait), MAX_URGENT_PAUSE),
            Retry::After(asked) => (backoff(timing.first_wait).max(asked), MAX_URGENT_PAUSE.max(asked)),
            Retry::Slowly => (backoff(timing.slow_wait), timing.slow_wait),
        };
        let now = Instant::now();
        Self { until: now + length, urgent_until: now + length.min(urgent) }
    }
}
