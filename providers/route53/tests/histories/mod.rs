//! Lets names live through failures, edits and typos, with the real engine and publisher, and judges after each event
//! what clients get from the model of Route 53.
//!
//! | Module | Job |
//! |---|---|
//! | `model` | what the users of the clusters have written |
//! | `manifests` | the same as files |
//! | `generate` | random histories |
//! | `world` | the engine, the publisher and the hosted zone |
//! | `situation` | the state of a name, in the terms of the manual |
//! | `oracle` | the properties, and their exceptions |
//!
//! Many names share one run, because they can share its cordons, drains and restarts.

mod examples;
mod generate;
mod manifests;
mod model;
mod oracle;
mod situation;
mod world;

use rstest::rstest;
use support::random::{self, Rng};

use self::{
    model::{CLUSTERS, History, Run},
    oracle::Judge,
    world::World,
};

const NAMES_PER_RUN: usize = 40;

/// A broken property.
struct Failure {
    /// The index of the name.
    name: usize,
    message: String,
}

/// Plays a run, and returns its first failure.
async fn play(run: &Run) -> Result<(), Failure> {
    let mut world = World::start(run.setup, run.histories.iter().map(|one| one.start.clone()).collect()).await;
    let mut judges = vec![Judge::default(); run.histories.len()];
    for step in 0..=run.events.len() {
        if let Some(index) = step.checked_sub(1) {
            let edits = run.histories.iter().map(|history| history.edits[index].clone());
            world.apply(run.events[index], edits).await;
        }
        for (name, (judge, seen)) in judges.iter_mut().zip(world.observe()).enumerate() {
            let verdict = judge.check(&world.situation(name), &seen);
            verdict.map_err(|why| Failure {
                name,
                message: format!("after step {step}, {why}\n{}", world.describe(name)),
            })?;
        }
    }
    match world.name_with_missed_change().await {
        Some((name, plan)) => Err(Failure { name, message: format!("a comparison finds a missed change:\n{plan}") }),
        None => Ok(()),
    }
}

/// Returns the runs that lack one event, edit or object of a run with one name.
fn simpler_runs(run: &Run) -> Vec<Run> {
    let mut runs = Vec::new();
    for step in (0..run.events.len()).rev() {
        let mut shorter = run.clone();
        shorter.events.remove(step);
        shorter.histories[0].edits.remove(step);
        runs.push(shorter);
    }
    for cluster in (0..CLUSTERS.len()).filter(|cluster| run.histories[0].start.objects[*cluster].is_some()) {
        let mut smaller = run.clone();
        smaller.histories[0].start.objects[cluster] = None;
        runs.push(smaller);
    }
    runs
}

/// Reduces a failed run to a short history of one name, and describes it.
async fn shrink(run: &Run, failure: Failure) -> String {
    let history: History = run.histories[failure.name].clone();
    let mut shortest = Run { histories: vec![history], ..run.clone() };
    let Err(Failure { mut message, .. }) = play(&shortest).await else {
        return format!("{shortest}fails only beside other names: {}", failure.message);
    };
    'simplify: loop {
        for simpler in simpler_runs(&shortest) {
            if let Err(failure) = play(&simpler).await {
                (shortest, message) = (simpler, failure.message);
                continue 'simplify;
            }
        }
        return format!("{shortest}{message}");
    }
}

#[rstest]
#[tokio::test]
async fn clients_are_served_through_random_histories(#[values(false, true)] is_private: bool) {
    let mut rng = Rng::from_seed(random::seed().wrapping_mul(2) + u64::from(is_private));
    let histories = scale::size(200, 10_000);
    for _ in 0..histories / NAMES_PER_RUN {
        let run = generate::run(&mut rng, is_private, NAMES_PER_RUN);
        if let Err(failure) = play(&run).await {
            panic!("{}", shrink(&run, failure).await);
        }
    }
}
