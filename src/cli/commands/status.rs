//! `mcdns status`: the checklist and the overview of the console, in a terminal.

mod gather;
mod render;

use std::time::{Duration, Instant};

use anyhow::Result;
use mcdns_model::{
    check::{OneLine, checklist::Verdict},
    command, help,
};
use serde_json::json;

use self::gather::{Filter, Report, gather};
use super::{Outcome, admin_port::is_unavailable, server_choice::ServerChoice};
use crate::{
    args,
    output::{Output, format_error},
    settings::Settings,
};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Moves the cursor to the top of the terminal, and clears what is below.
const CLEAR_SCREEN: &str = "\u{1b}[H\u{1b}[J";

/// Prints the outages, the checklist, and the overview of one replica.
pub(super) fn status(arguments: &args::Status, settings: &Settings, output: Output) -> Result<Outcome> {
    let choice = ServerChoice { admin: arguments.admin.as_deref(), host: &arguments.host, settings, output };
    let filter = Filter {
        view: arguments.view.as_deref(),
        scope: arguments.scope.as_deref(),
        namespace: arguments.namespace.as_deref(),
        shows_all: arguments.all,
    };
    if arguments.watch {
        return watch(choice, filter, arguments.output);
    }
    let report = if arguments.wait { wait(choice, filter, arguments.timeout)? } else { gather(choice, filter)? };
    announce(&report, choice);
    output.print(&format(&report, filter, arguments.output, output)?)?;
    let Report { checks, server, is_server_unreachable, .. } = report;
    match server {
        // The cause may be on the caller's side, so the command fails instead of returning a verdict.
        Err(error) if is_server_unreachable => return Err(error),
        Ok((port, overview)) if arguments.output == args::Output::Text => {
            if overview.more_impact > 0 || checks.iter().any(|check| check.more > 0) {
                let hint = help!("--all shows everything, and {} lists the findings", command!("mcdns findings"));
                output.say(&hint.with_flags(&choice.flags(Some(&port))));
            }
            if overview.views.len() > 1 {
                let views: Vec<_> = overview.views.iter().map(|view| view.name.as_str()).collect();
                output.say(&format!(
                    "workloads and shares differ by view; --view selects one of {}",
                    OneLine(&views.join(", "))
                ));
            }
        }
        _ => {}
    }
    Ok(if Verdict::of(&checks) == Verdict::Error { Outcome::Findings } else { Outcome::Fine })
}

fn announce(report: &Report, choice: ServerChoice<'_>) {
    if let Some(error) = &report.skipped {
        choice.note_skipped(error);
    }
    if let Ok((port, _)) = &report.server {
        choice.announce(port);
    }
}

/// Returns what goes to standard output.
fn format(report: &Report, filter: Filter<'_>, form: args::Output, output: Output) -> Result<String> {
    let Report { checks, server, .. } = report;
    if let Some(notation) = form.notation() {
        let mut json = server.as_ref().map_or(Ok(json!({})), |(_, overview)| serde_json::to_value(overview))?;
        json["verdict"] = json!(Verdict::of(checks));
        json["checks"] = json!(checks);
        return notation.format(&json);
    }
    let Ok((port, overview)) = server else { return Ok(render::checklist(checks, None, filter, output)) };
    let parts = [
        render::impact(overview, filter, output),
        render::checklist(checks, Some(overview.verdicts), filter, output),
        render::clusters(overview, &port.describe(), output),
    ];
    Ok(parts.concat())
}

/// Prints the status whenever it changes, until the process is interrupted or nobody reads its output.
///
/// Only the first request must succeed. Later, a server that does not answer is part of the outage that is watched.
fn watch(choice: ServerChoice<'_>, filter: Filter<'_>, form: args::Output) -> Result<Outcome> {
    let output = choice.output;
    let first = gather(choice, filter)?;
    announce(&first, choice);
    let separator = match form.notation() {
        Some(notation) => notation.separator(),
        None if output.is_terminal() => CLEAR_SCREEN,
        None => "---\n",
    };
    let mut report = Ok(first);
    let mut shown = String::new();
    loop {
        let text = match &report {
            Ok(report) => format(report, filter, form, output)?,
            Err(error) => format!("error: {}", format_error(error)),
        };
        if text != shown {
            if report.is_err() {
                output.say(&text);
            } else if !output.print_if_read(&format!("{separator}{text}"))? {
                return Ok(Outcome::Fine);
            }
            shown = text;
        }
        std::thread::sleep(POLL_INTERVAL);
        report = gather(choice, filter);
    }
}

/// Repeats the checks until none has an error, or the time is up. A server that does not answer yet is waited for.
fn wait(choice: ServerChoice<'_>, filter: Filter<'_>, timeout: Option<Duration>) -> Result<Report> {
    let started = Instant::now();
    let mut shown = String::new();
    loop {
        let report = gather(choice, filter);
        let cause = match &report {
            Ok(Report { checks, .. }) => checks
                .iter()
                .filter(|check| check.verdict == Verdict::Error)
                .find_map(|check| Some(format!("{}: {}", check.name, check.problems.first()?.message))),
            Err(error) if is_unavailable(error) => Some(error.to_string()),
            Err(_) => None,
        };
        let Some(cause) = cause else { return report };
        if timeout.is_some_and(|limit| started.elapsed() >= limit) {
            return report;
        }
        if cause != shown {
            choice.output.say(&format!("waiting: {}", OneLine(&cause)));
            shown = cause;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
