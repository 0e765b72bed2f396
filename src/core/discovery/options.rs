//! Which sources are enabled, and their settings.

use std::{collections::BTreeSet, sync::Arc};

use super::InventoryOptions;
use crate::{
    dns::OwnerName,
    model::{ClusterName, LabelSelector},
};

/// The label that asks for the names of a Service or an Ingress.
pub const PUBLISH_LABEL: &str = "mcdns.io/publish";
/// The label that names the inventory of a cluster that has no KubeFedCluster: `karmada`, `argocd` or `flomesh`.
pub const INVENTORY_LABEL: &str = "mcdns.io/inventory";

/// A source of discovered names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum SourceKind {
    /// Services and Ingresses with [`PUBLISH_LABEL`].
    Labels,
    /// The annotations of external-dns.
    Annotations,
    /// Routes of the Gateway API.
    GatewayRoutes,
    /// ServiceExports of the MCS API.
    ServiceExports,
    /// ErieCanal and FSM.
    Flomesh,
    /// ServiceImports of the MCS API.
    ClusterSet,
    /// Karmada.
    Karmada,
    /// Nacos.
    Nacos,
}

/// The settings of discovery. By default, nothing is discovered.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DiscoveryOptions {
    /// The enabled sources.
    pub sources: BTreeSet<SourceKind>,
    /// The name of the Domain for three-level names.
    pub domain: Arc<str>,
    /// Narrows the objects whose annotations and routes are read.
    pub selector: LabelSelector,
    /// Set if [`SourceKind::ClusterSet`] is enabled.
    pub cluster_set: Option<ClusterSetOptions>,
    /// Where clusters without a KubeFedCluster come from, and how members are reached.
    pub inventories: InventoryOptions,
}

/// `sources.clusterSet`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterSetOptions {
    /// The zone.
    pub zone: OwnerName,
    /// The importing cluster whose view is served by default.
    pub cluster: ClusterName,
}

impl SourceKind {
    /// Its name in the settings.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Labels => "labels",
            Self::Annotations => "annotations",
            Self::GatewayRoutes => "gatewayRoutes",
            Self::ServiceExports => "serviceExports",
            Self::Flomesh => "flomesh",
            Self::ClusterSet => "clusterSet",
            Self::Karmada => "karmada",
            Self::Nacos => "nacos",
        }
    }
}

impl DiscoveryOptions {
    /// Whether a source is enabled.
    pub fn has(&self, source: SourceKind) -> bool {
        self.sources.contains(&source)
    }

    /// Whether any of these sources is enabled.
    pub fn has_any(&self, sources: &[SourceKind]) -> bool {
        sources.iter().any(|source| self.has(*source))
    }
}
