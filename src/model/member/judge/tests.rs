use ConditionStatus::{False, True, Unknown};

use super::{ClusterPhase::*, *};
use crate::{Inventory, Probed};

const DAY: i64 = 86_400;

fn second(number: i64) -> Timestamp {
    Timestamp(number * 1000)
}

fn condition(status: ConditionStatus, since: i64) -> Condition {
    Condition { status, since: Some(second(since)), reason: None }
}

fn written(status: ConditionStatus, since: Option<i64>) -> ClusterFact {
    ClusterFact { ready: Some(Condition { status, since: since.map(second), reason: None }), ..ClusterFact::default() }
}

/// A check that has had these results.
fn check(results: &[CheckState]) -> ClusterCheck {
    let first = ClusterCheck::of(&"http://192.0.2.1/".into(), None);
    results.iter().fold(first, |check, state| check.after(*state, String::new(), second(100)))
}

fn phase(evidence: Evidence<'_>, now: i64) -> ClusterPhase {
    evidence.judge(&HealthOptions::default(), Some(second(now))).phase
}

/// The phases without a check, with a passing one, and with a failing one.
fn phases(entry: &ClusterFact, now: i64) -> [ClusterPhase; 3] {
    let checks = [None, Some(check(&[CheckState::Passing])), Some(check(&[CheckState::Failing]))];
    checks.map(|check| phase(Evidence { check: check.as_ref(), ..Evidence::of(entry) }, now))
}

#[test]
fn the_check_of_an_unready_cluster_replaces_the_grace_period() {
    let down = written(False, Some(100));
    let kept = KeptByCheck { until: second(100 + DAY) };
    assert_eq!(phases(&down, 159), [InGrace { until: second(160) }, kept, CheckFailed]);
    assert_eq!(phases(&down, 160), [GraceOver, kept, CheckFailed]);
    assert_eq!(phases(&down, 100 + DAY), [GraceOver, GraceOver, CheckFailed]);
}

#[test]
fn a_failing_check_counts_for_one_grace_period_after_the_return() {
    assert_eq!(phases(&written(True, Some(100)), 159), [Ready, Ready, Returning { until: second(160) }]);
    assert_eq!(phases(&written(True, Some(100)), 160), [Ready; 3]);
    assert_eq!(phases(&written(True, None), 0), [Ready; 3]);
}

#[test]
fn no_check_overrides_a_remedy_or_a_cordon() {
    let ready = written(True, Some(100));
    assert_eq!(phases(&ClusterFact { is_under_traffic_control: true, ..ready.clone() }, 101), [GraceOver; 3]);
    let passing = check(&[CheckState::Passing]);
    assert_eq!(phase(Evidence { check: Some(&passing), is_cordoned: true, ..Evidence::of(&ready) }, 101), Cordoned);
}

#[test]
fn a_cluster_that_is_ready_and_offline_is_ready() {
    let both = ClusterFact { offline: Some(condition(True, 0)), ..written(True, Some(0)) };
    assert_eq!(phase(Evidence::of(&both), 500), Ready);
}

#[test]
fn without_a_ready_condition_the_grace_period_starts_with_offline() {
    let gone = ClusterFact { offline: Some(condition(True, 100)), ..ClusterFact::default() };
    assert_eq!([159, 160].map(|now| phase(Evidence::of(&gone), now)), [InGrace { until: second(160) }, GraceOver]);
}

#[test]
fn without_a_usable_transition_time_the_first_observation_starts_the_grace_period() {
    for since in [None, Some(9_000)] {
        let entry = written(Unknown, since);
        let evidence = Evidence { first_unready: Some(second(50)), ..Evidence::of(&entry) };
        assert_eq!([60, 110].map(|now| phase(evidence, now)), [InGrace { until: second(110) }, GraceOver]);
    }
}

#[test]
fn without_a_clock_the_grace_period_is_over() {
    assert_eq!(Evidence::of(&written(False, Some(100))).judge(&HealthOptions::default(), None).phase, GraceOver);
}

#[test]
fn probes_replace_only_an_expired_status_and_keep_its_later_time() {
    for (is_status_current, status, expected) in [
        (true, True, condition(True, 50)),
        (false, True, condition(Unknown, 20)),
        (false, Unknown, condition(Unknown, 50)),
    ] {
        let probed =
            Probed { ready: condition(Unknown, 20), offline: condition(True, 20), failure: None, is_status_current };
        let entry = ClusterFact { probed: Some(probed), ..written(status, Some(50)) };
        assert_eq!(Evidence::of(&entry).conditions().ready, Some(expected));
    }
}

#[test]
fn only_an_entry_without_a_status_takes_the_start_of_its_outage_from_the_report() {
    let reported = condition(Unknown, 10);
    for (inventory, status, since) in
        [(Some(Inventory::ArgoCd), Unknown, 10), (Some(Inventory::ArgoCd), True, 50), (None, Unknown, 50)]
    {
        let entry = ClusterFact { inventory, ..written(status, Some(50)) };
        let evidence = Evidence { reported: Some(&reported), ..Evidence::of(&entry) };
        assert_eq!(evidence.conditions().ready, Some(condition(status, since)));
    }
}

#[test]
fn an_overdue_heartbeat_counts_only_with_a_check_that_has_turned() {
    let ready = written(True, Some(0));
    let turned = [CheckState::Passing, CheckState::Failing];
    for (results, expected) in [(&turned[..], CheckFailed), (&turned[1..], Ready), (&turned[..1], Ready)] {
        let check = check(results);
        let site_outage = Some(SiteOutage::Overdue(second(100)));
        assert_eq!(phase(Evidence { site_outage, check: Some(&check), ..Evidence::of(&ready) }, 101), expected);
    }
}

#[test]
fn a_silent_site_does_not_restart_the_grace_period_of_its_member() {
    let site_outage = Some(SiteOutage::Silent(second(100)));
    for (status, until) in [(True, 160), (False, 110)] {
        let entry = written(status, Some(50));
        assert_eq!(phase(Evidence { site_outage, ..Evidence::of(&entry) }, 101), InGrace { until: second(until) });
    }
}
