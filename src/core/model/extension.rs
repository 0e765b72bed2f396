//! Facts that [`Kind`] and [`Fact`] have no variant for.
//!
//! Both enums are released and exhaustive. A newer fact therefore travels as an envelope: an object of
//! [`Kind::ForeignRrsets`] in a reserved family, whose only entry holds the fact as JSON. Sources, the journal and the
//! overlay treat it like any other object. Only this module knows the envelope; see decision 17.

use std::{collections::BTreeMap, sync::Arc};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::{
    DomainRules, Fact, ForeignRrset, Kind, Model, NamespacedName, Object, ObjectKey, RecordKey, RecordKind, Restored,
    Scope,
};
use crate::{
    discovery::{
        FlomeshFact, GatewayFact, IngressFact, KarmadaFact, McsFact, NacosFact, NodeAddresses, ServiceFact, SliceFact,
        split_record_name,
    },
    traffic::{Drain, DrainStatus, PolicyStatus, ReportedPool, TrafficPolicy},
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
    /// A Cluster of Karmada; see [`Inventories`](crate::discovery::Inventories).
    KarmadaCluster,
    /// A cluster Secret of Argo CD; see [`Inventories`](crate::discovery::Inventories).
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
}

/// The extensions of one kind in one cluster, each with its envelope.
pub(super) type Extensions = BTreeMap<NamespacedName, (Arc<Object>, Option<Extension>)>;

/// Each kind with its family and the words that users know it by.
const KINDS: &[(ExtensionKind, &str, &str)] = &[
    (ExtensionKind::TrafficPolicy, "mcdns.io/policy", "TrafficPolicy"),
    (ExtensionKind::PolicyStatus, "mcdns.io/policy-status", "status of TrafficPolicy"),
    (ExtensionKind::Drain, "mcdns.io/drain", "Drain"),
    (ExtensionKind::DrainStatus, "mcdns.io/drain-status", "status of Drain"),
    (ExtensionKind::ServicePools, "mcdns.io/service-pools", "status of ServiceDNSRecord"),
    (ExtensionKind::IngressPools, "mcdns.io/ingress-pools", "status of IngressDNSRecord"),
    (ExtensionKind::IngressBackends, "mcdns.io/ingress-backends", "Ingress"),
    (ExtensionKind::NodeNetworks, "mcdns.io/node-networks", "Node"),
    (ExtensionKind::DomainRules, "mcdns.io/domain-rules", "Domain"),
    (ExtensionKind::Restored, "mcdns.io/restored", "restored"),
    (ExtensionKind::Service, "mcdns.io/service", "Service"),
    (ExtensionKind::Slice, "mcdns.io/slice", "EndpointSlice"),
    (ExtensionKind::Ingress, "mcdns.io/ingress", "Ingress"),
    (ExtensionKind::NodeAddresses, "mcdns.io/node-addresses", "Node"),
    (ExtensionKind::Namespace, "mcdns.io/namespace", "Namespace"),
    (ExtensionKind::Gateway, "mcdns.io/gateway", "Gateway"),
    (ExtensionKind::ListenerSet, "mcdns.io/listener-set", "ListenerSet"),
    (ExtensionKind::HttpRoute, "mcdns.io/http-route", "HTTPRoute"),
    (ExtensionKind::GrpcRoute, "mcdns.io/grpc-route", "GRPCRoute"),
    (ExtensionKind::TlsRoute, "mcdns.io/tls-route", "TLSRoute"),
    (ExtensionKind::ServiceExport, "mcdns.io/service-export", "ServiceExport"),
    (ExtensionKind::ServiceImport, "mcdns.io/service-import", "ServiceImport"),
    (ExtensionKind::ImportedSlice, "mcdns.io/imported-slice", "EndpointSlice"),
    (ExtensionKind::ImportsListed, "mcdns.io/imports-listed", "list of"),
    (ExtensionKind::KarmadaBinding, "mcdns.io/karmada-binding", "ResourceBinding"),
    (ExtensionKind::KarmadaService, "mcdns.io/karmada-service", "Service"),
    (ExtensionKind::KarmadaIngress, "mcdns.io/karmada-ingress", "Ingress"),
    (ExtensionKind::KarmadaDeployment, "mcdns.io/karmada-deployment", "Deployment"),
    (ExtensionKind::KarmadaStatefulSet, "mcdns.io/karmada-stateful-set", "StatefulSet"),
    (ExtensionKind::KarmadaCluster, "mcdns.io/karmada-cluster", "Cluster"),
    (ExtensionKind::ArgoCluster, "mcdns.io/argocd-cluster", "Secret"),
    (ExtensionKind::FlomeshCluster, "mcdns.io/flomesh-cluster", "Cluster"),
    (ExtensionKind::FlomeshGateway, "mcdns.io/flomesh-gateway", "Cluster"),
    (ExtensionKind::FlomeshExport, "mcdns.io/flomesh-export", "ServiceExport"),
    (ExtensionKind::FlomeshImport, "mcdns.io/flomesh-import", "ServiceImport"),
    (ExtensionKind::FlomeshPolicy, "mcdns.io/flomesh-policy", "GlobalTrafficPolicy"),
    (ExtensionKind::NacosService, "mcdns.io/nacos-service", "Nacos service"),
];

