//! A member cluster: its health probes, its watches, and the connector task that keeps its client up to date.
//!
//! An *inventory entry* is the object that registers a member cluster: a KubeFedCluster, a Karmada or Flomesh Cluster,
//! or an Argo CD cluster Secret.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use mcdns_model::{
    ClusterFact, ClusterName, Condition, ConditionStatus, Inventory, Locality, MemberFacts, NodeFact, Object,
    ObjectKey, Observation, ProbeFailure, Probed, Resource, ResourceKind, Scope, Timestamp, Unreadable,
    check::Help,
    collections::SortedMap,
    command, help,
    member::{HealthOptions, Monitor, ProbeOutcome, StatusWrites, Verdict, VerdictCondition},
};
use tokio::{sync::watch, task::JoinSet, time::Instant};

use super::{
    aggregator::Sender,
    cache::SharedInterner,
    cluster::{Cluster, WatchContext, WatchState},
    connector::{Connector, ConnectorContext, Signals},
    health,
    member_spec::{ConnectionSettings, MemberSpec},
    resource::{self, Subscription},
    watch::{ListQueue, Session, Turns},
};

/// A member's tasks, watches and health.
pub(super) struct Member {
    name: ClusterName,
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
    pub(super) unreadable: Option<SortedMap<ResourceKind, Unreadable>>,
    /// Whether the engine has been notified that the member's Services and endpoints are listed.
    pub(super) observed: bool,
    /// Whether the member started with objects from the state directory, or from before it was last removed.
    pub(super) known_before: bool,
    /// When its watches could start.
    started: Instant,
    /// True until the first login to its kubeconfig context has ended. A plug-in may wait for the user.
    pub(super) is_logging_in: bool,
    pub(super) status_writes: StatusWrites,
    /// When it was last probed.
    pub(super) probed: Option<Timestamp>,
    /// Its Nodes, which give its location.
    nodes: BTreeMap<Arc<str>, NodeFact>,
    settings: watch::Sender<ConnectionSettings>,
    session: Arc<watch::Sender<Session>>,
    signals: Arc<Signals>,
    _tasks: JoinSet<()>,
}

