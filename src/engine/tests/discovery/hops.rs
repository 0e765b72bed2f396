//! Tests the readiness of *hops*, the proxies between a load balancer and the application. Also tests that an address
//! stays for a grace period after it disappears from an object's status.

use builders::files::{Files, slice};
use mcdns_dns::OwnerName;
use mcdns_model::discovery::SourceKind;
use rstest::rstest;

use super::routers::{HOST, ISTIO, OPENSHIFT, TRAEFIK, octets};

pub(super) const INGRESS: &str = "
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web, namespace: shop},
 spec: {rules: [{host: www.example.com, http: {paths: [{path: /, backend: {service: {name: web}}}]}}]},
 status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}";

pub(super) const SERVICE: &str = "
{apiVersion: v1, kind: Service,
 metadata: {name: web, namespace: shop, annotations: {external-dns.kubernetes.io/hostname: www.example.com}},
 spec: {type: LoadBalancer}, status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}";

const SCALE_TO_ZERO_BACKEND: &str = "
---
{apiVersion: v1, kind: Service,
 metadata: {name: web, namespace: shop, annotations: {mcdns.io/allow-without-endpoints: 'true'}}}";

pub(super) const GATEWAY: &str = "
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: edge, namespace: shop},
 spec: {listeners: [{name: http, port: 80, protocol: HTTP}]},
 status: {addresses: [{value: 192.0.2.1}], conditions: [{type: Programmed, status: 'True'}]}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: web, namespace: shop},
 spec: {parentRefs: [{name: edge}], hostnames: [www.example.com], rules: [{backendRefs: [{name: web}]}]},
 status: {parents: [{parentRef: {name: edge}, controllerName: a/b, conditions: [{type: Accepted, status: 'True'}]}]}}";

pub(super) const PROXY: &str = "
---
{apiVersion: v1, kind: Service, metadata: {name: proxy, namespace: shop},
 spec: {type: LoadBalancer, selector: {istio: edge}}, status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}";

/// Creates the objects in both members, with the address 192.0.2.2 in `paris`. All Services are ready.
pub(super) fn federation(objects: &str, views: &[&str]) -> Files {
    let sources = [SourceKind::ROUTES, &[SourceKind::Annotations, SourceKind::Labels]].concat();
    let mut files = Files::with_views(&sources, views);
    for (member, address) in [("ohio", "192.0.2.1"), ("paris", "192.0.2.2")] {
        for service in ["web", "proxy", "canary"] {
            set_ready(&mut files, member, service, true);
        }
        files.put(&format!("members/{member}/objects.yaml"), &objects.replace("192.0.2.1", address));
    }
    files
}

pub(super) fn set_ready(files: &mut Files, member: &str, service: &str, is_ready: bool) {
    files.put(&format!("members/{member}/{service}.yaml"), &slice(service, is_ready));
}

/// Annotates the first object with this name. `dns/` is the prefix of external-dns.
pub(super) fn annotate(objects: &str, name: &str, annotations: &str) -> String {
    let (start, annotations) =
        (format!("metadata: {{name: {name},"), annotations.replace("dns/", "external-dns.kubernetes.io/"));
    objects.replacen(&start, &format!("{start} annotations: {{{annotations}}},"), 1)
}

pub(super) fn explanation(files: &Files) -> String {
    format!("{:?}", files.engine.inspect().explain(&OwnerName::parse(HOST).expect("a name")))
}

pub(super) fn istio() -> String {
    ISTIO.split("\n---").take(2).collect::<Vec<_>>().join("\n---")
}

/// A gateway of Istio without a load balancer, behind an Ingress with this host.
fn behind_ingress(host: &str) -> String {
    let front = INGRESS.replace("name: web", "name: proxy").replace(HOST, host);
    let proxy = PROXY.replace("LoadBalancer", "NodePort").replace("{ip: 192.0.2.1}", "");
    format!("{}{proxy}\n---{front}", annotate(&istio(), "edge", "dns/ingress: shop/proxy"))
}

/// A Gateway without an address, whose Service has these labels, behind an Ingress.
fn gateway_behind_ingress(labels: &str) -> String {
    let proxy = PROXY.replace("LoadBalancer", "ClusterIP").replace("{ip: 192.0.2.1}", "");
    let proxy = proxy.replace("namespace: shop", &format!("namespace: shop, labels: {{{labels}}}"));
    format!("{}{proxy}\n---{}", GATEWAY.replace("{value: 192.0.2.1}", ""), INGRESS.replace("name: web", "name: proxy"))
}

