//! Keeps the deletion guard from removing objects while the host is being restored from a backup.
//!
//! Velero creates objects one at a time, so for a while the host is neither empty nor complete. The only sign that it
//! has finished is that no more objects arrive. Until then, deletions wait and holds do not expire.
//!
//! A restore is recognized by the label that Velero puts on each object, and anyone who may create a record object can
//! set that label. So a restore concerns only the namespace of its objects, unless that is the system namespace, and it
//! ends after [`LIMIT_SECONDS`] at the latest.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    EndpointId, ObjectKey, RecordId, ResourceKind, Restored, Scope, Timestamp,
    check::{Finding, Reason, Severity, shorten},
    collections::SortedMap,
    command, help,
    hold::restore_checksum,
};
use serde::{Deserialize, Serialize};

use super::{ENDPOINTS, GuardReader, Holds, report::HoldSummary, rule::DraftModel};

/// A restore is over when it has created nothing for this long.
const QUIET_SECONDS: i64 = 120;

/// The longest duration of a restore.
const LIMIT_SECONDS: i64 = 3600;

/// The restores in progress.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Restores {
    /// The restore of the whole host.
    #[serde(default, rename = "restore", skip_serializing_if = "Option::is_none")]
    pub(super) host: Option<Restore>,
    /// Restores of single namespaces. Empty while the whole host is being restored.
    #[serde(default, rename = "namespaceRestores", skip_serializing_if = "SortedMap::is_empty")]
    namespaces: SortedMap<Arc<str>, Restore>,
}

/// A restore in progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Restore {
    name: Arc<str>,
    /// When the restore ends, unless more objects arrive.
    until: Timestamp,
    /// When the restore ends at the latest; `None` in the state that an earlier mcdns version has stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    limit: Option<Timestamp>,
    /// Whether this replica knew no names before the restore, and so has only those restored so far.
    is_partial: bool,
}

impl GuardReader<'_> {
    /// True while the host is being restored and this replica knows only the part that has arrived. The replica must
    /// not write names anywhere, because a missing name would count as deleted.
    pub fn awaits_restore(&self) -> bool {
        let Restores { host, namespaces } = &self.holds.restores;
        // The system namespace need not be the first to arrive.
        let lacks_federation = self.facts.model().domains.is_empty() || self.facts.clusters().states.is_empty();
        host.as_ref().is_some_and(|restore| restore.is_partial)
            || lacks_federation && namespaces.values().any(|restore| restore.is_partial)
    }

    /// Whether the deletion of a DNSEndpoint is held, and no restore may bring it back.
    pub(crate) fn is_endpoint_held(&self, endpoint: &EndpointId) -> bool {
        let key = endpoint.key();
        self.holds.hold_of(&key).is_some() && !self.holds.restores.covers(&key)
    }

    /// Whether a record is deleted, and so loses name conflicts with existing records. During a restore it keeps its
    /// rank, because it may still return.
    pub(crate) fn ranks_last(&self, key: &RecordId) -> bool {
        key.object_key().is_some_and(|key| self.holds.contains(&key) && !self.holds.restores.covers(&key))
    }
}

impl Holds {
    /// Starts or extends the restore that has created an object. Call it before the guard accepts the changes that came
    /// with that object.
    pub(super) fn note_restored(&mut self, restored: &Restored, draft: &DraftModel<'_>, now: Option<Timestamp>) {
        let Some((created, now)) = restored.created.zip(now) else { return };
        let until = created.min(now).plus_seconds(QUIET_SECONDS);
        if until <= now
            || self.transient.thresholds.min_objects == 0
            || self.released.contains(&restore_checksum(&restored.restore))
        {
            return;
        }
        let Restores { host, namespaces } = &mut self.restores;
        let namespace = &restored.key.namespace;
        let is_of_host = namespace == draft.system_namespace;
        let of_namespace = if is_of_host { None } else { namespaces.get_mut(namespace) };
        if let Some(restore) = host.as_mut().or(of_namespace) {
            let limit = *restore.limit.get_or_insert(now.plus_seconds(LIMIT_SECONDS));
            restore.until = restore.until.max(until).min(limit);
            return;
        }
        let kinds = [ResourceKind::ServiceRecord, ResourceKind::IngressRecord, ENDPOINTS];
        let is_partial = draft.model.domains.is_empty()
            || draft.model.discovered.is_empty() && kinds.iter().all(|kind| draft.count(&Scope::Host, *kind) == 0);
        let limit = Some(now.plus_seconds(LIMIT_SECONDS));
        let mut restore = Restore { name: restored.restore.clone(), until, limit, is_partial };
        if is_of_host {
            // Objects of other namespaces may have come first.
            for earlier in std::mem::take(namespaces).into_values() {
                restore.until = restore.until.max(earlier.until);
                restore.is_partial |= earlier.is_partial;
            }
            *host = Some(restore);
        } else {
            namespaces.insert(namespace.clone(), restore);
        }
        self.rerank_deleted_records();
    }

