//! Tests routes whose target is a host name in a zone that mcdns itself serves.

use builders::files::Files;
use mcdns_dns::{OwnerName, display_rdata};
use mcdns_engine::Input;
use mcdns_model::{discovery::SourceKind, traffic::TargetState};
use proptest::prelude::*;
use rstest::rstest;

use super::{
    hops::{GATEWAY, INGRESS, PROXY, annotate, explanation, federation, set_ready},
    routers::{HOST, TRAEFIK, octets},
};

const TARGET: &str = "lb.example.com";

fn route(target: &str) -> String {
    TRAEFIK.replace("192.0.2.1", target)
}

fn proxy(annotations: &str) -> String {
    let labelled = PROXY.replace("namespace: shop", "namespace: shop, labels: {mcdns.io/publish: 'true'}");
    annotate(&labelled, "proxy", &format!("dns/hostname: {TARGET}, {annotations}"))
}

fn put_endpoint(files: &mut Files, name: &str, kind: &str, target: &str) {
    let text = format!(
        "{{apiVersion: externaldns.k8s.io/v1alpha1, kind: DNSEndpoint, metadata: {{name: {name}, namespace: shop}},
          spec: {{endpoints: [{{dnsName: {name}.example.com, recordType: {kind}, targets: [{target}]}}]}}}}"
    );
    files.put(&format!("host/{name}.yaml"), &text);
}

#[rstest]
#[case(route(TARGET))]
#[case(route("LB.example.com."))]
#[case(route("alias.example.com"))]
#[case(route("proxy.shop.galactic.svc.example.com"))]
#[case(annotate(GATEWAY, "edge", "dns/target: lb.example.com"))]
#[case(annotate(INGRESS, "web", "dns/target: lb.example.com"))]
fn a_target_resolves_to_its_load_balancer_in_the_same_cluster(#[case] route: String) {
    let mut files = federation(&(route + &proxy("")), &[]);
    put_endpoint(&mut files, "alias", "CNAME", TARGET);
    assert_eq!((&*octets(&files), &*files.findings()), ("1 2", ""));
    assert_eq!(files.engine.inspect().host_names().count(), 0);
    set_ready(&mut files, "ohio", "web", false);
    assert_eq!(octets(&files), "2");
    set_ready(&mut files, "paris", "proxy", false);
    assert_eq!(octets(&files), "2");
    assert!(files.findings().contains("paris stays in the answer"), "{}", files.findings());
    set_ready(&mut files, "ohio", "web", true);
    assert_eq!(octets(&files), "1");
}

#[rstest]
fn a_target_without_a_selector_or_a_slice_keeps_its_cluster(
    #[values(TARGET, "proxy.shop.galactic.svc.example.com")] target: &str,
) {
    let route = annotate(GATEWAY, "edge", &format!("dns/target: {target}"));
    let mut files = federation(&(route.clone() + &proxy("").replace("selector: {istio: edge}", "")), &[]);
    files.remove("members/ohio/proxy.yaml");
    assert_eq!(files.addresses(target), ["192.0.2.1", "192.0.2.2"]);
    assert_eq!(octets(&files), "1 2");
    set_ready(&mut files, "ohio", "proxy", false);
    assert_eq!(octets(&files), "2");
    files.remove("members/ohio/proxy.yaml");
    files.put("members/ohio/objects.yaml", &(route + &proxy("")));
    assert_eq!(octets(&files), "2");
}

#[test]
fn a_drain_of_the_target_moves_its_routes() {
    let mut files = federation(&(route(TARGET) + &proxy("")), &[]);
    let drain = "{apiVersion: mcdns.io/v1alpha1, kind: Drain, spec: {cluster: ohio, records: [Service/shop/proxy]},
        metadata: {name: ohio, namespace: kube-federation-system}}";
    files.put("host/drain.yaml", drain);
    files.wait(3600);
    assert_eq!(octets(&files), "2");
}

#[test]
fn a_stopped_load_balancer_of_the_target_moves_its_routes() {
    let mut files = Files::with_default_check(&[SourceKind::Traefik, SourceKind::Annotations]);
    let objects = route(TARGET) + &proxy("").replace("type: LoadBalancer", "type: LoadBalancer, ports: [{port: 443}]");
    for (member, address) in [("ohio", "10.0.0.1"), ("paris", "10.0.0.2")] {
        set_ready(&mut files, member, "web", true);
        set_ready(&mut files, member, "proxy", true);
        files.put(&format!("members/{member}/objects.yaml"), &objects.replace("192.0.2.1", address));
    }
    for (state, expected) in
        [(TargetState::Stopped("timed out".into()), "10.0.0.2"), (TargetState::Accepting, "10.0.0.1 10.0.0.2")]
    {
        let in_ohio = files.engine.traffic().watched_targets().filter(|(target, _)| *target.member == *"ohio");
        let states = in_ohio.map(|(target, _)| (target, state.clone())).collect();
        files.engine.step(Input::Targets(states), Some(files.now));
        assert_eq!(octets(&files), expected);
    }
}

