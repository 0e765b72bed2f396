//! Converts what record objects need from members to and from the entries of a site's report.
//!
//! A record object takes its addresses from the Service or Ingress of the same name in each member. A linked site
//! cannot read this site's members, so this site writes a *report* with an *entry* for each such Service and Ingress,
//! and for each member.

use std::sync::Arc;

use mcdns_model::{
    ClusterName, Endpoint, NamespacedName, Object, ObjectKey, RecordId, RecordKind, Resource, ResourceKind, Scope,
    export::EndpointCount,
    level_label,
    report::{Backend, Entry, Networks},
};

use super::{Model, ServiceShard, Touched, replace};

impl ServiceShard {
    /// Counts the endpoints. EndpointSlices override the Endpoints object. A dual-stack Pod is listed in both IP
    /// families, so only the family with more ready endpoints counts.
    pub(crate) fn count_endpoints(&self) -> EndpointCount {
        let endpoints = if self.slices.is_empty() { self.endpoints.as_ref() } else { None };
        let objects = self.slices.values().chain(endpoints);
        let mut families = [(0, 0); 2];
        for object in objects {
            let all: &[Endpoint] = if let Resource::Endpoints(all) = &object.resource { &all.endpoints } else { &[] };
            let is_ipv6 = all.iter().all(|one| one.address.is_some_and(|address| address.is_ipv6()));
            let (ready, total) = &mut families[usize::from(is_ipv6)];
            *ready += all.iter().filter(|one| one.ready).count();
            *total += all.len();
        }
        let (ready, total) = families[0].max(families[1]);
        EndpointCount { ready, total }
    }

    /// Counts the endpoints, unless the Service has neither a list of them nor a load balancer. Kubernetes keeps an empty
    /// list for a Service without Pods, so such a Service may work in another way, as with the type `ExternalName`.
    pub(crate) fn known_endpoints(&self) -> Option<EndpointCount> {
        let service = self.service.as_ref().map(|service| &service.resource);
        let has_load_balancer = matches!(service, Some(Resource::LoadBalancer(items)) if !items.is_empty());
        let has_list = !self.slices.is_empty() || self.endpoints.is_some();
        (has_list || has_load_balancer).then(|| self.count_endpoints())
    }
}

impl Model {
    /// Returns the keys for which [`Model::own_entry`] may have an entry.
    pub(crate) fn own_entry_keys(&self) -> impl Iterator<Item = ObjectKey> {
        let services = self.services.iter().flat_map(|(name, facts)| {
            facts.shards.keys().map(move |cluster| ResourceKind::Service.key(Scope::Member(cluster.clone()), name))
        });
        let ingresses = self.ingresses.iter().flat_map(|(name, facts)| {
            facts.shards.keys().map(move |cluster| ResourceKind::Ingress.key(Scope::Member(cluster.clone()), name))
        });
        services.chain(ingresses).chain(self.members.keys().map(ObjectKey::observed_member))
    }

    /// Returns what this server has read of a member, a Service or an Ingress.
    pub(crate) fn own_entry(&self, key: &ObjectKey) -> Option<Entry> {
        let Scope::Member(cluster) = &key.scope else { return None };
        let name = key.namespaced_name();
        let addresses = |object: &Arc<Object>| {
            if let Resource::LoadBalancer(items) = &object.resource { Some(items.clone()) } else { None }
        };
        let mut backend = Backend::default();
        match key.kind {
            ResourceKind::Service => {
                let shard = self.services.get(&name)?.shards.get(cluster)?;
                backend.addresses = shard.service.as_ref().and_then(addresses);
                backend.web_ports = shard.service.as_ref().map_or_default(|service| service.web_ports);
                backend.endpoints = shard.known_endpoints();
            }
            ResourceKind::Ingress => {
                let ingress = self.ingresses.get(&name)?.shards.get(cluster)?;
                backend.addresses = addresses(ingress);
                backend.web_ports = ingress.web_ports;
                let rules = self.resource(ResourceKind::IngressBackends, &key.scope, &name);
                if let Some((_, Resource::IngressBackends(rules))) = rules {
                    backend.rules.clone_from(rules);
                }
            }
            _ => {
                let networks = if self.reported.is_agent() { Networks::default() } else { self.own_networks(cluster) };
                return self.contains(key).then_some(Entry::Member(networks));
            }
        }
        backend.is_held = self.is_own_backend_held(key.kind, cluster, &name);
        Some(Entry::Backend(backend.into()))
    }

