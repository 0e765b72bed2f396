//! The main loop of the writer: takes new work, starts jobs while this replica holds the lease, and handles their
//! results.
//!
//! Each job reconciles objects in the host cluster. A *term* is one uninterrupted period as the leader. A `StandingKey`
//! identifies an object in the writer's cache.

use std::{collections::VecDeque, fmt, panic::AssertUnwindSafe, sync::Arc, time::Duration};

use futures::{
    FutureExt, StreamExt,
    future::{BoxFuture, pending},
    stream::FuturesUnordered,
};
use kube::Client;
use mcdns_backoff::Backoff;
use mcdns_crds::{StandingChange, StandingKey, StandingKind};
use mcdns_model::{ClusterName, NamespacedName, RecordId, WorkloadRef, collections::SortedSet, turns::Lane};
use tokio::{sync::watch, time::Instant};
use tracing::Instrument;

use super::{
    Inbox, PendingWork, WriterOptions, WriterReport,
    cache::MAX_WATCH_LAG,
    cluster, discovered, domain,
    jobs::{Cluster, JobResult, Shared, State},
    queue::{Priority, Queue},
    rate_limiter::RateLimiter,
    record, traffic, undeclared, unused_groups,
};
use crate::{
    Leadership, Recorder,
    desired::DesiredState,
    host::{ApiError, Host},
    traffic::TrafficObject,
};

/// Shortest time between two updates of the `WriterReport`.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// Delays while the API server is unavailable. The limit bounds the recovery time after an outage.
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(200), max: Duration::from_secs(5) };
/// An object that the server does not accept is tried again after this time: its CRD or a quota may have changed.
const REFUSED_PAUSE: Duration = Duration::from_mins(1);
/// The shorter delay that applies if the rejected object changes.
const REFUSED_COOLDOWN: Duration = Duration::from_secs(5);
/// Number of jobs that may end before the task yields the thread: about a millisecond.
const JOBS_PER_YIELD: u64 = 16;
/// Kinds that must be read from the host before anything is written, unless that takes too long.
const REQUIRED_KINDS: [StandingKind; 3] =
    [StandingKind::ServiceRecordStatus, StandingKind::IngressRecordStatus, StandingKind::Endpoint];

/// An object or a group of objects to reconcile.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Task {
    Cluster(ClusterName),
    Domain(NamespacedName),
    /// The DNSEndpoints of a ServiceDNSRecord or an IngressDNSRecord.
    Record(RecordId),
    /// The status of such a record, which is queued when [`Task::Record`] ends.
    Status(RecordId),
    /// The DNSEndpoints of a discovered workload, by name.
    Discovered(String),
    Traffic(TrafficObject),
    /// The clean-up of DNSEndpoints in an API group that is no longer configured.
    UnusedGroup(StandingKind),
    /// A check of whether outdated CRDs have been upgraded.
    Crds,
}

impl Task {
    fn of_record(key: RecordId) -> Self {
        match key.workload() {
            Some(workload) => Self::Discovered(workload.endpoint_name()),
            None => Self::Record(key),
        }
    }

    /// The namespace that the task counts against, because namespaces take turns in the queue.
    fn lane(&self) -> Lane {
        match self {
            Self::Record(record) | Self::Status(record) => record.name.namespace.clone(),
            Self::Traffic(TrafficObject::Policy(policy)) => policy.namespace.clone(),
            Self::Discovered(name) => WorkloadRef::of_endpoint(name).map_or_default(|one| one.name.namespace),
            Self::Cluster(_) | Self::Domain(_) | Self::Traffic(_) | Self::UnusedGroup(_) | Self::Crds => {
                Lane::default()
            }
        }
    }

    /// The task that an existing record status or DNSEndpoint belongs to.
    fn of_object(key: &StandingKey, options: &WriterOptions) -> Option<Self> {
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
            Self::UnusedGroup(_) => f.write_str("DNSEndpoints of a group that is not wanted"),
            Self::Crds => f.write_str("CRDs"),
        }
    }
}

/// The result of a job.
struct FinishedJob {
    term: u64,
    task: Task,
    job_result: JobResult,
    status_differs: bool,
}

