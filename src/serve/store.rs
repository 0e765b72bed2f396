//! Holds the current *snapshot*, an immutable version of all served zones, and frees old snapshots outside the query
//! path.
//!
//! ```text
//!   writer ──store──► current ◄──comparison── SnapshotReader (a serving thread; caches the last one)
//!              │         ▲
//!              ▼         └──load── anybody else, for a moment
//!           retired ──► freed by the next writer or by `sweep`, as soon as no reader has them
//! ```
//!
//! Freeing a zone of a million names takes milliseconds. The last thread to release a snapshot has to do it, so the
//! writer keeps the previous snapshot until no reader has it: a serving thread never frees one.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use arc_swap::{ArcSwap, Cache, Guard};
use mcdns_zone::{Generation, Snapshot};

use crate::{transfer::TransferHistory, update::UpdateQueue};

/// Holds the current snapshot. Readers never wait for a writer, nor a writer for readers.
#[derive(Debug, Default)]
pub struct SnapshotStore {
    current: Arc<ArcSwap<Snapshot>>,
    /// Replaced snapshots that readers may still hold. Locked by writers only.
    retired: Mutex<Vec<Arc<Snapshot>>>,
    transfers: Arc<TransferHistory>,
    updates: OnceLock<UpdateQueue>,
}

/// A thread's cached reference to the current snapshot: if nothing has changed, loading it again costs a comparison.
///
/// The reader keeps the last snapshot that it loaded in memory. Before a long wait, or when a wait becomes long, call
/// [`SnapshotReader::release`].
#[derive(Debug)]
pub struct SnapshotReader {
    current: Arc<ArcSwap<Snapshot>>,
    seen: Option<Cache<Arc<ArcSwap<Snapshot>>, Arc<Snapshot>>>,
}

impl SnapshotReader {
    /// The current snapshot.
    #[inline]
    pub fn load(&mut self) -> &Snapshot {
        self.seen.get_or_insert_with(|| Cache::new(Arc::clone(&self.current))).load()
    }

    /// Releases the snapshot that was loaded last.
    pub fn release(&mut self) {
        self.seen = None;
    }
}

impl SnapshotStore {
    /// Starts with this snapshot.
    pub fn new(snapshot: Snapshot) -> Self {
        Self { current: Arc::new(ArcSwap::from_pointee(snapshot)), ..Self::default() }
    }

    /// The current snapshot. Hold it for a query or a batch of them, never while waiting: an old snapshot cannot be
    /// freed while it is held.
    #[inline]
    pub fn load(&self) -> Guard<Arc<Snapshot>> {
        self.current.load()
    }

    /// A reader for a thread that loads the snapshot again and again.
    pub fn reader(&self) -> SnapshotReader {
        SnapshotReader { current: Arc::clone(&self.current), seen: None }
    }

    /// Replaces the snapshot for all subsequent queries.
    pub fn store(&self, snapshot: Snapshot) {
        let before = self.current.swap(Arc::new(snapshot));
        self.free(Some(before));
    }

    /// Frees old snapshots that no longer have readers. Call it now and then, because the last reader may finish long
    /// after the last writer.
    pub(crate) fn sweep(&self) {
        self.free(None);
    }

    fn free(&self, before: Option<Arc<Snapshot>>) {
        let mut retired = self.retired.lock().unwrap_or_else(PoisonError::into_inner);
        retired.extend(before);
        // No new reader can get hold of a retired snapshot.
        let unread: Vec<_> = retired.extract_if(.., |snapshot| Arc::strong_count(snapshot) == 1).collect();
        drop(retired);
        drop(unread);
    }

    /// The zone changes (IXFR differences) that led to the current snapshot, and the transfers in progress. The
    /// difference that leads to a snapshot must be recorded before that snapshot is stored.
    pub fn transfers(&self) -> &Arc<TransferHistory> {
        &self.transfers
    }

    /// Makes servers that are started from now on accept dynamic updates. Only the first call counts.
    pub fn accept_updates(&self, queue: UpdateQueue) {
        self.updates.get_or_init(|| queue);
    }

    pub(crate) fn updates(&self) -> Option<&UpdateQueue> {
        self.updates.get()
    }

    /// The version number of the current snapshot.
    pub fn generation(&self) -> Generation {
        self.current.load().generation()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_gets_the_newest_snapshot_and_never_frees_the_previous() {
        let store = SnapshotStore::default();
        let mut reader = store.reader();
        reader.load();
        let first = Arc::downgrade(&store.current.load_full());
        store.store(Snapshot::default());
        let newest = Arc::as_ptr(&store.current.load());
        assert!(std::ptr::eq(reader.load(), newest));
        assert!(first.upgrade().is_some(), "the store still has it");
        store.sweep();
        assert!(first.upgrade().is_none());
    }

    #[test]
    fn a_reader_that_was_released_keeps_nothing() {
        let store = SnapshotStore::default();
        let mut reader = store.reader();
        reader.load();
        let first = Arc::downgrade(&store.current.load_full());
        store.store(Snapshot::default());
        store.sweep();
        assert!(first.upgrade().is_some(), "it is being read");
        reader.release();
        store.sweep();
        assert!(first.upgrade().is_none());
    }
}
