//! The aggregator merges the messages of all watches and probes into batches, in order of arrival.
//!
//! An *inventory entry* is the object that registers a member cluster: a KubeFedCluster, a Karmada or Flomesh Cluster,
//! or an Argo CD cluster Secret. The *site report* is the leader's summary of what it has read from the members, stored
//! in the host's SiteReport objects.
//!
//! A *standing* is the current state of the fields that mcdns writes in an object. A *verdict* is the health status to
//! write to a KubeFedCluster. A *sighting* is an observed state of a cordon annotation. A watch is *settled* once
//! start-up need not wait for it.
//!
//! ```text
//!   watches, probes, Secrets ──► inbox ──► aggregator ──► pending (latest per object) ──► KubernetesBatch
//!                               (bounded)      │
//!                                              └─ starts, updates and stops members as inventory entries change
//! ```
//!
//! The inbox is fair, so a busy member cannot starve the others. While the receiver takes no batch, the aggregator
//! keeps only the latest state of each object. Memory is therefore bounded by the number of objects.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use mcdns_api::{FIELD_MANAGER, Standing, StandingChange, StandingKey};
use mcdns_model::{
    ClusterName, Condition, Inventories, InventoryReport, NodeFact, Object, ObjectKey, Observation, Resource,
    ResourceKind, Scope, Timestamp,
    check::Diagnostic,
    health::{ProbeOutcome, Verdict},
    report::TRAFFIC_CONDITION,
};
use mcdns_report::Version;
use mcdns_sites::operations::Sightings;
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
    time::{Instant, MissedTickBehavior},
};

use super::{
    Clients, HealthMode, Kubernetes, KubernetesBatch, Options, Report,
    cache::SecretSink,
    error::Server,
    host_status::{ClusterLocation, StatusObject},
    member::{Cluster, Member, MemberContext, WatchContext},
    member_spec::{MemberSpec, Route},
    now,
    report::WatchStats,
    resource,
    site_report::{self, ReportSink},
    watch::{Session, Streaming, Watch},
};
use crate::objects::{ResourceType, discovery_resources};

mod discovery;
mod inbox;
mod inventories;
mod lists;
mod members;
mod outage;
mod reporting;

pub(super) use inbox::{Changes, Message, Sender, SenderId, WatchId};

/// Capacity of the inbox. A message holds one chunk of a watch, and a full inbox pauses the watch.
const INBOX_CAPACITY: usize = 256;
/// Maximum number of messages processed between two attempts to send a batch.
const MAX_MESSAGES_PER_TURN: usize = 512;
/// How long the first batch waits for unresponsive members and for optional kinds of the host.
const FIRST_BATCH_TIMEOUT: Duration = Duration::from_secs(5);
/// Minimum time that the first batch waits for members after the host has been listed.
const MEMBER_GRACE: Duration = Duration::from_secs(2);
/// Pause after a batch with observations. Each batch has a fixed cost, and a thousand changes per second are common.
const BATCH_PAUSE: Duration = Duration::from_millis(8);
/// How often the state of the watches is published, and health conditions are checked for expiry.
const TICK: Duration = Duration::from_secs(1);
/// How long the objects of a removed cluster are retained. The deletion guard may keep serving them. If the cluster
/// returns, they are compared with its new lists to find what was deleted in the meantime.
const RETENTION: Duration = Duration::from_hours(24);
/// Number of probe periods after which the health conditions of a KubeFedCluster expire, unless they are rewritten.
const FRESH_PERIODS: u32 = 3;

/// The changes for the next batch.
#[derive(Default)]
struct Pending {
    observations: BTreeMap<ObjectKey, Option<Arc<Object>>>,
    standings: BTreeMap<StandingKey, Option<Standing>>,
    verdicts: BTreeMap<ClusterName, Option<Verdict>>,
    inventory: InventoryReport,
    report: Option<Version>,
    is_report_unusable: bool,
    sightings: Sightings,
    renewals: Vec<mpsc::Sender<()>>,
    /// Arrival time of the oldest change.
    since: Option<Instant>,
}

/// The inventory entry that is in effect for a cluster. Several inventories may list the same cluster.
struct ClusterEntry {
    key: ObjectKey,
    object: Arc<Object>,
    /// The object as last sent, with its effective health.
    emitted: Option<Arc<Object>>,
}

