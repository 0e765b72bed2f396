//! The state of a cluster's watches, and the tasks of a member cluster: its connector, its health probes and its
//! watches.
//!
//! An *inventory entry* is the object that registers a member cluster: a KubeFedCluster, a Karmada or Flomesh Cluster,
//! or an Argo CD cluster Secret. A watch is *settled* once start-up need not wait for it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use kube::Client;
use mcdns_api::StandingKind;
use mcdns_model::{
    ClusterName, Inventory, Object, ObjectKey, ResourceKind, Scope, Timestamp, Unreadable,
    discovery::InventoryOptions,
    health::{Monitor, ProbeOutcome, Thresholds, VerdictCondition},
};
use tokio::{
    sync::{oneshot, watch},
    task::JoinSet,
    time::Instant,
};

use super::{
    Clients, Connect, HealthOptions,
    aggregator::{Sender, WatchId},
    cache::{ObjectCache, ObjectSink, SharedCache, SharedInterner},
    connector::{Connector, Signals},
    crd::Crd,
    error::Server,
    health,
    member_spec::{ConnectionSettings, MemberSpec},
    report::WatchStats,
    resource::{self, Subscription},
    watch::{Session, Streaming, Watch},
};
use crate::objects::{ResourceType, Role};

/// The watches of one cluster.
#[derive(Default)]
pub(super) struct Cluster {
    pub(super) streaming: Arc<Streaming>,
    pub(super) watches: Vec<WatchState>,
    /// Whether policies or drains are known to exist, but were not recovered from a state directory.
    pub(super) awaits_traffic: bool,
}

/// A watch and its state.
pub(super) struct WatchState {
    pub(super) kind: ResourceKind,
    pub(super) row: &'static ResourceType,
    /// Which fields of the watched objects mcdns writes, if any.
    pub(super) standing: Option<StandingKind>,
    /// Advice for when the API server does not serve the kind.
    pub(super) install_help: Option<&'static str>,
    pub(super) cache: SharedCache,
    pub(super) stats: Arc<WatchStats>,
    /// Whether listing has completed, or has failed in a way that is not worth waiting for.
    pub(super) settled: bool,
    /// Whether a complete list has reached the aggregator.
    pub(super) read: bool,
    missing: Missing,
    /// Starts the deferred Endpoints watch. The value is whether the cluster serves EndpointSlices.
    start_signal: Option<oneshot::Sender<bool>>,
}

/// How certain it is that the API server does not serve a kind.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Missing {
    No,
    /// The server returned 404. That proves little, because a starting server or a proxy can too.
    Reported,
    /// The server returned 404 or 403 while it was not starting. Used only for policies, drains and discovery kinds.
    Likely,
    /// The server returned 404 while it served the required kinds.
    Confirmed,
}

impl WatchState {
    /// Records that the initial list has completed or failed. All earlier changes have reached the aggregator.
    pub(super) fn settle(&mut self) {
        let report = self.stats.report();
        self.settled = true;
        self.read |= report.synced;
        if report.missing {
            self.missing = self.missing.max(Missing::Reported);
        }
    }

    /// True once all objects of the kind are known. A server that does not have the kind has none.
    pub(super) fn is_known(&self) -> bool {
        let is_optional = !self.is_awaited() && !self.row.is_discovery();
        self.read || self.missing >= Missing::Likely || (self.missing == Missing::Reported && is_optional)
    }

    /// Whether start-up need not wait for this watch. That includes the Endpoints watch before it starts, and a failing
    /// discovery watch, for which the aggregator has a separate timeout.
    fn is_settled(&self) -> bool {
        self.settled || self.start_signal.is_some() || (self.row.is_discovery() && self.stats.report().error.is_some())
    }

    /// Whether names or targets cannot exist without this kind. An API server that lacks it is still starting, or is
    /// the wrong server.
    fn is_required(&self) -> bool {
        matches!(self.row.role, Role::RequiredNames | Role::RequiredTargets)
    }

    /// True if a replica without earlier state must not answer before the kind is known.
    fn is_awaited(&self) -> bool {
        self.is_required() || self.row.is_traffic()
    }

