//! Keeps a superseded Drain from returning when the winning copy is deleted, which would move traffic again.
//!
//! Linked sites may have different copies of a Drain, and the newest wins. Each copy has a *stamp* with its version and
//! the hash of its spec. A copy that loses gets a *tombstone* in every server's report, until someone edits it. Older
//! releases write tombstones for all kinds; those of other kinds are ignored.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    ObjectKey, ResourceKind,
    collections::{SortedMap, StableSort as _},
    site::{
        SiteName,
        config::{Departure, ObjectStatement, SiteCopy, Stamp, Winner},
    },
};

use super::precedence::{Copies, Statements, reported_copies};

/// The newest superseded version at each site.
pub(super) type Tombstones = SortedMap<SiteName, Stamp>;

fn stamp_order(stamp: &Stamp) -> (i64, &Arc<str>) {
    (stamp.version, &stamp.hash)
}

/// Returns a stored stamp. Only Drains stay superseded, so `lost_to` is cleared for all other kinds.
pub(super) fn read_stamp(key: &ObjectKey, stamp: &Stamp) -> Stamp {
    let lost_to = if key.kind == ResourceKind::Drain { stamp.lost_to.clone() } else { None };
    Stamp { lost_to, ..stamp.clone() }
}

/// Merges the tombstones that several servers report for one object. All servers must get the same result, or they
/// would keep rewriting their reports.
pub(super) fn merge<'a>(statements: impl Iterator<Item = &'a Arc<ObjectStatement>>) -> Tombstones {
    let mut all: Vec<_> = statements.flat_map(|statement| &statement.defeats).collect();
    all.stable_sort_by_key(|&(_, stamp)| (stamp_order(stamp), &stamp.lost_to));
    all.into_iter().map(|(site, stamp)| (site.clone(), stamp.clone())).collect()
}

/// Marks a Drain as superseded if it is not newer than its site's tombstone, as after a restore. A newer copy removes
/// the tombstone, or replaces it if that copy is superseded too. For other kinds, this clears `lost_to` and all
/// tombstones.
pub(super) fn apply(key: &ObjectKey, copies: &mut Copies, tombstones: &mut Tombstones) {
    if key.kind != ResourceKind::Drain {
        tombstones.clear();
        for copy in copies.values_mut() {
            copy.stamp.lost_to = None;
        }
        return;
    }
    for (site, SiteCopy { stamp, .. }) in copies {
        if let Some(tombstone) = tombstones.get(site).filter(|tombstone| stamp_order(stamp) <= stamp_order(tombstone)) {
            stamp.lost_to = stamp.lost_to.take().max(tombstone.lost_to.clone());
        } else {
            super::set(tombstones, site, stamp.lost_to.is_some().then(|| stamp.clone()));
        }
    }
}

/// Adds tombstones for the copies of a Drain that differ from the winner.
pub(super) fn add(copies: &Copies, (site, winner): (&SiteName, &SiteCopy), tombstones: &mut Tombstones) {
    for (loser, SiteCopy { stamp, content }) in copies {
        if content.key.kind == ResourceKind::Drain && stamp.hash != winner.stamp.hash && stamp.lost_to.is_none() {
            let lost_to = Some(Winner { gone: None, version: winner.stamp.version, site: site.clone() });
            tombstones.insert(loser.clone(), Stamp { lost_to, ..stamp.clone() });
        }
    }
}

/// Records that a site no longer has the copy that others have lost to.
pub(super) fn record_deletion(site: &SiteName, tombstones: &mut Tombstones) {
    let winners = tombstones.values_mut().filter_map(|stamp| stamp.lost_to.as_mut());
    for winner in winners.filter(|winner| winner.site == *site) {
        winner.gone.get_or_insert(Departure::Deleted);
    }
}

/// Whether a copy of a Drain no longer applies because another copy has superseded it.
///
/// A tombstone can arrive through a third site before the winner does. If the winner's site is among the `awaited`,
/// the drain therefore continues until that site reports its copy or the deletion.
pub(super) fn has_ended(stamp: &Stamp, copies: &Copies, awaited: &BTreeSet<SiteName>) -> bool {
    stamp.lost_to.as_ref().is_some_and(|Winner { gone, site, version }| match copies.get(site) {
        Some(copy) => gone.is_some() || copy.stamp.version >= *version,
        None => gone.is_some() || !awaited.contains(site),
    })
}

/// Whether the `leaving` site has a tombstone that no other server has.
pub(super) fn any_only_at(leaving: &str, key: &ObjectKey, statements: &Statements) -> bool {
    let mut tombstones = merge(statements.values());
    apply(key, &mut reported_copies(statements), &mut tombstones);
    let kept = merge(statements.iter().filter(|(site, _)| &***site != leaving).map(|(_, statement)| statement));
    tombstones.iter().any(|(site, tombstone)| kept.get(site).map(stamp_order) < Some(stamp_order(tombstone)))
}
