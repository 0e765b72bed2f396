//! A policy stays in effect with its held records.

use mcdns_model::{Observation, ServiceRecordFact, traffic::TrafficPolicy};

use super::{THREE, federation, host_policy, policy, tiers};
use crate::federation::{Federation, base_objects, gone, service_record};

fn records() -> Vec<Observation> {
    let names = (0..11).map(|index| format!("other-{index}")).chain(["nginx".to_owned()]);
    names.map(|name| service_record("test", &name, ServiceRecordFact::default())).collect()
}

fn standby() -> Observation {
    host_policy("web", TrafficPolicy { failover: tiers("a"), ..policy() })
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
fn a_policy_stays_until_the_hold_of_its_record_ends() {
    let mut federation = emptied();
    assert_eq!(federation.content(""), "A 1");
    let checksum = federation.engine.guard().holds()[0].checksum.clone();
    federation.engine.release(&checksum, federation.now);
    assert_eq!(federation.engine.traffic().policy_names().count(), 0);
}

#[test]
fn a_new_replica_adopts_the_policies_of_held_records() {
    let holder = emptied();
    let mut replica = Federation { now: holder.now, ..Federation::default() };
    replica.load(base_objects(THREE));
    replica.engine.adopt_shared_holds(holder.engine.inspect().shared_holds().for_server(false), holder.now);
    replica.load(Vec::new());
    assert_eq!(replica.content(""), "A 1");
}
