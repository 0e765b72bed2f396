//! Replicas exchange the deletions that the guard holds, because a replica that starts later never saw the deleted
//! objects. This file supplies the computed state that goes with them: the load balancers and pools of held records,
//! and the objects whose age must survive a restore from a backup.

use std::collections::BTreeSet;

use mcdns_model::{
    ClusterName, LoadBalancerItem, ObjectKey, RecordId, ResourceKind, Scope,
    collections::{CollectBTree as _, SortedMap},
    traffic::ReportedPool,
};

use super::Inspector;
use crate::{
    adapters::Workload,
    guard::{HeldRecords, SharedHolds},
    layer::Claimant,
};

impl Inspector<'_> {
    /// Returns the holds and releases of this replica, for other replicas.
    pub fn shared_holds(&self) -> SharedHolds {
        self.guard.shared_holds(self, self.ranked_objects(), self.layers.name_memory().clone())
    }

    /// Returns the objects in the host cluster whose age decides a conflict over a name, a zone or a policy target.
    fn ranked_objects(&self) -> Vec<ObjectKey> {
        let contested = self.layer.claims().contested();
        let records: BTreeSet<_> =
            contested.iter().flat_map(|name| self.layer.claimants(name)).map(Claimant::key).collect_btree();
        let mut keys: Vec<ObjectKey> = self.layer.foreign().sharing_names().collect();
        for record in records {
            keys.extend(record.object_key());
            let workload = self.layer.model().workload(&record);
            keys.extend(workload.into_iter().flat_map(Workload::stored_exports).map(|one| one.key.clone()));
        }
        let domains =
            self.layer.zones().list.iter().filter(|zone| zone.domains.len() > 1).flat_map(|zone| &zone.domains);
        keys.extend(
            domains.map(|domain| {
                ObjectKey::host(ResourceKind::Domain, &self.facts.options().system_namespace, &domain.name)
            }),
        );
        let mut policies: SortedMap<RecordId, Vec<ObjectKey>> = SortedMap::new();
        for name in self.traffic.policy_names() {
            for record in self.facts.policy(name).into_iter().flat_map(|policy| policy.records()) {
                policies.entry(record).or_default().push(ObjectKey::host(
                    ResourceKind::TrafficPolicy,
                    &name.namespace,
                    &name.name,
                ));
            }
        }
        keys.extend(policies.into_values().filter(|rivals| rivals.len() > 1).flatten());
        keys.retain(|key| key.scope == Scope::Host);
        keys
    }
}

impl HeldRecords for Inspector<'_> {
    fn load_balancers(&self, record: &RecordId) -> Option<Vec<(ClusterName, Vec<LoadBalancerItem>)>> {
        let clusters = self.status_of(record)?.clusters.into_iter();
        Some(clusters.filter(|entry| !entry.items.is_empty()).map(|entry| (entry.cluster, entry.items)).collect())
    }

    fn pools(&self, record: &RecordId) -> Option<Vec<ReportedPool>> {
        self.pools_of(record)
    }
}
