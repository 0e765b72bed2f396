//! Whether a cluster's targets may be used, given its readiness, its check and its cordon.
//!
//! An unreachable cluster may still serve traffic, so a cluster that is not Ready keeps its targets for the grace
//! period. If the member has a check, its result decides instead. [`traffic`](crate::traffic) applies the phase to each
//! record, and keeps the targets of a withdrawn cluster if no other cluster has any.
//!
//! | Ready | No result of a check | The check passes | The check fails |
//! |---|---|---|---|
//! | True | `Ready` | `Ready` | `Returning` for one grace period, then `Ready` |
//! | Otherwise | `InGrace`, then `GraceOver` | `KeptByCheck` for 24 hours | `CheckFailed` |

use std::time::Duration;

use crate::{ConditionStatus, Readiness, Timestamp};

/// How long a passing check keeps the last known addresses of a cluster that is not Ready. It is also the default
/// `maxStale` of a policy.
pub(crate) const DEFAULT_MAX_STALE: Duration = Duration::from_hours(24);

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

/// The readiness of a cluster at one time.
#[derive(Debug, Clone, Copy)]
pub struct ReadinessAt {
    /// Its Ready condition.
    pub readiness: Readiness,
    /// When this server first saw the cluster unready.
    pub first_unready: Option<Timestamp>,
    /// The time. Without one, the grace period counts as over.
    pub now: Option<Timestamp>,
    /// The length of the grace period.
    pub grace_seconds: i64,
}

impl ReadinessAt {
    /// Returns the phase of a cluster whose check has no result.
    pub fn without_check(self) -> ClusterPhase {
        if self.is_ready() {
            return ClusterPhase::Ready;
        }
        let Some(now) = self.now else { return ClusterPhase::GraceOver };
        let until = self.unready_since(now).plus_seconds(self.grace_seconds);
        if now < until { ClusterPhase::InGrace { until } } else { ClusterPhase::GraceOver }
    }

    /// Returns the phase of a cluster whose check passes.
    pub fn with_passing_check(self) -> ClusterPhase {
        let now = self.now.unwrap_or(Timestamp(0));
        let until = self.unready_since(now).plus_seconds(DEFAULT_MAX_STALE.as_secs().cast_signed());
        if !self.is_ready() && now < until { ClusterPhase::KeptByCheck { until } } else { self.without_check() }
    }

    /// Returns the phase of a cluster whose check fails.
    pub fn with_failing_check(self) -> ClusterPhase {
        if !self.is_ready() {
            return ClusterPhase::CheckFailed;
        }
        let until = self.readiness.since.map(|since| since.plus_seconds(self.grace_seconds));
        match (self.now, until) {
            (Some(now), Some(until)) if now < until => ClusterPhase::Returning { until },
            _ => ClusterPhase::Ready,
        }
    }

    fn is_ready(self) -> bool {
        self.readiness.status == ConditionStatus::True
    }

    /// Returns the earlier of the condition's transition time and `first_unready`. It is never in the future, even if
    /// the writer of the condition has a wrong clock.
    fn unready_since(self, now: Timestamp) -> Timestamp {
        let seen = self.first_unready.unwrap_or(now).min(now);
        self.readiness.since.map_or(seen, |written| written.min(seen))
    }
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

#[cfg(test)]
mod tests {
    use super::{ClusterPhase::*, *};
    use crate::{ClusterFact, Condition};

    const DAY: i64 = 86_400;

    fn second(number: i64) -> Timestamp {
        Timestamp(number * 1000)
    }

    fn true_since(since: i64) -> Condition {
        Condition { status: ConditionStatus::True, since: Some(second(since)), reason: None }
    }

    fn at(status: ConditionStatus, since: Option<i64>, now: i64) -> ReadinessAt {
        let readiness = Readiness { status, since: since.map(second) };
        ReadinessAt { readiness, first_unready: None, now: Some(second(now)), grace_seconds: 60 }
    }

    #[test]
    fn the_check_of_an_unready_cluster_replaces_the_grace_period() {
        let phases = |now| {
            let down = at(ConditionStatus::False, Some(100), now);
            [down.without_check(), down.with_passing_check(), down.with_failing_check()]
        };
        let kept = KeptByCheck { until: second(100 + DAY) };
        assert_eq!(phases(159), [InGrace { until: second(160) }, kept, CheckFailed]);
        assert_eq!(phases(160), [GraceOver, kept, CheckFailed]);
        assert_eq!(phases(100 + DAY), [GraceOver, GraceOver, CheckFailed]);
    }

    #[test]
    fn a_cluster_that_is_ready_and_offline_is_ready() {
        let both = ClusterFact { ready: Some(true_since(0)), offline: Some(true_since(0)), ..ClusterFact::default() };
        let at = ReadinessAt { readiness: both.readiness(), ..at(ConditionStatus::False, None, 500) };
        assert_eq!(at.without_check(), Ready);
    }

    #[test]
    fn without_a_ready_condition_the_grace_period_starts_with_offline() {
        let gone = ClusterFact { offline: Some(true_since(100)), ..ClusterFact::default() };
        let phase = |now| ReadinessAt { readiness: gone.readiness(), ..at(ConditionStatus::False, None, now) };
        assert_eq!(phase(159).without_check(), InGrace { until: second(160) });
        assert_eq!(phase(160).without_check(), GraceOver);
    }

    #[test]
    fn without_a_usable_transition_time_the_first_observation_starts_the_grace_period() {
        for since in [None, Some(9_000)] {
            let phase =
                |now| ReadinessAt { first_unready: Some(second(50)), ..at(ConditionStatus::Unknown, since, now) };
            assert_eq!(phase(60).without_check(), InGrace { until: second(110) });
            assert_eq!(phase(110).without_check(), GraceOver);
        }
    }

    #[test]
    fn without_a_clock_the_grace_period_is_over() {
        let down = ReadinessAt { now: None, ..at(ConditionStatus::False, Some(100), 100) };
        assert_eq!(down.without_check(), GraceOver);
    }

    #[test]
    fn a_failing_check_counts_for_one_grace_period_after_the_return() {
        let up = |since, now| at(ConditionStatus::True, since, now);
        assert_eq!(up(Some(100), 159).with_failing_check(), Returning { until: second(160) });
        assert_eq!(up(Some(100), 159).with_passing_check(), Ready);
        assert_eq!(up(Some(100), 160).with_failing_check(), Ready);
        assert_eq!(up(None, 0).with_failing_check(), Ready);
    }
}