fn with_canary(weight: u32) -> String {
    let annotations =
        format!("nginx.ingress.kubernetes.io/canary: 'true', nginx.ingress.kubernetes.io/canary-weight: '{weight}'");
    format!("{INGRESS}\n---{}", annotate(&INGRESS.replace("name: web", "name: canary"), "canary", &annotations))
}

fn with_children() -> String {
    let child = |name: &str, parent: &str, services: &str| {
        format!(
            "\n---\n{{apiVersion: traefik.io/v1alpha1, kind: IngressRoute, metadata: {{name: {name}, namespace: shop}},
              spec: {{parentRefs: [{parent}], routes: [{{match: 'PathPrefix(`/`)', services: [{services}]}}]}}}}"
        )
    };
    let parent = TRAEFIK.replace(", services: [{name: web}]", "");
    [parent, child("middle", "{name: web}, {name: leaf}", ""), child("leaf", "{name: middle}", "{name: web}")].concat()
}

#[rstest]
#[case::ingress([INGRESS, PROXY].concat(), "proxy", "has no ready Pod")]
#[case::gateway([GATEWAY, PROXY].concat(), "proxy", "has no ready Pod")]
#[case::openshift([OPENSHIFT, PROXY].concat(), "proxy", "has no ready Pod")]
#[case::traefik([TRAEFIK, PROXY].concat(), "proxy", "has no ready Pod")]
#[case::istio(istio() + PROXY, "proxy", "has no ready Pod")]
#[case::istio_with_target(annotate(&istio(), "web", "dns/target: 192.0.2.1") + PROXY, "proxy", "has no ready Pod")]
#[case::istio_with_ingress(behind_ingress("''"), "proxy", "has no ready Pod")]
#[case::ingress_with_the_host(behind_ingress(HOST), "web", "the routes behind Service shop/proxy")]
#[case::canary(with_canary(0), "web", "has weight 0")]
#[case::child_routes(with_children(), "web", "no child route")]
fn a_hop_that_is_down_removes_any_cluster_but_the_last(
    #[case] objects: String,
    #[case] service: &str,
    #[case] why: &str,
) {
    let mut files = federation(&objects, &[]);
    assert_eq!((&*octets(&files), &*files.findings()), ("1 2", ""));
    set_ready(&mut files, "ohio", service, false);
    assert_eq!((&*octets(&files), &*files.findings()), ("2", ""));
    assert!(explanation(&files).contains(why), "{}", explanation(&files));
    set_ready(&mut files, "paris", service, false);
    assert_eq!(octets(&files), "1 2");
    assert!(files.findings().contains(why), "{}", files.findings());
    set_ready(&mut files, "ohio", service, true);
    assert_eq!((&*octets(&files), &*files.findings()), ("1", ""));
}

#[rstest]
#[case(with_canary(10))]
#[case(SERVICE.replace("annotations: {", "annotations: {mcdns.io/allow-without-endpoints: 'true', "))]
#[case([INGRESS, SCALE_TO_ZERO_BACKEND].concat())]
#[case([GATEWAY, SCALE_TO_ZERO_BACKEND].concat())]
#[case(annotate(&with_canary(0), "web", "mcdns.io/allow-without-endpoints: 'true'"))]
#[case(annotate(&behind_ingress(HOST), "web", "mcdns.io/allow-without-endpoints: 'true'"))]
#[case(annotate(&with_children(), "leaf", "mcdns.io/allow-without-endpoints: 'true'"))]
fn a_cluster_stays_if_requests_can_still_be_served(#[case] objects: String) {
    let mut files = federation(&objects, &[]);
    set_ready(&mut files, "ohio", "web", false);
    assert_eq!(octets(&files), "1 2");
}

#[rstest]
#[case("gateway.networking.k8s.io/gateway-name: edge", "2")]
#[case("gateway.envoyproxy.io/owning-gateway-name: edge, gateway.envoyproxy.io/owning-gateway-namespace: shop", "2")]
#[case("gateway.networking.k8s.io/gateway-name: other", "1 2")]
fn an_ingress_is_followed_through_the_service_of_a_gateway(#[case] labels: &str, #[case] expected: &str) {
    let mut files = federation(&gateway_behind_ingress(labels), &[]);
    assert_eq!(octets(&files), "1 2");
    set_ready(&mut files, "ohio", "web", false);
    assert_eq!(octets(&files), expected);
}

