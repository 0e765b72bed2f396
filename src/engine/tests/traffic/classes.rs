//! A workload uses its best class of pools.

use std::{num::NonZeroU32, time::Duration};

use builders::{cluster_at, domain, resolves, service_alone, slice};
use mcdns_dns::OwnerName;
use mcdns_engine::{Input, NamePolicy, NameState, RoutedPool, Scenario, Simulator};
use mcdns_model::{
    ConditionStatus, Observation, RecordKind, Resource, ResourceKind,
    traffic::{Drain, DrainPhase, ExternalTarget, FailoverPolicy, Policy, ReadinessPolicy, WhenNone},
};
use mcdns_plan::WantedName;
use proptest::{collection::vec, prelude::*, sample::select};
use rstest::rstest;

use super::{THREE, checked, federation, in_file, in_host, level, nginx, policy, record, tiers, weights};
use crate::federation::Federation;

const CLUSTERS: [(&str, &str); 3] = [("a", "us/us1"), ("b", "us/us2"), ("c", "eu/eu1")];

/// A policy with `minEndpoints: 2` and `whenNone: Keep`.
fn keeping(spec: Policy) -> Observation {
    let readiness = ReadinessPolicy { min_endpoints: NonZeroU32::new(2), when_none: Some(WhenNone::Keep) };
    let policy = Policy { readiness, ..spec };
    in_file(in_host(ResourceKind::TrafficPolicy, "web", Resource::TrafficPolicy(policy.into())))
}

fn tiered() -> Policy {
    Policy { failover: tiers("a | b | c"), ..checked() }
}

/// Sets the state of each cluster from a word: `+` is a ready endpoint, `-` an unready one and `0` none. With `?` the
/// cluster cannot be read, and with `!` its check fails.
fn set(federation: &mut Federation, states: &str) {
    let (mut objects, mut failing) = (Vec::new(), Vec::new());
    for (index, ((name, place), state)) in CLUSTERS.into_iter().zip(states.split(' ')).enumerate() {
        let endpoints: Vec<_> = state.matches(['+', '-']).map(|one| one == "+").collect();
        let status = if state.contains('?') { ConditionStatus::False } else { ConditionStatus::True };
        objects.extend([slice(name, "nginx-1", &endpoints), cluster_at(name, place, status)]);
        failing.extend(state.contains('!').then_some(["10.0.0.1", "10.0.0.2", "10.0.0.3"][index]));
    }
    federation.load(objects);
    federation.fail(&failing);
}

fn in_state(clusters: &str, spec: Policy, states: &str) -> Federation {
    let mut federation = federation(clusters, vec![keeping(spec)]);
    set(&mut federation, states);
    federation.wait_until(100);
    federation
}

/// What a publisher gets for the global name.
fn published(federation: &Federation) -> (WantedName, NamePolicy) {
    let view = federation.engine.default_view();
    let [apex, name] = ["example.com", &level("")].map(|name| OwnerName::parse(name).expect("a name"));
    let wanted = view.wanted_name(&apex, &name).expect("the name exists");
    let policy = view.name_policies(std::slice::from_ref(&wanted)).remove(&name).expect("a policy");
    (wanted, policy)
}

fn by_rank(mut pools: Vec<RoutedPool>) -> String {
    pools.sort_by_key(|pool| pool.rank);
    pools.iter().map(|pool| &*pool.name).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(64)))]

    #[test]
    fn the_first_tier_of_the_best_class_answers(has_check: bool, steps in vec(vec(select(vec![
        // Each state has its rank without and with a check.
        ("++", [1, 1]), ("++?", [4, 1]), ("+-", [2, 2]), ("+?", [4, 2]), ("++!", [1, 3]), ("+!", [2, 3]),
        ("-", [5, 5]), ("0", [6, 6]), ("++?!", [4, 7]), ("-?", [7, 7]),
    ]), 3), 1..6)) {
        let spec = Policy { health_check: checked().health_check.filter(|_| has_check), ..tiered() };
        let mut federation = federation(THREE, vec![keeping(spec)]);
        for (step, states) in (1..).zip(steps) {
            let words = states.iter().map(|(state, _)| *state).collect::<Vec<_>>().join(" ");
            set(&mut federation, &words);
            // A pool that was held down is probed only from the end of that time, and needs a result then.
            federation.wait_until(100 * step - 50);
            set(&mut federation, &words);
            federation.wait_until(100 * step);
            let best = (0..3).min_by_key(|index| states[*index].1[usize::from(has_check)]).unwrap();
            prop_assert_eq!(federation.content(""), format!("A {}", best + 1));
            prop_assert_eq!(federation.answers(""), format!("{}={}", CLUSTERS[best].0, best + 1));
        }
    }
}

