//! Keeps `failback: Manual` and `clientRules` when the winning copy of a policy was stamped by an mcdns release that
//! did not know these fields.
//!
//! Teams apply the same manifest at every linked site, and the newest of these copies wins. An older release has dropped
//! the fields from its copy, which may be the newest. The stamp of that copy stays when its site is upgraded.

use std::{cmp::Reverse, sync::Arc, time::Duration};

use mcdns_model::{
    Resource,
    site::{SiteName, config::SiteCopy},
    traffic::{AddedField, ClientRules, Failback},
};

use super::precedence::Copies;

/// The values of the fields that route traffic and that older releases lack.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct AddedFields {
    is_manual: bool,
    client_rules: ClientRules,
}

/// Returns the fields of [`AddedFields`] that a release with this schema lacks.
fn lacking(schema: Option<u32>) -> impl Iterator<Item = AddedField> {
    let is_kept = |field: &AddedField| match field {
        AddedField::Failback | AddedField::ClientRules => true,
        // These are requests, whose results the sites share in other statements.
        AddedField::Resume | AddedField::Pin => false,
    };
    AddedField::ALL.iter().copied().filter(is_kept).filter(move |field| !field.is_in(schema))
}

/// Among the copies from releases that have more of the fields than that of `winner`, returns the newest with the most.
pub(super) fn newest_with_fields<'a>(copies: &'a Copies, winner: &SiteCopy) -> Option<(&'a SiteName, &'a SiteCopy)> {
    let missing = |copy: &SiteCopy| lacking(copy.stamp.schema).count();
    let copies = copies.iter().filter(|(_, copy)| missing(copy) < missing(winner));
    copies.max_by_key(|(_, copy)| (Reverse(missing(copy)), copy.stamp.version, &copy.stamp.hash))
}

impl AddedFields {
    /// Returns the fields of a policy; `None` if it sets none, and for any other resource.
    pub(super) fn of(resource: &Resource) -> Option<Self> {
        let Resource::TrafficPolicy(policy) = resource else { return None };
        let is_manual = policy.failover.failback == Failback::Manual;
        let fields = Self { is_manual, client_rules: policy.client_rules.clone() };
        (fields != Self::default()).then_some(fields)
    }

    /// Returns `copy` with those of the fields that its release lacks. `failback: Manual` cannot be combined with a
    /// failback delay or a minimum healthy percentage, so it resets both to zero.
    pub(super) fn add_to(&self, copy: &SiteCopy) -> SiteCopy {
        let mut copy = copy.clone();
        if let Resource::TrafficPolicy(policy) = &mut Arc::make_mut(&mut copy.content.object).resource {
            let policy = Arc::make_mut(policy);
            for field in lacking(copy.stamp.schema) {
                match field {
                    AddedField::Failback if self.is_manual => {
                        policy.failover.failback = Failback::Manual;
                        policy.failover.failback_delay = Duration::ZERO;
                        policy.failover.min_healthy_percent = 0;
                    }
                    AddedField::ClientRules => policy.client_rules.clone_from(&self.client_rules),
                    AddedField::Failback | AddedField::Resume | AddedField::Pin => {}
                }
            }
        }
        copy
    }
}
