//! The health of a record and the shares of its pools, for overviews.

use mcdns_model::{
    ClusterName,
    steering::Choice,
    traffic::{AddressVerdict, Backends, Exclusion, Failback, Pool, Removal},
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::compute::ComputedRecord;
use crate::traffic::{Coverage, Evaluation};

/// The health of the names of a record, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub enum NameState {
    /// No pool is in use.
    NoAddresses,
    /// No endpoint is ready, and the addresses of the load balancers are served.
    NoReadyEndpoints,
    /// No address passes its health check, so the check is ignored.
    FailedOpen,
    /// Every cluster with targets is unready, so the last known targets are served.
    AllUnready,
    /// A tier other than the first is active.
    FailedOver,
    /// A pool or an address is down, and others answer.
    Degraded,
    /// Nothing is down.
    Healthy,
}

/// The state and the shares of a record at its global name or hosts. It is computed with the record.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecordUsage {
    /// The worst state that applies.
    pub state: NameState,
    /// Its pools, in use or not.
    pub pools: Box<[PoolUsage]>,
    /// The pools that a shared host name leaves out, each with its reason.
    pub(crate) left_out: Box<[(ClusterName, PoolFault)]>,
}

/// One pool of a record.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PoolUsage {
    /// The cluster or external target.
    pub name: ClusterName,
    /// The pool's share of the traffic, out of [`RecordUsage::WHOLE`].
    pub parts: u32,
    /// Whether the cluster, its endpoints or one of its addresses is down.
    pub is_down: bool,
    pub(crate) fault: Option<PoolFault>,
    /// Whether it is in use, or would be if the others failed.
    pub(crate) can_answer: bool,
    pub(crate) tier: u8,
}

/// What is wrong with a pool.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PoolFault {
    /// Its cluster is not ready.
    ClusterLost,
    /// It has endpoints, but none is ready.
    Unready,
    /// It has no endpoint.
    Empty,
    /// It has fewer ready endpoints than `readiness.minEndpoints`.
    Scarce,
    /// A proxy or another hop in front of its endpoints is down.
    Blocked,
    /// One of its addresses fails the health check.
    CheckFailing,
    /// It is healthy again, and waits for `failover.failbackDelay`.
    Recovering,
    /// It is healthy, but the failback is manual.
    AwaitsFailback,
    /// Its load balancer has no address that clients can use.
    NoAddress,
    /// Its object has no address yet.
    AddressPending,
    /// Its addresses are private, and the host is public. The pool otherwise counts as [`Self::Absent`].
    Private,
    /// The cluster does not have the object.
    Absent,
    /// Its Service does not list the host in `mcdns.io/hostname`. The pool otherwise counts as [`Self::Absent`].
    HostnameMissing,
    /// Its cluster is cordoned. Only a [`PoolHealth`](crate::PoolHealth) has this fault, because no finding reports it.
    Cordoned,
}

impl PoolFault {
    fn of_choice(choice: Choice, backends: Backends) -> Option<Self> {
        Some(match (choice, backends) {
            (_, Backends::Blocked) => Self::Blocked,
            (Choice::NoReadyEndpoint { endpoints: 0 }, _) => Self::Empty,
            (Choice::NoReadyEndpoint { .. }, _) => Self::Unready,
            (Choice::KeptInGrace | Choice::KeptAllDown | Choice::Withdrawn, _) => Self::ClusterLost,
            (Choice::NoAddress | Choice::NoLoadBalancer, _) => Self::NoAddress,
            (Choice::Absent, _) => Self::Absent,
            (_, Backends::Scarce(_)) => Self::Scarce,
            _ => return None,
        })
    }

    fn of_pool(traffic: &Evaluation, index: usize) -> Option<Self> {
        let pool = &traffic.general.pools[index];
        let mut families = traffic.general.own().families.iter().filter_map(|family| family.pool(index));
        let is_waiting = families.any(|one| matches!(one.removal, Some(Removal::Recovering | Removal::Pinned)));
        let wait = match traffic.general.policy.failover.failback {
            Failback::Automatic if traffic.general.pinned_tier == 0 => Self::Recovering,
            _ => Self::AwaitsFailback,
        };
        Self::of_choice(traffic.choice(index), pool.backends)
            .or_else(|| has_failing_address(traffic, pool).then_some(Self::CheckFailing))
            .or(is_waiting.then_some(wait))
    }

