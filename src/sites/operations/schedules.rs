//! Gives each drain one schedule at all servers.
//!
//! A drain moves traffic in steps, and some steps must wait until all servers and publishers have applied the previous
//! one. The *schedule* has the current step and its timing. One site advances it, and every server reports its progress
//! to the others. This module decides which schedule applies, and when a step is confirmed.
//!
//! The coordinator advances the schedule. While it does not report, the first other server by name does. A step does
//! not wait for *silent* servers, whose heartbeats have stopped. It does wait for a server without a leader, which
//! still answers queries but cannot confirm.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_engine::{AppliedDrain, Engine, SharedDrain};
use mcdns_model::{
    Timestamp,
    collections::{CollectBTree as _, SortedMap, SortedSet},
    site::{
        Contact,
        operations::{Delivery, Key, Progress, Schedule, Statement},
    },
    traffic::Confirmation,
};

use super::{Operations, replace};

/// How many versions of its Drain a schedule remembers. They identify a restored Drain, which has a new UID.
const MAX_REVISIONS: usize = 20;

impl Operations {
    /// Returns the state of each drain for the engine.
    pub(super) fn shared_drains(&self) -> BTreeMap<Arc<str>, SharedDrain> {
        let reported = self.received.values().flat_map(SortedMap::keys).filter_map(|key| match key {
            Key::Drain(name) => Some(name),
            _ => None,
        });
        let names: SortedSet<_> = reported.chain(self.progress.keys()).chain(self.context.copies.keys()).collect();
        let silent = self.context.servers.iter().filter(|(_, contact)| matches!(contact, Contact::Silent(_)));
        let shared = |name: &Arc<str>| {
            let schedule = self.schedule(name);
            let waiting = schedule.filter(|schedule| schedule.status.awaits_confirmation());
            SharedDrain {
                is_removed: self.is_removed(name),
                has_stale_copy: self.stale_copy(name).is_some(),
                schedule: schedule.map(|schedule| (schedule.spec.clone(), schedule.status.clone())),
                awaited: waiting.and_then(|schedule| self.confirmation(name, schedule).err()).unwrap_or_default(),
                silent: silent.clone().map(|(site, _)| site.clone()).collect(),
            }
        };
        names.into_iter().map(|name| (name.clone(), shared(name))).collect_btree()
    }

    /// Updates this site's progress with each drain. The leader also issues the schedules that are due.
    pub(super) fn review_drains(&mut self, engine: &Engine, leads: bool, now: Timestamp) {
        let mut progress = SortedMap::new();
        let mut known = std::mem::take(&mut self.deliveries);
        for drain in engine.traffic().shared_drains() {
            let delivered = known.remove(drain.name).filter(|(at, _)| Some(at) == drain.checkpoint.as_ref());
            if leads && let Some(schedule) = self.next_schedule(engine, &drain, now) {
                progress.insert(drain.name.clone(), Arc::new(Progress { schedule, deliveries: None }));
                self.is_dirty = true;
            } else if let Some(schedule) = self.schedule(drain.name).cloned() {
                let deliveries = delivered.as_ref().map(|(_, deliveries)| deliveries.clone());
                let deliveries = deliveries.or_else(|| (!engine.traffic().awaits_publishers()).then(Vec::new));
                let can_confirm = drain.checkpoint.is_some() && schedule.spec == *drain.spec;
                let deliveries = if can_confirm { deliveries } else { None };
                progress.insert(drain.name.clone(), Arc::new(Progress { schedule, deliveries }));
            }
            self.deliveries.extend(delivered.map(|delivered| (drain.name.clone(), delivered)));
        }
        self.changed.extend(replace(&mut self.progress, progress).into_iter().map(Key::Drain));
    }

    /// The newest versions that the copies of a Drain at any site have had.
    pub(super) fn revisions(&self, name: &Arc<str>) -> SortedSet<i64> {
        let earlier = self.schedule(name).into_iter().flat_map(|schedule| &schedule.revisions);
        let mut all: SortedSet<_> = self.live_copies(name).values().map(|uid| self.context.revisions[uid]).collect();
        for revision in earlier.rev() {
            if all.len() < MAX_REVISIONS {
                all.insert(*revision);
            }
        }
        all
    }

    fn progress_at(&self, site: &str, name: &Arc<str>) -> Option<&Progress> {
        let Statement::Drain(progress) = self.reported_statement(site, &Key::Drain(name.clone()))? else { return None };
        Some(progress)
    }

