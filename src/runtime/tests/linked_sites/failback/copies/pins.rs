//! Property 1. The ends of a pin are derived from what people do, because a server may end one by mistake.

use std::collections::BTreeSet;

use mcdns_model::{
    ClusterName, RecordId, Timestamp,
    site::{CopyMode, Statement, StatementKey},
    traffic::{Failback, FailoverPolicy, failback::PinRequest},
};

use crate::{
    linked_sites::{
        failback::network::{Network, Pod},
        world::SITES,
    },
    site::{reported_statement, workload},
};

pub(super) struct Pins {
    copies: CopyMode,
    /// The sites whose copy has been `Manual` since the start, which every site therefore knows.
    always_manual: BTreeSet<usize>,
    /// The creation time of the newest pin at any site.
    newest: Timestamp,
    /// The last pin of a person, until anything happens that may end it.
    binding: Option<BindingPin>,
}

struct BindingPin {
    request: PinRequest,
    /// The sites that a site with the pin knows to be `Manual`.
    manual_sites: BTreeSet<usize>,
    /// The sites whose host cluster has stored a report with the pin.
    received: BTreeSet<usize>,
}

fn web() -> RecordId {
    workload("shop", "web")
}

impl Pins {
    pub(super) fn new(network: &Network, copies: CopyMode) -> Self {
        let always_manual = match network.policy.failover.failback {
            Failback::Manual => (0..network.sites).collect(),
            Failback::Automatic => BTreeSet::new(),
        };
        Self { copies, always_manual, newest: Timestamp(0), binding: None }
    }

    /// Returns the sites that must obey a person's pin.
    pub(super) fn bound_sites(&self) -> Vec<usize> {
        self.binding.iter().flat_map(|pin| &pin.received).copied().collect()
    }

    /// Makes a request at a site that is newer than all pins.
    pub(super) fn request(&mut self, site: usize, cluster: ClusterName, now: Timestamp) -> PinRequest {
        self.newest = now.max(Timestamp(self.newest.0 + 1));
        let request = PinRequest { time: self.newest, cluster };
        let manual_sites = self.always_manual.iter().copied().chain([site]).collect();
        self.binding = Some(BindingPin { request: request.clone(), manual_sites, received: BTreeSet::new() });
        request
    }

    /// A pin ends when `resume` has its ID, or when the policy in force is `Manual` at no site.
    pub(super) fn note_edit(&mut self, site: usize, failover: &FailoverPolicy) {
        if failover.failback == Failback::Automatic {
            let of_pin = self.binding.as_mut().map(|pin| &mut pin.manual_sites);
            for sites in of_pin.into_iter().chain([&mut self.always_manual]) {
                match self.copies {
                    CopyMode::Own => sites.retain(|other| *other != site),
                    CopyMode::Newest => sites.clear(),
                }
            }
        }
        self.binding.take_if(|pin| pin.manual_sites.is_empty() || failover.resume.contains(&pin.request.id()));
    }

    /// A newer pin replaces a person's.
    pub(super) fn note_newer_pins(&mut self, network: &Network) {
        for replica in network.replicas.values() {
            let report = replica.process.server.state.engine().traffic().failback_report(&web());
            let Some(other) = report.and_then(|report| report.pin.as_ref()) else { continue };
            self.newest = self.newest.max(other.created);
            self.binding.take_if(|pin| other.created >= pin.request.time && other.id != pin.request.id());
        }
    }

    pub(super) fn note_receipts(&mut self, network: &Network) {
        let Some(BindingPin { request, received, .. }) = &mut self.binding else { return };
        let key = StatementKey::Failback(web());
        let has_pin = |statement: &Statement| match statement {
            Statement::Failback(report) => report.pin.as_ref().is_some_and(|pin| pin.id == request.id()),
            _ => false,
        };
        for (site, host) in network.world.hosts.iter().enumerate().take(network.sites) {
            let mut statements = host.reports.iter().filter_map(|report| reported_statement(report, &key));
            if !received.contains(&site) && statements.any(|statement| has_pin(&statement)) {
                received.insert(site);
            }
        }
    }

    /// Checks the site of an address in a Pod's answer. `failover` is in force at that Pod.
    pub(super) fn check(&self, pod: Pod, answer: usize, failover: &FailoverPolicy) {
        let Some(pin) = self.binding.as_ref().filter(|pin| pin.received.contains(&pod.0)) else { return };
        let tier_of = |cluster: &str| failover.tier_of(cluster, None, None);
        let (answer, pinned) = (SITES[answer], &pin.request.cluster);
        assert!(tier_of(answer) >= tier_of(pinned), "{pod:?} answers with {answer}, despite the pin to {pinned}");
    }
}
