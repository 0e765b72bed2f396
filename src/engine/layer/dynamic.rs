//! Records from dynamic updates (RFC 2136). They rank below everything else, so they never replace a generated record.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::{OwnerName, RecordType, Rrset};
use mcdns_model::{
    check::{Finding, FindingCode},
    collections::CollectBTree as _,
};

use super::{Context, LayerReader, compose::Slot, zones::ZoneInfo};
use crate::{options::DynamicRecords, wire::NameMap};

/// The dynamic records of all zones that accept updates.
#[derive(Debug, Default)]
pub(crate) struct DynamicZones {
    pub(super) zones: BTreeMap<OwnerName, Arc<DynamicRecords>>,
    /// The names that look like a region or availability-zone name of a service, by that service's global name.
    level_names: NameMap<Vec<OwnerName>>,
    /// By zone, the names that begin with an underscore: they describe the name above (RFC 8552).
    attributes: BTreeMap<OwnerName, BTreeSet<OwnerName>>,
}

impl DynamicZones {
    /// Rebuilds the indices after the records or the zones have changed.
    pub(super) fn index(&mut self, context: &Context<'_>) {
        let mut level_names = NameMap::<Vec<_>>::default();
        for name in self.names() {
            for global in context.globals_above(name) {
                level_names.entry(global).or_default().push(name.clone());
            }
        }
        self.level_names = level_names;
        let is_attribute = |name: &&OwnerName| name.labels().next().is_some_and(|label| label.starts_with(b"_"));
        let attributes = |records: &DynamicRecords| records.keys().filter(is_attribute).cloned().collect_btree();
        self.attributes = self.zones.iter().map(|(apex, all)| (apex.clone(), attributes(all))).collect_btree();
    }

    pub(crate) fn has_zone(&self, apex: &OwnerName) -> bool {
        self.zones.contains_key(apex)
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &OwnerName> {
        self.zones.values().flat_map(|records| records.keys())
    }

    pub(super) fn level_names(&self, global: &OwnerName) -> impl Iterator<Item = &OwnerName> {
        self.level_names.get(global).into_iter().flatten()
    }

    pub(super) fn attributes(&self) -> impl Iterator<Item = (&OwnerName, &BTreeSet<OwnerName>)> {
        self.attributes.iter()
    }

    fn at(&self, apex: &OwnerName, name: &OwnerName) -> &[Rrset] {
        self.zones.get(apex).and_then(|records| records.get(name)).map_or(&[], Vec::as_slice)
    }
}

impl<'a> LayerReader<'a> {
    /// The dynamic RRsets that are served at a name of `zone`.
    pub(crate) fn dynamic_rrsets(self, zone: &'a ZoneInfo, name: &'a OwnerName) -> impl Iterator<Item = &'a Rrset> {
        let stored = self.dynamic.at(&zone.apex, name).iter();
        stored.filter(move |rrset| self.dynamic_conflict(zone, name, rrset.record_type).is_none())
    }

    /// Why a dynamic RRset of this type is not served at a name of `zone`.
    pub(crate) fn dynamic_conflict(self, zone: &ZoneInfo, name: &OwnerName, record_type: RecordType) -> Option<String> {
        let slot = Slot::of(record_type);
        if let Some(why) = zone.forbids(name, slot == Slot::Name) {
            return Some(why);
        }
        if let Some(cut) = zone.delegation_above(name) {
            return Some(format!("{cut} is delegated"));
        }
        if let Some((_, holder)) = self.taken(name).into_iter().find(|(taken, _)| taken.excludes(slot)) {
            return Some(format!("it belongs to {holder}"));
        }
        if slot == Slot::Addresses && *name == zone.apex && !zone.apex_addresses.is_empty() {
            return Some("it belongs to a name server of the zone".to_owned());
        }
        let is_foreign = self.foreign_rrsets(name).iter().any(|rrset| Slot::of(rrset.record_type).excludes(slot));
        is_foreign.then(|| "it belongs to a DNSEndpoint".to_owned())
    }

    /// Returns, for each dynamic RRset at a name, whether it is served and a message about it.
    fn dynamic_reports(&self, name: &OwnerName) -> Vec<(bool, String)> {
        let Some(zone) = self.context.zones.zone_of(name).map(|index| &self.context.zones.list[index]) else {
            return Vec::new();
        };
        let mut reports = Vec::new();
        for apex in self.dynamic.zones.keys() {
            for Rrset { record_type, .. } in self.dynamic.at(apex, name) {
                let moved = (*apex != zone.apex).then(|| format!("the name is now in the zone {}", zone.apex));
                reports.push(match moved.or_else(|| self.dynamic_conflict(zone, name, *record_type)) {
                    Some(why) => (false, format!("{name} {record_type} from a dynamic update is not served: {why}")),
                    None => (true, format!("its {record_type} records come from a dynamic update")),
                });
            }
        }
        reports
    }

    pub(crate) fn dynamic_hints(&self, name: &OwnerName) -> impl Iterator<Item = String> {
        self.dynamic_reports(name).into_iter().map(|(_, text)| text)
    }

    pub(crate) fn dynamic_findings(&self) -> impl Iterator<Item = Finding> {
        let reports = self.dynamic.names().flat_map(|name| self.dynamic_reports(name));
        let help = "delete it with another update, or remove what hides it";
        reports
            .filter(|(is_served, _)| !is_served)
            .map(move |(_, text)| Finding::new(FindingCode::DynamicHidden, text).help(help))
    }
}