#[test]
fn a_cluster_without_the_workload_gets_the_global_answer() {
    let mut files = federation(&proxy(""), &[]);
    files.put("members/ohio/objects.yaml", &route(TARGET));
    files.wait(60);
    assert_eq!(octets(&files), "2");
    assert!(explanation(&files).contains("its global answer applies"));
}

#[rstest]
#[case("", ["10.0.0.1", "192.0.2.1 192.0.2.2"])]
#[case("mcdns.io/view: private", ["10.0.0.1", ""])]
fn a_target_is_resolved_in_each_view(#[case] annotation: &str, #[case] expected: [&str; 2]) {
    let proxy = proxy(annotation).replace("[{ip:", "[{ip: 10.0.0.1}, {ip:");
    let files = federation(&(route(TARGET) + &proxy), &["private", "public"]);
    assert_eq!(in_each_view(&files), expected);
    assert_eq!((files.engine.inspect().host_names().count(), &*files.findings()), (0, ""));
}

pub(super) fn in_each_view(files: &Files) -> Vec<String> {
    let [apex, host] = ["example.com", HOST].map(|name| OwnerName::parse(name).expect("a name"));
    let answers = files.engine.served().map(|view| {
        let rrsets = view.wanted_name(&apex, &host).map_or_default(|name| name.rrsets);
        let data = rrsets.iter().flat_map(|set| set.data().iter().map(|data| display_rdata(set.record_type, data)));
        data.collect::<Vec<_>>().join(" ")
    });
    answers.collect()
}

#[test]
fn a_cluster_with_the_target_in_another_view_does_not_borrow_a_load_balancer() {
    let mut files = federation(&(route(TARGET) + &proxy("")), &["private", "public"]);
    let internal = proxy("").replace("proxy", "canary").replace("192.0.2.1", "10.0.0.1");
    files.put("members/ohio/objects.yaml", &(route(TARGET) + &internal));
    assert_eq!(in_each_view(&files), ["10.0.0.1", "192.0.2.2"]);
    set_ready(&mut files, "paris", "web", false);
    assert_eq!((in_each_view(&files).join(" ").as_str(), files.is_idle()), ("10.0.0.1 192.0.2.2", true));
    files.put("members/paris/objects.yaml", &proxy("").replace("192.0.2.1", "192.0.2.2"));
    files.wait(3600);
    assert_eq!(in_each_view(&files), ["10.0.0.1", ""]);
}

#[test]
fn the_deletion_of_a_target_of_many_routes_is_held() {
    let mut files = federation(&route(TARGET), &[]);
    let routes: Vec<_> = (0..20)
        .map(|number| route(TARGET).replace("www", &format!("h{number}")).replacen("web", &format!("r{number}"), 1))
        .collect();
    files.put("members/ohio/routes.yaml", &routes.join("\n---\n"));
    files.put("members/ohio/service.yaml", &proxy(""));
    files.remove("members/ohio/service.yaml");
    files.wait(3600);
    assert_eq!(octets(&files), "1");
    assert!(files.findings().contains("release"), "{}", files.findings());
}

#[test]
fn a_loop_is_reported_until_it_is_broken() {
    let mut files = federation(&route("alias.example.com"), &[]);
    put_endpoint(&mut files, "alias", "CNAME", HOST);
    assert!(files.findings().contains("alias.example.com leads back to itself"), "{}", files.findings());
    put_endpoint(&mut files, "alias", "A", "192.0.2.9");
    assert_eq!((&*octets(&files), &*files.findings()), ("9", ""));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(24)))]

    #[test]
    fn changes_of_chained_targets_equal_a_full_computation(
        steps in prop::collection::vec(("ohio|paris", "[a-d]", r"[a-d]\.example\.com|192\.0\.2\.[1-4]", any::<bool>()), 1..14),
    ) {
        let mut files = federation(PROXY, &[]);
        for (member, name, target, is_ready) in &steps {
            set_ready(&mut files, member, name, *is_ready);
            files.put(&format!("members/{member}/route-{name}.yaml"), &route(target).replace("www", name).replace("web", name));
        }
        let all = |files: &Files| (["a", "b", "c", "d"].map(|name| files.addresses(&format!("{name}.example.com"))), files.findings());
        let incremental = all(&files);
        files.restart_with_memory(&[]);
        prop_assert_eq!(incremental, all(&files));
    }
}
