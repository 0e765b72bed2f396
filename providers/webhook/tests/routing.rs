//! Tests that routing properties reach the provider intact, and that ignored or rejected data blocks no other record.

use std::sync::Arc;

use battery::RoutedRecords;
use mcdns_dns::OwnerName;
use mcdns_model::Timestamp;
use mcdns_plan::{GuardOptions, ManagerId, PlanOptions};
use mcdns_publish::{PublishedZone, Scope};
use serde_json::{Value, json};
use support::webhook::{Behaviour, FakeProvider};

/// Publishes the lines, checks that nothing is left to change, and returns why names are skipped or adapted.
async fn publish(provider: &FakeProvider, types: &[&str], lines: &[&str]) -> Vec<String> {
    let (apex, manager): (OwnerName, ManagerId) =
        ("example.com".parse().expect("a name"), "prod".parse().expect("an ID"));
    let section = json!({"url": provider.url(), "types": types});
    let publisher = mcdns_webhook::open("other", std::slice::from_ref(&apex), &manager, &section);
    let records = RoutedRecords::of(&apex, lines).expect("records");
    let (_leading, leads) = tokio::sync::watch::channel(true);
    let (options, guard) = (PlanOptions::default(), GuardOptions::default());
    let mut zone = PublishedZone::new(publisher.expect("a publisher"), manager, apex, options, guard, Arc::new(leads));
    assert_eq!(zone.converge(&records, Scope::Zone, Timestamp(0)).await.error, None);
    let plan = zone.preview(&records, Timestamp(0)).await.expect("a plan");
    assert_eq!(plan.changes, []);
    let notices = zone.notices().into_iter().map(|notice| notice.message);
    plan.skipped.iter().map(|one| one.why.to_string()).chain(notices).collect()
}

fn addresses(provider: &FakeProvider) -> Vec<Value> {
    let stored = provider.store().into_iter().filter(|one| one["recordType"] == "A");
    stored.map(|one| json!([one["setIdentifier"], one["targets"][0], one["providerSpecific"]])).collect()
}

#[tokio::test]
async fn set_identifiers_and_properties_reach_the_provider() {
    let provider = FakeProvider::start(Behaviour::default()).await;
    let lines = [
        "app 60 A 192.0.2.1; blue aws/weight=100",
        "app 60 A 192.0.2.2; green aws/weight=0",
        "@ 60 A lb.test.; alias=true",
    ];
    assert_eq!(publish(&provider, &["A", "CNAME"], &lines).await, [""; 0]);
    let expected = [
        json!(["blue", "192.0.2.1", [{"name": "aws/weight", "value": "100"}]]),
        json!(["green", "192.0.2.2", [{"name": "aws/weight", "value": "0"}]]),
        json!([null, "lb.test", [{"name": "alias", "value": "true"}]]),
    ];
    assert_eq!(addresses(&provider), expected);
}

#[tokio::test]
async fn a_property_that_the_provider_drops_is_reported() {
    let provider = FakeProvider::start(Behaviour { adjusts: true, ..Behaviour::default() }).await;
    let skipped = publish(&provider, &["A"], &["app 60 A 192.0.2.1; webhook/proxied=true"]).await;
    let expected = "app.example.com is published, but not as written: A: the peer ignores webhook/proxied";
    assert_eq!(skipped, [format!("example.com at other: {expected}")]);
    assert_eq!(addresses(&provider).len(), 1);
}

#[tokio::test]
async fn an_unsupported_rejected_or_unparsable_type_blocks_no_other() {
    let lines = ["www 60 A 192.0.2.1", "www 60 CAA 0 issue \"ca.example.net\""];
    for (types, why) in [(&["A"][..], "type CAA is not supported"), (&["A", "CAA"], "was rejected")] {
        let provider = FakeProvider::start(Behaviour::default()).await;
        provider.put(json!({"dnsName": "www.example.com", "recordType": "SSHFP", "targets": ["unparsable"]}));
        let skipped = publish(&provider, types, &lines).await;
        assert!(matches!(&skipped[..], [one] if one.contains(why)), "{skipped:?}");
        assert_eq!(addresses(&provider), [json!([null, "192.0.2.1", null])]);
    }
}
