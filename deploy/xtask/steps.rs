//! The steps of `cargo xtask test`, cheapest first.

use std::{
    fmt,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::ensure;
use clap::ValueEnum;

use crate::{
    arm64,
    console::{say, time},
    console_assets, dependencies, dist, docs, e2e, features, full_scale, generate, grafana, instructions, platforms,
    process::{cargo, command, run},
    results::Results,
    scan,
    suite::{self, BINARIES_AT_ONCE, Profile},
    workflows,
};

/// One step of the test command. Steps after `Peers` need `--all` or `--only`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Step {
    /// Install missing Debian packages.
    Tools,
    /// Find ignored tests and unfinished code.
    Scan,
    /// Check formatting.
    Format,
    /// Check the dependency rules between crates.
    Dependencies,
    /// Check that all ways to run and test share one build of the dependencies.
    Features,
    /// Check the CRDs, chart, Kustomize files and dashboard, and test the alert rules.
    Generated,
    /// Type-check and lint the script and style sheet of the web console.
    Script,
    /// Build the documentation site, and check its links and all references to its pages.
    Docs,
    /// Lint the GitHub workflows.
    Workflows,
    /// Lint source and tests.
    Clippy,
    /// Compile the code for systems other than Linux.
    Platforms,
    /// Run the tests of plain `cargo test`.
    Tests,
    /// Run the tests with other servers and clients, and those of the test harness.
    Peers,
    /// Check the licences and sources of dependencies.
    Deny,
    /// Type-check the program and its tests for macOS. Installs that target with rustup.
    Macos,
    /// Cross-compile for arm64, and run the demo's failover and the saved states of the releases in an emulator.
    Arm64,
    /// Build the API documentation.
    Documentation,
    /// Repeat the steps `tests` and `peers` with all their cases and full sizes, in an optimised build.
    FullScale,
    /// Repeat the step `full-scale` with a new seed for the property tests.
    NewSeed,
    /// Run the simulations of one site, of linked sites and of DNSSEC keys with ten times as many cases.
    Simulation,
    /// Run the load tests, one at a time.
    Stress,
    /// Run the end-to-end tests on the newest Kubernetes, with long outages and an upgrade from the last release.
    E2e,
    /// Simulate regional outages and network partitions between linked sites, in network namespaces.
    Sites,
    /// Fail over a real Postgres between two linked sites, and count the writes to each database.
    Database,
    /// Install and operate mcdns with Argo CD and with Flux, and get a certificate with cert-manager.
    Gitops,
    /// Cause faults at two linked sites, and compare the alerts of a real Prometheus with a table.
    Alerts,
    /// Run the image and the chart on clusters with a real kubelet. Needs root.
    Node,
    /// Compare instructions per query with the recorded count.
    Instructions,
    /// Build the release artifacts, publish them to a registry on loopback, and run the demo from the image.
    Image,
}

/// How a step ended.
struct Outcome {
    step: Step,
    took: Duration,
    error: Option<anyhow::Error>,
}

/// Runs the steps in `only`; without any, the default or `all` steps. Only the default run ends at its first failure.
pub(crate) fn test(workspace_root: &Path, only: &[Step], all: bool) -> anyhow::Result<()> {
    let selected = |step: &Step| if only.is_empty() { all || *step <= Step::Peers } else { only.contains(step) };
    let steps: Vec<Step> = Step::value_variants().iter().copied().filter(selected).collect();
    let keeps_going = all || !only.is_empty();
    let mut results = Results::default();
    let outcomes = run_steps(&steps, keeps_going, |index, step| {
        say(format_args!("\n=== {}/{} {step}: {}", index + 1, steps.len(), step.purpose()));
        step.run_timed(workspace_root, &mut results)
    });
    summary(&outcomes);
    if results != Results::default() {
        say(format_args!("\n{results}"));
    }
    for Outcome { step, error, .. } in &outcomes {
        if let Some(error) = error {
            say(format_args!("\n{step} FAILED: {error:#}"));
        }
    }
    verdict(&outcomes)
}

fn run_steps(steps: &[Step], keeps_going: bool, mut run: impl FnMut(usize, Step) -> Outcome) -> Vec<Outcome> {
    let mut outcomes = Vec::new();
    for (index, &step) in steps.iter().enumerate() {
        let outcome = run(index, step);
        let must_stop = outcome.error.is_some() && !keeps_going;
        outcomes.push(outcome);
        if must_stop {
            break;
        }
    }
    outcomes
}

impl Step {
    fn purpose(self) -> String {
        self.to_possible_value().and_then(|value| value.get_help().map(ToString::to_string)).unwrap_or_default()
    }

    fn run_timed(self, workspace_root: &Path, results: &mut Results) -> Outcome {
        let began = Instant::now();
        let error = self.run(workspace_root, results).err();
        let took = began.elapsed();
        match &error {
            Some(error) => say(format_args!("=== {self} FAILED after {}: {error:#}", time(took))),
            None => say(format_args!("=== {self} passed in {}", time(took))),
        }
        Outcome { step: self, took, error }
    }

