//! Chooses the load balancers of a host name (*host*) that several Services, Ingresses or routes ask for.
//!
//! Only the objects of the *holder*, the namespace that has the host, supply addresses. One of them is chosen as the
//! *first supplier*, usually the oldest, and others may *join* it. An *offer* is one object's load balancer and
//! backends in one cluster.
//!
//! | Step | Rule |
//! |---|---|
//! | `joins` | objects with one policy, Gateway or load balancer add their clusters to the host |
//! | `is_kept_private` | a private address never joins or replaces a public one |
//! | `oldest_that_serves` | where a cluster has several of them, the oldest that can serve is used |
//! | `second_family` | any other object may add the address family that this one lacks |

use std::collections::{BTreeMap, BTreeSet};

use mcdns_model::{ClusterName, LoadBalancerItem, RecordId, export::Export, shared::Shared};

use super::candidate::{AddressKinds, Candidate, Families, Offer, has_addresses, has_backends, is_serving};
use crate::store::{UnusedAddresses, ViewedModel};

/// The objects of the holder.
pub(super) struct Suppliers<'h, 'a> {
    /// The first supplier, followed by the holder's other objects in order of precedence.
    all: Vec<&'h Candidate<'a>>,
    /// The first supplier, and the objects that join it directly or through others.
    joined: BTreeSet<&'a RecordId>,
}

/// A load balancer that the host uses in one cluster.
pub(super) struct LoadBalancer<'h, 'a> {
    pub(super) offer: &'h Offer<'a>,
    /// The addresses of the offer that are used.
    pub(super) addresses: Shared<Vec<LoadBalancerItem>>,
}

/// In each cluster, one load balancer, or one for each address family.
pub(super) type LoadBalancers<'h, 'a> = BTreeMap<&'a ClusterName, Vec<LoadBalancer<'h, 'a>>>;

impl<'h, 'a> LoadBalancer<'h, 'a> {
    fn of(offer: &'h Offer<'a>) -> Self {
        Self { offer, addresses: offer.export().addresses.clone() }
    }
}

