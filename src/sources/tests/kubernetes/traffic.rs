//! Policies, drains and companions in watches.

use mcdns_core::{
    check::Severity,
    model::{Extension, ExtensionKind, Kind, NamespacedName, ObjectKey, RecordKey, RecordKind, Scope},
};
use mcdns_sources::kubernetes::Report;
use serde_json::{Value, json};
use support::api_server::Fault;

use crate::world::{SYSTEM, View, World, service};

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
fn active_passive() -> World {
    let world = World::new(&["us", "eu"]);
    let metadata = json!({"name": "example", "namespace": SYSTEM});
    world.host.put(json!({"apiVersion": DNS, "kind": "Domain", "metadata": metadata, "domain": "example.com"}));
    world.host.put(record(&json!({})));
    world.host.put(policy(&prefer_us(), &active("us")));
    world.member("us").put(service("web", "192.0.2.1"));
    world.member("eu").put(service("web", "192.0.2.2"));
    world
}

fn key(kind: ExtensionKind) -> ObjectKey {
    kind.host_key("shop", "web")
}

fn extension(view: &View, key: &ObjectKey) -> Option<Extension> {
    Extension::from_fact(&view.objects.get(key)?.fact)
}

fn restart(world: &World, view: View) -> View {
    world.observe_after(view.objects.into_iter().collect())
}

async fn until_answer(view: &mut View, expected: &[&str]) {
    view.until("the answer", |view| view.progress.whole && view.addresses(GLOBAL) == expected).await;
}

fn is_missing(report: &Report, name: &str) -> bool {
    report.host.kinds.iter().any(|kind| kind.name == name && kind.missing)
}

#[tokio::test(start_paused = true)]
async fn an_invalid_edit_keeps_the_policy_and_its_status_keeps_flowing() {
    let world = active_passive();
    let mut view = world.observe();
    until_answer(&mut view, &["192.0.2.1"]).await;
    let (spec, status) = (key(ExtensionKind::TrafficPolicy), key(ExtensionKind::PolicyStatus));
    let (valid, first_status) = (view.objects[&spec].clone(), extension(&view, &status));
    assert!(valid.origin.is_none() && valid.uid.is_some() && first_status.is_some());

    world.host.put(policy(&all_zero(), &active("eu")));
    view.until("a new status", |view| extension(view, &status) != first_status).await;
    view = restart(&world, view);
    view.report("the refusal", |report| !report.findings.is_empty()).await;
    until_answer(&mut view, &["192.0.2.1"]).await;
    assert!(view.objects[&spec] == valid && view.has(&status));
    let [refusal] = &view.handle.diagnostics()[..] else { panic!("{:?}", view.handle.diagnostics()) };
    assert_eq!((refusal.key(), refusal.severity), (Some(&spec), Severity::Error));
    assert_eq!(refusal.message, "all weights are 0; the last valid version stays in force");

    world.host.delete("trafficpolicies", "shop", "web");
    view.until("both are gone", |view| !view.has(&spec) && !view.has(&status)).await;
    assert_eq!(view.addresses(GLOBAL), ["192.0.2.1", "192.0.2.2"]);
}

#[tokio::test(start_paused = true)]
async fn a_recreated_policy_inherits_nothing() {
    let world = active_passive();
    let mut view = world.observe();
    until_answer(&mut view, &["192.0.2.1"]).await;
    let known = view.objects.clone().into_iter().collect();
    drop(view);
    world.host.delete("trafficpolicies", "shop", "web");
    world.host.put(policy(&all_zero(), &json!({"records": "invalid"})));
    let mut view = world.observe_after(known);
    until_answer(&mut view, &["192.0.2.1", "192.0.2.2"]).await;
    assert!(!view.has(&key(ExtensionKind::PolicyStatus)));
}

#[tokio::test(start_paused = true)]
async fn a_host_without_the_crds_or_the_rights_is_healthy_and_gains_policies_later() {
    let case = async |status| {
        let world = active_passive();
        world.host.fail("/apis/mcdns.io", Fault::Status(status));
        let mut view = world.observe();
        let progress = view.next().await.progress;
        assert!(progress.host && progress.names && progress.whole, "{status}: {progress:?}");
        until_answer(&mut view, &["192.0.2.1", "192.0.2.2"]).await;
        let is_settled = |report: &Report| is_missing(report, "Drain") && !report.host.is_lost();
        let report = view.report("nothing is stale", is_settled).await;
        assert!(report.findings.is_empty() && !report.host.is_refused(), "{status}: {report:?}");
        assert!(report.host.kinds.iter().all(|kind| kind.errors == 0), "{status}: {report:?}");
        world.host.mend();
        until_answer(&mut view, &["192.0.2.1"]).await;
    };
    tokio::join!(case(403), case(404));
}

