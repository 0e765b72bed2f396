//! Represents newer kinds of objects in types that cannot gain variants.
//!
//! Earlier versions of the library published [`Fact`], the contents of an object, and stored state has the same form. A
//! kind that was added later, an *extension*, is therefore wrapped in an *envelope*: JSON in the only entry of a
//! [`Fact::ForeignRrsets`], the variant for DNSEndpoints. The name in its key ends in `@` and a *family* that
//! identifies the real kind, as in `web@mcdns.io/policy`.
//!
//! The *successor* of a kind is the `ResourceKind` that the program uses instead.

use std::{collections::BTreeMap, sync::Arc};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::{Fact, ObjectKey, PolicyStatus, Restored, TrafficPolicy};
use crate::{
    DomainRules, ForeignRrset, ResourceKind, Scope,
    discovery::{
        FlomeshFact, GatewayFact, ImportedSlice, IngressFact, KarmadaFact, McsFact, NacosFact, NodeAddresses,
        RouterObject, ServiceFact, SliceFact,
    },
    traffic::{Drain, DrainStatus, ReportedPool},
};

/// The record type of an envelope's entry.
const ENVELOPE: &str = "mcdns extension";

/// What an [`Extension`] is about. Its key has the scope, namespace and name of the object that it is read from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum ExtensionKind {
    /// The spec of a TrafficPolicy.
    TrafficPolicy,
    /// The status of a TrafficPolicy. It is a fact of its own, because it stays current while an edit is refused.
    PolicyStatus,
    /// The spec of a Drain.
    Drain,
    /// The status of a Drain.
    DrainStatus,
    /// `status.pools` of a ServiceDNSRecord.
    ServicePools,
    /// `status.pools` of an IngressDNSRecord.
    IngressPools,
    /// The Services behind the hosts of an Ingress in a member.
    IngressBackends,
    /// The addresses and pod networks of a Node in a member.
    NodeNetworks,
    /// `namespaceRules` and `reserveServiceNames` of a Domain.
    DomainRules,
    /// The notice that an object was restored from a backup.
    Restored,
    // The kinds from here on are read for discovery.
    /// A Service, for discovery.
    Service,
    /// An EndpointSlice of a local Service, for discovery.
    Slice,
    /// An Ingress, for discovery.
    Ingress,
    /// The addresses of a Node, for discovery.
    NodeAddresses,
    /// A Namespace.
    Namespace,
    /// A Gateway.
    Gateway,
    /// A ListenerSet.
    ListenerSet,
    /// An HTTPRoute.
    HttpRoute,
    /// A GRPCRoute.
    GrpcRoute,
    /// A TLSRoute.
    TlsRoute,
    /// A ServiceExport of the MCS API.
    ServiceExport,
    /// A ServiceImport of the MCS API.
    ServiceImport,
    /// An EndpointSlice of a ServiceImport.
    ImportedSlice,
    /// Says that the imports of a member and their slices have been listed, even if there are none.
    ImportsListed,
    /// A ResourceBinding of Karmada.
    KarmadaBinding,
    /// The template of a Service in Karmada.
    KarmadaService,
    /// The template of an Ingress in Karmada.
    KarmadaIngress,
    /// The template of a Deployment in Karmada.
    KarmadaDeployment,
    /// The template of a `StatefulSet` in Karmada.
    KarmadaStatefulSet,
    /// A Cluster of Karmada; see [`Inventories`](crate::Inventories).
    KarmadaCluster,
    /// A cluster Secret of Argo CD; see [`Inventories`](crate::Inventories).
    ArgoCluster,
    /// A Cluster of ErieCanal or FSM.
    FlomeshCluster,
    /// The gateway of such a Cluster.
    FlomeshGateway,
    /// A ServiceExport of ErieCanal or FSM.
    FlomeshExport,
    /// A ServiceImport of ErieCanal or FSM.
    FlomeshImport,
    /// A GlobalTrafficPolicy.
    FlomeshPolicy,
    /// A service in Nacos.
    NacosService,
    /// A VirtualService of Istio.
    VirtualService,
    /// A Gateway of Istio.
    IstioGateway,
    /// A Service that may expose a Gateway of Istio.
    IstioService,
    /// A Route of OpenShift.
    OpenShiftRoute,
    /// An IngressRoute of Traefik.
    IngressRoute,
}

