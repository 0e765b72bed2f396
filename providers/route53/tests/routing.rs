//! Tests external-dns routing properties, takeovers of existing records and names below delegations, and that an
//! invalid record type does not block the other types of its name.

use std::sync::Arc;

use battery::RoutedRecords;
use mcdns_model::Timestamp;
use mcdns_plan::{GuardOptions, Plan, PlanOptions};
use mcdns_publish::{PublishedZone, Scope};
use rstest::rstest;
use serde_json::json;
use support::route53::{RecordSet, Routing};

use crate::fixture::{APEX, Fixture, Writer, desired, line, manager, name};

const FORMER: &str = "\"heritage=external-dns,external-dns/owner=default\"";

/// Publishes the lines, and returns the next plan, which must have no changes.
async fn publish(writer: &mut Writer, lines: &[&str]) -> Plan {
    let records = RoutedRecords::of(&name(APEX), lines).expect("records");
    let step = writer.step(&records, Scope::Zone).await;
    assert!(step.error.is_none() && step.again.is_empty(), "{step:?}");
    assert!(writer.zone.quarantine().is_empty(), "{:?}", writer.zone.quarantine());
    let plan = writer.zone.preview(&records, Timestamp(0)).await.expect("a plan");
    assert_eq!(plan.changes, []);
    plan
}

fn skipped(plan: &Plan) -> String {
    plan.skipped.iter().map(|one| format!("{}: {}", one.owner, one.why)).collect::<Vec<_>>().join("\n")
}

fn routing(fixture: &Fixture) -> Vec<Routing> {
    let records = fixture.service.records(&fixture.zone).into_iter();
    records.filter(|set| set.kind == "A").filter_map(|set| set.routing).collect()
}

fn put_blue_green(fixture: &Fixture, marker: Option<&str>) {
    for (identifier, address, weight) in [("blue", "192.0.2.1", 100), ("green", "192.0.2.2", 0)] {
        let sets = [Some(("app.example.com", "A", address)), marker.map(|text| ("a-app.example.com", "TXT", text))];
        for (owner, kind, value) in sets.into_iter().flatten() {
            let set = RecordSet::new(owner, kind, 60, &[value]).routed(identifier, Routing::Weight(weight));
            fixture.service.put_foreign(&fixture.zone, set);
        }
    }
}

#[tokio::test]
async fn every_routing_policy_reaches_route_53_and_replaces_the_one_before() {
    let fixture = Fixture::new();
    fixture.service.add_health_check("b6c1");
    let mut writer = fixture.writer(&json!({}));
    let text = |text: &str| Some(text.to_owned());
    let near = |region, bias| Routing::GeoProximity { region, local_zone_group: None, coordinates: None, bias };
    for (first, second, expected) in [
        ("aws/weight=100", "aws/weight=00", [Routing::Weight(100), Routing::Weight(0)]),
        (
            "aws/failover=PRIMARY aws/health-check-id=b6c1",
            "aws/failover=secondary",
            ["PRIMARY", "SECONDARY"].map(|role| Routing::Failover(role.to_owned())),
        ),
        (
            "aws/region=us-east-2",
            "aws/region=eu-west-1",
            ["us-east-2", "eu-west-1"].map(|region| Routing::Region(region.to_owned())),
        ),
        ("aws/multi-value-answer=", "aws/multi-value-answer=true", [Routing::MultiValue, Routing::MultiValue]),
        (
            "aws/geolocation-continent-code=EU",
            "aws/geolocation-country-code=US aws/geolocation-subdivision-code=CA",
            [
                Routing::GeoLocation { continent: text("EU"), country: None, subdivision: None },
                Routing::GeoLocation { continent: None, country: text("US"), subdivision: text("CA") },
            ],
        ),
        (
            "aws/geoproximity-region=us-east-1",
            "aws/geoproximity-region=eu-west-1 aws/geoproximity-bias=-5",
            [near(text("us-east-1"), 0), near(text("eu-west-1"), -5)],
        ),
    ] {
        let lines = [&*format!("app 60 A 192.0.2.1; a {first}"), &*format!("app 60 A 192.0.2.2; b {second}")];
        assert_eq!(skipped(&publish(&mut writer, &lines).await), "");
        assert_eq!(routing(&fixture), expected);
    }
    publish(&mut writer, &[]).await;
    assert!(fixture.lines().is_empty() && fixture.marks().is_empty());
}

