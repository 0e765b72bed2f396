//! The publishers' deletion guard: holds back changes that would leave too many names at a provider without an answer.
//!
//! ```text
//!   plan ─► which names lose their last address? ─► counted by cause, over ten minutes ─► too many ─► held
//!                                                                                      └─ fine ────► applied
//! ```
//!
//! A *loss* is a name that is deleted, or that no longer resolves to an address. CNAMEs that point to it are lost too,
//! although they do not change. A failover is not a loss: the name gets other addresses, or a CNAME to a name that has
//! some. Losses are added up per cause, such as one cluster, over a *window* of ten minutes by default, so that a
//! slowly failing source is noticed, and unrelated deletions do not count towards the same threshold. The names of a
//! single Service are not held for their number, but count together with any other loss.
//!
//! Taking over a name from a previous writer is always held if it would delete records or routing settings that mcdns
//! does not replace.
//!
//! Only the losses are held; the rest of the plan, and the plans of other zones, are applied. An operator releases held
//! changes with their checksum, which works once. If more is lost meanwhile, the checksum differs.

mod one_service;

use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::{
    Timestamp,
    collections::{CollectBTree as _, SortedMap},
};

use self::one_service::is_one_service;
use super::{Change, Content, CurrentZone, Group, HeldWhy, Ownership, Plan, RecordSet, takeover::discarded};

/// The thresholds of the guard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GuardOptions {
    /// Losses of more than this share of the names of a zone are held, in percent. octoDNS uses 30.
    pub percent: usize,
    /// Zones with fewer names are not guarded. octoDNS uses 10.
    pub from: usize,
    /// Time for which losses are counted, in seconds.
    pub window: i64,
}

/// The guard's state for one zone of one publisher.
#[derive(Debug, Clone, Default)]
pub struct Guard {
    options: GuardOptions,
    lost: VecDeque<Loss>,
    released: BTreeSet<String>,
    used: BTreeSet<String>,
    /// The checksums that the last check consumed.
    just_used: Vec<String>,
}

#[derive(Debug, Clone)]
struct Loss {
    at: Timestamp,
    cause: String,
    /// The records that the name had.
    group: Arc<Group>,
}

/// The context in which the guard checks a plan.
#[derive(Clone, Copy)]
pub struct World<'a> {
    /// The zone as it was when the plan was made.
    pub current: &'a CurrentZone,
    /// Why a name changes; equal texts mean the same cause.
    pub cause: &'a dyn Fn(&OwnerName) -> String,
    /// False if mcdns has no such zone, as after its Domain was deleted, so that every name would be deleted.
    pub zone_known: bool,
}

impl Default for GuardOptions {
    fn default() -> Self {
        Self { percent: 30, from: 10, window: 600 }
    }
}

impl Guard {
    /// A guard without any history.
    pub fn new(options: GuardOptions) -> Self {
        Self { options, ..Self::default() }
    }

    /// Releases the changes that are held with this checksum. It works only once.
    pub fn release(&mut self, checksum: &str) {
        if !self.used.contains(checksum) {
            self.released.insert(checksum.to_owned());
        }
    }

    /// Cancels a release that has not been used.
    pub fn withdraw(&mut self, checksum: &str) {
        self.released.remove(checksum);
    }

    /// Records whether any change of the last checked plan was applied. If none was, the checksums that released its
    /// changes stay valid.
    pub fn carried_out(&mut self, any: bool) {
        for checksum in std::mem::take(&mut self.just_used).into_iter().filter(|_| !any) {
            self.used.remove(&checksum);
            self.released.insert(checksum);
        }
    }

    /// Marks a checksum as used, because its changes are being applied without a check: it releases nothing any more.
    pub fn use_up(&mut self, checksum: String) {
        self.released.remove(&checksum);
        self.used.insert(checksum);
    }

    /// Stops counting the earlier losses of a released hold's cause. The operator has seen them as part of that hold.
    #[doc(hidden)]
    pub fn forget_losses(&mut self, released: &HeldWhy) {
        if let HeldWhy::Loss { cause, .. } = released {
            self.lost.retain(|loss| loss.cause != *cause);
        }
    }

    /// Moves unsafe changes to [`Plan::held`]. The remaining changes count as applied.
    pub fn check(&mut self, plan: Plan, context: World<'_>, now: Timestamp) -> Plan {
        self.check_new(plan, context, now, &|_| false, SortedMap::new())
    }

