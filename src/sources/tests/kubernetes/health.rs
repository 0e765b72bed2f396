//! Tests the health probes of members, and whether mcdns or another controller writes their status. A *verdict* is the
//! status that mcdns would write to a KubeFedCluster.

use std::time::Duration;

use mcdns_model::{ClusterName, ConditionStatus, ObjectKey, ResourceKind, Timestamp, member::HealthMode};
use serde_json::{Value, json};
use support::api_server::Fault;
use tokio::time::Instant;

use crate::harness::{Federation, Observer, SYSTEM, cluster, service};

fn us() -> ClusterName {
    "us".into()
}

fn written(status: &str, probed: &jiff_time::Text) -> Value {
    let mut object = cluster("us");
    object["metadata"]["managedFields"] = json!([{"manager": "controller-manager", "operation": "Update",
        "time": "2026-01-01T00:00:00Z", "fieldsV1": {"f:status": {}}}]);
    object["status"] = json!({"conditions": [{"type": "Ready", "status": status, "reason": "Written",
        "lastProbeTime": probed.0, "lastTransitionTime": "2026-01-01T00:00:00Z"}]});
    object
}

/// Times as API servers write them.
mod jiff_time {
    use std::time::{SystemTime, UNIX_EPOCH};

    pub(crate) struct Text(pub(crate) String);

    /// This many seconds from now; may be negative.
    pub(crate) fn from_now(seconds: i64) -> Text {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970");
        let seconds = i64::try_from(since.as_secs()).expect("before the year 292277026596") + seconds;
        Text(jiff::Timestamp::from_second(seconds).expect("a time").to_string())
    }
}

use jiff_time::from_now;

/// Reason of the condition Ready as reported.
fn ready(observer: &Observer) -> Option<(ConditionStatus, String)> {
    let ready = observer.engine.facts().cluster_state("us")?.conditions.ready.as_ref()?;
    Some((ready.status, ready.reason.as_deref().unwrap_or_default().to_owned()))
}

#[tokio::test]
async fn each_probe_failure_has_its_reason() {
    let cases = [
        (Fault::Status(401), "Unauthorized"),
        (Fault::Status(403), "Unauthorized"),
        (Fault::Status(500), "ClusterNotReady"),
        (Fault::Garbage, "ClusterNotReady"),
        (Fault::Hang, "ClusterNotReachable"),
    ];
    for (fault, reason) in cases {
        let mut federation = Federation::new(&["us"]);
        if matches!(fault, Fault::Hang) {
            federation.options.health.timeout = Duration::from_millis(300);
        }
        federation.member("us").fail("/readyz", fault.clone());
        let mut observer = federation.observe();
        observer.until("a verdict", |observer| observer.verdicts.contains_key(&us())).await;
        assert_eq!(observer.verdicts[&us()].ready.reason, reason, "{fault:?}");
        assert_ne!(observer.verdicts[&us()].ready.status, ConditionStatus::True);
    }
}

#[tokio::test]
async fn the_advice_for_a_rejected_token_names_the_member() {
    let federation = Federation::new(&["us"]);
    federation.member("us").fail("/readyz", Fault::Status(401));
    let mut observer = federation.observe();
    observer.until("a verdict", |observer| observer.verdicts.contains_key(&us())).await;
    let message = &observer.verdicts[&us()].ready.message;
    assert!(message.contains("run `mcdns join us` again"), "{message}");
}

