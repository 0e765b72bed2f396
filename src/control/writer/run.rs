//! The main loop of the writer: takes new work, starts jobs while this replica holds the lease, and handles their
//! results.

use std::{collections::BTreeSet, fmt, panic::AssertUnwindSafe, sync::Arc, time::Duration};

use futures::{
    FutureExt, StreamExt,
    future::{BoxFuture, pending},
    stream::FuturesUnordered,
};
use kube::Client;
use mcdns_api::{StandingChange, StandingKey, StandingKind};
use mcdns_backoff::Backoff;
use mcdns_model::{ClusterName, NamespacedName, RecordId};
use tokio::{sync::watch, time::Instant};
use tracing::Instrument;

use super::{
    Inbox, Mail, WriterOptions, WriterReport, cluster, discovered, domain,
    jobs::{Cluster, End, Shared, State},
    left,
    queue::{Class, Queue},
    rate_limiter::RateLimiter,
    record, traffic, undeclared,
};
use crate::{
    Leadership, Recorder,
    desired::DesiredState,
    host::{ApiError, Host},
    traffic::TrafficObject,
};

/// Shortest time between two reports.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// Delays while the API server is unavailable. The limit bounds the recovery time after an outage.
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(200), max: Duration::from_secs(5) };
/// An object that the server does not accept is tried again after this time: its CRD or a quota may have changed.
const REFUSED_PAUSE: Duration = Duration::from_mins(1);
/// And after this time if something about it changes before.
const REFUSED_REST: Duration = Duration::from_secs(5);
/// Number of jobs that may end before the task yields the thread: about a millisecond.
const JOBS_PER_YIELD: u64 = 16;
/// Kinds that must be read from the host before anything is written, unless that takes too long.
const NEEDED: [StandingKind; 3] =
    [StandingKind::ServiceRecordStatus, StandingKind::IngressRecordStatus, StandingKind::Endpoint];

/// An object or a group of objects to reconcile.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Task {
    Cluster(ClusterName),
    Domain(NamespacedName),
    /// The DNSEndpoints of a record object, never of a workload.
    Record(RecordId),
    /// Its status, which is queued when [`Task::Record`] ends.
    Status(RecordId),
    /// The DNSEndpoints of a discovered workload, by name.
    Discovered(String),
    Traffic(TrafficObject),
    /// DNSEndpoints in a group that is not wanted.
    Left(StandingKind),
    /// Whether outdated CRDs have been replaced.
    Crds,
}

impl Task {
    fn of_record(key: RecordId) -> Self {
        match key.workload() {
            Some(workload) => Self::Discovered(workload.endpoint_name()),
            None => Self::Record(key),
        }
    }

    /// The task that an existing record status or DNSEndpoint belongs to.
    fn of_standing(key: &StandingKey, options: &WriterOptions) -> Option<Self> {
        let discovered = discovered::name_of(key, &options.system_namespace).map(|name| {
            let record = RecordId::of_system_endpoint(&name).filter(|record| record.system_endpoint_name() == name);
            record.map_or(Self::Discovered(name), Self::Record)
        });
        discovered.or_else(|| record::record_of(key).map(Self::Record))
    }
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster(name) => write!(f, "KubeFedCluster {name}"),
            Self::Domain(name) => write!(f, "Domain {name}"),
            Self::Record(key) | Self::Status(key) => key.fmt(f),
            Self::Discovered(name) => write!(f, "DNSEndpoint {name}"),
            Self::Traffic(object) => object.fmt(f),
            Self::Left(_) => f.write_str("DNSEndpoints of a group that is not wanted"),
            Self::Crds => f.write_str("CRDs"),
        }
    }
}

/// The result of a job.
struct Outcome {
    term: u64,
    task: Task,
    end: End,
    status_differs: bool,
}

pub(super) struct Run {
    shared: Arc<Shared>,
    queue: Queue<Task>,
    jobs: FuturesUnordered<BoxFuture<'static, Outcome>>,
    /// Number of the current term, or of the time between two. Results of jobs from an earlier one are ignored.
    term: u64,
    /// The term of the lease in which this replica writes.
    holds: Option<u64>,
    /// No job is started before this time.
    opens: Instant,
    rechecks: Instant,
    /// When outdated CRDs are probed next.
    probes: Instant,
    /// Set while the API server does not answer: only one job at a time, and none before this time.
    outage: Option<(Instant, Duration)>,
    /// The last object whose write timed out, while no other one did: a webhook may hang for it alone.
    timed_out: Option<Task>,
    stopping: bool,
}

