//! The released forms of objects, keys and diagnostics.

use std::sync::Arc;

use mcdns_core::{
    check::{Diagnostic, Finding, FindingCode, LimitedFindings, hints},
    discovery::{Inventories, Inventory, TRAFFIC_CONTROL_LABEL, WorkloadKind, WorkloadRef, imports_listed, targets},
    health::{Health, Monitor, Standing, Thresholds},
    model::{
        ClusterFact, Condition, ConditionStatus, EndpointsFact, ExtensionKind, Fact, Kind, Locality, Model,
        NamespacedName, Object, ObjectKey, ObjectRef, Observation, RecordKey, RecordKind, Restored, Touched,
        Unreadable,
    },
    traffic::{Drain, TargetRef, TrafficPolicy},
};
use proptest::prelude::*;

#[path = "../../engine/tests/generators.rs"]
#[allow(dead_code, reason = "only the objects are needed here")]
mod generators;

pub(crate) const SYSTEM: &str = "kube-federation-system";

pub(crate) fn observation(key: ObjectKey, fact: Fact) -> Observation {
    Observation { key, object: Some(Object::new(fact).into()) }
}

pub(crate) fn ready_cluster() -> ClusterFact {
    let ready = Some(Condition { status: ConditionStatus::True, since: None, reason: None });
    ClusterFact { ready, region: Some("us".into()), ..ClusterFact::default() }
}

pub(crate) fn ingress(cluster: &str, target: &str) -> Observation {
    observation(
        ObjectKey::member(&cluster.into(), Kind::Ingress, "shop", "web0"),
        Fact::LoadBalancer(targets([target])),
    )
}

fn service_record() -> RecordKey {
    RecordKey { kind: RecordKind::Service, name: NamespacedName::new("shop", "web") }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

    #[test]
    fn objects_of_every_source_survive_the_released_form(draw in generators::draw()) {
        let original = draw.observation();
        let released = Observation::from(&original);
        prop_assert_eq!(released.key.to_string(), original.key.to_string());
        prop_assert_eq!(released.key.kind_name(), original.key.kind.as_str());
        prop_assert_eq!(mcdns_model::Observation::from(&released), original);
    }
}

#[test]
fn the_store_takes_released_observations() {
    let key = ObjectKey::member(&"a".into(), Kind::EndpointSlice, "shop", "web-1");
    let slice = |service: &str| {
        observation(key.clone(), Fact::Endpoints(EndpointsFact { service: service.into(), endpoints: [].into() }))
    };
    assert!(slice("web").object.unwrap().fact.fits(key.kind));
    let mut model = Model::default();
    assert_eq!(model.apply(&slice("web")), Some(Touched::Record(service_record())));
    assert_eq!(model.apply(&slice("web")), None);
    assert!(model.contains(&key) && model.slice_moves(&slice("other")));
}

#[test]
fn keys_encode_workloads_and_families() {
    let record = service_record();
    let workload = WorkloadRef { kind: WorkloadKind::Service, name: record.name.clone() };
    let host = workload.record(Some("www.example.com"));
    assert!(host.is_discovered() && !record.is_discovered());
    assert_eq!(host.to_string(), "Service shop/web (www.example.com)");
    assert_eq!(TargetRef::to(&host).parts(), ("Service", "web", Some("www.example.com")));
    assert_eq!(ObjectRef::from(&host).name(), Some(("shop", "web")));
    assert!(Drain { records: vec!["web".into()], ..Drain::new("a".into()) }.covers(&host));
    let policy = TrafficPolicy { target_refs: vec![TargetRef::to(&workload.record(None))], ..TrafficPolicy::default() };
    assert!(policy.records(&record.name.namespace).eq([workload.record(None), record.clone()]));

    assert_eq!((&*record.endpoint_name(), record.object_key().kind.as_str()), ("service-web", "ServiceDNSRecord"));
    assert!(record.pools_key().is_companion());
    let endpoint = |family| ObjectKey::foreign(SYSTEM, &workload.endpoint_name(), family);
    assert_eq!(endpoint("externaldns.k8s.io").as_stand_in(), Some(endpoint("written")));
    assert_eq!(ObjectKey::host_addresses("lb.test"), (&mcdns_model::ObjectKey::host_addresses("lb.test")).into());
    let listed = imports_listed(&"a".into()).key.extension_kind().unwrap();
    assert_eq!((listed, listed.is_discovered()), (ExtensionKind::ImportsListed, true));
    let notice = Restored { key: record.object_key(), uid: None, created: None, restore: "nightly".into() };
    let notice = mcdns_model::Observation::from(&notice.into_observation());
    assert_eq!(ObjectKey::from(&notice.restored().unwrap().key), record.object_key());
}

