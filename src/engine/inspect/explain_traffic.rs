//! Explains what each step of traffic management (health, drain, failover, weights and so on) does at one name.
//!
//! A *verdict* says whether an address passes its health check. The *zone's content* is the plain records that
//! transfers and publishers get.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use mcdns_answer::{PoolShare, clients::ClientMap, explain_steering};
use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::{
    ClusterName, RecordId,
    collections::{CollectBTree as _, SortedSet},
    steering::Terms,
    traffic::{
        AddressVerdict, Affinity, Decision, DrainEffect, Failback, Family, FamilyDecision, Pool, Protocol, Removal,
        SteeredName, Vote, Weights,
    },
    units::TimeSpan,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Inspector, failback::describe_pin};
use crate::{
    layer::ComputedRecord,
    traffic::{AudienceResult, Coverage, Evaluation, RecordHealthState, probes_of},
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

/// One step of the evaluation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StepExplanation {
    /// `clients`, `eligibility`, `health`, `drain`, `failover`, `proximity`, `weights` or `maxAddresses`.
    pub step: String,
    /// What it does here.
    pub summary: String,
    /// The pools that it removes, each with the reason.
    #[schema(value_type = BTreeMap<String, String>)]
    pub removed: BTreeMap<ClusterName, String>,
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
    /// Some addresses fail, or have no ready endpoint.
    pub targets_failing: u64,
    /// A tier other than the first is active.
    pub failed_over: u64,
    /// No address passes, or none of a client rule with `whenDown: Stay`.
    pub failed_open: u64,
}

/// An evaluation as it applies to one name.
struct EvaluationAtName<'a> {
    inspector: &'a Inspector<'a>,
    evaluation: &'a Evaluation,
    /// The part of it that is for the requested client.
    audience: &'a AudienceResult,
    coverage: &'a Coverage,
    shares: Vec<PoolShare>,
}

impl TrafficExplanation {
    /// Returns the most detailed list of pools.
    pub fn detailed_pools(&self) -> &[PoolExplanation] {
        if self.pools_by_set.is_empty() { &self.pools } else { &self.pools_by_set }
    }

    /// Names the policy and its site, for a heading.
    pub fn policy_title(&self) -> Option<String> {
        let site = self.policy_site.as_ref().map(|site| format!(" (site {site})")).unwrap_or_default();
        Some(format!("TrafficPolicy {}{site}", self.policy.as_ref()?))
    }
}