#[tokio::test(start_paused = true)]
async fn policies_outlast_the_right_to_read_them_but_not_their_crd() {
    let world = active_passive();
    let mut view = world.observe();
    until_answer(&mut view, &["192.0.2.1"]).await;
    world.host.fail("/trafficpolicies", Fault::Status(403));
    world.host.cut_watches();
    for is_restarted in [false, true] {
        if is_restarted {
            view = restart(&world, view);
        }
        let report = view.report("a warning", |report| !report.findings.is_empty()).await;
        assert_eq!(report.findings[0].severity, Severity::Warning);
        assert!(report.findings[0].message.ends_with("the last known state stays"), "{:?}", report.findings);
        until_answer(&mut view, &["192.0.2.1"]).await;
    }
    world.host.mend();
    world.host.fail("/trafficpolicies", Fault::Status(404));
    until_answer(&mut view, &["192.0.2.1", "192.0.2.2"]).await;
}

#[tokio::test(start_paused = true)]
async fn nothing_is_served_before_policies_and_drains_are_listed() {
    let case = async |plural: &str| {
        let world = active_passive();
        world.host.fail(plural, Fault::Status(500));
        let mut view = world.observe();
        // Six failures usually take longer than the first batch waits for other kinds.
        view.report("several failures", |report| report.host.kinds.iter().any(|kind| kind.errors >= 6)).await;
        assert_eq!(view.firsts, 0, "{plural}");
        world.host.mend();
        view.next().await;
        assert_eq!(view.addresses(GLOBAL), ["192.0.2.1"], "{plural}");
    };
    tokio::join!(case("/trafficpolicies"), case("/drains"));
}

#[tokio::test(start_paused = true)]
async fn a_starting_api_server_is_not_believed_to_have_no_policies() {
    let world = active_passive();
    world.host.fail("/apis", Fault::Status(403));
    let mut view = world.observe();
    view.report("it refuses everything", |report| is_missing(report, "TrafficPolicy") && report.host.is_refused())
        .await;
    world.host.mend();
    view.next().await;
    assert!(view.has(&key(ExtensionKind::TrafficPolicy)));
}

#[tokio::test(start_paused = true)]
async fn pools_stand_in_for_members_that_are_not_read() {
    let pool = |cluster: &str, ip: &str, ready: u32| json!({"cluster": cluster, "loadBalancer": {"ingress": [{"ip": ip}]}, "readyEndpoints": ready});
    let (us, eu) = (pool("us", "192.0.2.1", 2), pool("eu", "192.0.2.2", 7));
    let web = RecordKey { kind: RecordKind::Service, name: NamespacedName::new("shop", "web") };
    for host_only in [true, false] {
        let mut world = active_passive();
        world.options.host_only = host_only;
        world.host.put(policy(&json!({"weights": {"from": "ReadyEndpoints"}}), &json!({})));
        world.host.put(record(&json!({"dns": [us, {"cluster": "eu", "loadBalancer": {}}], "pools": [us, eu]})));
        world.member("eu").fail("/api", Fault::Status(403));
        let mut view = world.observe();
        view.next().await;
        let pools = view.engine.record_pools(&web).expect("a record with a policy");
        let eu = pools.iter().find(|pool| &*pool.cluster == "eu").expect("a pool that status.dns lacks");
        assert_eq!((eu.items[0].ip.as_deref(), eu.ready_endpoints.total), (Some("192.0.2.2"), Some(7)));
        assert_eq!(view.has(&web.pools_key()), host_only);
        world.host.put(record(&json!({"dns": [us]})));
        view.until("no pools", |view| !view.has(&web.pools_key())).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_companion_changes_only_with_its_content_and_goes_with_its_object() {
    let node = |name: &str, heartbeat: u32| {
        json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": {"podCIDR": "10.1.0.0/24"},
            "status": {"conditions": [{"type": "Ready", "lastHeartbeatTime": heartbeat.to_string()}]}})
    };
    let networks = |name| ExtensionKind::NodeNetworks.key(Scope::Member("us".into()), "", name);
    let world = World::new(&["us"]);
    let us = world.member("us");
    us.put(node("a", 0));
    let mut view = world.observe();
    view.until("its networks", |view| view.has(&networks("a"))).await;

    us.put(node("a", 1));
    us.put(node("b", 0));
    while !view.has(&networks("b")) {
        let batch = view.next().await;
        let of_a = batch.observations.iter().find(|one| one.key.plain_name().0 == "a");
        assert!(of_a.is_none(), "a heartbeat is no change: {of_a:?}");
    }
    let nodes = |report: &Report| report.members.get("us")?.kinds.last().map(|nodes| nodes.objects);
    view.report("companions are not counted", |report| nodes(report) == Some(2)).await;

    let known = view.objects.clone().into_iter().collect();
    drop(view);
    us.delete("nodes", "", "a");
    let mut view = world.observe_after(known);
    view.until("it went while nobody watched", |view| !view.has(&networks("a"))).await;
    assert!(view.has(&networks("b")) && view.has(&ObjectKey::member(&"us".into(), Kind::Node, "", "b")));
}
