//! The kinds of the Gateway API.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    LabelSelector, NamespacedName, Resource, ResourceKind,
    check::shorten,
    discovery::{
        Acceptance, DiscoveryOptions, Gateway, GatewayFact, Listener, ListenerSet, NAMESPACE_NAME_LABEL, Parent,
        ParentRef, Route, RouteNamespaces, RouteRules, SourceKind, normal_host, targets,
    },
};
use serde::Deserialize;

use super::builtin::{Metadata, labels};
use crate::objects::{
    Location, ResourceType,
    facts::{Input, Parsed},
    field::FieldError,
    kinds::discovery_row,
    kubefed, wire,
};

const GROUP: &str = "gateway.networking.k8s.io";
const V1: &str = "gateway.networking.k8s.io/v1";
const V1_BETA1: &str = "gateway.networking.k8s.io/v1beta1";
const V1_ALPHA3: &str = "gateway.networking.k8s.io/v1alpha3";
const V1_ALPHA2: &str = "gateway.networking.k8s.io/v1alpha2";

pub(super) static ROWS: &[ResourceType] = &[
    discovery_row(ResourceKind::Gateway, "gateway", "gateways", &[V1, V1_BETA1], gateway, all),
    discovery_row(ResourceKind::ListenerSet, "listener-set", "listenersets", &[V1], listener_set, all),
    discovery_row(ResourceKind::HttpRoute, "http-route", "httproutes", &[V1, V1_BETA1], route, selected),
    discovery_row(ResourceKind::GrpcRoute, "grpc-route", "grpcroutes", &[V1, V1_ALPHA2], route, selected),
    discovery_row(ResourceKind::TlsRoute, "tls-route", "tlsroutes", &[V1, V1_ALPHA3, V1_ALPHA2], route, selected),
    ResourceType {
        location: Location::MemberClusterScoped,
        ..discovery_row(ResourceKind::Namespace, "namespace", "namespaces", &["v1"], namespace, all)
    },
];

#[derive(Deserialize)]
struct Object<'a, Spec, Status> {
    #[serde(borrow)]
    metadata: Option<Metadata<'a>>,
    spec: Option<Spec>,
    status: Option<Status>,
}

/// `spec` of a Gateway or a ListenerSet.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ListenersSpec<'a> {
    parent_ref: Option<Reference>,
    #[serde(borrow)]
    listeners: Option<Vec<ListenerSpec<'a>>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ListenerSpec<'a> {
    name: Arc<str>,
    hostname: Option<String>,
    port: Option<u32>,
    protocol: String,
    #[serde(borrow)]
    allowed_routes: Option<AllowedRoutes<'a>>,
}

#[derive(Default, Deserialize)]
struct AllowedRoutes<'a> {
    kinds: Option<Vec<GroupKind>>,
    #[serde(borrow)]
    namespaces: Option<Namespaces<'a>>,
}

#[derive(Deserialize)]
struct GroupKind {
    group: Option<String>,
    kind: String,
}

#[derive(Default, Deserialize)]
struct Namespaces<'a> {
    from: Option<String>,
    #[serde(borrow)]
    selector: Option<wire::Selector<'a>>,
}

/// `status` of a Gateway or a ListenerSet.
#[derive(Default, Deserialize)]
struct ListenersStatus {
    addresses: Option<Vec<Address>>,
    conditions: Option<Vec<Condition>>,
}

