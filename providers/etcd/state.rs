//! Caches each zone's names, the etcd revision last read, and the revisions that this process wrote.
//!
//! An etcd watch on the zone detects changes by other writers. It starts at the revision last read, and skips the
//! revisions that this process wrote.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use mcdns_dns::OwnerName;
use mcdns_etcd_client::Position;
use mcdns_model::collections::{SortedMap, SortedSet};
use tokio::sync::{RwLock, watch};

use crate::{cname_placement::NameIndex, wire::Codec};

/// The watch needs the revisions that this process wrote in order to skip them. While no watch is running, at most this
/// many are kept.
const OWN_REVISIONS: usize = 4_096;

#[derive(Debug, Default)]
pub(crate) struct State {
    zones: Mutex<SortedMap<OwnerName, Zone>>,
    /// Writes hold the shared lock. The watcher takes the exclusive lock to wait until their revisions are recorded.
    pub(crate) writing: Arc<RwLock<()>>,
}

#[derive(Debug)]
pub(crate) struct Zone {
    pub(crate) names: NameIndex,
    /// The etcd revision and cluster ID of the last zone read, from which the watch starts.
    position: watch::Sender<Option<Position>>,
    /// The revisions that this process wrote.
    own: SortedSet<i64>,
}

impl Zone {
    /// A zone that has not been read yet.
    pub(crate) fn new(codec: &Codec, apex: &OwnerName) -> Self {
        Self { names: NameIndex::new(&codec.prefix, apex), position: watch::Sender::new(None), own: SortedSet::new() }
    }
}

impl State {
    pub(crate) fn zones(&self) -> MutexGuard<'_, SortedMap<OwnerName, Zone>> {
        self.zones.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a read of a zone.
    pub(crate) fn record_read(&self, codec: &Codec, apex: &OwnerName, names: NameIndex, position: Position) {
        let mut zones = self.zones();
        let zone = zones.entry(apex.clone()).or_insert_with(|| Zone::new(codec, apex));
        zone.names = names;
        zone.position.send_replace(Some(position));
    }

    /// Subscribes to the position of the latest zone read.
    pub(crate) fn position(&self, codec: &Codec, apex: &OwnerName) -> watch::Receiver<Option<Position>> {
        let mut zones = self.zones();
        let zone = zones.entry(apex.clone()).or_insert_with(|| Zone::new(codec, apex));
        // A new watch must start from a read that happens after this call.
        zone.position.send_replace(None);
        zone.position.subscribe()
    }

    /// Records a revision that this process wrote.
    pub(crate) fn record_write(&self, apex: &OwnerName, revision: i64) {
        if let Some(zone) = self.zones().get_mut(apex) {
            zone.own.insert(revision);
            if zone.own.len() > OWN_REVISIONS && zone.position.receiver_count() == 0 {
                zone.own.pop_first();
            }
        }
    }

    /// Removes and returns the revisions up to `seen` that this process wrote.
    pub(crate) fn own_revisions(&self, apex: &OwnerName, seen: i64) -> SortedSet<i64> {
        let mut zones = self.zones();
        let Some(zone) = zones.get_mut(apex) else { return SortedSet::new() };
        zone.own.remove_if(|revision| *revision <= seen).collect()
    }
}
