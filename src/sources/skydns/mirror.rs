//! The in-memory copy of the SkyDNS keys in etcd. No I/O.
//!
//! If all keys of a zone are deleted at once, the deletions are *held* and the keys are still served. The hold ends
//! when all of them have been written again, or when an operator releases it.

use std::collections::{BTreeSet, HashSet};

use mcdns_dns::{OwnerName, Serial};
use mcdns_model::{
    check::{Finding, FindingCode, causes},
    collections::{CollectBTree as _, SortedMap, SortedSet},
    hold::{Threshold, skydns_checksum},
};
use mcdns_skydns::{Fault, Keys, Lease, LeaseLimits, Prefix, Revision, SkyDnsZone};
use mcdns_zone::OtherZone as _;

use super::{Freshness, OpenError, Released, State};

/// Most findings of one kind that are reported individually.
const MAX_FINDINGS: usize = 100;

/// One change of one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Change {
    Put { key: Vec<u8>, value: Vec<u8>, revision: Revision, lease: Lease },
    Delete { key: Vec<u8>, revision: Revision },
}

/// The keys, and the zones that are served from them.
#[derive(Debug)]
pub(super) struct Mirror {
    /// Sorted by apex.
    zones: Vec<MirroredZone>,
    keys: Keys,
    faults: SortedMap<Box<[u8]>, Fault>,
    outside: BTreeSet<Box<[u8]>>,
    /// Keys that were deleted in etcd but are still served.
    held_deletions: BTreeSet<Box<[u8]>>,
    /// Number of keys with each lease.
    leases: SortedMap<Lease, usize>,
    pub(super) revision: Revision,
    read: bool,
}

