//! Tests the discovery source `clusterSet`, which serves `clusterset.local` from Multi-Cluster Services (MCS)
//! ServiceImports.

use builders::files::Files;
use mcdns_dns::{OwnerName, display_rdata};
use mcdns_engine::Input;
use mcdns_model::discovery::{ClusterSetOptions, DiscoveryOptions, SourceKind};
use mcdns_zone::{
    Negative, Outcome, QueryName,
    clients::{ClientNetwork, ClientOptions},
};
use proptest::prelude::*;
use rstest::rstest;

/// Clients outside all clusters, and in `paris`.
const OUTSIDE: &str = "203.0.113.1";
const PARIS: &str = "10.2.0.1";

fn name(text: &str) -> OwnerName {
    text.parse().expect("a name")
}

fn cluster_set(zone: &str, cluster: &str) -> Files {
    let cluster_set = Some(ClusterSetOptions { zone: name(zone), cluster: cluster.into() });
    Files::with(DiscoveryOptions {
        sources: [SourceKind::ClusterSet].into(),
        cluster_set,
        ..DiscoveryOptions::default()
    })
}

fn ohio() -> Files {
    cluster_set("clusterset.local", "ohio")
}

fn import(name: &str, spec: &str) -> String {
    format!(
        "{{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceImport, metadata: {{name: {name}, namespace: shop}},
          spec: {{{spec}}}}}"
    )
}

fn web(addresses: &str) -> String {
    import("web", &format!("type: ClusterSetIP, ips: [{addresses}], ports: [{{name: http, port: 80}}]"))
}

/// A slice of the import `db`.
fn slice(name: &str, cluster: &str, endpoints: &str) -> String {
    format!(
        "{{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, endpoints: [{endpoints}],
          ports: [{{name: pg, protocol: TCP, port: 5432}}],
          metadata: {{name: {name}, namespace: shop, labels: {{multicluster.kubernetes.io/service-name: db,
                                                               multicluster.kubernetes.io/source-cluster: '{cluster}'}}}}}}"
    )
}

/// An EndpointSlice with one address, as Submariner's Lighthouse writes it for an exporting cluster.
fn exported(cluster: &str, address: &str, is_ready: bool) -> String {
    let endpoint = format!("{{addresses: ['{address}'], conditions: {{ready: {is_ready}}}}}");
    let labels = "labels: {endpointslice.kubernetes.io/managed-by: lighthouse-agent.submariner.io, ";
    slice(&format!("db-{cluster}"), cluster, &endpoint).replace("labels: {", labels)
}

fn set_ready(files: &mut Files, cluster: &str, status: &str) {
    let text = format!(
        "{{apiVersion: core.kubefed.io/v1beta1, kind: KubeFedCluster,
          metadata: {{name: {cluster}, namespace: kube-federation-system}},
          status: {{region: us, zones: [us1], conditions: [{{type: Ready, status: '{status}'}}]}}}}"
    );
    files.put(&format!("host/{cluster}.yaml"), &text);
}

fn cordon(files: &mut Files, cluster: &str, is_cordoned: bool) {
    files.engine.step(Input::Cordon(cluster.into(), is_cordoned), Some(files.now));
}

/// Answers `NAME TYPE` for a client. The zone is left out of the name and of the data.
fn query_from(files: &Files, client: &str, question: &str) -> String {
    let (owner, record_type) = question.split_once(' ').expect("a name and a type");
    let (mut qname, record_type) = (QueryName::new(), record_type.parse().expect("a type"));
    qname.read(name(format!("{owner}.clusterset.local").trim_start_matches("@.")).as_wire());
    let Some((zone, apex)) = files.engine.default_view().snapshot().find_zone(&qname, record_type) else {
        return "no zone".into();
    };
    let cidr = "10.2.0.0/16".parse().expect("a network");
    let networks = vec![ClientNetwork { cidr, cluster: Some("paris".into()), region: None, availability_zone: None }];
    let clients = files.engine.facts().client_map(&ClientOptions { networks, ..ClientOptions::default() }, None);
    let zone = zone.authoritative().expect("names");
    let view = zone.seen_from(&clients, client.parse().expect("an address"), &qname, apex).expect("a view");
    match view.lookup(&qname, apex, record_type) {
        Outcome::Answer(rrset) => {
            let data: Vec<String> = rrset.data().map(|(_, data)| display_rdata(record_type, data)).collect();
            data.join(", ").replace(".clusterset.local.", "")
        }
        Outcome::Negative(Negative::NoData) => "NODATA".into(),
        Outcome::Negative(Negative::NxDomain) => "NXDOMAIN".into(),
        other => format!("{other:?}"),
    }
}

