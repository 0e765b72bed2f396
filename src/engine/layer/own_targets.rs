//! Defines the *own targets*: load balancer host names that mcdns itself serves, so that no resolver is asked for them.
//!
//! For example, a route may have the target `gateway.example.com`, which is the name of a discovered Service. The
//! target's *definition* is what it stands for: that Service's load balancer in each cluster. Each *layer*, the
//! computed names of one view, has its own definitions.
//!
//! A record with such a target is computed after the others, and again whenever the definition changes.
//!
//! Three kinds of names are still left to the resolver. One is a name that only a wildcard covers, because another
//! writer may define it at a provider. Another is a name in a loop: some load balancers report a host name that is
//! defined elsewhere, and that their own Ingress also lists as a host. The last is a name that begins too long a chain.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::{OwnerName, RecordType, display_rdata};
use mcdns_model::{
    ClusterName, LoadBalancerItem, RecordId,
    collections::{CollectBTree as _, SortedMap},
    discovery::targets,
    traffic::{AddressVerdict, Exclusion, Removal},
};

use super::{
    Context, Layer, LayerReader, Presence, Recomputed, WantedContent,
    compute::ComputedRecord,
    recompute::StepInputs,
    target_graph::{TargetGraph, Unfollowed},
};
use crate::{
    adapters::Workload,
    store::{Lookup, OwnTarget, OwnTargets, host_names},
    traffic::ClusterResult,
};

type Hosts = BTreeSet<Arc<str>>;

/// The targets that the layer defines, but leaves to the resolver.
pub(super) type UnfollowedTargets = SortedMap<Arc<str>, UnfollowedTarget>;

#[derive(Debug)]
pub(super) struct UnfollowedTarget {
    pub(super) why: Unfollowed,
    /// It is kept so that a step need not compute it again.
    definition: Arc<OwnTarget>,
}

/// The records that have targets inside the zones.
#[derive(Debug, Default)]
pub(super) struct TargetUsers {
    by_host: SortedMap<Arc<str>, BTreeSet<RecordId>>,
    by_record: SortedMap<RecordId, Hosts>,
}

impl TargetUsers {
    /// Returns the records that have this target.
    pub(super) fn of(&self, host: &str) -> Option<&BTreeSet<RecordId>> {
        self.by_host.get(host)
    }

    /// Notes the current targets of a record. Returns whether any is inside the zones.
    pub(super) fn update(&mut self, context: &Context<'_>, key: &RecordId) -> bool {
        for host in self.by_record.remove(key).into_iter().flatten() {
            if self.by_host.get_mut(&host).is_some_and(|users| users.remove(key) && users.is_empty()) {
                self.by_host.remove(&host);
            }
        }
        let written = context.model.workload(key).map_or_default(|workload| context.load_balancers(workload));

        for host in
            written.into_iter().flat_map(|(_, items)| host_names(items)).filter(|host| context.is_in_a_zone(host))
        {
            self.by_host.entry(host.clone()).or_default().insert(key.clone());
            self.by_record.entry(key.clone()).or_default().insert(host);
        }
        self.by_record.contains_key(key)
    }
}

impl Layer {
    /// Recomputes the definitions of the own targets in use. Returns the records that a changed definition affects.
    pub(super) fn define_own_targets(&mut self, step: &StepInputs<'_>, changed: &Recomputed) -> BTreeSet<RecordId> {
        let reader = self.read(step.facts, step.traffic, step.dynamic);
        let before = &self.scope.own_targets;
        let unfollowed_before = &self.scope.unfollowed_targets;
        let mut defined = OwnTargets::new();
        let mut next = SortedMap::new();
        let mut pending: Vec<_> = self.target_users.by_host.keys().cloned().collect();
        while let Some(host) = pending.pop() {
            if defined.contains_key(&host) {
                continue;
            }
            let Ok(name) = OwnerName::parse(&host) else { continue };
            let owner = reader.owner_of(&name).filter(|key| !changed.records.contains(key));
            let known = before
                .get(&host)
                .or_else(|| unfollowed_before.get(&host).map(|target| &target.definition))
                .filter(|one| owner.is_some() && one.record == owner && !changed.names.contains(&name));
            let elsewhere = || {
                step.union_targets.contains_key(&host).then(|| OwnTarget { is_elsewhere: true, ..OwnTarget::default() })
            };
            let Some(mut target) = known.cloned().or_else(|| reader.define(&name).or_else(elsewhere).map(Arc::new))
            else {
                continue;
            };
            let hidden = reader.hidden_clusters(step.union_targets.get(&host).map_or(&[], Vec::as_slice));
            if hidden != target.hidden {
                Arc::make_mut(&mut target).hidden = hidden;
            }
            pending.extend(next.entry(host.clone()).or_insert(target.host_names()).iter().cloned());
            defined.insert(host, target);
        }
        let graph = TargetGraph::new(&next);
        let mut unfollowed = UnfollowedTargets::new();
        for (host, why) in graph.unfollowed() {
            unfollowed
                .extend(defined.remove(host).map(|definition| (host.clone(), UnfollowedTarget { why, definition })));
        }
        let differs = |host: &&Arc<str>| {
            let why = |targets: &UnfollowedTargets| targets.get(*host).map(|target| target.why);
            before.get(*host) != defined.get(*host) || why(unfollowed_before) != why(&unfollowed)
        };
        let in_use = self.target_users.by_host.keys().chain(graph.destinations());
        let affected = graph.leading_to(in_use.filter(differs));
        let users = affected.into_iter().filter_map(|host| self.target_users.of(host));
        let mut records: BTreeSet<_> = users.flatten().cloned().collect_btree();
        let hosts: BTreeSet<_> = records.iter().filter_map(RecordId::host).cloned().collect_btree();
        let shared = hosts.iter().filter_map(|host| self.scope.shared_hosts.get(host));
        records.extend(shared.flat_map(|shared| shared.members.keys()).cloned());
        self.scope.own_targets = defined;
        self.scope.unfollowed_targets = unfollowed;
        records
    }
}

