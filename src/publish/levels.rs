//! The setting `levels`, which omits the regional or availability zone names of services from a publisher.
//!
//! A *level* is the global, regional or availability zone name of a service. A record that points at an omitted level,
//! such as a CNAME or SRV record, would dangle. Its target is therefore replaced with the next wider level that is
//! published.

use std::collections::BTreeSet;

use mcdns_dns::{OwnerName, RecordType, Rrset, rdata_target};
use mcdns_engine::ServedView;
use mcdns_model::collections::SortedMap;
use mcdns_plan::{Urgency, WantedName, level, type_family};

/// The levels that one publisher omits.
#[derive(Debug, Clone, Default)]
pub struct OmittedLevels {
    /// Whether regional names are omitted.
    pub region: bool,
    /// Whether availability zone names are omitted.
    pub availability_zone: bool,
    /// The levels that are omitted in other zones, by apex. Used for records whose target is in another zone.
    pub zones: SortedMap<OwnerName, Self>,
}

impl OmittedLevels {
    /// Omits nothing.
    pub const NONE: &'static Self = &Self { region: false, availability_zone: false, zones: SortedMap::new() };

    /// Omits these levels. Records that point into other zones are left unchanged.
    pub fn new(region: bool, availability_zone: bool) -> Self {
        Self { region, availability_zone, zones: SortedMap::new() }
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

    /// The names among `owners` that a health check or a drain has left without addresses.
    ///
    /// Deleting them bypasses the deletion guard. Omitted levels are excluded, so that the guard always counts their
    /// deletion.
    pub fn withdrawn_names(&self, view: &ServedView<'_>, owners: &BTreeSet<OwnerName>) -> BTreeSet<OwnerName> {
        let mut names = view.withdrawn_levels(owners);
        names.retain(|name| self.omitting_zone(view, name).is_none());
        names
    }

    /// Applies the setting to one name: removes its addresses if it is an omitted level, and redirects its records that
    /// point at omitted levels. Returns false if the name has no records left.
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

    /// Returns the up-to-date records of an omitted level, which are published while its deletion is not allowed.
    /// Returns `None` for any other name.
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

    /// Replaces each target that is an omitted level with the next wider published name. `apex` is the zone of the
    /// RRset. Returns whether the RRset changed.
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
        // The RDATA is a priority, a target name and parameters (RFC 9460 section 2.2). The labels of a service's name
        // contain no zero octet, so the first zero ends the target.
        let (priority, rest) = data.split_at_checked(2)?;
        let (target, parameters) = rest.split_at(rest.iter().position(|&octet| octet == 0)? + 1);
        return Some((priority, OwnerName::from_wire(target).ok()?, parameters));
    }
    let target = rdata_target(record_type, data)?;
    Some((&data[..data.len() - target.as_wire().len()], target, &[]))
}

/// A level without addresses is a CNAME to the next wider level. If `exists` is false for that target, points the CNAME
/// at the global name instead.
pub(crate) fn repair_fallback(wanted: &mut WantedName, exists: impl Fn(&OwnerName) -> bool) {
    if let [rrset] = &mut wanted.rrsets[..]
        && rrset.record_type == RecordType::CNAME
        && let Some(target) = rrset.data().first().and_then(|data| rdata_target(RecordType::CNAME, data))
        && let Some((_, global)) = level(&wanted.apex, &target).filter(|_| !exists(&target))
    {
        *rrset = Rrset::new(RecordType::CNAME, rrset.ttl, vec![global.as_wire().into()]);
    }
}
