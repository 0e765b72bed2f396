//! Runs tests with more cases than `cargo test` does, in an optimised build. `tests/scale` reads the switch.

use std::{path::Path, time::UNIX_EPOCH};

use anyhow::{Context as _, Result};

use crate::{
    console::say,
    results::Results,
    suite::{self, BINARIES_AT_ONCE, Profile},
};

const SCALE: &str = "TEST_SCALE";
const SEED: &str = "PROPTEST_RNG_SEED";
const LONG_SIMULATIONS: [&str; 4] =
    ["single_site::no_server", "linked_sites::published_addresses", "teams::ordinary_work", "keeper::simulation"];

/// Runs the steps `tests` and `peers` at full scale, with additional environment variables.
pub(crate) fn run(workspace_root: &Path, variables: &[(&str, &str)]) -> Result<Results> {
    let variables = [&[(SCALE, "100")], variables].concat();
    suite::run_with(workspace_root, Profile::Optimised, &variables).with_context(|| how_to_repeat(&variables))
}

/// Like [`run`], with the current time as the seed.
pub(crate) fn run_with_new_seed(workspace_root: &Path) -> Result<Results> {
    let seed = UNIX_EPOCH.elapsed()?.as_secs().to_string();
    say(format_args!("{SEED}={seed}"));
    run(workspace_root, &[(SEED, &seed)])
}

/// Runs the main simulations at ten times the full scale.
pub(crate) fn run_long_simulations(workspace_root: &Path) -> Result<Results> {
    let variables = [(SCALE, "1000")];
    let selection = ["-p", "mcdns-dynamic-zones", "-p", "mcdns-runtime", "--lib", "--test", "simulation"];
    let mut binaries = suite::build(workspace_root, Profile::Optimised, &selection)?;
    for binary in &mut binaries {
        binary.args(LONG_SIMULATIONS).envs(variables);
    }
    suite::run(binaries, BINARIES_AT_ONCE).with_context(|| how_to_repeat(&variables))
}

fn how_to_repeat(variables: &[(&str, &str)]) -> String {
    let assignments: Vec<String> = variables.iter().map(|(name, value)| format!("{name}={value}")).collect();
    format!("to repeat this failure, run its test with {}", assignments.join(" "))
}
