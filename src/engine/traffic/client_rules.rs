//! A client rule (`spec.clientRules` of a TrafficPolicy) gives certain clients, such as those of one country, a subset
//! of the pools. This file says when these clients fall back, and what they are answered.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter::repeat,
};

use mcdns_dns::Ttl;
use mcdns_model::{
    ClusterName,
    collections::CollectBTree as _,
    traffic::{ClientRule, Decision, FamilyDecision, HealthView, Pool, RuleAnswer, RuleAnswers, Weights},
};

use super::{AudienceResult, Coverage, evaluation::Evaluation};

/// Why a client rule cannot serve its clients as configured.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RuleFault {
    /// The record has pools, but the rule selects none.
    NoPool,
    /// The rule allows a fallback, and its clients always fall back, because all its pools have weight 0.
    NoWeight,
    /// The rule has `whenDown: Stay`, and none of its pools has an address to answer with.
    NoAddress,
    /// The rule has `whenDown: Stay`, so its clients get pools that are down.
    Down,
}

/// Returns the percentage of answers in which the clients of a rule fall back, given the stages among its `pools`.
pub(super) fn leaving_percent(
    rule: &ClientRule,
    pools: &[Pool],
    stages: &[(u8, Decision)],
    all: &AudienceResult,
) -> u8 {
    // A client must not return to a pool as its drain advances. So if the clients of one stage leave the rule, those of
    // all more drained stages, which come first, leave it too.
    let mut pairs = stages.iter().zip(&all.stages);
    let last_leaving = pairs.rposition(|((_, own), (_, all))| leaves(rule, pools, own, all));
    last_leaving.map_or(0, |last| stages[..=last].iter().map(|(percent, _)| percent).sum())
}

/// Returns the health of a whole record, which also has the tiers and active pools of each rule.
pub(super) fn health_with_rules(general: &AudienceResult, by_rule: &[AudienceResult]) -> HealthView {
    let rules = general.policy.client_rules.iter().zip(by_rule).map(|(rule, one)| {
        let view = HealthView { addresses: BTreeMap::new(), active_pools: one.active_pools(), ..one.health.clone() };
        (rule.name.clone(), view)
    });
    HealthView { rules: rules.collect(), ..general.health.clone() }
}

/// Whether the clients of a rule fall back to the next less specific rule. `own` is the decision among the rule's
/// `pools`, and `general` is the decision among all pools of the record.
///
/// Both address families fall back together. Otherwise dual-stack clients would use two regions at once.
pub(crate) fn leaves(rule: &ClientRule, pools: &[Pool], own: &Decision, general: &Decision) -> bool {
    if rule.is_strict() {
        return false;
    }
    if own.blocks_drain_of(general) || !own.families.iter().any(FamilyDecision::has_answer) {
        return true;
    }
    let can_serve = |family: &FamilyDecision| {
        let mut serving = family.pools().filter(|(_, decided)| decided.is_serving());
        serving.any(|(index, decided)| decided.has_weight(index, pools))
    };
    let serves_elsewhere = |family: &FamilyDecision| family.pools().any(|(_, decided)| decided.is_serving());
    if !own.families.iter().any(can_serve) {
        return general.families.iter().any(serves_elsewhere);
    }
    let mut lost = own.families.iter().filter(|family| !family.is_withheld && !can_serve(family));
    lost.any(|lost| general.families.iter().any(|other| other.family == lost.family && serves_elsewhere(other)))
}

impl AudienceResult {
    /// Returns the pools that these clients get at the global name; none if they have left their rule.
    pub(crate) fn active_pools(&self) -> BTreeSet<ClusterName> {
        if self.is_left() {
            return BTreeSet::new();
        }
        self.answering(&Coverage::Global).into_iter().cloned().collect_btree()
    }

    /// Whether all clients of the rule fall back to the next less specific rule.
    pub(crate) fn is_left(&self) -> bool {
        self.leaving_percent == 100
    }

    fn fault(&self, rule: &ClientRule) -> Option<RuleFault> {
        let decision = self.own();
        let is_down =
            |family: &FamilyDecision| !family.is_withheld && !family.pools().any(|(_, decided)| decided.is_serving());
        if !self.has_all_pools {
            None
        } else if self.pools.is_empty() {
            Some(RuleFault::NoPool)
        } else if !rule.is_strict() {
            let has_fixed_weights = self.policy.weights != Some(Weights::ReadyEndpoints);
            let lacks_weight = has_fixed_weights && self.pools.iter().all(|pool| pool.weight == 0);
            lacks_weight.then_some(RuleFault::NoWeight)
        } else if !decision.families.iter().any(FamilyDecision::has_answer) {
            Some(RuleFault::NoAddress)
        } else {
            decision.families.iter().any(is_down).then_some(RuleFault::Down)
        }
    }
}

