//! The admission check: which namespaces may claim names in which zones.
//!
//! Every name that a tenant's object asks for passes [`Zones::admit`], whatever the kind of the object.

use std::{collections::BTreeSet, sync::Arc};

use super::{DomainInfo, Zones};
use crate::dns::OwnerName;

/// The `allowedNamespaces` that apply to a zone.
#[derive(Debug)]
pub(super) struct Restriction {
    /// The apex of the Domains that they come from.
    apex: OwnerName,
    namespaces: BTreeSet<Arc<str>>,
}

impl Restriction {
    /// The namespaces that all Domains of one apex allow; `None` if none of them has a list.
    fn of(domains: &[DomainInfo]) -> Option<Self> {
        let lists = domains.iter().filter_map(|domain| domain.allowed_namespaces.as_ref());
        let namespaces = lists.map(|list| list.iter().cloned().collect()).reduce(|all, list| &all & &list)?;
        Some(Self { apex: domains.first()?.apex.clone(), namespaces })
    }
}

impl Zones {
    /// Checks that objects in `namespace` may claim `name`. The error is the apex of the Domain that forbids it.
    pub(crate) fn admit(&self, namespace: &str, name: &OwnerName) -> Result<(), &OwnerName> {
        match self.zone_of(name).and_then(|zone| self.list[zone].restriction.as_deref()) {
            Some(restriction) if !restriction.namespaces.contains(namespace) => Err(&restriction.apex),
            _ => Ok(()),
        }
    }

    /// Gives each zone the restriction of its Domains. A zone without a Domain has that of the zone above it.
    pub(super) fn restrict(&mut self) {
        // Parents sort before their children.
        for index in 0..self.list.len() {
            let zone = &self.list[index];
            let inherited = || self.list[self.zone_of(&zone.apex.parent()?)?].restriction.clone();
            self.list[index].restriction =
                if zone.domains.is_empty() { inherited() } else { Restriction::of(&zone.domains).map(Arc::new) };
        }
    }
}