#[track_caller]
fn check(files: &Files, answers: &[(&str, &str)]) {
    for (question, answer) in answers {
        assert_eq!(query_from(files, OUTSIDE, question), *answer, "{question}");
    }
}

#[track_caller]
fn check_finding(files: &Files, part: &str) {
    assert!(files.findings().contains(part), "{}", files.findings());
}

/// Includes the queries of the three MCS DNS conformance tests for `ClusterSetIP` services.
#[test]
fn a_cluster_set_ip_has_addresses_and_ports_whatever_its_endpoints() {
    let mut files = ohio();
    files.put("members/ohio/web.yaml", &web("10.42.0.7"));
    check(&files, &[("web.shop.svc SRV", "0 100 80 web.shop.svc"), ("web.shop.svc AAAA", "NODATA")]);
    let ports = "{name: http, port: 80}, {name: dns, protocol: UDP, port: 53}, {port: 9000}";
    let spec = format!("type: ClusterSetIP, ips: [10.42.0.7, '2001:db8::7'], ports: [{ports}]");
    files.put("members/ohio/web.yaml", &import("web", &spec).replace("v1beta1", "v1alpha1"));
    check(
        &files,
        &[
            ("web.shop.svc A", "10.42.0.7"),
            ("web.shop.svc AAAA", "2001:db8::7"),
            ("web.shop.svc SRV", "0 100 53 web.shop.svc, 0 100 80 web.shop.svc, 0 100 9000 web.shop.svc"),
            ("_http._tcp.web.shop.svc SRV", "0 100 80 web.shop.svc"),
            ("_dns._udp.web.shop.svc SRV", "0 100 53 web.shop.svc"),
            ("_dns._tcp.web.shop.svc SRV", "NXDOMAIN"),
            ("ohio.web.shop.svc A", "NXDOMAIN"),
            ("shop.svc A", "NODATA"),
            ("other.shop.svc A", "NXDOMAIN"),
            ("web.other.svc A", "NXDOMAIN"),
            ("dns-version TXT", "\"1.0.0\""),
            ("@ NS", "ns1"),
            ("@ SOA", "ns1 hostmaster 1 3600 600 604800 5"),
        ],
    );
    assert_eq!(files.engine.inspect().explain(&name("web.shop.svc.cluster.local")).zone, None);
    assert_eq!(files.findings(), "");
    files.remove("members/ohio/web.yaml");
    check(&files, &[("web.shop.svc A", "NXDOMAIN"), ("shop.svc A", "NXDOMAIN")]);
}

/// Includes the queries of the three MCS DNS conformance tests for headless services.
#[test]
fn a_headless_service_has_its_ready_endpoints_and_a_name_for_each() {
    let mut files = ohio();
    files.put("members/ohio/db.yaml", &import("db", "type: Headless"));
    let unready = "{hostname: db-1, addresses: [10.2.0.6], conditions: {ready: false}}";
    files.put("members/ohio/0.yaml", &slice("db-0", "c2", unready));
    check(&files, &[("db.shop.svc A", "NXDOMAIN")]);
    let slices = [
        ("c1", "{hostname: db-0, addresses: [10.1.0.5, 10.1.0.6]}, {addresses: [10.1.0.9]}"),
        ("c1", "{hostname: db-0, addresses: ['2001:db8::5']}"),
        ("c2", "{hostname: db-0, addresses: [10.2.0.5], conditions: {ready: true}}"),
        ("", "{hostname: db-0, addresses: [10.3.0.5]}"),
    ];
    for (number, (cluster, endpoints)) in (1..).zip(slices) {
        files.put(&format!("members/ohio/{number}.yaml"), &slice(&format!("db-{number}"), cluster, endpoints));
    }
    let services = "0 100 5432 db-0.c1.db.shop.svc, 0 100 5432 db-0.c2.db.shop.svc, 0 100 5432 10-1-0-9.c1.db.shop.svc";
    check(
        &files,
        &[
            ("db.shop.svc A", "10.1.0.5, 10.1.0.6, 10.1.0.9, 10.2.0.5, 10.3.0.5"),
            ("db.shop.svc AAAA", "2001:db8::5"),
            ("db-0.c1.db.shop.svc A", "10.1.0.5, 10.1.0.6"),
            ("db-0.c1.db.shop.svc AAAA", "2001:db8::5"),
            ("db-0.c2.db.shop.svc A", "10.2.0.5"),
            ("db-1.c2.db.shop.svc A", "NXDOMAIN"),
            ("10-1-0-9.c1.db.shop.svc A", "10.1.0.9"),
            ("db.shop.svc SRV", services),
            ("_pg._tcp.db.shop.svc SRV", services),
            ("c1.db.shop.svc A", "NODATA"),
        ],
    );
    assert_eq!(files.findings(), "");
    files.remove("members/ohio/3.yaml");
    check(&files, &[("db-0.c2.db.shop.svc A", "NXDOMAIN"), ("c2.db.shop.svc A", "NXDOMAIN")]);
}

