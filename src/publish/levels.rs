//! The setting `levels`, which omits the regional or availability zone names of services from a publisher.

use std::collections::BTreeSet;

use mcdns_dns::{OwnerName, RecordType, Rrset, rdata_target};
use mcdns_engine::ServedView;
use mcdns_plan::{Urgency, WantedName, level, type_family};

/// The levels that one publisher omits. It is no interface.
#[derive(Debug, Clone, Default)]
pub struct OmittedLevels {
    /// Whether regional names are omitted.
    pub region: bool,
    /// Whether availability zone names are omitted.
    pub availability_zone: bool,
    /// The publisher's zones. References into other zones stay as they are.
    pub zones: Vec<OwnerName>,
}

impl OmittedLevels {
    /// Omits nothing.
    pub const NONE: &'static Self = &Self { region: false, availability_zone: false, zones: Vec::new() };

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
        names.retain(|name| self.substitute(view, name).is_none());
        names
    }

    /// Removes the addresses of an omitted level, and redirects references to one. Returns false if nothing is left.
    pub(crate) fn apply(&self, view: &ServedView<'_>, wanted: &mut WantedName) -> bool {
        let is_omitted = self.substitute(view, &wanted.owner).is_some();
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
        let mut wanted = view.wanted_name(self.substitute(view, owner)?.0, owner)?;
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

    /// Points a CNAME, alias, MX or SRV set in the zone `apex` past the omitted levels. Returns whether it changed.
    pub(crate) fn redirect(&self, view: &ServedView<'_>, apex: &OwnerName, rrset: &mut Rrset) -> bool {
        let record_type = rrset.record_type;
        let redirected = |data: &[u8]| -> Option<Box<[u8]>> {
            let target = rdata_target(record_type, data)?;
            let (zone, wider) = self.substitute(view, &target)?;
            let numbers = &data[..data.len() - target.as_wire().len()];
            (zone == apex || self.zones.contains(zone)).then(|| [numbers, wider.as_wire()].concat().into())
        };
        let is_changed = matches!(record_type, RecordType::CNAME | RecordType::MX | RecordType::SRV)
            && rrset.data().iter().any(|data| redirected(data).is_some());
        if is_changed {
            let data = rrset.data().iter().map(|data| redirected(data).unwrap_or_else(|| data.clone()));
            *rrset = Rrset::new(record_type, rrset.ttl, data.collect());
        }
        is_changed
    }

    /// If a name is an omitted level of a service, returns its zone and the name to use instead.
    fn substitute<'v>(&self, view: &'v ServedView<'_>, name: &OwnerName) -> Option<(&'v OwnerName, OwnerName)> {
        let apex = (self.region || self.availability_zone).then(|| view.level_zone(name))??;
        Some((apex, self.wider_name(apex, name)?))
    }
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
