//! Derives DNS names and their addresses from OpenShift Routes.
//!
//! Each host name (*host*) of a Route leads to the first router that has admitted it and has an address.

use mcdns_model::{
    NamespacedName, Timestamp,
    check::{Finding, Reason, Severity, shorten, suggestion},
    discovery::{OpenShiftRoute, ROUTER_ANNOTATION, RouterFact, RouterObject, RouterVerdict, targets},
    traffic::WebPorts,
};

use super::{route::Served, view::View};

pub(super) fn derive(view: &mut View<'_>, object: &RouterObject, route: &OpenShiftRoute) {
    if !view.reads_route(object) {
        return;
    }
    let verdicts: Vec<_> =
        route.routers.iter().filter(|router| view.keeps_status(router.lost, "status.ingress")).collect();
    let annotated = object.annotations.hosts("hostname");
    let has_targets = object.annotations.targets().is_some();
    let admitting = || verdicts.iter().copied().filter(|router| router.refusal.is_none());
    let mut routers: Vec<_> = admitting().filter(|router| has_targets || router.target.is_some()).collect();
    for router in admitting().filter(|router| routers.iter().all(|other| other.host != router.host)) {
        view.report_no_target(&format!("router {} reports no routerCanonicalHostname", shorten(&router.name)));
    }
    if !has_targets {
        choose(view, route, &mut routers);
    }
    let mut template = Served { backends: view.count(&route.backends), ..Served::default() };
    // The Routes that share a host can list their routers in different orders. Noting all routers shows that such
    // Routes are behind the same load balancers.
    template.forwarding.load_balancers.extend(targets(admitting().flat_map(|router| &router.target)));
    // The Routes that are generated from one Ingress have different names in each cluster. Their Ingress serves as a
    // common Gateway, so that they share the host.
    let ingress =
        route.ingress.iter().map(|name| NamespacedName::new(&view.key.namespace, &format!("openshift:{name}")));
    template.forwarding.gateways.extend(ingress);
    // Each router is offered as an alternative, and the engine uses the first that has addresses in a view.
    let mut hosts = Vec::new();
    for router in routers {
        let mut names = annotated.clone();
        names.insert(router.host.clone());
        if router.has_wildcard
            && let Some((_, above)) = router.host.split_once('.')
        {
            names.insert(format!("*.{above}"));
        }
        let served = Served { addresses: targets(&router.target).into_iter().collect(), ..template.clone() };
        hosts.extend(names.into_iter().map(|host| (host, served.clone())));
    }
    report_verdicts(view, route);
    view.export_route(object, WebPorts::OF_PROXY, hosts);
}

/// Keeps only the router that the Route's annotation names. Without that annotation, reports if the routers have
/// different addresses.
fn choose(view: &mut View<'_>, route: &OpenShiftRoute, routers: &mut Vec<&RouterVerdict>) {
    let Some(&first) = routers.first() else { return };
    if let Some(wanted) = &route.router {
        if routers.iter().any(|router| router.name == *wanted) {
            return routers.retain(|router| router.name == *wanted);
        }
        let message = format!("router `{}` has not admitted the route, so the others are used", shorten(wanted));
        let finding = Finding::new(Reason::InvalidAnnotation, message).with_severity(Severity::Warning);
        let help = suggestion(wanted, routers.iter().map(|router| router.name.as_str()), "routers");
        view.report(finding.field(format!("metadata.annotations[{ROUTER_ANNOTATION}]")).help(help));
    } else if routers.iter().any(|router| router.host == first.host && router.target != first.target) {
        let names = routers.iter().map(|router| shorten(&router.name)).collect::<Vec<_>>().join(", ");
        let message = format!("several routers have admitted the route ({names}); the first with an address is used");
        let finding = Finding::new(Reason::RouterIgnored, message).with_severity(Severity::Info);
        view.report(
            finding
                .field("status.ingress")
                .help(format!("unless each serves its own view, choose one with the annotation {ROUTER_ANNOTATION}")),
        );
    }
}

/// Keeps the admissions of the Route's host that have disappeared from its status, each at its previous position in the
/// list.
pub(super) fn carry_over(new: &RouterObject, previous: &RouterObject, now: Timestamp) -> Option<RouterObject> {
    let (RouterFact::OpenShiftRoute(route), RouterFact::OpenShiftRoute(before)) = (&new.fact, &previous.fact) else {
        return None;
    };
    let mut routers = route.routers.clone();
    for (index, router) in before.routers.iter().enumerate() {
        if router.refusal.is_none()
            && route.host.as_ref().is_none_or(|host| *host == router.host)
            && route.routers.iter().all(|other| other.name != router.name)
        {
            routers
                .insert(index.min(routers.len()), RouterVerdict { lost: router.lost.or(Some(now)), ..router.clone() });
        }
    }
    (routers.len() > route.routers.len()).then(|| RouterObject {
        fact: RouterFact::OpenShiftRoute(OpenShiftRoute { routers, ..route.clone() }),
        ..new.clone()
    })
}

/// Reports the routers that have refused a Route, or that none has judged its host.
fn report_verdicts(view: &mut View<'_>, route: &OpenShiftRoute) {
    let mut report = |severity, message: String| {
        let finding = Finding::new(Reason::RouteNotAccepted, message).with_severity(severity);
        view.report(finding.field("status.ingress").help("`oc describe route` shows the verdict of each router"));
    };
    for (name, reason) in route.routers.iter().filter_map(|router| Some((&router.name, router.refusal.as_ref()?))) {
        report(Severity::Warning, format!("router {} has refused the route ({})", shorten(name), shorten(reason)));
    }
    if route.routers.iter().all(|router| router.lost.is_some()) {
        report(Severity::Info, "no router has admitted the host of the route yet".to_owned());
    }
}