    /// Whether the watched objects affect which DNS names exist.
    pub(super) fn defines_names(&self) -> bool {
        matches!(self.row.role, Role::RequiredNames | Role::OptionalNames | Role::Traffic)
    }

    /// Whether all DNS records depend on the watched kind.
    pub(super) fn affects_all_records(&self) -> bool {
        !matches!(self.row.role, Role::OptionalNames | Role::Discovery)
    }
}

/// The parameters for starting the watches of a cluster.
#[derive(Clone, Copy)]
pub(super) struct WatchContext<'a> {
    pub(super) scope: &'a Scope,
    pub(super) session: &'a watch::Receiver<Session>,
    /// The connection for the kinds of Karmada, if another API server has them.
    pub(super) karmada: Option<&'a watch::Receiver<Session>>,
    pub(super) sender: &'a Sender,
    pub(super) host_only: bool,
    pub(super) annotation_prefix: Option<&'a Arc<str>>,
    pub(super) interner: &'a SharedInterner,
    pub(super) server: Server,
}

impl Cluster {
    /// Starts a watch for each resource, and seeds its cache from `recovered`.
    pub(super) fn spawn(
        &mut self,
        resources: Vec<Subscription>,
        mut recovered: BTreeMap<ObjectKey, Arc<Object>>,
        start: &WatchContext<'_>,
        tasks: &mut JoinSet<()>,
    ) {
        let WatchContext { scope, session, karmada, sender, host_only, annotation_prefix, interner, server } = *start;
        let cluster: ClusterName = match scope {
            Scope::Member(cluster) => Arc::clone(cluster),
            Scope::Host | Scope::World => "".into(),
        };
        let kinds: BTreeSet<_> = resources.iter().map(|(row, _)| row.resource_kind).collect();
        for (index, (row, resource)) in resources.into_iter().enumerate() {
            let kind = row.resource_kind;
            let covers = |key: &ObjectKey| {
                // The first DNSEndpoint watch takes over the objects of API groups that are no longer watched, and
                // deletes them.
                let are_endpoints =
                    matches!((kind, key.kind), (ResourceKind::DnsEndpoint(_), ResourceKind::DnsEndpoint(_)));
                row.produces(key.kind)
                    || (are_endpoints && !kinds.contains(&key.kind))
                    || (host_only
                        && super::host_status::key_of(&ObjectKey { kind, ..key.clone() })
                            .is_some_and(|status| status == *key))
            };
            let is_within = |key: &ObjectKey| resource.namespace.as_ref().is_none_or(|only| **only == *key.namespace);
            let objects = recovered.extract_if(.., |key, _| covers(key) && is_within(key));
            let cache = ObjectCache::recovered(objects);
            let (session, server) =
                karmada.filter(|_| row.is_in_karmada()).map_or((session, server), |session| (session, Server::Karmada));
            let stats = Arc::new(WatchStats::new(&resource.name).with_server(server));
            let sender = sender.at(WatchId::Objects(index));
            let (start_signal, has_slices) = oneshot::channel();
            self.watches.push(WatchState {
                kind,
                row,
                standing: row.written,
                install_help: row.install_help,
                cache: Arc::clone(&cache),
                stats: Arc::clone(&stats),
                settled: false,
                read: false,
                missing: Missing::No,
                start_signal: (kind == ResourceKind::Endpoints).then_some(start_signal),
            });
            let mut sink = ObjectSink::new(row, scope.clone(), cache, Arc::clone(&stats), sender.clone(), host_only);
            sink.annotation_prefix = annotation_prefix.cloned();
            sink.interner = Arc::clone(interner);
            sink.crd = session.borrow().client.clone().and_then(|client| Crd::new(client, row.host_crds()));
            // Some Karmada kinds come from an aggregated API server, whose support for streaming lists may differ, so
            // each Karmada watch detects that separately.
            let streaming = if row.is_in_karmada() { Arc::default() } else { Arc::clone(&self.streaming) };
            let mut watch = Watch {
                cluster: Arc::clone(&cluster),
                resource,
                session: session.clone(),
                streaming,
                stats,
                sender,
                sink,
            };
            tasks.spawn(async move {
                // Only the Endpoints watch waits here. For other kinds, the sender is already dropped.
                if has_slices.await == Ok(true) {
                    watch.resource.exclude_managed_endpoints();
                }
                watch.run().await;
            });
        }
    }

