//! Follows the readiness of one member second by second, with the real prober and the default timers on a paused clock.

use std::{ops::RangeInclusive, time::Duration};

use mcdns_model::{
    discovery::{KarmadaMembers, SourceKind},
    member::HealthMode,
};
use serde_json::json;
use support::{
    api_server::{ApiServer, Fault, Resource},
    random::Rng,
};
use tokio::time::{Instant, timeout_at};

use crate::harness::{Federation, Observer, cluster};

#[derive(Clone)]
enum Event {
    /// The member's API server fails every probe in this way.
    Fail(Fault),
    Recover,
    /// A controller writes the condition Ready, with the reason `Written`.
    Write {
        manager: &'static str,
        status: &'static str,
    },
    CheckFails,
}

const OWN_WRITE: Event = Event::Write { manager: "mcdns", status: "True" };
const FOREIGN_WRITE: Event = Event::Write { manager: "controller-manager", status: "True" };

fn federation() -> Federation {
    let mut federation = Federation::new(&["us"]);
    federation.options.health.mode = HealthMode::Auto;
    federation
}

fn apply(federation: &Federation, observer: &Observer, event: Event, second: u64) {
    match event {
        Event::Fail(fault) => federation.member("us").fail("/readyz", fault),
        Event::Recover => federation.member("us").clear_faults(),
        Event::Write { manager, status } => {
            let probed = jiff::Timestamp::now() + Duration::from_secs(second);
            let mut object = cluster("us");
            object["metadata"]["managedFields"] = json!([{"manager": manager, "operation": "Update",
                "time": "2026-01-01T00:00:00Z", "fieldsV1": {"f:status": {}}}]);
            object["status"] = json!({"conditions": [{"type": "Ready", "status": status, "reason": "Written",
                "lastProbeTime": probed.to_string(), "lastTransitionTime": "2026-01-01T00:00:00Z"}]});
            federation.host.put(object);
        }
        Event::CheckFails => observer.handle.suspect("us".into()),
    }
}

/// The status and the reason of the Ready condition that the engine uses.
fn readiness(observer: &Observer) -> Option<String> {
    let ready = observer.engine.facts().cluster_state("us")?.conditions.ready.as_ref()?;
    Some(format!("{:?} {}", ready.status, ready.reason.as_deref().unwrap_or("-")))
}

/// Applies each event at its second. Asserts that the readiness changes as `expected` within three minutes, each time
/// within the given seconds.
async fn follow(federation: &Federation, events: &[(u64, Event)], expected: &[(&str, RangeInclusive<u64>)]) {
    let mut observer = federation.observe();
    observer.until("the first readiness", |observer| readiness(observer).is_some()).await;
    let start = Instant::now();
    let mut changes = vec![(readiness(&observer).expect("a readiness"), 0)];
    for second in 0..180 {
        for (_, event) in events.iter().filter(|(at, _)| *at == second) {
            apply(federation, &observer, event.clone(), second);
        }
        while timeout_at(start + Duration::from_secs(second + 1), observer.next()).await.is_ok() {
            changes.push((readiness(&observer).expect("a readiness"), second));
        }
    }
    changes.dedup_by(|later, earlier| later.0 == earlier.0);
    let is_expected = changes.len() == expected.len()
        && changes.iter().zip(expected).all(|((found, at), (wanted, seconds))| found == wanted && seconds.contains(at));
    assert!(is_expected, "{changes:?}");
}

const READY: &str = "True ClusterReady";
const UNREACHABLE: &str = "Unknown ClusterNotReachable";
const WRITTEN: &str = "True Written";

/// Repeats a write once a period.
fn writes(seconds: RangeInclusive<u64>, write: &Event) -> Vec<(u64, Event)> {
    seconds.step_by(10).map(|second| (second, write.clone())).collect()
}

