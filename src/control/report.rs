//! Writes the site's report while this replica leads.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use kube::{
    Api,
    api::{ApiResource, DynamicObject, GroupVersionKind, ListParams},
};
use mcdns_api::report::{API_VERSION, KIND, PLURAL, SiteReportSpec};
use mcdns_config::Settings;
use mcdns_model::ObjectKey;
use mcdns_publish::Leadership;
use mcdns_report::{Objects, Planner, TooLarge, is_part};
use mcdns_runtime::{
    RuntimeHandle, SourceId, State, error_chain,
    internal::{Commit, Subscriber},
    now, sleep_until,
};
use serde_json::json;
use thiserror::Error;
use tokio::{
    sync::{Notify, watch},
    task::JoinSet,
    time::{Instant, sleep, timeout},
};

use crate::named::{NamedObject, Problem};

/// The shortest time between two writes: at most 20 a second.
const WRITE_PAUSE: Duration = Duration::from_millis(50);
/// The time limit of one request.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The pause after a conflict, and before a report that others have damaged is written again.
const CONFLICT_PAUSE: Duration = Duration::from_millis(500);
/// The pause after any other failure.
const RETRY: Duration = Duration::from_secs(5);

/// The subscriber that keeps the SiteReports up to date.
#[derive(Debug)]
pub struct ReportWriter {
    changes: ReportChanges,
    /// Becomes true once there is something to report, or a report to keep up to date.
    is_needed: watch::Sender<bool>,
    _task: JoinSet<()>,
}

/// Tells the writer what to look at.
#[derive(Debug, Clone, Default)]
pub struct ReportChanges(Arc<(Mutex<Pending>, Notify)>);

#[derive(Debug, Default)]
struct Pending {
    exporters: BTreeSet<ObjectKey>,
    clusters: bool,
    is_unusable: bool,
}

#[derive(Debug, Error)]
enum WriteError {
    #[error("others have changed it")]
    Changed,
    #[error("the host does not answer")]
    Timeout,
    #[error(transparent)]
    List(kube::Error),
    #[error(transparent)]
    Host(#[from] kube::Error),
    #[error(transparent)]
    TooLarge(#[from] TooLarge),
}

struct Writer {
    api: Api<DynamicObject>,
    name: String,
    runtime: RuntimeHandle,
    leadership: Arc<dyn Leadership>,
    changes: ReportChanges,
    /// The resource version of each object. Every write names it, so a deposed leader overwrites nothing.
    versions: BTreeMap<String, Option<String>>,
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
        let writer = Writer {
            api: Api::namespaced_with(client, &settings.system_namespace.value, &resource()),
            name: settings.kubernetes.lease_name.value.clone(),
            runtime,
            leadership,
            changes: changes.clone(),
            versions: BTreeMap::new(),
            next_write: Instant::now(),
            problem: Problem::new(SourceId("report")),
        };
        let (is_needed, mut task) = (watch::Sender::new(false), JoinSet::new());
        task.spawn(writer.run(is_needed.subscribe()));
        Self { changes, is_needed, _task: task }
    }
}

impl Subscriber for ReportWriter {
    fn commit(&mut self, commit: &Commit, state: &State) {
        // An installation without discovery has no report.
        if !*self.is_needed.borrow() {
            if state.lists().is_empty() && state.report_sequence() == 0 {
                return;
            }
            self.is_needed.send_replace(true);
        }
        // A term starts with all entries.
        if !state.role().leads || commit.updates.is_empty() {
            return;
        }
        let mut pending = self.changes.lock();
        for update in &commit.updates {
            pending.exporters.extend(update.exporters.iter().cloned());
            pending.clusters |= update.all_records;
        }
        self.changes.0.1.notify_one();
    }
}

impl ReportChanges {
    /// Notes that the objects in the host are no usable report.
    pub fn note_unusable(&self) {
        self.lock().is_unusable = true;
        self.0.1.notify_one();
    }

