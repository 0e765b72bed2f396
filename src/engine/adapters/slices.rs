//! Counts the ready endpoints of Services for discovery, from their EndpointSlices.
//!
//! `View` is the context in which names are derived from one object, "the object" below. It is not a split-horizon
//! view.

use mcdns_model::{
    NamespacedName, Resource, ResourceKind, Scope,
    discovery::{ServiceFact, ServiceType, SliceFact},
    export::EndpointCount,
};

use super::view::View;

impl<'a> View<'a> {
    /// Counts the endpoints of a Service in a member. A pod of a dual-stack Service is in a slice of each IP family, so
    /// only the family with more ready endpoints counts.
    pub(super) fn endpoints(&mut self, member: &Scope, service: &NamespacedName) -> EndpointCount {
        let mut families = [(0, 0); 2];
        for slice in self.slices(member, service) {
            let (ready, total) = &mut families[usize::from(slice.is_ipv6)];
            *ready += slice.ready;
            *total += slice.total;
        }
        let (ready, total) = families[0].max(families[1]);
        EndpointCount { ready, total }
    }

    /// Counts the endpoints behind the names of the Service that has the object's name. Returns `None` if nothing shows
    /// whether it can serve: its type is `ExternalName`, or it has neither a selector nor an EndpointSlice.
    pub(super) fn own_endpoints(&mut self, service: &ServiceFact) -> Option<EndpointCount> {
        let name = self.name();
        let is_uncounted = service.kind == ServiceType::ExternalName
            || service.lacks_selector && self.slices(&self.key.scope, &name).is_empty();
        (!is_uncounted).then(|| self.endpoints(&self.key.scope, &name))
    }

    /// Whether a Service in the object's cluster is of type `ExternalName`, which works without endpoints.
    pub(super) fn is_external_name(&mut self, service: &NamespacedName) -> bool {
        let found = self.get(ResourceKind::DiscoveredService, &self.key.scope, service);
        matches!(found, Some(Resource::Service(service)) if service.kind == ServiceType::ExternalName)
    }

    /// Whether a Service in the object's cluster is annotated to work without a ready endpoint.
    pub(super) fn allows_unready(&mut self, service: &NamespacedName) -> bool {
        let kind = if self.member().is_some() { ResourceKind::DiscoveredService } else { ResourceKind::KarmadaService };
        self.get_object(kind, &self.key.scope, service).is_some_and(|object| object.allows_unready)
    }

    /// Reads the slices of a Service in a member.
    pub(super) fn slices(&mut self, member: &Scope, service: &NamespacedName) -> Vec<&'a SliceFact> {
        self.is_held |= self.are_endpoints_held(member, service);
        let facts = self.children(ResourceKind::DiscoveredSlice, member, service).into_iter();
        facts.filter_map(|fact| if let Resource::Slice(slice) = fact { Some(&**slice) } else { None }).collect()
    }

    /// Whether a Service has a held slice, and no ready endpoint in a slice that exists.
    fn are_endpoints_held(&self, member: &Scope, service: &NamespacedName) -> bool {
        const KIND: ResourceKind = ResourceKind::DiscoveredSlice;
        if self.model.held.is_empty() {
            return false;
        }
        let is_held = |name: &NamespacedName| self.model.held.contains(KIND, member, name);
        let has_ready = |name: &NamespacedName| matches!(self.model.resource(KIND, member, name), Some((_, Resource::Slice(slice))) if slice.ready > 0);
        let names = self.children.of(KIND, member, service);
        names.iter().any(is_held) && names.iter().all(|name| is_held(name) || !has_ready(name))
    }
}
