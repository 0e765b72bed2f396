//! Brings together everything that was read, in the order in which it arrived.
//!
//! ```text
//!   watches, probes, Secrets ──► inbox ──► desk ──► pending (latest per object) ──► Batch
//!                                 bounded,  │
//!                                 in turn   └─ members start, change and end with their KubeFedClusters
//! ```
//!
//! Waiting senders are served in turn, so a member with a lot to report waits for its own turn. While nobody takes a
//! batch, messages are still processed and the latest state of each object is kept: memory is bounded by the number of
//! objects, and a batch is never older than necessary.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use mcdns_api::{FIELD_MANAGER, Standing, StandingChange, StandingKey};
use mcdns_model::{
    ClusterName, Condition, Inventories, InventoryReport, NodeFact, Object, ObjectKey, Observation, Resource,
    ResourceKind, Scope, Timestamp,
    check::Diagnostic,
    health::{ProbeOutcome, Verdict},
};
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
    time::MissedTickBehavior,
};

use super::{
    Clients, HealthMode, Kubernetes, KubernetesBatch, Options, Report,
    host_status::{Held, Place},
    known::SecretSink,
    member::{Cluster, Common, Member, Start},
    member_spec::{MemberSpec, Route},
    now,
    report::Meter,
    resource,
    watch::{Link, Streaming, Watch},
};
use crate::objects::{ResourceType, discovery_resources};

mod discovery;
mod inbox;
mod inventories;
mod members;
mod reporting;

pub(super) use inbox::{From, Message, News, Sender};

/// Most messages that may wait. Each is a chunk of one watch, which waits with it.
const INBOX: usize = 256;
/// Messages that are processed before checking again whether a batch can be handed over.
const AT_ONCE: usize = 512;
/// How long the first batch waits for members that do not answer, and for kinds of the host that answers can do without.
const FIRST: Duration = Duration::from_secs(5);
/// How long members have after the host has answered, however late that is.
const FIRST_MEMBERS: Duration = Duration::from_secs(2);
/// Observations are handed over at once, and those that follow within this time are sent together: a batch costs the
/// same whatever it contains, and a thousand changes a second are not unusual.
const GATHER: Duration = Duration::from_millis(8);
/// How often written conditions are checked for their age, and the report is made.
const TICK: Duration = Duration::from_secs(1);
/// How long the objects of a cluster that left are remembered. Its answers may be held until a person decides, and objects
/// that were deleted meanwhile can only be found out from what was known.
const REMEMBERED: Duration = Duration::from_hours(24);
/// Number of probe periods after which a written condition no longer counts.
const FRESH_PERIODS: u32 = 3;

/// The latest state of everything that has not been handed over yet.
#[derive(Default)]
struct Pending {
    observations: BTreeMap<ObjectKey, Option<Arc<Object>>>,
    standings: BTreeMap<StandingKey, Option<Standing>>,
    verdicts: BTreeMap<ClusterName, Option<Verdict>>,
    inventory: InventoryReport,
    /// When the first of it arrived.
    since: Option<Instant>,
}

/// A cluster as its inventory has it.
struct Written {
    key: ObjectKey,
    object: Arc<Object>,
    /// The same object with the health that counts, as last handed over.
    told: Option<Arc<Object>>,
}

/// What was known of a member that is not watched now.
struct Left {
    objects: BTreeMap<ObjectKey, Arc<Object>>,
    since: Instant,
}

