//! Keeps track of when leases end.
//!
//! The TTL of a key with a lease is limited by the remaining time of the lease. etcd does not report renewals, so each
//! lease is queried again after a third of its remaining time. In between, the remaining time counts down, which errs
//! on the side of shorter TTLs.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use etcd_client::Client;
use futures::{StreamExt as _, stream};
use mcdns_etcd_client::Cluster;
use mcdns_skydns::Lease;
use tokio::{sync::mpsc, time::Instant};

/// Shortest interval between two queries about a lease.
const OFTEN: Duration = Duration::from_secs(5);
/// Longest interval between two queries about a lease.
const RARELY: Duration = Duration::from_mins(10);
/// Concurrent queries.
const PARALLEL: usize = 16;
/// Leases per round, so that not all of them wait for the slowest.
const BATCH: usize = 256;

/// The end of each lease in Unix time (seconds), if known.
pub(super) type Ends = Vec<(Lease, Option<u64>)>;

/// Queries the leases in `wanted` until nobody needs them any more.
pub(super) async fn keep(
    mut wanted: mpsc::UnboundedReceiver<BTreeSet<Lease>>,
    cluster: Cluster,
    ends: mpsc::Sender<Ends>,
) {
    let mut due: BTreeMap<Lease, Instant> = BTreeMap::new();
    loop {
        let next = due.values().min().copied();
        let sleep = async {
            match next {
                Some(next) => tokio::time::sleep_until(next).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            leases = wanted.recv() => {
                let Some(leases) = leases else { return };
                due.retain(|lease, _| leases.contains(lease));
                for lease in leases {
                    due.entry(lease).or_insert_with(Instant::now);
                }
            }
            () = sleep => {
                let now = Instant::now();
                let batch: Vec<Lease> =
                    due.iter().filter(|(_, due)| **due <= now).map(|(lease, _)| *lease).take(BATCH).collect();
                let left = ask(&cluster, batch).await;
                let unix = unix_now();
                let told = left.iter().map(|(lease, left)| (*lease, left.map(|left| unix + left))).collect();
                for (lease, left) in left {
                    let pause = Duration::from_secs(left.unwrap_or_default() / 3).clamp(OFTEN, RARELY);
                    due.insert(lease, Instant::now() + pause);
                }
                if ends.send(told).await.is_err() {
                    return;
                }
            }
        }
    }
}

/// The remaining time of each lease in seconds; `None` if the lease is gone or etcd cannot say.
async fn ask(cluster: &Cluster, leases: Vec<Lease>) -> Vec<(Lease, Option<u64>)> {
    let one = |lease| async move {
        let told = cluster.call(|mut client: Client| async move { client.lease_time_to_live(lease, None).await }).await;
        (lease, told.ok().and_then(|told| u64::try_from(told.ttl()).ok()).filter(|left| *left > 0))
    };
    stream::iter(leases).map(one).buffer_unordered(PARALLEL).collect().await
}

fn unix_now() -> u64 {
    std::time::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_secs())
}
