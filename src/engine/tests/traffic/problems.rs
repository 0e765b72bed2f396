//! What a running server reports about the health of a workload.

use std::time::Duration;

use builders::{cluster_at, gone, service, service_alone, slice};
use mcdns_dns::OwnerName;
use mcdns_engine::Input;
use mcdns_model::{
    ConditionStatus, NamespacedName, RecordKind, Resource, ResourceKind,
    check::{Cause, Reason, Severity},
    traffic::{Drain, FailoverPolicy, Policy},
};
use rstest::rstest;

use super::{
    checked, federation, file_policy, host_policy, in_host, level, policy, record, tiers, weights, with_policy,
};
use crate::federation::Federation;

const TWO: &str = "a us/us1: 10.0.0.1; b eu/eu1: 10.0.0.2";

fn tiered() -> Policy {
    Policy { failover: tiers("a | b"), ..checked() }
}

/// Applies states such as `drained+zero up`, one word for each cluster.
fn in_state(spec: Option<Policy>, states: &str) -> Federation {
    let (mut federation, mut failing) = (federation(TWO, Vec::from_iter(spec.map(file_policy))), Vec::new());
    federation.fail(&[]);
    let clusters = [("a", "us/us1", "10.0.0.1"), ("b", "eu/eu1", "10.0.0.2")];
    for ((name, place, address), word) in clusters.into_iter().zip(states.split(' ')) {
        for state in word.split('+').filter(|state| *state != "up") {
            failing.extend((state == "failing").then_some(address));
            let now = federation.now;
            match state {
                "failing" => continue,
                "zero" => federation.load(vec![slice(name, "nginx-1", &[])]),
                "unready" => federation.load(vec![slice(name, "nginx-1", &[false])]),
                "deleted" => federation.load(service(name, &[]).into_iter().map(|one| gone(one.key)).collect()),
                "lost" => federation.load(vec![cluster_at(name, place, ConditionStatus::False)]),
                "cordoned" => federation.engine.step(Input::Cordon(name.into(), true), now),
                "drained" => federation.engine.step(Input::Drain(name.into(), Some(Drain::new(name.into()))), now),
                other => unreachable!("unknown state {other}"),
            };
        }
    }
    federation.fail(&failing);
    federation.wait_until(1000);
    federation
}

/// The reasons of the record's warnings and errors. `!` marks an error, and `<a` the cause.
fn problems(federation: &Federation) -> String {
    let mut all = federation.engine.inspect().problems();
    all.retain(|one| one.severity != Severity::Info && one.subject == Some((&record()).into()));
    let shown = all.iter().map(|one| {
        assert!(one.help.is_some(), "{one}");
        let cause = if let Some(Cause::Cluster(name)) = &one.cause { format!("<{name}") } else { String::new() };
        format!("{}{}{cause}", one.reason.as_str(), if one.severity == Severity::Error { "!" } else { "" })
    });
    shown.collect::<Vec<_>>().join(" ")
}

#[rstest]
#[case("up up", "", "")]
#[case("zero zero", "scaled-to-zero", "scaled-to-zero")]
#[case("zero+lost deleted", "scaled-to-zero", "scaled-to-zero")]
#[case("unready zero", "no-ready-endpoints!", "no-ready-endpoints!")]
#[case("unready cordoned", "no-ready-endpoints!", "no-ready-endpoints!")]
#[case("deleted deleted", "no-usable-target!", "no-usable-target!")]
#[case("cordoned cordoned", "no-usable-target!", "no-usable-target!")]
#[case("unready up", "pool-down", "failed-over")]
#[case("deleted up", "", "failed-over")]
#[case("up zero", "pool-down", "no-standby")]
#[case("up deleted", "", "no-standby")]
#[case("up failing", "", "check-failing no-standby")]
#[case("failing deleted", "", "check-failing all-checks-failing!")]
#[case("lost up", "pool-down<a", "pool-down<a")]
#[case("lost+failing up", "pool-down<a", "check-failing<a failed-over<a")]
#[case("lost deleted", "all-clusters-unready!<a", "all-clusters-unready<a")]
#[case("lost unready", "all-clusters-unready!", "all-clusters-unready")]
#[case("cordoned up", "", "")]
#[case("lost+cordoned+failing up", "", "")]
#[case("drained up", "", "")]
#[case("drained+zero up", "", "")]
#[case("up cordoned+deleted", "", "")]
fn each_state_has_its_problem(#[case] states: &str, #[case] plain: &str, #[case] with_tiers: &str) {
    for (spec, expected) in [(None, plain), (Some(tiered()), with_tiers)] {
        let federation = in_state(spec, states);
        assert_eq!(problems(&federation), expected, "{states}");
        let findings = federation.engine.inspect().diagnose();
        assert!(findings.iter().all(|one| one.severity != Severity::Error), "an outage fails no check of the input");
    }
}

