//! Assigns name server names to the server sites.
//!
//! Every server site is a name server of all zones. The first site keeps `ns1`, so that linking changes no existing
//! record. Each other site gets `ns-SITE`.

use mcdns_engine::{Engine, SiteServers};
use mcdns_model::{
    collections::SortedMap,
    site::{SiteName, facts::NameServers},
};

use crate::Roster;

/// Returns this site's name server addresses for the header of its report.
pub fn own_name_servers(roster: &Roster, engine: &Engine) -> NameServers {
    // Site objects that older releases created do not set `is_first`. The first server is then the one without
    // `site.join`.
    let has_joined = !roster.own_link().is_some_and(|link| link.is_first)
        && (roster.options().join || roster.servers().any(|(_, peer)| peer.link.is_first));
    NameServers { addresses: engine.facts().options().advertise.clone(), has_joined }
}

pub(super) fn of_all_sites(roster: &Roster, engine: &Engine) -> SiteServers {
    // Prefer this site's report to the settings: a command or a host-only server does not run with the settings of its
    // site.
    let own =
        roster.own_header().map_or_else(|| own_name_servers(roster, engine), |header| header.name_servers.clone());
    let keeps_setting = !own.has_joined && !engine.facts().options().advertise.is_empty();
    let peers = roster.servers().filter_map(|(site, peer)| Some((site, &peer.header()?.name_servers)));
    let mut all: SortedMap<&SiteName, &NameServers> = peers.chain([(roster.name(), &own)]).collect();
    all.retain(|_, servers| !servers.addresses.is_empty());
    // The delegation may name `ns1` even after the first site is unlinked, so another site then takes that name too.
    let first = all.iter().min_by_key(|(site, servers)| (servers.has_joined, roster.coordinator() != Some(**site)));
    let Some((first, of_first)) = first else { return SiteServers::default() };
    let joined = all.iter().filter(|(site, servers)| servers.has_joined || *site != first);
    SiteServers {
        first: (*first != roster.name() || !keeps_setting).then(|| of_first.addresses.clone()),
        joined: joined.map(|(site, servers)| (SiteName::clone(site), servers.addresses.clone())).collect(),
    }
}

#[cfg(test)]
mod tests {
    use std::{net::IpAddr, sync::Arc};

    use mcdns_engine::Setup;
    use mcdns_model::{
        report::SiteReport,
        site::{Link, SiteHeader},
    };

    use super::*;

    #[test]
    fn site_join_decides_who_is_ns1_only_if_no_site_is_marked() {
        for (first, expected) in [("ohio", [false, false]), ("tokyo", [true, true]), ("", [false, true])] {
            let has_joined = |join| {
                let mut roster = Roster::default();
                (roster.options.name, roster.options.join) = ("ohio".into(), join);
                let link = |site| Link { is_first: site == first, ..Link::default() };
                roster.set_links(["ohio", "tokyo"].map(|site| (SiteName::from(site), link(site))).into());
                own_name_servers(&roster, &Engine::new(Setup::default())).has_joined
            };
            assert_eq!([false, true].map(has_joined), expected, "{first}");
        }
    }

    #[test]
    fn a_host_only_server_has_the_name_servers_of_its_site_whichever_is_the_coordinator() {
        let addresses = |site| vec![IpAddr::from([192, 0, 2, 1 + u8::from(site == "tokyo")])];
        let report = |site| {
            let name_servers = NameServers { addresses: addresses(site), has_joined: site == "tokyo" };
            let site = Some(SiteHeader { name_servers, ..SiteHeader::default() });
            Some(Arc::new(SiteReport { site, ..SiteReport::default() }))
        };
        for [own, other] in [["ohio", "tokyo"], ["tokyo", "ohio"]] {
            for coordinator in [own, other] {
                let mut roster = Roster::default();
                (roster.options.name, roster.own_report) = (own.into(), report(own));
                let link = |site| Link { coordinator_term: u64::from(site == coordinator), ..Link::default() };
                roster.set_links([own, other].map(|site| (SiteName::from(site), link(site))).into());
                roster.peers.get_mut(other).unwrap().report = report(other);
                let servers = of_all_sites(&roster, &Engine::new(Setup::default()));
                assert_eq!(servers.first, Some(addresses("ohio")));
                assert_eq!(servers.joined.into_iter().collect::<Vec<_>>(), [("tokyo".into(), addresses("tokyo"))]);
            }
        }
    }
}