/// The last known objects of a member that is not being watched.
struct RetainedObjects {
    objects: BTreeMap<ObjectKey, Arc<Object>>,
    since: Instant,
}

/// Turns messages into batches and reports, and manages the members.
pub(super) struct Aggregator {
    options: Options,
    common: Arc<MemberContext>,
    clients: Clients,
    report: watch::Sender<Arc<Report>>,
    pub(super) diagnostics: watch::Sender<Vec<Diagnostic>>,
    host: Cluster,
    members: BTreeMap<ClusterName, Member>,
    inventories: Inventories,
    /// The connection settings of each inventory entry.
    specs: BTreeMap<ObjectKey, MemberSpec>,
    entries: BTreeMap<ClusterName, ClusterEntry>,
    /// Nodes of each member.
    nodes: BTreeMap<ClusterName, BTreeMap<Arc<str>, NodeFact>>,
    /// The members' Services and Ingresses as reconstructed from the statuses of ServiceDNSRecords and
    /// IngressDNSRecords. [`Aggregator::seed_from_status`] uses them for members that cannot be read.
    status_objects: Vec<StatusObject>,
    /// Cluster locations from the same statuses, for a server that reads only the host cluster.
    locations: BTreeMap<ClusterName, ClusterLocation>,
    /// The objects of members that are not started yet or were removed. A starting member takes them over.
    retained: BTreeMap<ClusterName, RetainedObjects>,
    has_recovered: bool,
    /// Progress of the initial lists of discovery.
    discovery: discovery::Phase,
    /// `None` if the site report is not watched.
    site_report: Option<lists::ReportWatch>,
    /// Whether [`Progress`](super::Progress) may have changed since the last batch.
    has_progress: bool,
    /// The field manager that last wrote the status of each KubeFedCluster.
    writers: BTreeMap<ClusterName, String>,
    /// When another controller last wrote cluster health, and its field manager.
    other_writer: Option<(Instant, String)>,
    /// The clusters whose verdict has been sent and not withdrawn.
    with_verdict: BTreeSet<ClusterName>,
    outage: outage::Outage,
    pending: Pending,
    epoch: u64,
    started: Instant,
    /// When the required kinds of the host had been listed.
    host_ready_at: Option<Instant>,
    first_sent: bool,
    /// The value of [`Aggregator::host_ready_at`] when the last batch was sent. With saved objects, the first batch may
    /// be sent before the host has been listed.
    host_ready_as_sent: Option<Instant>,
    inbox: mpsc::Sender<Message>,
    messages: mpsc::Receiver<Message>,
    _sessions: [watch::Sender<Session>; 2],
    _tasks: JoinSet<()>,
}

