//! Tests the publishing loop in a zone that has other writers.
//!
//! A *marker* is a TXT ownership record in the format of external-dns. *Foreign* records belong to another writer.

use std::{sync::Arc, time::Duration};

use battery::Wishes;
use mcdns_model::Timestamp;
use mcdns_plan::{GuardOptions, Plan, PlanOptions};
use mcdns_publish::{PublishedZone, Scope};
use rstest::rstest;
use serde_json::json;
use support::primary::{Kind, Primary, SECRET};
use tokio::sync::watch;

use super::{APEX, keys, manager, name};

const WWW: &str = "www.example.com";
const OLD_MARKER: &str = "TXT heritage=external-dns,external-dns/owner=old";

/// A publisher that takes over from the owner `old`.
fn start(bind: &Primary, prefix: &str, adopt: bool) -> PublishedZone {
    open_zone(bind, APEX, json!({"formerOwners": ["old"], "prefix": prefix}), adopt)
}

fn open_zone(bind: &Primary, apex: &str, ownership: serde_json::Value, adopt: bool) -> PublishedZone {
    let mut section = bind.section();
    section["ownership"] = ownership;
    let publisher =
        mcdns_rfc2136::publisher("bind", &[], &manager(), &section, keys("hmac-sha256", SECRET), None).unwrap();
    let (options, leads) = (PlanOptions { adopt, ..PlanOptions::default() }, Arc::new(watch::channel(true).1));
    PublishedZone::new(publisher, manager(), name(apex), options, GuardOptions::default(), leads)
}

/// Publishes these records, and returns the plan afterwards.
async fn publish(zone: &mut PublishedZone, lines: &[&str]) -> Plan {
    let desired = Wishes::of(&name(APEX), lines).unwrap();
    let step = zone.converge(&desired, Scope::Zone, Timestamp(0)).await;
    let plan = zone.preview(&desired, Timestamp(0)).await.unwrap();
    assert!(step.error.is_none() && plan.changes.is_empty(), "{step:?} {plan:?}");
    plan
}

#[rstest]
#[tokio::test]
async fn markers_with_an_unknown_prefix_stay_until_it_is_set(#[values("k8s.", "k8s-", "k8s")] prefix: &str) {
    let bind = Primary::start(Kind::Bind, &[(APEX, &format!("www A 203.0.113.1\n{prefix}a-www {OLD_MARKER}"))]);
    let before = bind.records(APEX);
    let plan = publish(&mut start(&bind, "", false), &["www 60 A 192.0.2.1"]).await;
    assert_eq!(bind.records(APEX), before);
    assert!(plan.skipped[0].why.to_string().contains(&format!("{prefix}a-{WWW}; set ownership.prefix")), "{plan:?}");

    publish(&mut start(&bind, prefix, false), &["www 60 A 192.0.2.1"]).await;
    assert_eq!(bind.data(APEX, WWW, "A"), ["192.0.2.1"]);
}

#[tokio::test]
async fn a_former_owners_marker_without_a_record_blocks_no_name() {
    let bind = Primary::start(Kind::Bind, &[(APEX, &format!("_owner-a.www {OLD_MARKER}"))]);
    publish(&mut start(&bind, "", false), &["www 60 A 192.0.2.1"]).await;
    assert_eq!(bind.data(APEX, WWW, "A"), ["192.0.2.1"]);
}

#[rstest]
#[tokio::test]
async fn the_zones_own_name_server_keeps_its_address(#[values(false, true)] adopt: bool) {
    let bind = Primary::start(Kind::Bind, &[(APEX, "sub NS ns2\nns2 A 203.0.113.2")]);
    let (before, mut zone) = (bind.records(APEX), start(&bind, "", adopt));
    assert_eq!(publish(&mut zone, &["@ 60 NS ns", "ns 60 A 192.0.2.53"]).await.skipped, []);
    let plan = publish(&mut zone, &["ns 60 A 192.0.2.53", "ns2 60 A 192.0.2.53"]).await;
    assert!(plan.skipped[0].why.to_string().contains("name server"), "{plan:?}");
    assert_eq!(bind.records(APEX), before);

    // Simulate an earlier release that adopted the name server's address.
    bind.update(APEX, "add _owner-a.ns.example.com 300 TXT heritage=external-dns,external-dns/owner=prod");
    publish(&mut zone, &[]).await;
    assert_eq!(bind.data(APEX, "ns.example.com", "A"), ["127.0.0.1"]);
}

