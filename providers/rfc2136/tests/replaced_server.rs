//! Tests a primary that is replaced by one without the published records.

use std::sync::Arc;

use battery::Wishes;
use mcdns_model::Timestamp;
use mcdns_plan::{GuardOptions, PlanOptions};
use mcdns_publish::{PublishedZone, Scope};
use rstest::rstest;
use support::primary::{Kind, Options, Primary};
use tokio::sync::watch;

use super::{APEX, manager, name, open};

#[rstest]
#[tokio::test]
async fn a_replaced_server_gets_all_names_whatever_its_serial(
    #[values(Kind::Bind, Kind::Knot)] kind: Kind,
    #[values(0, 2)] serial_lead: u32,
) {
    let mut old = Primary::start(kind, &[(APEX, "")]);
    let publisher = open(old.address, &manager());
    let leadership = Arc::new(watch::channel(true).1);
    let guard = GuardOptions::default();
    let mut zone = PublishedZone::new(publisher, manager(), name(APEX), PlanOptions::default(), guard, leadership);
    let first = Wishes::of(&name(APEX), &["api 60 A 192.0.2.1"]).unwrap();
    assert_eq!(zone.converge(&first, Scope::Zone, Timestamp(0)).await.done, 1);
    let serial = old.serial(APEX) + serial_lead;

    old.stop();
    let second = Wishes::of(&name(APEX), &["api 60 A 192.0.2.1", "www 60 A 192.0.2.2"]).unwrap();
    let step = zone.converge(&second, Scope::Names([name("www.example.com")].into()), Timestamp(1)).await;
    assert_eq!(step.error.unwrap().kind(), "unavailable");
    assert!(zone.needs_reading());

    let new = Primary::start_with(kind, &[(APEX, "")], Options { address: Some(old.address), ..Options::default() });
    for index in new.serial(APEX)..serial {
        new.update(APEX, &format!("add other{index}.example.com 60 TXT theirs"));
    }
    assert_eq!(new.serial(APEX), serial);
    zone.converge(&second, Scope::Names(step.again), Timestamp(2)).await;
    assert_eq!(new.data(APEX, "api.example.com", "A"), ["192.0.2.1"]);
    assert_eq!(new.data(APEX, "www.example.com", "A"), ["192.0.2.2"]);
}
