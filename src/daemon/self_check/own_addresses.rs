//! Finds this site's addresses among those of a zone's name servers.
//!
//! Linked sites usually share one list of name servers, which does not say which site runs each server. An answer from
//! another site or from a secondary must not be mistaken for an answer from this site.

use std::{collections::BTreeSet, net::IpAddr};

use mcdns_model::{
    check::delegation::NameServers,
    collections::{CollectBTree as _, SortedMap},
    site::{Contact, SiteName},
};
use mcdns_runtime::State;

use crate::delegation;

/// Whether each queried address answers for the zone.
pub(super) type Answers = SortedMap<IpAddr, bool>;

/// What the sites say about their own addresses.
#[derive(Default, PartialEq)]
pub(super) struct SiteAddresses {
    advertised: BTreeSet<IpAddr>,
    other_sites: BTreeSet<IpAddr>,
    /// Each linked server with the addresses that it advertises.
    servers: Vec<(SiteName, BTreeSet<IpAddr>)>,
    /// The number of linked servers that are out of contact (*silent*) and advertise no address. Each may account for
    /// one name server that does not answer.
    silent_sites: usize,
}

impl SiteAddresses {
    pub(super) fn of(state: &State) -> Self {
        let silent = state.sites().roster.servers().filter(|(_, peer)| matches!(peer.contact, Contact::Silent(_)));
        let headers = silent.filter_map(|(_, peer)| peer.header());
        let servers = state.sites().roster.servers();
        Self {
            servers: servers
                .filter_map(|(name, peer)| {
                    Some((name.clone(), peer.header()?.name_servers.addresses.iter().copied().collect_btree()))
                })
                .collect(),
            advertised: state.engine().facts().options().advertise.iter().copied().collect_btree(),
            other_sites: delegation::addresses_of_other_sites(state.sites()),
            silent_sites: headers.filter(|header| header.name_servers.addresses.is_empty()).count(),
        }
    }

    pub(super) fn is_advertised(&self, address: &IpAddr) -> bool {
        self.advertised.contains(address)
    }

    /// Returns the other sites of which no address has `responded`. A site that advertises none of the queried addresses
    /// may have any that no site is known to have.
    pub(super) fn unreached(&self, responded: &Answers, own: &BTreeSet<IpAddr>) -> Vec<SiteName> {
        let queried: BTreeSet<_> = responded.keys().copied().collect_btree();
        let unclaimed = &(&queried - own) - &self.other_sites;
        let is_unreached = |advertised: &BTreeSet<IpAddr>| {
            is_unanswered(if advertised.is_disjoint(&queried) { &unclaimed } else { advertised }, responded)
        };
        self.servers.iter().filter(|(_, advertised)| is_unreached(advertised)).map(|(name, _)| name.clone()).collect()
    }

    /// Returns the `listed` addresses that this site advertises, or else those that its DNS `service` has.
    ///
    /// If the Service has none of them, it has either lost its address or is behind a proxy. The name servers that do
    /// not answer then count as this site's, unless silent sites can account for all of them. In all other cases, the
    /// result is every listed address that no other site advertises.
    pub(super) fn own(
        &self,
        listed: &NameServers,
        answers: &Answers,
        service: Option<&BTreeSet<IpAddr>>,
    ) -> BTreeSet<IpAddr> {
        let all: BTreeSet<_> = listed.values().flatten().copied().collect_btree();
        if !all.is_disjoint(&self.advertised) {
            return &all & &self.advertised;
        }
        let candidates = &all - &self.other_sites;
        let Some(service) = service else { return candidates };
        if !candidates.is_disjoint(service) {
            return &candidates & service;
        }
        let servers = listed.values().map(|addresses| addresses & &candidates);
        let unanswered: Vec<_> = servers.filter(|addresses| is_unanswered(addresses, answers)).collect();
        if unanswered.len() > self.silent_sites { unanswered.into_iter().flatten().collect_btree() } else { candidates }
    }
}

