//! Finds the host names that publishers get as a CNAME, because a person has written a name as their target.
//!
//! A CDN or a tunnel answers each client with other addresses, or with none that work elsewhere. So the addresses that
//! mcdns has resolved must not replace its name. mcdns's own server still answers with them.

use mcdns_dns::{OwnerName, Ttl};
use mcdns_model::{health::ClusterPhase, steering::Target};

use super::{Context, compute::ComputedRecord};
use crate::{
    adapters::{NameClaim, Workload},
    store::Lookup,
    traffic::ClusterResult,
};

/// The CNAME of a host name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NamedTarget {
    pub(crate) name: OwnerName,
    /// It does not depend on the TTL of the target's addresses.
    pub(crate) ttl: Ttl,
}

impl Context<'_> {
    /// Returns the one written name that is the target in all clusters, unless something must choose among them.
    pub(super) fn named_target(
        &self,
        workload: Workload<'_>,
        claim: &NameClaim<'_>,
        computed: &ComputedRecord,
    ) -> Option<NamedTarget> {
        let traffic = &computed.traffic;
        let target_in = |cluster: &ClusterResult| {
            let Lookup::Found(export) = workload.written_export_in(cluster.name()) else { return None };
            export.annotated.get().filter(|annotations| annotations.has_named_target)?;
            Target::all_in(export.addresses).into_iter().next()
        };
        let present = traffic.clusters.iter().filter(|one| one.is_placed() && !one.is_absent());
        let mut targets = present.clone().map(target_in);
        let first = targets.next()??;
        let Target::HostName(host) = &first else { return None };
        let is_steered = traffic.source.is_some() || !traffic.sets.is_empty();
        let is_cordoned = present.clone().all(|one| one.pool.phase == ClusterPhase::Cordoned);
        let is_own = self.model.own_targets.contains_key(host) || self.target_loops.contains(host);
        // A name without addresses may belong to another view.
        let is_in_view = self.model.view.is_none() || !computed.wanted.is_empty();
        if is_steered || is_cordoned || is_own || !is_in_view || targets.any(|other| other.as_ref() != Some(&first)) {
            return None;
        }
        let written = Ttl::try_from(claim.ttl).ok().filter(|ttl| *ttl != 0);
        let ttl = written.unwrap_or_else(|| self.facts.default_ttl(&claim.source));
        Some(NamedTarget { name: OwnerName::parse(host).ok()?, ttl })
    }
}