/// Processes all messages and keeps the state that this needs.
pub(super) struct Desk {
    options: Options,
    common: Arc<Common>,
    clients: Clients,
    report: watch::Sender<Arc<Report>>,
    pub(super) diagnostics: watch::Sender<Vec<Diagnostic>>,
    host: Cluster,
    members: BTreeMap<ClusterName, Member>,
    inventories: Inventories,
    /// The connection settings of each inventory entry.
    specs: BTreeMap<ObjectKey, MemberSpec>,
    written: BTreeMap<ClusterName, Written>,
    /// Nodes of each member.
    nodes: BTreeMap<ClusterName, BTreeMap<Arc<str>, NodeFact>>,
    /// Objects of members according to the statuses of records at the start, until [`Desk::recall`] has used them.
    held: Vec<Held>,
    /// Locations of clusters according to the statuses of records, for a server that sees no member.
    places: BTreeMap<ClusterName, Place>,
    /// What was known of members that have not started yet, or left: it stays known until a returning member has been
    /// listed.
    left: BTreeMap<ClusterName, Left>,
    has_adopted: bool,
    /// How far the first lists of discovery are.
    discovery: discovery::Stage,
    /// True if more was read since the last batch.
    has_progress: bool,
    /// Who last wrote the status of each KubeFedCluster.
    writers: BTreeMap<ClusterName, String>,
    /// When somebody else was last seen to write health, and who.
    foreign: Option<(Instant, String)>,
    /// Clusters with a verdict in force.
    judged: BTreeSet<ClusterName>,
    pending: Pending,
    epoch: u64,
    started: Instant,
    /// When enough was known of the host to answer.
    answerable: Option<Instant>,
    first_sent: bool,
    inbox: mpsc::Sender<Message>,
    messages: mpsc::Receiver<Message>,
    _links: [watch::Sender<Link>; 2],
    _tasks: JoinSet<()>,
}

impl Desk {
    pub(super) fn new(setup: Kubernetes, clients: Clients, report: watch::Sender<Arc<Report>>) -> Self {
        let Kubernetes { client, options, discovery, karmada, adopted, connect } = setup;
        let discovered = discovery_resources(&discovery);
        let mut inventories = Inventories::new(&options.system_namespace);
        let mut adopted =
            adopted.into_iter().map(|(key, object)| (inventories.recover(key, &object), object)).collect();
        let disabled = discovery::take_disabled(&mut adopted, &discovered);
        let karmada = karmada.unwrap_or_else(|| client.clone());
        let (karmada_link, karmada_links) = watch::channel(Link { client: Some(karmada.clone()), ..Link::default() });
        let (inbox, messages) = mpsc::channel(INBOX);
        let (link, links) = watch::channel(Link { client: Some(client.clone()), ..Link::default() });
        let (has_adopted, started) = (!adopted.is_empty(), Instant::now());
        let mut of_host = BTreeMap::new();
        let mut of_members: BTreeMap<ClusterName, BTreeMap<ObjectKey, Arc<Object>>> = BTreeMap::new();
        for (key, object) in adopted {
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
        let sender = Sender::new(From::default(), inbox.clone());
        let mut host = Cluster::default();
        let start = Start {
            scope: &Scope::Host,
            link: &links,
            karmada: &karmada_links,
            sender: &sender,
            host_only,
            inventory: None,
        };
        host.spawn(resources, of_host, &start, &mut tasks);
        let secrets = Arc::new(Meter::new("Secret"));
        if !host_only {
            let watch = Watch {
                cluster: "".into(),
                resource: resource::secrets(&options.system_namespace),
                link: links,
                streaming: Arc::<Streaming>::default(),
                meter: Arc::clone(&secrets),
                sender: sender.at(usize::MAX),
                sink: SecretSink::new(inbox.clone()),
            };
            tasks.spawn(watch.run());
        }
        let mut resources = resource::of_member(&options.selector);
        resources.extend(resource::of_discovery(&discovered, &options.system_namespace, |row| !row.is_in_host()));
        let common = Common {
            host: client,
            karmada,
            inventories: discovery.inventories,
            namespace: options.system_namespace.clone(),
            health: options.health,
            connect,
            clients: Arc::clone(&clients),
            secrets,
            resources,
        };
        let mut desk = Self {
            options,
            common: Arc::new(common),
            clients,
            report,
            diagnostics: watch::Sender::default(),
            host,
            members: BTreeMap::new(),
            inventories,
            specs: BTreeMap::new(),
            written: BTreeMap::new(),
            nodes: BTreeMap::new(),
            held: Vec::new(),
            places: BTreeMap::new(),
            left: of_members.into_iter().map(|(name, objects)| (name, Left { objects, since: started })).collect(),
            has_adopted,
            discovery: if discovered.is_empty() { discovery::Stage::Done } else { discovery::Stage::Listing },
            has_progress: false,
            writers: BTreeMap::new(),
            foreign: None,
            judged: BTreeSet::new(),
            pending: Pending::default(),
            epoch: 0,
            started,
            answerable: None,
            first_sent: false,
            inbox,
            messages,
            _links: [link, karmada_link],
            _tasks: tasks,
        };
        let observations = disabled.into_iter().map(|(key, object)| Observation { key, object }).collect();
        desk.news(&From::default(), News { observations, ..News::default() });
        desk
    }

    /// Collects and hands over batches until nobody takes them any more.
    pub(super) async fn run<T>(mut self, batches: mpsc::Sender<T>, convert: fn(KubernetesBatch) -> T) {
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            self.review_discovery();
            let ready = self.is_ready();
            tokio::select! {
                message = self.messages.recv() => {
                    let Some(message) = message else { return };
                    self.take(message);
                    self.take_waiting();
                }
                permit = batches.reserve(), if ready => {
                    let Ok(permit) = permit else { return };
                    let batch = self.batch();
                    let has_observations = !batch.observations.is_empty();
                    permit.send(convert(batch));
                    if has_observations {
                        // Messages wait for the end of this too: to be woken for each costs more than the message.
                        tokio::time::sleep(GATHER).await;
                        self.take_waiting();
                    }
                }
                _ = tick.tick() => {
                    if batches.is_closed() {
                        return;
                    }
                    self.look_at_ages();
                    self.tell();
                }
            }
        }
    }