#[rstest]
#[case::apex(&["@ 60 CNAME a.us-east-2.elb.amazonaws.com.;", "@ 60 MX 1 mx.test."], &["A ALIAS", "AAAA ALIAS", "MX 1"])]
#[case::written_as_a(&["www 60 A a.us-east-2.elb.amazonaws.com.; alias=true"], &["A ALIAS"])]
#[case::one_family(&["www 60 CNAME a.us-east-2.elb.amazonaws.com.; alias=AAAA"], &["AAAA ALIAS"])]
#[case::declined(&["www 60 CNAME a.us-east-2.elb.amazonaws.com.; alias=false"], &["CNAME a.us"])]
#[case::same_zone(&["a 60 A 192.0.2.1", "www 60 A a.example.com.; alias=true"], &["A 192.0.2.1", "A ALIAS a.ex"])]
#[case::mixed_targets(
    &["www 60 CNAME a.us-east-2.elb.amazonaws.com.; a aws/weight=1", "www 60 CNAME b.test.; b aws/weight=0"],
    &["CNAME [a] a.us", "CNAME [b] b.test"]
)]
#[case::failover_without_a_health_check(
    &[
        "www 60 A a.us-east-2.elb.amazonaws.com.; a alias=true aws/failover=PRIMARY",
        "www 60 A b.us-east-2.elb.amazonaws.com.; b alias=true aws/failover=SECONDARY",
    ],
    &["A [a] ALIAS a.us", "A [b] ALIAS b.us"]
)]
#[tokio::test]
async fn aliases_are_published_as_written(#[case] lines: &[&str], #[case] expected: &[&str]) {
    let fixture = Fixture::new();
    assert_eq!(skipped(&publish(&mut fixture.writer(&json!({})), lines).await), "");
    let found = fixture.lines();
    let matches = found.iter().zip(expected).all(|(line, part)| line.contains(&format!(". {part}")));
    assert!(matches && found.len() == expected.len(), "{found:?}");
}

#[rstest]
#[case("green aws/weight=256", "aws/weight is `256`; write 0 to 255")]
#[case("green aws/region=eu-west-1", "mix weighted and latency routing")]
#[case("green aws/weight=1 aws/failover=PRIMARY", "both weighted and failover")]
#[case("blue aws/weight=1", "the same setIdentifier have different properties")]
#[case("", "others have none")]
#[tokio::test]
async fn an_invalid_entry_leaves_its_type_unchanged_and_the_others_published(#[case] green: &str, #[case] why: &str) {
    let fixture = Fixture::new();
    let mut writer = fixture.writer(&json!({}));
    let blue = "app 60 A 192.0.2.1; blue aws/weight=100";
    publish(&mut writer, &[blue, "app 60 A 192.0.2.2; green aws/weight=0"]).await;
    let plan = publish(&mut writer, &[blue, &format!("app 60 A 192.0.2.3; {green}"), "app 60 TXT new"]).await;
    assert!(skipped(&plan).contains(why), "{}", skipped(&plan));
    let expected = ["A [blue] 192.0.2.1", "A [green] 192.0.2.2", "TXT \"new\""];
    assert_eq!(fixture.lines(), expected.map(|line| format!("app.example.com. {line}")));
}

