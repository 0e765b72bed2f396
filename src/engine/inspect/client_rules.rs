//! A client rule (`spec.clientRules` of a TrafficPolicy) gives certain clients, such as those of one country, a subset
//! of the pools. This file reports the rules that cannot serve their clients.

use mcdns_model::{
    NamespacedName, RecordId,
    check::{Finding, Reason, Severity},
    collections::SortedMap,
    traffic::{ClientRule, Policy},
};

use super::Inspector;
use crate::traffic::RuleFault;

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
