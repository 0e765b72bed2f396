//! Routes and Ingresses that serve one host together.
//!
//! The host's [holder](super::holders), or else the namespace of the oldest admitted object, owns it and alone supplies
//! its addresses. In each cluster, all admitted objects behind the same Gateway or load balancer pool their backends. One
//! of them, the *lead*, has the name and the policy. [Chains](super::chains) are joined first.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterName, LoadBalancerItem, NamespacedName, RecordId, Timestamp,
    export::{EndpointCount, Export},
    holders::ViewHolders,
};

use super::{Context, LayerScope, chains::Route, hops::pool_paths};
use crate::{
    facts::Facts,
    store::{Discovered, Exported, Model, SharedHost},
    traffic::Traffic,
};

/// The routes and discovered Ingresses that ask for each host.
#[derive(Debug, Default)]
pub(super) struct HostRequesters(BTreeMap<Arc<str>, BTreeSet<RecordId>>);

/// An admitted record that asks for the host.
struct HostCandidate<'a> {
    id: &'a RecordId,
    discovered: &'a Discovered,
    /// The effective export in each cluster of the view.
    exports: BTreeMap<&'a ClusterName, &'a Exported>,
    has_backends: bool,
    policy: Option<&'a NamespacedName>,
}

impl<'a> HostCandidate<'a> {
    fn exports(&self) -> impl Iterator<Item = &'a Exported> {
        self.exports.values().copied()
    }

    /// Whether it may add its clusters to those of `first`, in the same namespace. Without a sign that both are for the
    /// same clients, it could add an internal load balancer to a public name.
    fn extends(&self, first: &Self) -> bool {
        let pairs =
            || self.exports().filter_map(|one| Some((&one.export, &first.exports.get(&one.export.cluster)?.export)));
        let gateways = |one: &Self| -> BTreeSet<&'a NamespacedName> {
            one.exports().flat_map(|one| &one.export.forwarding).flat_map(|forwarding| &forwarding.gateways).collect()
        };
        if pairs().any(|(own, other)| shares_load_balancer(own, other, true)) {
            return true;
        }
        // They are in different clusters, or their common load balancer has lost its address.
        pairs().all(|(own, other)| own.addresses.is_empty() || other.addresses.is_empty())
            && (pairs().any(|(own, other)| own.addresses == other.addresses)
                || self.policy.is_some() && self.policy == first.policy
                || !gateways(self).is_disjoint(&gateways(first)))
    }
}

impl HostRequesters {
    /// Adds those of the records that exist in the model, and removes the others.
    pub(super) fn update<'k>(&mut self, records: impl Iterator<Item = &'k RecordId>, model: &Model) {
        for (id, host) in records.filter_map(|id| Some((id, id.shareable_host()?))) {
            if model.discovered.contains_key(id) {
                self.0.entry(host.clone()).or_default().insert(id.clone());
            } else if self.0.get_mut(host).is_some_and(|all| all.remove(id) && all.is_empty()) {
                self.0.remove(host);
            }
        }
    }
}

impl LayerScope {
    /// Decides again how the hosts of these records are shared. Returns the records that must be computed with them.
    pub(super) fn share_hosts<'k>(
        &mut self,
        facts: &Facts,
        traffic: &Traffic,
        requesters: &HostRequesters,
        records: impl IntoIterator<Item = &'k RecordId>,
    ) -> Vec<RecordId> {
        let mut affected = Vec::new();
        for host in records.into_iter().filter_map(RecordId::shareable_host).collect::<BTreeSet<_>>() {
            let requesters = requesters.0.get(host);
            let shared =
                requesters.and_then(|requesters| self.context(facts, traffic).share(host, requesters, &self.holders));
            if self.shared_hosts.remove(host) != shared {
                affected.extend(requesters.into_iter().flatten().cloned());
            }
            // The drains of every member apply to the lead.
            affected.extend(shared.as_ref().map(|shared| shared.lead.clone()));
            self.shared_hosts.extend(shared.map(|shared| (host.clone(), shared)));
        }
        affected
    }
}

