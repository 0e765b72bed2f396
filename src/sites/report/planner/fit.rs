//! Keeps a report within its size limits by leaving out the objects that exceed them, so that the rest is still
//! reported.
//!
//! An object that does not fit is *withheld*: the report repeats its last stored version, or omits it if there is none.
//!
//! A report is stored in *shards*, which an *index* lists. A shard has *entries*, one per object in the site's
//! clusters, and *statements*, such as configuration objects. An entry has one *export* for each record and cluster
//! that its object contributes addresses to.

use std::{collections::BTreeSet, mem::take, sync::Arc};

use mcdns_model::{
    ObjectKey,
    collections::{SortedMap, SortedSet},
    report::Entry,
    site::{SiteRole, StatementKey, config},
};

use super::{Planner, TooLarge, shard_limit};
use crate::report::wire::{ShardContents, encode_shard, json_size};

/// The limit of exports per agent. Every server stores the age of each export in its own report.
pub const MAX_AGENT_EXPORTS: usize = 50_000;
/// The index lists this many withheld objects at most, so that it always fits.
const MAX_LISTED: usize = 200;

/// Returns how much an entry counts towards [`MAX_AGENT_EXPORTS`].
pub fn export_count(entry: &Entry) -> usize {
    if let Entry::Exporter(exporter) = entry { exporter.exports.len().max(1) } else { 1 }
}

/// The objects that the report does not have in their current version.
#[derive(Debug, Default)]
pub(super) struct Withheld {
    /// Entries that are too large for a shard. They are tried again when they change.
    oversized: SortedMap<ObjectKey, Arc<Entry>>,
    /// Configuration objects that are too large for a shard.
    statements: BTreeSet<ObjectKey>,
    /// Entries beyond an agent's limit. They are tried again for each version.
    trimmed: SortedMap<ObjectKey, Arc<Entry>>,
}

impl Withheld {
    /// Forgets an entry, because it has changed.
    pub(super) fn forget(&mut self, key: &ObjectKey) {
        self.oversized.remove(key);
        self.trimmed.remove(key);
    }

    /// Forgets a statement, because it has changed.
    pub(super) fn forget_statement(&mut self, key: &StatementKey) {
        if let Some(object) = config_object(key) {
            self.statements.remove(object);
        }
    }

    /// Returns the withheld objects to list in the index. For trimmed entries, it lists only the first of each
    /// namespace.
    pub(super) fn list(&self) -> Vec<ObjectKey> {
        let mut namespaces = SortedSet::new();
        let trimmed = self.trimmed.keys().filter(|key| namespaces.insert(&key.namespace));
        self.oversized.keys().chain(&self.statements).chain(trimmed).take(MAX_LISTED).cloned().collect()
    }
}

/// A snapshot of the stored shards. It stays valid when the planner changes the number of shards.
pub(super) struct Stored(Vec<ShardContents>);

impl Stored {
    fn entry(&self, key: &ObjectKey) -> Option<&Arc<Entry>> {
        self.0.iter().find_map(|shard| shard.entries.get(key))
    }
}

/// An entry or a configuration object, as the only contents of a shard.
struct Item {
    alone: ShardContents,
    is_changed: bool,
}

fn config_object(key: &StatementKey) -> Option<&ObjectKey> {
    if let StatementKey::Config(config::Key::Object(object)) = key { Some(object) } else { None }
}

impl Planner {
    pub(super) fn stored(&self) -> Stored {
        Stored(self.shards.iter().filter_map(|shard| shard.written.clone()).collect())
    }

