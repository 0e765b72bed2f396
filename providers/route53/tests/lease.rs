//! Tests takeovers of the publishing lease between linked sites that publish routing policies and health checks.
//!
//! The new holder may have an *older* site report or TrafficPolicy than the previous holder has published. A health
//! check is *retired* once the lease lists it for deletion.

use std::collections::BTreeSet;

use battery::TestSite;
use mcdns_dns::OwnerName;
use mcdns_model::{
    NamespacedName,
    steering::Target,
    traffic::{ExternalTarget, Policy},
};
use mcdns_publish::{EngineSource, RoutedName, WantedSource};
use support::route53::{Action, Fault};

use crate::{
    fixture::{
        APEX, Fixture,
        federation::{Federation, GLOBAL, policy},
        manager, name,
    },
    policies::{THREE, managed},
};

const TIERS: &str = "check tiers=a+b weights=a:3+b:1+c:1";

/// Creates the linked sites `a` and `b`. Site `a` holds the lease, and has published a policy with health checks.
async fn setup() -> (Fixture, Federation, [TestSite; 2]) {
    let (fixture, federation) = (Fixture::new(), Federation::service(THREE));
    federation.set_policy(Some(policy(TIERS)));
    let site = |site| TestSite::new(fixture.publisher(&managed()), manager(), name(APEX), site, &["a", "b"]);
    let mut sites = ["a", "b"].map(site);
    sites[0].run(1).await;
    publish(&mut sites[0], &federation).await;
    (fixture, federation, sites)
}

async fn publish(site: &mut TestSite, federation: &Federation) {
    let step = site.publish(&federation.source()).await;
    assert!(step.error.is_none() && step.again.is_empty() && site.zone.quarantine().is_empty(), "{step:?}");
}

#[tokio::test]
async fn a_deposed_site_deletes_no_health_check() {
    let (fixture, federation, [mut a, mut b]) = setup().await;
    let checks = fixture.service.health_checks().into_keys();
    federation.set_policy(None);
    publish(&mut a, &federation).await;
    b.run(35).await;
    federation.set_policy(Some(policy(TIERS)));
    publish(&mut b, &federation).await;
    while a.zone.maintain().await {}
    assert!(fixture.service.health_checks().into_keys().eq(checks));
    assert!(!a.lease.status().is_held);
    for batch in &fixture.service.batches(&fixture.zone)[1..] {
        let lease = batch.iter().filter(|change| change.set.name.starts_with("_mcdns-lease-"));
        assert_eq!(lease.map(|change| change.action).collect::<Vec<_>>(), [Action::Delete, Action::Create]);
    }
}

#[tokio::test]
async fn a_retired_health_check_is_never_used_again() {
    let (fixture, federation, [mut a, mut b]) = setup().await;
    let retired = fixture.service.health_checks();
    federation.set_policy(None);
    publish(&mut a, &federation).await;
    // The checks are retired but still exist, as if the deletions were delayed.
    fixture.service.fail("DeleteHealthCheck", Fault::AccessDenied, 1);
    while a.zone.maintain().await {}
    b.run(35).await;
    federation.set_policy(Some(policy(TIERS)));
    publish(&mut b, &federation).await;
    assert_eq!(fixture.service.health_checks().len(), 6);
    while b.zone.maintain().await {}
    let left = fixture.service.health_checks();
    assert!(left.len() == 3 && left.keys().all(|id| !retired.contains_key(id)), "{left:?}");
    assert!(fixture.service.deleted_in_use().is_empty());
    fixture.assert_no_gap(&[GLOBAL]);
}

#[tokio::test]
async fn an_older_report_adds_no_routed_set() {
    let (fixture, federation, [_, mut b]) = setup().await;
    federation.set_clusters("a us-east-2 52.0.0.9");
    b.run(35).await;
    publish(&mut b, &federation).await;
    assert!(!fixture.lines().concat().contains("52.0.0.9"), "{:?}", fixture.lines());
    assert_eq!(fixture.global(""), "2 100%");
    b.view.sites.get_mut("a").expect("a site").sequence = 2;
    publish(&mut b, &federation).await;
    assert_eq!(fixture.global(""), "2 25%, 9 75%");
}

#[tokio::test]
async fn a_lease_with_another_ttl_quarantines_no_name() {
    let (fixture, federation, [mut a, _]) = setup().await;
    let mut records = fixture.service.records(&fixture.zone).into_iter();
    let mut lease = records.find(|set| set.name.starts_with("_mcdns-lease-")).expect("a lease");
    lease.ttl = Some(300);
    fixture.service.put_foreign(&fixture.zone, lease);
    federation.set_policy(None);
    assert_eq!(a.publish(&federation.source()).await.error.map(|error| error.kind()), Some("conflict"));
    publish(&mut a, &federation).await;
}

/// A source whose policies all have this version.
struct Versioned(EngineSource, i64);

