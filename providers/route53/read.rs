//! Before it changes a name, mcdns must know the name's record sets, and who owns them according to the TXT *ownership
//! records*. This module derives both from a listing of the hosted zone, and reads single names without a full listing.

use std::collections::{BTreeMap, BTreeSet};

use aws_sdk_route53::types::{ResourceRecordSet, RrType};
use mcdns_dns::OwnerName;
use mcdns_model::collections::SortedMap;
use mcdns_plan::{Content, CurrentZone, Ownership, RecordSet};
use mcdns_publish::ownership::TxtRegistry;
use tracing::warn;

use crate::{
    batch::StoredForms,
    checks::Descriptions,
    client::{Account, PageStart},
    error::ApiError,
    nested,
    wire::{decode, encode, name_text, parse_name, same_representation},
};

/// Record sets per call for a single name: its own and the following ones, which usually include its ownership records.
const NAME_PAGE_SIZE: i32 = 100;
/// Largest number of pages for one name: enough for 100 sets of each type.
const MAX_PAGES: usize = 32;

/// The parsed record sets of a zone.
#[derive(Debug, Default)]
pub(crate) struct ParsedZone {
    /// The zone as the planner sees it.
    pub current: CurrentZone,
    /// The stored form of sets whose text differs from our encoding.
    pub stored_forms: StoredForms,
    /// Records of other writers, by name.
    pub foreign_sets: SortedMap<OwnerName, Vec<(RecordSet, Ownership)>>,
}