#[test]
fn the_imports_of_two_clusters_are_never_merged() {
    let mut files = ohio();
    files.put("members/ohio/web.yaml", &web("10.42.0.1"));
    assert_eq!(query_from(&files, PARIS, "web.shop.svc A"), "NXDOMAIN");
    assert_eq!(query_from(&files, PARIS, "dns-version TXT"), "\"1.0.0\"");
    let generation = files.engine.default_view().snapshot().generation();
    files.put("members/paris/web.yaml", &web("10.42.0.2"));
    assert_eq!(files.engine.default_view().snapshot().generation(), generation, "another view is not part of the zone");
    assert_eq!([OUTSIDE, PARIS].map(|client| query_from(&files, client, "web.shop.svc A")), ["10.42.0.1", "10.42.0.2"]);
    let explanation = files.engine.inspect().explain(&name("web.shop.svc.clusterset.local"));
    assert!(explanation.verdict.ends_with("comes from ServiceImport shop/web in ohio"), "{explanation:?}");
    assert_eq!(explanation.hints, ["clients in paris get other records, from the ServiceImport there".into()]);
    let wanted = files
        .engine
        .default_view()
        .wanted_name(&name("clusterset.local"), &explanation.name)
        .expect("a name to publish");
    assert_eq!((wanted.ttl, &*wanted.reason), (5, "ServiceImport shop/web in ohio"));
    files.remove("members/ohio/web.yaml");
    assert_eq!([OUTSIDE, PARIS].map(|client| query_from(&files, client, "web.shop.svc A")), ["NXDOMAIN", "10.42.0.2"]);
}

#[test]
fn an_import_of_lighthouse_has_the_cluster_ips_of_its_ready_exporters() {
    let mut files = ohio();
    files.put("members/ohio/db.yaml", &import("db", "type: ClusterSetIP"));
    files.put("members/ohio/pods.yaml", &slice("db-pods", "c1", "{addresses: [10.1.0.5]}"));
    check_finding(&files, "no ClusterSetIP yet");
    files.put("members/ohio/local.yaml", &exported("ohio", "10.96.0.1", false));
    check_finding(&files, "no exporting cluster has a ready endpoint");
    for (cluster, address) in [("c2", "10.97.0.1"), ("c3", "10.98.0.1"), ("c4", "2001:db8::4")] {
        let text = exported(cluster, address, true).replace("ports: [", "ports: [{name: extra, port: 1}, ");
        files.put(&format!("members/ohio/{cluster}.yaml"), &text);
    }
    check(&files, &[("db.shop.svc A", "10.97.0.1, 10.98.0.1"), ("db.shop.svc SRV", "0 100 5432 db.shop.svc")]);
    files.put("members/ohio/local.yaml", &exported("ohio", "10.96.0.1", true));
    check(
        &files,
        &[("db.shop.svc A", "10.96.0.1"), ("db.shop.svc AAAA", "2001:db8::4"), ("c2.db.shop.svc A", "10.97.0.1")],
    );

    files.put("members/ohio/db.yaml", &import("db", "type: ClusterSetIP, ips: [10.42.0.7]"));
    let internal = "namespace: submariner, labels: {multicluster.kubernetes.io/service-name: web, \
                    lighthouse.submariner.io/sourceNamespace: shop}";
    files.put("members/ohio/internal.yaml", &web("10.96.0.2").replace("namespace: shop", internal));
    check(&files, &[("db.shop.svc A", "10.42.0.7"), ("web.submariner.svc A", "NXDOMAIN")]);
    assert_eq!(files.findings(), "");
}

