//! Derives the readiness of a member from its probe results, by applying the failure and success thresholds.
//!
//! ```text
//!                 failure threshold of results that are not ok, one after another
//!          ┌──────────────────────────────────────────────────────────────────────┐
//!          │                                                                      ▼
//!        Ready                                                    not Ready (of one of five kinds)
//!          ▲                                                                      │  ▲
//!          └──────────────────────────────────────────────────────────────────────┘  │ failure threshold of
//!                 success threshold of results that are ok, one after another        │ results of another kind
//!                                                                                 └──┘
//! ```
//!
//! The first result counts at once, unless the member could not be reached: a process that connects to all its members
//! at once can cause that itself. Such a member gets its outcome at the failure threshold, or at once if its
//! status already says that it is not Ready.
//!
//! Only consecutive results of the new kind count: a run of good probes before the first bad one does not count towards
//! the failure threshold (it did in KubeFed, see its issue 1496). While a member is Ready, failures of every kind count
//! together, since a member that alternately times out and refuses is not Ready either. The time at which readiness was
//! lost stays the same even if the reason changes later: the grace period starts there.

use std::{mem::discriminant, sync::Arc};

use super::{HealthOptions, ProbeOutcome, UnreadyReason, Verdict, VerdictCondition};
use crate::{ClusterFact, Condition, ConditionStatus, Timestamp};

/// What is known about the readiness of one member from probes.
#[derive(Debug, Clone)]
pub struct Monitor {
    options: HealthOptions,
    /// Whether one failure suffices in the next result.
    is_suspected: bool,
    /// Whether the Ready condition was true before the first probe, and its transition time.
    written: Option<(bool, Timestamp)>,
    current: Option<Current>,
    /// Number of latest results in a row that contradict the current outcome.
    streak: u32,
    /// The latest of those results.
    last: Option<ProbeOutcome>,
    first_probed: Option<Timestamp>,
    probed: Option<Timestamp>,
}

#[derive(Debug, Clone)]
struct Current {
    outcome: ProbeOutcome,
    /// Since when it has been Ready, or not Ready.
    ready_since: Timestamp,
    /// Since when Offline has had its status.
    offline_since: Timestamp,
}

impl Monitor {
    /// A member that was never probed.
    pub fn new(options: HealthOptions) -> Self {
        Self {
            options,
            is_suspected: false,
            written: None,
            current: None,
            streak: 0,
            last: None,
            first_probed: None,
            probed: None,
        }
    }

    /// Starts from the conditions in the status, so that a condition which the first probe confirms keeps its time. Has
    /// no effect after the first probe.
    pub fn resume_from(&mut self, cluster: &ClusterFact) {
        self.written =
            cluster.ready.as_ref().and_then(|ready| Some((ready.status == ConditionStatus::True, ready.since?)));
    }

    /// Lets the next result decide alone whether a Ready member is unready, because there is another sign of an outage.
    /// Returns whether the member is Ready.
    pub fn suspect(&mut self) -> bool {
        self.is_suspected = self.outcome() == Some(&ProbeOutcome::Ready);
        self.is_suspected
    }

    /// Records the result of a probe that ended at `at`. Returns whether anything but the time of the last probe
    /// changed.
    pub fn take(&mut self, outcome: ProbeOutcome, at: Timestamp) -> bool {
        let failure_threshold = if std::mem::take(&mut self.is_suspected) { 1 } else { self.options.failure_threshold };
        self.probed = Some(at);
        let ok = outcome == ProbeOutcome::Ready;
        let Some(current) = &mut self.current else {
            return self.record_without_outcome(outcome, at, failure_threshold);
        };
        let was_ok = current.outcome == ProbeOutcome::Ready;
        if discriminant(&current.outcome) == discriminant(&outcome) {
            self.streak = 0;
            self.last = None;
            let changed = current.outcome != outcome;
            current.outcome = outcome;
            return changed;
        }
        let continues_streak = self.last.as_ref().is_some_and(|last| {
            // From Ready, failures of all kinds count together; otherwise only results of one kind do.
            (was_ok && !ok) || discriminant(last) == discriminant(&outcome)
        });
        self.streak = if continues_streak { self.streak.saturating_add(1) } else { 1 };
        self.last = Some(outcome.clone());
        let needed = if ok { self.options.success_threshold } else { failure_threshold };
        if self.streak < needed.max(1) {
            return false;
        }
        if was_ok != ok {
            current.ready_since = at;
        }
        if offline(&current.outcome).0 != offline(&outcome).0 {
            current.offline_since = at;
        }
        current.outcome = outcome;
        self.streak = 0;
        self.last = None;
        true
    }

