//! Tests that the wrappers in `compat` convert to and from the released types. The other tests cover the behaviour
//! behind the wrappers, with the types that the program uses.

use std::{fs, sync::Arc, time::Duration};

use mcdns_model::{
    Object, ObjectKey, Observation, Routing, Scope,
    compat::{Extension, ExtensionKind, Fact, Kind, unpack_endpoints},
    health::Health,
    traffic::Drain,
};
use mcdns_sources::{
    directory::{Directory, Options},
    objects::{Context, Format, RESOURCES, managed_selector, read, read_listed},
};
use serde_json::{Value, json};
use tokio::{sync::mpsc, time::timeout};

use crate::harness::{Federation, SYSTEM};

const DNS: &str = "multiclusterdns.kubefed.io/v1alpha1";
const TIMEOUT: Duration = Duration::from_secs(30);

fn object(api_version: &str, kind: &str, name: &str, spec: &Value) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "namespace": "shop"}, "spec": spec})
}

fn policy(name: &str, targets: &Value) -> Value {
    object("mcdns.io/v1alpha1", "TrafficPolicy", name, &json!({"targetRefs": targets}))
}

/// Returns a DNSEndpoint, a valid TrafficPolicy and an invalid one. The program sorts the DNSEndpoint first, and the
/// released keys sort it last.
fn objects() -> [Value; 3] {
    let endpoint = json!({"dnsName": "a.example", "recordType": "A", "targets": ["192.0.2.1"], "setIdentifier": "blue",
        "providerSpecific": [{"name": "aws/weight", "value": "0"}]});
    [
        object(DNS, "DNSEndpoint", "mail", &json!({"endpoints": [endpoint]})),
        policy("api", &json!([{"kind": "ServiceDNSRecord", "name": "web"}])),
        policy("invalid", &json!([])),
    ]
}

/// Returns [`objects`] and an object of an unsupported kind, as the text of a file.
fn manifest() -> String {
    objects().map(|object| format!("{object}\n")).concat() + r#"{"apiVersion": "apps/v1", "kind": "Deployment"}"#
}

fn policy_key(name: &str) -> ObjectKey {
    ExtensionKind::TrafficPolicy.host_key("shop", name)
}

fn endpoint_key(name: &str) -> ObjectKey {
    ObjectKey::host(Kind::ForeignRrsets, "shop", name)
}

/// Returns a saved DNSEndpoint that no longer exists.
fn saved() -> [(ObjectKey, Arc<Object>); 1] {
    [(endpoint_key("old"), Arc::new(Object::new(Fact::ForeignRrsets(Vec::new()))))]
}

/// Asserts that a first batch has the valid [`objects`] and the deletion of [`saved`], in the order of released keys.
#[track_caller]
fn assert_first_changes(observations: &[Observation]) {
    let in_shop =
        observations.iter().filter(|one| &*one.key.namespace == "shop" && one.key.kind == Kind::ForeignRrsets);
    let changes: Vec<_> = in_shop.map(|one| (one.key.clone(), one.object.is_some())).collect();
    assert_eq!(changes, [(policy_key("api"), true), (endpoint_key("mail"), true), (endpoint_key("old"), false)]);
}

#[tokio::test(start_paused = true)]
async fn watches_adopt_and_report_released_objects() {
    let federation = Federation::new(&["us"]);
    for object in objects() {
        federation.host.put(object);
    }
    federation.host.put(object(DNS, "ServiceDNSRecord", "web", &json!({"domainRef": "example"})));
    let mut kubernetes = federation.kubernetes();
    kubernetes.adopt(saved());
    let (sender, mut batches) = mpsc::channel(1);
    let handle = kubernetes.spawn(sender);
    let mut next = async || timeout(TIMEOUT, batches.recv()).await.expect("a batch in time").expect("the watches run");

    let batch = next().await;
    assert_first_changes(&batch.observations);
    assert!(batch.first && batch.progress.host && batch.word.heard.contains("us"), "{batch:?}");
    assert!(batch.standings.iter().any(|change| change.key.name == "web"), "{batch:?}");
    assert!(matches!(&batch.verdicts[..], [(name, Some(_))] if &**name == "us"), "{batch:?}");
    let us = batch.observations.iter().find(|one| one.key == ObjectKey::host(Kind::Cluster, SYSTEM, "us"));
    let us = &us.and_then(|one| one.object.as_ref()).expect("the cluster").fact;
    assert!(matches!(us, Fact::Cluster(cluster) if Health::of(cluster) == Health::Ready), "{us:?}");

    federation.host.delete("kubefedclusters", SYSTEM, "us");
    while !next().await.word.left.contains("us") {}
    let diagnostics = handle.diagnostics();
    assert!(diagnostics.iter().any(|one| one.key() == Some(&policy_key("invalid"))), "{diagnostics:?}");
}

