//! Turns the record sets of a hosted zone into the state of its names, and reads single names.

use std::collections::{BTreeMap, BTreeSet};

use aws_sdk_route53::types::{ResourceRecordSet, RrType};
use mcdns_dns::OwnerName;
use mcdns_plan::{Content, CurrentZone, Ownership, RecordSet};
use mcdns_publish::ownership::TxtRegistry;
use tracing::warn;

use crate::{
    batch::Spelled,
    checks::Descriptions,
    client::{Account, Start},
    nested,
    trouble::Trouble,
    wire::{decode, encode, name_text, parse_name, same_spelling},
};

/// Record sets per call for a single name: its own and the following ones, which usually include its ownership records.
const NEAR: i32 = 100;
/// Largest number of pages for one name: enough for 100 sets of each type.
const MOST_PAGES: usize = 32;

/// A reading, with data that the loop does not keep.
#[derive(Debug, Default)]
pub(crate) struct Reading {
    /// The zone in the form of the loop.
    pub current: CurrentZone,
    /// Sets that are spelled differently from ours.
    pub spelled: Spelled,
    /// Records of others, by name.
    pub others: BTreeMap<OwnerName, Vec<(RecordSet, Ownership)>>,
}

/// Interprets record sets; `apex` is that of our zone, which may be below that of the hosted zone.
pub(crate) fn understand(
    registry: &TxtRegistry,
    apex: &OwnerName,
    raw: &[ResourceRecordSet],
    checks: &Descriptions,
) -> Reading {
    let mut reading = Reading::default();
    let mut sets = Vec::new();
    let mut unreadable = BTreeMap::new();
    for raw in raw {
        let owner = match parse_name(&raw.name) {
            Ok(owner) => owner,
            Err(why) => {
                warn!(zone = %apex, why, "a record set is ignored, because its name cannot be parsed");
                continue;
            }
        };
        // Skip records that belong to the service itself.
        if owner == *apex && matches!(raw.r#type, RrType::Soa | RrType::Ns) {
            continue;
        }
        match decode(raw) {
            Ok(mut set) => {
                let is_our_spelling = encode(&owner, &set).is_ok_and(|ours| same_spelling(&ours, raw));
                checks.describe(&mut set);
                if !is_our_spelling {
                    reading.spelled.insert((owner.clone(), set.clone()), raw.clone());
                }
                sets.push((owner, set));
            }
            Err(why) => {
                unreadable.insert(owner, why);
            }
        }
    }
    sets.retain(|(owner, _)| !unreadable.contains_key(owner));
    let mut current = registry.read(apex, sets);
    current.unreadable = unreadable;
    current.names.retain(|name, _| name.is_at_or_below(apex));
    current.unreadable.retain(|name, _| name.is_at_or_below(apex));
    nested::fold(&mut current, apex);
    for (name, standing) in &current.names {
        let others = standing.all_sets().filter(|(_, ownership)| **ownership != Ownership::Ours);
        let others: Vec<_> = others.map(|(set, ownership)| (set.clone(), ownership.clone())).collect();
        if !others.is_empty() {
            reading.others.insert(name.clone(), others);
        }
    }
    reading.current = current;
    reading
}

