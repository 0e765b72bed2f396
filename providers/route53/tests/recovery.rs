//! Tests publishing while Route 53 accepts record changes, but no calls for health checks, tags or lists of hosted
//! zones. That is the case with accelerated recovery during an outage of us-east-1.

use std::{collections::BTreeSet, time::Duration};

use mcdns_publish::{PublishError, Scope};
use rstest::rstest;
use serde_json::{Value, json};
use support::route53::Fault;

use crate::{
    fixture::{
        APEX, Fixture, Writer, desired, fast_clock,
        federation::{Federation, GLOBAL, OHIO_LB, TOKYO_LB, policy},
        name,
    },
    policies::{THREE, limitations},
};

const TIERS: &str = "check tiers=a+b weights=a:3+b:1+c:1";

/// Publishes a name with managed checks, and then starts the outage. Returns the old writer, or a restarted one.
async fn outage(federation: &Federation, is_restarted: bool) -> (Fixture, Writer) {
    let fixture = Fixture::new();
    let section = json!({"managedHealthChecks": true, "zoneIds": [fixture.zone]});
    let mut writer = fixture.writer(&section);
    federation.set_policy(Some(policy(TIERS)));
    writer.settle(federation).await;
    fixture.service.accept_only_record_changes(true);
    if is_restarted {
        // Publishers share what they know about an account, so the old one must end first.
        drop(writer);
        writer = fixture.writer(&section);
    }
    (fixture, writer)
}

fn used_checks(fixture: &Fixture) -> BTreeSet<String> {
    fixture.service.records(&fixture.zone).into_iter().filter_map(|set| set.health_check).collect()
}

/// Lets everything that a publisher has cached about hosted zones expire.
async fn expire_cache() {
    tokio::time::pause();
    tokio::time::advance(Duration::from_hours(2)).await;
    tokio::time::resume();
}

#[rstest]
#[tokio::test]
async fn a_failover_is_published_and_sets_keep_their_checks(#[values(false, true)] is_restarted: bool) {
    let federation = Federation::service(THREE);
    let (fixture, mut writer) = outage(&federation, is_restarted).await;
    let checks = used_checks(&fixture);
    let batches = fixture.service.batches(&fixture.zone).len();
    writer.settle(&federation).await;
    assert_eq!(fixture.service.batches(&fixture.zone).len(), batches, "the outage alone changes nothing");
    assert!(!limitations(&writer).contains("cannot be listed"), "{}", limitations(&writer));

    federation.set_ready("a", 0);
    writer.settle(&federation).await;
    assert_eq!(fixture.global(""), "2 100%");
    assert_eq!(fixture.global("52.0.0.2"), "3 100%", "Route 53 still fails over by itself");
    assert!(used_checks(&fixture).is_subset(&checks));

    fixture.service.accept_only_record_changes(false);
    let batches = fixture.service.batches(&fixture.zone).len();
    writer.settle(&federation).await;
    assert_eq!(fixture.service.batches(&fixture.zone).len(), batches, "the recovery changes nothing");
    assert_eq!(fixture.service.health_checks().into_keys().collect::<BTreeSet<_>>(), used_checks(&fixture));
    fixture.assert_no_gap(&[GLOBAL]);
}

#[tokio::test]
async fn a_restarted_server_keeps_the_checks_of_aliases_in_both_families() {
    let federation = Federation::service(&format!("a us-east-2 {OHIO_LB}; b ap-northeast-1 {TOKYO_LB}"));
    let (fixture, mut writer) = outage(&federation, true).await;
    let records = fixture.service.records(&fixture.zone);
    writer.settle(&federation).await;
    assert_eq!(used_checks(&fixture).len(), 2);
    assert_eq!(fixture.service.records(&fixture.zone), records);
}

