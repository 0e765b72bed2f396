//! Simulates three servers, an agent and a provider, under links, unlinks, lost regions, restores, one-way partitions
//! and paused writers. The invariants are:
//!
//! 1. No ready server denies a name of a site that it can know to be linked, and the provider loses none.
//! 2. The provider never goes back to an older address, and no ready server has an older one than a copy in its reach.
//! 3. Some site publishes whenever one can.
//! 4. Once the faults stop, all servers and the provider are right, one policy is in force, and no report is written.
//! 5. With views, no answer, transfer or publisher has an address of another view.
//! 6. A server whose answers or provider stay wrong does not have the verdict ok. Every server has it once the faults
//!    stop, if all sites are linked and their copies agree.
//! 7. A cordon at one server lasts until the uncordon there, whatever else happens to the cluster.
//!
//! The *holder* is the site that has the publishing lease. A server's *verdict* is the overall result of
//! `mcdns status`. Each server stores a *copy* of every site's report.

mod configuration;
mod default_check;
mod deleted_crds;
mod failback;
mod local_cordons;
mod member_checks;
mod new_pods;
mod operator;
mod process;
mod rebuilt_members;
mod restores;
mod scenarios;
mod teams;
mod world;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    time::Duration,
};

use mcdns_memory::Store;
use mcdns_model::Resource;
use mcdns_model::check::checklist::{Check, Verdict};
use mcdns_runtime::State;
use process::Process;
use proptest::{prelude::*, sample::select};
use tempfile::TempDir;
use world::{AGENT, Host, SITES, World, name_of, policy, policy_key, services, site_of};

use crate::{
    site::{Server, apex, manager, mount, published},
    views,
};

const OHIO: usize = 0;
const PARIS: usize = 1;
const TOKYO: usize = 2;
/// The seconds in which every running process reads and writes once.
const ROUND: u64 = 5;
/// Enough seconds for the publishing lease to move, and for the new holder to treat its site reports as up to date.
const SETTLE: u64 = 120;

#[derive(Debug, Clone, Copy)]
enum Step {
    /// The Services of a site get a new address.
    Move(usize),
    /// Like `Move`, but if the site has the publishing lease, its process pauses in the middle of the write.
    Pause(usize),
    Continue(usize),
    EditPolicy(usize),
    Lose(usize),
    /// A region returns, or a Pod is replaced.
    Start {
        site: usize,
        has_state: bool,
    },
    /// The host returns to the time of the last [`Step::BackUp`], and has a new Pod.
    Restore(usize),
    BackUp,
    /// A site can no longer read its member. With `is_partial`, only the discovered Services are unreadable.
    LoseMember {
        site: usize,
        is_partial: bool,
    },
    /// A site reports a new address, and is then restored without its member and without contact to a server.
    RestoreOutdated {
        site: usize,
        is_partial: bool,
        server: usize,
    },
    /// The first site no longer reaches the API server of the second.
    Partition(usize, usize),
    Isolate(usize),
    Reconnect,
    /// A site no longer reaches the provider.
    Block(usize),
    Link(usize),
    Unlink(usize),
    /// A server is asked to cordon a cluster, whose KubeFedCluster is then edited. It restarts, and is asked to uncordon.
    CordonLocally {
        server: usize,
        cluster: usize,
    },
    Wait(u64),
    Heal,
}

fn step() -> impl Strategy<Value = Step> {
    let (site, server) = (|| 0..SITES.len(), || 0..AGENT);
    prop_oneof![
        8 => site().prop_map(Step::Move),
        3 => server().prop_map(Step::Pause),
        2 => server().prop_map(Step::Continue),
        2 => server().prop_map(Step::EditPolicy),
        3 => site().prop_map(Step::Lose),
        4 => (site(), any::<bool>()).prop_map(|(site, has_state)| Step::Start { site, has_state }),
        3 => site().prop_map(Step::Restore),
        1 => Just(Step::BackUp),
        2 => (site(), any::<bool>()).prop_map(|(site, is_partial)| Step::LoseMember { site, is_partial }),
        2 => (site(), any::<bool>(), server()).prop_map(|(site, is_partial, server)| Step::RestoreOutdated { site, is_partial, server }),
        3 => (site(), server()).prop_map(|(site, server)| Step::Partition(site, server)),
        3 => site().prop_map(Step::Isolate),
        1 => Just(Step::Reconnect),
        2 => server().prop_map(Step::Block),
        3 => site().prop_map(Step::Link),
        2 => site().prop_map(Step::Unlink),
        6 => select(vec![10, 45, SETTLE]).prop_map(Step::Wait),
        1 => (server(), site()).prop_map(|(server, cluster)| Step::CordonLocally { server, cluster }),
        1 => Just(Step::Heal),
    ]
}

