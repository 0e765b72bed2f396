//! Routes and Ingresses that divide one host, and the endpoints behind it.

use std::collections::BTreeMap;

use mcdns_core::discovery::SourceKind;
use mcdns_model::{
    ResourceKind, Scope,
    report::{ListId, Substitution},
    traffic::Drain,
};
use proptest::prelude::*;
use rstest::rstest;
use serde_json::{Value, json};

use super::files::{Files, answers};

const HOST: &str = "www.example.com";
const MEMBERS: [&str; 2] = ["ohio", "paris"];
const PREFER_PARIS: &str = "failover: {tiers: [{clusters: [paris]}]}";

/// The load balancer `edge` has 192.0.2.1 in `ohio` and 192.0.2.2 in `paris`; `side` has 192.0.2.11 and 192.0.2.12.
struct World {
    files: Files,
    kind: &'static str,
}

fn address(member: &str, balancer: &str) -> String {
    format!("192.0.2.{}", 1 + u8::from(member == "paris") + 10 * u8::from(balancer == "side"))
}

fn metadata(name: &str) -> Value {
    let (namespace, name) = name.split_once('/').expect("a namespace");
    json!({"name": name, "namespace": namespace})
}

impl World {
    fn new(kind: &'static str) -> Self {
        Self::with(kind, if kind == "Ingress" { SourceKind::Labels } else { SourceKind::GatewayRoutes })
    }

    fn with(kind: &'static str, source: SourceKind) -> Self {
        let mut world = Self { files: Files::new(&[source]), kind };
        for (member, name) in MEMBERS.into_iter().flat_map(|member| [(member, "edge"), (member, "side")]) {
            let gateway = json!({
                "apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway",
                "metadata": {"name": name, "namespace": "infra"},
                "spec": {"listeners": [{
                    "name": "http", "port": 80, "protocol": "HTTP", "hostname": HOST,
                    "allowedRoutes": {"namespaces": {"from": "All"}},
                }]},
                "status": {
                    "addresses": [{"value": address(member, name)}],
                    "conditions": [{"type": "Programmed", "status": "True"}],
                },
            });
            world.put(member, name, &gateway);
        }
        world
    }

    fn put(&mut self, member: &str, name: &str, object: &Value) {
        self.files.put(&format!("members/{member}/{name}.json"), &object.to_string());
    }

    /// An object that was created on `day`, and forwards to a Service or else only redirects.
    fn object(&self, member: &str, name: &str, day: usize, balancer: &str, service: Option<&str>) -> Value {
        let mut metadata = metadata(name);
        metadata["creationTimestamp"] = json!(format!("2026-01-0{day}T00:00:00Z"));
        metadata["labels"] = json!({"mcdns.io/publish": "true"});
        if self.kind == "Ingress" {
            metadata["annotations"] = json!({"alb.ingress.kubernetes.io/actions.ssl-redirect": "{}"});
            let backend = json!({"service": {"name": service.unwrap_or("ssl-redirect")}});
            return json!({
                "apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata,
                "spec": {"rules": [{"host": HOST, "http": {"paths": [{"backend": backend}]}}]},
                "status": {"loadBalancer": {"ingress": [{"ip": address(member, balancer)}]}},
            });
        }
        let parent = json!({"name": balancer, "namespace": "infra"});
        json!({
            "apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute", "metadata": metadata,
            "spec": {"parentRefs": [parent], "rules": [{"backendRefs": service.map(|name| [json!({"name": name})])}]},
            "status": {"parents": [{"parentRef": parent, "conditions": [{"type": "Accepted", "status": "True"}]}]},
        })
    }

    fn add(&mut self, members: &[&str], name: &str, day: usize, balancer: &str, service: Option<&str>) {
        for member in members {
            self.put(member, name, &self.object(member, name, day, balancer, service));
        }
    }

    fn pods(&mut self, service: &str, counts: [u8; 2]) {
        for (member, count) in MEMBERS.into_iter().zip(counts) {
            let mut metadata = metadata(service);
            metadata["labels"] = json!({"kubernetes.io/service-name": metadata["name"]});
            let endpoints: Vec<_> = (0..count).map(|pod| json!({"addresses": [format!("10.0.0.{pod}")]})).collect();
            let slice = json!({
                "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": metadata,
                "addressType": "IPv4", "endpoints": endpoints,
            });
            self.put(member, &format!("{service}-slice"), &slice);
        }
    }

