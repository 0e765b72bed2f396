//! The spec and the status of a TrafficPolicy, and the last valid version of a policy or a Drain.
//!
//! A *verdict* says whether an address passes its health check.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    meta::Condition,
    traffic::{ExternalTarget, Proximity, RecordHealth, RecoveringTier, TargetRef, Tier, TierRange, Weights},
};

/// `spec` of a TrafficPolicy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PolicySpec {
    /// `ClientSubnet` keeps each client's /24 or /56 on one pool. The default is `None`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub affinity: Option<String>,
    /// Sends the clients of some countries or networks to chosen pools. The most specific match wins.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub client_rules: Vec<ClientRuleSpec>,
    /// Pools outside clusters, such as virtual machines.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub external_targets: Vec<ExternalTarget>,
    /// The order in which pools take over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failover: Option<FailoverSpec>,
    /// How each address is probed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub health_check: Option<HealthCheckSpec>,
    /// Most addresses in one answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_addresses: Option<i64>,
    /// Write `{}` to prefer the pools that are nearest to the client.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proximity: Option<Proximity>,
    /// How many ready endpoints a pool needs, and what happens without any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub readiness: Option<ReadinessSpec>,
    /// The records that the policy applies to, in its own namespace. If several policies name a record, the oldest wins.
    pub target_refs: Vec<TargetRef>,
    /// TTL of the records' names in seconds, unless a record or a workload sets a lower one. Without any, the default applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ttl: Option<i64>,
    /// Picks one pool per answer, in proportion to the weights.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub weights: Option<Weights>,
}

/// Narrows the pools for some clients. The rest of the policy applies to those pools.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ClientRuleSpec {
    /// The clients: those in any of these countries, continents or networks.
    #[serde(rename = "match")]
    pub clients: ClientMatchSpec,
    /// Identifies the rule in statuses and explanations.
    pub name: String,
    /// The pools that the clients get.
    pub to: Tier,
    /// If none of the pools can serve, `Leave` gives the clients other pools and `Stay` does not. The default is `Leave`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub when_down: Option<String>,
}

/// The clients of a rule. Countries and continents need `clients.geoipDatabase` in the settings.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ClientMatchSpec {
    /// `AF`, `AN`, `AS`, `EU`, `NA`, `OC` or `SA`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub continents: Vec<String>,
    /// Two-letter codes of ISO 3166-1, such as `DE`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub countries: Vec<String>,
    /// Networks, such as `192.0.2.0/24`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub networks: Vec<String>,
}

/// `spec.failover`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct FailoverSpec {
    /// With `Manual`, traffic returns to a preferred tier only after `mcdns failback`. The default is `Automatic`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failback: Option<String>,
    /// How long a preferred tier must be healthy before traffic returns to it. The default is `0s`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failback_delay: Option<String>,
    /// A tier with a smaller share of healthy pools is joined by the next. The default is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_healthy_percent: Option<i64>,
    /// With `failback: Manual`, pins the workloads at once and at all sites. `mcdns pin` writes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pin: Option<PinSpec>,
    /// The ID of the pin to end, from `status.pins`; several are separated by commas. `mcdns failback` writes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resume: Option<String>,
    /// Sets of pools in order of preference. Pools in no tier form a last one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tiers: Vec<Tier>,
}

/// `spec.failover.pin`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct PinSpec {
    /// The cluster or external target. All tiers before its own are removed.
    pub cluster: String,
    /// When the pin was made, such as `2027-01-01T10:02:11Z`. Only the newest pin of a workload counts.
    pub time: String,
}

/// `spec.readiness`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ReadinessSpec {
    /// A pool with fewer ready endpoints gets traffic only if no healthy pool has this many. The default is 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_endpoints: Option<i64>,
    /// If no endpoint is ready, `Keep` still answers with addresses and `Deny` does not. The default is `Keep`, but
    /// `Deny` for a ServiceDNSRecord whose zone has no publisher other than etcd.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub when_none: Option<String>,
}

/// `spec.healthCheck`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct HealthCheckSpec {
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
    /// Time between two probes while a verdict is in doubt, from `100ms` to the interval. The default is the interval.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry_interval: Option<String>,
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

