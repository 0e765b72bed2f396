//! Routing properties reach the peer intact, and what it ignores or rejects costs nothing else.

use std::sync::Arc;

use mcdns_core::{
    dns::OwnerName,
    model::Timestamp,
    plan::{GuardOptions, ManagerId, PlanOptions},
};
use mcdns_publish::{PublishedZone, Scope, battery::RoutedRecords};
use serde_json::{Value, json};

use super::peer::{Manners, Peer};

/// Publishes the lines, checks that nothing is left to change, and returns why names are skipped.
async fn publish(peer: &Peer, types: &[&str], lines: &[&str]) -> Vec<String> {
    let (apex, manager): (OwnerName, ManagerId) =
        ("example.com".parse().expect("a name"), "prod".parse().expect("an ID"));
    let section = json!({"url": peer.url(), "types": types});
    let publisher = mcdns_webhook::publisher("other", std::slice::from_ref(&apex), &manager, &section);
    let records = RoutedRecords::of(&apex, lines).expect("records");
    let (_leading, leads) = tokio::sync::watch::channel(true);
    let (options, guard) = (PlanOptions::default(), GuardOptions::default());
    let mut zone = PublishedZone::new(publisher.expect("a publisher"), manager, apex, options, guard, Arc::new(leads));
    assert_eq!(zone.converge(&records, Scope::Zone, Timestamp(0)).await.error, None);
    let plan = zone.preview(&records, Timestamp(0)).await.expect("a plan");
    assert_eq!(plan.changes, []);
    plan.skipped.iter().map(|one| one.why.to_string()).collect()
}

fn addresses(peer: &Peer) -> Vec<Value> {
    let stored = peer.store().into_iter().filter(|one| one["recordType"] == "A");
    stored.map(|one| json!([one["setIdentifier"], one["targets"][0], one["providerSpecific"]])).collect()
}

#[tokio::test]
async fn set_identifiers_and_properties_reach_the_peer() {
    let peer = Peer::start(Manners::default()).await;
    let lines = [
        "app 60 A 192.0.2.1; blue aws/weight=100",
        "app 60 A 192.0.2.2; green aws/weight=0",
        "@ 60 A lb.test.; alias=true",
    ];
    assert_eq!(publish(&peer, &["A", "CNAME"], &lines).await, [""; 0]);
    let expected = [
        json!(["blue", "192.0.2.1", [{"name": "aws/weight", "value": "100"}]]),
        json!(["green", "192.0.2.2", [{"name": "aws/weight", "value": "0"}]]),
        json!([null, "lb.test", [{"name": "alias", "value": "true"}]]),
    ];
    assert_eq!(addresses(&peer), expected);
}

#[tokio::test]
async fn a_property_that_the_peer_drops_is_reported() {
    let peer = Peer::start(Manners { opinionated: true, ..Manners::default() }).await;
    let skipped = publish(&peer, &["A"], &["app 60 A 192.0.2.1; webhook/proxied=true"]).await;
    assert_eq!(skipped, ["cannot be published there: A: the peer ignores webhook/proxied"]);
    assert_eq!(addresses(&peer).len(), 1);
}

#[tokio::test]
async fn an_unsupported_rejected_or_unparsable_type_blocks_no_other() {
    let lines = ["www 60 A 192.0.2.1", "www 60 CAA 0 issue \"ca.example.net\""];
    for (types, why) in [(&["A"][..], "type CAA is not supported"), (&["A", "CAA"], "was rejected")] {
        let peer = Peer::start(Manners::default()).await;
        peer.put(json!({"dnsName": "www.example.com", "recordType": "SSHFP", "targets": ["unparsable"]}));
        let skipped = publish(&peer, types, &lines).await;
        assert!(matches!(&skipped[..], [one] if one.contains(why)), "{skipped:?}");
        assert_eq!(addresses(&peer), [json!([null, "192.0.2.1", null])]);
    }
}