#[rstest]
#[case("aws/wieght=1", "aws/wieght has no effect")]
#[case("blue", "setIdentifier has no effect")]
#[tokio::test]
async fn ignored_properties_are_reported_without_skipping_the_name(#[case] routing: &str, #[case] why: &str) {
    let fixture = Fixture::new();
    let mut writer = fixture.writer(&json!({}));
    let plan = publish(&mut writer, &[&format!("app 60 A 192.0.2.1; {routing}")]).await;
    let notice = writer.zone.notices()[0].to_string();
    assert!(notice.contains("app.example.com is published, but") && notice.contains(why), "{notice}");
    assert_eq!(plan.skipped, []);
    assert_eq!(fixture.lines(), ["app.example.com. A 192.0.2.1"]);
}

#[rstest]
#[case::primary(&["A 192.0.2.1; a aws/failover=PRIMARY"], "set aws/health-check-id")]
#[case::primary_alias(
    &["CNAME a.us-east-2.elb.amazonaws.com.; a aws/failover=PRIMARY aws/evaluate-target-health=false"],
    "aws/evaluate-target-health: true"
)]
#[case::default_continent(&["A 192.0.2.1; a aws/geolocation-continent-code=*"], "write `*` as the country code")]
#[case::default_in_words(&["A 192.0.2.1; a aws/geolocation-country-code=Default"], "for the default location, write `*`")]
#[case::lower_case(&["A 192.0.2.1; a aws/geolocation-country-code=de"], "is `de`; write `DE`")]
#[case::not_iso(&["A 192.0.2.1; a aws/geolocation-country-code=UK"], "write `GB`")]
#[case::unlocated(&["A 192.0.2.1; a aws/geolocation-country-code=EH"], "write their continent")]
#[case::prefecture(
    &["A 192.0.2.1; a aws/geolocation-country-code=JP aws/geolocation-subdivision-code=JP-13"],
    "only the country codes `US` and `UA`"
)]
#[case::whole_code(&["A 192.0.2.1; a aws/geolocation-country-code=US aws/geolocation-subdivision-code=US-CA"], "write `CA`")]
#[case::no_country(&["A 192.0.2.1; a aws/geolocation-subdivision-code=CA"], "only the country codes")]
#[case::decimals(&["A 192.0.2.1; a aws/geoproximity-coordinates=50.110,8.68"], "at most two decimals")]
#[case::latitude(&["A 192.0.2.1; a aws/geoproximity-coordinates=91,8"], "a latitude and a longitude")]
#[case::two_places(&["A 192.0.2.1; a aws/geoproximity-coordinates=1,1 aws/geoproximity-region=us-east-1"], "choose one")]
#[case::one_place(
    &["A 192.0.2.1; a aws/geoproximity-region=us-east-1", "A 192.0.2.2; b aws/geoproximity-region=us-east-1 aws/geoproximity-bias=5"],
    "in both the sets `a` and `b`"
)]
#[case::private_zone(&["A 192.0.2.1; a aws/cidr-collection-id=c aws/cidr-location=*"], "a private hosted zone cannot")]
#[case::multivalue_alias(&["CNAME a.us-east-2.elb.amazonaws.com.; a aws/multi-value-answer=true"], "use weights")]
#[tokio::test]
async fn what_route_53_would_refuse_is_an_error_before_sending(#[case] entries: &[&str], #[case] help: &str) {
    let fixture = Fixture::with_zone(true);
    let mut writer = fixture.writer(&json!({}));
    let lines: Vec<_> = entries.iter().map(|entry| format!("app 60 {entry}")).collect();
    publish(&mut writer, &lines.iter().map(String::as_str).collect::<Vec<_>>()).await;
    let notice = writer.zone.notices()[0].to_string();
    assert!(notice.contains("error[") && notice.contains(help), "{notice}");
    assert_eq!(fixture.calls("ChangeResourceRecordSets"), 0);
}