/// `status` of a TrafficPolicy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PolicyStatus {
    /// `Accepted`, `Conflict`, `Degraded`, `Healthy` and `Ready`, among others.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// With `failback: Manual`, the time by which the workloads that have just failed over will be pinned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_pin_time: Option<String>,
    /// `metadata.generation` of the spec in force; -1 until mcdns has seen the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// With `failback: Manual`, the last pin of each workload that has failed over.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pins: Vec<PinStatus>,
    /// The leader's view of each record that the policy governs. Zone transfers and publishers follow it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub records: Vec<RecordStatus>,
    /// With `failback: Manual`, the pools that every workload has after the first tier. `mcdns pin` accepts these.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standbys: Option<Vec<String>>,
    /// The `records` within each of the leader's `serve.views`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub views: Vec<ViewStatus>,
}

/// Keeps the traffic of a workload on a later tier until a person ends it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PinStatus {
    /// True if a person has made the pin. No site refuses such a pin.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub by_person: bool,
    /// When the pin was made.
    pub creation_time: String,
    /// When the workload failed over.
    pub failover_time: String,
    /// The value of `spec.failover.resume` that ends the pin.
    pub id: String,
    /// The kind of the workload or record object.
    pub kind: String,
    /// Its name.
    pub name: String,
    /// The healthy pools that would get the traffic without the pin.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub next_pools: Vec<String>,
    /// The pools that took over. All tiers before theirs are removed.
    pub pools: Vec<String>,
    /// `Active`; `Void` if the pools are in the first tier now; `Refused` if only other sites apply it; or `Ended`.
    pub state: String,
    /// The tier of the pools when the pin was made.
    pub tier: i64,
}

/// The verdicts and tiers within one of `serve.views`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ViewStatus {
    /// The name of the view.
    pub name: String,
    /// Each record that the policy governs there.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub records: Vec<RecordStatus>,
}

/// The leader's view of one record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecordStatus {
    /// The pools and tiers within each of `spec.clientRules`.
    #[serde(default, rename = "clientRules", skip_serializing_if = "Vec::is_empty")]
    pub client_rules: Vec<ClientRuleStatus>,
    /// The verdicts and the tiers.
    #[serde(flatten)]
    pub health: RecordHealth,
    /// The tiers for IPv6, if they differ. Those beside this field then hold for IPv4.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ipv6: Option<TierStatus>,
}

/// The leader's view of one client rule of a record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ClientRuleStatus {
    /// The pools that the rule's clients get. Absent if they have left the rule, or get no address.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub active_pools: Vec<String>,
    /// The tiers for IPv6, if they differ.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ipv6: Option<TierStatus>,
    /// The name of the rule.
    pub name: String,
    /// The tiers among the rule's pools.
    #[serde(flatten)]
    pub tiers: TierStatus,
}

/// The state of a record's tiers for one address family.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct TierStatus {
    /// The tiers that receive traffic.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub active_tiers: Option<TierRange>,
    /// Tiers that have failed and not recovered.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failed_tiers: Vec<i64>,
    /// Tiers that wait for their `failbackDelay`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub recovering_tiers: Vec<RecoveringTier>,
}

/// The part of the status of a TrafficPolicy or a Drain that keeps its last valid version.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct LastValidStatus {
    /// The last version that the leader has accepted. Every server uses it while `spec` is invalid.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_valid: Option<LastValid>,
}

/// A valid version of a TrafficPolicy or a Drain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LastValid {
    /// Its `metadata.generation`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generation: Option<i64>,
    /// Its `spec`, with defaults filled in.
    pub spec: Value,
}

impl LastValid {
    /// The field of the status.
    pub const FIELD: &str = "lastValid";
    /// The type of the condition whose message holds the same value. Older releases wrote it if a CRD before version 5
    /// pruned the field.
    const CONDITION: &str = "LastValid";

    /// Returns the version that is in force instead of an object's `spec`, and why the leader has refused that spec.
    pub fn in_force(status: &Value, generation: Option<i64>) -> Option<(Self, String)> {
        let accepted = status["conditions"].as_array()?.iter().find(|one| one["type"] == "Accepted")?;
        // A condition that reports an invalid spec has no `observedGeneration`.
        let is_current = accepted["observedGeneration"].as_i64().is_none_or(|observed| Some(observed) == generation);
        let version = Self::of(status).filter(|version| version.generation != generation)?;
        let why = accepted["message"].as_str().unwrap_or_default().to_owned();
        (is_current && accepted["status"] == "False").then_some((version, why))
    }

    /// Reads the last valid version from a status.
    pub fn of(status: &Value) -> Option<Self> {
        Self::deserialize(&status[Self::FIELD]).ok().or_else(|| {
            let condition = status["conditions"].as_array()?.iter().find(|one| one["type"] == Self::CONDITION)?;
            serde_json::from_str(condition["message"].as_str()?).ok()
        })
    }
}