impl WantedSource for Versioned {
    fn names(&self, apex: &OwnerName, owners: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> {
        self.0.names(apex, owners)
    }

    fn failed_targets(&self, owner: &OwnerName) -> BTreeSet<Target> {
        self.0.failed_targets(owner)
    }

    fn policies_newer_than(&self, version: i64, policies: BTreeSet<NamespacedName>) -> BTreeSet<NamespacedName> {
        if self.1 > version { policies } else { BTreeSet::new() }
    }
}

#[tokio::test]
async fn an_older_policy_is_published_only_if_all_addresses_are_down() {
    let (fixture, federation, [mut a, mut b]) = setup().await;
    a.view.sites.get_mut("a").expect("a site").config = (1, 20, 0);
    a.run(10).await;
    federation.set_policy(Some(policy("check weights=a:4+b:3+c:1")));
    publish(&mut a, &federation).await;
    let newer = fixture.global("");
    b.run(35).await;
    let mut answers = async |spec: &str, version, failing: &[&str]| {
        federation.set_policy(Some(policy(spec)));
        federation.fail(failing);
        assert_eq!(b.publish(&Versioned(federation.source(), version)).await.error, None);
        fixture.global("")
    };
    let older = "check weights=a:1+b:1+c:1";
    assert_eq!(answers(older, 10, &[]).await, newer);
    assert_eq!(answers(older, 10, &["52.0.0.1"]).await, "2 75%, 3 25%");
    assert_eq!(answers("check weights=a:1+b:1+c:3", 30, &["52.0.0.1"]).await, "2 25%, 3 75%");
    assert_eq!(answers(older, 10, &["52.0.0.1", "52.0.0.2"]).await, "3 100%");
    assert_eq!(answers("check tiers=b", 10, &[]).await, "3 100%");
    assert_eq!(answers(older, 10, &["52.0.0.1", "52.0.0.2", "52.0.0.3"]).await, "3 100%");
    // Address 3 fails mcdns's probe but stays published, because Route 53 checks it itself.
    assert_eq!(answers(older, 10, &["52.0.0.1", "52.0.0.3"]).await, "2 50%, 3 50%");
    fixture.assert_no_gap(&[GLOBAL]);
}

#[tokio::test]
async fn an_external_target_of_an_older_policy_is_withheld() {
    let (fixture, federation, [mut a, mut b]) = setup().await;
    a.view.sites.get_mut("a").expect("a site").config = (1, 20, 0);
    federation.set_policy(Some(policy("check")));
    publish(&mut a, &federation).await;
    b.run(35).await;
    let target = ExternalTarget { name: "old".into(), addresses: vec![[52, 0, 0, 7].into()], ..Default::default() };
    federation.set_policy(Some(Policy { external_targets: vec![target], ..policy("check") }));
    let all = ["52.0.0.2", "52.0.0.1", "52.0.0.3"];
    for (version, failing) in [(10, 0..0), (10, 0..2), (10, 1..3), (10, 0..3), (30, 0..3)] {
        federation.fail(&all[failing]);
        assert_eq!(b.publish(&Versioned(federation.source(), version)).await.error, None);
        assert_eq!(fixture.lines().concat().contains("52.0.0.7"), version > 20, "{:?}", fixture.lines());
    }
}

#[tokio::test]
async fn an_older_policy_replaces_a_primary_only_if_it_is_known_to_lack_backends() {
    let (fixture, federation, [mut a, mut b]) = setup().await;
    a.view.sites.get_mut("a").expect("a site").config = (1, 20, 0);
    federation.set_policy(Some(policy("tiers=c/b")));
    let newer = Federation::service("c eu-west-1 52.0.0.9");
    newer.set_policy(Some(policy("tiers=c/b")));
    publish(&mut a, &newer).await;
    b.run(35).await;
    for (cluster, expected) in [("c eu-west-1 52.0.0.4", "9 100%"), ("c eu-west-1 52.0.0.9", "2 100%")] {
        federation.set_clusters(cluster);
        federation.set_ready("c", 0);
        publish(&mut b, &federation).await;
        assert_eq!(fixture.global(""), expected);
    }
}

#[tokio::test]
async fn a_holder_with_an_older_policy_follows_a_changed_address() {
    let (fixture, federation, [mut a, mut b]) = setup().await;
    a.view.sites.get_mut("a").expect("a site").config = (1, 20, 0);
    federation.set_policy(Some(policy("tiers=c/b")));
    publish(&mut a, &federation).await;
    federation.set_clusters("c eu-west-1 52.0.0.5");
    b.run(35).await;
    for (cluster, expected) in [("c eu-west-1 52.0.0.5", "5 100%"), ("c eu-west-1 52.0.0.4", "4 100%")] {
        federation.set_clusters(cluster);
        publish(&mut b, &federation).await;
        assert_eq!(fixture.global(""), expected);
    }
}
