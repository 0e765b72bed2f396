//! Replaces records that cannot exist beside their successors: a CNAME or alias excludes other records, and a second
//! TXT record can invalidate the first (RFC 7208 section 3.2).
//!
//! The deletion and the creation share a call, so no part of that call may be refused: external-dns would repeat the
//! deletions first. It therefore has only replacements that passed their trial. [`Webhook::restore`] repairs a call that
//! fails nevertheless.

use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::Content;
use mcdns_publish::{Batch, PublishError};

use super::{
    Edit, Held, NameEdits, Place, changes, overlap,
    send::{Part, Sent},
    trial::Candidate,
};
use crate::Webhook;

/// The most records that a call deletes and creates. For Cloudflare, external-dns splits a larger call into
/// transactions of this size, a second apart, with the deletions in the first.
const MAX_RECORDS: usize = 200;

impl Webhook {
    /// Makes the replacements that the peer accepts, and adds the result to `sent`.
    pub(super) async fn replace(
        &self,
        batch: &Batch,
        held: &Held,
        mut names: &[Part<'_>],
        sent: &mut Sent,
    ) -> Result<(), PublishError> {
        while !names.is_empty() && sent.is_reachable() {
            let (group, rest) = names.split_at(names_in_one_call(names));
            names = rest;
            let mut accepted: Vec<_> = group.iter().collect();
            let candidates: Vec<_> = group.iter().map(|name| candidate(held, name)).collect();
            if let Some(rejected) = self.try_out(batch, &candidates).await? {
                accepted.retain(|(owner, _)| !rejected.names.contains(owner));
                // A peer with atomic calls rejects all names because of one.
                if group.len() == 1 || !accepted.is_empty() {
                    sent.not_added.extend(rejected.names);
                }
                sent.add(Err(rejected.trouble));
            }
            if accepted.is_empty() {
                continue;
            }
            let now = self.held(&batch.apex, self.begin_request(batch).await?);
            accepted.retain(|(_, edits)| edits.keys().all(|place| now.set(place) == held.set(place)));
            if !batch.leadership.holds() {
                return Err(PublishError::NotLeader);
            }
            let mut edited = Vec::new();
            for (owner, edits) in accepted {
                edited.extend(edits.iter().map(|(place, edit)| (place.0 != **owner, edit.clone())));
            }
            if !edited.is_empty() {
                sent.is_intact = false;
                sent.add(Self::verdict(&self.post_changes(&changes(edited)).await?));
            }
        }
        Ok(())
    }
}

/// Splits the edits of a name into the replacements for this module, and the others.
pub(super) fn split(held: &Held, owner: &OwnerName, edits: &NameEdits) -> (NameEdits, NameEdits) {
    let records = || edits.iter().filter(|(place, _)| place.0 == *owner);
    // The ownership records change with the type, so all edits stay together.
    let changes_type = records().any(|(place, _)| place.1 == RecordType::CNAME)
        && records().any(|(_, edit)| edit.after.is_none())
        && records().any(|(_, edit)| edit.before.is_none());
    edits
        .clone()
        .into_iter()
        .partition(|(place, edit)| changes_type || place.0 == *owner && replaces_exclusive_records(held, place, edit))
}

fn replaces_exclusive_records(held: &Held, place: &Place, edit: &Edit) -> bool {
    let (Some((old, _)), Some((_, new, _))) = (held.places.get(place), &edit.after) else { return false };
    match (&old.content, &new.content) {
        (Content::Data(old), Content::Data(new)) => {
            !overlap::can_coexist(place.1) && !old.is_subset(new) && !new.is_subset(old)
        }
        (old, new) => old != new,
    }
}

fn candidate<'a>(held: &'a Held, (owner, edits): &'a Part<'_>) -> Candidate<'a> {
    let records = || edits.iter().filter(|(place, _)| place.0 == **owner);
    Candidate {
        owner,
        old: records().filter_map(|(place, _)| held.set(place)).collect(),
        new: records().filter_map(|(_, edit)| Some(&edit.after.as_ref()?.1)).collect(),
    }
}

/// How many of the first names fit into a call; at least one.
fn names_in_one_call(names: &[Part<'_>]) -> usize {
    let mut total = 0;
    let fitting = names.iter().take_while(|(_, edits)| {
        let endpoints = edits.values().flat_map(|edit| edit.before.iter().chain(edit.after.iter().map(|new| &new.2)));
        total += endpoints.map(|endpoint| endpoint.targets.len()).sum::<usize>();
        total <= MAX_RECORDS
    });
    fitting.count().max(1)
}
