//! The admission check: which namespaces may have (*claim*) which names, according to the Domains.
//!
//! Every name that an object in an application namespace asks for passes [`Zones::admit`], whatever the kind of the
//! object.
//!
//! The *service names* of a namespace are the global, region and availability-zone names of its Services, such as
//! `web.NAMESPACE.DOMAIN.svc.example.com`. A Domain has several *versions* while the deletion guard holds an edit of
//! it, and it is enough if one of them admits a name.

use std::sync::Arc;

use mcdns_dns::OwnerName;
use mcdns_model::{
    DomainRules, InvalidRule, NamespaceRule,
    check::{Finding, Reason, Severity},
};
use mcdns_zone::Levels;

use super::{DomainInfo, Zones, advice::rule_entry, rules};

/// Why a Domain does not let a namespace claim a name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Denial {
    /// The name of the Domain.
    pub(crate) domain: Arc<str>,
    /// The apex of the Domain.
    pub(crate) apex: OwnerName,
    rule: DeniedBy,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum DeniedBy {
    AllowedNamespaces,
    /// No entry of `namespaceRules` allows this name.
    NamespaceRules(OwnerName),
    Reservation,
}

/// The Domains that decide about the names of a zone.
#[derive(Debug, Default)]
pub(super) struct Admission {
    /// The Domains of the zone or, if it has none, of the nearest zone above it. All of them must admit a name.
    governing: Vec<DomainInfo>,
    /// The Domains at or above the zone's apex, whose service names can fall into the zone.
    enclosing: Vec<DomainInfo>,
}

impl Zones {
    /// Checks that objects in `namespace` may claim `name`.
    pub(crate) fn admit(&self, namespace: &str, name: &OwnerName) -> Result<(), Denial> {
        let Some(zone) = self.zone_of(name) else { return Ok(()) };
        let Admission { governing, enclosing } = &*self.list[zone].admission;
        self.admit_namespace(namespace, name)?;
        let reserves = |version: &DomainInfo| version.rules.reserve_service_names;
        let is_reserved = |domain: &&DomainInfo| {
            domain.versions().any(reserves)
                && domain.versions_for(namespace).all(reserves)
                && domain.reserves(name, namespace, &self.levels)
        };
        deny(enclosing.iter().find(is_reserved), DeniedBy::Reservation)?;
        let forbids = |domain: &&DomainInfo| {
            !domain.versions_for(namespace).any(|version| version.has_rule_for(namespace, name))
                && !self.is_own_service_name(namespace, name)
        };
        let Some(domain) = governing.iter().find(forbids) else { return Ok(()) };
        deny(Some(domain), DeniedBy::NamespaceRules(name.clone()))
    }

    /// Whether `name` is a service name of `namespace`, for which it needs no rule.
    pub(crate) fn is_own_service_name(&self, namespace: &str, name: &OwnerName) -> bool {
        let mut enclosing = self.zone_of(name).into_iter().flat_map(|zone| &self.list[zone].admission.enclosing);
        enclosing.any(|domain| domain.is_service_name_of(name, namespace, &self.levels))
    }

    /// Whether a Domain's `namespaceRules` assign `name` to `namespace`.
    pub(crate) fn is_assigned(&self, namespace: &str, name: &OwnerName) -> bool {
        let governing = self.zone_of(name).into_iter().flat_map(|zone| &self.list[zone].admission.governing);
        let mut entries = governing.flat_map(|domain| domain.rules.namespace_rules.iter().flatten());
        entries.any(|entry| *entry.namespace == *namespace && rules::assigns(entry, name))
    }

    /// Checks that objects in `namespace` may claim anything in the zone of `name`.
    pub(crate) fn admit_namespace(&self, namespace: &str, name: &OwnerName) -> Result<(), Denial> {
        let mut governing = self.zone_of(name).into_iter().flat_map(|zone| &self.list[zone].admission.governing);
        let forbids = |domain: &&DomainInfo| domain.versions_for(namespace).next().is_none();
        deny(governing.find(forbids), DeniedBy::AllowedNamespaces)
    }

    /// Whether one version of a Domain admits a name, whatever other Domains say.
    pub(crate) fn admits_alone(&self, domain: &DomainInfo, namespace: &str, name: &OwnerName) -> bool {
        domain.versions_for(namespace).next().is_some()
            && !(domain.rules.reserve_service_names && domain.reserves(name, namespace, &self.levels))
            && (domain.has_rule_for(namespace, name) || domain.is_service_name_of(name, namespace, &self.levels))
    }

    /// Gives each zone its [`Admission`].
    pub(super) fn assign_admission(&mut self) {
        // Parents sort before their children.
        for index in 0..self.list.len() {
            let zone = &self.list[index];
            let above = zone.apex.parent().and_then(|parent| self.zone_of(&parent));
            let above = above.map_or_default(|above| self.list[above].admission.clone());
            self.list[index].admission = if zone.domains.is_empty() {
                above
            } else {
                let enclosing = zone.domains.iter().chain(&above.enclosing).cloned().collect();
                Arc::new(Admission { governing: zone.domains.clone(), enclosing })
            };
        }
    }
}

fn deny(domain: Option<&DomainInfo>, rule: DeniedBy) -> Result<(), Denial> {
    domain.map_or(Ok(()), |domain| Err(Denial { domain: domain.name.clone(), apex: domain.apex.clone(), rule }))
}

impl DomainInfo {
    fn versions(&self) -> impl Iterator<Item = &Self> {
        [self].into_iter().chain(&self.alternatives)
    }

    /// Returns the versions whose `allowedNamespaces` include a namespace.
    fn versions_for(&self, namespace: &str) -> impl Iterator<Item = &Self> {
        self.versions().filter(move |one| one.allowed_namespaces.as_ref().is_none_or(|all| all.contains(namespace)))
    }

