//! Fencing: makes each request to a provider conditional on the term of the publishing lease.
//!
//! A *term* is an uninterrupted period in which this replica may write to the provider. Among linked sites, that
//! requires the *publishing lease*, a record at the provider. Fencing keeps a site that has lost the lease from
//! overwriting its successor's records.

use std::{collections::BTreeSet, future::pending, sync::Arc};

use futures::future::BoxFuture;

use super::{
    Arbiter, LeaseStatus, Swap, ZoneLease,
    election::{Election, Term},
};
use crate::{Leadership, PublishError};

/// The permission to write during one term of a [`ZoneLease`]. It never becomes valid again once that term has ended.
#[derive(Debug, Clone)]
pub struct Fence {
    pub(crate) lease: ZoneLease,
    term: Option<Term>,
}

/// One request to the provider. If it is dropped unconfirmed, the lease is read before the next one.
#[derive(Debug, Default)]
pub struct Write<'a> {
    fence: Option<&'a Fence>,
    swap: Option<(Swap, tokio::sync::MutexGuard<'a, ()>)>,
}

impl Fence {
    /// The fence of the current term.
    pub(crate) fn current(lease: ZoneLease) -> Self {
        let term = lease.0.state.borrow().0;
        Self { lease, term }
    }

    pub(crate) fn is_current(&self) -> bool {
        self.lease.0.state.borrow().0 == self.term
    }

    /// Waits until another term has begun, or the lease's status differs from `status`.
    pub(crate) async fn changed(&self, status: &LeaseStatus) {
        _ = self.lease.0.state.subscribe().wait_for(|now| now.0 != self.term || now.1 != *status).await;
    }

    /// Whether each request must also update the lease record, which counts towards the provider's request size limit.
    pub fn is_leased(&self) -> bool {
        self.term.is_some_and(|term| term.is_leased)
    }

    /// Writes the lease to prove that the term has not ended, and returns the provider's ID for the write.
    ///
    /// `retired`, if set, replaces the lease's list of health checks that are about to be deleted. At a provider
    /// without conditional writes, the lease is only read.
    pub async fn renew(&self, retired: Option<BTreeSet<String>>) -> Result<Option<String>, PublishError> {
        let Some(store) = self.lease.0.publisher.lease_store() else { return Ok(None) };
        if store.arbiter() == Arbiter::Coordinator {
            return Write { fence: self.is_leased().then_some(self), swap: None }.check().await.map(|()| None);
        }
        let write = self.begin(false, retired).await?;
        let Some(swap) = write.swap() else { return Ok(None) };
        let result = store.replace_lease(&self.lease.0.apex, swap).await;
        if result.is_ok() {
            write.confirm();
        } else {
            write.check().await?;
        }
        result
    }

    async fn begin(&self, is_batch: bool, retired: Option<BTreeSet<String>>) -> Result<Write<'_>, PublishError> {
        let call_lock = self.lease.0.call_lock.lock().await;
        if self.holds() && self.lease.election().must_read() {
            self.lease.read().await?;
        }
        let leads = self.holds();
        let mut election = self.lease.election();
        if !leads || election.term != self.term {
            return Err(PublishError::NotLeader);
        }
        Ok(Write {
            fence: Some(self),
            swap: self.is_leased().then(|| (election.propose(is_batch, retired), call_lock)),
        })
    }
}

impl PartialEq for Fence {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.lease.0, &other.lease.0) && self.term == other.term
    }
}

impl Leadership for Fence {
    fn holds(&self) -> bool {
        self.term.is_some() && self.is_current() && self.lease.0.local.holds()
    }

    fn until(&self, holds: bool) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut state = self.lease.0.state.subscribe();
            let has_ended = tokio::select! {
                biased;
                _ = state.wait_for(|(term, _)| term.is_none() || *term != self.term) => true,
                () = self.lease.0.local.until(holds) => false,
            };
            if has_ended && holds {
                pending::<()>().await;
            }
        })
    }

    fn fence(&self) -> Option<&Fence> {
        Some(self)
    }
}

impl<'a> Write<'a> {
    /// Begins a request that changes records. With a lease, it waits for the previous request to finish.
    pub async fn begin(leadership: &'a dyn Leadership) -> Result<Self, PublishError> {
        match leadership.fence() {
            Some(fence) => fence.begin(true, None).await,
            None => Ok(Self::default()),
        }
    }

    /// Like [`Write::begin`], for [`Arbiter::Coordinator`]. `read` returns the lease, and whatever was read with it.
    pub async fn begin_after<T>(
        leadership: &'a dyn Leadership,
        read: impl Future<Output = Result<(Option<Vec<u8>>, T), PublishError>>,
    ) -> Result<(Self, T), PublishError> {
        let Some(fence) = leadership.fence() else { return Ok((Self::default(), read.await?.1)) };
        let call_lock = fence.lease.0.call_lock.lock().await;
        let (value, rest) = read.await?;
        fence.lease.update(|election| election.record_read(value));
        if !fence.holds() {
            return Err(PublishError::NotLeader);
        }
        let swap = fence.lease.election().announce();
        Ok((Self { fence: Some(fence), swap: swap.map(|swap| (swap, call_lock)) }, rest))
    }

    /// The lease update to include in the request. Without conditional writes, send it before the request.
    pub fn swap(&self) -> Option<&Swap> {
        self.swap.as_ref().map(|(swap, _)| swap)
    }

    /// True if the site publishes without a lease, because it is not linked. A provider that supports it should then
    /// make the request conditional on the absence of a lease.
    pub fn expects_no_lease(&self) -> bool {
        self.fence.is_some() && self.swap.is_none()
    }

    /// Records that the request has succeeded.
    pub fn confirm(self) {
        if let Some(fence) = self.fence.filter(|_| self.swap.is_some()) {
            fence.lease.update(Election::confirm);
        }
    }

    /// Reads the lease after a refused request. Fails with [`PublishError::NotLeader`] if the lease was the cause.
    pub async fn check(self) -> Result<(), PublishError> {
        let Some(fence) = self.fence else { return Ok(()) };
        let _call_lock = match self.swap {
            Some((_, call_lock)) => call_lock,
            None => fence.lease.0.call_lock.lock().await,
        };
        fence.lease.read().await?;
        if fence.is_current() { Ok(()) } else { Err(PublishError::NotLeader) }
    }
}
