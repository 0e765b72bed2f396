//! Shares dynamic records (RFC 2136) and the state of DNSSEC keys between server sites.
//!
//! Any server may accept an update, and all must serve it. Every replica therefore serves its site's [`Document`]
//! merged with the records in the reports that the other servers send. The leader also stores the result, and reports
//! only what is stored. A report thus acknowledges each change, and a record survives the loss of the site that
//! accepted it.
//!
//! A *ledger* is one site's records of a zone, with a version for each addition and deletion. An *entry* is one of
//! these changes, and a *statement* is one keyed item of a report, such as an entry.

mod document;
mod ledger;
#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::{OwnerName, RecordType, display_rdata, encoded_length, parse_rdata_text};
use mcdns_engine::DynamicRecords;
use mcdns_model::{
    check::{Finding, Reason},
    collections::{SortedMap, SortedSet},
    endpoint::why_not_updatable,
    site::{
        SiteName,
        records::{Content, EntryId, Key, KeyHistory, KeyState, Progress, Statement},
    },
};

pub use document::{Document, Versions};
pub use ledger::{LastWrite, Ledger, MAX_RRSET, OwnLink};

use crate::Roster;

/// A change in this site's dynamic records or DNSSEC keys. The name is the apex of the zone.
#[derive(Debug, Clone)]
pub enum Event {
    /// The zone accepts updates, and the engine starts with these records.
    Opened(OwnerName, Document),
    /// The document was read or written.
    Stored(OwnerName, Document),
    /// Whether the site has DNSSEC keys; `None` if it never had any.
    Keys(OwnerName, Option<KeyState>),
    /// The site has read its DNSSEC keys. The history lists the keys that it has replaced.
    KeyHistory(OwnerName, Arc<KeyHistory>),
    /// Whether this process has compared its keys with those of the other servers.
    KeysCompared(OwnerName, bool),
}

/// The dynamic records of all servers, and which servers have DNSSEC keys.
#[derive(Debug, Default)]
pub struct SharedRecords {
    zones: SortedMap<OwnerName, Zone>,
    key_states: SortedMap<OwnerName, KeyState>,
    key_histories: SortedMap<OwnerName, Arc<KeyHistory>>,
    keys_compared: SortedMap<OwnerName, bool>,
    peer_key_histories: SortedMap<(SiteName, OwnerName), Arc<KeyHistory>>,
    /// For each zone, the ledgers of the other servers that accept updates to it.
    peer_ledgers: SortedMap<OwnerName, SortedMap<SiteName, Arc<Ledger>>>,
    peer_key_states: SortedMap<(SiteName, OwnerName), KeyState>,
    /// The invalid records of other servers, which are ignored and get a finding.
    invalid: SortedMap<(SiteName, Key), Arc<Content>>,
    link: Option<OwnLink>,
    /// The zones that must be merged again.
    outdated: BTreeSet<OwnerName>,
    changed: SortedSet<Key>,
}

/// A zone that accepts updates at this site.
#[derive(Debug, Default)]
struct Zone {
    document: Document,
    /// The stored ledger, for this site's report. It is empty unless the site is linked.
    reported: Ledger,
    /// The merged records that the engine has.
    served: Arc<DynamicRecords>,
}

impl SharedRecords {
    /// Records a change at this site.
    pub fn handle(&mut self, event: Event) {
        match event {
            Event::Opened(apex, document) => {
                if self.is_linked() {
                    self.changed.insert(Key::Progress(apex.clone()));
                }
                self.zones.entry(apex.clone()).or_default().served = Arc::clone(&document.records);
                self.handle(Event::Stored(apex, document));
            }
            Event::Stored(apex, document) => {
                self.zones.entry(apex.clone()).or_default().document = document;
                self.outdated.insert(apex);
            }
            Event::Keys(apex, state) => {
                if self.is_linked() {
                    self.changed.insert(Key::Keys(apex.clone()));
                }
                set(&mut self.key_states, apex, state);
            }
            Event::KeyHistory(apex, history) => {
                if self.is_linked() {
                    self.changed.insert(Key::KeyHistory(apex.clone()));
                }
                self.key_histories.insert(apex, history);
            }
            Event::KeysCompared(apex, is_compared) => _ = self.keys_compared.insert(apex, is_compared),
        }
    }

