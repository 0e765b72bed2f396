//! The name servers of all sites. The first site keeps `ns1`, so that linking changes no record that exists.

use std::collections::BTreeMap;

use mcdns_engine::{Engine, SiteServers};
use mcdns_model::site::{SiteName, SiteRole, facts::NameServers};

use crate::Roster;

/// Returns what this site states about its name server.
pub fn name_servers(roster: &Roster, engine: &Engine) -> NameServers {
    NameServers { addresses: engine.options().advertise.clone(), has_joined: roster.options().join }
}

pub(super) fn of_all_sites(roster: &Roster, engine: &Engine) -> SiteServers {
    let own = name_servers(roster, engine);
    let peers = roster.peers().iter().filter(|(_, peer)| peer.link.role == SiteRole::Server);
    let peers = peers.filter_map(|(site, peer)| Some((site, &peer.report.as_ref()?.site.as_ref()?.name_servers)));
    let mut all: BTreeMap<&SiteName, &NameServers> = peers.chain([(roster.name(), &own)]).collect();
    all.retain(|_, servers| !servers.addresses.is_empty());
    // The delegation may name `ns1` even after the first site is unlinked, so another site then takes that name too.
    let first = all.iter().min_by_key(|(site, servers)| (servers.has_joined, roster.coordinator() != Some(**site)));
    let Some((first, of_first)) = first else { return SiteServers::default() };
    let joined = all.iter().filter(|(site, servers)| servers.has_joined || *site != first);
    SiteServers {
        first: (*first != roster.name()).then(|| of_first.addresses.clone()),
        joined: joined.map(|(site, servers)| (SiteName::clone(site), servers.addresses.clone())).collect(),
    }
}
