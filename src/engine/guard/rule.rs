//! Decides whether the deletion guard holds a deletion. It does if most objects of a *group* (one kind in one cluster)
//! are deleted at once, or if many objects depend on the deleted ones, as records depend on their Domain.
//!
//! A deletion *settles* while the guard waits for further deletions, in order to judge them together.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    Object, ObjectKey, Observation, RecordId, Resource, ResourceKind, Scope,
    collections::{SortedMap, SortedSet},
    hold::Threshold,
};

use super::{ENDPOINTS, GroupCounts, HoldReason, NameLoss, ObjectGroup, PreviousNames, group_of};
use crate::{adapters::Discovery, facts::Facts, store::Model};

/// The thresholds of the deletion guard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DeletionGuard {
    /// The minimum number of deleted or dependent objects for a hold; 0 turns the guard off.
    pub min_objects: u32,
    /// The minimum percentage of a kind in one cluster that must be deleted for a hold.
    pub percent: u32,
    /// How long a deletion in the host waits for more to follow.
    pub settle: Duration,
    /// Deletions in the host that are at most this far apart count together.
    pub window: Duration,
}

impl Default for DeletionGuard {
    fn default() -> Self {
        let Threshold { min_objects, percent } = Threshold::DEFAULT;
        Self { min_objects, percent, settle: Duration::from_secs(1), window: Duration::from_secs(10) }
    }
}

impl DeletionGuard {
    /// The size from which a deletion is held.
    pub fn threshold(&self) -> Threshold {
        Threshold { min_objects: self.min_objects, percent: self.percent }
    }

    /// Whether this number of objects reaches the threshold.
    pub fn is_many(&self, count: usize) -> bool {
        self.threshold().is_many(count)
    }

    /// Whether this share of objects reaches the threshold.
    pub fn is_most(&self, part: usize, total: usize) -> bool {
        self.threshold().is_most(part, total)
    }
}

/// The engine's objects as they will be once the changes that the guard has accepted so far are applied.
pub(super) struct DraftModel<'a> {
    pub(super) model: &'a Model,
    pub(super) discovery: &'a Discovery,
    pub(super) system_namespace: &'a Arc<str>,
    pub(super) accepted: Vec<Observation>,
    /// Clusters, including the host, that have lost an object.
    pub(super) shrunk: SortedSet<Scope>,
    pub(super) previous: &'a dyn PreviousNames,
    counts: &'a mut GroupCounts,
    /// Accepted changes in the host, and creations and deletions in members.
    changed: SortedMap<ObjectKey, Option<Arc<Object>>>,
}

/// Deleted objects of one group, to be compared with the thresholds.
pub(super) struct Deletion<'a> {
    pub(super) group: &'a ObjectGroup,
    /// The objects that are deleted and not held yet.
    pub(super) keys: &'a BTreeSet<ObjectKey>,
    /// The objects of the group that are held already.
    pub(super) held: &'a BTreeSet<ObjectKey>,
    /// Held objects of another namespace, which count neither as deleted nor as existing.
    pub(super) apart: &'a BTreeSet<ObjectKey>,
    /// How many objects were removed by earlier deletions that count together with this one.
    pub(super) removed: usize,
}

impl Deletion<'_> {
    fn contains(&self, key: &ObjectKey) -> bool {
        self.keys.contains(key) || self.held.contains(key)
    }
}

/// What depends on deleted Domains.
struct DomainLoss {
    /// For each deleted Domain, how many objects have names in it, and how many would lose them. A Domain without such
    /// objects has no entry.
    by_domain: SortedMap<Arc<str>, NameLoss>,
    /// No valid Domain would remain.
    is_last: bool,
}

impl<'a> DraftModel<'a> {
    pub(super) fn new(facts: &'a Facts, previous: &'a dyn PreviousNames, counts: &'a mut GroupCounts) -> Self {
        Self {
            model: facts.model(),
            discovery: facts.discovery(),
            system_namespace: &facts.options().system_namespace,
            accepted: Vec::new(),
            shrunk: SortedSet::new(),
            previous,
            counts,
            changed: SortedMap::new(),
        }
    }

