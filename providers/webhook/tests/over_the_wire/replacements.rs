//! Records that cannot exist beside their successors are tried at a temporary name first.

use mcdns_publish::PublishedZone;
use rstest::rstest;
use serde_json::{Value, json};

use super::{
    bad_peers::{publish_www, publisher, zone},
    peer::{Fault, Manners, Peer},
};

/// With the hashes of `prod` and `www.example.com`.
const TRIAL: &str = "mcdns-trial-6754af96-57563462";

async fn start(manners: Manners, records: &[&str]) -> (Peer, PublishedZone) {
    let peer = Peer::start(manners).await;
    let mut zone = zone(publisher(&json!({"url": peer.url()})));
    publish_www(&mut zone, &peer, records).await;
    (peer, zone)
}

fn names(peer: &Peer) -> Vec<Value> {
    peer.store().iter().map(|one| one["dnsName"].clone()).collect()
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
    #[values(false, true)] mute: bool,
) {
    let (peer, mut first) = start(Manners { mute, deletes_first: true, ..Manners::default() }, old).await;
    let before = peer.store();
    peer.poison(target, true);
    for _ in 0..2 {
        publish_www(&mut first, &peer, new).await;
    }
    assert_eq!(first.quarantine().len(), 1);
    assert_eq!(peer.store(), before);
    let later_calls = json!(peer.log()[1..]).to_string();
    assert!(!later_calls.contains("\"www.example.com\""), "the name was restored: {later_calls}");

    peer.poison(target, false);
    let mut second = zone(publisher(&json!({"url": peer.url()})));
    assert!(publish_www(&mut second, &peer, new).await.contains(&target.to_owned()));
    assert_eq!(peer.store().len(), 2, "one set and its ownership record");
}

#[tokio::test]
async fn a_refused_text_does_not_hold_up_the_addresses_of_its_name() {
    let (peer, mut zone) = start(Manners::default(), &["A 192.0.2.1", "TXT old"]).await;
    peer.poison("\"new\"", true);
    assert_eq!(publish_www(&mut zone, &peer, &["A 192.0.2.2", "TXT new"]).await, ["192.0.2.2", "\"old\""]);
}

#[tokio::test]
async fn a_peer_that_refuses_temporary_names_gets_the_replacement_at_once() {
    let (peer, mut zone) = start(Manners::default(), &["CNAME old.test."]).await;
    for role in ["new", "old"] {
        peer.poison(&format!("{TRIAL}-{role}.www.example.com"), true);
    }
    assert_eq!(publish_www(&mut zone, &peer, &["CNAME new.test."]).await, ["new.test"]);
    assert_eq!(peer.log().len(), 2, "the creation and the replacement");
}

#[rstest]
#[tokio::test]
async fn an_interrupted_trial_leaves_nothing_behind(
    #[values(Fault::Crash, Fault::Fails, Fault::Throttled)] fault: Fault,
) {
    for call in 0..8 {
        let (peer, mut first) = start(Manners::default(), &["CNAME old.test."]).await;
        let of_other_manager = "mcdns-trial-00000000-57563462-new.www.example.com";
        peer.put(json!({"dnsName": of_other_manager, "recordType": "CNAME", "targets": ["other.test"]}));
        let before = names(&peer);
        peer.fail(call, fault);
        assert_eq!(publish_www(&mut first, &peer, &["CNAME new.test."]).await.len(), 1, "call {call}");
        let mut second = zone(publisher(&json!({"url": peer.url()})));
        assert_eq!(publish_www(&mut second, &peer, &["CNAME third.test."]).await, ["third.test"], "call {call}");
        assert_eq!(names(&peer), before, "call {call}");
    }
}
