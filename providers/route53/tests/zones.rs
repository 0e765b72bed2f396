//! Which hosted zone is read and written, and how many calls that costs.

use std::collections::BTreeSet;

use battery::Wishes;
use mcdns_plan::Infrastructure;
use mcdns_publish::{Neighbour, PublishError, Scope};
use rstest::rstest;
use serde_json::{Value, json};
use support::route53::{Fault, RecordSet};

use crate::fixture::{APEX, Fixture, Writer, desired, name, targeted};

/// An account with a public and a private `example.com`, and a public child zone.
fn account() -> (Fixture, String, String) {
    let fixture = Fixture::new();
    let private = fixture.service.create_zone(APEX, true, &[("team", "dns"), ("stage", "1")]);
    let below = fixture.service.create_zone("fed.example.com", false, &[("team", "dns")]);
    (fixture, private, below)
}

#[rstest]
#[case::public(json!({"zoneType": "public"}), 0)]
#[case::private(json!({"zoneType": "private"}), 1)]
#[case::tags(json!({"zoneTags": {"team": "dns", "stage": 1}}), 1)]
#[tokio::test]
async fn the_settings_select_the_hosted_zone(#[case] section: Value, #[case] which: usize) {
    let (fixture, private, below) = account();
    let zones = [fixture.zone.clone(), private, below];
    let mut writer = fixture.writer(&section);
    writer.converge(&desired(&["www 60 A 192.0.2.1"])).await;
    for (index, zone) in zones.iter().enumerate() {
        let sets = fixture.service.records(zone).len();
        assert_eq!(sets, if index == which { 4 } else { 2 }, "zone {index}");
    }
}

#[tokio::test]
async fn a_zone_by_its_id_needs_no_list_of_zones() {
    let (fixture, private, _) = account();
    let mut writer = fixture.writer(&json!({"zoneIds": [format!("/hostedzone/{private}")]}));
    writer.converge(&desired(&["www 60 A 192.0.2.1"])).await;
    assert_eq!(fixture.service.records(&private).len(), 4);
    assert_eq!((fixture.calls("ListHostedZones"), fixture.calls("GetHostedZone")), (0, 1));
}

#[tokio::test]
async fn a_wrong_zone_id_is_reported_with_the_right_one() {
    let fixture = Fixture::new();
    let other = fixture.service.create_zone("example.net", false, &[]);
    for wrong in ["Z9", &other] {
        let error = fixture.publisher(&json!({"zoneIds": [wrong]})).read(&name(APEX)).await.expect_err("no zone");
        let right = &fixture.zone;
        let expected =
            format!("zoneIds ({wrong}) names no hosted zone for {APEX}; add the ID of {APEX} ({right}, public)");
        assert_eq!(error, PublishError::NoZone { apex: name(APEX), words: expected });
        fixture.publisher(&json!({"zoneIds": [wrong, right]})).read(&name(APEX)).await.expect("the zone");
    }
    let publisher = fixture.publisher(&json!({"zoneIds": [other]}));
    let error = publisher.read(&name("example.org")).await.expect_err("no zone");
    assert!(error.to_string().ends_with("the account has no other that matches"), "{error}");
}

#[tokio::test]
async fn a_wrong_zone_id_is_reported_although_zones_may_not_be_listed() {
    let fixture = Fixture::new();
    fixture.service.fail("ListHostedZones", Fault::AccessDenied, 1000);
    let error = fixture.publisher(&json!({"zoneIds": ["Z9"]})).read(&name(APEX)).await.expect_err("no zone");
    assert_eq!(error.kind(), "no-zone");
    assert!(error.to_string().contains("(Z9) names no hosted zone for example.com; look up its ID"), "{error}");
}

#[tokio::test]
async fn two_hosted_zones_with_the_same_name_are_an_error() {
    let (fixture, private, _) = account();
    let mut writer = fixture.writer(&json!({}));
    let step = writer.step(&desired(&["www 60 A 192.0.2.1"]), Scope::Zone).await;
    let Some(PublishError::NoZone { apex, words: message }) = step.error else { panic!("{step:?}") };
    assert_eq!(apex, name(APEX));
    assert!(message.contains(&private) && message.contains("zoneType"), "{message}");
}

