//! The adapter of the Gateway API.
//!
//! A route gets the hosts that it shares with the listeners of each parent that has accepted it, and the addresses of
//! those parents' Gateways.

mod history;

use std::collections::{BTreeMap, BTreeSet};

use mcdns_model::{
    check::Reason,
    discovery::{Gateway, GatewayFact, Listener, NAMESPACE_NAME_LABEL, Parent, ParentRef, Route, RouteNamespaces},
};

pub(super) use history::carry_over;

use mcdns_model::{
    LoadBalancerItem, NamespacedName, Resource, ResourceKind, WorkloadKind,
    check::{Diagnostic, Severity, shorten},
    discovery::{Annotations, ServiceType, SourceKind},
    export::{EndpointCount, Export},
};

use super::view::View;

/// What the parents of a route give to one host.
#[derive(Default)]
struct Served<'a> {
    addresses: BTreeSet<LoadBalancerItem>,
    /// `None` if no Service backend needs to be ready.
    backends: Option<BTreeSet<&'a NamespacedName>>,
}

pub(super) fn derive(view: &mut View<'_>, fact: &GatewayFact) {
    if !view.options.has(SourceKind::GatewayRoutes) {
        return;
    }
    match fact {
        GatewayFact::Route(fact) => route(view, fact),
        GatewayFact::Gateway(fact) => report_gateway(view, fact),
        GatewayFact::ListenerSet(_) | GatewayFact::Namespace(_) => {}
    }
}

fn route(view: &mut View<'_>, route: &Route) {
    let (Some(cluster), Some(kind)) = (view.member(), WorkloadKind::parse(view.key.kind.as_str())) else { return };
    let none = Annotations::default();
    let annotations = if view.options.has(SourceKind::Annotations) { &route.annotations } else { &none };
    if annotations.is_excluded() {
        return;
    }
    view.report_ignored(annotations);
    let (uses_spec, annotated) = view.host_sources(annotations, "gateway-hostname-source");
    let mut hosts: BTreeMap<String, Served<'_>> = BTreeMap::new();
    // The hosts of the route, each with whether a listener serves it.
    let mut requested: BTreeMap<&str, bool> = BTreeMap::new();
    let mut is_attached = false;
    for (parent, rules, removed) in route.attachments() {
        if removed.is_some_and(|since| !view.is_in_grace(since)) {
            continue;
        }
        let Some((gateway, listeners)) = listeners(view, parent, kind) else { continue };
        is_attached = true;
        let addresses = addresses(view, gateway);
        // A route without hosts takes those of its listeners.
        let any = (uses_spec && rules.hostnames.is_empty()).then_some(None);
        let defined = rules.hostnames.iter().filter(|_| uses_spec);
        for wanted in defined.chain(&annotated).map(|host| Some(host.as_str())).chain(any) {
            let mut is_served = false;
            for host in listeners.iter().filter_map(|listener| intersection(wanted, listener.hostname.as_deref())) {
                is_served = true;
                let served = hosts.entry(host.to_owned()).or_default();
                served.addresses.extend(addresses.iter().cloned());
                if let Some(backends) = &rules.backends {
                    served.backends.get_or_insert_default().extend(backends);
                }
            }
            if let Some(host) = wanted {
                *requested.entry(host).or_default() |= is_served;
            }
        }
    }
    report_parents(view, route);
    if annotations.targets().is_some() {
        let finding = Diagnostic::new(Reason::IgnoredAnnotation, "the target annotation of a route is ignored");
        report(view, Severity::Warning, finding.field("metadata.annotations").help("move it to the Gateway"));
    }
    for (host, _) in requested.iter().filter(|(_, is_served)| !**is_served) {
        let message = format!("{} is omitted: it matches no listener of the route's parents", shorten(host));
        let finding = Diagnostic::new(Reason::HostWithoutListener, message).field("spec.hostnames");
        view.report(finding.help("add a listener for this host, or remove the host from the route"));
    }
    if is_attached && requested.is_empty() && hosts.is_empty() {
        let finding = Diagnostic::new(Reason::NoHosts, "neither the route nor its listeners have a host name");
        report(view, Severity::Info, finding.field("spec.hostnames").help("list the hosts that the route serves"));
    }
    if route.rules.backends.is_none() {
        yield_hosts(view, &mut hosts);
    }
    let (workload, ttl) = (view.workload(kind), view.ttl(annotations));
    for (host, Served { addresses, backends }) in hosts {
        let endpoints = backends.and_then(|backends| count_backends(view, backends));
        let export = Export::new(SourceKind::GatewayRoutes, cluster.clone(), addresses.into_iter().collect());
        view.export_host(&workload, &host, Export { endpoints, ttl, field: "spec.hostnames", ..export });
    }
}

