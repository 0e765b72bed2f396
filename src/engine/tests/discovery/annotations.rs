//! Tests the discovery source `annotations`, which reads external-dns annotations on Services and Ingresses.

use builders::files::{Files, slice};
use mcdns_dns::OwnerName;
use mcdns_model::{
    LabelOperator, LabelRequirement, LabelSelector,
    discovery::{DiscoveryOptions, SourceKind},
};
use rstest::rstest;

const WEB: &str = "members/ohio/web.yaml";
const HOST: &str = "web.example.com";

/// Expands `new/` and `old/` to the current and the alpha annotation prefix of external-dns.
pub(super) fn prefixed(annotations: &str) -> String {
    annotations.replace("new/", "external-dns.kubernetes.io/").replace("old/", "external-dns.alpha.kubernetes.io/")
}

/// The Service `shop/web`. If it is a load balancer, it has the address 192.0.2.1.
pub(super) fn service(annotations: &str, spec: &str) -> String {
    let status = if spec.contains("LoadBalancer") { "{loadBalancer: {ingress: [{ip: 192.0.2.1}]}}" } else { "{}" };
    format!(
        "{{apiVersion: v1, kind: Service, metadata: {{name: web, namespace: shop, annotations: {{{}}}}},
          spec: {{{spec}}}, status: {status}}}",
        prefixed(annotations)
    )
}

pub(super) fn ingress(annotations: &str) -> String {
    format!(
        "{{apiVersion: networking.k8s.io/v1, kind: Ingress,
          metadata: {{name: web, namespace: shop, annotations: {{{}}}}},
          spec: {{rules: [{{host: rule.example.com}}], tls: [{{hosts: ['*.tls.example.com']}}]}},
          status: {{loadBalancer: {{ingress: [{{ip: 192.0.2.1}}]}}}}}}",
        prefixed(annotations)
    )
}

/// The Node `nNUMBER` with the addresses 10.1.0.NUMBER and 203.0.113.NUMBER.
pub(super) fn node(number: u8, is_ready: bool) -> String {
    let ready = if is_ready { "True" } else { "Unknown" };
    format!(
        "{{apiVersion: v1, kind: Node, metadata: {{name: n{number}}}, spec: {{unschedulable: false}},
          status: {{conditions: [{{type: Ready, status: '{ready}'}}], addresses: [{{type: Hostname, address: n{number}}},
            {{type: InternalIP, address: 10.1.0.{number}}}, {{type: ExternalIP, address: 203.0.113.{number}}}]}}}}"
    )
}

/// A slice of `shop/web` with the pods `web-1` on `n1` and `web-2` on `n2`.
pub(super) fn pods(is_headless: bool, ready: [bool; 2]) -> String {
    let label = if is_headless { "service.kubernetes.io/headless: ''" } else { "" };
    let [one, two] = [1, 2].map(|n| {
        let ready = ready[n - 1];
        format!("{{addresses: [10.0.0.{n}], hostname: web-{n}, nodeName: n{n}, conditions: {{ready: {ready}}}}}")
    });
    format!(
        "{{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, endpoints: [{one}, {two}],
          metadata: {{name: web-1, namespace: shop, labels: {{kubernetes.io/service-name: web, {label}}}}}}}"
    )
}

/// Creates two nodes in `ohio`, of which only the first has a ready pod.
fn cluster(is_headless: bool) -> Files {
    let mut files = Files::new(&[SourceKind::Annotations]);
    files.put("members/ohio/n1.yaml", &node(1, true));
    files.put("members/ohio/n2.yaml", &node(2, true));
    files.put("members/ohio/slice.yaml", &pods(is_headless, [true, false]));
    files
}

pub(super) fn ttl(files: &Files, name: &str) -> Option<u32> {
    let name = OwnerName::parse(name).expect("a name");
    Some(files.engine.default_view().snapshot().zones().find_map(|zone| zone.entry(&name))?.rrsets.first()?.ttl)
}

