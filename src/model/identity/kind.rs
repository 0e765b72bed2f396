//! The kinds of resources. A *resource* is what a source has parsed from an object for one purpose. For example, a
//! Service can give one resource for record objects and another for discovered names.

/// Distinguishes DNSEndpoints with the same namespace and name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum EndpointFamily {
    /// The API group of KubeFed.
    KubeFed,
    /// The API group of external-dns.
    ExternalDns,
    /// Records that external-dns has written to the webhook, and that no Kubernetes object holds.
    Webhook,
    /// The DNSEndpoint that mcdns wrote for a workload, which is read in place of the workload if the members cannot be
    /// read.
    StandIn,
}

impl EndpointFamily {
    /// All families.
    pub const ALL: [Self; 4] = [Self::KubeFed, Self::ExternalDns, Self::Webhook, Self::StandIn];

    /// What follows the kind in messages.
    pub const fn qualifier(self) -> Option<&'static str> {
        match self {
            Self::KubeFed => None,
            Self::ExternalDns => Some("externaldns.k8s.io"),
            Self::Webhook => Some("webhook"),
            Self::StandIn => Some("written"),
        }
    }
}

macro_rules! resource_kinds {
    ($($(#[doc = $doc:literal])+ $kind:ident $(($data:ty))? = $name:literal,)+) => {
        /// What a [`Resource`](crate::Resource) describes. One Kubernetes object can give several resources.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum ResourceKind {
            $($(#[doc = $doc])+ $kind $(($data))?,)+
        }

        impl ResourceKind {
            /// All kinds, with one family of DNSEndpoints.
            pub const ALL: &[Self] = &[$(Self::$kind $((<$data>::KubeFed))?),+];

            /// The Kubernetes kind that users know it by.
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$kind { .. } => $name),+ }
            }
        }
    };
}

