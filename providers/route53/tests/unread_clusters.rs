//! Tests publishing while one of the clusters behind a name cannot be read. Only targets that are known to be gone may
//! be withdrawn, because the others may belong to that cluster.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::OwnerName;
use mcdns_model::{Timestamp, steering::Target};
use mcdns_publish::{RoutedName, Scope, WantedSource};
use rstest::rstest;

use crate::{
    fixture::{
        federation::{Federation, GLOBAL, OHIO_LB, TOKYO_LB, policy},
        name,
    },
    policies::{THREE, managed, published},
};

/// A source whose workload had these targets, and has none now.
pub(crate) struct Lost {
    pub(crate) targets: &'static [&'static str],
    /// A health check has emptied the names.
    pub(crate) is_withdrawn: bool,
}

impl WantedSource for Lost {
    fn names(&self, _: &OwnerName, _: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> {
        Some(Vec::new())
    }

    fn withdrawn_names(&self, owners: &BTreeSet<OwnerName>) -> BTreeSet<OwnerName> {
        owners.iter().filter(|owner| self.is_withdrawn && **owner == name(GLOBAL)).cloned().collect()
    }

    fn incomplete(&self) -> Option<String> {
        Some("a member is unread".to_owned())
    }

    fn known_targets(&self, _: Option<&BTreeSet<OwnerName>>) -> BTreeMap<OwnerName, BTreeSet<Target>> {
        let target = |text: &&str| text.parse().map_or_else(|_| Target::HostName((*text).into()), Target::Address);
        [(name(GLOBAL), self.targets.iter().map(target).collect())].into()
    }
}

#[rstest]
#[case::plain(THREE, "tiers=a+b+c", &["52.0.0.1"], "2 3 100%")]
#[case::weights_stay(THREE, "weights=a:4+b:3+c:1", &["52.0.0.1"], "2 75%, 3 25%")]
#[case::a_standby_is_not_promoted(THREE, "check tiers=a+b weights=a:3+b:1+c:1", &["52.0.0.1"], "2 100%")]
#[case::all_targets_of_a_helper(THREE, "check tiers=a+b weights=a:3+b:1+c:1", &["52.0.0.1", "52.0.0.2"], "3 100%")]
#[case::the_last_addresses_stay(THREE, "weights=a:1+b:1", &["52.0.0.1", "52.0.0.2"], "1 50%, 2 50%")]
#[case::aliases(
    &format!("a us-east-2 {OHIO_LB}; b ap-northeast-1 {TOKYO_LB}"),
    "weights=a:1+b:1",
    &[OHIO_LB],
    &format!("{TOKYO_LB}. 100%")
)]
#[tokio::test]
async fn only_known_targets_are_withdrawn(
    #[case] clusters: &str,
    #[case] spec: &str,
    #[case] lost: &'static [&'static str],
    #[case] expected: &str,
) {
    let (fixture, _) = published(&Federation::service(clusters), policy(spec), &managed()).await;
    let mut writer = fixture.writer(&managed());
    let mut batches = Vec::new();
    for _ in 0..2 {
        let step = writer.step(&Lost { targets: lost, is_withdrawn: false }, Scope::Zone).await;
        assert!(step.error.is_none() && writer.zone.quarantine().is_empty(), "{step:?}");
        while writer.zone.maintain().await {}
        batches.push(fixture.service.batches(&fixture.zone).len());
    }
    assert_eq!((&*fixture.global(""), batches[1]), (expected, batches[0]));
    fixture.assert_no_gap(&[GLOBAL]);
}

#[tokio::test]
async fn an_emptied_name_is_deleted_only_if_all_its_targets_are_known() {
    let (_fixture, writer) = published(&Federation::service(THREE), policy("tiers=a+b"), &managed()).await;
    for (targets, is_deleted) in [(&["52.0.0.1"][..], false), (&["52.0.0.1", "52.0.0.2"], true)] {
        let plan = writer.zone.preview(&Lost { targets, is_withdrawn: true }, Timestamp(0)).await.expect("a plan");
        let changes = plan.changes.iter().chain(plan.held.iter().flat_map(|held| &held.changes));
        assert_eq!(changes.map(|change| change.after().is_none()).collect::<Vec<_>>(), [is_deleted]);
    }
}
