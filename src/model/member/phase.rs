//! Whether a cluster's targets may be used. [`traffic`](crate::traffic) applies the phase to each record, and keeps the
//! targets of a withdrawn cluster if no other cluster has any.

use crate::Timestamp;

/// How a cluster's targets are treated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClusterPhase {
    /// It is Ready.
    Ready,
    /// It is Ready again, but its check still fails. An API server often returns before the Pods do.
    Returning {
        /// When the check stops counting.
        until: Timestamp,
    },
    /// It is not Ready, but passes its check.
    KeptByCheck {
        /// When its last known addresses expire, because they may have been given to someone else.
        until: Timestamp,
    },
    /// It is not Ready, and in its grace period.
    InGrace {
        /// When the grace period ends.
        until: Timestamp,
    },
    /// It is not Ready, and its grace period is over.
    GraceOver,
    /// It is not Ready, and fails its check.
    CheckFailed,
    /// A person has taken it out, so not even its last known targets stay.
    Cordoned,
}

impl ClusterPhase {
    /// Whether the cluster is Ready and not cordoned, so that what is known about its workloads is current.
    pub fn is_ready(self) -> bool {
        matches!(self, Self::Ready | Self::Returning { .. })
    }

    /// Whether the cluster is neither Ready nor cordoned.
    pub fn is_unready(self) -> bool {
        !self.is_ready() && self != Self::Cordoned
    }

    /// Whether an outage keeps the cluster out of the answers, unless a workload's own health check passes there.
    pub fn is_withdrawn(self) -> bool {
        matches!(self, Self::Returning { .. } | Self::GraceOver | Self::CheckFailed)
    }

    /// Returns when the phase ends although no input changes.
    pub fn end(self) -> Option<Timestamp> {
        match self {
            Self::Returning { until } | Self::KeptByCheck { until } | Self::InGrace { until } => Some(until),
            Self::Ready | Self::GraceOver | Self::CheckFailed | Self::Cordoned => None,
        }
    }
}
