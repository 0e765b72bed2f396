//! Sends the changed record sets (*edits*) of a batch to the webhook provider.
//!
//! A provider may apply only part of a call, for example delete a name's old records and then refuse the new ones. So
//! the edits are split into several calls, ordered so that a refusal leaves the old records in place.

use mcdns_dns::OwnerName;
use mcdns_publish::{Batch, PublishError};

use super::{NameEdits, Snapshot, WriteError, replace};
use crate::Webhook;

/// Some edits of a name.
pub(super) type NamedEdits<'a> = (&'a OwnerName, NameEdits);

/// The result of several calls.
pub(super) struct SendResult {
    /// The first refusal, if any.
    pub(super) response: Result<(), WriteError>,
    /// The names whose new records the provider did not add, although it made other changes.
    pub(super) not_added: Vec<OwnerName>,
    /// Whether the names are known to have all their old records, so that nothing needs to be restored.
    pub(super) is_intact: bool,
}

impl Webhook {
    /// Sends the edits of these names. Replacements of CNAME, alias and TXT records come last, because they are first
    /// tested at a temporary name, and a failover of addresses must not wait for that.
    pub(super) async fn send(
        &self,
        batch: &Batch,
        snapshot: &Snapshot,
        names: &[(&OwnerName, &NameEdits)],
    ) -> Result<SendResult, PublishError> {
        let (mut exclusive, mut others) = (Vec::new(), Vec::new());
        for &(owner, edits) in names {
            let (replacements, rest) = replace::split(snapshot, owner, edits);
            exclusive.extend((!replacements.is_empty()).then_some((owner, replacements)));
            others.extend((!rest.is_empty()).then_some((owner, rest)));
        }
        self.remove_trials(batch, snapshot).await?;
        let mut sent = SendResult { response: Ok(()), not_added: Vec::new(), is_intact: true };
        if !others.is_empty() {
            self.add_then_remove(batch, snapshot, &others, &mut sent).await?;
        }
        self.replace(batch, snapshot, &exclusive, &mut sent).await?;
        Ok(sent)
    }
}

impl SendResult {
    pub(super) fn add(&mut self, response: Result<(), WriteError>) {
        if self.response.is_ok() {
            self.response = response;
        }
    }

    /// Whether the provider is still responding, so that the remaining calls should be made. That includes a refusal:
    /// the provider may have applied part of the refused call, and the changes of those names must be completed.
    pub(super) fn is_reachable(&self) -> bool {
        matches!(
            self.response,
            Ok(()) | Err(WriteError::Ambiguous(_) | WriteError::Definite(PublishError::Refused { .. }))
        )
    }
}
