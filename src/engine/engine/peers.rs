//! What the reports of linked sites tell the engine. An *entry* is what another site reports about one object in its
//! clusters.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_model::{
    ClusterName, NamespacedName, ObjectKey, RecordId,
    collections::SortedMap,
    site::SiteName,
    traffic::{PolicyStatus, failback::FailbackReport},
};

use super::Engine;
use crate::{
    store::{Remote, RemoteEntry},
    traffic::{ForeignFailovers, SharedDrain, SiteContacts},
};

/// The input from linked sites for one step of the engine. A field that is `None` leaves the engine's value as it is.
#[derive(Debug, Default)]
#[must_use = "each change is returned only once"]
pub struct PeerInputs {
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

impl PeerInputs {
    /// Whether a hold will be released once the engine has these inputs.
    pub fn is_released(&self, engine: &Engine, checksum: &str) -> bool {
        self.releases.contains(checksum) || engine.guard().is_released(checksum)
    }
}

impl Engine {
    /// Returns whether the inputs need a step.
    pub(super) fn stage_peers(&mut self, inputs: PeerInputs) -> bool {
        let PeerInputs {
            releases,
            policy_statuses,
            contacts,
            failovers,
            failbacks,
            deletions,
            remote,
            drains,
            cordons,
        } = inputs;
        let mut needs_step =
            !policy_statuses.is_empty() || !failbacks.is_empty() || deletions.is_some() || remote.is_some();
        self.guard.adopt_releases(releases);
        for (policy, status) in policy_statuses {
            self.traffic.set_reported_status(policy, status);
        }
        needs_step |= contacts.is_some_and(|contacts| self.traffic.set_site_contacts(contacts));
        needs_step |= failovers.is_some_and(|failovers| self.traffic.set_foreign_failovers(failovers));
        for (site, workload, report) in failbacks {
            self.traffic.set_failback_report(site, &workload, report);
        }
        if let Some(PeerDeletions { confirmed, held, undecided }) = deletions {
            self.guard.postpone_deletions(undecided);
            self.guard.follow_deletions(confirmed, held);
        }
        if let Some(RemoteChanges { state, entries }) = remote {
            if state.holds != self.facts.model().reported.remote.holds {
                self.guard.note_remote_change();
            }
            self.layers.set_reported_names(&state);
            self.facts.set_remote(state, entries);
        }
        needs_step |= match drains {
            Some(DrainSchedules::Shared(drains)) => self.traffic.set_shared_drains(Some(drains)),
            Some(DrainSchedules::Local) => self.traffic.set_shared_drains(None),
            None => false,
        };
        needs_step |= cordons.is_some_and(|cordons| self.facts.set_ordered_cordons(cordons));
        needs_step
    }
}
