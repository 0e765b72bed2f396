//! A client rule (`spec.clientRules` of a TrafficPolicy) gives certain clients, such as those of one country, a subset
//! of the pools. This file repeats the decision about which pools answer for each rule, among the rule's pools.
//!
//! While a drain is under way, the answers are divided into *stages*: at 30 %, one stage has the 30 % of answers
//! without the drained cluster, and another has the rest.

use std::{iter::repeat, sync::Arc};

use mcdns_dns::Ttl;
use mcdns_model::{
    collections::CollectBTree as _,
    steering::Terms,
    traffic::{
        ClientRule, Decider, Decision, DrainEffect, FamilyDecision, HealthView, Pool, RuleAnswer, RuleAnswers, Weights,
    },
};

use super::{
    Coverage, Evaluator,
    drains::RecordDrains,
    evaluate::{Rules, own_decisions},
    evaluation::{DrainResult, Evaluation},
    health::OwnHealth,
    pools::Candidates,
};

/// What the clients of one rule get.
#[derive(Debug, Clone)]
pub(crate) struct RuleEvaluation {
    /// The rule's pools and this server's decisions among them. Its fields `published` and `clusters` are empty.
    pub(crate) narrowed: Evaluation,
    /// The percentage of answers in which the clients *leave* the rule: they fall back to the next less specific rule
    /// that matches them. It is 0 or 100, except while a drain empties the rule.
    pub(crate) leaving_percent: u8,
    /// False while a member that has never been read may have a further pool for the rule.
    pub(crate) has_all_pools: bool,
}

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

/// The parts of a record's general evaluation (for clients that match no rule) that the client rules build on.
#[derive(Clone, Copy)]
pub(super) struct General<'a> {
    pub(super) candidates: &'a Candidates,
    pub(super) health: &'a OwnHealth,
    pub(super) drains: &'a RecordDrains<'a>,
    pub(super) stages: &'a [(u8, Decision)],
    pub(super) terms: Terms,
}

impl Evaluator<'_> {
    /// Evaluates each client rule of a record's policy.
    pub(super) fn evaluate_client_rules(&self, rules: &Rules<'_>, general: General<'_>) -> Vec<RuleEvaluation> {
        rules.policy.client_rules.iter().map(|rule| self.evaluate_client_rule(rules, rule, general)).collect()
    }

    fn evaluate_client_rule(&self, rules: &Rules<'_>, rule: &ClientRule, general: General<'_>) -> RuleEvaluation {
        let candidates = self.narrow(general.candidates, rules, rule);
        let decider = candidates.decider();
        let (health, deadline) = self.health_within(rules, rule, decider, general.health);
        let stages = own_decisions(decider, &health, general.drains);
        // A client must not return to a pool as its drain advances. So if the clients of one stage leave the rule,
        // those of all more drained stages, which come first, leave it too.
        let mut pairs = stages.iter().zip(general.stages);
        let last_leaving = pairs.rposition(|((_, own), (_, all))| leaves(rule, &candidates.pools, own, all));
        let leaving = last_leaving.map_or(&[][..], |last| &stages[..=last]);
        let leaving_percent = leaving.iter().map(|(percent, _)| percent).sum();
        let drains = if rule.is_strict() { general.drains.results(rules.key, decider, &health) } else { Vec::new() };
        let mut narrowed = Evaluation {
            policy: candidates.policy,
            pools: candidates.pools,
            ready: candidates.ready,
            best_cluster: candidates.best_cluster,
            check: rules.check.clone(),
            terms: general.terms,
            health,
            stages,
            drains,
            deadline,
            ..Evaluation::default()
        };
        if leaving_percent < 100 {
            narrowed.health.active_pools = narrowed.answering(&Coverage::Global).into_iter().cloned().collect_btree();
        }
        RuleEvaluation { narrowed, leaving_percent, has_all_pools: candidates.has_all_pools }
    }
}

/// Whether the clients of a rule fall back to the next less specific rule. `own` is the decision among the rule's
/// `pools`, and `general` is the decision among all pools of the record.
///
/// Both address families fall back together. Otherwise dual-stack clients would use two regions at once.
pub(crate) fn leaves(rule: &ClientRule, pools: &[Pool], own: &Decision, general: &Decision) -> bool {
    if rule.is_strict() {
        return false;
    }
    let keeps_drained_pool =
        own.drains.iter().zip(&general.drains).any(|(own, general)| own.is_blocked() && *general == DrainEffect::Moved);
    if keeps_drained_pool || !own.families.iter().any(FamilyDecision::has_answer) {
        return true;
    }
    let can_serve = |family: &FamilyDecision| {
        let mut serving = family.pools().filter(|(_, decided)| decided.is_serving());
        serving.any(|(index, decided)| decided.replaces.iter().chain([&index]).any(|index| pools[*index].weight > 0))
    };
    let serves_elsewhere = |family: &FamilyDecision| family.pools().any(|(_, decided)| decided.is_serving());
    if !own.families.iter().any(can_serve) {
        return general.families.iter().any(serves_elsewhere);
    }
    let mut lost = own.families.iter().filter(|family| !can_serve(family));
    lost.any(|lost| general.families.iter().any(|other| other.family == lost.family && serves_elsewhere(other)))
}

