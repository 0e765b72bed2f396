//! The connection to the API server of one server site, which may be the own one.

use std::{
    collections::BTreeSet,
    mem::take,
    sync::{Arc, PoisonError},
    time::Duration,
};

use http::Request;
use kube::{Client, client::Body};
use mcdns_api::report::SiteReportSpec;
use mcdns_model::{report::SiteReport, site::SiteName};
use mcdns_report::COPY_NAME;
use mcdns_sites::{
    SiteEvent,
    transport::{Collector, HEARTBEAT_PERIOD, Heartbeat, ISOLATION},
};
use tokio::{
    sync::{Notify, mpsc, oneshot, watch},
    task::JoinSet,
    time::{Instant, sleep},
};
use tower::BoxError;

use super::{
    mirror::{Mirror, Origin},
    objects::{self, Directory},
};
use crate::kubernetes::{
    aggregator::{Message, Sender, SenderId},
    keeper::{Keeper, Signals},
    member::Common,
    member_spec::Reach,
    resource::Resource,
    site_report::read_report,
    watch::Link,
};

/// The time limit for a server's first answer.
const FIRST_ANSWER: Duration = Duration::from_secs(5);
/// The pause between attempts to read the own report there.
const RETRY: Duration = Duration::from_secs(2);

/// The client and the watches of one API server.
pub(super) struct Connection {
    link: Arc<watch::Sender<Link>>,
    reach: watch::Sender<Reach>,
    signals: Arc<Signals>,
    progress: watch::Sender<Progress>,
    opened: Instant,
    /// This site's own report, as another server has it when it is first reached.
    own_copy: Option<oneshot::Receiver<Option<Arc<SiteReport>>>>,
    /// `None` at an agent.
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
    /// What is wrong with the Site or its Secret.
    misconfigured: Option<String>,
    awaits_answer: bool,
}

impl Connection {
    pub(super) fn new(client: Option<Client>) -> Self {
        Self {
            link: Arc::new(watch::Sender::new(Link { client, ..Link::default() })),
            reach: watch::Sender::default(),
            signals: Arc::default(),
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

    /// Connects to another server, and reads what it has in this site's `inbox`.
    pub(super) fn open(site: &SiteName, reach: &Reach, common: &Arc<Common>, inbox: String) -> Self {
        let (mut this, (sender, mut messages)) = (Self::new(None), mpsc::channel(1));
        this.set_reach(reach);
        this.progress.send_modify(|progress| progress.awaits_answer = true);
        let keeper = Keeper::new(site, common, &this.link, &Sender::new(SenderId::default(), sender));
        this.tasks.spawn(keeper.run(this.reach.subscribe(), Arc::clone(&this.signals)));
        let progress = this.progress.clone();
        this.tasks.spawn(async move {
            while let Some(message) = messages.recv().await {
                if let Message::SettingsChecked(_, why) = message {
                    progress.send_modify(|progress| progress.misconfigured = why);
                }
            }
        });
        let (progress, mut link) = (this.progress.clone(), this.link.subscribe());
        let (sender, own_copy) = oneshot::channel();
        this.own_copy = Some(own_copy);
        this.tasks.spawn(async move {
            let end_wait = || progress.send_modify(|progress| progress.awaits_answer = false);
            let copy = loop {
                let client = link.wait_for(|link| link.client.is_some()).await.map(|link| link.client.clone());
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

    /// Follows the selected reports and all heartbeats, unless it does already. `site` is empty for the host.
    pub(super) fn watch(&mut self, site: &str, selector: String, wake: &Arc<Notify>) {
        if selector != self.selector {
            (self.selector, self.watches) = (selector, None);
        }
        let origin = Origin { site, link: &self.link, wake };
        self.watches.get_or_insert_with(|| {
            let reports = Resource { fields: self.selector.clone(), ..objects::reports() };
            let reports = Mirror::start(&origin, reports, objects::parse_report);
            (reports, Mirror::start(&origin, objects::heartbeats(), |lease| objects::parse_heartbeat(&lease)))
        });
    }

    pub(super) fn set_reach(&self, reach: &Reach) {
        self.reach.send_if_modified(|known| std::mem::replace(known, reach.clone()) != *reach);
    }

    /// Whether everything was read, or an attempt has failed.
    pub(super) fn is_tried(&self) -> bool {
        let progress = self.progress.borrow();
        let is_listed = self.watches.as_ref().is_none_or(|(reports, leases)| reports.is_tried() && leases.is_tried());
        progress.misconfigured.is_some()
            || if progress.awaits_answer { self.opened.elapsed() >= FIRST_ANSWER } else { is_listed }
    }

    /// Gives the collector the own report at this `server`, once it has been read.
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

    /// Gives the collector what has changed at this `server`, and everything in the namespaces `also`.
    pub(super) fn collect(
        &mut self,
        server: &SiteName,
        directory: &Directory,
        also: &BTreeSet<String>,
        collector: &mut Collector,
        elapsed: Duration,
    ) {
        let Some((reports, leases)) = &self.watches else { return };
        let (mut reports, mut leases) = (reports.table(), leases.table());
        let (changed, renewed) = (take(&mut reports.changed), take(&mut leases.changed));
        for namespace in changed.union(also) {
            directory.collect_report(server, namespace, &reports.objects, collector);
        }
        for namespace in renewed.union(also) {
            directory.collect_heartbeat(server, namespace, &leases.objects, collector, elapsed);
        }
        // Every server has a Lease of this replica. Without its renewals, the connections may have died unnoticed.
        let now = Instant::now();
        if !renewed.is_empty() {
            self.reconnect_at = now + ISOLATION;
            // The watch of the reports may still be in a long pause after its failures.
            self.link.send_if_modified(|_| take(&mut self.is_quiet));
        } else if now >= self.reconnect_at {
            (self.reconnect_at, self.is_quiet) = (now + HEARTBEAT_PERIOD, true);
            self.link.send_modify(|_| {});
            self.signals.secret_changed.notify_one();
        }
    }
}

/// Returns a client that uses the current address and token of a server for each request.
pub(super) fn client(site: &SiteName, common: &Common) -> Client {
    let (site, clients) = (site.clone(), Arc::clone(&common.clients));
    let service = tower::service_fn(move |request: Request<Body>| {
        let client = clients.read().unwrap_or_else(PoisonError::into_inner).get(&site).map(|one| one.client.clone());
        async move { Ok::<_, BoxError>(client.ok_or("its Secret has not been read")?.send(request).await?) }
    });
    Client::new(service, "default")
}