impl Run {
    pub(super) fn new(
        client: Client,
        options: WriterOptions,
        desired: Arc<dyn DesiredState>,
        leadership: watch::Receiver<Leadership>,
        recorder: Recorder,
    ) -> Self {
        let rate_limiter = RateLimiter::new(options.writes_per_second);
        let queue = Queue::new((options.in_flight / 2).max(1), options.writes_per_second);
        let (host, state) = (Host::new(client), State::default().into());
        let shared = Arc::new(Shared { host, options, desired, leadership, recorder, rate_limiter, state });
        let now = Instant::now();
        Self {
            shared,
            queue,
            jobs: FuturesUnordered::new(),
            term: 0,
            holds: None,
            opens: now,
            rechecks: now,
            probes: now,
            outage: None,
            timed_out: None,
            stopping: false,
        }
    }

    pub(super) async fn run(mut self, inbox: Arc<Inbox>, publish: watch::Sender<WriterReport>) {
        let mut leadership = self.shared.leadership.clone();
        let mut reported = Instant::now();
        let mut is_news = true;
        let mut nobody_tells = false;
        let mut ended = 0_u64;
        loop {
            // In this order, so that work for a new term does not count for the previous one.
            let mail = inbox.take();
            is_news |= self.follow_leadership();
            is_news |= self.take(mail);
            if self.stopping && self.jobs.is_empty() {
                break;
            }
            is_news |= self.start_jobs();
            let now = Instant::now();
            let report_due = reported + REPORT_INTERVAL;
            if is_news && now >= report_due {
                publish.send_replace(self.report());
                (reported, is_news) = (now, false);
            }
            let wake = self.wakes().into_iter().chain(is_news.then_some(report_due)).min();
            tokio::select! {
                () = inbox.arrived.notified() => {}
                changed = leadership.changed(), if !nobody_tells => {
                    nobody_tells = changed.is_err();
                    // A renewal changes nothing here.
                    is_news |= !matches!(*leadership.borrow(), Leadership::Holder { .. });
                }
                Some(outcome) = self.jobs.next(), if !self.jobs.is_empty() => {
                    self.end(outcome);
                    is_news = true;
                    ended += 1;
                    // Jobs that have nothing to write never wait, and there may be ten thousand of them.
                    if ended.is_multiple_of(JOBS_PER_YIELD) {
                        tokio::task::yield_now().await;
                    }
                }
                () = sleep_until(wake) => {}
            }
        }
        publish.send_replace(self.report());
    }

    /// Follows the leadership. True if a term has begun or ended, or had lapsed unnoticed.
    fn follow_leadership(&mut self) -> bool {
        let holds = self.shared.leadership.borrow().epoch();
        if holds == self.holds {
            return false;
        }
        self.holds = holds;
        self.term += 1;
        self.queue.clear();
        self.outage = None;
        let now = Instant::now();
        let mut state = self.shared.state();
        // At the end too: objects that this replica leaves alone are the next holder's to report.
        state.ledger.new_term();
        if holds.is_none() {
            return true;
        }
        state.clusters.values_mut().for_each(|cluster| cluster.written = None);
        // What another replica has published since then is newer than what we were going to publish.
        state.zones.clear();
        let knows = NEEDED.iter().all(|kind| state.ledger.is_complete(*kind));
        drop(state);
        self.opens = if knows { now } else { now + self.shared.options.patience };
        self.want_everything(Class::Status);
        true
    }

    fn want_everything(&mut self, class: Class) {
        let now = Instant::now();
        self.rechecks = now + self.shared.options.recheck;
        let records = self.shared.desired.record_ids();
        for (object, urgency) in self.shared.desired.traffic_objects() {
            let class = traffic::class(&object, urgency);
            self.queue.add(Task::Traffic(object), class, now);
        }
        let mut state = self.shared.state();
        state.traffic.clear();
        let left_behind: BTreeSet<Task> =
            state.ledger.keys().filter_map(|key| Task::of_standing(key, &self.shared.options)).collect();
        let records = records.into_iter().map(Task::of_record).chain(left_behind);
        // After everything else, because their replacements must be written first.
        let left = left::kinds(&self.shared.options.endpoint_groups).map(Task::Left);
        let clusters = state.clusters.keys().cloned().map(Task::Cluster);
        let zones: BTreeSet<&NamespacedName> = state.zones.keys().chain(state.domains.keys()).collect();
        let zones = zones.into_iter().cloned().map(Task::Domain);
        // There are few, and other replicas use them.
        let few: Vec<Task> = clusters.chain(zones).collect();
        drop(state);
        for task in few {
            self.queue.add(task, Class::Shared, now);
        }
        for task in records.chain(left) {
            self.queue.add(task, class, now);
        }
    }

