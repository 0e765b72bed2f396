//! Reads a live host cluster once, for `records`, `explain` and `clusters` when they get no directory.
//!
//! The operator's kubeconfig reaches the host, but may not reach the members. Their objects are therefore reconstructed
//! from the record statuses that the leader writes. A cluster without a target in a status appears to have no such
//! object. Discovered names come from the site *report*, a SiteReport in which the leader stores what it has read in
//! the members, or from their DNSEndpoints if the host has no report.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr, ToSocketAddrs},
    path::Path,
    sync::Arc,
    time::Duration,
};

use anyhow::{Context, Result, bail};
use http::Request;
use kube::Client;
use mcdns_control::{holds, join::Failure};
use mcdns_crds::KubeFedCluster;
use mcdns_dns::OwnerName;
use mcdns_engine::{Engine, Explanation, Facts, Options, ServedView, Setup, SharedHolds, WrittenConditions};
use mcdns_model::{
    ClusterName, Endpoint, EndpointsFact, HostAddressesFact, LoadBalancerItem, NamespacedName, Object, ObjectKey,
    Observation, RecordId, RecordKind, Resource, ResourceKind, Scope,
    check::{Finding, FindingCode, Help, OneLine, Reason, Severity, with_help},
    collections::{CollectBTree as _, SortedMap, StableSort as _},
    command,
    discovery::DiscoveryOptions,
    help,
    report::SiteReport,
    traffic::Drain,
};
use mcdns_runtime::{load_sites, now};
use mcdns_sites::{SiteEvent, Sites};
use mcdns_sources::{
    add_inventories, member_objects,
    objects::{self, ResourceType},
    resolver::Resolver,
};
use serde_json::Value;

use super::{
    engine_options, kube_clients,
    load::{self, Federation},
    single_thread_runtime,
};
use crate::{
    args::{self, Host},
    output::Output,
    settings::Settings,
};

/// Objects per page.
const PAGE_SIZE: usize = 500;
/// How long a cordon may be delayed to compute its effect.
const CORDON_TIMEOUT: Duration = Duration::from_secs(5);
const UNREAD_MEMBERS: &str = "this command does not read members and has no SiteReport, so it knows discovered \
                              names only from their DNSEndpoints";

fn ask_replica() -> Help {
    help!("ask a replica with {}", command!("mcdns explain NAME --admin ADDR:PORT"))
}

/// Whether the user has asked for a host cluster, with a flag or by running mcdns as a kubectl plugin.
pub(super) fn is_requested(host: &Host) -> bool {
    host.kubeconfig.is_some() || host.context.is_some() || args::program_name() == "kubectl-mcdns"
}

/// Whether a command should use the host cluster instead of a local server or a directory. Unless the flags or the
/// settings decide, it does if the environment points to a cluster and the settings name no directory.
pub(super) fn is_preferred(host: &Host, settings: &Settings) -> bool {
    let by_default = kube_clients::has_default_host() && settings.directory.value.is_none();
    is_requested(host) || settings.kubernetes.enabled.value.unwrap_or(by_default)
}

/// True if the settings have the kubeconfig of a host that `run` would watch.
pub(super) fn is_configured(settings: &Settings) -> bool {
    let kubernetes = &settings.kubernetes;
    kubernetes.kubeconfig.value.is_some() && kubernetes.enabled.value.unwrap_or(settings.directory.value.is_none())
}

/// The directory to read instead of a host: the `named` one, or else that of the settings unless a host is preferred.
pub(super) fn directory_to_read<'a>(named: Option<&'a Path>, host: &Host, settings: &'a Settings) -> Option<&'a Path> {
    if named.is_some() || is_preferred(host, settings) { named } else { settings.directory.value.as_deref() }
}

