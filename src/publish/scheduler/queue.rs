//! The queue of changes that have passed the deletion guard and wait to be sent.
//!
//! The *urgency* of a change is its priority: failovers of global, regional and availability zone names, in that order,
//! and then routine changes. An *interim change* is a reduced change that removes failed targets from a name while its
//! full change has to wait. A *lane* is the changes of one namespace. A *suspect* is the failover of a name whose last
//! change the provider has refused. It has the lowest urgency of a failover, and follows all others of that urgency.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    collections::SortedSet,
    turns::{Lane, Turns},
};
use mcdns_plan::{Change, Urgency};
use tokio::time::Instant;

use crate::budget::Demand;

const SUSPECT_URGENCY: Urgency = Urgency::AvailabilityZone;

/// Holds at most one change per name. Within one urgency, namespaces take turns, and the changes of each are
/// sent first in, first out.
#[derive(Default)]
pub(crate) struct Queue {
    entries: HashMap<OwnerName, QueuedChange>,
    /// The names that can be sent, indexed by urgency.
    ready: [Turns<OwnerName>; 4],
    /// The suspects that can be sent. They are not in `ready`, but count towards `ready_cost`.
    suspects: Turns<OwnerName>,
    ready_cost: [u64; 4],
    total_cost: u64,
    /// The number of changes that are not routine, in any state.
    urgent: usize,
    postponed: SortedSet<(Instant, OwnerName)>,
    /// The blocked names, keyed by the name that they wait for.
    blocked: BTreeMap<OwnerName, BTreeSet<OwnerName>>,
    last_position: u64,
    /// Increases whenever the desired records may have changed. A change from an earlier generation is checked again
    /// before it is sent.
    pub(super) generation: u64,
}

pub(super) struct QueuedChange {
    pub(super) change: Arc<Change>,
    pub(super) urgency: Urgency,
    pub(super) is_suspect: bool,
    pub(super) lane: Lane,
    pub(super) cost: u64,
    pub(super) state: ChangeState,
    /// The [`Queue::generation`] in which the change was planned.
    pub(super) generation: u64,
    position: u64,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum ChangeState {
    Ready,
    /// The publisher has deferred the change, but an interim change that removes unwanted targets can be sent.
    Interim,
    /// In the current batch.
    Picked,
    /// The publisher has deferred the change until this time.
    Postponed(Instant),
    /// Waits for the change of another name.
    Blocked(OwnerName),
    /// The change must be planned again before it is sent. It stays queued so that the deletion guard does not count it
    /// twice.
    Stale,
}

impl Queue {
    pub(super) fn get(&self, owner: &OwnerName) -> Option<&QueuedChange> {
        self.entries.get(owner)
    }

    /// The queued names, in no particular order.
    pub(crate) fn names(&self) -> impl ExactSizeIterator<Item = &OwnerName> {
        self.entries.keys()
    }

    /// Whether a change with the same old and new records is queued.
    pub(crate) fn contains(&self, change: &Change) -> bool {
        self.get(change.owner()).is_some_and(|QueuedChange { change: queued, .. }| {
            queued.after() == change.after()
                && queued.before().map(|one| &one.group) == change.before().map(|one| &one.group)
        })
    }

    /// Whether the queued change of the same name would have written the records that this one replaces.
    pub(crate) fn precedes(&self, change: &Change) -> bool {
        self.get(change.owner())
            .is_some_and(|queued| queued.change.after() == change.before().map(|before| &before.group))
    }

    /// Adds a change. If it replaces one for the same name, it inherits that position, unless the old change is
    /// `ChangeState::Stale`. `was_refused` says that the name is quarantined.
    pub(super) fn push(&mut self, change: Change, urgency: Urgency, was_refused: bool, lane: Lane, cost: u64) {
        let is_suspect = was_refused && urgency != Urgency::Routine;
        self.last_position += 1;
        let earlier = self.remove(change.owner()).filter(|entry| entry.state != ChangeState::Stale);
        let position = earlier.map_or(self.last_position, |entry| entry.position);
        self.insert(QueuedChange {
            change: Arc::new(change),
            urgency: if is_suspect { SUSPECT_URGENCY } else { urgency },
            is_suspect,
            lane,
            cost,
            state: ChangeState::Ready,
            generation: self.generation,
            position,
        });
    }

    fn turns(&mut self, urgency: Urgency, is_suspect: bool) -> &mut Turns<OwnerName> {
        if is_suspect && urgency == SUSPECT_URGENCY { &mut self.suspects } else { &mut self.ready[urgency as usize] }
    }

    fn insert(&mut self, entry: QueuedChange) {
        let owner = entry.change.owner().clone();
        match &entry.state {
            ChangeState::Ready | ChangeState::Interim => {
                self.turns(entry.urgency, entry.is_suspect).insert(&entry.lane, entry.position, owner.clone());
                self.ready_cost[entry.urgency as usize] += entry.cost;
            }
            ChangeState::Postponed(until) => _ = self.postponed.insert((*until, owner.clone())),
            ChangeState::Blocked(blocker) => _ = self.blocked.entry(blocker.clone()).or_default().insert(owner.clone()),
            ChangeState::Picked | ChangeState::Stale => {}
        }
        self.total_cost += entry.cost;
        self.urgent += usize::from(entry.urgency != Urgency::Routine);
        self.entries.insert(owner, entry);
    }

