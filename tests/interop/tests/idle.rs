//! A current etcd that has nothing to report.

use std::time::Duration;

use futures::StreamExt as _;
use interop::PATIENCE;
use mcdns_publish::Drift;
use support::etcd::EtcdCluster;
use tokio::time::timeout;

use crate::failover::Clients;

/// Outlasts the token and two health checks.
const IDLE: Duration = Duration::from_secs(65);

#[tokio::test]
async fn an_idle_etcd_is_not_taken_for_dead() {
    let cluster = EtcdCluster::start(crate::etcd_program(), 1).await;
    let clients = Clients::connect(&cluster).await;
    // Its first watch starts after the newest revision, where etcd does not answer progress requests.
    let late = Clients::observe(&cluster);
    late.until(|state| state.keys == 1).await;
    let mut drift = clients.drift().await;
    assert!(timeout(IDLE, drift.next()).await.is_err(), "nothing has changed");

    let all = etcd_client::DeleteOptions::new().with_prefix();
    cluster.root(0).await.delete("/skydns/", Some(all)).await.expect("a delete");
    let seen = timeout(PATIENCE, drift.next()).await.expect("the deletion is seen");
    assert!(matches!(&seen, Some(Ok(Drift::Name(name))) if name.to_string() == "n1.example.org"), "{seen:?}");
    late.until(|state| state.keys == 0).await;
    late.assert_source_never_failed().await;
}
