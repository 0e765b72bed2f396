//! Keeps the holder of a lease from publishing an older report of a site than the destination has had.
//!
//! The holder may withdraw that site's addresses, because the site may be lost. It adds none, empties no name for want
//! of them, and deletes no name that may come from the newer report.
//!
//! With a [`Gap`], the published form of any name may be newer than the wanted one. Names then only lose targets, and
//! stay as they are when none would be left, unless those are known to be down and a current cluster can replace them.
//!
//! Without a stored lease, a silent server may be publishing too. Only targets that are known to be down are then withdrawn.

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
    partial::{healthy_targets, in_wire_format, merge, plain_addresses},
};
use crate::{
    RoutedName,
    lease::{Gap, Knowledge, LeaseStatus, ZoneLease},
};

/// What a holder knows only from older reports.
pub(super) struct Outdated<'a> {
    lease: &'a ZoneLease,
    clusters: BTreeSet<ClusterName>,
    gap: Option<Gap>,
    /// Another server may have taken over unnoticed.
    may_be_replaced: bool,
    /// The names that may be written in spite of the gap.
    writable: BTreeSet<OwnerName>,
    pub(super) reason: String,
}

impl<'a> Outdated<'a> {
    /// `None` if the holder has all that the lease names.
    pub(super) fn of(lease: &'a ZoneLease) -> Option<Self> {
        let (LeaseStatus { behind, gap, repeated, is_unstored, .. }, clusters) = lease.outdated();
        let reason = match gap {
            Some(Gap::Link) => "the name may come from a site whose link is missing here".to_owned(),
            Some(Gap::Report) => "the name may depend on a server whose report is missing here".to_owned(),
            _ if behind.is_empty() => format!("cluster {} has not been read since its site started", repeated.first()?),
            _ => format!("site {} may have newer facts than its last report here", behind.first()?),
        };
        let may_be_replaced = is_unstored && gap.is_some();
        Some(Self { lease, clusters, gap, may_be_replaced, writable: BTreeSet::new(), reason })
    }

    /// False if any name may have targets of a site of which nothing is known.
    pub(super) fn knows_all_sites(&self) -> bool {
        self.gap < Some(Gap::Report)
    }

    pub(super) fn allows(&self, change: &Change) -> bool {
        match change.after() {
            Some(_) => self.gap.is_none() || self.writable.contains(change.owner()),
            None => self.knows_all_sites() && self.lease.knowledge_of(change.owner()).is_some(),
        }
    }

    /// Restricts the wanted names. Returns those that keep their published form and only lose targets.
    pub(super) fn review(
        &mut self,
        zone: &PublishedZone,
        source: &dyn WantedSource,
        scope: Option<&BTreeSet<OwnerName>>,
        names: &mut [RoutedName],
        known: &BTreeMap<OwnerName, BTreeSet<Target>>,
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
        // A name with known targets that is not wanted only loses those.
        self.writable = known.keys().cloned().collect();
        if self.may_be_replaced {
            let wanted: BTreeSet<_> = names.iter().map(|name| &name.wanted.owner).collect();
            let owners: Vec<_> = scope.map_or_else(|| current.names.keys().collect(), |scope| scope.iter().collect());
            let unwanted = owners.into_iter().filter(|owner| !wanted.contains(owner));
            for published in
                unwanted.filter_map(|owner| current.names.get(owner)).filter(|one| one.ownership == Ownership::Ours)
            {
                let left = without_failed(zone, source, &published.group, &BTreeSet::new());
                reduced.extend(has_target(zone, &left).then(|| self.reduced_to(left)));
            }
            self.writable.extend(reduced.keys().cloned());
        }
        for name in names {
            let owner = name.wanted.owner.clone();
            let standing = current.names.get(&owner);
            let published = standing.filter(|one| one.ownership == Ownership::Ours);
            let is_workload = name.wanted.record.is_some() || !name.wanted.targets.is_empty();
            let has_newer_policy = name.policy.as_ref().is_some_and(|policy| newer.contains(&policy.source));
            let is_writable = if !is_workload {
                // A link that vanishes changes names too.
                self.knows_all_sites() && self.lease.knowledge_of(&owner) == Some(Knowledge::Changed)
            } else if self.gap <= Some(Gap::Records) || has_newer_policy {
                self.restrict(name, standing.map(|one| one.group.sets()).unwrap_or_default(), &BTreeSet::new());
                true
            } else if let Some(next) = published.and_then(|one| self.failover(zone, source, name, &one.group)) {
                *name = next;
                true
            } else if let Some(published) = published {
                let left = if self.may_be_replaced {
                    without_failed(zone, source, &published.group, &healthy_targets(name))
                } else {
                    self.without_unwanted(zone, name, known.get(&owner), &published.group)
                };
                reduced.extend(remainder(zone, name, &published.group, &left).map(|group| self.reduced_to(group)));
                // An emptied level refers to the one above, which adds no address.
                let is_emptied = name.wanted.targets.is_empty() && has_target(zone, &published.group);
                let may_be_live = self.may_be_replaced && has_target(zone, &left);
                reduced.contains_key(&owner) || is_emptied && !may_be_live && self.knows_all_targets(name)
            } else {
                false
            };
            if is_writable {
                self.writable.insert(owner);
            } else {
                self.writable.remove(&owner);
            }
        }
        reduced
    }

