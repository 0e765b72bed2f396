//! The part of a report for one name and one client: the final outcome and the shares of each pool.

use std::{collections::BTreeSet, net::IpAddr};

use mcdns_dns::OwnerName;
use mcdns_model::{
    NamespacedName,
    traffic::{AddressVerdict, Affinity, Family, Policy, Pool, PoolState, Probe},
};
use mcdns_zone::{
    clients::{ClientMap, Position},
    drain_position, explain_steering,
};

use super::{WorkloadReport, client_rules::LAST_POSITION};
use crate::traffic::{AudienceResult, ClusterResult, Coverage, Evaluation, Outcome, Share, Shares, probes_of};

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
    /// The position of the answers for which `audience` applies.
    position: u8,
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
        let fixed = client.filter(|_| evaluation.general.policy.affinity == Affinity::ClientSubnet);
        let position = fixed.map_or(LAST_POSITION, |client| drain_position(client.address));
        let audience = evaluation.audience_of(coverage, client, position);
        let mut report = NameReport { pools: Vec::new(), evaluation, audience, coverage, client, position };
        let location = client.map(|client| client.map.locate(client.address));
        let actual = fixed.map_or_else(|| report.drawn_shares(location.as_ref()), |client| report.fixed_shares(client));
        let wanted = audience.wanted_shares(coverage, location.as_ref());
        let among_all = audience.actual_shares(&audience.stages, coverage, location.as_ref());
        let answering = audience.answering_indices(coverage);
        for (index, (pool, shares)) in evaluation.general.pools.iter().zip(actual).enumerate() {
            let state = evaluation.outcome(index).state;
            let own = index_of(pool, audience);
            let is_used = shares != Shares::default();
            let kept_out = |step, why: &str| Outcome::kept_out(state, step, why.to_owned());
            let outcome = match (own, &location) {
                (Some(own), _) if is_used => audience.used(own, state),
                (None, _) if is_used => evaluation.general.used(index, state),
                _ if !coverage.includes(pool) => Outcome::elsewhere(state),
                (None, _) => kept_out("clients", &format!("rule {} does not select it", report.rule_name())),
                (Some(own), _) if !answering.contains(&own) => report.removed(own, state),
                (Some(own), Some(location)) if among_all[own] == Shares::default() => {
                    let proximity = audience.proximity(own, &audience.own().pools[own].replaces, location);
                    kept_out("proximity", &format!("another pool is nearer ({proximity})"))
                }
                _ => kept_out("weights", "the subnet of this client gets another pool"),
            };
            let pool = own.map_or(pool, |own| &audience.pools[own]);
            report.pools.push(PoolAnswer {
                pool,
                is_candidate: is_used || own.is_some() && coverage.includes(pool),
                outcome,
                shares,
                wanted: own.map_or_default(|own| wanted[own]),
                weight: audience.weight(pool, coverage.host(), &audience.ready),
            });
        }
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
            Some(answer) => answer.outcome.clone(),
            None if !self.coverage.includes(&cluster.pool) => Outcome::elsewhere(cluster.state()),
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

    /// Returns the shares of all pools. In each stage of a drain, the client may have another rule.
    fn drawn_shares(&self, location: Option<&Position<'_>>) -> Vec<Shares> {
        let general = &self.evaluation.general;
        let mut all = vec![Shares::default(); general.pools.len()];
        let mut position = 0;
        for (stage, (percent, _)) in general.stages.iter().enumerate() {
            let audience = self.evaluation.audience_of(self.coverage, self.client, position);
            let shares = audience.actual_shares(&audience.stages[stage..=stage], self.coverage, location);
            for (pool, sums) in general.pools.iter().zip(&mut all) {
                let Some(own) = index_of(pool, audience) else { continue };
                for (sum, share) in sums.iter_mut().zip(shares[own]) {
                    sum.traffic += share.traffic;
                    sum.answers += share.answers;
                }
            }
            position += percent;
        }
        all
    }

    /// Returns the shares for a client whose subnet always gets the same pool. The server's own code says which.
    fn fixed_shares(&self, client: Client<'_>) -> Vec<Shares> {
        let steered = self.audience.steered(self.coverage, 0, true).unwrap_or_default();
        let chosen = explain_steering(&steered, client.map, Some(client.address));
        let share = |pool: &Pool, family: Family| {
            let mut of_family = chosen.iter().filter(|share| share.record_type == family.record_type());
            let percent = of_family.find(|share| share.pool == pool.name).map_or(0.0, |share| share.percent);
            Share { traffic: percent, answers: percent }
        };
        self.evaluation.general.pools.iter().map(|pool| Family::ALL.map(|family| share(pool, family))).collect()
    }

    fn rule_name(&self) -> &str {
        self.evaluation.rule_of(self.coverage, self.client, self.position).map_or("", |(rule, _)| &rule.name)
    }

    /// Returns the outcome of the client's pool with this index, which no client gets at the name.
    fn removed(&self, index: usize, state: PoolState) -> Outcome {
        let pool = &self.audience.pools[index];
        if self.audience.client_policy.as_ref().is_some_and(|policy| !policy.allows(&pool.name)) {
            let why = "the policy of the client's cluster does not list it";
            return Outcome::kept_out(state, "eligibility", why.to_owned());
        }
        self.audience.removed(index, self.coverage)
    }
}

fn index_of(pool: &Pool, audience: &AudienceResult) -> Option<usize> {
    audience.pools.iter().position(|other| other.is_same_as(pool))
}
