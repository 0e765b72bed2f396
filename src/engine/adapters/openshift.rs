//! The adapter of OpenShift. Each host of a Route leads to the first router that has admitted it.

use mcdns_model::{
    check::{Diagnostic, Reason, Severity, shorten},
    discovery::{OpenShiftRoute, RouterObject, SourceKind, targets},
};

use super::{route::Served, view::View};

pub(super) fn derive(view: &mut View<'_>, object: &RouterObject, route: &OpenShiftRoute) {
    if !view.reads_route(SourceKind::OpenShiftRoutes, object) {
        return;
    }
    let (annotated, has_targets) = (object.annotations.hosts("hostname"), object.annotations.targets().is_some());
    let admitting = || route.routers.iter().filter(|router| router.refusal.is_none());
    // One export for each router: the engine uses the first that has addresses in a view.
    let mut hosts = Vec::new();
    for router in admitting().filter(|router| has_targets || router.target.is_some()) {
        for host in annotated.iter().filter(|host| **host != router.host).chain([&router.host]) {
            let mut served = Served::default();
            served.addresses.extend(targets(&router.target));
            // The Routes that share a host can list their routers in different orders.
            served.forwarding.load_balancers.extend(targets(admitting().flat_map(|router| &router.target)));
            served.add_backends(&route.backends);
            hosts.push((host.clone(), served));
        }
    }
    for router in admitting().filter(|router| hosts.iter().all(|(host, _)| *host != router.host)) {
        view.report_no_target(&format!("router {} reports no routerCanonicalHostname", shorten(&router.name)));
    }
    report_verdicts(view, route);
    view.export_route(SourceKind::OpenShiftRoutes, object, "spec.host", hosts);
}

/// Reports the routers that have refused a Route, or that none has judged its host.
fn report_verdicts(view: &mut View<'_>, route: &OpenShiftRoute) {
    let mut report = |severity, message: String| {
        let finding = Diagnostic::new(Reason::RouteNotAccepted, message).with_severity(severity);
        view.report(finding.field("status.ingress").help("`oc describe route` shows the verdict of each router"));
    };
    for (name, reason) in route.routers.iter().filter_map(|router| Some((&router.name, router.refusal.as_ref()?))) {
        report(Severity::Warning, format!("router {} has refused the route ({})", shorten(name), shorten(reason)));
    }
    if !route.routers.iter().any(|router| route.host.as_ref().is_none_or(|host| *host == router.host)) {
        report(Severity::Info, "no router has admitted the host of the route yet".to_owned());
    }
}