#[tokio::test]
async fn every_country_of_route_53_is_accepted() {
    let lines: Vec<_> = support::route53::countries()
        .map(|code| format!("{code} 60 A 192.0.2.1; a aws/geolocation-country-code={code}"))
        .collect();
    let fixture = Fixture::new();
    publish(&mut fixture.writer(&json!({})), &lines.iter().map(String::as_str).collect::<Vec<_>>()).await;
    assert_eq!(fixture.lines().len(), lines.len());
}

#[rstest]
#[tokio::test]
async fn both_codes_of_crimea_and_sevastopol_are_accepted(#[values("11", "20", "40", "43")] code: &str) {
    let entry =
        format!("app 60 A 192.0.2.1; a aws/geolocation-country-code=UA aws/geolocation-subdivision-code={code}");
    let fixture = Fixture::new();
    publish(&mut fixture.writer(&json!({})), &[&entry]).await;
    assert_eq!(fixture.lines(), ["app.example.com. A [a] 192.0.2.1"]);
}

#[rstest]
#[case::in_the_hosted_zone("ON", 1)]
#[case::nowhere("QC", 0)]
#[tokio::test]
async fn a_location_of_the_hosted_zone_need_not_be_in_the_built_in_list(#[case] code: &str, #[case] changes: usize) {
    let fixture = Fixture::new();
    let ontario = Routing::GeoLocation { continent: None, country: Some("CA".into()), subdivision: Some("ON".into()) };
    let existing = RecordSet::new("other.example.com", "A", 60, &["192.0.2.9"]).routed("a", ontario);
    fixture.service.put_foreign(&fixture.zone, existing);
    let entry =
        format!("app 60 A 192.0.2.1; a aws/geolocation-country-code=CA aws/geolocation-subdivision-code={code}");
    let records = RoutedRecords::of(&name(APEX), &[&entry]).expect("records");
    let plan = fixture.writer(&json!({})).zone.preview(&records, Timestamp(0)).await.expect("a plan");
    assert_eq!(plan.changes.len(), changes, "{}", skipped(&plan));
}

#[rstest]
#[case::multivalue(
    &["app 60 A 192.0.2.1; a aws/multi-value-answer=", "app 60 A 192.0.2.2; a aws/multi-value-answer="],
    &["A [a/192.0.2.1] 192.0.2.1", "A [a/192.0.2.2] 192.0.2.2"]
)]
#[case::check(&["app 60 A 192.0.2.1; aws/health-check-id=b6c1"], &["A [all] 192.0.2.1"])]
#[case::empty_value(&["app 60 A 192.0.2.1; a aws/weight=1 aws/region="], &["A [a] 192.0.2.1"])]
#[case::alias_to_one_family(&["app 60 CNAME origin.example.com.; alias=true"], &["A ALIAS origin.example.com."])]
#[tokio::test]
async fn entries_get_a_form_that_route_53_accepts(#[case] lines: &[&str], #[case] expected: &[&str]) {
    let fixture = Fixture::new();
    fixture.service.add_health_check("b6c1");
    fixture.service.put_foreign(&fixture.zone, RecordSet::new("origin.example.com", "A", 60, &["192.0.2.9"]));
    assert_eq!(skipped(&publish(&mut fixture.writer(&json!({})), lines).await), "");
    let found = fixture.lines();
    assert_eq!(found.iter().filter_map(|line| line.strip_prefix("app.example.com. ")).collect::<Vec<_>>(), expected);
}

#[tokio::test]
async fn a_type_that_route_53_rejects_blocks_no_other() {
    let fixture = Fixture::new();
    let lines = ["app 60 A 192.0.2.1; a aws/weight=1 aws/health-check-id=missing", "app 60 TXT new"];
    let mut writer = fixture.writer(&json!({}));
    writer.step(&RoutedRecords::of(&name(APEX), &lines).expect("records"), Scope::Zone).await;
    assert!(writer.zone.quarantine()[&name("app.example.com")].words.contains("health check"));
    assert_eq!(fixture.lines(), ["app.example.com. TXT \"new\""]);
}

