//! The *client rules* of a TrafficPolicy give particular clients their own pools. This module finds the rule for an
//! address: by the longest network, then the country, then the continent.

use std::{collections::BTreeMap, net::IpAddr};

use ipnet::IpNet;
use mcdns_model::traffic::ClientRules;

use super::{Area, ClientMap, map::order, ranges::Ranges};

/// The indices of the rules that match a country and its continent, in that order. [`NO_RULE`] fills the end.
pub(super) type AreaRules = [u8; 2];

const NO_RULE: u8 = u8::MAX;
pub(super) const NO_RULES: AreaRules = [NO_RULE; 2];

/// Which rules match which clients. It does not depend on the pools, so names with the same rules share one table, and
/// a failover does not rebuild it.
#[derive(Debug)]
pub(crate) struct RuleTable {
    digest: u64,
    /// Indices into `network_rules`.
    networks: Ranges,
    /// The indices of the rules of a network and of those that enclose it, the longest network first.
    network_rules: Vec<Vec<u8>>,
    /// By the index of the area; empty if no rule needs the database.
    area_rules: Vec<AreaRules>,
}

impl RuleTable {
    pub(crate) fn new(rules: &ClientRules) -> Self {
        let needs_database = rules.iter().any(|rule| rule.clients.needs_database());
        let mut table = Self {
            digest: rules.matches_digest(),
            networks: Ranges::default(),
            network_rules: Vec::new(),
            area_rules: if needs_database { rules_by_area(rules) } else { Vec::new() },
        };
        // Networks with the same rules get the same number, so that neighbours among them merge.
        let mut numbers = BTreeMap::new();
        for (network, matching) in rules_by_network(rules) {
            let next = u32::try_from(numbers.len()).unwrap_or(u32::MAX);
            let number = numbers.entry(matching).or_insert_with_key(|matching| {
                table.network_rules.push(matching.clone());
                next
            });
            table.networks.push(network, *number);
        }
        if !table.networks.is_empty() {
            table.networks.finish();
        }
        table
    }

    /// Returns the most specific rule that matches a client and for whose index `applies` is true. Also returns the
    /// length of a prefix whose addresses all have that result.
    #[inline]
    pub(crate) fn find(&self, map: &ClientMap, client: IpAddr, applies: impl Fn(usize) -> bool) -> (Option<usize>, u8) {
        let first = |rules: &[u8]| {
            let rules = rules.iter().take_while(|rule| **rule != NO_RULE);
            rules.map(|rule| usize::from(*rule)).find(|rule| applies(*rule))
        };
        let (network, network_prefix) = self.networks.find(client);
        let by_network = network.and_then(|network| first(&self.network_rules[network]));
        if by_network.is_some() || self.area_rules.is_empty() {
            return (by_network, network_prefix);
        }
        let (area, area_prefix) = map.area_group(self.digest, client);
        (area.and_then(|area| first(&self.area_rules[area])), network_prefix.max(area_prefix))
    }
}

impl ClientMap {
    /// Returns the index of the most specific rule that matches a client and for which `applies` is true.
    pub fn rule_of(&self, rules: &ClientRules, client: IpAddr, applies: impl Fn(usize) -> bool) -> Option<usize> {
        RuleTable::new(rules).find(self, client.to_canonical(), applies).0
    }
}

/// Returns the rules of each area, by its index.
pub(super) fn rules_by_area(rules: &ClientRules) -> Vec<AreaRules> {
    let numbered = || rules.iter().map(|rule| &rule.clients).zip(0..NO_RULE);
    let of_area = |area: Area| {
        let by_country =
            area.country().and_then(|country| numbered().find(|(clients, _)| clients.countries.contains(&country)));
        let by_continent = numbered().find(|(clients, _)| clients.continents.contains(&area.continent()));
        match (by_country, by_continent) {
            (Some((_, first)), Some((_, second))) if first != second => [first, second],
            (Some((_, only)), _) | (None, Some((_, only))) => [only, NO_RULE],
            (None, None) => NO_RULES,
        }
    };
    Area::all().map(of_area).collect()
}