impl Inspector<'_> {
    /// Counts policies and their records.
    pub fn traffic_counts(&self) -> TrafficCounts {
        let mut counts =
            TrafficCounts { policies: self.traffic.policy_names().count() as u64, ..TrafficCounts::default() };
        for tracked in self.layer.tracked().values() {
            let count = match tracked.state() {
                RecordHealthState::FailedOpen | RecordHealthState::RuleDown => &mut counts.failed_open,
                RecordHealthState::FailedOver => &mut counts.failed_over,
                RecordHealthState::TargetsFailing | RecordHealthState::NoReadyEndpoints => &mut counts.targets_failing,
                RecordHealthState::Healthy => &mut counts.healthy,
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

    /// Returns this server's answers at a name. The snapshot's table of per-query answers omits a level whose answer
    /// equals the zone's content, so that answer is computed here.
    pub(super) fn steered_answers(
        &self,
        name: &OwnerName,
        coverage: &Coverage,
        computed: &ComputedRecord,
    ) -> Option<Arc<SteeredName>> {
        self.layer.snapshot().steering().get(name).cloned().or_else(|| {
            let is_level = matches!(coverage, Coverage::Level { .. }) && computed.has_addresses_at(name);
            if !is_level || !computed.traffic.is_steered || self.layer.is_reserved(name) {
                return None;
            }
            computed.traffic.steered(coverage, computed.ttl, true).map(Arc::new)
        })
    }

    /// Explains the steps at a name for a client; `None` if its record has neither a policy nor a drain.
    pub fn explain_traffic(
        &self,
        name: &OwnerName,
        clients: &ClientMap,
        client: Option<IpAddr>,
    ) -> Option<TrafficExplanation> {
        let (key, name, coverage) = self.traffic_subject(name)?;
        let computed = self.layer.context().compute(&key, false)?;
        if !computed.traffic.is_steered {
            return None;
        }
        let steered = self.steered_answers(&name, &coverage, &computed);
        let evaluation = computed.traffic;
        let cluster = client.and_then(|address| clients.cluster_of(address.to_canonical()).0);
        let steered = match evaluation.rule_of(&coverage, clients, client) {
            Some((_, rule)) => rule.steered(&coverage, computed.ttl, false).map(Arc::new),
            None => steered.map(|all| cluster.and_then(|one| all.by_cluster.get(one)).cloned().unwrap_or(all)),
        };
        let subject = EvaluationAtName {
            inspector: self,
            evaluation: &evaluation,
            audience: evaluation.audience_of(&coverage, clients, client),
            coverage: &coverage,
            shares: steered.map(|steered| explain_steering(&steered, clients, client)).unwrap_or_default(),
        };
        let client_step = evaluation.rule_step(&coverage, clients, client).or_else(|| subject.client_step(&key));
        Some(TrafficExplanation {
            policy: evaluation.source.as_ref().map(ToString::to_string),
            policy_site: evaluation
                .source
                .as_ref()
                .and_then(|name| Some(self.facts.policy_object(name)?.site()?.to_string())),
            steps: client_step.into_iter().chain(subject.steps(&key, clients, client)).collect(),
            pools: subject.explain_clusters(),
            pools_by_set: subject.explain_sets(),
            differences: subject.differences(),
        })
    }
}

impl AudienceResult {
    /// Returns the step that keeps a pool out of all answers at a name, with the reason.
    fn removing_step(&self, index: usize, coverage: &Coverage, terms: Terms) -> Option<(&'static str, String)> {
        let removal = self.removal_at(index, coverage)?;
        if self.client_policy.as_ref().is_some_and(|policy| !policy.allows(&self.pools[index].name)) {
            return Some(("eligibility", "the policy of the client's cluster does not list it".to_owned()));
        }
        let step = match removal {
            Removal::Ineligible(_) | Removal::Expired | Removal::Scarce => "eligibility",
            Removal::Weightless { .. } => "weights",
            Removal::Failing | Removal::Pending => "health",
            Removal::Drained(_) => "drain",
            Removal::Standby | Removal::Superseded | Removal::Recovering | Removal::Pinned => "failover",
        };
        Some((step, removal.describe(self.state_after(index, &removal), terms)))
    }
}

impl EvaluationAtName<'_> {
    /// Returns the pools that are located at the name or answer there, each with its index in the evaluation.
    fn pools(&self) -> impl Iterator<Item = (usize, &Pool)> {
        let all = self.audience.pools.iter().enumerate();
        let answering = self.audience.answering_indices(self.coverage);
        all.filter(move |(index, pool)| self.coverage.includes(pool) || answering.contains(index))
    }

    /// Describes each address family, or both at once if their descriptions are the same.
    fn by_family(&self, describe: impl Fn(&FamilyDecision) -> String) -> String {
        let mut texts: Vec<String> = self.audience.own().families.iter().map(describe).collect();
        match &texts[..] {
            [ipv4, ipv6] if ipv4 != ipv6 => format!("IPv4: {ipv4}; IPv6: {ipv6}"),
            _ => texts.pop().unwrap_or_default(),
        }
    }

    /// Says which policy for the clients of a cluster applies, if the record has any.
    fn client_step(&self, record: &RecordId) -> Option<StepExplanation> {
        let all: Vec<&str> =
            self.inspector.layer.context().evaluator().client_policies(record).map(|(_, one)| &*one.source).collect();
        let all = all.join(", ");
        if all.is_empty() {
            return None;
        }
        let summary = match &self.audience.client_policy {
            Some(policy) => format!("{} applies to this client", policy.source),
            None if self.evaluation.source.is_some() => format!("the TrafficPolicy takes precedence over {all}"),
            None if *self.coverage != Coverage::Global => format!("only the global name follows {all}"),
            None => format!("only clients in its cluster follow {all}"),
        };
        Some(StepExplanation { step: "clients".to_owned(), summary, removed: BTreeMap::new() })
    }

    fn steps(&self, record: &RecordId, clients: &ClientMap, client: Option<IpAddr>) -> Vec<StepExplanation> {
        let policy = &self.audience.policy;
        let or_skipped = |is_configured: bool, summary: String| match (is_configured, self.coverage) {
            (false, _) => "not configured".to_owned(),
            (_, Coverage::Level { .. }) => "skipped at region and availability-zone names".to_owned(),
            _ => summary,
        };
        let proximity = match client.map(|address| (address, clients.describe(address))) {
            None => "no client is specified, so all pools are kept".to_owned(),
            Some((address, None)) => format!("the location of {address} is unknown, so all pools are kept"),
            Some((address, Some(location))) => format!("keeps the pools nearest to {address}: {location}"),
        };
        let limit = policy.max_addresses.map(|limit| format!("at most {limit} per answer"));
        let applies_at_levels = self.audience.pinned_tier > 0 || policy.failover.failback == Failback::Manual;
        let failover = self.failover(record);
        let failover =
            if applies_at_levels { failover } else { or_skipped(!policy.failover.tiers.is_empty(), failover) };
        let summaries = [
            ("eligibility", self.eligibility()),
            ("health", self.health()),
            ("drain", self.drains(record)),
            ("failover", failover),
            ("proximity", or_skipped(policy.proximity, proximity)),
            ("weights", self.weights(client)),
            ("maxAddresses", limit.unwrap_or_else(|| "not configured".to_owned())),
        ];
        let mut removals: Vec<_> =
            self.pools().filter_map(|(index, pool)| Some((pool, self.removal(index, pool)?))).collect();
        // The steps list whole clusters. One that answers with another record set is not removed.
        let answering = self.audience.answering(self.coverage);
        removals.retain(|(pool, _)| pool.set.is_none() || !answering.contains(&pool.name));
        let step = |(step, summary): (&str, String)| {
            let own = removals.iter().filter(|(_, (other, _))| *other == step);

            let removed = own.map(|(pool, (_, reason))| (pool.name.clone(), reason.clone())).collect_btree();
            StepExplanation { step: step.to_owned(), summary, removed }
        };
        summaries.map(step).into()
    }

    fn removal(&self, index: usize, pool: &Pool) -> Option<(&'static str, String)> {
        self.audience.removing_step(index, self.coverage, self.evaluation.terms).or_else(|| {
            let mut shares = self.shares.iter().filter(|share| share.pool == pool.name);
            let proximity = shares.clone().next()?.proximity.as_ref()?;
            shares.all(|share| share.is_too_far).then(|| ("proximity", format!("another pool is nearer ({proximity})")))
        })
    }

    fn eligibility(&self) -> String {
        let summary = format!("candidates: {}", list(self.pools().map(|(_, pool)| pool.label())));
        let own = self.audience.own();
        let lost = own.families.iter().find(|one| *self.audience.source_of(own, one, self.coverage) != *self.coverage);
        match self.coverage {
            _ if let Some(lost) = lost => {
                format!("{summary}; no {} address is left at this level, so the level above supplies them", lost.family)
            }
            Coverage::Level { .. } if self.audience.answering(self.coverage).is_empty() => {
                format!("{summary}; no pool is left at this level")
            }
            _ if self.evaluation.is_idle() => format!("{summary}; none has a ready endpoint, so the name is kept"),
            _ => summary,
        }
    }

    fn health(&self) -> String {
        let Some(check) = &self.evaluation.check else { return "not configured".to_owned() };
        let path = if matches!(check.protocol, Protocol::Http | Protocol::Https) { &*check.path } else { "" };
        let probes = probes_of(Some(check), &self.audience.pools);
        let is_probed = probes.iter().any(|probe| self.inspector.traffic.probes().result(probe).is_some());
        let state = match (is_probed, self.audience.health.addresses.values().any(|verdict| verdict.is_decided())) {
            (true, _) => "",
            (false, true) => "; nothing was probed here, so the verdicts are the last known ones",
            (false, false) => "; nothing was probed, so no address is removed",
        };
        let own = self.audience.own();
        let open = if own.failed_open() {
            let scope = if self.audience.pinned_tier > 0 {
                " that the pin allows"
            } else if self.audience.pools.len() < self.evaluation.general.pools.len() {
                " for this client"
            } else {
                ""
            };
            format!("; no {}{scope} passes, so the check is ignored", Family::address_noun(own.only_failed_family()))
        } else {
            String::new()
        };
        let retry = check.retry_interval.map(|retry| format!(", retries every {}", TimeSpan(retry)));
        let retry = retry.unwrap_or_default();
        format!("{} :{}{path} every {}{retry}{state}{open}", check.protocol, check.port, TimeSpan(check.interval))
    }

    fn drains(&self, record: &RecordId) -> String {
        let drains = self.inspector.traffic.drains().applying(record, self.inspector.layer.model()).into_iter();
        let drains = drains.filter_map(|drain| {
            let result = self.evaluation.drains.iter().find(|one| one.name == drain.name)?;
            let name = &drain.name;
            let cluster = &drain.spec.cluster;
            Some(match (drain.phase(), result.effect) {
                (None, _) => format!("drain {name} has not started"),
                (_, DrainEffect::Idle) => format!("drain {name} has nothing to move"),
                (_, DrainEffect::Moved) => {
                    format!("drain {name} has moved {} % of the traffic of {cluster}", drain.percent)
                }
                (_, DrainEffect::OtherName) => {
                    format!("drain {name} is blocked, because {cluster} is also a member under another name")
                }
                _ if let Some(rule) = &result.blocking_rule => {
                    format!(
                        "drain {name} has no healthy destination in rule {rule}, so {cluster} stays for its clients"
                    )
                }
                _ if self.audience.own().families.len() > 1 => {
                    format!("drain {name} needs a healthy destination for each address family, so {cluster} stays")
                }
                _ => format!("drain {name} has no healthy destination, so {cluster} stays"),
            })
        });
        let text = drains.collect::<Vec<_>>().join("; ");
        if text.is_empty() { "none".to_owned() } else { text }
    }

    fn failover(&self, record: &RecordId) -> String {
        let active = self.active_tiers();
        let pin = self.inspector.traffic.failbacks().pin_in_force(record);
        let end = self.audience.health.all_tiers().flat_map(|tiers| tiers.recovering.values()).max();
        match (pin, end, self.audience.policy.failover.failback) {
            (Some(pin), ..) if self.audience.pinned_tier > 0 => {
                format!("{active}; the failback is waiting: the workload {}", describe_pin(pin))
            }
            (_, Some(end), Failback::Automatic) => format!("{active}; the failback is waiting until {}", end.to_utc()),
            (_, Some(_), Failback::Manual) => format!("{active}; the failback is manual, and a pin will follow"),
            _ => active,
        }
    }

    fn active_tiers(&self) -> String {
        self.by_family(|family| match family.active_tiers {
            None if family.is_withheld => "no answer, because the preferred pools serve without it".to_owned(),
            None => "no tier has a healthy pool".to_owned(),
            Some((first, last)) if first == last => format!("tier {} is active", first + 1),
            Some((first, last)) => {
                format!("tiers {} to {} are active, to reach minHealthyPercent", first + 1, last + 1)
            }
        })
    }

    fn weights(&self, client: Option<IpAddr>) -> String {
        let by = match (&self.audience.policy.weights, self.audience.policy.affinity) {
            (None, Affinity::None) => return "not configured".to_owned(),
            (None, _) => "equal weights",
            (Some(Weights::Static(_)), _) => "static weights",
            (Some(Weights::ReadyEndpoints), _) => "ready endpoints",
        };
        match (self.audience.policy.affinity, client) {
            (Affinity::None, _) => format!("one pool per answer, by {by}"),
            (Affinity::ClientSubnet, None) => format!("one pool per client subnet, by {by}"),
            (Affinity::ClientSubnet, Some(client)) => format!("one pool for the subnet of {client}, by {by}"),
        }
    }

    fn explain_clusters(&self) -> Vec<PoolExplanation> {
        let pools: Vec<&Pool> = self.pools().map(|(_, pool)| pool).collect();
        let explain = |pools: &[&Pool]| {
            let shares = self.shares.iter().filter(|share| share.pool == pools[0].name && share.percent > 0.0);
            let shares = shares.filter(|share| share.record_type != RecordType::CNAME);
            // Without weights, one answer has all record sets of a cluster, and each of them counts 100 %.
            let shares = shares.map(|share| (share.record_type.to_string(), share.percent.min(100.0)));
            self.explain_pools(pools, shares.collect_btree())
        };
        pools.chunk_by(|one, other| one.name == other.name).map(explain).collect()
    }

    fn explain_sets(&self) -> Vec<PoolExplanation> {
        if self.pools().all(|(_, pool)| pool.qualifier().is_none()) {
            return Vec::new();
        }
        let explain = |(index, pool): (usize, &Pool)| {
            let percent = |family| self.audience.percent_of_answers(index, family, self.coverage);
            let shares = Family::ALL.into_iter().map(|family| (family.record_type().to_string(), percent(family)));
            let shares = shares.filter(|(_, percent)| *percent > 0.0).collect_btree();
            PoolExplanation { set: pool.qualifier().map(ToString::to_string), ..self.explain_pools(&[pool], shares) }
        };
        self.pools().map(explain).collect()
    }

    /// Describes pools of one cluster together.
    fn explain_pools(&self, pools: &[&Pool], shares: BTreeMap<String, f64>) -> PoolExplanation {
        let AudienceResult { policy, ready, .. } = self.audience;
        let weights = pools.iter().map(|pool| self.audience.weight(pool, self.coverage.host(), ready));
        let mut addresses = Vec::new();
        for pool in pools {
            addresses.extend(pool.addresses().into_iter().map(|address| self.explain_address(pool, address)));
        }
        PoolExplanation {
            name: pools[0].name.clone(),
            set: None,
            tier: (!policy.failover.tiers.is_empty()).then_some(pools[0].tier + 1),
            weight: policy.weights.as_ref().map(|_| weights.sum()),
            shares,
            addresses,
        }
    }

    fn explain_address(&self, pool: &Pool, address: IpAddr) -> AddressExplanation {
        let unchecked = AddressExplanation { address, verdict: None, reason: String::new(), votes: Vec::new() };
        let Some(probe) = self.evaluation.probe(address) else { return unchecked };
        let traffic = self.inspector.traffic;
        let verdict = if pool.is_probed() { self.audience.health.verdict(address) } else { AddressVerdict::Unknown };
        let (reason, votes) =
            match (traffic.options().limits.refusal(probe.socket_address()), traffic.probes().result(&probe)) {
                (Some(refusal), _) => (refusal.to_owned(), Vec::new()),
                (_, Some(result)) if verdict == AddressVerdict::Passing && traffic.probes().is_held_down(&probe) => {
                    ("held down after flapping, but no other address passes".to_owned(), result.votes.clone())
                }
                (_, Some(result)) if !self.evaluation.kept_failing.contains_key(&address) => {
                    (result.reason.clone(), result.votes.clone())
                }
                _ if verdict.is_decided() => ("last known verdict".to_owned(), Vec::new()),
                _ => ("not probed".to_owned(), Vec::new()),
            };
        AddressExplanation { address, verdict: Some(verdict), reason, votes }
    }

    /// Lists the addresses that this server answers with but does not publish, and the reverse.
    fn differences(&self) -> Vec<String> {
        let addresses = |decision: &Decision| -> SortedSet<(&ClusterName, IpAddr)> {
            let remaining = self.evaluation.general.pools_at(decision, self.coverage).into_iter();
            remaining
                .flat_map(|one| one.decided.addresses.iter().map(move |address| (one.index, *address)))
                .map(|(index, address)| (&self.evaluation.general.pools[index].name, address))
                .collect()
        };
        let own: SortedSet<_> =
            self.evaluation.general.stages.iter().flat_map(|(_, decision)| addresses(decision)).collect();
        let published = addresses(&self.evaluation.published);
        let added = own
            .difference(&published)
            .map(|(pool, address)| format!("this server answers with {address} ({pool}), which is not published"));
        let removed = published
            .difference(&own)
            .map(|(pool, address)| format!("{address} ({pool}) is published, but this server does not answer with it"));
        added.chain(removed).collect()
    }
}

fn list(names: impl Iterator<Item = String>) -> String {
    let names: Vec<String> = names.collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}