#[derive(Deserialize)]
struct Address {
    #[serde(rename = "type")]
    kind: Option<String>,
    value: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Condition {
    #[serde(rename = "type")]
    kind: String,
    status: String,
    reason: Option<Arc<str>>,
    observed_generation: Option<i64>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct RouteSpec {
    hostnames: Option<Vec<String>>,
    parent_refs: Option<Vec<Reference>>,
    rules: Option<Vec<Rule>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Rule {
    backend_refs: Option<Vec<Reference>>,
}

#[derive(Deserialize)]
struct RouteStatus {
    parents: Option<Vec<ParentStatus>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ParentStatus {
    parent_ref: Reference,
    conditions: Option<Vec<Condition>>,
}

/// A reference to a parent or a backend.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Reference {
    group: Option<String>,
    kind: Option<String>,
    namespace: Option<String>,
    name: String,
    section_name: Option<Arc<str>>,
    port: Option<u32>,
    weight: Option<u32>,
}

impl Reference {
    /// Returns the name of the target of a reference in `input`.
    fn target(&self, input: &Input<'_>) -> NamespacedName {
        let own = input.meta.namespace.as_ref().map(wire::Text::as_str);
        let namespace = [self.namespace.as_deref(), own].into_iter().flatten().find(|one| !one.is_empty());
        NamespacedName::new(namespace.unwrap_or("default"), &self.name)
    }

    /// Returns `None` for other parents than Gateways and ListenerSets, such as the Services of a mesh.
    fn parent(&self, input: &Input<'_>) -> Option<ParentRef> {
        let is_listener_set = match (self.group.as_deref().unwrap_or(GROUP), self.kind.as_deref()) {
            (GROUP, None | Some("Gateway")) => false,
            (GROUP, Some("ListenerSet")) => true,
            _ => return None,
        };
        Some(ParentRef {
            is_listener_set,
            name: self.target(input),
            section: self.section_name.clone(),
            port: self.port,
        })
    }

    fn is_service(&self) -> bool {
        self.group.as_deref().is_none_or(str::is_empty) && self.kind.as_deref().is_none_or(|kind| kind == "Service")
    }
}

fn all(options: &DiscoveryOptions) -> Option<LabelSelector> {
    options.has(SourceKind::GatewayRoutes).then(LabelSelector::default)
}

fn selected(options: &DiscoveryOptions) -> Option<LabelSelector> {
    options.has(SourceKind::GatewayRoutes).then(|| options.selector.clone())
}

fn gateway(input: &mut Input<'_>) -> Parsed {
    let Object::<ListenersSpec<'_>, ListenersStatus> { metadata, spec, status } = input.body.read("")?;
    let ListenersStatus { addresses, conditions } = status.unwrap_or_default();
    let conditions = conditions.unwrap_or_default();
    let is_usable = |address: &Address| matches!(address.kind.as_deref(), None | Some("IPAddress" | "Hostname"));
    let fact = Gateway {
        listeners: listeners(spec.unwrap_or_default().listeners)?,
        addresses: targets(addresses.into_iter().flatten().filter(is_usable).map(|address| address.value)),
        addresses_lost: None,
        is_programmed: conditions.iter().any(|one| one.kind == "Programmed" && one.status == "True"),
        is_behind: is_behind(input, conditions.iter().filter_map(|one| one.observed_generation).max()),
        annotations: metadata.unwrap_or_default().external_dns()?,
    };
    Ok(Some(wrap(GatewayFact::Gateway(fact))))
}

fn listener_set(input: &mut Input<'_>) -> Parsed {
    let Object::<ListenersSpec<'_>, ListenersStatus> { spec, status, .. } = input.body.read("")?;
    let spec = spec.unwrap_or_default();
    let parent = spec.parent_ref.ok_or_else(|| FieldError::missing("spec.parentRef"))?;
    let Some(parent) = parent.parent(input).filter(|parent| !parent.is_listener_set) else { return Ok(None) };
    let conditions = status.unwrap_or_default().conditions;
    let Acceptance { is_accepted, is_behind, .. } = acceptance(input, conditions.iter().flatten());
    let fact = ListenerSet { gateway: parent.name, listeners: listeners(spec.listeners)?, is_accepted, is_behind };
    Ok(Some(wrap(GatewayFact::ListenerSet(fact))))
}

fn route(input: &mut Input<'_>) -> Parsed {
    let Object::<RouteSpec, RouteStatus> { metadata, spec, status } = input.body.read("")?;
    let (spec, statuses) = (spec.unwrap_or_default(), status.and_then(|status| status.parents).unwrap_or_default());
    // Former parents can stay in the status, so the spec decides which entries count.
    let parents = spec.parent_refs.iter().flatten().filter_map(|reference| {
        let reference = reference.parent(input)?;
        let own = statuses.iter().filter(|status| status.parent_ref.parent(input).as_ref() == Some(&reference));
        let status = acceptance(input, own.flat_map(|status| status.conditions.iter().flatten()));
        Some(Parent { reference, status })
    });
    let backends = spec.rules.iter().flatten().flat_map(|rule| rule.backend_refs.iter().flatten());
    let services: Vec<&Reference> = backends.filter(|backend| backend.is_service()).collect();
    let weighted: BTreeSet<_> =
        services.iter().filter(|one| one.weight != Some(0)).map(|one| one.target(input)).collect();
    let fact = Route {
        rules: RouteRules {
            hostnames: spec.hostnames.iter().flatten().map(|host| normal_host(host)).collect(),
            backends: (!services.is_empty()).then(|| weighted.into_iter().collect()),
        },
        parents: parents.collect(),
        earlier: Vec::new(),
        annotations: metadata.unwrap_or_default().external_dns()?,
    };
    Ok(Some(wrap(GatewayFact::Route(fact))))
}

#[expect(clippy::unnecessary_wraps, reason = "all parsers share one signature")]
fn namespace(input: &mut Input<'_>) -> Parsed {
    let mut labels = labels(input);
    labels.remove(NAMESPACE_NAME_LABEL);
    Ok((!labels.is_empty()).then(|| wrap(GatewayFact::Namespace(labels))))
}

fn listeners(specs: Option<Vec<ListenerSpec<'_>>>) -> Result<Vec<Listener>, FieldError> {
    specs.into_iter().flatten().enumerate().map(|(index, spec)| listener(index, spec)).collect()
}

fn listener(index: usize, spec: ListenerSpec<'_>) -> Result<Listener, FieldError> {
    let AllowedRoutes { kinds, namespaces } = spec.allowed_routes.unwrap_or_default();
    let listed = kinds.unwrap_or_default();
    let compatible: &[&str] = match spec.protocol.as_str() {
        "HTTP" | "HTTPS" => &["HTTPRoute", "GRPCRoute"],
        "TLS" => &["TLSRoute"],
        "TCP" | "UDP" => &[],
        // Only the controller knows what its own protocols admit, and it has to accept each route.
        _ => &["HTTPRoute", "GRPCRoute", "TLSRoute"],
    };
    let is_listed = |kind: &str| {
        listed.is_empty() || listed.iter().any(|one| one.kind == kind && one.group.as_deref().unwrap_or(GROUP) == GROUP)
    };
    let Namespaces { from, selector } = namespaces.unwrap_or_default();
    let path = |field: &str| format!("spec.listeners[{index}].allowedRoutes.namespaces.{field}");
    let namespaces = match (from.as_deref(), selector) {
        (None | Some("Same"), _) => RouteNamespaces::Same,
        (Some("All"), _) => RouteNamespaces::All,
        (Some("Selector"), Some(selector)) => {
            RouteNamespaces::Selected(kubefed::selector(&path("selector"), selector)?)
        }
        (Some("Selector"), None) => return Err(FieldError::missing(path("selector"))),
        (Some(other), _) => {
            let error = FieldError::about(path("from"), format!("`{}` is not a known value", shorten(other)));
            return Err(error.help("write Same, All or Selector"));
        }
    };
    Ok(Listener {
        name: spec.name,
        hostname: spec.hostname.filter(|host| !host.is_empty()).map(|host| normal_host(&host)),
        port: spec.port,
        kinds: compatible.iter().filter(|kind| is_listed(kind)).map(|&kind| kind.to_owned()).collect(),
        namespaces,
    })
}

/// Reads the `Accepted` condition. If several controllers have written one, the newest counts.
fn acceptance<'c>(input: &Input<'_>, conditions: impl Iterator<Item = &'c Condition>) -> Acceptance {
    let decided = conditions.filter(|one| one.kind == "Accepted" && matches!(one.status.as_str(), "True" | "False"));
    let Some(newest) = decided.max_by_key(|one| (one.observed_generation, one.status == "True")) else {
        return Acceptance { is_behind: true, ..Acceptance::default() };
    };
    let is_accepted = newest.status == "True";
    let reason = (!is_accepted).then(|| newest.reason.clone().unwrap_or_else(|| "no reason given".into()));
    Acceptance { is_accepted, is_behind: is_behind(input, newest.observed_generation), reason }
}

/// A controller that reports no generation is taken to be current.
fn is_behind(input: &Input<'_>, observed: Option<i64>) -> bool {
    observed.zip(input.meta.generation).is_some_and(|(observed, current)| 0 < observed && observed < current)
}

fn wrap(fact: GatewayFact) -> Resource {
    Resource::Gateway(fact.into())
}
