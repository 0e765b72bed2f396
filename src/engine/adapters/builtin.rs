//! Derives DNS names and their addresses from Services and Ingresses, for the sources `labels` and `annotations`.
//!
//! An *export* is what one object contributes to a record in one cluster, mainly its addresses and its count of ready
//! endpoints. A *host* is a host name here, and the *three-level names* of a Service are its global, region and
//! availability-zone names. `View` gives access to other objects and collects the results; it is not a split-horizon
//! view.

mod annotated;
mod nodes;

use std::collections::BTreeSet;

use mcdns_model::{
    ClusterName, NamespacedName, ResourceKind, Timestamp, WorkloadKind,
    check::{Finding, Reason, Severity, shorten},
    collections::{CollectBTree as _, SortedMap},
    command,
    discovery::{HOSTNAME_FIELD, HostBackends, IngressFact, PUBLISH_LABEL, ServiceFact, ServiceType, SourceKind},
    export::{Export, Forwarding, MissingAddress},
    help,
    path::{LinkState, Path},
    shared::Shared,
    traffic::WebPorts,
};

use super::{annotations::with_targets, backends::Backends, view::View};
use crate::grace::keep_addresses;

/// The annotations that apply to an Ingress.
const INGRESS_KEYS: &[&str] = &["hostname", "target", "ttl", "controller", "ingress-hostname-source"];

pub(super) fn service(view: &mut View<'_>, service: &ServiceFact) {
    let Some(cluster) = view.member() else { return };
    let is_labelled = service.is_labelled && view.options.has(SourceKind::Labels);
    let levels = is_labelled.then(|| export_levels(view, SourceKind::Labels, cluster, service));
    if let Some(details) = &service.annotated {
        if view.reads_annotations(&details.labels, &details.annotations) {
            annotated::service(view, cluster, service, details);
        } else if is_labelled {
            view.report_unread(&details.annotations, &["hostname", "internal-hostname"]);
        }
    }
    if service.hostnames.is_empty() {
        return;
    }
    match levels {
        Some(export) => export_hostnames(view, &service.hostnames, &export),
        None => report_unused_hostnames(view, service),
    }
}

/// Gives a Service its three-level names, and returns their export.
pub(super) fn export_levels(
    view: &mut View<'_>,
    source: SourceKind,
    cluster: &ClusterName,
    service: &ServiceFact,
) -> Export {
    let addresses = Shared::from(service.external_addresses());
    if addresses.is_empty() {
        report_no_address(view, service.kind, "use type LoadBalancer, or set spec.externalIPs");
    }
    let is_exposed = service.kind == ServiceType::LoadBalancer || !addresses.is_empty();
    let export = Export {
        without_address: if is_exposed { MissingAddress::Pending } else { MissingAddress::NotExposed },
        web_ports: service.web_ports(),
        ..Export::new(source, cluster.clone(), addresses)
    };
    let export = view.with_endpoints_of(service, export);
    view.export(&view.workload(WorkloadKind::Service), export.clone());
    export
}

/// Exports the hosts in `mcdns.io/hostname` with the addresses of the three-level names. A host that the annotations of
/// external-dns have already exported is skipped.
fn export_hostnames(view: &mut View<'_>, hosts: &[String], levels: &Export) {
    let annotated: BTreeSet<_> =
        view.output.exports.iter().filter_map(|(record, _)| record.host().cloned()).collect_btree();
    let workload = view.workload(WorkloadKind::Service);
    for host in hosts.iter().filter(|host| !annotated.contains(host.as_str())) {
        view.export_host(&workload, host, Export { field: HOSTNAME_FIELD, ..levels.clone() });
    }
}

