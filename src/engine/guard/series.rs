//! Groups the deletions in the host that follow each other closely into a *series*, which the deletion guard judges as
//! one deletion.
//!
//! A watch reports each deletion separately, even if one command deletes everything. So a deletion *settles*: it waits
//! for more to follow, and the guard then compares all of them with its thresholds.

use std::{collections::BTreeSet, time::Duration};

use mcdns_model::{ObjectKey, ResourceKind, Timestamp, traffic::after};

use super::rule::DeletionGuard;

/// No deletion waits longer, however many follow.
const MAX_WAIT: Duration = Duration::from_mins(5);

/// Deletions of one kind that are at most [`DeletionGuard::window`] apart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DeletionSeries {
    /// The objects that are settling.
    pub(super) keys: BTreeSet<ObjectKey>,
    /// How many objects of the series were already removed.
    pub(super) removed: usize,
    /// How many objects were created while others were settling.
    created: usize,
    /// When the oldest of `keys` was deleted.
    pub(super) first: Timestamp,
    /// When the guard decides whether to hold `keys`.
    due: Timestamp,
    /// When the series is over.
    ends: Timestamp,
}

impl DeletionSeries {
    pub(super) fn new(now: Timestamp) -> Self {
        Self { keys: BTreeSet::new(), removed: 0, created: 0, first: now, due: now, ends: now }
    }

    pub(super) fn add(&mut self, kind: ResourceKind, keys: BTreeSet<ObjectKey>, guard: &DeletionGuard, now: Timestamp) {
        let is_first = self.keys.is_empty();
        self.keys.extend(keys);
        if is_first {
            self.first = now;
        }
        // Steady churn is not a mass deletion, so it must not extend the wait.
        if is_first || self.keys.len() > 2 * self.created {
            // Wait longer if the series has already outlasted one wait, or if each deletion removes a whole cluster.
            let is_slow = self.removed > 0 || kind == ResourceKind::Cluster;
            let wait = if is_slow { guard.window.max(guard.settle) } else { guard.settle };
            self.due = after(now, wait).min(after(self.first, MAX_WAIT));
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