    /// Records a result of a member that has no outcome yet. Returns whether it has one now.
    fn record_without_outcome(&mut self, outcome: ProbeOutcome, at: Timestamp, failure_threshold: u32) -> bool {
        let first_probed = *self.first_probed.get_or_insert(at);
        let ok = outcome == ProbeOutcome::Ready;
        let confirmed_since = self.written.filter(|(ready, _)| *ready == ok).map(|(_, since)| since.min(at));
        if matches!(outcome, ProbeOutcome::NotReachable(_)) && confirmed_since.is_none() {
            self.streak = self.streak.saturating_add(1);
            if self.streak < failure_threshold {
                return false;
            }
        }
        // The wait for the threshold does not lengthen the grace period.
        let since = confirmed_since.unwrap_or(if ok { at } else { first_probed });
        self.current = Some(Current { outcome, ready_since: since, offline_since: since });
        self.streak = 0;
        true
    }

    /// The current outcome, after the thresholds; none until a result has counted.
    pub fn outcome(&self) -> Option<&ProbeOutcome> {
        self.current.as_ref().map(|current| &current.outcome)
    }

    /// The conditions Ready and Offline that follow; none without an outcome.
    pub fn conditions(&self) -> Option<(Condition, Condition)> {
        let verdict = self.verdict(None, Vec::new())?;
        let condition = |one: VerdictCondition| Condition {
            status: one.status,
            since: Some(one.since),
            reason: Some(one.reason.into()),
        };
        Some((condition(verdict.ready), condition(verdict.offline)))
    }

    /// The verdict to write about the member, with region and availability zones according to its nodes; none
    /// without an outcome.
    pub fn verdict(&self, region: Option<Arc<str>>, availability_zones: Vec<Arc<str>>) -> Option<Verdict> {
        let current = self.current.as_ref()?;
        let (ready_status, ready_reason, ready_message) = ready(&current.outcome);
        let (offline_status, offline_reason, offline_message) = offline(&current.outcome);
        Some(Verdict {
            ready: VerdictCondition {
                status: ready_status,
                reason: ready_reason,
                message: ready_message,
                since: current.ready_since,
            },
            offline: VerdictCondition {
                status: offline_status,
                reason: offline_reason,
                message: offline_message,
                since: current.offline_since,
            },
            probed: self.probed?,
            region,
            availability_zones,
        })
    }
}

/// Status, reason and message of Ready. Only a cluster that answered can have the status False; for all others it is
/// Unknown, which has the same effect.
fn ready(outcome: &ProbeOutcome) -> (ConditionStatus, &'static str, String) {
    use ConditionStatus::{False, True, Unknown};
    match outcome {
        ProbeOutcome::Ready => (True, "ClusterReady", "the API server is ready".to_owned()),
        ProbeOutcome::NotReady(said) => (
            False,
            UnreadyReason::NotReady.as_str(),
            format!("the API server is not ready: {said}; check its /readyz?verbose"),
        ),
        ProbeOutcome::Unauthorized(said) => (
            Unknown,
            UnreadyReason::Unauthorized.as_str(),
            format!(
                "the API server rejected the token: {said}; run `mcdns join NAME` again to renew it, and not through \
                 a gateway such as Rancher or Teleport, or check RBAC in the member"
            ),
        ),
        ProbeOutcome::CertificateRejected(said) => (
            Unknown,
            UnreadyReason::CertificateRejected.as_str(),
            format!("the API server's certificate is not accepted: {said}; correct spec.caBundle or spec.apiEndpoint"),
        ),
        ProbeOutcome::NotReachable(said) => (
            Unknown,
            UnreadyReason::NotReachable.as_str(),
            format!("the API server cannot be reached: {said}; check spec.apiEndpoint, the network and the server"),
        ),
        ProbeOutcome::Misconfigured(said) => {
            (Unknown, UnreadyReason::Misconfigured.as_str(), format!("the cluster cannot be probed: {said}"))
        }
    }
}

