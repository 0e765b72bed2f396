//! Converts the planned change of one name into the prerequisites and operations of a DNS UPDATE (RFC 2136). The update
//! also covers the name's TXT ownership records, which the code calls marks.

use std::collections::BTreeMap;

use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::{Change, CurrentName, Group, Mark, Ownership, RecordSet, type_family};
use mcdns_publish::ownership::{MarkStep, TxtRegistry, ownable_types};

use crate::wire::{self, Update};

/// The sets of other writers in a zone.
pub(crate) type ForeignSets = BTreeMap<OwnerName, Vec<(RecordSet, Ownership)>>;

/// The RRsets that a change replaces or depends on.
#[derive(Debug, Clone)]
pub(crate) struct Edit {
    /// The state of the name after the edit.
    pub(crate) result: CurrentName,
    rrsets: Rrsets,
    /// Ownership records that a second update deletes; see [`Edit::cleanup`].
    deferred: Rrsets,
}

type Rrsets = BTreeMap<(OwnerName, RecordType), Transition>;

/// An RRset before and after the edit. `None` means that the RRset does not exist.
#[derive(Debug, Clone, Default)]
struct Transition {
    old: Option<RecordSet>,
    new: Option<RecordSet>,
}

impl Edit {
    /// Builds the edit for a change, or returns the reason why the change must not be sent.
    pub(crate) fn new(
        registry: &TxtRegistry,
        apex: &OwnerName,
        change: &Change,
        foreign: &ForeignSets,
    ) -> Result<Self, String> {
        let (owner, before) = (change.owner(), change.before());
        let [old, new] = [before.map(|one| &one.group), change.after()].map(|group| group.map_or(&[][..], Group::sets));
        let has = |sets: &[RecordSet], kind| sets.iter().any(|set| set.record_type == kind);
        let foreign_set = |name: &OwnerName, kind| {
            foreign.get(name)?.iter().map(|(set, _)| set).find(|set| set.record_type == kind).cloned()
        };
        if owner == apex && (has(old, RecordType::NS) || has(new, RecordType::NS) || has(new, RecordType::CNAME)) {
            return Err("the NS records of the apex belong to the server, and exclude a CNAME".to_owned());
        }

        let ends_delegation = has(old, RecordType::NS) && !has(new, RecordType::NS);
        if ends_delegation && foreign_set(owner, RecordType::DS).is_some() {
            return Err(
                "the server would delete another writer's DS records with the delegation; remove them first".into()
            );
        }

        let beside = match before {
            Some(before) => before.beside.iter().map(|one| (one.set.clone(), one.ownership.clone())).collect(),
            None => foreign.get(owner).cloned().unwrap_or_default(),
        };
        let sets = new.iter().map(|set| (set.clone(), Ownership::Ours)).chain(beside);
        let mut edit =
            Self { result: CurrentName::of_sets(owner.clone(), sets), rrsets: Rrsets::new(), deferred: Rrsets::new() };
        edit.result.former =
            before.and_then(|one| Some(one.beside.iter().find_map(|set| one.former_owner(&set.ownership))?.to_owned()));
        let stored = before.into_iter().flat_map(|before| &before.marks).map(|mark| (&mark.owner, &mark.set));
        for (name, set) in old.iter().map(|set| (owner, set)).chain(stored) {
            edit.rrset(name, set.record_type).old = Some(set.clone());
        }
        for set in new {
            edit.put(owner, set);
        }
        let MarkStep { write, keep, .. } =
            registry.step(apex, before, change.after()).map_err(|refusal| refusal.why)?;
        for mark in keep.into_iter().chain(write) {
            // An ownership record that shares its RRset with other TXT values is left unchanged.
            if let Some(shared) = foreign_set(&mark.owner, RecordType::TXT).filter(|set| contains(set, &mark)) {
                *edit.rrset(&mark.owner, RecordType::TXT) = Transition { old: Some(shared.clone()), new: Some(shared) };
            } else {
                edit.put(&mark.owner, &mark.set);
                edit.result.marks.push(mark);
            }
        }
        edit.result.marks.sort_by(|one, other| one.owner.cmp(&other.owner));
        if ends_delegation {
            edit.rrset(owner, RecordType::DS);
        }
        if edit.displaced().next().is_some() {
            let markers = edit.rrsets.iter_mut().filter(|((name, _), _)| name != owner);
            for (key, rrset) in markers.filter(|(_, rrset)| rrset.old.is_some() && rrset.new.is_none()) {
                edit.deferred.insert(key.clone(), rrset.clone());
                rrset.new.clone_from(&rrset.old);
            }
        }
        Ok(edit)
    }

    pub(crate) fn owner(&self) -> &OwnerName {
        self.result.group.owner()
    }

