//! Tells a peer that refuses some records from one that cannot write at all. Both answer 500 or, at Azure, 204.
//!
//! If a batch has no change that works, a harmless write decides: it raises the TTL of an ownership record, and lowers
//! it again. Without this evidence, a refused failover would be retried every few seconds, which can exhaust the
//! provider's rate limit.

use mcdns_dns::Ttl;
use mcdns_plan::{Change, Ownership};
use mcdns_publish::{Batch, PublishError};

use super::{Held, place};
use crate::{
    Webhook,
    wire::{Changes, Endpoint},
};

/// Added to the TTL. The result is above the minimum of common providers.
const RAISE: Ttl = 600;

impl Webhook {
    /// Blames changes that have all failed with `error`, if the peer accepts another write. Otherwise returns the error.
    ///
    /// The peer may only just have recovered, so this is no refusal yet: each change gets one more attempt.
    pub(super) async fn rule_out_outage(
        &self,
        batch: &Batch,
        changes: &[Change],
        error: PublishError,
    ) -> Result<(), PublishError> {
        if !matches!(error, PublishError::Unavailable { .. }) || !self.accepts_writes(batch, changes).await? {
            return Err(error);
        }
        self.blame(changes);
        Ok(())
    }

    /// True if the peer has stored a change to one of our ownership records, preferably of these names.
    async fn accepts_writes(&self, batch: &Batch, changes: &[Change]) -> Result<bool, PublishError> {
        let held = self.held(&batch.apex, self.begin_request(batch).await?);
        let changed = changes.iter().filter_map(Change::before);
        let ours = held.zone.names.values().filter(|name| name.ownership == Ownership::Ours);
        let Some(mark) = changed.chain(ours).flat_map(|name| &name.marks).find(|mark| held.has(mark)) else {
            return Ok(false);
        };
        let listed = |held: &Held| {
            let (set, endpoint) = held.places.get(&place(&mark.owner, &mark.set))?;
            (set.content == mark.set.content && batch.leadership.holds()).then(|| endpoint.clone())
        };
        let Some(original) = listed(&held) else { return Ok(false) };
        let raised = Endpoint { record_ttl: original.record_ttl.saturating_add(RAISE.into()), ..original.clone() };
        if !self.post_changes(&update(original.clone(), raised)).await?.status.is_success() {
            return Ok(false);
        }
        let now = self.held(&batch.apex, self.begin_request(batch).await?);
        let Some(stored) = listed(&now).filter(|stored| stored.record_ttl != original.record_ttl) else {
            return Ok(false);
        };
        Ok(self.post_changes(&update(stored, original)).await?.status.is_success())
    }
}

fn update(old: Endpoint, new: Endpoint) -> Changes {
    Changes { update_old: vec![old], update_new: vec![new], ..Changes::default() }
}
