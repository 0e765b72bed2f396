//! Decides how old an agent's claim to a name is.
//!
//! A *claim* is a workload's request for a name. If several workloads ask for one name, the oldest claim wins, and an
//! agent could backdate its objects. Its claims therefore count from when any server first saw them.
//!
//! Each server reports the earliest time that it knows. That time can only decrease, so the reports converge. Replicas
//! prefer reported times to their own observations, so they agree with each other and with a new Pod.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    ObjectKey, RecordId, Timestamp,
    collections::{SortedMap, SortedSet},
    report::Entry,
    site::{SiteName, facts::Key},
};

#[derive(Debug, Default)]
pub(super) struct ClaimAges {
    by_agent: SortedMap<SiteName, SortedMap<RecordId, Claim>>,
    /// The claims that may have changed since the last [`ClaimAges::take_changes`].
    changed: SortedSet<(SiteName, RecordId)>,
}

#[derive(Debug)]
struct Claim {
    /// The earliest time that this replica has seen or read in a report.
    earliest: Option<Timestamp>,
    /// The time in each server's report.
    reported: Vec<(SiteName, Timestamp)>,
    /// The objects in the agent's report that make the claim.
    entries: Vec<ObjectKey>,
}

impl ClaimAges {
    /// Sets or removes the time that a server reports for a claim.
    pub(super) fn receive(&mut self, server: &SiteName, agent: &SiteName, record: &RecordId, seen: Option<Timestamp>) {
        let claim = self.claim_mut(agent, record, seen);
        claim.reported.retain(|(other, _)| other != server);
        claim.reported.extend(seen.map(|seen| (server.clone(), seen)));
    }

    /// Updates the claims of an object whose entry in a site's report has changed from `before` to `after`.
    pub(super) fn replace(
        &mut self,
        site: &SiteName,
        key: &ObjectKey,
        before: Option<&Arc<Entry>>,
        after: Option<&Arc<Entry>>,
        now: Timestamp,
    ) {
        let before = if self.by_agent.contains_key(site) { before } else { None };
        let [before, after] =
            [before, after].map(|entry| entry.into_iter().flat_map(|entry| records(entry)).collect::<SortedSet<_>>());
        for record in before.difference(&after) {
            self.claim_mut(site, record, None).entries.retain(|other| other != key);
        }
        for record in after.difference(&before) {
            self.claim_mut(site, record, Some(now)).entries.push(key.clone());
        }
    }

    /// Marks all claims of a site as changed.
    pub(super) fn mark_all_changed(&mut self, site: &SiteName) {
        let records = self.by_agent.get(site).into_iter().flat_map(SortedMap::keys);
        self.changed.extend(records.map(|record| (site.clone(), record.clone())));
    }

    /// Drops the claims that have ended, and collects what may have changed: in `entries` the keys of the agents'
    /// objects, and in `statements` the keys of the times in this site's report.
    pub(super) fn take_changes(&mut self, entries: &mut BTreeSet<ObjectKey>, statements: &mut SortedSet<Key>) {
        for (agent, record) in std::mem::take(&mut self.changed) {
            let Some(claims) = self.by_agent.get_mut(&agent) else { continue };
            match claims.get(&record).filter(|claim| !claim.entries.is_empty() || !claim.reported.is_empty()) {
                Some(claim) => entries.extend(claim.entries.iter().cloned()),
                None => drop(claims.remove(&record)),
            }
            statements.insert(Key::Claim(agent, record));
        }
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = Key> {
        self.by_agent
            .iter()
            .flat_map(|(agent, claims)| claims.keys().map(move |record| Key::Claim(agent.clone(), record.clone())))
    }

    /// Returns the time for this site's report. While the agent's report `is_unread`, no claim counts as ended.
    pub(super) fn first_seen(&self, agent: &SiteName, record: &RecordId, is_unread: bool) -> Option<Timestamp> {
        let claim = self.by_agent.get(agent)?.get(record)?;
        if is_unread || !claim.entries.is_empty() { claim.earliest } else { None }
    }

    /// Returns the effective creation time of each claim that one object of an agent makes.
    pub(super) fn ages(&self, agent: &SiteName, entry: &Entry) -> Vec<Timestamp> {
        let age = |record: &RecordId| {
            let claim = self.by_agent.get(agent)?.get(record)?;
            claim.reported.iter().map(|(_, seen)| *seen).min().or(claim.earliest)
        };
        // A claim without a time must lose to every other claim.
        records(entry).map(|record| age(record).unwrap_or(Timestamp(i64::MAX))).collect()
    }

    /// Returns a claim, creating it if needed. Marks it as changed, and lowers its earliest time to `seen`.
    fn claim_mut(&mut self, agent: &SiteName, record: &RecordId, seen: Option<Timestamp>) -> &mut Claim {
        self.changed.insert((agent.clone(), record.clone()));
        let claim = self.by_agent.entry(agent.clone()).or_default().entry(record.clone());
        let claim =
            claim.or_insert_with(|| Claim { earliest: None, reported: Vec::new(), entries: Vec::with_capacity(1) });
        claim.earliest = claim.earliest.into_iter().chain(seen).min();
        claim
    }
}

fn records(entry: &Entry) -> impl Iterator<Item = &RecordId> {
    let exports = if let Entry::Exporter(exporter) = entry { &exporter.exports[..] } else { &[] };
    exports.iter().map(|(record, _)| record)
}
