//! Tests the lifecycle of managed health checks.

use std::{collections::BTreeSet, time::Duration};

use mcdns_model::Timestamp;
use mcdns_plan::to_text;
use mcdns_publish::Scope;
use rstest::rstest;
use serde_json::{Value, json};
use support::route53::{Fault, RecordSet, Routing};

use crate::{
    fixture::{
        APEX, Fixture, Writer,
        federation::{Federation, GLOBAL, policy},
        name,
    },
    policies::{THREE, limitations, managed, until},
};

const TIERS: &str = "check tiers=a+b weights=a:3+b:1+c:1";

fn federation() -> Federation {
    let federation = Federation::service(THREE);
    federation.set_policy(Some(policy(TIERS)));
    federation
}

/// The last octet of each checked address, with a `!` if the check lacks its tags.
fn checked(fixture: &Fixture) -> String {
    let checks = fixture.service.health_checks().into_values();
    let mut checks: Vec<String> = checks
        .map(|check| format!("{}{}", &check.config["IPAddress"][7..], if check.tags.len() == 3 { "" } else { "!" }))
        .collect();
    checks.sort();
    checks.join(" ")
}

fn file(name: &str, zone: &str) -> Value {
    let text = std::fs::read_to_string(format!("{}/../../deploy/aws/{name}", env!("CARGO_MANIFEST_DIR")));
    serde_json::from_str(&text.expect("a policy").replace("Z0123456789ABCDEFGHIJ", zone)).expect("JSON")
}

/// Applies the IAM policies in `deploy/aws`, without one action.
fn allow_all_but(fixture: &Fixture, action: &str) {
    let mut policy = file("route53-policy.json", &fixture.zone);
    let more = file("route53-health-checks-policy.json", &fixture.zone).to_string().replace(action, "Nothing");
    let more: Value = serde_json::from_str(&more).expect("JSON");
    policy["Statement"]
        .as_array_mut()
        .expect("statements")
        .extend(more["Statement"].as_array().cloned().expect("statements"));
    fixture.service.set_policy(&policy);
}

#[tokio::test]
async fn a_plan_shows_checks_and_helpers_and_creates_nothing() {
    let fixture = Fixture::new();
    let plan = fixture.writer(&managed()).zone.preview(&federation().source(), Timestamp(0)).await.expect("a plan");
    let text = to_text(&[plan]);
    let line = "+ 60 A [1/checked/a] 52.0.0.1 (aws/weight=3, mcdns/at=_mcdns-1, \
                mcdns/health-check=HTTP address=52.0.0.1 port=80 interval=10 threshold=3 path=/)";
    assert!(text.contains(line), "{text}");
    assert!(fixture.service.calls().keys().all(|action| action.starts_with("List")), "{:?}", fixture.service.calls());
}

#[tokio::test]
async fn checks_are_shared_tagged_and_removed_under_the_shipped_iam_policies() {
    let (fixture, federation) = (Fixture::new(), Federation::ingress(&["a.example.com", "b.example.com"], THREE));
    allow_all_but(&fixture, "no action");
    let mut writer = fixture.writer(&managed());
    for _ in 0..2 {
        federation.set_policy(Some(policy(TIERS)));
        writer.settle(&federation).await;
        assert_eq!(checked(&fixture), "1 2 3");
        let check = fixture.service.health_checks().into_values().next().expect("a check");
        assert_eq!(
            (&*check.config["FullyQualifiedDomainName"], &*check.tags["mcdns.io/manager"]),
            ("a.example.com", "prod")
        );

        let calls = fixture.service.log().len();
        fixture.writer(&managed()).settle(&federation).await;
        assert!(fixture.service.log()[calls..].iter().all(|call| call.action.starts_with("List")), "a restart writes");

        federation.set_policy(None);
        writer.settle(&federation).await;
        assert_eq!(checked(&fixture), "");
    }
    fixture.assert_no_gap(&["a.example.com.", "b.example.com."]);
}

#[rstest]
#[case::same_policy(Some(TIERS), "1 3 4")]
#[case::policy_removed(None, "")]
#[tokio::test]
async fn no_check_leaks_after_a_crash_at_any_call(#[case] afterwards: Option<&str>, #[case] expected: &str) {
    let mut crashed_in = BTreeSet::new();
    for call in 0.. {
        let (fixture, federation) = (Fixture::new(), federation());
        let before = fixture.service.log().len();
        // The call takes effect, and the process ends before it gets the response.
        fixture.service.fail_after("*", call, Fault::HangAfter);
        let process = async {
            let mut writer = fixture.writer(&managed());
            writer.settle(&federation).await;
            federation.set_clusters("b us-east-2 52.0.0.4");
            writer.settle(&federation).await;
        };
        tokio::select! {
            () = process => break,
            () = until(|| fixture.service.log().len() > before + call as usize) => {}
        }
        crashed_in.extend(fixture.service.log().pop().map(|call| call.action));
        fixture.service.clear_faults();
        federation.set_clusters("b us-east-2 52.0.0.4");
        federation.set_policy(afterwards.map(policy));
        fixture.writer(&managed()).settle(&federation).await;
        assert_eq!(checked(&fixture), expected, "after a crash in call {call}");
        fixture.assert_no_gap(&[GLOBAL]);
    }
    for action in ["CreateHealthCheck", "ChangeTagsForResource", "ChangeResourceRecordSets", "DeleteHealthCheck"] {
        assert!(crashed_in.contains(action), "{crashed_in:?}");
    }
}

