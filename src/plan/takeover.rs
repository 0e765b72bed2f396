//! Finds the record sets that would be lost when mcdns takes over a name at a provider: sets of a previous writer, or
//! without an owner, for which the desired records have no equivalent.

use mcdns_dns::{OwnerName, RecordType, rdata_target};

use super::{
    Change, Content, CurrentName, Group, HeldChanges, HeldWhy, Ownership, RecordSet, group::EVALUATE_TARGET_HEALTH,
    type_family,
};

/// A previous writer's CNAME that a change would turn into addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FlattenedCname<'a> {
    /// The name that it points to.
    pub target: OwnerName,
    /// The owner ID of the previous writer; empty if the CNAME has no owner.
    pub former_owner: &'a str,
}

/// Returns the CNAMEs that `change` would take over and turn into addresses.
///
/// That loses nothing if mcdns follows the target, which the records do not show. So the caller decides about the hold.
pub fn flattened_cnames<'a>(current: &'a CurrentName, change: &'a Change) -> impl Iterator<Item = FlattenedCname<'a>> {
    taken_over(current, change).filter_map(move |(set, former_owner)| {
        Some(FlattenedCname { target: flattened_target(set, change)?, former_owner })
    })
}

impl HeldChanges {
    /// Says why the changes are held. For a takeover, it also names the first CNAME that would become addresses, or the
    /// first alias that would lose its target health.
    pub fn summary(&self) -> String {
        let is_takeover = matches!(self.why, HeldWhy::FormerOwner { .. });
        match self.changes.iter().find_map(describe_loss) {
            Some(loss) if is_takeover => format!("{}: {loss}", self.why),
            _ => self.why.to_string(),
        }
    }
}

fn describe_loss(change: &Change) -> Option<String> {
    let name = change.owner();
    let before = change.before()?.group.sets();
    if let Some(target) = before.iter().find_map(|set| flattened_target(set, change)) {
        return Some(format!("addresses would replace the CNAME from {name} to {target}"));
    }
    let after = change.after()?;
    let loses_target_health = before.iter().any(|set| {
        let successor = after.set(set.record_type, set.identifier.as_deref());
        successor.is_some_and(|new| turns_target_health_off(set, new))
    });
    loses_target_health.then(|| format!("the target health of {name} would be turned off"))
}

/// Returns each set that `change` would delete or strip of its routing policy (such as a weight) or its target health,
/// with its former owner (empty if it has none).
pub(super) fn discarded<'a>(
    current: &'a CurrentName,
    change: &'a Change,
) -> impl Iterator<Item = (&'a RecordSet, &'a str)> {
    taken_over(current, change).filter(move |(set, _)| !change.after().is_some_and(|after| reproduces(after, set)))
}

/// Returns each set that `change` takes over, with its former owner (empty if it has none).
fn taken_over<'a>(current: &'a CurrentName, change: &'a Change) -> impl Iterator<Item = (&'a RecordSet, &'a str)> {
    current.all_sets().filter_map(move |(set, ownership)| {
        let owner = current.former_owner(ownership).or((*ownership == Ownership::Unowned).then_some(""))?;
        change.before()?.group.set(set.record_type, set.identifier.as_deref())?;
        Some((set, owner))
    })
}

/// Returns the target of a CNAME set that `change` turns into addresses. An alias to the same target still follows it.
fn flattened_target(set: &RecordSet, change: &Change) -> Option<OwnerName> {
    let (RecordType::CNAME, Content::Data(data)) = (set.record_type, &set.content) else { return None };
    let target = rdata_target(RecordType::CNAME, data.first()?)?;
    let after = change.after()?;
    let has_alias = after.sets().iter().any(|new| matches!(&new.content, Content::Alias(host) if *host == target));
    (after.has_address() && !has_alias).then_some(target)
}

/// True if `after` has a successor of the set that keeps its routing policy and target health. Values and TTL may
/// differ.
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
            && !turns_target_health_off(set, new)
    })
}

fn turns_target_health_off(old: &RecordSet, new: &RecordSet) -> bool {
    let has = |set: &RecordSet, value: &str| set.properties.get(EVALUATE_TARGET_HEALTH).is_some_and(|own| own == value);
    has(old, "true") && has(new, "false")
}
