//! Shares two kinds of state between replicas, through one `ConfigMap`.
//!
//! A *hold* is a mass deletion that the deletion guard keeps from taking effect until an operator *releases* it. A
//! checksum identifies each hold. A *name holder*, which is unrelated to holds, is the object that currently owns a DNS
//! name that several objects request.
//!
//! Each replica repeats this *exchange*:
//!
//! ```text
//!   read ──► adopt ──► compare with own holds ──► write if different ──► wait for either to change
//! ```
//!
//! [`HoldsExchange`] decides what to write. Every write is conditional on the resource version that was read.

mod store;

use std::time::Duration;

use futures::future::BoxFuture;
use mcdns_config::Settings;
use mcdns_engine::SharedHolds;
use mcdns_model::{hold::PublisherHolds, holders::NameMemory};
use mcdns_runtime::{Change, HoldsExchange, RuntimeHandle, Source, SourceEvent, SourceId, State, changed};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, sleep, timeout, timeout_at},
};

use self::store::Store;
pub use self::store::StoreError;
use crate::named::Problem;

/// Timeout of one exchange.
const TIMEOUT: Duration = Duration::from_secs(10);
/// At startup, how long the host's objects are delayed until the `ConfigMap` has been read.
const FIRST_READ: Duration = Duration::from_secs(5);
/// Shortest time between two exchanges.
const PAUSE: Duration = Duration::from_millis(500);
/// Further pause after a failure.
const RETRY: Duration = Duration::from_secs(5);

/// The state of this replica, as far as sharing depends on it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Replica {
    /// A counter that changes whenever the engine's holds change.
    pub(crate) revision: u64,
    pub(crate) names: NameMemory,
    pub(crate) publisher_holds: PublisherHolds,
    /// Whether the replica has finished its initial sync, and is allowed to write.
    pub(crate) may_write: bool,
    pub(crate) leads: bool,
}

/// Reads the shared holds once.
///
/// # Errors
///
/// The host refuses or does not answer, or the `ConfigMap` is damaged.
pub async fn read(client: kube::Client, namespace: &str, settings: &Settings) -> Result<SharedHolds, StoreError> {
    Ok(Store::new(client, namespace, settings).read().await?.holds)
}

/// Wraps a source, and delays its first objects until the shared holds have been read. Otherwise a new replica would
/// answer NXDOMAIN for names that the others still serve.
pub(crate) struct DelayedSource<S> {
    source: S,
    /// Becomes true after the first read; `None` once the first objects have passed.
    has_read: Option<watch::Receiver<bool>>,
    waiting: Option<(SourceEvent, Instant)>,
    _task: JoinSet<()>,
}

impl<S: Source> Source for DelayedSource<S> {
    fn next(&mut self) -> BoxFuture<'_, SourceEvent> {
        let Some(mut has_read) = self.has_read.clone() else { return self.source.next() };
        Box::pin(async move {
            loop {
                if let Some((_, deadline)) = self.waiting {
                    // After the deadline, serve without the holds rather than not at all.
                    let _ = timeout_at(deadline, has_read.wait_for(|has_read| *has_read)).await;
                }
                if let Some((event, _)) = self.waiting.take() {
                    self.has_read = None;
                    return event;
                }
                let event = self.source.next().await;
                if !event.changes.iter().any(|change| matches!(change, Change::Objects(all, _) if !all.is_empty())) {
                    return event;
                }
                self.waiting = Some((event, Instant::now() + FIRST_READ));
            }
        })
    }

    fn reload(&mut self, settings: &Settings) -> Option<SourceEvent> {
        self.source.reload(settings)
    }
}

pub(crate) fn share<S>(
    client: kube::Client,
    settings: &Settings,
    runtime: RuntimeHandle,
    replica: watch::Receiver<Replica>,
    source: S,
) -> DelayedSource<S> {
    let has_read = watch::Sender::new(false);
    let (receiver, mut task) = (has_read.subscribe(), JoinSet::new());
    let sharing = Sharing {
        store: Store::new(client, &settings.system_namespace.value, settings),
        host_only: settings.kubernetes.host_only.value,
        runtime,
        replica,
        has_read,
        exchange: HoldsExchange::default(),
    };
    task.spawn(sharing.run());
    DelayedSource { source, has_read: Some(receiver), waiting: None, _task: task }
}

struct Sharing {
    store: Store,
    host_only: bool,
    runtime: RuntimeHandle,
    replica: watch::Receiver<Replica>,
    has_read: watch::Sender<bool>,
    exchange: HoldsExchange,
}

impl Sharing {
    async fn run(mut self) {
        let mut problem = Problem::new(SourceId("shared holds"));
        loop {
            let replica = self.replica.borrow_and_update().clone();
            let result = timeout(TIMEOUT, self.exchange(replica)).await;
            let result = result.unwrap_or_else(|_| Err(StoreError::Unavailable("the host does not answer".to_owned())));
            if matches!(result, Err(StoreError::Refused(_) | StoreError::Damaged(_))) {
                self.has_read.send_replace(true);
            }
            problem.set(&self.runtime, result.as_ref().err().and_then(|error| self.problem(error)));
            sleep(PAUSE).await;
            let is_urgent = matches!(result, Err(StoreError::Conflict)) || !*self.has_read.borrow();
            let remote = async {
                let is_watched = match &result {
                    Ok(version) => self.store.object.changed(version).await,
                    Err(_) => is_urgent,
                };
                if !is_watched {
                    sleep(RETRY).await;
                }
            };
            tokio::select! {
                () = remote => {}
                () = changed(&mut self.replica) => {}
            }
        }
    }

    /// The line for `/readyz`.
    fn problem(&self, error: &StoreError) -> Option<String> {
        let has_held_objects = self.runtime.status().holds.iter().any(|hold| hold.kind == "objects");
        let has_holds = has_held_objects || !self.replica.borrow().publisher_holds.is_empty();
        let matters = error.matters(has_holds, &self.replica.borrow().names);
        let name = &self.store.object.name;
        matters.then(|| format!("name holders and holds are not shared with other replicas: ConfigMap {name}: {error}"))
    }

    /// Passes the `ConfigMap` to the engine, and updates it if needed. Returns the resource version that was read.
    async fn exchange(&mut self, replica: Replica) -> Result<String, StoreError> {
        let stored = self.store.read().await?;
        if let Some(input) = self.exchange.read(&stored.holds, self.host_only) {
            self.runtime.execute(input, |_, _| ()).await;
        }
        self.has_read.send_replace(true);
        if !replica.may_write {
            return Ok(stored.version);
        }
        let Some(own) = self.runtime.view(State::holds_to_share).await else {
            return Ok(stored.version);
        };
        let wanted = self.exchange.plan(&stored.holds, &own, replica.leads);
        if wanted != stored.holds {
            let result = self.store.write(&stored, &wanted).await;
            if matches!(result, Err(StoreError::TooLarge)) {
                // The new holds do not fit. Still write the releases, for replicas that have the same holds in memory.
                let mut releases = stored.holds.clone();
                releases.publishers.clone_from(&wanted.publishers);
                let releases = releases.merged(wanted, |_| false);
                if releases != stored.holds {
                    self.store.write(&stored, &releases).await?;
                }
            }
            result?;
        }
        self.exchange.confirm(&own);
        Ok(stored.version)
    }
}
