//! Tests Services that share an address, and *chains* of proxies: an outer route forwards to a proxy, whose inner route
//! forwards to the application.

use builders::files::{Files, slice};
use mcdns_engine::Staged;
use mcdns_model::{
    ResourceKind, Scope,
    report::{ListId, Shard, SiteReport, Substitution},
};
use rstest::rstest;

use super::{
    hops::{GATEWAY, INGRESS, PROXY, annotate, federation, istio, set_ready},
    routers::{HOST, OPENSHIFT, TRAEFIK, octets},
    views::{at, resolve},
};

const CLUSTER_IP: &str = "
---
{apiVersion: v1, kind: Service, metadata: {name: proxy, namespace: shop},
 spec: {clusterIP: 10.96.0.1, ports: [{port: 80}]}}";

fn balancer(name: &str, port: &str) -> String {
    PROXY.replace("proxy", name).replace("selector: {istio: edge}", &format!("ports: [{{port: {port}}}]"))
}

/// Turns a route into the outer route, which forwards to the Service `proxy`. The objects have no creation times, so
/// the one whose name sorts first counts as the oldest.
fn outer(route: &str, name: &str) -> String {
    let route = route.replace("name: web,", &format!("name: {name},")).replace("name: web", "name: proxy");
    format!("\n---{}", route.replace("edge", "front"))
}

/// Gives a route and its proxy the address 10.96.0.1.
fn inner(route: &str, proxy: &str) -> String {
    [route, proxy].concat().replace("192.0.2.1", "10.96.0.1")
}

/// Like [`federation`], with only the private addresses in the view `internal`.
fn with_views(objects: &str) -> Files {
    let mut files = federation(objects, &[]);
    files.restart(&super::views::views());
    files
}

#[track_caller]
fn expect(files: &Files, answer: &str) {
    assert_eq!((&*octets(files), &*files.findings()), (answer, ""));
}

#[rstest]
#[case(INGRESS.to_owned(), "80", "1883")]
#[case(INGRESS.to_owned(), "443", "443, protocol: UDP")]
#[case(OPENSHIFT.to_owned(), "443", "8080, targetPort: 80")]
#[case(TRAEFIK.to_owned(), "80", "1883")]
#[case(annotate(&istio(), "web", "dns/target: 192.0.2.1"), "80", "1883")]
#[case(GATEWAY.replace("port: 80", "port: 8080"), "8080", "80")]
#[case(GATEWAY.replace("port: 80", "port: 8000"), "80", "1883")]
#[case(GATEWAY.replace("http, port: 80", "web, port: 8000"), "80", "8000")]
fn only_a_service_with_the_port_of_a_route_is_its_proxy(#[case] route: String, #[case] own: &str, #[case] other: &str) {
    let mut files = federation(&format!("{route}{}{}", balancer("proxy", own), balancer("canary", other)), &[]);
    set_ready(&mut files, "ohio", "proxy", false);
    set_ready(&mut files, "paris", "canary", false);
    expect(&files, "2");
    files.put("members/ohio/objects.yaml", &(route + &balancer("proxy", "1883")));
    expect(&files, "1 2");
}

#[rstest]
#[case(inner(INGRESS, CLUSTER_IP), INGRESS)]
#[case(inner(INGRESS, PROXY), GATEWAY)]
#[case(inner(GATEWAY, CLUSTER_IP), OPENSHIFT)]
#[case(inner(OPENSHIFT, PROXY), TRAEFIK)]
#[case(inner(TRAEFIK, CLUSTER_IP), INGRESS)]
#[case(inner(&istio(), PROXY), INGRESS)]
fn a_chain_has_the_outer_addresses_and_the_inner_readiness(
    #[case] behind: String,
    #[case] front: &str,
    #[values("older", "younger")] name: &str,
) {
    let mut files = federation(&(behind + &outer(front, name)), &[]);
    for service in ["web", "proxy"] {
        expect(&files, "1 2");
        set_ready(&mut files, "ohio", service, false);
        expect(&files, "2");
        set_ready(&mut files, "paris", service, false);
        assert_eq!(octets(&files), "1 2");
        assert_ne!(files.findings(), "");
        for member in ["ohio", "paris"] {
            set_ready(&mut files, member, service, true);
        }
    }
}

#[rstest]
fn the_outer_ingress_may_be_in_the_namespace_of_the_proxy(#[values("older", "younger")] namespace: &str) {
    let platform = format!("{CLUSTER_IP}{}\n---\n{}", outer(INGRESS, "alb"), slice("proxy", true));
    let mut files = with_views(&(inner(INGRESS, "") + &platform.replace("shop", namespace)));
    expect(&files, "1 2");
    set_ready(&mut files, "ohio", "web", false);
    expect(&files, "2");
    assert_eq!(at(&files, HOST), ["", "192.0.2.2"]);
}

