//! Keeps the holder of a lease from publishing an older report of a site than the destination has had.
//!
//! The holder may withdraw that site's addresses, because the site may be lost. It adds none, empties no name for want
//! of them, and deletes no name that may come from the newer report.

use std::{collections::BTreeSet, net::IpAddr, sync::Arc};

use mcdns_dns::{OwnerName, RecordType, Rrset};
use mcdns_model::{
    ClusterName,
    steering::{ClusterTarget, Target},
};
use mcdns_plan::{Content, CurrentZone, RecordSet, type_family};

use super::partial::in_wire_format;
use crate::{RoutedName, lease::ZoneLease};

/// The clusters that a holder knows from older reports.
pub(super) struct Outdated<'a> {
    lease: &'a ZoneLease,
    clusters: BTreeSet<ClusterName>,
    pub(super) reason: String,
}

impl<'a> Outdated<'a> {
    /// `None` if no report is older than the lease says.
    pub(super) fn of(lease: &'a ZoneLease) -> Option<Self> {
        let sites = lease.outdated_clusters();
        let reason = format!("site {} may have newer facts than its last report here", sites.keys().next()?);
        Some(Self { lease, clusters: sites.into_values().flatten().collect(), reason })
    }

    pub(super) fn may_delete(&self, name: &OwnerName) -> bool {
        self.lease.is_own_name(name)
    }

    /// Removes the targets of these clusters that are not published.
    pub(super) fn restrict(&self, names: &mut [RoutedName], current: &CurrentZone) {
        self.lease.note_own_names(names.iter().map(|name| &name.wanted.owner));
        for RoutedName { wanted, policy, .. } in names {
            let sets = current.names.get(&wanted.owner).map(|standing| standing.group.sets()).unwrap_or_default();
            let is_allowed = |one: &ClusterTarget| !self.clusters.contains(&one.cluster) || is_published(one, sets);
            if let Some(policy) = policy.as_mut().map(Arc::make_mut) {
                for pools in [&mut policy.active, &mut policy.healthy, &mut policy.candidates] {
                    pools.retain_mut(|pool| {
                        pool.targets.retain(is_allowed);
                        !pool.targets.is_empty()
                    });
                }
            }
            let removed: Vec<_> = wanted.targets.extract_if(.., |one| !is_allowed(one)).collect();
            if removed.is_empty() {
                continue;
            }
            let removed = &addresses(&removed) - &addresses(&wanted.targets);
            for rrset in wanted.rrsets.iter_mut().filter(|rrset| type_family(rrset.record_type) == RecordType::A) {
                let data = rrset.data().iter().filter(|data| !removed.contains(&***data)).cloned().collect();
                *rrset = Rrset::new(rrset.record_type, rrset.ttl, data);
            }
            wanted.rrsets.retain(|rrset| !rrset.data().is_empty());
            if wanted.targets.is_empty() {
                (wanted.unsettled, *policy) = (Some(self.reason.clone()), None);
            }
        }
    }
}

/// The addresses of targets as RDATA.
fn addresses(targets: &[ClusterTarget]) -> BTreeSet<Vec<u8>> {
    let encode = |address: &IpAddr| in_wire_format(&Target::Address(*address));
    targets.iter().flat_map(|one| &one.addresses).filter_map(encode).collect()
}

/// A load balancer is published by its host name or by its addresses.
fn is_published(target: &ClusterTarget, sets: &[RecordSet]) -> bool {
    let mut forms = addresses(std::slice::from_ref(target));
    forms.extend(in_wire_format(&target.target));
    sets.iter().filter(|set| type_family(set.record_type) == RecordType::A).any(|set| match &set.content {
        Content::Alias(host) => forms.contains(host.as_wire()),
        Content::Data(data) => data.iter().any(|one| forms.contains(&**one)),
    })
}
