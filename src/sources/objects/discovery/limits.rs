//! Size limits for routes, Ingresses, Services and DNSEndpoints, so that one huge object cannot stall the engine.
//!
//! A *host* here is a host name that the object asks for.

use mcdns_model::{
    Resource,
    discovery::{GatewayFact, RouterFact, ServiceFact},
};

use crate::objects::field::FieldError;

const MAX_HOSTS: usize = 5000;
const MAX_BACKENDS: usize = 10_000;
/// Limit for hosts × (parents + targets), because the engine combines each host with each of them. Parents are the
/// Gateways or routers that a route attaches to.
const MAX_PAIRS: usize = 50_000;
const MAX_PARENTS: usize = 256;
/// The limits of a Service are higher for compatibility: they admit every Service that mcdns release 660c9e76 could
/// handle within the Helm chart's memory limit.
const MAX_SERVICE_HOSTS: usize = 20_000;
const MAX_SERVICE_PAIRS: usize = 3_000_000;

/// On bare metal, a status may list every node.
const MAX_STATUS_ENTRIES: usize = 10_000;
const MAX_STATUS_PAIRS: usize = 3_000_000;
/// More than a Kubernetes API server stores in one object.
const MAX_ENDPOINT_ENTRIES: usize = 50_000;

/// Refuses an object that is too large.
pub(in crate::objects) fn check(resource: &Resource) -> Result<(), FieldError> {
    let count = |services: Option<&Vec<_>>| services.map_or(0, Vec::len);
    let (annotations, hosts, backends, parents) = match resource {
        Resource::Ingress(ingress) => {
            let (fact, backends) = (ingress, ingress.backends.values().map(|one| one.services.len()).sum());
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
        Resource::Service(service) => return check_service(service),
        Resource::DnsEndpoint(entries) => {
            return check_sizes("spec.endpoints", &[(entries.len(), MAX_ENDPOINT_ENTRIES, "entries")]);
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
    check_sizes("spec", &sizes)?;
    match resource {
        Resource::Ingress(ingress) => check_status(hosts, ingress.load_balancer.len()),
        _ => Ok(()),
    }
}

fn check_service(service: &ServiceFact) -> Result<(), FieldError> {
    let mut hosts = service.hostnames.len();
    let mut pairs = 0;
    if let Some(annotations) = service.annotated.as_ref().map(|details| &details.annotations) {
        let annotated = &annotations.hosts("hostname") | &annotations.hosts("internal-hostname");
        hosts += annotated.iter().filter(|host| !service.has_hostname(host)).count();
        pairs = annotated.len().saturating_mul(annotations.targets().map_or(0, |all| all.len()));
    }
    let sizes = [(hosts, MAX_SERVICE_HOSTS, "hosts"), (pairs, MAX_SERVICE_PAIRS, "pairs of a host and a target")];
    check_sizes("metadata.annotations", &sizes)?;
    check_status(hosts, service.load_balancer.len())
}

fn check_status(hosts: usize, entries: usize) -> Result<(), FieldError> {
    let pairs = hosts.saturating_mul(entries);
    let sizes = [(entries, MAX_STATUS_ENTRIES, "entries"), (pairs, MAX_STATUS_PAIRS, "pairs of a host and an entry")];
    check_sizes("status.loadBalancer.ingress", &sizes)
}

/// Takes each size with its limit and its unit.
fn check_sizes(field: &str, sizes: &[(usize, usize, &str)]) -> Result<(), FieldError> {
    sizes.iter().find(|(size, limit, _)| size > limit).map_or(Ok(()), |(size, limit, what)| {
        Err(FieldError::invalid(field, format!("has {size} {what}, and the limit is {limit}")).help("split the object"))
    })
}
