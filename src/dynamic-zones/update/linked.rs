//! Handles the parts of dynamic updates that are specific to a linked site. [`mcdns_sites::records`] merges the records
//! of all servers.
//!
//! Any linked site may accept updates, so each keeps a *ledger*: its records, with a version for every addition and
//! deletion. A *manual edit* is a change that someone has made directly in the `ConfigMap`.

use hickory_proto::op::ResponseCode;
use mcdns_dns::{RecordType, Rrset};
use mcdns_engine::DynamicRecords;
use mcdns_model::{
    check::{Finding, Reason, shorten},
    site::records::{Content, EntryId},
};
use mcdns_sites::records::{Document, Ledger, OwnLink};

use super::{
    DynamicZone, Rejection,
    message::{Item, Operation, Update},
    text,
};
use crate::{
    lock,
    sites::{Membership, SiteView},
    store::{SET_ASIDE_KEY, Storage as _, StoreError, Stored, VERSIONS_KEY},
};

impl DynamicZone {
    /// At the leader, stores the changes of the other servers, and gives manual edits their versions.
    pub(super) async fn store_merged(&self, stored: &Stored, document: &Document) -> Result<(), StoreError> {
        let view = self.store.site_view();
        if !view.leads || !self.store.may_write() {
            return Ok(());
        }
        match merged(document, &view) {
            Some(ledger) if !ledger.is_empty() || stored.uid().is_some() => {
                self.save_ledger(stored, document, &ledger.records(), Vec::new(), ledger, view.link).await
            }
            _ => Ok(()),
        }
    }

    /// Stores the result of [`Ledger::update`].
    pub(super) async fn save_ledger(
        &self,
        stored: &Stored,
        before: &Document,
        records: &DynamicRecords,
        named: Vec<EntryId>,
        mut ledger: Ledger,
        link: Option<OwnLink>,
    ) -> Result<(), StoreError> {
        let random = getrandom::u64().map_err(|error| StoreError::Unavailable(error.to_string()))?;
        let omitted = ledger.omitted(&before.records);
        let extended = (!omitted.is_empty()).then(|| stored.with_set_aside(&text::write(&omitted)));
        let last_write = *lock(&self.last_write);
        ledger.update(records, named, mcdns_runtime::now(), &mut lock(&self.last_write), random);
        let result = self.save(extended.as_ref().unwrap_or(stored), before, &ledger.document(link)).await;
        // Only a conflict proves that nothing was written. After any other failure, the change may have been stored, so
        // `last_write` keeps its new value.
        if result == Err(StoreError::Conflict) {
            *lock(&self.last_write) = last_write;
        }
        result
    }

    /// The finding about the records that are kept but not served because they may come from an old backup, if any.
    pub(super) fn set_aside_finding(&self) -> Option<Finding> {
        let first = shorten(lock(&self.first_set_aside).as_deref()?);
        let message = format!(
            "{}: {VERSIONS_KEY} was missing, so records that no other server has may come from an old backup; they are \
             kept in {SET_ASIDE_KEY}, and are not served (first: {first})",
            self.store
        );
        let help = format!("move the lines that you want to records.v1.zone, and delete the key {SET_ASIDE_KEY}");
        Some(Finding::new(Reason::RecordsSetAside, message).help(help))
    }
}

/// Returns this site's ledger merged with the ledgers of the other servers; `None` if the site was never linked. After
/// an unlink, changes still get versions, which a later link needs.
pub(super) fn merged(document: &Document, view: &SiteView) -> Option<Ledger> {
    (view.membership.is_linked() || !document.versions.is_empty())
        .then(|| Ledger::new(document, view.link).merge(&view.ledgers))
}

/// Fails if this site may not apply the update to `records`.
pub(super) fn admit(
    update: &Update,
    records: &DynamicRecords,
    membership: &Membership,
    was_linked: bool,
) -> Result<(), Rejection> {
    let is_only_txt = update.operations.iter().all(|Item { name, record_type, .. }| match *record_type {
        RecordType::ANY => records.get(name).into_iter().flatten().all(|rrset| rrset.record_type == RecordType::TXT),
        other => other == RecordType::TXT,
    });
    let code = match membership {
        Membership::Joining => ResponseCode::ServFail,
        Membership::Unknown if was_linked && !is_only_txt => ResponseCode::ServFail,
        Membership::Follower(_) if !is_only_txt => ResponseCode::Refused,
        _ => return Ok(()),
    };
    membership.coordinates("accepts other types than TXT").map_err(|why| Rejection::new(code, why))
}

/// The TXT records that an update adds or deletes by value.
pub(super) fn named_values(update: &Update) -> impl Iterator<Item = EntryId> {
    update.operations.iter().filter_map(|Item { name, record_type, what }| match what {
        Operation::Add(_, data) | Operation::Delete(data) if *record_type == RecordType::TXT => {
            Some(Content { name: name.clone(), rrset: Rrset::new(RecordType::TXT, 0, vec![data.clone()]) }.id())
        }
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use hickory_proto::op::ResponseCode::{Refused, ServFail};

    use super::*;

    #[test]
    fn only_the_coordinator_changes_other_types_than_txt() {
        let stored = "text 60 IN TXT x\nboth 60 IN TXT x\nboth 60 IN A 192.0.2.1\n";
        let records = text::parse(stored, &"example.com".parse().expect("a name")).expect("records");
        for (membership, was_linked, txt, other) in [
            (Membership::Alone, true, None, None),
            (Membership::Coordinator, true, None, None),
            (Membership::Follower(Some("ohio".into())), true, None, Some(Refused)),
            (Membership::Unknown, false, None, None),
            (Membership::Unknown, true, None, Some(ServFail)),
            (Membership::Joining, false, Some(ServFail), Some(ServFail)),
        ] {
            for (name, record_type, expected) in [
                ("both.example.com", RecordType::TXT, txt),
                ("text.example.com", RecordType::ANY, txt),
                ("text.example.com", RecordType::A, other),
                ("both.example.com", RecordType::ANY, other),
            ] {
                let item = Item { name: name.parse().expect("a name"), record_type, what: Operation::DeleteAll };
                let update = Update { operations: vec![item], ..Update::default() };
                let code = admit(&update, &records, &membership, was_linked).err().map(|rejection| rejection.code);
                assert_eq!(code, expected, "{membership:?} {name} {record_type}");
            }
        }
    }
}
