//! Compares the output of two mcdns binaries on generated directories, to show that a refactoring changes nothing.
//!
//! Only a running server reports outages and the statuses of policies, so each binary also serves the directory on
//! loopback. The input never changes and nothing is probed, so failing health checks and remembered state, such as
//! pins, are not compared.

mod generate;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::Duration,
};

use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use serde_json::Value;
use support::{
    free_address,
    process::{Process, logged, wait_within},
    random::Rng,
    route53::Route53,
};

use self::generate::{CLIENTS, CLUSTERS, Case, SETTINGS, SETTINGS_WITH_PUBLISHER, ZONE};
use crate::{console::get, report::say};

/// The number of differing directories that are shown and kept.
const MAX_KEPT: usize = 5;
/// The number of differing outputs that are shown for one directory.
const MAX_SHOWN: usize = 3;
const START_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The binary whose output is expected.
    old: PathBuf,
    /// The binary to compare with it.
    new: PathBuf,
    /// The number of directories.
    #[arg(long, value_name = "N", default_value_t = 500)]
    directories: usize,
    /// The seed of the first directory. The others count up from it.
    #[arg(long, default_value_t = 0)]
    seed: u32,
    /// Keep every directory, with the output of both binaries.
    #[arg(long)]
    keep: bool,
}

/// The result of one command or API request.
struct Output {
    request: String,
    text: String,
}

impl Output {
    /// Returns the text, with the JSON of an API response indented and without its times.
    fn normalized(&self) -> String {
        let Ok(mut response) = serde_json::from_str(&self.text) else { return self.text.clone() };
        remove_times(&mut response);
        format!("{response:#}")
    }
}

impl PartialEq for Output {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text || self.normalized() == other.normalized()
    }
}

/// Returns whether the binaries agree on all directories.
pub(crate) fn run(options: &Options) -> Result<bool> {
    let route53 = Route53::start();
    route53.create_zone(ZONE, false, &[]);
    let mut differing = Vec::new();
    for seed in (u64::from(options.seed)..).take(options.directories) {
        let directory = tempfile::Builder::new().prefix(&format!("mcdns-compare-{seed}-")).tempdir()?.keep();
        let case = generate::write(&directory, seed, &route53.endpoint())?;
        let [old, new] = observe_both(options, &case).with_context(|| format!("in {}", directory.display()))?;
        let differs = old != new;
        if differs {
            differing.push(seed);
        }
        if options.keep || differs && differing.len() <= MAX_KEPT {
            save(&directory.join("old.txt"), &old)?;
            save(&directory.join("new.txt"), &new)?;
            say(format_args!("seed {seed}: the input, old.txt and new.txt are in {}", directory.display()));
            show_differences(&old, &new);
        } else {
            fs::remove_dir_all(directory)?;
        }
    }
    say(format_args!("{} of {} directories differ: seeds {differing:?}", differing.len(), options.directories));
    Ok(differing.is_empty())
}

fn observe_both(options: &Options, case: &Case) -> Result<[Vec<Output>; 2]> {
    thread::scope(|scope| {
        let old = scope.spawn(|| observe(&options.old, case, "old.log"));
        let new = observe(&options.new, case, "new.log").context("the new binary")?;
        let old = old.join().map_err(|_| anyhow!("the old binary does not serve"))?;
        Ok([old.context("the old binary")?, new])
    })
}

fn observe(binary: &Path, case: &Case, log: &str) -> Result<Vec<Output>> {
    let mut outputs = Vec::new();
    for request in commands(case) {
        let finished = command(binary, case, &request)?.output()?;
        let stdout = String::from_utf8_lossy(&finished.stdout);
        let stderr = String::from_utf8_lossy(&finished.stderr);
        // Code 1 reports findings. Two binaries that refuse the input must not count as equal.
        ensure!(matches!(finished.status.code(), Some(0 | 1)), "`{request}`: {}\n{stderr}", finished.status);
        outputs.push(Output { request, text: format!("{stdout}{stderr}{}", finished.status) });
    }
    // A server would probe the generated addresses.
    if case.has_health_checks {
        return Ok(outputs);
    }
    let admin = free_address();
    let mut server = command(binary, case, &format!("run . --listen {} --admin {admin}", free_address()))?;
    let _server = Process::spawn(logged(&mut server, &case.directory.join(log)));
    wait_within(START_TIMEOUT, &format!("a server for {}", case.directory.display()), || get(admin, "/readyz"));
    for request in api_requests(case) {
        let text = get(admin, &request)?;
        outputs.push(Output { request, text });
    }
    Ok(outputs)
}

