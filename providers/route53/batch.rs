//! Turns the planned changes of DNS names into Route 53 change batches, within the size limits of a request. Each name
//! has TXT *ownership records* that say which writer owns its record sets.
//!
//! ```text
//!   Change ──► NameChange: the DELETEs and CREATEs of one name and its ownership records ──► pack ──► requests
//! ```
//!
//! A [`NameChange`] is never split. UPSERT is never used: one batch deletes the records as they were read and creates
//! the wanted ones, so that Route 53 performs a compare-and-swap, and a writer that was frozen cannot undo newer
//! changes. An UPSERT counts twice towards the limits, so this costs nothing.
//!
//! Each DELETE and CREATE costs one *token* of Route 53's rate limit on record changes. Still, all sets of a name that
//! changes are deleted and recreated, so that a former leader's request fails if the new leader has changed any of
//! them. Each helper name (see `nested`) counts as a name of its own here. Unchanged TXT ownership records (marks) are
//! not sent, so a change of owner alone is noticed only at the next full read of the zone.
//!
//! With linked sites, each request also replaces the *publishing lease*, a TXT record that says which site may write.
//! That already makes a former holder's request fail. A few [`Preconditions`] are then enough.

use std::collections::{BTreeMap, BTreeSet};

use aws_sdk_route53::types::{Change as RawChange, ChangeAction, ResourceRecordSet};
use mcdns_dns::OwnerName;
use mcdns_model::collections::{CollectBTree as _, SortedMap};
use mcdns_plan::{Change, CurrentName, Group, Mark, Ownership, RecordSet};
use mcdns_publish::ownership::{MarkStep, TxtRegistry};

use crate::{
    checks::managed_id,
    nested::unfold,
    wire::{encode, size},
};

/// The limits of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Limits {
    /// Records, aliases included.
    pub records: usize,
    /// Characters of their values.
    pub characters: usize,
}

/// A size, as counted towards the limits.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Size {
    /// Records.
    pub records: usize,
    /// Characters.
    pub characters: usize,
}

/// The API changes for one name, which are sent in the same request.
#[derive(Debug, Clone)]
pub(crate) struct NameChange {
    /// The name.
    pub owner: OwnerName,
    /// The deletions, followed by the creations.
    pub changes: Vec<RawChange>,
    /// Names that `changes` affect.
    pub names: Vec<OwnerName>,
    /// The name's records and their owners after the change.
    pub after: Option<CurrentName>,
    /// Size of `changes`.
    pub size: Size,
}

/// The stored form of sets whose text differs from our encoding. A DELETE must repeat it exactly.
pub(crate) type StoredForms = SortedMap<(OwnerName, RecordSet), ResourceRecordSet>;

/// The cached zone data that is needed to encode a change.
pub(crate) struct ZoneContext<'a> {
    pub stored_forms: &'a StoredForms,
    /// Records of other writers at the name.
    pub foreign_sets: &'a [(RecordSet, Ownership)],
    /// The IDs of the health checks that mcdns has created, keyed by the text form of their settings.
    pub checks: &'a BTreeMap<String, String>,
    /// Whether the request also replaces the publishing lease, and so fails if another site has taken over.
    pub is_leased: bool,
}

/// A record set with its DNS name.
type NamedSet<'a> = (&'a OwnerName, &'a RecordSet);

/// Unchanged records that a request deletes and recreates, so that it fails if another writer has changed them.
#[derive(Default)]
struct Preconditions<'a> {
    sets: Vec<NamedSet<'a>>,
    marks: Vec<NamedSet<'a>>,
}

impl Size {
    /// The size of one set.
    pub(crate) fn of(raw: &ResourceRecordSet) -> Self {
        let (records, characters) = size(raw);
        Self { records, characters }
    }

    /// True if it is within the limits.
    pub(crate) fn fits(self, limits: Limits) -> bool {
        self.records <= limits.records && self.characters <= limits.characters
    }

    fn plus(self, more: Self) -> Self {
        Self { records: self.records + more.records, characters: self.characters + more.characters }
    }
}

