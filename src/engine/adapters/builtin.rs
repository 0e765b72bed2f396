//! The adapters of Services and Ingresses, for the sources `labels` and `annotations`.

mod annotated;

use std::collections::BTreeMap;

use mcdns_model::{
    ClusterName, WorkloadKind,
    check::{Diagnostic, Reason},
    discovery::{IngressFact, ServiceFact, ServiceType, SourceKind},
    export::Export,
};

use super::view::View;

pub(super) fn service(view: &mut View<'_>, service: &ServiceFact) {
    let Some(cluster) = view.member() else { return };
    if service.is_labelled && view.options.has(SourceKind::Labels) {
        export_levels(view, SourceKind::Labels, cluster, service);
    }
    if let Some(details) = &service.annotated
        && view.reads_annotations(&details.labels, &details.annotations)
    {
        annotated::service(view, cluster, service, details);
    }
}

/// Gives a Service its three-level names.
pub(super) fn export_levels(view: &mut View<'_>, source: SourceKind, cluster: &ClusterName, service: &ServiceFact) {
    let workload = view.workload(WorkloadKind::Service);
    let export = Export::new(source, cluster.clone(), service.external_addresses());
    if export.addresses.is_empty() {
        report_no_address(view, service.kind, "use type LoadBalancer, or set spec.externalIPs");
    }
    let has_pods = service.kind != ServiceType::ExternalName;
    let endpoints = has_pods.then(|| view.endpoints(&view.key.scope, &workload.name));
    view.export(&workload, Export { endpoints, ..export });
}

pub(super) fn ingress(view: &mut View<'_>, ingress: &IngressFact) {
    let Some(cluster) = view.member() else { return };
    let IngressFact { hosts, annotations, load_balancer, .. } = ingress;
    let is_labelled = ingress.is_labelled && view.options.has(SourceKind::Labels);
    let export =
        |source, addresses| Export { field: "spec.rules[].host", ..Export::new(source, cluster.clone(), addresses) };
    // Where both sources give a host, the annotations apply.
    let mut exports = BTreeMap::new();
    if is_labelled {
        exports.extend(hosts.iter().map(|host| (host.clone(), export(SourceKind::Labels, load_balancer.clone()))));
    }
    if view.reads_annotations(&ingress.labels, annotations) {
        view.report_ignored(annotations);
        let addresses = annotations.targets().unwrap_or_else(|| load_balancer.clone());
        let export = Export { ttl: view.ttl(annotations), ..export(SourceKind::Annotations, addresses) };
        let (uses_spec, annotated) = view.host_sources(annotations, "ingress-hostname-source");
        let defined = hosts.iter().chain(&ingress.tls_wildcards).filter(|_| uses_spec);
        exports.extend(defined.map(|host| (host.clone(), export.clone())));
        let export = Export { field: "metadata.annotations", ..export };
        exports.extend(annotated.into_iter().map(|host| (host, export.clone())));
    }
    if is_labelled && exports.is_empty() {
        let finding = Diagnostic::new(Reason::NoHosts, "the Ingress is labelled for publication, but has no host");
        view.report(finding.field("spec.rules[].host").help("give a rule a host, such as www.example.com"));
    }
    let workload = view.workload(WorkloadKind::Ingress);
    for (host, export) in exports {
        view.export_host(&workload, &host, export);
    }
}

/// Reports a Service whose type gives it no address outside its cluster. A load balancer may still get one.
fn report_no_address(view: &mut View<'_>, kind: ServiceType, help: &str) {
    let service = match kind {
        ServiceType::LoadBalancer => return,
        ServiceType::ClusterIp => "a ClusterIP Service",
        ServiceType::Headless => "a headless Service",
        ServiceType::NodePort => "a NodePort Service",
        ServiceType::ExternalName => "an ExternalName Service without spec.externalName",
    };
    let finding = Diagnostic::new(Reason::NoExternalAddress, format!("{service} has no external address"));
    view.report(finding.field("spec.type").help(help));
}
