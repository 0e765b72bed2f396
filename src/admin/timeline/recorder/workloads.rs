//! Adds timeline entries when workloads fail over, fail back, go down and recover.

use mcdns_engine::{PoolUsage, RecordHealth, RecordUsage, WorkloadState};
use mcdns_model::{ClusterName, RecordId, Timestamp, collections::CollectBTree as _, traffic::PoolState};

use super::{Recorder, Subject};
use crate::{
    monitor::health::{Health, TrackedRecord},
    timeline::{
        Timeline,
        entry::{Entry, EntryKind},
    },
};

/// A change of one record.
struct Transition {
    kind: EntryKind,
    cause: String,
    pools: Vec<ClusterName>,
}

impl Recorder {
    /// Adds the entries for `changes`, which has each changed record with its previous health.
    pub(in crate::timeline) fn record_workloads(
        &mut self,
        timeline: &mut Timeline,
        health: &Health,
        changes: &[(RecordId, Option<RecordHealth>)],
        now: Timestamp,
    ) {
        for (key, before) in changes {
            match (health.records.get(key), before) {
                (Some(record), Some(before)) => self.record_workload(timeline, health, (key, record), before, now),
                (None, _) => drop(self.unresolved.records.remove(key)),
                // A new workload has had no traffic that could move.
                (Some(_), None) => {}
            }
        }
    }

    /// Adds entries for the differences between the timeline and the health at start-up, and marks the recorder as
    /// started.
    ///
    /// The previous health is unknown, so each record is taken to have been healthy, with its preferred pools in the
    /// answers.
    pub(in crate::timeline) fn start_with_workloads(
        &mut self,
        timeline: &mut Timeline,
        health: &Health,
        now: Timestamp,
    ) {
        self.unresolved.records.retain(|key, _| health.records.contains_key(key));
        for (key, record) in &health.records {
            let active = RecordUsage::active_rank(record.pools.iter().map(|pool| &pool.health));
            let pools = record.pools.iter().map(|pool| {
                let is_preferred = active.is_none_or(|active| pool.health.rank <= active);
                PoolUsage { parts: is_preferred.into(), ..pool.health.clone() }
            });
            let before =
                RecordHealth { state: WorkloadState::Healthy, pools: pools.collect(), unserved_locations: Vec::new() };
            self.record_workload(timeline, health, (key, record), &before, now);
        }
        self.has_started = true;
    }

    fn record_workload(
        &mut self,
        timeline: &mut Timeline,
        health: &Health,
        (key, record): (&RecordId, &TrackedRecord),
        before: &RecordHealth,
        now: Timestamp,
    ) {
        for Transition { kind, cause, mut pools } in self.transitions(key, record, before) {
            pools.dedup();
            let entry = Entry {
                cause,
                region: health.region_of(&pools),
                clusters: pools.iter().cloned().collect_btree(),
                namespaces: [key.name.namespace.clone()].into(),
                records: vec![(key.clone(), pools)],
                ..Entry::new(kind, now)
            };
            self.add_to_similar(timeline, Subject::Record(key.clone()), entry);
        }
    }

    fn transitions(&self, key: &RecordId, record: &TrackedRecord, before: &RecordHealth) -> Vec<Transition> {
        let outage = self.unresolved.records.get(key);
        let is_reported_down = outage.is_some_and(|outage| outage.is_down);
        let has_left = |pool: &PoolUsage| outage.is_some_and(|outage| outage.left.contains(&pool.id.cluster));
        let earlier = |pool: &PoolUsage| before.pools.iter().find(|other| other.id == pool.id);
        let was_served = |pool: &PoolUsage| earlier(pool).is_some_and(|earlier| earlier.is_served());
        let pools = || record.pools.iter().map(|pool| &pool.health);
        // The timeline knows only which clusters have left. For one of several record sets, the previous health decides.
        let is_tracked_set = |pool: &PoolUsage| pool.id.set.is_some() && self.has_started;
        let is_out = |pool: &PoolUsage| pool.problem().is_some() && !pool.is_served();
        let is_reported = |pool: &PoolUsage| has_left(pool) && !is_tracked_set(pool);
        let failed = || pools().filter(|pool| pool.problem().is_some() && was_served(pool) && !is_reported(pool));
        let has_returned = |pool: &PoolUsage| {
            let has_failed_set = pools().any(|other| other.id.cluster == pool.id.cluster && is_out(other));
            let was_out = is_tracked_set(pool) && earlier(pool).is_some_and(is_out);
            pool.is_served() && has_left(pool) && (was_out || !has_failed_set)
        };
        // A new workload is down until its first Pod is ready, which is no outage.
        let had_traffic = before.state != WorkloadState::Down && before.pools.iter().any(|pool| pool.is_served());
        match record.state {
            WorkloadState::Unknown => Vec::new(),
            WorkloadState::Down if is_reported_down || !had_traffic => Vec::new(),
            WorkloadState::Down => {
                let mut down = failure(EntryKind::Down, failed());
                if record.is_partly_down() {
                    down.cause =
                        format!("{}, for the clients in {}", down.cause, record.unserved_locations.join(" and "));
                }
                vec![down]
            }
            _ if is_reported_down => {
                let serving = pools().filter(|pool| pool.is_served()).map(|pool| pool.id.cluster.clone());
                vec![Transition { kind: EntryKind::Recovered, cause: String::new(), pools: serving.collect() }]
            }
            _ => {
                let returned: Vec<_> = pools().filter(|pool| has_returned(pool)).collect();
                let was_pinned = |pool: &&PoolUsage| {
                    earlier(pool).is_some_and(|one| one.problem() == Some(PoolState::AwaitsFailback))
                };
                let failback = Transition {
                    kind: EntryKind::Failback,
                    cause: if returned.iter().any(was_pinned) {
                        "the wait for a manual failback has ended".to_owned()
                    } else {
                        name_sets(&returned).unwrap_or_default()
                    },
                    pools: returned.iter().map(|pool| pool.id.cluster.clone()).collect(),
                };
                let failover = failure(EntryKind::Failover, failed().filter(|pool| !pool.is_served()));
                [failback, failover].into_iter().filter(|transition| !transition.pools.is_empty()).collect()
            }
        }
    }
}

/// The loss of these pools. The worst of their faults is its cause.
fn failure<'a>(kind: EntryKind, pools: impl Iterator<Item = &'a PoolUsage>) -> Transition {
    let pools: Vec<_> = pools.collect();
    let worst = pools.iter().filter_map(|pool| pool.problem()).min();
    let mut cause = worst.map_or_else(|| "no cluster has a usable target".to_owned(), |fault| fault.brief().alone());
    cause.extend(name_sets(&pools).map(|sets| format!(" ({sets})")));
    Transition { kind, cause, pools: pools.into_iter().map(|pool| pool.id.cluster.clone()).collect() }
}

/// Names the record sets among these pools that their clusters do not identify, if there are any.
fn name_sets(pools: &[&PoolUsage]) -> Option<String> {
    let labels: Vec<_> = pools.iter().filter(|pool| pool.id.set.is_some()).map(|pool| pool.id.to_string()).collect();
    let noun = if labels.len() == 1 { "record set" } else { "record sets" };
    (!labels.is_empty()).then(|| format!("{noun} {}", labels.join(", ")))
}