impl<'h, 'a> Suppliers<'h, 'a> {
    pub(super) fn new(candidates: &'h [Candidate<'a>], first: &'h Candidate<'a>) -> Self {
        let others = candidates.iter().filter(|one| one.namespace() == first.namespace() && one.id != first.id);
        let mut unjoined: Vec<_> = others.clone().collect();
        let mut joined = BTreeSet::new();
        let mut pending = vec![first];
        while let Some(one) = pending.pop() {
            joined.insert(one.id);
            pending.extend(unjoined.extract_if(.., |other| joins(one, other)));
        }
        Self { all: [first].into_iter().chain(others).collect(), joined }
    }

    pub(super) fn has_joined(&self, candidate: &Candidate<'_>) -> bool {
        self.joined.contains(candidate.id)
    }

    pub(super) fn choose_load_balancers(&self, model: ViewedModel<'_>) -> LoadBalancers<'h, 'a> {
        let joined = self.all.iter().filter(|one| self.has_joined(one));
        let families_of_host = joined.map(|one| one.families()).collect();
        let clusters: BTreeSet<_> = self.all.iter().flat_map(|one| one.offers()).map(Offer::cluster).collect();
        let mut chosen = LoadBalancers::new();
        for cluster in clusters {
            let offers = self.all.iter().filter_map(|one| one.offer_in(cluster));
            let offers: Vec<_> = offers.filter(|offer| !self.is_kept_private(offer)).collect();
            let joined = offers.iter().copied().filter(|offer| self.joined.contains(offer.id));
            let main = self.oldest_that_serves(joined.map(LoadBalancer::of));
            let families = match &main {
                Some(main) if main.offer.addresses.may_exist() => main.offer.addresses.families,
                _ => families_of_host,
            };
            let second = offers.into_iter().filter_map(|offer| self.second_family(model, offer, families));
            for load_balancer in main.into_iter().chain(self.oldest_that_serves(second)) {
                chosen.entry(cluster).or_default().push(load_balancer);
            }
        }
        chosen
    }

    /// Whether an offer has only private addresses, while another of the joined objects has public ones.
    ///
    /// The first object with a public address keeps its own private ones, as it would if it were alone;
    /// `layer/mixed_addresses.rs` says why, and reports that mix.
    fn is_kept_private(&self, offer: &Offer<'_>) -> bool {
        if !offer.addresses.are_private() {
            return false;
        }
        let Some(position) = self.all.iter().position(|one| one.id == offer.id) else { return false };
        let mut older = self.all[..position].iter().filter(|one| self.has_joined(one));
        let mut younger = self.all[position + 1..].iter().filter(|one| self.has_joined(one));
        older.any(|one| one.may_be_public())
            || !self.all[position].may_be_public()
                && younger.any(|one| one.public_families().overlaps(offer.addresses.families))
    }

    /// Returns the first load balancer that can serve, or else the first that has addresses.
    fn oldest_that_serves(&self, all: impl Iterator<Item = LoadBalancer<'h, 'a>>) -> Option<LoadBalancer<'h, 'a>> {
        let mut fallbacks: Vec<LoadBalancer<'h, 'a>> = Vec::new();
        for one in all {
            if self.can_serve(one.offer) {
                return Some(one);
            }
            fallbacks.push(one);
        }
        fallbacks.into_iter().min_by_key(|one| (!one.offer.addresses.may_exist(), !has_addresses(one.offer.export())))
    }

    /// Whether requests to the addresses of an offer reach a ready backend of the holder.
    fn can_serve(&self, offer: &Offer<'_>) -> bool {
        let is_ready = |export: &Export| {
            let is_blocked = |item| export.forwarding.iter().any(|one| one.path.blocked.contains(item));
            is_serving(export) && has_backends(export) && !export.addresses.iter().all(is_blocked)
        };
        let mut in_cluster = self.all.iter().filter_map(|one| one.offer_in(offer.cluster()));
        offer.addresses.may_exist() && in_cluster.any(|one| is_ready(one.export()) && one.is_behind(offer))
    }

    /// Returns the addresses of an offer in the IP family that `families` lacks. An object that has not joined the host
    /// qualifies only if it has no other family, because it would otherwise compete with the chosen load balancer.
    fn second_family(
        &self,
        model: ViewedModel<'_>,
        offer: &'h Offer<'a>,
        families: Families,
    ) -> Option<LoadBalancer<'h, 'a>> {
        if offer.addresses.families.complements(families) {
            return Some(LoadBalancer::of(offer));
        }
        if offer.addresses.families == families || !self.joined.contains(offer.id) {
            return None;
        }
        let is_missing = |item: &&LoadBalancerItem| {
            AddressKinds::of(model, offer.cluster(), std::slice::from_ref(item)).families.complements(families)
        };
        let addresses: Vec<_> = offer.export().addresses.iter().filter(is_missing).cloned().collect();
        (!addresses.is_empty()).then(|| LoadBalancer { offer, addresses: addresses.into() })
    }

    /// Returns the clusters in which `member`, one of the objects that share the host, is ready at addresses that the
    /// host lacks, each with the reason.
    pub(super) fn unused_addresses(
        &self,
        member: &Candidate<'_>,
        chosen: &LoadBalancers<'_, '_>,
    ) -> BTreeMap<ClusterName, UnusedAddresses> {
        let mut unused = BTreeMap::new();
        for offer in member.offers().filter(|offer| is_serving(offer.export()) && has_backends(offer.export())) {
            let used = chosen.get(offer.cluster()).map_or(&[][..], Vec::as_slice);
            let is_used = |item| used.iter().any(|one| one.addresses.contains(item));
            if offer.export().addresses.iter().all(is_used) {
                continue;
            }
            let mut same_policy = self.all.iter().filter(|one| have_same_policy(one, member));
            let why = if member.namespace() != self.all[0].namespace() {
                UnusedAddresses::OfGuest
            } else if self.is_kept_private(offer) {
                UnusedAddresses::Private
            } else if same_policy.any(|one| used.iter().any(|used| used.offer.id == one.id)) {
                UnusedAddresses::Standby
            } else {
                UnusedAddresses::Conflicting
            };
            unused.insert(offer.cluster().clone(), why);
        }
        unused
    }
}

/// Whether two objects of one namespace are meant for the same clients.
fn joins(one: &Candidate<'_>, other: &Candidate<'_>) -> bool {
    let pairs = one.offers().filter_map(|offer| Some((offer, other.offer_in(offer.cluster())?)));
    let have_addresses =
        pairs.clone().map(|pair| <[_; 2]>::from(pair).map(|offer| !offer.export().addresses.is_empty()));
    // Their common load balancer has lost its address, and no cluster shows that they have different ones.
    let has_lost_load_balancer = || {
        !one.is_service()
            && !other.is_service()
            && have_addresses.clone().any(|have| have == [false, false])
            && have_addresses.clone().all(|have| have != [true, true])
    };
    have_same_policy(one, other)
        || pairs.clone().any(|(one, other)| one.is_behind(other))
        || !one.gateways().is_disjoint(&other.gateways())
        || has_lost_load_balancer()
}

fn have_same_policy(one: &Candidate<'_>, other: &Candidate<'_>) -> bool {
    one.policy.is_some() && one.policy == other.policy
}
