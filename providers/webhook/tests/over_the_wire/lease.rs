//! The lease at a provider without conditional writes. The battery has the takeovers.

use mcdns_core::{dns::OwnerName, plan::ManagerId};
use mcdns_publish::battery::{TestSite, Wishes};
use serde_json::json;

use super::peer::{Manners, Peer};

fn apex() -> OwnerName {
    "example.com".parse().expect("a name")
}

fn site(peer: &Peer, name: &str, servers: &[&str]) -> TestSite {
    let manager: ManagerId = "prod".parse().expect("a manager");
    let publisher = mcdns_webhook::publisher("other", &[apex()], &manager, &json!({"url": peer.url()}));
    TestSite::new(publisher.expect("a publisher"), manager, apex(), name, servers)
}

fn www() -> Wishes {
    Wishes::of(&apex(), &["www.svc 60 A 192.0.2.1"]).expect("records")
}

#[tokio::test]
async fn the_lease_precedes_changes_and_is_not_renewed() {
    let peer = Peer::start(Manners::default()).await;
    let [mut a, mut b] = ["a", "b"].map(|name| site(&peer, name, &["a", "b"]));
    assert_eq!((site(&peer, "alone", &[]).run(700).await, b.run(700).await, peer.calls()), (true, false, 0));
    a.run(1).await;
    a.publish(&www()).await;
    a.run(20).await;
    let is_lease: Vec<_> = peer.log().iter().map(|body| body.to_string().contains("_mcdns-lease-")).collect();
    assert_eq!(is_lease, [true, true, false, true]);
    let calls = peer.calls();
    assert_eq!((a.run(700).await, peer.calls()), (true, calls));

    (b.view.is_coordinator, b.view.coordinator_term) = (true, 2);
    assert!(b.run(1).await && b.lease.status().behind.is_empty());
    assert!(a.zone.leadership().fence().expect("a fence").renew(None).await.is_err(), "it must confirm no drain");
    assert!(!a.run(700).await && a.lease.status().is_excluded);
}

#[tokio::test]
async fn a_provider_that_cannot_store_the_lease_is_published_to_with_caution() {
    for (filter, truncates, remedy) in [
        ("svc.example.com", false, "_mcdns-lease-6754af96.example.com; add it to the provider's domain filter"),
        ("example.com", true, "several TXT values"),
    ] {
        let peer = Peer::start(Manners::default()).await;
        peer.set_filter(json!({"include": [filter]}));
        peer.set_truncates(truncates);
        let mut a = site(&peer, "a", &["a", "b"]);
        assert_eq!((a.run(10).await, a.publish(&www()).await.done), (true, 1));
        assert!(a.lease.status().error.is_some_and(|error| error.to_string().contains(remedy)), "{:?}", a.lease);
        a.view.sites.get_mut("b").expect("a site").is_heard = false;
        assert!(a.run(130).await && a.lease.status().behind.contains("b") && a.lease.status().gap.is_some());
        peer.set_filter(json!({}));
        peer.set_truncates(false);
        assert!(a.run(60).await);
        let status = a.lease.status();
        assert_eq!((status.is_unstored, status.gap, status.error), (false, None, None));
    }
}
