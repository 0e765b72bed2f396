//! Tests discovered names in the split-horizon views `internal` and `public`. A name is *unsettled* while its addresses
//! are unknown, for example because a load balancer's host name is not resolved yet.

use std::sync::Arc;

use builders::files::{Files, slice};
use mcdns_dns::{OwnerName, display_rdata};
use mcdns_engine::{Input, NameServer, Options, ZoneOptions};
use mcdns_model::{
    HostAddressesFact, NamespacedName, Object, Observation, RecordId, RecordKind, Resource, ResourceKind, Scope,
    discovery::{ClusterSetOptions, DiscoveryOptions, SourceKind},
    steering::Target,
    traffic::{AddressVerdict, ProbeFlags, ProbeResult},
    view::View,
};
use proptest::prelude::*;
use rstest::rstest;
use serde_json::{Value, json};

const HOST: &str = "www.example.com";
const GLOBAL: &str = "web.shop.galactic.svc.example.com";
const IN_EU: &str = "web.shop.galactic.svc.eu.example.com";
const VIEWS: [&str; 2] = ["internal", "public"];

pub(super) fn views() -> [View; 2] {
    [("internal", "private"), ("public", "public")].map(|(name, range)| View {
        name: name.into(),
        clients: None,
        addresses: Some(vec![range.parse().expect("a range")]),
    })
}

fn federation() -> Files {
    let mut files = Files::new(&[SourceKind::Labels, SourceKind::Annotations]);
    files.restart(&views());
    files
}

fn owner(name: &str) -> OwnerName {
    OwnerName::parse(name).expect("a name")
}

/// Writes the object at `MEMBER/KIND/NAMESPACE/NAME`, which asks for the name [`HOST`]. The objects have no creation
/// times, so the one whose name sorts first wins a conflict.
pub(super) fn put(files: &mut Files, path: &str, targets: &str, view: &str) {
    let [member, kind, namespace, name] = path.split('/').collect::<Vec<_>>()[..] else { unreachable!("{path}") };
    let items: Vec<Value> = targets.split_whitespace().map(|target| json!({"hostname": target})).collect();
    let (version, spec) = match kind {
        "Service" => ("v1", json!({"type": "LoadBalancer"})),
        _ => ("networking.k8s.io/v1", json!({"rules": [{"host": HOST}]})),
    };
    let labels = json!({"mcdns.io/publish": "true", "kubefed.io/managed": "true", "kubernetes.io/service-name": name});
    let annotations = json!({view_key(view): view, "external-dns.alpha.kubernetes.io/hostname": HOST});
    let slice = json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"name": name, "namespace": namespace, "labels": labels},
        "endpoints": [{"addresses": ["10.9.0.1"]}],
    });
    let object = json!({
        "apiVersion": version, "kind": kind, "spec": spec, "status": {"loadBalancer": {"ingress": items}},
        "metadata": {"name": name, "namespace": namespace, "labels": labels, "annotations": annotations},
    });
    files.put(&format!("members/{member}/{namespace}-{name}.json"), &slice.to_string());
    files.put(&format!("members/{path}.json"), &object.to_string());
}

pub(super) fn put_host(files: &mut Files, version: &str, kind: &str, view: &str, spec: &str) {
    let namespace = if kind == "Drain" { "kube-federation-system" } else { "shop" };
    let metadata = format!("{{name: web, namespace: {namespace}, annotations: {{{}: '{view}'}}}}", view_key(view));
    let text = format!("{{apiVersion: {version}/v1alpha1, kind: {kind}, metadata: {metadata}, spec: {{{spec}}}}}");
    files.put(&format!("host/{kind}.yaml"), &text);
}

fn view_key(view: &str) -> &'static str {
    if view.is_empty() { "unused" } else { "mcdns.io/view" }
}

pub(super) fn put_policy(files: &mut Files, fields: &str) {
    put_host(files, "mcdns.io", "TrafficPolicy", "", &format!("targetRefs: [{{kind: Service, name: web}}], {fields}"));
}

