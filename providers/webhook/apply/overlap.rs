//! Adds the new records of a name in one call, and removes the old ones in the next.
//!
//! When Cloudflare refuses a batch, external-dns repeats its changes record by record, starting with the deletions. If
//! the new record is then refused, the name is left empty. So one call must not both delete the last old record of a
//! name and create its replacement.
//!
//! This needs records that can exist side by side; see [`super::replace`] for the others.

use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::{Content, RecordSet, type_family};
use mcdns_publish::{Batch, PublishError};

use super::{
    Edit, NameEdits, SetKey, Snapshot, changes,
    send::{NamedEdits, SendResult},
};
use crate::Webhook;

/// An edit whose deletion of old records waits for the second call, which is made once the provider lists a new record.
struct Postponed<'a> {
    /// Whether the edited set is a TXT ownership record.
    is_mark: bool,
    key: &'a SetKey,
    edit: &'a Edit,
    /// The key and the content of the new set.
    successor: (&'a SetKey, &'a RecordSet),
}

impl Webhook {
    /// Sends these edits, and adds the result to `sent`.
    pub(super) async fn add_then_remove(
        &self,
        batch: &Batch,
        snapshot: &Snapshot,
        names: &[NamedEdits<'_>],
        sent: &mut SendResult,
    ) -> Result<(), PublishError> {
        let (mut first, mut postponed) = (Vec::new(), Vec::new());
        for &(owner, ref edits) in names {
            let other_family = new_address_family(owner, edits);
            for (key, edit) in edits {
                let is_mark = key.0 != *owner;
                if let Some((set, both)) = with_old_records(snapshot, key, edit) {
                    first.push((is_mark, both));
                    postponed.push(Postponed { is_mark, key, edit, successor: (key, set) });
                } else if let Some(successor) = other_family.filter(|_| edit.after.is_none()) {
                    postponed.push(Postponed { is_mark, key, edit, successor });
                } else {
                    first.push((is_mark, edit.clone()));
                }
            }
        }
        sent.is_intact = false;
        sent.add(Self::classify(&self.post_changes(&changes(first)).await?));
        if postponed.is_empty() || !sent.is_reachable() {
            return Ok(());
        }
        let now = self.snapshot(&batch.apex, self.begin_request(batch).await?);
        let second: Vec<_> =
            postponed.iter().filter_map(|one| Some((one.is_mark, one.rest(snapshot, &now)?))).collect();
        if second.is_empty() {
            let mut by_key = names.iter().flat_map(|(_, edits)| edits.keys());
            sent.is_intact = by_key.all(|key| now.set(key) == snapshot.set(key));
            return Ok(());
        }
        if !batch.leadership.holds() {
            return Err(PublishError::NotLeader);
        }
        let last = Self::classify(&self.post_changes(&changes(second)).await?);
        let not_added = postponed.iter().filter(|one| last.is_ok() && !one.has_successor(&now));
        sent.not_added.extend(not_added.map(|one| one.successor.0.0.clone()));
        sent.add(last);
        Ok(())
    }
}

impl Postponed<'_> {
    fn has_successor(&self, now: &Snapshot) -> bool {
        let (key, wanted) = self.successor;
        now.by_key.get(key).is_some_and(|(stored, _)| {
            stored.content == wanted.content || records(stored).any(|record| contains(wanted, record))
        })
    }

    /// The remaining edit; `None` if no new record exists, or if another writer has added a record meanwhile.
    fn rest(&self, before: &Snapshot, now: &Snapshot) -> Option<Edit> {
        let (old, new) = (&before.by_key.get(self.key)?.0, self.edit.after.as_ref().map(|(_, set, _)| set));
        let (set, listed) = now.by_key.get(self.key)?;
        let is_owned = records(set).all(|record| contains(old, record) || new.is_some_and(|new| contains(new, record)));
        let is_done = new.is_some_and(|new| new.content == set.content);
        (self.has_successor(now) && is_owned && !is_done)
            .then(|| Edit { before: Some(listed.clone()), after: self.edit.after.clone() })
    }
}

/// Whether old and new records of this type can exist side by side.
pub(super) fn can_coexist(record_type: RecordType) -> bool {
    ![RecordType::CNAME, RecordType::DNAME, RecordType::TXT].contains(&record_type)
}

/// For an edit that replaces every record of a set: the new set, and the same edit with the old records kept.
fn with_old_records<'a>(snapshot: &Snapshot, key: &SetKey, edit: &'a Edit) -> Option<(&'a RecordSet, Edit)> {
    let ((old, listed), (owner, new, endpoint)) = (snapshot.by_key.get(key)?, edit.after.as_ref()?);
    // An alias has no records, and neither has a set that cannot be parsed.
    let has_records = [old, new].iter().all(|set| records(set).next().is_some());
    if !can_coexist(key.1) || !has_records || records(old).any(|record| contains(new, record)) {
        return None;
    }
    // The new records come first, for a provider that stores only one.
    let mut both = endpoint.clone();
    both.targets.extend_from_slice(&listed.targets);
    Some((new, Edit { before: edit.before.clone(), after: Some((owner.clone(), new.clone(), both)) }))
}

/// The new set of a name that changes from IPv4 to IPv6 addresses, or the reverse.
fn new_address_family<'a>(owner: &OwnerName, edits: &'a NameEdits) -> Option<(&'a SetKey, &'a RecordSet)> {
    let addresses = edits.iter().filter(|(key, _)| key.0 == *owner && type_family(key.1) == RecordType::A);
    let (deleted, written): (Vec<_>, Vec<_>) = addresses.partition(|(_, edit)| edit.after.is_none());
    let ([(old, _)], [(new, edit)]) = (&deleted[..], &written[..]) else { return None };
    edit.after.as_ref().filter(|_| old.1 != new.1 && edit.before.is_none()).map(|(_, set, _)| (*new, set))
}

fn records(set: &RecordSet) -> impl Iterator<Item = &[u8]> {
    let data = match &set.content {
        Content::Data(data) => Some(data),
        Content::Alias(_) => None,
    };
    data.into_iter().flatten().map(AsRef::as_ref)
}

fn contains(set: &RecordSet, record: &[u8]) -> bool {
    matches!(&set.content, Content::Data(data) if data.contains(record))
}
