//! The clusters of the simulated site: two members with labelled Services, and the host.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use mcdns_dns::OwnerName;
use mcdns_engine::EndpointRrset;
use mcdns_model::{
    ClusterFact, Condition, ConditionStatus, ObjectKey, Observation, RecordId, Resource, ResourceKind, Timestamp,
    traffic::{CheckPolicy, FailoverPolicy, Policy, PolicyStatus, Protocol, Tier},
};
use mcdns_sites::report::Objects;

use crate::{
    site::{self, Addresses},
    views,
};

pub(super) const MEMBERS: [&str; 2] = ["ohio", "tokyo"];
pub(super) const PRIMARY: usize = 0;
pub(super) const STANDBY: usize = 1;

/// Each Service with the members that it can be in. Only [`WEB`] has a policy.
pub(super) const SERVICES: [(&str, &[usize]); 4] =
    [("web", &[0, 1]), ("both", &[0, 1]), ("east", &[0]), ("west", &[1])];
pub(super) const WEB: usize = 0;

/// A Service in a member, by their indices.
pub(super) type Instance = (usize, usize);

#[derive(Default)]
pub(super) struct World {
    pub(super) services: BTreeMap<Instance, Ipv4Addr>,
    /// The members whose backends fail their health checks.
    pub(super) dead: BTreeSet<usize>,
    pub(super) is_host_down: bool,
    /// No probe of a health check passes.
    pub(super) is_network_down: bool,
    pub(super) report: Objects,
    pub(super) policy_status: Option<PolicyStatus>,
    /// The DNSEndpoint of each Service.
    pub(super) endpoints: BTreeMap<usize, Vec<EndpointRrset>>,
    /// A member that has been unready for longer than its grace period.
    pub(super) withdrawn: Option<usize>,
    /// The members that mcdns cannot reach, although they serve. Their status says so.
    pub(super) cut_off: BTreeSet<usize>,
    /// Replaces the policy of [`WEB`].
    pub(super) policy: Option<Policy>,
    pub(super) has_views: bool,
    addresses_used: u16,
}

pub(super) fn instances() -> impl Iterator<Item = Instance> {
    SERVICES.iter().enumerate().flat_map(|(service, (_, members))| members.iter().map(move |member| (service, *member)))
}

pub(super) fn name_of(service: usize) -> OwnerName {
    site::global_name(SERVICES[service].0)
}

pub(super) fn record_of(service: usize) -> RecordId {
    site::workload("shop", SERVICES[service].0)
}

/// The index of the member, which is encoded in the second octet.
pub(super) fn member_of(address: Ipv4Addr) -> usize {
    address.octets()[1].into()
}

impl World {
    /// Creates a Service, or gives it an address that was never used.
    pub(super) fn assign(&mut self, instance: Instance) {
        self.addresses_used += 1;
        let [high, low] = self.addresses_used.to_be_bytes();
        self.services.insert(instance, Ipv4Addr::new(10, instance.1.try_into().unwrap(), high, low));
    }

    /// The addresses of each global name in the DNSEndpoints.
    pub(super) fn in_endpoints(&self) -> BTreeMap<usize, Addresses> {
        let addresses = |(service, rrsets): (&usize, &Vec<EndpointRrset>)| {
            let global = rrsets.iter().find(|rrset| rrset.owner == name_of(*service).to_string())?;
            Some((*service, global.targets.iter().map(|target| target.parse().unwrap()).collect()))
        };
        self.endpoints.iter().filter_map(addresses).collect()
    }

    pub(super) fn passes(&self, address: IpAddr) -> bool {
        matches!(address, IpAddr::V4(address) if !self.dead.contains(&member_of(address))) && !self.is_network_down
    }

    /// The correct answer for a Service. If all checks fail, traffic stays with the primary.
    pub(super) fn answer(&self, service: usize) -> Addresses {
        let all = self.services.iter().filter(|(instance, _)| instance.0 == service).map(|(_, address)| *address);
        let best = all.clone().filter(|_| service == WEB).min_by_key(|address| !self.passes((*address).into()));
        best.map_or_else(|| all.collect(), |best| [best].into())
    }

    /// The result of listing a member, with a deletion for each absent object.
    pub(super) fn objects_in(&self, member: usize) -> impl Iterator<Item = Observation> {
        instances().filter(move |instance| instance.1 == member).flat_map(move |instance| {
            let address = self.services.get(&instance);
            let load_balancer = address.map_or_default(|one| views::load_balancer(*one, self.has_views));
            let objects = site::service(MEMBERS[member], "shop", SERVICES[instance.0].0, load_balancer);
            if address.is_some() { objects } else { site::deleted(objects) }
        })
    }

    pub(super) fn objects_in_host(&self) -> Vec<Observation> {
        let cluster = |name: &'static str| {
            let is_withdrawn = self.withdrawn.is_some_and(|member| MEMBERS[member] == name);
            let status = if is_withdrawn { ConditionStatus::False } else { ConditionStatus::True };
            let ready = if self.cut_off.iter().any(|member| MEMBERS[*member] == name) {
                Some(Condition { status: ConditionStatus::Unknown, since: None, reason: None })
            } else {
                Some(Condition { status, since: Some(Timestamp(0)), reason: None })
            };
            let fact = ClusterFact { ready, region: Some(name.into()), ..ClusterFact::default() };
            Observation::new(site::system(ResourceKind::Cluster, name), Resource::Cluster(fact.into()))
        };
        let tiers = vec![Tier { clusters: vec![MEMBERS[PRIMARY].into()], ..Tier::default() }];
        let spec = Policy {
            health_check: Some(Arc::new(CheckPolicy::new(Protocol::Tcp, 8080))),
            failover: FailoverPolicy { tiers, ..FailoverPolicy::default() },
            ..Policy::default()
        };
        let key = |kind| ObjectKey::host(kind, "shop", "web");
        let policy = Resource::TrafficPolicy(
            Policy { targets: vec![record_of(WEB)], ..self.policy.clone().unwrap_or(spec) }.into(),
        );
        let status = Resource::PolicyStatus(self.policy_status.clone().unwrap_or_default().into());
        let mut objects = MEMBERS.map(cluster).to_vec();
        objects.push(site::domain());
        objects.push(Observation::new(key(ResourceKind::TrafficPolicy), policy));
        objects.push(Observation::new(key(ResourceKind::PolicyStatus), status));
        objects
    }
}
