//! The known keys, and the effects of changes. No I/O.
//!
//! If all keys of a zone disappear at once, they are *held*: they stay in force, and it is recorded which of them are gone. A
//! key that returns is no longer gone; once none is left, or a person releases them, nothing is held any more.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use mcdns_answer::OtherZone as _;
use mcdns_dns::{OwnerName, Serial};
use mcdns_model::{
    check::{Finding, FindingCode, causes},
    hold::{Threshold, skydns_checksum},
};
use mcdns_skydns::{Fault, Keys, Lease, LeaseLimits, Prefix, Revision, SkyDnsZone};

use super::{OpenError, Released, Standing, State};

/// Most findings of one kind that are reported individually.
const TOLD: usize = 100;

/// One change of one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Change {
    Put { key: Vec<u8>, value: Vec<u8>, revision: Revision, lease: Lease },
    Delete { key: Vec<u8>, revision: Revision },
}

/// Everything that is known.
#[derive(Debug)]
pub(super) struct Mirror {
    /// Sorted by apex.
    zones: Vec<Place>,
    keys: Keys,
    faults: BTreeMap<Box<[u8]>, Fault>,
    outside: BTreeSet<Box<[u8]>>,
    /// Keys that are gone but stay in force.
    gone: BTreeSet<Box<[u8]>>,
    /// Number of keys with each lease.
    leases: BTreeMap<Lease, usize>,
    pub(super) revision: Revision,
    read: bool,
}

#[derive(Debug)]
struct Place {
    /// Key of the apex.
    path: Vec<u8>,
    zone: SkyDnsZone,
    changed: bool,
}

impl Mirror {
    pub(super) fn new(
        prefix: &Prefix,
        zones: &[OwnerName],
        serial: Serial,
        limits: LeaseLimits,
    ) -> Result<Self, OpenError> {
        let zones: BTreeSet<&OwnerName> = zones.iter().collect();
        let place = |apex: &OwnerName| {
            let wrong = |source| OpenError::Zone { apex: apex.clone(), source };
            let zone = SkyDnsZone::unread(apex, serial, limits).map_err(wrong)?;
            // A label with a slash has no keys, which is the same as having none.
            let path = prefix.key(apex).unwrap_or_default();
            Ok(Place { path, zone, changed: false })
        };
        Ok(Self {
            zones: zones.into_iter().map(place).collect::<Result<_, OpenError>>()?,
            keys: Keys::new(prefix.clone()),
            faults: BTreeMap::new(),
            outside: BTreeSet::new(),
            gone: BTreeSet::new(),
            leases: BTreeMap::new(),
            revision: 0,
            read: false,
        })
    }

    /// The common start of all keys, as requested from etcd.
    pub(super) fn range(&self) -> Vec<u8> {
        self.keys.prefix().range()
    }

    /// True once all keys were listed.
    pub(super) fn is_read(&self) -> bool {
        self.read
    }

    /// Applies changes in the order in which they happened.
    pub(super) fn apply(&mut self, changes: Vec<Change>) {
        self.take(changes, true);
    }

    /// Applies changes; the first list of all keys (`moves` false) changes no serial.
    fn take(&mut self, changes: Vec<Change>, moves: bool) {
        let held = self.to_hold(&changes);
        for change in changes {
            self.revision = self.revision.max(change.revision());
            if !matches!(&change, Change::Delete { key, .. } if held.contains(&key[..])) {
                self.change(&change);
            }
        }
        self.gone.extend(held);
        self.renew(moves);
    }

