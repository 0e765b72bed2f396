//! Tests that a cluster is listed again after an outage, because it may have been restored from a backup.

use std::time::Duration;

use mcdns_crds::StandingKind;
use mcdns_model::{ClusterName, ObjectKey, ResourceKind};
use rstest::rstest;
use serde_json::{Value, json};
use support::api_server::{ApiServer, Fault};

use crate::harness::{Federation, Observer, service};

fn key(name: &str) -> ObjectKey {
    ObjectKey::member(&ClusterName::from("us"), ResourceKind::Service, "shop", name)
}

fn record(name: &str) -> Value {
    json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "ServiceDNSRecord",
        "metadata": {"name": name, "namespace": "shop"}, "spec": {"domainRef": "example"}})
}

/// Raises the server's resource version, without an event for the kinds that a test checks.
fn advance(server: &ApiServer, kind: &str, writes: u32) {
    for number in 0..writes {
        let labels = json!({"write": number.to_string()});
        server.put(json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "filler", "labels": labels}}));
    }
}

/// Starts another history that begins with `change`, and whose resource version passes that of the old history.
fn restore(server: &ApiServer, filler: &str, change: impl FnOnce()) {
    server.reset_versions();
    change();
    advance(server, filler, 100);
}

async fn until_requests(server: &ApiServer, part: &str, more: u64) {
    let wanted = server.requests(part) + more;
    server.until("more requests", |server| server.requests(part) >= wanted).await;
}

/// Observes the member `us`, whose Service `web` has changed and whose Service `lost` was created after the backup.
async fn observe_member() -> (ApiServer, Observer) {
    let federation = Federation::new(&["us"]);
    let member = federation.member("us");
    advance(&member, "Node", 20);
    member.put(service("web", "192.0.2.2"));
    member.put(service("lost", "192.0.2.3"));
    let mut observer = federation.observe();
    observer.until("it is read", |observer| observer.has(&key("lost"))).await;
    (member, observer)
}

fn restore_member(member: &ApiServer) {
    restore(member, "Node", || {
        member.put(service("web", "192.0.2.1"));
        member.delete("services", "shop", "lost");
    });
}

fn is_restored(observer: &Observer) -> bool {
    !observer.has(&key("lost")) && format!("{:?}", observer.objects[&key("web")]).contains("192.0.2.1")
}

#[rstest]
#[tokio::test(start_paused = true)]
async fn a_restored_member_whose_version_has_passed_the_old_one_is_listed_again(
    #[values(Fault::Cut, Fault::Status(502), Fault::Status(401))] fault: Fault,
    #[values(true, false)] streaming: bool,
) {
    let (member, mut observer) = observe_member().await;
    member.set_streaming(streaming);
    member.fail("limit=", fault);
    member.cut_watches();
    until_requests(&member, "/services", 2).await;
    restore_member(&member);
    member.clear_faults();
    observer.until("the restored state", is_restored).await;
}

/// The watch of Services stays open and silent, as on a dead connection.
#[tokio::test(start_paused = true)]
async fn missed_probes_are_an_outage_even_if_no_watch_fails() {
    let (member, mut observer) = observe_member().await;
    restore_member(&member);
    member.fail("/readyz", Fault::Hang);
    until_requests(&member, "/readyz", 3).await;
    observer.until("the restored state", is_restored).await;
}

#[tokio::test(start_paused = true)]
async fn a_kind_that_keeps_failing_makes_the_others_list_once() {
    let (member, mut observer) = observe_member().await;
    member.fail("/nodes", Fault::Status(500));
    member.cut_watches();
    until_requests(&member, "/nodes", 20).await;
    let report = observer.report("a second list", |report| report.members["us"].kinds[0].lists > 1).await;
    assert_eq!(report.members["us"].kinds[0].lists, 2);
}

#[tokio::test(start_paused = true)]
async fn a_broken_connection_alone_causes_no_list() {
    let (member, mut observer) = observe_member().await;
    for _ in 0..5 {
        member.cut_watches();
        tokio::time::sleep(Duration::from_secs(10)).await;
    }
    let report = observer.report("five errors", |report| report.members["us"].kinds[0].errors == 5).await;
    assert!(report.members["us"].kinds.iter().all(|kind| kind.lists == 1), "{report:?}");
}

#[tokio::test(start_paused = true)]
async fn a_restored_host_is_listed_again_and_the_writer_learns_of_every_object() {
    let federation = Federation::new(&[]);
    let host = &federation.host;
    advance(host, "Event", 20);
    host.put(record("unchanged"));
    host.put(record("lost"));
    let mut observer = federation.observe();
    let lost = ObjectKey::host(ResourceKind::ServiceRecord, "shop", "lost");
    observer.until("it is read", |observer| observer.has(&lost)).await;
    host.fail("limit=", Fault::Cut);
    host.cut_watches();
    until_requests(host, "/servicednsrecords", 2).await;
    restore(host, "Event", || assert!(host.delete("servicednsrecords", "shop", "lost")));
    host.clear_faults();
    // The writer may have changed an object in the lost history, without the watch seeing it.
    observer.standings.clear();
    observer.until("the restored state", |observer| !observer.has(&lost)).await;
    let reported: Vec<_> = observer.standings.keys().map(|key| (key.kind, key.name.as_str())).collect();
    assert_eq!(reported, [(StandingKind::ServiceRecordStatus, "unchanged")]);
}