    fn reduced_to(&self, group: Group) -> (OwnerName, Desired) {
        let reason = format!("addresses are only withdrawn: {}", self.reason);
        (group.owner().clone(), Desired::Group { group, reason })
    }

    fn knows_all_targets(&self, name: &RoutedName) -> bool {
        self.knows_all_sites() && name.wanted.unsettled.is_none()
    }

    /// The name with the targets of current clusters, if they replace an address family whose published ones are all down.
    fn failover(
        &self,
        zone: &PublishedZone,
        source: &dyn WantedSource,
        name: &RoutedName,
        published: &Group,
    ) -> Option<RoutedName> {
        let mut next = self.knows_all_targets(name).then(|| name.clone())?;
        let external = name.policy.iter().flat_map(|policy| &policy.spec.external_targets);
        self.restrict(&mut next, published.sets(), &external.map(|target| target.name.clone()).collect());
        if !has_target(zone, published) || next.wanted.targets.iter().all(|one| is_published(one, published.sets())) {
            return None;
        }
        let failed = source.failed_targets(&name.wanted.owner);
        let has_healthy = next.wanted.targets.iter().any(|one| !failed.contains(&one.target));
        let left = zone.without(published, &(&failed - &healthy_targets(name)));
        let has = |group: &Group, wanted: &Rrset| group.sets().iter().any(|set| set.record_type == wanted.record_type);
        let loses_family = next.wanted.rrsets.iter().any(|wanted| has(published, wanted) && !has(&left, wanted));
        if self.may_be_replaced && has_target(zone, &left) {
            merge(
                &mut next.wanted,
                left.sets().iter().filter(|set| zone.leads_to_target(set)).filter_map(plain_addresses).collect(),
            );
        }
        (has_healthy && (loses_family || !has_target(zone, &left))).then_some(next)
    }

    /// The published sets without the targets that this site would not publish.
    fn without_unwanted(
        &self,
        zone: &PublishedZone,
        name: &RoutedName,
        known: Option<&BTreeSet<Target>>,
        published: &Group,
    ) -> Group {
        let healthy: BTreeSet<_> = healthy_targets(name).iter().filter_map(in_wire_format).collect();
        let candidates = name.policy.iter().flat_map(|policy| &policy.candidates).flat_map(|pool| &pool.targets);
        let known: BTreeSet<_> =
            candidates.flat_map(forms).chain(known.into_iter().flatten().filter_map(in_wire_format)).collect();
        zone.retaining(published, |target| {
            healthy.contains(target)
                || !self.knows_all_targets(name) && !known.contains(target)
                || OwnerName::from_wire(target).is_ok_and(|host| host.is_at_or_below(zone.apex()))
        })
    }

    /// Removes the unpublished targets of the outdated clusters, and of the `withheld` pools.
    fn restrict(
        &self,
        RoutedName { wanted, policy, .. }: &mut RoutedName,
        sets: &[RecordSet],
        withheld: &BTreeSet<ClusterName>,
    ) {
        let is_allowed = |one: &ClusterTarget| {
            !self.clusters.contains(&one.cluster) && !withheld.contains(&one.cluster) || is_published(one, sets)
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

/// The published sets without the targets that are down. A passing health check outweighs the status of a cluster.
fn without_failed(
    zone: &PublishedZone,
    source: &dyn WantedSource,
    published: &Group,
    healthy: &BTreeSet<Target>,
) -> Group {
    zone.without(published, &(&source.failed_targets(published.owner()) - healthy))
}

/// The sets to write if only the targets in `left` should stay; `None` if those are all, or none.
fn remainder(zone: &PublishedZone, name: &RoutedName, published: &Group, left: &Group) -> Option<Group> {
    // An address family that is still wanted keeps its last addresses.
    let emptied = published.sets().iter().filter(|set| {
        name.wanted.rrsets.iter().any(|wanted| wanted.record_type == set.record_type)
            && left.sets().iter().all(|other| other.record_type != set.record_type)
    });
    let group = Group::new(published.owner().clone(), left.sets().iter().chain(emptied).cloned());
    (group != *published && has_target(zone, left)).then_some(group)
}

fn has_target(zone: &PublishedZone, group: &Group) -> bool {
    group.sets().iter().any(|set| zone.leads_to_target(set))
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
