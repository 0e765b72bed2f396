//! The watches of the host cluster: its objects, the site report, and the names of changed Secrets.
//!
//! The *site report* is the leader's summary of what it has read from the members, stored in the host's SiteReport
//! objects.

use std::sync::Arc;

use kube::Client;
use mcdns_model::{Object, ObjectKey, Scope, collections::SortedMap, report::ListState};
use tokio::{sync::watch, task::JoinSet};

use super::{Pending, Sender, WatchId, lists::ReportWatch};
use crate::kubernetes::{
    Options,
    cache::{SecretSink, Sink, lock},
    cluster::{Cluster, WatchContext},
    error::Server,
    member::MemberContext,
    report::WatchStats,
    resource::{self, Resource, Subscription},
    site_report::{self, ReportSink},
    watch::{Session, Streaming, Watch},
};

/// The running watches of the host. The default has none.
#[derive(Default)]
pub(super) struct Host {
    pub(super) cluster: Cluster,
    /// `None` if the site report is not watched.
    pub(super) site_report: Option<ReportWatch>,
    /// `None` if Secrets are not watched, because no member is contacted.
    pub(super) secrets: Option<Arc<WatchStats>>,
    /// A watch ends once its session is dropped.
    sessions: Vec<watch::Sender<Session>>,
    tasks: JoinSet<()>,
}

/// What is watched in the host.
pub(super) struct HostSetup {
    pub(super) client: Client,
    /// The Karmada API server, unless that is the host.
    pub(super) karmada: Option<Client>,
    pub(super) resources: Vec<Subscription>,
    /// The host's objects from the state directory.
    pub(super) recovered: SortedMap<ObjectKey, Arc<Object>>,
    pub(super) report_reader: Option<mcdns_sites::report::Reader>,
}

impl Host {
    pub(super) fn start(setup: HostSetup, options: &Options, context: &MemberContext, sender: &Sender) -> Self {
        let mut host = Self::default();
        let session = host.open_session(setup.client);
        let karmada = setup.karmada.map(|client| host.open_session(client));
        let start = WatchContext {
            scope: &Scope::Host,
            session: &session,
            karmada: karmada.as_ref(),
            sender,
            host_only: options.host_only,
            annotation_prefix: context.annotation_prefix.as_ref(),
            interner: &context.interner,
            server: Server::Host,
        };
        host.cluster.spawn(setup.resources, setup.recovered, &start, &mut host.tasks);
        if let Some(reader) = setup.report_reader {
            let resource = site_report::resource(&options.system_namespace);
            let stats = Arc::new(WatchStats::new(&resource.name));
            host.site_report = Some(ReportWatch::new(Arc::clone(&stats), reader.latest().cloned()));
            let sender = sender.at(WatchId::Report);
            let sink = ReportSink::new(reader, sender.clone());
            let streaming = Arc::clone(&host.cluster.streaming);
            host.spawn_watch(resource, &session, streaming, stats, sender, sink);
        }
        if !options.host_only {
            let stats = Arc::clone(&context.connector.secrets);
            host.secrets = Some(Arc::clone(&stats));
            let resource = resource::secrets(&options.system_namespace);
            let sink = SecretSink::new(sender.inbox.clone());
            host.spawn_watch(resource, &session, Arc::default(), stats, sender.at(WatchId::Secrets), sink);
        }
        host
    }

    fn open_session(&mut self, client: Client) -> watch::Receiver<Session> {
        let (sender, receiver) = watch::channel(Session { client: Some(client), ..Session::default() });
        self.sessions.push(sender);
        receiver
    }

    fn spawn_watch(
        &mut self,
        resource: Resource,
        session: &watch::Receiver<Session>,
        streaming: Arc<Streaming>,
        stats: Arc<WatchStats>,
        sender: Sender,
        sink: impl Sink + Sync + 'static,
    ) {
        let watch = Watch {
            cluster: "".into(),
            resource,
            session: session.clone(),
            streaming,
            outages: self.cluster.outages.clone(),
            turns: None,
            stats,
            sender,
            sink,
        };
        self.tasks.spawn(watch.run());
    }

    /// Whether the initial list of each watch has completed, or has failed in a way that is not worth waiting for.
    pub(super) fn is_settled(&self) -> bool {
        self.cluster.is_settled() && self.site_report.as_ref().is_none_or(|watch| watch.is_settled)
    }

    /// Whether the site report covers all lists of a cluster, so that start-up need not wait for that cluster.
    pub(super) fn is_reported(&self, scope: &Scope) -> bool {
        let report = self.site_report.as_ref().and_then(|watch| watch.latest()?.scopes.get(scope));
        report.is_some_and(|report| report.lists.values().all(|state| *state != ListState::Unread))
    }

    /// Deletes the saved objects of a watch once it is certain that their CRD was uninstalled.
    pub(super) fn delete_objects_of_missing_kind(&mut self, index: usize, pending: &mut Pending) {
        let Some(watched) = self.cluster.confirm_missing(index) else { return };
        let mut cache = lock(&watched.cache);
        for (key, _) in cache.drain() {
            pending.inventory.without_crd.extend(cache.has_lost_crd.then(|| key.clone()));
            pending.observations.insert(key, None);
        }
    }
}
