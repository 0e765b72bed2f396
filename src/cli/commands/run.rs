//! `mcdns run`: connects the sources and publishers of the settings to the runtime.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    path::Path,
    sync::Arc,
};

use anyhow::{Result, ensure};
use mcdns_admin::{probe_metrics::collect_probes, webhook_metrics::collect_webhook};
use mcdns_engine::DeletionGuard;
use mcdns_model::{
    RecordId, ResourceKind,
    check::with_help,
    collections::{CollectBTree as _, StableSort as _},
};
use mcdns_probe::Prober;
use mcdns_publish::{Destination, Leadership, delegation::delegated_by};
use mcdns_runtime::{ChangeLog, DnsServer, Overlay, ProblemLog, Publishers, SourceEvent, State, check_leases, plural};
use mcdns_sources::{
    RecoveredObjects,
    inputs::{
        ClientSource, DirectorySource, HostsSource, NacosSource, ResolverSource, SkyDnsSource, StaticRecords,
        WebhookSource, WebhookStorage, hosts_file,
    },
};

use super::{
    Outcome,
    daemon::{Builder, initial_findings},
    host, kube_clients,
    publisher_keys::PublisherKeys,
    publishers::{destinations_with, guard_options, publisher_views},
    report_ignored,
};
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
        let mut builder = Builder::new(settings)?;
        let progress = output.progress("reading the sources");
        let (leadership, ignored) = add_sources(&mut builder, settings).await?;
        // Only the demo redirects probes. Its directory does not outlast a restart either.
        builder.components.setup.loses_pins &= probe_redirects.is_empty();
        add_prober(&mut builder, settings, probe_redirects)?;
        let keys = PublisherKeys::new(settings);
        // The findings are empty, because the settings have been validated.
        let (destinations, _) = destinations_with(settings, &keys);
        builder.components.sources.push(Box::new(keys));
        let to: Vec<String> = destinations.iter().map(|one| describe(one, settings)).collect();
        builder.admin.destinations.clone_from(&destinations);
        builder.admin.publisher_views = publisher_views(settings);
        if let Some(manager) = settings.publish.value.manager.clone() {
            let setup = &mut builder.components.setup;
            // If the site was linked before, another site may be publishing, so look for its lease at the providers. A
            // site without a name cannot have been linked.
            if builder.host.is_some() && !setup.site.name.is_empty() && !setup.site.join {
                tokio::spawn(check_leases(builder.runtime.clone(), destinations.clone(), manager.clone(), setup));
            }
            let dry_runs = settings.publish.value.to.iter().filter(|one| one.is_dry_run);
            let publishers = Publishers::new(builder.runtime.clone(), destinations, manager, leadership)
                .with_guard(guard_options(settings))
                .with_dry_runs(dry_runs.map(|one| one.name.clone()).collect_btree());
            builder.components.subscribers.push(Box::new(publishers.with_views(publisher_views(settings))));
        }
        add_logs(&mut builder, output);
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

/// Opens all sources. Returns the leadership if there is an election, and the ignored objects by kind.
async fn add_sources(
    builder: &mut Builder,
    settings: &Settings,
) -> Result<(Option<Arc<dyn Leadership>>, BTreeMap<String, u64>)> {
    let directory = settings.directory.value.as_deref();
    let kubernetes = uses_kubernetes(settings, has_host(builder))?;

    // Each source gets only its own objects from the state directory, because it would report any other as deleted.
    let state = builder.components.setup.state.as_ref();
    let recovered = state.iter().flat_map(|(_, recovered)| recovered.objects.iter().cloned());
    let recovered = recovered.filter(|(key, _)| !(settings.webhook.is_on() && WebhookSource::is_source_of(key)));
    let (addresses, objects): (RecoveredObjects, RecoveredObjects) =
        recovered.partition(|(key, _)| key.kind == ResourceKind::HostAddresses);
    let (from_nacos, objects): (RecoveredObjects, RecoveredObjects) =
        objects.into_iter().partition(|(key, _)| NacosSource::is_source_of(key));
    let (from_files, from_host): (RecoveredObjects, RecoveredObjects) =
        objects.into_iter().partition(|(_, object)| directory.is_some() && (!kubernetes || object.origin.is_some()));

    let records = StaticRecords::launch(settings, state);
    records.0.ensure_signable()?;
    add_options(builder, records, settings);
    let components = &mut builder.components;
    components.add_source(ClientSource::launch(settings));
    if let Some(keys) = SkyDnsSource::launch(&settings.skydns)? {
        builder.admin.releases = Some(keys.0.releases());
        components.add_source(keys);
    }
    if let Some(nacos) = NacosSource::launch(settings, from_nacos) {
        components.add_source(nacos);
    }
    let mut hosts = hosts_file(settings, directory);
    let mut ignored = BTreeMap::new();
    if let Some(path) = directory {
        components.setup.expects_objects = !kubernetes;
        components.setup.loses_pins = !kubernetes && settings.state_dir.value.is_none();
        components.setup.overlay = kubernetes.then(|| Overlay::between(DirectorySource::ID, &from_files, &from_host));
        let (source, first) = DirectorySource::launch(path, settings, from_files)?;
        // If the directory is unreadable, keep using the hosts file that it had before the restart.
        let file = path.join("hosts");
        let mut origins = addresses.iter().filter_map(|(_, object)| object.origin.as_ref());
        if first.status.as_ref().is_some_and(|status| status.lost)
            && origins.any(|origin| *origin.file == *file.to_string_lossy())
        {
            hosts.get_or_insert(file);
        }
        ignored.clone_from(&source.ignored);
        components.add_source((source, first));
    }
    add_resolver(builder, hosts.as_deref(), addresses)?;
    let (leadership, storage) =
        if kubernetes { Some(host::add(builder, settings, from_host).await?) } else { None }.unzip();
    if settings.webhook.is_on() {
        let webhook =
            WebhookSource::bind(settings, builder.runtime.clone(), storage.unwrap_or(WebhookStorage::Local)).await?;
        let report = webhook.report.clone();
        builder
            .admin
            .metrics
            .add(move |families| collect_webhook(&report.counts(), report.findings().borrow().len(), families));
        builder.components.sources.push(Box::new(webhook));
    }
    Ok((leadership, ignored))
}

