//! Applies a *patch*, a set of changes to zones, to the *snapshot* that queries are answered from.
//!
//! If the snapshot refuses a patch as invalid, that is a bug in the engine. The bug must affect only the faulty name,
//! so the rest of the patch is applied one name at a time.

use std::collections::BTreeMap;

use mcdns_dns::OwnerName;
use mcdns_zone::{Patch, PatchError, Snapshot, ZonePatch};

use crate::update::NameChange;

/// The result of applying a patch.
pub(super) struct AppliedPatch {
    pub(super) snapshot: Snapshot,
    /// The part of the patch that was applied.
    pub(super) patch: Patch,
    /// The changes of names that `patch` contains.
    pub(super) changes: Vec<NameChange>,
    /// The errors for the parts that were not applied.
    pub(super) refused: Vec<PatchError>,
}

impl AppliedPatch {
    /// Applies one piece; false if it is refused.
    fn try_apply(&mut self, piece: &Patch) -> bool {
        match self.snapshot.apply(piece) {
            Ok(snapshot) => {
                self.snapshot = snapshot;
                true
            }
            Err(error) => {
                self.refused.push(error);
                false
            }
        }
    }
}

/// Applies all of `patch` that `snapshot` accepts.
pub(super) fn accept(snapshot: &Snapshot, patch: Patch, changes: Vec<NameChange>) -> AppliedPatch {
    if patch.is_empty() {
        return AppliedPatch { snapshot: snapshot.clone(), patch, changes, refused: Vec::new() };
    }
    match snapshot.apply(&patch) {
        Ok(snapshot) => AppliedPatch { snapshot, patch, changes, refused: Vec::new() },
        Err(_) => apply_name_by_name(snapshot, patch, changes),
    }
}

fn apply_name_by_name(snapshot: &Snapshot, patch: Patch, changes: Vec<NameChange>) -> AppliedPatch {
    let mut accepted =
        AppliedPatch { snapshot: snapshot.clone(), patch: Patch::default(), changes, refused: Vec::new() };
    let Patch { removed_zones, zones } = patch;
    if accepted.try_apply(&Patch { removed_zones: removed_zones.clone(), ..Patch::default() }) {
        accepted.patch.removed_zones = removed_zones;
    }
    for (apex, ZonePatch { soa, levels, names }) in zones {
        let frame = ZonePatch { soa, levels, names: BTreeMap::new() };
        if !accepted.try_apply(&of_zone(&apex, frame.clone())) {
            continue;
        }
        let mut kept = frame;
        for (name, entry) in names {
            let alone = ZonePatch { names: BTreeMap::from([(name.clone(), entry.clone())]), ..ZonePatch::default() };
            if accepted.try_apply(&of_zone(&apex, alone)) {
                kept.names.insert(name, entry);
            }
        }
        accepted.patch.zones.insert(apex, kept);
    }
    let Patch { removed_zones, zones } = &accepted.patch;
    let is_applied = |change: &NameChange| {
        removed_zones.contains(&change.apex)
            || zones.get(&change.apex).is_some_and(|zone| zone.names.contains_key(&change.owner))
    };
    accepted.changes.retain(is_applied);
    accepted
}

fn of_zone(apex: &OwnerName, zone: ZonePatch) -> Patch {
    Patch { zones: BTreeMap::from([(apex.clone(), zone)]), ..Patch::default() }
}

#[cfg(test)]
mod tests {
    use mcdns_dns::{RecordType, Rrset, Serial, Soa};
    use mcdns_zone::Entry;

    use super::*;

    fn name(text: &str) -> OwnerName {
        OwnerName::parse(text).expect("a name")
    }

    #[test]
    fn an_invalid_name_does_not_block_other_names() {
        let address = || Rrset::new(RecordType::A, 60, vec![Box::new([192, 0, 2, 1])]);
        let soa = Soa {
            primary: name("ns.test"),
            contact: name("admin.test"),
            serial: Serial(1),
            refresh: 1,
            retry: 1,
            expire: 1,
            negative_ttl: 1,
            ttl: 1,
        };
        let names = BTreeMap::from([
            (name("good.test"), Some(Entry::fixed(vec![address()]))),
            (name("twice.test"), Some(Entry::fixed(vec![address(), address()]))),
            (name("outside.example"), Some(Entry::fixed(vec![address()]))),
        ]);
        let patch = of_zone(&name("test"), ZonePatch { soa: Some(soa), levels: None, names });
        let change = |owner: &str| NameChange { apex: name("test"), owner: name(owner), before: None, after: None };
        let accepted = accept(&Snapshot::default(), patch, vec![change("good.test"), change("twice.test")]);
        let zone = accepted.snapshot.zone(&name("test")).expect("the zone is served");
        assert!(zone.entry(&name("good.test")).is_some());
        assert_eq!((accepted.refused.len(), accepted.changes.len()), (2, 1));
        assert_eq!(accepted.patch.zones[&name("test")].names.len(), 1);
    }
}
