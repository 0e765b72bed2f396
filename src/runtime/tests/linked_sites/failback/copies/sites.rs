//! Applies the steps to a [`Network`], and checks both properties after each second.

use std::{collections::BTreeSet, time::Duration};

use mcdns_model::{
    Resource,
    site::CopyMode,
    traffic::{Failback, FailoverPolicy, Policy},
};

use super::{
    Installation, Step,
    pins::Pins,
    versions::{Versions, copy_at, correct, misspell},
};
use crate::linked_sites::{
    failback::network::{Network, Pod},
    world::{name_of, policy_key, site_of},
};

/// More seconds than the clocks of any two sites are apart.
const CLOCK_SKEW: u64 = 3;

pub(super) struct Sites {
    pub(super) network: Network,
    pub(super) pins: Pins,
    versions: Versions,
    copies: CopyMode,
}

impl Sites {
    pub(super) fn new(Installation { sites, copies, failback, seed }: Installation) -> Self {
        let mut network = Network::stopped(sites, failback, false, seed);
        network.policy.failover.failback_delay = Duration::ZERO;
        for values in &mut network.world.values {
            values.copies = copies;
        }
        network.install();
        Self { pins: Pins::new(&network, copies), versions: Versions::new(&network, copies), network, copies }
    }

    #[allow(clippy::print_stderr, reason = "it explains a failure")]
    pub(super) fn run(&mut self, steps: &[Step]) {
        for step in steps {
            // Shown if the test fails.
            eprintln!("{} {step:?}", self.network.second());
            self.apply(*step);
            self.wait(1);
        }
    }

    fn apply(&mut self, step: Step) {
        let network = &mut self.network;
        match step {
            Step::SetManual(site) => self.edit(site, set_manual),
            Step::SetAutomatic(site, delay) => self.edit(site, |failover| set_automatic(failover, delay)),
            Step::RotateTiers(site) => self.edit(site, rotate_tiers),
            Step::Misspell(site) => self.edit(site, misspell),
            Step::RotateAndMisspell(pod) => self.rotate_and_misspell(pod),
            Step::Pin { site, tier } => self.pin(site, tier),
            Step::FailBack(site) => self.fail_back(site),
            Step::SyncFromGit => self.sync_from_git(),
            Step::DelayStatus(site, seconds) => {
                let end = network.world.elapsed + Duration::from_secs(seconds);
                network.world.status_delays.insert(site, end);
            }
            Step::Restart { pod, has_state } if network.has_host(pod.0) => self.restart(pod, has_state),
            Step::ReplacePods(site) if network.has_host(site) => {
                self.restart((site, 0), false);
                self.restart((site, 1), false);
            }
            Step::ChangeLeader(site) => network.change_leader(site),
            Step::Outage(site, seconds) => {
                let end = network.second() + seconds;
                network.outages.insert(site, end);
            }
            Step::Lose(site) if network.world.lost.is_empty() => network.lose(site),
            Step::Return { has_state } => {
                for site in std::mem::take(&mut network.world.lost) {
                    self.restart((site, 0), has_state);
                    self.restart((site, 1), has_state);
                }
            }
            Step::CutOff(site) => network.cut_off(site),
            Step::Reconnect => network.world.partitions.clear(),
            Step::Wait(seconds) => self.wait(seconds),
            Step::Restart { .. } | Step::ReplacePods(_) | Step::Lose(_) => {}
        }
    }

    fn restart(&mut self, pod: Pod, has_state: bool) {
        self.network.stop(pod, true);
        self.network.start(pod, has_state);
        if !has_state {
            self.versions.forget(pod);
        }
    }

    /// With `copies: newest`, edits take precedence in the order in which they were made only if a leader sees them
    /// happen, and if the clocks cannot reverse them. The simulation makes no others.
    fn editable_sites(&mut self) -> BTreeSet<usize> {
        if self.copies == CopyMode::Own {
            return (0..self.network.sites).filter(|site| self.network.has_host(*site)).collect();
        }
        self.wait(CLOCK_SKEW);
        (0..self.network.sites).filter(|site| self.network.is_reporting(*site)).collect()
    }

