//! The successors of released types, and the fields that were added beside them. They are no interface.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::traffic::{ExternalTarget, Failover, HealthCheck, Proximity, TargetRef, Weights};

/// `spec` of a TrafficPolicy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PolicySpec {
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
    /// TTL of the records' names in seconds, unless a record or a workload sets a lower one. Without any, it is 180.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ttl: Option<i64>,
    /// Picks one pool per answer, in proportion to the weights.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub weights: Option<Weights>,
}

/// The part of the status of a TrafficPolicy or a Drain that is written beside the released fields.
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
    /// The type of the condition whose message stands in for the field where a CRD before version 5 prunes that.
    pub const CONDITION: &str = "LastValid";

    /// Reads the version from a status.
    pub fn of(status: &Value) -> Option<Self> {
        Self::deserialize(&status[Self::FIELD]).ok().or_else(|| {
            let condition = status["conditions"].as_array()?.iter().find(|one| one["type"] == Self::CONDITION)?;
            serde_json::from_str(condition["message"].as_str()?).ok()
        })
    }
}
