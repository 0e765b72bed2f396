//! `mcdns history`: prints a running server's timeline, which has an entry for each failover, lost member, drain,
//! cordon or hold.

use anyhow::Result;
use http::Method;
use mcdns_admin::internal::{TimelineItem, TimelinePage};
use mcdns_model::check::OneLine;

use super::{
    Outcome,
    admin_port::{PAGE_SIZE, SHORT_TIMEOUT},
    server_choice::ServerChoice,
};
use crate::{args, output::Output, settings::Settings};

/// Prints the entries of one replica that match the filters, and how far back its timeline reaches.
pub(super) fn history(arguments: &args::History, settings: &Settings, output: Output) -> Result<Outcome> {
    let port = ServerChoice::of(&arguments.server, settings, output).cluster_first()?;
    let query = [
        ("name", arguments.name.clone()),
        ("namespace", arguments.namespace.clone()),
        ("cluster", arguments.cluster.clone()),
        ("since", arguments.since.clone()),
        ("until", arguments.until.clone()),
        ("entry", arguments.entry.map(|id| id.to_string())),
        // The largest page can hold the whole timeline.
        ("limit", Some(PAGE_SIZE.to_string())),
    ];
    let mut timeline: TimelinePage = port.request(Method::GET, "timeline", &query, SHORT_TIMEOUT)?;
    timeline.items.reverse();
    if arguments.output == args::Output::Json {
        output.print(&(serde_json::to_string_pretty(&timeline)? + "\n"))?;
        return Ok(Outcome::Fine);
    }
    if timeline.items.is_empty() {
        output.say("no entry matches");
    } else {
        let rows: Vec<_> = timeline.items.iter().map(row).collect();
        output.print(&output.table(&["ID", "TIME", "WHAT", "CAUSE", "BY", "OUTAGE"], &rows))?;
    }
    if let Some(item) = arguments.entry.and(timeline.items.first()) {
        let lines: Vec<String> = item.workloads.iter().map(|workload| format!("{}\n", OneLine(workload))).collect();
        output.print(&lines.concat())?;
        if item.workloads.is_empty() && item.workload_count > 0 {
            output.say("the names of its workloads were dropped to make room for newer entries");
        }
    }
    output.say(&timeline.extent());
    Ok(Outcome::Fine)
}

fn row(item: &TimelineItem) -> Vec<String> {
    let or_dash = |text: &Option<String>| text.clone().unwrap_or_else(|| "-".to_owned());
    vec![
        item.id.to_string(),
        item.at.to_utc(),
        item.summary.clone(),
        or_dash(&item.cause),
        or_dash(&item.actor),
        or_dash(&item.outage()),
    ]
}
