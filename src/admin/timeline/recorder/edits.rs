//! Adds timeline entries when traffic moves without a fault: by an edit of a policy, or to another namespace.

use mcdns_engine::{PoolUsage, RecordHealth};
use mcdns_model::{
    RecordId,
    collections::{CollectBTree as _, SortedMap, SortedSet},
};

use super::{Observed, Recorder, Subject};
use crate::timeline::{
    Timeline,
    entry::{Entry, EntryKind},
};

impl Recorder {
    /// Adds an entry for each record whose shares have changed together with its policy.
    pub(super) fn record_edits(
        &mut self,
        timeline: &mut Timeline,
        observed: &Observed<'_>,
        changes: &[(RecordId, Option<RecordHealth>)],
    ) {
        let Observed { commit, health, now, .. } = *observed;
        for (key, before) in changes {
            let Some(policy) = commit.traffic.edits.get(&key.without_host()) else { continue };
            let Some((before, record)) = before.as_ref().zip(health.records.get(key)) else { continue };
            let has_gained = |pool: &&PoolUsage| {
                pool.parts > before.pools.iter().find(|one| one.id == pool.id).map_or(0, |one| one.parts)
            };
            let gainers = record.usages().filter(has_gained);
            let mut pools: Vec<_> = gainers.map(|pool| pool.id.cluster.clone()).collect();
            pools.dedup();
            if pools.is_empty() {
                continue;
            }
            let entry = Entry {
                cause: format!("TrafficPolicy {policy} has changed"),
                clusters: pools.iter().cloned().collect_btree(),
                namespaces: [key.name.namespace.clone()].into(),
                records: vec![(key.clone(), pools)],
                ..Entry::new(EntryKind::Edit, now)
            };
            self.add_to_similar(timeline, Subject::Record(key.clone()), entry);
        }
    }

    /// Adds one entry for all names that have moved between the same two namespaces, in any view.
    pub(super) fn record_holders(&mut self, timeline: &mut Timeline, observed: &Observed<'_>) {
        let updates = observed.commit.updates.iter().flat_map(|update| update.views.iter().chain([update]));
        let mut moves = SortedMap::<_, SortedSet<_>>::new();
        for change in updates.flat_map(|update| &update.holder_changes) {
            moves.entry((&change.from, &change.to)).or_default().insert(&change.name);
        }
        for ((from, to), names) in moves {
            let Some(first) = names.first() else { continue };
            let others = if names.len() > 1 { format!(" and {} more", names.len() - 1) } else { String::new() };
            let summary = format!("{first}{others} moved from namespace {from} to {to}");
            let namespaces = [from.clone(), to.clone()].into();
            self.add(timeline, Entry { summary, namespaces, ..Entry::new(EntryKind::HolderChanged, observed.now) });
        }
    }
}
