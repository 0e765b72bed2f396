//! Simulates the failbacks of two and three linked sites with two replicas each, whose probes run in random phase.
//!
//! 1. Servers that are in contact and have equal probe results serve the same tier within 5 s, unless they report that
//!    they dispute a pin.
//! 2. No server of a site that has stored a pin answers with the primary until a person acts, at the global or the
//!    regional name.
//! 3. While the primary is healthy and a replica runs at its site, cutting off the standby's site never changes the
//!    answers of the primary's site.
//! 4. No failover waits for anything but the server's own probes.

mod copies;
mod network;
mod replica;
mod scenarios;

use mcdns_model::traffic::Failback;
use network::{Network, PRIMARY, Pod, REGIONAL, STANDBY};
use proptest::{collection::vec, prelude::*, sample::select};

use super::world::{PORT, name_of};

#[derive(Debug, Clone, Copy)]
enum Step {
    /// A site's application is down for some seconds.
    Outage(usize, u64),
    JointOutage(u64),
    /// Only one Pod cannot reach the primary's application for some seconds.
    Blip(Pod, u64),
    /// The check has the wrong port for some seconds.
    WrongCheck(u64),
    Restart {
        pod: Pod,
        has_state: bool,
        is_graceful: bool,
    },
    ChangeLeader(usize),
    /// A site's API server is down for some seconds.
    HostOutage(usize, u64),
    Lose(usize),
    /// The lost regions return.
    Return {
        has_state: bool,
    },
    CutOff(usize),
    Reconnect,
    SyncFromGit,
    Pin(usize),
    /// The standby's Service is missing for some seconds.
    RecreateService(u64),
    /// The policy is missing at all sites for some seconds.
    RecreatePolicy(u64),
    RestartAll,
    FailBack(usize),
    Wait(u64),
}

fn seconds() -> impl Strategy<Value = u64> {
    select(vec![2, 8, 20, 45])
}

fn restart(site: impl Strategy<Value = usize>) -> impl Strategy<Value = Step> {
    ((site, 0..2_usize), any::<bool>(), any::<bool>()).prop_map(|(pod, has_state, is_graceful)| Step::Restart {
        pod,
        has_state,
        is_graceful,
    })
}

fn step(sites: usize) -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => seconds().prop_map(|seconds| Step::Outage(PRIMARY, seconds)),
        2 => (0..sites, seconds()).prop_map(|(site, seconds)| Step::Outage(site, seconds)),
        1 => seconds().prop_map(Step::JointOutage),
        3 => ((0..sites, 0..2_usize), seconds()).prop_map(|(pod, seconds)| Step::Blip(pod, seconds)),
        1 => seconds().prop_map(Step::WrongCheck),
        4 => restart(0..sites),
        2 => (0..sites).prop_map(Step::ChangeLeader),
        1 => (0..sites, seconds()).prop_map(|(site, seconds)| Step::HostOutage(site, seconds)),
        2 => (0..sites).prop_map(Step::Lose),
        3 => any::<bool>().prop_map(|has_state| Step::Return { has_state }),
        2 => (0..sites).prop_map(Step::CutOff),
        2 => Just(Step::Reconnect),
        1 => Just(Step::SyncFromGit),
        2 => (0..sites).prop_map(Step::FailBack),
        8 => seconds().prop_map(Step::Wait),
    ]
}

/// What may happen at the primary's site without a break in its answers.
fn maintenance() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => restart(Just(PRIMARY)),
        1 => Just(Step::ChangeLeader(PRIMARY)),
        1 => seconds().prop_map(|seconds| Step::HostOutage(PRIMARY, seconds)),
        1 => Just(Step::SyncFromGit),
        2 => seconds().prop_map(Step::Wait),
    ]
}

/// What may happen after a promotion.
fn disruption() -> impl Strategy<Value = Step> {
    prop_oneof![
        seconds().prop_map(Step::RecreateService),
        seconds().prop_map(Step::RecreatePolicy),
        seconds().prop_map(|seconds| Step::Outage(STANDBY, seconds)),
        restart(0..2_usize),
        Just(Step::RestartAll),
        Just(Step::SyncFromGit),
    ]
}

impl Network {
    /// Runs a step, and calls `check` after each second.
    #[allow(clippy::print_stderr, reason = "it explains a failure")]
    fn run(&mut self, step: Step, check: fn(&Self)) {
        // Shown if the test fails.
        eprintln!("{} {step:?}", self.second());
        let wait = |this: &mut Self, seconds| {
            for _ in 0..seconds {
                this.tick();
                check(this);
            }
        };
        let second = self.second();
        match step {
            Step::Outage(site, seconds) => self.outages.extend([(site, second + seconds)]),
            Step::JointOutage(seconds) => self.outages.extend((0..self.sites).map(|site| (site, second + seconds))),
            Step::Blip(pod, seconds) => self.blips.extend([(pod, second + seconds)]),
            Step::WrongCheck(seconds) => {
                self.set_port(PORT + 1);
                wait(self, seconds);
                self.set_port(PORT);
            }
            Step::Restart { pod, has_state, is_graceful } if self.has_host(pod.0) => {
                self.stop(pod, is_graceful);
                self.start(pod, has_state);
                // As in a rolling update.
                while !self.replicas[&pod].is_ready() && self.second() < second + 60 {
                    wait(self, 1);
                }
            }
            Step::ChangeLeader(site) => self.change_leader(site),
            Step::HostOutage(site, seconds) => {
                self.world.down_hosts.insert(site);
                wait(self, seconds);
                self.world.down_hosts.clear();
                wait(self, 1);
            }
            Step::Lose(site) if self.world.lost.is_empty() => self.lose(site),
            Step::Return { has_state } => {
                for site in self.world.lost.clone() {
                    self.start_site(site, has_state);
                }
            }
            Step::CutOff(site) => self.cut_off(site),
            Step::Reconnect => self.world.partitions.clear(),
            Step::SyncFromGit => self.sync_from_git(),
            Step::Pin(site) => self.pin(site),
            Step::RecreateService(seconds) => {
                self.has_deleted_a_service = true;
                self.world.deleted_services.insert(STANDBY);
                wait(self, seconds);
                self.world.deleted_services.clear();
            }
            Step::RecreatePolicy(seconds) => {
                self.prune();
                wait(self, seconds);
                self.sync_from_git();
            }
            Step::RestartAll => {
                for site in 0..self.sites {
                    self.lose(site);
                    self.start_site(site, true);
                }
            }
            Step::FailBack(site) => self.fail_back(site),
            Step::Wait(seconds) => wait(self, seconds),
            Step::Restart { .. } | Step::Lose(_) => {}
        }
        wait(self, 1);
    }