#[rstest]
fn unready_pods_are_named_beside_a_missing_cluster(#[values("lost unready", "cordoned unready")] states: &str) {
    let all = in_state(None, states).engine.inspect().problems();
    assert!(all.iter().any(|one| one.message.ends_with("; no endpoint is ready in b")), "{all:?}");
}

#[test]
fn a_cluster_that_a_policy_counts_on_is_missed() {
    let weighted = |weight| Some(Policy { weights: Some(weights(&[("a", 1), ("b", weight)])), ..policy() });
    assert_eq!([1, 0].map(|weight| problems(&in_state(weighted(weight), "up deleted"))), ["pool-down", ""]);
    let federation = in_state(Some(Policy { failover: tiers("a"), ..policy() }), "up deleted");
    let message = "no standby is left: the object is missing in b";
    assert_eq!(federation.message(RecordKind::Service, "Degraded"), message);
    assert_eq!(in_state(None, "drained+zero up").message(RecordKind::Service, "Degraded"), "no endpoint is ready in a");
}

#[test]
fn only_a_load_balancer_that_never_had_an_address_is_pending() {
    let mut federation = federation("a us/us1: 10.0.0.1", vec![service_alone("a", &[])]);
    for is_ready in [false, true] {
        federation.load(vec![slice("a", "nginx-1", &[is_ready])]);
        assert_eq!(problems(&federation), Reason::AddressPending.as_str());
    }
    federation.load(service("a", &["10.0.0.1"]));
    assert_eq!(problems(&federation), "");
    federation.load(service("a", &[]));
    federation.wait_until(1000);
    assert_eq!(problems(&federation), "no-usable-target!");
}

#[test]
fn explain_names_the_setting_that_denies_a_name() {
    let name = OwnerName::parse(&level("")).expect("a name");
    let is_named = |states| {
        in_state(None, states).engine.inspect().explain(&name).hints.iter().any(|hint| hint.contains("is Deny"))
    };
    assert_eq!(["zero unready", "zero up"].map(is_named), [true, false]);
}

#[test]
fn the_reason_of_an_update_names_a_failover_and_a_failback() {
    let mut federation = federation(TWO, vec![host_policy("web", tiered())]);
    let [_, over, back] = [&[][..], &["10.0.0.1"], &[]].map(|failing| {
        federation.fail(failing);
        let status = federation.engine.inspect().policy_health(&NamespacedName::new("test", "web")).expect("a policy");
        federation
            .load(vec![in_host(ResourceKind::PolicyStatus, "web", Resource::PolicyStatus(status.into()))])
            .reason()
    });
    assert_eq!([&over, &back], ["TrafficPolicy test/web failed over to b", "TrafficPolicy test/web failed back to a"]);

    let failover = FailoverPolicy { failback_delay: Duration::from_mins(1), ..tiers("a | b") };
    let mut federation = with_policy(TWO, Policy { failover, ..checked() });
    federation.fail(&["10.0.0.1"]);
    federation.fail(&[]);
    assert_eq!(problems(&federation), "failed-over");
    federation.now = federation.engine.next_deadline();
    assert_eq!(federation.load(Vec::new()).reason(), back);
}

#[test]
fn the_reason_of_an_update_names_a_drain() {
    let mut federation = federation(TWO, Vec::new());
    federation.engine.step(Input::Drain("move".into(), Some(Drain::new("a".into()))), federation.now);
    federation.engine.take_traffic_update();
    federation.now = federation.engine.next_deadline();
    assert_eq!(federation.load(Vec::new()).reason(), "drain move has advanced");
}
