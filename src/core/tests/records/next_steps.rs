//! Findings that must not send a person the wrong way.

use mcdns_core::{
    dns::OwnerName,
    model::{ConditionStatus, RecordKind, ServiceRecordFact},
};

use crate::records::federation::{Federation, cluster_at, domain, ingress, ingress_record, node, service_record};

/// Message and help of the findings with this code.
fn told(federation: &Federation, code: &str) -> Vec<String> {
    let findings = federation.engine.findings().into_iter().filter(|finding| finding.code.as_str() == code);
    findings.map(|finding| format!("{} {}", finding.message, finding.help.unwrap_or_default())).collect()
}

#[test]
fn where_nodes_say_the_region_they_must_say_the_zone_too() {
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1");
    assert_eq!(told(&federation, "locality-missing").len(), 0);
    federation.observe(vec![node("c1", "n1", "eu", "")]);
    let told = told(&federation, "locality-missing");
    assert!(told.len() == 1 && told[0].contains("correct the labels") && !told[0].contains("or set"), "{told:?}");
}

#[test]
fn a_record_without_hosts_is_not_fine() {
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1");
    federation.observe(vec![ingress_record("nginx", &[]), ingress("c1", &["10.0.0.2"])]);
    let told = told(&federation, "no-targets");
    assert!(told.len() == 1 && told[0].starts_with("the record lists no hosts"), "{told:?}");
    assert!(federation.message(RecordKind::Ingress, "Ready").starts_with("the record lists no hosts"));
    federation.observe(vec![ingress_record("nginx", &["www.example.com"])]);
    assert_eq!(federation.findings(), [""; 0]);
}

#[test]
fn a_record_that_is_not_in_force_keeps_no_targets_in_use() {
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1");
    federation.observe(vec![cluster_at("c1", "us/us1", ConditionStatus::False)]);
    let record = |ttl| service_record("test", "nginx", ServiceRecordFact { ttl, ..ServiceRecordFact::default() });
    federation.observe(vec![record(60)]);
    assert_eq!(told(&federation, "all-down").len(), 1);
    federation.observe(vec![record(-1)]);
    assert_eq!(told(&federation, "all-down").len(), 0, "{:?}", federation.findings());
}

#[test]
fn who_asks_for_a_name_without_a_zone_hears_of_the_domain_that_makes_none() {
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1");
    federation.observe(vec![domain("wrong", "example_org")]);
    let hints = federation.engine.explain(&OwnerName::parse("www.example.org").expect("a name")).hints;
    assert_eq!(hints.len(), 2, "{hints:?}");
    assert_eq!(hints[0], "zones here: example.com");
    let fault = "Domain kube-federation-system/wrong: `example_org` is not a valid zone name: ";
    assert!(hints[1].starts_with(fault), "{hints:?}");
}
