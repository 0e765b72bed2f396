//! The findings and saved objects of the discovery watches, which find DNS names in objects such as Services and routes.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    Object, ObjectKey, ObjectRef, ResourceKind,
    check::{Finding, Help, Reason, Severity},
    collections::SortedMap,
};

use crate::{
    kubernetes::cluster::{Cluster, WatchState},
    objects::DiscoveryResource,
};

/// Whether a member's ServiceImports and their EndpointSlices have been listed.
pub(super) fn has_listed_imports(cluster: &Cluster) -> bool {
    let is_read = |kind| {
        // A member that is limited to some namespaces has a watch for each.
        let mut watches = cluster.watches.iter().filter(|watched| watched.row.produces(kind)).peekable();
        watches.peek().is_some() && watches.all(|watched| watched.read)
    };
    is_read(ResourceKind::ServiceImport) && is_read(ResourceKind::ImportedSlice)
}

/// Removes the recovered objects that no enabled source reads, and returns their deletions.
pub(super) fn take_disabled(
    recovered: &mut SortedMap<ObjectKey, Arc<Object>>,
    enabled: &[DiscoveryResource],
) -> SortedMap<ObjectKey, Option<Arc<Object>>> {
    let is_disabled = |key: &ObjectKey| {
        let kind = if key.kind == ResourceKind::ImportsListed { ResourceKind::ServiceImport } else { key.kind };
        let kind = if key.is_template_backends() { ResourceKind::KarmadaIngress } else { kind };
        kind.is_discovered() && !enabled.iter().any(|one| one.resource.produces(kind))
    };
    recovered.remove_if(|key, _| is_disabled(key)).map(|(key, _)| (key, None)).collect()
}

/// Returns the findings about the discovery watches of one API server.
///
/// Errors that affect the whole server are reported only while the cluster `is_healthy`, because an outage has a
/// finding of its own. `grant` is the help text for a missing permission. `subject` builds a finding's subject from
/// resource names.
pub(super) fn findings<'a>(
    watches: impl IntoIterator<Item = &'a WatchState>,
    is_healthy: bool,
    grant: &Help,
    subject: impl Fn(&str) -> ObjectRef,
) -> Vec<Finding> {
    let mut findings = SortedMap::new();
    let mut absent = BTreeSet::new();
    let mut forbidden = BTreeSet::new();
    for watched in watches.into_iter().filter(|watched| watched.row.is_discovery()) {
        let (report, resource) = (watched.stats.report(), watched.row.resource_name());
        let is_known = report.synced || report.objects > 0;
        let finding = if report.missing && !is_known {
            match (watched.stats.refusal(), &watched.namespace) {
                (None, _) => absent.insert(resource),
                (Some(_), None) => forbidden.insert(resource),
                (Some(_), Some(namespace)) => forbidden.insert(format!("{resource} in {namespace}")),
            };
            continue;
        } else if report.missing {
            let message = format!("the API server no longer serves {resource}; the last known state stays");
            let help = "install the CRD again; if the resource is no longer used, disable its source";
            Finding::new(Reason::ResourceNotServed, message).help(help).with_severity(Severity::Warning)
        } else if let Some(error) =
            report.error.filter(|error| error.is_kind_specific() || (is_healthy && error.is_persistent()))
        {
            // A starting API server can return 404 for a kind that it has, so the watch retries before reporting it
            // missing.
            if error.reason == "NotFound" {
                continue;
            }
            let state = if is_known { "the last known state stays" } else { "their names are not known yet" };
            let message = format!("{resource} cannot be read for discovery: {}; {state}", error.message);
            let finding = Finding::new(error.finding_reason(), message);
            if error.reason == "Forbidden" { finding.help(grant) } else { finding }
        } else {
            continue;
        };
        // Several watches may read one resource.
        findings.entry(resource).or_insert(finding);
    }
    if !forbidden.is_empty() {
        let resources = Vec::from_iter(forbidden).join(", ");
        let finding = Finding::new(Reason::ResourceForbidden, format!("skipped {resources}, which you may not list"));
        findings.insert(resources, finding.with_severity(Severity::Info));
    }
    if !absent.is_empty() {
        let resources = Vec::from_iter(absent).join(", ");
        let message = format!("the API server does not serve {resources}, so no names are discovered from them");
        let finding = Finding::new(Reason::ResourceNotServed, message)
            .help("to use them here, install their CRDs; mcdns notices that without a restart");
        findings.insert(resources, finding.with_severity(Severity::Info));
    }
    findings
        .into_iter()
        .map(|(resources, finding)| finding.with_subject(subject(&resources)).with_watched(resources))
        .collect()
}
