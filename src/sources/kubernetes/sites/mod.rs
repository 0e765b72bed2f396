//! Watches the Site objects, which link this installation to others, and reads the reports and heartbeats of those
//! sites.
//!
//! Each site writes its report (SiteReport objects) and a heartbeat Lease to its own namespace, its *inbox*, in the
//! host cluster of every other *server* site. An *agent* site only writes; servers also read the other sites' reports.
//! A `Collector` receives the copies from all servers, and decides which report of each site to use.
//!
//! ```text
//!   host ── Sites, Secrets ──► a connection to each server ── SiteReports, Leases ──► Collector ──► SiteEvent
//! ```
//!
//! An installation that is not linked has only the watch of the Sites.

mod connection;
mod mirror;
mod objects;
pub(crate) mod one_shot;

use std::{
    collections::BTreeSet,
    mem::take,
    sync::{Arc, PoisonError},
    time::Duration,
};

use kube::Client;
use mcdns_config::Settings;
use mcdns_crds::site::{SiteSpec, SiteStatus};
use mcdns_model::{
    check::{Cause, Finding, Reason, Severity},
    collections::SortedMap,
    discovery::InventoryOptions,
    report::SiteReport,
    site::{Links, SiteName, SiteRole},
};
use mcdns_runtime::{Gap, SourceStatus};
use mcdns_sites::{LinkMemory, SiteEvent, report::Objects, transport::Collector};
use tokio::{
    sync::{Notify, watch},
    time::{Instant, timeout_at},
};

use super::{
    Connect,
    connector::ConnectorContext,
    now,
    watch::{Outages, Session},
};
use connection::Connection;
use mirror::{Mirror, WatchTarget};
use objects::{Site, SiteDirectory};

/// How long start-up waits for the list of Sites, and then again for the first read of all servers. This wait is called
/// *catching up*.
const CATCH_UP_LIMIT: Duration = Duration::from_secs(10);
/// The longest wait for the Sites if the host's other kinds are unreadable.
const UNREAD_HOST_LIMIT: Duration = Duration::from_millis(500);
/// The polling interval while catching up, because a watch sends no notification when it fails.
const CATCH_UP_TICK: Duration = Duration::from_millis(20);
/// The interval of checks for missed heartbeats and failures.
const TICK: Duration = Duration::from_secs(1);

/// Receives the local site's name, all Sites, and the clients of the other servers.
type Listener =
    dyn Fn(&SiteName, SortedMap<SiteName, (SiteSpec, SiteStatus)>, SortedMap<SiteName, Client>) + Send + Sync;

/// Follows the Sites in the host, and the reports and heartbeats at every server.
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct SiteReader {
    common: Arc<ConnectorContext>,
    is_host_only: bool,
    wake: Arc<Notify>,
    host: watch::Sender<Session>,
    sites: Mirror<Result<Site, String>>,
    /// The parsed Sites; `None` until they are listed.
    directory: Option<SiteDirectory>,
    /// An empty `SiteDirectory`, used before the Sites are listed.
    unlinked: SiteDirectory,
    memory: LinkMemory,
    /// Whether the local site's report has changed the remembered links in `memory` since `directory` was built.
    is_memory_changed: bool,
    /// Whether the host's objects, including the local report, have been read.
    is_host_read: bool,
    connections: SortedMap<SiteName, Connection>,
    collector: Collector,
    listener: Box<Listener>,
    events: Vec<SiteEvent>,
    started: Instant,
    next_tick: Instant,
    /// When the Sites were first listed. While this is set, events are withheld; it is cleared once the servers'
    /// reports and heartbeats have been tried.
    listed_at: Option<Instant>,
    /// Whether the runtime has loaded links from the state directory.
    has_saved_links: bool,
    /// Whether events are withheld until the host's other objects are read, so that the runtime keeps its saved links.
    /// Fresh links would let the site become ready and write its report too early.
    awaits_host: bool,
    /// Whether the latest local report shows that this site is linked.
    has_linked_report: bool,
    /// A server that may have a newer version of the local site's report than this replica. See
    /// [`Collector::server_ahead`].
    server_ahead: Option<SiteName>,
    findings: Vec<Finding>,
}

/// A wait until the Sites and all servers have been read, or have failed.
#[derive(Clone, Copy)]
pub(crate) struct CatchUp {
    since: Instant,
    sites_limit: Duration,
    /// How often the watch of the Sites had failed when the wait began.
    failures: u64,
}

