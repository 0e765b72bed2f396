//! Tests the `delegate` setting, which publishes the NS records and glue of `gslb.example.com` in the hosted zone
//! `example.com`.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use battery::{TestSite, Wishes};
use mcdns_dns::OwnerName;
use mcdns_engine::EmptyLevels;
use mcdns_model::Timestamp;
use mcdns_plan::{GuardOptions, PlanOptions, WantedName};
use mcdns_publish::{Destination, PublishedZone, RoutedName, Scope, WantedSource, delegation::Delegation};
use rstest::rstest;
use serde_json::json;
use support::{random::Rng, route53::RecordSet};
use tokio::sync::watch;

use crate::fixture::{APEX, Fixture, Writer, desired, manager, name};

const ZONE: &str = "gslb.example.com";
const NS1: &str = "ns1.gslb 60 A 192.0.2.1";
const NS2: &str = "ns2.gslb 60 AAAA 2001:db8::2";
const DELEGATED: [&str; 2] = ["gslb.example.com. NS ns1.gslb.example.com.", "ns1.gslb.example.com. A 192.0.2.1"];

/// The delegation, and the names of both zones.
struct Source(Option<Delegation>, Wishes);

impl WantedSource for Source {
    fn names(&self, apex: &OwnerName, owners: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> {
        let is_in_child = |wanted: &WantedName| self.0.is_some() && wanted.owner.is_at_or_below(&name(ZONE));
        let mut names = self.1.names(apex, owners)?;
        names.retain(|one| is_in_child(&one.wanted) == (*apex == name(ZONE)));
        Some(names)
    }

    fn delegation(&self, _: &OwnerName) -> Option<Delegation> {
        self.0.clone()
    }
}

/// Builds a source that delegates to these name servers. Each line is a server's address record, or only its name.
fn servers(lines: &[&str]) -> Source {
    let (glue, bare): (Vec<&str>, Vec<&str>) = lines.iter().partition(|line| line.contains(' '));
    let mut servers: BTreeMap<_, _> = bare.iter().map(|one| (name(&format!("{one}.{APEX}")), Vec::new())).collect();
    servers.extend(desired(&glue).0.into_iter().map(|(owner, wanted)| (owner, wanted.rrsets)));
    Source(Some(Delegation { ttl: 60, servers, incomplete_reason: None }), desired(&["www 60 A 192.0.2.80"]))
}

fn destination(fixture: &Fixture, zones: &[&str]) -> Destination {
    let publisher = fixture.publisher(&json!({"ownership": {"formerOwners": ["old"]}}));
    publisher.registry().expect("a registry").delegate(&[name(ZONE)]);
    let zones = zones.iter().map(|zone| name(zone)).collect();
    Destination {
        publisher,
        zones,
        beside: Vec::new(),
        options: PlanOptions::default(),
        empty_levels: EmptyLevels::Climb,
    }
}

fn start(fixture: &Fixture, zones: &[&str], adopt: bool) -> PublishedZone {
    let (to, options) = (destination(fixture, zones), PlanOptions { adopt, ..PlanOptions::default() });
    let leads = Arc::new(watch::channel(true).1);
    PublishedZone::new(to.publisher.clone(), manager(), name(APEX), options, GuardOptions::default(), leads)
        .delegating(&to)
}

/// Returns the number of changes, and the reasons for skipping others.
async fn publish(zone: &mut PublishedZone, source: &Source) -> (usize, String) {
    let step = zone.converge(source, Scope::Names([name(ZONE)].into()), Timestamp(0)).await;
    assert_eq!(step.error, None);
    (step.done, zone.last_plan().skipped.iter().map(|one| one.why.to_string()).collect())
}

fn put(fixture: &Fixture, owner: &str, kind: &str, value: &str) {
    fixture.service.put_foreign(&fixture.zone, RecordSet::new(&format!("{owner}.{APEX}."), kind, 60, &[value]));
}

#[tokio::test]
async fn a_delegation_outlives_its_zone_and_its_setting() {
    let fixture = Fixture::new();
    let mut zone = start(&fixture, &[APEX], false);
    publish(&mut zone, &servers(&[NS1])).await;
    assert_eq!(fixture.lines(), [DELEGATED[0], DELEGATED[1], "www.example.com. A 192.0.2.80"]);
    assert!(fixture.marks().iter().all(|mark| !mark.contains("gslb.example.com. TXT")), "{:?}", fixture.marks());
    assert_eq!(publish(&mut start(&fixture, &[], false), &servers(&[NS1])).await, (0, String::new()));

    let mut incomplete = servers(&[NS2]);
    incomplete.0.as_mut().expect("servers").incomplete_reason = Some("unread".to_owned());
    for (source, why) in [
        (incomplete, "unread"),
        (Source(None, Wishes::default()), "not served"),
        (servers(&["ns1.gslb"]), "no address"),
        (servers(&["sibling"]), "no address in example.com"),
    ] {
        let (done, skipped) = publish(&mut zone, &source).await;
        assert!(done == 0 && skipped.contains(why), "{skipped}");
    }
    fixture.writer(&json!({})).converge(&Wishes::default()).await;
    assert_eq!(fixture.lines(), DELEGATED);
    assert_eq!(publish(&mut start(&fixture, &[], false), &servers(&[NS1])).await, (0, String::new()));
}

#[tokio::test]
async fn earlier_records_are_deleted_only_once_the_delegation_hides_them() {
    let fixture = Fixture::new();
    let mut lines: Vec<_> = (0..12).map(|index| format!("w{index}.gslb 60 CNAME gslb.example.com.")).collect();
    lines.push("gslb 60 A 192.0.2.9".to_owned());
    let earlier = desired(&lines.iter().map(String::as_str).collect::<Vec<_>>());
    Writer::new(fixture.publisher(&json!({})), name(ZONE)).converge(&earlier).await;
    let (before, source) = (fixture.lines(), Source(servers(&[NS1]).0, earlier));
    fixture.service.refuse("gslb.example.com.", Some("not allowed"));
    publish(&mut start(&fixture, &[], false), &source).await;
    assert!(before.iter().all(|line| fixture.lines().contains(line)), "{:?}", fixture.lines());
    fixture.service.refuse("gslb.example.com.", None);
    let mut zone = start(&fixture, &[], false);
    for _ in 0..2 {
        publish(&mut zone, &source).await;
    }
    assert_eq!(fixture.lines(), DELEGATED);
    assert_eq!(fixture.marks().len(), 2);
}

#[rstest]
#[tokio::test]
async fn a_zone_stays_published_while_its_delegation_is_blocked(
    #[values(&[][..], &[APEX][..])] zones: &[&str],
    #[values("foreign", "glue", "incomplete", "refused")] obstacle: &str,
) {
    let (fixture, mut random) = (Fixture::new(), Rng::from_env());
    let as_zone = async |line| Writer::new(fixture.publisher(&json!({})), name(ZONE)).converge(&desired(&[line])).await;
    let published = || fixture.lines().into_iter().filter(|line| line.starts_with(['a', 'b'])).collect::<Vec<_>>();
    as_zone("a.gslb 60 A 192.0.2.9").await;
    let mut source = servers(&[NS1]);
    match obstacle {
        "foreign" => put(&fixture, "mail.gslb", "A", "192.0.2.25"),
        "glue" => source = servers(&["ns1.gslb"]),
        "incomplete" => source.0.as_mut().expect("servers").incomplete_reason = Some("unread".to_owned()),
        _ => fixture.service.refuse("gslb.example.com.", Some("not allowed")),
    }
    let states = [
        &["a.gslb 60 A 192.0.2.1", "b.gslb 60 AAAA 2001:db8::1"][..],
        &["a.gslb 60 A 192.0.2.2", "b.gslb 60 CNAME a.gslb.example.com."],
        &[],
    ];
    let mut zone = start(&fixture, zones, false);
    for state in [0, 1, 2, 1, 0, 2, 0].map(|index| states[index]) {
        if random.below(2) == 0 {
            zone = start(&fixture, zones, false);
        }
        source.1 = desired(state);
        publish(&mut zone, &source).await;
        assert_eq!(published(), state.iter().map(|line| line.replace(" 60", ".example.com.")).collect::<Vec<_>>());
    }
    let drained = [name(ZONE), name("a.gslb.example.com")].into();
    assert!(zone.holds(&source, &drained).await, "a drain does not wait for the delegation");
    source.1 = desired(states[1]);
    assert!(!zone.holds(&source, &drained).await, "it waits for the names");
    assert_eq!(publish(&mut zone, &Source(None, Wishes::default())).await.0, 0, "a lost Domain deletes nothing");
    as_zone("a.gslb 60 A 192.0.2.8").await;
    assert_eq!(published(), ["a.gslb.example.com. A 192.0.2.8"], "the zone can move back");
}

#[tokio::test]
async fn a_zone_that_was_never_published_stays_out_of_the_parent() {
    let (fixture, source) = (Fixture::new(), Source(servers(&[NS1]).0, desired(&["a.gslb 60 A 192.0.2.1"])));
    fixture.service.refuse("gslb.example.com.", Some("not allowed"));
    for changes in [1, 0] {
        assert_eq!(publish(&mut start(&fixture, &[], false), &source).await.0, changes);
    }
    assert_eq!(fixture.lines(), DELEGATED[1..]);
}

#[rstest]
#[case(None, false, false)]
#[case(None, true, true)]
#[case(Some("other"), true, false)]
#[case(Some("old"), false, true)]
#[tokio::test]
async fn a_delegation_is_taken_over_only_on_request_and_without_its_ds(
    #[case] owner: Option<&str>,
    #[case] adopt: bool,
    #[case] is_taken: bool,
) {
    let (fixture, ds) = (Fixture::new(), format!("1 13 2 {}", "AB".repeat(32)));
    for (kind, value) in [("NS", "ns1.gslb.example.com."), ("DS", &ds)] {
        put(&fixture, "gslb", kind, value);
        if let Some(owner) = owner {
            let text = format!("\"heritage=external-dns,external-dns/owner={owner}\"");
            put(&fixture, &format!("{}-gslb", kind.to_lowercase()), "TXT", &text);
        }
    }
    let (done, skipped) = publish(&mut start(&fixture, &[], adopt), &servers(&[NS1])).await;
    assert_eq!((done > 0, skipped.is_empty()), (is_taken, is_taken), "{skipped}");
    publish(&mut start(&fixture, &[], false), &servers(&[NS2])).await;
    assert_eq!(fixture.lines().contains(&"gslb.example.com. NS ns2.gslb.example.com.".to_owned()), is_taken);
    assert!(fixture.service.batches(&fixture.zone).iter().flatten().all(|change| change.set.kind != "DS"));
}

#[tokio::test]
async fn foreign_records_are_not_hidden_and_keep_their_glue() {
    let fixture = Fixture::new();
    put(&fixture, "mail.gslb", "A", "192.0.2.25");
    put(&fixture, "other", "NS", "ns1.gslb.example.com.");
    let (done, skipped) = publish(&mut start(&fixture, &[], false), &servers(&[NS1])).await;
    assert!(done == 0 && skipped.contains("would hide mail.gslb.example.com"), "{skipped}");
    let mut zone = start(&fixture, &[], true);
    for server in [NS1, NS2] {
        assert_eq!(publish(&mut zone, &servers(&[server])).await, (2, String::new()));
    }
    assert_eq!(fixture.lines().len(), 5);
}

#[tokio::test]
async fn records_of_a_former_owner_wait_for_a_release() {
    let (fixture, source) = (Fixture::new(), servers(&[NS1]));
    put(&fixture, "mail.gslb", "A", "192.0.2.25");
    put(&fixture, "a-mail.gslb", "TXT", "\"heritage=external-dns,external-dns/owner=old\"");
    let mut zone = start(&fixture, &[], false);
    assert!(publish(&mut zone, &source).await.1.contains("would hide mail.gslb.example.com"));
    let mut zone = start(&fixture, &[], true);
    for _ in 0..2 {
        publish(&mut zone, &source).await;
    }
    let checksum = zone.last_plan().held[0].checksum.clone();
    zone.apply_reviewed(&source, &checksum, true, Timestamp(0)).await.expect("a successful read");
    assert_eq!(fixture.lines(), DELEGATED);
}

#[tokio::test]
async fn a_lease_holder_with_an_older_report_changes_nothing() {
    let fixture = Fixture::new();
    let [mut ohio, mut tokyo] = ["ohio", "tokyo"].map(|site| {
        let to = destination(&fixture, &[]);
        let mut site = TestSite::new(to.publisher.clone(), manager(), name(APEX), site, &["ohio", "tokyo"]);
        site.zone = site.zone.delegating(&to);
        site
    });
    ohio.view.sites.get_mut("ohio").expect("a site").sequence = 5;
    assert!(ohio.run(1).await);
    assert_eq!(ohio.publish(&servers(&[NS1])).await.done, 2);
    assert!(tokyo.run(60).await);
    for site in [&mut tokyo, &mut ohio] {
        assert_eq!(site.publish(&servers(&[NS2])).await.done, 0);
    }
    tokyo.view.sites.get_mut("ohio").expect("a site").sequence = 6;
    assert_eq!(tokyo.publish(&servers(&[NS2])).await.done, 3);
}

#[tokio::test]
async fn every_listed_server_has_glue_whatever_is_wanted_or_refused() {
    let choices = [NS1, NS2, "ns1.gslb 60 AAAA 2001:db8::1", "gslb 60 A 192.0.2.3", "gslb", "ns1.gslb", "ns2.gslb"];
    let (fixture, mut random) = (Fixture::new(), Rng::from_env());
    let mut zone = start(&fixture, &[], false);
    publish(&mut zone, &servers(&[NS1])).await;
    for round in 0..80 {
        let wanted: Vec<_> = choices.into_iter().filter(|_| random.below(3) == 0).collect();
        let refused = format!("{}{ZONE}.", ["", "ns1.", "ns2.", "none."][random.below(4)]);
        fixture.service.refuse(&refused, Some("not allowed"));
        if random.below(4) == 0 {
            zone = start(&fixture, &[], false);
        }
        publish(&mut zone, &servers(&wanted)).await;
        fixture.service.refuse(&refused, None);
        let records = fixture.service.records(&fixture.zone);
        let cut = records.iter().find(|set| set.name == "gslb.example.com." && set.kind == "NS").expect("NS records");
        let has_glue = |server| records.iter().any(|set| &set.name == server && set.kind.starts_with('A'));
        assert!(cut.values.iter().all(has_glue), "round {round}: {wanted:?}: {:?}", fixture.lines());
    }
    zone.converge(&servers(&[NS1]), Scope::Zone, Timestamp(0).plus_seconds(7200)).await;
    assert_eq!(fixture.lines(), DELEGATED);
}

#[tokio::test]
async fn names_of_the_parent_fail_over_until_the_delegated_zone_exists() {
    let fixture = Fixture::new();
    for data in ["A 192.0.2.1", "A 192.0.2.2", "CNAME www.example.com."] {
        let source = Source(None, desired(&[&format!("app.gslb 60 {data}"), "www 60 A 192.0.2.80"]));
        publish(&mut start(&fixture, &[APEX], false), &source).await;
        assert_eq!(fixture.lines()[0], format!("app.gslb.example.com. {data}"));
    }
    publish(&mut start(&fixture, &[APEX], false), &Source(None, desired(&["www 60 A 192.0.2.80"]))).await;
    assert_eq!(fixture.lines(), ["www.example.com. A 192.0.2.80"]);
}

#[tokio::test]
async fn a_record_that_is_added_while_a_delegation_waits_is_not_hidden() {
    let fixture = Fixture::new();
    let mut zone = start(&fixture, &[], false);
    publish(&mut zone, &servers(&["ns1.gslb"])).await;
    put(&fixture, "mail.gslb", "A", "192.0.2.25");
    assert!(publish(&mut zone, &servers(&[NS1])).await.1.contains("would hide mail.gslb.example.com"));
    assert!(!fixture.lines().contains(&DELEGATED[0].to_owned()));
}

#[tokio::test]
async fn names_in_a_private_zone_fail_over_until_their_delegation_is_released() {
    let service = support::route53::Route53::start();
    let fixture =
        Fixture { zone: service.create_zone(APEX, true, &[]), service, credentials: crate::fixture::credentials() };
    Writer::new(fixture.publisher(&json!({})), name(ZONE)).converge(&desired(&["a.gslb 60 A 10.0.0.1"])).await;
    let (mut zone, source) =
        (start(&fixture, &[], false), Source(servers(&[NS1]).0, desired(&["a.gslb 60 A 10.0.0.2"])));
    for _ in 0..2 {
        publish(&mut zone, &source).await;
    }
    let held = zone.last_plan().held[0].clone();
    assert!(held.why.to_string().contains("Resolver delegation rule"), "{held:?}");
    assert!(
        fixture.lines().contains(&"a.gslb.example.com. A 10.0.0.2".to_owned())
            && !fixture.lines().concat().contains(" NS ")
    );
    zone.release(&held.checksum);
    for _ in 0..2 {
        publish(&mut zone, &source).await;
    }
    assert_eq!(fixture.lines(), DELEGATED);
}

#[tokio::test]
async fn a_private_child_is_delegated_on_request() {
    let fixture = Fixture::new();
    let publisher = fixture.publisher(&json!({"zoneIds": [fixture.service.create_zone(ZONE, true, &[])]}));
    let mut zone =
        start(&fixture, &[APEX], false).beside(vec![mcdns_publish::Neighbour { apex: name(ZONE), publisher }]);
    publish(&mut zone, &servers(&[NS1])).await;
    assert_eq!(fixture.lines()[..2], DELEGATED);
    assert!(zone.notices().is_empty());
}