/// The objects that were read from a host cluster.
struct HostObjects {
    observations: Vec<Observation>,
    diagnostics: Vec<Finding>,
    /// The KubeFedClusters as written.
    clusters: SortedMap<String, KubeFedCluster>,
    /// The status conditions of each record object, formatted like `RecordCondition`.
    conditions: WrittenConditions,
    /// Deleted objects that the replicas still serve.
    holds: SharedHolds,
    /// Why `holds` could not be read.
    holds_error: Option<String>,
    /// The site report, with the leader's observations of the members.
    report: Option<Arc<SiteReport>>,
    /// The links, and the reports of the other sites.
    site_events: Vec<SiteEvent>,
    /// The command's settings merged with those installed in the host. `None` if the command has a settings file, or
    /// could not read the installed ones.
    installed: Option<Box<Settings>>,
}

impl HostObjects {
    fn report_unread_holds(&self, output: Output) {
        if let Some(error) = &self.holds_error {
            output.say(&format!("note: cannot read held deletions and name holders, so servers may differ: {error}"));
        }
    }

    /// Returns an engine with the objects and the report, and the findings about its options.
    fn engine(&self, host: &Host, settings: &Settings) -> (Engine, Sites, Vec<Finding>) {
        let settings = self.installed.as_deref().unwrap_or(settings);
        let (options, mut findings) = options(host, settings);
        let (engine, sites) = self.engine_with(options, settings);
        findings.extend(sites.edits.findings().cloned());
        (engine, sites, findings)
    }

    fn engine_with(&self, options: Options, settings: &Settings) -> (Engine, Sites) {
        // This command reads no members, so it takes discovered names from the report.
        let mut engine =
            Engine::new(Setup { discovery: DiscoveryOptions::default(), ..settings.engine_setup(options) });
        // `load_sites` adds the policies, because it may refuse some.
        let mut observations = self.observations.clone();
        observations.retain(|one| one.key.kind != ResourceKind::TrafficPolicy);
        engine.load(&observations, Some(now()));
        if let Some(report) = &self.report {
            engine.substitute_all(Arc::clone(report));
            // Mark these members as read too, because the record statuses replace their objects.
            let members =
                report.clusters().map(|(name, _)| observed(ObjectKey::observed_member(name), Resource::Member));
            engine.load(&members.collect::<Vec<_>>(), Some(now()));
        }
        let mut sites = Sites::from_events(settings.site_options(), self.report.clone(), self.site_events.clone());
        load_sites(&mut sites, &mut engine, self.observations.clone(), now());
        (engine, sites)
    }

    /// Like [`Self::engine_with`], but fails if the other sites could not be read, because the caller acts on their
    /// data.
    fn sites(&self, options: Options, settings: &Settings) -> Result<(Engine, Sites)> {
        if let Some(finding) = self.diagnostics.iter().find(|finding| finding.reason == Reason::SiteUnreachable) {
            bail!("{}", finding.message);
        }
        Ok(self.engine_with(options, settings))
    }
}

/// Like [`load()`], with the conditions that [`explain`] needs.
pub(super) fn load_with_conditions(
    host: &Host,
    settings: &Settings,
    output: Output,
) -> Result<(Federation, WrittenConditions)> {
    let mut read = read(host, settings, None, output)?;
    let conditions = std::mem::take(&mut read.conditions);
    Ok((compute(read, host, settings)?, conditions))
}

/// Explains a name from a live host.
///
/// This command does not read members, so it cannot tell why a cluster has no target. It shows the conditions that the
/// leader has written to the record's status instead of computing them.
pub(super) fn explain(
    view: &ServedView<'_>,
    sites: &Sites,
    name: &OwnerName,
    conditions: &WrittenConditions,
    settings: &Settings,
) -> Explanation {
    let mut explanation = sites.explain(view, view.explain_from_statuses(name, conditions));
    if explanation.record.is_none() && lacks_report(view.facts(), settings) {
        explanation.hints.insert(0, format!("{UNREAD_MEMBERS}; {}", ask_replica().as_str()));
    }
    explanation
}

