//! The commands; each module only wires components together.

mod admin_port;
mod answer;
mod answering;
mod ask;
mod check;
mod clusters;
mod copies;
mod cordon;
mod delegation;
mod demo;
pub(crate) mod explain;
mod kept;
mod kube_clients;
mod live;
mod load;
mod lookup;
mod members;
pub(crate) mod plan;
pub(crate) mod publishers;
mod records;
mod refusals;
mod release;
mod reload;
mod run;
mod serve;
mod signals;
mod state;
mod zone_files;

use std::{collections::BTreeMap, io, process::ExitCode};

use anyhow::Result;
use mcdns_core::{
    check::{Finding, OneLine, Severity},
    records as core_records,
};
use mcdns_serve::LineFormat;

use crate::{
    args::{Arguments, Command},
    faults,
    output::Output,
    settings::{Settings, SettingsError, ZoneSettings},
    telemetry::{self, Traces},
};
use zone_files::ZoneFiles;

pub use publishers::check_providers;

/// How a command that could do its work ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// Nothing of severity error.
    Fine,
    /// Findings of severity error, or answers that differ.
    Findings,
}

impl Outcome {
    fn of(findings: &[Finding]) -> Self {
        if findings.iter().any(|finding| finding.severity == Severity::Error) { Self::Findings } else { Self::Fine }
    }
}

/// Runs the command. Exit code 0: fine; 1: findings; 2: wrong usage, refused settings, or an input that cannot be
/// opened at all.
pub fn execute(arguments: &Arguments) -> ExitCode {
    let mut output = Output::new(arguments.common.color);
    let result = match &arguments.command {
        Command::Completions(completions) => {
            let mut script = Vec::new();
            completions.write(&crate::args::program_name(), &mut script);
            let written = output.print(&String::from_utf8_lossy(&script));
            written.map(|()| Outcome::Fine).map_err(Into::into)
        }
        _ => match resolve_settings(arguments, output) {
            Ok(settings) => {
                if settings.log_format.value == LineFormat::Json {
                    output = output.for_programs();
                }
                with_telemetry(arguments, settings, output)
            }
            Err(refused) => {
                output.findings(&refused.findings);
                return ExitCode::from(2);
            }
        },
    };
    match result {
        Ok(Outcome::Fine) => ExitCode::SUCCESS,
        Ok(Outcome::Findings) => ExitCode::from(1),
        Err(error) => {
            output.error(&error);
            ExitCode::from(2)
        }
    }
}

fn resolve_settings(arguments: &Arguments, output: Output) -> Result<Settings, SettingsError> {
    if !matches!(arguments.command, Command::Demo(_)) {
        return Settings::resolve_with(
            arguments.settings_file(),
            std::env::vars_os(),
            &arguments.flags(),
            check_providers,
        );
    }
    // An operator's settings could publish the demo's records to a real zone, or overwrite real state.
    if let Some(file) = arguments.settings_file() {
        output.say(&format!("the demo ignores the settings file {}; use `mcdns run` to apply it", file.display()));
    }
    Settings::resolve(None, [], &arguments.flags())
}

fn with_telemetry(arguments: &Arguments, settings: Settings, output: Output) -> Result<Outcome> {
    // One-shot commands report errors themselves; a server logs the details.
    let serves = matches!(arguments.command, Command::Demo(_) | Command::Run(_) | Command::Serve(_));
    let level = &settings.log_level.value;
    let level = if serves { level.clone() } else { format!("{level},kube_client=off") };
    let traces = if matches!(arguments.command, Command::Run(_)) { Traces::start(&settings.tracing) } else { Ok(None) };
    let started = traces.as_ref().ok().and_then(Option::as_ref);
    telemetry::start(settings.log_format.value, &level, output.colours_stderr(), started)
        .map_err(anyhow::Error::msg)?;
    // Only now, because a program that reads JSON is told of errors by the log.
    let traces = traces?;
    if serves {
        faults::catch_panics();
    }
    let outcome = with_settings(arguments, settings, output);
    if let Some(traces) = traces {
        traces.end();
    }
    outcome
}

