//! The default check at linked sites, each of which runs in its member.

use std::{collections::BTreeMap, net::Ipv4Addr};

use mcdns_model::{ClusterFact, Resource};
use proptest::{prelude::*, sample::select};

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

#[derive(Debug, Clone, Copy, PartialEq)]
enum Outage {
    /// The region loses power.
    Region,
    /// Its load balancer or its nodes fail, and its API server lives.
    LoadBalancer,
    /// Only its API server fails.
    ApiServer,
    /// The site loses all others, which also lose its load balancer.
    Network,
}

#[derive(Debug, Clone, Copy)]
enum Event {
    /// The site has this outage, or recovers from the one that it has.
    Toggle(usize, Outage),
    ReplacePod(usize),
    Wait,
}

fn event() -> impl Strategy<Value = Event> {
    let outage = select(vec![Outage::Region, Outage::LoadBalancer, Outage::ApiServer, Outage::Network]);
    prop_oneof![
        6 => (0..SITES.len(), outage).prop_map(|(site, outage)| Event::Toggle(site, outage)),
        2 => (0..AGENT).prop_map(Event::ReplacePod),
        1 => Just(Event::Wait),
    ]
}

/// The linked sites, and their current outages.
struct History {
    sites: Federation,
    outages: BTreeMap<usize, Outage>,
}

impl History {
    /// At most two sites have an outage, so that another server can check each load balancer.
    fn apply(&mut self, event: Event) {
        match event {
            Event::Toggle(site, _) if self.outages.contains_key(&site) => {
                let outage = self.outages.remove(&site);
                self.update_world();
                if outage == Some(Outage::Region) {
                    self.sites.start(site, false);
                }
                // Until its probes have failed, a reconnected server reports that a dead load balancer accepts connections.
                if outage == Some(Outage::Network) && !self.sites.world.dead_load_balancers.is_empty() {
                    self.sites.wait(2 * ROUND);
                }
                self.pass(30, site);
            }
            Event::Toggle(site, outage) if self.outages.len() < 2 => {
                if outage == Outage::Region {
                    self.sites.apply(Step::Lose(site));
                }
                self.outages.insert(site, outage);
                self.update_world();
                self.pass(15, site);
            }
            Event::ReplacePod(site) if self.is_connected(site) => {
                self.sites.start(site, false);
                self.sites.wait(30);
            }
            _ => self.pass(SETTLE, SITES.len()),
        }
        self.check(SITES.len());
    }

    fn update_world(&mut self) {
        let with = |wanted| self.outages.iter().filter(move |(_, outage)| **outage == wanted).map(|(site, _)| *site);
        let world = &mut self.sites.world;
        world.dead_load_balancers = with(Outage::LoadBalancer).collect();
        world.down_hosts = with(Outage::ApiServer).collect();
        let cuts = |site| ALL.into_iter().flat_map(move |other| [(site, other), (other, site)]);
        world.partitions = with(Outage::Network).flat_map(cuts).filter(|(one, other)| one != other).collect();
    }

    /// Lets time pass, in which only the site `changing` may enter or leave the answers.
    fn pass(&mut self, seconds: u64, changing: usize) {
        for _ in 0..seconds / ROUND {
            self.sites.wait(ROUND);
            self.check(changing);
        }
    }

    fn check(&self, changing: usize) {
        for server in (0..AGENT).filter(|server| *server != changing && self.is_connected(*server)) {
            let answer = self.sites.query(server, "web").unwrap();
            for member in ALL.into_iter().filter(|member| *member != changing) {
                let serves = self.outages.get(&member).is_none_or(|outage| *outage == Outage::ApiServer);
                let is_answered = answer.contains(&self.sites.world.address(member));
                assert_eq!(is_answered, serves, "{} at {} with {:?}", SITES[member], SITES[server], self.outages);
            }
        }
    }

    fn is_connected(&self, server: usize) -> bool {
        self.outages.get(&server).is_none_or(|outage| *outage == Outage::LoadBalancer)
    }
}

proptest! {
    #![proptest_config(crate::config(15, 200))]

    #[test]
    fn the_answers_have_exactly_the_members_that_serve(events in prop::collection::vec(event(), 1..12)) {
        let mut history = History { sites: linked(false), outages: BTreeMap::new() };
        for event in events {
            history.apply(event);
        }
    }
}