/// Whether names may be discovered in members, and no report says which.
fn lacks_report(facts: &Facts, settings: &Settings) -> bool {
    facts.unread_workloads().next().is_some() || !settings.discovery_options().sources.is_empty() && !facts.has_report()
}

/// Adds an unknown cluster, if it may be registered where this command does not look, such as in Argo CD. The leader
/// checks the name instead.
pub(super) fn assume_cluster(engine: &mut Engine, name: &str, settings: &Settings, output: Output) {
    let has_inventories =
        lacks_report(engine.facts(), settings) || settings.discovery_options().inventories.argocd_namespace.is_some();
    if has_inventories && !engine.inspect().diagnose_drain(&Drain::new(name.into())).is_empty() {
        output.say(&format!(
            "warning: there is no KubeFedCluster {}; the drain starts only if Karmada, Argo CD or another source has it",
            OneLine(name)
        ));
        let key = ObjectKey::host(ResourceKind::Cluster, &engine.facts().options().system_namespace, name);
        engine.load(&[observed(key, Resource::Cluster(Box::default()))], Some(now()));
    }
}

/// Reads a host cluster and computes its records.
pub(super) fn load(host: &Host, settings: &Settings, output: Output) -> Result<Federation> {
    compute(read(host, settings, None, output)?, host, settings)
}

/// Reads a host with its linked sites, without resolving host names.
pub(super) async fn sites_at(client: &Client, namespace: &str, settings: &Settings) -> Result<(Engine, Sites)> {
    let options = Options { system_namespace: namespace.into(), ..engine_options(settings).0 };
    read_with(client.clone(), namespace.to_owned(), settings, None).await?.sites(options, settings)
}

fn compute(read: HostObjects, host: &Host, settings: &Settings) -> Result<Federation> {
    let (mut engine, sites, more) = read.engine(host, settings);
    let HostObjects { mut diagnostics, holds, .. } = read;
    diagnostics.extend(more.into_iter().filter_map(|finding| engine.inspect().with_known_target(finding)));
    add_held_objects(&mut engine, holds);
    let resolved = load::resolve_once(&engine)?;
    engine.load(&resolved, Some(now()));
    if lacks_report(engine.facts(), settings) {
        let note = Finding::new(Reason::MemberUnread, UNREAD_MEMBERS).help(ask_replica());
        diagnostics.push(note.with_severity(Severity::Info));
    }
    // A host cluster may not have a federation yet.
    diagnostics
        .extend(engine.inspect().diagnose().into_iter().filter(|finding| finding.code != FindingCode::EmptyFederation));
    Ok(Federation { sites, ..Federation::new(engine, diagnostics, BTreeMap::new()) })
}

/// Adds the held objects, with the targets that the statuses of held records would have.
fn add_held_objects(engine: &mut Engine, holds: SharedHolds) {
    let mut observations = Vec::new();
    for Observation { key, object } in engine.adopt_shared_holds(holds.for_server(true), Some(now())).accepted {
        let Some(Resource::ServiceStatus(entries)) = object.as_ref().map(|object| &object.resource) else { continue };
        for (cluster, items) in entries {
            let is_ingress = key.kind == ResourceKind::IngressStatus;
            observations.extend(backends(is_ingress, cluster, &key.namespace, &key.name, items.clone()));
        }
    }
    engine.load(&observations, Some(now()));
}

/// What a cordon does that its user may not expect.
pub(super) struct CordonEffects {
    /// The names that lose their last address.
    pub(super) emptied_names: Vec<OwnerName>,
    /// The views in which they do.
    pub(super) emptied_views: Vec<String>,
    /// The other members that the host's objects show to be the same cluster.
    pub(super) twins: std::collections::BTreeSet<String>,
}