    /// Starts the Endpoints watch once the EndpointSlices are known. The first Endpoints list removes the placeholder
    /// endpoints that stand in for an unread member, so an earlier start would leave Services without any.
    pub(super) fn begin_endpoints(&mut self) {
        let slices =
            self.watches.iter().find(|watched| watched.kind == ResourceKind::EndpointSlice && watched.is_known());
        let Some(has_slices) = slices.map(|slices| slices.read) else { return };
        for start_signal in self.watches.iter_mut().filter_map(|watched| watched.start_signal.take()) {
            // Sending fails only if the cluster's tasks have been stopped.
            let _ = start_signal.send(has_slices);
        }
    }

    /// Confirms that an optional kind is not served, if it was never listed and the API server is healthy. Returns the
    /// watch only the first time.
    pub(super) fn confirm_missing(&mut self, index: usize) -> Option<&WatchState> {
        let is_healthy = self.is_healthy();
        let watched = self.watches.get_mut(index)?;
        let is_forbidden = watched.stats.refusal().is_some();
        let must_stay = watched.read || watched.install_help.is_some() || watched.row.is_discovery();
        if !is_healthy || is_forbidden || must_stay || watched.missing == Missing::Confirmed {
            return None;
        }
        watched.missing = Missing::Confirmed;
        Some(watched)
    }

    /// Stops waiting for missing or forbidden policies and drains, and for missing discovery kinds. Returns whether
    /// anything changed. `just_reported` is the watch that has just received such a response.
    ///
    /// A starting API server gives the same responses for kinds that it has, so an earlier response is trusted only if
    /// no required kind has ever failed.
    pub(super) fn accept_absences(&mut self, just_reported: Option<usize>) -> bool {
        let mut required = self.watches.iter().filter(|watched| watched.is_required());
        let never_failed = required.all(|watched| watched.missing == Missing::No && watched.stats.report().errors == 0);
        let (is_healthy, mut changed) = (self.is_healthy(), false);
        for (index, watched) in self.watches.iter_mut().enumerate() {
            let is_absent = just_reported == Some(index) || (never_failed && watched.missing == Missing::Reported);
            let is_hidden = self.awaits_traffic && watched.stats.refusal().is_some();
            let may_be_absent = watched.row.is_traffic() && !is_hidden || watched.row.is_discovery();
            if is_healthy && is_absent && may_be_absent && !watched.is_known() {
                (watched.missing, changed) = (Missing::Likely, true);
            }
        }
        changed
    }

    /// Records that policies or drains exist, so that a forbidden list of them counts as unread rather than empty.
    pub(super) fn await_traffic(&mut self) {
        self.awaits_traffic = true;
        for watched in self.watches.iter_mut().filter(|one| one.row.is_traffic() && one.missing == Missing::Likely) {
            if watched.stats.refusal().is_some() {
                watched.missing = Missing::Reported;
            }
        }
    }

    /// Whether the API server serves the required kinds that all Kubernetes versions have.
    fn is_healthy(&self) -> bool {
        let is_served = |watched: &WatchState| {
            let report = watched.stats.report();
            watched.read && report.error.is_none() && !report.missing
        };
        self.watches.iter().filter(|one| one.is_required() && one.kind != ResourceKind::EndpointSlice).all(is_served)
    }

    /// Whether all watches are settled.
    pub(super) fn is_settled(&self) -> bool {
        self.watches.iter().all(WatchState::is_settled)
    }

    /// Whether every kind has been listed or has failed.
    pub(super) fn is_tried(&self) -> bool {
        self.watches.iter().all(|watched| watched.is_settled() || watched.stats.report().error.is_some())
    }

    /// Whether queries can be answered: all required kinds, policies and drains are known, or the host does not serve
    /// Domains.
    pub(super) fn can_answer(&self) -> bool {
        let is_without_zones = |watched: &WatchState| {
            watched.kind == ResourceKind::Domain && watched.missing != Missing::No && !watched.read
        };
        self.watches.iter().any(is_without_zones)
            || self.watches.iter().all(|watched| watched.is_known() || !watched.is_awaited())
    }

