//! Finds out at a temporary name whether the provider accepts new records, before the old ones are deleted.
//!
//! If the provider refuses the new records in this *trial*, the old records are tried at a temporary name too. If it
//! refuses both, the cause is not the new records but, for example, a full zone or a rule about names. The replacement
//! then goes ahead, so that a failover is not blocked. When the same new records fail again later, the old records are
//! not tried again.
//!
//! The temporary label is `mcdns-trial-MANAGER-OWNER-new` or `-old`, where `MANAGER` is a hash of this installation's
//! ID and `OWNER` a hash of the real name. The label is placed below the real name, where the provider's filters are
//! most likely to allow it. It has no underscore, because BIND refuses addresses at such names. After a crash, the next
//! write recognises leftover names by `MANAGER`, and deletes them.

use std::iter;

use data_encoding::HEXLOWER;
use mcdns_dns::OwnerName;
use mcdns_plan::RecordSet;
use mcdns_publish::{Batch, PublishError};
use sha2::{Digest as _, Sha256};

use super::{NOT_STORED, Snapshot, WriteError, set_key};
use crate::{
    Webhook,
    wire::{Changes, to_endpoint},
};

/// The records that are to replace others at a name.
pub(super) struct Candidate<'a> {
    pub(super) owner: &'a OwnerName,
    pub(super) old: Vec<&'a RecordSet>,
    pub(super) new: Vec<&'a RecordSet>,
}

/// The names whose new records the provider did not store, although it stored their old ones.
pub(super) struct Rejected {
    pub(super) names: Vec<OwnerName>,
    pub(super) error: WriteError,
}

/// Records at a temporary name.
type Trial<'a> = (OwnerName, &'a [&'a RecordSet]);

impl Webhook {
    /// Tries the new records of these names, and removes the temporary names again.
    pub(super) async fn run_trials(
        &self,
        batch: &Batch,
        candidates: &[Candidate<'_>],
    ) -> Result<Option<Rejected>, PublishError> {
        let trials = candidates.iter().filter_map(|one| {
            let name = |role| self.trial_name(&batch.apex, one.owner, role);
            Some((one.owner, (name("new")?, &one.new[..]), (name("old")?, &one.old[..])))
        });
        let mut trials: Vec<(&OwnerName, Trial<'_>, Trial<'_>)> = trials.collect();
        if trials.is_empty() {
            return Ok(None);
        }
        let (response, mut now) = self.create_trials(batch, trials.iter().map(|(_, new, _)| new).collect()).await?;
        trials.retain(|(_, new, _)| !is_stored(&now, new));
        let is_retry = |(owner, (_, new), _): &(&OwnerName, Trial<'_>, Trial<'_>)| {
            self.state().rejected.get(*owner).is_some_and(|sets| sets.iter().eq(new.iter().copied()))
        };
        if !trials.iter().all(is_retry) {
            (_, now) = self.create_trials(batch, trials.iter().map(|(_, _, old)| old).collect()).await?;
            trials.retain(|(_, new, old)| is_stored(&now, old) && !is_stored(&now, new));
        }
        // Clean up first, because the replacement may need the zone's record quota.
        self.remove_trials(batch, &now).await?;
        let rejected = &mut self.state().rejected;
        for one in candidates {
            rejected.remove(one.owner);
        }
        for &(owner, (_, new), _) in &trials {
            rejected.insert(owner.clone(), new.iter().copied().cloned().collect());
        }
        let error = response.err().unwrap_or_else(|| WriteError::Ambiguous(NOT_STORED.to_owned()));
        let names: Vec<_> = trials.into_iter().map(|(owner, ..)| owner.clone()).collect();
        Ok((!names.is_empty()).then_some(Rejected { names, error }))
    }

    /// Deletes this installation's temporary names in a zone. A refusal is only logged, so that it blocks no change.
    pub(super) async fn remove_trials(&self, batch: &Batch, snapshot: &Snapshot) -> Result<(), PublishError> {
        let prefix = self.trial_prefix();
        let is_trial = |name: &OwnerName| {
            name.labels().next().is_some_and(|label| label.starts_with(prefix.as_bytes()))
                && self.is_in(&batch.apex, name)
        };
        let found = snapshot.by_key.iter().filter(|(key, _)| is_trial(&key.0));
        let changes = Changes { delete: found.map(|(_, (_, listed))| listed.clone()).collect(), ..Changes::default() };
        let Some(first) = changes.delete.first().filter(|_| batch.leadership.may_repair()) else { return Ok(()) };
        let response = self.post_changes(&changes).await?;
        if !response.status.is_success() {
            let (name, response) = (&first.dns_name, response.message());
            tracing::warn!(
                publisher = self.name,
                name,
                answer = response,
                "the provider did not delete a temporary name"
            );
        }
        Ok(())
    }

    /// Creates the temporary records. Returns the result of the call, and a new listing.
    async fn create_trials(
        &self,
        batch: &Batch,
        trials: Vec<&Trial<'_>>,
    ) -> Result<(Result<(), WriteError>, Snapshot), PublishError> {
        if !batch.leadership.holds() {
            return Err(PublishError::NotLeader);
        }
        let mut changes = Changes::default();
        for (name, sets) in trials {
            changes.create.extend(sets.iter().map(|set| to_endpoint(name, set, self.labels())));
        }
        match Self::classify(&self.post_changes(&changes).await?) {
            Err(WriteError::Definite(error @ (PublishError::Throttled { .. } | PublishError::Unavailable { .. }))) => {
                Err(error)
            }
            response => Ok((response, self.snapshot(&batch.apex, self.listing().await?))),
        }
    }

    /// Builds the temporary name below `owner`, or below an ancestor if `owner` is a wildcard or too long. `None` if
    /// the provider's domain filter excludes the result.
    fn trial_name(&self, apex: &OwnerName, owner: &OwnerName, role: &str) -> Option<OwnerName> {
        let label = format!("{}{}-{role}", self.trial_prefix(), hash(owner.as_wire()));
        let parents = iter::successors(Some(owner.clone()), OwnerName::parent);
        let mut parents = parents.filter(|name| name.is_at_or_below(apex) && !name.is_wildcard());
        let name = parents.find_map(|parent| parent.child(label.as_bytes()).ok())?;
        self.state().filter.as_ref().is_none_or(|filter| filter.matches(&name)).then_some(name)
    }

    fn trial_prefix(&self) -> String {
        format!("mcdns-trial-{}-", hash(self.manager.as_str().as_bytes()))
    }
}

fn hash(bytes: &[u8]) -> String {
    HEXLOWER.encode(&Sha256::digest(bytes)[..4])
}

fn is_stored(now: &Snapshot, (name, sets): &Trial<'_>) -> bool {
    sets.iter().all(|set| now.by_key.get(&set_key(name, set)).is_some_and(|(stored, _)| stored.content == set.content))
}