/// The contents of an envelope.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Extension {
    /// For [`ExtensionKind::TrafficPolicy`].
    TrafficPolicy(Arc<TrafficPolicy>),
    /// For [`ExtensionKind::PolicyStatus`].
    PolicyStatus(PolicyStatus),
    /// For [`ExtensionKind::Drain`].
    Drain(Arc<Drain>),
    /// For [`ExtensionKind::DrainStatus`].
    DrainStatus(DrainStatus),
    /// For [`ExtensionKind::ServicePools`] and [`ExtensionKind::IngressPools`].
    Pools(Vec<ReportedPool>),
    /// For [`ExtensionKind::IngressBackends`]: names of Services by the host of their rule, in lower case. Rules
    /// without a host and the default backend have the empty host.
    IngressBackends(BTreeMap<String, Vec<Arc<str>>>),
    /// For [`ExtensionKind::NodeNetworks`].
    NodeNetworks(Vec<IpNet>),
    /// For [`ExtensionKind::DomainRules`].
    DomainRules(Arc<DomainRules>),
    /// For [`ExtensionKind::Restored`].
    Restored(Arc<Restored>),
    /// For [`ExtensionKind::Service`].
    Service(Arc<ServiceFact>),
    /// For [`ExtensionKind::Slice`].
    Slice(Arc<SliceFact>),
    /// For [`ExtensionKind::Ingress`].
    Ingress(Arc<IngressFact>),
    /// For [`ExtensionKind::NodeAddresses`].
    NodeAddresses(Arc<NodeAddresses>),
    /// For the kinds of the Gateway API, and [`ExtensionKind::Namespace`].
    Gateway(Arc<GatewayFact>),
    /// For the kinds of the MCS API.
    Mcs(Arc<McsFact>),
    /// For the kinds of Karmada.
    Karmada(Arc<KarmadaFact>),
    /// For the kinds of ErieCanal and FSM.
    Flomesh(Arc<FlomeshFact>),
    /// For [`ExtensionKind::NacosService`].
    Nacos(Arc<NacosFact>),
    /// For an [`ExtensionKind::ImportedSlice`] that has the cluster IP of a Service instead of its Pods.
    ClusterIpSlice(Arc<ImportedSlice>),
    /// For the kinds of Istio, OpenShift and Traefik. Its contents are not part of the stable interface.
    #[doc(hidden)]
    Router(Arc<RouterObject>),
}

