//! Debounces file events: a state machine that decides when each path is scanned. Time is an argument.
//!
//! ```text
//!                 Changing                    Written
//!   (at rest) ──────────────► being written ─────────► due now ──► (at rest)
//!       │                          │                      ▲
//!       │ Gone                     │ Gone                 │ Written
//!       └──────────► quiet ◄───────┴──────────────────────┘
//!                      │ nothing disappeared for a second
//!                      └────► due ──► (at rest)
//! ```
//!
//! A path that is being written is not scanned until its writer closes it. A deletion takes effect only after a *quiet
//! period* in which no further file disappears. So during an `rm -r` of the whole directory, the source sees that the
//! directory is missing before it deletes any object.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use mcdns_model::collections::SortedMap;

/// If files keep disappearing, a deletion takes effect after this many quiet periods anyway.
const MAX_QUIET_PERIODS: u32 = 5;

/// The state of a path, according to its latest event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PathState {
    /// The file is complete: a writer closed it, or it was renamed or linked into place.
    Written,
    /// The file was created or written to, and is not closed yet.
    Changing,
    /// The file disappeared, or was found empty.
    Gone,
}

/// Paths with pending changes.
#[derive(Debug)]
pub(crate) struct Pending {
    quiet: Duration,
    due: BTreeSet<String>,
    writing: BTreeSet<String>,
    /// When each missing path first disappeared.
    gone: SortedMap<String, Instant>,
    last_gone: Option<Instant>,
}

impl Pending {
    /// Nothing pending. `quiet` is how long a path must stay missing.
    pub(crate) fn new(quiet: Duration) -> Self {
        Self { quiet, due: BTreeSet::new(), writing: BTreeSet::new(), gone: SortedMap::new(), last_gone: None }
    }

    /// Records the new state of a path.
    pub(crate) fn record(&mut self, path: &str, state: PathState, now: Instant) {
        match state {
            PathState::Written => {
                self.writing.remove(path);
                self.gone.remove(path);
                self.due.insert(path.to_owned());
            }
            PathState::Changing => {
                self.gone.remove(path);
                self.due.remove(path);
                self.writing.insert(path.to_owned());
            }
            PathState::Gone => {
                self.writing.remove(path);
                self.due.remove(path);
                self.gone.entry(path.to_owned()).or_insert(now);
                self.last_gone = Some(now);
            }
        }
    }

    /// True while a writer has the path open.
    pub(crate) fn is_being_written(&self, path: &str) -> bool {
        self.writing.contains(path)
    }

    /// True while the path is missing and its quiet period has not ended.
    pub(crate) fn is_gone(&self, path: &str) -> bool {
        self.gone.contains_key(path)
    }

    /// Forgets which paths are being written, because notifications of closing may have been missed.
    pub(crate) fn forget_writers(&mut self) {
        self.writing.clear();
    }

    /// Removes and returns the paths whose writers have finished.
    pub(crate) fn take_due(&mut self) -> BTreeSet<String> {
        std::mem::take(&mut self.due)
    }

    /// Takes the paths that have been gone long enough.
    pub(crate) fn take_gone(&mut self, now: Instant) -> Vec<String> {
        let is_due = self.next().is_some_and(|next| next <= now);
        if !is_due {
            return Vec::new();
        }
        let is_quiet = self.last_gone.is_none_or(|last| last + self.quiet <= now);
        let longest = self.quiet * MAX_QUIET_PERIODS;
        let expired: Vec<String> = self
            .gone
            .iter()
            .filter(|(_, since)| is_quiet || **since + longest <= now)
            .map(|(path, _)| path.clone())
            .collect();
        for path in &expired {
            self.gone.remove(path);
        }
        expired
    }

    /// Returns when the next deletion is due.
    pub(crate) fn next(&self) -> Option<Instant> {
        let oldest = self.gone.values().min()?;
        let quiet_end = self.last_gone.map_or(*oldest, |last| last + self.quiet);
        Some(quiet_end.min(*oldest + self.quiet * MAX_QUIET_PERIODS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUIET: Duration = Duration::from_secs(1);

    fn due(pending: &mut Pending) -> Vec<String> {
        pending.take_due().into_iter().collect()
    }

    #[test]
    fn a_file_being_written_is_not_due_before_it_is_closed() {
        let start = Instant::now();
        let mut pending = Pending::new(QUIET);
        pending.record("a", PathState::Changing, start);
        assert!(pending.is_being_written("a"));
        assert!(due(&mut pending).is_empty());
        assert_eq!(pending.next(), None, "time alone changes nothing");
        pending.record("a", PathState::Written, start);
        assert_eq!(due(&mut pending), ["a"]);
        assert!(due(&mut pending).is_empty());
    }

    #[test]
    fn a_reopened_file_is_not_due_until_closed_again() {
        let start = Instant::now();
        let mut pending = Pending::new(QUIET);
        pending.record("a", PathState::Written, start);
        pending.record("a", PathState::Changing, start);
        assert!(due(&mut pending).is_empty());
    }

    #[test]
    fn a_deletion_is_due_after_the_quiet_period() {
        let start = Instant::now();
        let mut pending = Pending::new(QUIET);
        pending.record("a", PathState::Gone, start);
        assert_eq!(pending.next(), Some(start + QUIET));
        assert!(pending.take_gone(start + QUIET / 2).is_empty());
        assert_eq!(pending.take_gone(start + QUIET), ["a"]);
        assert_eq!(pending.next(), None);
    }

    #[test]
    fn recreating_a_file_cancels_its_deletion() {
        let start = Instant::now();
        let mut pending = Pending::new(QUIET);
        pending.record("a", PathState::Gone, start);
        pending.record("a", PathState::Changing, start + QUIET / 4);
        pending.record("a", PathState::Written, start + QUIET / 2);
        assert_eq!(due(&mut pending), ["a"]);
        assert!(pending.take_gone(start + QUIET * 2).is_empty());
    }

    #[test]
    fn further_deletions_extend_the_quiet_period_up_to_a_limit() {
        let start = Instant::now();
        let mut pending = Pending::new(QUIET);
        for step in 0..20 {
            pending.record(&format!("a{step}"), PathState::Gone, start + QUIET / 2 * step);
            let gone = pending.take_gone(start + QUIET / 2 * step);
            assert_eq!(gone.is_empty(), step < 10, "step {step}");
        }
        assert_eq!(pending.take_gone(start + QUIET * 20).len(), 10);
    }
}
