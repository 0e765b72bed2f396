//! Tracks the names at which a provider may still have a target that it should have lost.

use std::collections::{BTreeSet, HashSet};

use mcdns_dns::OwnerName;

/// How far a zone at a provider is behind the answers.
#[derive(Debug, PartialEq, Eq)]
pub enum Lag {
    /// The provider fails, and this replica does not know its records.
    Unknown,
    /// The names that may still have a withdrawn target.
    Names(HashSet<OwnerName>),
}

/// Follows changed names from the inbox to the provider. It can be read while the zone's task waits for a call.
#[derive(Debug, Default)]
pub(crate) struct LagTracker {
    is_compared: bool,
    /// Changed names that the task has taken, but not planned yet.
    unplanned: HashSet<OwnerName>,
    /// Names whose queued or refused change removes a target.
    withdrawals: Vec<OwnerName>,
}

impl LagTracker {
    pub(crate) fn add_unplanned<'a>(&mut self, names: impl Iterator<Item = &'a OwnerName>) {
        self.unplanned.extend(names.cloned());
    }

    /// Records a successful plan of these names, or of the entire zone.
    pub(crate) fn record_plan(&mut self, names: Option<&BTreeSet<OwnerName>>, withdrawals: Vec<OwnerName>) {
        if let Some(names) = names {
            self.unplanned.retain(|name| !names.contains(name));
        } else {
            self.unplanned = HashSet::new();
            self.is_compared = true;
        }
        self.set_withdrawals(withdrawals);
    }

    pub(crate) fn set_withdrawals(&mut self, withdrawals: Vec<OwnerName>) {
        self.withdrawals = withdrawals;
    }

    /// Returns the lag, which includes the names in `others`.
    pub(crate) fn lag<'a>(&'a self, is_failing: bool, others: impl Iterator<Item = &'a OwnerName>) -> Lag {
        if is_failing && !self.is_compared {
            return Lag::Unknown;
        }
        Lag::Names(others.chain(&self.unplanned).chain(&self.withdrawals).cloned().collect())
    }
}
