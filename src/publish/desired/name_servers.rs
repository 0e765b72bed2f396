//! Protects the name servers of the provider's zone. Changing their addresses would redirect the entire zone.

use std::{cell::LazyCell, collections::BTreeSet};

use mcdns_dns::OwnerName;
use mcdns_model::collections::CollectBTree as _;
use mcdns_plan::{CurrentName, CurrentZone, Group, Ownership, Plan, SkipReason, Skipped};

use super::other_writers::foreign_sets;
use crate::{WantedSource, config::ZoneConfig, records::name_servers};

/// Removes two kinds of change from a plan: any change to a name server in the provider's apex NS records, and the
/// adoption of a name server that another writer's delegation uses.
pub(super) fn protect_name_servers(
    zone: &ZoneConfig,
    mut plan: Plan,
    source: &dyn WantedSource,
    current: &CurrentZone,
) -> Plan {
    let apex = current.names.get(&zone.apex).filter(|_| !zone.publisher.capabilities().apex_ns);
    let servers = name_servers(apex.into_iter().flat_map(CurrentName::all_sets).map(|(set, _)| set));
    let of_delegations = LazyCell::new(|| name_servers(current.names.values().flat_map(foreign_sets)));
    let changed = plan.changes.extract_if(.., |change| {
        let is_adoption = change.before().is_some_and(|before| before.ownership == Ownership::Unowned);
        servers.contains(change.owner()) || is_adoption && of_delegations.contains(change.owner())
    });
    let skipped = plan.skipped.extract_if(.., |one| servers.contains(&one.owner));
    let spared: BTreeSet<OwnerName> =
        changed.map(|change| change.owner().clone()).chain(skipped.map(|one| one.owner)).collect_btree();
    if spared.is_empty() {
        return plan;
    }
    // Report each protected name as skipped, unless it is only the generated address record of one of mcdns's own name
    // servers, which the provider does not need.
    let wanted = |name: &OwnerName| source.name(&zone.apex, name);
    let own_apex = wanted(&zone.apex).map(|apex| Group::of_rrsets(apex.owner, &apex.rrsets));
    let own_servers = name_servers(own_apex.iter().flat_map(Group::sets));
    for owner in spared {
        if wanted(&owner).is_some_and(|name| name.record.is_some() || !own_servers.contains(&owner)) {
            let why = "it is a name server in the provider's zone; change it there, or use another name";
            plan.skipped.push(Skipped { owner, why: SkipReason::Unpublishable(why.to_owned()) });
        }
    }
    Plan::new(&plan.publisher, plan.zone, plan.changes, plan.skipped)
}