pub(super) fn resolve(files: &mut Files, host: &str, addresses: &[&str]) {
    let addresses = addresses.iter().map(|one| one.parse().expect("an address")).collect();
    let object = Some(Arc::new(Object::new(Resource::HostAddresses(HostAddressesFact { addresses, ttl: None }))));
    let key = ResourceKind::HostAddresses.key(Scope::World, &NamespacedName::new("", host));
    files.engine.step(&[Observation { key, object }], Some(files.now));
}

/// The records at a name in each view.
pub(super) fn at(files: &Files, name: &str) -> [String; 2] {
    VIEWS.map(|view| in_view(files, view, name))
}

pub(super) fn in_view(files: &Files, view: &str, name: &str) -> String {
    let wanted = files.engine.in_view(Some(view)).expect("a view").wanted_name(&owner("example.com"), &owner(name));
    let rrsets = wanted.iter().flat_map(|wanted| &wanted.rrsets);
    let mut all: Vec<_> =
        rrsets.flat_map(|set| set.data().iter().map(|one| display_rdata(set.record_type, one))).collect();
    all.extend(wanted.and_then(|wanted| wanted.unsettled).map(|_| "unsettled".to_owned()));
    all.join(" ")
}

#[track_caller]
fn assert_finding(files: &Files, text: &str, is_expected: bool) {
    assert_eq!(files.findings().contains(text), is_expected, "{text}\n{}", files.findings());
}

#[rstest]
fn an_internal_and_a_public_object_share_a_host(#[values("Service", "Ingress")] kind: &str) {
    let mut files = federation();
    put(&mut files, &format!("ohio/{kind}/shop/a"), "10.0.0.1 fd00::1", "");
    put(&mut files, &format!("ohio/{kind}/shop/b"), "192.0.2.1 2001:db8::1", "");
    assert_eq!(at(&files, HOST), ["10.0.0.1 fd00::1", "192.0.2.1 2001:db8::1"]);
    assert_finding(&files, "name-taken", false);
    put(&mut files, &format!("ohio/{kind}/shop/a"), "", "");
    files.wait(3600);
    assert_eq!(at(&files, HOST), ["", "192.0.2.1 2001:db8::1"]);
}

#[rstest]
fn another_namespace_gets_a_view_only_if_the_owner_is_confined(#[values("Service", "Ingress")] kind: &str) {
    let mut files = federation();
    put(&mut files, &format!("ohio/{kind}/shop/web"), "192.0.2.1", "");
    put(&mut files, &format!("ohio/{kind}/tenant/web"), "10.0.0.1", "internal");
    assert_eq!(at(&files, HOST), ["", "192.0.2.1"]);
    assert_finding(&files, "keeps it for its namespace in every view (view internal)", true);
    put(&mut files, &format!("ohio/{kind}/shop/web"), "192.0.2.1", "public");
    assert_eq!(at(&files, HOST), ["10.0.0.1", "192.0.2.1"]);
    assert_finding(&files, "name-taken", false);
}

#[test]
fn levels_fall_back_within_a_view_and_do_not_exist_outside_it() {
    let mut files = federation();
    put(&mut files, "paris/Service/shop/web", "10.0.0.2", "");
    assert_eq!(at(&files, IN_EU), ["10.0.0.2", ""]);
    let explanation = files.engine.in_view(Some("public")).expect("a view").explain(&owner(GLOBAL));
    assert!(format!("{explanation:?}").contains("none of its addresses is in this view"), "{explanation:?}");
    put(&mut files, "ohio/Service/shop/web", "192.0.2.1", "");
    assert_eq!(at(&files, IN_EU), ["10.0.0.2".to_owned(), format!("{GLOBAL}.")]);
    assert_eq!(at(&files, GLOBAL), ["10.0.0.2", "192.0.2.1"]);
}

