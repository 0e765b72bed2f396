//! Logs new findings, and changed answers at a limited rate.

use std::time::{Duration, Instant};

use mcdns_engine::Update;
use mcdns_model::check::Finding;

use crate::{Commit, SourceId, State, Subscriber};

/// The maximum number of lines per [`WINDOW`]. A thousand endpoint changes per second would otherwise fill the disk.
const MAX_LINES: u32 = 10;
const WINDOW: Duration = Duration::from_secs(1);

type ReportFindings = dyn Fn(&[Finding]) + Send;

/// The subscriber that logs changed answers. It sums up the changes that exceed the rate limit.
pub struct ChangeLog {
    report: Box<ReportFindings>,
    /// The start of the current window, and the number of lines attempted in it.
    window: Option<(Instant, u32)>,
    /// The numbers of changed names and of engine updates since the last line.
    names: usize,
    updates: usize,
}

/// The number of changed names; with views, in the view that has the most.
pub(crate) fn changed_names(update: &Update) -> usize {
    update.views.iter().map(|view| view.changes.len()).max().unwrap_or(update.changes.len())
}

impl Subscriber for ChangeLog {
    fn commit(&mut self, commit: &Commit, _: &State) {
        // Skip what is logged elsewhere: the startup summary covers the initial state, and a reload logs the findings
        // about settings.
        if commit.initial {
            return;
        }
        commit.updates.iter().for_each(|update| self.add(update, commit.duration));
        if commit.review {
            self.flush();
        }
        let new = commit.new_findings.iter().filter(|(source, _)| *source != SourceId::SETTINGS);
        (self.report)(&new.map(|(_, new)| new.clone()).collect::<Vec<_>>());
    }
}

impl ChangeLog {
    /// New findings go to `report`.
    pub fn new(report: impl Fn(&[Finding]) + Send + 'static) -> Self {
        Self { report: Box::new(report), window: None, names: 0, updates: 0 }
    }

    /// Logs an update that `took` this long to compute. Above the rate limit, a later line includes its counts.
    fn add(&mut self, update: &Update, took: Duration) {
        if changed_names(update) == 0 {
            return;
        }
        self.names += changed_names(update);
        self.updates += 1;
        if self.try_acquire(Instant::now()) {
            tracing::info!(
                names = self.names,
                updates = (self.updates > 1).then_some(self.updates),
                reason = update.reason(),
                microseconds = u64::try_from(took.as_micros()).unwrap_or(u64::MAX),
                "answers changed"
            );
            (self.names, self.updates) = (0, 0);
        }
    }

    /// Logs the counts that the rate limit has suppressed.
    fn flush(&mut self) {
        if self.updates > 0 {
            tracing::info!(names = self.names, updates = self.updates, "answers changed");
            (self.names, self.updates) = (0, 0);
        }
    }

    /// Counts a line against the rate limit, and returns whether it may be logged.
    fn try_acquire(&mut self, now: Instant) -> bool {
        let (_, lines) = match &mut self.window {
            Some(window) if now.duration_since(window.0) < WINDOW => window,
            window => window.insert((now, 0)),
        };
        *lines += 1;
        *lines <= MAX_LINES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_most_ten_lines_are_logged_per_second() {
        let (mut log, now) = (ChangeLog::new(|_| {}), Instant::now());
        let mut lines = |after| (0..25).filter(|_| log.try_acquire(now + Duration::from_millis(after))).count();
        assert_eq!([0, 999, 1000, 1500, 2500].map(&mut lines), [10, 0, 10, 0, 10]);
    }
}