    /// Takes new work from the inbox; true if there was any.
    fn take(&mut self, mail: Mail) -> bool {
        if mail.is_empty() {
            return false;
        }
        let Mail { touched, traffic, standings, complete, verdicts, members, published, domains, held, stop } = mail;
        let now = Instant::now();
        self.stopping |= stop;
        let shared = self.shared.clone();
        let mut state = shared.state();
        state.held_records.extend(held);
        let mut wanted: Vec<(Task, Class)> = Vec::new();
        for (key, standing) in standings {
            if key.kind == StandingKind::ClusterStatus && standing.is_none() {
                state.clusters.remove(key.name.as_str());
            }
            let task = match key.kind {
                StandingKind::ClusterStatus => Some(Task::Cluster(key.name.as_str().into())),
                StandingKind::DomainAnnotations | StandingKind::DomainStatus => Some(Task::Domain(NamespacedName {
                    namespace: key.namespace.as_str().into(),
                    name: key.name.as_str().into(),
                })),
                _ => Task::of_standing(&key, &shared.options),
            };
            // The first batch reports existing objects; later ones report changes by others.
            let class = match task {
                _ if !state.ledger.is_complete(key.kind) => Class::Status,
                Some(Task::Record(_) | Task::Discovered(_)) => Class::Answers,
                _ => Class::Shared,
            };
            if let (Some(Task::Domain(domain)), None) = (&task, &standing) {
                state.zones.remove(domain);
            }
            if state.ledger.observe(StandingChange { key, standing }, now) {
                wanted.extend(task.map(|task| (task, class)));
            }
        }
        let completed = !complete.is_empty();
        for kind in complete {
            state.ledger.complete(kind);
        }
        for (name, verdict) in verdicts {
            let Some(verdict) = verdict else {
                // Somebody else maintains the status from now on, so their writes do not count as foreign.
                state.clusters.remove(&name);
                continue;
            };
            let refresh = shared.options.probe_refresh;
            let class = if let Some(cluster) = state.clusters.get_mut(&name) {
                cluster.take(verdict, refresh, now)
            } else {
                state.clusters.insert(name.clone(), Cluster { verdict, written: None, health_alone: None });
                Some(Class::Shared)
            };
            wanted.extend(class.map(|class| (Task::Cluster(name), class)));
        }
        for (name, conditions) in members {
            match conditions {
                Some(conditions) => state.members.insert(name.clone(), conditions),
                None => state.members.remove(&name),
            };
            wanted.push((Task::Cluster(name), Class::Shared));
        }
        for (domain, conditions) in domains {
            match conditions {
                Some(conditions) => state.domains.insert(domain.clone(), conditions),
                None => state.domains.remove(&domain),
            };
            wanted.push((Task::Domain(domain), Class::Status));
        }
        for (domain, zone) in published {
            state.zones.insert(domain.clone(), zone);
            wanted.push((Task::Domain(domain), Class::Shared));
        }
        let knows = NEEDED.iter().all(|kind| state.ledger.is_complete(*kind));
        drop(state);
        // A follower only keeps what it will need as the holder, which then checks everything.
        if self.holds.is_none() {
            return true;
        }
        wanted.extend(touched.into_iter().map(|(key, class)| (Task::of_record(key), class)));
        for (object, urgency) in traffic {
            let class = traffic::class(&object, urgency);
            wanted.push((Task::Traffic(object), class));
        }
        for (task, class) in wanted {
            self.queue.add(task, class, now);
        }
        if completed {
            if knows {
                self.opens = self.opens.min(now);
            }
            self.want_everything(Class::Status);
        }
        true
    }

    /// Starts due jobs; true if one was started.
    fn start_jobs(&mut self) -> bool {
        let now = Instant::now();
        if self.holds.is_none() || self.stopping || now < self.opens {
            return false;
        }
        let is_replaced = std::mem::take(&mut self.shared.state().undeclared.is_replaced);
        if is_replaced || now >= self.rechecks {
            self.want_everything(Class::Status);
        }
        if self.next_probe().is_some_and(|due| due <= now) {
            self.probes = now + undeclared::PROBE_PERIOD;
            self.queue.add(Task::Crds, Class::Shared, now);
        }
        let room = match self.outage {
            Some((until, _)) if now < until => 0,
            Some(_) => 1,
            None => self.shared.options.in_flight.max(1),
        };
        let before = self.jobs.len();
        while self.jobs.len() < room
            && let Some(task) = self.queue.pop(now)
        {
            let (shared, term) = (self.shared.clone(), self.term);
            self.jobs.push(
                async move {
                    let span = tracing::debug_span!("write", %task);
                    let mut status_differs = false;
                    let reconcile = async {
                        match &task {
                            Task::Record(key) => {
                                let end;
                                (end, status_differs) = record::reconcile(&shared, key).await;
                                end
                            }
                            Task::Status(key) => record::reconcile_status(&shared, key).await,
                            Task::Discovered(name) => discovered::reconcile(&shared, name).await,
                            Task::Traffic(object) => traffic::reconcile(&shared, object).await,
                            Task::Cluster(name) => cluster::reconcile(&shared, name).await,
                            Task::Domain(domain) => domain::reconcile(&shared, domain).await,
                            Task::Left(kind) => left::reconcile(&shared, *kind).await,
                            Task::Crds => undeclared::probe(&shared).await,
                        }
                    };
                    // A panic concerns one object, and the process reports it.
                    let end = AssertUnwindSafe(reconcile.instrument(span)).catch_unwind().await;
                    let end = end.unwrap_or(End::Later(shared.options.recheck));
                    if matches!(end, End::Done(rest) if !rest.is_zero()) {
                        shared.state().times.add(now.elapsed());
                    }
                    Outcome { term, task, end, status_differs }
                }
                .boxed(),
            );
        }
        self.jobs.len() > before
    }

