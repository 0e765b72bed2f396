//! Findings and hints must suggest the right next step.

use builders::{cluster_at, domain, ingress, ingress_record, node, service_record};
use mcdns_dns::OwnerName;
use mcdns_model::{ConditionStatus, RecordKind, ServiceRecordFact};

use crate::federation::Federation;

/// Message and help of the findings with this code.
fn messages(federation: &Federation, code: &str) -> Vec<String> {
    let findings = federation.engine.inspect().diagnose().into_iter().filter(|finding| finding.code.as_str() == code);
    findings.map(|finding| format!("{} {}", finding.message, finding.help.as_deref().unwrap_or_default())).collect()
}

#[test]
fn where_nodes_say_the_region_they_must_say_the_zone_too() {
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1");
    assert_eq!(messages(&federation, "locality-missing").len(), 0);
    federation.load(vec![node("c1", "n1", "eu", "")]);
    let found = messages(&federation, "locality-missing");
    assert!(found.len() == 1 && found[0].contains("correct the labels") && !found[0].contains("or set"), "{found:?}");
}

#[test]
fn a_record_without_hosts_is_not_fine() {
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1");
    federation.load(vec![ingress_record("nginx", &[]), ingress("c1", &["10.0.0.2"])]);
    let found = messages(&federation, "no-targets");
    assert!(found.len() == 1 && found[0].starts_with("the record lists no hosts"), "{found:?}");
    assert!(federation.message(RecordKind::Ingress, "Ready").starts_with("the record lists no hosts"));
    federation.load(vec![ingress_record("nginx", &["www.example.com"])]);
    assert_eq!(federation.findings(), [""; 0]);
}

#[test]
fn a_record_that_is_not_in_force_keeps_no_targets_in_use() {
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1");
    federation.load(vec![cluster_at("c1", "us/us1", ConditionStatus::False)]);
    let record = |ttl| service_record("test", "nginx", ServiceRecordFact { ttl, ..ServiceRecordFact::default() });
    federation.load(vec![record(60)]);
    assert_eq!(messages(&federation, "all-down").len(), 1);
    federation.load(vec![record(-1)]);
    assert_eq!(messages(&federation, "all-down").len(), 0, "{:?}", federation.findings());
}

#[test]
fn the_explanation_of_a_name_without_a_zone_mentions_an_invalid_domain() {
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1");
    federation.load(vec![domain("wrong", "example_org")]);
    let hints = federation.engine.inspect().explain(&OwnerName::parse("www.example.org").expect("a name")).hints;
    assert_eq!(hints.len(), 2, "{hints:?}");
    assert_eq!(&*hints[0], "zones here: example.com");
    let fault = "Domain kube-federation-system/wrong: `example_org` is not a valid zone name: ";
    assert!(hints[1].starts_with(fault), "{hints:?}");
}
