//! One cluster that is a member under two names.

use builders::{cluster, cluster_at};
use mcdns_engine::Input;
use mcdns_model::{ClusterFact, ConditionStatus, Observation, Resource, traffic::DrainPhase};
use rstest::rstest;

use super::{drain, federation};
use crate::federation::Federation;

const JOINED_TWICE: &str = "a us/us1: 10.0.0.1; b us/us1: 10.0.0.1; c eu/eu1: 10.0.0.3";

fn identified(name: &str, uid: Option<&str>, is_host: bool) -> Observation {
    let object = cluster_at(name, "us/us1", ConditionStatus::True).object.expect("an object");
    let Resource::Cluster(fact) = object.resource.clone() else { unreachable!() };
    cluster(name, ClusterFact { identity: uid.map(Into::into), is_host, ..*fact })
}

/// A federation in which the drain of `a` has had time to finish.
fn drained(clusters: &str, identities: Vec<Observation>) -> Federation {
    let mut federation = federation(clusters, Vec::new());
    federation.start_drain(drain("a"));
    federation.load(identities);
    federation.wait_until(1000);
    federation
}

#[rstest]
#[case::same_uid(Some("one"), false)]
#[case::both_are_the_host(None, true)]
fn a_drain_is_blocked_until_the_other_name_is_drained(#[case] uid: Option<&str>, #[case] is_host: bool) {
    let mut federation = drained(JOINED_TWICE, vec![identified("a", uid, is_host), identified("b", uid, is_host)]);
    assert_eq!((federation.drain_status("a").phase, federation.content("")), (DrainPhase::Blocked, "A 1 3".into()));
    assert!(federation.report().contains("a is the same cluster as b"), "{}", federation.report());
    federation.start_drain(drain("b"));
    federation.wait_until(2000);
    assert_eq!(["a", "b"].map(|name| federation.drain_status(name).phase), [DrainPhase::Drained; 2]);
    assert_eq!(federation.content(""), "A 3");
}

#[test]
fn a_cordon_of_the_other_name_lets_the_drain_finish() {
    let mut federation = drained(JOINED_TWICE, vec![identified("a", None, true), identified("b", None, true)]);
    federation.engine.step(Input::Cordon("b".into(), true), federation.now);
    federation.wait_until(2000);
    assert_eq!((federation.drain_status("a").phase, federation.content("")), (DrainPhase::Drained, "A 3".into()));
}

#[test]
fn a_restored_clone_keeps_its_traffic() {
    let identities = vec![identified("a", Some("one"), false), identified("b", Some("one"), false)];
    let mut federation = drained("a us/us1: 10.0.0.1; b us/us1: 10.0.0.2", identities);
    assert_eq!(federation.content(""), "A 2");
    federation.engine.step(Input::Cordon("a".into(), true), federation.now);
    assert_eq!(federation.content(""), "A 2");
}

#[test]
fn different_clusters_with_one_address_block_nothing() {
    let federation =
        drained(JOINED_TWICE, vec![identified("a", Some("one"), true), identified("b", Some("two"), false)]);
    assert_eq!(federation.drain_status("a").phase, DrainPhase::Drained);
}
