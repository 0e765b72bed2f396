//! Follows the writes of a member's status, to tell whether that status is current.
//!
//! Clocks may be skewed, so a write is dated by when this server saw it.

use std::time::{Duration, Instant};

use crate::Timestamp;

/// When the status of one member was written.
#[derive(Debug, Clone)]
pub struct StatusWrites {
    /// How long a write stays valid; `None` if the status never expires.
    lifetime: Option<Duration>,
    /// The `lastProbeTime` of the last write.
    probed: Option<Timestamp>,
    /// `None` if no write is known to be recent.
    run: Option<Run>,
    is_current: bool,
}

/// Writes that followed each other within the lifetime.
#[derive(Debug, Clone, Copy)]
struct Run {
    first: Instant,
    last: Instant,
}

impl StatusWrites {
    /// Starts with a status that is current, because there is no probe to replace it.
    pub fn new(lifetime: Option<Duration>) -> Self {
        Self { lifetime, probed: None, run: None, is_current: true }
    }

    /// Takes the `lastProbeTime` of the status. Returns whether it shows a new, recent write.
    pub fn observe(&mut self, probed: Option<Timestamp>, now: Timestamp, at: Instant) -> bool {
        let before = std::mem::replace(&mut self.probed, probed);
        if before == probed {
            return false;
        }
        let is_recent = match (probed, before) {
            (None, _) => false,
            (Some(_), Some(_)) => true,
            // There is no earlier value to compare with, so the timestamp is compared with the local clock.
            (Some(probed), None) => self.is_within_lifetime(Duration::from_millis(now.0.abs_diff(probed.0))),
        };
        let first = self.run.filter(|_| self.is_fresh(at)).map_or(at, |run| run.first);
        self.run = is_recent.then_some(Run { first, last: at });
        is_recent
    }

    /// Decides whether the status is current, and so takes precedence over this server's probes. `agrees` says whether
    /// both give the same readiness, and is `None` until a probe has counted.
    ///
    /// The first write after an expiry may have waited for the host, and be older than the probes. An expired status
    /// therefore counts again only once it agrees with them, or has been renewed for a whole lifetime, in which its writer
    /// has probed again.
    pub fn review(&mut self, agrees: Option<bool>, at: Instant) -> bool {
        let is_steady = self.run.is_some_and(|run| !self.is_within_lifetime(at - run.first));
        self.is_current = agrees.is_none_or(|agrees| self.is_fresh(at) && (self.is_current || agrees || is_steady));
        self.is_current
    }

    /// Returns the result of the last review.
    pub fn is_current(&self) -> bool {
        self.is_current
    }

    /// Whether the status has expired, but still counted at the last review.
    pub fn needs_review(&self, at: Instant) -> bool {
        self.is_current && !self.is_fresh(at)
    }

    fn is_fresh(&self, at: Instant) -> bool {
        self.lifetime.is_none() || self.run.is_some_and(|run| self.is_within_lifetime(at - run.last))
    }

    fn is_within_lifetime(&self, time: Duration) -> bool {
        self.lifetime.is_none_or(|lifetime| time < lifetime)
    }
}
