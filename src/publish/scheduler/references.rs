//! Keeps CNAMEs and aliases within a zone from dangling between batches.
//!
//! A new reference waits for its target, and a target stays until the references to it are gone. Both are checked
//! against the provider's cached records (`current`) when a change is picked, because a batch may be applied only in
//! part. A change waits only for a name that is *unfinished*: its change is queued, was refused by the provider, is
//! held, or was skipped by the last plan. Waiting for any other name would not help, because the reference dangles in
//! the desired records too.
//!
//! A *level* is the global, regional or availability zone name of a service. An *interim change* is a reduced change
//! that removes failed targets from a name while its full change has to wait.

use std::collections::HashSet;

use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::{
    Change, Content, CurrentName, CurrentZone, Group, Ownership, RecordSet, SkipReason, active_targets, level,
};

use super::{
    ZoneState,
    queue::{ChangeState, Queue},
};
use crate::{
    delegation::is_cut,
    records::{addresses, answers_address_queries, is_removal, name_servers, new_references, reference_target},
};

/// The longest chain that is followed. Resolvers give up on longer ones.
const MAX_CHAIN: usize = 16;

/// Finds the dependencies between changes while a batch is picked.
pub(super) struct References<'a> {
    pub(super) state: ZoneState<'a>,
    pub(super) queue: &'a Queue,
    pub(super) current: &'a CurrentZone,
    pub(super) held: &'a HashSet<OwnerName>,
}

impl<'a> References<'a> {
    /// Returns the name that this change must wait for, if any.
    pub(super) fn blocker(&self, change: &Change) -> Option<OwnerName> {
        // NS records and glue are ordered by `delegation_blocker`. A new CNAME or alias below a cut follows the
        // ordinary rules.
        if let Some(cut) = self.cut_above(change.owner()).filter(|_| new_references(change).next().is_none()) {
            return self.delegation_blocker(cut, change);
        }
        if is_removal(change) {
            return self.unfinished_referrer(change.owner());
        }
        new_references(change).find_map(|set| {
            [false, true].into_iter().find_map(|with_batch| self.check_chain(change, set, with_batch).err().flatten())
        })
    }

    /// The managed zone cut at or above `name`, if the cut may have NS records now or after the queued change of
    /// `name`.
    fn cut_above(&self, name: &OwnerName) -> Option<&OwnerName> {
        let cut = self.state.zone.cuts.above(name)?;
        let queued = self.queue.get(cut).and_then(|entry| entry.change.after());
        let is_written = queued.is_some_and(|after| after.set(RecordType::NS, None).is_some());
        (is_cut(self.current, cut) || is_written && (name == cut || self.state.cache.invalidated().contains(cut)))
            .then_some(cut)
    }

    /// Returns the name that a change at or below a zone cut must wait for. NS records wait for their glue, and the
    /// removal of records that are still needed waits for the NS records.
    fn delegation_blocker(&self, cut: &OwnerName, change: &Change) -> Option<OwnerName> {
        if change.owner() == cut {
            return self.unfinished_glue(cut, change);
        }
        let must_wait = leaves_no_address(change) && self.is_needed_at_cut(cut, change.owner());
        must_wait.then(|| cut.clone())
    }

    /// Returns a name server below the cut that the new NS records list, and whose own change is unfinished.
    fn unfinished_glue(&self, cut: &OwnerName, change: &Change) -> Option<OwnerName> {
        let servers = name_servers(change.after()?.sets());
        servers.into_iter().find(|server| server.is_below(cut) && self.is_changing(server))
    }

    /// Whether resolvers may still need a name below a cut: the cut has no NS records yet, they list the name, or their
    /// change is unfinished.
    fn is_needed_at_cut(&self, cut: &OwnerName, name: &OwnerName) -> bool {
        let servers = name_servers(self.sets(cut));
        servers.is_empty() || servers.contains(name) || self.is_changing(cut)
    }

    /// Checks that a reference resolves, either now or, if `with_batch`, after the current batch. If it dangles, the
    /// error has the first unfinished name in the chain, if any.
    fn check_chain(&self, change: &Change, from: &RecordSet, with_batch: bool) -> Result<(), Option<OwnerName>> {
        let (mut next, mut unfinished) = (reference_target(from), None);
        for _ in 0..MAX_CHAIN {
            let Some(name) = next.filter(|name| name.is_at_or_below(&self.state.zone.apex)) else { return Ok(()) };
            if self.cut_above(&name).is_some() {
                return Ok(());
            }
            if name == *change.owner() {
                break;
            }
            let entry = self.queue.get(&name);
            let sets: Vec<_> = match entry.filter(|entry| with_batch && entry.state == ChangeState::Picked) {
                Some(entry) => entry.change.after().into_iter().flat_map(Group::sets).collect(),
                None => self.sets(&name).collect(),
            };
            // The plan may skip some records of the target permanently. Do not wait for those if the target already
            // answers address queries, or if it has any record and the referring name is new and would stay NXDOMAIN.
            let is_enough = sets.iter().any(|set| answers_address_queries(set) || change.before().is_none());
            if self.is_changing(&name) || !is_enough && self.is_skipped(&name) {
                unfinished.get_or_insert_with(|| name.clone());
            }
            let answers = |set: &&RecordSet| {
                [from.record_type, RecordType::CNAME].contains(&set.record_type)
                    || from.record_type == RecordType::CNAME && answers_address_queries(set)
            };
            let Some(set) = sets.into_iter().find(answers).filter(|_| !self.may_be_applied(&name)) else { break };
            next = reference_target(set);
        }
        Err(unfinished)
    }

