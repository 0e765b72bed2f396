//! Findings about the routing annotations of external-dns that depend on more than one object.

use mcdns_model::{
    RecordId,
    check::{Diagnostic, Reason, Severity},
    collections::SortedSet,
    discovery::{Annotated, RoutingKind},
};

use super::{Inspector, health::abridged_list};
use crate::{
    adapters::Workload,
    store::{Exported, RoutedHost},
};

impl Inspector<'_> {
    /// Reports the routing annotations that have no effect, or less than their author may expect.
    pub(super) fn record_set_findings(&self) -> Vec<Diagnostic> {
        let mut findings = Vec::new();
        for key in self.layer.records().keys().filter(|key| key.host().is_some()) {
            let Some(workload) = self.layer.model().workload(key) else { continue };
            let own = match workload.routed_host() {
                Some(routed) => [differing_kind(key, workload, routed), route53_only(key, workload, routed)],
                None => [self.ineffective_annotations(key, workload), None],
            };
            findings.extend(own.into_iter().flatten().map(|finding| self.about(key, finding)));
        }
        findings
    }

    fn ineffective_annotations(&self, key: &RecordId, workload: Workload<'_>) -> Option<Diagnostic> {
        workload.stored_exports().find_map(|one| one.export.annotated.record_set())?;
        let host = key.host()?;
        let lead = workload.shared_host().map_or(key, |shared| &shared.lead);
        if let Some(policy) = self.traffic.governing_policy(lead) {
            let message =
                format!("the routing annotations have no effect at {host}, because TrafficPolicy {policy} applies");
            let finding = Diagnostic::new(Reason::IgnoredAnnotation, message).with_severity(Severity::Info);
            return Some(finding.help("to use them, delete the policy"));
        }
        let unreported = workload.contributing_exports().filter(|one| one.export.annotated == Annotated::Unreported);
        let clusters = list_clusters(unreported)?;
        let message = format!(
            "the routing annotations have no effect at {host}, because an older mcdns reports {clusters} without them"
        );
        let finding = Diagnostic::new(Reason::RoutingUnreported, message).with_severity(Severity::Warning);
        Some(finding.help("upgrade the site or agent that reads that cluster"))
    }
}

/// Warns of the objects of a record that ask for another kind of routing than the oldest object of the host name.
fn differing_kind(key: &RecordId, workload: Workload<'_>, routed: &RoutedHost) -> Option<Diagnostic> {
    let is_own = |exported: &&Exported| workload.stored_exports().any(|own| own.key == exported.key);
    let differing = routed.sets.iter().filter(|set| set.rank > 0).map(|set| &set.exported);
    let clusters = list_clusters(differing.filter(is_own))?;
    let oldest = &routed.sets.iter().find(|set| set.rank == 0)?.exported;
    let kind = routed.kinds.first()?.map_or("no", RoutingKind::as_str);
    let message = format!(
        "{} has {kind} routing, as its oldest object {}/{} in {} says, so this object is used in {clusters} only while \
         no other can serve",
        key.host()?,
        oldest.key.namespace,
        oldest.key.name,
        oldest.export.cluster
    );
    let finding = Diagnostic::new(Reason::RoutingDiffers, message).with_severity(Severity::Warning);
    Some(finding.help("give all objects of the name a set-identifier and the same kind of routing annotation, or none"))
}

/// Notes, once for each host name, a kind of routing that mcdns's own answers do not follow.
fn route53_only(key: &RecordId, workload: Workload<'_>, routed: &RoutedHost) -> Option<Diagnostic> {
    let kind = (*routed.kinds.first()?)?;
    if matches!(kind, RoutingKind::Weighted | RoutingKind::Failover) || workload.shared_host()?.lead != *key {
        return None;
    }
    let message = format!(
        "only Route 53 applies the {} routing of {}; mcdns and other providers answer with every cluster that can serve",
        kind.as_str(),
        key.host()?
    );
    Some(Diagnostic::new(Reason::Route53Only, message).with_severity(Severity::Info))
}

/// Returns `None` if there is no export.
fn list_clusters<'a>(exports: impl Iterator<Item = &'a Exported>) -> Option<String> {
    let clusters: SortedSet<_> = exports.map(|one| &one.export.cluster).collect();
    (!clusters.is_empty()).then(|| abridged_list(clusters.into_iter().map(ToString::to_string), ", "))
}
