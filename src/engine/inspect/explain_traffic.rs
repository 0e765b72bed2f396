//! Explains what each step of traffic management (health, drain, failover, weights and so on) does at one name.
//!
//! A *verdict* says whether an address passes its health check. The *zone's content* is the plain records that
//! transfers and publishers get.

use std::{collections::BTreeMap, net::IpAddr};

use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterName,
    traffic::{AddressVerdict, Family, Pool, Vote},
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Inspector, failback::describe_pin};
use crate::{
    layer::Health,
    report::{CheckedAddress, Clusters, NameReport, PoolAnswer, StepExplanation, StepInputs, WorkloadReport},
    traffic::Traffic,
};

/// How a TrafficPolicy and drains shape the answers at a name.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct TrafficExplanation {
    /// `namespace/name` of the TrafficPolicy, if there is one.
    pub policy: Option<String>,
    /// The linked site that the policy comes from, unless this site has an equal copy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy_site: Option<String>,
    /// The steps in their order.
    pub steps: Vec<StepExplanation>,
    /// The clusters and external targets that are located at the name.
    pub pools: Vec<PoolExplanation>,
    /// The same with an entry for each record set. Absent unless a cluster has several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pools_by_set: Vec<PoolExplanation>,
    /// How this server's answers differ from what transfers and publishers get.
    pub differences: Vec<String>,
}

/// One cluster, external target or record set.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct PoolExplanation {
    /// Its name.
    #[schema(value_type = String)]
    pub name: ClusterName,
    /// The identifier of one of the cluster's record sets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set: Option<String>,
    /// Its failover tier, counted from 1; `None` without tiers.
    pub tier: Option<usize>,
    /// Its own weight; `None` without weights.
    pub weight: Option<u32>,
    /// The percentage of the answers that contain it, by RR type. Types with none are omitted.
    pub shares: BTreeMap<String, f64>,
    /// Its addresses.
    pub addresses: Vec<AddressExplanation>,
}

/// One address of a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AddressExplanation {
    /// The address.
    #[schema(value_type = String)]
    pub address: IpAddr,
    /// `None` without a health check.
    pub verdict: Option<AddressVerdict>,
    /// What the verdict rests on; empty for a probe that passes.
    pub reason: String,
    // The results of this server and of its peers, which probe the same address.
    /// The votes of the vantage points.
    pub votes: Vec<Vote>,
}

/// The numbers of policies, and of their records by health at this server. A record counts once, in its worst state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TrafficCounts {
    /// Valid policies.
    pub policies: u64,
    /// No address fails.
    pub healthy: u64,
    /// Some addresses fail, or there is no address with a ready endpoint in a ready cluster.
    pub targets_failing: u64,
    /// A standby has the traffic.
    pub failed_over: u64,
    /// No address passes, or none of a client rule with `whenDown: Stay`.
    pub failed_open: u64,
}

impl TrafficExplanation {
    /// Returns the most detailed list of pools.
    pub fn detailed_pools(&self) -> &[PoolExplanation] {
        if self.pools_by_set.is_empty() { &self.pools } else { &self.pools_by_set }
    }

    /// Names the policy and its site, for a heading.
    pub fn policy_title(&self) -> Option<String> {
        let site = self.policy_site.as_ref().map_or_default(|site| format!(" (site {site})"));
        Some(format!("TrafficPolicy {}{site}", self.policy.as_ref()?))
    }
}