#[rstest]
#[case::load_balancer("", "type: LoadBalancer", "192.0.2.1", "10.96.0.1")]
#[case::external_ips_win("", "type: LoadBalancer, externalIPs: [192.0.2.7]", "192.0.2.7", "10.96.0.1")]
#[case::cluster_ip_with_external_ips("", "externalIPs: [192.0.2.7]", "192.0.2.7", "10.96.0.1")]
#[case::target(
    "old/target: '192.0.2.8, 192.0.2.9,'",
    "type: LoadBalancer",
    "192.0.2.8 192.0.2.9",
    "192.0.2.8 192.0.2.9"
)]
#[case::empty_target("old/target: ''", "type: LoadBalancer", "192.0.2.1", "10.96.0.1")]
#[case::node_port("", "type: NodePort", "203.0.113.1 203.0.113.2", "10.96.0.1")]
#[case::private_nodes("new/access: private", "type: NodePort", "10.1.0.1 10.1.0.2", "10.96.0.1")]
#[case::local_nodes("", "type: NodePort, externalTrafficPolicy: Local", "203.0.113.1", "10.96.0.1")]
#[case::external_name("", "type: ExternalName, externalName: 192.0.2.6", "192.0.2.6", "192.0.2.6")]
#[case::own_controller("new/controller: dns-controller", "type: LoadBalancer", "192.0.2.1", "10.96.0.1")]
#[case::other_controller("new/controller: other", "type: LoadBalancer", "", "")]
fn a_service_has_the_targets_of_its_type(
    #[case] annotations: &str,
    #[case] spec: &str,
    #[case] public: &str,
    #[case] internal: &str,
) {
    let mut files = cluster(false);
    let names = "old/hostname: 'WEB.example.com., www.example.com', new/internal-hostname: in.example.com";
    files.put(WEB, &service(&format!("{names}, {annotations}"), &format!("clusterIP: 10.96.0.1, {spec}")));
    let found = [HOST, "www.example.com", "in.example.com"].map(|name| files.addresses(name).join(" "));
    assert_eq!(found, [public, public, internal]);
    assert_eq!(files.findings(), "");
}

#[rstest]
#[case::pods("", "10.0.0.")]
#[case::hosts("new/endpoints-type: HostIP", "10.1.0.")]
#[case::nodes("new/endpoints-type: NodeExternalIP", "203.0.113.")]
fn a_headless_service_has_a_name_for_each_ready_pod(#[case] annotation: &str, #[case] network: &str) {
    let mut files = cluster(true);
    files.put(WEB, &service(&format!("new/hostname: {HOST}, {annotation}"), "clusterIP: None"));
    let found = |files: &Files| ["", "web-1.", "web-2."].map(|pod| files.addresses(&format!("{pod}{HOST}")).join(" "));
    let [one, two] = [1, 2].map(|number| format!("{network}{number}"));
    assert_eq!(found(&files), [&one, &one, ""]);
    files.put("members/ohio/slice.yaml", &pods(true, [true, true]));
    assert_eq!(found(&files), [format!("{one} {two}"), one, two]);
    files.put("members/ohio/slice.yaml", &pods(true, [false, false]));
    assert_eq!(found(&files), ["", "", ""]);
    files.put("members/ohio/slice.yaml", &pods(false, [true, true]));
    assert!(files.findings().contains("is not labelled as headless"), "{}", files.findings());
}

fn hosts(count: usize) -> String {
    (0..count).map(|number| format!("h{number:04}.example.com")).collect::<Vec<_>>().join(",")
}

#[test]
fn a_service_with_too_many_pairs_of_a_host_and_a_target_is_refused() {
    let targets: Vec<_> = (0..2500).map(|number| format!("2001:db8::{number}")).collect();
    let mut files = cluster(false);
    files.put(WEB, &service(&format!("new/hostname: '{}', new/target: '{}'", hosts(2500), targets.join(",")), ""));
    assert!(files.findings().contains("6250000 pairs of a host and a target"), "{}", files.findings());
    assert!(files.addresses("h0000.example.com").is_empty());
}

#[test]
fn a_node_port_avoids_unavailable_nodes_unless_all_are() {
    let mut files = cluster(false);
    files.put(WEB, &service("new/hostname: web.example.com", "type: NodePort"));
    files.put("members/ohio/n2.yaml", &node(2, true).replace("false", "true"));
    assert_eq!(files.addresses(HOST), ["203.0.113.1"]);
    files.put("members/ohio/n1.yaml", &node(1, false));
    assert_eq!(files.addresses(HOST), ["203.0.113.1", "203.0.113.2"]);
    files.remove("members/ohio/n2.yaml");
    files.put("members/ohio/n1.yaml", &node(1, true).replace("ExternalIP", "ExternalDNS"));
    assert_eq!(files.addresses(HOST), ["10.1.0.1"]);
    files.put(WEB, &service("new/hostname: web.example.com, new/access: public", "type: NodePort"));
    assert!(files.findings().contains("no node has an ExternalIP"), "{}", files.findings());
}