fn with_settings(arguments: &Arguments, settings: Settings, output: Output) -> Result<Outcome> {
    if matches!(arguments.command, Command::Run(_) | Command::Serve(_) | Command::Settings(_)) {
        output.findings(&settings.warnings);
    }
    match &arguments.command {
        Command::Demo(_) => demo::run(arguments.flags(), output),
        Command::Run(_) => run::run(settings, output, |_| Vec::new()),
        Command::Serve(serve) => serve::serve(&serve.files, &settings, output),
        Command::Records(records) => records::print(records, &settings, output),
        Command::Check(check) => check::check(check, &settings, output),
        Command::Lookup(lookup) => lookup::lookup(lookup, arguments, &settings, output),
        Command::Explain(explain) => explain::explain(explain, &settings, output),
        Command::Plan(plan) => plan::plan(plan, &settings, output),
        Command::Clusters(clusters) => clusters::clusters(clusters, &settings, output),
        Command::Join(join) => members::join(join, &settings, output),
        Command::Unjoin(unjoin) => members::unjoin(unjoin, &settings, output),
        Command::Cordon(cordon) => cordon::cordon(cordon, &settings, output),
        Command::Uncordon(uncordon) => cordon::uncordon(uncordon, &settings, output),
        Command::Release(release) => release::release(release, &settings, output),
        Command::Settings(_) => {
            output.print(&settings.describe())?;
            Ok(Outcome::Fine)
        }
        Command::Completions(_) => Ok(Outcome::Fine),
    }
}

/// The settings as options of the engine, with findings about the zones' master files, which are read here.
fn core_options(settings: &Settings) -> (core_records::Options, Vec<Finding>) {
    let mut files = ZoneFiles::default();
    files.read(settings.zone_files(), None, None);
    (options_with(settings, &files), files.findings().cloned().collect())
}

/// The settings as options of the engine, with the zones of these master files.
fn options_with(settings: &Settings, files: &ZoneFiles) -> core_records::Options {
    let zone_of_file = |zone: &ZoneSettings| zone.file.as_ref().and(files.zone(&zone.apex));
    let options_of = |zone: &ZoneSettings| core_records::ZoneOptions {
        apex: zone.apex.clone(),
        name_servers: zone.name_servers.clone(),
        soa: zone.soa.clone(),
        static_zone: zone_of_file(zone).cloned(),
        is_lost: zone.file.is_some() && zone_of_file(zone).is_none(),
    };
    let mut zones: Vec<_> = settings.zones.iter().map(options_of).collect();
    // A zone that external-dns writes into exists even if nothing else mentions it.
    for apex in &settings.webhook.zones.value {
        match zones.iter_mut().find(|zone| zone.apex == *apex) {
            Some(zone) => zone.is_lost = false,
            None => zones.push(core_records::ZoneOptions::new(apex.clone())),
        }
    }
    let hosts = match &settings.directory.value {
        Some(path) => load::hosts_file(settings, path),
        None => settings.hosts.value.clone(),
    };
    core_records::Options {
        system_namespace: settings.system_namespace.value.as_str().into(),
        grace_seconds: i64::try_from(settings.grace.value.as_secs()).unwrap_or(i64::MAX),
        empty_levels: settings.empty_levels.value,
        status_entries: settings.status_entries.value,
        advertise: settings.advertised(),
        host_names_are_final: hosts.is_some(),
        zones,
    }
}

/// Reports how many objects were ignored, by kind.
fn say_ignored(output: Output, ignored: &BTreeMap<String, u64>) {
    if ignored.is_empty() {
        return;
    }
    let kinds: Vec<String> = ignored.iter().map(|(kind, count)| format!("{count} {}", OneLine(kind))).collect();
    output.say(&format!("ignored, because mcdns does not use them: {}", kinds.join(", ")));
}

/// A runtime for one-shot commands.
fn small_runtime() -> io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}