pub(super) struct WriterLoop {
    shared: Arc<Shared>,
    queue: Queue<Task>,
    jobs: FuturesUnordered<BoxFuture<'static, FinishedJob>>,
    /// Incremented whenever leadership changes. Results of jobs with an earlier number are ignored.
    term: u64,
    /// The election's number for the current term; `None` unless this replica is the leader.
    leader_epoch: Option<u64>,
    /// No job is started before this time.
    not_before: Instant,
    recheck_at: Instant,
    /// The tasks whose objects the watch has reported as older than the last write, each with the time to check it. If
    /// the watch has not caught up by then, the host was restored from a backup.
    lagging: VecDeque<(Instant, Task)>,
    /// When outdated CRDs are probed next.
    probe_at: Instant,
    /// Set while the API server does not answer: the time of the next attempt, and the current backoff. Only one job
    /// runs at a time.
    outage: Option<(Instant, Duration)>,
    /// The last task that timed out. Timeouts of a single task are not an outage, because an admission webhook may hang
    /// only for its object.
    timed_out: Option<Task>,
    stopping: bool,
}

impl WriterLoop {
    pub(super) fn new(
        client: Client,
        options: WriterOptions,
        desired: Arc<dyn DesiredState>,
        leadership: watch::Receiver<Leadership>,
        recorder: Recorder,
    ) -> Self {
        let rate_limiter = RateLimiter::new(options.writes_per_second);
        let queue =
            Queue::new(options.in_flight.max(1), (options.in_flight / 2).max(1), options.writes_per_second, Task::lane);
        let (host, state) = (Host::new(client), State::default().into());
        let shared = Arc::new(Shared { host, options, desired, leadership, recorder, rate_limiter, state });
        let now = Instant::now();
        Self {
            shared,
            queue,
            jobs: FuturesUnordered::new(),
            term: 0,
            leader_epoch: None,
            not_before: now,
            recheck_at: now,
            lagging: VecDeque::new(),
            probe_at: now,
            outage: None,
            timed_out: None,
            stopping: false,
        }
    }