/// Lets the rules with `whenDown: Stay` block the drains that would leave their clients without a healthy pool.
pub(super) fn add_drain_effects(results: &mut [DrainResult], rules: &[ClientRule], evaluations: &[RuleEvaluation]) {
    for (rule, evaluation) in rules.iter().zip(evaluations) {
        for (result, within) in results.iter_mut().zip(&evaluation.narrowed.drains) {
            if within.effect.is_blocked() && !result.effect.is_blocked() {
                result.effect = within.effect;
                result.blocking_rule = Some(Arc::clone(&rule.name));
            } else if result.effect == DrainEffect::Idle {
                result.effect = within.effect;
            }
        }
    }
}

impl RuleEvaluation {
    /// Returns the rule's tiers and active pools, which the record's `HealthView` stores for each rule.
    pub(super) fn tiers(&self) -> HealthView {
        let HealthView { tiers, ipv6, active_pools, .. } = &self.narrowed.health;
        HealthView {
            tiers: tiers.clone(),
            ipv6: ipv6.clone(),
            active_pools: active_pools.clone(),
            ..HealthView::default()
        }
    }

    /// Whether all clients of the rule fall back to the next less specific rule.
    pub(crate) fn is_left(&self) -> bool {
        self.leaving_percent == 100
    }

    /// Returns a decider for the pools of the rule.
    pub(crate) fn decider(&self) -> Decider<'_> {
        Decider {
            has_all_pools: self.has_all_pools,
            best_other_cluster: self.narrowed.best_cluster,
            ..Decider::new(&self.narrowed.pools, &self.narrowed.policy)
        }
    }

    fn fault(&self, rule: &ClientRule) -> Option<RuleFault> {
        let decision = self.narrowed.own();
        let is_down = |family: &FamilyDecision| !family.pools().any(|(_, decided)| decided.is_serving());
        if !self.has_all_pools {
            None
        } else if self.narrowed.pools.is_empty() {
            Some(RuleFault::NoPool)
        } else if !rule.is_strict() {
            let has_fixed_weights = self.narrowed.policy.weights != Some(Weights::ReadyEndpoints);
            let lacks_weight = has_fixed_weights && self.narrowed.pools.iter().all(|pool| pool.weight == 0);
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
    pub(crate) fn client_rules(&self) -> impl Iterator<Item = (&ClientRule, &RuleEvaluation)> {
        self.policy.client_rules.iter().zip(&self.by_rule)
    }

    /// Returns the answers for the clients of each rule at a name; `None` if no rule applies there.
    pub(crate) fn rule_answers(&self, coverage: &Coverage, ttl: Ttl) -> Option<RuleAnswers> {
        if self.by_rule.is_empty() || matches!(coverage, Coverage::Level { .. }) {
            return None;
        }
        let answer = |one: &RuleEvaluation| {
            if one.is_left() {
                return RuleAnswer::Leave;
            }
            match one.narrowed.steered(coverage, ttl, false) {
                Some(answers) => RuleAnswer::Pools { answers: answers.into(), leaving_percent: one.leaving_percent },
                None if one.has_all_pools => RuleAnswer::NoData,
                None => RuleAnswer::Unread,
            }
        };
        Some(RuleAnswers {
            rules: self.policy.client_rules.clone(),
            answers: self.by_rule.iter().map(answer).collect(),
        })
    }

    /// Returns the evaluations that can answer the clients of a rule: the rule's own or, if the clients have left the
    /// rule, those of the next less specific rules.
    ///
    /// Only the geolocation database knows where a network is. So the clients of a network without an enclosing rule
    /// may reach any rule that matches by location, or the general evaluation.
    pub(crate) fn destinations(&self, index: usize) -> Vec<&Self> {
        if !self.by_rule[index].is_left() {
            return vec![&self.by_rule[index].narrowed];
        }
        let clients = &self.policy.client_rules[index].clients;
        let serving = || self.client_rules().filter(|(_, one)| !one.is_left());
        let mut destinations = Vec::new();
        for country in &clients.countries {
            let of_continent = serving().find(|(rule, _)| rule.clients.continents.contains(&country.continent()));
            destinations.push(of_continent.map_or(self, |(_, one)| &one.narrowed));
        }
        for network in &clients.networks {
            let networks = serving().flat_map(|(rule, one)| rule.clients.networks.iter().zip(repeat(one)));
            let enclosing = networks.filter(|(outer, _)| outer.contains(network));
            if let Some((_, one)) = enclosing.max_by_key(|(outer, _)| outer.prefix_len()) {
                destinations.push(&one.narrowed);
            } else {
                let by_location = serving().filter(|(rule, _)| rule.clients.needs_database());
                destinations.extend(by_location.map(|(_, one)| &one.narrowed).chain([self]));
            }
        }
        if !clients.continents.is_empty() {
            destinations.push(self);
        }
        destinations.dedup_by(|one, other| std::ptr::eq(*one, *other));
        destinations
    }

    /// Returns the rules that fail their clients, by index. If no pool serves at all, other findings report that.
    pub(super) fn rule_faults(&self) -> Vec<(usize, RuleFault)> {
        if !self.own().families.iter().flat_map(FamilyDecision::pools).any(|(_, decided)| decided.is_serving()) {
            return Vec::new();
        }
        self.client_rules().enumerate().filter_map(|(index, (rule, one))| Some((index, one.fault(rule)?))).collect()
    }
}