    fn lock(&self) -> MutexGuard<'_, Pending> {
        self.0.0.lock().unwrap_or_else(PoisonError::into_inner)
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
            let code = if let WriteError::Host(kube::Error::Api(status)) = &error { status.code } else { 0 };
            let is_conflict = matches!(error, WriteError::Changed) || code == 409;
            // The watch reports a missing CRD, a forbidden list, and the loss of the host.
            let is_own_problem = matches!(error, WriteError::TooLarge(_)) || matches!(code, 400 | 403 | 413 | 422);
            let problem = is_own_problem.then(|| format!("{KIND} cannot be written: {}", error_chain(&error)));
            self.problem.set(&self.runtime, problem);
            sleep(if is_conflict { CONFLICT_PAUSE } else { RETRY }).await;
        }
    }

    /// Reads the report in the host, and then writes a version whenever one is due.
    async fn write_versions(&mut self) -> Result<Infallible, WriteError> {
        // Commits are noted only once the runtime knows of the term.
        let seen = self.runtime.view(|state| state.role().leads.then(|| state.report_sequence())).await;
        let seen = seen.flatten().ok_or(WriteError::Changed)?;
        self.changes.lock().is_unusable = false;
        let objects = self.list().await?;
        let (mut planner, started) = (Planner::resume(&self.name, &objects, seen), Instant::now());
        let mut is_first = true;
        drop(objects);
        loop {
            let (changes, viewed) = (self.changes.clone(), Instant::now());
            let updated = self.runtime.view(move |state| {
                // Taken in the view, so that a version never has only half of a commit.
                let pending = std::mem::take(&mut *changes.lock());
                let is_valid = !pending.is_unusable && state.role().leads;
                update(&mut planner, state, pending, is_first);
                is_valid.then_some(planner)
            });
            (planner, is_first) = (updated.await.flatten().ok_or(WriteError::Changed)?, false);
            for (name, spec) in planner.plan(now(), started.elapsed())? {
                self.write(name, &spec).await?;
            }
            self.problem.set(&self.runtime, None);
            let due = planner.next_due().map(|due| (started + due).into_std());
            tokio::select! {
                () = self.changes.0.1.notified() => {}
                () = sleep_until(due) => {}
            }
            // Each view interrupts the engine, so there are no more of them than writes.
            tokio::time::sleep_until(self.next_write.max(viewed + WRITE_PAUSE)).await;
        }
    }

    async fn list(&mut self) -> Result<Objects, WriteError> {
        let list = timeout(TIMEOUT, self.api.list(&ListParams::default())).await.map_err(|_| WriteError::Timeout)?;
        let mut objects = Objects::new();
        self.versions.clear();
        for DynamicObject { metadata, mut data, .. } in list.map_err(WriteError::List)?.items {
            let Some(name) = metadata.name.filter(|name| is_part(&self.name, name)) else { continue };
            self.versions.insert(name.clone(), metadata.resource_version);
            objects.insert(name, SiteReportSpec::parse(data["spec"].take()));
        }
        Ok(objects)
    }

    async fn write(&mut self, name: String, spec: &SiteReportSpec) -> Result<(), WriteError> {
        tokio::time::sleep_until(self.next_write).await;
        self.next_write = Instant::now() + WRITE_PAUSE;
        if !self.leadership.holds() {
            return Err(WriteError::Changed);
        }
        let mut object = DynamicObject::new(&name, &resource()).data(json!({"spec": spec}));
        object.metadata.resource_version = self.versions.get(&name).cloned().flatten();
        let named = NamedObject { api: self.api.clone(), name };
        let written = match timeout(TIMEOUT, named.write_and_read(object)).await.map_err(|_| WriteError::Timeout)? {
            Err(kube::Error::Api(status)) if status.code == 404 => return Err(WriteError::Changed),
            written => written?,
        };
        self.versions.insert(named.name, written.metadata.resource_version);
        Ok(())
    }
}

/// Gives the planner the entries that have changed, or all of them.
fn update(planner: &mut Planner, state: &State, pending: Pending, all: bool) {
    let engine = state.engine();
    let lists = state.lists().iter().map(|(list, state)| (list.clone(), *state));
    planner.set_lists(Arc::clone(engine.discovery_domain()), lists);
    if all || pending.clusters {
        planner.set_clusters(engine.report_clusters());
    }
    for key in if all { engine.exporters() } else { pending.exporters } {
        let entry = engine.report_entry(&key);
        planner.set(key, entry);
    }
}

fn resource() -> ApiResource {
    let (group, version) = API_VERSION.split_once('/').unwrap_or_default();
    ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(group, version, KIND), PLURAL)
}
