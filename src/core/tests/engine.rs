//! The released methods of the engine.

use std::{collections::BTreeSet, net::IpAddr, sync::Arc};

use mcdns_core::{
    check::{Finding, FindingCode},
    clients::ClientOptions,
    dns::{OwnerName, RecordType, Rrset},
    model::{
        DomainFact, Extension, ExtensionKind, Fact, ForeignRrset, HostWord, IngressRecordFact, Kind, NamespacedName,
        ObjectKey, Observation, RecordKey, RecordKind, Routing, Timestamp, pack_endpoints,
    },
    records::{Engine, Holds, Options, SimulatedOutcome, TrafficChanges, TrafficOptions, ZoneDigests, zone_digest},
    traffic::{
        AddressVerdict, Confirmation, Drain, Failover, HealthCheck, ProbeResult, Protocol, TargetRef, Tier,
        TrafficPolicy,
    },
};

use crate::model::{SYSTEM, ingress, observation, ready_cluster};

const NOW: Option<Timestamp> = Some(Timestamp(0));

fn name(text: &str) -> OwnerName {
    text.parse().expect("a name")
}

fn key(index: usize) -> RecordKey {
    RecordKey { kind: RecordKind::Ingress, name: NamespacedName::new("shop", &format!("web{index}")) }
}

fn record(index: usize, ttl: i64) -> Observation {
    let hosts = vec![format!("web{index}.example.com")];
    observation(key(index).object_key(), Fact::IngressRecord(IngressRecordFact { hosts, ttl }))
}

fn domain() -> Observation {
    let fact = DomainFact { domain: "example.com".to_owned(), ..DomainFact::default() };
    observation(ObjectKey::host(Kind::Domain, SYSTEM, "galactic"), Fact::Domain(fact))
}

/// An engine with the clusters `a` and `b`. Only the first record has Ingresses.
fn engine(records: usize) -> Engine {
    let mut objects: Vec<_> = (0..records).map(|index| record(index, 0)).chain([domain()]).collect();
    for (cluster, address) in [("a", "10.0.0.1"), ("b", "10.0.0.2")] {
        objects.extend([
            observation(ObjectKey::host(Kind::Cluster, SYSTEM, cluster), Fact::Cluster(ready_cluster())),
            observation(ObjectKey::observed_member(&cluster.into()), Fact::Member),
            ingress(cluster, address),
        ]);
    }
    let mut engine = Engine::new(Options::default())
        .with_traffic_options(TrafficOptions { awaits_publishers: true, ..TrafficOptions::default() });
    engine.observe(&objects, NOW);
    engine
}

#[test]
fn records_and_updates_have_released_keys() {
    let (mut engine, apex, host) = (engine(2), name("example.com"), name("web0.example.com"));
    let update = engine.observe(&[record(0, 30)], NOW);
    assert_eq!((&update.accepted, &update.records), (&vec![record(0, 30)], &[key(0)].into()));
    assert_eq!(update.reason(), "IngressDNSRecord shop/web0 changed");
    assert!(engine.changed_names(&update)[&apex].names.contains_key(&host));
    assert!(engine.record_keys().eq(&[key(0), key(1)]));
    assert!(engine.record_keys_after(Some(&key(0))).eq(&[key(1)]));
    assert_eq!(engine.record_status(&key(0)).unwrap().clusters.len(), 2);
    assert_eq!(engine.endpoints(&key(0)).unwrap()[0].targets, ["10.0.0.1", "10.0.0.2"]);
    assert_eq!(engine.record_at(&host), Some(key(0)));
    assert_eq!(engine.record_summary(&key(0)).unwrap().names[0], host);
    assert_eq!(engine.names_of_record(&key(0))[&apex], [host]);
    assert_eq!(engine.records_in_endpoint("mcdns.service.shop.missing"), []);

    assert!(!engine.is_unsettled(&key(0)));
    // Without a clock, the previous load balancer has no grace period.
    engine.observe(&[ingress("a", "lb.test")], None);
    assert!(engine.is_unsettled(&key(0)));
    assert!(format!("{:?}", engine.waiting_names()).contains("web0"));
    engine.set_options(Options { host_names_are_final: true, ..Options::default() }, NOW);
    assert!(!engine.is_unsettled(&key(0)));
}