#[test]
fn a_misspelt_view_exposes_nothing_and_is_reported() {
    let mut files = federation();
    put(&mut files, "ohio/Service/shop/web", "10.0.0.1 192.0.2.1", "internl");
    assert_eq!(at(&files, GLOBAL), ["", ""]);
    assert_finding(&files, "serve.views has no view `internl`", true);
    assert_finding(&files, "no view has any of its addresses", true);
    put(&mut files, "ohio/Service/shop/web", "10.0.0.1 192.0.2.1", " ");
    assert_eq!(at(&files, GLOBAL), ["", ""]);
    assert_finding(&files, "is empty, so the object is in no view", true);
}

#[rstest]
fn an_unresolved_host_name_is_unsettled_in_every_view(#[values("Service", "Ingress")] kind: &str) {
    let mut files = federation();
    put(&mut files, &format!("ohio/{kind}/shop/a"), "inner.lb.test", "");
    put(&mut files, &format!("ohio/{kind}/shop/b"), "outer.lb.test", "");
    assert_eq!(at(&files, HOST), ["unsettled", "unsettled"]);
    resolve(&mut files, "inner.lb.test", &["10.0.0.1"]);
    assert_eq!(at(&files, HOST), ["10.0.0.1", "unsettled"]);
    resolve(&mut files, "outer.lb.test", &["10.0.0.2"]);
    assert_eq!(at(&files, HOST), ["10.0.0.1", ""]);
    resolve(&mut files, "outer.lb.test", &["10.0.0.2", "192.0.2.1"]);
    assert_eq!(at(&files, HOST), ["10.0.0.1", "192.0.2.1"]);
    let wanted = files.engine.in_view(Some("public")).expect("a view").wanted_name(&owner("example.com"), &owner(HOST));
    let targets: Vec<_> = wanted.expect("a name").targets.into_iter().map(|one| one.target).collect();
    assert_eq!(targets, [Target::Address([192, 0, 2, 1].into())], "an alias would lead to the private address");
}

#[test]
fn each_view_fails_over_and_back_by_itself() {
    let mut files = federation();
    put(&mut files, "ohio/Service/shop/web", "10.0.0.1 192.0.2.1", "");
    put(&mut files, "paris/Service/shop/web", "10.0.0.2 192.0.2.2", "");
    put_policy(
        &mut files,
        "healthCheck: {protocol: TCP, port: 80}, failover: {tiers: [{clusters: [ohio]}], failbackDelay: 60s}",
    );
    let fail = |files: &mut Files, failing: &str| {
        let results = files.engine.traffic().probe_results().map(|(probe, _)| {
            let fails = probe.address.to_string() == failing;
            (probe.clone(), ProbeResult::new(if fails { AddressVerdict::Failing } else { AddressVerdict::Passing }))
        });
        files.engine.step(Input::Probes(results.collect(), ProbeFlags::default()), Some(files.now));
    };
    fail(&mut files, "");
    fail(&mut files, "192.0.2.1");
    assert_eq!(at(&files, GLOBAL), ["10.0.0.1", "192.0.2.2"]);
    let report = files.engine.inspect().report_policy(&NamespacedName::new("shop", "web")).expect("a policy");
    assert!(report.conditions[3].message.contains("traffic goes to paris (view public)"), "{report:?}");
    fail(&mut files, "");
    assert_eq!(at(&files, GLOBAL), ["10.0.0.1", "192.0.2.2"]);
    assert_eq!(files.engine.next_deadline(), Some(files.now.plus_seconds(60)));
    files.wait(60);
    assert_eq!(at(&files, GLOBAL), ["10.0.0.1", "192.0.2.1"]);
}

#[test]
fn a_drain_is_blocked_by_the_last_pool_of_one_view() {
    let mut files = federation();
    put(&mut files, "ohio/Service/shop/web", "10.0.0.1 192.0.2.1", "");
    put(&mut files, "paris/Service/shop/web", "10.0.0.2", "");
    put_host(&mut files, "mcdns.io", "Drain", "", "cluster: ohio");
    let phase = |files: &mut Files| {
        (0..5).for_each(|_| files.wait(600));
        files.engine.inspect().report_drain("web", Some(files.now)).expect("a drain").conditions[1].reason
    };
    assert_eq!(phase(&mut files), "Blocked");
    assert_eq!(at(&files, GLOBAL), ["10.0.0.2", "192.0.2.1"]);
    put_policy(&mut files, "externalTargets: [{name: cdn, addresses: [192.0.2.9]}]");
    assert_eq!(phase(&mut files), "Drained");
    assert_eq!(at(&files, GLOBAL), ["10.0.0.2", "192.0.2.9"]);
}

