//! Tests the deletion guard for objects that names depend on, such as Gateways, Nodes and policies.

use builders::files::Files;
use mcdns_engine::Input;
use mcdns_model::discovery::SourceKind;

use super::annotations::node;

const HOST: &str = "web0.example.com";

/// Twelve objects in one file, with `{N}` replaced by their number.
fn twelve(template: &str) -> String {
    (0..12).map(|number| template.replace("{N}", &number.to_string())).collect::<Vec<_>>().join("\n---\n")
}

fn gateway(name: &str) -> String {
    format!(
        "{{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {{name: {name}, namespace: shop}},
          spec: {{listeners: [{{name: http, port: 80, protocol: HTTP}}]}},
          status: {{addresses: [{{value: 192.0.2.1}}], conditions: [{{type: Programmed, status: 'True'}}]}}}}"
    )
}

fn held(files: &Files) -> Vec<String> {
    files.engine.guard().holds().into_iter().map(|hold| hold.message).collect()
}

#[test]
fn a_gateway_is_held_until_its_routes_are_gone() {
    let mut files = Files::new(&[SourceKind::GatewayRoutes]);
    let routes = twelve(
        "{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: web{N}, namespace: shop},
          spec: {hostnames: [web{N}.example.com], parentRefs: [{name: edge}]},
          status: {parents: [{parentRef: {name: edge}, conditions: [{type: Accepted, status: 'True'}]}]}}",
    );
    files.put("members/ohio/unused.yaml", &twelve(&gateway("unused{N}")));
    files.put("members/ohio/edge.yaml", &gateway("edge"));
    files.put("members/ohio/routes.yaml", &routes);
    files.remove("members/ohio/edge.yaml");
    files.remove("members/ohio/unused.yaml");
    files.wait(3600);
    assert_eq!(held(&files), ["Gateway shop/edge in ohio vanished; it remains in effect for many dependent objects"]);
    assert_eq!(files.addresses(HOST), ["192.0.2.1"]);
    files.put("members/ohio/routes.yaml", &routes.split("\n---\n").take(9).collect::<Vec<_>>().join("\n---\n"));
    assert_eq!((held(&files).len(), files.addresses(HOST).len()), (0, 0));
}

#[test]
fn only_the_last_node_is_held_and_a_new_one_replaces_it() {
    let mut files = Files::new(&[SourceKind::Annotations]);
    let services = twelve(
        "{apiVersion: v1, kind: Service, spec: {type: NodePort},
          metadata: {name: web{N}, namespace: shop, annotations: {external-dns.kubernetes.io/hostname: web{N}.example.com}}}",
    );
    let slices = twelve(
        "{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, endpoints: [{addresses: [10.0.0.1]}],
          metadata: {name: web{N}, namespace: shop, labels: {kubernetes.io/service-name: web{N}}}}",
    );
    files.put("members/ohio/services.yaml", &format!("{services}\n---\n{slices}"));
    files.put("members/ohio/many.yaml", &(2..20).map(|number| node(number, true)).collect::<Vec<_>>().join("\n---\n"));
    files.put("members/ohio/last.yaml", &node(1, true));
    files.put("members/ohio/many.yaml", &node(2, true));
    files.remove("members/ohio/many.yaml");
    files.wait(60);
    assert_eq!(files.addresses(HOST), ["203.0.113.1"]);
    files.remove("members/ohio/last.yaml");
    files.wait(3600);
    assert_eq!(files.addresses(HOST), ["203.0.113.1"]);
    files.put("members/ohio/new.yaml", &node(30, true));
    files.wait(60);
    assert_eq!((held(&files).len(), files.addresses(HOST)), (0, vec!["203.0.113.30".to_owned()]));
}

#[test]
fn a_policy_stays_with_the_held_domain_of_its_discovered_names() {
    let mut files = Files::new(&[SourceKind::Labels]);
    let ingresses = twelve(
        "{apiVersion: networking.k8s.io/v1, kind: Ingress, spec: {rules: [{host: web{N}.example.com}]},
          metadata: {name: web{N}, namespace: shop, labels: {mcdns.io/publish: 'true'}},
          status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}",
    );
    files.put("members/ohio/web.yaml", &ingresses);
    files.put("members/paris/web.yaml", &ingresses.replace("192.0.2.1", "192.0.2.2"));
    files.put(
        "host/policy.yaml",
        "{apiVersion: mcdns.io/v1alpha1, kind: TrafficPolicy, metadata: {name: web, namespace: shop},
          spec: {targetRefs: [{kind: Ingress, name: web0}], failover: {tiers: [{clusters: [paris]}]}}}",
    );
    files.remove("host/policy.yaml");
    files.remove("host/domain.yaml");
    files.wait(3600);
    assert_eq!(files.addresses(HOST), ["192.0.2.2"]);
    let checksum = files.engine.guard().holds()[0].checksum.clone();
    files.engine.step(Input::Release(&checksum), None);
    assert_eq!(files.engine.traffic().policy_names().count(), 0);
}
