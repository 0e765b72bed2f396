//! Tests the watches of TrafficPolicies and Drains, and *auxiliary objects*: extra data derived from a watched object,
//! such as a Node's networks.

use mcdns_model::{
    NamespacedName, ObjectKey, RecordId, RecordKind, Resource, ResourceKind, check::Severity, traffic::PolicyStatus,
};
use mcdns_sources::kubernetes::Report;
use serde_json::{Value, json};
use support::api_server::Fault;

use crate::harness::{Federation, Observer, SYSTEM, service};

const DNS: &str = "multiclusterdns.kubefed.io/v1alpha1";
const GLOBAL: &str = "web.shop.example.svc.example.com";

fn policy(fields: &Value, status: &Value) -> Value {
    let mut spec = fields.clone();
    spec["targetRefs"] = json!([{"kind": "ServiceDNSRecord", "name": "web"}]);
    json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "TrafficPolicy",
        "metadata": {"name": "web", "namespace": "shop"}, "spec": spec, "status": status})
}

fn prefer_us() -> Value {
    json!({"failover": {"tiers": [{"clusters": ["us"]}]}})
}

fn all_zero() -> Value {
    json!({"weights": {"clusters": {"us": 0}}})
}

fn active(pool: &str) -> Value {
    json!({"records": [{"kind": "ServiceDNSRecord", "name": "web", "activePools": [pool]}]})
}

