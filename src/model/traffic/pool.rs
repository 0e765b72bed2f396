//! The candidates that traffic is divided among.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use super::{Backends, Family, PoolSet, PoolState, WebPorts, pool_label};
use crate::{
    ClusterName, LoadBalancerItem,
    collections::CollectBTree as _,
    discovery::RoutingKind,
    member::ClusterPhase,
    path::Link,
    steering::{ClusterTarget, LoadBalancer},
};

/// The addresses that one cluster, external target or record set contributes to a record.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Pool {
    /// The name of the cluster or external target. With record sets, several pools can have the same name.
    pub name: ClusterName,
    /// Set at a name with routing annotations.
    pub set: Option<Arc<PoolSet>>,
    /// Whether it is an external target.
    pub is_external: bool,
    /// Where it is.
    pub location: Location,
    /// Its targets that have addresses.
    pub targets: Vec<ClusterTarget>,
    /// Set if it cannot answer even if all other pools fail. Otherwise it has targets.
    pub exclusion: Option<Exclusion>,
    /// Why it supplies no address, if that is known more precisely than `exclusion` says. No decision depends on it.
    pub missing: Option<PoolState>,
    /// Whether its cluster was last read longer ago than `maxStale`.
    pub is_expired: bool,
    /// Whether it depends on a deleted object that the deletion guard holds. A hold keeps names, not traffic.
    pub is_held: bool,
    /// The phase of its cluster. An external target counts as ready.
    pub phase: ClusterPhase,
    /// What is behind its addresses.
    pub backends: Backends,
    /// The weakest link between its addresses and its ready endpoints, if any is weak.
    pub link: Option<Arc<Link>>,
    /// The ports on which the default check may connect to its addresses.
    pub web_ports: WebPorts,
    /// Its addresses that fail the default check.
    pub stopped: BTreeSet<IpAddr>,
    /// Whether the default check has lowered `phase`, which the other load balancers of its cluster can cause.
    pub is_cluster_stopped: bool,
    /// The clusters that it [replaces](super::Drain::replace).
    pub predecessors: Vec<ClusterName>,
    /// The index of its failover tier.
    pub tier: usize,
    /// Its weight; 1 without `weights`. With `ReadyEndpoints`, each host name of an IngressDNSRecord has a weight of
    /// its own instead.
    pub weight: u32,
}

/// Identifies a pool among those of its record.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PoolId {
    /// The cluster or external target.
    pub cluster: ClusterName,
    /// The identifier of its record set, if its cluster has several pools.
    pub set: Option<Arc<str>>,
}

impl From<ClusterName> for PoolId {
    fn from(cluster: ClusterName) -> Self {
        Self { cluster, set: None }
    }
}

impl std::fmt::Display for PoolId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&pool_label(&self.cluster, self.set.as_deref()))
    }
}

/// Where a pool is. Regions and availability zones are labels in normal form.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Location {
    /// The name of the cluster or external target.
    pub cluster: ClusterName,
    /// Its region.
    pub region: Option<Box<str>>,
    /// Its availability zones.
    pub availability_zones: BTreeSet<Box<str>>,
}

/// What keeps a pool out of the answers, as far as the decision needs to know. Users see a [`PoolState`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exclusion {
    /// The workload is not placed in the cluster, or has no address in the view.
    NotPlaced,
    /// Nothing is known about the member.
    Unobserved,
    /// The member has no such object.
    Absent,
    /// No backend is ready.
    NoReadyEndpoint {
        /// How many endpoints there are.
        endpoints: usize,
    },
    /// The object has no load balancer yet.
    NoLoadBalancer,
    /// No target of the load balancer has an address.
    NoAddress,
    /// The cluster's phase keeps it out.
    Withdrawn,
    /// A person has cordoned the cluster.
    Cordoned,
    /// It is [held](Pool::is_held), and another pool is in a better state.
    Held,
}

/// The ready endpoints of a record in one cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReadyEndpoints {
    /// The number of ready endpoints of a Service.
    pub total: Option<u32>,
    /// The number of ready endpoints of the Services behind each host of an Ingress, by host in normal form.
    pub by_host: BTreeMap<String, u32>,
}

/// An entry of a record's `status.pools`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReportedPool {
    /// The cluster.
    pub cluster: ClusterName,
    /// Its load balancer as last read.
    pub items: Vec<LoadBalancerItem>,
    /// Filled in only if weights or `readiness` depend on them.
    pub ready_endpoints: ReadyEndpoints,
}

impl Pool {
    /// The pool of a cluster, in the first tier and without targets. Continue with [`Pool::excluded`] or
    /// [`Pool::with_load_balancer`].
    pub fn new(location: Location, phase: ClusterPhase) -> Self {
        Self {
            name: location.cluster.clone(),
            set: None,
            is_external: false,
            location,
            targets: Vec::new(),
            exclusion: Some(Exclusion::Absent),
            missing: None,
            is_expired: false,
            is_held: false,
            phase,
            backends: Backends::Enough,
            link: None,
            web_ports: WebPorts::default(),
            stopped: BTreeSet::new(),
            is_cluster_stopped: false,
            predecessors: Vec::new(),
            tier: 0,
            weight: 1,
        }
    }

    /// Returns it as the pool of a record set, with the tier and the weight of that set.
    #[must_use]
    pub fn in_set(self, set: &Arc<PoolSet>) -> Self {
        Self { set: Some(Arc::clone(set)), tier: set.tier, weight: set.weight.unwrap_or(1), ..self }
    }