    /// True if there is a batch to hand over.
    fn is_ready(&self) -> bool {
        if self.first_sent {
            let Pending { observations, standings, verdicts, inventory, since: _ } = &self.pending;
            let says_nothing = observations.is_empty() && standings.is_empty() && verdicts.is_empty();
            return !says_nothing || *inventory != InventoryReport::default() || self.has_progress;
        }
        let waited = self.started.elapsed() >= FIRST;
        // Names that are not known yet would be denied.
        let Some(since) = self.answerable else { return waited && self.has_adopted };
        if self.discovery == discovery::Stage::Listing && !self.has_adopted {
            return false;
        }
        let is_settled = self.host.is_settled() && self.members.values().all(Member::is_settled);
        is_settled || (waited && since.elapsed() >= FIRST_MEMBERS)
    }

    fn batch(&mut self) -> KubernetesBatch {
        self.withdraw_verdicts();
        self.recall();
        let Pending { observations, standings, verdicts, inventory, since } = std::mem::take(&mut self.pending);
        self.forget_left();
        self.has_progress = false;
        let first = !std::mem::replace(&mut self.first_sent, true);
        KubernetesBatch {
            observations: observations.into_iter().map(|(key, object)| Observation { key, object }).collect(),
            standings: standings.into_iter().map(|(key, standing)| StandingChange { key, standing }).collect(),
            verdicts: verdicts.into_iter().collect(),
            inventory,
            progress: self.progress(),
            // At the start it is the time that servers took.
            since: since.filter(|_| !first),
            first,
        }
    }

    /// The member that a message is from; `None` if it is gone, even if another of the same name exists.
    fn member(&mut self, from: &From) -> Option<(ClusterName, &mut Member)> {
        let (name, epoch) = from.member.as_ref()?;
        let member = self.members.get_mut(name).filter(|member| member.epoch == *epoch)?;
        Some((Arc::clone(name), member))
    }

    /// Processes messages that have arrived.
    fn take_waiting(&mut self) {
        for _ in 0..AT_ONCE {
            let Ok(message) = self.messages.try_recv() else { break };
            self.take(message);
        }
    }

