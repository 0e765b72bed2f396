//! Compatibility wrappers that keep the previous release's API for watching Kubernetes clusters.
//!
//! A function described as "like" another does the same work, but has the signature of the previous release.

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

use super::{sorted, to_internal_objects};
use crate::{
    internal::{self, KubernetesBatch},
    kubernetes::{Handle, Kubernetes, Progress},
};

/// The changes since the last batch.
#[derive(Debug, Clone, Default)]
pub struct Batch {
    /// The changes, sorted by key. The first batch has all objects, and the deletions since [`Kubernetes::adopt`].
    pub observations: Vec<Observation>,
    /// The new state of the fields that mcdns writes, such as statuses, for each changed object in the host. Sorted by
    /// key.
    pub standings: Vec<StandingChange>,
    /// The health status to write to each member's KubeFedCluster. Empty while another controller writes it. When
    /// another controller takes over, each member is listed once with `None`.
    pub verdicts: Vec<(ClusterName, Option<Verdict>)>,
    /// The members whose registration, such as a KubeFedCluster, was just read from the host, and those that are no
    /// longer watched.
    ///
    /// `observations` shows neither: a local health probe also changes a cluster there, and the objects of a removed
    /// cluster are not listed as deleted.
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
        self.recover(to_internal_objects(objects));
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

/// Lists the clusters that are registered in Karmada, Argo CD or Flomesh, where enabled, and adds them to
/// `observations`. Each cluster is marked as read. A failed list gives a finding.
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

/// Reconstructs the members' Services, Ingresses and endpoints from the status of a ServiceDNSRecord or
/// IngressDNSRecord. `text` is that object as JSON.
pub fn member_objects(text: &str, record: &ObjectKey) -> Vec<Observation> {
    convert(&internal::member_objects(text, &record.into()))
}
