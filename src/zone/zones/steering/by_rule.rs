//! The answers of a name whose policy has client rules, prepared for queries.
//!
//! A *client rule* of a TrafficPolicy gives the clients in certain networks, countries or continents their own pools.
//! During a drain, a name has several *stages*: alternative sets of pools, each of which gets a percentage of the
//! answers. Otherwise it has one stage.

use std::{
    net::IpAddr,
    sync::{Arc, Weak},
};

use hashbrown::HashMap;
use mcdns_dns::RecordType;
use mcdns_model::traffic::{ClientRules, RuleAnswer, RuleAnswers};
use smallvec::SmallVec;

use super::{draw::below, encoded::EncodedName};
use crate::clients::{ClientMap, RuleTable};

/// The encoded form of [`RuleAnswers`].
#[derive(Debug, Clone)]
pub(super) struct ByRule {
    pub(super) source: Arc<RuleAnswers>,
    table: Arc<RuleTable>,
    /// A single rule is inline, which saves its queries a cache miss.
    answers: SmallVec<RuleAnswer<EncodedName>, 1>,
    /// For the clients that no rule applies to.
    others: EncodedName,
    /// Whether every answer has A records, and whether every answer has AAAA records.
    is_always_answered: [bool; 2],
}

/// Why a client gets no address of any type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NoPool {
    Absent,
    Unread,
}

/// The lookup tables that names use, by [`ClientRules::matches_digest`]. A clone is cheap.
#[derive(Debug, Clone, Default)]
pub(super) struct RuleTables(Arc<HashMap<u64, Weak<RuleTable>, foldhash::fast::RandomState>>);

impl RuleTables {
    fn get_or_build(&mut self, rules: &ClientRules) -> Arc<RuleTable> {
        if let Some(table) = self.0.get(&rules.matches_digest()).and_then(Weak::upgrade) {
            return table;
        }
        let tables = Arc::make_mut(&mut self.0);
        if tables.len() == tables.capacity() {
            tables.retain(|_, table| table.strong_count() > 0);
        }
        let table = Arc::new(RuleTable::new(rules));
        tables.insert(rules.matches_digest(), Arc::downgrade(&table));
        table
    }
}

impl ByRule {
    pub(super) fn new(source: Arc<RuleAnswers>, others: EncodedName, tables: &mut RuleTables) -> Self {
        let answers = source.answers.iter().map(|answer| answer.map(|pools| EncodedName::general(Arc::clone(pools))));
        let answers: SmallVec<_, _> = answers.collect();
        let is_always_answered = [RecordType::A, RecordType::AAAA].map(|record_type| {
            let has_type = |answer: &RuleAnswer<EncodedName>| match answer {
                RuleAnswer::Pools { answers, .. } => answers.always_has(record_type),
                RuleAnswer::Leave => true,
                RuleAnswer::NoData | RuleAnswer::Unread => false,
            };
            others.always_has(record_type) && answers.iter().all(has_type)
        });
        Self { table: tables.get_or_build(&source.rules), answers, others, is_always_answered, source }
    }

    /// Returns the index of the rule that applies to a client, and the length of a prefix whose addresses all get the same.
    ///
    /// A drain can move a percentage of a rule's answers to the next less specific rule. `uniform`, the evenly
    /// distributed number that also picks the stage, decides whether this query is among them.
    #[inline(never)]
    pub(super) fn select(&self, map: &ClientMap, client: IpAddr, uniform: u64) -> (Option<usize>, u8) {
        let applies = |rule: usize| match &self.answers[rule] {
            RuleAnswer::Pools { leaving_percent, .. } => below(uniform, 100) >= u64::from(*leaving_percent),
            RuleAnswer::Leave => false,
            RuleAnswer::NoData | RuleAnswer::Unread => true,
        };
        self.table.find(map, client, applies)
    }

    /// Returns whether any rule matches a client, even one that its clients have left, and the length of a prefix whose
    /// addresses all have that result.
    pub(super) fn matches(&self, map: &ClientMap, client: IpAddr) -> (bool, u8) {
        let (rule, prefix) = self.table.find(map, client, |_| true);
        (rule.is_some(), prefix)
    }

    /// Returns the answers for the clients of a rule, or for those without one.
    #[inline]
    pub(super) fn answers_of(&self, rule: Option<usize>) -> Result<&EncodedName, NoPool> {
        match rule.map(|rule| &self.answers[rule]) {
            Some(RuleAnswer::Pools { answers, .. }) => Ok(answers),
            Some(RuleAnswer::NoData) => Err(NoPool::Absent),
            Some(RuleAnswer::Unread) => Err(NoPool::Unread),
            Some(RuleAnswer::Leave) | None => Ok(&self.others),
        }
    }

    /// Whether every client gets an address RRset of this type.
    pub(super) fn always_has(&self, record_type: RecordType) -> bool {
        match record_type {
            RecordType::A => self.is_always_answered[0],
            RecordType::AAAA => self.is_always_answered[1],
            _ => false,
        }
    }

    /// Whether any client can get records of this type.
    pub(super) fn may_have(&self, record_type: RecordType) -> bool {
        let of_rules = self.answers.iter().filter_map(|answer| match answer {
            RuleAnswer::Pools { answers, .. } => Some(answers),
            _ => None,
        });
        let mut stages = of_rules.chain([&self.others]).flat_map(|answers| &answers.stages);
        stages.any(|stage| stage.candidates(record_type).is_some())
    }
}
