//! Prevents two split-horizon views from being published to the same copy of a zone. A publisher reserves the zone with
//! a TXT record that contains the name of its view. That record, the *claim*, is a prerequisite of every update.
//!
//! The server selects a copy of the zone by the TSIG key. If it is misconfigured, the internal view might be the first
//! to claim the public copy. So a publisher also queries its claim with the other views' keys, and stops if they see
//! it.

use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::RecordSet;
use mcdns_publish::{
    PublishError,
    lease::{no_record_name, record_name, to_txt},
};
use serde_json::Value;

use crate::{Rfc2136, wire::Update};

/// The view of a publisher.
#[derive(Debug)]
pub struct View<'a> {
    /// The name of the view.
    pub name: &'a str,
    /// The apexes that publishers of other views write to, each with that publisher's `rfc2136` section.
    pub others: Vec<(OwnerName, &'a Value)>,
}

impl Rfc2136 {
    /// Claims the zone if necessary, and makes `update` depend on the claim.
    pub(crate) async fn require_view_claim(&self, apex: &OwnerName, update: &mut Update) -> Result<(), PublishError> {
        let Some((name, claim)) = self.claim(apex)? else { return Ok(()) };
        update.require(&name, RecordType::TXT, Some(&claim));
        if self.cache().get(apex).is_some_and(|cache| cache.is_view_claim_verified) {
            return Ok(());
        }
        let (mut create, mut exists) = (Update::default(), Update::default());
        create.require(&name, RecordType::TXT, None);
        create.add(&name, &claim);
        exists.require(&name, RecordType::TXT, Some(&claim));
        let response = self.client.update(apex, &create).await?;
        if !response.is_ok() && !response.is_conflict() {
            return Err(self.client.error(apex, &format!("the update of {name}"), &response));
        }
        if !self.client.prerequisites_hold(apex, &exists).await? {
            return Err(self.claimed_by_another(&name));
        }
        self.check_other_keys(apex, &name, &claim).await?;
        self.cache().entry(apex.clone()).or_default().is_view_claim_verified = true;
        Ok(())
    }

    /// Forces a new check of the claim before the next update.
    pub(crate) fn invalidate_view_claim(&self, apex: &OwnerName) {
        self.cache().entry(apex.clone()).or_default().is_view_claim_verified = false;
    }

    /// Checks the claim among the records of a zone transfer, and fails if another view uses this copy of the zone.
    /// Writes nothing.
    pub(crate) async fn check_view_claim(
        &self,
        apex: &OwnerName,
        sets: &[(OwnerName, RecordSet)],
    ) -> Result<(), PublishError> {
        self.invalidate_view_claim(apex);
        let claim_name = self.claim_name(apex);
        let stored =
            sets.iter().find(|(owner, set)| Some(owner) == claim_name.as_ref() && set.record_type == RecordType::TXT);
        match (stored, self.claim(apex)?) {
            (Some((_, set)), Some((name, claim))) if set.content == claim.content => {
                self.check_other_keys(apex, &name, &claim).await
            }
            (Some((name, _)), Some(_)) => Err(self.claimed_by_another(name)),
            (Some((name, _)), None) => Err(PublishError::Denied {
                words: format!(
                    "at {}, the TXT record {name} reserves the zone for a view, but this publisher has none; restore \
                     serve.views and its `view`, or delete that record to publish all addresses there",
                    self.client
                ),
            }),
            (None, _) => Ok(()),
        }
    }

    async fn check_other_keys(
        &self,
        apex: &OwnerName,
        name: &OwnerName,
        claim: &RecordSet,
    ) -> Result<(), PublishError> {
        for (_, other) in self.other_views.iter().filter(|(other_apex, _)| other_apex == apex) {
            let answer = other.query(name, RecordType::TXT).await?.answer(name, RecordType::TXT);
            if answer.is_some_and(|set| set.content == claim.content) {
                let message = format!(
                    "{} and {other} reach the same copy of {apex}, but publish different views; give each key its own \
                     view at the server (BIND: match-clients), then delete the TXT record {name}",
                    self.client
                );
                return Err(PublishError::Denied { words: message });
            }
        }
        Ok(())
    }

    /// The owner name of the claim.
    ///
    /// Linked sites keep their publishing lease in a TXT record of the zone. The claim has that record's name, with
    /// `-view` appended to the first label. Names with the lease's prefix are ignored when mcdns checks whether a
    /// delegation would hide records.
    fn claim_name(&self, apex: &OwnerName) -> Option<OwnerName> {
        let lease = record_name(self.registry.manager(), apex)?;
        apex.child(&[lease.labels().next()?, b"-view".as_slice()].concat()).ok()
    }

    fn claim(&self, apex: &OwnerName) -> Result<Option<(OwnerName, RecordSet)>, PublishError> {
        let Some(view) = &self.view else { return Ok(None) };
        Ok(Some((self.claim_name(apex).ok_or_else(|| no_record_name(apex))?, to_txt(view.as_bytes()))))
    }

    fn claimed_by_another(&self, name: &OwnerName) -> PublishError {
        let message = format!(
            "at {}, the TXT record {name} reserves the zone for another view; give each key its own view at the server \
             (BIND: match-clients), or delete that record if the zone is meant to hold this publisher's view",
            self.client
        );
        PublishError::Denied { words: message }
    }
}
