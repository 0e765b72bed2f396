//! Serves a host name (*host*) whose objects have the routing annotations of external-dns, such as `set-identifier` and
//! `aws-weight`.
//!
//! The objects of the *holder*, the namespace that has the host, form *groups* with equal annotations. Each group
//! shares the host by the usual rules, and its result in one cluster is one record set.
//!
//! | Step | Rule |
//! |---|---|
//! | `has_record_sets` | the annotations apply unless there is a TrafficPolicy, or a site cannot report them |
//! | `groups` | the oldest object decides the kind of routing, and on a tie routing wins |
//! | `make_identifiers_unique` | the older object keeps an identifier, and another cluster's gets its name added |
//! | `mark_best` | in each cluster, the sets that can serve are used, those of the deciding kind first |
//! | `pool` | a cluster has the addresses of those sets, and the sum of their weights |

use std::sync::Arc;

use mcdns_model::{
    ClusterName, Routing, Timestamp,
    collections::{SortedMap, SortedSet, StableSort as _},
    discovery::{Annotated, RoutingKind, weight_of_invalid_set, weight_of_set},
    export::Export,
};

use super::{
    HostCandidates,
    candidate::{AddressKinds, Candidate, Families, Offer, has_backends, has_pod_addresses, is_serving},
    first_supplier,
};
use crate::{
    layer::{Context, chains::Route},
    store::{Discovered, Exported, HostSet, RoutedHost, SharedHost, ViewedModel},
};

/// The weight of a set that has none, beside sets that have one.
const DEFAULT_WEIGHT: u32 = 1;

impl Context<'_> {
    /// Whether the routing annotations of these objects of the holder apply.
    pub(super) fn has_record_sets<'r>(&self, routes: &(impl Iterator<Item = Route<'r>> + Clone)) -> bool {
        let all = || routes.clone().flat_map(|(_, object)| object.exports()).map(|one| &one.export.annotated);
        all().any(|annotated| annotated.record_set().is_some())
            && all().all(|annotated| *annotated != Annotated::Unreported)
            && routes.clone().all(|(id, _)| self.traffic.governing_policy(id).is_none())
    }

    /// Serves the host with every group. `first` is the object that would supply the addresses without annotations.
    pub(super) fn serve_routed<'c>(&self, choice: HostCandidates<'_, 'c>, first: &Candidate<'c>) -> Option<SharedHost> {
        let holder = first.namespace();
        let of_holder = choice.candidates.iter().filter(|one| one.namespace() == holder);
        let offers: Vec<&Offer<'c>> = of_holder.flat_map(Candidate::offers).collect();
        let load_balancers = offers.iter().filter(|offer| !has_pod_addresses(offer.exported));
        let public = choice.public.union(load_balancers.map(|offer| offer.addresses.public).collect());
        let does_holder_serve = offers.iter().any(|offer| has_backends(offer.export()) && is_serving(offer.export()));

        let mut host: Option<SharedHost> = None;
        let mut kinds = Vec::new();
        let mut sets = Vec::new();
        for routing in groups(&offers) {
            let candidates = group_members(choice.candidates, holder, routing);
            // Private addresses never join an object that may be public.
            let is_beside_public = first.may_be_public() && candidates.iter().all(|one| one.id != first.id);
            let public = if is_beside_public { Families::BOTH } else { public };
            let group = HostCandidates { candidates: &candidates, public, does_holder_serve, ..choice };
            let mut shared = self.serve_or_succeed(group, first_supplier(&candidates, holder)?);
            let rank = rank_of(&mut kinds, routing);
            let routing = routing.cloned().map(Arc::new);
            let exports = std::mem::take(&mut shared.pooled.clusters).into_values().flatten();
            sets.extend(exports.map(|exported| HostSet {
                routing: routing.clone(),
                rank,
                exported,
                is_best_in_cluster: false,
            }));
            match &mut host {
                Some(host) => add_members(host, shared),
                None => host = Some(shared),
            }
        }
        sets.stable_sort_by(|one, other| {
            (age(&one.exported), one.cluster()).cmp(&(age(&other.exported), other.cluster()))
        });
        make_identifiers_unique(&mut sets);
        let ranks = mark_best(self.model, &mut sets);
        let pooled = pool(&sets);
        Some(SharedHost { pooled, routed: Some(Box::new(RoutedHost { kinds, sets, ranks })), ..host? })
    }
}

/// Returns the distinct annotations of the offers, those of the oldest object first. `None` stands for no routing.
fn groups<'a>(offers: &[&Offer<'a>]) -> Vec<Option<&'a Routing>> {
    let mut by_age: Vec<_> =
        offers.iter().map(|offer| (age(offer.exported), offer.export().annotated.record_set())).collect();
    by_age.stable_sort_by_key(|(age, routing)| (*age, routing.is_none()));
    let mut seen = SortedSet::new();
    by_age.into_iter().map(|(_, routing)| routing).filter(|routing| seen.insert(*routing)).collect()
}

