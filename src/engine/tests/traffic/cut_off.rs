//! mcdns loses its connection to members and gets it back, and notices that for each on its own timer.

use std::{collections::BTreeMap, net::IpAddr, ops::Range, time::Duration};

use mcdns_engine::{FailbackRole, Input, Staged};
use mcdns_model::{
    Timestamp,
    traffic::{AddressVerdict, Failback, FailoverPolicy, Policy, Probe, ProbeFlags, ProbeResult},
};
use proptest::prelude::*;
use rstest::rstest;

use super::{THREE, checked, federation, file_policy, policy, tiers};
use crate::federation::Federation;

const MEMBERS: [&str; 3] = ["a", "b", "c"];

#[derive(Debug, Clone, Copy)]
struct Setup {
    has_member_checks: bool,
    has_health_check: bool,
    /// None, tiers, tiers with a delay, or tiers with a manual failback.
    failover: usize,
    /// The seconds by which the timers of each member are offset.
    offsets: [i64; 3],
}

/// The verdict of one probe, and how many attempts in a row have contradicted it.
#[derive(Clone, Copy)]
struct Tracker {
    passes: bool,
    streak: u32,
}

impl Tracker {
    /// Returns whether the verdict has changed.
    fn record(&mut self, passes: bool, success_threshold: u32) -> bool {
        self.streak = if passes == self.passes { 0 } else { self.streak + 1 };
        let has_changed = self.streak == if passes { success_threshold } else { 3 };
        if has_changed {
            *self = Self { passes, streak: 0 };
        }
        has_changed
    }
}

/// An engine, and probers with the default timers.
struct Server {
    federation: Federation,
    setup: Setup,
    api_servers: [Tracker; 3],
    checks: BTreeMap<Probe, Tracker>,
    /// When the probe that follows a failed check ends, for each member.
    early_probes: BTreeMap<usize, i64>,
}

fn member_of(probe: &Probe) -> usize {
    let IpAddr::V4(address) = probe.address else { unreachable!() };
    usize::from(address.octets()[3]) - 1
}

impl Server {
    fn new(setup: Setup) -> Self {
        let ranked = tiers("a | b | c");
        let failover = match setup.failover {
            0 => FailoverPolicy::default(),
            1 => ranked,
            2 => FailoverPolicy { failback_delay: Duration::from_mins(5), ..ranked },
            _ => FailoverPolicy { failback: Failback::Manual, ..ranked },
        };
        let policy = Policy { failover, ..if setup.has_health_check { checked() } else { policy() } };
        let mut federation = federation(THREE, vec![file_policy(policy)]);
        federation.engine.stage(Staged::FailbackRole(FailbackRole::Leader, Timestamp(0)));
        if setup.has_member_checks {
            for (number, name) in (1..).zip(MEMBERS) {
                federation.annotate(name, &format!("http://10.1.0.{number}/"));
            }
        }
        federation.fail(&[]);
        let up = Tracker { passes: true, streak: 0 };
        let checks = federation.engine.traffic().probe_results().map(|(probe, _)| (probe.clone(), up)).collect();
        Self { federation, setup, api_servers: [up; 3], checks, early_probes: BTreeMap::new() }
    }

    /// Returns each second at which the zone's content or the answers change, with the content from then on.
    fn run(&mut self, outages: &[Range<i64>; 3]) -> Vec<(i64, String)> {
        let mut seen = Vec::new();
        for second in 100..500 {
            self.federation.wait_until(second);
            for (member, outage) in outages.iter().enumerate() {
                self.probe_checks(member, outage, second);
                seen.push((second, self.federation.content(""), self.federation.answers("")));
                self.probe_api_server(member, outage, second);
                seen.push((second, self.federation.content(""), self.federation.answers("")));
            }
        }
        seen.dedup_by(|later, earlier| (&later.1, &later.2) == (&earlier.1, &earlier.2));
        seen.into_iter().map(|(second, content, _)| (second, content)).collect()
    }

    /// Returns the outcome of the attempt that ends now, if there is one. A failure takes the whole timeout.
    fn attempt(&self, member: usize, outage: &Range<i64>, second: i64, (period, timeout): (i64, i64)) -> Option<bool> {
        let is_start = |second| (second + self.setup.offsets[member]) % period == 0;
        if is_start(second - timeout) && outage.contains(&(second - timeout)) {
            return Some(false);
        }
        (is_start(second) && !outage.contains(&second)).then_some(true)
    }

