//! Tests that records which cannot coexist with those they replace are first written to a temporary name.

use mcdns_publish::PublishedZone;
use rstest::rstest;
use serde_json::{Value, json};
use support::webhook::{Behaviour, FakeProvider, Fault};

use super::failures::{publish_www, publisher, zone};

/// The start of the temporary label, with the hashes of the owner ID `prod` and the name `www.example.com`.
const TRIAL: &str = "mcdns-trial-6754af96-57563462";

async fn start(behaviour: Behaviour, records: &[&str]) -> (FakeProvider, PublishedZone) {
    let provider = FakeProvider::start(behaviour).await;
    let mut zone = zone(publisher(&json!({"url": provider.url()})));
    publish_www(&mut zone, &provider, records).await;
    (provider, zone)
}

fn names(provider: &FakeProvider) -> Vec<Value> {
    provider.store().iter().map(|one| one["dnsName"].clone()).collect()
}

#[rstest]
#[case::cname(&["CNAME old.test."], &["CNAME new.test."], "new.test")]
#[case::to_cname(&["A 192.0.2.1", "AAAA 2001:db8::1"], &["CNAME new.test."], "new.test")]
#[case::from_cname(&["CNAME old.test."], &["A 192.0.2.2"], "192.0.2.2")]
#[case::text(&["TXT old"], &["TXT new"], "\"new\"")]
#[case::one_of_two_texts(&["TXT kept", "TXT old"], &["TXT kept", "TXT new"], "\"new\"")]
#[tokio::test]
async fn a_refused_replacement_never_touches_the_name(
    #[case] old: &[&str],
    #[case] new: &[&str],
    #[case] target: &str,
    #[values(false, true)] hides_errors: bool,
) {
    let (provider, mut first) =
        start(Behaviour { hides_errors, deletes_first: true, ..Behaviour::default() }, old).await;
    let before = provider.store();
    provider.set_refused(target, true);
    for _ in 0..2 {
        publish_www(&mut first, &provider, new).await;
    }
    assert_eq!(first.quarantine().len(), 1);
    assert_eq!(provider.store(), before);
    let later_calls = json!(provider.log()[1..]).to_string();
    assert!(!later_calls.contains("\"www.example.com\""), "the name was restored: {later_calls}");

    provider.set_refused(target, false);
    let mut second = zone(publisher(&json!({"url": provider.url()})));
    assert!(publish_www(&mut second, &provider, new).await.contains(&target.to_owned()));
    assert_eq!(provider.store().len(), 2, "one set and its ownership record");
}

#[tokio::test]
async fn a_refused_text_does_not_hold_up_the_addresses_of_its_name() {
    let (provider, mut zone) = start(Behaviour::default(), &["A 192.0.2.1", "TXT old"]).await;
    provider.set_refused("\"new\"", true);
    assert_eq!(publish_www(&mut zone, &provider, &["A 192.0.2.2", "TXT new"]).await, ["192.0.2.2", "\"old\""]);
}

#[tokio::test]
async fn a_provider_that_refuses_temporary_names_gets_the_replacement_at_once() {
    let (provider, mut zone) = start(Behaviour::default(), &["CNAME old.test."]).await;
    for role in ["new", "old"] {
        provider.set_refused(&format!("{TRIAL}-{role}.www.example.com"), true);
    }
    assert_eq!(publish_www(&mut zone, &provider, &["CNAME new.test."]).await, ["new.test"]);
    assert_eq!(provider.log().len(), 2, "the creation and the replacement");
}

#[rstest]
#[tokio::test]
async fn an_interrupted_trial_leaves_nothing_behind(
    #[values(Fault::Crash, Fault::Fails, Fault::Throttled)] fault: Fault,
) {
    for call in 0..8 {
        let (provider, mut first) = start(Behaviour::default(), &["CNAME old.test."]).await;
        let of_other_manager = "mcdns-trial-00000000-57563462-new.www.example.com";
        provider.put(json!({"dnsName": of_other_manager, "recordType": "CNAME", "targets": ["other.test"]}));
        let before = names(&provider);
        provider.fail(call, fault);
        assert_eq!(publish_www(&mut first, &provider, &["CNAME new.test."]).await.len(), 1, "call {call}");
        let mut second = zone(publisher(&json!({"url": provider.url()})));
        assert_eq!(publish_www(&mut second, &provider, &["CNAME third.test."]).await, ["third.test"], "call {call}");
        assert_eq!(names(&provider), before, "call {call}");
    }
}
