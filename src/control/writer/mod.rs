//! The writer: reconciles statuses and DNSEndpoints in the host cluster while this replica is the leader.
//!
//! A *verdict* is the result of a health check. A *term* is one uninterrupted period as the leader. A *foreign write*
//! is another client's change that the writer had to undo. A `Standing` is the summary of an existing object.
//!
//! ```text
//!   records, watch events, verdicts, conditions, zone serials        (keys and newest values; never blocks)
//!        │
//!        ▼
//!      Inbox ──► ObjectCache: existing objects, last writes
//!        │
//!        ▼
//!      Queue ──► job: get desired, compare digests ── equal ──► done, nothing is sent
//!                                          │
//!                                          └─ differ ─► RateLimiter ─► still leader? ─► apply ─► ObjectCache
//! ```
//!
//! # Invariants
//!
//! * A key is in the queue at most once, and says which object to check, not what to write: the newest state wins, and
//!   ten changes in a tenth of a second are one write. So each object is written at most ten times per second, and all
//!   of them together at most [`WriterOptions::writes_per_second`] times on average. Only changes of existing
//!   DNSEndpoints may burst. The leader lease, SiteReports and Events do not pass through the writer.
//! * Nothing is lost: failures are retried with growing pauses, and the leader checks everything when its term begins,
//!   and again every [`WriterOptions::recheck`].
//! * Nothing is written if nothing has changed (`cache.rs` describes how that is decided).
//! * The lease is checked before each request, and no request outlives the term that allowed it.
//! * A DNSEndpoint is deleted only if mcdns owns it and three checks agree that its record is gone: the engine, the
//!   watch, and a request for the record itself. DNSEndpoints in an API group that is no longer in use are deleted once
//!   they exist in the desired groups (`unused_groups.rs`). Discovered workloads have no record to request
//!   (`discovered.rs`).
//! * After ten foreign writes to an object in quick succession, it is not written until there has been none for ten
//!   minutes.
//!
//! Endpoints received by webhook are written separately, at once (`webhook.rs`), because external-dns waits for the
//! result.
//!
//! DNSEndpoints have priority over record statuses, which keep a minimum share (`queue.rs`). Records whose answers
//! changed have priority over other records. Drains and changed verdicts of TrafficPolicies alternate with records.

mod cache;
mod cluster;
mod discovered;
mod domain;
mod jobs;
mod queue;
mod rate_limiter;
mod record;
mod report;
mod run;
mod traffic;
mod undeclared;
mod unused_groups;
mod webhook;

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use kube::Client;
use mcdns_crds::{
    Condition, Standing, StandingChange, StandingKey, StandingKind,
    resources::{ENDPOINTS, EXTERNAL_DNS_ENDPOINTS},
};
use mcdns_dns::Serial;
use mcdns_model::{ClusterName, NamespacedName, RecordId, member::Verdict};
use tokio::{
    sync::{Notify, watch},
    task::JoinHandle,
};

use self::queue::Priority;
pub use self::{
    report::{TIMES, Times, WriterReport},
    webhook::KeptEndpoints,
};
use crate::{Leadership, Notice, Recorder, desired::DesiredState, traffic::TrafficObject};

/// Options of the writer.
#[derive(Debug, Clone)]
pub struct WriterOptions {
    /// Namespace of KubeFedClusters, Domains and the Lease.
    pub system_namespace: String,
    /// Name of the Lease, which Events refer to if they do not concern a particular object.
    pub lease: String,
    /// API groups in which DNSEndpoints are desired. mcdns's DNSEndpoints in the other known group are removed. With no
    /// group, existing ones are updated and none is created.
    pub endpoint_groups: Vec<String>,
    /// Average writes per second, over all objects. The default of 50 is that of client-go's controllers.
    pub writes_per_second: u32,
    /// Objects that are reconciled concurrently.
    pub in_flight: usize,
    /// Timeout of one request; never longer than the rest of the term.
    pub request_limit: Duration,
    /// Shortest time between two writes of a cluster's status if only its probe time has changed. Replicas use a
    /// written condition while it is less than three probe periods old.
    pub probe_refresh: Duration,
    /// Time after which everything is compared again, in case a change was missed.
    pub recheck: Duration,
    /// How long a new leader waits for the watches to list existing objects. After that, it reads each object directly.
    pub patience: Duration,
}

impl WriterOptions {
    /// The default options, with both API groups for DNSEndpoints.
    pub fn new(system_namespace: impl Into<String>) -> Self {
        Self {
            system_namespace: system_namespace.into(),
            lease: "mcdns".to_owned(),
            endpoint_groups: [ENDPOINTS, EXTERNAL_DNS_ENDPOINTS].map(|one| one.group.to_owned()).into(),
            writes_per_second: 50,
            in_flight: 10,
            request_limit: Duration::from_secs(5),
            probe_refresh: Duration::from_secs(10),
            recheck: Duration::from_mins(30),
            patience: Duration::from_secs(10),
        }
    }
}

/// Why a record has to be checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    /// Its answers changed.
    Answers,
    /// Its status may have changed, but not its answers.
    Status,
}

/// The annotation of a Domain that publishes the serial of its zone.
#[derive(Debug, Clone)]
pub struct SerialAnnotation {
    /// The serial in `text`.
    pub serial: Serial,
    /// The value of the annotation.
    pub text: String,
}

/// Passes work to the writer. Cheap to clone; no call ever blocks.
#[derive(Clone)]
pub struct WriterHandle {
    inbox: Arc<Inbox>,
    report: watch::Receiver<WriterReport>,
    recorder: Recorder,
    task: Arc<Mutex<Option<JoinHandle<()>>>>,
}