impl ExtensionKind {
    /// The Kubernetes kind that a person would look for.
    pub fn as_str(self) -> &'static str {
        KINDS[self as usize].2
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

impl ObjectKey {
    /// The Kubernetes kind that a person would look for.
    pub fn kind_name(&self) -> &'static str {
        match self.discovered_record() {
            Some((_, kind, _)) => kind.as_str(),
            None => self.extension_kind().map_or(self.kind.as_str(), ExtensionKind::as_str),
        }
    }

    /// Splits the key of a discovered record into the workload's name, its kind and the host.
    pub(super) fn discovered_record(&self) -> Option<(&str, crate::discovery::WorkloadKind, Option<&str>)> {
        matches!(self.kind, Kind::ServiceRecord | Kind::IngressRecord).then(|| split_record_name(&self.name))?
    }

    /// Whether the key identifies a second fact about some object, such as its status, and not an object of its own.
    pub fn is_companion(&self) -> bool {
        let is_object = |kind| matches!(kind, ExtensionKind::TrafficPolicy | ExtensionKind::Drain);
        self.extension_kind().is_some_and(|kind| !is_object(kind) && !kind.is_discovered())
    }

    /// Returns the kind of extension that the key identifies, if any.
    pub fn extension_kind(&self) -> Option<ExtensionKind> {
        let family = self.plain_name().1.filter(|_| self.kind == Kind::ForeignRrsets)?;
        KINDS.iter().find(|(_, other, _)| *other == family).map(|(kind, ..)| *kind)
    }
}

impl Model {
    /// Returns an extension with the object that it came in.
    pub(crate) fn extension(
        &self,
        kind: ExtensionKind,
        scope: &Scope,
        name: &NamespacedName,
    ) -> Option<(&Arc<Object>, &Extension)> {
        let (object, extension) = self.extensions.get(&(kind, scope.clone()))?.get(name)?;
        Some((object, extension.as_ref()?))
    }

    /// Like [`Model::extension`], by key.
    pub(crate) fn extension_at(&self, key: &ObjectKey) -> Option<(&Arc<Object>, &Extension)> {
        self.extension(key.extension_kind()?, &key.scope, &plain_name(key))
    }

    /// Returns the objects of one kind in the host.
    pub(crate) fn extensions_in_host(&self, kind: ExtensionKind) -> impl Iterator<Item = (&NamespacedName, &Object)> {
        self.extensions.get(&(kind, Scope::Host)).into_iter().flatten().map(|(name, (object, _))| (name, &**object))
    }

    /// Returns the extensions of one kind in one cluster.
    pub(crate) fn extensions_of<'a>(
        &'a self,
        kind: ExtensionKind,
        scope: &Scope,
    ) -> impl Iterator<Item = (&'a NamespacedName, &'a Extension)> + use<'a> {
        let extensions = self.extensions.get(&(kind, scope.clone())).into_iter().flatten();
        extensions.filter_map(|(name, (_, extension))| Some((name, extension.as_ref()?)))
    }

    /// Returns the keys of all extensions in a cluster.
    pub(super) fn extension_keys(&self, scope: Scope) -> impl Iterator<Item = ObjectKey> {
        let groups = self.extensions.iter().filter(move |((_, other), _)| *other == scope);
        groups.flat_map(|((kind, scope), names)| {
            names.keys().map(|one| kind.key(scope.clone(), &one.namespace, &one.name))
        })
    }

    /// Returns the object of an extension, whether or not its contents are understood.
    pub(super) fn envelope(&self, kind: ExtensionKind, key: &ObjectKey) -> Option<&Arc<Object>> {
        Some(&self.extensions.get(&(kind, key.scope.clone()))?.get(&plain_name(key))?.0)
    }

    /// Stores or removes an extension; true if that changes anything.
    pub(super) fn set_extension(&mut self, kind: ExtensionKind, key: &ObjectKey, object: Option<&Arc<Object>>) -> bool {
        if self.envelope(kind, key) == object {
            return false;
        }
        let group = (kind, key.scope.clone());
        let names = self.extensions.entry(group.clone()).or_default();
        match object {
            Some(object) => names.insert(plain_name(key), (object.clone(), Extension::from_fact(&object.fact))),
            None => names.remove(&plain_name(key)),
        };
        if names.is_empty() {
            self.extensions.remove(&group);
        }
        true
    }
}

fn plain_name(key: &ObjectKey) -> NamespacedName {
    NamespacedName { namespace: key.namespace.clone(), name: key.plain_name().0.into() }
}

impl RecordKey {
    /// Returns the key of the record's `status.pools`.
    pub fn pools_key(&self) -> ObjectKey {
        let kind = match self.kind {
            RecordKind::Service => ExtensionKind::ServicePools,
            RecordKind::Ingress => ExtensionKind::IngressPools,
        };
        kind.host_key(&self.name.namespace, &self.name.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_name_their_kind() {
        for &(kind, _, words) in KINDS {
            let key = kind.host_key("shop", "web");
            assert_eq!(key.extension_kind(), Some(kind));
            assert_eq!(key.to_string(), format!("{words} shop/web"));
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
