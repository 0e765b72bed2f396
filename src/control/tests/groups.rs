//! DNSEndpoints when the API groups that they are written in change.

use std::time::Duration;

use mcdns_control::WriterOptions;
use serde_json::json;
use support::api_server::{ApiServer, Fault};

use crate::fixture::{ALL, Fixture, api_server, endpoint_path, leader};

const OTHER: &str = "/apis/externaldns.k8s.io/v1alpha1/namespaces/shop/dnsendpoints";

/// Creates a record's DNSEndpoint in the group of external-dns, with this field manager.
fn put(server: &ApiServer, name: &str, manager: &str) {
    let owner = json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "ServiceDNSRecord", "name": name,
        "uid": "record"});
    let metadata = json!({"namespace": "shop", "ownerReferences": [owner],
        "managedFields": [{"manager": manager, "fieldsV1": {"f:spec": {}}}]});
    server.put_at(&format!("{OTHER}/service-{name}"), json!({"metadata": metadata, "spec": {"endpoints": []}}));
}

/// A leader that writes only in KubeFed's group.
fn fixture(server: ApiServer) -> Fixture {
    let mut options = WriterOptions::new("fed");
    options.endpoint_groups = vec!["multiclusterdns.kubefed.io".to_owned()];
    let fixture = Fixture::on(server, options, std::sync::Arc::default(), leader());
    fixture.writer.stands_complete(&ALL);
    fixture
}

#[tokio::test(start_paused = true)]
async fn only_owned_objects_are_deleted_from_an_unused_group() {
    let server = api_server();
    for name in ["web", "api", "gone"] {
        put(&server, name, "mcdns");
    }
    put(&server, "foreign", "hyperfed");
    let fixture = fixture(server);
    fixture.want("foreign", "192.0.2.1", false);
    fixture.want("web", "192.0.2.1", false);
    fixture.want("api", "192.0.2.1", false);
    fixture.until_event("OrphanRemoved").await;
    fixture.idle(Duration::from_mins(5)).await;
    let left: Vec<String> = fixture.server.objects().into_keys().filter(|path| path.starts_with(OTHER)).collect();
    assert_eq!(left, [format!("{OTHER}/service-foreign")]);
    assert!(fixture.server.get(&endpoint_path("web")).is_some() && fixture.server.get(&endpoint_path("api")).is_some());
    let first = |path: &str| {
        let writes = fixture.server.writes_to("/dnsendpoints/service-web");
        writes.iter().position(|one| one.path == path).expect("a write")
    };
    assert!(
        first(&endpoint_path("web")) < first(&format!("{OTHER}/service-web")),
        "created before the old object is deleted"
    );
}

#[tokio::test(start_paused = true)]
async fn an_object_is_kept_until_it_is_written_in_the_new_group() {
    let server = api_server();
    put(&server, "web", "mcdns");
    let invalid = json!({"kind": "Status", "code": 422, "reason": "Invalid", "message": "not so"});
    server.fail_times(
        "multiclusterdns.kubefed.io/v1alpha1/namespaces/shop/dnsendpoints/",
        Fault::Response(422, invalid),
        5,
    );
    let fixture = fixture(server);
    fixture.want("web", "192.0.2.1", false);
    fixture.idle(Duration::from_mins(3)).await;
    assert!(fixture.server.get(&format!("{OTHER}/service-web")).is_some());
    fixture.until_written("web", "192.0.2.1").await;
    let gone = |server: &ApiServer| server.get(&format!("{OTHER}/service-web")).is_none();
    fixture.server.until("it is deleted", gone).await;
}

#[tokio::test(start_paused = true)]
async fn an_object_is_kept_if_the_new_group_is_unknown() {
    let server = api_server();
    put(&server, "web", "mcdns");
    let fixture = fixture(server);
    fixture.want_in("web", "externaldns.k8s.oi");
    fixture.idle(Duration::from_mins(10)).await;
    assert!(fixture.server.get(&format!("{OTHER}/service-web")).is_some());
}

#[tokio::test(start_paused = true)]
async fn a_forbidden_or_missing_group_blocks_nothing() {
    for (code, details) in [(403, json!({"name": ""})), (404, json!({}))] {
        let server = api_server();
        let message = "dnsendpoints.externaldns.k8s.io is forbidden: User \"x\" cannot list resource \"dnsendpoints\" in \
                       API group \"externaldns.k8s.io\" at the cluster scope";
        let refusal = json!({"kind": "Status", "code": code, "message": message, "details": details});
        server.fail("/apis/externaldns.k8s.io", Fault::Response(code, refusal));
        let fixture = fixture(server);
        fixture.want("web", "192.0.2.1", false);
        fixture.until_written("web", "192.0.2.1").await;
        fixture.idle(Duration::from_mins(10)).await;
        let requests = fixture.server.log().iter().filter(|one| one.path.contains("externaldns")).count();
        assert!((1..=3).contains(&requests), "{requests} requests");
    }
}

fn without_groups(server: ApiServer) -> Fixture {
    let options = WriterOptions { endpoint_groups: Vec::new(), ..WriterOptions::new("fed") };
    let fixture = Fixture::on(server, options, std::sync::Arc::default(), leader());
    fixture.writer.stands_complete(&ALL[..3]);
    fixture
}

#[tokio::test(start_paused = true)]
async fn without_groups_existing_objects_are_updated_but_none_is_created() {
    let before = Fixture::new();
    before.want("web", "192.0.2.1", false);
    before.until_written("web", "192.0.2.1").await;
    before.writer.stop().await;
    put(&before.server, "foreign", "hyperfed");
    before.server.take_log();

    let fixture = without_groups(before.server.clone());
    fixture.want_in("foreign", "externaldns.k8s.io");
    fixture.want("new", "192.0.2.2", false);
    fixture.want("web", "192.0.2.2", false);
    fixture.idle(Duration::from_hours(1)).await;
    fixture.until_written("web", "192.0.2.2").await;
    fixture.server.delete_at(&endpoint_path("web"));
    fixture.idle(Duration::from_hours(1)).await;
    assert_eq!(fixture.server.writes_to("/dnsendpoints/").len(), 1);
    assert_eq!(fixture.server.writes_to("/new/status").len(), 1);
}

#[tokio::test(start_paused = true)]
async fn without_groups_objects_in_an_unwatched_group_are_updated() {
    let server = api_server();
    put(&server, "web", "mcdns");
    let wanted = Fixture::new();
    wanted.want_in("web", "externaldns.k8s.io");
    let (_leadership, receiver) = tokio::sync::watch::channel(leader());
    let recorder = mcdns_control::recorder(server.client(), "replica", receiver.clone());
    let options = WriterOptions { endpoint_groups: Vec::new(), ..WriterOptions::new("fed") };
    let _writer = mcdns_control::writer::start(server.client(), options, wanted.wanted.clone(), receiver, recorder);
    wanted.idle(Duration::from_mins(10)).await;
    let (writes, object) = (server.writes_to(OTHER), server.get(&format!("{OTHER}/service-web")).expect("it stays"));
    assert_eq!(object["spec"]["endpoints"][0]["targets"], json!(["192.0.2.1"]));
    assert_eq!((writes.len(), &writes[0].body["metadata"]["uid"]), (1, &object["metadata"]["uid"]));
}
