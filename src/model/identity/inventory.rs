//! The *inventories*: systems other than KubeFed that list clusters. An *entry* is the object for one cluster.

use super::ResourceKind;

/// An inventory of clusters, in order of precedence. KubeFedClusters precede them all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Inventory {
    /// The Clusters of Karmada.
    Karmada,
    /// The cluster Secrets of Argo CD.
    ArgoCd,
    /// The Clusters of ErieCanal or FSM.
    Flomesh,
}

impl Inventory {
    /// All inventories.
    pub const ALL: [Self; 3] = [Self::Karmada, Self::ArgoCd, Self::Flomesh];

    /// Its name in labels and output.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Karmada => "karmada",
            Self::ArgoCd => "argocd",
            Self::Flomesh => "flomesh",
        }
    }

    /// The kind of the objects that list its clusters.
    pub const fn kind(self) -> ResourceKind {
        match self {
            Self::Karmada => ResourceKind::KarmadaCluster,
            Self::ArgoCd => ResourceKind::ArgoCluster,
            Self::Flomesh => ResourceKind::FlomeshCluster,
        }
    }
}

impl ResourceKind {
    /// Returns the inventory whose entries are of this kind; `None` for KubeFedClusters and all other kinds.
    pub fn inventory(self) -> Option<Inventory> {
        Inventory::ALL.into_iter().find(|inventory| inventory.kind() == self)
    }
}
