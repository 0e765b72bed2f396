//! Deletions of policies, drains and other extensions.
//!
//! They are never held for their own sake. Each is *attached* to other objects, and stays in effect while one of those
//! is settling or held. Otherwise a host that came back empty would keep its records, but send traffic to standby and
//! drained clusters.

use std::sync::Arc;

use super::{
    Holds, cluster_key, group_of,
    rule::{Draft, apex_of},
};
use crate::{
    dns::OwnerName,
    model::{Extension, ExtensionKind, Kind, Model, ObjectKey, Observation, RecordKey, Timestamp},
    traffic::after,
};

impl Holds {
    /// Defers the deletion of an extension until [`Holds::remove_unattached`].
    pub(super) fn defer(&mut self, key: &ObjectKey, draft: &Draft<'_>, now: Option<Timestamp>) {
        // Policies and drains have watches of their own, which may report a deletion before that of the records.
        let has_own_watch = !key.is_companion();
        let guard = &self.local.guard;
        let could_follow = || {
            let owners = owners(key, draft.model, draft.system_namespace);
            owners.iter().any(|owner| draft.could_hold(guard, &group_of(owner), 0))
        };
        let wait = now.filter(|_| has_own_watch && could_follow()).map(|now| after(now, guard.settle));
        self.local.deferred.entry(key.clone()).or_insert(wait);
    }

    /// Removes the deleted extensions that nothing keeps.
    pub(super) fn remove_unattached(&mut self, draft: &mut Draft<'_>, now: Option<Timestamp>) {
        self.local.deferred.retain(|key, _| draft.exists(key));
        for wait in self.local.deferred.values_mut() {
            wait.take_if(|end| now.is_none_or(|now| *end <= now));
        }
        let is_kept = |key: &ObjectKey| {
            let is_attached = || owners(key, draft.model, draft.system_namespace).iter().any(|one| self.is_held(one));
            let awaits_restore = self.restore.is_some() && !key.is_companion();
            // One that was just restored is not in the model yet, and its owners are held.
            self.local
                .deferred
                .get(key)
                .is_some_and(|wait| wait.is_some() || awaits_restore || !draft.model.contains(key) || is_attached())
        };
        let unattached = self.local.deferred.keys().filter(|key| !is_kept(&spec_of(key)));
        let unattached: Vec<ObjectKey> = unattached.cloned().collect();
        for key in &unattached {
            self.local.deferred.remove(key);
        }
        draft.remove(unattached);
    }

    /// Takes over the extensions that another replica keeps for a hold.
    pub(super) fn restore_attached(&mut self, attached: Vec<Observation>, draft: &mut Draft<'_>) {
        for observation in attached.into_iter().filter(|one| one.object.is_some()) {
            if !draft.exists(&observation.key) {
                self.local.deferred.insert(observation.key.clone(), None);
                draft.accept(observation);
            }
        }
    }
}

/// Returns the objects that an extension is attached to.
pub(super) fn owners(key: &ObjectKey, model: &Model, system_namespace: &Arc<str>) -> Vec<ObjectKey> {
    let same = |kind| vec![ObjectKey { kind, name: key.plain_name().0.into(), ..key.clone() }];
    match (key.extension_kind(), model.extension_at(&spec_of(key)).map(|(_, extension)| extension)) {
        (_, Some(Extension::TrafficPolicy(policy))) => {
            policy.records(&key.namespace).flat_map(|one| record_owners(&one, model, system_namespace)).collect()
        }
        (_, Some(Extension::Drain(drain))) => vec![cluster_key(&drain.cluster, system_namespace)],
        (Some(ExtensionKind::DomainRules), _) => same(Kind::Domain),
        (Some(ExtensionKind::ServicePools), _) => same(Kind::ServiceRecord),
        (Some(ExtensionKind::IngressPools), _) => same(Kind::IngressRecord),
        (Some(ExtensionKind::IngressBackends), _) => same(Kind::Ingress),
        (Some(ExtensionKind::NodeNetworks), _) => same(Kind::Node),
        _ => Vec::new(),
    }
}

/// Returns the objects that keep the target of a policy in the answers. A discovered workload has no record object, so
/// these are the objects that export it, their clusters and its Domains.
fn record_owners(target: &RecordKey, model: &Model, system_namespace: &Arc<str>) -> Vec<ObjectKey> {
    if !target.is_discovered() {
        return vec![target.object_key()];
    }
    let mut owners = Vec::new();
    for discovered in model.records_of(target).iter().filter_map(|record| model.discovered.get(record)) {
        owners.extend(discovered.exports().map(|export| export.key.clone()));
        owners.extend(discovered.clusters.keys().map(|cluster| cluster_key(cluster, system_namespace)));
        let host = discovered.host.as_ref().and_then(|host| OwnerName::parse(host).ok());
        let domains = model.domains.iter().filter(|(name, domain)| match &host {
            Some(host) => apex_of(domain).is_some_and(|apex| host.is_at_or_below(&apex)),
            None => name.name == discovered.domain,
        });
        owners.extend(domains.map(|(name, _)| ObjectKey::host(Kind::Domain, &name.namespace, &name.name)));
    }
    owners
}

/// The status of a policy or a drain goes when its spec does, and at once if the spec stays.
fn spec_of(key: &ObjectKey) -> ObjectKey {
    let kind = match key.extension_kind() {
        Some(ExtensionKind::PolicyStatus) => ExtensionKind::TrafficPolicy,
        Some(ExtensionKind::DrainStatus) => ExtensionKind::Drain,
        _ => return key.clone(),
    };
    kind.host_key(&key.namespace, key.plain_name().0)
}
