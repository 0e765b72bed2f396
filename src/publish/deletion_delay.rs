//! Delays the deletion of a name that has lost its last address, or of a location that no other record set includes.
//!
//! Resolvers cache a denial for much longer than it takes to delete an object and create it again. The delay comes after
//! the deletion guard, so holds and plans are unaffected. Its times are only in memory.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::OwnerName;
use mcdns_model::{Timestamp, collections::CollectBTree as _};
use mcdns_plan::{Change, Plan};

use crate::Scope;

/// The deletions that have passed the guard, and wait.
#[derive(Default)]
pub(crate) struct DelayedDeletions(BTreeMap<OwnerName, Delayed>);

struct Delayed {
    change: Change,
    until: Timestamp,
}

impl DelayedDeletions {
    pub(crate) fn names(&self) -> impl Iterator<Item = &OwnerName> {
        self.0.keys()
    }

    pub(crate) fn contains(&self, change: &Change) -> bool {
        self.0.get(change.owner()).is_some_and(|delayed| delayed.change == *change)
    }

    /// When the next deletion is due.
    pub(crate) fn next(&self) -> Option<Timestamp> {
        self.0.values().map(|delayed| delayed.until).min()
    }

    pub(crate) fn due(&self, now: Timestamp) -> impl Iterator<Item = &OwnerName> {
        self.0.iter().filter(move |(_, delayed)| delayed.until <= now).map(|(name, _)| name)
    }

    /// Returns the plan of a scope without the changes of `names` that have to wait. A name that is not waiting yet waits
    /// `until` then. Returns `None` if there are no such names.
    pub(crate) fn filter(
        &mut self,
        plan: &Plan,
        scope: &Scope,
        names: &BTreeSet<OwnerName>,
        until: Timestamp,
        now: Timestamp,
    ) -> Option<Plan> {
        let earlier: BTreeMap<_, _> = self.0.extract_if(.., |name, _| scope.contains(name)).collect_btree();
        if names.is_empty() {
            return None;
        }
        let mut ready = Vec::new();
        for change in &plan.changes {
            let until = earlier.get(change.owner()).map_or(until, |delayed| delayed.until);
            if names.contains(change.owner()) && until > now {
                self.0.insert(change.owner().clone(), Delayed { change: change.clone(), until });
            } else {
                ready.push(change.clone());
            }
        }
        let filtered = Plan::new(&plan.publisher, plan.zone.clone(), ready, plan.skipped.clone());
        Some(Plan { held: plan.held.clone(), ..filtered })
    }
}
