//! Writes the timeline, the server's log of failovers, lost members and operations.
//!
//! A *commit* is the notice that the runtime sends each time it has processed a batch of changes. After each one, the
//! recorder compares the current state with what the timeline has reported, and adds an entry for each difference.
//! Entries with the same cause that are close together in time are merged.

mod edits;
mod installation;
mod pins;
mod repairs;
mod workloads;

use mcdns_dns::OwnerName;
use mcdns_engine::PoolUsage;
use mcdns_model::{RecordId, Timestamp, collections::SortedMap};
use mcdns_runtime::{Commit, State, TOGETHER_MILLIS};

pub(super) use self::workloads::Workloads;
use super::{
    Timeline,
    entry::{Entry, EntryKind},
    unresolved::Unresolved,
};
use crate::{
    Admin,
    monitor::health::{Health, HealthChanges},
};

/// How long an action at the admin port may take to show in the state, and still be attributed to its caller.
const ACTION_MILLIS: i64 = 30_000;

/// The server after one commit.
pub(crate) struct Observed<'a> {
    pub(crate) admin: &'a Admin,
    pub(crate) commit: &'a Commit,
    pub(crate) state: &'a State,
    pub(crate) health: &'a Health,
    pub(crate) now: Timestamp,
}

#[derive(Debug, Default)]
pub(crate) struct Recorder {
    /// False until the server is ready. Before that, it does not know the health of the workloads.
    has_started: bool,
    unresolved: Unresolved,
    outages: SortedMap<RecordId, workloads::Outage>,
    /// The ID and the time of the last entry about each record or member, while later entries may still be merged.
    last_entries: SortedMap<Subject, (u64, Timestamp)>,
    /// The ID of the last entry from before the restart. Nothing is merged into it or into earlier ones.
    last_restored: Option<u64>,
    /// The revision of the engine's holds when they were last recorded.
    holds_revision: u64,
    /// The number of repaired names that have entries, by publisher and zone.
    repairs: SortedMap<(String, OwnerName), usize>,
    actions: Vec<Action>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Member(String),
    Record(RecordId),
}

/// An action at the admin port whose effect has no entry yet.
#[derive(Debug)]
struct Action {
    kind: EntryKind,
    /// The cluster, or the checksum of a hold.
    target: String,
    actor: String,
    at: Timestamp,
}

impl Recorder {
    /// Continues a timeline from before a restart.
    pub(crate) fn continuing(timeline: &Timeline) -> Self {
        let mut recorder = Self { last_restored: timeline.entries.keys().next_back().copied(), ..Self::default() };
        for entry in timeline.entries.values() {
            recorder.unresolved.replay(entry);
        }
        recorder
    }

    /// Returns the outages that had not ended before the restart; `None` once the server is ready.
    pub(crate) fn restored(&self) -> Option<&Unresolved> {
        (!self.has_started).then_some(&self.unresolved)
    }

    /// Notes who is about to cause an entry of this kind.
    pub(crate) fn expect(&mut self, kind: EntryKind, target: &str, actor: &str, at: Timestamp) {
        self.actions.push(Action { kind, target: target.to_owned(), actor: actor.to_owned(), at });
    }

    /// Removes the note of [`Recorder::expect`], and returns who has acted.
    pub(crate) fn take_actor(&mut self, kind: EntryKind, target: &str) -> Option<String> {
        let index = self.actions.iter().rposition(|action| action.kind == kind && action.target == target)?;
        Some(self.actions.remove(index).actor)
    }

    pub(crate) fn record(
        &mut self,
        timeline: &mut Timeline,
        observed: &Observed<'_>,
        changes: &HealthChanges,
        is_ready: impl FnOnce() -> bool,
    ) {
        let Observed { commit, health, now, .. } = *observed;
        let inspector = observed.state.engine().inspect();
        let check_error = &|key: &RecordId, pool: &PoolUsage| inspector.check_error(key, pool).map(str::to_owned);
        let workloads = Workloads { health, check_error, now };
        self.actions.retain(|action| now.0 - action.at.0 <= ACTION_MILLIS);
        if self.has_started {
            self.record_installation(timeline, observed, changes.has_read_clusters);
            self.record_edits(timeline, observed, &changes.records);
            self.record_holders(timeline, observed);
            self.record_workloads(timeline, workloads, &changes.records);
        } else if is_ready() {
            timeline.push(Entry { summary: "this server started".to_owned(), ..Entry::new(EntryKind::Started, now) });
            self.record_installation(timeline, observed, true);
            self.start_with_workloads(timeline, workloads);
        }
        if commit.review {
            self.last_entries.retain(|_, (_, at)| now.0 - at.0 <= TOGETHER_MILLIS);
        }
    }

    fn add(&mut self, timeline: &mut Timeline, mut entry: Entry) {
        self.mark_if_found_at_start(&mut entry);
        self.unresolved.apply(&entry);
        timeline.push(entry);
    }

    /// Like [`Recorder::add`], for an entry that others with the same cause may join.
    fn add_to_similar(&mut self, timeline: &mut Timeline, subject: Subject, mut entry: Entry) {
        self.mark_if_found_at_start(&mut entry);
        self.unresolved.apply(&entry);
        let at = entry.at;
        let previous = self.last_entries.get(&subject).map(|(id, _)| *id).or(self.last_restored);
        let id = timeline.merge(entry, previous);
        self.last_entries.insert(subject, (id, at));
    }

    /// Adds a remark to the cause of an entry that is made at start-up, because its time is that of the start, and not
    /// that of the event.
    fn mark_if_found_at_start(&self, entry: &mut Entry) {
        if !self.has_started {
            let separator = if entry.cause.is_empty() { "" } else { "; " };
            entry.cause = format!("{}{separator}found when this server started", entry.cause);
        }
    }
}
