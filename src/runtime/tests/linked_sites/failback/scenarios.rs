//! Fixed sequences whose outcome the invariants alone do not determine.

use mcdns_model::{check::Reason, traffic::Failback};

use super::{Network, PRIMARY, STANDBY, Step};

fn run(network: &mut Network, steps: &[Step]) {
    for step in steps {
        network.run(*step, |_| {});
    }
}

/// Waits, and asserts that neither a ready Pod nor the provider has the primary meanwhile.
fn stay_on_standby(network: &mut Network, seconds: u64) {
    network.run(Step::Wait(seconds), |network| {
        let answers = network.answers();
        assert!(answers.values().all(|answer| *answer == Some(STANDBY)), "{answers:?}");
        assert_eq!(network.published(), [STANDBY].into());
    });
}

fn all_report(network: &Network, reason: Reason) -> bool {
    network.replicas.values().all(|replica| replica.reports(reason))
}

#[test]
fn a_corrected_check_and_a_joint_failure_start_no_delay_and_no_pin() {
    for (seed, failback) in (0..4).zip([Failback::Automatic, Failback::Manual].into_iter().cycle()) {
        let mut network = Network::new(2, failback, false, seed);
        run(&mut network, &[Step::WrongCheck(12), Step::Wait(3)]);
        network.wait_for_answers(PRIMARY, 2);
        run(&mut network, &[Step::JointOutage(40), Step::Wait(44)]);
        network.wait_for_answers(PRIMARY, 2);
        assert_eq!(network.pins(STANDBY), []);
    }
}

#[test]
fn a_delay_survives_new_pods_and_a_site_that_returns() {
    let mut network = Network::new(2, Failback::Automatic, false, 1);
    run(&mut network, &[Step::Lose(PRIMARY), Step::Wait(50), Step::Return { has_state: true }]);
    stay_on_standby(&mut network, 20);
    for pod in [(STANDBY, 0), (STANDBY, 1), (PRIMARY, 0)] {
        run(&mut network, &[Step::Restart { pod, has_state: false, is_graceful: true }]);
    }
    stay_on_standby(&mut network, 15);
    network.wait_for_answers(PRIMARY, 30);
}

#[test]
fn a_returning_site_takes_a_delay_from_a_report_that_arrives_late() {
    let mut network = Network::new(2, Failback::Automatic, false, 1);
    run(&mut network, &[Step::Lose(PRIMARY), Step::Wait(50), Step::CutOff(PRIMARY)]);
    network.start_site(PRIMARY, true);
    stay_on_standby(&mut network, 2);
    network.world.partitions.clear();
    stay_on_standby(&mut network, 20);
    assert_eq!(network.answers().len(), 4);
}

#[test]
fn a_lost_primary_that_returns_gets_no_traffic_until_a_person_acts() {
    for (has_state, is_reachable_at_once) in [(true, true), (true, false), (false, false)] {
        let mut network = Network::new(2, Failback::Manual, false, 2);
        run(&mut network, &[Step::Lose(PRIMARY), Step::Wait(50)]);
        if !is_reachable_at_once {
            network.cut_off(PRIMARY);
        }
        network.start_site(PRIMARY, has_state);
        stay_on_standby(&mut network, 20);
        network.world.partitions.clear();
        stay_on_standby(&mut network, 10);
        assert!(network.answers().len() == 4 && all_report(&network, Reason::FailbackWaiting));
        network.fail_back(PRIMARY);
        network.wait_for_answers(PRIMARY, 5);
        run(&mut network, &[Step::SyncFromGit, Step::Wait(4)]);
        assert_eq!((network.published(), network.pins(STANDBY)), ([PRIMARY].into(), Vec::new()));
    }
}