impl SiteReader {
    /// Starts to watch the Sites. `saved` is from the state directory; `connect` replaces the clients, for tests.
    pub fn start(
        client: Client,
        settings: &Settings,
        saved: (Links, SortedMap<SiteName, Objects>),
        connect: Option<Connect>,
        listener: Box<Listener>,
    ) -> Self {
        let (namespace, wake) = (settings.system_namespace.value.clone(), Arc::default());
        let host = watch::Sender::new(Session { client: Some(client.clone()), ..Session::default() });
        let target = WatchTarget { site: "", session: &host, outages: &Outages::default(), wake: &wake };
        let sites = Mirror::start(&target, objects::sites(&namespace), |site| Site::parse(&site));
        let unlinked = SiteDirectory::new(settings.site_options().name, &namespace);
        let common = ConnectorContext {
            host: Some(client),
            karmada: None,
            namespace,
            inventories: InventoryOptions::default(),
            token_files: Vec::new(),
            secrets: Arc::default(),
            connect,
            clients: Arc::default(),
        };
        Self {
            common: Arc::new(common),
            is_host_only: settings.kubernetes.host_only.value,
            wake,
            host,
            sites,
            directory: None,
            unlinked,
            memory: LinkMemory::new(saved.0.clone()),
            is_memory_changed: false,
            is_host_read: false,
            connections: SortedMap::new(),
            collector: Collector::new(saved.1),
            listener,
            events: Vec::new(),
            started: Instant::now(),
            next_tick: Instant::now(),
            listed_at: None,
            has_saved_links: !saved.0.is_empty(),
            awaits_host: !saved.0.is_empty(),
            has_linked_report: false,
            server_ahead: None,
            findings: Vec::new(),
        }
    }

    /// Waits until [`SiteReader::poll`] may have events. Cancel safe.
    pub(crate) async fn changed(&mut self) {
        if self.connections.is_empty() {
            self.wake.notified().await;
        } else if timeout_at(self.next_tick, self.wake.notified()).await.is_err() {
            self.next_tick = Instant::now() + TICK;
        }
        self.update();
    }

    /// Starts catching up. If the Sites are not listed yet, their watch retries at once, because the API server may
    /// have refused it only while starting.
    pub(crate) fn begin_catch_up(&mut self, is_host_read: bool) -> CatchUp {
        self.update();
        self.awaits_host &= !is_host_read;
        self.is_host_read |= is_host_read;
        let (failures, sites_limit) =
            (self.sites.failures(), if is_host_read { CATCH_UP_LIMIT } else { UNREAD_HOST_LIMIT });
        self.host.send_if_modified(|_| self.directory.is_none());
        CatchUp { since: Instant::now(), sites_limit, failures }
    }

    /// Waits until catching up is complete. Cancel safe.
    pub(crate) async fn catch_up(&mut self, wait: CatchUp) {
        loop {
            self.update();
            let is_over = if self.directory.is_some() {
                self.listed_at.is_none()
            } else {
                self.sites.failures() > wait.failures || wait.since.elapsed() >= wait.sites_limit
            };
            if is_over {
                break;
            }
            let _ = timeout_at(Instant::now() + CATCH_UP_TICK, self.wake.notified()).await;
        }
        if self.directory.is_none() && !self.was_linked() {
            self.events.push(SiteEvent::Links(Links::new()));
        }
    }

    /// Records a new version of the local report in the host.
    pub(crate) fn set_local_report(&mut self, report: &SiteReport) {
        self.has_linked_report = report.site.is_some();
        self.collector.note_own_report(report);
        if self.memory.note_report(report) {
            self.is_memory_changed = true;
            self.wake.notify_one();
        }
    }

    /// Returns the pending events, and whether the source status has changed.
    pub(crate) fn poll(&mut self) -> (Vec<SiteEvent>, bool) {
        if self.awaits_host || self.listed_at.is_some() {
            return (Vec::new(), false);
        }
        self.events.extend(self.collector.poll(now(), self.started.elapsed()));
        if self.directory.is_some() {
            self.server_ahead = self.collector.server_ahead();
        }
        let outdated = self.server_ahead.iter().map(|site| {
            format!(
                "site {site} may have a later report of this site than the host; check that the leader runs and \
                 reaches that site"
            )
        });
        let unreadable = self.sites.problem().filter(|_| match &self.directory {
            Some(directory) => directory.own_site().is_some(),
            None => self.was_linked(),
        });
        let unreadable = unreadable.map(|why| format!("this site is linked, but its {why}"));
        let warning = |message| Finding::new(Reason::SiteUnreachable, message).with_severity(Severity::Warning);
        let of_servers = self.connections.iter().filter_map(|(site, one)| {
            Some(warning(format!("site {site}: {}", one.problem()?)).caused_by(Cause::Site(site.clone())))
        });
        let mut findings: Vec<_> = unreadable.into_iter().chain(outdated).map(warning).chain(of_servers).collect();
        findings.extend(self.directory.iter().flat_map(|directory| directory.findings.iter().cloned()));
        let has_links = self.events.iter().any(|event| matches!(event, SiteEvent::Links(_)));
        (take(&mut self.events), std::mem::replace(&mut self.findings, findings) != self.findings || has_links)
    }

