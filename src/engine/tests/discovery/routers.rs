//! Tests the discovery sources for the routes of Istio, OpenShift and Traefik.

use builders::files::{Files, slice};
use mcdns_model::discovery::SourceKind;
use proptest::prelude::*;
use rstest::rstest;

use super::{hops::annotate, views::resolve};

pub(super) const HOST: &str = "www.example.com";
const FILE: &str = "members/ohio/web.yaml";

pub(super) const ISTIO: &str = "
{apiVersion: networking.istio.io/v1, kind: VirtualService, metadata: {name: web, namespace: shop},
 spec: {hosts: [www.example.com, web], gateways: [mesh, infra/edge], http: [{route: [{destination: {host: web}}]}]}}
---
{apiVersion: networking.istio.io/v1, kind: Gateway, metadata: {name: edge, namespace: infra},
 spec: {selector: {istio: edge}, servers: [{hosts: ['*.example.com']}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: proxy, namespace: istio},
 spec: {type: LoadBalancer, selector: {app: proxy, istio: edge}}, status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, endpoints: [{addresses: [10.0.0.2]}],
 metadata: {name: proxy-1, namespace: istio, labels: {kubernetes.io/service-name: proxy}}}
---
{apiVersion: networking.istio.io/v1, kind: VirtualService, metadata: {name: paths, namespace: shop},
 spec: {http: [{route: [{destination: {host: web.shop.svc.cluster.local}}]}]}}
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: alb, namespace: infra},
 status: {loadBalancer: {ingress: [{ip: 192.0.2.7}]}}}";
pub(super) const OPENSHIFT: &str = "
{apiVersion: route.openshift.io/v1, kind: Route, metadata: {name: web, namespace: shop},
 spec: {host: www.example.com, to: {kind: Service, name: web}},
 status: {ingress: [{host: www.example.com, routerName: default, routerCanonicalHostname: 192.0.2.1,
                     conditions: [{type: Admitted, status: 'True'}]}]}}";
pub(super) const TRAEFIK: &str = "
{apiVersion: traefik.io/v1alpha1, kind: IngressRoute,
 metadata: {name: web, namespace: shop, annotations: {external-dns.kubernetes.io/target: 192.0.2.1}},
 spec: {routes: [{match: 'Host(`www.example.com`)', services: [{name: web}]}]}}";

/// Creates the objects in `ohio`, and a ready backend in both members.
fn files(objects: &str) -> Files {
    let mut files = Files::new(SourceKind::ROUTES);
    for member in ["ohio", "paris"] {
        files.put(&format!("members/{member}/slice.yaml"), &slice("web", true));
    }
    files.put(FILE, objects);
    files
}

/// Returns the last octets of the addresses of [`HOST`].
pub(super) fn octets(files: &Files) -> String {
    files.addresses(HOST).join(" ").replace("192.0.2.", "")
}

/// Like [`octets`], with the suffix ` idle` if no cluster has a ready endpoint.
fn state(files: &Files) -> String {
    let is_idle = files.findings().lines().any(|line| line.contains(HOST) && line.contains("keeps its addresses"));
    octets(files) + if is_idle { " idle" } else { "" }
}

/// Applies, checks and reverts each edit. An edit is (old text, new text, expected `state`, expected substring of the
/// findings). `dns/` in the new text stands for the annotation prefix of external-dns.
fn check(objects: &str, edits: &[(&str, &str, &str, &str)]) {
    let mut files = files(objects);
    for &(old, new, expected, fragment) in edits {
        assert_eq!((&*octets(&files), &*files.findings()), ("1", ""), "before {new}");
        assert!(objects.contains(old), "{old}");
        files.put(FILE, &objects.replacen(old, &new.replace("dns/", "external-dns.kubernetes.io/"), 1));
        assert_eq!(state(&files), expected, "{new}: {}", files.findings());
        assert!(files.findings().contains(fragment), "{new}: {}", files.findings());
        files.put(FILE, objects);
        files.wait(3600);
    }
}