#[tokio::test]
async fn a_zone_can_be_published_in_a_parent_hosted_zone() {
    let fixture = Fixture::new();
    fixture.service.put_foreign(&fixture.zone, RecordSet::new("www.example.com", "A", 60, &["203.0.113.1"]));
    let apex = name("deep.fed.example.com");
    let lines = ["@ 60 A 192.0.2.1", "www 60 A 192.0.2.2", "*.x 60 A 192.0.2.3"];
    let wanted = Wishes::of(&apex, &lines).expect("valid records");
    let mut writer = Writer::new(fixture.publisher(&json!({})), apex.clone());
    writer.converge(&wanted).await;
    let read = writer.publisher.read(&apex).await.expect("a zone");
    assert_eq!(read.names.len(), 3, "names outside the zone are ignored: {:?}", read.names.keys());
    writer.converge(&Wishes::default()).await;
    assert_eq!(fixture.lines(), ["www.example.com. A 203.0.113.1"]);
}

#[tokio::test]
async fn a_new_private_zone_takes_nothing_over_from_a_public_one() {
    let (fixture, apex) = (Fixture::new(), name("fed.example.com"));
    let wanted = |address| Wishes::of(&apex, &[&format!("www 60 A {address}")]).expect("valid records");
    let publisher = fixture.publisher(&json!({"zonesCache": "0s"}));
    let mut writer = Writer::new(publisher, apex.clone());
    writer.converge(&wanted("192.0.2.1")).await;
    let private = fixture.service.create_zone("fed.example.com", true, &[]);
    writer.converge(&wanted("192.0.2.2")).await;
    // A restarted process keeps the public zone too.
    Writer::new(fixture.publisher(&json!({})), apex.clone()).converge(&wanted("192.0.2.3")).await;
    assert_eq!(fixture.lines(), ["www.fed.example.com. A 192.0.2.3"]);
    assert_eq!(fixture.service.records(&private).len(), 2);
    // `zoneType` selects the private zone explicitly.
    let publisher = fixture.publisher(&json!({"zoneType": "private"}));
    Writer::new(publisher, apex.clone()).converge(&wanted("192.0.2.4")).await;
    assert_eq!(fixture.service.records(&private).len(), 2 + 2);
}

#[tokio::test]
async fn the_longest_name_wins() {
    let (fixture, _, below) = account();
    let apex = name("a.fed.example.com");
    let mut writer = Writer::new(fixture.publisher(&json!({"zoneType": "public"})), apex.clone());
    writer.converge(&Wishes::of(&apex, &["www 60 A 192.0.2.1"]).expect("valid records")).await;
    assert_eq!(fixture.service.records(&below).len(), 4);
}

#[tokio::test]
async fn many_zones_and_many_sets_are_read_page_by_page() {
    let fixture = Fixture::new();
    for index in 0..120 {
        fixture.service.create_zone(&format!("zone-{index}.example.net"), index % 2 == 0, &[]);
    }
    for index in 0..700 {
        let set = RecordSet::new(&format!("n{index}.example.com"), "A", 60, &["203.0.113.1"]);
        fixture.service.put_foreign(&fixture.zone, set);
    }
    // A page ends within the sets of one name.
    for index in 0..90 {
        let routing = support::route53::Routing::Weight(1);
        let set = RecordSet::new("many.example.com", "A", 60, &["203.0.113.1"]).routed(&format!("s{index}"), routing);
        fixture.service.put_foreign(&fixture.zone, set);
    }
    let publisher = fixture.publisher(&json!({}));
    let read = publisher.read(&name(APEX)).await.expect("a zone");
    assert_eq!(read.names.len(), 701);
    assert_eq!(read.names[&name("many.example.com")].group.sets().len(), 90);
    assert_eq!((fixture.calls("ListHostedZones"), fixture.calls("ListResourceRecordSets")), (2, 3));
    let zones: BTreeSet<_> = publisher.zones().await.expect("zones").into_iter().collect();
    assert_eq!((zones.len(), zones.contains(&name("zone-119.example.net"))), (121, true));
    assert_eq!(fixture.calls("ListHostedZones"), 2, "the list is kept");
    let private = fixture.publisher(&json!({"zoneType": "private"}));
    assert_eq!(private.zones().await.expect("zones").len(), 60);
    assert_eq!(fixture.calls("ListHostedZones"), 2, "and shared");
}

#[tokio::test]
async fn tags_are_requested_ten_at_a_time_and_only_for_candidate_zones() {
    let fixture = Fixture::new();
    let mut ids = Vec::new();
    for index in 0..25 {
        let stage = index.to_string();
        ids.push(fixture.service.create_zone("shared.example.net", index % 2 == 0, &[("stage", stage.as_str())]));
    }
    for index in 0..30 {
        fixture.service.create_zone(&format!("other-{index}.example.org"), false, &[("stage", "17")]);
    }
    let apex = name("shared.example.net");
    let mut writer = Writer::new(fixture.publisher(&json!({"zoneTags": {"stage": 17}})), apex.clone());
    writer.converge(&Wishes::of(&apex, &["www 60 A 192.0.2.1"]).expect("valid records")).await;
    assert_eq!(fixture.service.records(&ids[17]).len(), 4);
    assert_eq!(fixture.calls("ListTagsForResources"), 3);
}

