//! Runs `cargo test` and counts the results.
//!
//! A crate has at most one test binary per tier: `integration`, `e2e` and `stress`. The last two are declared with
//! `test = false`, so that Cargo builds and runs them only when they are named.

use std::{
    fmt, iter,
    ops::AddAssign,
    path::Path,
    process::{Command, Stdio},
    sync::{Mutex, mpsc},
    thread,
};

use anyhow::{Context, anyhow, ensure};

use crate::{
    console::say,
    process::{cargo, command, output, run, run_reading},
};

const BINARIES_AT_ONCE: usize = 2;
const PANIC_LINES: usize = 12;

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
    thread::available_parallelism().map_or(2, |cores| (cores.get() * 2).min(8))
}

/// Runs the tests and counts them.
pub(crate) fn count(tests: &mut Command) -> anyhow::Result<Counts> {
    let (mut counts, mut stdout) = (Counts::default(), String::new());
    let result = run_reading(tests, |line| {
        counts.add(line);
        stdout.extend([line, "\n"]);
    });
    result.map_err(|error| anyhow!("{error:#}{}", panics(&stdout)))?;
    counts.checked()
}

/// Runs the first tier. Cargo would run one test binary at a time, and leave the cores idle while its last tests wait.
pub(crate) fn unit_and_integration(top: &Path) -> anyhow::Result<Counts> {
    let mut build = cargo_test(top, &["--no-run", "--message-format=json-render-diagnostics"], 1);
    let messages = output(build.stderr(Stdio::inherit()))?;
    let mut binaries: Vec<Command> = messages.lines().filter_map(test_binary).collect();
    // Integration tests take longest, and their names sort first.
    binaries.sort_by(|one, other| one.get_program().cmp(other.get_program()));
    binaries.push(cargo_test(top, &["--doc"], threads()));
    let queue = Mutex::new(binaries.into_iter());
    let next = || queue.lock().ok()?.next();
    let (sender, results) = mpsc::channel();
    thread::scope(|scope| {
        for sender in vec![sender; BINARIES_AT_ONCE] {
            scope.spawn(move || iter::from_fn(next).all(|mut binary| sender.send((binary.output(), binary)).is_ok()));
        }
        let (mut counts, mut failed) = (Counts::default(), Vec::new());
        for (result, binary) in results {
            let name = binary.get_current_dir().unwrap_or(top).display().to_string();
            let result = result.with_context(|| format!("cannot start the tests of {name}"))?;
            let [stdout, stderr] = [&result.stdout, &result.stderr].map(|bytes| String::from_utf8_lossy(bytes));
            say(format_args!("--- {name}{stdout}{stderr}"));
            stdout.lines().for_each(|line| counts.add(line));
            if !result.status.success() {
                failed.push(format!("tests failed in {name} ({}){}", result.status, panics(&stdout)));
            }
        }
        ensure!(failed.is_empty(), "{}", failed.join("\n"));
        counts.checked()
    })
}

/// The start of each panic message in a test binary's output. The error repeats them, because the original can be
/// thousands of lines above the end of the log.
fn panics(stdout: &str) -> String {
    let messages = stdout.split("\nthread '").skip(1).filter(|message| message.contains(" panicked at "));
    let start = |message: &str| {
        let lines = message.lines().take_while(|line| !line.is_empty() && *line != "stack backtrace:");
        let lines: Vec<String> = lines.take(PANIC_LINES).map(|line| format!("{line:.500}")).collect();
        format!("\n  '{}", lines.join("\n    "))
    };
    messages.map(start).collect()
}

/// The command that runs the test binary which a message of Cargo announces.
fn test_binary(message: &str) -> Option<Command> {
    let message: serde_json::Value = serde_json::from_str(message).ok()?;
    let is_test = message["profile"]["test"] == true || message["target"]["kind"][0] == "test";
    let package = Path::new(message["manifest_path"].as_str()?).parent()?;
    let mut binary = command(package, message["executable"].as_str().filter(|_| is_test)?, &[]);
    binary.env("CARGO_MANIFEST_DIR", package).env("RUST_TEST_THREADS", threads().to_string()).env("INSTA_UPDATE", "no");
    Some(binary)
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
    /// An ignored test is a failure, and so is a run without tests.
    fn checked(self) -> anyhow::Result<Self> {
        ensure!(self.ignored == 0, "{} tests are ignored; fix or remove them", self.ignored);
        ensure!(self.passed > 0, "no test ran");
        Ok(self)
    }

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

    #[test]
    fn each_panic_is_repeated_without_its_backtrace() {
        let stdout = "test a ... FAILED\ntest b ... FAILED\n\nfailures:\n\n---- a stdout ----\n\n\
            thread 'a' (7) panicked at a.rs:1:5:\nno token\nstack backtrace:\n   0: unwind\n\n---- b stdout ----\n\n\
            thread 'b' (8) panicked at b.rs:2:5:\nleft: 1\nright: 2\n\nfailures:\n    a\n    b\n";
        let expected = "\n  'a' (7) panicked at a.rs:1:5:\n    no token\
            \n  'b' (8) panicked at b.rs:2:5:\n    left: 1\n    right: 2";
        assert_eq!(panics(stdout), expected);
        assert_eq!(panics("test a ... ok\n"), "");
    }
}
