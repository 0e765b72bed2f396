//! What the adapters of all routes share, so that backends and annotations mean the same for each kind.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_model::{
    ClusterName, LoadBalancerItem, NamespacedName, WorkloadKind,
    check::{Diagnostic, Reason, Severity},
    discovery::{RouteBackends, RouterObject, SourceKind},
    export::{Export, Forwarding},
};

use super::{annotations::with_targets, view::View};

/// How a route serves one host.
#[derive(Default)]
pub(super) struct Served<'a> {
    pub(super) addresses: BTreeSet<LoadBalancerItem>,
    pub(super) target_annotation: Option<&'a str>,
    pub(super) forwarding: Forwarding,
    /// Whether it forwards to something whose endpoints cannot be counted.
    pub(super) has_other_backends: bool,
    /// `None` if no Service backend needs to be ready.
    services: Option<BTreeSet<&'a NamespacedName>>,
}

/// The hosts of a route.
pub(super) type Hosts<'a> = BTreeMap<String, Served<'a>>;

impl<'a> Served<'a> {
    pub(super) fn add_services(&mut self, services: Option<&'a [NamespacedName]>) {
        if let Some(services) = services {
            self.services.get_or_insert_default().extend(services);
        }
    }

    pub(super) fn add_backends(&mut self, backends: &'a RouteBackends) {
        self.add_services(backends.services.as_deref());
        self.has_other_backends |= backends.has_others;
    }

    pub(super) fn into_export(
        mut self,
        view: &mut View<'_>,
        source: SourceKind,
        cluster: &ClusterName,
        allows_unready: bool,
    ) -> Export {
        let counts = &mut self.forwarding.services;
        for &name in self.services.iter().flatten() {
            if view.is_external_name(name) {
                self.has_other_backends = true;
            } else {
                counts.insert(name.clone(), view.endpoints(&view.key.scope, name));
            }
        }
        // A route whose weights are all 0 has no ready endpoint.
        let is_counted = self.services.is_some_and(|services| services.is_empty()) || !counts.is_empty();
        Export {
            endpoints: is_counted.then(|| counts.values().copied().sum()),
            allows_unready: allows_unready || self.has_other_backends,
            target_annotation: self.target_annotation.map(Into::into),
            forwarding: Some(self.forwarding.into()),
            ..Export::new(source, cluster.clone(), self.addresses.into_iter().collect())
        }
    }
}

impl View<'_> {
    /// Whether the route of a router is meant for mcdns. If so, reports the annotations that have no effect.
    pub(super) fn reads_route(&mut self, source: SourceKind, route: &RouterObject) -> bool {
        let is_read = self.options.has(source) && !route.annotations.is_excluded();
        if is_read {
            self.report_ignored(&route.annotations, &["hostname", "target", "ttl", "controller"]);
            self.report_mislabelled(&route.mislabelled);
        }
        is_read
    }

    /// Exports the hosts of such a route, with its annotated targets and TTL. `field` has those that are not annotated.
    pub(super) fn export_route<'r>(
        &mut self,
        source: SourceKind,
        route: &RouterObject,
        field: &'static str,
        hosts: impl IntoIterator<Item = (String, Served<'r>)>,
    ) {
        let (Some(cluster), Some(kind)) = (self.member(), WorkloadKind::parse(self.key.kind.as_str())) else { return };
        let (workload, ttl) = (self.workload(kind), self.ttl(&route.annotations));
        let annotated = route.annotations.hosts("hostname");
        for (host, served) in hosts {
            let field = if annotated.contains(&host) { "metadata.annotations" } else { field };
            let export = served.into_export(self, source, cluster, route.allows_unready);
            self.export_host(&workload, &host, Export { ttl, field, ..with_targets(export, &route.annotations) });
        }
    }

    pub(super) fn report_no_hosts(&mut self, field: &str) {
        let finding = Diagnostic::new(Reason::NoHosts, "the route has no host name").with_severity(Severity::Info);
        self.report(finding.field(field).help("name its hosts there, or annotate external-dns.kubernetes.io/hostname"));
    }

    pub(super) fn report_no_target(&mut self, why: &str) {
        let finding = Diagnostic::new(Reason::RouteWithoutTarget, format!("the route is not published: {why}"));
        let help = "annotate external-dns.kubernetes.io/target with the address or host name of its load balancer";
        self.report(finding.field("metadata.annotations").help(help));
    }
}