#[test]
fn objects_that_are_returned_by_reference_follow_every_update() {
    let (mut engine, id) = (engine(1), NamespacedName::new("shop", "mail"));
    for ttl in [30, 60] {
        let routing = Routing { set_identifier: "blue".to_owned(), ..Routing::default() };
        let entries = pack_endpoints([(ForeignRrset { ttl, ..ForeignRrset::default() }, routing)]);
        let endpoint = Fact::ForeignRrsets(entries.clone());
        engine.observe(
            &[record(0, ttl), observation(ObjectKey::host(Kind::ForeignRrsets, "shop", "mail"), endpoint)],
            NOW,
        );
        assert_eq!(engine.object(&key(0)), record(0, ttl).object.as_deref());
        assert!(engine.foreign_objects().eq([(&id, &entries[..])]));
    }
    assert!(engine.domain_conditions().values().map(|(object, _)| *object).eq(domain().object.as_deref()));
    assert!(engine.clusters().map(|(_, state)| state.fact()).eq([&ready_cluster(); 2]));
}

#[test]
fn findings_keep_their_subjects() {
    let engine = engine(2);
    let diagnostics = engine.diagnostics();
    let without_targets = diagnostics.iter().find(|one| one.code == FindingCode::NoTargets).unwrap();
    assert_eq!(without_targets.key(), Some(&key(1).object_key()));
    assert!(diagnostics.into_iter().map(Finding::from).eq(engine.findings()));
    assert_eq!(engine.client_findings(&ClientOptions::default()), []);
    assert_eq!(engine.drain_problems(&Drain::new("missing".into())).len(), 1);
}

#[test]
fn digests_follow_released_updates() {
    let (mut engine, mut digests, apex) =
        (Engine::new(Options::default()), ZoneDigests::default(), name("example.com"));
    digests.apply(&engine.observe(&[domain()], NOW));
    let records = [(name("vm.example.com"), vec![Rrset::new(RecordType::A, 5, vec![[10, 0, 0, 9].into()])])];
    let update = engine.set_dynamic_records(&apex, &Arc::new(records.into_iter().collect()));
    assert_eq!(update.changes.len(), 1);
    digests.apply(&update);
    assert_eq!(
        digests.of(&apex, engine.snapshot()),
        Some(zone_digest(engine.snapshot().authoritative(&apex).unwrap()))
    );
}

#[test]
fn cordons_take_and_return_released_types() {
    let mut engine = engine(1);
    let cordoned = |engine: &Engine| engine.clusters().map(|(_, state)| state.cordoned).collect::<Vec<_>>();
    engine.remember_cordons([("a".into(), true)].into(), NOW);
    assert_eq!(cordoned(&engine), [true, false]);
    let update = engine.ask_cordon(&"b".into(), true, NOW);
    assert_eq!(engine.emptied_names(&update), [&name("web0.example.com")]);
    engine.observe_with(&[], &HostWord { heard: ["a".into()].into(), ..HostWord::default() }, NOW);
    assert_eq!(cordoned(&engine), [false, true]);
}