/// Computes the effects of a cordon from the host's objects.
pub(super) fn cordon_effects(host: &Host, cluster: &str, settings: &Settings, output: Output) -> Result<CordonEffects> {
    let progress = output.progress("reading the host cluster");
    let read = async { tokio::time::timeout(CORDON_TIMEOUT, read_host(host, settings, None)).await };
    let read = single_thread_runtime()?.block_on(read);
    progress.finish_and_clear();
    let read = read.context("listing the records took too long")??;
    read.report_unread_holds(output);
    let (mut engine, ..) = read.engine(host, settings);
    add_held_objects(&mut engine, read.holds);
    let resolved = addresses_for_cordon(&engine, output)?;
    engine.load(&resolved, Some(now()));
    if lacks_report(engine.facts(), settings) {
        output.say("warning: discovered names are not checked, because this command does not read members");
    }
    let update = engine.request_cordon(&cluster.into(), true, Some(now()));
    let (emptied_names, emptied_views) = mcdns_admin::cordon::emptied(&engine, &update);
    Ok(CordonEffects { emptied_names, emptied_views, twins: mcdns_admin::cordon::uncordoned_twins(&engine, cluster) })
}

/// Returns addresses for the host names of load balancers, which may not resolve on this machine.
///
/// Without views, it only matters that each load balancer has some address, so a placeholder is used. Views filter by
/// address, so they need the real ones.
fn addresses_for_cordon(engine: &Engine, output: Output) -> Result<Vec<Observation>> {
    let hosts: std::collections::BTreeSet<String> =
        engine.inspect().host_names().map(ToString::to_string).collect_btree();
    if engine.views().is_empty() || hosts.is_empty() {
        let any = Resource::HostAddresses(HostAddressesFact { addresses: vec![[192, 0, 2, 1].into()], ttl: None });
        return Ok(hosts.iter().map(|name| observed(ObjectKey::host_addresses(name), any.clone())).collect());
    }
    let resolve = async { tokio::time::timeout(CORDON_TIMEOUT, Resolver::system().ok()?.resolve(&hosts)).await.ok() };
    let resolved = single_thread_runtime()?.block_on(resolve).unwrap_or_default();
    let facts = resolved.iter().filter_map(|one| Some(&one.object.as_ref()?.resource));
    if facts.filter(|one| matches!(one, Resource::HostAddresses(fact) if !fact.addresses.is_empty())).count()
        < hosts.len()
    {
        output.say("warning: some load balancers do not resolve here, so the check for emptied names leaves them out");
    }
    Ok(resolved)
}

/// Reads a host cluster and computes its records, without resolving host names. Also returns the KubeFedClusters.
pub(super) fn clusters(
    host: &Host,
    settings: &Settings,
    output: Output,
) -> Result<(Engine, SortedMap<String, KubeFedCluster>)> {
    let read = read(host, settings, None, output)?;
    let (engine, ..) = read.engine(host, settings);
    let HostObjects { diagnostics, clusters, .. } = read;
    if lacks_report(engine.facts(), settings) {
        output.say(&format!("warning: discovered names are not counted: {UNREAD_MEMBERS}"));
    }
    let findings: Vec<Finding> = diagnostics.into_iter().collect();
    output.findings(&findings);
    Ok((engine, clusters))
}

/// Resolves the name server of the Domain that contains `name`, if it has one. Also returns the Domain's zone.
pub(super) fn name_servers(
    host: &Host,
    name: &OwnerName,
    settings: &Settings,
    output: Output,
) -> Result<(Vec<SocketAddr>, Option<OwnerName>)> {
    let observations = read(host, settings, Some(ResourceKind::Domain), output)?.observations;
    let (apex, server) = name_server(&observations, name).unzip();
    let Some(server) = server.flatten() else { return Ok((Vec::new(), apex)) };
    let found = (server.trim_end_matches('.'), 53).to_socket_addrs();
    Ok((found.with_context(|| format!("the name server {server} of the Domain has no address"))?.collect(), apex))
}

