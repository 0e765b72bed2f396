//! Tests the writing of KubeFedCluster statuses, Domain annotations and conditions, member tokens and Events.

use std::{sync::Arc, time::Duration};

use mcdns_control::{
    Leadership, Notice, Regarding, recorder,
    tokens::{Members, Renewal, SecretRef, TokenError, keep_renewed, renew},
    writer::SerialAnnotation,
};
use mcdns_crds::{
    Condition,
    token::{EXPIRES_ANNOTATION, SERVICE_ACCOUNT_ANNOTATION},
};
use mcdns_dns::Serial;
use mcdns_model::{
    ClusterName, ConditionStatus, NamespacedName, Timestamp,
    member::{Verdict, VerdictCondition},
};
use serde_json::{Value, json};
use support::api_server::{ApiServer, Fault};
use tokio::sync::watch;

use crate::fixture::{Fixture, api_server, endpoint_path, leader, leader_in_term, unix_time};

const CLUSTER: &str = "/apis/core.kubefed.io/v1beta1/namespaces/fed/kubefedclusters/c1";
const DOMAIN: &str = "/apis/multiclusterdns.kubefed.io/v1alpha1/namespaces/fed/domains/galactic";
const SECRET: &str = "/api/v1/namespaces/fed/secrets/c1-token";
const ACCOUNT: &str = "/api/v1/namespaces/fed/serviceaccounts/c1-host";

fn verdict(is_ready: bool, probed: i64) -> Verdict {
    let condition = |status: bool, reason: &'static str, message: &str| VerdictCondition {
        status: if status { ConditionStatus::True } else { ConditionStatus::False },
        reason,
        message: message.to_owned(),
        since: Timestamp(1_000_000),
    };
    let (reason, message) = if is_ready {
        ("ClusterReady", "/readyz responded with ok")
    } else {
        ("Unauthorized", "the token is refused; run mcdns join again")
    };
    Verdict {
        ready: condition(is_ready, reason, message),
        offline: condition(false, "ClusterReachable", "cluster is reachable"),
        probed: Timestamp(probed * 1000),
        region: None,
        availability_zones: Vec::new(),
    }
}

fn cluster(fixture: &Fixture) -> Value {
    fixture.server.get(CLUSTER).expect("a cluster")["status"].clone()
}

/// A fixture with a cluster whose region an operator has set.
fn fixture() -> Fixture {
    let fixture = Fixture::new();
    fixture.server.put_at(
        CLUSTER,
        json!({"metadata": {"namespace": "fed"}, "spec": {"apiEndpoint": "https://c1"},
        "status": {"region": "us", "zones": ["us1"], "conditions": [
            {"type": "Ready", "status": "True", "reason": "ClusterReady", "message": "/readyz responded with ok",
             "lastProbeTime": "2020-01-01T00:00:00Z", "lastTransitionTime": "2020-01-01T00:00:00Z"},
        ]}}),
    );
    fixture
}

