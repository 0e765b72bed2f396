//! The `levels` setting selects whether a service's region and availability zone names are published. Tests that
//! existing names stay up to date after their level is turned off, until they are deleted.

use std::sync::Arc;

use mcdns_plan::{GuardOptions, PlanOptions, Policy};
use mcdns_publish::{OmittedLevels, PublishedZone, Scope};
use rstest::rstest;
use serde_json::json;
use tokio::sync::watch;

use crate::fixture::{APEX, Fixture, federation::Federation, manager, name};

#[rstest]
#[tokio::test]
async fn an_omitted_name_follows_its_service_until_it_is_deleted(
    #[values(Policy::Sync, Policy::UpsertOnly)] policy: Policy,
) {
    let fixture = Fixture::new();
    let federation = Federation::two_services("a r 52.0.0.1; b s 52.0.0.2");
    let mut writer = fixture.writer(&json!({}));
    writer.settle(&federation).await;
    let (options, guard) = (PlanOptions { policy, adopt: false }, GuardOptions { from: 1, ..GuardOptions::default() });
    let leads = Arc::new(watch::channel(true).1);
    writer.zone = PublishedZone::new(writer.publisher.clone(), manager(), name(APEX), options, guard, leads);
    let source = federation.source().omitting(OmittedLevels::new(true, true));
    let count =
        |part: &str| fixture.lines().iter().filter(|line| line.starts_with("web.") && line.contains(part)).count();
    // A cluster in a new region gets no region or availability zone name.
    federation.set_clusters("c t 52.0.0.3");
    writer.step(&source, Scope::Zone).await;

    let names = ["", "r.", "ra.r."].map(|level| name(&format!("web.shop.fed.svc.{level}{APEX}"))).into();
    for (cluster, expected) in [("a r", 0), ("a r 52.0.0.1", 3), ("a r 52.0.0.9", 0)] {
        federation.set_clusters(cluster);
        federation.set_ready("a", u8::from(cluster != "a r"));
        assert!(!writer.zone.holds(&source, &names).await, "{cluster}");
        writer.step(&source, Scope::Names(names.clone())).await;
        assert_eq!((count("52.0.0.1"), count(".svc.")), (expected, 5), "{cluster}: {:?}", fixture.lines());
        assert_eq!(count(" web.shop.fed.svc.r."), 0, "an empty region is no safe fallback under emptyLevels: omit");
        assert!(writer.zone.holds(&source, &names).await, "{cluster}: a drain would wait");
    }

    writer.step(&source, Scope::Zone).await;
    for hold in writer.zone.last_plan().held.clone() {
        assert!(hold.why.to_string().contains("`levels`") && hold.changes[0].reason().contains("`levels`"));
        writer.zone.release(&hold.checksum);
    }
    writer.step(&source, Scope::Zone).await;
    assert_eq!(count(".svc."), if policy == Policy::Sync { 1 } else { 5 });
}
