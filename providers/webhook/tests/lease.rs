//! Tests the publishing lease at a provider without conditional writes. The conformance suite covers takeovers.
//!
//! At such a provider, the lease belongs to the linked site that is designated as *coordinator*.

use std::{collections::BTreeSet, net::IpAddr};

use battery::{TestSite, Wishes};
use mcdns_dns::OwnerName;
use mcdns_model::steering::{ClusterTarget, Target};
use mcdns_plan::ManagerId;
use mcdns_publish::{RoutedName, WantedSource};
use serde_json::json;
use support::webhook::{Behaviour, FakeProvider};

fn apex() -> OwnerName {
    "example.com".parse().expect("a name")
}

fn site(provider: &FakeProvider, name: &str, servers: &[&str]) -> TestSite {
    let manager: ManagerId = "prod".parse().expect("a manager");
    let publisher = mcdns_webhook::open("other", &[apex()], &manager, &json!({"url": provider.url()}));
    TestSite::new(publisher.expect("a publisher"), manager, apex(), name, servers)
}

fn www() -> Wishes {
    Wishes::of(&apex(), &["www.svc 60 A 192.0.2.1"]).expect("records")
}

#[tokio::test]
async fn the_lease_precedes_changes_and_is_not_renewed() {
    let provider = FakeProvider::start(Behaviour::default()).await;
    let [mut a, mut b] = ["a", "b"].map(|name| site(&provider, name, &["a", "b"]));
    assert_eq!((site(&provider, "alone", &[]).run(700).await, b.run(700).await, provider.calls()), (true, false, 0));
    a.run(1).await;
    a.publish(&www()).await;
    a.run(20).await;
    let is_lease: Vec<_> = provider.log().iter().map(|body| body.to_string().contains("_mcdns-lease-")).collect();
    assert_eq!(is_lease, [true, true, false, true]);
    let calls = provider.calls();
    assert_eq!((a.run(700).await, provider.calls()), (true, calls));

    (b.view.is_coordinator, b.view.coordinator_term) = (true, 2);
    assert!(b.run(1).await && b.lease.status().behind.is_empty());
    assert!(a.zone.leadership().fence().expect("a fence").renew(None).await.is_err(), "it must confirm no drain");
    assert!(!a.run(700).await && a.lease.status().is_excluded);
}

#[tokio::test]
async fn publishing_continues_with_an_error_if_the_provider_cannot_store_the_lease() {
    for (filter, truncates, remedy) in [
        ("svc.example.com", false, "_mcdns-lease-6754af96.example.com; add it to the provider's domain filter"),
        ("example.com", true, "several TXT values"),
    ] {
        let provider = FakeProvider::start(Behaviour::default()).await;
        provider.set_filter(json!({"include": [filter]}));
        provider.set_truncates(truncates);
        let mut a = site(&provider, "a", &["a", "b"]);
        assert_eq!((a.run(10).await, a.publish(&www()).await.done), (true, 1));
        assert!(a.lease.status().error.is_some_and(|error| error.to_string().contains(remedy)), "{:?}", a.lease);
        a.view.sites.get_mut("b").expect("a site").is_heard = false;
        assert!(a.run(130).await && a.lease.status().behind.contains("b") && a.lease.status().gap.is_some());
        provider.set_filter(json!({}));
        provider.set_truncates(false);
        assert!(a.run(60).await);
        let status = a.lease.status();
        assert_eq!((status.is_unstored, status.gap, status.error), (false, None, None));
        let moved = Wishes::of(&apex(), &["www.svc 60 A 192.0.2.2"]).expect("records");
        assert_eq!(a.publish(&moved).await.done, 1);
    }
}

/// One name of a workload, with its wanted and its failed addresses. Without wanted ones, the name is omitted.
struct Workload(&'static str, &'static str);

fn addresses(text: &str) -> impl Iterator<Item = IpAddr> {
    text.split_whitespace().map(|address| address.parse().expect("an address"))
}

impl WantedSource for Workload {
    fn names(&self, apex: &OwnerName, owners: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> {
        let (v6, v4): (Vec<_>, _) = self.0.split_whitespace().partition(|address| address.contains(':'));
        let families = [("A", v4), ("AAAA", v6)].into_iter().filter(|(_, data)| !data.is_empty());
        let lines: Vec<_> =
            families.map(|(family, data)| format!("www.svc 60 {family} {}", data.join(" / "))).collect();
        let mut names =
            Wishes::of(apex, &lines.iter().map(String::as_str).collect::<Vec<_>>()).ok()?.names(apex, owners)?;
        for name in &mut names {
            let target =
                |one| ClusterTarget { cluster: "c1".into(), target: Target::Address(one), addresses: [one].into() };
            name.wanted.targets = addresses(self.0).map(target).collect();
        }
        Some(names)
    }

    fn failed_targets(&self, _: &OwnerName) -> BTreeSet<Target> {
        addresses(self.1).map(Target::Address).collect()
    }

    fn withdrawn_names(&self, owners: &BTreeSet<OwnerName>) -> BTreeSet<OwnerName> {
        owners.clone()
    }
}

#[tokio::test]
async fn without_a_lease_a_replaced_coordinator_withdraws_only_failed_addresses() {
    let published = "192.0.2.1 192.0.2.2 2001:db8::2";
    for (wanted, failed, expected) in [
        ("192.0.2.1", "", published),
        ("192.0.2.3", "192.0.2.1", "192.0.2.2 2001:db8::2"),
        ("192.0.2.3", "192.0.2.1 192.0.2.2", "192.0.2.3 2001:db8::2"),
        ("", "192.0.2.1", "192.0.2.2 2001:db8::2"),
        ("", published, ""),
    ] {
        let provider = FakeProvider::start(Behaviour::default()).await;
        provider.set_filter(json!({"include": ["svc.example.com"]}));
        let [mut a, mut b] = ["a", "b"].map(|name| site(&provider, name, &["a", "b"]));
        (b.view.is_coordinator, b.view.coordinator_term) = (true, 2);
        assert_eq!((b.run(10).await, b.publish(&Workload(published, "")).await.done), (true, 1));
        a.view.sites.get_mut("b").expect("a site").is_heard = false;
        assert_eq!((a.run(10).await, a.publish(&Workload(wanted, failed)).await.error), (true, None));
        let step = b.publish(&Workload(expected, "")).await;
        assert_eq!((step.done, step.error), (0, None), "{wanted}; {failed}");
    }
}
