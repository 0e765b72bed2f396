//! Parses etcd keys into the records of each name, and determines who owns them.
//!
//! A key is *owned* if its value carries the ID of this mcdns installation, and *unowned* if no owner is known.
//!
//! The result for each name is a `CurrentName`: its record sets and their owners. Other providers list TXT ownership
//! records in `CurrentName::marks`. Here, each `Mark` is instead an etcd key that a change may have to delete.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::collections::{SortedMap, StableSort as _};
use mcdns_plan::{Content, CurrentName, CurrentZone, Group, Mark, Ownership, RecordSet};
use mcdns_publish::{lease::record_name, ownership::TxtRegistry};

use crate::{
    client::StoredKey,
    cname_placement::NameIndex,
    lease::LeaseIds,
    publishing_lease::is_publishing_lease,
    wire::{Codec, DecodedKey, InvalidKey, Placement, Record},
};

/// The property that flags the [`Mark`] of a key without an owner.
const UNOWNED: &str = "unowned";
/// The number of invalid keys that are logged individually.
const MAX_LOGGED_KEYS: usize = 10;

/// The values of each property of a record set. Each key contributes at most one value.
type Properties<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

/// Collects the keys of one zone.
pub(crate) struct Reader<'a> {
    codec: &'a Codec,
    apex: OwnerName,
    /// Zones below this one, whose names are skipped.
    children: Vec<OwnerName>,
    /// The etcd leases that keys should be attached to.
    leases: LeaseIds,
    items: SortedMap<OwnerName, Vec<ParsedKey>>,
    invalid: Vec<InvalidKey>,
}

#[derive(Debug, Clone)]
struct ParsedKey {
    ownership: Ownership,
    record: Option<Record>,
    stored: StoredKey,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(codec: &'a Codec, apex: &OwnerName, zones: &[OwnerName], leases: LeaseIds) -> Self {
        let children = zones.iter().filter(|zone| zone.is_below(apex)).cloned().collect();
        Self { codec, apex: apex.clone(), children, leases, items: SortedMap::new(), invalid: Vec::new() }
    }

    /// Parses a page of keys.
    pub(crate) fn add_keys(&mut self, keys: Vec<StoredKey>) {
        // Skip publishing leases, which are not DNS records: they say which of several linked sites may write to the
        // zone. This installation's lease is recognised by its key, because its value may be damaged.
        let own = record_name(&self.codec.manager, &self.apex).and_then(|name| self.codec.prefix.key(&name));
        for stored in
            keys.into_iter().filter(|one| own.as_ref() != Some(&one.key) && !is_publishing_lease(&one.key, &one.value))
        {
            match self.codec.read(&self.apex, &stored.key, &stored.value) {
                Ok(DecodedKey { owner, ownership, record }) if self.is_in_zone(&owner) => {
                    self.items.entry(owner).or_default().push(ParsedKey { ownership, record, stored });
                }
                Ok(_) => {}
                Err(mut invalid) => {
                    let had_names = !invalid.owners.is_empty();
                    invalid.owners.retain(|owner| self.is_in_zone(owner));
                    if !had_names || !invalid.owners.is_empty() {
                        self.invalid.push(invalid);
                    }
                }
            }
        }
    }

    /// Returns the zone and the index of its names.
    pub(crate) fn finish(mut self) -> (CurrentZone, NameIndex) {
        self.apply_txt_registry();
        let mut names = NameIndex::new(&self.codec.prefix, &self.apex);
        for (owner, items) in &self.items {
            if let Some(current_name) = self.current_name(owner, items, None) {
                names.set_current(owner, Some(&current_name), self.placement(owner, items));
            }
        }
        let current_names =
            self.items.iter().filter_map(|(owner, items)| self.current_name(owner, items, Some(&names)));
        let mut zone = CurrentZone::new(current_names);
        for invalid in self.invalid.iter().take(MAX_LOGGED_KEYS) {
            tracing::warn!(zone = %self.apex, words = invalid.message, "a key of the zone cannot be read");
        }
        if self.invalid.len() > MAX_LOGGED_KEYS {
            tracing::warn!(zone = %self.apex, keys = self.invalid.len(), "more keys of the zone cannot be read");
        }
        for invalid in self.invalid {
            for owner in invalid.owners {
                zone.names.remove(&owner);
                zone.unreadable.insert(owner, invalid.message.clone());
            }
        }
        (zone, names)
    }