impl Evaluation {
    /// Returns each client rule with its evaluation.
    pub(crate) fn client_rules(&self) -> impl Iterator<Item = (&ClientRule, &AudienceResult)> {
        self.general.policy.client_rules.iter().zip(&self.by_rule)
    }

    /// Returns the answers for the clients of each rule at a name; `None` if no rule applies there.
    pub(crate) fn rule_answers(&self, coverage: &Coverage, ttl: Ttl) -> Option<RuleAnswers> {
        if self.by_rule.is_empty() || matches!(coverage, Coverage::Level { .. }) {
            return None;
        }
        let answer = |one: &AudienceResult| {
            if one.is_left() {
                return RuleAnswer::Leave;
            }
            match one.steered(coverage, ttl, false) {
                Some(answers) => RuleAnswer::Pools { answers: answers.into(), leaving_percent: one.leaving_percent },
                None if one.has_all_pools => RuleAnswer::NoData,
                None => RuleAnswer::Unread,
            }
        };
        Some(RuleAnswers {
            rules: self.general.policy.client_rules.clone(),
            answers: self.by_rule.iter().map(answer).collect(),
        })
    }

    /// Returns the evaluations that can answer the clients of a rule: the rule's own and, as far as the clients have
    /// left the rule, those of the next less specific rules.
    ///
    /// Only the geolocation database knows where a network is. So the clients of a network without an enclosing rule
    /// may reach any rule that matches by location, or the general evaluation.
    pub(crate) fn destinations(&self, index: usize) -> Vec<&AudienceResult> {
        let own = &self.by_rule[index];
        if own.leaving_percent == 0 {
            return vec![own];
        }
        let clients = &self.general.policy.client_rules[index].clients;
        let serving = || self.client_rules().filter(|(_, other)| !other.is_left() && !std::ptr::eq(*other, own));
        let mut destinations = if own.is_left() { Vec::new() } else { vec![own] };
        for country in &clients.countries {
            let of_continent = serving().find(|(rule, _)| rule.clients.continents.contains(&country.continent()));
            destinations.push(of_continent.map_or(&self.general, |(_, one)| one));
        }
        for network in &clients.networks {
            let networks = serving().flat_map(|(rule, one)| rule.clients.networks.iter().zip(repeat(one)));
            let enclosing = networks.filter(|(outer, _)| outer.contains(network));
            if let Some((_, one)) = enclosing.max_by_key(|(outer, _)| outer.prefix_len()) {
                destinations.push(one);
            } else {
                let by_location = serving().filter(|(rule, _)| rule.clients.needs_database());
                destinations.extend(by_location.map(|(_, one)| one).chain([&self.general]));
            }
        }
        if !clients.continents.is_empty() {
            destinations.push(&self.general);
        }
        destinations.dedup_by(|one, other| std::ptr::eq(*one, *other));
        destinations
    }

    /// Whether a rule with `whenDown: Stay` selects this pool, and no other healthy one.
    pub(crate) fn is_last_of_rule(&self, pool: &Pool) -> bool {
        self.client_rules().filter(|(rule, _)| rule.is_strict()).any(|(_, of_rule)| {
            let mut others =
                of_rule.pools.iter().zip(&of_rule.own().pools).filter(|(other, _)| other.name != pool.name);
            pool.is_present()
                && of_rule.pools.iter().any(|selected| selected.name == pool.name)
                && !others.any(|(_, decided)| decided.is_healthy())
        })
    }

    /// Whether the clients of a rule get no healthy pool, although the rule has pools.
    pub(crate) fn has_rule_down(&self) -> bool {
        self.rule_faults().iter().any(|(_, fault)| matches!(fault, RuleFault::NoAddress | RuleFault::Down))
    }

    /// Returns the rules that fail their clients, by index. If no pool serves at all, other findings report that.
    pub(super) fn rule_faults(&self) -> Vec<(usize, RuleFault)> {
        if !self.general.own().families.iter().flat_map(FamilyDecision::pools).any(|(_, decided)| decided.is_serving())
        {
            return Vec::new();
        }
        self.client_rules().enumerate().filter_map(|(index, (rule, one))| Some((index, one.fault(rule)?))).collect()
    }
}
