//! Finds the record sets that would be lost when mcdns takes over a name at a provider: sets of a previous writer, or
//! without an owner, for which the desired records have no equivalent.

use mcdns_dns::RecordType;

use super::{Change, Content, CurrentName, Group, Ownership, RecordSet, type_family};

/// Returns each set that `change` would delete or strip of its routing policy (such as a weight), with its former owner
/// (empty if it has none).
pub(super) fn discarded<'a>(
    current: &'a CurrentName,
    change: &'a Change,
) -> impl Iterator<Item = (&'a RecordSet, &'a str)> {
    current.all_sets().filter_map(move |(set, ownership)| {
        let owner = current.former_owner(ownership).or((*ownership == Ownership::Unowned).then_some(""))?;
        change.before()?.group.set(set.record_type, set.identifier.as_deref())?;
        (!change.after().is_some_and(|after| reproduces(after, set))).then_some((set, owner))
    })
}

/// True if `after` has a successor of the set with the same routing policy. Values and TTL may differ.
///
/// A CNAME can replace A or AAAA records, and the reverse. Records of type A cannot replace AAAA records, because the
/// two types serve different clients.
fn reproduces(after: &Group, set: &RecordSet) -> bool {
    let is_alias = |set: &RecordSet| matches!(set.content, Content::Alias(_));
    after.sets().iter().any(|new| {
        type_family(new.record_type) == type_family(set.record_type)
            && (new.record_type == set.record_type || [new.record_type, set.record_type].contains(&RecordType::CNAME))
            && set.identifier.as_ref().is_none_or(|_| new.identifier == set.identifier)
            && (is_alias(new) || !is_alias(set))
            && set.routing_properties().all(|(name, value)| new.properties.get(name) == Some(value))
    })
}
