//! The clusters of the simulated site: two members with labelled Services, and the host.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterFact, Condition, ConditionStatus, DomainFact, NamespacedName, ObjectKey, Observation, RecordId, Resource,
    ResourceKind, WorkloadKind, WorkloadRef,
    discovery::{SYSTEM_NAMESPACE, ServiceFact, ServiceType, SliceFact, targets},
    traffic::{Failover, HealthCheck, Policy, PolicyStatus, Protocol, Tier, TrafficPolicy},
};
use mcdns_report::Objects;

pub const MEMBERS: [&str; 2] = ["ohio", "tokyo"];
pub const PRIMARY: usize = 0;
pub const STANDBY: usize = 1;

/// Each Service with the members that it can be in. Only [`WEB`] has a policy.
pub const SERVICES: [(&str, &[usize]); 4] = [("web", &[0, 1]), ("both", &[0, 1]), ("east", &[0]), ("west", &[1])];
pub const WEB: usize = 0;

/// A Service in a member, by their indices.
pub type Place = (usize, usize);
pub type Addresses = BTreeSet<Ipv4Addr>;

#[derive(Default)]
pub struct World {
    pub services: BTreeMap<Place, Ipv4Addr>,
    /// The members whose backends fail their health checks.
    pub dead: BTreeSet<usize>,
    pub is_host_down: bool,
    pub report: Objects,
    pub policy_status: Option<PolicyStatus>,
    /// The global name in the DNSEndpoint of each Service.
    pub endpoints: BTreeMap<usize, Addresses>,
    addresses_used: u16,
}

pub fn places() -> impl Iterator<Item = Place> {
    SERVICES.iter().enumerate().flat_map(|(service, (_, members))| members.iter().map(move |member| (service, *member)))
}

pub fn apex() -> OwnerName {
    OwnerName::parse("example.com").unwrap()
}

pub fn name_of(service: usize) -> OwnerName {
    OwnerName::parse(&format!("{}.shop.galactic.svc.example.com", SERVICES[service].0)).unwrap()
}

pub fn record_of(service: usize) -> RecordId {
    let name = NamespacedName::new("shop", SERVICES[service].0);
    RecordId::of_workload(&WorkloadRef { kind: WorkloadKind::Service, name }, None)
}

/// An address names its member.
pub fn member_of(address: Ipv4Addr) -> usize {
    address.octets()[1].into()
}

impl World {
    /// Creates a Service, or gives it an address that was never used.
    pub fn assign(&mut self, place: Place) {
        self.addresses_used += 1;
        let [high, low] = self.addresses_used.to_be_bytes();
        self.services.insert(place, Ipv4Addr::new(10, place.1.try_into().unwrap(), high, low));
    }

    pub fn passes(&self, address: IpAddr) -> bool {
        matches!(address, IpAddr::V4(address) if !self.dead.contains(&member_of(address)))
    }

    /// The right answer for a Service.
    pub fn answer(&self, service: usize) -> Addresses {
        let all = self.services.iter().filter(|(place, _)| place.0 == service).map(|(_, address)| *address);
        let best = all.clone().find(|address| service == WEB && self.passes((*address).into()));
        best.map_or_else(|| all.collect(), |best| [best].into())
    }

    /// What a list of a member gives, with the deletions of all that it lacks.
    pub fn objects_in(&self, member: usize) -> impl Iterator<Item = Observation> {
        places().filter(move |place| place.1 == member).flat_map(move |place| {
            let (name, address) = (SERVICES[place.0].0, self.services.get(&place));
            let load_balancer = targets(address.map(ToString::to_string));
            let service =
                ServiceFact { is_labelled: true, kind: ServiceType::LoadBalancer, load_balancer, ..Default::default() };
            let slice = SliceFact { service: name.into(), ready: 1, total: 1, ..SliceFact::default() };
            let objects = [
                (ResourceKind::DiscoveredService, Resource::Service(service.into())),
                (ResourceKind::DiscoveredSlice, Resource::Slice(slice.into())),
            ];
            objects.map(|(kind, resource)| {
                let present =
                    Observation::new(ObjectKey::member(&MEMBERS[member].into(), kind, "shop", name), resource);
                Observation { object: present.object.filter(|_| address.is_some()), ..present }
            })
        })
    }

    pub fn objects_in_host(&self) -> Vec<Observation> {
        let system = |kind, name, resource| Observation::new(ObjectKey::host(kind, SYSTEM_NAMESPACE, name), resource);
        let ready = Some(Condition { status: ConditionStatus::True, since: None, reason: None });
        let cluster = |name: &'static str| {
            let fact = ClusterFact { ready: ready.clone(), region: Some(name.into()), ..ClusterFact::default() };
            system(ResourceKind::Cluster, name, Resource::Cluster(fact.into()))
        };
        let domain = DomainFact { domain: apex().to_string(), ..DomainFact::default() };
        let tiers = vec![Tier { clusters: vec![MEMBERS[PRIMARY].into()], ..Tier::default() }];
        let spec = TrafficPolicy {
            health_check: Some(Arc::new(HealthCheck::new(Protocol::Tcp, 80))),
            failover: Failover { tiers, ..Failover::default() },
            ..TrafficPolicy::default()
        };
        let key = |kind| ObjectKey::host(kind, "shop", "web");
        let policy = Resource::TrafficPolicy(Policy::new(vec![record_of(WEB)], spec).into());
        let status = Resource::PolicyStatus(self.policy_status.clone().unwrap_or_default().into());
        let mut objects = MEMBERS.map(cluster).to_vec();
        objects.push(system(ResourceKind::Domain, "galactic", Resource::Domain(domain.into())));
        objects.push(Observation::new(key(ResourceKind::TrafficPolicy), policy));
        objects.push(Observation::new(key(ResourceKind::PolicyStatus), status));
        objects
    }
}
