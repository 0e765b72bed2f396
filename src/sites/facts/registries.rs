//! Recognises a Nacos group that several sites read, so that a stale reading of it gives way to a current one.
//!
//! Nacos has no identity, and an address such as `nacos:8848` may mean another server at each site. Two sites read the
//! same group once they have reported the same instances of a service in it. Servers state that in their reports, until
//! the settings of either site change.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_model::{
    ObjectKey,
    report::Entry,
    site::{
        SiteName, SiteRole,
        facts::{Key, Registry},
    },
};

use crate::Roster;

/// The registry of a site, and the same at a server.
type Pair = Arc<[(SiteName, Registry); 2]>;

#[derive(Debug, Default)]
pub(super) struct Registries {
    pub(super) pairs: BTreeSet<Pair>,
}

impl Registries {
    /// Compares what the sites with a current reading have of one service. Returns the keys of the new statements.
    pub(super) fn compare(
        &mut self,
        roster: &Roster,
        key: &ObjectKey,
        entries: &[(&SiteName, Arc<Entry>)],
    ) -> Vec<Key> {
        let registry = |site: &SiteName| {
            Some((site.clone(), of_site(roster, site)?.iter().find(|registry| registry.contains(key))?.clone()))
        };
        let is_server =
            |site: &SiteName| roster.peers().get(site).is_none_or(|peer| peer.link.role == SiteRole::Server);
        let mut new = Vec::new();
        for (server, of_server) in entries.iter().filter(|(site, _)| is_server(site)) {
            for (site, entry) in entries.iter().filter(|(site, _)| site != server) {
                let Some(pair) = registry(site).zip(registry(server)).map(|pair| Pair::new(pair.into())) else {
                    continue;
                };
                if !self.pairs.contains(&pair) && have_same_instances(entry, of_server) {
                    self.pairs.insert(Arc::clone(&pair));
                    new.push(Key::Registries(pair));
                }
            }
        }
        new
    }

    /// Forgets the registries that their sites no longer read. Returns the keys of their statements.
    pub(super) fn prune(&mut self, roster: &Roster) -> Vec<Key> {
        let is_gone = |(site, one): &(SiteName, Registry)| of_site(roster, site).is_some_and(|all| !all.contains(one));
        self.pairs.extract_if(.., |pair| pair.iter().any(is_gone)).map(Key::Registries).collect()
    }

    /// Returns the stale registries of each site of which a server has a current reading.
    pub(super) fn displaced(&self, is_current: impl Fn(&SiteName) -> bool) -> BTreeMap<SiteName, Vec<Registry>> {
        let mut displaced: BTreeMap<SiteName, Vec<Registry>> = BTreeMap::new();
        for pair in &self.pairs {
            let [(site, registry), (server, _)] = &**pair;
            if !is_current(site) && is_current(server) {
                displaced.entry(site.clone()).or_default().push(registry.clone());
            }
        }
        displaced
    }
}

/// Returns the registries that a site reports; `None` while its report is missing.
pub(super) fn of_site<'a>(roster: &'a Roster, site: &SiteName) -> Option<&'a [Registry]> {
    match roster.peers().get(site) {
        Some(peer) => Some(&peer.header()?.registries),
        // Commands and host-only servers have other settings than their site.
        None if site == roster.name() => Some(&roster.own_report()?.site.as_ref()?.registries),
        None => Some(&[]),
    }
}

/// Pools are not compared, because they depend on the members of each site.
fn have_same_instances(one: &Entry, other: &Entry) -> bool {
    let (Entry::Exporter(one), Entry::Exporter(other)) = (one, other) else { return false };
    let [one, other] = [one, other].map(|exporter| {
        let exports = exporter.exports.iter().filter(|(_, export)| export.endpoints.is_none_or(|all| all.ready > 0));
        exports.flat_map(|(_, export)| &export.addresses).filter_map(|item| item.ip.as_ref()).collect::<BTreeSet<_>>()
    });
    !one.is_empty() && one == other
}
