//! The objects of the host and the state of their guard, for the exchange of configuration between sites.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{EndpointId, Object, ObjectKey, ResourceKind, Scope};

use crate::records::Engine;

impl Engine {
    /// Returns an object of the host, unless it is deleted and only the guard keeps it in effect.
    pub fn existing_object(&self, key: &ObjectKey) -> Option<&Arc<Object>> {
        self.model
            .host_object(key)
            .filter(|_| !self.holds.contains(key) && !self.holds.local.deferred.contains_key(key))
    }

    /// Whether an object in effect comes from other sites alone.
    pub fn is_remote_object(&self, key: &ObjectKey) -> bool {
        key.scope == Scope::Host && self.model.host_object(key).is_some_and(|object| object.is_remote())
    }

    /// Returns the existing objects for which [`ObjectKey::is_shared`] is true.
    pub fn shared_objects(&self) -> impl Iterator<Item = (ObjectKey, &Arc<Object>)> {
        use ResourceKind as Kind;
        let model = &self.model;
        let domains = model.domains.keys().map(|name| (Kind::Domain, name));
        let services =
            model.services.keys().flat_map(|name| [(Kind::ServiceRecord, name), (Kind::ServicePlacement, name)]);
        let ingresses =
            model.ingresses.keys().flat_map(|name| [(Kind::IngressRecord, name), (Kind::IngressPlacement, name)]);
        let traffic = [Kind::TrafficPolicy, Kind::Drain]
            .into_iter()
            .flat_map(move |kind| model.objects_of_kind(kind, &Scope::Host).map(move |(name, _)| (kind, name)));
        let keys = domains.chain(services).chain(ingresses).chain(traffic);
        keys.map(|(kind, name)| kind.key(Scope::Host, name))
            .chain(model.foreign.keys().map(EndpointId::key))
            .filter(|key| key.is_shared(&self.options.system_namespace))
            .filter_map(|key| self.existing_object(&key).map(|object| (key, object)))
    }

    /// Whether this version of an object comes from a backup.
    pub fn is_restored(&self, key: &ObjectKey, object: &Object) -> bool {
        self.holds.local.restored.contains(key, object)
    }

    /// Returns the checksums of the holds that were released.
    pub fn released_checksums(&self) -> &BTreeSet<String> {
        &self.holds.released
    }

    /// Whether a deletion in the host waits or is held.
    pub fn has_pending_deletions(&self) -> bool {
        self.holds.held.keys().any(|(scope, _)| *scope == Scope::Host)
            || self.holds.local.series.values().any(|series| !series.keys.is_empty())
            || !self.holds.local.postponed.is_empty()
    }

    /// Lets the next update delete these objects without the guard, if they exist only at other sites.
    pub fn confirm_deletions(&mut self, mut keys: Vec<ObjectKey>) {
        keys.retain(|key| self.is_remote_object(key));
        self.holds.local.confirmed.extend(keys);
    }

    /// Releases the holds with these checksums in the next update.
    pub fn adopt_releases(&mut self, checksums: BTreeSet<String>) {
        self.holds.released.extend(checksums);
    }
}