/// Reports `mcdns.io/hostname` on a Service that the source `labels` does not publish.
fn report_unused_hostnames(view: &mut View<'_>, service: &ServiceFact) {
    let Some(cluster) = view.member() else { return };
    let (why, help) = if service.is_labelled {
        (
            "the source `labels` is off".to_owned(),
            "add `labels` to `sources.discovery.from`, and set `sources.discovery.domain`".into(),
        )
    } else {
        let NamespacedName { namespace, name } = view.name();
        (
            format!("the Service lacks the label {PUBLISH_LABEL}=true"),
            help!(
                "run {}",
                command!(
                    "kubectl --context {} -n {} label --overwrite service {} {}=true",
                    cluster,
                    namespace,
                    name,
                    PUBLISH_LABEL
                )
            ),
        )
    };
    let finding = Finding::new(Reason::IneffectiveField, format!("has no effect, because {why}"));
    view.report(finding.with_severity(Severity::Warning).field(HOSTNAME_FIELD).help(help));
}

pub(super) fn ingress(view: &mut View<'_>, ingress: &IngressFact) {
    let Some(cluster) = view.member() else { return };
    let IngressFact { hosts, annotations, load_balancer, labels, tls_wildcards, is_labelled, .. } = ingress;
    let is_labelled = *is_labelled && view.options.has(SourceKind::Labels);
    if !is_labelled && !view.reads_annotations(labels, annotations) {
        return;
    }
    let is_kept = view.keeps_status(ingress.status_lost, "status.loadBalancer");
    let load_balancer = Shared::from(if is_kept { load_balancer.clone() } else { Vec::new() });
    let export =
        |source, addresses| Export { field: "spec.rules[].host", ..Export::new(source, cluster.clone(), addresses) };
    // If both sources give the same host, the export of the source `annotations` replaces that of `labels`.
    let mut exports = SortedMap::new();
    if is_labelled {
        exports.extend(hosts.iter().map(|host| (host.clone(), export(SourceKind::Labels, load_balancer.clone()))));
    }
    if view.reads_annotations(labels, annotations) {
        view.report_ignored(annotations, INGRESS_KEYS);
        view.report_mislabelled(labels);
        let export = with_targets(export(SourceKind::Annotations, load_balancer.clone()), annotations);
        let export = Export { ttl: view.ttl(annotations), ..export };
        let (uses_spec, annotated) = view.host_sources(annotations, "ingress-hostname-source");
        for host in tls_wildcards.iter().filter(|host| uses_spec && !annotated.contains(*host)) {
            let help = "if that is not wanted, list the hosts of the rules there; the certificate still matches them";
            view.report_wildcard(host, "spec.tls[].hosts", "it is a TLS host, although no rule has it", help);
        }
        if uses_spec {
            exports.extend(hosts.iter().chain(tls_wildcards).map(|host| (host.clone(), export.clone())));
        }
        let export = Export { field: "metadata.annotations", ..export };
        exports.extend(annotated.into_iter().map(|host| (host, export.clone())));
    } else {
        view.report_unread(annotations, INGRESS_KEYS);
    }
    if is_labelled && exports.is_empty() {
        let finding = Finding::new(Reason::NoHosts, "the Ingress is labelled for publication, but has no host");
        view.report(finding.field("spec.rules[].host").help("give a rule a host, such as www.example.com"));
    }
    let workload = view.workload(WorkloadKind::Ingress);
    let mut counted = SortedMap::new();
    let template = Forwarding { load_balancers: load_balancer.iter().cloned().collect(), ..Forwarding::default() };
    for (host, mut export) in exports {
        let mut forwarding = template.clone();
        let mut path = Path::default();
        let rule = ingress.rule_of(&host).map(|(rule, _)| rule);
        path.is_challenge = rule.is_none() && ingress.backends.get(&host).is_some_and(|one| one.is_challenge);
        let (backends, is_idle_canary) = counted.entry((rule, path.is_challenge)).or_insert_with(|| {
            let written = ingress.backends_of(&host);
            if rule.is_some_and(String::is_empty) {
                report_kept_by_default(view, cluster, ingress, &host, &written);
            }
            (count(view, cluster, &written), written.is_idle_canary)
        });
        export.endpoints = backends.total();
        export.allows_unready = backends.need_no_endpoint();
        forwarding.services.clone_from(&backends.services);
        path.rules.clone_from(&backends.rules);
        path.is_unmatched = rule.is_none() && !backends.is_empty();
        if *is_idle_canary {
            path.block(&export.addresses, LinkState::CanaryIdle.of(&workload));
        }
        view.export_host(
            &workload,
            &host,
            Export { forwarding: Some(forwarding.into()), path: path.into(), web_ports: WebPorts::OF_PROXY, ..export },
        );
    }
}

