//! Simulates a site with two replicas, a host-only server, two members and a provider, under crashes, starts without
//! state, stale and forbidden watches, unreachable members, lost objects and clock steps. The invariants are:
//!
//! 1. A ready server never denies a name, or answers with a standby, because of something that it has not read.
//! 2. Nothing is withdrawn at the provider or in a DNSEndpoint without a cause.
//! 3. A server becomes ready only with verdicts of its own.
//! 4. Once the faults stop, all servers, the DNSEndpoints and the provider are right within two rounds of writes.
//! 5. With views, no answer, transfer or publisher has an address of another view.
//! 6. No output changes when the servers are cut off from all members, and get them back one by one.
//!
//! The keys of signed zones have a simulation of their own, in `mcdns-dynamic-zones`.
//!
//! A *host-only* server reads only the host cluster, and takes member data from the site report. A *verdict* is the
//! result of a health check.

mod pins;
mod replica;
mod reports;
mod scenarios;
mod world;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use mcdns_memory::Store;
use mcdns_model::Timestamp;
use proptest::{prelude::*, sample::select};
use replica::{Faults, Replica};
use tempfile::TempDir;
use world::{Instance, MEMBERS, PRIMARY, SERVICES, STANDBY, WEB, World, instances, member_of, name_of};

use crate::{
    site::{Addresses, apex, mount, published},
    views,
};

const HOST_ONLY: usize = 2;

#[derive(Debug, Clone, Copy)]
enum Step {
    /// A Service is created, or gets another address.
    Assign(Instance),
    Delete(Instance),
    /// The backends of a member die or recover.
    Backends {
        member: usize,
        are_dead: bool,
    },
    HostDown(bool),
    Silent {
        server: usize,
        member: usize,
        is_silent: bool,
    },
    StaleWatch(usize, bool),
    ForbidReport(usize, bool),
    LoseReport {
        all_shards: bool,
    },
    LoseEndpoints,
    Stop(usize),
    /// A server starts or restarts. It has read nothing until the next step.
    Start {
        server: usize,
        has_state: bool,
    },
    /// The leader crashes after writing this many of the SiteReport objects that make up one report.
    CrashInReport(usize),
    Lead(usize),
    Write,
    /// Milliseconds pass, in which all probes have results.
    Wait(i64),
    ShiftClock(usize, i64),
    /// The servers lose their connection to all members for this many milliseconds. They notice the loss, and the return,
    /// for one member before the other.
    CutOff {
        milliseconds: i64,
        first_out: usize,
        first_back: usize,
    },
    /// The faults stop, and the running servers catch up.
    Heal,
}

fn step() -> impl Strategy<Value = Step> {
    let (instance, server, fault) =
        (|| select(instances().collect::<Vec<_>>()), || 0..3_usize, || prop::bool::weighted(0.7));
    prop_oneof![
        4 => instance().prop_map(Step::Assign),
        1 => instance().prop_map(Step::Delete),
        1 => (0..2_usize, any::<bool>()).prop_map(|(member, are_dead)| Step::Backends { member, are_dead }),
        2 => prop::bool::weighted(0.3).prop_map(Step::HostDown),
        6 => (0..2_usize, 0..2_usize, fault())
            .prop_map(|(server, member, is_silent)| Step::Silent { server, member, is_silent }),
        1 => (server(), any::<bool>()).prop_map(|(server, is_stale)| Step::StaleWatch(server, is_stale)),
        1 => (server(), fault()).prop_map(|(server, is_forbidden)| Step::ForbidReport(server, is_forbidden)),
        1 => any::<bool>().prop_map(|all_shards| Step::LoseReport { all_shards }),
        1 => Just(Step::LoseEndpoints),
        1 => server().prop_map(Step::Stop),
        5 => (server(), prop::bool::weighted(0.4)).prop_map(|(server, has_state)| Step::Start { server, has_state }),
        1 => (0..3_usize).prop_map(Step::CrashInReport),
        3 => (0..2_usize).prop_map(Step::Lead),
        7 => Just(Step::Write),
        6 => select(vec![100, 6000, 130_000]).prop_map(Step::Wait),
        1 => (server(), select(vec![-3_600_000, 3_600_000])).prop_map(|(server, by)| Step::ShiftClock(server, by)),
        1 => (select(vec![20_000, 55_000, 130_000]), 0..2_usize, 0..2_usize)
            .prop_map(|(milliseconds, first_out, first_back)| Step::CutOff { milliseconds, first_out, first_back }),
        1 => Just(Step::Heal),
    ]
}

