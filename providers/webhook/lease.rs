//! Stores the publishing lease, which lets only one of several linked sites write to a zone, as TXT records.
//!
//! The webhook protocol has no conditional writes, so sites cannot compete for the lease. The site that is designated
//! as *coordinator* holds it, and updates it before changing records.

use std::collections::BTreeMap;

use futures::future::BoxFuture;
use hyper::StatusCode;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::RecordSet;
use mcdns_publish::{
    Batch, PublishError,
    lease::{Arbiter, LeaseRecord, LeaseStore, Swap, Write, from_txt_parts, no_record_name, record_name, to_txt_parts},
};

use crate::{
    Webhook,
    wire::{Changes, Endpoint, Listing, to_endpoint, to_set},
};

impl Webhook {
    /// Lists the records for one request, and brings the lease up to date. Fails if another site has taken it.
    pub(crate) async fn begin_request(&self, batch: &Batch) -> Result<Listing, PublishError> {
        let (write, listing) = Write::begin_after(&*batch.leadership, self.lease_and_listing(&batch.apex)).await?;
        if let Some(swap) = write.swap() {
            self.write_lease(&batch.apex, &listing, swap).await?;
        }
        write.confirm();
        Ok(listing)
    }

    async fn lease_and_listing(&self, apex: &OwnerName) -> Result<(Option<Vec<u8>>, Listing), PublishError> {
        let listing = self.listing().await?;
        let set = self.lease_in(apex, &listing).and_then(|endpoint| to_set(&endpoint).ok());
        Ok((set.map(|(_, set)| from_txt_parts(&set)), listing))
    }

    /// The lease exactly as the provider lists it. A provider may list each record as an endpoint of its own.
    fn lease_in(&self, apex: &OwnerName, listing: &Listing) -> Option<Endpoint> {
        let name = record_name(&self.manager, apex)?;
        let found = listing.sets.iter().filter(|(owner, set, _)| *owner == name && set.record_type == RecordType::TXT);
        found.map(|(_, _, endpoint)| endpoint.clone()).reduce(|mut all, endpoint| {
            all.targets.extend(endpoint.targets);
            all
        })
    }

    async fn write_lease(&self, apex: &OwnerName, listing: &Listing, swap: &Swap) -> Result<(), PublishError> {
        let name = record_name(&self.manager, apex).ok_or_else(|| no_record_name(apex))?;
        // If the provider's cached domain filter excludes the lease's name, fetch it again: an operator may have
        // corrected it.
        self.state().filter.take_if(|filter| !filter.matches(&name));
        let filter = self.negotiate().await?;
        if !filter.matches(&name) {
            let message =
                format!("linked sites need {name}; add it to the provider's domain filter ({})", filter.description());
            return Err(PublishError::Denied { words: message });
        }
        // Leave the TTL to the provider, because providers have different minimums.
        let set = RecordSet { ttl: None, ..to_txt_parts(swap.after.as_bytes()) };
        let new = vec![to_endpoint(&name, &set, BTreeMap::new())];
        let changes = match self.lease_in(apex, listing) {
            Some(old) => Changes { update_old: vec![old], update_new: new, ..Changes::default() },
            None => Changes { create: new, ..Changes::default() },
        };
        let response = self.post_changes(&changes).await?;
        if response.status == StatusCode::NO_CONTENT {
            Ok(())
        } else {
            Err(response.to_error(&format!("writing {name}")))
        }
    }
}

impl LeaseStore for Webhook {
    fn arbiter(&self) -> Arbiter {
        Arbiter::Coordinator
    }

    fn read_lease<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<Option<Vec<u8>>, PublishError>> {
        Box::pin(async move {
            self.negotiate().await?;
            Ok(self.reset_on_failure(self.lease_and_listing(apex).await)?.0)
        })
    }

    fn replace_lease<'a>(
        &'a self,
        apex: &'a OwnerName,
        swap: &'a Swap,
    ) -> BoxFuture<'a, Result<Option<String>, PublishError>> {
        Box::pin(async move {
            let (before, listing) = self.lease_and_listing(apex).await?;
            if before != swap.before {
                return Err(PublishError::Conflict { words: "the lease has changed".to_owned() });
            }
            self.write_lease(apex, &listing, swap).await?;
            // Some providers store only one TXT value per name. If there was no valid lease before, read the new lease
            // back to check that it is intact.
            let is_damaged = |value: &[u8]| LeaseRecord::parse(value).is_none();
            if before.as_deref().is_none_or(is_damaged)
                && self.read_lease(apex).await?.as_deref().is_some_and(is_damaged)
            {
                let message =
                    "the provider has altered it; linked sites need one that stores several TXT values at a name";
                return Err(PublishError::Denied { words: message.to_owned() });
            }
            Ok(None)
        })
    }
}
