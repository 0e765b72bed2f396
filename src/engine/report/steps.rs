//! Words what each step of traffic management (health, drain, failover, weights and so on) does at one name.
//!
//! A *verdict* says whether an address passes its health check. The *zone's content* is the plain records that
//! transfers and publishers get.

use std::{collections::BTreeMap, net::IpAddr};

use mcdns_model::{
    ClusterName,
    collections::{CollectBTree as _, SortedSet},
    traffic::{Affinity, Decision, DrainEffect, Failback, Family, FamilyDecision, Protocol, Weights},
    units::TimeSpan,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::NameReport;
use crate::traffic::Coverage;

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

/// What the steps mention, although the decision does not depend on it.
pub(crate) struct StepInputs<'a> {
    /// The sources of the policies for the clients of single clusters.
    pub(crate) client_policies: Vec<&'a str>,
    /// The words for the pin in force.
    pub(crate) pin: Option<String>,
    /// Whether this server has probed any address.
    pub(crate) is_probed: bool,
}

impl NameReport<'_> {
    /// Returns the steps in their order.
    pub(crate) fn steps(&self, inputs: &StepInputs<'_>) -> Vec<StepExplanation> {
        let policy = self.policy();
        let or_skipped = |is_configured: bool, summary: String| match (is_configured, self.coverage) {
            (false, _) => "not configured".to_owned(),
            (_, Coverage::Level { .. }) => "skipped at region and availability-zone names".to_owned(),
            _ => summary,
        };
        let proximity = match self.client.map(|client| (client.address, client.map.describe(client.address))) {
            None => "no client is specified, so all pools are kept".to_owned(),
            Some((address, None)) => format!("the location of {address} is unknown, so all pools are kept"),
            Some((address, Some(location))) => format!("keeps the pools nearest to {address}: {location}"),
        };
        let limit = policy.max_addresses.map(|limit| format!("at most {limit} per answer"));
        let applies_at_levels = self.audience.pinned_tier > 0 || policy.failover.failback == Failback::Manual;
        let failover = self.failover(inputs.pin.as_deref());
        let has_roles = self.candidates().any(|answer| answer.pool.has_role());
        let failover = match applies_at_levels {
            _ if has_roles => "by the roles PRIMARY and SECONDARY".to_owned(),
            true => failover,
            false => or_skipped(!policy.failover.tiers.is_empty(), failover),
        };
        let clients = self.evaluation.rule_summary(self.coverage, self.client);
        let clients = clients.or_else(|| self.client_policy(&inputs.client_policies));
        let summaries = [
            ("eligibility", self.eligibility()),
            ("health", self.health(inputs.is_probed)),
            ("drain", self.drains()),
            ("failover", failover),
            ("proximity", or_skipped(policy.proximity, proximity)),
            ("weights", if has_roles { "not configured".to_owned() } else { self.weights() }),
            ("maxAddresses", limit.unwrap_or_else(|| "not configured".to_owned())),
        ];
        let summaries = clients.map(|summary| ("clients", summary)).into_iter().chain(summaries);
        let step =
            |(step, summary)| StepExplanation { step: String::from(step), summary, removed: self.removed_by(step) };
        summaries.map(step).collect()
    }

    /// Returns the clusters that a step removes, each with the reason. One that answers with another record set is not
    /// removed.
    fn removed_by(&self, step: &str) -> BTreeMap<ClusterName, String> {
        let used = self.pools.iter().filter(|answer| answer.outcome.is_used());
        let used: SortedSet<_> = used.map(|answer| &answer.pool.name).collect();
        let unused =
            self.pools.iter().filter(|answer| self.coverage.includes(answer.pool) && !used.contains(&answer.pool.name));
        let removed = unused.filter_map(|answer| {
            let (removing, reason) = answer.outcome.removal(self.evaluation.terms)?;
            (removing == step).then(|| (answer.pool.name.clone(), reason))
        });
        removed.collect_btree()
    }

    /// Describes each address family, or both at once if their descriptions are the same.
    fn by_family(&self, describe: impl Fn(&FamilyDecision) -> String) -> String {
        let mut texts: Vec<String> = self.audience.own().families.iter().map(describe).collect();
        match &texts[..] {
            [ipv4, ipv6] if ipv4 != ipv6 => format!("IPv4: {ipv4}; IPv6: {ipv6}"),
            _ => texts.pop().unwrap_or_default(),
        }
    }

    /// Says which of the policies for the clients of single clusters applies, if the record has any.
    fn client_policy(&self, all: &[&str]) -> Option<String> {
        if all.is_empty() {
            return None;
        }
        let all = all.join(", ");
        Some(match &self.audience.client_policy {
            Some(policy) => format!("{} applies to this client", policy.source),
            None if self.evaluation.source.is_some() => format!("the TrafficPolicy takes precedence over {all}"),
            None if *self.coverage != Coverage::Global => format!("only the global name follows {all}"),
            None => format!("only clients in its cluster follow {all}"),
        })
    }

    fn eligibility(&self) -> String {
        let summary = format!("candidates: {}", list(self.candidates().map(|answer| answer.pool.label())));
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

    fn health(&self, is_probed: bool) -> String {
        let Some(check) = &self.evaluation.check else {
            let has_stopped = self.audience.pools.iter().any(|pool| !pool.stopped.is_empty());
            return if has_stopped { "the default check" } else { "not configured" }.to_owned();
        };
        let path = if matches!(check.protocol, Protocol::Http | Protocol::Https) { &*check.path } else { "" };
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

    fn drains(&self) -> String {
        let drains = self.evaluation.drains.iter().map(|result| {
            let name = &result.name;
            let cluster = &result.cluster;
            match (result.percent, result.effect) {
                (None, _) => format!("drain {name} has not started"),
                (_, DrainEffect::Idle) => format!("drain {name} has nothing to move"),
                (Some(percent), DrainEffect::Moved) => {
                    format!("drain {name} has moved {percent} % of the traffic of {cluster}")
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
            }
        });
        let text = drains.collect::<Vec<_>>().join("; ");
        if text.is_empty() { "none".to_owned() } else { text }
    }

    fn failover(&self, pin: Option<&str>) -> String {
        let active = self.active_tiers();
        let end = self.audience.health.all_tiers().flat_map(|tiers| tiers.recovering.values()).max();
        match (pin, end, self.audience.policy.failover.failback) {
            (Some(pin), ..) if self.audience.pinned_tier > 0 => {
                format!("{active}; the failback is waiting: the workload {pin}")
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

    fn weights(&self) -> String {
        let by = match (&self.audience.policy.weights, self.audience.policy.affinity) {
            (None, Affinity::None) => return "not configured".to_owned(),
            (None, _) => "equal weights",
            (Some(Weights::Static(_)), _) => "static weights",
            (Some(Weights::ReadyEndpoints), _) => "ready endpoints",
        };
        match (self.audience.policy.affinity, self.client.map(|client| client.address)) {
            (Affinity::None, _) => format!("one pool per answer, by {by}"),
            (Affinity::ClientSubnet, None) => format!("one pool per client subnet, by {by}"),
            (Affinity::ClientSubnet, Some(client)) => format!("one pool for the subnet of {client}, by {by}"),
        }
    }

    /// Lists the addresses that this server answers with but does not publish, and the reverse.
    pub(crate) fn differences(&self) -> Vec<String> {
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
