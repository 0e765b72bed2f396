//! Postpones the loss of the status of an IngressDNSRecord's Ingress, because controllers clear it when they restart.
//!
//! Nothing is stored: after a restart of mcdns, the grace period begins again.

use std::collections::BTreeMap;

use mcdns_model::{Object, ObjectKey, Observation, Resource, ResourceKind, Scope, Timestamp, check::Diagnostic};

use super::Facts;
use crate::adapters::status_cleared;

/// The postponed observations, each with the time when the status became empty.
pub(super) type ClearedStatuses = BTreeMap<ObjectKey, (Timestamp, Observation)>;

impl Facts {
    /// Removes the observations that clear a status, and adds those whose grace period is over.
    pub(crate) fn postpone_cleared(&mut self, accepted: &mut Vec<Observation>) {
        let is_empty = |object: &Object| matches!(&object.resource, Resource::LoadBalancer(items) if items.is_empty());
        accepted.retain(|observation| {
            let Observation { key, object } = observation;
            let (Scope::Member(cluster), ResourceKind::Ingress) = (&key.scope, key.kind) else { return true };
            let before = self.model.ingresses.get(&key.namespaced_name()).and_then(|facts| facts.shards.get(cluster));
            let is_cleared = object.as_deref().is_some_and(is_empty) && before.is_some_and(|before| !is_empty(before));
            let since = self.cleared.remove(key).map(|(since, _)| since).or(self.now).filter(|_| is_cleared);
            self.cleared.extend(since.map(|since| (key.clone(), (since, observation.clone()))));
            since.is_none()
        });
        let (now, grace) = (self.now, self.options.grace_seconds);
        let due = self.cleared.extract_if(.., |_, (since, _)| now.is_none_or(|now| since.plus_seconds(grace) <= now));
        accepted.extend(due.map(|(_, (_, observation))| observation));
    }

    pub(crate) fn cleared_findings(&self) -> impl Iterator<Item = Diagnostic> {
        let has_record =
            |key: &&ObjectKey| self.model.ingresses.get(&key.namespaced_name()).is_some_and(|one| one.record.is_some());
        self.cleared.keys().filter(has_record).map(|key| status_cleared("status.loadBalancer").with_subject(key))
    }
}