#[rstest]
#[tokio::test]
async fn owned_addresses_fail_over_despite_a_foreign_address_family(
    #[values(false, true)] adopt: bool,
    #[values(false, true)] is_ipv6: bool,
) {
    let (ipv4, ipv6) = (("A", "192.0.2."), ("AAAA", "2001:db8::"));
    let ((owned_type, network), (foreign_type, other_network)) = if is_ipv6 { (ipv6, ipv4) } else { (ipv4, ipv6) };
    let bind = Primary::start(Kind::Bind, &[(APEX, "")]);
    let mut zone = start(&bind, "", adopt);
    publish(&mut zone, &[&format!("www 60 {owned_type} {network}1")]).await;
    bind.update(APEX, &format!("add {WWW} 60 {foreign_type} {other_network}9"));
    let plan = publish(&mut zone, &[&format!("www 60 {owned_type} {network}2")]).await;
    assert_eq!(bind.data(APEX, WWW, owned_type), [format!("{network}2")]);
    assert_eq!(bind.data(APEX, WWW, foreign_type), [format!("{other_network}9")]);
    assert!(plan.skipped.is_empty() && zone.notices()[0].to_string().contains("do not fail over"), "{plan:?}");

    assert_eq!(publish(&mut zone, &[]).await.held.len(), 1);
    publish(&mut zone, &[&format!("www 60 {owned_type} {network}3")]).await;
    assert_eq!(bind.data(APEX, WWW, owned_type), [format!("{network}3")]);
}

#[tokio::test]
async fn an_emptied_region_fails_over_despite_a_foreign_address_family() {
    let (bind, region) = (Primary::start(Kind::Bind, &[(APEX, "")]), "a.b.c.svc.us.example.com");
    let (mut zone, global) = (start(&bind, "", false), "a.b.c.svc 60 A 192.0.2.2");
    publish(&mut zone, &[global, "a.b.c.svc.us 60 A 192.0.2.1"]).await;
    bind.update(APEX, &format!("add {region} 60 AAAA 2001:db8::9"));
    publish(&mut zone, &[global, "a.b.c.svc.us 60 CNAME a.b.c.svc"]).await;
    assert_eq!(["A", "AAAA"].map(|kind| bind.data(APEX, region, kind).concat()), ["192.0.2.2", "2001:db8::9"]);
}

#[tokio::test]
async fn a_takeover_that_would_delete_an_address_family_is_held() {
    let records = format!("www A 203.0.113.1\nwww AAAA 2001:db8::9\na-www {OLD_MARKER}\naaaa-www {OLD_MARKER}");
    let bind = Primary::start(Kind::Bind, &[(APEX, &records)]);
    let mut zone = start(&bind, "", false);
    publish(&mut zone, &["www 60 A 192.0.2.2"]).await;
    let plan = publish(&mut zone, &["www 60 A 192.0.2.1"]).await;
    assert_eq!(["A", "AAAA"].map(|kind| bind.data(APEX, WWW, kind).concat()), ["192.0.2.1", "2001:db8::9"]);
    zone.release(&plan.held[0].checksum);
    publish(&mut zone, &["www 60 A 192.0.2.1"]).await;
    assert_eq!(["A", "AAAA"].map(|kind| bind.data(APEX, WWW, kind).concat()), ["192.0.2.1", ""]);
}

