//! `mcdns run`: starts a server with the sources and publishers of the settings, and prints what it serves.

use std::{collections::BTreeSet, net::SocketAddr};

use anyhow::Result;
use mcdns_daemon::{Builder, initial_findings};
use mcdns_model::{
    RecordId,
    collections::{CollectBTree as _, StableSort as _},
};
use mcdns_publish::{Destination, delegation::delegated_by};
use mcdns_runtime::{DnsServer, State, plural};

use super::{Outcome, PROGRAM, report_ignored};
use crate::{
    output::{Output, Paint},
    settings::Settings,
};

/// Runs until a signal ends it. `hints` gets the DNS and admin addresses and returns further lines for the summary.
pub(super) fn run(
    settings: &Settings,
    output: Output,
    probe_redirects: &[(SocketAddr, SocketAddr)],
    hints: impl FnOnce(Option<SocketAddr>, Option<SocketAddr>) -> Vec<String>,
) -> Result<Outcome> {
    tokio::runtime::Runtime::new()?.block_on(async {
        let mut builder = Builder::new(settings, PROGRAM)?;
        let progress = output.progress("reading the sources");
        let (leadership, ignored) = builder.add_sources(settings).await?;
        // Only the demo redirects probes. Its directory does not outlast a restart either.
        builder.components.setup.loses_pins &= probe_redirects.is_empty();
        builder.add_prober(settings, probe_redirects)?;
        let destinations = builder.add_publishers(settings, leadership);
        let to: Vec<String> = destinations.iter().map(|one| describe(one, settings)).collect();
        builder.add_logs(output.is_log());
        progress.set_message("computing names");
        let store = builder.runtime.store().clone();
        let (runtime, admin) = Box::pin(builder.start(settings)).await?;
        progress.finish_and_clear();
        let announce = |state: &State, server: &DnsServer| {
            if !output.is_log() {
                output.findings(&initial_findings(state, settings));
            }
            report_ignored(output, &ignored);
            let mut zones: Vec<String> = store.load().zones().map(|zone| zone.apex().to_string()).collect();
            zones.stable_sort();
            let zones = if zones.is_empty() { "no zone yet".to_owned() } else { zones.join(", ") };
            let mut facts = vec![("serving", format!("{zones}: {}", plural(count_workloads(state), "workload")))];
            facts.extend(server.describe_listeners(settings).into_iter().map(|listener| ("on", listener)));
            if !to.is_empty() {
                facts.push(("to", to.join(", ")));
            }
            let scheme = if settings.admin_access.tls().is_some() { "https" } else { "http" };
            facts.extend(admin.map(|admin| ("console", format!("{scheme}://{admin}/"))));
            facts.extend(admin.map(|admin| ("admin", format!("http://{admin}/readyz"))));
            let hints = hints(server.server().addresses().first().copied(), admin);
            print_summary(&facts, state, server, hints, output);
        };
        Box::pin(runtime.run(announce)).await;
        Ok(Outcome::Fine)
    })
}

/// Counts the workloads that have a name, as `mcdns status` does.
fn count_workloads(state: &State) -> usize {
    let inspector = state.engine().inspect();
    let named = inspector.record_ids().filter(|key| inspector.health_of(key).is_some());
    named.map(RecordId::without_host).collect_btree::<BTreeSet<_>>().len()
}

fn describe(destination: &Destination, settings: &Settings) -> String {
    let mut zones: Vec<String> = destination.zones.iter().map(ToString::to_string).collect();
    zones.extend(delegated_by(&*destination.publisher).iter().map(|zone| format!("delegation of {zone}")));
    if settings.is_dry_run(destination.publisher.name()) {
        zones.push("dry run".to_owned());
    }
    format!("{} ({})", destination.publisher.name(), zones.join(", "))
}

/// Prints what is served and how to query it.
fn print_summary(facts: &[(&str, String)], state: &State, server: &DnsServer, hints: Vec<String>, output: Output) {
    if output.is_log() {
        // Both streams of a pod end in one log, in which every line has to be JSON.
        let facts: Vec<String> = facts.iter().map(|(label, fact)| format!("{label} {fact}")).collect();
        output.say(&facts.join(" "));
        return;
    }
    let mut lines: Vec<String> = facts.iter().map(|(label, fact)| format!("{label:>7} {fact}")).collect();
    lines[0] = lines[0].replacen("serving", &output.paint(Paint::Strong, "serving"), 1);
    if let Some(address) = server.server().addresses().first() {
        let local = state.engine().served().find(|one| one.view().is_none_or(|view| view.has_client(address.ip())));
        let examples = local.map_or_default(|engine| engine.example_names());
        if !examples.is_empty() {
            lines.push("try:".to_owned());
        }
        for (level, name) in examples {
            lines.push(format!("  dig @{} -p {} {name}  # {level}", address.ip(), address.port()));
        }
    }
    lines.extend(hints);
    lines.push(String::new());
    // The summary is the command's output and not a log line, so it goes to standard output.
    if output.print(&lines.join("\n")).is_err() {
        tracing::warn!("standard output is closed");
    }
}
