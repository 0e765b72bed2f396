//! The optional etcd leases that the published keys are attached to, and that the leader keeps alive. If no replica
//! renews them within their TTL, etcd deletes all keys.
//!
//! Unless the user is root, etcd checks the permission for every key of a lease at each put (since 3.4.44, 3.5.30 and
//! 3.6.11). So a hash of each key spreads the keys over many leases.
//!
//! The lease IDs derive from the publisher's name and the TTL. All replicas thus use the same leases, and a new leader
//! renews them without rewriting any key. Neither hash may change: keys on a lease that is not renewed would expire.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use etcd_client::{Client, LeaseGrantOptions};
use futures::{StreamExt as _, TryStreamExt as _};
use mcdns_dns::RecordType;
use mcdns_plan::ManagerId;
use mcdns_skydns::Target;
use tokio::{task::JoinHandle, time::Instant};

use crate::client::{CallError, Connection};

/// Pause before a failed renewal is retried.
const RETRY: Duration = Duration::from_secs(2);
/// The number of leases that are renewed at a time.
const IN_FLIGHT: usize = 32;

/// The IDs of a publisher's 256 leases.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LeaseIds {
    /// The ID of the first lease. Release 0.1.6 attached all keys to it, and they stay alive until they are rewritten.
    first: Option<i64>,
}

#[derive(Debug, Clone)]
pub(crate) struct Leases {
    connection: Connection,
    /// The TTL of the leases; `None` if keys never expire.
    length: Option<Duration>,
    ids: LeaseIds,
    renewed: Arc<Mutex<Option<Instant>>>,
    /// Held during a renewal, so that the zones of a publisher share it.
    renewing: Arc<tokio::sync::Mutex<()>>,
}

/// Keeps the leases alive until it is dropped.
#[derive(Debug)]
pub(crate) struct KeepAlive(JoinHandle<()>);

impl LeaseIds {
    /// For keys that never expire.
    pub(crate) const NONE: Self = Self { first: None };

    fn new(length: Duration, name: &str, manager: &ManagerId) -> Self {
        let seconds = length.as_secs().to_string();
        let record_type = RecordType(0);
        let label = Target { record_type, target: name, cluster: &seconds, manager: manager.as_str() }.label();
        let digits = label.get(label.len() - 16..).unwrap_or_default();
        // etcd requires a positive number.
        let first = i64::try_from(u64::from_str_radix(digits, 16).unwrap_or_default() >> 1).unwrap_or_default() | 1;
        Self { first: Some(first) }
    }

    /// The ID of the lease that a key belongs to; 0 for none.
    pub(crate) fn of_key(self, key: &[u8]) -> i64 {
        // The lowest octet of FNV-1a.
        self.nth(key.iter().fold(0xc5_u8, |hash, octet| (hash ^ octet).wrapping_mul(0x93)))
    }

    fn nth(self, index: u8) -> i64 {
        // The lowest bit stays set, so no ID is 0.
        self.first.map_or(0, |first| first ^ (i64::from(index) << 1))
    }
}

impl Leases {
    pub(crate) fn new(connection: &Connection, length: Option<Duration>, name: &str, manager: &ManagerId) -> Self {
        let ids = length.map_or(LeaseIds::NONE, |length| LeaseIds::new(length, name, manager));
        Self { connection: connection.clone(), length, ids, renewed: Arc::default(), renewing: Arc::default() }
    }

    pub(crate) fn ids(&self) -> LeaseIds {
        self.ids
    }

    /// Ensures that the leases exist, if they are configured.
    pub(crate) async fn ensure(&self) -> Result<(), CallError> {
        match self.length {
            Some(length) if !self.is_renewed_within(length / 3) => self.extend().await,
            _ => Ok(()),
        }
    }

    /// Renews the leases, unless none are configured, or that has just been done.
    pub(crate) async fn extend(&self) -> Result<(), CallError> {
        let Some(length) = self.length else { return Ok(()) };
        let renewal = async {
            let _renewing = self.renewing.lock().await;
            if self.is_renewed_within(length / 20) {
                return Ok(());
            }
            let began = Instant::now();
            self.connection.call(|client| renew_all(client, self.ids, length)).await?;
            *self.renewed.lock().unwrap_or_else(PoisonError::into_inner) = Some(began);
            Ok(())
        };
        let too_slow = |_| CallError::Error(self.connection.outage("etcd does not answer about the leases"));
        tokio::time::timeout(length / 6, renewal).await.map_err(too_slow)?
    }

    /// Records that etcd no longer has a lease, so that the next call of `ensure` grants it again.
    pub(crate) fn mark_lost(&self) {
        *self.renewed.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }

    /// Starts a task that renews the leases; `None` if none are configured.
    pub(crate) fn keep_alive(&self) -> Option<KeepAlive> {
        let length = self.length?;
        let leases = self.clone();
        Some(KeepAlive(tokio::spawn(async move {
            loop {
                let pause = match leases.extend().await {
                    Ok(()) => length / 3,
                    Err(error) => {
                        let message = error.into_publish_error().to_string();
                        tracing::warn!(words = message, "the leases of published keys could not be renewed");
                        RETRY
                    }
                };
                tokio::time::sleep(pause).await;
            }
        })))
    }

    fn is_renewed_within(&self, age: Duration) -> bool {
        let renewed = *self.renewed.lock().unwrap_or_else(PoisonError::into_inner);
        renewed.is_some_and(|renewed| renewed.elapsed() <= age)
    }
}

async fn renew_all(client: Client, ids: LeaseIds, length: Duration) -> Result<(), etcd_client::Error> {
    let renew = |index| renew_or_grant(client.clone(), ids.nth(index), length);
    futures::stream::iter(0..=u8::MAX).map(Ok).try_for_each_concurrent(IN_FLIGHT, renew).await
}

async fn renew_or_grant(mut client: Client, id: i64, length: Duration) -> Result<(), etcd_client::Error> {
    match client.lease_keep_alive(id).await {
        Err(etcd_client::Error::LeaseKeepAliveError(_)) => {}
        // `lease_keep_alive` has already waited for the first response.
        renewed => return renewed.map(drop),
    }
    let seconds = i64::try_from(length.as_secs()).unwrap_or(i64::MAX);
    match client.lease_grant(seconds, Some(LeaseGrantOptions::new().with_id(id))).await {
        Ok(_) => tracing::debug!(lease = id, "a lease of published keys was granted"),
        // Another replica has just granted the same lease.
        Err(etcd_client::Error::GRpcStatus(status)) if status.message().contains("already exists") => {}
        Err(error) => return Err(error),
    }
    Ok(())
}

impl Drop for KeepAlive {
    fn drop(&mut self) {
        self.0.abort();
    }
}
