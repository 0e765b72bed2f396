//! A TrafficPolicy can have client rules that choose pools by the client's country. This module has the table from
//! networks to countries, and derives *merged* tables in which the countries that match the same rules count as one.
//!
//! A merged table has far fewer ranges, so its answers have wider client subnet scopes and resolvers cache fewer.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError, Weak},
};

use hashbrown::HashMap;
use mcdns_model::traffic::ClientRules;

use super::{
    ranges::{Ranges, Value},
    rules::{AreaRules, NO_RULES, rules_by_area},
};

/// The maximum number of merged tables. Each takes up to a few megabytes, and teams may write any number of different
/// rules. Rules without a merged table use the table of all countries, which gives the same answers with narrower
/// scopes.
const MAX_MERGED: usize = 16;

/// The merged table for each [`ClientRules::matches_digest`] that has one.
pub(super) type MergedTables = HashMap<u64, Arc<Ranges<u16>>, foldhash::fast::RandomState>;

/// The countries of a geolocation database.
#[derive(Default)]
pub(super) struct CountryTable {
    /// The values are indices of [areas](super::Area).
    pub(super) ranges: Ranges<u16>,
    /// The merged tables of the current client map, cached for building the next map. Queries never take this lock.
    merged: Mutex<BTreeMap<Grouping, Weak<Ranges<u16>>>>,
}

/// For each area, the first area that has the same rules; [`Value::NONE`] if it has none.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Grouping(Vec<u16>);

/// The digests of the rule lists that have one `Grouping`, and the number of policies with those lists.
#[derive(Default)]
struct Users {
    digests: Vec<u64>,
    policies: usize,
}

impl CountryTable {
    /// Returns merged tables for the groupings that most of these policies have.
    pub(super) fn merged_for<'a>(&self, policies: impl IntoIterator<Item = &'a ClientRules>) -> MergedTables {
        let mut groupings: Vec<_> = users_by_grouping(policies).into_iter().collect();
        groupings.sort_by_key(|(_, users)| Reverse(users.policies));
        groupings.truncate(MAX_MERGED);

        let mut cache = self.merged.lock().unwrap_or_else(PoisonError::into_inner);
        let previous = std::mem::take(&mut *cache);
        let mut tables = MergedTables::default();
        for (grouping, users) in groupings {
            let cached = previous.get(&grouping).and_then(Weak::upgrade);
            let table = cached.unwrap_or_else(|| Arc::new(self.ranges.merged(|area| grouping.group_of(area))));
            tables.extend(users.digests.into_iter().map(|digest| (digest, Arc::clone(&table))));
            cache.insert(grouping, Arc::downgrade(&table));
        }
        tables
    }
}

impl Grouping {
    fn of(rules: &ClientRules) -> Self {
        let mut firsts = BTreeMap::<AreaRules, u16>::from([(NO_RULES, u16::NONE)]);
        let areas = rules_by_area(rules).into_iter().zip(0..u16::NONE);
        Self(areas.map(|(rules, area)| *firsts.entry(rules).or_insert(area)).collect())
    }

    fn group_of(&self, area: u16) -> u16 {
        self.0.get(usize::from(area)).copied().unwrap_or(u16::NONE)
    }
}

fn users_by_grouping<'a>(policies: impl IntoIterator<Item = &'a ClientRules>) -> BTreeMap<Grouping, Users> {
    let mut distinct = BTreeMap::new();
    for rules in policies.into_iter().filter(|rules| rules.iter().any(|rule| rule.clients.needs_database())) {
        let (_, count) = distinct.entry(rules.matches_digest()).or_insert((rules, 0));
        *count += 1;
    }
    let mut groupings = BTreeMap::<Grouping, Users>::new();
    for (digest, (rules, count)) in distinct {
        let users = groupings.entry(Grouping::of(rules)).or_default();
        users.digests.push(digest);
        users.policies += count;
    }
    groupings
}
