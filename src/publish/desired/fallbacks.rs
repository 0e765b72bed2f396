//! Publishes addresses in place of a fallback CNAME that conflicts with another writer's records.
//!
//! A *level* is the global, regional or availability zone name of a service. A level without addresses normally gets a
//! CNAME to the next wider level. But a CNAME cannot coexist with other records (RFC 2181 section 10.1), so the name
//! would keep its old addresses. The name is *flattened* instead: it gets a copy of the wider level's addresses.

use std::collections::BTreeSet;

use mcdns_dns::{OwnerName, RecordType, rdata_target};
use mcdns_model::collections::CollectBTree as _;
use mcdns_plan::{CurrentName, CurrentZone, Omission, Ownership, Skipped, WantedName, level, type_family};

use super::DesiredRecords;
use crate::{RoutedName, WantedSource, config::ZoneConfig};

/// Replaces the blocked CNAMEs, and reports each as an omission.
pub(super) fn flatten_blocked_fallbacks(
    zone: &ZoneConfig,
    source: &dyn WantedSource,
    names: &mut [RoutedName],
    current: &CurrentZone,
    desired: &mut DesiredRecords,
) {
    for name in names.iter_mut().filter(|name| name.wanted.rrset(RecordType::CNAME).is_some()) {
        let wanted = &mut name.wanted;
        let Some(kind) = current.names.get(&wanted.owner).and_then(|one| type_blocking_cname(zone, one)) else {
            continue;
        };
        let Some(mut above) = resolve_fallback(zone, source, wanted) else { continue };
        let why =
            format!("CNAME: another writer has {kind} records here, so the name gets the addresses of {}", above.owner);
        desired.omissions.entry(wanted.owner.clone()).or_default().push(Omission::new(Vec::new(), why));
        above.rrsets.retain(|rrset| type_family(rrset.record_type) == RecordType::A);
        (wanted.rrsets, wanted.targets, name.policy) = (above.rrsets, above.targets, None);
        wanted.unsettled = wanted.unsettled.take().or(above.unsettled);
    }
}

/// Returns the levels that the last plan skipped and that belong to the same services as `names`. Flattened levels are
/// reported as skipped, and must be planned again whenever the addresses that they copy change.
pub(super) fn skipped_levels(zone: &ZoneConfig, skipped: &[Skipped], names: &BTreeSet<OwnerName>) -> Vec<OwnerName> {
    let globals: BTreeSet<_> = names.iter().filter_map(|name| global_name(zone, name)).collect_btree();
    let is_affected =
        |name: &&OwnerName| global_name(zone, name).is_some_and(|one| names.contains(&one) || globals.contains(&one));
    skipped.iter().map(|one| &one.owner).filter(is_affected).cloned().collect()
}

/// Returns a record type of another writer that rules out a CNAME at this name, but allows addresses.
fn type_blocking_cname(zone: &ZoneConfig, existing: &CurrentName) -> Option<RecordType> {
    let staying = existing.all_sets().filter(|(_, ownership)| match ownership {
        Ownership::Ours => false,
        Ownership::Unowned => !zone.options.adopt,
        Ownership::Foreign(_) => existing.former_owner(ownership).is_none(),
    });
    let other = staying.map(|(set, _)| set.record_type).find(|kind| type_family(*kind) != RecordType::A);
    other.or_else(|| existing.foreign_address_type())
}

/// Follows the fallback CNAMEs from an empty level to the first wider level that has addresses.
fn resolve_fallback(zone: &ZoneConfig, source: &dyn WantedSource, name: &WantedName) -> Option<WantedName> {
    let target = rdata_target(RecordType::CNAME, name.rrset(RecordType::CNAME)?.data().first()?)?;
    let global = global_name(zone, &name.owner).filter(|_| target.label_count() < name.owner.label_count())?;
    let target = (target == global || global_name(zone, &target) == Some(global)).then_some(target)?;
    let above = source.name(zone.zone_of(&target), &target)?;
    let has_addresses = above.rrset(RecordType::A).or(above.rrset(RecordType::AAAA)).is_some();
    if has_addresses { Some(above) } else { resolve_fallback(zone, source, &above) }
}

fn global_name(zone: &ZoneConfig, name: &OwnerName) -> Option<OwnerName> {
    Some(level(zone.zone_of(name), name)?.1)
}
