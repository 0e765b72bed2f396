//! `mcdns explain KIND/NAME`: what mcdns makes of a Service, an Ingress or a route.

use std::path::Path;

use anyhow::{Result, ensure};
use http::Method;
use mcdns_admin::{
    Selector,
    objects::{ExplainedObject, Selection, parse_workload},
};
use mcdns_config::Settings;
use mcdns_model::{
    WorkloadKind, WorkloadRef,
    check::{Help, OneLine, with_help},
    command, help,
};

use super::{
    Outcome,
    admin_port::{AdminPort, SHORT_TIMEOUT},
    kube_clients, live,
    load::{self, Federation},
    server_choice::ServerChoice,
    single_thread_runtime,
};
use crate::{
    args,
    output::{Output, Paint, plural},
};

/// The most commands that are suggested for other namespaces.
const MAX_SUGGESTIONS: usize = 5;

/// Returns the object that the arguments name, with its namespace; `None` for a DNS name.
pub(super) fn selector(arguments: &args::Explain, settings: &Settings) -> Result<Option<Selector>> {
    let text = arguments.name.to_string();
    let mut selector = Selector::parse(&text);
    if selector.kind.is_none() && selector.namespace.is_none() {
        if arguments.namespace.is_none() {
            return Ok(None);
        }
        ensure!(
            !text.contains('.'),
            with_help("--namespace needs an object", format!("write KIND/NAME, such as service/{text}"))
        );
    }
    ensure!(
        !arguments.history && arguments.client.is_none() && arguments.record_type.is_none() && arguments.view.is_none(),
        with_help(
            "--history, --client, --type and --view need a DNS name",
            "leave them out to list the names of the object"
        )
    );
    if let (Some(written), Some(flag)) = (&selector.namespace, &arguments.namespace) {
        // With --namespace, the first of two parts is most likely a misspelt kind.
        if written != flag && selector.kind.is_none() {
            parse_workload(written, flag, &selector.name)?;
        }
        ensure!(written == flag, with_help(format!("{text} is not in namespace {flag}"), "leave out --namespace"));
    }
    let namespace = selector.namespace.take().or_else(|| arguments.namespace.clone());
    let namespace = namespace.or_else(|| kube_clients::context_namespace(&arguments.host, settings));
    let namespace = selector.namespace.insert(namespace.unwrap_or_else(|| "default".to_owned()));
    parse_workload(selector.kind.unwrap_or(WorkloadKind::Service).as_str(), namespace, &selector.name)?;
    Ok(Some(selector))
}

/// Explains an object without a server.
pub(super) fn compute(loaded: &Federation, workload: &WorkloadRef, selection: &Selection) -> Result<ExplainedObject> {
    let known = ExplainedObject::new(&loaded.engine, workload, loaded.diagnostics.iter());
    Ok(single_thread_runtime()?.block_on(known.look_up(workload, selection)))
}

pub(super) fn explain(
    arguments: &args::Explain,
    common: &args::Common,
    selector: &Selector,
    choice: ServerChoice<'_>,
) -> Result<Outcome> {
    let ServerChoice { admin, host, settings, output } = choice;
    let query = [
        ("kind", selector.kind.map(|kind| kind.as_str().to_owned())),
        ("namespace", selector.namespace.clone()),
        ("name", Some(selector.name.clone())),
    ];
    let ask = |port: &AdminPort| port.request(Method::GET, "object", &query, SHORT_TIMEOUT);
    let offline = |loaded: Federation, selection| compute(&loaded, &selector.object(&loaded.engine)?, &selection);
    let explained = match &arguments.directory {
        Some(path) => offline(load::load(path, settings, output)?, Selection::new(settings))?,
        None if admin.is_none() && live::is_requested(host) => {
            match AdminPort::query_replica(host, settings, output, ask)? {
                Some(explained) => explained,
                None => offline(live::load(host, settings, output)?, Selection::default())?,
            }
        }
        None => ask(&choice.with_flags(choice.local_first()?))?,
    };
    output.print(&match arguments.output.notation() {
        Some(notation) => notation.format(&explained)?,
        None => render(&explained, output),
    })?;
    let is_found = !explained.names.is_empty() || explained.clusters.iter().any(|one| one.exists == Some(true));
    if !is_found
        && let Some(advice) = namespace_advice(&explained, selector, &source_arguments(arguments, common, admin))
    {
        output.say(&advice);
    }
    Ok(Outcome::Fine)
}

/// Says where else to look for an object that was not found. `source` is appended to the suggested commands.
fn namespace_advice(explained: &ExplainedObject, selector: &Selector, source: &[String]) -> Option<String> {
    let kind = selector.kind.unwrap_or(WorkloadKind::Service).as_str();
    let name = &selector.name;
    let others = &explained.other_namespaces;
    if others.is_empty() {
        let namespace = selector.namespace.as_deref()?;
        let is_absent = explained.clusters.iter().all(|one| one.exists == Some(false));
        return is_absent.then(|| {
            let help = Help::from("name another namespace with -n NAMESPACE");
            format!("there is no {kind} {name} in namespace {namespace}{}", help.line())
        });
    }

    let object = format!("{}/{name}", kind.to_ascii_lowercase());
    let mut text = format!("{kind} {name} is known in {}", plural(others.len(), "other namespace"));
    for namespace in others.iter().take(MAX_SUGGESTIONS) {
        let command = command!("mcdns explain {} -n {}", object, namespace).with_arguments(source);
        let command = if args::program_name() == "kubectl-mcdns" { command.as_kubectl_plugin() } else { command };
        text += &help!("run {}", command).line();
    }
    if others.len() > MAX_SUGGESTIONS {
        text += &help!("the others are {}", others[MAX_SUGGESTIONS..].join(", ")).line();
    }
    Some(text)
}

/// The arguments that make another `explain` read the same federation.
fn source_arguments(arguments: &args::Explain, common: &args::Common, admin: Option<&str>) -> Vec<String> {
    let path = |path: Option<&Path>| path.map(|path| path.display().to_string());
    let host = &arguments.host;
    let values = [
        ("--admin", admin.map(str::to_owned)),
        ("--kubeconfig", path(host.kubeconfig.as_deref())),
        ("--context", host.context.clone()),
        ("--kubefed-namespace", host.kubefed_namespace.clone()),
        ("--settings", path(common.settings.as_deref())),
        ("--hosts", path(common.hosts.as_deref())),
    ];
    let flags = values.into_iter().filter_map(|(flag, value)| Some([flag.to_owned(), value?]));
    path(arguments.directory.as_deref()).into_iter().chain(flags.flatten()).collect()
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
        let view = one.view.as_ref().map_or_default(|view| format!(" (view {})", OneLine(view)));
        lines.push(format!("  {}{view}: {}", one.name, OneLine(&one.answer)));
        lines.extend(one.publishers.iter().map(|one| {
            let separator = if one.message.is_empty() { "" } else { "; " };
            let line = format!("{}: {}{separator}{}", one.publisher, one.state, one.message);
            format!("    publisher {}", OneLine(&line))
        }));
    }
    if !findings.is_empty() {
        lines.push(format!("\n{}", output.paint(Paint::Strong, "Findings")));
        lines.extend(findings.iter().map(|text| format!("  {}", OneLine(text))));
    }
    lines.join("\n") + "\n"
}
