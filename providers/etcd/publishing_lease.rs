//! Stores the publishing lease, which lets only one of several linked sites write to a zone. The lease is one key in
//! the zone. Every transaction of the holder compares and replaces that key, and so fails after a takeover.
//!
//! The publishing lease is unrelated to the etcd leases that can make published keys expire. Its key never expires, so
//! a site that was unlinked stays locked out even after the published keys are gone.

use etcd_client::{Compare, CompareOp};
use futures::future::BoxFuture;
use mcdns_dns::OwnerName;
use mcdns_publish::{
    Batch, PublishError,
    lease::{LeaseRecord, LeaseStore, Swap, Write, is_lease_label, no_record_name, record_name},
};

use crate::{
    Etcd,
    client::{CallError, Transaction},
    lease::LeaseIds,
};

/// Whether a key holds the publishing lease of any mcdns installation. The value is checked too, because a user's
/// record may have a similar key.
pub(crate) fn is_publishing_lease(key: &[u8], value: &[u8]) -> bool {
    key.rsplit(|octet| *octet == b'/').next().is_some_and(is_lease_label) && LeaseRecord::parse(value).is_some()
}

impl Etcd {
    /// The maximum number of operations or comparisons in a transaction, excluding the publishing lease.
    pub(crate) fn max_operations(&self, batch: &Batch) -> usize {
        self.settings.max_txn_ops - usize::from(batch.leadership.fence().is_some())
    }

    /// Runs a transaction of a batch, and fails if another site holds the publishing lease. Returns the revision, or
    /// `None` if the comparisons in `transaction` fail.
    pub(crate) async fn commit(&self, batch: &Batch, mut transaction: Transaction) -> Result<Option<i64>, CallError> {
        let write = Write::begin(&*batch.leadership).await.map_err(CallError::Error)?;
        match (self.lease_key(&batch.apex), write.swap()) {
            (Some(key), Some(swap)) => add_swap(&mut transaction, key, swap),
            (Some(key), None) if write.expects_no_lease() => transaction.compares.push(has_value(key, None)),
            _ => {}
        }
        let revision = self.connection.commit(&transaction, self.leases.ids()).await?;
        match revision {
            Some(_) => write.confirm(),
            None => write.check().await.map_err(CallError::Error)?,
        }
        Ok(revision)
    }

    fn lease_key(&self, apex: &OwnerName) -> Option<Vec<u8>> {
        self.codec.prefix.key(&record_name(&self.codec.manager, apex)?)
    }
}

impl LeaseStore for Etcd {
    fn read_lease<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<Option<Vec<u8>>, PublishError>> {
        Box::pin(async move {
            let Some(key) = self.lease_key(apex) else { return Ok(None) };
            let mut reading = self.connection.read(&[(key, None)], 0).await.map_err(CallError::into_publish_error)?;
            Ok(reading.keys.pop().map(|stored| stored.value))
        })
    }

    fn replace_lease<'a>(
        &'a self,
        apex: &'a OwnerName,
        swap: &'a Swap,
    ) -> BoxFuture<'a, Result<Option<String>, PublishError>> {
        Box::pin(async move {
            let mut transaction = Transaction::default();
            add_swap(&mut transaction, self.lease_key(apex).ok_or_else(|| no_record_name(apex))?, swap);
            if self
                .connection
                .commit(&transaction, LeaseIds::NONE)
                .await
                .map_err(CallError::into_publish_error)?
                .is_none()
            {
                return Err(PublishError::Conflict { words: "the lease has changed".to_owned() });
            }
            // Renew the etcd leases too, so that the published keys do not expire during a takeover by another site. An
            // error is ignored here, because the keep-alive task reports it.
            _ = self.leases.extend().await;
            Ok(None)
        })
    }
}

fn add_swap(transaction: &mut Transaction, key: Vec<u8>, swap: &Swap) {
    transaction.compares.push(has_value(key.clone(), swap.before.clone()));
    transaction.puts.push((key, swap.after.clone()));
}

fn has_value(key: Vec<u8>, value: Option<Vec<u8>>) -> Compare {
    match value {
        Some(value) => Compare::value(key, CompareOp::Equal, value),
        None => Compare::create_revision(key, CompareOp::Equal, 0),
    }
}