#[tokio::test]
async fn an_existing_set_that_cannot_be_parsed_blocks_no_other_type() {
    let fixture = Fixture::new();
    fixture.service.put_foreign(&fixture.zone, RecordSet::new("www.example.com", "HTTPS", 60, &["1 . future=1"]));
    assert_eq!(skipped(&publish(&mut fixture.writer(&json!({})), &["www 60 A 192.0.2.1"]).await), "");
    assert_eq!(fixture.lines(), ["www.example.com. A 192.0.2.1", "www.example.com. HTTPS 1 . future=1"]);
}

#[tokio::test]
async fn every_type_of_route_53_is_published() {
    let fixture = Fixture::new();
    let digest = "ab".repeat(32);
    let lines = [
        "@ 60 A 192.0.2.1",
        "@ 60 CAA 0 issue \"ca.example.net\"",
        "@ 60 HTTPS 1 . alpn=h2,h3",
        "@ 60 SPF \"v=spf1 -all\"",
        &format!("@ 60 SSHFP 4 2 {digest}"),
        &format!("_443._tcp 60 TLSA 3 1 1 {digest}"),
        "_dns 60 SVCB 1 dns.example.net. port=853",
        "sub 60 NS ns.example.net.",
        &format!("sub 60 DS 1 13 2 {digest}"),
    ];
    let mut writer = fixture.writer(&json!({}));
    assert_eq!(skipped(&publish(&mut writer, &lines).await), "");
    assert_eq!(fixture.lines().len(), lines.len());
    publish(&mut writer, &[]).await;
    assert!(fixture.lines().is_empty() && fixture.marks().is_empty());
}

#[rstest]
#[case::former_owner(Some(FORMER))]
#[case::adoption(None)]
#[tokio::test]
async fn a_takeover_keeps_routing_and_flattens_it_only_when_released(
    #[case] marker: Option<&str>,
    #[values(false, true)] is_reproduced: bool,
) {
    let fixture = Fixture::new();
    put_blue_green(&fixture, marker);
    let mut writer = fixture.writer(&json!({"ownership": {"formerOwners": ["default"]}}));
    let (_leading, leads) = tokio::sync::watch::channel(true);
    let options = PlanOptions { adopt: marker.is_none(), ..PlanOptions::default() };
    let (publisher, guard) = (writer.publisher.clone(), GuardOptions::default());
    writer.zone = PublishedZone::new(publisher, manager(), name(APEX), options, guard, Arc::new(leads));
    let flat = ["app 60 A 192.0.2.1 / 192.0.2.2", "app 60 TXT new"];
    let plan = publish(&mut writer, &flat).await;
    assert_eq!(routing(&fixture), [Routing::Weight(100), Routing::Weight(0)]);
    assert!(fixture.lines().contains(&"app.example.com. TXT \"new\"".to_owned()));
    assert_eq!(plan.held.len(), 1);
    if is_reproduced {
        let lines = ["app 60 A 192.0.2.1; blue aws/weight=100", "app 60 A 192.0.2.2; green aws/weight=0", flat[1]];
        assert_eq!(publish(&mut writer, &lines).await.held, []);
        assert_eq!(routing(&fixture), [Routing::Weight(100), Routing::Weight(0)]);
    } else {
        writer.zone.release(&plan.held[0].checksum);
        publish(&mut writer, &flat).await;
        assert_eq!(routing(&fixture), []);
    }
    assert!(fixture.marks().iter().all(|mark| mark.contains("owner=prod")), "{:?}", fixture.marks());
}

