//! References to records, and the status of a TrafficPolicy.
//!
//! A `RecordKey` has no fields for the kind and the host name of a discovered workload, so they are part of its name,
//! as in `web@HTTPRoute/www.example.com`.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use super::TargetRef;
use crate::{
    ClusterName, NamespacedName, RecordId, RecordKind, Timestamp, WorkloadKind, WorkloadRef,
    traffic::{self, AddressVerdict, TierState},
};

/// A record. For a workload, the name is `web@Service` or `web@HTTPRoute/www.example.com`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct RecordKey {
    /// `Service` for three-level names, and `Ingress` for hosts.
    pub kind: RecordKind,
    /// The namespace and name of the record.
    pub name: NamespacedName,
}

/// What the leader publishes in a policy's status for all replicas to act on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PolicyStatus {
    /// One entry for each record that the policy governs.
    pub records: Vec<RecordHealth>,
}

/// The leader's verdicts and active tiers for one record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecordHealth {
    /// The record.
    pub target: TargetRef,
    /// Its health according to the leader.
    pub view: HealthView,
}

/// Everything beside the objects that a decision depends on. Servers with equal views decide alike.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct HealthView {
    /// The verdict of each candidate address; empty without a check.
    pub addresses: BTreeMap<IpAddr, AddressVerdict>,
    /// Tiers that have failed and not recovered, by index. Tracked only with a `failbackDelay`.
    pub failed_tiers: BTreeSet<usize>,
    /// Tiers that are healthy again, with the end of their `failbackDelay`.
    pub recovering_tiers: BTreeMap<usize, Timestamp>,
    /// The first and the last active tier; `None` while checks and tiers are ignored, or nothing is eligible.
    pub active_tiers: Option<(usize, usize)>,
    /// The pools in the answer of the global name, for display.
    pub active_pools: BTreeSet<ClusterName>,
}

/// Splits the name of a workload's record into the workload's name, its kind and the host.
pub(crate) fn split_name(text: &str) -> Option<(&str, WorkloadKind, Option<&str>)> {
    let (name, rest) = text.split_once('@')?;
    let (kind, host) = rest.split_once('/').map_or((rest, None), |(kind, host)| (kind, Some(host)));
    Some((name, WorkloadKind::parse(kind)?, host))
}

impl From<&RecordId> for RecordKey {
    fn from(record: &RecordId) -> Self {
        let NamespacedName { namespace, name } = &record.name;
        let name = match record.qualifier() {
            None => name.clone(),
            Some((kind, None)) => format!("{name}@{kind}").into(),
            Some((kind, Some(host))) => format!("{name}@{kind}/{host}").into(),
        };
        Self { kind: record.shape(), name: NamespacedName { namespace: namespace.clone(), name } }
    }
}

impl From<&RecordKey> for RecordId {
    fn from(key: &RecordKey) -> Self {
        match split_name(&key.name.name) {
            Some((name, kind, host)) => {
                Self::of_workload(&WorkloadRef { kind, name: NamespacedName::new(&key.name.namespace, name) }, host)
            }
            None => Self::object(key.kind, key.name.clone()),
        }
    }
}

impl From<&traffic::PolicyStatus> for PolicyStatus {
    fn from(status: &traffic::PolicyStatus) -> Self {
        let records = status.records.iter();
        Self {
            records: records
                .map(|one| RecordHealth { target: (&one.record).into(), view: one.view.clone().into() })
                .collect(),
        }
    }
}

impl TargetRef {
    pub(crate) fn record(&self, namespace: &Arc<str>) -> RecordId {
        let name = NamespacedName { namespace: namespace.clone(), name: self.name.clone() };
        (&RecordKey { kind: self.kind, name }).into()
    }
}

impl From<HealthView> for traffic::HealthView {
    fn from(view: HealthView) -> Self {
        let tiers =
            TierState { failed: view.failed_tiers, recovering: view.recovering_tiers, active: view.active_tiers };
        Self { addresses: view.addresses, tiers, active_pools: view.active_pools, ..Self::default() }
    }
}

impl From<traffic::HealthView> for HealthView {
    fn from(traffic::HealthView { addresses, tiers, active_pools, .. }: traffic::HealthView) -> Self {
        let TierState { failed, recovering, active } = tiers;
        Self { addresses, failed_tiers: failed, recovering_tiers: recovering, active_tiers: active, active_pools }
    }
}
