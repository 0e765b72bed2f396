//! Sends the edits of a batch in an order in which a refusal leaves the old records in place.

use mcdns_dns::OwnerName;
use mcdns_publish::{Batch, PublishError};

use super::{Held, NameEdits, Trouble, replace};
use crate::Webhook;

/// Some edits of a name.
pub(super) type Part<'a> = (&'a OwnerName, NameEdits);

/// The result of several calls.
pub(super) struct Sent {
    /// The first refusal, if any.
    pub(super) answer: Result<(), Trouble>,
    /// The names whose new records the peer did not add, although it made other changes.
    pub(super) not_added: Vec<OwnerName>,
    /// Whether the names are known to have all their old records, so that nothing needs to be restored.
    pub(super) is_intact: bool,
}

impl Webhook {
    /// Sends the edits of these names. Addresses go first, so that their failover waits for no trial.
    pub(super) async fn send(
        &self,
        batch: &Batch,
        held: &Held,
        names: &[(&OwnerName, &NameEdits)],
    ) -> Result<Sent, PublishError> {
        let (mut exclusive, mut others) = (Vec::new(), Vec::new());
        for &(owner, edits) in names {
            let (replacements, rest) = replace::split(held, owner, edits);
            exclusive.extend((!replacements.is_empty()).then_some((owner, replacements)));
            others.extend((!rest.is_empty()).then_some((owner, rest)));
        }
        self.remove_trials(batch, held).await?;
        let mut sent = Sent { answer: Ok(()), not_added: Vec::new(), is_intact: true };
        if !others.is_empty() {
            self.add_then_remove(batch, held, &others, &mut sent).await?;
        }
        self.replace(batch, held, &exclusive, &mut sent).await?;
        Ok(sent)
    }
}

impl Sent {
    pub(super) fn add(&mut self, answer: Result<(), Trouble>) {
        if self.answer.is_ok() {
            self.answer = answer;
        }
    }

    /// A peer may have made the other changes of a call that it refused, and their failover must not wait.
    pub(super) fn is_reachable(&self) -> bool {
        matches!(self.answer, Ok(()) | Err(Trouble::Unclear(_) | Trouble::Told(PublishError::Refused { .. })))
    }
}
