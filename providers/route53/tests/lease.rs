//! Linked sites with managed health checks and routed sets.

use mcdns_publish::battery::TestSite;
use support::route53::{Action, Fault};

use crate::{
    common::{
        APEX, Place,
        federation::{Federation, GLOBAL, policy},
        manager, name,
    },
    policies::{THREE, managed},
};

const TIERS: &str = "check tiers=a+b weights=a:3+b:1+c:1";

/// Site `a` has published a policy with health checks.
async fn setup() -> (Place, Federation, [TestSite; 2]) {
    let (place, federation) = (Place::new(), Federation::service(THREE));
    federation.set_policy(Some(policy(TIERS)));
    let site = |site| TestSite::new(place.publisher(&managed()), manager(), name(APEX), site, &["a", "b"]);
    let mut sites = ["a", "b"].map(site);
    sites[0].run(1).await;
    publish(&mut sites[0], &federation).await;
    (place, federation, sites)
}

async fn publish(site: &mut TestSite, federation: &Federation) {
    let step = site.publish(&federation.source()).await;
    assert!(step.error.is_none() && step.again.is_empty() && site.zone.quarantine().is_empty(), "{step:?}");
}

#[tokio::test]
async fn a_deposed_site_deletes_no_health_check() {
    let (place, federation, [mut a, mut b]) = setup().await;
    let checks = place.service.health_checks().into_keys();
    federation.set_policy(None);
    publish(&mut a, &federation).await;
    b.run(35).await;
    federation.set_policy(Some(policy(TIERS)));
    publish(&mut b, &federation).await;
    while a.zone.maintain().await {}
    assert!(place.service.health_checks().into_keys().eq(checks));
    assert!(!a.lease.status().is_held);
    for batch in &place.service.batches(&place.zone)[1..] {
        let lease = batch.iter().filter(|change| change.set.name.starts_with("_mcdns-lease-"));
        assert_eq!(lease.map(|change| change.action).collect::<Vec<_>>(), [Action::Delete, Action::Create]);
    }
}

#[tokio::test]
async fn a_retired_health_check_is_never_used_again() {
    let (place, federation, [mut a, mut b]) = setup().await;
    let retired = place.service.health_checks();
    federation.set_policy(None);
    publish(&mut a, &federation).await;
    // The checks are retired but still exist, as if the deletions were delayed.
    place.service.fail("DeleteHealthCheck", Fault::AccessDenied, 1);
    while a.zone.maintain().await {}
    b.run(35).await;
    federation.set_policy(Some(policy(TIERS)));
    publish(&mut b, &federation).await;
    assert_eq!(place.service.health_checks().len(), 6);
    while b.zone.maintain().await {}
    let left = place.service.health_checks();
    assert!(left.len() == 3 && left.keys().all(|id| !retired.contains_key(id)), "{left:?}");
    assert!(place.service.deleted_in_use().is_empty());
    place.assert_no_gap(&[GLOBAL]);
}

#[tokio::test]
async fn an_older_report_adds_no_routed_set() {
    let (place, federation, [_, mut b]) = setup().await;
    federation.set_clusters("a us-east-2 52.0.0.9");
    b.run(35).await;
    publish(&mut b, &federation).await;
    assert!(!place.lines().concat().contains("52.0.0.9"), "{:?}", place.lines());
    assert_eq!(place.global(""), "2 100%");
    b.view.sites.get_mut("a").expect("a site").sequence = 2;
    publish(&mut b, &federation).await;
    assert_eq!(place.global(""), "2 25%, 9 75%");
}

#[tokio::test]
async fn a_lease_with_another_ttl_quarantines_no_name() {
    let (place, federation, [mut a, _]) = setup().await;
    let mut records = place.service.records(&place.zone).into_iter();
    let mut lease = records.find(|set| set.name.starts_with("_mcdns-lease-")).expect("a lease");
    lease.ttl = Some(300);
    place.service.put_foreign(&place.zone, lease);
    federation.set_policy(None);
    assert_eq!(a.publish(&federation.source()).await.error.map(|error| error.kind()), Some("conflict"));
    publish(&mut a, &federation).await;
}
