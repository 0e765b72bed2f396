//! Plans the change of one name at a DNS provider, type by type, from its current state (`CurrentName`) and wanted sets.
//!
//! Other writers may share the name, and an *ownership record* at the provider says who owns each set. A *former owner*
//! is a previous writer, such as external-dns, whose records this installation is configured to take over.
//!
//! A type that cannot or may not change is *frozen*: its existing sets stay, and the other types are planned around
//! them. A, AAAA and CNAME all answer address queries, so they form one *family*; every other type is its own.

use std::collections::BTreeSet;

use mcdns_dns::RecordType;
use mcdns_model::collections::{CollectBTree as _, SortedSet};

use crate::{
    Beside, Change, CurrentName, Group, Ownership, PlanOptions, Policy, RecordSet, SkipReason, group::ADDRESS_TYPES,
    render::difference, takeover::discarded, type_family,
};

/// The inputs for one name, and what has been skipped so far.
#[derive(Clone)]
pub(super) struct NamePlanner<'a> {
    current: &'a CurrentName,
    wanted: &'a Group,
    reason: &'a str,
    options: PlanOptions,
    frozen: BTreeSet<RecordType>,
    pub(super) manages_delegation: bool,
    pub(super) skipped: Vec<SkipReason>,
}

impl<'a> NamePlanner<'a> {
    pub(super) fn new(current: &'a CurrentName, wanted: &'a Group, reason: &'a str, options: PlanOptions) -> Self {
        Self {
            current,
            wanted,
            reason,
            options,
            frozen: BTreeSet::new(),
            manages_delegation: false,
            skipped: Vec::new(),
        }
    }

    pub(super) fn skip(&mut self, why: SkipReason) {
        if !self.skipped.contains(&why) {
            self.skipped.push(why);
        }
    }

    /// Freezes a type that the provider does not support. If no wanted set is left in its family, freezes the family.
    pub(super) fn omit(&mut self, record_type: RecordType) {
        if families(self.wanted).contains(&type_family(record_type)) {
            self.frozen.insert(record_type);
        } else {
            self.freeze_family(record_type);
        }
    }

    /// Keeps existing addresses, and deletes nothing, because the wanted sets may be incomplete.
    pub(super) fn mark_incomplete(&mut self, why: &str) {
        let (existing, wanted) = (families(&self.current.group), families(self.wanted));
        let mut waiting = &existing - &wanted;
        let has_addresses = self.current.all_sets().any(|(set, _)| ADDRESS_TYPES.contains(&set.record_type));
        if has_addresses || !wanted.contains(&RecordType::A) {
            waiting.insert(RecordType::A);
        }
        for family in waiting {
            self.freeze_family(family);
            self.skip(SkipReason::Unsettled(why.to_owned()));
        }
    }

    /// Freezes every wanted family for which `matches` is true.
    pub(super) fn refuse(&mut self, why: &SkipReason, matches: impl Fn(RecordType) -> bool) {
        for family in families(self.wanted).into_iter().filter(|&family| matches(family)) {
            self.freeze_family(family);
            self.skip(why.clone());
        }
    }

    /// Returns the change that the publisher's `policy`, such as `upsert-only`, allows.
    pub(super) fn plan(&mut self) -> Option<Change> {
        let change = self.change()?;
        let change = self.within_policy(change)?;
        // The deletion guard holds any change that discards a previous writer's sets. So that the other types need not
        // wait for an operator, change them first, and leave the contested types to the next plan.
        let contested: Vec<_> = discarded(self.current, &change).map(|(set, _)| set.record_type).collect();
        if contested.is_empty() {
            return Some(change);
        }
        // This installation's A records need not wait for another writer's AAAA records, or the reverse.
        let is_other_family = |kind: &RecordType| {
            self.wanted.has_address() && !is_cname(*kind) && self.wanted.sets_of(*kind).next().is_none()
        };
        let mut uncontested = self.without(contested.iter().copied().filter(|kind| !is_other_family(kind)));
        uncontested.frozen.extend(&contested);
        let Some(rest) = uncontested.change() else { return Some(change) };
        for record_type in contested {
            self.skip(SkipReason::Unsettled(format!(
                "mcdns does not reproduce the previous writer's {record_type} records; the next plan holds that change"
            )));
        }
        Some(rest)
    }

    fn within_policy(&mut self, change: Change) -> Option<Change> {
        let Some(before) = change.before() else { return Some(change) };
        let wanted = change.after().map_or_default(Group::sets);
        let policy = self.options.policy;
        let protected = before.group.sets().iter().map(|set| set.record_type).filter(|&existing| match policy {
            Policy::Sync => false,
            Policy::UpsertOnly => !wanted.iter().any(|set| conflicts(set.record_type, existing)),
            Policy::CreateOnly => true,
        });
        let protected: Vec<RecordType> = protected.collect();
        if protected.is_empty() && (policy == Policy::Sync || !wanted.is_empty()) {
            return Some(change);
        }
        let mut planner = self.without(protected);
        let rest = planner.change().filter(|rest| rest.after().is_some());
        self.frozen = planner.frozen;
        if rest.as_ref().is_none_or(|rest| rest.after() != change.after()) {
            self.skip(SkipReason::Policy(format!("{} ({})", change.verb(), change.reason())));
        }
        rest
    }

