//! The default check at linked sites, each of which runs in its member.

use std::net::Ipv4Addr;

use mcdns_model::{ClusterFact, Resource};

use super::{
    AGENT, Federation, OHIO, PARIS, ROUND, SETTLE, Step, TOKYO,
    world::{SITES, World, cluster_key, policy_key},
};

const ALL: [usize; 4] = [OHIO, PARIS, TOKYO, AGENT];

/// Links sites whose Services have port 443. A policy's check always passes, as it does in the server's own cluster.
fn linked(has_policy: bool) -> Federation {
    let mut world = World::new(false);
    world.has_web_ports = true;
    for site in 0..SITES.len() {
        if !has_policy {
            world.hosts[site].objects.remove(&policy_key());
        }
        let Resource::Cluster(fact) = world.hosts[site].objects[&cluster_key(site)].resource.clone() else {
            unreachable!()
        };
        world.put(site, cluster_key(site), Resource::Cluster(ClusterFact { is_host: true, ..*fact }.into()));
    }
    let mut sites = Federation::stopped(world);
    (0..SITES.len()).for_each(|site| sites.start(site, false));
    sites.wait(ROUND);
    (0..SITES.len()).for_each(|site| sites.world.link(site));
    sites.wait(SETTLE);
    sites
}

#[track_caller]
fn assert_serves(sites: &Federation, servers: &[usize], members: &[usize]) {
    let expected: Vec<Ipv4Addr> = members.iter().map(|site| sites.world.address(*site)).collect();
    for server in servers {
        assert_eq!(Vec::from_iter(sites.query(*server, "web").unwrap()), expected, "at {}", SITES[*server]);
    }
}

#[test]
fn a_lost_region_leaves_before_its_site_is_missed() {
    for lost in [TOKYO, AGENT] {
        let mut sites = linked(false);
        sites.run(&[Step::Lose(lost)]);
        let others: Vec<_> = ALL.into_iter().filter(|site| *site != lost).collect();
        for _ in 0..SETTLE / ROUND {
            sites.wait(ROUND);
            assert_serves(&sites, &[OHIO, PARIS], &others);
        }
        sites.run(&[Step::Start { site: lost, has_state: false }, Step::Wait(30)]);
        assert_serves(&sites, &[OHIO, PARIS, TOKYO], &ALL);
    }
}

#[test]
fn a_site_believes_the_others_about_its_own_load_balancer_even_after_restarts() {
    let mut sites = linked(false);
    sites.world.dead_load_balancers.insert(OHIO);
    sites.wait(15);
    assert_serves(&sites, &[OHIO, PARIS, TOKYO], &[PARIS, TOKYO, AGENT]);
    assert_eq!(Some(sites.published("web")), sites.query(PARIS, "web"));
    for site in [PARIS, TOKYO, OHIO] {
        sites.stop(site);
        sites.run(&[Step::Start { site, has_state: false }, Step::Wait(30)]);
        assert_serves(&sites, &[OHIO, PARIS, TOKYO], &[PARIS, TOKYO, AGENT]);
    }
    sites.world.dead_load_balancers.clear();
    sites.wait(15);
    assert_serves(&sites, &[OHIO, PARIS, TOKYO], &ALL);
}

#[test]
fn the_others_outrank_a_health_check_that_takes_the_short_cut() {
    let mut sites = linked(true);
    let address = sites.world.address(OHIO);
    assert!(sites.query(OHIO, "web").unwrap().contains(&address));
    sites.world.dead_load_balancers.insert(OHIO);
    sites.wait(15);
    assert!(!sites.query(OHIO, "web").unwrap().contains(&address));
}

#[test]
fn a_site_keeps_its_own_load_balancer_while_another_still_reaches_it() {
    let mut sites = linked(false);
    sites.apply(Step::Partition(OHIO, PARIS));
    for _ in 0..SETTLE / ROUND {
        sites.wait(ROUND);
        assert!(sites.query(OHIO, "web").unwrap().contains(&sites.world.address(OHIO)));
    }
}

#[test]
fn a_member_whose_site_is_down_stays_while_its_pods_answer() {
    let mut sites = linked(false);
    sites.stop(AGENT);
    for _ in 0..3 * SETTLE / ROUND {
        sites.wait(ROUND);
        assert_serves(&sites, &[OHIO, PARIS, TOKYO], &ALL);
    }
}
