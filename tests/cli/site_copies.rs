//! The objects that `unlink` recreates from a report.

use mcdns_control::copies::manifest;
use mcdns_model::{
    Resource,
    site::config::{Content, SiteCopy, Stamp},
};
use mcdns_sources::{internal::read_listed, objects::RESOURCES};
use serde_json::{Value, json};

fn read(object: &Value) -> Content {
    let row = RESOURCES.iter().find(|row| object["kind"] == row.kind_name()).expect("a known kind");
    let (observations, findings) = read_listed(&object.to_string(), row).expect("an object");
    assert_eq!(findings, []);
    let rules = observations.iter().find_map(|one| match &one.object.as_ref()?.resource {
        Resource::DomainRules(rules) => Some(rules.clone()),
        _ => None,
    });
    Content { key: observations[0].key.clone(), object: observations[0].object.clone().expect("valid"), rules }
}

/// Returns an object as another site reads it from a report.
fn reported(mut object: Value) -> SiteCopy {
    object["metadata"] = json!({"namespace": "fed", "name": "web"});
    let content = read(&object);
    let copy = SiteCopy { stamp: Stamp { hash: content.hash(), version: 7, lost_to: None }, content };
    assert_eq!(serde_json::from_value::<SiteCopy>(json!(copy)).expect("a copy"), copy);
    copy
}

#[test]
fn a_recreated_object_has_the_spec_and_the_stamp_of_the_original() {
    let objects = [
        json!({"kind": "Domain", "domain": "example.com"}),
        json!({"kind": "Domain", "domain": "example.com", "nameServer": "ns.example.net", "allowedNamespaces": [],
            "reserveServiceNames": true, "namespaceRules": [{"namespace": "shop", "names": ["*.example.com"]}]}),
        json!({"kind": "ServiceDNSRecord", "spec": {"domainRef": "galactic", "recordTTL": 5, "dnsPrefix": "www",
            "externalName": "shop", "allowServiceWithoutEndpoints": true}}),
        json!({"kind": "IngressDNSRecord", "spec": {"hosts": ["web.example.com"]}}),
        json!({"kind": "DNSEndpoint", "spec": {"endpoints": [{"dnsName": "a.example.com", "recordType": "A",
            "recordTTL": 5, "targets": ["192.0.2.1"], "setIdentifier": "blue",
            "providerSpecific": [{"name": "aws/weight", "value": "0"}]}]}}),
        json!({"kind": "TrafficPolicy", "spec": {"targetRefs": [{"kind": "Service", "name": "web"}], "ttl": 10,
            "healthCheck": {"protocol": "HTTP"}, "failover": {"tiers": [{"clusters": ["ohio"]}]},
            "externalTargets": [{"name": "vm", "addresses": ["192.0.2.9"]}]}}),
        json!({"kind": "Drain", "spec": {"cluster": "ohio", "to": "tokyo", "over": "90s"}}),
    ];
    let hashes = objects.map(|object| {
        let copy = reported(object);
        let recreated = read(&manifest(&copy).expect("a manifest"));
        assert_eq!((recreated.normalized(), recreated.object.stamp()), (copy.content, Some(&copy.stamp)));
        copy.stamp.hash
    });
    // A release that computed other hashes would take every object for edited.
    assert_eq!(
        hashes.each_ref().map(|hash| &**hash),
        [
            "9369e3f3eec9581f",
            "42bc4f4a6540405a",
            "b9f9b68291a4f88b",
            "d951c3b795dd7801",
            "86efabf6745a655f",
            "6162a5ff5683ef3d",
            "452bd8233b4e60cb"
        ]
    );
}

#[test]
fn a_federated_object_is_not_recreated_without_its_template() {
    let copy = reported(json!({"kind": "FederatedService", "spec": {"placement": {"clusters": [{"name": "ohio"}]}}}));
    assert!(manifest(&copy).expect_err("a refusal").ends_with("FederatedService; apply its manifest there first"));
}