/// Removes the hosts that another route of the namespace forwards to Services. A route that only redirects them has no
/// readiness, and would keep a cluster without backends in the answers.
fn yield_hosts(view: &mut View<'_>, hosts: &mut BTreeMap<String, Served<'_>>) {
    let parents: Vec<_> = hosts.keys().map(|host| NamespacedName::new(&view.key.namespace, host)).collect();
    for parent in &parents {
        for kind in [ResourceKind::HttpRoute, ResourceKind::GrpcRoute, ResourceKind::TlsRoute] {
            for other in view.children(kind, &view.key.scope, parent) {
                if let Resource::Gateway(fact) = other
                    && let GatewayFact::Route(other) = &**fact
                {
                    hosts.retain(|host, _| !other.attachments().any(|(_, rules, _)| rules.hostnames.contains(host)));
                }
            }
        }
    }
}

/// Returns the first host of a route with Service backends, by which [`yield_hosts`] finds it.
pub(super) fn forwarded_host(fact: &GatewayFact) -> Option<&str> {
    let GatewayFact::Route(Route { rules, .. }) = fact else { return None };
    rules.backends.as_ref().and(rules.hostnames.first()).map(String::as_str)
}

/// Returns the Gateway of a parent and the listeners that admit the route; `None` after a finding.
fn listeners<'a>(
    view: &mut View<'a>,
    parent: &ParentRef,
    kind: WorkloadKind,
) -> Option<(&'a Gateway, Vec<&'a Listener>)> {
    let (gateway, all) = match find_parent(view, parent) {
        Ok(found) => found,
        Err(why) => {
            let finding = Diagnostic::new(Reason::ParentMissing, why).field("spec.parentRefs");
            view.report(finding.help("restore the parent, or remove it from the route"));
            return None;
        }
    };
    let namespace = &view.key.namespace;
    let admits = |listener: &&Listener| {
        parent.section.as_ref().is_none_or(|section| *section == listener.name)
            && parent.port.is_none_or(|port| listener.port == Some(port))
            && listener.kinds.iter().any(|allowed| allowed == kind.as_str())
            && match &listener.namespaces {
                RouteNamespaces::Same => *namespace == parent.name.namespace,
                RouteNamespaces::All => true,
                RouteNamespaces::Selected(selector) => selector.matches(&namespace_labels(view, namespace)),
            }
    };
    let listeners: Vec<&Listener> = all.iter().filter(admits).collect();
    if listeners.is_empty() {
        let finding = Diagnostic::new(Reason::RouteNotAdmitted, format!("no listener of {parent} admits the route"));
        let help = "compare sectionName and port with the listeners, and check their protocol and allowedRoutes";
        view.report(finding.field("spec.parentRefs").help(help));
        return None;
    }
    Some((gateway, listeners))
}

/// Returns the Gateway of a parent and all listeners of the parent, or why there are none.
fn find_parent<'a>(view: &mut View<'a>, parent: &ParentRef) -> Result<(&'a Gateway, &'a [Listener]), String> {
    let set = match parent.is_listener_set.then(|| get(view, ResourceKind::ListenerSet, &parent.name)) {
        None => None,
        Some(Some(GatewayFact::ListenerSet(set))) if set.is_accepted => Some(set),
        Some(Some(_)) => return Err(format!("{parent} is not accepted by its Gateway")),
        Some(None) => return Err(format!("there is no {parent}")),
    };
    let name = set.map_or(&parent.name, |set| &set.gateway);
    let Some(GatewayFact::Gateway(gateway)) = get(view, ResourceKind::Gateway, name) else {
        return Err(format!("there is no Gateway {name}"));
    };
    Ok((gateway, set.map_or(&gateway.listeners, |set| &set.listeners)))
}

