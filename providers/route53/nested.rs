//! Route 53 allows one routing policy per name and type. To nest policies, such as weights within a failover, the outer
//! set is an alias to a *helper name*, `_mcdns-N.NAME`, which holds the inner sets. This module converts between the
//! stored records (left) and the single `Group` of sets that the publishing loop sees (right).
//!
//! ```text
//!            www  A  PRIMARY    ALIAS _mcdns-1.www          Group of www: [primary], [secondary],
//!            www  A  SECONDARY  52.0.2.1              ◄─►                 [1/a], [1/b] with mcdns/at=_mcdns-1
//!   _mcdns-1.www  A  weight 80  52.0.0.1
//!   _mcdns-1.www  A  weight 20  52.0.1.1
//! ```
//!
//! `fold` moves a helper's sets into the group of the name that uses it, and `unfold` reverses that. A name and its
//! helpers are thus planned together and changed in one request, and no helper is left behind. In Route 53, a helper's
//! sets have ownership records like any other set. A helper refers only to helpers with lower numbers.

use mcdns_dns::OwnerName;
use mcdns_model::collections::SortedMap;
use mcdns_plan::{Content, CurrentName, CurrentZone, Group, Ownership, RecordSet};

/// The property with the first label of the helper that holds a set.
const AT: &str = "mcdns/at";
const PREFIX: &str = "_mcdns-";
/// The label that replaces `*` in the helper names of a wildcard, because `*` is a wildcard only as the first label.
const WILDCARD: &[u8] = b"_wildcard";

/// The name of a helper.
pub(crate) fn helper(owner: &OwnerName, number: u32) -> Result<OwnerName, String> {
    let base = match owner.parent().filter(|_| owner.is_wildcard()) {
        Some(parent) => parent.child(WILDCARD),
        None => Ok(owner.clone()),
    };
    let name = base.and_then(|base| base.child(format!("{PREFIX}{number}").as_bytes()));
    name.map_err(|_| "the name is too long to have helper names below it".to_owned())
}

/// The name that a helper belongs to, and its number; `None` for any other name.
pub(crate) fn base_name(name: &OwnerName) -> Option<(OwnerName, u32)> {
    let number = number(std::str::from_utf8(name.labels().next()?).ok()?)?;
    let base = name.parent()?;
    let owner = if base.labels().next() == Some(WILDCARD) { base.parent()?.child(b"*").ok()? } else { base };
    Some((owner, number))
}

fn number(label: &str) -> Option<u32> {
    label.strip_prefix(PREFIX)?.parse().ok().filter(|number| label == format!("{PREFIX}{number}"))
}

/// Converts a helper's set into a set of the name that uses the helper.
pub(crate) fn fold_set(number: u32, mut set: RecordSet) -> RecordSet {
    set.identifier = Some(format!("{number}/{}", set.identifier.unwrap_or_default()));
    set.properties.insert(AT.to_owned(), format!("{PREFIX}{number}"));
    set
}

/// Reverses [`fold_set`]. Any other set is returned unchanged.
pub(crate) fn unfold_set(mut set: RecordSet) -> RecordSet {
    if set.properties.remove(AT).is_some() {
        let identifier = set.identifier.as_deref().and_then(|folded| Some(folded.split_once('/')?.1));
        set.identifier = identifier.filter(|identifier| !identifier.is_empty()).map(str::to_owned);
    }
    set
}

/// Returns the number of the helper that holds a set of a group.
fn helper_of(set: &RecordSet) -> Option<u32> {
    number(set.properties.get(AT)?)
}

/// Returns the sets of the helper that a set of a group is an alias to. A reference to a helper with the same or a
/// higher number is not followed, so that an edit by another writer cannot cause a cycle.
pub(crate) fn sets_behind<'a>(group: &'a Group, set: &RecordSet) -> Vec<&'a RecordSet> {
    let Content::Alias(target) = &set.content else { return Vec::new() };
    let Some((_, wanted)) = base_name(target) else { return Vec::new() };
    if helper_of(set).is_some_and(|own| own <= wanted) {
        return Vec::new();
    }
    group.sets_of(set.record_type).filter(|other| helper_of(other) == Some(wanted)).collect()
}

/// Splits a group into one group per DNS name, in creation order: the helpers, then the name itself.
pub(crate) fn unfold(group: &Group) -> Result<Vec<Group>, String> {
    let mut helpers = SortedMap::<u32, Vec<RecordSet>>::new();
    let mut own = Vec::new();
    for set in group.sets().iter().cloned() {
        match helper_of(&set) {
            Some(number) => helpers.entry(number).or_default().push(unfold_set(set)),
            None => own.push(set),
        }
    }
    let helpers = helpers.into_iter().map(|(number, sets)| Ok(Group::new(helper(group.owner(), number)?, sets)));
    helpers.chain([Ok(Group::new(group.owner().clone(), own))]).collect()
}

/// Removes the aliases to helpers that have no set of their type.
pub(crate) fn without_dangling_aliases(group: Group) -> Group {
    let rest = group.filtered(|set| {
        let Content::Alias(target) = &set.content else { return true };
        let mut helpers = group.sets_of(set.record_type).filter_map(helper_of);
        base_name(target).is_none_or(|(_, wanted)| helpers.any(|helper| helper == wanted))
    });
    if rest == group { group } else { without_dangling_aliases(rest) }
}

/// Moves our helpers, with their ownership records, into the names that they belong to.
pub(crate) fn fold(zone: &mut CurrentZone, apex: &OwnerName) {
    let helpers = zone.ours().filter_map(|name| Some((name.clone(), base_name(name)?)));
    let helpers: Vec<_> = helpers.filter(|(_, (owner, _))| owner.is_at_or_below(apex)).collect();
    for (name, (owner, number)) in helpers {
        let Some(helper) = zone.names.remove(&name).filter(|_| !zone.unreadable.contains_key(&owner)) else { continue };
        let mut current_name = match zone.names.remove(&owner) {
            Some(current_name) if current_name.ownership == Ownership::Ours => current_name,
            Some(current_name) => current_name.of_mark_alone(),
            None => CurrentName::new(Group::new(owner.clone(), []), Ownership::Ours),
        };
        let folded = helper.group.sets().iter().map(|set| fold_set(number, set.clone()));
        current_name.group = Group::new(owner.clone(), current_name.group.sets().iter().cloned().chain(folded));
        current_name.marks.extend(helper.marks);
        let orphan = helper.group.is_empty().then(|| format!("an ownership record of {name} is left over"));
        current_name.legacy = current_name.legacy.or(helper.legacy).or(orphan);
        zone.names.insert(owner, current_name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_helper_leads_back_to_its_name() {
        let name = |text: &str| OwnerName::parse(text).expect("a name");
        for (owner, expected) in [("a.test", "_mcdns-12.a.test"), ("*.a.test", "_mcdns-12._wildcard.a.test")] {
            assert_eq!(helper(&name(owner), 12), Ok(name(expected)));
            assert_eq!(base_name(&name(expected)), Some((name(owner), 12)));
        }
        for other in ["_mcdns-01.a.test", "_mcdns-x.a.test", "_owner-a._mcdns-1.a.test"] {
            assert_eq!(base_name(&name(other)), None);
        }
        assert!(helper(&name(&["a".repeat(61).as_str(); 4].join(".")), 1).is_err());
    }
}
