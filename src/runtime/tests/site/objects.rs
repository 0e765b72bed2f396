//! The objects and names that the simulations have in common.

use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterFact, Condition, ConditionStatus, LoadBalancerItem, NamespacedName, ObjectKey, Observation, RecordId,
    Resource, ResourceKind, Timestamp, WorkloadKind, WorkloadRef,
    discovery::{SYSTEM_NAMESPACE, ServiceFact, ServiceType, SliceFact},
};

pub(crate) fn apex() -> OwnerName {
    support::federation::APEX.parse().unwrap()
}

/// The global name of a Service in the namespace `shop`.
pub(crate) fn global_name(service: &str) -> OwnerName {
    OwnerName::parse(&format!("{service}.shop.galactic.svc.example.com")).unwrap()
}

pub(crate) fn workload(namespace: &str, service: &str) -> RecordId {
    let name = NamespacedName::new(namespace, service);
    RecordId::of_workload(&WorkloadRef { kind: WorkloadKind::Service, name }, None)
}

pub(crate) fn system(kind: ResourceKind, name: &str) -> ObjectKey {
    ObjectKey::host(kind, SYSTEM_NAMESPACE, name)
}

pub(crate) fn domain() -> Observation {
    builders::domain("galactic", support::federation::APEX)
}

pub(crate) fn ready_cluster() -> ClusterFact {
    let ready = Some(Condition { status: ConditionStatus::True, since: Some(Timestamp(0)), reason: None });
    ClusterFact { ready, ..ClusterFact::default() }
}

/// A labelled Service, and its slice with one ready endpoint.
pub(crate) fn service(cluster: &str, namespace: &str, name: &str, targets: Vec<LoadBalancerItem>) -> Vec<Observation> {
    let key = |kind| ObjectKey::member(&cluster.into(), kind, namespace, name);
    let kind = ServiceType::LoadBalancer;
    let service = ServiceFact { is_labelled: true, kind, load_balancer: targets, ..ServiceFact::default() };
    let slice = SliceFact { service: name.into(), ready: 1, total: 1, ..SliceFact::default() };
    vec![
        Observation::new(key(ResourceKind::DiscoveredService), Resource::Service(service.into())),
        Observation::new(key(ResourceKind::DiscoveredSlice), Resource::Slice(slice.into())),
    ]
}

pub(crate) fn deleted(observations: Vec<Observation>) -> Vec<Observation> {
    observations.into_iter().map(|observation| Observation { object: None, ..observation }).collect()
}
