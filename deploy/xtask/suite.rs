//! Builds and runs test binaries.
//!
//! A crate has at most one test binary of each kind: `integration` (no external programs), `peers` (third-party DNS
//! servers and clients), `e2e` and `stress`. All but the first are declared with `test = false`, so that Cargo builds
//! and runs them only when they are named.

use std::{
    fs, iter,
    path::Path,
    process::{Command, Stdio},
    sync::{Mutex, mpsc},
    thread,
};

use anyhow::{Context, Result, ensure};

use crate::{
    console::say,
    process::{self, cargo, command, output, run_reading},
    results::{Results, panics},
};

/// How many test binaries run concurrently. With only one, as in Cargo, the cores are idle while its last tests wait.
pub(crate) const BINARIES_AT_ONCE: usize = 2;

/// How test binaries are compiled.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Profile {
    /// As for `cargo run` and `cargo test`.
    Dev,
    /// With the overrides in `.cargo/optimised.toml`.
    Optimised,
}

impl Profile {
    fn cargo_test(self, workspace_root: &Path) -> Command {
        match self {
            Self::Dev => cargo(workspace_root, &["test"]),
            Self::Optimised => cargo(workspace_root, &["test", "--config", ".cargo/optimised.toml"]),
        }
    }
}

/// Builds the test binaries that these arguments of `cargo test` select, and returns a command for each.
pub(crate) fn build(workspace_root: &Path, profile: Profile, selection: &[&str]) -> Result<Vec<Command>> {
    let mut build = profile.cargo_test(workspace_root);
    build.args(["--no-run", "--message-format=json-render-diagnostics"]);
    let messages = output(build.args(selection).stderr(Stdio::inherit()))?;
    let mut binaries: Vec<Command> = messages.lines().filter_map(test_binary).collect();
    // The largest binaries tend to take longest, so they start first.
    binaries.sort_by_cached_key(|binary| fs::metadata(binary.get_program()).map(|file| file.len()).ok());
    binaries.reverse();
    Ok(binaries)
}

/// The test binaries and doctests of plain `cargo test`.
pub(crate) fn self_contained(workspace_root: &Path, profile: Profile) -> Result<Vec<Command>> {
    let mut binaries = build(workspace_root, profile, &[])?;
    let mut doctests = profile.cargo_test(workspace_root);
    // `--doc` also covers the crates that set `doctest = false` because they have no example yet.
    doctests.arg("--doc");
    binaries.push(doctests);
    Ok(binaries)
}

/// The tests that need Debian packages, and the tests of the harness and of xtask.
pub(crate) fn peers(workspace_root: &Path, profile: Profile) -> Result<Vec<Command>> {
    tools::debian::provide(workspace_root)?;
    let mut binaries = build(workspace_root, profile, &["--workspace", "--test", "peers"])?;
    binaries.extend(build(workspace_root, profile, &["--workspace", "--exclude", "mcdns*"])?);
    Ok(binaries)
}

/// Runs all binaries, even after one has failed.
pub(crate) fn run(binaries: Vec<Command>, at_once: usize) -> Result<Results> {
    let queue = Mutex::new(binaries.into_iter());
    let next = || queue.lock().ok()?.next();
    let (sender, outcomes) = mpsc::channel();
    thread::scope(|scope| {
        for sender in vec![sender; at_once] {
            scope.spawn(move || iter::from_fn(next).all(|binary| sender.send(run_binary(binary)).is_ok()));
        }
    });
    let (mut results, mut failures) = (Results::default(), Vec::new());
    for outcome in outcomes {
        match outcome {
            Ok(stdout) => stdout.lines().for_each(|line| results.add(line)),
            Err(failure) => failures.push(failure),
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    results.checked()
}

/// Returns the standard output, or a description of the failure.
fn run_binary(mut binary: Command) -> Result<String, String> {
    let mut stdout = String::new();
    if let Err(error) = run_reading(&mut binary, |line| stdout.extend([line, "\n"])) {
        let package = binary.get_current_dir().unwrap_or(Path::new(".")).display();
        return Err(format!("in {package}, {error:#}{}", panics(&stdout)));
    }
    Ok(stdout)
}

/// Runs the tests of `cargo xtask test` with additional environment variables.
pub(crate) fn run_with(workspace_root: &Path, profile: Profile, variables: &[(&str, &str)]) -> Result<Results> {
    let mut binaries = peers(workspace_root, profile)?;
    binaries.extend(self_contained(workspace_root, profile)?);
    for binary in &mut binaries {
        binary.envs(variables.iter().copied());
    }
    run(binaries, BINARIES_AT_ONCE)
}

/// Parses a JSON message of Cargo. If it reports a built test binary, returns the command that runs it.
fn test_binary(message: &str) -> Option<Command> {
    let message: serde_json::Value = serde_json::from_str(message).ok()?;
    let is_test = message["profile"]["test"] == true || message["target"]["kind"][0] == "test";
    let package = Path::new(message["manifest_path"].as_str()?).parent()?;
    let mut binary = command(package, message["executable"].as_str().filter(|_| is_test)?, &[]);
    // The test runner reports times only as an unstable option, which this variable allows.
    binary.args(["-Zunstable-options", "--report-time"]).env("RUSTC_BOOTSTRAP", "1");
    // Most slow tests wait rather than compute, so more of them run than there are cores.
    let threads = thread::available_parallelism().map_or(2, |cores| (cores.get() * 2).min(8));
    binary.env("CARGO_MANIFEST_DIR", package).env("RUST_TEST_THREADS", threads.to_string()).env("INSTA_UPDATE", "no");
    Some(binary)
}

/// Compares with the goldens, or rewrites them.
pub(crate) fn golden(workspace_root: &Path, update: bool) -> Result<()> {
    if !update {
        return run_with(workspace_root, Profile::Dev, &[]).map(drop);
    }
    let result = run_with(workspace_root, Profile::Dev, &[("INSTA_UPDATE", "always"), ("UPDATE_GOLDENS", "1")]);
    say(format_args!("\nReview these changes before you commit them:"));
    let diff = ["--no-pager", "diff", "--stat", "--", "zones", "tests/golden", "docs", "*.snap"];
    process::run(&mut command(workspace_root, "git", &diff))?;
    result.map(drop).context("a test fails even with the new goldens")
}
