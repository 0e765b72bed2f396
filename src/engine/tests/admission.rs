//! The restrictions of a Domain apply to every kind of object that a tenant can create.

use builders::{SYSTEM, base_objects, dns_endpoint, domain, domain_for, gone, in_family};
use mcdns_engine::Staged;
use mcdns_model::{
    DomainRules, EndpointFamily, NamespaceRule, ObjectKey, Observation, RecordKind, Resource, ResourceKind,
    ServiceRecordFact,
};
use rstest::rstest;

use crate::federation::{Federation, with_static};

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
    #[values(
        (EndpointFamily::KubeFed, "endpoint"),
        (EndpointFamily::KubeFed, "webhook-endpoint"),
        (EndpointFamily::ExternalDns, "endpoint")
    )]
    id: (EndpointFamily, &str),
) {
    let mut federation = Federation::of("");
    federation.load(vec![dns_endpoint("shop", "own", &["www.example.com A 60 10.0.0.1"])]);
    let before = federation.served();
    federation.load(vec![in_family(id.0, dns_endpoint("other", id.1, &[line]))]);
    federation.load(vec![domain_for("shop")]);
    assert_eq!(federation.served(), before);
    assert_eq!(federation.engine.default_view().routed_sets(&"example.com".parse().unwrap()), []);
    assert_eq!(federation.findings(), ["namespace-not-allowed"]);
    assert!(federation.report().contains("add other to allowedNamespaces"), "{}", federation.report());
    federation.load(vec![domain("galactic", "example.com")]);
    assert!(!federation.findings().contains(&"namespace-not-allowed".to_owned()));
}

#[test]
fn the_webhook_and_the_system_namespace_are_not_tenants() {
    let mut federation = Federation::of("");
    let local = dns_endpoint(
        "",
        "a.example.com",
        &["a.example.com A 60 10.0.0.1", "a-example.com TXT 60 heritage=external-dns"],
    );
    federation.load(vec![
        domain_for("shop"),
        in_family(EndpointFamily::Webhook, local),
        dns_endpoint(SYSTEM, "webhook-b", &["b.example.com A 60 10.0.0.2"]),
    ]);
    assert_eq!(federation.served(), ["a.example.com 60 A 10.0.0.1", "b.example.com 60 A 10.0.0.2"]);
    assert_eq!(federation.report(), "");
}

#[test]
fn a_zone_without_a_domain_has_the_restriction_of_the_zone_above() {
    let mut federation = Federation::with(with_static("corp.example.com", &[]));
    federation.load(base_objects("c1 us/us1: 10.0.0.1"));
    federation.load(vec![domain_for("shop"), dns_endpoint("test", "acme", &["b.corp.example.com TXT 60 token"])]);
    let federation = federation.ingress_record(&["a.corp.example.com"], 0);
    assert!(
        federation.rrsets_at("a.corp.example.com").is_empty() && federation.rrsets_at("b.corp.example.com").is_empty()
    );
    assert_eq!(federation.findings(), ["namespace-not-allowed"; 2]);
    assert!(federation.conditions(RecordKind::Ingress).contains(" Degraded:NamespaceNotAllowed"));
}

pub(crate) fn rules(rules: Option<&[(&str, &str)]>, reserve_service_names: bool) -> Observation {
    let rule =
        |&(namespace, name): &(&str, &str)| NamespaceRule { namespace: namespace.into(), names: vec![name.into()] };
    let namespace_rules = rules.map(|rules| rules.iter().map(rule).collect());
    let rules = DomainRules { namespace_rules, reserve_service_names, ..DomainRules::default() };
    Observation::new(
        ObjectKey::host(ResourceKind::DomainRules, SYSTEM, "galactic"),
        Resource::DomainRules(rules.into()),
    )
}

/// Whether the namespace `test` gets a name. An ingress record and a DNSEndpoint must agree.
fn is_admitted(objects: &[Observation], name: &str) -> bool {
    let [with_record, with_endpoint] = [true, false].map(|is_record| {
        let mut federation = Federation::of("c1 us/us1: 10.0.0.1");
        federation.engine.stage(Staged::DeletionGuard(crate::generators::no_guard()));
        if is_record {
            federation = federation.ingress_record(&[name], 0);
        } else {
            federation.load(vec![dns_endpoint("test", "own", &[format!("{name} A 60 10.0.0.1")])]);
        }
        let before = federation.served();
        federation.load(objects.to_vec());
        let is_served = !federation.rrsets_at(name).is_empty();
        assert_ne!(is_served, federation.findings().contains(&"namespace-not-allowed".to_owned()), "{name}");
        federation.load(objects.iter().map(|one| gone(one.key.clone())).collect());
        assert_eq!(federation.served(), before);
        is_served
    });
    assert_eq!(with_record, with_endpoint, "{name}");
    with_record
}

