//! Where a watch stands, and what a fault means for that.

use std::time::Duration;

use mcdns_backoff::Backoff;
use tokio::time::Instant;

use super::PAGE;
use crate::kubernetes::fault::{Fault, Server};

/// If a watch expires this soon after the last one did, the list in between was of no use.
const EXPIRED_AGAIN: Duration = Duration::from_mins(2);

/// Delays after failed lists and watches, before jitter.
pub(super) const BACKOFF: Backoff = Backoff { first: Duration::from_millis(250), max: Duration::from_secs(30) };
/// How often the watch checks for a newer version than the one in use.
pub(super) const BETTER_VERSION: Duration = Duration::from_mins(10);
/// Consecutive faults after which everything is listed again, if the server does answer: its storage may have been
/// restored from a backup, and then our position lies in its future.
pub(super) const FAULTS_UNTIL_LIST: u32 = 3;

/// The progress of a watch.
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own about the server")]
#[derive(Default)]
pub(super) struct Position {
    pub(super) server: u64,
    /// Index of the version in use.
    pub(super) choice: usize,
    /// True once this version was listed.
    pub(super) proven: bool,
    /// Resource version to resume from; `None` until everything was listed.
    pub(super) version: Option<String>,
    /// True if this watch has received bookmarks.
    pub(super) bookmarks: bool,
    /// Pages timed out, so everything is requested at once.
    pub(super) unpaged: bool,
    /// Consecutive faults.
    pub(super) faults: u32,
    /// How many of these said that the kind does not exist.
    pub(super) misses: u32,
    /// How many watches in a row expired soon after the one before, and when the last one did.
    pub(super) expired: (u32, Option<Instant>),
    /// When a newer version was last looked for.
    pub(super) looked: Option<Instant>,
    /// The reason that was last logged.
    pub(super) logged: Option<&'static str>,
    /// True once the aggregator no longer waits for this watch.
    pub(super) settled: bool,
    /// To be sent to the aggregator after what was read: it need no longer wait, or a list is complete.
    pub(super) send_settled: bool,
    /// To be sent likewise: the server can be read again after a fault.
    pub(super) send_recovered: bool,
}

/// What to do after a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    /// Ask again after this time, of which a random part may be left out.
    Retry(Duration),
    /// The server does not have the kind, in no version. Ask again after [`super::MISSING_PAUSE`].
    Missing,
}

impl Position {
    /// Updates the position after a fault.
    pub(super) fn after(&mut self, fault: &Fault, choices: usize) -> Next {
        self.faults = self.faults.saturating_add(1);
        match fault {
            Fault::NotFound => {
                self.misses += 1;
                // A server that is starting may say so of kinds that it has.
                if !self.proven || self.misses >= FAULTS_UNTIL_LIST {
                    (self.version, self.proven, self.misses) = (None, false, 0);
                    self.choice += 1;
                    if self.choice >= choices {
                        (self.choice, self.looked) = (0, None);
                        return Next::Missing;
                    }
                    self.looked = Some(Instant::now());
                    return Next::Retry(Duration::ZERO);
                }
            }
            Fault::Gone => {
                self.version = None;
                let (times, last) = self.expired;
                let times = if last.is_some_and(|last| last.elapsed() < EXPIRED_AGAIN) { times + 1 } else { 1 };
                self.expired = (times, Some(Instant::now()));
                return Next::Retry(pause(times));
            }
            Fault::Status(..) | Fault::Refused(_) | Fault::Garbage(_) if self.faults >= FAULTS_UNTIL_LIST => {
                self.version = None;
            }
            // Twice the time, since up to half of it is left out; earlier, the server would only say the same again.
            Fault::Busy(Some(wait)) => return Next::Retry((*wait).min(BACKOFF.max) * 2),
            _ => {}
        }
        Next::Retry(pause(self.faults))
    }

    /// Returns to the newest version now and then, in case the server has it by now.
    pub(super) fn look_for_better(&mut self) {
        if self.choice > 0 && self.looked.is_none_or(|looked| looked.elapsed() > BETTER_VERSION) {
            (self.choice, self.version, self.proven) = (0, None, false);
        }
    }

    /// A smaller page size than `limit`, whose page was too large; `None` if a single object is. If requesting
    /// everything at once was too large, pages are used again, however long they take.
    pub(super) fn smaller(&mut self, limit: u32) -> Option<u32> {
        match limit {
            0 => {
                self.unpaged = false;
                Some(PAGE)
            }
            1 => None,
            more => Some((more / 10).max(1)),
        }
    }

    /// Notes that the aggregator need no longer wait, unless it was already told.
    pub(super) fn settle(&mut self) {
        self.send_settled |= !self.settled;
    }

    pub(super) fn log(&mut self, fault: &Fault, cluster: &str, server: Server, kind: &str) {
        let (reason, error) = (fault.reason(), fault.message_for(server));
        if self.logged == Some(reason) {
            tracing::debug!(cluster, kind, reason, error, "a kind still cannot be watched");
            return;
        }
        self.logged = Some(reason);
        match fault {
            Fault::Gone => tracing::debug!(cluster, kind, reason, "a watch expired; the kind is listed again"),
            _ => {
                // The source reports the failures of one cluster as one problem.
                tracing::info!(cluster, kind, reason, error, "a kind cannot be watched; its last known state stays");
            }
        }
    }

    /// Notes a success; if there were faults before, the aggregator is to be told.
    pub(super) fn succeeded(&mut self, cluster: &str, kind: &str) {
        (self.faults, self.misses) = (0, 0);
        if self.logged.take().is_some() {
            tracing::info!(cluster, kind, "a kind is watched again");
            self.send_recovered = true;
        }
    }
}

/// The pause after so many faults in a row: it doubles up to the longest.
fn pause(faults: u32) -> Duration {
    BACKOFF.delay(faults.saturating_sub(1))
}
