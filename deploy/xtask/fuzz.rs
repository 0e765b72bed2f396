//! `cargo xtask fuzz`: builds the fuzz targets once, then runs each in batches of a few seconds and prints progress.
//!
//! ```text
//!   packages with a test module  `fuzz` ──► built ──► their targets are listed ─► batches of each target
//!                                                                                      │
//!                                         target/fuzz-findings/<target>.txt ◄── a batch that fails
//! ```
//!
//! A target is an ordinary test that uses the fuzzing library bolero; this command only raises its number of
//! executions. Each batch runs in its own process, which frees leaked memory and lets a hang be detected.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, bail};
use clap::Args;

use crate::{
    console::{say, time},
    process::{cargo, output, target},
};

/// Packages that have targets.
const PACKAGES: [&str; 4] = ["mcdns-zone", "mcdns-dynamic-zones", "mcdns-serve", "mcdns-state"];
/// The test binaries whose module `fuzz` has the targets.
const PROGRAMS: [&str; 2] = ["integration", "peers"];
/// The Cargo profile; see the workspace's manifest.
const PROFILE: &str = "fuzz";
/// The intended duration of a batch, and so the interval between progress lines.
const BATCH_TIME: Duration = Duration::from_secs(10);
/// The size of the first batch, which measures the execution rate.
const FIRST_BATCH_SIZE: u64 = 500;
/// A batch counts as hung after this many times its intended duration.
const TIMEOUT_FACTOR: u32 = 30;
/// The variable that bolero prints with the seed of a failure.
const SEED: &str = "BOLERO_RANDOM_SEED";

/// Which targets to run, and for how long.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Executions of each target.
    #[arg(long, value_name = "N", default_value_t = 1_000_000)]
    executions: u64,
    /// List the targets and run none.
    #[arg(long)]
    list: bool,
    /// Targets, or parts of their names; all when none is named.
    #[arg(value_name = "TARGET")]
    targets: Vec<String>,
}

/// One test that bolero drives.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Target {
    package: String,
    /// Path of the test in its program.
    test: String,
    program: PathBuf,
}

/// A failed batch.
struct Finding {
    file: PathBuf,
    seed: Option<String>,
}

/// Builds and runs the selected targets. Fails at the end if any target had a finding.
pub(crate) fn run(workspace_root: &Path, options: &Options) -> anyhow::Result<()> {
    let all = targets(workspace_root)?;
    let chosen: Vec<&Target> = all.iter().filter(|target| options.selects(target)).collect();
    if chosen.is_empty() {
        bail!("no target matches; see `cargo xtask fuzz --list`");
    }
    if options.list {
        for target in chosen {
            say(format_args!("{}", target.name()));
        }
        return Ok(());
    }
    let directory = Path::new(&self::target(workspace_root)?).join("fuzz-findings");
    let began = Instant::now();
    let mut findings = 0;
    for target in &chosen {
        if let Some(finding) = target.fuzz(workspace_root, &directory, options.executions)? {
            findings += 1;
            target.report(&finding);
        }
    }
    say(format_args!(
        "\n{} targets, {} executions each, {findings} findings, {}",
        chosen.len(),
        options.executions,
        time(began.elapsed())
    ));
    if findings > 0 {
        bail!("{findings} of {} targets have a finding", chosen.len());
    }
    Ok(())
}

impl Options {
    fn selects(&self, target: &Target) -> bool {
        self.targets.is_empty() || self.targets.iter().any(|part| target.name().contains(part.as_str()))
    }
}

impl Target {
    fn name(&self) -> String {
        format!("{}::{}", self.package, self.test)
    }

    /// Runs the target `executions` times, or until the first finding.
    fn fuzz(&self, workspace_root: &Path, directory: &Path, executions: u64) -> anyhow::Result<Option<Finding>> {
        say(format_args!("\n{}", self.name()));
        let (mut done, mut batch_size, began) = (0, FIRST_BATCH_SIZE.min(executions), Instant::now());
        while done < executions {
            let started = Instant::now();
            let output = directory.join(self.file());
            if !self.run_batch(workspace_root, &output, batch_size)? {
                let text = String::from_utf8_lossy(&fs::read(&output)?).into_owned();
                return Ok(Some(Finding { file: output, seed: seed(&text) }));
            }
            fs::remove_file(&output).ok();
            done += batch_size;
            let rate = rate(done, began.elapsed());
            say(format_args!("{}", progress(done, executions, rate)));
            batch_size = next_batch_size(batch_size, started.elapsed()).min(executions - done);
        }
        Ok(None)
    }

