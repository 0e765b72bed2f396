//! Decides whether an edit of a Drain is refused.
//!
//! An edit is refused if it adds a name that matches nothing, as a new Drain with that name would be. Otherwise a typo
//! could give the traffic back to a cluster that is stopped, or report a drain as complete that has not moved it. Only a
//! Drain that covers nothing accepts any edit.

use mcdns_model::{
    check::{Finding, Reason},
    traffic::Drain,
};

use super::Inspector;
use crate::traffic::DrainScope;

impl Inspector<'_> {
    /// Like [`Inspector::refusal_of_edit`], for a Drain.
    pub fn refusal_of_drain_edit(&self, before: &Drain, after: &Drain, are_read: bool) -> Option<Finding> {
        if before == after {
            return None;
        }
        let known_problems = self.diagnose_drain(before);
        let (_, problem) = self.diagnose_drain(after).into_iter().find(|one| !known_problems.contains(one))?;
        let may_lack_clusters = self.may_lack_clusters(are_read);
        let message = if self.returns_traffic(before, after, may_lack_clusters) {
            format!("{}, and the edit returns traffic to {}", problem.message, before.cluster)
        } else if may_lack_clusters || self.covers_any_record(before) {
            problem.message.clone()
        } else {
            return None;
        };
        let mut refusal = Finding::new(Reason::UnknownReplacement, message);
        refusal.field = problem.field;
        refusal.help = problem.help;
        Some(refusal)
    }

    fn covers_any_record(&self, drain: &Drain) -> bool {
        let inputs = self.layers.drain_inputs(self.facts);
        self.traffic.has_pool(inputs, &drain.cluster)
            && !self.traffic.covered_by(inputs, &DrainScope::new(drain)).is_empty()
    }

    /// Whether `before` drains a record that `after` does not.
    fn returns_traffic(&self, before: &Drain, after: &Drain, may_lack_clusters: bool) -> bool {
        let inputs = self.layers.drain_inputs(self.facts);
        if !may_lack_clusters && !self.traffic.has_pool(inputs, &before.cluster) {
            return false;
        }
        // A drain without a destination is paused.
        let has_lost_destination =
            before.to != after.to && after.to.as_ref().is_some_and(|to| !self.traffic.has_pool(inputs, to));
        if before.cluster != after.cluster || has_lost_destination {
            return true;
        }
        if may_lack_clusters {
            return is_narrower(&after.namespaces, &before.namespaces) || is_narrower(&after.records, &before.records);
        }
        let scope = DrainScope::new(after);
        let drained = self.traffic.covered_by(inputs, &DrainScope::new(before));
        drained.iter().any(|record| !scope.covers(record))
    }
}

/// Whether the list `after` may leave out something that `before` selects. An empty list selects everything.
fn is_narrower<T: PartialEq>(after: &[T], before: &[T]) -> bool {
    !after.is_empty() && (before.is_empty() || before.iter().any(|entry| !after.contains(entry)))
}
