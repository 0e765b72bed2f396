//! Schedules follow elapsed time, whatever the clock does.

use std::time::Duration;

use mcdns_engine::Input;
use mcdns_model::{
    Timestamp,
    traffic::{DrainPhase, FailoverPolicy, Policy},
};
use proptest::{collection::vec, prelude::*, sample::select};

use super::{
    Federation, THREE, base_objects, checked, drain, drain_to, federation, host_drain, nginx, tiers, with_policy,
};

const AT_SIXTY_PERCENT: &str = "60%: a=1 b=2; 40%: a=1 b=2 c=3";

impl Federation {
    fn step_clock(&mut self, seconds: i64) {
        let now = self.now.expect("a clock").plus_seconds(seconds);
        self.now = Some(now);
        self.engine.step(Input::ClockStep(seconds * 1000), Some(now));
    }

    fn elapse(&mut self, seconds: i64) {
        self.wait_until(self.now.expect("a clock").0 / 1000 + seconds);
    }

    fn progress(&self) -> (DrainPhase, String, String) {
        (self.drain_status("c").phase, self.answers(""), self.content(""))
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(8)))]

    #[test]
    fn steps_of_any_clock_change_nothing(
        is_local in any::<bool>(),
        rounds in vec((1..70_i64, vec(select(vec![0, 0, -3600, -3, 3, 3600]), 2), 0..2_usize, 0..12), 16),
    ) {
        let server = || {
            let mut server = with_policy(THREE, checked());
            if is_local {
                server.start_drain(drain_to("c", "a"));
            } else {
                server.load(vec![host_drain(drain_to("c", "a"))]);
            }
            server
        };
        let write = |site: &mut [Federation; 2], leader: usize| {
            if !is_local {
                let status = site[leader].write_drain_status("c");
                site[1 - leader].load(vec![status]);
            }
        };
        let (mut steady, mut stepped) = ([server(), server()], [server(), server()]);
        write(&mut steady, 0);
        write(&mut stepped, 0);
        for (seconds, steps, leader, health) in rounds {
            for (site, factor) in [(&mut steady, 0), (&mut stepped, 1)] {
                for (server, step) in site.iter_mut().zip(&steps) {
                    server.elapse(seconds);
                    server.step_clock(step * factor);
                    server.fail(if health == 0 { &["10.0.0.1"] } else { &[] });
                }
                write(site, leader);
            }
            prop_assert_eq!(stepped.each_ref().map(Federation::progress), steady.each_ref().map(Federation::progress));
        }
    }
}

#[test]
fn a_new_replica_continues_the_schedule_after_all_clocks_have_stepped() {
    for step in [-3600, 3600] {
        let mut leader = federation(THREE, vec![host_drain(drain("c"))]);
        leader.write_drain_status("c");
        leader.elapse(240);
        leader.step_clock(step);
        let mut new = Federation { now: leader.now, ..Federation::default() };
        new.load([base_objects(THREE), vec![nginx(), host_drain(drain("c")), leader.write_drain_status("c")]].concat());
        assert_eq!(new.answers(""), AT_SIXTY_PERCENT);
    }
}

#[test]
fn a_clock_that_is_set_back_without_notice_or_during_a_restart_gives_no_traffic_back() {
    let (mut running, mut restarted) = (federation(THREE, vec![]), Federation::default());
    running.start_drain(drain("c"));
    running.elapse(240);
    restarted.engine.remember_traffic(running.engine.traffic().memory());
    for mut server in [running, restarted] {
        server.now = Some(Timestamp(-3_600_000));
        server.load([base_objects(THREE), vec![nginx()]].concat());
        assert_eq!(server.answers(""), AT_SIXTY_PERCENT);
        server.elapse(46);
        assert_eq!(server.drain_status("c").phase, DrainPhase::Drained);
    }
}

#[test]
fn a_drain_that_starts_after_a_step_back_does_not_undo_an_earlier_one() {
    let mut server = federation("a us/us1: 10.0.0.1; b us/us2: 10.0.0.2", vec![]);
    server.start_drain(drain("b"));
    server.elapse(1000);
    server.step_clock(-3600);
    server.start_drain(drain("a"));
    server.elapse(1000);
    assert_eq!(server.answers(""), "a=1");
}

#[test]
fn a_failback_delay_follows_elapsed_time() {
    for step in [-3600, -3, 3600] {
        let failover = FailoverPolicy { failback_delay: Duration::from_secs(100), ..tiers("a | b") };
        let mut server = with_policy(THREE, Policy { failover, ..checked() });
        server.fail(&["10.0.0.1"]);
        server.fail(&[]);
        server.elapse(50);
        server.step_clock(step);
        server.elapse(49);
        assert_eq!(server.answers(""), "b=2", "{step}");
        server.elapse(1);
        assert_eq!(server.answers(""), "a=1", "{step}");
    }
}

#[test]
fn a_step_before_the_first_status_arrives_changes_nothing() {
    for (step, is_written_first) in [(-3600, true), (-3600, false), (3600, true), (3600, false)] {
        let [mut leader, mut follower] = [(); 2].map(|()| federation(THREE, vec![host_drain(drain("c"))]));
        if !is_written_first {
            leader.step_clock(step);
        }
        follower.step_clock(step);
        follower.load(vec![leader.write_drain_status("c")]);
        follower.elapse(240);
        assert_eq!(follower.answers(""), AT_SIXTY_PERCENT, "{step} {is_written_first}");
    }
}