#[rstest]
#[case("www.example.com", true)]
#[case("a.www.example.com", false)]
#[case("*.www.example.com", false)]
#[case("a.b.test.example.com", true)]
#[case("*.test.example.com", true)]
#[case("test.example.com", false)]
#[case("a.shop.example.com", false)]
#[case("pay.example.com", false)]
#[case("*.example.com", false)]
#[case("example.com", false)]
#[case("a.test.galactic.svc.us1.us.example.com", true)]
#[case("a.test.galactic.svc.shop.example.com", false)]
#[case("a.shop.galactic.svc.example.com", false)]
fn a_namespace_gets_the_names_of_its_rules(#[case] name: &str, #[case] expected: bool) {
    let written = [("test", "WWW.example.com."), ("*", "*.{namespace}.example.com"), ("shop", "pay.example.com")];
    assert_eq!(is_admitted(&[rules(Some(&written), false)], name), expected);
}

#[rstest]
#[case::assigned("pay.example.com", false)]
#[case::below_an_assigned_name("a.pay.example.com", true)]
#[case::assigned_to_both("www.example.com", true)]
#[case::assigned_wildcard("*.shop.example.com", false)]
#[case::below_an_assigned_wildcard("a.shop.example.com", true)]
#[case::matched_with_the_placeholder("a.test.example.com", true)]
fn a_pattern_for_all_namespaces_does_not_admit_an_assigned_name(#[case] name: &str, #[case] expected: bool) {
    let common = [("*", "*.example.com"), ("*", "*.{namespace}.example.com"), ("test", "www.example.com")];
    let of_shop = ["PAY.example.com.", "www.example.com", "*.shop.example.com", "a.test.example.com"];
    let written = [&common[..], &of_shop.map(|name| ("shop", name))].concat();
    assert_eq!(is_admitted(&[rules(Some(&written), false)], name), expected);
}

#[rstest]
#[case("www.example.com", true)]
#[case("*.shop.example.com", true)]
#[case("a.test.galactic.svc.example.com", true)]
#[case("*.test.galactic.svc.us.example.com", true)]
#[case("a.shop.other.svc.example.com", true)]
#[case("a.shop.galactic.svc.example.com", false)]
#[case("test.shop.galactic.svc.us.example.com", false)]
#[case("a.b.shop.galactic.svc.us1.us.example.com", false)]
#[case("a.shop.galactic.svc.future.example.com", false)]
#[case("a.shop.galactic.svc.eu.example.com", false)]
#[case("*.shop.galactic.svc.example.com", false)]
#[case("*.galactic.svc.example.com", false)]
#[case("*.svc.us1.us.example.com", false)]
#[case("*.us.example.com", false)]
#[case("*.example.com", false)]
fn service_names_are_reserved_at_every_level(#[case] name: &str, #[case] expected: bool) {
    // The Domain of a child zone does not lift the reservation.
    assert_eq!(is_admitted(&[rules(None, true), domain("child", "eu.example.com")], name), expected);
}

#[test]
fn a_service_record_keeps_its_levels_and_needs_a_rule_for_its_prefix() {
    let spec = ServiceRecordFact { dns_prefix: "www".to_owned(), ..ServiceRecordFact::default() };
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1; c2 eu/eu1: -").service_record(spec);
    let mut expected = federation.served();
    federation.load(vec![rules(Some(&[]), true)]);
    expected.retain(|line| !line.starts_with("www."));
    assert_eq!(federation.served(), expected);
    assert!(federation.conditions(RecordKind::Service).contains(" Degraded:NamespaceNotAllowed"));
    let help = r#"add `{namespace: "test", names: ["www.example.com"]}` to the namespaceRules of Domain galactic"#;
    assert!(federation.report().contains(help), "{}", federation.report());
}
