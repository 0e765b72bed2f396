//! Follows *drift*, a change that another writer has made to mcdns's records, from the read that shows it to its repair.
//!
//! This only informs users. A repair is an ordinary change of the next plan.

use std::collections::BTreeSet;

use mcdns_dns::OwnerName;
use mcdns_model::collections::CollectBTree as _;
use mcdns_plan::{Change, CurrentZone, Plan};

use super::PublishedZone;
use crate::Scope;

impl PublishedZone {
    /// Records the drift that a preview has read and would repair. Returns whether that is news.
    pub(crate) fn record_previewed_drift(&mut self, listing: &CurrentZone, plan: &Plan) -> bool {
        let differing = self.cache.drift_in(listing);
        let planned = plan.changes.iter().map(Change::owner).filter(|owner| differing.contains(*owner));
        let queued = self.cache.drifted().iter().filter(|owner| self.scheduler.queue().is_queued(owner));
        let drifted: BTreeSet<OwnerName> = planned.chain(queued).cloned().collect_btree();
        let is_news = drifted != *self.cache.drifted();
        *self.cache.drifted_mut() = drifted;
        is_news
    }

    /// Forgets the drift that a plan does not repair. Call it before the plan is queued: a queued change that took
    /// effect without a response looks like drift.
    pub(super) fn retain_planned_drift(&mut self, plan: &Plan, scope: &Scope) {
        let drifted = self.cache.drifted();
        let is_repair = |change: &&Change| drifted.contains(change.owner()) && !self.scheduler.queue().precedes(change);
        let repaired: BTreeSet<&OwnerName> = plan.changes.iter().filter(is_repair).map(Change::owner).collect_btree();
        self.cache.drifted_mut().retain(|owner| !scope.contains(owner) || repaired.contains(owner));
    }

    /// Returns those of the written names that had drift.
    pub(crate) fn take_repaired(&mut self, done: &[OwnerName]) -> Vec<OwnerName> {
        done.iter().filter_map(|owner| self.cache.drifted_mut().take(owner)).collect()
    }
}
