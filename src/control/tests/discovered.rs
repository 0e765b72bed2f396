//! Tests the DNSEndpoints that the writer keeps in the system namespace: those of discovered workloads, and of records
//! that only another site has. `unsettled` means that the desired targets may be incomplete.

use std::{sync::Arc, time::Duration};

use mcdns_control::{Urgency, WriterOptions, desired::DiscoveredEndpoints};
use mcdns_crds::{DnsEndpoint, EndpointItem, Metadata};
use mcdns_model::{NamespacedName, RecordId, WorkloadKind, WorkloadRef};
use serde_json::json;

use crate::fixture::{ALL, FakeDesired, Fixture, api_server, key, leader};

const OWN: &str = "multiclusterdns.kubefed.io";
const OTHER: &str = "externaldns.k8s.io";

fn workload(name: &str) -> WorkloadRef {
    WorkloadRef { kind: WorkloadKind::HttpRoute, name: NamespacedName::new("shop", name) }
}

fn path(group: &str, namespace: &str, name: &str) -> String {
    format!("/apis/{group}/v1alpha1/namespaces/{namespace}/dnsendpoints/mcdns.httproute.shop.{name}")
}

fn wanted(name: &str, target: &str, unsettled: bool) -> DiscoveredEndpoints {
    let item = EndpointItem { targets: vec![target.to_owned()], ..EndpointItem::default() };
    let endpoint = DnsEndpoint::new(Metadata::named("fed", workload(name).endpoint_name()), vec![item]);
    DiscoveredEndpoints::Wanted { endpoints: vec![endpoint], unsettled }
}

fn set(wanted: &FakeDesired, name: &str, endpoints: DiscoveredEndpoints) {
    wanted.discovered.lock().expect("no panic").insert(workload(name).endpoint_name(), endpoints);
}

#[tokio::test(start_paused = true)]
async fn a_workload_gets_a_dnsendpoint_and_nothing_else() {
    let (fixture, path) = (Fixture::new(), path(OWN, "fed", "web"));
    let target = async |endpoints| {
        set(&fixture.wanted, "web", endpoints);
        fixture.writer.queue_records(
            [Some("a.example"), None].map(|host| RecordId::of_workload(&workload("web"), host)),
            Urgency::Answers,
        );
        fixture.idle(Duration::from_secs(1)).await;
        fixture.server.get(&path).map(|object| object["spec"]["endpoints"][0]["targets"][0].clone())
    };
    assert_eq!(target(wanted("web", "192.0.2.1", false)).await, Some(json!("192.0.2.1")));
    assert_eq!(target(wanted("web", "192.0.2.2", true)).await, Some(json!("192.0.2.1")), "unsettled");
    assert_eq!(target(DiscoveredEndpoints::Unknown).await, Some(json!("192.0.2.1")));
    assert_eq!(target(wanted("web", "192.0.2.2", false)).await, Some(json!("192.0.2.2")));
    assert_eq!(target(DiscoveredEndpoints::Unread).await, None, "this process saw its deletion");
    assert!(fixture.server.log().iter().all(|request| request.path == path));
}

#[tokio::test(start_paused = true)]
async fn owned_leftovers_are_deleted_once_every_member_is_read() {
    let (server, desired) = (api_server(), Arc::<FakeDesired>::default());
    let others = [(path(OWN, "fed", "manual"), "kubectl"), (path(OWN, "other-installation", "web"), "mcdns")];
    let owned = [path(OWN, "fed", "web"), path(OTHER, "fed", "web")].map(|path| (path, "mcdns"));
    for (path, manager) in others.iter().chain(&owned) {
        let fields = json!([{"manager": manager, "fieldsV1": {"f:spec": {}}}]);
        let metadata = json!({"namespace": path.split('/').nth(5), "managedFields": fields});
        server.put_at(path, json!({"metadata": metadata, "spec": {"endpoints": []}}));
    }
    set(&desired, "web", DiscoveredEndpoints::Unread);
    let options = WriterOptions { endpoint_groups: vec![OWN.to_owned()], ..WriterOptions::new("fed") };
    let fixture = Fixture::on(server, options, desired, leader());
    fixture.writer.stands_complete(&ALL);
    let remaining = async || {
        fixture.idle(Duration::from_mins(5)).await;
        others.iter().chain(&owned).map(|(path, _)| fixture.server.get(path).is_some()).collect::<Vec<_>>()
    };
    assert_eq!(remaining().await, [true; 4]);
    set(&fixture.wanted, "web", DiscoveredEndpoints::Gone);
    assert_eq!(remaining().await, [true, true, false, false]);
}

#[tokio::test(start_paused = true)]
async fn a_remote_record_owns_a_dnsendpoint_only_with_the_label() {
    const NAME: &str = "mcdns.servicednsrecord.shop.web";
    let path = format!("/apis/{OWN}/v1alpha1/namespaces/fed/dnsendpoints/{NAME}");
    for (labels, is_owned) in [(json!({}), false), (json!({"mcdns.io/remote-record": "true"}), true)] {
        let (server, desired) = (api_server(), Arc::<FakeDesired>::default());
        let fields = json!([{"manager": "kubectl", "fieldsV1": {"f:spec": {}}}]);
        let metadata = json!({"namespace": "fed", "labels": labels, "managedFields": fields});
        server.put_at(&path, json!({"metadata": metadata, "spec": {"endpoints": []}}));
        let before = server.get(&path);
        let endpoints = vec![DnsEndpoint::new(Metadata::named("fed", NAME), vec![EndpointItem::default()])];
        let endpoints = DiscoveredEndpoints::Wanted { endpoints, unsettled: false };
        desired.discovered.lock().expect("no panic").insert(NAME.to_owned(), endpoints);
        let fixture = Fixture::on(server, WriterOptions::new("fed"), desired, leader());
        fixture.writer.stands_complete(&ALL);
        let reconciled = async || {
            fixture.writer.queue_records([key("web")], Urgency::Answers);
            fixture.idle(Duration::from_mins(1)).await;
            fixture.server.get(&path)
        };
        let after = reconciled().await;
        assert_eq!(after != before, is_owned);
        assert_eq!(after.expect("an object")["metadata"]["labels"], labels);
        fixture.wanted.discovered.lock().expect("no panic").clear();
        assert_eq!(reconciled().await.is_none(), is_owned);
    }
}