    pub(super) fn exists(&self, key: &ObjectKey) -> bool {
        self.changed.get(key).map_or_else(|| self.model.contains(key), Option::is_some)
    }

    /// The accepted objects that the model does not have.
    pub(super) fn created(&self) -> impl Iterator<Item = (&ObjectKey, &Object)> {
        let new = self.changed.iter().filter(|(key, _)| !self.model.contains(key));
        new.filter_map(|(key, object)| Some((key, object.as_deref()?)))
    }

    pub(super) fn accept(&mut self, observation: Observation) {
        let Observation { key, object } = &observation;
        if key.scope != Scope::World {
            let is_change = self.exists(key) != object.is_some();
            if is_change || key.scope == Scope::Host {
                self.changed.insert(key.clone(), object.clone());
            }
            if is_change && self.is_guarded(key) {
                let count = self.counts.entry(group_of(key)).or_default();
                *count = if object.is_some() { *count + 1 } else { count.saturating_sub(1) };
            }
            if is_change && object.is_none() {
                self.shrunk.insert(key.scope.clone());
            }
        }
        self.accepted.push(observation);
    }

    /// Removes objects. A policy or a drain must stay while an object that it refers to is held, so only
    /// [`super::Holds::remove_unattached`] removes them.
    pub(super) fn remove(&mut self, keys: impl IntoIterator<Item = ObjectKey>) {
        for key in keys {
            if key.kind.is_traffic() {
                self.shrunk.insert(key.scope);
            } else {
                self.accept(Observation { key, object: None });
            }
        }
    }

    /// False for objects that never count and are never held.
    pub(super) fn is_guarded(&self, key: &ObjectKey) -> bool {
        match key.kind {
            ResourceKind::Domain | ResourceKind::Cluster | ResourceKind::Drain => {
                key.namespace == *self.system_namespace
            }
            // The external-dns webhook has a deletion guard of its own, and acknowledges a deletion only once it is
            // served.
            ResourceKind::DnsEndpoint(_) => key.endpoint().is_some_and(|id| !id.is_from_webhook(self.system_namespace)),
            kind => !kind.is_companion() && key.scope != Scope::World,
        }
    }

    pub(super) fn count(&self, scope: &Scope, kind: ResourceKind) -> usize {
        self.count_of(&(scope.clone(), kind))
    }

    pub(super) fn count_of(&self, group: &ObjectGroup) -> usize {
        self.counts.get(group).copied().unwrap_or_default()
    }

    /// True if deleting the rest of the group could lead to a hold. Otherwise a deletion need not settle.
    pub(super) fn could_hold(&self, guard: &DeletionGuard, group: &ObjectGroup, removed: usize) -> bool {
        if group.1.is_discovered() {
            return guard.is_many(self.discovery.max_users() + removed);
        }
        // `domain_loss` visits every dependant, so it runs last, when the dependants are known to be few.
        guard.is_many(self.count_of(group) + removed)
            || self.has_many_dependants(guard, group)
            || group.1 == ResourceKind::Domain
                && guard.threshold().is_enabled()
                && !self.domain_loss(|_| true).by_domain.is_empty()
    }

    /// Returns why a deletion is held, if it is.
    pub(super) fn hold_reason(&self, guard: &DeletionGuard, deletion: &Deletion<'_>) -> Option<HoldReason> {
        let (scope, kind) = deletion.group;
        if kind.is_discovered() {
            return self.discovered_hold_reason(guard, deletion);
        }
        // Kubernetes is phasing out Endpoints, and mcdns ignores them in a cluster that has EndpointSlices.
        if *kind == ResourceKind::Endpoints && self.count(scope, ResourceKind::EndpointSlice) > 0 {
            return None;
        }
        let deleted = deletion.keys.len() + deletion.held.len() + deletion.removed;
        let total = self.count(scope, *kind).saturating_sub(deletion.apart.len()) + deletion.removed;
        if guard.is_many(deleted) {
            let (used, total_used) = self.without_ignored(deletion).unwrap_or((deleted, total));
            if deleted >= total || guard.is_many(used) && guard.is_most(used, total_used) {
                return Some(HoldReason::Many);
            }
        }
        let is_needed = match kind {
            ResourceKind::Domain => self.is_large_loss(guard, &self.domain_loss(|key| deletion.contains(key))),
            _ if !self.has_many_dependants(guard, deletion.group) => false,
            // One Node is enough to locate a cluster.
            ResourceKind::Node => deleted >= total,
            _ => guard.is_most(deleted, total),
        };
        is_needed.then_some(HoldReason::Needed)
    }