#[tokio::test]
async fn a_transfer_for_one_name_repairs_all_names() {
    let bind = Primary::start(Kind::Bind, &[(APEX, "")]);
    let (mut zone, lines) = (start(&bind, "", false), ["www 60 A 192.0.2.1", "shop 60 A 192.0.2.2"]);
    publish(&mut zone, &lines).await;
    let before = bind.records(APEX);
    bind.update(APEX, "delete www.example.com\ndelete shop.example.com\ndelete _owner-a.shop.example.com");
    zone.doubt(name(WWW));
    zone.converge(&Wishes::of(&name(APEX), &lines).unwrap(), Scope::Names([name(WWW)].into()), Timestamp(0)).await;
    assert_eq!(bind.records(APEX), before);
}

#[rstest]
#[tokio::test]
async fn names_below_a_dname_or_in_an_undelegated_child_zone_are_skipped(
    #[values(Kind::Bind, Kind::Knot, Kind::PowerDns)] kind: Kind,
) {
    let server =
        Primary::start(kind, &[(APEX, "old DNAME example.net."), ("k8s.example.com", "app CNAME example.net.")]);
    let lines = ["k8s 60 A 192.0.2.1", "app.k8s 60 A 192.0.2.1", "a.old 60 A 192.0.2.1", "www 60 A 192.0.2.1"];
    let plan = publish(&mut start(&server, "", false), &lines).await;
    assert!(plan.skipped.len() == 3 && plan.skipped.iter().all(|one| one.why.is_occluded()), "{plan:?}");
    assert_eq!(server.records(APEX).iter().filter(|line| line.ends_with("192.0.2.1")).count(), 1);
}

/// The zone is transferred before a delegation is written, and each transfer has the names checked again.
#[rstest]
#[case::beside_a_changed_name(&["www 60 A 192.0.2.1 / 192.0.2.2", "zone 60 NS ns.test."])]
#[case::at_an_existing_name(&["www 60 NS ns.test."])]
#[case::to_a_zone_of_the_same_server(&["www 60 A 192.0.2.1", "k8s 60 NS ns.test."])]
#[tokio::test]
async fn a_new_delegation_is_written(#[case] lines: &[&str]) {
    let bind = Primary::start(Kind::Bind, &[(APEX, ""), ("k8s.example.com", "")]);
    let mut zone = start(&bind, "", false);
    publish(&mut zone, &["www 60 A 192.0.2.1"]).await;
    tokio::time::timeout(Duration::from_mins(1), publish(&mut zone, lines)).await.expect("an end of the transfers");
    let records = bind.records(APEX);
    assert!(records.iter().any(|line| line.ends_with(" 60 NS ns.test.")), "{records:?}");
}

/// The wildcard that answers for a name without records (RFC 4592 section 3.3.1).
fn wildcard_for(records: &[String], owner: &str) -> Option<String> {
    let owners: Vec<_> = records.iter().map(|line| name(line.split(' ').next().unwrap())).collect();
    let mut ancestors = std::iter::successors(Some(name(owner)), mcdns_dns::OwnerName::parent);
    let encloser = ancestors.find(|ancestor| owners.iter().any(|one| one.is_at_or_below(ancestor)))?;
    let wildcard = format!("*.{encloser}");
    (encloser != name(owner) && owners.contains(&name(&wildcard))).then_some(wildcard)
}