/// Keeps the addresses of an Ingress whose status has become empty.
pub(super) fn carry_over(new: &IngressFact, previous: &IngressFact, now: Timestamp) -> Option<IngressFact> {
    let mut kept = IngressFact { status_lost: previous.status_lost.or(Some(now)), ..new.clone() };
    keep_addresses(&mut kept.load_balancer, &previous.load_balancer).then_some(kept)
}

/// Counts the endpoints behind a host of an Ingress. Kubernetes keeps an empty EndpointSlice for a Service without
/// Pods, so a Service name without any slice is not counted as a backend. Several controllers use such names as
/// placeholders.
fn count(view: &mut View<'_>, cluster: &ClusterName, written: &HostBackends) -> Backends {
    let scope = &view.key.scope;
    let mut backends = Backends::default();
    backends.allows_unready |= written.allows_unready;
    backends.rules = view.judge(scope, &written.paths);
    for name in &written.services {
        let name = NamespacedName::new(&view.key.namespace, name);
        backends.allows_unready |= view.allows_unready(&name);
        if view.is_external_name(&name) {
            backends.has_others = true;
        } else if !view.slices(scope, &name).is_empty() {
            backends.add_service(&name, view.endpoints(scope, &name).count);
        } else if view.cluster(cluster).is_some_and(|one| one.unreadable.contains_key(&ResourceKind::EndpointSlice)) {
            backends.has_others = true;
        } else {
            let message = format!("Service {} has no EndpointSlice, so it is no backend", shorten(&name.name));
            let finding = Finding::new(Reason::BackendMissing, message).with_severity(Severity::Info);
            view.report(finding.field("spec.rules[].http.paths[].backend").help("check the name of the Service"));
        }
    }
    backends
}

/// Reports a host without a rule if only the default backend is ready. That may be its application. It may also be an
/// error page, while the requests come through a CNAME or a CDN and carry the host of a rule.
fn report_kept_by_default(
    view: &mut View<'_>,
    cluster: &ClusterName,
    ingress: &IngressFact,
    host: &str,
    default: &HostBackends,
) {
    let mut has_ready = |name: &str| {
        let slices = view.slices(&view.key.scope, &NamespacedName::new(&view.key.namespace, name));
        slices.iter().map(|slice| slice.ready > 0).max()
    };
    let others = ingress.backends.values().flat_map(|rule| rule.services.difference(&default.services));
    let are_others_down = others.filter_map(|name| has_ready(name)).max() == Some(false);
    if are_others_down && default.services.iter().any(|name| has_ready(name) == Some(true)) {
        let message =
            format!("{} cannot fail over from {cluster}, where only the default backend is ready", shorten(host));
        let finding = Finding::new(Reason::CannotFailOver, message).with_severity(Severity::Info);
        view.report(finding.field("spec.defaultBackend").help("if it should, give the host a rule for the path /"));
    }
}

/// Reports a Service whose type gives it no address outside its cluster. A Service of type `LoadBalancer` is not
/// reported, because it may still get one.
fn report_no_address(view: &mut View<'_>, kind: ServiceType, help: &str) {
    let service = match kind {
        ServiceType::LoadBalancer => return,
        ServiceType::ClusterIp => "a ClusterIP Service",
        ServiceType::Headless => "a headless Service",
        ServiceType::NodePort => "a NodePort Service",
        ServiceType::ExternalName => "an ExternalName Service without spec.externalName",
    };
    let finding = Finding::new(Reason::NoExternalAddress, format!("{service} has no external address"));
    view.report(finding.field("spec.type").help(help));
}