    /// Like [`Guard::check`], for a publisher with a backlog. Changes for which `is_queued` is true have passed an
    /// earlier check, so they are neither held nor counted again. `why` lists additional names to hold, with the
    /// reasons.
    #[doc(hidden)]
    pub fn check_new(
        &mut self,
        plan: Plan,
        context: World<'_>,
        now: Timestamp,
        is_queued: &dyn Fn(&Change) -> bool,
        mut why: SortedMap<OwnerName, HeldWhy>,
    ) -> Plan {
        let queued: BTreeSet<_> =
            plan.changes.iter().filter(|change| is_queued(change)).map(Change::owner).collect_btree();
        self.just_used.clear();
        let window = now.plus_seconds(-self.options.window);
        self.lost.retain(|loss| loss.at > window);
        let after = PlannedZone::of(&plan, context.current);
        let mut losses = after.losses(&plan, context.current);
        why.extend(plan.changes.iter().filter_map(|change| takeover_hold(change, context.current)));
        losses.retain(|(_, by)| !why.contains_key(*by) && !queued.contains(by));
        let is_restored = |owner: &OwnerName| after.changed.contains_key(owner) && after.answers(owner);
        self.lost.retain(|loss| !is_restored(loss.group.owner()));
        let published = |owner: &OwnerName| context.current.names.get(owner).map(|existing| &existing.group);
        let owned = if losses.is_empty() { 0 } else { context.current.ours().count() };
        // Each lost name is attributed to the cause of the change that breaks it.
        let mut by_cause: SortedMap<String, BTreeSet<&OwnerName>> = SortedMap::new();
        for (lost, by) in &losses {
            by_cause.entry((context.cause)(by)).or_default().insert(lost);
        }
        for (cause, lost) in &by_cause {
            let earlier = self.lost.iter().filter(|loss| loss.cause == *cause).map(|loss| &*loss.group);
            let groups = earlier.chain(lost.iter().filter_map(|owner| published(owner)));
            let all: SortedMap<&OwnerName, &Group> = groups.map(|group| (group.owner(), group)).collect();
            let names = all.len();
            let of = owned + self.count_deleted(context.current);
            let too_many = of >= self.options.from && names * 100 > self.options.percent * of;
            let reason = if !context.zone_known {
                HeldWhy::TurnedEmpty { of: owned }
            } else if too_many && !is_one_service(&plan.zone, all.values().copied()) {
                HeldWhy::Loss { cause: cause.clone(), names, of }
            } else {
                continue;
            };
            let changes = losses.iter().filter(|(_, by)| (context.cause)(by) == *cause);
            why.extend(changes.map(|(_, by)| ((*by).clone(), reason.clone())));
        }
        if let Some(apex) = plan.changes.iter().find(|change| *change.owner() == plan.zone && changes_authority(change))
        {
            why.insert(apex.owner().clone(), HeldWhy::ApexChange);
        }
        why.retain(|owner, _| !queued.contains(owner));
        let by_reason = self.held(&plan, &why);
        let held: BTreeSet<&OwnerName> =
            by_reason.iter().flat_map(|(_, changes)| changes).map(Change::owner).collect_btree();
        for (lost, by) in &losses {
            if !held.contains(by)
                && !why.contains_key(*by)
                && let Some(group) = published(lost)
            {
                self.lost.push_back(Loss { at: now, cause: (context.cause)(by), group: Arc::new(group.clone()) });
            }
        }
        if by_reason.is_empty() {
            return plan;
        }
        let kept = plan.changes.iter().filter(|change| !held.contains(change.owner())).cloned().collect();
        drop(held);
        plan.with_held(kept, by_reason)
    }

    /// Held changes by reason, without those that are released now.
    fn held(&mut self, plan: &Plan, why: &SortedMap<OwnerName, HeldWhy>) -> Vec<(HeldWhy, Vec<Change>)> {
        let mut by_reason: SortedMap<&HeldWhy, Vec<Change>> = SortedMap::new();
        for change in &plan.changes {
            if let Some(reason) = why.get(change.owner()) {
                by_reason.entry(reason).or_default().push(change.clone());
            }
        }
        let mut held = Vec::new();
        for (reason, changes) in by_reason {
            let part = Plan::new(&plan.publisher, plan.zone.clone(), changes, Vec::new());
            if self.released.remove(&part.checksum) {
                self.used.insert(part.checksum.clone());
                self.just_used.push(part.checksum);
                self.forget_losses(reason);
            } else {
                held.push((reason.clone(), part.changes));
            }
        }
        held
    }

    /// Number of names that were lost within the window and are still gone.
    fn count_deleted(&self, current: &CurrentZone) -> usize {
        let names: BTreeSet<&OwnerName> = self.lost.iter().map(|loss| loss.group.owner()).collect_btree();
        names.into_iter().filter(|name| !current.names.contains_key(*name)).count()
    }
}

/// The zone as it would be after the plan.
struct PlannedZone<'a> {
    changed: SortedMap<&'a OwnerName, Option<&'a Group>>,
    current: &'a CurrentZone,
}

impl<'a> PlannedZone<'a> {
    fn of(plan: &'a Plan, current: &'a CurrentZone) -> Self {
        let changed = plan.changes.iter().map(|change| (change.owner(), change.after()));
        Self { changed: changed.collect(), current }
    }

    fn group(&self, owner: &OwnerName) -> Option<&Group> {
        match self.changed.get(owner) {
            Some(group) => *group,
            None => self.current.names.get(owner).map(|existing| &existing.group),
        }
    }

