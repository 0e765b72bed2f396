//! The permission to write to a provider.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicUsize, Ordering},
};

use futures::future::BoxFuture;
use tokio::sync::{Notify, watch};

use super::Fence;

/// Reports whether this replica is the leader, which alone may write.
pub trait Leadership: Send + Sync {
    /// Whether this replica may write now. An expiring lease must be checked against a monotonic clock, so that a
    /// paused process gets false when it resumes.
    fn holds(&self) -> bool;

    /// Waits until [`Leadership::holds`] returns `holds`.
    fn until(&self, holds: bool) -> BoxFuture<'_, ()>;

    /// Whether a call may repair a change that was made in part. Unlike [`Leadership::holds`], this stays true when the
    /// batch is only interrupted for a failover.
    fn may_repair(&self) -> bool {
        self.holds()
    }

    /// If linked sites may publish to the same provider, the fence that makes each write conditional on this site's
    /// lease there.
    fn fence(&self) -> Option<&Fence> {
        None
    }
}

impl Leadership for watch::Receiver<bool> {
    fn holds(&self) -> bool {
        *self.borrow()
    }

    fn until(&self, holds: bool) -> BoxFuture<'_, ()> {
        let mut receiver = self.clone();
        Box::pin(async move {
            if receiver.wait_for(|now| *now == holds).await.is_err() {
                // Without a sender, this will never change.
                std::future::pending::<()>().await;
            }
        })
    }
}

/// A leadership that can be revoked to interrupt a batch, because every publisher checks it between calls.
pub(crate) struct Revocable {
    leadership: Arc<dyn Leadership>,
    is_revoked: AtomicBool,
    checks: AtomicUsize,
    progress: Notify,
}

impl Revocable {
    /// `progress` completes after this many calls of `holds`. A batch rarely makes that many calls, unless it is being
    /// bisected to find refused names.
    const CHECKS_PER_WAKE: usize = 8;

    pub(crate) fn new(leadership: Arc<dyn Leadership>) -> Self {
        Self { leadership, is_revoked: false.into(), checks: 0.into(), progress: Notify::new() }
    }

    /// Waits until the publisher has made several more calls.
    pub(crate) async fn progress(&self) {
        self.progress.notified().await;
    }

    pub(crate) fn revoke(&self) {
        self.is_revoked.store(true, Ordering::Relaxed);
    }
}

impl Leadership for Revocable {
    fn holds(&self) -> bool {
        if (self.checks.fetch_add(1, Ordering::Relaxed) + 1).is_multiple_of(Self::CHECKS_PER_WAKE) {
            self.progress.notify_one();
        }
        !self.is_revoked.load(Ordering::Relaxed) && self.leadership.holds()
    }

    fn may_repair(&self) -> bool {
        self.leadership.holds()
    }

    fn until(&self, holds: bool) -> BoxFuture<'_, ()> {
        self.leadership.until(holds)
    }

    fn fence(&self) -> Option<&Fence> {
        self.leadership.fence()
    }
}
