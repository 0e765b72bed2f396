//! `cargo xtask aws`: runs each case in a hosted zone and in the model of Route 53, and reports the differences.

mod cases;
mod sandbox;

use std::{fs, panic::AssertUnwindSafe, process::ExitCode};

use anyhow::{Context as _, Error, Result, anyhow, ensure};
use clap::Parser;
use futures::FutureExt as _;
use mcdns_route53::direct::DirectZone;
use serde_json::{Map, Value, json};
use support::route53::{Route53, unlimited_quotas};
use tokio::signal::unix::{SignalKind, signal};
use tools::console::say;

use crate::{
    cases::Case,
    sandbox::{MAX_SETS, RunId, Sandbox},
};

/// The publisher's settings that do not affect which records it writes.
const SETTINGS: [&str; 9] = [
    "profile",
    "credentialsFile",
    "assumeRole",
    "externalId",
    "region",
    "endpoint",
    "stsEndpoint",
    "quotas",
    "requestsPerSecond",
];

/// Tests the Route 53 publisher below a random name in a hosted zone, and reports where AWS differs from our model.
///
/// The credentials come from the AWS environment, and need only deploy/aws/route53-policy.json.
#[derive(Parser)]
#[command(bin_name = "cargo xtask aws")]
struct Arguments {
    /// The hosted zone, such as Z0123456789ABCDEFGHIJ.
    #[arg(long, value_name = "ID")]
    hosted_zone: String,
    /// The publisher's settings for credentials, endpoints and rate limits, such as '{"profile": "test"}'.
    #[arg(long, value_name = "JSON", default_value = "{}", value_parser = parse_settings)]
    settings: Map<String, Value>,
    /// The hosted zone's quota of record sets.
    #[arg(long, value_name = "SETS", default_value_t = 10_000)]
    quota: usize,
    /// Run only the cases with this text in their names.
    #[arg(long, value_name = "TEXT")]
    only: Option<String>,
    /// Only delete the records of an earlier run, such as mcdns-test-0123456789abcdef.
    #[arg(long, value_name = "LABEL")]
    clean: Option<RunId>,
}

fn parse_settings(text: &str) -> Result<Map<String, Value>> {
    let settings: Map<String, Value> = serde_json::from_str(text)?;
    for key in settings.keys() {
        ensure!(SETTINGS.contains(&key.as_str()), "`{key}` is not one of {}", SETTINGS.join(", "));
    }
    Ok(settings)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let Err(error) = Box::pin(run(Arguments::parse())).await else { return ExitCode::SUCCESS };
    say(format_args!("error: {error:#}"));
    ExitCode::FAILURE
}

async fn run(arguments: Arguments) -> Result<()> {
    let Arguments { hosted_zone, settings, quota, only, clean } = arguments;
    let cases = cases::select(&only.unwrap_or_default())?;
    // Most of the account's rate limits are left to its other clients.
    let quotas = json!({"changes": {"burst": 300, "perSecond": 30}});
    let mut section = json!({"zoneIds": [hosted_zone], "requestsPerSecond": 4, "quotas": quotas});
    for (key, value) in settings {
        section[key] = value;
    }
    let run = clean.map_or_else(RunId::random, Ok)?;
    let aws = Sandbox::open(section, run).await.with_context(|| format!("cannot use hosted zone `{hosted_zone}`"))?;
    if clean.is_some() {
        return clean_up(&aws).await;
    }
    let (DirectZone { id, name, .. }, used) = (&aws.zone, aws.zone.list().await?.len());
    ensure!(
        used + 2 * MAX_SETS <= quota,
        "{name} has {used} of {quota} record sets, so the test would leave too little room for other writers; \
         use another hosted zone, or pass --quota if AWS has raised it"
    );
    let interrupted = interruption()?;
    say(format_args!(
        "This test creates up to {MAX_SETS} record sets at a time in hosted zone {id}, all at or below\n  {}\n\
         They are plain and routed sets, ownership records and publishing leases. Nothing else is changed.\n\
         It deletes them at the end and on Ctrl-C. If it is killed, run it again with --clean {run}\n",
        aws.apex
    ));
    // The cases stop only between writes, because an abandoned write could take effect after the cleanup.
    let stopped = async {
        interrupted.await;
        say(format_args!("Stopping after the current write."));
        aws.zone.finish_writes().await;
    };
    let result = tokio::select! {
        result = AssertUnwindSafe(compare(&aws, &cases)).catch_unwind() => {
            result.unwrap_or_else(|_| Err(anyhow!("a case panicked")))
        }
        () = stopped => Err(anyhow!("interrupted")),
    };
    match (result, clean_up(&aws).await) {
        (Err(first), Err(second)) => Err(anyhow!("{first:#}\nerror: {second:#}")),
        (result, cleaned) => result.and(cleaned),
    }
}

