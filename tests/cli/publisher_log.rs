//! The log of changes at a provider.

use serde_json::json;

use crate::{
    estimates::{Fixture, Targets},
    program::replace,
};

#[test]
fn each_changed_name_has_one_line_with_its_values_and_cause() {
    let fixture = Fixture::new(1, Targets::Ipv4, None);
    let want = |address: &str| {
        let endpoints = [
            json!({"dnsName": "www.example.com", "recordType": "A", "recordTTL": 60, "targets": [address]}),
            json!({"dnsName": "www.example.com", "recordType": "TXT", "targets": ["a\nforged \u{1b}[31m"]}),
        ];
        let object = json!({
            "apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "DNSEndpoint",
            "metadata": {"name": "www", "namespace": "shop"}, "spec": {"endpoints": endpoints},
        });
        replace(&fixture.federation.join("host/www.json"), &object.to_string());
    };
    fixture.publish(&[fixture.route53("aws", json!({}))]);
    want("52.0.9.1");
    let program = fixture.start();
    program.until_log_has(r#"name="www.example.com" action="create" old="" new="60 A 52.0.9.1; "#);
    want("52.0.9.2");
    program.until_log_has(r#"action="replace" old="60 A 52.0.9.1" new="60 A 52.0.9.2" cause="objects of the host""#);
    let log = program.log();
    assert_eq!(log.matches(r#"name="www.example.com" action="#).count(), 2, "{log}");
    assert!(log.contains("forged") && !log.contains("\nforged") && !log.contains('\u{1b}'), "{log}");
}