fn command(binary: &Path, case: &Case, arguments: &str) -> Result<Command> {
    let mut command = Command::new(binary.canonicalize()?);
    command.args(arguments.split(' ')).current_dir(&case.directory).env_clear().envs([
        ("MCDNS_SETTINGS", SETTINGS),
        ("AWS_EC2_METADATA_DISABLED", "true"),
        ("AWS_ACCESS_KEY_ID", "AKIAIOSFODNN7EXAMPLE"),
        ("AWS_SECRET_ACCESS_KEY", "secret"),
    ]);
    Ok(command)
}

/// Starting a process is the main cost, so the commands explain only a sample. The server explains the rest.
fn commands(case: &Case) -> Vec<String> {
    let mut rng = Rng::from_seed(case.seed);
    let object = rng.choose(&case.workloads);
    let mut commands = vec![
        "records .".to_owned(),
        "records . -o json".to_owned(),
        "check . -o json".to_owned(),
        format!("plan . -o json --settings {SETTINGS_WITH_PUBLISHER}"),
    ];
    let explanations = [
        format!("explain {}/{} . -o json -n {}", object.kind(), object.name, object.namespace),
        format!("explain {} . -o json", rng.choose(&case.names)),
        format!("explain {} . -o json --client {}", rng.choose(&case.names), rng.choose(&CLIENTS)),
    ];
    if case.has_health_checks {
        commands.extend(explanations);
    } else {
        commands.push(rng.choose(&explanations).clone());
    }
    if case.has_views {
        commands.push("records . --view internal".to_owned());
    }
    commands
}

fn api_requests(case: &Case) -> Vec<String> {
    let mut rng = Rng::from_seed(case.seed);
    let mut routes = Vec::from(["findings?limit=500", "names", "policies", "drains"].map(str::to_owned));
    routes.push(format!("simulate?cluster={}", rng.choose(&CLUSTERS).name));
    for name in &case.names {
        routes.push(format!("explain?name={name}"));
        routes.push(format!("explain?name={name}&client={}", rng.choose(&CLIENTS)));
    }
    for object in &case.workloads {
        routes.push(format!("object?kind={}&namespace={}&name={}", object.kind(), object.namespace, object.name));
    }
    routes.iter().map(|route| format!("/api/v1/{route}")).collect()
}

fn remove_times(value: &mut Value) {
    /// Larger numbers are Unix times in milliseconds.
    const MAX_COUNT: u64 = 1_000_000_000_000;
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_times),
        Value::Object(fields) => fields.values_mut().for_each(remove_times),
        Value::Number(number) if number.as_u64() > Some(MAX_COUNT) => *value = Value::Null,
        _ => {}
    }
}

fn save(file: &Path, outputs: &[Output]) -> Result<()> {
    let sections: Vec<_> =
        outputs.iter().map(|output| format!("=== {}\n{}\n", output.request, output.normalized())).collect();
    Ok(fs::write(file, sections.concat())?)
}

fn show_differences(old: &[Output], new: &[Output]) {
    for (old, new) in old.iter().zip(new).filter(|(old, new)| old != new).take(MAX_SHOWN) {
        say(format_args!("  {}", old.request));
        let old = old.normalized();
        let new = new.normalized();
        let equal_lines = old.lines().zip(new.lines()).take_while(|(old, new)| old == new).count();
        for (sign, text) in [('-', old), ('+', new)] {
            say(format_args!("    {sign} {}", text.lines().nth(equal_lines).unwrap_or_default().trim()));
        }
    }
}
