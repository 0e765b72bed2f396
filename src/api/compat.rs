//! The types of a TrafficPolicy that earlier versions of this crate published. They cannot gain fields, and are kept
//! for compatibility. The program uses their replacements in `internal`.

#![allow(deprecated, reason = "this module implements the released interface")]

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    internal::{FailoverSpec, HealthCheckSpec, PolicySpec, PolicyStatus, RecordStatus},
    meta::Condition,
    traffic::{ExternalTarget, Proximity, RecordHealth, TargetRef, Tier, Weights},
};

/// `spec` of a TrafficPolicy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct TrafficPolicySpec {
    /// `ClientSubnet` keeps each client's /24 or /56 on one pool. The default is `None`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub affinity: Option<String>,
    /// Pools outside clusters, such as virtual machines.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub external_targets: Vec<ExternalTarget>,
    /// The order in which pools take over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failover: Option<Failover>,
    /// How each address is probed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub health_check: Option<HealthCheck>,
    /// Most addresses in one answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_addresses: Option<i64>,
    /// Write `{}` to prefer the pools that are nearest to the client.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proximity: Option<Proximity>,
    /// The records that the policy applies to, in its own namespace. If several policies name a record, the oldest wins.
    pub target_refs: Vec<TargetRef>,
    /// Picks one pool per answer, in proportion to the weights.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub weights: Option<Weights>,
}

impl From<TrafficPolicySpec> for PolicySpec {
    fn from(spec: TrafficPolicySpec) -> Self {
        let TrafficPolicySpec {
            affinity,
            external_targets,
            failover,
            health_check,
            max_addresses,
            proximity,
            target_refs,
            weights,
        } = spec;
        Self {
            affinity,
            external_targets,
            failover: failover.map(Into::into),
            health_check: health_check.map(Into::into),
            max_addresses,
            proximity,
            target_refs,
            client_rules: Vec::new(),
            readiness: None,
            ttl: None,
            weights,
        }
    }
}

/// `spec.failover`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Failover {
    /// How long a preferred tier must be healthy before traffic returns to it. The default is `0s`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failback_delay: Option<String>,
    /// A tier with a smaller share of healthy pools is joined by the next. The default is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_healthy_percent: Option<i64>,
    /// Sets of pools in order of preference. Pools in no tier form a last one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tiers: Vec<Tier>,
}

impl From<Failover> for FailoverSpec {
    fn from(Failover { failback_delay, min_healthy_percent, tiers }: Failover) -> Self {
        Self { failback_delay, min_healthy_percent, tiers, ..Self::default() }
    }
}

/// `spec.healthCheck`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct HealthCheck {
    /// PEM certificates to trust instead of the system's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca: Option<String>,
    /// Passing HTTP status codes: a code, a range such as `200-299`, or a list of them. The default is `200-399`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected_statuses: Option<Value>,
    /// Consecutive failures after which an address fails. The default is 3.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure_threshold: Option<i64>,
    /// Host header and TLS server name. For a record with hosts, the default is its first host that is no wildcard.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// Accepts any certificate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub insecure_skip_verify: Option<bool>,
    /// Time between two probes, at least `200ms`. The default is `2s`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interval: Option<String>,
    /// How long the last known targets of an unreadable cluster are kept while they pass. The default is `24h`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_stale: Option<String>,
    /// Path and query of the HTTP request. The default is `/`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// Port to probe. The default is 80 for HTTP and 443 for HTTPS; TCP and GRPC require it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub port: Option<i64>,
    /// `TCP`, `HTTP`, `HTTPS` or `GRPC`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protocol: Option<String>,
    /// Service name in the gRPC health request. By default, the request is about the whole server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<String>,
    /// Consecutive successes after which a failing address passes. The default is 2.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub success_threshold: Option<i64>,
    /// Time limit of a probe, at most the interval. The default is `1s`, or the interval if that is shorter.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout: Option<String>,
    /// Runs a GRPC check over TLS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls: Option<bool>,
}

impl From<HealthCheck> for HealthCheckSpec {
    fn from(check: HealthCheck) -> Self {
        Self {
            ca: check.ca,
            expected_statuses: check.expected_statuses,
            failure_threshold: check.failure_threshold,
            host: check.host,
            insecure_skip_verify: check.insecure_skip_verify,
            interval: check.interval,
            max_stale: check.max_stale,
            path: check.path,
            port: check.port,
            protocol: check.protocol,
            service: check.service,
            success_threshold: check.success_threshold,
            timeout: check.timeout,
            tls: check.tls,
            retry_interval: None,
        }
    }
}

/// `status` of a TrafficPolicy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct TrafficPolicyStatus {
    /// `Accepted`, `Conflict`, `Degraded` and `Healthy`, among others.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// `metadata.generation` of the spec in force.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The leader's view of each record that the policy governs. Zone transfers and publishers follow it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub records: Vec<RecordHealth>,
}

impl From<TrafficPolicyStatus> for PolicyStatus {
    fn from(TrafficPolicyStatus { conditions, observed_generation, records }: TrafficPolicyStatus) -> Self {
        let records = records.into_iter().map(|health| RecordStatus { health, ..RecordStatus::default() }).collect();
        Self { conditions, observed_generation, records, ..Self::default() }
    }
}
