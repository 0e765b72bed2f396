//! The optional etcd lease that all published keys are attached to, and that the leader keeps alive.
//!
//! The lease ID is a hash of the mcdns installation's ID, the publisher's name and the TTL. All replicas thus use the
//! same lease, and a new leader renews it without rewriting any key. If no replica renews it within the TTL, etcd
//! deletes all keys.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use etcd_client::{Client, LeaseGrantOptions};
use mcdns_dns::RecordType;
use mcdns_plan::ManagerId;
use mcdns_skydns::Target;
use tokio::{task::JoinHandle, time::Instant};

use crate::client::{CallError, Connection, unavailable};

/// Pause before a failed renewal is retried.
const RETRY: Duration = Duration::from_secs(2);

#[derive(Debug, Clone)]
pub(crate) struct Lease {
    connection: Connection,
    /// The TTL of the lease; `None` if keys never expire.
    length: Option<Duration>,
    id: i64,
    renewed: Arc<Mutex<Option<Instant>>>,
}

/// Keeps a lease alive until it is dropped.
#[derive(Debug)]
pub(crate) struct KeepAlive(JoinHandle<()>);

impl Lease {
    pub(crate) fn new(connection: &Connection, length: Option<Duration>, name: &str, manager: &ManagerId) -> Self {
        let id = length.map_or(0, |length| {
            let seconds = length.as_secs().to_string();
            let record_type = RecordType(0);
            let label = Target { record_type, target: name, cluster: &seconds, manager: manager.as_str() }.label();
            let digits = label.get(label.len() - 16..).unwrap_or_default();
            // etcd requires a positive number.
            i64::try_from(u64::from_str_radix(digits, 16).unwrap_or_default() >> 1).unwrap_or_default() | 1
        });
        Self { connection: connection.clone(), length, id, renewed: Arc::default() }
    }

    /// The lease ID; 0 if no lease is configured.
    pub(crate) fn id(&self) -> i64 {
        self.id
    }

    /// Ensures that the lease exists, and returns its ID; 0 if no lease is configured.
    pub(crate) async fn ensure(&self) -> Result<i64, CallError> {
        let Some(length) = self.length else { return Ok(0) };
        let renewed = *self.renewed.lock().unwrap_or_else(PoisonError::into_inner);
        if renewed.is_none_or(|renewed| renewed.elapsed() > length / 3) {
            self.renew(length).await?;
        }
        Ok(self.id)
    }

    /// Renews the lease now, if there is one.
    pub(crate) async fn extend(&self) -> Result<(), CallError> {
        let Some(length) = self.length else { return Ok(()) };
        self.renew(length).await
    }

    /// Records that etcd no longer has the lease, so that the next call of `ensure` grants it again.
    pub(crate) fn mark_lost(&self) {
        *self.renewed.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }

    /// Starts a task that renews the lease; `None` if no lease is configured.
    pub(crate) fn keep_alive(&self) -> Option<KeepAlive> {
        let length = self.length?;
        let lease = self.clone();
        Some(KeepAlive(tokio::spawn(async move {
            loop {
                let pause = match lease.renew(length).await {
                    Ok(()) => length / 3,
                    Err(error) => {
                        let message = error.into_publish_error().to_string();
                        tracing::warn!(words = message, "the lease of published keys could not be renewed");
                        RETRY
                    }
                };
                tokio::time::sleep(pause).await;
            }
        })))
    }

    async fn renew(&self, length: Duration) -> Result<(), CallError> {
        let began = Instant::now();
        let renew = |client| self.renew_or_grant(client, length);
        let renewed = tokio::time::timeout(length / 6, self.connection.cluster.call(renew)).await;
        renewed.map_err(|_| unavailable("etcd does not answer about the lease"))??;
        *self.renewed.lock().unwrap_or_else(PoisonError::into_inner) = Some(began);
        Ok(())
    }

    async fn renew_or_grant(&self, mut client: Client, length: Duration) -> Result<(), etcd_client::Error> {
        match client.lease_keep_alive(self.id).await {
            Err(etcd_client::Error::LeaseKeepAliveError(_)) => {}
            // `lease_keep_alive` has already waited for the first response.
            renewed => return renewed.map(drop),
        }
        let seconds = i64::try_from(length.as_secs()).unwrap_or(i64::MAX);
        match client.lease_grant(seconds, Some(LeaseGrantOptions::new().with_id(self.id))).await {
            Ok(_) => tracing::info!(lease = self.id, "the lease of published keys was granted"),
            // Another replica has just granted the same lease.
            Err(etcd_client::Error::GRpcStatus(status)) if status.message().contains("already exists") => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

impl Drop for KeepAlive {
    fn drop(&mut self) {
        self.0.abort();
    }
}
