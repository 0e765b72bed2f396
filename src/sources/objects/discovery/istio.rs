//! The kinds of Istio, and the Services of its gateways.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_model::{
    LabelSelector, NamespacedName, Resource, ResourceKind,
    discovery::{
        Annotations, DiscoveryOptions, IstioGateway, IstioService, RouteBackends, RouterFact, RouterObject, SourceKind,
        VirtualService, normal_host, targets,
    },
};
use serde::{Deserialize, de::IgnoredAny};

use super::router::{parse, reference};
use crate::objects::{
    ResourceType,
    facts::{Input, Parsed, load_balancer},
    kinds::discovery_row,
    wire,
};

const VERSIONS: &[&str] = &["networking.istio.io/v1", "networking.istio.io/v1beta1", "networking.istio.io/v1alpha3"];
/// Stands for all sidecars in a list of Gateways.
const MESH: &str = "mesh";

pub(super) static ROWS: &[ResourceType] = &[
    discovery_row(
        ResourceKind::VirtualService,
        "virtual-service",
        "virtualservices",
        VERSIONS,
        |input| parse(input, route),
        |options| options.has(SourceKind::Istio).then(|| options.selector.clone()),
    ),
    discovery_row(
        ResourceKind::IstioGateway,
        "istio-gateway",
        "gateways",
        VERSIONS,
        |input| parse(input, gateway),
        all,
    ),
    discovery_row(ResourceKind::IstioService, "istio-service", "services", &["v1"], service, all),
];

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RouteSpec {
    hosts: Option<Vec<String>>,
    gateways: Option<Vec<String>>,
    export_to: Option<Vec<String>>,
    http: Option<Vec<Rule>>,
    tls: Option<Vec<Rule>>,
    tcp: Option<Vec<Rule>>,
}

#[derive(Deserialize)]
struct Rule {
    #[serde(rename = "match")]
    matches: Option<Vec<Match>>,
    route: Option<Vec<Weighted>>,
    delegate: Option<Delegate>,
}

#[derive(Deserialize)]
struct Match {
    gateways: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Weighted {
    destination: Destination,
    weight: Option<u32>,
}

#[derive(Deserialize)]
struct Destination {
    host: String,
}

#[derive(Deserialize)]
struct Delegate {
    namespace: Option<String>,
    name: String,
}

#[derive(Deserialize)]
struct GatewaySpec {
    selector: Option<BTreeMap<String, String>>,
    servers: Option<Vec<Server>>,
}

#[derive(Deserialize)]
struct Server {
    hosts: Option<Vec<String>>,
}

impl Rule {
    fn applies_to(&self, input: &Input<'_>, gateway: &NamespacedName) -> bool {
        let lists = self.matches.iter().flatten().map(|one| one.gateways.as_deref().unwrap_or_default());
        lists.map(|list| list.is_empty() || gateways(input, list).contains(gateway)).max() != Some(false)
    }

    fn is_for_sidecars(&self) -> bool {
        let matches = self.matches.as_deref().unwrap_or_default();
        !matches.is_empty() && matches.iter().all(|one| one.gateways.as_ref().is_some_and(|all| *all == [MESH]))
    }
}

fn all(options: &DiscoveryOptions) -> Option<LabelSelector> {
    options.has(SourceKind::Istio).then(LabelSelector::default)
}

fn route(input: &mut Input<'_>, spec: RouteSpec, _: IgnoredAny) -> RouterFact {
    let input = &*input;
    let rules = [spec.http, spec.tls, spec.tcp].into_iter().flatten().flatten();
    let rules: Vec<Rule> = rules.filter(|rule| !rule.is_for_sidecars()).collect();
    let delegates = rules.iter().filter_map(|rule| rule.delegate.as_ref());
    let hosts = spec.hosts.iter().flatten().map(|host| normal_host(split(host).1));
    let gateways = gateways(input, spec.gateways.as_deref().unwrap_or_default());
    let by_gateway = gateways.iter().filter_map(|gateway| {
        let own: Vec<_> = rules.iter().filter(|rule| rule.applies_to(input, gateway)).collect();
        let is_narrower = !own.is_empty() && own.len() < rules.len() && own.iter().all(|rule| rule.delegate.is_none());
        is_narrower.then(|| (gateway.clone(), backends(input, own)))
    });
    let export_to: Option<_> = spec.export_to.iter().flatten().map(|text| one_namespace(input, text)).collect();
    RouterFact::VirtualService(VirtualService {
        hosts: hosts.filter(|host| host.contains('.') && !host.ends_with(".svc.cluster.local")).collect(),
        by_gateway: by_gateway.collect(),
        gateways,
        export_to: export_to.unwrap_or_default(),
        backends: backends(input, &rules),
        delegates: delegates.map(|one| reference(input, one.namespace.as_deref(), &one.name)).collect(),
    })
}

fn backends<'r>(input: &Input<'_>, rules: impl IntoIterator<Item = &'r Rule>) -> RouteBackends {
    // A single destination gets all traffic, whatever its weight.
    let backends = rules.into_iter().filter_map(|rule| rule.route.as_ref()).flat_map(|all| {
        all.iter().map(move |one| (local_name(input, &one.destination.host), all.len() == 1 || one.weight > Some(0)))
    });
    backends.collect()
}