/// Returns the holder's objects with only their offers in one group, and the objects of other namespaces.
fn group_members<'a>(candidates: &[Candidate<'a>], holder: &Arc<str>, routing: Option<&Routing>) -> Vec<Candidate<'a>> {
    let member =
        |one: &Candidate<'a>| if one.namespace() == holder { one.in_record_set(routing) } else { Some(one.clone()) };
    candidates.iter().filter_map(member).collect()
}

/// Returns the index of a group's kind in `kinds`, after adding it if it is new.
fn rank_of(kinds: &mut Vec<Option<RoutingKind>>, routing: Option<&Routing>) -> usize {
    let kind = routing.and_then(|routing| RoutingKind::of(&routing.properties));
    kinds.iter().position(|known| *known == kind).unwrap_or_else(|| {
        kinds.push(kind);
        kinds.len() - 1
    })
}

fn add_members(host: &mut SharedHost, group: SharedHost) {
    for (id, unused) in group.members {
        host.members.entry(id).or_default().extend(unused);
    }
}

/// Sorts the oldest first, and an object without a creation time last.
fn age(exported: &Exported) -> Timestamp {
    exported.object.created.unwrap_or(Timestamp(i64::MAX))
}

/// `sets` has the oldest first. Sets of one cluster keep a common identifier, so that Route 53's publisher reports it.
fn make_identifiers_unique(sets: &mut [HostSet]) {
    let mut owners: SortedMap<(usize, String), ClusterName> = SortedMap::new();
    for set in sets {
        let cluster = set.cluster().clone();
        let Some(routing) = &mut set.routing else { continue };
        let owner = owners.entry((set.rank, routing.set_identifier.clone())).or_insert_with(|| cluster.clone());
        if *owner != cluster {
            Arc::make_mut(routing).set_identifier = format!("{}-{cluster}", routing.set_identifier);
        }
    }
}

/// Marks the best sets of each cluster, and returns their ranks.
fn mark_best(model: ViewedModel<'_>, sets: &mut [HostSet]) -> SortedMap<ClusterName, usize> {
    let grades: Vec<_> = sets.iter().map(|set| (!can_serve(model, &set.exported.export), set.rank)).collect();
    let mut best = SortedMap::new();
    for (set, grade) in sets.iter().zip(&grades) {
        let known = best.entry(set.cluster().clone()).or_insert(*grade);
        *known = (*grade).min(*known);
    }
    for (set, grade) in sets.iter_mut().zip(&grades) {
        set.is_best_in_cluster = best.get(set.cluster()) == Some(grade);
    }
    best.into_iter().map(|(cluster, (_, rank))| (cluster, rank)).collect()
}

fn can_serve(model: ViewedModel<'_>, export: &Export) -> bool {
    let is_blocked = |item| export.forwarding.iter().any(|one| one.path.blocked.contains(item));
    is_serving(export) && !export.addresses.iter().all(is_blocked) && AddressKinds::of_export(model, export).may_exist()
}

/// Returns one export for each cluster.
fn pool(sets: &[HostSet]) -> Discovered {
    let own_weight = |set: &HostSet| {
        let routing = set.routing.as_deref()?;
        weight_of_set(routing).unwrap_or_else(|_| Some(weight_of_invalid_set(routing)))
    };
    let is_weighted = sets.iter().any(|set| own_weight(set).is_some());
    let ttl = sets.iter().map(|set| set.exported.export.ttl).filter(|ttl| *ttl != 0).min().unwrap_or(0);
    let mut by_cluster: SortedMap<&ClusterName, Vec<(&Exported, u32)>> = SortedMap::new();
    for set in sets.iter().filter(|set| set.is_best_in_cluster) {
        by_cluster.entry(set.cluster()).or_default().push((&set.exported, own_weight(set).unwrap_or(DEFAULT_WEIGHT)));
    }
    let mut pooled = Discovered::default();
    for weighted in by_cluster.into_values() {
        let total: u32 = weighted.iter().map(|(_, weight)| weight).sum();
        let mut answering =
            weighted.iter().filter(|(_, weight)| *weight > 0 || total == 0).map(|(exported, _)| *exported);
        let Some(mut combined) = answering.next().cloned() else { continue };
        for other in answering {
            add_export(&mut combined.export, &other.export);
        }
        combined.export.weight = is_weighted.then_some(total);
        combined.export.ttl = ttl;
        pooled.insert(combined);
    }
    pooled
}

fn add_export(combined: &mut Export, other: &Export) {
    let new: Vec<_> = other.addresses.iter().filter(|item| !combined.addresses.contains(item)).cloned().collect();
    combined.addresses.extend(new);
    combined.endpoints = combined.endpoints.zip(other.endpoints).map(|(own, other)| [own, other].into_iter().sum());
    combined.allows_unready |= other.allows_unready;
    if let Some(forwarding) = &other.forwarding {
        Arc::make_mut(combined.forwarding.get_or_insert_default()).path.add(&forwarding.path);
    }
}
