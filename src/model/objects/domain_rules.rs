//! The fields of a Domain that restrict names, beyond `allowedNamespaces`.

use std::sync::Arc;

use mcdns_dns::OwnerName;
use serde::{Deserialize, Serialize};

use crate::check::Help;

/// `namespaceRules` and `reserveServiceNames` of a Domain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DomainRules {
    /// The valid parts of `namespaceRules`. Omitting an invalid part is safe, because that never allows an additional
    /// name.
    pub namespace_rules: Option<Vec<NamespaceRule>>,
    /// `reserveServiceNames`.
    pub reserve_service_names: bool,
    /// The first mistake in what is written.
    pub invalid: Option<InvalidRule>,
    /// True if the rules are those of an earlier, valid version.
    pub is_previous: bool,
}

/// An entry of `namespaceRules`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamespaceRule {
    /// A namespace, or [`NamespaceRule::ANY`].
    pub namespace: Arc<str>,
    /// Names, each optionally with `*.` before it and [`NamespaceRule::PLACEHOLDER`] in it.
    pub names: Vec<String>,
}

/// A mistake in [`DomainRules`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InvalidRule {
    /// Where it is.
    pub field: String,
    /// What is wrong.
    pub message: String,
    /// How to fix it.
    pub help: Option<Help>,
}

impl NamespaceRule {
    /// Stands for every namespace.
    pub const ANY: &str = "*";
    /// In a name, stands for the namespace that claims it.
    pub const PLACEHOLDER: &str = "{namespace}";

    /// Whether the rule lets `namespace` claim `name`. `*.` matches one or more labels, so a wildcard is allowed only
    /// if all names that it covers are.
    pub fn allows(&self, namespace: &str, name: &OwnerName) -> bool {
        [namespace, Self::ANY].contains(&&*self.namespace)
            && self.names.iter().any(|pattern| Self::matches(pattern, namespace, name))
    }

    /// Whether one pattern matches a name that `namespace` claims.
    pub fn matches(pattern: &str, namespace: &str, name: &OwnerName) -> bool {
        match Self::expand(pattern, namespace) {
            Some((base, true)) => name.is_below(&base),
            Some((base, false)) => *name == base,
            None => false,
        }
    }

    /// Returns the name in a pattern, and whether the pattern means the names below it; `None` for an invalid pattern.
    ///
    /// For the namespace `shop`, `*.{namespace}.example.com` gives `shop.example.com` and true.
    pub fn expand(pattern: &str, namespace: &str) -> Option<(OwnerName, bool)> {
        let base = pattern.strip_prefix("*.");
        let text = base.unwrap_or(pattern).replace(Self::PLACEHOLDER, namespace);
        let is_plain = text.bytes().all(|octet| octet.is_ascii_alphanumeric() || b"-_.".contains(&octet));
        let name = OwnerName::parse(&text).ok().filter(|name| is_plain && !name.is_root())?;
        Some((name, base.is_some()))
    }
}