#[tokio::test(start_paused = true)]
async fn a_member_that_closes_connections_is_unready_after_three_probes() {
    let events = [(1, Event::Fail(Fault::Cut)), (60, Event::Recover)];
    follow(&federation(), &events, &[(READY, 0..=0), (UNREACHABLE, 28..=30), (READY, 60..=70)]).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_drops_packets_is_unready_after_three_timeouts() {
    let events = [(1, Event::Fail(Fault::Hang)), (60, Event::Recover)];
    follow(&federation(), &events, &[(READY, 0..=0), (UNREACHABLE, 31..=33), (READY, 60..=70)]).await;
}

#[tokio::test(start_paused = true)]
async fn a_written_status_counts_until_it_expires() {
    let mut events = writes(1..=51, &OWN_WRITE);
    events.push((1, Event::Fail(Fault::Cut)));
    follow(&federation(), &events, &[(READY, 0..=0), (WRITTEN, 1..=1), (UNREACHABLE, 81..=82)]).await;
}

#[tokio::test(start_paused = true)]
async fn a_status_that_expires_changes_no_entry_if_the_probes_say_the_same() {
    let federation = federation();
    let mut observer = federation.observe();
    observer.until("the first readiness", |observer| readiness(observer).is_some()).await;
    let mut object = cluster("us");
    object["status"] = json!({"conditions": [{"type": "Ready", "status": "True", "reason": "ClusterReady",
        "lastProbeTime": jiff::Timestamp::now().to_string(), "lastTransitionTime": jiff::Timestamp::now().to_string()}]});
    federation.host.put(object);
    let entry = |observer: &Observer| observer.engine.facts().cluster_state("us").expect("a member").fact().clone();
    observer.until("the written status", |observer| entry(observer).ready.is_some()).await;
    let written = entry(&observer);
    let end = Instant::now() + Duration::from_secs(120);
    while timeout_at(end, observer.next()).await.is_ok() {
        assert_eq!(entry(&observer), written);
    }
}

#[tokio::test(start_paused = true)]
async fn one_late_write_does_not_override_the_probes() {
    let events = [(1, OWN_WRITE), (35, Event::Fail(Fault::Cut)), (90, OWN_WRITE)];
    follow(&federation(), &events, &[(READY, 0..=0), (WRITTEN, 1..=1), (READY, 31..=32), (UNREACHABLE, 56..=66)]).await;
}

#[tokio::test(start_paused = true)]
async fn a_second_controller_overrides_the_probes_after_three_periods() {
    let mut events = writes(50..=180, &FOREIGN_WRITE);
    events.push((1, Event::Fail(Fault::Cut)));
    follow(&federation(), &events, &[(READY, 0..=0), (UNREACHABLE, 28..=33), (WRITTEN, 80..=90)]).await;
}

#[tokio::test(start_paused = true)]
async fn the_status_of_karmada_never_expires() {
    let mut federation = Federation::new(&[]);
    federation.discovery.sources = [SourceKind::Karmada].into();
    federation.discovery.inventories.karmada_members = KarmadaMembers::Direct;
    let api_version = "cluster.karmada.io/v1alpha1";
    federation.host.add_resource(Resource { api_version, kind: "Cluster", plural: "clusters" });
    federation.members.lock().unwrap().insert("us".to_owned(), ApiServer::member());
    federation.secret("us", "first");
    federation.host.put(json!({"apiVersion": api_version, "kind": "Cluster", "metadata": {"name": "us"},
        "spec": {"syncMode": "Push", "apiEndpoint": "https://us",
            "secretRef": {"namespace": crate::harness::SYSTEM, "name": "us-token"}},
        "status": {"conditions": [{"type": "Ready", "status": "True", "reason": "Written"}]}}));
    follow(&federation, &[(1, Event::Fail(Fault::Hang)), (5, Event::CheckFails)], &[(WRITTEN, 0..=0)]).await;
    assert!(federation.member("us").requests("/readyz") > 10);
}

#[tokio::test(start_paused = true)]
async fn after_a_failed_check_one_timeout_suffices() {
    let events = [(1, Event::Fail(Fault::Hang)), (8, Event::CheckFails)];
    follow(&federation(), &events, &[(READY, 0..=0), (UNREACHABLE, 11..=11)]).await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_check_that_the_api_server_survives_lowers_no_later_threshold() {
    let events = [(1, Event::CheckFails), (2, Event::Fail(Fault::Cut))];
    follow(&federation(), &events, &[(READY, 0..=0), (UNREACHABLE, 29..=34)]).await;
}

#[tokio::test(start_paused = true)]
async fn the_stated_time_is_an_upper_limit_and_one_stall_is_one_failure() {
    let mut random = Rng::from_env();
    for _ in 0..scale::cases(200) {
        let mut federation = federation();
        let mut seconds = |limit| Duration::from_secs(1 + random.below(limit) as u64);
        let health = &mut federation.options.health;
        health.period = seconds(6);
        health.timeout = seconds(4);
        health.failure_threshold = 2 + u32::from(seconds(2).as_secs() == 1);
        let health = *health;
        let mut observer = federation.observe();
        observer.until("it is ready", |observer| readiness(observer).as_deref() == Some(READY)).await;
        tokio::time::sleep(seconds(6000) / 1000).await;

        let failed = Instant::now();
        federation.member("us").fail("/", Fault::Hang);
        observer.until("it is lost", |observer| readiness(observer).as_deref() == Some(UNREACHABLE)).await;
        // The source pauses for some milliseconds between two batches.
        let limits = health.timeout * health.failure_threshold..=health.until_unready() + Duration::from_millis(20);
        assert!(limits.contains(&failed.elapsed()), "{:?} with {health:?}", failed.elapsed());
    }
}