#[rstest]
#[case::running(false, false)]
#[case::running_after_a_read(false, true)]
#[case::restarted(true, true)]
#[tokio::test]
async fn mcdns_fails_over_a_name_whose_new_target_can_get_no_check(#[case] is_restarted: bool, #[case] reads: bool) {
    let federation = Federation::service(THREE);
    let (fixture, mut writer) = outage(&federation, is_restarted).await;
    federation.set_clusters("b us-east-2 52.0.0.4");
    federation.fail(&["52.0.0.1"]);
    let scope = if reads { Scope::Zone } else { Scope::Names([name(GLOBAL)].into()) };
    let step = writer.step(&federation.source(), scope).await;
    assert_eq!(step.error, None);
    assert_eq!(fixture.global(""), "4 100%");
    writer.settle(&federation).await;
    assert!(limitations(&writer).contains("health checks cannot be listed"), "{}", limitations(&writer));

    fixture.service.accept_only_record_changes(false);
    federation.fail(&[]);
    writer.settle(&federation).await;
    assert_eq!(fixture.global("52.0.0.4"), "1 100%");
    fixture.assert_no_gap(&[GLOBAL]);
}

#[rstest]
#[case::by_name(json!({}))]
#[case::by_tags(json!({"zoneTags": {"team": "dns"}}))]
#[tokio::test]
async fn the_hosted_zone_stays_until_the_zones_can_be_read_again(#[case] section: Value) {
    let mut fixture = Fixture::new();
    fixture.service.delete_zone(&fixture.zone);
    fixture.zone = fixture.service.create_zone(APEX, false, &[("team", "dns")]);
    let mut writer = fixture.writer(&section);
    writer.converge(&desired(&["www 60 A 192.0.2.1"])).await;
    fixture.service.create_zone(APEX, false, &[("team", "dns")]);
    fixture.service.accept_only_record_changes(true);
    expire_cache().await;
    let wanted = desired(&["www 60 A 192.0.2.2"]);
    writer.converge(&wanted).await;
    assert_eq!(fixture.lines(), ["www.example.com. A 192.0.2.2"]);

    fixture.service.accept_only_record_changes(false);
    let step = writer.step(&wanted, Scope::Zone).await;
    assert!(matches!(step.error, Some(PublishError::NoZone { .. })), "two zones match: {step:?}");
}

#[tokio::test]
async fn a_restarted_server_without_zone_ids_reports_the_outage() {
    let _clock = fast_clock();
    let fixture = Fixture::new();
    fixture.service.accept_only_record_changes(true);
    let step = fixture.writer(&json!({})).step(&desired(&["www 60 A 192.0.2.1"]), Scope::Zone).await;
    assert!(matches!(step.error, Some(PublishError::Unavailable { .. })), "{step:?}");
}

#[tokio::test]
async fn a_denied_list_of_hosted_zones_is_reported_despite_an_earlier_one() {
    let fixture = Fixture::new();
    let mut writer = fixture.writer(&json!({}));
    let wanted = desired(&["www 60 A 192.0.2.1"]);
    writer.converge(&wanted).await;
    expire_cache().await;
    fixture.service.fail("ListHostedZones", Fault::AccessDenied, 1);
    let step = writer.step(&wanted, Scope::Zone).await;
    assert!(matches!(step.error, Some(PublishError::Denied { .. })), "{step:?}");
}

#[tokio::test]
async fn a_change_does_not_wait_for_a_list_of_hosted_zones_that_gets_no_response() {
    let fixture = Fixture::new();
    let mut writer = fixture.writer(&json!({}));
    writer.converge(&desired(&["www 60 A 192.0.2.1"])).await;
    expire_cache().await;
    fixture.service.fail("ListHostedZones", Fault::Hang, 1);
    let publisher = writer.publisher.clone();
    let apex = name(APEX);
    let wanted = desired(&["www 60 A 192.0.2.2"]);
    tokio::select! {
        biased;
        _ = publisher.read(&apex) => {}
        _ = writer.change(&wanted, &["www.example.com"]) => {}
    }
    assert_eq!(fixture.lines(), ["www.example.com. A 192.0.2.2"]);
}
