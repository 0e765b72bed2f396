//! A client rule (`spec.clientRules` of a TrafficPolicy) gives certain clients, such as those of one country, a subset
//! of the pools. This file reports the rules that cannot serve their clients, and explains which rule a client gets.

use std::{collections::BTreeMap, net::IpAddr};

use mcdns_answer::clients::ClientMap;
use mcdns_model::{
    NamespacedName, RecordId,
    check::{Finding, Reason, Severity},
    collections::SortedMap,
    geography::Country,
    traffic::{ClientRule, Policy},
};

use super::{Inspector, StepExplanation, failback::list};
use crate::traffic::{AudienceResult, Coverage, Evaluation, RuleFault};

impl Inspector<'_> {
    /// Returns the findings about the client rules of a policy, each with the reason of its condition.
    pub(super) fn client_rule_findings(&self, name: &NamespacedName, policy: &Policy) -> Vec<(&'static str, Finding)> {
        let mut findings = Vec::new();
        if self.traffic.lacks_countries() {
            findings.extend(self.missing_countries_finding(name, policy).map(|finding| ("CountriesUnknown", finding)));
        }
        findings.extend(catch_all_findings(policy).map(|finding| ("CatchAllRule", finding)));
        for ((index, fault), records) in self.rule_faults(name, policy) {
            let condition = match fault {
                RuleFault::NoPool | RuleFault::NoWeight => "RuleWithoutPool",
                RuleFault::NoAddress | RuleFault::Down => "RuleDown",
            };
            let finding = fault_finding(&policy.client_rules[index], fault, &records);
            findings.push((condition, finding.field(format!("spec.clientRules[{index}]"))));
        }
        findings
    }

    /// Returns the affected records for each pair of a client rule's index and a fault.
    fn rule_faults(&self, name: &NamespacedName, policy: &Policy) -> SortedMap<(usize, RuleFault), Vec<String>> {
        let mut faults = SortedMap::<_, Vec<_>>::new();
        if policy.client_rules.is_empty() {
            return faults;
        }
        for inspector in self.served() {
            let describe = |record: &RecordId| inspector.with_view_name(record.to_string());
            for (record, tracked) in inspector.governed_by(name) {
                // The record may not have been evaluated with the newest version of the policy yet.
                for fault in tracked.rule_faults.iter().filter(|(index, _)| *index < policy.client_rules.len()) {
                    faults.entry(*fault).or_default().push(describe(record));
                }
            }
        }
        faults
    }
}

/// Warns of each rule whose networks take all clients of an address family from the countries of another rule.
fn catch_all_findings(policy: &Policy) -> impl Iterator<Item = Finding> {
    policy.client_rules.iter().enumerate().filter_map(move |(index, rule)| {
        let others = policy.client_rules.iter().filter(|other| other.name != rule.name);
        let hidden = others.filter(|other| other.clients.needs_database()).min_by_key(|other| !other.is_strict())?;
        let network = rule.clients.catch_all_network()?;
        let message = format!(
            "rule {} matches all of {network} and takes the clients of rule {}, because networks win over countries \
             and continents",
            rule.name, hidden.name
        );
        let finding = Finding::new(Reason::CatchAllRule, message).with_severity(Severity::Warning);
        let help = "remove the rule, and choose the pools of all other clients with spec.failover.tiers";
        Some(finding.field(format!("spec.clientRules[{index}].match.networks")).help(help))
    })
}

fn fault_finding(rule: &ClientRule, fault: RuleFault, records: &[String]) -> Finding {
    let name = &rule.name;
    let records = match records {
        [first, others @ ..] if !others.is_empty() => format!("{first} and {} more", others.len()),
        _ => records.concat(),
    };
    let repair = "repair or add a pool that the rule selects, or write `whenDown: Leave` to use the others";
    let (reason, message, help) = match fault {
        RuleFault::NoPool => {
            let answer = if rule.is_strict() { "no address" } else { "other pools" };
            let message = format!("rule {name} selects no pool of {records}, so its clients get {answer}");
            (Reason::RuleWithoutPool, message, "deploy the workload where the rule's `to` points, or correct that")
        }
        RuleFault::NoWeight => (
            Reason::RuleWithoutPool,
            format!("every pool of rule {name} has weight 0 in {records}, so its clients get other pools"),
            "give one of its pools a weight",
        ),
        RuleFault::NoAddress => (
            Reason::RuleDown,
            format!("no pool of rule {name} can answer for {records}, so its clients get no address"),
            repair,
        ),
        RuleFault::Down => (
            Reason::RuleDown,
            format!("every pool of rule {name} is down for {records}, and its clients still get them"),
            repair,
        ),
    };
    Finding::new(reason, message).with_severity(severity_if_lost(rule)).help(help)
}

