//! The targets in a cluster's load balancer, and the reasons that statuses give for using them or not.
//!
//! Which clusters answer is decided in [`traffic`](crate::traffic).

mod load_balancer;
mod target;

use std::{borrow::Cow, fmt};

pub use load_balancer::LoadBalancer;
pub use target::{ClusterTarget, Loopback, Target, TargetProblem};

/// Whether a cluster's addresses are used, with the reason. It is derived from the decision about a record's pools; see
/// [`BestCluster::choice`](crate::traffic::BestCluster::choice).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Choice {
    /// Used: Ready.
    Ready,
    /// Used: unready, but in its grace period.
    KeptInGrace,
    /// Used: unready, but so is every cluster that has addresses.
    KeptAllDown,
    /// Not used: unready, and its grace period is over.
    Withdrawn,
    /// Not used: a person has cordoned the cluster.
    Cordoned,
    /// Not used: the federated object is not placed there.
    NotPlaced,
    /// Not used: nothing is known about the member.
    Unobserved,
    /// Not used: no such object there.
    Absent,
    /// Not used: no backend is ready.
    NoReadyEndpoint {
        /// How many there are.
        endpoints: usize,
    },
    /// Not used: the object has no load balancer yet.
    NoLoadBalancer,
    /// Not used: no target of the load balancer has an address.
    NoAddress,
}

impl Choice {
    /// True if the cluster's addresses are in the answers.
    pub fn is_used(self) -> bool {
        matches!(self, Self::Ready | Self::KeptInGrace | Self::KeptAllDown)
    }
}

/// The terms in which messages describe the backends of a record.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Terms {
    /// The terms for a record object, which reads the objects that match `memberSelector`.
    #[default]
    RecordObject,
    /// The terms for a discovered workload.
    Workload,
}

impl Choice {
    /// Says why the addresses are or are not used.
    pub fn describe(self, terms: Terms) -> Cow<'static, str> {
        let text = match (self, terms) {
            (Self::Ready, _) => "the cluster is Ready",
            (Self::KeptInGrace, _) => "the cluster is unready, but kept during the grace period",
            (Self::KeptAllDown, _) => "every cluster with targets is unready, so the last known targets stay",
            (Self::Withdrawn, _) => "the cluster is unready and the grace period is over",
            (Self::Cordoned, _) => "the cluster is cordoned",
            (Self::NotPlaced, _) => "not placed in this cluster",
            (Self::Unobserved, _) => "the member is not observed",
            (Self::Absent, Terms::RecordObject) => "object not found, or its labels do not match memberSelector",
            (Self::Absent, Terms::Workload) => "no enabled source has found it in this cluster",
            (Self::NoReadyEndpoint { endpoints: 0 }, Terms::RecordObject) => {
                "no endpoints, or no EndpointSlice matches memberSelector"
            }
            (Self::NoReadyEndpoint { endpoints: 0 }, Terms::Workload) => "no endpoints",
            (Self::NoReadyEndpoint { endpoints: 1 }, _) => "the only endpoint is not ready",
            (Self::NoReadyEndpoint { endpoints }, _) => {
                return format!("none of {endpoints} endpoints is ready").into();
            }
            (Self::NoLoadBalancer, Terms::RecordObject) => "no usable load balancer",
            (Self::NoLoadBalancer, Terms::Workload) => "the object has no usable address",
            (Self::NoAddress, _) => "no target of the load balancer has an address",
        };
        text.into()
    }
}

impl fmt::Display for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe(Terms::RecordObject))
    }
}
