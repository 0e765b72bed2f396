//! The fields of a TrafficPolicy that release 660c9e76 does not have.

use serde::{Deserialize, Serialize};

use crate::traffic::{AddedField, CheckPolicy, FailoverPolicy, Policy, ReadinessPolicy};

/// The stored form of these fields. Omit each one while it is unset, and add new ones at the end: linked sites compare
/// hashes of the JSON, and an upgrade must not look like an edit.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct PolicyAdditions {}

impl PolicyAdditions {
    /// Returns the fields to store; `None` if none is set.
    ///
    /// The patterns name every field, so that a new one does not compile until it is stored. Do not add `..` to them.
    #[expect(clippy::unneeded_field_pattern, reason = "see above")]
    pub(super) fn of(policy: &Policy) -> Option<Self> {
        let Policy {
            targets: _,
            ttl: _,
            readiness: ReadinessPolicy { min_endpoints: _, when_none: _ },
            health_check,
            max_stale: _,
            failover: FailoverPolicy { tiers: _, min_healthy_percent: _, failback_delay: _ },
            proximity: _,
            weights: _,
            affinity: _,
            max_addresses: _,
            external_targets: _,
            last_valid: _,
        } = policy;
        if let Some(check) = health_check {
            // A new field here must also enter `ProbeId::of`, or checks that differ in it would share one probe.
            let CheckPolicy {
                protocol: _,
                port: _,
                path: _,
                host: _,
                expected_statuses: _,
                service: _,
                tls: _,
                ca: _,
                insecure_skip_verify: _,
                interval: _,
                timeout: _,
                failure_threshold: _,
                success_threshold: _,
                retry_interval: _,
            } = **check;
        }
        let additions = Self {};
        (additions != Self::default()).then_some(additions)
    }

    /// Sets the fields in a policy that was read from the released form.
    pub(super) fn add_to(&self, _policy: &mut Policy) {
        let Self {} = self;
    }

    /// Returns those of the fields that route traffic. Publishers are asked whether they can express them.
    fn routing_fields(self) -> Vec<AddedField> {
        let Self {} = self;
        Vec::new()
    }
}

impl Policy {
    /// Returns the fields that are set and route traffic, but that the released spec lacks.
    pub fn added_fields(&self) -> Vec<AddedField> {
        PolicyAdditions::of(self).map(PolicyAdditions::routing_fields).unwrap_or_default()
    }
}