    fn without(&self, types: impl IntoIterator<Item = RecordType>) -> Self {
        let mut planner = self.clone();
        for record_type in types {
            planner.freeze_family(record_type);
        }
        planner
    }

    fn freeze_family(&mut self, record_type: RecordType) {
        if ADDRESS_TYPES.contains(&record_type) {
            self.frozen.extend(ADDRESS_TYPES);
        } else {
            self.frozen.insert(record_type);
        }
    }

    /// The wanted types that are not frozen.
    fn active_types(&self) -> BTreeSet<RecordType> {
        self.wanted.sets().iter().map(|set| set.record_type).filter(|one| !self.frozen.contains(one)).collect_btree()
    }

    fn may_replace(&self, ownership: &Ownership) -> bool {
        *ownership == Ownership::Ours
            || self.current.former_owner(ownership).is_some()
            || *ownership == Ownership::Unowned && self.options.adopt
    }

    /// Freezes only the address type that another writer has added, so that the owned type still fails over. Returns
    /// the frozen type, or `None` if there is none or it is taken over.
    fn freeze_foreign_addresses(&mut self) -> Option<RecordType> {
        let foreign_type = self.current.foreign_address_type().filter(|_| self.wanted.has_address())?;
        let mut sets = self
            .current
            .all_sets()
            .filter(|(set, ownership)| {
                set.record_type == foreign_type && self.current.former_owner(ownership).is_none()
            })
            .peekable();
        sets.peek()?;
        if self.wanted.sets_of(foreign_type).next().is_some() {
            let (_, ownership) = sets.find(|(_, ownership)| !self.may_replace(ownership))?;
            self.skip(SkipReason::Unpublishable(format!("{foreign_type}: {}", SkipReason::NotOurs(ownership.clone()))));
        }
        self.frozen.insert(foreign_type);
        Some(foreign_type)
    }

    /// Freezes the wanted types that cannot coexist with the sets that stay.
    fn freeze_blocked(&mut self) {
        let current = self.current;
        // Another writer has an ownership record here but no data. It may be about to write, so leave the name alone.
        if current.group.is_empty() && matches!(current.ownership, Ownership::Foreign(_)) {
            self.refuse(&SkipReason::NotOurs(current.ownership.clone()), |_| true);
        }
        let (foreign_type, mut blocked) = (self.freeze_foreign_addresses(), Vec::new());
        while let Some((wanted, set, ownership)) = self.active_types().into_iter().find_map(|wanted| {
            let (set, ownership) = current.all_sets().find(|(set, ownership)| {
                if self.may_replace(ownership) || foreign_type == Some(set.record_type) {
                    self.frozen.contains(&set.record_type) && is_cname(wanted) != is_cname(set.record_type)
                } else {
                    conflicts(wanted, set.record_type)
                }
            })?;
            Some((wanted, set, ownership))
        }) {
            self.freeze_family(wanted);
            if is_cname(wanted) {
                self.frozen.extend(current.all_sets().map(|(set, _)| set.record_type));
            }
            blocked.push((wanted, set.record_type, ownership));
        }
        let is_partial = !self.active_types().is_empty();
        for (wanted, existing, ownership) in blocked {
            self.skip(if self.may_replace(ownership) {
                SkipReason::Unpublishable(format!("{wanted}: it cannot coexist with the {existing} records that stay"))
            } else if *ownership == Ownership::Unowned && is_cname(wanted) && !leads_to_addresses(existing) {
                // Adoption is no cure, because it would delete those records.
                SkipReason::Unpublishable(format!(
                    "{wanted}: another writer has {existing} records here; move them, or use another name"
                ))
            } else if is_partial && !ADDRESS_TYPES.contains(&wanted) {
                SkipReason::Unpublishable(format!("{wanted}: {}", SkipReason::NotOurs(ownership.clone())))
            } else {
                SkipReason::NotOurs(ownership.clone())
            });
        }
    }

    /// True if an unowned delegation to the wanted name servers exists; it is left alone.
    fn is_delegated(&self) -> bool {
        self.wanted.set(RecordType::NS, None).is_some_and(|wanted| {
            self.current.all_sets().any(|(set, ownership)| {
                *ownership == Ownership::Unowned && set.record_type == RecordType::NS && set.content == wanted.content
            })
        })
    }

