//! Decides when one site's current data of a Nacos group replaces another site's stale data.
//!
//! That is safe only if both read the same Nacos cluster. Nacos has no cluster ID, and an address such as `nacos:8848`
//! may mean a different server at each site. A *registry* here is one Nacos group that a site reads. Two registries are
//! the same only if their settings have the same `id`.

use mcdns_model::{
    check::{Finding, Reason, Severity, shorten},
    collections::SortedMap,
    site::{SiteName, facts::Registry},
};

use crate::Roster;

/// Returns each site's stale registries for which some server has current data.
pub(super) fn displaced(roster: &Roster, is_current: impl Fn(&SiteName) -> bool) -> SortedMap<SiteName, Vec<Registry>> {
    let current: Vec<_> =
        server_registries(roster).filter(|(site, _)| is_current(site)).map(|(_, registry)| registry).collect();
    let mut displaced: SortedMap<SiteName, Vec<Registry>> = SortedMap::new();
    for (site, registry) in all_registries(roster) {
        if !is_current(site) && registry.id.is_some() && current.contains(&registry) {
            displaced.entry(site.clone()).or_default().push(registry.clone());
        }
    }
    displaced
}

/// Returns a warning for each registry without an `id` if another site reads a group of the same name.
pub(super) fn findings(roster: &Roster) -> impl Iterator<Item = Finding> {
    let mut groups: SortedMap<_, SortedMap<&SiteName, bool>> = SortedMap::new();
    groups.extend(
        server_registries(roster).map(|(_, registry)| ((&registry.namespace, &registry.prefix), SortedMap::new())),
    );
    for (site, registry) in all_registries(roster) {
        if let Some(sites) = groups.get_mut(&(&registry.namespace, &registry.prefix)) {
            sites.insert(site, registry.id.is_some());
        }
    }
    groups.into_iter().filter(|(_, sites)| sites.len() > 1).flat_map(|((_, prefix), sites)| {
        sites.into_iter().filter(|(_, has_id)| !has_id).map(move |(site, _)| {
            let message = format!(
                "another site also reads Nacos group {}; without an id, this site's instances stay while it is silent",
                shorten(prefix.trim_end_matches('/'))
            );
            let help = "set sources.nacos[].id: equal at sites that read one Nacos cluster, and otherwise different";
            let finding = Finding::new(Reason::NacosIdMissing, message).with_severity(Severity::Warning);
            finding.about(format!("Site {site}")).help(help)
        })
    })
}

fn all_registries(roster: &Roster) -> impl Iterator<Item = (&SiteName, &Registry)> {
    // Prefer this site's report to the settings: a command or a host-only server does not run with the settings of its
    // site.
    let own = roster.own_header().map_or(&roster.options().registries, |header| &header.registries);
    let peers = roster.peers().iter().filter_map(|(site, peer)| Some((site, &peer.header()?.registries)));
    peers.chain([(roster.name(), own)]).flat_map(|(site, all)| all.iter().map(move |registry| (site, registry)))
}

fn server_registries(roster: &Roster) -> impl Iterator<Item = (&SiteName, &Registry)> {
    let servers: Vec<_> = roster.servers().map(|(site, _)| site).chain([roster.name()]).collect();
    all_registries(roster).filter(move |(site, _)| servers.contains(site))
}
