//! The adapter of Traefik. An IngressRoute has no status, so its addresses come from an annotation.

use mcdns_model::{
    NamespacedName,
    check::{Diagnostic, Reason, Severity},
    discovery::{RouterObject, SourceKind, TraefikRule},
};

use super::{route::Hosts, view::View};

const FIELD: &str = "spec.routes[].match";

pub(super) fn derive(view: &mut View<'_>, object: &RouterObject, rules: &[TraefikRule]) {
    if !view.reads_route(SourceKind::Traefik, object) {
        return;
    }
    let annotated = object.annotations.hosts("hostname");
    // Any rule may serve a host that none of them names.
    let unnamed: Vec<_> = annotated.iter().filter(|host| !rules.iter().any(|one| one.hosts.contains(*host))).collect();
    let mut hosts = Hosts::new();
    for (index, rule) in rules.iter().enumerate() {
        for host in rule.hosts.iter().chain(unnamed.iter().copied()) {
            hosts.entry(host.clone()).or_default().add_backends(&rule.backends);
        }
        if rule.has_pattern && annotated.is_empty() {
            let finding = Diagnostic::new(Reason::HostPattern, "HostRegexp gives no name");
            let finding = finding.with_severity(Severity::Info).field(format!("spec.routes[{index}].match"));
            view.report(finding.help("annotate external-dns.kubernetes.io/hostname with the hosts or a wildcard"));
        }
    }
    if hosts.is_empty() {
        view.report_no_hosts(FIELD);
    } else if let Some(targets) = object.annotations.targets() {
        // A Traefik serves the routes of all namespaces, and only the target identifies it.
        let names = targets.iter().filter_map(|target| target.ip.as_ref().or(target.hostname.as_ref()));
        let proxies = names.map(|name| NamespacedName::new("", &format!("traefik:{name}")));
        for served in hosts.values_mut() {
            served.forwarding.gateways.extend(proxies.clone());
        }
        view.export_route(SourceKind::Traefik, object, FIELD, hosts);
    } else {
        // It claims nothing, because an Ingress or the Service of Traefik often publishes these hosts.
        view.report_no_target("Traefik reports no address for an IngressRoute");
    }
}
