//! The life of managed health checks.

use std::{collections::BTreeSet, time::Duration};

use mcdns_core::{model::Timestamp, plan::to_text};
use mcdns_publish::Scope;
use rstest::rstest;
use serde_json::{Value, json};
use support::route53::{Fault, RecordSet, Routing};

use crate::{
    common::{
        APEX, Place, Writer,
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
fn checked(place: &Place) -> String {
    let checks = place.service.health_checks().into_values();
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

/// The IAM policies on file, without one action.
fn allow_all_but(place: &Place, action: &str) {
    let mut policy = file("route53-policy.json", &place.zone);
    let more = file("route53-health-checks-policy.json", &place.zone).to_string().replace(action, "Nothing");
    let more: Value = serde_json::from_str(&more).expect("JSON");
    policy["Statement"]
        .as_array_mut()
        .expect("statements")
        .extend(more["Statement"].as_array().cloned().expect("statements"));
    place.service.set_policy(&policy);
}

#[tokio::test]
async fn a_plan_shows_checks_and_helpers_and_creates_nothing() {
    let place = Place::new();
    let plan = place.writer(&managed()).zone.preview(&federation().source(), Timestamp(0)).await.expect("a plan");
    let text = to_text(&[plan]);
    let line = "+ 180 A [1/checked/a] 52.0.0.1 (aws/weight=3, mcdns/at=_mcdns-1, \
                mcdns/health-check=HTTP address=52.0.0.1 port=80 interval=10 threshold=3 path=/)";
    assert!(text.contains(line), "{text}");
    assert!(place.service.calls().keys().all(|action| action.starts_with("List")), "{:?}", place.service.calls());
}

#[tokio::test]
async fn checks_are_shared_tagged_and_removed_with_the_policies_on_file() {
    let (place, federation) = (Place::new(), Federation::ingress(&["a.example.com", "b.example.com"], THREE));
    allow_all_but(&place, "no action");
    let mut writer = place.writer(&managed());
    for _ in 0..2 {
        federation.set_policy(Some(policy(TIERS)));
        writer.settle(&federation).await;
        assert_eq!(checked(&place), "1 2 3");
        let check = place.service.health_checks().into_values().next().expect("a check");
        assert_eq!(
            (&*check.config["FullyQualifiedDomainName"], &*check.tags["mcdns.io/manager"]),
            ("a.example.com", "prod")
        );

        let calls = place.service.log().len();
        place.writer(&managed()).settle(&federation).await;
        assert!(place.service.log()[calls..].iter().all(|call| call.action.starts_with("List")), "a restart writes");

        federation.set_policy(None);
        writer.settle(&federation).await;
        assert_eq!(checked(&place), "");
    }
    place.assert_no_gap(&["a.example.com.", "b.example.com."]);
}

#[rstest]
#[case::same_policy(Some(TIERS), "1 3 4")]
#[case::policy_removed(None, "")]
#[tokio::test]
async fn no_check_leaks_after_a_crash_at_any_call(#[case] afterwards: Option<&str>, #[case] expected: &str) {
    let mut crashed_in = BTreeSet::new();
    for call in 0.. {
        let (place, federation) = (Place::new(), federation());
        let before = place.service.log().len();
        // The call takes effect, and the process ends before it gets the answer.
        place.service.fail_after("*", call, Fault::HangAfter);
        let process = async {
            let mut writer = place.writer(&managed());
            writer.settle(&federation).await;
            federation.set_clusters("b us-east-2 52.0.0.4");
            writer.settle(&federation).await;
        };
        tokio::select! {
            () = process => break,
            () = until(|| place.service.log().len() > before + call as usize) => {}
        }
        crashed_in.extend(place.service.log().pop().map(|call| call.action));
        place.service.mend();
        federation.set_clusters("b us-east-2 52.0.0.4");
        federation.set_policy(afterwards.map(policy));
        place.writer(&managed()).settle(&federation).await;
        assert_eq!(checked(&place), expected, "after a crash in call {call}");
        place.assert_no_gap(&[GLOBAL]);
    }
    for action in ["CreateHealthCheck", "ChangeTagsForResource", "ChangeResourceRecordSets", "DeleteHealthCheck"] {
        assert!(crashed_in.contains(action), "{crashed_in:?}");
    }
}

#[tokio::test]
async fn lost_answers_create_no_second_check() {
    let (place, federation) = (Place::new(), federation());
    place.service.fail("CreateHealthCheck", Fault::CutAfter, 1);
    let mut writer = place.writer(&managed());
    let step = writer.step(&federation.source(), Scope::Zone).await;
    assert!(step.again.is_empty() && step.error.is_none(), "{step:?}");
    assert_eq!(checked(&place), "1! 2! 3!");
}

#[tokio::test]
async fn a_check_outlives_the_change_that_releases_it() {
    let (place, federation) = (Place::new(), federation());
    let mut writer = place.writer(&managed());
    writer.settle(&federation).await;
    place.service.set_pending(Duration::MAX);
    federation.set_policy(None);
    writer.settle(&federation).await;
    assert_eq!(checked(&place), "1 2 3");
    place.service.settle();
    while writer.zone.maintain().await {}
    assert_eq!(checked(&place), "");
}

#[tokio::test]
async fn checks_of_others_and_those_that_others_use_stay() {
    let (place, federation) = (Place::new(), federation());
    place.service.create_zone(APEX, true, &[]);
    let section = |zone_type| json!({"managedHealthChecks": true, "zoneType": zone_type});
    let mut writer = place.writer(&section("public"));
    writer.settle(&federation).await;
    let borrowed = place.service.health_checks().into_keys().next().expect("a check");
    let set = RecordSet::new("theirs.example.com", "A", 60, &["52.0.0.1"]).routed("x", Routing::Weight(1));
    place.service.put_foreign(&place.zone, RecordSet { health_check: Some(borrowed), ..set });

    // The same manager in another hosted zone, and another manager in the same one.
    place.writer(&section("private")).settle(&federation).await;
    let other = Federation::ingress(&["www.example.com"], "a r 52.0.0.7; b r 52.0.0.8");
    other.set_policy(Some(policy("check")));
    let manager = "staging".parse().expect("a manager");
    let publisher = mcdns_route53::publisher("aws", &[], &manager, &place.section(&section("public")));
    Writer::new(publisher.expect("a publisher"), name(APEX)).settle(&other).await;
    assert_eq!(checked(&place), "1 1 2 2 3 3 7 8");

    federation.set_policy(None);
    writer.settle(&federation).await;
    assert_eq!(checked(&place), "1 1 2 3 7 8");
}

#[tokio::test]
async fn checks_that_somebody_deleted_or_disabled_are_replaced() {
    let (place, federation) = (Place::new(), federation());
    let mut writer = place.writer(&managed());
    writer.settle(&federation).await;
    place.service.edit_health_checks(|checks| {
        checks.pop_first();
        checks.values_mut().take(1).for_each(|check| drop(check.config.insert("Disabled".into(), "true".into())));
    });
    // The second comparison finds the disabled check unused.
    writer.settle(&federation).await;
    writer.settle(&federation).await;
    assert_eq!((checked(&place), place.global("52.0.0.1 52.0.0.2")), ("1 2 3".to_owned(), "3 100%".to_owned()));
}

#[tokio::test]
async fn turning_the_setting_off_removes_the_checks() {
    let (place, federation) = (Place::new(), federation());
    place.writer(&managed()).settle(&federation).await;
    place.writer(&json!({})).settle(&federation).await;
    assert_eq!((checked(&place), place.global("")), (String::new(), "1 75%, 2 25%".to_owned()));
    place.assert_no_gap(&[GLOBAL]);
}

#[rstest]
#[case::quota(2, "no action", "TooManyHealthChecks")]
#[case::create(200, "CreateHealthCheck", "route53:CreateHealthCheck")]
#[case::list(200, "ListHealthChecks", "route53:ListHealthChecks")]
#[tokio::test]
async fn without_checks_mcdns_fails_over_itself(#[case] quota: usize, #[case] denied: &str, #[case] reason: &str) {
    let (place, federation) = (Place::new(), federation());
    place.service.set_health_check_quota(quota);
    allow_all_but(&place, denied);
    let mut writer = place.writer(&managed());
    writer.settle(&federation).await;
    assert_eq!((checked(&place), place.global("")), (String::new(), "1 75%, 2 25%".to_owned()));
    assert!(limitations(&writer).contains(reason), "{}", limitations(&writer));

    let created = place.calls("CreateHealthCheck");
    federation.fail(&["52.0.0.1", "52.0.0.2"]);
    writer.settle(&federation).await;
    assert_eq!((place.global(""), place.calls("CreateHealthCheck")), ("3 100%".to_owned(), created));
}

#[tokio::test]
async fn a_failing_address_gets_no_new_check() {
    let (place, federation) = (Place::new(), federation());
    let mut writer = place.writer(&managed());
    writer.settle(&federation).await;
    federation.fail(&["52.0.0.1"]);
    assert_eq!(place.global("52.0.0.1"), "2 100%");
    place.service.edit_health_checks(|checks| checks.retain(|_, check| check.config["IPAddress"] != "52.0.0.1"));
    writer.settle(&federation).await;
    assert_eq!(place.answers_at_once(GLOBAL, "A", "", "52.0.0.1"), "2 100%");

    federation.fail(&[]);
    writer.settle(&federation).await;
    assert_eq!(place.answers_at_once(GLOBAL, "A", "", "52.0.0.1"), "1 75%, 2 25%", "a new check is healthy");
    assert_eq!(place.global("52.0.0.1"), "2 100%");
}
