//! The Kubernetes kinds from which DNS names are discovered. Each integration has a module with its kinds and parsers.
//!
//! These kinds are watched independently of those in [`RESOURCES`](super::RESOURCES), which KubeFed's record objects
//! use. A Service can be read through both, with different selectors, so enabling discovery does not affect those
//! records.
//!
//! To discover names from another kind:
//!
//! 1. Add a `SourceKind`, a `ResourceKind` and an adapter in `src/engine/adapters`, following `traefik.rs`. Give the
//!    resource a stored form, as `src/model/stored.rs` describes.
//! 2. Add its parser and table rows here. The watches, and the permissions that `join` grants, follow from the rows.
//! 3. List the kind in `src/model/report.rs`. In `src/report/wire.rs`, put its entries in a field that older releases
//!    ignore.
//! 4. Add a fixture to `src/sources/tests/kubernetes/discovery/suite`, and a demo to `deploy/demo/sources`.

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

use mcdns_model::{LabelSelector, discovery::DiscoveryOptions};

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
pub fn discovery_resources(options: &DiscoveryOptions) -> Vec<DiscoveryResource> {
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
    rows.into_iter()
        .flatten()
        .filter_map(|resource| Some(DiscoveryResource { resource, selector: (resource.selection?)(options)? }))
        .collect()
}
