//! Thresholds, settling, and which objects count.

use std::time::Duration;

use builders::{SYSTEM, cluster_at, domain, gone, host_object, ingress_record, node};
use mcdns_engine::{DeletionGuard, Input, Staged};
use mcdns_model::{
    ConditionStatus, DomainFact, EndpointFamily, ForeignRrset, ObjectKey, Observation, Resource, ResourceKind,
    Timestamp,
};
use proptest::prelude::*;
use rstest::rstest;

use super::{all_gone, checksum, federation, key_of};
use crate::federation::Federation;

pub(super) fn records(indexes: impl IntoIterator<Item = usize>) -> Vec<Observation> {
    let record = |index| ingress_record(&format!("web{index}"), &[&format!("web{index}.example.com")]);
    indexes.into_iter().map(record).collect()
}

/// Applies a batch at a time in milliseconds, after all deadlines before it. Returns how many RRsets are served.
pub(super) fn step(federation: &mut Federation, time: i64, batch: Vec<Observation>) -> usize {
    while let Some(due) = federation.engine.next_deadline().filter(|due| due.0 <= time) {
        federation.now = Some(due);
        federation.load(Vec::new());
    }
    federation.now = Some(Timestamp(time));
    federation.load(batch);
    federation.served().len()
}

fn is_held(federation: &Federation) -> bool {
    !federation.engine.guard().holds().is_empty()
}

fn endpoint(key: ObjectKey, owner: &str) -> Observation {
    let (record_type, targets) = ("A".to_owned(), vec!["192.0.2.1".to_owned()]);
    Observation::new(
        key,
        Resource::DnsEndpoint(vec![ForeignRrset { owner: owner.to_owned(), record_type, targets, ttl: 0 }.into()]),
    )
}

#[rstest]
#[case(12, 13, true)]
#[case(16, 20, true)]
#[case(15, 20, false)]
#[case(10, 10, true)]
#[case(9, 10, false)]
fn ten_objects_that_are_80_percent_of_a_kind_are_held(#[case] deleted: usize, #[case] of: usize, #[case] held: bool) {
    let expected = (held, if held { of } else { of - deleted });
    let (mut in_host, _) = federation(of);
    for (index, record) in (0..).zip(all_gone(&records(0..deleted))) {
        assert_eq!(step(&mut in_host, index * 999, vec![record]), of, "nothing goes while deletions follow");
    }
    let served = step(&mut in_host, 60_000, Vec::new());
    assert_eq!((is_held(&in_host), served), expected);

    let (mut in_member, ingresses) = federation(of);
    let served = step(&mut in_member, 0, all_gone(&ingresses[..deleted]));
    assert_eq!((is_held(&in_member), served), expected);
}

#[test]
fn a_deletion_settles_for_a_second_unless_no_hold_is_possible() {
    let (mut many, _) = federation(12);
    assert_eq!(step(&mut many, 0, all_gone(&records([0]))), 12);
    let conditions = many.engine.inspect().explain(&"web0.example.com".parse().unwrap()).record.unwrap().conditions;
    assert!(conditions.iter().any(|one| one.starts_with("Held=True Settling")), "{conditions:?}");
    assert_eq!([999, 1000].map(|time| step(&mut many, time, Vec::new())), [12, 11]);
    assert_eq!(step(&mut federation(9).0, 0, all_gone(&records([0]))), 8);
}

#[test]
fn a_slow_series_loses_only_its_first_deletion() {
    let (mut federation, _) = federation(12);
    let served: Vec<_> = (0..)
        .zip(all_gone(&records(0..12)))
        .map(|(index, one)| step(&mut federation, index * 9000, vec![one]))
        .collect();
    assert_eq!(served, [12, 11, 11, 11, 11, 11, 11, 11, 11, 11, 11, 11]);
    assert!(is_held(&federation));
}

#[test]
fn steady_turnover_is_neither_held_nor_delayed() {
    let (mut federation, _) = federation(12);
    for (time, index) in (0..).step_by(300).zip(0..100) {
        step(&mut federation, time, [all_gone(&records([index])), records([index + 12])].concat());
        assert!(federation.engine.inspect().record_ids().count() <= 12 + 5 && !is_held(&federation), "{index}");
    }
}

