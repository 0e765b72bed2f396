//! The facts about the objects of *routers*: ingress controllers that have their own kinds of routes.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{Annotations, builtin::is_default};
use crate::{LoadBalancerItem, NamespacedName};

/// An object of Istio, OpenShift or Traefik.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouterObject {
    /// What is specific to its kind.
    pub fact: RouterFact,
    /// Its annotations of external-dns.
    #[serde(default, skip_serializing_if = "is_default")]
    pub annotations: Annotations,
    /// The labels that have the key of such an annotation.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mislabelled: BTreeMap<String, String>,
    /// Whether it has [`UNREADY_ANNOTATION`](super::UNREADY_ANNOTATION).
    #[serde(default, skip_serializing_if = "is_default")]
    pub allows_unready: bool,
}

/// The contents of a [`RouterObject`]. All hosts are normalised.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RouterFact {
    /// A VirtualService.
    VirtualService(VirtualService),
    /// A Gateway of Istio.
    IstioGateway(IstioGateway),
    /// A Service that may expose such a Gateway.
    IstioService(IstioService),
    /// A Route of OpenShift.
    OpenShiftRoute(OpenShiftRoute),
    /// The rules of an IngressRoute.
    IngressRoute(Vec<TraefikRule>),
}

/// Where a route sends requests.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RouteBackends {
    /// The Services with a non-zero weight; `None` if it has no backends, or forwards only to others.
    pub services: Option<Vec<NamespacedName>>,
    /// Whether it forwards to something whose endpoints cannot be counted.
    #[serde(skip_serializing_if = "is_default")]
    pub has_others: bool,
}

/// A VirtualService.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct VirtualService {
    /// `spec.hosts`, without `*` and the names of Services.
    pub hosts: BTreeSet<String>,
    /// `spec.gateways`, without `mesh`.
    pub gateways: BTreeSet<NamespacedName>,
    /// The namespaces in `spec.exportTo`; empty for all.
    pub export_to: Vec<String>,
    /// The destinations of its rules, except for those that only sidecars apply.
    pub backends: RouteBackends,
    /// The destinations for each Gateway that applies only some of those rules, and none that delegates.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub by_gateway: Vec<(NamespacedName, RouteBackends)>,
    /// The objects that those rules delegate to.
    pub delegates: BTreeSet<NamespacedName>,
}

/// A Gateway of Istio.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct IstioGateway {
    /// `spec.selector`.
    pub selector: BTreeMap<String, String>,
    /// The hosts of its servers, each after the only namespace that may use it.
    pub hosts: BTreeSet<(Option<String>, String)>,
}

/// A Service with a selector, and with a load balancer or external IPs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct IstioService {
    /// `spec.selector`.
    pub selector: BTreeMap<String, String>,
    /// Its external IPs, or else its load balancer.
    pub addresses: Vec<LoadBalancerItem>,
}

/// A Route of OpenShift.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OpenShiftRoute {
    /// `spec.host`.
    pub host: Option<String>,
    /// The entries of `status.ingress` that have a verdict.
    pub routers: Vec<RouterVerdict>,
    /// `spec.to` and `spec.alternateBackends`.
    pub backends: RouteBackends,
}

/// What one router of OpenShift has decided about a Route.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RouterVerdict {
    /// `routerName`.
    pub name: String,
    /// `host`.
    pub host: String,
    /// `routerCanonicalHostname`.
    pub target: Option<String>,
    /// The reason of the condition `Admitted`, if that is `False`.
    pub refusal: Option<String>,
}

/// An entry in `spec.routes` of an IngressRoute.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TraefikRule {
    /// The hosts in `match`.
    pub hosts: BTreeSet<String>,
    /// Whether `match` has a `HostRegexp`.
    pub has_pattern: bool,
    /// `services`.
    pub backends: RouteBackends,
}

impl RouterFact {
    /// Whether it asks for names.
    pub fn is_route(&self) -> bool {
        !matches!(self, Self::IstioGateway(_) | Self::IstioService(_))
    }

    /// Returns the hosts in its spec and status.
    pub fn hosts(&self) -> Vec<&String> {
        match self {
            Self::VirtualService(route) => route.hosts.iter().collect(),
            Self::IstioGateway(gateway) => gateway.hosts.iter().map(|(_, host)| host).collect(),
            Self::IstioService(_) => Vec::new(),
            Self::OpenShiftRoute(route) => route.routers.iter().map(|one| &one.host).chain(&route.host).collect(),
            Self::IngressRoute(rules) => rules.iter().flat_map(|rule| &rule.hosts).collect(),
        }
    }
}

/// Each item is a Service, or `None` for another kind of backend, and whether it gets traffic.
impl FromIterator<(Option<NamespacedName>, bool)> for RouteBackends {
    fn from_iter<I: IntoIterator<Item = (Option<NamespacedName>, bool)>>(backends: I) -> Self {
        let mut all = backends.into_iter().peekable();
        let has_any = all.peek().is_some();
        let mut used: BTreeSet<_> = all.filter_map(|(backend, is_used)| is_used.then_some(backend)).collect();
        let has_others = used.remove(&None);
        let is_counted = !used.is_empty() || has_any && !has_others;
        Self { services: is_counted.then(|| used.into_iter().flatten().collect()), has_others }
    }
}