    /// Keys to keep in force although these changes delete them: all keys of a zone, if they are many. Keys of other zones,
    /// and outside all zones, do not matter.
    fn to_hold(&self, changes: &[Change]) -> BTreeSet<Box<[u8]>> {
        let mut lost: BTreeMap<usize, BTreeSet<&[u8]>> = BTreeMap::new();
        let mut added: BTreeSet<(usize, &[u8])> = BTreeSet::new();
        for change in changes {
            let key = change.key();
            let Some(zone) = self.zone_of(key) else { continue };
            if matches!(change, Change::Put { .. }) {
                lost.entry(zone).or_default().remove(key);
                added.insert((zone, key));
            } else {
                added.remove(&(zone, key));
                if self.keys.get(key).is_some() && !self.gone.contains(key) {
                    lost.entry(zone).or_default().insert(key);
                }
            }
        }
        lost.retain(|zone, lost| {
            Threshold::DEFAULT.is_many(lost.len()) && !added.iter().any(|(other, _)| other == zone)
        });
        if lost.is_empty() {
            return BTreeSet::new();
        }
        self.keys.visit(&mut |key, _, _, _| {
            // One that stays is enough.
            if let Some(zone) = self.zone_of(key)
                && lost.get(&zone).is_some_and(|lost| !lost.contains(key))
                && !self.gone.contains(key)
            {
                lost.remove(&zone);
            }
        });
        lost.into_values().flatten().map(Box::from).collect()
    }

    /// The deepest zone that a key is in.
    fn zone_of(&self, key: &[u8]) -> Option<usize> {
        let zones = self.zones.iter().enumerate().filter(|(_, place)| is_at_or_below(key, &place.path));
        zones.max_by_key(|(_, place)| place.path.len()).map(|(index, _)| index)
    }

    /// Replaces all keys by those listed at `revision`.
    pub(super) fn replace(&mut self, listed: Vec<Change>, revision: Revision) {
        let mut changes = Vec::new();
        let mut there: HashSet<&[u8]> = HashSet::with_capacity(listed.len());
        for change in &listed {
            there.insert(change.key());
        }
        self.keys.visit(&mut |key, _, _, _| {
            if !there.contains(key) && !self.gone.contains(key) {
                changes.push(Change::Delete { key: key.to_vec(), revision: Revision::MAX });
            }
        });
        drop(there);
        for change in listed {
            let Change::Put { key, value, revision, lease } = &change else { continue };
            let known = self.keys.get(key);
            if known != Some((&value[..], *revision, *lease)) || self.gone.contains(&key[..]) {
                // After a switch to another cluster or a backup, revisions are smaller but still apply.
                if known.is_some_and(|(_, known, _)| known > *revision) {
                    self.keys.delete(key, Revision::MAX);
                }
                changes.push(change);
            }
        }
        let is_first = !std::mem::replace(&mut self.read, true);
        self.take(changes, !is_first);
        self.revision = revision;
    }

    /// Records when leases end.
    pub(super) fn set_leases(&mut self, ends: Vec<(Lease, Option<u64>)>) {
        for (lease, end) in ends {
            if self.leases.contains_key(&lease) {
                self.keys.set_lease(lease, end);
            }
        }
        self.renew(true);
    }

    /// The leases of all keys.
    pub(super) fn leases(&self) -> impl ExactSizeIterator<Item = Lease> {
        self.leases.keys().copied()
    }

    /// Releases what is held, if `word` matches it.
    pub(super) fn release(&mut self, word: &str) -> Released {
        match self.held() {
            None => return Released::Nothing,
            Some(held) if held != word => return Released::AnotherWord(held),
            Some(_) => {}
        }
        let gone = std::mem::take(&mut self.gone);
        let released = Released::Keys(gone.len());
        for key in gone {
            self.change(&Change::Delete { key: key.into(), revision: Revision::MAX });
        }
        self.renew(true);
        released
    }

    /// The word that releases what is held; `None` if nothing is.
    pub(super) fn held(&self) -> Option<String> {
        (!self.gone.is_empty()).then(|| skydns_checksum(&self.gone))
    }

    /// The current state for readers.
    pub(super) fn state(&self, standing: Standing) -> State {
        State {
            zones: self.zones.iter().map(|place| place.zone.clone()).collect(),
            findings: self.findings(),
            standing,
            keys: self.keys.len(),
            faulty: self.faults.len(),
            outside: self.outside.len(),
            held: self.held(),
            revision: self.revision,
        }
    }