    /// True if the name exists and, if it is an alias within the zone, its chain ends at existing records.
    fn answers(&self, owner: &OwnerName) -> bool {
        answers(owner, &|owner| self.group(owner), self.current)
    }

    /// Names that are lost, each with the name whose change causes it.
    fn losses(&self, plan: &'a Plan, current: &'a CurrentZone) -> Vec<(&'a OwnerName, &'a OwnerName)> {
        let is_owned = |change: &&Change| {
            change.before().is_some_and(|before| before.ownership == Ownership::Ours && !before.group.is_empty())
        };
        let before = |owner: &OwnerName| current.names.get(owner).map(|existing| &existing.group);
        let answered = |owner: &OwnerName| answers(owner, &|owner| before(owner), current);
        let direct: Vec<&OwnerName> = plan
            .changes
            .iter()
            .filter(is_owned)
            .filter(|change| match (change.before(), change.after()) {
                (Some(_), None) => true,
                // Changes between types without an address are not losses.
                (Some(old), Some(new)) => {
                    has_address_or_cname(&old.group)
                        && (!has_address_or_cname(new) || answered(change.owner()) && !self.answers(change.owner()))
                }
                _ => false,
            })
            .map(Change::owner)
            .collect();
        if direct.is_empty() {
            return Vec::new();
        }
        let mut aliases: SortedMap<OwnerName, Vec<&OwnerName>> = SortedMap::new();
        for (owner, existing) in current.names.iter().filter(|(_, existing)| existing.ownership == Ownership::Ours) {
            if let Some(target) = existing.group.cname() {
                aliases.entry(target).or_default().push(owner);
            }
        }
        let mut lost: SortedMap<&OwnerName, &OwnerName> = direct.iter().map(|owner| (*owner, *owner)).collect();
        let mut open = direct;
        while let Some(owner) = open.pop() {
            let by = lost[owner];
            for &alias in aliases.get(owner).into_iter().flatten() {
                if !lost.contains_key(alias) && answered(alias) && !self.answers(alias) {
                    lost.insert(alias, by);
                    open.push(alias);
                }
            }
        }
        lost.into_iter().collect()
    }
}

/// True if clients find an address here, directly or through an alias.
fn has_address_or_cname(group: &Group) -> bool {
    group.has_address() || group.cname().is_some()
}

/// Whether a name resolves: its CNAME chain, if any, ends at existing records or leaves the zone.
fn answers<'g>(owner: &OwnerName, group: &dyn Fn(&OwnerName) -> Option<&'g Group>, zone: &CurrentZone) -> bool {
    /// Resolvers do not follow longer CNAME chains.
    const MAX_CHAIN: usize = 16;
    let mut owner = owner.clone();
    for step in 0..MAX_CHAIN {
        match group(&owner).filter(|group| !group.is_empty()) {
            Some(found) => match found.cname() {
                Some(target) => owner = target,
                None => return true,
            },
            // A CNAME target outside the zone is assumed to resolve.
            None => return step > 0 && !zone.names.contains_key(&owner) && !is_inside(&owner, zone),
        }
    }
    false
}

/// True if a name is at or below the zone's apex.
fn is_inside(owner: &OwnerName, zone: &CurrentZone) -> bool {
    zone.apex().is_some_and(|apex| owner.is_at_or_below(apex))
}

/// Returns the name and the reason to hold it, if the change would destroy records or routing of a previous writer.
fn takeover_hold(change: &Change, current: &CurrentZone) -> Option<(OwnerName, HeldWhy)> {
    let (_, owner) = discarded(current.names.get(change.owner())?, change).next()?;
    Some((change.owner().clone(), HeldWhy::FormerOwner { owner: owner.to_owned() }))
}

/// True if existing NS or SOA records of the apex change; a change of the serial alone does not count.
fn changes_authority(change: &Change) -> bool {
    let Some(before) = change.before().filter(|before| before.ownership == Ownership::Ours) else { return false };
    let side =
        |group: Option<&Group>, record_type| group.and_then(|group| group.sets_of(record_type).next().map(authority));
    [RecordType::NS, RecordType::SOA].into_iter().any(|record_type| {
        let before = side(Some(&before.group), record_type);
        before.is_some() && before != side(change.after(), record_type)
    })
}

/// The data of a set, a SOA without its serial.
fn authority(set: &RecordSet) -> Vec<Vec<u8>> {
    let Content::Data(data) = &set.content else { return Vec::new() };
    let plain = |data: &[u8]| {
        // SOA RDATA ends with five 32-bit fields, of which the serial is the first.
        match data.len().checked_sub(20).filter(|_| set.record_type == RecordType::SOA) {
            Some(serial) => [&data[..serial], &data[serial + 4..]].concat(),
            None => data.to_vec(),
        }
    };
    data.iter().map(|data| plain(data)).collect()
}

#[cfg(test)]
mod tests;