// The predicates below rely on this order.
resource_kinds! {
    /// A Domain.
    Domain = "Domain",
    /// A member, whether KubeFed or another system such as Karmada lists it.
    Cluster = "KubeFedCluster",
    /// A ServiceDNSRecord.
    ServiceRecord = "ServiceDNSRecord",
    /// An IngressDNSRecord.
    IngressRecord = "IngressDNSRecord",
    /// The placement of a FederatedService.
    ServicePlacement = "FederatedService",
    /// The placement of a FederatedIngress.
    IngressPlacement = "FederatedIngress",
    /// The load balancers of a Service as the host reports them.
    ServiceStatus = "FederatedServiceStatus",
    /// A DNSEndpoint.
    DnsEndpoint(EndpointFamily) = "DNSEndpoint",

    /// The spec of a TrafficPolicy.
    TrafficPolicy = "TrafficPolicy",
    /// The status of a TrafficPolicy. It is a resource of its own, because it stays current while an edit is refused.
    PolicyStatus = "status of TrafficPolicy",
    /// The spec of a Drain.
    Drain = "Drain",
    /// The status of a Drain.
    DrainStatus = "status of Drain",
    /// `status.pools` of a ServiceDNSRecord.
    ServicePools = "status of ServiceDNSRecord",
    /// `status.pools` of an IngressDNSRecord.
    IngressPools = "status of IngressDNSRecord",
    /// The Services behind the hosts of an Ingress in a member.
    IngressBackends = "Ingress",
    /// The addresses and pod networks of a Node in a member.
    NodeNetworks = "Node",
    /// `namespaceRules` and `reserveServiceNames` of a Domain.
    DomainRules = "Domain",
    /// The notice that an object was restored from a backup.
    Restored = "restored",

    /// A Service, for discovery.
    DiscoveredService = "Service",
    /// An EndpointSlice of a local Service, for discovery.
    DiscoveredSlice = "EndpointSlice",
    /// An Ingress, for discovery.
    DiscoveredIngress = "Ingress",
    /// The addresses of a Node, for discovery.
    NodeAddresses = "Node",
    /// A Namespace.
    Namespace = "Namespace",
    /// A Gateway.
    Gateway = "Gateway",
    /// A ListenerSet.
    ListenerSet = "ListenerSet",
    /// An HTTPRoute.
    HttpRoute = "HTTPRoute",
    /// A GRPCRoute.
    GrpcRoute = "GRPCRoute",
    /// A TLSRoute.
    TlsRoute = "TLSRoute",
    /// A ServiceExport of the MCS API.
    ServiceExport = "ServiceExport",
    /// A ServiceImport of the MCS API.
    ServiceImport = "ServiceImport",
    /// An EndpointSlice of a ServiceImport.
    ImportedSlice = "EndpointSlice",
    /// Says that the imports of a member and their slices have been listed, even if there are none.
    ImportsListed = "list of",
    /// A ResourceBinding of Karmada.
    KarmadaBinding = "ResourceBinding",
    /// The template of a Service in Karmada.
    KarmadaService = "Service",
    /// The template of an Ingress in Karmada.
    KarmadaIngress = "Ingress",
    /// The template of a Deployment in Karmada.
    KarmadaDeployment = "Deployment",
    /// The template of a `StatefulSet` in Karmada.
    KarmadaStatefulSet = "StatefulSet",
    /// A Cluster of Karmada.
    KarmadaCluster = "Cluster",
    /// A cluster Secret of Argo CD.
    ArgoCluster = "Secret",
    /// A Cluster of ErieCanal or FSM.
    FlomeshCluster = "Cluster",
    /// The gateway of such a Cluster.
    FlomeshGateway = "Cluster",
    /// A ServiceExport of ErieCanal or FSM.
    FlomeshExport = "ServiceExport",
    /// A ServiceImport of ErieCanal or FSM.
    FlomeshImport = "ServiceImport",
    /// A GlobalTrafficPolicy.
    FlomeshPolicy = "GlobalTrafficPolicy",
    /// A service in Nacos.
    NacosService = "Nacos service",
    /// A VirtualService of Istio.
    VirtualService = "VirtualService",
    /// A Gateway of Istio.
    IstioGateway = "Gateway",
    /// A Service that may expose a Gateway of Istio.
    IstioService = "Service",
    /// A Route of OpenShift.
    OpenShiftRoute = "Route",
    /// An IngressRoute of Traefik.
    IngressRoute = "IngressRoute",

    /// Says that the objects of a member have been listed, even if there are none. It has no name.
    Member = "member",
    /// A Service, for record objects.
    Service = "Service",
    /// An EndpointSlice, for record objects.
    EndpointSlice = "EndpointSlice",
    /// An Endpoints object.
    Endpoints = "Endpoints",
    /// An Ingress, for record objects.
    Ingress = "Ingress",
    /// The topology labels of a Node.
    Node = "Node",
    /// The addresses of a host name. Its key has [`Scope::World`](super::Scope::World).
    HostAddresses = "host name",
    /// The load balancers in the status of an IngressDNSRecord, for servers that read no member.
    IngressStatus = "status of IngressDNSRecord",
}

impl ResourceKind {
    /// Whether it modifies other objects, and gives no names by itself.
    pub fn is_attached(self) -> bool {
        (Self::TrafficPolicy..=Self::Restored).contains(&self)
    }

    /// Whether it is a TrafficPolicy or a Drain.
    pub fn is_traffic(self) -> bool {
        matches!(self, Self::TrafficPolicy | Self::Drain)
    }

    /// Whether it is an additional resource that is read from the same Kubernetes object as another, such as its
    /// status.
    pub fn is_companion(self) -> bool {
        self.is_attached() && !self.is_traffic()
    }

    /// Whether it is discovered, and its annotations apply to the names of a workload.
    pub fn asks_for_names(self) -> bool {
        matches!(
            self,
            Self::DiscoveredService
                | Self::DiscoveredIngress
                | Self::HttpRoute
                | Self::GrpcRoute
                | Self::TlsRoute
                | Self::ServiceExport
                | Self::KarmadaService
                | Self::KarmadaIngress
                | Self::FlomeshExport
                | Self::FlomeshImport
                | Self::VirtualService
                | Self::OpenShiftRoute
                | Self::IngressRoute
        )
    }

    /// Whether it is read for discovery.
    pub fn is_discovered(self) -> bool {
        (Self::DiscoveredService..Self::Member).contains(&self)
    }
}