    /// The owner names of all RRsets in the edit, with duplicates.
    pub(crate) fn names(&self) -> impl Iterator<Item = &OwnerName> {
        self.rrsets.keys().map(|(name, _)| name)
    }

    /// Whether the edit only adds RRsets.
    pub(crate) fn only_adds(&self) -> bool {
        self.rrsets.values().all(|rrset| rrset.old.is_none() || rrset.old == rrset.new)
    }

    /// Whether a CNAME replaces existing records.
    pub(crate) fn becomes_cname(&self) -> bool {
        let mut rrsets = self.rrsets.iter().filter(|((name, _), _)| name == self.owner());
        rrsets
            .clone()
            .any(|((_, kind), rrset)| *kind == RecordType::CNAME && rrset.new.is_some() && rrset.new != rrset.old)
            && rrsets.any(|(_, rrset)| rrset.old.is_some())
    }

    /// Adds the change to an update. Deletions come first, so that a CNAME and other types can replace each other.
    pub(crate) fn write(&self, update: &mut Update) {
        for ((name, kind), Transition { old, new }) in &self.rrsets {
            update.require(name, *kind, old.as_ref());
            if old.is_some() && old != new {
                update.delete(name, *kind);
            }
        }
        for ((name, _), Transition { old, new }) in &self.rrsets {
            if let Some(set) = new.as_ref().filter(|_| old != new) {
                update.add(name, set);
            }
        }
    }

    /// Adds the prerequisites that hold if the server has made the whole change.
    pub(crate) fn require_result(&self, update: &mut Update) {
        for ((name, kind), rrset) in self.rrsets.iter().filter(|(_, rrset)| rrset.old != rrset.new) {
            update.require(name, *kind, rrset.new.as_ref());
        }
    }

    /// Adds the old records again after the CNAME that replaces them.
    ///
    /// If another writer has added a record of an uncommon type since the last transfer, the server ignores the CNAME
    /// (RFC 2136 section 3.4.2.2), and no prerequisite can rule that out. The name then gets its old records back. If
    /// the server accepts the CNAME, it ignores the old records instead.
    pub(crate) fn write_fallback(&self, update: &mut Update) {
        for set in self.displaced() {
            update.add(self.owner(), set);
        }
    }

    /// The records of other types that a CNAME replaces.
    pub(crate) fn displaced(&self) -> impl Iterator<Item = &RecordSet> {
        let is_cname = self.result.group.set(RecordType::CNAME, None).is_some();
        let others = self
            .rrsets
            .iter()
            .filter(move |((name, kind), _)| is_cname && name == self.owner() && *kind != RecordType::CNAME);
        others.filter_map(|(_, rrset)| rrset.old.as_ref())
    }

    /// Returns a second edit, to be sent once a new CNAME is confirmed, that deletes the ownership records of the
    /// records that the CNAME replaced.
    pub(crate) fn cleanup(&self) -> Option<Self> {
        let cname = self.result.group.set(RecordType::CNAME, None).filter(|_| !self.deferred.is_empty())?;
        let mut edit = Self { result: self.result.clone(), rrsets: self.deferred.clone(), deferred: Rrsets::new() };
        *edit.rrset(self.owner(), RecordType::CNAME) =
            Transition { old: Some(cname.clone()), new: Some(cname.clone()) };
        Some(edit)
    }

    /// Adds a new RRset to the edit, and requires that the name has no conflicting type, such as a CNAME (RFC 2136
    /// section 3.4.2.2). All old RRsets must have been entered before.
    fn put(&mut self, name: &OwnerName, set: &RecordSet) {
        let rrset = self.rrset(name, set.record_type);
        rrset.new = Some(set.clone());
        if rrset.old.is_some() {
            return;
        }
        let is_in_use = self.rrsets.iter().any(|((other, _), rrset)| other == name && rrset.old.is_some());
        let excluded = match set.record_type {
            RecordType::CNAME if is_in_use => ownable_types().collect(),
            RecordType::CNAME => vec![RecordType::ANY],
            kind if type_family(kind) == RecordType::A => vec![RecordType::A, RecordType::AAAA, RecordType::CNAME],
            _ => vec![RecordType::CNAME],
        };
        for kind in excluded {
            self.rrset(name, kind);
        }
    }

    /// Makes the edit depend on an RRset; by default, on its absence.
    fn rrset(&mut self, name: &OwnerName, kind: RecordType) -> &mut Transition {
        self.rrsets.entry((name.clone(), kind)).or_default()
    }
}

fn contains(set: &RecordSet, mark: &Mark) -> bool {
    wire::data(&mark.set).all(|text| wire::data(set).any(|other| other == text))
}