    /// Returns the phrase that follows the pool's name in a message. It stays the same while unready Pods come and go.
    #[doc(hidden)]
    pub fn describe(self) -> &'static str {
        match self {
            Self::ClusterLost => "is not ready",
            Self::Unready | Self::Empty => "has no ready endpoint",
            Self::Scarce => "has fewer ready endpoints than readiness.minEndpoints",
            Self::Blocked => "has a proxy or another hop down",
            Self::CheckFailing => "fails its health check",
            Self::Recovering => "waits for failover.failbackDelay",
            Self::AwaitsFailback => "waits for a manual failback",
            Self::NoAddress => "has no usable address",
            Self::AddressPending => "has no load balancer address yet",
            Self::Private => "has only private addresses, which a public host leaves out",
            Self::Absent => "does not have the object, or no source selects it there",
            Self::HostnameMissing => "lacks the name in the annotation mcdns.io/hostname",
            Self::Cordoned => "is cordoned",
        }
    }
}

impl PoolUsage {
    /// Whether the cluster lacks the object, or counts as if it did.
    pub(crate) fn is_absent(&self) -> bool {
        matches!(self.fault, Some(PoolFault::Absent | PoolFault::Private | PoolFault::HostnameMissing))
    }

    fn of(traffic: &Evaluation, index: usize, percent: f64) -> Self {
        let pool = &traffic.general.pools[index];
        let decided = &traffic.general.own().pools[index];
        let is_passive = traffic.is_passive(pool);
        let is_down = match pool.backends {
            _ if is_passive => false,
            Backends::Enough => is_down(traffic.choice(index)) || has_failing_address(traffic, pool),
            // `Degraded` would mean that other pools answer. The finding `hop-down` reports this case.
            Backends::Blocked => !traffic.kept_pools().any(|kept| kept.name == pool.name),
            _ => true,
        };
        Self {
            name: pool.name.clone(),
            parts: parts(percent),
            is_down,
            fault: if is_passive { None } else { PoolFault::of_pool(traffic, index) },
            can_answer: decided.is_in_levels() || decided.is_reserve(),
            tier: pool.tier.try_into().unwrap_or(u8::MAX),
        }
    }
}

fn has_failing_address(traffic: &Evaluation, pool: &Pool) -> bool {
    let fails = |address| traffic.health.verdict(address) == AddressVerdict::Failing;
    // Without a health check there are no verdicts.
    !traffic.health.addresses.is_empty() && pool.each_address().any(fails)
}

/// Whether the cluster, its backends or its load balancer has failed.
fn is_down(choice: Choice) -> bool {
    use Choice::{KeptAllDown, KeptInGrace, NoAddress, NoLoadBalancer, NoReadyEndpoint, Withdrawn};
    matches!(choice, KeptInGrace | KeptAllDown | Withdrawn | NoReadyEndpoint { .. } | NoAddress | NoLoadBalancer)
}

impl RecordUsage {
    /// All traffic of a record.
    pub const WHOLE: u32 = 1_000_000;

    pub(super) fn of(computed: &ComputedRecord) -> Self {
        let traffic = &computed.traffic;
        let mut pools = Vec::with_capacity(traffic.general.pools.len());
        for (index, percent) in traffic.general.actual_shares(&Coverage::Global, None).into_iter().enumerate() {
            let pool = &traffic.general.pools[index];
            // Without a policy, a cluster that lacks the workload is not expected to serve it, and is omitted.
            let is_expected =
                pool.is_present() || matches!(pool.exclusion, Some(Exclusion::NoLoadBalancer | Exclusion::Cordoned));
            if is_expected || !traffic.general.is_plain {
                pools.push(PoolUsage::of(traffic, index, percent));
            }
        }
        let has_passing = traffic.health.addresses.values().any(|verdict| *verdict == AddressVerdict::Passing);
        let state = if pools.iter().all(|pool| pool.parts == 0) {
            NameState::NoAddresses
        } else if traffic.is_idle() {
            NameState::NoReadyEndpoints
        } else if traffic.general.own().failed_open() {
            NameState::FailedOpen
        } else if traffic.is_all_down() && !has_passing {
            NameState::AllUnready
        } else if traffic.general.is_failed_over() || traffic.general.pinned_tier > 0 {
            NameState::FailedOver
        } else if pools.iter().any(|pool| pool.is_down) {
            NameState::Degraded
        } else {
            NameState::Healthy
        };
        let left_out = traffic.left_out.iter().map(|pool| match pool.exclusion {
            Some(Exclusion::Private) => (pool.name.clone(), PoolFault::Private),
            _ => (pool.name.clone(), PoolFault::Absent),
        });
        Self { state, pools: pools.into(), left_out: left_out.collect() }
    }
}

/// Converts a percentage to parts of [`RecordUsage::WHOLE`]. A share above zero stays above zero.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a percentage is between 0 and 100")]
fn parts(percent: f64) -> u32 {
    ((percent * f64::from(RecordUsage::WHOLE / 100)).round() as u32).max(u32::from(percent > 0.0))
}
