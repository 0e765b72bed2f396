//! A step reviews only the members' checks that it concerns, with the same result as a review of all.

use std::sync::Arc;

use builders::{
    cluster, dns_endpoint, domain, gone, ingress, ingress_record, member, resolves, service_alone, service_record,
    slice,
};
use mcdns_dns::{RecordType, Rrset};
use mcdns_engine::{Engine, Input, Staged};
use mcdns_model::{
    ClusterFact, Condition, ConditionStatus, Observation, ServiceRecordFact, Timestamp,
    member::CheckState,
    traffic::{AddressVerdict, ProbeFlags, ProbeResult},
};
use proptest::{collection::vec, prelude::*, sample::select};
use rstest::rstest;

use crate::{federation::Federation, generators};

/// A Ready cluster in the region `us`, in an availability zone of its own name.
fn fact(name: &str, host: &str) -> ClusterFact {
    ClusterFact {
        ready: Some(Condition { status: ConditionStatus::True, since: None, reason: None }),
        region: Some("us".into()),
        availability_zones: vec![name.into()],
        check: (!host.is_empty()).then(|| format!("http://{host}/").into()),
        ..ClusterFact::default()
    }
}

fn checked(name: &str, host: &str) -> Observation {
    cluster(name, fact(name, host))
}

fn endpoint(name: &str, line: &str) -> Observation {
    dns_endpoint("test", name, &[line])
}

fn federation(objects: Vec<Observation>) -> Federation {
    let mut federation = Federation { now: Some(Timestamp(0)), ..Federation::default() };
    federation.engine.stage(Staged::DeletionGuard(generators::no_guard()));
    federation.load([vec![domain("galactic", "example.com")], objects].concat());
    federation
}

fn reviews_of(federation: &mut Federation, change: Observation) -> u64 {
    let before = federation.engine.check_reviews();
    federation.load(vec![change]);
    federation.engine.check_reviews() - before
}

fn probed(federation: &Federation) -> String {
    let addresses = federation.engine.traffic().probe_results().map(|(probe, _)| probe.address.to_string());
    addresses.collect::<Vec<_>>().join(" ")
}

#[rstest]
fn the_reviews_of_a_step_do_not_grow_with_the_number_of_clusters(#[values(10, 200)] clusters: usize) {
    let mut objects = vec![endpoint("wildcard", "*.example.com A 60 10.9.9.9")];
    objects.push(endpoint("www", "www.lb.example.com A 60 10.9.9.8"));
    for number in 0..clusters {
        let name = format!("c{number}");
        objects.push(checked(&name, &format!("{name}.lb.example.com")));
        // The zone does not have the names of the other half.
        if number % 2 == 0 {
            objects.push(endpoint(&name, &format!("{name}.lb.example.com CNAME 60 {name}.test")));
            objects.push(resolves(&format!("{name}.test"), &[&format!("10.0.0.{number}")]));
        }
    }
    let mut federation = federation(objects);
    for (change, reviews) in [
        (endpoint("other", "other.example.com A 60 10.9.9.7"), 0),
        (endpoint("sibling", "sibling.lb.example.com A 60 10.9.9.7"), 0),
        (service_record("test", "nginx", ServiceRecordFact::default()), 0),
        (resolves("other.test", &["10.9.9.7"]), 0),
        (cluster("c0", ClusterFact { cordoned: true, ..fact("c0", "c0.lb.example.com") }), 0),
        (endpoint("c1", "c1.lb.example.com A 60 10.1.0.1"), 1),
        (endpoint("c2", "c2.lb.example.com A 60 10.1.0.2"), 1),
        (resolves("c4.test", &["10.1.0.4"]), 1),
        (checked("c6", "10.1.0.6"), 1),
        (checked("c8", ""), 1),
    ] {
        let key = change.key.clone();
        assert_eq!(reviews_of(&mut federation, change), reviews, "{key}");
    }

    let before = federation.engine.check_reviews();
    let (probe, _) = federation.engine.traffic().probe_results().next().expect("a probe");
    let results = vec![(probe.clone(), ProbeResult::new(AddressVerdict::Failing))];
    federation.engine.step(Input::Probes(results, ProbeFlags::default()), federation.now);
    assert_eq!(federation.engine.check_reviews() - before, 1);
    let (_, first) = federation.engine.facts().cluster_states().next().expect("a member");
    assert_eq!(first.check.as_ref().map(|check| check.state), Some(CheckState::Failing));
}

#[test]
fn a_check_follows_wildcards_and_the_names_that_hide_them() {
    let mut federation = federation(vec![checked("c1", "c1.lb.example.com")]);
    let sibling = endpoint("sibling", "c2.lb.example.com A 60 10.9.9.9");
    let inner = endpoint("inner", "*.lb.example.com A 60 10.0.0.2");
    let exact = endpoint("exact", "c1.lb.example.com CNAME 60 next.example.com");
    for (change, expected) in [
        (endpoint("outer", "*.example.com A 60 10.0.0.1"), "10.0.0.1"),
        (sibling.clone(), ""),
        (inner.clone(), "10.0.0.2"),
        (exact.clone(), "10.0.0.1"),
        (endpoint("next", "next.example.com A 60 10.0.0.3"), "10.0.0.3"),
        (gone(exact.key), "10.0.0.2"),
        (gone(inner.key), ""),
        (gone(sibling.key), "10.0.0.1"),
        (domain("galactic", "example.net"), ""),
    ] {
        let key = change.key.clone();
        federation.load(vec![change]);
        assert_eq!(probed(&federation), expected, "{key}");
    }
}

