//! Findings about where a name lies, which are the same for every kind of object.

use mcdns_dns::OwnerName;
use mcdns_model::check::{Diagnostic, FindingCode, Reason, Severity, mistakes, nearest};

use super::Zones;

/// With more zones or Domains than this, findings suggest no correction, because each search takes linear time.
const SEARCH_LIMIT: usize = 100;

/// The maximum edit distance between a mistyped apex and the zone that is suggested for it.
const MAX_EDIT_DISTANCE: usize = 2;

impl Zones {
    /// A warning if queries for `name` will not be answered here, or if it is probably not the intended name.
    pub(crate) fn advice(&self, name: &OwnerName) -> Option<Diagnostic> {
        let Some(zone) = self.zone_of(name).map(|index| &self.list[index]) else {
            let message = format!("{name} is not in any zone of this server, so queries for it are refused");
            let help = match self.intended_name(name) {
                Some(intended) => format!("did you mean {intended}?"),
                None => "create a Domain for its zone, unless external-dns publishes the name".to_owned(),
            };
            return Some(Diagnostic::new(Reason::NameOutsideZones, message).help(help));
        };
        if let Some(cut) = zone.delegation_above(name) {
            let message = format!("{name} is below the delegation of {cut}: published, but not answered here");
            return Some(Diagnostic::new(FindingCode::ZoneOccluded, message));
        }
        Some(mistakes::repeated_zone(name, &zone.apex)?.diagnostic(Reason::RepeatedZone, Severity::Warning))
    }

    /// The Domain that an unknown `domainRef` probably means: one with that apex, or with a similar name.
    pub(crate) fn intended_domain(&self, domain_ref: &str) -> Option<&str> {
        let of_apex = domain_ref.parse().ok().and_then(|apex| self.by_apex(&apex)?.domains.first());
        let names = self.domains.keys().map(|name| &**name).filter(|_| self.domains.len() <= SEARCH_LIMIT);
        of_apex.map(|domain| &*domain.name).or_else(|| nearest(domain_ref, names.take(SEARCH_LIMIT)))
    }

    /// The name in a zone that `name` probably means: its apex is mistyped, or missing.
    fn intended_name(&self, name: &OwnerName) -> Option<OwnerName> {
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