/// The zone and the `nameServer` of the closest Domain that `name` is in.
fn name_server<'o>(observations: &'o [Observation], name: &OwnerName) -> Option<(OwnerName, Option<&'o str>)> {
    let domains = observations.iter().filter_map(|one| match one.object.as_deref().map(|object| &object.resource) {
        Some(Resource::Domain(domain)) => Some(domain),
        _ => None,
    });
    let above = domains.filter_map(|domain| Some((domain.domain.parse::<OwnerName>().ok()?, domain)));
    let closest = above.filter(|(apex, _)| name.is_at_or_below(apex)).max_by_key(|(apex, _)| apex.label_count());
    closest.map(|(apex, domain)| (apex, domain.name_server.as_deref()))
}

/// The engine options from the settings, with the namespace of `--kubefed-namespace` if it is given.
fn options(host: &Host, settings: &Settings) -> (Options, Vec<Finding>) {
    let (options, findings) = engine_options(settings);
    let namespace = kube_clients::namespace(host.kubefed_namespace.as_deref(), settings);
    (Options { system_namespace: namespace.as_str().into(), ..options }, findings)
}

fn read(host: &Host, settings: &Settings, only: Option<ResourceKind>, output: Output) -> Result<HostObjects> {
    let progress = output.progress("reading the host cluster");
    let read = single_thread_runtime()?.block_on(read_host(host, settings, only));
    progress.finish_and_clear();
    let read = read?;
    read.report_unread_holds(output);
    if only.is_none() {
        load::report_unread_updates(settings, output);
        if !settings.has_file() {
            output.say(if read.installed.is_some() {
                "note: using the installed settings, without master files and dynamic records"
            } else {
                "note: using default settings, because the installed ones were not found; name them with --settings"
            });
        }
    }
    Ok(read)
}

/// Lists the host objects of all kinds, or of `only` one.
async fn read_host(host: &Host, settings: &Settings, only: Option<ResourceKind>) -> Result<HostObjects> {
    let namespace = kube_clients::namespace(host.kubefed_namespace.as_deref(), settings);
    let client = kube_clients::host(host, settings, "; or name a federation directory (DIR), which needs none").await?;
    let mut read = read_with(client.clone(), namespace.clone(), settings, only).await?;
    if only.is_none() {
        match holds::read(client.clone(), &namespace, settings).await {
            Ok(holds) => read.holds = holds,
            // The text of this error says what a server needs, but here the user lacks the permission.
            Err(holds::StoreError::Refused(message)) => read.holds_error = Some(message),
            Err(error) => read.holds_error = Some(error.to_string()),
        }
    }
    if only.is_none() && !settings.has_file() {
        let maps = mcdns_control::join::settings_maps(&client, &namespace).await.unwrap_or_default();
        let mut texts = maps.iter().filter_map(mcdns_control::join::settings_text);
        read.installed = texts.find_map(|text| settings.with_installed(&text)).map(Box::new);
    }
    Ok(read)
}

async fn read_with(
    client: Client,
    namespace: String,
    settings: &Settings,
    only: Option<ResourceKind>,
) -> Result<HostObjects> {
    let mut read = list_resources(&client, &namespace, only).await?;
    if only.is_none() {
        let mut options = settings.discovery_options();
        options.inventories.system_namespace = namespace.as_str().into();
        let karmada = kube_clients::karmada(settings).await?.unwrap_or_else(|| client.clone());
        read.diagnostics.extend(add_inventories(&client, &karmada, &options, &mut read.observations).await);
        match mcdns_sources::read_report(&client, &namespace, &settings.kubernetes.lease_name.value).await {
            Ok(report) => read.report = report,
            Err(finding) => read.diagnostics.push(finding.with_severity(Severity::Info)),
        }
        let (events, findings) = mcdns_sources::read_sites(&client, &namespace, read.report.as_deref()).await;
        read.site_events = events;
        read.diagnostics.extend(findings);
        if read.report.is_none() {
            for Observation { key, .. } in read.observations.iter_mut().filter(|one| *one.key.namespace == *namespace) {
                *key = key.as_stand_in().unwrap_or_else(|| key.clone());
            }
        }
    }
    Ok(read)
}