    /// Whether enough objects still depend on the held ones to justify the hold.
    pub(super) fn is_needed(&self, guard: &DeletionGuard, group: &ObjectGroup, held: &BTreeSet<ObjectKey>) -> bool {
        if group.1.is_discovered() {
            return guard.is_many(self.affected(group, &held.iter().collect()));
        }
        if group.1 != ResourceKind::Domain {
            return self.has_many_dependants(guard, group);
        }
        let loss = self.domain_loss(|key| held.contains(key));
        // If no dependant is known, the hold ends only if one has just been deleted. Otherwise the dependants may not
        // have been read yet.
        let gives_names =
            |key| RecordId::of(key).is_some() || key.endpoint().is_some() || self.discovery.gives_names(key);
        let has_lost_dependant = || self.changed.iter().any(|(key, object)| object.is_none() && gives_names(key));
        self.is_large_loss(guard, &loss) || loss.by_domain.is_empty() && !has_lost_dependant()
    }

    fn is_large_loss(&self, guard: &DeletionGuard, loss: &DomainLoss) -> bool {
        loss.by_domain.values().any(|loss| loss.is_most(guard.threshold()))
            || loss.is_last && self.has_many_dependants(guard, &(Scope::Host, ResourceKind::Domain))
    }

    /// Whether many objects lose their names if the whole group is deleted.
    fn has_many_dependants(&self, guard: &DeletionGuard, (scope, kind): &ObjectGroup) -> bool {
        let kinds: &[ResourceKind] = match kind {
            ResourceKind::Domain => &[ResourceKind::ServiceRecord, ResourceKind::IngressRecord, ENDPOINTS],
            ResourceKind::Cluster => &[ResourceKind::ServiceRecord, ResourceKind::IngressRecord],
            ResourceKind::Member | ResourceKind::Node => &[ResourceKind::Service, ResourceKind::Ingress],
            _ => return false,
        };
        let member = if let Scope::Member(cluster) = scope { Some(cluster) } else { None };
        let discovered = self.discovered(member).take(guard.min_objects as usize).count();
        let imports = self
            .counts
            .iter()
            .filter(|((_, other), _)| *kind == ResourceKind::Cluster && *other == ResourceKind::ServiceImport);
        let counts = kinds.iter().map(|kind| self.count(scope, *kind)).chain(imports.map(|(_, count)| *count));
        guard.is_many(counts.sum::<usize>() + discovered)
    }

    /// Returns the numbers of deleted and of all objects, counting only those that produce names. Returns `None` for
    /// kinds whose objects all count.
    fn without_ignored(&self, deletion: &Deletion<'_>) -> Option<(usize, usize)> {
        let kind = deletion.group.1;
        if !matches!(
            kind,
            ResourceKind::Domain
                | ResourceKind::ServiceRecord
                | ResourceKind::IngressRecord
                | ResourceKind::DnsEndpoint(_)
        ) {
            return None;
        }
        let mut deleted = deletion.removed;
        let mut total = deletion.removed;
        for (key, _) in self.in_use(kind).filter(|(key, _)| !deletion.apart.contains(key)) {
            deleted += usize::from(deletion.contains(&key));
            total += 1;
        }
        Some((deleted, total))
    }

