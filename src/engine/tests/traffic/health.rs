//! Health checks and failover.

use std::time::Duration;

use builders::{base_objects, cluster_at, gone, placement, service_alone, service_record, slice};
use mcdns_engine::{Engine, Input, Setup, TrafficEventKind, TrafficOptions};
use mcdns_model::{
    ConditionStatus, NamespacedName, Object, Observation, Origin, RecordId, RecordKind, Resource, ResourceKind, Scope,
    ServiceRecordFact,
    traffic::{
        AddressVerdict, CheckPolicy, ExternalTarget, FailoverPolicy, Policy, ProbeFlags, ProbeLimits, ProbeResult,
        Protocol, Tier,
    },
};
use rstest::rstest;

use super::{THREE, checked, federation, file_policy, nginx, policy, record, tiers, with_policy};
use crate::federation::Federation;

#[test]
fn a_failing_address_leaves_all_levels_and_returns() {
    let mut federation = with_policy(THREE, checked());
    federation.fail(&["10.0.0.3"]);
    assert_eq!((federation.content(""), federation.answers("")), ("A 1 2".into(), "a=1 b=2".into()));
    assert_eq!(federation.content("eu"), "CNAME P.example.com.");
    assert_eq!(federation.content("eu1.eu"), "CNAME P.eu.example.com.");
    assert!(federation.report().contains("10.0.0.3:80 in c fails its health check: connection refused"));
    assert!(federation.conditions(RecordKind::Service).contains(" Degraded:HealthCheckFailing"));
    assert_eq!(federation.status(RecordKind::Service)[3], "c eu/eu1: 10.0.0.3", "status.dns keeps its meaning");
    assert!(federation.endpoints(RecordKind::Service).iter().all(|line| !line.contains("10.0.0.3")));
    federation.fail(&[]);
    assert_eq!((federation.content(""), federation.findings()), ("A 1 2 3".into(), vec![]));
}

#[test]
fn a_check_keeps_a_written_ttl_and_warns_of_a_high_one() {
    let mut federation = with_policy(THREE, checked());
    federation.load(vec![service_record("test", "nginx", ServiceRecordFact { ttl: 180, ..Default::default() })]);
    assert_eq!(federation.ttl(), "180");
    assert!(federation.report().contains("for up to 180 s after it fails its health check"));
}

#[test]
fn a_check_that_passes_with_a_redirect_gets_a_warning_while_that_lasts() {
    let mut federation = with_policy(THREE, Policy { ttl: Some(10), failover: tiers("a"), ..checked() });
    let probes: Vec<_> = federation.engine.traffic().probe_results().map(|(probe, _)| probe.clone()).collect();
    let results = probes.iter().map(|probe| (probe.clone(), ProbeResult::new(AddressVerdict::Passing))).collect();
    let mut flags = ProbeFlags::default();
    flags.redirected.extend(probes.into_iter().take(2));
    federation.engine.step(Input::Probes(results, flags), federation.now);
    let report = federation.report();
    assert_eq!(federation.findings().len(), 1, "{report}");
    for part in ["warning[", "test/nginx", "only sees a redirect to HTTPS in a, b,", "`protocol: HTTPS`", "test/web"] {
        assert!(report.contains(part), "{report}");
    }
    assert_eq!(federation.answers(""), "a=1");
    federation.fail(&[]);
    assert_eq!(federation.report(), "");
}

