//! Decides whether objects that have disappeared from a site's report amount to a mass deletion.
//!
//! A report has one *entry* per object. The deletion guard's two thresholds apply: a minimum number of objects, and a
//! minimum percentage.

use std::collections::BTreeSet;

use mcdns_model::{
    ObjectKey, ResourceKind, Scope,
    collections::{SortedMap, SortedSet},
    hold::Threshold,
    report::ListId,
};

/// Removes the entries that belong to a mass deletion from `lost`, and returns them. `before` has all entries,
/// including the lost ones.
///
/// If one kind reaches both thresholds across the site, all lost entries are returned. Otherwise each kind is checked
/// separately in each cluster that is still a member.
pub fn take_large_loss<'a>(
    lost: &mut BTreeSet<ObjectKey>,
    before: impl Iterator<Item = &'a ObjectKey>,
    (min_objects, percent): (u32, u32),
) -> Vec<ObjectKey> {
    let threshold = Threshold { min_objects, percent };
    if !threshold.is_many(lost.len()) {
        return Vec::new();
    }
    let before: Vec<&ObjectKey> = before.collect();
    let total = count_by_kind(before.iter().copied());
    let mut groups = count_by_kind(lost.iter());
    groups.retain(|group, deleted| {
        threshold.is_many(*deleted) && threshold.is_most(*deleted, total.get(group).copied().unwrap_or(0))
    });
    let is_site_wide = groups.keys().any(|(scope, _)| scope.is_none());
    let clusters = before.into_iter().filter(|key| key.kind == ResourceKind::Cluster && !lost.contains(key));
    let remaining: SortedSet<Scope> = clusters.map(|key| Scope::Member(key.name.clone())).collect();
    let is_large = |key: &ObjectKey| {
        is_site_wide
            || remaining.contains(&key.scope) && groups.contains_key(&(Some(key.scope.clone()), ListId::of(key).kind))
    };
    lost.extract_if(.., is_large).collect()
}

/// Counts the keys of each kind, per cluster and across the site (`None`).
fn count_by_kind<'a>(keys: impl Iterator<Item = &'a ObjectKey>) -> SortedMap<(Option<Scope>, ResourceKind), usize> {
    let mut counts = SortedMap::new();
    for group in keys.flat_map(|key| [(None, key.kind), (Some(key.scope.clone()), key.kind)]) {
        *counts.entry(group).or_default() += 1;
    }
    counts
}