/// Past events that may justify a changed answer.
#[derive(Default, Clone)]
struct Causes {
    deleted: BTreeSet<Instance>,
    moved: BTreeSet<Instance>,
    died: BTreeSet<usize>,
}

impl Causes {
    /// Whether the address of a Service in a member may be missing.
    fn explain(&self, instance @ (service, member): Instance) -> bool {
        let has_failed = |member| self.died.contains(&member) || self.deleted.contains(&(WEB, member));
        self.deleted.contains(&instance) || service == WEB && (has_failed(member) || member == STANDBY)
    }
}

struct Site {
    world: World,
    provider: Store,
    servers: [Option<Replica>; 3],
    faults: [Faults; 3],
    directories: [Option<TempDir>; 3],
    leader: usize,
    now: Timestamp,
    ever: Causes,
    /// The events since the servers last converged. Older events justify nothing at a server that can read the site
    /// report.
    recent: Causes,
    has_lost_report: bool,
}

impl Site {
    /// Returns a site in which everything is published.
    fn new() -> Self {
        Self::with_views(false)
    }

    fn with_views(has_views: bool) -> Self {
        let mut this = Self {
            world: World::default(),
            provider: Store::new([apex()]),
            servers: Default::default(),
            faults: Default::default(),
            directories: Default::default(),
            leader: 0,
            now: Timestamp(1_800_000_000_000),
            ever: Causes::default(),
            recent: Causes::default(),
            has_lost_report: false,
        };
        this.world.has_views = has_views;
        instances().for_each(|instance| this.world.assign(instance));
        (0..3).for_each(|server| this.start(server, server != 0));
        this.heal();
        assert_eq!(this.check_views(this.leader), has_views);
        this
    }

    fn run(&mut self, steps: &[Step]) {
        for step in steps {
            self.apply(*step);
            for server in 0..3 {
                self.check_answers(server);
                self.check_views(server);
            }
        }
    }

    fn apply(&mut self, step: Step) {
        self.now.0 += 1;
        match step {
            Step::Assign(instance) => {
                self.world.assign(instance);
                self.record_cause(|causes| causes.moved.insert(instance));
            }
            Step::Delete(instance) => {
                self.world.services.remove(&instance);
                self.record_cause(|causes| causes.deleted.insert(instance));
            }
            Step::Backends { member, are_dead } => {
                set(&mut self.world.dead, member, are_dead);
                self.record_cause(|causes| are_dead && causes.died.insert(member));
            }
            Step::HostDown(is_down) => self.world.is_host_down = is_down,
            Step::Silent { server, member, is_silent } => {
                set(&mut self.faults[server].silent_members, member, is_silent);
            }
            Step::StaleWatch(server, is_stale) => self.faults[server].has_stale_watch = is_stale,
            Step::ForbidReport(server, is_forbidden) => {
                self.faults[server].is_report_forbidden = is_forbidden;
                self.has_lost_report |= is_forbidden;
            }
            Step::LoseReport { all_shards } => {
                self.world.report.retain(|name, _| !all_shards && name == mcdns_sites::report::COPY_NAME);
                self.has_lost_report = true;
            }
            Step::LoseEndpoints => self.world.endpoints.clear(),
            Step::Stop(server) => self.stop(server),
            Step::Start { server, has_state } => return self.start(server, has_state),
            Step::CrashInReport(limit) => {
                self.write_report(limit);
                self.stop(self.leader);
            }
            Step::Lead(server) => self.leader = server,
            Step::Write => self.write(),
            Step::Wait(milliseconds) => {
                self.deliver(true);
                self.now.0 += milliseconds;
            }
            Step::ShiftClock(server, by) => {
                // Finish the probes first, because the clock step would end the startup timeouts early.
                self.deliver(true);
                self.faults[server].clock_offset += by;
            }
            Step::CutOff { milliseconds, first_out, first_back } => self.cut_off(milliseconds, first_out, first_back),
            Step::Heal => self.heal(),
        }
        self.deliver(false);
    }