    fn policy(&mut self, name: &str, fields: &str) {
        let (kind, metadata) = (self.kind, metadata(name));
        let text = format!(
            "{{apiVersion: mcdns.io/v1alpha1, kind: TrafficPolicy, metadata: {metadata},
              spec: {{targetRefs: [{{kind: {kind}, name: {}}}], {fields}}}}}",
            metadata["name"]
        );
        self.files.put(&format!("host/{name}.yaml"), &text);
    }

    fn drain(&mut self, fields: &str) {
        let metadata = metadata("kube-federation-system/drain");
        let text = format!(
            "{{apiVersion: mcdns.io/v1alpha1, kind: Drain, metadata: {metadata}, spec: {{over: 0s, {fields}}}}}"
        );
        self.files.put("host/drain.yaml", &text);
        self.files.wait(200);
    }

    /// Expects the last octets of the answer, and a part of the findings or else none.
    #[track_caller]
    fn expect(&self, answer: &str, finding: &str) {
        let findings = self.files.findings();
        assert_eq!(answers(&self.files, HOST, 1), answer, "{findings}");
        assert!(findings.contains(finding) && findings.is_empty() == finding.is_empty(), "{findings}");
    }
}

#[rstest]
fn a_redirect_never_decides_health(
    #[values("HTTPRoute", "Ingress")] kind: &'static str,
    #[values("shop/redirect", "infra/redirect")] redirect: &str,
) {
    let mut world = World::new(kind);
    world.add(&MEMBERS, redirect, 1, "edge", None);
    world.expect("1 2", "");
    world.pods("shop/web", [1, 0]);
    for member in MEMBERS {
        world.add(&[member], "shop/web", 2, "edge", Some("web"));
        world.expect("1", "");
    }
    world.policy("shop/web", PREFER_PARIS);
    world.pods("shop/web", [1, 1]);
    world.expect("2", "");
}

#[rstest]
fn backends_are_pooled_and_each_service_counts_once(#[values("HTTPRoute", "Ingress")] kind: &'static str) {
    let mut world = World::new(kind);
    world.pods("shop/web", [1, 9]);
    world.add(&MEMBERS, "shop/web", 2, "edge", Some("web"));
    world.policy("shop/web", "weights: {from: ReadyEndpoints}");
    world.expect("1: 10%, 2: 90%", "");
    world.pods("shop/docs", [0, 0]);
    world.add(&["ohio"], "shop/docs", 1, "edge", Some("docs"));
    world.add(&["ohio"], "shop/again", 3, "edge", Some("web"));
    world.expect("1: 10%, 2: 90%", "");
    world.pods("blog/web", [8, 0]);
    world.add(&MEMBERS, "blog/web", 4, "edge", Some("web"));
    world.expect("1: 50%, 2: 50%", "cannot fail over from paris");

    let drain = Drain { namespaces: vec!["blog".into()], ..Drain::new("ohio".into()) };
    assert_eq!(world.files.engine.simulator().simulate_drain(&"ohio".into(), &drain).names.len(), 1);
    world.drain("cluster: ohio, namespaces: [blog]");
    assert_eq!(answers(&world.files, HOST, 1), "2");
}

#[rstest]
fn another_namespace_adds_no_address(
    #[values("HTTPRoute", "Ingress")] kind: &'static str,
    #[values(None, Some("web"))] backend: Option<&str>,
) {
    let mut world = World::new(kind);
    world.pods("shop/web", [1, 1]);
    world.pods("blog/web", [1, 1]);
    world.add(&["ohio"], "shop/web", 1, "edge", backend);
    world.add(&MEMBERS, "blog/web", 2, "side", Some("web"));
    world.expect("1", "www.example.com belongs to");
    world.add(&MEMBERS, "blog/web", 2, "edge", Some("web"));
    world.expect("1", "does not get the addresses of this object in paris");
    world.pods("blog/web", [0, 0]);
    world.expect("1", "");
    world.policy("blog/web", "externalTargets: [{name: vm, addresses: [192.0.2.9]}]");
    world.expect("1", "only namespace shop may add addresses");
}