#[test]
fn the_primary_keeps_its_traffic_if_no_address_passes() {
    let mut federation = with_policy(THREE, Policy { failover: tiers("a"), ..checked() });
    federation.fail(&["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
    assert_eq!((federation.content(""), federation.content("eu")), ("A 1".into(), "A 3".into()));
    assert_eq!(federation.policy_conditions("web"), "!Healthy:FailedOpen");
    assert!(federation.findings().contains(&"all-down".to_owned()));
}

#[test]
fn a_local_error_removes_nothing_and_vouches_for_nothing() {
    let clusters = "a us/us1: 10.0.0.1, 2001:db8::1; c eu/eu1: 10.0.0.3, 2001:db8::3";
    let mut federation = with_policy(clusters, Policy { failover: tiers("a"), ..checked() });
    federation.probe(|address| address.is_ipv6().then_some(AddressVerdict::Unknown));
    assert_eq!(federation.answers(""), "a=1+2001:db8::1");
    federation.probe(|address| (address.to_string() == "10.0.0.1").then_some(AddressVerdict::Failing));
    assert_eq!(federation.answers(""), "c=3+2001:db8::3");
}

#[test]
fn a_new_address_waits_for_its_first_pass_but_a_new_check_removes_nothing() {
    let mut federation = federation(THREE, vec![file_policy(checked())]);
    federation.probe(|address| (address.to_string() == "10.0.0.1").then_some(AddressVerdict::Passing));
    assert_eq!(federation.content(""), "A 1 2 3");
    federation.load(vec![service_alone("b", &["10.0.0.2", "10.0.0.9"])]);
    assert_eq!(federation.content(""), "A 1 2 3");
    federation.fail(&[]);
    assert_eq!(federation.content(""), "A 1 2 3 9");
}

#[test]
fn an_unready_cluster_stays_while_it_passes_until_max_stale() {
    let mut federation = with_policy(THREE, Policy { max_stale: Some(Duration::from_hours(1)), ..checked() });
    federation.load(vec![cluster_at("c", "eu/eu1", ConditionStatus::False)]);
    federation.wait_until(3599);
    assert_eq!(federation.content(""), "A 1 2 3");
    assert!(federation.message(RecordKind::Service, "Degraded").contains("but it passes its health check"));
    assert_eq!(federation.status(RecordKind::Service)[3], "c eu/eu1: ");
    assert_eq!(federation.engine.inspect().pools_of(&record()).unwrap().len(), 3);
    for (verdict, expected) in [(AddressVerdict::Unknown, "A 1 2"), (AddressVerdict::Passing, "A 1 2 3")] {
        federation.probe(|address| (address.to_string() == "10.0.0.3").then_some(verdict));
        assert_eq!(federation.content(""), expected);
    }
    federation.wait_until(3600);
    assert_eq!((federation.content(""), federation.engine.traffic().probe_results().count()), ("A 1 2".into(), 2));
}

#[test]
fn a_check_overrides_neither_cordon_nor_placement_nor_endpoints() {
    let mut federation = with_policy(THREE, checked());
    federation.engine.step(Input::Cordon("a".into(), true), federation.now);
    assert_eq!(federation.content(""), "A 2 3");
    federation.load(vec![placement(Some(&["a", "c"]))]);
    assert_eq!(federation.content(""), "A 3");
    federation.load(vec![slice("c", "nginx-1", &[false])]);
    assert_eq!((federation.content(""), federation.answers("")), (String::new(), "unsteered".into()));
}

#[rstest]
#[case(0, &[], "A 1 2")]
#[case(0, &["10.0.0.1"], "A 2")]
#[case(50, &["10.0.0.1"], "A 2")]
#[case(51, &["10.0.0.1"], "A 2 3")]
#[case(0, &["10.0.0.1", "10.0.0.2"], "A 3")]
fn tiers_join_until_enough_pools_are_healthy(#[case] percent: u8, #[case] failing: &[&str], #[case] expected: &str) {
    let tiers = vec![Tier { regions: vec!["US".into()], ..Tier::default() }];
    let failover = FailoverPolicy { tiers, min_healthy_percent: percent, ..FailoverPolicy::default() };
    let mut federation = with_policy(THREE, Policy { failover, ..checked() });
    federation.fail(failing);
    assert_eq!(federation.content(""), expected);
    assert_eq!(federation.content("eu"), "A 3", "tiers skip region names");
}

#[test]
fn tiers_follow_endpoints_without_a_check() {
    let mut federation = with_policy(THREE, Policy { failover: tiers("a | c"), ..policy() });
    assert_eq!(federation.content(""), "A 1");
    federation.load(vec![slice("a", "nginx-1", &[false])]);
    assert_eq!(
        (federation.content(""), federation.policy_conditions("web")),
        ("A 3".into(), "!Healthy:FailedOver".into())
    );
}

fn delayed() -> Federation {
    let failover = FailoverPolicy { failback_delay: Duration::from_secs(30), ..tiers("a | b | c") };
    let mut federation = with_policy(THREE, Policy { failover, ..checked() });
    federation.fail(&["10.0.0.1"]);
    federation
}

#[test]
fn traffic_returns_after_an_uninterrupted_failback_delay() {
    let mut federation = delayed();
    let event = |federation: &mut Federation| {
        federation.engine.take_traffic_update().events.pop_first().map(|(_, one)| one.kind)
    };
    assert_eq!(event(&mut federation), Some(TrafficEventKind::Failover));
    federation.fail(&[]);
    federation.wait_until(20);
    federation.fail(&["10.0.0.1"]);
    federation.fail(&[]);
    federation.wait_until(49);
    assert_eq!((federation.content(""), event(&mut federation)), ("A 2".into(), None));
    federation.wait_until(50);
    assert_eq!((federation.content(""), event(&mut federation)), ("A 1".into(), Some(TrafficEventKind::Failback)));
}

#[test]
fn the_failback_delay_ends_when_the_active_tier_fails() {
    let mut federation = delayed();
    federation.fail(&[]);
    federation.fail(&["10.0.0.2"]);
    assert_eq!(federation.content(""), "A 1");
}

#[test]
fn a_restart_keeps_verdicts_until_new_results_arrive() {
    let before = delayed();
    let memory = serde_json::to_string(&before.engine.traffic().memory()).unwrap();
    let mut after = Federation { now: before.now, ..Federation::default() };
    after.engine.remember_traffic(serde_json::from_str(&memory).unwrap());
    let failover = FailoverPolicy { failback_delay: Duration::from_secs(30), ..tiers("a | b | c") };
    let objects = vec![nginx(), file_policy(Policy { failover, ..checked() })];
    after.load([base_objects(THREE), objects].concat());
    assert_eq!(after.content(""), "A 2");
    after.fail(&[]);
    assert_eq!(after.content(""), "A 2", "the failback delay applies");
}

#[test]
fn probes_start_and_stop_once() {
    let mut federation = federation(THREE, vec![file_policy(checked())]);
    let mut changes = |observations| {
        federation.load(observations);
        let probes = federation.engine.take_traffic_update().probes.into_iter();
        probes
            .map(|(probe, is_wanted)| format!("{}{}", if is_wanted { '+' } else { '-' }, probe.address))
            .collect::<Vec<_>>()
    };
    assert_eq!(changes(vec![]), ["+10.0.0.1", "+10.0.0.2", "+10.0.0.3"]);
    assert_eq!(changes(vec![cluster_at("d", "ap/ap1", ConditionStatus::True)]), [""; 0], "a full recomputation");
    assert_eq!(changes(vec![service_alone("b", &["10.0.0.1"])]), ["-10.0.0.2"], "equal checks share a probe");
    assert_eq!(changes(vec![gone(file_policy(checked()).key)]), ["-10.0.0.1", "-10.0.0.3"]);
}

#[rstest]
#[case("169.254.169.254:80", true)]
#[case("[::ffff:169.254.169.254]:80", true)]
#[case("[64:ff9b::a9fe:a9fe]:80", true)]
#[case("[fd00:ec2::254]:80", true)]
#[case("[fe80::1]:80", true)]
#[case("100.100.100.200:80", true)]
#[case("0.0.0.1:80", true)]
#[case("127.0.0.1:80", true)]
#[case("10.0.0.1:80", false)]
#[case("[2001:db8::1]:80", false)]
fn some_addresses_are_never_probed(#[case] target: &str, #[case] is_refused: bool) {
    assert_eq!(ProbeLimits::default().refusal(target.parse().unwrap()).is_some(), is_refused);
}

#[test]
fn a_forbidden_address_is_reported_and_stays_in_the_answers() {
    let limits =
        ProbeLimits { allow_loopback: true, networks: vec!["127.0.0.0/8".parse().unwrap()], ports: vec![80..=80] };
    let mut federation = Federation::default();
    federation.engine = Engine::new(Setup {
        options: federation.engine.facts().options().clone(),
        traffic: TrafficOptions { limits, ..TrafficOptions::default() },
        ..Setup::default()
    });
    let objects = vec![nginx(), file_policy(checked())];
    federation.load([base_objects("a us/us1: 127.0.0.1; b us/us2: 10.0.0.2"), objects].concat());
    federation.fail(&[]);
    assert_eq!(
        (federation.content(""), federation.engine.traffic().probe_results().count()),
        ("A 2 127.0.0.1".into(), 1)
    );
    assert_eq!(federation.policy_conditions("web"), "Degraded:ProbeForbidden Healthy:Healthy");
    assert!(federation.report().contains("outside probes.allowedNetworks"), "{}", federation.report());
}

#[test]
fn a_failing_address_stays_out_when_an_edit_moves_it_to_a_slower_probe() {
    let set = |federation: &mut Federation, name: &str, retry: Option<u64>| {
        let name = NamespacedName::new("test", name);
        let check =
            CheckPolicy { retry_interval: retry.map(Duration::from_millis), ..CheckPolicy::new(Protocol::Http, 80) };
        let targets = vec![RecordId::object(RecordKind::Service, name.clone())];
        let policy = Policy { targets, health_check: Some(check.into()), ..Policy::default() };
        let origin = Some(Origin { file: "host/traffic.yaml".into(), line: 1 });
        let object = Some(Object { origin, ..Object::new(Resource::TrafficPolicy(policy.into())) }.into());
        let key = ResourceKind::TrafficPolicy.key(Scope::Host, &name);
        federation.engine.step(&[Observation { key, object }], federation.now);
    };
    let target = ExternalTarget { name: "vm".into(), addresses: vec![[10, 0, 0, 1].into()], ..Default::default() };
    let targets = vec![RecordId::object(RecordKind::Service, NamespacedName::new("test", "other"))];
    let other = file_policy(Policy { targets, external_targets: vec![target], ..checked() });
    let mut federation = federation(THREE, vec![service_record("test", "other", ServiceRecordFact::default()), other]);
    set(&mut federation, "nginx", Some(300));
    federation.fail(&[]);
    let probes: Vec<_> = federation.engine.traffic().probe_results().map(|(probe, _)| probe.clone()).collect();
    assert_eq!((probes.len(), probes[0].address), (4, probes[1].address));
    let failure = (probes[1].clone(), ProbeResult::new(AddressVerdict::Failing));
    federation.engine.step(Input::Probes(vec![failure], ProbeFlags::default()), federation.now);

    set(&mut federation, "nginx", None);
    federation.wait_until(7);
    assert_eq!(federation.content(""), "A 2 3");
    federation.wait_until(8);
    assert_eq!(federation.content(""), "A 1 2 3");
}