impl Aggregator {
    pub(super) fn new(setup: Kubernetes, clients: Clients, report: watch::Sender<Arc<Report>>) -> Self {
        let Kubernetes {
            client,
            options,
            discovery,
            annotation_prefix,
            karmada,
            recovered,
            connect,
            report_reader,
            is_site,
        } = setup;
        let discovered = discovery_resources(&discovery);
        let mut inventories = Inventories::new(&options.system_namespace);
        let mut recovered =
            recovered.into_iter().map(|(key, object)| (inventories.recover(key, &object), object)).collect();
        let disabled = discovery::take_disabled(&mut recovered, &discovered);
        let is_karmada_separate = karmada.is_some();
        let karmada = karmada.unwrap_or_else(|| client.clone());
        let (karmada_tx, karmada_rx) = watch::channel(Session { client: Some(karmada.clone()), ..Session::default() });
        let (inbox, messages) = mpsc::channel(INBOX_CAPACITY);
        let (session, sessions) = watch::channel(Session { client: Some(client.clone()), ..Session::default() });
        let (has_recovered, started) = (!recovered.is_empty(), Instant::now());
        let mut of_host = BTreeMap::new();
        let mut of_members: BTreeMap<ClusterName, BTreeMap<ObjectKey, Arc<Object>>> = BTreeMap::new();
        for (key, object) in recovered {
            match &key.scope {
                Scope::Host => of_host.insert(key, object),
                Scope::Member(cluster) => of_members.entry(Arc::clone(cluster)).or_default().insert(key, object),
                Scope::World => None,
            };
        }
        let mut tasks = JoinSet::new();
        let host_only = options.host_only;
        let mut resources = resource::of_host(&options.system_namespace, &options.endpoint_groups, host_only);
        resources.extend(resource::of_discovery(&discovered, &options.system_namespace, ResourceType::is_in_host));
        resource::limit_argocd(&mut resources, discovery.inventories.argocd_namespace.as_deref());
        let sender = Sender::new(SenderId::default(), inbox.clone());
        let (mut host, interner) = (Cluster::default(), Arc::default());
        let start = WatchContext {
            scope: &Scope::Host,
            session: &sessions,
            karmada: is_karmada_separate.then_some(&karmada_rx),
            sender: &sender,
            host_only,
            annotation_prefix: annotation_prefix.as_ref(),
            interner: &interner,
            server: Server::Host,
        };
        host.spawn(resources, of_host, &start, &mut tasks);
        let site_report = report_reader.map(|reader| {
            let (resource, latest) = (site_report::resource(&options.system_namespace), reader.latest().cloned());
            let (stats, sender) = (Arc::new(WatchStats::new(&resource.name)), sender.at(WatchId::Report));
            let (session, streaming, sink) =
                (sessions.clone(), Arc::clone(&host.streaming), ReportSink::new(reader, sender.clone()));
            tasks.spawn(
                Watch { cluster: "".into(), resource, session, streaming, stats: Arc::clone(&stats), sender, sink }
                    .run(),
            );
            lists::ReportWatch::new(stats, latest)
        });
        let secrets = Arc::new(WatchStats::new("Secret"));
        if !host_only {
            let watch = Watch {
                cluster: "".into(),
                resource: resource::secrets(&options.system_namespace),
                session: sessions,
                streaming: Arc::<Streaming>::default(),
                stats: Arc::clone(&secrets),
                sender: sender.at(WatchId::Secrets),
                sink: SecretSink::new(inbox.clone()),
            };
            tasks.spawn(watch.run());
        }
        let mut resources = resource::of_member(&options.selector);
        resources.extend(resource::of_discovery(&discovered, &options.system_namespace, |row| !row.is_in_host()));
        let common = MemberContext {
            host: client,
            karmada,
            inventories: discovery.inventories,
            namespace: options.system_namespace.clone(),
            health: options.health,
            connect,
            clients: Arc::clone(&clients),
            secrets,
            resources,
            annotation_prefix,
            interner,
            is_site,
        };
        let mut aggregator = Self {
            options,
            common: Arc::new(common),
            clients,
            report,
            diagnostics: watch::Sender::default(),
            host,
            members: BTreeMap::new(),
            inventories,
            specs: BTreeMap::new(),
            entries: BTreeMap::new(),
            nodes: BTreeMap::new(),
            status_objects: Vec::new(),
            locations: BTreeMap::new(),
            retained: of_members
                .into_iter()
                .map(|(name, objects)| (name, RetainedObjects { objects, since: started }))
                .collect(),
            has_recovered,
            discovery: if discovered.is_empty() { discovery::Phase::Done } else { discovery::Phase::Listing },
            site_report,
            has_progress: false,
            writers: BTreeMap::new(),
            other_writer: None,
            with_verdict: BTreeSet::new(),
            outage: outage::Outage::default(),
            pending: Pending::default(),
            epoch: 0,
            started,
            host_ready_at: None,
            first_sent: false,
            host_ready_as_sent: None,
            inbox,
            messages,
            _sessions: [session, karmada_tx],
            _tasks: tasks,
        };
        let observations = disabled.into_iter().map(|(key, object)| Observation { key, object }).collect();
        aggregator.apply_changes(&SenderId::default(), Changes { observations, ..Changes::default() });
        aggregator
    }

    /// Returns a sender for messages that do not come from a watch.
    pub(super) fn sender(&self) -> Sender {
        Sender::new(SenderId::default(), self.inbox.clone())
    }