/// Gives the engine its options, which include the static records.
pub(super) fn add_options(builder: &mut Builder, records: (StaticRecords, SourceEvent), settings: &Settings) {
    let components = &mut builder.components;
    components.setup.engine = settings.engine_setup(records.0.options());
    components.setup.has_federation = true;
    components.setup.deletion_guard = deletion_guard(settings);
    components.add_source(records);
}

/// Adds the source of the addresses of load balancers that have host names: a hosts file, or else the resolvers.
///
/// A directory's file `hosts` is used without `--hosts`, because forgetting the flag would change the answers, possibly
/// to someone else's addresses.
pub(super) fn add_resolver(builder: &mut Builder, hosts: Option<&Path>, recovered: RecoveredObjects) -> Result<()> {
    if let Some(file) = hosts {
        builder.components.add_source(HostsSource::launch(file, recovered)?);
        return Ok(());
    }
    let (resolver, host_names) = ResolverSource::launch(recovered);
    let first = resolver.first_event();
    builder.components.add_source((resolver, first));
    builder.components.subscribers.push(Box::new(host_names));
    Ok(())
}

/// Logs changed answers and problems.
pub(super) fn add_logs(builder: &mut Builder, output: Output) {
    builder.components.subscribers.push(Box::new(ChangeLog::new(|_| {})));
    builder.components.subscribers.push(Box::new(ProblemLog::new(builder.runtime.clone(), output.is_log())));
}

pub(super) fn deletion_guard(settings: &Settings) -> DeletionGuard {
    let guard = &settings.deletion_guard;
    DeletionGuard {
        min_objects: guard.min_objects.value,
        percent: guard.percent.value,
        settle: guard.settle.value,
        window: guard.window.value,
    }
}

/// Whether Kubernetes is among the sources. Fails if there is no source at all.
pub(super) fn uses_kubernetes(settings: &Settings, has_host: bool) -> Result<bool> {
    let has_directory = settings.directory.value.is_some();
    let has_skydns = !settings.skydns.endpoints.value.is_empty();
    let is_standalone = has_skydns || settings.webhook.is_on() && !has_host;
    let by_default = !has_directory && (!is_standalone || settings.kubernetes.is_mentioned);
    let kubernetes = settings.kubernetes.enabled.value.unwrap_or(by_default);
    ensure!(
        kubernetes || has_directory || has_skydns || settings.webhook.is_on() || !settings.zones.is_empty(),
        with_help(
            "sources.kubernetes.enabled is false and there is no other source",
            "set sources.directory, sources.skydns, webhook.zones or serve.zones"
        )
    );
    Ok(kubernetes)
}

/// Adds the health checker, which every server runs, whatever its sources are.
pub(super) fn add_prober(
    builder: &mut Builder,
    settings: &Settings,
    redirects: &[(SocketAddr, SocketAddr)],
) -> Result<()> {
    let (prober, results) = Prober::open(settings, redirects)?;
    builder.components.setup.renews_state = true;
    builder.components.subscribers.push(Box::new(prober));
    builder.components.sources.push(Box::new(results.clone()));
    builder.admin.metrics.add(move |families| collect_probes(&results.statistics(), families));
    Ok(())
}

/// Whether the environment points to a host cluster, or the state directory has a federation.
fn has_host(builder: &Builder) -> bool {
    let state = builder.components.setup.state.as_ref();
    kube_clients::has_default_host() || state.is_some_and(|(_, recovered)| recovered.has_federation())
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
        let examples = local.map(|engine| engine.example_names()).unwrap_or_default();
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
