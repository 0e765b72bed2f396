//! The TrafficPolicy, after validation.

use std::{collections::BTreeMap, net::IpAddr, num::NonZeroU16, sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};

use super::{HealthCheck, HealthView};
use crate::{
    discovery::{WorkloadKind, split_record_name},
    model::{ClusterName, Kind, LabelSelector, NamespacedName, RecordKey, RecordKind},
};

/// `spec` of a TrafficPolicy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrafficPolicy {
    /// The records that it applies to, in its own namespace.
    pub target_refs: Vec<TargetRef>,
    /// How addresses are probed.
    pub health_check: Option<Arc<HealthCheck>>,
    /// `healthCheck.maxStale`; `None` selects [`TrafficPolicy::DEFAULT_MAX_STALE`].
    pub max_stale: Option<Duration>,
    /// The order in which pools take over. Without tiers, all pools are active.
    pub failover: Failover,
    /// Whether the nearest pools are preferred.
    pub proximity: bool,
    /// With weights, an answer has one pool.
    pub weights: Option<Weights>,
    /// Whether a client keeps its pool.
    pub affinity: Affinity,
    /// Most addresses in one answer.
    pub max_addresses: Option<NonZeroU16>,
    /// Pools outside clusters.
    pub external_targets: Vec<ExternalTarget>,
}

/// An entry of `targetRefs`, or of `status.records`: a [`RecordKey`] without its namespace.
///
/// In `targetRefs`, the key of a workload's three-level names stands for all its records.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TargetRef {
    /// The kind of record.
    pub kind: RecordKind,
    /// Its name.
    pub name: Arc<str>,
}

/// `spec.failover`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Failover {
    /// In order of preference. Pools in no tier form a last one.
    pub tiers: Vec<Tier>,
    /// Tiers join until this share of their placed pools is healthy.
    pub min_healthy_percent: u8,
    /// How long a preferred tier must be healthy before traffic returns to it.
    pub failback_delay: Duration,
}

/// A set of pools: those that match any of the fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tier {
    /// Names of clusters and external targets.
    pub clusters: Vec<ClusterName>,
    /// Regions, in any case.
    pub regions: Vec<Arc<str>>,
    /// Selects clusters by label; it never selects an external target.
    pub cluster_selector: Option<LabelSelector>,
}

/// `spec.weights`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Weights {
    /// By name of the pool. [`Weights::OTHERS`] stands for the pools that are not listed.
    Static(BTreeMap<ClusterName, u32>),
    /// In proportion to the ready endpoints.
    ReadyEndpoints,
}

/// `spec.affinity`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Affinity {
    /// Each answer is chosen anew.
    #[default]
    None,
    /// The client's /24 or /56 determines its pool.
    ClientSubnet,
}

/// An entry of `externalTargets`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ExternalTarget {
    /// Used like the name of a cluster.
    pub name: ClusterName,
    /// Its addresses.
    pub addresses: Vec<IpAddr>,
    /// Its region.
    pub region: Option<Arc<str>>,
    /// Its availability zone.
    pub availability_zone: Option<Arc<str>>,
    /// Its weight, unless `weights.clusters` lists its name.
    pub weight: Option<u32>,
}

/// What the leader publishes in a policy's status for all replicas to act on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyStatus {
    /// One entry for each record that the policy governs.
    pub records: Vec<RecordHealth>,
}

/// The leader's verdicts and active tiers for one record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordHealth {
    /// The record.
    pub target: TargetRef,
    /// The leader's view of it.
    pub view: HealthView,
}

impl TrafficPolicy {
    /// How long the targets of an unreadable cluster are kept by default while they pass their check.
    pub const DEFAULT_MAX_STALE: Duration = Duration::from_hours(24);

    /// Returns `TargetRef::records` of all its targets, given its namespace.
    pub fn records<'a>(&'a self, namespace: &'a Arc<str>) -> impl Iterator<Item = RecordKey> + 'a {
        self.target_refs.iter().flat_map(move |target| target.records(namespace))
    }

    /// Whether an answer has one pool. Affinity without weights picks among equal pools.
    pub fn picks_one_pool(&self) -> bool {
        self.weights.is_some() || self.affinity == Affinity::ClientSubnet
    }
}

impl TargetRef {
    /// Refers to a record from within its namespace.
    pub fn to(record: &RecordKey) -> Self {
        Self { kind: record.kind, name: record.name.name.clone() }
    }

    /// Returns the kind, the name and the host as they are written in a TrafficPolicy.
    pub fn parts(&self) -> (&'static str, &str, Option<&str>) {
        match (split_record_name(&self.name), self.kind) {
            (Some((name, kind, host)), _) => (kind.as_str(), name, host),
            (None, RecordKind::Service) => (Kind::ServiceRecord.as_str(), &self.name, None),
            (None, RecordKind::Ingress) => (Kind::IngressRecord.as_str(), &self.name, None),
        }
    }

    /// Returns its own key and, for a Service or an Ingress, that of the record object with the same name.
    pub(crate) fn records(&self, namespace: &Arc<str>) -> impl Iterator<Item = RecordKey> + use<> {
        let key = |kind, name| RecordKey { kind, name: NamespacedName { namespace: namespace.clone(), name } };
        let object = split_record_name(&self.name).and_then(|(name, kind, _)| match kind {
            WorkloadKind::Service => Some(key(RecordKind::Service, name.into())),
            WorkloadKind::Ingress => Some(key(RecordKind::Ingress, name.into())),
            _ => None,
        });
        [key(self.kind, self.name.clone())].into_iter().chain(object)
    }
}

impl Failover {
    /// Returns the index of the first tier that includes a pool. `labels` is `None` for an external target.
    pub(crate) fn tier_of(&self, name: &str, region: Option<&str>, labels: Option<&BTreeMap<String, String>>) -> usize {
        let includes = |tier: &Tier| {
            tier.clusters.iter().any(|cluster| **cluster == *name)
                || region.is_some_and(|region| tier.regions.iter().any(|other| other.eq_ignore_ascii_case(region)))
                || tier.cluster_selector.as_ref().zip(labels).is_some_and(|(selector, labels)| selector.matches(labels))
        };
        self.tiers.iter().position(includes).unwrap_or(self.tiers.len())
    }
}

impl Weights {
    /// The key of [`Weights::Static`] for all pools that are not listed.
    pub const OTHERS: &str = "*";
    /// The weight of one ready endpoint, and the default of an external target beside them.
    pub(crate) const PER_ENDPOINT: u32 = 10;

    /// Returns the weight of a cluster. `ready` is `None` if its endpoints cannot be counted.
    pub(crate) fn of_cluster(&self, name: &str, ready: Option<u32>, addresses: usize) -> u32 {
        match self {
            Self::Static(weights) => weights.get(name).or_else(|| weights.get(Self::OTHERS)).copied().unwrap_or(0),
            Self::ReadyEndpoints => {
                let addresses = u32::try_from(addresses).unwrap_or(u32::MAX);
                ready.unwrap_or(1).saturating_mul(Self::PER_ENDPOINT).max(addresses)
            }
        }
    }

    /// Returns the weight of an external target.
    pub(crate) fn of_external(&self, target: &ExternalTarget) -> u32 {
        match self {
            Self::Static(weights) => {
                let listed = |name: &str| weights.get(name).copied();
                listed(&target.name).or(target.weight).or_else(|| listed(Self::OTHERS)).unwrap_or(0)
            }
            Self::ReadyEndpoints => target.weight.unwrap_or(Self::PER_ENDPOINT),
        }
    }
}