impl std::iter::Sum for Size {
    fn sum<I: Iterator<Item = Self>>(sizes: I) -> Self {
        sizes.fold(Self::default(), Self::plus)
    }
}

impl NameChange {
    /// Encodes a planned change.
    ///
    /// # Errors
    ///
    /// Why the change cannot be made in one request.
    pub(crate) fn new(
        registry: &TxtRegistry,
        apex: &OwnerName,
        change: &Change,
        context: &ZoneContext<'_>,
        limits: Limits,
    ) -> Result<Self, String> {
        let before = change.before();
        let old_groups = unfolded(before.map(|before| &before.group))?;
        let new_groups = unfolded(change.after())?;
        let step = mark_step(registry, apex, before, &new_groups)?;
        let mut deleted: Vec<NamedSet<'_>> = Vec::new();
        let mut new: Vec<NamedSet<'_>> = Vec::new();
        for mark in &step.write {
            let stored = before.into_iter().flat_map(|before| &before.marks);
            let same_key = stored.filter(|one| one.owner == mark.owner && one.set.identifier == mark.set.identifier);
            deleted.extend(same_key.map(|stored| (&stored.owner, &stored.set)));
            new.push((&mark.owner, &mark.set));
        }
        deleted.extend(step.remove.iter().map(|mark| (&mark.owner, &mark.set)));
        let mut part = Self {
            owner: change.owner().clone(),
            changes: Vec::new(),
            names: Vec::new(),
            after: current_name(change, context, step.keep.iter().chain(&step.write).cloned().collect()),
            size: Size::default(),
        };
        let preconditions = Preconditions::new(registry, apex, &old_groups, &new_groups, &step, context.is_leased);
        // If the request is too large with its preconditions, it replaces only the sets that differ.
        for preconditions in [preconditions, Preconditions::default()] {
            let mut deleted = [&deleted[..], &preconditions.marks].concat();
            let mut new = [&new[..], &preconditions.marks].concat();
            // An alias is deleted before its target, and created after it.
            deleted.extend(old_groups.iter().rev().flat_map(|group| preconditions.sets_to_send(group, &new_groups)));
            new.extend(new_groups.iter().flat_map(|group| preconditions.sets_to_send(group, &old_groups)));
            part.fill(&deleted, &new, context)?;
            if part.size.fits(limits) {
                return Ok(part);
            }
        }
        let Size { records, characters } = part.size;
        Err(format!("it needs {records} records and {characters} characters, which is more than one request may hold"))
    }

    /// The net number of record sets that the change adds to the zone.
    pub(crate) fn growth(&self) -> isize {
        self.changes.iter().map(|change| if change.action == ChangeAction::Delete { -1 } else { 1 }).sum()
    }