    /// Queues the work that a job has found.
    fn follow_up(&mut self, task: &Task, status_differs: bool, now: Instant) {
        let listed = std::mem::take(&mut self.shared.state().listed);
        for task in listed.iter().filter_map(|key| Task::of_standing(key, &self.shared.options)) {
            self.queue.add(task, Class::Status, now);
        }
        let Task::Record(key) = task else { return };
        let status = Task::Status(key.clone());
        // A write in progress may be replacing the status that was compared.
        if status_differs || self.queue.class(&status).is_some() {
            let is_urgent = self.queue.class(task) == Some(Class::Answers);
            self.queue.add(status, if is_urgent { Class::AnswerStatus } else { Class::RecordStatus }, now);
        }
    }

    fn end(&mut self, Outcome { term, ref task, end, status_differs }: Outcome) {
        if term != self.term {
            return;
        }
        let now = Instant::now();
        self.follow_up(task, status_differs, now);
        match end {
            End::Done(rest) => {
                // A job that sent no request says nothing about the server.
                if !rest.is_zero() {
                    self.timed_out = None;
                    if self.outage.take().is_some() {
                        self.queue.hurry(now);
                    }
                }
                self.queue.done(task, rest, now);
            }
            End::Later(pause) => self.queue.postpone(task, Duration::ZERO, pause, now),
            // The term is over; the next one looks at everything.
            End::Failed(ApiError::NotHolder) => self.queue.retry(task, Duration::ZERO, now),
            // One object of several may be refused, and a change may be about the others.
            End::Failed(ApiError::Invalid { .. }) => self.queue.postpone(task, REFUSED_REST, REFUSED_PAUSE, now),
            End::Failed(error) => {
                let is_first = matches!(error, ApiError::TimedOut { .. })
                    && self.timed_out.replace(task.clone()).is_none_or(|before| before == *task);
                if error.is_of_the_server() && !is_first {
                    // `Retry-After` holds even if another request in flight succeeds.
                    self.opens = self.opens.max(now + error.after().unwrap_or_default());
                    // Requests that fail together count once.
                    if self.outage.is_none_or(|(until, _)| until <= now) {
                        let pause = self.outage.map_or(BACKOFF.first, |(_, pause)| BACKOFF.after(pause));
                        self.outage = Some((now + pause, pause));
                    }
                }
                self.queue.retry(task, error.after().unwrap_or_default(), now);
            }
        }
    }

    /// When there is something to do without any event.
    fn wakes(&self) -> Option<Instant> {
        if self.holds.is_none() || self.stopping {
            return None;
        }
        // The term may expire without an event.
        let term = self.shared.leadership.borrow().may_write().map(|left| Instant::now() + left);
        let has_room = self.jobs.len() < self.shared.options.in_flight.max(1);
        let due = self.queue.due().filter(|_| has_room).map(|due| due.max(self.opens));
        let due = match self.outage {
            Some((until, _)) if self.jobs.is_empty() => due.map(|due| due.max(until)),
            Some(_) => None,
            None => due,
        };
        [term, due, Some(self.rechecks.max(self.opens)), self.next_probe()].into_iter().flatten().min()
    }

    fn next_probe(&self) -> Option<Instant> {
        undeclared::is_outdated(&self.shared.state()).then_some(self.probes.max(self.opens))
    }

    fn report(&self) -> WriterReport {
        let state = self.shared.state();
        WriterReport {
            leadership: self.shared.leadership.borrow().clone(),
            waiting: Class::ALL.map(|class| (class.label(), self.queue.waiting(class))),
            in_flight: self.jobs.len(),
            oldest: self.queue.oldest(),
            writes: state.writes.clone(),
            times: state.times,
            stopped: state.ledger.stopped().iter().cloned().collect(),
            problems: state.problems.clone(),
            events: self.shared.recorder.counts(),
        }
    }
}

async fn sleep_until(wake: Option<Instant>) {
    match wake {
        Some(wake) => tokio::time::sleep_until(wake).await,
        None => pending().await,
    }
}
