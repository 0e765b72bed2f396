//! Finds discovered wildcard names that other host names hide.
//!
//! The wildcard host of a route matches every name below it, but a DNS wildcard stops at any name that exists. For
//! example, the host `a.b.example.com` makes `b.example.com` an empty non-terminal, so `*.example.com` answers for
//! neither `b.example.com` nor `c.b.example.com` (RFC 4592 section 2.2.2).

use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{Finding, Reason, Severity},
    collections::SortedMap,
};

use super::Inspector;

impl Inspector<'_> {
    /// Returns a finding for each empty non-terminal that a host creates and that hides a discovered wildcard.
    pub(super) fn wildcard_findings(&self) -> Vec<Finding> {
        let hosts = || {
            let records = self.layer.records().iter().filter(|(_, state)| state.globals.is_empty());
            records.flat_map(|(key, state)| state.names_with_addresses().map(move |name| (key, name)))
        };
        let wildcards =
            hosts().filter(|(key, name)| name.is_wildcard() && self.layer.records()[*key].rules.has_deep_wildcards);
        let wildcards: SortedMap<OwnerName, _> =
            wildcards.filter_map(|(key, name)| Some((name.parent()?, (key, name)))).collect();
        if wildcards.is_empty() {
            return Vec::new();
        }
        let mut hidden = SortedMap::new();
        for (_, host) in hosts() {
            for name in std::iter::successors(host.parent(), OwnerName::parent) {
                if let Some(wildcard) = name.parent().and_then(|parent| wildcards.get(&parent))
                    && self.layer.claims().single(&name).next().is_none()
                {
                    hidden.entry(name).or_insert((host, *wildcard));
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
}
