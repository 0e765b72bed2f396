//! Tests that an outage is distinguished from a refused record, with fakes of external-dns's Azure and Cloudflare
//! providers. Each uses one status code for both. Only a refused name may be *quarantined*: retried after a long delay.

use battery::Wishes;
use mcdns_model::Timestamp;
use mcdns_publish::{PublishedZone, Scope};
use rstest::rstest;
use serde_json::json;
use support::webhook::{Behaviour, Cloud, FakeProvider};

use super::failures::{publish_www, publisher, zone};

async fn start(cloud: Cloud) -> (FakeProvider, PublishedZone) {
    let provider = FakeProvider::start(Behaviour { cloud: Some(cloud), ..Behaviour::default() }).await;
    let zone = zone(publisher(&json!({"url": provider.url()})));
    (provider, zone)
}

fn two_names(record: &str) -> Wishes {
    let apex = "example.com".parse().expect("a name");
    Wishes::of(&apex, &[&format!("api 60 {record}"), &format!("www 60 {record}")]).expect("records")
}

/// The clock does not advance in this test, so a name that was wrongly quarantined would never be published.
#[rstest]
#[case::address("A 192.0.2.1", "A 192.0.2.2")]
#[case::cname("CNAME old.test.", "CNAME new.test.")]
#[tokio::test]
async fn a_failover_follows_an_outage_of_any_length(
    #[case] old: &str,
    #[case] new: &str,
    #[values(Cloud::Azure, Cloud::Cloudflare)] cloud: Cloud,
) {
    for outage in scale::sample((1..18).flat_map(|end| [0..end, 1..end])) {
        let (provider, mut zone) = start(cloud).await;
        zone.converge(&two_names(old), Scope::Zone, Timestamp(0)).await;
        provider.set_outage(outage.clone());
        let mut done = 0;
        while done < 2 {
            let has_recovered = provider.has_recovered();
            let step = zone.converge(&two_names(new), Scope::Zone, Timestamp(0)).await;
            done += step.done;
            assert!(zone.quarantine().is_empty(), "{outage:?}: {:?}", zone.quarantine());
            assert!(done == 2 || step.calls > 0 && !has_recovered, "{outage:?}: {step:?}");
        }
    }
}

#[tokio::test]
async fn an_outage_at_azure_is_reported() {
    let (provider, mut zone) = start(Cloud::Azure).await;
    provider.set_unavailable(true);
    let step = zone.converge(&two_names("A 192.0.2.1"), Scope::Zone, Timestamp(0)).await;
    assert_eq!(step.error.expect("an error").kind(), "unavailable");
}

#[rstest]
#[case::added("TXT a / \"v=spf1 -all\"")]
#[case::added_and_changed("TXT a / \"v=spf1 mx -all\"")]
#[tokio::test]
async fn a_second_txt_value_does_not_replace_the_first_at_azure(
    #[case] texts: &str,
    #[values("\"v=spf1 -all\"", "v=spf1 -all")] spf: &str,
) {
    let (provider, mut zone) = start(Cloud::Azure).await;
    publish_www(&mut zone, &provider, &["A 192.0.2.1", "TXT \"v=spf1 -all\""]).await;
    provider.put(json!({"dnsName": "www.example.com", "recordType": "TXT", "recordTTL": 60, "targets": [spf]}));
    for address in ["192.0.2.1", "192.0.2.2"] {
        for _ in 0..2 {
            assert_eq!(publish_www(&mut zone, &provider, &[&format!("A {address}"), texts]).await, [address, spf]);
        }
        assert!(zone.quarantine().values().any(|one| one.words.contains("one TXT value")), "{:?}", zone.quarantine());
    }
}

#[rstest]
#[case::address(Cloud::Cloudflare, "A 192.0.2.1", "A 192.0.2.2", "192.0.2.2", 3)]
#[case::cname(Cloud::Cloudflare, "CNAME old.test.", "CNAME new.test.", "new.test", 3)]
#[case::text(Cloud::Cloudflare, "TXT old", "TXT new", "\"new\"", 3)]
#[case::azure_address(Cloud::Azure, "A 192.0.2.1", "A 192.0.2.2", "192.0.2.2", 5)]
#[case::azure_cname(Cloud::Azure, "CNAME old.test.", "CNAME new.test.", "new.test", 3)]
#[tokio::test]
async fn a_retry_of_a_refused_name_takes_few_calls(
    #[case] cloud: Cloud,
    #[case] old: &str,
    #[case] new: &str,
    #[case] target: &str,
    #[case] calls_per_name: usize,
) {
    let (provider, mut zone) = start(cloud).await;
    zone.converge(&two_names(old), Scope::Zone, Timestamp(0)).await;
    let (before, wanted) = (provider.store(), two_names(new));
    provider.set_refused(target, true);
    for _ in 0..5 {
        zone.converge(&wanted, Scope::Zone, Timestamp(0)).await;
    }
    let (calls, later) = (provider.calls(), Timestamp(0).plus_seconds(3600));
    zone.converge(&wanted, Scope::Names(zone.due(later)), later).await;
    assert_eq!((provider.calls() - calls, zone.quarantine().len()), (2 * calls_per_name, 2));
    assert_eq!(provider.store(), before);

    provider.set_refused(target, false);
    assert_eq!(zone.converge(&wanted, Scope::Zone, later.plus_seconds(3600)).await.done, 2);
}
