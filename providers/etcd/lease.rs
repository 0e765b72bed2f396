//! The dead man's switch: a lease to which all keys are bound, and which the leader keeps alive.
//!
//! Its number is derived from manager, publisher and length, so that all replicas use the same lease: a new leader
//! keeps it alive without writing any key. If nobody does so for the length of the lease, etcd deletes all keys.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use etcd_client::{Client, LeaseGrantOptions};
use mcdns_dns::RecordType;
use mcdns_plan::ManagerId;
use mcdns_skydns::Target;
use tokio::{task::JoinHandle, time::Instant};

use crate::client::{Connection, Trouble, unavailable};

/// Pause before a failed renewal is retried.
const RETRY: Duration = Duration::from_secs(2);

#[derive(Debug, Clone)]
pub(crate) struct Lease {
    connection: Connection,
    /// None if keys stay for ever.
    length: Option<Duration>,
    id: i64,
    renewed: Arc<Mutex<Option<Instant>>>,
}

/// Keeps a lease alive until it is dropped.
#[derive(Debug)]
pub(crate) struct Keeper(JoinHandle<()>);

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

    /// Its number; 0 without one.
    pub(crate) fn id(&self) -> i64 {
        self.id
    }

    /// Makes sure that the lease exists, and returns its number; 0 without one.
    pub(crate) async fn hold(&self) -> Result<i64, Trouble> {
        let Some(length) = self.length else { return Ok(0) };
        let renewed = *self.renewed.lock().unwrap_or_else(PoisonError::into_inner);
        if renewed.is_none_or(|renewed| renewed.elapsed() > length / 3) {
            self.renew(length).await?;
        }
        Ok(self.id)
    }

    /// Renews the lease now, if there is one.
    pub(crate) async fn extend(&self) -> Result<(), Trouble> {
        let Some(length) = self.length else { return Ok(()) };
        self.renew(length).await
    }

    /// Notes that the lease no longer exists.
    pub(crate) fn lost(&self) {
        *self.renewed.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }

    /// Keeps the lease alive; none without one.
    pub(crate) fn keep(&self) -> Option<Keeper> {
        let length = self.length?;
        let lease = self.clone();
        Some(Keeper(tokio::spawn(async move {
            loop {
                let pause = match lease.renew(length).await {
                    Ok(()) => length / 3,
                    Err(trouble) => {
                        let words = trouble.error().to_string();
                        tracing::warn!(words, "the lease of published keys could not be renewed");
                        RETRY
                    }
                };
                tokio::time::sleep(pause).await;
            }
        })))
    }

    async fn renew(&self, length: Duration) -> Result<(), Trouble> {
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
            // The first answer has already been received.
            renewed => return renewed.map(drop),
        }
        let seconds = i64::try_from(length.as_secs()).unwrap_or(i64::MAX);
        match client.lease_grant(seconds, Some(LeaseGrantOptions::new().with_id(self.id))).await {
            Ok(_) => tracing::info!(lease = self.id, "the lease of published keys was granted"),
            // Another replica was faster.
            Err(etcd_client::Error::GRpcStatus(status)) if status.message().contains("already exists") => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        self.0.abort();
    }
}