    pub(super) fn remove(&mut self, owner: &OwnerName) -> Option<QueuedChange> {
        let entry = self.entries.remove(owner)?;
        self.total_cost -= entry.cost;
        self.urgent -= usize::from(entry.urgency != Urgency::Routine);
        match &entry.state {
            ChangeState::Ready | ChangeState::Interim => {
                self.turns(entry.urgency, entry.is_suspect).remove(&entry.lane, entry.position);
                self.ready_cost[entry.urgency as usize] -= entry.cost;
            }
            ChangeState::Postponed(until) => _ = self.postponed.remove(&(*until, owner.clone())),
            ChangeState::Blocked(blocker) => _ = self.blocked.get_mut(blocker).map(|waiting| waiting.remove(owner)),
            ChangeState::Picked | ChangeState::Stale => {}
        }
        Some(entry)
    }

    pub(super) fn set_state(&mut self, owner: &OwnerName, state: ChangeState) {
        if let Some(entry) = self.remove(owner) {
            self.insert(QueuedChange { state, ..entry });
        }
    }

    /// Raises the urgency of a change. A blocked change becomes ready, so that the next batch promotes its blocker too.
    pub(super) fn promote(&mut self, owner: &OwnerName, urgency: Urgency) {
        if self.get(owner).is_some_and(|entry| urgency < entry.urgency)
            && let Some(entry) = self.remove(owner)
        {
            let state = if matches!(entry.state, ChangeState::Blocked(_)) { ChangeState::Ready } else { entry.state };
            self.insert(QueuedChange { urgency, state, ..entry });
        }
    }

    /// Marks the changes that wait for this name as ready.
    pub(super) fn unblock(&mut self, blocker: &OwnerName) {
        for owner in self.blocked.remove(blocker).unwrap_or_default() {
            self.set_state(&owner, ChangeState::Ready);
        }
    }

    /// Marks the postponed changes that are due as ready.
    pub(super) fn resume(&mut self, now: Instant) {
        while let Some((_, owner)) = self.postponed.first().filter(|(until, _)| *until <= now).cloned() {
            self.set_state(&owner, ChangeState::Ready);
        }
    }

    pub(super) fn first(&self, urgency: Urgency) -> Option<&QueuedChange> {
        let suspect = if urgency == SUSPECT_URGENCY { self.suspects.first() } else { None };
        self.get(self.ready[urgency as usize].first().or(suspect)?)
    }

    /// Lets the other namespaces of this urgency go first.
    pub(super) fn end_turn(&mut self, urgency: Urgency, is_suspect: bool, lane: &str) {
        self.turns(urgency, is_suspect).end_turn(lane);
    }

    /// Whether the changes that can be sent with this urgency are at least `count`, and all in this lane.
    pub(super) fn has_only(&self, urgency: Urgency, lane: &str, count: usize) -> bool {
        let ready = &self.ready[urgency as usize];
        ready.len() >= count && ready.len_of(lane) == ready.len()
    }

    /// The lane of a queued change.
    pub(crate) fn lane(&self, owner: &OwnerName) -> Lane {
        self.get(owner).map_or_default(|entry| entry.lane.clone())
    }

    pub(crate) fn demands(&self) -> [Option<Demand>; 4] {
        Urgency::ALL
            .map(|urgency| Some(Demand { first: self.first(urgency)?.cost, total: self.ready_cost[urgency as usize] }))
    }

    pub(crate) fn has_ready(&self) -> bool {
        self.has_ready_urgent() || !self.ready[Urgency::Routine as usize].is_empty()
    }

    pub(super) fn postponed(&self) -> impl Iterator<Item = &(Instant, OwnerName)> {
        self.postponed.iter()
    }

    /// Each blocked name, and the name that it waits for.
    pub(crate) fn blocked(&self) -> impl Iterator<Item = (&OwnerName, &OwnerName)> {
        self.blocked.iter().flat_map(|(blocker, waiting)| waiting.iter().map(move |owner| (owner, blocker)))
    }

    pub(crate) fn cost(&self) -> u64 {
        self.total_cost
    }

    pub(crate) fn has_urgent(&self) -> bool {
        self.urgent > 0
    }

    pub(crate) fn urgent_names(&self) -> impl Iterator<Item = &OwnerName> {
        let urgent = self.entries.iter().filter(|(_, entry)| entry.urgency != Urgency::Routine);
        urgent.take(self.urgent).map(|(name, _)| name)
    }

    pub(crate) fn has_ready_urgent(&self) -> bool {
        self.ready[..Urgency::Routine as usize].iter().chain([&self.suspects]).any(|names| !names.is_empty())
    }

    pub(crate) fn changes(&self) -> impl Iterator<Item = &Change> {
        self.entries.values().map(|entry| &*entry.change)
    }

    /// Whether the name has a queued change that does not need a new plan.
    pub(crate) fn is_pending(&self, owner: &OwnerName) -> bool {
        self.get(owner).is_some_and(|entry| entry.state != ChangeState::Stale)
    }

    pub(crate) fn is_queued(&self, owner: &OwnerName) -> bool {
        self.get(owner).is_some()
    }
}
