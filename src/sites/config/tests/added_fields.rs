//! Copies of a policy that were stamped by a release without `failback` and `clientRules`.

use mcdns_model::traffic::{ClientRule, ClientRules, Failback, FailoverPolicy, Policy, failback::PinRequest};

use super::*;

const OLD: usize = 1;

fn policy_key() -> ObjectKey {
    ObjectKey::host(ResourceKind::TrafficPolicy, "shop", "db")
}

fn policy(failback: Failback, ttl: u32) -> Policy {
    Policy { ttl: Some(ttl), failover: FailoverPolicy { failback, ..FailoverPolicy::default() }, ..Policy::default() }
}

fn apply(server: &mut Server, policy: Policy) {
    server.clock += 1000;
    server.observe(vec![server.edited(policy_key(), Resource::TrafficPolicy(policy.into()))]);
}

/// Gives the old site a copy as release 660c9e76 stamps it, with the highest version.
fn apply_at_old_site(servers: &mut [Server; 3], ttl: u32) {
    let old = &mut servers[OLD];
    old.clock += 1_000_000;
    let object =
        old.edited(policy_key(), Resource::TrafficPolicy(policy(Failback::Automatic, ttl).into())).object.unwrap();
    let hash = Content { key: policy_key(), object: object.clone(), rules: None }.hash();
    let stamp = Stamp { hash, version: old.clock, lost_to: None, schema: None };
    old.observe(vec![Observation { key: policy_key(), object: Some(object.with_stamp(stamp).into()) }]);
    settle(servers, &ALL);
}

fn in_force(server: &Server) -> (Failback, Option<u32>) {
    let policy = server.engine.facts().policy(&policy_key().namespaced_name()).unwrap();
    (policy.failover.failback, policy.ttl)
}

#[test]
fn a_newer_copy_from_an_old_release_changes_other_fields_but_keeps_a_manual_failback() {
    let mut servers = linked();
    apply(&mut servers[0], policy(Failback::Manual, 10));
    apply_at_old_site(&mut servers, 20);
    assert_eq!([&servers[0], &servers[2]].map(in_force), [(Failback::Manual, Some(20)); 2]);

    // An upgrade of that site is no edit.
    for server in &mut servers {
        server.restart(false);
    }
    assert_eq!(servers.each_ref().map(in_force), [(Failback::Manual, Some(20)); 3]);
    apply(&mut servers[0], policy(Failback::Automatic, 30));
    settle(&mut servers, &ALL);
    assert_eq!(servers.each_ref().map(in_force), [(Failback::Automatic, Some(30)); 3]);
}

#[test]
fn client_rules_survive_a_newer_copy_from_an_old_release() {
    let client_rules = ClientRules::from(vec![ClientRule { name: "europe".into(), ..ClientRule::default() }]);
    let mut servers = linked();
    apply(&mut servers[0], Policy { client_rules: client_rules.clone(), ..policy(Failback::Automatic, 10) });
    settle(&mut servers, &ALL);
    apply_at_old_site(&mut servers, 20);
    servers[2].restart(false);
    for server in [&servers[0], &servers[2]] {
        let policy = server.engine.facts().policy(&policy_key().namespaced_name()).unwrap();
        assert_eq!((&policy.client_rules, policy.ttl), (&client_rules, Some(20)));
    }
}

#[test]
fn ending_a_pin_does_not_put_a_superseded_copy_in_force() {
    let mut servers = linked();
    apply(&mut servers[0], policy(Failback::Manual, 10));
    settle(&mut servers, &ALL);
    apply(&mut servers[2], policy(Failback::Manual, 20));
    settle(&mut servers, &ALL);
    let mut resumed = policy(Failback::Manual, 10);
    resumed.failover.resume.insert("f3a9c7".into());
    resumed.failover.pin = Some(PinRequest { time: Timestamp(1), cluster: "tokyo".into() });
    apply(&mut servers[0], resumed);
    settle(&mut servers, &ALL);
    assert_eq!(servers.each_ref().map(in_force), [(Failback::Manual, Some(20)); 3]);
}
