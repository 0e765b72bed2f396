//! Decides whether this site has lost entries that other servers keep in effect.
//!
//! A rebuilt site does not know which objects it had, so only the other servers hold their deletion. If it published
//! what it knows, it would delete the held names at the providers.

use std::collections::BTreeSet;

use mcdns_model::{
    ObjectKey, Scope,
    report::SiteReport,
    site::{
        self, SiteName, SiteRole, StatementKey,
        facts::{Key, Statement},
    },
};

use super::entries::{find_entry, first_key};
use crate::Roster;

/// Returns a server that holds entries which this site has forgotten, or that may be about to. `released` has the
/// checksums of the holds that have ended.
pub(super) fn holding_server<'a>(roster: &'a Roster, released: &BTreeSet<String>) -> Option<&'a SiteName> {
    if !roster.is_server() {
        return None;
    }
    let is_lost = |(key, statement): (&ObjectKey, &site::Statement)| match statement {
        site::Statement::Fact(Statement::Held { checksum, seen, .. }) => {
            !released.contains(checksum) && !roster.own_report().is_some_and(|own| remembers(own, key, *seen))
        }
        _ => false,
    };
    let mut reports = roster.servers().filter_map(|(name, peer)| Some((name, peer.report.as_ref()?)));
    let holding = reports.find(|(_, report)| held_entries(report, roster.name()).any(is_lost));
    holding.map(|(name, _)| name).or_else(|| undecided_server(roster))
}

/// Whether a report has an entry, or has itself removed it after the version `seen`.
fn remembers(report: &SiteReport, key: &ObjectKey, seen: Option<u64>) -> bool {
    find_entry(report, key).is_some() || seen.is_some_and(|seen| report.losses.descends_from(seen))
}

/// Returns a server that was linked before this site, unless one of those has read this site's report. The version in
/// which a server first lists the new link also has its holds.
fn undecided_server(roster: &Roster) -> Option<&SiteName> {
    let own_epoch = roster.own_link()?.epoch;
    let earlier = || roster.servers().filter(|(_, peer)| peer.link.epoch < own_epoch);
    let mut read_links = earlier().filter_map(|(_, peer)| peer.header()).flat_map(|header| &header.newest_links);
    if read_links.any(|(_, role, epoch)| *role == SiteRole::Server && *epoch >= own_epoch) {
        return None;
    }
    earlier().map(|(name, _)| name).next()
}

/// Returns the statements of a report about the held entries of `site`.
fn held_entries<'a>(
    report: &'a SiteReport,
    site: &'a SiteName,
) -> impl Iterator<Item = (&'a ObjectKey, &'a site::Statement)> {
    let first = StatementKey::Fact(Key::Held(site.clone(), first_key(Scope::Host)));
    report.statements.iter().flat_map(move |shard| {
        shard.range(first.clone()..).map_while(move |(key, statement)| match key {
            StatementKey::Fact(Key::Held(of, key)) if of == site => Some((key, &**statement)),
            _ => None,
        })
    })
}