#[test]
fn the_ingress_of_a_record_object_keeps_a_cleared_status() {
    let (mut files, path) = (Files::new(&[]), "members/ohio/ingress.yaml");
    let record = "{apiVersion: multiclusterdns.kubefed.io/v1alpha1, kind: IngressDNSRecord,
        metadata: {name: web, namespace: shop}, spec: {hosts: [www.example.com]}}";
    let ingress = INGRESS.replace("namespace: shop", "namespace: shop, labels: {kubefed.io/managed: 'true'}");
    files.put("host/record.yaml", record);
    for _ in 0..2 {
        files.put(path, &ingress);
        files.put(path, &ingress.replace("{ip: 192.0.2.1}", ""));
        files.wait(files.engine.facts().options().health.grace_seconds - 1);
        assert_eq!(octets(&files), "1");
    }
    assert!(files.findings().contains("for the grace period"), "{}", files.findings());
    assert_eq!(files.engine.next_deadline(), Some(files.now.plus_seconds(1)));
    files.wait(1);
    assert_eq!(octets(&files), "");
}

#[test]
fn an_external_target_takes_over_from_the_last_cluster() {
    let mut files = federation(&[INGRESS, PROXY].concat(), &[]);
    let policy = "{apiVersion: mcdns.io/v1alpha1, kind: TrafficPolicy, metadata: {name: web, namespace: shop},
        spec: {targetRefs: [{kind: Ingress, name: web}], externalTargets: [{name: cdn, addresses: [192.0.2.9]}]}}";
    files.put("host/policy.yaml", policy);
    for member in ["ohio", "paris"] {
        set_ready(&mut files, member, "proxy", false);
    }
    assert_eq!(octets(&files), "9");
}

#[test]
fn a_hop_that_is_not_seen_removes_nothing() {
    let mut files = federation(&[TRAEFIK, PROXY].concat(), &[]);
    files.remove("members/ohio/proxy.yaml");
    files.put("members/paris/objects.yaml", &TRAEFIK.replace("192.0.2.1", "192.0.2.2"));
    files.wait(60);
    assert_eq!(octets(&files), "1 2");
    let text = explanation(&files);
    assert!(text.contains("has no known EndpointSlice") && text.contains("the proxy is not checked"), "{text}");
}

#[rstest]
#[case("port: 443", "port: 8883", "1 2")]
#[case("port: 443", "port: 1, targetPort: 443", "1 2 9")]
#[case("port: 80", "port: 8883", "1 2 9")]
fn a_load_balancer_needs_the_port_of_the_server(#[case] first: &str, #[case] second: &str, #[case] expected: &str) {
    let service = |port: &str| PROXY.replace("selector:", &format!("ports: [{{{port}}}], selector:"));
    let second = service(second).replace("proxy", "canary").replace("192.0.2.1", "192.0.2.9");
    let gateway = istio().replace("servers: [{", "servers: [{port: {number: 443}, ");
    let files = federation(&[gateway, service(first), second].concat(), &[]);
    assert_eq!(octets(&files), expected);
    assert_eq!(files.findings().contains("does not have port 443"), first == "port: 80");
}

#[rstest]
#[case::ingress(INGRESS.to_owned(), "{ip: 192.0.2.1}", "")]
#[case::ingress_of_a_gateway(behind_ingress("''"), "{ip: 192.0.2.1}", "")]
#[case::service(SERVICE.to_owned(), "{ip: 192.0.2.1}", "")]
#[case::service_of_a_gateway(istio() + PROXY, "{ip: 192.0.2.1}", "")]
#[case::route(OPENSHIFT.to_owned(), "'True'", "Unknown")]
fn a_cleared_status_stays_for_the_grace_period(#[case] objects: String, #[case] old: &str, #[case] new: &str) {
    let mut files = federation(&objects, &[]);
    files.put("members/ohio/objects.yaml", &objects.replace(old, new));
    files.wait(1);
    assert_eq!(octets(&files), "1 2");
    assert!(files.findings().contains("for the grace period"), "{}", files.findings());
    files.wait(3600);
    files.put("members/ohio/objects.yaml", &format!("\n{}", objects.replace(old, new)));
    assert_eq!(octets(&files), "2");
    files.put("members/ohio/objects.yaml", &objects);
    assert_eq!((&*octets(&files), &*files.findings()), ("1 2", ""));
}

#[rstest]
fn an_object_past_the_limit_is_refused(#[values(INGRESS, GATEWAY, ISTIO, OPENSHIFT)] objects: &str) {
    let mut files = federation(objects, &[]);
    let hosts = (0..5001).map(|number| format!("h{number}.example.com")).collect::<Vec<_>>().join(",");
    files.put("members/ohio/objects.yaml", &annotate(objects, "web", &format!("dns/hostname: '{hosts}'")));
    assert!(files.findings().contains("hosts, and the limit is 5000"), "{}", files.findings());
    assert_eq!((&*octets(&files), files.addresses("h1.example.com").len()), ("1 2", 0));
}
