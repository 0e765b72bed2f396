//! Writes this site's *report* to SiteReport objects in the system namespace of the host cluster, while this replica is
//! the leader.
//!
//! The report lists the site's clusters, and the names and addresses of the workloads in each, for servers that cannot
//! read those clusters. A linked site adds *statements*: the items that it shares with the other sites, such as its
//! configuration objects and cordons. A site without links adds only its pins. Each change creates a *version* of the
//! report with a higher sequence number. The `sites` module copies each version to the other sites.

pub(crate) mod store;

use std::{
    convert::Infallible,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use mcdns_config::Settings;
use mcdns_crds::report::{KIND, SiteReportSpec};
use mcdns_model::report::SiteReport;
use mcdns_publish::Leadership;
use mcdns_runtime::{
    Change, ChangedItems, Commit, Input, RuntimeHandle, SourceEvent, SourceId, State, Subscriber, error_chain, now,
    sleep_until,
};
use mcdns_sites::{
    SiteEvent,
    operations::Event,
    report::{Encoded, Planner},
};
use tokio::{
    sync::{Notify, watch},
    task::JoinSet,
    time::{Instant, sleep},
};

use crate::{ApiError, named::Problem};
use store::{Store, WriteError};

/// The shortest time between two writes: at most 20 a second.
const WRITE_PAUSE: Duration = Duration::from_millis(50);
/// Timeout of one request.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The pause after a write conflict, and before a deleted or damaged report is written again.
const CONFLICT_PAUSE: Duration = Duration::from_millis(500);
/// The pause after any other failure.
const RETRY: Duration = Duration::from_secs(5);

/// Keeps the SiteReports up to date. It subscribes to the runtime's *commits*, each of which says what has changed.
#[derive(Debug)]
pub struct ReportWriter {
    changes: ReportChanges,
    /// Becomes true once there is something to report, or a report to keep up to date.
    is_needed: watch::Sender<bool>,
    /// The sequence number of the report at the last commit.
    sequence: u64,
    _task: JoinSet<()>,
}

/// The channel between the subscriber, the task that writes to the host, and the tasks that copy to other sites.
#[derive(Debug, Clone, Default)]
pub struct ReportChanges(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    pending: Mutex<Pending>,
    wake: Notify,
    /// The highest sequence number that a copy at another site may have. New versions must exceed it.
    copied: AtomicU64,
    /// The version to copy to other sites; `None` unless this replica is the leader of a linked site.
    version: watch::Sender<Option<Arc<Encoded>>>,
    /// The sequence number of the last `version` that was completely written to the host.
    written: watch::Sender<Option<u64>>,
}

#[derive(Debug, Default)]
struct Pending {
    items: ChangedItems,
    is_unusable: bool,
}

struct Writer {
    store: Store,
    name: String,
    runtime: RuntimeHandle,
    leadership: Arc<dyn Leadership>,
    changes: ReportChanges,
    next_write: Instant,
    problem: Problem,
}

impl ReportWriter {
    /// Starts a writer that works while `leadership` holds.
    pub fn start(
        client: kube::Client,
        settings: &Settings,
        runtime: RuntimeHandle,
        leadership: Arc<dyn Leadership>,
        changes: ReportChanges,
    ) -> Self {
        let name = settings.kubernetes.lease_name.value.clone();
        let writer = Writer {
            store: Store::new(client, &settings.system_namespace.value, &name, TIMEOUT),
            name,
            runtime,
            leadership,
            changes: changes.clone(),
            next_write: Instant::now(),
            problem: Problem::new(SourceId("report")),
        };
        let (is_needed, mut task) = (watch::Sender::new(false), JoinSet::new());
        task.spawn(writer.run(is_needed.subscribe()));
        Self { changes, is_needed, sequence: 0, _task: task }
    }
}

impl Subscriber for ReportWriter {
    fn commit(&mut self, commit: &Commit, state: &State) {
        if !*self.is_needed.borrow() {
            if !state.has_read_links() || !needs_report(state) {
                return;
            }
            self.is_needed.send_replace(true);
        }
        let is_read_back = std::mem::replace(&mut self.sequence, state.report_sequence()) != self.sequence;
        let has_changes = is_read_back || !commit.updates.is_empty() || !commit.statements.is_empty() || commit.sites;
        // Followers need not track changes, because a new leader rebuilds the entire report.
        if !state.role().leads || !has_changes {
            return;
        }
        self.changes.lock().items.note(commit);
        self.changes.0.wake.notify_one();
    }
}

impl ReportChanges {
    /// Records that the report in the host is missing or damaged.
    pub fn note_unusable(&self) {
        self.lock().is_unusable = true;
        self.0.wake.notify_one();
    }

    /// Restarts the writer with sequence numbers above `sequence`. Called when another site has a conflicting copy with
    /// that number, for example from a previous leader.
    pub(crate) fn continue_above(&self, sequence: u64) {
        self.0.copied.fetch_max(sequence, Ordering::Relaxed);
        self.note_unusable();
    }

    pub(crate) fn versions(&self) -> watch::Receiver<Option<Arc<Encoded>>> {
        self.0.version.subscribe()
    }

    pub(crate) fn written(&self) -> watch::Sender<Option<u64>> {
        self.0.written.clone()
    }

    fn lock(&self) -> MutexGuard<'_, Pending> {
        self.0.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Writer {
    async fn run(mut self, mut is_needed: watch::Receiver<bool>) {
        if is_needed.wait_for(|is_needed| *is_needed).await.is_err() {
            return;
        }
        let leadership = Arc::clone(&self.leadership);
        while self.runtime.is_running() {
            leadership.until(true).await;
            let error = tokio::select! {
                Err(error) = self.write_versions() => error,
                () = leadership.until(false) => WriteError::Changed,
            };
            // If only the write to the host failed, keep delivering the version to the other servers.
            if !matches!(error, WriteError::Write(_)) {
                self.changes.0.version.send_replace(None);
            }
            self.changes.0.written.send_replace(None);
            let is_conflict = matches!(error, WriteError::Changed);
            // Report only errors that are specific to writing. The watch of the SiteReports already reports a missing
            // CRD, a forbidden list and an unreachable host.
            let is_own_problem = matches!(
                error,
                WriteError::TooLarge(_)
                    | WriteError::Write(ApiError::Forbidden { .. } | ApiError::Invalid { .. } | ApiError::Terminating)
            );
            let problem = is_own_problem.then(|| format!("{KIND} cannot be written: {}", error_chain(&error)));
            self.problem.set(&self.runtime, problem);
            sleep(if is_conflict { CONFLICT_PAUSE } else { RETRY.max(error.retry_after().unwrap_or_default()) }).await;
            self.changes.0.version.send_replace(None);
        }
    }

    /// Reads the report in the host, and then writes a version whenever one is due.
    async fn write_versions(&mut self) -> Result<Infallible, WriteError> {
        // `commit` collects changes only once the runtime knows that this replica leads. Until then, fail and retry.
        let read_if_leading = |state: &State| {
            is_reporting(state).then(|| (state.report_sequence(), state.sites().roster.is_linked(), last_read(state)))
        };
        let (seen, is_linked, report) =
            self.runtime.view(read_if_leading).await.flatten().ok_or(WriteError::Changed)?;
        self.changes.lock().is_unusable = false;
        let objects = self.store.list().await?;
        // If the stored report is older than one read before, the host was restored from a backup, which also rolled
        // back its cordons. Notify the runtime before the next version overwrites the evidence.
        let found = is_linked.then(|| Encoded::read(&objects, &self.name).ok()).flatten();
        if let Some(older) = found.filter(|found| found.sequence() < seen)
            && let Some(header) = older.header()
        {
            let cordons = SiteEvent::Operations(Event::RolledBack(header.cordons.clone()));
            let changes = vec![Change::Site(cordons)];
            self.runtime.execute(Input::Source(SourceEvent::new(SourceId("report"), changes, None)), |_, _| ()).await;
        }
        let seen = seen.max(self.changes.0.copied.load(Ordering::Relaxed));
        let (mut planner, started) = (Planner::resume_sharing(&self.name, &objects, seen, &report), Instant::now());
        drop(report);
        let (mut objects, mut is_first) = (is_linked.then_some(objects), true);
        loop {
            let (changes, viewed) = (self.changes.clone(), Instant::now());
            let updated = self.runtime.view(move |state| {
                // Take the changes while the runtime is paused, so that a version never has half of a commit.
                let pending = std::mem::take(&mut *changes.lock());
                let is_valid =
                    !pending.is_unusable && is_reporting(state) && state.sites().roster.is_linked() == is_linked;
                pending.items.apply(&mut planner, state, is_first);
                is_valid.then(|| (planner, last_read(state)))
            });
            let (updated, report) = updated.await.flatten().ok_or(WriteError::Changed)?;
            (planner, is_first) = (updated, false);
            planner.share(&report);
            drop(report);
            let writes = planner.plan(now(), started.elapsed())?;
            // Hand the version to the other sites first, so that a slow host does not delay them.
            if let Some(objects) = objects.as_mut().filter(|_| !writes.is_empty()) {
                objects.extend(writes.iter().cloned());
                let version = Encoded::read(objects, &self.name).ok();
                self.changes.0.copied.fetch_max(version.as_ref().map_or(0, Encoded::sequence), Ordering::Relaxed);
                self.changes.0.version.send_replace(version.map(Arc::new));
            }
            for (name, spec) in writes {
                self.write(name, spec).await?;
            }
            self.changes.0.written.send_replace(self.changes.0.version.borrow().as_deref().map(Encoded::sequence));
            self.problem.set(&self.runtime, None);
            let due = planner.next_due().map(|due| (started + due).into_std());
            tokio::select! {
                () = self.changes.0.wake.notified() => {}
                () = sleep_until(due) => {}
            }
            // Each read of the runtime's state interrupts the engine, so these reads are limited to the write rate.
            tokio::time::sleep_until(self.next_write.max(viewed + WRITE_PAUSE)).await;
        }
    }

    async fn write(&mut self, name: String, spec: SiteReportSpec) -> Result<(), WriteError> {
        tokio::time::sleep_until(self.next_write).await;
        self.next_write = Instant::now() + WRITE_PAUSE;
        if !self.leadership.holds() {
            return Err(WriteError::Changed);
        }
        self.store.write(&[(name, spec)]).await
    }
}

/// Whether discovery is enabled, a report already exists, the site is linked, or a new Pod must learn of a stopped target.
fn needs_report(state: &State) -> bool {
    !state.lists().is_empty()
        || state.report_sequence() > 0
        || state.sites().roster.is_linked()
        || state.engine().facts().has_stopped_targets()
}

fn is_reporting(state: &State) -> bool {
    state.role().leads && state.may_report()
}

/// Returns this site's report as this replica last read it, or an empty report.
fn last_read(state: &State) -> Arc<SiteReport> {
    state.sites().roster.own_report().cloned().unwrap_or_default()
}
