//! `mcdns status`: the checklist and the overview of the console, in a terminal.

mod gather;

use std::time::{Duration, Instant};

use anyhow::Result;
use mcdns_admin::overview::{ClusterStatus, ClusterSummary, Overview};
use mcdns_model::check::{
    OneLine, Severity,
    checklist::{Check, ScopeVerdicts, Verdict},
};
use serde_json::json;

use self::gather::{Filter, Report, gather};
use super::{Outcome, admin_port::is_unavailable, server_choice::ServerChoice};
use crate::{
    args,
    output::{Output, Paint, plural},
    settings::Settings,
};

/// The width of a full bar, in characters.
const BAR_WIDTH: u8 = 20;

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Prints the checklist, and the overview of one replica.
pub(super) fn status(
    arguments: &args::Status,
    view: Option<&str>,
    settings: &Settings,
    output: Output,
) -> Result<Outcome> {
    let choice = ServerChoice { admin: arguments.admin.as_deref(), host: &arguments.host, settings, output };
    let filter = Filter { view, scope: arguments.scope.as_deref(), namespace: arguments.namespace.as_deref() };
    let Report { checks, server, skipped, .. } =
        if arguments.wait { wait(choice, filter, arguments.timeout)? } else { gather(choice, filter)? };
    let verdict = Verdict::of(&checks);
    if let Some(error) = &skipped {
        choice.note_skipped(error);
    }
    if let Ok((port, _)) = &server {
        choice.announce(port);
    }
    if arguments.output == args::Output::Json {
        let mut json = server.as_ref().map_or(Ok(json!({})), |(_, overview)| serde_json::to_value(overview))?;
        (json["verdict"], json["checks"]) = (json!(verdict), json!(checks));
        output.print(&format!("{json:#}\n"))?;
    } else {
        let verdicts = server.as_ref().ok().and_then(|(_, overview)| overview.verdicts);
        output.print(&render_checklist(&checks, verdicts, filter, output))?;
    }
    match server {
        // If the Pods are fine, the fault may be the caller's, so this is no verdict.
        Err(error) if checks.iter().any(|check| check.name == "server") => return Err(error),
        Ok((port, overview)) if arguments.output == args::Output::Text => {
            output.print(&render(&overview, &port.describe(), output))?;
            if checks.iter().any(|check| check.more > 0) {
                output.say(&choice.flags(Some(&port)).complete("`mcdns findings` lists the findings"));
            }
            if overview.views.len() > 1 {
                let views: Vec<_> = overview.views.iter().map(|view| view.name.as_str()).collect();
                output.say(&format!(
                    "records and shares differ by view; --view selects one of {}",
                    OneLine(&views.join(", "))
                ));
            }
        }
        _ => {}
    }
    Ok(if verdict == Verdict::Error { Outcome::Findings } else { Outcome::Fine })
}