/// Whether a name server was queried, and answers at none of its addresses.
fn is_unanswered(addresses: &BTreeSet<IpAddr>, answers: &Answers) -> bool {
    addresses.iter().filter_map(|address| answers.get(address)).max() == Some(&false)
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use super::*;

    fn addresses(last_octets: &[u8]) -> BTreeSet<IpAddr> {
        last_octets.iter().map(|last| IpAddr::from([192, 0, 2, *last])).collect()
    }

    fn sites(advertised: &[u8], other_sites: &[u8], silent_sites: usize) -> SiteAddresses {
        let servers = vec![("tokyo".into(), addresses(other_sites))];
        SiteAddresses { advertised: addresses(advertised), other_sites: addresses(other_sites), servers, silent_sites }
    }

    /// This site has the address 1, and the addresses 1 to 3 are queried.
    #[rstest]
    #[case::advertised_and_silent(&[2], &[1, 3], true)]
    #[case::advertised_and_responding(&[2], &[2], false)]
    #[case::all_others_silent(&[], &[1], true)]
    #[case::one_that_may_be_its_responds(&[], &[1, 3], false)]
    fn another_site_is_unreached_if_no_address_that_it_may_have_responds(
        #[case] advertised: &[u8],
        #[case] responding: &[u8],
        #[case] is_unreached: bool,
    ) {
        let responding = addresses(responding);
        let responded = addresses(&[1, 2, 3]).into_iter().map(|one| (one, responding.contains(&one))).collect();
        let unreached = sites(&[], advertised, 0).unreached(&responded, &addresses(&[1]));
        assert_eq!(unreached.len(), usize::from(is_unreached));
    }

    /// `ns1` has the address 1, and `ns2` has 2 and 3. The Pod has no route to the address 4 of `ns3`.
    #[rstest]
    #[case::advertised(sites(&[1], &[], 0), Some(vec![]), &[1], &[1])]
    #[case::healthy(sites(&[], &[], 0), Some(vec![1]), &[1, 2, 3], &[1])]
    #[case::other_server_down(sites(&[], &[], 0), Some(vec![1]), &[1], &[1])]
    #[case::service_deleted(sites(&[], &[], 0), Some(vec![]), &[2, 3], &[1])]
    #[case::address_changed(sites(&[], &[], 0), Some(vec![9]), &[2], &[1])]
    #[case::service_deleted_and_site_lost(sites(&[], &[], 1), Some(vec![]), &[], &[1, 2, 3])]
    #[case::behind_a_proxy(sites(&[], &[], 0), Some(vec![9]), &[1, 2], &[1, 2, 3, 4])]
    #[case::behind_a_proxy_and_site_lost(sites(&[], &[], 1), Some(vec![9]), &[1], &[1, 2, 3, 4])]
    #[case::behind_a_proxy_and_advertised_server_down(sites(&[], &[2, 3], 0), Some(vec![9]), &[1], &[1, 4])]
    #[case::node_port(sites(&[], &[], 0), None, &[1], &[1, 2, 3, 4])]
    fn another_name_server_does_not_answer_for_this_site(
        #[case] sites: SiteAddresses,
        #[case] service: Option<Vec<u8>>,
        #[case] answering: &[u8],
        #[case] expected: &[u8],
    ) {
        let listed = [("ns1", &[1][..]), ("ns2", &[2, 3]), ("ns3", &[4])];
        let listed = listed.map(|(name, last)| (format!("{name}.example.com").parse().unwrap(), addresses(last)));
        let answering = addresses(answering);
        let answers = addresses(&[1, 2, 3]).into_iter().map(|one| (one, answering.contains(&one))).collect();
        let service = service.as_deref().map(addresses);
        assert_eq!(sites.own(&listed.into(), &answers, service.as_ref()), addresses(expected));
    }
}
