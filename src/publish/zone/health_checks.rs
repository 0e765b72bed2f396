//! Publishes a name without the provider's health checks while those are still being created.
//!
//! The final records include failing addresses, so they are not safe without their health checks. The interim records
//! have only the targets that pass mcdns's own checks. The final change stays in the queue, and replaces them in one
//! step.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::{Change, Group, Policy, type_family, urgencies};

use super::{PublishedZone, WantedSource, has_same_result, references::References};

impl PublishedZone {
    /// The names whose changes need health checks that do not exist yet.
    pub(super) fn names_missing_checks<'a>(
        &self,
        changes: impl IntoIterator<Item = &'a Change>,
    ) -> BTreeSet<OwnerName> {
        let lacks = |change: &&Change| self.publisher.missing_checks(&self.apex, std::slice::from_ref(*change)) > 0;
        changes.into_iter().filter(lacks).map(|change| change.owner().clone()).collect()
    }

    /// Makes these queued names as urgent as their interim changes.
    pub(super) async fn promote_unchecked(&mut self, source: &dyn WantedSource, names: &BTreeSet<OwnerName>) {
        let changes = self.unchecked_changes(source, names).await;
        for (change, urgency) in changes.iter().zip(urgencies(&self.apex, &changes)) {
            self.queue.promote(change.owner(), urgency);
        }
    }

    /// Replaces the changes that lack health checks with interim ones, unless all checks can be created at once.
    pub(super) async fn with_unchecked(&self, source: &dyn WantedSource, batch: Vec<Arc<Change>>) -> Vec<Arc<Change>> {
        let changes: Vec<&Change> = batch.iter().map(|change| &**change).collect();
        if self.publisher.setup_time(&self.apex, &changes).is_zero() {
            return batch;
        }
        let interim = self.unchecked_changes(source, &self.names_missing_checks(changes)).await;
        let mut interim: HashMap<_, _> = interim.into_iter().map(|change| (change.owner().clone(), change)).collect();
        batch.into_iter().map(|change| interim.remove(change.owner()).map_or(change, Arc::new)).collect()
    }

    async fn unchecked_changes(&self, source: &dyn WantedSource, names: &BTreeSet<OwnerName>) -> Vec<Change> {
        // With create-only, the interim records would never be replaced, and would keep addresses that fail later.
        let is_needed = !names.is_empty() && self.options.policy != Policy::CreateOnly;
        let Some(current) = self.current.as_ref().filter(|_| is_needed) else { return Vec::new() };
        let Ok((mut plan, _)) = self.draft_records(source, Some(names), current, false).await else {
            return Vec::new();
        };
        let other_types = |group: &Group| group.filtered(|set| type_family(set.record_type) != RecordType::A);
        let held = self.last_plan.held_names().cloned().collect();
        let references = References { zone: self, current, held: &held };
        plan.changes.retain(|change| {
            // The guard has approved only the queued change, so the interim one may differ only in its targets.
            let queued = self.queue.get(change.owner()).and_then(|entry| entry.change.after()).map(other_types);
            change.after().zip(queued).is_some_and(|(after, queued)| other_types(after) == queued && *after != queued)
                && references.blocker(change).is_none()
                && self.quarantine.get(change.owner()).is_none_or(|refused| !has_same_result(&refused.change, change))
        });
        plan.changes
    }
}
