//! `mcdns status`: the overview of the console, in a terminal.

use anyhow::Result;
use http::Method;
use mcdns_admin::overview::{ClusterStatus, ClusterSummary, Overview};
use mcdns_model::check::{OneLine, Severity};

use super::{
    Outcome,
    admin_port::{AdminPort, SHORT_TIMEOUT},
};
use crate::{
    args,
    output::{Output, Paint, plural},
    settings::Settings,
};

/// The width of a full bar, in characters.
const BAR_WIDTH: u8 = 20;

/// Prints the overview of one replica.
pub(super) fn status(
    arguments: &args::Status,
    view: Option<&str>,
    settings: &Settings,
    output: Output,
) -> Result<Outcome> {
    let port = AdminPort::preferred(arguments.admin.as_deref(), &arguments.host, settings)?;
    let overview: Overview =
        port.request(Method::GET, "overview", &[("view", view.map(str::to_owned))], SHORT_TIMEOUT)?;
    output.print(&match arguments.output {
        args::Output::Json => serde_json::to_string_pretty(&overview)? + "\n",
        args::Output::Text => render(&overview, &port.describe(), output),
    })?;
    if arguments.output == args::Output::Text
        && overview.attention.iter().any(|item| item.link.starts_with("/ui/findings?"))
    {
        output.say("`mcdns findings` lists the findings");
    }
    if arguments.output == args::Output::Text && overview.views.len() > 1 {
        let views: Vec<_> = overview.views.iter().map(|view| view.name.as_str()).collect();
        output.say(&format!("records and shares differ by view; --view selects one of {}", OneLine(&views.join(", "))));
    }
    let has_errors = overview.attention.iter().any(|item| item.severity == Severity::Error);
    Ok(if has_errors { Outcome::Findings } else { Outcome::Fine })
}

fn render(overview: &Overview, server: &str, output: Output) -> String {
    let Overview { ready, leader, zones, names, healthy_names, clusters, .. } = overview;
    let view = overview.view.as_ref().map(|view| format!(" in view {}", OneLine(view))).unwrap_or_default();
    let mut lines = vec![format!(
        "{server} is {}{}: {}, {} of {} ready, {healthy_names} of {} healthy{view}\n",
        if *ready { "ready" } else { "not ready" },
        if *leader { " and the leader" } else { "" },
        plural(*zones, "zone"),
        clusters.iter().filter(|cluster| cluster.health == "Ready").count(),
        plural(clusters.len(), "cluster"),
        plural(*names, "name"),
    )];
    lines.push(output.paint(
        Paint::Strong,
        if overview.attention.is_empty() { "Nothing needs attention" } else { "Needs attention" },
    ));
    lines.extend(overview.attention.iter().map(|item| {
        let paint = match item.severity {
            Severity::Error => Paint::Bad,
            Severity::Warning => Paint::Odd,
            Severity::Info => Paint::Faint,
        };
        format!("  {} {}", output.paint(paint, &format!("{:8}", format!("{}:", item.severity))), OneLine(&item.message))
    }));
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