#[rstest]
#[case("", "", "203.0.113.1 203.0.113.2", "not its load balancer 192.0.2.1")]
#[case("", "externalIPs: [192.0.2.7]", "203.0.113.1 203.0.113.2", "not its external IP 192.0.2.7")]
#[case("new/target: 192.0.2.1", "", "192.0.2.1", "")]
#[case("new/access: private", "", "10.1.0.1 10.1.0.2", "")]
fn a_node_port_reports_its_unused_load_balancer(
    #[case] annotation: &str,
    #[case] spec: &str,
    #[case] answer: &str,
    #[case] finding: &str,
) {
    let mut files = cluster(false);
    let balanced = service(&format!("new/hostname: {HOST}, {annotation}"), &format!("type: LoadBalancer, {spec}"));
    files.put(WEB, &balanced.replace("LoadBalancer", "NodePort"));
    assert_eq!(files.addresses(HOST).join(" "), answer);
    let findings = files.findings();
    assert!(findings.contains(finding) && findings.is_empty() == finding.is_empty(), "{findings}");
}

#[test]
fn a_target_needs_a_ready_endpoint_only_if_the_service_selects_pods() {
    let mut files = Files::new(&[SourceKind::Annotations]);
    let annotations = "new/hostname: web.example.com, new/target: 192.0.2.9";
    files.put(WEB, &service(annotations, ""));
    assert_eq!(files.addresses(HOST), ["192.0.2.9"]);
    assert!(!files.is_idle());
    files.put(WEB, &service(annotations, "selector: {app: web}"));
    assert_eq!((&*files.addresses(HOST).concat(), files.is_idle()), ("192.0.2.9", true));
}

#[test]
fn equal_objects_merge_across_clusters_and_others_conflict() {
    let mut files = cluster(false);
    let web = |more: &str| service(&format!("new/hostname: {HOST}, {more}"), "type: LoadBalancer");
    files.put(WEB, &web("new/ttl: 2m"));
    files.put("members/paris/web.yaml", &web("old/ttl: '45'").replace("192.0.2.1", "192.0.2.2"));
    files.put("members/paris/slice.yaml", &slice("web", true));
    files.put("members/paris/other.yaml", &web("new/target: 192.0.2.9").replace("shop", "zoo"));
    assert_eq!(files.addresses(HOST), ["192.0.2.1", "192.0.2.2"]);
    assert_eq!(ttl(&files, HOST), Some(45));
    assert!(files.findings().contains("web.example.com belongs to Service shop/web"), "{}", files.findings());
    files.put("members/paris/slice.yaml", &slice("web", false));
    assert_eq!(files.addresses(HOST), ["192.0.2.1"]);
}

#[rstest]
#[case::prefixes_differ("old/hostname: x.example.com", "is ignored, because external-dns.kubernetes.io/hostname has")]
#[case::other_provider("old/scw-priority: '1'", "scw-priority]: is not supported, and is ignored")]
#[case::misspelt_key("new/targets: 192.0.2.9", "did you mean `target`?")]
#[case::other_kind("new/access: public", "access]: has no effect on this object\n  help: it applies to a NodePort")]
#[case::invalid_flag("mcdns.io/allow-without-endpoints: maybe", "write true or false")]
#[case::own_key("mcdns.io/cordon: x", "[mcdns.io/cordon]: has no effect on this kind")]
#[case::invalid_ttl("new/ttl: soon", "`soon` is not a valid TTL")]
#[case::large_ttl("new/ttl: '2147483648'", "`2147483648` is not a valid TTL")]
#[case::invalid_choice("new/ingress-hostname-source: all", "write defined-hosts-only or annotation-only")]
fn a_bad_annotation_is_reported_and_removes_no_name(#[case] annotation: &str, #[case] expected: &str) {
    let mut files = Files::new(&[SourceKind::Annotations]);
    files.put(WEB, &ingress(&format!("new/hostname: {HOST}, {annotation}")));
    assert_eq!((files.addresses(HOST).join(" "), ttl(&files, HOST)), ("192.0.2.1".to_owned(), Some(30)));
    assert!(files.addresses("x.example.com").is_empty());
    assert!(files.findings().contains(expected), "{}", files.findings());
}