    fn edit(&mut self, site: usize, change: impl FnOnce(&mut FailoverPolicy)) {
        if self.editable_sites().contains(&site) {
            self.patch(site, change);
        }
    }

    fn patch(&mut self, site: usize, change: impl FnOnce(&mut FailoverPolicy)) {
        let mut policy = copy_at(&self.network, site).clone();
        change(&mut policy.failover);
        let version = self.versions.add(policy);
        self.write(site, version);
    }

    fn write(&mut self, site: usize, policy: Policy) {
        self.pins.note_edit(site, &policy.failover);
        self.network.world.put(site, policy_key(), Resource::TrafficPolicy(policy.into()));
    }

    fn sync_from_git(&mut self) {
        let sites = self.editable_sites();
        let version = self.versions.add(self.network.policy.clone());
        for site in sites {
            self.write(site, version.clone());
        }
    }

    fn rotate_and_misspell(&mut self, (site, number): Pod) {
        if !self.editable_sites().contains(&site) {
            return;
        }
        let reader = match self.copies {
            CopyMode::Own => (site, number),
            CopyMode::Newest => (site, self.network.leader(site).unwrap()),
        };
        self.patch(site, rotate_tiers);
        self.network.turn(reader);
        self.versions.note_turn(&self.network, reader);
        self.patch(site, misspell);
    }

    /// Does what `mcdns pin` advises and does.
    fn pin(&mut self, site: usize, tier: usize) {
        if !self.editable_sites().contains(&site) {
            return;
        }
        if copy_at(&self.network, site).failover.failback == Failback::Automatic {
            self.patch(site, set_manual);
            self.wait(1);
        }
        let cluster = copy_at(&self.network, site).failover.tiers[tier].clusters[0].clone();
        let request = self.pins.request(site, cluster, self.network.world.now(site));
        self.patch(site, |failover| failover.pin = Some(request));
    }

    fn fail_back(&mut self, site: usize) {
        if !self.editable_sites().contains(&site) {
            return;
        }
        let ids: BTreeSet<_> = self.network.pins(site).into_iter().map(|entry| entry.pin.id).collect();
        if !ids.is_empty() {
            self.patch(site, |failover| {
                failover.resume = ids;
                failover.pin = None;
            });
        }
    }

    fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.tick();
        }
    }

    /// A Pod must act on what its host cluster had stored before the second began.
    fn tick(&mut self) {
        self.pins.note_receipts(&self.network);
        let stored = self.versions.newest_stored(&self.network);
        self.network.advance();
        self.pins.note_newer_pins(&self.network);
        let name = name_of("web");
        for (&pod, replica) in self.network.replicas.iter().filter(|(_, replica)| replica.is_ready()) {
            self.versions.note_turn(&self.network, pod);
            let server = &replica.process.server;
            let Some(version) = server.query_ttl(&name) else { continue };
            if let Some(stored) = stored.get(&pod.0) {
                self.versions.check(pod, version, *stored);
            }
            for address in server.query(&name).unwrap() {
                self.pins.check(pod, site_of(address), self.versions.failover(version));
            }
        }
    }
}

fn set_manual(failover: &mut FailoverPolicy) {
    correct(failover);
    failover.failback = Failback::Manual;
    failover.failback_delay = Duration::ZERO;
}

fn set_automatic(failover: &mut FailoverPolicy, delay: u64) {
    correct(failover);
    failover.failback = Failback::Automatic;
    failover.failback_delay = Duration::from_secs(delay);
}

fn rotate_tiers(failover: &mut FailoverPolicy) {
    correct(failover);
    failover.tiers.rotate_left(1);
}