    /// Ends the restores that an operator has released with `mcdns release`, or that have been quiet for long enough.
    pub(super) fn end_restores(&mut self, now: Option<Timestamp>) {
        let is_over = |restore: &mut Restore| {
            now.is_none_or(|now| restore.until <= now) || self.released.contains(&restore_checksum(&restore.name))
        };
        let of_namespaces = self.restores.namespaces.remove_if(|_, restore| is_over(restore)).count();
        if self.restores.host.take_if(is_over).is_some() || of_namespaces > 0 {
            self.rerank_deleted_records();
        }
    }

    fn rerank_deleted_records(&mut self) {
        self.transient.revision += 1;
        let settling = self.transient.series.values().flat_map(|series| &series.keys).chain(&self.transient.postponed);
        let records: Vec<RecordId> = self.of_host().chain(settling).filter_map(RecordId::of).collect();
        self.transient.newly_held.extend(records);
    }
}

impl Restores {
    /// Whether a restore may still bring an object back.
    pub(super) fn covers(&self, key: &ObjectKey) -> bool {
        self.host.is_some() || key.scope == Scope::Host && self.namespaces.contains_key(&key.namespace)
    }

    /// Whether a restore may still bring any of these objects back.
    pub(super) fn covers_any<'a>(&self, mut keys: impl Iterator<Item = &'a ObjectKey>) -> bool {
        self.host.is_some() || !self.namespaces.is_empty() && keys.any(|key| self.covers(key))
    }

    /// Whether a checksum ends a restore.
    pub(super) fn has_checksum(&self, wanted: &str) -> bool {
        self.all().any(|restore| restore_checksum(&restore.name) == wanted)
    }

    /// Returns when the next restore ends.
    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.all().map(|restore| restore.until).min()
    }

    pub(super) fn times_mut(&mut self) -> impl Iterator<Item = &mut Timestamp> {
        let all = self.host.iter_mut().chain(self.namespaces.values_mut());
        all.flat_map(|restore| std::iter::once(&mut restore.until).chain(&mut restore.limit))
    }

    pub(super) fn summaries(&self) -> impl Iterator<Item = HoldSummary> {
        self.messages().map(|(checksum, message)| HoldSummary::new("objects", &checksum, message))
    }

    pub(super) fn findings(&self) -> impl Iterator<Item = Finding> {
        self.messages().map(|(checksum, message)| {
            let help = help!("if it has finished: {}", command!("mcdns release {}", checksum));
            Finding::new(Reason::RestoreInProgress, message).help(help).with_severity(Severity::Warning)
        })
    }

    fn all(&self) -> impl Iterator<Item = &Restore> {
        self.host.iter().chain(self.namespaces.values())
    }

    /// Returns the checksum and the description of each restore.
    fn messages(&self) -> impl Iterator<Item = (String, String)> {
        let of_host = self.host.iter().map(|restore| {
            let effect = if restore.is_partial { "this replica writes no names" } else { "deletions in the host wait" };
            (&restore.name, effect.to_owned())
        });
        let mut by_name: SortedMap<&Arc<str>, BTreeSet<&str>> = SortedMap::new();
        for (namespace, restore) in &self.namespaces {
            by_name.entry(&restore.name).or_default().insert(namespace);
        }
        let of_namespaces = by_name.into_iter().map(|(name, namespaces)| {
            let namespaces = Vec::from_iter(namespaces).join(", ");
            (name, format!("deletions in namespace {} wait", shorten(&namespaces)))
        });
        of_host.chain(of_namespaces).map(|(name, effect)| {
            let message = format!(
                "the restore {} is in progress; {effect} until no object has arrived for {QUIET_SECONDS} s",
                shorten(name)
            );
            (restore_checksum(name), message)
        })
    }
}