    fn take(&mut self, message: Message) {
        match message {
            Message::News(from, news) => self.news(&from, news),
            Message::Settled(from) => {
                self.has_progress = true;
                self.settled(&from);
            }
            Message::Missing(from) => self.missing(&from),
            Message::Again(from) => self.heard_again(&from),
            Message::Secrets(names) => {
                for name in &names {
                    self.members.values().for_each(|member| member.secret_changed(name));
                }
            }
            Message::Reachable(from, why) => {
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
                        self.probed(&name, ProbeOutcome::Misconfigured(why), now());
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
                self.review_inventories(Vec::new());
            }
            Message::Probed(from, outcome, at) => {
                let Some((name, member)) = self.member(&from) else { return };
                let outcome = member.unasked().cloned().map(ProbeOutcome::Misconfigured).or(outcome);
                if let Some(outcome) = outcome {
                    self.probed(&name, outcome, at);
                }
            }
        }
    }

    fn news(&mut self, from: &From, news: News) {
        let member = match (&from.member, self.member(from)) {
            (None, _) => None,
            (Some(_), Some((name, _))) => Some(name),
            // From a member that is gone.
            (Some(_), None) => return,
        };
        let News { observations, standings, clusters, status_writers, localities, held } = news;
        self.pending.since.get_or_insert_with(Instant::now);
        self.held.extend(held);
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
            self.judge(&cluster);
        }
        self.pending.standings.extend(standings.into_iter().map(|change| (change.key, change.standing)));
        for (cluster, writer) in status_writers {
            match writer {
                Some(writer) => self.writers.insert(cluster, writer),
                None => self.writers.remove(&cluster),
            };
        }
        self.review_inventories(clusters);
        for (cluster, place) in localities {
            if self.places.get(&cluster) != Some(&place) {
                self.places.insert(Arc::clone(&cluster), place);
                self.tell_cluster(&cluster);
            }
        }
    }

    /// Handles a new or changed inventory entry.
    fn described(&mut self, name: &ClusterName, spec: &MemberSpec) {
        if self.options.host_only {
            self.tell_cluster(name);
            return;
        }
        if self.members.get(name).is_some_and(|member| !member.reach().is_like(&spec.reach)) {
            self.remove(name);
        }
        self.pending.inventory.unwatched.remove(name);
        let mut adopted = self.left.remove(name).map(|left| left.objects).unwrap_or_default();
        let out_of_reach = adopted.extract_if(.., |key, _| !spec.reach.covers(key));
        self.pending.observations.extend(out_of_reach.map(|(key, _)| (key, None)));
        if let Some(member) = self.members.get(name) {
            member.set_reach(&spec.reach);
        } else if spec.reach.route != Route::None {
            self.epoch += 1;
            let from = From { member: Some((Arc::clone(name), self.epoch)), index: 0 };
            let sender = Sender::new(from, self.inbox.clone());
            let mut member = Member::spawn(&self.common, name, self.epoch, spec, adopted, &sender);
            if let Some(Written { object, .. }) = self.written.get(name)
                && let Resource::Cluster(fact) = &object.resource
            {
                member.monitor.resume_from(fact);
            }
            self.members.insert(Arc::clone(name), member);
            tracing::info!(cluster = &**name, "a member is observed");
        }
        self.note_writing(name, spec.probed);
        self.tell_cluster(name);
    }

    /// Records when the health of a cluster was last written, and by whom. Times from another clock are only compared
    /// with each other; for our own clock, the moment of seeing the change counts.
    fn note_writing(&mut self, name: &ClusterName, probed: Option<Timestamp>) {
        let fresh = self.fresh();
        let Some(member) = self.members.get_mut(name) else { return };
        let Some(probed) = probed else {
            member.written = None;
            return;
        };
        let moved = match member.written {
            Some((before, _)) if before == probed => return,
            Some((_, seen)) => {
                // A host that hangs breaks no watch; that it can be written to again is all that shows its return.
                if seen.elapsed() >= fresh {
                    self.pending.inventory.reported.insert(Arc::clone(name));
                }
                true
            }
            // When it is seen for the first time, only its age can tell.
            None => now().0.abs_diff(probed.0) < u64::try_from(fresh.as_millis()).unwrap_or(u64::MAX),
        };
        let long_ago = || Instant::now().checked_sub(fresh).unwrap_or(self.started);
        let seen = if moved { Instant::now() } else { long_ago() };
        member.written = Some((probed, seen));
        if let Some(writer) = self.writers.get(name).filter(|writer| moved && *writer != FIELD_MANAGER) {
            self.foreign = Some((seen, writer.clone()));
        }
    }

    /// How long written health counts.
    fn fresh(&self) -> Duration {
        self.options.health.period * FRESH_PERIODS
    }

    /// Who maintains health now, and why.
    fn mode(&self) -> (HealthMode, String) {
        match (self.options.health.mode, &self.foreign) {
            (HealthMode::Auto, Some((at, writer))) if at.elapsed() < self.fresh() => {
                (HealthMode::Observe, format!("{writer} writes the status of KubeFedClusters"))
            }
            (HealthMode::Auto, _) => (HealthMode::Own, "nobody else writes the status of KubeFedClusters".to_owned()),
            (mode, _) => (mode, "configured".to_owned()),
        }
    }

    /// Takes the result of a probe.
    fn probed(&mut self, name: &ClusterName, outcome: ProbeOutcome, at: Timestamp) {
        let Some(member) = self.members.get_mut(name) else { return };
        // Watches may be on dead connections, or in a long pause after their faults.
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
        self.tell_cluster(name);
        self.judge(name);
    }

    /// Reports the cluster with the health that counts, if that has changed.
    fn tell_cluster(&mut self, name: &ClusterName) {
        let fresh = self.fresh();
        let Some(written) = self.written.get_mut(name) else { return };
        let mut object = Arc::clone(&written.object);
        if let Resource::Cluster(fact) = &written.object.resource {
            let mut fact = fact.clone();
            if let Some(member) = self.members.get_mut(name) {
                let own = member.monitor.conditions();
                let is_fresh = member.has_fresh_health(fresh);
                member.written_counts = is_fresh || own.is_none();
                if let Some((ready, offline)) = own.filter(|_| !is_fresh) {
                    fact.ready = Some(going_on(ready, fact.ready.as_ref()));
                    fact.offline = Some(going_on(offline, fact.offline.as_ref()));
                }
                if let Some(unreadable) = &member.unreadable {
                    fact.unreadable.clone_from(unreadable);
                }
            }
            if let Some((region, availability_zones)) = self.places.get(name).filter(|_| fact.region.is_none()) {
                fact.region.clone_from(region);
                fact.availability_zones.clone_from(availability_zones);
            }
            object = Arc::new(written.object.with_resource(Resource::Cluster(fact)));
        }
        if written.told.as_ref() != Some(&object) {
            written.told = Some(Arc::clone(&object));
            self.pending.observations.insert(written.key.clone(), Some(object));
        }
    }

    /// Written health expires by itself.
    fn look_at_ages(&mut self) {
        let fresh = self.fresh();
        let stale = |member: &Member| member.written_counts && !member.has_fresh_health(fresh);
        let names: Vec<ClusterName> =
            self.members.iter().filter(|(_, member)| stale(member)).map(|(name, _)| Arc::clone(name)).collect();
        for name in names {
            self.tell_cluster(&name);
        }
    }
}

/// A condition as this replica finds it, with the time of the written one if both say the same and that is later: the
/// grace period must not end sooner because its writer is gone. An earlier one may be from another outage.
fn going_on(own: Condition, written: Option<&Condition>) -> Condition {
    let since = written.filter(|written| written.status == own.status).and_then(|written| written.since);
    Condition { since: since.max(own.since), ..own }
}
