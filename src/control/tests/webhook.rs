//! The DNSEndpoints that store records from the external-dns webhook. Only the leader writes them.

use mcdns_control::{Leadership, writer::KeptEndpoints};
use mcdns_crds::EndpointItem;
use serde_json::json;
use support::api_server::{ApiServer, Fault};
use tokio::sync::watch;

use crate::fixture::{api_server, leader};

const PATH: &str = "/apis/multiclusterdns.kubefed.io/v1alpha1/namespaces/fed/dnsendpoints";

fn item(owner: &str, target: &str) -> EndpointItem {
    EndpointItem {
        dns_name: owner.to_owned(),
        record_type: "A".to_owned(),
        targets: vec![target.to_owned()],
        record_ttl: 60,
        ..EndpointItem::default()
    }
}

fn store(server: &ApiServer, leadership: Leadership) -> (watch::Sender<Leadership>, KeptEndpoints) {
    let (sender, receiver) = watch::channel(leadership);
    (sender, KeptEndpoints::new(server.client(), receiver, "fed"))
}

#[tokio::test]
async fn objects_are_created_updated_and_deleted() {
    let server = api_server();
    let (_leads, store) = store(&server, leader());
    assert_eq!(store.not_here(), None);
    let object = |target: &str| vec![("webhook-a".to_owned(), vec![item("a.example.net", target)])];
    let done = (vec!["webhook-a".to_owned()], None);
    assert_eq!(store.reconcile(object("192.0.2.1")).await, done);
    let stored = server.get(&format!("{PATH}/webhook-a")).expect("it exists");
    assert_eq!(stored["metadata"]["labels"]["mcdns.io/webhook"], "true");
    assert_eq!(stored["spec"]["endpoints"][0]["targets"], json!(["192.0.2.1"]));
    assert_eq!(store.reconcile(object("192.0.2.2")).await, done);
    let stored = server.get(&format!("{PATH}/webhook-a")).expect("it exists");
    assert_eq!(stored["spec"]["endpoints"][0]["targets"], json!(["192.0.2.2"]));
    let nothing = || vec![("webhook-a".to_owned(), Vec::new())];
    assert_eq!(store.reconcile(nothing()).await, done);
    assert_eq!(server.get(&format!("{PATH}/webhook-a")), None);
    assert_eq!(store.reconcile(nothing()).await, done, "deletion is idempotent");
}

#[tokio::test]
async fn a_follower_writes_nothing_and_names_the_leader() {
    let server = api_server();
    let (leads, store) = store(&server, Leadership::Follower { holder: Some("replica-2".to_owned()) });
    assert_eq!(store.not_here().as_deref(), Some("this replica does not hold the lease; replica-2 does"));
    let object = vec![("webhook-a".to_owned(), vec![item("a.example.net", "192.0.2.1")])];
    let (done, error) = store.reconcile(object.clone()).await;
    assert!(done.is_empty() && error.is_some_and(|why| why.contains("does not hold the lease")));
    assert!(server.writes_to("").is_empty());
    let _ = leads.send(leader());
    assert_eq!(store.reconcile(object).await.1, None);
}

#[tokio::test]
async fn one_object_that_fails_leaves_the_others_written() {
    let server = api_server();
    let (_leads, store) = store(&server, leader());
    server.fail_times("webhook-b", Fault::Response(422, json!({"message": "no"})), 1);
    let names = ["webhook-a", "webhook-b", "webhook-c"];
    let objects = names.map(|name| (name.to_owned(), vec![item("a.example.net", "192.0.2.1")])).to_vec();
    let (mut done, error) = store.reconcile(objects.clone()).await;
    done.sort();
    assert_eq!(done, ["webhook-a", "webhook-c"]);
    assert!(error.is_some_and(|why| why.starts_with("DNSEndpoint webhook-b: ")));
    assert_eq!(store.reconcile(objects).await.1, None, "a retry succeeds");
}
