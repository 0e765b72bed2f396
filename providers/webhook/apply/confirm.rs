//! Reads changes back from the webhook provider, because HTTP 204 does not prove that they were made.
//!
//! In external-dns 0.21, the Azure provider only logs failed writes. The RFC 2136 provider creates before it deletes,
//! so the server ignores a CNAME that replaces addresses (RFC 2136 section 3.4.2.2), and the name ends up empty. When
//! Cloudflare refuses a batch, its provider repeats the changes one by one, starting with the deletions.

use std::collections::{BTreeMap, HashSet};

use mcdns_dns::OwnerName;
use mcdns_model::collections::{SortedMap, StableSort as _};
use mcdns_plan::{Content, Group, type_family};
use mcdns_publish::{Batch, PublishError};

use super::{Edit, NameEdits, SetKey, set_key};
use crate::{
    Webhook,
    wire::{Changes, Endpoint, Listing},
};

/// The edits of a call, by the name that they change.
pub(super) type Edits = SortedMap<OwnerName, NameEdits>;
/// The data of each stored record set. TTLs and properties are left out, because a provider may change them silently.
type Contents = SortedMap<SetKey, Content>;

impl Webhook {
    /// Returns the names whose edits the provider has not made. Missing records are first sent once more.
    pub(super) async fn unconfirmed(&self, batch: &Batch, mut edits: Edits) -> Result<Vec<OwnerName>, PublishError> {
        let names: HashSet<_> = edits.values().flat_map(SortedMap::keys).map(|key| key.0.clone()).collect();
        let contents = |listing| contents(listing, &names);
        drop_applied(&mut edits, &contents(self.listing().await?));
        if edits.is_empty() {
            return Ok(Vec::new());
        }
        let stored = contents(self.begin_request(batch).await?);
        drop_applied(&mut edits, &stored);
        let create: Vec<_> = edits.iter().flat_map(|(owner, edits)| missing(owner, edits, &stored)).collect();
        if !create.is_empty() && batch.leadership.may_repair() {
            self.post_changes(&Changes { create, ..Changes::default() }).await?;
            drop_applied(&mut edits, &contents(self.listing().await?));
            self.restore(batch, &edits).await?;
        }
        Ok(edits.into_keys().collect())
    }

    /// Creates the old records again where the provider has deleted them without their replacement. Returns those
    /// names.
    pub(super) async fn restore(&self, batch: &Batch, edits: &Edits) -> Result<Vec<OwnerName>, PublishError> {
        if edits.iter().all(|(owner, edits)| lost(owner, edits, &Contents::new()).is_empty()) {
            return Ok(Vec::new());
        }
        let names = edits.values().flat_map(SortedMap::keys).map(|key| key.0.clone()).collect();
        let stored = contents(self.begin_request(batch).await?, &names);
        let lost = edits.iter().map(|(owner, edits)| (owner.clone(), lost(owner, edits, &stored)));
        let (names, create): (Vec<_>, Vec<_>) = lost.filter(|(_, endpoints)| !endpoints.is_empty()).unzip();
        if names.is_empty() || !batch.leadership.may_repair() {
            return Ok(Vec::new());
        }
        let response = self.post_changes(&Changes { create: create.concat(), ..Changes::default() }).await?;
        if !response.status.is_success() {
            return Err(response.to_error("restoring deleted records"));
        }
        tracing::warn!(publisher = self.name, name = %names[0], names = names.len(), "the provider deleted records but refused their replacement; restored them");
        Ok(names)
    }
}

fn drop_applied(edits: &mut Edits, stored: &Contents) {
    edits.retain(|_, edits| {
        edits.iter().any(|(key, edit)| stored.get(key) != edit.after.as_ref().map(|(_, set, _)| &set.content))
    });
}

/// The endpoints to create after a partly applied call: new records that are still missing, and ownership records that
/// were deleted although the name's old records remain.
fn missing(owner: &OwnerName, edits: &NameEdits, stored: &Contents) -> Vec<Endpoint> {
    let remains = edits.iter().any(|(key, edit)| key.0 == *owner && edit.after.is_none() && stored.contains_key(key));
    let mut absent: Vec<_> = edits.iter().filter(|(key, _)| !stored.contains_key(key)).collect();
    absent.stable_sort_by_key(|(key, _)| key.0 == *owner);
    let endpoints = absent.into_iter().filter_map(|(key, edit)| match &edit.after {
        Some((_, _, endpoint)) => Some(endpoint),
        None => edit.before.as_ref().filter(|_| remains && key.0 != *owner),
    });
    endpoints.cloned().collect()
}

/// The deleted records of a name whose replacement does not exist, preceded by its deleted ownership records.
fn lost(owner: &OwnerName, edits: &NameEdits, stored: &Contents) -> Vec<Endpoint> {
    let lacks_successor = |old: &SetKey, edit: &Edit| {
        let is_successor = |new: &SetKey| new.0 == *owner && type_family(new.1) == type_family(old.1);
        let successors = edits.iter().filter(|(new, edit)| edit.after.is_some() && is_successor(new));
        edit.after.is_some() || successors.map(|(new, _)| stored.contains_key(new)).max() == Some(false)
    };
    let deleted = edits.iter().filter(|(key, edit)| edit.before.is_some() && !stored.contains_key(key));
    let (mut records, markers): (Vec<_>, Vec<_>) = deleted.partition(|(key, _)| key.0 == *owner);
    records.retain(|(key, edit)| lacks_successor(key, edit));
    markers.iter().filter(|_| !records.is_empty()).chain(&records).filter_map(|(_, edit)| edit.before.clone()).collect()
}

/// Extracts the data of the edited names from a listing. Endpoints of the same set are merged, because a provider may
/// list each record separately.
fn contents(listing: Listing, edited: &HashSet<OwnerName>) -> Contents {
    let mut names = BTreeMap::<_, Vec<_>>::new();
    for (owner, set, _) in listing.sets.into_iter().filter(|(owner, ..)| edited.contains(owner)) {
        names.entry(owner).or_default().push(set);
    }
    let mut contents = Contents::new();
    for group in names.into_iter().map(|(owner, sets)| Group::new(owner, sets)) {
        contents.extend(group.sets().iter().map(|set| (set_key(group.owner(), set), set.content.clone())));
    }
    contents
}
