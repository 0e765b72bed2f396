//! Tests the conversion of the record sets that release 59efd2d3 wrote for client rules.

use std::sync::Arc;

use mcdns_model::Timestamp;
use mcdns_plan::{GuardOptions, PlanOptions};
use mcdns_publish::{PublishedZone, Scope};
use rstest::rstest;
use serde_json::{Value, json};
use support::route53::{AliasTarget, Query, RecordSet, Routing};
use tokio::sync::watch;

use crate::{
    client_rules::rules,
    fixture::{
        APEX, Fixture,
        federation::{Federation, OHIO_LB, policy},
        manager, name,
    },
};

const RELEASED: &str = include_str!("../../../tests/compatibility/59efd2d3/route53.json");
const HOST: &str = "www.example.com.";

/// Parses a set of `ListResourceRecordSets`.
fn parse_set(listed: &Value) -> RecordSet {
    let text = |value: &Value| value.as_str().expect("a string").to_owned();
    let routing = if let Some(weight) = listed["Weight"].as_u64() {
        Routing::Weight(weight.try_into().expect("a weight"))
    } else if let Some(region) = listed.get("Region") {
        Routing::Region(text(region))
    } else {
        let country = Some(text(&listed["GeoLocation"]["CountryCode"]));
        Routing::GeoLocation { continent: None, country, subdivision: None }
    };
    let records = listed["ResourceRecords"].as_array();
    RecordSet {
        name: text(&listed["Name"]),
        kind: text(&listed["Type"]),
        set_identifier: Some(text(&listed["SetIdentifier"])),
        routing: Some(routing),
        ttl: records.and(listed["TTL"].as_u64()).map(|ttl| ttl.try_into().expect("a TTL")),
        values: records.into_iter().flatten().map(|record| text(&record["Value"])).collect(),
        alias: listed.get("AliasTarget").map(|target| AliasTarget {
            zone_id: text(&target["HostedZoneId"]),
            name: text(&target["DNSName"]),
            evaluate_target_health: target["EvaluateTargetHealth"] == true,
        }),
        health_check: None,
    }
}

/// The answers in some countries for both address families, with the load balancer up and down.
fn answers(fixture: &Fixture, countries: &[&str]) -> Vec<String> {
    let mut answers = Vec::new();
    for country in countries {
        for kind in ["A", "AAAA"] {
            let query = Query { kind, location: [country, ""], ..Query::default() };
            answers.extend(["", OHIO_LB].map(|down| fixture.answers_to(query, HOST, down)));
        }
    }
    answers
}

#[rstest]
#[case("plain", "a us-east-2 52.0.0.1 2600::1; b us-east-2 52.0.0.2 2600::2; c eu-west-1 52.0.0.3 2600::3", "")]
#[case(
    "nested",
    &format!("a us-east-2 52.0.0.1; b us-east-2 52.0.0.2; c eu-west-1 {OHIO_LB}"),
    "near weights=a:3+b:1+c:1"
)]
#[tokio::test]
async fn released_sets_are_converted_in_one_request_with_the_same_answers(
    #[case] listing: &str,
    #[case] clusters: &str,
    #[case] spec: &str,
    #[values(false, true)] is_strict_rule_down: bool,
) {
    let fixture = Fixture::new();
    let released: Value = serde_json::from_str(&RELEASED.replace("ZONE", &fixture.zone)).expect("JSON");
    for set in released[listing].as_array().expect("a listing") {
        fixture.service.put_foreign(&fixture.zone, parse_set(set));
    }
    let federation = Federation::ingress(&["www.example.com"], clusters);
    federation.set_policy(Some(policy(spec)));
    federation.edit_policy(|policy| policy.client_rules = rules("stay DE FR > a b; leave JP > c").into());
    let mut countries = vec!["DE", "FR"];
    if is_strict_rule_down {
        federation.set_clusters("a us-east-2; b us-east-2");
    } else {
        countries.extend(["JP", "US"]);
    }
    let before = answers(&fixture, &countries);

    // This guard holds every loss.
    let guard = GuardOptions { percent: 0, from: 0, ..GuardOptions::default() };
    let (_leading, leads) = watch::channel(true);
    let publisher = fixture.publisher(&json!({}));
    let mut zone = PublishedZone::new(publisher, manager(), name(APEX), PlanOptions::default(), guard, Arc::new(leads));
    assert_eq!(zone.converge(&federation.source(), Scope::Zone, Timestamp(0)).await.done, 1);
    assert_eq!(answers(&fixture, &countries), before);

    fixture.writer(&json!({})).settle(&federation).await;
    assert_eq!(fixture.calls("ChangeResourceRecordSets"), 1);
    let lines = fixture.lines();
    assert!(lines.contains(&format!("{HOST} A [stay/r0/DE] ALIAS _mcdns-3000.{HOST}")), "{lines:#?}");
    assert_eq!(lines.len(), fixture.marks().len());
}
