//! Counts and logs requests that fail TSIG verification.

use std::{
    net::SocketAddr,
    sync::atomic::{AtomicU64, Ordering},
};

use super::refusal::{Refusal, TsigError};

/// Log lines per second: enough to see what is going on, but too few for an attacker to fill a disk.
const LINES_PER_SECOND: u64 = 5;

/// Refused signed requests: counted by error, and logged up to a limit.
#[derive(Debug, Default)]
pub struct TsigFailures {
    counts: [AtomicU64; TsigError::ALL.len()],
    /// The second to which `lines` refers.
    second: AtomicU64,
    lines: AtomicU64,
    /// Refusals since the last line that were not logged.
    suppressed: AtomicU64,
}

/// How many signed requests were refused since the start, by error.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TsigTotals([u64; TsigError::ALL.len()]);

impl TsigFailures {
    /// The counts so far.
    pub fn totals(&self) -> TsigTotals {
        TsigTotals(std::array::from_fn(|error| self.counts[error].load(Ordering::Relaxed)))
    }

    /// Counts a refusal, and logs it with the client and the key that it claims, but without secret or MAC.
    pub(crate) fn record(&self, refusal: &Refusal, client: SocketAddr, now: u64) {
        let error = refusal.error();
        self.counts[error as usize].fetch_add(1, Ordering::Relaxed);
        let Some(suppressed) = self.admit(now) else { return };
        let key = refusal.key().map(tracing::field::display);
        // How far off the client's clock is, in seconds, if that is the error.
        let off = refusal.time().filter(|_| error == TsigError::BadTime).map(|time| time.abs_diff(now));
        tracing::warn!(
            %client,
            key,
            error = error.name(),
            algorithm = refusal.algorithm().map(tracing::field::display),
            expected_algorithm = refusal.expected.map(tracing::field::display),
            clock_off = off,
            suppressed,
            "a signed request was refused"
        );
    }

    /// Whether a line may be logged now; if so, how many were suppressed since the last one. Threads that log at the
    /// same moment may write a line more or less.
    fn admit(&self, now: u64) -> Option<u64> {
        if self.second.swap(now, Ordering::Relaxed) != now {
            self.lines.store(0, Ordering::Relaxed);
        }
        if self.lines.fetch_add(1, Ordering::Relaxed) < LINES_PER_SECOND {
            Some(self.suppressed.swap(0, Ordering::Relaxed))
        } else {
            self.suppressed.fetch_add(1, Ordering::Relaxed);
            None
        }
    }
}

impl TsigTotals {
    /// Requests that were refused for this error.
    pub fn of(&self, error: TsigError) -> u64 {
        self.0[error as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_lines_a_second_are_logged_and_the_rest_is_counted() {
        let failures = TsigFailures::default();
        let admitted = |now| (0..100).filter_map(|_| failures.admit(now)).collect::<Vec<_>>();
        assert_eq!(admitted(7), [0; 5]);
        assert_eq!(admitted(8), [95, 0, 0, 0, 0]);
        let refusal = Refusal::malformed(None);
        failures.record(&refusal, ([192, 0, 2, 1], 53).into(), 8);
        assert_eq!(TsigError::ALL.map(|error| failures.totals().of(error)), [1, 0, 0, 0, 0]);
    }
}
