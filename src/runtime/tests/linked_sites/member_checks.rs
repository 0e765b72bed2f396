//! Members with the annotation `mcdns.io/check`, and names without a policy.

use std::net::Ipv4Addr;

use mcdns_model::{ClusterFact, Resource, site::Contact};

use super::{
    AGENT, Federation, OHIO, PARIS, ROUND, SETTLE, Step, TOKYO,
    world::{PORT, SITES, World, cluster_key, policy_key},
};

/// Links sites whose members have a check at this port.
fn checked_at(port: u16) -> Federation {
    let mut world = World::new(false);
    for site in 0..SITES.len() {
        world.hosts[site].objects.remove(&policy_key());
        let Resource::Cluster(fact) = world.hosts[site].objects[&cluster_key(site)].resource.clone() else {
            unreachable!()
        };
        let check = Some(format!("http://{}:{port}/healthz", world.address(site)).into());
        world.put(site, cluster_key(site), Resource::Cluster(ClusterFact { check, ..*fact }.into()));
    }
    let mut sites = Federation::stopped(world);
    (0..SITES.len()).for_each(|site| sites.start(site, false));
    sites.wait(ROUND);
    (0..SITES.len()).for_each(|site| sites.world.link(site));
    sites.wait(SETTLE);
    assert_serves(&sites, &ALL);
    sites
}

const ALL: [usize; 4] = [OHIO, PARIS, TOKYO, AGENT];

/// Asserts which members are in the answers of Ohio and Paris, and at the provider.
#[track_caller]
fn assert_serves(sites: &Federation, members: &[usize]) {
    let expected: Vec<Ipv4Addr> = members.iter().map(|site| sites.world.address(*site)).collect();
    for found in [sites.query(OHIO, "web").unwrap(), sites.query(PARIS, "web").unwrap(), sites.published("web")] {
        assert_eq!(Vec::from_iter(found), expected);
    }
}

fn contact(sites: &Federation, observer: usize, site: usize) -> Contact {
    sites.state(observer).sites().roster.peers()[SITES[site]].contact
}

#[test]
fn a_lost_member_leaves_before_its_site_is_silent_and_returns_with_it() {
    for (lost, other) in [(TOKYO, AGENT), (AGENT, TOKYO)] {
        let mut sites = checked_at(PORT);
        // The last heartbeat arrives in this step.
        sites.run(&[Step::Lose(lost)]);
        sites.wait(10);
        assert_serves(&sites, &ALL);
        sites.wait(5);
        assert_eq!(contact(&sites, OHIO, lost), Contact::Heard);
        for _ in 0..SETTLE / ROUND {
            assert_serves(&sites, &[OHIO, PARIS, other]);
            sites.wait(ROUND);
        }
        sites.run(&[Step::Start { site: lost, has_state: false }, Step::Wait(30)]);
        assert_serves(&sites, &ALL);
    }
}

#[test]
fn the_publishing_lease_does_not_move_sooner() {
    let mut sites = checked_at(PORT);
    sites.apply(Step::Lose(OHIO));
    sites.wait(20);
    assert!(!sites.query(PARIS, "web").unwrap().contains(&sites.world.address(OHIO)));
    assert_eq!(sites.holder(), Some(OHIO));
    sites.wait(25);
    assert_eq!(Some(sites.published("web")), sites.query(PARIS, "web"));
}

#[test]
fn a_failing_check_moves_nothing_while_heartbeats_arrive() {
    let mut sites = checked_at(PORT);
    sites.world.failing = Some(TOKYO);
    sites.wait(SETTLE);
    assert_serves(&sites, &ALL);
}

#[test]
fn a_member_without_heartbeats_stays_until_its_check_fails() {
    for seconds in [20, 2 * SETTLE] {
        let mut sites = checked_at(PORT);
        sites.stop(AGENT);
        sites.wait(seconds);
        assert_serves(&sites, &ALL);
        sites.world.failing = Some(AGENT);
        sites.wait(ROUND);
        assert_serves(&sites, &[OHIO, PARIS, TOKYO]);
        sites.world.failing = None;
        sites.wait(ROUND);
        assert_serves(&sites, &ALL);
    }
}

#[test]
fn a_check_that_has_never_passed_costs_only_the_grace_period() {
    let mut sites = checked_at(PORT + 1);
    sites.stop(TOKYO);
    sites.wait(25);
    assert_serves(&sites, &ALL);
    sites.wait(10);
    assert!(matches!(contact(&sites, OHIO, TOKYO), Contact::Silent(_)));
    assert_serves(&sites, &[OHIO, PARIS, AGENT]);
}
