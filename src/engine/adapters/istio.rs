//! The adapter of Istio.
//!
//! Istio writes no addresses into its objects. A host of a VirtualService gets those of each Gateway that serves it, and
//! a Gateway those of the Services that select its pods.

use mcdns_model::{
    LoadBalancerItem, NamespacedName, Resource, ResourceKind,
    check::{Diagnostic, Reason, Severity, shorten},
    discovery::{Annotations, IstioGateway, RouteBackends, RouterFact, RouterObject, SourceKind, VirtualService},
};

use super::{
    route::{Hosts, Served},
    view::View,
};

const FIELD: &str = "spec.hosts";

/// A Gateway of a VirtualService.
struct Parent<'a> {
    name: &'a NamespacedName,
    gateway: &'a IstioGateway,
    annotations: &'a Annotations,
    /// Set if it applies only some rules of the route.
    backends: Option<&'a RouteBackends>,
    /// The addresses of its Services or its Ingress; `None` if it has neither.
    load_balancers: Option<Vec<LoadBalancerItem>>,
}

pub(super) fn check_gateway(view: &mut View<'_>, object: &RouterObject) {
    view.report_ignored(&object.annotations, &["target", "ingress"]);
    view.report_mislabelled(&object.mislabelled);
}

pub(super) fn derive(view: &mut View<'_>, object: &RouterObject, route: &VirtualService) {
    if !view.reads_route(SourceKind::Istio, object) {
        return;
    }
    let wanted = &route.hosts | &object.annotations.hosts("hostname");
    let has_targets = object.annotations.targets().is_some();
    if wanted.is_empty() {
        if !route.gateways.is_empty() {
            view.report_no_hosts(FIELD);
        }
        return;
    }
    if route.gateways.is_empty() && !has_targets {
        let finding = Diagnostic::new(Reason::ParentMissing, "the route applies only inside the mesh");
        view.report(finding.with_severity(Severity::Info).field("spec.gateways").help("to publish it, name a Gateway"));
    }
    let parents: Vec<_> = route.gateways.iter().filter_map(|name| parent(view, route, name, has_targets)).collect();
    let mut hosts = Hosts::new();
    for host in wanted {
        let serving: Vec<_> = parents.iter().filter(|parent| parent.serves(&view.key.namespace, &host)).collect();
        // A Gateway that nothing exposes claims no host, so that another object can publish it.
        if has_targets || serving.iter().any(|one| one.load_balancers.is_some() || one.annotations.targets().is_some())
        {
            let served = hosts.entry(host).or_default();
            if serving.is_empty() {
                add_backends(view, route, served);
            }
            for parent in without_idle(view, serving, object.allows_unready) {
                parent.add_to(served);
                match parent.backends {
                    Some(backends) => served.add_backends(backends),
                    None => add_backends(view, route, served),
                }
            }
        } else if serving.is_empty() && !parents.is_empty() {
            let message = format!("{} is omitted: no server of the route's Gateways admits it", shorten(&host));
            let help = "add the host to spec.servers[].hosts of a Gateway, for the namespace of the route";
            view.report(Diagnostic::new(Reason::HostWithoutListener, message).field(FIELD).help(help));
        }
    }
    view.export_route(SourceKind::Istio, object, FIELD, hosts);
}

/// Leaves out the Gateways whose own rules have no ready backend, unless that is so for all.
fn without_idle<'p, 'a>(
    view: &mut View<'_>,
    parents: Vec<&'p Parent<'a>>,
    allows_unready: bool,
) -> Vec<&'p Parent<'a>> {
    let mut live = parents.clone();
    live.retain(|parent| {
        let counted =
            parent.backends.filter(|own| !own.has_others && !allows_unready).and_then(|own| own.services.as_ref());
        counted.is_none_or(|all| {
            all.iter().any(|name| view.is_external_name(name) || view.endpoints(&view.key.scope, name).ready > 0)
        })
    });
    if live.is_empty() { parents } else { live }
}

impl<'a> Parent<'a> {
    fn serves(&self, namespace: &str, host: &str) -> bool {
        self.gateway.hosts.iter().any(|(only, pattern)| {
            only.as_ref().is_none_or(|only| only == namespace)
                && (pattern == host || pattern.strip_prefix('*').is_some_and(|suffix| host.ends_with(suffix)))
        })
    }

    fn add_to(&self, served: &mut Served<'a>) {
        let load_balancers = self.load_balancers.iter().flatten().cloned();
        if let Some(targets) = self.annotations.targets() {
            served.addresses.extend(targets);
            served.target_annotation = self.annotations.entry("target").map(|(key, _)| key);
        } else {
            served.addresses.extend(load_balancers.clone());
        }
        served.forwarding.load_balancers.extend(load_balancers);
        // A Gateway of the Gateway API can have the same name, and other proxies.
        let NamespacedName { namespace, name } = self.name;
        served.forwarding.gateways.insert(NamespacedName::new(namespace, &format!("istio:{name}")));
    }
}

