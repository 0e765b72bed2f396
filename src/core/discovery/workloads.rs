//! The adapters of Services and Ingresses.

use super::{IngressFact, ServiceFact, SourceKind, WorkloadKind, export::Export, view::View};

pub(super) fn service(view: &mut View<'_>, service: &ServiceFact) {
    let Some(cluster) = view.member() else { return };
    if service.is_labelled && view.options.has(SourceKind::Labels) {
        let workload = view.workload(WorkloadKind::Service);
        let endpoints = Some(view.endpoints(&view.key.scope, &workload.name));
        let export = Export::new(SourceKind::Labels, cluster.clone(), service.load_balancer.clone());
        view.export(&workload, Export { endpoints, ..export });
    }
}

pub(super) fn ingress(view: &mut View<'_>, ingress: &IngressFact) {
    let Some(cluster) = view.member() else { return };
    if ingress.is_labelled && view.options.has(SourceKind::Labels) {
        let workload = view.workload(WorkloadKind::Ingress);
        for host in &ingress.hosts {
            let export = Export::new(SourceKind::Labels, cluster.clone(), ingress.load_balancer.clone());
            view.export_host(&workload, host, Export { field: "spec.rules[].host", ..export });
        }
    }
}