    /// Returns an unfinished name whose chain of CNAMEs or aliases passes through `owner`.
    fn unfinished_referrer(&self, owner: &OwnerName) -> Option<OwnerName> {
        let (mut to_visit, mut seen, mut found) = (vec![owner], HashSet::new(), None);
        while let Some(name) = to_visit.pop() {
            for referrer in self.state.cache.referrers(name) {
                let refers = self.sets(referrer).filter_map(reference_target).any(|one| one == *name);
                if referrer == owner {
                    // Names in a loop do not resolve anyway, and would wait for each other forever.
                    if refers && name != owner && !self.may_be_applied(name) {
                        return None;
                    }
                } else if (refers || self.may_be_applied(referrer)) && seen.insert(referrer) {
                    // A skipped name blocks the removal only if it is waiting for complete data (`Unsettled`). Other
                    // skip reasons may be permanent, and would keep the addresses of a deleted Service published.
                    let is_unsettled = self.skip_reasons(referrer).any(|why| matches!(why, SkipReason::Unsettled(_)));
                    found = found.or((self.is_changing(referrer) || is_unsettled).then_some(referrer));
                    to_visit.push(referrer);
                }
            }
        }
        found.cloned()
    }

    /// Returns an interim change that removes unwanted targets from a name while its full change has to wait.
    pub(super) fn interim_change(&self, change: &Change) -> Option<Change> {
        if self.state.zone.cuts.above(change.owner()).is_some() {
            return None;
        }
        let before = change.before().filter(|one| one.ownership == Ownership::Ours && one.former.is_none())?;
        let after = self
            .fallback_to_global(change)
            .or_else(|| self.without_unwanted_targets(&before.group, change.after()?))?;
        let reason = format!("{}; the rest of the change waits", change.reason());
        (after != before.group).then(|| Change::Replace { before: before.clone(), after, reason })
    }

    /// Points the CNAME of a level without addresses directly at the global name instead of the next wider level, if
    /// that resolves.
    fn fallback_to_global(&self, change: &Change) -> Option<Group> {
        let [set] = change.after()?.sets() else { return None };
        let (_, global) = level(&self.state.zone.apex, change.owner())?;
        let (_, target_global) = level(&self.state.zone.apex, &reference_target(set)?)?;
        let set = RecordSet { content: Content::Data([global.as_wire().into()].into()), ..set.clone() };
        let is_usable = target_global == global
            && self.queue.get(&global).is_none_or(|entry| !is_removal(&entry.change))
            && set.record_type == RecordType::CNAME
            && [false, true].into_iter().all(|with_batch| self.check_chain(change, &set, with_batch).is_ok());
        is_usable.then(|| Group::new(change.owner().clone(), [set]))
    }

    /// The published sets without unwanted targets, if every client still gets an answer.
    fn without_unwanted_targets(&self, before: &Group, after: &Group) -> Option<Group> {
        let (active, wanted) = (active_targets(before), active_targets(after));
        let remaining =
            self.state.zone.filter_targets(before, |target| wanted.contains(target) || !active.contains(target));
        let has = |group: &Group, set: &RecordSet| group.set(set.record_type, set.identifier.as_deref()).is_some();
        // Only a weighted set can be removed, because the other sets of its type take over its clients.
        let is_covered = |set: &RecordSet| {
            let is_peer = |other: &RecordSet| {
                other.weight().is_some_and(|weight| weight != "0")
                    && other.properties.get("mcdns/at") == set.properties.get("mcdns/at")
            };
            has(&remaining, set) || remaining.sets_of(set.record_type).any(is_peer)
        };
        before.sets().iter().all(is_covered).then_some(remaining)
    }

    fn sets(&self, name: &OwnerName) -> impl Iterator<Item = &'a RecordSet> + use<'a> {
        self.current.names.get(name).into_iter().flat_map(CurrentName::all_sets).map(|(set, _)| set)
    }

    fn is_changing(&self, name: &OwnerName) -> bool {
        self.queue.get(name).is_some() || self.state.quarantine.refused().contains_key(name) || self.held.contains(name)
    }

    /// Whether the queued change of a name may already have been applied.
    fn may_be_applied(&self, name: &OwnerName) -> bool {
        self.state.cache.invalidated().contains(name) && self.queue.get(name).is_some()
    }

    /// Whether the last plan skipped a name. Delegated and unreadable names do not count, because they have records
    /// that `current` lacks.
    fn is_skipped(&self, name: &OwnerName) -> bool {
        self.skip_reasons(name).any(|why| !why.is_occluded() && !matches!(why, SkipReason::Unreadable(_)))
    }

    fn skip_reasons(&self, name: &OwnerName) -> impl Iterator<Item = &SkipReason> {
        let skipped = &self.state.last_plan.skipped;
        let reasons = skipped[skipped.partition_point(|one| one.owner < *name)..].iter();
        reasons.take_while(move |one| one.owner == *name).map(|one| &one.why)
    }
}

/// Whether a change replaces or deletes existing records, and leaves the name without an address that could be glue.
/// The sets that stay beside the changed ones count too.
fn leaves_no_address(change: &Change) -> bool {
    let Some(before) = change.before() else { return false };
    let written = change.after().into_iter().flat_map(Group::sets);
    let kept = before.beside.iter().map(|beside| &beside.set);
    !before.group.is_empty() && addresses(written.chain(kept)).is_empty()
}
