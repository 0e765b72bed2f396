//! Finds the discovered objects in which a host name is written, for `explain`.

use mcdns_model::{
    LoadBalancerItem, ObjectKey, Resource,
    discovery::{Annotations, FlomeshFact, GatewayFact, KarmadaFact, Listener},
};

use crate::store::Model;

impl Model {
    /// Returns the objects read for discovery that have a host name in some field. This visits all of them.
    pub(crate) fn objects_mentioning(&self, host: &str) -> Vec<ObjectKey> {
        let found = self.generic_objects().filter(|(.., object)| Host(host).is_in(&object.resource));
        found.map(|(kind, scope, name, _)| kind.key(scope.clone(), name)).collect()
    }
}

#[derive(Clone, Copy)]
struct Host<'a>(&'a str);

impl Host<'_> {
    fn is_in(self, resource: &Resource) -> bool {
        match resource {
            Resource::Service(service) => {
                self.is_among(&service.external_name)
                    || self.is_target(&service.load_balancer)
                    || service.has_hostname(self.0)
                    || service.annotated.as_ref().is_some_and(|details| self.is_annotated(&details.annotations))
            }
            Resource::Ingress(ingress) => {
                self.is_among(ingress.hosts.iter().chain(&ingress.tls_wildcards))
                    || self.is_target(&ingress.load_balancer)
                    || self.is_annotated(&ingress.annotations)
            }
            Resource::Gateway(object) => match &*object.fact {
                GatewayFact::Gateway(gateway) => {
                    self.has_listener(&gateway.listeners)
                        || self.is_target(&gateway.addresses)
                        || self.is_annotated(&gateway.annotations)
                }
                GatewayFact::ListenerSet(set) => {
                    self.has_listener(&set.listeners) || self.is_annotated(object.annotations())
                }
                GatewayFact::Route(route) => {
                    let earlier = route.earlier.iter().flat_map(|earlier| &earlier.rules.hostnames);
                    self.is_among(route.rules.hostnames.iter().chain(earlier)) || self.is_annotated(&route.annotations)
                }
                GatewayFact::Namespace(_) => false,
            },
            Resource::Karmada(object) => match &**object {
                KarmadaFact::Ingress(hosts) => self.is_among(hosts),
                KarmadaFact::Binding(binding) => {
                    binding.statuses.values().flatten().any(|status| self.is_target(&status.addresses))
                }
                _ => false,
            },
            Resource::Flomesh(object) => match &**object {
                FlomeshFact::Gateway { host, .. } => self.is_among(host),
                FlomeshFact::Import(targets) => self.is_among(targets.values().flat_map(|target| &target.host)),
                _ => false,
            },
            Resource::Router(object) => {
                self.is_among(object.fact.hosts().into_iter().chain(&object.annotations.hosts("hostname")))
                    || self.is_annotated(&object.annotations)
            }
            Resource::Nacos(service) => self.is_among([&service.name]),
            _ => false,
        }
    }

    fn is_among(self, texts: impl IntoIterator<Item = impl AsRef<str>>) -> bool {
        texts.into_iter().any(|text| matches!(text.as_ref().strip_prefix(self.0), Some("" | ".")))
    }

    fn is_target(self, targets: &[LoadBalancerItem]) -> bool {
        self.is_among(targets.iter().flat_map(|target| &target.hostname))
    }

    fn is_annotated(self, annotations: &Annotations) -> bool {
        self.is_among(annotations.0.values())
    }

    fn has_listener(self, listeners: &[Listener]) -> bool {
        self.is_among(listeners.iter().flat_map(|listener| &listener.hostname))
    }
}
