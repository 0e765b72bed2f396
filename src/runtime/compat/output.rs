//! The runtime's output types as earlier mcdns versions published them, and their conversions to the internal types.
//!
//! These *released* types are kept for compatibility. The runtime processes one input at a time, in a *step*, and a
//! *commit* says what that step has changed.

use std::{collections::BTreeSet, future, time::Duration};

use futures::future::BoxFuture;
use mcdns_engine::compat::{TrafficChanges, Update};
use mcdns_model::{
    RecordKey,
    compat::{Diagnostic, convert},
};

use crate::{Published, SourceId, State, internal};

/// The result of one step. Its changes are already served.
#[derive(Debug, Default)]
pub struct Commit {
    /// True for the first commit, which has everything that was recovered or read at start-up.
    pub initial: bool,
    /// What the engine computed, in order.
    pub updates: Vec<Update>,
    /// Changes of probes, policies and drains.
    pub traffic: TrafficChanges,
    /// Records whose status may have changed, besides those in `updates`.
    pub statuses: BTreeSet<RecordKey>,
    /// Findings that were not reported before.
    pub new_findings: Vec<(SourceId, Diagnostic)>,
    /// Whether to do work whose cost grows with the number of records. True after changes, at most every two seconds.
    pub review: bool,
    /// The SOA serials and content digests that the leader must write to Domain annotations, by Domain name.
    pub serials: Vec<(String, Published)>,
    /// True if an internal error kept a change from being served.
    pub failed: bool,
    /// How long the step took. The event loop sets this.
    pub duration: Duration,
    /// The time from reading the change to serving it. The event loop sets this.
    pub latency: Duration,
}

/// A component that acts on commits. It reports back with [`RuntimeHandle::send`](crate::RuntimeHandle::send).
pub trait Subscriber: Send {
    /// Called on the runtime's thread after every step; it must not block.
    fn commit(&mut self, commit: &Commit, state: &State);

    /// Completes when the subscriber needs a commit although no source has changed. The future must be cancel-safe.
    fn wake(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(future::pending())
    }

    /// Called once at shutdown, after the last commit.
    fn stop(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(future::ready(()))
    }
}

/// Lets the runtime use an implementation of a released trait.
pub(super) struct Released<T: ?Sized>(pub(super) Box<T>);

macro_rules! convert_commit {
    ($from:ty => $to:ty $(, $rest:expr)?) => {
        impl From<&$from> for $to {
            fn from(commit: &$from) -> Self {
                Self {
                    initial: commit.initial,
                    updates: convert(&commit.updates),
                    traffic: (&commit.traffic).into(),
                    statuses: convert(&commit.statuses),
                    new_findings: commit.new_findings.iter().map(|(source, new)| (*source, new.into())).collect(),
                    review: commit.review,
                    serials: commit.serials.iter().map(|(domain, due)| (domain.clone(), (*due).into())).collect(),
                    failed: commit.failed,
                    duration: commit.duration,
                    latency: commit.latency,
                    $(..$rest)?
                }
            }
        }
    };
}

convert_commit!(Commit => internal::Commit, Self::default());
convert_commit!(internal::Commit => Commit);

impl<T: internal::Subscriber> Subscriber for T {
    fn commit(&mut self, commit: &Commit, state: &State) {
        internal::Subscriber::commit(self, &commit.into(), state);
    }

    fn wake(&mut self) -> BoxFuture<'_, ()> {
        internal::Subscriber::wake(self)
    }

    fn stop(&mut self) -> BoxFuture<'_, ()> {
        internal::Subscriber::stop(self)
    }
}

impl internal::Subscriber for Released<dyn Subscriber> {
    fn commit(&mut self, commit: &internal::Commit, state: &State) {
        self.0.commit(&commit.into(), state);
    }

    fn wake(&mut self) -> BoxFuture<'_, ()> {
        self.0.wake()
    }

    fn stop(&mut self) -> BoxFuture<'_, ()> {
        self.0.stop()
    }
}