    fn cut_off(&mut self, milliseconds: i64, first_out: usize, first_back: usize) {
        // A member whose backends are dead has not left together with the others.
        self.world.dead.clear();
        self.heal();
        let before = self.outputs();
        let wait = |site: &mut Self, milliseconds| {
            for pause in [0, milliseconds] {
                site.now.0 += pause;
                site.deliver(true);
                site.write();
                assert_eq!(site.outputs(), before, "with {:?} cut off", site.world.cut_off);
            }
        };
        self.world.is_network_down = true;
        wait(self, 20_000);
        for (member, pause) in [(first_out, 9000), (1 - first_out, milliseconds)] {
            self.world.cut_off.insert(member);
            wait(self, pause);
        }
        self.world.cut_off.remove(&first_back);
        wait(self, 2000);
        self.world.is_network_down = false;
        wait(self, 7000);
        self.world.cut_off.clear();
        wait(self, 20_000);
    }

    /// The answers of the running servers, and the addresses at the provider and in the DNSEndpoints.
    fn outputs(&self) -> (Vec<Option<Addresses>>, [BTreeMap<usize, Addresses>; 2]) {
        let running = (0..3).filter(|server| self.servers[*server].is_some());
        let answers = running.flat_map(|server| (0..SERVICES.len()).map(move |service| self.query(server, service)));
        (answers.collect(), [self.published(), self.world.in_endpoints()])
    }

    fn record_cause(&mut self, change: impl Fn(&mut Causes) -> bool) {
        change(&mut self.ever);
        change(&mut self.recent);
    }

    fn causes(&self, replica: &Replica) -> &Causes {
        if self.has_lost_report || !replica.has_read_host { &self.ever } else { &self.recent }
    }

    fn stop(&mut self, server: usize) {
        if let Some(mut replica) = self.servers[server].take() {
            replica.server.state.release().unwrap();
        }
    }

    fn start(&mut self, server: usize, has_state: bool) {
        self.stop(server);
        let state = mount(&mut self.directories[server], has_state);
        let now = Timestamp(self.now.0 + self.faults[server].clock_offset);
        self.servers[server] = Some(Replica::start(state, server == HOST_ONLY, self.world.has_views, now));
    }

    /// Lets every running server read, and probe if `probes`.
    fn deliver(&mut self, probes: bool) {
        for (index, (replica, faults)) in self.servers.iter_mut().zip(&self.faults).enumerate() {
            let Some(replica) = replica else { continue };
            replica.server.now = Timestamp(self.now.0 + faults.clock_offset);
            replica.watch(&self.world, faults);
            if probes {
                replica.probe(&self.world);
            }
            // A leader needs a working connection to the host to renew its Lease.
            replica.set_leads(index == self.leader && !self.world.is_host_down && !faults.has_stale_watch);
        }
    }

    fn writer(&self) -> Option<usize> {
        let role = self.servers[self.leader].as_ref()?.server.state.role();
        (role.leads && role.may_publish).then_some(self.leader)
    }

    fn write_report(&mut self, limit: usize) {
        if let Some(leader) = self.writer().filter(|leader| !self.faults[*leader].is_report_forbidden) {
            self.servers[leader].as_mut().unwrap().write_report(&mut self.world, limit);
        }
    }

    fn write(&mut self) {
        self.write_report(usize::MAX);
        let Some(leader) = self.writer().and_then(|leader| self.servers[leader].as_ref()) else { return };
        let before = [self.world.in_endpoints(), self.published()];
        leader.write_host(&mut self.world);
        leader.publish(&self.provider);
        let causes = self.causes(leader);
        for (before, after) in before.iter().zip([self.world.in_endpoints(), self.published()]) {
            assert!(after.values().flatten().all(Ipv4Addr::is_private), "a public address was written: {after:?}");
            for instance @ (service, member) in instances() {
                let has = |names: &BTreeMap<usize, Addresses>| {
                    names.get(&service).into_iter().flatten().any(|address| member_of(*address) == member)
                };
                let is_explained = !has(before)
                    || has(&after)
                    || causes.explain(instance)
                    || service == WEB && causes.moved.contains(&instance);
                assert!(
                    is_explained,
                    "{} in {} was withdrawn: {before:?} {after:?}",
                    SERVICES[service].0, MEMBERS[member]
                );
            }
        }
    }

