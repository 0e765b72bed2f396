//! Sets up the Kubernetes side of `mcdns run`: the source that watches the host and its members, and the controller
//! that elects the leader and writes to the host.

use std::{collections::BTreeMap, env, sync::Arc};

use anyhow::{Context as _, Result};
use futures::future::BoxFuture;
use mcdns_admin::host_metrics::{collect_sources, collect_tokens, collect_writer};
use mcdns_config::Settings;
use mcdns_control::{
    controller::{Controller, HostEvent, Progress},
    delegate::Delegate,
    member_events::MemberEvents,
    orders::{Executor, OrderStore},
    report::{ReportChanges, ReportWriter},
    sites::{Server, SiteObjects, keep_linked},
    tokens::{self, SecretRef},
    writer::KeptEndpoints,
};
use mcdns_model::{ClusterName, site::SiteName};
use mcdns_publish::Leadership;
use mcdns_runtime::{Commit, State, Subscriber, saved_report, saved_sites};
use mcdns_sources::{
    KubernetesBatch, RecoveredObjects, SiteReader,
    inputs::{EndpointStore, KubernetesSource, WebhookStorage},
    kubernetes::{self, Handle, Report, host_client},
};
use tokio::sync::{mpsc, watch};

use crate::{Builder, self_check, token_expiry};

/// Whether the environment points to a cluster: there is a kubeconfig, or this process runs in a Pod.
pub fn has_default_host() -> bool {
    let is_set = |name| env::var_os(name).is_some_and(|value| !value.is_empty());
    is_set("KUBECONFIG")
        || is_set("KUBERNETES_SERVICE_HOST")
        || env::home_dir().is_some_and(|home| home.join(".kube/config").exists())
}

/// Creates a client for the Karmada API server, if the settings have a separate kubeconfig for it.
pub async fn karmada_client(settings: &Settings) -> Result<Option<kube::Client>> {
    let file = settings.discovery.karmada.as_ref().and_then(|karmada| karmada.kubeconfig.as_deref());
    let Some(file) = file else { return Ok(None) };
    host_client(Some(file), None).await.map(Some).context("sources.karmada.kubeconfig cannot be used")
}

/// Adds the source and the controller. Returns the leadership for publishers, and the storage for records that
/// external-dns sends to the webhook.
pub(super) async fn add(
    builder: &mut Builder,
    settings: &Settings,
    recovered: RecoveredObjects,
) -> Result<(Arc<dyn Leadership>, WebhookStorage)> {
    let kubernetes = &settings.kubernetes;
    let client = host_client(kubernetes.kubeconfig.value.as_deref(), kubernetes.context.value.as_deref()).await?;
    builder.host = Some(client.clone());
    let karmada = karmada_client(settings).await?;
    let (sender, events) = mpsc::unbounded_channel();
    let saved = saved_report(builder.components.setup.state.as_ref());
    let report_changes = ReportChanges::default();
    let changes = report_changes.clone();
    let (mut source, mut first) =
        KubernetesSource::launch(client.clone(), karmada, settings, recovered, Some(&saved), move |batch, report| {
            if batch.as_ref().is_some_and(|batch| batch.is_report_unusable) {
                changes.note_unusable();
            }
            drop(sender.send(host_event(batch, report)));
        });
    let (sites, site_objects) = read_sites(builder, client.clone(), settings);
    source.add_sites(sites, &mut first);
    builder.components.subscribers.push(source.removal_subscriber());
    let reports = source.handle().reports();
    builder.admin.metrics.add(move |families| collect_sources(&reports.borrow(), mcdns_runtime::now().0, families));

    let namespace = settings.system_namespace.value.clone();
    builder.admin.host = Some(Delegate::new(client.clone(), namespace.clone(), !kubernetes.host_only.value));

    let mut controller = Controller::new(settings, builder.runtime.clone(), events);
    let mut storage = WebhookStorage::ReadOnly;
    if !kubernetes.host_only.value {
        let handle = source.handle().clone();
        controller.renew_health_with(move || Box::pin(handle.renew_health()));
        builder.components.subscribers.push(Box::new(WantedProbes(source.handle().clone())));
        let members = Arc::new(Members { handle: source.handle().clone(), namespace: namespace.clone() });
        builder.admin.selection.members.kubernetes = Some(source.handle().clone());
        let (reports, endpoints) =
            controller.start_writing(client.clone(), settings, KubernetesSource::ID, members.clone());
        let events = MemberEvents {
            runtime: builder.runtime.clone(),
            leadership: controller.leadership(),
            host: client.clone(),
            namespace,
            members,
            get_object: |client, workload| Box::pin(mcdns_sources::get_object(client, workload)),
            is_agent: settings.is_agent(),
        };
        tokio::spawn(events.run());
        let handle = source.handle().clone();
        builder.admin.metrics.add(move |families| collect_tokens(&handle.member_tokens(), families));
        let system = settings.system_namespace.value.clone();
        tokio::spawn(token_expiry::watch(source.handle().clone(), builder.runtime.clone(), system));
        builder.admin.metrics.add(move |families| collect_writer(&reports.borrow(), families));
        storage = WebhookStorage::Host(Box::new(Endpoints(endpoints)));
        let runtime = builder.runtime.clone();
        let leadership = controller.leadership();
        let system = settings.system_namespace.value.clone();
        let changes = report_changes.clone();
        tokio::spawn(keep_linked(client.clone(), system, runtime.clone(), leadership.clone(), changes, site_objects));
        self_check::start(client.clone(), settings, runtime.clone(), leadership.clone());
        let writer = ReportWriter::start(client.clone(), settings, runtime, leadership, report_changes);
        builder.components.subscribers.push(Box::new(writer));
        let orders = OrderStore::new(&client, &settings.system_namespace.value);
        builder.components.subscribers.push(Box::new(Executor::start(orders, builder.runtime.clone())));
    }
    let leadership = controller.leadership();
    builder.components.setup.replicated = true;
    builder.components.add_source((controller.with_shared_holds(client, settings, source), first));
    builder.components.subscribers.push(Box::new(controller));
    Ok((leadership, storage))
}

