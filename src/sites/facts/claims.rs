//! The age of the claims of agents, which counts from when a server first saw them.
//!
//! Each server states the earliest time that it knows. That only ever falls, so the statements settle. Replicas use the
//! stated times rather than their own, so they agree with each other and with a Pod without state.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_model::{
    ObjectKey, RecordId, Timestamp,
    report::Entry,
    site::{SiteName, facts::Key},
};

const NEVER: Timestamp = Timestamp(i64::MAX);

#[derive(Debug, Default)]
pub(super) struct Claims {
    by_agent: BTreeMap<SiteName, BTreeMap<RecordId, Claim>>,
    touched: BTreeSet<(SiteName, RecordId)>,
}

#[derive(Debug)]
struct Claim {
    earliest: Timestamp,
    /// The times that servers have stated.
    stated: Vec<(SiteName, Timestamp)>,
    /// The entries that make the claim.
    entries: Vec<ObjectKey>,
}

impl Claims {
    /// Sets or removes the time that a server states.
    pub(super) fn receive(&mut self, server: &SiteName, agent: &SiteName, record: &RecordId, seen: Option<Timestamp>) {
        let claim = self.touch(agent, record, seen);
        claim.stated.retain(|(other, _)| other != server);
        claim.stated.extend(seen.map(|seen| (server.clone(), seen)));
    }

    /// Replaces the claims that an entry makes.
    pub(super) fn replace(
        &mut self,
        site: &SiteName,
        key: &ObjectKey,
        before: Option<&Arc<Entry>>,
        after: Option<&Arc<Entry>>,
        now: Timestamp,
    ) {
        let before = before.filter(|_| self.by_agent.contains_key(site));
        let [before, after] =
            [before, after].map(|entry| entry.into_iter().flat_map(|entry| records(entry)).collect::<BTreeSet<_>>());
        for record in before.difference(&after) {
            self.touch(site, record, None).entries.retain(|other| other != key);
        }
        for record in after.difference(&before) {
            self.touch(site, record, Some(now)).entries.push(key.clone());
        }
    }

    /// Has all statements about a site reviewed.
    pub(super) fn touch_all(&mut self, site: &SiteName) {
        let records = self.by_agent.get(site).into_iter().flat_map(BTreeMap::keys);
        self.touched.extend(records.map(|record| (site.clone(), record.clone())));
    }

    /// Adds the entries and the statements that may have changed, and forgets the claims that have ended.
    pub(super) fn take_changes(&mut self, entries: &mut BTreeSet<ObjectKey>, statements: &mut BTreeSet<Key>) {
        for (agent, record) in std::mem::take(&mut self.touched) {
            let Some(claims) = self.by_agent.get_mut(&agent) else { continue };
            match claims.get(&record).filter(|claim| !claim.entries.is_empty() || !claim.stated.is_empty()) {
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

    /// Returns the time to state. While the agent's report `is_unread`, any claim may still be made.
    pub(super) fn first_seen(&self, agent: &SiteName, record: &RecordId, is_unread: bool) -> Option<Timestamp> {
        let claim = self.by_agent.get(agent)?.get(record)?;
        (is_unread || !claim.entries.is_empty()).then_some(claim.earliest)
    }

    /// Returns the time that counts for each export of an entry.
    pub(super) fn ages(&self, agent: &SiteName, entry: &Entry) -> Vec<Timestamp> {
        let age = |record: &RecordId| {
            let claim = self.by_agent.get(agent)?.get(record)?;
            Some(claim.stated.iter().map(|(_, seen)| *seen).min().unwrap_or(claim.earliest))
        };
        records(entry).map(|record| age(record).unwrap_or(NEVER)).collect()
    }

    fn touch(&mut self, agent: &SiteName, record: &RecordId, seen: Option<Timestamp>) -> &mut Claim {
        self.touched.insert((agent.clone(), record.clone()));
        let claim = self.by_agent.entry(agent.clone()).or_default().entry(record.clone());
        let claim =
            claim.or_insert_with(|| Claim { earliest: NEVER, stated: Vec::new(), entries: Vec::with_capacity(1) });
        claim.earliest = claim.earliest.min(seen.unwrap_or(NEVER));
        claim
    }
}

fn records(entry: &Entry) -> impl Iterator<Item = &RecordId> {
    let exports = if let Entry::Exporter(exporter) = entry { &exporter.exports[..] } else { &[] };
    exports.iter().map(|(record, _)| record)
}