fn annotation(serial: u32, digest: &str) -> SerialAnnotation {
    SerialAnnotation { serial: Serial(serial), text: json!({"serial": serial, "digest": digest}).to_string() }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_gets_kubefed_conditions_and_keeps_a_manual_region() {
    let fixture = fixture();
    fixture.idle(Duration::from_secs(1)).await;
    fixture.writer.verdicts(vec![("c1".into(), Some(verdict(true, 5000)))]);
    fixture.server.until("written", |server| !server.writes_to("kubefedclusters").is_empty()).await;
    let status = cluster(&fixture);
    assert_eq!((&status["region"], &status["zones"]), (&json!("us"), &json!(["us1"])));
    assert_eq!(
        status["conditions"],
        json!([
            {"type": "Ready", "status": "True", "reason": "ClusterReady", "message": "/readyz responded with ok",
             "lastProbeTime": "1970-01-01T01:23:20Z", "lastTransitionTime": "2020-01-01T00:00:00Z"},
            {"type": "Offline", "status": "False", "reason": "ClusterReachable", "message": "cluster is reachable",
             "lastProbeTime": "1970-01-01T01:23:20Z", "lastTransitionTime": "1970-01-01T00:16:40Z"},
        ])
    );
    // A region from node labels replaces the one that the operator has set.
    let labelled = Verdict { region: Some("eu".into()), availability_zones: vec!["eu1".into()], ..verdict(true, 5010) };
    fixture.writer.verdicts(vec![("c1".into(), Some(labelled))]);
    fixture.server.until("the new region", |server| server.get(CLUSTER).expect("it")["status"]["region"] == "eu").await;
}

#[tokio::test(start_paused = true)]
async fn a_new_region_drops_the_old_availability_zones() {
    let fixture = fixture();
    fixture.server.edit(CLUSTER, |cluster| cluster["status"] = json!({}));
    let probe = |region: &str, zones: &[&str], probed| {
        let availability_zones = zones.iter().map(|zone| (*zone).into()).collect();
        let verdict = Verdict { region: Some(region.into()), availability_zones, ..verdict(true, probed) };
        fixture.writer.verdicts(vec![("c1".into(), Some(verdict))]);
    };
    probe("eu", &["eu1"], 5000);
    fixture.idle(Duration::from_secs(1)).await;
    assert_eq!((&cluster(&fixture)["region"], &cluster(&fixture)["zones"]), (&json!("eu"), &json!(["eu1"])));
    // If the region is unchanged and the nodes have no availability zone, the existing values are kept.
    probe("eu", &[], 5010);
    fixture.idle(Duration::from_secs(20)).await;
    assert_eq!((&cluster(&fixture)["region"], &cluster(&fixture)["zones"]), (&json!("eu"), &json!(["eu1"])));
    probe("ap", &[], 5020);
    fixture.idle(Duration::from_secs(20)).await;
    assert_eq!((&cluster(&fixture)["region"], &cluster(&fixture)["zones"]), (&json!("ap"), &Value::Null));
}

#[tokio::test(start_paused = true)]
async fn probe_times_are_written_once_per_period_and_health_changes_at_once() {
    let fixture = fixture();
    fixture.idle(Duration::from_secs(1)).await;
    for second in 0..100 {
        fixture.writer.verdicts(vec![("c1".into(), Some(verdict(true, 5000 + second)))]);
        fixture.idle(Duration::from_secs(1)).await;
    }
    let writes = fixture.server.writes_to("kubefedclusters").len();
    assert!((10..=12).contains(&writes), "{writes} writes in a hundred seconds");
    fixture.writer.verdicts(vec![("c1".into(), Some(verdict(false, 5101)))]);
    fixture.idle(Duration::from_millis(300)).await;
    assert_eq!(cluster(&fixture)["conditions"][0]["reason"], "Unauthorized");
    let event = fixture.until_event("Unauthorized").await;
    assert_eq!(event["note"], "the token is refused; run mcdns join again");
    fixture.writer.verdicts(vec![("c1".into(), Some(verdict(true, 5102)))]);
    let event = fixture.until_event("ClusterReady").await;
    assert_eq!((&event["type"], &event["regarding"]["kind"]), (&json!("Normal"), &json!("KubeFedCluster")));
}

#[tokio::test(start_paused = true)]
async fn health_and_serials_do_not_wait_for_a_backlog_of_records() {
    let fixture = fixture();
    fixture.server.put_at(DOMAIN, json!({"metadata": {}, "domain": "example.com"}));
    fixture.idle(Duration::from_secs(1)).await;
    for number in 0..1000 {
        fixture.want(&format!("r{number:04}"), "192.0.2.1", false);
    }
    fixture.idle(Duration::from_secs(1)).await;
    let domain = NamespacedName { namespace: "fed".into(), name: "galactic".into() };
    fixture.writer.annotate([(domain, annotation(7, "a"))]);
    fixture.writer.verdicts(vec![("c1".into(), Some(verdict(false, 5000)))]);
    fixture.idle(Duration::from_secs(1)).await;
    assert_eq!(cluster(&fixture)["conditions"][0]["reason"], "Unauthorized");
    let annotations = &fixture.server.get(DOMAIN).expect("it")["metadata"]["annotations"];
    assert_eq!(annotations["mcdns.io/published"], "{\"digest\":\"a\",\"serial\":7}");
    // Records are written in no particular order.
    let unwritten = (0..1000).filter(|number| fixture.server.get(&endpoint_path(&format!("r{number:04}"))).is_none());
    assert!(unwritten.count() > 500, "the records are being written still");
}

#[tokio::test(start_paused = true)]
async fn an_edit_that_the_watch_has_not_reported_is_not_undone() {
    let fixture = fixture();
    fixture.idle(Duration::from_secs(1)).await;
    // The first write conflicts with a newer version.
    let conflict = json!({"kind": "Status", "code": 409, "reason": "Conflict"});
    fixture.server.fail_times("kubefedclusters/c1/status", Fault::Response(409, conflict), 1);
    fixture.writer.verdicts(vec![("c1".into(), Some(verdict(false, 5000)))]);
    fixture.server.until("written", |server| server.writes_to("kubefedclusters").len() == 2).await;
    let reads = fixture.server.log().iter().filter(|one| one.method == "GET").count();
    assert_eq!(reads, 1);
    let writes = fixture.server.writes_to("kubefedclusters");
    assert!(writes.iter().all(|write| write.body["metadata"]["resourceVersion"].is_string()));
}

#[tokio::test(start_paused = true)]
async fn a_status_that_another_controller_maintains_is_not_written() {
    let fixture = fixture();
    fixture.idle(Duration::from_secs(1)).await;
    fixture.writer.verdicts(vec![("c1".into(), Some(verdict(false, 5000)))]);
    fixture.server.until("written", |server| !server.writes_to("kubefedclusters").is_empty()).await;
    fixture.idle(Duration::from_secs(1)).await;
    let before = fixture.server.writes_to("kubefedclusters").len();
    fixture.writer.verdicts(vec![("c1".into(), None)]);
    fixture.server.edit(CLUSTER, |cluster| {
        cluster["status"]["conditions"] = json!([{"type": "Ready", "status": "True", "reason": "ClusterReady"}]);
        cluster["metadata"]["managedFields"] = json!([{"manager": "hyperfed", "fieldsV1": {"f:status": {}}}]);
    });
    fixture.writer.members(vec![("c1".into(), Some(vec![condition("Held", "True", "ManyObjectsGone")]))]);
    fixture.idle(Duration::from_hours(2)).await;
    assert_eq!(fixture.server.writes_to("kubefedclusters").len(), before);
    fixture.writer.verdicts(vec![("c1".into(), Some(verdict(false, 5010)))]);
    fixture.idle(Duration::from_secs(1)).await;
    assert_eq!(cluster(&fixture)["conditions"][0]["reason"], "Unauthorized", "mcdns maintains it again");
}

#[tokio::test(start_paused = true)]
async fn a_cluster_that_is_gone_is_not_written() {
    let fixture = fixture();
    fixture.idle(Duration::from_secs(1)).await;
    fixture.server.delete_at(CLUSTER);
    fixture.idle(Duration::from_secs(1)).await;
    fixture.writer.verdicts(vec![("c1".into(), Some(verdict(false, 5000)))]);
    fixture.idle(Duration::from_mins(1)).await;
    assert!(fixture.server.log().is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_serial_annotation_is_written_at_most_once_a_second() {
    let fixture = Fixture::new();
    let annotations = json!({"owner": "dns-team"});
    fixture.server.put_at(DOMAIN, json!({"metadata": {"annotations": annotations}, "domain": "example.com"}));
    let domain = NamespacedName { namespace: "fed".into(), name: "galactic".into() };
    for serial in 1..=100 {
        fixture.writer.annotate([(domain.clone(), annotation(serial, &format!("{serial:x}")))]);
        fixture.idle(Duration::from_millis(50)).await;
    }
    fixture.idle(Duration::from_secs(2)).await;
    let annotations = fixture.server.get(DOMAIN).expect("it")["metadata"]["annotations"].clone();
    assert_eq!(annotations["mcdns.io/published"], "{\"digest\":\"64\",\"serial\":100}");
    assert_eq!(annotations["owner"], "dns-team");
    let writes = fixture.server.writes_to("domains").len();
    assert!((4..=7).contains(&writes), "{writes} writes in five seconds");
    fixture.idle(Duration::from_hours(3)).await;
    assert_eq!(fixture.server.writes_to("domains").len(), writes);
    // Another client removes the annotation.
    fixture.server.edit(DOMAIN, |domain| domain["metadata"]["annotations"] = json!({}));
    fixture.idle(Duration::from_secs(2)).await;
    assert_eq!(fixture.server.writes_to("domains").len(), writes + 1);
}

#[tokio::test(start_paused = true)]
async fn a_newer_serial_of_another_replica_is_kept() {
    let fixture = Fixture::new();
    fixture.server.put_at(DOMAIN, json!({"metadata": {}, "domain": "example.com"}));
    let domain = NamespacedName { namespace: "fed".into(), name: "galactic".into() };
    let publish = |serial: u32, digest: &str| {
        fixture.writer.annotate([(domain.clone(), annotation(serial, digest))]);
    };
    let other = |serial: u32| {
        fixture.server.edit(DOMAIN, |domain| {
            let text = json!({"serial": serial, "digest": "other"}).to_string();
            domain["metadata"]["annotations"] = json!({"mcdns.io/published": text});
        });
    };
    let stored_serial = || {
        let annotations = fixture.server.get(DOMAIN).expect("it")["metadata"]["annotations"].clone();
        let text = annotations["mcdns.io/published"].as_str().expect("a text").to_owned();
        serde_json::from_str::<Value>(&text).expect("JSON")["serial"].clone()
    };
    publish(41, "a");
    fixture.idle(Duration::from_secs(2)).await;
    assert_eq!(stored_serial(), 41);
    fixture.leadership.send_replace(Leadership::Follower { holder: Some("other".to_owned()) });
    fixture.idle(Duration::from_secs(2)).await;
    other(50);
    fixture.leadership.send_replace(leader_in_term(2));
    fixture.idle(Duration::from_hours(1)).await;
    assert_eq!(stored_serial(), 50, "the serial of the previous term is dropped");
    // A lower serial is ignored, and a higher serial is written.
    publish(42, "b");
    fixture.idle(Duration::from_hours(1)).await;
    assert_eq!(stored_serial(), 50);
    publish(51, "b");
    fixture.idle(Duration::from_secs(2)).await;
    assert_eq!(stored_serial(), 51);
}

#[tokio::test(start_paused = true)]
async fn a_conflicting_serial_write_is_retried_after_a_read() {
    let fixture = Fixture::new();
    fixture.server.put_at(DOMAIN, json!({"metadata": {}, "domain": "example.com"}));
    fixture.idle(Duration::from_secs(1)).await;
    let domain = NamespacedName { namespace: "fed".into(), name: "galactic".into() };
    let conflict = json!({"kind": "Status", "code": 409, "reason": "Conflict"});
    fixture.server.fail_times("/domains/galactic", Fault::Response(409, conflict), 1);
    fixture.writer.annotate([(domain, annotation(42, "a"))]);
    fixture.idle(Duration::from_secs(2)).await;
    let writes = fixture.server.writes_to("domains");
    assert_eq!(writes.iter().map(|write| write.status).collect::<Vec<_>>(), [409, 200]);
    assert!(writes.iter().all(|write| write.body["metadata"]["resourceVersion"].is_string()));
    assert!(fixture.server.log().iter().any(|one| one.method == "GET"), "the object is read before the retry");
}

fn condition(kind: &str, status: &str, reason: &str) -> Condition {
    Condition {
        last_transition_time: None,
        message: "a message".to_owned(),
        observed_generation: Some(1),
        reason: reason.to_owned(),
        status: status.to_owned(),
        kind: kind.to_owned(),
    }
}

/// Returns an object's conditions in the form `Ready=True (Served)`.
fn conditions(fixture: &Fixture, path: &str) -> Vec<String> {
    let status = fixture.server.get(path).expect("it")["status"].clone();
    let conditions = status["conditions"].as_array().into_iter().flatten();
    let text = |one: &Value, field: &str| one[field].as_str().unwrap_or_default().to_owned();
    conditions.map(|one| format!("{}={} ({})", text(one, "type"), text(one, "status"), text(one, "reason"))).collect()
}

#[tokio::test(start_paused = true)]
async fn domain_conditions_show_the_start_and_end_of_a_hold() {
    let fixture = Fixture::new();
    fixture.server.put_at(DOMAIN, json!({"metadata": {}, "domain": "example.com"}));
    let domain = NamespacedName { namespace: "fed".into(), name: "galactic".into() };
    let ready = condition("Ready", "True", "Served");
    let held = condition("Held", "True", "ManyObjectsGone");
    fixture.writer.domains(vec![(domain.clone(), Some(vec![ready.clone()]))]);
    fixture.idle(Duration::from_secs(2)).await;
    assert_eq!(conditions(&fixture, DOMAIN), ["Ready=True (Served)"]);
    fixture.writer.domains(vec![(domain.clone(), Some(vec![ready.clone(), held]))]);
    let event = fixture.until_event("ManyObjectsGone").await;
    assert_eq!((&event["type"], &event["regarding"]["kind"]), (&json!("Warning"), &json!("Domain")));
    assert_eq!(conditions(&fixture, DOMAIN), ["Ready=True (Served)", "Held=True (ManyObjectsGone)"]);
    fixture.writer.domains(vec![(domain.clone(), Some(vec![ready.clone()]))]);
    fixture.idle(Duration::from_secs(2)).await;
    assert_eq!(conditions(&fixture, DOMAIN), ["Ready=True (Served)", "Held=False (NothingHeld)"]);
    let writes = fixture.server.writes_to("domains").len();
    fixture.writer.domains(vec![(domain, Some(vec![ready]))]);
    fixture.idle(Duration::from_hours(3)).await;
    assert_eq!(fixture.server.writes_to("domains").len(), writes, "nothing changed");
}

#[tokio::test(start_paused = true)]
async fn a_domain_crd_without_status_is_reported_once_and_skipped_until_replaced() {
    let fixture = Fixture::new();
    fixture.server.put_at(DOMAIN, json!({"metadata": {}, "domain": "example.com"}));
    let domain = NamespacedName { namespace: "fed".into(), name: "galactic".into() };
    // Without the status subresource, the 404 names the object.
    let missing = json!({"kind": "Status", "code": 404, "reason": "NotFound",
        "details": {"name": "galactic", "kind": "domains"}});
    fixture.server.fail("domains/galactic/status", Fault::Response(404, missing));
    for reason in ["Served", "DomainShared", "Served", "DomainShared"] {
        fixture.writer.domains(vec![(domain.clone(), Some(vec![condition("Ready", "True", reason)]))]);
        fixture.idle(Duration::from_mins(1)).await;
    }
    let event = fixture.until_event("KindMissing").await;
    assert_eq!(event["regarding"]["kind"], "Lease");
    assert_eq!(fixture.server.writes_to("domains").len(), 1);
    fixture.server.clear_faults();
    fixture.idle(Duration::from_secs(15)).await;
    assert_eq!(conditions(&fixture, DOMAIN), ["Ready=True (DomainShared)"]);
}

#[tokio::test(start_paused = true)]
async fn held_and_unreadable_conditions_are_written_with_member_health() {
    let fixture = fixture();
    fixture.idle(Duration::from_secs(1)).await;
    let held = condition("Held", "True", "ManyObjectsGone");
    let unreadable = condition("ServiceUnreadable", "True", "Forbidden");
    fixture.writer.members(vec![("c1".into(), Some(vec![held, unreadable.clone()]))]);
    fixture.idle(Duration::from_secs(1)).await;
    assert!(fixture.server.writes_to("kubefedclusters").is_empty(), "its status may be somebody else's");
    fixture.writer.verdicts(vec![("c1".into(), Some(verdict(true, 5000)))]);
    fixture.idle(Duration::from_secs(1)).await;
    let healthy = ["Ready=True (ClusterReady)", "Offline=False (ClusterReachable)"];
    let forbidden = "ServiceUnreadable=True (Forbidden)";
    assert_eq!(conditions(&fixture, CLUSTER), [healthy[0], healthy[1], "Held=True (ManyObjectsGone)", forbidden]);
    fixture.writer.members(vec![("c1".into(), Some(vec![unreadable]))]);
    fixture.idle(Duration::from_secs(1)).await;
    assert_eq!(conditions(&fixture, CLUSTER), [healthy[0], healthy[1], forbidden, "Held=False (NothingHeld)"]);
    fixture.writer.members(vec![("c1".into(), None)]);
    fixture.idle(Duration::from_secs(1)).await;
    let over = ["ServiceUnreadable=False (Readable)", "Held=False (NothingHeld)"];
    assert_eq!(conditions(&fixture, CLUSTER), [healthy[0], healthy[1], over[0], over[1]]);
}

#[tokio::test(start_paused = true)]
async fn only_health_is_written_if_a_webhook_rejects_other_conditions() {
    let fixture = fixture();
    fixture.idle(Duration::from_secs(1)).await;
    let denied = json!({"kind": "Status", "code": 400, "reason": "BadRequest", "message":
        "admission webhook \"kubefedclusters.core.kubefed.io\" denied the request: Unsupported value: \"Held\""});
    fixture.server.fail_times("kubefedclusters/c1/status", Fault::Response(400, denied), 1);
    fixture.writer.members(vec![("c1".into(), Some(vec![condition("Held", "True", "ManyObjectsGone")]))]);
    fixture.writer.verdicts(vec![("c1".into(), Some(verdict(true, 5000)))]);
    fixture.idle(Duration::from_secs(1)).await;
    let healthy = ["Ready=True (ClusterReady)", "Offline=False (ClusterReachable)"];
    assert_eq!(conditions(&fixture, CLUSTER), healthy);
    fixture.idle(Duration::from_hours(1)).await;
    assert_eq!(
        conditions(&fixture, CLUSTER),
        [healthy[0], healthy[1], "Held=True (ManyObjectsGone)"],
        "the webhook is gone"
    );
}

fn secret(server: &ApiServer, expires: &str) {
    server.put_at(
        SECRET,
        json!({
            "metadata": {"annotations": {SERVICE_ACCOUNT_ANNOTATION: "fed/c1-host", EXPIRES_ANNOTATION: expires}},
            "data": {"token": "b2xk", "ca.crt": "Y2E="},
        }),
    );
}

fn next_token(server: &ApiServer, expires: &str) {
    server.put_at(ACCOUNT, json!({}));
    server.set_token("new", expires);
}

fn secret_ref() -> SecretRef {
    SecretRef { namespace: "fed".to_owned(), name: "c1-token".to_owned() }
}

#[tokio::test(start_paused = true)]
async fn a_token_is_renewed_after_a_tenth_of_its_lifetime_and_other_keys_are_kept() {
    let (host, member) = (api_server(), api_server());
    secret(&host, "2026-01-02T00:00:00Z");
    next_token(&member, "2026-01-03T00:00:00Z");
    let at = |text: &str| {
        let time: jiff::Timestamp = text.parse().expect("a time");
        Timestamp(time.as_millisecond())
    };
    let renewed = |now: Timestamp| {
        let (host, member) = (host.client(), member.client());
        async move { renew(&host, &member, &secret_ref(), true, now).await }
    };
    let early = renewed(at("2026-01-01T00:00:00Z")).await.expect("nothing to do");
    assert_eq!(early, Renewal::NotDue(at("2026-01-01T02:24:00Z")));
    let done = renewed(at("2026-01-01T10:00:00Z")).await.expect("a new token");
    assert_eq!(done, Renewal::Renewed(at("2026-01-03T00:00:00Z")));
    let secret = host.get(SECRET).expect("the Secret");
    assert_eq!(secret["data"], json!({"token": "bmV3", "ca.crt": "Y2E="}));
    assert_eq!(secret["metadata"]["annotations"][EXPIRES_ANNOTATION], "2026-01-03T00:00:00Z");
    assert_eq!(secret["metadata"]["annotations"][SERVICE_ACCOUNT_ANNOTATION], "fed/c1-host");
}

#[tokio::test(start_paused = true)]
async fn a_token_without_a_later_expiry_and_a_foreign_secret_cause_no_write() {
    let (host, member) = (api_server(), api_server());
    secret(&host, "2026-01-02T00:00:00Z");
    next_token(&member, "2026-01-02T00:00:00Z");
    let late = Timestamp(4_000_000_000_000);
    let outcome = renew(&host.client(), &member.client(), &secret_ref(), true, late).await;
    assert!(matches!(outcome, Err(TokenError::Unusable(_))), "{outcome:?}");
    host.put_at(SECRET, json!({"metadata": {}, "data": {"token": "b2xk"}}));
    let outcome = renew(&host.client(), &member.client(), &secret_ref(), true, late).await.expect("nothing to do");
    assert_eq!(outcome, Renewal::NotOurs);
    assert!(host.writes_to("").is_empty());
}

struct OneMember(ApiServer);

impl Members for OneMember {
    fn secrets(&self) -> Vec<(ClusterName, SecretRef)> {
        vec![("c1".into(), secret_ref())]
    }

    fn client(&self, _: &ClusterName) -> Option<kube::Client> {
        Some(self.0.client())
    }
}

#[tokio::test(start_paused = true)]
async fn the_leader_renews_tokens_and_reports_failures() {
    let (host, member) = (api_server(), api_server());
    let in_hours = |hours: i64| jiff::Timestamp::from_second(unix_time() + hours * 3600).expect("a time").to_string();
    let expires = in_hours(1);
    secret(&host, &expires);
    host.put_at(CLUSTER, json!({"metadata": {"name": "c1", "namespace": "fed"}}));
    let (leadership, receiver) = watch::channel(Leadership::Follower { holder: None });
    let recorder = recorder(host.client(), "r", receiver.clone());
    let members: Arc<dyn Members> = Arc::new(OneMember(member.clone()));
    tokio::spawn(keep_renewed(host.client(), members, receiver, recorder));
    tokio::time::sleep(Duration::from_mins(10)).await;
    assert!(host.writes_to("").is_empty() && member.log().is_empty(), "a follower leaves it to the holder");

    leadership.send_replace(leader());
    let is_failure_event = |one: &&Value| one["reason"] == "TokenRenewalFailed";
    host.until("the Event is written", |server| server.objects().values().any(|one| is_failure_event(&one))).await;
    let objects = host.objects();
    let event = objects.values().find(is_failure_event).expect("the Event");
    let remedy = format!("the old one expires at {expires}; join the cluster again before that");
    assert!(event["note"].as_str().is_some_and(|note| note.contains(&remedy)), "{event}");
    let uid = &objects[CLUSTER]["metadata"]["uid"];
    assert!(uid.is_string() && event["regarding"]["uid"] == *uid, "`kubectl describe` looks for it: {event}");
    next_token(&member, &in_hours(24));
    host.until("a new token", |server| server.get(SECRET).expect("it")["data"]["token"] == "bmV3").await;
    let writes = host.writes_to("secrets").len();
    tokio::time::sleep(Duration::from_hours(2)).await;
    assert_eq!(host.writes_to("secrets").len(), writes);
}

#[tokio::test(start_paused = true)]
async fn a_follower_replaces_an_expired_token() {
    let (host, member) = (api_server(), api_server());
    let in_hours = |hours: i64| jiff::Timestamp::from_second(unix_time() + hours * 3600).expect("a time").to_string();
    secret(&host, &in_hours(-1));
    next_token(&member, &in_hours(24));
    let (_leadership, receiver) = watch::channel(Leadership::Follower { holder: None });
    let recorder = recorder(host.client(), "r", receiver.clone());
    tokio::spawn(keep_renewed(host.client(), Arc::new(OneMember(member)), receiver, recorder));
    host.until("a new token", |server| server.get(SECRET).expect("it")["data"]["token"] == "bmV3").await;
}

#[tokio::test(start_paused = true)]
async fn an_event_that_is_repeated_becomes_a_series() {
    let server = api_server();
    let (_leadership, receiver) = watch::channel(leader());
    let recorder = recorder(server.client(), "replica-1", receiver);
    let notice = Notice {
        regarding: Regarding {
            api_version: "core.kubefed.io/v1beta1".to_owned(),
            kind: "KubeFedCluster".to_owned(),
            namespace: "fed".to_owned(),
            name: "c1".to_owned(),
            uid: None,
        },
        reason: "ClusterNotReachable".to_owned(),
        about: "".into(),
        note: "x".repeat(5000),
        is_warning: true,
    };
    for _ in 0..11 {
        recorder.tell(notice.clone());
        tokio::time::sleep(Duration::from_mins(1)).await;
    }
    let writes = server.writes_to("/events");
    assert_eq!(writes.iter().map(|one| one.method.as_str()).collect::<Vec<_>>(), ["POST", "PATCH"]);
    assert_eq!(writes[0].body["note"].as_str().map(str::len), Some(1024));
    assert_eq!(writes[0].body["reportingInstance"], "replica-1");
    assert_eq!(writes[1].body["series"]["count"], 11);
    server.fail("/events", Fault::Response(403, json!({"kind": "Status"})));
    recorder.tell(Notice { reason: "Other".to_owned(), ..notice });
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(recorder.counts().failed, 1);
}