/// Returns a Gateway that can see the route; `None` after a finding.
fn parent<'a, 'v: 'a>(
    view: &mut View<'v>,
    route: &'a VirtualService,
    name: &'a NamespacedName,
    has_targets: bool,
) -> Option<Parent<'a>> {
    let Some(RouterObject { fact: RouterFact::IstioGateway(gateway), annotations, .. }) =
        get(view, ResourceKind::IstioGateway, name)
    else {
        let message = format!("no Gateway {} of Istio is known", shorten(&name.to_string()));
        let finding = Diagnostic::new(Reason::ParentMissing, message).field("spec.gateways");
        view.report(finding.help("write NAMESPACE/NAME for a Gateway in another namespace"));
        return None;
    };
    if !route.export_to.is_empty() && !route.export_to.iter().any(|one| **one == *name.namespace) {
        let finding = Diagnostic::new(Reason::RouteNotAdmitted, format!("the route is not exported to Gateway {name}"));
        view.report(finding.field("spec.exportTo").help(format!("add {}", name.namespace)));
        return None;
    }
    let (load_balancers, why_none) = match annotations.entry("ingress").filter(|(_, value)| !value.is_empty()) {
        Some((_, ingress)) => of_ingress(view, &name.namespace, ingress),
        None => of_services(view, &name.namespace, gateway),
    };
    if load_balancers.as_ref().is_none_or(Vec::is_empty) && !has_targets && annotations.targets().is_none() {
        let finding =
            Diagnostic::new(Reason::GatewayWithoutAddress, format!("Gateway {name} has no address: {why_none}"));
        let help = "check its pods and its load balancer; without one, annotate the Gateway with a target";
        view.report(finding.field("spec.gateways").help(help));
    }
    let backends = route.by_gateway.iter().find(|(other, _)| other == name).map(|(_, backends)| backends);
    Some(Parent { name, gateway, annotations, backends, load_balancers })
}

/// Returns the addresses of the Ingress in front of a Gateway, and what it means if there are none.
fn of_ingress(view: &mut View<'_>, namespace: &str, ingress: &str) -> (Option<Vec<LoadBalancerItem>>, &'static str) {
    let (namespace, name) = ingress.split_once('/').unwrap_or((namespace, ingress));
    match view.get(ResourceKind::DiscoveredIngress, &view.key.scope, &NamespacedName::new(namespace, name)) {
        Some(Resource::Ingress(ingress)) => (Some(ingress.fact.load_balancer.clone()), "its Ingress has none"),
        _ => (None, "the Ingress in its annotation is not known"),
    }
}

/// Returns the addresses of the ready Services of a Gateway, and what it means if there are none.
fn of_services(
    view: &mut View<'_>,
    namespace: &str,
    gateway: &IstioGateway,
) -> (Option<Vec<LoadBalancerItem>>, &'static str) {
    let mut names = view.services_selecting(&gateway.selector);
    // Anyone can copy the selector into a Service, so only one namespace counts.
    let own = names.iter().copied().find(|name| *name.namespace == *namespace);
    let Some(first) = own.or(names.first().copied()) else {
        return (None, "no Service with its selector and with a load balancer or external IPs is known");
    };
    if let Some(other) = names.iter().find(|name| name.namespace != first.namespace) {
        let message = format!("a Gateway uses Service {first}, and not {other}, which also has its selector");
        let severity = if own.is_some() { Severity::Info } else { Severity::Warning };
        let finding = Diagnostic::new(Reason::GatewayServiceIgnored, message).with_severity(severity);
        view.report(
            finding.field("spec.gateways").help("put a Gateway in the namespace of each Service that is meant"),
        );
    }
    names.retain(|name| name.namespace == first.namespace);
    let (mut addresses, mut why_none) = (Vec::new(), "its Service has no ready endpoint");
    for name in names {
        let service = view.model.resource(ResourceKind::IstioService, &view.key.scope, name);
        if view.object.views.is_none() && service.is_some_and(|(object, _)| object.views.is_some()) {
            let message = format!("the annotation mcdns.io/view of Service {name} does not confine this route");
            view.report(Diagnostic::new(Reason::IgnoredAnnotation, message).help("annotate the route"));
        }
        if let Some(RouterFact::IstioService(service)) =
            get(view, ResourceKind::IstioService, name).map(|one| &one.fact)
            && view.endpoints(&view.key.scope, name).ready > 0
        {
            addresses.extend_from_slice(&service.addresses);
            why_none = "its Service has none";
        }
    }
    (Some(addresses), why_none)
}

/// Istio allows one level of delegation. A delegate that is not known may just lack the labels of the selector.
fn add_backends<'a, 'v: 'a>(view: &mut View<'v>, route: &'a VirtualService, served: &mut Served<'a>) {
    served.add_backends(&route.backends);
    for name in &route.delegates {
        match get(view, ResourceKind::VirtualService, name) {
            Some(RouterObject { fact: RouterFact::VirtualService(delegate), allows_unready, .. }) => {
                served.add_backends(&delegate.backends);
                served.has_other_backends |= allows_unready;
            }
            _ if view.options.selector.requirements.is_empty() => served.add_services(Some(&[])),
            _ => served.has_other_backends = true,
        }
    }
}

fn get<'a>(view: &mut View<'a>, kind: ResourceKind, name: &NamespacedName) -> Option<&'a RouterObject> {
    if let Resource::Router(object) = view.get(kind, &view.key.scope, name)? { Some(object) } else { None }
}
