//! Turns keys into names with their owners.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::{Content, CurrentZone, Group, Mark, Ownership, RecordSet, Standing};
use mcdns_publish::{lease::record_name, ownership::TxtRegistry};

use crate::{
    client::Stored,
    names::Names,
    site_lease::is_site_lease,
    wire::{Bad, Place, Read, Record, Wire},
};

/// Marks a key without an owner in a standing.
const UNOWNED: &str = "unowned";
/// Number of bad keys that are logged individually.
const TOLD: usize = 10;

/// Values of the properties of a set, to which each key may add one.
type Properties<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

/// Collects the keys of one zone.
pub(crate) struct Reader<'a> {
    wire: &'a Wire,
    apex: OwnerName,
    /// Zones below this one, whose names are skipped.
    children: Vec<OwnerName>,
    /// The lease that keys should be bound to; 0 for none.
    lease: i64,
    items: BTreeMap<OwnerName, Vec<Item>>,
    bad: Vec<Bad>,
}

#[derive(Debug, Clone)]
struct Item {
    ownership: Ownership,
    record: Option<Record>,
    stored: Stored,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(wire: &'a Wire, apex: &OwnerName, zones: &[OwnerName], lease: i64) -> Self {
        let children = zones.iter().filter(|zone| zone.is_below(apex)).cloned().collect();
        Self { wire, apex: apex.clone(), children, lease, items: BTreeMap::new(), bad: Vec::new() }
    }

    /// Adds some keys.
    pub(crate) fn take(&mut self, keys: Vec<Stored>) {
        // The own lease may be damaged.
        let own = record_name(&self.wire.manager, &self.apex).and_then(|name| self.wire.prefix.key(&name));
        for stored in
            keys.into_iter().filter(|one| own.as_ref() != Some(&one.key) && !is_site_lease(&one.key, &one.value))
        {
            match self.wire.read(&self.apex, &stored.key, &stored.value) {
                Ok(Read { owner, ownership, record }) if self.is_here(&owner) => {
                    self.items.entry(owner).or_default().push(Item { ownership, record, stored });
                }
                Ok(_) => {}
                Err(mut bad) => {
                    let had_names = !bad.owners.is_empty();
                    bad.owners.retain(|owner| self.is_here(owner));
                    if !had_names || !bad.owners.is_empty() {
                        self.bad.push(bad);
                    }
                }
            }
        }
    }

    /// The whole zone.
    pub(crate) fn finish(mut self) -> (CurrentZone, Names) {
        self.ask_registry();
        let mut names = Names::new(&self.wire.prefix, &self.apex);
        for (owner, items) in &self.items {
            if let Some(standing) = self.standing(owner, items, None) {
                names.note(owner, Some(&standing), self.place(owner, items));
            }
        }
        let standings = self.items.iter().filter_map(|(owner, items)| self.standing(owner, items, Some(&names)));
        let mut zone = CurrentZone::new(standings);
        for bad in self.bad.iter().take(TOLD) {
            tracing::warn!(zone = %self.apex, words = bad.words, "a key of the zone cannot be read");
        }
        if self.bad.len() > TOLD {
            tracing::warn!(zone = %self.apex, keys = self.bad.len(), "more keys of the zone cannot be read");
        }
        for bad in self.bad {
            for owner in bad.owners {
                zone.names.remove(&owner);
                zone.unreadable.insert(owner, bad.words.clone());
            }
        }
        (zone, names)
    }

    /// One name, whose keys have been added, and the place of its alias.
    pub(crate) fn one(mut self, owner: &OwnerName, names: &Names) -> Result<(Option<Standing>, Place), String> {
        if let Some(bad) = self.bad.iter().find(|bad| bad.owners.contains(owner)) {
            return Err(bad.words.clone());
        }
        let mut items = self.items.remove(owner).unwrap_or_default();
        // Marks of external-dns are at other names; their content is known from the last reading.
        for item in &mut items {
            let Some(record) = &item.record else { continue };
            let known = names.others(owner).iter().find(|(set, _)| set.record_type == record.record_type);
            if let (Ownership::Unowned, Some((_, known @ Ownership::Foreign(_)))) = (&item.ownership, known) {
                item.ownership = known.clone();
            }
        }
        Ok((self.standing(owner, &items, Some(names)), self.place(owner, &items)))
    }