#[rstest]
#[case("ClusterSetIP", "b.db.shop.svc A", "0 100 5432 db.shop.svc")]
#[case("Headless", "10-97-0-1.b.db.shop.svc A", "0 100 5432 10-98-0-1.c.db.shop.svc")]
fn a_lost_or_cordoned_exporter_leaves_while_another_remains(#[case] kind: &str, #[case] own: &str, #[case] srv: &str) {
    let mut files = ohio();
    let objects =
        [import("db", &format!("type: {kind}")), exported("b", "10.97.0.1", true), exported("c", "10.98.0.1", true)];
    for (member, exporter) in [("ohio", "b"), ("paris", "c")] {
        files.put(&format!("members/{member}/db.yaml"), &objects.join("\n---\n"));
        set_ready(&mut files, exporter, "True");
    }
    let answers = |files: &Files| [OUTSIDE, PARIS].map(|client| query_from(files, client, "db.shop.svc A"));
    set_ready(&mut files, "b", "False");
    assert_eq!(answers(&files), ["10.97.0.1, 10.98.0.1"; 2], "during the grace period");
    files.wait(600);
    assert_eq!(answers(&files), ["10.98.0.1"; 2]);
    check(&files, &[(own, "10.97.0.1"), ("db.shop.svc SRV", srv), ("_pg._tcp.db.shop.svc SRV", srv)]);
    let hints = files.engine.inspect().explain(&name("db.shop.svc.clusterset.local")).hints;
    assert!(hints.iter().any(|hint| hint.contains("the exporter b is down")), "{hints:?}");

    cordon(&mut files, "c", true);
    assert_eq!(answers(&files), ["10.97.0.1"; 2]);
    cordon(&mut files, "b", true);
    assert_eq!(answers(&files), ["10.97.0.1, 10.98.0.1"; 2]);
    check_finding(&files, "except for names in clusterset.local");
    cordon(&mut files, "c", false);
    assert_eq!(answers(&files), ["10.98.0.1"; 2]);
}

#[test]
fn a_cordon_overrides_the_local_preference_in_both_families_but_empties_no_view() {
    let mut files = ohio();
    files.put("members/ohio/db.yaml", &import("db", "type: ClusterSetIP"));
    files.put("members/ohio/4.yaml", &exported("ohio", "10.96.0.1", true));
    files.put("members/ohio/6.yaml", &exported("ohio", "fd00::1", true).replace("db-ohio", "db-6"));
    files.put("members/ohio/paris.yaml", &exported("paris", "192.0.2.1", true));
    check(&files, &[("db.shop.svc A", "10.96.0.1"), ("db.shop.svc AAAA", "fd00::1")]);
    cordon(&mut files, "ohio", true);
    check(&files, &[("db.shop.svc A", "192.0.2.1"), ("db.shop.svc AAAA", "NODATA")]);

    let addresses = Some(vec!["private".parse().expect("a range")]);
    files.restart(&[mcdns_model::view::View { name: "private".into(), clients: None, addresses }]);
    cordon(&mut files, "ohio", true);
    let view = files.engine.in_view(Some("private")).expect("a view");
    let zone = view.snapshot().authoritative(&name("clusterset.local")).expect("a zone");
    assert_eq!(zone.rrsets_at(&name("db.shop.svc.clusterset.local")).len(), 3, "A, AAAA and SRV");
}

#[test]
fn invalid_objects_get_findings_and_do_not_affect_other_names() {
    let mut files = ohio();
    files.put("members/ohio/web.yaml", &web(""));
    check(&files, &[("web.shop.svc SRV", "NXDOMAIN")]);
    check_finding(&files, "spec.ips: web.shop.svc.clusterset.local has no records");
    files.put("members/ohio/web.yaml", &web("10.42.0.7"));
    files.put("members/ohio/web.yaml", &web("10.42.0.777"));
    check_finding(&files, "spec.ips[0]: `10.42.0.777` is not an IP address");
    files.put("members/ohio/dotted.yaml", &import("a.web", "type: ClusterSetIP, ips: [10.42.0.8]"));
    check_finding(&files, "`a.web` is not a valid DNS label");
    files.put("members/ohio/db.yaml", &import("db", "type: Headless"));
    files.put("members/ohio/1.yaml", &slice("db-1", "c_1", "{addresses: [10.1.0.5]}"));
    check_finding(&files, "`c_1` is not a valid DNS label");
    files.put("members/ohio/2.yaml", &slice("db-2", "c2.EU", "{hostname: '*', addresses: [10.2.0.5]}"));
    check_finding(&files, "`*` is not a valid DNS label");
    files.put(
        "host/endpoint.yaml",
        "{apiVersion: multiclusterdns.kubefed.io/v1alpha1, kind: DNSEndpoint, metadata: {name: own, namespace: shop},
          spec: {endpoints: [{dnsName: own.shop.svc.clusterset.local, recordType: A, targets: [192.0.2.9]}]}}",
    );
    check_finding(&files, "holds only the names of ServiceImports");
    check(
        &files,
        &[
            ("web.shop.svc A", "10.42.0.7"),
            ("a.web.shop.svc A", "NXDOMAIN"),
            ("own.shop.svc A", "NXDOMAIN"),
            ("db.shop.svc A", "10.1.0.5, 10.2.0.5"),
            ("db.shop.svc SRV", "0 100 5432 10-2-0-5.c2.eu.db.shop.svc"),
        ],
    );
}