    /// The change of the types that are not frozen, regardless of the policy.
    fn change(&mut self) -> Option<Change> {
        if !self.manages_delegation && self.is_delegated() {
            self.frozen.insert(RecordType::NS);
        }
        self.freeze_blocked();
        let (current, active) = (self.current, self.active_types());
        let mut after: Vec<RecordSet> = Vec::new();
        for wanted in self.wanted.sets().iter().filter(|set| active.contains(&set.record_type)) {
            // A set that is already stored keeps the TTL that the provider has chosen.
            let stored = current.all_sets().map(|(set, _)| set).find(|set| wanted.is_stored_as(set));
            after.push(stored.unwrap_or(wanted).clone());
        }
        let (mut replaced, mut beside, mut rewrite) = (Vec::new(), Vec::new(), current.legacy.clone());
        let mut is_ours = current.ownership == Ownership::Ours;
        for (set, ownership) in current.all_sets() {
            let is_frozen = self.frozen.contains(&set.record_type);
            match current.former_owner(ownership) {
                // Do not take over a frozen set yet. While its ownership record names the former owner, the deletion
                // guard protects it.
                Some(former) if is_frozen => {
                    beside.push(Beside { set: set.clone(), ownership: Ownership::Foreign(former.to_owned()) });
                }
                Some(former) => {
                    is_ours = true;
                    rewrite.get_or_insert_with(|| format!("it names the former owner {former}"));
                    replaced.push(set.clone());
                }
                None if *ownership == Ownership::Ours => {
                    replaced.push(set.clone());
                    after.extend(is_frozen.then(|| set.clone()));
                }
                None if !is_frozen && active.iter().any(|&wanted| conflicts(wanted, set.record_type)) => {
                    rewrite.get_or_insert_with(|| "the records are adopted".to_owned());
                    replaced.push(set.clone());
                }
                None => beside.push(Beside { set: set.clone(), ownership: ownership.clone() }),
            }
        }
        let owner = current.group.owner();
        let (group, after) = (Group::new(owner.clone(), replaced), Group::new(owner.clone(), after));
        // An ownership record without data is deleted, unless it is a former owner's. That owner may have used a TXT
        // prefix that is not configured here, so the record may belong to live data at another name.
        let is_orphan = is_ours && current.former.is_none() && current.group.is_empty() && self.frozen.is_empty();
        if group == after && (active.is_empty() && !is_orphan || !after.is_empty() && rewrite.is_none()) {
            return None;
        }
        let ownership = if is_ours { Ownership::Ours } else { Ownership::Unowned };
        let before = CurrentName { group, ownership, beside, ..current.clone() };
        Some(self.build_change(before, after, &rewrite.unwrap_or_default()))
    }

    fn build_change(&self, before: CurrentName, after: Group, rewrite: &str) -> Change {
        if after.is_empty() {
            let reason = if before.group.is_empty() { "an orphaned ownership record" } else { "no longer wanted" };
            return Change::Delete { before, reason: reason.to_owned() };
        }
        let reason = match (before.ownership == Ownership::Ours, before.group.is_empty()) {
            (false, true) => return Change::Create { after, reason: self.reason.to_owned() },
            (false, false) => format!("{}; adopted, nobody owned it", self.reason),
            (true, true) => self.reason.to_owned(),
            (true, false) if before.group == after => format!("the ownership record is rewritten: {rewrite}"),
            (true, false) => format!("{}; {}", self.reason, difference(&before.group, &after)),
        };
        Change::Replace { before, after, reason }
    }
}

impl Change {
    /// The [families](type_family) whose sets this change alters.
    pub fn changed_families(&self) -> BTreeSet<RecordType> {
        let before: SortedSet<_> = self.before().into_iter().flat_map(|before| before.group.sets()).collect();
        let after: SortedSet<_> = self.after().into_iter().flat_map(Group::sets).collect();
        before.symmetric_difference(&after).map(|set| type_family(set.record_type)).collect_btree()
    }

    /// The part of this change that concerns one family, applied to `current`. `options` are those of its plan.
    pub fn part(&self, family: RecordType, current: Option<&CurrentName>, options: PlanOptions) -> Option<Self> {
        let empty = CurrentName::new(Group::new(self.owner().clone(), []), Ownership::Unowned);
        let (current, wanted) = (current.unwrap_or(&empty), self.after().unwrap_or(&empty.group));
        let types = current.all_sets().map(|(set, _)| set).chain(wanted.sets()).map(|set| set.record_type);
        let others = types.filter(|&one| type_family(one) != family);
        NamePlanner::new(current, wanted, self.reason(), options).without(others).change()
    }
}

fn families(group: &Group) -> BTreeSet<RecordType> {
    group.sets().iter().map(|set| type_family(set.record_type)).collect_btree()
}

fn is_cname(record_type: RecordType) -> bool {
    record_type == RecordType::CNAME
}

fn leads_to_addresses(record_type: RecordType) -> bool {
    is_cname(record_type) || ADDRESS_TYPES.contains(&record_type)
}

/// True if two owners cannot hold these types at one name: a family has one owner, and a CNAME excludes every other
/// type (RFC 2181 section 10.1).
fn conflicts(one: RecordType, other: RecordType) -> bool {
    type_family(one) == type_family(other) || is_cname(one) || is_cname(other)
}