    /// Returns the schedule that applies. If two sites have started a drain separately, the earlier start wins, so that
    /// no traffic returns to the drained cluster.
    fn schedule(&self, name: &Arc<str>) -> Option<&Schedule> {
        let live = self.live_copies(name);
        let is_current = |schedule: &&Schedule| {
            let copies = &schedule.copies;
            // `mcdns unlink` recreates the leaving site's copy at another site, with a new UID.
            let has_moved = live.is_empty() || copies.keys().any(|site| !self.context.servers.contains_key(site));
            let is_restored = live.values().any(|uid| schedule.revisions.contains(&self.context.revisions[uid]));
            copies.iter().any(|(site, uid)| live.get(site) == Some(uid))
                || (has_moved || is_restored) && !copies.values().any(|uid| self.has_removal(uid))
        };
        let reported = self.received.keys().filter_map(|site| self.progress_at(site, name));
        let all = reported.chain(self.progress.get(name).map(|own| &**own)).map(|progress| &progress.schedule);
        all.filter(is_current).max_by_key(|&schedule| {
            (schedule.round, Reverse(schedule.status.start), schedule.version, &schedule.author)
        })
    }

    /// Returns the schedule that this site's leader issues now, if any.
    fn next_schedule(&self, engine: &Engine, drain: &AppliedDrain<'_>, now: Timestamp) -> Option<Schedule> {
        let copies = self.live_copies(drain.name);
        if copies.is_empty() {
            return None;
        }
        let last = self.schedule(drain.name);
        let revisions = self.revisions(drain.name);
        let current = last.filter(|last| last.status.cluster == drain.spec.cluster);
        let status = match drain.status {
            // Only this host has the status, so the drain began before the link.
            Some(status) if current.is_none_or(|current| status.start < current.status.start) => status.clone(),
            _ if self.context.scheduling_site.as_ref() != Some(&self.context.own) => return None,
            _ => {
                let current = current.filter(|current| current.spec == *drain.spec);
                let confirmation = current.and_then(|current| self.confirmation(drain.name, current).ok());
                let next = engine.inspect().advance_drain(drain.name, confirmation, now)?;
                let is_known = |current: &Schedule| {
                    current.copies == copies
                        && current.revisions == revisions
                        && !self.has_version_conflict(drain.name, current)
                };
                if Some(&next) == drain.status && current.is_some_and(is_known) {
                    return None;
                }
                next
            }
        };
        Some(Schedule {
            round: last.map_or(0, |last| last.round + u64::from(current.is_none())),
            version: last.map_or(0, |last| last.version + 1),
            author: self.context.own.clone(),
            copies,
            revisions,
            spec: drain.spec.clone(),
            status,
        })
    }

    /// Whether a report has a different schedule with the same author and version, as after a change of leader.
    fn has_version_conflict(&self, name: &Arc<str>, schedule: &Schedule) -> bool {
        let mut reported = self.received.keys().filter_map(|site| Some(&self.progress_at(site, name)?.schedule));
        reported
            .any(|other| (other.version, &other.author) == (schedule.version, &schedule.author) && other != schedule)
    }

    /// Confirms a schedule once every server that is not silent has applied it, and so have their publishers. Otherwise
    /// returns what is missing. This site's own progress is also read from its report, because the report is what its
    /// other replicas follow.
    fn confirmation(&self, name: &Arc<str>, schedule: &Schedule) -> Result<Confirmation, Vec<String>> {
        let servers = self.context.servers.iter().filter(|(_, contact)| !matches!(contact, Contact::Silent(_)));
        let mut confirmed = SortedMap::new();
        let mut awaited = BTreeSet::new();
        let mut fixed_ttl = 0;
        for (site, contact) in servers {
            let progress = self.progress_at(site, name).filter(|progress| progress.schedule == *schedule);
            if let Some(deliveries) = progress.and_then(|progress| progress.deliveries.as_ref()) {
                confirmed.insert(site.clone(), deliveries);
            } else {
                let cause = match contact {
                    _ if self.context.refused.contains(site) => " (its report is refused; see `mcdns sites`)",
                    Contact::Leaderless(_) => " (it answers but has no leader; restore that, or stop its Pods)",
                    _ => "",
                };
                awaited.insert(format!("site {site}{cause}"));
            }
        }
        for (site, deliveries) in &confirmed {
            for Delivery { publisher, zone, fixed_ttl: own } in *deliveries {
                let at_holder = || {
                    let mut publications = self.publications(site).iter();
                    let holder = publications
                        .find(|publication| publication.publisher == *publisher && publication.zone == *zone)?
                        .holder
                        .as_ref()?;
                    // Only the site with the publishing lease writes the zone. If it has another name for the
                    // publisher, wait for all its publishers of the zone.
                    let of_zone = confirmed.get(holder)?.iter().filter(|delivery| delivery.zone == *zone);
                    of_zone.min_by_key(|delivery| (delivery.publisher != *publisher, delivery.fixed_ttl))?.fixed_ttl
                };
                match own.or_else(at_holder) {
                    Some(ttl) => fixed_ttl = ttl.max(fixed_ttl),
                    None => _ = awaited.insert(format!("publisher {publisher}")),
                }
            }
        }
        if awaited.is_empty() { Ok(Confirmation { fixed_ttl }) } else { Err(awaited.into_iter().collect()) }
    }
}
