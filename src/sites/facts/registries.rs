//! Lets a stale reading of a Nacos group give way to a current one of the same group.
//!
//! Nacos has no identity, and an address such as `nacos:8848` may mean another server at each site. So only an equal `id`
//! in the settings makes two registries one.

use std::collections::BTreeMap;

use mcdns_model::{
    check::{Diagnostic, Reason, Severity, shorten},
    site::{SiteName, facts::Registry},
};

use crate::Roster;

/// Returns the stale registries of each site of which a server has a current reading.
pub(super) fn displaced(roster: &Roster, is_current: impl Fn(&SiteName) -> bool) -> BTreeMap<SiteName, Vec<Registry>> {
    let current: Vec<_> = of_servers(roster).filter(|(site, _)| is_current(site)).map(|(_, one)| one).collect();
    let mut displaced: BTreeMap<SiteName, Vec<Registry>> = BTreeMap::new();
    for (site, registry) in all(roster) {
        if !is_current(site) && registry.id.is_some() && current.contains(&registry) {
            displaced.entry(site.clone()).or_default().push(registry.clone());
        }
    }
    displaced
}

/// Returns a warning for each registry that has no `id`, and that may be one with that of another site.
pub(super) fn findings(roster: &Roster) -> impl Iterator<Item = Diagnostic> {
    let mut groups: BTreeMap<_, BTreeMap<&SiteName, bool>> = BTreeMap::new();
    groups.extend(of_servers(roster).map(|(_, one)| ((&one.namespace, &one.prefix), BTreeMap::new())));
    for (site, one) in all(roster) {
        if let Some(sites) = groups.get_mut(&(&one.namespace, &one.prefix)) {
            sites.insert(site, one.id.is_some());
        }
    }
    groups.into_iter().filter(|(_, sites)| sites.len() > 1).flat_map(|((_, prefix), sites)| {
        sites.into_iter().filter(|(_, has_id)| !has_id).map(move |(site, _)| {
            let message = format!(
                "another site also reads Nacos group {}; without an id, this site's instances stay while it is silent",
                shorten(prefix.trim_end_matches('/'))
            );
            let help = "set sources.nacos[].id: equal at sites that read one Nacos cluster, and otherwise different";
            let finding = Diagnostic::new(Reason::NacosIdMissing, message).with_severity(Severity::Warning);
            finding.about(format!("Site {site}")).help(help)
        })
    })
}

fn all(roster: &Roster) -> impl Iterator<Item = (&SiteName, &Registry)> {
    // Commands and host-only servers have other settings than their site.
    let own = roster.own_header().map_or(&roster.options().registries, |header| &header.registries);
    let peers = roster.peers().iter().filter_map(|(site, peer)| Some((site, &peer.header()?.registries)));
    peers.chain([(roster.name(), own)]).flat_map(|(site, all)| all.iter().map(move |one| (site, one)))
}

fn of_servers(roster: &Roster) -> impl Iterator<Item = (&SiteName, &Registry)> {
    let servers: Vec<_> = roster.servers().map(|(site, _)| site).chain([roster.name()]).collect();
    all(roster).filter(move |(site, _)| servers.contains(site))
}
