//! Interrupts a slow batch of routine changes when a failover waits.
//!
//! A batch can take hundreds of calls while its publisher looks for refused names. Every publisher checks its
//! leadership between calls, so the batch gets a leadership that can be revoked.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::future::BoxFuture;
use mcdns_backoff::Backoff;
use mcdns_plan::{Change, Ownership, Urgency, urgencies};
use tokio::time::sleep;

use super::{PublishedZone, WantedSource};
use crate::{Applied, Leadership, PublishError, apply_changes, lease::Fence};

/// How long a batch runs undisturbed. The time grows while batches are interrupted without any result.
const TIME_SLICE: Backoff = Backoff { first: Duration::from_millis(200), max: Duration::from_mins(1) };

struct Revocable {
    leadership: Arc<dyn Leadership>,
    is_revoked: AtomicBool,
}

impl Leadership for Revocable {
    fn holds(&self) -> bool {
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

impl PublishedZone {
    /// Applies a batch. Also returns whether a failover has interrupted it, which is no error.
    pub(super) async fn apply_preemptible(
        &mut self,
        source: &dyn WantedSource,
        changes: Vec<Change>,
    ) -> (Applied, bool) {
        let is_routine =
            |change: &Change| self.queue.get(change.owner()).is_some_and(|one| one.urgency == Urgency::Routine);
        let has_routine = changes.iter().any(is_routine);
        let revocable = Arc::new(Revocable { leadership: self.leadership.clone(), is_revoked: false.into() });
        let leadership: Arc<dyn Leadership> = revocable.clone();
        let revoke = async {
            sleep(TIME_SLICE.delay(self.fruitless_batches)).await;
            while !self.has_unplanned_failover(source).await {
                sleep(TIME_SLICE.first).await;
            }
            revocable.is_revoked.store(true, Ordering::Relaxed);
            std::future::pending().await
        };
        // Callers of `converge` need no runtime, and then have no timers.
        let can_revoke = has_routine && tokio::runtime::Handle::try_current().is_ok();
        let mut applied: Applied = tokio::select! {
            biased;
            applied = apply_changes(&*self.publisher, &self.apex, &self.manager, &leadership, changes) => applied,
            never = Box::pin(revoke), if can_revoke => never,
        };
        let is_revoked = !leadership.holds() && self.leadership.holds();
        let is_preempted = applied.error.take_if(|error| is_revoked && *error == PublishError::NotLeader).is_some();
        if has_routine {
            let is_fruitless = is_preempted && applied.done.is_empty() && applied.refused.is_empty();
            self.fruitless_batches = if is_fruitless { self.fruitless_batches.saturating_add(1) } else { 0 };
        }
        self.has_failing_routine = is_preempted || has_routine && applied.error.is_some();
        (applied, is_preempted)
    }

    /// Whether a name that has changed since the last plan needs an urgent change.
    async fn has_unplanned_failover(&self, source: &dyn WantedSource) -> bool {
        let Some(current) = &self.current else { return false };
        let mut names = source.untold_causes();
        names.retain(|name, _| current.names.get(name).is_some_and(|one| one.ownership == Ownership::Ours));
        if names.is_empty() {
            return false;
        }
        let Ok((plan, _)) = self.draft(source, Some(&names.into_keys().collect()), current).await else { return false };
        urgencies(&self.apex, &plan.changes).into_iter().any(|urgency| urgency != Urgency::Routine)
    }
}
