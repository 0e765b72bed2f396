//! Tracks the outages, cordons, drains, holds and errors for which the timeline has an entry that begins them, but none
//! yet that ends them.
//!
//! This state follows from the entries alone. A restarted server replays them, and so reports only what has changed
//! meanwhile.

use std::collections::BTreeSet;

use mcdns_model::{ClusterName, RecordId, Timestamp, collections::SortedMap};

use super::entry::{Entry, EntryKind};

/// A state of the installation that one entry begins and another ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Condition {
    LostMember,
    FailingCheck,
    Cordon,
    Drain,
    CompleteDrain,
    Hold,
    Problem,
    Pin,
    Dispute,
}

#[derive(Debug, Default)]
pub(crate) struct Unresolved {
    /// The entry that has begun each condition, by its *subject*: the name of the cluster or drain, the checksum of the
    /// hold, the key of the problem, or the pinned workload.
    pub(super) conditions: SortedMap<(Condition, String), Entry>,
    /// The outages of records from before the restart, until the server is ready.
    pub(super) records: SortedMap<RecordId, RecordOutage>,
}

#[derive(Debug, Clone)]
pub(super) struct RecordOutage {
    /// When its last pool left.
    since: Timestamp,
    pub(super) is_down: bool,
    /// The pools that have left its answers because of a fault.
    pub(super) left: BTreeSet<ClusterName>,
}

impl Unresolved {
    pub(crate) fn start_of_record(&self, key: &RecordId) -> Option<Timestamp> {
        self.records.get(key).map(|outage| outage.since)
    }

    pub(crate) fn start_of_cluster(&self, name: &str) -> Option<Timestamp> {
        self.conditions.get(&(Condition::LostMember, name.to_owned())).map(|entry| entry.at)
    }

    /// Returns the subjects of the conditions of one kind, each with the entry that has begun it.
    pub(super) fn subjects(&self, wanted: Condition) -> impl Iterator<Item = (&String, &Entry)> {
        let conditions = self.conditions.iter().filter(move |((condition, _), _)| *condition == wanted);
        conditions.map(|((_, subject), entry)| (subject, entry))
    }

    pub(super) fn has(&self, condition: Condition, subject: &str) -> bool {
        self.conditions.contains_key(&(condition, subject.to_owned()))
    }

    pub(super) fn forget(&mut self, condition: Condition, subject: &str) -> Option<Entry> {
        self.conditions.remove(&(condition, subject.to_owned()))
    }

    pub(super) fn apply(&mut self, entry: &Entry) {
        use EntryKind as Kind;
        let (condition, begins) = match entry.kind {
            Kind::MemberLost | Kind::MemberReturned => (Condition::LostMember, entry.kind == Kind::MemberLost),
            Kind::CheckFailed | Kind::CheckCleared => (Condition::FailingCheck, entry.kind == Kind::CheckFailed),
            Kind::Cordon | Kind::Uncordon => (Condition::Cordon, entry.kind == Kind::Cordon),
            Kind::Drain | Kind::Undrain => (Condition::Drain, entry.kind == Kind::Drain),
            Kind::Drained => (Condition::CompleteDrain, true),
            Kind::Hold | Kind::Release | Kind::HoldEnded => (Condition::Hold, entry.kind == Kind::Hold),
            Kind::Problem | Kind::ProblemEnded => (Condition::Problem, entry.kind == Kind::Problem),
            Kind::Pin | Kind::PinEnded => (Condition::Pin, entry.kind == Kind::Pin),
            Kind::Dispute | Kind::DisputeEnded => (Condition::Dispute, entry.kind == Kind::Dispute),
            Kind::Failover
            | Kind::Failback
            | Kind::Down
            | Kind::Recovered
            | Kind::Edit
            | Kind::HolderChanged
            | Kind::Repair
            | Kind::Started
            | Kind::Other => return,
        };
        if entry.kind == Kind::Undrain {
            self.forget(Condition::CompleteDrain, &entry.subject);
        }
        let subjects = match condition {
            Condition::LostMember | Condition::Cordon => entry.clusters.iter().map(ToString::to_string).collect(),
            _ => vec![entry.subject.clone()],
        };
        for subject in subjects {
            if begins {
                self.conditions.insert((condition, subject), entry.clone());
            } else {
                self.forget(condition, &subject);
            }
        }
    }

    /// Like [`Unresolved::apply`], for an entry from before the restart.
    pub(super) fn replay(&mut self, entry: &Entry) {
        if !matches!(entry.kind, EntryKind::Failover | EntryKind::Failback | EntryKind::Down | EntryKind::Recovered) {
            return self.apply(entry);
        }
        for (key, pools) in &entry.records {
            let new = || RecordOutage { since: entry.at, is_down: false, left: BTreeSet::new() };
            let outage = self.records.entry(key.clone()).or_insert_with(new);
            if matches!(entry.kind, EntryKind::Failover | EntryKind::Down) {
                outage.since = entry.at;
                outage.left.extend(pools.iter().cloned());
            } else {
                outage.left.retain(|pool| !pools.contains(pool));
            }
            outage.is_down = entry.kind == EntryKind::Down;
            if !outage.is_down && outage.left.is_empty() {
                self.records.remove(key);
            }
        }
    }
}