#[derive(Debug)]
struct MirroredZone {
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
        let zones: BTreeSet<&OwnerName> = zones.iter().collect_btree();
        let mirrored = |apex: &OwnerName| {
            let invalid = |source| OpenError::Zone { apex: apex.clone(), source };
            let zone = SkyDnsZone::unread(apex, serial, limits).map_err(invalid)?;
            // An apex with a slash in a label cannot have keys; the empty path matches no key.
            let path = prefix.key(apex).unwrap_or_default();
            Ok(MirroredZone { path, zone, changed: false })
        };
        Ok(Self {
            zones: zones.into_iter().map(mirrored).collect::<Result<_, OpenError>>()?,
            keys: Keys::new(prefix.clone()),
            faults: SortedMap::new(),
            outside: BTreeSet::new(),
            held_deletions: BTreeSet::new(),
            leases: SortedMap::new(),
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
        self.apply_changes(changes, true);
    }

    /// Applies changes. `bump_serials` is false for the first list.
    fn apply_changes(&mut self, changes: Vec<Change>, bump_serials: bool) {
        let held = self.to_hold(&changes);
        for change in changes {
            self.revision = self.revision.max(change.revision());
            if !matches!(&change, Change::Delete { key, .. } if held.contains(&key[..])) {
                self.change(&change);
            }
        }
        self.held_deletions.extend(held);
        self.update_zones(bump_serials);
    }

    /// Returns the keys whose deletion must be held: those of each zone that `changes` would empty, if their number
    /// reaches the deletion guard's threshold. Each zone is judged separately.
    fn to_hold(&self, changes: &[Change]) -> BTreeSet<Box<[u8]>> {
        let mut lost: SortedMap<usize, SortedSet<&[u8]>> = SortedMap::new();
        let mut added: SortedSet<(usize, &[u8])> = SortedSet::new();
        for change in changes {
            let key = change.key();
            let Some(zone) = self.zone_of(key) else { continue };
            if matches!(change, Change::Put { .. }) {
                lost.entry(zone).or_default().remove(key);
                added.insert((zone, key));
            } else {
                added.remove(&(zone, key));
                if self.keys.get(key).is_some() && !self.held_deletions.contains(key) {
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
            // A zone that keeps at least one key needs no hold.
            if let Some(zone) = self.zone_of(key)
                && lost.get(&zone).is_some_and(|lost| !lost.contains(key))
                && !self.held_deletions.contains(key)
            {
                lost.remove(&zone);
            }
        });
        lost.into_values().flatten().map(Box::from).collect_btree()
    }

    /// Returns the index of the most specific zone that contains a key.
    fn zone_of(&self, key: &[u8]) -> Option<usize> {
        let zones = self.zones.iter().enumerate().filter(|(_, mirrored)| is_at_or_below(key, &mirrored.path));
        zones.max_by_key(|(_, mirrored)| mirrored.path.len()).map(|(index, _)| index)
    }

    /// Replaces all keys by those listed at `revision`.
    pub(super) fn replace(&mut self, listed: Vec<Change>, revision: Revision) {
        let mut changes = Vec::new();
        let mut listed_keys: HashSet<&[u8]> = HashSet::with_capacity(listed.len());
        for change in &listed {
            listed_keys.insert(change.key());
        }
        self.keys.visit(&mut |key, _, _, _| {
            if !listed_keys.contains(key) && !self.held_deletions.contains(key) {
                changes.push(Change::Delete { key: key.to_vec(), revision: Revision::MAX });
            }
        });
        drop(listed_keys);
        for change in listed {
            let Change::Put { key, value, revision, lease } = &change else { continue };
            let known = self.keys.get(key);
            if known != Some((&value[..], *revision, *lease)) || self.held_deletions.contains(&key[..]) {
                // After etcd is restored or replaced, revisions can go backwards. `Keys::put` ignores older revisions,
                // so delete the key first.
                if known.is_some_and(|(_, known, _)| known > *revision) {
                    self.keys.delete(key, Revision::MAX);
                }
                changes.push(change);
            }
        }
        let is_first = !std::mem::replace(&mut self.read, true);
        self.apply_changes(changes, !is_first);
        self.revision = revision;
    }

    /// Records when leases end.
    pub(super) fn set_leases(&mut self, expiries: Vec<(Lease, Option<u64>)>) {
        for (lease, end) in expiries {
            if self.leases.contains_key(&lease) {
                self.keys.set_lease(lease, end);
            }
        }
        self.update_zones(true);
    }

    /// The leases of all keys.
    pub(super) fn leases(&self) -> impl ExactSizeIterator<Item = Lease> {
        self.leases.keys().copied()
    }

    /// Applies the held deletions, if `checksum` matches.
    pub(super) fn release(&mut self, checksum: &str) -> Released {
        match self.held() {
            None => return Released::Nothing,
            Some(held) if held != checksum => return Released::AnotherWord(held),
            Some(_) => {}
        }
        let held_deletions = std::mem::take(&mut self.held_deletions);
        let released = Released::Keys(held_deletions.len());
        for key in held_deletions {
            self.change(&Change::Delete { key: key.into(), revision: Revision::MAX });
        }
        self.update_zones(true);
        released
    }

    /// Returns the checksum that releases the held deletions; `None` if there are none.
    pub(super) fn held(&self) -> Option<String> {
        (!self.held_deletions.is_empty()).then(|| skydns_checksum(&self.held_deletions))
    }

    /// The current state for readers.
    pub(super) fn state(&self, standing: Freshness) -> State {
        State {
            zones: self.zones.iter().map(|mirrored| mirrored.zone.clone()).collect(),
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
        for mirrored in &mut self.zones {
            if is_at_or_below(key, &mirrored.path) {
                mirrored.changed = true;
                outside = false;
            }
        }
        let before = self.keys.get(key).map_or(0, |(_, _, lease)| lease);
        let after = match change {
            Change::Put { key, value, revision, lease } => {
                match self.keys.put(key, value, *revision, *lease) {
                    // Report invalid values only for keys within a served zone.
                    Some(fault) if !outside => {
                        self.faults.insert(key[..].into(), fault);
                    }
                    _ => {
                        self.faults.remove(&key[..]);
                    }
                }
                self.held_deletions.remove(&key[..]);
                if outside {
                    self.outside.insert(key[..].into());
                }
                *lease
            }
            Change::Delete { key, revision } => {
                self.keys.delete(key, *revision);
                self.faults.remove(&key[..]);
                self.outside.remove(&key[..]);
                self.held_deletions.remove(&key[..]);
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

    /// Gives all zones the current keys, which frees the old keys. With `bump_serials`, changed zones get a new serial.
    fn update_zones(&mut self, bump_serials: bool) {
        for mirrored in &mut self.zones {
            let serial = mirrored.zone.soa().serial;
            let serial = if mirrored.changed && bump_serials { serial.next() } else { serial };
            mirrored.changed = false;
            mirrored.zone = mirrored.zone.with_keys(self.keys.clone(), serial);
        }
    }

    fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        if let Some(checksum) = self.held() {
            let message =
                format!("all {} keys vanished from etcd at once; they stay in force", self.held_deletions.len());
            let help = format!(
                "if that is intended: mcdns release {checksum}, at each replica (--admin ADDR:PORT, unless that is 127.0.0.1:8080)"
            );
            findings.push(Finding::new(FindingCode::Held, message).help(help));
        }
        let wanted = |code| self.faults.iter().filter(move |(_, fault)| code_of(fault) == code);
        for code in [FindingCode::SkyDnsValue, FindingCode::SkyDnsName] {
            push_findings(&mut findings, code, wanted(code).map(|(key, fault)| (&**key, causes(fault))));
        }
        let outside = self
            .outside
            .iter()
            .map(|key| (&**key, "the key is outside all zones that are answered from keys".to_owned()));
        push_findings(&mut findings, FindingCode::SkyDnsOutside, outside);
        findings
    }
}

impl Change {
    pub(super) fn key(&self) -> &[u8] {
        match self {
            Self::Put { key, .. } | Self::Delete { key, .. } => key,
        }
    }

    /// Returns the revision of the change; 0 for a deletion that was inferred because a new list lacks the key.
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
        Fault::Key(_) | Fault::Host { .. } | Fault::Misspelt(_) | Fault::Wildcard | Fault::HostWithPort(_) => {
            FindingCode::SkyDnsName
        }
    }
}

/// Appends up to `MAX_FINDINGS` findings with this code, and then a finding that counts the rest.
fn push_findings<'a>(findings: &mut Vec<Finding>, code: FindingCode, all: impl Iterator<Item = (&'a [u8], String)>) {
    let mut more = 0;
    for (index, (key, message)) in all.enumerate() {
        if index < MAX_FINDINGS {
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

#[cfg(test)]
mod tests;
