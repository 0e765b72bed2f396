//! The table of *steered* names, whose answers are chosen for each query.
//!
//! It is a persistent hash table with 64 groups of 64 buckets. A change copies the list of groups, one group and one
//! bucket, so readers of the previous version are unaffected.

use std::{array, hint::black_box, sync::Arc};

use hashbrown::HashMap;
use mcdns_dns::OwnerName;
use mcdns_model::traffic::{NameAnswers, RuleAnswers, SteeredName};

use super::{by_rule::RuleTables, encoded::EncodedName};
use crate::{QueryName, name_hash, zones::prefetch::PerName};

/// Groups in the table, and buckets in a group.
const WIDTH: usize = 64;
/// `set_all` encodes answers that many names share only once. Answers whose `Arc` has fewer references than this belong
/// to one or two names, so caching their encoded form is not worthwhile.
const MIN_SHARING: usize = 8;

/// Identifies a [`NameAnswers`] and its clones.
type Allocations = (*const SteeredName, Option<*const RuleAnswers>);
type Group = Arc<[Bucket; WIDTH]>;

/// The steered names of a snapshot. A clone is cheap.
#[derive(Debug, Clone, Default)]
pub struct SteeringTable {
    /// `None` while no name is steered.
    groups: Option<Arc<[Group; WIDTH]>>,
    names: usize,
    wildcards: usize,
    rule_tables: RuleTables,
}

#[derive(Debug, Clone, Default)]
struct Bucket {
    /// Has the [`filter_bit`] of each node, so that a query for another name reads nothing else.
    filter: u64,
    /// Sorted by hash.
    nodes: Arc<[(u64, Arc<Node>)]>,
}

/// A steered name, or an ancestor of one. An ancestor exists even if the zone does not have it.
#[derive(Debug)]
pub(super) struct Node {
    name: OwnerName,
    children: usize,
    pub(super) answers: Option<EncodedName>,
}

impl SteeringTable {
    /// Whether no name is steered.
    pub fn is_empty(&self) -> bool {
        self.groups.is_none()
    }

    /// Whether a wildcard is steered.
    #[inline]
    pub fn has_wildcards(&self) -> bool {
        self.wildcards > 0
    }

    /// False if the name is neither steered nor above a steered name, as for most queries.
    #[inline]
    pub fn may_have(&self, name: &QueryName) -> bool {
        let hash = name.hash(0);
        self.bucket(hash).is_some_and(|bucket| bucket.filter & filter_bit(hash) != 0)
    }

    /// Returns the answers of a name as the engine computed them.
    pub fn get(&self, name: &OwnerName) -> Option<&Arc<SteeredName>> {
        Some(&self.node(name)?.answers.as_ref()?.source)
    }

    /// Like [`SteeringTable::get`], with the answers for each client rule.
    pub fn answers(&self, name: &OwnerName) -> Option<NameAnswers> {
        let encoded = self.node(name)?.answers.as_ref()?;
        let by_rule = encoded.by_rule().map(|by_rule| Arc::clone(&by_rule.source));
        Some(NameAnswers { general: Arc::clone(&encoded.source), by_rule })
    }

    /// Returns all steered names, in no particular order.
    pub fn names(&self) -> impl Iterator<Item = &OwnerName> {
        let buckets = self.groups.iter().flat_map(|groups| groups.iter()).flat_map(|group| group.iter());
        let nodes = buckets.flat_map(|bucket| bucket.nodes.iter());
        nodes.filter(|(_, node)| node.answers.is_some()).map(|(_, node)| &node.name)
    }

    /// Sets or removes the answers of a name.
    pub fn set(&mut self, name: OwnerName, steered: Option<Arc<SteeredName>>) {
        self.set_all(vec![(name, steered.map(NameAnswers::from))]);
    }

    /// Like [`SteeringTable::set`] for many names. Those that share their answers also share the encoded form.
    pub fn set_all(&mut self, changes: Vec<(OwnerName, Option<NameAnswers>)>) {
        let mut encoded: HashMap<Allocations, EncodedName, foldhash::fast::RandomState> = HashMap::default();
        for (name, answers) in changes {
            let tables = &mut self.rule_tables;
            let answers = answers.map(|answers| {
                if Arc::strong_count(&answers.general) < MIN_SHARING {
                    return EncodedName::new(answers, tables);
                }
                let key = (Arc::as_ptr(&answers.general), answers.by_rule.as_ref().map(Arc::as_ptr));
                encoded.entry(key).or_insert_with(|| EncodedName::new(answers, tables)).clone()
            });
            self.set_encoded(name, answers);
        }
    }

    fn set_encoded(&mut self, name: OwnerName, answers: Option<EncodedName>) {
        let was = usize::from(self.get(&name).is_some());
        let is = usize::from(answers.is_some());
        self.names = self.names + is - was;
        if name.is_wildcard() {
            self.wildcards = self.wildcards + is - was;
        }
        if self.names == 0 {
            self.groups = None;
            return;
        }
        let children = self.node(&name).map_or(0, |node| node.children);
        self.put(Node { name, children, answers });
    }

