//! What the publishing loop needs from a provider that can publish client rules or the annotations of external-dns.

use mcdns_dns::OwnerName;
use mcdns_plan::Group;

/// A provider that routes by the client's location, and so can publish a TrafficPolicy's `spec.clientRules`.
pub trait ClientRouter {
    /// Puts back the sets of rules with `whenDown: Stay` that are missing after targets were removed from the
    /// `published` group.
    ///
    /// The clients of such a rule must stay on its pools even while those are down. Without the rule's sets, the
    /// provider would send them to other pools.
    fn restore_strict_sets(&self, published: &Group, reduced: Group) -> Group;
}

/// A provider that publishes the provider annotations of external-dns, such as `set-identifier` and `aws-weight`.
pub trait AnnotationRouter {
    /// Whether the zone at `apex` is written to the hosted zone with this ID.
    fn is_hosted_zone(&self, apex: &OwnerName, id: &str) -> bool;

    /// Returns the group with weights instead of failover roles, if the provider would refuse those because it cannot
    /// check a primary.
    fn failover_as_weights(&self, group: &Group) -> Option<Group>;
}