#[test]
fn record_objects_and_endpoints_follow_addresses_and_their_own_annotation() {
    let mut files = Files::new(&[]);
    files.restart(&views());
    put(&mut files, "ohio/Service/shop/web", "10.0.0.1 192.0.2.1", "internal");
    for (view, public) in [("", "192.0.2.1"), ("internal", "")] {
        put_host(&mut files, "multiclusterdns.kubefed.io", "ServiceDNSRecord", view, "domainRef: galactic");
        let entries = format!("endpoints: [{{dnsName: {HOST}, recordType: A, targets: [10.0.0.1, 192.0.2.1]}}]");
        put_host(&mut files, "externaldns.k8s.io", "DNSEndpoint", view, &entries);
        assert_eq!([at(&files, GLOBAL), at(&files, HOST)], [["10.0.0.1", public]; 2]);
        assert_finding(&files, "does not confine the names of ServiceDNSRecord shop/web", view.is_empty());
    }
    let status =
        files.engine.inspect().status_of(&RecordId::object(RecordKind::Service, NamespacedName::new("shop", "web")));
    assert_eq!(status.expect("a status").conditions[3].message, "1 address in 1 cluster (view internal)");
}

#[test]
fn all_names_of_an_import_follow_its_addresses() {
    let cluster_set = Some(ClusterSetOptions { zone: owner("clusterset.local"), cluster: "ohio".into() });
    let sources = [SourceKind::ClusterSet].into();
    let mut files = Files::with(DiscoveryOptions { sources, cluster_set, ..DiscoveryOptions::default() });
    files.restart(&views());
    for (address, expected) in [("10.0.0.1", [true, false]), ("192.0.2.1", [false, true])] {
        let import = json!({
            "apiVersion": "multicluster.x-k8s.io/v1beta1", "kind": "ServiceImport",
            "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"type": "ClusterSetIP", "ips": [address], "ports": [{"name": "http", "port": 80}]},
        });
        files.put("members/ohio/web.json", &import.to_string());
        for name in ["web.shop.svc.clusterset.local", "_http._tcp.web.shop.svc.clusterset.local"].map(owner) {
            let exists = files.engine.served().map(|one| one.wanted_name(&owner("clusterset.local"), &name).is_some());
            assert_eq!(exists.collect::<Vec<_>>(), expected, "{name}");
        }
    }
    let headless = "{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceImport,
 metadata: {name: db, namespace: shop}, spec: {type: Headless}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, ports: [{name: sql, port: 1}],
 endpoints: [{addresses: [10.0.0.1]}, {addresses: [192.0.2.1]}], metadata: {name: db-1, namespace: shop,
 labels: {multicluster.kubernetes.io/service-name: db, multicluster.kubernetes.io/source-cluster: paris}}}";
    files.put("members/ohio/db.yaml", headless);
    for (view, label) in files.engine.served().zip(["10-0-0-1", "192-0-2-1"]) {
        let wanted = view.wanted_name(&owner("clusterset.local"), &owner("_sql._tcp.db.shop.svc.clusterset.local"));
        let rrset = &wanted.expect("a name").rrsets[0];
        assert!(rrset.data().iter().all(|data| display_rdata(rrset.record_type, data).contains(label)));
    }
}

