//! Tests names behind Cloudflare's proxy, which are adjusted to have no TTL and listed with TTL 1.

use std::sync::Arc;

use battery::Wishes;
use mcdns_dns::OwnerName;
use mcdns_model::Timestamp;
use mcdns_plan::{GuardOptions, PlanOptions, to_text};
use mcdns_publish::{PublishedZone, Scope};
use rstest::rstest;
use serde_json::json;
use support::webhook::{Behaviour, Cloud, FakeProvider};

use super::failures::publisher;

const NOW: Timestamp = Timestamp(0);

fn apex() -> OwnerName {
    "example.com".parse().expect("a name")
}

async fn start(is_proxied: bool) -> (FakeProvider, PublishedZone) {
    let behaviour = Behaviour { cloud: Some(Cloud::Cloudflare), proxied: Some(is_proxied), ..Behaviour::default() };
    let provider = FakeProvider::start(behaviour).await;
    let section = json!({"url": provider.url(), "ownership": {"formerOwners": ["old"]}});
    let manager = "prod".parse().expect("an ID");
    let leads = Arc::new(tokio::sync::watch::channel(true).1);
    let zone = PublishedZone::new(
        publisher(&section),
        manager,
        apex(),
        PlanOptions::default(),
        GuardOptions::default(),
        leads,
    );
    (provider, zone)
}

#[rstest]
#[case::address(&["www 60 A 192.0.2.1"], &["www 60 A 192.0.2.2"])]
#[case::cname(&["www 60 CNAME old.test."], &["www 60 CNAME new.test."])]
#[case::end_of_a_fallback(
    &["web.shop.f.svc 60 A 192.0.2.1", "web.shop.f.svc.us 60 CNAME web.shop.f.svc.example.com."],
    &["web.shop.f.svc 60 A 192.0.2.2", "web.shop.f.svc.us 60 A 192.0.2.2"]
)]
#[tokio::test]
async fn a_proxied_name_is_written_only_when_it_changes(#[case] old: &[&str], #[case] new: &[&str]) {
    let (_provider, mut zone) = start(true).await;
    let old = Wishes::of(&apex(), old).expect("records");
    let created = zone.converge(&old, Scope::Zone, NOW).await;
    assert_eq!(created.done, new.len(), "{created:?}");
    assert_eq!(zone.preview(&old, NOW).await.expect("a plan").changes, []);

    // This change is planned from the records as they were written, without a TTL.
    let names = new.iter().map(|line| format!("{}.example.com", line.split(' ').next().expect("a label")));
    let names = names.map(|name| name.parse().expect("a name")).collect();
    let new = Wishes::of(&apex(), new).expect("records");
    let changed = zone.converge(&new, Scope::Names(names), NOW).await;
    assert_eq!(changed.done, created.done, "{changed:?}");
    assert_eq!(zone.converge(&new, Scope::Zone, NOW).await.done, 0);
}

#[rstest]
#[tokio::test]
async fn a_takeover_is_held_unless_it_keeps_the_proxy(#[values(false, true)] keeps_proxy: bool) {
    let (provider, mut zone) = start(keeps_proxy).await;
    let record = json!({"dnsName": "www.example.com", "recordType": "A", "recordTTL": 1, "targets": ["192.0.2.1"],
        "providerSpecific": [{"name": "cloudflare/proxied", "value": "true"}]});
    provider.put(record.clone());
    provider.put(json!({"dnsName": "a-www.example.com", "recordType": "TXT", "recordTTL": 1,
        "targets": ["\"heritage=external-dns,external-dns/owner=old\""]}));
    let wanted = Wishes::of(&apex(), &["www 60 A 192.0.2.1"]).expect("records");

    assert_eq!(zone.converge(&wanted, Scope::Zone, NOW).await.done, usize::from(keeps_proxy));
    assert!(provider.store().contains(&record));
    let plan = to_text(&[zone.preview(&wanted, NOW).await.expect("a plan")]);
    for part in ["held: ", "- 1 A 192.0.2.1 (cloudflare/proxied=true)", "+ 60 A 192.0.2.1 (cloudflare/proxied=false)"] {
        assert_eq!(plan.contains(part), !keeps_proxy, "{plan}");
    }
}
