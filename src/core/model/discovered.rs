//! Maps discovered records to the neutral model.

pub(super) mod output;

use super::{Backends, ClusterName, Kind, NameClaim, NameTemplate, Names, NamespacedName, ObjectKey, Scope};
use crate::discovery::{Discovered, split_record_name};

impl Discovered {
    /// Returns the names that the record with this name asks for.
    pub(super) fn claim<'a>(&'a self, name: &'a NamespacedName) -> Option<NameClaim<'a>> {
        let (service, ..) = split_record_name(&name.name)?;
        let (kind, names) = match &self.host {
            Some(host) => (Kind::IngressRecord, Names::Hosts(std::slice::from_ref(host))),
            None => {
                (Kind::ServiceRecord, Names::Levels(NameTemplate { service, domain_ref: &self.domain, alias: None }))
            }
        };
        let oldest = self.oldest()?;
        Some(NameClaim {
            source: key(Scope::Host, kind, name).into(),
            origin: oldest.object.origin.as_ref(),
            namespace: &name.namespace,
            created: oldest.object.created,
            names,
            names_field: oldest.export.field,
            ttl: self.ttl(),
            is_discovered: true,
        })
    }

    /// Returns the backends of the record with this name in a cluster.
    pub(super) fn backends(&self, name: &NamespacedName, cluster: &ClusterName) -> Backends<'_> {
        let found = self.in_cluster(cluster);
        let export = found.map(|found| &found.export);
        let endpoints = export.and_then(|export| export.endpoints);
        Backends {
            source: found.map_or_else(|| key(Scope::Host, Kind::ServiceRecord, name), |found| found.key.clone()).into(),
            addresses: export.map(|export| &export.addresses[..]),
            ready_endpoints: endpoints.unwrap_or_default().ready,
            total_endpoints: endpoints.unwrap_or_default().total,
            requires_ready_endpoint: endpoints.is_some(),
            is_placed: export.is_none_or(|export| export.is_placed),
        }
    }
}

fn key(scope: Scope, kind: Kind, name: &NamespacedName) -> ObjectKey {
    ObjectKey { scope, kind, namespace: name.namespace.clone(), name: name.name.clone() }
}
