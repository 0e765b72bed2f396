//! The result of [`Sites::resolve`](crate::Sites::resolve).
//!
//! This crate only reads the engine. It returns what the engine must learn as one value, and the runtime applies that
//! value before the engine's next step.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_engine::{Engine, Remote, RemoteEntry, SharedDrain, SiteContacts};
use mcdns_model::{
    ClusterName, NamespacedName, ObjectKey, Observation, RecordId,
    site::SiteName,
    traffic::{PolicyStatus, failback::FailbackReport},
};

/// The input from linked sites for one step of the engine. A field that is `None` leaves the engine's value as it is.
#[derive(Debug, Default)]
#[must_use = "each change is returned only once"]
pub struct EngineChanges {
    /// The observations for the step. Each configuration object is the copy that applies, which may be another site's.
    pub observations: Vec<Observation>,
    /// The checksums of holds that an operator has released at any server.
    pub releases: BTreeSet<String>,
    /// The changed statuses of TrafficPolicies that have no object in this host. `None` removes a status.
    pub policy_statuses: BTreeMap<NamespacedName, Option<PolicyStatus>>,
    /// Which reports are current.
    pub contacts: Option<SiteContacts>,
    /// The changed statements about delays and pins, each with its site and workload. `None` removes a statement.
    pub failbacks: Vec<(SiteName, RecordId, Option<Arc<FailbackReport>>)>,
    /// How the other servers treat the deletions that are pending here.
    pub deletions: Option<PeerDeletions>,
    /// The clusters and report entries of other sites.
    pub remote: Option<RemoteChanges>,
    /// Where the schedules of drains come from.
    pub drains: Option<DrainSchedules>,
    /// Whether each cluster is cordoned, for the clusters whose annotation is overridden.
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

/// The source of the schedules of drains.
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
