//! The watches of discovery: how long a start waits for them, and what is reported about them.
//!
//! No status of a record stands in for a discovered name. A replica without a state directory therefore waits for the
//! first lists in all clusters, except for those that are missing, refused or silent.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use mcdns_model::{
    Object, ObjectKey, ObjectRef, ResourceKind,
    check::{Diagnostic, Reason, Severity},
};

use super::Desk;
use crate::{
    kubernetes::member::{Cluster, Watched},
    objects::DiscoveryResource,
};

/// How long a first list has to begin, once its cluster is known. A list that has begun is awaited until it ends or fails.
const PATIENCE: Duration = Duration::from_secs(15);

/// How far the first lists are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Listing,
    /// Each was completed or given up. Members that join later do not change this.
    Done,
}

impl Desk {
    /// Notes when no first list is awaited any more.
    pub(super) fn review_discovery(&mut self) {
        let Some(since) = self.answerable.filter(|_| self.discovery == Stage::Listing) else { return };
        // The host has answered, so an earlier failure to reach it says nothing.
        let for_host = self.host.unread_discovery().any(|watched| is_awaited(watched, since.elapsed(), &["Forbidden"]));
        let definite = ["Forbidden", "Unauthorized", "CertificateRejected", "NotReachable"];
        let mut members = self.members.values().filter(|member| !member.known_before && member.unasked().is_none());
        let for_member = members.any(|member| {
            member.cluster.unread_discovery().any(|watched| is_awaited(watched, member.started.elapsed(), &definite))
        });
        if !for_host && !for_member {
            (self.discovery, self.has_progress) = (Stage::Done, true);
        }
    }
}

/// Whether the first list of a watch is worth waiting for. It is not after a failure with a `definite` reason.
fn is_awaited(watched: &Watched, waited: Duration, definite: &[&str]) -> bool {
    let report = watched.meter.report();
    let is_listing = report.heard.is_some() && report.errors == 0 && !report.missing;
    (is_listing || waited < PATIENCE) && !report.error.is_some_and(|error| definite.contains(&error.reason))
}

/// Whether the imports of a member and their slices have been listed.
pub(super) fn has_listed_imports(cluster: &Cluster) -> bool {
    let is_read = |kind| {
        // A member that is limited to some namespaces has a watch for each.
        let mut watches = cluster.watches.iter().filter(|watched| watched.row.gives(kind)).peekable();
        watches.peek().is_some() && watches.all(|watched| watched.read)
    };
    is_read(ResourceKind::ServiceImport) && is_read(ResourceKind::ImportedSlice)
}

/// Removes the recovered facts that no enabled source reads, and returns their deletions.
pub(super) fn take_disabled(
    adopted: &mut BTreeMap<ObjectKey, Arc<Object>>,
    enabled: &[DiscoveryResource],
) -> BTreeMap<ObjectKey, Option<Arc<Object>>> {
    let is_disabled = |key: &ObjectKey| {
        let kind = if key.kind == ResourceKind::ImportsListed { ResourceKind::ServiceImport } else { key.kind };
        kind.is_discovered() && !enabled.iter().any(|one| one.resource.gives(kind))
    };
    adopted.extract_if(.., |key, _| is_disabled(key)).map(|(key, _)| (key, None)).collect()
}

/// Returns the findings about a cluster's watches of discovery.
///
/// Transient errors are reported only while the cluster `is_well`, because its outage has a finding of its own. `grant`
/// says how to add a missing permission, and `subject` gets the names of the resources.
pub(super) fn findings(
    cluster: &Cluster,
    is_well: bool,
    grant: &str,
    subject: impl Fn(&str) -> ObjectRef,
) -> Vec<Diagnostic> {
    let (mut findings, mut absent) = (BTreeMap::new(), Vec::new());
    for watched in cluster.watches.iter().filter(|watched| watched.row.is_discovery()) {
        let (report, resource) = (watched.meter.report(), watched.row.resource_name());
        let is_known = report.synced || report.objects > 0;
        let finding = if report.missing && !is_known {
            absent.push(resource);
            continue;
        } else if report.missing {
            let message = format!("the API server no longer serves {resource}; the last known state stays");
            let help = "install the CRD again; if the resource is no longer used, disable its source";
            Diagnostic::new(Reason::ResourceNotServed, message).help(help).with_severity(Severity::Warning)
        } else if let Some(error) = report.error.filter(|error| error.is_of_the_kind() || (is_well && error.lasts())) {
            // A server that is starting may deny a kind that it has; the watch asks again before it reports it missing.
            if error.reason == "NotFound" {
                continue;
            }
            let state = if is_known { "the last known state stays" } else { "their names are not known yet" };
            let message = format!("{resource} cannot be read for discovery: {}; {state}", error.message);
            let finding = Diagnostic::new(error.finding_reason(), message);
            if error.reason == "Forbidden" { finding.help(grant) } else { finding }
        } else {
            continue;
        };
        // Several rows may read one resource.
        findings.entry(resource).or_insert(finding);
    }
    absent.sort_unstable();
    absent.dedup();
    if !absent.is_empty() {
        let resources = absent.join(", ");
        let message = format!("the API server does not serve {resources}, so no names are discovered from them");
        let finding = Diagnostic::new(Reason::ResourceNotServed, message)
            .help("to use them here, install their CRDs; mcdns notices that without a restart");
        findings.insert(resources, finding.with_severity(Severity::Info));
    }
    findings.into_iter().map(|(resources, finding)| finding.with_subject(subject(&resources))).collect()
}
