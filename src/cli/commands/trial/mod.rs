//! `mcdns try`: serves the names of the user's own clusters.
//!
//! It only reads. The server has no controller, no publisher and no state directory, and it takes the zone and the
//! policies from a temporary federation directory.

mod cluster_names;
mod clusters;
mod files;
mod summary;
mod zones;

use std::time::Duration;

use anyhow::{Result, ensure};
use mcdns_daemon::Builder;
use mcdns_dns::OwnerName;
use mcdns_model::collections::CollectBTree as _;
use mcdns_runtime::SourceEvent;
use mcdns_sources::{
    ContextSource, Contexts,
    inputs::{ClientSource, StaticRecords},
    kubernetes::Handle,
};

use self::{clusters::Clusters, files::Files};
use super::{Outcome, PROGRAM, kube_clients};
use crate::{
    args::Try,
    output::{Output, plural, quote},
    settings::{Flags, Settings},
};

/// The name of the Domain, which is a label of each Service's name.
const DOMAIN: &str = "galactic";
/// How often the number of objects that have been read is shown.
const PROGRESS_PERIOD: Duration = Duration::from_secs(2);

/// Serves until a signal arrives. Without a zone, lists the possible ones instead.
pub(super) fn run(arguments: &Try, flags: &Flags, output: Output) -> Result<Outcome> {
    let contexts = contexts(arguments)?;
    let files = Files::create(arguments.zone.as_ref(), &arguments.policy)?;
    let mut settings = Settings::resolve(Some(&files.settings()), [], flags)?;
    // A trial connects to nothing that it was not asked to.
    settings.probes.default_check.value = false;
    let runtime = tokio::runtime::Runtime::new()?;
    let outcome = runtime.block_on(async {
        let mut source = ContextSource::launch(contexts.clone(), &settings);
        let first = read_clusters(&mut source, output).await;
        let clusters = Clusters::new(contexts, source.handle());
        clusters.print(output);
        ensure!(clusters.first_readable().is_some(), "no cluster can be read");
        match &arguments.zone {
            Some(zone) => Box::pin(serve((source, first), &clusters, zone, &files, &settings, output)).await,
            None => zones::print(first, &clusters.contexts, &settings, output),
        }
    });
    // A credential plug-in that waits for the user must not delay the exit.
    runtime.shutdown_background();
    outcome
}

/// Checks that the contexts exist, and names their clusters.
fn contexts(arguments: &Try) -> Result<Contexts> {
    let kubeconfig = kube_clients::kubeconfig(arguments.kubeconfig.as_deref(), "")?;
    let mut names = Vec::new();
    for name in &arguments.context {
        let name = kube_clients::context(&kubeconfig, Some(name), "--context")?;
        if !names.contains(&name) {
            names.push(name);
        }
    }
    if names.is_empty() {
        names.push(kube_clients::context(&kubeconfig, None, "--context")?);
    }
    Ok(Contexts {
        kubeconfig: arguments.kubeconfig.clone(),
        members: cluster_names::assign(&names),
        namespaces: arguments.namespace.iter().cloned().collect_btree(),
    })
}

/// Waits for the first lists of all clusters, and shows how many objects have arrived.
async fn read_clusters(source: &mut ContextSource, output: Output) -> SourceEvent {
    let progress = output.progress("reading the clusters");
    let handle = source.handle().clone();
    let mut first = std::pin::pin!(source.first_objects());
    loop {
        if let Ok(event) = tokio::time::timeout(PROGRESS_PERIOD, &mut first).await {
            progress.finish_and_clear();
            return event;
        }
        let message = describe_progress(&handle);
        if progress.is_hidden() {
            output.say(&message);
        } else if !mcdns_kube_client::may_be_prompting() {
            progress.set_message(message);
        }
    }
}

fn describe_progress(handle: &Handle) -> String {
    let report = handle.reports().borrow().clone();
    let counts = report.members.iter().map(|(name, cluster)| {
        let objects: u64 = cluster.kinds.iter().map(|kind| kind.objects).sum();
        format!("{name} {}", plural(usize::try_from(objects).unwrap_or(usize::MAX), "object"))
    });
    format!("reading the clusters: {}", counts.collect::<Vec<_>>().join(", "))
}

async fn serve(
    (source, first): (ContextSource, SourceEvent),
    clusters: &Clusters,
    zone: &OwnerName,
    files: &Files,
    settings: &Settings,
    output: Output,
) -> Result<Outcome> {
    let mut builder = Builder::new(settings, PROGRAM)?;
    builder.add_options(StaticRecords::launch(settings, None), settings);
    builder.admin.selection.members.kubernetes = Some(source.handle().clone());
    builder.admin.selection.needs_no_label = true;
    builder.components.add_source(ClientSource::launch(settings));
    builder.components.add_source(files.follow(settings)?);
    builder.components.add_source((source, first));
    builder.add_resolver(settings.hosts.value.as_deref(), Vec::new())?;
    builder.add_prober(settings, &[])?;
    builder.add_logs(output.is_log());
    let (runtime, admin) = Box::pin(builder.start(settings)).await?;
    let announce =
        |state: &_, server: &_| summary::Started { state, server, admin, zone, clusters }.print(settings, output);
    Box::pin(runtime.run(announce)).await;
    Ok(Outcome::Fine)
}

/// The flags that select these contexts, for a shell.
fn context_flags(contexts: &Contexts) -> String {
    let mut flags = Vec::new();
    flags.extend(contexts.kubeconfig.as_ref().map(|file| format!("--kubeconfig {}", quote(&file.to_string_lossy()))));
    flags.extend(contexts.members.iter().map(|(_, context)| format!("--context {}", quote(context))));
    flags.extend(contexts.namespaces.iter().map(|namespace| format!("--namespace {namespace}")));
    flags.join(" ")
}