/// Status, reason and message of Offline.
fn offline(outcome: &ProbeOutcome) -> (ConditionStatus, &'static str, String) {
    use ConditionStatus::{False, True, Unknown};
    match outcome {
        ProbeOutcome::Ready | ProbeOutcome::NotReady(_) | ProbeOutcome::Unauthorized(_) => {
            (False, "ClusterReachable", "cluster is reachable".to_owned())
        }
        ProbeOutcome::NotReachable(_) => {
            (True, UnreadyReason::NotReachable.as_str(), "cluster is not reachable".to_owned())
        }
        ProbeOutcome::CertificateRejected(_) => (
            Unknown,
            UnreadyReason::CertificateRejected.as_str(),
            "the server's identity could not be verified".to_owned(),
        ),
        ProbeOutcome::Misconfigured(_) => {
            (Unknown, UnreadyReason::Misconfigured.as_str(), "the cluster was not probed".to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn monitor() -> Monitor {
        Monitor::new(HealthOptions::default())
    }

    fn ok() -> ProbeOutcome {
        ProbeOutcome::Ready
    }

    fn bad() -> ProbeOutcome {
        ProbeOutcome::NotReady("[-]etcd failed".to_owned())
    }

    fn lost() -> ProbeOutcome {
        ProbeOutcome::NotReachable("connection refused".to_owned())
    }

    /// Status of Ready, since when, and when it was probed.
    fn said(monitor: &Monitor) -> (ConditionStatus, i64, i64) {
        let verdict = monitor.verdict(None, Vec::new()).expect("it was probed");
        (verdict.ready.status, verdict.ready.since.0, verdict.probed.0)
    }

    #[test]
    fn the_first_answer_counts_at_once() {
        let mut good = monitor();
        assert!(good.take(ok(), Timestamp(1)));
        assert_eq!(said(&good), (ConditionStatus::True, 1, 1));
        let mut failing = monitor();
        assert!(failing.take(bad(), Timestamp(1)));
        assert_eq!(said(&failing), (ConditionStatus::False, 1, 1));
    }

    fn resumed(status: ConditionStatus) -> Monitor {
        let ready = Condition { status, since: Some(Timestamp(7)), reason: None };
        let mut monitor = monitor();
        monitor.resume_from(&ClusterFact { ready: Some(ready), ..ClusterFact::default() });
        monitor
    }

    #[test]
    fn a_member_that_misses_its_first_probes_is_not_unready() {
        for mut monitor in [monitor(), resumed(ConditionStatus::True)] {
            for at in [11, 12] {
                assert!(!monitor.take(lost(), Timestamp(at)));
                assert_eq!(monitor.conditions(), None);
            }
            assert!(monitor.take(ok(), Timestamp(13)));
            // The missed probes do not count towards the next outage.
            assert!(!monitor.take(lost(), Timestamp(14)));
            assert_eq!(said(&monitor).0, ConditionStatus::True);
        }
    }

    #[test]
    fn a_member_that_is_never_reached_is_unready_since_its_first_probe() {
        for mut monitor in [monitor(), resumed(ConditionStatus::True)] {
            let changes = [11, 12, 13].map(|at| monitor.take(lost(), Timestamp(at)));
            assert_eq!(changes, [false, false, true]);
            assert_eq!(said(&monitor), (ConditionStatus::Unknown, 11, 13));
        }
    }

    #[test]
    fn one_missed_probe_confirms_a_written_outage() {
        let mut monitor = resumed(ConditionStatus::Unknown);
        assert!(monitor.take(lost(), Timestamp(11)));
        assert_eq!(said(&monitor), (ConditionStatus::Unknown, 7, 11));
    }

    #[test]
    fn below_the_threshold_only_the_time_of_the_probe_moves() {
        let mut monitor = monitor();
        monitor.take(ok(), Timestamp(1));
        monitor.take(ok(), Timestamp(2));
        for at in [3, 4] {
            assert!(!monitor.take(bad(), Timestamp(at)));
            assert_eq!(said(&monitor), (ConditionStatus::True, 1, at));
        }
        assert!(monitor.take(bad(), Timestamp(5)));
        assert_eq!(said(&monitor), (ConditionStatus::False, 5, 5));
    }

    #[test]
    fn a_failed_check_lowers_the_threshold_for_one_probe_only() {
        let mut monitor = monitor();
        monitor.take(ok(), Timestamp(1));
        assert!(monitor.suspect());
        assert!(!monitor.take(ok(), Timestamp(2)));
        assert!(!monitor.take(lost(), Timestamp(3)));
        assert!(monitor.suspect());
        assert!(monitor.take(lost(), Timestamp(4)));
        assert_eq!(said(&monitor), (ConditionStatus::Unknown, 4, 4));
    }

    #[test]
    fn one_good_result_makes_it_ready_again() {
        let mut monitor = monitor();
        monitor.take(bad(), Timestamp(4));
        assert!(monitor.take(ok(), Timestamp(5)));
        assert_eq!(said(&monitor), (ConditionStatus::True, 5, 5));
    }

    #[test]
    fn good_results_before_bring_the_loss_no_nearer_and_between_start_the_count_anew() {
        let mut monitor = monitor();
        for at in 1..10 {
            monitor.take(ok(), Timestamp(at));
        }
        for (at, outcome) in (10..).zip([bad(), bad(), ok(), bad(), bad()]) {
            monitor.take(outcome, Timestamp(at));
            assert_eq!(said(&monitor).0, ConditionStatus::True, "at {at}");
        }
        monitor.take(bad(), Timestamp(20));
        assert_eq!(said(&monitor), (ConditionStatus::False, 20, 20));
    }

    #[test]
    fn failures_of_different_kinds_add_up() {
        let mut monitor = monitor();
        monitor.take(ok(), Timestamp(1));
        for (at, outcome) in (2..).zip([lost(), bad(), lost()]) {
            monitor.take(outcome, Timestamp(at));
        }
        assert_eq!(said(&monitor), (ConditionStatus::Unknown, 4, 4));
        assert_eq!(monitor.outcome(), Some(&lost()));
    }

    #[test]
    fn another_reason_does_not_start_the_grace_anew() {
        let mut monitor = monitor();
        for _ in 0..3 {
            monitor.take(lost(), Timestamp(1));
        }
        for at in 2..5 {
            monitor.take(bad(), Timestamp(at));
        }
        assert_eq!(said(&monitor), (ConditionStatus::False, 1, 4));
        let verdict = monitor.verdict(None, Vec::new()).expect("it was probed");
        assert_eq!((verdict.offline.status, verdict.offline.since), (ConditionStatus::False, Timestamp(4)));
        assert_eq!(verdict.ready.reason, "ClusterNotReady");
    }

    #[test]
    fn a_written_condition_that_the_first_probe_confirms_keeps_its_time() {
        let ready = Condition { status: ConditionStatus::True, since: Some(Timestamp(7)), reason: None };
        let written = ClusterFact { ready: Some(ready), ..ClusterFact::default() };
        let mut confirmed = monitor();
        confirmed.resume_from(&written);
        confirmed.take(ok(), Timestamp(100));
        assert_eq!(said(&confirmed), (ConditionStatus::True, 7, 100));
        let mut denied = monitor();
        denied.resume_from(&written);
        denied.take(bad(), Timestamp(100));
        assert_eq!(said(&denied), (ConditionStatus::False, 100, 100));
    }

    #[test]
    fn a_threshold_of_zero_is_one() {
        let mut eager =
            Monitor::new(HealthOptions { failure_threshold: 0, success_threshold: 0, ..HealthOptions::default() });
        eager.take(ok(), Timestamp(1));
        assert!(eager.take(lost(), Timestamp(2)));
        assert!(eager.take(ok(), Timestamp(3)));
    }
}
