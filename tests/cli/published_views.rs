//! Two views in a private and a public hosted zone of the same name.
//!
//! The addresses are not loopback, so no policy here has a health check.

use std::collections::BTreeSet;

use rstest::rstest;
use serde_json::{Value, json};

use crate::{
    estimates::{Fixture, Targets},
    program::{finish, replace, run, until_equal},
    traffic::parsed,
};

const OHIO: &str = "ohio-1-0.us-east-2.elb.amazonaws.com";
const TOKYO: &str = "tokyo-1-0.us-east-2.elb.amazonaws.com";

impl Fixture {
    /// Returns the fixture and its private zone. Ohio's load balancer is internal, and Tokyo's public.
    fn with_views(policy: Option<&Value>, prefers_cname: bool) -> (Self, String) {
        let fixture = Self::new(1, Targets::Aliases, policy);
        let private = fixture.service.create_zone("example.com", true, &[]);
        let section = |kind| json!({"zoneType": kind, "preferCname": prefers_cname, "requestsPerSecond": 1000});
        fixture.publish_views(section("private"), section("public"));
        fixture.resolve(&["52.0.2.1"]);
        (fixture, private)
    }

    fn publish_views(&self, internal: Value, public: Value) {
        let views = json!([{"name": "internal", "clients": ["10.0.0.0/8"], "addresses": ["10.0.0.0/8", "fd00::/8"]},
            {"name": "public", "addresses": ["public"]}]);
        let mut to = [self.route53("vpc", internal), self.route53("world", public)];
        (to[0]["view"], to[1]["view"]) = ("internal".into(), "public".into());
        self.publish_with(&json!({"views": views}), &to);
    }

    fn resolve(&self, tokyo: &[&str]) {
        let lines: Vec<_> = tokyo.iter().map(|address| format!("{address} {TOKYO}\n")).collect();
        replace(&self.federation.join("hosts"), &format!("10.0.1.1 {OHIO}\n{}", lines.concat()));
    }

    /// The load balancers that any name of the service leads to.
    fn targets(&self, zone: &str) -> BTreeSet<String> {
        let sets = self.service.records(zone).into_iter().filter(|set| set.kind != "TXT" && set.name.contains("s0."));
        let all = sets.flat_map(|set| set.values.into_iter().chain(set.alias.map(|alias| alias.name)));
        all.map(|one| one.trim_end_matches('.').to_owned()).filter(|one| !one.ends_with("example.com")).collect()
    }

    #[track_caller]
    fn until_targets(&self, zone: &str, expected: &[&str]) {
        until_equal(zone, &expected.iter().map(ToString::to_string).collect(), || self.targets(zone));
    }
}

#[rstest]
#[case::alias(None, false)]
#[case::cname(None, true)]
#[case::routed(Some(json!({"weights": {"clusters": {"ohio-1": 3, "tokyo-1": 1}}})), false)]
fn a_host_name_is_published_only_while_all_its_addresses_are_in_the_view(
    #[case] policy: Option<Value>,
    #[case] prefers_cname: bool,
) {
    let (fixture, private) = Fixture::with_views(policy.as_ref(), prefers_cname);
    let _program = fixture.start();
    fixture.until_targets(&private, &[OHIO]);
    fixture.until_targets(&fixture.zone, &[TOKYO]);

    // No public answer changes.
    fixture.resolve(&["52.0.2.1", "fd00::2"]);
    fixture.until_targets(&fixture.zone, &["52.0.2.1"]);
    until_equal("the private address", &true, || fixture.targets(&private).contains("fd00::2"));
    for (zone, foreign) in [(&private, &[TOKYO, "52.0."][..]), (&fixture.zone, &[OHIO, "10.0.", "fd00:"])] {
        let written = format!("{:?}", fixture.service.batches(zone));
        assert!(!foreign.iter().any(|one| written.contains(one)), "{written}");
    }
}

#[test]
fn a_drain_waits_only_for_the_publishers_whose_view_has_the_record() {
    let (fixture, private) = Fixture::with_views(Some(&json!({"ttl": 1})), false);
    // An alias would add its TTL of a minute, so both load balancers have addresses outside the internal view.
    let hosts = format!("10.0.1.1 {OHIO}\n172.16.0.1 {OHIO}\n10.0.2.1 {TOKYO}\n172.16.0.2 {TOKYO}\n");
    replace(&fixture.federation.join("hosts"), &hosts);
    fixture.service.delete_zone(&fixture.zone);
    let program = fixture.start();
    fixture.until_targets(&private, &["10.0.1.1", "10.0.2.1"]);
    let admin = program.admin.to_string();
    run(&["drain", "ohio-1", "--record", "s0", "--over", "1s", "--wait", "--admin", &admin]).expect_code(0);
    assert_eq!(fixture.targets(&private), ["10.0.2.1".to_owned()].into());
}

#[test]
fn plans_and_estimates_are_those_of_the_views() {
    let (fixture, _) = Fixture::with_views(None, false);
    let text = fixture.finish(&["plan", "--to", "vpc"]).stdout;
    assert!(
        text.starts_with("vpc (view internal) example.com.: ") && text.contains(OHIO) && !text.contains(TOKYO),
        "{text}"
    );
    let report = parsed(&fixture.finish(&["plan", "-o", "json"]));
    assert_eq!(report["views"], json!({"vpc": "internal", "world": "public"}));
    assert_eq!(report["plans"][0]["publisher"], "vpc");

    fixture.resolve(&["52.0.2.1", "10.0.2.1"]);
    assert_eq!(fixture.estimate(&["simulate", "--fail-cluster", "ohio-1"])["publishers"], json!(["vpc"]));
}

#[rstest]
#[case(json!({}), json!({"zoneType": "public"}), true)]
#[case(json!({"zoneIds": ["Z1"]}), json!({"zoneIds": ["Z1", "Z2"]}), true)]
#[case(json!({"zoneIds": ["Z1"]}), json!({"zoneIds": ["Z2"]}), false)]
fn two_views_cannot_go_to_one_hosted_zone(#[case] internal: Value, #[case] public: Value, #[case] is_refused: bool) {
    let (fixture, _) = Fixture::with_views(None, false);
    fixture.publish_views(internal, public);
    let finished = finish(&mut fixture.command(&["plan"]));
    assert_eq!(finished.summary().contains("has another view"), is_refused, "{}", finished.summary());
}
