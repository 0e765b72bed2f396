//! When a user moves a zone from a publisher's `zones` setting to its `delegate` setting, its names stay published in
//! the parent until the NS records exist.
//!
//! This period is the *handover*. The *cut* is the apex of the zone that moves.
//!
//! The provider does not run health checks for these names, because nothing would maintain them afterwards.

use mcdns_dns::{OwnerName, RecordType, Rrset, Ttl, parse_txt};
use mcdns_model::collections::CollectBTree as _;
use mcdns_plan::{Change, CurrentZone, Ownership, Plan, Skipped, WantedName};

use super::DesiredRecords;
use crate::{RoutedName, WantedSource, config::ZoneConfig, delegation::is_cut};

/// The label of a TXT record that marks the handover, so that it continues even while the zone has no other names.
const MARKER_LABEL: &[u8] = b"_mcdns-handover";
const MARKER_TEXT: &str = "published here until the zone is delegated";
const MARKER_TTL: Ttl = 300;

/// Whether the child zone is not delegated yet, and the parent still has mcdns's records for it.
pub(crate) fn is_in_handover(zone: &ZoneConfig, cut: &OwnerName, current: &CurrentZone) -> bool {
    !is_cut(current, cut)
        && current.names.iter().any(|(name, existing)| {
            name.is_at_or_below(cut)
                && existing.ownership == Ownership::Ours
                && existing.former.is_none()
                && existing.group.sets().iter().any(|set| set.record_type != RecordType::DS)
                && !is_glue(zone, name, cut)
        })
}

/// Records which child zones are in handover, so that the task that publishes the parent zone is notified of their
/// changes. Call this before reading their names, or a change could be missed.
pub(crate) fn subscribe_to_handovers(zone: &ZoneConfig, current: &CurrentZone) {
    let unpublished = zone.cuts.zones.iter().filter(|cut| !is_in_handover(zone, cut, current));
    zone.cuts.unpublished.send_replace(unpublished.cloned().collect_btree());
}

/// Returns the changes and skipped names of the child zone, from a plan that was made for [`handover_names`].
pub(super) fn handover_changes(
    zone: &ZoneConfig,
    cut: &OwnerName,
    (mut plan, child): (Plan, DesiredRecords),
    desired: &mut DesiredRecords,
) -> (Vec<Change>, Vec<Skipped>) {
    let is_included = |name: &OwnerName| child.zone_known && name.is_at_or_below(cut) && !is_glue(zone, name, cut);
    plan.changes.retain(|change| is_included(change.owner()));
    plan.skipped.retain(|one| is_included(&one.owner));
    desired.withdrawn.extend(child.withdrawn.into_iter().filter(is_included));
    desired.held.extend(child.held.into_iter().filter(|(name, _)| is_included(name)));
    desired.omitted_levels.extend(child.omitted_levels);
    desired.causes.extend(child.causes);
    desired.omissions.extend(child.omissions);
    (plan.changes, plan.skipped)
}

/// All names of the child zone, as names of the parent.
pub(crate) fn handover_names(zone: &ZoneConfig, source: &dyn WantedSource, cut: &OwnerName) -> Option<Vec<RoutedName>> {
    let mut names = source.names(cut, None)?;
    for RoutedName { wanted, .. } in &mut names {
        if wanted.owner == *cut {
            wanted.rrsets.retain(|rrset| !matches!(rrset.record_type, RecordType::SOA | RecordType::NS));
        }
        wanted.apex = zone.apex.clone();
    }
    names.extend(handover_marker(zone, cut));
    Some(names)
}

fn handover_marker(zone: &ZoneConfig, cut: &OwnerName) -> Option<RoutedName> {
    Some(RoutedName::from(WantedName {
        owner: cut.child(MARKER_LABEL).ok()?,
        apex: zone.apex.clone(),
        rrsets: vec![Rrset::new(RecordType::TXT, MARKER_TTL, vec![parse_txt(MARKER_TEXT).ok()?])],
        targets: Vec::new(),
        ttl: MARKER_TTL,
        record: None,
        reason: format!("{cut} stays published until it is delegated"),
        unsettled: None,
        infrastructure: None,
    }))
}

/// Whether a name is that of a name server below the cut. Addresses at the cut itself become glue only when its NS
/// records are written.
fn is_glue(zone: &ZoneConfig, name: &OwnerName, cut: &OwnerName) -> bool {
    name != cut && zone.publisher.registry().is_some_and(|registry| registry.is_name_server(name))
}

pub(super) fn has_handover_marker(cut: &OwnerName, current: &CurrentZone) -> bool {
    cut.child(MARKER_LABEL).is_ok_and(|name| current.names.contains_key(&name))
}