    /// Reacts to a shard that is too large: doubles the number of shards if that can help, or else withholds the largest
    /// of its changed objects.
    pub(super) fn make_room(&mut self, number: usize, stored: &Stored) -> Result<(), TooLarge> {
        let items = self.items(number, stored);
        let items: Vec<(usize, Item)> = items.map(|item| (json_size(&item.alone), item)).collect();
        let largest = items.iter().max_by_key(|(size, _)| *size).map(|(_, item)| item);
        let oversized = largest.filter(|item| encode_shard(&item.alone, 0).is_none());
        if oversized.is_none() && self.shards.len() < shard_limit(self.role) {
            self.min_shards = self.shards.len() * 2;
            return Ok(());
        }
        let largest_changed = items.iter().max_by_key(|(size, item)| (item.is_changed, *size)).map(|(_, item)| item);
        let Item { alone, is_changed } = oversized.or(largest_changed).ok_or(TooLarge)?;
        for (key, entry) in alone.entries.iter() {
            let wanted = self.withheld.oversized.remove(key).unwrap_or_else(|| Arc::clone(entry));
            self.set(key.clone(), if *is_changed { stored.entry(key).cloned() } else { None });
            self.withheld.oversized.insert(key.clone(), wanted);
        }
        for key in alone.statements.keys() {
            let last = stored.0.iter().find_map(|shard| shard.statements.get(key));
            self.set_statement(key.clone(), if *is_changed { last.cloned() } else { None });
            self.withheld.statements.extend(config_object(key).cloned());
        }
        Ok(())
    }

    /// The objects of a shard that may be withheld. Clusters, the state of DNSSEC keys and dynamic records never are.
    fn items(&self, number: usize, stored: &Stored) -> impl Iterator<Item = Item> {
        let ShardContents { entries, statements } = &self.shards[number].desired;
        let entries = entries.iter().filter(|(_, entry)| matches!(***entry, Entry::Exporter(_) | Entry::Backend(_)));
        let entries = entries.map(|(key, entry)| Item {
            alone: ShardContents {
                entries: Arc::new([(key.clone(), Arc::clone(entry))].into()),
                ..ShardContents::default()
            },
            is_changed: stored.entry(key) != Some(entry),
        });
        let statements =
            statements.iter().filter(|(key, _)| config_object(key).is_some()).map(|(key, statement)| Item {
                alone: ShardContents {
                    statements: Arc::new([(key.clone(), Arc::clone(statement))].into()),
                    ..ShardContents::default()
                },
                is_changed: stored.0.iter().all(|shard| shard.statements.get(key) != Some(statement)),
            });
        entries.chain(statements)
    }

    /// Withholds entries of the largest namespaces until the report of a linked agent is within [`MAX_AGENT_EXPORTS`].
    /// Within a namespace, new entries and entries that have grown are withheld first.
    pub(super) fn trim(&mut self, stored: &Stored) {
        for (key, entry) in take(&mut self.withheld.trimmed) {
            self.set(key, Some(entry));
        }
        if self.export_count <= MAX_AGENT_EXPORTS || self.role != SiteRole::Agent || self.header.is_none() {
            return;
        }
        let mut namespaces: SortedMap<Arc<str>, Namespace> = SortedMap::new();
        for (key, entry) in self.shards.iter().flat_map(|shard| shard.desired.entries.iter()) {
            if matches!(**entry, Entry::Exporter(_) | Entry::Backend(_)) {
                namespaces.entry(key.namespace.clone()).or_default().add(key, entry, stored.entry(key));
            }
        }
        while self.export_count > MAX_AGENT_EXPORTS {
            let Some(largest) = namespaces.values_mut().max_by_key(|namespace| namespace.exports) else { return };
            let Some((key, wanted, replacement)) = largest.reversions.pop().or_else(|| largest.removals.pop()) else {
                return;
            };
            let before = self.export_count;
            self.set(key.clone(), replacement);
            largest.exports -= before - self.export_count;
            self.withheld.trimmed.insert(key, wanted);
        }
    }
}

/// The key of an entry to withhold, its desired version, and the version to report instead, if any.
type Cut = (ObjectKey, Arc<Entry>, Option<Arc<Entry>>);

/// The ways to shrink one namespace of an agent.
#[derive(Default)]
struct Namespace {
    exports: usize,
    /// Cuts that revert a grown entry to its stored version, or omit a new entry.
    reversions: Vec<Cut>,
    /// Cuts that omit an entry that is already stored.
    removals: Vec<Cut>,
}

impl Namespace {
    fn add(&mut self, key: &ObjectKey, entry: &Arc<Entry>, stored: Option<&Arc<Entry>>) {
        self.exports += export_count(entry);
        if stored.is_none_or(|stored| export_count(stored) < export_count(entry)) {
            self.reversions.push((key.clone(), Arc::clone(entry), stored.cloned()));
        }
        if stored.is_some() {
            self.removals.push((key.clone(), Arc::clone(entry), None));
        }
    }
}
