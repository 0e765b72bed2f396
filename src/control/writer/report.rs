//! The state of the task that writes to the host cluster, for metrics and status output.

use std::{collections::BTreeMap, time::Duration};

use mcdns_crds::StandingKey;
use tokio::time::Instant;

use super::Priority;
use crate::{EventCounts, Leadership};

/// Upper bounds of [`Times`], in seconds.
pub const TIMES: [f64; 8] = [0.005, 0.01, 0.025, 0.1, 0.25, 1.0, 5.0, 25.0];

/// A histogram of write durations, including the wait for the rate limiter.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Times {
    /// The number of writes in each bucket of [`TIMES`], followed by the number above the last bound.
    pub counts: [u64; TIMES.len() + 1],
    /// The sum, in seconds.
    pub sum: f64,
}

impl Times {
    pub(super) fn add(&mut self, took: Duration) {
        let seconds = took.as_secs_f64();
        self.counts[TIMES.partition_point(|bound| *bound < seconds)] += 1;
        self.sum += seconds;
    }
}

/// The state of the writer. Labels are bounded: kinds and outcomes, never names.
#[derive(Debug, Clone, PartialEq)]
pub struct WriterReport {
    /// Who may write.
    pub leadership: Leadership,
    /// Objects that wait to be checked, by urgency, the highest first.
    pub waiting: [(&'static str, usize); Priority::ALL.len()],
    /// Objects that are being reconciled.
    pub in_flight: usize,
    /// When the oldest waiting object was queued.
    pub oldest: Option<Instant>,
    /// Requests since the start, by kind of object and outcome: `unchanged`, `written`, `healed` (undid another
    /// client's change), `deleted`, or a label of [`ApiError`](crate::ApiError).
    pub writes: BTreeMap<(&'static str, &'static str), u64>,
    /// The durations of writes.
    pub times: Times,
    /// Objects that are no longer written because another client keeps changing them.
    pub stopped: Vec<StandingKey>,
    /// Why a kind of object cannot be written, with the next step, by kind.
    pub problems: BTreeMap<&'static str, String>,
    /// Events.
    pub events: EventCounts,
}

impl WriterReport {
    pub(super) fn new(leadership: Leadership) -> Self {
        Self {
            leadership,
            waiting: Priority::ALL.map(|priority| (priority.label(), 0)),
            in_flight: 0,
            oldest: None,
            writes: BTreeMap::new(),
            times: Times::default(),
            stopped: Vec::new(),
            problems: BTreeMap::new(),
            events: EventCounts::default(),
        }
    }
}
