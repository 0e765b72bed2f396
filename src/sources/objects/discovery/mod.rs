//! The Kubernetes kinds from which DNS names are discovered. Each integration has a module with its kinds and parsers.
//!
//! These kinds are watched independently of those in [`RESOURCES`](super::RESOURCES), which KubeFed's record objects
//! use. A Service can be read through both, with different selectors, so enabling discovery does not affect those
//! records.
//!
//! To discover names from another kind, follow `traefik.rs` here and in `src/engine/adapters`:
//!
//! 1. Add its entry to `src/model/identity/kind.rs`, and its parser and row here.
//! 2. Follow the compiler and `cargo test`, and run `cargo xtask generate`.
//! 3. Add a fixture to `src/sources/tests/kubernetes/discovery/suite`, and a demo to `deploy/demo/sources`.

mod argocd;
mod builtin;
mod flomesh;
mod gateway;
mod istio;
mod karmada;
pub(super) mod limits;
mod mcs;
mod openshift;
mod router;
mod traefik;

use mcdns_model::{LabelSelector, RouteKind, discovery::DiscoveryOptions};

pub(crate) use self::argocd::secret_text;
use super::ResourceType;

/// A resource type that an enabled source needs, with its label selector.
#[derive(Debug, Clone)]
pub struct DiscoveryResource {
    /// The resource type.
    pub resource: &'static ResourceType,
    /// Selects the objects.
    pub selector: LabelSelector,
}

/// Returns the resources that the enabled sources need.
pub(crate) fn discovery_resources(options: &DiscoveryOptions) -> Vec<DiscoveryResource> {
    rows()
        .filter_map(|resource| Some(DiscoveryResource { resource, selector: (resource.selection?)(options)? }))
        .collect()
}

/// Returns each kind of route, with its resource as kubectl names it.
pub fn route_resources() -> impl Iterator<Item = (String, &'static RouteKind)> {
    rows().filter_map(|row| Some((row.resource_name(), row.resource_kind.route()?)))
}

fn route_rows() -> impl Iterator<Item = &'static ResourceType> {
    rows().filter(|row| row.resource_kind.route().is_some())
}

fn rows() -> impl Iterator<Item = &'static ResourceType> {
    let rows = [
        builtin::RESOURCE_TYPES,
        gateway::RESOURCE_TYPES,
        istio::RESOURCE_TYPES,
        openshift::RESOURCE_TYPES,
        traefik::RESOURCE_TYPES,
        mcs::RESOURCE_TYPES,
        karmada::RESOURCE_TYPES,
        flomesh::RESOURCE_TYPES,
        argocd::RESOURCE_TYPES,
    ];
    rows.into_iter().flatten()
}
