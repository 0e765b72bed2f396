//! Linked sites with two replicas each, which advance second by second and check the invariants after each.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

use mcdns_memory::Store;
use mcdns_model::{
    ObjectKey, Resource, ResourceKind, Timestamp,
    check::Reason,
    traffic::{
        AddressVerdict, CheckPolicy, Failback, FailoverPolicy, Policy, Probe, Protocol, Tier,
        failback::{Pin, PinEffect, PinRequest, PinStatus},
    },
};
use tempfile::TempDir;

use super::replica::Replica;
use crate::{
    linked_sites::{
        process::Process,
        world::{PORT, SITES, World, name_of, policy_key, site_of, workloads},
    },
    site::{apex, mount, published},
};

/// The site of the first tier.
pub(super) const PRIMARY: usize = 0;
/// The site of the second tier.
pub(super) const STANDBY: usize = 1;
/// The regional name of the Service `web`. All sites are in that region.
pub(super) const REGIONAL: &str = "web.shop.galactic.svc.earth.example.com";
/// The seconds for which servers with equal inputs may differ: five, and one step of this simulation.
const AGREEMENT: u64 = 6;
/// The seconds after which the lease of a crashed leader expires.
const LEASE: u64 = 15;

/// A site and the number of one of its Pods.
pub(super) type Pod = (usize, usize);

/// The leader lease of a site.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lease {
    Held(usize),
    /// Any replica may take it from this second on.
    Free(u64),
}

pub(super) struct Network {
    pub(super) world: World,
    pub(super) sites: usize,
    /// The policy in Git.
    pub(super) policy: Policy,
    /// The second until which each site's application is down.
    pub(super) outages: BTreeMap<usize, u64>,
    /// The second until which each Pod cannot reach the primary's application.
    pub(super) blips: BTreeMap<Pod, u64>,
    pub(super) replicas: BTreeMap<Pod, Replica>,
    /// Whether a name may have lost its addresses with the pinned Service.
    pub(super) has_deleted_a_service: bool,
    leases: Vec<Lease>,
    directories: BTreeMap<Pod, Option<TempDir>>,
    provider: Store,
    seed: u64,
    /// Since when two Pods with equal inputs have answered differently.
    differences: BTreeMap<(Pod, Pod), u64>,
    /// The pin that each site has stored and no person has ended, with the second in which it was first seen.
    pinned: BTreeMap<usize, (Pin, u64)>,
    /// The creation time of the newest pin that a person has ended.
    resumed: Option<Timestamp>,
}

impl Network {
    /// Starts and links the sites. Each has one tier, in their order. `seed` determines the phases of the probes.
    pub(super) fn new(sites: usize, failback: Failback, has_views: bool, seed: u64) -> Self {
        let mut this = Self::stopped(sites, failback, has_views, seed);
        this.install();
        this
    }

    /// Creates the sites without starting them.
    pub(super) fn stopped(sites: usize, failback: Failback, has_views: bool, seed: u64) -> Self {
        let tier = |name: &&str| Tier { clusters: vec![(*name).into()], ..Tier::default() };
        let failover = FailoverPolicy {
            tiers: SITES[..sites].iter().map(tier).collect(),
            failback,
            failback_delay: if failback == Failback::Manual { Duration::ZERO } else { Duration::from_mins(1) },
            ..FailoverPolicy::default()
        };
        let policy = Policy {
            targets: workloads().filter(|workload| *workload.name.name == *"web").collect(),
            ttl: Some(10),
            health_check: Some(Arc::new(CheckPolicy::new(Protocol::Tcp, PORT))),
            failover,
            ..Policy::default()
        };
        Self {
            world: World::new(has_views),
            sites,
            policy,
            outages: BTreeMap::new(),
            blips: BTreeMap::new(),
            replicas: BTreeMap::new(),
            has_deleted_a_service: false,
            leases: vec![Lease::Free(0); sites],
            directories: BTreeMap::new(),
            provider: Store::new([apex()]),
            seed,
            differences: BTreeMap::new(),
            pinned: BTreeMap::new(),
            resumed: None,
        }
    }

