//! What a server knows about the tiers and the `failback` that are in force at the others.

use mcdns_model::traffic::{Failback, FailoverPolicy, Policy, Tier};

use super::*;

fn policy_key() -> ObjectKey {
    ObjectKey::host(ResourceKind::TrafficPolicy, "shop", "db")
}

fn apply(server: &mut Server, clusters: [&str; 2], failback: Failback) {
    let tiers = clusters.map(|name| Tier { clusters: vec![name.into()], ..Tier::default() });
    let failover = FailoverPolicy { tiers: tiers.into(), failback, ..FailoverPolicy::default() };
    let policy = Policy { failover, ..Policy::default() };
    server.clock += 1000;
    server.observe(vec![server.edited(policy_key(), Resource::TrafficPolicy(policy.into()))]);
    // As in the runtime, a local edit is followed by a merge only if one is due.
    if server.config.is_due() {
        server.resolve();
    }
}

fn with_other_tiers(server: &Server) -> String {
    let sites = server.engine.inspect().sites_with_other_tiers(&policy_key().namespaced_name());
    Vec::from_iter(sites).join(" ")
}

/// Ohio and Tokyo have equal copies of an automatic policy, and Paris has none.
fn with_equal_copies(own: &[usize]) -> [Server; 3] {
    let mut servers = linked();
    prefer_own(&mut servers, own);
    for server in &mut servers[..2] {
        apply(server, ["ohio", "tokyo"], Failback::Automatic);
    }
    settle(&mut servers, &ALL);
    servers
}

#[test]
fn a_site_that_prefers_its_own_copy_has_other_tiers_until_it_reports_the_same_edit() {
    let mut servers = with_equal_copies(&ALL);
    apply(&mut servers[1], ["tokyo", "ohio"], Failback::Automatic);
    assert_eq!(with_other_tiers(&servers[1]), "ohio");
    settle(&mut servers, &ALL);
    assert_eq!(servers.each_ref().map(with_other_tiers), ["paris tokyo", "ohio", "ohio"]);
    apply(&mut servers[0], ["tokyo", "ohio"], Failback::Automatic);
    servers[1].restart(false);
    assert_eq!(with_other_tiers(&servers[1]), "ohio");
    settle(&mut servers, &ALL);
    assert_eq!(servers.each_ref().map(with_other_tiers), [""; 3]);
}

#[test]
fn a_site_that_follows_the_newest_copy_has_no_other_tiers() {
    let mut servers = with_equal_copies(&[]);
    apply(&mut servers[1], ["tokyo", "ohio"], Failback::Automatic);
    assert_eq!(with_other_tiers(&servers[1]), "");
}

#[test]
fn a_policy_counts_as_manual_while_it_is_manual_at_any_site() {
    let mut servers = with_equal_copies(&ALL);
    for (failback, expected) in [(Failback::Manual, 1), (Failback::Automatic, 0)] {
        apply(&mut servers[1], ["ohio", "tokyo"], failback);
        settle(&mut servers, &ALL);
        assert_eq!(servers[0].engine.traffic().manual_policies().count(), expected);
        assert_eq!(with_other_tiers(&servers[0]), "");
    }
}

#[test]
fn the_advice_for_differing_copies_does_not_end_a_pin() {
    for (failback, mentions_pin) in [(Failback::Manual, true), (Failback::Automatic, false)] {
        let mut servers = with_equal_copies(&ALL);
        apply(&mut servers[1], ["tokyo", "ohio"], failback);
        settle(&mut servers, &ALL);
        let (_, conflict) = servers[0].config.conflicts().next().expect("a conflict");
        assert_eq!(conflict.remedy().contains("if it has a pin, choose `failback: Manual`"), mentions_pin);
    }
}