    /// Returns the content of a single name whose keys have been added, and the placement of its CNAME.
    pub(crate) fn finish_name(
        mut self,
        owner: &OwnerName,
        names: &NameIndex,
    ) -> Result<(Option<CurrentName>, Placement), String> {
        if let Some(invalid) = self.invalid.iter().find(|invalid| invalid.owners.contains(owner)) {
            return Err(invalid.message.clone());
        }
        let mut items = self.items.remove(owner).unwrap_or_default();
        // external-dns keeps its ownership records at other names, so use the owners from the last zone read.
        for item in &mut items {
            let Some(record) = &item.record else { continue };
            let known = names.foreign_sets(owner).iter().find(|(set, _)| set.record_type == record.record_type);
            if let (Ownership::Unowned, Some((_, known @ Ownership::Foreign(_)))) = (&item.ownership, known) {
                item.ownership = known.clone();
            }
        }
        Ok((self.current_name(owner, &items, Some(names)), self.placement(owner, &items)))
    }

    fn is_in_zone(&self, owner: &OwnerName) -> bool {
        owner.is_at_or_below(&self.apex) && !self.children.iter().any(|child| owner.is_at_or_below(child))
    }

    /// Looks up the owners of unowned keys in the TXT registry of external-dns.
    fn apply_txt_registry(&mut self) {
        let mut sets = Vec::new();
        for (owner, items) in &self.items {
            let unowned = items.iter().filter(|item| item.ownership == Ownership::Unowned);
            let records = unowned.filter_map(|item| item.record.as_ref());
            sets.extend(records.map(|record| (owner.clone(), set_of(record))));
        }
        if !sets.iter().any(|(_, set)| set.record_type == RecordType::TXT) {
            return;
        }
        let zone = TxtRegistry::new(self.codec.manager.clone()).read(&self.apex, sets);
        for (owner, items) in &mut self.items {
            let Some(current_name) = zone.names.get(owner) else { continue };
            for item in items.iter_mut().filter(|item| item.ownership == Ownership::Unowned) {
                let Some(record) = &item.record else { continue };
                let known = current_name.all_sets().find(|(set, _)| set.record_type == record.record_type);
                if let Some((_, known @ Ownership::Foreign(_))) = known {
                    item.ownership = known.clone();
                }
            }
        }
    }

