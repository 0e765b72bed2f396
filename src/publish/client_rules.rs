//! The interface of a provider that can publish a TrafficPolicy's `spec.clientRules`, which choose pools by the
//! client's location.

use mcdns_engine::RoutedRule;
use mcdns_model::check::Severity;
use mcdns_plan::Group;

use crate::{RoutedName, Translation, Unpublishable};

/// The client rules at one name.
#[derive(Debug, Clone, Copy)]
pub struct RulesAtName<'a> {
    /// The rules with their pools.
    pub rules: &'a [RoutedRule],
    /// The sets that mcdns has published at the name.
    pub published: Option<&'a Group>,
}

/// Routes by the client's location at a provider.
pub trait ClientRouter {
    /// Like [`Publisher::translate_routed`](crate::Publisher::translate_routed).
    fn translate_with_rules(&self, name: &RoutedName, rules: RulesAtName<'_>) -> Result<Translation, Unpublishable>;

    /// Like [`Publisher::limitations`](crate::Publisher::limitations), each with its severity.
    fn limitations_with_rules(&self, name: &RoutedName, rules: RulesAtName<'_>) -> Vec<(String, Severity)>;

    /// Puts back the sets of rules with `whenDown: Stay` that are missing after targets were removed from the
    /// `published` group.
    ///
    /// The clients of such a rule must stay on its pools even while those are down. Without the rule's sets, the
    /// provider would send them to other pools.
    fn restore_strict_sets(&self, published: &Group, reduced: Group) -> Group;
}