/// The names in URLs and in targets. There are few, so that they refer to each other.
const HOSTS: &[&str] = &[
    "a.example.com",
    "a.lb.example.com",
    "b.lb.example.com",
    "web.example.com",
    "a.svc.us.example.com",
    "nginx.test.galactic.svc.example.com",
    "nginx.test.galactic.svc.us.example.com",
    "nginx.test.galactic.svc.c1.us.example.com",
    "lb.test",
];
const WILDCARDS: &[&str] = &["*.example.com", "*.lb.example.com", "*.us.example.com"];

#[derive(Debug, Clone)]
enum Change {
    Object(Observation),
    Dynamic(&'static str),
    Probes(AddressVerdict),
}

fn object() -> impl Strategy<Value = Observation> {
    let name = || select(&["c1", "c2"][..]);
    let owner = || prop_oneof![select(HOSTS), select(WILDCARDS)];
    let target = prop_oneof![select(&["10.0.0.1", "10.0.0.2"][..]), select(HOSTS)];
    let object = prop_oneof![
        3 => (name(), select(HOSTS), any::<bool>())
            .prop_map(|(name, host, cordoned)| cluster(name, ClusterFact { cordoned, ..fact(name, host) })),
        1 => select(&["lb.example.com", "example.net"][..]).prop_map(|apex| domain("other", apex)),
        4 => (0..4, owner()).prop_map(|(n, owner)| endpoint(&format!("e{n}"), &format!("{owner} A 60 10.1.0.{n}"))),
        2 => (0..4, owner(), select(HOSTS))
            .prop_map(|(n, owner, target)| endpoint(&format!("e{n}"), &format!("{owner} CNAME 60 {target}"))),
        2 => (name(), target.clone()).prop_map(|(name, target)| service_alone(name, &[target])),
        2 => (name(), target).prop_map(|(name, target)| ingress(name, &[target])),
        1 => (name(), any::<bool>()).prop_map(|(name, is_ready)| slice(name, "nginx-1", &[is_ready])),
        2 => select(&["", "web"][..]).prop_map(|prefix| {
            service_record("test", "nginx", ServiceRecordFact { dns_prefix: prefix.into(), ..ServiceRecordFact::default() })
        }),
        2 => owner().prop_map(|host| ingress_record("nginx", &[host])),
        1 => (select(HOSTS), 0..2).prop_map(|(host, n)| resolves(host, &[&format!("10.2.0.{n}")])),
    ];
    (object, prop::bool::weighted(0.75)).prop_map(|(object, exists)| if exists { object } else { gone(object.key) })
}

fn change() -> impl Strategy<Value = Change> {
    prop_oneof![
        10 => object().prop_map(Change::Object),
        1 => prop_oneof![select(HOSTS), select(WILDCARDS)].prop_map(Change::Dynamic),
        1 => select(&[AddressVerdict::Passing, AddressVerdict::Failing][..]).prop_map(Change::Probes),
    ]
}

fn apply(federation: &mut Federation, change: Change) {
    let Federation { engine, now } = federation;
    match change {
        Change::Object(object) => engine.step(&[object], *now),
        Change::Dynamic(owner) => {
            let rrset = Rrset::new(RecordType::A, 5, vec![[10, 3, 0, 1].into()]);
            let records = Arc::new([(owner.parse().expect("a name"), vec![rrset])].into());
            engine.step(Input::DynamicRecords("example.com".parse().expect("a name"), records), None)
        }
        Change::Probes(verdict) => {
            let results = engine.traffic().probe_results().map(|(probe, _)| (probe.clone(), ProbeResult::new(verdict)));
            engine.step(Input::Probes(results.collect(), ProbeFlags::default()), *now)
        }
    };
}

/// The states of the checks, their probes, and the names to resolve.
fn results(engine: &Engine) -> Vec<String> {
    let checks = engine.facts().cluster_states().map(|(name, state)| format!("{name} {:?}", state.check));
    let probes = engine.traffic().probe_results().map(|probe| format!("{probe:?}"));
    checks.chain(probes).chain(engine.inspect().host_names().map(ToString::to_string)).collect()
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: scale::cases(200), failure_persistence: None, ..ProptestConfig::default()
    })]

    #[test]
    fn a_review_of_all_checks_changes_nothing(hosts in vec(select(HOSTS), 2), changes in vec(change(), 1..40)) {
        let mut federation =
            federation(vec![checked("c1", hosts[0]), checked("c2", hosts[1]), member("c1"), member("c2")]);
        for change in changes {
            apply(&mut federation, change);
            let incremental = results(&federation.engine);
            let options = federation.engine.facts().options().clone();
            federation.engine.step(Input::Options(options), federation.now);
            prop_assert_eq!(incremental, results(&federation.engine));
        }
    }
}