struct Federation {
    world: World,
    backup: [Host; 4],
    provider: Store,
    blocked: BTreeSet<usize>,
    processes: [Option<Process>; 4],
    directories: [Option<TempDir>; 4],
    /// The sites that have stayed linked since the last convergence.
    established: BTreeSet<usize>,
    /// The newest address that the provider has had for each Service and established site.
    newest: BTreeMap<(&'static str, usize), Ipv4Addr>,
}

impl Federation {
    /// The first site publishes alone, and is then linked to the others.
    fn new() -> Self {
        Self::with_views(false)
    }

    fn with_views(has_views: bool) -> Self {
        let mut this = Self::stopped(World::new(has_views));
        (0..4).for_each(|site| this.start(site, false));
        this.wait(ROUND);
        assert_eq!((this.published("web"), this.holder()), ([this.world.address(0)].into(), None));
        this.established.insert(0);
        (0..4).for_each(|site| this.world.link(site));
        this.wait(6 * ROUND);
        this.check_agreement();
        this.backup = this.world.hosts.clone();
        this
    }

    /// Creates the sites without starting their processes.
    fn stopped(world: World) -> Self {
        let (backup, blocked, processes, directories, established, newest) = Default::default();
        let provider = Store::new([apex()]);
        Self { world, backup, provider, blocked, processes, directories, established, newest }
    }

    fn run(&mut self, steps: &[Step]) {
        for step in steps {
            self.apply(*step);
            self.wait(ROUND);
            for site in 0..AGENT {
                self.check_views(site);
            }
        }
    }

    fn check_views(&self, site: usize) -> bool {
        self.processes[site]
            .as_ref()
            .is_some_and(|process| views::assert_separate(&process.server.state, &process.server.store))
    }

    #[allow(clippy::print_stderr, reason = "it explains a failure")]
    fn apply(&mut self, step: Step) {
        // Shown if the test fails.
        eprintln!("{:?} {step:?} {:?}", self.world.elapsed, self.provider.lease(&manager(), &apex()));
        let world = &mut self.world;
        match step {
            Step::Move(site) => world.moves[site] += 1,
            Step::Pause(site) => {
                world.moves[site] += 1;
                self.turn(site, true);
            }
            Step::Continue(site) => self.resume(site),
            Step::EditPolicy(site) if !world.lost.contains(&site) => {
                let version = world.next_number();
                world.put(site, policy_key(), policy(version));
            }
            Step::Lose(site) => {
                world.lost.insert(site);
                self.stop(site);
            }
            Step::Start { site, has_state } => self.start(site, has_state),
            Step::Restore(site) => {
                world.hosts[site] = self.backup[site].clone();
                self.start(site, false);
            }
            Step::BackUp => self.backup = world.hosts.clone(),
            Step::LoseMember { site, is_partial } => world.unreadable_members.extend([(site, is_partial)]),
            Step::RestoreOutdated { site, is_partial, server } => self.restore_outdated(site, is_partial, server),
            Step::Partition(site, server) => world.partitions.extend([(site, server)]),
            Step::Isolate(site) => world.partitions.extend((0..4).flat_map(|other| [(site, other), (other, site)])),
            Step::Reconnect => world.partitions.clear(),
            Step::Block(site) => self.blocked.extend([site]),
            // `mcdns link` works only if this site and all linked sites are reachable.
            Step::Link(site) if world.lost.iter().all(|&lost| lost != site && !world.is_linked(lost)) => {
                world.link(site);
            }
            Step::Unlink(site) => self.unlink(site),
            Step::CordonLocally { server, cluster } => self.cordon_locally(server, cluster),
            Step::Wait(SETTLE) => self.check_progress(),
            Step::Wait(seconds) => self.wait(seconds),
            Step::Heal => self.heal(),
            Step::EditPolicy(_) | Step::Link(_) => {}
        }
    }