#[tokio::test]
async fn a_directory_adopts_and_reports_released_objects() {
    let root = tempfile::tempdir().expect("a directory");
    fs::create_dir(root.path().join("host")).expect("a directory");
    fs::write(root.path().join("host/a.json"), manifest()).expect("a file");
    assert!(Directory::open(root.path(), Options::default()).expect("a directory").1.complete);
    let mut directory = Directory::new(root.path(), Options::default());
    directory.adopt(saved());
    let batch = directory.scan().expect("a scan");
    assert_first_changes(&batch.observations);
    assert_eq!((batch.ignored["apps/v1/Deployment"], batch.complete, batch.lost), (1, true, false));
    let [diagnostic] = &directory.diagnostics()[..] else { panic!("{batch:?}") };
    assert_eq!(batch.findings, std::slice::from_ref(&diagnostic.finding));
    assert_eq!(diagnostic.subject.as_ref().expect("a subject").name(), Some(("shop", "invalid")));

    fs::remove_dir_all(root.path().join("host")).expect("a directory");
    let (sender, mut batches) = mpsc::channel(1);
    let _follower = directory.watch(sender).expect("a thread");
    let batch = timeout(TIMEOUT, batches.recv()).await.expect("a batch in time").expect("the follower runs");
    assert_eq!((batch.complete, batch.lost), (false, true));
}

#[test]
fn a_text_is_read_into_released_objects() {
    let context = Context { file: &"f".into(), scope: &Scope::Host, selector: &managed_selector() };
    let read = |text: &str| read(text.as_bytes(), Format::Json, &context);
    let content = read(&manifest()).expect("good syntax");
    let [(first, policy), (second, endpoint)] = &content.objects[..] else { panic!("{content:#?}") };
    assert_eq!((first, second), (&policy_key("api"), &endpoint_key("mail")));
    assert!(matches!(Extension::from_fact(&policy.fact), Some(Extension::TrafficPolicy(_))), "{policy:?}");
    let Fact::ForeignRrsets(packed) = &endpoint.fact else { panic!("{endpoint:?}") };
    let blue = Routing { set_identifier: "blue".into(), properties: [("aws/weight".into(), "0".into())].into() };
    assert_eq!(unpack_endpoints(packed).map(|(_, routing)| routing).collect::<Vec<_>>(), [blue]);
    assert_eq!(content.wrong, [policy_key("invalid")].into());
    assert_eq!((content.findings.len(), content.ignored["apps/v1/Deployment"], content.has_nameless), (1, 1, false));

    assert!(read(&object(DNS, "DNSEndpoint", "No_Name", &json!({})).to_string()).expect("good syntax").has_nameless);
    assert!(read("").expect("good syntax").objects.is_empty());
    assert_eq!(read(r#"{"kind": }"#).expect_err("bad syntax").column, 10);
}

#[test]
fn a_listed_object_is_read_into_released_objects() {
    let row = RESOURCES.iter().find(|row| row.kind_name() == "Drain").expect("a row");
    let mut drain = object("mcdns.io/v1alpha1", "Drain", "web", &json!({}));
    drain["status"] = json!({"lastValid": {"generation": 1, "spec": {"cluster": "a"}}});
    let (observations, diagnostics) = read_listed(&drain.to_string(), row).expect("an object");
    let fact = &observations[0].object.as_ref().expect("a Drain").fact;
    assert_eq!(Extension::from_fact(fact), Some(Extension::Drain(Arc::new(Drain::new("a".into())))));
    assert_eq!(diagnostics[0].key(), Some(&ExtensionKind::Drain.host_key("shop", "web")));
}