impl LayerReader<'_> {
    /// Returns the clusters where one of these records has objects, but none that counts in this view.
    fn hidden_clusters(&self, records: &[RecordId]) -> BTreeSet<ClusterName> {
        let model = self.model();
        let all = records.iter().filter_map(|key| model.discovered.get(key));
        all.flat_map(|one| one.clusters.keys().filter(move |cluster| model.export_of(one, cluster).is_none()))
            .cloned()
            .collect_btree()
    }

    /// Returns what a name stands for as a target; `None` if this layer does not define it.
    pub(crate) fn define(&self, name: &OwnerName) -> Option<OwnTarget> {
        let zones = self.zones();
        let zone = zones.zone_of(name).filter(|zone| zones.list[*zone].delegation_above(name).is_none())?;
        let mut target = OwnTarget::default();
        for rrset in self.compose(zone, name).into_iter().flat_map(|entry| entry.rrsets) {
            if matches!(rrset.record_type, RecordType::A | RecordType::AAAA | RecordType::CNAME) {
                let texts = rrset.data().iter().map(|data| display_rdata(rrset.record_type, data));
                target.global.extend(targets(texts));
                target.ttl = target.ttl.into_iter().chain([rrset.ttl]).min();
            }
        }
        let key = self
            .owner_of(name)
            .filter(|key| !self.is_reserved(name) && (target.global.is_empty() || self.is_present(key)));
        let Some(key) = key else { return (!target.global.is_empty()).then_some(target) };
        let (workload, computed) = self.model().workload(&key).zip(self.context.compute(&key, false))?;
        // The limit applies to the published TTL of its users too.
        target.ttl = target.ttl.map(|_| computed.published_ttl);
        if matches!(computed.wanted.get(name), Some(WantedContent::Prefix(_))) {
            target.global = targets(computed.globals.first().map(|(global, _)| global.to_string()));
            return Some(target);
        }
        for pools in computed.traffic.clusters.chunk_by(|one, other| one.name() == other.name()) {
            let cluster = pools[0].name();
            if !self.context.names_of(&computed, cluster).contains(name) {
                continue;
            }
            target.clusters.extend(local_part(workload, &computed, pools).map(|part| (cluster.clone(), part)));
            for one in pools {
                // Pass on unresolved host names, so that the records with this name as their target wait for the
                // resolver too.
                let unread = one.load_balancer.targets.iter().filter(|target| {
                    (one.lacks_only_addresses() || computed.wanted.is_empty()) && self.model().is_unread(target)
                });
                target.global.extend(targets(unread.map(ToString::to_string)));
            }
        }
        if target.global.is_empty() && computed.fallback_ttl.is_some() {
            let all = &self.context.facts.clusters().levels;
            let above =
                computed.levels().flat_map(|(global, levels)| levels.all(all, global)).find(|(level, _)| level == name);
            target.global = targets(above.map(|(_, above)| above.to_string()));
        }
        Some(OwnTarget {
            record: Some(key),
            is_idle: computed.is_idle(),
            is_elsewhere: computed.presence == Presence::Elsewhere,
            ..target
        })
    }
}

/// Returns the load balancers of a workload in a cluster that has it, and whether they are down. Of several record
/// sets there, those count that would answer if the workload had no other cluster.
fn local_part(
    workload: Workload<'_>,
    computed: &ComputedRecord,
    pools: &[ClusterResult],
) -> Option<(Vec<LoadBalancerItem>, bool)> {
    let mut by_grade = SortedMap::<_, Vec<_>>::new();
    for one in pools {
        let (items, is_down) = load_balancer_of(workload, computed, one)?;
        by_grade.entry((is_down, one.pool.tier, one.pool.weight == 0)).or_default().extend(items);
    }
    by_grade.into_iter().next().map(|((is_down, ..), items)| (items, is_down))
}

/// Returns the load balancer of one pool, and whether it is down.
fn load_balancer_of(
    workload: Workload<'_>,
    computed: &ComputedRecord,
    one: &ClusterResult,
) -> Option<(Vec<LoadBalancerItem>, bool)> {
    let items = match one.export(workload) {
        Lookup::Found(export) => export.addresses,
        Lookup::Unread => workload.reported_in(one.name())?,
        Lookup::Absent => return None,
    };
    let published = computed.traffic.published_pools().find(|(pool, _)| pool.is_same_as(&one.pool));
    let fails = |address| {
        computed.traffic.published_health.verdict(address) == AddressVerdict::Failing
            || published.is_some_and(|(pool, _)| pool.stopped.contains(&address))
    };
    let passing: Vec<_> =
        one.load_balancer.addresses.iter().filter(|address| !fails(**address)).map(ToString::to_string).collect();
    let is_drained = published.is_some_and(|(_, decided)| matches!(decided.removal, Some(Removal::Drained(_))));
    let is_down = is_drained
        || one.is_left_out_as_held()
        || one.pool.unready_endpoints().is_some()
        || one.pool.exclusion == Some(Exclusion::NoLoadBalancer)
        || !one.load_balancer.addresses.is_empty() && passing.is_empty();
    let items =
        if is_down || passing.len() == one.load_balancer.addresses.len() { items.to_vec() } else { targets(passing) };
    Some((items, is_down))
}