/// Repeats the checks until none has an error, or the time is up. A server that does not answer yet is waited for.
fn wait(choice: ServerChoice<'_>, filter: Filter<'_>, timeout: Option<Duration>) -> Result<Report> {
    let (started, mut shown) = (Instant::now(), String::new());
    loop {
        let report = gather(choice, filter);
        let cause = match &report {
            Ok(Report { checks, .. }) => checks
                .iter()
                .filter(|check| check.verdict == Verdict::Error)
                .find_map(|check| Some(format!("{}: {}", check.name, check.problems.first()?.message))),
            Err(error) if is_unavailable(error) => error.to_string().lines().next().map(str::to_owned),
            Err(_) => None,
        };
        let Some(cause) = cause.filter(|_| timeout.is_none_or(|limit| started.elapsed() < limit)) else {
            return report;
        };
        if cause != shown {
            choice.output.say(&format!("waiting: {}", OneLine(&cause)));
            shown = cause;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn render_checklist(checks: &[Check], verdicts: Option<ScopeVerdicts>, filter: Filter<'_>, output: Output) -> String {
    let paint = |verdict: Verdict, width: usize| {
        let paint = match verdict {
            Verdict::Ok => Paint::Good,
            Verdict::Warning => Paint::Odd,
            Verdict::Error => Paint::Bad,
        };
        output.paint(paint, &format!("{:width$}", verdict.as_str()))
    };
    let mut lines = Vec::new();
    for check in checks {
        let separator = if check.summary.is_empty() { "" } else { ": " };
        lines.push(format!(
            "{} {}{separator}{}",
            paint(check.verdict, 7),
            OneLine(&check.name),
            OneLine(&check.summary)
        ));
        for problem in &check.problems {
            lines.push(format!("{:10}{}\n{:12}help: {}", "", OneLine(&problem.message), "", OneLine(&problem.help)));
            lines.extend(problem.consequences.iter().map(|line| format!("{:12}- {}", "", OneLine(line))));
        }
        lines.extend((check.more > 0).then(|| format!("{:10}and {} more", "", check.more)));
    }
    let detail = verdicts.map_or_else(String::new, |verdicts| {
        let [installation, namespaces] = [verdicts.installation, verdicts.namespaces].map(|one| paint(one, 0));
        match (filter.namespace, filter.scope) {
            (Some(namespace), _) => format!(" for namespace {namespace} (installation: {installation})"),
            (_, Some("installation")) => format!(" for the installation (namespaces: {namespaces})"),
            (_, Some(_)) => format!(" for the namespaces (installation: {installation})"),
            _ => format!(" (installation: {installation}, namespaces: {namespaces})"),
        }
    });
    format!("{}\n\nVerdict: {}{detail}\n", lines.join("\n"), paint(Verdict::of(checks), 0))
}

fn render(overview: &Overview, server: &str, output: Output) -> String {
    let Overview { ready, leader, zones, names, healthy_names, clusters, .. } = overview;
    let view = overview.view.as_ref().map(|view| format!(" in view {}", OneLine(view))).unwrap_or_default();
    let mut lines = vec![format!(
        "\n{server} is {}{}: {}, {} of {} ready, {healthy_names} of {} healthy{view}",
        if *ready { "ready" } else { "not ready" },
        if *leader { " and the leader" } else { "" },
        plural(*zones, "zone"),
        clusters.iter().filter(|cluster| cluster.health == "Ready").count(),
        plural(clusters.len(), "cluster"),
        plural(*names, "name"),
    )];
    let notes = overview.attention.iter().filter(|item| item.severity == Severity::Info);
    lines.extend(notes.map(|item| format!("  {}", OneLine(&item.message))));
    let share = |percent: f64| {
        let filled = (0..BAR_WIDTH)
            .filter(|step| output.is_terminal() && (f64::from(*step) + 0.5) * 100.0 <= percent * f64::from(BAR_WIDTH));
        format!("{percent:.1}% {}", "█".repeat(filled.count())).trim_end().to_owned()
    };
    let mut clusters: Vec<&ClusterSummary> = clusters.iter().collect();
    clusters.sort_by_key(|cluster| &cluster.region);
    let cluster_rows = clusters.into_iter().map(|cluster| {
        let paint = match cluster.status {
            ClusterStatus::Ready => Paint::Good,
            ClusterStatus::Down => Paint::Bad,
            _ => Paint::Odd,
        };
        let (region, state) = (cluster.region.as_deref().unwrap_or("-"), output.paint(paint, cluster.status.label()));
        let counts = [cluster.records, cluster.records_down].map(|count| count.to_string());
        [[region.to_owned(), cluster.name.clone(), state].as_slice(), &counts, &[share(cluster.share)]].concat()
    });
    let external = overview.external_targets.iter();
    let external =
        external.map(|(name, percent)| ["-", name, "External", "-", "-", &share(*percent)].map(str::to_owned).into());
    let rows: Vec<Vec<String>> = cluster_rows.chain(external).collect();
    if !rows.is_empty() {
        lines.push(format!(
            "\n{}",
            output.table(&["REGION", "CLUSTER", "STATE", "RECORDS", "DOWN", "SHARE"], &rows).trim_end()
        ));
    }
    lines.join("\n") + "\n"
}