    fn fill(
        &mut self,
        deleted: &[NamedSet<'_>],
        new: &[NamedSet<'_>],
        context: &ZoneContext<'_>,
    ) -> Result<(), String> {
        let encode = |owner: &OwnerName, set: &RecordSet| {
            let mut raw = encode(owner, set)?;
            raw.health_check_id = managed_id(set, context.checks).map(str::to_owned).or(raw.health_check_id);
            Ok::<_, String>(raw)
        };
        (self.changes, self.names, self.size) = (Vec::new(), Vec::new(), Size::default());
        for (owner, set) in deleted {
            let raw = match context.stored_forms.get(&((*owner).clone(), (*set).clone())) {
                Some(raw) => raw.clone(),
                None => encode(owner, set)?,
            };
            self.add(ChangeAction::Delete, owner, raw)?;
        }
        for (owner, set) in new {
            self.add(ChangeAction::Create, owner, encode(owner, set)?)?;
        }
        Ok(())
    }

    fn add(&mut self, action: ChangeAction, owner: &OwnerName, raw: ResourceRecordSet) -> Result<(), String> {
        self.size = self.size.plus(Size::of(&raw));
        let change = RawChange::builder().action(action).resource_record_set(raw).build();
        self.changes.push(change.map_err(|error| error.to_string())?);
        if !self.names.contains(owner) {
            self.names.push(owner.clone());
        }
        Ok(())
    }
}

impl<'a> Preconditions<'a> {
    /// Selects the preconditions at each name that changes. `before` and `after` are results of [`unfold`].
    fn new(
        registry: &TxtRegistry,
        apex: &OwnerName,
        before: &[Group],
        after: &'a [Group],
        step: &'a MarkStep,
        is_leased: bool,
    ) -> Self {
        let mut all = Self::default();
        for new in after {
            let Some(old) = group_at(before, new.owner()).filter(|old| *old != new) else { continue };
            let unchanged: Vec<_> = named_sets(new).filter(|(_, set)| old.sets().contains(set)).collect();
            if is_leased
                && let Some(few) = Self::of_lease_holder(registry, apex, old, new, step)
                && few.sets.len() + few.marks.len() < unchanged.len()
            {
                all.sets.extend(few.sets);
                all.marks.extend(few.marks);
            } else {
                all.sets.extend(unchanged);
            }
        }
        all
    }

    /// Selects the preconditions that a lease holder needs at one name; `None` if it must replace all sets.
    ///
    /// For each changed type, the request must create at least one set, so that the type is not left empty if another
    /// writer has deleted the other sets. It must also delete at least one ownership record, which fails if mcdns no
    /// longer owns the type.
    fn of_lease_holder(
        registry: &TxtRegistry,
        apex: &OwnerName,
        before: &Group,
        after: &'a Group,
        step: &'a MarkStep,
    ) -> Option<Self> {
        let types = |group: &Group| group.sets().iter().map(|set| set.record_type).collect_btree::<BTreeSet<_>>();
        if types(before) != types(after) {
            return None;
        }
        let mut needed = Self::default();
        for changed in types(after).into_iter().filter(|one| !before.sets_of(*one).eq(after.sets_of(*one))) {
            if after.sets_of(changed).all(|set| before.sets().contains(set)) {
                needed.sets.push((after.owner(), after.sets_of(changed).next()?));
            }
            let marks = registry.marks(apex, &before.filtered(|set| set.record_type == changed)).ok()?;
            let is_of_type = |mark: &Mark| {
                marks.iter().any(|one| one.owner == mark.owner && one.set.identifier == mark.set.identifier)
            };
            if !step.remove.iter().any(is_of_type) {
                let mark = step.keep.iter().find(|mark| is_of_type(mark)).map(|mark| (&mark.owner, &mark.set))?;
                if !needed.marks.contains(&mark) {
                    needed.marks.push(mark);
                }
            }
        }
        Some(needed)
    }

    /// Returns the sets of a group that are preconditions, or that the other side of the change lacks.
    fn sets_to_send(&self, group: &'a Group, other_side: &[Group]) -> Vec<NamedSet<'a>> {
        let other_sets = group_at(other_side, group.owner()).map_or_default(Group::sets);
        named_sets(group)
            .filter(|&(owner, set)| !other_sets.contains(set) || self.sets.contains(&(owner, set)))
            .collect()
    }
}

fn group_at<'a>(groups: &'a [Group], owner: &OwnerName) -> Option<&'a Group> {
    groups.iter().find(|group| group.owner() == owner)
}

fn named_sets(group: &Group) -> impl Iterator<Item = NamedSet<'_>> {
    group.sets().iter().map(|set| (group.owner(), set))
}

/// Packs changes into requests, first fit. Their order within a request is preserved.
pub(crate) fn pack(parts: Vec<NameChange>, limits: Limits) -> Vec<Vec<NameChange>> {
    /// Number of requests that are checked for room. Older ones are too full to be worth it.
    const OPEN: usize = 16;
    let mut requests: Vec<(Size, Vec<NameChange>)> = Vec::new();
    for part in parts {
        let from = requests.len().saturating_sub(OPEN);
        let room = requests[from..].iter_mut().find(|(size, _)| size.plus(part.size).fits(limits));
        match room {
            Some((size, parts)) => {
                *size = size.plus(part.size);
                parts.push(part);
            }
            None => requests.push((part.size, vec![part])),
        }
    }
    requests.into_iter().map(|(_, parts)| parts).collect()
}