    fn domain_loss(&self, is_deleted: impl Fn(&ObjectKey) -> bool) -> DomainLoss {
        // Whether each Domain is deleted, and the Domains of each zone.
        let mut deleted = BTreeMap::new();
        let mut zones = SortedMap::<_, Vec<_>>::new();
        for (key, object) in self.in_use(ResourceKind::Domain) {
            let held = self.model.held_domains.iter().filter(|version| version.domain == key.name);
            for apex in held.map(|version| version.zone.clone()).chain(apex_of(object)) {
                zones.entry(apex).or_default().push(key.name.clone());
            }
            deleted.insert(key.name.clone(), is_deleted(&key));
        }
        // Both closures return whether a name would be lost, and the deleted Domain that it belongs to.
        let of_service = |domain: &Arc<str>| (*deleted.get(domain)?).then(|| (true, domain.clone()));
        let of_host = |name: &str| {
            let mut above = std::iter::successors(name.parse().ok(), OwnerName::parent)
                .filter_map(|apex| zones.get(&apex))
                .peekable();
            let domain = above.peek()?.iter().find(|domain| deleted[*domain])?.clone();
            Some((above.flatten().all(|domain| deleted[domain]), domain))
        };
        let kinds = [ResourceKind::ServiceRecord, ResourceKind::IngressRecord, ENDPOINTS];
        let objects =
            kinds.into_iter().flat_map(|kind| self.in_use(kind)).filter_map(|(_, object)| match &object.resource {
                Resource::ServiceRecord(record) => of_service(&record.domain_ref),
                Resource::IngressRecord(record) => record.hosts.iter().filter_map(|host| of_host(host)).max(),
                Resource::DnsEndpoint(rrsets) => rrsets.iter().filter_map(|entry| of_host(&entry.rrset.owner)).max(),
                _ => None,
            });
        let discovered = self.discovered(None).filter(|(key, _)| !self.previous.has_no_claims(key));
        let discovered =
            discovered.filter_map(|(_, one)| one.host.as_deref().map_or_else(|| of_service(&one.domain), of_host));
        let mut by_domain = SortedMap::<_, NameLoss>::new();
        for (is_lost, domain) in objects.chain(discovered) {
            by_domain.entry(domain).or_default().add(is_lost);
        }
        DomainLoss { by_domain, is_last: deleted.values().all(|is_deleted| *is_deleted) }
    }

    /// The Domains, records or DNSEndpoints that the engine does not ignore.
    fn in_use(&self, kind: ResourceKind) -> impl Iterator<Item = (ObjectKey, &Object)> {
        let model = self.model;
        let key = |name| kind.key(Scope::Host, name);
        let known: Vec<(ObjectKey, &Object)> = match kind {
            ResourceKind::Domain => model.domains.iter().map(|(name, object)| (key(name), &**object)).collect(),
            ResourceKind::ServiceRecord => {
                model.services.iter().filter_map(|(name, facts)| Some((key(name), facts.record.as_deref()?))).collect()
            }
            ResourceKind::IngressRecord => {
                model.ingresses.iter().filter_map(|(name, facts)| Some((key(name), facts.record.as_deref()?))).collect()
            }
            _ => model.foreign.iter().map(|(id, object)| (id.key(), &**object)).collect(),
        };
        let changed = self.changed.iter().filter(move |(key, _)| group_of(key).1 == kind);
        let changed = changed.filter_map(|(key, object)| Some((key.clone(), object.as_deref()?)));
        let all = known.into_iter().filter(|(key, _)| !self.changed.contains_key(key)).chain(changed);
        all.filter(|(key, object)| self.is_guarded(key) && !self.is_ignored(key, object))
    }

    fn is_ignored(&self, key: &ObjectKey, object: &Object) -> bool {
        match RecordId::of(key) {
            Some(record) => self.previous.has_no_claims(&record),
            None if key.kind == ResourceKind::Domain => apex_of(object).is_none(),
            None => key.endpoint().is_some_and(|id| self.model.is_output(&id) || self.previous.has_no_names(&id)),
        }
    }
}

pub(super) fn apex_of(domain: &Object) -> Option<OwnerName> {
    let Resource::Domain(fact) = &domain.resource else { return None };
    OwnerName::parse_host(&fact.domain, false).ok()
}
