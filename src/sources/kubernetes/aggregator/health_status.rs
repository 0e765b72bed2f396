//! Decides whether mcdns or another controller writes the status of KubeFedClusters, and computes each member's
//! *verdict*: the status that mcdns writes.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use mcdns_crds::FIELD_MANAGER;
use mcdns_model::{ClusterName, Inventory, Timestamp};
use tokio::time::Instant;

use super::Pending;
use crate::kubernetes::{
    HealthMode, HealthOptions,
    member::{Member, WrittenHealth},
    now,
};

/// Number of probe periods after which the health conditions of a KubeFedCluster expire, unless they are rewritten.
const FRESH_PERIODS: u32 = 3;

/// Who writes the health of members.
pub(super) struct HealthStatus {
    options: HealthOptions,
    started: Instant,
    /// The field manager that last wrote the status of each KubeFedCluster.
    writers: BTreeMap<ClusterName, String>,
    /// When another controller last wrote cluster health, and its field manager.
    other_writer: Option<(Instant, String)>,
    /// The clusters whose verdict has been sent and not withdrawn.
    with_verdict: BTreeSet<ClusterName>,
}

impl HealthStatus {
    pub(super) fn new(options: HealthOptions) -> Self {
        Self {
            options,
            started: Instant::now(),
            writers: BTreeMap::new(),
            other_writer: None,
            with_verdict: BTreeSet::new(),
        }
    }

    /// How long health conditions in the host stay valid.
    pub(super) fn lifetime(&self) -> Duration {
        self.options.period * FRESH_PERIODS
    }

    /// Returns the effective health mode and the reason for it.
    pub(super) fn mode(&self) -> (HealthMode, String) {
        match (self.options.mode, &self.other_writer) {
            (HealthMode::Auto, Some((at, writer))) if at.elapsed() < self.lifetime() => {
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

    /// Records when the health of a cluster was last written, and by whom. Clocks may be skewed, so a change is dated
    /// by when it was observed.
    pub(super) fn record_probe_time(&mut self, name: &ClusterName, member: &mut Member, probed: Option<Timestamp>) {
        let lifetime = self.lifetime();
        let Some(probed) = probed else {
            member.written = None;
            return;
        };
        let is_recent = match member.written {
            Some(before) if before.probed == probed => return,
            Some(_) => true,
            // There is no earlier value to compare with, so the timestamp is compared with the local clock.
            None => now().0.abs_diff(probed.0) < u64::try_from(lifetime.as_millis()).unwrap_or(u64::MAX),
        };
        let long_ago = || Instant::now().checked_sub(lifetime).unwrap_or(self.started);
        let seen = if is_recent { Instant::now() } else { long_ago() };
        let unexpired = member.written.filter(|before| before.seen.elapsed() < lifetime);
        let fresh_since = unexpired.map_or(seen, |before| before.fresh_since);
        member.written = Some(WrittenHealth { probed, seen, fresh_since });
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
