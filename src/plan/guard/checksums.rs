//! Remembers which held changes each checksum covers, so that a checksum still works after its hold has changed.
//!
//! A large hold can have thousands of checksums within one window, so they store no lists of changes. Instead, checks
//! are numbered. A checksum covers the changes that have been in its hold, unchanged, since the check that last
//! produced it.

use std::{collections::BTreeSet, slice, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_model::{
    Timestamp,
    collections::{CollectBTree as _, SortedMap, SortedSet},
};

use crate::{Change, HeldChanges, HeldWhy, change::checksum};

/// Identifies a hold while its changes come and go.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct HoldId {
    /// The reason, with its numbers set to 0.
    reason: HeldWhy,
    /// When the hold began, if its reason is that too many names were lost.
    began: Option<Timestamp>,
}

/// The present state of the hold that a checksum belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CurrentHold {
    /// The checksum of everything that the hold has now.
    pub checksum: Arc<str>,
    /// Whether the reason is that the losses exceeded [`GuardOptions::percent`](super::GuardOptions::percent).
    pub exceeded_percent: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Checksums {
    /// The number of the last check.
    check: u64,
    changes: SortedMap<OwnerName, HeldChange>,
    valid: SortedMap<Arc<str>, Coverage>,
}

#[derive(Debug, Clone)]
struct HeldChange {
    hold: Arc<HoldId>,
    /// The checksum of this change alone.
    digest: Arc<str>,
    /// The check since which the change has been the same, and in the same hold.
    first_check: u64,
}

#[derive(Debug, Clone)]
struct Coverage {
    hold: Arc<HoldId>,
    /// The last check that produced the checksum.
    last_check: u64,
    /// When the hold got another checksum.
    replaced_at: Option<Timestamp>,
}

impl HoldId {
    pub(super) fn new(reason: &HeldWhy, began: Option<Timestamp>) -> Self {
        let reason = match reason {
            HeldWhy::Loss { cause, .. } => HeldWhy::Loss { cause: cause.clone(), names: 0, of: 0 },
            HeldWhy::TurnedEmpty { .. } => HeldWhy::TurnedEmpty { of: 0 },
            HeldWhy::ApexChange | HeldWhy::FormerOwner { .. } => reason.clone(),
        };
        Self { reason, began }
    }
}

impl Checksums {
    /// Records the holds that a check has found. Checksums that were replaced before the window expire.
    pub(super) fn record_check(
        &mut self,
        ids: Vec<HoldId>,
        holds: &[HeldChanges],
        window_start: Timestamp,
        now: Timestamp,
    ) {
        self.check += 1;
        let previous = std::mem::take(&mut self.changes);
        for (id, held) in ids.into_iter().zip(holds) {
            let hold = Arc::new(id);
            for change in &held.changes {
                let digest: Arc<str> = checksum("", change.owner(), slice::from_ref(change)).into();
                let same = previous.get(change.owner()).filter(|old| old.hold == hold && old.digest == digest);
                let first_check = same.map_or(self.check, |old| old.first_check);
                self.changes.insert(change.owner().clone(), HeldChange { hold: hold.clone(), digest, first_check });
            }
        }
        self.valid.retain(|_, coverage| coverage.replaced_at.is_none_or(|at| at > window_start));
        self.set_current(holds, now);
    }

    /// Forgets released changes. `remaining` are the holds without them.
    pub(super) fn record_release(&mut self, released: &BTreeSet<OwnerName>, remaining: &[HeldChanges], now: Timestamp) {
        self.changes.retain(|owner, _| !released.contains(owner));
        self.set_current(remaining, now);
    }

    /// Makes the checksums of these holds the current ones, and forgets those of holds that have ended.
    fn set_current(&mut self, holds: &[HeldChanges], now: Timestamp) {
        for coverage in self.valid.values_mut() {
            coverage.replaced_at.get_or_insert(now);
        }
        let mut ids = SortedSet::new();
        for held in holds {
            let Some(first) = held.changes.first().map(Change::owner) else { continue };
            let Some(change) = self.changes.get(first) else { continue };
            let coverage = Coverage { hold: change.hold.clone(), last_check: self.check, replaced_at: None };
            self.valid.insert(held.checksum.as_str().into(), coverage);
            ids.insert(change.hold.clone());
        }
        self.valid.retain(|_, coverage| ids.contains(&coverage.hold));
    }

    /// The names of the held changes that this checksum covers.
    pub(super) fn covered(&self, checksum: &str) -> BTreeSet<OwnerName> {
        let Some(coverage) = self.valid.get(checksum) else { return BTreeSet::new() };
        let is_covered =
            |change: &HeldChange| change.hold == coverage.hold && change.first_check <= coverage.last_check;
        self.changes.iter().filter(|(_, change)| is_covered(change)).map(|(owner, _)| owner.clone()).collect_btree()
    }

    /// The digests of the held changes of these names.
    pub(super) fn digests(&self, names: &BTreeSet<OwnerName>) -> SortedSet<Arc<str>> {
        names.iter().filter_map(|owner| self.changes.get(owner)).map(|change| change.digest.clone()).collect()
    }

    /// The names of the held changes that have these digests.
    pub(super) fn names_of(&self, digests: &SortedSet<Arc<str>>) -> BTreeSet<OwnerName> {
        let changes = self.changes.iter().filter(|(_, change)| digests.contains(&change.digest));
        changes.map(|(owner, _)| owner.clone()).collect_btree()
    }

    /// The hold of each checksum that was valid at the last check.
    pub(super) fn holds(&self) -> SortedMap<Arc<str>, CurrentHold> {
        let current = self.valid.iter().filter(|(_, coverage)| coverage.replaced_at.is_none());
        let current: SortedMap<&HoldId, &Arc<str>> =
            current.map(|(checksum, coverage)| (&*coverage.hold, checksum)).collect();
        let hold = |id: &HoldId| {
            Some(CurrentHold { checksum: Arc::clone(current.get(id)?), exceeded_percent: id.began.is_some() })
        };
        self.valid.iter().filter_map(|(checksum, coverage)| Some((checksum.clone(), hold(&coverage.hold)?))).collect()
    }
}
