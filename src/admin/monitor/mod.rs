//! Tracks what is down, since when, and what has happened before. The engine itself knows only the current state.
//!
//! A *commit* is the notice that the runtime sends each time it has processed a batch of changes. A *review* is a
//! commit, at most one every two seconds, that allows work whose cost grows with the number of records.
//!
//! ```text
//!   commit ─► health: the state of each cluster and record ─┬─► timeline::Recorder ─► Timeline
//!                                                           ├─► impact: counts and outages
//!   reviews and DNS counters ─► samples: the last hour      └─► start times of problems
//! ```
//!
//! Commits arrive on the engine's thread, after their answers are served. Readers therefore hold the lock only to copy.

pub(crate) mod health;
pub(crate) mod samples;

use std::sync::{MutexGuard, PoisonError};

use mcdns_model::{ObjectRef, Timestamp, check::Cause, collections::SortedMap};
use mcdns_runtime::{Commit, Identity, Problem, State};

use self::{health::Health, samples::Samples};
use crate::{
    Admin,
    timeline::{Observed, Recorder, Timeline},
};

/// Everything that the admin port remembers about the past.
#[derive(Default)]
pub(crate) struct Monitor {
    pub(crate) health: Health,
    pub(crate) samples: Samples,
    pub(crate) timeline: Timeline,
    pub(crate) recorder: Recorder,
    problem_starts: SortedMap<Identity, Timestamp>,
}

impl Monitor {
    /// When a problem began. The list of problems lags behind, so the health of a cluster or record is more precise.
    pub(crate) fn start_of(&self, problem: &Problem, now: Timestamp) -> Timestamp {
        self.problem_starts.get(&problem.identity()).copied().or_else(|| self.outage_start(problem)).unwrap_or(now)
    }

    fn outage_start(&self, problem: &Problem) -> Option<Timestamp> {
        if !problem.is_about_health() {
            return None;
        }
        match (problem.subject.as_ref().and_then(ObjectRef::record), &problem.cause) {
            (Some(record), _) => self.health.records.get(&record)?.last_failure(),
            (None, Some(Cause::Cluster(name))) => self.health.clusters.get(name)?.unready_since,
            (None, _) => None,
        }
    }

    fn note_problems(&mut self, commit: &Commit, now: Timestamp) {
        for problem in &commit.ended_problems {
            self.problem_starts.remove(&problem.identity());
        }
        for problem in &commit.new_problems {
            let start = self.start_of(problem, now);
            self.problem_starts.insert(problem.identity(), start);
        }
    }
}

impl Admin {
    pub(crate) fn monitor(&self) -> MutexGuard<'_, Monitor> {
        self.monitor.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Updates the monitor from a commit. This runs on the engine's thread.
    pub(crate) fn observe(&self, commit: &Commit, state: &State, now: Timestamp, is_ready: impl FnOnce() -> bool) {
        // The runtime is paused while a new mcdns process takes over from this one. That process continues the
        // timeline.
        if state.is_paused() {
            return;
        }
        let mut monitor = self.monitor();
        let Monitor { health, samples, timeline, recorder, .. } = &mut *monitor;
        let changes = health.update(commit, state, recorder.restored(), now);
        if commit.review || commit.initial {
            samples.add_shares(state.engine(), now);
        }
        recorder.record(timeline, &Observed { admin: self, commit, state, health, now }, &changes, is_ready);
        if timeline.is_save_due(commit.review, now) {
            timeline.save(self.runtime.status().state.as_deref(), now);
        }
        monitor.note_problems(commit, now);
    }
}
