//! Health of the state directory. Tracks read and write failures, and logs each write failure once.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
    time::SystemTime,
};

use mcdns_model::{Timestamp, collections::StableSort as _};
use serde::Serialize;

use crate::StateWarning;

/// The parts of the state that are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Area {
    /// The journal: recent changes of objects and other saved values.
    Journal,
    /// The checkpoint, into which the journal is compacted.
    Checkpoint,
    /// Change history.
    History,
    /// Serials of zones.
    Serials,
    /// The IXFR history of zones.
    Differences,
    /// The copies of zones from master files.
    Zones,
}

impl Area {
    fn of(file: &Path) -> Self {
        match file.file_name().and_then(|name| name.to_str()?.split('-').next()) {
            Some("observations.checkpoint") => Self::Checkpoint,
            Some("history") => Self::History,
            Some("serials") => Self::Serials,
            Some("differences") => Self::Differences,
            Some("zone") => Self::Zones,
            _ => Self::Journal,
        }
    }
}

/// A failed write that is being retried, or a file that could not be read in full. Serving continues.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Problem {
    /// The affected part of the state.
    pub area: Area,
    /// The affected file.
    pub path: PathBuf,
    /// The error message.
    pub reason: String,
    /// When the problem began.
    pub since: Timestamp,
}

/// State of writing at one moment, for readiness and metrics.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StateStatus {
    /// The current problems.
    pub problems: Vec<Problem>,
    /// The number of changes waiting to be written.
    pub waiting: usize,
    /// Changes that were dropped because too many were waiting; they are missing on disk.
    pub dropped: u64,
    /// Octets of the journal.
    pub journal_length: u64,
    /// Octets of the checkpoint.
    pub checkpoint_length: u64,
    /// Checkpoints made since the start.
    pub checkpoints: u64,
    /// When something was last written; none if nothing was yet.
    pub written_at: Option<Timestamp>,
}

impl StateStatus {
    /// True if everything observed is on disk or on its way there.
    pub fn is_healthy(&self) -> bool {
        self.problems.is_empty() && self.dropped == 0
    }
}

/// Collects the problems of all parts.
#[derive(Debug, Default)]
pub(crate) struct StatusTracker {
    problems: Mutex<Vec<Problem>>,
    /// Warnings about files that could not be read, and when each was found. They are never removed, because repairing
    /// a file does not restore its lost data.
    warnings: Mutex<Vec<(StateWarning, Timestamp)>>,
}

impl StatusTracker {
    /// Records a write failure. Only the first of consecutive failures in an area is logged.
    pub(crate) fn record_failure(&self, area: Area, path: &Path, error: &io::Error) {
        let reason = error.to_string();
        let mut problems = self.lock();
        if let Some(known) = problems.iter_mut().find(|problem| problem.area == area) {
            known.reason = reason;
            return;
        }
        tracing::error!(?area, path = %path.display(), %reason, "state cannot be written; serving goes on");
        problems.push(Problem { area, path: path.to_owned(), reason, since: now() });
        problems.stable_sort_by_key(|problem| problem.area);
    }

    /// Records a successful write, and logs the recovery if the area was failing.
    pub(crate) fn record_success(&self, area: Area) {
        let mut problems = self.lock();
        let before = problems.len();
        problems.retain(|problem| problem.area != area);
        if problems.len() < before {
            tracing::info!(?area, "state is written again");
        }
    }

    /// Returns the current write failures.
    pub(crate) fn problems(&self) -> Vec<Problem> {
        self.lock().clone()
    }

    /// Records read warnings, without duplicates.
    pub(crate) fn add_warnings(&self, warnings: &[StateWarning]) {
        let mut known = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        for warning in warnings {
            if !known.iter().any(|(known, _)| known == warning) {
                known.push((warning.clone(), now()));
            }
        }
    }

    /// Returns the read warnings, and when each was found.
    pub(crate) fn warnings(&self) -> Vec<(StateWarning, Timestamp)> {
        self.warnings.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// One problem for each file that could not be read in full.
    pub(crate) fn unread_files(&self) -> Vec<Problem> {
        let mut warnings = self.warnings();
        warnings.dedup_by(|(one, _), (other, _)| one.file == other.file);
        let problem =
            |(StateWarning { file, reason, .. }, since)| Problem { area: Area::of(&file), path: file, reason, since };
        warnings.into_iter().map(problem).collect()
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Problem>> {
        self.problems.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The time of the system clock.
pub(crate) fn now() -> Timestamp {
    SystemTime::now().into()
}