#[test]
fn a_cluster_ip_service_gets_advice_to_use_an_internal_hostname() {
    let mut files = cluster(false);
    files.put(WEB, &service("new/hostname: web.example.com", "clusterIP: 10.96.0.1"));
    assert_eq!(files.engine.inspect().record_ids().count(), 0);
    assert!(files.findings().contains("annotate internal-hostname instead"), "{}", files.findings());
}

#[rstest]
#[case::without_annotations("", [true, true, false])]
#[case::both("new/hostname: web.example.com, old/hostname: web.example.com", [true, true, true])]
#[case::spec("new/hostname: web.example.com, old/ingress-hostname-source: defined-hosts-only", [true, true, false])]
#[case::annotation("new/hostname: web.example.com, new/ingress-hostname-source: annotation-only", [false, false, true])]
fn an_ingress_has_the_hosts_of_its_sources(#[case] annotations: &str, #[case] expected: [bool; 3]) {
    let mut files = Files::new(&[SourceKind::Annotations]);
    files.put(WEB, &ingress(annotations));
    assert_eq!(["rule.example.com", "*.tls.example.com", HOST].map(|name| !files.addresses(name).is_empty()), expected);
    assert_eq!(files.findings().contains("*.tls.example.com is published, because it is a TLS host"), expected[1]);
    assert_eq!(files.findings().lines().count(), 2 * usize::from(expected[1]));
}

#[rstest]
#[case::alone(&[SourceKind::Annotations], "")]
#[case::with_labels(&[SourceKind::Annotations, SourceKind::Labels], "192.0.2.1")]
fn the_selector_narrows_annotations_but_not_labels(#[case] sources: &[SourceKind], #[case] unselected: &str) {
    let requirement = LabelRequirement { key: "dns".to_owned(), operator: LabelOperator::Exists, values: Vec::new() };
    let mut files = Files::with(DiscoveryOptions {
        sources: sources.iter().copied().collect(),
        domain: "galactic".into(),
        selector: LabelSelector { requirements: vec![requirement] },
        ..DiscoveryOptions::default()
    });
    for (label, expected) in [("other: a", unselected), ("dns: a", "192.0.2.9")] {
        let labels = format!("labels: {{mcdns.io/publish: 'true', {label}}}, annotations:");
        files.put(WEB, &ingress("new/target: 192.0.2.9").replace("annotations:", &labels));
        assert_eq!(files.addresses("rule.example.com").join(" "), expected);
        assert_eq!(files.findings().contains("sources.discovery.selector: matches no route"), label == "other: a");
    }
}

#[rstest]
#[case("true", false)]
#[case("yes", true)]
fn a_selector_for_the_publish_label_need_not_match(#[case] value: &str, #[case] is_reported: bool) {
    let key = "mcdns.io/publish".to_owned();
    let requirement = LabelRequirement { key, operator: LabelOperator::In, values: vec![value.to_owned()] };
    let mut files = Files::with(DiscoveryOptions {
        sources: [SourceKind::Labels, SourceKind::Annotations].into(),
        domain: "galactic".into(),
        selector: LabelSelector { requirements: vec![requirement] },
        ..DiscoveryOptions::default()
    });
    files.put(WEB, &ingress("new/target: 192.0.2.9"));
    assert!(files.addresses("rule.example.com").is_empty());
    assert_eq!(files.findings().contains("sources.discovery.selector"), is_reported, "{}", files.findings());
}

#[rstest]
#[case("new/hostname: web.example.com", true)]
#[case("mcdns.io/ttl: '5'", true)]
#[case::outside_zones("new/hostname: web.example.org", false)]
fn an_annotation_among_the_labels_is_reported(#[case] label: &str, #[case] is_reported: bool) {
    let mut files = cluster(false);
    let labels = format!("labels: {{{}}}, annotations:", prefixed(label));
    files.put(WEB, &service("new/ttl: '5'", "type: LoadBalancer").replace("annotations:", &labels));
    assert_eq!(files.findings().contains("move it under `annotations`"), is_reported, "{}", files.findings());
}

#[test]
fn a_bad_target_is_blamed_on_its_annotation() {
    let mut files = cluster(false);
    files
        .put(WEB, &service("new/hostname: web.example.com, new/target: '192.0.2.7 x,192.0.2.8'", "type: LoadBalancer"));
    assert_eq!(files.addresses(HOST), ["192.0.2.8"]);
    assert!(files.findings().contains("annotations[external-dns.kubernetes.io/target]: "), "{}", files.findings());
}
