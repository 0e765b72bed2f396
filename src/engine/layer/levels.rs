//! The global, region and availability-zone names of a service, and how they relate.
//!
//! A region or availability-zone name has one or two more labels in front of the apex than its global name. For
//! example, `web.shop.prod.svc.eu.example.com` is a level of `web.shop.prod.svc.example.com`.

use mcdns_dns::OwnerName;

use super::{Context, compute::ComputedRecord};
use crate::names::NameSet;

impl Context<'_> {
    /// The global names, in any zone with Domains, that `name` would be a level of.
    pub(crate) fn globals_above(&self, name: &OwnerName) -> Vec<OwnerName> {
        let mut globals = Vec::new();
        self.each_global_above(name.as_wire(), |wire| globals.extend(OwnerName::from_wire(wire)));
        globals
    }

    /// Like `globals_above`, but without allocating: calls `visit` with the wire format of each global name.
    pub(super) fn each_global_above(&self, name: &[u8], mut visit: impl FnMut(&[u8])) {
        let mut starts = Vec::with_capacity(16);
        let mut at = 0;
        while let Some(&length) = name.get(at).filter(|&&length| length > 0) {
            starts.push(at);
            at += 1 + usize::from(length);
        }
        let label = |index: usize| str::from_utf8(&name[starts[index] + 1..][..usize::from(name[starts[index]])]).ok();
        let mut wire = Vec::with_capacity(name.len());
        // The apex starts at label `apex`; the region is the label before it, and at least one more must come first.
        for apex in 2..starts.len() {
            if !self.zones.has_domains(&name[starts[apex]..]) {
                continue;
            }
            let Some(availability_zones) =
                label(apex - 1).and_then(|label| self.facts.clusters().levels.regions.get(label))
            else {
                continue;
            };
            let mut global = |end: usize| {
                wire.clear();
                wire.extend_from_slice(&name[..starts[end]]);
                wire.extend_from_slice(&name[starts[apex]..]);
                visit(&wire);
            };
            global(apex - 1);
            if apex >= 3 && label(apex - 2).is_some_and(|label| availability_zones.contains(label)) {
                global(apex - 2);
            }
        }
    }

    /// Returns the names of a record that can contain the addresses of `cluster`.
    pub(crate) fn names_of(&self, computed: &ComputedRecord, cluster: &str) -> Vec<OwnerName> {
        if !computed.has_levels {
            return computed.claims.iter().map(|claim| claim.name.clone()).collect();
        }
        let locality = self.facts.clusters().states.get(cluster).map(|state| &state.locality);
        let mut names = Vec::new();
        for (global, levels) in computed.levels() {
            names.push(global.clone());
            if let Some(locality) = locality
                && let Some(region) = &locality.region
            {
                names.extend(levels.region(region));
                names.extend(
                    locality.availability_zones.iter().filter_map(|label| levels.availability_zone(label, region)),
                );
            }
        }
        names
    }

    /// Returns all names that the record asks for, including every level name.
    pub(super) fn all_names_of(&self, computed: &ComputedRecord) -> NameSet {
        let mut names: NameSet = computed.claims.iter().map(|claim| claim.name.clone()).collect();
        for (_, service) in computed.levels() {
            names.insert_levels(&service, &self.facts.clusters().levels);
        }
        names
    }
}