    /// The watches of discovery whose objects are not known yet.
    pub(super) fn unread_discovery(&self) -> impl Iterator<Item = &WatchState> {
        self.watches.iter().filter(|watched| watched.row.is_discovery() && !watched.is_known())
    }

    /// True if the kind was listed completely.
    pub(super) fn is_synced(&self, kind: ResourceKind) -> bool {
        self.watches.iter().any(|watched| watched.kind == kind && watched.stats.is_synced())
    }
}

/// A member's tasks, watches and health.
pub(super) struct Member {
    /// Distinguishes this member from earlier ones of the same name.
    pub(super) epoch: u64,
    pub(super) cluster: Cluster,
    pub(super) monitor: Monitor,
    /// The error in the member's inventory entry or Secret.
    pub(super) misconfigured: Option<String>,
    /// The UID of its namespace `kube-system`.
    pub(super) identity: Option<Arc<str>>,
    /// The outcome of the last probe, before thresholds are applied.
    pub(super) last_probe: Option<ProbeOutcome>,
    /// The unreadable kinds, as last reported; `None` until all kinds have been tried.
    pub(super) unreadable: Option<BTreeMap<ResourceKind, Unreadable>>,
    /// Whether the engine has been notified that the member's Services and endpoints are listed.
    pub(super) observed: bool,
    /// Whether the member started with objects from the state directory, or from before it was last removed.
    pub(super) known_before: bool,
    /// When its watches were started.
    pub(super) started: Instant,
    /// `lastProbeTime` in the host, and when this replica saw it change.
    pub(super) written: Option<(Timestamp, Instant)>,
    /// Whether the condition in the host took precedence over local probes at the last check.
    pub(super) written_counts: bool,
    /// When it was last probed.
    pub(super) probed: Option<Timestamp>,
    settings: watch::Sender<ConnectionSettings>,
    session: Arc<watch::Sender<Session>>,
    signals: Arc<Signals>,
    _tasks: JoinSet<()>,
}

/// State that members share.
pub(super) struct MemberContext {
    pub(super) host: Client,
    /// The Karmada API server, which may be the host.
    pub(super) karmada: Client,
    pub(super) inventories: InventoryOptions,
    pub(super) namespace: String,
    pub(super) health: HealthOptions,
    pub(super) connect: Option<Connect>,
    pub(super) clients: Clients,
    /// Shows whether changes of Secrets are being watched.
    pub(super) secrets: Arc<WatchStats>,
    pub(super) resources: Vec<Subscription>,
    pub(super) annotation_prefix: Option<Arc<str>>,
    pub(super) interner: SharedInterner,
    /// Whether the installation has a site name, so that it can be linked.
    pub(super) is_site: bool,
}

impl Member {
    /// Starts all tasks of a member.
    pub(super) fn spawn(
        common: &Arc<MemberContext>,
        name: &ClusterName,
        epoch: u64,
        spec: &MemberSpec,
        recovered: BTreeMap<ObjectKey, Arc<Object>>,
        sender: &Sender,
    ) -> Self {
        let (settings, updates) = watch::channel(spec.settings.clone());
        let (session, sessions) = watch::channel(Session::default());
        let session = Arc::new(session);
        let signals = Arc::new(Signals::default());
        let mut tasks = JoinSet::new();
        let mut cluster = Cluster::default();
        let known_before = recovered.contains_key(&ObjectKey::observed_member(name));
        let scope = Scope::Member(Arc::clone(name));
        let start = WatchContext {
            scope: &scope,
            session: &sessions,
            karmada: None,
            sender,
            host_only: false,
            annotation_prefix: common.annotation_prefix.as_ref(),
            interner: &common.interner,
            server: Server::Member(spec.settings.inventory),
        };
        cluster.spawn(resource::within(&common.resources, &spec.settings), recovered, &start, &mut tasks);
        let connector = Connector::new(name, common, &session, sender);
        tasks.spawn(connector.run(updates, Arc::clone(&signals)));
        tasks.spawn(health::follow(name.clone(), sessions, common.health, sender.clone(), Arc::clone(&signals)));
        let thresholds =
            Thresholds { failure: common.health.failure_threshold, success: common.health.success_threshold };
        Self {
            epoch,
            cluster,
            monitor: Monitor::new(thresholds),
            misconfigured: None,
            identity: None,
            last_probe: None,
            unreadable: None,
            observed: false,
            known_before,
            started: Instant::now(),
            written: None,
            written_counts: true,
            probed: None,
            settings,
            session,
            signals,
            _tasks: tasks,
        }
    }