impl Context<'_> {
    /// Decides how the requesters share `host`. Returns `None` if no export needs to be replaced.
    fn share(&self, host: &str, requesters: &BTreeSet<RecordId>, holders: &ViewHolders) -> Option<SharedHost> {
        let name = OwnerName::parse_host(host, true).ok()?;
        let admitted = requesters.iter().filter(|id| self.zones.admit(&id.name.namespace, &name).is_ok());
        let mut routes: Vec<Route<'_>> = admitted.filter_map(|id| Some((id, self.model.discovered.get(id)?))).collect();
        let created = |route: &Route<'_>| route.1.oldest().and_then(|one| one.object.created);
        let age = |route: &Route<'_>| (created(route).is_none(), created(route));
        routes.sort_by(|one, other| age(one).cmp(&age(other)).then_with(|| one.0.compare_by_name(other.0)));
        let in_view = || routes.iter().filter(|(_, one)| self.model.admits_workload(one));
        let holder = holders.get(&name).and_then(|holder| in_view().find(|(id, _)| id.name.namespace == *holder));
        let oldest = holder.or_else(|| in_view().next())?;
        let (namespace, created) = (oldest.0.name.namespace.clone(), created(oldest));
        let joined = if routes.len() > 1 { self.join_chains(&routes, &namespace) } else { BTreeMap::new() };
        let candidates = in_view().map(|&(id, discovered)| {
            let discovered = joined.get(id).unwrap_or(discovered);
            let export = |cluster| Some((cluster, self.model.export_of(discovered, cluster)?));
            let exports = discovered.clusters.keys().filter_map(export).collect();
            let has_backends = discovered.exports().any(|one| has_backends(&one.export));
            HostCandidate { id, discovered, exports, has_backends, policy: self.traffic.governing_policy(id) }
        });
        let mut all: Vec<HostCandidate<'_>> = candidates.collect();
        if let [only] = &all[..]
            && joined.is_empty()
            && only.exports().all(|one| has_backends(&one.export) == only.has_backends)
        {
            return None;
        }
        let routes: Vec<_> = routes.iter().map(|&(id, own)| joined.get(id).unwrap_or(own)).collect();
        all.retain(|one| !one.exports.is_empty());
        // A host name without addresses may belong to another view, and must not displace a load balancer of this one.
        let is_unresolved = |one: &HostCandidate<'_>| {
            let exports = one.exports().map(|one| &one.export).filter(|export| !export.addresses.is_empty());
            self.model.view.is_some()
                && exports.map(|one| self.model.has_any(&one.cluster, &one.addresses)).max() == Some(None)
        };
        let is_hidden =
            |one: &HostCandidate<'_>| joined.contains_key(one.id) && !one.exports().any(|one| one.export.is_placed);
        all.sort_by_cached_key(|one| (is_hidden(one), is_unresolved(one), !one.has_backends));

        let mut owners = all.iter().filter(|one| one.id.name.namespace == namespace);
        let first = owners.next()?;
        let shared = group(first, &all, &routes, created);
        // An idle group yields to another load balancer of its namespace, unless an external target or an unknown
        // member may answer.
        let policy = self.traffic.governing_policy(&shared.lead).and_then(|name| self.facts.policy(name));
        let is_idle = !shared.pooled.exports().any(|one| is_serving(&one.export))
            && policy.is_none_or(|policy| policy.external_targets.is_empty())
            && self.facts.unknown_lists().next().is_none();
        let can_replace = |export: &Export| is_serving(export) && (has_backends(export) || !first.has_backends);
        let other = owners.find(|one| {
            is_idle && !shared.members.contains_key(one.id) && one.exports().any(|one| can_replace(&one.export))
        });
        Some(other.map_or(shared, |first| group(first, &all, &routes, created)))
    }
}

