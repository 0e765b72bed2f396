//! The adapter of Karmada.
//!
//! The binding of a Service or an Ingress gives its placement and its addresses. Its `health` says only that an address
//! exists, so readiness comes from the slices in the member or, where those cannot be read, from the ready replicas in
//! the bindings of the workloads that the Service selects.

use std::sync::{Arc, LazyLock};

use mcdns_model::{
    ClusterName, Inventory, NamespacedName, Resource, ResourceKind, Scope, Timestamp, WorkloadKind, WorkloadRef,
    discovery::{KarmadaBinding, KarmadaFact, SourceKind},
    export::{EndpointCount, Export},
    health::Health,
};

use super::view::View;
use crate::store::stale_kinds;

/// The parent of all templates of workloads in a namespace.
static ALL_WORKLOADS: LazyLock<Arc<str>> = LazyLock::new(Arc::default);
/// The kinds of workloads whose replicas are counted.
const WORKLOADS: [ResourceKind; 2] = [ResourceKind::KarmadaDeployment, ResourceKind::KarmadaStatefulSet];

pub(super) fn parent(fact: &KarmadaFact) -> Option<&Arc<str>> {
    match fact {
        KarmadaFact::Binding(binding) => Some(&binding.resource),
        KarmadaFact::Workload(..) => Some(&ALL_WORKLOADS),
        _ => None,
    }
}

/// Exports the Service or Ingress of a binding in each of its clusters. [`restrict`] then applies the placement.
pub(super) fn derive(view: &mut View<'_>, fact: &KarmadaFact) {
    let KarmadaFact::Binding(binding) = fact else { return };
    let Some((kind, name)) = binding.resource.split_once('/') else { return };
    let (kind, template) = match WorkloadKind::parse(kind) {
        Some(kind @ WorkloadKind::Service) => (kind, ResourceKind::KarmadaService),
        Some(kind @ WorkloadKind::Ingress) => (kind, ResourceKind::KarmadaIngress),
        _ => return,
    };
    let workload = WorkloadRef { kind, name: NamespacedName::new(&view.key.namespace, name) };
    let has_addresses = binding.statuses.values().flatten().any(|status| !status.addresses.is_empty());
    let hosts = match view.get(template, &Scope::Host, &workload.name).and_then(karmada) {
        Some(KarmadaFact::Ingress(hosts)) => Some(hosts),
        Some(KarmadaFact::Service(service)) if service.is_load_balancer || has_addresses => None,
        None if kind == WorkloadKind::Service && has_addresses => None,
        _ => return,
    };
    let bound = Bound::new(view, &workload, binding);
    for cluster in binding.placed.union(&binding.evicted) {
        let export = bound.export(view, cluster);
        let Some(hosts) = hosts else {
            view.export(&workload, export);
            continue;
        };
        for host in hosts {
            view.export_host(&workload, host, Export { field: "spec.rules[].host", ..export.clone() });
        }
    }
}

/// Applies Karmada's placement to the exports of an adapter, whatever their source.
pub(super) fn restrict(view: &mut View<'_>) {
    let mut exports = std::mem::take(&mut view.output.exports);
    for same_record in exports.chunk_by_mut(|one, other| one.0 == other.0) {
        let Some(workload) = same_record[0].0.workload() else { continue };
        let resource = format!("{}/{}", workload.kind.as_str(), workload.name.name);
        let Some(binding) = binding_of(view, &workload.name.namespace, &resource) else { continue };
        let bound = Bound::new(view, &workload, binding);
        for (_, export) in same_record {
            export.is_placed &= bound.gets_traffic(view, &export.cluster);
        }
    }
    view.output.exports = exports;
}

/// Keeps the last status where a binding has none, because the object that was applied before may still serve.
pub(super) fn carry_over(new: &KarmadaFact, previous: &KarmadaFact, _: Option<Timestamp>) -> Option<KarmadaFact> {
    let (KarmadaFact::Binding(new), KarmadaFact::Binding(previous)) = (new, previous) else { return None };
    let mut merged = new.clone();
    for (cluster, status) in merged.statuses.iter_mut().filter(|(_, status)| status.is_none()) {
        *status = previous.status(cluster).cloned();
    }
    (merged != *new).then_some(KarmadaFact::Binding(merged))
}

/// A template's binding, with the bindings of the workloads behind it.
struct Bound<'a> {
    workload: WorkloadRef,
    binding: &'a KarmadaBinding,
    backends: Vec<&'a KarmadaBinding>,
}

impl<'a> Bound<'a> {
    fn new<'v: 'a>(view: &mut View<'v>, workload: &WorkloadRef, binding: &'a KarmadaBinding) -> Self {
        let is_service = workload.kind == WorkloadKind::Service;
        let selected = if is_service { selected_by(view, &workload.name) } else { Vec::new() };
        let backends = selected.iter().filter_map(|resource| binding_of(view, &workload.name.namespace, resource));
        Self { workload: workload.clone(), binding, backends: backends.collect() }
    }

