//! Finds objects by something other than their names, so that a route does not depend on all objects of a kind.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_model::{
    LoadBalancerItem, NamespacedName, ObjectKey, Resource, Scope,
    collections::{SortedMap, SortedSet},
    discovery::{GATEWAY_LABELS, RouterFact},
};

/// What an object can be found by, within its cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reference {
    /// The key and the value of a label in the selector of a Service.
    Selects(Arc<str>, Arc<str>),
    /// An address or a host name of the load balancer of a Service, or its cluster IP.
    Address(Arc<str>),
    /// The Gateway that a controller has created a Service for.
    Gateway(NamespacedName),
    /// A parent of an IngressRoute.
    Parent(NamespacedName),
}

/// The objects that have each reference.
#[derive(Debug, Clone, Default)]
pub(super) struct References(SortedMap<(Scope, Reference), SortedSet<NamespacedName>>);

impl References {
    /// Updates the index from the previous and the new version of an object. Returns its former and its new references.
    pub(super) fn update(&mut self, key: &ObjectKey, versions: [Option<&Resource>; 2]) -> Vec<(Scope, Reference)> {
        let scoped = |reference| (key.scope.clone(), reference);
        let [former, new] =
            versions.map(|one| one.into_iter().flat_map(|one| references(key, one)).map(scoped).collect::<Vec<_>>());
        let name = key.namespaced_name();
        for reference in &former {
            if self.0.get_mut(reference).is_some_and(|names| names.remove(&name) && names.is_empty()) {
                self.0.remove(reference);
            }
        }
        for reference in &new {
            self.0.entry(reference.clone()).or_default().insert(name.clone());
        }
        [former, new].concat()
    }

    pub(super) fn get(&self, scope: &Scope, reference: &Reference) -> Option<&SortedSet<NamespacedName>> {
        self.0.get(&(scope.clone(), reference.clone()))
    }
}

fn references(key: &ObjectKey, resource: &Resource) -> Vec<Reference> {
    match resource {
        Resource::Service(service) => {
            let texts = service.load_balancer.iter().flat_map(LoadBalancerItem::texts);
            let label = |key: &str| service.annotated.as_ref()?.labels.get(key);
            let namespace =
                label("gateway.envoyproxy.io/owning-gateway-namespace").map_or(&*key.namespace, String::as_str);
            let gateway = GATEWAY_LABELS.into_iter().find_map(label).map(|name| NamespacedName::new(namespace, name));
            texts
                .chain(&service.cluster_ips)
                .cloned()
                .map(Reference::Address)
                .chain(gateway.map(Reference::Gateway))
                .collect()
        }
        Resource::Router(object) if let RouterFact::IstioService(service) = &object.fact => {
            labels(&service.selector).collect()
        }
        Resource::Router(object) => object.parents.iter().cloned().map(Reference::Parent).collect(),
        _ => Vec::new(),
    }
}

/// Returns the references of a selector.
pub(super) fn labels(selector: &BTreeMap<String, String>) -> impl Iterator<Item = Reference> {
    selector.iter().map(|(key, value)| Reference::Selects(key.as_str().into(), value.as_str().into()))
}