/// Returns a future for the first signal. Later ones are ignored, so that the cleanup finishes.
fn interruption() -> Result<impl Future<Output = ()>> {
    let mut signals = Vec::new();
    for kind in [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()] {
        let mut stream = signal(kind)?;
        signals.push(async move { stream.recv().await }.boxed());
    }
    Ok(futures::future::select_all(signals).map(drop))
}

async fn compare(aws: &Sandbox, cases: &[(&str, Case)]) -> Result<()> {
    let (service, credentials) = (Route53::start(), tempfile::NamedTempFile::new()?);
    fs::write(&credentials, "[mcdns-model]\naws_access_key_id = model\naws_secret_access_key = model\n")?;
    let section = json!({
        "zoneIds": [service.create_zone(&aws.zone.name.to_string(), aws.zone.is_private, &[])],
        "endpoint": service.endpoint(),
        "region": "us-east-1",
        "credentialsFile": credentials.path(),
        "profile": "mcdns-model",
        "requestsPerSecond": 100_000,
        "quotas": unlimited_quotas(),
    });
    let model = Sandbox::open(section, aws.run)
        .await
        .context("cannot reach the model (behind a proxy, add 127.0.0.1 to NO_PROXY)")?;
    say(format_args!("Waiting for a first change to reach the name servers."));
    let advice = "the first change failed (the credentials need deploy/aws/route53-policy.json for this hosted zone)";
    cases::first_change(aws).await.map_err(Error::msg).context(advice)?;
    let mut different = 0;
    for (name, case) in cases {
        let (expected, found) = (case.run(&model).await?, case.run(aws).await?);
        let is_same = expected == found && !found.iter().any(|line| line.starts_with(sandbox::FAILED));
        different += usize::from(!is_same);
        say(format_args!("{} {name}", if is_same { "ok     " } else { "DIFFERS" }));
        if !is_same {
            say(format_args!("{}", differences(&expected, &found).join("\n")));
        }
    }
    ensure!(different == 0, "{different} of {} cases failed or differ from the model", cases.len());
    say(format_args!("\n{0} of {0} cases pass and agree with the model.", cases.len()));
    Ok(())
}

/// The failures, and the lines that only one side has. Without any, the first line that is out of order.
fn differences(model: &[String], aws: &[String]) -> Vec<String> {
    let mut lines = Vec::new();
    for (side, own, other) in [("model:", model, aws), ("AWS:  ", aws, model)] {
        let notable = own.iter().filter(|line| line.starts_with(sandbox::FAILED) || !other.contains(line));
        lines.extend(notable.map(|line| format!("  {side} {line}")));
    }
    if lines.is_empty() {
        let first = model.iter().zip(aws).find(|(model, aws)| model != aws);
        lines.extend(first.map(|(model, aws)| format!("  AWS lists `{aws}` before `{model}`")));
    }
    lines
}

async fn clean_up(aws: &Sandbox) -> Result<()> {
    let Sandbox { apex, run, .. } = aws;
    say(format_args!("Deleting the record sets at and below {apex}"));
    let Err(error) = aws.clear().await else {
        say(format_args!("Nothing remains."));
        return Ok(());
    };
    match aws.list().await {
        Ok(sets) => sets.iter().for_each(|set| say(format_args!("  remains: {set}"))),
        Err(_) => say(format_args!("  The zone cannot be listed, so any of them may remain.")),
    }
    Err(anyhow!("the cleanup failed: {error:#}\nTo finish it, run this command again with --clean {run}"))
}
