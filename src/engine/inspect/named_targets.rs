//! Says whether publishers get a name with a written target as a CNAME, and reports why they do not.

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::{
    RecordId,
    check::{Finding, Reason, Severity},
};

use super::{Inspector, health::abridged_list};
use crate::layer::{DifferingTargets, NamedTarget, NoCname};

impl<'a> Inspector<'a> {
    /// Returns the CNAME that publishers get at a name of a record, or why they get none. Returns `None` if nobody has
    /// written a name as its target.
    pub(crate) fn cname_at(&self, key: &RecordId, name: &OwnerName) -> Option<Result<&'a NamedTarget, &'a NoCname>> {
        let of_record = self.layer.records().get(key)?.named_target.as_deref()?;
        let zones = self.layer.zones();
        let apex = &zones.list[zones.zone_of(name)?].apex;
        let rrsets = self.layer.snapshot().authoritative(apex)?.rrsets_at(name);
        let is_alone = name != apex
            && zones.infrastructure(apex, name).is_none()
            && self.layer.endpoints_at(name).is_none()
            && rrsets.iter().all(|rrset| matches!(rrset.record_type, RecordType::A | RecordType::AAAA));
        Some(if is_alone { of_record.as_ref() } else { Err(&NoCname::NotAlone) })
    }

    /// Notes the written targets that publishers get as addresses, where an edit of the workload could change that.
    pub(super) fn named_target_findings(&self) -> Vec<Finding> {
        let with_targets = self.layer.records().iter().filter(|(_, state)| state.named_target.is_some());
        let names = with_targets.filter_map(|(key, state)| Some((key, &state.claims.first()?.name)));
        let owned = names.filter(|(key, name)| self.owner_of(name).as_ref() == Some(*key));
        owned.filter_map(|(key, name)| Some(self.about(key, self.named_target_finding(key, name)?))).collect()
    }

    fn named_target_finding(&self, key: &RecordId, name: &OwnerName) -> Option<Finding> {
        // Each record set is meant to have its own target.
        let has_record_sets = !self.layer.model().workload(key)?.record_sets().is_empty();
        let (message, help) = match self.cname_at(key, name)?.err()? {
            NoCname::TargetsDiffer(targets) if !has_record_sets => (
                format!("the targets of {name} differ, so they are merged: {}", list(targets)),
                "for a CNAME, write the same target in every cluster",
            ),
            NoCname::Steered(policy) => (
                format!("{name} is not a CNAME to its written target, because TrafficPolicy {policy} steers it"),
                "for a CNAME, set only ttl, readiness, healthCheck and maxAddresses in the policy",
            ),
            NoCname::TargetsDiffer(_) | NoCname::NotAlone | NoCname::OwnName | NoCname::Withdrawn => return None,
        };
        Some(Finding::new(Reason::TargetResolved, message).with_severity(Severity::Info).help(help))
    }
}

fn list(targets: &DifferingTargets) -> String {
    let described = targets.clusters.iter().map(|(target, clusters)| {
        let target = target.as_ref().map_or_else(|| "other addresses".to_owned(), ToString::to_string);
        format!("{target} in {}", abridged_list(clusters.iter().map(ToString::to_string), ", "))
    });
    abridged_list(described, "; ")
}