fn record(status: &Value) -> Value {
    json!({"apiVersion": DNS, "kind": "ServiceDNSRecord", "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"domainRef": "example", "allowServiceWithoutEndpoints": true}, "status": status})
}

/// One record in two members, with a policy that leaves only 192.0.2.1.
fn active_passive() -> Federation {
    let federation = Federation::new(&["us", "eu"]);
    let metadata = json!({"name": "example", "namespace": SYSTEM});
    federation.host.put(json!({"apiVersion": DNS, "kind": "Domain", "metadata": metadata, "domain": "example.com"}));
    federation.host.put(record(&json!({})));
    federation.host.put(policy(&prefer_us(), &active("us")));
    federation.member("us").put(service("web", "192.0.2.1"));
    federation.member("eu").put(service("web", "192.0.2.2"));
    federation
}

fn key(kind: ResourceKind) -> ObjectKey {
    ObjectKey::host(kind, "shop", "web")
}

fn policy_status(observer: &Observer, key: &ObjectKey) -> Option<PolicyStatus> {
    match &observer.objects.get(key)?.resource {
        Resource::PolicyStatus(status) => Some(PolicyStatus::clone(status)),
        _ => None,
    }
}

fn restart(federation: &Federation, observer: Observer) -> Observer {
    federation.observe_with_state(observer.objects.into_iter().collect())
}

async fn until_answer(observer: &mut Observer, expected: &[&str]) {
    observer.until("the answer", |observer| observer.progress.whole && observer.addresses(GLOBAL) == expected).await;
}

fn is_missing(report: &Report, name: &str) -> bool {
    report.host.kinds.iter().any(|kind| kind.name == name && kind.missing)
}

#[tokio::test(start_paused = true)]
async fn an_invalid_edit_keeps_the_policy_and_status_updates_continue() {
    let federation = active_passive();
    let mut observer = federation.observe();
    until_answer(&mut observer, &["192.0.2.1"]).await;
    let spec = key(ResourceKind::TrafficPolicy);
    let status = key(ResourceKind::PolicyStatus);
    let valid = observer.objects[&spec].clone();
    let first_status = policy_status(&observer, &status);
    assert!(valid.origin.is_none() && valid.uid.is_some() && first_status.is_some());

    federation.host.put(policy(&all_zero(), &active("eu")));
    observer.until("a new status", |observer| policy_status(observer, &status) != first_status).await;
    observer = restart(&federation, observer);
    observer.report("the refusal", |report| !report.findings.is_empty()).await;
    until_answer(&mut observer, &["192.0.2.1"]).await;
    assert!(observer.objects[&spec] == valid && observer.has(&status));
    let [refusal] = &observer.handle.findings()[..] else { panic!("{:?}", observer.handle.findings()) };
    assert_eq!((refusal.key(), refusal.severity), (Some(&spec), Severity::Error));
    assert_eq!(refusal.message, "all weights are 0; the last valid version stays in force");

    federation.host.delete("trafficpolicies", "shop", "web");
    observer.until("both are gone", |observer| !observer.has(&spec) && !observer.has(&status)).await;
    assert_eq!(observer.addresses(GLOBAL), ["192.0.2.1", "192.0.2.2"]);
}

#[tokio::test(start_paused = true)]
async fn a_recreated_policy_inherits_nothing() {
    let federation = active_passive();
    let mut observer = federation.observe();
    until_answer(&mut observer, &["192.0.2.1"]).await;
    let known = observer.objects.clone().into_iter().collect();
    drop(observer);
    federation.host.delete("trafficpolicies", "shop", "web");
    federation.host.put(policy(&all_zero(), &json!({"records": "invalid"})));
    let mut observer = federation.observe_with_state(known);
    until_answer(&mut observer, &["192.0.2.1", "192.0.2.2"]).await;
    assert!(!observer.has(&key(ResourceKind::PolicyStatus)));
}

#[tokio::test(start_paused = true)]
async fn a_host_without_the_crds_or_the_rights_is_healthy_and_gains_policies_later() {
    let case = async |status| {
        let federation = active_passive();
        federation.host.fail("/apis/mcdns.io", Fault::Status(status));
        let mut observer = federation.observe();
        let progress = observer.next().await.progress;
        assert!(progress.host && progress.names && progress.whole, "{status}: {progress:?}");
        until_answer(&mut observer, &["192.0.2.1", "192.0.2.2"]).await;
        let is_settled = |report: &Report| is_missing(report, "Drain") && !report.host.is_lost();
        let report = observer.report("nothing is stale", is_settled).await;
        assert!(report.findings.is_empty() && !report.host.is_refused(), "{status}: {report:?}");
        assert!(report.host.kinds.iter().all(|kind| kind.errors == 0), "{status}: {report:?}");
        federation.host.clear_faults();
        until_answer(&mut observer, &["192.0.2.1"]).await;
    };
    tokio::join!(case(403), case(404));
}

#[tokio::test(start_paused = true)]
async fn policies_survive_a_lost_permission_but_not_a_deleted_crd() {
    let federation = active_passive();
    let mut observer = federation.observe();
    until_answer(&mut observer, &["192.0.2.1"]).await;
    federation.host.fail("/trafficpolicies", Fault::Status(403));
    federation.host.cut_watches();
    for is_restarted in [false, true] {
        if is_restarted {
            observer = restart(&federation, observer);
        }
        let report = observer.report("a warning", |report| !report.findings.is_empty()).await;
        assert_eq!(report.findings[0].severity, Severity::Warning);
        assert!(report.findings[0].message.ends_with("the last known state stays"), "{:?}", report.findings);
        until_answer(&mut observer, &["192.0.2.1"]).await;
    }
    federation.host.clear_faults();
    federation.host.fail("/trafficpolicies", Fault::Status(404));
    until_answer(&mut observer, &["192.0.2.1", "192.0.2.2"]).await;
}

#[tokio::test(start_paused = true)]
async fn nothing_is_served_before_policies_and_drains_are_listed() {
    let case = async |plural: &str| {
        let federation = active_passive();
        federation.host.fail(plural, Fault::Status(500));
        let mut observer = federation.observe();
        // The backoff for six failures usually outlasts the timeout of the first batch, so a premature batch would have
        // been sent by then.
        observer.report("several failures", |report| report.host.kinds.iter().any(|kind| kind.errors >= 6)).await;
        assert_eq!(observer.first_batches, 0, "{plural}");
        federation.host.clear_faults();
        observer.next().await;
        assert_eq!(observer.addresses(GLOBAL), ["192.0.2.1"], "{plural}");
    };
    tokio::join!(case("/trafficpolicies"), case("/drains"));
}

#[tokio::test(start_paused = true)]
async fn refusals_of_a_starting_api_server_do_not_mean_that_no_policies_exist() {
    let federation = active_passive();
    federation.host.fail("/apis", Fault::Status(403));
    let mut observer = federation.observe();
    observer
        .report("it refuses everything", |report| is_missing(report, "TrafficPolicy") && report.host.is_refused())
        .await;
    federation.host.clear_faults();
    observer.next().await;
    assert!(observer.has(&key(ResourceKind::TrafficPolicy)));
}

#[tokio::test(start_paused = true)]
async fn status_pools_substitute_for_unread_members() {
    let pool = |cluster: &str, ip: &str, ready: u32| json!({"cluster": cluster, "loadBalancer": {"ingress": [{"ip": ip}]}, "readyEndpoints": ready});
    let (us, eu) = (pool("us", "192.0.2.1", 2), pool("eu", "192.0.2.2", 7));
    let web = RecordId::object(RecordKind::Service, NamespacedName::new("shop", "web"));
    let pools_key = web.pools_key().expect("a record object");
    for host_only in [true, false] {
        let mut federation = active_passive();
        federation.options.host_only = host_only;
        federation.host.put(policy(&json!({"weights": {"from": "ReadyEndpoints"}}), &json!({})));
        federation.host.put(record(&json!({"dns": [us, {"cluster": "eu", "loadBalancer": {}}], "pools": [us, eu]})));
        federation.member("eu").fail("/api", Fault::Status(403));
        let mut observer = federation.observe();
        observer.next().await;
        let pools = observer.engine.inspect().pools_of(&web).expect("a record with a policy");
        let eu = pools.iter().find(|pool| &*pool.cluster == "eu").expect("a pool that status.dns lacks");
        assert_eq!((eu.items[0].ip.as_deref(), eu.ready_endpoints.total), (Some("192.0.2.2"), Some(7)));
        assert_eq!(observer.has(&pools_key), host_only);
        federation.host.put(record(&json!({"dns": [us]})));
        observer.until("no pools", |observer| !observer.has(&pools_key)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_auxiliary_object_changes_only_with_its_content_and_is_deleted_with_its_parent() {
    let node = |name: &str, heartbeat: u32| {
        json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": {"podCIDR": "10.1.0.0/24"},
            "status": {"conditions": [{"type": "Ready", "lastHeartbeatTime": heartbeat.to_string()}]}})
    };
    let networks = |name| ObjectKey::member(&"us".into(), ResourceKind::NodeNetworks, "", name);
    let federation = Federation::new(&["us"]);
    let us = federation.member("us");
    us.put(node("a", 0));
    let mut observer = federation.observe();
    observer.until("its networks", |observer| observer.has(&networks("a"))).await;

    us.put(node("a", 1));
    us.put(node("b", 0));
    while !observer.has(&networks("b")) {
        let batch = observer.next().await;
        let of_a = batch.observations.iter().find(|one| &*one.key.name == "a");
        assert!(of_a.is_none(), "a heartbeat is not a change: {of_a:?}");
    }
    let nodes = |report: &Report| report.members.get("us")?.kinds.last().map(|nodes| nodes.objects);
    observer.report("auxiliary objects are not counted", |report| nodes(report) == Some(2)).await;

    let known = observer.objects.clone().into_iter().collect();
    drop(observer);
    us.delete("nodes", "", "a");
    let mut observer = federation.observe_with_state(known);
    observer.until("the deletion is detected after the restart", |observer| !observer.has(&networks("a"))).await;
    assert!(
        observer.has(&networks("b")) && observer.has(&ObjectKey::member(&"us".into(), ResourceKind::Node, "", "b"))
    );
}
