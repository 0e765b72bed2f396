//! The Kubernetes watches deliver their changes to the runtime in batches. This module collects the changes for the
//! next batch, and keeps only the latest state of each object. Of a TrafficPolicy it keeps each generation, because an
//! earlier one stays in force if the latest is refused.

use std::sync::Arc;

use mcdns_crds::{Standing, StandingChange, StandingKey};
use mcdns_model::{
    ClusterName, InventoryReport, Object, ObjectKey, Observation, Resource, ResourceKind,
    collections::{SortedMap, StableSort as _},
    member::Verdict,
};
use mcdns_sites::{operations::Sightings, report::Version};
use tokio::{sync::mpsc, time::Instant};

use crate::kubernetes::KubernetesBatch;

/// The changes since the last batch. [`KubernetesBatch`] describes the fields.
#[derive(Default)]
pub(super) struct Pending {
    pub(super) observations: SortedMap<ObjectKey, Option<Arc<Object>>>,
    /// The earlier generations of the policies in `observations`, oldest first.
    pub(super) earlier_policies: Vec<Observation>,
    pub(super) standings: SortedMap<StandingKey, Option<Standing>>,
    pub(super) verdicts: SortedMap<ClusterName, Option<Verdict>>,
    pub(super) inventory: InventoryReport,
    pub(super) report: Option<Version>,
    pub(super) is_report_unusable: bool,
    pub(super) sightings: Sightings,
    pub(super) renewals: Vec<mpsc::Sender<()>>,
    /// Whether the progress of the initial lists may have changed.
    pub(super) has_progress: bool,
    /// Arrival time of the oldest change.
    pub(super) since: Option<Instant>,
}

impl Pending {
    pub(super) fn observe(&mut self, observations: impl IntoIterator<Item = Observation>) {
        let generation = |object: Option<&Arc<Object>>| object.and_then(|object| object.object_generation);
        for Observation { key, object } in observations {
            if key.kind == ResourceKind::TrafficPolicy
                && let Some(earlier) = self.observations.remove(&key)
                && generation(earlier.as_ref()) != generation(object.as_ref())
            {
                self.earlier_policies.push(Observation { key: key.clone(), object: earlier });
            }
            self.observations.insert(key, object);
        }
    }

    /// Tells the engine that the Services and endpoints of a member are known.
    pub(super) fn mark_observed(&mut self, member: &ClusterName) {
        let object = Arc::new(Object::new(Resource::Member));
        self.observations.insert(ObjectKey::observed_member(member), Some(object));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.observations.is_empty()
            && self.standings.is_empty()
            && self.verdicts.is_empty()
            && self.report.is_none()
            && !self.is_report_unusable
            && self.sightings.is_empty()
            && self.renewals.is_empty()
            && !self.may_change_lists()
    }

    /// Whether a list (the objects of one kind in one cluster) may have become readable or unreadable.
    pub(super) fn may_change_lists(&self) -> bool {
        self.has_progress || self.inventory != InventoryReport::default()
    }

    /// Returns a batch that lacks only the lists and the progress.
    pub(super) fn into_batch(self, is_first: bool) -> KubernetesBatch {
        let mut observations = self.earlier_policies;
        let needs_sort = !observations.is_empty();
        observations.extend(self.observations.into_iter().map(|(key, object)| Observation { key, object }));
        if needs_sort {
            observations.stable_sort_by(|one, other| one.key.cmp(&other.key));
        }
        KubernetesBatch {
            observations,
            standings: self.standings.into_iter().map(|(key, standing)| StandingChange { key, standing }).collect(),
            verdicts: self.verdicts.into_iter().collect(),
            inventory: self.inventory,
            report: self.report,
            is_report_unusable: self.is_report_unusable,
            // The first batch has no arrival time, because its delay would measure the API servers rather than mcdns.
            since: if is_first { None } else { self.since.map(Instant::into_std) },
            first: is_first,
            sightings: self.sightings,
            renewals: self.renewals,
            ..KubernetesBatch::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_has_each_generation_of_a_policy_and_only_the_last_of_other_objects() {
        for (kind, expected) in [(ResourceKind::TrafficPolicy, &[2, 3][..]), (ResourceKind::ServiceRecord, &[3][..])] {
            let mut pending = Pending::default();
            pending.observe([2, 2, 3].map(|generation| {
                let object = Object { object_generation: Some(generation), ..Object::new(Resource::Member) };
                Observation { key: ObjectKey::host(kind, "shop", "web"), object: Some(object.into()) }
            }));
            let objects = pending.into_batch(false).observations.into_iter().filter_map(|one| one.object);
            assert_eq!(objects.filter_map(|object| object.object_generation).collect::<Vec<_>>(), expected);
        }
    }
}
