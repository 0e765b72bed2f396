//! The changes that have passed the guard and are not made yet.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use mcdns_dns::OwnerName;
use mcdns_plan::{Change, Urgency};
use tokio::time::Instant;

use crate::budget::Demand;

/// At most one change for each name. Those of one urgency leave in the order of their arrival.
#[derive(Default)]
pub(super) struct Queue {
    entries: HashMap<OwnerName, Entry>,
    /// By urgency, then position.
    ready: [BTreeMap<u64, OwnerName>; 4],
    ready_cost: [u64; 4],
    postponed: BTreeSet<(Instant, OwnerName)>,
    /// By the name that they wait for.
    blocked: BTreeMap<OwnerName, BTreeSet<OwnerName>>,
    positions: u64,
    /// Advances whenever the wanted records may have changed.
    pub(super) round: u64,
}

pub(super) struct Entry {
    pub(super) change: Arc<Change>,
    pub(super) urgency: Urgency,
    pub(super) cost: u64,
    pub(super) state: State,
    /// The round in which it was planned.
    pub(super) round: u64,
    position: u64,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum State {
    Ready,
    /// Ready for its interim change only.
    Interim,
    /// In the current batch.
    Picked,
    /// Handed back by the publisher until then.
    Postponed(Instant),
    /// Waits for the change of another name.
    Blocked(OwnerName),
    /// Has to be planned again. The entry keeps the guard's approval.
    Stale,
}

impl Queue {
    pub(super) fn get(&self, owner: &OwnerName) -> Option<&Entry> {
        self.entries.get(owner)
    }

    /// In no particular order.
    pub(super) fn names(&self) -> impl ExactSizeIterator<Item = &OwnerName> {
        self.entries.keys()
    }

    /// True if a change from and to the same records is queued.
    pub(super) fn has(&self, change: &Change) -> bool {
        self.get(change.owner()).is_some_and(|Entry { change: queued, .. }| {
            queued.after() == change.after()
                && queued.before().map(|one| &one.group) == change.before().map(|one| &one.group)
        })
    }

    /// Adds a change. It takes the position of the one that it replaces, unless that has had its turn.
    pub(super) fn push(&mut self, change: Change, urgency: Urgency, cost: u64) {
        self.positions += 1;
        let earlier = self.remove(change.owner()).filter(|entry| entry.state != State::Stale);
        let position = earlier.map_or(self.positions, |entry| entry.position);
        self.insert(Entry {
            change: Arc::new(change),
            urgency,
            cost,
            state: State::Ready,
            round: self.round,
            position,
        });
    }

    fn insert(&mut self, entry: Entry) {
        let owner = entry.change.owner().clone();
        match &entry.state {
            State::Ready | State::Interim => {
                self.ready[entry.urgency as usize].insert(entry.position, owner.clone());
                self.ready_cost[entry.urgency as usize] += entry.cost;
            }
            State::Postponed(until) => _ = self.postponed.insert((*until, owner.clone())),
            State::Blocked(by) => _ = self.blocked.entry(by.clone()).or_default().insert(owner.clone()),
            State::Picked | State::Stale => {}
        }
        self.entries.insert(owner, entry);
    }

    pub(super) fn remove(&mut self, owner: &OwnerName) -> Option<Entry> {
        let entry = self.entries.remove(owner)?;
        match &entry.state {
            State::Ready | State::Interim => {
                self.ready[entry.urgency as usize].remove(&entry.position);
                self.ready_cost[entry.urgency as usize] -= entry.cost;
            }
            State::Postponed(until) => _ = self.postponed.remove(&(*until, owner.clone())),
            State::Blocked(by) => _ = self.blocked.get_mut(by).map(|waiting| waiting.remove(owner)),
            State::Picked | State::Stale => {}
        }
        Some(entry)
    }

    pub(super) fn set(&mut self, owner: &OwnerName, state: State) {
        if let Some(entry) = self.remove(owner) {
            self.insert(Entry { state, ..entry });
        }
    }

    /// Makes a change at least this urgent. A blocked one is picked again, and so passes the urgency on.
    pub(super) fn promote(&mut self, owner: &OwnerName, urgency: Urgency) {
        if self.get(owner).is_some_and(|entry| urgency < entry.urgency)
            && let Some(entry) = self.remove(owner)
        {
            let state = if matches!(entry.state, State::Blocked(_)) { State::Ready } else { entry.state };
            self.insert(Entry { urgency, state, ..entry });
        }
    }

    /// Makes the changes ready that wait for this name.
    pub(super) fn unblock(&mut self, by: &OwnerName) {
        for owner in self.blocked.remove(by).unwrap_or_default() {
            self.set(&owner, State::Ready);
        }
    }

    /// Makes the changes ready whose time has come.
    pub(super) fn resume(&mut self, now: Instant) {
        while let Some((_, owner)) = self.postponed.first().filter(|(until, _)| *until <= now).cloned() {
            self.set(&owner, State::Ready);
        }
    }

    pub(super) fn first(&self, urgency: Urgency) -> Option<&Entry> {
        self.get(self.ready[urgency as usize].values().next()?)
    }

    pub(super) fn demands(&self) -> [Option<Demand>; 4] {
        Urgency::ALL
            .map(|urgency| Some(Demand { first: self.first(urgency)?.cost, total: self.ready_cost[urgency as usize] }))
    }

    pub(super) fn has_ready(&self) -> bool {
        self.ready.iter().any(|names| !names.is_empty())
    }

    pub(super) fn postponed(&self) -> impl Iterator<Item = &(Instant, OwnerName)> {
        self.postponed.iter()
    }

    /// Each blocked name, and the name that it waits for.
    pub(super) fn blocked(&self) -> impl Iterator<Item = (&OwnerName, &OwnerName)> {
        self.blocked.iter().flat_map(|(by, waiting)| waiting.iter().map(move |owner| (owner, by)))
    }

    pub(super) fn cost(&self) -> u64 {
        self.entries.values().map(|entry| entry.cost).sum()
    }
}
