//! Tests the discovery source `serviceExports`, which publishes the Services that have an MCS ServiceExport.

use builders::files::{Files, service, slice};
use mcdns_model::discovery::SourceKind;

const GLOBAL: &str = "web.shop.galactic.svc.example.com";

fn export(version: &str, conditions: &str) -> String {
    format!(
        "{{apiVersion: multicluster.x-k8s.io/{version}, kind: ServiceExport, metadata: {{name: web, namespace: shop}},
          status: {{conditions: [{conditions}]}}}}"
    )
}

fn two_services(sources: &[SourceKind]) -> Files {
    let mut files = Files::new(sources);
    for (member, address) in [("ohio", "192.0.2.1"), ("paris", "192.0.2.2")] {
        files.put(&format!("members/{member}/web.yaml"), &service(address));
        files.put(&format!("members/{member}/slice.yaml"), &slice("web", true));
    }
    files.put("members/ohio/export.yaml", &export("v1beta1", ""));
    files
}

#[test]
fn only_the_clusters_that_export_a_service_are_in_its_names() {
    let mut files = two_services(&[SourceKind::ServiceExports]);
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1"]);
    files.put("members/paris/export.yaml", &export("v1alpha1", "{type: Conflict, status: 'True'}"));
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1", "192.0.2.2"]);
    assert_eq!(files.addresses("web.shop.galactic.svc.eu1.eu.example.com"), ["192.0.2.2"]);
    assert_eq!(files.findings(), "");
    files.put("members/paris/slice.yaml", &slice("web", false));
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1"]);
    files.remove("members/ohio/export.yaml");
    assert_eq!((&*files.addresses(GLOBAL).concat(), files.is_idle()), ("192.0.2.2", true));
}

#[test]
fn an_invalid_export_or_one_without_a_service_gives_a_finding_and_no_address() {
    let mut files = two_services(&[SourceKind::ServiceExports]);
    let invalid = "{type: Valid, status: 'False', reason: InvalidServiceType}";
    files.put("members/paris/export.yaml", &export("v1beta1", invalid));
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1"]);
    assert!(files.findings().contains("Valid is False (InvalidServiceType)"), "{}", files.findings());
    files.put("members/paris/export.yaml", &export("v1beta1", "{type: Valid, status: 'True'}"));
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1", "192.0.2.2"]);
    files.put(
        "members/paris/web.yaml",
        &service("192.0.2.2").replace("LoadBalancer", "ExternalName, externalName: a.test"),
    );
    assert!(files.findings().contains("excludes Services of type ExternalName"), "{}", files.findings());
    files.remove("members/paris/web.yaml");
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1"]);
    assert!(files.findings().contains("the cluster has no Service shop/web"), "{}", files.findings());
}

#[test]
fn exports_count_only_if_their_source_is_enabled() {
    assert!(two_services(&[SourceKind::Labels, SourceKind::ClusterSet]).addresses(GLOBAL).is_empty());
}
