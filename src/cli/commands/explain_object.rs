//! `mcdns explain KIND/NAME`: what mcdns makes of a Service, an Ingress or a route.

use anyhow::{Result, ensure};
use http::Method;
use mcdns_admin::objects::{ExplainedObject, Selection, parse_kind, parse_workload};
use mcdns_config::Settings;
use mcdns_model::{WorkloadRef, check::OneLine};

use super::{
    Outcome,
    admin_port::{AdminPort, SHORT_TIMEOUT},
    kube_clients, live,
    load::{self, Federation},
    server_choice::ServerChoice,
    single_thread_runtime,
};
use crate::{
    args::{self, command_line::ExplainArguments},
    output::{Output, Paint},
};

/// Returns the object that the arguments name; `None` for a DNS name.
pub(super) fn workload(arguments: &ExplainArguments, settings: &Settings) -> Result<Option<WorkloadRef>> {
    let command = &arguments.command;
    let text = arguments.command.name.to_string();
    let (kind, name) = text.split_once('/').unwrap_or_default();
    if parse_kind(kind).is_none() && arguments.namespace.is_none() {
        return Ok(None);
    }
    ensure!(!kind.is_empty(), "--namespace needs an object\n  help: write KIND/NAME, such as service/{text}");
    ensure!(
        !command.history && command.client.is_none() && command.record_type.is_none() && arguments.view.is_none(),
        "--history, --client, --type and --view need a DNS name\n  help: leave them out to list the names of the object"
    );
    let namespace = arguments.namespace.clone().or_else(|| kube_clients::context_namespace(&command.host, settings));
    Ok(Some(parse_workload(kind, namespace.as_deref().unwrap_or("default"), name)?))
}

/// Explains an object without a server.
pub(super) fn compute(loaded: &Federation, workload: &WorkloadRef, selection: &Selection) -> Result<ExplainedObject> {
    let known = ExplainedObject::new(&loaded.engine, workload, loaded.diagnostics.iter());
    Ok(single_thread_runtime()?.block_on(known.look_up(workload, selection)))
}

pub(super) fn explain(arguments: &args::Explain, workload: &WorkloadRef, choice: ServerChoice<'_>) -> Result<Outcome> {
    let ServerChoice { admin, host, settings, output } = choice;
    let query =
        [("kind", workload.kind.as_str()), ("namespace", &workload.name.namespace), ("name", &workload.name.name)];
    let ask = |port: &AdminPort| {
        port.request(Method::GET, "object", &query.map(|(key, value)| (key, Some(value.to_owned()))), SHORT_TIMEOUT)
    };
    let explained = match &arguments.directory {
        Some(path) => compute(&load::load(path, settings, output)?, workload, &Selection::new(settings))?,
        None if admin.is_none() && live::is_requested(host) => {
            match AdminPort::query_replica(host, settings, output, ask)? {
                Some(explained) => explained,
                None => compute(&live::load(host, settings, output)?, workload, &Selection::default())?,
            }
        }
        None => {
            let port = choice.local_first()?;
            let mut explained: ExplainedObject = ask(&port)?;
            let flags = choice.flags(Some(&port));
            explained.findings.iter_mut().for_each(|text| *text = flags.complete(text));
            explained
        }
    };
    output.print(&match arguments.output {
        args::Output::Json => serde_json::to_string_pretty(&explained)? + "\n",
        args::Output::Text => render(&explained, output),
    })?;
    Ok(Outcome::Fine)
}

fn render(ExplainedObject { object, clusters, names, findings, .. }: &ExplainedObject, output: Output) -> String {
    let yes_or_no = |value: Option<bool>| value.map_or("unknown", |value| if value { "yes" } else { "no" }).to_owned();
    let rows = clusters
        .iter()
        .map(|one| vec![one.cluster.clone(), yes_or_no(one.exists), yes_or_no(Some(one.selected)), one.reason.clone()]);
    let selected = clusters.iter().filter(|one| one.selected).count();
    let mut lines = vec![
        output.paint(Paint::Strong, &format!("{object} is selected in {selected} of {} clusters", clusters.len())),
        String::new(),
        output.table(&["CLUSTER", "EXISTS", "SELECTED", "WHY"], &rows.collect::<Vec<_>>()),
        output.paint(Paint::Strong, if names.is_empty() { "It has no names" } else { "Names" }),
    ];
    for one in names {
        let view = one.view.as_ref().map(|view| format!(" (view {})", OneLine(view))).unwrap_or_default();
        lines.push(format!("  {}{view}: {}", one.name, OneLine(&one.answer)));
        lines.extend(one.publishers.iter().map(|one| {
            format!(
                "    publisher {}",
                OneLine(format!("{}: {}; {}", one.publisher, one.state, one.message).trim_end_matches("; "))
            )
        }));
    }
    if !findings.is_empty() {
        lines.push(format!("\n{}", output.paint(Paint::Strong, "Findings")));
        lines.extend(findings.iter().map(|text| format!("  {}", OneLine(text))));
    }
    lines.join("\n") + "\n"
}
