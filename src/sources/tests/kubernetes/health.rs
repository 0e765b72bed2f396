//! Health of members, and who maintains it.

use std::time::Duration;

use mcdns_core::model::{ClusterName, ConditionStatus, Kind, ObjectKey, Timestamp};
use mcdns_sources::kubernetes::HealthMode;
use serde_json::{Value, json};
use support::api_server::Fault;
use tokio::time::Instant;

use crate::world::{SYSTEM, View, World, cluster, service};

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
    pub(crate) fn now_and(seconds: i64) -> Text {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970");
        let seconds = i64::try_from(since.as_secs()).expect("before the year 292277026596") + seconds;
        Text(jiff::Timestamp::from_second(seconds).expect("a time").to_string())
    }
}

use jiff_time::now_and;

/// Reason of the condition Ready as reported.
fn ready(view: &View) -> Option<(ConditionStatus, String)> {
    let ready = view.cluster("us")?.ready.as_ref()?;
    Some((ready.status, ready.reason.as_deref().unwrap_or_default().to_owned()))
}

#[tokio::test]
async fn reasons_tell_apart_what_is_wrong() {
    let cases = [
        (Fault::Status(401), "Unauthorized"),
        (Fault::Status(403), "Unauthorized"),
        (Fault::Status(500), "ClusterNotReady"),
        (Fault::Garbage, "ClusterNotReady"),
        (Fault::Hang, "ClusterNotReachable"),
    ];
    for (fault, reason) in cases {
        let mut world = World::new(&["us"]);
        if matches!(fault, Fault::Hang) {
            world.options.health.timeout = Duration::from_millis(300);
        }
        world.member("us").fail("/readyz", fault.clone());
        let mut view = world.observe();
        view.until("a verdict", |view| view.verdicts.contains_key(&us())).await;
        assert_eq!(view.verdicts[&us()].ready.reason, reason, "{fault:?}");
        assert_ne!(view.verdicts[&us()].ready.status, ConditionStatus::True);
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_cluster_has_a_verdict_within_five_seconds_whatever_it_does() {
    for fault in [None, Some(Fault::Status(500)), Some(Fault::Hang)] {
        let world = World::new(&["eu"]);
        let mut view = world.observe();
        view.until("the first cluster", |view| view.verdicts.len() == 1).await;
        let member = world.join("us");
        if let Some(fault) = fault.clone() {
            member.fail("/readyz", fault);
        }
        let joined = Instant::now();
        view.until("a verdict", |view| view.verdicts.contains_key(&us())).await;
        assert!(joined.elapsed() <= Duration::from_secs(5), "{fault:?}: {:?}", joined.elapsed());
    }
}

#[tokio::test]
async fn a_server_without_readyz_is_asked_for_healthz() {
    let world = World::new(&["us"]);
    world.member("us").set_readyz(None);
    let mut view = world.observe();
    view.until("a verdict", |view| view.verdicts.contains_key(&us())).await;
    assert_eq!(view.verdicts[&us()].ready.reason, "ClusterReady");
}

#[tokio::test]
async fn a_member_is_lost_after_three_failures_and_back_after_one_success() {
    let mut world = World::new(&["us"]);
    world.options.health.period = Duration::from_millis(50);
    let mut view = world.observe();
    view.until("it is ready", |view| view.verdicts.contains_key(&us())).await;
    let member = world.member("us");
    let before = member.requests("/readyz");
    member.set_readyz(Some((500, "[-]etcd failed: reason withheld\n")));
    view.until("it is lost", |view| view.verdicts[&us()].ready.status == ConditionStatus::False).await;
    assert!(member.requests("/readyz") >= before + 3);
    assert!(view.verdicts[&us()].ready.message.contains("etcd"));
    assert_eq!(ready(&view), Some((ConditionStatus::False, "ClusterNotReady".to_owned())));
    member.set_readyz(Some((200, "ok")));
    view.until("it is back", |view| view.verdicts[&us()].ready.status == ConditionStatus::True).await;
}

#[tokio::test]
async fn while_somebody_else_writes_mcdns_only_observes() {
    let mut world = World::new(&["us"]);
    world.options.health.mode = HealthMode::Auto;
    world.host.put(written("False", &now_and(0)));
    let mut view = world.observe();
    view.next().await;
    assert!(view.verdicts.is_empty());
    // Our own probe disagrees, and the recently written condition counts.
    assert_eq!(ready(&view), Some((ConditionStatus::False, "Written".to_owned())));
    let report = view.report("the mode", |report| report.members.contains_key(&us())).await;
    let health = report.members[&us()].health.clone().expect("a member has health");
    assert_eq!((health.mode, health.written_counts), (HealthMode::Observe, true));
    assert!(health.why.contains("controller-manager"), "{}", health.why);
}

#[tokio::test]
async fn what_was_to_be_written_is_taken_back_when_somebody_else_begins_to_write() {
    let mut world = World::new(&["us"]);
    world.options.health.mode = HealthMode::Auto;
    world.host.put(written("False", &now_and(-3600)));
    let mut view = world.observe();
    view.until("a verdict", |view| view.verdicts.contains_key(&us())).await;
    world.host.put(written("False", &now_and(0)));
    view.until("it is taken back", |view| !view.verdicts.contains_key(&us())).await;
}

#[tokio::test]
async fn what_was_written_long_ago_counts_no_more_and_mcdns_takes_over() {
    let mut world = World::new(&["us"]);
    world.options.health.mode = HealthMode::Auto;
    world.host.put(written("False", &now_and(-3600)));
    let mut view = world.observe();
    view.until("our own probe counts", |view| ready(view) == Some((ConditionStatus::True, "ClusterReady".to_owned())))
        .await;
    view.until("a verdict", |view| view.verdicts.contains_key(&us())).await;
}

#[tokio::test]
async fn the_grace_of_a_lost_member_goes_on_when_its_writer_is_gone() {
    let mut world = World::new(&["us"]);
    world.options.health.mode = HealthMode::Auto;
    world.member("us").set_readyz(Some((500, "no")));
    world.host.put(written("False", &now_and(-3600)));
    let mut view = world.observe();
    view.until("our own probe counts", |view| {
        ready(view) == Some((ConditionStatus::False, "ClusterNotReady".to_owned()))
    })
    .await;
    let since = view.cluster("us").and_then(|cluster| cluster.ready.as_ref()?.since);
    let first: jiff::Timestamp = "2026-01-01T00:00:00Z".parse().expect("a time");
    assert_eq!(since, Some(Timestamp(first.as_millisecond())));
}

#[tokio::test]
async fn a_written_condition_that_grows_old_gives_way_by_itself_even_while_the_host_is_away() {
    let mut world = World::new(&["us"]);
    world.options.health.mode = HealthMode::Auto;
    world.options.health.period = Duration::from_millis(700);
    world.host.put(written("False", &now_and(0)));
    let mut view = world.observe();
    view.next().await;
    world.host.fail("/", Fault::Status(500));
    world.host.cut_watches();
    view.until("our own probe counts", |view| ready(view) == Some((ConditionStatus::True, "ClusterReady".to_owned())))
        .await;
}

#[tokio::test]
async fn set_to_observe_mcdns_never_writes_health() {
    let mut world = World::new(&["us"]);
    world.options.health.mode = HealthMode::Observe;
    world.options.health.period = Duration::from_millis(20);
    let mut view = world.observe();
    view.next().await;
    let member = world.member("us");
    while member.requests("/readyz") < 5 {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert!(view.batches.try_recv().is_err());
    assert!(view.verdicts.is_empty());
}

#[tokio::test]
async fn a_member_whose_secret_is_gone_stays_ready_while_it_answers() {
    let mut world = World::new(&["us"]);
    world.options.health.period = Duration::from_millis(50);
    let mut view = world.observe();
    view.until("it is ready", |view| view.verdicts.contains_key(&us())).await;
    assert!(world.host.delete("secrets", SYSTEM, "us-token"));
    let report = view.report("it is told", |report| !report.findings.is_empty()).await;
    assert!(report.findings[0].message.contains("us-token does not exist"), "{:?}", report.findings);
    assert_eq!(report.members[&us()].misconfigured, None);
    let member = world.member("us");
    let before = member.requests("/readyz");
    while member.requests("/readyz") < before + 5 {
        view.next().await;
    }
    assert_eq!(view.verdicts[&us()].ready.status, ConditionStatus::True);
    // What it is itself counts as ever.
    member.set_readyz(Some((500, "no")));
    view.until("it is lost", |view| view.verdicts[&us()].ready.status == ConditionStatus::False).await;
}

#[tokio::test(start_paused = true)]
async fn each_success_that_the_threshold_asks_for_takes_a_period() {
    let mut world = World::new(&["us"]);
    world.options.health.success_threshold = 2;
    let member = world.member("us");
    member.fail("/readyz", Fault::Hang);
    let mut view = world.observe();
    view.until("it is judged", |view| view.verdicts.contains_key(&us())).await;
    let before = member.requests("/readyz");
    member.mend();
    while member.requests("/readyz") == before {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let first = Instant::now();
    view.until("it is back", |view| view.verdicts[&us()].ready.status == ConditionStatus::True).await;
    assert!(first.elapsed() > world.options.health.period / 2, "{:?}", first.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_member_that_is_well_again_is_read_at_once() {
    let mut world = World::new(&["us"]);
    world.options.health.period = Duration::from_secs(1);
    let member = world.member("us");
    let mut view = world.observe();
    view.next().await;
    member.fail("/", Fault::Status(500));
    member.cut_watches();
    // By then the longest pause has just begun.
    while member.requests("/services") < 15 {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    member.put(service("web", "192.0.2.1"));
    member.mend();
    let mended = Instant::now();
    view.until("it is read", |view| view.has(&ObjectKey::member(&us(), Kind::Service, "shop", "web"))).await;
    assert!(mended.elapsed() < Duration::from_secs(3), "{:?}", mended.elapsed());
}

#[tokio::test]
async fn a_member_that_only_its_writer_reaches_is_unreadable() {
    let mut world = World::new(&["us"]);
    world.options.health.mode = HealthMode::Observe;
    world.options.health.period = Duration::from_millis(50);
    let mut view = world.observe();
    view.next().await;
    let is_unreadable = |view: &View| view.cluster("us").is_some_and(|us| us.unreadable.contains_key(&Kind::Service));
    world.member("us").fail("/", Fault::Status(401));
    view.until("records can say so", is_unreadable).await;
    world.member("us").mend();
    view.until("they no longer do", |view| !is_unreadable(view)).await;
}

#[tokio::test]
async fn health_that_is_written_again_after_a_long_time_shows_that_the_host_is_back() {
    let world = World::new(&["us"]);
    world.host.put(written("True", &now_and(-600)));
    let mut view = world.observe();
    view.next().await;
    world.host.put(written("True", &now_and(0)));
    let mut batch = view.next().await;
    while batch.standings.is_empty() {
        batch = view.next().await;
    }
    assert!(batch.word.heard.contains("us"), "it ends a cordon that was asked of this replica");
}
