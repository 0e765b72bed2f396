//! Tests the discovery source `labels`, which publishes Services and Ingresses that have the label `mcdns.io/publish`.
//! A Service has a name at each *level*: global, region and availability zone.

use builders::files::{Files, slice};
use mcdns_dns::OwnerName;
use mcdns_model::discovery::SourceKind;

const GLOBAL: &str = "web.shop.galactic.svc.example.com";

fn service(address: &str) -> String {
    builders::files::service(address).replace("shop}", "shop, labels: {mcdns.io/publish: 'true'}}")
}

fn ingress(hosts: &[&str], address: &str) -> String {
    let rules: Vec<String> = hosts.iter().map(|host| format!("{{host: {host}}}")).collect();
    format!(
        "{{apiVersion: networking.k8s.io/v1, kind: Ingress, spec: {{rules: [{}]}},
          metadata: {{name: web, namespace: shop, labels: {{mcdns.io/publish: 'true'}}}},
          status: {{loadBalancer: {{ingress: [{{ip: {address}}}]}}}}}}",
        rules.join(", ")
    )
}

#[test]
fn a_labelled_service_has_its_levels_and_prefers_ready_endpoints() {
    let mut files = Files::new(&[SourceKind::Labels]);
    for (member, address) in [("ohio", "192.0.2.1"), ("paris", "192.0.2.2")] {
        files.put(&format!("members/{member}/web.yaml"), &service(address));
        files.put(&format!("members/{member}/slice.yaml"), &slice("web", true));
    }
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1", "192.0.2.2"]);
    assert_eq!(files.addresses("web.shop.galactic.svc.eu1.eu.example.com"), ["192.0.2.2"]);
    assert_eq!(files.findings(), "");
    files.put("members/paris/slice.yaml", &slice("web", false));
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1"]);
    files.remove("members/ohio/web.yaml");
    assert_eq!((&*files.addresses(GLOBAL).concat(), files.is_idle()), ("192.0.2.2", true));
}

#[test]
fn each_host_of_an_ingress_has_the_clusters_that_serve_it() {
    let mut files = Files::new(&[SourceKind::Labels]);
    files.put("members/ohio/web.yaml", &ingress(&["a.example.com", "b.example.com", "example.org"], "192.0.2.1"));
    files.put("members/paris/web.yaml", &ingress(&["a.example.com"], "192.0.2.2"));
    assert_eq!(files.addresses("a.example.com"), ["192.0.2.1", "192.0.2.2"]);
    assert_eq!(files.addresses("b.example.com"), ["192.0.2.1"]);
    assert!(
        files.findings().contains("example.org is omitted: it is not in the zone of a Domain"),
        "{}",
        files.findings()
    );
}

#[test]
fn nothing_is_discovered_by_default() {
    let mut files = Files::new(&[]);
    files.put("members/ohio/web.yaml", &ingress(&["a.example.com"], "192.0.2.1"));
    assert_eq!(files.engine.inspect().record_ids().count(), 0);
}

#[test]
fn a_service_without_a_load_balancer_needs_external_ips() {
    let mut files = Files::new(&[SourceKind::Labels]);
    files.put("members/ohio/slice.yaml", &slice("web", true));
    let with = |spec: &str| service("").replace("type: LoadBalancer", spec).replace("{ip: }", "");
    for (spec, fragment) in [("", "a ClusterIP"), ("clusterIP: None", "a headless"), ("type: NodePort", "a NodePort")] {
        files.put("members/ohio/web.yaml", &with(spec));
        let expected = format!(
            "{fragment} Service has no external address\n  help: use type LoadBalancer, or set spec.externalIPs"
        );
        assert!(files.findings().contains(&expected), "{}", files.findings());
    }
    files.put("members/ohio/web.yaml", &with("externalIPs: [192.0.2.7]"));
    assert_eq!((files.addresses(GLOBAL), files.findings()), (vec!["192.0.2.7".to_owned()], String::new()));
    files.put("members/ohio/web.yaml", &with("type: Loadbalancer"));
    assert!(files.findings().contains("`Loadbalancer` is not a type of Service"), "{}", files.findings());
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.7"]);
}

#[test]
fn only_local_pods_are_counted_and_each_once() {
    let mut files = Files::new(&[SourceKind::Labels]);
    let other = |name: &str, is_ready| slice("web", is_ready).replace("web-1", name);
    let slices = [
        slice("web", false),
        other("web-2", false).replace("IPv4", "IPv6").replace("10.0.0.1", "'2001:db8::1'"),
        other("mcs", true).replace("labels: {", "labels: {multicluster.kubernetes.io/service-name: web, "),
        other("karmada", true)
            .replace("labels:", "annotations: {endpointslice.karmada.io/provision-cluster: paris}, labels:"),
    ];
    files.put("members/ohio/web.yaml", &service("192.0.2.1"));
    files.put("members/ohio/slices.yaml", &slices.join("\n---\n"));
    assert_eq!((&*files.addresses(GLOBAL).concat(), files.is_idle()), ("192.0.2.1", true));
    let explanation = format!("{:?}", files.engine.inspect().explain(&OwnerName::parse(GLOBAL).expect("a name")));
    assert!(explanation.contains("no endpoint is ready (0 of 1)"), "{explanation}");
}

#[test]
fn an_ingress_has_its_tls_hosts_but_not_the_wildcard_of_its_certificate() {
    let mut files = Files::new(&[SourceKind::Labels]);
    let tls = "spec: {tls: [{hosts: [A.example.com, b.example.com, '*.example.com']}], ";
    files.put("members/ohio/web.yaml", &ingress(&["a.example.com"], "192.0.2.1").replace("spec: {", tls));
    assert_eq!(files.addresses("b.example.com"), ["192.0.2.1"]);
    assert_eq!(files.engine.inspect().record_ids().count(), 2);
    files.put("members/ohio/web.yaml", &ingress(&[], "192.0.2.1"));
    assert!(files.findings().contains("is labelled for publication, but has no host"), "{}", files.findings());
}