/// Starts to read the reports in which linked sites share their clusters and configuration. Also returns a channel with
/// the current Site objects.
fn read_sites(
    builder: &mut Builder,
    client: kube::Client,
    settings: &Settings,
) -> (SiteReader, watch::Receiver<Arc<SiteObjects>>) {
    let servers = watch::Sender::default();
    let (objects, receiver) = watch::channel(Arc::default());
    builder.servers = servers.subscribe();
    builder.components.setup.site = settings.site_options();
    let saved = saved_sites(builder.components.setup.state.as_ref());
    let reader = SiteReader::start(
        client,
        settings,
        saved,
        None,
        Box::new(move |own, sites, clients| {
            let current = SiteObjects { own: own.clone(), sites, clients };
            // The Kubernetes client of each server follows changes of that server's Site object by itself, so
            // subscribers are notified only if a name or a namespace changes.
            servers.send_if_modified(|known| {
                let namespaces = |all: &BTreeMap<SiteName, Server>| {
                    all.iter().map(|(name, one)| (name.clone(), one.namespace.clone())).collect::<Vec<_>>()
                };
                namespaces(&std::mem::replace(known, current.servers())) != namespaces(known)
            });
            objects.send_replace(Arc::new(current));
        }),
    );
    (reader, receiver)
}

fn host_event(batch: Option<KubernetesBatch>, report: &Report) -> HostEvent {
    let Some(batch) = batch else {
        return HostEvent::Health { lost: report.host.is_lost(), refused: report.host.is_refused() };
    };
    let kubernetes::Progress { host, whole, stands, unread, .. } = batch.progress;
    HostEvent::Batch(batch.standings, batch.verdicts, Progress { host, whole, complete: stands, unread })
}

/// Asks the Kubernetes source for the probes of API servers that the engine wants.
struct WantedProbes(Arc<Handle>);

impl Subscriber for WantedProbes {
    fn commit(&mut self, commit: &Commit, _state: &State) {
        for cluster in commit.updates.iter().flat_map(|update| &update.wanted_probes) {
            self.0.suspect(cluster.clone());
        }
    }
}

/// The members whose tokens are renewed.
struct Members {
    handle: Arc<Handle>,
    namespace: String,
}

impl tokens::Members for Members {
    fn secrets(&self) -> Vec<(ClusterName, SecretRef)> {
        let secrets = self.handle.member_secrets().into_iter();
        secrets.map(|(name, secret)| (name, SecretRef { namespace: self.namespace.clone(), name: secret })).collect()
    }

    fn client(&self, cluster: &ClusterName) -> Option<kube::Client> {
        self.handle.member_client(cluster)
    }
}

struct Endpoints(KeptEndpoints);

impl EndpointStore for Endpoints {
    fn unavailable(&self) -> Option<String> {
        self.0.not_here()
    }

    fn write(&self, objects: Vec<(String, Vec<serde_json::Value>)>) -> BoxFuture<'_, (Vec<String>, Option<String>)> {
        Box::pin(self.0.reconcile_entries(objects))
    }
}