impl Inspector<'_> {
    /// Counts policies and their records.
    pub fn traffic_counts(&self) -> TrafficCounts {
        let mut counts =
            TrafficCounts { policies: self.traffic.policy_names().count() as u64, ..TrafficCounts::default() };
        for key in self.layer.tracked().keys() {
            let count = match self.health(key) {
                Health::FailedOpen | Health::RuleDown { .. } => &mut counts.failed_open,
                Health::FailedOver => &mut counts.failed_over,
                Health::NoAddresses | Health::NoReadyEndpoints | Health::AllUnready | Health::TargetsFailing => {
                    &mut counts.targets_failing
                }
                Health::PoolDown | Health::Healthy => &mut counts.healthy,
            };
            *count += 1;
        }
        counts
    }

    /// Returns the active tiers of each record with a policy, in each view. Without views, the view's name is empty.
    pub fn active_tiers(&self) -> impl Iterator<Item = (&str, &mcdns_model::RecordId, mcdns_model::site::ActiveTiers)> {
        self.served().flat_map(|inspector| {
            let view = inspector.view().map_or("", |view| &*view.name);
            inspector.layer.tracked().iter().map(move |(record, tracked)| {
                (view, record, Family::ALL.map(|family| tracked.health.tiers_of(family).active.unwrap_or_default()))
            })
        })
    }

    /// Explains the steps at a name; `None` if its record has neither a policy nor a drain.
    pub fn explain_traffic(&self, name: &OwnerName) -> Option<TrafficExplanation> {
        let (key, coverage) = self.traffic_subject(name)?;
        let report = self.report(&key, Clusters::WithObjects).filter(WorkloadReport::is_steered)?;
        let report = report.at(&coverage, self.client);
        let candidates: Vec<_> = report.candidates().collect();
        let explain = |pools: &[&PoolAnswer<'_>]| explain_pools(pools, &report, self.traffic);
        let explain_set = |answer: &&PoolAnswer<'_>| PoolExplanation {
            set: answer.pool.qualifier().map(ToString::to_string),
            ..explain(&[answer])
        };
        let has_sets = candidates.iter().any(|answer| answer.pool.qualifier().is_some());
        let client_policies = self.layer.context().evaluator().client_policies(&key);
        let inputs = StepInputs {
            client_policies: client_policies.map(|(_, policy)| &*policy.source).collect(),
            pin: self.traffic.failbacks().pin_in_force(&key).map(describe_pin),
            is_probed: report.probes().iter().any(|probe| self.traffic.probes().result(probe).is_some()),
        };
        let policy = report.policy_name();
        Some(TrafficExplanation {
            policy: policy.map(ToString::to_string),
            policy_site: policy.and_then(|name| Some(self.facts.policy_object(name)?.site()?.to_string())),
            steps: report.steps(&inputs),
            pools: candidates.chunk_by(|one, other| one.pool.name == other.pool.name).map(explain).collect(),
            pools_by_set: if has_sets { candidates.iter().map(explain_set).collect() } else { Vec::new() },
            differences: report.differences(),
        })
    }
}

/// Describes pools of one cluster together.
fn explain_pools(pools: &[&PoolAnswer<'_>], report: &NameReport<'_>, traffic: &Traffic) -> PoolExplanation {
    let policy = report.policy();
    let mut shares = BTreeMap::new();
    for family in Family::ALL {
        let percents = pools.iter().map(|answer| answer.shares[family as usize].answers);
        // Without weights, one answer has all record sets of a cluster.
        let percent = if policy.picks_one_pool() { percents.sum() } else { percents.fold(0.0, f64::max) };
        if percent > 0.0 {
            shares.insert(family.record_type().to_string(), percent.min(100.0));
        }
    }
    let has_weight = policy.weights.is_some() && !pools[0].pool.has_role();
    let mut addresses = Vec::new();
    for PoolAnswer { pool, .. } in pools {
        addresses.extend(pool.addresses().into_iter().map(|address| explain_address(pool, address, report, traffic)));
    }
    PoolExplanation {
        name: pools[0].pool.name.clone(),
        set: None,
        tier: (!policy.failover.tiers.is_empty()).then_some(pools[0].pool.tier + 1),
        weight: has_weight.then(|| pools.iter().map(|answer| answer.weight).sum()),
        shares,
        addresses,
    }
}

fn explain_address(pool: &Pool, address: IpAddr, report: &NameReport<'_>, traffic: &Traffic) -> AddressExplanation {
    let Some(CheckedAddress { probe, verdict, is_kept }) = report.check_of(pool, address) else {
        return AddressExplanation { address, verdict: None, reason: String::new(), votes: Vec::new() };
    };
    let refusal = traffic.options().limits.refusal(probe.socket_address());
    let (reason, votes) = match (refusal, traffic.probes().result(&probe)) {
        (Some(refusal), _) => (refusal.to_owned(), Vec::new()),
        (_, Some(result)) if verdict == AddressVerdict::Passing && traffic.probes().is_held_down(&probe) => {
            ("held down after flapping, but no other address passes".to_owned(), result.votes.clone())
        }
        (_, Some(result)) if !is_kept => (result.reason.clone(), result.votes.clone()),
        _ if verdict.is_decided() => ("last known verdict".to_owned(), Vec::new()),
        _ => ("not probed".to_owned(), Vec::new()),
    };
    AddressExplanation { address, verdict: Some(verdict), reason, votes }
}
