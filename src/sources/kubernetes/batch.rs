//! The batch of changes that the Kubernetes watches deliver to the runtime.
//!
//! The *site report* is the leader's summary of what it has read from the members, stored in the host's SiteReport
//! objects.

use std::time::Instant;

use mcdns_crds::StandingChange;
use mcdns_model::{ClusterName, InventoryReport, Observation, member::Verdict, report::Lists};
use mcdns_sites::{operations::Sightings, report::Version};
use tokio::sync::mpsc;

use super::{Progress, aggregator::Removal};

/// The changes since the last batch.
#[derive(Debug, Clone, Default)]
pub struct KubernetesBatch {
    /// The changes, sorted by key. The first batch has all objects, and the deletions of recovered objects. A
    /// TrafficPolicy that was edited several times has one change for each generation, oldest first.
    pub observations: Vec<Observation>,
    /// The new state of the fields that mcdns writes, such as statuses, for each changed object in the host. Sorted by
    /// key.
    pub standings: Vec<StandingChange>,
    /// The health status to write to each member's KubeFedCluster. Empty while another controller writes it. When
    /// another controller takes over, each member is listed once with `None`.
    pub verdicts: Vec<(ClusterName, Option<Verdict>)>,
    /// The members that are no longer watched, whose objects `observations` does not list as deleted, and the objects
    /// that vanished with their CRD.
    pub inventory: InventoryReport,
    /// Whether each discovery kind in each cluster is current, stale or unread. `None` if unchanged, or if the site
    /// report is not watched.
    pub lists: Option<Lists>,
    /// A new version of the site's report.
    pub report: Option<Version>,
    /// Whether the SiteReport objects in the host were found to be unusable.
    pub is_report_unusable: bool,
    /// The progress of the initial sync as of this batch.
    pub progress: Progress,
    /// When the oldest change arrived; `None` for the first batch.
    pub since: Option<Instant>,
    /// True only for the first batch.
    pub first: bool,
    /// The required kinds of the host have been listed. Before that, a batch has only saved objects.
    pub(crate) has_host: bool,
    /// The members in `inventory.unwatched` whose objects are retained until the receiver confirms the removal.
    pub(crate) removals: Vec<(ClusterName, Removal)>,
    /// Changes to cordon annotations, if the site report is watched.
    pub(crate) sightings: Sightings,
    /// The channels on which callers of [`Handle::renew_health`](super::Handle::renew_health) wait. Dropping the batch
    /// closes them, which ends the wait.
    #[expect(dead_code, reason = "they are only dropped")]
    pub(crate) renewals: Vec<mpsc::Sender<()>>,
}
