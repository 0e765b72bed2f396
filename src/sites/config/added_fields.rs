//! Keeps `failback: Manual` and `clientRules` when the winning copy of a policy comes from an mcdns release that does
//! not know these fields.
//!
//! Teams apply the same manifest at every linked site, and the newest of these copies wins. A site that runs an older
//! release drops the fields, and its copy may be the newest.

use std::{sync::Arc, time::Duration};

use mcdns_model::{
    Resource,
    site::{
        SiteName,
        config::{ObjectStatement, SiteCopy},
    },
    traffic::{ClientRules, Failback},
};

use super::precedence::Copies;

/// The values of the fields that route traffic and that older releases lack.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct AddedFields {
    pub(super) is_manual: bool,
    pub(super) client_rules: ClientRules,
}

/// Returns the newest copy that was made by a release with the fields.
pub(super) fn newest_with_fields(copies: &Copies) -> Option<(&SiteName, &SiteCopy)> {
    let copies = copies.iter().filter(|(_, copy)| copy.stamp.schema.is_some());
    copies.max_by_key(|(_, copy)| (copy.stamp.version, &copy.stamp.hash))
}

impl AddedFields {
    /// Returns the fields of a policy; `None` if it sets none, and for any other resource.
    pub(super) fn of(resource: &Resource) -> Option<Self> {
        let Resource::TrafficPolicy(policy) = resource else { return None };
        let is_manual = policy.failover.failback == Failback::Manual;
        Self { is_manual, client_rules: policy.client_rules.clone() }.if_set()
    }

    /// Returns the last known values of the fields, which a site repeats in its report when no copy has them any more.
    pub(super) fn kept_in(statement: &ObjectStatement) -> Option<Self> {
        Self { is_manual: statement.keeps_manual_failback, client_rules: statement.kept_client_rules.clone() }.if_set()
    }

    fn if_set(self) -> Option<Self> {
        (self != Self::default()).then_some(self)
    }

    /// Returns `copy` with these fields set. `failback: Manual` cannot be combined with a failback delay or a minimum
    /// healthy percentage, so it resets both to zero.
    pub(super) fn add_to(&self, copy: &SiteCopy) -> SiteCopy {
        let mut copy = copy.clone();
        if let Resource::TrafficPolicy(policy) = &mut Arc::make_mut(&mut copy.content.object).resource {
            let policy = Arc::make_mut(policy);
            policy.client_rules.clone_from(&self.client_rules);
            if self.is_manual {
                policy.failover.failback = Failback::Manual;
                policy.failover.failback_delay = Duration::ZERO;
                policy.failover.min_healthy_percent = 0;
            }
        }
        copy
    }
}
