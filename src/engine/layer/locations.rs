//! Reports the locations whose clients cannot move to another record set at Route 53.
//!
//! A *location* is what geolocation or IP-based routing declares: a continent, a country, or all other clients.

use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{Finding, Reason, Severity, shorten},
    discovery::SetClients,
    traffic::SetOutcome,
};

use super::{Context, compute::ComputedRecord};
use crate::traffic::Evaluation;

/// A location for which no healthy record set answers at Route 53, while others are served.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UnservedLocation {
    /// Such as `the continent EU`.
    pub(crate) location: String,
    /// What is wrong with the sets that declare it.
    why: String,
    help: &'static str,
}

impl UnservedLocation {
    pub(crate) fn finding(&self, name: &OwnerName) -> Finding {
        let Self { location, why, help } = self;
        let message = format!("at Route 53, no healthy record set of {name} answers the clients in {location}: {why}");
        let finding = Finding::new(Reason::LocationWithoutFallback, message).with_severity(Severity::Error);
        finding.with_dns_name(name).help(format!("repair or uncordon it, or {help}"))
    }
}

impl Context<'_> {
    /// Whether a publisher writes the host name of a record to Route 53.
    pub(crate) fn goes_to_route53(&self, computed: &ComputedRecord) -> bool {
        let zone = computed.claims.first().and_then(|claim| self.zones.zone_of(&claim.name));
        zone.is_some_and(|zone| self.facts.is_at_route53(&self.zones.list[zone].apex, self.model.view))
    }

    /// Whether the clients of a record query a provider.
    pub(crate) fn goes_to_provider(&self, computed: &ComputedRecord) -> bool {
        let zone = computed.claims.first().and_then(|claim| self.zones.zone_of(&claim.name));
        self.goes_to_route53(computed)
            || zone.is_some_and(|zone| self.facts.is_provider_zone(&self.zones.list[zone].apex))
    }

    /// Returns the locations that make a record partly down.
    pub(super) fn unserved_locations(&self, computed: &ComputedRecord) -> Vec<UnservedLocation> {
        let traffic = &computed.traffic;
        if !traffic.published.sets.contains(&SetOutcome::Serving) || !self.goes_to_route53(computed) {
            return Vec::new();
        }
        let unserved = traffic.declared_locations().into_iter().filter(|location| !location.is_served());
        let all = unserved.map(|location| UnservedLocation {
            location: location.clients.to_string(),
            why: location.declaring.iter().map(|index| describe(traffic, *index)).collect::<Vec<_>>().join("; "),
            help: fallback_help(location.clients),
        });
        all.collect()
    }

    /// Warns of the record sets that stay at Route 53 although they are down or drained, unless an error says so.
    pub(super) fn stranded_findings(&self, computed: &ComputedRecord) -> Vec<Finding> {
        let traffic = &computed.traffic;
        let mut findings = Vec::new();
        for index in traffic.stranded.iter().copied() {
            let pool = &traffic.general.pools[index];
            let Some(set) = &pool.set else { continue };
            if !traffic.published.sets[index].is_healthy() && self.goes_to_route53(computed) {
                continue;
            }
            let message = format!(
                "the clients of the record set `{}` cannot leave {} at Route 53, because no other set includes their location",
                shorten(set.identifier.as_deref().unwrap_or_default()),
                pool.name
            );
            let finding = Finding::new(Reason::LocationWithoutFallback, message).with_severity(Severity::Warning);
            findings.push(finding.help(fallback_help(set.clients())));
        }
        findings
    }
}

fn describe(traffic: &Evaluation, index: usize) -> String {
    traffic.outcome(index).describe_about(&traffic.general.pools[index].label(), traffic.terms)
}

fn fallback_help(clients: SetClients<'_>) -> &'static str {
    match clients {
        SetClients::All => "give an object in another cluster the location \"*\" too",
        SetClients::Networks(_) => "give an object in another cluster the same location, or aws-cidr-location: \"*\"",
        _ => "give an object in another cluster the same location, or aws-geolocation-country-code: \"*\"",
    }
}