#[test]
fn holds_have_released_keys() {
    let (mut holder, mut replica) = (engine(10), engine(0));
    let deletions: Vec<_> = (0..10).map(|index| Observation { object: None, ..record(index, 0) }).collect();
    holder.observe(&deletions[..1], NOW);
    assert!(holder.is_settling(&key(0)) && !holder.is_held(&key(1)));
    holder.observe(&deletions[1..], NOW);
    let saved: Holds = serde_json::from_value(serde_json::json!(holder.memory())["holds"].take()).unwrap();
    assert!(holder.is_held(&key(1)) && saved.is_held(&deletions[1].key));
    let checksum = holder.holds()[0].checksum.clone();
    assert_eq!(holder.held_objects()[&*checksum], deletions.iter().map(|one| &one.key).collect::<Vec<_>>());
    replica.adopt_holds(holder.shared_holds().for_server(false), NOW);
    assert_eq!(replica.held_records(), (0..10).map(key).collect::<BTreeSet<_>>());
    assert_eq!(holder.release_hold(&checksum, NOW).unwrap().accepted, deletions);
    assert!(holder.held_objects().is_empty());
}

#[test]
fn policies_and_probes_have_released_forms() {
    let (mut engine, id) = (engine(1), NamespacedName::new("shop", "policy"));
    let spec = Arc::new(TrafficPolicy {
        target_refs: vec![TargetRef::to(&key(0))],
        health_check: Some(HealthCheck::new(Protocol::Tcp, 80).into()),
        failover: Failover {
            tiers: vec![Tier { clusters: vec!["a".into()], ..Tier::default() }],
            ..Failover::default()
        },
        ..TrafficPolicy::default()
    });
    let extension = Extension::TrafficPolicy(spec.clone());
    engine.observe(&[observation(ExtensionKind::TrafficPolicy.host_key("shop", "policy"), extension.to_fact())], NOW);
    assert_eq!(engine.extension(ExtensionKind::TrafficPolicy, &id), Some(&extension));
    assert_eq!((engine.policy_of(&key(0)), engine.policy_spec(&id)), (Some(&id), Some(&spec)));
    assert_eq!((engine.governed_records(&id), engine.record_pools(&key(0)).unwrap().len()), ([key(0)].into(), 2));

    let probes: Vec<_> = engine.probes().map(|(probe, _)| probe.clone()).collect();
    let results = [AddressVerdict::Failing, AddressVerdict::Passing].map(ProbeResult::new);
    engine.observe_probes(probes.iter().cloned().zip(results).collect(), NOW);
    let changes = TrafficChanges::from(&mcdns_engine::TrafficChanges::from(&engine.take_traffic_changes()));
    assert!(changes.probes.keys().eq(&probes) && changes.events.contains_key(&key(0)));
    let report = engine.policy_report(&id).unwrap();
    let health = &report.status.records[0];
    assert_eq!((&health.target, health.view.active_tiers), (&spec.target_refs[0], Some((1, 1))));
    assert_eq!(health.view.verdict(IpAddr::from([10, 0, 0, 1])), AddressVerdict::Failing);
    assert_eq!(engine.policy_status(&id).as_ref(), Some(&report.status));

    let status = Extension::PolicyStatus(report.status);
    engine.observe(&[observation(ExtensionKind::PolicyStatus.host_key("shop", "policy"), status.to_fact())], NOW);
    assert_eq!(engine.extension(ExtensionKind::PolicyStatus, &id), Some(&status));
}

#[test]
fn drains_and_simulations_have_released_forms() {
    let (mut engine, drain) = (engine(1), Drain::new("a".into()));
    let failure = engine.simulator().fail(&["a".to_owned()], &[]).unwrap();
    for simulation in [failure, engine.simulator().drain(&drain.cluster, &drain)] {
        assert_eq!((simulation.count(SimulatedOutcome::Moved), &simulation.names[0].after), (1, &["b".into()].into()));
    }
    engine.request_drain(&"a".into(), Some(drain), NOW);
    let before = engine.drain_report("a", NOW).unwrap();
    assert_eq!(before.records[0].0, key(0));
    let checkpoint = engine.drain_checkpoints().next().unwrap();
    engine.confirm_drain(&checkpoint, Confirmation { fixed_ttl: 60 }, Timestamp(0));
    assert_ne!(engine.drain_report("a", NOW).unwrap().status, before.status);
}
