//! What the watches report.

use std::time::Instant;

use mcdns_api::StandingChange;
use mcdns_model::{ClusterName, InventoryReport, Observation, health::Verdict, report::Lists};
use mcdns_report::Version;
use mcdns_sites::operations::Sightings;
use tokio::sync::mpsc;

use super::Progress;

/// What has changed since the last batch.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct KubernetesBatch {
    /// What changed, sorted by key; the first batch contains everything, and what is gone since the objects were recovered.
    pub observations: Vec<Observation>,
    /// Changes to the objects in the host that mcdns writes, sorted by key.
    pub standings: Vec<StandingChange>,
    /// The status to be written about members, by name. Empty if another program maintains it; `None` for a member
    /// once, when another program takes over.
    pub verdicts: Vec<(ClusterName, Option<Verdict>)>,
    /// What the inventories report. An observation of a cluster can also result from a probe, and the objects of a
    /// cluster that is no longer watched are not reported as deleted.
    pub inventory: InventoryReport,
    /// The state of the lists of discovery, if it has changed and the site's report is read.
    pub lists: Option<Lists>,
    /// A new version of the site's report.
    pub report: Option<Version>,
    /// The SiteReports in the host were found to be no usable report.
    pub is_report_unusable: bool,
    /// How much had been read when this batch was made.
    pub progress: Progress,
    /// When the first of it arrived; `None` for the first batch.
    pub since: Option<Instant>,
    /// True only for the first batch.
    pub first: bool,
    /// The required kinds of the host have been listed. Before that, a batch has only saved objects.
    pub(crate) has_host: bool,
    /// The news about cordon annotations, if the site's report is read.
    pub(crate) sightings: Sightings,
    /// Dropping these completes [`Handle::renew_health`](super::Handle::renew_health).
    #[expect(dead_code, reason = "they are only dropped")]
    pub(crate) renewals: Vec<mpsc::Sender<()>>,
}
