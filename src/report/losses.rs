//! The rule of the deletion guard for the entries of a report.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_model::{ObjectKey, ResourceKind, Scope, report::ListId};

/// Takes those of the `lost` entries that reach the thresholds: for one kind in the whole site, or in a cluster that
/// remains. `before` has all entries, including the lost ones.
pub fn take_large_loss<'a>(
    lost: &mut BTreeSet<ObjectKey>,
    before: impl Iterator<Item = &'a ObjectKey>,
    (min_objects, percent): (u32, u32),
) -> Vec<ObjectKey> {
    let is_many = |count: u64| min_objects > 0 && count >= u64::from(min_objects);
    if !is_many(lost.len() as u64) {
        return Vec::new();
    }
    let before: Vec<&ObjectKey> = before.collect();
    let (total, mut groups) = (count(before.iter().copied()), count(lost.iter()));
    groups.retain(|group, part| is_many(*part) && *part * 100 >= total.get(group).unwrap_or(&0) * u64::from(percent));
    let is_all = groups.keys().any(|(scope, _)| scope.is_none());
    let clusters = before.into_iter().filter(|key| key.kind == ResourceKind::Cluster && !lost.contains(key));
    let remaining: BTreeSet<Scope> = clusters.map(|key| Scope::Member(key.name.clone())).collect();
    let is_large = |key: &ObjectKey| {
        is_all
            || remaining.contains(&key.scope) && groups.contains_key(&(Some(key.scope.clone()), ListId::of(key).kind))
    };
    lost.extract_if(.., is_large).collect()
}

/// Counts the keys of each kind, by scope and in all.
fn count<'a>(keys: impl Iterator<Item = &'a ObjectKey>) -> BTreeMap<(Option<Scope>, ResourceKind), u64> {
    let mut counts = BTreeMap::new();
    for group in keys.flat_map(|key| [(None, key.kind), (Some(key.scope.clone()), key.kind)]) {
        *counts.entry(group).or_default() += 1;
    }
    counts
}
