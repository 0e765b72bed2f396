//! Keeps the holder of a lease from publishing an older report of a site than the destination has had.
//!
//! The holder may withdraw that site's addresses, because the site may be lost. It adds none, empties no name for want
//! of them, and deletes no name that may come from the newer report.
//!
//! With a [`Gap`], the published form of any name may be newer than the wanted one. Names then only lose targets, and
//! are replaced when none is left.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use mcdns_dns::{OwnerName, RecordType, Rrset};
use mcdns_model::{
    ClusterName,
    steering::{ClusterTarget, Target},
};
use mcdns_plan::{Change, Content, CurrentZone, Desired, Group, Ownership, RecordSet, type_family};

use super::{
    PublishedZone, WantedSource,
    partial::{healthy_targets, in_wire_format},
};
use crate::{
    RoutedName,
    lease::{Gap, Knowledge, ZoneLease},
};

/// What a holder knows only from older reports.
pub(super) struct Outdated<'a> {
    lease: &'a ZoneLease,
    clusters: BTreeSet<ClusterName>,
    gap: Option<Gap>,
    /// The names that may be written in spite of the gap.
    writable: BTreeSet<OwnerName>,
    pub(super) reason: String,
}

impl<'a> Outdated<'a> {
    /// `None` if the holder has all that the lease names.
    pub(super) fn of(lease: &'a ZoneLease) -> Option<Self> {
        let (sites, gap) = lease.outdated();
        let reason = match gap {
            Some(Gap::Link) => "the name may come from a site whose link is missing here".to_owned(),
            _ => format!("site {} may have newer facts than its last report here", sites.keys().next()?),
        };
        Some(Self { lease, clusters: sites.into_values().flatten().collect(), gap, writable: BTreeSet::new(), reason })
    }

    pub(super) fn allows(&self, change: &Change) -> bool {
        match change.after() {
            Some(_) => self.gap.is_none() || self.writable.contains(change.owner()),
            None => self.gap != Some(Gap::Link) && self.lease.knowledge_of(change.owner()).is_some(),
        }
    }

    /// Restricts the wanted names. Returns those that keep their published form and only lose targets.
    pub(super) fn review(
        &mut self,
        zone: &PublishedZone,
        source: &dyn WantedSource,
        names: &mut [RoutedName],
        current: &CurrentZone,
    ) -> BTreeMap<OwnerName, Desired> {
        self.lease.note_names(names.iter().map(|name| &name.wanted.owner), Knowledge::Wanted);
        let newer = match self.gap {
            Some(Gap::Configuration(version)) => {
                let policies = names.iter().filter_map(|name| Some(name.policy.as_ref()?.source.clone()));
                source.policies_newer_than(version, policies.collect())
            }
            _ => BTreeSet::new(),
        };
        let mut reduced = BTreeMap::new();
        for name in names {
            let is_current = self.gap.is_none() || name.policy.as_ref().is_some_and(|one| newer.contains(&one.source));
            let owner = name.wanted.owner.clone();
            let standing = current.names.get(&owner);
            self.restrict(name, standing.map(|one| one.group.sets()).unwrap_or_default(), is_current);
            let published = standing.filter(|one| one.ownership == Ownership::Ours).map(|one| &one.group);
            if is_current || name.wanted.unsettled.is_some() {
                self.writable.insert(owner);
            } else if name.wanted.record.is_none() && name.wanted.targets.is_empty() {
                // A link that vanishes changes names too.
                let is_changed =
                    self.gap != Some(Gap::Link) && self.lease.knowledge_of(&owner) == Some(Knowledge::Changed);
                self.writable.extend(is_changed.then_some(owner));
            } else {
                let left = published.and_then(|group| self.remainder(zone, name, group));
                if left.is_none() || left.as_ref() != published {
                    let reason = format!("addresses are only withdrawn: {}", self.reason);
                    reduced.extend(left.map(|group| (owner.clone(), Desired::Group { group, reason })));
                    self.writable.insert(owner);
                }
            }
        }
        reduced
    }

    /// The published sets without the targets to withdraw; `None` if that would leave clients without an address.
    fn remainder(&self, zone: &PublishedZone, name: &RoutedName, published: &Group) -> Option<Group> {
        let healthy: BTreeSet<_> = healthy_targets(name).iter().filter_map(in_wire_format).collect();
        let candidates = name.policy.iter().flat_map(|policy| &policy.candidates).flat_map(|pool| &pool.targets);
        let candidates: BTreeSet<_> = candidates.flat_map(forms).collect();
        let left = zone.retaining(published, |target| {
            healthy.contains(target)
                || self.gap == Some(Gap::Link) && !candidates.contains(target)
                || OwnerName::from_wire(target).is_ok_and(|host| host.is_at_or_below(zone.apex()))
        });
        let has = |group: &Group, wanted: &Rrset| group.sets().iter().any(|set| set.record_type == wanted.record_type);
        let loses_type = name.wanted.rrsets.iter().any(|wanted| has(published, wanted) && !has(&left, wanted));
        (!loses_type && left.sets().iter().any(|set| zone.leads_to_target(set))).then_some(left)
    }

    /// Removes the unpublished targets of the outdated clusters, and those that an outdated policy lists itself.
    fn restrict(&self, RoutedName { wanted, policy, .. }: &mut RoutedName, sets: &[RecordSet], is_current: bool) {
        let external = policy.iter().filter(|_| !is_current).flat_map(|policy| &policy.spec.external_targets);
        let external: BTreeSet<_> = external.map(|target| target.name.clone()).collect();
        let is_allowed = |one: &ClusterTarget| {
            !self.clusters.contains(&one.cluster) && !external.contains(&one.cluster) || is_published(one, sets)
        };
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
            return;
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

/// The addresses of targets as RDATA.
fn addresses(targets: &[ClusterTarget]) -> BTreeSet<Vec<u8>> {
    let encode = |address: &IpAddr| in_wire_format(&Target::Address(*address));
    targets.iter().flat_map(|one| &one.addresses).filter_map(encode).collect()
}

/// A load balancer is published by its host name or by its addresses.
fn forms(target: &ClusterTarget) -> BTreeSet<Vec<u8>> {
    let mut forms = addresses(std::slice::from_ref(target));
    forms.extend(in_wire_format(&target.target));
    forms
}

fn is_published(target: &ClusterTarget, sets: &[RecordSet]) -> bool {
    let forms = forms(target);
    sets.iter().filter(|set| type_family(set.record_type) == RecordType::A).any(|set| match &set.content {
        Content::Alias(host) => forms.contains(host.as_wire()),
        Content::Data(data) => data.iter().any(|one| forms.contains(&**one)),
    })
}