/// Each kind with its family and its successor.
const KINDS: &[(ExtensionKind, &str, ResourceKind)] = &[
    (ExtensionKind::TrafficPolicy, "mcdns.io/policy", ResourceKind::TrafficPolicy),
    (ExtensionKind::PolicyStatus, "mcdns.io/policy-status", ResourceKind::PolicyStatus),
    (ExtensionKind::Drain, "mcdns.io/drain", ResourceKind::Drain),
    (ExtensionKind::DrainStatus, "mcdns.io/drain-status", ResourceKind::DrainStatus),
    (ExtensionKind::ServicePools, "mcdns.io/service-pools", ResourceKind::ServicePools),
    (ExtensionKind::IngressPools, "mcdns.io/ingress-pools", ResourceKind::IngressPools),
    (ExtensionKind::IngressBackends, "mcdns.io/ingress-backends", ResourceKind::IngressBackends),
    (ExtensionKind::NodeNetworks, "mcdns.io/node-networks", ResourceKind::NodeNetworks),
    (ExtensionKind::DomainRules, "mcdns.io/domain-rules", ResourceKind::DomainRules),
    (ExtensionKind::Restored, "mcdns.io/restored", ResourceKind::Restored),
    (ExtensionKind::Service, "mcdns.io/service", ResourceKind::DiscoveredService),
    (ExtensionKind::Slice, "mcdns.io/slice", ResourceKind::DiscoveredSlice),
    (ExtensionKind::Ingress, "mcdns.io/ingress", ResourceKind::DiscoveredIngress),
    (ExtensionKind::NodeAddresses, "mcdns.io/node-addresses", ResourceKind::NodeAddresses),
    (ExtensionKind::Namespace, "mcdns.io/namespace", ResourceKind::Namespace),
    (ExtensionKind::Gateway, "mcdns.io/gateway", ResourceKind::Gateway),
    (ExtensionKind::ListenerSet, "mcdns.io/listener-set", ResourceKind::ListenerSet),
    (ExtensionKind::HttpRoute, "mcdns.io/http-route", ResourceKind::HttpRoute),
    (ExtensionKind::GrpcRoute, "mcdns.io/grpc-route", ResourceKind::GrpcRoute),
    (ExtensionKind::TlsRoute, "mcdns.io/tls-route", ResourceKind::TlsRoute),
    (ExtensionKind::ServiceExport, "mcdns.io/service-export", ResourceKind::ServiceExport),
    (ExtensionKind::ServiceImport, "mcdns.io/service-import", ResourceKind::ServiceImport),
    (ExtensionKind::ImportedSlice, "mcdns.io/imported-slice", ResourceKind::ImportedSlice),
    (ExtensionKind::ImportsListed, "mcdns.io/imports-listed", ResourceKind::ImportsListed),
    (ExtensionKind::KarmadaBinding, "mcdns.io/karmada-binding", ResourceKind::KarmadaBinding),
    (ExtensionKind::KarmadaService, "mcdns.io/karmada-service", ResourceKind::KarmadaService),
    (ExtensionKind::KarmadaIngress, "mcdns.io/karmada-ingress", ResourceKind::KarmadaIngress),
    (ExtensionKind::KarmadaDeployment, "mcdns.io/karmada-deployment", ResourceKind::KarmadaDeployment),
    (ExtensionKind::KarmadaStatefulSet, "mcdns.io/karmada-stateful-set", ResourceKind::KarmadaStatefulSet),
    (ExtensionKind::KarmadaCluster, "mcdns.io/karmada-cluster", ResourceKind::KarmadaCluster),
    (ExtensionKind::ArgoCluster, "mcdns.io/argocd-cluster", ResourceKind::ArgoCluster),
    (ExtensionKind::FlomeshCluster, "mcdns.io/flomesh-cluster", ResourceKind::FlomeshCluster),
    (ExtensionKind::FlomeshGateway, "mcdns.io/flomesh-gateway", ResourceKind::FlomeshGateway),
    (ExtensionKind::FlomeshExport, "mcdns.io/flomesh-export", ResourceKind::FlomeshExport),
    (ExtensionKind::FlomeshImport, "mcdns.io/flomesh-import", ResourceKind::FlomeshImport),
    (ExtensionKind::FlomeshPolicy, "mcdns.io/flomesh-policy", ResourceKind::FlomeshPolicy),
    (ExtensionKind::NacosService, "mcdns.io/nacos-service", ResourceKind::NacosService),
    (ExtensionKind::VirtualService, "mcdns.io/virtual-service", ResourceKind::VirtualService),
    (ExtensionKind::IstioGateway, "mcdns.io/istio-gateway", ResourceKind::IstioGateway),
    (ExtensionKind::IstioService, "mcdns.io/istio-service", ResourceKind::IstioService),
    (ExtensionKind::OpenShiftRoute, "mcdns.io/openshift-route", ResourceKind::OpenShiftRoute),
    (ExtensionKind::IngressRoute, "mcdns.io/ingress-route", ResourceKind::IngressRoute),
];

impl ExtensionKind {
    /// Returns the kind that the program uses in its place.
    pub fn successor(self) -> ResourceKind {
        KINDS[self as usize].2
    }

    /// Returns the kind that a successor stands for; `None` if that needs no envelope.
    pub fn of_successor(successor: ResourceKind) -> Option<Self> {
        KINDS.iter().find(|(.., other)| *other == successor).map(|(kind, ..)| *kind)
    }

    pub(super) fn of_family(family: &str) -> Option<Self> {
        KINDS.iter().find(|(_, other, _)| *other == family).map(|(kind, ..)| *kind)
    }

    /// The Kubernetes kind that a person would look for.
    pub fn as_str(self) -> &'static str {
        self.successor().as_str()
    }

    /// Whether it is read for discovery.
    pub fn is_discovered(self) -> bool {
        self >= Self::Service
    }

    /// The family of its keys; see [`ObjectKey::foreign`].
    pub const fn family(self) -> &'static str {
        KINDS[self as usize].1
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

impl Extension {
    /// Wraps the extension in its envelope.
    pub fn to_fact(&self) -> Fact {
        let targets = serde_json::to_string(self).into_iter().collect();
        Fact::ForeignRrsets(vec![ForeignRrset { record_type: ENVELOPE.to_owned(), targets, ..ForeignRrset::default() }])
    }

    /// Opens an envelope. Returns `None` for any other fact, and for contents that this release does not know.
    pub fn from_fact(fact: &Fact) -> Option<Self> {
        let Fact::ForeignRrsets(entries) = fact else { return None };
        let envelope = entries.first().filter(|entry| entry.record_type == ENVELOPE)?;
        serde_json::from_str(envelope.targets.first()?).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
