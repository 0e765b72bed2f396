//! Holds on the objects of one namespace.

use std::ops::Range;

use builders::host_object;
use mcdns_model::{
    IngressRecordFact, Observation, Resource, ResourceKind,
    check::{Finding, Reason, Severity},
};
use rstest::rstest;

use super::{all_gone, federation, rule::step};
use crate::federation::Federation;

fn records(namespace: &str, numbers: Range<usize>) -> Vec<Observation> {
    let record = |number| {
        let hosts = vec![format!("{namespace}{number}.example.com")];
        let fact = Resource::IngressRecord(IngressRecordFact { hosts, ..IngressRecordFact::default() });
        host_object(ResourceKind::IngressRecord, namespace, &format!("web{number}"), fact)
    };
    numbers.map(record).collect()
}

fn findings(federation: &Federation, reason: Reason) -> Vec<Finding> {
    federation.engine.inspect().diagnose().into_iter().filter(|finding| finding.reason == reason).collect()
}

/// `preview` deletes all its records, and then `shop` does.
#[rstest]
#[case::later(1, 15_000, &["preview"])]
#[case::within_the_window(1, 5000, &["preview", "shop"])]
#[case::later_but_many(10, 15_000, &["preview", "shop"])]
fn a_hold_takes_in_no_later_deletion_of_another_namespace(
    #[case] of_shop: usize,
    #[case] deleted_at: i64,
    #[case] held: &[&str],
) {
    let (mut federation, _) = federation(0);
    let (preview, shop) = (records("preview", 0..50), records("shop", 0..of_shop));
    step(&mut federation, 0, [preview.clone(), shop.clone()].concat());
    step(&mut federation, 0, all_gone(&preview));
    step(&mut federation, deleted_at, all_gone(&shop));
    step(&mut federation, 60_000, Vec::new());

    let told = findings(&federation, Reason::StillInEffect);
    let mut told: Vec<&str> = told.iter().filter_map(|finding| Some(&*finding.key()?.namespace)).collect();
    told.sort_unstable();
    assert_eq!(told, held);
    let [hold] = &findings(&federation, Reason::DeletionHeld)[..] else { panic!("one hold is expected") };
    let is_one_team = held.len() == 1;
    assert_eq!(hold.severity, if is_one_team { Severity::Warning } else { Severity::Error });
    assert_eq!(hold.message.starts_with("in namespace preview, "), is_one_team, "{}", hold.message);
    assert_eq!(federation.engine.inspect().record_ids().count(), if is_one_team { 50 } else { 50 + of_shop });
}
