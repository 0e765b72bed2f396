//! What `plan` and `status` say about a hosted zone's quota, its SOA and missing permissions.

use rstest::rstest;
use serde_json::{Value, json};
use support::route53::{Fault, RecordSet};

use crate::{
    estimates::{Fixture, Targets},
    program::{Finished, Program, eventually, finish, run},
    traffic::parsed,
};

/// Repeats a command against the server until it prints all of `parts`.
fn until_printed(program: &Program, command: &str, parts: &[&str]) -> Finished {
    eventually(&format!("{command} prints {parts:?}"), || {
        let finished = run(&[command, "--admin", &program.admin.to_string()]);
        if parts.iter().all(|part| finished.stdout.contains(part)) { Ok(finished) } else { Err(finished.summary()) }
    })
}

fn publish(fixture: &Fixture, policy: &str, quota: usize) {
    let mut to = fixture.route53("aws", json!({"requestsPerSecond": 1000, "quotas": {"recordSets": quota}}));
    to["policy"] = policy.into();
    fixture.publish(&[to]);
}

fn planned_record_sets(fixture: &Fixture) -> usize {
    publish(fixture, "sync", 10_000);
    let mut plan = parsed(&fixture.finish(&["plan", "-o", "json"]));
    assert_eq!(plan["usage"][0]["negativeTtl"], 900);
    serde_json::from_value(plan["usage"][0]["recordSets"]["planned"].take()).expect("a count")
}

#[rstest]
#[case::addresses(Targets::DualStack, None)]
#[case::aliases(Targets::Aliases, None)]
#[case::nested(Targets::Aliases, Some(json!({"failover": {"tiers": [{"clusters": ["ohio-1"]}]}})))]
fn the_planned_record_sets_are_those_that_the_zone_gets(#[case] targets: Targets, #[case] policy: Option<Value>) {
    let fixture = Fixture::new(2, targets, policy.as_ref());
    fixture.service.put_foreign(&fixture.zone, RecordSet::new("other.example.com", "A", 60, &["192.0.2.1"]));
    let planned = planned_record_sets(&fixture);
    publish(&fixture, "sync", planned);
    let program = fixture.start();
    let summary = format!("{planned} of {planned} record sets, denials are cached for 900 s");
    for command in ["status", "plan"] {
        until_printed(&program, command, &[&summary, "needs 100% of its quota"]).expect_code(0);
    }
    assert_eq!(fixture.service.records(&fixture.zone).len(), planned);
}

#[rstest]
fn names_beyond_the_quota_are_an_error(#[values("dry-run", "sync")] policy: &str) {
    let fixture = Fixture::new(2, Targets::Ipv4, None);
    let quota = planned_record_sets(&fixture) - 4;
    fixture.service.set_quota(quota);
    publish(&fixture, policy, quota);
    let expected = ["needs 4 more than its quota", "other `levels` than global"];
    let plan = finish(&mut fixture.command(&["plan"])).expect_code(1).stdout;
    assert!(expected.iter().all(|part| plan.contains(part)), "{plan}");
    let program = fixture.start();
    until_printed(&program, "status", &expected).expect_code(1);
    if policy == "sync" {
        eventually("the team is told", || {
            let status = run(&["status", "--namespace", "shop", "--admin", &program.admin.to_string()]);
            if status.stdout.contains("error for namespace shop") { Ok(()) } else { Err(status.summary()) }
        });
    }
}

#[test]
fn denied_writes_are_shown_with_their_remedy() {
    let fixture = Fixture::new(1, Targets::Ipv4, None);
    fixture.service.fail("ChangeResourceRecordSets", Fault::AccessDenied, u32::MAX);
    publish(&fixture, "sync", 10_000);
    let plan = fixture.finish(&["plan"]).stdout;
    assert!(plan.contains("does not show whether the provider allows") && !plan.contains("token"), "{plan}");
    let program = fixture.start();
    for command in ["status", "plan"] {
        let finished = until_printed(&program, command, &["AccessDenied", "allow them to read and change the zone"]);
        assert!(!finished.expect_code(1).stdout.contains("would be sent"));
    }
}