/// Flattens the changes of several names into the order that the API needs: deletions first.
pub(crate) fn changes(parts: &[NameChange]) -> Vec<RawChange> {
    let of = |action: ChangeAction| {
        let all = parts.iter().flat_map(|part| &part.changes);
        all.filter(move |change| change.action == action).cloned()
    };
    of(ChangeAction::Delete).chain(of(ChangeAction::Create)).collect()
}

/// An upper bound on the tokens that a change costs. A lease holder may need fewer.
pub(crate) fn cost(registry: &TxtRegistry, apex: &OwnerName, change: &Change) -> Result<usize, String> {
    let mut before = change.before().cloned();
    let old = unfolded(before.as_ref().map(|before| &before.group))?;
    let new = unfolded(change.after())?;
    // In a simulation, the old state was not read from Route 53 and lacks ownership records. Assume those that mcdns
    // would have written.
    if let Some(before) = before.as_mut().filter(|one| one.ownership == Ownership::Ours && one.marks.is_empty()) {
        before.marks = mark_step(registry, apex, None, &old)?.write;
    }
    let step = mark_step(registry, apex, before.as_ref(), &new)?;
    let changed = old.iter().chain(&new).filter(|group| !(old.contains(group) && new.contains(group)));
    let sets: usize = changed.map(|group| group.sets().len()).sum();
    Ok(sets + step.write.len() + before.map_or(0, |before| before.marks.len()) - step.keep.len())
}

/// Like [`unfold`], but returns no groups for a name that does not exist.
fn unfolded(group: Option<&Group>) -> Result<Vec<Group>, String> {
    group.map(unfold).transpose().map(Option::unwrap_or_default)
}

/// The change tokens of a request.
pub(crate) fn tokens(changes: &[RawChange]) -> u32 {
    u32::try_from(changes.len()).unwrap_or(u32::MAX)
}

/// Deletes and recreates a stored set, which changes nothing.
pub(crate) fn replacement(set: &ResourceRecordSet) -> Vec<RawChange> {
    let change = |action| RawChange::builder().action(action).resource_record_set(set.clone()).build();
    [ChangeAction::Delete, ChangeAction::Create].into_iter().filter_map(|action| change(action).ok()).collect()
}

/// The changes to the ownership records of a name and of its helper names, which hold the inner levels of nested
/// routing. `after` is the result of [`unfold`].
fn mark_step(
    registry: &TxtRegistry,
    apex: &OwnerName,
    before: Option<&CurrentName>,
    after: &[Group],
) -> Result<MarkStep, String> {
    let mut step = registry.step(apex, before, after.last()).map_err(|refusal| refusal.why)?;
    for helper in after.iter().rev().skip(1) {
        let left = CurrentName { marks: step.remove, ..CurrentName::new(helper.clone(), Ownership::Ours) };
        let more = registry.step(apex, Some(&left), Some(helper)).map_err(|refusal| refusal.why)?;
        step.write.extend(more.write);
        step.keep.extend(more.keep);
        step.remove = more.remove;
    }
    Ok(step)
}

/// What the name holds after the change.
fn current_name(change: &Change, context: &ZoneContext<'_>, marks: Vec<Mark>) -> Option<CurrentName> {
    let foreign_sets: Vec<(RecordSet, Ownership)> = match change.before() {
        Some(before) => before.beside.iter().map(|beside| (beside.set.clone(), beside.ownership.clone())).collect(),
        None => context.foreign_sets.to_vec(),
    };
    let owned = change.after().into_iter().flat_map(Group::sets).map(|set| (set.clone(), Ownership::Ours));
    let all: Vec<_> = owned.chain(foreign_sets).collect();
    if all.is_empty() {
        return None;
    }
    let former =
        change.before().and_then(|before| before.beside.iter().find_map(|one| before.former_owner(&one.ownership)));
    Some(CurrentName { marks, former: former.map(str::to_owned), ..CurrentName::of_sets(change.owner().clone(), all) })
}

#[cfg(test)]
mod tests;
