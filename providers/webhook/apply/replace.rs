//! Replaces records that cannot coexist with their replacements: a CNAME or alias excludes other records, and a second
//! TXT record can invalidate the first (RFC 7208 section 3.2).
//!
//! The deletion and the creation must share a call. If part of that call is refused, external-dns may still apply the
//! deletions, and leave the name empty. So the new records are first tested at a temporary name (see [`super::trial`]).
//! [`Webhook::restore`] repairs a call that fails nevertheless.

use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::Content;
use mcdns_publish::{Batch, PublishError};

use super::{
    Edit, NameEdits, SetKey, Snapshot, changes, overlap,
    send::{NamedEdits, SendResult},
    trial::Candidate,
};
use crate::Webhook;

/// The most records that a call deletes and creates. For Cloudflare, external-dns splits a larger call into
/// transactions of this size, a second apart, with the deletions in the first.
const MAX_RECORDS: usize = 200;

impl Webhook {
    /// Makes the replacements that pass the test at a temporary name, and adds the result to `sent`.
    pub(super) async fn replace(
        &self,
        batch: &Batch,
        snapshot: &Snapshot,
        mut names: &[NamedEdits<'_>],
        sent: &mut SendResult,
    ) -> Result<(), PublishError> {
        while !names.is_empty() && sent.is_reachable() {
            let (group, rest) = names.split_at(names_in_one_call(names));
            names = rest;
            let mut accepted: Vec<_> = group.iter().collect();
            let candidates: Vec<_> = group.iter().map(|name| candidate(snapshot, name)).collect();
            if let Some(rejected) = self.run_trials(batch, &candidates).await? {
                accepted.retain(|(owner, _)| !rejected.names.contains(owner));
                // A provider with atomic calls rejects all names if any is invalid. So blame the rejected names only if
                // others were accepted, or if there was just one.
                if group.len() == 1 || !accepted.is_empty() {
                    sent.not_added.extend(rejected.names);
                }
                sent.add(Err(rejected.error));
            }
            if accepted.is_empty() {
                continue;
            }
            let now = self.snapshot(&batch.apex, self.begin_request(batch).await?);
            accepted.retain(|(_, edits)| edits.keys().all(|key| now.set(key) == snapshot.set(key)));
            if !batch.leadership.holds() {
                return Err(PublishError::NotLeader);
            }
            let mut edited = Vec::new();
            for (owner, edits) in accepted {
                edited.extend(edits.iter().map(|(key, edit)| (key.0 != **owner, edit.clone())));
            }
            if !edited.is_empty() {
                sent.is_intact = false;
                sent.add(Self::classify(&self.post_changes(&changes(edited)).await?));
            }
        }
        Ok(())
    }
}

/// Splits the edits of a name into the replacements for this module, and the others.
pub(super) fn split(snapshot: &Snapshot, owner: &OwnerName, edits: &NameEdits) -> (NameEdits, NameEdits) {
    let records = || edits.iter().filter(|(key, _)| key.0 == *owner);
    // The ownership records change with the type, so all edits stay together.
    let changes_type = records().any(|(key, _)| key.1 == RecordType::CNAME)
        && records().any(|(_, edit)| edit.after.is_none())
        && records().any(|(_, edit)| edit.before.is_none());
    edits
        .clone()
        .into_iter()
        .partition(|(key, edit)| changes_type || key.0 == *owner && replaces_exclusive_records(snapshot, key, edit))
}

fn replaces_exclusive_records(snapshot: &Snapshot, key: &SetKey, edit: &Edit) -> bool {
    let (Some((old, _)), Some((_, new, _))) = (snapshot.by_key.get(key), &edit.after) else { return false };
    match (&old.content, &new.content) {
        (Content::Data(old), Content::Data(new)) => {
            !overlap::can_coexist(key.1) && !old.is_subset(new) && !new.is_subset(old)
        }
        (old, new) => old != new,
    }
}

fn candidate<'a>(snapshot: &'a Snapshot, (owner, edits): &'a NamedEdits<'_>) -> Candidate<'a> {
    let records = || edits.iter().filter(|(key, _)| key.0 == **owner);
    Candidate {
        owner,
        old: records().filter_map(|(key, _)| snapshot.set(key)).collect(),
        new: records().filter_map(|(_, edit)| Some(&edit.after.as_ref()?.1)).collect(),
    }
}

/// How many of the first names fit into a call; at least one.
fn names_in_one_call(names: &[NamedEdits<'_>]) -> usize {
    let mut total = 0;
    let fitting = names.iter().take_while(|(_, edits)| {
        let endpoints = edits.values().flat_map(|edit| edit.before.iter().chain(edit.after.iter().map(|new| &new.2)));
        total += endpoints.map(|endpoint| endpoint.targets.len()).sum::<usize>();
        total <= MAX_RECORDS
    });
    fitting.count().max(1)
}
