//! The objects that `unlink` recreates from a report, and the DNSEndpoints of records at other sites.

use mcdns_control::copies::manifest;
use mcdns_engine::{Engine, Options, Setup};
use mcdns_model::{
    Resource,
    site::config::{Content, SiteCopy, Stamp},
};
use mcdns_sources::{objects::RESOURCES, read_listed};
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
    let copy = SiteCopy { stamp: Stamp { hash: content.hash(), version: 7, lost_to: None, schema: None }, content };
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
fn readiness_is_copied_and_changes_the_hash_only_if_it_is_set() {
    let copy = |readiness: &Value| {
        let spec = json!({"targetRefs": [{"kind": "Service", "name": "web"}], "readiness": readiness});
        reported(json!({"kind": "TrafficPolicy", "spec": spec}))
    };
    let empty = copy(&json!({}));
    assert_eq!(manifest(&empty).expect("a manifest")["spec"].get("readiness"), None);
    for readiness in [json!({"minEndpoints": 10}), json!({"whenNone": "Keep"}), json!({"whenNone": "Deny"})] {
        let copy = copy(&readiness);
        assert_eq!(manifest(&copy).expect("a manifest")["spec"]["readiness"], readiness);
        assert_ne!(copy.stamp.hash, empty.stamp.hash);
    }
}

#[test]
fn a_federated_object_is_not_recreated_without_its_template() {
    let copy = reported(json!({"kind": "FederatedService", "spec": {"placement": {"clusters": [{"name": "ohio"}]}}}));
    assert!(manifest(&copy).expect_err("a refusal").ends_with("FederatedService; apply its manifest there first"));
}

#[test]
fn a_dnsendpoint_with_the_name_for_a_remote_record_is_served_unless_it_has_the_label() {
    let system = Options::default().system_namespace;
    for name in ["mcdns.servicednsrecord.shop.web", "mcdns.ingressdnsrecord.shop.web"] {
        for (labels, is_served) in [(json!({}), true), (json!({"mcdns.io/remote-record": "true"}), false)] {
            let entry = json!({"dnsName": "a.example.com", "recordType": "A", "targets": ["192.0.2.1"]});
            let mut engine = Engine::new(Setup::default());
            for object in [
                json!({"kind": "Domain", "metadata": {"namespace": system, "name": "d"}, "domain": "example.com"}),
                json!({"kind": "DNSEndpoint", "metadata": {"namespace": system, "name": name, "labels": labels},
                    "spec": {"endpoints": [entry]}}),
            ] {
                let row = RESOURCES.iter().find(|row| object["kind"] == row.kind_name()).expect("a known kind");
                let observations = read_listed(&object.to_string(), row).expect("an object").0;
                assert!(observations.iter().all(|one| one.key.is_shared(&system)));
                engine.step(&observations, None);
            }
            let verdict = engine.inspect().explain(&"a.example.com".parse().expect("a name")).verdict;
            assert_eq!(verdict.contains(name), is_served, "{verdict}");
        }
    }
}
