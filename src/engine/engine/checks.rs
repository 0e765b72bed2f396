//! Finds the addresses of each member's check, asks for their probes, and combines the results.
//!
//! `facts/clusters.rs` applies the resulting state.

use std::{collections::BTreeSet, net::IpAddr, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterName,
    steering::Target,
    traffic::{AddressVerdict, CheckUrl, Probe},
};

use super::Engine;
use crate::{facts::CheckState, inspect::Inspector, store::Lookup, traffic::Traffic};

/// What the checks of all members depend on.
#[derive(Debug, Default)]
struct CheckInputs {
    probes: BTreeSet<Probe>,
    /// The names that a resolver must look up.
    host_names: BTreeSet<Arc<str>>,
    /// Whether a name is in one of the zones, so that any change may affect it.
    has_own_names: bool,
}

impl Engine {
    /// Brings the probes and the states of all checks up to date. Returns whether their host names have changed.
    pub(super) fn review_checks(&mut self) -> bool {
        if self.traffic.is_simulated() {
            return false;
        }
        let mut inputs = CheckInputs::default();
        let mut results = Vec::new();
        for (name, cluster) in self.facts.cluster_states() {
            let Some(before) = &cluster.check else { continue };
            let result = inputs.evaluate(&self.inspect(), name, &before.url);
            let (state, reason) = result.unwrap_or_else(|reason| (CheckState::Invalid, reason));
            results.push((name.clone(), before.has_turned, before.after(state, reason)));
        }
        for (name, had_turned, check) in results {
            if check.has_turned && !had_turned {
                self.traffic.note_failed_check(name.clone());
            }
            self.facts.set_check(&name, check);
        }
        self.are_checks_due = inputs.has_own_names;
        self.traffic.set_member_probes(inputs.probes);
        self.facts.set_check_hosts(inputs.host_names)
    }

    /// Lets the checks of these members fail in a simulation, if they can be probed.
    pub(crate) fn simulate_failed_checks(&mut self, clusters: &BTreeSet<ClusterName>) {
        for name in clusters {
            let check = self.facts.clusters().states.get(name).and_then(|state| state.check.as_ref());
            if let Some(check) = check.filter(|check| matches!(check.state, CheckState::Passing | CheckState::Pending))
            {
                self.facts.set_check(name, check.after(CheckState::Failing, String::new()));
            }
        }
    }
}

impl CheckInputs {
    /// Returns the state of a check with its reason, or why the check is invalid.
    fn evaluate(
        &mut self,
        inspector: &Inspector<'_>,
        cluster: &ClusterName,
        url: &str,
    ) -> Result<(CheckState, String), String> {
        let CheckUrl { target, check } = CheckUrl::parse(url)?;
        let addresses = self.resolve(inspector, cluster, target.clone())?;
        let probes = addresses.into_iter().map(|address| Probe { address, check: Arc::clone(&check) });
        let results: Vec<_> = probes.map(|probe| self.probe(inspector.traffic, probe)).collect();
        // An address that cannot be probed, as of a family that this server lacks, does not outweigh a failure.
        let precedence = [CheckState::Passing, CheckState::Pending, CheckState::Failing, CheckState::Unknown];
        let decisive = precedence.iter().find_map(|wanted| results.iter().find(|(state, _)| state == wanted));
        Ok(decisive.cloned().unwrap_or_else(|| (CheckState::Unknown, format!("no address of {target} is known"))))
    }

    fn probe(&mut self, traffic: &Traffic, probe: Probe) -> (CheckState, String) {
        let socket = probe.socket_address();
        if let Some(refusal) = traffic.options().limits.refusal(socket) {
            return (CheckState::Unknown, format!("{socket}: {refusal}"));
        }
        let result = traffic.probes().result(&probe).map(|result| (result.verdict, &result.reason));
        self.probes.insert(probe);
        match result {
            Some((AddressVerdict::Passing, _)) => (CheckState::Passing, String::new()),
            Some((AddressVerdict::Failing, reason)) => (CheckState::Failing, format!("{socket}: {reason}")),
            Some((AddressVerdict::Unknown, reason)) => (CheckState::Unknown, format!("{socket}: {reason}")),
            Some((AddressVerdict::Pending, _)) | None => (CheckState::Pending, String::new()),
        }
    }

    /// Follows a target through the zones and the resolver.
    fn resolve(
        &mut self,
        inspector: &Inspector<'_>,
        cluster: &ClusterName,
        target: Target,
    ) -> Result<BTreeSet<IpAddr>, String> {
        let mut addresses = BTreeSet::new();
        let mut pending = vec![target];
        let mut seen = BTreeSet::new();
        while let Some(target) = pending.pop() {
            match target {
                Target::Address(address) => addresses.extend([address]),
                Target::HostName(host) if !seen.insert(host.clone()) => {}
                Target::HostName(host) if let Some(targets) = self.own_targets(inspector, cluster, &host)? => {
                    pending.extend(targets);
                }
                Target::HostName(host) => {
                    if let Lookup::Found(answer) = inspector.facts.model().addresses_of(&host) {
                        addresses.extend(&answer.addresses);
                    }
                    self.host_names.insert(host);
                }
            }
        }
        Ok(addresses)
    }

    /// Returns the targets of a name that the zones define. For a workload, that is its load balancer in the member,
    /// whether or not the member is in the answers.
    fn own_targets(
        &mut self,
        inspector: &Inspector<'_>,
        cluster: &ClusterName,
        host: &str,
    ) -> Result<Option<Vec<Target>>, String> {
        let Some(name) = OwnerName::parse(host).ok().filter(|name| inspector.layer.zones().zone_of(name).is_some())
        else {
            return Ok(None);
        };
        self.has_own_names = true;
        let own = inspector.layer.define(&name).or_else(|| inspector.layer.define(&inspector.wildcard_over(&name)?));
        let Some(own) = own else { return Ok(None) };
        if let Some(other) = own.clusters.keys().find(|other| *other != cluster) {
            return Err(format!("mcdns can answer for {host} with {other}"));
        }
        let items = own.clusters.get(cluster).map_or(&own.global, |(items, _)| items);
        Ok(Some(Target::all_in(items).into_iter().collect()))
    }
}