/// Returns the networks in order of address, each with its own rule and those of the networks that enclose it.
fn rules_by_network(rules: &ClientRules) -> Vec<(IpNet, Vec<u8>)> {
    let mut networks = Vec::new();
    for (rule, index) in rules.iter().zip(0..NO_RULE) {
        networks.extend(rule.clients.networks.iter().map(|network| (*network, vec![index])));
    }
    networks.sort_by_key(|(network, _)| order(*network));
    let mut enclosing: Vec<usize> = Vec::new();
    for position in 0..networks.len() {
        let (earlier, rest) = networks.split_at_mut(position);
        let (network, matching) = &mut rest[0];
        enclosing.retain(|outer| earlier[*outer].0.contains(&*network));
        if let Some(parent) = enclosing.last() {
            let own = matching[0];
            matching.extend(earlier[*parent].1.iter().filter(|rule| **rule != own));
        }
        enclosing.push(position);
    }
    networks
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, net::Ipv6Addr, sync::Arc};

    use mcdns_model::{geography::Country, traffic::ClientRule};
    use proptest::{collection::vec, prelude::*};

    use super::*;
    use crate::clients::{ClientOptions, GeoTableBuilder};

    const COUNTRIES: [&str; 5] = ["DE", "FR", "JP", "KR", "US"];
    const RULES: usize = 4;

    /// The tests use one of 256 equal parts of the address space, so that they can visit all clients.
    fn network(is_ipv6: bool, part: u8, length: u8) -> IpNet {
        let address =
            if is_ipv6 { Ipv6Addr::from(u128::from(part) << 120).into() } else { IpAddr::from([part, 0, 0, 0]) };
        IpNet::new(address, length).unwrap().trunc()
    }

    fn country(index: usize) -> Country {
        Country::from_code(COUNTRIES[index]).unwrap()
    }

    /// The indices after those of the countries stand for their continents.
    fn area(index: usize) -> Area {
        match index.checked_sub(COUNTRIES.len()) {
            Some(index) => Area::Continent(country(index).continent()),
            None => Area::Country(country(index)),
        }
    }

    /// Each value belongs to the first rule that draws it.
    fn rules(is_ipv6: bool, values: &[(usize, u8, u8, u8)]) -> ClientRules {
        let mut rules = vec![ClientRule::default(); RULES];
        let mut seen = BTreeSet::new();
        for &(rule, kind, part, length) in values {
            let clients = &mut rules[rule].clients;
            let place = country(usize::from(part) % COUNTRIES.len());
            let prefix = network(is_ipv6, part, length);
            _ = match kind {
                0 => seen.insert(format!("country {place:?}")) && clients.countries.insert(place),
                1 => seen.insert(format!("{:?}", place.continent())) && clients.continents.insert(place.continent()),
                _ => seen.insert(prefix.to_string()) && clients.networks.insert(prefix),
            };
        }
        rules.into()
    }

    /// Follows the manual word by word.
    fn expected(rules: &ClientRules, applies: &[bool], client: IpAddr, area: Option<Area>) -> Option<usize> {
        let country = area.and_then(Area::country);
        let mut matches = Vec::new();
        for (index, rule) in rules.iter().enumerate().filter(|(index, _)| applies[*index]) {
            let networks = rule.clients.networks.iter().filter(|network| network.contains(&client));
            matches.extend(networks.map(|network| (2 + network.prefix_len(), index)));
            matches.extend(country.filter(|one| rule.clients.countries.contains(one)).map(|_| (1, index)));
            matches.extend(area.filter(|one| rule.clients.continents.contains(&one.continent())).map(|_| (0, index)));
        }
        matches.into_iter().max().map(|(_, index)| index)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

        #[test]
        fn all_clients_within_a_scope_get_the_most_specific_rule(
            is_ipv6: bool,
            is_merged: bool,
            values in vec((0..RULES, 0..4_u8, any::<u8>(), 0..=8_u8), 0..12),
            applies in vec(prop::bool::weighted(0.8), RULES),
            database in vec(prop::option::of(0..2 * COUNTRIES.len()), 32),
        ) {
            let mut geoip = GeoTableBuilder::default();
            for (place, block) in database.iter().zip(0..) {
                if let Some(place) = place {
                    geoip.push_area(network(is_ipv6, block * 8, 5), area(*place));
                }
            }
            let rules = rules(is_ipv6, &values);
            let map = ClientMap::new(&ClientOptions::default(), &BTreeMap::new(), Some(Arc::new(geoip.finish())));
            let map = if is_merged { map.with_rules([&rules]) } else { map };
            let table = RuleTable::new(&rules);

            let clients: Vec<_> = (0..=u8::MAX).map(|part| network(is_ipv6, part, 8).addr()).collect();
            let results: Vec<_> = clients.iter().map(|client| table.find(&map, *client, |rule| applies[rule])).collect();
            for (part, (client, (rule, prefix))) in clients.iter().zip(&results).enumerate() {
                prop_assert_eq!(*rule, expected(&rules, &applies, *client, database[part / 8].map(area)));
                prop_assert!((1..=8).contains(prefix));
                let size = 1_usize << (8 - prefix);
                prop_assert!(results[part / size * size..][..size].iter().all(|(other, _)| other == rule));
            }
        }
    }

    #[test]
    fn neighbours_with_the_same_rule_share_a_scope() {
        let mut geoip = GeoTableBuilder::default();
        for (block, place) in [(0, 0), (1, 1), (2, 2), (3, 4)] {
            geoip.push_area(network(false, block, 8), area(place));
        }
        let europe = rules(false, &[(0, 0, 0, 0), (0, 0, 1, 0), (1, 2, 64, 3), (1, 2, 96, 3)]);
        let map = ClientMap::new(&ClientOptions::default(), &BTreeMap::new(), Some(Arc::new(geoip.finish())));
        let map = map.with_rules([&europe]);
        let find = |part| RuleTable::new(&europe).find(&map, network(false, part, 8).addr(), |_| true);
        assert_eq!([0, 2, 4, 64].map(find), [(Some(0), 7), (None, 7), (None, 6), (Some(1), 2)]);
    }
}