#[test]
fn the_regional_name_has_a_recovered_primary_only_after_the_failback() {
    let mut network = Network::new(2, Failback::Manual, false, 2);
    assert_eq!(network.published_in_region(), [PRIMARY].into());
    run(&mut network, &[Step::Outage(PRIMARY, 20), Step::Wait(19)]);
    network.run(Step::Wait(45), Network::check_primary_is_out);
    run(&mut network, &[Step::FailBack(STANDBY), Step::Wait(8)]);
    assert_eq!(network.published_in_region(), [PRIMARY].into());
}

#[test]
fn a_site_with_old_state_restores_no_pin_that_has_ended() {
    let mut network = Network::new(3, Failback::Manual, false, 3);
    run(&mut network, &[Step::Outage(PRIMARY, 10), Step::Wait(45), Step::Lose(2), Step::FailBack(STANDBY)]);
    network.wait_for_answers(PRIMARY, 5);
    run(&mut network, &[Step::SyncFromGit, Step::Wait(35), Step::Return { has_state: true }]);
    network.run(Step::Wait(20), |network| assert!(network.answers().values().all(|answer| *answer == Some(PRIMARY))));
    assert_eq!(network.answers().len(), 6);
}

#[test]
fn a_dispute_is_reported_at_both_sites_and_has_two_ways_out() {
    for is_promoted in [false, true] {
        let mut network = Network::new(2, Failback::Manual, false, 4);
        run(&mut network, &[Step::CutOff(STANDBY), Step::Wait(45), Step::Reconnect, Step::Wait(5)]);
        assert!(network.answers().iter().all(|(pod, answer)| *answer == Some(pod.0)));
        assert!(all_report(&network, Reason::PinDisputed));
        if is_promoted {
            network.policy.failover.tiers.reverse();
            network.sync_from_git();
        } else {
            network.fail_back(PRIMARY);
        }
        network.wait_for_answers(if is_promoted { STANDBY } else { PRIMARY }, 5);
        network.wait(3);
        assert!(network.replicas.values().all(|replica| !replica.reports(Reason::PinDisputed)));
    }
}

#[test]
fn a_pin_by_a_person_ends_a_dispute_from_either_site() {
    for site in [PRIMARY, STANDBY] {
        let mut network = Network::new(2, Failback::Manual, false, 4);
        run(&mut network, &[Step::CutOff(STANDBY), Step::Wait(45), Step::Reconnect, Step::Wait(5), Step::Pin(site)]);
        network.wait_for_answers(STANDBY, 4);
        network.wait(3);
        assert!(all_report(&network, Reason::FailbackWaiting));
    }
}

#[test]
fn a_restart_of_the_primary_moves_nothing_to_a_passive_standby() {
    let mut network = Network::new(2, Failback::Manual, false, 6);
    network.world.passive.insert(STANDBY);
    network.wait(3);
    assert!(all_report(&network, Reason::StandbyPassive));
    network.world.passive.insert(PRIMARY);
    network.run(Step::Wait(45), Network::check_primary_site);
    network.world.passive.remove(&PRIMARY);
    network.wait_for_answers(PRIMARY, 0);
    assert_eq!(network.pins(STANDBY), []);
}

#[test]
fn a_pin_outlives_the_service_and_the_policy() {
    let mut network = Network::new(2, Failback::Manual, false, 7);
    run(&mut network, &[Step::Pin(STANDBY), Step::Wait(5)]);
    for step in [Step::RecreateService(15), Step::RecreatePolicy(12), Step::RestartAll] {
        network.run(step, Network::check_primary_is_out);
        network.wait_for_answers(STANDBY, 40);
    }
}

#[test]
fn a_new_pod_beside_a_running_one_does_not_wait_for_a_lost_site() {
    let mut network = Network::new(2, Failback::Manual, false, 5);
    run(&mut network, &[Step::Lose(PRIMARY), Step::Wait(45)]);
    let follower = (STANDBY, 1 - network.leader(STANDBY).unwrap());
    network.stop(follower, true);
    network.start(follower, false);
    network.wait_for_answers(STANDBY, 10);
}