    /// Returns the node whose name is `prefix` followed by `suffix`, in wire format.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call would add a third to its cost")]
    pub(super) fn find(&self, hash: u64, prefix: &[u8], suffix: &[u8]) -> Option<&Node> {
        let nodes = &self.bucket(hash)?.nodes;
        let candidates = nodes[nodes.partition_point(|(other, _)| *other < hash)..].iter();
        let mut candidates = candidates.take_while(|(other, _)| *other == hash).map(|(_, node)| &**node);
        candidates.find(|node| node.name.as_wire().strip_prefix(prefix) == Some(suffix))
    }

    /// Reads the buckets of these hashes, then their nodes, then their pools.
    pub(crate) fn prefetch(&self, hashes: &[u64]) {
        for hash in hashes {
            black_box(self.bucket(*hash).and_then(|bucket| Some(bucket.nodes.first()?.0)));
        }
        let node = |hash: &u64| Some(&*self.bucket(*hash)?.nodes.iter().find(|(other, _)| other == hash)?.1);
        let nodes: PerName<&Node> = hashes.iter().filter_map(node).collect();
        for node in nodes {
            black_box(node.name.as_wire().first().copied());
            let stage = node.answers.as_ref().and_then(|answers| answers.stages.first());
            if let Some(candidates) = stage.and_then(|stage| stage.candidates(mcdns_dns::RecordType::A)) {
                for pool in candidates.pools.iter().take(4) {
                    black_box((pool.weight, pool.octets.len()));
                }
            }
        }
    }

    fn node(&self, name: &OwnerName) -> Option<&Node> {
        self.groups.as_ref().and_then(|_| self.find(name_hash(name.as_wire()), &[], name.as_wire()))
    }

    #[inline]
    fn bucket(&self, hash: u64) -> Option<&Bucket> {
        let (group, bucket) = position(hash);
        Some(&self.groups.as_ref()?[group][bucket])
    }

    /// Stores a node, or removes it if it is empty, and updates the nodes above it.
    fn put(&mut self, node: Node) {
        let hash = name_hash(node.name.as_wire());
        let parent = node.name.parent();
        let groups = self.groups.get_or_insert_with(|| {
            let empty: Group = Arc::new(array::from_fn(|_| Bucket::default()));
            Arc::new(array::from_fn(|_| empty.clone()))
        });
        let (group, bucket) = position(hash);
        let bucket = &mut Arc::make_mut(&mut Arc::make_mut(groups)[group])[bucket];
        let mut nodes: Vec<_> = bucket.nodes.iter().filter(|(_, other)| other.name != node.name).cloned().collect();
        let existed = nodes.len() < bucket.nodes.len();
        let exists = node.children > 0 || node.answers.is_some();
        if exists {
            nodes.insert(nodes.partition_point(|(other, _)| *other < hash), (hash, Arc::new(node)));
        }
        let filter = nodes.iter().fold(0, |filter, (hash, _)| filter | filter_bit(*hash));
        *bucket = Bucket { filter, nodes: nodes.into() };
        if let Some(name) = parent.filter(|_| existed != exists) {
            let (children, answers) = self.node(&name).map_or((0, None), |node| (node.children, node.answers.clone()));
            self.put(Node { name, children: children + usize::from(exists) - usize::from(existed), answers });
        }
    }
}

#[inline]
fn position(hash: u64) -> (usize, usize) {
    ((hash >> 58) as usize, (hash >> 52) as usize % WIDTH)
}

#[inline]
fn filter_bit(hash: u64) -> u64 {
    1 << (hash % 64)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

        #[test]
        fn the_table_has_the_steered_names_and_those_above_them(
            changes in prop::collection::vec(("(\\*\\.)?([ab]\\.){0,2}test", any::<bool>()), 1..30),
        ) {
            let steered = Arc::new(SteeredName::default());
            let changes: Vec<(OwnerName, _)> = changes.iter().map(|(name, is)| (name.parse().unwrap(), *is)).collect();
            let (mut table, mut expected, mut versions) = (SteeringTable::default(), BTreeSet::new(), Vec::new());
            for (name, is_set) in &changes {
                table.set(name.clone(), is_set.then(|| steered.clone()));
                _ = if *is_set { expected.insert(name) } else { expected.remove(name) };
                versions.push((table.clone(), expected.clone()));
            }
            for (table, expected) in versions.into_iter().rev().take(3) {
                prop_assert_eq!(&table.names().collect::<BTreeSet<_>>(), &expected);
                prop_assert_eq!(table.is_empty(), expected.is_empty());
                prop_assert_eq!(table.has_wildcards(), expected.iter().any(|name| name.is_wildcard()));
                for (name, _) in &changes {
                    prop_assert_eq!(table.node(name).is_some(), expected.iter().any(|one| one.is_at_or_below(name)));
                }
            }
        }
    }
}
