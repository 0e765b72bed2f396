//! Tests a pin of a labelled Service that also has a host name.

use builders::files::Files;
use mcdns_model::discovery::SourceKind;
use rstest::rstest;
use serde_json::json;

use super::views::{put, put_policy};

const HOST: &str = "www.example.com";
const GLOBAL: &str = "web.shop.galactic.svc.example.com";
const STANDBY: &str = "members/paris/Service/shop/web.json";

fn pinned(has_policy: bool) -> Files {
    let mut files = Files::new(&[SourceKind::Labels, SourceKind::Annotations]);
    put(&mut files, "ohio/Service/shop/web", "192.0.2.1", "");
    put(&mut files, "paris/Service/shop/web", "192.0.2.2", "");
    put_policy(
        &mut files,
        "failover: {tiers: [{clusters: [ohio]}], failback: Manual, pin: {cluster: paris, time: 2027-01-01T10:00:00Z}}",
    );
    if !has_policy {
        files.remove("host/TrafficPolicy.yaml");
    }
    files
}

#[rstest]
fn no_name_leads_to_the_primary_while_the_standby_is_recreated(#[values(true, false)] has_policy: bool) {
    let mut files = pinned(has_policy);
    let addresses = |files: &Files| [files.addresses(HOST), files.addresses(GLOBAL)].concat();
    assert_eq!(addresses(&files), ["192.0.2.2"; 2]);
    files.remove(STANDBY);
    assert_eq!(addresses(&files), [""; 0]);
    put(&mut files, "paris/Service/shop/web", "", "");
    assert_eq!(addresses(&files), [""; 0]);
    put(&mut files, "paris/Service/shop/web", "192.0.2.3", "");
    assert_eq!(addresses(&files), ["192.0.2.3"; 2]);
}

#[test]
fn a_host_that_the_standby_lacks_ignores_the_pin_and_is_named() {
    let mut files = pinned(true);
    let service = json!({"apiVersion": "v1", "kind": "Service", "spec": {"type": "LoadBalancer"},
        "metadata": {"name": "web", "namespace": "shop", "labels": {"mcdns.io/publish": "true"}},
        "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.2"}]}}});
    files.put(STANDBY, &service.to_string());
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.2"]);
    assert_eq!(files.addresses(HOST), ["192.0.2.1"]);
    assert!(files.findings().contains("does not apply to www.example.com"), "{}", files.findings());
}
