//! One Pod of a site, with probes that run in a phase of their own.

use std::{collections::BTreeMap, net::IpAddr};

use mcdns_model::{
    check::Reason,
    traffic::{AddressVerdict, Probe, ProbeFlags, ProbeResult},
};
use mcdns_runtime::{Change, Input};

use crate::linked_sites::{process::Process, world::World};

pub(super) struct Replica {
    pub(super) process: Process,
    /// It probes in the seconds with this remainder of the check's interval.
    phase: u64,
    /// For each probe, the outcome of the last attempt and how often it has occurred in a row.
    streaks: BTreeMap<Probe, (bool, u32)>,
    follows: Option<bool>,
}

impl Replica {
    pub(super) fn new(process: Process, phase: u64) -> Self {
        Self { process, phase, streaks: BTreeMap::new(), follows: None }
    }

    /// Runs the probes that are due, and applies the thresholds of their check. Each address has its own phase.
    pub(super) fn probe(&mut self, world: &World, passes: impl Fn(&Probe) -> bool) {
        let mut results = Vec::new();
        for (index, (probe, known)) in (0..).zip(self.process.server.state.engine().traffic().probe_results()) {
            let interval = probe.check.interval.as_secs();
            if !(world.elapsed.as_secs() + self.phase * (index + 1)).is_multiple_of(interval) {
                continue;
            }
            let is_passing = passes(probe);
            let streak = self.streaks.entry(probe.clone()).or_default();
            *streak = (is_passing, if streak.0 == is_passing { streak.1 + 1 } else { 1 });
            let (verdict, threshold) = match (is_passing, known) {
                (true, None) => (AddressVerdict::Passing, 1),
                (true, Some(_)) => (AddressVerdict::Passing, probe.check.success_threshold),
                (false, _) => (AddressVerdict::Failing, probe.check.failure_threshold),
            };
            if streak.1 >= threshold && known.is_none_or(|known| known.verdict != verdict) {
                results.push((probe.clone(), ProbeResult::new(verdict)));
            }
        }
        if !results.is_empty() {
            let changes = vec![Change::Probes(results, ProbeFlags::default())];
            self.process.server.send_from("probes", changes);
        }
    }

    /// Whether the controller's write gate would be open.
    pub(super) fn may_lead(&self) -> bool {
        self.process.server.state.has_read_links() && !self.process.server.state.awaits_probes()
    }

    pub(super) fn set_role(&mut self, leads: bool, follows: bool) {
        self.process.server.set_role(leads, self.may_lead());
        if self.follows.replace(follows) != Some(follows) {
            self.process.server.process(Input::Follows(follows));
        }
    }

    pub(super) fn is_ready(&self) -> bool {
        self.process.server.state.unready_reason().is_none()
    }

    /// Returns the probe results; an address without one is missing.
    pub(super) fn verdicts(&self) -> BTreeMap<IpAddr, AddressVerdict> {
        let results = self.process.server.state.engine().traffic().probe_results();
        results.filter_map(|(probe, result)| Some((probe.address, result?.verdict))).collect()
    }

    pub(super) fn reports(&self, reason: Reason) -> bool {
        self.process.server.has_finding(reason)
    }
}
