//! The connection to the Kubernetes API server of one linked site with the role server, which may be the local site.
//!
//! Each site writes its report (SiteReport objects) and a heartbeat Lease to its own namespace, its *inbox*, in the
//! host cluster of every other *server* site. An *agent* site only writes; servers also read the other sites' reports.
//! A `Collector` receives the copies from all servers, and decides which report of each site to use.

use std::{
    collections::BTreeSet,
    mem::take,
    sync::{Arc, PoisonError},
    time::Duration,
};

use http::Request;
use kube::{Client, client::Body};
use mcdns_crds::report::SiteReportSpec;
use mcdns_model::{report::SiteReport, site::SiteName};
use mcdns_sites::{
    SiteEvent,
    report::COPY_NAME,
    transport::{Collector, HEARTBEAT_PERIOD, Heartbeat, ISOLATION},
};
use tokio::{
    sync::{Notify, mpsc, oneshot, watch},
    task::JoinSet,
    time::{Instant, sleep},
};
use tower::BoxError;

use super::{
    mirror::{Mirror, WatchTarget},
    objects::{self, SiteDirectory},
};
use crate::kubernetes::{
    aggregator::{Message, Sender, SenderId},
    connector::{Connector, ConnectorContext, Signals},
    member_spec::ConnectionSettings,
    resource::Resource,
    site_report::read_report,
    watch::{Outages, Session},
};

/// The time limit for a server's first response.
const FIRST_RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause between attempts to read a server's copy of this site's report.
const RETRY: Duration = Duration::from_secs(2);

/// The client and the watches of one API server.
pub(super) struct Connection {
    session: Arc<watch::Sender<Session>>,
    settings: watch::Sender<ConnectionSettings>,
    signals: Arc<Signals>,
    outages: Outages,
    progress: watch::Sender<Progress>,
    opened: Instant,
    /// Receives the remote server's copy of the local site's report, which is read once, at first contact.
    own_copy: Option<oneshot::Receiver<Option<Arc<SiteReport>>>>,
    /// The watches of SiteReports and heartbeat Leases. `None` if the local site is an agent.
    watches: Option<(Mirror<SiteReportSpec>, Mirror<Option<Heartbeat>>)>,
    /// The field selector of the watch of the reports.
    selector: String,
    /// When the watches reconnect, unless a Lease changes first.
    reconnect_at: Instant,
    is_quiet: bool,
    /// The last value of [`SiteEvent::TokenRejected`].
    is_rejected: Option<bool>,
    tasks: JoinSet<()>,
}

#[derive(Default)]
struct Progress {
    /// The error in the Site or its Secret.
    misconfigured: Option<String>,
    awaits_response: bool,
}

impl Connection {
    pub(super) fn new(client: Option<Client>) -> Self {
        Self {
            session: Arc::new(watch::Sender::new(Session { client, ..Session::default() })),
            settings: watch::Sender::default(),
            signals: Arc::default(),
            outages: Outages::default(),
            progress: watch::Sender::default(),
            opened: Instant::now(),
            own_copy: None,
            watches: None,
            selector: String::new(),
            reconnect_at: Instant::now() + ISOLATION,
            is_quiet: false,
            is_rejected: None,
            tasks: JoinSet::new(),
        }
    }

    /// Connects to another server, and reads the copy of this site's report from the namespace `inbox`.
    pub(super) fn open(
        site: &SiteName,
        settings: &ConnectionSettings,
        common: &Arc<ConnectorContext>,
        inbox: String,
    ) -> Self {
        let (mut this, (sender, mut messages)) = (Self::new(None), mpsc::channel(1));
        this.update_settings(settings);
        this.progress.send_modify(|progress| progress.awaits_response = true);
        let connector = Connector::new(site, common, &this.session, &Sender::new(SenderId::default(), sender));
        this.tasks.spawn(connector.run(this.settings.subscribe(), Arc::clone(&this.signals)));
        let progress = this.progress.clone();
        this.tasks.spawn(async move {
            while let Some(message) = messages.recv().await {
                if let Message::SettingsChecked(_, why) = message {
                    progress.send_modify(|progress| progress.misconfigured = why);
                }
            }
        });
        let (progress, mut session) = (this.progress.clone(), this.session.subscribe());
        let (sender, own_copy) = oneshot::channel();
        this.own_copy = Some(own_copy);
        this.tasks.spawn(async move {
            let end_wait = || progress.send_modify(|progress| progress.awaits_response = false);
            let copy = loop {
                let client =
                    session.wait_for(|session| session.client.is_some()).await.map(|session| session.client.clone());
                let Ok(Some(client)) = client else { return };
                if let Ok(copy) = read_report(&client, &inbox, COPY_NAME).await {
                    break copy;
                }
                end_wait();
                sleep(RETRY).await;
            };
            let _ = sender.send(copy);
            end_wait();
        });
        this
    }