#[test]
fn another_namespace_takes_over_no_policy() {
    let mut world = World::new("HTTPRoute");
    for (name, day) in [("shop/web", 1), ("blog/web", 2)] {
        world.pods(name, [1, 1]);
        world.add(&MEMBERS, name, day, "edge", Some("web"));
    }
    world.policy("blog/web", PREFER_PARIS);
    world.expect("1 2", "the policy has no effect on HTTPRoute blog/web");
}

#[test]
fn only_admitted_objects_behind_the_same_load_balancer_count() {
    let mut world = World::with("Ingress", SourceKind::Annotations);
    world.pods("shop/web", [0, 1]);
    world.pods("blog/web", [1, 1]);
    world.add(&MEMBERS, "shop/web", 1, "edge", Some("web"));
    let mut pretender = world.object("ohio", "blog/web", 2, "side", Some("web"));
    pretender["metadata"]["annotations"] = json!({"external-dns.kubernetes.io/target": "192.0.2.1"});
    world.put("ohio", "blog/web", &pretender);
    world.expect("2", "belongs to");
    world.add(&MEMBERS, "blog/web", 2, "edge", Some("web"));
    world.expect("1 2", "cannot fail over from ohio");
    world.files.put(
        "host/domain.yaml",
        "{apiVersion: multiclusterdns.kubefed.io/v1alpha1, kind: Domain, domain: example.com, nameServer: 192.0.2.53,
          allowedNamespaces: [shop], metadata: {name: galactic, namespace: kube-federation-system}}",
    );
    world.expect("2", "namespace-not-allowed");
}

#[test]
fn another_load_balancer_answers_only_if_the_first_is_idle_everywhere() {
    let mut world = World::new("HTTPRoute");
    world.add(&MEMBERS, "shop/old", 1, "edge", Some("old"));
    world.add(&MEMBERS, "shop/new", 2, "side", None);
    world.expect("1 2", "belongs to");
    world.add(&MEMBERS, "shop/new", 2, "side", Some("new"));
    world.pods("shop/new", [1, 1]);
    world.policy("shop/old", "ttl: 10");
    world.expect("11 12", "no-targets");
    world.pods("shop/old", [0, 1]);
    world.expect("2", "belongs to");
}

#[rstest]
#[case("HTTPRoute", "mcdns.io/allow-without-endpoints", "true")]
#[case("Ingress", "mcdns.io/allow-without-endpoints", "true")]
#[case("Ingress", "nginx.ingress.kubernetes.io/permanent-redirect", "https://example.org")]
#[case("Ingress", "alb.ingress.kubernetes.io/actions.web", r#"{"type": "forward"}"#)]
fn some_hosts_need_no_endpoint(#[case] kind: &'static str, #[case] key: &str, #[case] value: &str) {
    let mut world = World::new(kind);
    world.pods("shop/web", [0, 0]);
    let mut object = world.object("ohio", "shop/web", 1, "edge", Some("web"));
    world.put("ohio", "shop/web", &object);
    world.expect("1", "no-targets");
    object["metadata"]["annotations"] = json!({key: value});
    world.put("ohio", "shop/web", &object);
    world.expect("1", "");
}

#[test]
fn an_ingress_leaves_the_cluster_that_lacks_its_service() {
    let mut world = World::new("Ingress");
    world.pods("shop/web", [1, 1]);
    world.add(&MEMBERS, "shop/web", 1, "edge", Some("web"));
    world.files.remove("members/ohio/shop/web-slice.json");
    world.expect("2", "Service web has no EndpointSlice");
}

#[rstest]
fn an_acme_solver_is_no_backend(#[values("HTTPRoute", "Ingress")] kind: &'static str) {
    let mut world = World::new(kind);
    world.pods("shop/web", [0, 1]);
    world.pods("shop/solver", [1, 0]);
    world.add(&MEMBERS, "shop/web", 1, "edge", Some("web"));
    let mut solver = world.object("ohio", "shop/solver", 2, "edge", Some("solver"));
    solver["metadata"]["labels"]["acme.cert-manager.io/http01-solver"] = json!("true");
    world.put("ohio", "shop/solver", &solver);
    world.expect("2", "");
}

/// The older `docs` is only in `ohio`, and `web` is in these members.
fn divided(kind: &'static str, members: &[&str]) -> World {
    let mut world = World::new(kind);
    world.pods("shop/web", [1, 1]);
    world.add(&["ohio"], "shop/docs", 1, "edge", Some("web"));
    world.add(members, "shop/web", 2, "edge", Some("web"));
    world
}