#[tokio::test]
async fn a_parent_keeps_the_records_of_a_child_in_the_same_hosted_zone() {
    let (fixture, apex, child) = (Fixture::new(), name(APEX), name("eu.example.com"));
    let zones = [apex.clone(), child.clone()];
    let publisher = mcdns_route53::open("aws", &zones, &crate::fixture::manager(), &fixture.section(&json!({})));
    let publisher = publisher.expect("a publisher");
    let [mut above, mut below] = zones.map(|apex| Writer::of(publisher.clone(), apex, &[name(APEX), child.clone()]));
    // The parent wants a delegation, which would hide the child's names in the shared hosted zone.
    let mut parents = desired(&["@ 60 A 192.0.2.1", "www 60 A 192.0.2.2", "eu 60 NS ns1.eu", "ns1.eu 60 A 192.0.2.3"]);
    for wanted in parents.0.values_mut().filter(|wanted| wanted.owner.is_at_or_below(&child)) {
        wanted.infrastructure = Some(Infrastructure::Delegation);
    }
    let children = Wishes::of(&child, &["@ 60 A 192.0.2.4", "www 60 A 192.0.2.5"]).expect("valid records");
    above.converge(&parents).await;
    below.converge(&children).await;
    let lines = ["example.com. A 192.0.2.1", "eu.example.com. A 192.0.2.4"];
    let more = ["www.eu.example.com. A 192.0.2.5", "www.example.com. A 192.0.2.2"];
    assert_eq!(fixture.lines(), [lines, more].concat());
    let written = fixture.calls("ChangeResourceRecordSets");
    above.converge(&parents).await;
    below.converge(&children).await;
    let gone = above.change(&parents, &["www.eu.example.com", "eu.example.com"]).await;
    assert_eq!((gone.done, gone.error), (0, None));
    assert_eq!(fixture.calls("ChangeResourceRecordSets"), written);

    // Once the child has its own hosted zone, it moves there, and the parent delegates to that zone's name servers.
    let own = fixture.service.create_zone("eu.example.com", false, &[]);
    let publisher = fixture.publisher(&json!({"zonesCache": "0s"}));
    let mut above = Writer::of(publisher.clone(), apex, std::slice::from_ref(&child));
    let mut below = Writer::of(publisher, child, &[]);
    below.converge(&children).await;
    above.converge(&parents).await;
    let records = fixture.service.records(&own);
    let servers = records.iter().find(|set| set.kind == "NS").expect("an apex has NS").values.join(" ");
    let lines = ["example.com. A 192.0.2.1".to_owned(), format!("eu.example.com. NS {servers}")];
    assert_eq!(fixture.lines(), [&lines[..], &["www.example.com. A 192.0.2.2".to_owned()]].concat());
    assert_eq!((records.len(), fixture.calls("GetHostedZone")), (2 + 4, 1));
}

/// The records that a parent generates for the child zone `eu`.
fn generated_delegation(address: &str) -> Wishes {
    let mut names = desired(&["eu 60 NS ns1.eu", &format!("ns1.eu 60 A {address}")]);
    for wanted in names.0.values_mut() {
        wanted.infrastructure = Some(Infrastructure::Delegation);
    }
    names
}

#[rstest]
#[tokio::test]
async fn a_delegation_to_or_from_a_private_zone_is_kept_but_not_created(
    #[values((false, true), (true, true), (true, false))] private: (bool, bool),
) {
    let (mut fixture, child) = (Fixture::new(), "eu.example.com");
    fixture.zone = fixture.service.create_zone(APEX, private.0, &[]);
    let below = fixture.publisher(&json!({"zoneIds": [fixture.service.create_zone(child, private.1, &[])]}));
    let parent = || fixture.writer(&json!({"zoneIds": [fixture.zone]}));
    let mut above = parent().beside(vec![Neighbour { apex: name(child), publisher: below }]);
    above.converge(&generated_delegation("192.0.2.3")).await;
    assert!(fixture.lines().is_empty() && above.zone.notices().is_empty());

    parent().converge(&generated_delegation("192.0.2.3")).await;
    above.converge(&generated_delegation("192.0.2.4")).await;
    assert_eq!(fixture.lines(), ["eu.example.com. NS ns1.eu.example.com.", "ns1.eu.example.com. A 192.0.2.4"]);
    let reasons: Vec<_> = above.zone.notices().iter().map(|notice| notice.reason.as_str()).collect();
    assert_eq!(reasons, ["delegation-unrequested"]);

    fixture.service.remove_foreign(&fixture.zone, child, "NS", None);
    above.converge(&generated_delegation("192.0.2.4")).await;
    assert!(fixture.lines().is_empty() && fixture.marks().is_empty() && above.zone.notices().is_empty());
}