    /// Applies the policy, links the sites, and waits until they serve.
    pub(super) fn install(&mut self) {
        self.sync_from_git();
        for site in 0..self.sites {
            self.world.link(site);
        }
        for site in 0..self.sites {
            self.start_site(site, true);
        }
        self.wait_for_answers(PRIMARY, 60);
        // A site must have served for some seconds before it can dispute a pin.
        self.wait(5);
    }

    pub(super) fn second(&self) -> u64 {
        self.world.elapsed.as_secs()
    }

    pub(super) fn has_host(&self, site: usize) -> bool {
        !self.world.lost.contains(&site) && !self.world.down_hosts.contains(&site)
    }

    /// Applies the policy from Git at every host that is up. That removes `pin` and `resume`.
    pub(super) fn sync_from_git(&mut self) {
        for site in 0..self.sites {
            self.apply(site, self.policy.clone());
        }
    }

    fn apply(&mut self, site: usize, policy: Policy) {
        let resource = Resource::TrafficPolicy(policy.into());
        if self.has_host(site)
            && self.world.hosts[site].objects.get(&policy_key()).is_none_or(|one| one.resource != resource)
        {
            self.world.put(site, policy_key(), resource);
        }
    }

    pub(super) fn set_port(&mut self, port: u16) {
        self.policy.health_check = Some(Arc::new(CheckPolicy::new(Protocol::Tcp, port)));
        self.sync_from_git();
    }

    /// Returns the pins in the policy's status at a site that have not ended.
    pub(super) fn pins(&self, site: usize) -> Vec<PinStatus> {
        let key = ObjectKey { kind: ResourceKind::PolicyStatus, ..policy_key() };
        let Some(Resource::PolicyStatus(status)) = self.world.hosts[site].objects.get(&key).map(|one| &one.resource)
        else {
            return Vec::new();
        };
        status.pins.iter().filter(|entry| entry.effect != PinEffect::Ended).cloned().collect()
    }

    /// Deletes the policy at every site.
    pub(super) fn prune(&mut self) {
        for host in &mut self.world.hosts {
            host.objects.retain(|key, _| key.namespaced_name() != policy_key().namespaced_name());
        }
    }

    /// Does what `mcdns pin` does at a site, for the standby.
    pub(super) fn pin(&mut self, site: usize) {
        let known = self.pins(site).into_iter().map(|entry| entry.pin.created).chain(self.resumed);
        let time = known.map(|time| Timestamp(time.0 + 1)).fold(self.world.now(site), Timestamp::max);
        let mut policy = self.policy.clone();
        policy.failover.pin = Some(PinRequest { time, cluster: SITES[STANDBY].into() });
        self.apply(site, policy);
    }

    /// Does what `mcdns failback --force` does at a site.
    pub(super) fn fail_back(&mut self, site: usize) {
        let pins = self.pins(site);
        let Resource::TrafficPolicy(policy) = &self.world.hosts[site].objects[&policy_key()].resource else { return };
        let mut policy = Policy::clone(policy);
        if pins.is_empty() || !self.has_host(site) {
            return;
        }
        policy.failover.resume = pins.iter().map(|entry| entry.pin.id.clone()).collect();
        self.apply(site, policy);
        self.resumed = pins.iter().map(|entry| entry.pin.created).chain(self.resumed).max();
    }

    pub(super) fn stop(&mut self, pod: Pod, is_graceful: bool) {
        if let Some(mut replica) = self.replicas.remove(&pod) {
            replica.process.server.state.release().unwrap();
        }
        if self.leases[pod.0] == Lease::Held(pod.1) {
            self.leases[pod.0] = Lease::Free(self.second() + if is_graceful { 0 } else { LEASE });
        }
    }

    pub(super) fn start(&mut self, pod: Pod, has_state: bool) {
        if !has_state {
            self.directories.remove(&pod);
        }
        let state = mount(self.directories.entry(pod).or_default(), true);
        let process = Process::start(pod.0, state, &self.world, &self.provider);
        self.seed = self.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        self.replicas.insert(pod, Replica::new(process, self.seed >> 60));
    }

    /// Loses a region: its host, its Pods and its application.
    pub(super) fn lose(&mut self, site: usize) {
        self.world.lost.insert(site);
        self.world.down_hosts.remove(&site);
        self.stop((site, 0), false);
        self.stop((site, 1), false);
    }