/// State that members share.
pub(super) struct MemberContext {
    pub(super) connector: Arc<ConnectorContext>,
    pub(super) health: HealthOptions,
    pub(super) resources: Vec<Subscription>,
    pub(super) annotation_prefix: Option<Arc<str>>,
    pub(super) interner: SharedInterner,
    pub(super) list_queue: ListQueue,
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
        recovered: SortedMap<ObjectKey, Arc<Object>>,
        sender: &Sender,
    ) -> Self {
        let (settings, updates) = watch::channel(spec.settings.clone());
        let (session, sessions) = watch::channel(Session::default());
        let session = Arc::new(session);
        let signals = Arc::new(Signals::default());
        let mut tasks = JoinSet::new();
        let mut cluster = Cluster { turns: Some(Arc::new(Turns::new(&common.list_queue))), ..Cluster::default() };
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
            server: spec.settings.server(),
        };
        cluster.spawn(resource::within(&common.resources, &spec.settings), recovered, &start, &mut tasks);
        let connector = Connector::new(name, &common.connector, &session, sender);
        tasks.spawn(connector.run(updates, Arc::clone(&signals)));
        let outages = cluster.outages.clone();
        tasks.spawn(health::follow(
            name.clone(),
            sessions,
            common.health,
            sender.clone(),
            Arc::clone(&signals),
            outages,
        ));
        // If Karmada's proxy fails, the probes of all members fail at once, so its status never expires.
        let is_karmada = spec.settings.inventory == Some(Inventory::Karmada);
        let status_lifetime = if is_karmada { None } else { Some(common.health.status_lifetime()) };
        Self {
            name: name.clone(),
            epoch,
            cluster,
            monitor: Monitor::new(common.health),
            misconfigured: None,
            identity: None,
            last_probe: None,
            unreadable: None,
            observed: false,
            known_before,
            started: Instant::now(),
            is_logging_in: spec.settings.context.is_some(),
            status_writes: StatusWrites::new(status_lifetime),
            probed: None,
            nodes: BTreeMap::new(),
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

    /// How long the member has had to respond: the time since its start, without the waits for a turn to list.
    pub(super) fn time_to_respond(&self) -> Duration {
        let waited = self.cluster.turns.as_ref().map_or(Duration::ZERO, |turns| turns.waited());
        self.started.elapsed().saturating_sub(waited)
    }

    /// Describes the result of the probes, with advice that fits the member's inventory. `ready` is the condition that
    /// a KubeFedCluster gets.
    pub(super) fn describe_health(&self, ready: VerdictCondition) -> String {
        let Some(outcome) = self.monitor.outcome() else { return ready.message };
        let is_kubefed = self.settings().is_kubefed();
        let (problem, detail) = match outcome {
            ProbeOutcome::Unauthorized(detail) => ("the API server rejected the token", detail),
            ProbeOutcome::CertificateRejected(detail) => ("the API server's certificate is not accepted", detail),
            ProbeOutcome::NotReady(detail) if !is_kubefed => ("the API server is not ready", detail),
            ProbeOutcome::NotReachable(detail) if !is_kubefed => ("the API server cannot be reached", detail),
            // These messages have their own advice.
            _ => return ready.message,
        };
        format!("{problem}: {detail}; {}", self.advice(outcome).as_str())
    }

    /// Says why the probes fail. Unusable connection settings have a finding of their own.
    fn probe_failure(&self) -> Option<ProbeFailure> {
        let outcome = self.monitor.outcome()?;
        let (problem, detail) = match outcome {
            ProbeOutcome::Ready | ProbeOutcome::Misconfigured(_) => return None,
            ProbeOutcome::NotReachable(detail) => ("is unreachable", detail),
            ProbeOutcome::NotReady(detail) => ("is not ready", detail),
            ProbeOutcome::CertificateRejected(detail) => ("has a certificate that is not accepted", detail),
            ProbeOutcome::Unauthorized(detail) => ("rejects the token of mcdns", detail),
        };
        let address = self.settings().shown_address().map_or_default(|address| format!(" ({address})"));
        let message = format!("{} {problem}: {detail}{address}", self.name);
        Some(ProbeFailure { message: message.into(), help: self.advice(outcome).into() })
    }

    /// Says what to do about a failing probe.
    fn advice(&self, outcome: &ProbeOutcome) -> Help {
        if let ProbeOutcome::Unauthorized(_) = outcome
            && let Some(help) = &self.session.borrow().token_file_help
        {
            return help.to_string().into();
        }
        let name = &self.name;
        let settings = self.settings();
        match outcome {
            _ if !settings.is_kubefed() => settings.advice(),
            ProbeOutcome::Unauthorized(_) => {
                help!(
                    "run {} again, and not through a gateway such as Rancher or Teleport",
                    command!("mcdns join {}", name)
                )
            }
            ProbeOutcome::CertificateRejected(_) => help!(
                "if its CA was rotated, update your kubeconfig and run {} again; otherwise correct spec.caBundle or \
                 spec.apiEndpoint",
                command!("mcdns join {}", name)
            ),
            ProbeOutcome::NotReady(_) => {
                help!(
                    "ask its API server why, with {}",
                    command!("kubectl --context {} get --raw /readyz?verbose", name)
                )
            }
            _ => "check its API server, the network and spec.apiEndpoint".into(),
        }
    }

    /// Applies the result of a probe.
    pub(super) fn apply_probe(&mut self, name: &str, outcome: ProbeOutcome, at: Timestamp) {
        // After an outage, watches may be on dead connections or in a long backoff.
        let is_back = match self.last_probe.replace(outcome.clone()) {
            Some(ProbeOutcome::NotReachable(_)) => !matches!(outcome, ProbeOutcome::NotReachable(_)),
            Some(ProbeOutcome::Ready) | None => false,
            Some(_) => outcome == ProbeOutcome::Ready,
        };
        if is_back {
            self.renew_watches();
        }
        self.probed = Some(at);
        let is_changed = self.monitor.take(outcome, at);
        if is_changed && let Some(verdict) = self.monitor.verdict(None, Vec::new()) {
            let reason = verdict.ready.reason;
            let detail = self.describe_health(verdict.ready);
            tracing::info!(cluster = name, reason, detail, "the health of a member changed");
        }
    }

    /// Records why the connection settings cannot be used, or that they can. If that leaves the member without a
    /// client, returns the outcome that replaces a probe.
    pub(super) fn set_misconfigured(&mut self, name: &str, why: Option<String>) -> Option<ProbeOutcome> {
        if std::mem::take(&mut self.is_logging_in) {
            self.started = Instant::now();
        }
        if self.misconfigured == why {
            return None;
        }
        self.misconfigured = why;
        match &self.misconfigured {
            Some(error) if self.has_client() => {
                tracing::warn!(
                    cluster = name,
                    error,
                    "the new connection settings of a member cannot be used; its client stays"
                );
            }
            Some(error) => tracing::warn!(cluster = name, error, "the connection settings of a member cannot be used"),
            None => tracing::info!(cluster = name, "the connection settings of a member can be used"),
        }
        self.client_error().cloned().map(ProbeOutcome::Misconfigured)
    }

    /// Stores the Nodes among the observations. Returns whether there were any.
    pub(super) fn update_nodes(&mut self, observations: &[Observation]) -> bool {
        let mut has_nodes = false;
        for Observation { key, object } in observations.iter().filter(|one| one.key.kind == ResourceKind::Node) {
            has_nodes = true;
            match object.as_ref().map(|object| &object.resource) {
                Some(Resource::Node(node)) => self.nodes.insert(Arc::clone(&key.name), node.clone()),
                _ => self.nodes.remove(&key.name),
            };
        }
        has_nodes
    }

    /// Computes the status of its KubeFedCluster from probes and Nodes; `None` until a probe has counted.
    pub(super) fn verdict(&self) -> Option<Verdict> {
        let facts = MemberFacts { observed: true, origin: None, nodes: self.nodes.clone() };
        let location = Locality::of_cluster(&ClusterFact::default(), Some(&facts));
        let mut verdict = self.monitor.verdict(location.written_region, location.written_availability_zones)?;
        verdict.ready.message = self.describe_health(verdict.ready.clone());
        Some(verdict)
    }

    /// Adds what this replica has observed to the content of the member's inventory entry.
    pub(super) fn add_evidence(&mut self, fact: &mut ClusterFact) {
        let conditions = self.monitor.conditions();
        let is_ready = |condition: &Condition| condition.status == ConditionStatus::True;
        let written = fact.ready.as_ref().map(is_ready);
        let agrees = conditions.as_ref().map(|(ready, _)| written == Some(is_ready(ready)));
        let is_renewed = self.status_writes.review(agrees, Instant::now().into_std());
        // A busy leader renews statuses late. If that changed the entry, the engine would review every record each time.
        let is_repeated =
            conditions.as_ref().zip(fact.ready.as_ref()).is_some_and(|((own, _), written)| repeats(own, written));
        let is_status_current = is_renewed || is_repeated;
        let failure = self.probe_failure();
        fact.probed = conditions.map(|(ready, offline)| Probed { ready, offline, failure, is_status_current });
        fact.identity.clone_from(&self.identity);
        fact.is_partly_read = !self.settings().namespaces.is_empty();
        if let Some(unreadable) = &self.unreadable {
            fact.unreadable.clone_from(unreadable);
        }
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
    fn renew_watches(&self) {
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

    /// Requests one immediate probe of a Ready member. If it fails, the member is unready.
    pub(super) fn suspect(&mut self) {
        if self.monitor.suspect() {
            self.signals.probe_now.notify_one();
        }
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

/// Whether a probed condition says nothing that the written one does not. A written time has whole seconds.
fn repeats(probed: &Condition, written: &Condition) -> bool {
    (probed.status, &probed.reason) == (written.status, &written.reason)
        && probed.since < written.since.map(|since| since.plus_seconds(1))
}