async fn list_resources(client: &Client, namespace: &str, only: Option<ResourceKind>) -> Result<HostObjects> {
    let mut resources: Vec<_> =
        objects::RESOURCES.iter().filter(|row| only.is_none_or(|kind| row.resource_kind == kind)).collect();
    // Clusters come first, so that an access error names them.
    resources.stable_sort_by_key(|row| row.resource_kind != ResourceKind::Cluster);
    let mut objects = Vec::new();
    let mut observations = Vec::new();
    let mut diagnostics = Vec::new();
    let mut installed_kinds = 0;
    let mut stamps = SortedMap::new();
    for resource in resources {
        let Some(path) = resource.listing_path(namespace) else { continue };
        let found = list(client, &path, resource, &mut diagnostics).await?;
        installed_kinds += usize::from(found.is_some());
        for object in found.into_iter().flatten() {
            if resource.is_traffic() {
                // Policies and drains are not parsed like files, because those in the host have a current status, and
                // may have the fields of a newer release.
                let (more, findings) =
                    mcdns_sources::read_listed(&object.to_string(), resource).map_err(anyhow::Error::msg)?;
                observations.extend(more);
                diagnostics.extend(findings);
            } else {
                // Linked sites record the version of each shared object in the annotation `mcdns.io/version`. The file
                // parser ignores it, so it is read separately.
                if object["metadata"]["annotations"][mcdns_model::site::config::STAMP_ANNOTATION].is_string() {
                    let listed = mcdns_sources::read_listed(&object.to_string(), resource).unwrap_or_default().0;
                    stamps.extend(listed.into_iter().filter_map(|one| Some((one.key, one.object?.sharing.clone()?))));
                }
                objects.push(object);
            }
        }
    }
    if installed_kinds == 0 {
        bail!(with_help(
            "the cluster has none of the federation CRDs",
            "is this the host cluster? Choose another context with --context; the CRDs are in deploy/crds"
        ));
    }
    let mut read = read_objects(&objects)?;
    for Observation { key, object } in &mut read.observations {
        if let Some((object, stamp)) = object.as_mut().zip(stamps.remove(key)) {
            Arc::make_mut(object).sharing = Some(stamp);
        }
    }
    read.observations.extend(observations);
    read.diagnostics.extend(diagnostics);
    Ok(read)
}

fn read_objects(objects: &[Value]) -> Result<HostObjects> {
    let file: Arc<str> = "host".into();
    let selector = objects::managed_selector();
    let context = objects::Context { file: &file, scope: &Scope::Host, selector: &selector };
    let text = serde_json::to_vec(&serde_json::json!({"apiVersion": "v1", "kind": "List", "items": objects}))?;
    let (parsed, mut diagnostics) = mcdns_sources::read_objects(&text, objects::Format::Json, &context)?;
    // The JSON was generated just now, so its line numbers mean nothing to the user.
    let without_origin = |object: Arc<Object>| Arc::new(Object { origin: None, ..(*object).clone() });
    let mut observations: Vec<Observation> =
        parsed.into_iter().map(|(key, object)| Observation { key, object: Some(without_origin(object)) }).collect();
    let of_kind = |kind: &'static str| objects.iter().filter(move |object| object["kind"] == kind);
    let mut clusters = SortedMap::new();
    for object in of_kind("KubeFedCluster") {
        let cluster: KubeFedCluster =
            serde_json::from_value(object.clone()).context("a KubeFedCluster cannot be read")?;
        observations
            .push(observed(ObjectKey::observed_member(&cluster.metadata.name.as_str().into()), Resource::Member));
        clusters.insert(cluster.metadata.name.clone(), cluster);
    }
    let mut conditions = BTreeMap::new();
    for (kind, name) in [(RecordKind::Service, "ServiceDNSRecord"), (RecordKind::Ingress, "IngressDNSRecord")] {
        for record in of_kind(name) {
            let text = |field: &str| record["metadata"][field].as_str().unwrap_or_default();
            let id = RecordId::object(kind, NamespacedName::new(text("namespace"), text("name")));
            observations.extend(id.object_key().iter().flat_map(|key| member_objects(&record.to_string(), key)));
            conditions.extend(written_conditions(record).map(|written| (id, written)));
        }
    }
    for diagnostic in &mut diagnostics {
        diagnostic.place = None;
    }
    Ok(HostObjects {
        observations,
        diagnostics,
        clusters,
        conditions,
        holds: SharedHolds::default(),
        holds_error: None,
        report: None,
        site_events: Vec::new(),
        installed: None,
    })
}

