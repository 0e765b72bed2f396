//! The publishing loop in a zone that others write to.

use std::sync::Arc;

use mcdns_model::Timestamp;
use mcdns_plan::{GuardOptions, Plan, PlanOptions};
use mcdns_publish::{PublishedZone, Scope, battery::Wishes};
use rstest::rstest;
use serde_json::json;
use support::primary::{Kind, Primary, SECRET};
use tokio::sync::watch;

use super::{APEX, keys, manager, name};

const WWW: &str = "www.example.com";
const OLD_MARKER: &str = "TXT heritage=external-dns,external-dns/owner=old";

/// A publisher that takes over from the owner `old`.
fn start(bind: &Primary, prefix: &str, adopt: bool) -> PublishedZone {
    let mut section = bind.section();
    section["ownership"] = json!({"formerOwners": ["old"], "prefix": prefix});
    let publisher = crate::publisher("bind", &[], &manager(), &section, keys("hmac-sha256", SECRET), None).unwrap();
    let (options, leads) = (PlanOptions { adopt, ..PlanOptions::default() }, Arc::new(watch::channel(true).1));
    PublishedZone::new(publisher, manager(), name(APEX), options, GuardOptions::default(), leads)
}

/// Publishes these records, and returns the plan afterwards.
async fn publish(zone: &mut PublishedZone, lines: &[&str]) -> Plan {
    let wishes = Wishes::of(&name(APEX), lines).unwrap();
    let step = zone.converge(&wishes, Scope::Zone, Timestamp(0)).await;
    let plan = zone.preview(&wishes, Timestamp(0)).await.unwrap();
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
    let bind = Primary::start(Kind::Bind, &[(APEX, "")]);
    let (before, mut zone) = (bind.records(APEX), start(&bind, "", adopt));
    assert_eq!(publish(&mut zone, &["@ 60 NS ns", "ns 60 A 192.0.2.53"]).await.skipped, []);
    let plan = publish(&mut zone, &["ns 60 A 192.0.2.53"]).await;
    assert!(plan.skipped[0].why.to_string().contains("name server"), "{plan:?}");
    assert_eq!(bind.records(APEX), before);

    // An earlier release has adopted it.
    bind.update(APEX, "add _owner-a.ns.example.com 300 TXT heritage=external-dns,external-dns/owner=prod");
    publish(&mut zone, &[]).await;
    assert_eq!(bind.data(APEX, "ns.example.com", "A"), ["127.0.0.1"]);
}

#[rstest]
#[tokio::test]
async fn our_addresses_fail_over_beside_the_other_family(
    #[values(false, true)] adopt: bool,
    #[values(false, true)] is_ipv6: bool,
) {
    let (ipv4, ipv6) = (("A", "192.0.2."), ("AAAA", "2001:db8::"));
    let ((ours, network), (theirs, other_network)) = if is_ipv6 { (ipv6, ipv4) } else { (ipv4, ipv6) };
    let bind = Primary::start(Kind::Bind, &[(APEX, "")]);
    let mut zone = start(&bind, "", adopt);
    publish(&mut zone, &[&format!("www 60 {ours} {network}1")]).await;
    bind.update(APEX, &format!("add {WWW} 60 {theirs} {other_network}9"));
    let plan = publish(&mut zone, &[&format!("www 60 {ours} {network}2")]).await;
    assert_eq!(bind.data(APEX, WWW, ours), [format!("{network}2")]);
    assert_eq!(bind.data(APEX, WWW, theirs), [format!("{other_network}9")]);
    assert!(plan.skipped[0].why.to_string().contains("do not fail over"), "{plan:?}");
}

#[tokio::test]
async fn an_emptied_region_fails_over_beside_the_other_family() {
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
    let (before, mut zone) = (bind.records(APEX), start(&bind, "", false));
    let plan = publish(&mut zone, &["www 60 A 192.0.2.1"]).await;
    assert_eq!(bind.records(APEX), before);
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
