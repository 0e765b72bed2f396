//! Whether a cluster's targets may be used: readiness, and the grace after readiness is lost.
//!
//! An unreachable cluster may still serve traffic. A cluster that is not Ready therefore keeps its targets for the
//! grace period. It then loses them, unless no other cluster has any; [`traffic`](crate::traffic) applies that rule to
//! each record.
//!
//! ```text
//!            not Ready                 grace over
//!   Counted ───────────► InGrace ───────────────────► Withdrawn
//!      ▲                    │                             │
//!      └────────────────────┴──────── Ready ──────────────┘
//! ```
//!
//! A cordon overrides all of that: a person has taken the cluster out, so there is no grace, and no last known targets
//! stay.

mod probe;
mod state;

pub use probe::{ProbeOutcome, Verdict, VerdictCondition};
pub use state::{Monitor, Thresholds};

use crate::{ConditionStatus, Readiness, Timestamp};

/// What the host says about a cluster. Unknown has the same effect as `NotReady`, but is shown differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Health {
    /// Condition Ready is True, whatever Offline says.
    Ready,
    /// Condition Ready is False.
    NotReady,
    /// Condition Ready is Unknown or absent, or there is no status.
    Unknown,
}

/// How a cluster's targets are treated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Participation {
    /// Ready.
    Counted,
    /// Not Ready, but still in the grace period, or kept by its check.
    InGrace {
        /// When the targets are withdrawn.
        until: Timestamp,
    },
    /// Not Ready, and grace is over.
    Withdrawn,
    /// Taken out by a person, whatever its readiness.
    Cordoned,
}

impl Health {
    /// Converts the readiness from the cluster's KubeFedCluster, or from another system that lists the cluster.
    pub fn from_readiness(readiness: Readiness) -> Self {
        match readiness.status {
            ConditionStatus::True => Self::Ready,
            ConditionStatus::False => Self::NotReady,
            ConditionStatus::Unknown => Self::Unknown,
        }
    }

    /// Returns the text for messages: `Ready`, `not Ready` or `not known to be Ready`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "Ready",
            Self::NotReady => "not Ready",
            Self::Unknown => "not known to be Ready",
        }
    }
}

impl Participation {
    /// Returns how the targets of a cluster that is not cordoned are treated at `now`.
    ///
    /// The grace period lasts `grace_seconds`. It starts at the earlier of the transition time in `readiness` and
    /// `first_unready`, the time at which this server first saw the cluster unready. It never starts in the future,
    /// even if the writer of the condition has a wrong clock. If `now` is `None`, the grace period counts as over.
    pub fn from_readiness(
        readiness: Readiness,
        first_unready: Option<Timestamp>,
        now: Option<Timestamp>,
        grace_seconds: i64,
    ) -> Self {
        if readiness.status == ConditionStatus::True {
            return Self::Counted;
        }
        let Some(now) = now else {
            return Self::Withdrawn;
        };
        let seen = first_unready.unwrap_or(now).min(now);
        let since = readiness.since.map_or(seen, |written| written.min(seen));
        let until = since.plus_seconds(grace_seconds);
        if now < until { Self::InGrace { until } } else { Self::Withdrawn }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ClusterFact;
    use crate::Condition;

    fn condition(status: ConditionStatus, since: Option<i64>) -> Condition {
        Condition { status, since: since.map(Timestamp), reason: None }
    }

    fn cluster(ready: Option<Condition>, offline: Option<Condition>) -> ClusterFact {
        ClusterFact { ready, offline, ..ClusterFact::default() }
    }

    #[test]
    fn ready_beside_offline_is_ready() {
        let both = cluster(Some(condition(ConditionStatus::True, None)), Some(condition(ConditionStatus::True, None)));
        assert_eq!(Participation::from_readiness(both.readiness(), None, None, 60), Participation::Counted);
    }

    #[test]
    fn grace_counts_from_the_transition_of_ready() {
        let down = cluster(Some(condition(ConditionStatus::False, Some(100_000))), None);
        let at =
            |seconds: i64| Participation::from_readiness(down.readiness(), None, Some(Timestamp(seconds * 1000)), 60);
        assert_eq!(at(159), Participation::InGrace { until: Timestamp(160_000) });
        assert_eq!(at(160), Participation::Withdrawn);
    }

    #[test]
    fn where_ready_is_gone_offline_starts_the_grace() {
        let gone = cluster(None, Some(condition(ConditionStatus::True, Some(100_000))));
        assert_eq!(
            Participation::from_readiness(gone.readiness(), None, Some(Timestamp(161_000)), 60),
            Participation::Withdrawn
        );
    }

    #[test]
    fn without_any_time_the_first_observation_starts_it() {
        let silent = cluster(Some(condition(ConditionStatus::Unknown, None)), None);
        let first = Some(Timestamp(50_000));
        assert_eq!(
            Participation::from_readiness(silent.readiness(), first, Some(Timestamp(60_000)), 60),
            Participation::InGrace { until: Timestamp(110_000) }
        );
        assert_eq!(
            Participation::from_readiness(silent.readiness(), first, Some(Timestamp(110_000)), 60),
            Participation::Withdrawn
        );
    }

    #[test]
    fn a_transition_in_the_future_does_not_stretch_the_grace() {
        let odd = cluster(Some(condition(ConditionStatus::False, Some(9_000_000))), None);
        let first = Some(Timestamp(0));
        assert_eq!(
            Participation::from_readiness(odd.readiness(), first, first, 60),
            Participation::InGrace { until: Timestamp(60_000) }
        );
        assert_eq!(
            Participation::from_readiness(odd.readiness(), first, Some(Timestamp(60_000)), 60),
            Participation::Withdrawn
        );
    }

    #[test]
    fn without_a_clock_grace_is_over() {
        let down = cluster(Some(condition(ConditionStatus::False, Some(100_000))), None);
        assert_eq!(Participation::from_readiness(down.readiness(), None, None, 60), Participation::Withdrawn);
    }
}
