//! Warnings and help texts about a name that apply to every kind of object: whether this server answers for the name,
//! and how a namespace can get it.

use mcdns_dns::OwnerName;
use mcdns_model::{
    NamespaceRule,
    check::{Finding, FindingCode, Reason, Severity, mistakes, nearest},
};

use super::{DomainInfo, Zones, rules::own_patterns};

/// With more zones or Domains than this, findings suggest no correction, because each search takes linear time.
const SEARCH_LIMIT: usize = 100;

/// The maximum edit distance between a mistyped apex and the zone that is suggested for it.
const MAX_EDIT_DISTANCE: usize = 2;

impl Zones {
    /// A warning if queries for `name` will not be answered here, or if it is probably not the intended name.
    pub(crate) fn advice(&self, name: &OwnerName) -> Option<Finding> {
        let Some(zone) = self.zone_of(name).map(|index| &self.list[index]) else {
            let message = format!("{name} is not in any zone of this server, so queries for it are refused");
            let help = match self.intended_name(name) {
                Some(intended) => format!("did you mean {intended}?"),
                None => "create a Domain for its zone, unless external-dns publishes the name".to_owned(),
            };
            return Some(Finding::new(Reason::NameOutsideZones, message).help(help));
        };
        if let Some(cut) = zone.delegation_above(name) {
            let message = format!("{name} is below the delegation of {cut}: published, but not answered here");
            return Some(Finding::new(FindingCode::ZoneOccluded, message));
        }
        Some(mistakes::repeated_zone(name, &zone.apex)?.finding(Reason::RepeatedZone, Severity::Warning))
    }

    /// Returns advice on how `namespace` can get a name that the namespace `holder` has. It suggests an edit of a
    /// Domain only if that edit would deny no other name.
    pub(crate) fn conflict_advice(&self, name: &OwnerName, namespace: &str, holder: &str) -> String {
        let mut governing = self.with_domains_above(name).take(1).flat_map(|zone| &zone.domains);
        // A namespace needs the consent of all Domains of a zone, so an edit of one is enough to take the name from
        // `holder`.
        match governing.find_map(|domain| domain.assignment(name, namespace, holder)) {
            Some(edit) if !self.is_own_service_name(holder, name) => {
                format!("use another name, or ask the operators to {edit}")
            }
            _ => format!("use another name, or ask namespace {holder} to give this one up"),
        }
    }

    /// The Domain that an unknown `domainRef` probably means: one with that apex, or with a similar name.
    pub(crate) fn intended_domain(&self, domain_ref: &str) -> Option<&str> {
        let of_apex = domain_ref.parse().ok().and_then(|apex| self.by_apex(&apex)?.domains.first());
        let limit = if self.domains.len() <= SEARCH_LIMIT { SEARCH_LIMIT } else { 0 };
        let names = self.domains.keys().map(|name| &**name).take(limit);
        of_apex.map(|domain| &*domain.name).or_else(|| nearest(domain_ref, names))
    }

    /// The name in a zone that `name` probably means: its apex is mistyped, or missing.
    pub(crate) fn intended_name(&self, name: &OwnerName) -> Option<OwnerName> {
        if self.list.len() > SEARCH_LIMIT {
            return None;
        }
        let corrections = self.list.iter().filter_map(|zone| {
            let kept = name.label_count().checked_sub(zone.apex.label_count())?;
            let written = std::iter::successors(Some(name.clone()), OwnerName::parent).nth(kept)?;
            let errors = strsim::osa_distance(&written.to_string(), &zone.apex.to_string());
            Some((errors, zone.apex.prepend_wire(name.strip_suffix(&written)?).ok()?))
        });
        match (corrections.min(), &self.list[..]) {
            (Some((errors, intended)), _) if errors <= MAX_EDIT_DISTANCE => Some(intended),
            (_, [zone]) if name.label_count() == 1 => match name.labels().next()? {
                b"@" => Some(zone.apex.clone()),
                label => zone.apex.child(label).ok(),
            },
            _ => None,
        }
    }
}

impl DomainInfo {
    /// Describes the edit that moves `name` from `holder` to `namespace`; `None` if the holder would lose other names.
    fn assignment(&self, name: &OwnerName, namespace: &str, holder: &str) -> Option<String> {
        let entry = rule_entry(namespace, &[name.to_string()]);
        let Some(rules) = &self.rules.namespace_rules else {
            let rest = rule_entry(NamespaceRule::ANY, &[self.apex.to_string(), format!("*.{}", self.apex)]);
            return Some(format!("set `namespaceRules: [{entry}, {rest}]` in Domain {}", self.name));
        };
        let mut edit = format!("add `{entry}` to the namespaceRules of Domain {}", self.name);
        for pattern in own_patterns(rules, holder).filter(|pattern| NamespaceRule::matches(pattern, holder, name)) {
            if pattern.starts_with("*.") || pattern.contains(NamespaceRule::PLACEHOLDER) {
                return None;
            }
            edit = format!("{edit}, and remove `{pattern}` from the entry for {holder}");
        }
        Some(edit)
    }
}

/// Renders an entry of `namespaceRules`. Everything is quoted, because YAML reads `*`, `no` and `1` as other types.
pub(super) fn rule_entry(namespace: &str, names: &[String]) -> String {
    format!(r#"{{namespace: "{namespace}", names: ["{}"]}}"#, names.join(r#"", ""#))
}
