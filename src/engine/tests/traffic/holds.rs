//! Held policies and drains, and objects that vanish with their CRD.

use builders::{base_objects, gone, service_record};
use mcdns_engine::{DeletionGuard, Input, SharedHolds, Staged};
use mcdns_model::{
    InventoryReport, Observation, Resource, ResourceKind, Scope, ServiceRecordFact,
    traffic::{Drain, Policy},
};
use serde_json::json;

use super::{THREE, checked, federation, host_policy, in_host, nginx, policy, tiers};
use crate::federation::Federation;

fn records() -> Vec<Observation> {
    let names = (0..11).map(|index| format!("other-{index}")).chain(["nginx".to_owned()]);
    names.map(|name| service_record("test", &name, ServiceRecordFact::default())).collect()
}

fn standby() -> Observation {
    host_policy("web", Policy { failover: tiers("a"), ..policy() })
}

/// A federation whose host has lost its policy, and a moment later its records.
fn emptied() -> Federation {
    let mut federation = federation(THREE, [records(), vec![standby()]].concat());
    federation.load(vec![gone(standby().key)]);
    federation.load(records().into_iter().map(|record| gone(record.key)).collect());
    federation.wait_until(100);
    federation
}

#[test]
fn a_policy_that_is_deleted_alone_goes_after_settling() {
    let mut federation = federation(THREE, [records(), vec![standby()]].concat());
    federation.load(vec![gone(standby().key)]);
    federation.wait_until(1);
    assert_eq!(federation.content(""), "A 1 2 3");
}

#[test]
fn a_policy_that_is_created_and_deleted_in_one_step_never_applies() {
    let mut federation = federation(THREE, records());
    federation.load(vec![standby(), gone(standby().key)]);
    assert_eq!(federation.content(""), "A 1 2 3");
}

#[test]
fn a_policy_stays_until_the_hold_of_its_record_ends() {
    let mut federation = emptied();
    assert_eq!(federation.content(""), "A 1");
    let checksum = federation.engine.guard().holds()[0].checksum.clone();
    federation.engine.step(Input::Release(&checksum), federation.now);
    assert_eq!(federation.engine.traffic().policy_names().count(), 0);
}

#[test]
fn a_new_replica_adopts_the_policies_of_held_records() {
    let holder = emptied();
    let mut replica = Federation { now: holder.now, ..Federation::default() };
    replica.load(base_objects(THREE));
    replica.engine.stage(Staged::Holds(holder.engine.inspect().shared_holds().for_server(false)));
    replica.engine.step(Input::Tick, holder.now);
    replica.load(Vec::new());
    assert_eq!(replica.content(""), "A 1");
}

/// [`standby`], and further policies without targets.
fn policies(count: usize) -> Vec<Observation> {
    let others = (1..count).map(|index| host_policy(&format!("other-{index}"), Policy::default()));
    std::iter::once(standby()).chain(others).collect()
}

fn drain(name: &str) -> Observation {
    in_host(ResourceKind::Drain, name, Resource::Drain(Drain::new("c".into()).into(), None))
}

/// Deletes objects one by one, as a watch reports them, and lets the deletions settle.
fn delete(federation: &mut Federation, objects: &[Observation], with_crd: bool) {
    for Observation { key, .. } in objects {
        let without_crd = with_crd.then(|| key.clone()).into_iter().collect();
        let report = InventoryReport { without_crd, ..InventoryReport::default() };
        federation.engine.step(Input::Objects(&[gone(key.clone())], Some(&report)), federation.now);
    }
    federation.wait_until(federation.now.expect("a clock").0 / 1000 + 100);
}

fn release_first(federation: &mut Federation) {
    let checksum = federation.engine.guard().holds()[0].checksum.clone();
    federation.engine.step(Input::Release(&checksum), federation.now);
}

#[test]
fn policies_are_held_from_the_usual_thresholds() {
    for (total, deleted, expected) in [(9, 9, "A 1 2 3"), (10, 10, "A 1"), (20, 15, "A 1 2 3"), (20, 16, "A 1")] {
        let mut federation = federation(THREE, policies(total));
        delete(&mut federation, &policies(deleted), false);
        assert_eq!(federation.content(""), expected, "{deleted} of {total}");
    }
}

#[test]
fn any_number_of_drains_can_be_ended() {
    let drains: Vec<_> = (0..12).map(|index| drain(&format!("drain-{index}"))).collect();
    let mut federation = federation(THREE, drains.clone());
    delete(&mut federation, &drains, false);
    assert_eq!(federation.engine.traffic().drain_names().count(), 0);
}

