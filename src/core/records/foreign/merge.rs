//! Combines the entries that DNSEndpoints have for one name.
//!
//! As in external-dns, different types coexist, and entries with the same type, set identifier and TTL are merged. If
//! entries contradict each other, the oldest DNSEndpoint wins.

use std::collections::BTreeMap;

use super::{
    Given,
    entry::{ALIAS, Entry},
};
use crate::{
    answer::rrset_fits,
    dns::{OwnerName, RecordType, Rrset},
    records::compose::{Holder, Slot},
};

const WEIGHT: &str = "aws/weight";
const FAILOVER: &str = "aws/failover";

/// The result for one name.
#[derive(Debug, Default)]
pub(super) struct Merged<'a> {
    /// The entries that lost no conflict.
    pub(super) accepted: Vec<&'a Given>,
    /// What the built-in server answers.
    pub(super) served: Vec<Rrset>,
    /// The entries that are not served exactly as written.
    pub(super) notes: Vec<(&'a Given, Note<'a>)>,
}

/// What happens to an entry.
#[derive(Debug)]
pub(super) enum Note<'a> {
    /// Something with precedence over DNSEndpoints occupies its slot.
    Taken(Holder<'a>),
    /// It contradicts an earlier entry, for this reason.
    Overridden(&'a Given, &'static str),
    /// It is served with the TTL of this entry.
    OtherTtl(&'a Given),
    /// Together with others it makes this RRset, which no message can carry.
    TooLarge(RecordType, usize),
    /// This property keeps it out of the answer while there are other entries.
    Standby(&'static str),
    /// Only publishers can apply it, for this reason.
    NotServed(&'static str),
    /// The built-in server ignores these properties.
    Ignored(Vec<&'a str>),
}

/// Merges `entries`, which are in order of precedence, around the slots that are `taken`.
pub(super) fn merge<'a>(
    owner: &OwnerName,
    entries: impl Iterator<Item = &'a Given>,
    taken: &[(Slot, Holder<'a>)],
) -> Merged<'a> {
    let mut merged = Merged::default();
    let mut sets: BTreeMap<(RecordType, &str), &Given> = BTreeMap::new();
    let mut slots: BTreeMap<Slot, Vec<&Given>> = BTreeMap::new();
    for given in entries {
        let (entry, slot) = (&given.entry, given.entry.slot());
        let is_cname_alias = entry.is_alias && entry.written_type == RecordType::CNAME;
        let set = (if is_cname_alias { RecordType::A } else { entry.written_type }, &*entry.routing.set_identifier);
        let taken = taken.iter().find(|(other, _)| other.excludes(slot)).map(|(_, holder)| Note::Taken(*holder));
        let beside_cname = || {
            let first =
                merged.accepted.first().filter(|first| (first.entry.slot() == Slot::Name) != (slot == Slot::Name));
            Some(Note::Overridden(first?, "a CNAME cannot coexist with other data"))
        };
        let contradicted =
            || sets.get(&set).and_then(|first| Some(Note::Overridden(first, contradiction(first, given)?)));
        if let Some(note) = taken.or_else(beside_cname).or_else(contradicted) {
            merged.notes.push((given, note));
            continue;
        }
        sets.entry(set).or_insert(given);
        slots.entry(slot).or_default().push(given);
        merged.accepted.push(given);
    }
    let is_shared = !taken.is_empty() || slots.len() > 1;
    for entries in slots.into_values() {
        merged.serve(owner, entries, is_shared);
    }
    merged
}

/// Why two entries of one set cannot be merged.
fn contradiction(first: &Given, later: &Given) -> Option<&'static str> {
    let (one, other) = (&first.entry, &later.entry);
    if one.is_alias != other.is_alias {
        Some("an alias cannot be combined with addresses")
    } else if one.rrset.ttl != other.rrset.ttl && first.object != later.object {
        Some("records of one type must have the same TTL (RFC 2181 section 5.2)")
    } else if one.rrset.record_type == RecordType::CNAME && one.rrset.data() != other.rrset.data() {
        Some("a name can have only one CNAME")
    } else if !one.routing.set_identifier.is_empty() && one.routing != other.routing {
        Some("entries with one setIdentifier must have the same properties")
    } else {
        None
    }
}

impl<'a> Merged<'a> {
    /// Chooses what the built-in server answers for one slot. `is_shared` says that the name has other data.
    fn serve(&mut self, owner: &OwnerName, mut entries: Vec<&'a Given>, is_shared: bool) {
        if entries.iter().any(|given| standby(&given.entry).is_none()) {
            self.leave_out(&mut entries, |entry| standby(entry).map(Note::Standby));
        }
        let is_cname = |entry: &Entry| entry.rrset.record_type == RecordType::CNAME;
        if is_shared || !entries.iter().all(|given| is_cname(&given.entry)) {
            let why = "it answers an alias with a CNAME, which cannot be at the apex or beside other data";
            self.leave_out(&mut entries, |entry| is_cname(entry).then_some(Note::NotServed(why)));
        } else if let Some(heaviest) = entries.iter().copied().rev().max_by_key(|given| weight(&given.entry)) {
            let why = "it answers with one CNAME, the one with the highest aws/weight or else the oldest";
            let differs = |entry: &Entry| entry.rrset.data() != heaviest.entry.rrset.data();
            self.leave_out(&mut entries, |entry| differs(entry).then_some(Note::NotServed(why)));
        }
        let is_even = entries.windows(2).all(|pair| weight(&pair[0].entry) == weight(&pair[1].entry));
        let mut types: BTreeMap<RecordType, Vec<&Given>> = BTreeMap::new();
        for given in entries {
            let ignored = ignored_properties(&given.entry, is_even);
            self.notes.extend((!ignored.is_empty()).then_some((given, Note::Ignored(ignored))));
            types.entry(given.entry.rrset.record_type).or_default().push(given);
        }
        for (record_type, entries) in types {
            let (first, ttl) = (entries[0], entries[0].entry.rrset.ttl);
            let data = entries.iter().flat_map(|given| given.entry.rrset.data()).cloned().collect();
            let rrset = Rrset::new(record_type, ttl, data);
            if rrset_fits(owner, &rrset) {
                let differing = entries.into_iter().filter(|given| given.entry.rrset.ttl != ttl);
                self.notes.extend(differing.map(|given| (given, Note::OtherTtl(first))));
                self.served.push(rrset);
            } else {
                let count = rrset.data().len();
                self.notes.extend(entries.into_iter().map(|given| (given, Note::TooLarge(record_type, count))));
            }
        }
    }

    /// Removes the entries for which there is a note.
    fn leave_out(&mut self, entries: &mut Vec<&'a Given>, note: impl Fn(&Entry) -> Option<Note<'a>>) {
        entries.retain(|given| note(&given.entry).map(|note| self.notes.push((given, note))).is_none());
    }
}

fn weight(entry: &Entry) -> Option<u64> {
    entry.routing.properties.get(WEIGHT)?.parse().ok()
}

/// The property that keeps an entry from getting traffic while others can.
fn standby(entry: &Entry) -> Option<&'static str> {
    let is_secondary =
        entry.routing.properties.get(FAILOVER).is_some_and(|role| role.eq_ignore_ascii_case("SECONDARY"));
    if weight(entry) == Some(0) { Some("aws/weight is 0") } else { is_secondary.then_some("aws/failover is SECONDARY") }
}

/// The properties that the answer does not reflect. `is_even` says that all served entries have the same weight.
fn ignored_properties(entry: &Entry, is_even: bool) -> Vec<&str> {
    let is_applied = |name: &str, value: &str| match name {
        ALIAS => entry.is_alias || value == "false",
        WEIGHT => is_even && weight(entry).is_some(),
        FAILOVER => ["PRIMARY", "SECONDARY"].iter().any(|role| value.eq_ignore_ascii_case(role)),
        _ => false,
    };
    let properties = entry.routing.properties.iter();
    properties.filter(|(name, value)| !is_applied(name, value)).map(|(name, _)| name.as_str()).collect()
}