#[rstest]
fn a_restart_in_the_only_cluster_changes_no_record(#[values("10.0.0.1, fd::1", "a9.lb.test")] targets: &str) {
    let mut federation = in_state(&format!("a us/us1: {targets}"), tiered(), "++");
    let output = |one: &Federation| {
        (one.served(), published(one), one.endpoints(RecordKind::Service), one.status(RecordKind::Service))
    };
    let before = output(&federation);
    for state in ["-", "0", "-", "+", "++"] {
        set(&mut federation, state);
        assert_eq!(output(&federation), before, "{state}");
    }
}

#[test]
fn a_kept_name_is_reported_as_down_and_has_a_short_ttl_among_several_pools() {
    let federation = in_state(THREE, policy(), "- - 0");
    assert_eq!((federation.content(""), federation.content("eu")), ("A 1 2".into(), "CNAME P.example.com.".into()));
    assert_eq!(published(&federation).0.ttl, 30);
    assert!(federation.conditions(RecordKind::Service).contains("!Ready:NoTargets"));
    assert_eq!(federation.policy_conditions("web"), "!Healthy:NoReadyEndpoints");
    assert!(federation.report().contains("the name keeps its addresses"), "{}", federation.report());
    let inspector = federation.engine.inspect();
    assert_eq!(inspector.summary_of(&record()).unwrap().usage.state(), NameState::NoReadyEndpoints);
    let cluster = &inspector.explain(&level("").parse().unwrap()).record.unwrap().clusters[0];
    assert!(cluster.used && cluster.reason.starts_with("no endpoint is ready (0 of 1)"), "{cluster:?}");
}

#[test]
fn a_service_record_is_denied_by_default_and_its_finding_names_the_remedy() {
    let mut federation = federation(THREE, vec![]);
    set(&mut federation, "- - 0");
    assert_eq!(federation.content(""), "");
    assert!(federation.report().contains("whenNone: Keep"), "{}", federation.report());
}

#[test]
fn a_cordoned_pool_is_in_no_class() {
    let mut federation = in_state("a us/us1: 10.0.0.1", policy(), "-");
    federation.engine.step(Input::Cordon("a".into(), true), federation.now);
    assert_eq!(federation.content(""), "");
}

#[test]
fn an_external_standby_takes_over_from_an_unreadable_cluster() {
    let vm = ExternalTarget { name: "vm".into(), addresses: vec![[10, 0, 0, 7].into()], ..ExternalTarget::default() };
    let spec = Policy { failover: tiers("a"), external_targets: vec![vm], ..policy() };
    let federation = in_state("a us/us1: 10.0.0.1", spec, "++?");
    assert_eq!(federation.content(""), "A 7");
    assert!(!federation.findings().contains(&"all-down".to_owned()));
}

#[rstest]
#[case("++ ++", "A 1, AAAA fd::1")]
#[case("+ ++", "A 2")]
#[case("- ++", "A 2")]
#[case("- -", "A 1, AAAA fd::1")]
fn endpoints_count_for_both_families(#[case] states: &str, #[case] content: &str) {
    assert_eq!(in_state("a us/us1: 10.0.0.1, fd::1; b us/us2: 10.0.0.2", tiered(), states).content(""), content);
}

#[rstest]
#[case("+ ++ -", "A 1", "A 1")]
#[case("+ ++ ++", "A 3", "CNAME P.example.com.")]
#[case("++ ++ +", "A 1", "A 1")]
#[case("- ++ -", "A 2", "A 2")]
fn the_minimum_gives_no_traffic_to_weight_0(#[case] states: &str, #[case] global: &str, #[case] region: &str) {
    let spec = Policy { failover: tiers("a b | c"), weights: Some(weights(&[("*", 1), ("b", 0)])), ..policy() };
    let federation = in_state(THREE, spec, states);
    assert_eq!((federation.content(""), federation.content("us")), (global.into(), region.into()));
}