    fn change(&mut self, change: &Change) {
        let key = change.key();
        let mut outside = true;
        for place in &mut self.zones {
            if is_at_or_below(key, &place.path) {
                place.changed = true;
                outside = false;
            }
        }
        let before = self.keys.get(key).map_or(0, |(_, _, lease)| lease);
        let after = match change {
            Change::Put { key, value, revision, lease } => {
                match self.keys.put(key, value, *revision, *lease) {
                    // Keys that are not used for answers may have any value.
                    Some(fault) if !outside => {
                        self.faults.insert(key[..].into(), fault);
                    }
                    _ => {
                        self.faults.remove(&key[..]);
                    }
                }
                self.gone.remove(&key[..]);
                if outside {
                    self.outside.insert(key[..].into());
                }
                *lease
            }
            Change::Delete { key, revision } => {
                self.keys.delete(key, *revision);
                self.faults.remove(&key[..]);
                self.outside.remove(&key[..]);
                self.gone.remove(&key[..]);
                0
            }
        };
        if before != after {
            self.count_lease(after, true);
            self.count_lease(before, false);
        }
    }

    fn count_lease(&mut self, lease: Lease, more: bool) {
        if lease == 0 {
            return;
        }
        let count = self.leases.entry(lease).or_default();
        *count = if more { *count + 1 } else { count.saturating_sub(1) };
        if *count == 0 {
            self.leases.remove(&lease);
            self.keys.set_lease(lease, None);
        }
    }

    /// Gives all zones the newest keys, so that none keeps old ones in memory; if `moves`, changed zones get a new
    /// serial.
    fn renew(&mut self, moves: bool) {
        for place in &mut self.zones {
            let serial = place.zone.soa().serial;
            let serial = if place.changed && moves { serial.next() } else { serial };
            place.changed = false;
            place.zone = place.zone.with_keys(self.keys.clone(), serial);
        }
    }

    fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        if let Some(word) = self.held() {
            let message = format!("all {} keys vanished from etcd at once; they stay in force", self.gone.len());
            let help = format!(
                "if that is intended: mcdns release {word}, at each replica (--admin ADDR:PORT, unless that is 127.0.0.1:8080)"
            );
            findings.push(Finding::new(FindingCode::Held, message).help(help));
        }
        let wanted = |code| self.faults.iter().filter(move |(_, fault)| code_of(fault) == code);
        for code in [FindingCode::SkyDnsValue, FindingCode::SkyDnsName] {
            tell(&mut findings, code, wanted(code).map(|(key, fault)| (&**key, causes(fault))));
        }
        let outside = self
            .outside
            .iter()
            .map(|key| (&**key, "the key is outside all zones that are answered from keys".to_owned()));
        tell(&mut findings, FindingCode::SkyDnsOutside, outside);
        findings
    }
}

impl Change {
    pub(super) fn key(&self) -> &[u8] {
        match self {
            Self::Put { key, .. } | Self::Delete { key, .. } => key,
        }
    }

    /// The revision of the change; `None` for a key that is merely missing from a list.
    fn revision(&self) -> Revision {
        match self {
            Self::Delete { revision: Revision::MAX, .. } => 0,
            Self::Put { revision, .. } | Self::Delete { revision, .. } => *revision,
        }
    }
}

fn code_of(fault: &Fault) -> FindingCode {
    match fault {
        Fault::Value(_) => FindingCode::SkyDnsValue,
        Fault::Key(_) | Fault::Host { .. } => FindingCode::SkyDnsName,
    }
}

/// Appends the first findings of a kind, and one with the number of the others.
fn tell<'a>(findings: &mut Vec<Finding>, code: FindingCode, all: impl Iterator<Item = (&'a [u8], String)>) {
    let mut more = 0;
    for (index, (key, message)) in all.enumerate() {
        if index < TOLD {
            findings.push(Finding::new(code, message).about(format!("key {}", String::from_utf8_lossy(key))));
        } else {
            more += 1;
        }
    }
    if more > 0 {
        findings.push(Finding::new(code, format!("and {more} more keys")));
    }
}

fn is_at_or_below(key: &[u8], path: &[u8]) -> bool {
    !path.is_empty() && key.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest[0] == b'/')
}
