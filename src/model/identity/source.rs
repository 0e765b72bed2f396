//! The sources of discovered names.

crate::named_enum! {
    /// A source of discovered names.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum SourceKind {
        /// Services and Ingresses with the label `mcdns.io/publish`.
        Labels = "labels",
        /// The annotations of external-dns.
        Annotations = "annotations",
        /// Routes of the Gateway API.
        GatewayRoutes = "gatewayRoutes",
        /// ServiceExports of the MCS API.
        ServiceExports = "serviceExports",
        /// ErieCanal and FSM.
        Flomesh = "flomesh",
        /// ServiceImports of the MCS API.
        ClusterSet = "clusterSet",
        /// Karmada.
        Karmada = "karmada",
        /// Nacos.
        Nacos = "nacos",
        /// The record objects of KubeFed. They are always read, so no setting names this source.
        KubeFed = "kubefed",
        /// VirtualService objects of Istio.
        Istio = "istio",
        /// Routes of OpenShift.
        OpenShiftRoutes = "openshiftRoutes",
        /// IngressRoute objects of Traefik.
        Traefik = "traefik",
    }
    /// All sources.
    pub const ALL;
    /// Its name in the settings.
    pub const fn as_str;
}

impl SourceKind {
    /// Whether external-dns has this source too, and reads the provider annotations of its objects.
    pub fn has_provider_annotations(self) -> bool {
        self == Self::Annotations || Self::ROUTES.contains(&self)
    }

    /// The sources that the settings can enable.
    pub const OPTIONAL: &'static [Self] = &[
        Self::Labels,
        Self::Annotations,
        Self::GatewayRoutes,
        Self::Istio,
        Self::OpenShiftRoutes,
        Self::Traefik,
        Self::ServiceExports,
        Self::Flomesh,
        Self::ClusterSet,
        Self::Karmada,
        Self::Nacos,
    ];

    /// The sources that read routes.
    pub const ROUTES: &'static [Self] = &[Self::GatewayRoutes, Self::Istio, Self::OpenShiftRoutes, Self::Traefik];
}