    /// Adds the findings about sites to the status of the Kubernetes source. Also adds `Gap::Sites`, which marks the
    /// data as incomplete, while the other sites are unread or may have a newer report of this site.
    pub(crate) fn amend(&self, status: &mut SourceStatus) {
        status.findings.extend(self.findings.iter().cloned());
        let is_unread = self.listed_at.is_some() || self.directory.is_none() && self.was_linked();
        if !self.awaits_host && is_unread || self.server_ahead.is_some() {
            status.gaps.push(Gap::Sites);
        }
    }

    /// Whether the state directory or the local report shows that this site is linked.
    fn was_linked(&self) -> bool {
        self.has_saved_links || self.has_linked_report
    }

    /// Applies the changes from all watches.
    fn update(&mut self) {
        let added = self.update_directory();
        let Some(directory) = &self.directory else { return };
        // Checked before the changes are collected. Otherwise a list that completes in between would count as read
        // without having been collected.
        let is_tried = self
            .listed_at
            .is_some_and(|at| at.elapsed() >= CATCH_UP_LIMIT || self.connections.values().all(Connection::is_tried));
        for (server, connection) in &mut self.connections {
            self.events.extend(connection.check_token(server));
            self.events.extend(connection.collect_own(server, &mut self.collector));
            connection.collect(server, directory, &added, &mut self.collector, self.started.elapsed());
        }
        if is_tried {
            let elapsed = self.started.elapsed();
            self.events.extend(self.collector.poll(now(), elapsed));
            self.listed_at.take_if(|_| !self.collector.awaits_renewal(elapsed));
        }
    }

    /// Applies changed Sites. Returns the namespaces of new or changed sites.
    fn update_directory(&mut self) -> BTreeSet<String> {
        let mut table = self.sites.table();
        let is_memory_changed = take(&mut self.is_memory_changed);
        if !table.is_listed || take(&mut table.changed).is_empty() && !is_memory_changed && self.directory.is_some() {
            return BTreeSet::new();
        }
        let before = self.directory.take();
        let directory = before.as_ref().unwrap_or(&self.unlinked).with_sites(&table.objects, &mut self.memory);
        drop(table);
        self.events.extend(directory.events_since(before.as_ref()));
        self.collector.set_links(&directory.own, &directory.links());
        // The local report may arrive after the Sites, and add links whose Site objects were deleted. The wait then
        // starts again, so that those servers are tried too.
        let has_new_links =
            |before: &SiteDirectory| before.sites.len() < directory.sites.len() || before.own != directory.own;
        if before.as_ref().is_none_or(|before| !self.is_host_read && has_new_links(before)) {
            self.listed_at = Some(Instant::now());
            for (name, site) in &directory.sites {
                if site.link.is_deleted
                    || site.status.conditions.iter().any(|one| one.kind == "Ready" && one.status == "True")
                {
                    self.collector.note_ready_status(name);
                }
            }
        }
        let before = before.unwrap_or_else(|| self.unlinked.clone());
        self.update_connections(&directory, &before);
        let others = self.connections.keys().filter(|site| **site != directory.own);
        let clients = others.map(|site| (site.clone(), connection::client(site, &self.common))).collect();
        let sites = directory.sites.iter().map(|(name, site)| (name.clone(), (site.spec.clone(), site.status.clone())));
        (self.listener)(&directory.own, sites.collect(), clients);
        self.directory.insert(directory).namespaces_since(&before)
    }

    fn update_connections(&mut self, directory: &SiteDirectory, before: &SiteDirectory) {
        let mut known = take(&mut self.connections);
        known.retain(|_, _| before.own == directory.own);
        for (name, site) in directory.sites.iter().filter(|(_, site)| site.link.role == SiteRole::Server) {
            let is_own = *name == directory.own;
            let Some(own) = directory.own_site().filter(|_| is_own || !self.is_host_only) else { continue };
            // A site that is linked again has a new epoch (the number of its link) and a new token, so its connection
            // is not reused.
            let is_same = |name: &SiteName| before.epoch_of(name) == directory.epoch_of(name);
            let mut connection = match known.remove(name).filter(|_| is_same(name) && is_same(&directory.own)) {
                Some(connection) => connection,
                None if is_own => Connection::new(self.common.host.clone()),
                None => Connection::open(name, &site.settings, &self.common, own.spec.namespace.clone()),
            };
            connection.update_settings(&site.settings);
            if own.link.role == SiteRole::Server {
                connection.watch(if is_own { "" } else { name }, directory.others_selector(name), &self.wake);
            }
            self.connections.insert(name.clone(), connection);
        }
        let mut clients = self.common.clients.write().unwrap_or_else(PoisonError::into_inner);
        clients.retain(|name, _| self.connections.contains_key(name));
    }
}
