//! Keeps `failback: Manual` when the winning copy of a policy comes from a release that does not know the field.
//!
//! Teams apply the same manifest at every site. An older site drops the field, and its copy may be the newest.

use std::{sync::Arc, time::Duration};

use mcdns_model::{
    Resource,
    site::{SiteName, config::SiteCopy},
    traffic::{Failback, Policy},
};

use super::precedence::Copies;

/// Returns the newest copy that was made by a release with the field.
pub(super) fn newest_with_field(copies: &Copies) -> Option<(&SiteName, &SiteCopy)> {
    let copies = copies.iter().filter(|(_, copy)| copy.stamp.schema.is_some());
    copies.max_by_key(|(_, copy)| (copy.stamp.version, &copy.stamp.hash))
}

/// Whether a resource is a policy with `failback: Manual`.
pub(super) fn is_manual(resource: &Resource) -> bool {
    matches!(resource, Resource::TrafficPolicy(policy) if policy.failover.failback == Failback::Manual)
}

/// Returns a copy with `failback: Manual`, and without the fields that this excludes.
pub(super) fn with_manual_failback(copy: &SiteCopy) -> SiteCopy {
    let mut copy = copy.clone();
    if let Resource::TrafficPolicy(policy) = &mut Arc::make_mut(&mut copy.content.object).resource {
        let Policy { failover, .. } = Arc::make_mut(policy);
        failover.failback = Failback::Manual;
        failover.failback_delay = Duration::ZERO;
        failover.min_healthy_percent = 0;
    }
    copy
}
