//! A restore of the host from a backup.
//!
//! Velero creates objects one at a time, so for a while the host is neither empty nor complete. Nothing says when it has
//! finished, except that no more objects arrive. Until then, no deletion in the host is judged and no hold ends by itself.

use std::sync::Arc;

use mcdns_model::{
    RecordId, ResourceKind, Restored, Scope, Timestamp,
    check::{Diagnostic, Reason, Severity, shorten},
};
use serde::{Deserialize, Serialize};

use super::{ENDPOINTS, HoldSummary, Holds, hash, rule::Draft};
use crate::records::Engine;

/// A restore is over when it has created nothing for this long.
const QUIET_SECONDS: i64 = 120;

/// A restore in progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Restore {
    name: Arc<str>,
    /// When it is over, unless more objects arrive.
    pub(super) until: Timestamp,
    /// This replica knew no names before it began.
    is_partial: bool,
}

impl Engine {
    /// True while the host is being restored and this replica knows only the part that has arrived. It must not write
    /// names anywhere, because a missing name would count as deleted.
    pub fn awaits_restore(&self) -> bool {
        self.holds.restore.as_ref().is_some_and(|restore| restore.is_partial)
    }

    /// Whether a record yields its names to all that exist. During a restore, a held one is only late.
    pub(in crate::records) fn ranks_last(&self, key: &RecordId) -> bool {
        self.holds.restore.is_none() && self.is_record_held(key)
    }
}

impl Holds {
    /// Starts or extends the restore that has created an object. Call it before the batch is accepted.
    pub(super) fn note_restored(&mut self, restored: &Restored, draft: &Draft<'_>, now: Option<Timestamp>) {
        let Some((created, now)) = restored.created.zip(now) else { return };
        let until = created.min(now).plus_seconds(QUIET_SECONDS);
        let is_later = self.restore.as_ref().map_or(now, |restore| restore.until) < until;
        if !is_later || self.local.guard.min_objects == 0 || self.released.contains(&checksum(&restored.restore)) {
            return;
        }
        let is_partial = if let Some(restore) = &self.restore {
            restore.is_partial
        } else {
            self.rank_again();
            let kinds = [ResourceKind::ServiceRecord, ResourceKind::IngressRecord, ENDPOINTS];
            draft.model.domains.is_empty()
                || draft.model.discovered.is_empty() && kinds.iter().all(|kind| draft.count(&Scope::Host, *kind) == 0)
        };
        self.restore = Some(Restore { name: restored.restore.clone(), until, is_partial });
    }

    /// Ends a restore that is released, or has been quiet for long enough.
    pub(super) fn end_restore(&mut self, now: Option<Timestamp>) {
        let is_over = |restore: &mut Restore| {
            now.is_none_or(|now| restore.until <= now) || self.released.contains(&restore.checksum())
        };
        if self.restore.take_if(is_over).is_some() {
            self.rank_again();
        }
    }

    fn rank_again(&mut self) {
        self.local.revision += 1;
        let settling = self.local.series.values().flat_map(|series| &series.keys);
        let records: Vec<RecordId> = self.of_host().chain(settling).filter_map(RecordId::of).collect();
        self.local.newly_held.extend(records);
    }
}

impl Restore {
    /// Ends it early. It is the same on all replicas.
    pub(super) fn checksum(&self) -> String {
        checksum(&self.name)
    }

    pub(super) fn summary(&self) -> HoldSummary {
        HoldSummary::new("objects", &self.checksum(), self.message())
    }

    pub(super) fn finding(&self) -> Diagnostic {
        let help = format!("if it has finished: mcdns release {}", self.checksum());
        Diagnostic::new(Reason::RestoreInProgress, self.message()).help(help).with_severity(Severity::Warning)
    }

    fn message(&self) -> String {
        let effect = if self.is_partial { "this replica writes no names" } else { "deletions in the host wait" };
        format!(
            "the restore {} is in progress; {effect} until no object has arrived for {QUIET_SECONDS} s",
            shorten(&self.name)
        )
    }
}

fn checksum(restore: &str) -> String {
    hash([format!("restore {restore}")].into_iter(), 0)
}