#[test]
fn no_deletion_waits_longer_than_five_minutes() {
    let (mut federation, _) = federation(100);
    for (time, index) in (0..310_000).step_by(5000).zip(0..) {
        step(&mut federation, time, all_gone(&records([index])));
    }
    assert_eq!(federation.served().len(), 100 - 61);
}

#[test]
fn settings_move_the_thresholds() {
    let guard = DeletionGuard { min_objects: 2, percent: 50, settle: Duration::from_secs(5), ..Default::default() };
    for (guard, size, served) in [(guard, 4, 4), (guard, 5, 3), (DeletionGuard { min_objects: 0, ..guard }, 2, 0)] {
        let (mut federation, _) = federation(size);
        federation.engine.stage(Staged::DeletionGuard(guard));
        step(&mut federation, 0, all_gone(&records([0])));
        step(&mut federation, 4000, all_gone(&records([1])));
        assert_eq!(step(&mut federation, 60_000, Vec::new()), served, "{guard:?} {size}");
    }
}

#[test]
fn ignored_domains_and_clusters_do_not_stand_in_for_the_real_one() {
    let elsewhere = |one: Observation| Observation { key: ObjectKey { namespace: "shop".into(), ..one.key }, ..one };
    let (real_domain, real_cluster) = (domain("galactic", "example.com").key, key_of("c1"));
    for (other, real) in [
        (elsewhere(domain("galactic", "example.com")), &real_domain),
        (domain("typo", "bad_name"), &real_domain),
        (domain("unused", "example.org"), &real_domain),
        (elsewhere(cluster_at("c1", "us/us1", ConditionStatus::True)), &real_cluster),
        (elsewhere(cluster_at("c2", "us/us1", ConditionStatus::True)), &real_cluster),
    ] {
        let (mut federation, _) = federation(12);
        let served = step(&mut federation, 0, vec![other.clone()]);
        step(&mut federation, 0, vec![gone(real.clone())]);
        assert_eq!((step(&mut federation, 60_000, Vec::new()), is_held(&federation)), (served, true), "{}", other.key);
        step(&mut federation, 60_000, vec![gone(other.key.clone())]);
        step(&mut federation, 120_000, Vec::new());
        assert!(is_held(&federation), "{}", other.key);
    }
}

#[test]
fn a_domain_may_go_if_another_serves_its_names() {
    let (mut federation, _) = federation(12);
    step(&mut federation, 0, vec![gone(domain("galactic", "example.com").key)]);
    assert!(is_held(&federation));
    assert_eq!(step(&mut federation, 5000, vec![domain("stellar", "example.com")]), 12);
    assert_eq!((is_held(&federation), federation.engine.inspect().domain_statuses().len()), (false, 1));
}

#[test]
fn refused_objects_do_not_dilute_the_share() {
    let (mut federation, _) = federation(12);
    let valid = |index| {
        endpoint(
            ObjectKey::host(ResourceKind::DnsEndpoint(EndpointFamily::KubeFed), "shop", &format!("e{index}")),
            "e.example.com",
        )
    };
    let invalid = |index| {
        endpoint(
            ObjectKey::host(ResourceKind::DnsEndpoint(EndpointFamily::KubeFed), "shop", &format!("x{index}")),
            "no..name",
        )
    };
    let endpoints: Vec<_> = (0..12).map(valid).collect();
    federation.load(endpoints.iter().cloned().chain((0..20).map(invalid)).collect());
    federation.load((0..20).map(|index| ingress_record(&format!("junk{index}"), &["no host"])).collect());
    federation.load(all_gone(&[records(0..12), endpoints].concat()));
    assert_eq!(federation.engine.guard().holds().len(), 2);
    let hints = federation.engine.inspect().explain(&"e.example.com".parse().unwrap()).hints;
    assert!(hints.iter().any(|hint| hint.contains("12 DNSEndpoint objects")), "{hints:?}");
}

#[test]
fn a_domain_in_another_namespace_releases_nothing() {
    let (mut federation, _) = federation(12);
    federation.load(all_gone(&records(0..12)));
    let fact = DomainFact { release: Some(checksum(&federation)), ..DomainFact::default() };
    federation.load(vec![host_object(ResourceKind::Domain, "shop", "mine", Resource::Domain(fact.into()))]);
    assert_eq!(federation.served().len(), 12);
}

