//! `mcdns explain`: why a name has the answer it has, and what changed when.

use std::net::SocketAddr;

use anyhow::{Context, Result};
use mcdns_admin::explain::{Changed, Explained, RrsetText, explained};
use mcdns_core::{
    check::OneLine,
    dns::{OwnerName, RecordType},
    model::Timestamp,
    records::{ClusterExplanation, RecordExplanation},
};
use serde::de::DeserializeOwned;

use super::{Outcome, admin_port, live, load};
use crate::{
    args,
    output::{Output, Paint},
    settings::Settings,
};

/// Prints why.
pub(super) fn explain(arguments: &args::Explain, settings: &Settings, output: Output) -> Result<Outcome> {
    if arguments.history {
        return history(arguments, settings.admin.value, output);
    }
    let explained = match &arguments.directory {
        Some(path) => {
            let loaded = load::load(path, settings, output)?;
            explained(
                &arguments.name,
                arguments.record_type,
                loaded.engine.snapshot(),
                false,
                loaded.engine.explain(&arguments.name),
                &loaded.diagnostics,
            )
        }
        None if arguments.admin.is_none() && live::is_meant(&arguments.host) => {
            let (loaded, explanation) = live::explain(&arguments.host, &arguments.name, settings, output)?;
            explained(
                &arguments.name,
                arguments.record_type,
                loaded.engine.snapshot(),
                true,
                explanation,
                &loaded.diagnostics,
            )
        }
        None => ask(settings.admin.value, "explain", &arguments.name, arguments.record_type)?,
    };
    match arguments.output {
        args::Output::Json => output.print(&(serde_json::to_string_pretty(&explained)? + "\n"))?,
        args::Output::Text => output.print(&render(&explained, output))?,
    }
    Ok(Outcome::Fine)
}

fn render(explained: &Explained, output: Output) -> String {
    let explanation = &explained.explanation;
    let heading = |text: &str| vec![String::new(), output.paint(Paint::Strong, text)];
    let mut lines = vec![output.paint(Paint::Strong, &explanation.verdict)];
    lines.extend(explanation.zone.as_ref().map(|zone| format!("zone {zone}")));
    lines.extend(heading("Answer"));
    for answered in &explained.answers {
        lines.push(format!("  {} {}", answered.asked, answered.rcode));
        lines.extend(answered.records.iter().map(|record| format!("    {record}")));
    }
    if let Some(record) = &explanation.record {
        let origin = record.origin.as_ref().map(|origin| format!(" ({})", OneLine(origin))).unwrap_or_default();
        lines.extend(heading(&record.record));
        if let Some(line) = lines.last_mut() {
            line.push_str(&origin);
        }
        lines.push(format!("  this name: {}, {}", OneLine(&record.role), OneLine(&record.holds)));
        lines.extend(record.conditions.iter().map(|condition| format!("  {}", OneLine(condition))));
        lines.extend(heading("Clusters"));
        let table = clusters_table(record, output);
        lines.extend(table.lines().map(str::to_owned));
    }
    for (title, texts) in [("Conflicting objects", &explanation.losers), ("Hints", &explanation.hints)] {
        if !texts.is_empty() {
            lines.extend(heading(title));
            lines.extend(texts.iter().map(|text| format!("  {}", OneLine(text))));
        }
    }
    lines.join("\n") + "\n"
}

fn clusters_table(record: &RecordExplanation, output: Output) -> String {
    let row = |one: &ClusterExplanation| {
        let used = if one.used { output.paint(Paint::Good, "used") } else { output.paint(Paint::Faint, "-") };
        let targets = if one.targets.is_empty() { "-".to_owned() } else { one.targets.join(" ") };
        vec![one.cluster.clone(), one.locality.clone(), used, targets, one.reason.clone()]
    };
    let rows: Vec<Vec<String>> = record.clusters.iter().map(row).collect();
    output.table(&["CLUSTER", "LOCALITY", "USED", "TARGETS", "WHY"], &rows)
}

fn history(arguments: &args::Explain, admin: SocketAddr, output: Output) -> Result<Outcome> {
    let mut changes: Vec<Changed> = ask(admin, "history", &arguments.name, None)?;
    if let Some(wanted) = arguments.record_type {
        let only = |rrsets: &mut Vec<RrsetText>| rrsets.retain(|(record_type, ..)| *record_type == wanted);
        for change in &mut changes {
            only(&mut change.before);
            only(&mut change.after);
        }
        changes.retain(|change| change.before != change.after);
    }
    if arguments.output == args::Output::Json {
        output.print(&(serde_json::to_string_pretty(&changes)? + "\n"))?;
        return Ok(Outcome::Fine);
    }
    if changes.is_empty() {
        output.say(&format!("no changes recorded for {}", arguments.name));
    }
    let rows: Vec<Vec<String>> = changes
        .iter()
        .map(|change| vec![date(change.at), held(&change.before), held(&change.after), change.reason.clone()])
        .collect();
    output.print(&output.table(&["WHEN", "BEFORE", "AFTER", "BECAUSE"], &rows))?;
    Ok(Outcome::Fine)
}

/// `A 192.0.2.1 192.0.2.2, AAAA 2001:db8::1`, or `-` for a name that did not exist.
fn held(rrsets: &[RrsetText]) -> String {
    let texts: Vec<_> =
        rrsets.iter().map(|(record_type, _, data)| format!("{record_type} {}", data.join(" "))).collect();
    let text = texts.join(", ");
    if text.is_empty() { "-".to_owned() } else { text }
}

/// RFC 3339 in UTC, to the second.
fn date(at: Timestamp) -> String {
    jiff::Timestamp::from_millisecond(at.0)
        .map_or_else(|_| at.0.to_string(), |at| at.strftime("%Y-%m-%dT%H:%M:%SZ").to_string())
}

/// Asks the running program at its admin port.
fn ask<T: DeserializeOwned>(
    admin: SocketAddr,
    path: &str,
    name: &OwnerName,
    record_type: Option<RecordType>,
) -> Result<T> {
    let help = "is `mcdns run` running? Specify its admin address with --admin ADDR:PORT, or a federation directory";
    let record_type = record_type.map(|one| format!("&type={one}")).unwrap_or_default();
    let name: String = name.to_string().bytes().map(admin_port::escape).collect();
    let body = admin_port::ask(admin, "GET", &format!("/{path}?name={name}{record_type}"), help)?;
    serde_json::from_str(&body).context("unexpected response from the admin port; check that the mcdns versions match")
}
