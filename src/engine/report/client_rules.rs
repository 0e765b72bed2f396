//! A client rule (`spec.clientRules` of a TrafficPolicy) gives certain clients, such as those of one country, a subset
//! of the pools. This file finds and words the rule that a client gets.

use mcdns_model::{geography::Country, traffic::ClientRule};

use super::Client;
use crate::traffic::{AudienceResult, Coverage, Evaluation};

/// The position of the answers that a drain moves last.
pub(super) const LAST_POSITION: u8 = 99;

impl Evaluation {
    /// Returns the result that applies to a client at a name, in the answer with a `position` below 100 (see
    /// [`Evaluation::rule_of`]). The policy of the client's cluster applies only at the global name.
    pub(super) fn audience_of(&self, coverage: &Coverage, client: Option<Client<'_>>, position: u8) -> &AudienceResult {
        let cluster = client.and_then(|client| client.map.cluster_of(client.address).0);
        match cluster.and_then(|cluster| self.by_cluster.get(cluster)) {
            Some(of_cluster) if *coverage == Coverage::Global => of_cluster,
            _ => self.rule_of(coverage, client, position).map_or(&self.general, |(_, of_rule)| of_rule),
        }
    }

    /// Returns the rule whose pools a client gets at a name. A drain moves the answers with a low `position` out of a
    /// rule first.
    pub(super) fn rule_of(
        &self,
        coverage: &Coverage,
        client: Option<Client<'_>>,
        position: u8,
    ) -> Option<(&ClientRule, &AudienceResult)> {
        if self.by_rule.is_empty() || matches!(coverage, Coverage::Level { .. }) {
            return None;
        }
        let Client { map, address } = client?;
        let applies = |rule: usize| self.by_rule[rule].leaving_percent <= position;
        let index = map.rule_of(&self.general.policy.client_rules, address, applies)?;
        self.client_rules().nth(index)
    }

    /// Says which rule a client gets; `None` if the policy has no rules.
    pub(super) fn rule_summary(&self, coverage: &Coverage, client: Option<Client<'_>>) -> Option<String> {
        if self.by_rule.is_empty() {
            return None;
        }
        Some(match client {
            _ if matches!(coverage, Coverage::Level { .. }) => {
                "skipped at region and availability-zone names".to_owned()
            }
            Some(client) => self.describe_client(coverage, client),
            None => {
                let rules: Vec<_> = self.client_rules().map(|(rule, one)| describe_rule(rule, one)).collect();
                format!("{}; the steps below are for clients without a rule", rules.join("; "))
            }
        })
    }

    fn describe_client(&self, coverage: &Coverage, client: Client<'_>) -> String {
        let Client { map, address } = client;
        let place = match map.area_of(address) {
            Some(area) => {
                let country = area.country().map_or("unknown", Country::code);
                format!(" (country {country}, continent {})", area.continent().code())
            }
            None if self.general.policy.client_rules.iter().any(|rule| rule.clients.needs_database()) => {
                " (country unknown)".to_owned()
            }
            None => String::new(),
        };
        let matching = map.rule_of(&self.general.policy.client_rules, address, |_| true);
        let Some((matching, evaluation)) = matching.and_then(|index| self.client_rules().nth(index)) else {
            return format!("{address}{place} matches no rule, and gets all pools");
        };
        let outcome = match self.rule_of(coverage, Some(client), LAST_POSITION) {
            Some(_) if !evaluation.is_left() => describe_rule(matching, evaluation),
            Some((next, one)) => format!("its pools are down, drained or of weight 0, so {}", describe_rule(next, one)),
            None => "its pools are down, drained or of weight 0, so the client gets all pools".to_owned(),
        };
        format!("{address}{place} matches rule {}; {outcome}", matching.name)
    }
}

fn describe_rule(rule: &ClientRule, evaluation: &AudienceResult) -> String {
    let name = &rule.name;
    let pools = Vec::from_iter(evaluation.active_pools());
    match evaluation.leaving_percent {
        100 => format!("the clients of rule {name} have left it, because its pools are down, drained or of weight 0"),
        0 if pools.is_empty() && !evaluation.has_all_pools => format!("rule {name} waits for a cluster to be read"),
        0 if pools.is_empty() => format!("rule {name} has no pool that can answer, so its clients get no address"),
        0 => format!("rule {name} answers with {}", pools.join(", ")),
        percent => {
            format!("rule {name} answers with {}, and a drain has moved {percent} % out of it", pools.join(", "))
        }
    }
}