#[rstest]
#[case::turned_off_by_a_property(true, true, "aws/evaluate-target-health=false", true)]
#[case::turned_off_by_the_setting(true, false, "", true)]
#[case::kept_on(true, true, "", false)]
#[case::kept_on_by_a_property(true, false, "aws/evaluate-target-health=true", false)]
#[case::kept_off(false, false, "", false)]
#[case::turned_on(false, true, "", false)]
#[tokio::test]
async fn a_takeover_that_turns_target_health_off_is_held(
    #[case] before: bool,
    #[case] setting: bool,
    #[case] property: &str,
    #[case] is_held: bool,
) {
    const BALANCER: &str = "a.us-east-2.elb.amazonaws.com.";
    let fixture = Fixture::new();
    let mut alias = RecordSet::alias("app.example.com", "A", "Z3AADJGX6KTTL2", BALANCER);
    alias.alias.as_mut().expect("an alias").evaluate_target_health = before;
    for set in [alias, RecordSet::new("a-app.example.com", "TXT", 60, &[FORMER])] {
        fixture.service.put_foreign(&fixture.zone, set.routed("ohio", Routing::Weight(1)));
    }
    let evaluates = || {
        let mut aliases = fixture.service.records(&fixture.zone).into_iter().filter_map(|set| set.alias);
        aliases.all(|alias| alias.evaluate_target_health)
    };
    let settings = json!({"evaluateTargetHealth": setting, "ownership": {"formerOwners": ["default"]}});
    let mut writer = fixture.writer(&settings);
    let entry = format!("app 60 CNAME {BALANCER}; ohio aws/weight=1 {property}");
    let plan = publish(&mut writer, &[&entry]).await;
    assert_eq!(plan.held.len(), usize::from(is_held));
    if is_held {
        assert!(evaluates());
        let summary = plan.held[0].summary();
        assert!(summary.ends_with("the target health of app.example.com would be turned off"), "{summary}");
        writer.zone.release(&plan.held[0].checksum);
        publish(&mut writer, &[&entry]).await;
        assert!(!evaluates());
    }
    assert!(fixture.marks().iter().all(|mark| mark.contains("owner=prod")), "{:?}", fixture.marks());

    // The records now belong to mcdns, so an edit is no takeover.
    let edited = format!("app 60 CNAME {BALANCER}; ohio aws/weight=1 aws/evaluate-target-health=false");
    assert_eq!(publish(&mut writer, &[&edited]).await.held, []);
    assert!(!evaluates());
}

#[tokio::test]
async fn mail_records_of_a_former_owner_survive_while_the_address_changes() {
    let fixture = Fixture::new();
    for (owner, kind, value) in [
        ("shop", "A", "203.0.113.1"),
        ("a-shop", "TXT", FORMER),
        ("shop", "MX", "1 mx.test."),
        ("mx-shop", "TXT", FORMER),
    ] {
        fixture.service.put_foreign(&fixture.zone, RecordSet::new(&format!("{owner}.{APEX}"), kind, 60, &[value]));
    }
    let mut writer = fixture.writer(&json!({"ownership": {"formerOwners": ["default"]}}));
    // The zone is not read between these changes, so the cache must show that the address now belongs to mcdns.
    // Otherwise the guard would hold each later change as a takeover of routed records.
    for address in ["A 192.0.2.1; a aws/weight=1", "A 192.0.2.2; b aws/weight=1", "A 192.0.2.3"] {
        let records = RoutedRecords::of(&name(APEX), &[&format!("shop 60 {address}")]).expect("records");
        assert_eq!(writer.step(&records, Scope::Names([name("shop.example.com")].into())).await.done, 1);
    }
    assert_eq!(publish(&mut writer, &["shop 60 A 192.0.2.4"]).await.held.len(), 1);
    assert!(fixture.lines().contains(&"shop.example.com. A 192.0.2.4".to_owned()));
    assert_eq!(publish(&mut writer, &[]).await.held.len(), 1);
    assert_eq!(fixture.lines(), [&*format!("mx-shop.example.com. TXT {FORMER}"), "shop.example.com. MX 1 mx.test."]);
    assert_eq!(publish(&mut writer, &["shop 60 MX 1 mx.test."]).await.held, []);
    assert_eq!(fixture.lines(), ["shop.example.com. MX 1 mx.test."]);
}

