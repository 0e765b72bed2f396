//! Runs `cargo test` and counts the results.
//!
//! A crate has at most one test binary per tier: `integration`, `e2e` and `stress`. The last two are declared with
//! `test = false`, so that Cargo builds and runs them only when they are named.

use std::{fmt, ops::AddAssign, path::Path, process::Command};

use anyhow::{Context, ensure};

use crate::{
    console::say,
    process::{cargo, command, run, run_reading},
};

/// Tests, as cargo's test runners count them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    passed: usize,
    failed: usize,
    ignored: usize,
}

/// `cargo test` for `targets`. It always selects the whole workspace: another selection would enable other features,
/// and compile the dependencies again.
pub(crate) fn cargo_test(top: &Path, targets: &[&str], threads: usize) -> Command {
    let mut tests = cargo(top, &["test", "--workspace", "--no-fail-fast"]);
    tests.args(targets).env("RUST_TEST_THREADS", threads.to_string()).env("INSTA_UPDATE", "no");
    tests
}

/// How many tests run at once. Most slow tests wait rather than compute, so this exceeds the number of cores.
pub(crate) fn threads() -> usize {
    std::thread::available_parallelism().map_or(2, |cores| (cores.get() * 2).min(8))
}

/// Runs the tests. An ignored test is a failure, and so is a run without tests.
pub(crate) fn count(tests: &mut Command) -> anyhow::Result<Counts> {
    let mut counts = Counts::default();
    run_reading(tests, |line| counts.add(line))?;
    ensure!(counts.ignored == 0, "{} tests are ignored; fix or remove them", counts.ignored);
    ensure!(counts.passed > 0, "no test ran");
    Ok(counts)
}

/// Compares with the expected results on file, or writes them anew.
pub(crate) fn golden(top: &Path, update: bool) -> anyhow::Result<()> {
    let mut tests = cargo_test(top, &[], threads());
    if !update {
        return run(&mut tests);
    }
    let result = run(tests.env("INSTA_UPDATE", "always").env("UPDATE_GOLDENS", "1"));
    say(format_args!("\nWhat changed on file, to be read before it is committed:"));
    run(&mut command(top, "git", &["--no-pager", "diff", "--stat", "--", "zones", "tests/golden", "docs", "*.snap"]))?;
    result.context("a test fails even with new expected results")
}

impl Counts {
    /// Adds what a closing line says, as in `test result: ok. 3 passed; 0 failed; 1 ignored; …`; others say nothing.
    fn add(&mut self, line: &str) {
        let Some(rest) = line.strip_prefix("test result: ").and_then(|rest| rest.split_once(". ")) else { return };
        for part in rest.1.split(';') {
            let Some((number, what)) = part.trim().split_once(' ') else { continue };
            let Ok(number) = number.parse::<usize>() else { continue };
            match what {
                "passed" => self.passed += number,
                "failed" => self.failed += number,
                "ignored" => self.ignored += number,
                _ => {}
            }
        }
    }
}

impl AddAssign for Counts {
    fn add_assign(&mut self, other: Self) {
        self.passed += other.passed;
        self.failed += other.failed;
        self.ignored += other.ignored;
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} passed, {} failed", self.passed, self.failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closing_lines_of_several_test_programs_are_added_up() {
        let mut counts = Counts::default();
        counts.add("test result: ok. 41 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out; finished in 0.12s");
        counts.add("test a_result ... ok");
        counts.add("test result: FAILED. 2 passed; 1 failed; 3 ignored; 0 measured; 0 filtered out; finished in 0.1s");
        assert_eq!(counts, Counts { passed: 43, failed: 1, ignored: 3 });
    }
}
