//! Which policy governs a record, and bad input.

use mcdns_core::traffic::{ExternalTarget, TargetRef, TrafficPolicy};
use rstest::rstest;

use super::{THREE, federation, file_policy, host_policy, policy, record, tiers, weights};
use crate::records::federation::{created, gone};

#[test]
fn the_oldest_policy_wins_until_it_is_deleted() {
    let tiered =
        |name, cluster, at| created(host_policy(name, TrafficPolicy { failover: tiers(cluster), ..policy() }), at);
    let mut federation = federation(THREE, vec![tiered("new", "a", 20), tiered("old", "c", 10)]);
    assert_eq!(federation.content(""), "A 3");
    assert_eq!(federation.policy_conditions("new"), "Conflict:RecordTaken !Healthy:NoRecords");
    federation.engine.take_traffic_changes();
    federation.observe(vec![gone(tiered("old", "c", 10).key)]);
    assert_eq!((federation.content(""), federation.policy_conditions("new")), ("A 1".into(), "Healthy:Healthy".into()));
    assert_eq!(federation.engine.take_traffic_changes().policies.len(), 2);
    federation.observe(vec![gone(tiered("new", "a", 20).key)]);
    assert_eq!((federation.content(""), federation.answers("")), ("A 1 2 3".into(), "unsteered".into()));
    assert_eq!(federation.engine.record_pools(&record()), None);
}

fn external(name: &str, address: &str) -> TrafficPolicy {
    let target = ExternalTarget {
        name: name.into(),
        addresses: vec![address.parse().expect("an address")],
        ..ExternalTarget::default()
    };
    TrafficPolicy { external_targets: vec![target], ..policy() }
}

#[rstest]
#[case(TrafficPolicy { failover: tiers("aa"), ..policy() }, "UnknownCluster", "spec.failover.tiers[0].clusters")]
#[case(TrafficPolicy { weights: Some(weights(&[("x", 1)])), ..policy() }, "UnknownCluster", "spec.weights.clusters")]
#[case(
    TrafficPolicy { target_refs: vec![TargetRef { name: "other".into(), ..TargetRef::to(&record()) }], ..policy() },
    "TargetNotFound", "spec.targetRefs[0]"
)]
#[case(external("a", "10.0.0.9"), "TargetLeftOut", "spec.externalTargets[0].name")]
#[case(external("vm", "127.0.0.1"), "TargetLeftOut", "spec.externalTargets[0].addresses")]
fn a_mistake_names_its_field_and_removes_no_answer(
    #[case] policy: TrafficPolicy,
    #[case] reason: &str,
    #[case] field: &str,
) {
    let federation = federation(THREE, vec![file_policy(policy)]);
    assert_eq!(federation.content(""), "A 1 2 3");
    assert!(federation.policy_conditions("web").starts_with(&format!("Degraded:{reason}")));
    let [finding] = &federation.engine.findings()[..] else { panic!("{}", federation.report()) };
    assert_eq!((finding.field.as_deref(), finding.object.as_deref()), (Some(field), Some("TrafficPolicy test/web")));
}
