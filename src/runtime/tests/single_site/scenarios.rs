//! Fixed scenarios for the single-site simulation, with exact expected results.

use mcdns_model::traffic::{Policy, Weights};

use super::{
    Addresses, HOST_ONLY, Site, Step,
    world::{PRIMARY, STANDBY, WEB, member_of},
};

/// The Service that is in both members and has no policy.
const BOTH: usize = 1;
const DEAD_PRIMARY: Step = Step::Backends { member: PRIMARY, are_dead: true };

#[test]
fn a_restarted_server_denies_no_name_until_it_has_read_its_sources() {
    let mut site = Site::new();
    let east = (2, PRIMARY);
    site.run(&[Step::Delete(east), Step::Heal, Step::Stop(1), Step::Assign(east), Step::HostDown(true)]);
    site.run(&[Step::Start { server: 1, has_state: true }, Step::Wait(3_600_000)]);
    assert!(site.servers[1].as_ref().unwrap().is_ready());
    assert_eq!((site.query(1, east.0), site.query(1, WEB)), (None, Some(site.world.answer(WEB))));
    site.run(&[Step::HostDown(false)]);
    assert_eq!(site.query(1, east.0), Some(site.world.answer(east.0)));
}

#[test]
fn a_restarted_leader_publishes_no_verdict_from_before_its_start() {
    let mut site = Site::new();
    site.run(&[Step::Lead(1), Step::Stop(1), DEAD_PRIMARY, Step::Start { server: 1, has_state: true }, Step::Write]);
    site.run(&[Step::Write]);
    assert!(site.writer().is_none() && !site.servers[1].as_ref().unwrap().is_ready());
    site.run(&[Step::Wait(100), Step::Write]);
    assert_eq!(site.published()[&WEB], [site.world.services[&(WEB, STANDBY)]].into());
}

#[test]
fn the_static_result_never_prefers_an_address_that_fails_here() {
    let mut site = Site::new();
    site.run(&[Step::HostDown(true), DEAD_PRIMARY, Step::Assign((WEB, STANDBY)), Step::Wait(100)]);
    site.servers[1].as_ref().unwrap().publish(&site.provider);
    assert_eq!(site.published()[&WEB], [site.world.services[&(WEB, STANDBY)]].into());
}

#[test]
fn a_standby_does_not_answer_for_an_unknown_primary() {
    for (silent, expected) in [(PRIMARY, None), (STANDBY, Some(PRIMARY))] {
        let mut site = Site::new();
        site.run(&[Step::ForbidReport(1, true), Step::Silent { server: 1, member: silent, is_silent: true }]);
        site.run(&[Step::Start { server: 1, has_state: false }, Step::Wait(100)]);
        let answer = site.query(1, WEB).map(|addresses| member_of(*addresses.first().unwrap()));
        assert_eq!(answer, expected);
    }
}

impl Site {
    /// Makes server 1 a leader that has neither read a member nor the report.
    fn lead_without(&mut self, member: usize) {
        self.run(&[Step::ForbidReport(1, true), Step::Silent { server: 1, member, is_silent: true }]);
        self.run(&[Step::Start { server: 1, has_state: false }, Step::Lead(1), Step::Wait(100), Step::Write]);
    }

    #[track_caller]
    fn assert_outputs(&self, service: usize, members: &[usize]) {
        let expected: Addresses = members.iter().map(|member| self.world.services[&(service, *member)]).collect();
        assert_eq!([&self.published()[&service], &self.world.in_endpoints()[&service]], [&expected; 2]);
    }
}

#[test]
fn known_addresses_change_at_once_and_those_of_an_unknown_member_stay() {
    let mut site = Site::new();
    site.lead_without(STANDBY);
    for (step, members) in [
        (Step::Assign((BOTH, PRIMARY)), &[PRIMARY, STANDBY][..]),
        (Step::Wait(3_600_000), &[PRIMARY, STANDBY]),
        (Step::Delete((BOTH, PRIMARY)), &[STANDBY]),
        (Step::Assign((BOTH, PRIMARY)), &[PRIMARY, STANDBY]),
    ] {
        site.run(&[step, Step::Write]);
        site.assert_outputs(BOTH, members);
    }
}

#[test]
fn a_dead_primary_does_not_fail_open_while_its_standby_is_unknown() {
    let mut site = Site::new();
    site.run(&[DEAD_PRIMARY, Step::Heal]);
    site.lead_without(STANDBY);
    site.run(&[Step::Wait(3_600_000), Step::Write]);
    assert_eq!(site.query(1, WEB), None);
    site.assert_outputs(WEB, &[STANDBY]);
}

#[test]
fn an_unread_withdrawn_member_stays_published_only_at_names_with_health_checks() {
    let mut site = Site::new();
    site.lead_without(PRIMARY);
    site.world.withdrawn = Some(PRIMARY);
    site.apply(Step::Wait(130_000));
    let leader = site.servers[1].as_ref().unwrap();
    leader.write_host(&mut site.world);
    leader.publish(&site.provider);
    site.assert_outputs(BOTH, &[STANDBY]);
    site.assert_outputs(WEB, &[PRIMARY]);
}

#[test]
fn a_pool_of_weight_0_does_not_answer_for_an_unknown_one() {
    let mut site = Site::new();
    let weights = Some(Weights::Static([("ohio".into(), 1)].into()));
    site.world.policy = Some(Policy { weights, ..Policy::default() });
    site.lead_without(PRIMARY);
    assert_eq!(site.query(1, WEB), None);
    site.assert_outputs(WEB, &[PRIMARY]);
}

#[test]
fn a_host_only_server_follows_a_report_that_a_leader_with_a_slow_clock_has_rebuilt() {
    let mut site = Site::new();
    site.run(&[Step::Stop(0), Step::LoseReport { all_shards: true }, Step::ShiftClock(0, -3_600_000)]);
    site.run(&[Step::Assign((BOTH, PRIMARY)), Step::Start { server: 0, has_state: false }, Step::Heal]);
    assert_eq!(site.query(HOST_ONLY, BOTH), Some(site.world.answer(BOTH)));
}
