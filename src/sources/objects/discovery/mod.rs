//! The resources that discovery reads: one module per system, each with its rows and parsers.
//!
//! These rows are independent of [`RESOURCES`](super::RESOURCES). A Service can be read through both, with different
//! selectors, so enabling a source changes nothing for the records of KubeFed.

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

/// A row that an enabled source needs, and the objects that it reads.
#[derive(Debug, Clone)]
pub struct DiscoveryResource {
    /// The row.
    pub resource: &'static ResourceType,
    /// Selects the objects.
    pub selector: LabelSelector,
}

/// Returns the resources that the enabled sources need.
pub fn discovery_resources(options: &DiscoveryOptions) -> Vec<DiscoveryResource> {
    let rows = [
        builtin::ROWS,
        gateway::ROWS,
        istio::ROWS,
        openshift::ROWS,
        traefik::ROWS,
        mcs::ROWS,
        karmada::ROWS,
        flomesh::ROWS,
        argocd::ROWS,
    ];
    rows.into_iter()
        .flatten()
        .filter_map(|resource| Some(DiscoveryResource { resource, selector: (resource.selection?)(options)? }))
        .collect()
}
