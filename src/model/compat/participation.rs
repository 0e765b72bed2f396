//! The released predecessor of [`ClusterPhase`], which has no cases for the check of a member.

use crate::{
    Readiness, Timestamp,
    health::{ClusterPhase, ReadinessAt},
};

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
    /// Its grace period is over, or its check keeps it out.
    Withdrawn,
    /// Taken out by a person, whatever its readiness.
    Cordoned,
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
        ReadinessAt { readiness, first_unready, now, grace_seconds }.without_check().into()
    }
}

impl From<ClusterPhase> for Participation {
    fn from(phase: ClusterPhase) -> Self {
        match phase {
            ClusterPhase::Ready => Self::Counted,
            ClusterPhase::InGrace { until } | ClusterPhase::KeptByCheck { until } => Self::InGrace { until },
            ClusterPhase::GraceOver | ClusterPhase::CheckFailed | ClusterPhase::Returning { .. } => Self::Withdrawn,
            ClusterPhase::Cordoned => Self::Cordoned,
        }
    }
}

impl From<Participation> for ClusterPhase {
    fn from(participation: Participation) -> Self {
        match participation {
            Participation::Counted => Self::Ready,
            Participation::InGrace { until } => Self::InGrace { until },
            Participation::Withdrawn => Self::GraceOver,
            Participation::Cordoned => Self::Cordoned,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ClusterFact, Condition, ConditionStatus};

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