    fn server(&self, site: usize) -> &Server {
        &self.processes[site].as_ref().unwrap().server
    }

    fn state(&self, site: usize) -> &State {
        &self.server(site).state
    }

    fn runs(&self, site: usize) -> bool {
        self.processes[site].as_ref().is_some_and(|one| one.paused.is_none())
    }

    fn unlink(&mut self, site: usize) {
        let is_successor = |&one: &usize| {
            one != site && self.established.contains(&one) && self.world.has_current_links(one) && self.runs(one)
        };
        let Some(successor) = (0..AGENT).find(is_successor) else { return };
        self.world.hand_over(site, successor);
        self.wait(2 * ROUND);
        let ended = self.world.links.remove_entry(SITES[site]).map(|(name, link)| (name, link.epoch));
        self.world.links.values_mut().for_each(|link| link.unlinked.extend(ended.clone()));
        self.world.write_links();
        self.established.remove(&site);
    }

    fn stop(&mut self, site: usize) {
        if let Some(mut process) = self.processes[site].take() {
            process.server.state.release().unwrap();
        }
    }

    fn start(&mut self, site: usize, has_state: bool) {
        self.stop(site);
        self.world.lost.remove(&site);
        let state = mount(&mut self.directories[site], has_state);
        self.processes[site] = Some(Process::start(site, state, &self.world, &self.provider));
    }

    fn resume(&mut self, site: usize) {
        if let Some(write) = self.processes[site].as_mut().and_then(|process| process.paused.take()) {
            write();
            self.check_provider(site);
        }
    }

    fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds / ROUND {
            self.world.elapsed += Duration::from_secs(ROUND);
            (0..4).for_each(|site| self.turn(site, false));
        }
    }

    /// Lets one site read, publish and report. It publishes before it reports, so that the provider can have newer data
    /// than the next lease holder knows.
    fn turn(&mut self, site: usize, pauses: bool) {
        let Some(process) = self.processes[site].as_mut().filter(|one| one.paused.is_none()) else { return };
        process.read(&self.world, true);
        if !process.server.state.has_read_links() {
            return;
        }
        if site != AGENT && !self.blocked.contains(&site) {
            process.publish(&self.world, pauses);
        }
        if process.paused.is_none() {
            process.write_host(&mut self.world);
            process.deliver(&mut self.world);
        }
        if site != AGENT && process.server.state.unready_reason().is_none() && self.can_know_links(site) {
            self.check_copies(site);
            let cordons = self.state(site).engine().facts().asked_cordons();
            let names = self.established.iter().map(|other| SITES[*other]);
            for name in names.filter(|name| !cordons.contains_key(*name)) {
                assert_ne!(self.query(site, name), Some([].into()), "{} denies {name}", SITES[site]);
            }
        }
        self.check_provider(site);
    }

    fn query(&self, site: usize, service: &str) -> Option<BTreeSet<Ipv4Addr>> {
        self.processes[site].as_ref()?.server.query(&name_of(service))
    }

    fn policy_at(&self, site: usize) -> &Resource {
        &self.state(site).engine().guard().existing_object(&policy_key()).unwrap().resource
    }

    fn holder(&self) -> Option<usize> {
        let lease = self.provider.lease(&manager(), &apex())?;
        SITES.iter().position(|name| **name == *lease.holder)
    }

    fn published(&self, service: &str) -> BTreeSet<Ipv4Addr> {
        published(&self.provider, &name_of(service))
    }

    fn check_provider(&mut self, writer: usize) {
        for service in self.established.iter().map(|site| SITES[*site]).chain(["web"]) {
            let (addresses, writer) = (self.published(service), SITES[writer]);
            assert!(!addresses.is_empty() || self.established.is_empty(), "{writer} has deleted {service}");
            assert!(addresses.iter().all(Ipv4Addr::is_private), "{writer} has published a public address");
            for address in addresses.into_iter().filter(|address| self.established.contains(&site_of(*address))) {
                let newest = self.newest.insert((service, site_of(address)), address);
                assert!(newest <= Some(address), "{writer} has set {service} back from {newest:?} to {address}");
            }
        }
    }

