//! A zone at a provider may also have records of other writers, such as people or external-dns. This module finds where
//! mcdns's records would hide theirs or share a name with them.

use std::{
    collections::{BTreeMap, HashMap},
    iter,
};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::{
    CurrentName, CurrentZone, Desired, Group, HeldWhy, Omission, Ownership, Plan, RecordSet, type_family,
};

use super::DesiredRecords;
use crate::{config::ZoneConfig, lease::is_lease_label, notices::Notice, records::name_servers};

/// Omits new NS and DNAME records that would hide another writer's records, and adds notices about their wildcards
/// and addresses.
pub(super) fn check_other_writers(zone: &ZoneConfig, current: &CurrentZone, desired: &mut DesiredRecords) {
    let mut exists = HashMap::new();
    for (owner, records) in &desired.records {
        let (Desired::Group { group, .. } | Desired::Unsettled { group, .. }) = records else { continue };
        if group.is_empty() || zone.cuts.above(owner).is_some() {
            continue;
        }
        if let Some(omission) = hiding_cut(zone, group, current) {
            desired.omissions.entry(owner.clone()).or_default().push(omission);
        }
        let foreign = current.names.get(owner).and_then(CurrentName::foreign_address_type);
        let wildcard = hidden_wildcard(zone, owner, current, &mut exists);
        let gap = gap_in_wildcard(owner, current, &desired.records);
        for notice in foreign.map(Notice::ForeignAddresses).into_iter().chain(wildcard).chain(gap) {
            desired.notices.entry(owner.clone()).or_default().push(notice);
        }
    }
}

fn hiding_cut(zone: &ZoneConfig, group: &Group, current: &CurrentZone) -> Option<Omission> {
    let (kind, servers) = (zone.new_cut(group, current)?, name_servers(group.sets()));
    let (name, set) = foreign_sets_from(current, group.owner()).find(|(name, set)| {
        let is_glue = servers.contains(*name) && type_family(set.record_type) == RecordType::A;
        let stays_visible = *name == group.owner() && (kind == RecordType::DNAME || set.record_type == RecordType::DS);
        !is_glue && !stays_visible && !name.labels().any(is_lease_label)
    })?;
    let why = format!("{kind}: it would hide another writer's {name} {}; move or delete that", set.record_type);
    Some(Omission::new(vec![kind], why))
}

/// Finds another writer's wildcard that this name hides. A wildcard matches only below the closest existing ancestor
/// (RFC 4592 section 3.3.1). `exists` caches which names would exist without mcdns's records.
fn hidden_wildcard(
    zone: &ZoneConfig,
    owner: &OwnerName,
    current: &CurrentZone,
    exists: &mut HashMap<OwnerName, bool>,
) -> Option<Notice> {
    let names = iter::successors(Some(owner.clone()), OwnerName::parent);
    let ancestor = names.take_while(|name| name.is_below(&zone.apex)).find(|name| {
        let wildcard = name.parent().and_then(|parent| current.names.get(&parent.child(b"*").ok()?));
        wildcard.is_some_and(|wildcard| foreign_sets(wildcard).next().is_some())
    })?;
    let exists =
        exists.entry(ancestor.clone()).or_insert_with(|| foreign_sets_from(current, &ancestor).next().is_some());
    (!*exists).then(|| if ancestor == *owner { Notice::OverridesWildcard } else { Notice::HidesWildcard(ancestor) })
}

/// If `owner` is a wildcard, finds a host for which it does not answer because another writer has a record below that
/// host, such as the validation record of a certificate.
fn gap_in_wildcard(owner: &OwnerName, current: &CurrentZone, desired: &BTreeMap<OwnerName, Desired>) -> Option<Notice> {
    let parent = owner.parent().filter(|_| owner.is_wildcard())?;
    let is_reserved = |label: &[u8]| label.starts_with(b"_") || is_lease_label(label);
    foreign_sets_from(current, &parent).find_map(|(record, _)| {
        let mut ancestors = iter::successors(record.parent(), OwnerName::parent);
        let host = ancestors.find(|name| name.label_count() == owner.label_count())?;
        let has_records = current.names.contains_key(&host) || desired.contains_key(&host);
        let is_gap = !has_records && !host.labels().next().is_some_and(is_reserved);
        is_gap.then(|| Notice::GapInWildcard { host, record: record.clone() })
    })
}

/// Holds the removal of mcdns's last addresses from a name where another writer also has addresses. That writer would
/// then own the name, so a short outage of the workload would become permanent.
pub(super) fn hold_last_addresses(plan: &Plan, current: &CurrentZone, desired: &mut DesiredRecords) {
    let is_shared = |change: &&mcdns_plan::Change| {
        change.before().is_some_and(|one| one.former.is_none() && one.foreign_address_type().is_some())
    };
    let last: Vec<_> = plan
        .changes
        .iter()
        .filter(|change| change.after().is_none_or(|after| !after.has_address()))
        .filter(is_shared)
        .collect();
    if !last.is_empty() {
        let cause = "another writer has addresses there, so mcdns could not add its own again".to_owned();
        let why = HeldWhy::Loss { cause, names: last.len(), of: current.ours().count() };
        desired.held.extend(last.into_iter().map(|change| (change.owner().clone(), why.clone())));
    }
}

/// Whether another writer has records at a name that rule out a CNAME, but allow addresses.
pub fn has_foreign_records(existing: &CurrentName) -> bool {
    foreign_sets(existing).any(|set| type_family(set.record_type) != RecordType::A)
        || existing.foreign_address_type().is_some()
}

/// The sets of other writers, including a former owner's.
pub(super) fn foreign_sets(existing: &CurrentName) -> impl Iterator<Item = &RecordSet> {
    let is_foreign =
        |ownership: &Ownership| *ownership != Ownership::Ours || existing.former_owner(ownership).is_some();
    existing.all_sets().filter(move |(_, ownership)| is_foreign(ownership)).map(|(set, _)| set)
}

/// The sets of other writers at and below a name. In canonical order, those names follow each other.
fn foreign_sets_from<'a>(
    current: &'a CurrentZone,
    ancestor: &'a OwnerName,
) -> impl Iterator<Item = (&'a OwnerName, &'a RecordSet)> {
    let names = current.names.range(ancestor..).take_while(move |(name, _)| name.is_at_or_below(ancestor));
    names.flat_map(|(name, existing)| foreign_sets(existing).map(move |set| (name, set)))
}