    fn is_here(&self, owner: &OwnerName) -> bool {
        owner.is_at_or_below(&self.apex) && !self.children.iter().any(|child| owner.is_at_or_below(child))
    }

    /// For keys without an owner, looks for one in TXT records of external-dns.
    fn ask_registry(&mut self) {
        let mut sets = Vec::new();
        for (owner, items) in &self.items {
            let unowned = items.iter().filter(|item| item.ownership == Ownership::Unowned);
            let records = unowned.filter_map(|item| item.record.as_ref());
            sets.extend(records.map(|record| (owner.clone(), set_of(record))));
        }
        if !sets.iter().any(|(_, set)| set.record_type == RecordType::TXT) {
            return;
        }
        let zone = TxtRegistry::new(self.wire.manager.clone()).read(&self.apex, sets);
        for (owner, items) in &mut self.items {
            let Some(standing) = zone.names.get(owner) else { continue };
            for item in items.iter_mut().filter(|item| item.ownership == Ownership::Unowned) {
                let Some(record) = &item.record else { continue };
                let known = standing.all_sets().find(|(set, _)| set.record_type == record.record_type);
                if let Some((_, known @ Ownership::Foreign(_))) = known {
                    item.ownership = known.clone();
                }
            }
        }
    }

    /// What a name holds; with `names`, also whether its keys are up to date.
    fn standing(&self, owner: &OwnerName, items: &[Item], names: Option<&Names>) -> Option<Standing> {
        let mut sets: BTreeMap<(RecordType, &Ownership), (RecordSet, Properties<'_>)> = BTreeMap::new();
        let mut is_ours = false;
        for item in items {
            is_ours |= item.ownership == Ownership::Ours;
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
        if sets.is_empty() && !is_ours {
            return None;
        }
        let owned = sets.into_iter().map(|((_, ownership), (mut set, properties))| {
            for (name, values) in properties {
                let values: Vec<&str> = values.into_iter().collect();
                set.properties.insert(name.to_owned(), values.join(","));
            }
            (set, ownership.clone())
        });
        let mut standing = Standing::of_sets(owner.clone(), owned);
        if is_ours && standing.ownership != Ownership::Ours {
            // Keys of ours that represent no record.
            standing = standing.of_mark_alone();
        }
        let revision = items.iter().map(|item| item.stored.revision).max();
        standing.revision = revision.and_then(|revision| u64::try_from(revision).ok());
        let Some(names) = names else { return Some(standing) };
        let is_odd = is_ours && !self.is_as_written(&standing.group, items, names.place(owner));
        if is_odd {
            standing.legacy = Some("its keys differ from what would be written now".to_owned());
        }
        if is_odd || items.iter().any(|item| item.ownership == Ownership::Unowned) {
            standing.marks = items.iter().filter_map(|item| mark(owner, item)).collect();
        }
        Some(standing)
    }

    fn is_as_written(&self, group: &Group, items: &[Item], place: Place) -> bool {
        let mut ours: Vec<&Stored> =
            items.iter().filter(|item| item.ownership == Ownership::Ours).map(|item| &item.stored).collect();
        ours.sort_by(|a, b| a.key.cmp(&b.key));
        let written = self.wire.pairs(&self.apex, group, place);
        let same = |(stored, pair): (&&Stored, &crate::wire::Pair)| {
            stored.key == pair.key && stored.value == pair.value.as_bytes() && stored.lease == self.lease
        };
        ours.len() == written.len() && ours.iter().zip(&written).all(same)
    }

    fn place(&self, owner: &OwnerName, items: &[Item]) -> Place {
        let is_alias = |item: &&Item| {
            let is_cname = item.record.as_ref().is_some_and(|record| record.record_type == RecordType::CNAME);
            is_cname && item.ownership == Ownership::Ours
        };
        let own = self.wire.prefix.key(owner).unwrap_or_default();
        let mut place = Place { at: false, below: false };
        for item in items.iter().filter(is_alias) {
            if item.stored.key == own {
                place.at = true;
            } else {
                place.below = true;
            }
        }
        if place.at || place.below { place } else { Place::ORDINARY }
    }
}

/// The keys that a change replaces or deletes, as they are stored.
pub(crate) fn marked_keys(before: &Standing) -> Vec<Vec<u8>> {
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

/// A key of ours, or without an owner, as a mark in a standing.
fn mark(owner: &OwnerName, item: &Item) -> Option<Mark> {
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