    fn run(self, workspace_root: &Path, results: &mut Results) -> anyhow::Result<()> {
        let add = |more| *results += more;
        match self {
            Self::Tools => tools::debian::provide(workspace_root),
            Self::Scan => scan::run(workspace_root),
            Self::Format => run(&mut cargo(workspace_root, &["fmt", "--all", "--check"])),
            Self::Dependencies => dependencies::run(workspace_root),
            Self::Features => features::check(workspace_root),
            Self::Generated => generate::run(workspace_root, true).and_then(|()| grafana::test_alerts(workspace_root)),
            Self::Script => console_assets::run(workspace_root),
            Self::Docs => docs::build(workspace_root, &docs::Options::default()),
            Self::Workflows => workflows::lint(workspace_root),
            Self::Clippy => {
                // `--all-targets` would skip the test binaries with `test = false`. `--benches` selects the unit tests.
                let targets = ["--lib", "--bins", "--examples", "--benches", "--test", "*"];
                let mut clippy = cargo(workspace_root, &["clippy", "--workspace", "--quiet"]);
                run(clippy.args(targets).args(["--", "--deny", "warnings"]))
            }
            Self::Documentation => {
                run(cargo(workspace_root, &["doc", "--no-deps", "--workspace", "--document-private-items", "--quiet"])
                    .env("RUSTDOCFLAGS", "--deny warnings"))
            }
            Self::Deny => {
                let check = ["--log-level", "error", "check", "licenses", "bans", "sources"];
                run(&mut command(workspace_root, &tools::CARGO_DENY.provide()?.to_string_lossy(), &check))
            }
            Self::Platforms => platforms::check(workspace_root),
            Self::Macos => platforms::check_macos(workspace_root),
            Self::Arm64 => arm64::run(workspace_root).map(add),
            Self::Tests => suite::run(suite::self_contained(workspace_root, Profile::Dev)?, BINARIES_AT_ONCE).map(add),
            Self::Peers => suite::run(suite::peers(workspace_root, Profile::Dev)?, BINARIES_AT_ONCE).map(add),
            Self::FullScale => full_scale::run(workspace_root, &[]).map(add),
            Self::NewSeed => full_scale::run_with_new_seed(workspace_root).map(add),
            Self::Simulation => full_scale::run_long_simulations(workspace_root).map(add),
            Self::Stress => {
                let mut binaries =
                    suite::build(workspace_root, Profile::Optimised, &["--workspace", "--test", "stress"])?;
                for binary in &mut binaries {
                    binary.env("RUST_TEST_THREADS", "1");
                }
                suite::run(binaries, 1).map(add)
            }
            Self::E2e => e2e::run(workspace_root, &e2e::Options::full()?).map(add),
            Self::Sites => e2e::run(workspace_root, &e2e::Options::site_outages()).map(add),
            Self::Database => e2e::run(workspace_root, &e2e::Options::database()).map(add),
            Self::Gitops => e2e::run(workspace_root, &e2e::Options::gitops()).map(add),
            Self::Alerts => e2e::run(workspace_root, &e2e::Options::alerts()).map(add),
            Self::Node => e2e::run(workspace_root, &e2e::Options::node()).map(add),
            Self::Instructions => instructions::check(workspace_root, false),
            Self::Image => dist::build(workspace_root, &dist::Options { check: true, binary: None }),
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_possible_value().map_or(Ok(()), |value| f.write_str(value.get_name()))
    }
}

fn summary(outcomes: &[Outcome]) {
    say(format_args!("\nSteps in {}:", time(outcomes.iter().map(|outcome| outcome.took).sum())));
    for Outcome { step, took, error } in outcomes {
        let result = if error.is_some() { "FAILED" } else { "passed" };
        say(format_args!("  {:<14} {result} {:>12}", step.to_string(), time(*took)));
    }
}

/// Fails with the command that runs the failed steps again.
fn verdict(outcomes: &[Outcome]) -> anyhow::Result<()> {
    let failed = outcomes.iter().filter(|outcome| outcome.error.is_some());
    let flags: Vec<String> = failed.map(|outcome| format!("--only {}", outcome.step)).collect();
    ensure!(flags.is_empty(), "to repeat the failed steps, run `cargo xtask test {}`", flags.join(" "));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logged_step_names_are_valid_arguments() {
        for step in Step::value_variants() {
            assert_eq!(Step::from_str(&step.to_string(), false), Ok(*step));
        }
    }

    #[test]
    fn a_long_run_continues_after_a_failure_and_names_each_failed_step() {
        let steps = [Step::Scan, Step::Format, Step::Clippy];
        let run = |_, step| {
            let error = (step != Step::Format).then(|| anyhow::anyhow!("broken"));
            Outcome { step, took: Duration::ZERO, error }
        };
        let advice = |keeps_going| verdict(&run_steps(&steps, keeps_going, run)).unwrap_err().to_string();
        assert!(advice(true).ends_with("`cargo xtask test --only scan --only clippy`"));
        assert!(advice(false).ends_with("`cargo xtask test --only scan`"));
        assert!(verdict(&run_steps(&[Step::Format], true, run)).is_ok());
    }
}