#[test]
fn a_host_outlives_the_load_balancer_that_joined_its_objects() {
    divided("HTTPRoute", &["paris"]).expect("1 2", "");
    let mut world = divided("Ingress", &MEMBERS);
    world.policy("shop/docs", "failover: {tiers: [{clusters: [ohio]}]}");
    for (name, day) in [("shop/docs", 1), ("shop/web", 2)] {
        let mut object = world.object("ohio", name, day, "edge", Some("web"));
        object["status"] = json!({});
        world.put("ohio", name, &object);
    }
    world.files.wait(3600);
    world.expect("2", "");
}

#[rstest]
#[case("cluster: ohio", "9")]
#[case("cluster: vm, records: [docs]", "1")]
fn a_drain_uses_the_policy_of_the_host(#[case] drain: &str, #[case] expected: &str) {
    let mut world = divided("HTTPRoute", &["ohio"]);
    world.policy("shop/web", "externalTargets: [{name: vm, addresses: [192.0.2.9]}]");
    world.drain(drain);
    world.expect(expected, "");
}

#[test]
fn the_dnsendpoint_of_a_former_lead_follows_the_host_while_a_list_is_unknown() {
    let (mut world, name) = (divided("HTTPRoute", &MEMBERS), "mcdns.httproute.shop.docs");
    let engine = &mut world.files.engine;
    let mut published = engine.endpoints_of(&engine.records_written_to(name)[0]).expect("a record");
    published[0].targets.push("192.0.2.3".to_owned());
    let unknown = [ListId { scope: Scope::Member("paris".into()), kind: ResourceKind::GrpcRoute }].into();
    engine.substitute(Substitution { unknown, ..Substitution::default() });
    world.policy("shop/web", "");
    world.pods("shop/web", [0, 1]);
    assert!(world.files.engine.amends_endpoint(name));
    assert_eq!(world.files.engine.amend_endpoint(name, &published)[0].targets, ["192.0.2.2", "192.0.2.3"]);
}

#[rstest]
#[case("/docs", "only the default backend is ready")]
#[case("/", "no-targets")]
fn the_default_backend_counts_if_it_gets_requests(#[case] path: &str, #[case] finding: &str) {
    let mut world = World::new("Ingress");
    world.pods("shop/docs", [0, 0]);
    world.pods("shop/web", [1, 1]);
    let mut object = world.object("ohio", "shop/web", 1, "edge", Some("docs"));
    object["spec"]["rules"][0]["http"]["paths"][0]["path"] = json!(path);
    object["spec"]["defaultBackend"] = json!({"service": {"name": "web"}});
    world.put("ohio", "shop/web", &object);
    world.expect("1", finding);
}

/// Sets the object with this number in a member, or else its pods or its policy.
fn change(world: &mut World, (object, what): (usize, usize), value: u8) {
    let name = ["shop/a", "blog/b", "shop/c", "infra/d"][object];
    let service = name.split('/').nth(1).filter(|_| value != 0);
    match what {
        0 | 1 if value == 3 => {
            world.put(
                MEMBERS[what],
                name,
                &json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata(name)}),
            );
        }
        0 | 1 => world.add(&[MEMBERS[what]], name, object + 1, if value == 1 { "side" } else { "edge" }, service),
        2 => world.pods(name, [value & 1, value >> 1]),
        _ => world.policy(name, &format!("weights: {{clusters: {{ohio: {}, paris: 1}}}}", value & 1)),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    #[test]
    fn any_order_of_changes_gives_the_result_of_a_rebuild(
        changes in prop::collection::vec(((0..4_usize, 0..4_usize), 0..6_u8), 1..30),
    ) {
        let [mut incremental, mut rebuilt] = ["HTTPRoute"; 2].map(World::new);
        for &(key, value) in &changes {
            change(&mut incremental, key, value);
        }
        for (key, value) in BTreeMap::from_iter(changes) {
            change(&mut rebuilt, key, value);
        }
        let Files { engine, now, .. } = &mut rebuilt.files;
        engine.replace_options(engine.options().clone(), Some(*now));
        prop_assert_eq!(incremental.files.addresses(HOST), rebuilt.files.addresses(HOST));
        prop_assert_eq!(incremental.files.findings(), rebuilt.files.findings());
    }
}
