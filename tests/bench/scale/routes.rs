//! One route of each kind with many hosts, and as many rules and backends.

use serde_json::{Value, json};

use super::{Dimension, Files, file, name, object};

/// The sources that these shapes need.
pub(super) const SOURCES: [&str; 5] = ["annotations", "gatewayRoutes", "istio", "openshiftRoutes", "traefik"];
/// The file with the objects of a shape.
pub(super) const STEM: &str = "members/c0/routes";

const TARGET: &str = "external-dns.kubernetes.io/target";
const GATEWAY_API: &str = "gateway.networking.k8s.io/v1";
const ISTIO: &str = "networking.istio.io/v1";

pub(super) const DIMENSIONS: &[Dimension] = &[
    ("hosts and rules of one Ingress", 400, ingress),
    ("hosts and rules of one HTTPRoute", 400, |n| gateway_route("HTTPRoute", "HTTP", n)),
    ("hosts and rules of one GRPCRoute", 400, |n| gateway_route("GRPCRoute", "HTTP", n)),
    ("hosts and rules of one TLSRoute", 400, |n| gateway_route("TLSRoute", "TLS", n)),
    ("hosts and rules of one VirtualService, by path", 400, |n| virtual_service("uri", n)),
    ("hosts and rules of one VirtualService, by authority", 400, |n| virtual_service("authority", n)),
    ("hosts and rules of one IngressRoute", 400, ingress_route),
    ("hosts and rules of one Route of OpenShift", 400, openshift_route),
];

fn ingress(count: u32) -> Files {
    let rule = |i| json!({"host": name(i), "http": {"paths": [{"backend": {"service": backend(i)}}]}});
    member(count, [with_target("networking.k8s.io/v1", "Ingress", json!({"spec": {"rules": list(count, rule)}}))])
}

fn gateway_route(kind: &str, protocol: &str, count: u32) -> Files {
    let gateway = json!({"spec": {"listeners": [{"name": "all", "port": 443, "protocol": protocol}]}});
    let (parent, rules) = (json!({"name": "web"}), list(count, |i| json!({"backendRefs": [backend(i)]})));
    let route = json!({
        "spec": {"parentRefs": [parent], "hostnames": list(count, name), "rules": rules},
        "status": {"parents": [{"parentRef": parent, "conditions": [{"type": "Accepted", "status": "True"}]}]},
    });
    member(count, [with_target(GATEWAY_API, "Gateway", gateway), object(GATEWAY_API, kind, "shop", "web", route)])
}

fn virtual_service(condition: &str, count: u32) -> Files {
    let rule =
        |i| json!({"match": [{condition: {"exact": name(i)}}], "route": [{"destination": {"host": service(i)}}]});
    let route = json!({"spec": {"hosts": list(count, name), "gateways": ["web"], "http": list(count, rule)}});
    let gateway = with_target(ISTIO, "Gateway", json!({"spec": {"servers": [{"hosts": list(count, name)}]}}));
    member(count, [gateway, object(ISTIO, "VirtualService", "shop", "web", route)])
}

fn ingress_route(count: u32) -> Files {
    let rule = |i| json!({"match": format!("PathPrefix(`/{i}`)"), "services": [backend(i)]});
    let route = with_target("traefik.io/v1alpha1", "IngressRoute", json!({"spec": {"routes": list(count, rule)}}));
    member(count, [with_hosts(route, count)])
}

fn openshift_route(count: u32) -> Files {
    let route = json!({
        "spec": {"host": name(0), "to": backend(0), "alternateBackends": list(count, backend)},
        "status": {"ingress": [{"host": name(0), "conditions": [{"type": "Admitted", "status": "True"}]}]},
    });
    member(count, [with_hosts(with_target("route.openshift.io/v1", "Route", route), count)])
}

fn with_target(api_version: &str, kind: &str, rest: Value) -> Value {
    let mut object = object(api_version, kind, "shop", "web", rest);
    object["metadata"]["annotations"][TARGET] = json!("192.0.2.1");
    object
}

fn with_hosts(mut object: Value, count: u32) -> Value {
    object["metadata"]["annotations"]["external-dns.kubernetes.io/hostname"] = json!(list(count, name).join(","));
    object
}

/// These objects, and a ready endpoint for each backend.
fn member(count: u32, objects: impl IntoIterator<Item = Value>) -> Files {
    let slice = |i| {
        let endpoints = json!({"addressType": "IPv4", "endpoints": [{"addresses": ["10.0.0.1"]}]});
        let mut slice = object("discovery.k8s.io/v1", "EndpointSlice", "shop", &service(i), endpoints);
        slice["metadata"]["labels"] = json!({"kubernetes.io/service-name": service(i)});
        slice
    };
    vec![file(STEM, objects.into_iter().chain((0..count).map(slice)))]
}

fn list<T>(count: u32, item: impl Fn(u32) -> T) -> Vec<T> {
    (0..count).map(item).collect()
}

fn service(number: u32) -> String {
    format!("s{number}")
}

fn backend(number: u32) -> Value {
    json!({"name": service(number)})
}
