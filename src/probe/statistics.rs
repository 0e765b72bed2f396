//! The counters behind the prober's metrics.

use std::{collections::BTreeMap, time::Duration};

use mcdns_model::traffic::{AddressVerdict, Protocol};

use crate::connection::{Failure, Outcome};

/// Upper bounds of [`ProtocolStatistics::durations`], in seconds.
pub const DURATION_BOUNDS: [f64; 8] = [0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0];

/// The prober's counts at one time.
#[derive(Debug, Clone, Default)]
pub struct Statistics {
    /// Totals of the protocols that have been used.
    pub protocols: BTreeMap<Protocol, ProtocolStatistics>,
    /// The number of probes by their verdict after the vote with peers. Those without a result are pending.
    pub targets: BTreeMap<AddressVerdict, u64>,
    /// The number of probes that pass again, but still count as failing because they have flapped.
    pub held_down: u64,
    /// Whether each configured peer answers, by URL.
    pub peers: BTreeMap<String, bool>,
}

/// Totals of the attempts with one protocol.
#[derive(Debug, Clone, Copy, Default)]
pub struct ProtocolStatistics {
    /// Attempts that passed.
    pub passed: u64,
    /// Attempts that failed.
    pub failed: u64,
    /// Attempts that could not be sent. They have no duration.
    pub local_errors: u64,
    /// Attempts per bucket of [`DURATION_BOUNDS`], followed by the longer ones.
    pub durations: [u64; DURATION_BOUNDS.len() + 1],
    /// The sum of all durations.
    pub total: Duration,
}

impl ProtocolStatistics {
    pub(crate) fn count(&mut self, outcome: Outcome, duration: Duration) {
        match outcome {
            Ok(_) => self.passed += 1,
            Err(Failure::Local(_)) => return self.local_errors += 1,
            Err(_) => self.failed += 1,
        }
        self.durations[DURATION_BOUNDS.partition_point(|bound| *bound < duration.as_secs_f64())] += 1;
        self.total += duration;
    }
}
