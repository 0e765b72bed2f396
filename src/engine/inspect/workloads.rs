//! Relates the Services, Ingresses and routes in members to their records and findings.
//!
//! A record *claims* the names that it asks for. *Host* means a host name here.

use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterName, ObjectRef, RecordId, RecordKind, Requester, ResourceKind, Scope, WorkloadKind, WorkloadRef,
    discovery::SourceKind,
};

use super::Inspector;
use crate::store::Lookup;

impl Inspector<'_> {
    /// Returns the records of a workload: its record object, and those that discovery gives it.
    pub fn records_of_workload(&self, workload: &WorkloadRef) -> Vec<RecordId> {
        let kind = match workload.kind {
            WorkloadKind::Service => Some(RecordKind::Service),
            WorkloadKind::Ingress => Some(RecordKind::Ingress),
            _ => None,
        };
        let object = kind.map(|kind| RecordId::object(kind, workload.name.clone()));
        let discovered = self.facts.model().records_of(&RecordId::of_workload(workload, None));
        object.into_iter().chain(discovered).filter(|key| self.layer.records().contains_key(key)).collect()
    }

    /// Returns the names that a record claims, except region and availability-zone names. Another record may own them.
    pub fn claimed_names(&self, key: &RecordId) -> Vec<OwnerName> {
        let Some(state) = self.layer.records().get(key) else { return Vec::new() };
        let is_level = |name: &OwnerName| {
            !state.globals.contains(name)
                && self.layer.context().globals_above(name).iter().any(|one| state.globals.contains(one))
        };
        state.claims.iter().map(|claim| claim.name.clone()).filter(|name| !is_level(name)).collect()
    }

    /// Whether the user clearly wanted mcdns to publish a host that gets no DNS name. That is the case if the host is
    /// in `mcdns.io/hostname`, or if it is the first host of a labelled Ingress none of whose hosts gets a name.
    pub(super) fn is_requested_host(&self, key: &RecordId) -> bool {
        let all = &self.facts.model().discovered;
        if !all.get(key).is_some_and(|one| one.exports().any(|one| one.export.source == SourceKind::Labels)) {
            return false;
        }
        if key.workload_kind() == WorkloadKind::Service {
            return true;
        }
        let is_sibling = |other: &&RecordId| other.workload() == key.workload();
        let is_first = !all.range(..key).next_back().is_some_and(|(other, _)| is_sibling(&other));
        let mut siblings = all.range(key..).map(|(other, _)| other).take_while(is_sibling);
        is_first && siblings.all(|other| self.claimed_names(other).is_empty())
    }

    /// Returns the clusters in which a record has selected its Service, Ingress or route.
    pub fn selected_clusters(&self, key: &RecordId) -> Vec<ClusterName> {
        if let Some(discovered) = self.facts.model().discovered.get(key) {
            return discovered.clusters.keys().cloned().collect();
        }
        let Some(workload) = self.layer.model().workload(key) else { return Vec::new() };
        workload
            .clusters()
            .into_iter()
            .filter(|one| matches!(workload.export_in(one), Lookup::Found(_)))
            .cloned()
            .collect()
    }

    /// Returns the workload that the subject of a finding belongs to, and the clusters that the finding concerns.
    pub fn workload_of(&self, subject: &ObjectRef) -> Option<(WorkloadRef, Vec<ClusterName>)> {
        let record = match subject {
            ObjectRef::Object(key) if let Scope::Member(cluster) = &key.scope => {
                let kind = match key.kind {
                    ResourceKind::ServiceExport | ResourceKind::FlomeshExport => WorkloadKind::Service,
                    kind => WorkloadKind::parse(kind.as_str())?,
                };
                return Some((WorkloadRef { kind, name: key.namespaced_name() }, vec![cluster.clone()]));
            }
            other => other.record()?,
        };
        let kind = match record.requester {
            Requester::Object(RecordKind::Service) => WorkloadKind::Service,
            Requester::Object(RecordKind::Ingress) => WorkloadKind::Ingress,
            Requester::Workload { .. } => record.workload()?.kind,
        };
        Some((WorkloadRef { kind, name: record.name.clone() }, self.selected_clusters(&record)))
    }
}
