//! The candidates that traffic is divided among.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use serde::{Deserialize, Serialize};

use super::Backends;
use crate::{
    ClusterName, LoadBalancerItem,
    health::Standing,
    steering::{Choice, ClusterTarget},
};

/// One cluster that a record is placed in, or one external target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pool {
    /// The name of the cluster or external target.
    pub name: ClusterName,
    /// Whether it is an external target.
    pub is_external: bool,
    /// Where it is.
    pub location: Location,
    /// Its targets that have addresses.
    pub targets: Vec<ClusterTarget>,
    /// Whether it may receive traffic before health is considered.
    pub eligibility: Eligibility,
    /// The state of its cluster. An external target counts as ready.
    pub standing: Standing,
    /// What is behind its addresses.
    pub backends: Backends,
    /// The index of its failover tier.
    pub tier: usize,
    /// Its weight; 1 without `weights`. With `ReadyEndpoints`, the hosts of an ingress record differ from this.
    pub weight: u32,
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

/// The result of the first step for one pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Eligibility {
    /// What a record without a policy does with the pool.
    pub choice: Choice,
    /// Whether the cluster was last read longer ago than `maxStale`.
    pub is_expired: bool,
}

/// The ready endpoints of a record in one cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReadyEndpoints {
    /// Those of a Service.
    pub total: Option<u32>,
    /// Those of the Services behind each host of an Ingress, by host in normal form.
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
    /// Returns the addresses of all its targets.
    pub fn addresses(&self) -> BTreeSet<IpAddr> {
        self.targets.iter().flat_map(|target| &target.addresses).copied().collect()
    }

    /// Whether its addresses are probed. A cordoned cluster is, so that it can return at once. Backends that are down
    /// are not, because a restart would then count as flapping.
    pub fn is_probed(&self) -> bool {
        !self.eligibility.is_expired && !self.backends.are_down()
    }
}

impl ReadyEndpoints {
    /// Returns the count for a host, or for a Service.
    pub fn at(&self, host: Option<&str>) -> Option<u32> {
        host.and_then(|host| self.by_host.get(host).copied()).or(self.total)
    }
}
