//! Statuses of records as facts: the contents of the members, as last seen by the replica that writes.
//!
//! They are the only source of a server that sees only the host. For other servers they stand in for a member that
//! cannot be read and was not known before: otherwise a new replica would drop the last known addresses, which the other
//! replicas keep, and would also remove them from the host.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_api::ClusterDns;
use mcdns_model::{
    ClusterName, Endpoint, EndpointsFact, LoadBalancerItem, Object, ObjectKey, Observation, Resource, ResourceKind,
    traffic::ReportedPool,
};
use serde::Deserialize;

use crate::objects::reported_pools;

/// Most endpoints that stand in for one count in a status, which anyone with the right to write it may have set.
const MAX_ENDPOINTS: u32 = 10_000;

/// The region and availability zones of a cluster, from a record status.
pub(super) type ClusterLocation = (Option<Arc<str>>, Vec<Arc<str>>);

/// The status of a record as a fact, and the locations of clusters that it contains.
pub(super) type Status = (ObjectKey, Arc<Object>, Vec<(ClusterName, ClusterLocation)>);

/// A member object derived from a record status.
pub(super) type StatusObject = (ClusterName, ObjectKey, Arc<Object>);

/// The key under which the status of a record is a fact; `None` if the object is not a record.
pub(super) fn key_of(record: &ObjectKey) -> Option<ObjectKey> {
    let kind = match record.kind {
        ResourceKind::ServiceRecord => ResourceKind::ServiceStatus,
        ResourceKind::IngressRecord => ResourceKind::IngressStatus,
        _ => return None,
    };
    Some(ObjectKey { kind, ..record.clone() })
}

/// Returns the objects in members that the status of a record follows from. `text` is the record as JSON.
pub fn member_objects(text: &str, record: &ObjectKey) -> Vec<Observation> {
    held(text, record).into_iter().map(|(_, key, object)| Observation { key, object: Some(object) }).collect()
}

/// The objects in clusters from which the status of a record follows: an Ingress, or a Service with ready endpoints.
/// `status.pools` adds the clusters that get no traffic at the moment, and the numbers of ready endpoints.
pub(super) fn held(text: &str, record: &ObjectKey) -> Vec<StatusObject> {
    let Some((_, status, _)) = read(text, record) else { return Vec::new() };
    let Resource::ServiceStatus(entries) = &status.resource else { return Vec::new() };
    let entries = entries.iter().cloned().map(|(cluster, items)| ReportedPool { cluster, items, ..Default::default() });
    let pools = entries.chain(reported_pools(text)).filter(|pool| !pool.items.is_empty());
    let pools: BTreeMap<ClusterName, ReportedPool> = pools.map(|pool| (pool.cluster.clone(), pool)).collect();
    let mut held = Vec::new();
    for ReportedPool { cluster, items, ready_endpoints } in pools.into_values() {
        let key = |kind, name: &str| ObjectKey::member(&cluster, kind, &record.namespace, name);
        let endpoints = |service: Arc<str>, ready: u32| {
            let endpoints = (0..ready.min(MAX_ENDPOINTS)).map(|_| Endpoint { address: None, ready: true }).collect();
            (key(ResourceKind::Endpoints, &service), Resource::Endpoints(EndpointsFact { service, endpoints }))
        };
        let mut facts = Vec::new();
        if record.kind == ResourceKind::IngressRecord {
            facts.push((key(ResourceKind::Ingress, &record.name), Resource::LoadBalancer(items)));
            let mut backends = BTreeMap::new();
            for (host, ready) in ready_endpoints.by_host {
                // No real Service has a slash in its name.
                let service: Arc<str> = format!("{}/{host}", record.name).into();
                facts.push(endpoints(service.clone(), ready));
                backends.insert(host, vec![service]);
            }
            if !backends.is_empty() {
                facts.push((key(ResourceKind::IngressBackends, &record.name), Resource::IngressBackends(backends)));
            }
        } else {
            facts.push((key(ResourceKind::Service, &record.name), Resource::LoadBalancer(items)));
            facts.push(endpoints(record.name.clone(), ready_endpoints.total.unwrap_or(1)));
        }
        held.extend(facts.into_iter().map(|(key, fact)| (cluster.clone(), key, Arc::new(Object::new(fact)))));
    }
    held
}

/// The status of a record, and the locations of clusters that it contains; `None` if the object is not a record.
pub(super) fn read(text: &str, record: &ObjectKey) -> Option<Status> {
    #[derive(Deserialize)]
    struct Record {
        status: Option<RecordStatus>,
    }
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct RecordStatus {
        dns: Option<Vec<ClusterDns>>,
    }
    let key = key_of(record)?;
    // A status of another shape is ignored.
    let status = serde_json::from_str::<Record>(text).ok().and_then(|record| record.status).unwrap_or_default();
    let some = |text: String| (!text.is_empty()).then(|| Arc::from(text));
    let (mut entries, mut places) = (Vec::new(), Vec::new());
    for entry in status.dns.unwrap_or_default() {
        let cluster: ClusterName = entry.cluster.into();
        let items = entry.load_balancer.ingress.into_iter();
        let items = items.map(|item| LoadBalancerItem { ip: some(item.ip), hostname: some(item.hostname) });
        entries.push((Arc::clone(&cluster), items.collect()));
        let zones = entry.availability_zones.into_iter().map(Arc::from).collect();
        places.push((cluster, (some(entry.region), zones)));
    }
    Some((key, Arc::new(Object::new(Resource::ServiceStatus(entries))), places))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_of_a_record_becomes_what_each_cluster_has() {
        let text = r#"{"status": {"dns": [{"cluster": "us", "loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]},
            "region": "us", "zones": ["us1"]}, {"cluster": "eu", "loadBalancer": {}}]}}"#;
        let record = ObjectKey::host(ResourceKind::IngressRecord, "shop", "web");
        let (key, object, places) = read(text, &record).expect("a record");
        assert_eq!(key, ObjectKey::host(ResourceKind::IngressStatus, "shop", "web"));
        let item = LoadBalancerItem { ip: Some("192.0.2.1".into()), hostname: None };
        assert_eq!(object.resource, Resource::ServiceStatus(vec![("us".into(), vec![item]), ("eu".into(), vec![])]));
        assert_eq!(places[0], ("us".into(), (Some("us".into()), vec!["us1".into()])));
        assert!(read(text, &ObjectKey::host(ResourceKind::Domain, "shop", "web")).is_none());
    }
}