fn gateways(input: &Input<'_>, written: &[String]) -> BTreeSet<NamespacedName> {
    let names = written.iter().filter(|text| !["", MESH].contains(&text.as_str())).map(|text| match split(text) {
        (None, name) if let Some(name) = local_name(input, name) => name,
        (namespace, name) => reference(input, namespace, name),
    });
    names.collect()
}

fn gateway(input: &mut Input<'_>, spec: GatewaySpec, _: IgnoredAny) -> RouterFact {
    let hosts = spec.servers.iter().flatten().flat_map(|server| server.hosts.iter().flatten()).map(|text| {
        let (namespace, host) = split(text);
        (namespace.and_then(|text| one_namespace(input, text)), normal_host(host))
    });
    RouterFact::IstioGateway(IstioGateway { hosts: hosts.collect(), selector: spec.selector.unwrap_or_default() })
}

/// Parses a Service, and drops it unless it exposes pods outside the cluster.
fn service(input: &mut Input<'_>) -> Parsed {
    #[derive(Deserialize)]
    struct Service<'a> {
        spec: Option<Spec>,
        #[serde(borrow)]
        status: Option<wire::BalancedStatus<'a>>,
    }
    #[derive(Deserialize)]
    struct Spec {
        #[serde(rename = "type")]
        kind: Option<String>,
        #[serde(rename = "externalIPs")]
        external_ips: Option<Vec<String>>,
        selector: Option<BTreeMap<String, String>>,
    }
    let Service { spec, status } = input.body.read("")?;
    let Some(Spec { kind, external_ips, selector: Some(selector) }) = spec else { return Ok(None) };
    let addresses = external_ips.filter(|all| !all.is_empty()).map_or_else(|| load_balancer(status), targets);
    if addresses.is_empty() && kind.as_deref() != Some("LoadBalancer") {
        return Ok(None);
    }
    let (fact, annotations) = (RouterFact::IstioService(IstioService { selector, addresses }), Annotations::default());
    Ok(Some(Resource::Router(RouterObject { fact, annotations, mislabelled: [].into(), allows_unready: false }.into())))
}

/// Splits `[NAMESPACE/]NAME`.
fn split(text: &str) -> (Option<&str>, &str) {
    text.split_once('/').map_or((None, text), |(namespace, name)| (Some(namespace), name))
}

/// Resolves `.` to the namespace of the object, and `*` to `None`.
fn one_namespace(input: &Input<'_>, text: &str) -> Option<String> {
    (text != "*").then(|| if text == "." { input.namespace } else { text }.to_owned())
}

/// Returns the object that a short name, or `NAME.NAMESPACE.svc.CLUSTER-DOMAIN`, stands for.
fn local_name(input: &Input<'_>, host: &str) -> Option<NamespacedName> {
    match normal_host(host).splitn(4, '.').collect::<Vec<_>>()[..] {
        [name] => Some(reference(input, None, name)),
        [name, namespace, "svc", domain] if domain != "clusterset.local" => Some(NamespacedName::new(namespace, name)),
        _ => None,
    }
}
