//! Polls the expiry times of etcd leases.
//!
//! The TTL of a key with a lease is limited by the remaining time of the lease. etcd does not report renewals, so each
//! lease is queried again after a third of its remaining time. In between, the remaining time counts down, which errs
//! on the side of shorter TTLs.

use std::time::Duration;

use etcd_client::Client;
use futures::{StreamExt as _, stream};
use mcdns_etcd_client::Cluster;
use mcdns_model::collections::{SortedMap, SortedSet};
use mcdns_skydns::Lease;
use tokio::{sync::mpsc, time::Instant};

/// Shortest interval between two queries about a lease.
const MIN_INTERVAL: Duration = Duration::from_secs(5);
/// Longest interval between two queries about a lease.
const MAX_INTERVAL: Duration = Duration::from_mins(10);
/// Concurrent queries.
const PARALLEL: usize = 16;
/// Maximum number of leases that are queried before results are sent, so that a slow query delays only its batch.
const BATCH: usize = 256;

/// The end of each lease in Unix time (seconds), if known.
pub(super) type Expiries = Vec<(Lease, Option<u64>)>;

/// Polls the latest set of leases from `wanted`, until either channel closes.
pub(super) async fn poll(
    mut wanted: mpsc::UnboundedReceiver<SortedSet<Lease>>,
    cluster: Cluster,
    expiries: mpsc::Sender<Expiries>,
) {
    let mut due: SortedMap<Lease, Instant> = SortedMap::new();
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
                let remaining = query_ttls(&cluster, batch).await;
                let unix = unix_now();
                let update = remaining.iter().map(|(lease, remaining)| (*lease, remaining.map(|remaining| unix + remaining))).collect();
                for (lease, remaining) in remaining {
                    let pause = Duration::from_secs(remaining.unwrap_or_default() / 3).clamp(MIN_INTERVAL, MAX_INTERVAL);
                    due.insert(lease, Instant::now() + pause);
                }
                if expiries.send(update).await.is_err() {
                    return;
                }
            }
        }
    }
}

/// Returns the remaining seconds of each lease; `None` if it has expired or the request fails.
async fn query_ttls(cluster: &Cluster, leases: Vec<Lease>) -> Vec<(Lease, Option<u64>)> {
    let query = |lease| async move {
        let response =
            cluster.call(|mut client: Client| async move { client.lease_time_to_live(lease, None).await }).await;
        (
            lease,
            response.ok().and_then(|response| u64::try_from(response.ttl()).ok()).filter(|remaining| *remaining > 0),
        )
    };
    stream::iter(leases).map(query).buffer_unordered(PARALLEL).collect().await
}

fn unix_now() -> u64 {
    std::time::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_secs())
}