    /// Stores or removes the reported entry of a member, a Service or an Ingress. Returns what depends on it.
    pub(crate) fn set_reported(&mut self, key: &ObjectKey, entry: Option<&Entry>) -> Option<Touched> {
        let Scope::Member(cluster) = &key.scope else { return None };
        let name = key.namespaced_name();
        let backend = if let Some(Entry::Backend(backend)) = entry { Some(backend) } else { None };
        Some(match key.kind {
            ResourceKind::Service => {
                self.with_service(&name, |facts| replace(&mut facts.backends, cluster, backend));
                Touched::Record(RecordId::object(RecordKind::Service, name))
            }
            ResourceKind::Ingress => {
                self.with_ingress(&name, |facts| replace(&mut facts.backends, cluster, backend));
                Touched::Record(RecordId::object(RecordKind::Ingress, name))
            }
            _ => {
                let networks = if let Some(Entry::Member(networks)) = entry { Some(networks) } else { None };
                let stays = networks.is_some() && self.reported.members.contains_key(cluster);
                let has_changed = replace(&mut self.reported.members, cluster, networks);
                if stays && has_changed { Touched::Networks } else { Touched::Cluster(cluster.clone()) }
            }
        })
    }

    /// Returns the networks of a member's Nodes and Pods.
    pub(crate) fn networks(&self, cluster: &ClusterName) -> Networks {
        let reported = self.reported.members.get(cluster).filter(|networks| !networks.is_empty());
        reported.cloned().unwrap_or_else(|| self.own_networks(cluster))
    }

    fn own_networks(&self, cluster: &ClusterName) -> Networks {
        let scope = Scope::Member(cluster.clone());
        let mut all = Vec::new();
        for (name, node) in self.members.get(cluster).into_iter().flat_map(|facts| &facts.nodes) {
            let found = self.resource(ResourceKind::NodeNetworks, &scope, &NamespacedName::new("", name));
            let Some((_, Resource::NodeNetworks(networks))) = found else { continue };
            let label = node.availability_zone.as_deref().and_then(level_label);
            all.extend(networks.iter().map(|network| (*network, label.clone())));
        }
        all.into()
    }
}

impl Touched {
    pub(crate) fn record(&self) -> Option<&RecordId> {
        if let Self::Record(record) = self { Some(record) } else { None }
    }

    /// Returns the key of the report entry that may have changed with `object`. `self` is what storing `object`
    /// returned.
    ///
    /// For example, a changed EndpointSlice affects the entry of its Service.
    pub(crate) fn entry_of(&self, object: &ObjectKey) -> Option<ObjectKey> {
        let Scope::Member(cluster) = &object.scope else { return None };
        match (self, object.kind) {
            (_, ResourceKind::Ingress | ResourceKind::IngressBackends) => {
                Some(ObjectKey { kind: ResourceKind::Ingress, ..object.clone() })
            }
            (Self::Record(record), _) => Some(ResourceKind::Service.key(object.scope.clone(), &record.name)),
            (Self::Cluster(_), _) | (_, ResourceKind::NodeNetworks) => Some(ObjectKey::observed_member(cluster)),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use mcdns_model::EndpointsFact;

    use super::*;

    #[test]
    fn a_dual_stack_pod_counts_once() {
        let mut shard = ServiceShard::default();
        for address in ["10.0.0.1", "10.0.0.2", "fd00::1", "fd00::2"] {
            let endpoints = [Endpoint { address: address.parse().ok(), ready: address.ends_with('1') }].into();
            let slice = Object::new(Resource::Endpoints(EndpointsFact { service: "web".into(), endpoints }));
            replace(&mut shard.slices, &Arc::<str>::from(address), Some(&Arc::new(slice)));
        }
        assert_eq!(shard.count_endpoints(), EndpointCount { ready: 1, total: 2 });
    }
}
