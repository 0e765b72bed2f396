//! Decides whether mcdns or another controller writes the status of KubeFedClusters, and computes each member's
//! *verdict*: the status that mcdns writes.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_crds::FIELD_MANAGER;
use mcdns_model::{
    ClusterName, Inventory, Timestamp,
    member::{HealthMode, HealthOptions},
};
use tokio::time::Instant;

use super::Pending;
use crate::kubernetes::{member::Member, now};

/// Who writes the health of members.
pub(super) struct HealthStatus {
    options: HealthOptions,
    /// The field manager that last wrote the status of each KubeFedCluster.
    writers: BTreeMap<ClusterName, String>,
    /// When another controller last wrote cluster health, and its field manager.
    other_writer: Option<(Instant, String)>,
    /// The clusters whose verdict has been sent and not withdrawn.
    with_verdict: BTreeSet<ClusterName>,
}

impl HealthStatus {
    pub(super) fn new(options: HealthOptions) -> Self {
        Self { options, writers: BTreeMap::new(), other_writer: None, with_verdict: BTreeSet::new() }
    }

    /// Returns the effective health mode and the reason for it.
    pub(super) fn mode(&self) -> (HealthMode, String) {
        match (self.options.mode, &self.other_writer) {
            (HealthMode::Auto, Some((at, writer))) if at.elapsed() < self.options.status_lifetime() => {
                (HealthMode::Observe, format!("{writer} writes the status of KubeFedClusters"))
            }
            (HealthMode::Auto, _) => (HealthMode::Own, "nobody else writes the status of KubeFedClusters".to_owned()),
            (mode, _) => (mode, "configured".to_owned()),
        }
    }

    /// Whether mcdns writes the status of KubeFedClusters.
    pub(super) fn is_own(&self) -> bool {
        self.mode().0 == HealthMode::Own
    }

    /// Whether the probes of mcdns decide the readiness of a member, and not KubeFed or Karmada.
    pub(super) fn is_decided_by_probes(&self, member: &Member) -> bool {
        let settings = member.settings();
        if settings.is_kubefed() { self.is_own() } else { settings.inventory != Some(Inventory::Karmada) }
    }

    pub(super) fn set_writers(&mut self, writers: Vec<(ClusterName, Option<String>)>) {
        for (cluster, writer) in writers {
            match writer {
                Some(writer) => self.writers.insert(cluster, writer),
                None => self.writers.remove(&cluster),
            };
        }
    }

    /// Forgets a removed member.
    pub(super) fn forget(&mut self, name: &ClusterName, pending: &mut Pending) {
        self.writers.remove(name);
        self.with_verdict.remove(name);
        pending.verdicts.remove(name);
    }

    /// Records when the status of a cluster was last written, and by whom.
    pub(super) fn record_probe_time(&mut self, name: &ClusterName, member: &mut Member, probed: Option<Timestamp>) {
        let seen = Instant::now();
        let is_recent = member.status_writes.observe(probed, now(), seen.into_std());
        if is_recent && let Some(writer) = self.writers.get(name).filter(|writer| *writer != FIELD_MANAGER) {
            self.other_writer = Some((seen, writer.clone()));
        }
    }

    /// Queues the status of a KubeFedCluster, if mcdns maintains that status.
    pub(super) fn update_verdict(&mut self, name: &ClusterName, member: &Member, pending: &mut Pending) {
        if !self.is_own() || !member.settings().is_kubefed() {
            return;
        }
        if let Some(verdict) = member.verdict() {
            self.with_verdict.insert(Arc::clone(name));
            pending.verdicts.insert(Arc::clone(name), Some(verdict));
        }
    }

    /// Withdraws all verdicts once another controller writes the status of KubeFedClusters. The withdrawal must not
    /// come later than the batch that reports that controller's write, or mcdns would overwrite it.
    pub(super) fn withdraw_verdicts(&mut self, pending: &mut Pending) {
        if !self.is_own() {
            let with_verdict = std::mem::take(&mut self.with_verdict);
            pending.verdicts.extend(with_verdict.into_iter().map(|name| (name, None)));
        }
    }
}