#[tokio::test(start_paused = true)]
async fn a_new_cluster_always_has_a_verdict_within_seconds() {
    // A hanging member takes three probes of three seconds.
    for (fault, seconds) in [(None, 1), (Some(Fault::Status(500)), 1), (Some(Fault::Cut), 1), (Some(Fault::Hang), 10)] {
        let federation = Federation::new(&["eu"]);
        let mut observer = federation.observe();
        observer.until("the first cluster", |observer| observer.verdicts.len() == 1).await;
        let member = federation.join("us");
        if let Some(fault) = fault.clone() {
            member.fail("/readyz", fault);
        }
        let joined = Instant::now();
        observer.until("a verdict", |observer| observer.verdicts.contains_key(&us())).await;
        assert!(joined.elapsed() <= Duration::from_secs(seconds), "{fault:?}: {:?}", joined.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_that_misses_its_first_probes_is_never_unready() {
    let federation = Federation::new(&["us"]);
    federation.member("us").fail_times("/readyz", Fault::Hang, 2);
    let mut observer = federation.observe();
    observer.until("a verdict", |observer| observer.verdicts.contains_key(&us())).await;
    assert_eq!(observer.verdicts[&us()].ready.reason, "ClusterReady");
}

#[tokio::test]
async fn probes_fall_back_to_healthz() {
    let federation = Federation::new(&["us"]);
    federation.member("us").set_readyz(None);
    let mut observer = federation.observe();
    observer.until("a verdict", |observer| observer.verdicts.contains_key(&us())).await;
    assert_eq!(observer.verdicts[&us()].ready.reason, "ClusterReady");
}

#[tokio::test]
async fn a_member_is_unready_after_three_failures_and_ready_after_one_success() {
    let mut federation = Federation::new(&["us"]);
    federation.options.health.period = Duration::from_millis(50);
    let mut observer = federation.observe();
    observer.until("it is ready", |observer| observer.verdicts.contains_key(&us())).await;
    let member = federation.member("us");
    let before = member.requests("/readyz");
    member.set_readyz(Some((500, "[-]etcd failed: reason withheld\n")));
    observer.until("it is lost", |observer| observer.verdicts[&us()].ready.status == ConditionStatus::False).await;
    assert!(member.requests("/readyz") >= before + 3);
    assert!(observer.verdicts[&us()].ready.message.contains("etcd"));
    assert_eq!(ready(&observer), Some((ConditionStatus::False, "ClusterNotReady".to_owned())));
    member.set_readyz(Some((200, "ok")));
    observer.until("it is back", |observer| observer.verdicts[&us()].ready.status == ConditionStatus::True).await;
}

#[tokio::test]
async fn mcdns_only_observes_while_another_controller_writes_health() {
    let mut federation = Federation::new(&["us"]);
    federation.options.health.mode = HealthMode::Auto;
    federation.host.put(written("False", &from_now(0)));
    let mut observer = federation.observe();
    observer.next().await;
    assert!(observer.verdicts.is_empty());
    // The fresh condition takes precedence over the local probe.
    assert_eq!(ready(&observer), Some((ConditionStatus::False, "Written".to_owned())));
    let report = observer.report("the mode", |report| report.members.contains_key(&us())).await;
    let health = report.members[&us()].health.clone().expect("a member has health");
    assert_eq!((health.mode, health.written_counts), (HealthMode::Observe, true));
    assert!(health.why.contains("controller-manager"), "{}", health.why);
}

#[tokio::test]
async fn verdicts_are_withdrawn_when_another_controller_starts_writing() {
    let mut federation = Federation::new(&["us"]);
    federation.options.health.mode = HealthMode::Auto;
    federation.host.put(written("False", &from_now(-3600)));
    let mut observer = federation.observe();
    observer.until("a verdict", |observer| observer.verdicts.contains_key(&us())).await;
    federation.host.put(written("False", &from_now(0)));
    observer.until("the verdict is withdrawn", |observer| !observer.verdicts.contains_key(&us())).await;
}

#[tokio::test]
async fn mcdns_takes_over_from_an_expired_condition() {
    let mut federation = Federation::new(&["us"]);
    federation.options.health.mode = HealthMode::Auto;
    federation.host.put(written("False", &from_now(-3600)));
    let mut observer = federation.observe();
    observer
        .until("the local probe applies", |observer| {
            ready(observer) == Some((ConditionStatus::True, "ClusterReady".to_owned()))
        })
        .await;
    observer.until("a verdict", |observer| observer.verdicts.contains_key(&us())).await;
}

#[tokio::test]
async fn the_grace_period_continues_after_the_other_controller_stops() {
    let mut federation = Federation::new(&["us"]);
    federation.options.health.mode = HealthMode::Auto;
    federation.member("us").set_readyz(Some((500, "no")));
    federation.host.put(written("False", &from_now(-3600)));
    let mut observer = federation.observe();
    observer
        .until("the local probe applies", |observer| {
            ready(observer) == Some((ConditionStatus::False, "ClusterNotReady".to_owned()))
        })
        .await;
    let since = observer.engine.facts().cluster_state("us").and_then(|cluster| cluster.since);
    let first: jiff::Timestamp = "2026-01-01T00:00:00Z".parse().expect("a time");
    assert_eq!(since, Some(Timestamp(first.as_millisecond())));
}

#[tokio::test]
async fn a_condition_expires_even_while_the_host_is_unavailable() {
    let mut federation = Federation::new(&["us"]);
    federation.options.health.mode = HealthMode::Auto;
    federation.options.health.period = Duration::from_millis(700);
    federation.host.put(written("False", &from_now(0)));
    let mut observer = federation.observe();
    observer.next().await;
    federation.host.fail("/", Fault::Status(500));
    federation.host.cut_watches();
    observer
        .until("the local probe applies", |observer| {
            ready(observer) == Some((ConditionStatus::True, "ClusterReady".to_owned()))
        })
        .await;
}

#[tokio::test]
async fn observe_mode_never_writes_health() {
    let mut federation = Federation::new(&["us"]);
    federation.options.health.mode = HealthMode::Observe;
    federation.options.health.period = Duration::from_millis(20);
    let mut observer = federation.observe();
    observer.next().await;
    let member = federation.member("us");
    while member.requests("/readyz") < 5 {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert!(observer.batches.try_recv().is_err());
    assert!(observer.verdicts.is_empty());
}

#[tokio::test]
async fn a_member_whose_secret_is_gone_stays_ready_while_it_answers() {
    let mut federation = Federation::new(&["us"]);
    federation.options.health.period = Duration::from_millis(50);
    let mut observer = federation.observe();
    observer.until("it is ready", |observer| observer.verdicts.contains_key(&us())).await;
    assert!(federation.host.delete("secrets", SYSTEM, "us-token"));
    let report = observer.report("a finding", |report| !report.findings.is_empty()).await;
    assert!(report.findings[0].message.contains("us-token does not exist"), "{:?}", report.findings);
    assert_eq!(report.members[&us()].misconfigured, None);
    let member = federation.member("us");
    let before = member.requests("/readyz");
    while member.requests("/readyz") < before + 5 {
        observer.next().await;
    }
    assert_eq!(observer.verdicts[&us()].ready.status, ConditionStatus::True);
    // Without its Secret, the member is still probed through the existing client.
    member.set_readyz(Some((500, "no")));
    observer.until("it is lost", |observer| observer.verdicts[&us()].ready.status == ConditionStatus::False).await;
}

#[tokio::test(start_paused = true)]
async fn each_required_success_takes_one_period() {
    let mut federation = Federation::new(&["us"]);
    federation.options.health.success_threshold = 2;
    let member = federation.member("us");
    member.fail("/readyz", Fault::Hang);
    let mut observer = federation.observe();
    observer.until("a verdict", |observer| observer.verdicts.contains_key(&us())).await;
    let before = member.requests("/readyz");
    member.clear_faults();
    while member.requests("/readyz") == before {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let first = Instant::now();
    observer.until("it is back", |observer| observer.verdicts[&us()].ready.status == ConditionStatus::True).await;
    assert!(first.elapsed() > federation.options.health.period / 2, "{:?}", first.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_recovered_member_is_read_at_once() {
    let mut federation = Federation::new(&["us"]);
    federation.options.health.period = Duration::from_secs(1);
    let member = federation.member("us");
    let mut observer = federation.observe();
    observer.next().await;
    member.fail("/", Fault::Status(500));
    member.cut_watches();
    // Waits until the maximum backoff has just begun.
    while member.requests("/services") < 15 {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    member.put(service("web", "192.0.2.1"));
    member.clear_faults();
    let recovered_at = Instant::now();
    observer
        .until("it is read", |observer| observer.has(&ObjectKey::member(&us(), ResourceKind::Service, "shop", "web")))
        .await;
    assert!(recovered_at.elapsed() < Duration::from_secs(3), "{:?}", recovered_at.elapsed());
}

#[tokio::test]
async fn a_member_that_only_the_other_controller_reaches_is_unreadable() {
    let mut federation = Federation::new(&["us"]);
    federation.options.health.mode = HealthMode::Observe;
    federation.options.health.period = Duration::from_millis(50);
    let mut observer = federation.observe();
    observer.next().await;
    let is_unreadable = |observer: &Observer| {
        observer.cluster("us").is_some_and(|us| us.unreadable.contains_key(&ResourceKind::Service))
    };
    federation.member("us").fail("/", Fault::Status(401));
    observer.until("Services are marked unreadable", is_unreadable).await;
    federation.member("us").clear_faults();
    observer.until("Services are readable again", |observer| !is_unreadable(observer)).await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_check_replaces_a_hanging_probe_with_one_that_decides() {
    let mut federation = Federation::new(&["us"]);
    federation.options.health.period = Duration::from_mins(1);
    let member = federation.member("us");
    let mut observer = federation.observe();
    observer.until("it is ready", |observer| observer.verdicts.contains_key(&us())).await;
    let before = member.requests("/readyz");
    member.fail("/readyz", Fault::Hang);
    while member.requests("/readyz") == before {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let failed_at = Instant::now();
    observer.handle.suspect(us());
    observer.until("it is lost", |observer| observer.verdicts[&us()].ready.status == ConditionStatus::Unknown).await;
    assert!(failed_at.elapsed() < federation.options.health.timeout.mul_f32(1.5));
    assert_eq!(member.requests("/readyz"), before + 2);
}

#[tokio::test(start_paused = true)]
async fn a_failed_check_causes_one_probe_unless_another_controller_writes_health() {
    for (mode, probes) in [(HealthMode::Own, 1), (HealthMode::Observe, 0)] {
        let mut federation = Federation::new(&["us"]);
        federation.options.health.mode = mode;
        federation.options.health.period = Duration::from_mins(1);
        let mut observer = federation.observe();
        observer.next().await;
        let before = federation.member("us").requests("/readyz");
        observer.handle.suspect(us());
        observer.handle.suspect("of-another-site".into());
        tokio::time::sleep(Duration::from_secs(30)).await;
        assert_eq!(federation.member("us").requests("/readyz"), before + probes);
    }
}

#[tokio::test]
async fn the_stored_authority_that_expires_last_counts() {
    let authority = |year| {
        let mut parameters = rcgen::CertificateParams::default();
        parameters.not_before = rcgen::date_time_ymd(2020, 1, 1);
        parameters.not_after = rcgen::date_time_ymd(year, 1, 1);
        parameters.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap().pem()
    };
    let federation = Federation::new(&["us"]);
    let mut observer = federation.observe();
    for (bundle, expected) in
        [(authority(2030), "2030-01-01T00:00:00Z"), (authority(2060) + &authority(2030), "2060-01-01T00:00:00Z")]
    {
        let mut object = cluster("us");
        object["spec"]["caBundle"] = json!(data_encoding::BASE64.encode(bundle.as_bytes()));
        federation.host.put(object);
        while observer.handle.member_authorities().first().is_none_or(|(_, ca)| ca.expires.to_string() != expected) {
            observer.next().await;
        }
    }
}