#[test]
fn inventories_return_released_clusters() {
    let (mut inventories, key) = (Inventories::new(SYSTEM), ExtensionKind::KarmadaCluster.host_key("", "a"));
    let labels = [(TRAFFIC_CONTROL_LABEL.to_owned(), "true".to_owned())].into();
    let entry = observation(key.clone(), Fact::Cluster(ClusterFact { labels, ..ready_cluster() }));
    let merged = inventories.merge(vec![entry]).remove(0);
    assert_eq!((&merged.key, inventories.name_of(&key)), (&inventories.cluster_key("a"), Some("a".into())));
    let fact = inventories.entry(&key).unwrap();
    assert_eq!([fact.inventory(), Inventory::of_key(&key)], [Some(Inventory::Karmada); 2]);
    assert_eq!((fact.entry_key("a").as_ref(), fact.is_under_traffic_control()), (Some(&key), true));
    assert_eq!(Inventories::new(SYSTEM).recover(merged.key, &merged.object.unwrap()), key);

    let duplicate = ExtensionKind::ArgoCluster.host_key("argocd", "b");
    inventories.set(duplicate.clone(), Some(Arc::new(Object::new(Fact::Cluster(ready_cluster())))));
    inventories.set_server(&duplicate, "https://b.test");
    inventories.refresh();
    for name in ["a", "b"] {
        inventories.set_uid(name, "same".to_owned());
    }
    inventories.refresh();
    assert_eq!((inventories.chosen("b"), inventories.findings()[0].key()), (None, Some(&duplicate)));
}

#[test]
fn health_and_locality_read_a_released_cluster() {
    let why = Unreadable { reason: "Forbidden".into(), message: "nodes are forbidden".into() };
    let ready = ClusterFact { unreadable: [(Kind::Node, why.clone())].into(), ..ready_cluster() };
    let successor = mcdns_model::ClusterFact::from(&ready);
    assert_eq!(ClusterFact::from(&successor), ready);
    assert!(ready.unreadable_conditions().eq([("NodeUnreadable", &why)]));
    assert_eq!(Health::of(&ready), Health::Ready);
    assert_ne!(Standing::of(&ready, None, None, 60), Standing::of(&ClusterFact::default(), None, None, 60));
    assert_eq!(Locality::of(&ready, None).region.as_deref(), Some("us"));
    let [mut released, mut current] = [(); 2].map(|()| Monitor::new(Thresholds { failure: 3, success: 1 }));
    released.resume(&ready);
    current.resume_from(&successor);
    assert_eq!(format!("{released:?}"), format!("{current:?}"));
}

#[test]
fn diagnostics_name_the_refused_object() {
    let (record, mut findings) = (service_record(), LimitedFindings::default());
    let policy = ExtensionKind::TrafficPolicy.host_key("shop", "web");
    for subject in [ObjectRef::from(&record), ObjectRef::domain("shop", "web"), policy.into()] {
        findings.push(Finding::new(FindingCode::WrongObject, "is invalid").with_subject(subject));
    }
    let all: Vec<Diagnostic> = findings.finish();
    assert_eq!(all[0].refused_record().as_ref(), Some(&record));
    assert_eq!(all[1].refused_domain().as_ref(), Some(&record.name));
    assert_eq!(all[2].refused_extension(), Some((ExtensionKind::TrafficPolicy, record.name)));
    assert_eq!(hints(&"web.shop.example.com".parse().unwrap(), false, &all).len(), 3);
}
