//! `allowedNamespaces` applies to every kind of object that a tenant can create.

use mcdns_core::model::{ObjectKey, Observation, RecordKind};
use rstest::rstest;

use crate::records::federation::{Federation, SYSTEM, dns_endpoint, domain, domain_for, of, with_static};

#[rstest]
fn a_dns_endpoint_of_another_namespace_gets_no_name(
    #[values(
        "example.com A 60 10.9.9.9",
        "example.com CNAME 60 lb.example.net | alias=true",
        "*.example.com A 60 10.9.9.9",
        "_acme-challenge.example.com TXT 60 token",
        "WWW.example.com. A 60 10.9.9.9"
    )]
    line: &str,
    #[values("endpoint", "webhook-endpoint", "endpoint@externaldns.k8s.io")] name: &str,
) {
    let mut federation = Federation::of("");
    federation.observe(vec![dns_endpoint("shop", "own", &["www.example.com A 60 10.0.0.1"])]);
    let before = federation.served();
    federation.observe(vec![dns_endpoint("other", name, &[line])]);
    federation.observe(vec![domain_for("shop")]);
    assert_eq!(federation.served(), before);
    assert_eq!(federation.engine.routed_sets(&"example.com".parse().unwrap()), []);
    assert_eq!(federation.findings(), ["namespace-not-allowed"]);
    assert!(federation.report().contains("add other to allowedNamespaces"), "{}", federation.report());
    federation.observe(vec![domain("galactic", "example.com")]);
    assert!(!federation.findings().contains(&"namespace-not-allowed".to_owned()));
}

#[test]
fn the_webhook_and_the_system_namespace_are_not_tenants() {
    let mut federation = Federation::of("");
    let local = dns_endpoint("", "", &["a.example.com A 60 10.0.0.1", "a-example.com TXT 60 heritage=external-dns"]);
    federation.observe(vec![
        domain_for("shop"),
        Observation { key: ObjectKey::foreign("", "a.example.com", "webhook"), ..local },
        dns_endpoint(SYSTEM, "webhook-b", &["b.example.com A 60 10.0.0.2"]),
    ]);
    assert_eq!(federation.served(), ["a.example.com 60 A 10.0.0.1", "b.example.com 60 A 10.0.0.2"]);
    assert_eq!(federation.report(), "");
}

#[test]
fn a_zone_without_a_domain_has_the_restriction_of_the_zone_above() {
    let mut federation = Federation::with(with_static("corp.example.com", &[]));
    federation.observe(of("c1 us/us1: 10.0.0.1"));
    federation.observe(vec![domain_for("shop"), dns_endpoint("test", "acme", &["b.corp.example.com TXT 60 token"])]);
    let federation = federation.ingress_record(&["a.corp.example.com"], 0);
    assert!(federation.at("a.corp.example.com").is_empty() && federation.at("b.corp.example.com").is_empty());
    assert_eq!(federation.findings(), ["namespace-not-allowed"; 2]);
    assert!(federation.conditions(RecordKind::Ingress).contains(" Degraded:NamespaceNotAllowed"));
}
