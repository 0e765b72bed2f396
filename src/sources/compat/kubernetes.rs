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

/// What has changed since the last batch.
#[derive(Debug, Clone, Default)]
pub struct Batch {
    /// What changed, sorted by key; the first batch contains everything, and what is gone since [`Kubernetes::adopt`].
    pub observations: Vec<Observation>,
    /// Changes to the objects in the host that mcdns writes, sorted by key.
    pub standings: Vec<StandingChange>,
    /// The status to be written about members, by name. Empty if another program maintains it; `None` for a member
    /// once, when another program takes over.
    pub verdicts: Vec<(ClusterName, Option<Verdict>)>,
    /// What the host itself says about clusters. Needed because an observation of a KubeFedCluster may stem from our
    /// own probes, and because nothing is observed of the objects of clusters that left.
    pub word: HostWord,
    /// How much had been read when this batch was made.
    pub progress: Progress,
    /// When the first of it arrived; `None` for the first batch.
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

/// Returns the objects in members that the status of a record follows from. `text` is the record as JSON.
pub fn member_objects(text: &str, record: &ObjectKey) -> Vec<Observation> {
    convert(&internal::member_objects(text, &record.into()))
}
