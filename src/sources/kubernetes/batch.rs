//! The batch of changes that the aggregator emits.

use std::time::Instant;

use mcdns_api::StandingChange;
use mcdns_model::{ClusterName, InventoryReport, Observation, health::Verdict, report::Lists};
use mcdns_report::Version;
use mcdns_sites::operations::Sightings;
use tokio::sync::mpsc;

use super::Progress;

/// The changes since the last batch.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct KubernetesBatch {
    /// The changes, sorted by key. The first batch has all objects, and the deletions of recovered objects.
    pub observations: Vec<Observation>,
    /// Changes to the objects in the host that mcdns writes, sorted by key.
    pub standings: Vec<StandingChange>,
    /// The health status to write for each member. Empty if another controller maintains it. A member has `None` once,
    /// when another controller takes over.
    pub verdicts: Vec<(ClusterName, Option<Verdict>)>,
    /// Changes to the inventories. Observations cannot replace this: a probe also causes an observation of a cluster,
    /// and the objects of an unwatched cluster are not reported as deleted.
    pub inventory: InventoryReport,
    /// The state of the lists of discovery, if it has changed and the site's report is read.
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
    /// Changes to cordon annotations, if the site report is watched.
    pub(crate) sightings: Sightings,
    /// Dropping these completes [`Handle::renew_health`](super::Handle::renew_health).
    #[expect(dead_code, reason = "they are only dropped")]
    pub(crate) renewals: Vec<mpsc::Sender<()>>,
}
