//! Handles regional and availability zone names that are already published, but that the publisher's `levels` setting
//! now omits.
//!
//! Such a name is normally deleted. If the publisher's `policy` (such as `upsert-only`), the deletion guard or
//! incomplete data prevents that, its addresses are kept up to date, so that it still fails over.

use std::collections::{BTreeSet, HashSet};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::collections::CollectBTree as _;
use mcdns_plan::{Change, CurrentName, Ownership, level, type_family};

use super::Inputs;
use crate::{Cause, RoutedName, levels::repair_fallback, records::answers_address_queries};

/// Adds the omitted names that cannot be deleted to `wanted`, and returns those that can.
pub(super) fn keep_omitted(inputs: Inputs<'_>, may_delete: bool, wanted: &mut Vec<RoutedName>) -> BTreeSet<OwnerName> {
    let omitted = published_omitted(inputs, wanted);
    if omitted.is_empty() {
        return BTreeSet::new();
    }
    let held: HashSet<_> = inputs.held.iter().flat_map(|hold| &hold.changes).map(Change::owner).collect();
    let (deleted, kept): (Vec<_>, Vec<_>) =
        omitted.into_iter().partition(|name| may_delete && !held.contains(&name.wanted.owner));
    let owners: HashSet<_> = kept.iter().map(|name| &name.wanted.owner).collect();
    wanted.retain(|name| !owners.contains(&name.wanted.owner));
    for mut name in kept {
        repair_fallback(&mut name.wanted, |target| inputs.current.names.get(target).is_some_and(is_published));
        // The name may belong to a child zone that is still published in this zone, until its delegation exists.
        name.wanted.apex.clone_from(&inputs.zone.apex);
        wanted.push(name);
    }
    deleted.into_iter().map(|name| name.wanted.owner).collect_btree()
}

/// Names the `levels` setting as the reason for the deletions that it causes.
pub(super) fn explain_deletions(changes: &mut [Change], omitted: &BTreeSet<OwnerName>) {
    for change in changes.iter_mut().filter(|change| omitted.contains(change.owner())) {
        if let Change::Delete { reason, .. } = change {
            *reason = Cause::Levels.to_string();
        }
    }
}

/// The omitted names in scope that still answer at the provider.
fn published_omitted(
    Inputs { zone, source, names, current, .. }: Inputs<'_>,
    wanted: &[RoutedName],
) -> Vec<RoutedName> {
    let answers =
        |name: &&RoutedName| name.wanted.rrsets.iter().any(|one| type_family(one.record_type) == RecordType::A);
    let staying: HashSet<_> = wanted.iter().filter(answers).map(|name| &name.wanted.owner).collect();
    let mut owners: Vec<_> = names.map_or_else(|| current.names.keys().collect(), |names| names.iter().collect());
    owners.retain(|&owner| {
        !staying.contains(owner)
            && current.names.get(owner).is_some_and(is_published)
            && level(zone.zone_of(owner), owner).is_some()
    });
    if owners.is_empty() {
        return Vec::new();
    }
    let mut omitted = source.omitted_names(owners.into_iter().cloned().collect());
    omitted.retain(|name| name.wanted.apex == *zone.zone_of(&name.wanted.owner));
    omitted
}

fn is_published(existing: &CurrentName) -> bool {
    existing.ownership == Ownership::Ours && existing.group.sets().iter().any(answers_address_queries)
}