    fn probe_api_server(&mut self, member: usize, outage: &Range<i64>, second: i64) {
        let attempt = self.attempt(member, outage, second, (10, 3));
        let tracker = &mut self.api_servers[member];
        let is_confirmed = self.early_probes.get(&member) == Some(&second) && outage.contains(&(second - 3));
        if is_confirmed && tracker.passes {
            *tracker = Tracker { passes: false, streak: 0 };
        } else if !attempt.is_some_and(|passes| tracker.record(passes, 1)) {
            return;
        }
        if tracker.passes {
            self.federation.regain_api_server(MEMBERS[member]);
        } else {
            self.federation.lose_api_server(MEMBERS[member]);
        }
    }

    fn probe_checks(&mut self, member: usize, outage: &Range<i64>, second: i64) {
        let Some(passes) = self.attempt(member, outage, second, (2, 1)) else { return };
        let mut results = Vec::new();
        let mut has_ended_doubt = false;
        for (probe, tracker) in self.checks.iter_mut().filter(|(probe, _)| member_of(probe) == member) {
            has_ended_doubt |= tracker.streak > 0 && tracker.passes == passes;
            if tracker.record(passes, 2) {
                let verdict = if passes { AddressVerdict::Passing } else { AddressVerdict::Failing };
                results.push((probe.clone(), ProbeResult::new(verdict)));
            }
        }
        if results.is_empty() && !has_ended_doubt {
            return;
        }
        let in_doubt = self.checks.iter().filter(|(_, tracker)| tracker.streak > 0).map(|(probe, _)| probe.clone());
        let flags = ProbeFlags { in_doubt: in_doubt.collect(), ..ProbeFlags::default() };
        let update = self.federation.engine.step(Input::Probes(results, flags), self.federation.now);
        if update.wanted_probes.contains(MEMBERS[member]) {
            self.early_probes.insert(member, second + 3);
        }
    }
}

fn setup() -> impl Strategy<Value = Setup> {
    (any::<[bool; 2]>(), 0..4_usize, [0..10_i64, 0..10, 0..10]).prop_map(
        |([has_member_checks, has_health_check], failover, offsets)| Setup {
            has_member_checks,
            has_health_check,
            failover,
            offsets,
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(400)))]

    #[test]
    fn no_answer_changes_when_all_members_leave_and_return_together(setup in setup(), seconds in 10..200_i64) {
        let outage = 120..120 + seconds;
        let changes = Server::new(setup).run(&[outage.clone(), outage.clone(), outage]);
        prop_assert_eq!(changes.len(), 1, "{:?}", changes);
    }
}

#[test]
fn a_member_that_has_just_left_is_not_preferred_to_those_that_have_just_returned() {
    let setup = Setup { has_member_checks: false, has_health_check: true, failover: 0, offsets: [0, 1, 0] };
    let changes = Server::new(setup).run(&[120..160, 120..160, 120..160]);
    assert_eq!(changes.len(), 1, "{changes:?}");
}

#[test]
fn a_member_whose_check_still_fails_is_not_preferred_to_those_that_wait_for_it() {
    let setup = Setup { has_member_checks: true, has_health_check: false, failover: 0, offsets: [0, 0, 4] };
    let changes = Server::new(setup).run(&[120..315, 120..315, 120..315]);
    assert_eq!(changes.len(), 1, "{changes:?}");
}

#[rstest]
#[case::without_a_check(false, false, 93)]
#[case::with_a_member_check(true, false, 10)]
#[case::with_a_health_check(false, true, 7)]
fn one_lost_member_waits_for_no_other(
    #[case] has_member_checks: bool,
    #[case] has_health_check: bool,
    #[case] limit: i64,
) {
    let setup = Setup { has_member_checks, has_health_check, failover: 0, offsets: [1, 4, 7] };
    let changes = Server::new(setup).run(&[120..500, 0..0, 0..0]);
    assert!(
        matches!(&changes[..], [_, (second, content)] if *second <= 120 + limit && content == "A 2 3"),
        "{changes:?}"
    );
}

#[rstest]
fn members_that_do_not_return_with_the_first_leave_after_one_round(#[values(false, true)] has_member_checks: bool) {
    let setup = Setup { has_member_checks, has_health_check: false, failover: 0, offsets: [0, 4, 7] };
    let changes = Server::new(setup).run(&[120..300, 120..500, 120..500]);
    assert!(matches!(&changes[..], [_, (313..=315, content)] if content == "A 1"), "{changes:?}");
}