#[rstest]
#[case::to_too_few(THREE, "++ + -", "A 2")]
#[case::without_endpoints(THREE, "- 0 0", "A 2")]
#[case::the_only_cluster("a us/us1: 10.0.0.1", "0", "A 1")]
fn a_drain_does_not_wait_for_endpoints(#[case] clusters: &str, #[case] states: &str, #[case] content: &str) {
    let (mut federation, drain) = (in_state(clusters, tiered(), states), Drain::new("a".into()));
    let scenario = Scenario::Drain("a".into(), drain.clone());
    let preview = Simulator::new(&federation.engine, &scenario).simulate().unwrap();
    assert!(preview.names.iter().all(|name| !name.after.contains("a")), "{preview:?}");
    federation.engine.step(Input::Drain("a".into(), Some(drain)), federation.now);
    federation.wait_until(10_000);
    let status = federation.engine.inspect().report_drain("a", federation.now).unwrap().status.unwrap();
    assert_eq!((status.phase, federation.content("")), (DrainPhase::Drained, content.into()));
}

#[test]
fn a_host_name_that_does_not_exist_delays_neither_readiness_nor_a_drain() {
    let mut federation = federation("a us/us1: 10.0.0.1", vec![keeping(policy()), service_alone("a", &["typo.test"])]);
    federation.engine.step(Input::Drain("a".into(), Some(Drain::new("a".into()))), federation.now);
    let waits = |one: &Federation| {
        [one.engine.inspect().waits_for_addresses(), !one.engine.default_view().drained_names("a").names.is_empty()]
    };
    assert_eq!(waits(&federation), [true; 2]);
    federation.load(vec![resolves("typo.test", &[])]);
    assert_eq!(waits(&federation), [false; 2]);
}

#[test]
fn a_simulation_does_not_count_a_standby_without_endpoints_as_healthy() {
    let failure = Scenario::Fail { clusters: vec!["a".to_owned()], regions: Vec::new() };
    let result = Simulator::new(&in_state(THREE, tiered(), "++ - 0").engine, &failure).simulate().unwrap();
    assert_eq!(result.names[0].outcome, mcdns_engine::SimulatedOutcome::NoHealthyTarget);
    assert_eq!(result.names[0].after, ["b".into()].into());
}

#[test]
fn too_few_endpoints_start_the_failback_delay() {
    let failover = FailoverPolicy { failback_delay: Duration::from_secs(30), ..tiers("a | b") };
    let mut federation = in_state(THREE, Policy { failover, ..policy() }, "+ ++ ++");
    set(&mut federation, "++ ++ ++");
    for (seconds, content) in [(129, "A 2"), (130, "A 1")] {
        federation.wait_until(seconds);
        assert_eq!(federation.content(""), content);
    }
}

#[rstest]
#[case("++ + +", "abc")]
#[case("+ ++ +", "bac")]
#[case("++! ++! ++!", "abc")]
#[case("++ - ++", "ac")]
fn a_provider_keeps_its_standbys(#[case] states: &str, #[case] order: &str) {
    let (_, policy) = published(&in_state(THREE, tiered(), states));
    assert_eq!([policy.active, policy.healthy, policy.candidates].map(by_rank), [&order[..1], order, order]);
}

#[rstest]
fn a_server_that_sees_only_the_status_agrees(#[values("+++ ++ +", "+ +++ -", "0 - -")] states: &str) {
    let leader = in_state(THREE, tiered(), states);
    let pools = Resource::Pools(leader.engine.inspect().pools_of(&record()).unwrap());
    let mut server = Federation::default();
    server.load(CLUSTERS.map(|(name, place)| cluster_at(name, place, ConditionStatus::True)).into());
    let status = in_host(ResourceKind::ServicePools, "nginx", pools);
    server.load(vec![domain("galactic", "example.com"), nginx(), keeping(tiered()), status]);
    assert_eq!(server.served(), leader.served());
}
