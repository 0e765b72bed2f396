//! Tracks whether one shard, a piece of a site's report that is stored as one object, must be written again.
//!
//! The leader keeps the desired and the written contents of each shard, with one *entry* per reported object. It also
//! reads the report back like every replica, so equal contents share their memory.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use mcdns_model::{
    ObjectKey, Scope,
    collections::{SortedMap, SortedSet},
    report::{Entry, Shard, SiteReport},
};

use crate::report::wire::ShardContents;

/// The desired and the stored contents of one shard.
#[derive(Debug)]
pub(crate) struct ShardState {
    pub(crate) desired: ShardContents,
    /// `None` if the host has no valid copy.
    pub(crate) written: Option<ShardContents>,
    /// When to compare `desired` with `written`. Zero means at once; any other time means that only endpoint counts
    /// have changed.
    pub(crate) due: Option<Duration>,
    pub(crate) written_at: Option<Duration>,
    /// The shard that [`ShardState::share`] last saw.
    shared: Weak<Shard>,
}

impl ShardState {
    /// Returns a shard that is due, and has no desired contents yet.
    pub(crate) fn new(written: Option<ShardContents>) -> Self {
        Self {
            desired: ShardContents::default(),
            written,
            due: Some(Duration::ZERO),
            written_at: None,
            shared: Weak::new(),
        }
    }

    /// Stores or removes a desired entry. If the written entry is equal, it is used instead.
    pub(crate) fn set(&mut self, key: ObjectKey, entry: Option<Arc<Entry>>) {
        let entries = Arc::make_mut(&mut self.desired.entries);
        if let Some(entry) = entry {
            let written = self.written.as_ref().and_then(|written| written.entries.get(&key));
            entries.insert(key, written.filter(|written| **written == entry).cloned().unwrap_or(entry));
        } else {
            entries.remove(&key);
        }
    }

    /// Saves memory: wherever this shard equals shard `number` of `report`, it uses the allocation of `report`.
    pub(crate) fn share(&mut self, report: &SiteReport, number: usize) {
        let Some((entries, statements)) = report.shards.get(number).zip(report.statements.get(number)) else { return };
        if std::mem::replace(&mut self.shared, Arc::downgrade(entries)).ptr_eq(&self.shared) {
            return;
        }
        for contents in self.written.iter_mut().chain([&mut self.desired]) {
            contents.entries = shared(&contents.entries, entries);
            contents.statements = shared(&contents.statements, statements);
        }
    }

    pub(crate) fn written_keys(&self) -> impl Iterator<Item = &ObjectKey> {
        self.written.iter().flat_map(|written| written.entries.keys())
    }

    /// The clusters whose entries differ from the written ones; `None` if the written entries are unknown.
    pub(crate) fn changed_scopes(&self) -> Option<SortedSet<Scope>> {
        let written = &self.written.as_ref()?.entries;
        let desired = &self.desired.entries;
        let pairs = [(written, desired), (desired, written)].into_iter();
        let changed = pairs.flat_map(|(one, other)| one.iter().filter(|(key, entry)| other.get(key) != Some(entry)));
        Some(changed.map(|(key, _)| key.scope.clone()).collect())
    }
}

/// Returns a map that equals `own`, and uses the allocations of `other` wherever the two agree.
fn shared<K: Ord + Clone, V: Eq + Clone>(
    own: &Arc<SortedMap<K, V>>,
    other: &Arc<SortedMap<K, V>>,
) -> Arc<SortedMap<K, V>> {
    if own == other {
        return Arc::clone(other);
    }
    let pairs = own.iter().map(|pair| other.get_key_value(pair.0).filter(|found| *found == pair).unwrap_or(pair));
    Arc::new(pairs.map(|(key, value)| (key.clone(), value.clone())).collect())
}