    /// Whether `namespaceRules` are absent, or allow a name.
    fn has_rule_for(&self, namespace: &str, name: &OwnerName) -> bool {
        self.rules.namespace_rules.as_ref().is_none_or(|all| rules::allow(all, namespace, name))
    }

    /// Whether `name` is, or as a wildcard covers, a service name that does not belong to `namespace`. This includes
    /// regions that no cluster is in yet.
    fn reserves(&self, name: &OwnerName, namespace: &str, levels: &Levels) -> bool {
        let labels = self.relative(name);
        let covers = |rest: &[&[u8]]| {
            // The wildcard's parent is the apex, a region or an availability zone, or one of those with the end of
            // `DOMAIN.svc` before it, as in `*.svc.eu.example.com`.
            let suffix: Vec<&[u8]> = self.service_labels().collect();
            (0..=suffix.len())
                .any(|skipped| rest.strip_prefix(&suffix[skipped..]).is_some_and(|rest| is_level(rest, levels)))
        };
        let is_of_another =
            |(before, _): (&[&[u8]], _)| before.last().is_none_or(|label| *label != namespace.as_bytes());
        name.is_wildcard() && labels.split_first().is_some_and(|(_, rest)| covers(rest))
            || self.split(&labels).any(is_of_another)
    }

    /// Whether `name` is below `NAMESPACE.DOMAIN.svc` at an existing level.
    fn is_service_name_of(&self, name: &OwnerName, namespace: &str, levels: &Levels) -> bool {
        let labels = self.relative(name);
        self.split(&labels).any(|(before, level)| {
            matches!(before, [_, .., last] if *last == namespace.as_bytes()) && is_level(level, levels)
        })
    }

    /// Splits labels at each `DOMAIN.svc` that at most two labels follow.
    fn split<'l, 'n>(&self, labels: &'l [&'n [u8]]) -> impl Iterator<Item = (&'l [&'n [u8]], &'l [&'n [u8]])> {
        let count = self.service_labels().count();
        (0..=2).filter_map(move |depth| {
            let (rest, level) = labels.split_at_checked(labels.len().checked_sub(depth)?)?;
            let (before, middle) = rest.split_at_checked(rest.len().checked_sub(count)?)?;
            middle.iter().copied().eq(self.service_labels()).then_some((before, level))
        })
    }

    /// `DOMAIN.svc`.
    fn service_labels(&self) -> impl Iterator<Item = &[u8]> {
        self.name.split('.').chain(["svc"]).map(str::as_bytes)
    }

    /// The labels of a name before the apex.
    fn relative<'n>(&self, name: &'n OwnerName) -> Vec<&'n [u8]> {
        name.labels().take(name.label_count().saturating_sub(self.apex.label_count())).collect()
    }

    /// Returns the findings about the Domain's `namespaceRules`.
    pub(super) fn rule_findings(&self) -> Vec<Finding> {
        let DomainRules { namespace_rules, invalid, is_previous, .. } = &*self.rules;
        let effect =
            if *is_previous { "the last valid rules stay in force" } else { "only the valid rules admit names" };
        let invalid = invalid.iter().map(|InvalidRule { field, message, help }| {
            let finding =
                Finding::new(Reason::InvalidDomainRules, format!("{message}; {effect}")).field(field.as_str());
            help.iter().fold(finding, Finding::help)
        });
        let is_outside = |pattern: &&String| {
            NamespaceRule::expand(pattern, "namespace").is_some_and(|(base, is_wildcard)| {
                !(base.is_at_or_below(&self.apex) || is_wildcard && self.apex.is_below(&base))
            })
        };
        let outside = namespace_rules.iter().flatten().flat_map(|rule| &rule.names).filter(is_outside).map(|pattern| {
            let message = format!("`{pattern}` is not in the zone {}, so it admits nothing", self.apex);
            let finding = Finding::new(Reason::RuleOutsideZone, message).field("namespaceRules");
            finding.help("write the whole name, with the apex").with_severity(Severity::Warning)
        });
        invalid.chain(outside).collect()
    }
}

/// Whether the labels between `svc` and the apex are nothing, a known region, or an availability zone and its region.
fn is_level(labels: &[&[u8]], levels: &Levels) -> bool {
    let zones_of = |region: &[u8]| levels.regions.get(str::from_utf8(region).ok()?);
    match labels {
        [] => true,
        [region] => zones_of(region).is_some(),
        [zone, region] => zones_of(region).is_some_and(|zones| zones.iter().any(|label| label.as_bytes() == *zone)),
        _ => false,
    }
}

impl Denial {
    /// Returns the clause that ends a message about this denial, and gives its reason.
    pub(crate) fn because(&self) -> &'static str {
        match self.rule {
            DeniedBy::AllowedNamespaces => "",
            DeniedBy::NamespaceRules(_) => ", which none of its namespaceRules allows",
            DeniedBy::Reservation => ", because it reserves service names for their own namespaces",
        }
    }

    /// Returns the help text that says how `namespace` can get the name.
    pub(crate) fn help(&self, namespace: &str) -> String {
        match &self.rule {
            DeniedBy::AllowedNamespaces => format!("add {namespace} to allowedNamespaces of the Domain"),
            DeniedBy::NamespaceRules(name) => format!(
                "add `{}` to the namespaceRules of Domain {}",
                rule_entry(namespace, &[name.to_string()]),
                self.domain
            ),
            DeniedBy::Reservation => {
                "choose a name that neither is nor covers a service name of another namespace (reserveServiceNames)"
                    .to_owned()
            }
        }
    }
}