/// Work that the writer has not taken yet: at most one entry for each key.
#[derive(Default)]
struct Inbox {
    pending: Mutex<PendingWork>,
    arrived: Notify,
}

#[derive(Default)]
struct PendingWork {
    touched: HashMap<RecordId, Priority>,
    traffic: HashMap<TrafficObject, Urgency>,
    observed: HashMap<StandingKey, Option<Standing>>,
    complete: Vec<StandingKind>,
    verdicts: HashMap<ClusterName, Option<Verdict>>,
    members: HashMap<ClusterName, Option<Vec<Condition>>>,
    published: HashMap<NamespacedName, SerialAnnotation>,
    domains: HashMap<NamespacedName, Option<Vec<Condition>>>,
    held: Vec<RecordId>,
    stop: bool,
}

/// Starts the writer. It writes while `leadership` allows it, and reports Events through `recorder`.
pub fn start(
    client: Client,
    options: WriterOptions,
    desired: Arc<dyn DesiredState>,
    leadership: watch::Receiver<Leadership>,
    recorder: Recorder,
) -> WriterHandle {
    let inbox = Arc::new(Inbox::default());
    let (publish, report) = watch::channel(WriterReport::new(leadership.borrow().clone()));
    let writer = run::WriterLoop::new(client, options, desired, leadership, recorder.clone());
    let task = tokio::spawn(writer.run(inbox.clone(), publish));
    WriterHandle { inbox, report, recorder, task: Arc::new(Mutex::new(Some(task))) }
}

impl WriterHandle {
    /// Queues these records, which may have changed or been deleted.
    pub fn queue_records(&self, keys: impl IntoIterator<Item = RecordId>, urgency: Urgency) {
        let priority = match urgency {
            Urgency::Answers => Priority::Answers,
            Urgency::Status => Priority::Status,
        };
        self.inbox.put(|pending| {
            for key in keys {
                let desired = pending.touched.entry(key).or_insert(priority);
                *desired = priority.min(*desired);
            }
        });
    }

    /// Queues the statuses of these TrafficPolicies and Drains.
    pub fn touch_traffic(&self, objects: impl IntoIterator<Item = (TrafficObject, Urgency)>) {
        self.inbox.put(|pending| {
            for (object, urgency) in objects {
                let desired = pending.traffic.entry(object).or_insert(urgency);
                *desired = urgency.min(*desired);
            }
        });
    }

    /// Reports records whose deletion the deletion guard holds. Followers track them too, because a follower may be the
    /// leader by the time that their DNSEndpoints must be deleted.
    pub fn mark_held(&self, records: impl IntoIterator<Item = RecordId>) {
        self.inbox.put(|pending| pending.held.extend(records));
    }

    /// Passes on watch events for the objects that the writer maintains.
    pub fn stands(&self, changes: Vec<StandingChange>) {
        self.inbox
            .put(|pending| pending.observed.extend(changes.into_iter().map(|change| (change.key, change.standing))));
    }

    /// Reports that all existing objects of these kinds have been passed in. Until then, no object counts as missing,
    /// and no DNSEndpoint as orphaned.
    pub fn stands_complete(&self, kinds: &[StandingKind]) {
        self.inbox.put(|pending| pending.complete.extend_from_slice(kinds));
    }

    /// Sets the verdicts on members; `None` for a member whose status another controller maintains from now on.
    pub fn verdicts(&self, verdicts: Vec<(ClusterName, Option<Verdict>)>) {
        self.inbox.put(|pending| pending.verdicts.extend(verdicts));
    }

    /// Sets the members' changed conditions other than health; `None` removes them. They are written with the verdict,
    /// so not while another controller maintains the status.
    pub fn members(&self, changes: Vec<(ClusterName, Option<Vec<Condition>>)>) {
        self.inbox.put(|pending| pending.members.extend(changes));
    }

    /// Sets changed conditions of Domains, without timestamps; `None` for a Domain that is gone.
    pub fn domains(&self, changes: Vec<(NamespacedName, Option<Vec<Condition>>)>) {
        self.inbox.put(|pending| pending.domains.extend(changes));
    }

    /// Sets the serial annotations of Domains.
    pub fn annotate(&self, domains: impl IntoIterator<Item = (NamespacedName, SerialAnnotation)>) {
        self.inbox.put(|pending| pending.published.extend(domains));
    }

    /// Reports an Event about an object.
    pub fn tell(&self, notice: Notice) {
        self.recorder.tell(notice);
    }

    /// The state of the writer, at most one second old.
    pub fn report(&self) -> watch::Receiver<WriterReport> {
        self.report.clone()
    }

    /// Ends the writer after the requests in progress. Release the lease only after that.
    pub async fn stop(&self) {
        self.inbox.put(|pending| pending.stop = true);
        let task = self.task.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(task) = task {
            // The task ends by itself; an error means that it panicked, which has been reported.
            let _ = task.await;
        }
    }
}

impl PendingWork {
    fn is_empty(&self) -> bool {
        let Self { touched, traffic, observed, complete, verdicts, members, published, domains, held, stop } = self;
        let nothing = touched.is_empty() && traffic.is_empty() && observed.is_empty() && complete.is_empty();
        let no_status = verdicts.is_empty() && members.is_empty() && domains.is_empty();
        nothing && no_status && published.is_empty() && held.is_empty() && !stop
    }
}

impl Inbox {
    fn put(&self, put: impl FnOnce(&mut PendingWork)) {
        put(&mut self.lock());
        self.arrived.notify_one();
    }

    fn take(&self) -> PendingWork {
        std::mem::take(&mut self.lock())
    }

    fn lock(&self) -> MutexGuard<'_, PendingWork> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
