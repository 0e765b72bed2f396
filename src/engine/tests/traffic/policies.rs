//! Which policy governs a record, and bad input.

use builders::{created, gone, ingress_record};
use mcdns_model::{
    LabelOperator, LabelRequirement, LabelSelector, NamespacedName, RecordId, RecordKind,
    traffic::{ExternalTarget, FailoverPolicy, Policy, Tier, Weights},
};
use rstest::rstest;

use super::{THREE, checked, federation, file_policy, host_policy, policy, record, tiers, weights};

#[test]
fn the_oldest_policy_wins_until_it_is_deleted() {
    let tiered = |name, cluster, at| created(host_policy(name, Policy { failover: tiers(cluster), ..policy() }), at);
    let mut federation = federation(THREE, vec![tiered("new", "a", 20), tiered("old", "c", 10)]);
    assert_eq!(federation.content(""), "A 3");
    assert_eq!(federation.policy_conditions("new"), "Conflict:RecordTaken !Healthy:NoRecords");
    federation.engine.take_traffic_update();
    federation.load(vec![gone(tiered("old", "c", 10).key)]);
    assert_eq!((federation.content(""), federation.policy_conditions("new")), ("A 1".into(), "Healthy:Healthy".into()));
    assert_eq!(federation.engine.take_traffic_update().policies.len(), 2);
    federation.load(vec![gone(tiered("new", "a", 20).key)]);
    assert_eq!((federation.content(""), federation.answers("")), ("A 1 2 3".into(), "unsteered".into()));
    assert_eq!(federation.engine.inspect().pools_of(&record()), None);
}

fn external(name: &str, address: &str) -> Policy {
    let target = ExternalTarget {
        name: name.into(),
        addresses: vec![address.parse().expect("an address")],
        ..ExternalTarget::default()
    };
    Policy { external_targets: vec![target], ..policy() }
}

fn with_tier(tier: Tier) -> Policy {
    Policy { failover: FailoverPolicy { tiers: vec![tier], ..FailoverPolicy::default() }, ..policy() }
}

fn selecting(operator: LabelOperator) -> Policy {
    let requirements = vec![LabelRequirement { key: "role".to_owned(), operator, values: Vec::new() }];
    with_tier(Tier { cluster_selector: Some(LabelSelector { requirements }), ..Tier::default() })
}

#[rstest]
#[case(selecting(LabelOperator::Exists), "UnknownCluster", "spec.failover.tiers[0].clusterSelector")]
#[case(
    with_tier(Tier { regions: vec!["US".into(), "eu".into(), "mars".into()], ..Tier::default() }),
    "UnknownRegion", "spec.failover.tiers[0].regions"
)]
#[case(Policy { failover: tiers("aa"), ..policy() }, "UnknownCluster", "spec.failover.tiers[0].clusters")]
#[case(Policy { weights: Some(weights(&[("x", 1)])), ..policy() }, "UnknownCluster", "spec.weights.clusters")]
#[case(
    Policy { targets: vec![RecordId { name: NamespacedName::new("test", "other"), ..record() }], ..policy() },
    "TargetNotFound", "spec.targetRefs[0]"
)]
#[case(external("a", "10.0.0.9"), "TargetLeftOut", "spec.externalTargets[0].name")]
#[case(external("vm", "127.0.0.1"), "TargetLeftOut", "spec.externalTargets[0].addresses")]
fn a_mistake_names_its_field_and_removes_no_answer(#[case] policy: Policy, #[case] reason: &str, #[case] field: &str) {
    let federation = federation(THREE, vec![file_policy(policy)]);
    assert_eq!(federation.content(""), "A 1 2 3");
    assert!(federation.policy_conditions("web").starts_with(&format!("Degraded:{reason}")));
    let [finding] = &federation.engine.inspect().diagnose()[..] else { panic!("{}", federation.report()) };
    assert_eq!((finding.field.as_deref(), finding.object.as_deref()), (Some(field), Some("TrafficPolicy test/web")));
}

#[test]
fn a_selector_that_matches_is_not_reported() {
    assert_eq!(federation(THREE, vec![file_policy(selecting(LabelOperator::DoesNotExist))]).report(), "");
}

#[test]
fn the_findings_and_the_condition_count_the_mistakes_that_they_omit() {
    let weights = Some(Weights::Static((0..100).map(|number| (format!("x{number}").into(), 1)).collect()));
    let federation = federation(THREE, vec![file_policy(Policy { weights, ..policy() })]);
    let count = "; further findings of this kind about this policy: 80";
    assert_eq!(federation.engine.inspect().diagnose().len(), 20);
    assert!(federation.report().contains(count));
    let report = federation.engine.inspect().report_policy(&NamespacedName::new("test", "web")).unwrap();
    assert!(report.conditions.iter().any(|one| one.message.contains(count)));
}

#[test]
fn a_further_policy_for_a_record_does_not_touch_the_other_losers() {
    let mut federation = federation(THREE, ["p1", "p2"].map(|name| host_policy(name, policy())).into());
    federation.engine.take_traffic_update();
    federation.load(vec![host_policy("p3", policy())]);
    assert!(!federation.engine.take_traffic_update().policies.contains(&NamespacedName::new("test", "p2")));
}

#[rstest]
#[case(&["*.apps.example.com"], "mcdns-health-check.apps.example.com")]
#[case(&["*.apps.example.com", "www.example.com"], "www.example.com")]
fn probes_ask_for_a_host_of_the_record(#[case] hosts: &[&str], #[case] expected: &str) {
    let targets = vec![RecordId::object(RecordKind::Ingress, NamespacedName::new("test", "nginx"))];
    let policy = file_policy(Policy { targets, ..checked() });
    let mut federation = federation(THREE, vec![ingress_record("nginx", hosts), policy]);
    let sent: Vec<_> =
        federation.engine.traffic().probe_results().map(|(probe, _)| probe.check.host.as_deref()).collect();
    assert_eq!(sent, [Some(expected); 3]);
    federation.fail(&["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
    assert!(federation.report().contains(&format!("{expected} as the host, which spec.healthCheck.host sets")));
}
