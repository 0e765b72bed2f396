//! Tests that only some members list at once, and that faulty members do not keep the others from it.

use std::time::Duration;

use mcdns_model::{ClusterName, ConditionStatus, ObjectKey, ResourceKind, discovery::SourceKind};
use support::api_server::{ApiServer, Fault};

use crate::harness::{Federation, service};

/// How many members list at once.
const TURNS: usize = 32;
/// Part of every request for a streaming list.
const LIST: &str = "sendInitialEvents=true";

fn join(federation: &Federation, prefix: &str, count: usize) -> Vec<ApiServer> {
    let members: Vec<_> = (0..count).map(|number| federation.join(&format!("{prefix}-{number:03}"))).collect();
    for member in &members {
        member.put(service("web", "192.0.2.1"));
    }
    members
}

fn web(cluster: &str) -> ObjectKey {
    ObjectKey::member(&ClusterName::from(cluster), ResourceKind::Service, "shop", "web")
}

/// Returns how many members have a hanging list, which the server logs with status 504.
async fn count_listing(members: &[ApiServer]) -> usize {
    // The paused clock advances only when no task can run. By this time, three retries have passed, but no turn.
    tokio::time::sleep(Duration::from_millis(1900)).await;
    members.iter().filter(|member| member.log().iter().any(|request| request.status == 504)).count()
}

#[tokio::test(start_paused = true)]
async fn only_some_members_list_at_once_and_the_others_are_ready_but_unread() {
    let federation = Federation::new(&[]);
    let members = join(&federation, "slow", 4 * TURNS);
    for member in &members {
        member.fail(LIST, Fault::Hang);
    }
    let mut observer = federation.observe();
    assert_eq!(count_listing(&members).await, TURNS);
    observer.next().await;
    assert_eq!(observer.progress.unread.len(), members.len());
    assert_eq!(observer.verdicts.len(), members.len());
    assert!(observer.verdicts.values().all(|verdict| verdict.ready.status == ConditionStatus::True));
    observer.until("all are read with ordinary lists", |observer| observer.progress.unread.is_empty()).await;
}

#[tokio::test(start_paused = true)]
async fn members_take_turns_after_an_outage_too() {
    let federation = Federation::new(&[]);
    let members = join(&federation, "member", 2 * TURNS);
    let mut observer = federation.observe();
    assert!(observer.next().await.progress.unread.is_empty());
    for member in &members {
        member.fail_times("/services?limit=1", Fault::Cut, 2);
        member.fail(LIST, Fault::Hang);
        member.cut_watches();
    }
    assert_eq!(count_listing(&members).await, TURNS);
}

#[tokio::test(start_paused = true)]
async fn hanging_members_keep_no_healthy_member_out_of_the_first_batch() {
    let federation = Federation::new(&[]);
    for member in join(&federation, "hanging", 4 * TURNS) {
        member.fail("/", Fault::Hang);
    }
    let healthy = join(&federation, "healthy", 2 * TURNS).len();
    let mut observer = federation.observe();
    observer.next().await;
    assert!((0..healthy).all(|number| observer.has(&web(&format!("healthy-{number:03}")))));
    assert!(observer.progress.unread.iter().all(|name| name.starts_with("hanging")), "{:?}", observer.progress);
}

#[tokio::test(start_paused = true)]
async fn discovery_awaits_a_member_however_long_it_waits_for_its_turn() {
    let mut federation = Federation::new(&[]);
    federation.discovery.sources = [SourceKind::Labels].into_iter().collect();
    // Each member uses up its turn, so the last ones wait longer than an unresponsive member is awaited.
    for member in join(&federation, "slow", 9 * TURNS) {
        member.fail("/nodes?watch=", Fault::Hang);
    }
    let mut observer = federation.observe();
    assert!(observer.next().await.progress.names);
    let report = observer.report("the report of the first batch", |_| true).await;
    for (name, member) in &report.members {
        let discovery: Vec<_> = member.kinds.iter().filter(|kind| kind.name.starts_with("discovery/")).collect();
        assert!(!discovery.is_empty() && discovery.iter().all(|kind| kind.synced), "{name}: {discovery:?}");
    }
    assert_eq!(report.members.len(), 9 * TURNS);
}
