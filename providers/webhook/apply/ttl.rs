//! Lowers a TTL in a call of its own, after the data has changed.
//!
//! If the new TTL is below a provider's minimum, the provider may delete the old records and then refuse the new ones.
//! So the data is changed first with the old TTL, which is known to be accepted. If the provider then refuses to change
//! only the TTL, nothing is deleted.

use mcdns_dns::Ttl;
use mcdns_plan::{Change, Group, RecordSet, type_family};
use mcdns_publish::{ApplyReport, Batch, Outcome, PublishError};

use super::{Attempt, set_all};
use crate::Webhook;

/// At Cloudflare, TTL 1 means "automatic", which is above its minimum.
const AUTOMATIC: Ttl = 1;

impl Webhook {
    /// Applies a batch. Changes that both replace data and lower a TTL are made in two steps.
    pub(super) async fn apply_ttls_last(&self, batch: &Batch) -> Result<ApplyReport, PublishError> {
        let first_step: Vec<_> = batch.changes.iter().map(with_old_ttls).collect();
        let pairs = || batch.changes.iter().zip(&first_step);
        let first = pairs().map(|(change, first_step)| first_step.as_ref().unwrap_or(change).clone());
        let mut report = self.apply_changes(batch, first.collect()).await?;
        let mut rest = Vec::new();
        for (change, _) in pairs().filter(|(_, first_step)| first_step.is_some()) {
            if let Change::Replace { after, reason, .. } = change.clone()
                && let Some(Outcome::Done(Some(before))) = report.outcomes.get(change.owner())
            {
                rest.push(Change::Replace { before: (**before).clone(), after, reason });
            }
        }
        if rest.is_empty() {
            return Ok(report);
        }
        if let Ok(Attempt { outcomes, response: Ok(()), .. }) = self.attempt(batch, &rest).await {
            report.outcomes.extend(outcomes);
        } else {
            set_all(&mut report, &rest, &Outcome::Unknown("the TTL could not be lowered".to_owned()));
            self.mark_suspect(&rest);
        }
        Ok(report)
    }
}

/// Returns the first step of a change that both replaces data and lowers a TTL.
fn with_old_ttls(change: &Change) -> Option<Change> {
    let Change::Replace { before, after, reason } = change else { return None };
    let with_old_ttl = |set: &RecordSet| {
        let family =
            before.group.sets().iter().filter(|old| type_family(old.record_type) == type_family(set.record_type));
        let old = family.filter_map(|old| old.ttl).min();
        let ttl = set.ttl.map(|new| old.filter(|old| *old > new || *old == AUTOMATIC).unwrap_or(new));
        RecordSet { ttl, ..set.clone() }
    };
    let first_step = Group::new(after.owner().clone(), after.sets().iter().map(with_old_ttl));
    (first_step != *after && first_step != before.group).then(|| Change::Replace {
        before: before.clone(),
        after: first_step,
        reason: reason.clone(),
    })
}
