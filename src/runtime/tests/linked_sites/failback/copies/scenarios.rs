//! The shortest sequences that put each property to the test, and their exact answers.

use mcdns_model::{site::CopyMode, traffic::Failback};

use super::{Installation, Sites, Step};
use crate::linked_sites::failback::network::{PRIMARY, STANDBY};

const PIN: Step = Step::Pin { site: STANDBY, tier: 1 };

fn automatic_sites(copies: CopyMode) -> Sites {
    Sites::new(Installation { sites: 2, copies, failback: Failback::Automatic, seed: 1 })
}

/// Runs steps, and then asserts that all Pods are ready and answer with one site.
#[track_caller]
fn assert_answers_after(sites: &mut Sites, steps: &[Step], expected: usize) {
    sites.run(steps);
    let answers: Vec<_> = sites.network.answers().into_values().collect();
    assert_eq!(answers, [Some(expected); 4]);
}

#[test]
fn a_primary_that_returns_with_an_automatic_copy_takes_the_pin_until_a_documented_end() {
    for end in [Step::FailBack(PRIMARY), Step::FailBack(STANDBY), Step::SetAutomatic(STANDBY, 0)] {
        let mut sites = automatic_sites(CopyMode::Own);
        sites.run(&[Step::Lose(PRIMARY), PIN, Step::Return { has_state: true }]);
        assert_answers_after(&mut sites, &[Step::Wait(15)], STANDBY);
        assert_eq!(sites.pins.bound_sites(), [PRIMARY, STANDBY]);
        assert_answers_after(&mut sites, &[Step::ReplacePods(PRIMARY), Step::Wait(10)], STANDBY);
        assert_answers_after(&mut sites, &[end, Step::Wait(10)], PRIMARY);
    }
}

#[test]
fn an_accepted_edit_stays_in_force_if_a_refused_one_follows_before_its_status() {
    for copies in [CopyMode::Own, CopyMode::Newest] {
        let mut sites = automatic_sites(copies);
        sites.run(&[Step::RotateTiers(STANDBY), Step::DelayStatus(PRIMARY, 30)]);
        assert_answers_after(
            &mut sites,
            &[Step::RotateTiers(PRIMARY), Step::Misspell(PRIMARY), Step::Wait(2)],
            STANDBY,
        );
        // The new Pods have the accepted version only from the report.
        assert_answers_after(&mut sites, &[Step::ReplacePods(PRIMARY), Step::Wait(30)], STANDBY);
    }
}
