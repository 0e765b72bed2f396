//! Composes the names that may differ, and compares them with the snapshot.

use std::collections::BTreeMap;

use mcdns_answer::{Levels, Patch, Zone, ZonePatch};
use mcdns_dns::{OwnerName, Soa};

use super::{
    engine::{Affected, Engine},
    record_state::RecordState,
    update::NameChange,
};

impl Engine {
    /// Composes the affected names and returns what differs from the snapshot.
    pub(super) fn difference(&self, affected: Affected) -> (Patch, Vec<NameChange>) {
        let published = self.published();
        let mut patch = Patch::default();
        let mut changes = Vec::new();
        let full = matches!(affected, Affected::All);
        if full {
            for zone in self.snapshot.zones().filter(|served| self.zones.by_apex(served.apex()).is_none()) {
                let apex = zone.apex();
                patch.removed_zones.insert(apex.clone());
                let gone = |(owner, entry)| NameChange { apex: apex.clone(), owner, before: Some(entry), after: None };
                changes.extend(zone.entries().map(gone));
            }
        }
        let mut by_zone: BTreeMap<usize, Vec<OwnerName>> = BTreeMap::new();
        match affected {
            Affected::Names(names) => {
                for name in names {
                    if let Some(zone) = self.zones.zone_of(&name) {
                        by_zone.entry(zone).or_default().push(name);
                    }
                }
            }
            Affected::All => self.all_names(&mut by_zone),
        }
        let levels = match self.options.empty_levels {
            crate::options::EmptyLevels::Climb => self.clusters.levels.clone(),
            crate::options::EmptyLevels::Omit => Levels::default(),
        };
        for (index, names) in by_zone {
            let zone = &self.zones.list[index];
            let served = self.snapshot.zone(&zone.apex);
            let first = changes.len();
            changes.extend(names.into_iter().filter_map(|owner| {
                let before = served.and_then(|served| served.entry(&owner));
                let after = published.compose(index, &owner);
                (before != after).then(|| NameChange { apex: zone.apex.clone(), owner, before, after })
            }));
            let names = changes[first..].iter().map(|change| (change.owner.clone(), change.after.clone())).collect();
            let mut change = ZonePatch { names, ..ZonePatch::default() };
            if full {
                let levels = if zone.domains.is_empty() { Levels::default() } else { levels.clone() };
                let differs = served.is_none_or(|served| *served.levels() != levels);
                change.levels = differs.then_some(levels);
                let same_soa = |served: &Zone| Soa { serial: zone.soa.serial, ..served.soa().clone() } == zone.soa;
                if !served.is_some_and(same_soa) {
                    let serial = served.map_or(zone.soa.serial, |served| served.soa().serial);
                    change.soa = Some(Soa { serial, ..zone.soa.clone() });
                }
            }
            if change != ZonePatch::default() {
                patch.zones.insert(zone.apex.clone(), change);
            }
        }
        changes.sort_by(|a, b| (&a.owner, &a.apex).cmp(&(&b.owner, &b.apex)));
        (patch, changes)
    }

    /// Every name that is served or wanted anywhere, by zone and in order; each zone is there even without a name.
    fn all_names(&self, by_zone: &mut BTreeMap<usize, Vec<OwnerName>>) {
        for (index, zone) in self.zones.list.iter().enumerate() {
            let names = by_zone.entry(index).or_default();
            names.extend(zone.generated.keys().cloned());
            names.extend(zone.static_zone.iter().flat_map(|static_zone| static_zone.names.keys().cloned()));
            if let Some(served) = self.snapshot.zone(&zone.apex) {
                names.extend(served.entries().map(|(name, _)| name));
            }
        }
        let wanted = self.records.values().flat_map(RecordState::names);
        let claimed = self.records.values().flat_map(|state| state.claims.iter().map(|claim| &claim.name));
        let others = self.foreign.names().chain(self.dynamic.names()).chain(self.default_view_names());
        for name in wanted.chain(claimed).chain(others) {
            if let Some(zone) = self.zones.zone_of(name) {
                by_zone.entry(zone).or_default().push(name.clone());
            }
        }
        // Once at the end: a set would compare each name with dozens of others when it is added.
        for names in by_zone.values_mut() {
            names.sort_unstable();
            names.dedup();
        }
    }
}