#[test]
fn objects_that_vanish_with_their_crd_are_held_however_few() {
    use ResourceKind as Kind;
    for kind in [Kind::Domain, Kind::Cluster, Kind::ServiceRecord, Kind::TrafficPolicy, Kind::Drain] {
        let mut objects = [base_objects(THREE), vec![nginx(), standby(), drain("c")]].concat();
        let mut federation = federation(THREE, objects.clone());
        objects.retain(|one| one.key.kind == kind && one.key.scope == Scope::Host);
        delete(&mut federation, &objects, true);
        assert_eq!((&*federation.content(""), federation.engine.guard().holds().len()), ("A 1", 1), "{kind:?}");
        assert_eq!(federation.engine.traffic().drain_names().count(), 1, "{kind:?}");
        release_first(&mut federation);
        let guard = federation.engine.guard();
        assert!(guard.pending_deletions().next().is_none() && guard.existing_object(&objects[0].key).is_none());
    }
}

#[test]
fn a_policy_that_has_returned_can_be_deleted_normally() {
    let mut federation = federation(THREE, policies(1));
    delete(&mut federation, &policies(1), true);
    federation.load(policies(1));
    assert_eq!(federation.engine.guard().holds(), []);
    delete(&mut federation, &policies(1), false);
    assert_eq!(federation.content(""), "A 1 2 3");
}

#[test]
fn a_disabled_guard_ignores_a_deleted_crd() {
    let mut federation = federation(THREE, policies(1));
    federation.engine.stage(Staged::DeletionGuard(DeletionGuard { min_objects: 0, ..DeletionGuard::default() }));
    delete(&mut federation, &policies(1), true);
    assert_eq!(federation.content(""), "A 1 2 3");
}

#[test]
fn a_held_policy_yields_to_an_existing_one_until_it_returns() {
    let mut alone = federation(THREE, policies(1));
    delete(&mut alone, &policies(1), true);
    for mut federation in [alone, emptied()] {
        federation.load(vec![host_policy("younger", Policy { failover: tiers("b"), ..policy() })]);
        assert_eq!(federation.content(""), "A 2");
        assert!(!federation.policy_conditions("web").contains("Conflict"));
        federation.load(policies(1));
        assert_eq!(federation.content(""), "A 1");
    }
}

#[test]
fn a_held_policy_fails_over_and_back_without_a_new_status() {
    let policy = host_policy("web", Policy { failover: tiers("a | b"), ..checked() });
    let mut federation = federation(THREE, vec![policy.clone()]);
    federation.fail(&[]);
    let health = federation.engine.inspect().policy_health(&policy.key.namespaced_name()).expect("a policy");
    let status = in_host(ResourceKind::PolicyStatus, "web", Resource::PolicyStatus(health.into()));
    federation.load(vec![status.clone()]);
    delete(&mut federation, &[policy, status], true);
    federation.fail(&["10.0.0.1"]);
    assert_eq!(federation.content(""), "A 2");
    federation.fail(&[]);
    federation.wait_until(1000);
    assert_eq!(federation.content(""), "A 1");
}

#[test]
fn a_hold_of_policies_reaches_restarted_and_new_replicas_in_a_field_that_older_releases_ignore() {
    let mut holder = federation(THREE, policies(2));
    delete(&mut holder, &policies(2), true);
    let shared = SharedHolds::default().merged(holder.engine.inspect().shared_holds(), |_| true);
    let (memory, shared) = (json!(holder.engine.memory()), json!(shared));
    assert_eq!([&memory["holds"]["held"], &shared["holds"]], [&json!([]); 2]);

    let mut restarted = Federation { now: holder.now, ..Federation::default() };
    restarted.engine.remember(serde_json::from_value(memory).expect("what was written"));
    restarted.load([base_objects(THREE), vec![nginx()], policies(2)].concat());
    let mut new = federation(THREE, Vec::new());
    new.engine.stage(Staged::Holds(serde_json::from_value(shared).expect("what was written")));
    new.engine.step(Input::Tick, new.now);
    for mut replica in [restarted, new] {
        assert_eq!((&*replica.content(""), replica.engine.guard().holds()), ("A 1", holder.engine.guard().holds()));
        release_first(&mut replica);
        assert_eq!(replica.content(""), "A 1 2 3");
    }
}

#[test]
fn a_released_policy_stays_with_its_held_record() {
    let mut holder = federation(THREE, policies(1));
    delete(&mut holder, &[standby(), nginx()], true);
    let mut replica = Federation { now: holder.now, ..Federation::default() };
    replica.load(base_objects(THREE));
    replica.engine.stage(Staged::Holds(holder.engine.inspect().shared_holds().for_server(false)));
    replica.engine.step(Input::Tick, holder.now);
    let holds = replica.engine.guard().holds();
    assert_eq!(holds, holder.engine.guard().holds());
    replica.engine.step(Input::Release(&holds[1].checksum), replica.now);
    assert_eq!(replica.content(""), "A 1");
    release_first(&mut replica);
    assert_eq!(replica.engine.traffic().policy_names().count(), 0);
}