    /// Its connection settings.
    pub(super) fn settings(&self) -> watch::Ref<'_, ConnectionSettings> {
        self.settings.borrow()
    }

    /// Whether the health in the member's inventory entry takes precedence over local probes, because it was written
    /// within `fresh`. A Karmada entry always does: if Karmada's proxy fails, the probes of all members fail at once.
    pub(super) fn has_fresh_health(&self, fresh: Duration) -> bool {
        self.settings().inventory == Some(Inventory::Karmada)
            || self.written.is_some_and(|(_, seen)| seen.elapsed() < fresh)
    }

    /// Describes the result of the probes, with advice that fits the member's inventory. `ready` is the condition that
    /// a KubeFedCluster gets.
    pub(super) fn describe_health(&self, ready: VerdictCondition) -> String {
        let settings = self.settings();
        let (problem, detail) = match self.monitor.outcome().filter(|_| settings.inventory.is_some()) {
            Some(ProbeOutcome::NotReady(detail)) => ("the API server is not ready", detail),
            Some(ProbeOutcome::Unauthorized(detail)) => ("the API server rejected the token", detail),
            Some(ProbeOutcome::CertificateRejected(detail)) => ("the API server's certificate is not accepted", detail),
            Some(ProbeOutcome::NotReachable(detail)) => ("the API server cannot be reached", detail),
            // An error in the connection settings comes with its own advice.
            Some(ProbeOutcome::Ready | ProbeOutcome::Misconfigured(_)) | None => return ready.message,
        };
        format!("{problem}: {detail}; {}", settings.advice())
    }

    /// Applies changed connection settings.
    pub(super) fn update_settings(&self, settings: &ConnectionSettings) {
        self.settings.send_if_modified(|current| {
            let changed = current != settings;
            current.clone_from(settings);
            changed
        });
    }

    /// Rereads the member's Secret if it is the one that changed.
    pub(super) fn secret_changed(&self, name: &str) {
        if self.settings.borrow().secret_ref.name == name {
            self.signals.secret_changed.notify_one();
        }
    }

    /// Makes all watches continue over new connections: the old ones may have died silently.
    pub(super) fn renew_watches(&self) {
        self.session.send_modify(|_| {});
    }

    /// Requests an immediate probe if the member is unready. Returns whether it did.
    pub(super) fn renew_health(&self) -> bool {
        let is_unready = self.monitor.outcome().is_some_and(|outcome| *outcome != ProbeOutcome::Ready);
        if is_unready {
            self.signals.renew_health.notify_one();
        }
        is_unready
    }

    /// True if there is a client for the member.
    pub(super) fn has_client(&self) -> bool {
        self.session.borrow().client.is_some()
    }

    /// Returns why the member has no client. An existing client stays in use despite invalid settings, which say
    /// nothing about the health of the member.
    pub(super) fn client_error(&self) -> Option<&String> {
        self.misconfigured.as_ref().filter(|_| !self.has_client())
    }

    /// Whether all its kinds have been listed or recovered. Forbidden Nodes and Endpoints are not awaited, because few
    /// targets depend on them.
    pub(super) fn is_read(&self) -> bool {
        let is_read = |watched: &WatchState| {
            let is_forbidden = || watched.stats.report().error.is_some_and(|error| error.reason == "Forbidden");
            watched.is_known()
                || (matches!(watched.kind, ResourceKind::Node | ResourceKind::Endpoints) && is_forbidden())
        };
        self.known_before || self.cluster.watches.iter().all(is_read)
    }

    /// Whether the member may have DNS names that discovery has neither listed nor recovered.
    pub(super) fn has_unread_names(&self) -> bool {
        !self.known_before && self.cluster.unread_discovery().next().is_some()
    }

    /// Whether the first batch need not wait for this member.
    pub(super) fn is_settled(&self) -> bool {
        self.client_error().is_some() || (self.cluster.is_settled() && self.monitor.outcome().is_some())
    }
}