#[rstest]
#[tokio::test]
async fn foreign_names_resolve_as_before_unless_the_plan_says_otherwise(
    #[values(false, true)] adopt: bool,
    #[values(&[][..], &["old"])] former: &[&str],
) {
    const LABELS: [&str; 9] = ["www", "shop", "mail", "apps", "one.apps", "api.team.apps", "sub", "db.sub", "eu"];
    let apexes: Vec<_> = (0..4).map(|index| format!("z{index}.example")).collect();
    let bind = Primary::start(Kind::Bind, &apexes.iter().map(|apex| (apex.as_str(), "")).collect::<Vec<_>>());
    let mut random = support::random::Rng::from_env();
    for apex in &apexes {
        let mut pick = |among: &[&'static str]| among[random.below(among.len())];
        let open = || open_zone(&bind, apex, json!({"formerOwners": former, "prefix": ["us-", "de-"]}), adopt);
        let mut zone = open();
        for round in 1..6 {
            let (records, mut script) = (
                bind.records(apex),
                vec![format!("add {}.{apex} 60 MX 1 foreign.test.", pick(&["*", "*.apps", "eu"]))],
            );
            for label in [pick(&LABELS), pick(&LABELS)] {
                let (kind, data) =
                    pick(&["A 203.0.113.1", "AAAA 2001:db8:f::1", "TXT foreign"]).split_once(' ').unwrap();
                let (owner, prefix) = (pick(&["", "old", "other"]), pick(&["", "us-", "de-", "unknown-"]));
                let is_in_use = |line: &String| {
                    line.contains(&format!("{}-{label}.", kind.to_lowercase()))
                        || line.starts_with(&format!("{label}.{apex}. 60 {kind} "))
                };
                if !records.iter().chain(&script).any(is_in_use) {
                    script.push(format!("add {label}.{apex} 60 {kind} {data}"));
                    let marker = format!("{prefix}{}-{label}.{apex}", kind.to_lowercase());
                    script.extend(
                        (!owner.is_empty())
                            .then(|| format!("add {marker} 60 TXT heritage=external-dns,external-dns/owner={owner}")),
                    );
                }
            }
            bind.update(apex, &script.join("\n"));
            let lines = LABELS.map(|label| {
                format!(
                    "{label} 60 {}",
                    pick(&["", "A 192.0.2.#", "A 192.0.2.#", "AAAA 2001:db8::#", "CNAME lb#.test.", "NS ns.test."])
                        .replace('#', &round.to_string())
                )
            });
            let desired = Wishes::of(
                &name(apex),
                &lines.iter().map(String::as_str).filter(|line| !line.ends_with(' ')).collect::<Vec<_>>(),
            )
            .unwrap();
            let (before, reviewer) = (bind.records(apex), open());
            let plan = reviewer.preview(&desired, Timestamp(0)).await.unwrap();

            // The running publisher has not seen the foreign changes.
            for scope in [Scope::Names(desired.0.keys().cloned().collect()), Scope::Zone] {
                assert_eq!(zone.converge(&desired, scope, Timestamp(0)).await.error, None);
            }
            let after = bind.records(apex);
            let context = format!(
                "{apex}, round {round}: {before:#?} {after:#?} {}",
                mcdns_plan::to_text(std::slice::from_ref(&plan))
            );
            let cuts = after
                .iter()
                .filter(|line| !before.contains(line))
                .filter_map(|line| line.strip_suffix(" 60 NS ns.test."));
            for line in before.iter().filter(|line| {
                ["203.0.113.", ":f::", "foreign", "=old", "=other"].iter().any(|part| line.contains(part))
            }) {
                let owner = name(line.split(' ').next().unwrap());
                let is_announced = plan
                    .changes
                    .iter()
                    .filter_map(mcdns_plan::Change::before)
                    .any(|old| *old.group.owner() == owner || old.marks.iter().any(|mark| mark.owner == owner));
                let may_take =
                    (adopt || !former.is_empty()) && !line.contains("=other") && !line.starts_with("unknown-");
                let is_hidden = !line.contains("heritage") && cuts.clone().any(|cut| owner.is_at_or_below(&name(cut)));
                assert!(after.contains(line) && !is_hidden || may_take && is_announced, "{line}: {context}");
            }
            let notices: String = reviewer.notices().iter().map(ToString::to_string).collect();
            for probe in LABELS.map(|label| format!("x.{label}.{apex}")) {
                if let Some(wildcard) = wildcard_for(&before, &probe)
                    && wildcard_for(&after, &probe).is_none()
                {
                    assert!(
                        notices.contains(&wildcard) || notices.contains("more names"),
                        "{probe}: {notices} {context}"
                    );
                }
            }
        }
    }
}