/// The name at or above our apex that the hosted zone `hosted` delegates, if there is one.
pub(crate) fn delegation_above(hosted: &OwnerName, apex: &OwnerName, raw: &[ResourceRecordSet]) -> Option<OwnerName> {
    let mut cuts = raw.iter().filter(|raw| raw.r#type == RrType::Ns).filter_map(|raw| parse_name(&raw.name).ok());
    cuts.find(|cut| cut.is_below(hosted) && apex.is_at_or_below(cut))
}

/// The lower of the SOA record's TTL and its last field, MINIMUM.
pub(crate) fn negative_ttl(raw: &[ResourceRecordSet]) -> Option<u32> {
    let soa = raw.iter().find(|raw| raw.r#type == RrType::Soa)?;
    let minimum = soa.resource_records().first()?.value.split_whitespace().next_back()?.parse().ok()?;
    soa.ttl?.min(minimum).try_into().ok()
}

/// Ownership records of ours as they are stored: those of the first name and of the last one.
pub(crate) fn samples(current: &CurrentZone, raw: &[ResourceRecordSet]) -> Vec<ResourceRecordSet> {
    let mut marks = current.ours().filter_map(|name| current.names.get(name)?.marks.first());
    let ends = [marks.next(), marks.next_back()].into_iter().flatten();
    let stored = |owner: &OwnerName| raw.iter().find(|raw| parse_name(&raw.name).is_ok_and(|name| name == *owner));
    ends.filter_map(|mark| stored(&mark.owner)).cloned().collect()
}

/// Reads one name with its ownership records: one call if they sort after it, as ours do.
/// None if only the whole zone can tell its owner: its name looks like that of an ownership record, or has one with an
/// unknown prefix or suffix. Also none if it has helper names.
pub(crate) async fn name(
    account: &Account,
    zone: &str,
    registry: &TxtRegistry,
    apex: &OwnerName,
    owner: &OwnerName,
    checks: &Descriptions,
) -> Result<Option<Reading>, Trouble> {
    let mut near = Near { account, zone, found: BTreeMap::new(), asked: BTreeSet::new(), ranges: Vec::new() };
    near.look(owner).await?;
    let sets: Vec<RecordSet> = near.of(owner).filter_map(|raw| decode(raw).ok()).collect();
    let aliased =
        sets.iter().filter_map(|set| if let Content::Alias(target) = &set.content { Some(target) } else { None });
    if aliased.chain(near.found.keys()).any(|name| nested::user(name).is_some_and(|(user, _)| user == *owner)) {
        return Ok(None);
    }
    let places = registry.mark_places(apex, owner, &sets);
    let mut places_now = registry.written_places(apex, owner);
    places_now.extend(places.written);
    for place in &places_now {
        near.look(place).await?;
    }
    let reading = understand(registry, apex, &near.all(), checks);
    let clear = reading.current.names.get(owner).is_none_or(|standing| {
        standing.ownership == Ownership::Ours && standing.beside.is_empty() && standing.legacy.is_none()
    });
    if clear {
        return Ok(Some(reading));
    }
    // Its ownership record may have another form.
    for place in &places.others {
        near.look(place).await?;
    }
    let is_record = |place| place != owner && near.of(place).any(|raw| raw.r#type != RrType::Txt);
    if places.others.iter().any(is_record) {
        return Ok(None);
    }
    let reading = understand(registry, apex, &near.all(), checks);
    let unowned = reading.current.names.get(owner).is_some_and(|standing| {
        standing.ownership != Ownership::Ours
            && standing.all_sets().any(|(_, ownership)| *ownership == Ownership::Unowned)
    });
    Ok((!unowned).then_some(reading))
}

/// The record sets read around a name.
struct Near<'a> {
    account: &'a Account,
    zone: &'a str,
    found: BTreeMap<OwnerName, Vec<ResourceRecordSet>>,
    asked: BTreeSet<OwnerName>,
    /// Ranges of sort keys, the end exclusive, that have been read completely. None is the end of the zone.
    ranges: Vec<(String, Option<String>)>,
}

impl Near<'_> {
    /// Reads a name unless it has been read.
    async fn look(&mut self, name: &OwnerName) -> Result<(), Trouble> {
        if self.asked.contains(name) || self.seen(name) {
            return Ok(());
        }
        let mut start = Some(Start::name(name));
        let mut found: BTreeMap<OwnerName, Vec<ResourceRecordSet>> = BTreeMap::new();
        let mut last = None;
        for _ in 0..MOST_PAGES {
            let page = self.account.page(self.zone, start.as_ref(), Some(NEAR)).await?;
            for raw in page.sets {
                if let Ok(owner) = parse_name(&raw.name) {
                    last = Some(owner.clone());
                    found.entry(owner).or_default().push(raw);
                }
            }
            start = page.next;
            // Pages go on while they are full of the name itself.
            if start.is_none() || last.as_ref() != Some(name) {
                break;
            }
        }
        self.asked.insert(name.clone());
        let end = start.is_some().then_some(last).flatten();
        if let Some(end) = &end
            && end != name
        {
            // Perhaps there is more of it on the next page.
            found.remove(end);
        }
        let begin = key(name);
        let end = end.map(|end| key(&end));
        if let Some(begin) = begin
            && end.as_ref().is_none_or(Option::is_some)
        {
            self.ranges.push((begin, end.flatten()));
        }
        self.found.extend(found);
        Ok(())
    }

    fn seen(&self, name: &OwnerName) -> bool {
        let Some(key) = key(name) else { return false };
        self.ranges.iter().any(|(from, to)| *from <= key && to.as_ref().is_none_or(|to| key < *to))
    }

    fn of(&self, name: &OwnerName) -> impl Iterator<Item = &ResourceRecordSet> {
        self.found.get(name).into_iter().flatten()
    }

    fn all(&self) -> Vec<ResourceRecordSet> {
        self.found.values().flatten().cloned().collect()
    }
}

/// The sort key of the service: labels in reverse order, each followed by a dot (API reference,
/// `ListResourceRecordSets`). None for names with other characters than letters, digits, `-` and `_`, as it is not
/// documented how escapes are sorted.
fn key(name: &OwnerName) -> Option<String> {
    let text = name_text(name);
    if text.contains(['\\', '*']) {
        return None;
    }
    let labels: Vec<&str> = text.trim_end_matches('.').split('.').rev().collect();
    Some(labels.join(".") + ".")
}