    pub(super) fn start_site(&mut self, site: usize, has_state: bool) {
        self.world.lost.remove(&site);
        self.start((site, 0), has_state);
        self.start((site, 1), has_state);
    }

    /// Separates a site from the others, for reports and for probes.
    pub(super) fn cut_off(&mut self, site: usize) {
        let others = (0..self.sites).filter(|other| *other != site);
        self.world.partitions.extend(others.flat_map(|other| [(site, other), (other, site)]));
    }

    /// Passes the lease to the other replica.
    pub(super) fn change_leader(&mut self, site: usize) {
        if let Lease::Held(pod) = self.leases[site]
            && self.replicas.get(&(site, 1 - pod)).is_some_and(Replica::may_lead)
        {
            self.leases[site] = Lease::Held(1 - pod);
        }
    }

    pub(super) fn leader(&self, site: usize) -> Option<usize> {
        if let Lease::Held(pod) = self.leases[site] { Some(pod) } else { None }
    }

    pub(super) fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.tick();
        }
    }

    /// Waits until all Pods are ready and answer with one site.
    pub(super) fn wait_for_answers(&mut self, site: usize, limit: u64) {
        let end = self.second() + limit;
        loop {
            let answers = self.answers();
            if answers.len() == self.replicas.len() && answers.values().all(|answer| *answer == Some(site)) {
                return;
            }
            assert!(self.second() < end, "not every Pod answers with {}: {answers:?}", SITES[site]);
            self.tick();
        }
    }

    /// Returns the site in the answer of each ready Pod.
    pub(super) fn answers(&self) -> BTreeMap<Pod, Option<usize>> {
        let ready = self.replicas.iter().filter(|(_, replica)| replica.is_ready());
        let answers = ready.map(|(pod, replica)| {
            let addresses = replica.process.server.query(&name_of("web"));
            (*pod, addresses.and_then(|addresses| addresses.first().copied()).map(site_of))
        });
        answers.collect()
    }

    /// Returns the sites whose addresses the provider has.
    pub(super) fn published(&self) -> BTreeSet<usize> {
        published(&self.provider, &name_of("web")).into_iter().map(site_of).collect()
    }

    /// Returns the sites whose addresses the provider has at the regional name.
    pub(super) fn published_in_region(&self) -> BTreeSet<usize> {
        published(&self.provider, &name_of(REGIONAL)).into_iter().map(site_of).collect()
    }

    /// Advances one second, and checks the invariants.
    pub(super) fn tick(&mut self) {
        self.advance();
        let answers = self.answers();
        self.check_agreement(&answers);
        self.check_pins(&answers);
        self.check_failover(&answers);
    }

    /// Advances one second, in which every Pod has a turn.
    pub(super) fn advance(&mut self) {
        self.world.elapsed += Duration::from_secs(1);
        for site in 0..self.sites {
            self.elect(site);
        }
        for pod in self.replicas.keys().copied().collect::<Vec<_>>() {
            self.turn(pod);
        }
    }

    fn elect(&mut self, site: usize) {
        if !self.has_host(site) {
            self.leases[site] = Lease::Free(0);
        } else if matches!(self.leases[site], Lease::Free(from) if from <= self.second()) {
            let candidate = (0..2).find(|pod| self.replicas.get(&(site, *pod)).is_some_and(Replica::may_lead));
            self.leases[site] = candidate.map_or(self.leases[site], Lease::Held);
        }
    }

    /// Lets one Pod read, probe and write.
    pub(super) fn turn(&mut self, pod: Pod) {
        let (site, second) = (pod.0, self.second());
        let leads = self.leases[site] == Lease::Held(pod.1);
        // Until its lease expires, a crashed leader looks like a running one.
        let follows = !leads && !matches!(self.leases[site], Lease::Free(from) if from <= second);
        let Self { world, outages, blips, .. } = self;
        let replica = self.replicas.get_mut(&pod).unwrap();
        replica.process.watch(world);
        replica.probe(world, |probe: &Probe| {
            let IpAddr::V4(address) = probe.address else { return false };
            let target = site_of(address);
            let is_down = world.lost.contains(&target) || outages.get(&target).is_some_and(|end| second < *end);
            let has_blip = target == PRIMARY && blips.get(&pod).is_some_and(|end| second < *end);
            probe.check.port == PORT && !is_down && !has_blip && !world.partitions.contains(&(site, target))
        });
        replica.set_role(leads, follows);
        if leads {
            if replica.process.server.state.may(mcdns_runtime::Action::Publish) && second % 2 == 0 {
                replica.process.publish(world, false);
            }
            replica.process.write_host(world);
            replica.process.deliver(world);
        } else {
            replica.process.write_as_follower(world);
        }
    }

    /// Whether the site has a ready leader, whose status and report are current.
    pub(super) fn is_reporting(&self, site: usize) -> bool {
        self.leader(site).is_some_and(|pod| self.replicas[&(site, pod)].is_ready())
    }

    /// Invariant 1.
    fn check_agreement(&mut self, answers: &BTreeMap<Pod, Option<usize>>) {
        let before = std::mem::take(&mut self.differences);
        for (one, answer) in answers {
            for (other, _) in answers.range(one..).filter(|(_, other)| *other != answer) {
                let verdicts = self.replicas[one].verdicts();
                let is_in_contact = self.is_reporting(one.0)
                    && self.is_reporting(other.0)
                    && !self.world.partitions.contains(&(one.0, other.0));
                // Among failing addresses, the choice depends on which clusters a site can read.
                let is_failing = |site: &Option<usize>| {
                    site.is_some_and(|site| {
                        verdicts.get(&self.world.address(site).into()) != Some(&AddressVerdict::Passing)
                    })
                };
                let has_equal_inputs = is_in_contact && verdicts == self.replicas[other].verdicts();
                if !has_equal_inputs || is_failing(answer) && is_failing(&answers[other]) {
                    continue;
                }
                let is_disputed = [one, other].iter().all(|pod| self.replicas[*pod].reports(Reason::PinDisputed));
                if is_disputed && one.0 != other.0 {
                    continue;
                }
                let since = before.get(&(*one, *other)).copied().unwrap_or(self.second());
                assert!(self.second() - since <= AGREEMENT, "{one:?} and {other:?} differ since {since}: {answers:?}");
                self.differences.insert((*one, *other), since);
            }
        }
    }

    /// Invariant 2.
    fn check_pins(&mut self, answers: &BTreeMap<Pod, Option<usize>>) {
        for site in 0..self.sites {
            let active = self.pins(site).into_iter().find(|entry| entry.effect == PinEffect::Active);
            if let Some(PinStatus { pin, .. }) = active {
                let second = self.second();
                self.pinned.entry(site).or_insert((pin, second));
            }
        }
        self.pinned.retain(|_, (pin, _)| Some(pin.created) > self.resumed);
        for (pod, answer) in answers {
            // The replicas read the status in the next step, unless the host has failed by then.
            let Some((pin, since)) = self.pinned.get_mut(&pod.0) else { continue };
            if *since + 1 == self.world.elapsed.as_secs() && self.world.down_hosts.contains(&pod.0) {
                *since += 1;
            }
            let regional = self.replicas[pod].process.server.query(&name_of(REGIONAL)).unwrap_or_default();
            let is_in_region = regional.contains(&self.world.address(PRIMARY));
            let has_primary = *answer == Some(PRIMARY) || is_in_region;
            assert!(*since == self.world.elapsed.as_secs() || !has_primary, "{pod:?} ignores {pin:?}");
        }
    }

    /// Invariant 4: as in release 660c9e76, an address leaves the answers in the step in which it begins to fail.
    fn check_failover(&self, answers: &BTreeMap<Pod, Option<usize>>) {
        for (pod, answer) in answers {
            let replica = &self.replicas[pod];
            let Some(answer) = *answer else {
                assert!(self.has_deleted_a_service, "{pod:?} has no answer");
                continue;
            };
            let verdicts = replica.verdicts();
            let has = |site: usize, verdict| verdicts.get(&self.world.address(site).into()) == Some(&verdict);
            let Some(passing) = (0..self.sites).rfind(|site| has(*site, AddressVerdict::Passing)) else { continue };
            if has(answer, AddressVerdict::Failing) {
                let is_pinned = self.policy.failover.failback == Failback::Manual && passing < answer;
                assert!(is_pinned, "{pod:?} answers with {}, which fails", SITES[answer]);
            }
        }
    }
}
