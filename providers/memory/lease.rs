//! Stores the publishing lease, which lets only one of several linked sites write to a zone, as a TXT record.

use futures::future::BoxFuture;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::ManagerId;
use mcdns_publish::{
    PublishError,
    lease::{LeaseRecord, LeaseStore, Swap, from_txt, no_record_name, record_name, to_txt},
};

use crate::{Inner, Memory, Store, put};

impl Store {
    /// The lease of a zone for the mcdns installation with the ID `manager`; `None` if it is missing or cannot be
    /// parsed.
    pub fn lease(&self, manager: &ManagerId, apex: &OwnerName) -> Option<LeaseRecord> {
        LeaseRecord::parse(&self.lock().lease(manager, apex).ok()??)
    }
}

impl Inner {
    pub(crate) fn lease(&mut self, manager: &ManagerId, apex: &OwnerName) -> Result<Option<Vec<u8>>, PublishError> {
        let zone = self.zone(apex)?;
        let mut sets = record_name(manager, apex).and_then(|name| zone.get(&name)).into_iter().flatten();
        Ok(sets.find(|set| set.record_type == RecordType::TXT).map(from_txt))
    }

    pub(crate) fn swap(&mut self, manager: &ManagerId, apex: &OwnerName, swap: &Swap) -> Result<(), PublishError> {
        if self.lease(manager, apex)? != swap.before {
            return Err(conflict());
        }
        let name = record_name(manager, apex).ok_or_else(|| no_record_name(apex))?;
        put(self.zone(apex)?, name, to_txt(swap.after.as_bytes()));
        Ok(())
    }
}

impl LeaseStore for Memory {
    fn read_lease<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<Option<Vec<u8>>, PublishError>> {
        Box::pin(async move {
            let mut inner = self.store.lock();
            match inner.next_call() {
                Some(fault) => Err(fault.error()),
                None => inner.lease(self.registry.manager(), apex),
            }
        })
    }

    fn replace_lease<'a>(
        &'a self,
        apex: &'a OwnerName,
        swap: &'a Swap,
    ) -> BoxFuture<'a, Result<Option<String>, PublishError>> {
        Box::pin(async move {
            let mut inner = self.store.lock();
            let fault = inner.next_call();
            if fault.as_ref().is_none_or(crate::Fault::takes_effect) {
                inner.swap(self.registry.manager(), apex, swap)?;
            }
            fault.map_or(Ok(None), |fault| Err(fault.error()))
        })
    }
}

pub(crate) fn conflict() -> PublishError {
    PublishError::Conflict { words: "the lease has changed".to_owned() }
}