#[test]
fn most_clusters_are_held_for_their_records_and_most_nodes_are_not() {
    let (mut federation, _) = federation(12);
    let clusters: Vec<_> =
        ["c1", "c2", "c3", "c4", "c5"].map(|name| cluster_at(name, "us/us1", ConditionStatus::True)).into();
    let nodes: Vec<_> = (0..5).map(|index| node("c1", &format!("n{index}"), "us", "us1")).collect();
    federation.load([clusters.clone(), nodes.clone()].concat());
    federation.load(all_gone(&nodes[..4]));
    assert!(!is_held(&federation));
    federation.load(all_gone(&clusters[..4]));
    assert!(is_held(&federation));
}

#[test]
fn deletions_through_the_webhook_take_effect_at_once() {
    let local = |index: usize| {
        ObjectKey::host(ResourceKind::DnsEndpoint(EndpointFamily::Webhook), "", &format!("n{index}.example.com"))
    };
    let in_host = |index: usize| {
        ObjectKey::host(ResourceKind::DnsEndpoint(EndpointFamily::KubeFed), SYSTEM, &format!("webhook-n{index}"))
    };
    for key in [local, in_host] {
        let (mut federation, _) = federation(0);
        let names: Vec<_> = (0..12).map(|index| endpoint(key(index), &format!("n{index}.example.com"))).collect();
        assert_eq!(step(&mut federation, 0, names.clone()), 12);
        assert_eq!(step(&mut federation, 0, all_gone(&names[..1])), 11);
        assert_eq!(step(&mut federation, 0, all_gone(&names[1..])), 0);
    }
}

#[test]
fn a_hold_in_a_member_is_explained_and_released_by_checksum() {
    let (mut federation, ingresses) = federation(12);
    federation.load(all_gone(&ingresses));
    let checksum = federation.engine.guard().holds()[0].checksum.clone();
    let conditions =
        federation.engine.inspect().explain(&"web0.example.com".parse().unwrap()).record.unwrap().conditions;
    assert!(conditions.iter().any(|one| one.ends_with(&format!("`mcdns release {checksum}`"))), "{conditions:?}");
    assert_eq!(federation.engine.step(Input::Release("0"), None).changes, []);
    assert_eq!(federation.engine.step(Input::Release(&checksum), None).changes.len(), 12);
    assert_eq!(federation.engine.step(Input::Release(&checksum), None).changes, []);
}

#[test]
fn a_stored_hold_of_version_1_keeps_its_checksum_and_its_format() {
    let keys: std::collections::BTreeSet<_> = records(0..12).into_iter().map(|one| one.key).collect();
    let hold = serde_json::json!({"scope": "Host", "kind": "IngressRecord", "keys": keys,
        "checksum": "3ab34f48d1f5b96e", "reason": "many"});
    let stored = serde_json::json!({"first_unready": {}, "holds": {"held": [hold], "used": ["a"]}, "localities": {}});
    let mut federation = Federation::default();
    federation.engine.remember(serde_json::from_value(stored.clone()).unwrap());
    step(&mut federation, 0, records(0..12));
    step(&mut federation, 1000, all_gone(&records(0..12)));
    assert_eq!(serde_json::to_value(federation.engine.memory()).unwrap(), stored);
    assert_eq!(federation.engine.step(Input::Release("3ab34f48d1f5b96e"), None).accepted.len(), 12);
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: scale::cases(64), failure_persistence: None, ..ProptestConfig::default()
    })]

    /// However deletions are batched and spaced, no name comes back, and each record ends up held or removed.
    #[test]
    fn answers_never_flap(size in 8..24usize, batches in prop::collection::vec((1..8usize, 0..12_000i64), 1..12)) {
        let (mut federation, _) = federation(size);
        let (mut deleted, mut time, mut before) = (0, 0, size);
        for (count, pause) in batches.into_iter().chain([(0, 600_000)]) {
            let next = size.min(deleted + count);
            time += pause;
            let served = step(&mut federation, time, all_gone(&records(deleted..next)));
            prop_assert!(served <= before);
            (deleted, before) = (next, served);
        }
        prop_assert_eq!(before, size - deleted + federation.engine.guard().held_record_ids().len());
    }
}