/// Lists all objects of a kind, page by page. Returns `None` if the host lacks the CRD. If the user may not list
/// policies or drains, they are omitted with a note.
async fn list(
    client: &Client,
    path: &str,
    resource: &ResourceType,
    notes: &mut Vec<Finding>,
) -> Result<Option<Vec<Value>>> {
    let api_version = resource.api_versions[0];
    let kind = resource.kind_name();
    let mut objects = Vec::new();
    let mut from = String::new();
    loop {
        let request = Request::get(format!("{path}?limit={PAGE_SIZE}{from}")).body(Vec::new())?;
        let mut page: Value = match client.request(request).await {
            Err(kube::Error::Api(status)) if status.code == 404 => return Ok(None),
            Err(kube::Error::Api(status)) if status.code == 403 && resource.is_traffic() => {
                let message = format!("the host does not let you list {kind} objects, so any that exist are left out");
                let note =
                    Finding::new(Reason::ResourceForbidden, message).help("bind a ClusterRole that may list them");
                notes.push(note.with_severity(Severity::Info));
                return Ok(None);
            }
            Err(kube::Error::Api(status)) if status.code == 403 => bail!(with_help(
                format!("the host does not let you list all {kind} objects: {}", status.message),
                "bind a ClusterRole that may list them"
            )),
            Err(error) => return Err(Failure(error)).context(format!("cannot list the {kind} objects of the host")),
            Ok(page) => page,
        };
        if let Value::Array(items) = page["items"].take() {
            objects.extend(items.into_iter().map(|mut item| {
                // List items carry neither apiVersion nor kind.
                item["apiVersion"] = api_version.into();
                item["kind"] = kind.into();
                item
            }));
        }
        match page["metadata"]["continue"].as_str().filter(|token| !token.is_empty()) {
            Some(token) => {
                from = format!("&continue={}", super::admin_port::escape(token));
            }
            None => return Ok(Some(objects)),
        }
    }
}

/// The status conditions of a record object, formatted like `RecordCondition`; `None` if it has none.
fn written_conditions(record: &Value) -> Option<Vec<String>> {
    let written = record["status"]["conditions"].as_array().filter(|written| !written.is_empty())?;
    let text = |one: &Value, field: &str| one[field].as_str().unwrap_or_default().to_owned();
    let shown = |one: &Value| {
        let [kind, status, reason, message] = ["type", "status", "reason", "message"].map(|field| text(one, field));
        format!("{kind}={status} {reason}: {message}")
    };
    Some(written.iter().map(shown).collect())
}

/// Builds the member objects that would give a record these load balancers.
fn backends(
    is_ingress: bool,
    cluster: &ClusterName,
    namespace: &str,
    name: &Arc<str>,
    items: Vec<LoadBalancerItem>,
) -> Vec<Observation> {
    let object = |kind, fact| observed(ObjectKey::member(cluster, kind, namespace, name), fact);
    if is_ingress {
        return vec![object(ResourceKind::Ingress, Resource::LoadBalancer(items))];
    }
    // A target in a status has a ready backend; its address does not matter here.
    let backend = Endpoint { address: Some(IpAddr::from([0, 0, 0, 0])), ready: true };
    let endpoints = EndpointsFact { service: name.clone(), endpoints: Box::new([backend]) };
    vec![
        object(ResourceKind::Service, Resource::LoadBalancer(items)),
        object(ResourceKind::Endpoints, Resource::Endpoints(endpoints)),
    ]
}

