//! The resume position of a watch, and its retry decisions after errors.

use std::time::Duration;

use mcdns_backoff::Backoff;
use tokio::time::Instant;

use super::{FAILURES_OF_OUTAGE, PAGE};
use crate::kubernetes::error::ApiError;

/// If a watch gets 410 Gone twice within this time, its backoff grows.
const EXPIRED_AGAIN: Duration = Duration::from_mins(2);

/// The longest delay that a server can ask for, as for writes.
const MAX_RETRY_AFTER: Duration = Duration::from_mins(5);

/// Delays after failed lists and watches, before jitter.
pub(super) const BACKOFF: Backoff = Backoff { first: Duration::from_millis(250), max: Duration::from_secs(30) };
/// How often a watch of an older API version checks for a newer version.
pub(super) const VERSION_CHECK_PERIOD: Duration = Duration::from_mins(10);
/// Consecutive error responses after which the resource is relisted. The server may be unable to resume from this
/// resource version, or the next event may be unreadable.
pub(super) const FAILURES_BEFORE_RELIST: u32 = 3;

/// The progress of a watch.
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
#[derive(Default)]
pub(super) struct Position {
    pub(super) server: u64,
    /// Index of the API path in use.
    pub(super) path_index: usize,
    /// Whether a list of this API path has succeeded.
    pub(super) was_listed: bool,
    /// Resource version to resume from; `None` until everything was listed.
    pub(super) version: Option<String>,
    /// The number of the cluster's outages when everything was listed.
    pub(super) outages: u64,
    /// True if this watch has received bookmarks.
    pub(super) bookmarks: bool,
    /// Whether to list without pagination, because a continue token expired.
    pub(super) unpaged: bool,
    /// Whether even a short watch got no response. A list then does not clear the error.
    pub(super) watches_time_out: bool,
    /// Consecutive failures.
    pub(super) failures: u32,
    /// How many of those failures were 404 responses.
    pub(super) misses: u32,
    /// How many of those failures came since the server last answered a request for this kind.
    pub(super) failed_connections: u32,
    /// The number of watches that expired in quick succession, and the time of the last expiry.
    pub(super) expired: (u32, Option<Instant>),
    /// When a newer API version was last tried.
    pub(super) version_checked: Option<Instant>,
    /// The reason that was last logged.
    pub(super) logged: Option<&'static str>,
    /// Whether the `Settled` message has been sent, after which start-up no longer waits for this watch.
    pub(super) settled: bool,
    /// Whether a `Settled` message is due after the next flush.
    pub(super) send_settled: bool,
}

/// The next step after an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    /// Retry after this delay, which jitter may shorten.
    Retry(Duration),
    /// No version of the kind is served. Retry after [`super::MISSING_PAUSE`].
    Missing,
}

impl Position {
    /// Updates the position after an error, and returns the next step.
    pub(super) fn on_error(&mut self, failure: &ApiError, paths: usize) -> Next {
        self.failures = self.failures.saturating_add(1);
        // Other errors count even if they are responses, because a load balancer responds for a server that is down.
        if !matches!(failure, ApiError::NotFound | ApiError::Gone | ApiError::Busy(_)) {
            self.failed_connections = self.failed_connections.saturating_add(1);
        }
        match failure {
            ApiError::NotFound => {
                self.misses += 1;
                // A starting API server can return 404 for a kind that it has.
                if !self.was_listed || self.misses >= FAILURES_BEFORE_RELIST {
                    (self.version, self.was_listed, self.misses) = (None, false, 0);
                    self.path_index += 1;
                    if self.path_index >= paths {
                        (self.path_index, self.version_checked) = (0, None);
                        return Next::Missing;
                    }
                    self.version_checked = Some(Instant::now());
                    return Next::Retry(Duration::ZERO);
                }
            }
            ApiError::Gone => {
                self.version = None;
                let (times, last) = self.expired;
                let times = if last.is_some_and(|last| last.elapsed() < EXPIRED_AGAIN) { times + 1 } else { 1 };
                self.expired = (times, Some(Instant::now()));
                return Next::Retry(pause(times));
            }
            ApiError::Status(..) | ApiError::Refused(_) | ApiError::Malformed(_)
                if self.failures >= FAILURES_BEFORE_RELIST =>
            {
                self.version = None;
            }
            // The server's Retry-After is doubled, because jitter removes up to half, and an early retry would be
            // refused again.
            ApiError::Busy(Some(wait)) => return Next::Retry((*wait).min(MAX_RETRY_AFTER) * 2),
            _ => {}
        }
        Next::Retry(pause(self.failures))
    }

    /// Whether the failures amount to an outage of the cluster.
    pub(super) fn has_outage(&self) -> bool {
        self.was_listed && self.failed_connections >= FAILURES_OF_OUTAGE
    }

    /// Records that the server answers. Forgets the resource version if the number of `outages` has changed.
    pub(super) fn connected(&mut self, outages: u64) {
        self.failed_connections = 0;
        if self.outages != outages {
            self.version = None;
            // The failures of the outage say nothing against a streaming list.
            self.failures = 0;
        }
    }

    /// Periodically returns to the newest API version, in case the server has been upgraded.
    pub(super) fn retry_newest_version(&mut self) {
        if self.path_index > 0
            && self.version_checked.is_none_or(|version_checked| version_checked.elapsed() > VERSION_CHECK_PERIOD)
        {
            (self.path_index, self.version, self.was_listed) = (0, None, false);
        }
    }

    /// Returns the page size to try after a page of `limit` objects was too large; `None` if a single object is too
    /// large. An oversized unpaginated list (`limit` 0) returns to pagination.
    pub(super) fn smaller_page(&mut self, limit: u32) -> Option<u32> {
        match limit {
            0 => {
                self.unpaged = false;
                Some(PAGE)
            }
            1 => None,
            more => Some((more / 10).max(1)),
        }
    }

    /// Schedules a `Settled` message, unless it was already sent.
    pub(super) fn settle(&mut self) {
        self.send_settled |= !self.settled;
    }

    pub(super) fn log(&mut self, failure: &ApiError, error: &str, cluster: &str, kind: &str) {
        let reason = failure.reason();
        if self.logged == Some(reason) {
            tracing::debug!(cluster, kind, reason, error, "a kind still cannot be watched");
            return;
        }
        self.logged = Some(reason);
        match failure {
            ApiError::Gone => tracing::debug!(cluster, kind, reason, "a watch expired; the kind is listed again"),
            _ => {
                // Not a warning, because the failures of all watches of a cluster are reported elsewhere as one
                // problem.
                tracing::info!(cluster, kind, reason, error, "the watch failed; keeping the last known objects");
            }
        }
    }

    /// Records a success, and logs it if it follows failures.
    pub(super) fn succeeded(&mut self, cluster: &str, kind: &str) {
        self.failures = 0;
        self.misses = 0;
        self.failed_connections = 0;
        if self.logged.take().is_some() {
            tracing::info!(cluster, kind, "the watch has recovered");
        }
    }
}

/// Returns the exponential backoff after this many consecutive failures.
fn pause(failures: u32) -> Duration {
    BACKOFF.delay(failures.saturating_sub(1))
}
