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
//! Each DELETE and CREATE costs one *token* of Route 53's rate limit on record changes. Still, a name's unchanged sets
//! are normally deleted and recreated too, so that a former leader's request fails if the new leader has changed any of
//! them. Unchanged TXT ownership records (marks) are not sent, so a change of owner alone is noticed only at the next
//! full read of the zone.
//!
//! With linked sites, each request also replaces the *publishing lease*, a TXT record that says which site may write.
//! That already makes a former holder's request fail. A few [`precondition_sets`] are then enough.

use std::collections::{BTreeMap, BTreeSet};

use aws_sdk_route53::types::{Change as RawChange, ChangeAction, ResourceRecordSet};
use mcdns_dns::OwnerName;
use mcdns_model::collections::{CollectBTree as _, SortedMap};
use mcdns_plan::{Change, CurrentName, Group, Mark, Ownership, RecordSet};
use mcdns_publish::ownership::{MarkStep, TxtRegistry};

use crate::{
    checks::MANAGED_CHECK,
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
        let (before, after) = (change.before(), change.after());
        let (old_groups, new_groups) = (unfolded(before.map(|before| &before.group))?, unfolded(after)?);
        let step = mark_step(registry, apex, before, &new_groups)?;
        let mut deleted: Vec<(&OwnerName, &RecordSet)> = Vec::new();
        let mut new: Vec<(&OwnerName, &RecordSet)> = Vec::new();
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
        if context.is_leased
            && let ([old], [wanted]) = (&old_groups[..], &new_groups[..])
            && let Some(same) = precondition_sets(registry, apex, old, wanted, &step)
        {
            let (mut deleted, mut new) = ([&deleted[..], &same].concat(), [&new[..], &same].concat());
            sets(&old_groups, &new_groups, false, &mut deleted, &mut new);
            part.fill(&deleted, &new, context)?;
            if part.size.fits(limits) {
                return Ok(part);
            }
        }
        // First try to replace all sets, so that Route 53 verifies them all. If that request is too large, replace only
        // the sets that differ.
        for replace_all in [true, false] {
            let (mut deleted, mut new) = (deleted.clone(), new.clone());
            sets(&old_groups, &new_groups, replace_all, &mut deleted, &mut new);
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
        deleted: &[(&OwnerName, &RecordSet)],
        new: &[(&OwnerName, &RecordSet)],
        context: &ZoneContext<'_>,
    ) -> Result<(), String> {
        let encode = |owner: &OwnerName, set: &RecordSet| {
            let mut raw = encode(owner, set)?;
            let managed = set.properties.get(MANAGED_CHECK).and_then(|description| context.checks.get(description));
            raw.health_check_id = managed.cloned().or(raw.health_check_id);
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

/// An upper bound on the tokens that a change costs. It assumes that all of the name's sets are replaced.
pub(crate) fn cost(registry: &TxtRegistry, apex: &OwnerName, change: &Change) -> Result<usize, String> {
    let mut before = change.before().cloned();
    let (old, new) = (unfolded(before.as_ref().map(|before| &before.group))?, unfolded(change.after())?);
    // In a simulation, the old state was not read from Route 53 and lacks ownership records. Assume those that mcdns
    // would have written.
    if let Some(before) = before.as_mut().filter(|one| one.ownership == Ownership::Ours && one.marks.is_empty()) {
        before.marks = mark_step(registry, apex, None, &old)?.write;
    }
    let step = mark_step(registry, apex, before.as_ref(), &new)?;
    let sets = if old == new { 0 } else { old.iter().chain(&new).map(|group| group.sets().len()).sum() };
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

/// Selects unchanged sets that a lease holder deletes and recreates as preconditions. Returns `None` if replacing all
/// sets costs no more.
///
/// For each changed type, the request must create at least one set, so that the type is not left empty if another
/// writer has deleted the other sets. It must also delete at least one ownership record, which fails if mcdns no longer
/// owns the type.
fn precondition_sets<'a>(
    registry: &TxtRegistry,
    apex: &OwnerName,
    before: &Group,
    after: &'a Group,
    step: &'a MarkStep,
) -> Option<Vec<(&'a OwnerName, &'a RecordSet)>> {
    let types = |group: &Group| group.sets().iter().map(|set| set.record_type).collect_btree::<BTreeSet<_>>();
    if types(before) != types(after) {
        return None;
    }
    let mut same = Vec::new();
    for changed in types(after).into_iter().filter(|one| !before.sets_of(*one).eq(after.sets_of(*one))) {
        if after.sets_of(changed).all(|set| before.sets().contains(set)) {
            same.push((after.owner(), after.sets_of(changed).next()?));
        }
        let marks = registry.marks(apex, &before.filtered(|set| set.record_type == changed)).ok()?;
        let is_of_type =
            |mark: &Mark| marks.iter().any(|one| one.owner == mark.owner && one.set.identifier == mark.set.identifier);
        if !step.remove.iter().any(is_of_type) {
            let mark = step.keep.iter().find(|mark| is_of_type(mark)).map(|mark| (&mark.owner, &mark.set))?;
            if !same.contains(&mark) {
                same.push(mark);
            }
        }
    }
    (same.len() < after.sets().iter().filter(|set| before.sets().contains(set)).count()).then_some(same)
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
    let mut step = registry.step(apex, before, after.last()).map_err(|why| why.0)?;
    for helper in after.iter().rev().skip(1) {
        let left = CurrentName { marks: step.remove, ..CurrentName::new(helper.clone(), Ownership::Ours) };
        let more = registry.step(apex, Some(&left), Some(helper)).map_err(|why| why.0)?;
        step.write.extend(more.write);
        step.keep.extend(more.keep);
        step.remove = more.remove;
    }
    Ok(step)
}

/// Collects the sets to delete and create at a name and its helper names. An alias is deleted before its target, and
/// created after it.
fn sets<'a>(
    before: &'a [Group],
    after: &'a [Group],
    replace_all: bool,
    deleted: &mut Vec<(&'a OwnerName, &'a RecordSet)>,
    new: &mut Vec<(&'a OwnerName, &'a RecordSet)>,
) {
    // If only ownership records are written, the sets stay.
    if before == after {
        return;
    }
    let is_flat = before.len() <= 1 && after.len() <= 1;
    let differing = |group: &'a Group, other: &'a [Group]| {
        let stays = move |set| !replace_all && is_flat && other.iter().any(|other| other.sets().contains(set));
        group.sets().iter().filter(move |set| !stays(*set)).map(|set| (group.owner(), set))
    };
    deleted.extend(before.iter().rev().flat_map(|group| differing(group, after)));
    new.extend(after.iter().flat_map(|group| differing(group, before)));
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