    /// Runs one batch with its output in `log`. Returns false if it fails or hangs.
    fn run_batch(&self, workspace_root: &Path, log: &Path, executions: u64) -> anyhow::Result<bool> {
        fs::create_dir_all(log.parent().context("a file in a directory")?)?;
        let file = fs::File::create(log).with_context(|| format!("{} cannot be written", log.display()))?;
        let package = workspace_root.join(self.directory());
        let mut child = Command::new(&self.program)
            .args(["--exact", &self.test, "--nocapture", "--test-threads=1"])
            .env("BOLERO_RANDOM_ITERATIONS", executions.to_string())
            .env("RUST_BACKTRACE", "1")
            // With an inherited seed, every batch would generate the same inputs.
            .env_remove(SEED)
            .current_dir(package)
            .stdin(Stdio::null())
            .stdout(file.try_clone()?)
            .stderr(file)
            .spawn()
            .with_context(|| format!("{} cannot be started", self.program.display()))?;
        let started = Instant::now();
        loop {
            if let Some(status) = child.try_wait()? {
                return Ok(status.success());
            }
            if started.elapsed() > BATCH_TIME * TIMEOUT_FACTOR {
                child.kill()?;
                child.wait()?;
                say(format_args!("  a batch did not end within {}", time(BATCH_TIME * TIMEOUT_FACTOR)));
                return Ok(false);
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    fn report(&self, finding: &Finding) {
        say(format_args!("  FINDING, with its input in {}", finding.file.display()));
        let seed = finding.seed.as_ref().map_or_else(String::new, |seed| format!("{SEED}={seed} "));
        say(format_args!(
            "  rerun: {seed}BOLERO_RANDOM_ITERATIONS=1 cargo test --profile {PROFILE} -p {} --test '*' -- --exact {}",
            self.package, self.test
        ));
    }

    fn file(&self) -> String {
        format!("{}.txt", self.name().replace("::", "-"))
    }

    /// Where cargo would run the tests of the package.
    fn directory(&self) -> String {
        format!("src/{}", self.package.trim_start_matches("mcdns-"))
    }
}

/// Builds the test binaries and lists their fuzz targets.
fn targets(workspace_root: &Path) -> anyhow::Result<Vec<Target>> {
    let mut arguments = vec!["test", "--profile", PROFILE, "--no-run", "--message-format", "json"];
    arguments.extend(PROGRAMS.iter().flat_map(|program| ["--test", program]));
    for package in PACKAGES {
        arguments.extend(["--package", package]);
    }
    say(format_args!("$ cargo {}", arguments.join(" ")));
    let messages = output(cargo(workspace_root, &arguments).env_remove("CARGO_BOLERO_SELECT"))?;
    let mut targets = Vec::new();
    for program in messages.lines().filter_map(program) {
        let listing = output(
            Command::new(&program)
                .args(["fuzz::", "--nocapture"])
                .env("CARGO_BOLERO_SELECT", "all")
                .current_dir(workspace_root),
        )?;
        targets.extend(listing.lines().filter_map(|line| parse_target(line, &program)));
    }
    targets.sort_by_key(Target::name);
    Ok(targets)
}

/// The test binary that a JSON message of Cargo announces.
fn program(message: &str) -> Option<PathBuf> {
    let message: serde_json::Value = serde_json::from_str(message).ok()?;
    let has_targets = PROGRAMS.iter().any(|program| message["target"]["name"] == *program);
    message["executable"].as_str().filter(|_| has_targets).map(PathBuf::from)
}

/// The target that bolero describes in a line.
fn parse_target(line: &str, program: &Path) -> Option<Target> {
    let line: serde_json::Value = serde_json::from_str(line).ok()?;
    line.get("__bolero_target")?;
    let text = |key: &str| line[key].as_str().map(ToOwned::to_owned);
    Some(Target { package: text("package_name")?, test: text("test_name")?, program: program.to_owned() })
}

/// Extracts the seed that reproduces a finding.
fn seed(text: &str) -> Option<String> {
    let (_, rest) = text.split_once(SEED)?;
    let digits: String = rest.chars().skip(1).take_while(char::is_ascii_digit).collect();
    Some(digits).filter(|digits| !digits.is_empty())
}

/// Executions a second.
#[expect(clippy::cast_precision_loss, reason = "an estimate")]
fn rate(done: u64, took: Duration) -> f64 {
    done as f64 / took.as_secs_f64().max(0.001)
}

#[expect(clippy::cast_precision_loss, reason = "an estimate")]
fn progress(done: u64, executions: u64, rate: f64) -> String {
    let left = Duration::from_secs_f64((executions - done) as f64 / rate.max(0.001));
    format!("  {done:>12} of {executions}, {rate:.0} a second, {} left", time(left))
}

/// The size of the next batch: enough for [`BATCH_TIME`], but at most 20 times the last size.
fn next_batch_size(last: u64, took: Duration) -> u64 {
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a small, positive count")]
    let fitting = (rate(last, took) * BATCH_TIME.as_secs_f64()) as u64;
    fitting.clamp(1, last.saturating_mul(20))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_grow_until_they_take_ten_seconds() {
        assert_eq!(next_batch_size(500, Duration::from_millis(10)), 10_000);
        assert_eq!(next_batch_size(10_000, Duration::from_secs(1)), 100_000);
        assert_eq!(next_batch_size(100_000, Duration::from_secs(20)), 50_000);
        assert_eq!(next_batch_size(1, Duration::from_mins(1)), 1);
    }

    #[test]
    fn targets_are_parsed_from_the_output_of_bolero() {
        let line = r#"{"__bolero_target":"v0.5.0","exe":"/x","work_dir":"/w","package_name":"mcdns-zone","is_harnessed":true,"test_name":"a::b"}"#;
        let target = parse_target(line, Path::new("/x")).expect("a target");
        assert_eq!((target.name().as_str(), target.directory().as_str()), ("mcdns-zone::a::b", "src/zone"));
        assert_eq!(parse_target("running 3 tests", Path::new("/x")), None);
        let message = r#"{"reason":"compiler-artifact","target":{"name":"integration"},"executable":"/x"}"#;
        assert_eq!(program(message), Some("/x".into()));
    }

    #[test]
    fn the_seed_of_a_finding_is_read() {
        let text = "===== Test Failure =====\n\nBOLERO_RANDOM_SEED=98765\n\nInput: \n7";
        assert_eq!(seed(text).as_deref(), Some("98765"));
        assert_eq!(seed("no seed"), None);
    }
}