    fn failing_checks(&self, site: usize) -> Vec<Check> {
        let problems = self.state(site).problems(self.world.now(site));
        let checks = problems.checklist(&mcdns_runtime::Audience::All, mcdns_runtime::Extent::Brief);
        checks.into_iter().filter(|check| check.verdict != Verdict::Ok).collect()
    }

    fn check_verdicts(&self) {
        for (server, name) in SITES.into_iter().enumerate().take(AGENT) {
            if !self.runs(server)
                || !self.established.contains(&server)
                || !self.can_know_links(server)
                || !self.failing_checks(server).is_empty()
            {
                continue;
            }
            for site in self.established.clone() {
                let expected = BTreeSet::from([self.world.address(site)]);
                assert_eq!(self.query(server, SITES[site]).as_ref(), Some(&expected), "{name} is ok");
                if self.holder() == Some(server) && !self.blocked.contains(&server) {
                    assert_eq!(self.published(SITES[site]), expected, "{name} is ok and publishes");
                }
            }
        }
    }

    fn check_progress(&mut self) {
        self.wait(SETTLE);
        self.check_verdicts();
        let runs = |site: &usize| !self.blocked.contains(site) && self.runs(*site);
        let is_able =
            |site: &usize| runs(site) && self.established.contains(site) && self.world.has_current_links(*site);
        if (0..AGENT).any(|site| is_able(&site)) {
            let holder = self.holder().filter(runs).expect("a running site has the lease");
            let is_published = self.published(SITES[holder]).contains(&self.world.address(holder));
            // Without the report of another server, a holder lacks its policies and only withdraws addresses.
            let is_informed = self.state(holder).unread().next().is_none();
            assert!(
                is_published || !is_informed || self.world.unreadable_members.contains_key(&holder),
                "{} does not publish",
                SITES[holder]
            );
        }
    }

    fn heal(&mut self) {
        self.world.partitions.clear();
        self.world.unreadable_members.clear();
        self.blocked.clear();
        (0..AGENT).for_each(|site| self.resume(site));
        for site in self.world.lost.clone() {
            self.start(site, true);
        }
        self.wait(ROUND);
        self.world.write_links();
        self.wait(SETTLE);
        self.check_agreement();
    }

    fn check_agreement(&mut self) {
        self.established = (0..4).filter(|site| self.world.is_linked(*site)).collect();
        let servers: Vec<usize> = self.established.range(..AGENT).copied().collect();
        for service in services() {
            let sites = self.established.iter().filter(|site| ["web", SITES[**site]].contains(&service));
            let expected: BTreeSet<_> = sites.map(|site| self.world.address(*site)).collect();
            for &server in &servers {
                assert_eq!(self.query(server, service).as_ref(), Some(&expected), "{service} at {}", SITES[server]);
            }
            assert_eq!(
                self.published(service),
                expected,
                "{service} with {:?}",
                self.provider.lease(&manager(), &apex())
            );
        }
        for &server in &servers {
            assert_eq!(self.state(server).unready_reason(), None);
            assert_eq!(self.check_views(server), self.world.has_views);
            assert_eq!(self.policy_at(server), self.policy_at(servers[0]));
            let digest_at = |site: usize| self.state(site).sites().digests.of(SITES[server]).0;
            assert!(servers.iter().all(|other| digest_at(*other) == digest_at(server)), "the digests differ");
        }
        let before = self.world.hosts.clone().map(|host| host.reports);
        self.wait(2 * ROUND);
        assert!(self.world.hosts.iter().map(|host| &host.reports).eq(&before), "idle sites write reports");
        for server in servers {
            // Two kinds of finding remain until an operator acts: an outdated copy of a configuration object, and a
            // policy that names the Service of an unlinked site.
            let is_misconfigured =
                !self.state(server).sites().config.findings().is_empty() || self.established.len() < SITES.len();
            if !is_misconfigured {
                assert_eq!(self.failing_checks(server), [], "{} is healthy", SITES[server]);
            }
        }
    }
}

proptest! {
    #![proptest_config(crate::config(15, 60))]

    #[test]
    fn published_addresses_never_regress_and_some_site_publishes((has_views, steps) in views::runs(step, 25)) {
        let mut federation = Federation::with_views(has_views);
        federation.run(&steps);
        federation.heal();
    }
}
