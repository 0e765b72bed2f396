//! Finds discovered wildcard names that other names of their zone hide.
//!
//! The wildcard host of a route matches every name below it, but a DNS wildcard stops at any name that exists. For
//! example, the host `a.b.example.com` makes `b.example.com` an empty non-terminal, so `*.example.com` answers for
//! neither `b.example.com` nor `c.b.example.com` (RFC 4592 section 2.2.2).

use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{Finding, Reason, Severity},
    collections::SortedMap,
};
use mcdns_zone::{AuthoritativeZone, Zone};

use super::Inspector;

impl Inspector<'_> {
    /// Returns a finding for each empty non-terminal that hides a discovered wildcard.
    pub(super) fn wildcard_findings(&self) -> Vec<Finding> {
        let mut wildcards = SortedMap::new();
        for (key, state) in self.layer.records().iter().filter(|(_, state)| state.rules.has_deep_wildcards) {
            let names = state.names_with_addresses().filter(|name| name.is_wildcard());
            wildcards.extend(names.filter_map(|name| Some((name.parent()?, (key, name)))));
        }
        let mut hidden = SortedMap::new();
        for zone in self.layer.snapshot().zones().filter_map(Zone::authoritative) {
            if !wildcards.keys().any(|parent| parent.is_at_or_below(zone.apex())) {
                continue;
            }
            for owner in zone.owners() {
                for name in std::iter::successors(owner.parent(), OwnerName::parent) {
                    if let Some(wildcard) = name.parent().and_then(|parent| wildcards.get(&parent))
                        && self.is_host_without_records(zone, &name)
                        && !self.is_service_name(&owner)
                    {
                        // The zone lists its names in no fixed order.
                        let (first, _) = hidden.entry(name).or_insert_with(|| (owner.clone(), *wildcard));
                        if owner < *first {
                            first.clone_from(&owner);
                        }
                    }
                }
            }
        }
        let findings = hidden.into_iter().map(|(name, (host, (key, wildcard)))| {
            let message = format!("{wildcard} does not answer at or below {name}, because {host} exists");
            let finding = Finding::new(Reason::WildcardHidden, message).with_severity(Severity::Warning);
            let origin = self.facts.record_object(key).and_then(|object| object.origin.as_ref());
            finding.at_origin(origin).help(format!("add the hosts {name} and *.{name}")).with_subject(key)
        });
        findings.collect()
    }

    fn is_host_without_records(&self, zone: &AuthoritativeZone, name: &OwnerName) -> bool {
        !name.labels().any(|label| label.starts_with(b"_"))
            && zone.entry(name).is_none()
            && self.layer.claims().single(name).next().is_none()
            && self.wildcard_over(name).is_none()
    }

    /// Whether a name is one of `SERVICE.NAMESPACE.DOMAIN.svc`, below which nobody expects a wildcard to answer.
    fn is_service_name(&self, name: &OwnerName) -> bool {
        let state = self.layer.owner_of(name).and_then(|key| self.layer.records().get(&key));
        state.is_some_and(|state| !state.globals.is_empty())
    }
}
