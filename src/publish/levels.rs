//! The setting `levels`, which omits the regional or availability zone names of services from a publisher.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::{OwnerName, RecordType, Rrset, rdata_target};
use mcdns_engine::ServedView;
use mcdns_plan::{Urgency, WantedName, level, type_family};

/// The levels that one publisher omits. This type is internal to mcdns.
#[derive(Debug, Clone, Default)]
pub struct OmittedLevels {
    /// Whether regional names are omitted.
    pub region: bool,
    /// Whether availability zone names are omitted.
    pub availability_zone: bool,
    /// For each zone that references may lead into, the levels that are missing there.
    pub zones: BTreeMap<OwnerName, Self>,
}

impl OmittedLevels {
    /// Omits nothing.
    pub const NONE: &'static Self = &Self { region: false, availability_zone: false, zones: BTreeMap::new() };

    /// Omits these levels, and follows no references into other zones.
    pub fn new(region: bool, availability_zone: bool) -> Self {
        Self { region, availability_zone, zones: BTreeMap::new() }
    }

    /// Whether all levels are published.
    pub fn is_empty(&self) -> bool {
        !self.region && !self.availability_zone
    }

    /// If a name has the form of an omitted level, returns the next wider name that is published.
    pub fn wider_name(&self, apex: &OwnerName, name: &OwnerName) -> Option<OwnerName> {
        match level(apex, name)? {
            (Urgency::AvailabilityZone, _) if !self.availability_zone => None,
            (Urgency::AvailabilityZone, _) if !self.region => {
                let mut labels: Vec<_> = name.labels().take(name.label_count() - apex.label_count()).collect();
                labels.remove(labels.len() - 2);
                labels.into_iter().rev().try_fold(apex.clone(), |name, label| name.child(label)).ok()
            }
            (_, global) => self.region.then_some(global),
        }
    }

    /// The names that bypass the deletion guard. An omitted level never does, even if its clusters are drained.
    pub fn withdrawn_names(&self, view: &ServedView<'_>, owners: &BTreeSet<OwnerName>) -> BTreeSet<OwnerName> {
        let mut names = view.withdrawn_levels(owners);
        names.retain(|name| self.omitting_zone(view, name).is_none());
        names
    }

    /// Removes the addresses of an omitted level, and redirects references to one. Returns false if nothing is left.
    pub(crate) fn apply(&self, view: &ServedView<'_>, wanted: &mut WantedName) -> bool {
        let is_omitted = self.omitting_zone(view, &wanted.owner).is_some();
        if is_omitted {
            // Other types at the name do not come from the service.
            wanted.rrsets.retain(|rrset| type_family(rrset.record_type) != RecordType::A);
            (wanted.targets, wanted.record, wanted.unsettled) = (Vec::new(), None, None);
        }
        self.redirect_all(view, wanted);
        !is_omitted || !wanted.rrsets.is_empty()
    }

    /// If a name is an omitted level, returns the records that it needs for as long as it exists.
    pub(crate) fn omitted_name(&self, view: &ServedView<'_>, owner: &OwnerName) -> Option<WantedName> {
        let mut wanted = view.wanted_name(self.omitting_zone(view, owner)?, owner)?;
        if !view.is_empty_level(&wanted) {
            self.redirect_all(view, &mut wanted);
        }
        wanted.reason += "; `levels` omits it, but it is not deleted yet";
        Some(wanted)
    }

    fn redirect_all(&self, view: &ServedView<'_>, wanted: &mut WantedName) {
        let mut is_changed = false;
        for rrset in &mut wanted.rrsets {
            is_changed |= self.redirect(view, &wanted.apex, rrset);
        }
        if is_changed {
            wanted.reason += "; `levels` omits its target";
        }
    }

    /// Points a record set in the zone `apex` past the omitted levels. Returns whether it changed.
    pub(crate) fn redirect(&self, view: &ServedView<'_>, apex: &OwnerName, rrset: &mut Rrset) -> bool {
        if self.is_empty() && self.zones.is_empty() {
            return false;
        }
        let record_type = rrset.record_type;
        let redirected = |data: &[u8]| -> Option<Box<[u8]>> {
            let (before, target, after) = split_at_target(record_type, data)?;
            let zone = view.level_zone(&target)?;
            let omitted = if zone == apex { self } else { self.zones.get(zone)? };
            Some([before, omitted.wider_name(zone, &target)?.as_wire(), after].concat().into())
        };
        let is_changed = rrset.data().iter().any(|data| redirected(data).is_some());
        if is_changed {
            let data = rrset.data().iter().map(|data| redirected(data).unwrap_or_else(|| data.clone()));
            *rrset = Rrset::new(record_type, rrset.ttl, data.collect());
        }
        is_changed
    }

    /// If a name is an omitted level of a service, returns its zone.
    fn omitting_zone<'v>(&self, view: &'v ServedView<'_>, name: &OwnerName) -> Option<&'v OwnerName> {
        (!self.is_empty()).then(|| view.level_zone(name))?.filter(|apex| self.wider_name(apex, name).is_some())
    }
}

/// Splits record data around the name that it refers to.
fn split_at_target(record_type: RecordType, data: &[u8]) -> Option<(&[u8], OwnerName, &[u8])> {
    if matches!(record_type, RecordType::SVCB | RecordType::HTTPS) {
        // The priority, the target, and the parameters (RFC 9460 section 2.2). A service name has no zero octet.
        let (priority, rest) = data.split_at_checked(2)?;
        let (target, parameters) = rest.split_at(rest.iter().position(|&octet| octet == 0)? + 1);
        return Some((priority, OwnerName::from_wire(target).ok()?, parameters));
    }
    let target = rdata_target(record_type, data)?;
    Some((&data[..data.len() - target.as_wire().len()], target, &[]))
}

/// Points an empty level at the global name, unless the level that it falls back to `exists`.
pub(crate) fn repair_fallback(wanted: &mut WantedName, exists: impl Fn(&OwnerName) -> bool) {
    if let [rrset] = &mut wanted.rrsets[..]
        && rrset.record_type == RecordType::CNAME
        && let Some(target) = rrset.data().first().and_then(|data| rdata_target(RecordType::CNAME, data))
        && let Some((_, global)) = level(&wanted.apex, &target).filter(|_| !exists(&target))
    {
        *rrset = Rrset::new(RecordType::CNAME, rrset.ttl, vec![global.as_wire().into()]);
    }
}