#[tokio::test]
async fn a_lost_response_creates_no_duplicate_check() {
    let (fixture, federation) = (Fixture::new(), federation());
    fixture.service.fail("CreateHealthCheck", Fault::CutAfter, 1);
    let mut writer = fixture.writer(&managed());
    let step = writer.step(&federation.source(), Scope::Zone).await;
    assert!(step.again.is_empty() && step.error.is_none(), "{step:?}");
    assert_eq!(checked(&fixture), "1! 2! 3!");
}

#[tokio::test]
async fn a_check_outlives_the_change_that_releases_it() {
    let (fixture, federation) = (Fixture::new(), federation());
    let mut writer = fixture.writer(&managed());
    writer.settle(&federation).await;
    fixture.service.set_pending(Duration::MAX);
    federation.set_policy(None);
    writer.settle(&federation).await;
    assert_eq!(checked(&fixture), "1 2 3");
    fixture.service.settle();
    while writer.zone.maintain().await {}
    assert_eq!(checked(&fixture), "");
}

#[tokio::test]
async fn foreign_checks_and_checks_used_by_foreign_sets_are_kept() {
    let (fixture, federation) = (Fixture::new(), federation());
    fixture.service.create_zone(APEX, true, &[]);
    let section = |zone_type| json!({"managedHealthChecks": true, "zoneType": zone_type});
    let mut writer = fixture.writer(&section("public"));
    writer.settle(&federation).await;
    let borrowed = fixture.service.health_checks().into_keys().next().expect("a check");
    let set = RecordSet::new("theirs.example.com", "A", 60, &["52.0.0.1"]).routed("x", Routing::Weight(1));
    fixture.service.put_foreign(&fixture.zone, RecordSet { health_check: Some(borrowed), ..set });

    // The same manager in another hosted zone, and another manager in the same one.
    fixture.writer(&section("private")).settle(&federation).await;
    let other = Federation::ingress(&["www.example.com"], "a r 52.0.0.7; b r 52.0.0.8");
    other.set_policy(Some(policy("check")));
    let manager = "staging".parse().expect("a manager");
    let publisher = mcdns_route53::open("aws", &[], &manager, &fixture.section(&section("public")));
    Writer::new(publisher.expect("a publisher"), name(APEX)).settle(&other).await;
    assert_eq!(checked(&fixture), "1 1 2 2 3 3 7 8");

    federation.set_policy(None);
    writer.settle(&federation).await;
    assert_eq!(checked(&fixture), "1 1 2 3 7 8");
}

#[tokio::test]
async fn checks_that_somebody_deleted_or_disabled_are_replaced() {
    let (fixture, federation) = (Fixture::new(), federation());
    let mut writer = fixture.writer(&managed());
    writer.settle(&federation).await;
    fixture.service.edit_health_checks(|checks| {
        checks.pop_first();
        checks.values_mut().take(1).for_each(|check| drop(check.config.insert("Disabled".into(), "true".into())));
    });
    // The second comparison finds the disabled check unused.
    writer.settle(&federation).await;
    writer.settle(&federation).await;
    assert_eq!((checked(&fixture), fixture.global("52.0.0.1 52.0.0.2")), ("1 2 3".to_owned(), "3 100%".to_owned()));
}

#[tokio::test]
async fn turning_the_setting_off_removes_the_checks() {
    let (fixture, federation) = (Fixture::new(), federation());
    fixture.writer(&managed()).settle(&federation).await;
    fixture.writer(&json!({})).settle(&federation).await;
    assert_eq!((checked(&fixture), fixture.global("")), (String::new(), "1 75%, 2 25%".to_owned()));
    fixture.assert_no_gap(&[GLOBAL]);
}

#[rstest]
#[case::quota(2, "no action", "TooManyHealthChecks")]
#[case::create(200, "CreateHealthCheck", "route53:CreateHealthCheck")]
#[case::list(200, "ListHealthChecks", "route53:ListHealthChecks")]
#[tokio::test]
async fn without_checks_mcdns_fails_over_itself(#[case] quota: usize, #[case] denied: &str, #[case] reason: &str) {
    let (fixture, federation) = (Fixture::new(), federation());
    fixture.service.set_health_check_quota(quota);
    allow_all_but(&fixture, denied);
    let mut writer = fixture.writer(&managed());
    writer.settle(&federation).await;
    assert_eq!((checked(&fixture), fixture.global("")), (String::new(), "1 75%, 2 25%".to_owned()));
    assert!(limitations(&writer).contains(reason), "{}", limitations(&writer));

    let created = fixture.calls("CreateHealthCheck");
    federation.fail(&["52.0.0.1", "52.0.0.2"]);
    writer.settle(&federation).await;
    assert_eq!((fixture.global(""), fixture.calls("CreateHealthCheck")), ("3 100%".to_owned(), created));
}

#[tokio::test]
async fn a_failing_address_gets_no_new_check() {
    let (fixture, federation) = (Fixture::new(), federation());
    let mut writer = fixture.writer(&managed());
    writer.settle(&federation).await;
    federation.fail(&["52.0.0.1"]);
    assert_eq!(fixture.global("52.0.0.1"), "2 100%");
    fixture.service.edit_health_checks(|checks| checks.retain(|_, check| check.config["IPAddress"] != "52.0.0.1"));
    writer.settle(&federation).await;
    assert_eq!(fixture.initial_answers(GLOBAL, "A", "", "52.0.0.1"), "2 100%");

    federation.fail(&[]);
    writer.settle(&federation).await;
    assert_eq!(fixture.initial_answers(GLOBAL, "A", "", "52.0.0.1"), "1 75%, 2 25%", "a new check is healthy");
    assert_eq!(fixture.global("52.0.0.1"), "2 100%");
}
