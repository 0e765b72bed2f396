//! The spec of a TrafficPolicy.

use std::{num::NonZeroU16, sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};

use super::RecordKey;
use crate::{
    RecordId, RecordKind,
    traffic::{Affinity, CheckPolicy, ExternalTarget, FailoverPolicy, Policy, Protocol, Tier, Weights},
};

/// `spec` of a TrafficPolicy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct TrafficPolicy {
    /// The records that the policy applies to.
    pub target_refs: Vec<TargetRef>,
    /// How addresses are probed.
    pub health_check: Option<Arc<HealthCheck>>,
    /// `healthCheck.maxStale`; `None` selects [`Policy::DEFAULT_MAX_STALE`].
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

/// A [`RecordKey`] without its namespace.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct TargetRef {
    /// The kind of record.
    pub kind: RecordKind,
    /// Its name.
    pub name: Arc<str>,
}

/// `spec.failover`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Failover {
    /// In order of preference. Pools in no tier form a last one.
    pub tiers: Vec<Tier>,
    /// Further tiers become active until this share of the pools in the active tiers is healthy.
    pub min_healthy_percent: u8,
    /// How long a preferred tier must be healthy before traffic returns to it.
    pub failback_delay: Duration,
}

/// `spec.healthCheck`, with defaults filled in.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct HealthCheck {
    /// The protocol of the probe.
    pub protocol: Protocol,
    /// The port of every address.
    pub port: u16,
    /// The request target of HTTP and HTTPS.
    pub path: String,
    /// The Host header, authority and SNI. For an ingress record it defaults to one of its hosts.
    pub host: Option<String>,
    /// The passing HTTP status codes, as inclusive ranges.
    pub expected_statuses: Vec<(u16, u16)>,
    /// The service name in a gRPC health request; empty asks about the whole server.
    pub service: String,
    /// Whether gRPC runs over TLS.
    pub tls: bool,
    /// PEM certificates to trust instead of the system's.
    pub ca: Option<Arc<str>>,
    /// Whether any certificate is accepted.
    pub insecure_skip_verify: bool,
    /// The time between the starts of two probes.
    pub interval: Duration,
    /// The time after which a probe has failed.
    pub timeout: Duration,
    /// Consecutive failures after which an address fails.
    pub failure_threshold: u32,
    /// Consecutive successes after which a failing address passes.
    pub success_threshold: u32,
}

impl TrafficPolicy {
    /// Converts it, given the namespace that its targets are in.
    pub(super) fn successor(&self, namespace: &Arc<str>) -> Policy {
        let targets = self.target_refs.iter().map(|target| target.record(namespace)).collect();
        Policy { targets, ..self.without_targets() }
    }

    /// Converts everything but its targets.
    pub(crate) fn without_targets(&self) -> Policy {
        Policy {
            health_check: self.health_check.as_deref().map(|check| Arc::new(check.into())),
            max_stale: self.max_stale,
            failover: (&self.failover).into(),
            proximity: self.proximity,
            weights: self.weights.clone(),
            affinity: self.affinity,
            max_addresses: self.max_addresses,
            external_targets: self.external_targets.clone(),
            ..Policy::default()
        }
    }
}

impl From<&Policy> for TrafficPolicy {
    fn from(policy: &Policy) -> Self {
        Self {
            target_refs: policy.targets.iter().map(TargetRef::from).collect(),
            health_check: policy.health_check.as_deref().map(|check| Arc::new(check.into())),
            max_stale: policy.max_stale,
            failover: Failover {
                tiers: policy.failover.tiers.clone(),
                min_healthy_percent: policy.failover.min_healthy_percent,
                failback_delay: policy.failover.failback_delay,
            },
            proximity: policy.proximity,
            weights: policy.weights.clone(),
            affinity: policy.affinity,
            max_addresses: policy.max_addresses,
            external_targets: policy.external_targets.clone(),
        }
    }
}

impl From<&RecordId> for TargetRef {
    fn from(record: &RecordId) -> Self {
        let RecordKey { kind, name } = record.into();
        Self { kind, name: name.name }
    }
}

impl From<&Failover> for FailoverPolicy {
    fn from(failover: &Failover) -> Self {
        Self {
            tiers: failover.tiers.clone(),
            min_healthy_percent: failover.min_healthy_percent,
            failback_delay: failover.failback_delay,
            ..Self::default()
        }
    }
}

impl From<&CheckPolicy> for HealthCheck {
    fn from(check: &CheckPolicy) -> Self {
        Self {
            protocol: check.protocol,
            port: check.port,
            path: check.path.clone(),
            host: check.host.clone(),
            expected_statuses: check.expected_statuses.clone(),
            service: check.service.clone(),
            tls: check.tls,
            ca: check.ca.clone(),
            insecure_skip_verify: check.insecure_skip_verify,
            interval: check.interval,
            timeout: check.timeout,
            failure_threshold: check.failure_threshold,
            success_threshold: check.success_threshold,
        }
    }
}

impl From<&HealthCheck> for CheckPolicy {
    fn from(check: &HealthCheck) -> Self {
        Self {
            protocol: check.protocol,
            port: check.port,
            path: check.path.clone(),
            host: check.host.clone(),
            expected_statuses: check.expected_statuses.clone(),
            service: check.service.clone(),
            tls: check.tls,
            ca: check.ca.clone(),
            insecure_skip_verify: check.insecure_skip_verify,
            interval: check.interval,
            timeout: check.timeout,
            failure_threshold: check.failure_threshold,
            success_threshold: check.success_threshold,
            retry_interval: None,
        }
    }
}