#[test]
fn a_view_lists_its_own_name_servers_or_else_all() {
    let mut files = federation();
    for (second, expected) in [("192.0.2.2", ["", "192.0.2.2"]), ("10.0.0.2", ["10.0.0.2"; 2])] {
        let servers = [("a.example.com", "10.0.0.1"), ("b.example.com", second)].map(|(name, address)| NameServer {
            name: owner(name),
            addresses: vec![address.parse().expect("an address")],
        });
        let zones = vec![ZoneOptions { name_servers: servers.into(), ..ZoneOptions::new(owner("example.com")) }];
        files.engine.step(Input::Options(Options { zones, ..Options::default() }), Some(files.now));
        let served = VIEWS.map(|view| {
            let snapshot = files.engine.in_view(Some(view)).expect("a view").snapshot();
            snapshot.authoritative(&owner("example.com")).expect("a zone").rrsets_at(&owner("b.example.com")).is_empty()
        });
        assert_eq!(served, expected.map(str::is_empty));
        assert_eq!(at(&files, "b.example.com"), [expected[0], &expected[1].replace("10.0.0.2", "")], "for publishers");
        assert_eq!(
            at(&files, "example.com").map(|apex| apex.contains("b.example")),
            expected.map(|one| !one.is_empty())
        );
    }
}

#[rstest]
#[case("shop", "cdn.test.")]
#[case("other", "")]
fn a_dns_endpoint_of_the_same_namespace_fills_the_other_view(#[case] namespace: &str, #[case] public: &str) {
    let mut files = federation();
    put(&mut files, &format!("ohio/Service/{namespace}/web"), "10.0.0.1", "");
    let entries = format!("endpoints: [{{dnsName: {HOST}, recordType: CNAME, targets: [cdn.test]}}]");
    put_host(&mut files, "externaldns.k8s.io", "DNSEndpoint", "public", &entries);
    assert_eq!(at(&files, HOST), ["10.0.0.1", public]);
    assert_finding(&files, "confine that object", public.is_empty());
    files.restart(&[]);
    assert_finding(&files, "it has no effect without serve.views", true);
}

#[test]
fn a_router_without_addresses_does_not_displace_that_of_another_view() {
    let mut files = Files::new(&[SourceKind::OpenShiftRoutes]);
    files.restart(&views());
    let routers = ["inner", "outer"].map(|name| {
        json!({
            "host": HOST, "routerName": name, "routerCanonicalHostname": format!("{name}.lb.test"),
            "conditions": [{"type": "Admitted", "status": "True"}],
        })
    });
    let route = json!({
        "apiVersion": "route.openshift.io/v1", "kind": "Route", "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"host": HOST, "to": {"kind": "Service", "name": "web"}}, "status": {"ingress": routers},
    });
    files.put("members/ohio/slice.yaml", &slice("web", true));
    files.put("members/ohio/route.json", &route.to_string());
    resolve(&mut files, "inner.lb.test", &[]);
    assert_eq!(at(&files, HOST), ["unsettled"; 2]);
    resolve(&mut files, "outer.lb.test", &["192.0.2.1"]);
    assert_eq!(at(&files, HOST), ["unsettled", "192.0.2.1"]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(24)))]

    #[test]
    fn no_address_leaks_and_changes_equal_a_full_computation(
        steps in prop::collection::vec(
            ("(ohio|paris)/(Service|Ingress)/(shop|shop|tenant)/(web|b)", r"(10\.0\.0\.[12])? (192\.0\.2\.[12])?", "(||internal|public)"),
            1..10,
        ),
    ) {
        let mut files = federation();
        put_policy(&mut files, "failover: {tiers: [{clusters: [paris]}]}");
        for (path, targets, view) in &steps {
            put(&mut files, path, targets, view);
            for [internal, public] in [HOST, GLOBAL, IN_EU].map(|name| at(&files, name)) {
                prop_assert!(!internal.contains("192.") && !public.contains("10."), "{internal} | {public}");
            }
        }
        let all = |files: &Files| {
            let names = files.engine.served().map(|engine| {
                let steered = [HOST, GLOBAL, IN_EU].map(|name| engine.snapshot().steering().get(&owner(name)).cloned());
                (engine.wanted_names(&owner("example.com")), steered)
            });
            (names.collect::<Vec<_>>(), files.findings())
        };
        // A restarted engine does not remember removed addresses, so their grace periods must end before the
        // comparison.
        files.wait(3600);
        let incremental = all(&files);
        files.restart(&views());
        prop_assert_eq!(incremental, all(&files));
    }
}