    /// True while the keys of some zone may be older than those of another server.
    pub fn awaits_keys(&self, roster: &Roster) -> bool {
        self.keys_compared.values().any(|is_compared| !is_compared) && roster.servers().next().is_some()
    }

    /// Records a changed statement of another server.
    pub fn receive(&mut self, site: &SiteName, key: &Key, statement: Option<&Statement>) {
        match key {
            Key::Keys(apex) => {
                let state = if let Some(Statement::Keys(state)) = statement { Some(*state) } else { None };
                set(&mut self.peer_key_states, (Arc::clone(site), apex.clone()), state);
            }
            // Keep a history that disappears: a new leader of that site omits it until it has read its keys.
            Key::KeyHistory(apex) => {
                if let Some(Statement::KeyHistory(history)) = statement {
                    self.peer_key_histories.insert((Arc::clone(site), apex.clone()), Arc::clone(history));
                }
            }
            Key::Entry(apex, id) => {
                let entry = if let Some(Statement::Entry(entry)) = statement { Some(entry) } else { None };
                let invalid =
                    entry.and_then(|entry| entry.content.clone()).filter(|content| !is_valid(content, apex, *id));
                let valid = if invalid.is_none() { entry.cloned() } else { None };
                set(&mut self.peer_ledger_mut(site, apex).entries, *id, valid);
                set(&mut self.invalid, (Arc::clone(site), key.clone()), invalid);
            }
            Key::Progress(apex) => {
                let ledger = self.peer_ledger_mut(site, apex);
                if let Some(Statement::Progress(progress)) = statement {
                    ledger.progress.clone_from(progress);
                } else {
                    // Statements are removed in key order, so the entries of this ledger are already gone.
                    self.peer_ledgers.entry(apex.clone()).or_default().remove(site);
                }
            }
        }
    }

    /// Returns another server's ledger for the caller to modify, and marks the zone for a new merge.
    fn peer_ledger_mut(&mut self, site: &SiteName, apex: &OwnerName) -> &mut Ledger {
        self.outdated.insert(apex.clone());
        Arc::make_mut(self.peer_ledgers.entry(apex.clone()).or_default().entry(Arc::clone(site)).or_default())
    }

    /// Merges the outdated zones, and returns all records of each zone that has changed.
    pub fn resolve(&mut self, roster: &Roster) -> Vec<(OwnerName, Arc<DynamicRecords>)> {
        self.merge(OwnLink::of(roster))
    }

    fn is_linked(&self) -> bool {
        self.link.is_some()
    }

    fn merge(&mut self, link: Option<OwnLink>) -> Vec<(OwnerName, Arc<DynamicRecords>)> {
        if std::mem::replace(&mut self.link, link) != link {
            self.outdated.extend(self.zones.keys().cloned());
            let keys: Vec<_> = self.zone_keys().collect();
            self.changed.extend(keys);
        }
        let is_linked = self.is_linked();
        let mut results = Vec::new();
        for apex in std::mem::take(&mut self.outdated) {
            let others = self.peer_ledgers(&apex);
            let Some(zone) = self.zones.get_mut(&apex) else { continue };
            let (own, records) = if is_linked {
                let own = Ledger::new(&zone.document, link);
                let records = Arc::new(own.merge(&others).records());
                (own, records)
            } else {
                (Ledger::default(), Arc::clone(&zone.document.records))
            };
            let ids = own.entries.keys().chain(zone.reported.entries.keys());
            let changed = ids.filter(|id| own.entries.get(*id) != zone.reported.entries.get(*id));
            self.changed.extend(changed.map(|id| Key::Entry(apex.clone(), *id)));
            if own.progress != zone.reported.progress {
                self.changed.insert(Key::Progress(apex.clone()));
            }
            zone.reported = own;
            if zone.served != records {
                zone.served = Arc::clone(&records);
                results.push((apex, records));
            }
        }
        results
    }