pub(super) fn severity_if_lost(rule: &ClientRule) -> Severity {
    if rule.is_strict() { Severity::Error } else { Severity::Warning }
}

impl Evaluation {
    /// Returns the result that applies to a client at a name. The policy of its cluster applies only at the global name.
    pub(super) fn audience_of(&self, coverage: &Coverage, map: &ClientMap, client: Option<IpAddr>) -> &AudienceResult {
        let cluster = client.and_then(|address| map.cluster_of(address.to_canonical()).0);
        match cluster.and_then(|cluster| self.by_cluster.get(cluster)) {
            Some(of_cluster) if *coverage == Coverage::Global => of_cluster,
            _ => self.rule_of(coverage, map, client).map_or(&self.general, |(_, of_rule)| of_rule),
        }
    }

    /// Returns the rule whose pools a client gets at a name.
    pub(super) fn rule_of(
        &self,
        coverage: &Coverage,
        map: &ClientMap,
        client: Option<IpAddr>,
    ) -> Option<(&ClientRule, &AudienceResult)> {
        if self.by_rule.is_empty() || matches!(coverage, Coverage::Level { .. }) {
            return None;
        }
        let index = map.rule_of(&self.general.policy.client_rules, client?, |rule| !self.by_rule[rule].is_left())?;
        self.client_rules().nth(index)
    }

    /// Says which rule a client gets; `None` if the policy has no rules.
    pub(super) fn rule_step(
        &self,
        coverage: &Coverage,
        map: &ClientMap,
        client: Option<IpAddr>,
    ) -> Option<StepExplanation> {
        if self.by_rule.is_empty() {
            return None;
        }
        let summary = match client {
            _ if matches!(coverage, Coverage::Level { .. }) => {
                "skipped at region and availability-zone names".to_owned()
            }
            Some(client) => self.describe_client(coverage, map, client),
            None => {
                let rules: Vec<_> = self.client_rules().map(|(rule, one)| describe_rule(rule, one)).collect();
                format!("{}; the steps below are for clients without a rule", rules.join("; "))
            }
        };
        let mut removed = BTreeMap::new();
        if let Some((rule, one)) = self.rule_of(coverage, map, client) {
            let others = self.general.pools.iter().filter(|pool| one.pools.iter().all(|own| own.name != pool.name));
            removed.extend(others.map(|pool| (pool.name.clone(), format!("rule {} does not select it", rule.name))));
        }
        Some(StepExplanation { step: "clients".to_owned(), summary, removed })
    }

    fn describe_client(&self, coverage: &Coverage, map: &ClientMap, client: IpAddr) -> String {
        let place = match map.area_of(client) {
            Some(area) => {
                let country = area.country().map_or("unknown", Country::code);
                format!(" (country {country}, continent {})", area.continent().code())
            }
            None if self.general.policy.client_rules.iter().any(|rule| rule.clients.needs_database()) => {
                " (country unknown)".to_owned()
            }
            None => String::new(),
        };
        let matching = map.rule_of(&self.general.policy.client_rules, client, |_| true);
        let Some((matching, evaluation)) = matching.and_then(|index| self.client_rules().nth(index)) else {
            return format!("{client}{place} matches no rule, and gets all pools");
        };
        let outcome = match self.rule_of(coverage, map, Some(client)) {
            Some(_) if !evaluation.is_left() => describe_rule(matching, evaluation),
            Some((next, one)) => format!("its pools are down, drained or of weight 0, so {}", describe_rule(next, one)),
            None => "its pools are down, drained or of weight 0, so the client gets all pools".to_owned(),
        };
        format!("{client}{place} matches rule {}; {outcome}", matching.name)
    }
}

fn describe_rule(rule: &ClientRule, evaluation: &AudienceResult) -> String {
    let name = &rule.name;
    let pools = &evaluation.active_pools();
    match evaluation.leaving_percent {
        100 => format!("the clients of rule {name} have left it, because its pools are down, drained or of weight 0"),
        0 if pools.is_empty() && !evaluation.has_all_pools => format!("rule {name} waits for a cluster to be read"),
        0 if pools.is_empty() => format!("rule {name} has no pool that can answer, so its clients get no address"),
        0 => format!("rule {name} answers with {}", list(pools)),
        percent => format!("rule {name} answers with {}, and a drain has moved {percent} % out of it", list(pools)),
    }
}
