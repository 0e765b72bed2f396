//! Size limits for routes and Ingresses, so that processing one huge object cannot stall the engine.

use mcdns_model::{
    Resource,
    discovery::{GatewayFact, RouterFact},
};

use crate::objects::field::FieldError;

const MAX_HOSTS: usize = 5000;
const MAX_BACKENDS: usize = 10_000;
/// Limit for hosts × (parents + targets), because the engine combines each host with each of them. Parents are the
/// Gateways or routers that a route attaches to.
const MAX_PAIRS: usize = 50_000;
const MAX_PARENTS: usize = 256;

/// Refuses a route or an Ingress that is too large.
pub(in crate::objects) fn check(resource: &Resource) -> Result<(), FieldError> {
    let count = |services: Option<&Vec<_>>| services.map_or(0, Vec::len);
    let (annotations, hosts, backends, parents) = match resource {
        Resource::Ingress(ingress) => {
            let (fact, backends) = (&ingress.fact, ingress.backends.values().map(|one| one.services.len()).sum());
            (&fact.annotations, fact.hosts.len() + fact.tls_wildcards.len(), backends, 0)
        }
        Resource::Gateway(object) if let GatewayFact::Route(route) = &*object.fact => {
            (&route.annotations, route.rules.hostnames.len(), count(route.rules.backends.as_ref()), route.parents.len())
        }
        Resource::Router(object) => {
            let (backends, parents) = match &object.fact {
                RouterFact::VirtualService(route) => {
                    (route.rules.iter().map(|one| count(one.backends.services.as_ref())).sum(), route.gateways.len())
                }
                RouterFact::OpenShiftRoute(route) => (count(route.backends.services.as_ref()), route.routers.len()),
                RouterFact::IngressRoute(rules) => {
                    (rules.iter().map(|one| count(one.backends.services.as_ref())).sum(), object.parents.len())
                }
                RouterFact::IstioGateway(_) | RouterFact::IstioService(_) => return Ok(()),
            };
            (&object.annotations, object.fact.hosts().len(), backends, parents)
        }
        _ => return Ok(()),
    };
    let hosts = hosts + annotations.hosts("hostname").len();
    let pairs = hosts.saturating_mul(parents + annotations.targets().map_or(0, |all| all.len()));
    let sizes = [
        (hosts, MAX_HOSTS, "hosts"),
        (backends, MAX_BACKENDS, "backends"),
        (parents, MAX_PARENTS, "parents"),
        (pairs, MAX_PAIRS, "pairs of a host and a parent or target"),
    ];
    sizes.into_iter().find(|(size, limit, _)| size > limit).map_or(Ok(()), |(size, limit, what)| {
        Err(FieldError::invalid("spec", format!("has {size} {what}, and the limit is {limit}"))
            .help("split the object"))
    })
}