#[rstest]
#[case("private", 1)]
#[case("public", 0)]
#[tokio::test]
async fn a_name_that_a_private_child_zone_hides_is_reported(#[case] kind: &str, #[case] count: usize) {
    let (fixture, ..) = account();
    let child = fixture.service.create_zone("west.example.com", true, &[]);
    let mut writer = fixture.writer(&json!({"zoneType": kind, "zonesCache": "0s"}));
    let wanted = desired(&["app.west 60 A 192.0.2.1", "app.fed 60 A 192.0.2.1", "www 60 A 192.0.2.1"]);
    writer.converge(&wanted).await;
    let notices = writer.zone.notices();
    assert_eq!(notices.len(), count);
    assert!(notices.iter().all(|notice| notice.message.contains("west.example.com hides app.west.example.com")));
    fixture.service.delete_zone(&child);
    writer.converge(&wanted).await;
    assert!(writer.zone.notices().is_empty());
}

#[rstest]
#[case("cn-north-1", "cn-northwest-1.elb.amazonaws.com.cn", "us-east-2.elb.amazonaws.com", "Z3AADJGX6KTTL2")]
#[case("cn-north-1", "cloudfront.cn", "cloudfront.net", "Z2FDTNDATAQYW2")]
#[case("eu-west-1", "cloudfront.net", "cloudfront.cn", "Z3RFFRIM2A3IF5")]
#[case("us-gov-east-1", "us-gov-west-1.elb.amazonaws.com", "awsglobalaccelerator.com", "Z2BJ6XQ5FK7U4H")]
#[case("eu-west-1", "us-west-1.elb.amazonaws.com", "cn-north-1.elb.amazonaws.com.cn", "Z1GDH35T77C1KE")]
#[tokio::test]
async fn a_target_in_another_partition_is_resolved(
    #[case] region: &'static str,
    #[case] reachable: &str,
    #[case] outside: &str,
    #[case] outside_zone: &str,
) {
    let (fixture, www) = (Fixture::new(), "www.example.com");
    fixture.service.set_partition(&fixture.zone, region);
    let hosts = [reachable, outside].map(|suffix| format!("lb.{suffix}"));
    let targets = [("a", &*hosts[0], "192.0.2.1"), ("b", &*hosts[1], "192.0.2.2")];
    let wanted = |targets| Wishes([(name(www), targeted(www, targets))].into());
    let mut writer = fixture.writer(&json!({"region": region}));
    writer.converge(&wanted(&targets[..1])).await;
    assert_eq!(fixture.lines()[0], format!("www.example.com. A ALIAS lb.{reachable}."));
    writer.converge(&wanted(&targets[..])).await;
    assert_eq!(fixture.lines(), ["www.example.com. A 192.0.2.1 192.0.2.2"]);

    let mut forced = fixture.writer(&json!({"region": region, "aliasZones": {outside: outside_zone}}));
    forced.step(&wanted(&targets[1..]), Scope::Zone).await;
    assert_eq!(forced.zone.quarantine().len(), 1, "the model refuses the alias");
}

#[tokio::test]
async fn a_denied_lookup_of_a_child_zone_does_not_block_the_parent() {
    let fixture = Fixture::new();
    fixture.service.fail("GetHostedZone", Fault::AccessDenied, 1000);
    let below = fixture.publisher(&json!({"zoneIds": ["Z2"]}));
    let above = Writer::new(fixture.publisher(&json!({})), name(APEX));
    let mut above = above.beside(vec![Neighbour { apex: name("eu.example.com"), publisher: below }]);
    above.converge(&desired(&["www 60 A 192.0.2.1"])).await;
    assert_eq!(fixture.lines(), ["www.example.com. A 192.0.2.1"]);
}

#[tokio::test]
async fn the_address_of_a_server_that_only_our_ns_need_is_not_published() {
    let fixture = Fixture::new();
    fixture.service.put_foreign(&fixture.zone, RecordSet::new("ns1.example.com", "A", 60, &["203.0.113.53"]));
    let mut wanted = desired(&["www 60 A 192.0.2.1", "ns1 60 A 127.0.0.1"]);
    for server in wanted.0.values_mut().filter(|wanted| wanted.owner == name("ns1.example.com")) {
        server.infrastructure = Some(Infrastructure::Server);
    }
    fixture.writer(&json!({})).converge(&wanted).await;
    assert_eq!(fixture.lines(), ["ns1.example.com. A 203.0.113.53", "www.example.com. A 192.0.2.1"]);
}
