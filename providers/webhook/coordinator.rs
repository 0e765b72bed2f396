//! The TXT record that names the coordinator of linked sites.

use std::collections::BTreeMap;

use futures::future::BoxFuture;
use hyper::StatusCode;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::RecordSet;
use mcdns_publish::{
    PublishError,
    lease::{LeaseStore, Swap, from_txt, no_record_name, record_name, to_txt},
};

use crate::{
    Webhook,
    wire::{Changes, Endpoint, Listing, to_endpoint},
};

impl Webhook {
    /// The value of the record, and the record in the peer's spelling.
    pub(crate) fn coordinator_in<'l>(&self, apex: &OwnerName, listing: &'l Listing) -> Option<(Vec<u8>, &'l Endpoint)> {
        let name = record_name(&self.manager, apex)?;
        let found = listing.sets.iter().find(|(owner, set, _)| *owner == name && set.record_type == RecordType::TXT);
        found.map(|(_, set, endpoint)| (from_txt(set), endpoint))
    }
}

impl LeaseStore for Webhook {
    fn read_lease<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<Option<Vec<u8>>, PublishError>> {
        Box::pin(async move {
            self.negotiate().await?;
            Ok(self.coordinator_in(apex, &self.listing().await?).map(|(value, _)| value))
        })
    }

    fn replace_lease<'a>(
        &'a self,
        apex: &'a OwnerName,
        swap: &'a Swap,
    ) -> BoxFuture<'a, Result<Option<String>, PublishError>> {
        Box::pin(async move {
            let _one_at_a_time = self.writing.lock().await;
            let name = record_name(&self.manager, apex).ok_or_else(|| no_record_name(apex))?;
            let filter = self.negotiate().await?;
            if !filter.matches(&name) {
                return Err(PublishError::Refused { group: Some(name), words: filter.words() });
            }
            let listing = self.listing().await?;
            let (before, old) = self.coordinator_in(apex, &listing).unzip();
            if before != swap.before {
                return Err(PublishError::Conflict { words: format!("{name} has changed") });
            }
            // Providers differ in their lowest TTL.
            let set = RecordSet { ttl: None, ..to_txt(swap.after.as_bytes()) };
            let new = vec![to_endpoint(&name, &set, BTreeMap::new())];
            let changes = match old {
                Some(old) => Changes { update_old: vec![old.clone()], update_new: new, ..Changes::default() },
                None => Changes { create: new, ..Changes::default() },
            };
            let answer = self.client.post("/records", serde_json::to_vec(&changes).unwrap_or_default()).await?;
            if answer.status == StatusCode::NO_CONTENT { Ok(None) } else { Err(answer.trouble("the change")) }
        })
    }
}
