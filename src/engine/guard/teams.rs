//! Keeps a hold on the objects of one application namespace from holding the deletions of other namespaces.
//!
//! Such a hold is probably a team's own clean-up. So its finding is only a warning. Deletions that follow within
//! `deletionGuard.window` (the hold's *window*) still count together with it. After that, the deletions of other
//! namespaces are judged as if the held objects did not exist.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{ObjectKey, Timestamp, collections::CollectBTree as _, hold::only_namespace, traffic::after};

use super::{
    Hold, HoldReason, Holds, ObjectGroup,
    rule::{Deletion, DraftModel},
};

impl Holds {
    /// Returns the application namespace that contains all objects of a hold. Returns `None` if there is no such
    /// namespace, if the objects are held for the sake of other objects, or if they vanished with their CRD.
    pub(super) fn team_of<'a>(&self, hold: &'a Hold, system_namespace: &str) -> Option<&'a Arc<str>> {
        if hold.reason != HoldReason::Many || !self.transient.without_crd.is_disjoint(&hold.keys) {
            return None;
        }
        only_namespace(&hold.keys, system_namespace)
    }

    /// If all held objects of `group` (one kind in one cluster) are in one namespace, takes the objects of other
    /// namespaces out of `keys` and returns them, unless their deletion would be held on its own. `keys` were deleted
    /// at the time `at`, shortly after `removed` other objects, which count with them.
    pub(super) fn split_off_other_teams(
        &self,
        group: &ObjectGroup,
        keys: &mut BTreeSet<ObjectKey>,
        removed: usize,
        at: Option<Timestamp>,
        draft: &DraftModel<'_>,
    ) -> BTreeSet<ObjectKey> {
        let none = BTreeSet::new();
        let Some(hold) = self.held.get(group) else { return none };
        if self.is_open(group, at) || self.has_lost_crd(keys) || self.restores.covers_any(hold.keys.iter()) {
            return none;
        }
        let Some(team) = self.team_of(hold, draft.system_namespace) else { return none };
        let others: BTreeSet<_> = keys.iter().filter(|key| key.namespace != *team).cloned().collect_btree();
        let alone = Deletion { group, keys: &others, held: &none, apart: &hold.keys, removed };
        if draft.hold_reason(&self.transient.thresholds, &alone).is_some() {
            return none;
        }
        keys.retain(|key| !others.contains(key));
        others
    }

    /// Begins or extends the window of a hold, because objects are about to be added to it. A window that has passed
    /// stays closed.
    pub(super) fn extend_window(&mut self, group: &ObjectGroup, at: Option<Timestamp>, now: Option<Timestamp>) {
        let Some(now) = now else { return };
        if !self.held.contains_key(group) || self.is_open(group, at) {
            self.transient.open_until.insert(group.clone(), after(now, self.transient.thresholds.window));
        }
    }

    /// Whether a deletion at this time falls within the window of the group's hold. Without a clock, every deletion
    /// does.
    fn is_open(&self, group: &ObjectGroup, at: Option<Timestamp>) -> bool {
        at.is_none_or(|at| self.transient.open_until.get(group).is_some_and(|until| at <= *until))
    }
}