    /// Ends all faults. Traffic must then return to the primary, with `Manual` after one command.
    fn heal(&mut self) {
        self.outages.clear();
        self.blips.clear();
        self.run(Step::Reconnect, |_| {});
        self.run(Step::Return { has_state: true }, |_| {});
        self.set_port(PORT);
        if self.policy.failover.failback == Failback::Manual {
            self.wait(60);
            self.fail_back(STANDBY);
        }
        self.wait_for_answers(PRIMARY, 90);
    }

    fn check_primary_is_out(&self) {
        self.check_no_pod_answers_with_primary();
        assert!(!self.published().contains(&PRIMARY));
        assert!(!self.published_in_region().contains(&PRIMARY));
    }

    fn check_no_pod_answers_with_primary(&self) {
        for (pod, replica) in self.replicas.iter().filter(|(_, replica)| replica.is_ready()) {
            for name in ["web", REGIONAL] {
                let addresses = replica.process.server.query(&name_of(name)).unwrap_or_default();
                assert!(!addresses.contains(&self.world.address(PRIMARY)), "{pod:?} has the primary at {name}");
            }
        }
    }

    /// Invariant 3.
    fn check_primary_site(&self) {
        let answers = self.answers();
        assert!(answers.iter().all(|(pod, answer)| pod.0 != PRIMARY || *answer == Some(PRIMARY)), "{answers:?}");
    }
}

fn failback() -> impl Strategy<Value = Failback> {
    select(vec![Failback::Automatic, Failback::Manual])
}

proptest! {
    #![proptest_config(crate::config(15, 40))]

    #[test]
    fn servers_fail_back_together_and_only_a_person_ends_a_pin(
        (sites, steps) in (2..=3_usize).prop_flat_map(|sites| (Just(sites), vec(step(sites), 4..20))),
        failback in failback(),
        has_views in proptest::bool::weighted(0.15),
        seed: u64,
    ) {
        let mut network = Network::new(sites, failback, has_views, seed);
        for step in steps {
            network.run(step, |_| {});
        }
        network.heal();
    }

    #[test]
    fn a_pin_by_a_person_holds_through_every_disruption(
        loss in select(vec![Step::Lose(PRIMARY), Step::CutOff(PRIMARY), Step::Outage(PRIMARY, 8)]),
        steps in vec(disruption(), 1..5),
        has_state: bool,
        has_views in proptest::bool::weighted(0.15),
        seed: u64,
    ) {
        let mut network = Network::new(2, Failback::Manual, has_views, seed);
        for step in [loss, Step::Pin(STANDBY), Step::Wait(10), Step::Reconnect, Step::Return { has_state }] {
            network.run(step, |_| {});
        }
        network.wait_for_answers(STANDBY, 10);
        network.wait(60);
        for step in steps {
            network.run(step, Network::check_primary_is_out);
        }
        network.heal();
    }

    #[test]
    fn a_standby_that_is_promoted_without_a_pin_keeps_the_traffic(
        is_region_lost: bool,
        until_promotion in seconds(),
        until_return in select(vec![10, 20, 45]),
        has_state: bool,
        seed: u64,
    ) {
        let mut network = Network::new(2, Failback::Manual, false, seed);
        network.world.passive.insert(STANDBY);
        network.wait(3);
        let loss = if is_region_lost { Step::Lose(PRIMARY) } else { Step::Outage(PRIMARY, 3600) };
        network.run(loss, |_| {});
        network.wait(until_promotion);
        network.world.passive.clear();
        network.wait_for_answers(STANDBY, 20);
        network.wait(until_return);
        network.outages.clear();
        for step in [Step::Return { has_state }, Step::Wait(60)] {
            network.run(step, Network::check_no_pod_answers_with_primary);
        }
        // A lost site can keep its publishing lease until after its return.
        network.check_primary_is_out();
        prop_assert_eq!(network.pins(STANDBY).len(), 1);
        network.heal();
    }

    #[test]
    fn cutting_off_the_standby_never_moves_the_primary_site(
        sites in 2..=3_usize,
        during in vec(maintenance(), 0..4),
        afterwards in vec(maintenance(), 0..4),
        seed: u64,
    ) {
        let mut network = Network::new(sites, Failback::Manual, false, seed);
        let cut = [Step::CutOff(STANDBY)].into_iter().chain(during).chain([Step::Wait(45), Step::Reconnect]);
        for step in cut.chain(afterwards).chain([Step::Wait(8)]) {
            network.run(step, Network::check_primary_site);
        }
        prop_assert_eq!(network.pins(STANDBY).len(), 1);
    }
}