#[test]
fn a_virtual_service_gets_the_addresses_of_the_gateways_that_serve_it() {
    check(
        ISTIO,
        &[
            ("'*.example.com'", "shop/WWW.example.com", "1", ""),
            ("'*.example.com'", "'*/*'", "1", ""),
            ("'*.example.com'", "'./*'", "", "no server of the route's Gateways admits it"),
            ("'*.example.com'", "'*.www.example.com'", "", "no server of the route's Gateways admits it"),
            ("infra/edge", "edge.infra.svc.cluster.local", "1", ""),
            ("infra/edge", "edge", "", "no Gateway shop/edge of Istio"),
            (", infra/edge", "", "", "only inside the mesh"),
            ("www.example.com", "'*'", "", "has no host name"),
            ("http:", "exportTo: [.], http:", "", "not exported to Gateway infra/edge"),
            ("http:", "exportTo: [., infra], http:", "", "add istio, the namespace of its Pods"),
            ("http:", "exportTo: [istio], http:", "1", ""),
            ("infra/edge", "edge.infra", "1", ""),
            ("infra/edge", "edge.infra.svc", "1", ""),
            ("http:", "exportTo: [., '*'], http:", "1", ""),
            ("{istio: edge}", "{}", "", "no Service with its selector"),
            ("proxy, istio: edge", "proxy, istio: other", "", "no Service with its selector"),
            ("{addresses: [10.0.0.2]}", "", "1", "has no ready Pod"),
            ("{ip: 192.0.2.1}", "", "1", "for the grace period"),
            ("type: LoadBalancer", "externalIPs: [192.0.2.5]", "5", ""),
            ("name: edge", "name: edge, annotations: {dns/target: 192.0.2.6}", "6", ""),
            ("name: edge", "name: edge, annotations: {dns/ingress: alb}", "7", ""),
            ("name: edge", "name: edge, annotations: {dns/ingress: shop/alb}", "", "the Ingress in its annotation"),
            ("name: proxy,", "name: proxy, annotations: {mcdns.io/view: a},", "1", "does not confine this route"),
            ("name: web", "name: web, annotations: {dns/target: 192.0.2.8}", "8", ""),
            ("name: web", "name: web, annotations: {dns/controller: other}", "", ""),
        ],
    );
}

#[test]
fn a_gateway_counts_only_the_backends_of_its_own_rules() {
    let side = "{apiVersion: networking.istio.io/v1, kind: Gateway, spec: {servers: [{hosts: ['*']}]},
        metadata: {name: side, namespace: shop, annotations: {external-dns.kubernetes.io/target: 192.0.2.2}}}";
    let rules = "side], http: [{match: [{gateways: [side]}], route: [{destination: {host: api}}]},
        {match: [{gateways: [infra/edge]}], ";
    let mut files = files(&format!("{side}\n---{}", ISTIO.replacen("], http: [{", &format!(", {rules}"), 1)));
    assert_eq!(octets(&files), "1");
    files.put("members/ohio/api.yaml", &slice("api", true));
    assert_eq!(octets(&files), "1 2");
    files.put("members/ohio/slice.yaml", &slice("web", false));
    assert_eq!(octets(&files), "2");
}

#[test]
fn only_destinations_that_get_traffic_from_a_gateway_count() {
    let rule = "route: [{destination: {host: web}}]";
    check(
        ISTIO,
        &[
            ("host: web}", "host: web.other.svc.cluster.local}", "1 idle", "no endpoints"),
            ("host: web}", "host: api.example.net}", "1", ""),
            ("host: web}", "host: web}}, {weight: 100, destination: {host: idle}", "1 idle", "no endpoints"),
            (
                "{route:",
                "{route: [{destination: {host: idle}}]}, {match: [{gateways: [mesh]}], route:",
                "1 idle",
                "no endpoints",
            ),
            (rule, "redirect: {scheme: https}", "1", ""),
            (rule, "delegate: {name: paths}", "1", ""),
            (rule, "delegate: {name: missing}", "1 idle", "no endpoints"),
        ],
    );
}

#[test]
fn a_route_leads_to_the_first_router_that_admits_it() {
    let other = |status| {
        format!(
            "ingress: [{{host: {HOST}, routerCanonicalHostname: 192.0.2.2,
                conditions: [{{type: Admitted, status: '{status}'}}]}}, "
        )
    };
    check(
        OPENSHIFT,
        &[
            ("'True'", "'False', reason: HostAlreadyClaimed", "", "default has refused the route (HostAlreadyClaimed)"),
            ("'True'", "Unknown", "1", "for the grace period"),
            ("name: web}", "name: idle}", "1 idle", "annotate mcdns.io/allow-without-endpoints"),
            ("host: www", "host: new", "", "no router has admitted"),
            ("host: www.example.com", "subdomain: www", "1", ""),
            ("192.0.2.1", "''", "", "no routerCanonicalHostname"),
            ("ingress: [", &other("True"), "2", "choose one with the annotation mcdns.io/router"),
            ("ingress: [", &other("False"), "1", "has refused"),
            ("name: web,", "name: web, annotations: {dns/target: 192.0.2.8},", "8", ""),
            ("name: web}", "name: web, weight: 0}", "1 idle", "no endpoints"),
            ("name: web}", "name: idle}, alternateBackends: [{name: web}]", "1", ""),
        ],
    );
}

