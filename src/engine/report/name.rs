//! The part of a report for one name and one client: the final outcome and the shares of each pool.

use std::{collections::BTreeSet, net::IpAddr};

use mcdns_answer::{clients::ClientMap, explain_steering};
use mcdns_dns::OwnerName;
use mcdns_model::{
    NamespacedName,
    traffic::{AddressVerdict, Affinity, Family, Policy, Pool, Probe},
};

use super::WorkloadReport;
use crate::traffic::{AudienceResult, ClusterResult, Coverage, Evaluation, Outcome, Shares, probes_of};

/// A client whose answers are described.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Client<'a> {
    pub(crate) map: &'a ClientMap,
    pub(crate) address: IpAddr,
}

/// This server's answers at one name.
pub(crate) struct NameReport<'r> {
    /// All pools of the record.
    pub(crate) pools: Vec<PoolAnswer<'r>>,
    pub(super) evaluation: &'r Evaluation,
    /// The part of the evaluation that is for the client.
    pub(super) audience: &'r AudienceResult,
    pub(super) coverage: &'r Coverage,
    pub(super) client: Option<Client<'r>>,
}

/// One pool at one name.
pub(crate) struct PoolAnswer<'r> {
    pub(crate) pool: &'r Pool,
    /// Whether the client can get it here: its rule selects it, and it is located at the name or answers there.
    pub(crate) is_candidate: bool,
    pub(crate) outcome: Outcome,
    pub(crate) shares: Shares,
    /// Its shares if every pool were healthy, and none cordoned or drained.
    pub(crate) wanted: Shares,
    pub(crate) weight: u32,
}

/// What this server knows about an address with a health check.
pub(crate) struct CheckedAddress {
    pub(crate) probe: Probe,
    pub(crate) verdict: AddressVerdict,
    /// Whether the verdict is kept from before an edit of the check, so that the probe's result does not explain it.
    pub(crate) is_kept: bool,
}

impl WorkloadReport {
    /// Returns the answers at a name. Without a client, they are those for all clients that have no rule.
    pub(crate) fn at<'r>(&'r self, coverage: &'r Coverage, client: Option<Client<'r>>) -> NameReport<'r> {
        let evaluation = &*self.record.traffic;
        let audience = evaluation.audience_of(coverage, client);
        let position = client.map(|client| client.map.locate(client.address));
        let actual = audience.actual_shares(coverage, position.as_ref());
        let wanted = audience.wanted_shares(coverage, position.as_ref());
        let answering = audience.answering_indices(coverage);
        let mut pools = Vec::new();
        for (index, pool) in evaluation.general.pools.iter().enumerate() {
            let state = evaluation.outcome(index).state;
            let Some(own) = audience.pools.iter().position(|other| other.is_same_as(pool)) else {
                let rule = evaluation.rule_of(coverage, client).map_or("", |(rule, _)| &rule.name);
                let outcome = Outcome::for_other_clients(state, "clients", format!("rule {rule} does not select it"));
                let none = Shares::default();
                pools.push(PoolAnswer { pool, is_candidate: false, outcome, shares: none, wanted: none, weight: 0 });
                continue;
            };
            let is_answering = answering.contains(&own);
            let outcome = if !is_answering && !coverage.includes(pool) {
                Outcome::elsewhere(state)
            } else if !is_answering && audience.client_policy.as_ref().is_some_and(|list| !list.allows(&pool.name)) {
                let why = "the policy of the client's cluster does not list it".to_owned();
                Outcome::for_other_clients(state, "eligibility", why)
            } else if !is_answering {
                audience.removed(own, coverage)
            } else if let Some(position) = &position
                && actual[own] == Shares::default()
            {
                let proximity = audience.proximity(own, &audience.own().pools[own].replaces, position);
                Outcome::for_other_clients(state, "proximity", format!("another pool is nearer ({proximity})"))
            } else {
                audience.used(own, state)
            };
            pools.push(PoolAnswer {
                pool: &audience.pools[own],
                is_candidate: is_answering || coverage.includes(pool),
                outcome,
                shares: actual[own],
                wanted: wanted[own],
                weight: audience.weight(&audience.pools[own], coverage.host(), &audience.ready),
            });
        }
        let mut report = NameReport { pools, evaluation, audience, coverage, client };
        report.apply_affinity();
        report
    }

    /// Whether a policy or a drain chooses this server's answers at a name, instead of the zone's content.
    pub(crate) fn is_steered_at(&self, name: &OwnerName, coverage: &Coverage) -> bool {
        let traffic = &self.record.traffic;
        traffic.is_steered
            && !traffic.general.is_plain
            && traffic.steered(coverage, self.record.ttl, self.record.has_addresses_at(name)).is_some()
    }
}

impl<'r> NameReport<'r> {
    /// Returns the pools that the client can get at the name.
    pub(crate) fn candidates(&self) -> impl Iterator<Item = &PoolAnswer<'r>> {
        self.pools.iter().filter(|answer| answer.is_candidate)
    }

    /// Returns the outcome of a cluster or record set, which need not have a pool.
    pub(crate) fn outcome_of(&self, cluster: &ClusterResult) -> Outcome {
        match self.pools.iter().find(|answer| answer.pool.is_same_as(&cluster.pool)) {
            _ if !self.coverage.includes(&cluster.pool) => Outcome::elsewhere(cluster.state()),
            Some(answer) => answer.outcome.clone(),
            None => Outcome::undecided(cluster.state()),
        }
    }

    /// Returns the policy for the client; the default if there is none.
    pub(crate) fn policy(&self) -> &Policy {
        &self.audience.policy
    }

    /// Returns the TrafficPolicy that governs the record.
    pub(crate) fn policy_name(&self) -> Option<&NamespacedName> {
        self.evaluation.source.as_ref()
    }

    /// Returns the probes of the client's pools.
    pub(crate) fn probes(&self) -> BTreeSet<Probe> {
        probes_of(self.evaluation.check.as_ref(), &self.audience.pools)
    }

    /// Returns the check of an address; `None` if the policy has none.
    pub(crate) fn check_of(&self, pool: &Pool, address: IpAddr) -> Option<CheckedAddress> {
        Some(CheckedAddress {
            probe: self.evaluation.probe(address)?,
            verdict: if pool.is_probed() { self.audience.health.verdict(address) } else { AddressVerdict::Unknown },
            is_kept: self.evaluation.kept_failing.contains_key(&address),
        })
    }

    /// With `affinity`, the client's subnet always gets the same pool. The server's own code says which.
    fn apply_affinity(&mut self) {
        let Some(client) = self.client.filter(|_| self.policy().affinity == Affinity::ClientSubnet) else { return };
        let Some(steered) = self.audience.steered(self.coverage, 0, false) else { return };
        let chosen = explain_steering(&steered, client.map, Some(client.address));
        for answer in &mut self.pools {
            for family in Family::ALL {
                let mut of_family = chosen.iter().filter(|share| share.record_type == family.record_type());
                let percent = of_family.find(|share| share.pool == answer.pool.name).map_or(0.0, |share| share.percent);
                answer.shares[family as usize].answers = percent;
            }
        }
    }
}