    /// Returns the other servers' ledgers of a zone.
    ///
    /// If a server has an invalid record, its version vector (the summary of which changes it has seen) is omitted,
    /// because merging it would mark the ignored record as seen.
    pub fn peer_ledgers(&self, apex: &OwnerName) -> Vec<Arc<Ledger>> {
        let usable = |(site, ledger): (&SiteName, &Arc<Ledger>)| {
            let key = |id| (Arc::clone(site), Key::Entry(apex.clone(), id));
            match self.invalid.range(key(0)..=key(EntryId::MAX)).next() {
                Some(_) => Arc::new(Ledger { entries: ledger.entries.clone(), progress: Progress::default() }),
                None => Arc::clone(ledger),
            }
        };
        self.peer_ledgers.get(apex).into_iter().flatten().map(usable).collect()
    }

    /// Which DNSSEC keys of a zone another server has replaced.
    pub fn peer_key_history(&self, site: &SiteName, apex: &OwnerName) -> Option<Arc<KeyHistory>> {
        self.peer_key_histories.get(&(Arc::clone(site), apex.clone())).cloned()
    }

    /// What another server reports about the DNSSEC keys of a zone.
    pub fn peer_key_state(&self, site: &SiteName, apex: &OwnerName) -> Option<KeyState> {
        self.peer_key_states.get(&(Arc::clone(site), apex.clone())).copied()
    }

    /// Returns the keys of this site's statements that have changed since the last call.
    pub fn take_changed(&mut self) -> SortedSet<Key> {
        std::mem::take(&mut self.changed)
    }

    /// Returns the keys of all statements of this site.
    pub fn keys(&self) -> impl Iterator<Item = Key> {
        let zones = self.zones.iter();
        let entries =
            zones.flat_map(|(apex, zone)| zone.reported.entries.keys().map(|id| Key::Entry(apex.clone(), *id)));
        entries.chain(self.zone_keys().filter(|_| self.is_linked()))
    }

    fn zone_keys(&self) -> impl Iterator<Item = Key> {
        (self.zones.keys().cloned().map(Key::Progress))
            .chain(self.key_states.keys().cloned().map(Key::Keys))
            .chain(self.key_histories.keys().cloned().map(Key::KeyHistory))
    }

    /// Returns a statement for this site's report.
    pub fn statement(&self, key: &Key) -> Option<Statement> {
        match key {
            _ if !self.is_linked() => None,
            Key::Entry(apex, id) => self.zones.get(apex)?.reported.entries.get(id).cloned().map(Statement::Entry),
            Key::Progress(apex) => Some(Statement::Progress(self.zones.get(apex)?.reported.progress.clone())),
            Key::Keys(apex) => self.key_states.get(apex).copied().map(Statement::Keys),
            Key::KeyHistory(apex) => self.key_histories.get(apex).cloned().map(Statement::KeyHistory),
        }
    }

    /// One finding for each invalid record of another server.
    pub fn findings(&self) -> Vec<Finding> {
        let finding = |((site, _), content): (&(SiteName, Key), &Arc<Content>)| {
            let name = &content.name;
            let record_type = content.rrset.record_type;
            let message = format!("site {site} reports an invalid dynamic record {name} {record_type}; it is ignored");
            Finding::new(Reason::ZoneStoreDamaged, message)
                .help("run the same release at all sites, or delete the record at that site")
        };
        self.invalid.iter().map(finding).collect()
    }
}

/// Whether a dynamic update could have added this entry. Storing any other entry would make the whole document
/// unreadable.
fn is_valid(content: &Content, apex: &OwnerName, id: EntryId) -> bool {
    let Content { name, rrset } = content;
    let record_type = rrset.record_type;
    let max_records = if matches!(record_type, RecordType::TXT | RecordType::CNAME) { 1 } else { usize::MAX };
    let is_readable = |data: &[u8]| {
        let read = parse_rdata_text(record_type, &display_rdata(record_type, data), &OwnerName::root());
        read.is_ok_and(|read| *read == *data)
    };
    content.id() == id
        && name.is_at_or_below(apex)
        && why_not_updatable(record_type).is_none()
        && i32::try_from(rrset.ttl).is_ok()
        && (1..=max_records).contains(&rrset.data().len())
        && rrset.data().is_sorted_by(|data, next| data < next)
        && encoded_length(rrset) <= MAX_RRSET
        && rrset.data().iter().all(|data| is_readable(data))
}

fn set<K: Ord, V>(map: &mut SortedMap<K, V>, key: K, value: Option<V>) {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    };
}