#[rstest]
fn another_namespace_cannot_put_itself_in_front(#[values(CLUSTER_IP, PROXY)] proxy: &str) {
    let mut files = federation(&inner(INGRESS, proxy), &[]);
    let rival = outer(GATEWAY, "alb").replace("shop", "team").replace("name: proxy", "name: proxy, namespace: shop");
    files.put("members/ohio/rival.yaml", &rival);
    assert_eq!(octets(&files), "10.96.0.1");
    assert!(files.findings().contains("belongs to Ingress shop/web"), "{}", files.findings());
    assert_eq!(files.findings().contains("is the cluster IP of the proxy Service shop/proxy"), proxy == CLUSTER_IP);
}

#[test]
fn a_chain_with_one_address_is_reported_as_unable_to_fail_over() {
    let mut files = federation(&[INGRESS, CLUSTER_IP, &outer(INGRESS, "alb")].concat(), &[]);
    expect(&files, "1 2");
    set_ready(&mut files, "ohio", "web", false);
    let findings = files.findings();
    assert!(findings.contains("cannot fail over from ohio") && findings.contains("shop/web shares"), "{findings}");
}

#[test]
fn another_namespace_cannot_put_itself_behind() {
    let mut files = federation(&(outer(INGRESS, "alb") + CLUSTER_IP), &[]);
    files.put("members/ohio/rival.yaml", &inner(TRAEFIK, "").replace("shop", "team"));
    assert_eq!(octets(&files), "1 2");
}

#[rstest]
#[case::outer_deleted(inner(INGRESS, CLUSTER_IP), "2")]
#[case::no_outer_for_a_load_balancer([INGRESS, PROXY].concat(), "1 2")]
#[case::cluster_ip_unknown(inner(INGRESS, "") + &outer(INGRESS, "younger"), "1 2")]
fn an_incomplete_chain_publishes_no_cluster_ip(#[case] in_ohio: String, #[case] expected: &str) {
    let mut files = federation(&(inner(INGRESS, CLUSTER_IP) + &outer(INGRESS, "younger")), &[]);
    files.put("members/ohio/objects.yaml", &in_ohio);
    assert_eq!(octets(&files), expected);
    set_ready(&mut files, "ohio", "web", false);
    assert_eq!(octets(&files), "2");
}

#[rstest]
#[case(inner(INGRESS, CLUSTER_IP), "")]
#[case(inner(INGRESS, PROXY), "10.96.0.1")]
#[case(annotate(&inner(INGRESS, PROXY), "web", "mcdns.io/view: internal"), "10.96.0.1")]
fn a_view_without_the_outer_addresses_gets_the_inner_load_balancer(#[case] behind: String, #[case] internal: &str) {
    let mut files = with_views(&(behind + &outer(INGRESS, "younger")));
    set_ready(&mut files, "ohio", "web", false);
    assert_eq!(at(&files, HOST), [internal, "192.0.2.2"]);
    assert_eq!(files.findings(), "");
}

#[test]
fn a_chain_is_joined_from_a_report() {
    let mut reader = federation(&(inner(INGRESS, CLUSTER_IP) + &outer(INGRESS, "younger")), &[]);
    set_ready(&mut reader, "ohio", "web", false);
    reader.restart_without_origins();
    let entry = |key| reader.engine.facts().report_entry(&key).map(|entry| (key, entry));
    let shard: Shard = reader.engine.facts().exporters().into_iter().filter_map(entry).collect();
    let report = SiteReport { shards: vec![shard.into()], ..SiteReport::default() }.into();
    let list = |name: &str| ListId { scope: Scope::Member(name.into()), kind: ResourceKind::DiscoveredIngress };
    let mut files = federation(PROXY, &[]);
    files.engine.stage(Staged::Substitution(Substitution {
        report,
        lists: ["ohio", "paris"].map(list).into(),
        ..Substitution::default()
    }));
    files.wait(0);
    assert_eq!(octets(&files), "2");
}

#[rstest]
#[case("internal-web", "10.0.0.9", "192.0.2.1", false)]
#[case("web", "192.0.2.1", "10.0.0.9", true)]
fn an_nlb_replaces_only_an_internal_alb(
    #[case] name: &str,
    #[case] of_alb: &str,
    #[case] of_nlb: &str,
    #[case] keeps_alb: bool,
) {
    let (alb, nlb) = (format!("{name}.us-east-2.elb.amazonaws.com"), "front.elb.us-east-2.amazonaws.com");
    let alone = INGRESS.replace("{ip: 192.0.2.1}", &format!("{{hostname: {alb}}}"));
    let mut files = with_views(&alone);
    resolve(&mut files, &alb, &[of_alb]);
    for member in ["ohio", "paris"] {
        let both = alone.replace("amazonaws.com}", &format!("amazonaws.com}}, {{hostname: {nlb}}}"));
        files.put(&format!("members/{member}/objects.yaml"), &both);
    }
    assert!(at(&files, HOST).concat().contains(of_alb));
    resolve(&mut files, nlb, &[of_nlb]);
    let targets = files.targets(HOST);
    assert_eq!([targets.contains(&alb), targets.contains(nlb)], [keeps_alb, true], "{targets}");
    assert_eq!(files.findings(), "");
    assert_eq!(at(&files, HOST), ["10.0.0.9", "192.0.2.1"]);
}