fn observed(key: ObjectKey, fact: Resource) -> Observation {
    Observation { key, object: Some(Arc::new(Object::new(fact))) }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use support::api_server::{ApiServer, Fault};

    use super::*;

    #[tokio::test]
    async fn a_host_gives_policies_with_their_status_and_pools_without_traffic() {
        let (host, options) = (ApiServer::host(), Options::default());
        let (dns, system) = ("multiclusterdns.kubefed.io/v1alpha1", options.system_namespace.to_string());
        let in_system = |name: &str| json!({"name": name, "namespace": system});
        let pool = |cluster: &str, ip: &str| json!({"cluster": cluster, "loadBalancer": {"ingress": [{"ip": ip}]}});
        let (us, eu, web) =
            (pool("us", "192.0.2.1"), pool("eu", "192.0.2.2"), json!({"name": "web", "namespace": "a"}));
        host.put(json!({"apiVersion": dns, "kind": "Domain", "metadata": in_system("d"), "domain": "example.com"}));
        for name in ["us", "eu"] {
            host.put(json!({"apiVersion": "core.kubefed.io/v1beta1", "kind": "KubeFedCluster",
                "metadata": in_system(name), "status": {"conditions": [{"type": "Ready", "status": "True"}]}}));
        }
        host.put(json!({"apiVersion": dns, "kind": "ServiceDNSRecord", "metadata": web, "spec": {"domainRef": "d"},
            "status": {"dns": [us], "pools": [us, eu]}}));
        host.put(json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "TrafficPolicy", "metadata": web,
            "spec": {"targetRefs": [{"kind": "ServiceDNSRecord", "name": "web"}], "ofNewerRelease": 1,
                "healthCheck": {"protocol": "HTTP"}, "failover": {"tiers": [{"clusters": ["eu"]}]}},
            "status": {"records": [{"kind": "ServiceDNSRecord", "name": "web", "addresses": [
                {"address": "192.0.2.1", "verdict": "Passing"}, {"address": "192.0.2.2", "verdict": "Failing"}]}]}}));
        host.fail("/drains", Fault::Status(403));

        let read = list_resources(&host.client(), &system, None).await.expect("a readable host");
        let [note] = &read.diagnostics[..] else { panic!("{:?}", read.diagnostics) };
        assert!(note.severity == Severity::Info && note.message.contains("list Drain objects"), "{note:?}");
        let mut engine = Engine::new(Setup { options, ..Setup::default() });
        engine.load(&read.observations, None);
        let report = engine.inspect().report_policy(&NamespacedName::new("a", "web")).expect("a policy");
        let view = &report.status.records[0].view;
        assert_eq!((view.addresses.len(), &view.active_pools), (2, &["us".into()].into()));
    }

    #[test]
    fn the_closest_domain_names_the_server_to_ask() {
        let domain = |name: &str, domain: &str, server: &str| {
            serde_json::json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "Domain",
                "metadata": {"name": name, "namespace": "fed"}, "domain": domain, "nameServer": server})
        };
        let objects =
            [domain("near", "eu.example.com", "ns.eu.example.net"), domain("far", "example.com", "192.0.2.1")];
        let read = read_objects(&objects).expect("objects");
        let server = |name: &str| name_server(&read.observations, &OwnerName::parse(name).expect("a name"))?.1;
        assert_eq!(server("web.eu.example.com"), Some("ns.eu.example.net"));
        assert_eq!(server("web.us.example.com"), Some("192.0.2.1"));
        assert_eq!(server("web.example.org"), None);
    }
}