#[test]
fn a_stale_router_is_skipped_and_a_router_can_be_chosen() {
    let first = "ingress: [{host: www.example.com, routerName: old, routerCanonicalHostname: old.test,
        conditions: [{type: Admitted, status: 'True'}]}, ";
    let objects = OPENSHIFT.replace("ingress: [", first);
    let mut files = files(&objects);
    assert_eq!(octets(&files), "1");
    resolve(&mut files, "old.test", &[]);
    assert_eq!(octets(&files), "1");
    resolve(&mut files, "old.test", &["192.0.2.2"]);
    assert_eq!(octets(&files), "2");
    files.put(FILE, &annotate(&objects, "web", "mcdns.io/router: default"));
    assert_eq!((&*octets(&files), &*files.findings()), ("1", ""));
    files.put(FILE, &annotate(&objects, "web", "mcdns.io/router: defualt"));
    assert_eq!(octets(&files), "2");
    assert!(files.findings().contains("did you mean `default`"), "{}", files.findings());
    files.put(FILE, &objects.replace("[{host: www", "[{host: former"));
    files.wait(3600);
    assert_eq!((&*octets(&files), files.addresses("former.example.com").len()), ("1", 0));
}

#[test]
fn the_routes_of_one_ingress_share_their_host() {
    let route = |name| {
        OPENSHIFT.replace("name: web,", &format!("name: {name}, ownerReferences: [{{kind: Ingress, name: web}}],"))
    };
    let mut files = files(&route("web-a"));
    files.put("members/paris/web.yaml", &route("web-b").replace("192.0.2.1", "192.0.2.2"));
    assert_eq!((&*octets(&files), &*files.findings()), ("1 2", ""));
}

#[test]
fn wildcards_give_what_the_router_serves() {
    let route = files(&OPENSHIFT.replace("routerName:", "wildcardPolicy: Subdomain, routerName:"));
    assert_eq!(route.addresses("*.example.com"), ["192.0.2.1"]);
    let istio = files(&ISTIO.replace("'*.example.com'", HOST).replacen(HOST, "'*.example.com'", 1));
    assert_eq!((&*octets(&istio), &*istio.findings(), istio.addresses("*.example.com").len()), ("1", "", 0));
}

#[rstest]
#[case("authority: {exact: www.example.com}", "1 idle")]
#[case("authority: {prefix: www.}, uri: {prefix: /}", "1 idle")]
#[case("authority: {exact: www.example.com}, uri: {prefix: /api}", "1")]
#[case("authority: {exact: www.example.com}, port: 80", "1")]
#[case("authority: {regex: www.*}", "1")]
fn each_host_of_a_virtual_service_has_the_backends_of_its_rules(#[case] condition: &str, #[case] expected: &str) {
    let first = format!("http: [{{match: [{{{condition}}}], route: [{{destination: {{host: idle}}}}]}}, ");
    let files = files(&ISTIO.replacen("http: [", &first, 1).replace(", web]", ", b.example.com]"));
    assert_eq!((&*state(&files), files.addresses("b.example.com").len()), (expected, 1));
    assert!(!files.findings().contains("b.example.com"), "{}", files.findings());
}

#[test]
fn each_host_of_an_ingress_route_has_the_backends_of_its_rules() {
    check(
        TRAEFIK,
        &[
            ("external-dns.kubernetes.io/target", "note", "", "annotate external-dns.kubernetes.io/target"),
            ("192.0.2.1", "lb.test", "1", "lb.test does not resolve"),
            ("Host(", "HostRegexp(", "", "HostRegexp gives no name"),
            (
                "}},\n spec: {routes: [{match: 'Host",
                ", dns/hostname: www.example.com}}, spec: {routes: [{match: 'Path",
                "1",
                "",
            ),
            ("`)'", "`'", "", "spec.routes[0].match: has unbalanced"),
            (
                "services:",
                "services: [{name: idle}]}, {match: 'Host(`b.example.com`)', services:",
                "1 idle",
                "no endpoints",
            ),
            ("{name: web}", "{name: web, weight: 0}, {name: idle}", "1 idle", "no endpoints"),
            ("{name: web}", "{name: web, namespace: other}", "1 idle", "no endpoints"),
            ("{name: web}", "{name: split, kind: TraefikService}", "1", ""),
        ],
    );
}

