//! Stores the publishing lease, which lets only one of several linked sites write to a zone. The lease is a TXT record.
//! Every update of the holder has the old value as a prerequisite, and writes a new value.

use futures::future::BoxFuture;
use hickory_proto::op::ResponseCode;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::RecordSet;
use mcdns_publish::{
    PublishError,
    lease::{LeaseRecord, LeaseStore, Swap, Write, from_txt, no_record_name, record_name, to_txt},
};

use crate::{Rfc2136, wire::Update};

impl Rfc2136 {
    /// Starts an update with the prerequisites that make it fail if another site holds the lease.
    pub(crate) fn fenced(&self, apex: &OwnerName, write: &Write<'_>) -> Result<Update, PublishError> {
        match (write.swap(), record_name(self.registry.manager(), apex)) {
            (Some(swap), _) => self.swap(apex, swap),
            (None, Some(name)) if write.expects_no_lease() => Ok(absence(&name, RecordType::TXT)),
            (None, _) => Ok(Update::default()),
        }
    }

    fn swap(&self, apex: &OwnerName, swap: &Swap) -> Result<Update, PublishError> {
        let name = record_name(self.registry.manager(), apex).ok_or_else(|| no_record_name(apex))?;
        let stored = self.cache().get(apex).and_then(|cache| cache.lease.clone());
        let before = swap
            .before
            .as_ref()
            .map(|value| stored.filter(|set| from_txt(set) == *value).unwrap_or_else(|| to_txt(value)));
        // If the name had a CNAME, the server would ignore the lease, and every site would believe that it holds it.
        let mut update = absence(&name, RecordType::CNAME);
        update.require(&name, RecordType::TXT, before.as_ref());
        update.delete(&name, RecordType::TXT);
        update.add(&name, &to_txt(swap.after.as_bytes()));
        Ok(update)
    }

    async fn lease_set(&self, apex: &OwnerName) -> Result<Option<RecordSet>, PublishError> {
        let Some(name) = record_name(self.registry.manager(), apex) else { return Ok(None) };
        // Look up the server's zone again, because the apex may have become a zone of its own. Normally a zone transfer
        // does that, but a site that does not hold the lease makes no transfers.
        self.client.find_zone(apex).await?;
        let response = self.client.query(&name, RecordType::TXT).await?;
        let set = response.answer(&name, RecordType::TXT);
        let is_absent = response.code() == ResponseCode::NXDomain && response.is_authoritative();
        if is_absent || set.as_ref().is_some_and(|set| LeaseRecord::parse(&from_txt(set)).is_some()) {
            return Ok(set);
        }
        // The answer is neither NXDOMAIN nor a valid lease, and may come from a wildcard. A prerequisite shows whether
        // the record really exists.
        if self.client.prerequisites_hold(apex, &absence(&name, RecordType::TXT)).await? {
            return Ok(None);
        }
        match set {
            Some(set) => Ok(Some(set)),
            None if response.is_ok() => {
                Err(PublishError::Unavailable { words: format!("{} does not serve {name} yet", self.client) })
            }
            None => Err(self.client.error(apex, "the query for the lease", &response)),
        }
    }
}

impl LeaseStore for Rfc2136 {
    fn read_lease<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<Option<Vec<u8>>, PublishError>> {
        Box::pin(async move {
            let set = self.lease_set(apex).await?;
            let value = set.as_ref().map(from_txt);
            self.cache().entry(apex.clone()).or_default().lease = set;
            Ok(value)
        })
    }

    fn replace_lease<'a>(
        &'a self,
        apex: &'a OwnerName,
        swap: &'a Swap,
    ) -> BoxFuture<'a, Result<Option<String>, PublishError>> {
        Box::pin(async move {
            let mut update = self.swap(apex, swap)?;
            self.require_view_claim(apex, &mut update).await?;
            let response = self.client.update(apex, &update).await?;
            if response.is_ok() {
                Ok(None)
            } else if response.is_conflict() {
                self.invalidate_view_claim(apex);
                Err(PublishError::Conflict { words: "the lease has changed, or its name has a CNAME".to_owned() })
            } else {
                Err(self.client.error(apex, "the update of the lease", &response))
            }
        })
    }
}

fn absence(name: &OwnerName, kind: RecordType) -> Update {
    let mut update = Update::default();
    update.require(name, kind, None);
    update
}
