//! Remembers the changes that are held because too many names were lost.
//!
//! Such a change stays held until it is released or undone, even after the losses that exceeded the threshold have left
//! the window.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_model::{
    Timestamp,
    collections::{CollectBTree as _, SortedMap},
};

use super::NameLoss;
use crate::{HeldWhy, SkipReason, Skipped};

/// The held changes, by name.
#[derive(Debug, Clone, Default)]
pub(super) struct HeldLosses(SortedMap<OwnerName, HeldLoss>);

#[derive(Debug, Clone)]
pub(super) struct HeldLoss {
    pub(super) cause: Arc<str>,
    /// When the change was first held. It counts towards the threshold for one window from then.
    pub(super) since: Timestamp,
    /// When its hold began, which distinguishes the holds of one cause.
    hold_began: Timestamp,
}

impl HeldLosses {
    pub(super) fn get(&self, owner: &OwnerName) -> Option<&HeldLoss> {
        self.0.get(owner)
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &OwnerName> {
        self.0.keys()
    }

    /// When the name's hold began; `None` unless `reason` is that too many names were lost.
    pub(super) fn hold_began(&self, owner: &OwnerName, reason: &HeldWhy) -> Option<Timestamp> {
        let held = self.get(owner)?;
        matches!(reason, HeldWhy::Loss { cause, .. } if **cause == *held.cause).then_some(held.hold_began)
    }

    /// Holds the changes that are not held yet. They join the hold of their cause that still counts, or begin a new
    /// one.
    pub(super) fn add(&mut self, cause: &str, names: &[&OwnerName], window_start: Timestamp, now: Timestamp) {
        let recent = self.0.values().find(|held| *held.cause == *cause && held.since > window_start);
        let hold_began = recent.map_or(now, |held| held.hold_began);
        let held = HeldLoss { cause: cause.into(), since: now, hold_began };
        for &name in names {
            self.0.entry(name.clone()).or_insert_with(|| held.clone());
        }
    }

    /// Groups the held ones among the losses of one cause by their hold.
    pub(super) fn by_hold<'a>(&self, losses: &[NameLoss<'a>]) -> Vec<Vec<NameLoss<'a>>> {
        let mut holds: SortedMap<Timestamp, Vec<NameLoss<'a>>> = SortedMap::new();
        for loss in losses {
            if let Some(held) = self.get(loss.by) {
                holds.entry(held.hold_began).or_default().push(*loss);
            }
        }
        holds.into_values().collect()
    }

    pub(super) fn remove(&mut self, owner: &OwnerName) -> Option<HeldLoss> {
        self.0.remove(owner)
    }

    /// Forgets the changes that no longer lose a name. A name that could not be planned stays held.
    pub(super) fn forget_undone(&mut self, losses: &[NameLoss<'_>], skipped: &[Skipped]) {
        if self.0.is_empty() {
            return;
        }
        let unplanned = skipped.iter().filter(|one| {
            matches!(one.why, SkipReason::Unsettled(_) | SkipReason::Unreadable(_) | SkipReason::Quarantined(_))
        });
        let unplanned = unplanned.map(|one| &one.owner);
        let kept: BTreeSet<&OwnerName> = losses.iter().map(|loss| loss.by).chain(unplanned).collect_btree();
        self.0.retain(|owner, _| kept.contains(owner));
    }
}
