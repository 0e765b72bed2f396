//! The global, region and availability-zone names of a service, and how they relate.

use std::collections::BTreeSet;

use mcdns_answer::Levels;
use mcdns_dns::OwnerName;

use super::{Context, compute::ComputedRecord};

/// Names of the levels of one service record. Names that would be too long are left out.
pub(crate) struct LevelNames<'a> {
    /// `first.namespace.domain-ref.svc` in wire format, without the root label.
    pub(crate) prefix: &'a [u8],
    pub(crate) apex: &'a OwnerName,
}

impl LevelNames<'_> {
    pub(crate) fn region(&self, region: &str) -> Option<OwnerName> {
        self.apex.child(region.as_bytes()).ok()?.prepend_wire(self.prefix).ok()
    }

    pub(crate) fn availability_zone(&self, label: &str, region: &str) -> Option<OwnerName> {
        let below = self.apex.child(region.as_bytes()).ok()?.child(label.as_bytes()).ok()?;
        below.prepend_wire(self.prefix).ok()
    }

    /// Returns each region and availability-zone name, paired with the name one level above.
    pub(crate) fn all(&self, levels: &Levels, global: &OwnerName) -> Vec<(OwnerName, OwnerName)> {
        let mut names = Vec::new();
        for (region, availability_zones) in &levels.regions {
            let Some(regional) = self.region(region) else { continue };
            for label in availability_zones {
                names.extend(self.availability_zone(label, region).map(|name| (name, regional.clone())));
            }
            names.push((regional, global.clone()));
        }
        names
    }

    /// The level names that do not fit into 255 octets, as text.
    pub(super) fn too_long(&self, levels: &Levels) -> Vec<String> {
        let mut names = Vec::new();
        let room = 255 - self.prefix.len() - self.apex.as_wire().len();
        let text = |levels: &str| {
            let prefix: Vec<u8> = self.prefix.iter().copied().chain([0]).collect();
            OwnerName::from_wire(&prefix).map(|prefix| format!("{prefix}.{levels}.{}", self.apex)).unwrap_or_default()
        };
        for (region, availability_zones) in &levels.regions {
            if region.len() + 1 > room {
                names.push(text(region));
            }
            let longest = availability_zones.iter().filter(|label| label.len() + region.len() + 2 > room);
            names.extend(longest.map(|label| text(&format!("{label}.{region}"))));
        }
        names
    }
}

impl Context<'_> {
    /// The global names, in any zone with Domains, that `name` would be a level of.
    pub(crate) fn globals_above(&self, name: &OwnerName) -> Vec<OwnerName> {
        let mut globals = Vec::new();
        self.each_global_above(name.as_wire(), |wire| globals.extend(OwnerName::from_wire(wire)));
        globals
    }

    /// Like `globals_above`, but without allocating: calls `visit` with the wire format of each global name.
    pub(super) fn each_global_above(&self, name: &[u8], mut visit: impl FnMut(&[u8])) {
        let (mut starts, mut at) = (Vec::with_capacity(16), 0);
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

    /// Returns all names that the record claims, including every level name.
    pub(super) fn all_names_of(&self, computed: &ComputedRecord) -> BTreeSet<OwnerName> {
        let mut names: BTreeSet<OwnerName> = computed.claims.iter().map(|claim| claim.name.clone()).collect();
        for (global, levels) in computed.levels() {
            names.extend(levels.all(&self.facts.clusters().levels, global).into_iter().map(|(name, _)| name));
        }
        names
    }
}