#[tokio::test]
async fn names_below_an_existing_delegation_are_reported_as_occluded() {
    let fixture = Fixture::new();
    fixture.service.put_foreign(&fixture.zone, RecordSet::new("sub.example.com", "NS", 60, &["ns.sub.example.com."]));
    let lines = ["a.b.sub 60 A 192.0.2.1", "sub 60 TXT hidden", "ns.sub 60 A 192.0.2.2", "www 60 A 192.0.2.3"];
    let plan = publish(&mut fixture.writer(&json!({})), &lines).await;
    let occluded: Vec<_> = plan.skipped.iter().filter(|one| one.why.is_occluded()).map(|one| &one.owner).collect();
    assert_eq!(occluded, [&name("sub.example.com"), &name("a.b.sub.example.com")]);
    assert_eq!(fixture.lines().len(), 3, "the delegation, its glue and www");
    // The whole zone is below the delegation.
    let mut writer = Writer::new(fixture.publisher(&json!({})), name("b.sub.example.com"));
    let records = RoutedRecords::of(&name("b.sub.example.com"), &["a 60 A 192.0.2.1"]).expect("records");
    assert_eq!(writer.step(&records, Scope::Zone).await.done, 0);
    assert!(writer.zone.last_plan().skipped[0].why.is_occluded());
}

#[tokio::test]
async fn a_private_zone_has_no_alias_to_cloudfront() {
    let fixture = Fixture::new();
    let private = fixture.service.create_zone(APEX, true, &[]);
    let lines = ["cdn 60 CNAME d1.cloudfront.net.", "www 60 A d1.cloudfront.net.; alias=true"];
    let plan = publish(&mut fixture.writer(&json!({"zoneType": "private"})), &lines).await;
    assert!(skipped(&plan).contains("www.example.com: cannot be published there: a private hosted zone"), "{plan:?}");
    assert!(
        fixture.service.records(&private).iter().any(|set| line(set) == "cdn.example.com. CNAME d1.cloudfront.net.")
    );
    fixture.writer(&json!({"zoneType": "public"})).converge(&desired(&lines[..1])).await;
    assert_eq!(fixture.lines()[0], "cdn.example.com. A ALIAS d1.cloudfront.net.");
}

#[test]
fn the_cross_account_policies_pass_on_the_session_tags_of_pod_identity() {
    for text in [
        include_str!("../../../deploy/aws/assume-role-policy.json"),
        include_str!("../../../deploy/aws/trust-cross-account.json"),
    ] {
        let policy: serde_json::Value = serde_json::from_str(text).expect("JSON");
        assert_eq!(policy["Statement"][0]["Action"], json!(["sts:AssumeRole", "sts:TagSession"]));
    }
}

#[test]
fn the_permission_policies_name_no_partition() {
    for text in [
        include_str!("../../../deploy/aws/route53-policy.json"),
        include_str!("../../../deploy/aws/route53-health-checks-policy.json"),
    ] {
        assert!(text.split("arn:").skip(1).all(|rest| rest.starts_with("*:route53:")), "{text}");
    }
}

#[tokio::test]
async fn a_name_has_at_most_30_geoproximity_sets() {
    let fixture = Fixture::new();
    let mut writer = fixture.writer(&json!({}));
    let lines: Vec<_> =
        (0..31).map(|n| format!("app 60 A 192.0.2.{n}; s{n} aws/geoproximity-coordinates={n},0")).collect();
    let lines: Vec<_> = lines.iter().map(String::as_str).collect();
    assert_eq!(skipped(&publish(&mut writer, &lines[..30]).await), "");
    assert!(skipped(&publish(&mut writer, &lines).await).contains("31 sets, but at most 30"));
    assert_eq!(routing(&fixture).len(), 30);
}