/// Joins the candidates that reach the same Gateways or load balancers as `first`, which is in the owning namespace.
/// `all` has those with backends first, and then the oldest. `routes` includes those without an address in the view.
fn group(
    first: &HostCandidate<'_>,
    all: &[HostCandidate<'_>],
    routes: &[&Discovered],
    created: Option<Timestamp>,
) -> SharedHost {
    let namespace = &first.id.name.namespace;
    let is_owner = |one: &HostCandidate<'_>| one.id.name.namespace == *namespace;
    let suppliers = all.iter().filter(|one| one.id != first.id && is_owner(one) && one.extends(first));

    // In each cluster: the export that supplies the addresses, and those that are behind them.
    let mut clusters: BTreeMap<&ClusterName, (&Exported, Vec<&Export>)> = BTreeMap::new();
    let mut members: BTreeMap<RecordId, BTreeSet<ClusterName>> = BTreeMap::new();
    for supplier in [first].into_iter().chain(suppliers) {
        members.entry(supplier.id.clone()).or_default();
        for exported in supplier.exports() {
            let (chosen, _) = clusters.entry(&exported.export.cluster).or_insert((exported, Vec::new()));
            if !has_addresses(&chosen.export) && has_addresses(&exported.export) {
                *chosen = exported;
            }
        }
    }
    for one in all {
        let mut unused = BTreeSet::new();
        for Exported { export, .. } in one.exports() {
            let cluster = clusters.get_mut(&export.cluster);
            let supplied = cluster.as_ref().map_or(&[][..], |(chosen, _)| &chosen.export.addresses);
            if is_serving(export) && has_backends(export) && !export.addresses.iter().all(|one| supplied.contains(one))
            {
                unused.insert(export.cluster.clone());
            }
            if let Some((_, behind)) =
                cluster.filter(|(chosen, _)| shares_load_balancer(&chosen.export, export, is_owner(one)))
            {
                behind.extend((export.is_placed && (has_backends(export) || is_unmatched(export))).then_some(export));
                members.entry(one.id.clone()).or_default();
            }
        }
        members.entry(one.id.clone()).and_modify(|clusters| *clusters = unused);
    }

    // An Ingress often lists the TLS hosts of others, and its backends must not hide that theirs are down.
    if clusters.values().flat_map(|(_, behind)| behind).any(|one| has_backends(one)) {
        for (_, behind) in clusters.values_mut() {
            behind.retain(|one| has_backends(one));
        }
    }

    // Another namespace leads only where the owner has neither backends nor a policy, as with a redirect to HTTPS.
    let joined = || all.iter().filter(|one| members.contains_key(one.id));
    let is_passive = !joined().any(|one| is_owner(one) && (one.has_backends || one.policy.is_some()));
    let oldest = joined().find(|one| is_passive && one.has_backends).unwrap_or(first);
    let is_leading = |one: &HostCandidate<'_>| one.id.name.namespace == oldest.id.name.namespace;
    let lead = joined().find(|one| is_leading(one) && one.policy.is_some()).unwrap_or(oldest).id.clone();
    let ttls = joined().filter(|one| is_owner(one) || is_leading(one)).map(|one| one.discovered.ttl());
    let ttl = ttls.filter(|ttl| *ttl != 0).min().unwrap_or(0);

    // The idle backends of another namespace cannot remove a host that its owner serves without any.
    let needs_backends =
        first.has_backends || clusters.values().flat_map(|(_, behind)| behind).any(|one| is_serving(one));
    let mut pooled = Discovered::default();
    for (chosen, behind) in clusters.into_values() {
        let export = Export { ttl, ..chosen.export.clone() };
        let mut export = if needs_backends { with_backends(export, &behind) } else { export };
        let routes = routes.iter().filter_map(|one| one.in_cluster(&export.cluster)).map(|one| &one.export);
        let routes: Vec<_> = routes.filter(|one| has_backends(one)).collect();
        pool_paths(&mut export, &behind, &routes);
        pooled.insert(Exported { key: chosen.key.clone(), object: chosen.object.clone(), export });
    }
    SharedHost { lead, namespace: namespace.clone(), created, members, pooled }
}

/// Sets the backends of `export` to the sum of the exports `behind` its addresses. Each Service counts once.
fn with_backends(mut export: Export, behind: &[&Export]) -> Export {
    let (mut services, mut totals) = (BTreeMap::new(), Vec::new());
    for one in behind {
        // Karmada counts replicas in place of the endpoints of Services.
        match one.forwarding.as_ref().filter(|all| one.endpoints == Some(all.services.values().copied().sum())) {
            Some(forwarding) => services.extend(forwarding.services.iter().map(|(name, count)| (name, *count))),
            None => totals.extend(one.endpoints),
        }
    }
    export.allows_unready = behind.iter().any(|one| one.allows_unready || one.endpoints.is_none());
    let sum: EndpointCount = services.into_values().chain(totals).sum();
    export.endpoints = (sum.ready > 0 || !export.allows_unready).then_some(sum);
    // Of several Gateways, only some may lead to a ready backend.
    let live: BTreeSet<_> = behind.iter().filter(|one| is_serving(one)).flat_map(|one| &one.addresses).collect();
    if export.addresses.iter().any(|address| live.contains(address)) {
        export.addresses.retain(|address| live.contains(address));
    }
    export
}

/// Whether two exports in one cluster reach the same Gateway or load balancer. Anyone can annotate any target, so that
/// counts only within a namespace.
pub(super) fn shares_load_balancer(one: &Export, other: &Export, is_same_namespace: bool) -> bool {
    fn reported(export: &Export) -> impl Iterator<Item = &LoadBalancerItem> {
        let plain = export.addresses.iter().filter(|_| export.target_annotation.is_none());
        plain.chain(export.forwarding.iter().flat_map(|forwarding| &forwarding.load_balancers))
    }
    let both = one.forwarding.as_ref().zip(other.forwarding.as_ref());
    std::ptr::eq(one, other)
        || both.is_some_and(|(one, other)| !one.gateways.is_disjoint(&other.gateways))
        || reported(one).any(|address| reported(other).any(|other| other == address))
        || is_same_namespace && one.addresses.iter().any(|address| other.addresses.contains(address))
}

/// False if the export has no rule that forwards the host, like a redirect.
pub(super) fn has_backends(export: &Export) -> bool {
    (export.endpoints.is_some() || export.allows_unready || export.forwarding.is_none()) && !is_unmatched(export)
}

fn is_unmatched(export: &Export) -> bool {
    export.forwarding.as_ref().is_some_and(|forwarding| forwarding.path.is_unmatched)
}

pub(super) fn has_addresses(export: &Export) -> bool {
    export.is_placed && !export.addresses.is_empty()
}

fn is_serving(export: &Export) -> bool {
    has_addresses(export) && export.has_ready_backend()
}
