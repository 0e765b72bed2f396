//! The changes that the reports of linked sites cause in the engine, as [`Sites::resolve`](crate::Sites::resolve)
//! returns them.
//!
//! This crate never changes the engine. It returns what the engine must learn as one value, and the runtime applies
//! that value before the engine's next *step*, in which it processes one batch of changes. An *observation* is a
//! changed or deleted object, and an *entry* is what another site reports about one object in its clusters.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_engine::{Engine, ForeignFailovers, Remote, RemoteEntry, SharedDrain, SiteContacts};
use mcdns_model::{
    ClusterName, NamespacedName, ObjectKey, Observation, RecordId,
    collections::SortedMap,
    site::SiteName,
    traffic::{PolicyStatus, failback::FailbackReport},
};

/// The input from linked sites for one step of the engine. A field that is `None` leaves the engine's value as it is.
#[derive(Debug, Default)]
#[must_use = "each change is returned only once"]
pub struct EngineChanges {
    /// The observations for the step. Each configuration object is the copy that applies, which may be another site's.
    pub observations: Vec<Observation>,
    /// The checksums that identify the holds that an operator has released at any server.
    pub releases: BTreeSet<String>,
    /// The changed statuses of TrafficPolicies that have no object in this host. `None` removes a status.
    pub policy_statuses: SortedMap<NamespacedName, Option<PolicyStatus>>,
    /// Which other servers have a current report here.
    pub contacts: Option<SiteContacts>,
    /// How the policies in force at the other servers differ from those here.
    pub failovers: Option<ForeignFailovers>,
    /// The changed failback delays and pins that a site reports for a workload. `None` means that it reports none.
    pub failbacks: Vec<(SiteName, RecordId, Option<Arc<FailbackReport>>)>,
    /// How the other servers treat the deletions that are pending here.
    pub deletions: Option<PeerDeletions>,
    /// The clusters and report entries of other sites.
    pub remote: Option<RemoteChanges>,
    /// Where the schedules of drains come from.
    pub drains: Option<DrainSchedules>,
    /// Whether each cluster is cordoned, for the clusters whose cordon annotation must be ignored: a command has not
    /// reached it yet, or a restore has brought back an old value.
    pub cordons: Option<BTreeMap<ClusterName, bool>>,
    /// The engine must run even if there are no observations, and drains and cordons are unchanged.
    pub forces_step: bool,
}

/// Deleted configuration objects, grouped by the decision of other servers' deletion guards.
#[derive(Debug)]
pub struct PeerDeletions {
    /// The deletion is final, so this server applies it without a hold.
    pub confirmed: BTreeSet<ObjectKey>,
    /// Another server holds the deletion, so this server holds it too.
    pub held: BTreeSet<ObjectKey>,
    /// The guard at the object's own site has not decided yet, so this server waits.
    pub undecided: BTreeSet<ObjectKey>,
}

/// The data that this server uses from the reports of other sites.
#[derive(Debug)]
pub struct RemoteChanges {
    /// The complete current state, except for the entries.
    pub state: Remote,
    /// The entries that may have changed. An empty list removes a key.
    pub entries: Vec<(ObjectKey, Vec<RemoteEntry>)>,
}

/// Where the engine finds the schedule of each drain: its current phase and timing.
#[derive(Debug)]
pub enum DrainSchedules {
    /// The site is not linked, so each Drain's own status has its schedule.
    Local,
    /// The schedules that all servers share, by the name of the Drain.
    Shared(BTreeMap<Arc<str>, SharedDrain>),
}

impl EngineChanges {
    /// Whether a hold will be released once the engine has these changes.
    pub(crate) fn is_released(&self, engine: &Engine, checksum: &str) -> bool {
        self.releases.contains(checksum) || engine.guard().is_released(checksum)
    }
}