#[test]
fn an_oversized_rrset_keeps_a_subset() {
    let mut files = ohio();
    files.put("members/ohio/db.yaml", &import("db", "type: Headless"));
    let endpoints: Vec<String> = (0..1500).map(|n| format!("{{addresses: [10.1.{}.{}]}}", n / 250, n % 250)).collect();
    files.put("members/ohio/1.yaml", &slice("db-1", "c1", &endpoints.join(", ")));
    let count = |question| query_from(&files, OUTSIDE, question).split(", ").count();
    assert_eq!(count("db.shop.svc A"), 1500);
    assert!((1000..1500).contains(&count("db.shop.svc SRV")));
    check_finding(&files, "db.shop.svc.clusterset.local SRV lacks");
}

#[test]
fn there_is_no_zone_without_the_default_cluster() {
    let mut files = cluster_set("clusterset.local", "tokyo");
    check_finding(&files, "no cluster is named `tokyo`");
    files.put(
        "host/tokyo.yaml",
        "{apiVersion: core.kubefed.io/v1beta1, kind: KubeFedCluster,
          metadata: {name: tokyo, namespace: kube-federation-system}}",
    );
    check_finding(&files, "the ServiceImports of cluster tokyo have not been read");
    check(&files, &[("web.shop.svc A", "no zone")]);
    files.put("members/tokyo/web.yaml", &web("10.42.0.3"));
    check(&files, &[("web.shop.svc A", "10.42.0.3")]);
}

#[test]
fn a_domain_keeps_its_zone_and_restricts_one_below_it() {
    let mut files = cluster_set("example.com", "ohio");
    files.put("members/ohio/web.yaml", &web("10.42.0.7"));
    assert!(files.addresses("web.shop.svc.example.com").is_empty());
    check_finding(&files, "Domain galactic has the same zone");
    let mut files = cluster_set("set.example.com", "ohio");
    files.put("members/ohio/web.yaml", &web("10.42.0.7"));
    assert_eq!(files.addresses("web.shop.svc.set.example.com"), ["10.42.0.7"]);
    files.put(
        "host/domain.yaml",
        "{apiVersion: multiclusterdns.kubefed.io/v1alpha1, kind: Domain, domain: example.com, allowedNamespaces: [bank],
          metadata: {name: galactic, namespace: kube-federation-system}}",
    );
    assert!(files.addresses("web.shop.svc.set.example.com").is_empty());
    check_finding(&files, "does not admit namespace shop");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(24)))]

    #[test]
    fn views_depend_on_the_objects_and_not_on_their_history(
        changes in prop::collection::vec((0..2_usize, 0..3_usize, 0..3_usize), 1..16),
    ) {
        let imports = [import("db", "type: Headless"), import("db", "type: ClusterSetIP, ips: [10.42.0.7]")];
        let (mut changed, mut last) = (ohio(), std::collections::BTreeMap::new());
        for (member, file, version) in changes {
            let endpoint = format!("{{hostname: db-{version}, addresses: [10.{file}.0.{version}]}}");
            let text = match (file, version) {
                (_, 2) => "{apiVersion: v1, kind: List, items: []}".to_owned(),
                (0, _) => imports[version].clone(),
                _ => slice(&format!("db-{file}"), "c1", &endpoint),
            };
            let path = format!("members/{}/{file}.yaml", ["ohio", "paris"][member]);
            changed.put(&path, &text);
            last.insert(path, text);
        }
        let mut fresh = ohio();
        last.iter().rev().for_each(|(path, text)| fresh.put(path, text));
        let update = fresh.engine.step(Input::Options(fresh.engine.facts().options().clone()), None);
        prop_assert!(update.changes.is_empty());
        for owner in ["svc", "db.shop.svc", "_pg._tcp.db.shop.svc", "db-0.c1.db.shop.svc", "db-1.c1.db.shop.svc"] {
            for (client, record_type) in [(OUTSIDE, "A"), (OUTSIDE, "SRV"), (PARIS, "A"), (PARIS, "SRV")] {
                let question = format!("{owner} {record_type}");
                prop_assert_eq!(query_from(&changed, client, &question), query_from(&fresh, client, &question));
            }
        }
    }
}
