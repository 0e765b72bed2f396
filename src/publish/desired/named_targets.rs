//! A *named target* is a host name that a person has written as the only target of a name, such as that of a CDN. It is
//! published as a CNAME. This module handles the names at which that is impossible, and the takeovers that would lose
//! such a CNAME.

use mcdns_dns::RecordType;
use mcdns_model::collections::SortedMap;
use mcdns_plan::{CurrentZone, HeldWhy, Plan, WantedName, flattened_cnames};

use super::{DesiredRecords, other_writers::has_foreign_records};
use crate::{RoutedName, WantedSource, config::ZoneConfig, records::address_rrsets};

/// Gives addresses to the names at which the provider cannot store the CNAME of a named target.
pub(super) fn resolve_blocked_targets(zone: &ZoneConfig, names: &mut [RoutedName], current: &CurrentZone) {
    let supports_cname = zone.publisher.capabilities().types.contains(&RecordType::CNAME);
    for RoutedName { wanted, .. } in names.iter_mut().filter(|name| has_resolved_target(&name.wanted)) {
        if !supports_cname || current.names.get(&wanted.owner).is_some_and(has_foreign_records) {
            resolve_named_target(wanted);
        }
    }
}

/// Replaces the CNAME of a named target with the target's addresses, if it has any.
pub(super) fn resolve_named_target(wanted: &mut WantedName) {
    if has_resolved_target(wanted) {
        wanted.rrsets = address_rrsets(&wanted.targets, wanted.ttl);
    }
}

/// Whether a name has a named target with addresses. No other CNAME has `targets`.
fn has_resolved_target(wanted: &WantedName) -> bool {
    !wanted.targets.is_empty() && wanted.rrset(RecordType::CNAME).is_some()
}

/// Holds the takeovers that would turn a CNAME into addresses, unless mcdns follows the CNAME's target anyway.
pub(super) fn hold_flattened_cnames(
    source: &dyn WantedSource,
    plan: &Plan,
    current: &CurrentZone,
    desired: &mut DesiredRecords,
) {
    let mut cnames = Vec::new();
    let mut former_owners = SortedMap::new();
    for change in &plan.changes {
        let Some(existing) = current.names.get(change.owner()) else { continue };
        for cname in flattened_cnames(existing, change) {
            former_owners.insert(change.owner().clone(), cname.former_owner);
            cnames.push((change.owner().clone(), cname.target));
        }
    }
    if cnames.is_empty() {
        return;
    }
    for name in source.unfollowed_cnames(cnames) {
        if let Some(owner) = former_owners.remove(&name) {
            desired.held.insert(name, HeldWhy::FormerOwner { owner: owner.to_owned() });
        }
    }
}
