//! Decides when the deletion guard lets a deleted policy, drain or similar resource go.
//!
//! A deletion *settles* while the guard waits for further deletions, in order to judge them together.
//!
//! Each such resource is *attached* to other objects, its *owners*: for example, a TrafficPolicy to its records, and a
//! Drain to its KubeFedCluster. A deleted resource stays in effect while an owner is settling or held. Otherwise a host
//! that came back empty would keep its records, but send traffic to standby and drained clusters.
//!
//! A policy or a drain can also be settling or held itself. It is removed once neither reason applies.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_model::{
    ObjectKey, Observation, RecordId, Resource, ResourceKind, Timestamp, collections::CollectBTree as _, traffic::after,
};

use super::{
    Holds, cluster_key, group_of,
    rule::{DraftModel, apex_of},
};
use crate::store::Model;

impl Holds {
    /// Defers the deletion of an attached resource until [`Holds::remove_unattached`].
    pub(super) fn defer(&mut self, key: &ObjectKey, draft: &DraftModel<'_>, now: Option<Timestamp>) {
        // Policies and drains have watches of their own, which may report a deletion before that of the records.
        let has_own_watch = !key.kind.is_companion();
        let guard = &self.transient.thresholds;
        let owner_could_be_held = || {
            let owners = owners(key, draft.model, draft.system_namespace);
            owners.iter().any(|owner| draft.could_hold(guard, &group_of(owner), 0))
        };
        let wait = match now {
            Some(now) if has_own_watch && owner_could_be_held() => Some(after(now, guard.settle)),
            _ => None,
        };
        self.transient.deferred.entry(key.clone()).or_insert(wait);
    }

    /// Defers the policies and drains of recovered and adopted holds, whose deletion this process has not seen. Such
    /// holds come from the state directory or from another replica.
    pub(super) fn defer_held(&mut self) {
        for key in self.held.iter().filter(|((_, kind), _)| kind.is_traffic()).flat_map(|(_, hold)| &*hold.keys) {
            self.transient.deferred.entry(key.clone()).or_default();
        }
    }

    /// Finds the policies that are held, alone or with an owner. These lose conflicts with existing policies, except
    /// during a restore from a backup, when they may still return.
    pub(super) fn review_held_policies(&mut self) {
        let held = self.transient.deferred.iter().filter(|(key, wait)| {
            key.kind == ResourceKind::TrafficPolicy
                && !self.restores.covers(key)
                && (self.hold_of(key).is_some() || wait.is_none() && !self.is_settling(key))
        });
        let held: BTreeSet<_> = held.map(|(key, _)| key.namespaced_name()).collect_btree();
        let changed = held.symmetric_difference(&self.transient.held_policies);
        self.transient.policy_changes.extend(changed.map(|name| (name.clone(), held.contains(name))));
        self.transient.held_policies = held;
    }

    /// Removes the deleted resources that have finished waiting, unless they or an owner are settling or held.
    pub(super) fn remove_unattached(&mut self, draft: &mut DraftModel<'_>, now: Option<Timestamp>) {
        self.transient.deferred.retain(|key, _| draft.exists(key));
        for wait in self.transient.deferred.values_mut() {
            wait.take_if(|end| now.is_none_or(|now| *end <= now));
        }
        let keeps_objects = !self.held.is_empty()
            || !self.transient.postponed.is_empty()
            || self.transient.series.values().any(|series| !series.keys.is_empty());
        let is_kept = |key: &ObjectKey| {
            let is_attached = || owners(key, draft.model, draft.system_namespace).iter().any(|one| self.contains(one));
            let awaits_restore = self.restores.covers(key) && !key.kind.is_companion();
            // A resource that was adopted or created in this step is not in the model yet, so its owners are unknown.
            let may_be_attached = keeps_objects && !draft.model.contains(key);
            self.contains(key)
                || self
                    .transient
                    .deferred
                    .get(key)
                    .is_some_and(|wait| wait.is_some() || awaits_restore || may_be_attached || is_attached())
        };
        let unattached = self.transient.deferred.keys().filter(|key| !is_kept(&spec_of(key)));
        let unattached: Vec<ObjectKey> = unattached.cloned().collect();
        for key in unattached {
            self.transient.deferred.remove(&key);
            draft.accept(Observation { key, object: None });
        }
    }

    /// Takes over the resources that another replica keeps for a hold.
    pub(super) fn adopt_attached(&mut self, attached: Vec<Observation>, draft: &mut DraftModel<'_>) {
        for observation in attached.into_iter().filter(|one| one.object.is_some()) {
            if !draft.exists(&observation.key) {
                self.transient.deferred.insert(observation.key.clone(), None);
                draft.accept(observation);
            }
        }
    }
}

/// Returns the objects that a resource is attached to.
pub(super) fn owners(key: &ObjectKey, model: &Model, system_namespace: &Arc<str>) -> Vec<ObjectKey> {
    let same = |kind| vec![ObjectKey { kind, ..key.clone() }];
    match (key.kind, model.resource_at(&spec_of(key)).map(|(_, resource)| resource)) {
        (_, Some(Resource::TrafficPolicy(policy))) => {
            policy.records().flat_map(|one| record_owners(&one, model, system_namespace)).collect()
        }
        (_, Some(Resource::Drain(drain, _))) => vec![cluster_key(&drain.cluster, system_namespace)],
        (ResourceKind::DomainRules, _) => same(ResourceKind::Domain),
        (ResourceKind::ServicePools, _) => same(ResourceKind::ServiceRecord),
        (ResourceKind::IngressPools, _) => same(ResourceKind::IngressRecord),
        _ if key.is_template_backends() => same(ResourceKind::KarmadaIngress),
        (ResourceKind::IngressBackends, _) => same(ResourceKind::Ingress),
        (ResourceKind::NodeNetworks, _) => same(ResourceKind::Node),
        _ => Vec::new(),
    }
}

/// Returns the objects that keep the target of a policy in the answers. A discovered workload has no record object, so
/// these are the objects that supply its addresses, their clusters and its Domains.
fn record_owners(target: &RecordId, model: &Model, system_namespace: &Arc<str>) -> Vec<ObjectKey> {
    if let Some(object) = target.object_key() {
        return vec![object];
    }
    let mut owners = Vec::new();
    for discovered in model.records_of(target).filter_map(|record| model.discovered.get(&record)) {
        owners.extend(discovered.exports().map(|export| export.key.clone()));
        owners.extend(discovered.clusters.keys().map(|cluster| cluster_key(cluster, system_namespace)));
        let host = discovered.host.as_ref().and_then(|host| OwnerName::parse(host).ok());
        let domains = model.domains.iter().filter(|(name, domain)| match &host {
            Some(host) => apex_of(domain).is_some_and(|apex| host.is_at_or_below(&apex)),
            None => name.name == discovered.domain,
        });
        owners.extend(domains.map(|(name, _)| ObjectKey::host(ResourceKind::Domain, &name.namespace, &name.name)));
    }
    owners
}

/// Maps the status of a policy or drain to its spec. A deleted status stays in effect only while the deleted spec does.
pub(super) fn spec_of(key: &ObjectKey) -> ObjectKey {
    let kind = match key.kind {
        ResourceKind::PolicyStatus => ResourceKind::TrafficPolicy,
        ResourceKind::DrainStatus => ResourceKind::Drain,
        _ => return key.clone(),
    };
    ObjectKey { kind, ..key.clone() }
}
