//! Evaluates the `namespaceRules` of a Domain, which say which namespaces may have which names.
//!
//! Each entry lists name patterns for one namespace, or for all (`*`). A name that the entry of one namespace spells
//! out is *assigned* to it, and a pattern that is the same for all namespaces does not allow an assigned name. For
//! example, with these entries only `shop` may have `www.example.com`, and every namespace may have the other names
//! below `example.com`:
//!
//! ```yaml
//! - {namespace: shop, names: [www.example.com]}
//! - {namespace: "*", names: ["*.example.com"]}
//! ```
//!
//! Otherwise an operator could take one name from a namespace only by listing all its other names, and every other
//! namespace. A namespace's own patterns still allow the name, so no rule can take one name out of its wildcard.

use mcdns_dns::OwnerName;
use mcdns_model::NamespaceRule;

/// Whether the rules let `namespace` have `name`.
pub(super) fn allow(rules: &[NamespaceRule], namespace: &str, name: &OwnerName) -> bool {
    if own_patterns(rules, namespace).any(|pattern| NamespaceRule::matches(pattern, namespace, name)) {
        return true;
    }
    rules.iter().any(|rule| rule.allows(namespace, name)) && !rules.iter().any(|rule| assigns(rule, name))
}

/// Returns the patterns that apply to `namespace` in particular: those of its entries, and those for all namespaces
/// that contain the placeholder `{namespace}`.
pub(super) fn own_patterns<'r>(rules: &'r [NamespaceRule], namespace: &'r str) -> impl Iterator<Item = &'r String> {
    let listed = rules.iter().filter(move |rule| *rule.namespace == *namespace).flat_map(|rule| &rule.names);
    let common = rules.iter().filter(|rule| *rule.namespace == *NamespaceRule::ANY).flat_map(|rule| &rule.names);
    listed.chain(common.filter(|pattern| pattern.contains(NamespaceRule::PLACEHOLDER)))
}

/// Whether the entry is for one namespace, and spells out `name`. The pattern `*.example.com` spells out only the
/// wildcard name itself, not the names below `example.com`.
pub(super) fn assigns(rule: &NamespaceRule, name: &OwnerName) -> bool {
    let spells_out = |pattern: &String| match NamespaceRule::expand(pattern, &rule.namespace) {
        Some((base, true)) => name.is_wildcard() && name.parent() == Some(base),
        Some((base, false)) => *name == base,
        None => false,
    };
    *rule.namespace != *NamespaceRule::ANY && rule.names.iter().any(spells_out)
}
