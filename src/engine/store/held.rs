//! The objects that have vanished from members, and that are stored only because the deletion guard holds them. They
//! keep their names, but the pools that depend on them are a last resort.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    ClusterName, NamespacedName, ObjectKey, RecordId, RecordKind, Resource, ResourceKind, Scope, collections::SortedMap,
};

use super::{Model, Touched};

/// The keys of each hold in a member. They are shared with the guard, so that an unchanged hold is recognised at once.
#[derive(Debug, Clone, Default)]
pub(crate) struct HeldObjects(pub(crate) SortedMap<(Scope, ResourceKind), Arc<BTreeSet<ObjectKey>>>);

impl HeldObjects {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn contains(&self, kind: ResourceKind, scope: &Scope, name: &NamespacedName) -> bool {
        !self.is_empty()
            && self.0.get(&(scope.clone(), kind)).is_some_and(|keys| keys.contains(&kind.key(scope.clone(), name)))
    }

    /// Returns the objects that are held here, but not in `other`.
    pub(crate) fn difference(&self, other: &Self) -> Vec<ObjectKey> {
        let mut missing = Vec::new();
        for (group, keys) in &self.0 {
            match other.0.get(group) {
                Some(others) if Arc::ptr_eq(keys, others) => {}
                Some(others) => missing.extend(keys.difference(others).cloned()),
                None => missing.extend(keys.iter().cloned()),
            }
        }
        missing
    }
}

impl Model {
    /// Whether a Service or an Ingress that record objects use is held, here or according to the report in use.
    pub(crate) fn is_backend_held(&self, kind: ResourceKind, cluster: &ClusterName, name: &NamespacedName) -> bool {
        if !self.reported.replaces(cluster, kind) {
            return self.is_own_backend_held(kind, cluster, name);
        }
        let backends = match kind {
            ResourceKind::Ingress => self.ingresses.get(name).map(|facts| &facts.backends),
            _ => self.services.get(name).map(|facts| &facts.backends),
        };
        backends.and_then(|backends| backends.get(cluster)).is_some_and(|backend| backend.is_held)
    }

    /// Whether this server holds a Service, its endpoints or an Ingress.
    pub(super) fn is_own_backend_held(&self, kind: ResourceKind, cluster: &ClusterName, name: &NamespacedName) -> bool {
        if self.held.is_empty() {
            return false;
        }
        let is_held = self.held.contains(kind, &Scope::Member(cluster.clone()), name);
        is_held || kind == ResourceKind::Service && self.are_endpoints_held(cluster, name)
    }

    /// Whether a Service has held endpoints, and no ready endpoint that exists.
    fn are_endpoints_held(&self, cluster: &ClusterName, service: &NamespacedName) -> bool {
        let Some(shard) = self.services.get(service).and_then(|facts| facts.shards.get(cluster)) else { return false };
        let scope = Scope::Member(cluster.clone());
        if shard.slices.is_empty() {
            return self.held.contains(ResourceKind::Endpoints, &scope, service);
        }
        let mut has_held = false;
        for (name, slice) in &shard.slices {
            let name = NamespacedName { namespace: service.namespace.clone(), name: name.clone() };
            if self.held.contains(ResourceKind::EndpointSlice, &scope, &name) {
                has_held = true;
            } else if let Resource::Endpoints(slice) = &slice.resource
                && slice.endpoints.iter().any(|endpoint| endpoint.ready)
            {
                return false;
            }
        }
        has_held
    }

    /// Returns the record object that uses a Service, an Ingress or endpoints in a member.
    pub(crate) fn record_using(&self, key: &ObjectKey) -> Option<Touched> {
        let Scope::Member(cluster) = &key.scope else { return None };
        let mut name = key.namespaced_name();
        let kind = match key.kind {
            ResourceKind::Ingress => RecordKind::Ingress,
            ResourceKind::Service | ResourceKind::Endpoints => RecordKind::Service,
            ResourceKind::EndpointSlice => {
                name.name = self.slice_services.get(&(cluster.clone(), name.clone()))?.clone();
                RecordKind::Service
            }
            _ => return None,
        };
        Some(Touched::Record(RecordId::object(kind, name)))
    }
}
