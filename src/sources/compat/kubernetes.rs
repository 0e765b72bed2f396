//! The released interface of the watches.

use std::{sync::Arc, time::Instant};

use kube::Client;
use mcdns_api::StandingChange;
use mcdns_model::{
    ClusterName,
    compat::{Diagnostic, HostWord, Object, ObjectKey, Observation, convert},
    discovery::DiscoveryOptions,
    health::Verdict,
};
use tokio::sync::mpsc::Sender;

use super::{sorted, successors};
use crate::{
    internal::{self, KubernetesBatch},
    kubernetes::{Handle, Kubernetes, Progress},
};

/// The changes since the last batch.
#[derive(Debug, Clone, Default)]
pub struct Batch {
    /// The changes, sorted by key. The first batch has all objects, and the deletions since [`Kubernetes::adopt`].
    pub observations: Vec<Observation>,
    /// Changes to the objects in the host that mcdns writes, sorted by key.
    pub standings: Vec<StandingChange>,
    /// The health status to write for each member. Empty if another controller maintains it. A member has `None` once,
    /// when another controller takes over.
    pub verdicts: Vec<(ClusterName, Option<Verdict>)>,
    /// The host's inventory report. Observations cannot replace it: a local probe also causes an observation of a
    /// KubeFedCluster, and the objects of a removed cluster are not reported as deleted.
    pub word: HostWord,
    /// The progress of the initial sync as of this batch.
    pub progress: Progress,
    /// When the oldest change arrived; `None` for the first batch.
    pub since: Option<Instant>,
    /// True only for the first batch.
    pub first: bool,
}

pub(super) fn released(batch: KubernetesBatch) -> Batch {
    let KubernetesBatch { observations, standings, verdicts, inventory, progress, since, first, .. } = batch;
    Batch {
        observations: sorted(&observations),
        standings,
        verdicts,
        word: (&inventory).into(),
        progress,
        since,
        first,
    }
}

impl Kubernetes {
    /// Like [`Kubernetes::recover`].
    pub fn adopt(&mut self, objects: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) {
        self.recover(successors(objects));
    }

    /// Like [`Kubernetes::start`].
    pub fn spawn(self, batches: Sender<Batch>) -> Handle {
        self.start_with(batches, released)
    }
}

impl Handle {
    /// Like [`Handle::findings`].
    pub fn diagnostics(&self) -> Vec<Diagnostic> {
        convert(&self.findings())
    }
}

/// Adds the clusters of the enabled inventories to the observations of a host, as members that have been read. An
/// inventory that cannot be listed gives a finding.
pub async fn add_inventories(
    host: &Client,
    karmada: &Client,
    options: &DiscoveryOptions,
    observations: &mut Vec<Observation>,
) -> Vec<Diagnostic> {
    let mut all = convert(&*observations);
    let diagnostics = internal::add_inventories(host, karmada, options, &mut all).await;
    *observations = convert(&all);
    convert(&diagnostics)
}

/// Derives member objects from the status of a record object. `text` is that object as JSON.
pub fn member_objects(text: &str, record: &ObjectKey) -> Vec<Observation> {
    convert(&internal::member_objects(text, &record.into()))
}
