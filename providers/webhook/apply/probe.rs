//! Tells a peer that refuses some records from one that cannot write at all. Both answer 500.
//!
//! If a batch has no change that works, a harmless write decides: it raises the TTL of an ownership record, and lowers
//! it again. Without this evidence, a refused failover would be retried every few seconds, which can exhaust the
//! provider's rate limit.

use mcdns_dns::Ttl;
use mcdns_plan::Change;
use mcdns_publish::{Batch, PublishError};

use super::place;
use crate::{
    Webhook,
    wire::{Changes, Endpoint},
};

/// Added to the TTL. The result is above the minimum of common providers.
const RAISE: Ttl = 600;

impl Webhook {
    /// True if the peer has stored a change to an ownership record of one of these names.
    pub(super) async fn accepts_writes(&self, batch: &Batch, changes: &[Change]) -> Result<bool, PublishError> {
        let Some(mark) = changes.iter().filter_map(Change::before).find_map(|before| before.marks.first()) else {
            return Ok(false);
        };
        let read = async || {
            let mut held = self.held(&batch.apex, self.begin_request(batch).await?);
            let found = held.places.remove(&place(&mark.owner, &mark.set));
            let found = found.filter(|(set, _)| set.content == mark.set.content && batch.leadership.holds());
            Ok::<_, PublishError>(found.map(|(_, endpoint)| endpoint))
        };
        let Some(original) = read().await? else { return Ok(false) };
        let raised = Endpoint { record_ttl: original.record_ttl.saturating_add(RAISE.into()), ..original.clone() };
        if !self.post_changes(&update(original.clone(), raised)).await?.status.is_success() {
            return Ok(false);
        }
        let Some(stored) = read().await?.filter(|stored| stored.record_ttl != original.record_ttl) else {
            return Ok(false);
        };
        Ok(self.post_changes(&update(stored, original)).await?.status.is_success())
    }
}

fn update(old: Endpoint, new: Endpoint) -> Changes {
    Changes { update_old: vec![old], update_new: vec![new], ..Changes::default() }
}
