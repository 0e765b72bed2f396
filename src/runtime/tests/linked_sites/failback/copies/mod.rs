//! Simulates linked sites whose copies of a policy differ. People edit the policy, pin and fail back at one site only,
//! while status writes are delayed and Pods are replaced.
//!
//! 1. Once a site has received a person's pin, its global names have no tier before the pinned pool's, in that site's
//!    order, until one of the documented ends.
//! 2. While an edit is refused, the answers are those of the newest accepted version that the server has seen, or could
//!    read from a status or report.

mod pins;
mod scenarios;
mod sites;
mod versions;

use mcdns_model::{site::CopyMode, traffic::Failback};
use proptest::{collection::vec, prelude::*, sample::select};

use self::sites::Sites;
use super::{Pod, failback};

#[derive(Debug, Clone, Copy)]
enum Step {
    SetManual(usize),
    /// A site's copy gets an automatic failback, with a delay of some seconds.
    SetAutomatic(usize, u64),
    /// The first tier of a site's copy becomes its last.
    RotateTiers(usize),
    /// A refused edit. It stays until the next edit of `failback` or the tiers at that site.
    Misspell(usize),
    /// The tiers are rotated at this Pod's site, and misspelt before the other Pod has read that.
    RotateAndMisspell(Pod),
    /// A person pins the pool of a tier in that site's order. An automatic copy is first set to `Manual`.
    Pin {
        site: usize,
        tier: usize,
    },
    /// A person runs `mcdns failback --force`.
    FailBack(usize),
    SyncFromGit,
    /// A site writes no policy status for some seconds.
    DelayStatus(usize, u64),
    Restart {
        pod: Pod,
        has_state: bool,
    },
    /// Both Pods of a site are replaced at once, without state.
    ReplacePods(usize),
    ChangeLeader(usize),
    /// A site's application is down for some seconds.
    Outage(usize, u64),
    Lose(usize),
    /// The lost region returns.
    Return {
        has_state: bool,
    },
    CutOff(usize),
    Reconnect,
    Wait(u64),
}

/// The sites before the first step.
#[derive(Debug, Clone, Copy)]
struct Installation {
    sites: usize,
    copies: CopyMode,
    /// The failback of the policy in Git.
    failback: Failback,
    /// Determines the phases of the probes.
    seed: u64,
}

fn seconds() -> impl Strategy<Value = u64> {
    select(vec![2, 8, 20])
}

fn pod(sites: usize) -> impl Strategy<Value = Pod> {
    (0..sites, 0..2_usize)
}

fn pin(sites: usize) -> impl Strategy<Value = Step> {
    (0..sites, 1..sites).prop_map(|(site, tier)| Step::Pin { site, tier })
}

fn step(sites: usize) -> impl Strategy<Value = Step> {
    prop_oneof![
        1 => (0..sites).prop_map(Step::SetManual),
        2 => (0..sites, select(vec![0_u64, 10])).prop_map(|(site, delay)| Step::SetAutomatic(site, delay)),
        3 => (0..sites).prop_map(Step::RotateTiers),
        2 => (0..sites).prop_map(Step::Misspell),
        2 => pod(sites).prop_map(Step::RotateAndMisspell),
        2 => pin(sites),
        1 => (0..sites).prop_map(Step::FailBack),
        1 => Just(Step::SyncFromGit),
        2 => (0..sites, seconds()).prop_map(|(site, seconds)| Step::DelayStatus(site, seconds)),
        3 => (pod(sites), any::<bool>()).prop_map(|(pod, has_state)| Step::Restart { pod, has_state }),
        3 => (0..sites).prop_map(Step::ReplacePods),
        1 => (0..sites).prop_map(Step::ChangeLeader),
        1 => (0..sites, seconds()).prop_map(|(site, seconds)| Step::Outage(site, seconds)),
        2 => (0..sites).prop_map(Step::Lose),
        3 => any::<bool>().prop_map(|has_state| Step::Return { has_state }),
        2 => (0..sites).prop_map(Step::CutOff),
        2 => Just(Step::Reconnect),
        6 => seconds().prop_map(Step::Wait),
    ]
}

fn installation() -> impl Strategy<Value = Installation> {
    let sites = select(vec![2_usize, 2, 3]);
    let copies = select(vec![CopyMode::Own, CopyMode::Own, CopyMode::Newest]);
    (sites, copies, failback(), any::<u64>()).prop_map(|(sites, copies, failback, seed)| Installation {
        sites,
        copies,
        failback,
        seed,
    })
}

fn one_pin(sites: usize) -> BoxedStrategy<Vec<Step>> {
    vec(pin(sites), 1).boxed()
}

/// An accepted edit and a refused one, of which the status has neither.
fn quick_edits(sites: usize) -> BoxedStrategy<Vec<Step>> {
    let edits = |(pod, seconds): (Pod, u64)| vec![Step::DelayStatus(pod.0, seconds), Step::RotateAndMisspell(pod)];
    (pod(sites), seconds()).prop_map(edits).boxed()
}

/// Random steps before and after an event that every run has.
fn runs_with(event: fn(usize) -> BoxedStrategy<Vec<Step>>) -> impl Strategy<Value = (Installation, Vec<Step>)> {
    installation().prop_flat_map(move |installation| {
        let sites = installation.sites;
        let parts = (vec(step(sites), 0..5), event(sites), vec(step(sites), 0..12));
        parts.prop_map(move |(before, event, after)| (installation, [before, event, after].concat()))
    })
}

/// Runs the steps, and then lets every site learn what it has missed.
fn simulate(installation: Installation, steps: &[Step]) {
    let mut sites = Sites::new(installation);
    sites.run(steps);
    sites.run(&[Step::Reconnect, Step::Return { has_state: true }, Step::Wait(10)]);
}

proptest! {
    #![proptest_config(crate::config(30, 60))]

    #[test]
    fn a_pin_by_a_person_holds_while_the_copies_differ((installation, steps) in runs_with(one_pin)) {
        simulate(installation, &steps);
    }

    #[test]
    fn a_refused_edit_brings_back_no_older_version((installation, steps) in runs_with(quick_edits)) {
        simulate(installation, &steps);
    }
}