    /// Whether both stand for the same cluster, external target or record set of one record.
    pub fn is_same_as(&self, other: &Self) -> bool {
        let age = |pool: &Self| pool.set.as_ref().map(|set| set.age);
        self.name == other.name && age(self) == age(other)
    }

    /// Returns the identifier of its record set if its cluster has several pools.
    pub fn qualifier(&self) -> Option<&Arc<str>> {
        self.set.as_ref()?.qualifier()
    }

    /// Whether it is a record set with the role `PRIMARY` or `SECONDARY`.
    pub fn has_role(&self) -> bool {
        self.set.as_ref().is_some_and(|set| set.kind() == Some(RoutingKind::Failover))
    }

    /// Returns its identity.
    pub fn id(&self) -> PoolId {
        PoolId { cluster: self.name.clone(), set: self.qualifier().cloned() }
    }

    /// Names it for people.
    pub fn label(&self) -> String {
        self.id().to_string()
    }

    /// Returns it as a pool that cannot answer.
    #[must_use]
    pub fn excluded(self, exclusion: Exclusion) -> Self {
        Self { exclusion: Some(exclusion), ..self }
    }

    /// Returns it with a load balancer, its [targets](LoadBalancer::targets_in), and what is behind it.
    #[must_use]
    pub fn with_load_balancer(
        self,
        load_balancer: &LoadBalancer,
        targets: Vec<ClusterTarget>,
        backends: Backends,
    ) -> Self {
        let exclusion = match self.phase {
            phase if phase != ClusterPhase::Cordoned && !targets.is_empty() => None,
            _ if backends.are_down() => backends.exclusion(),
            _ if load_balancer.targets.is_empty() => Some(Exclusion::NoLoadBalancer),
            ClusterPhase::Cordoned => Some(Exclusion::Cordoned),
            phase if phase.is_withdrawn() => Some(Exclusion::Withdrawn),
            _ => Some(Exclusion::NoAddress),
        };
        Self { targets, exclusion, backends, ..self }
    }

    /// Returns its weight after pools with the total weight `drained` have been drained to it. A replacement takes their
    /// place, so its share does not fall when they are removed.
    pub fn weight_after_drains(&self, own: u32, drained: u32) -> u32 {
        if self.predecessors.is_empty() { own.saturating_add(drained) } else { own.max(drained) }
    }

    /// Returns its targets, with only these addresses.
    pub fn targets_with(&self, kept: &BTreeSet<IpAddr>) -> impl Iterator<Item = ClusterTarget> {
        self.targets.iter().filter_map(move |target| {
            let addresses = &target.addresses & kept;
            (!addresses.is_empty()).then(|| ClusterTarget { addresses, ..target.clone() })
        })
    }

    /// Whether it has targets, or would have some if its cluster and its backends were up.
    pub fn is_present(&self) -> bool {
        use Exclusion::{NoAddress, NoReadyEndpoint, Withdrawn};
        !self.targets.is_empty() || matches!(self.exclusion, Some(NoReadyEndpoint { .. } | NoAddress | Withdrawn))
    }

    /// Returns what the default check may connect to.
    pub fn web_sockets(&self) -> impl Iterator<Item = SocketAddr> {
        self.each_address().flat_map(|address| self.web_ports.at(address))
    }

    /// Whether it has addresses of a family, and all of them fail the default check.
    pub(super) fn has_stopped(&self, family: Family) -> bool {
        self.stopped.iter().any(|address| family.contains(*address))
            && self.each_address().all(|address| !family.contains(address) || self.stopped.contains(&address))
    }

    /// Whether a whole family or target fails the default check. Single addresses of a host name come and go.
    pub fn fails_default_check(&self) -> bool {
        let has_stopped = |target: &ClusterTarget| target.addresses.is_subset(&self.stopped);
        !self.stopped.is_empty()
            && (self.targets.iter().any(has_stopped) || Family::ALL.into_iter().any(|family| self.has_stopped(family)))
    }

    /// Returns the addresses of all its targets.
    pub fn addresses(&self) -> BTreeSet<IpAddr> {
        self.each_address().collect_btree()
    }

    /// Like [`Pool::addresses`], but unsorted, and an address that two targets have is repeated.
    pub fn each_address(&self) -> impl Iterator<Item = IpAddr> + Clone {
        self.targets.iter().flat_map(|target| &target.addresses).copied()
    }

    /// Returns the number of its endpoints if no request reaches a ready one. Behind a weak link, that is 0.
    pub fn unready_endpoints(&self) -> Option<usize> {
        match self.exclusion.or(self.backends.exclusion()) {
            Some(Exclusion::NoReadyEndpoint { endpoints }) => Some(endpoints),
            _ => None,
        }
    }

    /// Whether the pool's addresses are probed. A cordoned cluster is still probed, so that it can return at once. A
    /// pool whose backends are down is not probed, because a restart would then count as flapping.
    pub fn is_probed(&self) -> bool {
        !self.is_expired && !self.backends.are_down()
    }
}

impl ReadyEndpoints {
    /// Returns the count for a host, or for a Service.
    pub fn at(&self, host: Option<&str>) -> Option<u32> {
        host.and_then(|host| self.by_host.get(host).copied()).or(self.total)
    }
}