fn namespace_labels(view: &mut View<'_>, namespace: &str) -> BTreeMap<String, String> {
    let mut labels = match get(view, ResourceKind::Namespace, &NamespacedName::new("", namespace)) {
        Some(GatewayFact::Namespace(labels)) => labels.clone(),
        _ => BTreeMap::new(),
    };
    labels.insert(NAMESPACE_NAME_LABEL.to_owned(), namespace.to_owned());
    labels
}

/// Returns the more specific of two hosts if they overlap. An absent host matches any other.
fn intersection<'h>(route: Option<&'h str>, listener: Option<&'h str>) -> Option<&'h str> {
    let (Some(route), Some(listener)) = (route, listener) else { return route.or(listener) };
    let covers = |pattern: &str, host: &str| {
        pattern == host || pattern.strip_prefix('*').is_some_and(|suffix| host.ends_with(suffix))
    };
    covers(listener, route).then_some(route).or_else(|| covers(route, listener).then_some(listener))
}

/// Returns the addresses to publish for a Gateway.
fn addresses(view: &mut View<'_>, gateway: &Gateway) -> Vec<LoadBalancerItem> {
    annotated_targets(view, gateway).unwrap_or_else(|| {
        let is_usable = gateway.is_programmed && gateway.addresses_lost.is_none_or(|since| view.is_in_grace(since));
        if is_usable { gateway.addresses.clone() } else { Vec::new() }
    })
}

/// These need no `Programmed` condition, which a Gateway without an address of its own never gets.
fn annotated_targets(view: &View<'_>, gateway: &Gateway) -> Option<Vec<LoadBalancerItem>> {
    gateway.annotations.targets().filter(|_| view.options.has(SourceKind::Annotations))
}

/// Counts the endpoints of backend Services; `None` if one is an `ExternalName` Service, which never has any.
fn count_backends(view: &mut View<'_>, backends: BTreeSet<&NamespacedName>) -> Option<EndpointCount> {
    let scope = &view.key.scope;
    backends.into_iter().try_fold(EndpointCount::default(), |sum, name| {
        match view.get(ResourceKind::DiscoveredService, scope, name) {
            Some(Resource::Service(service)) if service.kind == ServiceType::ExternalName => None,
            _ => {
                let EndpointCount { ready, total } = view.endpoints(scope, name);
                Some(EndpointCount { ready: sum.ready + ready, total: sum.total + total })
            }
        }
    })
}

/// Reports the parents that have not accepted a route.
fn report_parents(view: &mut View<'_>, route: &Route) {
    for Parent { reference, status } in &route.parents {
        let (severity, message) = match &status.reason {
            _ if status.is_accepted => continue,
            Some(reason) if !status.is_behind => {
                (Severity::Warning, format!("{reference} has refused the route ({})", shorten(reason)))
            }
            _ => (Severity::Info, format!("{reference} has not yet accepted this version of the route")),
        };
        let finding = Diagnostic::new(Reason::RouteNotAccepted, message).field("status.parents");
        report(view, severity, finding.help("`kubectl describe` of the route shows the conditions of each parent"));
    }
}

/// Reports why a Gateway gives its routes no current address.
fn report_gateway(view: &mut View<'_>, gateway: &Gateway) {
    if annotated_targets(view, gateway).is_some() {
        return;
    }
    let (reason, field, message) = if !gateway.is_programmed {
        (
            Reason::GatewayNotProgrammed,
            "status.conditions",
            "the Gateway is not programmed, so its routes get no address from it",
        )
    } else if addresses(view, gateway).is_empty() {
        (Reason::GatewayWithoutAddress, "status.addresses", "the Gateway has no address")
    } else if gateway.addresses_lost.is_some() {
        (
            Reason::GatewayWithoutAddress,
            "status.addresses",
            "the Gateway has lost its addresses; the last ones stay in use for the grace period",
        )
    } else {
        return;
    };
    let finding = Diagnostic::new(reason, message).field(field);
    view.report(finding.help("check the conditions of the Gateway and the log of its controller"));
}

fn report(view: &mut View<'_>, severity: Severity, finding: Diagnostic) {
    view.report(finding.with_severity(severity));
}

fn get<'a>(view: &mut View<'a>, kind: ResourceKind, name: &NamespacedName) -> Option<&'a GatewayFact> {
    if let Resource::Gateway(fact) = view.get(kind, &view.key.scope, name)? { Some(fact) } else { None }
}