    /// Sends batches until the receiver is dropped.
    pub(super) async fn run<T>(mut self, batches: mpsc::Sender<T>, convert: fn(KubernetesBatch) -> T) {
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            self.update_discovery_phase();
            let ready = self.is_ready();
            tokio::select! {
                message = self.messages.recv() => {
                    let Some(message) = message else { return };
                    self.handle(message);
                    self.handle_queued();
                }
                permit = batches.reserve(), if ready => {
                    let Ok(permit) = permit else { return };
                    let batch = self.batch();
                    let has_observations = !batch.observations.is_empty();
                    permit.send(convert(batch));
                    if has_observations {
                        // Messages queue up meanwhile, because waking for each costs more than processing it.
                        tokio::time::sleep(BATCH_PAUSE).await;
                        self.handle_queued();
                    }
                }
                _ = tick.tick() => {
                    if batches.is_closed() {
                        return;
                    }
                    self.expire_host_health();
                    self.has_progress |= self.changed_lists().is_some();
                    self.publish_report();
                }
            }
        }
    }

    /// Whether a batch should be sent.
    fn is_ready(&self) -> bool {
        // If the host is listed only after the first batch, its members start only then, and their saved objects may be
        // old. The next batch therefore waits for them, as a first batch does.
        if self.first_sent && self.host_ready_as_sent == self.host_ready_at {
            let Pending { observations, standings, verdicts, inventory, report, is_report_unusable, renewals, .. } =
                &self.pending;
            let is_empty = observations.is_empty() && standings.is_empty() && verdicts.is_empty() && report.is_none();
            let is_empty = is_empty && renewals.is_empty() && self.pending.sightings.is_empty();
            return !is_empty || *is_report_unusable || *inventory != InventoryReport::default() || self.has_progress;
        }
        let waited = self.started.elapsed() >= FIRST_BATCH_TIMEOUT;
        // Until the host is listed, a batch is sent only if there are saved objects. Otherwise, unread names would get
        // NXDOMAIN.
        let Some(since) = self.host_ready_at else { return waited && self.has_recovered };
        if self.discovery == discovery::Phase::Listing && !self.has_recovered {
            return false;
        }
        let has_report = self.site_report.as_ref().is_none_or(|watch| watch.is_settled);
        let mut unsettled = self.members.iter().filter(|(_, member)| !member.is_settled()).peekable();
        let is_host_settled = self.host.is_settled() && has_report;
        if is_host_settled && unsettled.peek().is_none() {
            return true;
        }
        let is_covered =
            is_host_settled && unsettled.all(|(name, _)| self.is_reported(&Scope::Member(Arc::clone(name))));
        (waited || is_covered) && since.elapsed() >= MEMBER_GRACE
    }

    fn batch(&mut self) -> KubernetesBatch {
        self.withdraw_verdicts();
        self.seed_from_status();
        let Pending {
            observations,
            standings,
            verdicts,
            inventory,
            report,
            is_report_unusable,
            sightings,
            renewals,
            since,
        } = std::mem::take(&mut self.pending);
        // Looking for changed list states visits every member, so it is skipped for a batch that has only object
        // changes.
        let is_routine = self.first_sent && !self.has_progress && inventory == InventoryReport::default();
        let lists = if is_routine { None } else { self.changed_lists() };
        if let Some((watch, lists)) = self.site_report.as_mut().zip(lists.as_ref()) {
            watch.sent = Some(lists.clone());
        }
        self.expire_retained();
        (self.has_progress, self.host_ready_as_sent) = (false, self.host_ready_at);
        let first = !std::mem::replace(&mut self.first_sent, true);
        KubernetesBatch {
            observations: observations.into_iter().map(|(key, object)| Observation { key, object }).collect(),
            standings: standings.into_iter().map(|(key, standing)| StandingChange { key, standing }).collect(),
            verdicts: verdicts.into_iter().collect(),
            inventory,
            lists,
            report,
            is_report_unusable,
            progress: self.progress(),
            // The first batch has no arrival time, because its delay would measure the API servers rather than mcdns.
            since: since.filter(|_| !first).map(Instant::into_std),
            first,
            has_host: self.host_ready_at.is_some(),
            sightings,
            renewals,
        }
    }

    /// Returns the member that sent a message; `None` if it was removed or replaced since.
    fn member(&mut self, from: &SenderId) -> Option<(ClusterName, &mut Member)> {
        let (name, epoch) = from.member.as_ref()?;
        let member = self.members.get_mut(name).filter(|member| member.epoch == *epoch)?;
        Some((Arc::clone(name), member))
    }

    /// Processes queued messages without waiting.
    fn handle_queued(&mut self) {
        for _ in 0..MAX_MESSAGES_PER_TURN {
            let Ok(message) = self.messages.try_recv() else { break };
            self.handle(message);
        }
    }

    fn handle(&mut self, message: Message) {
        match message {
            Message::Changes(from, changes) => self.apply_changes(&from, changes),
            Message::Report(result) => self.apply_report(result),
            Message::Settled(from) | Message::Missing(from) if matches!(from.watch, Some(WatchId::Report)) => {
                self.site_report.iter_mut().for_each(|watch| watch.is_settled = true);
            }
            Message::Settled(from) => {
                self.has_progress = true;
                self.settled(&from);
            }
            Message::Missing(from) => self.missing(&from),
            Message::Recovered(from) => self.watch_recovered(&from),
            Message::RenewHealth(done) => self.renew_health(done),
            Message::HealthRenewed(from) => {
                let name = self.member(&from).map(|(name, _)| name);
                self.end_renewal(name.as_ref());
            }
            Message::Secrets(names) => {
                for name in &names {
                    self.members.values().for_each(|member| member.secret_changed(name));
                }
            }
            Message::SettingsChecked(from, why) => {
                let Some((name, member)) = self.member(&from) else { return };
                if member.misconfigured == why {
                    return;
                }
                member.misconfigured = why;
                match (member.misconfigured.clone(), member.has_client()) {
                    (Some(why), false) => {
                        tracing::warn!(
                            cluster = &*name,
                            error = why,
                            "the connection settings of a member cannot be used"
                        );
                        self.apply_probe(&name, ProbeOutcome::Misconfigured(why), now());
                    }
                    (Some(why), true) => {
                        tracing::warn!(
                            cluster = &*name,
                            error = why,
                            "the new connection settings of a member cannot be used; its client stays"
                        );
                    }
                    (None, _) => tracing::info!(cluster = &*name, "the connection settings of a member can be used"),
                }
            }
            Message::Identified(from, uid) => {
                let Some((name, _)) = self.member(&from) else { return };
                self.inventories.set_uid(&name, uid);
                self.sync_members(Vec::new());
            }
            Message::Identity(from, uid) => {
                let is_site = self.common.is_site;
                let Some((name, member)) = self.member(&from) else { return };
                member.identity = is_site.then(|| uid.as_str().into());
                self.update_cluster(&name);
                self.inventories.set_uid(&name, uid);
                self.sync_members(Vec::new());
            }
            Message::Probed(from, outcome, at) => {
                let Some((name, member)) = self.member(&from) else { return };
                let outcome = member.client_error().cloned().map(ProbeOutcome::Misconfigured).or(outcome);
                if let Some(outcome) = outcome {
                    self.apply_probe(&name, outcome, at);
                }
            }
        }
    }

    fn apply_changes(&mut self, from: &SenderId, changes: Changes) {
        let member = match (&from.member, self.member(from)) {
            (None, _) => None,
            (Some(_), Some((name, _))) => Some(name),
            // The message comes from a member that has since been removed.
            (Some(_), None) => return,
        };
        let Changes {
            observations,
            standings,
            clusters,
            sightings,
            status_writers,
            localities,
            status_objects,
            without_crd,
        } = changes;
        // The engine knows every cluster under a KubeFedCluster key, so the keys of other inventories' entries are
        // translated.
        let in_engine = |key| self.inventories.name_of(&key).map_or(key, |name| self.inventories.cluster_key(&name));
        self.pending.inventory.without_crd.extend(without_crd.into_iter().map(in_engine));
        if self.site_report.is_some() {
            self.pending.sightings.extend(sightings);
        }
        self.pending.since.get_or_insert_with(Instant::now);
        self.status_objects.extend(status_objects);
        let moved = observations.iter().any(|one| one.key.kind == ResourceKind::Node);
        for Observation { key, object } in observations {
            match (key.kind, &member) {
                (_, None) if self.inventories.is_entry(&key) => self.set_entry(key, object),
                (ResourceKind::Node, Some(cluster)) => {
                    let nodes = self.nodes.entry(Arc::clone(cluster)).or_default();
                    match object.as_deref() {
                        Some(Object { resource: Resource::Node(node), .. }) => {
                            nodes.insert(Arc::clone(&key.name), node.clone())
                        }
                        _ => nodes.remove(&key.name),
                    };
                    self.pending.observations.insert(key, object);
                }
                _ => {
                    self.pending.observations.insert(key, object);
                }
            }
        }
        if let Some(cluster) = member.filter(|_| moved) {
            self.update_verdict(&cluster);
        }
        let mut conditions = standings.iter().flat_map(|one| &one.standing).flat_map(|one| &one.kept.conditions);
        self.host.awaits_traffic |= !self.has_recovered && conditions.any(|one| one.kind == TRAFFIC_CONDITION);
        self.site_report.iter_mut().for_each(|watch| watch.detect_workloads(&standings));
        self.pending.standings.extend(standings.into_iter().map(|change| (change.key, change.standing)));
        for (cluster, writer) in status_writers {
            match writer {
                Some(writer) => self.writers.insert(cluster, writer),
                None => self.writers.remove(&cluster),
            };
        }
        self.sync_members(clusters);
        for (cluster, location) in localities {
            if self.locations.get(&cluster) != Some(&location) {
                self.locations.insert(Arc::clone(&cluster), location);
                self.update_cluster(&cluster);
            }
        }
    }

    /// Starts or updates a member after its inventory entry has changed.
    fn apply_spec(&mut self, name: &ClusterName, spec: &MemberSpec) {
        if self.options.host_only {
            self.update_cluster(name);
            return;
        }
        if self.members.get(name).is_some_and(|member| !member.settings().is_compatible_with(&spec.settings)) {
            self.remove(name);
        }
        self.pending.inventory.unwatched.remove(name);
        let mut recovered = self.retained.remove(name).map(|retained| retained.objects).unwrap_or_default();
        let out_of_scope = recovered.extract_if(.., |key, _| !spec.settings.covers(key));
        self.pending.observations.extend(out_of_scope.map(|(key, _)| (key, None)));
        if let Some(member) = self.members.get(name) {
            member.update_settings(&spec.settings);
        } else if spec.settings.route != Route::None {
            self.epoch += 1;
            let from = SenderId { member: Some((Arc::clone(name), self.epoch)), watch: None };
            let sender = Sender::new(from, self.inbox.clone());
            let mut member = Member::spawn(&self.common, name, self.epoch, spec, recovered, &sender);
            if let Some(ClusterEntry { object, .. }) = self.entries.get(name)
                && let Resource::Cluster(fact) = &object.resource
            {
                member.monitor.resume_from(fact);
            }
            self.members.insert(Arc::clone(name), member);
            tracing::info!(cluster = &**name, "a member is observed");
        }
        self.record_probe_time(name, spec.probed);
        self.update_cluster(name);
    }

    /// Records when the health of a cluster was last written, and by whom. Clocks may be skewed, so a change is dated
    /// by when it was observed.
    fn record_probe_time(&mut self, name: &ClusterName, probed: Option<Timestamp>) {
        let fresh = self.health_lifetime();
        let Some(member) = self.members.get_mut(name) else { return };
        let Some(probed) = probed else {
            member.written = None;
            return;
        };
        let moved = match member.written {
            Some((before, _)) if before == probed => return,
            Some((_, seen)) => {
                // A write after a long gap means that the host has recovered. If the host was only hanging, no watch
                // failed, so there is no other sign.
                if seen.elapsed() >= fresh {
                    self.pending.inventory.reported.insert(Arc::clone(name));
                }
                true
            }
            // There is no earlier value to compare with, so the timestamp is compared with the local clock.
            None => now().0.abs_diff(probed.0) < u64::try_from(fresh.as_millis()).unwrap_or(u64::MAX),
        };
        let long_ago = || Instant::now().checked_sub(fresh).unwrap_or(self.started);
        let seen = if moved { Instant::now() } else { long_ago() };
        member.written = Some((probed, seen));
        if let Some(writer) = self.writers.get(name).filter(|writer| moved && *writer != FIELD_MANAGER) {
            self.other_writer = Some((seen, writer.clone()));
        }
    }

    /// How long health conditions in the host stay valid.
    fn health_lifetime(&self) -> Duration {
        self.options.health.period * FRESH_PERIODS
    }

    /// Returns the effective health mode and the reason for it.
    fn mode(&self) -> (HealthMode, String) {
        match (self.options.health.mode, &self.other_writer) {
            (HealthMode::Auto, Some((at, writer))) if at.elapsed() < self.health_lifetime() => {
                (HealthMode::Observe, format!("{writer} writes the status of KubeFedClusters"))
            }
            (HealthMode::Auto, _) => (HealthMode::Own, "nobody else writes the status of KubeFedClusters".to_owned()),
            (mode, _) => (mode, "configured".to_owned()),
        }
    }

    /// Applies the result of a probe.
    fn apply_probe(&mut self, name: &ClusterName, outcome: ProbeOutcome, at: Timestamp) {
        let Some(member) = self.members.get_mut(name) else { return };
        // After an outage, watches may be on dead connections or in a long backoff.
        let is_back = match member.last_probe.replace(outcome.clone()) {
            Some(ProbeOutcome::NotReachable(_)) => !matches!(outcome, ProbeOutcome::NotReachable(_)),
            Some(ProbeOutcome::Ready) | None => false,
            Some(_) => outcome == ProbeOutcome::Ready,
        };
        if is_back {
            member.renew_watches();
        }
        member.probed = Some(at);
        if member.monitor.take(outcome, at)
            && let Some(verdict) = member.monitor.verdict(None, Vec::new())
        {
            let (reason, message) = (verdict.ready.reason, member.describe_health(verdict.ready));
            tracing::info!(cluster = &**name, reason, detail = message, "the health of a member changed");
        }
        self.update_cluster(name);
        self.update_verdict(name);
    }

    /// Queues the cluster with its effective health, if that has changed.
    fn update_cluster(&mut self, name: &ClusterName) {
        let fresh = self.health_lifetime();
        let Some(written) = self.entries.get_mut(name) else { return };
        let mut object = Arc::clone(&written.object);
        if let Resource::Cluster(fact) = &written.object.resource {
            let mut fact = fact.clone();
            if let Some(member) = self.members.get_mut(name) {
                fact.identity.clone_from(&member.identity);
                fact.is_partly_read = !member.settings().namespaces.is_empty();
                let own = member.monitor.conditions();
                let is_fresh = member.has_fresh_health(fresh);
                member.written_counts = is_fresh || own.is_none();
                if let Some((ready, offline)) = own.filter(|_| !is_fresh) {
                    fact.ready = Some(with_later_transition(ready, fact.ready.as_ref()));
                    fact.offline = Some(with_later_transition(offline, fact.offline.as_ref()));
                }
                if let Some(unreadable) = &member.unreadable {
                    fact.unreadable.clone_from(unreadable);
                }
            }
            if let Some((region, availability_zones)) = self.locations.get(name).filter(|_| fact.region.is_none()) {
                fact.region.clone_from(region);
                fact.availability_zones.clone_from(availability_zones);
            }
            object = Arc::new(written.object.with_resource(Resource::Cluster(fact)));
        }
        if written.emitted.as_ref() != Some(&object) {
            written.emitted = Some(Arc::clone(&object));
            self.pending.observations.insert(written.key.clone(), Some(object));
        }
    }

    /// Falls back to local probes for members whose conditions in the host have expired.
    fn expire_host_health(&mut self) {
        let fresh = self.health_lifetime();
        let stale = |member: &Member| member.written_counts && !member.has_fresh_health(fresh);
        let names: Vec<ClusterName> =
            self.members.iter().filter(|(_, member)| stale(member)).map(|(name, _)| Arc::clone(name)).collect();
        for name in names {
            self.update_cluster(&name);
        }
    }
}

/// Returns the condition from local probes, to replace an expired condition in the host. If both have the same status,
/// the later transition time is used. An earlier time may belong to a previous outage, and would shorten the grace
/// period of an unready cluster.
fn with_later_transition(own: Condition, written: Option<&Condition>) -> Condition {
    let since = written.filter(|written| written.status == own.status).and_then(|written| written.since);
    Condition { since: since.max(own.since), ..own }
}
