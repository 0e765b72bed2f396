//! What the engine returns after it has applied its inputs: what changed in the answers, and why.
//!
//! The main inputs are *observations*, each of which says that one object was created, changed or deleted.

mod causes;
mod digest;

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_model::{ClusterName, ObjectKey, Observation, RecordId, ResourceKind, collections::SortedSet};
use mcdns_zone::{Entry, Patch, PatchError};

pub(crate) use self::causes::{Event, cause};
pub use self::{
    causes::Causes,
    digest::{ZoneDigests, both_zone_digests, zone_digest},
};
use crate::names::NameSet;

/// The result of applying observations.
#[derive(Debug, Default)]
pub struct Update {
    /// What changes in the answers; already applied to [`ServedView::snapshot`](crate::ServedView::snapshot).
    pub patch: Patch,
    /// The observations that were applied: the input, minus held deletions, plus released ones.
    pub accepted: Vec<Observation>,
    /// Each name that changed, with its previous and its new RRsets; in canonical order.
    pub changes: Vec<NameChange>,
    /// Parts of the patch that the snapshot refused, which would be a bug in the engine; the names concerned stay as
    /// they were.
    pub refused: Vec<PatchError>,
    /// True if the names of [`Inspector::host_names`](crate::Inspector::host_names) have changed.
    pub host_names_changed: bool,
    /// The members that show a new sign of an outage, which one failed probe of their API server would confirm.
    pub wanted_probes: BTreeSet<ClusterName>,
    /// Describes the request to this replica that caused the update; `None` if no request caused it.
    pub asked: Option<String>,
    /// Records that were recomputed or compete for a name with one that was: their status and RRsets may differ now.
    pub records: BTreeSet<RecordId>,
    /// Names that publishers must check even if their RRsets are unchanged, because they were unresolved or have
    /// routing properties.
    pub resettled: NameSet,
    /// Objects about which this site's report to other servers may now say something else.
    pub exporters: BTreeSet<ObjectKey>,
    /// True if the status of every other record may differ too, because a cluster, a level or a Domain changed.
    pub all_records: bool,
    /// True if `all_records` is set only for a change of clusters, which leaves the RRsets of other records as they are.
    pub only_statuses: bool,
    /// The names that have moved to another namespace.
    pub holder_changes: Vec<HolderChange>,
    /// What made the names change.
    pub causes: Causes,
    /// The `patch`, `changes` and `resettled` of each view. The other fields of this update cover all views.
    pub views: Vec<Self>,
    /// Set in the elements of `views`.
    pub view: Option<Arc<str>>,
}

/// The move of a name between two namespaces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HolderChange {
    /// The name.
    pub name: OwnerName,
    /// The namespace that had it.
    pub from: Arc<str>,
    /// The namespace that has it now.
    pub to: Arc<str>,
}

/// The change of one name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NameChange {
    /// The apex of the zone.
    pub apex: OwnerName,
    /// The owner name.
    pub owner: OwnerName,
    /// The previous content of the name, if it had any.
    pub before: Option<Entry>,
    /// The new content of the name, if it has any.
    pub after: Option<Entry>,
}

impl Update {
    /// Returns the changes of all views together, and then those of each view.
    pub fn all_changes(&self) -> impl Iterator<Item = &NameChange> {
        self.changes.iter().chain(self.views.iter().flat_map(|part| &part.changes))
    }

    /// Describes the cause of the update, for example `Service shop/web in us-east-1 changed, and 3 more`.
    pub fn reason(&self) -> String {
        let objects: Option<SortedSet<&ObjectKey>> =
            self.all_changes().map(|change| self.causes.object(&change.owner)).collect();
        let objects = objects.filter(|objects| !objects.is_empty());
        // Omits objects that changed no name, unless some change cannot be attributed to an object.
        let counts = |key: &ObjectKey| {
            key.kind != ResourceKind::Member && objects.as_ref().is_none_or(|objects| objects.contains(key))
        };
        let relevant: Vec<&Observation> = self.accepted.iter().filter(|observation| counts(&observation.key)).collect();
        let has_only_statuses =
            relevant.iter().all(|one| matches!(one.key.kind, ResourceKind::PolicyStatus | ResourceKind::DrainStatus));
        match &relevant[..] {
            _ if has_only_statuses
                && self.asked.is_none()
                && let Some(text) = &self.causes.transition =>
            {
                text.clone()
            }
            [] => self.asked.clone().unwrap_or_else(|| "time passed".to_owned()),
            [one] => Event::of(one).to_string(),
            [first, others @ ..] => format!("{}, and {} more", Event::of(first), others.len()),
        }
    }
}
