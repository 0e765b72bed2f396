//! Reports the name servers of Domains that resolvers cannot reach for lack of an address, and the zones that have only one.

use std::net::IpAddr;

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::{
    ObjectKey, ResourceKind,
    check::{Finding, FindingCode, Severity},
};

use super::{Inspector, findings::origin_of};
use crate::layer::ZoneInfo;

/// A name server without an address.
#[derive(Debug)]
pub struct UnaddressedServer {
    /// The zone that it serves.
    pub apex: OwnerName,
    /// Its name.
    pub name: OwnerName,
    /// Whether clients use it, and `serve.advertise` would give it an address.
    pub needs_advertise: bool,
    /// The finding that reports it.
    pub finding: Finding,
}

impl Inspector<'_> {
    /// Returns the name servers of Domains that have no address.
    pub fn unaddressed_servers(&self) -> Vec<UnaddressedServer> {
        let mut servers = Vec::new();
        for zone in &self.layer.zones().list {
            servers.extend(zone.name_servers.iter().filter_map(|server| self.unaddressed_server(zone, &server.name)));
        }
        servers
    }

    /// Returns the zones of Domains that neither a provider nor another name server has, as far as the settings show.
    pub fn zones_served_only_here(&self) -> Vec<OwnerName> {
        let zones = self.layer.zones().list.iter();
        zones.filter(|zone| self.is_served_only_here(zone)).map(|zone| zone.apex.clone()).collect()
    }

    fn is_served_only_here(&self, zone: &ZoneInfo) -> bool {
        let [server] = &zone.name_servers[..] else { return false };
        if zone.domains.is_empty() || self.facts.published_zones().is_published(&zone.apex) {
            return false;
        }
        let advertised = &self.facts.options().advertise;
        let addresses = if zone.is_advertised(&server.name) { advertised } else { &server.addresses };
        let is_own = if advertised.is_empty() {
            // Two addresses of one family may be two installations.
            addresses.iter().filter(|one| one.is_ipv4()).count() <= 1
                && addresses.iter().copied().filter(IpAddr::is_ipv6).count() <= 1
        } else {
            addresses.iter().all(|address| advertised.contains(address))
        };
        is_own && !addresses.is_empty()
    }

    pub(super) fn name_server_findings(&self) -> Vec<Finding> {
        self.unaddressed_servers().into_iter().map(|server| server.finding).collect()
    }

    fn unaddressed_server(&self, zone: &ZoneInfo, name: &OwnerName) -> Option<UnaddressedServer> {
        let zones = self.layer.zones();
        let domain = zone.domains.first()?;
        let holder = zones.zone_of(name)?;
        let has_address = self.layer.compose(holder, name).is_some_and(|entry| {
            entry.rrsets.iter().any(|rrset| matches!(rrset.record_type, RecordType::A | RecordType::AAAA))
        });
        if has_address {
            return None;
        }
        let is_unused = zones.has_unused_servers(zone, |apex| self.facts.published_zones().is_queried(apex));
        let help = if is_unused {
            "a published zone needs none; set serve.advertise only if you delegate it to mcdns".to_owned()
        } else if name.is_at_or_below(&zone.apex) {
            "write the server's IP address in the Domain's nameServer, or set serve.advertise".to_owned()
        } else {
            // `serve.advertise` applies only to name servers inside the zone that they serve.
            format!(
                "give it an address in {}, or write its IP address in the Domain's nameServer",
                zones.list[holder].apex
            )
        };
        let key = ObjectKey::host(ResourceKind::Domain, &self.facts.options().system_namespace, &domain.name);
        let message = format!("the name server {name} of {} has no address", zone.apex);
        let finding = Finding::new(FindingCode::ZoneTarget, message)
            .with_severity(if is_unused { Severity::Info } else { Severity::Warning })
            .at_origin(origin_of(self.layer.model().domains.get(&key.namespaced_name())))
            .with_subject(key)
            .with_dns_name(name)
            .field("nameServer")
            .help(help);
        let needs_advertise = !is_unused && zone.is_advertised(name) && self.facts.options().advertise.is_empty();
        Some(UnaddressedServer { apex: zone.apex.clone(), name: name.clone(), needs_advertise, finding })
    }
}