#[rstest]
#[case::istio("VirtualService", ISTIO)]
#[case::openshift("Route", OPENSHIFT)]
#[case::traefik("IngressRoute", TRAEFIK)]
fn endpoints_shared_hosts_policies_and_drains_apply(#[case] kind: &str, #[case] objects: &str) {
    let mut files = files(objects);
    files.put("members/paris/web.yaml", &objects.replace("192.0.2.1", "192.0.2.2"));
    assert_eq!(octets(&files), "1 2");
    files.put("members/ohio/slice.yaml", &slice("web", false));
    assert_eq!(octets(&files), "2");
    let second = objects.split("---").next().unwrap().replace("web", "wiki");
    files.put("members/ohio/wiki.yaml", &format!("{second}\n---\n{}", slice("wiki", true)).replace("shop", "team"));
    assert_eq!((&*octets(&files), &*files.findings()), ("2", ""));
    files.put("members/ohio/slice.yaml", &slice("web", true));
    let policy = format!(
        "{{apiVersion: mcdns.io/v1alpha1, kind: TrafficPolicy, metadata: {{name: web, namespace: shop}},
          spec: {{targetRefs: [{{kind: {kind}, name: web}}], failover: {{tiers: [{{clusters: [ohio]}}]}}}}}}"
    );
    files.put("host/policy.yaml", &policy);
    assert_eq!(octets(&files), "1");
    let drain = format!(
        "{{apiVersion: mcdns.io/v1alpha1, kind: Drain, metadata: {{name: ohio, namespace: kube-federation-system}},
          spec: {{cluster: ohio, records: [{kind}/shop/web]}}}}"
    );
    files.put("host/drain.yaml", &drain);
    files.wait(3600);
    assert_eq!(octets(&files), "2", "{}", files.findings());
}

#[rstest]
#[case::istio(ISTIO.replace("http: [{", "http: [{match: [{uri: {prefix: /.well-known/acme-challenge/}}], "))]
#[case::openshift(OPENSHIFT.replace("spec: {", "spec: {path: /.well-known/acme-challenge/token, "))]
#[case::traefik(TRAEFIK.replace("`)", "`) && PathPrefix(`/.well-known/acme-challenge/`)"))]
fn a_route_for_acme_challenges_holds_no_host(#[case] objects: String) {
    let mut files = files(&objects);
    assert_eq!(octets(&files), "1");
    let younger = OPENSHIFT.replace("192.0.2.1", "192.0.2.2");
    files.put("members/paris/team.yaml", &format!("{younger}\n---\n{}", slice("web", true)).replace("shop", "team"));
    assert_eq!((&*octets(&files), &*files.findings()), ("2", ""));
}

#[rstest]
fn deleting_a_dependency_of_many_virtual_services_is_held(#[values(1, 2, 3)] lost: usize) {
    let (mut files, mut objects) = (files(ISTIO), ISTIO.split("---").collect::<Vec<_>>());
    let route = |number| objects[0].replace("name: web", &format!("name: web-{number}"));
    files.put("members/ohio/more.yaml", &(0..12).map(route).collect::<Vec<_>>().join("---"));
    objects.remove(lost);
    files.put(FILE, &objects.join("---"));
    files.wait(60);
    assert_eq!(octets(&files), "1");
    assert!(files.findings().contains("error[held]"), "{}", files.findings());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(8)))]

    /// Three Services can match the Gateway's selector. Service 0 wins because it is in the Gateway's namespace, and
    /// otherwise Service 2 because it is the oldest.
    #[test]
    fn a_gateway_follows_every_change_of_selectors(edits in prop::collection::vec((0..3_usize, 0..4_usize), 12)) {
        let mut files = files(&ISTIO.replacen("{istio: edge}", "{a: x, b: x}", 1));
        let (service, mut matches) = (ISTIO.split("---").collect::<Vec<_>>()[2..4].join("---"), [false; 3]);
        for (number, choice) in edits {
            let text = service
                .replace("app: proxy, istio: edge", ["a: x", "a: z, b: x", "a: x, b: x", "a: x, b: x, c: x"][choice])
                .replace("istio", ["infra", "one", "two, creationTimestamp: '2020-01-01T00:00:00Z'"][number])
                .replace("192.0.2.1", &format!("192.0.2.1{number}"));
            files.put(&format!("members/ohio/{number}.yaml"), &text);
            matches[number] = choice >= 2;
            let used = [0, 2, 1].into_iter().find(|number| matches[*number]);
            prop_assert_eq!(octets(&files), used.map_or_default(|number| format!("1{number}")));
            let is_ambiguous = matches.iter().filter(|one| **one).count() > 1;
            prop_assert_eq!(files.findings().contains("also has its selector"), is_ambiguous);
        }
    }
}