    /// The addresses of each Service at the provider.
    fn published(&self) -> BTreeMap<usize, Addresses> {
        let all = (0..SERVICES.len()).map(|service| (service, published(&self.provider, &name_of(service))));
        all.filter(|(_, addresses)| !addresses.is_empty()).collect()
    }

    fn query(&self, server: usize, service: usize) -> Option<Addresses> {
        self.servers[server].as_ref().unwrap().server.query(&name_of(service))
    }

    fn check_views(&self, server: usize) -> bool {
        self.servers[server]
            .as_ref()
            .is_some_and(|replica| views::assert_separate(&replica.server.state, &replica.server.store))
    }

    fn check_answers(&self, index: usize) {
        let Some(replica) = self.servers[index].as_ref().filter(|replica| replica.is_ready()) else { return };
        // A new address gets no traffic before its first passing check.
        let is_pending = replica.server.state.engine().traffic().probe_results().any(|(_, result)| result.is_none());
        let is_unprobed = !replica.was_ready.replace(true) && is_pending && !replica.has_probed;
        assert!(!is_unprobed, "server {index} becomes ready with verdicts from before its start");
        let causes = self.causes(replica);
        for (service, (name, members)) in SERVICES.iter().enumerate() {
            let Some(answer) = self.query(index, service) else { continue };
            let may_be_gone = members.iter().all(|member| causes.deleted.contains(&(service, *member)));
            assert!(!answer.is_empty() || may_be_gone, "server {index} denies {name}");
            let has_standby = service == WEB && answer.iter().any(|address| member_of(*address) == STANDBY);
            let is_explained = causes.explain((WEB, PRIMARY)) || is_pending && causes.moved.contains(&(WEB, PRIMARY));
            assert!(!has_standby || is_explained, "server {index} answers with the standby");
        }
    }

    fn heal(&mut self) {
        self.world.is_host_down = false;
        self.faults =
            self.faults.clone().map(|faults| Faults { clock_offset: faults.clock_offset, ..Faults::default() });
        if self.servers[self.leader].is_none() {
            self.start(self.leader, true);
        }
        for _ in 0..2 {
            self.deliver(true);
            self.write();
            self.now.0 += 100;
        }
        self.deliver(true);
        let mut expected: BTreeMap<_, _> = (0..SERVICES.len()).map(|one| (one, self.world.answer(one))).collect();
        for server in (0..3).filter(|server| self.servers[*server].is_some()) {
            assert!(self.servers[server].as_ref().unwrap().is_ready());
            for (service, addresses) in &expected {
                assert_eq!(self.query(server, *service).as_ref(), Some(addresses), "server {server} has not converged");
            }
        }
        expected.retain(|_, addresses| !addresses.is_empty());
        assert_eq!([&self.published(), &self.world.in_endpoints()], [&expected; 2], "the outputs have not converged");
        let deleted = instances().filter(|instance| !self.world.services.contains_key(instance)).collect();
        self.recent = Causes { deleted, died: self.world.dead.clone(), moved: BTreeSet::new() };
    }
}

fn set(members: &mut BTreeSet<usize>, member: usize, is_in: bool) {
    members.remove(&member);
    members.extend(is_in.then_some(member));
}

proptest! {
    #![proptest_config(crate::config(150, 400))]

    #[test]
    fn no_server_is_ready_and_wrong_and_all_converge((has_views, steps) in views::runs(step, 40)) {
        let mut site = Site::with_views(has_views);
        site.run(&steps);
        site.run(&[Step::Start { server: HOST_ONLY, has_state: true }, Step::Heal]);
    }
}
