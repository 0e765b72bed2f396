//! The source `labels`.

use mcdns_core::discovery::SourceKind;

use super::files::{Files, slice};

const GLOBAL: &str = "web.shop.galactic.svc.example.com";

fn service(address: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Service, metadata: {{name: web, namespace: shop, labels: {{mcdns.io/publish: 'true'}}}},
          status: {{loadBalancer: {{ingress: [{{ip: {address}}}]}}}}}}"
    )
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
fn a_labelled_service_has_its_levels_while_it_has_ready_endpoints() {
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
    assert!(files.addresses(GLOBAL).is_empty());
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
    assert_eq!(files.engine.record_keys().count(), 0);
}
