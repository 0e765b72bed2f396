//! Suggests zones for `mcdns try` when `--zone` is missing. A *host* here is a host name of an Ingress or a route.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use mcdns_dns::OwnerName;
use mcdns_engine::{Engine, Options};
use mcdns_model::collections::{CollectBTree as _, StableSort as _};
use mcdns_runtime::{Change, SourceEvent};
use mcdns_sources::Contexts;

use super::context_flags;
use crate::{
    commands::Outcome,
    output::{Output, plural},
    settings::Settings,
};

/// Prints the zones of the hosts in `first`, the objects that were read at start-up, and the command that serves the
/// largest.
pub(super) fn print(first: SourceEvent, contexts: &Contexts, settings: &Settings, output: Output) -> Result<Outcome> {
    let mut engine = Engine::new(settings.engine_setup(Options::default()));
    for change in first.changes {
        if let Change::Objects(observations, _) = change {
            engine.step(&observations, None);
        }
    }
    let zones = group(hosts(&engine));
    if zones.is_empty() {
        output.say("no Ingress or route has a host");
    } else {
        let rows: Vec<_> = zones.iter().map(|(zone, hosts)| vec![zone.to_string(), hosts.to_string()]).collect();
        output.print(&output.table(&["ZONE", "HOSTS"], &rows))?;
    }
    let services = engine.inspect().record_ids().filter(|record| record.host().is_none()).count();
    let zone = zones.first().map_or_else(|| "example.com".to_owned(), |(zone, _)| zone.to_string());
    output.say(&format!("found {}; they get names in any zone", plural(services, "LoadBalancer Service")));
    output.say(&format!("to serve a zone: mcdns try {} --zone {zone}", context_flags(contexts)));
    Ok(Outcome::Fine)
}

/// Returns the valid hosts of all objects.
pub(super) fn hosts(engine: &Engine) -> BTreeSet<OwnerName> {
    engine.inspect().record_ids().filter_map(|record| OwnerName::parse_host(record.host()?, true).ok()).collect_btree()
}

/// Returns the zones with their numbers of hosts, the largest first. Hosts with the same last two labels are in one
/// zone: the longest name that is above all of them.
pub(super) fn group(hosts: BTreeSet<OwnerName>) -> Vec<(OwnerName, usize)> {
    let mut groups: BTreeMap<OwnerName, Vec<OwnerName>> = BTreeMap::new();
    for host in hosts {
        let second_level = ancestors(&host).find(|name| name.label_count() == 2);
        if let Some(name) = second_level.filter(|name| !name.is_wildcard()) {
            groups.entry(name).or_default().push(host);
        }
    }
    let mut zones = Vec::new();
    for (second_level, hosts) in groups {
        let is_above_all = |name: &OwnerName| hosts.iter().all(|host| ancestors(host).any(|one| one == *name));
        let parents = hosts.iter().take(1).flat_map(|host| ancestors(host).skip(1));
        let zone = parents.take_while(|name| name.label_count() > 2).find(is_above_all);
        zones.push((zone.unwrap_or(second_level), hosts.len()));
    }
    zones.stable_sort_by_key(|(_, hosts)| std::cmp::Reverse(*hosts));
    zones
}

/// Returns a name, and then each name above it.
fn ancestors(name: &OwnerName) -> impl Iterator<Item = OwnerName> + use<> {
    std::iter::successors(Some(name.clone()), OwnerName::parent)
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use super::*;

    #[rstest]
    #[case("www.example.com example.com a.b.example.com", "example.com=3")]
    #[case("www.example.co.uk *.shop.example.co.uk localhost www.example.org", "example.co.uk=2 example.org=1")]
    #[case("a.apps.example.com b.apps.example.com", "apps.example.com=2")]
    fn hosts_are_grouped_under_their_longest_common_parent(#[case] hosts: &str, #[case] expected: &str) {
        let hosts = hosts.split(' ').map(|host| OwnerName::parse_host(host, true).unwrap());
        let zones: Vec<_> = group(hosts.collect()).iter().map(|(zone, hosts)| format!("{zone}={hosts}")).collect();
        assert_eq!(zones.join(" "), expected);
    }
}
