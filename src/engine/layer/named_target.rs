//! Finds the host names that publishers get as a CNAME, because a person has written a name as their target.
//!
//! A CDN or a tunnel answers each client with other addresses, or with none that work elsewhere. So the addresses that
//! mcdns has resolved must not replace its name. mcdns's own server still answers with them.

use mcdns_dns::{OwnerName, Ttl};
use mcdns_model::{
    ClusterName, NamespacedName, RecordId, Timestamp,
    collections::{SortedMap, SortedSet},
    endpoint::PUBLISHED_TTL,
    member::ClusterPhase,
    steering::Target,
    traffic::{Pool, WhenNone},
};

use super::{Context, compute::ComputedRecord};
use crate::{
    adapters::{NameClaim, Workload},
    store::Lookup,
    traffic::Coverage,
};

/// The CNAME of a host name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NamedTarget {
    pub(crate) name: OwnerName,
    /// It does not depend on the TTL of the target's addresses.
    pub(crate) ttl: Ttl,
}

/// Why a name with a written target is not a CNAME.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NoCname {
    /// The name is an apex, or has other records.
    NotAlone,
    /// This TrafficPolicy steers the name.
    Steered(NamespacedName),
    /// The pools have different targets, so their addresses are merged.
    TargetsDiffer(DifferingTargets),
    /// mcdns defines the target itself, and so follows it.
    OwnName,
    /// The name has no records: every cluster is cordoned, `whenNone` denies it, or it belongs to another view.
    Withdrawn,
}

/// The targets of a name whose pools disagree.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct DifferingTargets {
    /// The clusters of each written name. `None` stands for any other target.
    pub(crate) clusters: SortedMap<Option<OwnerName>, SortedSet<ClusterName>>,
    /// The CNAME to publish if the merged addresses cannot be: the written name of the oldest object in the answer.
    /// `None` if a view decides who gets private addresses.
    pub(crate) oldest: Option<NamedTarget>,
}

impl<'a> Context<'a> {
    /// Returns the TrafficPolicy of a record if it overrides the annotations of external-dns.
    pub(crate) fn steering_policy(&self, key: &RecordId) -> Option<&'a NamespacedName> {
        let name = self.traffic.governing_policy(key)?;
        self.facts.policy(name)?.steers().then_some(name)
    }

    /// Returns the CNAME of a record, or why it has none; `None` if no pool has a written name. Read the result with
    /// [`Inspector::cname_at`](crate::Inspector::cname_at), which also knows the other records at the name.
    pub(super) fn named_target(
        &self,
        key: &RecordId,
        workload: Workload<'_>,
        claim: &NameClaim<'_>,
        computed: &ComputedRecord,
    ) -> Option<Result<NamedTarget, NoCname>> {
        let traffic = &computed.traffic;
        let present = traffic.clusters.iter().filter(|one| one.is_placed() && !one.is_absent()).map(|one| &one.pool);
        let name = present.clone().find_map(|pool| written_name(workload, pool))?;
        let ttl = self.ttl_of_cname(claim, computed);
        if let Some(policy) = self.steering_policy(key) {
            return Some(Err(NoCname::Steered(policy.clone())));
        }
        if present.clone().any(|pool| written_name(workload, pool).as_ref() != Some(&name)) {
            let mut clusters = SortedMap::<_, SortedSet<_>>::new();
            for pool in present {
                clusters.entry(written_name(workload, pool)).or_default().insert(pool.name.clone());
            }
            let oldest = self.oldest_written_name(workload, computed).map(|name| NamedTarget { name, ttl });
            return Some(Err(NoCname::TargetsDiffer(DifferingTargets { clusters, oldest })));
        }
        if self.is_own_name(&name) {
            return Some(Err(NoCname::OwnName));
        }
        let denies = traffic.general.policy.readiness.when_none == Some(WhenNone::Deny);
        let is_out = |pool: &Pool| pool.phase == ClusterPhase::Cordoned || denies && pool.unready_endpoints().is_some();
        // A name without addresses may belong to another view.
        let is_in_view = self.model.view.is_none() || !computed.wanted.is_empty();
        if !is_in_view || present.clone().all(is_out) {
            return Some(Err(NoCname::Withdrawn));
        }
        Some(Ok(NamedTarget { name, ttl }))
    }

    fn is_own_name(&self, name: &OwnerName) -> bool {
        let host = name.to_string();
        self.model.own_targets.contains_key(host.as_str()) || self.unfollowed_targets.contains_key(host.as_str())
    }

    fn ttl_of_cname(&self, claim: &NameClaim<'_>, computed: &ComputedRecord) -> Ttl {
        computed.chosen_ttl(claim.ttl, self.facts.configured_ttl(&claim.source)).unwrap_or(PUBLISHED_TTL)
    }

    /// Returns [`DifferingTargets::oldest`].
    fn oldest_written_name(&self, workload: Workload<'_>, computed: &ComputedRecord) -> Option<OwnerName> {
        if !self.gives_all_addresses_to_public_clients() {
            return None;
        }
        let traffic = &computed.traffic;
        let answering = traffic.general.pools_at(&traffic.published, &Coverage::Global).into_iter();
        let pools = answering.map(|one| &traffic.general.pools[one.index]);
        let written = pools.filter_map(|pool| Some((pool, written_name(workload, pool)?)));
        let foreign = written.filter(|(_, name)| !self.is_own_name(name));
        foreign.min_by_key(|(pool, _)| age(workload, pool)).map(|(_, name)| name)
    }
}

/// Returns the target of a pool if it is one host name that a person wrote.
fn written_name(workload: Workload<'_>, pool: &Pool) -> Option<OwnerName> {
    let Lookup::Found(export) = workload.written_export_of(&pool.name, pool.set.as_ref()) else { return None };
    export.annotated.get().filter(|annotations| annotations.has_named_target)?;
    let Target::HostName(host) = Target::all_in(export.addresses).into_iter().next()? else { return None };
    OwnerName::parse(&host).ok()
}

/// Sorts the pool of the oldest object first.
fn age(workload: Workload<'_>, pool: &Pool) -> (Option<usize>, Timestamp) {
    let exports = workload.contributing_exports().filter(|one| one.export.cluster == pool.name);
    let created = exports.filter_map(|one| one.object.created).min();
    (pool.set.as_ref().map(|set| set.age), created.unwrap_or(Timestamp(i64::MAX)))
}
