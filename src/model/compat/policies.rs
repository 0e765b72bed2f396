//! The released methods of a TrafficPolicy, and the released form of a probe.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use super::{Failover, HealthCheck, TrafficPolicy};
use crate::traffic::{CheckPolicy, FailoverPolicy, Policy, Probe, Protocol, Selection};

/// A check of one address.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProbeKey {
    /// Where the probe goes.
    pub address: IpAddr,
    /// The check that the probe performs.
    pub check: Arc<HealthCheck>,
}

impl TrafficPolicy {
    /// How long the targets of an unreadable cluster are kept by default while they pass their check.
    pub const DEFAULT_MAX_STALE: Duration = Policy::DEFAULT_MAX_STALE;

    /// Describes the fields, such as weights, that have no effect where only plain DNS records can be published.
    pub fn static_limitation(&self) -> Option<String> {
        self.without_targets().static_limitation()
    }

    /// Whether an answer has one pool. Affinity without weights picks among equal pools.
    pub fn picks_one_pool(&self) -> bool {
        self.without_targets().picks_one_pool()
    }
}

impl Failover {
    /// Returns the index of the first tier that includes a pool. `labels` is `None` for an external target.
    pub fn tier_of(&self, name: &str, region: Option<&str>, labels: Option<&BTreeMap<String, String>>) -> usize {
        FailoverPolicy::from(self).tier_of(name, region, labels)
    }
}

impl HealthCheck {
    /// A check with the default path, statuses, timing and thresholds.
    pub fn new(protocol: Protocol, port: u16) -> Self {
        Self::from(&CheckPolicy::new(protocol, port))
    }
}

impl ProbeKey {
    /// The socket that is probed.
    pub fn socket_address(&self) -> SocketAddr {
        SocketAddr::new(self.address, self.check.port)
    }
}

impl From<&Probe> for ProbeKey {
    fn from(probe: &Probe) -> Self {
        Self { address: probe.address, check: Arc::new(probe.check.as_ref().into()) }
    }
}

impl From<&ProbeKey> for Probe {
    fn from(key: &ProbeKey) -> Self {
        Self { address: key.address, check: Arc::new(key.check.as_ref().into()) }
    }
}

impl Selection {
    /// Returns how each query for a global name or a host name chooses among the pools.
    pub fn of(policy: &TrafficPolicy) -> Self {
        policy.without_targets().selection()
    }
}