/// Interprets record sets; `apex` is that of our zone, which may be below that of the hosted zone.
pub(crate) fn parse_zone(
    registry: &TxtRegistry,
    apex: &OwnerName,
    raw: &[ResourceRecordSet],
    checks: &Descriptions,
) -> ParsedZone {
    let mut parsed = ParsedZone::default();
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
        // The SOA and NS records of the apex belong to Route 53.
        if owner == *apex && matches!(raw.r#type, RrType::Soa | RrType::Ns) {
            continue;
        }
        match decode(raw) {
            Ok(mut set) => {
                let is_canonical = encode(&owner, &set).is_ok_and(|owned| same_representation(&owned, raw));
                checks.describe(&mut set);
                if !is_canonical {
                    parsed.stored_forms.insert((owner.clone(), set.clone()), raw.clone());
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
    for (name, current_name) in &current.names {
        let foreign_sets = current_name.all_sets().filter(|(_, ownership)| **ownership != Ownership::Ours);
        let foreign_sets: Vec<_> = foreign_sets.map(|(set, ownership)| (set.clone(), ownership.clone())).collect();
        if !foreign_sets.is_empty() {
            parsed.foreign_sets.insert(name.clone(), foreign_sets);
        }
    }
    parsed.current = current;
    parsed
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

/// Picks sets that can be rewritten unchanged to test the write permission: the ownership records of the first and the
/// last owned name.
pub(crate) fn samples(current: &CurrentZone, raw: &[ResourceRecordSet]) -> Vec<ResourceRecordSet> {
    let mut marks = current.ours().filter_map(|name| current.names.get(name)?.marks.first());
    let ends = [marks.next(), marks.next_back()].into_iter().flatten();
    let stored = |owner: &OwnerName| raw.iter().find(|raw| parse_name(&raw.name).is_ok_and(|name| name == *owner));
    ends.filter_map(|mark| stored(&mark.owner)).cloned().collect()
}

/// Reads one name with its ownership records. That takes one call if they sort after the name, as they do by default.
///
/// Returns `None` if the entire zone must be read: the name looks like an ownership record, may have an ownership
/// record with an unknown prefix or suffix, or stores nested routing policies at further names such as `_mcdns-1.NAME`.
pub(crate) async fn name(
    account: &Account,
    zone: &str,
    registry: &TxtRegistry,
    apex: &OwnerName,
    owner: &OwnerName,
    checks: &Descriptions,
) -> Result<Option<ParsedZone>, ApiError> {
    let mut listing =
        PartialListing { account, zone, found: SortedMap::new(), fetched: BTreeSet::new(), ranges: Vec::new() };
    listing.fetch(owner).await?;
    let sets: Vec<RecordSet> = listing.of(owner).filter_map(|raw| decode(raw).ok()).collect();
    let aliased =
        sets.iter().filter_map(|set| if let Content::Alias(target) = &set.content { Some(target) } else { None });
    if aliased
        .chain(listing.found.keys())
        .any(|name| nested::base_name(name).is_some_and(|(base_name, _)| base_name == *owner))
    {
        return Ok(None);
    }
    let marker_names = registry.mark_places(apex, owner, &sets);
    let mut current_names = registry.written_places(apex, owner);
    current_names.extend(marker_names.written);
    for marker in &current_names {
        listing.fetch(marker).await?;
    }
    let parsed = parse_zone(registry, apex, &listing.all(), checks);
    let is_fully_owned = parsed.current.names.get(owner).is_none_or(|current_name| {
        current_name.ownership == Ownership::Ours && current_name.beside.is_empty() && current_name.legacy.is_none()
    });
    if is_fully_owned {
        return Ok(Some(parsed));
    }
    // Some sets at the name lack an ownership record in the current format. Read the names that other formats use.
    for marker in &marker_names.others {
        listing.fetch(marker).await?;
    }
    let is_record = |marker| marker != owner && listing.of(marker).any(|raw| raw.r#type != RrType::Txt);
    if marker_names.others.iter().any(is_record) {
        return Ok(None);
    }
    let parsed = parse_zone(registry, apex, &listing.all(), checks);
    let unowned = parsed.current.names.get(owner).is_some_and(|current_name| {
        current_name.ownership != Ownership::Ours
            && current_name.all_sets().any(|(_, ownership)| *ownership == Ownership::Unowned)
    });
    Ok((!unowned).then_some(parsed))
}

/// The record sets read around a name.
struct PartialListing<'a> {
    account: &'a Account,
    zone: &'a str,
    found: SortedMap<OwnerName, Vec<ResourceRecordSet>>,
    fetched: BTreeSet<OwnerName>,
    /// The half-open ranges of sort keys that have been read completely. An end of `None` is the end of the zone.
    ranges: Vec<(String, Option<String>)>,
}

impl PartialListing<'_> {
    /// Reads a name unless it has been read.
    async fn fetch(&mut self, name: &OwnerName) -> Result<(), ApiError> {
        if self.fetched.contains(name) || self.covers(name) {
            return Ok(());
        }
        let mut start = Some(PageStart::name(name));
        let mut found: SortedMap<OwnerName, Vec<ResourceRecordSet>> = SortedMap::new();
        let mut last = None;
        for _ in 0..MAX_PAGES {
            let page = self.account.page(self.zone, start.as_ref(), Some(NAME_PAGE_SIZE)).await?;
            for raw in page.sets {
                if let Ok(owner) = parse_name(&raw.name) {
                    last = Some(owner.clone());
                    found.entry(owner).or_default().push(raw);
                }
            }
            start = page.next;
            // Continue while the page ends with a set of this name.
            if start.is_none() || last.as_ref() != Some(name) {
                break;
            }
        }
        self.fetched.insert(name.clone());
        let end = start.is_some().then_some(last).flatten();
        if let Some(end) = &end
            && end != name
        {
            // The last name may have more sets on the next page.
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

    fn covers(&self, name: &OwnerName) -> bool {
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

/// Route 53's sort key: labels in reverse order, each followed by a dot (API reference,
/// `ListResourceRecordSets`). `None` for names with other characters than letters, digits, `-` and `_`, as it is not
/// documented how escapes are sorted.
fn key(name: &OwnerName) -> Option<String> {
    let text = name_text(name);
    if text.contains(['\\', '*']) {
        return None;
    }
    let labels: Vec<&str> = text.trim_end_matches('.').split('.').rev().collect();
    Some(labels.join(".") + ".")
}
