//! Writes a *stamp*, an annotation with the version of the spec, on each configuration object of a linked site. If
//! several sites have a copy of an object, they compare the stamps to find the newest.
//!
//! DNS answers never wait for a stamp. A stamp contains the hash of its spec, so a stamp that was computed for an
//! earlier spec is ignored.

use std::{sync::Arc, time::Duration};

use mcdns_model::{
    ObjectKey,
    check::causes,
    collections::SortedSet,
    site::config::{STAMP_ANNOTATION, Stamp},
    turns::in_turns,
};
use mcdns_publish::Leadership;
use mcdns_runtime::{RuntimeHandle, SourceId};
use serde_json::json;
use tokio::{
    sync::Notify,
    task::JoinSet,
    time::{sleep, timeout},
};

use crate::{
    copies::api_path_of,
    host::{ApiError, Host},
    named::Problem,
};

/// The pause after a write: at most 20 a second.
const WRITE_PAUSE: Duration = Duration::from_millis(50);
/// Timeout of one request.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The delay before a stamp is written again if the watch has not reported it.
const RETRY: Duration = Duration::from_secs(5);

/// The task that writes stamps. Dropping it ends the task.
pub(super) struct StampWriter {
    wake: Arc<Notify>,
    _task: JoinSet<()>,
}

struct Writer {
    host: Host,
    runtime: RuntimeHandle,
    leadership: Arc<dyn Leadership>,
}

impl StampWriter {
    pub(super) fn start(client: kube::Client, runtime: RuntimeHandle, leadership: Arc<dyn Leadership>) -> Self {
        let (wake, mut task) = (Arc::new(Notify::new()), JoinSet::new());
        task.spawn(Writer { host: Host::new(client), runtime, leadership }.run(wake.clone()));
        Self { wake, _task: task }
    }

    /// Makes the task look for objects whose stamp is missing or outdated.
    pub(super) fn wake(&self) {
        self.wake.notify_one();
    }
}

impl Writer {
    async fn run(self, wake: Arc<Notify>) {
        let mut problem = Problem::new(SourceId("stamps"));
        wake.notified().await;
        loop {
            self.leadership.until(true).await;
            let due = self.runtime.view(|state| state.sites().config.due_stamps().map(|due| due.0.clone()).collect());
            let Some(due): Option<Vec<ObjectKey>> = due.await else { return };
            let due: Vec<ObjectKey> = in_turns(due, |key| key.namespace.clone()).collect();
            let refusal = self.write_all(&due).await;
            problem.set(&self.runtime, refusal.clone());
            if due.is_empty() {
                wake.notified().await;
            } else if refusal.is_none() {
                _ = timeout(RETRY, wake.notified()).await;
            } else if timeout(RETRY, self.leadership.until(false)).await.is_ok() {
                problem.set(&self.runtime, None);
            }
        }
    }

    /// Writes the stamps of those `keys` that still need one. Returns the first error that an operator has to fix.
    async fn write_all(&self, keys: &[ObjectKey]) -> Option<String> {
        let mut refusal = None;
        let mut forbidden = SortedSet::new();
        for key in keys {
            if forbidden.contains(&(key.kind, &key.namespace)) {
                continue;
            }
            let wanted = key.clone();
            let due = self.runtime.view(move |state| {
                state.sites().config.due_stamp(&wanted).map(|(uid, stamp)| (uid.clone(), stamp.clone()))
            });
            let Some((uid, stamp)) = due.await? else { continue };
            match self.write(key, &uid, &stamp).await {
                Ok(()) | Err(ApiError::NotFound | ApiError::Conflict { .. } | ApiError::Terminating) => {}
                // The host is unavailable, or this replica no longer leads. Both are reported elsewhere.
                Err(error) if error.is_server_wide() || matches!(error, ApiError::NotHolder) => break,
                Err(error) => {
                    forbidden.extend(error.blocked_namespace().map(|_| (key.kind, &key.namespace)));
                    refusal
                        .get_or_insert_with(|| format!("the version of {key} cannot be written: {}", causes(&error)));
                }
            }
            sleep(WRITE_PAUSE).await;
        }
        refusal
    }

    async fn write(&self, key: &ObjectKey, uid: &str, stamp: &Stamp) -> Result<(), ApiError> {
        if !self.leadership.holds() {
            return Err(ApiError::NotHolder);
        }
        // The UID is immutable, so the patch fails on an object that was recreated.
        let patch = json!({"metadata": {"uid": uid, "annotations": {STAMP_ANNOTATION: stamp.annotation()}}});
        self.host.merge(api_path_of(key).ok_or(ApiError::NotFound)?, &patch, TIMEOUT).await.map(drop)
    }
}