    fn export(&self, view: &mut View<'_>, cluster: &ClusterName) -> Export {
        let reported = self.binding.status(cluster).map(|status| status.addresses.clone()).unwrap_or_default();
        let mut export = Export::new(SourceKind::Karmada, cluster.clone(), reported);
        if self.workload.kind != WorkloadKind::Service {
            return export;
        }
        let statuses = self.backends.iter().filter_map(|backend| backend.status(cluster));
        export.endpoints = (!self.backends.is_empty()).then(|| {
            statuses.fold(EndpointCount::default(), |sum, status| EndpointCount {
                ready: sum.ready.saturating_add(status.ready),
                total: sum.total.saturating_add(status.total),
            })
        });
        let (member, name) = (Scope::Member(cluster.clone()), &self.workload.name);
        let is_stale = view.cluster(cluster).is_some_and(|cluster| {
            stale_kinds(cluster, &[ResourceKind::Service, ResourceKind::EndpointSlice]).next().is_some()
        });
        if !is_stale && let Some(Resource::Service(service)) = view.get(ResourceKind::DiscoveredService, &member, name)
        {
            // Kubernetes keeps an empty slice for a Service without pods, so no slice means that none has been read yet.
            if !view.slices(&member, name).is_empty() {
                export.endpoints = Some(view.endpoints(&member, name));
            }
            if !service.load_balancer.is_empty() {
                export.addresses.clone_from(&service.load_balancer);
            }
        }
        export
    }

    /// Whether the template, or all that it selects, is being moved out of a cluster.
    fn is_evicted(&self, cluster: &ClusterName) -> bool {
        [std::slice::from_ref(&self.binding), &self.backends[..]].into_iter().any(|bindings| {
            bindings.iter().any(|binding| binding.evicted.contains(cluster))
                && !bindings.iter().any(|binding| binding.placed.contains(cluster))
        })
    }

    /// Whether the placement lets a cluster have traffic. An evicted cluster keeps it until another one can take it.
    fn gets_traffic(&self, view: &mut View<'_>, cluster: &ClusterName) -> bool {
        if self.is_evicted(cluster) {
            // Without a load balancer, other sources supply the addresses.
            let needs_address = !self.export(view, cluster).addresses.is_empty();
            return !self.binding.placed.iter().filter(|other| !self.is_evicted(other)).any(|other| {
                let export = self.export(view, other);
                view.cluster(other).is_some_and(|other| Health::from_readiness(other.readiness()) == Health::Ready)
                    && export.endpoints.is_none_or(|endpoints| endpoints.ready > 0)
                    && !(needs_address && export.addresses.is_empty())
            });
        }
        // Karmada has no say about clusters that it does not know.
        self.binding.placed.contains(cluster)
            || !(self.binding.statuses.contains_key(cluster)
                || view.cluster(cluster).is_some_and(|cluster| cluster.inventory == Some(Inventory::Karmada)))
    }
}

/// Returns `KIND/NAME` of the workloads whose pods a Service selects. Without templates, those of its name are assumed.
fn selected_by(view: &mut View<'_>, service: &NamespacedName) -> Vec<Arc<str>> {
    let all = NamespacedName { namespace: service.namespace.clone(), name: ALL_WORKLOADS.clone() };
    let templates: Vec<_> = WORKLOADS.into_iter().flat_map(|kind| view.children(kind, &Scope::Host, &all)).collect();
    let selector = match view.get(ResourceKind::KarmadaService, &Scope::Host, service).and_then(karmada) {
        Some(KarmadaFact::Service(service)) if service.selector.is_empty() => return Vec::new(),
        Some(KarmadaFact::Service(service)) if !templates.is_empty() => &service.selector,
        _ => return WORKLOADS.map(|kind| format!("{}/{}", kind.as_str(), service.name).into()).into(),
    };
    let selected = templates.into_iter().filter_map(|template| match karmada(template)? {
        KarmadaFact::Workload(resource, labels) => {
            selector.iter().all(|(key, value)| labels.get(key) == Some(value)).then(|| resource.clone())
        }
        _ => None,
    });
    selected.collect()
}

fn binding_of<'a>(view: &mut View<'a>, namespace: &str, resource: &str) -> Option<&'a KarmadaBinding> {
    let bindings = view.children(ResourceKind::KarmadaBinding, &Scope::Host, &NamespacedName::new(namespace, resource));
    if let KarmadaFact::Binding(binding) = karmada(bindings.into_iter().next()?)? { Some(binding) } else { None }
}

fn karmada(extension: &Resource) -> Option<&KarmadaFact> {
    if let Resource::Karmada(fact) = extension { Some(fact) } else { None }
}
