//! Lets a namespace take a name back within an hour after losing it to a waiting namespace.
//!
//! The namespace that keeps a name against others is its *holder*. When the holder stops asking for the name (*leaves*)
//! while another namespace waits, the name gets an *entry* with this former holder and a deadline.
//!
//! A prune by Argo CD or Flux deletes an object and recreates it seconds later. The deletion may also be an intended
//! handover, so the waiting (*interim*) namespace gets the name at once, but with a short TTL.
//!
//! Each server starts the hour when it sees the holder leave, and adopts the deadlines of its leader and of other
//! sites. An entry stays after the holder has returned, so that it outlasts every report of another site that still
//! names the interim namespace as the holder.

use std::sync::Arc;

use mcdns_dns::{OwnerName, Ttl};
use mcdns_model::{Timestamp, collections::SortedMap, holders::FormerHolder};

/// The highest TTL of a name while its former holder may take it back.
pub(super) const INTERIM_TTL: Ttl = 30;

/// How long a deleted object may still return to its former place.
pub(super) const RETURN_SECONDS: i64 = 3600;

/// How long an entry stays at least after its holder has returned.
const PROPAGATION_SECONDS: i64 = 300;

/// The former holders of the names in one view.
#[derive(Debug, Default)]
pub(super) struct FormerHolders {
    entries: SortedMap<OwnerName, FormerHolder>,
    /// No entry ends before this time.
    next_deadline: Option<Timestamp>,
}

impl FormerHolders {
    pub(super) fn entries(&self) -> &SortedMap<OwnerName, FormerHolder> {
        &self.entries
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.next_deadline
    }

    /// Sets or removes the entry of a name. Returns whether that changes it.
    pub(super) fn set(&mut self, name: &OwnerName, entry: Option<&FormerHolder>) -> bool {
        let before = match entry {
            Some(entry) => {
                self.next_deadline = self.next_deadline.into_iter().chain([entry.until]).min();
                self.entries.insert(name.clone(), entry.clone())
            }
            None => self.entries.remove(name),
        };
        if self.entries.is_empty() {
            self.next_deadline = None;
        }
        before.as_ref() != entry
    }

    /// Returns the names whose entries have ended. The caller must decide their holders again.
    pub(super) fn take_ended(&mut self, now: Option<Timestamp>) -> Vec<OwnerName> {
        if self.next_deadline.is_none_or(|deadline| now.is_some_and(|now| now < deadline)) {
            return Vec::new();
        }
        let (running, ended): (Vec<_>, Vec<_>) = self.entries.iter().partition(|(_, entry)| is_running(entry, now));
        self.next_deadline = running.iter().map(|(_, entry)| entry.until).min();
        ended.into_iter().map(|(name, _)| name.clone()).collect()
    }
}

/// Whether a deadline is in the future. One that is far beyond the hour comes from a wrong clock, and does not count.
pub(super) fn is_running(entry: &FormerHolder, now: Option<Timestamp>) -> bool {
    now.is_some_and(|now| now < entry.until && entry.until <= now.plus_seconds(2 * RETURN_SECONDS))
}

/// Merges the entries that several servers have for one name. The namespace that left first may return, until the
/// latest deadline that any server has for it.
pub(super) fn merge(entries: &[&FormerHolder]) -> Option<FormerHolder> {
    let first = entries.iter().min_by_key(|entry| (entry.until, &entry.namespace))?;
    let own = entries.iter().copied().filter(|entry| entry.namespace == first.namespace);
    own.max_by_key(|entry| entry.until).cloned()
}

/// Returns the entry of a name that `holder` has left to a waiting namespace. If another namespace already has an
/// entry, `holder` was only the interim namespace, and that entry stays.
pub(super) fn after_leaving(entry: Option<FormerHolder>, holder: &Arc<str>, now: Timestamp) -> FormerHolder {
    let of_another = entry.filter(|entry| entry.namespace != *holder);
    of_another
        .unwrap_or_else(|| FormerHolder { namespace: Arc::clone(holder), until: now.plus_seconds(RETURN_SECONDS) })
}

/// Returns the entry of a name that its former holder claims again.
pub(super) fn after_returning(entry: FormerHolder, now: Timestamp) -> FormerHolder {
    FormerHolder { until: entry.until.max(now.plus_seconds(PROPAGATION_SECONDS)), ..entry }
}
