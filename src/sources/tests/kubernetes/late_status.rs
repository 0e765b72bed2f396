//! Simulates an outage of a member, while the leader's writes of its status stall and then arrive late.

use std::{ops::Range, time::Duration};

use mcdns_model::{ClusterName, ConditionStatus};
use serde_json::json;
use support::random::Rng;
use tokio::time::{Instant, timeout_at};

use crate::{
    harness::{Federation, Observer, cluster, service},
    members::{WEB, publish_web},
};

const ADDRESS: &str = "192.0.2.1";
/// The length of a history, in seconds.
const END: usize = 300;
/// The seconds between two writes of the status, which is the default period of the probes.
const PERIOD: usize = 10;

/// The times of the faults, in seconds.
#[derive(Debug)]
struct History {
    outage: Range<usize>,
    /// The write that starts with the stall arrives at its end. No other write starts meanwhile.
    stall: Range<usize>,
}

/// Two members that serve one name, and a replica that has read them.
async fn start() -> (Federation, Observer) {
    let federation = Federation::new(&["us", "eu"]);
    publish_web(&federation);
    federation.member("us").put(service("web", ADDRESS));
    federation.member("eu").put(service("web", "192.0.2.2"));
    let mut observer = federation.observe();
    observer.until("both are ready", |observer| observer.verdicts.len() == 2 && is_answered(observer)).await;
    (federation, observer)
}

fn is_answered(observer: &Observer) -> bool {
    observer.addresses(WEB).iter().any(|address| address == ADDRESS)
}

fn is_probed_ready(observer: &Observer) -> bool {
    observer.verdicts[&ClusterName::from("us")].ready.status == ConditionStatus::True
}

fn write_status(federation: &Federation, is_ready: bool, second: usize) {
    let probed = jiff::Timestamp::now() + Duration::from_secs(second as u64);
    let mut object = cluster("us");
    object["status"] = json!({"conditions": [{"type": "Ready", "status": if is_ready { "True" } else { "False" },
        "lastProbeTime": probed.to_string(), "lastTransitionTime": "2026-01-01T00:00:00Z"}]});
    federation.host.put(object);
}

/// Applies the batches of one second, and appends each change of the answer.
async fn pass_second(observer: &mut Observer, answered: &mut Vec<bool>) {
    let end = Instant::now() + Duration::from_secs(1);
    while timeout_at(end, observer.next()).await.is_ok() {
        answered.push(is_answered(observer));
    }
    answered.dedup();
}

/// Returns whether the member was in the answer: at the start, and after each change.
async fn run(history: &History) -> Vec<bool> {
    let (federation, mut observer) = start().await;
    let mut answered = vec![true];
    let mut stalled_write = true;
    for second in 0..END {
        let readyz = if history.outage.contains(&second) { (500, "no") } else { (200, "ok") };
        federation.member("us").set_readyz(Some(readyz));
        if second == history.stall.start {
            stalled_write = is_probed_ready(&observer);
        } else if second == history.stall.end {
            write_status(&federation, stalled_write, history.stall.start);
        } else if second % PERIOD == 0 && !history.stall.contains(&second) {
            write_status(&federation, is_probed_ready(&observer), second);
        }
        pass_second(&mut observer, &mut answered).await;
    }
    answered
}

#[tokio::test(start_paused = true)]
async fn a_late_write_does_not_remove_a_recovered_member() {
    assert_eq!(run(&History { outage: 5..90, stall: 60..125 }).await, [true, false, true]);
}

#[tokio::test(start_paused = true)]
async fn a_late_write_does_not_bring_back_a_lost_member() {
    assert_eq!(run(&History { outage: 15..END, stall: 10..85 }).await, [true, false]);
}

#[tokio::test(start_paused = true)]
async fn one_outage_removes_a_member_at_most_once() {
    let mut random = Rng::from_env();
    let mut span = || {
        let start = random.below(100);
        start..start + 1 + random.below(120)
    };
    for _ in 0..scale::cases(40) {
        let history = History { outage: span(), stall: span() };
        let answered = run(&history).await;
        assert!(answered == [true] || answered == [true, false, true], "{history:?}: {answered:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_status_that_is_renewed_again_overrides_the_local_probes() {
    let (federation, mut observer) = start().await;
    let mut answered = vec![true];
    for second in 0..100 {
        if second == 0 || second >= 60 && second % PERIOD == 0 {
            write_status(&federation, second == 0, second);
        }
        pass_second(&mut observer, &mut answered).await;
    }
    assert!(is_probed_ready(&observer));
    assert_eq!(answered, [true, false]);
}
