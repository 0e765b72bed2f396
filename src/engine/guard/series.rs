//! Groups deletions in the host.
//!
//! A watch reports each deletion by itself, even if one command deletes everything. So a deletion waits for more to
//! follow, and all that have waited are judged together.

use std::{collections::BTreeSet, time::Duration};

use mcdns_model::{ObjectKey, ResourceKind, Timestamp, traffic::after};

use super::rule::DeletionGuard;

/// No deletion waits longer, however many follow.
const LONGEST_WAIT: Duration = Duration::from_mins(5);

/// Deletions of one kind that are at most [`DeletionGuard::window`] apart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Series {
    /// The objects that are settling.
    pub(super) keys: BTreeSet<ObjectKey>,
    /// How many objects of the series were already removed.
    pub(super) removed: usize,
    /// How many objects were created while others were settling.
    created: usize,
    /// When the oldest of `keys` was deleted.
    first: Timestamp,
    /// When `keys` are judged.
    due: Timestamp,
    /// When the series is over.
    ends: Timestamp,
}

impl Series {
    pub(super) fn new(now: Timestamp) -> Self {
        Self { keys: BTreeSet::new(), removed: 0, created: 0, first: now, due: now, ends: now }
    }

    pub(super) fn add(&mut self, kind: ResourceKind, keys: BTreeSet<ObjectKey>, guard: &DeletionGuard, now: Timestamp) {
        let is_first = self.keys.is_empty();
        self.keys.extend(keys);
        if is_first {
            self.first = now;
        }
        // Steady turnover is no mass deletion, and must not delay its own deletions.
        if is_first || self.keys.len() > 2 * self.created {
            // A series that has outlasted one wait is slow. A KubeFedCluster takes a whole member along.
            let is_slow = self.removed > 0 || kind == ResourceKind::Cluster;
            let wait = if is_slow { guard.window.max(guard.settle) } else { guard.settle };
            self.due = after(now, wait).min(after(self.first, LONGEST_WAIT));
        }
        self.ends = after(now, guard.window);
    }

    /// Notes an object that was created, or that returned.
    pub(super) fn note_creation(&mut self, key: &ObjectKey) {
        self.keys.remove(key);
        self.created += 1;
    }

    /// True once later deletions no longer belong to this series.
    pub(super) fn is_over(&self, now: Option<Timestamp>) -> bool {
        self.keys.is_empty() && (self.created > 0 || now.is_none_or(|now| self.ends < now))
    }

    pub(super) fn deadline(&self) -> Option<Timestamp> {
        (!self.keys.is_empty()).then_some(self.due)
    }

    pub(super) fn times_mut(&mut self) -> [&mut Timestamp; 3] {
        [&mut self.first, &mut self.due, &mut self.ends]
    }
}
