//! Distinguishes refused records from a provider outage. Both result in HTTP 500 or, at Azure, 204.
//!
//! If every change of a batch fails, a harmless test write shows whether the provider is up: the TTL of an ownership
//! record is raised and lowered again. Without this test, a refused failover would be taken for an outage and retried
//! every few seconds, which can exhaust the provider's rate limit.

use mcdns_dns::Ttl;
use mcdns_plan::{Change, Ownership};
use mcdns_publish::{Batch, PublishError};

use super::{Snapshot, set_key};
use crate::{
    Webhook,
    wire::{Changes, Endpoint},
};

/// The seconds that the test write adds to the TTL. The sum is above the minimum TTL of common providers.
const RAISE: Ttl = 600;

impl Webhook {
    /// Handles changes that all failed with `error`. If the provider accepts a test write, marks them as suspects,
    /// which are retried one by one. Otherwise returns the error.
    ///
    /// The provider may only just have recovered, so each change gets one more attempt before it counts as refused.
    pub(super) async fn rule_out_outage(
        &self,
        batch: &Batch,
        changes: &[Change],
        error: PublishError,
    ) -> Result<(), PublishError> {
        if !matches!(error, PublishError::Unavailable { .. }) || !self.accepts_writes(batch, changes).await? {
            return Err(error);
        }
        self.mark_suspect(changes);
        Ok(())
    }

    /// Makes the test write, and returns whether the provider stored it. Prefers an ownership record of the changed
    /// names.
    async fn accepts_writes(&self, batch: &Batch, changes: &[Change]) -> Result<bool, PublishError> {
        let snapshot = self.snapshot(&batch.apex, self.begin_request(batch).await?);
        let changed = changes.iter().filter_map(Change::before);
        let owned = snapshot.zone.names.values().filter(|name| name.ownership == Ownership::Ours);
        let Some(mark) = changed.chain(owned).flat_map(|name| &name.marks).find(|mark| snapshot.has(mark)) else {
            return Ok(false);
        };
        let listed = |snapshot: &Snapshot| {
            let (set, endpoint) = snapshot.by_key.get(&set_key(&mark.owner, &mark.set))?;
            (set.content == mark.set.content && batch.leadership.holds()).then(|| endpoint.clone())
        };
        let Some(original) = listed(&snapshot) else { return Ok(false) };
        let raised = Endpoint { record_ttl: original.record_ttl.saturating_add(RAISE.into()), ..original.clone() };
        if !self.post_changes(&update(original.clone(), raised)).await?.status.is_success() {
            return Ok(false);
        }
        let now = self.snapshot(&batch.apex, self.begin_request(batch).await?);
        let Some(stored) = listed(&now).filter(|stored| stored.record_ttl != original.record_ttl) else {
            return Ok(false);
        };
        Ok(self.post_changes(&update(stored, original)).await?.status.is_success())
    }
}

fn update(old: Endpoint, new: Endpoint) -> Changes {
    Changes { update_old: vec![old], update_new: vec![new], ..Changes::default() }
}
