//! Tells the aggregator when the removal of a member is final, so that it can drop the member's objects.
//!
//! Only the engine knows that, because its deletion guard may hold a removal for any length of time.
//!
//! ```text
//!   aggregator ── batch with a Removal ──► engine ── commit that deletes it ──► Removals ── confirm ──► aggregator
//! ```

use std::sync::{
    Arc, Mutex, MutexGuard, PoisonError,
    atomic::{AtomicBool, Ordering},
};

use mcdns_model::{ClusterName, ObjectKey, ResourceKind, Scope, collections::SortedMap};
use mcdns_runtime::{Commit, State, Subscriber};

/// One removal of one member. A member that returns and is removed again gets a new one, so that a late confirmation
/// cannot apply to it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Removal(Arc<AtomicBool>);

impl Removal {
    pub(super) fn is_final(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    fn confirm(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Whether the aggregator still retains objects for this removal.
    fn is_awaited(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }
}

/// The removals that the engine has received, and that are not confirmed yet.
#[derive(Debug, Clone, Default)]
pub(crate) struct Removals(Arc<Mutex<SortedMap<ClusterName, Removal>>>);

impl Removals {
    /// Adds the removals of a batch. The engine must have applied that batch, or an earlier removal of the same member
    /// could confirm them.
    pub(crate) fn add(&self, removals: Vec<(ClusterName, Removal)>) {
        self.lock().extend(removals);
    }

    fn lock(&self) -> MutexGuard<'_, SortedMap<ClusterName, Removal>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Subscriber for Removals {
    fn commit(&mut self, commit: &Commit, state: &State) {
        let mut removals = self.lock();
        if commit.review {
            removals.retain(|_, removal| removal.is_awaited());
        }
        if removals.is_empty() {
            return;
        }
        let system_namespace = &state.engine().facts().options().system_namespace;
        let accepted = commit.updates.iter().flat_map(|update| &update.accepted);
        let deleted = accepted.filter(|one| one.object.is_none());
        for name in deleted.filter_map(|one| removed_member(&one.key, system_namespace)) {
            if let Some(removal) = removals.remove(name) {
                removal.confirm();
            }
        }
    }
}

/// Returns the member whose objects the engine removes together with this key: that of its cluster, or the mark that it
/// was read. The mark goes alone if the cluster was already missing, or if a file defines it too.
fn removed_member<'a>(key: &'a ObjectKey, system_namespace: &str) -> Option<&'a ClusterName> {
    match &key.scope {
        Scope::Host if key.kind == ResourceKind::Cluster && *key.namespace == *system_namespace => Some(&key.name),
        Scope::Member(name) if *key == ObjectKey::observed_member(name) => Some(name),
        _ => None,
    }
}