    /// Starts to watch the SiteReports that match `selector` and all heartbeat Leases, unless these watches are
    /// running. `site` is empty for the local host cluster.
    pub(super) fn watch(&mut self, site: &str, selector: String, wake: &Arc<Notify>) {
        if selector != self.selector {
            (self.selector, self.watches) = (selector, None);
        }
        let target = WatchTarget { site, session: &self.session, outages: &self.outages, wake };
        self.watches.get_or_insert_with(|| {
            let reports = Resource { fields: self.selector.clone(), ..objects::reports() };
            let reports = Mirror::start(&target, reports, objects::parse_report);
            (reports, Mirror::start(&target, objects::heartbeats(), |lease| objects::parse_heartbeat(&lease)))
        });
    }

    pub(super) fn update_settings(&self, settings: &ConnectionSettings) {
        self.settings.send_if_modified(|known| std::mem::replace(known, settings.clone()) != *settings);
    }

    /// Whether everything was read, or an attempt has failed.
    pub(super) fn is_tried(&self) -> bool {
        let progress = self.progress.borrow();
        let is_listed = self.watches.as_ref().is_none_or(|(reports, leases)| reports.is_tried() && leases.is_tried());
        progress.misconfigured.is_some()
            || if progress.awaits_response { self.opened.elapsed() >= FIRST_RESPONSE_TIMEOUT } else { is_listed }
    }

    /// Passes this server's copy of the local report to the collector, once it has been read.
    pub(super) fn collect_own(&mut self, server: &SiteName, collector: &mut Collector) -> Option<SiteEvent> {
        collector.set_own_copy(server, self.own_copy.as_mut()?.try_recv().ok()?)
    }

    /// Returns an event if this `server` has begun or ceased to reject the token.
    pub(super) fn check_token(&mut self, server: &SiteName) -> Option<SiteEvent> {
        let is_rejected = self.watches.as_ref()?.0.is_unauthorized();
        let is_changed = self.is_rejected.replace(is_rejected) != Some(is_rejected);
        is_changed.then(|| SiteEvent::TokenRejected(server.clone(), is_rejected))
    }

    /// Why the server cannot be read.
    pub(super) fn problem(&self) -> Option<String> {
        let of_watches = || self.watches.as_ref().and_then(|(reports, leases)| reports.problem().or(leases.problem()));
        self.progress.borrow().misconfigured.clone().or_else(of_watches)
    }

    /// Passes the changed reports and heartbeats at this server to the collector. Those in `added_namespaces` are
    /// passed even if unchanged.
    pub(super) fn collect(
        &mut self,
        server: &SiteName,
        directory: &SiteDirectory,
        added_namespaces: &BTreeSet<String>,
        collector: &mut Collector,
        elapsed: Duration,
    ) {
        let Some((reports, leases)) = &self.watches else { return };
        let (mut reports, mut leases) = (reports.table(), leases.table());
        let (changed, renewed) = (take(&mut reports.changed), take(&mut leases.changed));
        for namespace in changed.union(added_namespaces) {
            directory.collect_report(server, namespace, &reports.objects, collector);
        }
        for namespace in renewed.union(added_namespaces) {
            directory.collect_heartbeat(server, namespace, &leases.objects, collector, elapsed);
        }
        // The local site renews a Lease at every server, so Lease events should keep arriving. If they stop, the
        // connections may have died unnoticed, and are reopened.
        let now = Instant::now();
        if !renewed.is_empty() {
            self.reconnect_at = now + ISOLATION;
            // If Lease events have just resumed, an outage has ended. The watches may have counted no failure, because
            // each reconnect cancels their request. They reconnect once more, because one may be in a long backoff.
            if take(&mut self.is_quiet) {
                self.outages.record();
                self.session.send_modify(|_| {});
            }
        } else if now >= self.reconnect_at {
            (self.reconnect_at, self.is_quiet) = (now + HEARTBEAT_PERIOD, true);
            self.session.send_modify(|_| {});
            self.signals.secret_changed.notify_one();
        }
    }
}

/// Returns a client that uses the current address and token of a server for each request.
pub(super) fn client(site: &SiteName, common: &ConnectorContext) -> Client {
    let (site, clients) = (site.clone(), Arc::clone(&common.clients));
    let service = tower::service_fn(move |request: Request<Body>| {
        let client = clients.read().unwrap_or_else(PoisonError::into_inner).get(&site).map(|one| one.client.clone());
        async move { Ok::<_, BoxError>(client.ok_or("its Secret has not been read")?.send(request).await?) }
    });
    Client::new(service, "default")
}
