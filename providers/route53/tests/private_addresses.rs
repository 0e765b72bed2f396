//! Tests which private addresses a public hosted zone gets.

use std::collections::BTreeSet;

use mcdns_dns::OwnerName;
use mcdns_publish::{EngineSource, RoutedName, Scope, WantedSource};
use rstest::rstest;
use serde_json::json;

use crate::{
    fixture::{
        Fixture, desired,
        federation::{Federation, GLOBAL, OHIO_LB, policy},
    },
    policies::{managed, published},
};

const MIXED: &str = "a r 52.0.0.1; b r 10.0.0.2";

/// The names of an engine, as a view that has both kinds of address supplies them.
struct InView(EngineSource);

impl WantedSource for InView {
    fn names(&self, apex: &OwnerName, owners: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> {
        let names = self.0.names(apex, owners)?;
        Some(names.into_iter().map(|name| RoutedName { is_from_view: true, ..name }).collect())
    }
}

#[rstest]
#[case::two_clusters(MIXED, "", "1 100%")]
#[case::one_load_balancer("a r 52.0.0.1 10.0.0.1", "", "1 100%")]
#[case::weights("a r 52.0.0.1; b r 10.0.0.2; c r 52.0.0.3", "weights=a:3+b:4+c:1", "1 75%, 3 25%")]
#[case::proximity("a us-east-2 52.0.0.1; b eu-west-1 10.0.0.2", "near", "1 100%")]
#[case::managed_checks(MIXED, "check", "1 100%")]
#[case::alias(&format!("a r {OHIO_LB}; b r 10.0.0.2"), "", &format!("{OHIO_LB}. 100%"))]
#[case::only_private("a r 10.0.0.1; b r 10.0.0.2", "", "10.0.0.1 10.0.0.2 100%")]
#[case::internal_primary(MIXED, "check tiers=b/a", "10.0.0.2 100%")]
#[case::global_ipv6("a r 2600::1; b r 10.0.0.2", "", "10.0.0.2 100%")]
#[tokio::test]
async fn a_public_address_displaces_the_private_ones_of_its_answer(
    #[case] clusters: &str,
    #[case] spec: &str,
    #[case] expected: &str,
) {
    let (fixture, _) = published(&Federation::service(clusters), policy(spec), &managed()).await;
    assert_eq!(fixture.global(""), expected);
}

#[tokio::test]
async fn a_private_address_serves_while_the_public_one_fails() {
    let federation = Federation::service(MIXED);
    let (fixture, mut writer) = published(&federation, policy("check"), &managed()).await;
    assert_eq!(writer.zone.notices(), []);
    federation.fail(&["52.0.0.1"]);
    writer.settle(&federation).await;
    assert_eq!(fixture.global(""), "10.0.0.2 100%");
    fixture.assert_no_gap(&[GLOBAL]);
}

#[tokio::test]
async fn a_private_zone_gets_both_kinds() {
    let fixture = Fixture::with_zone(true);
    fixture.writer(&json!({})).settle(&Federation::service(MIXED)).await;
    assert_eq!(fixture.global(""), "10.0.0.2 1 100%");
}

#[tokio::test]
async fn written_records_keep_both_kinds() {
    let fixture = Fixture::new();
    fixture.writer(&json!({})).converge(&desired(&["www 60 A 10.0.0.1 / 52.0.0.1"])).await;
    assert_eq!(fixture.lines(), ["www.example.com. A 10.0.0.1 52.0.0.1"]);
}

#[tokio::test]
async fn the_removal_of_a_private_address_waits_behind_a_failover() {
    let fixture = Fixture::new();
    let federation = Federation::two_services("a r 52.0.0.1; b r 10.0.0.2; c r 52.0.0.3");
    let mut writer = fixture.writer(&json!({}));
    writer.step(&InView(federation.source()), Scope::Zone).await;
    assert_eq!(fixture.global(""), "10.0.0.2 1 3 100%");

    let earlier = fixture.service.batches(&fixture.zone).len();
    federation.set_workload_ready("c", "web", 0);
    writer.settle(&federation).await;
    let batches = fixture.service.batches(&fixture.zone).split_off(earlier);
    let position = |owner: &str| batches.iter().position(|batch| batch.iter().any(|one| one.set.name == owner));
    assert!(position(GLOBAL).expect("a failover") < position("api.shop.fed.svc.example.com.").expect("a rewrite"));
    assert_eq!(fixture.global(""), "1 100%");
    fixture.assert_no_gap(&[GLOBAL, "api.shop.fed.svc.example.com."]);
}
