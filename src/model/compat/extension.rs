//! The released kinds of extensions. The *successor* of a kind is the `ResourceKind` that the program uses instead.

use super::ObjectKey;
use crate::{ResourceKind, Scope};

macro_rules! extension_kinds {
    ($($(#[doc = $doc:literal])+ $kind:ident = $successor:ident,)+) => {
        /// What an [`Extension`](super::Extension) is about. Its key has the scope, namespace and name of the object that
        /// it is read from.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum ExtensionKind { $($(#[doc = $doc])+ $kind,)+ }

        /// Each kind with its successor.
        const KINDS: &[(ExtensionKind, ResourceKind)] = &[$((ExtensionKind::$kind, ResourceKind::$successor)),+];
    };
}

extension_kinds! {
    /// The spec of a TrafficPolicy.
    TrafficPolicy = TrafficPolicy,
    /// The status of a TrafficPolicy. It is a fact of its own, because it stays current while an edit is refused.
    PolicyStatus = PolicyStatus,
    /// The spec of a Drain.
    Drain = Drain,
    /// The status of a Drain.
    DrainStatus = DrainStatus,
    /// `status.pools` of a ServiceDNSRecord.
    ServicePools = ServicePools,
    /// `status.pools` of an IngressDNSRecord.
    IngressPools = IngressPools,
    /// The Services behind the hosts of an Ingress in a member.
    IngressBackends = IngressBackends,
    /// The addresses and pod networks of a Node in a member.
    NodeNetworks = NodeNetworks,
    /// `namespaceRules` and `reserveServiceNames` of a Domain.
    DomainRules = DomainRules,
    /// The notice that an object was restored from a backup.
    Restored = Restored,
    /// A Service, for discovery.
    Service = DiscoveredService,
    /// An EndpointSlice of a local Service, for discovery.
    Slice = DiscoveredSlice,
    /// An Ingress, for discovery.
    Ingress = DiscoveredIngress,
    /// The addresses of a Node, for discovery.
    NodeAddresses = NodeAddresses,
    /// A Namespace.
    Namespace = Namespace,
    /// A Gateway.
    Gateway = Gateway,
    /// A ListenerSet.
    ListenerSet = ListenerSet,
    /// An HTTPRoute.
    HttpRoute = HttpRoute,
    /// A GRPCRoute.
    GrpcRoute = GrpcRoute,
    /// A TLSRoute.
    TlsRoute = TlsRoute,
    /// A ServiceExport of the MCS API.
    ServiceExport = ServiceExport,
    /// A ServiceImport of the MCS API.
    ServiceImport = ServiceImport,
    /// An EndpointSlice of a ServiceImport.
    ImportedSlice = ImportedSlice,
    /// Says that the imports of a member and their slices have been listed, even if there are none.
    ImportsListed = ImportsListed,
    /// A ResourceBinding of Karmada.
    KarmadaBinding = KarmadaBinding,
    /// The template of a Service in Karmada.
    KarmadaService = KarmadaService,
    /// The template of an Ingress in Karmada.
    KarmadaIngress = KarmadaIngress,
    /// The template of a Deployment in Karmada.
    KarmadaDeployment = KarmadaDeployment,
    /// The template of a `StatefulSet` in Karmada.
    KarmadaStatefulSet = KarmadaStatefulSet,
    /// A Cluster of Karmada; see [`Inventories`](crate::Inventories).
    KarmadaCluster = KarmadaCluster,
    /// A cluster Secret of Argo CD; see [`Inventories`](crate::Inventories).
    ArgoCluster = ArgoCluster,
    /// A Cluster of ErieCanal or FSM.
    FlomeshCluster = FlomeshCluster,
    /// The gateway of such a Cluster.
    FlomeshGateway = FlomeshGateway,
    /// A ServiceExport of ErieCanal or FSM.
    FlomeshExport = FlomeshExport,
    /// A ServiceImport of ErieCanal or FSM.
    FlomeshImport = FlomeshImport,
    /// A GlobalTrafficPolicy.
    FlomeshPolicy = FlomeshPolicy,
    /// A service in Nacos.
    NacosService = NacosService,
    /// A VirtualService of Istio.
    VirtualService = VirtualService,
    /// A Gateway of Istio.
    IstioGateway = IstioGateway,
    /// A Service that may expose a Gateway of Istio.
    IstioService = IstioService,
    /// A Route of OpenShift.
    OpenShiftRoute = OpenShiftRoute,
    /// An IngressRoute of Traefik.
    IngressRoute = IngressRoute,
}

impl ExtensionKind {
    /// Returns the kind that the program uses in its place.
    pub fn successor(self) -> ResourceKind {
        KINDS[self as usize].1
    }

    /// Returns the kind that a successor stands for; `None` if that needs no envelope.
    pub fn of_successor(successor: ResourceKind) -> Option<Self> {
        KINDS.iter().find(|(.., other)| *other == successor).map(|(kind, ..)| *kind)
    }

    pub(super) fn of_family(family: &str) -> Option<Self> {
        Self::of_successor(ResourceKind::of_family(family)?)
    }

    /// The Kubernetes kind that a person would look for.
    pub fn as_str(self) -> &'static str {
        self.successor().as_str()
    }

    /// Whether it is read for discovery.
    pub fn is_discovered(self) -> bool {
        self.successor().is_discovered()
    }

    /// The family of its keys; see [`ObjectKey::foreign`].
    pub const fn family(self) -> &'static str {
        match KINDS[self as usize].1.family() {
            Some(family) => family,
            None => "",
        }
    }

    /// Returns the key of a fact of this kind.
    pub fn key(self, scope: Scope, namespace: &str, name: &str) -> ObjectKey {
        ObjectKey { scope, ..ObjectKey::foreign(namespace, name, self.family()) }
    }

    /// Returns the key of a fact of this kind in the host.
    pub fn host_key(self, namespace: &str, name: &str) -> ObjectKey {
        self.key(Scope::Host, namespace, name)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{
        ForeignRrset,
        compat::{Extension, Fact},
        traffic::Drain,
    };

    #[test]
    fn keys_name_their_kind() {
        for &(kind, ..) in KINDS {
            let key = kind.host_key("shop", "web");
            assert_eq!(key.extension_kind(), Some(kind));
            assert_eq!(key.to_string(), format!("{} shop/web", kind.as_str()));
        }
        assert_eq!(ObjectKey::foreign("shop", "web", "externaldns.k8s.io").extension_kind(), None);
    }

    #[test]
    fn an_extension_survives_its_envelope() {
        let extension = Extension::Drain(Arc::new(Drain::new("ohio".into())));
        assert_eq!(Extension::from_fact(&extension.to_fact()), Some(extension));
        assert_eq!(Extension::from_fact(&Fact::ForeignRrsets(vec![ForeignRrset::default()])), None);
    }
}