    /// Builds the current state of a name. Given `names`, it also checks whether the keys need to be rewritten.
    fn current_name(&self, owner: &OwnerName, items: &[ParsedKey], names: Option<&NameIndex>) -> Option<CurrentName> {
        let mut sets: SortedMap<(RecordType, &Ownership), (RecordSet, Properties<'_>)> = SortedMap::new();
        let mut is_owned = false;
        for item in items {
            is_owned |= item.ownership == Ownership::Ours;
            let Some(record) = &item.record else { continue };
            let key = (record.record_type, &item.ownership);
            let (set, properties) = sets
                .entry(key)
                .or_insert_with(|| (RecordSet::data(record.record_type, record.ttl, []), BTreeMap::new()));
            if let Content::Data(data) = &mut set.content {
                data.insert(record.data.clone());
            }
            if let Some((name, value)) = &record.property {
                properties.entry(name).or_default().insert(value);
            }
        }
        if sets.is_empty() && !is_owned {
            return None;
        }
        let owned = sets.into_iter().map(|((_, ownership), (mut set, properties))| {
            for (name, values) in properties {
                let values: Vec<&str> = values.into_iter().collect();
                set.properties.insert(name.to_owned(), values.join(","));
            }
            (set, ownership.clone())
        });
        let mut current_name = CurrentName::of_sets(owner.clone(), owned);
        if is_owned && current_name.ownership != Ownership::Ours {
            // The name has owned keys, but they represent no record.
            current_name = current_name.of_mark_alone();
        }
        let revision = items.iter().map(|item| item.stored.revision).max();
        current_name.revision = revision.and_then(|revision| u64::try_from(revision).ok());
        let Some(names) = names else { return Some(current_name) };
        let needs_rewrite = is_owned && !self.is_as_written(&current_name.group, items, names.placement(owner));
        if needs_rewrite {
            current_name.legacy = Some("its keys differ from what would be written now".to_owned());
        }
        if needs_rewrite || items.iter().any(|item| item.ownership == Ownership::Unowned) {
            current_name.marks = items.iter().filter_map(|item| mark(owner, item)).collect();
        }
        Some(current_name)
    }

    fn is_as_written(&self, group: &Group, items: &[ParsedKey], placement: Placement) -> bool {
        let mut owned: Vec<&StoredKey> =
            items.iter().filter(|item| item.ownership == Ownership::Ours).map(|item| &item.stored).collect();
        owned.stable_sort_by(|a, b| a.key.cmp(&b.key));
        let written = self.codec.pairs(&self.apex, group, placement);
        let same = |(stored, pair): (&&StoredKey, &crate::wire::Pair)| {
            stored.key == pair.key
                && stored.value == pair.value.as_bytes()
                && stored.lease == self.leases.of_key(&pair.key)
        };
        owned.len() == written.len() && owned.iter().zip(&written).all(same)
    }

    fn placement(&self, owner: &OwnerName, items: &[ParsedKey]) -> Placement {
        let is_alias = |item: &&ParsedKey| {
            let is_cname = item.record.as_ref().is_some_and(|record| record.record_type == RecordType::CNAME);
            is_cname && item.ownership == Ownership::Ours
        };
        let own = self.codec.prefix.key(owner).unwrap_or_default();
        let mut placement = Placement { at: false, below: false };
        for item in items.iter().filter(is_alias) {
            if item.stored.key == own {
                placement.at = true;
            } else {
                placement.below = true;
            }
        }
        if placement.at || placement.below { placement } else { Placement::AT_KEY }
    }
}

/// The keys in `before.marks` that a change replaces or deletes: all except those of unowned records that are to stay.
pub(crate) fn marked_keys(before: &CurrentName) -> Vec<Vec<u8>> {
    let stays = |mark: &Mark| {
        let Content::Data(data) = &mark.set.content else { return false };
        let beside = before.beside.iter().filter(|beside| beside.ownership == Ownership::Unowned);
        let mut beside = beside.filter(|beside| beside.set.record_type == mark.set.record_type);
        mark.set.properties.contains_key(UNOWNED)
            && beside.any(|beside| matches!(&beside.set.content, Content::Data(all) if !all.is_disjoint(data)))
    };
    let marks = before.marks.iter().filter(|mark| !stays(mark));
    marks.filter_map(|mark| mark.set.identifier.as_ref()).map(|key| key.as_bytes().to_vec()).collect()
}

/// Represents an owned or unowned key as a [`Mark`], so that a later change can delete exactly that key.
fn mark(owner: &OwnerName, item: &ParsedKey) -> Option<Mark> {
    if matches!(item.ownership, Ownership::Foreign(_)) {
        return None;
    }
    let mut set = match &item.record {
        Some(record) => set_of(record),
        None if item.ownership == Ownership::Ours => RecordSet::data(RecordType::TXT, 0, []),
        None => return None,
    };
    set.identifier = Some(String::from_utf8(item.stored.key.clone()).ok()?);
    if item.ownership == Ownership::Unowned {
        set.properties.insert(UNOWNED.to_owned(), String::new());
    }
    Some(Mark { owner: owner.clone(), set })
}

fn set_of(record: &Record) -> RecordSet {
    RecordSet::data(record.record_type, record.ttl, [record.data.clone()])
}