    pub(super) async fn run(mut self, inbox: Arc<Inbox>, publish: watch::Sender<WriterReport>) {
        let mut leadership = self.shared.leadership.clone();
        let mut reported = Instant::now();
        let mut has_changed = true;
        let mut is_lease_closed = false;
        let mut ended = 0_u64;
        loop {
            // Take the work before checking leadership, so that work for a new term is not discarded with the old term.
            let work = inbox.take();
            has_changed |= self.follow_leadership();
            has_changed |= self.accept(work);
            if self.stopping && self.jobs.is_empty() {
                break;
            }
            has_changed |= self.start_jobs();
            let now = Instant::now();
            let report_due = reported + REPORT_INTERVAL;
            if has_changed && now >= report_due {
                publish.send_replace(self.report());
                (reported, has_changed) = (now, false);
            }
            let wake = self.next_wake().into_iter().chain(has_changed.then_some(report_due)).min();
            tokio::select! {
                () = inbox.arrived.notified() => {}
                changed = leadership.changed(), if !is_lease_closed => {
                    is_lease_closed = changed.is_err();
                    // A routine renewal of the lease needs no new report.
                    has_changed |= !matches!(*leadership.borrow(), Leadership::Holder { .. });
                }
                Some(outcome) = self.jobs.next(), if !self.jobs.is_empty() => {
                    self.finish_job(outcome);
                    has_changed = true;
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

    /// Resets the queue if leadership has changed, even by a brief expiry of the lease. Returns whether it has.
    fn follow_leadership(&mut self) -> bool {
        let leader_epoch = self.shared.leadership.borrow().epoch();
        if leader_epoch == self.leader_epoch {
            return false;
        }
        self.leader_epoch = leader_epoch;
        self.term += 1;
        self.queue.clear();
        self.lagging.clear();
        self.outage = None;
        let now = Instant::now();
        let mut state = self.shared.state();
        // Also reset the cache when a term ends, so that a follower reports no conflicts with other writers.
        state.cache.new_term();
        if leader_epoch.is_none() {
            return true;
        }
        state.clusters.values_mut().for_each(|cluster| cluster.written = None);
        // Pending serials are outdated, because another leader may have published since.
        state.zones.clear();
        let is_synced = REQUIRED_KINDS.iter().all(|kind| state.cache.is_complete(*kind));
        drop(state);
        self.not_before = if is_synced { now } else { now + self.shared.options.patience };
        self.queue_all(Priority::Status);
        true
    }

    fn queue_all(&mut self, priority: Priority) {
        let now = Instant::now();
        self.recheck_at = now + self.shared.options.recheck;
        let records = self.shared.desired.record_ids();
        for (object, urgency) in self.shared.desired.traffic_objects() {
            let priority = traffic::priority(&object, urgency);
            self.queue.add(Task::Traffic(object), priority, now);
        }
        let mut state = self.shared.state();
        state.traffic.clear();
        let cached: SortedSet<Task> =
            state.cache.keys().filter_map(|key| Task::of_object(key, &self.shared.options)).collect();
        let records = records.into_iter().map(Task::of_record).chain(cached);
        // Unused API groups are cleaned up last, because the DNSEndpoints in the configured groups must exist first.
        let unused = unused_groups::kinds(&self.shared.options.endpoint_groups).map(Task::UnusedGroup);
        let clusters = state.clusters.keys().cloned().map(Task::Cluster);
        let zones: SortedSet<&NamespacedName> = state.zones.keys().chain(state.domains.keys()).collect();
        let zones = zones.into_iter().cloned().map(Task::Domain);
        // Clusters and Domains come first: there are few, and other replicas use them.
        let urgent: Vec<Task> = clusters.chain(zones).collect();
        drop(state);
        for task in urgent {
            self.queue.add(task, Priority::Shared, now);
        }
        for task in records.chain(unused) {
            self.queue.add(task, priority, now);
        }
    }

    /// Takes new work from the inbox; true if there was any.
    fn accept(&mut self, work: PendingWork) -> bool {
        if work.is_empty() {
            return false;
        }
        let PendingWork { touched, traffic, observed, complete, verdicts, members, published, domains, held, stop } =
            work;
        let now = Instant::now();
        self.stopping |= stop;
        let shared = self.shared.clone();
        let mut state = shared.state();
        state.held_records.extend(held);
        let mut tasks: Vec<(Task, Priority)> = Vec::new();
        for (key, existing) in observed {
            if key.kind == StandingKind::ClusterStatus && existing.is_none() {
                state.clusters.remove(key.name.as_str());
            }
            let task = match key.kind {
                StandingKind::ClusterStatus => Some(Task::Cluster(key.name.as_str().into())),
                StandingKind::DomainAnnotations | StandingKind::DomainStatus => Some(Task::Domain(NamespacedName {
                    namespace: key.namespace.as_str().into(),
                    name: key.name.as_str().into(),
                })),
                _ => Task::of_object(&key, &shared.options),
            };
            // Objects from the initial list have a low priority. A later event may be an edit that must be undone soon.
            let priority = match task {
                _ if !state.cache.is_complete(key.kind) => Priority::Status,
                Some(Task::Record(_) | Task::Discovered(_)) => Priority::Answers,
                _ => Priority::Shared,
            };
            if let (Some(Task::Domain(domain)), None) = (&task, &existing) {
                state.zones.remove(domain);
            }
            if state.cache.is_behind(&key, existing.as_ref(), now) {
                self.lagging.extend(task.clone().map(|task| (now + MAX_WATCH_LAG, task)));
            }
            if state.cache.observe(StandingChange { key, standing: existing }, now) {
                tasks.extend(task.map(|task| (task, priority)));
            }
        }
        let completed = !complete.is_empty();
        for kind in complete {
            state.cache.complete(kind);
        }
        for (name, verdict) in verdicts {
            let Some(verdict) = verdict else {
                // Another controller, such as KubeFed, now maintains this cluster's status, so stop writing it.
                state.clusters.remove(&name);
                continue;
            };
            let refresh = shared.options.probe_refresh;
            let priority = if let Some(cluster) = state.clusters.get_mut(&name) {
                cluster.update(verdict, refresh, now)
            } else {
                state.clusters.insert(name.clone(), Cluster { verdict, written: None, health_only_until: None });
                Some(Priority::Shared)
            };
            tasks.extend(priority.map(|priority| (Task::Cluster(name), priority)));
        }
        for (name, conditions) in members {
            match conditions {
                Some(conditions) => state.members.insert(name.clone(), conditions),
                None => state.members.remove(&name),
            };
            tasks.push((Task::Cluster(name), Priority::Shared));
        }
        for (domain, conditions) in domains {
            match conditions {
                Some(conditions) => state.domains.insert(domain.clone(), conditions),
                None => state.domains.remove(&domain),
            };
            tasks.push((Task::Domain(domain), Priority::Status));
        }
        for (domain, zone) in published {
            state.zones.insert(domain.clone(), zone);
            tasks.push((Task::Domain(domain), Priority::Shared));
        }
        let is_synced = REQUIRED_KINDS.iter().all(|kind| state.cache.is_complete(*kind));
        drop(state);
        // A follower only updates its state. It queues all objects when it becomes the leader.
        if self.leader_epoch.is_none() {
            return true;
        }
        tasks.extend(touched.into_iter().map(|(key, priority)| (Task::of_record(key), priority)));
        for (object, urgency) in traffic {
            let priority = traffic::priority(&object, urgency);
            tasks.push((Task::Traffic(object), priority));
        }
        for (task, priority) in tasks {
            self.queue.add(task, priority, now);
        }
        if completed {
            if is_synced {
                self.not_before = self.not_before.min(now);
            }
            self.queue_all(Priority::Status);
        }
        true
    }

    /// Starts due jobs; true if one was started.
    fn start_jobs(&mut self) -> bool {
        let now = Instant::now();
        if self.leader_epoch.is_none() || self.stopping || now < self.not_before {
            return false;
        }
        let is_replaced = std::mem::take(&mut self.shared.state().undeclared.is_replaced);
        if is_replaced || now >= self.recheck_at {
            self.queue_all(Priority::Status);
        }
        let due = self.lagging.partition_point(|(due, _)| *due <= now);
        for (_, task) in self.lagging.drain(..due) {
            self.queue.add(task, Priority::Status, now);
        }
        if self.next_probe().is_some_and(|due| due <= now) {
            self.probe_at = now + undeclared::PROBE_PERIOD;
            self.queue.add(Task::Crds, Priority::Shared, now);
        }
        let capacity = match self.outage {
            Some((until, _)) if now < until => 0,
            Some(_) => 1,
            None => self.shared.options.in_flight.max(1),
        };
        let before = self.jobs.len();
        while self.jobs.len() < capacity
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
                                let job_result;
                                (job_result, status_differs) = record::reconcile(&shared, key).await;
                                job_result
                            }
                            Task::Status(key) => record::reconcile_status(&shared, key).await,
                            Task::Discovered(name) => discovered::reconcile(&shared, name).await,
                            Task::Traffic(object) => traffic::reconcile(&shared, object).await,
                            Task::Cluster(name) => cluster::reconcile(&shared, name).await,
                            Task::Domain(domain) => domain::reconcile(&shared, domain).await,
                            Task::UnusedGroup(kind) => unused_groups::reconcile(&shared, *kind).await,
                            Task::Crds => undeclared::probe(&shared).await,
                        }
                    };
                    // A panic in one job must not stop the writer. The panic hook has already reported it.
                    let job_result = AssertUnwindSafe(reconcile.instrument(span)).catch_unwind().await;
                    let job_result = job_result.unwrap_or(JobResult::Later(shared.options.recheck));
                    if matches!(job_result, JobResult::Done(cooldown) if !cooldown.is_zero()) {
                        shared.state().times.add(now.elapsed());
                    }
                    FinishedJob { term, task, job_result, status_differs }
                }
                .boxed(),
            );
        }
        self.jobs.len() > before
    }

    /// Queues the work that a job has found.
    fn follow_up(&mut self, task: &Task, status_differs: bool, now: Instant) {
        let listed = std::mem::take(&mut self.shared.state().listed);
        for task in listed.iter().filter_map(|key| Task::of_object(key, &self.shared.options)) {
            self.queue.add(task, Priority::Status, now);
        }
        let Task::Record(key) = task else { return };
        let status = Task::Status(key.clone());
        // If a status job is in flight, it may be writing an older value, so queue the status even if it looked
        // current.
        if status_differs || self.queue.priority(&status).is_some() {
            let is_urgent = self.queue.priority(task) == Some(Priority::Answers);
            self.queue.add(status, if is_urgent { Priority::AnswerStatus } else { Priority::RecordStatus }, now);
        }
    }

    fn finish_job(&mut self, FinishedJob { term, ref task, job_result, status_differs }: FinishedJob) {
        if term != self.term {
            return;
        }
        let now = Instant::now();
        self.follow_up(task, status_differs, now);
        match job_result {
            JobResult::Done(cooldown) => {
                // A zero cooldown means that nothing was written, which does not show that an outage has ended.
                if !cooldown.is_zero() {
                    self.timed_out = None;
                    if self.outage.take().is_some() {
                        self.queue.retry_now(now);
                    }
                }
                self.queue.done(task, cooldown, now);
            }
            JobResult::Later(pause) => self.queue.postpone(task, Duration::ZERO, pause, now),
            // The term has ended; the next term starts with a full resync.
            JobResult::Failed(ApiError::NotHolder) => self.queue.retry(task, Duration::ZERO, now),
            // A task may write several objects. If one is rejected, changes to the others must still be written soon.
            JobResult::Failed(ApiError::Invalid { .. }) => {
                self.queue.postpone(task, REFUSED_COOLDOWN, REFUSED_PAUSE, now);
            }
            JobResult::Failed(error) => {
                let is_first = matches!(error, ApiError::TimedOut { .. })
                    && self.timed_out.replace(task.clone()).is_none_or(|before| before == *task);
                if error.is_server_wide() && !is_first {
                    // `Retry-After` holds even if another request in flight succeeds.
                    self.not_before = self.not_before.max(now + error.retry_after().unwrap_or_default());
                    // Requests that fail together count once.
                    if self.outage.is_none_or(|(until, _)| until <= now) {
                        let pause = self.outage.map_or(BACKOFF.first, |(_, pause)| BACKOFF.after(pause));
                        self.outage = Some((now + pause, pause));
                    }
                }
                self.queue.retry(task, error.retry_after().unwrap_or_default(), now);
            }
        }
    }

    /// The next time at which the loop must wake without an event.
    fn next_wake(&self) -> Option<Instant> {
        if self.leader_epoch.is_none() || self.stopping {
            return None;
        }
        // The term may expire without an event.
        let term = self.shared.leadership.borrow().may_write().map(|remaining| Instant::now() + remaining);
        let has_capacity = self.jobs.len() < self.shared.options.in_flight.max(1);
        let due = self.queue.due().filter(|_| has_capacity).map(|due| due.max(self.not_before));
        let due = match self.outage {
            Some((until, _)) if self.jobs.is_empty() => due.map(|due| due.max(until)),
            Some(_) => None,
            None => due,
        };
        let recheck = self.lagging.front().map_or(self.recheck_at, |(due, _)| self.recheck_at.min(*due));
        [term, due, Some(recheck.max(self.not_before)), self.next_probe()].into_iter().flatten().min()
    }

    fn next_probe(&self) -> Option<Instant> {
        undeclared::is_outdated(&self.shared.state()).then_some(self.probe_at.max(self.not_before))
    }

    fn report(&self) -> WriterReport {
        let state = self.shared.state();
        WriterReport {
            leadership: self.shared.leadership.borrow().clone(),
            waiting: Priority::ALL.map(|priority| (priority.label(), self.queue.waiting(priority))),
            in_flight: self.jobs.len(),
            oldest: self.queue.oldest(),
            writes: state.writes.clone(),
            times: state.times,
            stopped: state.cache.stopped().iter().cloned().collect(),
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
