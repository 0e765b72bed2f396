//! Counts the endpoints behind the host names of an IngressDNSRecord in one member.
//!
//! All host names of a record have the same pools. A cluster is therefore down only if it can serve none of them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_model::{
    ClusterName, NamespacedName, ResourceKind, UNCOUNTED_BACKEND, collections::CollectBTree as _, export::EndpointCount,
};

use crate::store::Model;

/// The host names of a record, and the rules of its Ingress in one member.
pub(super) struct IngressBackends<'a> {
    pub(super) model: &'a Model,
    pub(super) cluster: &'a ClusterName,
    pub(super) namespace: &'a str,
    pub(super) hosts: &'a [String],
    /// As in [`mcdns_model::Resource::IngressBackends`].
    pub(super) rules: &'a BTreeMap<String, Vec<Arc<str>>>,
}

impl<'a> IngressBackends<'a> {
    /// Returns the endpoints behind all host names, and whether a backend works without any. There is no count if the
    /// endpoints of a Service are unknown, because that Service may be ready.
    pub(super) fn readiness(&self) -> (Option<EndpointCount>, bool) {
        let mut backends = self.of_all_hosts();
        let allows_unready = backends.remove(UNCOUNTED_BACKEND);
        let mut by_host = self.normal_hosts().map(|host| self.of_host(&host));
        let asks_to_stay = by_host.any(|own| own.len() > 1 && own.contains(UNCOUNTED_BACKEND));
        // A host name with only uncounted backends keeps the cluster, whatever the endpoints of the others.
        if backends.is_empty() || allows_unready && !asks_to_stay {
            return (None, allows_unready);
        }
        (backends.into_iter().map(|service| self.endpoints(service)).sum(), allows_unready)
    }

    /// Whether a Service is held, and no other has a ready endpoint.
    pub(super) fn are_held(&self) -> bool {
        let is_held =
            |service: &NamespacedName| self.model.is_backend_held(ResourceKind::Service, self.cluster, service);
        let is_ready = |service: &NamespacedName| self.endpoints(&service.name).is_some_and(|count| count.ready > 0);
        let services = self.services();
        services.iter().any(is_held) && services.iter().all(|service| is_held(service) || !is_ready(service))
    }

    /// Returns the Services whose endpoints count.
    pub(super) fn services(&self) -> Vec<NamespacedName> {
        let services = self.of_all_hosts().into_iter().filter(|name| *name != UNCOUNTED_BACKEND);
        services.map(|name| NamespacedName::new(self.namespace, name)).collect()
    }

    /// Counts the ready endpoints of each host name that has a Service with known endpoints.
    pub(super) fn ready_by_host(&self) -> Vec<(String, usize)> {
        let count = |host: String| {
            let counts = self.of_host(&host).into_iter().filter_map(|service| self.endpoints(service));
            let ready = counts.map(|count| count.ready).reduce(usize::saturating_add)?;
            Some((host, ready))
        };
        self.normal_hosts().filter_map(count).collect()
    }

    fn normal_hosts(&self) -> impl Iterator<Item = String> {
        self.hosts.iter().map(|host| host.trim_end_matches('.').to_ascii_lowercase())
    }

    fn of_all_hosts(&self) -> BTreeSet<&'a str> {
        self.normal_hosts().flat_map(|host| self.of_host(&host)).collect_btree()
    }

    fn of_host(&self, host: &str) -> BTreeSet<&'a str> {
        let wildcard = host.split_once('.').map_or_default(|(_, parent)| format!("*.{parent}"));
        let matched = [host, &wildcard, ""].into_iter().find_map(|rule| self.rules.get(rule));
        // Any backend may serve a host that no rule matches.
        let rules = matched.map_or_else(|| self.rules.values().collect(), |rule| vec![rule]);
        rules.into_iter().flatten().map(|name| &**name).collect_btree()
    }

    fn endpoints(&self, service: &str) -> Option<EndpointCount> {
        let facts = self.model.services.get(&NamespacedName::new(self.namespace, service))?;
        if self.model.reported.replaces(self.cluster, ResourceKind::Service) {
            facts.backends.get(self.cluster)?.endpoints
        } else {
            facts.shards.get(self.cluster)?.known_endpoints()
        }
    }
}
