//! Reports the names that keep a cluster even if no Pod is ready there.

use std::collections::BTreeSet;

use mcdns_model::{
    LoadBalancerItem, RecordId, RecordKind, Requester, Resource,
    check::{Diagnostic, Reason, Severity},
    discovery::{SourceKind, UNREADY_ANNOTATION},
    export::Export,
    traffic::Protocol,
};

use super::Inspector;
use crate::{
    adapters::Workload,
    layer::RecordState,
    store::{Lookup, host_names},
};

type BorrowedExport<'a> = Export<&'a [LoadBalancerItem]>;

impl Inspector<'_> {
    /// Returns a note for each record that keeps a cluster without a known ready endpoint, while another may serve.
    pub(super) fn failover_findings(&self) -> Vec<Diagnostic> {
        self.layer.records().iter().filter_map(|(key, state)| self.failover_finding(key, state)).collect()
    }

    fn failover_finding(&self, key: &RecordId, state: &RecordState) -> Option<Diagnostic> {
        let workload = self.layer.model().workload(key)?;
        let exports = workload.clusters().into_iter().filter_map(|cluster| match workload.export_in(cluster) {
            Lookup::Found(export) if export.is_placed && !export.addresses.is_empty() => Some(export),
            _ => None,
        });
        let exports: Vec<_> = exports.collect();
        let may_serve = || exports.iter().filter(|one| one.endpoints.is_none_or(|count| count.ready > 0));
        let mut kept = exports.iter().filter_map(|export| {
            let why = why_kept(workload, export).or_else(|| self.hidden_failure(workload, export));
            let why = why.filter(|_| !self.is_checked_otherwise(key, export))?;
            may_serve().any(|other| other.addresses != export.addresses).then_some((&*export.cluster, why))
        });
        let (first, why) = kept.next()?;
        state.names_with_addresses().find(|name| self.owner_of(name).as_ref() == Some(key))?;
        let others = kept.filter(|(_, other)| *other == why).map(|(cluster, _)| cluster);
        let clusters = [first].into_iter().chain(others).collect::<Vec<&str>>().join(", ");
        let message = format!("cannot fail over from {clusters} when no Pod is ready there, because {why}");
        let finding = Diagnostic::new(Reason::CannotFailOver, message)
            .with_severity(Severity::Info)
            .help("if it should, give it a TrafficPolicy with a health check; behind a proxy, use HTTP or HTTPS");
        Some(finding.at_origin(workload.object()?.origin.as_ref()).with_subject(key))
    }

    /// Names an object of a shared host that is down in a cluster where another is ready. They may divide the paths, or
    /// be in series and report the same address; nothing in them tells which.
    fn hidden_failure(&self, workload: Workload<'_>, pooled: &BorrowedExport<'_>) -> Option<String> {
        let members = workload.shared_host().filter(|_| pooled.has_ready_backend())?.members.keys();
        let mut members = members.filter_map(|id| self.facts.model().discovered.get_key_value(id));
        let (down, _) = members.find(|(_, member)| {
            member.in_cluster(&pooled.cluster).is_some_and(|one| !one.export.has_ready_backend())
                && member.exports().any(|one| one.export.has_ready_backend())
        })?;
        Some(format!("{} shares the host with an object that has a ready backend", down.workload()?))
    }

    /// Whether a health check, a hop or the readiness of a target can remove the cluster.
    fn is_checked_otherwise(&self, key: &RecordId, export: &BorrowedExport<'_>) -> bool {
        let policy = self.traffic.governing_policy(key).and_then(|name| self.facts.policy(name));
        let check = policy.and_then(|policy| policy.spec.health_check.as_ref());
        // A proxy accepts connections even without a backend.
        let has_proxy = key.shareable_host().is_some()
            || matches!(key.requester, Requester::Object(RecordKind::Ingress))
            || export.source == SourceKind::Flomesh;
        let is_blocked = |item| export.forwarding.as_ref().is_some_and(|one| one.path.blocked.contains(item));
        let own_targets = self.layer.model().own_targets;
        check.is_some_and(|check| !has_proxy || check.protocol != Protocol::Tcp)
            || export.addresses.iter().all(is_blocked)
            || host_names(export.addresses)
                .any(|host| own_targets.get(&host).is_some_and(|one| !one.clusters.is_empty()))
    }
}

/// Says why an export without a known ready endpoint counts as ready. `None` for any other, and for a redirect.
fn why_kept(workload: Workload<'_>, export: &BorrowedExport<'_>) -> Option<String> {
    if export.is_direct() || export.endpoints.is_some_and(|count| count.ready > 0 || !export.allows_unready) {
        return None;
    }
    let why = match (export.source, export.allows_unready, export.forwarding.as_ref()) {
        (SourceKind::KubeFed, true, _) => "allowServiceWithoutEndpoints is set",
        (SourceKind::KubeFed, false, _) => {
            let mut services = BTreeSet::new();
            let fewest = workload.ready_endpoints(&export.cluster, &mut services).by_host.into_values().min();
            (!services.is_empty() && fewest.unwrap_or(0) == 0)
                .then_some("an IngressDNSRecord needs no ready backend")?
        }
        (source, true, _) if workload.record_id()?.shareable_host().is_some() => {
            let example = match source {
                SourceKind::Traefik => "a TraefikService",
                SourceKind::Istio => "a host outside the cluster",
                SourceKind::GatewayRoutes | SourceKind::OpenShiftRoutes => "another kind of object",
                _ => "a resource, a target group",
            };
            return Some(format!(
                "a backend has no endpoints that mcdns can read (such as {example} or an ExternalName Service), or \
                 {UNREADY_ANNOTATION} is set"
            ));
        }
        (_, true, _) => return Some(format!("{UNREADY_ANNOTATION} is set")),
        (_, false, Some(forwarding)) if !forwarding.path.is_unmatched => {
            let Resource::Ingress(ingress) = &workload.object()?.resource else { return None };
            let services = ingress.backends_of(workload.record_id()?.host()?).services;
            (!services.is_empty()).then_some("no backend has an EndpointSlice")?
        }
        (SourceKind::Karmada, ..) => "mcdns finds no EndpointSlice, Deployment or StatefulSet behind a Service",
        (SourceKind::Flomesh, ..) => "only a ServiceImport is read, which has no readiness",
        _ => "the Service selects no Pods",
    };
    Some(why.to_owned())
}
